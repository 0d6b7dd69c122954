//! The state of one broker: the host's actions on it, its latest report, and what follows from
//! both.
//!
//! Invariants: only the host knows whether a process runs, and only the metadata knows whether the
//! broker is fenced. A broker that does not answer has no rate.
//!
//! Not here: its replicas (`partitions`).

use super::super::partition::BrokerAvailability;
use super::super::partitions::{BrokerPartitionCounts, ObservedPartitions};
use super::polled::{BrokerListing, PolledBrokerStatus};
use crate::meter::{RateMeter, TimeSeriesRing};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::{BrokerSnapshot, CausalEventId, QuorumNodeStatus};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{
    BrokerCard, BrokerState, FailoverSteps, FaultBadge, NextBrokerTimer, NodeName, OutageSummary,
    PartitionCount, QuorumRoleView, SilentBroker,
};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The interval between samples of a broker's rates, in milliseconds.
const HISTORY_EVERY_MS: u64 = 1_000;
/// How many samples are kept.
const HISTORY_LENGTH: usize = 128;

/// The approximate size of a metadata record in memory.
const RECORD_BYTES: usize = 256;

/// The traffic of a broker with clients, in bytes a second.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ByteRates {
    pub(crate) in_per_s: u64,
    pub(crate) out_per_s: u64,
}

/// The size of a store.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskUsage {
    /// Bytes on disk, or in memory.
    pub bytes: u64,
    /// The maximum size in bytes; `None` without a limit.
    pub limit: Option<u64>,
    /// Whether the disk has no space for records.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_full: bool,
}

/// An outage of a broker, and its effects so far.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct BrokerOutage {
    pub(crate) at_ms: u64,
    pub(crate) state: BrokerState,
    /// How many partitions of users' topics that it led have another leader.
    pub(crate) elected: u32,
    pub(crate) last_election_ms: u64,
    pub(crate) back_at_ms: Option<u64>,
    /// The event that began it.
    #[serde(rename = "fact")]
    pub(crate) start_event: Option<CausalEventId>,
    /// A replica was elected since then that may lack acknowledged records.
    pub(crate) was_unclean: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) disk_replaced_at_ms: Option<u64>,
    /// In an attached cluster, the outage began between this time and `at_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) earliest_ms: Option<u64>,
    /// The same for `last_election_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) earliest_election_ms: Option<u64>,
    /// `None` in older recordings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    repair: Option<OutageRepair>,
}

/// The later steps of an outage, as far as they have happened. Times are cluster times in
/// milliseconds.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
struct OutageRepair {
    fenced_at_ms: Option<u64>,
    started_at_ms: Option<u64>,
    in_sync_at_ms: Option<u64>,
    missed_records: u64,
}

