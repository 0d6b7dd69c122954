//! CONDITION, for `wait` and `expect`.
//!
//! Invariants: `FromStr` and `Display` are inverse. All hosts use the same evaluation ([`Predicate::check`]) of a few
//! values ([`ClusterQuery`]). A condition on an unknown value is false, also with `!=`.
//!
//! Not here: waiting, and the source of the values.

use super::values::{PartitionArg, join_ids, parse_broker_id, parse_broker_ids};
use kafkarium_protocol::ids::BrokerId;
use std::fmt;
use std::str::FromStr;

/// How two numbers are compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Comparison {
    /// `=`
    Equal,
    /// `!=`
    NotEqual,
    /// `<`
    Less,
    /// `<=`
    AtMost,
    /// `>`
    Greater,
    /// `>=`
    AtLeast,
}

impl Comparison {
    /// From the longest sign to the shortest, so that `<=` is not read as `<`.
    const SIGNS: [(&'static str, Comparison); 7] = [
        ("!=", Comparison::NotEqual),
        ("<=", Comparison::AtMost),
        (">=", Comparison::AtLeast),
        ("==", Comparison::Equal),
        ("=", Comparison::Equal),
        ("<", Comparison::Less),
        (">", Comparison::Greater),
    ];

    fn holds<T: PartialOrd>(self, left: &T, right: &T) -> bool {
        match self {
            Comparison::Equal => left == right,
            Comparison::NotEqual => left != right,
            Comparison::Less => left < right,
            Comparison::AtMost => left <= right,
            Comparison::Greater => left > right,
            Comparison::AtLeast => left >= right,
        }
    }
}

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Comparison::Equal => "=",
            Comparison::NotEqual => "!=",
            Comparison::Less => "<",
            Comparison::AtMost => "<=",
            Comparison::Greater => ">",
            Comparison::AtLeast => ">=",
        })
    }
}

/// What a predicate counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterMetric {
    /// Brokers that run and are not fenced.
    Alive,
    /// Records acknowledged to our own producers.
    Acked,
    /// Acknowledged records that can be read.
    Readable,
    /// Acknowledged records that can no longer be read.
    Lost,
    /// Records that can be read more than once.
    Duplicated,
    /// Records read in another order than they were sent in, within one partition.
    Reordered,
    /// Partitions with fewer in-sync replicas than they are to have; those that a move adds do not count.
    UnderReplicated,
    /// Partitions without a leader.
    Leaderless,
    /// Faults that are active.
    Faults,
    /// The epoch of the metadata quorum: how many elections there were, those without a winner too.
    QuorumEpoch,
}

impl ClusterMetric {
    /// Every count with its word.
    pub const NAMES: [(&'static str, ClusterMetric); 10] = [
        ("alive", ClusterMetric::Alive),
        ("acked", ClusterMetric::Acked),
        ("readable", ClusterMetric::Readable),
        ("lost", ClusterMetric::Lost),
        ("duplicated", ClusterMetric::Duplicated),
        ("reordered", ClusterMetric::Reordered),
        ("under-replicated", ClusterMetric::UnderReplicated),
        ("leaderless", ClusterMetric::Leaderless),
        ("faults", ClusterMetric::Faults),
        ("quorum-epoch", ClusterMetric::QuorumEpoch),
    ];

    /// Its word in the language.
    pub fn name(self) -> &'static str {
        ClusterMetric::NAMES.iter().find(|(_, count)| *count == self).expect("every count has a word").0
    }
}

/// A number of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PartitionMetric {
    /// `epoch orders-0`: the leader epoch.
    LeaderEpoch,
    /// `high-watermark orders-0`: the offset below which records can be read.
    HighWatermark,
    /// `log-end orders-0`: the offset the leader gives to the next record.
    LogEndOffset,
    /// `log-start orders-0`: the offset of the oldest record that is kept.
    LogStartOffset,
}

