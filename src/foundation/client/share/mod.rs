//! A member of a share group (KIP-932). It finds its coordinator, sends heartbeats, and keeps a
//! share session with each broker that leads one of its partitions. It returns the offsets that it
//! acquired, and acknowledges them to the leaders.
//!
//! Invariants: a record is acknowledged to the leader that delivered it, in the same share session.
//! After a request of a session has failed as a whole, a new session starts, and records of the old
//! one can no longer be acknowledged. An acceptance counts as stored only if the leader confirmed
//! it while the member certainly held the lock: later, Kafka returns the same response for records
//! that other members have acknowledged.
//!
//! Not here: how long records are processed.

mod backlog;
pub mod progress;
mod renewal;
mod responses;
#[cfg(test)]
mod tests;
mod turns;

use crate::consumer::ConsumerRecord;
use crate::metadata::{ClientMetadataCache, TopicPartition, to_topic_name};
use crate::{
    Client, ClientRequestResult, ClientStateMachineOutput, ConsumerError, DestinationBroker,
    InFlightRequests,
};
use backlog::{BacklogQuery, ShareBacklog};
use kafka_protocol::messages::{
    GroupId, ShareAcknowledgeRequest, ShareFetchRequest, ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse, share_acknowledge_request as acknowledge,
    share_fetch_request as fetch,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{GROUP_KEY, find_coordinator_request};
use std::collections::{BTreeMap, BTreeSet};
use turns::LeaderTurns;
use uuid::Uuid;

/// The pause before a retry, in milliseconds (`retry.backoff.ms`).
const RETRY_BACKOFF_MS: u64 = 100;
/// The minimum size of a fetch response, in bytes.
const MIN_BYTES: i32 = 1;
/// The maximum size of a fetch response, in bytes.
const MAX_BYTES: i32 = 1 << 20;
/// After this many responses without records there are none.
const EMPTY_RESPONSES_MAX: u32 = 3;
/// A member that confirms the end lets a leader wait for at least this many round trips, so that a
/// response that was held differs from one that has only travelled.
const WAIT_ROUND_TRIPS: u32 = 2;
/// The longest round trip that counts for that, in milliseconds.
const ROUND_TRIP_MAX_MS: u32 = 2_000;
/// The acquire mode in which `max_records` is exact, also within a batch (KIP-1206).
const RECORD_LIMIT_MODE: i8 = 1;
/// The epoch that ends a session or a membership.
const FINAL_EPOCH: i32 = -1;

/// The options of a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareConsumerOptions {
    pub group: String,
    /// The member id, unique for each member.
    pub member_id: String,
    /// The topics that it subscribes to.
    pub topics: Vec<String>,
    /// How long a broker may delay a response, in milliseconds.
    pub max_wait_ms: u32,
    /// How long to wait for a response, in milliseconds.
    pub request_timeout_ms: u64,
    /// The approximate number of records in a response.
    pub max_records: i32,
    /// Whether the caller [takes](ShareConsumer::take_records) the records' content.
    pub keeps_records: bool,
    /// Whether acquired offsets without a record are an error. Kafka acquires the gaps that
    /// compaction leaves; our brokers do not, and the members of a seed check that.
    pub refuses_gaps: bool,
}

/// The type of an acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AcknowledgeType {
    /// The record was processed.
    Accept = 1,
    /// Returns it for another member.
    Release = 2,
    /// The record must not be delivered again.
    Reject = 3,
    /// The record is still being processed, so its lock starts again (KIP-1222).
    Renew = 4,
}

/// Records that the member has acquired.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcquiredOffsetRange {
    pub partition: TopicPartition,
    /// The topic's id.
    pub topic_id: Uuid,
    pub first: i64,
    pub last: i64,
    /// The delivery count, with this delivery.
    pub delivery_count: i16,
    /// The broker that delivered them.
    pub broker: BrokerId,
    /// The number of the member's session.
    pub session: u64,
    /// The time of the request for them, in milliseconds.
    pub requested_ms: u64,
    /// The time until which the member certainly holds them, in milliseconds.
    pub locked_until_ms: u64,
}

/// The result of an acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShareAckOutcome {
    Stored,
    /// It is invalid: another member has the record, or will get it.
    Invalid,
    /// The result is unknown.
    Unknown,
}

/// An acknowledgement with its result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompletedShareAck {
    pub range: AcquiredOffsetRange,
    pub ack_type: AcknowledgeType,
    pub outcome: ShareAckOutcome,
    /// The time of the response, in milliseconds.
    pub at_ms: u64,
}

