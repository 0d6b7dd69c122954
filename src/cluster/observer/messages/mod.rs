//! A ring buffer of messages, with their sender and their fate. Both hosts record into one.
//!
//! Invariants: there are at most [`CAPTURED_MESSAGES_MAX`] messages, and `OLDER_MESSAGES_MAX` older
//! ones of clients of each `OlderMessageKind`, which heartbeats and fetches would otherwise
//! displace within a second. Recording does not inspect a message, so it costs a few hundred
//! nanoseconds. Size, description and errors are computed when a message is shown, once. Recording
//! never changes the behaviour of the cluster.
//!
//! Not here: when a host records (`sim/world/wire_capture.rs`, `live/wire_capture.rs`), and the
//! descriptions of messages (`summary`).

mod fields;
mod labels;
mod record_traffic;
mod summary;

use kafkarium_base::time::Instant;
use kafkarium_faults::{CLIENTS, Link};
use kafkarium_protocol::codec::{Request, RequestHeader, Response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use kafkarium_protocol::peer::{PeerMessage, PeerMessageBody};
use kafkarium_view::CAPTURED_MESSAGES_MAX;
use kafkarium_view::{
    CapturedMessageEndpoint, LinkTraffic, LinkTrafficTable, NetworkMessageRow, NetworkMessageState,
    NetworkMessagesRequest, NetworkMessagesView,
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, OnceLock};
use summary::NetworkMessageSummary;

/// How many older messages of each kind are kept besides.
const OLDER_MESSAGES_MAX: usize = 64;

/// The messages of clients that outlive the ring. Each kind has its own room, so that a client that
/// looks for a leader again and again displaces no write, and a load no `Metadata` request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum OlderMessageKind {
    /// A client finds a broker, or asks for its versions.
    Discovery,
    /// Any other, except for fetches and heartbeats, which clients send continually.
    Work,
}

/// Identifies a message in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum InFlightMessageKey {
    /// Between brokers: sender, receiver and correlation id.
    Peer(BrokerId, BrokerId, u64, RpcDirection),
    /// Between a client and a broker: the connection, and the number of the request on it.
    Client(ConnectionId, u64, RpcDirection),
}

/// Whether a message is a request or a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RpcDirection {
    Request,
    Response,
}

impl InFlightMessageKey {
    /// The key of the response to a request, or of the request of a response.
    fn counterpart(self) -> InFlightMessageKey {
        let opposite = |role| {
            if role == RpcDirection::Request {
                RpcDirection::Response
            } else {
                RpcDirection::Request
            }
        };
        match self {
            InFlightMessageKey::Peer(from, to, number, role) => {
                InFlightMessageKey::Peer(to, from, number, opposite(role))
            }
            InFlightMessageKey::Client(connection, number, role) => {
                InFlightMessageKey::Client(connection, number, opposite(role))
            }
        }
    }
}

/// The contents of a message.
#[derive(Debug, Clone)]
pub enum CapturedMessageBody {
    /// Between brokers.
    Peer(PeerMessage),
    /// From a client.
    Request(RequestHeader, Request),
    /// To a client, with the header of its request.
    Response(RequestHeader, Response),
    /// A message whose contents are too large to be kept.
    Outline(CapturedMessageHeader),
}

/// The API, version, correlation id and size of a message, without its contents.
#[derive(Debug, Clone)]
pub struct CapturedMessageHeader {
    api: &'static str,
    version: Option<i16>,
    correlation_id: u64,
    is_response: bool,
    size: u64,
}

impl CapturedMessageHeader {
    /// For a message between brokers, with its size in bytes.
    pub fn from_peer(message: &PeerMessage, size: u64) -> CapturedMessageHeader {
        let api = summary::peer_api_name(message);
        let is_response = matches!(message.body, PeerMessageBody::Response(_));
        CapturedMessageHeader {
            api,
            version: None,
            correlation_id: message.correlation_id,
            is_response,
            size,
        }
    }

