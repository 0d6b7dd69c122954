//! The guarantees of share groups (KIP-932) for their members. OneMemberPerRecord: while a member
//! certainly holds a record, the same leader delivers it to no other member. AcceptedOnce: an
//! accepted record is not delivered again by the current leader, no other member accepts it, and at
//! the end every record from the first one with a stored acknowledgement on is accepted.
//!
//! A deposed leader that does not know it can deliver records that other members hold, so only
//! deliveries of the leader in the newest metadata count. An acknowledgement without a response may
//! or may not be stored, and so may one of records that the leader delivered in an earlier epoch.

use crate::check::{CommittedBatchHistory, InvariantViolation};
use crate::clients::{SimClient, SimClientId, SimShareMember};
use crate::world::{SimStepOutcome, World};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::share::{AcknowledgeType, AcquiredOffsetRange, ShareAckOutcome};
use kafkarium_engine::observe::{BrokerSnapshotScope, ReplicaRole};
use kafkarium_protocol::ids::{BrokerId, ConnectionId, PartitionId, TopicId};
use std::collections::{BTreeMap, BTreeSet};

/// One record, one member.
const ONE_MEMBER: &str = "OneMemberPerRecord";
/// One record, one acceptance.
const ACCEPTED_ONCE: &str = "AcceptedOnce";
/// The rules that only share groups can break.
pub(crate) const RULES: [&str; 2] = [ONE_MEMBER, ACCEPTED_ONCE];

/// A broker's leadership, in one epoch and one start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct SimShareLeaderTerm {
    incarnation: u32,
    leader_epoch: i32,
    since_ms: u64,
}

/// The state of a partition's records.
#[derive(Debug, Clone, Default)]
struct ShareAcceptedOffsets {
    /// The first with an acknowledgement that is certainly stored. Before that a new leader, or a
    /// coordinator that initializes the partition again, begins at the log's end, as Kafka's do
    /// with `share.auto.offset.reset=latest`.
    first: Option<i64>,
    /// When each acceptance became known, in milliseconds.
    accepted: BTreeMap<i64, u64>,
    /// Those that may be accepted.
    unknown: BTreeSet<i64>,
}

/// Checks that a record of a share group is held by one member at a time and accepted once.
#[derive(Debug, Clone, Default)]
pub(crate) struct ShareGroupChecker {
    /// How many deliveries and acknowledgements were checked.
    checked: BTreeMap<SimClientId, (usize, usize)>,
    partitions: BTreeMap<(String, TopicPartition), ShareAcceptedOffsets>,
    terms: BTreeMap<(BrokerId, PartitionId), SimShareLeaderTerm>,
    /// The highest epoch that a leader has had. When the brokers that know of it are down, the
    /// newest metadata lacks it.
    epochs: BTreeMap<PartitionId, i32>,
    /// The connection that each session of a member is on.
    connections: BTreeMap<(SimClientId, BrokerId, u64), ConnectionId>,
}

fn partition_id(delivery: &AcquiredOffsetRange) -> PartitionId {
    PartitionId::new(TopicId(delivery.topic_id), delivery.partition.partition)
}

impl ShareGroupChecker {
    /// Records the leaders of the partitions that share groups read.
    pub(super) fn track_leaders(&mut self, world: &World, outcome: &SimStepOutcome) {
        let Some(id) = outcome.stepped else { return };
        if self.terms.is_empty() {
            return;
        }

        let partition_ids: BTreeSet<PartitionId> =
            self.terms.keys().map(|(_, partition)| *partition).collect();
        for partition in partition_ids {
            self.record_leader_term(world, id, partition);
        }
    }