/// An acknowledgement that is not completed yet: its records and its type.
type PendingShareAck = (AcquiredOffsetRange, AcknowledgeType);

#[derive(Debug, Clone)]
enum ShareConsumerRequestKind {
    Coordinator,
    Metadata,
    Backlog(BacklogQuery),
    Heartbeat {
        epoch: i32,
        requested_ms: u64,
    },
    /// To a leader in a session, with acknowledgements.
    Session {
        broker: BrokerId,
        session: u64,
        acks: Vec<PendingShareAck>,
        requested_ms: u64,
        /// How long the leader may hold the response, in milliseconds.
        max_wait_ms: u32,
        /// Whether the request ends the session.
        ends: bool,
    },
}

#[derive(Debug, Clone, Default)]
struct ShareConsumerSession {
    number: u64,
    epoch: i32,
    /// The partitions of the session that the leader knows.
    known: BTreeSet<TopicPartition>,
    is_in_flight: bool,
    not_before_ms: u64,
    /// The partitions that a response has had without an error. While a leader reads the group's
    /// state of a partition, it leaves that out, as it does with one that has no records.
    served: BTreeSet<TopicPartition>,
    /// No lock is renewed before this time, because the leader has refused that.
    renew_not_before_ms: u64,
    /// The number of consecutive empty responses that count towards the end.
    empty_responses: u32,
    /// The number of consecutive empty responses that the leader has not held, and that were
    /// followed by a fetch without a pause.
    early_responses: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ShareLeaveState {
    Staying,
    InProgress,
    Left,
}

/// A member of a share group that fetches records and acknowledges them.
#[derive(Debug, Clone)]
pub struct ShareConsumer {
    options: ShareConsumerOptions,
    calls: InFlightRequests<ShareConsumerRequestKind>,
    last_session: u64,
    coordinator: Option<BrokerId>,
    not_before_ms: u64,
    addresses: Vec<(BrokerId, String, u16)>,
    metadata: ClientMetadataCache,
    /// When to request metadata; `None` while it is current.
    metadata_at_ms: Option<u64>,
    epoch: i32,
    heartbeat_at_ms: u64,
    /// Its last heartbeat got a response. Otherwise an assignment may be lost, and it requests a
    /// full response.
    has_heartbeat_response: bool,
    /// When the heartbeat after its first one is due, which brings the partitions of a new group.
    second_heartbeat_at_ms: Option<u64>,
    assigned: BTreeSet<(Uuid, i32)>,
    /// The partitions that it does not fetch any more, even if they are assigned.
    finished: BTreeSet<(Uuid, i32)>,
    sessions: BTreeMap<BrokerId, ShareConsumerSession>,
    /// Records that it has acquired and not acknowledged.
    unacknowledged: Vec<AcquiredOffsetRange>,
    pending_acks: Vec<PendingShareAck>,
    /// It has enough records, and only acknowledges.
    is_fetch_paused: bool,
    leaving: ShareLeaveState,
    delivered: Vec<AcquiredOffsetRange>,
    records: Vec<ConsumerRecord>,
    ack_results: Vec<CompletedShareAck>,
    errors: Vec<ConsumerError>,
    /// The first error of a leader that a retry cannot solve.
    refusal: Option<ConsumerError>,
    /// Whether it acquires no more than `max_records`, and renews the locks of the records that it
    /// holds. Brokers support both from Kafka 4.2 on.
    renews_locks: bool,
    /// Whether empty responses count only if their leader has held them, and only for partitions
    /// that it has served.
    confirms_end: bool,
    /// The number of empty responses that may have passed aborted records.
    skipping_responses: u64,
    /// What a member that confirms the end knows of the records that its group has not processed.
    backlog: ShareBacklog,
    /// `None` if it fetches from all leaders at once.
    turns: Option<LeaderTurns>,
    /// The shortest time that a heartbeat has taken, in milliseconds.
    round_trip_ms: Option<u32>,
    /// The brokers that can renew locks.
    renewing_brokers: BTreeSet<BrokerId>,
    /// How long a lock lasts, by the last response that states it, in milliseconds.
    lock_ms: u64,
}

impl ShareConsumer {
    /// A member that has not joined yet. Its requests are numbered from `last_call` on, because
    /// another member may have used its connections before.
    pub fn new(options: ShareConsumerOptions, last_call: u64) -> ShareConsumer {
        ShareConsumer {
            options,
            calls: InFlightRequests::starting_after_id(last_call),
            last_session: 0,
            coordinator: None,
            not_before_ms: 0,
            addresses: Vec::new(),
            metadata: ClientMetadataCache::default(),
            metadata_at_ms: Some(0),
            epoch: 0,
            heartbeat_at_ms: 0,
            has_heartbeat_response: false,
            second_heartbeat_at_ms: None,
            assigned: BTreeSet::new(),
            finished: BTreeSet::new(),
            sessions: BTreeMap::new(),
            unacknowledged: Vec::new(),
            pending_acks: Vec::new(),
            is_fetch_paused: false,
            leaving: ShareLeaveState::Staying,
            delivered: Vec::new(),
            records: Vec::new(),
            ack_results: Vec::new(),
            errors: Vec::new(),
            refusal: None,
            renews_locks: false,
            confirms_end: false,
            skipping_responses: 0,
            backlog: ShareBacklog::default(),
            turns: None,
            round_trip_ms: None,
            renewing_brokers: BTreeSet::new(),
            lock_ms: 0,
        }
    }

