//! The state of one partition: the controller's decision, each broker's latest report about its
//! replica, and what follows from both.
//!
//! Invariants: the state never returns to an earlier leader epoch. An unknown number is `None`. The
//! last report of a dead broker stays, and is marked as such.
//!
//! Not here: the other partitions (`partitions`), and texts except the short reason in a row.

use super::super::coverage::Coverage;
use super::commits::CommittedEpochs;
use super::handovers::{Handover, HandoverCause, HandoverElection, Handovers};
use super::lag_times::{LagTimes, time_of};
use super::rates::PartitionRates;
use super::replica::ObservedReplica;
use kafkarium_command::values::join_ids;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::log::StoredLog;
use kafkarium_engine::observe::{self, CausalEventId, PartitionElectionReason, ReplicaStateReport};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{
    CollapsedPartitions, LeaderCandidates, PartitionName, PartitionRow, PartitionSeverity, Rate,
    ReplicaSyncStatus, ReplicaView, WriteRefusal,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A high watermark that does not move for less than this, in milliseconds, only waits for the next
/// fetch.
const STALL_MS: u64 = 300;

/// Whether a leader's report of `at_ms` shows a stall that counts.
pub(super) fn reports_stall(at_ms: u64, report: &ReplicaStateReport) -> bool {
    report.stalled_since.is_some_and(|since| at_ms >= since.as_millis() + STALL_MS)
}

/// The state of a broker, as far as its replicas depend on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum BrokerAvailability {
    /// It answers.
    Up {
        /// It has come back and has not caught up yet.
        is_back: bool,
    },
    Starting,
    Suspended,
    /// Its process has ended, or it cannot be reached and no current metadata lists it.
    Dead,
    /// It has not answered this machine, but its attached cluster counts it as alive.
    OnlyListed,
}

/// The circumstances in which a broker takes over a partition from another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Takeover {
    /// The former leader has not served clients since its cluster started.
    BeforeStart,
    /// It runs, and neither of the two has had an outage.
    WithoutOutage,
    /// One of them is or has been down or fenced, or nothing is known of their start.
    AfterOutage,
}

/// The states of all brokers.
pub(crate) type LivenessByBroker = BTreeMap<BrokerId, BrokerAvailability>;

pub(crate) fn liveness_of(liveness: &LivenessByBroker, broker: BrokerId) -> BrokerAvailability {
    liveness.get(&broker).copied().unwrap_or(BrokerAvailability::Dead)
}

pub(crate) fn is_broker_up(liveness: &LivenessByBroker, broker: BrokerId) -> bool {
    matches!(liveness_of(liveness, broker), BrokerAvailability::Up { .. })
}

/// Whether a broker counts as a leader and as a member of ISRs, even if it does not answer.
fn is_broker_active(liveness: &LivenessByBroker, broker: BrokerId) -> bool {
    matches!(
        liveness_of(liveness, broker),
        BrokerAvailability::Up { .. } | BrokerAvailability::OnlyListed
    )
}

/// A broker's report of its replica, if it changes something.
#[derive(Debug, Clone)]
pub(crate) struct ObservedReplicaUpdate {
    report: ObservedReplica,
    of_leader: Option<LeaderReportedPartitionStats>,
}

/// The data that only the leader reports.
#[derive(Debug, Clone)]
struct LeaderReportedPartitionStats {
    at_ms: u64,
    open_transaction_offset: Option<i64>,
    blocking_producer_id: Option<i64>,
    stalled_since_ms: Option<u64>,
    is_stall_confirmed: bool,
    lag_times: LagTimes,
}

/// The time and id of an event about a partition, which outlives the event ring.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EventIdAndTime {
    pub(crate) at_ms: u64,
    pub(crate) event: CausalEventId,
}

/// What a replica adds to the totals. A recording stores it as a tuple.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "(BrokerId, bool, u64)", into = "(BrokerId, bool, u64)")]
pub(crate) struct CountedReplica {
    pub(crate) broker: BrokerId,
    pub(crate) is_out_of_sync: bool,
    /// In records.
    pub(crate) lag: u64,
}

impl From<(BrokerId, bool, u64)> for CountedReplica {
    fn from((broker, is_out_of_sync, lag): (BrokerId, bool, u64)) -> CountedReplica {
        CountedReplica { broker, is_out_of_sync, lag }
    }
}

impl From<CountedReplica> for (BrokerId, bool, u64) {
    fn from(replica: CountedReplica) -> (BrokerId, bool, u64) {
        (replica.broker, replica.is_out_of_sync, replica.lag)
    }
}

fn is_zero(count: &usize) -> bool {
    *count == 0
}

/// What a partition adds to the totals.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PartitionTotalsContribution {
    pub(crate) severity: PartitionSeverity,
    pub(crate) is_under_replicated: bool,
    pub(crate) leader: Option<BrokerId>,
    /// Records a second that its leader appends.
    pub(crate) records_per_s: Rate,
    pub(crate) replicas: Vec<CountedReplica>,
    /// The members of the ISR whose brokers do not serve them.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) down_in_isr: usize,
    /// The largest lag of a replica, in records.
    pub(crate) behind_max: u64,
    /// Records a second by which the high watermark grows.
    pub(crate) watermark_per_s: Rate,
    /// Bytes in the leader's log, or in the largest replica while there is no leader.
    pub(crate) bytes: u64,
    /// During a reassignment: the bytes that its new replicas have, and that they will have.
    pub(crate) moving: Option<(u64, u64)>,
    /// While its leader has fewer in-sync replicas than `min.insync.replicas`: the offsets above
    /// the high watermark.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) below_min_isr: Option<u64>,
    /// The times of the followers that still lack records.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) lag_times: LagTimes,
}

