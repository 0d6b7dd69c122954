//! `GET /events`: events as server-sent events. All readers share one ring buffer, and each has its own position in it.
//!
//! Invariants: the cluster is queried once for all readers, and an event is stored once. The ring is bounded, and a
//! reader that is too slow gets the number of missed events. The id of an event names the run of the program: a reader
//! from an earlier run starts again.
//!
//! Not here: the content of an event (`ClusterApi::events_after`).

use super::exchange::BodyStream;
use hyper::body::Bytes;
use kafkarium_observer::cluster_api::{ClusterApi, EventPage};
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::watch;

/// The most events in the ring,
const RING_EVENTS_MAX: usize = 20_000;
/// ... and their most bytes together.
const RING_BYTES_MAX: usize = 16 << 20;
/// How long one poll of the cluster waits for new events.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);
/// The interval between polls of a cluster that does not wait.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How often an idle reader gets a comment, which shows whether it is still connected.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);

/// The start position of a reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum StreamStart {
    /// With the next event.
    #[default]
    Now,
    /// With the oldest event in the ring since a moment, in milliseconds of cluster time.
    Moment(u64),
    /// After the event with this number.
    After(u64),
}

#[derive(Debug, Default)]
struct EventRing {
    /// The time of each event, and its frame.
    events: VecDeque<(u64, Bytes)>,
    bytes: usize,
    /// The number of the newest event.
    last: u64,
}

impl EventRing {
    /// The number of the oldest event in the ring.
    fn first(&self) -> u64 {
        self.last + 1 - self.events.len() as u64
    }
}

/// Polls the cluster for events, and keeps them in a ring buffer that all readers share.
#[derive(Debug)]
pub(super) struct EventHub {
    /// Names this run of the program.
    run_id: u64,
    ring: Mutex<EventRing>,
    last: watch::Sender<u64>,
}

impl Default for EventHub {
    fn default() -> EventHub {
        let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let run_id = u64::try_from(since.as_millis()).unwrap_or(0);
        EventHub { run_id, ring: Mutex::default(), last: watch::Sender::new(0) }
    }
}

impl EventHub {
    fn ring(&self) -> MutexGuard<'_, EventRing> {
        self.ring.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn frame(&self, number: u64, line: &Value) -> Bytes {
        Bytes::from(format!("id: {:x}-{number}\ndata: {line}\n\n", self.run_id))
    }

    /// Adds new events.
    fn add(&self, page: EventPage) {
        let mut ring = self.ring();
        let gap = page.has_gap.then(|| (ring.events.back().map_or(0, |(at_ms, _)| *at_ms), json!({ "event": "gap" })));
        for (at_ms, line) in gap.into_iter().chain(page.events.into_iter().map(|event| (event.at_ms, event.json))) {
            ring.last += 1;
            let frame = self.frame(ring.last, &line);
            ring.bytes += frame.len();
            ring.events.push_back((at_ms, frame));
        }
        while ring.events.len() > RING_EVENTS_MAX || ring.bytes > RING_BYTES_MAX {
            let Some((_, dropped)) = ring.events.pop_front() else { break };
            ring.bytes -= dropped.len();
        }
        let last = ring.last;
        drop(ring);
        self.last.send_if_modified(|known| std::mem::replace(known, last) != last);
    }

    /// The number after which a reader starts.
    fn start_position(&self, from: StreamStart) -> u64 {
        let ring = self.ring();
        match from {
            StreamStart::Now => ring.last,
            StreamStart::After(number) => number,
            StreamStart::Moment(at_ms) => {
                // A simulated cluster may have gone back in time: the first event of that time counts.
                let before = ring.events.iter().take_while(|(at, _)| *at < at_ms).count();
                ring.first() + before as u64 - 1
            }
        }
    }

    /// The next event after a number, with its own number. Dropped events are reported as one event.
    fn next_after(&self, after: u64) -> Option<(u64, Bytes)> {
        let ring = self.ring();
        let first = ring.first();
        if after + 1 < first {
            let missed = first - 1 - after;
            return Some((first - 1, self.frame(first - 1, &json!({ "event": "gap", "missed": missed }))));
        }
        let index = usize::try_from(after + 1 - first).ok()?;
        ring.events.get(index).map(|(_, frame)| (after + 1, frame.clone()))
    }

    /// Parses the id of an event; an id of another run is before all events.
    pub(super) fn parse_id(&self, id: &str) -> Option<StreamStart> {
        let (run, number) = id.trim().split_once('-')?;
        let (run, number) = (u64::from_str_radix(run, 16).ok()?, number.parse().ok()?);
        Some(StreamStart::After(if run == self.run_id { number } else { 0 }))
    }

