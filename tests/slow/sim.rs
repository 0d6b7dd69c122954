//! The simulator: a seed repeats its run to the byte, and the rules hold under faults that really
//! happened.

use crate::support::cli;
use crate::support::{has_full_sweeps, sample};
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::Instant;
use kafkarium_command::parse_line;
use kafkarium_player::{LessonHost, LessonMismatch, LessonPlayer, initial_timeline};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_sim::faults::SimFault;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::plan_file::FaultPlanFile;
use kafkarium_sim::run::timeline::SimTimeline;
use kafkarium_sim::run::{ASSERTION_RULE, SimOptions, SimPhase, SimRun, run_seed};
use kafkarium_sim::world::ScheduledSimEvent;
use std::sync::Arc;

/// Planted bugs, each with a seed that shows it and the rule that it breaks there.
const MUTANTS: [(Mutant, u64, &str); 3] = [
    (Mutant::AckBeforeIsr, 1, "NoCommittedRecordLost"),
    (Mutant::ProgressWiped, 1, "Liveness"),
    (Mutant::NoPreVote, 2, "NoDisruptiveCandidate"),
];

fn options(seed: u64) -> SimOptions {
    SimOptions::for_seed(seed)
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    let options = |seed| SimOptions { seconds: (!has_full_sweeps()).then_some(3), ..options(seed) };
    let first = run_seed(options(7));
    let second = run_seed(options(7));
    assert_eq!((first.hash, first.trace_lines), (second.hash, second.trace_lines));
    assert_ne!(first.hash, run_seed(options(8)).hash);
}

#[test]
fn the_summary_has_a_line_for_each_failed_seed_above_their_list() {
    let home = tempfile::tempdir().expect("a folder");
    let args = ["sim", "--seed", "1", "--seeds", "2", "--mutant", "ack-before-isr"];
    let output = cli::run(home.path(), &args).stdout;

    let lines: Vec<&str> = output.lines().collect();
    let [.., first, second, list] = lines[..] else { panic!("{output}") };
    assert!(first.starts_with("seed 1 breaks NoCommittedRecordLost: "), "{output}");
    assert!(second.starts_with("seed 2 breaks NoCommittedRecordLost: "), "{output}");
    assert_eq!(
        list,
        r#"2 seeds failed: [(1, "NoCommittedRecordLost"), (2, "NoCommittedRecordLost")]"#
    );
}

#[test]
fn the_codec_changes_nothing() {
    let with = run_seed(SimOptions { uses_codec: true, ..options(8) });
    assert!(with.failure.is_none(), "kafkarium sim --seed 8 --codec");
    assert_eq!(with.hash, run_seed(options(8)).hash);
}

#[test]
fn a_plan_that_was_written_gives_the_run_of_its_seed() {
    for seed in 11..13 {
        let options =
            SimOptions { seconds: Some(seed - 8), has_transfers: seed % 2 == 0, ..options(seed) };
        let file = FaultPlanFile::from_seed(options);
        let read = FaultPlanFile::parse(&file.to_text()).expect("what was written can be read");
        assert_eq!(read.to_run().run_and_report().hash, run_seed(options).hash, "seed {seed}");
    }
}

#[test]
fn the_plan_and_the_lesson_of_an_idle_seed_give_its_run() {
    let options = SimOptions { is_idle: true, brokers: Some(1), ..options(5) };
    let report = run_seed(options);
    assert!(report.failure.is_none(), "{:?}", report.failure);
    assert!(!report.plan.faults.is_empty() && report.counts["single records"] > 0);

    let text = FaultPlanFile::from_seed(options).to_text();
    let read = FaultPlanFile::parse(&text).expect("what was written can be read");
    assert_eq!(read.to_run().run_and_report().hash, report.hash);
    assert_eq!(play_emitted_lesson(options), None);
}

