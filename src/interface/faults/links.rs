//! Decides what happens to a message between brokers, or between a broker and a client, with the
//! active faults.
//!
//! A link has one direction, and its connections behave like those of TCP. Messages keep their
//! order when they are delayed. A lost packet is sent again, so a cut or a loss makes messages
//! late, and a request is lost only if its sender gives up first. Retransmissions after a cut
//! follow at once, without TCP's backoff.
//!
//! A broker whose heartbeat times out closes that connection, and a new one needs both directions.
//! So a cut from the controller to a broker stops the broker's heartbeats too. Other requests still
//! pass a link whose opposite direction is cut.
//!
//! Records and all other messages between brokers have separate connections ([`PeerConnection`]).
//! If a link reorders, the sender opens a new connection: messages on the old one arrive late,
//! after newer ones, and a repeated request arrives twice. This module only decides; the host
//! delivers the message, now, later or never.
//!
//! Invariants: the same calls with the same random numbers return the same decisions. Without
//! faults a message is delivered at once.
//!
//! Not here: threads, clocks, and the reaction of the receiver.

use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::{
    PeerConnection, PeerMessage, PeerMessageBody, PeerRequest, PeerResponse,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// A directed link: sender and receiver.
pub type Link = (BrokerId, BrokerId);

/// A lost packet is sent again after this time, then after twice that, and so on (the least that
/// Linux waits, `TCP_RTO_MIN`).
const RETRANSMIT_TIMEOUT: Duration = Duration::from_millis(200);
/// The most consecutive losses, which take 25 seconds. Then a client's packet arrives, and a broker
/// gives up its message.
const MAX_LOSSES: u32 = 7;
/// The longest delay of a message on a throttled link, unless it is a follower's fetch: a
/// connection's buffers hold no more, and the sender of further messages waits for space.
const BACKLOG_MAX: Duration = Duration::from_secs(5);
/// The same for the fetches of followers. It only limits the number of probes that wait behind a
/// response.
const REPLICATION_BACKLOG_MAX: Duration = Duration::from_hours(1);

/// The most messages that wait on a held or cut link: those of minutes. The senders of older ones
/// have given up.
const HELD_MAX: usize = 1_024;

/// How long an overtaken message takes, in milliseconds: from less than any timeout to more than
/// most.
const OVERTAKEN_MS_MIN: u64 = 300;
const OVERTAKEN_MS_MAX: u64 = 4_000;

/// The size of a message's header and fields on a throttled link, in bytes.
const MESSAGE_OVERHEAD_BYTES: u64 = 100;

/// The faults of a link.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkFaults {
    /// Every packet is lost.
    pub is_cut: bool,
    /// The delay of every message.
    pub delay: Duration,
    /// The most random delay in addition.
    pub jitter: Duration,
    /// How many of a million packets are lost.
    pub loss_per_million: u32,
    /// How many of a million messages are overtaken by later ones.
    pub reordered_per_million: u32,
    /// Messages wait until the link is released.
    pub is_held: bool,
    /// The throughput, in bytes per second.
    pub bytes_per_s: Option<u64>,
}

/// What a link with faults does with a message: deliver it now or later, hold it, or lose it.
#[derive(Debug, Clone, PartialEq)]
pub enum LinkDeliveryDecision {
    /// It arrives now.
    Now(PeerMessage),
    /// It arrives at this moment.
    At(Instant, PeerMessage),
    /// It arrives at this moment, and later messages arrive before it.
    Overtaken(Instant, PeerMessage),
    /// The link holds it until it is released.
    Held,
    /// It does not arrive, unless [`LinkFaultTable::take_retransmissions`] returns it after a cut.
    Lost,
}

impl LinkFaults {
    /// Whether no bytes pass on a connection: it keeps them, and continues when the fault has
    /// ended.
    pub fn is_blocked(&self) -> bool {
        self.is_cut || self.is_held
    }

    /// How often the next packet is lost before it arrives.
    fn sample_losses(&self, rng: &mut Prng) -> u32 {
        let share = u64::from(self.loss_per_million);
        if share == 0 {
            return 0;
        }

        let mut losses = 0;
        while losses < MAX_LOSSES && rng.next_below(1_000_000) < share {
            losses += 1;
        }
        losses
    }

