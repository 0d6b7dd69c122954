//! The history of the metadata quorum: its newest records, and the terms of its leaders.
//!
//! Invariant: records and terms are ring buffers, which recorded states share.
//!
//! Not here: the texts for metadata records (`events/metadata_text`), and the present state of the
//! members (`quorum_view`).

use super::super::metadata_text::{MetadataRecordTopicNames, describe_record};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::{BrokerSnapshot, CausalEventId, QuorumNodeStatus, QuorumRole};
use kafkarium_engine::quorum::MetadataLogEntry;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::QuorumLeaderTerm;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How many metadata records are kept as text.
const RECORDS_MAX: usize = 64;
/// How many terms are kept.
const TERMS_MAX: usize = 64;
/// A controller cannot commit if its records have waited this long for a majority, in milliseconds.
const COMMIT_TIMEOUT_MS: u64 = 2_000;

/// Records that a leader of the quorum has above its high watermark.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct UncommittedRecords {
    leader: BrokerId,
    epoch: i32,
    high_watermark: i64,
    /// The first report with this high watermark.
    since_ms: u64,
    /// A report after [`COMMIT_TIMEOUT_MS`] still had it.
    is_overdue: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct ObservedMetadataRecord {
    pub(super) epoch: i32,
    pub(super) at_ms: u64,
    /// Shared, because each new record copies the list.
    pub(super) text: Arc<str>,
    /// The record is applied, so that the names of its topics are known.
    is_final: bool,
}

/// The metadata records, terms and voters that are retained beyond the last snapshots.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ObservedQuorumHistory {
    #[serde(with = "crate::once")]
    records: Arc<BTreeMap<i64, ObservedMetadataRecord>>,
    #[serde(with = "crate::once")]
    terms: Arc<Vec<QuorumLeaderTerm>>,
    /// The event of the last election.
    elected: Option<CausalEventId>,
    /// The last reported voters.
    voters: Vec<BrokerId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    uncommitted: Option<UncommittedRecords>,
}

impl ObservedQuorumHistory {
    /// Its approximate size in memory, without the data that it shares with another.
    pub(crate) fn unshared_bytes(&self, other: &ObservedQuorumHistory) -> usize {
        let records =
            if Arc::ptr_eq(&self.records, &other.records) { 0 } else { self.records.len() * 160 };
        let terms = if Arc::ptr_eq(&self.terms, &other.terms) {
            0
        } else {
            self.terms.capacity() * size_of::<QuorumLeaderTerm>()
        };
        records + terms
    }

    /// Stores the voters that a node has found in its log. Returns whether they are news.
    ///
    /// The leader reports each change first. Other nodes repeat it, much later if they are new or
    /// have been down, so only the first report of all counts from another voter.
    pub(crate) fn update_voters(&mut self, reporter: BrokerId, voters: &[BrokerId]) -> bool {
        let is_leader = self
            .terms
            .last()
            .is_some_and(|term| term.leader == reporter && term.until_ms.is_none());
        let is_first_report = self.voters.is_empty() && voters.contains(&reporter);
        if !is_leader && !is_first_report {
            return false;
        }

        let has_changed = self.voters != voters;
        self.voters = voters.to_vec();
        has_changed
    }

    /// The newest metadata records, by offset.
    pub(super) fn records(&self) -> &BTreeMap<i64, ObservedMetadataRecord> {
        &self.records
    }

    /// The newest terms, by epoch.
    pub(super) fn terms(&self) -> &[QuorumLeaderTerm] {
        &self.terms
    }

    pub(crate) fn election_event(&self) -> Option<CausalEventId> {
        self.elected
    }

    /// Applies what a broker reports of the quorum. `earlier_image` still has the names of topics
    /// that its records delete.
    pub(crate) fn apply_snapshot(
        &mut self,
        snapshot: &BrokerSnapshot,
        earlier_image: &MetadataImage,
    ) {
        let quorum = &snapshot.quorum;
        let at_ms = snapshot.at.as_millis();
        let names = MetadataRecordTopicNames {
            images: [&snapshot.image, earlier_image],
            records: &quorum.recent_records,
        };
        self.apply_records(at_ms, quorum, snapshot.image.end_offset, names);

        if quorum.role == QuorumRole::Leader {
            self.start_term(snapshot.broker, quorum.epoch, at_ms);
            self.track_commits(snapshot.broker, quorum, at_ms);
        } else {
            self.end_term(snapshot.broker, at_ms);
        }
    }

