//! `kafkarium copy` and `kafkarium resend` between clusters of ours, with what an ordinary client
//! reads of the result: librdkafka, which shows no record of an aborted transaction.

use crate::support::child_process::ChildProcess;
use crate::support::kafka_clients::{ConsumedRecord, client_config, plain_consumer};
use crate::support::runner::{Ended, RunToEnd};
use crate::support::{ServerProcess, TIMEOUT, client_command, eventually};
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::message::{Header, Message, OwnedHeaders};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{Offset, TopicPartitionList};
use std::process::{Command, Stdio};
use std::time::Duration;

const PARTITIONS: i32 = 3;

fn command(args: &[&str]) -> Command {
    let mut command = client_command();
    command.args(args);
    command
}

/// Runs a command that has to end with this exit code.
fn run(args: &[&str], code: i32) -> Ended {
    let ended = command(args).run_to_end();
    assert_eq!(ended.code, Some(code), "{args:?}\n{}", ended.printed());
    ended
}

/// A cluster of one broker.
fn single_broker() -> ServerProcess {
    ServerProcess::start_on(1, &[], |_| ())
}

/// Reads what is committed of a partition, from an offset to its end.
fn read_committed(
    server: &ServerProcess,
    topic: &str,
    partition: i32,
    from: i64,
) -> Vec<ConsumedRecord> {
    let mut config = client_config(server);
    config
        .set("group.id", "none")
        .set("enable.auto.commit", "false")
        .set("auto.offset.reset", "error");
    config.set("isolation.level", "read_committed").set("enable.partition.eof", "true");
    let reader: BaseConsumer = config.create().expect("a consumer");
    let mut assignment = TopicPartitionList::new();
    assignment.add_partition_offset(topic, partition, Offset::Offset(from)).expect("an offset");
    reader.assign(&assignment).expect("assigned");
    let mut records = Vec::new();
    eventually("the partition's end", || {
        loop {
            match reader.poll(Duration::from_millis(200))? {
                Ok(record) => records.push(ConsumedRecord {
                    offset: record.offset(),
                    key: record.key().map(<[u8]>::to_vec),
                    value: record.payload().unwrap_or_default().to_vec(),
                    timestamp_ms: record.timestamp().to_millis().unwrap_or(-1),
                }),
                Err(KafkaError::PartitionEOF(_)) => return Some(()),
                // What else goes wrong passes by itself.
                Err(_) => {}
            }
        }
    });
    records
}

fn without_offsets(records: Vec<ConsumedRecord>) -> Vec<ConsumedRecord> {
    records.into_iter().map(|record| ConsumedRecord { offset: 0, ..record }).collect()
}

/// What committed readers see of every partition, in its order; each cluster gives offsets of its
/// own.
fn all_records(server: &ServerProcess, topic: &str) -> Vec<Vec<ConsumedRecord>> {
    (0..PARTITIONS)
        .map(|partition| without_offsets(read_committed(server, topic, partition, 0)))
        .collect()
}

/// Writes records of so many bytes, in turn to every partition, some of them in transactions that
/// are aborted. Their timestamps are years old, so the topic needs `retention.ms=-1`.
fn write_transactions(server: &ServerProcess, topic: &str, count: i32, bytes: usize) {
    let mut config = client_config(server);
    config.set("transactional.id", "writer").set("compression.type", "lz4").set("linger.ms", "5");
    let producer: BaseProducer = config.create().expect("a producer");
    eventually("a producer that is ready", || {
        producer.init_transactions(Duration::from_secs(10)).ok()
    });
    for (part, numbers) in (0..count).collect::<Vec<_>>().chunks(50).enumerate() {
        producer.begin_transaction().expect("a transaction");
        for number in numbers {
            let key = format!("k{number}");
            let mut value = format!("record {number} ").into_bytes();
            // Nothing that lz4 makes small.
            let noise = (0_u64..).map(|at| {
                (at.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 56) as u8 ^ (number % 251) as u8
            });
            value.extend(noise.take(bytes));
            let headers = OwnedHeaders::new().insert(Header { key: "number", value: Some(&key) });
            let record = BaseRecord::to(topic)
                .partition(number % PARTITIONS)
                .key(&key)
                .payload(&value)
                .headers(headers);
            let mut waiting = Some(record.timestamp(1_700_000_000_000 + i64::from(*number)));
            eventually("room for a record", || {
                match producer.send(waiting.take().expect("not sent yet")) {
                    Ok(()) => Some(()),
                    Err((_, record)) => {
                        waiting = Some(record);
                        producer.poll(Duration::from_millis(10));
                        None
                    }
                }
            });
        }
        // Whoever ends a transaction does not look at what was delivered meanwhile.
        producer.flush(TIMEOUT).expect("delivered");
        if part % 4 == 3 {
            producer.abort_transaction(TIMEOUT).expect("aborted");
        } else {
            producer.commit_transaction(TIMEOUT).expect("committed");
        }
    }
}

