//! A voter whose store has lost metadata records or votes. It does not vote and is no candidate, its position does not
//! count for commits, and it follows like an observer.
//!
//! This ends when a record is committed that the leader wrote after this broker's request, and everything up to it is
//! synced here. Then a majority of others follows that leader, so a forgotten vote cannot elect another one, and the
//! leader has everything that this voter once acknowledged (“Protocol-Aware Recovery for Consensus-Based Storage”, FAST
//! '18).
//!
//! If several disks were damaged, or the intact voters cannot reach each other, this could last forever. So after a
//! long time without a leader it votes again, and somewhat later it can be a candidate: by then the intact voters had
//! their chance. Its own log does not show what is committed, so it relies on the others: each has to have reported the
//! end of its log since this broker started, and only a candidate that is as far as all of them gets the vote. At least
//! one of them has acknowledged every record that this voter acknowledged, unless most disks were damaged; and a record
//! that was committed without it is in the log of another voter whose vote is needed. It also does not vote in an epoch
//! that any of them has already reached, because it may have voted there before.
//!
//! Invariant: this state ends when the removal of the store's notes is synced, so a restart never brings it back. It also
//! ends when this broker leads with what it has.

use crate::engine::io::{Ctx, ReadError};
use crate::engine::lost::{self, Loss, Losses};
use crate::engine::mutant::Mutant;
use crate::engine::observe::EventKind;
use crate::engine::quorum::Quorum;
use crate::engine::quorum::call::Standing;
use crate::engine::quorum::recovery::Unreadable;
use crate::engine::time::Instant;
use crate::protocol::ids::{BrokerId, LogId, PartitionId};
use crate::protocol::peer::VoteRequest;
use crate::sorted::{LargeMap, SortedMap};

/// After this many election timeouts without a leader it votes again.
const VOTES_AFTER: u64 = 20;
/// After this many it can be a candidate.
const STANDS_AFTER: u64 = 30;

/// What is missing, and what other voters have reported.
#[derive(Debug, Clone)]
pub(super) struct Doubt {
    /// What has to be noted and repaired at the start.
    unnoted: Option<Unreadable>,
    /// What is missing of the metadata log, as far as that is known.
    loss: Option<Loss>,
    /// It votes and can be a candidate although it may lack records: no other voter has more.
    is_overruled: bool,
    /// What the other voters have reported since the start: the epoch of the first report, the position of the last.
    heard: SortedMap<BrokerId, Standing>,
    leaderless_since: Instant,
    /// The leader's epoch, and the end of its log at the first fetch.
    asked: Option<(i32, i64)>,
    /// The persist that removes the store's notes, once it has caught up.
    removal_seq: Option<u64>,
}

impl Doubt {
    /// The doubt that follows from a store's notes and from what could not be read; none if there is no reason.
    pub(super) fn of(losses: &Losses, unreadable: Option<Unreadable>, now: Instant) -> Option<Doubt> {
        let loss = losses.partitions.get(&PartitionId::METADATA).cloned();
        let is_noted = loss.is_some() || losses.values.is_some();
        let everything = losses.everything.clone().map(|why| Unreadable { why, repairs: Vec::new(), is_told: true });
        let unnoted = unreadable.or(everything.filter(|_| !is_noted));
        (is_noted || unnoted.is_some()).then(|| Doubt {
            unnoted,
            loss,
            is_overruled: false,
            heard: SortedMap::new(),
            leaderless_since: now,
            asked: None,
            removal_seq: None,
        })
    }
}

