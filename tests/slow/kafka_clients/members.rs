//! `kafkarium consume --group` and the demo's readers as members of groups: they share the work
//! with each other and with librdkafka's consumers, replace failed members, and survive their
//! coordinator.

use super::groups::group_command;
use crate::support::child_process::ChildProcess;
use crate::support::kafka_clients::{client_config, create_topic, read_partition};
use crate::support::{ServerProcess, TIMEOUT, client_command, eventually};
use parking_lot::Mutex;
use rdkafka::Message;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rustix::process::Signal;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader};
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

const TOPIC: &str = "orders";
const GROUP: &str = "billing";
const PARTITIONS: usize = 6;

/// Records by partition and offset.
type Records = BTreeSet<(i32, i64)>;

/// Writes this many records to each partition.
fn produce(server: &ServerProcess, records: usize) {
    let producer: BaseProducer =
        client_config(server).set("enable.idempotence", "true").create().expect("a producer");
    for _ in 0..records {
        for partition in 0..i32::try_from(PARTITIONS).expect("few") {
            let record =
                BaseRecord::<[u8], str>::to(TOPIC).partition(partition).payload("an order");
            producer.send(record).map_err(|(error, _)| error).expect("room in the queue");
        }
    }
    producer.flush(TIMEOUT).expect("everything is sent");
}

/// `kafkarium consume` as a member, and what it has written so far.
struct ConsumerProcess {
    child: ChildProcess,
    lines: Arc<Mutex<Vec<(i32, i64)>>>,
}

impl ConsumerProcess {
    fn start(server: &ServerProcess, more: &[&str]) -> ConsumerProcess {
        let mut command = client_command();
        command.args([
            "consume",
            TOPIC,
            "--group",
            GROUP,
            "--with",
            "partition,offset",
            "--session-timeout",
            "6s",
        ]);
        command.args(more).args(["--bootstrap-server", &server.bootstrap()]);
        let mut child =
            ChildProcess::spawn(command.stdout(Stdio::piped()).stderr(Stdio::inherit()));
        let out = BufReader::new(child.stdout.take().expect("a pipe"));
        let lines = Arc::new(Mutex::new(Vec::new()));
        let read = Arc::clone(&lines);
        std::thread::spawn(move || {
            for line in out.lines().map_while(Result::ok) {
                let mut parts = line.split('\t');
                let mut number =
                    || parts.next().and_then(|part| part.parse::<i64>().ok()).expect("a number");
                let partition = number();
                let offset = number();
                read.lock().push((i32::try_from(partition).expect("small"), offset));
            }
        });
        ConsumerProcess { child, lines }
    }

    fn records(&self) -> Vec<(i32, i64)> {
        self.lines.lock().clone()
    }

    fn interrupt(mut self) -> ExitStatus {
        self.child.stop(Signal::INT)
    }

    fn wait(mut self) -> (ExitStatus, Vec<(i32, i64)>) {
        let status = self.child.wait_exit();
        let count = Arc::strong_count(&self.lines);
        assert!(count <= 2, "only the thread that reads has it as well");
        eventually("its output is read", || (Arc::strong_count(&self.lines) == 1).then_some(()));
        (status, self.records())
    }
}

/// Everything that they read together; nothing may be there twice.
fn distinct_records(readers: &[&ConsumerProcess]) -> Records {
    let all: Vec<(i32, i64)> = readers.iter().flat_map(|reader| reader.records()).collect();
    let once: Records = all.iter().copied().collect();
    let mut counts: BTreeMap<(i32, i64), usize> = BTreeMap::new();
    all.iter().for_each(|record| *counts.entry(*record).or_default() += 1);
    counts.retain(|_, count| *count > 1);
    assert!(counts.is_empty(), "read more than once: {counts:?}");
    once
}

fn await_records(readers: &[&ConsumerProcess], each: usize, what: &str) {
    eventually(what, || (distinct_records(readers).len() == each * PARTITIONS).then_some(()));
}

/// Waits until the group is described with these words.
fn await_group(server: &ServerProcess, needles: &[&str]) -> String {
    eventually(&format!("{GROUP} is {needles:?}"), || {
        let described = group_command(server, &format!("describe {GROUP}")).ok()?;
        needles.iter().all(|word| described.contains(word)).then_some(described)
    })
}

/// Waits until every partition is committed up to an offset.
fn await_committed(server: &ServerProcess, offset: usize) {
    eventually(&format!("everything up to {offset} is committed"), || {
        let described = group_command(server, &format!("describe {GROUP}")).ok()?;
        let is_done = |partition: usize| {
            let line = described
                .lines()
                .find(|line| line.starts_with(&format!("{TOPIC}-{partition} ")))?;
            line.split_whitespace()
                .nth(1)?
                .parse::<usize>()
                .ok()
                .filter(|committed| *committed == offset)
        };
        (0..PARTITIONS).all(|partition| is_done(partition).is_some()).then_some(())
    });
}

