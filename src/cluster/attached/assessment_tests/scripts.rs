//! Series of faults that reach every kind of finding, and show every planted bug.

use super::console::AttachedConsole;
use super::planted_bugs::{OF_ANY_CONSOLE, OF_CLIENTS, OF_FAILOVER, OF_LINKS, SILENT_CLIENT_LINKS};
use kafkarium_base::config::Timing;
use kafkarium_command::racks::Racks;
use kafkarium_sim::assessment::{
    AssessedConsole, ConsoleAssessment, HostedConsole, PlantedConsoleBug,
};
use kafkarium_sim::run::plan_file::FaultPlanFile;
use kafkarium_sim::run::{SimOptions, SimRun};
use kafkarium_sim::world::{NodeCounts, World};
use kafkarium_tui::scene::scene_log_cells;
use std::collections::BTreeSet;

/// Commands for a cluster of three brokers, and the kinds of findings that they have to cause.
struct Script {
    dedicated_controllers: u8,
    /// Each step has its commands, one on a line, and the seconds until the next step. One after
    /// `?` is only previewed.
    steps: &'static [(&'static str, u64)],
    reaches: &'static [&'static str],
}

/// A zombie leader dies, and then the other replicas and the quorum fail too.
const FAILOVER: Script = Script {
    dedicated_controllers: 3,
    steps: &[
        (
            "topic create orders --assignment 1:2:3 --set min.insync.replicas=2
            produce orders --rate 10/s --acks 1
            consume orders --group billing --name worker",
            2,
        ),
        ("link cut 1 2,3,101,102,103", 7),
        ("kill 1 101\nlink heal 1 2,3,101,102,103", 6),
        ("? kill 3\n? stop 2\n? kill 102\nkill 3", 7),
        ("? kill 2 102\nkill 2 102", 6),
        ("? start 1", 0),
        ("heal", 3),
    ],
    reaches: &[
        "diagnosed",
        "no_broker",
        "no_controller",
        "no_coordinator",
        "no_leader",
        "no_spare_voter",
        "node_down",
        "not_serving",
        "records_lost",
        "stale_leader",
        "stalled",
        "under_replicated",
        "unreadable_records",
    ],
};

/// Clients stop, hang and are throttled, while a group's records are lost in an unclean election.
const CLIENTS: Script = Script {
    dedicated_controllers: 1,
    steps: &[
        (
            "topic create orders --assignment 1
            topic create payments --assignment 2:3 --set min.insync.replicas=1
            topic create returns --assignment 1
            produce returns --rate 2/s
            produce orders --rate 10/s
            produce orders --open-transaction checkout
            consume orders --group billing --name left
            consume returns --group shipping --name stuck
            consume orders --group audit --name slow --rate 1/m
            consume orders --group reports --name limited
            consume payments --group books --name books
            stop 3",
            2,
        ),
        ("produce payments --count 20\nquota set consumer_byte_rate=100 --client limited", 2),
        ("consume stop left\nconsume stop books\nconsume slow stuck 1/m", 1),
        ("kill 2\nstart 3", 4),
        ("elect unclean payments-0\nstart 2", 14),
    ],
    reaches: &[
        "bottleneck",
        "commit_beyond_log_end",
        "commit_interval_unknown",
        "group_lag",
        "group_stuck",
        "open_transaction",
        "throttled",
        "unclean_election",
    ],
};

/// A follower is cut off from its leader during a reassignment, and a disk is damaged.
const LINKS: Script = Script {
    dedicated_controllers: 1,
    steps: &[
        (
            "topic create orders --assignment 1:2
            topic create archive --assignment 2
            topic create clicks --assignment 2:3 --set min.insync.replicas=1
            produce archive --count 5
            produce orders --rate 10/s
            produce clicks --rate 10/s
            stop 3",
            1,
        ),
        ("link delay 2 3 300ms\nstart 3", 2),
        ("link cut 1 3\nreassign start orders-0 --to 1,3\ndisk corrupt 2 --partition archive-0", 1),
        ("consume archive --group billing --name worker", 6),
    ],
    reaches: &["catching_up", "disk_loss", "reassigning"],
};

/// The two voters that are left have a round trip that is longer than the timeout of their
/// requests.
const SLOW_QUORUM: Script = Script {
    dedicated_controllers: 0,
    steps: &[
        (
            "topic create orders --assignment 3:2:1\nproduce orders --rate 10/s\nexpect controller = 1\nlink delay 1 2 200ms",
            3,
        ),
        ("? kill 3\nkill 3", 6),
    ],
    reaches: &["controller_cannot_commit"],
};

/// The rule's tolerance for an attached console is long, so one fault lasts for all of it.
const ATTACHED: Script = Script {
    dedicated_controllers: 1,
    steps: &[
        (
            "topic create orders --assignment 1:2:3\nproduce orders --rate 2/s\nconsume orders --group billing --name worker",
            4,
        ),
        ("kill 1", 40),
        ("kill 2 3", 10),
    ],
    reaches: &["no_response", "not_observed"],
};

