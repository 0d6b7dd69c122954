//! CONDITION, for `wait` and `expect`.
//!
//! Invariants: `FromStr` and `Display` are inverse. All hosts use the same evaluation
//! ([`ClusterPredicate::evaluate_on`]) of their facts ([`ClusterFacts`]). A condition on an unknown
//! value is false, also with `!=`.
//!
//! Not here: waiting, and the source of the facts.

mod count;
mod facts;
mod numbers;
mod partitions;
mod sentence;
mod syntax;

pub use count::Count;
pub use facts::{ClusterFacts, NodeActivity, NodeFacts, PartitionFacts, ProducerFacts};
pub use numbers::{LossScope, NamedMetric, RecordMetric};
pub use partitions::{DownRule, PartitionProblem, certainly_down_brokers, down_brokers};
pub(crate) use syntax::COMPARISONS;

use super::values::{PartitionArg, join_ids, join_ids_or_none};
use crate::broker_selector::ReplicaSelector;
use crate::quoting::phrase_word;
use crate::{Acks, BrokerSelector, resolve_brokers};
use kafkarium_base::format::format_counted_noun;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::topic_names::is_internal;
use std::fmt;

/// How two numbers are compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ComparisonOp {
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

impl ComparisonOp {
    /// From the longest sign to the shortest, so that `<=` is not read as `<`.
    const SIGNS: [(&'static str, ComparisonOp); 7] = [
        ("!=", ComparisonOp::NotEqual),
        ("<=", ComparisonOp::AtMost),
        (">=", ComparisonOp::AtLeast),
        ("==", ComparisonOp::Equal),
        ("=", ComparisonOp::Equal),
        ("<", ComparisonOp::Less),
        (">", ComparisonOp::Greater),
    ];

    /// Whether it holds for `least` and for every higher number.
    fn holds_from<T: PartialOrd>(self, least: T, right: T) -> bool {
        match self {
            ComparisonOp::Greater | ComparisonOp::NotEqual => least > right,
            ComparisonOp::AtLeast => least >= right,
            ComparisonOp::Equal | ComparisonOp::Less | ComparisonOp::AtMost => false,
        }
    }

    fn holds<T: PartialOrd>(self, left: &T, right: &T) -> bool {
        match self {
            ComparisonOp::Equal => left == right,
            ComparisonOp::NotEqual => left != right,
            ComparisonOp::Less => left < right,
            ComparisonOp::AtMost => left <= right,
            ComparisonOp::Greater => left > right,
            ComparisonOp::AtLeast => left >= right,
        }
    }
}

impl fmt::Display for ComparisonOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ComparisonOp::Equal => "=",
            ComparisonOp::NotEqual => "!=",
            ComparisonOp::Less => "<",
            ComparisonOp::AtMost => "<=",
            ComparisonOp::Greater => ">",
            ComparisonOp::AtLeast => ">=",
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
    /// Acknowledged records of any producer that can no longer be read.
    Lost,
    /// Records of our own producers with this `acks` that are lost. With `acks=0`: sent, and not
    /// found in a log so far.
    LostWithAcks(Acks),
    /// Records that can be read more than once.
    Duplicated,
    /// Records read in another order than they were sent in, within one partition.
    Reordered,
    /// Partitions with fewer in-sync replicas than their replication factor. Replicas that a move
    /// adds do not count.
    UnderReplicated,
    /// Partitions with fewer in-sync replicas than `min.insync.replicas`.
    UnderMinIsr,
    /// Partitions without a leader.
    Leaderless,
    /// Kafka's word for [`ClusterMetric::Leaderless`].
    Offline,
    /// Faults that are active.
    Faults,
    /// The epoch of the metadata quorum: how many elections there were, those without a winner too.
    QuorumEpoch,
}

