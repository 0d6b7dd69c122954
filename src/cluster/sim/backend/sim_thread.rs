//! The thread of a simulated cluster, and the turns that it takes with the console.
//!
//! Invariants: only this thread advances time. It runs jobs in the order of their arrival, and
//! rounds of events between them. It begins neither while the console holds the simulation, and the
//! console gets it only after its own jobs. A run that panics stops.
//!
//! Not here: what the jobs are (`backend`).

use crate::interactive::InteractiveSim;
use kafkarium_base::panics::catch_expected;
use kafkarium_base::time::Instant as SimInstant;
use kafkarium_view::SimProgress;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::any::Any;
use std::cell::OnceCell;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

/// The longest real time between two rounds while time passes.
const MAX_SLEEP: Duration = Duration::from_millis(10);
/// How long other threads can use the simulation between two rounds while time is behind.
const MIN_SLEEP: Duration = Duration::from_micros(300);
/// The longest wait while time is paused.
const PAUSED_SLEEP: Duration = Duration::from_secs(1);
/// The most real time that counts in one round: after a stall the simulation does not catch up.
const MAX_CATCH_UP: Duration = Duration::from_millis(200);
/// The console waits for work that is younger than this, so that a short command and its result
/// appear in one frame.
const SHORT_WORK: Duration = Duration::from_millis(120);

thread_local! {
    /// The simulation that this thread runs. A timeline can be copied, so it reports its progress
    /// to a function without state.
    static OWN_SIM: OnceCell<Arc<SharedSim>> = const { OnceCell::new() };
}

/// The kind of a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum JobKind {
    /// A command of the console, or an action of a lesson's reader.
    ConsoleCommand,
    /// A request of a screen, which changes nothing.
    ConsoleQuery,
    /// A command of another program.
    ApiCommand,
}

/// Tells a job to end its command early.
#[derive(Debug, Clone, Default)]
pub(super) struct EndSignal(Arc<AtomicBool>);

impl EndSignal {
    pub(super) fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

struct Job {
    kind: JobKind,
    /// `None` if it cannot be ended.
    end_signal: Option<EndSignal>,
    run: Box<dyn FnOnce(&SharedSim) + Send>,
}

/// What the thread is doing.
struct Work {
    started_at: Instant,
    /// `None`: a round of events.
    job: Option<JobKind>,
    end_signal: Option<EndSignal>,
}

/// Which thread may use the simulation, and what waits for it.
#[derive(Default)]
struct Schedule {
    /// The console and each connection of another program have one job at most.
    jobs: VecDeque<Job>,
    /// The console's jobs that have not ended, including the running one.
    console_jobs: usize,
    work: Option<Work>,
    is_held_by_console: bool,
    is_stopped: bool,
}

impl Schedule {
    /// The signal of the first command that can be ended, whether it runs or waits for its turn.
    fn end_signal(&self) -> Option<&EndSignal> {
        let running = self.work.as_ref().and_then(|work| work.end_signal.as_ref());
        running.or_else(|| self.jobs.iter().find_map(|job| job.end_signal.as_ref()))
    }
}

/// A simulation, and what its threads share.
pub(super) struct SharedSim {
    sim: Mutex<InteractiveSim>,
    schedule: Mutex<Schedule>,
    /// Ends the thread's sleep between two rounds.
    job_added: Condvar,
    /// The thread or the console has ended its turn.
    turn_ended: Condvar,
    is_console_waiting: AtomicBool,
    /// Whether real time is ignored. Unlike in a pause, commands take the time that they need.
    is_clock_held: AtomicBool,
    /// The virtual time that the present work has reached, in milliseconds.
    progress_ms: AtomicU64,
    panic_message: OnceLock<String>,
}

impl SharedSim {
    /// Starts the thread, with the clock held.
    ///
    /// # Errors
    /// If the thread cannot be started.
    pub(super) fn start(sim: InteractiveSim) -> std::io::Result<Arc<SharedSim>> {
        let shared = Arc::new(SharedSim {
            progress_ms: AtomicU64::new(sim.timeline().now().as_millis()),
            sim: Mutex::new(sim),
            schedule: Mutex::default(),
            job_added: Condvar::new(),
            turn_ended: Condvar::new(),
            is_console_waiting: AtomicBool::new(false),
            is_clock_held: AtomicBool::new(true),
            panic_message: OnceLock::new(),
        });

        let own = Arc::clone(&shared);
        std::thread::Builder::new()
            .name("world".to_owned())
            .spawn(move || OWN_SIM.with(|cell| cell.get_or_init(|| own).run()))?;
        Ok(shared)
    }

