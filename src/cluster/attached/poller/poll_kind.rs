//! The kinds of requests: the name, the part of the view, and the conditions that depend on the
//! response.
//!
//! Not here: when and to which broker they are sent (`poller`).

use kafkarium_command::ClusterPredicate;
use kafkarium_command::predicate::{ClusterMetric, GroupMetric, PartitionMetric};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::AttachedClusterDataKind;

/// A kind of request that is repeated. In the order in which the first view needs them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AttachedClusterPollKind {
    /// All topics.
    Metadata,
    /// The topics in view, where all are too many for each time.
    MetadataInView,
    /// The quorum, as a broker gets it from the controller.
    Quorum(BrokerId),
    /// The metadata of a broker other than the source, to compare it.
    BrokerMetadata(BrokerId),
    /// The addresses of the brokers that the metadata omits, from a broker that it lists.
    FencedBrokers,
    /// The same from the bootstrap server with this index, which may be one of them.
    BootstrapServer(usize),
    Reassignments,
    HighWatermarks(BrokerId),
    EndOffsets(BrokerId),
    /// The one small request to a broker that does not answer, or that gets no other.
    Probe(BrokerId),
    StartOffsets(BrokerId),
    Groups(BrokerId),
    ClassicGroups(BrokerId),
    ConsumerGroups(BrokerId),
    ShareGroups(BrokerId),
    StreamsGroups(BrokerId),
    CommittedOffsets(BrokerId),
    ShareStartOffsets(BrokerId),
    TopicConfigs,
    BrokerConfigs,
    Quotas,
    LogDirs(BrokerId),
    Transactions(BrokerId),
    TransactionDetails(BrokerId),
    Producers,
    EligibleLeaders,
}

