//! `kafkarium completions`: the script for a shell, and the candidates that the script asks for.
//!
//! The scripts for bash, zsh and fish pass the line up to the cursor. Those of clap_complete pass
//! bash's words, which split `-b HOST:PORT`, and insert a name without quoting it.
//!
//! Invariant: a name from a cluster stays one word of text in the user's line.

mod candidates;

use crate::cli::common::output;
use crate::cli::exit::{CliError, CliResult};
use clap::Args;
use clap_complete::Shell;
use kafkarium_command::{CompletionCandidate, UnfinishedLine};
use kafkarium_text::escape;
use std::io::Write;

/// Arguments of `completions`.
#[derive(Debug, Args)]
pub struct CompletionsArgs {
    /// The shell. In bash, zsh and fish the script also completes names, such as those of topics
    shell: Shell,
    /// Print the candidates for the last word of this command line
    #[arg(long, hide = true)]
    line: Option<String>,
}

impl CompletionsArgs {
    /// Writes the script or the candidates to standard output.
    pub fn run(&self) -> CliResult {
        if let Some(line) = &self.line {
            return self.print_candidates(line);
        }

        let mut script = Vec::new();
        match self.shell {
            Shell::Bash => script.extend(include_bytes!("kafkarium.bash")),
            Shell::Zsh => script.extend(include_bytes!("kafkarium.zsh")),
            Shell::Fish => script.extend(include_bytes!("kafkarium.fish")),
            other => clap_complete::generate(
                other,
                &mut crate::cli::build_clap_command(),
                "kafkarium",
                &mut script,
            ),
        }
        escape::sanitized_stdout().write_all(&script).map_err(CliError::from)
    }

    fn print_candidates(&self, line: &str) -> CliResult {
        let Some(line) = UnfinishedLine::split(line) else { return Ok(()) };
        // Without a terminal, the command for a password cannot prompt in the middle of the line.
        let _ = rustix::process::setsid();

        let mut found = candidates::find(&line.before, &line.typed);
        found.retain(|candidate| {
            !candidate
                .text
                .contains(|character: char| character.is_control() || escape::is_control(character))
        });
        let rows =
            found.iter().filter_map(|candidate| format_candidate(&line, candidate, self.shell));
        output::print_text(&Vec::from_iter(rows).join("\n"))
    }
}

/// The row from which a shell reads a candidate. zsh and fish quote it themselves.
fn format_candidate(
    line: &UnfinishedLine,
    candidate: &CompletionCandidate,
    shell: Shell,
) -> Option<String> {
    let text = &candidate.text;
    let note = candidate.note.lines().next().unwrap_or_default();
    match shell {
        Shell::Bash if line.is_in_quotes => {
            (!text.contains(['\'', '"', '$', '`', '\\', '!'])).then(|| text.clone())
        }
        Shell::Bash => {
            // bash replaces only what follows the last of these characters.
            let start = line.typed.rfind([':', '=']).map_or(0, |at| at + 1);
            Some(escape_for_bash(text.get(start..)?))
        }
        Shell::Zsh => {
            let text = text.replace('\\', r"\\").replace(':', r"\:");
            Some(if note.is_empty() { text } else { format!("{text}:{note}") })
        }
        _ => Some(format!("{text}\t{note}")),
    }
}

/// Uses backslashes, because bash inserts the common start of several candidates.
fn escape_for_bash(text: &str) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        let is_home = escaped.is_empty() && text.starts_with("~/");
        if character.is_ascii()
            && !character.is_alphanumeric()
            && !"-_./:,=+%".contains(character)
            && !is_home
        {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}
