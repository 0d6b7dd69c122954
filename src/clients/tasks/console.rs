//! The console's requests to brokers on sockets: commands, reading and writing records, and queries
//! that repeat while their result is shown. Hosted and attached clusters share this code.
//!
//! Invariants: no call waits for a broker: slow requests have a thread of their own, or use the
//! workload's runtime. Reading ends when this value is dropped.
//!
//! Not here: commands (each host's `execute`), and the view (`observation`).

use crate::WorkloadTasks;
use crate::encodings::EncodingsLookup;
use crate::save_records::RecordSaver;
use kafkarium_command::{Command, ConsoleCommandOutcome, ProduceFormInput, Reply, execute_line};
use kafkarium_view::{
    ConsoleCommandReply, SaveRecordsRequest, SqlQueryState, SubmittedCommandId, TailId,
    TopicTailRequest,
};
use kafkarium_workload::job::sent_record_of;
use serde_json::Value;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::Builder;
use std::time::Duration;

/// Commands that only a simulated cluster can execute. A console of brokers on sockets does not
/// offer them.
pub const SIM_ONLY_COMMANDS: [&str; 8] = [
    "step",
    "rewind",
    "branch",
    "url",
    "message deliver",
    "message drop",
    "message delay",
    "break",
];

/// Returns the events of the cluster with this id as JSON objects, or an error.
pub type EventRowsFn = Arc<dyn Fn(Option<&str>) -> Result<Vec<Value>, String> + Send + Sync>;

/// Starts a query that repeats at an interval. The crate `sql` has the implementation, so that
/// hosts build without it.
pub type StartSqlQuery =
    fn(&WorkloadTasks, &str, Duration, EventRowsFn) -> Box<dyn RunningSqlQuery>;

/// A query that repeats until it is dropped.
pub trait RunningSqlQuery: std::fmt::Debug + Send {
    /// The last result, and the progress of the current run.
    fn state(&self) -> SqlQueryState;
}

/// A channel for replies from any thread.
#[derive(Debug)]
struct ReplyChannel<T>(Sender<T>, Receiver<T>);

impl<T> Default for ReplyChannel<T> {
    fn default() -> ReplyChannel<T> {
        let (sender, receiver) = channel();
        ReplyChannel(sender, receiver)
    }
}

/// The commands, record readers and SQL query that a console has running against brokers on
/// sockets.
#[derive(Debug, Default)]
pub struct ConsoleClientTasks {
    last_id: u64,
    replies: ReplyChannel<ConsoleCommandReply>,
    /// The reply that ended [`ConsoleClientTasks::await_reply`].
    awaited: Option<ConsoleCommandReply>,
    /// Readers that are open.
    tails: Vec<TailId>,
    /// Replies to lines that the console runs by itself.
    background_replies: ReplyChannel<(String, Reply)>,
    pub encodings: EncodingsLookup,
    /// `None`: the console has no SQL.
    pub start_sql: Option<StartSqlQuery>,
    sql_query: Option<Box<dyn RunningSqlQuery>>,
}

impl ConsoleClientTasks {
    fn next_id(&mut self) -> SubmittedCommandId {
        self.last_id += 1;
        SubmittedCommandId(self.last_id)
    }

    /// Replies to a line at once.
    pub fn reply_now(&mut self, line: &str, outcome: ConsoleCommandOutcome) -> SubmittedCommandId {
        let id = self.next_id();
        drop(self.replies.0.send(ConsoleCommandReply::new(id, line.to_owned(), outcome)));
        id
    }

    /// Runs some work on a thread of its own, and replies to a line with its result.
    pub fn spawn_command(
        &mut self,
        line: &str,
        work: impl FnOnce() -> ConsoleCommandOutcome + Send + 'static,
    ) -> SubmittedCommandId {
        let id = self.next_id();
        let sender = self.replies.0.clone();
        let owned_line = line.to_owned();
        let thread = Builder::new().name("command".to_owned()).spawn(move || {
            let outcome = work();
            // The console may be gone.
            drop(sender.send(ConsoleCommandReply::new(id, owned_line, outcome)));
        });

        if let Err(error) = thread {
            let outcome =
                ConsoleCommandOutcome::Failed { reason: error.to_string(), hint: String::new() };
            drop(self.replies.0.send(ConsoleCommandReply::new(id, line.to_owned(), outcome)));
        }
        id
    }