/// The observed state of one partition: the controller's decision and the latest report of each
/// replica.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ObservedPartition {
    pub(crate) id: PartitionId,
    pub(crate) name: PartitionName,
    /// Shared by copies, because only decisions change it.
    #[serde(with = "crate::once")]
    pub(crate) state: Arc<PartitionState>,
    pub(crate) min_isr: u32,
    #[serde(rename = "seen")]
    pub(crate) replica_reports: Vec<ObservedReplica>,
    pub(crate) leader_since_ms: u64,
    /// When the leader took over from another broker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    leader_changed_ms: Option<u64>,
    /// Its preferred replica has not led it since the start of the cluster.
    #[serde(skip)]
    has_interim_leader: bool,
    /// The last leader, even if there is none now.
    pub(crate) last_leader: Option<BrokerId>,
    pub(crate) election: Option<(EventIdAndTime, PartitionElectionReason)>,
    pub(crate) isr_change: Option<EventIdAndTime>,
    /// The ISR in the last event, which the text of the next one compares with.
    #[serde(rename = "isr_told")]
    pub(crate) last_event_isr: Vec<BrokerId>,
    /// The newest leader epoch and its first offset: what an older leader wrote beyond will be
    /// truncated.
    epoch_start: Option<(i32, i64)>,
    #[serde(default, skip_serializing_if = "Handovers::is_empty")]
    pub(crate) handovers: Handovers,
    /// The former leader had died when the partition lost it. The next election takes this over.
    #[serde(skip)]
    has_leader_died: bool,
    pub(crate) high_watermark: Option<i64>,
    #[serde(default, skip_serializing_if = "CommittedEpochs::is_empty")]
    pub(super) commits: CommittedEpochs,
    /// The last stable offset, while an open transaction keeps it below the high watermark.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) open_transaction_offset: Option<i64>,
    /// When that offset was first reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) blocked_since_ms: Option<u64>,
    /// The producer of that transaction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) blocking_producer_id: Option<i64>,
    pub(crate) stalled_since_ms: Option<u64>,
    /// Whether that has lasted [`STALL_MS`] by the leader's own report. The time since the report
    /// proves nothing. A recording has the conclusion, in `counted`.
    #[serde(skip)]
    is_stall_confirmed: bool,
    /// By the last report of a leader.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) lag_times: LagTimes,
    pub(crate) severity_since_ms: u64,
    watermark_per_s: Rate,
    end_per_s: Rate,
    pub(crate) counted: PartitionTotalsContribution,
}

impl ObservedPartition {
    pub(crate) fn new(
        id: PartitionId,
        name: PartitionName,
        state: PartitionState,
        min_isr: u32,
        at_ms: u64,
    ) -> Self {
        ObservedPartition {
            id,
            name,
            min_isr,
            replica_reports: Vec::with_capacity(state.replicas.len()),
            leader_since_ms: at_ms,
            leader_changed_ms: None,
            has_interim_leader: state.leader != state.replicas.first().copied(),
            last_leader: state.leader,
            election: None,
            isr_change: None,
            last_event_isr: state.isr.clone(),
            epoch_start: None,
            handovers: Handovers::default(),
            has_leader_died: false,
            high_watermark: None,
            commits: CommittedEpochs::default(),
            open_transaction_offset: None,
            blocked_since_ms: None,
            blocking_producer_id: None,
            stalled_since_ms: None,
            is_stall_confirmed: false,
            lag_times: LagTimes::new(),
            severity_since_ms: at_ms,
            watermark_per_s: Rate::ZERO,
            end_per_s: Rate::ZERO,
            counted: PartitionTotalsContribution::default(),
            state: Arc::new(state),
        }
    }

    /// Its size in memory, without the controller's state.
    pub(crate) fn memory_bytes(&self) -> usize {
        let listed = self.last_event_isr.capacity() * size_of::<BrokerId>();
        let report = self.replica_reports.capacity() * size_of::<ObservedReplica>();
        size_of::<ObservedPartition>()
            + listed
            + report
            + self.counted.replicas.capacity() * size_of::<CountedReplica>()
    }

    /// Adopts a decision of the controller. Returns the former leader if another broker has taken
    /// over.
    pub(crate) fn apply_state(
        &mut self,
        at_ms: u64,
        state: PartitionState,
        liveness: &LivenessByBroker,
    ) -> Option<BrokerId> {
        let state = if state.leader_epoch < self.state.leader_epoch {
            // An event was newer than the metadata.
            PartitionState {
                leader: self.state.leader,
                leader_epoch: self.state.leader_epoch,
                ..state
            }
        } else {
            state
        };
        let deposed = self.set_leader(at_ms, state.leader, state.leader_epoch);

        // A broker deletes a replica that is moved away, so a later reassignment that adds it again
        // starts with an empty log. A zombie reports it until then, and a broker that is down keeps
        // its log.
        self.replica_reports.retain(|report| {
            let is_moved = self.state.replicas.contains(&report.broker)
                != state.replicas.contains(&report.broker);
            !is_moved || !is_broker_up(liveness, report.broker)
        });
        self.state = Arc::new(state);
        deposed
    }

