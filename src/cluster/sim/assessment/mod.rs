//! Checks what a console says about a seed against what the simulator knows: `kafkarium sim --assess`.
//!
//! The seed runs up to a random moment. Then its faults stay for longer than the tolerance, so that a finding cannot pass as late. Then
//! links and disks heal, and each remedy is tried on a copy. At last every node starts, and the findings have to end.
//!
//! Not here: the rules of the brokers (`check`).

mod judge;
#[cfg(test)]
mod tests;
mod truth;

use crate::faults::links::heal_all;
use crate::run::observer_feed::SimObserver;
use crate::run::timeline::SimTimeline;
use crate::run::{SimOptions, SimRun, SimRunReport};
use crate::world::World;
use judge::Judge;
use kafkarium_base::prng::Prng;
use kafkarium_command::parse_line;
use kafkarium_observer::rules::InvariantViolation;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::assessment::{Finding, Problem, Remedy};
use std::collections::BTreeMap;
use truth::{Fact, present_facts};

const SOUND: &str = "FindingsAreSound";
const COMPLETE: &str = "FindingsAreComplete";
const REMEDY_WORKS: &str = "RemediesWork";
/// How often the truth is sampled and the findings are judged, in virtual milliseconds.
const SAMPLE_MS: u64 = 100;
/// The seed's faults stay as they are from a moment in this range, in virtual milliseconds.
const HOLD_FROM_MS: (u64, u64) = (2_000, 12_000);
/// How long a cluster gets after a change, beyond the tolerance, in virtual milliseconds.
const SETTLE_MS: u64 = 2_500;
/// How long a remedy may take, in virtual milliseconds.
const REMEDY_TIMEOUT_MS: u64 = 30_000;

/// A console that observes a simulated cluster.
pub trait AssessedConsole {
    /// Whether it observes other clients and the logs, as the console of a hosted cluster does.
    const IS_HOSTED: bool;
    /// How long it keeps an observation, or takes to make one, in milliseconds.
    const DELAY_MS: u64;

    /// Lets it observe, after each event.
    fn on_step(&mut self, world: &mut World);

    fn findings(&mut self, world: &World) -> Vec<Finding>;
}

impl AssessedConsole for SimObserver {
    const IS_HOSTED: bool = true;
    const DELAY_MS: u64 = 3_000;

    fn on_step(&mut self, world: &mut World) {
        self.process_new_events(world);
    }

    fn findings(&mut self, _: &World) -> Vec<Finding> {
        self.observer.findings()
    }
}

/// Judges the cluster's own console on a seed.
pub fn assess_seed(options: SimOptions) -> SimRunReport {
    assess_console(SimRun::new(options, None), SimObserver::new)
}

/// Judges a console on a new run. The counts of the report are those of the judged findings.
pub fn assess_console<C: AssessedConsole>(mut run: SimRun, attach: impl FnOnce(&mut World) -> C) -> SimRunReport {
    let console = attach(&mut run.world);
    // No finding needs the captured messages.
    run.world.wire = None;
    let config = &run.world.nodes.values().next().expect("a cluster has nodes").config.cluster;
    let judge = Judge::new(C::DELAY_MS + config.broker_session_timeout_ms + config.peer_request_timeout_ms);
    let mut assessed = AssessedRun { run, console, judge, has_planned_faults: true, counts: BTreeMap::new() };
    let violation = assessed.run_phases().err();
    SimRunReport { counts: assessed.counts, ..assessed.run.into_report(violation) }
}

struct AssessedRun<C> {
    run: SimRun,
    console: C,
    judge: Judge,
    has_planned_faults: bool,
    counts: BTreeMap<&'static str, u64>,
}

impl<C: AssessedConsole> AssessedRun<C> {
    fn run_phases(&mut self) -> Result<(), InvariantViolation> {
        self.run_for(Prng::new(self.run.world.seed()).fork("hold").next_between(HOLD_FROM_MS.0, HOLD_FROM_MS.1))?;
        self.has_planned_faults = false;
        self.run.world.cancel_planned_faults();
        self.run_for(self.judge.tolerance_ms + SETTLE_MS)?;
        // No console sees the links and the disk of a node that is down, so no remedy can name them.
        heal_all(&mut self.run.world);
        self.run_for(if C::IS_HOSTED { SETTLE_MS } else { self.judge.tolerance_ms })?;
        for finding in
            self.console.findings(&self.run.world).iter().filter(|one| one.is_certain && one.remedy != Remedy::None)
        {
            *self.counts.entry("remedies").or_default() += 1;
            check_remedy(&self.run, finding)?;
        }
        let ids: Vec<BrokerId> = self.run.world.nodes.keys().copied().collect();
        ids.into_iter().for_each(|id| bring_back(&mut self.run.world, id));
        self.run_for(self.judge.tolerance_ms + SETTLE_MS)?;
        self.check_lost_records()
    }