impl AttachedClusterPollKind {
    /// Its name, without the broker.
    pub(super) fn name(self) -> &'static str {
        match self {
            AttachedClusterPollKind::Metadata => "metadata",
            AttachedClusterPollKind::MetadataInView => "in view",
            AttachedClusterPollKind::BrokerMetadata(_) => "broker metadata",
            AttachedClusterPollKind::FencedBrokers => "fenced brokers",
            AttachedClusterPollKind::BootstrapServer(_) => "bootstrap server",
            AttachedClusterPollKind::Probe(_) => "probe",
            AttachedClusterPollKind::HighWatermarks(_) => "watermarks",
            AttachedClusterPollKind::EndOffsets(_) => "ends",
            AttachedClusterPollKind::StartOffsets(_) => "starts",
            AttachedClusterPollKind::Quorum(_) => "quorum",
            AttachedClusterPollKind::Groups(_) => "groups",
            AttachedClusterPollKind::ClassicGroups(_) => "classic groups",
            AttachedClusterPollKind::ConsumerGroups(_) => "consumer groups",
            AttachedClusterPollKind::ShareGroups(_) => "share groups",
            AttachedClusterPollKind::StreamsGroups(_) => "streams groups",
            AttachedClusterPollKind::CommittedOffsets(_) => "committed",
            AttachedClusterPollKind::ShareStartOffsets(_) => "share start offsets",
            AttachedClusterPollKind::TopicConfigs => "topic settings",
            AttachedClusterPollKind::BrokerConfigs => "broker settings",
            AttachedClusterPollKind::Quotas => "quotas",
            AttachedClusterPollKind::LogDirs(_) => "log dirs",
            AttachedClusterPollKind::Transactions(_) => "transactions",
            AttachedClusterPollKind::TransactionDetails(_) => "transaction details",
            AttachedClusterPollKind::Producers => "producers",
            AttachedClusterPollKind::EligibleLeaders => "eligible",
            AttachedClusterPollKind::Reassignments => "moves",
        }
    }

    /// The part of the view that is missing without a response; `None`: older clusters do not have
    /// it, or return it in another way.
    pub(super) fn data_kind(self) -> Option<AttachedClusterDataKind> {
        Some(match self {
            AttachedClusterPollKind::HighWatermarks(_)
            | AttachedClusterPollKind::StartOffsets(_) => AttachedClusterDataKind::Offsets,
            AttachedClusterPollKind::EndOffsets(_) => AttachedClusterDataKind::FollowerOffsets,
            AttachedClusterPollKind::Quorum(_) => AttachedClusterDataKind::Quorum,
            AttachedClusterPollKind::Groups(_)
            | AttachedClusterPollKind::ClassicGroups(_)
            | AttachedClusterPollKind::CommittedOffsets(_) => AttachedClusterDataKind::Groups,
            AttachedClusterPollKind::TopicConfigs | AttachedClusterPollKind::BrokerConfigs => {
                AttachedClusterDataKind::Settings
            }
            AttachedClusterPollKind::LogDirs(_) => AttachedClusterDataKind::Sizes,
            AttachedClusterPollKind::Transactions(_)
            | AttachedClusterPollKind::TransactionDetails(_) => {
                AttachedClusterDataKind::Transactions
            }
            AttachedClusterPollKind::Producers => AttachedClusterDataKind::Producers,
            AttachedClusterPollKind::Reassignments => AttachedClusterDataKind::Reassignments,
            AttachedClusterPollKind::Metadata
            | AttachedClusterPollKind::MetadataInView
            | AttachedClusterPollKind::Probe(_)
            | AttachedClusterPollKind::ConsumerGroups(_)
            | AttachedClusterPollKind::ShareGroups(_)
            | AttachedClusterPollKind::StreamsGroups(_)
            | AttachedClusterPollKind::ShareStartOffsets(_)
            | AttachedClusterPollKind::EligibleLeaders
            | AttachedClusterPollKind::BrokerMetadata(_)
            | AttachedClusterPollKind::FencedBrokers
            | AttachedClusterPollKind::BootstrapServer(_)
            | AttachedClusterPollKind::Quotas => return None,
        })
    }

    /// Whether a broker that uses ZooKeeper reads the response from there.
    pub(super) fn needs_zookeeper(self) -> bool {
        matches!(self, AttachedClusterPollKind::TopicConfigs | AttachedClusterPollKind::Quotas)
    }

    /// Whether every command that reads the view waits for the response to this poll.
    pub(super) fn is_awaited_by_all_reads(self) -> bool {
        let is_infrequent = matches!(
            self,
            AttachedClusterPollKind::StartOffsets(_)
                | AttachedClusterPollKind::LogDirs(_)
                | AttachedClusterPollKind::BrokerConfigs
                | AttachedClusterPollKind::Quotas
        );
        !is_infrequent
            && !matches!(
                self,
                AttachedClusterPollKind::Probe(_)
                    | AttachedClusterPollKind::BrokerMetadata(_)
                    | AttachedClusterPollKind::FencedBrokers
                    | AttachedClusterPollKind::BootstrapServer(_)
                    | AttachedClusterPollKind::EligibleLeaders
                    | AttachedClusterPollKind::Reassignments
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
            AttachedClusterPollKind::Metadata | AttachedClusterPollKind::MetadataInView => {
                predicate.partition().is_some()
                    || matches!(predicate, ClusterPredicate::Controller { .. })
                    || matches!(
                        count,
                        Some(
                            ClusterMetric::Alive
                                | ClusterMetric::UnderReplicated
                                | ClusterMetric::Leaderless
                        )
                    )
            }
            AttachedClusterPollKind::Probe(_) => count == Some(ClusterMetric::Alive),
            AttachedClusterPollKind::Reassignments => count == Some(ClusterMetric::UnderReplicated),
            AttachedClusterPollKind::Quorum(_) => {
                matches!(predicate, ClusterPredicate::Controller { .. })
                    || count == Some(ClusterMetric::QuorumEpoch)
            }
            AttachedClusterPollKind::HighWatermarks(_) => {
                metric.is_some_and(|metric| metric != PartitionMetric::LeaderEpoch)
                    || matches!(
                        predicate,
                        ClusterPredicate::GroupMetric { metric: GroupMetric::Lag, .. }
                    )
            }
            AttachedClusterPollKind::EndOffsets(_) => metric == Some(PartitionMetric::LogEndOffset),
            AttachedClusterPollKind::StartOffsets(_) => {
                metric == Some(PartitionMetric::LogStartOffset)
            }
            AttachedClusterPollKind::Groups(_)
            | AttachedClusterPollKind::ClassicGroups(_)
            | AttachedClusterPollKind::ConsumerGroups(_)
            | AttachedClusterPollKind::ShareGroups(_)
            | AttachedClusterPollKind::StreamsGroups(_)
            | AttachedClusterPollKind::ShareStartOffsets(_)
            | AttachedClusterPollKind::CommittedOffsets(_) => predicate.group().is_some(),
            AttachedClusterPollKind::TopicConfigs
            | AttachedClusterPollKind::BrokerConfigs
            | AttachedClusterPollKind::LogDirs(_)
            | AttachedClusterPollKind::Quotas
            | AttachedClusterPollKind::Transactions(_)
            | AttachedClusterPollKind::TransactionDetails(_)
            | AttachedClusterPollKind::Producers
            | AttachedClusterPollKind::BrokerMetadata(_)
            | AttachedClusterPollKind::FencedBrokers
            | AttachedClusterPollKind::BootstrapServer(_)
            | AttachedClusterPollKind::EligibleLeaders => false,
        }
    }
}