    /// Sets the leader of a new epoch. Returns the former leader if another broker has taken over.
    pub(crate) fn set_leader(
        &mut self,
        at_ms: u64,
        leader: Option<BrokerId>,
        epoch: i32,
    ) -> Option<BrokerId> {
        if epoch <= self.state.leader_epoch {
            return None;
        }

        let state = Arc::make_mut(&mut self.state);
        state.leader = leader;
        state.leader_epoch = epoch;
        self.leader_since_ms = at_ms;
        // The stall was that of the former leader.
        self.stalled_since_ms = None;

        // A time without a leader is no change yet, and neither is the return of the same one.
        let leader = leader?;
        if self.last_leader.is_none() {
            self.has_interim_leader = Some(&leader) != self.state.replicas.first();
        }
        self.last_leader.replace(leader).filter(|before| *before != leader)
    }

    /// Notes that the leader has taken over from another broker. While a cluster starts again, its
    /// first broker leads every partition until the preferred leaders are there. Neither of these
    /// two changes makes a leader new.
    pub(crate) fn record_takeover(&mut self, at_ms: u64, takeover: Takeover) {
        let is_preferred = self.state.leader == self.state.replicas.first().copied();
        let is_part_of_start = match takeover {
            Takeover::BeforeStart => true,
            Takeover::WithoutOutage => self.has_interim_leader && is_preferred,
            Takeover::AfterOutage => false,
        };

        self.has_interim_leader = is_part_of_start && !is_preferred;
        if !is_part_of_start {
            self.leader_changed_ms = Some(at_ms);
        }
    }

    /// Whether the log of a replica no longer starts at offset 0.
    pub(crate) fn has_deleted_records(&self) -> bool {
        self.replica_reports.iter().any(|report| report.log_start > 0)
    }

    /// Notes an election, which may have found no leader. `has_former_died`: the process of the
    /// last leader has ended abruptly. `former_failed_ms`: when that broker went down, if it is.
    pub(crate) fn record_election(
        &mut self,
        event: EventIdAndTime,
        leader: Option<BrokerId>,
        epoch: i32,
        reason: PartitionElectionReason,
        has_former_died: bool,
        former_failed_ms: Option<u64>,
    ) {
        self.election = Some((event, reason));

        // It may be running again by the time that a later election finds a leader.
        self.has_leader_died |= has_former_died;
        let Some(leader) = leader else { return };

        let has_died = std::mem::take(&mut self.has_leader_died);
        let cause = match reason {
            PartitionElectionReason::Unclean => HandoverCause::Unclean,
            PartitionElectionReason::LastKnownLeader => HandoverCause::LastKnownLeader,
            _ if has_died => HandoverCause::LeaderDied,
            _ => HandoverCause::Replaced,
        };

        // A new epoch of the same leader loses nothing.
        if cause != HandoverCause::Replaced || Some(leader) != self.last_leader {
            let EventIdAndTime { at_ms, event } = event;
            let replaced_ms =
                if self.state.leader.is_some() { at_ms } else { self.leader_since_ms };
            let led_until_ms = former_failed_ms.map_or(replaced_ms, |ms| ms.min(replaced_ms));
            let election =
                HandoverElection { event, at_ms, leader, former: self.last_leader, led_until_ms };
            self.handovers.record_election(epoch, cause, Some(election));
        }
    }

    /// The cause of the change of the leader that has lost the record at an offset, which was
    /// written in `leader_epoch` if that is known.
    pub(crate) fn cause_of_loss(
        &self,
        offset: i64,
        leader_epoch: Option<i32>,
    ) -> Option<HandoverCause> {
        let cause = self.handovers.behind_loss(offset, leader_epoch).map(|handover| handover.cause);

        // Older recordings have only the last election.
        cause.or(match self.election {
            Some((_, PartitionElectionReason::Unclean)) => Some(HandoverCause::Unclean),
            Some((_, PartitionElectionReason::LastKnownLeader)) => {
                Some(HandoverCause::LastKnownLeader)
            }
            _ => None,
        })
    }

    /// The last change of its leader.
    pub(crate) fn last_handover(&self) -> Option<Handover> {
        Some(self.revise(*self.handovers.iter().next_back()?))
    }

    /// A change of its leader with its present cause: on an attached cluster, the last election
    /// can turn out to be unclean later.
    pub(crate) fn revise(&self, mut handover: Handover) -> Handover {
        if let Some((last, PartitionElectionReason::Unclean)) = self.election
            && handover.election.is_some_and(|election| election.event == last.event)
        {
            handover.cause = HandoverCause::Unclean;
        }
        handover
    }

    /// Returns to the committed metadata, because the decision in a newer event was never
    /// committed.
    pub(crate) fn revert_to_committed(&mut self, state: PartitionState) {
        self.last_leader = state.leader.or(self.last_leader);
        self.last_event_isr.clone_from(&state.isr);
        self.state = Arc::new(state);
    }

