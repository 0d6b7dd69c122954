//! What the loops of consumer, share and Streams groups share: the events of a change, the timers
//! of members, and the removal of members whose timers expire. A forced rebalance of any kind of
//! group is here too.

use crate::coordinator::{CoordinatorContext, DeferredResponse};
use crate::group::consumer::timers::InMemoryGroupState;
use crate::group::record::GroupRecord;
use crate::group::shard::GroupShard;
use crate::group::{GroupOperationResult, GroupWriteFollowUp, ModernGroupKind};
use crate::io::{Ctx, RequestToken};
use crate::observe::GroupCoordinatorEvent;
use std::sync::Arc;

/// How long to wait before another attempt to remove a member whose tombstones could not be
/// written, in milliseconds.
const RETRY_MS: u64 = 500;

/// The part of a group's state whose changes are events.
#[derive(Debug, Clone, Copy)]
pub(super) struct GroupStabilityStatus {
    pub epoch: i32,
    /// It has members, and all have their target assignment.
    pub is_stable: bool,
    pub members: usize,
}

impl GroupStabilityStatus {
    /// The events for a change of epoch and state.
    pub(crate) fn change_events_from(
        self,
        before: GroupStabilityStatus,
        id: &str,
        cause: &str,
    ) -> Vec<GroupCoordinatorEvent> {
        let GroupStabilityStatus { epoch, is_stable, members } = self;
        let mut events = Vec::new();
        let group = || id.to_owned();

        if epoch > before.epoch {
            events.push(GroupCoordinatorEvent::Rebalancing {
                group: group(),
                generation: before.epoch,
                cause: cause.to_owned(),
            });
        }
        if is_stable && (epoch != before.epoch || !before.is_stable) {
            events.push(GroupCoordinatorEvent::Stable {
                group: group(),
                generation: epoch,
                members,
            });
        } else if members == 0 && before.members > 0 {
            events.push(GroupCoordinatorEvent::Empty { group: group(), generation: epoch });
        }
        events
    }
}

impl GroupOperationResult {
    /// Appends records, and responds when they and all earlier ones are committed.
    pub(super) fn respond_after_commit(
        records: Vec<GroupRecord>,
        token: RequestToken,
        response: impl Into<DeferredResponse>,
    ) -> GroupOperationResult {
        let follow_ups = vec![GroupWriteFollowUp::Respond { token, response: response.into() }];
        GroupOperationResult {
            records,
            follow_ups,
            waits_for_earlier: true,
            ..GroupOperationResult::default()
        }
    }
}

impl GroupShard {
    fn in_memory_state_mut(
        &mut self,
        kind: ModernGroupKind,
        id: &str,
    ) -> Option<&mut InMemoryGroupState> {
        match kind {
            ModernGroupKind::Consumer => self.consumers.get_mut(id),
            ModernGroupKind::Share => self.shares.get_mut(id).map(|group| &mut group.timers),
            ModernGroupKind::Streams => self.streams.get_mut(id).map(|group| &mut group.timers),
        }
    }

    /// Whether a member is in a group with all appended changes.
    pub(super) fn has_member(&self, kind: ModernGroupKind, id: &str, member: &str) -> bool {
        match kind {
            ModernGroupKind::Consumer => {
                self.consumer_group(id).is_some_and(|image| image.member(member).is_some())
            }
            ModernGroupKind::Share => {
                self.share_group(id).is_some_and(|image| image.member(member).is_some())
            }
            ModernGroupKind::Streams => {
                self.streams_group(id).is_some_and(|image| image.member(member).is_some())
            }
        }
    }

    /// The tombstones of an empty consumer or Streams group that a classic one replaces.
    pub(super) fn replaced_group_tombstones(&self, id: &Arc<str>) -> Vec<GroupRecord> {
        let mut records = Vec::new();
        let Some(image) = self.appended.group(id) else { return records };

        if !image.consumer.has_no_records() {
            let of_consumer = |record| GroupRecord::Consumer { group: Arc::clone(id), record };
            records.extend(image.consumer.tombstones().into_iter().map(of_consumer));
        }
        if !image.streams.has_no_records() {
            let of_streams = |record| GroupRecord::Streams { group: Arc::clone(id), record };
            records.extend(image.streams.tombstones().into_iter().map(of_streams));
        }
        records
    }

