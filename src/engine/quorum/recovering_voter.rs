//! A voter whose store has lost metadata records or votes. It does not vote and is no candidate,
//! it counts neither for commits nor for the leader's majority, and it follows like an observer.
//!
//! This ends when a record is committed that the leader wrote after this broker's request, and
//! everything up to it is synced here. Then a majority of others follows that leader, so a
//! forgotten vote cannot elect another one, and the leader has everything that this voter once
//! acknowledged (“Protocol-Aware Recovery for Consensus-Based Storage”, FAST '18).
//!
//! If several disks were damaged, or the intact voters cannot reach each other, this could last
//! forever. So after a long time without a leader it votes again, and somewhat later it can be a
//! candidate: by then the intact voters had their chance. Its own log does not show what is
//! committed, so it relies on the others: each has to have reported the end of its log since this
//! broker started, and only a candidate that is as far as all of them gets the vote. At least one
//! of them has acknowledged every record that this voter acknowledged, unless most disks were
//! damaged; and a record that was committed without it is in the log of another voter whose vote is
//! needed. It also does not vote in an epoch that any of them has already reached, because it may
//! have voted there before.
//!
//! Invariant: this state ends when the removal of the loss markers is synced, so a restart never
//! brings it back. It also ends when this broker becomes the leader with its remaining records.

use crate::data_loss::{self, LostLogRange, StoreDataLoss};
use crate::io::{Ctx, LogReadError};
use crate::mutate::Mutate;
use crate::observe::EventKind;
use crate::quorum::Quorum;
use crate::quorum::recovery::UnreadableQuorumData;
use crate::quorum::request::VoterEpochAndLogEnd;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::Instant;
use kafkarium_protocol::ids::{BrokerId, LogId, PartitionId};
use kafkarium_protocol::peer::VoteRequest;
use std::collections::BTreeMap;

/// After this many election timeouts without a leader it votes again.
const VOTE_AFTER_TIMEOUTS: u64 = 20;
/// After this many it can be a candidate.
const CANDIDATE_AFTER_TIMEOUTS: u64 = 30;

/// The leader's epoch and log end offset when it first answered a recovering voter.
#[derive(Debug, Clone, Copy)]
struct FirstFetch {
    epoch: i32,
    leader_end: i64,
}

/// The state of a voter that has lost data: what is missing, and what other voters have reported.
#[derive(Debug, Clone)]
pub(super) struct RecoveringVoter {
    /// The losses that have to be recorded and repaired at the start.
    unrecorded: Option<UnreadableQuorumData>,
    /// What is missing of the metadata log, as far as that is known.
    loss: Option<LostLogRange>,
    /// It votes and can be a candidate although it may lack records: no other voter has more.
    votes_despite_loss: bool,
    /// What the other voters have reported since the start: the epoch of the first report, the
    /// position of the last.
    reported: BTreeMap<BrokerId, VoterEpochAndLogEnd>,
    /// When it last heard from a leader, or from a voter that had not reported before.
    leaderless_since: Instant,
    /// Its recovery ends with a committed record after this point.
    first_fetch: Option<FirstFetch>,
    /// The persist that removes the store's loss markers, once it has caught up.
    removal_seq: Option<u64>,
}

impl RecoveringVoter {
    /// The recovery state for a store's loss markers and unreadable data; `None` if nothing is
    /// lost.
    pub(super) fn from_losses(
        losses: &StoreDataLoss,
        unreadable: Option<UnreadableQuorumData>,
        now: Instant,
    ) -> Option<RecoveringVoter> {
        let loss = losses.partitions.get(&PartitionId::METADATA).cloned();
        let is_recorded = loss.is_some() || losses.values.is_some();

        let everything = losses.everything.clone().map(|reason| UnreadableQuorumData {
            reason,
            repairs: Vec::new(),
            is_reported: true,
        });
        let unrecorded = if is_recorded { unreadable } else { unreadable.or(everything) };
        if !is_recorded && unrecorded.is_none() {
            return None;
        }

        Some(RecoveringVoter {
            unrecorded,
            loss,
            votes_despite_loss: false,
            reported: BTreeMap::new(),
            leaderless_since: now,
            first_fetch: None,
            removal_seq: None,
        })
    }
}