    /// Ends a long command after its present slice.
    pub(super) fn end_command(&self) {
        if let Some(EndSignal(is_set)) = self.schedule.lock().end_signal() {
            is_set.store(true, Ordering::Relaxed);
        }
    }

    /// Ends the thread after its present work, and discards the jobs that have not begun.
    pub(super) fn stop(&self) {
        self.end_command();
        let mut schedule = self.schedule.lock();
        schedule.is_stopped = true;
        schedule.jobs.clear();
        self.job_added.notify_all();
        self.turn_ended.notify_all();
    }

    /// Lets virtual time follow real time from now on, unless the cluster is paused.
    pub(super) fn release_clock(&self) {
        self.is_clock_held.store(false, Ordering::Relaxed);
    }

    /// The message of the run's panic, if it panicked.
    pub(super) fn panic_message(&self) -> Option<&String> {
        self.panic_message.get()
    }

    /// Waits for the simulation, however long the present work takes. A run that panicked can still
    /// be viewed.
    pub(super) fn lock_sim(&self) -> MutexGuard<'_, InteractiveSim> {
        self.sim.lock()
    }

    /// Calls `act` with the simulation; `None` if it panics, or the run has panicked before.
    pub(super) fn try_with_sim<T>(&self, act: impl FnOnce(&mut InteractiveSim) -> T) -> Option<T> {
        if self.panic_message().is_some() {
            return None;
        }

        let mut sim = self.lock_sim();
        // A lesson can have replaced the timeline.
        sim.timeline_mut().on_progress = report_progress;
        let result = catch_expected(|| act(&mut sim));

        self.progress_ms.store(sim.timeline().now().as_millis(), Ordering::Relaxed);
        result.map_err(|panic| self.record_panic(&*panic)).ok()
    }

    fn record_panic(&self, panic: &(dyn Any + Send)) {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("it panicked");
        self.panic_message.get_or_init(|| text.to_owned());
    }

    /// Adds a job for the thread, unless that has stopped. A job of the console ends its turn.
    pub(super) fn add_job(&self, kind: JobKind, run: impl FnOnce(&SharedSim) + Send + 'static) {
        self.add_job_with_signal(kind, None, run);
    }

    /// The same for a job that watches a signal, which [`SharedSim::end_command`] sets.
    pub(super) fn add_job_with_signal(
        &self,
        kind: JobKind,
        end_signal: Option<EndSignal>,
        run: impl FnOnce(&SharedSim) + Send + 'static,
    ) {
        let mut schedule = self.schedule.lock();
        if schedule.is_stopped {
            return;
        }

        schedule.jobs.push_back(Job { kind, end_signal, run: Box::new(run) });
        self.job_added.notify_all();
        if kind != JobKind::ApiCommand {
            schedule.console_jobs += 1;
            schedule.is_held_by_console = false;
            self.turn_ended.notify_all();
        }
    }

    /// Begins the console's turn. A round of events ends early for it.
    ///
    /// # Errors
    /// The progress of work that has taken longer than [`SHORT_WORK`].
    pub(super) fn try_hold_for_console(&self) -> Result<(), SimProgress> {
        let asked_at = Instant::now();
        let mut schedule = self.schedule.lock();
        self.is_console_waiting.store(true, Ordering::Relaxed);

        while schedule.work.is_some() || schedule.console_jobs > 0 {
            let since =
                schedule.work.as_ref().map_or(asked_at, |work| work.started_at.min(asked_at));
            let elapsed = since.elapsed();
            let Some(left) = SHORT_WORK.checked_sub(elapsed) else {
                self.is_console_waiting.store(false, Ordering::Relaxed);
                let job = schedule.work.as_ref().and_then(|work| work.job);
                let mut jobs = schedule.jobs.iter().map(|job| job.kind).chain(job);
                return Err(SimProgress {
                    at_ms: self.progress_ms.load(Ordering::Relaxed),
                    elapsed,
                    is_command: jobs.any(|kind| kind != JobKind::ConsoleQuery),
                    can_be_ended: schedule.end_signal().is_some(),
                });
            };
            self.turn_ended.wait_for(&mut schedule, left);
        }

        self.is_console_waiting.store(false, Ordering::Relaxed);
        schedule.is_held_by_console = true;
        Ok(())
    }