#[test]
fn members_share_a_topic_outlive_their_coordinator_and_replace_a_dead_member() {
    check_sharing_and_failover("classic");
}

#[test]
fn members_of_the_newer_protocol_do_so_as_well() {
    check_sharing_and_failover("consumer");
}

fn check_sharing_and_failover(protocol: &str) {
    let server = ServerProcess::start(&["--durability=memory"]);
    let how = ["--protocol", protocol];
    create_topic(&server, TOPIC, PARTITIONS);
    produce(&server, 20);
    let first = ConsumerProcess::start(&server, &[&["--follow"], &how[..]].concat());
    await_records(&[&first], 20, "one member reads everything");
    let second = ConsumerProcess::start(&server, &[&["--follow"], &how[..]].concat());
    let described = await_group(&server, &["Stable", "2 members"]);
    produce(&server, 20);
    await_records(&[&first, &second], 40, "both read, and nothing twice");
    assert_eq!(
        second.records().iter().map(|(partition, _)| *partition).collect::<BTreeSet<_>>().len(),
        3
    );
    await_committed(&server, 40);

    let coordinator =
        described.split("coordinator ").nth(1).and_then(|rest| rest.split_whitespace().next());
    let coordinator = coordinator
        .expect("a coordinator")
        .trim_end_matches(|character: char| !character.is_ascii_digit());
    server.ctl(&format!("kill {coordinator}"));
    produce(&server, 20);
    await_records(&[&first, &second], 60, "reading goes on without the coordinator");
    server.ctl(&format!("start {coordinator}"));
    await_committed(&server, 60);

    let mut first = first;
    first.child.kill().expect("it runs");
    produce(&server, 20);
    await_records(&[&first, &second], 80, "the other takes over");
    await_committed(&server, 80);

    assert!(second.interrupt().success(), "it leaves in order");
    await_group(&server, &["Empty"]);
    produce(&server, 20);
    let (status, some) =
        ConsumerProcess::start(&server, &[&["--max", "25"], &how[..]].concat()).wait();
    assert!(status.success());
    let (status, rest) = ConsumerProcess::start(&server, &how).wait();
    assert!(status.success(), "it ends at the end");
    assert_eq!((some.len(), rest.len()), (25, 20 * PARTITIONS - 25));
    let all: Records = some.into_iter().chain(rest).collect();
    assert_eq!(all.len(), 20 * PARTITIONS, "nothing twice after a clean leave");
    assert!(all.iter().all(|(_, offset)| *offset >= 80));
}

#[test]
fn a_member_shares_a_group_with_librdkafka_whichever_leads_it() {
    for (strategy, leads) in [
        ("range", true),
        ("range", false),
        ("roundrobin", false),
        ("cooperative-sticky", true),
        // The coordinator's assignor, in the newer protocol.
        ("uniform", false),
    ] {
        let protocol = if strategy == "uniform" { "consumer" } else { "classic" };
        let server = ServerProcess::start(&["--durability=memory"]);
        create_topic(&server, TOPIC, PARTITIONS);
        produce(&server, 10);
        let foreign = || {
            let mut config = client_config(&server);
            config
                .set("group.id", GROUP)
                .set("auto.offset.reset", "earliest")
                .set("group.protocol", protocol);
            config.set("auto.commit.interval.ms", "200").set("fetch.wait.max.ms", "50");
            if protocol == "classic" {
                config.set("session.timeout.ms", "10000").set("heartbeat.interval.ms", "200");
                config.set("partition.assignment.strategy", strategy);
            }
            let consumer: BaseConsumer = config.create().expect("a consumer");
            consumer.subscribe(&[TOPIC]).expect("subscribed");
            consumer
        };
        let own = || ConsumerProcess::start(&server, &["--follow", "--protocol", protocol]);
        // Whoever is there first leads.
        let (reader, consumer) = if leads {
            let reader = own();
            await_group(&server, &["Stable", "1 member"]);
            (reader, foreign())
        } else {
            let consumer = foreign();
            eventually("it has everything", || {
                let _ = consumer.poll(Duration::from_millis(20));
                (consumer.assignment().expect("an assignment").count() == PARTITIONS).then_some(())
            });
            (own(), consumer)
        };
        let mut found = Records::new();
        let mut step = |until: &dyn Fn(&Records) -> bool| {
            if let Some(Ok(record)) = consumer.poll(Duration::from_millis(20)) {
                found.insert((record.partition(), record.offset()));
            }
            until(&found).then_some(())
        };
        eventually(&format!("{strategy}: three partitions each"), || {
            step(&|_| consumer.assignment().expect("an assignment").count() == 3)
        });
        eventually(&format!("{strategy}: the group is stable"), || {
            // librdkafka reports it only while it is polled.
            step(&|_| {
                let described =
                    group_command(&server, &format!("describe {GROUP}")).unwrap_or_default();
                ["Stable", "2 members", strategy].iter().all(|word| described.contains(word))
            })
        });
        produce(&server, 10);
        eventually(&format!("{strategy}: both together read everything"), || {
            step(&|found| {
                let mut all = found.clone();
                all.extend(reader.records());
                all.len() == 20 * PARTITIONS
            })
        });
        let late = |records: Vec<(i32, i64)>| {
            records.into_iter().filter(|(_, offset)| *offset >= 10).count()
        };
        assert_eq!(late(reader.records()), 10 * PARTITIONS / 2, "{strategy}: each reads its half");
    }
}