    /// The extra delay of the next message if later ones overtake it.
    fn sample_reorder_delay(&self, rng: &mut Prng) -> Option<Duration> {
        let share = u64::from(self.reordered_per_million);
        if share == 0 || rng.next_below(1_000_000) >= share {
            return None;
        }
        Some(Duration::from_millis(rng.next_between(OVERTAKEN_MS_MIN, OVERTAKEN_MS_MAX)))
    }
}

/// The messages in flight on a connection.
#[derive(Debug, Clone, Copy, Default)]
struct ConnectionBacklog {
    /// No message arrives before this moment, so that the order is kept.
    not_before: Instant,
    /// The end of the current transmission on a throttled link.
    busy_until: Instant,
}

/// The faults of one link, the messages that it holds, and the earliest arrival of the next ones.
#[derive(Debug, Clone, Default)]
struct NetworkLinkQueue {
    faults: LinkFaults,
    held: VecDeque<PeerMessage>,
    /// The messages that a cut has lost, each with the time at which it was sent.
    unacknowledged: VecDeque<(Instant, PeerMessage)>,
    /// The link is cut, and its receiver has no open connection for heartbeats to its sender.
    blocks_heartbeats: bool,
    replication: ConnectionBacklog,
    /// All other messages, and those of clients.
    control: ConnectionBacklog,
    /// Packets lost since the link was last healthy.
    lost: u64,
}

/// The faults of all links of a cluster. It decides when each message arrives.
#[derive(Debug, Clone, Default)]
pub struct LinkFaultTable {
    states: BTreeMap<Link, NetworkLinkQueue>,
}

impl LinkFaultTable {
    /// Whether every message is delivered at once: then the host need not call this module.
    pub fn are_all_links_healthy(&self, now: Instant) -> bool {
        self.states.values().all(|state| {
            state.faults == LinkFaults::default()
                && state.replication.not_before.max(state.control.not_before) <= now
        })
    }

    pub fn faults(&self, link: Link) -> LinkFaults {
        self.states.get(&link).map(|state| state.faults).unwrap_or_default()
    }

    /// Every link with a fault.
    pub fn faulty_links(&self) -> impl Iterator<Item = (Link, LinkFaults)> {
        let faulty = self.states.iter().filter(|(_, state)| state.faults != LinkFaults::default());
        faulty.map(|(link, state)| (*link, state.faults))
    }

    /// The number of messages that a link holds.
    pub fn held_message_count(&self, link: Link) -> usize {
        self.states.get(&link).map_or(0, |state| state.held.len())
    }

    /// The number of packets lost on a link since it was last healthy.
    pub fn lost_message_count(&self, link: Link) -> u64 {
        self.states.get(&link).map_or(0, |state| state.lost)
    }

    /// Sets the faults of a link. Returns the messages that it no longer holds; a cut link loses
    /// them.
    pub fn set_faults(&mut self, link: Link, faults: LinkFaults) -> Vec<PeerMessage> {
        let state = self.states.entry(link).or_default();
        let before = std::mem::replace(&mut state.faults, faults);
        if faults == LinkFaults::default() {
            state.lost = 0;
        }
        state.blocks_heartbeats &= faults.is_cut;
        if (before.bytes_per_s, before.loss_per_million)
            != (faults.bytes_per_s, faults.loss_per_million)
        {
            // A response in flight may take minutes. The follower's next probe overtakes it, and
            // the follower fetches again.
            state.replication = ConnectionBacklog::default();
        }

        let released = if faults.is_held { Vec::new() } else { state.held.drain(..).collect() };
        if faults.is_cut {
            return Vec::new();
        }

        // A host heals the two directions one after the other, and the heartbeat that this one has
        // lost keeps its place among the retransmissions.
        if before.is_cut
            && let Some(opposite) = self.states.get_mut(&(link.1, link.0))
        {
            opposite.blocks_heartbeats = false;
        }
        released
    }

