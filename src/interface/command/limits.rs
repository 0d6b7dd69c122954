//! The limits of the sizes, counts, rates and durations in commands. Parsers, hosts and the manual
//! read them here.
//!
//! Invariant: each argument of the grammar that takes a quantity is in [`LIMITS`], and refuses more
//! (tested on the grammar).
//!
//! Not here: ids, offsets and seeds, whose value costs nothing, and settings, which the brokers
//! check.

use crate::units::{ByteSize, format_duration_arg, parse_duration};
use crate::{Command, ProduceRecordsCommandArgs, RunCommandDuration};
use kafkarium_base::format::format_thousands;
use std::num::IntErrorKind;
use std::time::Duration;

const DAY_S: u64 = 24 * 60 * 60;

/// The bytes that each record is assumed to need besides its key, value and headers.
pub const RECORD_OVERHEAD_BYTES: u64 = 64;

/// What the number of a [`Limit`] counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Unit {
    Count,
    Bytes,
    Seconds,
    RecordsPerSecond,
    BytesPerSecond,
}

/// The largest value of a quantity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limit {
    /// The quantity, as the subject of a sentence.
    pub subject: &'static str,
    /// In bytes, seconds, or a number; a rate is per second.
    pub max: u64,
    unit: Unit,
    /// The arguments that take it, each after its command. Empty if it follows from several.
    pub arguments: &'static [&'static str],
}

const fn limit(
    subject: &'static str,
    max: u64,
    unit: Unit,
    arguments: &'static [&'static str],
) -> Limit {
    Limit { subject, max, unit, arguments }
}

/// The default of Kafka's `socket.request.max.bytes`.
pub const RECORD_SIZE: Limit =
    limit("the size of a record", 100 << 20, Unit::Bytes, &["produce --size"]);
pub const RECORD_COUNT: Limit =
    limit("the number of records", 1_000_000_000_000, Unit::Count, &["produce --count"]);
pub const RECORD_RATE: Limit = limit(
    "a rate of records",
    100_000_000,
    Unit::RecordsPerSecond,
    &["produce --rate", "produce --set-rate", "consume --rate", "consume slow N/s"],
);
pub const PRODUCED_BYTES: Limit =
    limit("the data of one `produce` without `--rate`", 32 << 30, Unit::Bytes, &[]);
/// Its producer holds all records in memory.
pub const TRANSACTION_BYTES: Limit =
    limit("the data of `produce --open-transaction`", 256 << 20, Unit::Bytes, &[]);
pub const REPLY_BYTES: Limit =
    limit("the data in the reply to `consume`", 256 << 20, Unit::Bytes, &[]);
/// A consumer stops at the end of its topic, so any number is harmless.
pub const RECORDS_TO_READ: Limit = limit(
    "the number of records to read",
    i64::MAX.cast_unsigned(),
    Unit::Count,
    &["consume --max", "pipelines --max"],
);
pub const BYTE_RATE: Limit = limit(
    "a throughput",
    1 << 40,
    Unit::BytesPerSecond,
    &[
        "link throttle BYTES/s",
        "topic replicate --throttle",
        "reassign start --throttle",
        "reassign topic --throttle",
        "drain --throttle",
        "spread --throttle",
    ],
);
/// Counters are only decremented, so a large one costs nothing.
pub const COUNTER: Limit = limit(
    "a number of messages, retries or moves",
    u32::MAX as u64,
    Unit::Count,
    &[
        "drop next --count",
        "fail --count",
        "produce --retries",
        "topic replicate --batch",
        "reassign start --batch",
        "reassign topic --batch",
        "drain --batch",
        "spread --batch",
    ],
);
pub const IN_FLIGHT: Limit =
    limit("the number of requests in flight", 1_000, Unit::Count, &["produce --max-in-flight"]);
