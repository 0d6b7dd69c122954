//! [`AttachedBackend`]: the console's access to an attached cluster.
//!
//! Invariants: no call waits for a broker. A pause freezes the view, not the cluster, and shows its
//! age.
//!
//! Not here: the view (`observation`) and commands (`execute`).

use super::changes::{Change, Resource};
use super::execute::unsupported_reason;
use super::faults::is_node_fault;
use super::handle::AttachedCluster;
use super::node_command::NodeCommand;
use super::observer_state::STALE_MS;
use kafkarium_command::{
    Command, CommandDoc, ConsoleCommandOutcome, LineCompletion, ProduceFormInput, Reply,
    RunCommandDuration, command_docs, complete, parse_line,
};
use kafkarium_tasks::WorkloadTasks;
use kafkarium_tasks::console::{ConsoleClientTasks, ConsoleHost, SIM_ONLY_COMMANDS, StartSqlQuery};
use kafkarium_tasks::encodings::EncodingsLookup;
use kafkarium_view::cluster_api::ClusterApi;
use kafkarium_view::{
    ClusterReplacement, ClusterView, ConsoleBackend, ConsoleCommandReply, ConsoleReader,
    DeleteCommandPreview, NewScramCredential, PredictedCommandEffect, SubmittedCommandId,
    TopicSummary, ViewChangeLevel, ViewRequest, ViewTimeMode,
};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

/// So many of the worst groups are described on every screen.
const WATCHED_GROUPS: usize = 20;

/// The console's backend for an attached cluster.
pub struct AttachedBackend {
    cluster: AttachedCluster,
    commands: Vec<CommandDoc>,
    requests: ConsoleClientTasks<AttachedCluster>,
    /// When the view was paused, in milliseconds.
    paused_at_ms: Option<u64>,
    /// The age that the last view showed, in seconds.
    shown_age_s: Option<u64>,
    /// The id of the prompt in the last view.
    shown_prompt: Option<u64>,
    /// The replacement of the cluster that the last view has reported.
    shown_replacement: Option<ClusterReplacement>,
    /// Since when the views show the present cluster, in milliseconds.
    shown_since_ms: u64,
}

/// The commands. Those that an attached cluster cannot execute come last, with the reason.
fn offered_commands(node_command: Option<&NodeCommand>) -> Vec<CommandDoc> {
    let mut supported = Vec::new();
    let mut unsupported = Vec::new();
    for doc in command_docs() {
        if SIM_ONLY_COMMANDS.contains(&doc.name.as_str()) {
            continue;
        }

        let example = parse_line(&doc.example).ok();
        match example.and_then(|command| unsupported_reason(&command, node_command)) {
            Some(reason) => {
                unsupported.push(CommandDoc { summary: format!("Not here: {reason}"), ..doc })
            }
            None => supported.push(doc),
        }
    }

    supported.append(&mut unsupported);
    supported
}

impl AttachedBackend {
    /// Creates a console backend for a cluster.
    pub fn new(cluster: &AttachedCluster) -> AttachedBackend {
        AttachedBackend {
            cluster: cluster.clone(),
            commands: offered_commands(cluster.node_command().as_ref()),
            requests: ConsoleClientTasks::new(cluster.clone()),
            paused_at_ms: None,
            shown_age_s: None,
            shown_prompt: None,
            shown_replacement: None,
            shown_since_ms: 0,
        }
    }

    /// The same with queries in SQL.
    pub fn with_sql(mut self, start: StartSqlQuery) -> AttachedBackend {
        self.requests.start_sql = Some(start);
        self
    }

    /// The age of the view, in full seconds.
    fn view_age_seconds(&self) -> Option<u64> {
        let now_ms = self.cluster.inner.now_ms();
        let last_response_ms = self.cluster.inner.lock_state().poll_status.last_response_ms?;
        Some(now_ms.saturating_sub(self.paused_at_ms.unwrap_or(last_response_ms)) / 1_000)
    }
}

impl ConsoleHost for AttachedCluster {
    /// Each run reads its topics again, from a cluster that others use too.
    const SQL_MIN_INTERVAL: Duration = Duration::from_secs(5);

    fn workload(&self) -> &WorkloadTasks {
        &self.inner.workload
    }

    fn execute_command(&self, command: Command) -> Reply {
        self.execute(command)
    }

    fn event_rows(&self) -> Vec<Value> {
        self.inner.lock_state().observer.event_log_json()
    }
}