fn total_end_offset(server: &ServerProcess, topic: &str) -> i64 {
    let reader = plain_consumer(server);
    let of = |partition| {
        reader.fetch_watermarks(topic, partition, Duration::from_secs(5)).map_or(0, |(_, end)| end)
    };
    (0..PARTITIONS).map(of).sum()
}

#[test]
fn a_killed_copy_resumes_and_writes_every_record_once() {
    let prod = single_broker();
    let local = single_broker();
    prod.ctl("topic create orders --partitions 3 --replicas 1 --config retention.ms=-1 --config message.timestamp.type=CreateTime");
    write_transactions(&prod, "orders", 1_500, 20_000);
    let args = ["copy", &prod.bootstrap(), &local.bootstrap(), "--topics", "orders"];
    let original = all_records(&prod, "orders");
    for _ in 0..2 {
        let before = total_end_offset(&local, "orders");
        let mut copy =
            ChildProcess::spawn(command(&args).stdout(Stdio::null()).stderr(Stdio::null()));
        // A fast one may have brought everything before it is noticed.
        eventually("some records arrive", || {
            let has_ended = copy.exit_status().is_some();
            (has_ended || total_end_offset(&local, "orders") > before).then_some(())
        });
        copy.kill().expect("it runs");
    }
    run(&args, 0);
    assert_eq!(all_records(&local, "orders"), original);
    let end_before = total_end_offset(&local, "orders");
    run(&args, 0);
    assert_eq!(total_end_offset(&local, "orders"), end_before, "nothing is left to be written");
    let settings = local.ctl("config describe topic orders");
    assert!(settings.contains("retention.ms = -1"), "{settings}");

    // Later records are added, and no others.
    write_transactions(&prod, "orders", 100, 10);
    run(&args, 0);
    assert_eq!(all_records(&local, "orders"), all_records(&prod, "orders"));
    let reason = run(&[&args[..], &["--where", "key = k7"]].concat(), 1).stderr;
    assert!(reason.contains("--append"), "{reason}");
}

/// The committed offsets of a group, as `group export` writes them.
fn committed_offsets(server: &ServerProcess, group: &str) -> Vec<(i32, i64)> {
    let out = run(&["group", "export", group, "-b", &server.bootstrap()], 0).stdout;
    let line = |line: &str| {
        let mut cells = line.split(',').skip(1);
        let mut cell = || cells.next().expect("three cells").parse::<i64>().expect("a number");
        (i32::try_from(cell()).expect("small"), cell())
    };
    out.lines().map(line).collect()
}

#[test]
fn a_group_reads_the_same_next_though_records_were_left_out() {
    let prod = single_broker();
    let local = single_broker();
    prod.ctl("topic create orders --partitions 3 --replicas 1 --config retention.ms=-1");
    write_transactions(&prod, "orders", 900, 10);
    let offsets: Vec<(i32, i64)> = vec![(0, 100), (1, 7), (2, 300)];
    let file = prod.folder().join("offsets.csv");
    let lines: String =
        offsets.iter().map(|(part, offset)| format!("orders,{part},{offset}\n")).collect();
    std::fs::write(&file, lines).expect("written");
    let restore = [
        "group",
        "reset",
        "billing",
        "--from-file",
        file.to_str().expect("a path"),
        "-b",
        &prod.bootstrap(),
    ];
    assert!(run(&restore, 0).stdout.contains("Nothing has changed"));
    run(&[&restore[..], &["--execute"]].concat(), 0);
    assert_eq!(committed_offsets(&prod, "billing"), offsets);

    let args = [
        "copy",
        &prod.bootstrap(),
        &local.bootstrap(),
        "--topics",
        "ord*",
        "--rename",
        "orders=test-orders",
        "--where",
        "key ~ 5 or key ~ 8",
        "--groups",
        "billing",
    ];
    let plan = run(&[&args[..], &["--dry-run"]].concat(), 0).stdout;
    assert!(
        plan.contains("test-orders") && local.ctl("topic list").contains("no topics"),
        "{plan}"
    );
    run(&args, 0);
    let is_wanted = |record: &ConsumedRecord| {
        record.key.as_ref().is_some_and(|key| key.contains(&b'5') || key.contains(&b'8'))
    };
    for ((partition, offset), (_, target_offset)) in
        offsets.into_iter().zip(committed_offsets(&local, "billing"))
    {
        let mut next = read_committed(&prod, "orders", partition, offset);
        next.retain(is_wanted);
        assert_eq!(
            without_offsets(read_committed(&local, "test-orders", partition, target_offset)),
            without_offsets(next),
            "{partition}"
        );
    }
}

