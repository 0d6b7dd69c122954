//! `kafkarium play --attached`: plays and checks lessons on an existing cluster, such as Apache
//! Kafka.
//!
//! Invariant: however a lesson ends, its faults are healed or listed, and what it has created is
//! removed or listed.
//!
//! Not here: what a lesson does there (`kafkarium_player`), and what it may change
//! (`kafkarium_attached`).

use super::lesson_output::{check_lesson, format_check_progress, print_lesson, print_next_lesson};
use crate::cli::common::output;
use crate::cli::common::signals::{ShutdownSignal, exit_as_if_killed};
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::remote::attached;
use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::node_faults::{self, HealPolicy};
use kafkarium_attached::{
    AttachedBackend, AttachedCluster, ChangePermission, LessonRefusal, NodeCommand,
};
use kafkarium_command::{Reply, parse_line};
use kafkarium_lessons::parse_builtin;
use kafkarium_player::{AttachedLessonHost, LessonBackend, LiveLesson, unplayable_reason};
use kafkarium_sql::repeating_query::RepeatingQuery;
use kafkarium_tui::terminal::run::{self, ConsoleOptions};
use kafkarium_view::lesson_model::Lesson;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

/// The timeout for the brokers of an attached cluster.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(15);
/// The limit of requests per second to an attached cluster, because a lesson waits for what it
/// observes.
const REQUEST_BUDGET: u32 = 100;
/// How often it is checked whether a signal has ended the lesson.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How often the progress of a `restart` is printed.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
/// The command that waits until the brokers have recovered from a lesson's faults.
const AWAIT_RECOVERY: &str = "wait under-replicated = 0 --within 90s";

/// An existing cluster that lessons may change.
pub(crate) struct AttachedLessonCluster<'a> {
    connection: &'a ConnectionArgs,
    node_command: Option<NodeCommand>,
    permission: ChangePermission,
    signal: ShutdownSignal,
    /// How far a check has got, for the message after a signal.
    check_progress: Option<String>,
}

