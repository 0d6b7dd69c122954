//! The consumer group protocol of KIP-848 (`ConsumerMembershipManager`). It has one request,
//! ConsumerGroupHeartbeat: the coordinator returns the assignment, and the member reports its
//! partitions.
//!
//! Invariants: a member gives up revoked partitions, and ends its attempts to commit their offsets,
//! before it reports this. It reports new partitions only when it owns them. After a heartbeat
//! without a response the next one has all fields, because the coordinator may not have received
//! the last one.
//!
//! Not here: regular expressions, client-side assignors, racks.

use super::coordinator::CoordinatorResponseStatus;
use super::{GroupMember, GroupMemberClientEvent, GroupMemberRequestKind, RETRY_BACKOFF_MS};
use crate::metadata::{ClientMetadataCache, TopicPartition, to_topic_name};
use crate::{ClientStateMachineOutput, ConsumerError, ConsumerErrorKind, DestinationBroker};
use kafka_protocol::messages::ConsumerGroupHeartbeatRequest;
use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;
use std::collections::{BTreeMap, BTreeSet};
use uuid::Uuid;

/// The epoch in which a member joins.
const JOIN_EPOCH: i32 = 0;
/// The epoch in which a member leaves for good.
const LEAVE_EPOCH: i32 = -1;
/// The epoch of a static member that leaves temporarily.
const STATIC_LEAVE_EPOCH: i32 = -2;

/// A member's state in this protocol. Its epoch is the member's generation.
#[derive(Debug, Clone, Default)]
pub(super) struct ClientConsumerProtocolState {
    /// Its target assignment, until it has reached it.
    target: Option<BTreeMap<Uuid, Vec<i32>>>,
    topics: ClientMetadataCache,
    /// The partitions that it last reported; `None` if the next heartbeat needs all fields.
    reported: Option<BTreeSet<TopicPartition>>,
    heartbeat_at_ms: u64,
    /// Its epoch is outdated, so it sends no other requests until it has the new one.
    is_stale: bool,
    /// The epoch of the last report.
    reported_epoch: i32,
    /// The heartbeat interval from the coordinator.
    interval_ms: Option<u64>,
    /// It commits before it gives up partitions, until a time in milliseconds at most.
    release_until_ms: Option<u64>,
}

impl ClientConsumerProtocolState {
    pub(super) fn is_revoking(&self) -> bool {
        self.release_until_ms.is_some()
    }

    pub(super) fn has_stale_epoch(&self) -> bool {
        self.is_stale
    }

    /// Requests its new epoch at once.
    pub(super) fn mark_epoch_stale(&mut self) {
        self.is_stale = true;
        self.heartbeat_at_ms = 0;
    }
}

impl GroupMember {
    /// Moves towards the target assignment, and reports the present one.
    pub(super) fn reconcile(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        if let Some(until_ms) = self.reconciling.release_until_ms
            && self.commit_before_revocation(now_ms, until_ms, output)
        {
            self.reconciling.release_until_ms = None;
            self.clear_revoked();
        }

        if now_ms < self.not_before_ms {
            output.wake_at(self.not_before_ms);
            return;
        }
        if !self.reconciling.is_revoking() {
            self.apply_target_assignment(now_ms, output);
            // The offsets of partitions to revoke may already be committed.
            if let Some(until_ms) = self.reconciling.release_until_ms
                && self.commit_before_revocation(now_ms, until_ms, output)
            {
                self.reconciling.release_until_ms = None;
                self.clear_revoked();
                self.apply_target_assignment(now_ms, output);
            }
        }
        self.send_consumer_heartbeat(now_ms, output);
    }