#[test]
fn a_following_copy_keeps_group_offsets_in_sync() {
    let prod = single_broker();
    let local = single_broker();
    prod.ctl("topic create orders --partitions 3 --replicas 1 --config retention.ms=-1");
    write_transactions(&prod, "orders", 90, 10);
    let read_on = |count: &str| {
        run(
            &["consume", "orders", "-b", &prod.bootstrap(), "--group", "billing", "--max", count],
            0,
        )
    };
    read_on("10");
    let args = [
        "copy",
        &prod.bootstrap(),
        &local.bootstrap(),
        "--topics",
        "orders",
        "--groups",
        "billing",
        "--follow",
    ];
    let _copy = ChildProcess::spawn(command(&args).stdout(Stdio::null()).stderr(Stdio::null()));
    // Consumers read the same next record in both clusters, while the copy runs.
    let next = |server: &ServerProcess| -> Option<Vec<Vec<ConsumedRecord>>> {
        let there = server.ctl("group list").contains("billing");
        let next = |(partition, offset): (i32, i64)| {
            without_offsets(read_committed(server, "orders", partition, offset))
        };
        there.then(|| committed_offsets(server, "billing").into_iter().map(next).collect())
    };
    for more in ["20", "30"] {
        read_on(more);
        let expected = next(&prod).expect("it has read");
        eventually("the group follows", || next(&local).filter(|found| *found == expected));
    }
}

#[test]
fn dead_letters_go_back_once_each() {
    let server = single_broker();
    for topic in ["orders", "dead"] {
        server.ctl(&format!("topic create {topic} --partitions 3 --replicas 1"));
    }
    let bootstrap = server.bootstrap();
    for (error, key) in [("timeout", "a%n"), ("schema", "b%n"), ("timeout", "c%n")] {
        let error = format!("__connect.errors.exception.message={error}");
        let header = [
            "--header",
            "__connect.errors.topic=orders",
            "--header",
            "__connect.errors.partition=2",
            "--header",
        ];
        let args =
            ["produce", "dead", "-b", &bootstrap, "--count", "20", "--value", "v", "--key", key];
        run(&[&args[..], &header, &[&error, "--header", "source=web"]].concat(), 0);
    }
    run(&["produce", "dead", "-b", &bootstrap, "--value", "nobody's"], 0);
    let resend = ["resend", "dead", "-b", &bootstrap];
    let timeouts =
        [&resend[..], &["--where", "header.__connect.errors.exception.message = timeout"]].concat();
    let stdout = run(&[&timeouts[..], &["--dry-run"]].concat(), 0).stdout;
    assert!(stdout.contains("orders  40") && total_end_offset(&server, "orders") == 0, "{stdout}");
    run(&timeouts, 0);
    let keys = || {
        read_committed(&server, "orders", 2, 0)
            .into_iter()
            .filter_map(|record| record.key)
            .collect::<Vec<_>>()
    };
    assert_eq!(keys().len(), 40);
    run(&timeouts, 0);
    assert_eq!(keys().len(), 40, "none goes twice");
    let reason = run(&resend, 1).stderr;
    assert!(
        reason.contains("1 record is not sent")
            && reason.contains("has no header with its original topic"),
        "{reason}"
    );
    let mut all = keys();
    all.sort();
    all.dedup();
    assert_eq!((all.len(), keys().len()), (60, 60), "the others follow, and none goes twice");
    let stdout = run(&["consume", "orders", "-b", &bootstrap, "--output", "json"], 0).stdout;
    assert!(stdout.contains("source") && !stdout.contains("__connect"), "{stdout}");
    run(&[&resend[..], &["--to", "orders"]].concat(), 0);
    assert_eq!(
        (0..PARTITIONS).map(|part| read_committed(&server, "orders", part, 0).len()).sum::<usize>(),
        61
    );
}

#[test]
fn a_copy_onto_itself_or_to_a_read_only_cluster_is_rejected() {
    let server = single_broker();
    server.ctl("topic create orders --partitions 3 --replicas 1");
    let bootstrap = server.bootstrap();
    let folder = server.folder();
    let file = folder.join("clusters.toml");
    std::fs::write(
        &file,
        format!("[prod]\nbootstrap.servers = \"{bootstrap}\"\nread-only = true\n"),
    )
    .expect("written");
    let reason = run(&["copy", &bootstrap, &bootstrap], 2).stderr;
    assert!(reason.contains("same cluster"), "{reason}");
    let output =
        command(&["copy", &bootstrap, "prod"]).env("KAFKARIUM_CLUSTERS", &file).run_to_end();
    let reason = &output.stderr;
    assert!(output.code == Some(3) && reason.contains("read-only"), "{reason}");
    // The original may be: nothing is written there. Both may be one, if the copy has another name.
    let renamed = ["copy", "prod", &bootstrap, "--rename", "*=copy-of-*"];
    let output = command(&renamed).env("KAFKARIUM_CLUSTERS", &file).run_to_end();
    assert!(output.is_success(), "{}", output.stderr);
    assert!(server.ctl("topic list").contains("copy-of-orders"));
    assert_eq!(run(&["copy", &bootstrap, &bootstrap, "--topics", "nothing"], 1).stdout, "");
}
