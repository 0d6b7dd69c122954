//! Faults on the connections between a broker and its clients: when requests arrive, and when
//! responses are sent.
//!
//! A client's connection is TCP, so a fault never removes data from it. On a cut or held link the
//! data waits until the fault is removed; lost data is sent again and arrives late; a client with a
//! shorter timeout gives up. The faults are those of the host's links, as between brokers.
//!
//! Invariants: without faults no state of the host is read. Requests and responses of a connection
//! keep their order.
//!
//! Not here: opening a connection, which the kernel does, so it works over a cut link too; and
//! closing it: when a broker's process ends, its connections are reset.

use crate::flow_control::SocketReadPause;
use crate::host::LiveHostState;
use kafkarium_base::time::Instant;
use kafkarium_faults::{CLIENTS, Link, LinkFaults};
use kafkarium_protocol::ids::BrokerId;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The network link between one broker and its clients, with its injected faults.
pub(crate) struct BrokerClientNetworkLink {
    host: Arc<LiveHostState>,
    pub broker: BrokerId,
    is_faulty: AtomicBool,
    is_outbound_stopped: AtomicBool,
    inbound: SocketReadPause,
}

impl BrokerClientNetworkLink {
    /// The link of a broker that starts, with the active faults.
    pub(crate) fn new(host: Arc<LiveHostState>, broker: BrokerId) -> BrokerClientNetworkLink {
        let link = BrokerClientNetworkLink {
            host,
            broker,
            is_faulty: AtomicBool::new(false),
            is_outbound_stopped: AtomicBool::new(false),
            inbound: SocketReadPause::default(),
        };
        link.reload_faults();
        link
    }

    /// Reads the faults again.
    pub(crate) fn reload_faults(&self) {
        let from_clients = (CLIENTS, self.broker);
        let to_clients = (self.broker, CLIENTS);
        let (inbound, outbound) = self
            .host
            .with_link_faults(|links| (links.faults(from_clients), links.faults(to_clients)));

        let healthy = LinkFaults::default();
        self.is_faulty.store(inbound != healthy || outbound != healthy, Ordering::SeqCst);
        self.is_outbound_stopped.store(outbound.is_blocked(), Ordering::SeqCst);
        self.inbound.set_closed(inbound.is_blocked());

        for (link, faults) in [(from_clients, inbound), (to_clients, outbound)] {
            if !faults.is_blocked() {
                self.host.lock_client_errors().record_delivered(link);
            }
        }
    }

    /// Whether the link may have a fault.
    pub(crate) fn is_faulty(&self) -> bool {
        self.is_faulty.load(Ordering::SeqCst)
    }

    /// Waits until the bytes that a client has sent can arrive.
    pub(crate) async fn wait_readable(&self) {
        self.record_if_blocked((CLIENTS, self.broker), || self.inbound.is_closed());
        self.inbound.wait_open().await;
    }

    /// Records the link as blocked if it cannot deliver the response.
    pub(crate) fn on_response_queued(&self) {
        self.record_if_blocked((self.broker, CLIENTS), || !self.is_writable());
    }

    fn record_if_blocked(&self, link: Link, is_blocked: impl Fn() -> bool) {
        if is_blocked() {
            let now = self.now();
            let mut errors = self.host.lock_client_errors();
            // The link may have healed before the lock was free.
            if is_blocked() {
                errors.record_undelivered(link, now);
            }
        }
    }

    /// Whether bytes to clients can leave.
    pub(crate) fn is_writable(&self) -> bool {
        !self.is_outbound_stopped.load(Ordering::SeqCst)
    }

    /// When a client's frame of this size arrives if it is sent now.
    pub(crate) fn request_arrival_time(&self, bytes: usize) -> Instant {
        self.host.client_frame_arrival_time((CLIENTS, self.broker), bytes)
    }

    /// When a frame of this size reaches its client if it is sent now.
    pub(crate) fn response_arrival_time(&self, bytes: usize) -> Instant {
        self.host.client_frame_arrival_time((self.broker, CLIENTS), bytes)
    }

    /// Cluster time now.
    pub(crate) fn now(&self) -> Instant {
        self.host.clock.now()
    }

    /// The real moment of a moment of cluster time; `None` while time is paused.
    pub(crate) fn real_deadline(&self, at: Instant) -> Option<std::time::Instant> {
        self.host.clock.real_deadline(at)
    }
}