    /// The messages that have waited for the end of a link's cut, in order and each with its link:
    /// those that the link has lost, and heartbeats in the opposite direction. The host sends them
    /// again.
    pub fn take_retransmissions(
        &mut self,
        (from, to): Link,
        now: Instant,
    ) -> Vec<(Link, PeerMessage)> {
        let mut messages = Vec::new();
        if self.faults((from, to)).is_cut {
            return messages;
        }

        for link in [(from, to), (to, from)] {
            let Some(state) = self.states.get_mut(&link).filter(|state| !state.faults.is_cut)
            else {
                continue;
            };
            for (sent_at, mut message) in state.unacknowledged.drain(..) {
                if is_awaited(&message, sent_at, now) {
                    // The receiver must not take the duration of the cut for a delay of the link.
                    message.stamp.sent_at_ms += now.as_millis().saturating_sub(sent_at.as_millis());
                    messages.push((link, message));
                }
            }
        }
        messages
    }

    /// Later messages on a link arrive after this moment: behind a message that the host delayed.
    pub fn delay_later_messages(&mut self, link: Link, at: Instant) {
        let state = self.states.entry(link).or_default();
        for backlog in [&mut state.replication, &mut state.control] {
            backlog.not_before = backlog.not_before.max(at);
        }
    }

    /// Resets a broker's connections: messages in transit are lost.
    pub fn reset_broker_connections(&mut self, broker: BrokerId) {
        for ((from, to), state) in &mut self.states {
            if *from == broker || *to == broker {
                *state = NetworkLinkQueue {
                    faults: state.faults,
                    lost: state.lost,
                    blocks_heartbeats: state.faults.is_cut,
                    ..NetworkLinkQueue::default()
                };
            }
        }
    }

    /// Decides whether and when a message arrives.
    pub fn decide_delivery(
        &mut self,
        link: Link,
        message: PeerMessage,
        now: Instant,
        rng: &mut Prng,
    ) -> LinkDeliveryDecision {
        let (from, to) = link;
        let lacks_connection = is_heartbeat_request(&message)
            && self.states.get(&(to, from)).is_some_and(|opposite| opposite.blocks_heartbeats);
        if lacks_connection && !self.faults(link).is_cut {
            self.states.entry(link).or_default().keep_for_retransmission(now, message);
            return LinkDeliveryDecision::Lost;
        }

        let Some(state) = self.states.get_mut(&link) else {
            return LinkDeliveryDecision::Now(message);
        };
        let faults = state.faults;

        if faults.is_cut {
            // A broker has one heartbeat in flight, so its next one follows a timeout.
            state.blocks_heartbeats |= is_heartbeat_response(&message);
            state.keep_for_retransmission(now, message);
            state.lost += 1;
            return LinkDeliveryDecision::Lost;
        }

        if faults.is_held {
            if state.held.len() == HELD_MAX {
                state.held.pop_front();
                state.lost += 1;
            }
            state.held.push_back(message);
            return LinkDeliveryDecision::Held;
        }

        if let Some(late) = faults.sample_reorder_delay(rng) {
            return LinkDeliveryDecision::Overtaken(now + late, message);
        }
        state.transmit(message, now, rng)
    }

    /// The arrival of a frame with this many bytes on a client's connection. Cuts and holds are
    /// ignored here: the connection keeps its bytes.
    pub fn reserve_arrival(
        &mut self,
        link: Link,
        bytes: u64,
        now: Instant,
        rng: &mut Prng,
    ) -> Instant {
        let Some(state) = self.states.get_mut(&link) else { return now };
        let at = state.reserve_arrival(PeerConnection::Control, bytes, now, rng);
        let at = at + retransmission_delay(state.faults.sample_losses(rng));
        // The connection keeps its order. Its client closes it, and the next one is faster.
        at + state.faults.sample_reorder_delay(rng).unwrap_or_default()
    }
}

impl NetworkLinkQueue {
    fn backlog(&mut self, connection: PeerConnection) -> &mut ConnectionBacklog {
        match connection {
            PeerConnection::Replication => &mut self.replication,
            PeerConnection::Control => &mut self.control,
        }
    }

