//! Formats durations, sizes, counts and tables for people.
//!
//! Some values have two forms. Replies and events use the exact one. The console uses the compact
//! one, whose width changes little while the value changes.

use std::fmt::Display;
use unicode_width::UnicodeWidthStr;

/// A duration for people: `500 ms`, `2.5 s`, `10 s`, `1 m 30 s`, `12 h`. Minutes have no fractions
/// of a second, hours no seconds.
pub fn format_duration(milliseconds: u64) -> String {
    let seconds = milliseconds / 1_000;
    let rest = milliseconds % 1_000;
    if seconds == 0 {
        return format!("{rest} ms");
    }

    let fraction = if rest == 0 { String::new() } else { format!(".{rest:03}") };
    let below = |amount: u64, unit: &str| {
        if amount == 0 { String::new() } else { format!(" {amount} {unit}") }
    };
    match (seconds / 3_600, seconds / 60 % 60, seconds % 60) {
        (0, 0, seconds) => format!("{seconds}{} s", fraction.trim_end_matches('0')),
        (0, minutes, seconds) => format!("{minutes} m{}", below(seconds, "s")),
        (hours, minutes, _) => format!("{hours} h{}", below(minutes, "m")),
    }
}

/// A duration of which only the bounds are known: `3.9 to 8.2 s`. Bounds that look the same are
/// printed once.
pub fn format_duration_range(least_ms: u64, most_ms: u64) -> String {
    let least = if least_ms == 0 && most_ms > 0 {
        "0".to_owned()
    } else {
        format_duration_compact(least_ms)
    };
    let most = format_duration_compact(most_ms);
    if least == most {
        return most;
    }

    // A unit that both bounds have stands once.
    let is_in_seconds =
        |text: &str| text.strip_suffix(" s").is_some_and(|number| !number.contains(' '));
    let least = if is_in_seconds(&least) && is_in_seconds(&most) {
        least.trim_end_matches(" s")
    } else {
        &least
    };
    format!("{least} to {most}")
}

/// A duration with its sign: `+5 s`, `-500 ms`.
pub fn format_signed_duration(milliseconds: i64) -> String {
    let sign = if milliseconds < 0 { '-' } else { '+' };
    format!("{sign}{}", format_duration(milliseconds.unsigned_abs()))
}

/// A duration with two significant parts: `0 ms`, `312 ms`, `2.1 s`, `4 m 12 s`, `3 h 5 m`.
pub fn format_duration_compact(ms: u64) -> String {
    match ms {
        0..1_000 => format!("{ms} ms"),
        1_000..60_000 => format!("{}.{} s", ms / 1_000, ms % 1_000 / 100),
        60_000..3_600_000 => format!("{} m {} s", ms / 60_000, ms % 60_000 / 1_000),
        _ => format!("{} h {} m", ms / 3_600_000, ms % 3_600_000 / 60_000),
    }
}

/// A size in SI units, rounded to one decimal: `1.2 GB`.
pub fn format_bytes(bytes: u64) -> String {
    bytesize::ByteSize::b(bytes).display().si().to_string()
}

/// A size in SI units, cut to two or three digits: `610 MB`.
pub fn format_bytes_compact(value: u64) -> String {
    if value < 1_000 {
        format!("{value} B")
    } else {
        format_with_scaled_unit(value, [" kB", " MB", " GB", " TB"])
    }
}

/// Two or three digits and a unit; `value` may be below 1000, which is then `0.x` of the first
/// unit.
pub fn format_with_scaled_unit(value: u64, units: [&str; 4]) -> String {
    let mut scale = 1_000;
    let mut unit = 0;
    while unit < 3 && value / scale >= 1_000 {
        scale *= 1_000;
        unit += 1;
    }

    let tenths = value / (scale / 10);
    if tenths < 1_000 && !(tenths >= 100 && units[0].starts_with(' ')) {
        format!("{}.{}{}", tenths / 10, tenths % 10, units[unit])
    } else {
        format!("{}{}", tenths / 10, units[unit])
    }
}

/// A number in full, with commas between the thousands: `12,866`.
pub fn format_thousands(number: i64) -> String {
    let digits = number.unsigned_abs().to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    if number < 0 { format!("−{text}") } else { text }
}

/// A noun in the number that a count needs: `partition`, `partitions`. Only for nouns whose plural
/// ends in a plain `s`.
pub fn inflect(noun: &str, is_singular: bool) -> String {
    if is_singular { noun.to_owned() } else { format!("{noun}s") }
}

/// `1 partition`, `3 partitions`.
pub fn format_counted_noun<N: Display + PartialEq + From<u8>>(count: N, noun: &str) -> String {
    format!("{count} {}", inflect(noun, count == N::from(1)))
}

/// A text with its first letter in upper case.
pub fn capitalize(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// Rows under a heading, in columns.
pub fn format_table(heading: &[&str], rows: &[Vec<String>]) -> String {
    let width = |column: usize| {
        rows.iter()
            .map(|row| row[column].width())
            .chain([heading[column].width()])
            .max()
            .unwrap_or(0)
    };
    let widths: Vec<usize> = (0..heading.len()).map(width).collect();

    let line = |cells: Vec<&str>| {
        let padded = cells
            .iter()
            .zip(&widths)
            .map(|(cell, width)| format!("{cell}{}", " ".repeat(width - cell.width())));
        let cells: Vec<String> = padded.collect();
        cells.join("  ").trim_end().to_owned()
    };
    let heading = line(heading.to_vec());
    let rows = rows.iter().map(|row| line(row.iter().map(String::as_str).collect()));
    std::iter::once(heading).chain(rows).collect::<Vec<_>>().join("\n")
}

/// What follows a number of partitions that includes some of internal topics: ` (50 internal)`.
/// Empty if it includes none.
pub fn format_internal_note(internal: usize) -> String {
    if internal == 0 { String::new() } else { format!(" ({internal} internal)") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wide_letter_takes_two_columns_of_a_table() {
        let rows = [["注文", "1"], ["abc", "2"]].map(|row| row.map(str::to_owned).to_vec());
        assert_eq!(format_table(&["KEY", "N"], &rows), "KEY   N\n注文  1\nabc   2");
    }

    #[test]
    fn durations_are_formatted_for_people() {
        let formatted = [0, 500, 1_000, 2_500, 10_050, 60_000, 90_500, 3_600_000, 43_320_000]
            .map(format_duration);
        assert_eq!(
            formatted,
            ["0 ms", "500 ms", "1 s", "2.5 s", "10.05 s", "1 m", "1 m 30 s", "1 h", "12 h 2 m"]
        );
        assert_eq!([5_000, -500].map(format_signed_duration), ["+5 s", "-500 ms"]);
    }
}
