//! The conditions that compare a [`Count`]: of the cluster, or of one topic or producer.
//!
//! Not here: how a hosted cluster reads its logs for some of them (`cluster/common`).

use super::{
    ClusterFacts, ClusterMetric, ClusterPredicate, Count, PartitionProblem, PredicateResult,
    ProducerFacts,
};
use crate::{Acks, PartitionArg};
use kafkarium_base::format::format_duration;
use kafkarium_protocol::topic_names::is_internal;
use std::collections::BTreeSet;

/// The most names that an error lists.
const LISTED_NAMES_MAX: usize = 10;

/// A number of one topic or producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum NamedMetric {
    /// `lost in orders`: the acknowledged records of a topic that are lost.
    #[strum(serialize = "lost in")]
    LostIn,
    /// `outage orders`: the longest time in which one of the topic's partitions accepted no write
    /// with `acks=all`.
    Outage,
    /// `acked by shop`: the acknowledged records of a load or an application.
    #[strum(serialize = "acked by")]
    AckedBy,
    /// `lost by shop`: those of them that are lost.
    #[strum(serialize = "lost by")]
    LostBy,
    /// `failed shop`: the records that a load has given up, skipped or abandoned.
    Failed,
    /// `latency shop`: the longest time for which a record has waited for its acknowledgement.
    Latency,
}

impl NamedMetric {
    /// Its words in the language.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Whether it is a time in milliseconds, and not a number of records.
    pub fn is_duration(self) -> bool {
        matches!(self, NamedMetric::Outage | NamedMetric::Latency)
    }

    /// Whether it is about a topic, and not about a producer.
    pub fn is_of_topic(self) -> bool {
        matches!(self, NamedMetric::LostIn | NamedMetric::Outage)
    }

    /// Its value for a name. `in_logs` replaces the cached count of lost records.
    pub(super) fn read(
        self,
        name: &str,
        cluster: &dyn ClusterFacts,
        in_logs: Option<Count>,
    ) -> Count {
        let count = if self.is_of_topic() {
            check_topic_exists(name, cluster).map(|()| self.read_topic(name, cluster, in_logs))
        } else {
            find_producer(name, cluster).map(|producer| self.read_producer(producer, in_logs))
        };
        count.unwrap_or_else(Count::unknown)
    }

    fn read_topic(self, topic: &str, cluster: &dyn ClusterFacts, in_logs: Option<Count>) -> Count {
        match self {
            NamedMetric::Outage if is_internal(topic) => {
                Count::unknown("the outages of internal topics are not measured")
            }
            NamedMetric::Outage => cluster.longest_outage_ms(topic),
            _ => in_logs.unwrap_or_else(|| {
                cluster.record_count(RecordMetric::Lost(LossScope::Topic(topic)))
            }),
        }
    }

    fn read_producer(self, producer: ProducerFacts, in_logs: Option<Count>) -> Count {
        match self {
            NamedMetric::Failed => producer.failed,
            NamedMetric::Latency => producer.longest_latency_ms,
            _ if producer.acked == Count::Exact(0) => {
                Count::unknown("none of its records is acknowledged yet")
            }
            NamedMetric::LostBy if producer.acked.least().is_some() => {
                in_logs.unwrap_or(producer.lost)
            }
            // Without acknowledgements, the losses are unknown for the same reason.
            _ => producer.acked,
        }
    }

    /// A value for people: `12`, `1.5 s`.
    pub(super) fn formatter(self) -> fn(u64) -> String {
        if self.is_duration() { format_duration } else { |count| count.to_string() }
    }
}

/// Fails with the names of the topics if there is none of this name.
fn check_topic_exists(topic: &str, cluster: &dyn ClusterFacts) -> Result<(), String> {
    let first = PartitionArg { topic: topic.to_owned(), partition: 0 };
    if cluster.partition_facts(&first).is_some() {
        return Ok(());
    }

    let topics = cluster.all_partitions().map(|partition| partition.topic);
    Err(unknown_name("topic", topics.filter(|topic| !is_internal(topic)).collect()))
}

/// Fails with the names of the producers if there is none of this name.
fn find_producer(name: &str, cluster: &dyn ClusterFacts) -> Result<ProducerFacts, String> {
    cluster.producer_facts(name).ok_or_else(|| {
        let noun = if cluster.is_attached() { "load of `produce --rate`" } else { "producer" };
        unknown_name(noun, cluster.producer_names().iter().map(|name| &**name).collect())
    })
}

/// The reason for a name that no topic or producer has. It lists the names that exist.
fn unknown_name(noun: &str, names: BTreeSet<&str>) -> String {
    if names.is_empty() {
        return format!("there is no {noun} yet");
    }

    let mut listed = Vec::from_iter(names.iter().copied().take(LISTED_NAMES_MAX)).join(", ");
    if names.len() > LISTED_NAMES_MAX {
        listed += &format!(" and {} more", names.len() - LISTED_NAMES_MAX);
    }
    format!("there is no such {noun}, only {listed}")
}

/// Which lost records are counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LossScope<'a> {
    /// Those of all producers.
    All,
    /// Those of this program's producers with an `acks`. With `acks=0`: the records that were sent,
    /// and not found in a log so far.
    Acks(Acks),
    /// Those of all producers in one topic.
    Topic(&'a str),
}

