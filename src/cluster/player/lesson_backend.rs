//! [`LessonBackend`]: a cluster with lessons beside it, each on a simulated cluster of its own.
//!
//! Invariants: the user's cluster continues during a lesson, and is not affected by it.
//!
//! Not here: the text of a lesson (`sim_lesson`), and the display.

use crate::build_interactive_sim;
use crate::incident::refusal_in_incident;
use crate::sim_lesson::{begin_lesson, sim_before_lesson};
use kafkarium_command::{
    Command, CommandDoc, ConsoleCommandOutcome, LineCompletion, ProduceFormInput, Reply, parse_line,
};
use kafkarium_lessons::{lesson, reseed_incident};
#[cfg(not(target_family = "wasm"))]
use kafkarium_sim::backend::SimConsoleBackend;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_view::cluster_api::{
    Caller, ClusterApi, ClusterReport, ClusterReportScope, EventPage,
};
use kafkarium_view::command_history::ClusterCommandHistory;
use kafkarium_view::lesson_model::Lesson;
use kafkarium_view::{
    ClusterView, CommandEffectSeverity, ConsoleBackend, ConsoleCommandReply, ConsoleReader,
    DeleteCommandPreview, LessonReaderAction, LessonView, NewScramCredential,
    PredictedCommandEffect, SimProgress, SubmittedCommandId, TopicSummary, ViewChangeLevel,
    ViewRequest,
};
use serde_json::Value;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

/// A seed that differs between neighbours, and is short enough to read out.
pub fn new_incident_seed() -> u64 {
    RandomState::new().hash_one(0) % 10_000
}

fn builtin_with_seed(name: &str, seed: u64) -> Result<Arc<Lesson>, String> {
    let lesson = lesson(name).ok_or_else(|| format!("there is no lesson {name}"))?;
    match lesson.incident {
        Some(_) => reseed_incident(lesson, seed).map(Arc::new).map_err(|error| error.to_string()),
        None => Ok(Arc::clone(lesson)),
    }
}

/// A backend for the simulated cluster of a lesson.
pub trait LessonSimRunner: ConsoleBackend + Sized {
    /// Takes over a simulation.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    fn start(sim: InteractiveSim) -> std::io::Result<Self>;

    /// Changes the simulation, on the thread that advances its time.
    fn change_sim(&mut self, change: impl FnOnce(&mut InteractiveSim) + Send + 'static);

    /// Access for other programs, if it has that.
    fn shared_api(&self) -> Option<Arc<dyn ClusterApi>> {
        None
    }
}

/// A thread advances the time.
#[cfg(not(target_family = "wasm"))]
impl LessonSimRunner for SimConsoleBackend {
    fn start(sim: InteractiveSim) -> std::io::Result<SimConsoleBackend> {
        SimConsoleBackend::open(sim)
    }

    fn change_sim(&mut self, change: impl FnOnce(&mut InteractiveSim) + Send + 'static) {
        SimConsoleBackend::change_sim(self, change);
    }

    fn shared_api(&self) -> Option<Arc<dyn ClusterApi>> {
        Some(self.api())
    }
}

/// The owner advances the time.
impl LessonSimRunner for InteractiveSim {
    fn start(sim: InteractiveSim) -> std::io::Result<InteractiveSim> {
        Ok(sim)
    }