impl Quorum {
    /// A part of the log that is committed but not applied cannot be read. The log now ends before
    /// it, and the rest is fetched from others. Returns false if the error is another one.
    pub(crate) fn on_log_damaged(&mut self, cx: &mut Ctx, error: &LogReadError) -> bool {
        if error.log != LogId::METADATA {
            return false;
        }
        let Some(range) = &error.damaged else { return false };
        let end = range.start.max(self.applied);
        if !(self.log.start_offset()..self.log.end_offset()).contains(&end) {
            return false;
        }

        // The loss is recorded before the truncation, so that a restart still knows of it.
        let reason = error.reason.clone();
        let loss = LostLogRange { from: end, until: Some(range.end), is_certain: true, reason };
        let partitions = BTreeMap::from([(PartitionId::METADATA, loss)]);
        let losses = StoreDataLoss { partitions, ..StoreDataLoss::default() };
        for op in losses.to_ops() {
            cx.write_synced(op);
        }
        self.recovering = RecoveringVoter::from_losses(&losses, None, cx.now);
        self.begin_recovery(cx);

        let sync = self.requires_fsync();
        self.log.truncate(cx, end, sync);
        self.recent_records.truncate(end);
        self.high_watermark = self.high_watermark.min(end);
        if self.voters.truncate(end) {
            self.on_voters_changed(cx);
        }

        let reason = "its metadata log is damaged";
        if self.is_sole_voter() {
            self.become_candidate(cx, reason);
        } else {
            let epoch = self.epoch();
            self.become_unattached(cx, epoch, reason);
        }
        true
    }

    /// Whether it has become the leader since the last call although records of the metadata log
    /// are lost.
    pub(crate) fn take_elected_with_loss(&mut self) -> bool {
        std::mem::take(&mut self.has_led_with_loss)
    }

    /// Whether it may lack data.
    pub fn is_recovering(&self) -> bool {
        self.recovering.as_ref().is_some_and(|recovering| !recovering.votes_despite_loss)
    }

    /// Whether it takes part in elections; if not, it looks for the leader instead.
    pub(super) fn can_join_elections(&self) -> bool {
        self.is_voter
            && (self.recovering.is_none() || (!self.is_recovering() && self.has_longest_log()))
    }

    /// At the start: records the losses, in case the broker restarts before they are repaired.
    pub(super) fn begin_recovery(&mut self, cx: &mut Ctx) {
        let Some(recovering) = &mut self.recovering else { return };
        if let Some(UnreadableQuorumData { reason, repairs, is_reported }) =
            recovering.unrecorded.take()
        {
            if !is_reported {
                cx.emit(EventKind::StoreDamaged { everything: false, reason: reason.clone() });
            }
            let losses = StoreDataLoss { values: Some(reason), ..StoreDataLoss::default() };
            for op in losses.to_ops().into_iter().chain(repairs) {
                cx.write_synced(op);
            }
        }

        if let Some(LostLogRange { from, until, is_certain, reason }) = recovering.loss.clone() {
            cx.emit(EventKind::LogDamaged {
                partition: PartitionId::METADATA,
                from,
                until,
                is_certain,
                reason,
            });
        }

        if cx.has_mutant(Mutant::NoteRemovedTooEarly) {
            clear_loss_markers(cx);
        }
        if cx.has_mutant(Mutant::VoterForgetsItsLoss) {
            self.recovering = None;
        }
    }

    /// Another voter reports its position. One that just returned may be intact: the wait for a
    /// leader restarts.
    pub(super) fn record_voter_position(
        &mut self,
        from: BrokerId,
        reported: VoterEpochAndLogEnd,
        now: Instant,
    ) {
        let Some(recovering) = &mut self.recovering else { return };
        match recovering.reported.get_mut(&from) {
            Some(before) => before.position = reported.position,
            None => {
                recovering.reported.insert(from, reported);
                recovering.leaderless_since = now;
            }
        }
    }

    /// The highest epoch and position of all other voters; `None` until each has reported its own.
    fn max_reported_position(&self) -> Option<VoterEpochAndLogEnd> {
        let recovering = self.recovering.as_ref()?;
        let mut highest = VoterEpochAndLogEnd::default();
        for voter in self.voters.current().keys().filter(|id| **id != self.me) {
            let reported = recovering.reported.get(voter)?;
            highest.epoch = highest.epoch.max(reported.epoch);
            highest.position = highest.position.max(reported.position);
        }
        Some(highest)
    }

    /// Whether it has all records of every other voter, despite its loss.
    fn has_longest_log(&self) -> bool {
        let own = (self.log.last_epoch(), self.log.end_offset());
        self.max_reported_position()
            .is_some_and(|others| self.epoch() >= others.epoch && own >= others.position)
    }

