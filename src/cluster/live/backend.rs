//! [`LiveBackend`]: the console's access to a live cluster.
//!
//! Invariants: no call waits for a broker. A thread requests snapshots while the backend exists,
//! commands run on threads of their own and reply through [`ConsoleBackend::take_replies`], and the
//! runtime of the sockets reads records.
//!
//! Not here: the view (`observation`), and commands (`execute.rs`).

use crate::LiveCluster;
use kafkarium_cluster::execute::CommandError;
use kafkarium_command::{
    Command, CommandDoc, ConsoleCommandOutcome, LineCompletion, ProduceFormInput, Reply,
    command_docs, complete, parse_line, resolve_selector,
};
use kafkarium_observer::observation::recorder::FRAME_INTERVAL_MS;
use kafkarium_tasks::WorkloadTasks;
use kafkarium_tasks::console::{ConsoleClientTasks, ConsoleHost, SIM_ONLY_COMMANDS, StartSqlQuery};
use kafkarium_view::command_history::{ClusterCommandHistory, ClusterSetup};
use kafkarium_view::{
    ClusterView, CommandEffectSeverity, ConsoleBackend, ConsoleCommandReply, ConsoleReader,
    NewScramCredential, PredictedCommandEffect, SubmittedCommandId, TopicSummary, ViewChangeLevel,
    ViewRequest, ViewTimeMode,
};
use serde_json::Value;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How often snapshots are requested while there are no events. If that were a little more often
/// than states are recorded, only every second one would be.
const SNAPSHOT_INTERVAL: Duration = Duration::from_millis(FRAME_INTERVAL_MS);
/// The minimum time between two requests for snapshots.
const SNAPSHOT_MIN_INTERVAL: Duration = Duration::from_millis(40);

/// The console's backend for a live cluster.
pub struct LiveBackend {
    cluster: LiveCluster,
    commands: Vec<CommandDoc>,
    requests: ConsoleClientTasks<LiveCluster>,
    _observer: Arc<ObserverThread>,
    /// Whether messages are recorded for it.
    captures_messages: bool,
}

impl LiveBackend {
    /// Creates the backend of a console for a live cluster.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub fn open(cluster: &LiveCluster) -> std::io::Result<LiveBackend> {
        Ok(LiveBackend {
            _observer: cluster.ensure_observer_thread()?,
            cluster: cluster.clone(),
            // Commands that only a simulated cluster has, such as going back in time, are not
            // offered.
            commands: command_docs()
                .into_iter()
                .filter(|doc| !SIM_ONLY_COMMANDS.contains(&doc.name.as_str()))
                .collect(),
            requests: ConsoleClientTasks::new(cluster.clone()),
            captures_messages: false,
        })
    }

    /// The same with queries in SQL.
    pub fn with_sql(mut self, start: StartSqlQuery) -> LiveBackend {
        self.requests.start_sql = Some(start);
        self
    }

    /// Records messages only while they are in view.
    fn set_message_capture(&mut self, is_enabled: bool) {
        let recorder = &self.cluster.inner.host.wire;
        let was_enabled = std::mem::replace(&mut self.captures_messages, is_enabled);
        match (was_enabled, is_enabled) {
            (false, true) => recorder.add_watcher(),
            (true, false) => recorder.remove_watcher(),
            _ => {}
        }
    }
}

impl Drop for LiveBackend {
    fn drop(&mut self) {
        self.set_message_capture(false);
    }
}

/// Requests the brokers' snapshots regularly and records them, until it is dropped.
pub(crate) struct ObserverThread {
    is_stopped: Arc<AtomicBool>,
}

impl Drop for ObserverThread {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::Relaxed);
    }
}

impl LiveCluster {
    /// Samples the offsets of groups while one has members, unless the cluster is watched anyway.
    /// The verdict on a group needs commits from a longer time than a command can wait.
    pub fn sample_groups(&self) {
        let is_watched = self.inner.observer_thread.lock().strong_count() > 0;
        if !is_watched && self.inner.host.lock_subscriptions().has_members() {
            self.inner.refresh_snapshots();
        }
    }

    /// Watches the cluster. All callers share one thread.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub(super) fn ensure_observer_thread(&self) -> std::io::Result<Arc<ObserverThread>> {
        let mut current = self.inner.observer_thread.lock();
        if let Some(thread) = current.upgrade() {
            return Ok(thread);
        }

        self.inner.host.lock_observer().begin_recording();
        let is_stopped = Arc::new(AtomicBool::new(false));
        let weak = Arc::downgrade(&self.inner);
        let stopped = Arc::clone(&is_stopped);
        std::thread::Builder::new().name("observer".to_owned()).spawn(move || {
            let mut version = 0;
            while !stopped.load(Ordering::Relaxed) {
                let Some(supervisor) = weak.upgrade() else { return };
                supervisor.refresh_snapshots();
                supervisor.continue_background_audit();

                std::thread::sleep(SNAPSHOT_MIN_INTERVAL);
                let rest = SNAPSHOT_INTERVAL - SNAPSHOT_MIN_INTERVAL;
                version = supervisor.host.history.wait_for_change(version, rest);
            }
        })?;

        let thread = Arc::new(ObserverThread { is_stopped });
        *current = Arc::downgrade(&thread);
        Ok(thread)
    }
}

impl ConsoleHost for LiveCluster {
    const SQL_MIN_INTERVAL: Duration = Duration::from_secs(1);

    fn workload(&self) -> &WorkloadTasks {
        &self.inner.workload
    }

