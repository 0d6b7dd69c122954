//! A condition in words, for the reader of a lesson.

use super::{
    ClusterMetric, ClusterPredicate, ComparisonOp, GroupMetric, NamedMetric, PartitionMetric,
    PipelinePredicateDirection, ReplicaListKind,
};
use crate::{Acks, BrokerSelector};
use kafkarium_protocol::ids::BrokerId;
use std::fmt::Display;

impl ClusterPredicate {
    /// What it states, as a clause that begins in lower case: `broker 2 leads orders-0`.
    pub fn to_sentence(&self) -> String {
        match self {
            ClusterPredicate::WithSelector { inner, selector } => {
                inner.sentence_with(Some(describe_selector(selector)))
            }
            other => other.sentence_with(None),
        }
    }

    /// The predicate as a clause. If a selector names its brokers, `selected` has its words, which
    /// replace the ids.
    fn sentence_with(&self, selected: Option<String>) -> String {
        let named = |ids: &[BrokerId]| selected.clone().or_else(|| describe_brokers(ids));
        let is = |negated: bool| if negated { "is not" } else { "is" };

        match self {
            ClusterPredicate::Leader { partition, negated, broker } => {
                match (named(broker.as_slice()), negated) {
                    (Some(broker), false) => format!("{broker} leads {partition}"),
                    (Some(broker), true) => format!("{broker} does not lead {partition}"),
                    (None, false) => format!("{partition} has no leader"),
                    (None, true) => format!("{partition} has a leader"),
                }
            }
            ClusterPredicate::Controller { negated, broker } => {
                match (named(broker.as_slice()), negated) {
                    (Some(broker), _) => format!("{broker} {} the controller", is(*negated)),
                    (None, false) => "there is no controller".to_owned(),
                    (None, true) => "there is a controller".to_owned(),
                }
            }
            ClusterPredicate::ReplicaList { list, partition, negated, brokers } => {
                let list = match list {
                    ReplicaListKind::Isr => "ISR",
                    ReplicaListKind::Elr => "list of eligible leaders",
                    ReplicaListKind::Replicas => "list of replicas",
                };
                let brokers = named(brokers).unwrap_or_else(|| "empty".to_owned());
                format!("the {list} of {partition} {} {brokers}", is(*negated))
            }
            ClusterPredicate::PartitionMetric { metric, partition, on, comparison, value } => {
                let on =
                    named(on.as_slice()).map(|broker| format!(" on {broker}")).unwrap_or_default();
                format!("{} of {partition}{on} {}", metric.subject(), comparison.describe(value))
            }
            ClusterPredicate::GroupMetric { metric, group, comparison, value } => {
                format!("{} {}", metric.subject(group), comparison.describe(value))
            }
            ClusterPredicate::GroupState { group, negated, phase } => {
                format!("the group {group} {} {}", is(*negated), phase.name())
            }
            ClusterPredicate::Committed { group, partition, comparison, value } => {
                format!(
                    "the committed offset of {group} in {partition} {}",
                    comparison.describe(value)
                )
            }
            ClusterPredicate::Applications { access, topic, negated, names } => {
                let verb =
                    if *access == PipelinePredicateDirection::Read { "read" } else { "written" };
                match (list_in_words(names), negated) {
                    (Some(names), _) => {
                        format!("{topic} {} {verb} by exactly {names}", is(*negated))
                    }
                    (None, _) => format!("{topic} {} {verb}", is(!*negated)),
                }
            }
            ClusterPredicate::Requests(of) => {
                format!(
                    "the number of {} requests from {} {}",
                    of.api.name(),
                    of.client,
                    of.comparison.describe(of.value)
                )
            }
            ClusterPredicate::ClusterMetric { count, comparison, value } => {
                format!("{} {}", count.subject(), comparison.describe(value))
            }
            ClusterPredicate::NamedMetric { metric, name, comparison, value } => {
                let value = metric.formatter()(*value);
                format!("{} {}", metric.subject(name), comparison.describe(value))
            }
            ClusterPredicate::WithSelector { .. } => self.to_sentence(),
        }
    }
}

impl ComparisonOp {
    fn describe(self, value: impl Display) -> String {
        let words = match self {
            ComparisonOp::Equal => "is",
            ComparisonOp::NotEqual => "is not",
            ComparisonOp::Less => "is below",
            ComparisonOp::AtMost => "is at most",
            ComparisonOp::Greater => "is above",
            ComparisonOp::AtLeast => "is at least",
        };
        format!("{words} {value}")
    }
}

impl PartitionMetric {
    fn subject(self) -> &'static str {
        match self {
            PartitionMetric::LeaderEpoch => "the leader epoch",
            PartitionMetric::HighWatermark => "the high watermark",
            PartitionMetric::LogEndOffset => "the log end offset",
            PartitionMetric::LogStartOffset => "the log start offset",
            PartitionMetric::MinIsr => "min.insync.replicas",
        }
    }
}

