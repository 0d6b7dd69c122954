//! Every fault and every way to end a broker, on both hosts: one event, an explanation of its own,
//! and `undo`.

mod pinned;

use crate::support::{eventually, start_live_cluster};
use kafkarium_command::{Reply, parse_line};
use kafkarium_config::options::{ClusterOptions, ExtraListenerOptions};
use kafkarium_faults::{FaultKind, LinkFaults};
use kafkarium_live::{LiveBackend, LiveCluster};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_sim::run::timeline::SimTimeline;
use kafkarium_view::{
    BrokerId, ClusterView, ConsoleBackend, ExplanationSubject, TimelineEventKind, ViewRequest,
};
use std::sync::Arc;
use tempfile::TempDir;

enum Host {
    Live { cluster: LiveCluster, backend: Box<LiveBackend>, _folder: TempDir },
    Simulated(Box<InteractiveSim>),
}

impl Host {
    fn live() -> Host {
        let folder = tempfile::tempdir().expect("a folder");
        let listeners = vec![ExtraListenerOptions::sasl_ssl(Some(0), 0)];
        let cluster = start_live_cluster(
            folder.path(),
            ClusterOptions { is_secure: true, listeners, ..ClusterOptions::default() },
        );
        cluster.create_users().expect("the users of --secure");
        let backend = Box::new(LiveBackend::open(&cluster).expect("a thread"));
        Host::Live { cluster, backend, _folder: folder }
    }

    fn simulated() -> Host {
        let mut run = SimRun::interactive(1, 3);
        run.world.uses_tls = true;
        let mut host = Host::Simulated(Box::new(InteractiveSim::new_paused(run, 1)));
        host.run("run 3s");
        host
    }

    fn execute(&mut self, line: &str) -> Reply {
        let command = parse_line(line).expect("a command");
        match self {
            Host::Live { cluster, .. } => cluster.execute(command),
            Host::Simulated(sim) => {
                // Virtual time passes only within commands.
                sim.execute(parse_line("run").expect("a command"));
                let reply = sim.execute(command);
                sim.execute(parse_line("pause").expect("a command"));
                reply
            }
        }
    }

    /// Executes commands that are separated by semicolons.
    #[track_caller]
    fn run(&mut self, lines: &str) {
        for line in lines.split(';') {
            let reply = self.execute(line);
            assert!(reply.is_success(), "{line}: {reply:?}");
        }
    }

    fn view(&mut self, explain: ExplanationSubject) -> Arc<ClusterView> {
        // A condition makes a live cluster update its observer.
        self.run("expect faults >= 0");
        let link = Some((BrokerId(1), BrokerId(2)));
        let request = ViewRequest { explain: Some(explain), link, ..ViewRequest::default() };
        match self {
            Host::Live { backend, .. } => backend.view(&request),
            Host::Simulated(sim) => sim.view(&request),
        }
    }

    /// The texts of the active faults, and what the link from 1 to 2 does with messages.
    fn state(&mut self) -> (Vec<String>, LinkFaults) {
        let view = self.view(ExplanationSubject::Headline);
        let mut texts: Vec<String> = view.faults.iter().map(|fault| fault.text.clone()).collect();
        texts.sort();
        (texts, view.link.as_ref().expect("the link").faults)
    }

    /// Waits until the explanation has all phrases, and returns it.
    fn explain(&mut self, subject: &ExplanationSubject, phrases: &[&str]) -> String {
        let mut last = String::new();
        eventually(&format!("an explanation with {phrases:?}"), || {
            let text = explanation_text(&self.view(subject.clone()));
            if text != last {
                println!("{text}\n");
                last.clone_from(&text);
            }
            phrases.iter().all(|phrase| text.contains(phrase)).then_some(text)
        })
    }