impl ClusterMetric {
    /// Every count with its word.
    pub const NAMES: [(&'static str, ClusterMetric); 15] = [
        ("alive", ClusterMetric::Alive),
        ("acked", ClusterMetric::Acked),
        ("readable", ClusterMetric::Readable),
        ("lost", ClusterMetric::Lost),
        ("lost-acks-0", ClusterMetric::LostWithAcks(Acks::None)),
        ("lost-acks-1", ClusterMetric::LostWithAcks(Acks::Leader)),
        ("lost-acks-all", ClusterMetric::LostWithAcks(Acks::All)),
        ("duplicated", ClusterMetric::Duplicated),
        ("reordered", ClusterMetric::Reordered),
        ("under-replicated", ClusterMetric::UnderReplicated),
        ("under-min-isr", ClusterMetric::UnderMinIsr),
        ("leaderless", ClusterMetric::Leaderless),
        ("offline", ClusterMetric::Offline),
        ("faults", ClusterMetric::Faults),
        ("quorum-epoch", ClusterMetric::QuorumEpoch),
    ];

    /// Its word in the language.
    pub fn name(self) -> &'static str {
        ClusterMetric::NAMES
            .iter()
            .find(|(_, count)| *count == self)
            .expect("every metric has a name")
            .0
    }
}

/// A number of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum PartitionMetric {
    /// `epoch orders-0`: the leader epoch.
    #[strum(serialize = "epoch")]
    LeaderEpoch,
    /// `high-watermark orders-0`: the offset below which records can be read.
    HighWatermark,
    /// `log-end orders-0`: the offset the leader gives to the next record.
    #[strum(serialize = "log-end")]
    LogEndOffset,
    /// `log-start orders-0`: the offset of the oldest record that is kept.
    #[strum(serialize = "log-start")]
    LogStartOffset,
    /// `min-isr orders-0`: how many replicas have to be in sync for a write with `acks=all`.
    MinIsr,
}

impl PartitionMetric {
    fn name(self) -> &'static str {
        self.into()
    }
}

/// A number of a consumer group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum GroupMetric {
    /// `lag orders-app`: records between its committed offsets and the high watermarks, over all
    /// partitions that it has committed.
    Lag,
    /// `expired orders-app`: records that were deleted before it has committed them.
    Expired,
    /// `reprocessed orders-app`: how often our own consumers of the group have processed a record
    /// again.
    Reprocessed,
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
    fn name(self) -> &'static str {
        self.into()
    }

    fn value_in(self, group: &str, cluster: &dyn ClusterFacts) -> Option<i64> {
        let values = || cluster.group_metrics(group);
        let expired = |(partition, committed): &(PartitionArg, i64)| {
            Some(
                (cluster.partition_metric(PartitionMetric::LogStartOffset, partition, None)?
                    - committed)
                    .max(0),
            )
        };

        match self {
            GroupMetric::Expired => values()?.committed.iter().map(expired).sum(),
            GroupMetric::Reprocessed => i64::try_from(cluster.reprocessed_records(group)?).ok(),
            GroupMetric::Lag => values()?.lag,
            GroupMetric::Members => i64::try_from(values()?.members?).ok(),
            GroupMetric::Generation => values()?.generation.map(i64::from),
            GroupMetric::Available => Some(values()?.share_stats?.available),
            GroupMetric::Acquired => Some(values()?.share_stats?.acquired),
            GroupMetric::Acknowledged => Some(values()?.share_stats?.acknowledged),
            GroupMetric::Archived => Some(values()?.share_stats?.archived),
        }
    }
}

/// What a consumer group does, in a word: `state orders-app = stable`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum PredicateGroupState {
    /// It has no members.
    Empty,
    /// Its partitions are being assigned.
    Rebalancing,
    /// Every member has its assignment.
    Stable,
}

impl PredicateGroupState {
    fn name(self) -> &'static str {
        self.into()
    }
}

