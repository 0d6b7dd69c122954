//! The letters and the hidden names of options, which are the same in every command.
//!
//! Invariant: an alias never replaces an option that a command has under that name, such as
//! `serve --config FILE`.
//!
//! Not here: forms of other tools that need more than an alias (`habits`).

use clap::{Arg, Command};

/// The letters that the help shows.
const LETTERS: [(&str, char); 6] = [
    ("topic", 't'),
    ("topics", 't'),
    ("max", 'n'),
    ("count", 'n'),
    ("follow", 'f'),
    ("output", 'o'),
];

/// The letters of kcat and similar tools.
const HIDDEN_LETTERS: [(&str, char); 8] = [
    ("group", 'g'),
    ("group", 'G'),
    ("partition", 'p'),
    ("partitions", 'p'),
    ("key", 'k'),
    ("key-separator", 'K'),
    ("header", 'H'),
    ("compression", 'z'),
];

/// The name that the help shows, with those of other tools and likely first guesses.
const ALIASES: [(&str, &[&str]); 13] = [
    ("set", &["config", "add-config"]),
    ("delete", &["delete-config"]),
    ("max", &["count", "limit", "max-messages"]),
    ("count", &["max-messages", "num-records"]),
    ("within", &["timeout"]),
    ("topics", &["topic"]),
    ("groups", &["group"]),
    ("replicas", &["replication-factor"]),
    ("replication-factor", &["replicas"]),
    ("assignment", &["replica-assignment"]),
    ("from", &["offset", "since"]),
    ("bootstrap-server", &["bootstrap-servers", "broker-list"]),
    ("command-config", &["consumer.config", "producer.config"]),
];

/// Adds the letters and aliases to a command and to all commands below it.
pub fn add_common_flags(command: Command) -> Command {
    let taken: Vec<String> =
        command.get_arguments().filter_map(Arg::get_long).map(str::to_owned).collect();
    command
        .mut_args(|option| {
            let Some(long) = option.get_long().map(str::to_owned) else { return option };
            let aliases = values_of(&ALIASES, &long)
                .flatten()
                .filter(|alias| !taken.iter().any(|name| name == *alias));
            let option = option.aliases(aliases).short_aliases(values_of(&HIDDEN_LETTERS, &long));
            values_of(&LETTERS, &long).fold(option, Arg::short)
        })
        .mut_subcommands(add_common_flags)
}

fn values_of<T: Copy>(table: &[(&str, T)], long: &str) -> impl Iterator<Item = T> {
    table.iter().filter(move |(name, _)| *name == long).map(|(_, value)| *value)
}