impl PartitionMetric {
    const NAMES: [(&'static str, PartitionMetric); 4] = [
        ("epoch", PartitionMetric::LeaderEpoch),
        ("high-watermark", PartitionMetric::HighWatermark),
        ("log-end", PartitionMetric::LogEndOffset),
        ("log-start", PartitionMetric::LogStartOffset),
    ];

    fn name(self) -> &'static str {
        PartitionMetric::NAMES.iter().find(|(_, measure)| *measure == self).expect("every measure has a word").0
    }
}

/// A number of a consumer group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupMetric {
    /// `lag orders-app`: records between its committed offsets and the high watermarks, over all partitions that it has committed.
    Lag,
    /// `members orders-app`.
    Members,
    /// `generation orders-app`: of a group of KIP-848 its epoch.
    Generation,
    /// `available queue`: records that a share group can deliver.
    Available,
    /// `acquired queue`: records that members of a share group have.
    Acquired,
    /// `acknowledged queue`: records that they have accepted.
    Acknowledged,
    /// `archived queue`: records that they have rejected, or that were delivered too often.
    Archived,
}

impl GroupMetric {
    pub(super) const NAMES: [(&'static str, GroupMetric); 7] = [
        ("lag", GroupMetric::Lag),
        ("members", GroupMetric::Members),
        ("generation", GroupMetric::Generation),
        ("available", GroupMetric::Available),
        ("acquired", GroupMetric::Acquired),
        ("acknowledged", GroupMetric::Acknowledged),
        ("archived", GroupMetric::Archived),
    ];

    fn name(self) -> &'static str {
        GroupMetric::NAMES.iter().find(|(_, measure)| *measure == self).expect("every measure has a word").0
    }

    fn value_in(self, source: &GroupStats) -> Option<i64> {
        match self {
            GroupMetric::Lag => source.lag,
            GroupMetric::Members => i64::try_from(source.members).ok(),
            GroupMetric::Generation => source.generation.map(i64::from),
            GroupMetric::Available => source.share_stats.map(|share_stats| share_stats.available),
            GroupMetric::Acquired => source.share_stats.map(|share_stats| share_stats.acquired),
            GroupMetric::Acknowledged => source.share_stats.map(|share_stats| share_stats.acknowledged),
            GroupMetric::Archived => source.share_stats.map(|share_stats| share_stats.archived),
        }
    }
}

/// What a consumer group does, in a word: `state orders-app = stable`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupPhase {
    /// Nobody is in it.
    Empty,
    /// Its members are agreeing on who reads what.
    Rebalancing,
    /// Everybody reads.
    Stable,
}

impl GroupPhase {
    const NAMES: [(&'static str, GroupPhase); 3] =
        [("empty", GroupPhase::Empty), ("rebalancing", GroupPhase::Rebalancing), ("stable", GroupPhase::Stable)];

    fn name(self) -> &'static str {
        GroupPhase::NAMES.iter().find(|(_, phase)| *phase == self).expect("every phase has a word").0
    }
}

/// The state, members, lag and committed offsets of a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupStats {
    pub phase: GroupPhase,
    pub members: usize,
    /// Its generation or epoch; `None` if the cluster does not report it.
    pub generation: Option<i32>,
    /// See [`GroupMetric::Lag`]; `None` if it has committed nothing.
    pub lag: Option<i64>,
    pub committed: Vec<(PartitionArg, i64)>,
    /// How many records are in which state, if it is a share group.
    pub share_stats: Option<ShareGroupStats>,
}

impl GroupStats {
    /// The same of a share group: its lag is what nobody has acknowledged yet.
    #[must_use]
    pub fn with_share_stats(self, share_stats: Option<ShareGroupStats>) -> GroupStats {
        let lag = share_stats.map(|share_stats| share_stats.available + share_stats.acquired).or(self.lag);
        GroupStats { lag, share_stats, ..self }
    }
}

/// How many records of a share group are in which state, over all partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ShareGroupStats {
    /// They can be delivered.
    pub available: i64,
    /// Members have them.
    pub acquired: i64,
    /// Members have accepted them.
    pub acknowledged: i64,
    /// Members have rejected them, or they were delivered too often.
    pub archived: i64,
}

/// A list of brokers of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplicaList {
    /// `isr orders-0`: the in-sync replicas. Compared as a set.
    Isr,
    /// `replicas orders-0`: the assigned replicas, the preferred leader first. Compared in order.
    Replicas,
}

