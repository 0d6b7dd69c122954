//! Tests recordings: which states are kept, their content and their size.

use super::*;
use crate::observation::file::{ClusterStateRecording, RecordingFileError, VERSION};
use crate::observation::recorder::{
    ClusterStateRecorder, FRAME_INTERVAL_MS, LIMITS, OLD_FRAME_INTERVAL_MS, RecordingLimits,
};
use kafkarium_faults::{FaultCategory, FaultId};
use kafkarium_view::{ChartSubject, GroupsViewParameters, OwnClient, TimeColumns};
use std::assert_matches;

/// A cluster whose observer is recorded after every round.
struct RecordedHost {
    host: FakeHost,
    recorder: ClusterStateRecorder,
}

impl RecordedHost {
    fn new(partitions: i32, limits: RecordingLimits) -> RecordedHost {
        RecordedHost {
            host: FakeHost::new(partitions),
            recorder: ClusterStateRecorder::new(limits),
        }
    }

    /// Lets time pass with writes to the first `busy` partitions. Then every broker reports, and
    /// the state is recorded.
    fn advance(&mut self, ms: u64, busy: i32) {
        self.host.advance(ms);
        for id in
            (1..=3).map(broker_id).filter(|id| !self.host.down.contains(id)).collect::<Vec<_>>()
        {
            for number in 0..busy {
                *self.host.ends.entry((id, orders(number))).or_default() += 10;
            }
        }
        self.host.report_snapshots();
        self.recorder.record_if_due(&self.host.observer);
    }

    fn view_at(&mut self, at_ms: u64, request: ViewRequest) -> ClusterView {
        let request = ViewRequest { at_ms: Some(at_ms), ..request };
        self.recorder
            .view_at(&mut self.host.observer, &request, at_ms)
            .expect("something is recorded")
    }
}

/// A view without what depends on the present time. The last column of a strip changes until its
/// end.
fn without_times(mut view: ClusterView) -> ClusterView {
    view.timeline.stalls.pop();
    view.timeline.bytes_in.pop();
    ClusterView { clock: ViewTimeMode::default(), recorded: None, ..view }
}

#[test]
fn a_past_view_is_unchanged_by_later_events() {
    let mut recorded = RecordedHost::new(6, LIMITS);
    (0..20).for_each(|_| recorded.advance(250, 3));
    let before = (recorded.host.now_ms, recorded.host.view());
    let killed = recorded.host.kill_2();
    recorded.advance(50, 3);
    let dying = (recorded.host.now_ms, recorded.host.view());
    let explanation =
        ViewRequest { explain: Some(ExplanationSubject::Headline), ..ViewRequest::default() };
    let explained = recorded.host.observer.view(&explanation);
    recorded.host.fail_over();
    (0..40).for_each(|_| recorded.advance(250, 6));
    let after = recorded.host.view();
    assert!(killed.seq > 0 && before.1 != dying.1 && dying.1 != after);

    assert_eq!(
        without_times(recorded.view_at(before.0, ViewRequest::default())),
        without_times(before.1),
        "2 lives"
    );
    assert_eq!(
        without_times(recorded.view_at(dying.0, ViewRequest::default())),
        without_times(dying.1),
        "2 is dead and not fenced yet"
    );
    assert_eq!(
        without_times(recorded.view_at(dying.0, explanation)),
        without_times(explained),
        "the chain of causes as it was, what was to come included"
    );
    let behind_ms = after.at_ms - before.0;
    assert_eq!(
        recorded.view_at(before.0 + 49, ViewRequest::default()).clock,
        ViewTimeMode::Rewound { behind_ms }
    );
    assert_eq!(recorded.host.view(), after, "the present is as it was");
}

#[test]
fn the_past_and_a_file_have_the_charts_of_the_present() {
    let mut recorded = RecordedHost::new(1, LIMITS);
    let mut load = OwnClient { name: "shop".into(), ..OwnClient::default() };
    for step in 0..40 {
        load.acked += if step < 20 { 50 } else { 10 };
        recorded.advance(500, 1);
        recorded.host.observer.set_own_clients(vec![load.clone()]);
        recorded.host.observer.sample_charts();
    }

    let now_ms = recorded.host.now_ms;
    let subject = ChartSubject::Rate(load.client_id());
    let request = ViewRequest {
        client_activity: Some(4),
        window_ms: 20_000,
        end_ms: Some(now_ms),
        ..ViewRequest::default()
    };
    let expected = [100_000, 20_000, 20_000, 20_000].map(Some);
    assert_eq!(
        recorded.view_at(now_ms - 12_000, request).client_activity.charts
            [&ChartSubject::Rate(load.name)],
        expected
    );

    let file = recorded.recorder.to_recording(&recorded.host.observer).to_bytes().expect("a file");
    let (_, present) = ClusterStateRecording::from_reader(&file[..]).expect("read").into_parts();
    let columns = TimeColumns::new(now_ms, 20_000, 4);
    assert_eq!(present.timeline.charts().chart(&subject, columns), expected);
}

