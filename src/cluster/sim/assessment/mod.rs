//! Checks what a console shows of a seed against what the simulator knows:
//! `kafkarium sim --assess`.
//!
//! The seed runs up to a random moment. Then its faults stay for longer than the tolerance, so that
//! nothing can pass as late. Then links and disks heal, and each remedy is tried on a copy, and so
//! are previews of further faults. At last every node starts, and the findings have to end. All the
//! while a user changes screens and selections at random.
//!
//! Not here: the rules of the brokers (`check`). The tests are in
//! `cluster/attached/assessment_tests`, which has both consoles.

mod conditions;
mod console;
mod findings;
mod groups;
mod history;
mod judge;
mod omissions;
mod predictions;
mod previews;
mod replicas;
mod scene;
mod times;
mod truth;

pub use console::{AssessedConsole, ConsoleOutput, HostedConsole, SceneLayout};

use crate::faults::links::heal_all;
use crate::run::timeline::SimTimeline;
use crate::run::{SimOptions, SimRun, SimRunReport};
use crate::world::{SimStepOutcome, World};
use console::RandomUser;
use history::RunHistory;
use judge::{BrokerEvidence, Judge, Tolerances, Verdicts};
use kafkarium_base::prng::Prng;
use kafkarium_command::parse_line;
use kafkarium_engine::group::OFFSETS_TOPIC;
use kafkarium_engine::observe::{EventKind, GroupCoordinatorEvent};
use kafkarium_observer::rules::InvariantViolation;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::assessment::{Remedy, assess};
use predictions::{PredictedTruncation, bring_back, remedy_works, try_truncation};
use std::collections::BTreeSet;

const SOUND: &str = "FindingsAreSound";
const COMPLETE: &str = "FindingsAreComplete";
const VALUES_TRUE: &str = "ValuesAreTrue";
const REMEDY_WORKS: &str = "RemediesWork";
const PREDICTION_COMES_TRUE: &str = "PredictionsComeTrue";
/// The seed's faults stay as they are from a moment in this range, in virtual milliseconds.
const HOLD_FROM_MS: (u64, u64) = (2_000, 12_000);
/// How long a cluster gets after a change, beyond the tolerance, in virtual milliseconds.
const SETTLE_MS: u64 = 2_500;
/// How many predicted truncations of a run are tried. Each takes a copy of the cluster.
const TRUNCATIONS_TRIED_MAX: usize = 4;
/// How many random commands are previewed in one state of a run. Each one with a prediction takes a
/// copy of the cluster.
const PREVIEWS_PER_STATE: usize = 3;

/// Judges the cluster's own console on a seed.
pub fn assess_seed(options: SimOptions, scene_layout: SceneLayout) -> SimRunReport {
    let mut assessment =
        ConsoleAssessment::new(SimRun::new(options, None), HostedConsole::new, scene_layout);
    assessment.run_planned_faults();
    assessment.into_report()
}

/// A bug that a test plants in the output of a console.
#[derive(Debug, Clone, Copy)]
pub struct PlantedConsoleBug {
    pub name: &'static str,
    /// The kind of mistake that the rule has to report.
    pub found_as: &'static str,
    pub apply: fn(&mut ConsoleOutput),
}

/// The console as it is, or with a planted bug. All variants share one run.
struct ConsoleVariant {
    bug: Option<PlantedConsoleBug>,
    verdicts: Verdicts,
    tried: BTreeSet<PredictedTruncation>,
}

impl ConsoleVariant {
    fn new(bug: Option<PlantedConsoleBug>) -> ConsoleVariant {
        ConsoleVariant { bug, verdicts: Verdicts::default(), tried: BTreeSet::new() }
    }

    fn has_found_bug(&self) -> bool {
        self.bug.is_some_and(|bug| {
            self.verdicts.mistakes.iter().any(|mistake| mistake.kind == bug.found_as)
        })
    }

