//! A quota slows its client and no other, and outlives a restart.

use crate::support::eventually;
use crate::support::live::{execute_ok, reply_data, start};
use kafkarium_config::options::Durability;
use kafkarium_engine::observe::EventKind;
use kafkarium_live::BrokerOrHostEvent;

#[test]
fn a_client_beyond_its_quota_is_slowed_and_the_quota_outlives_the_cluster() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create orders --partitions 1 --replicas 3");
    execute_ok(&cluster, "quota set producer_byte_rate=50000 --client kafkarium-loud");
    execute_ok(&cluster, "produce orders --rate 200/s --size 20KiB --name loud");
    let is_it = |kind: &BrokerOrHostEvent| match kind {
        BrokerOrHostEvent::Broker(EventKind::ClientThrottled { client_id, .. }) => {
            client_id == "kafkarium-loud"
        }
        _ => false,
    };
    eventually("it is throttled", || {
        cluster.events_after(0).0.iter().any(|event| is_it(&event.kind)).then_some(())
    });
    let waits = || {
        reply_data(&cluster, "pipelines")["applications"][0]["throttle_ms"]
            .as_u64()
            .filter(|wait| *wait > 0)
    };
    eventually("pipelines tell it", waits);
    // Another client with the same load has no quota.
    execute_ok(&cluster, "topic create others --partitions 1 --replicas 3");
    execute_ok(&cluster, "produce others --rate 200/s --size 20KiB --name calm");
    execute_ok(&cluster, "wait log-end others-0 >= 600 --within 60s");
    execute_ok(&cluster, "expect log-end orders-0 < 300");
    execute_ok(&cluster, "produce stop");
    cluster.shut_down();
    drop(cluster);
    let cluster = start(folder.path(), Durability::Process);
    assert_eq!(reply_data(&cluster, "quota list")[0]["value"], 50_000.0);
    execute_ok(&cluster, "quota remove producer_byte_rate --client kafkarium-loud");
    eventually("it is gone", || (execute_ok(&cluster, "quota list") == "no quotas").then_some(()));
}
