//! The kit for tests in Rust, as such tests use it: with a real client, on plain threads and in
//! tokio's runtimes.

use crate::support::http::http_request;
use crate::support::runner::RunToEnd;
use crate::support::{TIMEOUT, isolated_command, kit_builder};
use kafkarium::Cluster;
use kafkarium::kit::{Error, Ledger, LostOffsetRange, NewRecord, RecordPosition};
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::producer::{FutureProducer, FutureRecord};
use std::assert_matches;
use std::net::TcpStream;
use std::time::Duration;

async fn place_order(bootstrap: &str) {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", bootstrap).set("enable.idempotence", "true");
    let producer: FutureProducer = config.create().expect("a producer");
    let order = FutureRecord::to("orders").key("table 4").payload("two coffees");
    producer.send(order, TIMEOUT).await.map_err(|(error, _)| error).expect("acknowledged");
}

fn fault_count(kafka: &Cluster) -> Result<u64, Error> {
    Ok(kafka.run("status")?.data["faults"].as_u64().expect("a number"))
}

/// The id of the cluster that listens at an address, if any does.
fn cluster_id_at(address: &str) -> Option<String> {
    TcpStream::connect(address).ok()?;
    let client: BaseConsumer =
        ClientConfig::new().set("bootstrap.servers", address).create().expect("a client");
    client.client().fetch_cluster_id(TIMEOUT)
}

async fn orders_survive() -> Result<(), Error> {
    let kafka = kit_builder().start()?;
    kafka.topic("orders", 3)?;
    let killed = kafka.killed("leader of orders-0")?;
    kafka.wait("alive = 2", TIMEOUT)?;
    place_order(kafka.bootstrap()).await;
    killed.end()?;
    kafka.wait("isr orders-0 = 1,2,3", TIMEOUT)?;
    assert_eq!(kafka.ledger("orders")?, Ledger { acked: 1, lost: 0 });
    Ok(())
}

