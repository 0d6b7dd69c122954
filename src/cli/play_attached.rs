//! `kafkarium play --attached`: plays and checks lessons on an existing cluster, such as Apache Kafka.
//!
//! Invariant: however a lesson ends, its faults are healed or listed, and so are its topics.
//!
//! Not here: what a lesson does there (`kafkarium_player`).

use super::connection::ConnectionArgs;
use super::exit::{CliError, CliResult, ExitStatus};
use super::play::{check_lesson, print_lesson};
use super::{attach, node_faults, output};
use kafkarium_attached::{AttachedBackend, AttachedCluster, NodeCommand};
use kafkarium_player::{AttachedLessonHost, LessonBackend, LiveLesson, unplayable_reason};
use kafkarium_sql::repeating_query::RepeatingQuery;
use kafkarium_tui::terminal::run::{self, ConsoleExitReason, ConsoleOptions};
use kafkarium_view::lesson_model::Lesson;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The timeout for the brokers of an attached cluster.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(15);
/// The limit of requests per second to an attached cluster, because a lesson waits for what it observes.
const REQUEST_BUDGET: u32 = 100;

/// An existing cluster that lessons may change.
pub(super) struct AttachedLessonCluster<'a> {
    connection: &'a ConnectionArgs,
    node_command: Option<NodeCommand>,
}

impl<'a> AttachedLessonCluster<'a> {
    pub(super) fn new(
        connection: &'a ConnectionArgs,
        node_command: Option<&NodeCommand>,
    ) -> Result<AttachedLessonCluster<'a>, CliError> {
        Ok(AttachedLessonCluster {
            connection,
            node_command: node_faults::choose_node_command(node_command, connection)?,
        })
    }

    /// Attaches anew, so that the ledger counts from the beginning of a lesson. `has_terminal`: no console opens.
    fn attach(&self, has_terminal: bool) -> Result<AttachedCluster, CliError> {
        let cluster = attach::attach_cluster(self.connection, None, REQUEST_BUDGET, true)?;
        if !cluster.wait_for_brokers(ATTACH_TIMEOUT) {
            return Err(CliError::new(ExitStatus::Unreachable, attach::reply_text(&cluster.status().1)));
        }

        if let Some(node_command) = self.node_command.clone() {
            cluster.use_node_command(node_command, has_terminal);
        }
        Ok(cluster)
    }

    /// The host for a lesson, or why it cannot be played there.
    fn host_for(&self, cluster: &AttachedCluster, lesson: &Lesson) -> Result<AttachedLessonHost, String> {
        if let Some(reason) = unplayable_reason(lesson, cluster.broker_count(), self.node_command.as_ref()) {
            return Err(reason);
        }
        if lesson.dedicated_controllers > 0 && cluster.dedicated_controller_count(ATTACH_TIMEOUT) == 0 {
            return Err("it needs dedicated controllers, and the cluster shows none".to_owned());
        }
        AttachedLessonHost::new(cluster.clone(), lesson)
    }

    /// Checks every lesson that can run there. It asks no question.
    pub(super) fn check(&self, lessons: Vec<Lesson>) -> CliResult {
        let started_at = Instant::now();
        let mut skipped = 0;
        let mut passed = 0;
        let mut failed = 0;
        for lesson in lessons {
            let cluster = self.attach(true)?;
            cluster.confirm_faults(true);
            let mut host = match self.host_for(&cluster, &lesson) {
                Ok(host) => host,
                Err(reason) => {
                    skipped += 1;
                    output::print_text(&format!("--  {:<28} {reason}", lesson.name))?;
                    continue;
                }
            };

            let verdict = check_lesson(lesson, &mut host);
            clean_up(&host)?;
            match verdict? {
                true => passed += 1,
                false => failed += 1,
            }
        }

        let took = started_at.elapsed().as_secs_f64();
        output::print_text(&format!(
            "lessons on that cluster: {passed} passed, {failed} failed, {skipped} skipped, {took:.1} s"
        ))?;
        if failed > 0 { Err(CliError::failed("")) } else { Ok(()) }
    }

    /// Plays a lesson in the console, or without `console` as lines.
    pub(super) fn play(&self, lesson: Lesson, console: Option<ConsoleOptions>) -> CliResult {
        let cluster = self.attach(console.is_none())?;
        let unplayable = |reason| {
            CliError::new(
                ExitStatus::Unavailable,
                format!("{} cannot be played on that cluster: {reason}", lesson.name),
            )
        };
        let mut host = self.host_for(&cluster, &lesson).map_err(unplayable)?;

        let Some(console) = console else {
            let needs_node_command = unplayable_reason(&lesson, cluster.broker_count(), None).is_some();
            if needs_node_command {
                node_faults::confirm_on_stdin(&cluster)?;
            }
            let result = print_lesson(lesson, &mut host);
            return clean_up(&host).and(result);
        };

        let mut backend = LessonBackend::new(AttachedBackend::new(&cluster).with_sql(RepeatingQuery::start));
        backend.cluster_lesson = Some(Box::new(LiveLesson::open(Arc::new(lesson), host.clone())?));
        let exit = run::run_console(backend, console);
        host.stop();

        // Topics cannot be deleted while the controller may be down.
        if node_faults::offer_to_heal(&cluster, matches!(exit, Ok(ConsoleExitReason::Quit)))? {
            clean_up(&host)?;
        } else {
            let topics: Vec<&str> = host.topics().filter(|name| cluster.has_topic(name)).collect();
            output::print_notice(&format!("The topics of the lesson stay too: {}.", topics.join(", ")));
        }
        exit.map(drop).map_err(CliError::from)
    }
}

/// Leaves the cluster as it was before the lesson.
fn clean_up(host: &AttachedLessonHost) -> CliResult {
    host.clean_up().map_err(|left| CliError::failed(format!("the cluster is not as it was: {left}")))
}
