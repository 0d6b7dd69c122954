//! How the positions of `consume`, `copy` and `group reset` are read against a log.
//!
//! Invariant: a number is an offset, unless it lies beyond the end of every partition and is a
//! plausible date. A warning reports such a date, and every offset that is moved into its log.

use crate::time::TimeArg;
use crate::values::{ConsumeStartPosition, ResetPosition};
use clap::error::ErrorKind;
use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches, value_parser};
use kafkarium_base::format::format_counted_noun;
use std::fmt;
use std::ops::Range;
use std::str::FromStr;

/// The years 2002 to 2099 in milliseconds, and 2020 to 2099 in seconds. Neither has the powers of
/// ten and the rows of nines that scripts use for “the end”.
const PLAUSIBLE_MS: Range<i64> = 1_009_843_200_000..4_102_444_800_000;
const PLAUSIBLE_SECONDS: Range<i64> = 1_577_836_800..4_102_444_800;

/// A number in the place of an offset that is a plausible date.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NumericTime {
    number: i64,
    /// Milliseconds since 1970 UTC.
    pub epoch_ms: i64,
}

impl NumericTime {
    /// The date that a number of milliseconds or seconds would be, whatever a log has.
    pub fn plausible(number: i64) -> Option<NumericTime> {
        if PLAUSIBLE_SECONDS.contains(&number) {
            return Some(NumericTime { number, epoch_ms: number * 1_000 });
        }
        PLAUSIBLE_MS.contains(&number).then_some(NumericTime { number, epoch_ms: number })
    }

    /// The time that a number means in partitions with these end offsets; `None` for an offset.
    pub fn beyond(number: i64, mut ends: impl Iterator<Item = i64>) -> Option<NumericTime> {
        if ends.any(|end| number <= end) { None } else { NumericTime::plausible(number) }
    }

    /// The position of this time.
    pub fn position(self) -> ConsumeStartPosition {
        ConsumeStartPosition::Time(TimeArg::Timestamp(self.epoch_ms))
    }

    /// The sentence that reports this reading.
    pub fn warning(self) -> String {
        format!(
            "{} is beyond the last offset, so it is read as the time {}",
            self.number,
            self.position()
        )
    }
}

/// The requested offsets that were outside their logs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClampedOffsets {
    first: Option<ClampedOffset>,
    count: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct ClampedOffset {
    partition: String,
    requested: i64,
    used: i64,
}

impl ClampedOffsets {
    /// Returns the offset of a log, or its end, that is nearest to the requested one.
    pub fn clamp(&mut self, partition: impl fmt::Display, requested: i64, log: Range<i64>) -> i64 {
        let used = requested.min(log.end).max(log.start);
        if used != requested {
            self.count += 1;
            self.first.get_or_insert(ClampedOffset {
                partition: partition.to_string(),
                requested,
                used,
            });
        }
        used
    }

    /// The sentence that reports them; `None` if all were inside.
    pub fn warning(&self) -> Option<String> {
        let ClampedOffset { partition, requested, used } = self.first.as_ref()?;
        let place = if requested > used { "beyond the end" } else { "before the start" };
        let others = match self.count - 1 {
            0 => String::new(),
            count => format!(
                ", and the nearest offset in {}",
                format_counted_noun(count, "other partition")
            ),
        };
        Some(format!(
            "the offset {requested} is {place} of {partition}, so {used} is used there{others}"
        ))
    }
}

/// The position before which a consumer stops.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConsumeEndPosition {
    /// The end of the log.
    Latest,
    /// This offset in each partition.
    Offset(i64),
    /// The first record of each partition with this timestamp or a later one.
    Time(TimeArg),
}

impl ConsumeEndPosition {
    /// Its time, if it is one.
    pub fn time(self) -> Option<TimeArg> {
        if let ConsumeEndPosition::Time(time) = self { Some(time) } else { None }
    }
}

impl FromStr for ConsumeEndPosition {
    type Err = String;

    fn from_str(text: &str) -> Result<ConsumeEndPosition, String> {
        match text.parse() {
            Ok(ConsumeStartPosition::Latest) => Ok(ConsumeEndPosition::Latest),
            Ok(ConsumeStartPosition::Offset(offset)) => Ok(ConsumeEndPosition::Offset(offset)),
            Ok(ConsumeStartPosition::Time(time)) => Ok(ConsumeEndPosition::Time(time)),
            _ => Err(format!(
                "`{text}` is not an end position: write latest, 120, 5m or 2026-01-31T12:00:00Z"
            )),
        }
    }
}

impl fmt::Display for ConsumeEndPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConsumeEndPosition::Latest => f.write_str("latest"),
            ConsumeEndPosition::Offset(offset) => offset.fmt(f),
            ConsumeEndPosition::Time(time) => time.fmt(f),
        }
    }
}

impl Args for ResetPosition {
    fn augment_args(command: Command) -> Command {
        let to = Arg::new("to")
            .long("to")
            .value_name("WHERE")
            .allow_hyphen_values(true)
            .required_unless_present("shift_by")
            .value_parser(ResetPosition::from_str)
            .help(
                "earliest, latest, an offset, +1 (skip one record), -10 (the last ten records of \
                 each partition), 5m (five minutes ago) or a timestamp",
            );
        let shift_by = Arg::new("shift_by")
            .long("shift-by")
            .value_name("N")
            .allow_negative_numbers(true)
            .conflicts_with("to")
            .value_parser(value_parser!(i64))
            .help("Move each committed offset by N; a negative number moves it back");
        command.arg(to).arg(shift_by)
    }

    fn augment_args_for_update(command: Command) -> Command {
        ResetPosition::augment_args(command)
    }
}

impl FromArgMatches for ResetPosition {
    fn from_arg_matches(matches: &ArgMatches) -> Result<ResetPosition, Error> {
        match matches.get_one::<i64>("shift_by") {
            Some(shift @ ..0) => Ok(ResetPosition::Back(shift.unsigned_abs())),
            Some(shift) => Ok(ResetPosition::Forward(shift.unsigned_abs())),
            None => matches
                .get_one("to")
                .copied()
                .ok_or_else(|| Error::new(ErrorKind::MissingRequiredArgument)),
        }
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = ResetPosition::from_arg_matches(matches)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_a_time_only_if_it_is_a_date_beyond_every_partition() {
        let read = |number, end| {
            NumericTime::beyond(number, [3, end].into_iter()).map(|time| time.epoch_ms)
        };
        assert_eq!(read(1_769_860_800_123, 10), Some(1_769_860_800_123));
        assert_eq!(read(1_769_860_800, 10), Some(1_769_860_800_000));
        assert_eq!(read(1_769_860_800, 1_769_860_800), None);
        for number in [11, 1_000_000_000, 9_999_999_999, 1_000_000_000_000, i64::MAX] {
            assert_eq!(read(number, 10), None, "{number}");
        }
    }
}