    /// The number of its last request.
    pub fn last_request_id(&self) -> u64 {
        self.calls.last_id
    }

    pub fn member_id(&self) -> &str {
        &self.options.member_id
    }

    /// The records that it has acquired since the last call.
    pub fn take_acquired_ranges(&mut self) -> Vec<AcquiredOffsetRange> {
        std::mem::take(&mut self.delivered)
    }

    /// The content of acquired records: fewer than their offsets if some are no longer in the log.
    pub fn take_records(&mut self, range: &AcquiredOffsetRange) -> Vec<ConsumerRecord> {
        let is_in = |one: &mut ConsumerRecord| {
            one.partition == range.partition
                && (range.first..=range.last).contains(&one.record.offset)
        };
        self.records.extract_if(.., is_in).collect()
    }

    /// Sets the approximate number of records in a response.
    pub fn set_max_records(&mut self, records: i32) {
        self.options.max_records = records;
    }

    /// Makes it acquire exactly as many records, and renew their locks, where brokers can.
    pub fn enable_lock_renewal(&mut self) {
        self.renews_locks = true;
    }

    /// Makes it [drained](ShareConsumer::is_drained) only once each leader has shown that it serves
    /// its partitions, and has waited in vain for records. That can take further sessions.
    pub fn enable_end_confirmation(&mut self) {
        self.confirms_end = true;
    }

    /// How often a leader has answered at once and without records, as Kafka does while it passes
    /// aborted ones. Only a member that confirms the end counts that.
    pub fn skipping_response_count(&self) -> u64 {
        self.skipping_responses
    }

    /// How long a leader may hold the next fetch, in milliseconds.
    fn max_wait_ms(&self) -> u32 {
        let mut wait_ms = self.options.max_wait_ms;
        if let Some(turns) = &self.turns {
            wait_ms = turns.max_wait_ms(wait_ms);
        }

        match self.round_trip_ms {
            Some(round_trip_ms) if self.confirms_end && wait_ms > 0 => {
                wait_ms.max(WAIT_ROUND_TRIPS * round_trip_ms)
            }
            _ => wait_ms,
        }
    }

    /// Whether it has no partitions, and the heartbeat that can bring the first ones is not due.
    pub fn awaits_second_heartbeat(&self, now_ms: u64) -> bool {
        self.assigned.is_empty() && self.second_heartbeat_at_ms.is_some_and(|at_ms| now_ms < at_ms)
    }

    /// Whether it has found its coordinator.
    pub fn has_coordinator(&self) -> bool {
        self.coordinator.is_some()
    }

    /// The member epoch, and the number of assigned partitions; `None` while it is not a member.
    pub fn epoch_and_partition_count(&self) -> Option<(i32, usize)> {
        (self.epoch > 0).then_some((self.epoch, self.assigned.len()))
    }

    /// Releases these records, and fetches their partition no more.
    pub fn finish_partition(&mut self, surplus: &AcquiredOffsetRange) {
        self.take_records(surplus);
        self.acknowledge(surplus, AcknowledgeType::Release);
        self.finished.insert((surplus.topic_id, surplus.partition.partition));
    }

    /// Whether it holds no records, and the leaders have no more.
    pub fn is_drained(&self) -> bool {
        self.unacknowledged.is_empty() && self.are_leaders_drained()
    }

    /// Whether several responses of the leader of each unfinished partition were empty.
    pub fn are_leaders_drained(&self) -> bool {
        let is_drained =
            |session: &ShareConsumerSession| session.empty_responses >= EMPTY_RESPONSES_MAX;
        if !self.sessions.values().all(is_drained) {
            return false;
        }
        if self.sessions.is_empty() {
            return !self.assigned.is_empty() && self.assigned.is_subset(&self.finished);
        }

        let by_leader = self.partitions_by_leader();
        if self.assigned.is_empty() || self.lacks_leaders(&by_leader) {
            return false;
        }

        // After a failover, the empty responses of the new leader were about its other partitions.
        by_leader.iter().all(|(leader, partitions)| {
            self.sessions.get(leader).is_some_and(|session| {
                partitions.is_subset(&session.known)
                    && (!self.confirms_end || partitions.is_subset(&session.served))
            })
        })
    }