impl ConsoleBackend for AttachedBackend {
    /// Builds the requested view. One that is paused, or that no broker updates, shows its age.
    fn view(&mut self, request: &ViewRequest) -> Arc<ClusterView> {
        let replacement = self.cluster.replacement();
        if replacement != self.shown_replacement {
            self.shown_replacement = replacement;
            self.shown_since_ms = self.cluster.inner.now_ms();
            self.paused_at_ms = None;
            self.requests.encodings = EncodingsLookup::default();
        }

        self.shown_age_s = self.view_age_seconds();
        let now_ms = self.cluster.inner.now_ms();
        let is_paused = request.at_ms.is_none() && self.paused_at_ms.is_some();

        // The view decides what is polled, and the headline needs the groups on every screen.
        let effective = ViewRequest {
            at_ms: request.at_ms.or(self.paused_at_ms),
            group_summaries: Some(request.group_summaries.unwrap_or(0).max(WATCHED_GROUPS)),
            ..request.clone()
        };
        let mut observed = self.cluster.inner.lock_state();
        let mut view = observed.build_view(&effective, now_ms);
        match (request.group_summaries, &mut view.group_summaries) {
            (Some(count), Some(summaries)) => summaries.rows.truncate(count),
            (_, summaries) => *summaries = None,
        }

        self.shown_prompt = observed.faults.prompt().map(|prompt| prompt.id);
        let last_response_ms = observed.poll_status.last_response_ms.unwrap_or(self.shown_since_ms);
        drop(observed);

        let stale_ms = if is_paused {
            now_ms.saturating_sub(view.at_ms)
        } else {
            now_ms.saturating_sub(last_response_ms)
        };
        if is_paused || (matches!(view.clock, ViewTimeMode::Live { .. }) && stale_ms >= STALE_MS) {
            view.clock = ViewTimeMode::Paused { stale_ms: Some(stale_ms) };
        }
        Arc::new(view)
    }

    fn poll_change(&mut self) -> ViewChangeLevel {
        let observed = self.cluster.inner.lock_state();
        let change = observed.observer.change_since_last_view();
        if observed.faults.prompt().map(|prompt| prompt.id) != self.shown_prompt {
            return ViewChangeLevel::State;
        }
        drop(observed);

        let has_aged = self.shown_age_s != self.view_age_seconds();
        if has_aged { change.max(ViewChangeLevel::Progress) } else { change }
    }

    fn submit_command(&mut self, line: &str) -> SubmittedCommandId {
        let done = |summary: &str| ConsoleCommandOutcome::done(summary);

        match parse_line(line) {
            Ok(Command::Pause) => {
                self.paused_at_ms = Some(self.cluster.inner.lock_state().observer.time().at_ms);
                self.requests
                    .reply_now(line, done("The view is paused; the cluster keeps running."))
            }
            Ok(Command::Run { far: RunCommandDuration::Unlimited }) => {
                self.paused_at_ms = None;
                self.requests.reply_now(line, done("The view runs again."))
            }
            Ok(command) => {
                let cluster = self.cluster.clone();
                self.requests
                    .spawn_command(line, move || cluster.execute(command).into_console_outcome())
            }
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
        self.cluster.predict_effect(&parse_line(line).ok()?)
    }

    fn inverse_command(&self, line: &str) -> Option<String> {
        let command = parse_line(line).ok()?;
        if !is_node_fault(&command) || self.cluster.command_rejection_reason(&command).is_some() {
            return None;
        }
        command.undo_command().map(|opposite| opposite.to_string())
    }

    fn confirm_faults(&mut self, is_confirmed: bool) {
        self.cluster.confirm_faults(is_confirmed);
    }

    fn preview_deletion(&self, line: &str) -> Option<DeleteCommandPreview> {
        self.cluster.preview_if_destructive(&parse_line(line).ok()?)
    }

    fn request_refresh(&mut self) {
        self.cluster.request_refresh();
    }

    fn complete_line(&self, line: &str) -> LineCompletion {
        complete(line, &self.cluster.inner.lock_state().observer)
    }

    fn export_recording(&self) -> Result<Vec<u8>, String> {
        self.cluster.recording_file_bytes()
    }

    fn command_docs(&self) -> &[CommandDoc] {
        &self.commands
    }

    fn topics(&self, containing: &str, limit: usize) -> Vec<TopicSummary> {
        self.cluster.inner.lock_state().observer.topic_summaries(containing, limit)
    }

    fn reader(&mut self) -> &mut dyn ConsoleReader {
        &mut self.requests
    }

    fn produce(&mut self, draft: &ProduceFormInput) -> SubmittedCommandId {
        // The form offers only existing topics.
        let refusal = self.cluster.refusal_of(&Change::Alter(Resource::topic(&draft.topic)));
        self.requests.produce(draft, refusal)
    }

    fn set_password(&mut self, new: &NewScramCredential) -> Option<SubmittedCommandId> {
        let cluster = self.cluster.clone();
        let new = new.clone();
        Some(self.requests.spawn_command(&format!("user {}", new.user), move || {
            cluster.set_scram_password(&new).into_console_outcome()
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn supported_commands_are_listed_first() {
        let commands = offered_commands(None);
        let place =
            |name: &str| commands.iter().position(|doc| doc.name == name).expect("a command");
        assert!(place("topic create") < place("kill") && place("drain") < place("link cut"));
        assert!(commands[place("kill")].summary.starts_with("Not here: that takes the machines"));
        assert!(!commands[0].summary.starts_with("Not here"), "{}", commands[0].name);
    }
}
