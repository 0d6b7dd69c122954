//! The brokers' accounts of loads, compared with what the loads measure themselves, and the effect
//! of a fault on each.

use super::tests::run_script_in;
use crate::run::SimRun;
use crate::run::timeline::SimTimeline;
use crate::world::NodeCounts;
use kafkarium_base::prng::Prng;
use kafkarium_command::predicate::Count;
use kafkarium_observer::accounts::AccountReader;
use kafkarium_view::accounts::{LoadAccounts, ProducerAccount, UnknownLatency};
use kafkarium_view::{ExplanationSubject, ViewRequest, ViewTimeMode};
use std::assert_matches;

/// Brokers 1 to 3 have the faults. The load `apart` writes only to broker 4.
const SETUP: &str = "topic create pay --assignment 1:2:3,2:3:1 --config min.insync.replicas=2
    topic create elsewhere --assignment 4
    produce pay --rate 50/s --acks all --name safe
    produce pay --rate 50/s --acks 1 --name fast
    produce elsewhere --rate 50/s --acks all --name apart
    pass 2s";

fn start(seed: u64) -> SimTimeline {
    let counts = NodeCounts { brokers: 4, dedicated_controllers: 1 };
    let mut timeline = SimTimeline::with_observer(SimRun::interactive(seed, counts));
    run_script_in(&mut timeline, SETUP);
    timeline
}

fn account(timeline: &mut SimTimeline, name: &str) -> ProducerAccount {
    let observer = timeline.refresh_observer(ViewTimeMode::default(), &ViewRequest::default());
    observer.account_reader().account(name).expect("it has written")
}

/// The account of a load as if it were another program.
fn brokers_account(timeline: &SimTimeline, name: &str) -> ProducerAccount {
    let reader = timeline.observer().account_reader();
    AccountReader { loads: &LoadAccounts::new(), ..reader }.account(name).expect("it has written")
}

/// The steps of an explanation.
fn explain(timeline: &mut SimTimeline, about: ExplanationSubject) -> Vec<String> {
    let request = ViewRequest { explain: Some(about), ..ViewRequest::default() };
    let view = timeline.refresh_observer(ViewTimeMode::default(), &request).view(&request);
    view.explanation.expect("a fault").steps.into_iter().map(|step| step.text).collect()
}

fn step_of<'a>(steps: &'a [String], name: &str) -> Option<&'a str> {
    steps.iter().find_map(|step| step.strip_prefix(name)?.strip_prefix(": "))
}

/// Plays a fault that a seed chooses, and compares both accounts of each load. Returns how many
/// records are lost.
fn check_story(seed: u64) -> u64 {
    let mut random = Prng::new(seed);
    let broker = 1 + random.next_below(2);
    let others = if broker == 1 { "2,3" } else { "1,3" };
    let wait_ms = 300 + random.next_below(2_500);
    let fault = match seed % 5 {
        0 => format!("kill {broker}"),
        1 => format!("link cut {broker} {others}\npass {wait_ms}ms\nkill {broker}"),
        2 => format!("suspend {broker}"),
        3 => format!("stop {broker}"),
        _ => format!("link cut {broker} {others}"),
    };

    let mut timeline = start(seed);
    run_script_in(&mut timeline, &format!("{fault}\npass {wait_ms}ms\nheal\npass 8s"));
    let steps = explain(&mut timeline, ExplanationSubject::Headline);
    run_script_in(&mut timeline, "produce stop\npass 4s");

    let context = format!("seed {seed}, {fault:?}, {steps:#?}");
    assert_eq!(step_of(&steps, "apart"), None, "{context}");
    assert!(fault.starts_with("stop") || step_of(&steps, "safe").is_some(), "{context}");

    let mut lost = 0;
    for name in ["safe", "fast", "apart"] {
        let shown = account(&mut timeline, name);
        let counted = brokers_account(&timeline, name);
        let own = &timeline.world().load_accounts()[name];
        let own_lost = own.losses.iter().map(|loss| loss.records).sum();
        lost += own_lost;

        assert_eq!(counted.acknowledged, Count::Exact(own.totals.acked), "{name}, {context}");
        assert_eq!(counted.lost, Count::Exact(own_lost), "{name}, {context}");
        let [bound, exact] = [counted, shown].map(|account| account.latency.expect("it is known"));
        assert!(bound.lower_bound && !exact.lower_bound);
        assert!(bound.longest_ms <= exact.longest_ms, "{name}: {bound:?}, {exact:?}, {context}");
        assert!(
            bound.longest_ms + 100 > exact.longest_ms,
            "{name}: {bound:?}, {exact:?}, {context}"
        );
    }
    lost
}