    /// Cancels the timers of those members whose tombstones were written.
    pub(super) fn cancel_removed_member_timers(
        &mut self,
        kind: ModernGroupKind,
        id: &Arc<str>,
        members: &[Arc<str>],
    ) {
        for member in members {
            if !self.has_member(kind, id, member)
                && let Some(timers) = self.in_memory_state_mut(kind, id)
            {
                timers.remove_member(member);
            }
        }
        self.reschedule_group_timer(id);
    }

    /// Handles expired timers of a group's members.
    pub(super) fn run_member_timers(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        kind: ModernGroupKind,
        id: &Arc<str>,
    ) {
        while let Some((member, timer)) =
            self.in_memory_state_mut(kind, id).and_then(|timers| timers.take_expired_timer(cx.now))
        {
            if !self.has_member(kind, id, &member) {
                // A static member that another one has replaced.
                self.cancel_removed_member_timers(kind, id, &[member]);
                continue;
            }

            let cause = format!("{member} {}", timer.expiry_reason());
            self.remove_members_of_kind(cx, context, kind, id, &[Arc::clone(&member)], &cause);
            // The tombstones could not be written, so the removal is tried again.
            if self.has_member(kind, id, &member)
                && let Some(timers) = self.in_memory_state_mut(kind, id)
            {
                timers.set_timer(&member, timer, cx.now.plus_millis(RETRY_MS));
            }
        }
        self.reschedule_group_timer(id);
    }

    /// Removes members, and raises the group epoch.
    fn remove_members_of_kind(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        kind: ModernGroupKind,
        id: &Arc<str>,
        members: &[Arc<str>],
        cause: &str,
    ) {
        let remove = match kind {
            ModernGroupKind::Consumer => GroupShard::remove_members,
            ModernGroupKind::Share => GroupShard::remove_share_members,
            ModernGroupKind::Streams => GroupShard::remove_streams_members,
        };
        remove(self, cx, context, id, members, cause, Vec::new());
    }

    /// The ids of a group's members, with those that have an id and still have to join.
    pub(crate) fn member_ids(&self, id: &str) -> Vec<Arc<str>> {
        let classic = self.classic_group(id).into_iter();
        let classic =
            classic.flat_map(|group| group.members.keys().chain(group.pending_members.keys()));
        let consumers =
            self.consumer_group(id).into_iter().flat_map(|image| image.members().map(|(id, _)| id));
        let share =
            self.share_group(id).into_iter().flat_map(|image| image.members().map(|(id, _)| id));
        let streams =
            self.streams_group(id).into_iter().flat_map(|image| image.members().map(|(id, _)| id));
        classic.chain(consumers).chain(share).chain(streams).cloned().collect()
    }

    /// Starts a rebalance of a group that has members, without the evicted ones.
    pub(crate) fn force_rebalance(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        evicted: &[Arc<str>],
    ) {
        let mut members = self.member_ids(id);
        let Some(first) = members.first() else { return };
        let kinds = [ModernGroupKind::Consumer, ModernGroupKind::Share, ModernGroupKind::Streams];
        let kind = kinds.into_iter().find(|kind| self.has_member(*kind, id, first));

        members.retain(|member| evicted.contains(member));
        let cause = match &members[..] {
            [] if evicted.is_empty() => "a command forced it".to_owned(),
            [] => return,
            members => format!("a command evicted {}", members.join(", ")),
        };

        if let Some(kind) = kind {
            self.remove_members_of_kind(cx, context, kind, id, &members, &cause);
            return;
        }
        self.with_classic_group(cx, context, id, |group, env, out| {
            for member in &members {
                group.leave(member, None, out).expect("a member of the group");
            }
            group.on_members_left(env, cause, out);
        });
    }
}
