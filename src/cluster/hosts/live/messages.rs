//! Records the messages of a live cluster while the Wire screen is open: each broker writes them to a bounded queue,
//! and the reader empties all queues into one ring buffer.
//!
//! Invariants: while the screen is closed, a message costs one relaxed load of an atomic, without locks and
//! allocations. While it is open, no broker waits for it: a full queue drops its oldest message, a queue that is being
//! emptied accepts none, and both are counted. Messages with many records are stored without them, so that they do not
//! use memory.
//!
//! Not here: the display of messages (`picture::messages`), and the time when a client sent a request, which is
//! unknown.

use crate::common::link::size_of;
use crate::common::picture::messages::{Body, Key, Outline, Ring, Way};
use crate::common::picture::view::{WireEnd, WireRequest, WireView};
use crate::engine::time::Instant;
use crate::protocol::batch::Batch;
use crate::protocol::codec::{Request, RequestHeader, Response};
use crate::protocol::ids::{BrokerId, ConnectionId};
use crate::protocol::peer::{PeerBody, PeerMessage};
use crate::sorted::{SortedMap, SortedSet, Sorting};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, TryLockError};

/// The most notes of a broker between two reads.
const QUEUE_MAX: usize = 1_024;
/// A message with more bytes of records than this is noted without its contents.
const KEPT_BYTES: usize = 16 * 1024;