/// The observed state of one broker: the state of its process, its latest snapshot and its rates.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ObservedBroker {
    pub(crate) id: BrokerId,
    pub(crate) port: u16,
    /// It is only a controller.
    #[serde(rename = "only_votes")]
    pub(crate) is_controller_only: bool,
    /// The rack of such a node. The metadata has those of brokers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rack: Option<String>,
    /// Its state by the host.
    pub(crate) host_state: BrokerState,
    /// Only for a broker of an attached cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) polled: Option<PolledBrokerStatus>,
    /// It does not answer, but the controller reports that it takes part in the quorum.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_reported_in_quorum: bool,
    /// Its state is `Silent`, and nothing else showed an outage when that was set.
    #[serde(skip)]
    was_only_silent: bool,
    /// The displayed state, and since when.
    pub(crate) state: BrokerState,
    pub(crate) since_ms: u64,
    /// The event that led to this state.
    #[serde(rename = "fact")]
    pub(crate) state_event: Option<CausalEventId>,
    was_unfenced: bool,
    /// Whether its own last report calls it fenced. It serves clients only after it has learned
    /// that it is not.
    #[serde(default)]
    reports_fenced: bool,
    /// Its process has begun a controlled shutdown, which continues after a suspension.
    #[serde(skip)]
    is_stopping: bool,
    /// The end of its own metadata when it first reported that it serves clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    serving_since_offset: Option<i64>,
    pub(crate) fenced_at_ms: Option<u64>,
    pub(crate) fencing: Option<CausalEventId>,
    /// When the controller will fence it without a further heartbeat, as the controller reported
    /// last.
    pub(crate) session_ends_ms: Option<u64>,
    #[serde(rename = "loss")]
    pub(crate) outage: Option<BrokerOutage>,
    /// It came back and has not caught up yet.
    pub(crate) is_back: bool,
    /// It has lost power in this or an earlier outage.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_lost_power: bool,
    /// Records that it has truncated since it came back.
    #[serde(rename = "cut")]
    pub(crate) truncated_records: u64,
    #[serde(with = "crate::once::option")]
    pub(crate) quorum: Option<Arc<QuorumNodeStatus>>,
    broker_epoch: Option<i64>,
    next_wake: Option<NextBrokerTimer>,
    /// Bytes and records from producers since its start, and bytes to consumers.
    #[serde(rename = "taken")]
    pub(crate) traffic_totals: (u64, u64, u64),
    bytes_in: RateMeter,
    bytes_out: RateMeter,
    in_history: TimeSeriesRing<u64>,
    out_history: TimeSeriesRing<u64>,
    pub(crate) disk: Option<DiskUsage>,
    /// The error of its disk, if that has ended its process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) disk_error: Option<String>,
    /// The log directories that have failed while it keeps running (KIP-112).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) failed_log_dirs: Vec<String>,
    /// In an attached cluster: it takes no new replica (KIP-1066). Only previews need that, so a
    /// recording does not have it.
    #[serde(skip)]
    pub(crate) is_cordoned: bool,
    /// In an attached cluster: the partitions that it leads by its own metadata, and that have
    /// another leader in a later epoch.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) stale_leaderships: Vec<PartitionId>,
    log_bytes: u64,
    /// The badges of the faults that act on it.
    pub(crate) chips: Vec<FaultBadge>,
    /// The time of its last snapshot, in milliseconds.
    #[serde(rename = "seen_at_ms")]
    pub(crate) snapshot_at_ms: u64,
}

impl ObservedBroker {
    pub(crate) fn new(id: BrokerId, port: u16, at_ms: u64) -> ObservedBroker {
        ObservedBroker {
            id,
            port,
            is_controller_only: false,
            rack: None,
            host_state: BrokerState::Starting,
            polled: None,
            is_reported_in_quorum: false,
            was_only_silent: false,
            state: BrokerState::Starting,
            since_ms: at_ms,
            state_event: None,
            was_unfenced: false,
            is_stopping: false,
            reports_fenced: false,
            serving_since_offset: None,
            fenced_at_ms: None,
            fencing: None,
            session_ends_ms: None,
            outage: None,
            is_back: false,
            has_lost_power: false,
            truncated_records: 0,
            quorum: None,
            broker_epoch: None,
            next_wake: None,
            traffic_totals: (0, 0, 0),
            bytes_in: RateMeter::default(),
            bytes_out: RateMeter::default(),
            in_history: TimeSeriesRing::new(HISTORY_EVERY_MS, HISTORY_LENGTH),
            out_history: TimeSeriesRing::new(HISTORY_EVERY_MS, HISTORY_LENGTH),
            disk: None,
            disk_error: None,
            failed_log_dirs: Vec::new(),
            is_cordoned: false,
            stale_leaderships: Vec::new(),
            log_bytes: 0,
            chips: Vec::new(),
            snapshot_at_ms: at_ms,
        }
    }

    pub(crate) fn name(&self) -> NodeName {
        NodeName { id: self.id, is_dedicated_controller: self.is_controller_only }
    }

    /// Whether it runs, and its disk has no space for records.
    pub(crate) fn has_full_disk(&self) -> bool {
        !self.state.is_dead() && self.disk.is_some_and(|disk| disk.is_full)
    }

