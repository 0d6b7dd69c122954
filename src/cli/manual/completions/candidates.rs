//! The candidates for a word of a command line. clap_complete finds commands, options and files in
//! the grammar, and the console's completer the values of arguments.
//!
//! Invariant: it only reads, and a cluster that does not answer in time just has no names.

use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::lookup::look_up_within;
use crate::cli::remote::names::NameSource;
use clap::{Arg, Args, Command, FromArgMatches};
use clap_complete::engine::{self, PathCompleter, ValueCompleter};
use kafkarium_base::config_table;
use kafkarium_command::habits::{find_option, needs_next_word};
use kafkarium_command::{CommandCompletionSource, CompletionCandidate, argument_candidates};
use kafkarium_net::client_config::clusters::ClustersFile;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::time::Duration;

/// How long a cluster may take to list its names.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(500);
/// The commands that mean the cluster on the default port before the user's own one.
const COMMANDS_FOR_ANY_CLUSTER: [&str; 12] = [
    "produce", "consume", "copy", "resend", "topics", "group", "config", "spread", "drain",
    "reassign", "elect", "acls",
];

/// The candidates that start with `typed`. `before` has the earlier words, with the program's name.
pub(super) fn find(before: &[String], typed: &str) -> Vec<CompletionCandidate> {
    let Some((_, arguments)) = before.split_first() else { return Vec::new() };
    let mut grammar = crate::cli::build_clap_command();
    let words = before.iter().map(OsString::from).chain([typed.into()]).collect();
    let folder = std::env::current_dir().ok();
    let of_grammar = engine::complete(&mut grammar, words, before.len(), folder.as_deref());

    let mut found = Vec::from_iter(of_grammar.unwrap_or_default().iter().filter_map(from_clap));
    found.retain(|candidate| typed.starts_with('-') || !candidate.text.starts_with('-'));
    found.extend(CursorContext::after(&grammar, arguments).values(typed));

    let mut seen = BTreeSet::new();
    found.retain(|candidate| {
        candidate.text.starts_with(typed) && seen.insert(candidate.text.clone())
    });
    found
}

fn from_clap(candidate: &engine::CompletionCandidate) -> Option<CompletionCandidate> {
    Some(CompletionCandidate {
        text: candidate.get_value().to_str()?.to_owned(),
        note: candidate.get_help().map(ToString::to_string).unwrap_or_default(),
        is_rejected: false,
    })
}

fn from_names(names: impl IntoIterator<Item = impl Into<String>>) -> Vec<CompletionCandidate> {
    names
        .into_iter()
        .map(|name| CompletionCandidate { text: name.into(), ..CompletionCandidate::default() })
        .collect()
}

/// What the words before the cursor have named. Unlike clap's parser, it accepts any line.
struct CursorContext<'a> {
    /// The first command, such as `topics`, and the last one, such as its `describe`.
    top: &'a str,
    command: &'a Command,
    positionals: Vec<&'a str>,
    /// The option whose value follows.
    open_option: Option<&'a Arg>,
    /// The options that select a cluster, each as `--NAME=VALUE`.
    connection: Vec<String>,
}

impl<'a> CursorContext<'a> {
    /// Follows the words before the cursor through the grammar: subcommands, options with their
    /// values, and positional arguments.
    fn after(grammar: &'a Command, words: &'a [String]) -> CursorContext<'a> {
        let mut context = CursorContext {
            top: "",
            command: grammar,
            positionals: Vec::new(),
            open_option: None,
            connection: Vec::new(),
        };

