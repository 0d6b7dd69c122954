//! A recording as a host, on which no command works.
//!
//! Invariants: a view of any time is the same as in the console that was recorded. The recorded
//! cluster is never contacted.
//!
//! Not here: the file format (`observation::file`), and going back in time (`tui`).

use kafkarium_command::{
    Command, CommandDoc, ConsoleCommandOutcome, LineCompletion, ProduceFormInput, command_docs,
    complete,
};
use kafkarium_observer::observation::Observer;
use kafkarium_observer::observation::file::ClusterStateRecording;
use kafkarium_observer::observation::recorder::ClusterStateRecorder;
use kafkarium_view::{
    ClusterHostView, ClusterView, ConsoleBackend, ConsoleCommandReply, ConsoleReader,
    HostCapabilities, PredictedCommandEffect, SubmittedCommandId, TailId, TailUpdate, TopicSummary,
    TopicTailRequest, ViewChangeLevel, ViewRequest, ViewTimeMode,
};
use std::sync::Arc;

/// The reply to a command that changes something.
const READ_ONLY_ERROR: &str = "this is a recording, which is read-only";

/// The console's read-only backend for a recording.
pub struct PlaybackBackend {
    recorder: ClusterStateRecorder,
    /// The last moment, with everything that happened until then.
    present: Observer,
    commands: Vec<CommandDoc>,
    last_id: u64,
    replies: Vec<ConsoleCommandReply>,
}

impl PlaybackBackend {
    /// Shows a recording; `name` says where it is from.
    pub fn open(recording: ClusterStateRecording, name: &str) -> PlaybackBackend {
        let (recorder, mut present) = recording.into_parts();
        present.adapt_for_replay(
            name,
            HostCapabilities { recall: true, ..HostCapabilities::default() },
        );
        // Commands of the console itself need no cluster.
        let commands = command_docs().into_iter().filter(|doc| Command::is_console_verb(&doc.name));
        PlaybackBackend {
            recorder,
            present,
            commands: commands.collect(),
            last_id: 0,
            replies: Vec::new(),
        }
    }

    fn reject_command(&mut self, line: &str) -> SubmittedCommandId {
        self.last_id += 1;
        let id = SubmittedCommandId(self.last_id);
        let reason = READ_ONLY_ERROR.to_owned();
        let outcome = ConsoleCommandOutcome::Failed { reason, hint: String::new() };
        self.replies.push(ConsoleCommandReply::new(id, line.to_owned(), outcome));
        id
    }
}

impl ConsoleBackend for PlaybackBackend {
    fn view(&mut self, request: &ViewRequest) -> Arc<ClusterView> {
        let past = request
            .at_ms
            .and_then(|at_ms| self.recorder.view_at(&mut self.present, request, at_ms));
        let mut view = past.unwrap_or_else(|| {
            let recorded = self.recorder.range_until_now();
            ClusterView {
                recorded,
                clock: ViewTimeMode::Paused { stale_ms: None },
                ..self.present.view(request)
            }
        });

        // An earlier view has the name and the capabilities of the recorded host, which do not
        // apply to a playback. What that host has lacked at the time does.
        let mut attached = view.host.attached.take();
        if let Some(attached) = &mut attached {
            // Its brokers are known only from a response.
            attached.last_response_age_ms = (!view.brokers.is_empty()).then_some(0);
        }
        view.host = ClusterHostView { attached, ..self.present.cluster_info() };
        Arc::new(view)
    }

    fn poll_change(&mut self) -> ViewChangeLevel {
        self.present.change_since_last_view()
    }

    fn submit_command(&mut self, line: &str) -> SubmittedCommandId {
        self.reject_command(line)
    }

    fn take_replies(&mut self) -> Vec<ConsoleCommandReply> {
        std::mem::take(&mut self.replies)
    }

    fn predict_effect(&self, _line: &str) -> Option<PredictedCommandEffect> {
        None
    }

    fn inverse_command(&self, _line: &str) -> Option<String> {
        None
    }

    fn complete_line(&self, line: &str) -> LineCompletion {
        complete(line, &self.present)
    }

    fn command_docs(&self) -> &[CommandDoc] {
        &self.commands
    }

    fn topics(&self, containing: &str, limit: usize) -> Vec<TopicSummary> {
        self.present.topic_summaries(containing, limit)
    }

    fn produce(&mut self, draft: &ProduceFormInput) -> SubmittedCommandId {
        self.reject_command(&format!("produce {}", draft.topic))
    }

    fn reader(&mut self) -> &mut dyn ConsoleReader {
        self
    }
}

impl ConsoleReader for PlaybackBackend {
    fn open_tail_reader(&mut self, _request: &TopicTailRequest) -> TailId {
        TailId(0)
    }

    fn poll_tail(&mut self, _tail: TailId, _limit: usize) -> TailUpdate {
        TailUpdate { problem: "a recording has no records".to_owned(), ..TailUpdate::default() }
    }

    fn close_tail(&mut self, _tail: TailId) {}
}
