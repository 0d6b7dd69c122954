//! The messages into the pure console, and the commands out of it.

use crate::input::{KeyEvent, MouseEvent};
use crate::screen::Screen;
use kafkarium_command::{CommandDoc, LineCompletion, ProduceFormInput, Reply};
use kafkarium_view::{
    ClusterView, ConsoleCommandReply, DeleteCommandPreview, LessonReaderAction, NewScramCredential,
    PredictedCommandEffect, SaveRecordsRequest, SqlQueryState, SubmittedCommandId, TailDirection,
    TailUpdate, TopicEncodings, TopicEncodingsRequest, TopicSummary, TopicTailRequest,
};
use std::path::PathBuf;
use std::sync::Arc;

/// All inputs of the console.
#[derive(Debug, Clone)]
pub enum Msg {
    /// Real time has passed: milliseconds since the console started.
    Tick(u64),
    /// A key was pressed.
    Key(KeyEvent),
    /// A mouse event.
    Mouse(MouseEvent),
    /// A line for the `:` prompt was entered outside the console.
    Line(String),
    /// Text was pasted.
    Paste(String),
    /// The size of the terminal has changed.
    Resize(u16, u16),
    /// A new view of the cluster.
    View(Arc<ClusterView>),
    /// The reply to a command.
    Reply(ConsoleCommandReply),
    /// The cluster has begun a [`Cmd::Produce`], whose reply will have this id.
    WriteStarted(SubmittedCommandId, Box<ProduceFormInput>),
    /// The response to [`Cmd::RequestForecast`].
    Forecast(CommandEffectPreview),
    /// The response to [`Cmd::RequestKeyForecast`].
    KeyForecast(KeyCommand, CommandEffectPreview),
    /// The response to [`Cmd::RepeatClockKey`].
    ClockKey(ClockKey),
    /// The response to [`Cmd::CheckSideEffect`]; without a preview, the change has none.
    SideEffect(UncheckedChange, Option<DeleteCommandPreview>),
    /// The response to [`Cmd::Complete`].
    Completion {
        /// The line of the request.
        line: String,
        /// The possible values for its end.
        completion: LineCompletion,
    },
    /// The console shows another cluster, which has these commands.
    ClusterSwitched(Arc<[CommandDoc]>),
    /// The response to [`Cmd::RequestTopics`].
    Topics(Vec<TopicSummary>),
    /// The response to [`Cmd::RequestEncodings`].
    Encodings(TopicEncodingsRequest, TopicEncodings),
    /// Records of an open tail.
    Tail(TailUpdate),
    /// The state of [`Cmd::RunSql`].
    Sql(SqlQueryState),
    /// The line of a [`Cmd::Query`] and its response.
    QueryReply(String, Reply),
    /// The response to [`Cmd::ListQueries`].
    SavedQueries(Vec<String>),
    /// The response to [`Cmd::OpenQuery`].
    SavedQuery(String),
    /// The result of something that the loop did for the console.
    Notice {
        /// Whether it succeeded.
        is_ok: bool,
        /// One line.
        text: String,
    },
}

/// The most topics in the response to [`Cmd::RequestTopics`].
pub(crate) const TOPICS_MAX: usize = 200;

/// The effect of a line, and how to undo it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandEffectPreview {
    /// The line of the request.
    pub line: String,
    pub effect: Option<PredictedCommandEffect>,
    /// The line that undoes it.
    pub undo: Option<String>,
    /// The request that an attached cluster would get.
    pub preview: Option<DeleteCommandPreview>,
}

/// The command of a key, which waits for the forecast of its effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyCommand {
    pub line: String,
    /// The key that runs it.
    pub key: &'static str,
    /// It runs as soon as the forecast shows that it is not severe.
    pub runs_unless_severe: bool,
}

/// A key of the clock whose command depends on the result of the commands before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClockKey {
    TogglePause,
    Speed { is_faster: bool },
    AdjacentEvent { is_forward: bool },
    Present,
}

/// A change of an attached cluster whose effect on other users is not known yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UncheckedChange {
    pub line: String,
    /// The records of a form, which are written in place of the line.
    pub records: Option<Box<ProduceFormInput>>,
}

