//! The replicas that reassignments add and remove.
//!
//! The metadata has a partition's replicas and its ISR, and only the controller's list says which
//! replicas are being added. The two responses are from different moments, so either one alone
//! would show a new replica as out of sync at the start and at the end of a move.
//!
//! Invariant: without a list, every replica outside the ISR is out of sync, unless an earlier list
//! has named it.

use super::{METADATA_DELAY_MS, PolledClusterState, cluster_describe_acl, to_broker_ids};
use kafka_protocol::messages::ListPartitionReassignmentsResponse;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::AttachedClusterDataKind;
use std::collections::{BTreeMap, BTreeSet};

/// How long the first view waits for the first list, in milliseconds.
const FIRST_LIST_TIMEOUT_MS: u64 = 2_000;

/// A change of a partition's replicas that is newer than the last list.
#[derive(Debug)]
struct ReplicaChange {
    /// When the metadata has shown it, in milliseconds.
    seen_ms: u64,
    /// The replicas that count as being added, although no list has named them.
    assumed: Vec<BrokerId>,
}

/// The partitions of which the metadata and the list of reassignments do not agree yet.
#[derive(Debug, Default)]
pub(super) struct UnconfirmedReassignments {
    changes: BTreeMap<PartitionId, ReplicaChange>,
    /// The moves that the list omits and that the metadata still shows, each with the time at which
    /// every broker knows of its end, in milliseconds.
    ended_ms: BTreeMap<PartitionId, u64>,
    /// The same time for moves that have ended before the first list, while the metadata has a
    /// replica that may belong to one.
    first_check_ms: Option<u64>,
    /// Until when the first list is awaited, because the first metadata has such a replica.
    first_list_timeout_ms: Option<u64>,
}

/// Ends a partition's move if its replicas and its ISR show that the move is over.
pub(super) fn end_finished_reassignment(state: &mut PartitionState) {
    let mut moved = state.adding.iter().chain(&state.removing);
    let has_left = moved.any(|broker| !state.replicas.contains(broker));
    let is_complete =
        state.removing.is_empty() && state.adding.iter().all(|broker| state.isr.contains(broker));
    if has_left || is_complete {
        end_reassignment(state);
    }
}

fn end_reassignment(state: &mut PartitionState) {
    state.adding.clear();
    state.removing.clear();
}

impl PolledClusterState {
    /// Whether a replica is outside the ISR although its broker is alive, as a new replica is.
    fn may_be_new_replica(&self, state: &PartitionState, broker: BrokerId) -> bool {
        !state.isr.contains(&broker) && self.is_listed(broker)
    }

    /// Whether a partition is under-replicated, and a move would explain that.
    fn may_have_unlisted_move(&self) -> bool {
        self.image.partitions().any(|(.., state)| {
            state.is_under_replicated()
                && state.replicas.iter().any(|broker| self.may_be_new_replica(state, *broker))
        })
    }

    /// The replicas of a partition that only a move can have added; `None`: it has the same
    /// replicas as `before`.
    fn added_replicas(
        &self,
        before: Option<&PartitionState>,
        after: &PartitionState,
        returned: &BTreeSet<BrokerId>,
    ) -> Option<Vec<BrokerId>> {
        if before.is_some_and(|before| before.replicas == after.replicas) {
            return None;
        }

        let was_silent = |id: &BrokerId| self.silent_brokers.contains(id) || returned.contains(id);
        let is_added = |broker: &BrokerId| match before {
            // A new target can keep a replica that the former one was adding.
            Some(before) => !before.replicas.contains(broker) || before.adding.contains(broker),
            // An outage explains the small ISR of a new partition, also one that is just over.
            None if after.replicas.iter().any(was_silent) => false,
            None => self.may_be_new_replica(after, *broker),
        };
        Some(after.replicas.iter().copied().filter(is_added).collect())
    }

    /// Notes whether the first metadata needs a list to be understood.
    pub(crate) fn expect_first_reassignments(&mut self, now_ms: u64) {
        self.unconfirmed.first_list_timeout_ms =
            self.may_have_unlisted_move().then_some(now_ms + FIRST_LIST_TIMEOUT_MS);
    }

    /// Whether a view would show a replica as out of sync that the first list may still explain.
    pub(crate) fn awaits_first_reassignments(&self, now_ms: u64) -> bool {
        self.unconfirmed.first_list_timeout_ms.is_some_and(|timeout_ms| now_ms < timeout_ms)
            && self.reassignment_count.is_none()
            && !self.unavailable.contains_key(&AttachedClusterDataKind::Reassignments)
            && !self.lacks_controller()
    }