    /// Takes the next step towards the coordinator's assignment: looks up unknown topic ids, then
    /// revokes partitions, and only then adds the new ones.
    fn apply_target_assignment(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        let Some(target) = &self.reconciling.target else { return };
        let mut assigned = BTreeSet::new();
        for (id, numbers) in target {
            let Some(name) = self.reconciling.topics.topic_name_by_id(*id) else {
                if !self.has_in_flight(|pending| *pending == GroupMemberRequestKind::TopicNames) {
                    let request =
                        ClientMetadataCache::build_request(Some(&self.options.topics), false);
                    self.send_request(
                        output,
                        DestinationBroker::Any,
                        request,
                        GroupMemberRequestKind::TopicNames,
                    );
                }
                return;
            };
            assigned.extend(numbers.iter().map(|number| TopicPartition::new(name, *number)));
        }

        let revoked: BTreeSet<TopicPartition> = self.owned.difference(&assigned).cloned().collect();
        if !revoked.is_empty() {
            self.revoke(revoked);
            self.reconciling.release_until_ms = Some(self.revocation_deadline_ms(now_ms));
            return;
        }

        let added: Vec<TopicPartition> = assigned.difference(&self.owned).cloned().collect();
        self.awaiting_offsets.extend(added);
        self.reconciling.target = None;
        if self.reconciling.reported_epoch != self.generation {
            self.reconciling.reported_epoch = self.generation;
            self.events.push(GroupMemberClientEvent::Joined {
                generation: self.generation,
                partitions: assigned.len(),
            });
        }
        self.owned = assigned;
    }

    pub(super) fn on_topic_names_response(&mut self, now_ms: u64, response: Option<Response>) {
        if let Some(response) = response {
            self.addresses.extend(self.reconciling.topics.update(&response));
        }
        // The topic may be new, or deleted, and then another assignment follows.
        self.not_before_ms = self.not_before_ms.max(now_ms + RETRY_BACKOFF_MS);
    }

    fn send_consumer_heartbeat(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        if self.has_in_flight(|pending| {
            matches!(pending, GroupMemberRequestKind::ConsumerHeartbeat { .. })
        }) {
            return;
        }
        let has_moved = !self.reconciling.is_revoking()
            && self.reconciling.reported.as_ref() != Some(&self.owned);
        if self.generation >= 0 && !has_moved && now_ms < self.reconciling.heartbeat_at_ms {
            output.wake_at(self.reconciling.heartbeat_at_ms);
            return;
        }
        let Some(coordinator) = self.coordinator else { return };

        let joins = self.generation < 0;
        let is_full = joins || self.reconciling.reported.is_none();
        if is_full {
            // Partitions that it no longer owns can go to other members. The response has the new
            // assignment.
            self.reconciling.target = None;
        }

        let owned = (is_full || has_moved).then(|| self.owned_and_revoking());
        let request = self.build_consumer_heartbeat(
            if joins { JOIN_EPOCH } else { self.generation },
            is_full,
            owned.as_ref(),
        );
        let pending = GroupMemberRequestKind::ConsumerHeartbeat { epoch: self.generation, owned };
        self.send_request(output, DestinationBroker::Coordinator(coordinator), request, pending);
    }

    /// The partitions that it reports as owned: also those that are revoked and not committed yet.
    fn owned_and_revoking(&self) -> BTreeSet<TopicPartition> {
        self.owned.union(&self.revoking).cloned().collect()
    }

    /// A ConsumerGroupHeartbeat. It has the subscription and the rebalance timeout only if it
    /// `is_full`, and the `owned` partitions only if they are given.
    fn build_consumer_heartbeat(
        &self,
        epoch: i32,
        is_full: bool,
        owned: Option<&BTreeSet<TopicPartition>>,
    ) -> Request {
        let mut request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(self.wire_group_id())
            .with_member_id(to_str_bytes(&self.member_id))
            .with_member_epoch(epoch)
            .with_instance_id(self.wire_instance_id())
            .with_rebalance_timeout_ms(-1)
            .with_topic_partitions(None);

        if is_full {
            let topics = self.options.topics.iter().map(|topic| to_topic_name(topic)).collect();
            request = request
                .with_rebalance_timeout_ms(
                    i32::try_from(self.options.rebalance_timeout_ms).unwrap_or(i32::MAX),
                )
                .with_subscribed_topic_names(Some(topics));
        }

        if let Some(owned) = owned {
            let mut topics: BTreeMap<Uuid, Vec<i32>> = BTreeMap::new();
            for partition in owned {
                // A topic that was deleted has no id; the coordinator knows that.
                let Some(id) = self.reconciling.topics.topic_id(&partition.topic) else { continue };
                topics.entry(id).or_default().push(partition.partition);
            }
            request = request.with_topic_partitions(Some(
                topics
                    .into_iter()
                    .map(|(id, partitions)| {
                        TopicPartitions::default().with_topic_id(id).with_partitions(partitions)
                    })
                    .collect(),
            ));
        }
        Request::ConsumerGroupHeartbeat(request)
    }

