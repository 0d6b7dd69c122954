//! The simulated links between brokers. Each direction has its own delay and faults, and keeps its
//! order like a TCP connection.

use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeMap;

/// One direction between two brokers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SimLink {
    /// Messages are lost without an error. Unlike after `link cut`, no connection sends them again:
    /// seeds test that loss too.
    pub is_cut: bool,
    /// The least delay, in microseconds.
    pub delay_us_min: u64,
    /// The largest delay but for the tail, in microseconds.
    pub delay_us_max: u64,
    /// One in so many messages is ten times as late; 0 for none.
    pub tail_one_in: u64,
    /// When the last message arrives: a later one does not overtake it.
    last_arrival: Instant,
}

impl Default for SimLink {
    fn default() -> SimLink {
        SimLink {
            is_cut: false,
            delay_us_min: 50,
            delay_us_max: 500,
            tail_one_in: 50,
            last_arrival: Instant::ZERO,
        }
    }
}

/// All links. Unused ones have the default values.
#[derive(Debug, Clone, Default)]
pub struct SimNetwork {
    links: BTreeMap<(BrokerId, BrokerId), SimLink>,
}

impl SimNetwork {
    /// A direction, to change it.
    pub(crate) fn link_mut(&mut self, from: BrokerId, to: BrokerId) -> &mut SimLink {
        self.links.entry((from, to)).or_default()
    }

    /// When a message that is sent now arrives; `None` if it is lost.
    pub(crate) fn reserve_arrival(
        &mut self,
        from: BrokerId,
        to: BrokerId,
        now: Instant,
        rng: &mut Prng,
    ) -> Option<Instant> {
        let link = self.link_mut(from, to);
        let mut delay_us = rng.next_between(link.delay_us_min, link.delay_us_max);
        if link.tail_one_in > 0 && rng.chance(1, link.tail_one_in) {
            delay_us *= 10;
        }
        if link.is_cut {
            return None;
        }
        let arrival = Instant(now.0 + delay_us * 1_000).max(Instant(link.last_arrival.0 + 1));
        link.last_arrival = arrival;
        Some(arrival)
    }

    /// Cuts or restores both directions.
    pub(crate) fn set_cut(&mut self, a: BrokerId, b: BrokerId, is_cut: bool) {
        self.link_mut(a, b).is_cut = is_cut;
        self.link_mut(b, a).is_cut = is_cut;
    }

    /// Whether messages from one to another are lost.
    pub fn is_cut(&self, from: BrokerId, to: BrokerId) -> bool {
        self.links.get(&(from, to)).is_some_and(|link| link.is_cut)
    }

    /// Every direction with a fault.
    pub(crate) fn faulty_links(&self) -> impl Iterator<Item = ((BrokerId, BrokerId), &SimLink)> {
        let default_link = SimLink::default();
        let is_faulty =
            move |link: &SimLink| link.is_cut || link.delay_us_max != default_link.delay_us_max;
        self.links.iter().filter(move |(_, link)| is_faulty(link)).map(|(ends, link)| (*ends, link))
    }

    /// Whether anything is cut.
    pub(crate) fn has_cuts(&self) -> bool {
        self.links.values().any(|link| link.is_cut)
    }

    /// Resets one direction to the default values.
    pub(crate) fn heal_link(&mut self, ends: (BrokerId, BrokerId)) {
        if let Some(link) = self.links.get_mut(&ends) {
            *link = SimLink { last_arrival: link.last_arrival, ..SimLink::default() };
        }
    }

    /// Resets all links to the default values.
    pub fn heal(&mut self) {
        for link in self.links.values_mut() {
            let last_arrival = link.last_arrival;
            *link = SimLink { last_arrival, ..SimLink::default() };
        }
    }
}