impl Quorum {
    /// A part of the log that is committed but not applied cannot be read. The log now ends before it, and the rest is fetched from others. Returns false if
    /// the error is another one.
    pub fn on_damaged(&mut self, cx: &mut Ctx, error: &ReadError) -> bool {
        let Some(stretch) = error.damaged.as_ref().filter(|_| error.log == LogId::METADATA) else { return false };
        let end = stretch.start.max(self.applied);
        if !(self.log.start()..self.log.end()).contains(&end) {
            return false;
        }
        let why = error.reason.clone();
        let loss = Loss { from: end, until: Some(stretch.end), is_certain: true, why };
        let partitions = LargeMap::from([(PartitionId::METADATA, loss)]);
        let losses = Losses { partitions, ..Losses::default() };
        losses.to_ops().into_iter().for_each(|op| cx.write_synced(op));
        self.doubt = Doubt::of(&losses, None, cx.now);
        self.begin_doubt(cx);
        let sync = self.must_sync();
        self.log.truncate(cx, end, sync);
        self.recent.truncate(end);
        self.high_watermark = self.high_watermark.min(end);
        if self.voters.truncate(end) {
            self.voters_changed(cx);
        }
        let why = "its metadata log is damaged";
        if self.is_voter && self.voters.current().len() == 1 {
            self.become_candidate(cx, why);
        } else {
            let epoch = self.epoch();
            self.become_unattached(cx, epoch, why);
        }
        true
    }

    /// Whether it has become the leader since the last call although records of the metadata log are lost.
    pub fn take_led_in_doubt(&mut self) -> bool {
        std::mem::take(&mut self.has_led_in_doubt)
    }

    /// Whether it may lack data.
    pub fn is_in_doubt(&self) -> bool {
        self.doubt.as_ref().is_some_and(|doubt| !doubt.is_overruled)
    }

    /// Whether it takes part in elections; if not, it looks for the leader instead.
    pub(super) fn elects(&self) -> bool {
        self.is_voter && (self.doubt.is_none() || !self.is_in_doubt() && self.is_as_far_as_all())
    }

    /// At the start: notes the losses, in case the broker restarts before they are repaired.
    pub(super) fn begin_doubt(&mut self, cx: &mut Ctx) {
        let Some(doubt) = &mut self.doubt else { return };
        if let Some(Unreadable { why, repairs, is_told }) = doubt.unnoted.take() {
            if !is_told {
                cx.emit(EventKind::StoreDamaged { everything: false, why: why.clone() });
            }
            let noted = Losses { values: Some(why), ..Losses::default() };
            noted.to_ops().into_iter().chain(repairs).for_each(|op| cx.write_synced(op));
        }
        if let Some(Loss { from, until, is_certain, why }) = doubt.loss.clone() {
            cx.emit(EventKind::LogDamaged { partition: PartitionId::METADATA, from, until, is_certain, why });
        }
        if cx.has(Mutant::NoteRemovedTooEarly) {
            remove_notes(cx);
        }
        if cx.has(Mutant::VoterForgetsItsLoss) {
            self.doubt = None;
        }
    }

    /// Another voter reports its position. One that just returned may be intact: the wait for a leader restarts.
    pub(super) fn note_heard(&mut self, from: BrokerId, standing: Standing, now: Instant) {
        let Some(doubt) = &mut self.doubt else { return };
        match doubt.heard.get_mut(&from) {
            Some(before) => before.position = standing.position,
            None => {
                doubt.heard.insert(from, standing);
                doubt.leaderless_since = now;
            }
        }
    }

    /// The highest epoch and position of all other voters; `None` until each has reported its own.
    fn all_others(&self) -> Option<Standing> {
        let doubt = self.doubt.as_ref()?;
        let others = self.voters.current().keys().filter(|id| **id != self.me);
        others.into_iter().try_fold(Standing::default(), |most, id| {
            let one = doubt.heard.get(id)?;
            Some(Standing { epoch: most.epoch.max(one.epoch), position: most.position.max(one.position) })
        })
    }

    /// Whether it has all records of every other voter, despite its loss.
    fn is_as_far_as_all(&self) -> bool {
        let own = (self.log.last_epoch(), self.log.end());
        self.all_others().is_some_and(|others| self.epoch() >= others.epoch && own >= others.position)
    }

