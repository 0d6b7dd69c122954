//! A leader's state of its followers, and the resulting high watermark (Kafka's `Partition` and
//! `Replica`).
//!
//! Invariants: the maximal ISR has every replica that the controller may count as in sync, now or
//! after a request in flight. The high watermark never exceeds what any of them has persisted. It
//! does not advance while the committed ISR is below `min.insync.replicas` (strict min ISR,
//! KIP-966), or while the partition has eligible leader replicas. Requests are sent by `isr.rs`.

use crate::controller::image::MetadataImage;
use crate::mutate::Mutate;
use kafkarium_base::config::TopicConfig;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::Instant;
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A lag time that has run out before a write is checked this part of it after the write. That is
/// the mean wait for Kafka's periodic check, and lets a follower that has just reconnected fetch.
const OVERDUE_CHECK_DIVISOR: u64 = 4;

/// A follower's progress, from its fetches in this leader epoch.
#[derive(Debug, Clone, Default)]
pub(crate) struct FollowerProgress {
    /// It has persisted everything before; `None` before its first fetch.
    pub offset: Option<i64>,
    pub log_start: i64,
    /// The broker epoch it fetched under (KIP-903).
    pub broker_epoch: Option<i64>,
    /// When it last had all records of the leader (Kafka's `lastCaughtUpTimeMs`).
    pub caught_up_at: Option<Instant>,
    /// The leader's log end when it last sent its position.
    pub last_fetch_leader_end: i64,
    /// When it last sent its position.
    pub position_sent_at: Option<Instant>,
    /// It receives new records without sending its position again: the time of its session's last
    /// fetch counts as its own.
    pub is_active_in_session: bool,
    /// When the controller last removed it from the ISR. Earlier fetches do not let it join again.
    pub left_isr_at: Option<Instant>,
    /// Until when consumers that were sent there may read from it (KIP-392).
    pub has_readers_until: Option<Instant>,
    /// The last high watermark that it received.
    pub sent_high_watermark: i64,
}

impl FollowerProgress {
    /// A follower has sent its position (`Replica.updateFetchStateOrThrow`).
    pub(crate) fn update_fetch_state(
        &mut self,
        now: Instant,
        offset: i64,
        log_start: i64,
        broker_epoch: i64,
        leader_end: i64,
    ) {
        if offset >= leader_end {
            self.caught_up_at = Some(now);
        } else if self.position_sent_at.is_some() && offset >= self.last_fetch_leader_end {
            // It has all that the leader had at its previous fetch, so it was caught up then.
            // Otherwise a follower of a busy leader would never count as caught up.
            self.caught_up_at = self.caught_up_at.max(self.position_sent_at);
        }

        self.offset = Some(offset);
        self.log_start = log_start;
        self.broker_epoch = Some(broker_epoch);
        self.last_fetch_leader_end = leader_end;
        self.position_sent_at = Some(now);
    }

    /// Whether consumers wait there for a high watermark that it does not know: it is sent at once,
    /// and not with the next records.
    pub(crate) fn needs_high_watermark(&self, now: Instant, high_watermark: i64) -> bool {
        self.has_readers_until.is_some_and(|until| until > now)
            && self.sent_high_watermark < high_watermark
    }

    /// The leader's log is about to grow beyond `end`: a follower with all of it was caught up at
    /// its last fetch.
    pub(crate) fn update_caught_up_time(&mut self, end: i64, last_fetch_at: Option<Instant>) {
        if self.is_active_in_session && self.offset == Some(end) {
            self.caught_up_at = self.caught_up_at.max(last_fetch_at);
        }
    }

    /// Whether it has fetched this partition since it left the ISR, and within the lag time. Kafka
    /// expands an ISR only during a fetch, so an old position proves nothing.
    pub(crate) fn has_fetched_lately(
        &self,
        session_fetch_at: Instant,
        context: &IsrCheckContext,
    ) -> bool {
        let Some(position_sent_at) = self.position_sent_at else { return false };
        let fetched_at = if self.is_active_in_session {
            session_fetch_at
        } else {
            // A position may have waited here for its leader epoch.
            position_sent_at.min(session_fetch_at)
        };

        self.left_isr_at.is_none_or(|left_at| fetched_at >= left_at)
            && fetched_at.plus_millis(context.lag_time_max_ms) >= context.now
    }