    /// The host changed the state of its process, or the process ended by itself: at `at_ms`, or
    /// between `earliest_ms` and then.
    pub(crate) fn set_process_state(
        &mut self,
        earliest_ms: Option<u64>,
        at_ms: u64,
        state: BrokerState,
        start_event: Option<CausalEventId>,
    ) {
        let is_outage =
            state.is_dead() || matches!(state, BrokerState::Suspended | BrokerState::Stopping);
        let was_down = self.host_state.is_dead() || self.host_state == BrokerState::Suspended;
        match &mut self.outage {
            // The end of a controlled shutdown, or a kill while it is suspended, belongs to the
            // same loss.
            Some(outage) if is_outage && outage.back_at_ms.is_none() => {
                outage.state = state.clone()
            }
            _ if is_outage && !was_down => {
                self.outage = Some(BrokerOutage {
                    at_ms,
                    state: state.clone(),
                    elected: 0,
                    last_election_ms: at_ms,
                    back_at_ms: None,
                    start_event,
                    was_unclean: false,
                    disk_replaced_at_ms: None,
                    earliest_ms,
                    earliest_election_ms: None,
                    repair: Some(OutageRepair::default()),
                });
                self.truncated_records = 0;
                self.is_back = false;
            }
            _ => {}
        }

        // It answers again, and nothing has shown that it was down.
        if self.was_only_silent && state == BrokerState::Running {
            self.outage.take_if(|outage| outage.elected == 0);
        }

        // A new process registers again, and nothing that the former one reported applies to it.
        if state == BrokerState::Starting {
            self.broker_epoch = None;
            self.was_unfenced = false;
            self.serving_since_offset = None;
            self.quorum = None;
        }
        if !matches!(state, BrokerState::Running | BrokerState::Suspended) {
            self.is_stopping = state == BrokerState::Stopping;
        }
        if !matches!(state, BrokerState::Running | BrokerState::Stopping) {
            self.next_wake = None;
        }

        self.has_lost_power |= state == BrokerState::PowerLost;
        self.was_only_silent = self.is_mere_silence(&state);
        self.host_state = state;
        self.state_event = start_event.or(self.state_event);
    }

    /// Returns whether that changes more than its progress in the quorum.
    pub(super) fn set_polled_status(
        &mut self,
        status: PolledBrokerStatus,
        quorum: Option<QuorumNodeStatus>,
    ) -> bool {
        let has_changed =
            self.polled != Some(status) || self.is_reported_in_quorum != quorum.is_some();
        self.polled = Some(status);
        self.is_reported_in_quorum = quorum.is_some();
        if quorum.is_some() && self.quorum.as_deref() != quorum.as_ref() {
            self.quorum = quorum.map(Arc::new);
        }
        has_changed
    }

    /// Whether a new state shows no more than that the broker does not answer this machine.
    pub(crate) fn is_mere_silence(&self, state: &BrokerState) -> bool {
        matches!(state, BrokerState::Silent { .. })
            && self.polled.is_some_and(|polled| !polled.is_down())
    }

    /// Whether it was only silent, and is now known to be down.
    pub(crate) fn has_unreported_death(&self) -> bool {
        self.was_only_silent && self.polled.is_some_and(PolledBrokerStatus::is_down)
    }

    /// Whether its attached cluster counts it as alive, although it has not answered.
    pub(crate) fn is_only_listed(&self) -> bool {
        self.lacks_answer()
            && self.polled.is_some_and(|polled| polled.listing == BrokerListing::Listed)
    }

    /// Any other state is known from a response, or from the node command.
    fn lacks_answer(&self) -> bool {
        matches!(self.state, BrokerState::Starting | BrokerState::Silent { .. })
    }

    /// Whether requests to it have failed while it is only listed.
    pub(crate) fn is_unreachable(&self) -> bool {
        self.is_only_listed() && self.state != BrokerState::Starting
    }

    /// What it leads, if it is unreachable.
    pub(crate) fn to_silent_broker(&self, partitions: &ObservedPartitions) -> Option<SilentBroker> {
        if !self.is_unreachable() {
            return None;
        }

        let all = partitions.broker_partition_counts(self.id).leaders;
        let internal =
            partitions.internal_counts().brokers.get(&self.id).map_or(0, |of| of.leaders);
        let leaders = PartitionCount { user: all - internal, internal };
        Some(SilentBroker { broker: self.id, leaders })
    }

    /// Applies its snapshot.
    pub(crate) fn apply_snapshot(&mut self, snapshot: &BrokerSnapshot) {
        let at_ms = snapshot.at.as_millis();
        self.snapshot_at_ms = at_ms;
        self.broker_epoch = snapshot.broker_epoch;
        self.reports_fenced = snapshot.is_fenced;
        self.serving_since_offset = self
            .serving_since_offset
            .or(snapshot.serves_clients.then_some(snapshot.image.end_offset));

        // In an attached cluster it may not be known.
        if snapshot.quorum.epoch < 0 {
            self.quorum = None;
        } else if self.quorum.as_deref() != Some(&snapshot.quorum) {
            self.quorum = Some(Arc::new(snapshot.quorum.clone()));
        }
        self.next_wake = snapshot.next_wake.map(|wake| NextBrokerTimer {
            at_ms: wake.at.as_millis(),
            why: wake.reason.to_owned(),
        });

        self.traffic_totals = (snapshot.bytes_in, snapshot.records_in, snapshot.bytes_out);
        self.bytes_in.record(at_ms, snapshot.bytes_in);
        self.bytes_out.record(at_ms, snapshot.bytes_out);
    }

