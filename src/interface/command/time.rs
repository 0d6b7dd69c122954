//! The one parser of times that people type: in options, in conditions and in the console's
//! prompts.
//!
//! Invariants: a time without a zone is UTC in commands, because scripts rely on that, and local in
//! the console's prompts. A time without a date, or without a year, is the last one that has
//! passed.
//!
//! Not here: timestamps in files (`values::parse_timestamp`).

use crate::units::{format_duration_arg, parse_duration};
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// A leap year, in which every month and day exists.
const LEAP_YEAR: i16 = 2000;
/// The most years between two leap years.
const LEAP_YEAR_DISTANCE_MAX: i16 = 8;
const HALF_YEAR_MS: i64 = 183 * 86_400_000;

/// The zone in which times are shown and typed. The default is UTC.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalTimeZone(pub TimeZone);

impl Default for LocalTimeZone {
    fn default() -> LocalTimeZone {
        LocalTimeZone::UTC
    }
}

impl LocalTimeZone {
    pub const UTC: LocalTimeZone = LocalTimeZone(TimeZone::UTC);

    /// The local time of milliseconds since 1970 UTC. A time beyond the year 9999 becomes the last
    /// one of that year.
    pub fn to_zoned(&self, epoch_ms: i64) -> ZonedDateTime {
        let limit = if epoch_ms < 0 { Timestamp::MIN } else { Timestamp::MAX };
        Timestamp::from_millisecond(epoch_ms).unwrap_or(limit).to_zoned_datetime(self.0.clone())
    }

    /// The seconds since 1970 on a clock of this zone.
    pub fn local_seconds(&self, epoch_ms: i64) -> i64 {
        epoch_ms.div_euclid(1_000) + i64::from(self.to_zoned(epoch_ms).offset().seconds())
    }

    /// The zone's name at a time: `JST`, `CEST`, `+03`.
    pub fn abbreviation(&self, epoch_ms: i64) -> String {
        self.to_zoned(epoch_ms).strftime("%Z").to_string()
    }

    fn to_epoch_ms(&self, local: DateTime) -> i64 {
        self.0.to_timestamp(local).map_or(i64::MAX, Timestamp::as_millisecond)
    }
}

/// A time as it was typed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeArg {
    /// `10m`, `-10m`, `10m ago`, `now`.
    Ago(Duration),
    /// Milliseconds since 1970 UTC: `2026-01-31T12:00:00+02:00`, or their number.
    Timestamp(i64),
    /// `2026-01-31 12:00`, `2026-01-31`.
    DateTime(DateTime),
    /// `01-31 12:00`, `01-31`.
    MonthAndDay { month: i8, day: i8, time: Time },
    /// `12:04`, `12:04:31.520`.
    TimeOfDay(Time),
}

impl TimeArg {
    /// The milliseconds since 1970 UTC. They are never negative, because Kafka's protocol gives
    /// those other meanings.
    pub fn to_epoch_ms(self, now_ms: i64, zone: &LocalTimeZone) -> i64 {
        let today = zone.to_zoned(now_ms).date();

        let epoch_ms = match self {
            TimeArg::Ago(ago) => {
                now_ms.saturating_sub(i64::try_from(ago.as_millis()).unwrap_or(i64::MAX))
            }
            TimeArg::Timestamp(epoch_ms) => epoch_ms,
            TimeArg::DateTime(local) => zone.to_epoch_ms(local),
            TimeArg::MonthAndDay { month, day, time } => {
                let years = (today.year() - LEAP_YEAR_DISTANCE_MAX..=today.year()).rev();
                let date = years
                    .filter_map(|year| Date::new(year, month, day).ok())
                    .find(|date| *date <= today);
                zone.to_epoch_ms(date.unwrap_or(today).to_datetime(time))
            }
            TimeArg::TimeOfDay(time) => match zone.to_epoch_ms(today.to_datetime(time)) {
                passed if passed <= now_ms => passed,
                _ => zone.to_epoch_ms(today.yesterday().unwrap_or(today).to_datetime(time)),
            },
        };

        epoch_ms.max(0)
    }

