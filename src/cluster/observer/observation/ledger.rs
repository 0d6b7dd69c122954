//! The host's reports about acknowledged records: which of them can be read, and which are lost.
//!
//! Not here: the checks of the records (`workload/ledger`).

use kafkarium_command::predicate::LossScope;
use kafkarium_view::LedgerView;
use kafkarium_view::ledger::{LedgerReport, LossEvidence};
use std::collections::BTreeSet;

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

    fn lost_in(&self, scope: LossScope) -> u64 {
        LossEvidence::of_reports(scope, self.report(), self.audit()).lost().unwrap_or(0)
    }

    /// How many acknowledged records are known to be lost.
    pub(crate) fn lost_count(&self) -> u64 {
        self.lost_in(LossScope::All)
    }

    /// The report that has found that many.
    pub(crate) fn loss_report(&self) -> Option<&LedgerReport> {
        self.report.iter().chain(&self.audit).find(|report| report.counts.lost == self.lost_count())
    }

    /// The lost records of each topic that has some, by name.
    pub(crate) fn lost_by_topic(&self) -> Vec<(String, u64)> {
        let reports = self.report.iter().chain(&self.audit);
        let topics: BTreeSet<_> = reports.flat_map(|report| report.lost_by_topic.keys()).collect();
        let count = |topic: &String| (topic.clone(), self.lost_in(LossScope::Topic(topic)));
        topics.into_iter().map(count).collect()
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