    /// Whether it has all records, or had them recently (`Replica.isCaughtUp`).
    pub(crate) fn is_caught_up(&self, leader_end: i64, now: Instant, lag_time_max_ms: u64) -> bool {
        let has_all_records = self.offset.is_some_and(|offset| offset >= leader_end);
        has_all_records
            || self.caught_up_at.is_some_and(|at| at.plus_millis(lag_time_max_ms) >= now)
    }
}

/// A member of a proposed ISR.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ProposedIsrMember {
    pub broker: BrokerId,
    /// The broker epoch of its fetches when it was proposed (KIP-903,
    /// `Partition.prepareIsrExpand`): a position from before a restart does not count after it.
    /// `None` for the leader, and before a follower's first fetch.
    pub broker_epoch: Option<i64>,
}

/// A change of the ISR that the controller has not decided yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PendingIsrChange {
    /// The requested ISR.
    pub isr: Vec<ProposedIsrMember>,
    /// Whether replicas join; else some leave.
    pub is_expansion: bool,
    /// Whether it was sent: the controller may have decided on it.
    pub is_sent: bool,
}

/// One partition of a parked request, waiting for an offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PartitionOffsetWaiter {
    pub offset: i64,
    /// The request.
    pub parked: u64,
    /// The partition's index in the request.
    pub index: usize,
}

/// A leader's state.
#[derive(Debug, Clone)]
pub(crate) struct PartitionLeaderState {
    /// The log end offset when this leader epoch began.
    pub epoch_start: i64,
    /// The ISR as the controller has decided it.
    pub isr: Vec<BrokerId>,
    /// Whether the controller's decision on that ISR has left replicas in the ELR.
    pub has_eligible_replicas: bool,
    /// The ISR change that was requested from the controller.
    pub pending_isr: Option<PendingIsrChange>,
    /// All other replicas.
    pub followers: BTreeMap<BrokerId, FollowerProgress>,
    /// Since when the high watermark has not risen although there are records beyond it.
    pub stalled_since: Option<Instant>,
    /// When the followers' lag is checked next.
    pub lag_check_at: Option<Instant>,
    /// It was reported that too few replicas are in sync for writes.
    pub reported_under_min_isr: bool,
    /// Produce requests that wait for the high watermark to reach an offset.
    pub waits_replicated: BTreeSet<PartitionOffsetWaiter>,
    /// Produce requests that wait for the log to be persisted up to an offset.
    pub waits_persisted: BTreeSet<PartitionOffsetWaiter>,
    /// DeleteRecords requests that wait for every in-sync log to start at an offset.
    pub waits_deleted: BTreeSet<PartitionOffsetWaiter>,
}

impl PartitionLeaderState {
    /// A leader at the start of its epoch: it knows nothing of its followers, and the in-sync ones
    /// have the lag time to fetch.
    pub(crate) fn new(
        epoch_start: i64,
        me: BrokerId,
        replicas: &[BrokerId],
        isr: &[BrokerId],
        now: Instant,
    ) -> PartitionLeaderState {
        let mut leader = PartitionLeaderState {
            epoch_start,
            isr: isr.to_vec(),
            has_eligible_replicas: false,
            pending_isr: None,
            followers: BTreeMap::new(),
            stalled_since: None,
            lag_check_at: None,
            reported_under_min_isr: false,
            waits_replicated: BTreeSet::new(),
            waits_persisted: BTreeSet::new(),
            waits_deleted: BTreeSet::new(),
        };
        leader.set_replicas(me, replicas, now);
        leader
    }

    /// Changes the replicas, and keeps what is known of those that stay.
    pub(crate) fn set_replicas(&mut self, me: BrokerId, replicas: &[BrokerId], now: Instant) {
        self.followers.retain(|broker, _| replicas.contains(broker));

        for broker in replicas.iter().filter(|broker| **broker != me) {
            let is_in_sync = self.isr.contains(broker);
            self.followers.entry(*broker).or_insert_with(|| FollowerProgress {
                caught_up_at: is_in_sync.then_some(now),
                ..FollowerProgress::default()
            });
        }
    }

    /// Whether the controller counts a replica as in sync, or may after the pending request.
    pub(crate) fn is_in_maximal_isr(&self, broker: BrokerId) -> bool {
        let joins = |pending: &PendingIsrChange| {
            pending.is_expansion && pending.isr.iter().any(|member| member.broker == broker)
        };
        self.isr.contains(&broker) || self.pending_isr.as_ref().is_some_and(joins)
    }

