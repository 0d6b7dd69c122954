//! Brokers and links fail one after the other under load, and nothing that was acknowledged is
//! lost, there twice or out of order.
//!
//! Invariants: one fault at a time, and a broker only fails while another in-sync replica of each
//! of its partitions lives: then Kafka's contract holds for every fault here, a loss of power
//! included.

use super::load::{Load, PARTITIONS};
use super::replicas;
use crate::support::kafka_clients::{client_config, create_topic};
use crate::support::{ServerProcess, env_number, eventually};
use kafkarium_base::prng::Prng;
use rdkafka::consumer::{BaseConsumer, Consumer};
use std::time::{Duration, Instant};

const TOPIC: &str = "orders";
/// How long a cut lasts that the load does not get over: longer than the produce requests' timeout.
const CUT_TIME: Duration = Duration::from_secs(10);

/// So many kinds of faults there are.
const FAULT_KINDS: usize = 7;

/// A fault, and the command that ends it if it does not end by itself. Each kind comes once before
/// any comes again.
fn pick_fault(random: &mut Prng, left: &mut Vec<usize>) -> (String, Option<String>) {
    if left.is_empty() {
        left.extend(0..FAULT_KINDS);
    }
    let kind =
        left.swap_remove(usize::try_from(random.next_below(left.len() as u64)).expect("small"));
    let broker = 1 + random.next_below(3);
    let next = broker % 3 + 1;
    let after = (broker + 1) % 3 + 1;
    let (fault, end) = match kind {
        0 => (format!("kill {broker}"), Some(format!("start {broker}"))),
        1 => (format!("suspend {broker}"), Some(format!("resume {broker}"))),
        2 => (format!("powerloss {broker}"), Some(format!("start {broker}"))),
        3 => (format!("restart {broker}"), None),
        4 => (format!("link cut {broker} {next},{after}"), Some("heal".to_owned())),
        5 => (format!("link cut {broker} {next}"), Some("heal".to_owned())),
        _ => ("kill controller".to_owned(), Some("start killed".to_owned())),
    };
    (fault, end)
}

/// Whether each partition can do without any one broker: it has two replicas in sync.
fn tolerates_one_failure(client: &BaseConsumer) -> bool {
    let metadata =
        eventually("metadata", || client.fetch_metadata(Some(TOPIC), Duration::from_secs(5)).ok());
    metadata.topics()[0].partitions().iter().all(|partition| partition.isr().len() >= 2)
}

#[test]
fn nothing_acknowledged_is_lost_while_brokers_and_links_fail() {
    let events = env_number("KILL_EVENTS", FAULT_KINDS as u64);
    let seed = env_number("KILL_SEED", 20_251_123);
    let mut random = Prng::new(seed);
    // Power takes what only the operating system had: with files, and not synced, there is
    // something to take.
    let server = ServerProcess::start(&["--durability=process"]);
    create_topic(&server, TOPIC, PARTITIONS);
    let client: BaseConsumer = client_config(&server).create().expect("a client");
    let mut load = Load::start(&server, TOPIC);
    load.await_progress(&server, "before the first fault");
    let started = Instant::now();
    let mut left = Vec::new();
    for event in 0..events {
        let (fault, end) = pick_fault(&mut random, &mut left);
        eventually("no broker is the last in-sync replica", || {
            tolerates_one_failure(&client).then_some(())
        });
        println!(
            "{:>7.2} s  {:>6} acknowledged  {event}: {fault}",
            started.elapsed().as_secs_f64(),
            load.acknowledged()
        );
        // Between two controllers there is none to kill.
        eventually("the fault can be made", || server.try_ctl(&fault).ok());
        // librdkafka repeats requests that time out at an isolated leader, without new metadata: if
        // it has no other leader, it learns of the new ones only when the links are healed.
        let has_progress = !fault.starts_with("link cut") || load.wait_progress(CUT_TIME).is_ok();
        if has_progress {
            load.await_progress(&server, &format!("seed {seed}, after `{fault}`"));
        }
        if let Some(end) = end {
            server.ctl(&end);
        }
        if !has_progress {
            load.await_progress(&server, &format!("seed {seed}, after the end of `{fault}`"));
        }
        // Otherwise the next one comes while followers still catch up after this one.
        if random.next_below(2) == 0 {
            server.ctl("wait under-replicated = 0 --within 60s");
        }
    }
    server.ctl("wait under-replicated = 0 --within 60s");
    load.await_progress(&server, "after the last fault");
    let (acknowledged, gap) = load.stop();
    load.verify(&server);
    replicas::assert_equal(&server, TOPIC, PARTITIONS);
    println!(
        "{events} faults with KILL_SEED={seed}, {acknowledged} records acknowledged, at most {gap:.2?} without one"
    );
}
