//! The three measurements of health: each finding appears, outlasts the writes, and ends with the
//! repair. Routine work causes none of them.

use super::consoles::ObservedSimulation;
use kafkarium_base::config::Timing;
use kafkarium_command::racks::Racks;
use kafkarium_command::{Reply, parse_line};
use kafkarium_sim::run::SimRun;
use kafkarium_sim::run::timeline::SimTimeline;
use kafkarium_sim::world::NodeCounts;
use kafkarium_view::assessment::{Finding, FindingLevel, assess, check_readiness};

/// `orders-0` is on the two brokers that are not the controller, and `billing` keeps up with it.
const TOPIC: &str = "topic create orders --assignment 2:3 --set min.insync.replicas=1";
const LOAD: &str = "produce orders --rate 4/s";
const READER: &str = "consume orders --group billing --session-timeout 20m --name";

/// A problem that lasts until its repair.
#[derive(Clone, Copy)]
struct Story {
    /// The commands before the fault. `READER` stands for the start of a consumer.
    setup: &'static str,
    fault: &'static str,
    /// The commands that run every five seconds until the repair.
    repeated: &'static str,
    repair: &'static str,
    /// The kind of the finding once the writes have stopped, and a part of its sentences.
    finding: (&'static str, &'static str),
    /// Whether an attached console can measure it.
    is_seen_attached: bool,
    /// Whether `status` and `/readyz` fail.
    degrades: bool,
}

const STUCK: Story = Story {
    setup: "LOAD\nREADER worker",
    fault: "consume pause worker",
    repeated: "",
    repair: "consume resume worker",
    finding: ("group_stuck", "billing has committed nothing in orders-0"),
    is_seen_attached: true,
    degrades: false,
};
const REBALANCE_LOOP: Story = Story {
    fault: "fail OffsetCommit COORDINATOR_LOAD_IN_PROGRESS --for 1h",
    repeated: "evict billing",
    repair: "heal",
    finding: ("group_stuck", "billing has committed nothing"),
    ..STUCK
};
const TRANSACTION: Story = Story {
    setup: "LOAD\nREADER worker --read-committed",
    fault: "produce orders --open-transaction payments --transaction-timeout 10m",
    repair: "transaction abort payments",
    finding: ("open_transaction", "payments"),
    ..STUCK
};
const LINK: Story = Story {
    setup: "produce orders --count 3",
    fault: "link cut 2 3",
    repeated: "",
    repair: "heal",
    finding: ("diagnosed", "delivers nothing"),
    is_seen_attached: false,
    degrades: true,
};

const STORIES: &[Story] = &[
    STUCK,
    Story { setup: "LOAD\nREADER worker --protocol consumer", repeated: "", ..REBALANCE_LOOP },
    // It reads uncommitted records, so the transaction is no excuse.
    Story {
        fault: "consume pause worker
            produce orders --open-transaction payments --transaction-timeout 10m",
        is_seen_attached: false,
        ..STUCK
    },
    // The coordinator moves again and again.
    Story { repeated: "restart coordinator of billing", is_seen_attached: false, ..STUCK },
    // The rebalance waits a minute for the paused member. The owner has changed once before, so
    // the next one does not restart the wait.
    Story {
        fault: "fail OffsetCommit COORDINATOR_LOAD_IN_PROGRESS --for 1h\nRUN\nevict billing\nRUN
            consume pause worker\nREADER second",
        repair: "heal",
        ..STUCK
    },
    REBALANCE_LOOP,
    Story { setup: "LOAD\nREADER worker --protocol consumer", ..REBALANCE_LOOP },
    // It has never committed, and no record arrives while it runs.
    Story {
        setup: "produce orders --count 50",
        fault: "fail OffsetCommit COORDINATOR_LOAD_IN_PROGRESS --for 1h\nREADER worker\nRUN",
        is_seen_attached: false,
        ..REBALANCE_LOOP
    },
    TRANSACTION,
    // By its coordinator's clock, it begins in an hour.
    Story {
        setup: "LOAD\nclock skew 1 +1h\nclock skew 2 +1h\nclock skew 3 +1h",
        is_seen_attached: false,
        ..TRANSACTION
    },
    // An unclean election loses its marker.
    Story {
        setup: "produce orders --open-transaction payments",
        fault: "stop 3\ntransaction abort payments\nRUN\nkill 2\nstart 3\nRUN
            elect unclean orders-0\nstart 2\nRUN\nLOAD",
        repair: "transaction abort --partition orders-0 --start-offset 0",
        finding: ("open_transaction", "--partition orders-0 --start-offset 0"),
        is_seen_attached: false,
        ..TRANSACTION
    },
    LINK,
    Story { fault: "link cut 2 to 3", ..LINK },
    Story { fault: "link hold 3 to 2", ..LINK },
    // Only an idle internal topic is replicated over it.
    Story {
        setup: "READER worker\nRUN\nconsume stop worker\ntopic delete orders",
        degrades: false,
        ..LINK
    },
];

