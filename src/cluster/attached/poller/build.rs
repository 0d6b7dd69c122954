//! Builds the request of each poll, from what is in view.

use super::super::remote_state::DescribedGroupType;
use super::super::requests::{self, PartitionsByTopic};
use super::poll_kind::PollKind;
use super::{
    ClusterPoller, DETAILS_MAX, FULL_POLL_PARTITIONS_MAX, GROUPS_TOPIC, TRANSACTIONS_TOPIC,
    bootstrap_server_id,
};
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_protocol::requests::{
    CONSUMER_REPLICA_ID, DEBUGGING_REPLICA_ID, EARLIEST_TIMESTAMP, LATEST_TIMESTAMP,
};
use kafkarium_view::AttachedClusterDataKind;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The request of a poll, and its receiver.
pub(super) struct PollRequest {
    pub(super) to: DestinationBroker,
    pub(super) request: Request,
    /// The groups that it asks about.
    pub(super) groups: Vec<Arc<str>>,
}

impl PollRequest {
    fn new(to: DestinationBroker, request: Request) -> PollRequest {
        PollRequest { to, request, groups: Vec::new() }
    }

    fn for_broker(broker: BrokerId, request: Request) -> PollRequest {
        PollRequest::new(DestinationBroker::Broker(broker), request)
    }
}

/// A ListOffsets request; `None` without partitions.
fn build_offsets_poll(
    broker: BrokerId,
    partitions: PartitionsByTopic<'_>,
    replica: i32,
    timestamp: i64,
) -> Option<PollRequest> {
    if partitions.is_empty() {
        return None;
    }
    Some(PollRequest::for_broker(
        broker,
        requests::build_list_offsets(partitions, replica, timestamp),
    ))
}

/// A request about groups to their coordinator; `None` without groups.
fn build_groups_poll(
    broker: BrokerId,
    groups: Vec<Arc<str>>,
    build: fn(&[Arc<str>]) -> Request,
) -> Option<PollRequest> {
    if groups.is_empty() {
        return None;
    }
    Some(PollRequest { to: DestinationBroker::Broker(broker), request: build(&groups), groups })
}

impl ClusterPoller {
    /// The request for a kind of poll; `None`: there is nothing to request, or no broker to ask.
    pub(super) fn build_request(&self, kind: PollKind) -> Option<PollRequest> {
        let metadata_without_topics = || ClientMetadataCache::build_request(Some(&[]), false);
        let replica_offsets = |broker, timestamp| {
            let hosted = self.hosted_partitions_in_view(broker);
            build_offsets_poll(broker, hosted, DEBUGGING_REPLICA_ID, timestamp)
        };
        let describe = |broker, wanted: DescribedGroupType, build: fn(&[Arc<str>]) -> Request| {
            build_groups_poll(broker, self.groups_in_view(broker, |kind| kind == wanted), build)
        };

        Some(match kind {
            PollKind::Metadata => {
                PollRequest::new(self.any_broker(), ClientMetadataCache::build_request(None, false))
            }
            PollKind::MetadataInView => {
                PollRequest::new(self.any_broker(), self.build_metadata_in_view_request()?)
            }
            PollKind::BrokerMetadata(broker) => {
                PollRequest::for_broker(broker, self.build_comparison_request(broker))
            }
            PollKind::Probe(broker) => PollRequest::for_broker(broker, metadata_without_topics()),
            PollKind::BootstrapServer(index) => {
                PollRequest::for_broker(bootstrap_server_id(index), metadata_without_topics())
            }
            PollKind::FencedBrokers => {
                PollRequest::for_broker(self.sources.source()?, requests::build_describe_cluster())
            }

            // A broker holds a forwarded request until the controller answers, so those have a
            // connection of their own.
            PollKind::Quorum(broker) => PollRequest::new(
                DestinationBroker::Coordinator(broker),
                requests::build_describe_quorum(),
            ),
            PollKind::Reassignments => {
                // With ZooKeeper, no broker forwards it.
                let broker = if self.remote.is_zookeeper {
                    self.remote.controller?
                } else {
                    self.sources.controller_path()?
                };
                if !self.responding.contains_key(&broker) {
                    return None;
                }
                PollRequest::new(
                    DestinationBroker::Coordinator(broker),
                    requests::build_list_reassignments(),
                )
            }

            PollKind::HighWatermarks(broker) => {
                let led = self.led_partitions_in_scope(broker);
                build_offsets_poll(broker, led, CONSUMER_REPLICA_ID, LATEST_TIMESTAMP)?
            }
            PollKind::LastStableOffsets(broker) => {
                let led = self.partitions_by_topic(self.scope.stable_ends.iter(), |state| {
                    state.leader == Some(broker)
                });
                if led.is_empty() {
                    return None;
                }
                PollRequest::for_broker(broker, requests::build_list_last_stable_offsets(led))
            }
            PollKind::EndOffsets(broker) => replica_offsets(broker, LATEST_TIMESTAMP)?,
            PollKind::StartOffsets(broker) => replica_offsets(broker, EARLIEST_TIMESTAMP)?,
            PollKind::LogDirs(broker) => {
                let is_large = self.partition_count() > FULL_POLL_PARTITIONS_MAX;
                let partitions = is_large.then(|| self.hosted_partitions_in_view(broker));
                PollRequest::for_broker(broker, requests::build_describe_log_dirs(partitions))
            }

            PollKind::Groups(broker) => self.build_group_list_poll(broker)?,
            PollKind::ClassicGroups(broker) => {
                describe(broker, DescribedGroupType::Classic, requests::build_describe_groups)?
            }
            PollKind::ConsumerGroups(broker) => describe(
                broker,
                DescribedGroupType::Consumer,
                requests::build_consumer_group_describe,
            )?,
            PollKind::ShareGroups(broker) => {
                describe(broker, DescribedGroupType::Share, requests::build_share_group_describe)?
            }
            PollKind::StreamsGroups(broker) => describe(
                broker,
                DescribedGroupType::Streams,
                requests::build_streams_group_describe,
            )?,
            PollKind::ShareStartOffsets(broker) => {
                describe(broker, DescribedGroupType::Share, requests::build_describe_share_offsets)?
            }
            PollKind::CommittedOffsets(broker) => self.build_offset_fetch(broker)?,

            PollKind::TopicConfigs => {
                PollRequest::new(self.zookeeper_poll_target()?, self.build_topic_configs_request()?)
            }
            PollKind::Quotas => {
                PollRequest::new(self.zookeeper_poll_target()?, self.build_quotas_request()?)
            }
            PollKind::BrokerConfigs => self.build_broker_configs_poll()?,

            kind => self.build_detail_request(kind)?,
        })
    }

