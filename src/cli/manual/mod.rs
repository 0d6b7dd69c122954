//! `kafkarium man`, `kafkarium completions` and the generated parts of `docs/`, made from the
//! grammar of `--help`.
//!
//! Invariant: texts that the grammar, the catalogue or the list of exit codes has are not repeated
//! here.
//!
//! Not here: the installation of the pages.

mod completions;
mod http;
mod keys;
mod pages;
mod reference;
mod settings;
mod terms;

pub use completions::CompletionsArgs;
pub use pages::generate_pages;

use crate::cli::common::output;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use clap::Args;
use jiff::Timestamp;
use kafkarium_command::command_docs;
use kafkarium_text::escape;
use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// The environment variables that the program reads.
const ENV_VARIABLES: &[(&str, &str)] = &[
    ("KAFKARIUM", "The program that the test kits start."),
    ("KAFKARIUM_BOOTSTRAP", "The bootstrap servers, as --bootstrap-server."),
    ("KAFKARIUM_CLUSTERS", "The file with the names of clusters, instead of clusters.toml."),
    ("KAFKARIUM_DATA", "The data folder, as --data. Commands without a server use its cluster."),
    ("KAFKARIUM_HTTP_TOKEN", "The bearer token for HTTP clients, as --http-token."),
    ("KAFKARIUM_RECORDINGS", "The folder where the test kits save the recording of a failed test."),
    (
        "KAFKARIUM_SCHEMA_REGISTRY",
        "The schema registry of produce, consume, sql and attach, as --schema-registry.",
    ),
    ("KAFKARIUM_SOCKET", "The control socket, as --socket."),
    ("KAFKARIUM_TIMING", "The defaults of timeouts, as --timing of up and serve."),
    ("NO_COLOR", "No colours, if it is not empty."),
    ("REDUCE_MOTION", "No animations, as --reduced-motion, unless it is 0 or false."),
    ("SOURCE_DATE_EPOCH", "The date of the manual pages, in seconds since 1970."),
];

/// Folders that are used unless others are named.
const FILES: &[(&str, &str)] = &[
    ("$XDG_CONFIG_HOME/kafkarium/clusters.toml", "The names of clusters."),
    ("$XDG_DATA_HOME/kafkarium", "The default data folder, with the control socket."),
    (
        "$XDG_RUNTIME_DIR/kafkarium",
        "The folders of --ephemeral. Without it, kafkarium-UID in $TMPDIR or /tmp.",
    ),
    ("$XDG_STATE_HOME/kafkarium/lessons", "The lessons that you have read."),
];

/// Arguments of `man`.
#[derive(Debug, Args)]
pub struct ManArgs {
    /// Write a manual page for each command into this folder
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Print the command language as one Markdown page
    #[arg(long, conflicts_with = "dir")]
    markdown: bool,
    /// Update the generated parts of the project's documentation in this folder
    #[arg(long, value_name = "DIR", conflicts_with_all = ["dir", "markdown"])]
    docs: Option<PathBuf>,
}

impl ManArgs {
    /// Writes the page, or all of them.
    pub fn run(&self) -> CliResult {
        if let Some(folder) = &self.docs {
            return generate_pages(folder)?.into_iter().try_for_each(|(path, text)| {
                kafkarium_text::replace_file(path, text).map(drop).map_err(CliError::from)
            });
        }

        match &self.dir {
            None if self.markdown => output::print_text(&reference::render_page()),
            None => {
                escape::sanitized_stdout().write_all(&render_main_page()?).map_err(CliError::from)
            }
            Some(folder) => {
                std::fs::create_dir_all(folder)?;
                let mut grammar = crate::cli::build_clap_command().disable_help_subcommand(true);
                grammar.build();
                write_man_pages(&grammar, &page_date(), folder)?;
                kafkarium_text::replace_file(folder.join("kafkarium.1"), render_main_page()?)
                    .map(drop)
                    .map_err(CliError::from)
            }
        }
    }
}