pub const PARTITIONS: Limit = limit(
    "the number of partitions",
    1_000_000,
    Unit::Count,
    &["topic create --partitions", "topic alter --partitions"],
);
pub const REPLICAS: Limit = limit(
    "a replication factor",
    999,
    Unit::Count,
    &["topic create --replicas", "topic replicate N"],
);
pub const DELAY: Limit = limit(
    "a delay",
    365 * DAY_S,
    Unit::Seconds,
    &["link delay DURATION", "link delay --jitter", "message delay DURATION", "disk slow DURATION"],
);
pub const DURATION: Limit = limit(
    "a duration",
    3_650 * DAY_S,
    Unit::Seconds,
    &[
        "wait --within",
        "produce --within",
        "consume --within",
        "chaos --for",
        "restart --down-for",
        "status --for",
        "fail --for",
        "rewind DURATION",
        "rewind --to",
    ],
);
/// Kafka's protocol has 31 bits of milliseconds for these.
pub const CLIENT_TIMEOUT: Limit = limit(
    "the timeout of a session or transaction",
    24 * DAY_S,
    Unit::Seconds,
    &["consume --session-timeout", "produce --transaction-timeout"],
);
pub const CLOCK_SKEW: Limit =
    limit("the skew of a clock", 36_525 * DAY_S, Unit::Seconds, &["clock skew SKEW"]);
pub const STEPS: Limit = limit("the number of steps", 10_000_000, Unit::Count, &["step N"]);
/// The simulator computes every heartbeat of that time.
pub const SIMULATED_TIME: Limit =
    limit("the simulated time of one command", DAY_S, Unit::Seconds, &["run UNTIL"]);
/// Its disks are in memory.
pub const SIMULATED_BYTES: Limit =
    limit("the data in a simulated cluster", 1 << 30, Unit::Bytes, &[]);

/// All limits, in the order of the manual.
pub const LIMITS: [Limit; 19] = [
    RECORD_SIZE,
    RECORD_COUNT,
    RECORD_RATE,
    PRODUCED_BYTES,
    TRANSACTION_BYTES,
    REPLY_BYTES,
    RECORDS_TO_READ,
    BYTE_RATE,
    COUNTER,
    IN_FLIGHT,
    PARTITIONS,
    REPLICAS,
    DELAY,
    DURATION,
    CLIENT_TIMEOUT,
    CLOCK_SKEW,
    STEPS,
    SIMULATED_TIME,
    SIMULATED_BYTES,
];

impl Limit {
    /// The largest value, as a command takes it.
    pub fn max_argument(self) -> String {
        self.format(self.max)
    }

    /// The largest value for a reader.
    pub fn max_text(self) -> String {
        match (self.unit, i64::try_from(self.max)) {
            (Unit::Count, Ok(count)) => format_thousands(count),
            (Unit::RecordsPerSecond, Ok(count)) => format!("{}/s", format_thousands(count)),
            _ => self.max_argument(),
        }
    }

    fn format(self, amount: u64) -> String {
        match self.unit {
            Unit::Count => amount.to_string(),
            Unit::Bytes => ByteSize(amount).to_string(),
            Unit::Seconds if amount == DAY_S => "24h".to_owned(),
            Unit::Seconds => format_duration_arg(Duration::from_secs(amount)),
            Unit::RecordsPerSecond => format!("{amount}/s"),
            Unit::BytesPerSecond => format!("{}/s", ByteSize(amount)),
        }
    }

    /// The error message for a larger value.
    pub fn refusal(self) -> String {
        format!("{} is at most {}", self.subject, self.max_text())
    }

    /// Checks an amount in the unit of [`Limit::max`].
    ///
    /// # Errors
    /// The [`Limit::refusal`].
    pub fn check(self, amount: u64) -> Result<(), String> {
        if amount <= self.max { Ok(()) } else { Err(self.refusal()) }
    }

