//! The accounts of an application in words, the same for the console and the shell.

use super::{
    ApplicationAccounts, GroupAccount, LagSum, LostOffsets, ProducerAccount, ProducerLatency,
};
use crate::SLOW_RECORD_MS;
use kafkarium_base::format::{format_duration, format_duration_compact, format_thousands, inflect};
use kafkarium_command::Acks;
use kafkarium_command::predicate::Count;
use std::sync::Arc;

/// The most partitions that a sentence about a loss names.
const NAMED_LOSSES_MAX: usize = 6;

/// Whether a fact needs attention.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FactLevel {
    Unknown,
    Normal,
    Notice,
    Alarm,
}

/// A line about an application.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccountFact {
    pub label: &'static str,
    pub text: String,
    pub level: FactLevel,
}

impl AccountFact {
    /// An empty label continues the fact before.
    pub fn new(label: &'static str, level: FactLevel, text: impl Into<String>) -> AccountFact {
        AccountFact { label, text: text.into(), level }
    }
}

/// The facts about the writes of an application, or about one of its groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccountSection {
    pub heading: String,
    pub group: Option<Arc<str>>,
    pub facts: Vec<AccountFact>,
}

/// The value of the setting `acks`.
pub(super) fn acks_value(acks: Acks) -> &'static str {
    match acks {
        Acks::None => "0",
        Acks::Leader => "1",
        Acks::All => "all",
    }
}

fn format_number(number: u64) -> String {
    format_thousands(i64::try_from(number).unwrap_or(i64::MAX))
}

fn counted(count: u64, noun: &str) -> String {
    format!("{} {}", format_number(count), inflect(noun, count == 1))
}

/// `12 s ago`. Finer steps would make the console flicker.
fn format_age(then_wall_ms: i64, now_wall_ms: i64) -> String {
    let seconds = u64::try_from(now_wall_ms - then_wall_ms).unwrap_or(0) / 1_000;
    if seconds == 0 { "just now".to_owned() } else { format_duration(seconds * 1_000) + " ago" }
}

/// A count of records. One that is not exact has its reason.
fn count_fact(label: &'static str, count: &Count, level_above_zero: FactLevel) -> AccountFact {
    match count {
        Count::Exact(0) => AccountFact::new(label, FactLevel::Normal, "no record"),
        Count::Exact(records) => {
            AccountFact::new(label, level_above_zero, counted(*records, "record"))
        }
        Count::AtLeast(0, reason) | Count::Unknown(reason) => {
            AccountFact::new(label, FactLevel::Unknown, format!("unknown: {reason}"))
        }
        Count::AtLeast(records, reason) => {
            let text = format!("at least {} ({reason})", counted(*records, "record"));
            AccountFact::new(label, level_above_zero, text)
        }
    }
}

impl LostOffsets {
    /// `orders-0, offsets 54 to 59`
    fn location(&self) -> String {
        let LostOffsets { topic, partition, first_offset, last_offset, .. } = self;
        if first_offset == last_offset {
            format!("{topic}-{partition}, offset {first_offset}")
        } else {
            format!("{topic}-{partition}, offsets {first_offset} to {last_offset}")
        }
    }

    /// `6 in orders-0, offsets 54 to 59`
    fn count_and_location(&self) -> String {
        format!("{} in {}", format_number(self.records), self.location())
    }
}

/// Where records are lost. Several places have their counts:
/// `6 in pay-0, offsets 4 to 9; 1 in pay-2, offset 7`.
pub fn format_losses(losses: &[LostOffsets]) -> String {
    if let [only] = losses {
        return only.location();
    }

    let (named, others) = losses.split_at(losses.len().min(NAMED_LOSSES_MAX));
    let mut places = Vec::from_iter(named.iter().map(LostOffsets::count_and_location));
    if !others.is_empty() {
        let records = others.iter().map(|loss| loss.records).sum();
        places.push(format!("and {} elsewhere", format_number(records)));
    }
    places.join("; ")
}

impl ProducerAccount {
    /// Its facts as of `wall_ms`, in milliseconds since 1970 UTC.
    fn facts(&self, wall_ms: i64) -> Vec<AccountFact> {
        let mut facts = vec![self.acknowledged_fact()];
        facts.push(count_fact("lost", &self.lost, FactLevel::Alarm));
        for loss in &self.losses {
            facts.push(AccountFact::new("", FactLevel::Alarm, loss.count_and_location()));
        }

        match self.latency {
            Ok(latency) => facts.extend(latency_facts(latency, wall_ms)),
            Err(reason) => {
                facts.push(AccountFact::new(
                    "latency",
                    FactLevel::Unknown,
                    format!("unknown: {reason}"),
                ));
            }
        }
        if let Some((records, waited_ms)) = self.long_wait(wall_ms) {
            let waited = format_duration_compact(waited_ms);
            let text = format!("{}, the oldest for {waited}", counted(records, "record"));
            facts.push(AccountFact::new("waiting", FactLevel::Notice, text));
        }

        facts.push(count_fact("failed", &self.failed, FactLevel::Alarm));
        facts.extend(self.error_facts(wall_ms));
        facts
    }

    /// How many records a load still waits for, and for how many milliseconds, if that is slow.
    pub fn long_wait(&self, wall_ms: i64) -> Option<(u64, u64)> {
        let waiting = self.waiting?;
        let waited_ms = u64::try_from(wall_ms - waiting.since_wall_ms).ok()?;
        (waited_ms > SLOW_RECORD_MS).then_some((waiting.records, waited_ms))
    }

