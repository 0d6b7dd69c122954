//! The clusters that lessons run on: simulated ones with exact output, and live ones where a claim
//! only has to become true in time.
//!
//! Not here: the sequence of a lesson (`play`).

use kafkarium_base::static_config::set_static_config;
use kafkarium_cluster::execute::read_status;
use kafkarium_cluster::status::ClusterStatus;
use kafkarium_command::predicate::PredicateResult;
use kafkarium_command::racks::Racks;
use kafkarium_command::{
    BrokerCommand, ClusterPredicate, Command, ConsoleCommand, Reply, StatusOptions,
};
use kafkarium_engine::controller::timeouts::align_timeouts;
use kafkarium_lessons::LessonParseError;
use kafkarium_sim::run::SimRun;
use kafkarium_sim::run::plan_file::FaultPlanFile;
use kafkarium_sim::run::timeline::{SimTimeline, TimedViolation};
use kafkarium_sim::world::NodeCounts;
use kafkarium_view::command_history::ClusterSetup;
use kafkarium_view::lesson_model::{
    Lesson, LessonSceneElement, LessonScriptAction, LessonScriptLine, LessonTextSpan,
};
use kafkarium_workload::inventory::ClusterInventory;
use std::sync::Arc;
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
    /// An independent copy of the cluster, for the commands of a lesson; `None` if this host cannot
    /// be copied.
    fn fork(&self, _lesson: &Lesson) -> Option<SimTimeline> {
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
    run.setup = Arc::new(ClusterSetup {
        racks: lesson_racks(lesson),
        timing: lesson.timing,
        settings: lesson.settings.clone(),
        is_secure: lesson.is_secure,
    });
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

/// Whether a command or a claim of the lesson needs what only the observer knows. The console
/// always has one, but it makes a run slower.
fn needs_observer(lesson: &Lesson) -> bool {
    let is_observed = |command: &Command| match command {
        Command::Status(_)
        | Command::Pipelines { .. }
        | Command::Broker(BrokerCommand::Metrics)
        | Command::Console(ConsoleCommand::Xray { .. }) => true,
        Command::Wait { predicate, .. } | Command::Expect { predicate } => {
            predicate.needs_observer()
        }
        _ => false,
    };
    let has_observed_claim = |part: &LessonSceneElement| {
        let LessonSceneElement::Text(paragraph) = part else { return false };
        let mut spans = paragraph.spans.iter();
        spans.any(|span| matches!(span, LessonTextSpan::Claim(claim, _) if claim.needs_observer()))
    };

    lesson.all_commands().any(is_observed)
        || lesson.scenes.iter().flat_map(|scene| &scene.parts).any(has_observed_claim)
}

/// The first line of a lesson that works on real brokers but never on a simulated cluster, with
/// the reason.
pub fn simulator_refusal(lesson: &Lesson) -> Option<LessonParseError> {
    // `secure: true` gives only real brokers an authorizer.
    let sets_authorizer = lesson.settings.iter().any(|one| one.key == "authorizer.class.name");
    let lacks_authorizer = lesson.is_secure && !sets_authorizer;

    lesson.command_lines().filter(|line| !line.must_fail).find_map(|line| {
        let LessonScriptAction::Command(command) = &line.action else { return None };
        let why = match **command {
            Command::Speed { .. } => "in a simulated cluster, write `pace 0.25` for slow motion",
            Command::Status(StatusOptions { why: true, observe_for: Some(_), .. }) => {
                "in a simulated cluster, leave out --for, and let time pass with `run`"
            }
            Command::User(_) => "a simulated cluster has no users",
            Command::Acl(_) if lacks_authorizer => "a simulated cluster has no users",
            _ => return None,
        };
        let reason = format!("`{}` needs --live: {why}", line.text);
        Some(LessonParseError::new(&lesson.file, line.number, reason))
    })
}

/// The simulated cluster at the start of a lesson.
pub fn initial_timeline(lesson: &Lesson) -> SimTimeline {
    let run = initial_sim_run(lesson);
    if needs_observer(lesson) { SimTimeline::with_observer(run) } else { SimTimeline::new(run) }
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
        self.world().check_predicate(predicate)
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

    fn fork(&self, lesson: &Lesson) -> Option<SimTimeline> {
        Some(if needs_observer(lesson) {
            self.clone_with_observer()
        } else {
            self.clone_without_history()
        })
    }
}

/// Whether two outputs are equal apart from trailing whitespace.
pub fn is_same_output(output: &str, expected: &str) -> bool {
    output.lines().map(str::trim_end).eq(expected.lines().map(str::trim_end))
}