    /// Notes since when a broker leads a partition in its present epoch and process, or that it
    /// does not lead it.
    fn record_leader_term(&mut self, world: &World, id: BrokerId, partition: PartitionId) {
        let node = &world.nodes[&id];
        let scope = BrokerSnapshotScope {
            partitions: Some(vec![partition]),
            ..BrokerSnapshotScope::default()
        };
        let replica =
            node.broker.as_ref().and_then(|broker| broker.replica_manager().snapshot(&scope).pop());
        let Some(replica) = replica.filter(|replica| replica.role == ReplicaRole::Leader) else {
            self.terms.remove(&(id, partition));
            return;
        };

        let leader_epoch = replica.leader_epoch;
        let highest = self.epochs.entry(partition).or_insert(leader_epoch);
        *highest = leader_epoch.max(*highest);

        let term = SimShareLeaderTerm {
            incarnation: node.incarnation,
            leader_epoch,
            since_ms: world.now.as_millis(),
        };
        let known = self.terms.entry((id, partition)).or_insert(term);
        if known.incarnation != term.incarnation || known.leader_epoch != term.leader_epoch {
            *known = term;
        }
    }

    /// Whether the broker that delivered records has led since before the fetch, and is still the
    /// leader.
    fn is_from_current_leader(&self, world: &World, delivery: &AcquiredOffsetRange) -> bool {
        let partition_key = partition_id(delivery);
        let newest = world
            .newest_image()
            .and_then(|image| Some(image.partition(partition_key)?.leader_epoch));
        let term = self.terms.get(&(delivery.broker, partition_key));
        let newest = newest.max(self.epochs.get(&partition_key).copied());
        term.is_some_and(|term| {
            term.since_ms < delivery.requested_ms && Some(term.leader_epoch) == newest
        })
    }

    /// Checks a member's new deliveries and acknowledgements.
    pub(super) fn check_member(
        &mut self,
        world: &World,
        client: &SimClient,
    ) -> Result<(), InvariantViolation> {
        let Some(member) = client.as_share_member() else { return Ok(()) };
        let (delivered_count, settled_count) =
            self.checked.get(&client.id()).copied().unwrap_or_default();
        for delivery in &member.delivered[delivered_count..] {
            self.check_delivery(world, client, member, delivery)?;
        }

        for settled in &member.ack_results[settled_count..] {
            let delivery = &settled.range;
            // In a new epoch a leader does not know the holders, and confirms records that another
            // member finished.
            let is_sure = self.is_from_current_leader(world, delivery);
            let key = (member.config.group.clone(), delivery.partition.clone());
            let records = self.partitions.entry(key).or_default();
            if is_sure && settled.outcome == ShareAckOutcome::Stored {
                records.first =
                    Some(records.first.map_or(delivery.first, |first| first.min(delivery.first)));
            }

            if settled.ack_type != AcknowledgeType::Accept {
                continue;
            }
            for offset in delivery.first..=delivery.last {
                let is_again = match settled.outcome {
                    ShareAckOutcome::Stored if is_sure => {
                        records.accepted.insert(offset, settled.at_ms).is_some()
                    }
                    ShareAckOutcome::Stored | ShareAckOutcome::Unknown => {
                        records.unknown.insert(offset);
                        false
                    }
                    ShareAckOutcome::Invalid => false,
                };
                if is_again {
                    let what = format!(
                        "the record at {offset} of {} is accepted twice",
                        delivery.partition
                    );
                    return Err(InvariantViolation::new(ACCEPTED_ONCE, what));
                }
            }
        }

        self.checked.insert(client.id(), (member.delivered.len(), member.ack_results.len()));
        Ok(())
    }

    /// Checks that the present leader has delivered no record that was accepted before the fetch,
    /// or that a member still holds.
    fn check_delivery(
        &mut self,
        world: &World,
        client: &SimClient,
        member: &SimShareMember,
        delivery: &AcquiredOffsetRange,
    ) -> Result<(), InvariantViolation> {
        let partition_key = partition_id(delivery);
        if !self.terms.contains_key(&(delivery.broker, partition_key)) {
            self.record_leader_term(world, delivery.broker, partition_key);
        }
        if let Some(connection) = client.connections.main_connection(delivery.broker) {
            self.connections
                .entry((client.id(), delivery.broker, delivery.session))
                .or_insert(connection.id);
        }

        if !self.is_from_current_leader(world, delivery) {
            return Ok(());
        }

        let key = (member.config.group.clone(), delivery.partition.clone());
        let records = self.partitions.entry(key).or_default();
        let mut accepted = records.accepted.range(delivery.first..=delivery.last);
        let again =
            accepted.find(|(_, at_ms)| **at_ms < delivery.requested_ms).map(|(offset, _)| *offset);
        if let Some(offset) = again {
            let what = format!(
                "the record at {offset} of {} is given out although it was accepted",
                delivery.partition
            );
            return Err(InvariantViolation::new(ACCEPTED_ONCE, what));
        }

        self.check_not_held(world, client, member, delivery)
    }