    fn acknowledged_fact(&self) -> AccountFact {
        let sent = counted(self.sent_without_acks, "record");
        if self.acks.iter().eq(&[Acks::None]) {
            return AccountFact::new("sent", FactLevel::Normal, format!("{sent}, with acks=0"));
        }

        let mut fact = count_fact("acknowledged", &self.acknowledged, FactLevel::Normal);
        let acks = self.acks.iter().filter(|acks| **acks != Acks::None);
        let acks = Vec::from_iter(acks.map(|acks| format!("acks={}", acks_value(*acks))));
        if !acks.is_empty() {
            let guarantee = match (self.transactional, self.idempotent) {
                (true, _) => "transactional",
                (false, true) => "idempotent",
                (false, false) => "not idempotent",
            };
            fact.text += &format!(", with {}, {guarantee}", acks.join(" and "));
        }
        if self.sent_without_acks > 0 {
            fact.text += &format!("; it has also sent {sent} with acks=0");
        }
        fact
    }

    fn error_facts(&self, wall_ms: i64) -> Vec<AccountFact> {
        let Some(errors) = &self.errors else {
            return vec![AccountFact::new(
                "errors",
                FactLevel::Unknown,
                "unknown: Kafka does not report them",
            )];
        };
        if errors.is_empty() {
            return vec![AccountFact::new("errors", FactLevel::Normal, "none from a broker")];
        }

        let mut facts = Vec::new();
        for error in errors {
            let label = if facts.is_empty() { "errors" } else { "" };
            let times = counted(error.count, "time");
            let text =
                format!("{} {times}, last {}", error.name, format_age(error.last_wall_ms, wall_ms));
            facts.push(if error.retriable {
                AccountFact::new(label, FactLevel::Notice, text + "; clients retry it")
            } else {
                AccountFact::new(label, FactLevel::Alarm, text)
            });
        }
        facts
    }
}

fn latency_facts(latency: ProducerLatency, wall_ms: i64) -> Vec<AccountFact> {
    let bound = if latency.lower_bound { "≥ " } else { "" };
    let median = format_duration_compact(latency.median_ms);
    let longest = format_duration_compact(latency.longest_ms);
    let age = format_age(latency.longest_wall_ms, wall_ms);
    let text = format!("median {bound}{median}, longest {bound}{longest} ({age})");
    let mut facts = vec![AccountFact::new("latency", FactLevel::Normal, text)];

    if latency.slow_records > 0 {
        let about = if latency.lower_bound { "about " } else { "" };
        let records = counted(latency.slow_records, "record");
        let limit = format_duration(SLOW_RECORD_MS);
        let text = format!("{about}{records} waited for more than {limit}");
        facts.push(AccountFact::new("", FactLevel::Notice, text));
    }
    facts
}

impl GroupAccount {
    /// Its facts as of `wall_ms`, in milliseconds since 1970 UTC.
    fn facts(&self, wall_ms: i64) -> Vec<AccountFact> {
        let mut facts = lag_facts("lag by topic", &self.lag_by_topic);
        facts.extend(lag_facts("lag by member", &self.lag_by_member));
        facts.push(match self.highest_lag {
            Some(highest) => {
                let records = counted(highest.records, "record");
                let text = format!("{records} ({})", format_age(highest.wall_ms, wall_ms));
                AccountFact::new("highest lag", FactLevel::Normal, text)
            }
            None => {
                AccountFact::new("highest lag", FactLevel::Unknown, "unknown: no lag was sampled")
            }
        });

        if self.rebalances.is_empty() {
            facts.push(AccountFact::new("rebalances", FactLevel::Normal, "none was seen"));
        }
        for (index, rebalance) in self.rebalances.iter().enumerate() {
            let mut text =
                format!("{}: {}", format_age(rebalance.wall_ms, wall_ms), rebalance.cause);
            if let Some(took_ms) = rebalance.took_ms {
                text += &format!("; it took {}", format_duration_compact(took_ms));
            }
            facts.push(AccountFact::new(
                if index == 0 { "rebalances" } else { "" },
                FactLevel::Normal,
                text,
            ));
        }
        facts
    }
}

fn lag_facts(label: &'static str, sums: &[LagSum]) -> Vec<AccountFact> {
    let to_fact = |(index, sum): (usize, &LagSum)| {
        let lag = sum.lag.describe(format_number);
        let partitions = counted(sum.partitions as u64, "partition");
        let text = format!("{}: {lag} in {partitions}", sum.name);
        AccountFact::new(if index == 0 { label } else { "" }, FactLevel::Normal, text)
    };
    sums.iter().enumerate().map(to_fact).collect()
}

impl ApplicationAccounts {
    /// Its facts: those of its writes, and then those of each group.
    pub fn sections(&self) -> Vec<AccountSection> {
        let writes = self.producer.iter().map(|producer| AccountSection {
            heading: "Writes".to_owned(),
            group: None,
            facts: producer.facts(self.wall_ms),
        });
        let reads = self.consumer_groups.iter().map(|group| AccountSection {
            heading: format!("Reads as group {}", group.name),
            group: Some(Arc::clone(&group.name)),
            facts: group.facts(self.wall_ms),
        });
        writes.chain(reads).collect()
    }
}