    /// For a client's message, with the size of its records.
    pub fn from_client(
        header: &RequestHeader,
        is_response: bool,
        bytes: usize,
    ) -> CapturedMessageHeader {
        let correlation_id = u64::from(header.correlation_id.cast_unsigned());
        let api = header.api.name();
        let version = Some(header.version);
        CapturedMessageHeader { api, version, correlation_id, is_response, size: bytes as u64 }
    }
}

#[derive(Debug)]
struct CapturedBodyWithSummary {
    body: CapturedMessageBody,
    summary: OnceLock<NetworkMessageSummary>,
}

#[derive(Debug, Clone)]
struct CapturedMessage {
    id: u64,
    key: InFlightMessageKey,
    sent: Instant,
    from: CapturedMessageEndpoint,
    to: CapturedMessageEndpoint,
    state: NetworkMessageState,
    recorded: Arc<CapturedBodyWithSummary>,
}

impl CapturedMessage {
    fn api_name(&self) -> &'static str {
        match &self.recorded.body {
            CapturedMessageBody::Peer(message) => summary::peer_api_name(message),
            CapturedMessageBody::Request(header, _) | CapturedMessageBody::Response(header, _) => {
                header.api.name()
            }
            CapturedMessageBody::Outline(outline) => outline.api,
        }
    }

    /// `None` if it ends when it leaves the ring.
    fn older_kind(&self) -> Option<OlderMessageKind> {
        let is_client =
            |end: &CapturedMessageEndpoint| matches!(end, CapturedMessageEndpoint::Client(_));
        if !is_client(&self.from) && !is_client(&self.to) {
            return None;
        }

        match self.api_name() {
            "Fetch" | "Heartbeat" | "ConsumerGroupHeartbeat" | "ShareGroupHeartbeat" => None,
            "Metadata" | "ApiVersions" | "FindCoordinator" => Some(OlderMessageKind::Discovery),
            _ => Some(OlderMessageKind::Work),
        }
    }

    fn summary(&self) -> &NetworkMessageSummary {
        self.recorded.summary.get_or_init(|| summary::summarize(&self.recorded.body))
    }

    fn to_row(&self, hidden_before: u32) -> NetworkMessageRow {
        let summary = self.summary();
        NetworkMessageRow {
            id: self.id,
            sent_us: to_micros(self.sent),
            from: self.from.clone(),
            to: self.to.clone(),
            api: summary.api,
            version: summary.version,
            correlation_id: summary.correlation_id,
            is_response: summary.is_response,
            is_one_way: matches!(&self.recorded.body, CapturedMessageBody::Request(_, Request::Produce(produce)) if produce.acks == 0),
            size: summary.size,
            summary: Arc::clone(&summary.labels.full),
            short_labels: Arc::clone(&summary.labels.short),
            error: summary.error,
            traffic: summary.traffic.clone(),
            state: self.state,
            hidden_before,
        }
    }
}

/// A bounded buffer of the latest messages, with the delivery state of each.
#[derive(Debug, Clone, Default)]
pub struct MessageCaptureRing {
    /// The newest.
    entries: VecDeque<CapturedMessage>,
    /// Older messages of clients, without fetches and heartbeats.
    older: VecDeque<CapturedMessage>,
    /// How many of those are of each [`OlderMessageKind`].
    older_counts: [usize; 2],
    next_id: u64,
    arrival_count: u64,
    /// The id of the message that has arrived last.
    last_arrival: u64,
}

impl MessageCaptureRing {
    /// Records that a message was sent. The oldest one is evicted.
    pub fn record_sent(
        &mut self,
        at: Instant,
        key: InFlightMessageKey,
        from: CapturedMessageEndpoint,
        to: CapturedMessageEndpoint,
        body: CapturedMessageBody,
    ) {
        if self.entries.len() == CAPTURED_MESSAGES_MAX {
            self.evict_oldest();
        }

        let recorded = Arc::new(CapturedBodyWithSummary { body, summary: OnceLock::new() });
        let state = NetworkMessageState::InFlight(None);
        self.entries.push_back(CapturedMessage {
            id: self.next_id,
            key,
            sent: at,
            from,
            to,
            state,
            recorded,
        });
        self.next_id += 1;
    }