#[test]
fn the_demo_consumers_join_with_kafkas_own_timing() {
    let server = ServerProcess::start(&[
        "--durability=memory",
        "--timing=kafka",
        "--set=group.initial.rebalance.delay.ms=0",
    ]);
    server.ctl("demo");
    eventually("two readers share the demo's partitions", || {
        let described = group_command(&server, "describe orders-app").ok()?;
        (described.contains("Stable") && described.contains("2 members")).then_some(())
    });
}

#[test]
fn the_demos_readers_are_a_group_that_outlives_its_coordinator() {
    let server = ServerProcess::start(&["--durability=memory"]);
    server.ctl("demo");
    let described = eventually("two readers share the demo's partitions", || {
        let described = group_command(&server, "describe orders-app").ok()?;
        (described.contains("Stable") && described.contains("2 members")).then_some(described)
    });
    assert!(described.contains("cooperative-sticky"), "{described}");
    server.ctl("wait readable > 500 --within 60s");
    let coordinator =
        described.split("coordinator ").nth(1).and_then(|rest| rest.split_whitespace().next());
    let coordinator = coordinator
        .expect("a coordinator")
        .trim_end_matches(|character: char| !character.is_ascii_digit());
    server.ctl(&format!("kill {coordinator}"));
    eventually("another coordinates, with both readers", || {
        let described = group_command(&server, "describe orders-app").ok()?;
        (described.contains("2 members")
            && !described.contains(&format!("coordinator {coordinator}")))
        .then_some(())
    });
    let ledger = |count: &str| {
        let reply = server.try_ctl(&format!("expect {count} = 0"));
        assert!(reply.is_ok(), "{reply:?}");
    };
    server.ctl("wait readable > 2000 --within 60s");
    server.ctl(&format!("start {coordinator}"));
    ["lost", "duplicated", "reordered"].into_iter().for_each(ledger);
    server.ctl("produce stop demo");
    eventually("the readers leave", || {
        group_command(&server, "describe orders-app")
            .ok()
            .filter(|described| described.contains("Empty"))
            .map(drop)
    });
}

/// A consumer that only commits when it is told to, once it has its partitions.
fn join_at_the_end(server: &ServerProcess) -> BaseConsumer {
    let mut config = client_config(server);
    config.set("group.id", GROUP).set("enable.auto.commit", "false");
    config.set("auto.offset.reset", "latest");
    let consumer: BaseConsumer = config.create().expect("a consumer");
    consumer.subscribe(&[TOPIC]).expect("a subscription");

    eventually("its first fetches", || {
        consumer.poll(Duration::from_millis(100));
        server.try_ctl("expect lag billing = 0").ok()
    });
    consumer
}

#[test]
fn new_partitions_with_records_count_until_a_member_reads_them() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create orders --partitions 1");
    server.ctl("produce orders --count 10");
    let _consumer = join_at_the_end(&server);

    // librdkafka refreshes its metadata after five minutes.
    server.ctl("topic alter orders --partitions 3");
    server.ctl("produce orders --count 100 --partition 1");
    assert!(server.try_ctl("expect lag billing = 0").is_err());
    let described = server.ctl("group describe billing");
    assert!(described.contains("orders-1") && !described.contains("orders-2"), "{described}");

    eventually("the finding", || {
        let why = server.ctl("status --why --for 3s");
        (why.contains("No member of billing reads orders-1.") && why.contains("100 records"))
            .then_some(())
    });
}

#[test]
fn a_consumer_that_began_at_the_end_leaves_no_lag_until_a_record_arrives() {
    let server = ServerProcess::start(&[]);
    create_topic(&server, TOPIC, PARTITIONS);
    produce(&server, 3);
    drop(join_at_the_end(&server));
    server.ctl("wait members billing = 0 --within 60s");

    // Another program with the same client id reads from the beginning.
    server.ctl("kill coordinator of billing");
    server.ctl("wait leaderless = 0 --within 60s");
    read_partition(&server, TOPIC, 0, 0);
    server.ctl("wait lag billing = 0 --within 60s");

    server.ctl("produce orders --count 1");
    assert!(server.try_ctl("expect lag billing = 0").is_err());
}