/// What happened to a message.
enum What {
    Sent(WireEnd, WireEnd, Box<Body>),
    Held,
    Arrived,
    Lost(&'static str),
}

struct Note {
    at: Instant,
    key: Key,
    what: What,
}

#[derive(Default)]
struct Queue {
    notes: Mutex<VecDeque<Note>>,
    lost: AtomicU64,
}

impl Queue {
    fn put(&self, note: Note) {
        let mut notes = match self.notes.try_lock() {
            Ok(notes) => notes,
            Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
            Err(TryLockError::WouldBlock) => {
                self.lost.fetch_add(1, Ordering::Relaxed);
                return;
            }
        };
        if notes.len() == QUEUE_MAX {
            notes.pop_front();
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
        notes.push_back(note);
    }
}

/// The messages in view, and notes that still wait for others.
#[derive(Default)]
struct Seen {
    ring: Ring,
    /// Notes about messages that are not known yet. Each is kept once.
    early: Vec<Note>,
    lost: u64,
}

/// See the module.
#[derive(Default)]
pub struct Recorder {
    watchers: AtomicU32,
    queues: RwLock<SortedMap<BrokerId, Arc<Queue>>>,
    seen: Mutex<Seen>,
}

impl Recorder {
    /// Whether messages are recorded.
    #[inline]
    pub fn is_on(&self) -> bool {
        self.watchers.load(Ordering::Relaxed) > 0
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts recording for a reader.
    pub fn begin(&self) {
        self.watchers.fetch_add(1, Ordering::Relaxed);
    }

    /// Ends recording for a reader. The last one deletes what was recorded.
    pub fn end(&self) {
        if self.watchers.fetch_sub(1, Ordering::Relaxed) == 1 {
            self.queues.write().unwrap_or_else(PoisonError::into_inner).clear();
            *self.seen() = Seen::default();
        }
    }

    fn put(&self, broker: BrokerId, note: Note) {
        let queue = self.queues.read().unwrap_or_else(PoisonError::into_inner).get(&broker).cloned();
        let queue = queue.unwrap_or_else(|| {
            let mut queues = self.queues.write().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(queues.entry(broker).or_default())
        });
        queue.put(note);
    }

    /// A broker sends a message to another. Call only while [`Recorder::is_on`].
    pub fn peer_sent(&self, at: Instant, from: BrokerId, to: BrokerId, message: &PeerMessage) {
        let body = match size_of(message) {
            0..=KEPT_BYTES_U64 => Body::Peer(message.clone()),
            size => Body::Outline(Outline::of_peer(message, size)),
        };
        let what = What::Sent(WireEnd::Broker(from), WireEnd::Broker(to), Box::new(body));
        self.put(from, Note { at, key: peer_key(from, to, message), what });
    }

    /// A broker's message is lost.
    pub fn peer_lost(&self, at: Instant, from: BrokerId, key: Key, why: &'static str) {
        self.put(from, Note { at, key, what: What::Lost(why) });
    }

    /// A link holds a broker's message.
    pub fn peer_held(&self, at: Instant, from: BrokerId, key: Key) {
        self.put(from, Note { at, key, what: What::Held });
    }

    /// A broker receives a message of another one.
    pub fn peer_arrived(&self, at: Instant, from: BrokerId, to: BrokerId, message: &PeerMessage) {
        self.put(to, Note { at, key: peer_key(from, to, message), what: What::Arrived });
    }

    /// A broker receives a client's request, or it is lost.
    pub fn request(
        &self,
        at: Instant,
        broker: BrokerId,
        connection: ConnectionId,
        asked: ClientRequest<'_>,
        is_lost: bool,
    ) {
        let ClientRequest { header, request } = asked;
        let key = client_key(connection, header, Way::Request);
        let bytes = records_asked(request);
        let body = match bytes {
            0..=KEPT_BYTES => Body::Request(header.clone(), request.clone()),
            _ => Body::Outline(Outline::of_client(header, false, bytes)),
        };
        let what = What::Sent(client(connection, header), WireEnd::Broker(broker), Box::new(body));
        self.put(broker, Note { at, key, what });
        self.put(broker, Note { at, key, what: fate(is_lost) });
    }

    /// A broker answers a client, or its answer is lost.
    pub fn response(
        &self,
        at: Instant,
        broker: BrokerId,
        connection: ConnectionId,
        told: ClientAnswer<'_>,
        is_lost: bool,
    ) {
        let ClientAnswer { header, response } = told;
        let key = client_key(connection, header, Way::Response);
        let bytes = records_told(response);
        let body = match bytes {
            0..=KEPT_BYTES => Body::Response(header.clone(), response.clone()),
            _ => Body::Outline(Outline::of_client(header, true, bytes)),
        };
        let what = What::Sent(WireEnd::Broker(broker), client(connection, header), Box::new(body));
        self.put(broker, Note { at, key, what });
        self.put(broker, Note { at, key, what: fate(is_lost) });
    }

    /// The recorded messages that a reader wants. `living` are the brokers that can still receive some.
    pub fn view(&self, want: &WireRequest, now: Instant, stands_still: bool, living: &SortedSet<BrokerId>) -> WireView {
        let queues: Vec<Arc<Queue>> =
            self.queues.read().unwrap_or_else(PoisonError::into_inner).values().cloned().collect();
        let mut seen = self.seen();
        let mut notes = std::mem::take(&mut seen.early);
        let known = notes.len();
        for queue in &queues {
            seen.lost += queue.lost.swap(0, Ordering::Relaxed);
            notes.append(&mut take(queue).into());
        }
        let mut numbered: Vec<(bool, Note)> =
            notes.into_iter().enumerate().map(|(number, note)| (number < known, note)).collect();
        // A message is sent before it arrives.
        numbered.order_by_key(|(_, note)| (note.at, !matches!(note.what, What::Sent(..))));
        for (is_old, note) in numbered {
            if let Some(early) = seen.take_in(note).filter(|_| !is_old) {
                seen.early.push(early);
            }
        }
        seen.ring.lose(now, |to| matches!(to, WireEnd::Broker(id) if !living.contains(id)));
        let mut view = seen.ring.view(want, stands_still);
        (view.at_us, view.lost) = (now.0 / 1_000, seen.lost);
        view
    }
}

const KEPT_BYTES_U64: u64 = KEPT_BYTES as u64;

/// Takes all notes of a queue.
fn take(queue: &Queue) -> VecDeque<Note> {
    let empty = VecDeque::with_capacity(QUEUE_MAX);
    std::mem::replace(&mut *queue.notes.lock().unwrap_or_else(PoisonError::into_inner), empty)
}

impl Seen {
    /// Takes in a note, or returns it if its message is not known.
    fn take_in(&mut self, note: Note) -> Option<Note> {
        let Note { at, key, what } = note;
        let is_known = match what {
            What::Sent(from, to, body) => {
                self.ring.sent(at, key, from, to, *body);
                return None;
            }
            What::Held => self.ring.held(key),
            What::Arrived => self.ring.delivered(key, at),
            What::Lost(why) => self.ring.dropped(key, at, why),
        };
        (!is_known).then_some(Note { at, key, what })
    }
}

/// A client's question.
#[derive(Clone, Copy)]
pub struct ClientRequest<'a> {
    pub header: &'a RequestHeader,
    pub request: &'a Request,
}

#[derive(Clone, Copy)]
pub struct ClientAnswer<'a> {
    /// The header of its request.
    pub header: &'a RequestHeader,
    /// Its body.
    pub response: &'a Response,
}

/// Names a message between brokers.
pub fn peer_key(from: BrokerId, to: BrokerId, message: &PeerMessage) -> Key {
    let way = if matches!(message.body, PeerBody::Response(_)) { Way::Response } else { Way::Request };
    Key::Peer(from, to, message.correlation_id, way)
}

fn client_key(connection: ConnectionId, header: &RequestHeader, way: Way) -> Key {
    Key::Client(connection, u64::from(header.correlation_id.cast_unsigned()), way)
}

fn client(connection: ConnectionId, header: &RequestHeader) -> WireEnd {
    WireEnd::Client(match header.client_id.as_deref().filter(|name| !name.is_empty()) {
        Some(name) => name.into(),
        None => format!("client {}", connection.0).into(),
    })
}

fn fate(is_lost: bool) -> What {
    if is_lost { What::Lost("dropped") } else { What::Arrived }
}

fn records_asked(request: &Request) -> usize {
    let Request::Produce(produce) = request else { return 0 };
    let partitions = produce.topic_data.iter().flat_map(|topic| &topic.partition_data);
    partitions.filter_map(|partition| partition.records.as_ref()).map(bytes::Bytes::len).sum()
}

fn records_told(response: &Response) -> usize {
    let Response::Fetch(fetch) = response else { return 0 };
    let partitions = fetch.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.flat_map(|partition| &partition.records).map(Batch::size).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::peer::{BeginQuorumEpochRequest, PeerRequest};

    fn message(number: u64) -> PeerMessage {
        let request = PeerRequest::BeginQuorumEpoch(BeginQuorumEpochRequest { epoch: 1, leader: BrokerId(1) });
        PeerMessage { correlation_id: number, cause: None, body: PeerBody::Request(request) }
    }

    fn look(recorder: &Recorder, living: &[i32]) -> WireView {
        let living = living.iter().map(|id| BrokerId(*id)).collect();
        recorder.view(&WireRequest::default(), Instant::from_millis(5_000), false, &living)
    }

    #[test]
    fn ends_find_their_beginnings_whichever_queue_is_emptied_first() {
        let recorder = Recorder::default();
        recorder.begin();
        let (one, two) = (BrokerId(1), BrokerId(2));
        recorder.peer_arrived(Instant::from_millis(2), one, two, &message(7));
        assert!(look(&recorder, &[1, 2]).messages.is_empty());
        recorder.peer_sent(Instant::from_millis(1), one, two, &message(7));
        recorder.peer_sent(Instant::from_millis(3), one, two, &message(8));
        let view = look(&recorder, &[1, 2]);
        let states: Vec<_> = view.messages.iter().map(|message| message.state.is_under_way()).collect();
        assert_eq!((states, view.lost), (vec![false, true], 0));
        // The receiver has ended.
        let view = look(&recorder, &[1]);
        assert!(view.messages.iter().all(|message| !message.state.is_under_way()));
        recorder.end();
        assert!(!recorder.is_on() && look(&recorder, &[1, 2]).messages.is_empty());
    }

    #[test]
    fn a_queue_that_nobody_empties_lets_its_oldest_go_and_counts_them() {
        let recorder = Recorder::default();
        recorder.begin();
        let count = QUEUE_MAX as u64 + 20;
        for number in 0..count {
            recorder.peer_sent(Instant::from_millis(number), BrokerId(1), BrokerId(2), &message(number));
        }
        let view = look(&recorder, &[1, 2]);
        assert_eq!(view.lost, 20);
        assert_eq!(view.messages.last().map(|message| message.correlation_id), Some(count - 1));
    }
}