    /// Notes how long the high watermark of the newest leader has stayed below its log end.
    fn track_commits(&mut self, leader: BrokerId, quorum: &QuorumNodeStatus, at_ms: u64) {
        let QuorumNodeStatus { epoch, high_watermark, log_end, .. } = *quorum;
        if self.terms.last().is_some_and(|term| term.epoch > epoch) {
            return;
        }

        let same = self
            .uncommitted
            .filter(|known| (known.epoch, known.high_watermark) == (epoch, high_watermark));
        let since_ms = same.map_or(at_ms, |known| known.since_ms);
        let is_overdue = at_ms >= since_ms + COMMIT_TIMEOUT_MS;
        self.uncommitted = (log_end > high_watermark).then_some(UncommittedRecords {
            leader,
            epoch,
            high_watermark,
            since_ms,
            is_overdue,
        });
    }

    /// Since when a leader has records that it does not commit, if that is too long.
    pub(crate) fn commit_stalled_since_ms(&self, leader: BrokerId) -> Option<u64> {
        let uncommitted = self.uncommitted?;
        (uncommitted.leader == leader && uncommitted.is_overdue).then_some(uncommitted.since_ms)
    }

    /// Applies the metadata records that a broker reports.
    fn apply_records(
        &mut self,
        at_ms: u64,
        quorum: &QuorumNodeStatus,
        applied_end: i64,
        names: MetadataRecordTopicNames<'_>,
    ) {
        // Recorded states share the records, so they are only copied for a change.
        let is_known = |entry: &MetadataLogEntry| {
            let known = self.records.get(&entry.offset);
            known.is_some_and(|known| {
                known.epoch >= entry.epoch && (known.is_final || entry.offset >= applied_end)
            })
        };
        let is_old = |entry: &MetadataLogEntry| {
            self.records.len() >= RECORDS_MAX
                && self.records.keys().next().is_some_and(|first| entry.offset < *first)
        };
        if quorum.recent_records.iter().all(|entry| is_known(entry) || is_old(entry)) {
            return;
        }

        let records = Arc::make_mut(&mut self.records);
        for entry in &quorum.recent_records {
            let is_final = entry.offset < applied_end;
            match records.get_mut(&entry.offset) {
                Some(known) if known.epoch > entry.epoch => {}
                Some(known) if known.epoch == entry.epoch => {
                    if is_final && !known.is_final {
                        known.text = describe_record(&entry.record, names).into();
                        known.is_final = true;
                    }
                }
                _ => {
                    let line = ObservedMetadataRecord {
                        epoch: entry.epoch,
                        at_ms,
                        text: describe_record(&entry.record, names).into(),
                        is_final,
                    };
                    records.insert(entry.offset, line);
                }
            }
        }

        while records.len() > RECORDS_MAX {
            records.pop_first();
        }
    }

    fn start_term(&mut self, leader: BrokerId, epoch: i32, at_ms: u64) {
        let index = self.terms.partition_point(|term| term.epoch < epoch);
        if self.terms.get(index).is_some_and(|term| term.epoch == epoch) {
            return;
        }

        // Terms can be reported out of order. Each one ends when a later one begins.
        let terms = Arc::make_mut(&mut self.terms);
        for term in &mut terms[..index] {
            term.until_ms = Some(term.until_ms.unwrap_or(at_ms).min(at_ms));
        }
        let until_ms = terms.get(index).map(|next| next.from_ms);
        terms.insert(index, QuorumLeaderTerm { epoch, leader, from_ms: at_ms, until_ms });

        if terms.len() > TERMS_MAX {
            terms.remove(0);
        }
    }

    /// A broker no longer leads.
    pub(crate) fn end_term(&mut self, leader: BrokerId, at_ms: u64) {
        let last = self.terms.iter().rposition(|term| term.leader == leader);
        if let Some(last) = last.filter(|last| self.terms[*last].until_ms.is_none()) {
            Arc::make_mut(&mut self.terms)[last].until_ms = Some(at_ms);
        }
    }

    /// Handles the event that a broker has a new role.
    pub(crate) fn on_role_change(
        &mut self,
        event: CausalEventId,
        at_ms: u64,
        from: QuorumRole,
        to: QuorumRole,
        epoch: i32,
    ) {
        if to == QuorumRole::Leader {
            self.elected = Some(event);
            self.start_term(event.broker, epoch, at_ms);
        } else if from == QuorumRole::Leader {
            self.end_term(event.broker, at_ms);
        }
    }

    pub(crate) fn led_since_ms(&self, leader: BrokerId) -> Option<u64> {
        self.terms.last().filter(|term| term.leader == leader).map(|term| term.from_ms)
    }
}
