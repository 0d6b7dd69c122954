//! librdkafka as a client of a `ServerProcess`.

use super::metadata::wait_for_leaders;
use super::{ServerProcess, TIMEOUT, eventually};
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::client::DefaultClientContext;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::{ClientConfig, Offset, TopicPartitionList};
use std::future::Future;
use std::time::Duration;

pub fn client_config(server: &ServerProcess) -> ClientConfig {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", server.bootstrap());
    // A timeout below the default for a broker that hangs, so that tests do not wait for it.
    config.set("socket.timeout.ms", "3000").set("reconnect.backoff.max.ms", "200");
    config
}

pub fn admin(server: &ServerProcess) -> AdminClient<DefaultClientContext> {
    client_config(server).create().expect("an admin client")
}

pub fn admin_options() -> AdminOptions {
    AdminOptions::new().request_timeout(Some(TIMEOUT)).operation_timeout(Some(TIMEOUT))
}

/// Runs what the admin client answers in its own thread.
pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()
        .expect("a runtime")
        .block_on(future)
}

/// Makes a topic and waits until every partition has a leader, whichever broker is asked.
pub fn create_topic(server: &ServerProcess, name: &str, partitions: usize) {
    let topic =
        NewTopic::new(name, i32::try_from(partitions).expect("few"), TopicReplication::Fixed(3));
    let created =
        block_on(admin(server).create_topics([&topic], &admin_options())).expect("an answer");
    assert_eq!(created, [Ok(name.to_owned())]);
    wait_for_leaders(&server.bootstrap(), name, |leaders| {
        leaders.len() == partitions && leaders.iter().all(Option::is_some)
    });
}

/// A consumer with assigned positions that commits nothing.
pub fn plain_consumer(server: &ServerProcess) -> BaseConsumer {
    let mut config = client_config(server);
    // The library needs a group id to read; without a subscription or a commit no broker gets it.
    config
        .set("group.id", "none")
        .set("enable.auto.commit", "false")
        .set("auto.offset.reset", "error");
    config.set("fetch.wait.max.ms", "50").set("allow.auto.create.topics", "false");
    config.create().expect("a consumer")
}

/// One record as it was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumedRecord {
    pub offset: i64,
    pub key: Option<Vec<u8>>,
    pub value: Vec<u8>,
    pub timestamp_ms: i64,
}

/// Reads a partition from an offset to where it ends now.
pub fn read_partition(
    server: &ServerProcess,
    topic: &str,
    partition: i32,
    from: i64,
) -> Vec<ConsumedRecord> {
    use rdkafka::Message;
    let reader = plain_consumer(server);
    let (_, end) = eventually("the partition's end", || {
        reader.fetch_watermarks(topic, partition, Duration::from_secs(5)).ok()
    });
    let mut assignment = TopicPartitionList::new();
    assignment.add_partition_offset(topic, partition, Offset::Offset(from)).expect("an offset");
    reader.assign(&assignment).expect("assigned");
    let mut records: Vec<ConsumedRecord> = Vec::new();
    let mut next = from;
    eventually("every record is read", || {
        while next < end {
            match reader.poll(Duration::from_millis(200))? {
                Ok(record) => {
                    assert!(
                        record.offset() >= next,
                        "offset {} after {next} was expected",
                        record.offset()
                    );
                    next = record.offset() + 1;
                    records.push(ConsumedRecord {
                        offset: record.offset(),
                        key: record.key().map(<[u8]>::to_vec),
                        value: record.payload().unwrap_or_default().to_vec(),
                        timestamp_ms: record.timestamp().to_millis().unwrap_or(-1),
                    });
                }
                // Temporary errors: lost connections, and the unused group.
                Err(KafkaError::MessageConsumption(code))
                    if code.to_string().contains("Offset out of range") =>
                {
                    panic!("{topic}-{partition} from {next}: {code}")
                }
                Err(_) => {}
            }
        }
        Some(())
    });
    records
}