    /// Adopts the ISR that the controller has decided, which ends the pending change.
    pub(crate) fn set_isr(&mut self, isr: &[BrokerId], now: Instant) {
        let pending = self.pending_isr.take();
        let is_proposed_member = |broker: BrokerId| {
            let Some(pending) = &pending else { return true };
            pending.isr.iter().any(|member| member.broker == broker)
        };

        // A follower that this leader has removed for its lag needs a new position anyway.
        for (broker, progress) in &mut self.followers {
            if self.isr.contains(broker) && !isr.contains(broker) && is_proposed_member(*broker) {
                progress.left_isr_at = Some(now);
            }
        }
        self.isr = isr.to_vec();
    }

    /// Records the ISR to request from the controller: the present one with more members, or with
    /// fewer.
    pub(crate) fn propose_isr(&mut self, isr: Vec<BrokerId>) {
        let is_expansion = isr.len() > self.isr.len();
        let epoch_of =
            |member| self.followers.get(&member).and_then(|progress| progress.broker_epoch);
        let isr = isr
            .into_iter()
            .map(|broker| ProposedIsrMember { broker, broker_epoch: epoch_of(broker) })
            .collect();
        self.pending_isr = Some(PendingIsrChange { isr, is_expansion, is_sent: false });
    }

    /// The committed ISR and those that are about to join (`PartitionState.maximalIsr`).
    pub(crate) fn maximal_isr(&self) -> Vec<BrokerId> {
        match &self.pending_isr {
            Some(pending) if pending.is_expansion => {
                pending.isr.iter().map(|member| member.broker).collect()
            }
            _ => self.isr.clone(),
        }
    }

    /// How many in-sync replicas a write needs: `min.insync.replicas`, but never more than there
    /// are replicas (`Partition.effectiveMinIsr`).
    pub(crate) fn min_isr(&self, config: &TopicConfig) -> usize {
        usize::try_from(config.min_insync_replicas).unwrap_or(1).clamp(1, self.followers.len() + 1)
    }

    /// Whether too few replicas are in sync for a write with acks=all.
    pub(crate) fn is_under_min_isr(&self, config: &TopicConfig) -> bool {
        self.isr.len() < self.min_isr(config)
    }

    /// Whether the high watermark has to stay, so that the eligible replicas keep having every
    /// committed record (KIP-966).
    ///
    /// Kafka's leader checks only the minimum. But the controller may have filled the ELR under a
    /// higher minimum, which has not reached this broker yet.
    fn holds_high_watermark(&self, context: &IsrCheckContext) -> bool {
        let is_under_min_isr = self.is_under_min_isr(context.config);
        let holds = is_under_min_isr || self.has_eligible_replicas;

        let mutant = context.mutant;
        let holds = mutant.mutate(Mutant::HighWatermarkBelowMinIsr, holds, || false);
        let holds = mutant.mutate(Mutant::HighWatermarkIgnoresElr, holds, || is_under_min_isr);
        mutant.mutate(Mutant::EligibleReplicasNotCleared, holds, || is_under_min_isr)
    }

    /// The highest possible high watermark (`Partition.maybeIncrementLeaderHW`); `None` while it is
    /// unknown or the ISR is too small. It also waits for replicas outside the ISR that keep up and
    /// may join, or they would never catch up with a busy leader.
    pub(crate) fn compute_high_watermark(
        &self,
        persisted_end: i64,
        log_end: i64,
        context: &IsrCheckContext,
    ) -> Option<i64> {
        if self.holds_high_watermark(context) {
            return None;
        }

        let mut lowest = persisted_end;
        for (broker, progress) in &self.followers {
            let may_join = || {
                let may_join = progress.offset.is_some()
                    && progress.is_caught_up(log_end, context.now, context.lag_time_max_ms)
                    && context.is_eligible(*broker, progress);
                context.mutant.mutate(Mutant::JoinNotWaitedFor, may_join, || false)
            };
            if self.is_in_maximal_isr(*broker) || may_join() {
                // Nothing is known of a member that has not fetched in this epoch.
                lowest = lowest.min(progress.offset?);
            }
        }
        Some(lowest)
    }

