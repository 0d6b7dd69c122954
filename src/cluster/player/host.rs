//! The clusters that lessons run on: simulated ones with exact output, and live ones where a claim only has to become
//! true in time.
//!
//! Not here: the sequence of a lesson (`play`).

use super::play::is_same_output;
use crate::live::LiveCluster;
use crate::sim::run::SimRun;
use crate::sim::run::plan_file::PlanFile;
use crate::sim::run::timeline::Timeline;
use kafkarium_command::predicate::{ClusterQuery, PredicateResult};
use kafkarium_command::{Command, CommandExecutor, Predicate, Reply};
use kafkarium_engine::controller::static_config::set_static;
use kafkarium_observer::lesson_model::{Lesson, LessonLine};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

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
    fn check(&mut self, claim: &Predicate) -> PredicateResult;
    /// Whether a lesson always has exactly the same output on this host.
    fn is_deterministic(&self) -> bool;
    /// How long output may take to match the lesson's on a host that is not deterministic.
    fn match_timeout(&self) -> Duration {
        MATCH_TIMEOUT
    }
    /// Whether its output for a line agrees with that of the lesson.
    fn output_matches(&self, _line: &LessonLine, output: &str, expected: &str) -> bool {
        is_same_output(output, expected)
    }
    /// The invariant that the cluster violated, if any.
    fn violation(&self) -> Option<String>;
    /// An independent copy of the cluster; `None` if this host cannot be copied.
    fn fork(&self) -> Option<SimHost>;
}

/// The simulated run in which a lesson starts.
pub fn initial_run(lesson: &Lesson) -> SimRun {
    let mut run = match &lesson.plan {
        Some(plan) => PlanFile::parse(plan).expect("a plan that was read with its demo").to_run(),
        None => SimRun::interactive_with(lesson.seed, i32::from(lesson.brokers), |config| {
            for setting in &lesson.settings {
                set_static(config, &setting.key, &setting.value).expect("settings that were read with their demo");
            }
        }),
    };
    if lesson.is_secure {
        run.world.expired_certs = Some(BTreeSet::new());
    }
    run
}

/// A simulated cluster.
pub struct SimHost {
    timeline: Timeline,
}

impl SimHost {
    /// The simulated cluster at the start of a lesson.
    pub fn from_lesson(lesson: &Lesson) -> SimHost {
        SimHost { timeline: Timeline::new(initial_run(lesson)) }
    }

    /// Its cluster, and what was done to it.
    pub fn timeline(&self) -> &Timeline {
        &self.timeline
    }
}

impl LessonHost for SimHost {
    fn execute(&mut self, command: Command) -> Reply {
        TimelineHost(&mut self.timeline).execute(command)
    }

    fn advance_time(&mut self, time: Duration) {
        TimelineHost(&mut self.timeline).advance_time(time);
    }

    fn elapsed(&self) -> Duration {
        Duration::from_millis(self.timeline.now().as_millis())
    }

    fn check(&mut self, claim: &Predicate) -> PredicateResult {
        TimelineHost(&mut self.timeline).check(claim)
    }

    fn is_deterministic(&self) -> bool {
        true
    }

    fn violation(&self) -> Option<String> {
        self.timeline.violation().map(ToString::to_string)
    }

    fn fork(&self) -> Option<SimHost> {
        Some(SimHost { timeline: self.timeline.clone() })
    }
}

/// A simulated cluster whose timeline is borrowed.
pub struct TimelineHost<'a>(pub &'a mut Timeline);

impl LessonHost for TimelineHost<'_> {
    fn execute(&mut self, command: Command) -> Reply {
        self.0.execute(command)
    }

    fn advance_time(&mut self, time: Duration) {
        let end = self.0.now() + time;
        self.0.run_to_or_violation(end);
    }

    fn elapsed(&self) -> Duration {
        Duration::from_millis(self.0.now().as_millis())
    }

    fn check(&mut self, claim: &Predicate) -> PredicateResult {
        claim.check(self.0.world() as &dyn ClusterQuery)
    }

    fn is_deterministic(&self) -> bool {
        true
    }

    fn violation(&self) -> Option<String> {
        self.0.violation().map(ToString::to_string)
    }

    fn fork(&self) -> Option<SimHost> {
        Some(SimHost { timeline: self.0.clone() })
    }
}

/// A live cluster.
pub struct LiveHost {
    cluster: LiveCluster,
    started_at: Instant,
}

impl LiveHost {
    /// A cluster that runs and is ready.
    pub fn new(cluster: LiveCluster) -> LiveHost {
        LiveHost { cluster, started_at: Instant::now() }
    }
}

impl LessonHost for LiveHost {
    fn execute(&mut self, command: Command) -> Reply {
        CommandExecutor::execute(&self.cluster, command)
    }

    fn advance_time(&mut self, time: Duration) {
        std::thread::sleep(time);
    }

    fn elapsed(&self) -> Duration {
        self.started_at.elapsed()
    }

    fn check(&mut self, claim: &Predicate) -> PredicateResult {
        let reply = CommandExecutor::execute(&self.cluster, Command::Expect { predicate: claim.clone() });
        match reply {
            Reply::Done { text, .. } => {
                PredicateResult { holds: true, observed: text.trim_end_matches('.').to_owned() }
            }
            Reply::Failed { reason, .. } => PredicateResult { holds: false, observed: reason },
        }
    }

    fn is_deterministic(&self) -> bool {
        false
    }

    fn violation(&self) -> Option<String> {
        None
    }

    fn fork(&self) -> Option<SimHost> {
        None
    }
}
