//! The host's reports about acknowledged records: which of them can be read, and which are lost.
//!
//! Not here: the checks of the records (`workload/ledger`).

use kafkarium_view::LedgerView;
use kafkarium_view::ledger::LedgerReport;
use std::collections::BTreeMap;

/// The newest reports of the ledger and of the audit.
#[derive(Debug, Clone, Default)]
pub(crate) struct ObservedLedger {
    report: Option<LedgerReport>,
    /// The losses of all producers, if the host has checked them. Only `lost` of its counts is set.
    audit: Option<LedgerReport>,
    /// On an attached cluster: a leader has not returned the end of its log, which may lack
    /// acknowledged records.
    pub(crate) awaits_log_end: bool,
}

impl ObservedLedger {
    /// From the fields of a recording.
    pub(crate) fn restore(
        report: Option<LedgerReport>,
        audit: Option<LedgerReport>,
    ) -> ObservedLedger {
        ObservedLedger { report, audit, awaits_log_end: false }
    }

    pub(crate) fn report(&self) -> Option<&LedgerReport> {
        self.report.as_ref()
    }

    pub(crate) fn audit(&self) -> Option<&LedgerReport> {
        self.audit.as_ref()
    }

    pub(crate) fn set_report(&mut self, report: Option<LedgerReport>) {
        self.report = report;
    }

    pub(crate) fn set_audit(&mut self, audit: Option<LedgerReport>) {
        self.audit = audit;
    }

    /// The report with the most lost records. Either one may be the newer.
    pub(crate) fn loss_report(&self) -> Option<&LedgerReport> {
        self.audit.iter().chain(&self.report).max_by_key(|report| report.counts.lost)
    }

    /// How many acknowledged records are known to be lost.
    pub(crate) fn lost_count(&self) -> u64 {
        self.loss_report().map_or(0, |report| report.counts.lost)
    }

    /// The same for each topic that has lost some, by name.
    pub(crate) fn lost_by_topic(&self) -> Vec<(String, u64)> {
        let mut topics: BTreeMap<String, u64> = BTreeMap::new();
        for report in self.audit.iter().chain(&self.report) {
            for (topic, count) in &report.lost_by_topic {
                let highest = topics.entry(topic.clone()).or_default();
                *highest = (*highest).max(*count);
            }
        }
        topics.into_iter().collect()
    }

    /// The ledger's counts with the losses of both reports. `unknown_since_ms` is the time of the
    /// first gap in the events.
    pub(crate) fn view(&self, unknown_since_ms: Option<u64>) -> Option<LedgerView> {
        let LedgerReport { counts, has_deleted_records, .. } = *self.report.as_ref()?;
        Some(LedgerView {
            lost: self.lost_count(),
            unknown_since_ms: unknown_since_ms.or(counts.unknown_since_ms),
            has_deleted_records,
            ..counts
        })
    }
}