    /// Removes the oldest message of the ring. One of a client replaces the oldest of its kind.
    fn evict_oldest(&mut self) {
        let Some(evicted) = self.entries.pop_front() else { return };
        let Some(kind) = evicted.older_kind() else { return };

        let count = &mut self.older_counts[kind as usize];
        if *count < OLDER_MESSAGES_MAX {
            *count += 1;
        } else if let Some(index) = self.older.iter().position(|one| one.older_kind() == Some(kind))
        {
            self.older.remove(index);
        }
        self.older.push_back(evicted);
    }

    /// A message is in flight, and is expected to arrive at that time. False if the ring does not
    /// know it.
    pub fn set_arrival_time(&mut self, key: InFlightMessageKey, at: Instant) -> bool {
        self.set_message_state(key, NetworkMessageState::InFlight(Some(to_micros(at)))).is_some()
    }

    /// A link holds a message. False if the ring does not know it.
    pub fn record_held(&mut self, key: InFlightMessageKey) -> bool {
        self.set_message_state(key, NetworkMessageState::Held).is_some()
    }

    /// A message has arrived. False if the ring does not know it.
    pub fn record_delivered(&mut self, key: InFlightMessageKey, at: Instant) -> bool {
        let id = self.set_message_state(key, NetworkMessageState::Delivered(to_micros(at)));
        if let Some(id) = id {
            self.arrival_count += 1;
            self.last_arrival = id;
        }
        id.is_some()
    }

    /// A message will never arrive. False if the ring does not know it.
    pub fn record_dropped(
        &mut self,
        key: InFlightMessageKey,
        at: Instant,
        reason: &'static str,
    ) -> bool {
        self.set_message_state(key, NetworkMessageState::Dropped(to_micros(at), reason)).is_some()
    }

    /// Drops the messages in flight to receivers that are gone.
    pub fn drop_in_flight(
        &mut self,
        at: Instant,
        is_closed: impl Fn(&CapturedMessageEndpoint) -> bool,
    ) {
        let all = self.older.iter_mut().chain(&mut self.entries);
        for entry in all.filter(|entry| entry.state.is_in_flight() && is_closed(&entry.to)) {
            entry.state = NetworkMessageState::Dropped(to_micros(at), "connection reset");
        }
    }

    /// Changes the state of a message in flight, and returns its id. `None` if the ring has lost
    /// it, or it is no longer in flight.
    fn set_message_state(
        &mut self,
        key: InFlightMessageKey,
        state: NetworkMessageState,
    ) -> Option<u64> {
        let newest =
            self.older.iter_mut().chain(&mut self.entries).rev().find(|entry| entry.key == key);
        let entry = newest.filter(|entry| entry.state.is_in_flight())?;
        entry.state = state;
        Some(entry.id)
    }

    fn message_by_id(&self, id: u64) -> Option<&CapturedMessage> {
        let first = self.entries.front()?.id;
        match id.checked_sub(first) {
            Some(index) => self.entries.get(usize::try_from(index).ok()?),
            None => self.older.iter().find(|entry| entry.id == id),
        }
    }

    /// All messages, in the order in which they were sent.
    fn messages(&self) -> impl Iterator<Item = &CapturedMessage> {
        self.older.iter().chain(&self.entries)
    }

    /// The key and the state of a message; `None` if the ring has lost it.
    pub fn key_and_state(&self, id: u64) -> Option<(InFlightMessageKey, NetworkMessageState)> {
        self.message_by_id(id).map(|entry| (entry.key, entry.state))
    }

    /// The API of a message, and `orders-app → broker 1`.
    pub fn api_and_route(&self, id: u64) -> Option<(&'static str, String)> {
        self.message_by_id(id)
            .map(|entry| (entry.api_name(), format!("{} → {}", entry.from, entry.to)))
    }