    /// Adopts the epoch, the interval and the assignment of a heartbeat's response, or handles its
    /// error. `epoch` and `owned` are what the request has reported.
    pub(super) fn on_consumer_heartbeat_response(
        &mut self,
        now_ms: u64,
        epoch: i32,
        owned: Option<BTreeSet<TopicPartition>>,
        response: Option<Response>,
    ) {
        if epoch != self.generation {
            return;
        }
        let Some(Response::ConsumerGroupHeartbeat(response)) = response else {
            self.reconciling.reported = None;
            return;
        };

        self.reconciling.heartbeat_at_ms = now_ms + self.heartbeat_interval_ms();
        let outcome = match CoordinatorResponseStatus::from_code(response.error_code) {
            // The group exists by now, but accepts no member with this protocol.
            CoordinatorResponseStatus::UnknownMember if epoch < 0 => {
                CoordinatorResponseStatus::Fatal(ErrorCode::from_code(response.error_code))
            }
            outcome => outcome,
        };
        if let CoordinatorResponseStatus::Fatal(error) = outcome {
            let message =
                response.error_message.map(|message| format!(": {message}")).unwrap_or_default();
            let message =
                format!("{}: {}{message}", self.options.group, format_heartbeat_error(error));
            self.fail(ConsumerError {
                kind: ConsumerErrorKind::Broker(error),
                resource: Some(self.options.group.clone()),
                message,
            });
            return;
        }

        if outcome != CoordinatorResponseStatus::Success {
            self.reconciling.reported = None;
        }
        if !self.handle_response_status(now_ms, outcome) {
            return;
        }

        if self.generation < 0 {
            self.commit_at_ms = self.next_commit_ms(now_ms);
        }
        self.generation = response.member_epoch;
        self.reconciling.is_stale = false;
        self.reconciling.interval_ms =
            u64::try_from(response.heartbeat_interval_ms).ok().filter(|interval| *interval > 0);
        self.reconciling.heartbeat_at_ms = now_ms + self.heartbeat_interval_ms();

        if owned.is_some() {
            self.reconciling.reported = owned;
        }
        if let Some(assignment) = response.assignment {
            let topics = assignment
                .topic_partitions
                .into_iter()
                .map(|topic| (topic.topic_id, topic.partitions));
            self.reconciling.target = Some(topics.collect());
        }
    }

    fn heartbeat_interval_ms(&self) -> u64 {
        self.reconciling.interval_ms.unwrap_or(u64::from(self.options.heartbeat_interval_ms))
    }

    /// The member was removed: it joins again without partitions.
    pub(super) fn reset_membership(&mut self, now_ms: u64) {
        self.lose_partitions();
        self.not_before_ms = now_ms + RETRY_BACKOFF_MS;
        self.reconciling.target = None;
        self.reconciling.reported = None;
        self.reconciling.release_until_ms = None;
        self.reconciling.is_stale = false;
    }

    pub(super) fn build_leave_heartbeat(&self) -> Request {
        let epoch =
            if self.options.instance_id.is_some() { STATIC_LEAVE_EPOCH } else { LEAVE_EPOCH };
        self.build_consumer_heartbeat(epoch, false, None)
    }
}

/// The error of a heartbeat, as text if its name does not explain it.
fn format_heartbeat_error(error: ErrorCode) -> String {
    match error {
        ErrorCode::UnreleasedInstanceId => {
            "another member of this instance id is in the group".to_owned()
        }
        error => error.to_string(),
    }
}