    /// The results of acknowledgements since the last call.
    pub fn take_ack_results(&mut self) -> Vec<CompletedShareAck> {
        std::mem::take(&mut self.ack_results)
    }

    /// Errors that a correct cluster never returns.
    pub fn take_unexpected_errors(&mut self) -> Vec<ConsumerError> {
        std::mem::take(&mut self.errors)
    }

    /// An error of a leader that a retry cannot solve, such as a missing right.
    pub fn take_refusal(&mut self) -> Option<ConsumerError> {
        self.refusal.take()
    }

    /// Records that it has acquired and not acknowledged.
    pub fn unacknowledged_ranges(&self) -> &[AcquiredOffsetRange] {
        &self.unacknowledged
    }

    /// Sets whether it has enough records. It still acknowledges those that it holds.
    pub fn set_fetch_paused(&mut self, is_fetch_paused: bool) {
        self.is_fetch_paused = is_fetch_paused;
    }

    /// Acknowledges records: a complete delivery, or a part of it. False if it holds them no more.
    pub fn acknowledge(&mut self, range: &AcquiredOffsetRange, ack_type: AcknowledgeType) -> bool {
        let Some(index) = self.unacknowledged.iter().position(|held| is_part_of(range, held))
        else {
            return false;
        };
        let unacknowledged = self.unacknowledged.remove(index);
        // The lock may have been renewed since the caller took the range.
        let locked_until_ms = unacknowledged.locked_until_ms;

        if unacknowledged.first < range.first {
            self.unacknowledged
                .push(AcquiredOffsetRange { last: range.first - 1, ..unacknowledged.clone() });
        }
        if range.last < unacknowledged.last {
            self.unacknowledged
                .push(AcquiredOffsetRange { first: range.last + 1, ..unacknowledged });
        }
        self.pending_acks
            .push((AcquiredOffsetRange { locked_until_ms, ..range.clone() }, ack_type));
        true
    }

    /// Ends without leaving the group: returns the results that were not taken yet.
    pub fn close_without_leaving(mut self, now_ms: u64) -> Vec<CompletedShareAck> {
        for (_, pending) in std::mem::take(&mut self.calls.pending) {
            if let ShareConsumerRequestKind::Session { acks, .. } = pending {
                self.complete_acks(now_ms, acks, |_| ShareAckOutcome::Unknown);
            }
        }
        self.ack_results
    }

    /// Releases its records, and leaves the group.
    pub fn leave(&mut self) {
        if self.leaving == ShareLeaveState::Staying {
            self.leaving = ShareLeaveState::InProgress;
        }
    }

    /// Whether it has left.
    pub fn has_left(&self) -> bool {
        self.leaving == ShareLeaveState::Left
    }

    fn send_request(
        &mut self,
        output: &mut ClientStateMachineOutput,
        to: DestinationBroker,
        request: Request,
        pending: ShareConsumerRequestKind,
    ) {
        let waits_ms = match &request {
            Request::ShareFetch(_) => u64::from(self.max_wait_ms()),
            _ => 0,
        };
        let timeout_ms = self.options.request_timeout_ms + waits_ms;
        self.calls.send(output, to, request, timeout_ms, Some(pending));
    }

    fn find_coordinator(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        if self.coordinator.is_some()
            || self.calls.any(|pending| matches!(pending, ShareConsumerRequestKind::Coordinator))
        {
            return;
        }
        if now_ms < self.not_before_ms {
            output.wake_at(self.not_before_ms);
            return;
        }
        let request = find_coordinator_request(GROUP_KEY, &self.options.group);
        self.send_request(
            output,
            DestinationBroker::Any,
            Request::FindCoordinator(request),
            ShareConsumerRequestKind::Coordinator,
        );
    }

    fn refresh_metadata(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        let Some(at_ms) = self.metadata_at_ms else { return };
        if self.calls.any(|pending| matches!(pending, ShareConsumerRequestKind::Metadata)) {
            return;
        }
        if now_ms < at_ms {
            output.wake_at(at_ms);
            return;
        }
        self.metadata_at_ms = None;
        let request = ClientMetadataCache::build_request(Some(&self.options.topics), false);
        self.send_request(
            output,
            DestinationBroker::Any,
            request,
            ShareConsumerRequestKind::Metadata,
        );
    }