/// What applications do with a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TopicAccess {
    /// `reads orders = billing,audit`.
    Read,
    /// `writes orders = shop`.
    Write,
}

impl TopicAccess {
    const NAMES: [(&'static str, TopicAccess); 2] = [("reads", TopicAccess::Read), ("writes", TopicAccess::Write)];

    fn name(self) -> &'static str {
        TopicAccess::NAMES.iter().find(|(_, access)| *access == self).expect("each has a word").0
    }
}

/// A statement about the cluster that holds or does not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Predicate {
    /// `leader orders-0 = 2`, `leader orders-0 != none`.
    Leader {
        partition: PartitionArg,
        /// `!=` instead of `=`.
        negated: bool,
        /// A broker, or none.
        broker: Option<BrokerId>,
    },
    /// `controller = 1`, `controller != none`.
    Controller {
        /// `!=` instead of `=`.
        negated: bool,
        /// A broker, or none.
        broker: Option<BrokerId>,
    },
    /// `isr orders-0 = 1,2`, `replicas orders-0 = 3,1,2`.
    Members {
        list: ReplicaList,
        partition: PartitionArg,
        /// `!=` instead of `=`.
        negated: bool,
        /// The brokers; empty is `none`.
        brokers: Vec<BrokerId>,
    },
    /// `epoch orders-0 > 3`, `log-end orders-0 on 2 = 12`.
    Measure {
        measure: PartitionMetric,
        partition: PartitionArg,
        /// As which broker's replica has it; the leader's if none is named.
        on: Option<BrokerId>,
        comparison: Comparison,
        value: i64,
    },
    /// `lag orders-app < 10`, `members orders-app = 2`.
    Group { measure: GroupMetric, group: String, comparison: Comparison, value: i64 },
    /// `state orders-app = stable`.
    GroupState {
        group: String,
        /// `!=` instead of `=`.
        negated: bool,
        phase: GroupPhase,
    },
    /// `committed orders-app orders-0 >= 5`: the next offset that the group reads after a restart.
    Committed { group: String, partition: PartitionArg, comparison: Comparison, value: i64 },
    /// `reads orders = billing,audit`: exactly these applications do.
    Applications {
        access: TopicAccess,
        topic: String,
        /// `!=` instead of `=`.
        negated: bool,
        /// Their names, in any order; empty is `none`.
        names: Vec<String>,
    },
    /// `lost = 0`, `alive >= 2`.
    Count { count: ClusterMetric, comparison: Comparison, value: u64 },
}

/// The values of a cluster that predicates are evaluated on. `None` from a method means that the value is unknown (no
/// such partition, no ledger).
pub trait ClusterQuery {
    /// The leader of a partition; `Some(None)` if it has none.
    fn leader(&self, partition: &PartitionArg) -> Option<Option<BrokerId>>;
    /// The active controller.
    fn controller(&self) -> Option<Option<BrokerId>>;
    /// A list of brokers of a partition.
    fn replica_list(&self, list: ReplicaList, partition: &PartitionArg) -> Option<Vec<BrokerId>>;
    /// A number of a partition, as the leader's replica or a broker's own has it.
    fn partition_metric(&self, measure: PartitionMetric, partition: &PartitionArg, on: Option<BrokerId>)
    -> Option<i64>;
    fn cluster_metric(&self, count: ClusterMetric) -> Option<u64>;
    /// A consumer group; `None` if there is none of that name, or no coordinator to tell of it.
    fn group(&self, _group: &str) -> Option<GroupStats> {
        None
    }
    /// The applications that write or read a topic, by name; `None` if there is no such topic.
    fn applications(&self, _access: TopicAccess, _topic: &str) -> Option<Vec<String>> {
        None
    }
}

/// Whether a predicate holds, and the observed value: `isr orders-0 is 1,3`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PredicateResult {
    pub holds: bool,
    /// The observed value, as a sentence.
    pub observed: String,
}