/// The state, members, lag and committed offsets of a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupPredicateValues {
    pub phase: PredicateGroupState,
    /// `None` if its coordinator has not described it lately.
    pub members: Option<usize>,
    /// Its generation or epoch; `None` if the cluster does not report it.
    pub generation: Option<i32>,
    /// See [`GroupMetric::Lag`]; `None` if it has committed nothing.
    pub lag: Option<i64>,
    /// The subscribed partitions with records that the lag leaves out, which makes it a lower
    /// bound. They have no committed offset, or for a share group no report.
    pub uncommitted: Vec<PartitionArg>,
    pub committed: Vec<(PartitionArg, i64)>,
    pub is_share_group: bool,
    /// How many records are in which state, if it is a share group that has read some.
    pub share_stats: Option<ShareRecordCounts>,
}

impl GroupPredicateValues {
    /// Compares a lag that leaves out partitions, and names these.
    fn compare_partial_lag(
        &self,
        group: &str,
        comparison: ComparisonOp,
        value: i64,
    ) -> PredicateResult {
        let (holds, lag) = match self.lag {
            None => (false, "unknown".to_owned()),
            Some(lag) => (comparison.holds_from(lag, value), format!("at least {lag}")),
        };

        let count = format_counted_noun(self.uncommitted.len(), "partition");
        let names = self.uncommitted.iter().map(|name| (name.topic.as_str(), name.partition));
        let names = describe_counted_partitions(names.collect());
        let gap = if self.is_share_group {
            "no broker reports the group's progress"
        } else {
            "the group has no committed offset"
        };
        let observed = format!("lag {group} is {lag}, and {gap} in {count} with records{names}");
        PredicateResult { holds, observed }
    }
}

/// How many records of a share group are in which state, over all partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ShareRecordCounts {
    /// Records that can be delivered.
    pub available: i64,
    /// Records that members have acquired.
    pub acquired: i64,
    /// Records that members have accepted.
    pub acknowledged: i64,
    /// Records that members have rejected, or that were delivered too often.
    pub archived: i64,
}

/// A list of brokers of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplicaListKind {
    /// `isr orders-0`: the in-sync replicas. Compared as a set.
    Isr,
    /// `elr orders-0`: the eligible leader replicas (KIP-966). Compared as a set.
    Elr,
    /// `replicas orders-0`: the assigned replicas, the preferred leader first. Compared in order.
    Replicas,
}

/// What applications do with a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
pub enum PipelinePredicateDirection {
    /// `reads orders = billing,audit`.
    #[strum(serialize = "reads")]
    Read,
    /// `writes orders = shop`.
    #[strum(serialize = "writes")]
    Write,
}

impl PipelinePredicateDirection {
    fn name(self) -> &'static str {
        self.into()
    }
}

/// A comparison of the number of requests that clients have sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestCountCondition {
    /// A client id, or a prefix and `*`.
    pub client: String,
    pub api: ApiKey,
    comparison: ComparisonOp,
    value: u64,
}

impl RequestCountCondition {
    /// Compares a count; `None` if it is unknown.
    pub fn evaluate(&self, count: Option<u64>) -> PredicateResult {
        let subject_text = format!("requests {} {}", self.client, self.api.name());
        build_result(
            subject_text,
            count,
            |count| self.comparison.holds(count, &self.value),
            ToString::to_string,
        )
    }
}