    /// How many messages have arrived so far, and the id of the last one.
    pub fn arrival_count_and_last_id(&self) -> (u64, u64) {
        (self.arrival_count, self.last_arrival)
    }

    /// Whether a message matches a filter: see [`NetworkMessagesRequest::filter`].
    pub fn matches_filter(&self, id: u64, terms: &str) -> bool {
        let filter = NetworkMessageFilter::parse(terms);
        let matches_term = |entry: &CapturedMessage| {
            (filter.has_routine || !entry.summary().is_routine) && filter.matches(&entry.to_row(0))
        };
        self.message_by_id(id).is_some_and(matches_term)
    }

    /// What was sent over each link in the last second and neither lost nor held, as far as the
    /// ring goes back.
    pub fn link_traffic(&self, now: Instant) -> LinkTrafficTable {
        // A full ring may have evicted messages of that second, so the window starts at its oldest
        // message.
        let second_ago = Instant(now.0.saturating_sub(Instant::from_millis(1_000).0));
        let is_full = self.entries.len() == CAPTURED_MESSAGES_MAX;
        let window_start = match self.entries.front() {
            Some(oldest) if is_full => oldest.sent.max(second_ago),
            _ => second_ago,
        };
        let over_ms =
            u64::try_from(now.duration_since(window_start).as_millis()).unwrap_or(u64::MAX);

        let link_end = |end: &CapturedMessageEndpoint| match end {
            CapturedMessageEndpoint::Broker(id) => *id,
            CapturedMessageEndpoint::Client(_) => CLIENTS,
        };
        let mut counted: BTreeMap<Link, LinkTraffic> = BTreeMap::new();
        for entry in self.entries.iter().rev().take_while(|entry| entry.sent >= second_ago) {
            if matches!(entry.state, NetworkMessageState::Dropped(..) | NetworkMessageState::Held) {
                continue;
            }

            let link = (link_end(&entry.from), link_end(&entry.to));
            let traffic =
                counted.entry(link).or_insert(LinkTraffic { messages: None, bytes: 0, over_ms });
            *traffic.messages.get_or_insert(0) += 1;
            traffic.bytes += entry.summary().size;
        }
        LinkTrafficTable { counted, is_complete: window_start == second_ago }
    }

    /// The id that the next message gets.
    pub fn next_id(&self) -> u64 {
        self.next_id
    }

    /// The messages that the console requests. Without a selection it shows the details of the
    /// newest, or, while paused, of the next to arrive.
    pub fn messages_view(
        &self,
        request: &NetworkMessagesRequest,
        is_paused: bool,
    ) -> NetworkMessagesView {
        let filter = NetworkMessageFilter::parse(&request.filter);

        // A fetch is not routine if its response is not.
        let notable: BTreeSet<InFlightMessageKey> = self
            .messages()
            .filter(|entry| !entry.summary().is_routine && entry.summary().is_response)
            .map(|entry| entry.key.counterpart())
            .collect();

        let mut messages: Vec<NetworkMessageRow> = Vec::new();
        // Ids are consecutive, so the gap between two rows is the number of hidden messages.
        let mut next_id = self.messages().next().map_or(0, |entry| entry.id);
        for entry in self.messages() {
            let is_undelivered =
                matches!(entry.state, NetworkMessageState::Dropped(..) | NetworkMessageState::Held);
            let is_routine =
                entry.summary().is_routine && !is_undelivered && !notable.contains(&entry.key);
            let message = entry.to_row(u32::try_from(entry.id - next_id).unwrap_or(u32::MAX));
            if (is_routine && !request.routine && !filter.has_routine) || !filter.matches(&message)
            {
                continue;
            }
            next_id = entry.id + 1;
            messages.push(message);
        }

        let find = |id: u64| messages.iter().find(|message| message.id == id);
        let next_to_arrive = || {
            if is_paused {
                messages
                    .iter()
                    .filter(|message| message.state.is_in_flight())
                    .min_by_key(arrival_sort_key)
            } else {
                None
            }
        };
        let chosen = request.selected.and_then(find).or_else(next_to_arrive).or(messages.last());
        let detail = chosen.and_then(|message| {
            let entry = self.message_by_id(message.id)?;
            Some(fields::message_detail(entry.id, &entry.recorded.body))
        });

        NetworkMessagesView {
            messages,
            recorded: self.entries.len() + self.older.len(),
            detail,
            ..NetworkMessagesView::default()
        }
    }
}