    /// Sets the size of all its logs, for hosts that do not report the size of its store.
    pub(crate) fn set_log_bytes(&mut self, bytes: u64) {
        self.log_bytes = bytes;
    }

    /// Updates its state from the metadata. True if it changed.
    pub(crate) fn update_state(
        &mut self,
        at_ms: u64,
        image: &MetadataImage,
        is_attached: bool,
    ) -> bool {
        // The registration of an earlier process does not count.
        let registered = image
            .brokers
            .get(&self.id)
            .filter(|known| self.broker_epoch == Some(known.broker_epoch));
        let has_served = self.serving_since_offset.is_some_and(|offset| offset <= image.end_offset);
        let state = match (&self.host_state, registered) {
            (BrokerState::Running, _) if self.is_stopping && !is_attached => BrokerState::Stopping,
            (state, _) if self.is_controller_only => state.clone(),
            (BrokerState::Running, Some(known))
                if !known.fenced && (self.was_unfenced || has_served || !self.reports_fenced) =>
            {
                self.was_unfenced = true;
                BrokerState::Running
            }
            // It can be unfenced and fenced again between two reports.
            (BrokerState::Running, _) if self.was_unfenced || has_served => BrokerState::Fenced,

            // A broker of Kafka accepts no connection before it is unfenced for the first time.
            (BrokerState::Running, Some(_)) if is_attached => BrokerState::Fenced,
            (BrokerState::Running, _) => BrokerState::Starting,
            (state, _) => state.clone(),
        };

        let is_fenced = state == BrokerState::Fenced
            || image.brokers.get(&self.id).is_some_and(|known| known.fenced);
        if state == BrokerState::Running {
            if self.state != BrokerState::Running {
                self.disk_error = None;
                // Only on a return: the metadata may be older than the event of a fencing.
                self.fencing = None;
            }
            self.fenced_at_ms = None;
        } else if is_fenced && state != BrokerState::Starting && self.fenced_at_ms.is_none() {
            self.fenced_at_ms = Some(at_ms);
        }

        if state == self.state {
            return false;
        }
        if state == BrokerState::Running
            && let Some(outage) = self.outage.as_mut().filter(|outage| outage.back_at_ms.is_none())
        {
            outage.back_at_ms = Some(at_ms);
            self.is_back = true;
        }
        self.state = state;
        self.since_ms = at_ms;
        true
    }

    /// Records that a partition it led has a new leader elsewhere, since `at_ms` or since a time
    /// between `earliest_ms` and then.
    pub(crate) fn record_leader_change(&mut self, earliest_ms: Option<u64>, at_ms: u64) {
        if let Some(outage) = self.outage.as_mut().filter(|outage| outage.back_at_ms.is_none()) {
            outage.elected += 1;
            outage.last_election_ms = outage.last_election_ms.max(at_ms);
            outage.earliest_election_ms = outage.earliest_election_ms.max(earliest_ms);
        }
    }

    /// Notes the steps of its outage that have happened by now. `lag` is the sum of the lags of its
    /// replicas, in records.
    pub(crate) fn record_repair_steps(&mut self, at_ms: u64, lag: u64) {
        let Some(BrokerOutage { back_at_ms, repair: Some(repair), .. }) = &mut self.outage else {
            return;
        };
        if repair.in_sync_at_ms.is_some() {
            return;
        }

        let is_started = matches!(self.host_state, BrokerState::Starting | BrokerState::Running);
        repair.started_at_ms = is_started.then(|| repair.started_at_ms.unwrap_or(at_ms));
        repair.missed_records = repair.missed_records.max(lag);
        // A new process is fenced until it has registered, which is not the fencing of the failed
        // one.
        if !is_started {
            repair.fenced_at_ms = repair.fenced_at_ms.or(self.fenced_at_ms);
        }
        if back_at_ms.is_some() && !self.is_back {
            repair.in_sync_at_ms = Some(at_ms);
        }
    }