/// A statement about the cluster that holds or does not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterPredicate {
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
    ReplicaList {
        list: ReplicaListKind,
        partition: PartitionArg,
        /// `!=` instead of `=`.
        negated: bool,
        /// The brokers; empty is `none`.
        brokers: Vec<BrokerId>,
    },
    /// `epoch orders-0 > 3`, `log-end orders-0 on 2 = 12`.
    PartitionMetric {
        metric: PartitionMetric,
        partition: PartitionArg,
        /// The broker whose replica is measured; the default is the leader.
        on: Option<BrokerId>,
        comparison: ComparisonOp,
        value: i64,
    },
    /// `lag orders-app < 10`, `members orders-app = 2`.
    GroupMetric { metric: GroupMetric, group: String, comparison: ComparisonOp, value: i64 },
    /// `state orders-app = stable`.
    GroupState {
        group: String,
        /// `!=` instead of `=`.
        negated: bool,
        phase: PredicateGroupState,
    },
    /// `committed orders-app orders-0 >= 5`: the next offset that the group reads after a restart.
    Committed { group: String, partition: PartitionArg, comparison: ComparisonOp, value: i64 },
    /// `reads orders = billing,audit`: exactly these applications do.
    Applications {
        access: PipelinePredicateDirection,
        topic: String,
        /// `!=` instead of `=`.
        negated: bool,
        /// Their names, in any order; empty is `none`.
        names: Vec<String>,
    },
    /// `requests billing Produce > 5`.
    Requests(RequestCountCondition),
    /// `leader orders-0 != replica 1 of orders-0`: a condition whose brokers are selected at each
    /// evaluation.
    WithSelector {
        /// The condition with `none`, or without `on`.
        inner: Box<ClusterPredicate>,
        selector: BrokerSelector,
    },
    /// `lost = 0`, `alive >= 2`.
    ClusterMetric { count: ClusterMetric, comparison: ComparisonOp, value: u64 },
    /// `lost in orders = 0`, `latency shop < 5s`.
    NamedMetric {
        metric: NamedMetric,
        /// The topic or the producer.
        name: String,
        comparison: ComparisonOp,
        /// Records, or milliseconds.
        value: u64,
    },
}

/// Whether a predicate holds, and the observed value: `isr orders-0 is 1,3`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PredicateResult {
    pub holds: bool,
    /// The observed value, as a sentence.
    pub observed: String,
}

impl PredicateResult {
    /// If `predicate` does not hold, makes the sentence also name what was expected.
    #[must_use]
    pub fn with_expectation(mut self, predicate: &ClusterPredicate) -> PredicateResult {
        if !self.holds {
            self.observed = format!("expected {predicate}, but {}", self.observed);
        }
        self
    }
}

impl ClusterPredicate {
    /// The partition that the condition names, if any.
    pub fn partition(&self) -> Option<&PartitionArg> {
        match self {
            ClusterPredicate::Leader { partition, .. }
            | ClusterPredicate::ReplicaList { partition, .. }
            | ClusterPredicate::Committed { partition, .. }
            | ClusterPredicate::PartitionMetric { partition, .. } => Some(partition),
            ClusterPredicate::WithSelector { inner, .. } => inner.partition(),
            ClusterPredicate::Controller { .. }
            | ClusterPredicate::GroupMetric { .. }
            | ClusterPredicate::GroupState { .. }
            | ClusterPredicate::Applications { .. }
            | ClusterPredicate::Requests(_)
            | ClusterPredicate::ClusterMetric { .. }
            | ClusterPredicate::NamedMetric { .. } => None,
        }
    }

    /// The topic that the condition names, alone or in a partition.
    pub fn topic(&self) -> Option<&str> {
        match self {
            ClusterPredicate::Applications { topic, .. } => Some(topic),
            ClusterPredicate::NamedMetric { metric, name, .. } if metric.is_of_topic() => {
                Some(name)
            }
            other => Some(&other.partition()?.topic),
        }
    }

    /// The group that the condition names, if any.
    pub fn group(&self) -> Option<&str> {
        match self {
            ClusterPredicate::GroupMetric { group, .. }
            | ClusterPredicate::GroupState { group, .. }
            | ClusterPredicate::Committed { group, .. } => Some(group),
            ClusterPredicate::WithSelector { .. }
            | ClusterPredicate::Leader { .. }
            | ClusterPredicate::ReplicaList { .. }
            | ClusterPredicate::PartitionMetric { .. }
            | ClusterPredicate::Controller { .. }
            | ClusterPredicate::Applications { .. }
            | ClusterPredicate::Requests(_)
            | ClusterPredicate::ClusterMetric { .. }
            | ClusterPredicate::NamedMetric { .. } => None,
        }
    }

