//! Groups, transactions and `kafkarium copy`, once each on a healthy cluster. The slow tests have
//! them under faults.

use crate::support::kafka_clients::{client_config, create_topic};
use crate::support::runner::RunToEnd;
use crate::support::{ServerProcess, TIMEOUT, client_command, eventually};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{ClientConfig, Message};
use std::time::Duration;

fn send(producer: &BaseProducer, values: &[&str]) {
    for value in values {
        producer
            .send(BaseRecord::<(), str>::to("orders").payload(value))
            .expect("room in the queue");
    }
    producer.flush(TIMEOUT).expect("acknowledged");
}

/// A member of the group `billing`, which reads `orders` and commits only on request.
fn join_group(mut config: ClientConfig) -> BaseConsumer {
    config
        .set("group.id", "billing")
        .set("enable.auto.commit", "false")
        .set("auto.offset.reset", "earliest");
    let member: BaseConsumer = config.create().expect("a consumer");
    member.subscribe(&["orders"]).expect("subscribed");
    member
}

fn next_value(member: &BaseConsumer) -> String {
    let record = eventually("a record", || member.poll(Duration::from_millis(200))?.ok());
    String::from_utf8_lossy(record.payload().expect("a value")).into_owned()
}

#[test]
fn a_new_member_resumes_at_the_committed_offset() {
    for protocol in ["classic", "consumer"] {
        let server = ServerProcess::start(&["--set=group.initial.rebalance.delay.ms=0"]);
        create_topic(&server, "orders", 1);
        let mut config = client_config(&server);
        send(&config.create().expect("a producer"), &["tea", "coffee"]);
        config.set("group.protocol", protocol);

        let first = join_group(config.clone());
        assert_eq!(next_value(&first), "tea", "{protocol}");
        eventually("the commit", || first.commit_consumer_state(CommitMode::Sync).ok());
        drop(first);

        assert_eq!(next_value(&join_group(config)), "coffee", "{protocol}");
    }
}

#[test]
fn a_consumer_of_committed_records_skips_an_aborted_transaction() {
    let server = ServerProcess::start(&["--set=group.initial.rebalance.delay.ms=0"]);
    create_topic(&server, "orders", 1);
    let producer: BaseProducer =
        client_config(&server).set("transactional.id", "shop").create().expect("a producer");
    producer.init_transactions(TIMEOUT).expect("a producer id");

    producer.begin_transaction().expect("begun");
    send(&producer, &["aborted"]);
    producer.abort_transaction(TIMEOUT).expect("aborted");
    producer.begin_transaction().expect("begun");
    send(&producer, &["committed"]);
    producer.commit_transaction(TIMEOUT).expect("committed");

    let mut config = client_config(&server);
    config.set("isolation.level", "read_committed");
    assert_eq!(next_value(&join_group(config)), "committed");
}

#[test]
fn a_topic_is_copied_to_another_cluster() {
    let source = ServerProcess::start_on(1, &[], |_| ());
    let target = ServerProcess::start_on(1, &[], |_| ());
    source.ctl("topic create orders --partitions 1");
    send(&client_config(&source).create().expect("a producer"), &["tea", "coffee"]);

    let mut copy = client_command();
    copy.args(["copy", &source.bootstrap(), &target.bootstrap(), "--topics", "orders"]);
    let output = copy.run_to_end();
    assert!(output.is_success(), "{output:?}");

    let member = join_group(client_config(&target));
    assert_eq!([next_value(&member), next_value(&member)], ["tea", "coffee"]);
}
