//! The pipelines of librdkafka's clients are found without configuration: their topics, also while
//! a broker fails.

use crate::support::kafka_clients::{client_config, create_topic};
use crate::support::{ServerProcess, TIMEOUT, eventually};
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{ClientConfig, Message};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// So many records go into one transaction.
const RECORDS_PER_TRANSACTION: usize = 10;

/// Writes orders until `is_over`.
fn produce_orders(mut client: ClientConfig, is_over: &AtomicBool) {
    let producer: BaseProducer = client.set("client.id", "shop").create().expect("a producer");
    for number in 0_u64.. {
        if is_over.load(Ordering::Relaxed) {
            return;
        }
        let key = format!("eu-{}", number % 100);
        let payload = format!("{{\"id\":{number}}}");
        // A full queue waits for its leader like the records in it.
        drop(producer.send(BaseRecord::to("orders").key(&key).payload(&payload)));
        producer.poll(Duration::from_millis(5));
    }
}

fn subscribed_consumer(mut client: ClientConfig, group: &str, topic: &str) -> BaseConsumer {
    client
        .set("group.id", group)
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.commit", "false");
    let consumer: BaseConsumer = client.create().expect("a consumer");
    consumer.subscribe(&[topic]).expect("subscribed");
    consumer
}

/// Copies orders in transactions, until something fails that only a new producer gets over.
fn copy_orders(client: &ClientConfig, is_over: &AtomicBool) -> Result<(), KafkaError> {
    let source = subscribed_consumer(client.clone(), "enrich", "orders");
    let producer: BaseProducer = client.clone().set("transactional.id", "enrich-1").create()?;
    producer.init_transactions(TIMEOUT)?;
    while !is_over.load(Ordering::Relaxed) {
        let given: Vec<_> = (0..RECORDS_PER_TRANSACTION)
            .map_while(|_| source.poll(Duration::from_millis(100))?.ok())
            .collect();
        if given.is_empty() {
            continue;
        }
        producer.begin_transaction()?;
        for record in &given {
            let key = record.key().unwrap_or_default();
            let payload = record.payload().unwrap_or_default();
            producer
                .send(BaseRecord::to("big-orders").key(key).payload(payload))
                .map_err(|(error, _)| error)?;
        }
        drop(given);
        let group = source.group_metadata().expect("it is in a group");
        producer.send_offsets_to_transaction(&source.position()?, &group, TIMEOUT)?;
        producer.commit_transaction(TIMEOUT)?;
    }
    Ok(())
}

/// Runs a client until `is_over`. The test does not wait for its end: a client may take long to
/// leave a stopped cluster.
fn spawn_client(
    client: &ClientConfig,
    is_over: &Arc<AtomicBool>,
    work: fn(ClientConfig, &AtomicBool),
) {
    let client = client.clone();
    let is_over = Arc::clone(is_over);
    std::thread::spawn(move || work(client, &is_over));
}

#[test]
fn producers_and_consumers_are_detected_while_a_broker_dies() {
    let server = ServerProcess::start(&["--durability=memory"]);
    create_topic(&server, "orders", 6);
    create_topic(&server, "big-orders", 3);
    let client = client_config(&server);
    let is_over = Arc::new(AtomicBool::new(false));
    // Whatever fails here ends the others too.
    let _stop = StopGuard(Arc::clone(&is_over));
    spawn_client(&client, &is_over, produce_orders);
    spawn_client(&client, &is_over, |client, is_over| {
        while !is_over.load(Ordering::Relaxed) {
            // Another producer continues after an error.
            drop(copy_orders(&client, is_over));
        }
    });
    spawn_client(&client, &is_over, |client, is_over| {
        let mail = subscribed_consumer(client, "mail", "big-orders");
        while !is_over.load(Ordering::Relaxed) {
            drop(mail.poll(Duration::from_millis(50)));
        }
    });
    let wait_for_edges = || {
        for claim in [
            "writes orders = shop",
            "reads orders = enrich",
            "writes big-orders = enrich",
            "reads big-orders = mail",
        ] {
            server.ctl(&format!("wait {claim} --within 60s"));
        }
    };
    wait_for_edges();
    server.ctl("kill 2");
    wait_for_edges();
    server.ctl("start 2");
    wait_for_edges();

    // Traffic counts at once, and the search for its process follows.
    let process = format!("({})", std::process::id());
    let output = eventually("the process of enrich", || {
        Some(server.ctl("pipelines enrich")).filter(|output| output.contains(&process))
    });
    for part in ["group enrich, 1 member", "uses librdkafka", "reads", "writes"] {
        assert!(output.contains(part), "{part} is missing:\n{output}");
    }
    assert!(!output.contains("a guess"), "its transactions commit the group's offsets:\n{output}");
    let refused = server.try_ctl("pipelines nobody").expect_err("there is none");
    assert!(refused.contains("enrich") && refused.contains("shop"), "{refused}");
}

/// Stops all clients, also if a check fails.
struct StopGuard(Arc<AtomicBool>);

impl Drop for StopGuard {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