    /// Returns all events from a position on, as long as the client is connected.
    pub(super) fn subscribe(self: Arc<Self>, from: StreamStart) -> EventStream {
        let (position, changed) = (self.start_position(from), self.last.subscribe());
        EventStream(Box::pin(EventCursor { events: self, position, changed, has_started: false }.next()))
    }

    /// Reads new events, as long as it is polled.
    pub(super) async fn poll_cluster(self: Arc<Self>, api: Arc<dyn ClusterApi>) {
        let mut last = 0;
        loop {
            let (cluster, began) = (Arc::clone(&api), Instant::now());
            let Ok(page) = tokio::task::spawn_blocking(move || cluster.events_after(last, POLL_TIMEOUT)).await else {
                return;
            };
            last = page.last_id;
            if page.has_gap || !page.events.is_empty() {
                self.add(page);
            } else if began.elapsed() < POLL_INTERVAL {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
    }
}

/// The next frame, and the position after it.
type NextFrame = Option<(Bytes, EventCursor)>;

/// The position of a client in the ring.
struct EventCursor {
    events: Arc<EventHub>,
    /// The number of the last event that it got.
    position: u64,
    changed: watch::Receiver<u64>,
    has_started: bool,
}

impl EventCursor {
    /// Waits for the next frame; `None` when the server ends.
    async fn next(mut self) -> NextFrame {
        if !std::mem::replace(&mut self.has_started, true) {
            return Some((Bytes::from_static(b"retry: 1000\n\n"), self));
        }
        loop {
            self.changed.mark_unchanged();
            if let Some((position, frame)) = self.events.next_after(self.position) {
                self.position = position;
                return Some((frame, self));
            }
            match tokio::time::timeout(KEEPALIVE_INTERVAL, self.changed.changed()).await {
                Ok(Ok(())) => {}
                Ok(Err(_)) => return None,
                Err(_) => return Some((Bytes::from_static(b":\n\n"), self)),
            }
        }
    }
}

/// The body of a response with events.
pub(super) struct EventStream(Pin<Box<dyn Future<Output = NextFrame> + Send>>);

impl BodyStream for EventStream {
    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<Bytes>> {
        self.0.as_mut().poll(context).map(|next| {
            let (frame, cursor) = next?;
            self.0 = Box::pin(cursor.next());
            Some(frame)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_observer::cluster_api::JsonEvent;

    fn page(moments: std::ops::Range<u64>) -> EventPage {
        let event = |at_ms| JsonEvent { at_ms, json: json!({ "at_ms": at_ms }) };
        EventPage { last_id: moments.end, events: moments.map(event).collect(), has_gap: false }
    }

    /// The data of the next `count` events.
    async fn read(events: &Arc<EventHub>, from: StreamStart, count: usize) -> Vec<String> {
        let mut reader = Arc::clone(events).subscribe(from);
        let mut frames = Vec::new();
        // The first frame has no event.
        while frames.len() <= count {
            let frame = std::future::poll_fn(|context| reader.poll_next(context)).await.expect("it goes on");
            frames.push(String::from_utf8(frame.to_vec()).expect("text"));
        }
        let data = |frame: String| frame.lines().find_map(|line| line.strip_prefix("data: ").map(str::to_owned));
        frames.into_iter().filter_map(data).collect()
    }

    #[tokio::test]
    async fn a_reader_starts_at_its_position_and_gets_new_events() {
        let events = Arc::new(EventHub::default());
        events.add(page(0..10));
        assert_eq!(read(&events, StreamStart::Moment(8), 2).await, ["{\"at_ms\":8}", "{\"at_ms\":9}"]);
        assert_eq!(read(&events, StreamStart::After(9), 1).await, ["{\"at_ms\":9}"]);
        let (read, ()) = tokio::join!(read(&events, StreamStart::Now, 1), async {
            tokio::task::yield_now().await;
            events.add(page(10..11));
        });
        assert_eq!(read, ["{\"at_ms\":10}"]);
    }

    #[tokio::test]
    async fn a_slow_reader_gets_the_number_of_missed_events() {
        let events = Arc::new(EventHub::default());
        events.add(page(0..RING_EVENTS_MAX as u64 + 5));
        let lines = read(&events, StreamStart::After(2), 2).await;
        assert_eq!(lines, ["{\"event\":\"gap\",\"missed\":3}", "{\"at_ms\":5}"]);
        assert_eq!(events.ring().events.len(), RING_EVENTS_MAX);
    }

    #[test]
    fn an_id_of_another_run_restarts_the_stream() {
        let events = EventHub::default();
        assert_eq!(events.parse_id(&format!("{:x}-17", events.run_id)), Some(StreamStart::After(17)));
        assert_eq!(events.parse_id("1-17"), Some(StreamStart::After(0)));
        assert!(["", "17", "x-1", "1-x"].iter().all(|id| events.parse_id(id).is_none()));
    }
}
