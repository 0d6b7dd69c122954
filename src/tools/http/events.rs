//! `GET /events`: events as server-sent events. All readers share one ring buffer, and each has its
//! own position in it.
//!
//! Invariants: the cluster is queried once for all readers, and an event is stored once. The ring
//! is bounded, and a reader that is too slow gets the number of missed events. The id of an event
//! names the run of the program: a reader from an earlier run starts again.
//!
//! Not here: the content of an event (`ClusterApi::events_after`).

use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use kafkarium_view::cluster_api::{ClusterApi, EventPage};
use kafkarium_view::event_buffer::{NumberedEvent, RecentEventBuffer};
use parking_lot::Mutex;
use serde_json::json;
use std::convert::Infallible;
use std::sync::Arc;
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
/// How long a browser waits before it connects again.
const RECONNECT_DELAY: Duration = Duration::from_secs(1);

/// The start position of a reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EventStreamStart {
    /// With the next event.
    Now,
    /// With the oldest event in the ring since a moment, in milliseconds of cluster time.
    Moment(u64),
    /// After the event with this number.
    After(u64),
}

/// An event with its JSON as text, which is encoded once for all readers.
#[derive(Debug)]
struct JsonEncodedClusterEvent {
    number: u64,
    at_ms: u64,
    data: Box<str>,
}

impl NumberedEvent for JsonEncodedClusterEvent {
    fn number(&self) -> u64 {
        self.number
    }
}

#[derive(Debug, Default)]
struct EncodedEventRing {
    events: RecentEventBuffer<JsonEncodedClusterEvent, RING_EVENTS_MAX>,
    bytes: usize,
}

/// Polls the cluster for events, and keeps them in a ring buffer that all readers share.
#[derive(Debug)]
pub(super) struct EventBroadcaster {
    /// Names this run of the program.
    run_id: u64,
    ring: Mutex<EncodedEventRing>,
    last: watch::Sender<u64>,
}

impl Default for EventBroadcaster {
    fn default() -> EventBroadcaster {
        let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let run_id = u64::try_from(since.as_millis()).unwrap_or(0);
        EventBroadcaster { run_id, ring: Mutex::default(), last: watch::Sender::new(0) }
    }
}

impl EventBroadcaster {
    fn format_event_id(&self, number: u64) -> String {
        format!("{:x}-{number}", self.run_id)
    }

    /// The bytes of an event in a response.
    fn frame_len(&self, event: &JsonEncodedClusterEvent) -> usize {
        "id: \ndata: \n\n".len() + self.format_event_id(event.number).len() + event.data.len()
    }

    /// Appends a page of events to the ring, drops the oldest ones beyond its limits, and wakes the
    /// readers.
    fn add_events(&self, page: EventPage) {
        let mut ring = self.ring.lock();
        let last_at_ms = ring.events.back().map_or(0, |event| event.at_ms);
        let gap = page.has_gap.then(|| (last_at_ms, json!({ "event": "gap" })));
        let events = page.events.into_iter().map(|event| (event.at_ms, event.json));

        for (at_ms, line) in gap.into_iter().chain(events) {
            let event = JsonEncodedClusterEvent {
                number: ring.events.last_number() + 1,
                at_ms,
                data: line.to_string().into(),
            };
            ring.bytes += self.frame_len(&event);
            ring.bytes -= ring.events.push(event).map_or(0, |dropped| self.frame_len(&dropped));
        }

        // The newest event stays, because the next number follows from it.
        while ring.bytes > RING_BYTES_MAX && ring.events.len() > 1 {
            ring.bytes -= ring.events.pop_oldest().map_or(0, |dropped| self.frame_len(&dropped));
        }

        let last = ring.events.last_number();
        drop(ring);
        self.last.send_if_modified(|known| std::mem::replace(known, last) != last);
    }

    /// The number after which a reader starts.
    fn start_position(&self, from: EventStreamStart) -> u64 {
        let events = &self.ring.lock().events;
        match from {
            EventStreamStart::Now => events.last_number(),
            EventStreamStart::After(number) => number,
            EventStreamStart::Moment(at_ms) => {
                // A simulated cluster may have gone back in time: the first event of that time
                // counts.
                let first = events.iter().find(|event| event.at_ms >= at_ms);
                first.map_or(events.last_number(), |event| event.number - 1)
            }
        }
    }

    /// The next event after a number, with its own number. Dropped events are reported as one
    /// event.
    fn next_after(&self, after: u64) -> Option<(u64, Event)> {
        let events = &self.ring.lock().events;
        let frame = |number, data: &str| {
            (number, Event::default().id(self.format_event_id(number)).data(data))
        };
        match events.missed_count_after(after) {
            0 => events.events_after(after).next().map(|event| frame(event.number, &event.data)),
            missed => Some(frame(
                after + missed,
                &json!({ "event": "gap", "missed": missed }).to_string(),
            )),
        }
    }