impl<'a> AttachedLessonCluster<'a> {
    /// `may_operate`: lessons may also change what they have not created.
    pub(crate) fn new(
        connection: &'a ConnectionArgs,
        node_command: Option<&NodeCommand>,
        may_operate: bool,
    ) -> Result<AttachedLessonCluster<'a>, CliError> {
        connection.choose_for_change()?;
        Ok(AttachedLessonCluster {
            connection,
            node_command: node_faults::choose_node_command(node_command, connection)?,
            permission: if may_operate {
                ChangePermission::OperatingLesson
            } else {
                ChangePermission::Lesson
            },
            signal: ShutdownSignal::register()?,
            check_progress: None,
        })
    }

    /// Attaches anew, so that the ledger counts from the beginning of a lesson. `has_terminal`: no
    /// console opens.
    fn attach(&self, has_terminal: bool) -> Result<AttachedCluster, CliError> {
        let cluster =
            attached::attach_cluster(self.connection, None, REQUEST_BUDGET, self.permission)?;
        cluster.poll_continuously();
        self.signal.set_ending(false);
        node_faults::close_on_signal(&cluster, &self.signal);

        let has_responded = cluster.wait_for_brokers(ATTACH_TIMEOUT);
        self.exit_if_signalled();
        if !has_responded {
            return Err(CliError::new(ExitStatus::Unreachable, cluster.status().to_text()));
        }

        if let Some(node_command) = self.node_command.clone() {
            cluster.use_node_command(node_command, has_terminal);
        }
        Ok(cluster)
    }

    /// Ends the process if a signal has asked for that. The caller has left nothing on the cluster.
    fn exit_if_signalled(&self) {
        if let Some(kind) = self.signal.received() {
            if let Some(progress) = &self.check_progress {
                output::print_notice(&format!("kafkarium: interrupted: {progress}"));
            }
            exit_as_if_killed(kind);
        }
    }

    /// The host for a lesson, or why it cannot be played there.
    fn host_for(
        &self,
        cluster: &AttachedCluster,
        lesson: &Lesson,
    ) -> Result<AttachedLessonHost, LessonRefusal> {
        if let Some(reason) =
            unplayable_reason(lesson, cluster.broker_count(), self.node_command.as_ref())
        {
            return Err(LessonRefusal::Unsuitable(reason));
        }
        if lesson.dedicated_controllers > 0
            && cluster.dedicated_controller_count(ATTACH_TIMEOUT) == 0
        {
            let reason = "it needs dedicated controllers, and the cluster shows none";
            return Err(LessonRefusal::Unsuitable(reason.to_owned()));
        }
        AttachedLessonHost::new(cluster.clone(), lesson)
    }

    /// Checks every lesson that can run there. It asks no question.
    pub(crate) fn check(&mut self, lessons: Vec<Lesson>) -> CliResult {
        let started_at = Instant::now();
        let mut skipped = 0;
        let mut passed = 0;
        let mut failed = 0;
        let total = lessons.len();

        for lesson in lessons {
            self.check_progress = Some(format_check_progress(passed, failed, total));
            let cluster = self.attach(true)?;
            cluster.confirm_faults(true);
            let mut host = match self.host_for(&cluster, &lesson) {
                Ok(host) => host,
                // The author of a script has to notice that it was not checked.
                Err(LessonRefusal::NeedsOperate(reason)) if !is_builtin(&lesson) => {
                    failed += 1;
                    output::print_text(&format!("NO  {}\n{}: {reason}", lesson.name, lesson.file))?;
                    continue;
                }
                Err(reason) => {
                    skipped += 1;
                    output::print_text(&format!("--  {:<28} {reason}", lesson.name))?;
                    continue;
                }
            };

            let check = move || check_lesson(lesson, &mut host);
            if self.play_and_clean_up(&cluster, HealPolicy::Heal, check)? {
                passed += 1;
            } else {
                failed += 1;
            }
        }

        let took = started_at.elapsed().as_secs_f64();
        output::print_text(&format!(
            "lessons on that cluster: {passed} passed, {failed} failed, {skipped} skipped, \
             {took:.1} s"
        ))?;
        if failed > 0 { Err(CliError::failed("")) } else { Ok(()) }
    }

    /// Plays a lesson in the console, or without `console` as lines.
    pub(crate) fn play(&self, lesson: Lesson, console: Option<ConsoleOptions>) -> CliResult {
        let cluster = self.attach(console.is_none())?;
        let mut host = self.host_for(&cluster, &lesson).map_err(|reason| {
            CliError::new(
                ExitStatus::Unavailable,
                format!("{} cannot be played on that cluster: {reason}", lesson.name),
            )
        })?;
        self.exit_if_signalled();

        let Some(console) = console else {
            let needs_node_command =
                unplayable_reason(&lesson, cluster.broker_count(), None).is_some();
            let confirmed = cluster.clone();
            return self.play_and_clean_up(&cluster, HealPolicy::AskOrHeal, move || {
                if needs_node_command {
                    node_faults::confirm_on_stdin(&confirmed)?;
                }
                let name = lesson.name.clone();
                print_lesson(lesson, &mut host)?;
                print_next_lesson(&name)
            });
        };

        let mut backend =
            LessonBackend::new(AttachedBackend::new(&cluster).with_sql(RepeatingQuery::start));
        backend.cluster_lesson = Some(Box::new(LiveLesson::open(Arc::new(lesson), host)?));
        let exit = node_faults::catch_panic(|| Ok(run::run_console(backend, console).map(drop)?));

        self.signal.set_ending(true);
        self.clean_up(&cluster, HealPolicy::AskOrHeal.after(&exit))?;
        exit
    }

    /// Plays a lesson without a console, and cleans up however it ends. After a signal it does not
    /// return.
    ///
    /// The lesson has a thread of its own, because one of its lines can wait for minutes.
    fn play_and_clean_up<T: Send + 'static>(
        &self,
        cluster: &AttachedCluster,
        policy: HealPolicy,
        play: impl FnOnce() -> Result<T, CliError> + Send + 'static,
    ) -> Result<T, CliError> {
        let (sender, receiver) = channel();
        // After a signal the receiver is gone.
        std::thread::Builder::new()
            .name("lesson".to_owned())
            .spawn(move || drop(sender.send(play())))?;

        let mut printed_at = Instant::now();
        let result = loop {
            match receiver.recv_timeout(POLL_INTERVAL) {
                _ if self.signal.received().is_some() => break Err(CliError::failed("")),
                Ok(result) => break result,
                Err(RecvTimeoutError::Disconnected) => {
                    break Err(CliError::internal("the lesson's thread has panicked"));
                }
                Err(RecvTimeoutError::Timeout) => {}
            }
            if printed_at.elapsed() >= PROGRESS_INTERVAL {
                printed_at = Instant::now();
                if let Some(progress) = cluster.restart_progress() {
                    output::print_notice(&format!("The restart waits: {progress}."));
                }
            }
        };

        let cleaned = self.clean_up(cluster, policy.after(&result));
        if let (Some(_), Err(error)) = (self.signal.received(), &cleaned) {
            output::print_notice(&format!("kafkarium: {}", error.reason));
        }
        self.exit_if_signalled();
        cleaned.and(result)
    }

    /// Heals the faults of a lesson, removes what it has created, and says what it has removed and
    /// what stays.
    fn clean_up(&self, cluster: &AttachedCluster, policy: HealPolicy) -> CliResult {
        cluster.stop_clients();
        let healed = node_faults::leave_cluster(cluster, &self.signal, policy);

        let changes = cluster.foreign_changes();
        if !changes.is_empty() {
            output::print_notice(&format!(
                "These changes of the cluster are not reverted:\n  {}",
                changes.join("\n  ")
            ));
        }
        // Topics cannot be deleted while the controller may be down.
        if !matches!(healed, Ok(true)) {
            node_faults::print_remaining_resources(cluster);
            return healed.map(drop);
        }

        let report = cluster.remove_created();
        if !report.removed.is_empty() {
            output::print_notice(&format!(
                "The clean-up has removed {}.",
                report.removed.join(", ")
            ));
        }
        report.kept.iter().for_each(|sentence| output::print_notice(sentence));

        // The next lesson must not kill a broker while another one is still catching up.
        let mut errors = report.errors;
        if cluster.has_run_node_command()
            && self.signal.received().is_none()
            && let Reply::Failed { reason, .. } =
                cluster.execute_command(parse_line(AWAIT_RECOVERY).expect("a command"))
        {
            errors.push(reason);
        }
        if errors.is_empty() {
            return Ok(());
        }
        Err(CliError::failed(format!("the cluster was not fully restored: {}", errors.join("; "))))
    }
}

/// Whether a lesson is one of the built-in ones, unchanged.
fn is_builtin(lesson: &Lesson) -> bool {
    parse_builtin(&lesson.name).is_some_and(|builtin| builtin.source == lesson.source)
}
