//! The account of a real producer, on a cluster that nothing watches.

use crate::support::live::{execute_ok, reply_data, start};
use crate::support::{TIMEOUT, eventually};
use kafkarium_config::options::Durability;
use kafkarium_live::LiveCluster;
use rdkafka::ClientConfig;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use serde_json::{Value, json};

/// Writes records as a new client, which ends afterwards unless its producer is kept.
fn write(
    cluster: &LiveCluster,
    (client_id, acks): (&str, &str),
    count: usize,
    timestamp: Option<i64>,
) -> BaseProducer {
    let producer: BaseProducer = ClientConfig::new()
        .set("bootstrap.servers", cluster.bootstrap_servers())
        .set("client.id", client_id)
        .set("acks", acks)
        .create()
        .expect("a producer");

    for _ in 0..count {
        let record = BaseRecord { timestamp, ..BaseRecord::<(), _>::to("pay").payload("x") };
        producer.send(record).expect("queued");
    }
    producer.flush(TIMEOUT).expect("delivered");
    producer
}

fn account(cluster: &LiveCluster, name: &str) -> Value {
    reply_data(cluster, &format!("pipelines {name}"))["producer"].take()
}

#[test]
fn an_account_outlives_its_broker_and_its_client_and_has_their_loss() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create pay --assignment 1:2 --config min.insync.replicas=1");

    // One connection is closed before the kill, and the other is open.
    drop(write(&cluster, ("safe", "all"), 30, None));
    drop(write(&cluster, ("import", "all"), 5, Some(1_600_000_000_000)));
    execute_ok(&cluster, "link cut 1 2");
    let _open = write(&cluster, ("fast", "1"), 20, None);
    execute_ok(&cluster, "kill 1");
    execute_ok(&cluster, "wait leader pay-0 = 2 --within 60s");

    let exact = |value: u64| json!({ "value": value, "lower_bound": false, "reason": null });
    let fast = eventually("the audit of the new leader", || {
        Some(account(&cluster, "fast")).filter(|fast| fast["lost"] == exact(20))
    });
    assert_eq!((&fast["acknowledged"], &fast["acks"]), (&exact(20), &json!(["1"])));
    let loss = json!({
        "topic": "pay", "partition": 0, "first_offset": 35, "last_offset": 54, "records": 20
    });
    assert_eq!(fast["losses"], json!([loss]));

    let safe = account(&cluster, "safe");
    assert_eq!((&safe["acknowledged"], &safe["lost"]), (&exact(30), &exact(0)));
    assert_eq!(safe["latency"]["lower_bound"], true);
    assert_eq!(safe["failed"]["value"], Value::Null);

    let import = execute_ok(&cluster, "pipelines import");
    assert!(import.contains("unknown: its timestamps are not the time of sending"), "{import}");
}