    /// Keeps a message, to be sent again when a cut ends. Only the newest ones are kept.
    fn keep_for_retransmission(&mut self, now: Instant, message: PeerMessage) {
        if self.unacknowledged.len() == HELD_MAX {
            self.unacknowledged.pop_front();
        }
        self.unacknowledged.push_back((now, message));
    }

    /// Decides when a message between brokers arrives on a link that is neither cut nor held.
    fn transmit(
        &mut self,
        mut message: PeerMessage,
        now: Instant,
        rng: &mut Prng,
    ) -> LinkDeliveryDecision {
        let losses = self.faults.sample_losses(rng);
        let lost_time = retransmission_delay(losses);
        self.lost += u64::from(losses);
        if losses == MAX_LOSSES || (losses > 0 && !is_awaited(&message, now, now + lost_time)) {
            return LinkDeliveryDecision::Lost;
        }
        message.stamp.retransmissions = losses;

        let connection = message.connection();
        let bytes = match connection {
            PeerConnection::Replication => estimated_size(&message),
            // The metadata log is JSON here, and the quorum's timeouts are short. Its real size
            // would stop a quorum that works on Kafka.
            PeerConnection::Control => MESSAGE_OVERHEAD_BYTES,
        };
        let first_attempt = self.reserve_arrival(connection, bytes, now, rng);

        let backlog = self.backlog(connection);
        let at = (first_attempt + lost_time).max(backlog.not_before);
        backlog.not_before = match connection {
            PeerConnection::Replication => at,
            // Kafka has a connection for each purpose, so a retransmission delays no other message.
            PeerConnection::Control => first_attempt.max(backlog.not_before),
        };
        if at <= now {
            LinkDeliveryDecision::Now(message)
        } else {
            LinkDeliveryDecision::At(at, message)
        }
    }

    /// When a message arrives that is not lost, without regard to the order.
    fn reserve_arrival(
        &mut self,
        connection: PeerConnection,
        bytes: u64,
        now: Instant,
        rng: &mut Prng,
    ) -> Instant {
        let mut at = now + self.faults.delay;
        let jitter_ns = u64::try_from(self.faults.jitter.as_nanos()).unwrap_or(u64::MAX);
        if jitter_ns > 0 {
            at = at + Duration::from_nanos(rng.next_between(0, jitter_ns));
        }
        let Some(rate) = self.faults.bytes_per_s else { return at };

        let backlog_max = match connection {
            PeerConnection::Replication => REPLICATION_BACKLOG_MAX,
            PeerConnection::Control => BACKLOG_MAX,
        };
        let transmission = Duration::from_nanos(bytes.saturating_mul(1_000_000_000) / rate.max(1));
        let backlog = self.backlog(connection);
        backlog.busy_until =
            (backlog.busy_until.max(now) + transmission.min(backlog_max)).min(now + backlog_max);
        at.max(backlog.busy_until)
    }
}

/// Whether a message is a broker's heartbeat, or its registration, which uses the same connection.
fn is_heartbeat_request(message: &PeerMessage) -> bool {
    matches!(
        message.body,
        PeerMessageBody::Request(PeerRequest::BrokerHeartbeat(_) | PeerRequest::RegisterBroker(_))
    )
}

/// Whether a message is the response to one of those.
fn is_heartbeat_response(message: &PeerMessage) -> bool {
    matches!(
        message.body,
        PeerMessageBody::Response(
            PeerResponse::BrokerHeartbeat(_) | PeerResponse::RegisterBroker(_)
        )
    )
}

/// How much later a packet arrives that was lost so many times.
fn retransmission_delay(losses: u32) -> Duration {
    RETRANSMIT_TIMEOUT * ((1 << losses) - 1)
}

/// Whether the connection of a message is still open at a moment. The receiver of a response drops
/// it if it is too late.
fn is_awaited(message: &PeerMessage, sent_at: Instant, at: Instant) -> bool {
    message.timeout_ms.is_none_or(|timeout_ms| at < sent_at.plus_millis(timeout_ms))
}