impl GroupMetric {
    fn subject(self, group: &str) -> String {
        match self {
            GroupMetric::Lag | GroupMetric::Generation => format!("the {} of {group}", self.name()),
            GroupMetric::Members => format!("the number of members of {group}"),
            GroupMetric::Expired => {
                format!("the number of records that expired before {group} read them")
            }
            GroupMetric::Reprocessed => {
                format!("the number of records that {group} has processed again")
            }
            GroupMetric::Available
            | GroupMetric::Acquired
            | GroupMetric::Acknowledged
            | GroupMetric::Archived => {
                format!("the number of {} records of {group}", self.name())
            }
        }
    }
}

impl NamedMetric {
    fn subject(self, name: &str) -> String {
        match self {
            NamedMetric::LostIn => format!("the number of lost records in {name}"),
            NamedMetric::Outage => format!("the longest outage of {name}"),
            NamedMetric::AckedBy => format!("the number of acknowledged records of {name}"),
            NamedMetric::LostBy => format!("the number of lost records of {name}"),
            NamedMetric::Failed => format!("the number of records that {name} has given up"),
            NamedMetric::Latency => format!("the longest latency of {name}"),
        }
    }
}

impl ClusterMetric {
    fn subject(self) -> &'static str {
        match self {
            ClusterMetric::Alive => "the number of live brokers",
            ClusterMetric::Acked => "the number of acknowledged records",
            ClusterMetric::Readable => "the number of readable records",
            ClusterMetric::Lost => "the number of lost records",
            ClusterMetric::LostWithAcks(Acks::None) => "the number of records lost with acks=0",
            ClusterMetric::LostWithAcks(Acks::Leader) => "the number of records lost with acks=1",
            ClusterMetric::LostWithAcks(Acks::All) => "the number of records lost with acks=all",
            ClusterMetric::Duplicated => "the number of duplicated records",
            ClusterMetric::Reordered => "the number of records out of order",
            ClusterMetric::UnderReplicated => "the number of under-replicated partitions",
            ClusterMetric::UnderMinIsr => "the number of partitions below min.insync.replicas",
            ClusterMetric::Offline => "the number of offline partitions",
            ClusterMetric::Leaderless => "the number of partitions without a leader",
            ClusterMetric::Faults => "the number of active faults",
            ClusterMetric::QuorumEpoch => "the epoch of the quorum",
        }
    }
}

fn describe_selector(selector: &BrokerSelector) -> String {
    match selector {
        BrokerSelector::Killed => "the brokers that are down".to_owned(),
        BrokerSelector::Suspended => "the suspended brokers".to_owned(),
        BrokerSelector::Rack(_) => format!("the brokers ({selector})"),
        role => format!("the {role}"),
    }
}

/// `broker 2`, `brokers 1, 2 and 3`; `None` without any.
fn describe_brokers(ids: &[BrokerId]) -> Option<String> {
    let noun = if ids.len() == 1 { "broker" } else { "brokers" };
    list_in_words(ids).map(|ids| format!("{noun} {ids}"))
}

/// `a, b and c`; `None` without items.
fn list_in_words(items: &[impl Display]) -> Option<String> {
    let (last, others) = items.split_last()?;
    let others: Vec<String> = others.iter().map(ToString::to_string).collect();
    Some(if others.is_empty() {
        last.to_string()
    } else {
        format!("{} and {last}", others.join(", "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> ClusterPredicate {
        text.parse().expect("a condition")
    }

    #[test]
    fn no_kind_of_condition_keeps_its_signs() {
        for (example, _) in crate::manual::CONDITIONS {
            let sentence = parse(example).to_sentence().replace("acks=", "");
            assert!(!sentence.contains(['=', '<', '>']), "{sentence}");
        }
        assert_eq!(
            parse("isr t-0 != 1,2,3").to_sentence(),
            "the ISR of t-0 is not brokers 1, 2 and 3"
        );
        assert_eq!(
            parse("epoch t-0 on 2 >= 1").to_sentence(),
            "the leader epoch of t-0 on broker 2 is at least 1"
        );
        assert_eq!(parse("leader t-0 = controller").to_sentence(), "the controller leads t-0");
    }

    #[test]
    fn a_condition_that_can_never_hold_says_why() {
        let reason = |text: &str, brokers: i32| {
            parse(text).never_holds_reason(|_| Ok((1..=brokers).map(BrokerId).collect()))
        };

        let rack = reason("leader t-0 = rack east", 2);
        assert_eq!(
            rack.as_deref(),
            Some(
                "`leader t-0 = rack east` can never hold: it needs one broker, and rack east stands for 1,2"
            )
        );
        for never in [
            "lag g < 0",
            "lost < 0",
            "replicas t-0 = none",
            "leader t-0 = follower of t-0",
            "log-end t-0 on nodes = 1",
        ] {
            assert!(reason(never, 2).is_some(), "{never}");
        }
        for possible in [
            "lag g <= 0",
            "isr t-0 = rack east",
            "leader t-0 = killed",
            "leader t-0 = follower of u-0",
        ] {
            assert_eq!(reason(possible, 2), None);
        }
        assert_eq!(reason("leader t-0 = rack east", 1), None);
    }
}
