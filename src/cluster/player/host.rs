//! The clusters that lessons run on: simulated ones with exact output, and live ones where a claim
//! only has to become true in time.
//!
//! Not here: the sequence of a lesson (`play`).

use kafkarium_base::static_config::set_static_config;
use kafkarium_cluster::execute::read_status;
use kafkarium_cluster::status::ClusterStatus;
use kafkarium_command::predicate::{ClusterPredicateValueSource, PredicateResult};
use kafkarium_command::racks::Racks;
use kafkarium_command::{BrokerCommand, ClusterPredicate, Command, Reply, StatusOptions};
use kafkarium_engine::controller::timeouts::align_timeouts;
use kafkarium_sim::run::SimRun;
use kafkarium_sim::run::plan_file::FaultPlanFile;
use kafkarium_sim::run::timeline::{SimTimeline, TimedViolation};
use kafkarium_sim::world::NodeCounts;
use kafkarium_view::inventory::ClusterInventory;
use kafkarium_view::lesson_model::{Lesson, LessonScriptAction, LessonScriptLine};
use std::time::Duration;

/// How long the output of live brokers may take to match the lesson's.
const MATCH_TIMEOUT: Duration = Duration::from_secs(10);

/// A cluster that a lesson runs on: simulated, live or attached.
pub trait LessonHost {
    /// Executes a command and waits for its reply.
    fn execute(&mut self, command: Command) -> Reply;
    /// Lets time pass.
    fn advance_time(&mut self, time: Duration);
    /// How much time has passed since it began.
    fn elapsed(&self) -> Duration;
    /// Checks a predicate against the cluster's current state.
    fn check_predicate(&mut self, predicate: &ClusterPredicate) -> PredicateResult;
    /// What `status` reports; `None` if the cluster cannot be observed.
    fn status(&mut self) -> Option<ClusterStatus>;
    /// Whether a lesson always has exactly the same output on this host.
    fn is_deterministic(&self) -> bool {
        false
    }
    /// Whether the user has ended the lesson from another thread, so that its next steps mean
    /// nothing.
    fn is_stopped(&self) -> bool {
        false
    }
    /// How long output may take to match the lesson's on a host that is not deterministic.
    fn output_match_timeout(&self) -> Duration {
        MATCH_TIMEOUT
    }
    /// Whether its output for a line agrees with that of the lesson.
    fn output_matches(&self, _line: &LessonScriptLine, output: &str, expected: &str) -> bool {
        is_same_output(output, expected)
    }
    /// The invariant that the cluster violated, if any.
    fn violation(&self) -> Option<&TimedViolation> {
        None
    }
    /// The state that a repair may harm. The first call starts the audit of records. Empty if the
    /// host cannot know it.
    fn inventory(&mut self) -> ClusterInventory {
        ClusterInventory::default()
    }
    /// An independent copy of the cluster; `None` if this host cannot be copied.
    fn fork(&self) -> Option<SimTimeline> {
        None
    }
}

/// The racks of a lesson's brokers.
pub fn lesson_racks(lesson: &Lesson) -> Racks {
    lesson.racks.parse().expect("the parser has checked the racks")
}

/// The simulated run in which a lesson starts.
pub(crate) fn initial_sim_run(lesson: &Lesson) -> SimRun {
    let mut run = match &lesson.plan {
        Some(plan) => FaultPlanFile::parse(plan).expect("the parser has checked the plan").to_run(),
        None => interactive_run(lesson),
    };

    if lesson.is_secure {
        run.world.uses_tls = true;
    }
    run
}

/// A run without planned faults, on the brokers and with the settings of a lesson.
fn interactive_run(lesson: &Lesson) -> SimRun {
    let counts = NodeCounts {
        brokers: lesson.brokers.into(),
        dedicated_controllers: lesson.dedicated_controllers,
    };
    let racks = lesson_racks(lesson);

    SimRun::interactive_with_config(lesson.seed, counts, lesson.timing, &racks, |config| {
        for setting in &lesson.settings {
            set_static_config(config, &setting.key, &setting.value)
                .expect("the parser has checked the settings");
        }
        // A lesson may show what happens with timeouts that contradict each other.
        let _ = align_timeouts(config, |name| {
            lesson.settings.iter().any(|setting| setting.key == name)
        });
    })
}

/// The simulated cluster at the start of a lesson.
pub fn initial_timeline(lesson: &Lesson) -> SimTimeline {
    // An observer makes a run slower.
    let is_diagnosis = |command: &Command| {
        matches!(
            command,
            Command::Status(StatusOptions { why: true, .. })
                | Command::Broker(BrokerCommand::Metrics)
        )
    };
    let needs_observer = lesson
        .command_lines()
        .any(|line| matches!(&line.action, LessonScriptAction::Command(command) if is_diagnosis(command)));

    let run = initial_sim_run(lesson);
    if needs_observer { SimTimeline::with_observer(run) } else { SimTimeline::new(run) }
}

impl LessonHost for SimTimeline {
    fn execute(&mut self, command: Command) -> Reply {
        SimTimeline::execute(self, command)
    }

    fn advance_time(&mut self, time: Duration) {
        let end = self.now() + time;
        self.run_until_violation(end);
    }

    fn elapsed(&self) -> Duration {
        Duration::from_millis(self.now().as_millis())
    }

    fn check_predicate(&mut self, predicate: &ClusterPredicate) -> PredicateResult {
        predicate.explain_on(self.world() as &dyn ClusterPredicateValueSource)
    }

    fn status(&mut self) -> Option<ClusterStatus> {
        read_status(self, StatusOptions::default()).ok()
    }

    fn is_deterministic(&self) -> bool {
        true
    }

    fn violation(&self) -> Option<&TimedViolation> {
        SimTimeline::first_violation(self)
    }

    fn inventory(&mut self) -> ClusterInventory {
        SimTimeline::inventory(self)
    }

    fn fork(&self) -> Option<SimTimeline> {
        Some(self.clone_without_history())
    }
}

/// Whether two outputs are equal apart from trailing whitespace.
pub fn is_same_output(output: &str, expected: &str) -> bool {
    // A user's lesson may have a group's table from a version that wrote a slash before the
    // partition.
    let is_table = output.lines().any(|line| line.starts_with("PARTITION "));
    let normalize = |line: &str| {
        let line = line.trim_end();
        if is_table { line.replacen('/', "-", 1) } else { line.to_owned() }
    };
    output.lines().map(normalize).eq(expected.lines().map(normalize))
}
