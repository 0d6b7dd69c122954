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
    ConsoleCommandReply, ConsoleReader, SaveRecordsRequest, SqlQueryState, SubmittedCommandId,
    TailId, TailUpdate, TopicEncodings, TopicEncodingsRequest, TopicTailRequest,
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

/// A cluster on sockets, as the tasks of a console need it.
pub trait ConsoleHost: Clone + Send + Sync + 'static {
    /// The least time between two runs of the same SQL query.
    const SQL_MIN_INTERVAL: Duration;

    /// The clients of this program.
    fn workload(&self) -> &WorkloadTasks;
    /// Executes a command, and waits for its reply.
    fn execute_command(&self, command: Command) -> Reply;
    /// The events of the cluster as JSON objects, for SQL.
    fn event_rows(&self) -> Vec<Value>;
}

/// The commands, record readers and SQL query that a console has running against brokers on
/// sockets.
pub struct ConsoleClientTasks<H: ConsoleHost> {
    host: H,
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

impl<H: ConsoleHost> ConsoleClientTasks<H> {
    pub fn new(host: H) -> ConsoleClientTasks<H> {
        ConsoleClientTasks {
            host,
            last_id: 0,
            replies: ReplyChannel::default(),
            awaited: None,
            tails: Vec::new(),
            background_replies: ReplyChannel::default(),
            encodings: EncodingsLookup::default(),
            start_sql: None,
            sql_query: None,
        }
    }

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
        self.host.workload().produce_from_form(draft, move |reply| {
            let sent_record = sent_record_of(&reply);
            let outcome = reply.into_console_outcome();
            drop(sender.send(ConsoleCommandReply { id, line, outcome, sent_record }));
        });
        id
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
}

impl<H: ConsoleHost> ConsoleReader for ConsoleClientTasks<H> {
    fn poll_encodings(&mut self, request: &TopicEncodingsRequest) -> Option<TopicEncodings> {
        self.encodings.poll(self.host.workload(), request)
    }

    fn open_tail_reader(&mut self, request: &TopicTailRequest) -> TailId {
        let id = self.host.workload().open_tail(request);
        self.tails.push(id);
        id
    }

    fn poll_tail(&mut self, tail: TailId, limit: usize) -> TailUpdate {
        self.host.workload().poll_tail(tail, limit)
    }

    fn close_tail(&mut self, tail: TailId) {
        self.host.workload().close_tail(tail);
        self.tails.retain(|open| *open != tail);
    }

    fn save_records(&mut self, request: &SaveRecordsRequest) -> Option<SubmittedCommandId> {
        let saver = RecordSaver::new(self.host.workload(), request);
        Some(self.spawn_command(&request.progress_text(), move || match saver.run() {
            Ok(summary) => ConsoleCommandOutcome::done(summary),
            Err(reason) => ConsoleCommandOutcome::Failed { reason, hint: String::new() },
        }))
    }

    fn submit_read_only(&mut self, line: &str) {
        let host = self.host.clone();
        let sender = self.background_replies.0.clone();
        let owned_line = line.to_owned();
        let work = move || {
            let reply = execute_line(&owned_line, |command| host.execute_command(command));
            drop(sender.send((owned_line, reply)));
        };

        if let Err(error) = Builder::new().name("question".to_owned()).spawn(work) {
            let reply = Reply::failed(error.to_string());
            drop(self.background_replies.0.send((line.to_owned(), reply)));
        }
    }

    fn poll_read_only_reply(&mut self) -> Option<(String, Reply)> {
        self.background_replies.1.try_recv().ok()
    }

    fn set_sql_query(&mut self, query: Option<&str>) {
        let host = self.host.clone();
        let event_rows = Arc::new(move |_: Option<&str>| Ok(host.event_rows()));
        self.sql_query = query.zip(self.start_sql).map(|(query, start)| {
            start(self.host.workload(), query, H::SQL_MIN_INTERVAL, event_rows)
        });
    }

    fn sql_state(&self) -> Option<SqlQueryState> {
        self.sql_query.as_ref().map(|query| query.state())
    }
}

impl<H: ConsoleHost> Drop for ConsoleClientTasks<H> {
    fn drop(&mut self) {
        for tail in &self.tails {
            self.host.workload().close_tail(*tail);
        }
    }
}