#[test]
fn options_that_do_not_fit_the_family_of_seeds_are_refused() {
    let home = tempfile::tempdir().expect("a folder");
    for (args, reason) in [
        (&["sim", "--idle", "--seconds", "5"][..], "an idle run has no load"),
        (&["replay", "1", "--mutant", "join-without-fetch", "--shares"], "an idle run has no load"),
        (&["sim", "--idle", "--assess"], "--assess needs seeds with a load"),
        (&["sim", "--brokers", "2"], "3 to 9 brokers, or from 1 with --idle"),
    ] {
        let ended = cli::run(home.path(), args);
        assert!(ended.code == Some(2) && ended.stderr.contains(reason), "{args:?}: {ended:?}");
    }
}

/// The result of `play --check` for the lesson that `sim --emit-lesson` writes.
fn play_emitted_lesson(options: SimOptions) -> Option<LessonMismatch> {
    let file = FaultPlanFile::from_seed(options);
    let ended = file.to_run().run_and_report();
    let text = file.to_lesson(&ended);
    let lesson = kafkarium_player::parse_lesson("seed.md", &text)
        .unwrap_or_else(|error| panic!("{error}\n{text}"));
    let mut host = initial_timeline(&lesson);
    let mut player = LessonPlayer::new(Arc::new(lesson));
    let mismatch = std::iter::from_fn(|| player.play_next(&mut host)).find_map(Result::err);
    // It stops where the rule was broken, or at the end of the run.
    assert_eq!(host.elapsed().as_millis(), u128::from(ended.virtual_ms), "{options:?}");
    mismatch
}

#[test]
fn the_lesson_of_a_seed_replays_its_run_and_reports_the_violation() {
    assert_eq!(play_emitted_lesson(SimOptions { seconds: Some(3), ..options(7) }), None);
    for (mutant, seed, rule) in sample(MUTANTS, 3) {
        let mismatch = play_emitted_lesson(SimOptions { mutant: Some(mutant), ..options(seed) })
            .expect("a rule is broken");
        assert!(mismatch.actual.starts_with(rule), "{mismatch}");
        assert_eq!(mismatch.seed, Some(seed));
    }
}

#[test]
fn a_plan_loses_records_only_with_may_lose_records() {
    let plan = "seed 7\nbrokers 3\nseconds 6\n\
        4.000000 powerloss 1\n4.000000 powerloss 2\n4.000000 powerloss 3\n\
        4.100000 start 1\n4.200000 start 2\n4.300000 start 3\n";
    let ended = |plan: &str| FaultPlanFile::parse(plan).expect("a plan").to_run().run_and_report();
    let careful = ended(plan);
    assert!(
        careful.failure.is_none() && careful.counts["faults refused"] > 0,
        "{:?}",
        careful.counts
    );
    let careless = ended(&format!("may-lose-records\n{plan}"));
    assert!(careless.failure.is_none(), "{:?}", careless.failure);
    assert_eq!((careless.counts["power losses"], careless.counts.get("faults refused")), (3, None));
    assert!(careless.ledger.expect("clients write").counts.lost > 0);
}

#[test]
fn an_assertion_of_the_engine_ends_its_line_of_history_before_it() {
    let at = |ms| Instant::from_millis(ms);
    let mut run = SimRun::interactive(3, 3);
    // There is no such broker.
    run.world
        .schedule(at(3_000), ScheduledSimEvent::Fault(Arc::new(SimFault::Resume(BrokerId(9)))));
    let mut timeline = SimTimeline::with_observer(run);
    let execute = |timeline: &mut SimTimeline, line| {
        timeline.execute(parse_line(line).expect("a command")).is_success()
    };
    assert!(execute(&mut timeline, "topic create orders --partitions 1 --replicas 3"));
    timeline.run_to_time(at(9_000));
    let broken = timeline.first_violation().expect("the panic is noted").clone();
    assert_eq!((broken.violation.rule, broken.step), (ASSERTION_RULE, timeline.step_count() + 1));
    assert!(
        timeline.phase() == SimPhase::Done
            && timeline.now() < at(3_000)
            && !timeline.is_in_the_past()
    );
    let steps = timeline.step_count();
    let hash = timeline.world().trace.hash();
    timeline.go_to_time(at(1_000));
    timeline.run_to_time(at(9_000));
    assert_eq!((timeline.step_count(), timeline.world().trace.hash()), (steps, hash));
    assert!(execute(&mut timeline, "expect leader orders-0 != none"), "it can be asked");
    assert!(
        !execute(&mut timeline, "wait alive = 1 --within 5s"),
        "a command gets as far as the assertion"
    );
    assert_eq!((timeline.step_count(), timeline.now() < at(3_000)), (steps, true));
}

