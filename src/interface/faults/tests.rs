//! Tests of the rules for requests. `tests/slow/faults` runs every fault on both hosts.

use crate::{FaultSet, fault_edits};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_command::parse_line;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::RequestHeader;
use kafkarium_protocol::ids::BrokerId;

fn faults_after(lines: &[&str]) -> FaultSet {
    let mut faults = FaultSet::default();
    for line in lines {
        let command = parse_line(line).expect("a command");
        assert_eq!(parse_line(&command.to_string()).as_ref(), Ok(&command));
        faults.apply(&fault_edits(&command).expect("a fault"), Instant::ZERO);
    }
    faults
}

#[test]
fn a_drop_rule_counts_only_its_messages_and_then_ends() {
    let mut faults = faults_after(&["drop next request of Fetch --broker 1 --count 2"]);
    assert!(!faults.take_drop(BrokerId(2), false, "Fetch"));
    assert!(!faults.take_drop(BrokerId(1), true, "Fetch"));
    assert!(!faults.take_drop(BrokerId(1), false, "Produce"));
    assert_eq!(
        [(); 3].map(|()| faults.take_drop(BrokerId(1), false, "Fetch")),
        [true, true, false]
    );
    assert_eq!(faults.message_rule_count(Instant::ZERO), 0);
}

/// How many of 1,000 heartbeats fail, one each millisecond, from the client `billing-1` at
/// broker 2.
fn failed_heartbeats(lines: &[&str]) -> usize {
    let mut rules = faults_after(lines);
    let mut rng = Prng::new(1);
    let client_id = Some("billing-1".to_owned());
    let header = RequestHeader {
        api: ApiKey::Heartbeat,
        version: 0,
        correlation_id: 0,
        client_id,
        client_host: None,
    };
    let mut take =
        |ms| rules.take_error((BrokerId(2), &header), |_| true, Instant::from_millis(ms), &mut rng);
    (0..1_000).filter_map(&mut take).count()
}

#[test]
fn a_rule_has_a_count_a_time_or_a_share_and_a_target() {
    for (options, expected) in [
        ("", 1..2),
        ("--count 3", 3..4),
        ("--for 200ms", 200..201),
        ("--for 200ms --count 5", 5..6),
        ("--share 20%", 150..250),
        ("--client billing", 0..1),
        ("--client billing* --broker 2", 1..2),
        ("--broker 1", 0..1),
    ] {
        let failed = failed_heartbeats(&[&format!("fail heartbeat NotCoordinator {options}")]);
        assert!(expected.contains(&failed), "{options}: {failed}");
    }
    assert_eq!(failed_heartbeats(&["fail Produce 19"]), 0);
    assert_eq!(failed_heartbeats(&["fail Heartbeat 16 --for 1s", "fail Heartbeat none"]), 0);
}