#[test]
fn the_past_can_be_filtered_scrolled_and_queried_beyond_what_was_in_view() {
    let mut recorded = RecordedHost::new(40, LIMITS);
    (0..10).for_each(|_| recorded.advance(250, 40));
    let then_ms = recorded.host.now_ms;
    (0..10).for_each(|_| recorded.advance(250, 40));
    let filtered = ViewRequest {
        filter: "orders-3".into(),
        sort: PartitionRowOrder::Name,
        first_row: 2,
        ..ViewRequest::default()
    };
    let view = recorded.view_at(then_ms, filtered);
    assert_eq!((view.rows.total, view.rows.rows[0].high_watermark), (11, Some(100)));
    let topics = TopicsViewRequest {
        sort: TopicSort::default(),
        is_reversed: false,
        first_row: 0,
        row_count: 5,
        selected: None,
        internal: true,
        filter: String::new(),
        spark_samples: 4,
    };
    let topics = ViewRequest { topics: Some(topics), quorum: true, ..ViewRequest::default() };
    let view = recorded.view_at(then_ms, topics);
    assert_eq!(view.topics.expect("it was requested").rows[0].partitions, 40);
    assert!(view.quorum.is_some());
}

#[test]
fn a_past_view_shows_events_as_they_were_then() {
    let mut recorded = RecordedHost::new(6, LIMITS);
    recorded.advance(250, 6);
    let cut = |observer: &mut Observer, text: &str, id| {
        observer.record_fault_event(FaultCategory::LinkCut, text.to_owned(), &[], vec![FaultId(id)])
    };
    cut(&mut recorded.host.observer, "link 1 ⇄ 3 cut", 1);
    recorded.advance(1_000, 6);
    let during_ms = recorded.host.now_ms;
    recorded.advance(1_000, 6);
    recorded.host.observer.set_faults(Vec::new());
    cut(&mut recorded.host.observer, "link 2 ⇄ 3 cut", 2);
    recorded.advance(1_000, 6);

    let events = |view: ClusterView| -> Vec<(String, bool)> {
        let cuts = view.timeline.events.into_iter().filter(|event| event.text.contains('⇄'));
        cuts.map(|event| (event.text, event.ongoing)).collect()
    };
    let then = recorded.view_at(during_ms, ViewRequest::default());
    assert_eq!(events(then), [("link 1 ⇄ 3 cut".to_owned(), true)]);
    let now_ms = recorded.host.now_ms;
    let whole_axis = ViewRequest { end_ms: Some(now_ms), ..ViewRequest::default() };
    let then = recorded.view_at(during_ms, whole_axis);
    assert_eq!(
        (then.at_ms, then.timeline.end_ms),
        (during_ms, now_ms),
        "the axis may end later than what is viewed"
    );
    let all = [("link 1 ⇄ 3 cut".to_owned(), false), ("link 2 ⇄ 3 cut".to_owned(), true)];
    assert_eq!(events(then), all);
}

#[test]
fn four_frames_a_second_are_recorded_and_one_more_at_every_event() {
    let mut recorded = RecordedHost::new(6, LIMITS);
    (0..100).for_each(|_| recorded.advance(50, 6));
    let steady = recorded.recorder.len();
    assert!((20..=21).contains(&steady), "five seconds: {steady}");
    recorded.host.kill_2();
    recorded.advance(10, 6);
    assert_eq!(recorded.recorder.len(), steady + 1, "at once");
    recorded.advance(10, 6);
    assert_eq!(recorded.recorder.len(), steady + 1);
    // Several events at one time, while the cluster is paused, are one state.
    recorded.host.observer.set_broker_state(broker_id(3), BrokerState::Suspended, None);
    recorded.advance(0, 0);
    recorded.host.observer.set_broker_state(broker_id(3), BrokerState::Running, None);
    recorded.advance(0, 0);
    assert_eq!(recorded.recorder.len(), steady + 2);
}