    fn judge<'a>(
        &'a mut self,
        run: &'a SimRun,
        history: &'a RunHistory,
        tolerances: Tolerances,
    ) -> Judge<'a> {
        let brokers = BrokerEvidence::new(history, tolerances);
        Judge { world: &run.world, history, tolerances, verdicts: &mut self.verdicts, brokers }
    }

    /// Tries the truncations that a view predicts for the first time.
    fn try_truncations(&mut self, run: &SimRun, history: &RunHistory, output: &ConsoleOutput) {
        for replica in replicas::shown_replicas(&output.view) {
            let Some(offset) = replica.diverges_at else { continue };
            let Some(partition) = history.now().partition_id(replica.partition) else { continue };
            let predicted = PredictedTruncation { partition, broker: replica.broker, offset };
            if self.tried.len() < TRUNCATIONS_TRIED_MAX && self.tried.insert(predicted) {
                let describe = try_truncation(run, predicted)
                    .err()
                    .map(|what| move || format!("{replica} {what}"));
                self.verdicts.record(
                    PREDICTION_COMES_TRUE,
                    "predicted truncation",
                    history.now().at_ms,
                    describe,
                );
            }
        }
    }
}

/// A run whose console is judged.
pub struct ConsoleAssessment<C> {
    timeline: SimTimeline,
    console: C,
    scene_layout: SceneLayout,
    user: RandomUser,
    tolerances: Tolerances,
    history: RunHistory,
    /// The first one has no planted bug. The others are removed when their bug is found.
    variants: Vec<ConsoleVariant>,
    has_planned_faults: bool,
    /// A rule of the brokers that the seed has broken. It ends the run.
    broken: Option<InvariantViolation>,
}

impl<C: AssessedConsole> ConsoleAssessment<C> {
    /// Attaches a console to a new run.
    pub fn new(
        mut run: SimRun,
        attach: impl FnOnce(&mut World) -> C,
        scene_layout: SceneLayout,
    ) -> Self {
        let console = attach(&mut run.world);
        // No rule needs the captured messages, and the history needs the events.
        run.world.wire = None;
        run.world.observed_events.get_or_insert_default();

        let config = &run.world.nodes.values().next().expect("a cluster has nodes").config.cluster;
        let finding_ms =
            C::DELAY_MS + config.broker_session_timeout_ms + config.peer_request_timeout_ms;
        let value_ms = C::VALUE_DELAY_MS.unwrap_or(finding_ms);
        let tolerances = Tolerances {
            is_hosted: C::IS_HOSTED,
            finding_ms,
            value_ms,
            view_interval_ms: C::VIEW_INTERVAL_MS,
        };

        let mut history = RunHistory::default();
        history.sample(&run.world, C::IS_HOSTED);
        ConsoleAssessment {
            user: RandomUser::new(run.world.seed()),
            timeline: SimTimeline::new(run),
            console,
            scene_layout,
            tolerances,
            history,
            variants: vec![ConsoleVariant::new(None)],
            has_planned_faults: false,
            broken: None,
        }
    }

    /// Also judges the console with each of these bugs, one at a time.
    pub fn plant(&mut self, bugs: impl IntoIterator<Item = PlantedConsoleBug>) {
        self.variants.extend(bugs.into_iter().map(|bug| ConsoleVariant::new(Some(bug))));
    }

    /// The planted bugs that the rule has not found so far.
    pub fn missed_bugs(&self) -> Vec<PlantedConsoleBug> {
        self.variants.iter().filter_map(|variant| variant.bug).collect()
    }

    /// Runs the faults of the seed or the plan, lets them stay, and then ends them.
    pub fn run_planned_faults(&mut self) {
        let seed = self.timeline.world().seed();
        self.has_planned_faults = true;
        self.run_for(Prng::new(seed).fork("hold").next_between(HOLD_FROM_MS.0, HOLD_FROM_MS.1));
        self.has_planned_faults = false;
        self.world_mut().cancel_planned_faults();
        self.run_for(self.tolerances.finding_ms + SETTLE_MS);

        // A client cannot tell a node behind a faulty link from one that is down.
        if C::IS_HOSTED {
            self.try_random_previews();
        }

        // No console sees the links and the disk of a node that is down, so no remedy can name
        // them.
        heal_all(self.world_mut());
        self.run_for(if C::IS_HOSTED { SETTLE_MS } else { self.tolerances.finding_ms });
        self.try_remedies();
        self.try_random_previews();

        let ids: Vec<BrokerId> = self.timeline.world().nodes.keys().copied().collect();
        ids.into_iter().for_each(|id| bring_back(self.world_mut(), id));
        self.observe(&SimStepOutcome::default(), true);
        self.run_for(self.tolerances.finding_ms + SETTLE_MS);
        self.require_lost_records();
    }