    /// A ListGroups request, while groups are in view and the broker may coordinate some.
    fn build_group_list_poll(&self, broker: BrokerId) -> Option<PollRequest> {
        let has_some = self.remote.groups.get(&broker).is_some_and(|groups| !groups.is_empty());
        let is_due = self.scope.groups.is_some()
            && self.remote.is_listed(broker)
            && (has_some || self.may_lead_topic(broker, GROUPS_TOPIC));
        is_due.then(|| PollRequest::for_broker(broker, requests::build_list_groups()))
    }

    /// The request for the settings of one broker, which has the defaults of all topics.
    fn build_broker_configs_poll(&self) -> Option<PollRequest> {
        // Without the overrides of the topics, their default `min.insync.replicas` would cause
        // false alarms.
        let awaits_overrides = self.remote.is_zookeeper
            && self.remote.settings.is_empty()
            && !self.remote.unavailable.contains_key(&AttachedClusterDataKind::Settings);
        if awaits_overrides {
            return None;
        }

        let broker = *self.responding.keys().next()?;
        Some(PollRequest::for_broker(broker, requests::build_describe_broker_configs(broker)))
    }

    /// On a large cluster, the metadata of the topics in view is requested more often than that of
    /// all.
    fn build_metadata_in_view_request(&self) -> Option<Request> {
        let topics = self.topics_in_view();
        let is_due = self.partition_count() > FULL_POLL_PARTITIONS_MAX && !topics.is_empty();
        is_due.then(|| ClientMetadataCache::build_request(Some(&topics), false))
    }

    /// All metadata, if that is little or the broker may be a zombie. Otherwise the topics in view
    /// are enough to compare epochs.
    fn build_comparison_request(&self, broker: BrokerId) -> Request {
        let needs_all =
            self.partition_count() <= FULL_POLL_PARTITIONS_MAX || !self.remote.is_listed(broker);
        let topics = (!needs_all).then(|| self.topics_in_view());
        ClientMetadataCache::build_request(topics.as_deref(), false)
    }