    /// The ids of the events that last.
    fn ongoing_events(&mut self) -> Vec<u64> {
        let view = self.view(ExplanationSubject::Headline);
        view.timeline
            .events
            .iter()
            .filter(|event| event.ongoing && event.kind.is_intervention())
            .map(|event| event.id)
            .collect()
    }
}

fn explanation_text(view: &ClusterView) -> String {
    let steps = view.explanation.iter().flat_map(|explanation| &explanation.steps);
    steps.map(|step| step.text.as_str()).collect::<Vec<_>>().join("\n")
}

/// A command that injects a fault of this kind, and a phrase of its explanation. `None`: see
/// [`ENDINGS`].
fn example(kind: FaultKind) -> Option<(&'static str, &'static str)> {
    Some(match kind {
        FaultKind::Down | FaultKind::Suspended => return None,
        FaultKind::LinkCut => ("link cut 1 2", "neither side gets an error"),
        FaultKind::LinkDelay => ("link delay 1 2 20ms", "arrives later"),
        FaultKind::LinkLoss => ("link lose 1 2 5%", "repeats a request"),
        FaultKind::LinkReorder => ("link reorder 1 2 5%", "after later ones"),
        FaultKind::LinkHold => ("link hold 1 2", "when the link is released"),
        FaultKind::LinkThrottle => ("link throttle 1 2 1MiB/s", "exceeds this rate"),
        FaultKind::DroppedRequests => ("drop next request of EndTxn", "does not execute"),
        FaultKind::DroppedResponses => {
            ("drop next response of EndTxn --count 2", "executes the request")
        }
        FaultKind::FailedRequests => {
            ("fail EndTxn NOT_COORDINATOR --client 'a b' --for 1h", "receives this error")
        }
        FaultKind::DiskSlow => ("disk slow 3 5ms", "acks=all waits"),
        FaultKind::DiskFull => ("disk full 3", "a write fails"),
        FaultKind::DiskFailing => ("disk fail 3", "cannot read or write"),
        FaultKind::ClockSkew => ("clock skew 3 -5s", "stamps records"),
        FaultKind::CertExpired => ("cert expire 3", "new TLS connections"),
        FaultKind::UserLocked => ("user lock app", "new logins of the user"),
        FaultKind::PasswordChanged => ("user password app", "the old password"),
        FaultKind::ConsumerPaused => ("consume pause ann", "it reads nothing"),
        FaultKind::ConsumerSlow => ("consume slow ann 5/s", "more than it processes"),
    })
}

/// Each way to end broker 2, the text of its fault, phrases of its explanation, and a phrase that
/// would be false.
const ENDINGS: [(&str, &str, &[&str], &str); 6] = [
    ("stop 2", "broker 2 stopped", &["hands over", "ISR", "controlled shutdown"], "heartbeat"),
    ("kill 2", "broker 2 killed", &["was killed", "no heartbeat"], "shutdown"),
    ("powerloss 2", "broker 2 without power", &["lost power", "no heartbeat"], "killed"),
    ("suspend 2", "broker 2 suspended", &["suspended", "no heartbeat"], "killed"),
    (
        "disk fail 2; produce orders --acks 1",
        "broker 2 crashed",
        &["disk failed", "no heartbeat"],
        "killed",
    ),
    ("wipe 2", "broker 2 killed", &["empty disk", "no heartbeat"], "shutdown"),
];

const START_CONSUMER: &str = "topic create jobs --partitions 1; consume jobs --group app --name ann --rate 5/s; wait state app = stable --within 60s";