    /// Sends a ShareGroupHeartbeat if one is due. A member that leaves sends its last one after its
    /// sessions have ended.
    fn send_heartbeat(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        let Some(coordinator) = self.coordinator else { return };
        if self.calls.any(|pending| matches!(pending, ShareConsumerRequestKind::Heartbeat { .. })) {
            return;
        }

        let is_last = self.leaving == ShareLeaveState::InProgress;
        if is_last && self.epoch == 0 {
            self.leaving = ShareLeaveState::Left;
            return;
        }
        // First it releases its records.
        let at_ms = if is_last { self.not_before_ms } else { self.heartbeat_at_ms };
        if is_last && !self.sessions.is_empty() {
            return;
        }
        if now_ms < at_ms {
            output.wake_at(at_ms);
            return;
        }

        let topics = || self.options.topics.iter().map(|name| to_topic_name(name)).collect();
        let epoch = if is_last { FINAL_EPOCH } else { self.epoch };
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(self.wire_group_id())
            .with_member_id(StrBytes::from_string(self.options.member_id.clone()))
            .with_member_epoch(epoch)
            .with_subscribed_topic_names(
                (epoch == 0 || (epoch > 0 && !self.has_heartbeat_response)).then(topics),
            );
        let to = DestinationBroker::Coordinator(coordinator);
        self.send_request(
            output,
            to,
            Request::ShareGroupHeartbeat(request),
            ShareConsumerRequestKind::Heartbeat { epoch, requested_ms: now_ms },
        );
    }

    fn wire_group_id(&self) -> GroupId {
        GroupId(StrBytes::from_string(self.options.group.clone()))
    }

    /// The partitions that it reads from each broker, for known leaders.
    fn partitions_by_leader(&self) -> BTreeMap<BrokerId, BTreeSet<TopicPartition>> {
        let mut by_leader: BTreeMap<BrokerId, BTreeSet<TopicPartition>> = BTreeMap::new();
        for (topic, number) in self.assigned.difference(&self.finished) {
            let Some(name) = self.metadata.topic_name_by_id(*topic) else { continue };
            let partition = TopicPartition::new(name, *number);
            if let Some(leader) = self.metadata.leader(&partition) {
                by_leader.entry(leader).or_default().insert(partition);
            }
        }
        by_leader
    }

    /// Whether some unfinished partitions have no leader, or an unknown one.
    fn lacks_leaders(&self, by_leader: &BTreeMap<BrokerId, BTreeSet<TopicPartition>>) -> bool {
        let unfinished_count = self.assigned.difference(&self.finished).count();
        by_leader.values().map(BTreeSet::len).sum::<usize>() < unfinished_count
    }

    /// Fetches from each leader, and acknowledges its records.
    fn poll_sessions(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        let mut by_leader = self.partitions_by_leader();
        if self.lacks_leaders(&by_leader) {
            self.metadata_at_ms.get_or_insert(now_ms + RETRY_BACKOFF_MS);
        }
        let turn = self.leader_in_turn(now_ms, output, &by_leader);
        for broker in self.sessions.keys().copied().collect::<Vec<_>>() {
            by_leader.entry(broker).or_default();
        }

        for (broker, assigned) in by_leader {
            let is_last = self.leaving == ShareLeaveState::InProgress || assigned.is_empty();
            if is_last
                && self
                    .sessions
                    .get(&broker)
                    .is_none_or(|session| session.epoch == 0 && !session.is_in_flight)
            {
                self.end_session(now_ms, broker);
                continue;
            }

            if !self.sessions.contains_key(&broker) {
                let session = self.new_session();
                self.sessions.insert(broker, session);
            }
            let session = &self.sessions[&broker];
            if session.is_in_flight {
                continue;
            }
            if now_ms < session.not_before_ms {
                output.wake_at(session.not_before_ms);
                continue;
            }

            let number = session.number;
            if !is_last && self.renew_locks_if_due(now_ms, output, broker) {
                continue;
            }

            let (acks, others): (Vec<PendingShareAck>, Vec<PendingShareAck>) =
                std::mem::take(&mut self.pending_acks)
                    .into_iter()
                    .partition(|(range, _)| range.session == number);
            self.pending_acks = others;
            let awaits_turn = self.turns.is_some() && turn != Some(broker);
            if is_last || self.is_fetch_paused || awaits_turn {
                if is_last || !acks.is_empty() {
                    self.send_acknowledge(now_ms, output, broker, acks, is_last);
                }
            } else {
                if acks.is_empty() {
                    self.restart_session_if_unserved(broker, &assigned);
                }
                self.send_fetch(now_ms, output, broker, acks, assigned);
            }
        }
    }

