//! The kinds of requests: the name, the part of the view, and the conditions that depend on the
//! response.
//!
//! Not here: when and to which broker they are sent (`poller`).

use kafkarium_command::ClusterPredicate;
use kafkarium_command::predicate::{ClusterMetric, GroupMetric, PartitionMetric, RecordMetric};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::AttachedClusterDataKind;

/// A kind of request that is repeated. In the order in which the first view needs them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PollKind {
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
    /// For the partitions of groups whose lag has risen.
    LastStableOffsets(BrokerId),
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

impl PollKind {
    /// Its name, without the broker.
    pub(super) fn name(self) -> &'static str {
        match self {
            PollKind::Metadata => "metadata",
            PollKind::MetadataInView => "in view",
            PollKind::BrokerMetadata(_) => "broker metadata",
            PollKind::FencedBrokers => "fenced brokers",
            PollKind::BootstrapServer(_) => "bootstrap server",
            PollKind::Probe(_) => "probe",
            PollKind::HighWatermarks(_) => "watermarks",
            PollKind::LastStableOffsets(_) => "last stable offsets",
            PollKind::EndOffsets(_) => "ends",
            PollKind::StartOffsets(_) => "starts",
            PollKind::Quorum(_) => "quorum",
            PollKind::Groups(_) => "groups",
            PollKind::ClassicGroups(_) => "classic groups",
            PollKind::ConsumerGroups(_) => "consumer groups",
            PollKind::ShareGroups(_) => "share groups",
            PollKind::StreamsGroups(_) => "streams groups",
            PollKind::CommittedOffsets(_) => "committed",
            PollKind::ShareStartOffsets(_) => "share start offsets",
            PollKind::TopicConfigs => "topic settings",
            PollKind::BrokerConfigs => "broker settings",
            PollKind::Quotas => "quotas",
            PollKind::LogDirs(_) => "log dirs",
            PollKind::Transactions(_) => "transactions",
            PollKind::TransactionDetails(_) => "transaction details",
            PollKind::Producers => "producers",
            PollKind::EligibleLeaders => "eligible",
            PollKind::Reassignments => "moves",
        }
    }

    /// The part of the view that is missing without a response; `None`: older clusters do not have
    /// it, or return it in another way.
    pub(super) fn data_kind(self) -> Option<AttachedClusterDataKind> {
        Some(match self {
            PollKind::HighWatermarks(_) | PollKind::StartOffsets(_) => {
                AttachedClusterDataKind::Offsets
            }
            PollKind::EndOffsets(_) => AttachedClusterDataKind::FollowerOffsets,
            PollKind::Quorum(_) => AttachedClusterDataKind::Quorum,
            PollKind::Groups(_) | PollKind::ClassicGroups(_) | PollKind::CommittedOffsets(_) => {
                AttachedClusterDataKind::Groups
            }
            PollKind::TopicConfigs | PollKind::BrokerConfigs => AttachedClusterDataKind::Settings,
            PollKind::LogDirs(_) => AttachedClusterDataKind::Sizes,
            PollKind::Transactions(_) | PollKind::TransactionDetails(_) => {
                AttachedClusterDataKind::Transactions
            }
            PollKind::Producers => AttachedClusterDataKind::Producers,
            PollKind::Reassignments => AttachedClusterDataKind::Reassignments,
            PollKind::Metadata
            | PollKind::MetadataInView
            | PollKind::Probe(_)
            | PollKind::LastStableOffsets(_)
            | PollKind::ConsumerGroups(_)
            | PollKind::ShareGroups(_)
            | PollKind::StreamsGroups(_)
            | PollKind::ShareStartOffsets(_)
            | PollKind::EligibleLeaders
            | PollKind::BrokerMetadata(_)
            | PollKind::FencedBrokers
            | PollKind::BootstrapServer(_)
            | PollKind::Quotas => return None,
        })
    }

    /// Whether a broker that uses ZooKeeper reads the response from there.
    pub(super) fn needs_zookeeper(self) -> bool {
        matches!(self, PollKind::TopicConfigs | PollKind::Quotas)
    }

    /// Whether every command that reads the view waits for the response to this poll.
    pub(super) fn is_awaited_by_all_reads(self) -> bool {
        let is_infrequent = matches!(
            self,
            PollKind::StartOffsets(_)
                | PollKind::LogDirs(_)
                | PollKind::BrokerConfigs
                | PollKind::Quotas
        );
        !is_infrequent
            && !matches!(
                self,
                PollKind::Probe(_)
                    | PollKind::LastStableOffsets(_)
                    | PollKind::BrokerMetadata(_)
                    | PollKind::FencedBrokers
                    | PollKind::BootstrapServer(_)
                    | PollKind::EligibleLeaders
                    | PollKind::Reassignments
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
            PollKind::Metadata | PollKind::MetadataInView => {
                predicate.partition().is_some()
                    || predicate.partition_problem().is_some()
                    || predicate.metric_counted_in_logs().is_some_and(RecordMetric::is_loss)
                    || matches!(predicate, ClusterPredicate::Controller { .. })
                    || count == Some(ClusterMetric::Alive)
            }
            PollKind::Probe(_) => count == Some(ClusterMetric::Alive),
            PollKind::Reassignments => count == Some(ClusterMetric::UnderReplicated),
            PollKind::TopicConfigs => count == Some(ClusterMetric::UnderMinIsr),
            PollKind::Quorum(_) => {
                matches!(predicate, ClusterPredicate::Controller { .. })
                    || count == Some(ClusterMetric::QuorumEpoch)
            }

            PollKind::HighWatermarks(_) => {
                metric.is_some_and(|metric| metric != PartitionMetric::LeaderEpoch)
                    || matches!(
                        predicate,
                        ClusterPredicate::GroupMetric { metric: GroupMetric::Lag, .. }
                    )
            }
            PollKind::EndOffsets(_) => metric == Some(PartitionMetric::LogEndOffset),
            PollKind::StartOffsets(_) => {
                metric == Some(PartitionMetric::LogStartOffset)
                    || matches!(
                        predicate,
                        ClusterPredicate::GroupMetric { metric: GroupMetric::Expired, .. }
                    )
            }

            PollKind::Groups(_)
            | PollKind::ClassicGroups(_)
            | PollKind::ConsumerGroups(_)
            | PollKind::ShareGroups(_)
            | PollKind::StreamsGroups(_)
            | PollKind::ShareStartOffsets(_)
            | PollKind::CommittedOffsets(_) => predicate.group().is_some(),
            PollKind::BrokerConfigs
            | PollKind::LogDirs(_)
            | PollKind::Quotas
            | PollKind::LastStableOffsets(_)
            | PollKind::Transactions(_)
            | PollKind::TransactionDetails(_)
            | PollKind::Producers
            | PollKind::BrokerMetadata(_)
            | PollKind::FencedBrokers
            | PollKind::BootstrapServer(_)
            | PollKind::EligibleLeaders => false,
        }
    }
}
