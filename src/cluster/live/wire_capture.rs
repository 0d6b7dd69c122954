//! Records the messages of a live cluster while the Wire screen is open: each broker writes them to
//! a bounded queue, and the reader empties all queues into one ring buffer.
//!
//! Invariants: while the screen is closed, a message costs one relaxed load of an atomic, without
//! locks and allocations. While it is open, no broker waits for it: a full queue drops its oldest
//! message, a queue that is being emptied accepts none, and both are counted. Messages with many
//! records are stored without them, so that they do not use memory.
//!
//! Not here: the display of messages (`observer::messages`), and the time when a client sent a
//! request, which is unknown.

use kafkarium_base::time::Instant;
use kafkarium_faults::estimated_size;
use kafkarium_observer::messages::{
    CapturedMessageBody, CapturedMessageHeader, InFlightMessageKey, MessageCaptureRing,
    RpcDirection,
};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::{Request, RequestHeader, Response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use kafkarium_protocol::peer::{PeerMessage, PeerMessageBody};
use kafkarium_view::{CapturedMessageEndpoint, NetworkMessagesRequest, NetworkMessagesView};
use parking_lot::{Mutex, RwLock};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

/// The most events of a broker between two reads.
const QUEUE_MAX: usize = 1_024;
/// A message with more bytes of records than this is captured without its contents.
const BODY_BYTES_MAX: usize = 16 * 1024;

/// What happened to a message.
enum CaptureEventKind {
    Sent {
        from: CapturedMessageEndpoint,
        to: CapturedMessageEndpoint,
        body: Box<CapturedMessageBody>,
    },
    Held,
    Arrived,
    Lost(&'static str),
}

struct WireCaptureEvent {
    at: Instant,
    key: InFlightMessageKey,
    kind: CaptureEventKind,
}

#[derive(Default)]
struct WireCaptureQueue {
    events: Mutex<VecDeque<WireCaptureEvent>>,
    lost: AtomicU64,
}

impl WireCaptureQueue {
    /// Adds an event without ever waiting. It is lost if the reader has the lock, and the oldest is
    /// if the queue is full.
    fn push(&self, event: WireCaptureEvent) {
        let Some(mut events) = self.events.try_lock() else {
            self.lost.fetch_add(1, Ordering::Relaxed);
            return;
        };

        if events.len() == QUEUE_MAX {
            events.pop_front();
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
        events.push_back(event);
    }
}

/// The messages in view, and events that still wait for their message.
#[derive(Default)]
struct CapturedMessages {
    ring: MessageCaptureRing,
    /// Events about messages that are not known yet. Each is kept once.
    unmatched: Vec<WireCaptureEvent>,
    lost: u64,
}

/// Captures the messages of a live cluster for the Wire screen.
#[derive(Default)]
pub(crate) struct WireRecorder {
    watchers: AtomicU32,
    queues: RwLock<BTreeMap<BrokerId, Arc<WireCaptureQueue>>>,
    captured: Mutex<CapturedMessages>,
}

impl WireRecorder {
    /// Whether messages are recorded.
    #[inline]
    pub(crate) fn is_enabled(&self) -> bool {
        self.watchers.load(Ordering::Relaxed) > 0
    }

    /// Starts recording for a reader.
    pub(crate) fn add_watcher(&self) {
        self.watchers.fetch_add(1, Ordering::Relaxed);
    }

    /// Ends recording for a reader. The last one deletes what was recorded.
    pub(crate) fn remove_watcher(&self) {
        if self.watchers.fetch_sub(1, Ordering::Relaxed) == 1 {
            self.queues.write().clear();
            *self.captured.lock() = CapturedMessages::default();
        }
    }

    fn push(&self, broker: BrokerId, event: WireCaptureEvent) {
        let queue = self.queues.read().get(&broker).cloned();
        let queue = queue.unwrap_or_else(|| {
            let mut queues = self.queues.write();
            Arc::clone(queues.entry(broker).or_default())
        });
        queue.push(event);
    }

    /// A broker sends a message to another. Call only while [`WireRecorder::is_enabled`].
    pub(crate) fn record_peer_sent(
        &self,
        at: Instant,
        from: BrokerId,
        to: BrokerId,
        message: &PeerMessage,
    ) {
        let body = match estimated_size(message) {
            0..=BODY_BYTES_MAX_U64 => CapturedMessageBody::Peer(message.clone()),
            size => CapturedMessageBody::Outline(CapturedMessageHeader::from_peer(message, size)),
        };
        let kind = CaptureEventKind::Sent {
            from: CapturedMessageEndpoint::Broker(from),
            to: CapturedMessageEndpoint::Broker(to),
            body: Box::new(body),
        };
        self.push(from, WireCaptureEvent { at, key: peer_message_key(from, to, message), kind });
    }

    /// A broker's message is lost.
    pub(crate) fn record_peer_lost(
        &self,
        at: Instant,
        from: BrokerId,
        key: InFlightMessageKey,
        reason: &'static str,
    ) {
        self.push(from, WireCaptureEvent { at, key, kind: CaptureEventKind::Lost(reason) });
    }

    /// A link holds a broker's message.
    pub(crate) fn record_peer_held(&self, at: Instant, from: BrokerId, key: InFlightMessageKey) {
        self.push(from, WireCaptureEvent { at, key, kind: CaptureEventKind::Held });
    }

    /// A broker receives a message of another one.
    pub(crate) fn record_peer_arrived(
        &self,
        at: Instant,
        from: BrokerId,
        to: BrokerId,
        message: &PeerMessage,
    ) {
        let key = peer_message_key(from, to, message);
        self.push(to, WireCaptureEvent { at, key, kind: CaptureEventKind::Arrived });
    }

    /// A broker receives a client's request, or it is lost.
    pub(crate) fn record_request(
        &self,
        at: Instant,
        broker: BrokerId,
        connection: ConnectionId,
        captured: CapturedRequest<'_>,
        is_lost: bool,
    ) {
        let CapturedRequest { header, request } = captured;
        let key = client_message_key(connection, header, RpcDirection::Request);
        let bytes = request_record_bytes(request);
        let body = match bytes {
            0..=BODY_BYTES_MAX => CapturedMessageBody::Request(header.clone(), request.clone()),
            _ => CapturedMessageBody::Outline(CapturedMessageHeader::from_client(
                header, false, bytes,
            )),
        };

        let kind = CaptureEventKind::Sent {
            from: client_endpoint(connection, header),
            to: CapturedMessageEndpoint::Broker(broker),
            body: Box::new(body),
        };
        self.push(broker, WireCaptureEvent { at, key, kind });
        self.push(broker, WireCaptureEvent { at, key, kind: delivery_kind(is_lost) });
    }

    /// A broker responds to a client, or its response is lost.
    pub(crate) fn record_response(
        &self,
        at: Instant,
        broker: BrokerId,
        connection: ConnectionId,
        captured: CapturedResponse<'_>,
        is_lost: bool,
    ) {
        let CapturedResponse { header, response } = captured;
        let key = client_message_key(connection, header, RpcDirection::Response);
        let bytes = response_record_bytes(response);
        let body = match bytes {
            0..=BODY_BYTES_MAX => CapturedMessageBody::Response(header.clone(), response.clone()),
            _ => CapturedMessageBody::Outline(CapturedMessageHeader::from_client(
                header, true, bytes,
            )),
        };

        let kind = CaptureEventKind::Sent {
            from: CapturedMessageEndpoint::Broker(broker),
            to: client_endpoint(connection, header),
            body: Box::new(body),
        };
        self.push(broker, WireCaptureEvent { at, key, kind });
        self.push(broker, WireCaptureEvent { at, key, kind: delivery_kind(is_lost) });
    }

    /// The captured messages that a reader requests. `running` are the brokers that can still
    /// receive some.
    pub(crate) fn view(
        &self,
        request: &NetworkMessagesRequest,
        now: Instant,
        is_paused: bool,
        running: &BTreeSet<BrokerId>,
    ) -> NetworkMessagesView {
        let queues: Vec<Arc<WireCaptureQueue>> = self.queues.read().values().cloned().collect();
        let mut captured = self.captured.lock();
        captured.apply_queued_events(&queues);

        // A message to a broker that has ended never arrives.
        let has_ended = |to: &CapturedMessageEndpoint| matches!(to, CapturedMessageEndpoint::Broker(id) if !running.contains(id));
        captured.ring.drop_in_flight(now, has_ended);

        let mut view = captured.ring.messages_view(request, is_paused);
        view.at_us = now.0 / 1_000;
        view.lost = captured.lost;
        view
    }
}

const BODY_BYTES_MAX_U64: u64 = BODY_BYTES_MAX as u64;

/// Takes all events of a queue.
fn drain_queue(queue: &WireCaptureQueue) -> VecDeque<WireCaptureEvent> {
    let empty = VecDeque::with_capacity(QUEUE_MAX);
    std::mem::replace(&mut *queue.events.lock(), empty)
}

impl CapturedMessages {
    /// Empties the queues into the ring. The queues are not emptied at the same moment, so an event
    /// can come before its message. Such an event gets one more attempt in the next call.
    fn apply_queued_events(&mut self, queues: &[Arc<WireCaptureQueue>]) {
        let mut events = std::mem::take(&mut self.unmatched);
        let retry_count = events.len();
        for queue in queues {
            self.lost += queue.lost.swap(0, Ordering::Relaxed);
            events.append(&mut drain_queue(queue).into());
        }

        // A message is sent before it arrives, also within the same moment.
        let mut numbered: Vec<(usize, WireCaptureEvent)> = events.into_iter().enumerate().collect();
        numbered.sort_by_key(|(_, event)| {
            (event.at, !matches!(event.kind, CaptureEventKind::Sent { .. }))
        });

        for (number, event) in numbered {
            let is_retry = number < retry_count;
            if let Some(unmatched) = self.apply(event)
                && !is_retry
            {
                self.unmatched.push(unmatched);
            }
        }
    }

    /// Applies an event, or returns it if its message is not known.
    fn apply(&mut self, event: WireCaptureEvent) -> Option<WireCaptureEvent> {
        let WireCaptureEvent { at, key, kind } = event;
        let is_known = match kind {
            CaptureEventKind::Sent { from, to, body } => {
                self.ring.record_sent(at, key, from, to, *body);
                return None;
            }
            CaptureEventKind::Held => self.ring.record_held(key),
            CaptureEventKind::Arrived => self.ring.record_delivered(key, at),
            CaptureEventKind::Lost(reason) => self.ring.record_dropped(key, at, reason),
        };
        (!is_known).then_some(WireCaptureEvent { at, key, kind })
    }
}

/// A client's request with its header.
#[derive(Clone, Copy)]
pub(crate) struct CapturedRequest<'a> {
    pub header: &'a RequestHeader,
    pub request: &'a Request,
}

#[derive(Clone, Copy)]
pub(crate) struct CapturedResponse<'a> {
    /// The header of its request.
    pub header: &'a RequestHeader,
    /// Its body.
    pub response: &'a Response,
}

/// Names a message between brokers.
pub(crate) fn peer_message_key(
    from: BrokerId,
    to: BrokerId,
    message: &PeerMessage,
) -> InFlightMessageKey {
    let direction = if matches!(message.body, PeerMessageBody::Response(_)) {
        RpcDirection::Response
    } else {
        RpcDirection::Request
    };
    InFlightMessageKey::Peer(from, to, message.correlation_id, direction)
}

fn client_message_key(
    connection: ConnectionId,
    header: &RequestHeader,
    direction: RpcDirection,
) -> InFlightMessageKey {
    InFlightMessageKey::Client(
        connection,
        u64::from(header.correlation_id.cast_unsigned()),
        direction,
    )
}

fn client_endpoint(connection: ConnectionId, header: &RequestHeader) -> CapturedMessageEndpoint {
    CapturedMessageEndpoint::Client(
        match header.client_id.as_deref().filter(|name| !name.is_empty()) {
            Some(name) => name.into(),
            None => format!("client {}", connection.0).into(),
        },
    )
}

fn delivery_kind(is_lost: bool) -> CaptureEventKind {
    if is_lost { CaptureEventKind::Lost("dropped") } else { CaptureEventKind::Arrived }
}

fn request_record_bytes(request: &Request) -> usize {
    let Request::Produce(produce) = request else { return 0 };
    let partitions = produce.topic_data.iter().flat_map(|topic| &topic.partition_data);
    partitions.filter_map(|partition| partition.records.as_ref()).map(bytes::Bytes::len).sum()
}

fn response_record_bytes(response: &Response) -> usize {
    let Response::Fetch(fetch) = response else { return 0 };
    let partitions = fetch.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.flat_map(|partition| &partition.records).map(Batch::size).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::peer::{BeginQuorumEpochRequest, PeerRequest};

    fn message(number: u64) -> PeerMessage {
        let request = PeerRequest::BeginQuorumEpoch(BeginQuorumEpochRequest {
            epoch: 1,
            leader: BrokerId(1),
        });
        PeerMessage::new(number, PeerMessageBody::Request(request))
    }

    fn wire_view(recorder: &WireRecorder, running: &[i32]) -> NetworkMessagesView {
        let running = running.iter().map(|id| BrokerId(*id)).collect();
        recorder.view(
            &NetworkMessagesRequest::default(),
            Instant::from_millis(5_000),
            false,
            &running,
        )
    }

    #[test]
    fn arrivals_match_their_sends_whichever_queue_is_drained_first() {
        let recorder = WireRecorder::default();
        recorder.add_watcher();
        let one = BrokerId(1);
        let two = BrokerId(2);
        recorder.record_peer_arrived(Instant::from_millis(2), one, two, &message(7));
        assert!(wire_view(&recorder, &[1, 2]).messages.is_empty());
        recorder.record_peer_sent(Instant::from_millis(1), one, two, &message(7));
        recorder.record_peer_sent(Instant::from_millis(3), one, two, &message(8));
        let view = wire_view(&recorder, &[1, 2]);
        let states: Vec<_> =
            view.messages.iter().map(|message| message.state.is_in_flight()).collect();
        assert_eq!((states, view.lost), (vec![false, true], 0));
        // The receiver has ended.
        let view = wire_view(&recorder, &[1]);
        assert!(view.messages.iter().all(|message| !message.state.is_in_flight()));
        recorder.remove_watcher();
        assert!(!recorder.is_enabled() && wire_view(&recorder, &[1, 2]).messages.is_empty());
    }

    #[test]
    fn a_full_queue_drops_and_counts_its_oldest_events() {
        let recorder = WireRecorder::default();
        recorder.add_watcher();
        let count = QUEUE_MAX as u64 + 20;
        for number in 0..count {
            recorder.record_peer_sent(
                Instant::from_millis(number),
                BrokerId(1),
                BrokerId(2),
                &message(number),
            );
        }
        let view = wire_view(&recorder, &[1, 2]);
        assert_eq!(view.lost, 20);
        assert_eq!(view.messages.last().map(|message| message.correlation_id), Some(count - 1));
    }
}