    fn execute_command(&self, command: Command) -> Reply {
        self.execute(command)
    }

    fn event_rows(&self) -> Vec<Value> {
        self.inner.host.lock_observer().observer.event_log_json()
    }
}

impl ConsoleBackend for LiveBackend {
    fn view(&mut self, request: &ViewRequest) -> Arc<ClusterView> {
        self.set_message_capture(request.wire.is_some());
        let host = &self.cluster.inner.host;
        let mut view = host.lock_observer().view(request);
        view.host.speed_permille = Some(host.clock.speed_permille());

        if let Some(request) = &request.wire {
            let clock = &host.clock;
            let mut wire =
                host.wire.view(request, clock.now(), clock.is_paused(), &host.running_brokers());
            if matches!(view.clock, ViewTimeMode::Rewound { .. }) {
                wire.rewind_to(view.at_ms * 1_000);
            }
            view.wire = Some(wire);
        }

        // Quitting the console ends the cluster, so its warning also names the other programs that
        // use it.
        let others = match self.cluster.inner.external_clients.load(Ordering::Relaxed) {
            0 => None,
            1 => Some("Another program is connected to the cluster.".to_owned()),
            count => Some(format!("{count} other programs are connected to the cluster.")),
        };
        let warnings: Vec<String> = view.host.quit_loses.take().into_iter().chain(others).collect();
        view.host.quit_loses = Some(warnings.join(" ")).filter(|text| !text.is_empty());

        Arc::new(view)
    }

    fn poll_change(&mut self) -> ViewChangeLevel {
        self.cluster.inner.host.lock_observer().observer.change_since_last_view()
    }

    fn submit_command(&mut self, line: &str) -> SubmittedCommandId {
        let cluster = self.cluster.clone();
        match parse_line(line) {
            Ok(command) => self
                .requests
                .spawn_command(line, move || cluster.execute(command).into_console_outcome()),
            Err(error) => self.requests.reply_now(
                line,
                ConsoleCommandOutcome::Failed { reason: error.to_string(), hint: String::new() },
            ),
        }
    }

    fn take_replies(&mut self) -> Vec<ConsoleCommandReply> {
        self.requests.take_replies()
    }

    fn await_reply(&mut self, limit: Duration) {
        self.requests.await_reply(limit);
    }

    fn predict_effect(&self, line: &str) -> Option<PredictedCommandEffect> {
        let command = parse_line(line).ok()?;
        let host = &self.cluster.inner.host;
        if command.needs_running_clock() && host.clock.is_paused() {
            return Some(PredictedCommandEffect::new(
                CommandEffectSeverity::Refused,
                "Not while time is paused.",
            ));
        }
        host.lock_observer().observer.predict_effect(&command)
    }

    fn announce_process_stop(&mut self) {
        self.cluster.inner.host.clock.announce_process_stop();
    }

    fn inverse_command(&self, line: &str) -> Option<String> {
        let command = parse_line(line).ok()?;
        // A selector such as `controller` may mean another broker by the time of the undo.
        let resolved = resolve_selector(command, |selector| {
            self.cluster.inner.host.lock_observer().observer.resolve_brokers(selector)
        });
        resolved.ok()?.undo_command().map(|undo| undo.to_string())
    }

    fn complete_line(&self, line: &str) -> LineCompletion {
        complete(line, &self.cluster.inner.host.lock_observer().observer)
    }

    fn command_history(&self) -> Result<ClusterCommandHistory, String> {
        let inner = &self.cluster.inner;
        let topics = inner.host.lock_observer().observer.topic_create_commands();
        let dedicated_controllers =
            u8::try_from(inner.lock_manifest().controllers().len()).unwrap_or(u8::MAX);

        // The data folder may know racks that no option names.
        let racks: Option<Vec<String>> = {
            let manifest = inner.lock_manifest();
            let initial = manifest.brokers().iter().take(inner.options.brokers.into());
            initial.map(|broker| broker.rack.clone()).collect()
        };
        let setup = ClusterSetup {
            racks: racks.unwrap_or_default().join(",").parse().unwrap_or_default(),
            timing: inner.options.timing,
            settings: inner.options.settings.clone(),
            is_secure: inner.options.is_secure,
        };

        Ok(ClusterCommandHistory {
            setup,
            topics,
            brokers: inner.options.brokers,
            dedicated_controllers,
            seed: None,
            entries: inner.lock_commands().command_history().to_vec(),
            now: Duration::from_millis(inner.host.clock.now().as_millis()),
        })
    }

    fn export_recording(&self) -> Result<Vec<u8>, String> {
        self.cluster.encode_recording()
    }

    fn command_docs(&self) -> &[CommandDoc] {
        &self.commands
    }

    fn topics(&self, containing: &str, limit: usize) -> Vec<TopicSummary> {
        self.cluster.inner.host.lock_observer().observer.topic_summaries(containing, limit)
    }

    fn reader(&mut self) -> &mut dyn ConsoleReader {
        &mut self.requests
    }

    fn produce(&mut self, draft: &ProduceFormInput) -> SubmittedCommandId {
        let is_paused = self.cluster.inner.host.clock.is_paused();
        let rejection = is_paused.then(|| CommandError::Paused.to_string());
        self.requests.produce(draft, rejection)
    }

    fn set_password(&mut self, new: &NewScramCredential) -> Option<SubmittedCommandId> {
        let cluster = self.cluster.clone();
        let new = new.clone();
        Some(self.requests.spawn_command(&format!("user {}", new.user), move || {
            cluster.set_scram_password(&new).into_console_outcome()
        }))
    }
}
