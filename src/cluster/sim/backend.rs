//! [`SimConsoleBackend`]: the console's access to a simulated cluster, and the thread that advances
//! its time.
//!
//! Invariants: one thread advances time and executes commands, in their order. A view waits for one
//! of its rounds at most. A run that panics stops, and [`SimConsoleBackend::panic_handle`] returns
//! the reason.
//!
//! Not here: how much virtual time passes, and the view (`interactive`).

use crate::interactive::InteractiveSim;
use kafkarium_base::panics::catch_expected;
use kafkarium_command::{
    Command, CommandDoc, LineCompletion, ProduceFormInput, Reply, command_docs,
};
use kafkarium_view::cluster_api::{ClusterApi, ClusterReport, ClusterReportScope, EventPage};
use kafkarium_view::command_history::ClusterCommandHistory;
use kafkarium_view::{
    ClusterView, ConsoleBackend, ConsoleCommandReply, ConsoleReader, LessonReaderAction,
    PredictedCommandEffect, SubmittedCommandId, TailId, TailUpdate, TopicSummary, TopicTailRequest,
    ViewChangeLevel, ViewRequest,
};
use std::any::Any;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The longest real time between two rounds while time passes.
const MAX_SLEEP: Duration = Duration::from_millis(10);
/// How long other threads can use the simulation between two rounds while time is behind.
const MIN_SLEEP: Duration = Duration::from_micros(300);
/// The most real time that counts in one round: after a stall the simulation does not catch up.
const MAX_CATCH_UP: Duration = Duration::from_millis(200);
/// The reply to commands after the run has panicked.
const PANICKED_ERROR: &str = "the simulated run panicked: leave the console, and kafkarium prints \
                              the command that repeats the run";
/// The reply to a request for a recording.
const NO_RECORDING_ERROR: &str = "a simulated cluster has no recording: `save NAME` writes your \
                                  commands as a script that plays them again";
/// The longest wait while time is paused.
const PAUSED_SLEEP: Duration = Duration::from_secs(1);

struct SharedSim {
    sim: Mutex<InteractiveSim>,
    woken: Condvar,
    is_stopped: AtomicBool,
    /// Whether real time is ignored. Unlike in a pause, commands take the time that they need.
    is_clock_held: AtomicBool,
    panic_message: Mutex<Option<String>>,
}

impl SharedSim {
    fn lock_sim(&self) -> MutexGuard<'_, InteractiveSim> {
        // A run that panicked can still be viewed: its user wants to see it.
        self.sim.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls `act` with the simulation; `None` if it panics, or the run has panicked before.
    fn try_with_sim<T>(&self, act: impl FnOnce(&mut InteractiveSim) -> T) -> Option<T> {
        if self.has_panicked() {
            return None;
        }

        let mut sim = self.lock_sim();
        match catch_expected(|| act(&mut sim)) {
            Ok(result) => Some(result),
            Err(panic) => {
                self.record_panic(&*panic);
                None
            }
        }
    }

    fn release_clock(&self) {
        self.is_clock_held.store(false, Ordering::Relaxed);
    }

    fn has_panicked(&self) -> bool {
        self.panic_message.lock().unwrap_or_else(PoisonError::into_inner).is_some()
    }

    fn record_panic(&self, panic: &(dyn Any + Send)) {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("it panicked");
        self.panic_message
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .get_or_insert_with(|| text.to_owned());
    }
}

/// Whether the run panicked, also after the console has ended.
#[derive(Clone)]
pub struct SimPanicHandle(Arc<SharedSim>);

