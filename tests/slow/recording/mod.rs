//! What the recording of a live cluster takes in memory, counted by the allocator and not by the
//! recording itself.

mod feed;

use crate::wire::held_bytes;
use feed::SnapshotFeed;
use kafkarium_observer::client_counters::{
    ConnectionIdentity, ConnectionTopicTraffic, ConnectionTrafficReport, TopicTrafficDirection,
};
use kafkarium_observer::observation::recorder::{
    ClusterStateRecorder, FRAME_INTERVAL_MS, FULL_DETAIL_MS, LIMITS, OLD_FRAME_INTERVAL_MS,
};
use kafkarium_protocol::ids::ConnectionId;
use kafkarium_view::ViewRequest;
use std::sync::Arc;

/// Half a minute of a cluster: what is held beyond what its observer alone holds, and what the
/// recording says it is.
fn measure_recording(
    partitions: usize,
    busy: usize,
) -> (usize, usize, ClusterStateRecorder, SnapshotFeed) {
    let seconds = 30;
    let advance = |feed: &mut SnapshotFeed| feed.advance(FRAME_INTERVAL_MS);
    let before = held_bytes();
    let mut alone = SnapshotFeed::new(3, partitions, busy);
    (0..seconds * 4).for_each(|_| advance(&mut alone));
    let of_observer = held_bytes() - before;
    drop(alone);
    let before = held_bytes();
    let mut feed = SnapshotFeed::new(3, partitions, busy);
    let mut recorder = ClusterStateRecorder::new(LIMITS);
    for _ in 0..seconds * 4 {
        advance(&mut feed);
        recorder.record_if_due(&feed.observer);
    }
    let held =
        usize::try_from(held_bytes() - before - of_observer).expect("a recording takes something");
    (held, recorder.memory_bytes(), recorder, feed)
}

// Beyond what the limit allows detail goes; what is really held stays below 150 MiB.
const _: () = assert!(LIMITS.bytes * 5 / 4 <= 150 << 20);

/// How many pictures ten minutes are: the newest minute has all of them.
const FRAMES: usize = (FULL_DETAIL_MS / FRAME_INTERVAL_MS
    + (LIMITS.span_ms - FULL_DETAIL_MS) / OLD_FRAME_INTERVAL_MS) as usize;

#[test]
fn a_recording_reports_its_size_and_ten_busy_minutes_take_less_than_150_mib() {
    for (partitions, busy) in [(60, 60), (300, 20), (300, 0)] {
        let (held, reported, recorder, mut feed) = measure_recording(partitions, busy);
        assert!(recorder.len() >= 119, "every picture is there");
        // Data that pictures share (decisions about partitions) counts once, with the first one, or
        // never.
        assert!(
            held < reported * 5 / 4 + (1 << 20),
            "{partitions}, {busy} of them busy: {held} bytes are held, {reported} told"
        );
        let ten_minutes = held / recorder.len() * FRAMES;
        assert!(
            ten_minutes < 150 << 20,
            "{partitions}, {busy} of them busy: {} MiB",
            ten_minutes >> 20
        );
        // Looking at it does not change what it is.
        let mut recorder = recorder;
        let then_ms = feed.now_ms - 10_000;
        let request = ViewRequest { at_ms: Some(then_ms), ..ViewRequest::default() };
        let view = recorder.view_at(&mut feed.observer, &request, then_ms).expect("it is recorded");
        assert_eq!((view.at_ms, recorder.memory_bytes()), (then_ms, reported));
    }
}

#[test]
fn a_recording_reports_the_size_of_short_lived_clients() {
    let mut feed = SnapshotFeed::new(3, 3, 0);
    let mut recorder = ClusterStateRecorder::new(LIMITS);
    for number in 0..240 {
        feed.advance(FRAME_INTERVAL_MS);
        let topic = *feed.observer.metadata_image().topics.keys().next().expect("a topic");
        let name: Arc<str> = Arc::from(format!("client-{number}"));
        let traffic = ConnectionTopicTraffic {
            records: 20,
            bytes: 2_000,
            ..ConnectionTopicTraffic::default()
        };
        let report = ConnectionTrafficReport {
            connection: ConnectionId(number),
            identity: Arc::new(ConnectionIdentity {
                client_id: Arc::clone(&name),
                group: name,
                ..Default::default()
            }),
            flows: [((topic, TopicTrafficDirection::Reads), traffic)].into(),
            pause_ms: 0,
            throttle_ms: 0,
            measured: None,
            first_fetches: Vec::new(),
            read_replicas: Vec::new(),
            writes: None,
            awaits_process: false,
        };
        feed.observer.apply_client_counts(&[report], |_| None);
        recorder.record_if_due(&feed.observer);
    }
    let with_recording = held_bytes();
    let reported = recorder.memory_bytes();
    drop(recorder);
    let held = usize::try_from(with_recording - held_bytes()).expect("a recording takes something");
    assert!(held < reported * 5 / 4, "{held} bytes are held, {reported} reported");
}
