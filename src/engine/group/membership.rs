//! What the loops of consumer, share and Streams groups share: the events of a change, the timers of members, and the
//! removal of members whose timers expire.

use crate::coordinator::{CoordinatorContext, DeferredResponse};
use crate::group::consumer::timers::InMemoryGroupState;
use crate::group::record::GroupRecord;
use crate::group::shard::GroupShard;
use crate::group::{GroupOperationResult, GroupWriteFollowUp, ModernGroupKind};
use crate::io::{Ctx, RequestToken};
use crate::observe::GroupCoordinatorEvent;
use std::sync::Arc;

/// How long to wait before another attempt to remove a member whose tombstones could not be written, in milliseconds.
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
    pub fn change_events_from(self, before: GroupStabilityStatus, id: &str, cause: &str) -> Vec<GroupCoordinatorEvent> {
        let GroupStabilityStatus { epoch, is_stable, members } = self;
        let (mut events, group) = (Vec::new(), || id.to_owned());
        if epoch > before.epoch {
            events.push(GroupCoordinatorEvent::Rebalancing {
                group: group(),
                generation: before.epoch,
                cause: cause.to_owned(),
            });
        }
        if is_stable && (epoch != before.epoch || !before.is_stable) {
            events.push(GroupCoordinatorEvent::Stable { group: group(), generation: epoch, members });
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
        GroupOperationResult { records, follow_ups, waits_for_earlier: true, ..GroupOperationResult::default() }
    }
}

impl GroupShard {
    fn in_memory_state_mut(&mut self, kind: ModernGroupKind, id: &str) -> Option<&mut InMemoryGroupState> {
        match kind {
            ModernGroupKind::Consumer => self.consumers.get_mut(id),
            ModernGroupKind::Share => self.shares.get_mut(id).map(|group| &mut group.timers),
            ModernGroupKind::Streams => self.streams.get_mut(id).map(|group| &mut group.timers),
        }
    }

    /// Whether a member is in a group with all appended changes.
    pub(super) fn has_member(&self, kind: ModernGroupKind, id: &str, member: &str) -> bool {
        match kind {
            ModernGroupKind::Consumer => self.consumer_group(id).is_some_and(|image| image.member(member).is_some()),
            ModernGroupKind::Share => self.share_group(id).is_some_and(|image| image.member(member).is_some()),
            ModernGroupKind::Streams => self.streams_group(id).is_some_and(|image| image.member(member).is_some()),
        }
    }

    /// Cancels the timers of those members whose tombstones were written.
    pub(super) fn cancel_removed_member_timers(&mut self, kind: ModernGroupKind, id: &Arc<str>, members: &[Arc<str>]) {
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
                continue;
            }
            let remove = match kind {
                ModernGroupKind::Consumer => GroupShard::remove_members,
                ModernGroupKind::Share => GroupShard::remove_share_members,
                ModernGroupKind::Streams => GroupShard::remove_streams_members,
            };
            remove(
                self,
                cx,
                context,
                id,
                &[Arc::clone(&member)],
                &format!("{member} {}", timer.expiry_reason()),
                Vec::new(),
            );
            if self.has_member(kind, id, &member)
                && let Some(timers) = self.in_memory_state_mut(kind, id)
            {
                timers.set_timer(&member, timer, cx.now.plus_millis(RETRY_MS));
            }
        }
        self.reschedule_group_timer(id);
    }
}