impl Predicate {
    /// The partition that it is about, if it is about one.
    pub fn partition(&self) -> Option<&PartitionArg> {
        match self {
            Predicate::Leader { partition, .. }
            | Predicate::Members { partition, .. }
            | Predicate::Committed { partition, .. }
            | Predicate::Measure { partition, .. } => Some(partition),
            Predicate::Controller { .. }
            | Predicate::Group { .. }
            | Predicate::GroupState { .. }
            | Predicate::Applications { .. }
            | Predicate::Count { .. } => None,
        }
    }

    /// The group that it is about, if it is about one.
    pub fn group(&self) -> Option<&str> {
        match self {
            Predicate::Group { group, .. }
            | Predicate::GroupState { group, .. }
            | Predicate::Committed { group, .. } => Some(group),
            Predicate::Leader { .. }
            | Predicate::Members { .. }
            | Predicate::Measure { .. }
            | Predicate::Controller { .. }
            | Predicate::Applications { .. }
            | Predicate::Count { .. } => None,
        }
    }

    /// Checks it against the facts of this moment.
    pub fn check(&self, source: &dyn ClusterQuery) -> PredicateResult {
        match self {
            Predicate::Leader { partition, negated, broker } => {
                let observed = source.leader(partition);
                evaluate(
                    format!("leader {partition}"),
                    observed,
                    |observed| (observed == broker) != *negated,
                    format_optional_id,
                )
            }
            Predicate::Controller { negated, broker } => {
                let observed = source.controller();
                evaluate(
                    "controller".to_owned(),
                    observed,
                    |observed| (observed == broker) != *negated,
                    format_optional_id,
                )
            }
            Predicate::Members { list, partition, negated, brokers } => {
                let observed = source.replica_list(*list, partition);
                let same = |observed: &Vec<BrokerId>| match list {
                    ReplicaList::Replicas => observed == brokers,
                    ReplicaList::Isr => sorted(observed) == sorted(brokers),
                };
                let what = format!("{} {partition}", list.name());
                evaluate(what, observed, |observed| same(observed) != *negated, |ids| ids_text(ids))
            }
            Predicate::Measure { measure, partition, on, comparison, value } => {
                let observed = source.partition_metric(*measure, partition, *on);
                let what = format!("{} {partition}{}", measure.name(), on_text(*on));
                evaluate(what, observed, |observed| comparison.holds(observed, value), ToString::to_string)
            }
            Predicate::Group { measure, group, comparison, value } => {
                let observed = source.group(group).and_then(|source| measure.value_in(&source));
                let what = format!("{} {group}", measure.name());
                evaluate(what, observed, |observed| comparison.holds(observed, value), ToString::to_string)
            }
            Predicate::GroupState { group, negated, phase } => {
                let observed = source.group(group).map(|source| source.phase);
                let word = |observed: &GroupPhase| observed.name().to_owned();
                evaluate(format!("state {group}"), observed, |observed| (observed == phase) != *negated, word)
            }
            Predicate::Committed { group, partition, comparison, value } => {
                let all = source.group(group).map(|source| source.committed).unwrap_or_default();
                let observed = all.into_iter().find(|(one, _)| one == partition).map(|(_, offset)| offset);
                let what = format!("committed {group} {partition}");
                evaluate(what, observed, |observed| comparison.holds(observed, value), ToString::to_string)
            }
            Predicate::Applications { access, topic, negated, names } => {
                let observed = source.applications(*access, topic);
                let same = |observed: &Vec<String>| {
                    observed.len() == names.len() && observed.iter().all(|name| names.contains(name))
                };
                let what = format!("{} {topic}", access.name());
                evaluate(what, observed, |observed| same(observed) != *negated, |names| names_text(names))
            }
            Predicate::Count { count, comparison, value } => {
                let observed = source.cluster_metric(*count);
                let holds = |observed: &u64| comparison.holds(observed, value);
                evaluate(count.name().to_owned(), observed, holds, ToString::to_string)
            }
        }
    }
}

fn evaluate<T>(
    what: String,
    observed: Option<T>,
    holds: impl Fn(&T) -> bool,
    text: impl Fn(&T) -> String,
) -> PredicateResult {
    match observed {
        Some(observed) => {
            PredicateResult { holds: holds(&observed), observed: format!("{what} is {}", text(&observed)) }
        }
        None => PredicateResult { holds: false, observed: format!("{what} is not known") },
    }
}