fn check_consumer_faults(mut host: Host) {
    assert!(!host.execute("consume pause ann").is_success());
    assert_eq!(host.state(), Default::default());
    host.run(START_CONSUMER);
    host.run("consume slow ann 1000/s; consume pause ann; wait members app = 0 --within 90s");
    assert_eq!(host.state().0, ["consumer ann paused", "consumer ann slowed to 1000/s"]);
    host.run("heal; expect faults = 0; wait state app = stable --within 60s");
    // The rate of its start is no fault.
    host.run("produce jobs --count 2000; wait committed app jobs-0 > 0 --within 60s; expect lag app > 1500");
    host.run("consume resume ann; wait lag app = 0 --within 60s");
    for lines in [
        "consume pause ann; consume kill ann",
        "consume jobs --group app --name ann; consume slow ann 1/s; consume stop",
        "demo; wait members orders-app > 1 --within 60s; consume pause orders-app-1; produce stop",
    ] {
        host.run(lines);
        assert_eq!((host.state(), host.ongoing_events()), Default::default(), "{lines}");
    }
}

#[test]
fn faults_of_a_consumer_end_with_heal_or_with_the_consumer() {
    check_consumer_faults(Host::simulated());
    check_consumer_faults(Host::live());
}

fn check_every_fault(mut host: Host) {
    // Other values of the same targets, which `undo` has to leave or restore.
    let earlier =
        "link delay 1 2 1ms; disk slow 3 1ms; clock skew 3 +1s; fail EndTxn REQUEST_TIMED_OUT";
    let phrases: Vec<&str> =
        FaultKind::ALL.iter().filter_map(|kind| Some(example(*kind)?.1)).collect();
    for &kind in FaultKind::ALL {
        let Some((line, phrase)) = example(kind) else { continue };
        if kind == FaultKind::ConsumerPaused {
            if matches!(host, Host::Live { .. }) {
                host.run("run");
            }
            host.run(START_CONSUMER);
        }
        let needs_users = parse_line(line).expect("a command").needs_running_clock();
        match host {
            Host::Simulated(_) if needs_users => {
                assert!(!host.execute(line).is_success());
                assert_eq!(host.state(), Default::default(), "a refused `{line}` leaves no fault");
                continue;
            }
            Host::Simulated(_) => {}
            // While time is paused a fault has no consequence that `w` would explain first.
            Host::Live { .. } => host.run(if needs_users { "run" } else { "pause" }),
        }
        host.run(line);
        let faults = host.view(ExplanationSubject::Headline).faults.clone();
        assert_eq!(faults.iter().map(|fault| fault.kind).collect::<Vec<_>>(), [kind], "{line}");
        assert_eq!(host.ongoing_events().len(), 1, "{line}");
        let explanation = host.explain(&ExplanationSubject::Headline, &[phrase]);
        assert_eq!(
            phrases.iter().filter(|other| explanation.contains(**other)).count(),
            1,
            "{explanation}"
        );
        host.run("undo");
        assert_eq!((host.state(), host.ongoing_events()), Default::default(), "{line}");

        host.run(earlier);
        let before = host.state();
        host.run(line);
        assert_ne!(host.state(), before, "{line}");
        host.run("undo");
        assert_eq!(host.state(), before, "{line}");

        // The command beside each fault ends that fault alone.
        host.run(line);
        while let [first, rest @ ..] = &host.view(ExplanationSubject::Headline).faults[..] {
            host.run(&first.undo);
            assert_eq!(host.state().0.len(), rest.len(), "{}", first.undo);
        }
        assert_eq!((host.state(), host.ongoing_events()), Default::default(), "{line}");
    }
}

fn check_every_ending(mut host: Host) {
    host.run("topic create orders --assignment 1:2:3");
    eventually("the topic in the console", || {
        (host.view(ExplanationSubject::Headline).rows.total > 0).then_some(())
    });
    for (lines, text, phrases, untrue) in ENDINGS {
        host.run("wait isr orders-0 = 1,2,3 --within 60s");
        host.run(lines);
        host.run("wait isr orders-0 = 1,3 --within 60s");
        if matches!(host, Host::Simulated(_)) {
            host.run("run 2s");
        }
        let explanation = host.explain(&ExplanationSubject::Broker(BrokerId(2)), phrases);
        assert!(!explanation.contains(untrue), "{lines}: {explanation}");
        let (faults, _) = host.state();
        assert_eq!(faults[0], text);
        assert_eq!(host.ongoing_events().len(), faults.len(), "{lines}");
        // No command has ended a broker that has crashed, and nothing restores a wiped disk.
        host.run(match lines {
            "wipe 2" => "start 2",
            _ if faults.len() == 2 => "undo; start 2",
            _ => "undo",
        });
        assert_eq!((host.state(), host.ongoing_events()), Default::default(), "{lines}");
    }
}