        for word in words {
            if let Some(option) = context.open_option.take() {
                context.note_option(option, word);
            } else if let Some(option) = find_option(context.command, word) {
                if needs_next_word(option, word) {
                    context.open_option = Some(option);
                } else {
                    context
                        .note_option(option, word.split_once('=').map_or("", |(_, value)| value));
                }
            } else if let Some(below) = context.command.find_subcommand(word)
                && context.positionals.is_empty()
            {
                context.command = below;
                if context.top.is_empty() {
                    context.top = below.get_name();
                }
            } else if !word.starts_with('-') {
                context.positionals.push(word);
            }
        }
        context
    }

    fn note_option(&mut self, option: &Arg, value: &str) {
        self.connection.push(match option.get_long() {
            Some(
                long @ ("bootstrap-server" | "cluster" | "socket" | "data" | "command-config"),
            ) => format!("--{long}={}", expand(value)),
            Some("from-config") => format!("--command-config={}", expand(value)),
            Some("insecure") => "--insecure".to_owned(),
            _ => return,
        });
    }

    /// The values for the word at the cursor, each as the whole word.
    fn values(&self, typed: &str) -> Vec<CompletionCandidate> {
        let Some((argument, earlier_words, mut value)) = self.argument_at(typed) else {
            return Vec::new();
        };
        if let Some(delimiter) = argument.get_value_delimiter() {
            value = value.rsplit(delimiter).next().unwrap_or(value);
        }

        let mut values = match (self.top, argument.get_id().as_str()) {
            (_, "cluster") | ("attach", "which") | ("copy", "from" | "to") => cluster_names(),
            ("clusters", "name") if self.command.get_name() != "add" => cluster_names(),
            ("broker" | "ctl", "id") if self.command.get_name() == "describe" => {
                self.broker_candidates()
            }
            (_, "lessons") => lesson_names_and_files(value),
            (_, "incident") => from_names(
                kafkarium_lessons::incidents().iter().map(|incident| incident.name.to_string()),
            ),
            ("copy", "topics") | ("topics", "pattern") => self.topic_candidates(value),
            ("copy", "groups") | ("group", "pattern") => self.group_candidates(value),
            // These start a cluster of their own.
            ("up" | "serve" | "check" | "sim" | "replay", _) if argument.get_id() != "set" => {
                Vec::new()
            }
            _ => argument_candidates(self.command, argument, earlier_words, value, self),
        };

        let start = &typed[..typed.len() - value.len()];
        values.iter_mut().for_each(|value| value.text.insert_str(0, start));
        values
    }

    /// The argument at the cursor, its earlier words, and the start of its value.
    fn argument_at<'t>(&self, typed: &'t str) -> Option<(&'a Arg, &[&'a str], &'t str)> {
        if let Some(option) = self.open_option {
            return Some((option, &[], typed));
        }
        if typed.starts_with('-') {
            return Some((find_option(self.command, typed)?, &[], typed.split_once('=')?.1));
        }

        let takes_many =
            |argument: &Arg| argument.get_num_args().is_some_and(|range| range.max_values() > 1);
        let mut arguments = self.command.get_positionals().enumerate();
        let (index, argument) = arguments
            .find(|(index, argument)| takes_many(argument) || *index == self.positionals.len())?;
        Some((argument, &self.positionals[index..], typed))
    }

    /// The cluster that the line names so far.
    fn cluster(&self) -> Option<ConnectionArgs> {
        let mut options = self.connection.clone();
        if self.top == "copy" {
            let source = expand(self.positionals.first()?);
            let long = if source.contains(':') { "bootstrap-server" } else { "cluster" };
            options.push(format!("--{long}={source}"));
        }

        let mut grammar = ConnectionArgs::augment_args(Command::default().no_binary_name(true));
        if self.top == "ctl" {
            grammar = grammar.mut_arg("servers", |servers| servers.env(None));
        }
        ConnectionArgs::from_arg_matches(&grammar.try_get_matches_from(options).ok()?).ok()
    }

    fn look_up<T: Send + 'static>(&self, list: fn(&NameSource) -> Option<Vec<T>>) -> Vec<T> {
        let cluster = self.cluster();
        let prefers_host = !COMMANDS_FOR_ANY_CLUSTER.contains(&self.top);
        look_up_within(LOOKUP_TIMEOUT, move || list(&cluster?.choose_name_source(prefers_host)?))
            .unwrap_or_default()
    }
}

impl CommandCompletionSource for CursorContext<'_> {
    fn broker_candidates(&self) -> Vec<CompletionCandidate> {
        from_names(self.look_up(NameSource::broker_ids))
    }

    fn topic_candidates(&self, prefix: &str) -> Vec<CompletionCandidate> {
        from_names(
            self.look_up(NameSource::topic_names)
                .into_iter()
                .filter(|name| is_offered(name, prefix)),
        )
    }

    fn partition_candidates(&self, prefix: &str) -> Vec<CompletionCandidate> {
        let topics = self
            .look_up(NameSource::topics)
            .into_iter()
            .filter(|topic| is_offered(&topic.name, prefix));
        from_names(topics.flat_map(|topic| {
            (0..topic.partitions).map(move |number| format!("{}-{number}", topic.name))
        }))
    }

    fn group_candidates(&self, _: &str) -> Vec<CompletionCandidate> {
        from_names(self.look_up(NameSource::group_names))
    }

    // No command lists the loads and the background readers.
    fn load_candidates(&self) -> Vec<CompletionCandidate> {
        Vec::new()
    }

    fn consumer_candidates(&self) -> Vec<CompletionCandidate> {
        Vec::new()
    }

    fn transactional_id_candidates(&self, _: &str) -> Vec<CompletionCandidate> {
        from_names(self.look_up(NameSource::transactional_ids))
    }

    fn setting_candidates(&self, _: &str) -> Vec<CompletionCandidate> {
        let is_topic = self.top == "topics" || self.positionals.first() == Some(&"topic");
        let settings = if is_topic {
            config_table::TOPIC_CONFIGS.iter()
        } else {
            config_table::BROKER_CONFIGS.iter()
        };
        from_names(settings.map(|setting| setting.name))
    }
}

/// Like hidden files, internal topics are offered once their first character is typed.
fn is_offered(topic: &str, prefix: &str) -> bool {
    !prefix.is_empty() || !kafkarium_protocol::topic_names::is_internal(topic)
}

/// Replaces `~/`, and a word that is an exported variable, as the shell will.
fn expand(word: &str) -> String {
    let expanded = match (word.strip_prefix('$'), word.strip_prefix("~/")) {
        (Some(name), _) => std::env::var(name.trim_matches(['{', '}'])).ok(),
        (_, Some(path)) => std::env::var("HOME").ok().map(|home| format!("{home}/{path}")),
        _ => None,
    };
    expanded.unwrap_or_else(|| word.to_owned())
}

fn cluster_names() -> Vec<CompletionCandidate> {
    let entries = ClustersFile::load_default().map(|file| file.entries()).unwrap_or_default();
    from_names(entries.into_iter().map(|entry| entry.name))
}

fn lesson_names_and_files(typed: &str) -> Vec<CompletionCandidate> {
    let mut found = from_names(
        kafkarium_lessons::lessons_and_incidents().map(|lesson| lesson.name.to_string()),
    );
    if !typed.is_empty() {
        let files = PathCompleter::any()
            .filter(|path| path.extension().is_some_and(|extension| extension == "md"));
        found.extend(files.complete(typed.as_ref()).iter().filter_map(from_clap));
    }
    found
}
