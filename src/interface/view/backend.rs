//! [`ConsoleBackend`]: the console's only access to a cluster, and the data that it exchanges.
//!
//! Invariants: a call blocks only while it copies the requested data, or on a simulated cluster
//! without [`ConsoleBackend::try_hold`]. Commands and their results are data: the results arrive
//! later through [`ConsoleBackend::take_replies`] and [`ConsoleReader::poll_tail`]. A command is a
//! line of the command language, never a method.
//!
//! Not here: parsing the language (`kafkarium_command`), the display, and the hosts.

use super::{
    BrokerId, ClusterView, LessonReaderAction, PartitionName, PredictedCommandEffect,
    SaveRecordsRequest, SqlQueryState, TailId, TailUpdate, TopicEncodings, TopicEncodingsRequest,
    TopicTailRequest, ViewRequest,
};
use crate::command_history::ClusterCommandHistory;
use kafkarium_client::sasl::NewScramCredential;
use kafkarium_command::{
    CommandDoc, ConsoleCommandOutcome, LineCompletion, ProduceFormInput, Reply,
};
use std::sync::Arc;
use std::time::Duration;

/// A cluster as the console sees it: live, simulated or attached.
pub trait ConsoleBackend {
    /// Keeps a simulated cluster from computing until [`ConsoleBackend::release`] or the next
    /// command, so that no call blocks meanwhile. Without this, a call waits for the cluster's
    /// present work and for the caller's earlier commands.
    ///
    /// # Errors
    /// How far the cluster is, if it computes for more than a moment.
    fn try_hold(&mut self) -> Result<(), SimProgress> {
        Ok(())
    }

    /// Ends a [`ConsoleBackend::try_hold`].
    fn release(&mut self) {}

    /// Ends the command that a simulated cluster computes, if [`SimProgress::can_be_ended`]. It
    /// does not block, and the command's reply follows as usual.
    fn end_command(&mut self) {}

    /// The cluster as it is now (or at [`ViewRequest::at_ms`]). Called at most 30 times a second.
    fn view(&mut self, request: &ViewRequest) -> Arc<ClusterView>;

    /// What has changed since the last `view`. Cheap: called every few milliseconds.
    fn poll_change(&mut self) -> ViewChangeLevel;

    /// Runs a line of the command language. Syntax errors come back as a reply too.
    fn submit_command(&mut self, line: &str) -> SubmittedCommandId;

    /// All replies since the last call, oldest first.
    fn take_replies(&mut self) -> Vec<ConsoleCommandReply>;

    /// Waits until there may be a reply, for `limit` at most. For callers that have nothing else to
    /// do.
    fn await_reply(&mut self, limit: Duration) {
        std::thread::sleep(limit);
    }

    /// What the line would do if it ran now, by the live state:
    /// `Leaves 1 of 3 voters: no controller until one returns.` `None` if there is no effect worth
    /// a mention. The line may be incomplete.
    fn predict_effect(&self, line: &str) -> Option<PredictedCommandEffect>;

    /// The line that undoes it, if there is one: `start 3` for `kill 3`.
    fn inverse_command(&self, line: &str) -> Option<String>;

    /// What the line would send to an attached cluster. `None`: it needs no confirmation.
    fn preview_deletion(&self, _line: &str) -> Option<DeleteCommandPreview> {
        None
    }

    /// Requests new data at once, for hosts that request it periodically
    /// ([`HostCapabilities::refresh`](super::HostCapabilities::refresh)).
    fn request_refresh(&mut self) {}

    /// Announces that the user is about to stop this process with `Ctrl-Z`, so that a host does not
    /// report a stall of the machine.
    fn announce_process_stop(&mut self) {}

    /// Answers the [`FaultPrompt`](super::FaultPrompt) of an attached cluster.
    fn confirm_faults(&mut self, _is_confirmed: bool) {}

    /// The possible completions of `line`, live values included. The line may be empty.
    fn complete_line(&self, line: &str) -> LineCompletion;

    /// All commands, in the order of the manual.
    fn command_docs(&self) -> &[CommandDoc];

    /// The commands that were run so far, to be saved as a lesson.
    ///
    /// # Errors
    /// If the host does not record them.
    fn command_history(&self) -> Result<ClusterCommandHistory, String> {
        Err("this cluster does not remember what was done".to_owned())
    }

    /// The recording of the cluster, as a file that `kafkarium open` shows. The time that it takes
    /// grows with its size.
    ///
    /// # Errors
    /// If nothing is recorded.
    fn export_recording(&self) -> Result<Vec<u8>, String> {
        Err("nothing is recorded of this cluster".to_owned())
    }

    /// At most `limit` topics whose name contains `containing`, by name, internal ones last.
    fn topics(&self, containing: &str, limit: usize) -> Vec<TopicSummary>;

    /// What the console reads beside its views.
    fn reader(&mut self) -> &mut dyn ConsoleReader;

    /// Sends records by hand. The result arrives through [`ConsoleBackend::take_replies`].
    fn produce(&mut self, draft: &ProduceFormInput) -> SubmittedCommandId;