    /// Begins a session anew if its responses stay empty and have not had every partition. Only the
    /// first response of a session has the partitions without records.
    fn restart_session_if_unserved(
        &mut self,
        broker: BrokerId,
        assigned: &BTreeSet<TopicPartition>,
    ) {
        let Some(session) = self.sessions.get_mut(&broker) else { return };
        session.served.retain(|partition| assigned.contains(partition));

        if self.confirms_end
            && session.empty_responses >= EMPTY_RESPONSES_MAX
            && session.served.len() < assigned.len()
            && self.unacknowledged.iter().all(|range| range.session != session.number)
        {
            session.epoch = 0;
            session.known.clear();
        }
    }

    /// Sends acknowledgements without fetching.
    fn send_acknowledge(
        &mut self,
        now_ms: u64,
        output: &mut ClientStateMachineOutput,
        broker: BrokerId,
        acks: Vec<PendingShareAck>,
        is_last: bool,
    ) {
        let mut topics: BTreeMap<Uuid, BTreeMap<i32, Vec<acknowledge::AcknowledgementBatch>>> =
            BTreeMap::new();
        for (range, ack_type) in &acks {
            let batch = acknowledge::AcknowledgementBatch::default()
                .with_first_offset(range.first)
                .with_last_offset(range.last)
                .with_acknowledge_types(vec![*ack_type as i8]);
            topics
                .entry(range.topic_id)
                .or_default()
                .entry(range.partition.partition)
                .or_default()
                .push(batch);
        }

        let session = self.sessions.get_mut(&broker).expect("a session that has begun");
        session.is_in_flight = true;
        let number = session.number;
        let epoch = if is_last { FINAL_EPOCH } else { session.epoch };
        if is_last {
            // The leader releases records that are not acknowledged.
            self.drop_session_records(number);
        }

        let mut request = ShareAcknowledgeRequest::default()
            .with_group_id(Some(self.wire_group_id()))
            .with_member_id(Some(StrBytes::from_string(self.options.member_id.clone())))
            .with_share_session_epoch(epoch)
            .with_topics(
                topics
                    .into_iter()
                    .map(|(id, partitions)| {
                        let partitions = partitions
                            .into_iter()
                            .map(|(number, mut batches)| {
                                batches.sort_by_key(|batch| batch.first_offset);
                                acknowledge::AcknowledgePartition::default()
                                    .with_partition_index(number)
                                    .with_acknowledgement_batches(batches)
                            })
                            .collect();
                        acknowledge::AcknowledgeTopic::default()
                            .with_topic_id(id)
                            .with_partitions(partitions)
                    })
                    .collect(),
            );
        request.is_renew_ack = renewal::is_renewal(&acks);

        let pending = ShareConsumerRequestKind::Session {
            broker,
            session: number,
            acks,
            requested_ms: now_ms,
            max_wait_ms: 0,
            ends: is_last,
        };
        self.send_request(
            output,
            DestinationBroker::Broker(broker),
            Request::ShareAcknowledge(request),
            pending,
        );
    }

