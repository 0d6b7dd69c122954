//! `--also-advertise`: clients that know the cluster by another name use the same brokers, over
//! ports of their own.

use crate::support::metadata::wait_for_all_brokers;
use crate::support::{ServerProcess, TIMEOUT, eventually, free_ports};
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};

/// The brokers' addresses that a client gets from this address.
fn advertised_brokers(address: &str) -> Option<Vec<String>> {
    let consumer: BaseConsumer =
        ClientConfig::new().set("bootstrap.servers", address).create().expect("a consumer");
    let metadata = consumer.fetch_metadata(None, TIMEOUT).ok()?;
    let mut brokers: Vec<String> = metadata
        .brokers()
        .iter()
        .map(|broker| format!("{}:{}", broker.host(), broker.port()))
        .collect();
    brokers.sort();
    Some(brokers)
}

#[test]
fn each_port_advertises_its_own_name_across_restarts() {
    let first = free_ports(3);
    let server = ServerProcess::start(&["--also-advertise", &format!("localhost:{first}")]);
    let second: Vec<String> = (first..first + 3).map(|port| format!("localhost:{port}")).collect();
    let own: Vec<String> = server.bootstrap().split(',').map(str::to_owned).collect();
    wait_for_all_brokers(&server.bootstrap());
    assert_eq!(advertised_brokers(&format!("127.0.0.1:{first}")), Some(second.clone()));
    assert_eq!(advertised_brokers(&server.bootstrap()), Some(own));

    server.ctl("topic create orders --partitions 3 --replicas 3");
    server.ctl("kill 2");
    server.ctl("start 2");
    eventually("broker 2 is told again", || {
        (advertised_brokers(&second[1]).as_ref() == Some(&second)).then_some(())
    });
    let producer: BaseProducer = ClientConfig::new()
        .set("bootstrap.servers", &second[1])
        .set("acks", "all")
        .create()
        .expect("a producer");
    for partition in 0..3 {
        let record = BaseRecord::<(), str>::to("orders").partition(partition).payload("an order");
        producer.send(record).expect("there is room");
    }
    producer.flush(TIMEOUT).expect("written to every leader, each on its second port");
}