/// Executes commands, with the words that stand for longer ones. `RUN` lets three seconds pass.
pub(super) fn execute(simulation: &mut ObservedSimulation, lines: &str) {
    for line in lines.lines().map(str::trim) {
        match line {
            "RUN" => simulation.run_for(3_000),
            "LOAD" => simulation.execute(LOAD),
            line => simulation.execute(&line.replace("READER", READER)),
        }
    }
}

pub(super) fn cluster_after(setup: &str) -> ObservedSimulation {
    let counts = NodeCounts { brokers: 3, dedicated_controllers: 0 };
    let run =
        SimRun::interactive_with_config(7, counts, Timing::Lab, &Racks::default(), |cluster| {
            cluster.offsets_topic_num_partitions = 3;
            cluster.transaction_topic_num_partitions = 1;
        });
    let mut simulation = ObservedSimulation::new(7, true);
    simulation.timeline = SimTimeline::with_observer(run);

    execute(&mut simulation, &format!("RUN\nexpect controller = 1\n{TOPIC}\n{setup}\nRUN\nRUN"));
    simulation
}

/// The findings of the cluster's own console and of the attached one, without missing evidence.
pub(super) fn findings(simulation: &mut ObservedSimulation) -> [Vec<Finding>; 2] {
    let hosted = simulation.timeline.diagnosis_report().expect("it has an observer").findings;
    [hosted, assess(&simulation.attached_view())].map(|mut findings| {
        findings.retain(|finding| finding.level() != FindingLevel::Unknown);
        findings
    })
}

pub(super) fn describe(findings: &[Finding]) -> String {
    let describe = |one: &Finding| format!("{}: {}\n", one.kind(), one.sentences().join(" "));
    findings.iter().map(describe).collect()
}

fn health(simulation: &mut ObservedSimulation) -> String {
    match simulation.timeline.execute(parse_line("status").expect("it is a command")) {
        Reply::Done { data, .. } => data["health"].as_str().expect("a word").to_owned(),
        failed => panic!("{failed:?}"),
    }
}

impl Story {
    /// Lets a multiple of five seconds pass, and checks the findings after each.
    fn run_for(self, simulation: &mut ObservedSimulation, seconds: u64, check: impl Fn(&str)) {
        for _ in 0..seconds / 5 {
            execute(simulation, self.repeated);
            if self.is_seen_attached {
                simulation.run_for(5_000);
            } else {
                simulation.timeline.run_to_time(simulation.timeline.now().plus_millis(5_000));
            }
            let shown = findings(simulation);
            shown[..=usize::from(self.is_seen_attached)]
                .iter()
                .for_each(|one| check(&describe(one)));
        }
    }

