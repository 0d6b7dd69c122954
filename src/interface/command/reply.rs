//! The reply to a command.
//!
//! Invariants: a reply has a text and JSON with the same content. `exit_code` is the exit code of
//! `kafkarium ctl`: 0, or one of [`Reply`]'s constants.
//!
//! Not here: the execution of commands.

use crate::predicate::PredicateResult;
use crate::{DisplayRecord, ReplyData};
use kafkarium_protocol::error::ErrorCode;
use serde_json::{Value, json};

/// The result of a command as the console shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConsoleCommandOutcome {
    Done {
        /// One sentence: `Broker 2 is dead. 3 partitions have new leaders.`
        summary: String,
        /// Its output, line by line, if it has any (`topic list`).
        output: Vec<String>,
        /// As in [`Reply::Done`].
        is_notice: bool,
    },
    /// It failed and nothing changed, or the reason says what did.
    Failed {
        /// What failed, and why.
        reason: String,
        /// What to do next. Empty when there is nothing.
        hint: String,
    },
    /// It failed after a part of its output.
    Incomplete {
        /// What is missing, and why.
        reason: String,
        /// That part, line by line.
        output: Vec<String>,
    },
}

impl ConsoleCommandOutcome {
    /// A success with one sentence, and no output.
    pub fn done(summary: impl Into<String>) -> ConsoleCommandOutcome {
        ConsoleCommandOutcome::Done {
            summary: summary.into(),
            output: Vec::new(),
            is_notice: false,
        }
    }
}

/// What a command has done before it failed.
#[derive(Debug, Clone, PartialEq)]
pub struct PartialResult {
    /// The output for people, such as the records that were read. May be empty.
    pub text: String,
    /// The same for programs.
    pub data: ReplyData,
    /// The reason of the failure without how far the command got, which differs between runs.
    pub cause: String,
    /// The partitions that it could not finish, as far as they are known.
    pub missing_partitions: Vec<i32>,
}

/// The result of a command, as text and as JSON.
#[derive(Debug, Clone, PartialEq)]
pub enum Reply {
    Done {
        /// For people: a sentence, or lines of output. No newline at the end. May be empty.
        text: String,
        /// The same for programs; `null` if there is no data.
        data: ReplyData,
        /// Where the command may not have done what its user meant. A shell prints them to standard
        /// error, and lessons do not compare them.
        warnings: Vec<String>,
        /// What lessons and the simulator's trace have instead of `text`, if that has details
        /// which existing lessons lack.
        compared_text: Option<String>,
        /// Whether a command that is meant to change something has changed nothing, or was ended
        /// early. A console then does not mark it as a success.
        is_notice: bool,
    },
    /// It failed and nothing changed, or the reason says what did.
    Failed {
        /// What failed, and why: `broker 2 is not running`.
        reason: String,
        /// The exit code of the process: one of the constants below.
        exit_code: u8,
        /// Kafka's error code, if a broker refused the command or a name was not found.
        error_code: Option<ErrorCode>,
        /// The part of the work that was done.
        partial: Option<Box<PartialResult>>,
    },
}

impl Reply {
    /// It failed, or an expectation does not hold.
    pub const FAILED: u8 = 1;
    /// The command cannot be parsed.
    pub const USAGE: u8 = 2;
    /// This cluster cannot do it (a simulated one only, a remote one).
    pub const UNAVAILABLE: u8 = 3;
    /// The command did not finish in time.
    pub const TIMED_OUT: u8 = 4;

    /// A successful reply with a text and no JSON.
    pub fn success(text: impl Into<String>) -> Reply {
        Reply::success_with_data(text, Value::Null)
    }

    /// A successful reply with a text and the same content as JSON.
    pub fn success_with_data(text: impl Into<String>, data: Value) -> Reply {
        Reply::done(text.into(), data.into())
    }

    /// A successful reply with the records that were read, and a text that has them too.
    pub fn success_with_records(text: String, records: Vec<DisplayRecord>) -> Reply {
        Reply::done(text, ReplyData::from_records(records))
    }

    /// A successful reply whose JSON can be large. It is serialised at once, without a tree.
    pub fn success_with_large_data(text: String, data: &impl serde::Serialize) -> Reply {
        match ReplyData::from_serializable(data) {
            Ok(data) => Reply::done(text, data),
            Err(error) => Reply::failed(format!("the result has no JSON form: {error}")),
        }
    }

