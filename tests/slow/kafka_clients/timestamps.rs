//! Records without a timestamp, of which librdkafka says in the batch's header that the latest is
//! of 1970.

use crate::support::kafka_clients::{
    ConsumedRecord, client_config, plain_consumer, read_partition,
};
use crate::support::{ServerProcess, TIMEOUT, eventually};
use rdkafka::consumer::Consumer;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{Offset, TopicPartitionList};
use std::time::Duration;

const NO_TIMESTAMP: i64 = -1;
const IN_1970: i64 = 1;

/// Writes records with these timestamps, in one batch.
fn produce(server: &ServerProcess, topic: &str, timestamps: &[i64]) {
    let producer: BaseProducer =
        client_config(server).set("linger.ms", "100").create().expect("a producer");
    for timestamp in timestamps {
        let record =
            BaseRecord::<(), str>::to(topic).partition(0).payload("value").timestamp(*timestamp);
        producer.send(record).map_err(|(error, _)| error).expect("room in the queue");
    }
    producer.flush(TIMEOUT).expect("everything is sent");
}

fn watermarks(server: &ServerProcess, topic: &str) -> (i64, i64) {
    eventually("the partition's bounds", || {
        plain_consumer(server).fetch_watermarks(topic, 0, Duration::from_secs(5)).ok()
    })
}

#[test]
fn records_without_a_timestamp_are_accepted_retained_and_read() {
    let server = ServerProcess::start(&["--durability=memory"]);
    // What bounds the age of records at their arrival does not concern them, nor what deletes them
    // by their age.
    let limits = "--config retention.ms=600000 --config message.timestamp.before.max.ms=600000";
    server.ctl(&format!("topic create timeless --partitions 1 --replicas 3 {limits}"));
    produce(&server, "timeless", &[NO_TIMESTAMP, NO_TIMESTAMP]);
    assert_eq!(watermarks(&server, "timeless"), (0, 2));
    // Two that are old go, one after the other: between them retention has looked at every
    // partition.
    for old in ["old", "older"] {
        server.ctl(&format!(
            "topic create {old} --partitions 1 --replicas 3 --config retention.ms=600000"
        ));
        produce(&server, old, &[IN_1970]);
        eventually("retention", || (watermarks(&server, old) == (1, 1)).then_some(()));
    }
    assert_eq!(watermarks(&server, "timeless"), (0, 2));
    let record =
        |offset| ConsumedRecord { offset, key: None, value: b"value".to_vec(), timestamp_ms: -1 };
    assert_eq!(read_partition(&server, "timeless", 0, 0), [record(0), record(1)]);
    // They are before no time and after none: by time only the one is found that has one.
    let now =
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).expect("after 1970");
    let now = i64::try_from(now.as_millis()).expect("far ahead");
    produce(&server, "timeless", &[NO_TIMESTAMP, now]);
    for timestamp in [0, now] {
        let mut timestamps = TopicPartitionList::new();
        timestamps.add_partition_offset("timeless", 0, Offset::Offset(timestamp)).expect("a time");
        let found =
            plain_consumer(&server).offsets_for_times(timestamps, TIMEOUT).expect("an answer");
        assert_eq!(
            found.find_partition("timeless", 0).expect("the partition").offset(),
            Offset::Offset(3)
        );
    }
}
