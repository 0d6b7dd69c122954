//! The kinds of requests: the name, the part of the view, and the conditions that depend on the response.
//!
//! Not here: when and to which broker they are sent (`poller`).

use kafkarium_command::Predicate;
use kafkarium_command::predicate::{ClusterMetric, GroupMetric, PartitionMetric};
use kafkarium_observer::view::DataKind;
use kafkarium_protocol::ids::BrokerId;

/// A kind of request that is repeated. In the order in which the first view needs them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PollKind {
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

impl PollKind {
    /// Its name, without the broker.
    pub(super) fn name(self) -> &'static str {
        match self {
            PollKind::Metadata => "metadata",
            PollKind::MetadataInView => "in view",
            PollKind::Probe(_) => "probe",
            PollKind::HighWatermarks(_) => "watermarks",
            PollKind::EndOffsets(_) => "ends",
            PollKind::StartOffsets(_) => "starts",
            PollKind::Quorum => "quorum",
            PollKind::Groups(_) => "groups",
            PollKind::ClassicGroups(_) => "classic groups",
            PollKind::ConsumerGroups(_) => "consumer groups",
            PollKind::CommittedOffsets(_) => "committed",
            PollKind::TopicConfigs => "topic settings",
            PollKind::BrokerConfigs => "broker settings",
            PollKind::LogDirs(_) => "log dirs",
            PollKind::Transactions(_) => "transactions",
            PollKind::TransactionDetails(_) => "transaction details",
            PollKind::Producers => "producers",
            PollKind::EligibleLeaders => "eligible",
            PollKind::Reassignments => "moves",
        }
    }

    /// The part of the view that is missing without a response; `None`: older clusters do not have it, or return it in another way.
    pub(super) fn view_part(self) -> Option<DataKind> {
        Some(match self {
            PollKind::HighWatermarks(_) | PollKind::StartOffsets(_) => DataKind::Offsets,
            PollKind::EndOffsets(_) => DataKind::FollowerOffsets,
            PollKind::Quorum => DataKind::Quorum,
            PollKind::Groups(_) | PollKind::ClassicGroups(_) | PollKind::CommittedOffsets(_) => DataKind::Groups,
            PollKind::TopicConfigs | PollKind::BrokerConfigs => DataKind::Settings,
            PollKind::LogDirs(_) => DataKind::Sizes,
            PollKind::Transactions(_) | PollKind::TransactionDetails(_) => DataKind::Transactions,
            PollKind::Producers => DataKind::Producers,
            PollKind::Reassignments => DataKind::Reassignments,
            PollKind::Metadata
            | PollKind::MetadataInView
            | PollKind::Probe(_)
            | PollKind::ConsumerGroups(_)
            | PollKind::EligibleLeaders => return None,
        })
    }

    /// Whether every command that reads the view waits for the response to this question.
    pub(super) fn is_awaited(self) -> bool {
        let is_seldom = matches!(self, PollKind::StartOffsets(_) | PollKind::LogDirs(_) | PollKind::BrokerConfigs);
        !is_seldom && !matches!(self, PollKind::Probe(_) | PollKind::EligibleLeaders | PollKind::Reassignments)
    }

    /// Whether the response decides a statement. Leaders and live brokers decide most of them.
    pub(super) fn decides(self, predicate: &Predicate) -> bool {
        let measure = match predicate {
            Predicate::Measure { measure, .. } => Some(*measure),
            _ => None,
        };
        let count = match predicate {
            Predicate::Count { count, .. } => Some(*count),
            _ => None,
        };
        match self {
            PollKind::Metadata | PollKind::MetadataInView => {
                predicate.partition().is_some()
                    || matches!(predicate, Predicate::Controller { .. })
                    || matches!(
                        count,
                        Some(ClusterMetric::Alive | ClusterMetric::UnderReplicated | ClusterMetric::Leaderless)
                    )
            }
            PollKind::Probe(_) => count == Some(ClusterMetric::Alive),
            PollKind::Reassignments => count == Some(ClusterMetric::UnderReplicated),
            PollKind::Quorum => {
                matches!(predicate, Predicate::Controller { .. }) || count == Some(ClusterMetric::QuorumEpoch)
            }
            PollKind::HighWatermarks(_) => {
                measure.is_some_and(|measure| measure != PartitionMetric::LeaderEpoch)
                    || matches!(predicate, Predicate::Group { measure: GroupMetric::Lag, .. })
            }
            PollKind::EndOffsets(_) => measure == Some(PartitionMetric::LogEndOffset),
            PollKind::StartOffsets(_) => measure == Some(PartitionMetric::LogStartOffset),
            PollKind::Groups(_)
            | PollKind::ClassicGroups(_)
            | PollKind::ConsumerGroups(_)
            | PollKind::CommittedOffsets(_) => predicate.group().is_some(),
            PollKind::TopicConfigs
            | PollKind::BrokerConfigs
            | PollKind::LogDirs(_)
            | PollKind::Transactions(_)
            | PollKind::TransactionDetails(_)
            | PollKind::Producers
            | PollKind::EligibleLeaders => false,
        }
    }
}