/// Runs a script. The console has to pass, and has to fail with each of the bugs.
fn play<C: AssessedConsole>(
    script: &Script,
    attach: fn(&mut World) -> C,
    bugs: &[&[PlantedConsoleBug]],
) {
    let counts = NodeCounts { brokers: 3, dedicated_controllers: script.dedicated_controllers };
    let run =
        SimRun::interactive_with_config(7, counts, Timing::Lab, &Racks::default(), |cluster| {
            cluster.offsets_topic_num_partitions = 2;
            cluster.transaction_topic_num_partitions = 1;
        });
    let mut assessment = ConsoleAssessment::new(run, attach, scene_log_cells);
    assessment.plant(bugs.concat());

    assessment.run_for(1_000);
    for (commands, seconds) in script.steps {
        // The cluster is at its worst before it heals.
        if *commands == "heal" {
            assessment.try_remedies();
        }
        for line in commands.lines().map(str::trim) {
            match line.strip_prefix("? ") {
                Some(previewed) => assessment.try_preview(previewed),
                None => assessment.execute(line),
            }
        }
        assessment.run_for(seconds * 1_000);
    }
    assessment.require_lost_records();

    let missed: Vec<&str> = assessment.missed_bugs().iter().map(|bug| bug.name).collect();
    let report = assessment.into_report();
    let unreached: Vec<_> =
        script.reaches.iter().filter(|kind| !report.counts.contains_key(*kind)).collect();
    let violation = report.failure.map(|failure| failure.violation.to_string()).unwrap_or_default();
    assert!(
        missed.is_empty() && unreached.is_empty() && violation.is_empty(),
        "missed bugs: {missed:?}\nfindings that were not reached: {unreached:?}\n{violation}"
    );
}

#[test]
#[ignore = "slow"]
fn a_failover_is_shown_truly_and_its_planted_bugs_are_found() {
    play(&FAILOVER, HostedConsole::new, &[OF_ANY_CONSOLE, OF_FAILOVER]);
}

#[test]
#[ignore = "slow"]
fn problems_of_clients_are_shown_truly_and_their_planted_bugs_are_found() {
    play(&CLIENTS, HostedConsole::new, &[OF_CLIENTS]);
}

#[test]
#[ignore = "slow"]
fn faults_of_links_and_disks_are_shown_truly_and_their_planted_bugs_are_found() {
    play(&LINKS, HostedConsole::new, &[OF_LINKS]);
}

#[test]
#[ignore = "slow"]
fn an_election_that_is_not_committed_is_not_shown() {
    play(&SLOW_QUORUM, HostedConsole::new, &[]);
}

#[test]
#[ignore = "slow"]
fn an_attached_console_shows_an_outage_truly_and_its_planted_bugs_are_found() {
    play(&ATTACHED, |_| AttachedConsole::new(), &[OF_ANY_CONSOLE]);
}

/// Only the producers of a seed show that they wait, so this is a plan and not a script.
#[test]
#[ignore = "slow"]
fn a_leader_that_clients_do_not_reach_needs_a_finding() {
    let cuts = [1, 2, 3].map(|broker| format!("1.000000 link cut clients to {broker}\n")).concat();
    let plan = FaultPlanFile::parse(&format!("seed 5\nbrokers 3\ndedicated-controllers 1\n{cuts}"))
        .expect("the plan is valid");
    let mut assessment = ConsoleAssessment::new(plan.to_run(), HostedConsole::new, scene_log_cells);
    assessment.plant([SILENT_CLIENT_LINKS]);

    assessment.run_for(9_000);
    assert!(assessment.missed_bugs().is_empty());
}

/// Only a bug in the brokers can cause the finding that a rule is broken.
#[test]
#[ignore = "slow"]
fn a_rule_that_a_broker_breaks_is_a_finding() {
    let plan = FaultPlanFile::parse("seed 1\nbrokers 3\nmutant follower-high-watermark-beyond-end");
    let options = SimOptions {
        mutant: plan.expect("the plan is valid").options.mutant,
        ..SimOptions::for_seed(1)
    };
    let mut assessment =
        ConsoleAssessment::new(SimRun::new(options, None), HostedConsole::new, scene_log_cells);
    assessment.run_for(4_000);
    assert!(assessment.into_report().counts.contains_key("rule_broken"));
}

#[test]
fn every_kind_of_finding_is_reached_by_a_test() {
    let source = include_str!("../../../interface/view/assessment/finding.rs");
    let (_, rest) = source.split_once("pub fn kind(").expect("the function that names the kinds");
    let (arms, _) = rest.split_once("\n    }").expect("its end");
    let kinds: BTreeSet<&str> = arms.split('"').skip(1).step_by(2).collect();

    let reached = [FAILOVER, CLIENTS, LINKS, SLOW_QUORUM, ATTACHED]
        .into_iter()
        .flat_map(|script| script.reaches)
        .copied();
    let with_own_tests = ["rule_broken", "broker_silent", "connecting"];
    assert_eq!(kinds, reached.chain(with_own_tests).collect());
}