    /// The changes that follow from a broker's report of its replica; `None`: there are none.
    pub(crate) fn compute_replica_update(
        &self,
        poll_period_ms: u64,
        at_ms: u64,
        broker: BrokerId,
        replica: &ReplicaStateReport,
    ) -> Option<ObservedReplicaUpdate> {
        let before = self.replica_report(broker);
        let mut report = ObservedReplica::from_report(broker, replica, before);
        if let Some(before) = before
            && !self.state.isr.contains(&broker)
        {
            report.measure_progress(before, at_ms, poll_period_ms);
        }
        let is_same = before == Some(&report);

        if !self.is_leader_report(broker, replica) {
            return (!is_same).then_some(ObservedReplicaUpdate { report, of_leader: None });
        }

        // The same offsets are still news while a stall may become long enough to count.
        let stalled_since_ms = replica.stalled_since.map(|since| since.as_millis());
        let open_transaction_offset =
            Some(replica.last_stable_offset).filter(|offset| *offset < replica.high_watermark);
        let lag_times = self.lag_times_after(at_ms, replica);
        let is_unchanged = is_same
            && self.lag_times == lag_times
            && self.open_transaction_offset == open_transaction_offset
            && self.high_watermark == Some(replica.high_watermark)
            && self.stalled_since_ms.is_none()
            && stalled_since_ms.is_none();

        let of_leader = Some(LeaderReportedPartitionStats {
            at_ms,
            open_transaction_offset,
            blocking_producer_id: replica.blocking_producer_id,
            stalled_since_ms,
            is_stall_confirmed: reports_stall(at_ms, replica),
            lag_times,
        });
        (!is_unchanged).then_some(ObservedReplicaUpdate { report, of_leader })
    }

    /// Whether a report is from the leader of the newest epoch, which alone knows the high
    /// watermark.
    pub(super) fn is_leader_report(&self, broker: BrokerId, replica: &ReplicaStateReport) -> bool {
        self.state.leader == Some(broker)
            && replica.role == observe::ReplicaRole::Leader
            && replica.leader_epoch >= self.state.leader_epoch
    }

    pub(crate) fn set_rates(&mut self, rates: PartitionRates) {
        self.watermark_per_s = rates.high_watermark;
        self.end_per_s = rates.log_end;
    }

    /// Stores a report.
    pub(crate) fn apply_replica_update(&mut self, update: ObservedReplicaUpdate) {
        let report = update.report;
        let high_watermark = report.high_watermark;

        // A follower may have learnt of commits that its leader has not lived to report.
        if matches!(report.role, observe::ReplicaRole::Leader | observe::ReplicaRole::Follower)
            && let Some(epochs) = &report.epochs
        {
            self.commits.record_log(epochs, high_watermark);
        }

        match self.replica_reports.iter_mut().find(|known| known.broker == report.broker) {
            Some(known) => *known = report,
            None => self.replica_reports.push(report),
        }

        if let Some(leader_report) = update.of_leader {
            self.high_watermark = Some(high_watermark);
            if self.open_transaction_offset != leader_report.open_transaction_offset {
                self.open_transaction_offset = leader_report.open_transaction_offset;
                self.blocked_since_ms = self.open_transaction_offset.and(Some(leader_report.at_ms));
                self.blocking_producer_id = None;
            }
            // The log forgets the producer at the marker, even if that is not committed yet.
            if self.open_transaction_offset.is_some() {
                self.blocking_producer_id =
                    leader_report.blocking_producer_id.or(self.blocking_producer_id);
            }
            self.stalled_since_ms = leader_report.stalled_since_ms;
            self.is_stall_confirmed = leader_report.is_stall_confirmed;
            self.lag_times = leader_report.lag_times;
        }
    }

    /// Sets the log of a dead or suspended broker, as read from its store. `None` if the broker has
    /// no replica.
    pub(crate) fn set_stored_log(&mut self, broker: BrokerId, log: &StoredLog) -> Option<()> {
        // The broker has ended before it could report the replica.
        if self.replica_report(broker).is_none() && self.state.replicas.contains(&broker) {
            self.replica_reports.push(ObservedReplica::from_store(
                broker,
                self.state.leader_epoch,
                log.start_offset,
                log.end_offset,
            ));
        }

        self.replica_report_mut(broker).map(|report| report.set_log(log))
    }

    /// Notes that a broker starts again, and so has no role yet. `None` if it had reported no
    /// replica.
    pub(crate) fn reset_role(&mut self, broker: BrokerId) -> Option<()> {
        self.replica_report_mut(broker)?.reset_role();

        // It deletes a replica that was moved away while it was down.
        if !self.state.replicas.contains(&broker) {
            self.replica_reports.retain(|report| report.broker != broker);
        }
        Some(())
    }

    /// Notes that a broker has lost its log together with its disk. `None` if it had reported none.
    pub(crate) fn clear_replica(&mut self, broker: BrokerId) -> Option<()> {
        let empty = ObservedReplica::from_store(broker, self.state.leader_epoch, 0, 0);
        self.replica_report_mut(broker).map(|report| *report = empty)
    }

