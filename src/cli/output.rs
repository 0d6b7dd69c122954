//! Results go to standard output, messages to standard error.
//!
//! Invariants: a terminal and a pipe get the same output, except that control characters are escaped for a terminal. A
//! closed pipe ends the program without an error. JSON has one object per line.
//!
//! Not here: the texts.

use super::exit::{Exit, Failure, Outcome};
use crate::common::escape;
use crate::common::language::Reply;
use serde::Serialize;
use std::io::Write;

/// In which form data are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub enum Format {
    /// For people
    #[default]
    Text,
    /// For programs: one JSON object per line
    Json,
}

/// Writes text and a newline, unless there is nothing to write.
pub fn text(text: &str) -> Result<(), Failure> {
    if text.is_empty() {
        return Ok(());
    }
    let mut out = escape::stdout();
    // One write, so that the lines of several threads do not mix.
    out.write_all(format!("{}\n", text.strip_suffix('\n').unwrap_or(text)).as_bytes())?;
    out.flush().map_err(Failure::from)
}

/// Writes one line of JSON.
pub fn json(value: &impl Serialize) -> Result<(), Failure> {
    text(&serde_json::to_string(value).expect("plain data is always JSON"))
}

/// Writes what came of a command, or fails as it did.
pub fn reply(reply: Reply, format: Format) -> Outcome {
    match (reply, format) {
        (Reply::Done { text: told, .. }, Format::Text) => text(&told),
        (Reply::Done { data, .. }, Format::Json) => json(&data),
        (Reply::Failed { reason, exit_code }, _) => Err(Failure::new(Exit::from_code(exit_code), reason)),
    }
}

/// Prints a message to standard error.
pub fn narrate(sentence: &str) {
    // Standard error may be closed.
    let _ = escape::stderr().write_all(format!("{sentence}\n").as_bytes());
}