/// The date in the heads of the pages: today, or `SOURCE_DATE_EPOCH` (seconds since 1970) for
/// reproducible packages.
fn page_date() -> String {
    let epoch =
        std::env::var("SOURCE_DATE_EPOCH").ok().and_then(|seconds| seconds.trim().parse().ok());
    let at = epoch
        .and_then(|seconds| Timestamp::from_second(seconds).ok())
        .unwrap_or_else(Timestamp::now);
    at.strftime("%Y-%m-%d").to_string()
}

/// Writes a manual page for a command and for each of its subcommands.
fn write_man_pages(command: &clap::Command, date: &str, folder: &Path) -> io::Result<()> {
    command
        .get_subcommands()
        .filter(|command| !command.is_hide_set())
        .try_for_each(|command| write_man_pages(command, date, folder))?;
    clap_mangen::Man::new(command.clone()).date(date).generate_to(folder).map(drop)
}

fn render_main_page() -> Result<Vec<u8>, CliError> {
    let manual = clap_mangen::Man::new(crate::cli::build_clap_command()).date(page_date());
    let mut page = Vec::new();
    manual.render_title(&mut page)?;
    manual.render_name_section(&mut page)?;
    manual.render_synopsis_section(&mut page)?;
    manual.render_description_section(&mut page)?;
    manual.render_options_section(&mut page)?;
    manual.render_subcommands_section(&mut page)?;
    page.extend_from_slice(language_section().as_bytes());
    page.extend_from_slice(exit_status_section().as_bytes());
    page.extend_from_slice(environment_section().as_bytes());
    manual.render_version_section(&mut page)?;
    Ok(page)
}

fn language_section() -> String {
    let mut text = String::from(".SH \"COMMAND LANGUAGE\"\n");
    text.push_str(
        "These commands work after \\fBkafkarium ctl\\fR and at the console's prompt; those about \
         the console only there.\n",
    );

    for doc in command_docs() {
        let _ = write!(
            text,
            ".TP\n\\fB{}\\fR\n{}. ",
            escape_roff(&doc.usage),
            escape_roff(&doc.summary)
        );
        for paragraph in doc.description.split("\n\n").take(1) {
            let _ = writeln!(text, "{}", escape_roff(paragraph));
        }
        let _ = write!(text, ".br\nExample: \\fI{}\\fR\n", escape_roff(&doc.example));
    }
    text
}

fn exit_status_section() -> String {
    let mut text = String::from(".SH \"EXIT STATUS\"\n");
    for (_, code, meaning) in ExitStatus::ALL {
        let _ = write!(text, ".TP\n{code}\n{}\n", escape_roff(meaning));
    }
    text
}

fn environment_section() -> String {
    let rows = [("ENVIRONMENT", ENV_VARIABLES), ("FILES", FILES)];
    let mut text = String::new();
    for (section, entries) in rows {
        let _ = writeln!(text, ".SH {section}");
        for (name, meaning) in entries {
            let _ = write!(text, ".TP\n{}\n{}\n", escape_roff(name), escape_roff(meaning));
        }
    }
    text
}

/// Text that roff prints as it is.
fn escape_roff(text: &str) -> String {
    let escaped = text.replace('\\', "\\e").replace('-', "\\-");
    // A dot or a quote at the start of a line would be a request.
    match escaped.chars().next() {
        Some('.' | '\'') => format!("\\&{escaped}"),
        _ => escaped,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_lists_every_command_and_every_exit_code() {
        let page = String::from_utf8(
            render_main_page().unwrap_or_else(|failure| panic!("{}", failure.reason)),
        )
        .expect("UTF-8");
        for doc in command_docs() {
            assert!(
                page.contains(&format!("\\fB{}\\fR", escape_roff(&doc.usage))),
                "{}",
                doc.usage
            );
        }
        for (_, code, meaning) in ExitStatus::ALL {
            assert!(page.contains(&format!(".TP\n{code}\n{}\n", escape_roff(meaning))), "{code}");
        }
    }

    #[test]
    fn roff_control_characters_are_escaped() {
        assert_eq!(
            (escape_roff(".TH").as_str(), escape_roff("a\\b --c").as_str()),
            ("\\&.TH", "a\\eb \\-\\-c")
        );
    }
}