    /// Why it can never hold, so that nobody waits for it; `None` if it can. `select` finds the
    /// brokers of a selector.
    pub fn never_holds_reason(
        &self,
        select: impl FnOnce(&BrokerSelector) -> Result<Vec<BrokerId>, String>,
    ) -> Option<String> {
        let needs_negative = |comparison: ComparisonOp, value: i64| match comparison {
            ComparisonOp::Less => value <= 0,
            ComparisonOp::AtMost | ComparisonOp::Equal => value < 0,
            ComparisonOp::NotEqual | ComparisonOp::Greater | ComparisonOp::AtLeast => false,
        };
        let not_negative = || "that number is never negative".to_owned();

        let reason = match self {
            ClusterPredicate::ClusterMetric {
                comparison: ComparisonOp::Less, value: 0, ..
            }
            | ClusterPredicate::NamedMetric { comparison: ComparisonOp::Less, value: 0, .. }
            | ClusterPredicate::Requests(RequestCountCondition {
                comparison: ComparisonOp::Less,
                value: 0,
                ..
            }) => not_negative(),
            ClusterPredicate::GroupMetric { metric, comparison, value, .. }
                if *metric != GroupMetric::Generation && needs_negative(*comparison, *value) =>
            {
                not_negative()
            }
            ClusterPredicate::PartitionMetric { comparison, value, .. }
                if needs_negative(*comparison, *value) =>
            {
                not_negative()
            }
            ClusterPredicate::ReplicaList {
                list: ReplicaListKind::Replicas,
                negated: false,
                brokers,
                ..
            } if brokers.is_empty() => "a partition always has a replica".to_owned(),
            ClusterPredicate::WithSelector { inner, selector } => {
                inner.selector_mismatch(selector, select)?
            }
            _ => return None,
        };
        Some(format!("`{self}` can never hold: {reason}"))
    }

    /// Why the brokers of a selector never fit this predicate.
    fn selector_mismatch(
        &self,
        selector: &BrokerSelector,
        select: impl FnOnce(&BrokerSelector) -> Result<Vec<BrokerId>, String>,
    ) -> Option<String> {
        use BrokerSelector::{Controllers, LeaderOf, Nodes, Rack, ReplicasOf};
        use ReplicaSelector::{Follower, Followers};

        match (self, selector) {
            (ClusterPredicate::ReplicaList { .. }, _) => None,
            (
                ClusterPredicate::Leader { partition, negated: false, .. },
                ReplicasOf(Follower | Followers, of),
            ) if of == partition => Some("a follower is not the leader".to_owned()),
            (ClusterPredicate::Leader { partition, negated: true, .. }, LeaderOf(of))
                if of == partition =>
            {
                Some("both sides are the same broker".to_owned())
            }
            // No failure makes these sets smaller.
            (_, Rack(_) | Nodes | Controllers | ReplicasOf(Followers, _)) => {
                let ids = select(selector).ok().filter(|ids| ids.len() > 1)?;
                Some(format!("it needs one broker, and {selector} stands for {}", join_ids(&ids)))
            }
            _ => None,
        }
    }

    /// Evaluates the predicate with the selected brokers in place of its own.
    fn evaluate_with(
        &self,
        selector: &BrokerSelector,
        source: &dyn ClusterFacts,
    ) -> PredicateResult {
        use ClusterPredicate::{Controller, Leader, PartitionMetric, ReplicaList};

        let ids = resolve_brokers(source, selector).unwrap_or_default();
        let mut resolved = self.clone();
        match (&mut resolved, &ids[..]) {
            (
                Leader { broker, .. }
                | Controller { broker, .. }
                | PartitionMetric { on: broker, .. },
                [id],
            ) => *broker = Some(*id),
            (ReplicaList { brokers, .. }, [_, ..]) => *brokers = ids,
            _ => {
                return PredicateResult {
                    holds: false,
                    observed: format!("{selector} is {}", join_ids_or_none(&ids)),
                };
            }
        }

        resolved.evaluate_on(source)
    }

    /// Evaluates the predicate on the current state of a cluster.
    pub fn evaluate_on(&self, source: &dyn ClusterFacts) -> PredicateResult {
        self.evaluate(source, None)
    }

