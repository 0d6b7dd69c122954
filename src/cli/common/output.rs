//! Results go to standard output, messages to standard error.
//!
//! Invariants: a terminal and a pipe get the same output, except that control characters are
//! escaped for a terminal. A closed pipe is no error; it ends a command that has nothing to do but
//! print. A line of JSON is one value.
//!
//! Not here: the texts.

use crate::cli::exit::CliError;
use indicatif::{ProgressBar, ProgressStyle};
use kafkarium_text::escape;
use parking_lot::Mutex;
use serde::Serialize;
use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use textwrap::{Options, WordSplitter};

/// The beginning of a warning.
const WARNING_NOTICE: &str = "kafkarium: warning: ";

/// The progress line that the terminal shows. Any thread that prints a message clears it.
static PROGRESS_LINE: Mutex<Option<ProgressBar>> = Mutex::new(None);

/// See [`ignore_closed_pipe`].
static IGNORES_CLOSED_PIPE: AtomicBool = AtomicBool::new(false);

/// In which form data are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub(crate) enum OutputFormat {
    /// For people
    #[default]
    Text,
    /// For programs
    Json,
}

/// The options for wrapping text at `width` columns. Words with hyphens stay whole.
pub(crate) fn wrapping_options(width: usize) -> Options<'static> {
    Options::new(width).word_splitter(WordSplitter::NoHyphenation)
}

/// From now on [`print_text`] and [`print_json`] discard their output if the pipe is closed, and do
/// not end the command.
pub(crate) fn ignore_closed_pipe() {
    IGNORES_CLOSED_PIPE.store(true, Ordering::Relaxed);
}

/// Writes text and a newline, unless there is nothing to write.
pub(crate) fn print_text(text: &str) -> Result<(), CliError> {
    if text.is_empty() {
        return Ok(());
    }
    print_line(text.strip_suffix('\n').unwrap_or(text).to_owned())
}

fn print_line(mut line: String) -> Result<(), CliError> {
    let mut out = escape::sanitized_stdout();
    // One write, so that the lines of several threads do not mix.
    line.push('\n');
    match out.write_all(line.as_bytes()).and_then(|()| out.flush()) {
        Err(error)
            if error.kind() == io::ErrorKind::BrokenPipe
                && IGNORES_CLOSED_PIPE.load(Ordering::Relaxed) =>
        {
            Ok(())
        }
        written => Ok(written?),
    }
}

/// Writes one line of JSON.
pub(crate) fn print_json(value: &impl Serialize) -> Result<(), CliError> {
    print_line(serde_json::to_string(value).expect("plain data is always JSON"))
}

/// Prints a message to standard error, in place of the progress line.
pub(crate) fn print_notice(message: &str) {
    clear_progress();
    // Standard error may be closed.
    let _ = escape::sanitized_stderr().write_all(format!("{message}\n").as_bytes());
}

/// Prints a warning to standard error.
pub(crate) fn print_warning(warning: &str) {
    print_notice(&format!("{WARNING_NOTICE}{warning}"));
}

/// Prints each warning to standard error.
pub(crate) fn print_warnings(warnings: impl IntoIterator<Item = impl AsRef<str>>) {
    warnings.into_iter().for_each(|warning| print_warning(warning.as_ref()));
}

/// Names the zone of each time that was given without one.
pub(crate) fn print_assumed_zone(
    times: impl IntoIterator<Item = kafkarium_command::time::TimeArg>,
) {
    for notice in
        times.into_iter().filter_map(|time| time.assumed_zone_notice(kafkarium_net::wall_ms()))
    {
        print_notice(&notice);
    }
}

/// Replaces the progress line if standard error is a terminal, and prints it as a message
/// otherwise.
pub(crate) fn print_progress(line: &str) {
    if !io::stderr().is_terminal() {
        return print_notice(line);
    }
    let style = || ProgressStyle::with_template("{msg}").expect("a valid template");
    let mut shown = PROGRESS_LINE.lock();
    let bar = shown.get_or_insert_with(|| ProgressBar::no_length().with_style(style()));
    bar.set_message(escape::escape_controls(line.as_bytes()));
}

/// Removes the progress line, if a terminal shows one.
pub(crate) fn clear_progress() {
    if let Some(bar) = PROGRESS_LINE.lock().take() {
        bar.finish_and_clear();
    }
}