/// The approximate size of a message on the network, in bytes.
pub fn estimated_size(message: &PeerMessage) -> u64 {
    let bytes: usize = match &message.body {
        PeerMessageBody::Response(PeerResponse::ReplicaFetch(response)) => response
            .partitions
            .iter()
            .flat_map(|partition| &partition.batches)
            .map(kafkarium_protocol::batch::Batch::size)
            .sum(),
        PeerMessageBody::Response(PeerResponse::QuorumFetch(response)) => {
            response.batches.iter().map(kafkarium_protocol::batch::Batch::size).sum()
        }
        PeerMessageBody::Response(PeerResponse::FetchSnapshot(response)) => response.bytes.len(),
        PeerMessageBody::Request(PeerRequest::ReplicaFetch(request)) => {
            request.partitions.len() * 40
        }
        _ => 0,
    };
    MESSAGE_OVERHEAD_BYTES + u64::try_from(bytes).unwrap_or(u64::MAX / 2)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CLIENTS;
    use kafkarium_protocol::peer::{
        BeginQuorumEpochRequest, BrokerHeartbeatRequest, BrokerHeartbeatResponse, PeerRequest,
        ReplicaFetchResponse,
    };

    const LINK: Link = (BrokerId(1), BrokerId(2));

    fn message(n: u64) -> PeerMessage {
        let body = BeginQuorumEpochRequest { epoch: 1, leader: BrokerId(1) };
        PeerMessage::new(n, PeerMessageBody::Request(PeerRequest::BeginQuorumEpoch(body)))
    }

    fn at(ms: u64) -> Instant {
        Instant::from_millis(ms)
    }

    #[test]
    fn order_is_kept_when_a_delay_ends() {
        let mut links = LinkFaultTable::default();
        let mut rng = Prng::new(1);
        assert!(links.are_all_links_healthy(at(0)));
        links.set_faults(
            LINK,
            LinkFaults { delay: Duration::from_millis(50), ..LinkFaults::default() },
        );
        assert_eq!(
            links.decide_delivery(LINK, message(1), at(0), &mut rng),
            LinkDeliveryDecision::At(at(50), message(1))
        );
        links.set_faults(LINK, LinkFaults::default());
        assert!(!links.are_all_links_healthy(at(10)));
        assert_eq!(
            links.decide_delivery(LINK, message(2), at(10), &mut rng),
            LinkDeliveryDecision::At(at(50), message(2))
        );
        assert_eq!(
            links.decide_delivery(LINK, message(3), at(60), &mut rng),
            LinkDeliveryDecision::Now(message(3))
        );
        assert!(links.are_all_links_healthy(at(60)));
    }

    #[test]
    fn a_link_that_is_held_for_long_loses_its_oldest_messages() {
        let mut links = LinkFaultTable::default();
        let mut rng = Prng::new(1);
        links.set_faults(LINK, LinkFaults { is_held: true, ..LinkFaults::default() });
        for n in 0..HELD_MAX as u64 + 2 {
            links.decide_delivery(LINK, message(n), at(0), &mut rng);
        }
        assert_eq!((links.held_message_count(LINK), links.lost_message_count(LINK)), (HELD_MAX, 2));
        assert_eq!(links.set_faults(LINK, LinkFaults::default())[0], message(2));
    }

    #[test]
    fn what_is_held_comes_out_in_order_and_a_cut_loses_it() {
        let mut links = LinkFaultTable::default();
        let mut rng = Prng::new(1);
        links.set_faults(LINK, LinkFaults { is_held: true, ..LinkFaults::default() });
        for n in 0..2 {
            assert_eq!(
                links.decide_delivery(LINK, message(n), at(0), &mut rng),
                LinkDeliveryDecision::Held
            );
        }
        assert_eq!(links.held_message_count(LINK), 2);
        assert_eq!(links.set_faults(LINK, LinkFaults::default()), [message(0), message(1)]);
        links.set_faults(LINK, LinkFaults { is_cut: true, ..LinkFaults::default() });
        assert_eq!(
            links.decide_delivery(LINK, message(3), at(0), &mut rng),
            LinkDeliveryDecision::Lost
        );
        assert_eq!(
            (links.lost_message_count(LINK), links.lost_message_count((LINK.1, LINK.0))),
            (1, 0)
        );
        assert_eq!(
            links.decide_delivery((LINK.1, LINK.0), message(4), at(0), &mut rng),
            LinkDeliveryDecision::Now(message(4))
        );
    }

    #[test]
    fn messages_are_sent_again_after_a_cut_unless_their_sender_has_given_up_or_ended() {
        let mut links = LinkFaultTable::default();
        let mut rng = Prng::new(1);
        links.set_faults(LINK, LinkFaults { is_cut: true, ..LinkFaults::default() });
        for (n, timeout_ms) in [(1, Some(5_000)), (2, Some(1_000)), (3, None)] {
            links.decide_delivery(LINK, PeerMessage { timeout_ms, ..message(n) }, at(0), &mut rng);
        }
        assert_eq!(links.take_retransmissions(LINK, at(500)), [], "it is still cut");

        links.set_faults(LINK, LinkFaults::default());
        let mut after_a_kill = links.clone();
        after_a_kill.reset_broker_connections(LINK.0);
        assert_eq!(after_a_kill.take_retransmissions(LINK, at(2_000)), []);

        let resent = links.take_retransmissions(LINK, at(2_000));
        let resent =
            resent.iter().map(|(_, message)| (message.correlation_id, message.stamp.sent_at_ms));
        assert_eq!(Vec::from_iter(resent), [(1, 2_000), (3, 2_000)]);
        assert_eq!(links.take_retransmissions(LINK, at(2_000)), []);
    }

    #[test]
    fn a_heartbeat_after_a_lost_response_waits_until_both_directions_work() {
        let opposite = (LINK.1, LINK.0);
        let request = PeerRequest::BrokerHeartbeat(BrokerHeartbeatRequest {
            broker: LINK.1,
            broker_epoch: 1,
            current_metadata_offset: 1,
            want_fence: false,
            want_shut_down: false,
            damaged: BTreeMap::new(),
        });
        let heartbeat = PeerMessage::new(1, PeerMessageBody::Request(request));
        let response = PeerResponse::BrokerHeartbeat(BrokerHeartbeatResponse {
            error: kafkarium_protocol::error::ErrorCode::None,
            is_caught_up: true,
            is_fenced: false,
            should_shut_down: false,
        });
        let response = PeerMessage::new(1, PeerMessageBody::Response(response));
        let arrives = |links: &mut LinkFaultTable, link, message: &PeerMessage| {
            let decision = links.decide_delivery(link, message.clone(), at(0), &mut Prng::new(1));
            decision != LinkDeliveryDecision::Lost
        };

        let mut links = LinkFaultTable::default();
        links.set_faults(LINK, LinkFaults { is_cut: true, ..LinkFaults::default() });
        assert!(arrives(&mut links, opposite, &heartbeat), "its connection is still open");
        assert!(!arrives(&mut links, LINK, &response));
        assert!(!arrives(&mut links, opposite, &heartbeat));
        assert!(arrives(&mut links, opposite, &message(2)), "other requests pass");

        let mut after_a_restart = links.clone();
        after_a_restart.reset_broker_connections(LINK.1);
        assert!(!arrives(&mut after_a_restart, opposite, &heartbeat));

        links.set_faults(LINK, LinkFaults::default());
        assert_eq!(
            links.take_retransmissions(LINK, at(0)),
            [(LINK, response), (opposite, heartbeat.clone())]
        );
        assert!(arrives(&mut links, opposite, &heartbeat));
    }

    #[test]
    fn a_lossy_link_delays_messages_and_loses_those_that_time_out() {
        let mut links = LinkFaultTable::default();
        let mut rng = Prng::new(1);
        links.set_faults(LINK, LinkFaults { loss_per_million: 500_000, ..LinkFaults::default() });

        let request = PeerMessage { timeout_ms: Some(1_000), ..message(1) };
        let arrivals =
            (0..100).map(|_| match links.decide_delivery(LINK, request.clone(), at(0), &mut rng) {
                LinkDeliveryDecision::Now(_) => Some(0),
                LinkDeliveryDecision::At(arrival, _) => Some(arrival.as_millis()),
                _ => None,
            });
        assert_eq!(
            Vec::from_iter(std::collections::BTreeSet::from_iter(arrivals)),
            [None, Some(0), Some(200), Some(600)]
        );
    }

    #[test]
    fn only_fetches_wait_behind_fetches_and_only_until_the_throttle_ends() {
        let mut links = LinkFaultTable::default();
        let mut rng = Prng::new(1);
        let error = kafkarium_protocol::error::ErrorCode::None;
        let response = PeerResponse::ReplicaFetch(ReplicaFetchResponse {
            error,
            session_id: 1,
            partitions: Vec::new(),
        });
        let fetch = PeerMessage::new(1, PeerMessageBody::Response(response));

        links.set_faults(LINK, LinkFaults { bytes_per_s: Some(25), ..LinkFaults::default() });
        for (message, arrival_ms) in
            [(fetch.clone(), 4_000), (fetch.clone(), 8_000), (message(2), 4_000)]
        {
            let decision = links.decide_delivery(LINK, message.clone(), at(0), &mut rng);
            assert_eq!(decision, LinkDeliveryDecision::At(at(arrival_ms), message));
        }

        links.set_faults(LINK, LinkFaults::default());
        assert_eq!(
            links.decide_delivery(LINK, fetch.clone(), at(1), &mut rng),
            LinkDeliveryDecision::Now(fetch)
        );
    }

    #[test]
    fn clients_frames_come_late_and_none_is_lost() {
        let mut links = LinkFaultTable::default();
        let mut rng = Prng::new(1);
        let link = (CLIENTS, BrokerId(1));
        assert_eq!(links.reserve_arrival(link, 1_000, at(5), &mut rng), at(5));
        links.set_faults(link, LinkFaults { loss_per_million: 1_000_000, ..LinkFaults::default() });
        let late = Duration::from_millis(200 * 127);
        assert_eq!(
            links.reserve_arrival(link, 1_000, at(5), &mut rng),
            at(5) + late,
            "seven times lost, sent again"
        );
        links.set_faults(link, LinkFaults { bytes_per_s: Some(1_000), ..LinkFaults::default() });
        assert_eq!(links.reserve_arrival(link, 500, at(5), &mut rng), at(505));
        assert_eq!(
            links.reserve_arrival(link, 500, at(5), &mut rng),
            at(1_005),
            "behind the messages in flight"
        );
    }

    #[test]
    fn a_reordered_message_delays_no_other() {
        let mut links = LinkFaultTable::default();
        let mut rng = Prng::new(1);
        links.set_faults(
            LINK,
            LinkFaults { reordered_per_million: 1_000_000, ..LinkFaults::default() },
        );
        let LinkDeliveryDecision::Overtaken(late, first) =
            links.decide_delivery(LINK, message(1), at(0), &mut rng)
        else {
            panic!("in order")
        };
        assert!((at(OVERTAKEN_MS_MIN)..=at(OVERTAKEN_MS_MAX)).contains(&late));
        assert_eq!(first, message(1));
        links.set_faults(LINK, LinkFaults::default());
        assert_eq!(
            links.decide_delivery(LINK, message(2), at(1), &mut rng),
            LinkDeliveryDecision::Now(message(2))
        );
        let link = (CLIENTS, BrokerId(1));
        links.set_faults(
            link,
            LinkFaults { reordered_per_million: 1_000_000, ..LinkFaults::default() },
        );
        assert!(links.reserve_arrival(link, 10, at(5), &mut rng) >= at(5 + OVERTAKEN_MS_MIN));
    }

    #[test]
    fn a_throttle_spaces_messages() {
        let mut links = LinkFaultTable::default();
        let mut rng = Prng::new(1);
        links.set_faults(LINK, LinkFaults { bytes_per_s: Some(1_000), ..LinkFaults::default() });
        assert_eq!(
            links.decide_delivery(LINK, message(1), at(0), &mut rng),
            LinkDeliveryDecision::At(at(100), message(1))
        );
        assert_eq!(
            links.decide_delivery(LINK, message(2), at(0), &mut rng),
            LinkDeliveryDecision::At(at(200), message(2))
        );
    }
}