    /// Counts the replicas that the metadata has gained since `before` as being added, until the
    /// next list. `returned` has the brokers that have answered again since then.
    pub(crate) fn assume_reassignments(
        &mut self,
        now_ms: u64,
        before: &MetadataImage,
        returned: &BTreeSet<BrokerId>,
    ) {
        let mut started = Vec::new();
        for id in MetadataImage::diff(before, &self.image).partitions {
            let Some(state) = self.image.partition(id) else { continue };
            let Some(mut added) = self.added_replicas(before.partition(id), state, returned) else {
                continue;
            };

            if added.iter().all(|broker| state.isr.contains(broker)) {
                added.clear();
            }
            added.retain(|broker| !state.adding.contains(broker));

            self.unconfirmed.ended_ms.remove(&id);
            let unchecked = ReplicaChange { seen_ms: now_ms, assumed: Vec::new() };
            let change = self.unconfirmed.changes.entry(id).or_insert(unchecked);
            change.seen_ms = now_ms;
            change.assumed.extend(&added);
            started.push((id, added));
        }

        self.update_partitions(started, |state, added| state.adding.extend(added));
    }

    /// Takes back what [`Self::assume_reassignments`] has assumed, because no list is to be
    /// expected.
    pub(crate) fn drop_assumed_reassignments(&mut self) {
        let changes = std::mem::take(&mut self.unconfirmed.changes);
        let assumed = changes.into_iter().map(|(id, change)| (id, change.assumed)).collect();
        self.update_partitions(assumed, |state, assumed: Vec<BrokerId>| {
            state.adding.retain(|broker| !assumed.contains(broker));
        });
    }

    /// Stores the reassignments in progress, from a request that was sent at `sent_ms`.
    pub(crate) fn on_reassignments(
        &mut self,
        sent_ms: u64,
        now_ms: u64,
        response: &ListPartitionReassignmentsResponse,
    ) {
        if !self.check_success_with_acl(
            AttachedClusterDataKind::Reassignments,
            response.error_code,
            cluster_describe_acl,
            "Describe on the cluster shows them",
        ) {
            self.drop_assumed_reassignments();
            return;
        }
        self.mark_data_available(AttachedClusterDataKind::Reassignments);

        let mut moves: BTreeMap<PartitionId, (Vec<BrokerId>, Vec<BrokerId>)> = BTreeMap::new();
        for topic in &response.topics {
            for reported in &topic.partitions {
                if let Some(id) = self.partition_id(topic.name.0.as_str(), reported.partition_index)
                {
                    let adding = to_broker_ids(&reported.adding_replicas);
                    let removing = to_broker_ids(&reported.removing_replicas);
                    moves.insert(id, (adding, removing));
                }
            }
        }
        let is_first = self.reassignment_count.replace(moves.len()).is_none();

        // The response says nothing about a change that was seen after its request.
        let UnconfirmedReassignments { changes, ended_ms, .. } = &mut self.unconfirmed;
        changes.retain(|_, change| change.seen_ms > sent_ms);
        moves.retain(|id, _| !changes.contains_key(id));

        // A move that it omits has ended, and only the metadata shows with which replicas.
        let known_ms = now_ms + METADATA_DELAY_MS;
        ended_ms.retain(|id, _| !moves.contains_key(id));
        for (id, _, state) in self.image.partitions() {
            if state.is_reassigning() && !moves.contains_key(&id) && !changes.contains_key(&id) {
                ended_ms.entry(id).or_insert(known_ms);
            }
        }

        self.update_partitions(moves.into_iter().collect(), |state, (adding, removing)| {
            state.adding = adding;
            state.removing = removing;
        });
        if is_first && self.may_have_unlisted_move() {
            self.unconfirmed.first_check_ms = Some(known_ms);
        }
    }

    /// Ends the moves that the list has omitted for so long that the metadata of `now_ms`, which
    /// has all topics, includes their result.
    pub(crate) fn confirm_ended_reassignments(&mut self, now_ms: u64) {
        let ended = self.unconfirmed.ended_ms.iter().filter(|(_, known_ms)| **known_ms <= now_ms);
        let ended = ended.map(|(id, _)| (*id, ())).collect();
        self.unconfirmed.ended_ms.retain(|_, known_ms| *known_ms > now_ms);
        self.update_partitions(ended, |state, ()| end_reassignment(state));

        if let Some(known_ms) = self.unconfirmed.first_check_ms
            && (known_ms <= now_ms || !self.may_have_unlisted_move())
        {
            self.unconfirmed.first_check_ms = None;
        }
    }

    /// When the metadata has to be requested again, in milliseconds, because it may be from a move
    /// that has ended before the first list.
    pub(crate) fn first_reassignment_check_ms(&self) -> Option<u64> {
        self.unconfirmed.first_check_ms
    }
}