    /// The same for a command, in which a time without a zone is UTC.
    pub fn to_epoch_ms_in_utc(self, now_ms: i64) -> i64 {
        self.to_epoch_ms(now_ms, &LocalTimeZone::UTC)
    }

    /// The sentence with which a command names the zone that it has assumed; `None` if the time
    /// needs no zone.
    pub fn assumed_zone_notice(self, now_ms: i64) -> Option<String> {
        if matches!(self, TimeArg::Ago(_) | TimeArg::Timestamp(_)) {
            return None;
        }

        let time = LocalTimeZone::UTC.to_zoned(self.to_epoch_ms_in_utc(now_ms));
        Some(format!("The time has no zone, so it is read as {} UTC.", time.strftime("%F %T%.f")))
    }
}

impl FromStr for TimeArg {
    type Err = String;
    fn from_str(text: &str) -> Result<TimeArg, String> {
        let time = text.trim();
        let time = time.strip_suffix(" UTC").unwrap_or(time);

        let parsed = parse_epoch_ms(time).or_else(|| parse_ago(time)).or_else(|| parse_date(time));
        parsed.or_else(|| parse_time_of_day(time).map(TimeArg::TimeOfDay)).ok_or_else(|| {
            format!(
                "`{text}` is not a time: write 10m ago, 12:04:31, 01-31 12:00 or \
                 2026-01-31T12:00:00Z"
            )
        })
    }
}

impl fmt::Display for TimeArg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TimeArg::Ago(ago) => f.write_str(&format_duration_arg(*ago)),
            TimeArg::Timestamp(epoch_ms) => match Timestamp::from_millisecond(*epoch_ms) {
                Ok(timestamp) => write!(f, "{timestamp:.3}"),
                Err(_) => epoch_ms.fmt(f),
            },
            TimeArg::DateTime(local) => local.fmt(f),
            TimeArg::MonthAndDay { month, day, time } => write!(f, "{month:02}-{day:02}T{time}"),
            TimeArg::TimeOfDay(time) => time.fmt(f),
        }
    }
}

/// Parses a time that is typed in a zone, and returns milliseconds since 1970 UTC. It may end in
/// the zone's name, as the screen shows it, or in `UTC`.
///
/// # Errors
/// If the text is no time.
pub fn parse_time(text: &str, now_ms: i64, zone: &LocalTimeZone) -> Result<i64, String> {
    // The name differs in summer and in winter.
    let names =
        [now_ms, now_ms.saturating_sub(HALF_YEAR_MS)].map(|epoch_ms| zone.abbreviation(epoch_ms));
    let (time, zone) = match text.trim().rsplit_once(' ') {
        Some((time, "UTC")) => (time, &LocalTimeZone::UTC),
        Some((time, name)) if names.iter().any(|known| known == name) => (time, zone),
        _ => (text, zone),
    };
    Ok(time.parse::<TimeArg>()?.to_epoch_ms(now_ms, zone))
}

fn parse_epoch_ms(text: &str) -> Option<TimeArg> {
    text.parse().ok().filter(|epoch_ms| *epoch_ms >= 0).map(TimeArg::Timestamp)
}

fn parse_ago(text: &str) -> Option<TimeArg> {
    if text == "now" {
        return Some(TimeArg::Ago(Duration::ZERO));
    }

    let duration =
        text.strip_suffix(" ago").or_else(|| text.strip_prefix(['-', '−'])).unwrap_or(text);
    parse_duration(duration).ok().map(TimeArg::Ago)
}