    /// `in_logs` replaces the cached count of records.
    fn evaluate(&self, source: &dyn ClusterFacts, in_logs: Option<Count>) -> PredicateResult {
        match self {
            ClusterPredicate::Leader { partition, negated, broker } => {
                let holds = |observed: &Option<BrokerId>| (observed == broker) != *negated;
                build_result(
                    format!("leader {partition}"),
                    source.leader(partition),
                    holds,
                    format_optional_id,
                )
            }
            ClusterPredicate::Controller { negated, broker } => {
                let observed = Some(source.controller());
                build_result(
                    "controller".to_owned(),
                    observed,
                    |observed| (observed == broker) != *negated,
                    format_optional_id,
                )
            }

            ClusterPredicate::ReplicaList { list, partition, negated, brokers } => {
                let observed = source.partition_facts(partition).map(|facts| list.of(&facts));

                // Only the order of the replicas has a meaning: the first is the preferred leader.
                let same = |observed: &[BrokerId]| match list {
                    ReplicaListKind::Replicas => observed == brokers,
                    ReplicaListKind::Isr | ReplicaListKind::Elr => {
                        sorted_broker_ids(observed) == sorted_broker_ids(brokers)
                    }
                };
                let subject_text = format!("{} {partition}", list.name());
                build_result(
                    subject_text,
                    observed,
                    |observed| same(observed) != *negated,
                    |ids| join_ids_or_none(ids),
                )
            }
            ClusterPredicate::PartitionMetric { metric, partition, on, comparison, value } => {
                let observed = source.partition_metric(*metric, partition, *on);
                let subject_text =
                    format!("{} {partition}{}", metric.name(), format_broker_suffix(*on));
                build_result(
                    subject_text,
                    observed,
                    |observed| comparison.holds(observed, value),
                    ToString::to_string,
                )
            }

            ClusterPredicate::GroupMetric { metric, group, comparison, value } => {
                let observed = match metric {
                    GroupMetric::Lag => match source.group_metrics(group) {
                        Some(values) if !values.uncommitted.is_empty() => {
                            return values.compare_partial_lag(group, *comparison, *value);
                        }
                        values => values.and_then(|values| values.lag),
                    },
                    _ => metric.value_in(group, source),
                };
                let subject_text = format!("{} {group}", metric.name());
                build_result(
                    subject_text,
                    observed,
                    |observed| comparison.holds(observed, value),
                    ToString::to_string,
                )
            }
            ClusterPredicate::GroupState { group, negated, phase } => {
                let observed = source.group_metrics(group).map(|source| source.phase);
                let word = |observed: &PredicateGroupState| observed.name().to_owned();
                build_result(
                    format!("state {group}"),
                    observed,
                    |observed| (observed == phase) != *negated,
                    word,
                )
            }
            ClusterPredicate::Committed { group, partition, comparison, value } => {
                let all =
                    source.group_metrics(group).map(|source| source.committed).unwrap_or_default();
                let observed =
                    all.into_iter().find(|(one, _)| one == partition).map(|(_, offset)| offset);
                let subject_text = format!("committed {group} {partition}");
                build_result(
                    subject_text,
                    observed,
                    |observed| comparison.holds(observed, value),
                    ToString::to_string,
                )
            }

            ClusterPredicate::Applications { access, topic, negated, names } => {
                let observed = source.applications_using_topic(*access, topic);
                let same = |observed: &Vec<String>| {
                    observed.len() == names.len()
                        && observed.iter().all(|name| names.contains(name))
                };
                let subject_text = format!("{} {topic}", access.name());
                build_result(
                    subject_text,
                    observed,
                    |observed| same(observed) != *negated,
                    |names| format_names(names),
                )
            }

            ClusterPredicate::WithSelector { inner, selector } => {
                inner.evaluate_with(selector, source)
            }
            ClusterPredicate::Requests(of) => of.evaluate(source.request_count(&of.client, of.api)),
            ClusterPredicate::ClusterMetric { count, comparison, value } => {
                let observed = in_logs.unwrap_or_else(|| count.read(source));
                observed.compare(count.name(), *comparison, *value, |count| count.to_string())
            }
            ClusterPredicate::NamedMetric { metric, name, comparison, value } => {
                let subject_text = format!("{} {}", metric.name(), phrase_word(name));
                let observed = metric.read(name, source, in_logs);
                observed.compare(&subject_text, *comparison, *value, metric.formatter())
            }
        }
    }