    /// Executes a line of the command language.
    ///
    /// # Panics
    /// If the command is invalid or fails.
    pub fn execute(&mut self, line: &str) {
        let reply = self
            .timeline
            .execute(parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}")));
        assert!(reply.is_success(), "{line}: {reply:?}");
        self.history.add_unseen_batches(self.timeline.world());
        self.observe(&SimStepOutcome::default(), true);
    }

    /// Lets virtual time pass, and judges the console's views.
    pub fn run_for(&mut self, duration_ms: u64) {
        for _ in 0..duration_ms / C::VIEW_INTERVAL_MS {
            let until = self.timeline.now().plus_millis(C::VIEW_INTERVAL_MS);
            while self.broken.is_none()
                && self.timeline.next_event_at().is_some_and(|at| at <= until)
            {
                if !self.step() {
                    break;
                }
            }
            if self.broken.is_some() {
                return;
            }

            let world = self.world_mut();
            world.advance_to(world.next_event_at().map_or(until, |at| at.min(until)));
            self.observe(&SimStepOutcome::default(), true);
            self.user.act(self.history.now());
            self.for_each_variant(|variant, run, history, tolerances, output| {
                variant.judge(run, history, tolerances).judge(output);
                variant.try_truncations(run, history, output);
            });
        }
    }

    /// Tries the remedy of each certain finding on a copy of the cluster.
    pub fn try_remedies(&mut self) {
        self.for_each_variant(|variant, run, history, _, output| {
            for finding in
                output.findings.iter().filter(|one| one.is_certain && one.remedy != Remedy::None)
            {
                let describe =
                    (!remedy_works(run, finding)).then_some(|| finding.sentences().join(" "));
                variant.verdicts.record(REMEDY_WORKS, "remedy", history.now().at_ms, describe);
            }
        });
    }

    fn try_random_previews(&mut self) {
        let mut rng =
            Prng::new(self.timeline.world().seed() ^ self.history.now().at_ms).fork("previews");
        for _ in 0..PREVIEWS_PER_STATE {
            self.try_preview(&previews::choose_command(&mut rng, self.history.now()));
        }
    }

    /// Tries what the console predicts for a command on a copy of the cluster.
    ///
    /// # Panics
    /// If the command is invalid.
    pub fn try_preview(&mut self, line: &str) {
        let command = parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}"));
        let output = self.draw();
        let Some(preview) = self.console.predict_effect(&command) else { return };
        if preview.outcomes.is_empty() {
            return;
        }