    /// The leader has responded with the end of its log and what is committed.
    pub(super) fn settle_doubt(&mut self, cx: &mut Ctx, leader_end: i64, committed: i64) {
        let (epoch, persisted_end) = (self.epoch(), self.log.persisted_end());
        let is_of_this_leader = self.log.epoch_before(committed) == epoch;
        let Some(doubt) = &mut self.doubt else { return };
        doubt.leaderless_since = cx.now;
        let (asked_in, end) = *doubt.asked.get_or_insert((epoch, leader_end));
        // After a vote in doubt, any committed record of this leader is enough: it has all that is left.
        let is_settled = if doubt.is_overruled { is_of_this_leader } else { asked_in == epoch && committed > end };
        if asked_in != epoch {
            doubt.asked = Some((epoch, leader_end));
        }
        if is_settled && persisted_end >= committed && doubt.removal_seq.is_none() {
            remove_notes(cx);
            doubt.removal_seq = Some(cx.persist_seq());
        }
    }

    /// Ends the doubt if the removal of the notes is among the writes up to `seq`.
    pub(super) fn end_doubt_if_persisted(&mut self, cx: &mut Ctx, seq: u64) {
        let ended = self.doubt.take_if(|doubt| doubt.removal_seq.is_some_and(|removal| removal <= seq));
        if ended.is_some_and(|doubt| doubt.loss.is_some()) {
            cx.emit(EventKind::LogWhole { partition: PartitionId::METADATA });
        }
    }

    /// It becomes the leader although it may lack records.
    pub(super) fn lead_in_doubt(&mut self, cx: &mut Ctx) {
        let Some(doubt) = self.doubt.take() else { return };
        remove_notes(cx);
        self.has_led_in_doubt = true;
        let (from, until) = doubt.loss.as_ref().map_or((self.log.end(), None), |loss| (loss.from, loss.until));
        let is_certain = doubt.loss.is_some_and(|loss| loss.is_certain);
        cx.emit(EventKind::LeadsWithLoss { partition: PartitionId::METADATA, from, until, is_certain });
    }

    /// Whether its losses keep it from voting: until there was no leader for a long time, and then if another voter is ahead of the candidate, or if it may
    /// have voted in that epoch.
    pub(super) fn withholds_vote(&self, cx: &Ctx, request: &VoteRequest) -> bool {
        let Some(doubt) = &self.doubt else { return false };
        let Some(others) = self.all_others() else { return true };
        let is_new = request.epoch > others.epoch || request.pre_vote && request.epoch == others.epoch;
        let is_furthest = (request.last_epoch, request.last_epoch_end_offset) >= others.position;
        let is_safe = is_new && is_furthest || cx.has(Mutant::LossNotCompared);
        !is_safe || !doubt.is_overruled && !self.is_overdue(cx.now, VOTES_AFTER)
    }

    /// It votes, in doubt or not: a leader elected with this vote also needs its disk.
    pub(super) fn trust_own_vote(&mut self) {
        if let Some(doubt) = &mut self.doubt {
            doubt.is_overruled = true;
        }
    }

    /// Whether it can now be a candidate with its log, which has all that is left. This ends the doubt.
    pub(super) fn overrules_doubt(&mut self, cx: &Ctx) -> bool {
        let is_safe = self.is_as_far_as_all() || cx.has(Mutant::LossNotCompared) && self.all_others().is_some();
        let is_due = self.is_voter && !self.is_stopping && is_safe && self.is_overdue(cx.now, STANDS_AFTER);
        if let Some(doubt) = self.doubt.as_mut().filter(|_| is_due) {
            doubt.is_overruled = true;
        }
        is_due
    }

    fn is_overdue(&self, now: Instant, timeouts: u64) -> bool {
        let patience_ms = self.settings.election_timeout_ms * timeouts;
        self.doubt.as_ref().is_some_and(|doubt| now >= doubt.leaderless_since.plus_millis(patience_ms))
    }
}

fn remove_notes(cx: &mut Ctx) {
    cx.write_synced(lost::values_made_good());
    cx.write_synced(lost::made_good(PartitionId::METADATA));
}