    /// Notes that a broker has taken over as the leader, with this log end.
    pub(crate) fn on_became_leader(&mut self, broker: BrokerId, leader_epoch: i32, log_end: i64) {
        self.epoch_start = Some((leader_epoch, log_end));
        self.handovers.record_start(leader_epoch, log_end);
        if let Some(report) = self.replica_report_mut(broker) {
            report.begin_epoch(leader_epoch, log_end);
        }
    }

    pub(crate) fn on_truncated(&mut self, broker: BrokerId, log_end: i64) {
        if let Some(report) = self.replica_report_mut(broker) {
            report.truncate(log_end);
        }
    }

    fn replica_report_mut(&mut self, broker: BrokerId) -> Option<&mut ObservedReplica> {
        self.replica_reports.iter_mut().find(|report| report.broker == broker)
    }

    pub(crate) fn replica_report(&self, broker: BrokerId) -> Option<&ObservedReplica> {
        self.replica_reports.iter().find(|report| report.broker == broker)
    }

    /// The leader, unless it is down. It may be out of this machine's reach.
    pub(crate) fn active_leader(&self, liveness: &LivenessByBroker) -> Option<BrokerId> {
        self.state.reachable_leader(|broker| is_broker_active(liveness, broker))
    }

    /// Notes that the last report of a leader that does not answer says nothing of the present.
    pub(crate) fn expire_silent_leader(&mut self, liveness: &LivenessByBroker) {
        if let Some(leader) = self.state.leader
            && liveness_of(liveness, leader) == BrokerAvailability::OnlyListed
        {
            self.stalled_since_ms = None;
            self.reset_role(leader);
        }
    }

    /// The leader that can be reached.
    pub(crate) fn reachable_leader(&self, liveness: &LivenessByBroker) -> Option<BrokerId> {
        self.state.reachable_leader(|broker| is_broker_up(liveness, broker))
    }

    /// Whether a broker has reported that it acts as the leader of the newest epoch. It learns of
    /// its election after the controller.
    pub(crate) fn has_taken_over(&self, leader: BrokerId) -> bool {
        let report = self.replica_report(leader);
        report.is_some_and(|report| {
            report.role == observe::ReplicaRole::Leader
                && report.leader_epoch >= self.state.leader_epoch
        })
    }

    /// The same by its event, which comes before its next report.
    pub(super) fn has_begun_epoch(&self, leader: BrokerId) -> bool {
        self.epoch_start.is_some_and(|(epoch, _)| epoch >= self.state.leader_epoch)
            || self.has_taken_over(leader)
    }

    /// Whether the high watermark is from the present leader. Otherwise it is the last known one.
    pub(crate) fn has_current_high_watermark(&self) -> bool {
        self.counted.leader.is_some_and(|leader| self.has_taken_over(leader))
    }

    /// Whether a replica is out of sync, and has lately fetched records from the present leader.
    pub(crate) fn is_catching_up(&self, broker: BrokerId) -> bool {
        let fetches = |report: &ObservedReplica| {
            // A log that is longer than the leader's has grown in another way.
            report.is_catching_up
                && report.leader_epoch >= self.state.leader_epoch
                && Some(report.log_end) <= self.reference_log_end()
        };
        self.counted.leader.is_some()
            && !self.state.isr.contains(&broker)
            && self.replica_report(broker).is_some_and(fetches)
    }

    /// The log end offset that replicas are compared with: the leader's, or the highest.
    fn reference_log_end(&self) -> Option<i64> {
        let log_end = |broker: &BrokerId| Some(self.replica_report(*broker)?.log_end);
        let of_leader = self.state.leader.as_ref().and_then(log_end);
        of_leader.or_else(|| self.state.replicas.iter().filter_map(log_end).max())
    }

    /// Whether a replica can lead without an unclean election.
    pub(crate) fn is_eligible(&self, broker: BrokerId) -> bool {
        self.state.isr.contains(&broker) || self.state.elr.contains(&broker)
    }

    pub(crate) fn leader_candidates(&self) -> LeaderCandidates {
        let mut replicas = self.state.replicas.clone();
        replicas.sort();
        let (eligible, ineligible) =
            replicas.into_iter().partition(|broker| self.is_eligible(*broker));
        LeaderCandidates {
            eligible,
            ineligible,
            last_leader: self.state.last_known_elr.first().copied(),
        }
    }

    /// The only broker that has every acknowledged record.
    pub(crate) fn last_complete_replica(&self) -> Option<BrokerId> {
        match (self.state.isr.as_slice(), self.state.elr.as_slice()) {
            ([only], []) | ([], [only]) => Some(*only),
            _ => None,
        }
    }

    /// The members of the ISR that have not persisted the record at the high watermark, the leader
    /// first.
    pub(crate) fn isr_members_behind(&self) -> Vec<BrokerId> {
        let is_behind = |broker: &BrokerId| {
            let report = self.replica_report(*broker);
            report.is_some_and(|report| Some(report.persisted_end) <= self.high_watermark)
        };
        let mut behind: Vec<BrokerId> = self.state.isr.iter().copied().filter(is_behind).collect();
        behind.sort_by_key(|broker| Some(*broker) != self.state.leader);
        behind
    }

