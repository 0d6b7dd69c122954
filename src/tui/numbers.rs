//! Formats numbers and times.
//!
//! Invariants: offsets are complete, with commas. Counts of ten thousand or more are short. Rates
//! of bytes have SI units, and sizes binary ones, like the settings that limit them. An unknown
//! value is an en dash, zero is `0`.
//!
//! Not here: widths and alignment.

use jiff::ZonedDateTime;
pub(crate) use kafkarium_base::format::{
    format_bytes_compact as format_bytes, format_duration_compact as format_duration,
    format_thousands as format_offset,
};
use kafkarium_base::format::{format_with_scaled_unit, inflect};
use kafkarium_view::format_time_range;
use kafkarium_view::{ClusterView, Measured, TimelineEvent};

const DAY_MS: u64 = 86_400_000;

/// An unknown value.
pub(crate) const UNKNOWN: &str = "–";

/// The placeholder for a value that was requested and has not arrived.
pub(crate) const LOADING: &str = "…";

/// A count that is no offset: in full below 10,000, then `31.2k`, `4.1M`.
pub fn format_count(value: u64) -> String {
    if value < 10_000 {
        format_offset(value as i64)
    } else {
        format_with_scaled_unit(value, ["k", "M", "G", "T"])
    }
}

/// A lag in a narrow column: `412`, `3.1k`.
pub(crate) fn format_lag(value: u64) -> String {
    if value < 1_000 {
        value.to_string()
    } else {
        format_with_scaled_unit(value, ["k", "M", "G", "T"])
    }
}

/// A size with two or three digits: `48 MiB`, `1.5 GiB`.
pub(crate) fn format_size(bytes: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    let Some((shift, unit)) = units.into_iter().find(|(shift, _)| bytes >> shift > 0) else {
        return format!("{bytes} B");
    };
    match (u128::from(bytes) * 10) >> shift {
        tenths @ ..100 => format!("{}.{} {unit}", tenths / 10, tenths % 10),
        tenths => format!("{} {unit}", tenths / 10),
    }
}

/// Bytes without a word, for narrow places: `0.9M`.
pub(crate) fn format_bytes_narrow(value: u64) -> String {
    match value {
        0 => "0".to_string(),
        1..100_000 => format_with_scaled_unit(value.max(100), ["k", "M", "G", "T"]),
        100_000..1_000_000 => format!("0.{}M", value / 100_000),
        _ => format_with_scaled_unit(value, ["k", "M", "G", "T"]),
    }
}

/// A duration that a screen shows while it grows: `0 s`, `59 s`, `4 m 12 s`, `9 h 0 m`.
pub(crate) fn format_whole_seconds(ms: u64) -> String {
    if ms < 60_000 { format!("{} s", ms / 1_000) } else { format_duration(ms) }
}

/// The lag of a replica in time, in its largest unit: `12 s`, `≥ 3 m`. It is `None` in the first
/// second, in which a bound would say nothing.
pub(crate) fn format_lag_time(lag_ms: Measured) -> Option<String> {
    let units = [(DAY_MS, "d"), (3_600_000, "h"), (60_000, "m"), (1_000, "s")];
    let value_ms = lag_ms.value()?;
    let (unit_ms, unit) = units.into_iter().find(|(unit_ms, _)| value_ms >= *unit_ms)?;
    Some(lag_ms.format(|ms| format!("{} {unit}", ms / unit_ms)))
}

/// A span with days: `7 d`, `1 h 30 m`, `250 ms`.
pub(crate) fn format_duration_with_days(ms: u64) -> String {
    if ms >= DAY_MS && ms.is_multiple_of(DAY_MS) {
        format!("{} d", ms / DAY_MS)
    } else if ms >= 3_600_000 && ms.is_multiple_of(3_600_000) {
        format!("{} h", ms / 3_600_000)
    } else {
        format_duration(ms)
    }
}

/// The age of a group's lag: `≤ 4 s`, `12 s`, `≥ 3 m`.
pub(crate) fn format_record_age(age_ms: Measured) -> String {
    // Members commit every five seconds, so a short age only shows where they are in that cycle.
    const COMMIT_CYCLE_MS: u64 = 6_000;

    let in_seconds = match age_ms {
        Measured::Current(ms @ ..COMMIT_CYCLE_MS) => {
            Measured::AtMost((ms + 1).next_multiple_of(2_000) / 1_000)
        }
        _ => age_ms.map(|ms| ms / 1_000),
    };
    in_seconds.format(|seconds| match (seconds, age_ms) {
        (..60, _) => format!("{seconds} s"),
        // A bound needs no second unit, and the column has no room for one.
        (..3_600, Measured::AtLeast(_)) => format!("{} m", seconds / 60),
        (_, Measured::AtLeast(_)) => format!("{} h", seconds / 3_600),
        _ => format_duration(seconds * 1_000),
    })
}

/// A round span, for windows and ticks: `10 s`, `60 s`, `2.5 s`, `5 min`.
pub(crate) fn format_round_duration(ms: u64) -> String {
    match ms {
        120_000.. if ms.is_multiple_of(60_000) => format!("{} min", ms / 60_000),
        _ if ms.is_multiple_of(1_000) => format!("{} s", ms / 1_000),
        _ => format!("{}.{} s", ms / 1_000, ms % 1_000 / 100),
    }
}

/// How long ago something was: `2.1 s`, `3 h 5 m`, `40 d`.
pub(crate) fn format_age(ms: u64) -> String {
    if ms < 2 * DAY_MS { format_duration(ms) } else { format!("{} d", format_count(ms / DAY_MS)) }
}