    fn done(text: String, data: ReplyData) -> Reply {
        Reply::Done { text, data, warnings: Vec::new(), compared_text: None, is_notice: false }
    }

    /// Shows a more detailed text for a successful reply. Lessons keep comparing the present one.
    #[must_use]
    pub fn with_detailed_text(mut self, detailed: String) -> Reply {
        if let Reply::Done { text, compared_text, .. } = &mut self
            && *text != detailed
        {
            *compared_text = Some(std::mem::replace(text, detailed));
        }
        self
    }

    /// Makes a successful reply a notice if `is_without_effect`.
    #[must_use]
    pub fn notice_if(mut self, is_without_effect: bool) -> Reply {
        if let Reply::Done { is_notice, .. } = &mut self {
            *is_notice |= is_without_effect;
        }
        self
    }

    /// Adds warnings to a successful reply.
    #[must_use]
    pub fn with_warnings(mut self, more: impl IntoIterator<Item = String>) -> Reply {
        if let Reply::Done { warnings, .. } = &mut self {
            warnings.extend(more);
        }
        self
    }

    /// A failure with one of the exit codes above.
    pub fn failed_with_exit_code(exit_code: u8, reason: impl Into<String>) -> Reply {
        Reply::Failed { reason: reason.into(), exit_code, error_code: None, partial: None }
    }

    pub fn failed(reason: impl Into<String>) -> Reply {
        Reply::failed_with_exit_code(Reply::FAILED, reason)
    }

    /// Adds the part of the work that was done to a failure: `sentence` says which it is, and
    /// `text` and `data` are its output. Lessons keep comparing the cause alone.
    #[must_use]
    pub fn with_partial_result(mut self, sentence: &str, text: String, data: Value) -> Reply {
        if let Reply::Failed { reason, partial, .. } = &mut self {
            let cause = partial.take().map_or_else(|| reason.clone(), |partial| partial.cause);
            let missing_partitions = Vec::new();
            let data = data.into();
            *partial = Some(Box::new(PartialResult { text, data, cause, missing_partitions }));
            if !sentence.is_empty() {
                *reason = format!("{sentence}: {reason}");
            }
        }
        self
    }

    /// A failure because this kind of cluster does not support the command.
    pub fn unavailable(reason: impl Into<String>) -> Reply {
        Reply::failed_with_exit_code(Reply::UNAVAILABLE, reason)
    }

    /// A failure because the command did not finish in time.
    pub fn timed_out(reason: impl Into<String>) -> Reply {
        Reply::failed_with_exit_code(Reply::TIMED_OUT, reason)
    }

    /// Converts the reply for a console, which shows one line as a summary and several as output.
    pub fn into_console_outcome(self) -> ConsoleCommandOutcome {
        match self {
            Reply::Done { text, warnings, is_notice, .. } => {
                let warnings = warnings.iter().map(|warning| format!("Warning: {warning}."));
                let mut output = Vec::from_iter(text.lines().map(str::to_owned).chain(warnings));
                let summary = if output.len() == 1 { output.remove(0) } else { String::new() };
                ConsoleCommandOutcome::Done { summary, output, is_notice }
            }
            Reply::Failed { reason, partial: Some(partial), .. } if !partial.text.is_empty() => {
                let output = partial.text.lines().map(str::to_owned).collect();
                ConsoleCommandOutcome::Incomplete { reason, output }
            }
            Reply::Failed { reason, error_code, .. } => {
                let hint =
                    error_code.and_then(crate::advice_for_error).unwrap_or_default().to_owned();
                ConsoleCommandOutcome::Failed { reason, hint }
            }
        }
    }

    /// Whether the command succeeded.
    pub fn is_success(&self) -> bool {
        matches!(self, Reply::Done { .. })
    }
}

/// A failure with this reason.
impl From<String> for Reply {
    fn from(reason: String) -> Reply {
        Reply::failed(reason)
    }
}

/// The reply of `expect`.
impl From<PredicateResult> for Reply {
    fn from(PredicateResult { holds, observed }: PredicateResult) -> Reply {
        if holds {
            Reply::success_with_data(format!("{observed}."), json!({ "seen": observed }))
        } else {
            Reply::failed(observed)
        }
    }
}