/// A number of records. Except for losses, it is of this program's loads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordMetric<'a> {
    Acked,
    Readable,
    Duplicated,
    Reordered,
    Lost(LossScope<'a>),
    /// The lost records of the producer with this name.
    LostBy(&'a str),
}

impl RecordMetric<'_> {
    /// Whether it counts acknowledged records that are lost.
    pub fn is_loss(self) -> bool {
        match self {
            RecordMetric::Lost(scope) => scope != LossScope::Acks(Acks::None),
            other => matches!(other, RecordMetric::LostBy(_)),
        }
    }

    /// Whether a hosted cluster reads its logs for it, because the cached count may be behind.
    pub fn is_counted_in_logs(self) -> bool {
        self.is_loss() || matches!(self, RecordMetric::Duplicated | RecordMetric::Reordered)
    }

    /// The count for a number that the ledger or the audit has, or else why they have none.
    pub fn to_count(self, number: Option<u64>) -> Count {
        let reason = match self {
            RecordMetric::Lost(LossScope::All) => {
                "no record is acknowledged yet, or a leader does not answer"
            }
            RecordMetric::Lost(LossScope::Topic(_)) | RecordMetric::LostBy(_) => {
                "none of its records is acknowledged yet, or a leader does not answer"
            }
            RecordMetric::Lost(LossScope::Acks(Acks::None)) => {
                "only `produce --rate` counts those with acks=0, and none has run"
            }
            RecordMetric::Lost(LossScope::Acks(_)) => {
                "no record of this program's own producers is acknowledged yet, or a leader does \
                 not answer"
            }
            _ => "only `produce --rate` and the demo count them, and none has run",
        };
        number.map_or(Count::unknown(reason), Count::Exact)
    }
}

/// What a [`ClusterMetric`] counts.
enum Counted {
    Brokers,
    Faults,
    Elections,
    Partitions(PartitionProblem),
    Records(RecordMetric<'static>),
}

impl ClusterMetric {
    fn counted(self) -> Counted {
        use Counted::{Partitions, Records};

        match self {
            ClusterMetric::Alive => Counted::Brokers,
            ClusterMetric::Faults => Counted::Faults,
            ClusterMetric::QuorumEpoch => Counted::Elections,
            ClusterMetric::UnderReplicated => Partitions(PartitionProblem::UnderReplicated),
            ClusterMetric::UnderMinIsr => Partitions(PartitionProblem::UnderMinIsr),
            ClusterMetric::Leaderless | ClusterMetric::Offline => {
                Partitions(PartitionProblem::Leaderless)
            }
            ClusterMetric::Acked => Records(RecordMetric::Acked),
            ClusterMetric::Readable => Records(RecordMetric::Readable),
            ClusterMetric::Duplicated => Records(RecordMetric::Duplicated),
            ClusterMetric::Reordered => Records(RecordMetric::Reordered),
            ClusterMetric::Lost => Records(RecordMetric::Lost(LossScope::All)),
            ClusterMetric::LostWithAcks(acks) => Records(RecordMetric::Lost(LossScope::Acks(acks))),
        }
    }

    /// Its value, without a look at the logs.
    pub fn read(self, cluster: &dyn ClusterFacts) -> Count {
        match self.counted() {
            Counted::Brokers => Count::Exact(cluster.alive_count() as u64),
            Counted::Faults => Count::Exact(cluster.fault_count() as u64),
            Counted::Elections => match cluster.quorum_epoch().map(u64::try_from) {
                Some(Ok(epoch)) => Count::Exact(epoch),
                _ => Count::unknown("no node reports it"),
            },
            Counted::Partitions(problem) => problem.count(cluster),
            Counted::Records(metric) => cluster.record_count(metric),
        }
    }
}

impl dyn ClusterFacts + '_ {
    /// The value of a metric or its lower bound, without a look at the logs.
    pub fn cluster_metric(&self, metric: ClusterMetric) -> Option<u64> {
        metric.read(self).least()
    }
}

impl ClusterPredicate {
    /// The problem of the partitions that a condition counts.
    pub fn partition_problem(&self) -> Option<PartitionProblem> {
        let ClusterPredicate::ClusterMetric { count, .. } = self else { return None };
        let Counted::Partitions(problem) = count.counted() else { return None };
        Some(problem)
    }

    /// The metric of a condition for which a hosted cluster reads its logs.
    pub fn metric_counted_in_logs(&self) -> Option<RecordMetric<'_>> {
        match self {
            ClusterPredicate::ClusterMetric { count, .. } => match count.counted() {
                Counted::Records(metric) if metric.is_counted_in_logs() => Some(metric),
                _ => None,
            },
            ClusterPredicate::NamedMetric { metric: NamedMetric::LostIn, name, .. } => {
                Some(RecordMetric::Lost(LossScope::Topic(name)))
            }
            ClusterPredicate::NamedMetric { metric: NamedMetric::LostBy, name, .. } => {
                Some(RecordMetric::LostBy(name))
            }
            _ => None,
        }
    }

    /// Whether a `wait` reads the logs even while the condition is false by the cached counts.
    /// Those are unknown as long as any leader is missing, also that of an unrelated topic.
    pub fn ignores_cached_counts(&self) -> bool {
        matches!(self, ClusterPredicate::NamedMetric { .. })
            && self.metric_counted_in_logs().is_some()
    }

    /// Whether it is about a load or an application that produces.
    pub fn is_of_producer(&self) -> bool {
        matches!(self, ClusterPredicate::NamedMetric { metric, .. } if !metric.is_of_topic())
    }

    /// Whether only an observer knows its value, which a simulated cluster may lack.
    pub fn needs_observer(&self) -> bool {
        matches!(self, ClusterPredicate::NamedMetric { metric: NamedMetric::Outage, .. })
    }

    /// Evaluates a condition with the count that a host has found in its logs for
    /// [`ClusterPredicate::metric_counted_in_logs`].
    pub fn evaluate_with_logs(&self, cluster: &dyn ClusterFacts, count: Count) -> PredicateResult {
        self.evaluate(cluster, Some(count))
    }
}
