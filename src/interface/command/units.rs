//! Parses and formats durations and sizes, on which times, limits and other values build.
//!
//! Invariant: a formatted value parses to the same value. Durations have the format of humantime
//! without spaces (`1s500ms`), sizes the largest unit that divides them (`64MiB`).

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// Reads a duration as people write it: `500ms`, `2s`, `1m30s`.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    humantime::parse_duration(text)
        .map_err(|_| format!("`{text}` is not a duration: write 500ms, 2s or 1m30s"))
}

/// Writes a duration so that it is one word and is read back exactly. The largest unit is the day,
/// because humantime's months have 30.44 days.
pub fn format_duration_arg(duration: Duration) -> String {
    const DAY_S: u64 = 24 * 60 * 60;

    let format = |duration| humantime::format_duration(duration).to_string().replace(' ', "");
    let days = duration.as_secs() / DAY_S;
    let rest = duration - Duration::from_secs(days * DAY_S);
    match days {
        0 | 1 => format(duration),
        _ if rest.is_zero() => format!("{days}days"),
        _ => format!("{days}days{}", format(rest)),
    }
}

/// A number of bytes: `500`, `1KiB`, `64MiB`, `2MB`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ByteSize(pub u64);

impl FromStr for ByteSize {
    type Err = String;
    fn from_str(text: &str) -> Result<ByteSize, String> {
        let digits = text.trim();
        if let Ok(bytes) = digits.parse::<u64>() {
            return Ok(ByteSize(bytes));
        }
        digits
            .parse::<bytesize::ByteSize>()
            .map(|size| ByteSize(size.as_u64()))
            .map_err(|_| format!("`{text}` is not a size: write 500, 1KiB or 64MiB"))
    }
}

impl fmt::Display for ByteSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Beyond 2^53 the units would pass through a float when read back.
        let units = [
            ("GiB", bytesize::GIB),
            ("MiB", bytesize::MIB),
            ("KiB", bytesize::KIB),
            ("GB", bytesize::GB),
            ("MB", bytesize::MB),
            ("KB", bytesize::KB),
        ];
        let exact = |bytes: &u64| self.0 > 0 && self.0.is_multiple_of(*bytes) && self.0 < 1 << 53;
        match units.iter().find(|(_, bytes)| exact(bytes)) {
            Some((unit, bytes)) => write!(f, "{}{unit}", self.0 / bytes),
            None => self.0.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_is_written_in_days_and_smaller_units() {
        for text in ["0s", "1s500ms", "1day2h", "7days", "90days", "365days", "400days1h30m5ms"] {
            assert_eq!(parse_duration(text).map(format_duration_arg).as_deref(), Ok(text));
        }
    }
}