fn on_text(on: Option<BrokerId>) -> String {
    on.map_or_else(String::new, |broker| format!(" on {broker}"))
}

fn sorted(ids: &[BrokerId]) -> Vec<BrokerId> {
    let mut ids = ids.to_vec();
    ids.sort();
    ids
}

fn format_optional_id(id: &Option<BrokerId>) -> String {
    id.map_or_else(|| "none".to_owned(), |id| id.to_string())
}

fn ids_text(ids: &[BrokerId]) -> String {
    if ids.is_empty() { "none".to_owned() } else { join_ids(ids) }
}

fn names_text(names: &[String]) -> String {
    if names.is_empty() { "none".to_owned() } else { names.join(",") }
}

/// `billing, audit`, each once.
fn names(text: &str) -> Result<Vec<String>, String> {
    let mut names: Vec<String> = text.split(',').map(|name| name.trim().to_owned()).collect();
    if names.iter().any(String::is_empty) {
        return Err(format!("`{text}` lacks a name: reads orders = billing,audit"));
    }
    names.sort();
    names.dedup();
    Ok(if names == ["none"] { Vec::new() } else { names })
}

impl ReplicaList {
    fn name(self) -> &'static str {
        match self {
            ReplicaList::Isr => "isr",
            ReplicaList::Replicas => "replicas",
        }
    }
}

/// What a predicate may be about, for errors and completion.
pub(crate) const SUBJECTS: [&str; 28] = [
    "leader",
    "isr",
    "replicas",
    "epoch",
    "high-watermark",
    "log-end",
    "log-start",
    "lag",
    "available",
    "acquired",
    "acknowledged",
    "archived",
    "members",
    "generation",
    "state",
    "committed",
    "reads",
    "writes",
    "controller",
    "alive",
    "acked",
    "readable",
    "lost",
    "duplicated",
    "reordered",
    "under-replicated",
    "leaderless",
    "faults",
];

impl FromStr for Predicate {
    type Err = String;
    fn from_str(text: &str) -> Result<Predicate, String> {
        let (subject, comparison, value) = split_comparison(text)?;
        let words: Vec<&str> = subject.split_whitespace().collect();
        let one_id = || if value == "none" { Ok(None) } else { parse_broker_id(value).map(Some) };
        match words.as_slice() {
            ["leader", partition] => Ok(Predicate::Leader {
                partition: partition.parse()?,
                negated: negated(comparison, text)?,
                broker: one_id()?,
            }),
            ["controller"] => Ok(Predicate::Controller { negated: negated(comparison, text)?, broker: one_id()? }),
            [word @ ("isr" | "replicas"), partition] => Ok(Predicate::Members {
                list: if *word == "isr" { ReplicaList::Isr } else { ReplicaList::Replicas },
                partition: partition.parse()?,
                negated: negated(comparison, text)?,
                brokers: if value == "none" { Vec::new() } else { parse_broker_ids(value)? },
            }),
            ["state", group] => Ok(Predicate::GroupState {
                group: (*group).to_owned(),
                negated: negated(comparison, text)?,
                phase: phase(value)?,
            }),
            [word @ ("reads" | "writes"), topic] => Ok(Predicate::Applications {
                access: if *word == "reads" { TopicAccess::Read } else { TopicAccess::Write },
                topic: (*topic).to_owned(),
                negated: negated(comparison, text).map_err(|error| error.replace("brokers", "applications"))?,
                names: names(value)?,
            }),
            ["committed", group, partition] => {
                let (group, partition) = ((*group).to_owned(), partition.parse()?);
                Ok(Predicate::Committed { group, partition, comparison, value: number(value)? })
            }
            [word, rest @ ..] => {
                if let (Some((_, measure)), [group]) = (GroupMetric::NAMES.iter().find(|(name, _)| name == word), rest)
                {
                    let group = (*group).to_owned();
                    return Ok(Predicate::Group { measure: *measure, group, comparison, value: number(value)? });
                }
                let measure = PartitionMetric::NAMES.iter().find(|(name, _)| name == word);
                if let (Some((_, measure)), [partition, on @ ..]) = (measure, rest) {
                    let on = match on {
                        [] => None,
                        ["on", broker] => Some(parse_broker_id(broker)?),
                        _ => return Err(format!("`{text}`: write {word} {partition} on 2 for what broker 2 has")),
                    };
                    let (measure, partition, value) = (*measure, partition.parse()?, number(value)?);
                    return Ok(Predicate::Measure { measure, partition, on, comparison, value });
                }
                match (ClusterMetric::NAMES.iter().find(|(name, _)| name == word), rest) {
                    (Some((_, count)), []) => Ok(Predicate::Count { count: *count, comparison, value: number(value)? }),
                    _ => Err(unknown_subject_error(&subject)),
                }
            }
            [] => Err(unknown_subject_error(&subject)),
        }
    }
}