#[test]
fn navigation_goes_from_frame_to_frame_and_from_event_to_event() {
    let mut recorded = RecordedHost::new(6, LIMITS);
    (0..8).for_each(|_| recorded.advance(FRAME_INTERVAL_MS, 6));
    let calm_ms = recorded.host.now_ms;
    recorded.host.kill_2();
    recorded.advance(20, 6);
    let killed_ms = recorded.host.now_ms;
    (0..8).for_each(|_| recorded.advance(FRAME_INTERVAL_MS, 6));

    let now = recorded.recorder.range_until_now().expect("it records");
    assert_eq!((now.next_ms, now.event_after), (None, None), "the present has nothing after it");
    let (event_id, at_ms) = now.event_before.expect("a death");
    assert_eq!(at_ms, killed_ms, "the first frame that shows it");
    let view = recorded.view_at(at_ms, ViewRequest::default());
    assert!(
        view.timeline
            .events
            .iter()
            .any(|event| event.id == event_id && event.text == "kill −9 broker 2")
    );
    let there = view.recorded.expect("it records");
    assert_eq!(
        (there.previous_ms, there.event_before),
        (Some(calm_ms), None),
        "what was before it began is not in it"
    );
    let calm = recorded.view_at(calm_ms, ViewRequest::default()).recorded.expect("it records");
    assert_eq!((calm.next_ms, calm.event_after), (Some(killed_ms), Some((event_id, killed_ms))));
    let oldest = recorded.view_at(0, ViewRequest::default());
    let recorded = oldest.recorded.expect("it records");
    assert_eq!(
        (oldest.at_ms, recorded.previous_ms),
        (recorded.first_ms, None),
        "nothing is older than the oldest"
    );
}

#[test]
fn a_recording_is_bounded_and_drops_old_detail_first() {
    let few = RecordingLimits { span_ms: 60_000, frames: 100, bytes: 16 << 20 };
    let mut recorded = RecordedHost::new(6, few);
    recorded.advance(250, 6);
    recorded.host.kill_2();
    recorded.advance(100, 6);
    let killed_ms = recorded.host.now_ms;
    (0..200).for_each(|_| recorded.advance(250, 6));
    assert!(recorded.recorder.len() <= 100);
    let oldest = recorded.view_at(0, ViewRequest::default());
    assert!(oldest.at_ms < killed_ms, "fifty seconds are still there, with less detail");
    assert_eq!(
        recorded.view_at(killed_ms, ViewRequest::default()).at_ms,
        killed_ms,
        "the frame of an event stays"
    );
    let newest = recorded.recorder.range_until_now().expect("it records");
    let last =
        recorded.view_at(newest.last_ms, ViewRequest::default()).recorded.expect("it records");
    assert_eq!(last.previous_ms, Some(newest.last_ms - 250), "what is young has all its detail");
    (0..60).for_each(|_| recorded.advance(1_000, 6));
    let oldest = recorded.view_at(0, ViewRequest::default()).at_ms;
    assert!(oldest + 60_000 >= recorded.host.now_ms, "older than a minute is gone");

    let mut small = RecordedHost::new(200, RecordingLimits { bytes: 2 << 20, ..few });
    (0..60).for_each(|_| small.advance(250, 200));
    assert!(small.recorder.memory_bytes() <= 2 << 20 && small.recorder.len() > 1);
    let mut tiny = RecordedHost::new(200, RecordingLimits { bytes: 1_000, ..few });
    tiny.advance(250, 200);
    assert!(
        tiny.recorder.is_empty() && tiny.recorder.memory_bytes() == 0,
        "what is too large to keep is not"
    );
}

#[test]
fn old_frames_are_retained_once_a_second_and_at_every_event() {
    let mut recorded = RecordedHost::new(6, LIMITS);
    (0..41).for_each(|_| recorded.advance(FRAME_INTERVAL_MS, 6));
    recorded.host.kill_2();
    recorded.advance(20, 6);
    let killed_ms = recorded.host.now_ms;
    (0..280).for_each(|_| recorded.advance(FRAME_INTERVAL_MS, 6));
    // A minute with four states a second, twenty seconds with one, and those of the death.
    let count = recorded.recorder.len();
    assert!((255..=270).contains(&count), "{count} of 322");
    assert_eq!(
        recorded.view_at(killed_ms, ViewRequest::default()).at_ms,
        killed_ms,
        "the frame of an event stays"
    );
    let first = recorded.view_at(0, ViewRequest::default()).recorded.expect("it records");
    assert_eq!(first.next_ms, Some(first.first_ms + OLD_FRAME_INTERVAL_MS));
}

/// A recorded failover.
fn failover() -> RecordedHost {
    let mut recorded = RecordedHost::new(6, LIMITS);
    (0..12).for_each(|_| recorded.advance(250, 3));
    recorded.host.kill_2();
    recorded.advance(50, 3);
    recorded.host.fail_over();
    (0..12).for_each(|_| recorded.advance(250, 6));
    recorded
}

