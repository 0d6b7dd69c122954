//! Groups of librdkafka's consumers: they share partitions, continue from their offsets, and
//! outlive a coordinator.
//!

use crate::support::kafka_clients::{client_config, create_topic};
use crate::support::runner::RunToEnd;
use crate::support::{ServerProcess, TIMEOUT, client_command, eventually};
use kafkarium_engine::group::{OFFSETS_TOPIC, hash_to_partition};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{Message, Offset, TopicPartitionList};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub(super) const TOPIC: &str = "orders";
pub(super) const GROUP: &str = "billing";
pub(super) const PARTITIONS: usize = 6;

/// Writes `records` to each partition.
pub(super) fn produce(server: &ServerProcess, records: usize) {
    let producer: BaseProducer =
        client_config(server).set("enable.idempotence", "true").create().expect("a producer");
    for index in 0..records {
        for partition in 0..PARTITIONS {
            let partition = i32::try_from(partition).expect("few");
            let payload = format!("record {index}");
            let record = BaseRecord::<[u8], str>::to(TOPIC).partition(partition).payload(&payload);
            producer.send(record).map_err(|(error, _)| error).expect("room in the queue");
        }
    }
    producer.flush(TIMEOUT).expect("everything is sent");
}

pub(super) fn classic_member(
    server: &ServerProcess,
    strategy: &str,
    more: &[(&str, &str)],
) -> BaseConsumer {
    let mut config = client_config(server);
    config
        .set("group.id", GROUP)
        .set("enable.auto.commit", "false")
        .set("auto.offset.reset", "earliest");
    config.set("partition.assignment.strategy", strategy).set("session.timeout.ms", "10000");
    config
        .set("heartbeat.interval.ms", "200")
        .set("fetch.wait.max.ms", "50")
        .set("topic.metadata.refresh.interval.ms", "500");
    for (name, value) in more {
        config.set(*name, *value);
    }
    let consumer: BaseConsumer = config.create().expect("a consumer");
    consumer.subscribe(&[TOPIC]).expect("subscribed");
    consumer
}

/// What a group reads: each partition's next offset, which no member may be given from an earlier
/// one twice.
#[derive(Default)]
pub(super) struct GroupProgress {
    next: BTreeMap<i32, i64>,
}

impl GroupProgress {
    /// Lets each member poll once and commit what it was given.
    pub(super) fn poll(&mut self, members: &[BaseConsumer]) {
        for member in members {
            let Some(Ok(record)) = member.poll(Duration::from_millis(20)) else { continue };
            let next = self.next.entry(record.partition()).or_default();
            *next = (*next).max(record.offset() + 1);
            // A rebalance can refuse it. If the partition moves, its next owner reads it again.
            let _ = member.commit_message(&record, CommitMode::Async);
        }
    }

    pub(super) fn has_read(&self, records: i64) -> bool {
        self.next.len() == PARTITIONS && self.next.values().all(|next| *next >= records)
    }
}

fn partitions_of(member: &BaseConsumer) -> BTreeSet<i32> {
    let assigned = member.assignment().expect("an assignment");
    assigned.elements().iter().map(|element| element.partition()).collect()
}

/// Whether the members have these numbers of partitions, and each partition one owner.
pub(super) fn has_assignment_sizes(members: &[BaseConsumer], counts: &[usize]) -> bool {
    let owned: Vec<BTreeSet<i32>> = members.iter().map(partitions_of).collect();
    let mut found: Vec<usize> = owned.iter().map(BTreeSet::len).collect();
    found.sort_unstable();
    found == counts && owned.iter().flatten().collect::<BTreeSet<_>>().len() == PARTITIONS
}

/// What the group has committed, by partition.
pub(super) fn committed_offsets(member: &BaseConsumer) -> BTreeMap<i32, i64> {
    let mut partitions = TopicPartitionList::new();
    partitions.add_partition_range(TOPIC, 0, i32::try_from(PARTITIONS - 1).expect("few"));
    let found = eventually("committed offsets", || {
        member.committed_offsets(partitions.clone(), Duration::from_secs(5)).ok()
    });
    let offset = |offset: Offset| match offset {
        Offset::Offset(offset) => offset,
        _ => 0,
    };
    found.elements().iter().map(|element| (element.partition(), offset(element.offset()))).collect()
}