/// Views have times in microseconds.
fn to_micros(at: Instant) -> u64 {
    at.0 / 1_000
}

/// When a message arrives; messages that a link holds come last.
fn arrival_sort_key(message: &&NetworkMessageRow) -> (u64, u64) {
    match message.state {
        NetworkMessageState::InFlight(Some(at_us)) => (at_us, message.id),
        _ => (u64::MAX, message.id),
    }
}

/// Words that a message has to match, or must not match.
struct NetworkMessageFilter {
    terms: Vec<(bool, String)>,
    /// Whether it includes routine messages.
    has_routine: bool,
}

impl NetworkMessageFilter {
    fn parse(text: &str) -> NetworkMessageFilter {
        let word = |word: &str| match word.strip_prefix('!') {
            Some(rest) => (false, rest.to_lowercase()),
            None => (true, word.to_lowercase()),
        };
        let (routine, terms): (Vec<_>, Vec<_>) = text
            .split_whitespace()
            .map(word)
            .filter(|(_, word)| !word.is_empty())
            .partition(|(is_required, word)| *is_required && word == "routine");
        NetworkMessageFilter { terms, has_routine: !routine.is_empty() }
    }

    fn matches(&self, message: &NetworkMessageRow) -> bool {
        self.terms.iter().all(|(is_required, word)| matches_term(message, word) == *is_required)
    }
}