#[test]
fn a_file_shows_every_moment_as_the_recording_does() {
    let mut recorded = failover();
    let file = recorded.recorder.to_recording(&recorded.host.observer).to_bytes().expect("written");
    let (mut recorder, mut present) =
        ClusterStateRecording::from_reader(&file[..]).expect("read").into_parts();
    assert_eq!(recorder.len(), recorded.recorder.len());
    let topics = TopicsViewRequest {
        sort: TopicSort::default(),
        is_reversed: false,
        first_row: 0,
        row_count: 5,
        selected: None,
        internal: true,
        filter: String::new(),
        spark_samples: 4,
    };
    let partition = PartitionName::new("orders", 1);
    let requests = [
        ViewRequest {
            explain: Some(ExplanationSubject::Headline),
            quorum: true,
            ..ViewRequest::default()
        },
        ViewRequest {
            topics: Some(topics),
            groups: Some(GroupsViewParameters::default()),
            ..ViewRequest::default()
        },
        ViewRequest {
            filter: "-1".into(),
            sort: PartitionRowOrder::Rate,
            partition: Some(partition),
            ..ViewRequest::default()
        },
    ];
    for request in requests {
        assert_eq!(present.view(&request), recorded.host.observer.view(&request), "the present");
        for at_ms in (1_000..recorded.host.now_ms).step_by(125) {
            let request = ViewRequest { at_ms: Some(at_ms), ..request.clone() };
            let shown = recorder.view_at(&mut present, &request, at_ms).expect("a picture");
            assert_eq!(shown, recorded.view_at(at_ms, request), "{at_ms}");
        }
    }
}

#[test]
fn what_frames_share_is_in_a_file_once() {
    let mut recorded = RecordedHost::new(300, LIMITS);
    let size = |recorded: &RecordedHost| {
        let file =
            recorded.recorder.to_recording(&recorded.host.observer).to_bytes().expect("written");
        file.len()
    };
    (0..20).for_each(|_| recorded.advance(250, 0));
    let before = size(&recorded);
    (0..40).for_each(|_| recorded.advance(250, 0));
    let frame_bytes = (size(&recorded) - before) / 40;
    assert!(
        frame_bytes < 2_000,
        "{frame_bytes} bytes for another frame of 300 idle partitions, after {before}"
    );
}

#[test]
#[ignore = "slow"]
fn a_file_that_is_damaged_cut_short_or_something_else_is_refused_with_the_reason() {
    let recorded = failover();
    let file = recorded.recorder.to_recording(&recorded.host.observer).to_bytes().expect("written");
    let refused =
        |bytes: &[u8]| ClusterStateRecording::from_reader(bytes).expect_err("it cannot be shown");
    for end in [1, 7, 8, 9, 60, file.len() / 2, file.len() - 1] {
        assert_matches!(
            refused(&file[..end]),
            RecordingFileError::Truncated,
            "{end}: {}",
            refused(&file[..end])
        );
    }
    for index in (8..file.len()).step_by(file.len() / 200) {
        let mut damaged = file.clone();
        damaged[index] ^= 0x10;
        // Some bits of the compressed data have no effect.
        let decodes_the_same =
            || zstd::decode_all(&damaged[8..]).ok() == zstd::decode_all(&file[8..]).ok();
        assert!(
            ClusterStateRecording::from_reader(&damaged[..]).is_err() || decodes_the_same(),
            "a bit of byte {index} is another one"
        );
    }
    assert_matches!(refused(&[&file[..], b"more"].concat()), RecordingFileError::Damaged(_));
    let mut zeroed = file.clone();
    zeroed[7] = 0;
    assert_eq!(refused(&zeroed).to_string(), "it is damaged: format 0 does not exist");
    let mut newer = file.clone();
    newer[7] = VERSION + 1;
    assert_matches!(
        refused(&newer),
        RecordingFileError::NewerFormat(version) if version == VERSION + 1
    );
    let as_text = String::from_utf8_lossy(&file).replace("\r\n", "\n");
    assert_matches!(refused(as_text.as_bytes()), RecordingFileError::Damaged(_));
    for other in [&b""[..], b"{", b"{\"version\": 3, \"width\": 80}", &[0; 4_096]] {
        assert_matches!(refused(other), RecordingFileError::NotARecording, "{other:?}");
    }
}

#[test]
fn a_frame_of_an_idle_cluster_is_small() {
    let mut recorded = RecordedHost::new(300, LIMITS);
    // Until all rates have fallen to 0.
    (0..20).for_each(|_| recorded.advance(250, 0));
    let before = (recorded.recorder.memory_bytes(), recorded.recorder.len());
    (0..20).for_each(|_| recorded.advance(250, 0));
    let still =
        (recorded.recorder.memory_bytes() - before.0) / (recorded.recorder.len() - before.1);
    let before = (recorded.recorder.memory_bytes(), recorded.recorder.len());
    (0..20).for_each(|_| recorded.advance(250, 300));
    let busy = (recorded.recorder.memory_bytes() - before.0) / (recorded.recorder.len() - before.1);
    assert!(
        still < 24_000 && busy > 8 * still,
        "{still} bytes per frame of an idle cluster, {busy} of a busy one"
    );
}
