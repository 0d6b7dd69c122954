//! Brokers that have asked a client to wait before its next request (KIP-219).

use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeMap;

/// The time until which each broker throttles this client.
#[derive(Debug, Clone, Default)]
pub(crate) struct ThrottleDeadlines(BTreeMap<BrokerId, u64>);

impl ThrottleDeadlines {
    /// Records the throttle time in a broker's response.
    pub(crate) fn on_response(&mut self, now_ms: u64, broker: BrokerId, response: &Response) {
        if let wait_ms @ 1.. = response.throttled_ms() {
            self.0.insert(broker, now_ms + wait_ms);
        }
    }

    /// Lets the next request to a broker wait at least until a time, in milliseconds.
    pub(crate) fn delay_until(&mut self, broker: BrokerId, until_ms: u64) {
        let known_ms = self.0.entry(broker).or_default();
        *known_ms = until_ms.max(*known_ms);
    }

    /// When a broker can get the next request, in milliseconds; `None`: now.
    pub(crate) fn throttled_until(&self, now_ms: u64, broker: BrokerId) -> Option<u64> {
        self.0.get(&broker).copied().filter(|until_ms| now_ms < *until_ms)
    }
}