    /// Handles the leader's log end offset and high watermark: removes the loss markers when this
    /// voter has caught up.
    pub(super) fn advance_recovery(&mut self, cx: &mut Ctx, leader_end: i64, committed: i64) {
        let epoch = self.epoch();
        let persisted_end = self.log.persisted_end();
        let is_of_this_leader = self.log.epoch_before(committed) == epoch;
        let Some(recovering) = &mut self.recovering else { return };
        recovering.leaderless_since = cx.now;

        // The wait for a new record starts again with each leader.
        let this_fetch = FirstFetch { epoch, leader_end };
        let first_fetch = *recovering.first_fetch.get_or_insert(this_fetch);
        if first_fetch.epoch != epoch {
            recovering.first_fetch = Some(this_fetch);
        }

        // After a vote during its recovery, any committed record of this leader is enough: it has
        // all that is left.
        let has_new_commit = first_fetch.epoch == epoch && committed > first_fetch.leader_end;
        let is_settled =
            if recovering.votes_despite_loss { is_of_this_leader } else { has_new_commit };
        if is_settled && persisted_end >= committed && recovering.removal_seq.is_none() {
            clear_loss_markers(cx);
            recovering.removal_seq = Some(cx.persist_seq());
        }
    }

    /// Ends the recovery if the removal of the loss markers is among the writes up to `seq`.
    pub(super) fn end_recovery_if_persisted(&mut self, cx: &mut Ctx, seq: u64) {
        let ended = self
            .recovering
            .take_if(|recovering| recovering.removal_seq.is_some_and(|removal| removal <= seq));
        if ended.is_some_and(|recovering| recovering.loss.is_some()) {
            cx.emit(EventKind::LogRepaired { partition: PartitionId::METADATA });
        }
    }

    /// Ends the recovery of a voter that becomes the leader although it may lack records, and
    /// reports what is lost.
    pub(super) fn accept_loss_as_leader(&mut self, cx: &mut Ctx) {
        let Some(recovering) = self.recovering.take() else { return };
        clear_loss_markers(cx);
        self.has_led_with_loss = true;

        let loss = recovering.loss.as_ref();
        let from = loss.map_or(self.log.end_offset(), |loss| loss.from);
        let until = loss.and_then(|loss| loss.until);
        let is_certain = loss.is_some_and(|loss| loss.is_certain);
        cx.emit(EventKind::LeadsWithLoss {
            partition: PartitionId::METADATA,
            from,
            until,
            is_certain,
        });
    }

    /// Whether its losses keep it from voting: until there was no leader for a long time, and then
    /// if another voter is ahead of the candidate, or if it may have voted in that epoch.
    pub(super) fn withholds_vote(&self, cx: &Ctx, request: &VoteRequest) -> bool {
        let Some(recovering) = &self.recovering else { return false };
        let Some(others) = self.max_reported_position() else { return true };

        // A pre-vote has the epoch before that of its election.
        let is_new_epoch =
            request.epoch > others.epoch || (request.pre_vote && request.epoch == others.epoch);
        let is_furthest = (request.last_epoch, request.last_epoch_end_offset) >= others.position;
        let is_safe = is_new_epoch && is_furthest;
        let is_safe = cx.mutate(Mutant::LossNotCompared, is_safe, || true);

        let has_waited =
            recovering.votes_despite_loss || self.is_leaderless_for(cx.now, VOTE_AFTER_TIMEOUTS);
        !(is_safe && has_waited)
    }

    /// Takes part in elections again after a vote: a leader that is elected with this vote also
    /// needs this voter's disk.
    pub(super) fn resume_voting(&mut self) {
        if let Some(recovering) = &mut self.recovering {
            recovering.votes_despite_loss = true;
        }
    }

    /// Whether it can now be a candidate, because its log has all remaining records. If so, it
    /// votes again.
    pub(super) fn try_resume_candidacy(&mut self, cx: &Ctx) -> bool {
        let is_safe = self.has_longest_log();
        let is_safe = cx.mutate(Mutant::LossNotCompared, is_safe, || {
            is_safe || self.max_reported_position().is_some()
        });

        let is_due = self.is_voter
            && !self.is_stopping
            && is_safe
            && self.is_leaderless_for(cx.now, CANDIDATE_AFTER_TIMEOUTS);
        if is_due {
            self.resume_voting();
        }
        is_due
    }

    /// Whether it is recovering, and has been without a leader for this many election timeouts.
    fn is_leaderless_for(&self, now: Instant, timeouts: u64) -> bool {
        let timeout_ms = self.settings.election_timeout_ms * timeouts;
        self.recovering
            .as_ref()
            .is_some_and(|recovering| now >= recovering.leaderless_since.plus_millis(timeout_ms))
    }
}

fn clear_loss_markers(cx: &mut Ctx) {
    cx.write_synced(data_loss::clear_meta_loss_op());
    cx.write_synced(data_loss::clear_partition_loss_op(PartitionId::METADATA));
}
