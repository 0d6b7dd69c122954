//! Chooses a broker for requests that any broker can answer: the first address until its connection
//! ends, then the next one.
//!
//! Invariants: an address is used again until any connection ends or a request to it fails, because
//! the best address may come first in the list. Each request moves on by at most one address, so
//! connections that end in a regular rhythm do not always lead to the same broker.
//!
//! Not here: the addresses and the connections. `net/driver.rs` has those over TCP,
//! `cluster/sim/clients/connections.rs` the simulated ones.

/// The index of the broker address that a client uses for requests to any broker.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AddressRotation {
    index: usize,
    /// A connection has ended since the last request.
    should_rotate: bool,
}

impl AddressRotation {
    /// Records that any connection has ended.
    pub fn on_connection_closed(&mut self) {
        self.should_rotate = true;
    }

    /// Moves on to the next address.
    pub fn advance(&mut self) {
        self.index = self.index.wrapping_add(1);
    }

    /// The index of the address for a request to any broker; 0 if there are no addresses.
    pub fn next_index(&mut self, address_count: usize) -> usize {
        if std::mem::take(&mut self.should_rotate) {
            self.advance();
        }
        self.index % address_count.max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_reused_until_a_connection_closes() {
        let mut rotation = AddressRotation::default();
        assert_eq!([rotation.next_index(3), rotation.next_index(3)], [0, 0]);
        rotation.on_connection_closed();
        rotation.on_connection_closed();
        assert_eq!(
            [rotation.next_index(3), rotation.next_index(3)],
            [1, 1],
            "one step a question, however many connections have ended"
        );
        rotation.on_connection_closed();
        assert_eq!(rotation.next_index(3), 2);
        rotation.on_connection_closed();
        assert_eq!(rotation.next_index(3), 0);
        assert_eq!(rotation.next_index(0), 0);
    }
}