#[test]
fn a_failed_rewind_to_a_violation_changes_nothing() {
    let options = SimOptions { seconds: Some(1), ..options(7) };
    let mut stage = InteractiveSim::new_paused(SimRun::new(options, None), 7);
    let mut execute = |line| stage.execute(parse_line(line).expect("a command")).is_success();
    assert!(execute("run 500ms") && !execute("rewind --violation"));
    assert!(
        !stage.timeline().is_in_the_past() && stage.timeline().now() <= Instant::from_millis(501)
    );
    assert!(stage.execute(parse_line("kill 3").expect("a command")).is_success());
    assert_eq!(stage.timeline().branch_count(), 0);
}

/// Executes lines on a new cluster of three brokers. Each has to succeed, and no rule may break.
fn play_lines(seed: u64, lines: &str) {
    let mut sim = InteractiveSim::new_paused(SimRun::interactive(seed, 3), seed);
    for line in lines.lines().map(str::trim) {
        let reply = sim.execute(parse_line(line).expect("a command"));
        assert!(reply.is_success(), "seed {seed}, `{line}`: {reply:?}");
    }

    let violation = sim.timeline().first_violation();
    assert!(violation.is_none(), "seed {seed}: {violation:?}");
}

#[test]
fn a_reader_returns_after_a_restart_of_all_nodes_although_it_knows_a_removed_broker() {
    let lines = "topic create orders --partitions 3 --replicas 3
        consume orders --group billing --protocol consumer --name reader
        broker add
        run 4s
        restart coordinator of billing
        run 12s
        broker remove 4
        run 15s
        stop nodes
        run 15s
        start nodes
        run 30s
        expect members billing = 1";
    for seed in sample(6..=25, 20) {
        play_lines(seed, lines);
    }
}

#[test]
fn a_power_loss_after_a_deletion_of_records_breaks_no_rule() {
    let lines = "topic create orders --partitions 6
        produce orders --rate 60/s --name shop
        run 8s
        topic empty orders
        run 500ms
        powerloss 1 2 3
        run 3s
        heal
        run 3s";
    for seed in sample(1..=6, 6) {
        play_lines(seed, lines);
    }
}

/// So many of the seeds that failed last run here, where nothing is optimised. `.ci/full` has them
/// all.
const RECENT_SEEDS: usize = 2;

#[test]
fn no_seed_that_failed_lately_fails_again() {
    let path = std::path::PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/seeds.txt");
    let text = std::fs::read_to_string(path).expect("tests/seeds.txt can be read");
    let seeds = text.lines().filter(|line| !line.starts_with('#') && !line.trim().is_empty());
    for line in seeds.rev().take(RECENT_SEEDS) {
        let (seed, description) = line.split_once(": ").expect("a seed and its description");
        let report = run_seed(parse_seed_line(seed));
        assert!(
            report.failure.is_none(),
            "kafkarium sim --seed {seed} ({description}) fails again: {:?}",
            report.failure
        );
    }
}

/// What seeds draw changes; a plan keeps the faults that it took. `.ci/simulator` runs all plans.
#[test]
fn a_plan_that_failed_passes() {
    let plan = FaultPlanFile::parse(include_str!("../plans/79000214.plan")).expect("a plan");
    let report = plan.to_run().run_and_report();
    assert!(report.failure.is_none(), "{:?}", report.failure);
}

#[test]
fn without_its_fix_a_plan_fails_again() {
    let voter = include_str!("../plans/79000214.plan");
    let wiped = include_str!("../plans/10000005.plan");
    for (plan, mutant, rule) in [
        (voter, Mutant::LossNotCompared, "MetadataLeaderCompleteness"),
        (wiped, Mutant::WipedReplicaKeepsClaim, "LeaderCandidateCompleteness"),
    ] {
        let mut file = FaultPlanFile::parse(plan).expect("a plan");
        file.options.mutant = Some(mutant);
        let broken = file.to_run().run_and_report().failure.expect("a rule is broken");
        assert_eq!(broken.violation.rule, rule);
    }
}