    fn run_for(&mut self, duration_ms: u64) -> Result<(), InvariantViolation> {
        for _ in 0..duration_ms / SAMPLE_MS {
            let until = self.run.world.now.plus_millis(SAMPLE_MS);
            while self.run.world.next_event_at().is_some_and(|at| at <= until) {
                let faults_before = fault_state(&self.run.world);
                // The seed's nemesis, rules and phases expect its plan.
                let outcome = if self.has_planned_faults { self.run.step()? } else { self.run.world.step() };
                let Some(outcome) = outcome else { break };
                self.judge.history.on_step(&outcome);
                self.console.on_step(&mut self.run.world);
                // A fact can begin and end between two samples.
                if fault_state(&self.run.world) != faults_before
                    || outcome.events.iter().any(|event| event.kind.is_state_change())
                {
                    self.judge.sample(&self.run.world);
                }
            }
            self.run.world.advance_to(self.run.world.next_event_at().map_or(until, |at| at.min(until)));
            self.console.on_step(&mut self.run.world);
            self.judge_findings()?;
        }
        Ok(())
    }

    fn judge_findings(&mut self) -> Result<(), InvariantViolation> {
        let world = &self.run.world;
        self.judge.sample(world);
        let findings = self.console.findings(world);
        for finding in &findings {
            let counter = match self.judge.is_sound(finding, world) {
                Some(false) => return Err(violation(SOUND, finding)),
                Some(true) if finding.is_certain => finding.kind(),
                Some(true) => "uncertain findings",
                None => "findings that the simulator cannot judge",
            };
            *self.counts.entry(counter).or_default() += 1;
        }
        match self.judge.find_omission(&findings, C::IS_HOSTED) {
            Some(fact) => Err(InvariantViolation { rule: COMPLETE, what: format!("no finding covers {fact:?}") }),
            None => Ok(()),
        }
    }

    fn check_lost_records(&mut self) -> Result<(), InvariantViolation> {
        let findings = self.console.findings(&self.run.world);
        let reported: u64 =
            findings.iter().map(|one| if let Problem::RecordsLost(lost) = &one.problem { lost.count } else { 0 }).sum();
        let least = *self.judge.history.lost_records(&self.run.world).start();
        if C::IS_HOSTED && reported < least {
            return Err(InvariantViolation {
                rule: COMPLETE,
                what: format!("{least} acknowledged records are lost, and the findings have {reported}"),
            });
        }
        Ok(())
    }
}

fn violation(rule: &'static str, finding: &Finding) -> InvariantViolation {
    InvariantViolation { rule, what: format!("{}: {}", finding.kind(), finding.sentences().join(" ")) }
}

/// A value that changes with the active faults.
fn fault_state(world: &World) -> (u64, usize) {
    (world.faults.revision(), world.network.faulty_links().count())
}

fn bring_back(world: &mut World, id: BrokerId) {
    world.resume_broker(id);
    world.start_broker(id);
}

/// Applies the remedies of a finding and of its cause to a copy of the run, and waits for the end of its problem.
fn check_remedy(run: &SimRun, finding: &Finding) -> Result<(), InvariantViolation> {
    let problem = match &finding.problem {
        Problem::NoController { .. } => Fact::NoController,
        Problem::NoLeader { partition, .. } => Fact::NoLeader(partition.name.clone()),
        Problem::NodeDown { node, .. } => Fact::Down(node.id),
        _ => return Err(violation(REMEDY_WORKS, finding)),
    };
    let mut copy = SimTimeline::new(run.clone().into_interactive());
    let mut started = Vec::new();
    for remedy in finding.cause.iter().map(|cause| &cause.remedy).chain([&finding.remedy]) {
        match remedy {
            Remedy::Start(nodes) => started.extend(nodes.iter().map(|node| node.id)),
            Remedy::ElectUnclean(name) => {
                _ = copy.execute(parse_line(&format!("elect unclean {name}")).expect("the command is valid"))
            }
            Remedy::Wait | Remedy::None => {}
        }
    }
    let mut metadata = None;
    let world = &mut copy.run_mut().world;
    for _ in 0..REMEDY_TIMEOUT_MS / SAMPLE_MS {
        // A broker that resumes may complete a shutdown.
        started.iter().for_each(|id| bring_back(world, *id));
        if !present_facts(world, &mut metadata).contains(&problem) {
            return Ok(());
        }
        let until = world.now.plus_millis(SAMPLE_MS);
        while world.now < until && world.step().is_some() {}
    }
    Err(violation(REMEDY_WORKS, finding))
}