    /// When all its replicas were in sync again after its last outage.
    pub(crate) fn repaired_at_ms(&self) -> Option<u64> {
        self.outage.as_ref()?.repair?.in_sync_at_ms
    }

    pub(crate) fn failover_steps(&self) -> Option<FailoverSteps> {
        let outage = self.outage.as_ref()?;
        let repair = outage.repair?;
        let repair_times = repair.started_at_ms.zip(repair.in_sync_at_ms);

        Some(FailoverSteps {
            broker: self.id,
            state: outage.state.clone(),
            fenced_after_ms: repair
                .fenced_at_ms
                .map(|fenced_ms| fenced_ms.saturating_sub(outage.at_ms)),
            elected: outage.elected,
            is_started: repair.started_at_ms.is_some(),
            in_sync_after_ms: repair_times
                .map(|(started_ms, in_sync_ms)| in_sync_ms.saturating_sub(started_ms)),
            missed_records: repair.missed_records,
        })
    }

    pub(crate) fn availability(&self) -> BrokerAvailability {
        match &self.state {
            _ if self.is_only_listed() => BrokerAvailability::OnlyListed,
            // It is stopped before it has ever served.
            BrokerState::Stopping if !self.was_unfenced && self.serving_since_offset.is_none() => {
                BrokerAvailability::Starting
            }
            BrokerState::Running | BrokerState::Fenced | BrokerState::Stopping => {
                BrokerAvailability::Up { is_back: self.is_back }
            }
            BrokerState::Starting => BrokerAvailability::Starting,
            BrokerState::Suspended => BrokerAvailability::Suspended,
            _ => BrokerAvailability::Dead,
        }
    }

    /// Its approximate size in memory, without the data that it shares with its earlier state.
    pub(crate) fn unshared_bytes(&self, before: Option<&ObservedBroker>) -> usize {
        let is_shared = |quorum: &&Arc<QuorumNodeStatus>| {
            before
                .and_then(|before| before.quorum.as_ref())
                .is_some_and(|before| Arc::ptr_eq(before, quorum))
        };
        let quorum = self.quorum.as_ref().filter(|quorum| !is_shared(quorum)).map_or(0, |quorum| {
            let lists = quorum.epochs.capacity() * 16
                + (quorum.voters.capacity() + quorum.votes_granted.capacity()) * 4;
            size_of::<QuorumNodeStatus>() + lists + quorum.recent_records.capacity() * RECORD_BYTES
        });

        let histories = match before {
            Some(before) => {
                self.in_history.unshared_bytes(&before.in_history)
                    + self.out_history.unshared_bytes(&before.out_history)
            }
            None => self.in_history.memory_bytes() + self.out_history.memory_bytes(),
        };
        let meters = self.bytes_in.memory_bytes() + self.bytes_out.memory_bytes();
        size_of::<ObservedBroker>() + meters + histories + quorum + self.chips.len() * 64
    }

    /// Its traffic, which is none while it does not answer.
    pub(crate) fn byte_rates(&self) -> ByteRates {
        if !self.state.is_responsive() {
            return ByteRates::default();
        }
        ByteRates {
            in_per_s: self.bytes_in.rate().rounded(),
            out_per_s: self.bytes_out.rate().rounded(),
        }
    }

    /// Adds a sample to its histories: records a second if bytes are not known.
    pub(crate) fn sample_rates(&mut self, at_ms: u64, records: Option<u64>) {
        let rates = self.byte_rates();
        self.in_history.push(at_ms, records.unwrap_or(rates.in_per_s));
        self.out_history.push(at_ms, rates.out_per_s);
    }

    /// When the controller will fence it if nothing changes.
    pub(crate) fn predicted_fencing_ms(
        &self,
        session_timeout_ms: u64,
        has_controller: bool,
    ) -> Option<u64> {
        let outage = self.outage.as_ref().filter(|outage| outage.back_at_ms.is_none())?;
        let is_silent = !matches!(outage.state, BrokerState::Stopped | BrokerState::Stopping);

        // A session that ended before the outage is from an outdated report.
        let ends_ms = self.session_ends_ms.filter(|ends_ms| *ends_ms >= outage.at_ms);
        let is_due =
            is_silent && has_controller && !self.is_controller_only && self.fenced_at_ms.is_none();
        is_due.then(|| ends_ms.unwrap_or(outage.at_ms + session_timeout_ms))
    }