    /// Checks a duration against a limit of time.
    ///
    /// # Errors
    /// The [`Limit::refusal`].
    pub fn check_duration(self, duration: Duration) -> Result<(), String> {
        if duration <= Duration::from_secs(self.max) { Ok(()) } else { Err(self.refusal()) }
    }

    /// A parser of durations up to this limit.
    pub fn duration_parser(
        self,
    ) -> impl Fn(&str) -> Result<Duration, String> + Clone + Send + Sync + 'static {
        move |text| {
            let duration = parse_duration(text)?;
            self.check_duration(duration).map(|()| duration)
        }
    }

    /// A parser of sizes up to this limit.
    pub(crate) fn size_parser(
        self,
    ) -> impl Fn(&str) -> Result<ByteSize, String> + Clone + Send + Sync + 'static {
        move |text| {
            let size: ByteSize = text.parse()?;
            self.check(size.0).map(|()| size)
        }
    }

    /// A parser of whole numbers from `min` up to this limit.
    pub fn count_parser<T: TryFrom<u64> + 'static>(
        self,
        min: u64,
    ) -> impl Fn(&str) -> Result<T, String> + Clone + Send + Sync + 'static {
        move |text| match text.parse::<u64>() {
            Ok(count) if count >= min => {
                self.check(count).and_then(|()| T::try_from(count).map_err(|_| self.refusal()))
            }
            Err(error) if *error.kind() == IntErrorKind::PosOverflow => Err(self.refusal()),
            _ => Err(format!("write a whole number of at least {min}")),
        }
    }
}

impl ProduceRecordsCommandArgs {
    /// An upper estimate of the bytes of one record, with [`RECORD_OVERHEAD_BYTES`].
    pub fn record_bytes(&self) -> u64 {
        const NUMBER_DIGITS_MAX: usize = 20;
        let options = &self.records;
        let expanded = |text: &String| text.len() + text.matches("%n").count() * NUMBER_DIGITS_MAX;
        let texts: usize = options.key.iter().chain(&options.value).map(expanded).sum();
        let headers: usize =
            options.header.iter().map(|header| header.key.len() + header.value.len()).sum();
        options
            .size
            .map_or(0, |size| size.0)
            .saturating_add((texts + headers) as u64 + RECORD_OVERHEAD_BYTES)
    }

    /// The bytes that the command writes before its reply. A load writes none by then.
    pub fn immediate_bytes(&self) -> u64 {
        let count = if self.records.rate.is_some() { 0 } else { self.records.count.unwrap_or(1) };
        self.record_bytes().saturating_mul(count)
    }

    /// Checks the limits that several options reach together.
    ///
    /// # Errors
    /// The limit, and what writes more.
    pub fn check_limits(&self) -> Result<(), String> {
        // A form does not pass the parser.
        RECORD_SIZE.check(self.records.size.map_or(0, |size| size.0))?;
        if self.open_transaction.is_some() {
            return TRANSACTION_BYTES.check(self.immediate_bytes());
        }
        PRODUCED_BYTES
            .check(self.immediate_bytes())
            .map_err(|refusal| format!("{refusal}: `kafkarium produce` writes more"))
    }
}