/// Parses a date, with or without a year, a time and an offset.
fn parse_date(text: &str) -> Option<TimeArg> {
    // `git log --date=iso` has a blank before the offset.
    if let Ok(timestamp) = text.replace(" +", "+").replace(" -", "-").parse::<Timestamp>() {
        return (timestamp >= Timestamp::UNIX_EPOCH)
            .then(|| TimeArg::Timestamp(timestamp.as_millisecond()));
    }
    if let Ok(local) = text.parse::<DateTime>() {
        return (local.year() >= 1970).then_some(TimeArg::DateTime(local));
    }

    let (date, time) = match text.split_once([' ', 'T']) {
        Some((date, time)) => (date, parse_time_of_day(time.trim_start())?),
        None => (text, Time::midnight()),
    };
    if let Ok(date) = date.parse::<Date>() {
        return (date.year() >= 1970).then(|| TimeArg::DateTime(date.to_datetime(time)));
    }

    let date = format!("{LEAP_YEAR}-{date}").parse::<Date>().ok()?;
    Some(TimeArg::MonthAndDay { month: date.month(), day: date.day(), time })
}

fn parse_time_of_day(text: &str) -> Option<Time> {
    // jiff reads a leap second as the second before it.
    if text.contains(":60") {
        return None;
    }
    Time::strptime("%H:%M:%S%.f", text).or_else(|_| Time::strptime("%H:%M", text)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn epoch_ms(timestamp: &str) -> i64 {
        timestamp.parse::<Timestamp>().expect("a timestamp").as_millisecond()
    }

    #[test]
    fn every_form_of_a_time_is_read_in_the_zone_that_applied_then() {
        let berlin = LocalTimeZone(TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").expect("a zone"));
        let now_ms = epoch_ms("2027-01-02T11:00:00Z");

        for (text, expected) in [
            ("now", "2027-01-02T11:00:00Z"),
            ("10m", "2027-01-02T10:50:00Z"),
            ("-10m", "2027-01-02T10:50:00Z"),
            ("10m ago", "2027-01-02T10:50:00Z"),
            ("1 week ago", "2026-12-26T11:00:00Z"),
            ("5 d 1 h ago", "2026-12-28T10:00:00Z"),
            ("9:5", "2027-01-02T08:05:00Z"),
            ("11:04:31.520 CET", "2027-01-02T10:04:31.520Z"),
            ("10:04 UTC", "2027-01-02T10:04:00Z"),
            ("12:01", "2027-01-01T11:01:00Z"),
            ("12-02 09:14:03.120", "2026-12-02T08:14:03.120Z"),
            ("07-01 9:00 CEST", "2026-07-01T07:00:00Z"),
            ("01-02", "2027-01-01T23:00:00Z"),
            ("02-29", "2024-02-28T23:00:00Z"),
            ("2026-07-01", "2026-06-30T22:00:00Z"),
            ("2026-07-01 9:00", "2026-07-01T07:00:00Z"),
            ("2026-07-01 09:00:00 +0900", "2026-07-01T00:00:00Z"),
            ("1000", "1970-01-01T00:00:01Z"),
            ("100years", "1970-01-01T00:00:00Z"),
        ] {
            assert_eq!(parse_time(text, now_ms, &berlin), Ok(epoch_ms(expected)), "{text}");
        }

        for text in [
            "",
            "soon",
            "-5",
            "24:00",
            "1:60",
            "1:00:60",
            "1:",
            "13-01",
            "02-30",
            "1969-12-31",
            "9:00 JST",
        ] {
            assert!(parse_time(text, now_ms, &berlin).is_err(), "{text}");
        }
    }

    #[test]
    fn a_time_is_written_so_that_it_is_read_back() {
        for text in ["5m", "12:04", "01-31 12:00:01.5", "2026-01-31", "2026-01-31T12:00:00+02:00"] {
            let time: TimeArg = text.parse().expect("a time");
            assert_eq!(time.to_string().parse(), Ok(time), "{text}");
        }
    }

    #[test]
    fn a_command_names_the_zone_only_if_it_has_assumed_one() {
        let notice =
            |text: &str| text.parse::<TimeArg>().expect("a time").assumed_zone_notice(86_400_000);

        assert_eq!(
            notice("12:04").as_deref(),
            Some("The time has no zone, so it is read as 1970-01-01 12:04:00 UTC.")
        );
        assert_eq!([notice("5m"), notice("2026-01-31T12:00:00Z")], [None, None]);
    }
}
