//! `--init FILE`: commands of this program that run before a cluster is ready.
//!
//! A line is a command line without the program's name, with the quotes and comments of a shell.
//! `<<WORD` at its end makes the following lines, up to `WORD`, its standard input. Each command is
//! a process of its own, so that its output does not mix with the events of `serve`.
//!
//! Invariants: every line is checked before the cluster starts. A command that has succeeded does
//! not run again on the same data. One that has failed runs again, so it checks its whole input
//! before its first write. No message contains a command's input, which may be a password.

use super::init_progress::{CommandChecksums, CommandState, InitProgress};
use crate::cli::common::progress::{WAIT_NOTICE, with_wait_notice};
use crate::cli::common::{input, output};
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::remote::own_clusters::CLUSTER_NOTICE;
use crate::cli::{Cli, CliCommand};
use kafkarium_client::secret::Secret;
use kafkarium_command::{TopicCommand, habits};
use kafkarium_config::data_dir::INIT_PROGRESS_FILE;
use kafkarium_config::security::client_files::CA_FILE;
use kafkarium_live::LiveCluster;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_storage::durable_file;
use kafkarium_text::FileSizeLimit;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::{self, Read, Seek, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Set in the process of each command.
const INIT_COMMAND_VARIABLE: &str = "KAFKARIUM_IS_INIT_COMMAND";
/// The commands that a file cannot have: they start a cluster, need a terminal, or have no use for
/// one.
const REFUSED_COMMANDS: [&str; 13] = [
    "up",
    "serve",
    "check",
    "attach",
    "open",
    "sim",
    "play",
    "replay",
    "data",
    "lessons",
    "handout",
    "completions",
    "man",
];
/// How many records of a topic are searched for the input of a command.
const SEARCHED_RECORDS: &str = "10000";
/// How often a running command is checked for its end and for a signal.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Whether this process runs a line of an init file.
pub(crate) fn is_init_command() -> bool {
    std::env::var_os(INIT_COMMAND_VARIABLE).is_some()
}

/// How the commands reach the cluster.
pub(crate) struct InitTarget {
    pub bootstrap_servers: String,
    /// The control socket, as an absolute path.
    pub socket: PathBuf,
    pub registry_url: Option<String>,
    pub registry_token: Option<Secret>,
    /// An absolute path.
    pub data_folder: PathBuf,
    /// Whether the next start finds the results of the commands.
    pub keeps_data: bool,
}

struct InitCommand {
    /// Its first line, from 1.
    line: usize,
    args: Vec<String>,
    input: String,
    parsed: CliCommand,
}

impl InitCommand {
    fn checksums(&self) -> CommandChecksums {
        // The checksum of a password would help to guess it.
        let input = match &self.parsed {
            CliCommand::Language(command) if command.reads_password() => "",
            _ => &self.input,
        };
        CommandChecksums {
            args: crc32c::crc32c(self.args.join("\0").as_bytes()),
            input: crc32c::crc32c(input.as_bytes()),
        }
    }
}

/// The commands of a file.
pub(crate) struct InitFile {
    path: PathBuf,
    commands: Vec<InitCommand>,
}

impl InitFile {
    /// Reads and checks a file.
    ///
    /// # Errors
    /// If it cannot be read, or the first line that is no command.
    pub(crate) fn read(path: &Path) -> Result<InitFile, CliError> {
        let commands = parse_commands(&input::read_text_file(path, FileSizeLimit::COMMANDS)?.text);
        let commands =
            commands.map_err(|reason| CliError::usage(format!("{}, {reason}", path.display())))?;
        Ok(InitFile { path: path.to_owned(), commands })
    }

    /// Runs the commands that have not run on this data yet, until one fails or `shutdown` is set.
    ///
    /// # Errors
    /// The line of the command that has failed, with its exit code and its message.
    pub(crate) fn run(
        &self,
        target: &InitTarget,
        cluster: &LiveCluster,
        shutdown: &AtomicBool,
    ) -> CliResult {
        let done_path = target.data_folder.join(INIT_PROGRESS_FILE);
        let failed = |error| CliError::at_path(ExitStatus::Io, &done_path, error);
        let stored = if target.keeps_data {
            durable_file::read_json_or_backup(&done_path).map_err(failed)?
        } else {
            None
        };
        let mut done: InitProgress = stored.unwrap_or_default();
        let save = |done: &InitProgress| {
            if !target.keeps_data {
                return Ok(());
            }
            durable_file::write_json_with_backup(&done_path, done).map_err(failed)
        };

        let before = done.clone();
        let checksums: Vec<_> = self.commands.iter().map(InitCommand::checksums).collect();
        let states = done.reconcile(&checksums, |index| {
            self.has_written(&self.commands[index], target, cluster, shutdown)
        });
        if shutdown.load(Ordering::Acquire) {
            return Ok(());
        }
        if done != before {
            save(&done)?;
        }

        for (command, state) in self.commands.iter().zip(states) {
            let location = format!("{}, line {}", self.path.display(), command.line);
            let doubt = match state {
                CommandState::Done => continue,
                CommandState::New => None,
                CommandState::Edited => Some("it has run with another input"),
                CommandState::Ambiguous => Some("it or a line with the same arguments has run"),
            };
            if let Some(doubt) = doubt {
                output::print_notice(&format!(
                    "kafkarium: warning: {location} is skipped, because {doubt}: if it is new, \
                     run it by hand"
                ));
                continue;
            }

            let ended = match target.check_existing_topic(&command.parsed) {
                Some(ended) => Ok(Some(ended)),
                None => with_wait_notice(
                    || format!("{location} has not ended"),
                    || self.run_command(command, target, cluster, shutdown),
                ),
            };
            let Some((code, printed)) =
                ended.map_err(|error| CliError::internal(format!("{location}: {error}")))?
            else {
                return Ok(());
            };

            let is_result =
                |line: &&str| !line.starts_with(CLUSTER_NOTICE) && !line.starts_with(WAIT_NOTICE);
            // The check of an input prints the same warnings as its write.
            let mut seen = BTreeSet::new();
            let lines = printed.lines().filter(is_result).filter(|line| seen.insert(*line));
            let printed = lines.collect::<Vec<_>>().join("\n");
            let printed = printed.trim().trim_start_matches("kafkarium: ");
            if code != ExitStatus::Done {
                return Err(CliError::new(code, format!("{location}: {printed}")));
            }

            output::print_notice(&format!(
                "kafkarium: {location}: {}",
                printed.lines().next().unwrap_or("done")
            ));
            let warnings = printed
                .lines()
                .skip(1)
                .filter_map(|line| line.strip_prefix("kafkarium: warning: "));
            output::print_warnings(warnings.map(|warning| format!("{location}: {warning}")));

            done.push(command.checksums());
            save(&done)?;
        }
        Ok(())
    }

    /// Whether a command is a `produce` whose topic has each line of its input as a record.
    fn has_written(
        &self,
        command: &InitCommand,
        target: &InitTarget,
        cluster: &LiveCluster,
        shutdown: &AtomicBool,
    ) -> bool {
        let CliCommand::Produce(produce) = &command.parsed else { return false };
        let Some(topic) = produce.topic() else { return false };
        let args = ["consume", topic, "--max", SEARCHED_RECORDS].map(str::to_owned).to_vec();
        let Ok(Cli { verb: parsed }) = parse_command(&args) else { return false };
        let consume = InitCommand { line: command.line, args, input: String::new(), parsed };
        let Ok(Some((_, values))) = self.run_command(&consume, target, cluster, shutdown) else {
            return false;
        };
        command.input.lines().all(|line| values.lines().any(|value| value == line))
    }

    /// Returns the exit status and the output of a command. `None`: a shutdown has ended it.
    fn run_command(
        &self,
        command: &InitCommand,
        target: &InitTarget,
        cluster: &LiveCluster,
        shutdown: &AtomicBool,
    ) -> io::Result<Option<(ExitStatus, String)>> {
        // Files without a name, so that neither side blocks on a pipe.
        let mut stdin = tempfile::tempfile()?;
        let mut printed = tempfile::tempfile()?;
        stdin.write_all(command.input.as_bytes())?;
        stdin.rewind()?;

        let mut process = Command::new(own_program()?);
        process
            .args(&command.args)
            .current_dir(std::path::absolute(&self.path)?.parent().unwrap_or(Path::new("/")));
        process.stdin(stdin).stdout(Stdio::from(printed.try_clone()?)).stderr(printed.try_clone()?);
        process.env(INIT_COMMAND_VARIABLE, "1");
        target.export(&mut process);
        if command.parsed.runs_on_host() {
            // The socket names the cluster. The servers may be those of an internal listener, which
            // `ctl` does not know.
            process.env_remove("KAFKARIUM_BOOTSTRAP");
        }

        let mut child = process.spawn()?;
        cluster.admit_process(child.id());
        let status = loop {
            if shutdown.load(Ordering::Acquire) {
                return child.kill().and_then(|()| child.wait()).map(|_| None);
            }
            match child.try_wait()? {
                Some(status) => break status,
                None => std::thread::sleep(POLL_INTERVAL),
            }
        };

        let mut text = Vec::new();
        printed.rewind()?;
        printed.take(1 << 16).read_to_end(&mut text)?;
        let code = status.code().and_then(|code| u8::try_from(code).ok());
        Ok(Some((
            code.map_or(ExitStatus::Failed, ExitStatus::from_code),
            String::from_utf8_lossy(&text).into_owned(),
        )))
    }
}

/// The file of this program. Linux finds it in `/proc`, which a `chroot` may lack.
fn own_program() -> io::Result<PathBuf> {
    std::env::current_exe()
        .or_else(|error| std::env::args_os().next().map_or(Err(error), std::fs::canonicalize))
}

impl InitTarget {
    /// The exit status and the output of a `topics create` whose topic exists. `None`: the command
    /// has to run.
    fn check_existing_topic(&self, command: &CliCommand) -> Option<(ExitStatus, String)> {
        let CliCommand::Language(command) = command else { return None };
        let kafkarium_command::Command::Topic(create) = command.plain_command()? else {
            return None;
        };
        let TopicCommand::Create { name, .. } = create else { return None };
        let mut transport = TcpTransport::new(&self.bootstrap_servers, "kafkarium").ok()?;
        Some(match kafkarium_admin::find_topic_difference(create, &mut transport).ok()? {
            None => (ExitStatus::Done, format!("{name} exists already")),
            Some(difference) => {
                let remedy =
                    "change the line, or start without --init and alter or delete the topic";
                (
                    ExitStatus::Failed,
                    format!("{name} already exists, and has {difference}: {remedy}"),
                )
            }
        })
    }

    /// Sets the variables by which a command finds the cluster.
    fn export(&self, process: &mut Command) {
        process
            .env("KAFKARIUM_BOOTSTRAP", &self.bootstrap_servers)
            .env("KAFKARIUM_SOCKET", &self.socket);
        let Some((scheme, address)) =
            self.registry_url.as_deref().and_then(|url| url.split_once("://"))
        else {
            return;
        };
        let login =
            self.registry_token.as_ref().map(|token| format!("kafkarium:{}@", token.reveal()));
        process.env(
            "KAFKARIUM_SCHEMA_REGISTRY",
            format!("{scheme}://{}{address}", login.unwrap_or_default()),
        );
        if scheme == "https" {
            process.env("SSL_CERT_FILE", self.data_folder.join("secure").join(CA_FILE));
        }
    }
}

/// Parses the commands of an init file. As in a shell, a backslash continues a line, and a
/// here-document is the input of its command. An error names the line.
fn parse_commands(text: &str) -> Result<Vec<InitCommand>, String> {
    let mut lines = (1..).zip(text.lines());
    let mut commands = Vec::new();
    while let Some((line, first)) = lines.next() {
        let invalid = |reason: String| format!("line {line}: {reason}");
        let mut whole = first.to_owned();
        while whole.ends_with('\\') && !first.trim_start().starts_with('#') {
            whole.pop();
            whole.push_str(lines.next().map_or("", |(_, next)| next));
        }

        let mut args =
            kafkarium_command::split_words(&whole).map_err(|error| invalid(error.to_string()))?;
        if args.first().is_some_and(|first| first == "kafkarium") {
            args.remove(0);
        }

        let mut input = String::new();
        if let Some(end) = take_input_marker(&mut args) {
            let missing = || invalid(format!("its input has no line {end} at its end"));
            loop {
                let (_, text) = lines.next().ok_or_else(missing)?;
                if text.trim() == end {
                    break;
                }
                input.extend([text, "\n"]);
            }
        }

        if !args.is_empty() {
            let explain = |reason: String| {
                kafkarium_command::explain_pasted_text(&args.join(" "), &reason).unwrap_or(reason)
            };
            let parsed = parse_command(&args).map_err(explain).map_err(invalid)?.verb;
            commands.push(InitCommand { line, args, input, parsed });
        }
    }
    Ok(commands)
}

/// Removes `<<WORD` or `<< WORD` from the end of a command, and returns the word.
fn take_input_marker(args: &mut Vec<String>) -> Option<String> {
    let (count, word) = match args.as_slice() {
        [.., marker, word] if marker == "<<" => (2, word.clone()),
        [.., last] => (1, last.strip_prefix("<<").filter(|word| !word.is_empty())?.to_owned()),
        [] => return None,
    };
    args.truncate(args.len() - count);
    Some(word)
}

fn parse_command(args: &[String]) -> Result<Cli, String> {
    let grammar = crate::cli::build_clap_command();
    let verb = habits::with_command_first(&grammar, args.to_vec()).remove(0);
    let command = grammar.find_subcommand(&verb);
    if command.is_none_or(|command| REFUSED_COMMANDS.contains(&command.get_name())) {
        // The line may be a password below a command without `<<`.
        let reason =
            "write one of the commands for a running cluster, such as topics, produce or kill";
        return Err(format!("{reason}; the input of a command follows `<<END`"));
    }

    let line: Vec<OsString> = std::iter::once("kafkarium")
        .chain(args.iter().map(String::as_str))
        .map(Into::into)
        .collect();
    crate::cli::parse(&line).map_err(|error| {
        let rendered = error.render().to_string();
        let first_paragraph =
            rendered.split("\n\n").next().unwrap_or_default().trim_start_matches("error: ");
        first_paragraph.split_whitespace().collect::<Vec<_>>().join(" ")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_have_quotes_comments_continued_lines_and_input() {
        let text = "# The shop \\\n\nkafkarium topics create orders \\\n  --partitions 3 # keys\nproduce 'a b' << END\n# one\n\n END\nstatus";
        let commands = parse_commands(text).expect("valid");
        let read: Vec<_> =
            commands.iter().map(|one| (one.line, one.args.join("|"), one.input.as_str())).collect();
        let expected = [
            (3, "topics|create|orders|--partitions|3", ""),
            (5, "produce|a b", "# one\n\n"),
            (9, "status", ""),
        ];
        assert_eq!(read, expected.map(|(line, args, input)| (line, args.to_owned(), input)));
    }

    #[test]
    fn an_invalid_line_is_reported_without_a_password() {
        for (text, expected) in [
            ("users add ann\nhunter2", "line 2: write one of the commands"),
            ("serve", "line 1: write one of the commands"),
            ("users add ann <<END\nhunter2", "line 1: its input has no line END at its end"),
            (
                "status\ntopics create",
                "line 2: the following required arguments were not provided: <",
            ),
            ("produce 'orders", "line 1: a quote is not closed"),
        ] {
            let reason = parse_commands(text).map(drop).expect_err(text);
            assert!(reason.starts_with(expected) && !reason.contains("hunter2"), "{reason}");
        }
    }
}