    fn change_sim(&mut self, change: impl FnOnce(&mut InteractiveSim) + Send + 'static) {
        change(self);
    }
}

/// A lesson that runs on the user's own cluster, or an incident there that a class shares.
pub trait ClusterLesson: Send {
    /// Returns its page, and marks it as read. `None` while it is not known.
    fn take_view(&self) -> Option<LessonView>;
    /// Whether the page has changed since it was last read.
    fn has_changed(&self) -> bool;
    /// Whether views and replies have to hide faults and diagnoses.
    fn conceals_cause(&self) -> bool;
    /// Whether its reader can end it, and keep the cluster.
    fn can_be_left(&self) -> bool {
        false
    }
    fn handle_action(&self, action: &LessonReaderAction);
}

/// A console backend that forwards to the open lesson's simulated cluster, or else to the user's
/// cluster.
pub struct LessonBackend<P, L> {
    base: P,
    /// The simulated cluster of the open lesson.
    lesson_sim: Option<L>,
    /// The lesson or incident on the user's cluster.
    pub cluster_lesson: Option<Box<dyn ClusterLesson>>,
    /// The seed of the next incident; `None`: a random one.
    pub incident_seed: Option<u64>,
    /// The console shows another cluster than before.
    has_switched: bool,
    replies: Vec<ConsoleCommandReply>,
    /// The API of the user's cluster, and the API that programs currently use.
    apis: Option<(Arc<dyn ClusterApi>, SwappableApi)>,
}

// Not `parking_lot`, which would add its queues of waiting threads to the page.
type SwappableApi = Arc<RwLock<Arc<dyn ClusterApi>>>;

/// Forwards API calls to the cluster that the console shows.
struct SwitchableClusterApi(SwappableApi);

impl SwitchableClusterApi {
    fn current(&self) -> Arc<dyn ClusterApi> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner))
    }
}

impl ClusterApi for SwitchableClusterApi {
    fn execute(&self, command: Command) -> Reply {
        self.current().execute(command)
    }

    fn execute_for(&self, command: Command, caller: &Caller) -> Reply {
        self.current().execute_for(command, caller)
    }

    fn recording_file_bytes(&self) -> Result<Vec<u8>, String> {
        self.current().recording_file_bytes()
    }

    fn recent_events(&self) -> Result<Vec<Value>, String> {
        self.current().recent_events()
    }

    fn report(&self, scope: &ClusterReportScope) -> ClusterReport {
        self.current().report(scope)
    }

    fn events_after(&self, after: u64, timeout: Duration) -> EventPage {
        self.current().events_after(after, timeout)
    }

    fn check_ready(&self) -> Result<(), String> {
        self.current().check_ready()
    }

    fn set_http_url(&self, url: &str) {
        self.current().set_http_url(url);
    }
}

#[cfg(not(target_family = "wasm"))]
impl<P: ConsoleBackend> LessonBackend<P, SimConsoleBackend> {
    /// Wraps a backend, with no lesson open. Each lesson gets a thread.
    pub fn new(base: P) -> Self {
        LessonBackend::with_base(base)
    }
}

impl LessonBackend<InteractiveSim, InteractiveSim> {
    /// The simulation that the console shows, whose time the caller advances.
    pub fn active_sim(&mut self) -> &mut InteractiveSim {
        self.lesson_sim.as_mut().unwrap_or(&mut self.base)
    }

    /// The user's simulation, also while a lesson is open.
    pub fn base_sim(&mut self) -> &mut InteractiveSim {
        &mut self.base
    }
}

impl<P: ConsoleBackend, L: LessonSimRunner> LessonBackend<P, L> {
    /// Wraps a backend, with no lesson open.
    pub fn with_base(base: P) -> Self {
        LessonBackend {
            base,
            lesson_sim: None,
            cluster_lesson: None,
            incident_seed: None,
            has_switched: false,
            replies: Vec::new(),
            apis: None,
        }
    }

    /// Returns an API that forwards to the open lesson's cluster, or else to the user's.
    pub fn install_forwarding_api(&mut self, base: Arc<dyn ClusterApi>) -> Arc<dyn ClusterApi> {
        let current = Arc::new(RwLock::new(Arc::clone(&base)));
        self.apis = Some((base, Arc::clone(&current)));
        Arc::new(SwitchableClusterApi(current))
    }

    fn switch_api(&self, to: Option<Arc<dyn ClusterApi>>) {
        if let Some((base, current)) = &self.apis {
            *current.write().unwrap_or_else(PoisonError::into_inner) =
                to.unwrap_or_else(|| Arc::clone(base));
        }
    }

