//! Merging, limits and causes in the ring of events.

use super::*;
use kafkarium_protocol::ids::TopicId;
use uuid::Uuid;

fn partition(number: i32) -> (PartitionId, PartitionName) {
    (PartitionId::new(TopicId(Uuid::from_u128(9)), number), PartitionName::new("orders", number))
}

fn new(
    events: &mut EventRing,
    at_ms: u64,
    kind: TimelineEventKind,
    cause: Option<CausalEventId>,
    number: Option<i32>,
) -> NewClusterEvent {
    NewClusterEvent {
        event: events.allocate_host_event_id(),
        cause,
        at_ms,
        kind,
        text: format!("{kind:?} {number:?}"),
        broker: None,
        partition: number.map(partition),
        is_ongoing: kind == TimelineEventKind::LeaderLost || kind == TimelineEventKind::BrokerDied,
    }
}

#[test]
fn similar_events_of_one_cause_and_time_merge_and_end_with_the_last() {
    let mut events = EventRing::default();
    let death = new(&mut events, 1_000, TimelineEventKind::BrokerDied, None, None);
    let cause = Some(death.event);
    events.add_or_merge(death);
    for number in 0..50 {
        let lost = new(&mut events, 1_600, TimelineEventKind::LeaderLost, cause, Some(number));
        events.add_or_merge(lost);
    }
    let timeline = events.timeline(2_000, 60_000);
    assert_eq!(timeline.events.len(), 2);
    assert_eq!(timeline.events[1].text, "50 partitions have no leader");
    (0..49).for_each(|number| {
        events.end_for_partition(TimelineEventKind::LeaderLost, partition(number).0, 3_000)
    });
    assert!(events.timeline(3_000, 60_000).events[1].ongoing);
    events.end_for_partition(TimelineEventKind::LeaderLost, partition(49).0, 3_500);
    let lost = events.timeline(4_000, 60_000).events[1].clone();
    assert_eq!((lost.ongoing, lost.until_ms), (false, Some(3_500)));
}

#[test]
fn a_full_timeline_drops_hidden_stalls_first_and_faults_last() {
    use TimelineEventKind::{GroupStable, HighWatermarkStalled, LeaderElected, LinkCut};
    let mut events = EventRing::default();
    let mut now_ms = 0;
    let mut add = |kind, count| {
        for _ in 0..count {
            now_ms += 1_000;
            let event = new(&mut events, now_ms, kind, None, None);
            events.add_or_merge(event);
        }
        let timeline = events.timeline(now_ms, u64::MAX);
        assert!(timeline.events.len() <= TIMELINE_MAX);
        (Vec::from_iter(timeline.events.iter().map(|event| event.kind)), timeline.dropped)
    };

    add(LinkCut, 1);
    add(LeaderElected, 1);
    let (kinds, dropped) = add(HighWatermarkStalled, 300);
    assert_eq!((&kinds[..2], dropped), (&[LinkCut, LeaderElected][..], 0));

    let (kinds, dropped) = add(GroupStable, 300);
    assert_eq!((&kinds[..2], dropped), (&[LinkCut, GroupStable][..], 102));

    // Many faults do not hide what happens now.
    add(LinkCut, 300);
    assert_eq!(add(LeaderElected, 1).0.last(), Some(&LeaderElected));
}

#[test]
fn single_events_are_bounded_and_an_older_entry_stands_for_its_own() {
    let mut events = EventRing::default();
    let mut elect = |at_ms, count| {
        for number in 0..count {
            let elected =
                new(&mut events, at_ms, TimelineEventKind::LeaderElected, None, Some(number));
            events.add_or_merge(elected);
        }
        events.single_events().map(ClusterEvent::text).collect::<Vec<_>>()
    };
    assert_eq!(elect(1_000, 2), ["LeaderElected Some(0)", "LeaderElected Some(1)"]);
    let texts = elect(2_000, 9_999);
    assert_eq!((&texts[0][..], texts.len()), ("2 partitions have new leaders", 1 + 9_999));
}

