//! Passes the response of each poll to the state of the cluster.

use super::super::remote_state::{PolledBroker, denies_controller};
use super::poll_kind::PollKind;
use super::{ClusterPoller, GROUPS_TOPIC, InFlightClusterPoll};
use kafka_protocol::messages::describe_topic_partitions_request::Cursor;
use kafka_protocol::messages::{DescribeQuorumResponse, MetadataResponse};
use kafkarium_client::DestinationBroker;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_net::wall_ms;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{
    CONSUMER_REPLICA_ID, DEBUGGING_REPLICA_ID, EARLIEST_TIMESTAMP, LATEST_TIMESTAMP,
};
use std::collections::BTreeMap;
use std::sync::Arc;

impl ClusterPoller {
    /// Notes whether a broker reaches the controller, and stores the quorum. After an outage of the
    /// quorum, that waits for new metadata.
    fn on_describe_quorum(
        &mut self,
        now_ms: u64,
        pending: &InFlightClusterPoll,
        broker: BrokerId,
        response: &DescribeQuorumResponse,
    ) {
        if !self.remote.is_from_active_controller(response) {
            self.on_controller_failure(pending.at_ms, broker, denies_controller(response));
            return;
        }

        self.sources.on_controller_response(now_ms, broker);
        self.choose_metadata_source();
        if self.remote.metadata_source == Some(broker) {
            self.remote.controller_seen_ms = Some(now_ms);
        }

        if self.remote.lacks_controller() {
            self.deferred_quorum = Some((pending.at_ms, response.clone()));
            self.last_sent_ms.remove(&PollKind::Metadata);
        } else {
            self.deferred_quorum = None;
            self.remote.on_describe_quorum(pending.at_ms, now_ms, wall_ms(), response);
        }
    }

    /// Compares a broker's metadata with that of the others, and adopts it if it is the one that
    /// counts.
    fn on_metadata(
        &mut self,
        now_ms: u64,
        pending: &InFlightClusterPoll,
        response: &MetadataResponse,
    ) {
        let from = match (pending.kind, pending.to) {
            (PollKind::BootstrapServer(_), _) | (_, DestinationBroker::Any) => None,
            (_, DestinationBroker::Broker(broker) | DestinationBroker::Coordinator(broker)) => {
                Some(broker)
            }
        };

        let mut is_ahead = false;
        if let Some(broker) = from {
            let comparison = self.remote.compare_metadata(broker, response);
            is_ahead = comparison.is_ahead;
            self.remote.record_foreign_topics(broker, response);
            self.sources.on_metadata(now_ms, broker, &comparison);
            self.remote.outdated_brokers = self.sources.brokers_behind();
            self.choose_metadata_source();

            let claimed = if self.sources.is_zombie(broker) {
                comparison.stale_leaderships
            } else {
                BTreeMap::new()
            };
            self.remote.stale_leaderships.insert(broker, claimed);
            self.remote.updated_brokers.insert(broker);
        }

        // It is unknown which broker a bootstrap server is, so its metadata only counts while there
        // is no other.
        let counts = match from {
            Some(_) => from == self.sources.source(),
            None => pending.to == DestinationBroker::Any && self.sources.source().is_none(),
        };
        if counts {
            // Only a higher leader epoch proves that the metadata of another broker is newer.
            let is_correction =
                from != self.remote.metadata_source && !(self.has_compared_once && is_ahead);
            self.adopt_metadata(now_ms, from, response, pending.is_full, is_correction);
        } else {
            self.remote.learn_addresses(response);
        }
        self.announce_addresses();
    }