    /// The broker that blocks the partition.
    pub(crate) fn blocking_broker(
        &self,
        severity: PartitionSeverity,
        liveness: &LivenessByBroker,
    ) -> Option<BrokerId> {
        match severity {
            PartitionSeverity::NoLeader => {
                self.last_complete_replica().filter(|broker| !is_broker_up(liveness, *broker))
            }
            PartitionSeverity::Stalled if self.state.isr.len() < self.min_isr as usize => {
                self.state.replicas.iter().copied().find(|broker| !self.state.isr.contains(broker))
            }
            PartitionSeverity::Stalled => {
                let down =
                    self.state.isr.iter().copied().find(|broker| !is_broker_up(liveness, *broker));
                down.or_else(|| self.isr_members_behind().first().copied())
            }
            PartitionSeverity::MissingCopy => {
                self.state.replicas.iter().copied().find(|broker| !self.state.isr.contains(broker))
            }
            PartitionSeverity::Healthy => None,
        }
    }

    /// What the partition adds to the totals now.
    pub(crate) fn totals_contribution(
        &self,
        liveness: &LivenessByBroker,
    ) -> PartitionTotalsContribution {
        let leader = self.active_leader(liveness);
        let is_measured = self.reachable_leader(liveness).is_some();
        let is_stalled = is_measured && self.stalled_since_ms.is_some() && self.is_stall_confirmed;
        let is_under_replicated = self.state.is_under_replicated();
        let severity = match leader {
            None => PartitionSeverity::NoLeader,
            Some(_) if is_stalled => PartitionSeverity::Stalled,
            Some(_) if is_under_replicated => PartitionSeverity::MissingCopy,
            Some(_) => PartitionSeverity::Healthy,
        };

        let replica = |broker: &BrokerId| CountedReplica {
            broker: *broker,
            is_out_of_sync: !self.state.isr.contains(broker),
            // The last log end of a broker that does not answer would pass for a growing lag.
            lag: match liveness_of(liveness, *broker) {
                BrokerAvailability::OnlyListed => 0,
                _ => self.replica_lag(*broker),
            },
        };
        let replicas: Vec<_> = self.state.replicas.iter().map(replica).collect();
        PartitionTotalsContribution {
            severity,
            is_under_replicated,
            leader,
            records_per_s: if is_measured { self.end_per_s } else { Rate::ZERO },
            watermark_per_s: if is_measured { self.watermark_per_s } else { Rate::ZERO },
            behind_max: replicas.iter().map(|replica| replica.lag).max().unwrap_or(0),
            bytes: self.size_bytes(),
            moving: self.reassignment_progress(),
            below_min_isr: match leader {
                Some(leader) if self.is_below_min_isr() => Some(self.uncommitted_offsets(leader)),
                _ => None,
            },
            down_in_isr: self
                .state
                .isr
                .iter()
                .filter(|broker| !is_broker_active(liveness, **broker))
                .count(),
            lag_times: self.present_lag_times(&replicas),
            replicas,
        }
    }

    /// Of two brokers, the one that follows the other in this partition.
    pub(crate) fn follower_across(&self, one: BrokerId, other: BrokerId) -> Option<BrokerId> {
        let follower = match self.counted.leader? {
            leader if leader == one => other,
            leader if leader == other => one,
            _ => return None,
        };
        self.state.replicas.contains(&follower).then_some(follower)
    }

    /// Whether it is a user's partition, and a cut between two brokers separates its leader from a
    /// member of its ISR.
    pub(crate) fn is_user_isr_split(&self, one: BrokerId, other: BrokerId) -> bool {
        self.follower_across(one, other).is_some_and(|id| self.state.isr.contains(&id))
            && !self.name.is_internal()
    }

    /// The replicas outside the ISR.
    pub(crate) fn out_of_sync(&self) -> Vec<BrokerId> {
        self.state.replicas.iter().copied().filter(|id| !self.state.isr.contains(id)).collect()
    }

    pub(crate) fn is_below_min_isr(&self) -> bool {
        self.state.isr.len() < self.min_isr as usize
    }

    /// The offsets between the high watermark and the log end in the last report of a replica.
    fn uncommitted_offsets(&self, broker: BrokerId) -> u64 {
        self.replica_report(broker)
            .map_or(0, |report| u64::try_from(report.log_end - report.high_watermark).unwrap_or(0))
    }

    /// During a reassignment: the bytes that its new replicas have, and that they will have.
    fn reassignment_progress(&self) -> Option<(u64, u64)> {
        if !self.state.is_reassigning() {
            return None;
        }

        // A replica in the ISR is complete, whatever the size of its log.
        let full_bytes = self.size_bytes();
        let copied_bytes = |broker: &BrokerId| {
            if self.state.isr.contains(broker) {
                full_bytes
            } else {
                self.replica_report(*broker).map_or(0, |report| report.size_bytes.min(full_bytes))
            }
        };
        let adding = &self.state.adding;
        Some((
            adding.iter().map(copied_bytes).sum(),
            full_bytes.saturating_mul(adding.len() as u64),
        ))
    }

    /// The size of the leader's log, or of the largest replica if the leader has not reported one.
    fn size_bytes(&self) -> u64 {
        let of_leader = self
            .state
            .leader
            .and_then(|leader| self.replica_report(leader))
            .map(|report| report.size_bytes);
        of_leader
            .or_else(|| self.replica_reports.iter().map(|report| report.size_bytes).max())
            .unwrap_or(0)
    }