    /// The request for the settings of the topics in view: `min.insync.replicas` decides whether a
    /// partition accepts writes.
    fn build_topic_configs_request(&self) -> Option<Request> {
        let known =
            self.scope.topics.iter().filter(|name| self.remote.image.topic_ids.contains_key(*name));
        let mut topics: Vec<String> = known.cloned().chain(self.topics_in_view()).collect();
        if self.is_awaited_by_predicate(PollKind::TopicConfigs) {
            // `under-min-isr` needs the setting of every topic with an incomplete ISR.
            let partitions = self.remote.image.partitions();
            let short = partitions.filter(|(_, _, state)| state.is_under_replicated());
            topics.splice(..0, short.map(|(_, topic, _)| topic.name.clone()));
        }

        let mut unique = BTreeSet::new();
        topics.retain(|name| unique.insert(name.clone()));
        topics.truncate(DETAILS_MAX);
        (!topics.is_empty()).then(|| requests::build_describe_topic_configs(&topics))
    }

    /// [`ClusterPoller::build_request`] for what only one screen shows.
    fn build_detail_request(&self, kind: PollKind) -> Option<PollRequest> {
        match kind {
            PollKind::Transactions(broker) => {
                let has_some =
                    self.remote.transactions.get(&broker).is_some_and(|known| !known.is_empty());
                let is_due = self.scope.transactions
                    && (has_some || self.may_lead_topic(broker, TRANSACTIONS_TOPIC));
                is_due.then(|| PollRequest::for_broker(broker, requests::build_list_transactions()))
            }
            PollKind::TransactionDetails(broker) if self.scope.transactions => {
                let known = self.remote.transactions.get(&broker)?;
                let open = known.iter().filter(|(_, one)| one.is_open()).take(DETAILS_MAX);
                let ids: Vec<Arc<str>> = open.map(|(id, _)| Arc::clone(id)).collect();
                if ids.is_empty() {
                    return None;
                }

                Some(PollRequest::for_broker(broker, requests::build_describe_transactions(&ids)))
            }
            PollKind::Producers => {
                let id = self.scope.detail?;
                let topic = self.remote.image.topics.get(&id.topic)?;
                let leader = topic.partitions.get(&id.partition)?.leader?;
                if self.unresponsive.contains_key(&leader) {
                    return None;
                }

                let request = requests::build_describe_producers(&topic.name, id.partition);
                Some(PollRequest::for_broker(leader, request))
            }
            PollKind::EligibleLeaders => {
                let topics = self.under_replicated_topics();
                if topics.is_empty() {
                    return None;
                }

                let cursor = self.eligible_leaders_cursor.clone();
                let request = requests::build_describe_topic_partitions(&topics, cursor);
                Some(PollRequest::new(self.any_broker(), request))
            }
            _ => None,
        }
    }

    fn build_offset_fetch(&self, broker: BrokerId) -> Option<PollRequest> {
        if !self.one_group_at_a_time {
            let names = self.next_offset_fetch_groups(broker);
            return build_groups_poll(broker, names, requests::build_offset_fetch);
        }

        // The group that was asked for longest ago comes next, so that a group whose offsets are
        // denied holds up no other.
        let groups = self.groups_with_offsets_in_scope(broker);
        let name = Arc::clone(groups.min_by_key(|(_, group)| group.offsets_requested_ms)?.0);
        let request = requests::build_single_offset_fetch(&name);
        Some(PollRequest { to: DestinationBroker::Broker(broker), request, groups: vec![name] })
    }

    fn topics_in_view(&self) -> Vec<String> {
        let ids: BTreeSet<_> = self.scope.partitions.iter().map(|id| id.topic).collect();
        let names = ids
            .iter()
            .filter_map(|id| self.remote.image.topics.get(id))
            .map(|topic| topic.name.clone());
        names.take(DETAILS_MAX).collect()
    }

    /// Like a transaction, a quota matters only as the cause of a lag.
    fn build_quotas_request(&self) -> Option<Request> {
        self.scope.transactions.then(|| Request::DescribeClientQuotas(Default::default()))
    }

    fn under_replicated_topics(&self) -> Vec<String> {
        let is_short = |id: &&PartitionId| {
            let state = self.remote.image.partition(**id);
            state.is_some_and(|state| {
                state.isr.len() < state.replicas.len() || !state.elr.is_empty()
            })
        };
        let ids: BTreeSet<_> =
            self.scope.partitions.iter().filter(is_short).map(|id| id.topic).collect();
        let names = ids
            .iter()
            .filter_map(|id| self.remote.image.topics.get(id))
            .map(|topic| topic.name.clone());
        names.take(DETAILS_MAX).collect()
    }
}