    fn play(self) {
        let name = format!("{}, then {} and {}", self.setup, self.fault, self.repeated);
        let (kind, text) = self.finding;
        let mut simulation = cluster_after(self.setup);

        // While records arrive, the finding about a group can be that its lag grows.
        let is_reported = |shown: &str| {
            let is_lag = kind == "group_stuck" && shown.contains("group_lag: billing");
            assert!(shown.contains(kind) || is_lag, "{name}: {shown}");
        };
        execute(&mut simulation, self.fault);
        self.run_for(&mut simulation, 20, |_| {});
        self.run_for(&mut simulation, 5, is_reported);

        // Not every story has a load.
        simulation.timeline.execute(parse_line("produce stop").expect("it is a command"));
        self.run_for(&mut simulation, 55, is_reported);
        self.run_for(&mut simulation, 5, |shown| {
            let is_expected = |line: &str| line.starts_with(kind) && line.contains(text);
            assert!(shown.lines().any(is_expected), "{name}: {shown}");
        });

        let [hosted, _] = findings(&mut simulation);
        let blames_group = hosted.iter().any(|finding| finding.kind().starts_with("group_"));
        assert_eq!(blames_group, kind == "group_stuck", "{name}: {}", describe(&hosted));
        assert_eq!(check_readiness(&hosted).is_err(), self.degrades, "{name}");
        assert_eq!(health(&mut simulation) == "degraded", self.degrades, "{name}");

        execute(&mut simulation, self.repair);
        simulation.run_for(8_000);
        for shown in &findings(&mut simulation)[..=usize::from(self.is_seen_attached)] {
            let shown = describe(shown);
            assert!(!shown.contains(text) && !shown.contains("group_"), "{name}: {shown}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_finding_appears_outlasts_the_writes_and_ends_with_the_repair() {
    std::thread::scope(|scope| {
        for story in STORIES {
            scope.spawn(|| story.play());
        }
    });
}

#[test]
#[ignore = "slow"]
fn routine_work_is_no_finding_of_a_group_a_transaction_or_a_link() {
    let short_transaction = "produce orders --open-transaction payments\nRUN
        transaction abort payments\n";
    let routines = [
        ("LOAD\nREADER a", "READER b\nRUN\nREADER c\nRUN\nconsume stop b\nRUN\nconsume stop c"),
        ("LOAD\nREADER a", "restart 2\nRUN\nkill 3\nRUN\nstart 3\nRUN\nrestart 1"),
        ("produce orders --count 200", "READER a --rate 5/s\nREADER b\nREADER c\nREADER d"),
        ("LOAD\nREADER a --read-committed", &short_transaction.repeat(5)),
        // The only offset that is deleted before the group has committed it may be a marker.
        (
            "produce orders --count 11\ngroup reset billing orders --to 10 --execute",
            "topic empty orders",
        ),
    ];

    for (setup, work) in routines {
        let mut simulation = cluster_after(setup);
        for line in work.lines().chain(["RUN"; 4]) {
            execute(&mut simulation, line);
            for shown in findings(&mut simulation).map(|findings| describe(&findings)) {
                let words = ["group_", "open_transaction", "delivers nothing"];
                assert!(!words.iter().any(|word| shown.contains(word)), "{work}: {shown}");
            }
        }
    }
}

#[test]
#[ignore = "slow"]
fn clients_that_do_not_reach_a_broker_degrade_the_status() {
    let mut simulation = cluster_after("LOAD");
    assert_eq!(health(&mut simulation), "healthy");
    execute(&mut simulation, "link cut 2 clients\nRUN");
    assert_eq!(health(&mut simulation), "degraded");
}

#[test]
#[ignore = "slow"]
fn advice_fits_the_cluster() {
    let headline = |simulation: &mut ObservedSimulation| simulation.answers()[0].headline.clone();

    // Broker 3 has led the partition, but is not its preferred replica.
    let mut simulation = cluster_after("");
    for (broker, is_advised) in [(2, true), (3, false)] {
        execute(&mut simulation, &format!("stop {broker}\nRUN\nstart {broker}\nRUN"));
        let shown = headline(&mut simulation);
        assert_eq!(shown.contains("only follows"), is_advised, "{shown}");
    }

    let mut simulation = cluster_after("produce orders --count 20");
    execute(
        &mut simulation,
        "group reset billing orders --to 10 --execute\ntopic empty orders\nRUN",
    );
    let deleted = headline(&mut simulation);
    assert!(deleted.contains("deleted 10 of its") && !deleted.contains("etention"), "{deleted}");

    let simulation = cluster_after(
        "produce orders --count 20\nfail OffsetCommit COORDINATOR_LOAD_IN_PROGRESS --for 1h
        READER worker\nRUN\nRUN",
    );
    let why = simulation.timeline.diagnosis_report().expect("it has an observer").describe();
    assert!(why.contains("`run 2m`") && !why.contains("--for"), "{why}");
}