#[test]
fn the_damaged_logs_of_a_broker_are_one_entry_apart_from_other_faults_of_its_disk() {
    let mut events = EventRing::default();
    let mut add = |broker, number: Option<i32>| {
        let fault = new(&mut events, 1_000, TimelineEventKind::DiskFault, None, number);
        let source = number.map(|number| EventKind::LogDamaged {
            partition: partition(number).0,
            from: 0,
            until: None,
            is_certain: true,
            reason: String::new(),
        });
        let fault = NewClusterEvent { broker: Some(BrokerId(broker)), ..fault };
        events.add_with_source(fault, source.as_ref());
    };
    add(1, None);
    (0..53).for_each(|number| add(1, Some(number)));
    add(2, Some(0));

    let entries = events.timeline(2_000, 60_000).events;
    assert_eq!(entries.len(), 3);
    assert_eq!(entries[1].text, "broker 1 may lack records of 53 partitions");
}

#[test]
fn events_of_other_causes_or_times_stay_apart() {
    let mut events = EventRing::default();
    for (at_ms, number) in [(1_000, 0), (1_400, 1)] {
        let lost = new(&mut events, at_ms, TimelineEventKind::LeaderLost, None, Some(number));
        events.add_or_merge(lost);
    }
    let other = events.allocate_host_event_id();
    let lost = new(&mut events, 1_400, TimelineEventKind::LeaderLost, Some(other), Some(2));
    events.add_or_merge(lost);
    assert_eq!(events.timeline(2_000, 60_000).events.len(), 3);
}

#[test]
fn the_ring_is_bounded_and_forgets_the_oldest_with_its_causes() {
    let mut events = EventRing::default();
    let first = new(&mut events, 0, TimelineEventKind::BrokerDied, None, None);
    let first_event = first.event;
    events.add_or_merge(first);
    for at_ms in 0..(EVENTS_MAX as u64) {
        let mark = new(&mut events, at_ms, TimelineEventKind::Mark, Some(first_event), None);
        events.add_or_merge(mark);
    }
    assert_eq!(events.ring.len(), EVENTS_MAX);
    assert!(
        events.entry_or_nearest_cause(first_event).is_err(),
        "the first entry is reported as evicted"
    );
    let timeline = events.timeline(10_000, 60_000);
    assert_eq!(timeline.events.len() + timeline.dropped as usize, EVENTS_MAX);
    assert!(events.ongoing.is_empty());
}

#[test]
fn a_clone_shares_the_history_and_does_not_see_later_events() {
    let mut events = EventRing::default();
    let death = new(&mut events, 1_000, TimelineEventKind::BrokerDied, None, None);
    let cause = death.event;
    events.add_or_merge(death);
    let clone = events.clone();
    assert!(Arc::ptr_eq(&clone.ring, &events.ring) && Arc::ptr_eq(&clone.links, &events.links));
    events.end_for_event(cause, 2_000);
    let until = |events: &EventRing| events.timeline(3_000, 60_000).events[0].until_ms;
    assert_eq!((until(&clone), until(&events)), (None, Some(2_000)));
}

#[test]
fn a_chain_of_causes_passes_through_events_without_an_entry() {
    let mut events = EventRing::default();
    let death = new(&mut events, 1_000, TimelineEventKind::BrokerDied, None, None);
    let cause = death.event;
    events.add_or_merge(death);
    let middle = events.allocate_host_event_id();
    let last = events.allocate_host_event_id();
    events.link_cause(middle, Some(cause));
    events.link_cause(last, Some(middle));
    assert_eq!(
        events.entry_or_nearest_cause(last).expect("it is kept").expect("it is a fact").kind,
        TimelineEventKind::BrokerDied
    );
    let alone = events.allocate_host_event_id();
    events.link_cause(alone, None);
    assert!(events.entry_or_nearest_cause(alone).expect("it is kept").is_none());
}