    /// The lag of a replica, in records.
    pub(crate) fn replica_lag(&self, broker: BrokerId) -> u64 {
        let (Some(end), Some(report)) = (self.reference_log_end(), self.replica_report(broker))
        else {
            return 0;
        };
        let common_end = self.divergence_offset(broker).unwrap_or(report.log_end);
        u64::try_from(end - common_end).unwrap_or(0)
    }

    /// The offset to which a replica will truncate its log. Nothing is predicted while the leader
    /// is down: the next one may have these records.
    pub(crate) fn predicted_truncation(&self, broker: BrokerId) -> Option<i64> {
        if self.counted.leader.is_some() { self.divergence_offset(broker) } else { None }
    }

    /// How many records a replica will truncate.
    pub(crate) fn records_to_truncate(&self, broker: BrokerId) -> u64 {
        let truncation = self.replica_report(broker).zip(self.predicted_truncation(broker));
        truncation.map_or(0, |(report, offset)| report.log_end.abs_diff(offset))
    }

    /// The offset from which on a replica's records differ from the leader's. `None` if they do
    /// not, or if that is unknown, as it is until the leader of the newest epoch has taken over.
    fn divergence_offset(&self, broker: BrokerId) -> Option<i64> {
        let own = self.replica_report(broker)?;
        let leader = self.replica_report(self.state.leader.filter(|leader| *leader != broker)?)?;
        if leader.role != observe::ReplicaRole::Leader
            || leader.leader_epoch < self.state.leader_epoch
        {
            return None;
        }

        // Without the epochs of the logs, it is only known what a former leader has written beyond
        // the start of the newest epoch.
        let of_former_leader = || {
            let (epoch, start) = self.epoch_start?;
            (own.role == observe::ReplicaRole::Leader && own.leader_epoch < epoch).then_some(start)
        };
        own.common_end_with(leader)
            .or_else(of_former_leader)
            .filter(|common_end| *common_end < own.log_end)
    }

    /// The offset up to which a replica has the records of the last leader. What it has beyond is
    /// from an older leader.
    pub(crate) fn end_shared_with_last_leader(&self, replica: &ObservedReplica) -> i64 {
        let last_leader = self.last_leader.and_then(|leader| self.replica_report(leader));
        last_leader.and_then(|leader| replica.common_end_with(leader)).unwrap_or(replica.log_end)
    }

    /// The offset below which some leader has committed the records of a replica.
    pub(crate) fn committed_end(&self, broker: BrokerId) -> i64 {
        let Some(replica) = self.replica_report(broker) else { return 0 };

        // Without epochs there is only the last known high watermark, which says nothing of the log
        // of an unclean successor.
        let Some(epochs) = &replica.epochs else {
            let is_unclean = matches!(self.election, Some((_, PartitionElectionReason::Unclean)));
            if is_unclean && self.last_leader.is_some_and(|leader| !self.has_taken_over(leader)) {
                return 0;
            }
            return self.high_watermark.unwrap_or(0).min(replica.log_end);
        };

        // Older recordings have no commits, and those of a replica's epochs may no longer be kept.
        let last_leader = self.last_leader.and_then(|leader| self.replica_report(leader));
        let high_watermark = last_leader.map_or(0, |leader| leader.high_watermark);
        let by_last_leader = high_watermark.min(self.end_shared_with_last_leader(replica));
        self.commits.end_in_log(epochs, replica.log_end).max(by_last_leader)
    }

    /// The status that a replica is shown with. The state of its broker comes before its role.
    fn replica_status(
        &self,
        broker: BrokerId,
        leader: Option<BrokerId>,
        liveness: &LivenessByBroker,
    ) -> ReplicaSyncStatus {
        let in_isr = self.state.isr.contains(&broker);
        let report = self.replica_report(broker);
        match liveness_of(liveness, broker) {
            // Being eligible distinguishes a replica only where there are others.
            BrokerAvailability::Dead if self.state.replicas.len() == 1 => {
                return ReplicaSyncStatus::Dead;
            }
            BrokerAvailability::Dead
                if self.last_complete_replica() == Some(broker)
                    || (leader.is_none() && self.state.elr.contains(&broker)) =>
            {
                return ReplicaSyncStatus::LastComplete;
            }
            BrokerAvailability::Dead => return ReplicaSyncStatus::Dead,
            BrokerAvailability::Suspended => return ReplicaSyncStatus::Suspended,
            BrokerAvailability::Starting => return ReplicaSyncStatus::Starting,
            // Its last report may be from before a restart, so only the metadata counts.
            BrokerAvailability::OnlyListed if !in_isr && leader != Some(broker) => {
                return ReplicaSyncStatus::OutOfSync;
            }
            BrokerAvailability::Up { .. } | BrokerAvailability::OnlyListed => {}
        }

        if leader == Some(broker) {
            ReplicaSyncStatus::Leader
        } else if report.is_some_and(|report| report.role == observe::ReplicaRole::Truncating) {
            ReplicaSyncStatus::Truncating
        } else if in_isr {
            ReplicaSyncStatus::InSync
        } else if report.is_some_and(|report| {
            report.role == observe::ReplicaRole::Leader
                && report.leader_epoch < self.state.leader_epoch
        }) {
            ReplicaSyncStatus::StaleLeader
        } else if self.is_catching_up(broker) {
            ReplicaSyncStatus::CatchingUp
        } else {
            ReplicaSyncStatus::OutOfSync
        }
    }