impl SimPanicHandle {
    /// The message of the run's panic, if it panicked.
    pub fn message(&self) -> Option<String> {
        self.0.panic_message.lock().unwrap_or_else(PoisonError::into_inner).clone()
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
        let shared = Arc::new(SharedSim {
            sim: Mutex::new(sim),
            woken: Condvar::new(),
            is_stopped: AtomicBool::new(false),
            is_clock_held: AtomicBool::new(true),
            panic_message: Mutex::new(None),
        });
        let thread_shared = Arc::clone(&shared);
        std::thread::Builder::new()
            .name("world".to_owned())
            .spawn(move || clock_loop(&thread_shared))?;
        Ok(SimConsoleBackend { shared, commands: command_docs() })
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
}

struct SimClusterApi(Arc<SharedSim>);

impl ClusterApi for SimClusterApi {
    fn execute(&self, command: Command) -> Reply {
        let reply = self.0.try_with_sim(|sim| sim.execute(command));
        self.0.release_clock();
        self.0.woken.notify_all();
        reply.unwrap_or_else(|| Reply::failed(PANICKED_ERROR))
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
        self.shared.is_stopped.store(true, Ordering::Relaxed);
        self.shared.woken.notify_all();
    }
}

/// Advances time until the backend is dropped or the run panics.
fn clock_loop(shared: &SharedSim) {
    let mut last = Instant::now();
    let mut sim = shared.lock_sim();
    while !shared.is_stopped.load(Ordering::Relaxed) {
        let now = Instant::now();
        let real = now.saturating_duration_since(last).min(MAX_CATCH_UP);
        last = now;

        if shared.has_panicked() {
            return;
        }
        if shared.is_clock_held.load(Ordering::Relaxed) && !sim.is_paused() {
            sim =
                shared.woken.wait_timeout(sim, MAX_SLEEP).unwrap_or_else(PoisonError::into_inner).0;
            continue;
        }

        let is_behind = match catch_expected(|| sim.advance(real)) {
            Ok(is_behind) => is_behind,
            Err(panic) => {
                shared.record_panic(&*panic);
                return;
            }
        };

        let sleep = match (is_behind, sim.time_to_next_event()) {
            (true, _) => MIN_SLEEP,
            (false, Some(sleep)) => sleep.clamp(MIN_SLEEP, MAX_SLEEP),
            (false, None) if sim.has_lesson_timer() => MAX_SLEEP,
            (false, None) => PAUSED_SLEEP,
        };
        sim = shared.woken.wait_timeout(sim, sleep).unwrap_or_else(PoisonError::into_inner).0;
        if sleep == PAUSED_SLEEP {
            // Time was paused: this real time does not count.
            last = Instant::now();
        }
    }
}

impl ConsoleBackend for SimConsoleBackend {
    fn view(&mut self, request: &ViewRequest) -> Arc<ClusterView> {
        self.shared.lock_sim().view(request)
    }

    fn poll_change(&mut self) -> ViewChangeLevel {
        self.shared.lock_sim().poll_change()
    }

    fn submit_command(&mut self, line: &str) -> SubmittedCommandId {
        let id = self.shared.try_with_sim(|sim| sim.submit_command(line));
        self.shared.woken.notify_all();
        id.unwrap_or_else(|| self.shared.lock_sim().reject_command(line, PANICKED_ERROR))
    }

    fn take_replies(&mut self) -> Vec<ConsoleCommandReply> {
        self.shared.lock_sim().take_replies()
    }

    fn predict_effect(&self, line: &str) -> Option<PredictedCommandEffect> {
        self.shared.lock_sim().predict_effect(line)
    }

    fn inverse_command(&self, line: &str) -> Option<String> {
        self.shared.lock_sim().inverse_command(line)
    }

    fn complete_line(&self, line: &str) -> LineCompletion {
        self.shared.lock_sim().complete_line(line)
    }

    fn command_history(&self) -> Result<ClusterCommandHistory, String> {
        self.shared.lock_sim().command_history()
    }

    fn export_recording(&self) -> Result<Vec<u8>, String> {
        Err(NO_RECORDING_ERROR.to_owned())
    }

    fn command_docs(&self) -> &[CommandDoc] {
        &self.commands
    }

    fn topics(&self, containing: &str, limit: usize) -> Vec<TopicSummary> {
        self.shared.lock_sim().topics(containing, limit)
    }

    fn produce(&mut self, draft: &ProduceFormInput) -> SubmittedCommandId {
        let id = self.shared.try_with_sim(|sim| sim.produce(draft));
        id.unwrap_or_else(|| self.shared.lock_sim().reject_command("produce", PANICKED_ERROR))
    }

    fn apply_lesson_action(&mut self, action: LessonReaderAction) {
        // After a panic nothing is left to do.
        let _ = self.shared.try_with_sim(|sim| sim.apply_lesson_action(action));
        self.shared.woken.notify_all();
    }

    fn reader(&mut self) -> &mut dyn ConsoleReader {
        self
    }
}

impl ConsoleReader for SimConsoleBackend {
    fn open_tail_reader(&mut self, request: &TopicTailRequest) -> TailId {
        self.shared.lock_sim().open_tail_reader(request)
    }

    fn poll_tail(&mut self, tail: TailId, limit: usize) -> TailUpdate {
        self.shared.lock_sim().poll_tail(tail, limit)
    }

    fn close_tail(&mut self, tail: TailId) {
        self.shared.lock_sim().close_tail(tail);
    }

    fn submit_read_only(&mut self, line: &str) {
        self.shared.lock_sim().submit_read_only(line);
    }

    fn poll_read_only_reply(&mut self) -> Option<(String, Reply)> {
        self.shared.lock_sim().poll_read_only_reply()
    }
}
