//! Plants false statements in a console, and expects the rules to find each.

use super::*;
use crate::run::plan_file::FaultPlanFile;
use crate::world::SimProcessState;
use kafkarium_view::{BrokerCatchUpView, DiagnosisCause, PartitionName, StuckGroup};

type PlantedBug = fn(&mut Vec<Finding>, &World);

/// The cluster's own console with a bug in its findings.
struct BuggyConsole(SimObserver, PlantedBug);

impl AssessedConsole for BuggyConsole {
    const IS_HOSTED: bool = true;
    const DELAY_MS: u64 = SimObserver::DELAY_MS;

    fn on_step(&mut self, world: &mut World) {
        self.0.on_step(world);
    }

    fn findings(&mut self, world: &World) -> Vec<Finding> {
        let mut findings = self.0.findings(world);
        (self.1)(&mut findings, world);
        findings
    }
}

/// The brokers stop in turn, so the first one is not eligible.
const ALL_BROKERS_STOP: &str = "1.200000 stop 1\n1.500000 stop 2\n1.800000 stop 3";

/// A run of three brokers and one dedicated controller with these faults.
fn planned(faults: &str) -> SimRun {
    FaultPlanFile::parse(&format!("seed 5\nbrokers 3\ndedicated-controllers 1\n{faults}\n"))
        .expect("the plan is valid")
        .to_run()
}

fn seeded(seed: u64) -> SimRun {
    SimRun::new(SimOptions::for_seed(seed), None)
}

/// Expects that a rule finds a bug, and that its text has `what`.
fn assert_found(run: SimRun, rule: &str, what: &str, bug: PlantedBug) {
    let report = assess_console(run, |world| BuggyConsole(SimObserver::new(world), bug));
    let violation = report.failure.expect("no rule finds the bug").violation;
    assert!(violation.rule == rule && violation.what.contains(what), "{violation}");
}

#[test]
#[ignore = "slow"]
fn an_omitted_loss_is_found() {
    assert_found(seeded(24), COMPLETE, "records are lost", |findings, _| {
        findings.retain(|one| !matches!(one.problem, Problem::RecordsLost(_)))
    });
}

#[test]
#[ignore = "slow"]
fn an_omitted_loss_of_the_controller_is_found() {
    assert_found(planned("1.000000 kill 101"), COMPLETE, "NoController", |findings, _| {
        findings.retain(|one| !matches!(one.problem, Problem::NoController { .. }))
    });
}

#[test]
fn a_leader_that_clients_do_not_reach_needs_a_finding() {
    let cuts = [1, 2, 3].map(|broker| format!("1.000000 link cut clients to {broker}")).join("\n");
    assert_found(planned(&cuts), COMPLETE, "ProducerWaits", |findings, _| {
        findings.retain(|one| {
            one.any_diagnosis().is_none_or(|diagnosis| diagnosis.cause != DiagnosisCause::ClientLinkDown)
        });
    });
}

#[test]
#[ignore = "slow"]
fn a_stuck_consumer_without_a_lag_is_found() {
    assert_found(seeded(5), SOUND, "group_stuck", |findings, world| {
        let running = world.nodes.values().filter(|node| node.power == SimProcessState::On);
        let snapshots =
            running.filter_map(|node| Some(node.broker.as_ref()?.snapshot(&Default::default(), &node.disk, world.now)));
        let stuck = |name| StuckGroup {
            name,
            partition: PartitionName::new("orders", 0),
            partitions: 1,
            stalled_ms: 54_000,
            behind: 1,
        };
        findings
            .extend(snapshots.flat_map(|one| one.groups).map(|group| Problem::GroupStuck(stuck(group.group)).into()));
    });
}

#[test]
#[ignore = "slow"]
fn catching_up_without_a_leader_is_found() {
    assert_found(planned(ALL_BROKERS_STOP), SOUND, "catching_up", |findings, _| {
        let replica = findings.iter().find_map(|one| match &one.problem {
            Problem::NoLeader { partition, .. } => partition.candidates.ineligible.first().copied(),
            _ => None,
        });
        findings.extend(replica.map(|broker| {
            Problem::CatchingUp(BrokerCatchUpView { broker, replicas: 1, records: 0, truncated: 0 }).into()
        }));
    });
}

#[test]
fn internal_partitions_in_the_count_of_users_are_found() {
    assert_found(planned(ALL_BROKERS_STOP), SOUND, "no_leader", |findings, _| {
        for finding in findings {
            if let Problem::NoLeader { count, .. } = &mut finding.problem {
                count.user += count.internal;
            }
        }
    });
}

#[test]
#[ignore = "slow"]
fn a_remedy_that_does_not_help_is_found() {
    assert_found(planned(ALL_BROKERS_STOP), REMEDY_WORKS, "no_leader", |findings, _| {
        for finding in findings.iter_mut().filter(|one| matches!(one.problem, Problem::NoLeader { .. })) {
            finding.remedy = Remedy::Wait;
            finding.cause = None;
        }
    });
}

/// 955 compacts a log before an election. In 1433, a heartbeat unfences a broker whose metadata has not arrived.
#[test]
#[ignore = "slow"]
fn seeds_that_had_false_findings_pass() {
    for seed in [955, 1433] {
        let report = assess_seed(SimOptions::for_seed(seed));
        assert!(report.failure.is_none(), "seed {seed}: {:?}", report.failure);
    }
}
