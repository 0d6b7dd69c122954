//! The options of every command that opens the console: theme, characters, animations, mouse.

use super::buffered_output::BackgroundOutputWriter;
use super::input::{DecodingLineReader, TerminalInput, is_in_background};
use crate::cli::exit::{CliError, CliResult};
use clap::Args;
use clap::builder::TypedValueParser;
use kafkarium_player::fill_in_outputs;
use kafkarium_text::escape;
use kafkarium_tui::terminal::formats::{self, AsciicastVersion};
use kafkarium_tui::terminal::run::ConsoleOptions;
use kafkarium_tui::terminal::scores;
use kafkarium_tui::terminal::session::{self, PlainInputEvent, PlainModeInput};
use kafkarium_tui::theme::ThemeName;
use kafkarium_view::ConsoleBackend;
use std::io::{BufReader, BufWriter, IsTerminal, Read};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The options of the console.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Console")]
pub(crate) struct ConsoleArgs {
    /// The colours: dark, light, high-contrast or mono
    #[arg(long, value_name = "NAME", value_parser = parse_theme)]
    theme: Option<ThemeName>,
    /// Use ASCII characters only
    #[arg(long)]
    ascii: bool,
    /// Show no animations
    #[arg(long, env = "REDUCE_MOTION", value_parser = clap::builder::FalseyValueParser::new())]
    reduced_motion: bool,
    /// Leave the mouse to the terminal, which can then select text
    #[arg(long)]
    no_mouse: bool,
    /// Print lines instead of screens, for screen readers, logs and pipes; the default without a
    /// terminal, and with TERM=dumb
    #[arg(long)]
    plain: bool,
    /// Record the screen: FILE.svg is an animated picture, and FILE.cast an asciicast with a marker
    /// at each command
    #[arg(long, value_name = "FILE", value_parser = clap::builder::PathBufValueParser::new().try_map(check_recording_path))]
    pub record: Option<PathBuf>,
    /// The version of asciicasts: 3, or 2 for asciinema 2 and svg-term [default: 3]
    #[arg(long, value_name = "VERSION", value_parser = parse_asciicast_version)]
    asciicast_version: Option<AsciicastVersion>,
}

impl ConsoleArgs {
    /// The console's options from these arguments.
    pub(crate) fn options(&self) -> ConsoleOptions {
        ConsoleOptions {
            theme: self.theme,
            ascii: self.ascii.then_some(true),
            mouse: !self.no_mouse,
            reduced_motion: self.reduced_motion,
            record: self.record.clone(),
            asciicast_version: self.asciicast_version.unwrap_or_default(),
            lessons_file: scores::file_path(),
            replay: fill_in_outputs,
            ..ConsoleOptions::default()
        }
    }

    /// Whether there is no terminal for the screen or for the keys, or it cannot move its cursor.
    pub(crate) fn is_line_mode(&self) -> bool {
        let has_terminal = std::io::stdout().is_terminal() && std::io::stdin().is_terminal();
        let is_dumb = std::env::var_os("TERM").is_some_and(|name| name == "dumb");
        self.plain || !has_terminal || is_dumb
    }

    /// The console as lines, until there is nothing more to read or the process is asked to end.
    /// Without any input it keeps printing events, unless the world `is_paused`.
    ///
    /// # Errors
    /// Also if a command from a script failed, so that the exit code shows it.
    pub(crate) fn run_line_mode(
        &self,
        backend: &mut impl ConsoleBackend,
        shutdown: &Arc<AtomicBool>,
        is_paused: bool,
    ) -> CliResult {
        self.run_line_mode_with(backend, shutdown, is_paused, &|_| {})
    }

    /// The same for a cluster that has to react to the progress of the input.
    pub(crate) fn run_line_mode_with(
        &self,
        backend: &mut impl ConsoleBackend,
        shutdown: &Arc<AtomicBool>,
        is_paused: bool,
        on_event: &dyn Fn(PlainInputEvent),
    ) -> CliResult {
        let out = BufWriter::new(BackgroundOutputWriter::spawn(
            escape::sanitized_stdout(),
            Arc::clone(shutdown),
        )?);
        let record = (self.record.as_deref(), self.asciicast_version.unwrap_or_default());
        // After any input, its end also ends the session.
        let first: &'static [u8] = if is_paused { b"\n" } else { b"" };
        let is_interactive = std::io::stdin().is_terminal();

        // The session reads on a thread of its own, which has to leave the terminal to a question
        // after it.
        let has_ended = Arc::new(AtomicBool::new(false));
        let input: Box<dyn Read + Send> = if is_in_background() {
            Box::new(std::io::empty())
        } else if is_interactive {
            let has_ended = Arc::clone(&has_ended);
            Box::new(TerminalInput(move || has_ended.load(Ordering::Acquire)))
        } else {
            Box::new(std::io::stdin())
        };

        let reader = first.chain(BufReader::new(DecodingLineReader::new(input)));
        let ended = session::run_plain_mode(
            backend,
            PlainModeInput { reader, is_interactive, on_event },
            out,
            record,
            fill_in_outputs,
            shutdown,
        );
        has_ended.store(true, Ordering::Release);
        let has_failed = ended.map_err(|error| match error.kind() {
            std::io::ErrorKind::Interrupted => CliError::failed(error),
            _ => CliError::from(error),
        })?;
        // The failure was reported already.
        if has_failed && !is_interactive { Err(CliError::failed("")) } else { Ok(()) }
    }
}

fn parse_theme(name: &str) -> Result<ThemeName, String> {
    ThemeName::parse(name).ok_or_else(|| {
        let names: Vec<&str> = ThemeName::ALL.iter().map(|theme| theme.name()).collect();
        format!("the themes are {}", names.join(", "))
    })
}

fn check_recording_path(path: PathBuf) -> std::io::Result<PathBuf> {
    formats::check_recording_name(&path).map(|()| path)
}

fn parse_asciicast_version(text: &str) -> Result<AsciicastVersion, &'static str> {
    match text {
        "2" => Ok(AsciicastVersion::V2),
        "3" => Ok(AsciicastVersion::V3),
        _ => Err("the versions are 2 and 3"),
    }
}
