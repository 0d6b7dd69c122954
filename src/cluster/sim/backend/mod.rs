//! [`SimConsoleBackend`]: the console's access to a simulated cluster, which runs on a thread of
//! its own.
//!
//! Invariants: whatever can advance virtual time is a job for that thread. A run that panics stops,
//! and [`SimConsoleBackend::panic_handle`] returns the reason.
//!
//! Not here: the order of jobs and views (`sim_thread`), how much virtual time passes, and the view
//! (`interactive`).

mod sim_thread;

use crate::interactive::{InteractiveSim, can_be_ended};
use kafkarium_base::panics::catch_expected;
use kafkarium_command::{
    Command, CommandDoc, LineCompletion, ProduceFormInput, Reply, command_docs, parse_line,
};
use kafkarium_view::cluster_api::{ClusterApi, ClusterReport, ClusterReportScope, EventPage};
use kafkarium_view::command_history::ClusterCommandHistory;
use kafkarium_view::{
    ClusterView, ConsoleBackend, ConsoleCommandReply, ConsoleReader, LessonReaderAction,
    PredictedCommandEffect, SimProgress, SubmittedCommandId, TailId, TailUpdate, TopicSummary,
    TopicTailRequest, ViewChangeLevel, ViewRequest,
};
use parking_lot::MutexGuard;
use sim_thread::{EndSignal, JobKind, SharedSim};
use std::sync::{Arc, mpsc};
use std::time::Duration;

/// The reply to commands after the run has panicked.
const PANICKED_ERROR: &str = "the simulated run panicked: leave the console, and kafkarium prints \
                              the command that repeats the run";
/// The reply to a request for a recording.
const NO_RECORDING_ERROR: &str = "a simulated cluster has no recording: `save NAME` writes your \
                                  commands as a script that plays them again";
/// The reply to a command of another program that had not begun when the cluster ended.
const ENDED_ERROR: &str = "the simulated cluster has ended before this command";

/// Whether the run panicked, also after the console has ended.
#[derive(Clone)]
pub struct SimPanicHandle(Arc<SharedSim>);

impl SimPanicHandle {
    /// The message of the run's panic, if it panicked.
    pub fn message(&self) -> Option<String> {
        self.0.panic_message().cloned()
    }
}

/// Starts the clock of [`SimConsoleBackend::open_with_held_clock`].
pub struct SimClockHandle(Arc<SharedSim>);

impl SimClockHandle {
    /// Lets virtual time follow real time from now on, unless the cluster is paused.
    pub fn release(&self) {
        self.0.release_clock();
    }
}

/// The console's backend for a simulated cluster, with the thread that advances its time.
pub struct SimConsoleBackend {
    shared: Arc<SharedSim>,
    commands: Vec<CommandDoc>,
}

impl SimConsoleBackend {
    /// Starts the thread that advances time.
    ///
    /// # Errors
    /// If the thread cannot be started.
    pub fn open(sim: InteractiveSim) -> std::io::Result<SimConsoleBackend> {
        let backend = SimConsoleBackend::open_with_held_clock(sim)?;
        backend.shared.release_clock();
        Ok(backend)
    }

    /// The same, but only commands advance time until [`SimClockHandle::release`], or until another
    /// program sends a request through [`SimConsoleBackend::api`].
    ///
    /// # Errors
    /// If the thread cannot be started.
    pub fn open_with_held_clock(sim: InteractiveSim) -> std::io::Result<SimConsoleBackend> {
        Ok(SimConsoleBackend { shared: SharedSim::start(sim)?, commands: command_docs() })
    }

    /// Access to the same cluster for other programs.
    pub fn api(&self) -> Arc<dyn ClusterApi> {
        Arc::new(SimClusterApi(Arc::clone(&self.shared)))
    }

    /// Access to a clock that is held.
    pub fn clock_handle(&self) -> SimClockHandle {
        SimClockHandle(Arc::clone(&self.shared))
    }

    /// Reports later whether the run panicked.
    pub fn panic_handle(&self) -> SimPanicHandle {
        SimPanicHandle(Arc::clone(&self.shared))
    }

    /// Changes the simulation on its thread, after the earlier commands. After a panic of the run
    /// nothing happens.
    pub fn change_sim(&self, change: impl FnOnce(&mut InteractiveSim) + Send + 'static) {
        self.shared.add_job(JobKind::ConsoleCommand, |shared| {
            shared.try_with_sim(change);
        });
    }

    fn sim(&self) -> MutexGuard<'_, InteractiveSim> {
        self.shared.lock_sim_for_console()
    }

    /// Runs a command on the simulation's thread. `run` gets the id for its reply.
    fn submit(
        &self,
        line: String,
        end_signal: Option<EndSignal>,
        run: impl FnOnce(&mut InteractiveSim, SubmittedCommandId, &str) + Send + 'static,
    ) -> SubmittedCommandId {
        let id = self.sim().next_command_id();
        self.shared.add_job_with_signal(JobKind::ConsoleCommand, end_signal, move |shared| {
            if shared.try_with_sim(|sim| run(sim, id, &line)).is_none() {
                shared.lock_sim().push_failure(id, &line, PANICKED_ERROR);
            }
        });
        id
    }
}