#[test]
#[ignore = "slow"]
fn the_brokers_count_what_each_load_counts_and_bound_its_latency() {
    // In 16, the broker starts again before its session has expired.
    let is_full = std::env::var_os("FULL_SWEEPS").is_some();
    let seeds = if is_full { Vec::from_iter(1..=60) } else { vec![1, 2, 3, 4, 5, 16] };
    assert!(seeds.into_iter().map(check_story).sum::<u64>() > 0, "a story has a loss");
}

#[test]
#[ignore = "slow"]
fn a_kill_is_explained_by_partition_and_by_client() {
    let mut timeline = start(1);
    // The group's first lag, of the records before its start, is history at the time of the fault.
    let script = "consume pay --group billing --name ann
        produce pay --rate 10/s --acks 0 --name blind
        pass 20s
        link cut 1 2,3
        pass 500ms
        kill 1
        pass 8s";
    run_script_in(&mut timeline, script);

    let steps = explain(&mut timeline, ExplanationSubject::Broker(kafkarium_view::BrokerId(1)));
    let reasons = "1 had no leader, and 1 waited for broker 1, which was still in its ISR.";
    assert!(steps.iter().any(|step| step.ends_with(reasons)), "{steps:#?}");

    let lost = account(&mut timeline, "fast").lost.least().expect("it is known");
    let clients = Vec::from_iter(steps.iter().skip_while(|step| !step.starts_with("fast: ")));
    assert!(
        clients[0].contains(&format!(" {lost} acknowledged records are lost: pay-0, offsets "))
    );
    for (name, end) in [
        ("safe", "No acknowledged record is lost."),
        ("blind", "since no broker acknowledges a record with acks=0."),
        ("billing", "and it did not rebalance."),
    ] {
        assert!(step_of(&steps, name).is_some_and(|step| step.ends_with(end)), "{steps:#?}");
    }
    assert_eq!(clients.len(), 4, "the worst is first, and nothing follows: {steps:#?}");
    assert_eq!(account(&mut timeline, "blind").latency, Err(UnknownLatency::NoAcks));
}

#[test]
#[ignore = "slow"]
fn a_client_that_was_slow_before_gets_no_cause() {
    let mut timeline = start(1);
    run_script_in(&mut timeline, "link delay 4 clients 700ms\npass 6s\nkill 1\npass 4s");
    assert!(account(&mut timeline, "apart").latency.expect("it is known").slow_records > 0);

    let steps = explain(&mut timeline, ExplanationSubject::Broker(kafkarium_view::BrokerId(1)));
    assert!(step_of(&steps, "safe").is_some() && step_of(&steps, "apart").is_none(), "{steps:#?}");
}

#[test]
#[ignore = "slow"]
fn a_load_that_ends_in_an_outage_has_failed_records_and_keeps_its_account() {
    let mut timeline = start(1);
    run_script_in(&mut timeline, "kill 4\npass 2s");
    let waiting = account(&mut timeline, "apart");
    assert_matches!(waiting.lost, Count::AtLeast(0, _), "its partition has no leader");
    assert_eq!(waiting.failed, Count::Exact(0));
    let steps = explain(&mut timeline, ExplanationSubject::Application("apart".into()));
    assert!(
        step_of(&steps, "apart").is_some_and(|step| step.contains("still waits")),
        "{steps:#?}"
    );

    let script = "produce stop
        pass 70s
        pipelines apart => it has not written or read in the last minute
        ! pipelines nobody => these have written earlier: apart, fast, safe";
    run_script_in(&mut timeline, script);
    let ended = account(&mut timeline, "apart");
    assert_eq!(ended.failed.least(), waiting.waiting.map(|waiting| waiting.records));

    // Its first record after the kill has waited for almost 2 s, and for 3 s more after the stop.
    let longest_ms = ended.latency.expect("it is known").longest_ms;
    assert!(ended.waiting.is_none() && (4_900..=5_100).contains(&longest_ms), "{ended:?}");
}