/// Every request of the console to the loop. It is data, so that a test can check the effect of a
/// key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cmd {
    /// Run a line: the console's own commands here, all others in the cluster. [`super::update`]
    /// resolves it.
    Run(String),
    /// Open a screen. [`super::update`] resolves it.
    Open(Screen),
    /// Press a key of the screen, by its name in the tables. [`super::update`] resolves it.
    Press(&'static str),
    CopyFile(PathBuf),
    /// Send a line of the command language to the cluster.
    Submit(String),
    /// Send records by hand.
    Produce(ProduceFormInput),
    /// Request the effect of this line.
    RequestForecast(String),
    /// Request the effect of a key's command, to show it or to run the command.
    RequestKeyForecast(KeyCommand),
    /// Return this key when a simulated cluster has finished the commands before it.
    RepeatClockKey(ClockKey),
    /// End the command that a simulated cluster computes, ahead of the requests that wait for it.
    EndCommand,
    /// Ask an attached cluster what a change does to its other users.
    CheckSideEffect(UncheckedChange),
    /// Request the possible values for the end of this line.
    Complete(String),
    /// Topics whose name contains this.
    RequestTopics(String),
    /// Request the schemas of a topic. The loop repeats it until there is a response.
    RequestEncodings(TopicEncodingsRequest),
    /// Open the records of a topic. [`super::update`] resolves it.
    OpenRecords(TopicTailRequest),
    /// Open a tail, in place of the one with its direction.
    Read(TopicTailRequest),
    /// Write records to a file.
    SaveRecords(SaveRecordsRequest),
    /// Run an SQL query continuously; `None`: stop it.
    RunSql(Option<String>),
    /// Send a query for a screen: a line of the command language that changes nothing.
    Query(String),
    /// Set a user's password.
    SetPassword(NewScramCredential),
    /// Save an SQL query.
    SaveQuery {
        name: String,
        /// The query.
        sql: String,
    },
    /// List the saved queries.
    ListQueries,
    /// Read a saved query.
    OpenQuery(String),
    /// Close the tails of both directions.
    CloseTail,
    /// Close the tail of one direction.
    StopReading(TailDirection),
    /// An action of the reader of a lesson.
    Lesson(LessonReaderAction),
    /// Put a text on the clipboard.
    Copy(String),
    /// Write the screen to a file, as SVG or as text, by the name of the file.
    Screenshot(PathBuf),
    /// Record the screen to a file; `None`: end the recording.
    Record(Option<PathBuf>),
    /// Write the recording of the cluster to a file.
    SaveRecording(PathBuf),
    /// Write the latest commands to a file as a lesson.
    SaveLesson {
        /// The lesson's name: its file is `NAME.md`.
        name: String,
        /// Whether an existing file is overwritten.
        overwrite: bool,
    },
    /// The user wants ports or SQL from a simulated cluster. A browser explains how to install the
    /// program.
    ExplainRealBrokers,
    /// Handle the mouse, or leave it to the terminal.
    Mouse(bool),
    /// Draw every cell again.
    Redraw,
    /// Request a new view of the cluster at once.
    Refresh,
    /// Answer whether the user has confirmed the name of an attached cluster before its first
    /// fault.
    ConfirmFaults(bool),
    /// Give the terminal back to the shell until `fg`.
    Suspend,
    Quit,
}

/// The result of a key in a dialog.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DialogResponse {
    /// The dialog closes.
    pub close: bool,
    /// Its requests.
    pub cmds: Vec<Cmd>,
}

impl DialogResponse {
    /// The dialog stays and requests nothing.
    pub(crate) fn stay_open() -> DialogResponse {
        DialogResponse::default()
    }

    /// The dialog closes.
    pub fn close() -> DialogResponse {
        DialogResponse { close: true, cmds: Vec::new() }
    }

    /// The dialog stays and requests something.
    pub(crate) fn stay_open_with(cmd: Cmd) -> DialogResponse {
        DialogResponse { close: false, cmds: vec![cmd] }
    }

    /// The dialog closes and requests something.
    pub(crate) fn close_with(cmd: Cmd) -> DialogResponse {
        DialogResponse { close: true, cmds: vec![cmd] }
    }
}
