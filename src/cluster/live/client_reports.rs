//! The reports about clients that brokers have handed over, until the observer takes them.
//!
//! Invariant: they belong to the host, so they outlive their broker. A broker hands them over with
//! each snapshot, at a producer's first write on a connection, when a connection closes, and before
//! it ends.

use kafkarium_observer::client_counters::ConnectionTrafficReport;
use parking_lot::Mutex;

/// The most reports that wait. The host takes them twice a second, even if nothing watches it.
const REPORTS_MAX: usize = 65_536;

/// Reports in the order in which they were handed over.
#[derive(Debug, Default)]
pub(crate) struct HandedOverReports {
    pub reports: Vec<ConnectionTrafficReport>,
    /// Later ones were dropped.
    pub has_gap: bool,
}

/// The reports of all brokers.
#[derive(Debug, Default)]
pub(crate) struct ClientReportQueue(Mutex<HandedOverReports>);

impl ClientReportQueue {
    pub(crate) fn add(&self, reports: impl IntoIterator<Item = ConnectionTrafficReport>) {
        let mut waiting = self.0.lock();
        for report in reports {
            if waiting.reports.len() < REPORTS_MAX {
                waiting.reports.push(report);
            } else {
                waiting.has_gap = true;
            }
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().reports.is_empty()
    }

    pub(crate) fn take(&self) -> HandedOverReports {
        std::mem::take(&mut self.0.lock())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::ids::ConnectionId;
    use std::sync::Arc;

    #[test]
    fn reports_beyond_the_limit_leave_a_gap() {
        let queue = ClientReportQueue::default();
        let report = ConnectionTrafficReport::new(ConnectionId(1), Arc::default());
        queue.add(std::iter::repeat_n(report, REPORTS_MAX + 1));

        let taken = queue.take();
        assert_eq!((taken.reports.len(), taken.has_gap), (REPORTS_MAX, true));
        assert!(queue.is_empty() && !queue.take().has_gap);
    }
}
