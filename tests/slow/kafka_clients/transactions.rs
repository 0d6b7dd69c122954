//! librdkafka's transactional producer: it copies a topic, offsets and all, in transactions, while
//! their coordinator dies under it. Whoever reads committed records alone sees each record once.

use crate::support::kafka_clients::{client_config, create_topic};
use crate::support::{ServerProcess, TIMEOUT, eventually};
use kafkarium_engine::group::{OFFSETS_TOPIC, hash_to_partition};
use kafkarium_engine::txn::TRANSACTIONS_TOPIC;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{Message, Offset, TopicPartitionList};
use std::collections::BTreeMap;
use std::time::Duration;

const INPUT_TOPIC: &str = "orders";
const OUTPUT_TOPIC: &str = "copies";
const TRANSACTIONAL_ID: &str = "copier";
const RECORDS: i64 = 240;
/// As many records go into one transaction.
const RECORDS_PER_TRANSACTION: usize = 10;

/// What is to be done after an error.
enum TxnRecovery {
    /// Abort, and do it all again.
    Abort,
    /// The producer is lost: another one with its id continues.
    ReplaceProducer,
}

fn transactional_producer(server: &ServerProcess) -> BaseProducer {
    let mut config = client_config(server);
    config
        .set("transactional.id", TRANSACTIONAL_ID)
        .set("transaction.timeout.ms", "20000")
        .set("linger.ms", "1");
    config.set("topic.metadata.refresh.interval.ms", "500");
    let producer: BaseProducer = config.create().expect("a producer");
    eventually("a producer that is ready", || {
        producer.init_transactions(Duration::from_secs(10)).ok()
    });
    producer
}

fn write_input(server: &ServerProcess) {
    let writer: BaseProducer =
        client_config(server).set("enable.idempotence", "true").create().expect("a producer");
    for index in 0..RECORDS {
        let payload = format!("record {index}");
        writer
            .send(BaseRecord::<str, str>::to(INPUT_TOPIC).payload(&payload))
            .map_err(|(error, _)| error)
            .expect("room");
    }
    writer.flush(TIMEOUT).expect("everything is sent");
}

/// Does something until it is done, or cannot be.
fn retry(act: impl Fn() -> Result<(), KafkaError>) -> Result<(), TxnRecovery> {
    eventually("an answer that counts", || match act() {
        Ok(()) => Some(Ok(())),
        Err(KafkaError::Transaction(error)) if error.is_retriable() => None,
        Err(KafkaError::Transaction(error)) if error.txn_requires_abort() => {
            Some(Err(TxnRecovery::Abort))
        }
        Err(_) => Some(Err(TxnRecovery::ReplaceProducer)),
    })
}

fn input_partition() -> TopicPartitionList {
    let mut list = TopicPartitionList::new();
    list.add_partition(INPUT_TOPIC, 0);
    list
}

/// A reader of the input.
fn source(server: &ServerProcess, group: &str) -> BaseConsumer {
    let mut config = client_config(server);
    config.set("group.id", group).set("enable.auto.commit", "false").set("fetch.wait.max.ms", "50");
    config.create().expect("a consumer")
}

/// Goes to what is committed; where that is.
fn seek_to_committed(source: &BaseConsumer) -> i64 {
    let found = eventually("a committed offset that is stable", || {
        let found = source.committed_offsets(input_partition(), Duration::from_secs(5)).ok()?;
        let is_ok = found.elements()[0].error().is_ok();
        is_ok.then_some(found)
    });
    let next = match found.elements()[0].offset() {
        Offset::Offset(offset) => offset,
        _ => 0,
    };
    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_offset(INPUT_TOPIC, 0, Offset::Offset(next)).expect("an offset");
    source.assign(&offsets).expect("assigned");
    next
}

fn coordinator(source: &BaseConsumer, topic: &str, key: &str) -> i32 {
    eventually(&format!("a coordinator for {key}"), || {
        let metadata = source.fetch_metadata(Some(topic), Duration::from_secs(5)).ok()?;
        let partitions = metadata.topics().first()?.partitions();
        let found = partitions
            .iter()
            .find(|found| found.id() == hash_to_partition(key, partitions.len()))?;
        (found.leader() > 0).then(|| found.leader())
    })
}

/// A group whose coordinator is not that of the transactions. librdkafka 2.12 keeps a coordinator
/// of groups in mind that the metadata did not list for a while, and waits for it for ever, so that
/// this one must not die.
fn group_on_other_broker(server: &ServerProcess) -> String {
    let any = source(server, "copiers");
    eventually("coordinators of groups", || {
        any.committed_offsets(input_partition(), Duration::from_secs(5)).ok()
    });
    let taken = coordinator(&any, TRANSACTIONS_TOPIC, TRANSACTIONAL_ID);
    let mut names = (0..50).map(|number| format!("copiers-{number}"));
    names
        .find(|name| coordinator(&any, OFFSETS_TOPIC, name) != taken)
        .expect("fifty groups have two coordinators")
}