    /// Fetches records, with acknowledgements of others.
    fn send_fetch(
        &mut self,
        now_ms: u64,
        output: &mut ClientStateMachineOutput,
        broker: BrokerId,
        acks: Vec<PendingShareAck>,
        assigned: BTreeSet<TopicPartition>,
    ) {
        let id_of = |partition: &TopicPartition| {
            self.metadata.topic_id(&partition.topic).unwrap_or_default()
        };

        let session = &self.sessions[&broker];
        let mut topics: BTreeMap<Uuid, BTreeMap<i32, Vec<fetch::AcknowledgementBatch>>> =
            BTreeMap::new();
        for partition in assigned.difference(&session.known) {
            topics.entry(id_of(partition)).or_default().entry(partition.partition).or_default();
        }
        for (range, ack_type) in &acks {
            let batch = fetch::AcknowledgementBatch::default()
                .with_first_offset(range.first)
                .with_last_offset(range.last)
                .with_acknowledge_types(vec![*ack_type as i8]);
            topics
                .entry(range.topic_id)
                .or_default()
                .entry(range.partition.partition)
                .or_default()
                .push(batch);
        }
        let partition = |(number, mut batches): (i32, Vec<fetch::AcknowledgementBatch>)| {
            batches.sort_by_key(|batch| batch.first_offset);
            fetch::FetchPartition::default()
                .with_partition_index(number)
                .with_acknowledgement_batches(batches)
        };

        let forgotten = session.known.difference(&assigned).map(|partition| {
            fetch::ForgottenTopic::default()
                .with_topic_id(id_of(partition))
                .with_partitions(vec![partition.partition])
        });
        let max_wait_ms = self.max_wait_ms();
        let mut request = ShareFetchRequest::default()
            .with_group_id(Some(self.wire_group_id()))
            .with_member_id(Some(StrBytes::from_string(self.options.member_id.clone())))
            .with_share_session_epoch(session.epoch)
            .with_max_wait_ms(i32::try_from(max_wait_ms).unwrap_or(i32::MAX))
            .with_min_bytes(MIN_BYTES)
            .with_max_bytes(MAX_BYTES)
            .with_max_records(self.options.max_records)
            .with_batch_size(self.options.max_records)
            .with_topics(
                topics
                    .into_iter()
                    .map(|(id, partitions)| {
                        let partitions = partitions.into_iter().map(partition).collect();
                        fetch::FetchTopic::default().with_topic_id(id).with_partitions(partitions)
                    })
                    .collect(),
            )
            .with_forgotten_topics_data(forgotten.collect());
        if self.renews_locks || self.turns.is_some() {
            // Version 1 leaves it out.
            request.share_acquire_mode = RECORD_LIMIT_MODE;
        }

        let session = self.sessions.get_mut(&broker).expect("just seen");
        session.is_in_flight = true;
        if !assigned.is_subset(&session.known) {
            session.empty_responses = 0;
        }
        session.known = assigned;
        let pending = ShareConsumerRequestKind::Session {
            broker,
            session: session.number,
            acks,
            requested_ms: now_ms,
            max_wait_ms,
            ends: false,
        };
        self.send_request(
            output,
            DestinationBroker::Broker(broker),
            Request::ShareFetch(request),
            pending,
        );
    }

    fn new_session(&mut self) -> ShareConsumerSession {
        self.last_session += 1;
        ShareConsumerSession { number: self.last_session, ..ShareConsumerSession::default() }
    }

    /// Drops all records of a session.
    fn drop_session_records(&mut self, session: u64) {
        self.unacknowledged.retain(|range| range.session != session);
        let unacknowledged = &self.unacknowledged;
        let records = &mut self.records;
        let is_in = |range: &AcquiredOffsetRange, one: &ConsumerRecord| {
            range.partition == one.partition
                && (range.first..=range.last).contains(&one.record.offset)
        };
        records.retain(|one| unacknowledged.iter().any(|range| is_in(range, one)));
    }

    /// The records of an ended session are no longer its own.
    fn end_session(&mut self, now_ms: u64, broker: BrokerId) {
        let Some(ShareConsumerSession { number, .. }) = self.sessions.remove(&broker) else {
            return;
        };
        self.drop_session_records(number);
        let (invalidated, others): (Vec<PendingShareAck>, Vec<PendingShareAck>) =
            std::mem::take(&mut self.pending_acks)
                .into_iter()
                .partition(|(range, _)| range.session == number);
        self.pending_acks = others;
        self.complete_acks(now_ms, invalidated, |_| ShareAckOutcome::Invalid);
    }

    fn complete_acks(
        &mut self,
        now_ms: u64,
        acks: Vec<PendingShareAck>,
        outcome: impl Fn(&AcquiredOffsetRange) -> ShareAckOutcome,
    ) {
        for (acquired, ack_type) in acks {
            if ack_type == AcknowledgeType::Renew {
                continue;
            }

            let outcome = match outcome(&acquired) {
                // After the lock's expiry, Kafka also confirms records that other members have
                // finished.
                ShareAckOutcome::Stored if now_ms >= acquired.locked_until_ms => {
                    ShareAckOutcome::Unknown
                }
                outcome => outcome,
            };
            self.ack_results.push(CompletedShareAck {
                range: acquired,
                ack_type,
                outcome,
                at_ms: now_ms,
            });
        }
    }