#[test]
fn every_fault_of_a_simulated_cluster() {
    check_every_fault(Host::simulated());
    check_every_ending(Host::simulated());
}

#[test]
fn every_fault_of_a_live_cluster() {
    check_every_fault(Host::live());
    check_every_ending(Host::live());
}

#[test]
fn undo_respects_the_commands_after_a_fault() {
    for (lines, expected) in [
        ("link delay 1 2 20ms; link delay 1 2 50ms; undo", &["link 1 ⇄ 2 +20ms"][..]),
        ("link delay 1 2 20ms; link delay 1 2 50ms; undo; undo", &[]),
        ("link cut 1 to 2; link cut 1 2,3; undo", &["link 1 → 2 cut"]),
        ("link cut 1 2; link cut 1 2; undo", &["link 1 ⇄ 2 cut"]),
        ("clock skew 1 +5s; clock skew 1 +0s; undo", &["clock of 1 +5 s"]),
        ("disk slow 3 1ms; link delay 1 2 20ms; link delay 1 2 50ms; link heal 2 1; undo", &[]),
        (
            "disk slow 3 1ms; fail Fetch NOT_LEADER_OR_FOLLOWER --for 1s; run 2s; undo",
            &["disk of 3 +1 ms"],
        ),
        ("disk slow 3 1ms; kill 2; restart 2; undo", &[]),
        ("kill 1,2; start 1; undo", &[]),
        ("disk full 2; wipe 2; start 2", &[]),
        ("disk slow 2 20ms; wipe 2; start 2", &[]),
        ("broker add; clock skew 4 +1s; link delay 1 4 1ms; broker remove 4", &[]),
    ] {
        let mut host = Host::simulated();
        host.run(lines);
        assert_eq!(host.state().0, expected, "{lines}");
    }
}

#[test]
fn a_fault_with_a_counter_is_one_event() {
    for line in [
        "link hold 1 to 2",
        "drop next response of Fetch --count 20",
        "fail Produce NOT_ENOUGH_REPLICAS --count 20",
    ] {
        let mut host = Host::simulated();
        host.run(&format!(
            "topic create orders --partitions 3; produce orders --rate 50/s; {line}; run 3s"
        ));
        let view = host.view(ExplanationSubject::Headline);
        assert_eq!(
            view.timeline
                .events
                .iter()
                .filter(|event| event.kind == TimelineEventKind::LinkLossy)
                .count(),
            1,
            "{line}"
        );
    }
}

#[test]
fn a_restart_within_the_session_is_not_explained_as_a_timeout() {
    let mut host = Host::simulated();
    host.run("topic create orders --partitions 3");
    let follower = if host.execute("expect controller = 2").is_success() { 3 } else { 2 };
    host.run(&format!("kill {follower}; start {follower}; run 2s"));
    let explanation =
        host.explain(&ExplanationSubject::Broker(BrokerId(follower)), &["was killed"]);
    assert!(!explanation.contains("heartbeat"), "{explanation}");
}

#[test]
fn rules_for_messages_have_a_limit() {
    let mut timeline = SimTimeline::new(SimRun::interactive(1, 1));
    let mut execute = |line| timeline.execute(parse_line(line).expect("a command")).is_success();
    assert_eq!((0..1_001).take_while(|_| execute("drop next request of EndTxn")).count(), 1_000);
    assert!(execute("heal"));
    assert!(execute("drop next request of EndTxn"));
}
