//! A compacted topic as librdkafka reads it: the last committed value of each key stays at its
//! offset, deleted keys are gone, and SIGKILL of the program changes none of it.

use crate::support::kafka_clients::{
    admin, admin_options, block_on, client_config, read_partition,
};
use crate::support::{ServerProcess, TIMEOUT, eventually};
use rdkafka::admin::{NewTopic, TopicReplication};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use std::collections::BTreeMap;
use std::time::Duration;

const TOPIC: &str = "accounts";
const ROUNDS: usize = 100;
const KEYS: usize = 10;
/// The keys from here on are deleted.
const FIRST_DELETED_KEY: usize = 8;
/// What closes segments.
const FILLER_KEY: &str = "filler";

fn create_compacted_topic(server: &ServerProcess) {
    let topic = NewTopic::new(TOPIC, 1, TopicReplication::Fixed(3))
        .set("cleanup.policy", "compact")
        .set("segment.bytes", "4000")
        .set("min.cleanable.dirty.ratio", "0.01")
        .set("delete.retention.ms", "0");
    let created =
        block_on(admin(server).create_topics([&topic], &admin_options())).expect("an answer");
    assert_eq!(created, [Ok(TOPIC.to_owned())]);
}

fn send(producer: &BaseProducer, key: &str, value: Option<&str>) {
    let record = BaseRecord::to(TOPIC).partition(0).key(key);
    let record = value.into_iter().fold(record, BaseRecord::payload);
    producer.send(record).map_err(|(error, _)| error).expect("room");
}

fn write_records(server: &ServerProcess) {
    let mut settings = client_config(server);
    settings.set("enable.idempotence", "true").set("compression.type", "lz4").set("linger.ms", "1");
    let producer: BaseProducer = settings.create().expect("a producer");
    for round in 0..ROUNDS {
        for key in 0..KEYS {
            let value = round.to_string();
            let is_deleted = key >= FIRST_DELETED_KEY && round + 1 == ROUNDS;
            send(&producer, &format!("k{key}"), (!is_deleted).then_some(&value));
        }
        producer.flush(TIMEOUT).expect("everything is sent");
    }
    let mut settings = client_config(server);
    settings.set("transactional.id", "teller");
    let teller: BaseProducer = settings.create().expect("a producer");
    eventually("a producer that is ready", || {
        teller.init_transactions(Duration::from_secs(10)).ok()
    });
    teller.begin_transaction().expect("begun");
    send(&teller, "k0", Some("committed"));
    eventually("a commit", || teller.commit_transaction(Duration::from_secs(10)).ok());
    teller.begin_transaction().expect("begun");
    send(&teller, "k1", Some("aborted"));
    teller.flush(TIMEOUT).expect("everything is sent");
    eventually("an abort", || teller.abort_transaction(Duration::from_secs(10)).ok());
}

/// The last value of each key but the filler's, and how many records that took.
fn latest_values(server: &ServerProcess) -> (BTreeMap<String, String>, usize) {
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("text");
    let records = read_partition(server, TOPIC, 0, 0);
    let pairs: Vec<(String, String)> = records
        .into_iter()
        .map(|record| (text(record.key.expect("a key")), text(record.value)))
        .collect();
    let pairs = pairs.into_iter().filter(|(key, _)| key != FILLER_KEY);
    let count = pairs.clone().count();
    (pairs.collect(), count)
}

#[test]
fn a_compacted_topic_keeps_the_last_value_of_each_key() {
    let mut server = ServerProcess::start(&[]);
    create_compacted_topic(&server);
    write_records(&server);
    let filler: BaseProducer = client_config(&server).create().expect("a producer");
    let mut expected: BTreeMap<String, String> =
        (1..FIRST_DELETED_KEY).map(|key| (format!("k{key}"), (ROUNDS - 1).to_string())).collect();
    expected.insert("k0".to_owned(), "committed".to_owned());
    eventually("a compacted log", || {
        send(&filler, FILLER_KEY, Some(&"x".repeat(1_500)));
        filler.flush(TIMEOUT).expect("everything is sent");
        (latest_values(&server) == (expected.clone(), expected.len())).then_some(())
    });
    assert!(server.events().contains("\"log_cleaned\""), "it is told");

    server.kill_process();
    server.start_process();
    // Another replica may lead, which cleans by itself and may not be as far: a deleted key may
    // still be there as deleted.
    let after = eventually("a leader", || Some(latest_values(&server).0));
    let after: BTreeMap<String, String> =
        after.into_iter().filter(|(_, value)| !value.is_empty()).collect();
    assert_eq!(after, expected);
}