    /// Checks that no member of the group, this one included, certainly holds one of the delivered
    /// records from another fetch.
    fn check_not_held(
        &self,
        world: &World,
        client: &SimClient,
        member: &SimShareMember,
        delivery: &AcquiredOffsetRange,
    ) -> Result<(), InvariantViolation> {
        let now_ms = world.now.as_millis();
        let others = std::iter::once(client)
            .chain(world.clients.values().filter(|other| other.id() != client.id()));
        for other in others {
            let Some(theirs) =
                other.as_share_member().filter(|theirs| theirs.config.group == member.config.group)
            else {
                continue;
            };

            let conflicts = |held: &&AcquiredOffsetRange| {
                let is_same = (other.id(), held.session, held.requested_ms)
                    == (client.id(), delivery.session, delivery.requested_ms);
                !is_same
                    && (held.partition == delivery.partition && held.broker == delivery.broker)
                    && held.first <= delivery.last
                    && delivery.first <= held.last
                    && now_ms < held.locked_until_ms
                    && self.is_session_open(world, other, held)
                    && self.is_from_current_leader(world, held)
            };
            if let Some(held) = theirs.unacknowledged_ranges().iter().find(conflicts) {
                let partition = &delivery.partition;
                let id = other.id().0;
                let first = held.first;
                let last = held.last;
                let what = format!(
                    "client {id} has {first} to {last} of {partition}, and client {} too",
                    client.id().0
                );
                return Err(InvariantViolation::new(ONE_MEMBER, what));
            }
        }
        Ok(())
    }

    /// Whether the session in which a member received records continues: its end releases them. A
    /// late request from an earlier connection can end it, without the member's knowledge.
    fn is_session_open(
        &self,
        world: &World,
        client: &SimClient,
        held: &AcquiredOffsetRange,
    ) -> bool {
        let then = self.connections.get(&(client.id(), held.broker, held.session));
        let now = client.connections.main_connection(held.broker);
        let node = &world.nodes[&held.broker];
        let has_session =
            |id| node.broker.as_ref().is_some_and(|broker| broker.has_share_session(id));
        now.is_some_and(|now| {
            Some(&now.id) == then && now.incarnation == node.incarnation && has_session(now.id)
        })
    }

    /// Checks that every record from the first stored acknowledgement on may have been accepted. It
    /// runs after healing, when every group is done.
    pub(super) fn check_final(
        &self,
        history: &CommittedBatchHistory,
    ) -> Result<(), InvariantViolation> {
        for ((group, partition), records) in &self.partitions {
            let Some(first) = records.first else { continue };
            let topics: BTreeSet<TopicId> = history.topic_ids_by_name(&partition.topic).collect();
            let is_named = |id: &PartitionId| {
                topics.contains(&id.topic) && id.partition == partition.partition
            };

            for (_, batches) in history.partitions().filter(|(id, _)| is_named(id)) {
                let offsets = batches
                    .iter()
                    .flat_map(|batch| batch.header.base_offset..batch.header.next_offset());
                let is_done = |offset: &i64| {
                    records.accepted.contains_key(offset) || records.unknown.contains(offset)
                };
                if let Some(offset) =
                    offsets.filter(|offset| *offset >= first).find(|offset| !is_done(offset))
                {
                    let what = format!(
                        "no member of {group} ever accepted the record at {offset} of {partition}"
                    );
                    return Err(InvariantViolation::new(ACCEPTED_ONCE, what));
                }
            }
        }
        Ok(())
    }
}
