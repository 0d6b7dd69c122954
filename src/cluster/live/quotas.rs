//! Applies quotas on sockets: a broker stops reading from a client above its quota for a while, and
//! delays connections above the connection quota before it closes them.
//!
//! Invariant: without quotas a request or a connection costs one read of an atomic.
//!
//! Not here: which client has to wait, and for how long (`engine/quota`).

use crate::client_link::BrokerClientNetworkLink;
use kafkarium_base::config::QuotaWindows;
use kafkarium_base::time::Instant;
use kafkarium_engine::quota::connections::ConnectionQuotas;
use kafkarium_engine::quota::image::QuotaImage;
use kafkarium_engine::quota::limit::QuotaType;
use parking_lot::Mutex;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// How often time is checked while it is paused.
const PAUSED_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Until when a connection is not read, in cluster time; 0: it is.
#[derive(Debug, Default)]
pub(crate) struct ConnectionMuteDeadline(AtomicU64);

impl ConnectionMuteDeadline {
    /// Stops reading for some milliseconds.
    pub(crate) fn mute_for(&self, now: Instant, milliseconds: u64) {
        self.0.fetch_max(now.plus_millis(milliseconds).0, Ordering::Relaxed);
    }

    /// Whether it is not read, or was not a moment ago.
    pub(crate) fn is_muted(&self) -> bool {
        self.0.load(Ordering::Relaxed) != 0
    }

    /// Waits until it is read again.
    pub(crate) async fn wait_unmuted(&self, link: &BrokerClientNetworkLink) {
        loop {
            let until = self.0.load(Ordering::Relaxed);
            if until == 0 {
                return;
            }

            if Instant(until) <= link.now() {
                // Unless it was prolonged in this moment.
                let _ = self.0.compare_exchange(until, 0, Ordering::Relaxed, Ordering::Relaxed);
            } else if let Some(moment) = link.real_deadline(Instant(until)) {
                tokio::time::sleep_until(moment.into()).await;
            } else {
                tokio::time::sleep(PAUSED_POLL_INTERVAL).await;
            }
        }
    }
}

/// How many connections to a broker each address may open.
#[derive(Debug, Default)]
pub(crate) struct ConnectionRateLimiter {
    is_limited: AtomicBool,
    state: Mutex<ConnectionRateState>,
}

#[derive(Debug, Default)]
struct ConnectionRateState {
    quotas: Arc<QuotaImage>,
    windows: QuotaWindows,
    /// The recent connections of each address.
    connections: ConnectionQuotas,
}

impl ConnectionRateLimiter {
    /// Applies new quotas.
    pub(crate) fn update(&self, quotas: &Arc<QuotaImage>, windows: QuotaWindows) {
        let mut state = self.state.lock();
        state.quotas = Arc::clone(quotas);
        state.windows = windows;
        self.is_limited
            .store(quotas.has_quota_of_type(QuotaType::ConnectionCreationRate), Ordering::Relaxed);
    }

    /// An address has opened a connection. How long it is held before it is closed; `None`: it is
    /// served.
    pub(crate) fn record_connection(&self, now: Instant, address: IpAddr) -> Option<Duration> {
        if !self.is_limited.load(Ordering::Relaxed) {
            return None;
        }

        let mut state = self.state.lock();
        let ConnectionRateState { quotas, windows, connections } = &mut *state;
        connections.record_connection(quotas, *windows, now, address).map(Duration::from_millis)
    }
}