    /// Handles the response to the heartbeat that was sent with `epoch`; `None` if it failed.
    fn on_heartbeat_response(
        &mut self,
        now_ms: u64,
        epoch: i32,
        response: Option<ShareGroupHeartbeatResponse>,
    ) {
        self.has_heartbeat_response =
            response.as_ref().is_some_and(|response| response.error_code == 0);

        let Some(response) = response else {
            self.coordinator = None;
            self.not_before_ms = now_ms + RETRY_BACKOFF_MS;
            return;
        };

        self.heartbeat_at_ms = now_ms + RETRY_BACKOFF_MS;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::CoordinatorLoadInProgress => self.not_before_ms = now_ms + RETRY_BACKOFF_MS,
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable => {
                self.coordinator = None;
                self.not_before_ms = now_ms + RETRY_BACKOFF_MS;
            }
            _ if epoch == FINAL_EPOCH => self.leaving = ShareLeaveState::Left,
            ErrorCode::None => {
                self.epoch = response.member_epoch;
                let interval_ms = u64::try_from(response.heartbeat_interval_ms).unwrap_or(0);
                self.heartbeat_at_ms = now_ms + interval_ms.max(RETRY_BACKOFF_MS);
                self.second_heartbeat_at_ms.get_or_insert(self.heartbeat_at_ms);
                if let Some(assignment) = response.assignment {
                    let topics = assignment.topic_partitions.into_iter();
                    let ids = topics.flat_map(|topic| {
                        topic.partitions.into_iter().map(move |id| (topic.topic_id, id))
                    });
                    self.assigned = ids.collect();
                }
            }
            // The member was removed from the group.
            ErrorCode::UnknownMemberId
            | ErrorCode::FencedMemberEpoch
            | ErrorCode::GroupIdNotFound => {
                self.epoch = 0;
                self.assigned.clear();
            }
            error => self
                .errors
                .push(ConsumerError::other(format!("{error} at a heartbeat in epoch {epoch}"))),
        }
    }
}

/// Whether `range` is all of a delivery, or a part of it.
fn is_part_of(range: &AcquiredOffsetRange, unacknowledged: &AcquiredOffsetRange) -> bool {
    (unacknowledged.session, unacknowledged.requested_ms) == (range.session, range.requested_ms)
        && unacknowledged.partition == range.partition
        && unacknowledged.first <= range.first
        && range.last <= unacknowledged.last
}

impl Client for ShareConsumer {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let mut output = ClientStateMachineOutput {
            addresses: std::mem::take(&mut self.addresses),
            ..ClientStateMachineOutput::default()
        };
        if self.has_left() {
            return output;
        }
        self.find_coordinator(now_ms, &mut output);
        self.request_isolation_level(&mut output);
        self.poll_sessions(now_ms, &mut output);
        self.refresh_backlog(now_ms, &mut output);
        self.refresh_metadata(now_ms, &mut output);
        self.send_heartbeat(now_ms, &mut output);
        output
    }

    fn on_api_versions(&mut self, broker: BrokerId, versions: &BTreeMap<i16, (i16, i16)>) {
        self.note_renewal_support(broker, versions);
    }

    /// Applies the response to the request `call`, or prepares a retry after its failure.
    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        let Some(pending) = self.calls.pending.remove(&call) else { return };
        let response = match result {
            ClientRequestResult::Response(response) => Some(*response),
            ClientRequestResult::Failed(_) => None,
        };

        match pending {
            ShareConsumerRequestKind::Coordinator => {
                self.not_before_ms = now_ms + RETRY_BACKOFF_MS;
                let Some(Response::FindCoordinator(response)) = response else { return };
                let found = response.coordinators.into_iter().find(|found| found.error_code == 0);
                if let Some(found) = found {
                    let broker = BrokerId(found.node_id.0);
                    self.addresses.push((
                        broker,
                        found.host.to_string(),
                        u16::try_from(found.port).unwrap_or(0),
                    ));
                    self.coordinator = Some(broker);
                    self.not_before_ms = now_ms;
                }
            }
            ShareConsumerRequestKind::Metadata => match response {
                Some(response) => {
                    let addresses = self.metadata.update(&response);
                    self.addresses.extend(addresses);
                }
                None => self.metadata_at_ms = Some(now_ms + RETRY_BACKOFF_MS),
            },
            ShareConsumerRequestKind::Backlog(query) => {
                self.on_backlog_response(now_ms, query, response)
            }
            ShareConsumerRequestKind::Heartbeat { epoch, requested_ms } => {
                let response = match response {
                    Some(Response::ShareGroupHeartbeat(response)) => Some(response),
                    _ => None,
                };
                if response.is_some() {
                    let took_ms = u32::try_from(now_ms - requested_ms).unwrap_or(u32::MAX);
                    let shortest_ms = self.round_trip_ms.unwrap_or(ROUND_TRIP_MAX_MS);
                    self.round_trip_ms = Some(shortest_ms.min(took_ms));
                }
                self.on_heartbeat_response(now_ms, epoch, response);
            }
            pending @ ShareConsumerRequestKind::Session { .. } => {
                self.on_session_response(now_ms, pending, response)
            }
        }
    }
}