    pub(crate) fn outage_summary(
        &self,
        session_timeout_ms: u64,
        has_controller: bool,
    ) -> Option<OutageSummary> {
        let outage = self.outage.as_ref()?;
        let is_bounded = outage.earliest_ms.is_some() || outage.earliest_election_ms.is_some();
        let first_election_ms = outage.earliest_election_ms.unwrap_or(outage.last_election_ms);

        Some(OutageSummary {
            broker: self.id,
            at_ms: outage.at_ms,
            earliest_ms: outage.earliest_ms,
            state: outage.state.clone(),
            elected: outage.elected,
            took_ms: outage.last_election_ms - outage.earliest_ms.unwrap_or(outage.at_ms),
            took_at_least_ms: is_bounded.then(|| first_election_ms.saturating_sub(outage.at_ms)),
            fence_at_ms: self.predicted_fencing_ms(session_timeout_ms, has_controller),
            back_at_ms: outage.back_at_ms,
            is_clean: !outage.was_unclean,
        })
    }

    /// The cause of its state, in a few words.
    fn state_cause(&self) -> String {
        match &self.state {
            BrokerState::Killed => "kill −9".to_owned(),
            BrokerState::PowerLost => "power loss".to_owned(),
            BrokerState::Stopped => "you stopped it".to_owned(),
            BrokerState::Stopping => "hands its leaders over".to_owned(),
            BrokerState::Suspended => "you suspended it".to_owned(),
            BrokerState::Crashed { message } | BrokerState::Silent { reason: message } => {
                message.clone()
            }
            BrokerState::Fenced => "no heartbeat reached the controller".to_owned(),
            BrokerState::Starting if self.host_state == BrokerState::Running => {
                "registers".to_owned()
            }
            BrokerState::Starting => "reads its log".to_owned(),
            BrokerState::Unknown => "no controller reports it".to_owned(),
            BrokerState::Running => String::new(),
        }
    }

    pub(crate) fn to_card(
        &self,
        counts: BrokerPartitionCounts,
        quorum: QuorumRoleView,
        fence_at_ms: Option<u64>,
        samples: usize,
    ) -> BrokerCard {
        let rates = self.byte_rates();
        let disk = self.disk.unwrap_or(DiskUsage { bytes: self.log_bytes, ..DiskUsage::default() });
        let permille = |limit: u64| {
            u16::try_from(disk.bytes.saturating_mul(1_000) / limit.max(1)).unwrap_or(u16::MAX)
        };

        BrokerCard {
            id: self.id,
            port: self.port,
            rack: None,
            state: self.state.clone(),
            since_ms: self.since_ms,
            cause: self.state_cause(),
            fenced_at_ms: self.fenced_at_ms.or(fence_at_ms),
            last_heartbeat_ms: None,
            quorum,
            leaders: counts.leaders,
            replicas: counts.replicas,
            bytes_in_per_s: Some(rates.in_per_s),
            bytes_out_per_s: Some(rates.out_per_s),
            records_in_per_s: counts.records_per_s,
            in_history: self.in_history.newest_samples(samples),
            out_history: self.out_history.newest_samples(samples),
            disk_bytes: Some(disk.bytes),
            disk_used_permille: disk.limit.map(permille).map(|permille| permille.min(1_000)),
            faults: self.chips.clone(),
            next_wake: self.next_wake.clone(),
        }
    }

    /// Its card without the data that is unknown in an attached cluster.
    pub(crate) fn clear_unknown_card_fields(&self, card: BrokerCard) -> BrokerCard {
        BrokerCard {
            // A client cannot see what a broker does while it starts.
            cause: if card.state == BrokerState::Starting {
                "no answer yet".to_owned()
            } else {
                card.cause
            },
            bytes_in_per_s: None,
            bytes_out_per_s: None,
            out_history: Vec::new(),
            disk_bytes: self.disk.map(|disk| disk.bytes),
            ..card
        }
    }

    /// Whether its process takes part in the quorum, which it does before it has registered as a
    /// broker.
    pub(crate) fn is_in_quorum(&self) -> bool {
        self.state.is_responsive()
            || (self.is_reported_in_quorum && self.lacks_answer())
            || (self.state == BrokerState::Starting && self.host_state == BrokerState::Running)
    }
}
