//! Faults that are aimed at clients leave the state that Kafka's would, on a simulated cluster and
//! on a live one.

use crate::support::kit_builder;
use kafkarium_command::{Reply, parse_line};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;

/// Each line succeeds, or fails with the text after `!`.
const ERRORS: &str = "
    topic create orders --partitions 1
    topic create other --partitions 1
    wait under-replicated = 0 --within 60s
    fail Produce POLICY_VIOLATION --topic orders
    expect faults = 1
    produce other --value a
    produce orders --value a ! POLICY_VIOLATION
    expect log-end orders-0 = 0
    expect faults = 0
    fail Produce NOT_ENOUGH_REPLICAS --count 2
    produce orders --value a
    expect log-end orders-0 = 1
    expect requests * Produce >= 5
    fail Produce NOT_ENOUGH_REPLICAS_AFTER_APPEND
    produce orders --value b --acks 1
    expect log-end orders-0 = 3
    fail Produce REQUEST_TIMED_OUT
    produce orders --value c
    expect log-end orders-0 = 4
    fail Fetch TOPIC_AUTHORIZATION_FAILED --topic orders --for 1h
    consume orders --from earliest ! TOPIC_AUTHORIZATION_FAILED
    undo
    consume orders --from earliest
    fail CreateTopics POLICY_VIOLATION --share 100%
    topic create third ! POLICY_VIOLATION
    heal
    topic create third
    fail Produce POLICY_VIOLATION --for 100ms
    wait faults = 0 --within 60s";

const GROUPS: &str = "
    topic create orders --partitions 2
    produce orders --rate 20/s
    consume orders --group billing --name worker --protocol PROTOCOL
    wait members billing = 1 --within 60s
    wait state billing = stable --within 60s
    wait requests worker HEARTBEAT > 2 --within 60s
    fail HEARTBEAT UNKNOWN_MEMBER_ID --client worker
    wait faults = 0 --within 60s
    wait generation billing > 2 --within 60s
    wait state billing = stable --within 60s
    rebalance billing
    wait generation billing > 3 --within 60s
    wait state billing = stable --within 60s
    evict billing nobody ! billing has no member nobody
    evict billing
    wait generation billing > 5 --within 60s
    wait state billing = stable --within 60s
    disconnect worker
    wait requests worker FindCoordinator > 1 --within 60s";

fn play(script: &str, mut execute: impl FnMut(&str) -> Result<(), String>) {
    for line in script.lines().map(str::trim).filter(|line| !line.is_empty()) {
        match line.split_once(" ! ") {
            None => execute(line).unwrap_or_else(|reason| panic!("{line}: {reason}")),
            Some((command, expected)) => {
                let result = execute(command);
                assert!(
                    result.as_ref().is_err_and(|reason| reason.contains(expected)),
                    "{line}: {result:?}"
                );
            }
        }
    }
}

fn play_on_both_hosts(script: &str) {
    let mut simulated = InteractiveSim::new(SimRun::interactive(1, 3), 1);
    play(script, |line| match simulated.execute(parse_line(line).expect("a command")) {
        Reply::Done { .. } => Ok(()),
        Reply::Failed { reason, .. } => Err(format!("simulated: {reason}")),
    });
    let live = kit_builder().start().expect("a cluster");
    play(script, |line| live.run(line).map(drop).map_err(|error| error.to_string()));
}

#[test]
fn a_failed_request_has_an_effect_only_if_its_error_follows_the_write() {
    play_on_both_hosts(ERRORS);
}

#[test]
fn members_of_each_protocol_rejoin_after_a_rebalance_and_an_eviction() {
    for (protocol, heartbeat) in [
        ("classic", "Heartbeat"),
        ("consumer", "ConsumerGroupHeartbeat"),
        ("share", "ShareGroupHeartbeat"),
    ] {
        play_on_both_hosts(&GROUPS.replace("PROTOCOL", protocol).replace("HEARTBEAT", heartbeat));
    }
}