    /// Like [`ClusterPredicate::evaluate_on`], but a false condition on a number of partitions also
    /// names them.
    pub fn explain_on(&self, source: &dyn ClusterFacts) -> PredicateResult {
        let mut result = self.evaluate_on(source);
        if !result.holds
            && let Some(problem) = self.partition_problem()
        {
            result.observed += &describe_counted_partitions(problem.counted_partitions(source));
        }
        result
    }
}

/// ` (orders-0, orders-1, and 50 of internal topics, which count too)`; empty without partitions.
fn describe_counted_partitions(mut partitions: Vec<(&str, i32)>) -> String {
    const NAMES_MAX: usize = 5;

    let total = partitions.len();
    partitions.retain(|(topic, _)| !is_internal(topic));
    partitions.sort_unstable();

    let named = partitions.iter().take(NAMES_MAX);
    let mut parts: Vec<String> = named.map(|(topic, number)| format!("{topic}-{number}")).collect();
    if partitions.len() > NAMES_MAX {
        parts.push(format!("{} more", partitions.len() - NAMES_MAX));
    }
    if total > partitions.len() {
        let and = if parts.is_empty() { "" } else { "and " };
        parts
            .push(format!("{and}{} of internal topics, which count too", total - partitions.len()));
    }

    if parts.is_empty() { String::new() } else { format!(" ({})", parts.join(", ")) }
}

fn build_result<T>(
    subject_text: String,
    observed: Option<T>,
    holds: impl Fn(&T) -> bool,
    text: impl Fn(&T) -> String,
) -> PredicateResult {
    match observed {
        Some(observed) => PredicateResult {
            holds: holds(&observed),
            observed: format!("{subject_text} is {}", text(&observed)),
        },
        None => PredicateResult { holds: false, observed: format!("{subject_text} is not known") },
    }
}

fn format_broker_suffix(on: Option<BrokerId>) -> String {
    on.map_or_else(String::new, |broker| format!(" on {broker}"))
}

fn sorted_broker_ids(ids: &[BrokerId]) -> Vec<BrokerId> {
    let mut ids = ids.to_vec();
    ids.sort();
    ids
}

fn format_optional_id(id: &Option<BrokerId>) -> String {
    id.map_or_else(|| "none".to_owned(), |id| id.to_string())
}

fn format_names(names: &[String]) -> String {
    if names.is_empty() { "none".to_owned() } else { names.join(",") }
}

impl ReplicaListKind {
    fn of<'a>(self, partition: &PartitionFacts<'a>) -> &'a [BrokerId] {
        match self {
            ReplicaListKind::Isr => partition.isr,
            ReplicaListKind::Elr => partition.elr,
            ReplicaListKind::Replicas => partition.replicas,
        }
    }

    fn name(self) -> &'static str {
        match self {
            ReplicaListKind::Isr => "isr",
            ReplicaListKind::Elr => "elr",
            ReplicaListKind::Replicas => "replicas",
        }
    }
}

/// The words with which a condition can begin, for errors and completion.
pub(crate) const SUBJECTS: [&str; 41] = [
    "leader",
    "isr",
    "elr",
    "replicas",
    "epoch",
    "high-watermark",
    "log-end",
    "log-start",
    "min-isr",
    "lag",
    "expired",
    "reprocessed",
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
    "requests",
    "controller",
    "alive",
    "acked",
    "readable",
    "lost",
    "lost-acks-0",
    "lost-acks-1",
    "lost-acks-all",
    "duplicated",
    "reordered",
    "under-replicated",
    "under-min-isr",
    "leaderless",
    "offline",
    "outage",
    "latency",
    "failed",
    "faults",
];