fn matches_term(message: &NetworkMessageRow, word: &str) -> bool {
    if word == "error" {
        return message.error.is_some()
            || matches!(message.state, NetworkMessageState::Dropped(..));
    }
    let end = |end: &CapturedMessageEndpoint| match end {
        CapturedMessageEndpoint::Broker(id) => id.to_string() == word,
        CapturedMessageEndpoint::Client(name) => name.to_lowercase().contains(word),
    };
    if end(&message.from) || end(&message.to) {
        return true;
    }
    let is_number = word.bytes().all(|byte| byte.is_ascii_digit());
    !is_number
        && (message.api.to_lowercase().contains(word)
            || message.summary.to_lowercase().contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::peer::{BeginQuorumEpochRequest, PeerRequest};

    fn key(number: u64) -> InFlightMessageKey {
        InFlightMessageKey::Peer(BrokerId(1), BrokerId(2), number, RpcDirection::Request)
    }

    fn ring_with(count: u64) -> MessageCaptureRing {
        let mut ring = MessageCaptureRing::default();
        for number in 0..count {
            let request = BeginQuorumEpochRequest { epoch: 7, leader: BrokerId(1) };
            let body = PeerMessageBody::Request(PeerRequest::BeginQuorumEpoch(request));
            let message = PeerMessage::new(number, body);
            let from = CapturedMessageEndpoint::Broker(BrokerId(1));
            let to = CapturedMessageEndpoint::Broker(BrokerId(2));
            ring.record_sent(
                Instant::from_millis(number),
                key(number),
                from,
                to,
                CapturedMessageBody::Peer(message),
            );
        }
        ring
    }

    #[test]
    fn the_oldest_message_is_evicted_and_its_updates_are_ignored() {
        let mut ring = ring_with(CAPTURED_MESSAGES_MAX as u64 + 3);
        ring.record_delivered(key(0), Instant::from_millis(9));
        let view = ring.messages_view(&NetworkMessagesRequest::default(), false);
        assert_eq!((view.messages.len(), view.messages[0].id), (CAPTURED_MESSAGES_MAX, 3));
        assert!(view.messages.iter().all(|message| message.state.is_in_flight()));
    }

    /// A ring with requests of one client. `api_of` gives the API of each by its number.
    fn ring_of_client(count: u64, api_of: impl Fn(u64) -> &'static str) -> MessageCaptureRing {
        let mut ring = MessageCaptureRing::default();
        let client = CapturedMessageEndpoint::Client("shop".into());
        let broker = CapturedMessageEndpoint::Broker(BrokerId(1));
        for number in 0..count {
            let outline = CapturedMessageHeader {
                api: api_of(number),
                version: None,
                correlation_id: number,
                is_response: false,
                size: 1,
            };
            let key = InFlightMessageKey::Client(ConnectionId(1), number, RpcDirection::Request);
            ring.record_sent(
                Instant::from_millis(number),
                key,
                client.clone(),
                broker.clone(),
                CapturedMessageBody::Outline(outline),
            );
        }
        ring
    }

    #[test]
    fn metadata_requests_and_writes_do_not_displace_each_other() {
        for (rare, frequent) in [("Metadata", "Produce"), ("Produce", "Metadata")] {
            let ring = ring_of_client(2_000, |number| if number == 7 { rare } else { frequent });
            assert_eq!(ring.api_and_route(7).map(|(api, _)| api), Some(rare));
            assert_eq!(ring.messages().count(), CAPTURED_MESSAGES_MAX + OLDER_MESSAGES_MAX + 1);
            assert!(ring.messages().is_sorted_by_key(|message| message.id));
        }
    }

    #[test]
    fn a_client_request_outlives_routine_messages() {
        let api_of = |number| if number == 7 { "Produce" } else { "Fetch" };
        let mut ring = ring_of_client(CAPTURED_MESSAGES_MAX as u64 + 100, api_of);
        ring.record_delivered(
            InFlightMessageKey::Client(ConnectionId(1), 7, RpcDirection::Request),
            Instant::from_millis(900),
        );
        let view = ring.messages_view(&NetworkMessagesRequest::default(), false);
        let first: Vec<_> =
            view.messages[..2].iter().map(|message| (message.id, message.hidden_before)).collect();
        assert_eq!(
            (first, view.messages.len()),
            (vec![(7, 0), (100, 92)], CAPTURED_MESSAGES_MAX + 1)
        );
        assert_eq!(view.messages[0].state, NetworkMessageState::Delivered(900_000));
        assert_eq!(
            ring.key_and_state(7).map(|(_, state)| state),
            Some(NetworkMessageState::Delivered(900_000))
        );
        assert!(ring.key_and_state(8).is_none());
    }

    #[test]
    fn a_final_state_does_not_change() {
        let mut ring = ring_with(1);
        ring.record_held(key(0));
        ring.record_dropped(key(0), Instant::from_millis(5), "link is cut");
        ring.record_delivered(key(0), Instant::from_millis(6));
        assert_eq!(
            ring.messages_view(&NetworkMessagesRequest::default(), false).messages[0].state,
            NetworkMessageState::Dropped(5_000, "link is cut")
        );
    }

    #[test]
    fn all_terms_of_a_filter_have_to_match() {
        let mut ring = ring_with(2);
        ring.record_dropped(key(1), Instant::from_millis(5), "link is cut");
        let shown = |filter: &str| {
            let request = NetworkMessagesRequest {
                filter: filter.to_owned(),
                ..NetworkMessagesRequest::default()
            };
            ring.messages_view(&request, false)
                .messages
                .iter()
                .map(|message| message.id)
                .collect::<Vec<_>>()
        };
        assert_eq!(shown("beginq 2"), [0, 1]);
        assert_eq!(shown("beginq error"), [1]);
        assert_eq!(shown("!error"), [0]);
        assert!(shown("3").is_empty() && shown("produce").is_empty());
    }
}