        let trial = previews::run_on_copy(self.timeline.run_mut(), line);
        self.check_variants(
            &ConsoleOutput { preview: Some(preview), ..output },
            |variant, _, history, _, output| {
                let Some(preview) = &output.preview else { return };
                let wrong = preview
                    .outcomes
                    .iter()
                    .find(|outcome| !previews::has_come_true(outcome, history.now(), trial.now()));
                let describe =
                    wrong.map(|outcome| move || format!("{line}: {} {outcome:?}", preview.text));
                variant.verdicts.record(
                    PREDICTION_COMES_TRUE,
                    "preview",
                    history.now().at_ms,
                    describe,
                );
            },
        );
    }

    /// Requires that the findings count every lost record. Every partition needs its leader for
    /// that.
    pub fn require_lost_records(&mut self) {
        self.for_each_variant(|variant, run, history, tolerances, output| {
            variant.judge(run, history, tolerances).require_lost_records(&output.findings);
        });
    }

    /// The result for the console without a planted bug. The counts are those of the judged
    /// statements.
    pub fn into_report(mut self) -> SimRunReport {
        let verdicts = self.variants.swap_remove(0).verdicts;
        let violation = self.broken.or_else(|| verdicts.violation());
        SimRunReport {
            counts: verdicts.counts,
            ..self.timeline.run_mut().clone().into_report(violation)
        }
    }

    fn world_mut(&mut self) -> &mut World {
        &mut self.timeline.run_mut().world
    }

    /// Processes the next event. Returns false if there is none.
    fn step(&mut self) -> bool {
        let before = state_revision(self.timeline.world());
        let run = self.timeline.run_mut();
        // The seed's nemesis, rules and phases expect its plan.
        let stepped = if self.has_planned_faults { run.step() } else { Ok(run.world.step()) };
        let Ok(Some(outcome)) = stepped else {
            self.broken = stepped.err();
            return false;
        };

        // Something can begin and end between two views.
        let has_changed = state_revision(self.timeline.world()) != before
            || outcome.events.iter().any(|event| {
                commits_offsets(self.timeline.world(), &event.kind)
                    || self.history.begins_stall(&event.kind)
                    || changes_truth(&event.kind)
            });
        self.observe(&outcome, has_changed);
        true
    }

    /// Passes the new events to the history and the console.
    fn observe(&mut self, outcome: &SimStepOutcome, takes_sample: bool) {
        let world = &mut self.timeline.run_mut().world;
        for event in world.observed_events.iter().flatten() {
            self.history.on_event(event.at.as_millis(), event);
        }
        for progress in outcome.events.iter().filter(|event| !event.kind.is_state_change()) {
            self.history.on_event(world.now.as_millis(), progress);
        }
        if takes_sample {
            self.history.sample(world, C::IS_HOSTED);
        }

        self.console.on_step(world);
        if let Some(events) = &mut world.observed_events {
            events.clear();
        }
    }

    /// Draws the present screen, and passes it to a check of each variant.
    fn for_each_variant(
        &mut self,
        check: impl Fn(&mut ConsoleVariant, &SimRun, &RunHistory, Tolerances, &ConsoleOutput),
    ) {
        let output = self.draw();
        self.check_variants(&output, check);
    }

    fn draw(&mut self) -> ConsoleOutput {
        let run = &*self.timeline.run_mut();
        let request = self.user.request.clone();
        let view = self.console.view(&run.world, &request);

        let (columns, rows) = self.user.scene_size;
        let scene =
            request.scene.as_ref().map(|name| (self.scene_layout)(&view, name, columns, rows));
        let status_findings =
            if self.user.asks_for_status() { self.console.status_findings() } else { Vec::new() };

        ConsoleOutput {
            findings: assess(&view),
            status_findings,
            scene: scene.unwrap_or_default(),
            preview: None,
            request,
            view,
        }
    }

    /// Checks the output with each variant's bug applied, and drops the variants whose bug is
    /// found.
    fn check_variants(
        &mut self,
        output: &ConsoleOutput,
        check: impl Fn(&mut ConsoleVariant, &SimRun, &RunHistory, Tolerances, &ConsoleOutput),
    ) {
        let run = &*self.timeline.run_mut();
        for variant in &mut self.variants {
            let planted = variant.bug.map(|bug| {
                let mut planted = output.clone();
                (bug.apply)(&mut planted);
                planted
            });
            check(variant, run, &self.history, self.tolerances, planted.as_ref().unwrap_or(output));
        }
        self.variants.retain(|variant| !variant.has_found_bug());
    }
}

/// A value that changes with the active faults, the metadata, and the brokers that serve.
fn state_revision(world: &World) -> [u64; 4] {
    let brokers = || world.nodes.values().filter_map(|node| node.broker.as_ref());
    [
        world.faults.revision(),
        world.network.faulty_links().count() as u64,
        brokers()
            .map(|broker| broker.metadata_image().end_offset.unsigned_abs())
            .max()
            .unwrap_or(0),
        brokers().filter(|broker| broker.serves_clients()).count() as u64,
    ]
}

/// Whether an event begins or completes the commit of a group's offsets. A first commit creates the
/// group, and the next one can replace the offsets before the next view.
fn commits_offsets(world: &World, event: &EventKind) -> bool {
    let (EventKind::Appended { partition, .. } | EventKind::HighWatermark { partition, .. }) =
        event
    else {
        return false;
    };
    truth::newest_metadata(world)
        .is_some_and(|image| image.topic_ids.get(OFFSETS_TOPIC) == Some(&partition.topic))
}

/// Whether an event changes more than the samples at each view would show.
fn changes_truth(event: &EventKind) -> bool {
    matches!(
        event,
        EventKind::QuorumRole { .. }
            | EventKind::ShutdownBegan
            | EventKind::MetadataCommitted { .. }
            | EventKind::BecameLeader { .. }
            | EventKind::BecameFollower { .. }
            | EventKind::Truncated { .. }
            | EventKind::Group(
                GroupCoordinatorEvent::Rebalancing { .. }
                    | GroupCoordinatorEvent::Stable { .. }
                    | GroupCoordinatorEvent::Empty { .. }
                    | GroupCoordinatorEvent::CoordinatorLoaded { .. }
            )
    )
}
