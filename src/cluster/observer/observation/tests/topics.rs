//! Tests topics: the sums of their partitions, and their order.

use super::*;

#[test]
#[ignore = "slow"]
fn a_topic_adds_up_its_partitions_as_they_change() {
    let mut host = FakeHost::new(10_000);
    let request = ViewRequest {
        topics: Some(TopicsViewRequest { row_count: 40, ..Default::default() }),
        ..Default::default()
    };
    let topics = |host: &mut FakeHost| {
        let before = host.observer.partitions.topics_mut().rows_touched;
        let view = host.observer.view(&request).topics.expect("it was requested");
        assert!(
            host.observer.partitions.topics_mut().rows_touched - before <= 2,
            "one topic, and its detail"
        );
        let row = view.rows[0].clone();
        assert_eq!(
            (view.total, row.partitions, view.own.partitions, row.replicas),
            (1, 10_000, 10_000, 3)
        );
        row
    };
    let row = topics(&mut host);
    assert_eq!((row.severity, row.under_replicated), (PartitionSeverity::Healthy, 0));
    host.kill_2();
    assert_eq!(topics(&mut host).severity, PartitionSeverity::NoLeader);
    host.fail_over();
    let row = topics(&mut host);
    assert_eq!(
        (row.severity, row.no_leader, row.under_replicated),
        (PartitionSeverity::MissingCopy, 0, 10_000)
    );
}

/// The largest first, in whatever order they grow. The other orders do not depend on the size.
#[test]
fn topics_are_listed_by_size_as_they_grow() {
    let mut topics = crate::observation::topics::ObservedTopics::default();
    let image = MetadataImage::default();
    let cluster = ClusterConfig::for_timing(Timing::Lab, "a cluster", 3);
    let counted = |bytes| PartitionTotalsContribution {
        bytes,
        severity: PartitionSeverity::Healthy,
        ..PartitionTotalsContribution::default()
    };
    let listed = |topics: &mut crate::observation::topics::ObservedTopics, sort| -> Vec<String> {
        let request = TopicsViewRequest { row_count: 9, sort, ..TopicsViewRequest::default() };
        topics
            .view(&request, &image, &cluster, &Coverage::default())
            .rows
            .iter()
            .map(|row| row.name.to_string())
            .collect()
    };
    for (name, bytes) in [("a", 10), ("b", 30), ("c", 20)] {
        topics.add_or_remove_partition(&name.into(), &counted(bytes), true);
    }
    assert_eq!(listed(&mut topics, TopicSort::Size), ["b", "c", "a"]);
    topics.add_or_remove_partition(&"a".into(), &counted(10), false);
    topics.add_or_remove_partition(&"a".into(), &counted(40), true);
    assert_eq!(listed(&mut topics, TopicSort::Size), ["a", "b", "c"]);
    topics.add_or_remove_partition(&"b".into(), &counted(30), false);
    topics.remove_if_empty(&"b".into());
    assert_eq!(listed(&mut topics, TopicSort::Size), ["a", "c"]);
    assert_eq!(listed(&mut topics, TopicSort::Name), ["a", "c"]);
}