/// Copies some records and the place they end at, in one transaction.
fn copy_in_transaction(
    producer: &BaseProducer,
    source: &BaseConsumer,
    records: &[(i64, String)],
    kill: impl FnOnce(),
) -> Result<(), TxnRecovery> {
    producer.begin_transaction().map_err(|_| TxnRecovery::ReplaceProducer)?;
    for (offset, payload) in records {
        let key = offset.to_string();
        let record = BaseRecord::to(OUTPUT_TOPIC)
            .partition(i32::from(offset % 2 == 1))
            .key(&key)
            .payload(payload);
        producer.send(record).map_err(|_| TxnRecovery::Abort)?;
    }
    let mut offsets = TopicPartitionList::new();
    let next = records.last().expect("some").0 + 1;
    offsets.add_partition_offset(INPUT_TOPIC, 0, Offset::Offset(next)).expect("an offset");
    let group = source.group_metadata().expect("it has a group's name");
    producer.flush(TIMEOUT).map_err(|_| TxnRecovery::Abort)?;
    retry(|| producer.send_offsets_to_transaction(&offsets, &group, Duration::from_secs(5)))?;
    kill();
    retry(|| producer.commit_transaction(Duration::from_secs(5)))
}

/// The copies as a reader sees them: how often each key is there, in the order of each partition.
fn read_copied_keys(server: &ServerProcess, isolation: &str, enough: usize) -> Vec<Vec<i64>> {
    let mut config = client_config(server);
    config
        .set("group.id", "none")
        .set("enable.auto.commit", "false")
        .set("isolation.level", isolation);
    config.set("fetch.wait.max.ms", "50").set("enable.partition.eof", "true");
    let reader: BaseConsumer = config.create().expect("a consumer");
    let mut offsets = TopicPartitionList::new();
    for partition in [0, 1] {
        offsets
            .add_partition_offset(OUTPUT_TOPIC, partition, Offset::Beginning)
            .expect("an offset");
    }
    reader.assign(&offsets).expect("assigned");
    let mut found = vec![Vec::new(), Vec::new()];
    eventually(&format!("{enough} copies, {isolation}"), || {
        while let Some(Ok(record)) = reader.poll(Duration::from_millis(100)) {
            let key = std::str::from_utf8(record.key().expect("a key"))
                .expect("a number")
                .parse()
                .expect("a number");
            found[usize::try_from(record.partition()).expect("a number")].push(key);
        }
        (found.iter().map(Vec::len).sum::<usize>() >= enough).then_some(())
    });
    found
}

#[test]
fn a_topic_is_copied_once_while_the_coordinator_dies_between_records_and_commits() {
    let server = ServerProcess::start(&["--durability=memory"]);
    create_topic(&server, INPUT_TOPIC, 1);
    create_topic(&server, OUTPUT_TOPIC, 2);
    write_input(&server);
    let mut producer = transactional_producer(&server);
    let group = group_on_other_broker(&server);
    let source = source(&server, &group);
    let mut next = seek_to_committed(&source);
    let mut round = 0;
    let mut kills = 0;
    let mut dead = None;
    while next < RECORDS {
        let mut records = Vec::new();
        eventually("records to copy", || {
            if let Some(Ok(record)) = source.poll(Duration::from_millis(20)) {
                let payload =
                    String::from_utf8(record.payload().expect("a value").to_vec()).expect("text");
                records.push((record.offset(), payload));
            }
            (records.len() == RECORDS_PER_TRANSACTION).then_some(())
        });
        assert_eq!(records[0].0, next, "it goes on where it was");
        round += 1;
        if let Some(victim) = dead.take() {
            server.ctl(&format!("start {victim}"));
            server.ctl("wait under-replicated = 0 --within 60s");
            server.ctl("elect preferred");
        }
        let result = if round % 5 == 4 {
            // Somebody changes their mind.
            producer.begin_transaction().expect("a transaction");
            for (offset, payload) in &records {
                let key = offset.to_string();
                producer
                    .send(BaseRecord::to(OUTPUT_TOPIC).partition(0).key(&key).payload(payload))
                    .map_err(|(e, _)| e)
                    .expect("room");
            }
            producer.flush(TIMEOUT).expect("everything is sent");
            Err(TxnRecovery::Abort)
        } else {
            copy_in_transaction(&producer, &source, &records, || {
                if round % 5 == 2 {
                    let victim = coordinator(&source, TRANSACTIONS_TOPIC, TRANSACTIONAL_ID);
                    server.ctl(&format!("kill {victim}"));
                    dead = Some(victim);
                    kills += 1;
                }
            })
        };
        let aborted = match result {
            Ok(()) => Ok(()),
            Err(TxnRecovery::Abort) => retry(|| producer.abort_transaction(Duration::from_secs(5))),
            Err(TxnRecovery::ReplaceProducer) => Err(TxnRecovery::ReplaceProducer),
        };
        if aborted.is_err() {
            producer = transactional_producer(&server);
        }
        next = seek_to_committed(&source);
    }
    assert!(kills >= 3, "{kills} coordinators died");
    let committed =
        read_copied_keys(&server, "read_committed", usize::try_from(RECORDS).expect("few"));
    let mut expected: BTreeMap<usize, Vec<i64>> = BTreeMap::new();
    for key in 0..RECORDS {
        expected.entry(usize::from(key % 2 == 1)).or_default().push(key);
    }
    assert_eq!(committed, expected.into_values().collect::<Vec<_>>(), "each once, in order");
    let all = read_copied_keys(
        &server,
        "read_uncommitted",
        usize::try_from(RECORDS).expect("few") + RECORDS_PER_TRANSACTION,
    );
    assert!(all[0].len() > committed[0].len(), "what was aborted is there for who wants to see it");
}

