//! The part of a consumer group's state that is not in its records: timers, the last known topics,
//! and the latest rebalances. It is lost with the coordinator; the next one starts a session for
//! each member.

use crate::group::consumer::image::ConsumerGroupImage;
use crate::group::consumer::record::MemberReconciliationState;
use crate::group::state::RebalanceStart;
use kafkarium_base::time::Instant;
use kafkarium_protocol::ids::ConnectionId;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// How many rebalances are remembered, with their causes.
const MAX_RECENT_REBALANCES: usize = 8;

/// A timer of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MemberTimer {
    Session,
    /// The revocation of partitions.
    Revocation,
    /// Of the classic protocol: the time to rejoin.
    Join,
    /// Of the classic protocol: the time from JoinGroup to SyncGroup.
    Sync,
}

impl MemberTimer {
    /// Why the member is removed when this timer expires.
    pub(crate) fn expiry_reason(self) -> &'static str {
        match self {
            MemberTimer::Session => "was silent for too long",
            MemberTimer::Revocation => "did not give its partitions back in time",
            MemberTimer::Join => "did not join again in time",
            MemberTimer::Sync => "did not ask for its assignment in time",
        }
    }
}

/// The in-memory state of a consumer, share or Streams group: its members' timers, the last check
/// of its topics, and its latest rebalances.
#[derive(Debug, Clone, Default)]
pub(crate) struct InMemoryGroupState {
    timers: BTreeMap<(Arc<str>, MemberTimer), Instant>,
    due: BTreeSet<(Instant, Arc<str>, MemberTimer)>,
    /// The end offset of the metadata at the last check of the topics.
    checked_metadata_end: Option<i64>,
    rebalances: VecDeque<RebalanceStart>,
    /// Members that had not taken over their assignment at their last heartbeat.
    acquiring: BTreeSet<Arc<str>>,
    /// The connection of each member's last heartbeat.
    connections: BTreeMap<Arc<str>, ConnectionId>,
}

impl InMemoryGroupState {
    /// The timers of a loaded group: its members' sessions start now.
    pub(crate) fn load(
        image: &ConsumerGroupImage,
        now: Instant,
        session_timeout_ms: u64,
    ) -> InMemoryGroupState {
        let mut group = InMemoryGroupState::default();
        for (id, member) in image.members() {
            let classic = member
                .classic
                .as_ref()
                .and_then(|classic| u64::try_from(classic.session_timeout_ms).ok());
            group.set_timer(
                id,
                MemberTimer::Session,
                now.plus_millis(classic.unwrap_or(session_timeout_ms)),
            );

            if image.current_assignment(id).state == MemberReconciliationState::UnrevokedPartitions
                && member.classic.is_none()
            {
                let timeout_ms = u64::try_from(member.rebalance_timeout_ms).unwrap_or(0);
                group.set_timer(id, MemberTimer::Revocation, now.plus_millis(timeout_ms));
            }
        }
        group
    }

    /// When the next timer expires.
    pub(crate) fn next_due(&self) -> Option<Instant> {
        self.due.first().map(|(at, _, _)| *at)
    }

    /// Removes and returns the next expired timer.
    pub(crate) fn take_expired_timer(&mut self, now: Instant) -> Option<(Arc<str>, MemberTimer)> {
        let (at, _, _) = self.due.first()?;
        if *at > now {
            return None;
        }
        let (_, id, timer) = self.due.pop_first()?;
        self.timers.remove(&(Arc::clone(&id), timer));
        Some((id, timer))
    }

    /// Sets a member's timer.
    pub(crate) fn set_timer(&mut self, id: &Arc<str>, timer: MemberTimer, at: Instant) {
        self.cancel_timer(id, timer);
        self.timers.insert((Arc::clone(id), timer), at);
        self.due.insert((at, Arc::clone(id), timer));
    }

    /// Sets a member's timer if it is not running.
    pub(crate) fn set_timer_if_absent(&mut self, id: &Arc<str>, timer: MemberTimer, at: Instant) {
        if !self.timers.contains_key(&(Arc::clone(id), timer)) {
            self.set_timer(id, timer, at);
        }
    }

    /// Cancels a member's timer.
    pub(crate) fn cancel_timer(&mut self, id: &Arc<str>, timer: MemberTimer) {
        if let Some(at) = self.timers.remove(&(Arc::clone(id), timer)) {
            self.due.remove(&(at, Arc::clone(id), timer));
        }
    }

    /// When a member's timer expires.
    pub(crate) fn timer_deadline(&self, id: &Arc<str>, timer: MemberTimer) -> Option<Instant> {
        self.timers.get(&(Arc::clone(id), timer)).copied()
    }

    /// Cancels all timers of a removed member.
    pub(crate) fn remove_member(&mut self, id: &Arc<str>) {
        for timer in
            [MemberTimer::Session, MemberTimer::Revocation, MemberTimer::Join, MemberTimer::Sync]
        {
            self.cancel_timer(id, timer);
        }
        self.acquiring.remove(id);
        self.connections.remove(id);
    }

    /// Whether a member's last heartbeat came on another connection.
    pub(crate) fn has_reconnected(&self, id: &str, connection: ConnectionId) -> bool {
        self.connections.get(id).is_some_and(|last| *last != connection)
    }

    pub(crate) fn set_connection(&mut self, id: &Arc<str>, connection: ConnectionId) {
        self.connections.insert(Arc::clone(id), connection);
    }

    /// Whether a member had not taken over its assignment at its last heartbeat. The coordinator
    /// waits for that only once, because some members never do it.
    pub(crate) fn is_assignment_unacknowledged(&self, id: &str) -> bool {
        self.acquiring.contains(id)
    }

    /// Records at a heartbeat whether the member still has to take over its assignment.
    pub(crate) fn set_assignment_unacknowledged(&mut self, id: &Arc<str>, is_acquiring: bool) {
        if is_acquiring {
            self.acquiring.insert(Arc::clone(id));
        } else {
            self.acquiring.remove(id);
        }
    }

    /// Whether the metadata has changed since the last check of the topics.
    pub(crate) fn has_metadata_changed(&self, metadata_end: i64) -> bool {
        self.checked_metadata_end != Some(metadata_end)
    }

    /// Records a check of the topics.
    pub(crate) fn mark_topics_checked(&mut self, metadata_end: i64) {
        self.checked_metadata_end = Some(metadata_end);
    }

    /// Remembers a rebalance.
    pub(crate) fn record_rebalance(&mut self, rebalance: RebalanceStart) {
        if self.rebalances.len() == MAX_RECENT_REBALANCES {
            self.rebalances.pop_front();
        }
        self.rebalances.push_back(rebalance);
    }

    /// The last rebalances, the latest last.
    pub(crate) fn recent_rebalances(&self) -> impl Iterator<Item = &RebalanceStart> {
        self.rebalances.iter()
    }
}