    /// Opens a lesson on a cluster of its own; `allows_changes`: its reader may change that cluster
    /// from the beginning.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub fn open_lesson(
        &mut self,
        lesson: Arc<Lesson>,
        allows_changes: bool,
    ) -> std::io::Result<()> {
        let mut sim = build_interactive_sim(lesson);
        if allows_changes {
            sim.handle_lesson_action(&LessonReaderAction::TryOut);
        }
        self.open_lesson_sim(sim)
    }

    /// Opens a built-in lesson or incident by its name.
    fn open_builtin(&mut self, name: &str) -> Result<(), String> {
        let seed = self.incident_seed.unwrap_or_else(new_incident_seed);
        let lesson = builtin_with_seed(name, seed)?;

        // The console is open, and has to draw while an incident comes about.
        let mut runner = L::start(sim_before_lesson(&lesson)).map_err(|error| error.to_string())?;
        runner.change_sim(|sim| begin_lesson(sim, lesson));
        self.show_lesson_sim(runner);
        Ok(())
    }

    /// Shows a simulation that has a lesson.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub fn open_lesson_sim(&mut self, sim: InteractiveSim) -> std::io::Result<()> {
        self.show_lesson_sim(L::start(sim)?);
        Ok(())
    }

    fn show_lesson_sim(&mut self, lesson_sim: L) {
        self.base.reader().set_sql_query(None);
        self.switch_api(lesson_sim.shared_api());
        self.lesson_sim = Some(lesson_sim);
        self.has_switched = true;
    }

    fn active_backend(&self) -> &dyn ConsoleBackend {
        match &self.lesson_sim {
            Some(lesson_sim) => lesson_sim,
            None => &self.base,
        }
    }

    fn active_backend_mut(&mut self) -> &mut dyn ConsoleBackend {
        match &mut self.lesson_sim {
            Some(lesson_sim) => lesson_sim,
            None => &mut self.base,
        }
    }

    /// The lesson or incident on the user's cluster, while the console shows that cluster.
    fn shown_cluster_lesson(&self) -> Option<&dyn ClusterLesson> {
        if self.lesson_sim.is_some() { None } else { self.cluster_lesson.as_deref() }
    }

    fn conceals_cause(&self) -> bool {
        self.shown_cluster_lesson().is_some_and(ClusterLesson::conceals_cause)
    }

    fn push_error_reply(&mut self, line: String, reason: String) {
        let outcome = ConsoleCommandOutcome::Failed { reason, hint: String::new() };
        self.replies.push(ConsoleCommandReply::new(SubmittedCommandId(0), line, outcome));
    }
}

impl<P: ConsoleBackend, L: LessonSimRunner> ConsoleBackend for LessonBackend<P, L> {
    fn try_hold(&mut self) -> Result<(), SimProgress> {
        self.active_backend_mut().try_hold()
    }

    fn release(&mut self) {
        // A lesson can have opened since the user's cluster was held.
        self.base.release();
        self.active_backend_mut().release();
    }

    fn end_command(&mut self) {
        self.active_backend_mut().end_command();
    }

    fn view(&mut self, request: &ViewRequest) -> Arc<ClusterView> {
        self.has_switched = false;
        let mut view = self.active_backend_mut().view(request);

        if let Some(page) = self.shown_cluster_lesson().and_then(ClusterLesson::take_view) {
            let view = Arc::make_mut(&mut view);
            // Only the teacher changes the cluster of a class.
            if let Some(attached) = &mut view.host.attached {
                attached.may_change &= page.incident.is_none();
            }
            view.lesson = Some(page);
        }

        if self.conceals_cause() {
            Arc::make_mut(&mut view).conceal_causes(request.explain.as_ref());
        }
        view
    }

    fn poll_change(&mut self) -> ViewChangeLevel {
        let has_changed = self.has_switched
            || self.shown_cluster_lesson().is_some_and(ClusterLesson::has_changed);
        if has_changed { ViewChangeLevel::State } else { self.active_backend_mut().poll_change() }
    }

    fn submit_command(&mut self, line: &str) -> SubmittedCommandId {
        if self.conceals_cause()
            && let Ok(command) = parse_line(line)
            && let Some(reason) = refusal_in_incident(&command)
        {
            self.push_error_reply(line.to_owned(), reason.to_owned());
            return SubmittedCommandId(0);
        }
        self.active_backend_mut().submit_command(line)
    }

    fn take_replies(&mut self) -> Vec<ConsoleCommandReply> {
        let mut replies = std::mem::take(&mut self.replies);
        replies.extend(self.active_backend_mut().take_replies());
        replies
    }