#[test]
fn without_its_fix_a_raised_minimum_lets_a_leader_commit_too_much() {
    let fixed = parse_seed_line("12 --idle");
    let planted = SimOptions { mutant: Some(Mutant::HighWatermarkIgnoresElr), ..fixed };
    let broken_rules = [fixed, planted].map(|options| {
        let report = SimRun::new(options, None).run_and_report();
        report.failure.map(|failure| failure.violation.rule)
    });
    assert_eq!(broken_rules, [None, Some("LeaderCandidateCompleteness")]);
}

/// A seed, and the other options of `kafkarium sim`.
fn parse_seed_line(seed: &str) -> SimOptions {
    let mut args = seed.split(' ');
    let mut options = options(args.next().and_then(|seed| seed.parse().ok()).expect("a seed"));
    while let Some(option) = args.next() {
        let mut value = || args.next().expect("an option with a value");
        match option {
            "--brokers" => options.brokers = Some(value().parse().expect("a number")),
            "--seconds" => options.seconds = Some(value().parse().expect("a number")),
            "--shares" => options.has_shares = true,
            "--jbod" => options.has_log_dirs = true,
            "--idle" => options.is_idle = true,
            _ => panic!("{option} is not for seeds that are recorded"),
        }
    }
    options
}

/// So many seeds hold the rules at least, and so many at most until everything has happened.
const SEEDS: std::ops::RangeInclusive<u64> = 4..=12;

#[test]
fn the_rules_hold_and_the_faults_really_happened() {
    let brokers = [
        "kills",
        "power losses",
        "suspends",
        "restarts",
        "leader elections",
        "ISR shrinks",
        "truncations",
    ];
    let others =
        ["cuts", "slow disks", "full disks", "failing disks", "torn tails", "logs compacted"];
    let mut missing = sample(brokers.into_iter().chain(others), 4);
    for seed in 1..=*SEEDS.end() {
        let report = run_seed(options(seed));
        if let Some(failure) = report.failure {
            panic!("kafkarium sim --seed {seed} --seeds 1\n{failure}");
        }
        assert!(report.acked > 0, "seed {seed} acknowledged nothing");
        missing.retain(|what| report.counts.get(what).is_none_or(|count| *count == 0));
        if missing.is_empty() && (seed >= *SEEDS.start() || !has_full_sweeps()) {
            break;
        }
    }
    assert!(missing.is_empty(), "these never happened: {missing:?}");
}

/// `.ci/full` holds 300 seeds to `tests/sim_covers.txt`: a fact or a fault that is counted and not
/// in there would never be missed.
#[test]
fn whatever_the_simulator_counts_has_to_happen() {
    let read = |path: &str| {
        std::fs::read_to_string(std::path::PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(path))
            .expect("a file of ours")
    };
    let covers = read("tests/sim_covers.txt");
    let demanded: Vec<&str> = covers.lines().filter(|line| !line.starts_with('#')).collect();
    let tables = [
        ("world/names.rs", "fn event_counter_name("),
        ("faults/mod.rs", "fn summary_label("),
        ("faults/disks.rs", "fn summary_label("),
        ("faults/links.rs", "fn summary_label("),
    ];
    for (file, table) in tables {
        let source = read(&format!("src/cluster/sim/{file}"));
        let (_, after) = source.split_once(table).expect("a table of names");
        let (body, _) = after.split_once("\n}").expect("a function ends");
        let names: Vec<&str> =
            body.lines().filter_map(|line| line.split_once("=> \"")?.1.split('"').next()).collect();
        assert!(names.len() > 3, "{file} has a table of names");
        let missing: Vec<&&str> = names.iter().filter(|name| !demanded.contains(name)).collect();
        assert!(missing.is_empty(), "tests/sim_covers.txt does not demand {missing:?} of {file}");
    }
}
