//! Builds the request of each poll, from what is in view.

use super::super::remote_state::DescribedGroupType;
use super::super::requests::{
    self, CONSUMER_REPLICA_ID, DEBUGGING_REPLICA_ID, EARLIEST, LATEST, PartitionsByTopic,
};
use super::poll_kind::AttachedClusterPollKind;
use super::{
    ClusterPoller, DETAILS_MAX, FULL_POLL_PARTITIONS_MAX, GROUPS_TOPIC, TRANSACTIONS_TOPIC,
    bootstrap_server_id,
};
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::AttachedClusterDataKind;
use std::collections::BTreeSet;
use std::sync::Arc;

impl ClusterPoller {
    /// The request for a kind of poll, and its target; `None`: there is nothing to request.
    pub(super) fn build_request(
        &self,
        poll_kind: AttachedClusterPollKind,
    ) -> Option<(DestinationBroker, Request, Vec<Arc<str>>)> {
        use AttachedClusterPollKind as Kind;
        let some = |partitions: PartitionsByTopic<'_>, replica, timestamp| {
            (!partitions.is_empty())
                .then(|| requests::build_list_offsets(partitions, replica, timestamp))
        };
        let describe = |broker, wanted: DescribedGroupType, request: fn(&[Arc<str>]) -> Request| {
            let names = self.groups_in_view(broker, |kind| kind == wanted);
            (!names.is_empty()).then(|| (DestinationBroker::Broker(broker), request(&names), names))
        };
        let shows_groups = self.scope.groups.is_some();
        let alone = |to: DestinationBroker, request: Request| Some((to, request, Vec::new()));
        let hosted = |broker, timestamp| {
            let request =
                some(self.hosted_partitions_in_view(broker), DEBUGGING_REPLICA_ID, timestamp)?;
            alone(DestinationBroker::Broker(broker), request)
        };
        match poll_kind {
            Kind::Metadata => {
                alone(self.any_broker(), ClientMetadataCache::build_request(None, false))
            }
            Kind::MetadataInView => {
                alone(self.any_broker(), self.build_metadata_in_view_request()?)
            }
            Kind::Probe(broker) => alone(
                DestinationBroker::Broker(broker),
                ClientMetadataCache::build_request(Some(&[]), false),
            ),
            Kind::HighWatermarks(broker) => alone(
                DestinationBroker::Broker(broker),
                some(self.led_partitions_in_scope(broker), CONSUMER_REPLICA_ID, LATEST)?,
            ),
            Kind::EndOffsets(broker) => hosted(broker, LATEST),
            Kind::StartOffsets(broker) => hosted(broker, EARLIEST),
            // A broker holds a forwarded request until the controller answers, so those have a
            // connection of their own.
            Kind::Quorum(broker) => {
                alone(DestinationBroker::Coordinator(broker), requests::build_describe_quorum())
            }
            Kind::BrokerMetadata(broker) => {
                alone(DestinationBroker::Broker(broker), self.build_comparison_request(broker))
            }
            Kind::FencedBrokers => alone(
                DestinationBroker::Broker(self.sources.source()?),
                requests::build_describe_cluster(),
            ),
            Kind::BootstrapServer(index) => alone(
                DestinationBroker::Broker(bootstrap_server_id(index)),
                ClientMetadataCache::build_request(Some(&[]), false),
            ),
            Kind::Groups(broker) => {
                let has_some =
                    self.remote.groups.get(&broker).is_some_and(|groups| !groups.is_empty());
                let is_due = shows_groups
                    && self.remote.is_listed(broker)
                    && (has_some || self.may_lead_topic(broker, GROUPS_TOPIC));
                is_due.then(|| {
                    (DestinationBroker::Broker(broker), requests::build_list_groups(), Vec::new())
                })
            }
            Kind::ClassicGroups(broker) => {
                describe(broker, DescribedGroupType::Classic, requests::build_describe_groups)
            }
            Kind::ConsumerGroups(broker) => describe(
                broker,
                DescribedGroupType::Consumer,
                requests::build_consumer_group_describe,
            ),
            Kind::ShareGroups(broker) => {
                describe(broker, DescribedGroupType::Share, requests::build_share_group_describe)
            }
            Kind::StreamsGroups(broker) => describe(
                broker,
                DescribedGroupType::Streams,
                requests::build_streams_group_describe,
            ),
            Kind::ShareStartOffsets(broker) => {
                describe(broker, DescribedGroupType::Share, requests::build_describe_share_offsets)
            }
            Kind::CommittedOffsets(broker) => self.build_offset_fetch(broker),
            Kind::TopicConfigs => {
                alone(self.zookeeper_poll_target()?, self.build_topic_configs_request()?)
            }
            Kind::Quotas => alone(self.zookeeper_poll_target()?, self.build_quotas_request()?),
            // Without the overrides of the topics, their default `min.insync.replicas` would cause
            // false alarms.
            Kind::BrokerConfigs
                if self.remote.is_zookeeper
                    && self.remote.settings.is_empty()
                    && !self
                        .remote
                        .unavailable
                        .contains_key(&AttachedClusterDataKind::Settings) =>
            {
                None
            }
            Kind::BrokerConfigs => {
                let broker = *self.responding.keys().next()?;
                alone(
                    DestinationBroker::Broker(broker),
                    requests::build_describe_broker_configs(broker),
                )
            }
            Kind::LogDirs(broker) => {
                let all = self.partition_count() <= FULL_POLL_PARTITIONS_MAX;
                let partitions = (!all).then(|| self.hosted_partitions_in_view(broker));
                alone(
                    DestinationBroker::Broker(broker),
                    requests::build_describe_log_dirs(partitions),
                )
            }
            Kind::Reassignments => {
                // With ZooKeeper, no broker forwards it.
                let broker = if self.remote.is_zookeeper {
                    self.remote.controller
                } else {
                    self.sources.controller_path()
                };
                let broker = broker.filter(|broker| self.responding.contains_key(broker))?;
                alone(DestinationBroker::Coordinator(broker), requests::build_list_reassignments())
            }
            poll_kind => self.build_detail_request(poll_kind),
        }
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
        let mut unique = BTreeSet::new();
        topics.retain(|name| unique.insert(name.clone()));
        topics.truncate(DETAILS_MAX);
        (!topics.is_empty()).then(|| requests::build_describe_topic_configs(&topics))
    }

    /// [`ClusterPoller::build_request`] for what only one screen shows.
    fn build_detail_request(
        &self,
        kind: AttachedClusterPollKind,
    ) -> Option<(DestinationBroker, Request, Vec<Arc<str>>)> {
        match kind {
            AttachedClusterPollKind::Transactions(broker) => {
                let has_some =
                    self.remote.transactions.get(&broker).is_some_and(|known| !known.is_empty());
                let is_due = self.scope.transactions
                    && (has_some || self.may_lead_topic(broker, TRANSACTIONS_TOPIC));
                is_due.then(|| {
                    (
                        DestinationBroker::Broker(broker),
                        requests::build_list_transactions(),
                        Vec::new(),
                    )
                })
            }
            AttachedClusterPollKind::TransactionDetails(broker) => {
                let known =
                    self.remote.transactions.get(&broker).filter(|_| self.scope.transactions);
                let open = known
                    .into_iter()
                    .flatten()
                    .filter(|(_, one)| one.is_open())
                    .map(|(id, _)| Arc::clone(id));
                let open: Vec<Arc<str>> = open.take(DETAILS_MAX).collect();
                let request =
                    (!open.is_empty()).then(|| requests::build_describe_transactions(&open))?;
                Some((DestinationBroker::Broker(broker), request, Vec::new()))
            }
            AttachedClusterPollKind::Producers => {
                let id = self.scope.detail?;
                let topic = self.remote.image.topics.get(&id.topic)?;
                let leader = topic.partitions.get(&id.partition)?.leader?;
                let is_responding = !self.unresponsive.contains_key(&leader);
                is_responding.then(|| {
                    (
                        DestinationBroker::Broker(leader),
                        requests::build_describe_producers(&topic.name, id.partition),
                        Vec::new(),
                    )
                })
            }
            AttachedClusterPollKind::EligibleLeaders => {
                let topics = self.under_replicated_topics();
                (!topics.is_empty()).then(|| {
                    (
                        self.any_broker(),
                        requests::build_describe_topic_partitions(
                            &topics,
                            self.eligible_leaders_cursor.clone(),
                        ),
                        Vec::new(),
                    )
                })
            }
            _ => None,
        }
    }

    fn build_offset_fetch(
        &self,
        broker: BrokerId,
    ) -> Option<(DestinationBroker, Request, Vec<Arc<str>>)> {
        if !self.one_group_at_a_time {
            let names = self.next_offset_fetch_groups(broker);
            return (!names.is_empty()).then(|| {
                (DestinationBroker::Broker(broker), requests::build_offset_fetch(&names), names)
            });
        }
        // The group that was asked for longest ago comes next, so that a group whose offsets are
        // denied holds up no other.
        let groups = self.groups_with_offsets_in_scope(broker);
        let name = Arc::clone(groups.min_by_key(|(_, group)| group.offsets_requested_ms)?.0);
        Some((
            DestinationBroker::Broker(broker),
            requests::build_single_offset_fetch(&name),
            vec![name],
        ))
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