    fn await_reply(&mut self, limit: Duration) {
        if self.replies.is_empty() {
            self.active_backend_mut().await_reply(limit);
        }
    }

    fn predict_effect(&self, line: &str) -> Option<PredictedCommandEffect> {
        // A forecast names the faults that a command ends or meets.
        let is_shown =
            |effect: &PredictedCommandEffect| effect.severity == CommandEffectSeverity::Refused;
        self.active_backend()
            .predict_effect(line)
            .filter(|effect| is_shown(effect) || !self.conceals_cause())
    }

    fn inverse_command(&self, line: &str) -> Option<String> {
        self.active_backend().inverse_command(line)
    }

    fn preview_deletion(&self, line: &str) -> Option<DeleteCommandPreview> {
        self.active_backend().preview_deletion(line)
    }

    fn request_refresh(&mut self) {
        self.active_backend_mut().request_refresh();
    }

    fn announce_process_stop(&mut self) {
        self.base.announce_process_stop();
    }

    fn confirm_faults(&mut self, is_confirmed: bool) {
        self.base.confirm_faults(is_confirmed);
    }

    fn complete_line(&self, line: &str) -> LineCompletion {
        self.active_backend().complete_line(line)
    }

    fn command_docs(&self) -> &[CommandDoc] {
        self.active_backend().command_docs()
    }

    fn command_history(&self) -> Result<ClusterCommandHistory, String> {
        self.active_backend().command_history()
    }

    fn export_recording(&self) -> Result<Vec<u8>, String> {
        self.active_backend().export_recording()
    }

    fn topics(&self, containing: &str, limit: usize) -> Vec<TopicSummary> {
        self.active_backend().topics(containing, limit)
    }

    fn reader(&mut self) -> &mut dyn ConsoleReader {
        self.active_backend_mut().reader()
    }

    fn produce(&mut self, draft: &ProduceFormInput) -> SubmittedCommandId {
        self.active_backend_mut().produce(draft)
    }

    fn set_password(&mut self, new: &NewScramCredential) -> Option<SubmittedCommandId> {
        self.active_backend_mut().set_password(new)
    }

    /// Opens or leaves a lesson. Any other action goes to the lesson that the console shows.
    fn apply_lesson_action(&mut self, action: LessonReaderAction) {
        match action {
            LessonReaderAction::Open(name) => {
                if let Err(reason) = self.open_builtin(&name) {
                    self.push_error_reply(format!("learn {name}"), reason);
                }
            }
            LessonReaderAction::Leave if self.lesson_sim.is_some() => {
                self.lesson_sim = None;
                self.switch_api(None);
                self.has_switched = true;
            }
            LessonReaderAction::Leave
                if self.cluster_lesson.as_deref().is_some_and(ClusterLesson::can_be_left) =>
            {
                self.cluster_lesson = None;
                self.has_switched = true;
            }
            action => match self.shown_cluster_lesson() {
                Some(incident) => incident.handle_action(&action),
                None => self.active_backend_mut().apply_lesson_action(action),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_sim::run::SimRun;
    use std::assert_matches;

    #[test]
    fn a_lesson_has_its_own_cluster_and_leaving_returns_to_the_base_cluster() {
        let mut base = InteractiveSim::new(SimRun::interactive(1, 5), 1);
        assert!(base.execute(Command::Demo).is_success());
        let mut backend = LessonBackend::new(base);
        let request = ViewRequest::default();
        let before = backend.view(&request);
        assert!((before.brokers.len(), before.lesson.is_none()) == (5, true));
        backend.apply_lesson_action(LessonReaderAction::Open("leader-failover".into()));
        assert_eq!(backend.poll_change(), ViewChangeLevel::State);
        let lesson = backend.view(&request);
        assert_eq!(
            (lesson.brokers.len(), lesson.lesson.as_ref().map(|lesson| lesson.scene)),
            (3, Some(0))
        );
        backend.apply_lesson_action(LessonReaderAction::Leave);
        assert_eq!(backend.view(&request), before);
        backend.apply_lesson_action(LessonReaderAction::Open("nothing".into()));
        assert_matches!(
            &backend.take_replies()[..],
            [ConsoleCommandReply { outcome: ConsoleCommandOutcome::Failed { .. }, .. }]
        );
    }
}