    /// A replica in its row. What follows from the end of its log is left out while that is old.
    fn replica_view(
        &self,
        broker: BrokerId,
        leader: Option<BrokerId>,
        liveness: &LivenessByBroker,
        coverage: &Coverage,
    ) -> ReplicaView {
        let log_end = coverage.log_end(self, broker, liveness);
        let role = match self.replica_status(broker, leader, liveness) {
            ReplicaSyncStatus::CatchingUp if log_end.is_none() => ReplicaSyncStatus::OutOfSync,
            status => status,
        };

        // A replica that had caught up since an old report would be in the ISR.
        let in_isr = self.state.isr.contains(&broker);
        let is_outdated = coverage.is_polled() && log_end.is_none() && in_isr;
        let last_caught_up =
            if is_outdated { None } else { time_of(&self.counted.lag_times, broker) };

        ReplicaView {
            broker,
            role,
            log_start: coverage.log_start(self, broker).unwrap_or(0),
            log_end,
            behind: log_end.map_or(0, |_| self.replica_lag(broker)),
            last_caught_up,
            to_truncate: log_end.map_or(0, |_| self.records_to_truncate(broker)),
            in_isr,
        }
    }

    /// Its high watermark, or without a leader the last known one. Beside a leader, that of its
    /// predecessor would pass for the present one.
    pub(crate) fn shown_high_watermark(
        &self,
        liveness: &LivenessByBroker,
        coverage: &Coverage,
    ) -> Option<i64> {
        match self.active_leader(liveness) {
            Some(leader) if !self.has_taken_over(leader) => None,
            _ => coverage.high_watermark(self),
        }
    }

    /// The start of the leader's log. Without its report, the lowest of those that are known.
    pub(crate) fn log_start(&self, leader: Option<BrokerId>, coverage: &Coverage) -> Option<i64> {
        let start_of = |broker| coverage.log_start(self, broker);
        let reporting = self.replica_reports.iter().map(|report| report.broker);
        leader.and_then(start_of).or_else(|| reporting.filter_map(start_of).min())
    }

    /// Its row in the console.
    pub(crate) fn row(&self, liveness: &LivenessByBroker, coverage: &Coverage) -> PartitionRow {
        let leader = self.active_leader(liveness);
        let severity = self.counted.severity;
        let replica = |broker: &BrokerId| self.replica_view(*broker, leader, liveness, coverage);

        let high_watermark = self.shown_high_watermark(liveness, coverage);
        let has_rate = leader.is_some() && high_watermark.is_some();
        let is_stalled = severity == PartitionSeverity::Stalled;

        PartitionRow {
            name: self.name.clone(),
            folded: CollapsedPartitions::default(),
            summary: None,
            severity,
            leader,
            leader_epoch: self.state.leader_epoch,
            leader_changed_ms: self.leader_changed_ms,
            is_under_replicated: self.counted.is_under_replicated,
            isr: self.state.isr.clone(),
            elr: self.state.elr.clone(),
            min_isr: self.min_isr,
            replicas: self.state.replicas.iter().map(replica).collect(),
            log_start: self.log_start(leader, coverage).unwrap_or(0),
            high_watermark,
            records_per_s: has_rate.then_some(self.watermark_per_s),
            stalled_since_ms: if is_stalled { self.stalled_since_ms } else { None },
            reason: self.stall_reason(liveness),
            refusal: self.counted.below_min_isr.and(Some(WriteRefusal::NotEnoughReplicas)),
        }
    }

    /// What the partition waits for, in a few words; empty if there is nothing.
    fn stall_reason(&self, liveness: &LivenessByBroker) -> String {
        let severity = self.counted.severity;
        match (severity, self.blocking_broker(severity, liveness)) {
            (PartitionSeverity::NoLeader, waits_for) => match (self.state.leader, waits_for) {
                (None, Some(broker)) => format!("waits for {broker}"),
                (Some(leader), _)
                    if liveness_of(liveness, leader) == BrokerAvailability::Suspended =>
                {
                    format!("{leader} is suspended")
                }
                (Some(leader), _) => format!("{leader} is down"),
                (None, _) if !self.state.elr.is_empty() => {
                    format!("waits for {}", join_ids(&self.state.elr))
                }
                (None, _) => "no replica is eligible".to_owned(),
            },

            (PartitionSeverity::Stalled, _) if self.state.isr.len() < self.min_isr as usize => {
                format!("{} of {} in sync", self.state.isr.len(), self.min_isr)
            }
            (PartitionSeverity::Stalled, Some(broker)) if self.state.leader == Some(broker) => {
                format!("waits for disk {broker}")
            }
            (PartitionSeverity::Stalled, Some(broker)) => format!("waits for {broker}"),
            _ if !self.state.adding.is_empty() => {
                format!("moves to {}", join_ids(&self.state.adding))
            }
            _ => String::new(),
        }
    }
}