#[test]
fn an_administrator_sees_a_transaction_and_aborts_it() {
    let server = ServerProcess::start(&["--durability=memory"]);
    create_topic(&server, OUTPUT_TOPIC, 2);
    assert_eq!(server.ctl("transaction list").trim(), "no transactional ids");
    let producer = transactional_producer(&server);
    producer.begin_transaction().expect("a transaction");
    producer
        .send(BaseRecord::<str, str>::to(OUTPUT_TOPIC).partition(1).payload("lost"))
        .map_err(|(e, _)| e)
        .expect("room");
    producer.flush(TIMEOUT).expect("it is sent");
    assert!(
        server.ctl("transaction list").contains("copier            Ongoing"),
        "{}",
        server.ctl("transaction list")
    );
    let described = server.ctl("transaction describe copier");
    assert!(
        described.contains("copier: Ongoing") && described.contains("partitions: copies-1"),
        "{described}"
    );
    let aborted = server.ctl("transaction abort copier");
    assert!(aborted.contains("is aborted, and its producer fenced"), "{aborted}");
    assert!(
        server
            .try_ctl("transaction abort copier")
            .expect_err("nothing is open")
            .contains("no open transaction")
    );
    let Err(KafkaError::Transaction(error)) = producer.commit_transaction(TIMEOUT) else {
        panic!("a producer that was fenced commits nothing")
    };
    assert!(error.is_fatal(), "{error}");
    let unknown = server.try_ctl("transaction describe nobody").expect_err("nobody");
    assert!(unknown.contains("there is no transactional id nobody"), "{unknown}");
}

/// Leaves a transaction open that has committed an offset of a group, as a worker that dies does.
fn abandon_transaction(server: &ServerProcess, id: &str, group: &str) -> BaseProducer {
    let mut config = client_config(server);
    config.set("transactional.id", id).set("transaction.timeout.ms", "600000");
    let producer: BaseProducer = config.create().expect("a producer");
    eventually("a producer that is ready", || producer.init_transactions(TIMEOUT).ok());

    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_offset(INPUT_TOPIC, 0, Offset::Offset(20)).expect("an offset");
    let group = source(server, group).group_metadata().expect("it has a group's name");
    producer.begin_transaction().expect("a transaction");
    assert!(retry(|| producer.send_offsets_to_transaction(&offsets, &group, TIMEOUT)).is_ok());
    producer
}

#[test]
fn the_pending_offsets_of_a_dead_worker_are_blamed_and_not_its_successor() {
    // All groups share one partition, in which the older transaction is of another group.
    let server =
        ServerProcess::start(&["--durability=memory", "--set=offsets.topic.num.partitions=1"]);
    create_topic(&server, INPUT_TOPIC, 1);
    write_input(&server);
    server.ctl("produce orders --rate 20/s --name shop");
    let _older = abandon_transaction(&server, "other-txn", "audit");
    let _dead = abandon_transaction(&server, "first-txn", "billing");

    // The member of `mail` commits nothing either, but no transaction holds its offsets.
    let members = ["billing", "mail"].map(|group| {
        let member = source(&server, group);
        member.subscribe(&[INPUT_TOPIC]).expect("subscribed");
        member
    });
    let status = eventually("the transaction as the cause", || {
        for member in &members {
            member.poll(Duration::from_millis(200));
        }
        let status = server.try_ctl("status --why -o json").unwrap_or_else(|text| text);
        status.contains("transaction abort first-txn").then_some(status)
    });

    let status: serde_json::Value = serde_json::from_str(&status).expect("JSON");
    let findings = status["data"]["why"]["findings"].as_array().expect("findings");
    let diagnosed = findings.iter().map(|finding| &finding["diagnosis"]);
    let blamed = Vec::from_iter(diagnosed.filter(|one| one["cause"] == "open_transaction"));
    assert_eq!(blamed.len(), 1, "{status}");
    assert!(blamed[0]["symptom"].as_str().is_some_and(|text| text.starts_with("billing")));
    assert_eq!(blamed[0]["is_certain"], true, "{status}");

    server.ctl("transaction abort first-txn");
    eventually("a record for the successor", || members[0].poll(Duration::from_millis(200))?.ok());
}
