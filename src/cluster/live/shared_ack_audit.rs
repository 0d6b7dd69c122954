//! The state of the audit of acknowledged records, which the threads of all brokers share.
//!
//! Not here: the passes that look for lost records (`ack_audit.rs`).

use kafkarium_cluster::ack_audit::{AckAudit, is_leader_change};
use kafkarium_engine::observe::EventKind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// This many fingerprints are kept, over all partitions, and as many again until the next clean-up:
/// 48 MiB.
const TRACKED_MAX: usize = 1 << 20;

/// The audit that all brokers of a cluster add to.
#[derive(Debug)]
pub(crate) struct SharedAckAudit {
    audit: Mutex<AckAudit>,
    /// A partition has another leader since the last complete pass.
    pub(super) has_leader_changed: AtomicBool,
    /// One pass at a time.
    pub(super) checking: Mutex<()>,
}

impl Default for SharedAckAudit {
    fn default() -> SharedAckAudit {
        SharedAckAudit {
            audit: Mutex::new(AckAudit::new(TRACKED_MAX)),
            has_leader_changed: AtomicBool::new(false),
            checking: Mutex::default(),
        }
    }
}

impl SharedAckAudit {
    /// Handles an event of any broker.
    pub(crate) fn on_event(&self, event: &EventKind) {
        if is_leader_change(event) {
            self.has_leader_changed.store(true, Ordering::Relaxed);
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, AckAudit> {
        self.audit.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