/// Whether the group has committed `end` for every partition. If not, a member that has read up to
/// there commits again: an incremental rebalance can refuse the last commit of a partition that the
/// member keeps, and librdkafka does not repeat it.
pub(super) fn complete_commits(members: &[BaseConsumer], end: i64) -> bool {
    let committed = committed_offsets(&members[0]);
    for member in members {
        let mut missing = TopicPartitionList::new();
        for position in member.position().expect("its positions").elements() {
            let partition = position.partition();
            if position.offset() == Offset::Offset(end) && committed[&partition] < end {
                missing.add_partition_offset(TOPIC, partition, position.offset()).expect("valid");
            }
        }
        if missing.count() > 0 {
            // The next call sees whether it has succeeded.
            let _ = member.commit(&missing, CommitMode::Async);
        }
    }
    committed.values().all(|offset| *offset == end)
}

/// The broker that leads the group's partition.
pub(super) fn coordinator(member: &BaseConsumer) -> i32 {
    eventually("a coordinator", || {
        let metadata = member.fetch_metadata(Some(OFFSETS_TOPIC), Duration::from_secs(5)).ok()?;
        let partitions = metadata.topics().first()?.partitions();
        assert_eq!(partitions.len(), 50, "offsets.topic.num.partitions");
        let index = hash_to_partition(GROUP, partitions.len());
        let found = partitions.iter().find(|partition| partition.id() == index)?;
        assert_eq!(found.replicas().len(), 3);
        (found.leader() > 0).then(|| found.leader())
    })
}

#[test]
fn a_group_shares_a_topic_and_resumes_at_its_committed_offsets() {
    for strategy in ["range", "cooperative-sticky"] {
        let server = ServerProcess::start(&["--durability=memory"]);
        create_topic(&server, TOPIC, PARTITIONS);
        produce(&server, 50);
        let mut members: Vec<BaseConsumer> =
            (0..3).map(|_| classic_member(&server, strategy, &[])).collect();
        let mut progress = GroupProgress::default();
        eventually(&format!("{strategy}: two partitions each"), || {
            progress.poll(&members);
            has_assignment_sizes(&members, &[2, 2, 2]).then_some(())
        });
        eventually(&format!("{strategy}: everything is read"), || {
            progress.poll(&members);
            progress.has_read(50).then_some(())
        });
        drop(members.pop());
        eventually(&format!("{strategy}: three partitions each after one has left"), || {
            progress.poll(&members);
            has_assignment_sizes(&members, &[3, 3]).then_some(())
        });
        eventually(&format!("{strategy}: every offset is committed"), || {
            progress.poll(&members);
            complete_commits(&members, 50).then_some(())
        });
        drop(members);
        produce(&server, 10);
        // Whoever comes next begins where the group was, and not with the first record.
        let next = [classic_member(&server, strategy, &[])];
        let mut last_offsets = BTreeMap::<i32, i64>::new();
        eventually(&format!("{strategy}: the rest is read"), || {
            if let Some(Ok(record)) = next[0].poll(Duration::from_millis(20)) {
                assert!(record.offset() >= 50, "{strategy}: offset {} again", record.offset());
                last_offsets.insert(record.partition(), record.offset());
            }
            (last_offsets.len() == PARTITIONS && last_offsets.values().all(|offset| *offset == 59))
                .then_some(())
        });
    }
}

/// The output of `kafkarium group …`, or why it fails.
pub(super) fn group_command(server: &ServerProcess, args: &str) -> Result<String, String> {
    let mut command = client_command();
    command
        .arg("group")
        .args(args.split_whitespace())
        .args(["--bootstrap-server", &server.bootstrap()]);
    command.run_to_end().trimmed().into_result()
}

#[test]
fn an_administrator_sees_resets_and_deletes_a_group() {
    let server = ServerProcess::start(&["--durability=memory"]);
    create_topic(&server, TOPIC, PARTITIONS);
    produce(&server, 10);
    eventually("no groups", || {
        (group_command(&server, "list") == Ok("no groups".to_owned())).then_some(())
    });
    let members = [classic_member(&server, "range", &[])];
    let mut progress = GroupProgress::default();
    eventually("everything is read and committed", || {
        progress.poll(&members);
        (progress.has_read(10)
            && committed_offsets(&members[0]).values().all(|offset| *offset == 10))
        .then_some(())
    });
    assert!(group_command(&server, "list").expect("a list").contains("billing  Stable  consumer"));
    let described = group_command(&server, "describe billing").expect("described");
    assert!(described.starts_with("billing: Stable · range · coordinator "), "{described}");
    assert!(described.contains("orders-5   10         10   0    "), "{described}");
    let refused = group_command(&server, "reset billing orders --to earliest --execute")
        .expect_err("it has a member");
    assert!(refused.contains("billing has 1 member: stop its consumers first"), "{refused}");
    assert!(
        group_command(&server, "delete billing")
            .expect_err("it has a member")
            .contains("stop its consumers first")
    );
    drop(members);
    eventually("the group is empty", || {
        group_command(&server, "describe billing").ok()?.contains("Empty").then_some(())
    });
    let shown = group_command(&server, "reset billing orders --to -3").expect("shown");
    assert!(
        shown.contains("orders-0   10      7") && shown.ends_with("--execute does it."),
        "{shown}"
    );
    assert!(
        group_command(&server, "describe billing").expect("described").contains("orders-0   10 ")
    );
    let done = group_command(&server, "reset billing orders --to -3 --execute").expect("done");
    assert!(done.ends_with("Committed."), "{done}");
    assert!(
        group_command(&server, "describe billing")
            .expect("described")
            .contains("orders-0   7          10   3")
    );
    assert_eq!(group_command(&server, "delete billing"), Ok("billing is deleted.".to_owned()));
    assert!(
        group_command(&server, "describe billing")
            .expect_err("gone")
            .contains("there is no group billing")
    );
}