    /// Lets a user log in with a password. It is not in the command language, because lines are
    /// shown and kept. The result arrives through [`ConsoleBackend::take_replies`]. `None`: this
    /// cluster keeps no passwords.
    fn set_password(&mut self, _new: &NewScramCredential) -> Option<SubmittedCommandId> {
        None
    }

    /// Handles an action of a lesson's reader. It concerns the lesson and not the cluster, so it is
    /// no command. Hosts without a lesson ([`ClusterView::lesson`]) ignore it.
    fn apply_lesson_action(&mut self, _action: LessonReaderAction) {}
}

/// What a console reads of a cluster beside its views: records, their schemas, and the results of
/// queries. Nothing here changes the cluster.
pub trait ConsoleReader {
    /// The schemas of a topic; `None` while a registry has yet to respond. Cheap: called every few
    /// milliseconds until then.
    fn poll_encodings(&mut self, _request: &TopicEncodingsRequest) -> Option<TopicEncodings> {
        Some(TopicEncodings::default())
    }

    /// Starts reading a topic as a consumer without a group would.
    fn open_tail_reader(&mut self, request: &TopicTailRequest) -> TailId;

    /// The next records, at most `limit`, and the state of the tail. It reads only a little ahead
    /// of these calls.
    fn poll_tail(&mut self, tail: TailId, limit: usize) -> TailUpdate;

    /// Ends a tail. Unknown ids are ignored.
    fn close_tail(&mut self, tail: TailId);

    /// Writes records to a new file. The result arrives through [`ConsoleBackend::take_replies`].
    /// `None`: no client can connect to this cluster.
    fn save_records(&mut self, _request: &SaveRecordsRequest) -> Option<SubmittedCommandId> {
        None
    }

    /// Runs a line of the command language that changes nothing (`pipelines enrich --records`,
    /// `acl list`), for a screen. The result arrives through
    /// [`ConsoleReader::poll_read_only_reply`]. For hosts with a cluster.
    fn submit_read_only(&mut self, _line: &str) {}

    /// The result of a [`ConsoleReader::submit_read_only`], once, after its line. Cheap: called
    /// every few milliseconds.
    fn poll_read_only_reply(&mut self) -> Option<(String, Reply)> {
        None
    }

    /// Runs an SQL query repeatedly until the next call replaces it; `None` ends it. It changes
    /// nothing. For hosts that support it
    /// ([`HostCapabilities::sql`](super::HostCapabilities::sql)).
    fn set_sql_query(&mut self, _query: Option<&str>) {}

    /// The state of that query. Cheap: called every few milliseconds.
    fn sql_state(&self) -> Option<SqlQueryState> {
        None
    }
}

/// The work of a simulated cluster that has not ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SimProgress {
    /// The simulated time that it has reached, in milliseconds.
    pub at_ms: u64,
    /// The real time that it has taken.
    pub elapsed: Duration,
    /// Whether it is a command or an action of a lesson's reader, rather than the passing of time
    /// or the request of a screen.
    pub is_command: bool,
    /// Whether it is a `run`, a `wait` or a `chaos`, which [`ConsoleBackend::end_command`] ends.
    pub can_be_ended: bool,
}

/// What has changed since the last view, which decides how often to draw.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ViewChangeLevel {
    Nothing,
    /// Offsets, rates and clocks only.
    Progress,
    /// States, leaders, ISRs, replies.
    State,
}

/// Identifies a command until its reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SubmittedCommandId(pub u64);

/// The reply to a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsoleCommandReply {
    pub id: SubmittedCommandId,
    /// The line as it was run.
    pub line: String,
    /// Its result.
    pub outcome: ConsoleCommandOutcome,
    /// Where [`ConsoleBackend::produce`] has written its record, if a broker has reported that.
    pub sent_record: Option<RecordPosition>,
}

impl ConsoleCommandReply {
    /// A reply without a sent record.
    pub fn new(id: SubmittedCommandId, line: String, outcome: ConsoleCommandOutcome) -> Self {
        ConsoleCommandReply { id, line, outcome, sent_record: None }
    }
}

/// The place of a record in its topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordPosition {
    pub partition: super::PartitionName,
    pub offset: i64,
}

/// What a command would send, shown before it deletes something in an attached cluster, or harms
/// its other users.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DeleteCommandPreview {
    /// The name of what is deleted, which the user types to confirm.
    pub name: String,
    /// What a command that deletes nothing does to other users, in a sentence; otherwise empty.
    pub effect: String,
    /// Its present users, a line each: `billing reads it: 2 members, 12 behind`.
    pub users: Vec<String>,
    /// The request: `DeleteTopics payments`.
    pub request: String,
    /// The receiver: `the controller, broker 4`.
    pub to: String,
    /// The same command with Kafka's own tools; empty if they have none.
    pub same_as: String,
}

/// A topic, in short.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicSummary {
    pub name: Arc<str>,
    /// Number of partitions.
    pub partitions: u32,
    /// Replication factor.
    pub replicas: u32,
    /// Kafka's own (`__consumer_offsets`).
    pub internal: bool,
}

/// What a link selects in the console. What it leaves out, the console selects by itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LinkSelection {
    pub partition: Option<PartitionName>,
    pub broker: Option<BrokerId>,
}