    /// Makes a response the known metadata, and polls again what its changes outdate. `is_full`: it
    /// has all topics. `is_correction`: it may differ only because it is from another broker.
    fn adopt_metadata(
        &mut self,
        now_ms: u64,
        from: Option<BrokerId>,
        response: &MetadataResponse,
        is_full: bool,
        is_correction: bool,
    ) {
        let before = Arc::clone(&self.remote.image);
        let is_first = self.remote.metadata_ms.is_none();
        let returned = self.remote.returning_brokers.clone();

        self.bootstrap_error = None;
        self.remote.silent_brokers = self.unresponsive.keys().copied().collect();
        self.remote.on_metadata(now_ms, from, response, is_full);
        self.check_failed_brokers(now_ms, &before, is_correction);
        if is_first {
            self.remote.expect_first_reassignments(now_ms);
        } else if !Arc::ptr_eq(&before, &self.remote.image) {
            self.remote.assume_reassignments(now_ms, &before, &returned);
        }
        if is_full {
            self.remote.confirm_ended_reassignments(now_ms);
            self.forget_brokers_without_registry(now_ms);
            self.last_sent_ms.insert(PollKind::Metadata, now_ms);
            if let Some((sent_ms, quorum)) = self.deferred_quorum.take() {
                self.remote.on_describe_quorum(sent_ms, now_ms, wall_ms(), &quorum);
            }
        }
        if Arc::ptr_eq(&before, &self.remote.image) {
            return;
        }

        // The metadata shows neither whether a replica is being added, nor whether it is eligible.
        self.last_sent_ms.remove(&PollKind::Reassignments);
        self.last_sent_ms.remove(&PollKind::EligibleLeaders);
        self.remote.is_metadata_corrected |= is_correction;
        self.poll_new_leaders_now(&before);
    }

    /// Makes the requests for offsets and groups due at the brokers that lead a partition in a new
    /// epoch.
    fn poll_new_leaders_now(&mut self, before: &MetadataImage) {
        use PollKind::{EndOffsets, Groups, HighWatermarks};

        let image = &self.remote.image;
        for id in MetadataImage::diff(before, image).partitions {
            let (Some(old), Some(new)) = (before.partition(id), image.partition(id)) else {
                continue;
            };
            let Some(leader) = new.leader else { continue };
            if new.leader_epoch == old.leader_epoch {
                continue;
            }

            self.last_sent_ms.remove(&HighWatermarks(leader));
            self.last_sent_ms.remove(&EndOffsets(leader));
            if image.topic_ids.get(GROUPS_TOPIC) == Some(&id.topic) {
                self.last_sent_ms.remove(&Groups(leader));
            }
        }
    }

    /// Passes the addresses of all known brokers to the driver.
    fn announce_addresses(&mut self) {
        let address = |(id, node): (&BrokerId, &PolledBroker)| (*id, node.host.clone(), node.port);
        self.addresses = self.remote.nodes.iter().map(address).collect();
    }