fn split_comparison(text: &str) -> Result<(String, Comparison, &str), String> {
    // The sign that comes first, and of those at one place the longest (the order of SIGNS).
    let found = Comparison::SIGNS
        .iter()
        .filter_map(|(sign, comparison)| text.find(sign).map(|at| (at, *sign, *comparison)))
        .min_by_key(|(at, sign, _)| (*at, std::cmp::Reverse(sign.len())));
    let Some((at, sign, comparison)) = found else {
        return Err(format!("`{text}` is not a condition: write leader orders-0 = 2, isr orders-0 = 1,2 or lost = 0"));
    };
    let value = text[at + sign.len()..].trim();
    if value.is_empty() {
        return Err(format!("`{text}` compares with nothing: leader orders-0 = 2"));
    }
    Ok((text[..at].trim().to_owned(), comparison, value))
}

fn negated(comparison: Comparison, text: &str) -> Result<bool, String> {
    match comparison {
        Comparison::Equal => Ok(false),
        Comparison::NotEqual => Ok(true),
        _ => Err(format!("`{text}`: brokers are compared with = or !=")),
    }
}

fn phase(text: &str) -> Result<GroupPhase, String> {
    let found = GroupPhase::NAMES.iter().find(|(word, _)| *word == text);
    found
        .map(|(_, phase)| *phase)
        .ok_or_else(|| format!("`{text}` is not a state of a group: stable, rebalancing or empty"))
}

fn number<T: FromStr>(text: &str) -> Result<T, String> {
    text.replace(['_', ','], "").parse().map_err(|_| format!("`{text}` is no number"))
}

fn unknown_subject_error(subject: &str) -> String {
    format!("`{subject}` is not a subject of conditions: {}", SUBJECTS.join(", "))
}

impl fmt::Display for Predicate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = |negated: &bool| if *negated { "!=" } else { "=" };
        match self {
            Predicate::Leader { partition, negated, broker } => {
                write!(f, "leader {partition} {} {}", sign(negated), format_optional_id(broker))
            }
            Predicate::Controller { negated, broker } => {
                write!(f, "controller {} {}", sign(negated), format_optional_id(broker))
            }
            Predicate::Members { list, partition, negated, brokers } => {
                write!(f, "{} {partition} {} {}", list.name(), sign(negated), ids_text(brokers))
            }
            Predicate::Measure { measure, partition, on, comparison, value } => {
                write!(f, "{} {partition}{} {comparison} {value}", measure.name(), on_text(*on))
            }
            Predicate::Group { measure, group, comparison, value } => {
                write!(f, "{} {group} {comparison} {value}", measure.name())
            }
            Predicate::GroupState { group, negated, phase } => {
                write!(f, "state {group} {} {}", sign(negated), phase.name())
            }
            Predicate::Committed { group, partition, comparison, value } => {
                write!(f, "committed {group} {partition} {comparison} {value}")
            }
            Predicate::Applications { access, topic, negated, names } => {
                write!(f, "{} {topic} {} {}", access.name(), sign(negated), names_text(names))
            }
            Predicate::Count { count, comparison, value } => write!(f, "{} {comparison} {value}", count.name()),
        }
    }
}