    /// Writes the records of the produce form, or fails with `error` if that is not allowed.
    pub fn produce(
        &mut self,
        workload: &WorkloadTasks,
        draft: &ProduceFormInput,
        error: Option<String>,
    ) -> SubmittedCommandId {
        let line = format!("produce {}", draft.topic);
        if let Some(reason) = error {
            return self
                .reply_now(&line, ConsoleCommandOutcome::Failed { reason, hint: String::new() });
        }

        let id = self.next_id();
        let sender = self.replies.0.clone();
        workload.produce_from_form(draft, move |reply| {
            let sent_record = sent_record_of(&reply);
            let outcome = reply.into_console_outcome();
            drop(sender.send(ConsoleCommandReply { id, line, outcome, sent_record }));
        });
        id
    }

    /// Writes records to a new file.
    pub fn save_records(
        &mut self,
        workload: &WorkloadTasks,
        request: &SaveRecordsRequest,
    ) -> SubmittedCommandId {
        let saver = RecordSaver::new(workload, request);
        self.spawn_command(&request.progress_text(), move || match saver.run() {
            Ok(summary) => ConsoleCommandOutcome::Done { summary, output: Vec::new() },
            Err(reason) => ConsoleCommandOutcome::Failed { reason, hint: String::new() },
        })
    }

    /// The replies since the last call.
    pub fn take_replies(&mut self) -> Vec<ConsoleCommandReply> {
        self.awaited.take().into_iter().chain(self.replies.1.try_iter()).collect()
    }

    /// Waits until a reply arrives, for `limit` at most.
    pub fn await_reply(&mut self, limit: Duration) {
        if self.awaited.is_none() {
            self.awaited = self.replies.1.recv_timeout(limit).ok();
        }
    }

    /// Starts reading records.
    pub fn open_tail(&mut self, workload: &WorkloadTasks, request: &TopicTailRequest) -> TailId {
        let id = workload.open_tail(request);
        self.tails.push(id);
        id
    }

    /// Ends a reader.
    pub fn close_tail(&mut self, workload: &WorkloadTasks, tail: TailId) {
        workload.close_tail(tail);
        self.tails.retain(|open| *open != tail);
    }

    /// Ends all readers: the console is gone.
    pub fn close_all_tails(&mut self, workload: &WorkloadTasks) {
        std::mem::take(&mut self.tails).into_iter().for_each(|tail| workload.close_tail(tail));
    }

    /// Runs a line that the user has not typed. [`ConsoleClientTasks::take_background_reply`]
    /// returns its reply.
    pub fn run_in_background(
        &self,
        line: &str,
        execute: impl FnOnce(Command) -> Reply + Send + 'static,
    ) {
        let sender = self.background_replies.0.clone();
        let owned_line = line.to_owned();
        let work = move || {
            let reply = execute_line(&owned_line, execute);
            drop(sender.send((owned_line, reply)));
        };
        if let Err(error) = Builder::new().name("question".to_owned()).spawn(work) {
            drop(
                self.background_replies.0.send((line.to_owned(), Reply::failed(error.to_string()))),
            );
        }
    }

    /// The oldest reply to such a line that was not returned yet, with its line.
    pub fn take_background_reply(&self) -> Option<(String, Reply)> {
        self.background_replies.1.try_recv().ok()
    }

    /// Repeats an SQL query, with at least `interval` between two results. `None` ends it.
    pub fn set_repeating_query(
        &mut self,
        workload: &WorkloadTasks,
        query: Option<&str>,
        interval: Duration,
        event_source: EventRowsFn,
    ) {
        self.sql_query = query
            .zip(self.start_sql)
            .map(|(query, start)| start(workload, query, interval, event_source));
    }

    /// The state of that query.
    pub fn sql_query_state(&self) -> Option<SqlQueryState> {
        self.sql_query.as_ref().map(|query| query.state())
    }
}