/// A local time of day: `12:04:31.520`, with `decimals` digits (0 to 3) after the second.
fn format_time_of_day(time: &ZonedDateTime, decimals: usize) -> String {
    let mut text = format!("{:02}:{:02}:{:02}", time.hour(), time.minute(), time.second());
    if decimals > 0 {
        text.push('.');
        text.push_str(&format!("{:03}", time.millisecond())[..decimals.min(3)]);
    }
    text
}

/// The date of a local time and a blank; empty if it is the view's. It has the year unless it is a
/// past day of the view's year.
fn format_date_prefix(view: &ClusterView, time: &ZonedDateTime) -> String {
    let today = view.time_zone.to_zoned(view.wall_ms).date();
    match time.date() {
        date if date == today => String::new(),
        date if date < today && date.year() == today.year() => time.strftime("%m-%d ").to_string(),
        date => format!("{date} "),
    }
}

/// A local time, with its date unless that is the view's: `12-02 09:14:03.120`. `time::parse_time`
/// reads it.
pub(crate) fn format_date_and_time(view: &ClusterView, wall_ms: i64, decimals: usize) -> String {
    let time = view.time_zone.to_zoned(wall_ms);
    format_date_prefix(view, &time) + &format_time_of_day(&time, decimals)
}

/// `1 partition`, `3 partitions`.
pub(crate) fn pluralize(count: u64, one: &str) -> String {
    format!("{} {}", format_count(count), inflect(one, count == 1))
}

/// A cluster time for the user: a time of day, or in a simulated cluster the time since its start.
pub(crate) fn format_cluster_time(view: &ClusterView, at_ms: u64, decimals: usize) -> String {
    if view.host.world.is_some() {
        return format_simulated_time(at_ms, decimals);
    }
    // The present continues while time is paused.
    let wall_ms = if at_ms == view.at_ms { view.wall_ms } else { view.to_wall_ms(at_ms) };
    format_date_and_time(view, wall_ms, decimals)
}

/// A time of a simulated cluster: `T 12.3 s`.
pub(crate) fn format_simulated_time(at_ms: u64, decimals: usize) -> String {
    let thousandths = format!("{:03}", at_ms % 1_000);
    match decimals {
        0 => format!("T {} s", at_ms / 1_000),
        decimals => format!("T {}.{} s", at_ms / 1_000, &thousandths[..decimals.min(3)]),
    }
}

/// The time of an event, or the two observations from outside between which it happened.
pub(crate) fn format_event_time(view: &ClusterView, event: &TimelineEvent) -> String {
    let Some(since_ms) = event.since_ms else {
        return match view.host.world {
            Some(_) => format_cluster_time(view, event.at_ms, 1),
            None => format_date_and_time(view, view.to_wall_ms(event.at_ms), 1),
        };
    };
    let second = |at_ms| view.time_zone.local_seconds(view.to_wall_ms(at_ms));
    let date = format_date_prefix(view, &view.time_zone.to_zoned(view.to_wall_ms(since_ms)));
    date + &format_time_range(second(since_ms), second(event.at_ms))
}

/// A record's time in the format of the header: in a simulated cluster the time since its start.
pub(crate) fn format_timestamp(view: &ClusterView, timestamp_ms: i64) -> String {
    let since = timestamp_ms.saturating_sub(view.wall_ms).checked_add_unsigned(view.at_ms);
    match since.and_then(|ms| u64::try_from(ms).ok()) {
        // Kafka's −1 is no timestamp.
        _ if timestamp_ms < 0 => UNKNOWN.to_owned(),
        Some(at_ms) if view.host.world.is_some() => format_cluster_time(view, at_ms, 3),
        _ => format_date_and_time(view, timestamp_ms, 3),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_separators_and_units() {
        assert_eq!(
            (format_offset(0), format_offset(12_840), format_offset(-1)),
            ("0".into(), "12,840".into(), "−1".into())
        );
        assert_eq!(
            (format_count(9_999), format_count(31_240), format_count(4_100_000)),
            ("9,999".into(), "31.2k".into(), "4.1M".into())
        );
        assert_eq!(
            (format_lag(999), format_lag(3_100), format_lag(12_345)),
            ("999".into(), "3.1k".into(), "12.3k".into())
        );
        assert_eq!(
            (format_bytes(0), format_bytes(4_200_000), format_bytes(610_000_000)),
            ("0 B".into(), "4.2 MB".into(), "610 MB".into())
        );
        assert_eq!(format_bytes_narrow(900_000), "0.9M");
        assert_eq!(
            (format_duration(312), format_duration(2_100), format_duration(252_000)),
            ("312 ms".into(), "2.1 s".into(), "4 m 12 s".into())
        );
    }

    #[test]
    fn a_time_is_local_has_the_date_of_another_day_and_is_read_back() {
        let time_zone =
            kafkarium_view::LocalTimeZone(jiff::tz::TimeZone::posix("JST-9").expect("a zone"));
        let epoch_ms =
            |text: &str| text.parse::<jiff::Timestamp>().expect("a timestamp").as_millisecond();
        let view = ClusterView {
            wall_ms: epoch_ms("2026-12-30T16:00:00Z"),
            time_zone,
            ..ClusterView::default()
        };

        for (time, shown) in [
            ("2026-12-30T15:04:31.520Z", "00:04:31.520"),
            ("2026-12-30T14:59:59.999Z", "12-30 23:59:59.999"),
            ("2025-12-30T00:00:00Z", "2025-12-30 09:00:00.000"),
            ("2027-01-01T00:00:00Z", "2027-01-01 09:00:00.000"),
        ] {
            assert_eq!(format_date_and_time(&view, epoch_ms(time), 3), shown);
            assert_eq!(
                kafkarium_command::time::parse_time(shown, view.wall_ms, &view.time_zone),
                Ok(epoch_ms(time))
            );
        }
    }
}