#[tokio::test]
async fn orders_survive_in_a_test_with_one_thread() -> Result<(), Error> {
    orders_survive().await
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_survive_in_a_test_with_several() -> Result<(), Error> {
    orders_survive().await
}

#[test]
fn a_topic_that_flushes_each_record_loses_none_without_power() -> Result<(), Error> {
    let kafka = kit_builder().start()?;
    kafka.run("topic create pay --partitions 1 --replicas 1 --set flush.messages=1")?;
    kafka.run("produce pay --count 3")?;
    kafka.run("powerloss leader of pay-0")?;
    kafka.run("start killed")?;
    kafka.wait("high-watermark pay-0 = 3", TIMEOUT)?;
    assert_eq!(kafka.ledger("pay")?, Ledger { acked: 3, lost: 0 });
    Ok(())
}

#[test]
fn a_new_group_waits_briefly_for_the_metadata_of_its_members() -> Result<(), Error> {
    let settings = kit_builder().start()?.run("config describe broker 1 --all")?.text;
    assert!(settings.contains("group.initial.rebalance.delay.ms = 300 "), "{settings}");
    Ok(())
}

#[test]
fn the_ledger_reports_a_loss() -> Result<(), Error> {
    let kafka = kit_builder().start()?;
    kafka.run("topic create orders --partitions 1 --replicas 1")?;
    assert_eq!(kafka.ledger("orders")?, Ledger::default());
    kafka.run("produce orders --count 3")?;
    // Without power a broker's memory is empty; there is no other replica.
    kafka.run("powerloss leader of orders-0")?;
    kafka.run("start killed")?;
    kafka.wait("leader orders-0 != none", TIMEOUT)?;
    assert_eq!(kafka.ledger("orders")?, Ledger { acked: 3, lost: 3 });
    assert_eq!(
        kafka.losses("orders")?,
        [LostOffsetRange { partition: 0, first_offset: 0, last_offset: 2 }]
    );
    Ok(())
}

#[test]
fn records_are_read_as_they_were_written() -> Result<(), Error> {
    let kafka = kit_builder().start()?;
    kafka.topic_with("orders", 2, &[("cleanup.policy", "compact, delete")])?;
    let order =
        NewRecord::new(r#"{"total": 120}"#).key("zoë %n").header("source", "web").partition(1);
    let others = [
        NewRecord::new([255, 0]).key("bob").header("attempts", [255]),
        NewRecord::tombstone("eve"),
    ]
    .map(|record| record.partition(0));
    let earlier_ms = kafkarium_net::wall_ms() - 60_000;
    let positions =
        kafka.produce("orders", [order.timestamp_ms(earlier_ms)].into_iter().chain(others))?;
    assert_eq!(
        positions,
        [(1, 0), (0, 0), (0, 1)].map(|(partition, offset)| RecordPosition { partition, offset })
    );
    let all = kafka.consume("orders", "")?;
    assert_eq!((all[0].value_bytes.as_deref(), &all[1].value), (Some(&[255, 0][..]), &None));
    assert_eq!((all[2].key.as_deref(), all[2].timestamp_ms), (Some("zoë %n"), earlier_ms));
    assert_eq!(all[0].header_bytes, [("attempts".to_owned(), Some(vec![255]))]);
    assert_eq!(all[2].headers, [("source".to_owned(), "web".to_owned())]);
    assert_eq!(kafka.consume("orders", "value.total > 100")?, all[2..]);
    assert_matches!(
        kafka.produce("orders", ["a compacted topic needs a key"]),
        Err(Error::Refused { .. })
    );
    Ok(())
}

#[test]
fn a_read_returns_all_committed_records_or_fails() -> Result<(), Error> {
    let kafka = kit_builder().start()?;
    let failure = |topic, condition, count, within| {
        kafka.wait_for_records(topic, condition, count, within).expect_err("it fails").to_string()
    };
    kafka.run("topic create orders --assignment 1,2")?;
    kafka.produce("orders", ["tea", "coffee"])?;
    kafka.run("produce orders --value tea --open-transaction shop")?;
    assert_eq!(kafka.wait_for_records("orders", "", 1, TIMEOUT)?.len(), 2);
    assert!(
        failure("orders", "value = tea", 2, Duration::ZERO)
            .contains("1 of 2 records match `value = tea`")
    );
    assert!(failure("odrers", "", 0, TIMEOUT).ends_with("there is no topic odrers"));
    assert!(failure("orders", "value >", 0, TIMEOUT).contains("`value >`: "));
    assert!(failure("orders", "", 1, Duration::MAX).contains("for up to 1h"));
    kafka.run("kill 2")?;
    // Each takes the time of a first read.
    std::thread::scope(|scope| {
        scope.spawn(|| {
            assert!(
                failure("odrers", "", 1, Duration::ZERO)
                    .ends_with("there is still no topic odrers")
            )
        });
        assert!(failure("orders", "", 0, Duration::ZERO).contains("orders is not read"));
    });
    Ok(())
}

#[test]
fn records_are_decoded_with_the_schemas_of_the_registry() -> Result<(), Error> {
    let kafka = kit_builder().brokers(1).schema_registry().start()?;
    let url = kafka.schema_registry().expect("it has one");
    let schema =
        r#"{"type": "record", "name": "Order", "fields": [{"name": "total", "type": "int"}]}"#;
    let body = serde_json::json!({ "schema": schema }).to_string();
    let json = ("content-type", "application/json");
    assert_eq!(http_request(url, "POST /subjects/orders-value/versions", &[json], &body).0, 200);
    // The first schema has the id 1, and Avro writes 7 as 14.
    kafka.produce("orders", [NewRecord::new([0, 0, 0, 0, 1, 14])])?;
    assert_eq!(
        kafka.consume("orders", "value.total = 7")?[0].value_bytes,
        Some(vec![0, 0, 0, 0, 1, 14])
    );
    Ok(())
}

#[test]
fn a_fault_lasts_until_it_is_dropped() -> Result<(), Error> {
    let kafka = kit_builder().start()?;
    let hanging = kafka.suspended("controller")?;
    kafka.wait("alive = 2", TIMEOUT)?;
    drop(hanging);
    kafka.wait("alive = 3", TIMEOUT)?;
    {
        let _cut = kafka.cut("1 clients")?;
        let _slow = kafka.delayed("2 3", Duration::from_millis(20))?;
        assert_eq!(fault_count(&kafka)?, 2);
    }
    assert_eq!(fault_count(&kafka)?, 0);
    kafka.run("kill 2")?;
    kafka.heal()?;
    kafka.restart(3)?;
    kafka.wait("alive = 3", TIMEOUT)?;
    kafka.drop_next("response of Produce")
}

#[test]
fn errors_carry_the_reason_of_the_cluster() -> Result<(), Error> {
    let kafka = kit_builder().start()?;
    let refused = kafka.run("kill 9").expect_err("there are three");
    assert_matches!(refused, Error::Refused { .. });
    assert_eq!(refused.to_string(), "`kill 9`: there is no broker 9");
    assert_matches!(kafka.run("kil 2"), Err(Error::Refused { .. }));
    let late = kafka.wait("alive = 4", Duration::from_millis(100)).expect_err("there are three");
    assert_matches!(
        &late,
        Error::TimedOut { reason, .. } if reason.contains("alive is 3"),
        "{late}"
    );
    assert_eq!(kafka.ledger("odrers").expect_err("a typo").to_string(), "there is no topic odrers");
    for (wrong, expected) in [
        (kit_builder().brokers(99), "99 brokers"),
        (kit_builder().setting("min.insync.replicsa", 2), "min.insync.replicsa"),
    ] {
        let error = wrong.start().expect_err("a mistake");
        assert!(
            matches!(error, Error::Start(_)) && error.to_string().contains(expected),
            "{error}"
        );
    }
    Ok(())
}

#[test]
fn a_cluster_reports_its_events_and_leaves_nothing_behind() -> Result<(), Error> {
    let kafka = kit_builder().brokers(4).setting("num.partitions", 5).start()?;
    drop(kafka.killed("2")?);
    let events = kafka.facts().join("\n");
    assert!(
        events.contains("broker_ended  how=killed subject=2\n")
            && events.contains("broker_running  subject=2"),
        "{events}"
    );
    let addresses: Vec<String> = kafka.bootstrap().split(',').map(str::to_owned).collect();
    assert_eq!(addresses.len(), 4);
    let own = cluster_id_at(&addresses[0]);
    assert!(own.is_some() && addresses.iter().all(|address| cluster_id_at(address) == own));
    drop(kafka);
    // Its ports may belong to the cluster of another test already.
    assert!(addresses.iter().all(|address| cluster_id_at(address) != own));
    Ok(())
}

#[test]
fn the_report_begins_with_the_faults_and_omits_internal_topics() -> Result<(), Error> {
    let kafka = kit_builder().start()?;
    kafka.topic("orders", 1)?;
    kafka.run("consume orders --group billing --name worker")?;
    kafka.wait("members billing = 1", TIMEOUT)?;
    kafka.killed("leader of orders-0")?.end()?;
    let events = kafka.facts();
    let position = |text: &str| events.iter().position(|line| line.contains(text));
    assert!(
        position("broker_ended").is_some() && position("broker_ended") < position("orders-0"),
        "{events:#?}"
    );
    assert_eq!(position("__consumer_offsets"), None, "{events:#?}");
    Ok(())
}

#[test]
fn a_short_chaos_injects_a_fault() -> Result<(), Error> {
    let kafka = kit_builder().start()?;
    for seed in 1..=4 {
        let reply = kafka.run(&format!("chaos --seed {seed} --for 100ms"))?;
        assert!(reply.text.starts_with("1 fault,"), "{}", reply.text);
    }
    Ok(())
}

#[test]
fn lost_counts_the_records_of_other_programs_beside_a_load() -> Result<(), Error> {
    let kafka = kit_builder().setting("replica.lag.time.max.ms", 60_000).start()?;
    kafka.run("topic create invoices --assignment 1:2:3")?;
    kafka.topic("orders", 1)?;
    kafka.wait("isr invoices-0 = 1,2,3", TIMEOUT)?;
    kafka.run("link cut 1 2,3")?;
    let leader = kafka.bootstrap().split(',').next().expect("a broker");
    let home = tempfile::tempdir().expect("a folder");
    let mut produce = crate::support::kafkarium_command(home.path());
    let written =
        produce.args(["produce", "invoices", "-b", leader, "--acks=1", "--count=10"]).run_to_end();
    assert!(written.is_success());
    kafka.run("kill 1")?;
    kafka.wait("leader invoices-0 = 2", TIMEOUT)?;
    kafka.heal()?;
    kafka.run("produce orders --rate 50/s")?;
    kafka.wait("acked > 10", TIMEOUT)?;
    kafka.wait("lost = 10", TIMEOUT)?;
    assert_eq!(kafka.run("status")?.data["records"]["lost"], 10);
    Ok(())
}

#[test]
fn random_faults_are_healed_and_report_their_seed() -> Result<(), Error> {
    let kafka = kit_builder().start()?;
    kafka.topic("orders", 1)?;
    let chaos = kafka.chaos(4711);
    kafka.wait("faults > 0", TIMEOUT)?;
    chaos.end()?;
    assert_eq!(fault_count(&kafka)?, 0);
    kafka.wait("alive = 3", Duration::ZERO)?;
    assert_eq!(kafka.facts()[0], "chaos with seed 4711");
    // Without a seed it has one all the same, and ends with what holds it.
    drop(kafka.chaos(None));
    assert!(kafka.facts()[1].starts_with("chaos with seed "));
    Ok(())
}

/// The kit saves recordings in the temporary folder, so this test runs itself again with a
/// temporary folder of its own.
#[test]
fn a_recording_is_saved_under_any_test_name() -> Result<(), Error> {
    if std::env::var_os("HAS_OWN_TMPDIR").is_none() {
        let home = tempfile::tempdir().expect("a folder");
        let temporary = tempfile::tempdir().expect("a folder");
        let mut command =
            isolated_command(&std::env::current_exe().expect("this program"), home.path());
        command.env("HAS_OWN_TMPDIR", "1").env("TMPDIR", temporary.path());
        let output =
            command.args(["--exact", "kit::a_recording_is_saved_under_any_test_name"]).run_to_end();
        assert!(output.is_success(), "{output:?}");
        assert_eq!(
            std::fs::read_dir(temporary.path().join("kafkarium")).expect("the recordings").count(),
            2
        );
        return Ok(());
    }

    let kafka = kit_builder().start()?;
    let first = kafka.keep("shop/süß: 5 €")?;
    let second = kafka.keep(&"試".repeat(300))?;
    assert!(
        first.file_name().is_some_and(|name| name.to_string_lossy().starts_with("shop-süß--5---"))
    );
    for path in [first, second] {
        assert!(std::fs::metadata(&path).is_ok_and(|kept| kept.len() > 0));
    }
    Ok(())
}

#[test]
fn clusters_that_start_together_are_isolated() {
    std::thread::scope(|scope| {
        let start = |number: usize| {
            let kafka = kit_builder().start()?;
            kafka.topic("orders", 1)?;
            kafka.run(&format!("produce orders --count {number}"))?;
            kafka.ledger("orders")
        };
        let started: Vec<_> =
            (1..=4).map(|number| (number, scope.spawn(move || start(number)))).collect();
        for (number, thread) in started {
            let ledger = thread.join().expect("no panic").expect("no refusal");
            assert_eq!(ledger, Ledger { acked: number as u64, lost: 0 });
        }
    });
}