    /// Passes a response to the handler for its kind of poll.
    pub(super) fn on_response(
        &mut self,
        now_ms: u64,
        pending: &InFlightClusterPoll,
        response: &Response,
    ) {
        match (pending.kind, response) {
            (PollKind::Probe(_), _) => {}
            (_, Response::Metadata(response)) => self.on_metadata(now_ms, pending, response),
            (_, Response::DescribeCluster(response)) => {
                self.remote.on_describe_cluster(response);
                self.forget_unregistered_brokers(now_ms, response);
                self.announce_addresses();
            }

            (PollKind::HighWatermarks(broker), Response::ListOffsets(response)) => {
                self.remote.on_list_offsets(
                    now_ms,
                    broker,
                    (CONSUMER_REPLICA_ID, LATEST_TIMESTAMP),
                    response,
                );
                self.remote.apply_ends_to_share_groups(now_ms);
            }
            (PollKind::LastStableOffsets(broker), Response::ListOffsets(response)) => {
                self.remote.on_last_stable_offsets(now_ms, broker, response);
            }
            (PollKind::EndOffsets(broker), Response::ListOffsets(response)) => {
                self.remote.record_leader_ends(pending.at_ms, broker, response);
                self.remote.on_list_offsets(
                    now_ms,
                    broker,
                    (DEBUGGING_REPLICA_ID, LATEST_TIMESTAMP),
                    response,
                );
            }
            (PollKind::StartOffsets(broker), Response::ListOffsets(response)) => {
                self.remote.on_list_offsets(
                    now_ms,
                    broker,
                    (DEBUGGING_REPLICA_ID, EARLIEST_TIMESTAMP),
                    response,
                );
            }

            (PollKind::Quotas, Response::DescribeClientQuotas(response)) => {
                self.remote.is_without_quotas =
                    response.error_code == 0 && response.entries.as_ref().is_none_or(Vec::is_empty);
            }
            (PollKind::Quorum(broker), Response::DescribeQuorum(response)) => {
                self.on_describe_quorum(now_ms, pending, broker, response)
            }
            (
                PollKind::TopicConfigs | PollKind::BrokerConfigs,
                Response::DescribeConfigs(response),
            ) => {
                self.remote.on_describe_configs(response);
            }
            (PollKind::LogDirs(broker), Response::DescribeLogDirs(response)) => {
                self.remote.on_log_dirs(broker, response, pending.is_full);
            }
            (PollKind::Transactions(broker), Response::ListTransactions(response)) => {
                self.remote.on_list_transactions(broker, response);
            }
            (PollKind::TransactionDetails(broker), Response::DescribeTransactions(response)) => {
                self.remote.on_describe_transactions(broker, response);
            }
            (PollKind::Producers, Response::DescribeProducers(response)) => {
                self.remote.on_describe_producers(response)
            }
            (PollKind::EligibleLeaders, Response::DescribeTopicPartitions(response)) => {
                self.remote.on_describe_topic_partitions(now_ms, response);
                self.eligible_leaders_cursor = response.next_cursor.as_ref().map(|next| {
                    Cursor::default()
                        .with_topic_name(next.topic_name.clone())
                        .with_partition_index(next.partition_index)
                });
            }
            (PollKind::Reassignments, Response::ListPartitionReassignments(response)) => {
                self.remote.on_reassignments(pending.at_ms, now_ms, response)
            }

            _ => self.on_group_response(now_ms, pending, response),
        }
    }

    /// Stores what a coordinator has returned about its groups.
    fn on_group_response(
        &mut self,
        now_ms: u64,
        pending: &InFlightClusterPoll,
        response: &Response,
    ) {
        // A fenced broker does not know that other brokers coordinate its groups now.
        if let DestinationBroker::Broker(broker) = pending.to
            && !self.remote.is_listed(broker)
        {
            return;
        }

        match (pending.kind, response) {
            (PollKind::Groups(broker), Response::ListGroups(response)) => {
                self.remote.on_list_groups(broker, response)
            }
            (PollKind::ClassicGroups(broker), Response::DescribeGroups(response)) => {
                self.remote.on_describe_groups(now_ms, broker, response);
            }
            (PollKind::ConsumerGroups(broker), Response::ConsumerGroupDescribe(response)) => {
                self.remote.on_describe_consumer_groups(now_ms, broker, response);
            }
            (PollKind::CommittedOffsets(broker), Response::OffsetFetch(response)) => {
                self.remote.on_offset_fetch(now_ms, broker, &pending.groups, response);
            }
            (PollKind::ShareGroups(broker), Response::ShareGroupDescribe(response)) => {
                self.remote.on_describe_share_groups(now_ms, broker, response);
            }
            (PollKind::StreamsGroups(broker), Response::StreamsGroupDescribe(response)) => {
                self.remote.on_describe_streams_groups(now_ms, broker, response);
            }
            (
                PollKind::ShareStartOffsets(broker),
                Response::DescribeShareGroupOffsets(response),
            ) => {
                self.remote.on_share_offsets(now_ms, broker, response);
            }
            _ => {}
        }
    }
}