#[test]
fn a_group_outlives_its_coordinator_and_no_committed_offset_goes_back() {
    let server = ServerProcess::start(&["--durability=memory"]);
    create_topic(&server, TOPIC, PARTITIONS);
    produce(&server, 20);
    let members: Vec<BaseConsumer> =
        (0..3).map(|_| classic_member(&server, "range", &[])).collect();
    let mut progress = GroupProgress::default();
    let mut low = BTreeMap::new();
    for round in 1..=3_i64 {
        let records = round * 20;
        eventually(&format!("round {round}: everything is read and committed"), || {
            progress.poll(&members);
            let done = progress.has_read(records)
                && committed_offsets(&members[0]).values().all(|offset| *offset == records);
            done.then_some(())
        });
        let before = committed_offsets(&members[0]);
        for (partition, offset) in &before {
            assert!(
                low.insert(*partition, *offset).is_none_or(|earlier| earlier <= *offset),
                "round {round}"
            );
        }
        let victim = coordinator(&members[0]);
        server.ctl(&format!("kill {victim}"));
        let next = eventually("another coordinator", || {
            progress.poll(&members);
            Some(coordinator(&members[0])).filter(|next| *next != victim)
        });
        assert_ne!(next, victim);
        assert_eq!(
            committed_offsets(&members[0]),
            before,
            "round {round}: what the next coordinator knows"
        );
        produce(&server, 20);
        eventually(&format!("round {round}: the group reads on under broker {next}"), || {
            progress.poll(&members);
            progress.has_read(records + 20).then_some(())
        });
        server.ctl(&format!("start {victim}"));
        server.ctl("wait under-replicated = 0 --within 60s");
    }
    eventually("two partitions each in the end", || {
        progress.poll(&members);
        has_assignment_sizes(&members, &[2, 2, 2]).then_some(())
    });
}

#[test]
fn a_static_member_rejoins_without_a_rebalance_and_the_offsets_topic_rejects_writes() {
    let server = ServerProcess::start(&["--durability=memory"]);
    create_topic(&server, TOPIC, PARTITIONS);
    produce(&server, 5);
    let long = [("group.instance.id", "a"), ("session.timeout.ms", "60000")];
    let other = [("group.instance.id", "b"), ("session.timeout.ms", "60000")];
    let mut members =
        vec![classic_member(&server, "range", &long), classic_member(&server, "range", &other)];
    let mut progress = GroupProgress::default();
    eventually("three partitions each", || {
        progress.poll(&members);
        has_assignment_sizes(&members, &[3, 3]).then_some(())
    });
    let had = partitions_of(&members[0]);
    // A static member that is closed does not leave.
    drop(members.remove(0));
    members.insert(0, classic_member(&server, "range", &long));
    eventually("the same partitions for who came back", || {
        progress.poll(&members);
        (partitions_of(&members[0]) == had).then_some(())
    });
    let producer: BaseProducer =
        client_config(&server).set("message.timeout.ms", "5000").create().expect("a producer");
    let record = BaseRecord::<[u8], str>::to(OFFSETS_TOPIC).partition(0).payload("mine");
    producer.send(record).map_err(|(error, _)| error).expect("room in the queue");
    let _ = producer.flush(TIMEOUT);
    let written = members[0].fetch_watermarks(OFFSETS_TOPIC, 0, TIMEOUT).expect("an answer");
    assert!(
        hash_to_partition(GROUP, 50) != 0 && written == (0, 0),
        "a client wrote to {OFFSETS_TOPIC}: {written:?}"
    );
}
