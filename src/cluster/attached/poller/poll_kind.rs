//! The kinds of requests: the name, the part of the view, and the conditions that depend on the response.
//!
//! Not here: when and to which broker they are sent (`poller`).

use kafkarium_command::ClusterPredicate;
use kafkarium_command::predicate::{ClusterMetric, GroupMetric, PartitionMetric};
use kafkarium_observer::view::ClusterDataKind;
use kafkarium_protocol::ids::BrokerId;

/// A kind of request that is repeated. In the order in which the first view needs them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PollRequestKind {
    /// All topics.
    Metadata,
    /// The topics in view, where all are too many for each time.
    MetadataInView,
    Quorum,
    Reassignments,
    HighWatermarks(BrokerId),
    EndOffsets(BrokerId),
    /// The one small request to a broker that does not answer, or that gets no other.
    Probe(BrokerId),
    StartOffsets(BrokerId),
    Groups(BrokerId),
    ClassicGroups(BrokerId),
    ConsumerGroups(BrokerId),
    CommittedOffsets(BrokerId),
    TopicConfigs,
    BrokerConfigs,
    LogDirs(BrokerId),
    Transactions(BrokerId),
    TransactionDetails(BrokerId),
    Producers,
    EligibleLeaders,
}

impl PollRequestKind {
    /// Its name, without the broker.
    pub(super) fn name(self) -> &'static str {
        match self {
            PollRequestKind::Metadata => "metadata",
            PollRequestKind::MetadataInView => "in view",
            PollRequestKind::Probe(_) => "probe",
            PollRequestKind::HighWatermarks(_) => "watermarks",
            PollRequestKind::EndOffsets(_) => "ends",
            PollRequestKind::StartOffsets(_) => "starts",
            PollRequestKind::Quorum => "quorum",
            PollRequestKind::Groups(_) => "groups",
            PollRequestKind::ClassicGroups(_) => "classic groups",
            PollRequestKind::ConsumerGroups(_) => "consumer groups",
            PollRequestKind::CommittedOffsets(_) => "committed",
            PollRequestKind::TopicConfigs => "topic settings",
            PollRequestKind::BrokerConfigs => "broker settings",
            PollRequestKind::LogDirs(_) => "log dirs",
            PollRequestKind::Transactions(_) => "transactions",
            PollRequestKind::TransactionDetails(_) => "transaction details",
            PollRequestKind::Producers => "producers",
            PollRequestKind::EligibleLeaders => "eligible",
            PollRequestKind::Reassignments => "moves",
        }
    }

    /// The part of the view that is missing without a response; `None`: older clusters do not have it, or return it in another way.
    pub(super) fn data_kind(self) -> Option<ClusterDataKind> {
        Some(match self {
            PollRequestKind::HighWatermarks(_) | PollRequestKind::StartOffsets(_) => ClusterDataKind::Offsets,
            PollRequestKind::EndOffsets(_) => ClusterDataKind::FollowerOffsets,
            PollRequestKind::Quorum => ClusterDataKind::Quorum,
            PollRequestKind::Groups(_) | PollRequestKind::ClassicGroups(_) | PollRequestKind::CommittedOffsets(_) => {
                ClusterDataKind::Groups
            }
            PollRequestKind::TopicConfigs | PollRequestKind::BrokerConfigs => ClusterDataKind::Settings,
            PollRequestKind::LogDirs(_) => ClusterDataKind::Sizes,
            PollRequestKind::Transactions(_) | PollRequestKind::TransactionDetails(_) => ClusterDataKind::Transactions,
            PollRequestKind::Producers => ClusterDataKind::Producers,
            PollRequestKind::Reassignments => ClusterDataKind::Reassignments,
            PollRequestKind::Metadata
            | PollRequestKind::MetadataInView
            | PollRequestKind::Probe(_)
            | PollRequestKind::ConsumerGroups(_)
            | PollRequestKind::EligibleLeaders => return None,
        })
    }

    /// Whether every command that reads the view waits for the response to this poll.
    pub(super) fn is_awaited(self) -> bool {
        let is_infrequent = matches!(
            self,
            PollRequestKind::StartOffsets(_) | PollRequestKind::LogDirs(_) | PollRequestKind::BrokerConfigs
        );
        !is_infrequent
            && !matches!(
                self,
                PollRequestKind::Probe(_) | PollRequestKind::EligibleLeaders | PollRequestKind::Reassignments
            )
    }

    /// Whether the response affects a predicate. Leaders and live brokers decide most of them.
    pub(super) fn affects_predicate(self, predicate: &ClusterPredicate) -> bool {
        let metric = match predicate {
            ClusterPredicate::PartitionMetric { metric, .. } => Some(*metric),
            _ => None,
        };
        let count = match predicate {
            ClusterPredicate::ClusterMetric { count, .. } => Some(*count),
            _ => None,
        };
        match self {
            PollRequestKind::Metadata | PollRequestKind::MetadataInView => {
                predicate.partition().is_some()
                    || matches!(predicate, ClusterPredicate::Controller { .. })
                    || matches!(
                        count,
                        Some(ClusterMetric::Alive | ClusterMetric::UnderReplicated | ClusterMetric::Leaderless)
                    )
            }
            PollRequestKind::Probe(_) => count == Some(ClusterMetric::Alive),
            PollRequestKind::Reassignments => count == Some(ClusterMetric::UnderReplicated),
            PollRequestKind::Quorum => {
                matches!(predicate, ClusterPredicate::Controller { .. }) || count == Some(ClusterMetric::QuorumEpoch)
            }
            PollRequestKind::HighWatermarks(_) => {
                metric.is_some_and(|metric| metric != PartitionMetric::LeaderEpoch)
                    || matches!(predicate, ClusterPredicate::GroupMetric { metric: GroupMetric::Lag, .. })
            }
            PollRequestKind::EndOffsets(_) => metric == Some(PartitionMetric::LogEndOffset),
            PollRequestKind::StartOffsets(_) => metric == Some(PartitionMetric::LogStartOffset),
            PollRequestKind::Groups(_)
            | PollRequestKind::ClassicGroups(_)
            | PollRequestKind::ConsumerGroups(_)
            | PollRequestKind::CommittedOffsets(_) => predicate.group().is_some(),
            PollRequestKind::TopicConfigs
            | PollRequestKind::BrokerConfigs
            | PollRequestKind::LogDirs(_)
            | PollRequestKind::Transactions(_)
            | PollRequestKind::TransactionDetails(_)
            | PollRequestKind::Producers
            | PollRequestKind::EligibleLeaders => false,
        }
    }
}
