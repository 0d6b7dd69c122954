//! Limits the reading of requests: by their memory, and while a broker is paused.
//!
//! Not here: faults of links (`client_link.rs`).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

/// The bytes in a unit of the budget.
pub(crate) const PERMIT_BYTES: usize = 1024;

/// The bytes of requests that all connections of a broker may hold. Announced frames have a second
/// budget of the same size, so a client that announces much and sends nothing does not delay
/// others.
#[derive(Debug, Clone)]
pub(crate) struct RequestMemoryPool {
    /// The budget of complete requests.
    units: Arc<Semaphore>,
    /// The budget of announced frames.
    reservations: Arc<Semaphore>,
    /// The size of each budget, in units of [`PERMIT_BYTES`].
    total: u32,
}

impl RequestMemoryPool {
    pub(crate) fn new(bytes: usize) -> RequestMemoryPool {
        let total = u32::try_from((bytes / PERMIT_BYTES).max(1)).unwrap_or(u32::MAX >> 3);
        let pool = || Arc::new(Semaphore::new(total as usize));
        RequestMemoryPool { units: pool(), reservations: pool(), total }
    }

    /// Whether there is capacity for a request now.
    pub(crate) fn has_capacity(&self, bytes: usize) -> bool {
        self.units.available_permits() * PERMIT_BYTES >= bytes
    }

    /// The units that a frame takes. One that is larger than the budget takes all of it.
    fn permits_for(&self, bytes: usize) -> u32 {
        u32::try_from(bytes.div_ceil(PERMIT_BYTES)).unwrap_or(u32::MAX).clamp(1, self.total)
    }

    /// Waits for capacity for a request.
    pub(crate) async fn acquire(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.units).acquire_many_owned(self.permits_for(bytes)).await.ok()
    }

    /// Waits for capacity for a frame that was announced.
    pub(crate) async fn reserve_for_frame(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.reservations).acquire_many_owned(self.permits_for(bytes)).await.ok()
    }
}

/// Holds reading back while a broker or its time is paused.
#[derive(Debug, Default)]
pub(crate) struct SocketReadPause {
    is_closed: AtomicBool,
    opened: Notify,
}

impl SocketReadPause {
    /// Opens or shuts it.
    pub(crate) fn set_closed(&self, is_closed: bool) {
        self.is_closed.store(is_closed, Ordering::SeqCst);
        if !is_closed {
            self.opened.notify_waiters();
        }
    }

    /// Whether it is shut.
    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::SeqCst)
    }

    /// Waits until it is open.
    pub(crate) async fn wait_open(&self) {
        loop {
            // Created before the check, so that an opening in between is not missed.
            let opened = self.opened.notified();
            if !self.is_closed() {
                return;
            }
            opened.await;
        }
    }
}
