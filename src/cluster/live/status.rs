//! The state of a broker, for readers that do not wait for its thread.
//!
//! Invariants: the broker's thread and the code that suspends it write the state. Reading it never
//! blocks.
//!
//! Not here: the broker's data, which is in its snapshot.

use crate::history::BrokerExitReason;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_storage::StoreFaultControl;
use parking_lot::Mutex;
use std::sync::Arc;

/// The state of a broker's process.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum BrokerThreadLifecycleState {
    /// It recovers its store.
    #[default]
    Starting,
    /// It takes part.
    Running,
    Ended(BrokerExitReason),
}

#[derive(Default)]
struct LiveBrokerStatusFields {
    phase: BrokerThreadLifecycleState,
    is_fenced: bool,
    is_controller: bool,
    is_suspended: bool,
    store: Option<StoreFaultControl>,
    /// The metadata that it had applied when its process ended.
    last_image: Option<Arc<MetadataImage>>,
}

/// The state of a broker's process, which other threads read without waiting for the broker.
#[derive(Default)]
pub(crate) struct SharedBrokerStatus {
    inner: Mutex<LiveBrokerStatusFields>,
}

impl SharedBrokerStatus {
    /// Marks it as running. True if anything is new.
    pub(crate) fn set_running(&self, is_fenced: bool, is_controller: bool) -> bool {
        let mut inner = self.inner.lock();
        let is_new = inner.phase != BrokerThreadLifecycleState::Running
            || (inner.is_fenced, inner.is_controller) != (is_fenced, is_controller);

        inner.phase = BrokerThreadLifecycleState::Running;
        inner.is_fenced = is_fenced;
        inner.is_controller = is_controller;
        is_new
    }

    pub(crate) fn set_last_image(&self, image: Arc<MetadataImage>) {
        self.inner.lock().last_image = Some(image);
    }

    /// The metadata that it had applied when its process ended; `None` after the first call.
    pub(crate) fn take_last_image(&self) -> Option<Arc<MetadataImage>> {
        self.inner.lock().last_image.take()
    }

    /// Sets the state of its process.
    pub(crate) fn set_phase(&self, phase: BrokerThreadLifecycleState) {
        let mut inner = self.inner.lock();
        if phase != BrokerThreadLifecycleState::Running {
            inner.is_controller = false;
        }
        if matches!(phase, BrokerThreadLifecycleState::Ended(_)) {
            // An open store keeps the database locked.
            inner.store = None;
            inner.is_suspended = false;
        }
        inner.phase = phase;
    }

    /// The state of its process.
    pub(crate) fn phase(&self) -> BrokerThreadLifecycleState {
        self.inner.lock().phase.clone()
    }

    /// It runs, is not fenced and not suspended.
    pub(crate) fn is_serving(&self) -> bool {
        let inner = self.inner.lock();
        inner.phase == BrokerThreadLifecycleState::Running
            && !inner.is_fenced
            && !inner.is_suspended
    }

    /// Marks it as suspended, or not. A process that has ended is never suspended.
    pub(crate) fn set_suspended(&self, is_suspended: bool) {
        let mut inner = self.inner.lock();
        inner.is_suspended =
            is_suspended && !matches!(inner.phase, BrokerThreadLifecycleState::Ended(_));
    }

    /// It is frozen.
    pub(crate) fn is_suspended(&self) -> bool {
        self.inner.lock().is_suspended
    }

    /// Its store is open.
    pub(crate) fn set_store_fault_control(&self, store: StoreFaultControl) {
        self.inner.lock().store = Some(store);
    }

    /// Its store, while it is open.
    pub(crate) fn storage_fault_control(&self) -> Option<StoreFaultControl> {
        self.inner.lock().store.clone()
    }
}