struct SimClusterApi(Arc<SharedSim>);

impl ClusterApi for SimClusterApi {
    fn execute(&self, command: Command) -> Reply {
        let (sender, reply) = mpsc::channel();
        let signal = EndSignal::default();
        let end_signal = can_be_ended(&command).then(|| signal.clone());
        self.0.add_job_with_signal(JobKind::ApiCommand, end_signal, move |shared| {
            let reply = shared.try_with_sim(|sim| sim.execute_unless(command, &|| signal.is_set()));
            shared.release_clock();
            // The receiver waits until it has the reply.
            let _ = sender.send(reply.unwrap_or_else(|| Reply::failed(PANICKED_ERROR)));
        });
        reply.recv().unwrap_or_else(|_| Reply::failed(ENDED_ERROR))
    }

    fn recording_file_bytes(&self) -> Result<Vec<u8>, String> {
        Err(NO_RECORDING_ERROR.to_owned())
    }

    fn report(&self, scope: &ClusterReportScope) -> ClusterReport {
        self.0.release_clock();
        self.0.lock_sim().cluster_report(scope)
    }

    fn events_after(&self, after: u64, _timeout: Duration) -> EventPage {
        self.0.release_clock();
        self.0.lock_sim().events_after(after)
    }

    fn set_http_url(&self, url: &str) {
        self.0.lock_sim().set_http_url(url);
    }

    fn check_ready(&self) -> Result<(), String> {
        self.0.release_clock();
        self.0
            .try_with_sim(|sim| sim.check_ready())
            .unwrap_or_else(|| Err(PANICKED_ERROR.to_owned()))
    }
}

impl Drop for SimConsoleBackend {
    fn drop(&mut self) {
        self.shared.stop();
    }
}

impl ConsoleBackend for SimConsoleBackend {
    fn try_hold(&mut self) -> Result<(), SimProgress> {
        self.shared.try_hold_for_console()
    }

    fn release(&mut self) {
        self.shared.release_from_console();
    }

    fn end_command(&mut self) {
        self.shared.end_command();
    }

    fn view(&mut self, request: &ViewRequest) -> Arc<ClusterView> {
        self.sim().view(request)
    }

    fn poll_change(&mut self) -> ViewChangeLevel {
        self.sim().poll_change()
    }

    fn submit_command(&mut self, line: &str) -> SubmittedCommandId {
        let signal = EndSignal::default();
        let is_long = parse_line(line).is_ok_and(|command| can_be_ended(&command));
        self.submit(line.to_owned(), is_long.then(|| signal.clone()), move |sim, id, line| {
            sim.run_submitted_line(id, line, &|| signal.is_set());
        })
    }

    fn take_replies(&mut self) -> Vec<ConsoleCommandReply> {
        self.sim().take_replies()
    }

    fn predict_effect(&self, line: &str) -> Option<PredictedCommandEffect> {
        self.sim().predict_effect(line)
    }

    fn inverse_command(&self, line: &str) -> Option<String> {
        self.sim().inverse_command(line)
    }

    fn complete_line(&self, line: &str) -> LineCompletion {
        self.sim().complete_line(line)
    }

    fn command_history(&self) -> Result<ClusterCommandHistory, String> {
        self.sim().command_history()
    }

    fn export_recording(&self) -> Result<Vec<u8>, String> {
        Err(NO_RECORDING_ERROR.to_owned())
    }

    fn command_docs(&self) -> &[CommandDoc] {
        &self.commands
    }

    fn topics(&self, containing: &str, limit: usize) -> Vec<TopicSummary> {
        self.sim().topics(containing, limit)
    }

    fn produce(&mut self, draft: &ProduceFormInput) -> SubmittedCommandId {
        let draft = draft.clone();
        self.submit("produce".to_owned(), None, move |sim, id, _| sim.run_produce_form(id, &draft))
    }

    fn apply_lesson_action(&mut self, action: LessonReaderAction) {
        self.change_sim(move |sim| sim.handle_lesson_action(&action));
    }

    fn reader(&mut self) -> &mut dyn ConsoleReader {
        self
    }
}

impl ConsoleReader for SimConsoleBackend {
    fn open_tail_reader(&mut self, request: &TopicTailRequest) -> TailId {
        self.sim().open_tail_reader(request)
    }

    fn poll_tail(&mut self, tail: TailId, limit: usize) -> TailUpdate {
        self.sim().poll_tail(tail, limit)
    }

    fn close_tail(&mut self, tail: TailId) {
        self.sim().close_tail(tail);
    }

    fn submit_read_only(&mut self, line: &str) {
        let line = line.to_owned();
        self.shared.add_job(JobKind::ConsoleQuery, move |shared| {
            // A query runs on a copy, so it works after a panic of the run too, and its own panic
            // only leaves it without a reply.
            let _ = catch_expected(|| shared.lock_sim().submit_read_only(&line));
        });
    }

    fn poll_read_only_reply(&mut self) -> Option<(String, Reply)> {
        self.sim().poll_read_only_reply()
    }
}
