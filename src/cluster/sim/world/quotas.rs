//! Quotas in a simulated cluster: requests of a throttled connection arrive later, and connections
//! above the connection quota are delayed before they close.
//!
//! Not here: which client has to wait, and for how long (`engine/quota`).

use super::clients::ADMIN_CONNECTION;
use super::{ScheduledSimEvent, SimStepOutcome, World};
use kafkarium_base::time::Instant;
use kafkarium_engine::io::Input;
use kafkarium_engine::quota::SIMULATED_REQUEST_NS;
use kafkarium_engine::quota::connections::ConnectionQuotas;
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The muted connections of a simulated cluster, and the connection rates of its brokers.
#[derive(Debug, Clone, Default)]
pub(super) struct SimQuotaState {
    muted_until: BTreeMap<ConnectionId, Instant>,
    /// All clients have the same address.
    connection_quotas: BTreeMap<BrokerId, ConnectionQuotas>,
}

impl SimQuotaState {
    /// Forgets the connections that are no longer muted.
    pub(super) fn remove_ended_mutes(&mut self, now: Instant) {
        self.muted_until.retain(|_, until| *until > now);
    }
}

impl World {
    /// Delays all requests on a connection for some milliseconds, except those from outside the
    /// simulation.
    pub(super) fn mute_connection(&mut self, connection: ConnectionId, milliseconds: u64) {
        if connection != ADMIN_CONNECTION {
            let until = self.quotas.muted_until.entry(connection).or_default();
            *until = self.now.plus_millis(milliseconds).max(*until);
        }
    }

    /// Until when a connection is muted; `None` if it is not.
    pub(super) fn muted_until(&mut self, connection: ConnectionId) -> Option<Instant> {
        let until = *self.quotas.muted_until.get(&connection)?;
        if until > self.now {
            return Some(until);
        }
        self.quotas.muted_until.remove(&connection);
        None
    }

    /// A client has closed its connection: its broker notices it after all earlier requests.
    pub(super) fn on_client_disconnected(
        &mut self,
        broker: BrokerId,
        incarnation: u32,
        connection: ConnectionId,
    ) -> SimStepOutcome {
        if let Some(until) = self.muted_until(connection) {
            self.schedule(
                until,
                ScheduledSimEvent::Disconnected { broker, incarnation, connection },
            );
            return SimStepOutcome::default();
        }
        self.traffic.on_connection_closed(connection);
        self.step_broker(
            broker,
            incarnation,
            Input::ConnectionClosed(connection),
            "a client is gone",
        )
    }

    /// Opens a client's connection. Returns after how long it is closed, in milliseconds; `None` if
    /// it is served.
    pub(super) fn throttle_new_connection(&mut self, id: BrokerId) -> Option<u64> {
        let broker = self.nodes.get(&id)?.broker.as_ref()?;
        let quotas = &broker.metadata_image().quotas;
        let windows = broker.config().cluster.clients.quota;
        if quotas.is_empty() {
            return None;
        }
        let opened = self.quotas.connection_quotas.entry(id).or_default();
        opened.record_connection(quotas, windows, self.now, Ipv4Addr::LOCALHOST.into())
    }

    /// A broker has executed a request.
    pub(super) fn record_request_time(&mut self, id: BrokerId, connection: ConnectionId) {
        let Some(node) = self.nodes.get_mut(&id) else { return };
        let now = node.clock.local_time(self.now);
        if let Some(broker) = node.broker.as_mut().filter(|broker| broker.needs_request_times()) {
            broker.record_request_time(now, connection, SIMULATED_REQUEST_NS);
        }
    }
}