    /// Followers that have caught up and may join the ISR (KIP-841, KIP-903): at the high watermark
    /// at least, in this epoch, and not so far behind that they would have to leave again at once
    /// (as they could while the high watermark does not rise). `log` has the offsets of the
    /// leader's log.
    pub(crate) fn replicas_to_add(
        &self,
        high_watermark: i64,
        log: Range<i64>,
        context: &IsrCheckContext,
    ) -> Vec<BrokerId> {
        let mut joining = Vec::new();
        for (broker, progress) in &self.followers {
            if self.isr.contains(broker) {
                continue;
            }
            let Some(offset) = progress.offset else { continue };

            // The epochs of deleted records are gone, so a log that ends where this one starts may
            // diverge unnoticed. Unlike in Kafka, the follower first has to delete those records.
            if offset <= log.start && progress.log_start < offset {
                continue;
            }

            let has_committed_records = offset >= high_watermark;
            let is_in_epoch = offset >= self.epoch_start;
            let keeps_up = progress.is_caught_up(log.end, context.now, context.lag_time_max_ms);
            let has_caught_up = has_committed_records && is_in_epoch && keeps_up;

            // Both bugs come from a rule without the clause on the lag.
            let mutant = context.mutant;
            let has_caught_up =
                mutant.mutate(Mutant::JoinBelowEpochStart, has_caught_up, || has_committed_records);
            let has_caught_up =
                mutant.mutate(Mutant::StaleBrokerEpochJoinsIsr, has_caught_up, || {
                    has_committed_records && is_in_epoch
                });

            if has_caught_up && context.is_eligible(*broker, progress) {
                joining.push(*broker);
            }
        }
        joining
    }

    /// Members of the ISR that have not kept up for longer than `replica.lag.time.max.ms`.
    pub(crate) fn out_of_sync_replicas(
        &self,
        log_end: i64,
        context: &IsrCheckContext,
    ) -> Vec<BrokerId> {
        self.followers
            .iter()
            .filter(|(broker, progress)| {
                self.isr.contains(broker)
                    && !progress.is_caught_up(log_end, context.now, context.lag_time_max_ms)
            })
            .map(|(broker, _)| *broker)
            .collect()
    }

    /// When the lag of the followers has to be checked next; `None` while every follower has all
    /// records, or has left the ISR for its lag, or is about to.
    pub(crate) fn next_lag_check(
        &self,
        log_end: i64,
        context: &IsrCheckContext,
    ) -> Option<Instant> {
        let check_at = |(broker, progress): (&BrokerId, &FollowerProgress)| {
            if progress.offset.is_some_and(|offset| offset >= log_end) {
                return None;
            }

            // At the last millisecond of the lag time, a follower still counts as caught up.
            let expires_at =
                progress.caught_up_at?.plus_millis(context.lag_time_max_ms.saturating_add(1));
            if expires_at > context.now {
                return Some(expires_at);
            }

            // Its lag time has run out while it had all records. The end of a pending change is
            // followed by a check of its own.
            let is_overdue = self.isr.contains(broker) && self.pending_isr.is_none();
            let is_overdue =
                context.mutant.mutate(Mutant::PastLagDeadlineIgnored, is_overdue, || false);

            let delay_ms = (context.lag_time_max_ms / OVERDUE_CHECK_DIVISOR).max(1);
            is_overdue.then(|| context.now.plus_millis(delay_ms))
        };
        self.followers.iter().filter_map(check_at).min()
    }

    /// The smallest log start among the in-sync replicas, this one included
    /// (`Partition.lowWatermarkIfLeader`); −1 while one of them has not fetched.
    pub(crate) fn low_watermark(&self, own_start: i64) -> i64 {
        let in_sync = self.followers.iter().filter(|(broker, _)| self.isr.contains(broker));
        in_sync
            .map(|(_, progress)| if progress.offset.is_some() { progress.log_start } else { -1 })
            .fold(own_start, i64::min)
    }
}

/// What decides which replicas are in sync, besides the leader's own data.
pub(crate) struct IsrCheckContext<'a> {
    /// The metadata applied.
    pub image: &'a MetadataImage,
    pub config: &'a TopicConfig,
    pub now: Instant,
    /// `replica.lag.time.max.ms`.
    pub lag_time_max_ms: u64,
    /// The planted bug, if there is one.
    pub mutant: Option<Mutant>,
}

impl IsrCheckContext<'_> {
    /// Whether a follower may be in the ISR: unfenced, not stopping, and fetching with the broker
    /// epoch that the controller knows (KIP-903).
    fn is_eligible(&self, broker: BrokerId, progress: &FollowerProgress) -> bool {
        let is_active = self.image.is_broker_active(broker);
        let is_active = self.mutant.mutate(Mutant::FencedReplicaJoinsIsr, is_active, || true);

        let registered = self.image.brokers.get(&broker);
        let is_current = registered.map(|found| found.broker_epoch) == progress.broker_epoch;
        let is_current = self.mutant.mutate(Mutant::StaleBrokerEpochJoinsIsr, is_current, || true);

        is_active && is_current
    }
}