    /// Ends the console's turn.
    pub(super) fn release_from_console(&self) {
        self.schedule.lock().is_held_by_console = false;
        self.turn_ended.notify_all();
    }

    /// Waits for the simulation, and for the console's jobs before that. In the console's turn
    /// there is nothing to wait for.
    pub(super) fn lock_sim_for_console(&self) -> MutexGuard<'_, InteractiveSim> {
        let mut schedule = self.schedule.lock();
        self.is_console_waiting.store(true, Ordering::Relaxed);
        self.turn_ended.wait_while(&mut schedule, |schedule| {
            schedule.work.is_some() || schedule.console_jobs > 0
        });

        let sim = self.lock_sim();
        self.is_console_waiting.store(false, Ordering::Relaxed);
        drop(schedule);
        self.turn_ended.notify_all();
        sim
    }

    /// Runs jobs and rounds until [`SharedSim::stop`].
    fn run(&self) {
        let mut counted_until = Instant::now();
        let mut sleep = Duration::ZERO;
        while let Some(mut schedule) = self.await_turn(sleep) {
            let job = schedule.jobs.pop_front();
            let kind = job.as_ref().map(|job| job.kind);
            let end_signal = job.as_ref().and_then(|job| job.end_signal.clone());
            schedule.work = Some(Work { started_at: Instant::now(), job: kind, end_signal });
            drop(schedule);

            if let Some(job) = job {
                (job.run)(self);
            }
            if sleep == PAUSED_SLEEP {
                // Time was paused: this real time does not count.
                counted_until = Instant::now();
            }
            sleep = if kind.is_some() {
                Duration::ZERO
            } else {
                let real = std::mem::replace(&mut counted_until, Instant::now()).elapsed();
                self.try_with_sim(|sim| self.run_round(sim, real)).unwrap_or(PAUSED_SLEEP)
            };

            let mut schedule = self.schedule.lock();
            schedule.work = None;
            if kind.is_some_and(|kind| kind != JobKind::ApiCommand) {
                schedule.console_jobs -= 1;
            }
            self.turn_ended.notify_all();
        }
    }

    /// Sleeps unless there is a job, and lets the console take its turn. `None` after a stop.
    fn await_turn(&self, sleep: Duration) -> Option<MutexGuard<'_, Schedule>> {
        let is_idle = |schedule: &mut Schedule| schedule.jobs.is_empty() && !schedule.is_stopped;
        let mut schedule = self.schedule.lock();
        self.job_added.wait_while_for(&mut schedule, is_idle, sleep);

        let is_turn_of_console = |schedule: &mut Schedule| {
            let is_next =
                self.is_console_waiting.load(Ordering::Relaxed) && schedule.console_jobs == 0;
            (schedule.is_held_by_console || is_next) && !schedule.is_stopped
        };
        self.turn_ended.wait_while(&mut schedule, is_turn_of_console);
        (!schedule.is_stopped).then_some(schedule)
    }

    /// Advances time by what has passed in `real`. Returns the time until the next round.
    fn run_round(&self, sim: &mut InteractiveSim, real: Duration) -> Duration {
        if self.is_clock_held.load(Ordering::Relaxed) && !sim.is_paused() {
            return MAX_SLEEP;
        }

        let should_end = || self.is_console_waiting.load(Ordering::Relaxed);
        let is_behind = sim.advance_unless(real.min(MAX_CATCH_UP), &should_end);
        match (is_behind, sim.time_to_next_event()) {
            (true, _) => MIN_SLEEP,
            (false, Some(sleep)) => sleep.clamp(MIN_SLEEP, MAX_SLEEP),
            (false, None) if sim.has_lesson_timer() => MAX_SLEEP,
            (false, None) => PAUSED_SLEEP,
        }
    }
}

fn report_progress(now: SimInstant) {
    OWN_SIM.with(|cell| {
        if let Some(shared) = cell.get() {
            shared.progress_ms.store(now.as_millis(), Ordering::Relaxed);
        }
    });
}