    /// Waits for the next event after a number; `None` when the server ends.
    async fn wait_for_next(&self, after: u64) -> Option<(u64, Event)> {
        self.last.subscribe().wait_for(|last| *last > after).await.ok()?;
        self.next_after(after)
    }

    /// Parses the id of an event; an id of another run is before all events.
    pub(super) fn parse_event_id(&self, id: &str) -> Option<EventStreamStart> {
        let (run, number) = id.trim().split_once('-')?;
        let run = u64::from_str_radix(run, 16).ok()?;
        let number = number.parse().ok()?;
        Some(EventStreamStart::After(if run == self.run_id { number } else { 0 }))
    }

    /// Returns all events from a position on, as long as the client is connected.
    pub(super) fn subscribe(self: Arc<Self>, from: EventStreamStart) -> Response {
        let events =
            stream::unfold((self.start_position(from), self), |(position, hub)| async move {
                let (position, event) = hub.wait_for_next(position).await?;
                Some((event, (position, hub)))
            });
        let frames = stream::iter([Event::default().retry(RECONNECT_DELAY)])
            .chain(events)
            .map(Ok::<_, Infallible>);
        Sse::new(frames).keep_alive(KeepAlive::new().interval(KEEPALIVE_INTERVAL)).into_response()
    }

    /// Reads new events, as long as it is polled.
    pub(super) async fn poll_cluster(self: Arc<Self>, api: Arc<dyn ClusterApi>) {
        let mut last = 0;
        loop {
            let cluster = Arc::clone(&api);
            let started = Instant::now();
            let Ok(page) =
                tokio::task::spawn_blocking(move || cluster.events_after(last, POLL_TIMEOUT)).await
            else {
                return;
            };

            last = page.last_id;
            if page.has_gap || !page.events.is_empty() {
                self.add_events(page);
            } else if started.elapsed() < POLL_INTERVAL {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_view::cluster_api::ClusterEventJson;

    fn page(moments: std::ops::Range<u64>) -> EventPage {
        let event = |at_ms| ClusterEventJson { at_ms, json: json!({ "at_ms": at_ms }) };
        EventPage { last_id: moments.end, events: moments.map(event).collect(), has_gap: false }
    }

    /// The data of the next `count` events.
    async fn read(
        events: &Arc<EventBroadcaster>,
        from: EventStreamStart,
        count: usize,
    ) -> Vec<String> {
        let mut reader = Arc::clone(events).subscribe(from).into_body().into_data_stream();
        let mut frames = Vec::new();
        // The first frame has no event.
        while frames.len() <= count {
            let frame = reader.next().await.expect("the stream continues").expect("a frame");
            frames.push(String::from_utf8(frame.to_vec()).expect("text"));
        }
        assert_eq!(frames[0], "retry: 1000\n\n");
        assert!(frames[1].starts_with("id: ") && frames[1].ends_with("}\n\n"), "{frames:?}");
        let data = |frame: String| {
            frame.lines().find_map(|line| line.strip_prefix("data: ").map(str::to_owned))
        };
        frames.into_iter().filter_map(data).collect()
    }

    #[tokio::test]
    async fn a_reader_starts_at_its_position_and_gets_new_events() {
        let events = Arc::new(EventBroadcaster::default());
        events.add_events(page(0..10));
        assert_eq!(
            read(&events, EventStreamStart::Moment(8), 2).await,
            ["{\"at_ms\":8}", "{\"at_ms\":9}"]
        );
        assert_eq!(read(&events, EventStreamStart::After(9), 1).await, ["{\"at_ms\":9}"]);
        let (read, ()) = tokio::join!(read(&events, EventStreamStart::Now, 1), async {
            tokio::task::yield_now().await;
            events.add_events(page(10..11));
        });
        assert_eq!(read, ["{\"at_ms\":10}"]);
    }

    #[tokio::test]
    async fn a_slow_reader_gets_the_number_of_missed_events() {
        let events = Arc::new(EventBroadcaster::default());
        events.add_events(page(0..RING_EVENTS_MAX as u64 + 5));
        let lines = read(&events, EventStreamStart::After(2), 2).await;
        assert_eq!(lines, ["{\"event\":\"gap\",\"missed\":3}", "{\"at_ms\":5}"]);
        assert_eq!(events.ring.lock().events.len(), RING_EVENTS_MAX);
    }

    #[test]
    fn an_id_of_another_run_restarts_the_stream() {
        let events = EventBroadcaster::default();
        assert_eq!(
            events.parse_event_id(&format!("{:x}-17", events.run_id)),
            Some(EventStreamStart::After(17))
        );
        assert_eq!(events.parse_event_id("1-17"), Some(EventStreamStart::After(0)));
        assert!(["", "17", "x-1", "1-x"].iter().all(|id| events.parse_event_id(id).is_none()));
    }
}