impl Command {
    /// Checks the time that a simulated cluster may have to compute for the command.
    ///
    /// # Errors
    /// The refusal of [`SIMULATED_TIME`].
    pub fn check_simulated_time(&self) -> Result<(), String> {
        match self {
            Command::Run { far: RunCommandDuration::For(time) }
            | Command::Wait { within: time, .. }
            | Command::Restart { down_for: Some(time), .. }
            | Command::Chaos { lasts: time, .. } => SIMULATED_TIME.check_duration(*time),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::help::{argument_name, build_grammar, visit_commands};
    use crate::{ProduceOrStopCommand, parse_line};
    use std::collections::BTreeMap;

    /// The arguments whose number is no quantity, and those with a range of their own.
    const WITHOUT_LIMIT: [&str; 26] = [
        // Ids, offsets and seeds.
        "broker describe BROKER",
        "chaos --seed",
        "consume --from",
        "consume --partition",
        "consume --until",
        "disk corrupt --offset",
        "group reset --partition",
        "group reset --shift-by",
        "group reset --to",
        "message delay N",
        "message deliver N",
        "message drop N",
        "produce --partition",
        "topic create --assignment",
        "topic delete-records --before",
        "topic delete-records --partition",
        "transaction abort --start-offset",
        "xray --offset",
        // A share is at most 100%, and each host has its range of speeds.
        "fail --share",
        "link lose PERCENT",
        "link reorder PERCENT",
        "speed SPEED",
        // These choose a value or a broker.
        "fail ERROR",
        "produce --acks",
        "reassign start --to",
        "reassign topic --to",
    ];

    fn accepts(argument: &clap::Arg, value: &str) -> bool {
        let alone = clap::Arg::new("value")
            .allow_hyphen_values(true)
            .value_parser(argument.get_value_parser().clone());
        clap::Command::new("probe").arg(alone).try_get_matches_from(["probe", value]).is_ok()
    }

    /// The arguments that take a number of some kind, but not any word.
    fn numeric_arguments() -> BTreeMap<String, clap::Arg> {
        let mut found = BTreeMap::new();
        visit_commands(&build_grammar(), "", &mut |name, verb| {
            for argument in
                verb.get_arguments().filter(|argument| argument.get_long() != Some("broker"))
            {
                let takes_number = ["1", "1s", "1%"].iter().any(|value| accepts(argument, value));
                if argument.get_action().takes_values()
                    && takes_number
                    && !accepts(argument, "word")
                {
                    found.insert(format!("{name} {}", argument_name(argument)), argument.clone());
                }
            }
        });
        found
    }

    #[test]
    fn every_quantity_of_the_grammar_takes_its_limit_and_no_more() {
        let mut arguments = numeric_arguments();
        for limit in LIMITS.iter().filter(|limit| **limit != SIMULATED_TIME) {
            for name in limit.arguments {
                let argument = arguments
                    .remove(*name)
                    .unwrap_or_else(|| panic!("the grammar has no `{name}`"));
                assert!(accepts(&argument, &limit.max_argument()), "{name}");
                for beyond in [limit.max + 1, u64::MAX] {
                    assert!(
                        !accepts(&argument, &limit.format(beyond)),
                        "{name} {}",
                        limit.format(beyond)
                    );
                }
            }
        }
        arguments.retain(|name, _| !WITHOUT_LIMIT.contains(&name.as_str()));
        assert!(arguments.is_empty(), "these need a limit: {:?}", arguments.keys());
    }

    #[test]
    fn a_refusal_names_the_limit() {
        for (line, expected) in [
            ("produce orders --size 100GiB", "the size of a record is at most 100MiB"),
            ("run 24h1ms", "the simulated time of one command is at most 24h"),
            ("step 99999999999999999999999", "the number of steps is at most 10,000,000"),
            ("clock skew 1 -101years", "the skew of a clock is at most 36525days"),
        ] {
            let error = parse_line(line).expect_err(line).to_string();
            assert!(error.contains(expected), "{error}");
        }
        assert!(parse_line("run 24h").is_ok());
    }

    #[test]
    fn count_and_size_have_a_limit_together() {
        let check = |options: &str| match parse_line(&format!("produce orders {options}")) {
            Ok(Command::Produce(ProduceOrStopCommand::Records(produce))) => {
                produce.check_limits().is_ok()
            }
            other => panic!("{other:?}"),
        };
        assert!(
            check("--count 10000000 --size 1KiB")
                && check("--count 100000 --size 900KiB --rate 1/s")
        );
        assert!(
            !check("--count 100000 --size 900KiB") && !check("--count 1000000000000 --size 100MiB")
        );
        assert!(!check("--count 10000000 --open-transaction shop"));
    }
}
