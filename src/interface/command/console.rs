//! Commands that only a console executes: they change what it shows, and not the cluster.
//!
//! Not here: the names of themes, lessons and pictures, which only the console knows
//! (`tui/commands.rs`).

use super::subcommands::OnOff;
use super::{Command, PartitionArg};
use clap::{Subcommand, ValueEnum};
use std::path::PathBuf;

/// A command that only a console executes. The doc comment of each variant is its summary in every
/// help text.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum ConsoleCommand {
    /// Change the console's colours
    Theme {
        /// dark, light, high-contrast or mono; 16 uses the terminal's own colours
        name: String,
    },
    /// Use the mouse in the console, or leave it to the terminal
    Mouse {
        /// on or off
        state: OnOff,
    },
    /// Save a screenshot
    Screenshot {
        /// The file: .svg, .txt or .ans
        file: PathBuf,
    },
    /// Record the screen as an asciicast or an animated SVG
    Record {
        /// The file, .cast or .svg; `off` ends the recording
        file: PathBuf,
    },
    /// Save a recording of the cluster, for `kafkarium open`
    Keep {
        /// The new file; an existing file is never overwritten
        file: PathBuf,
    },
    /// Save your latest commands as a lesson
    Save {
        /// The lesson's name, one word; without it a form opens
        name: Vec<String>,
        /// Overwrite an existing file
        #[arg(long)]
        force: bool,
    },
    /// Show only partitions whose name matches
    Filter {
        /// A part of the name; !TEXT shows all others; without TEXT every partition is shown
        #[arg(allow_hyphen_values = true)]
        text: Option<String>,
    },
    /// Sort the rows
    Sort {
        /// The order
        order: PartitionSortArg,
    },
    /// Show or hide the legend
    Legend {
        /// on or off
        state: OnOff,
    },
    /// Turn animations on or off
    Motion {
        /// on or off
        state: OnOff,
    },
    /// Show the batches and leader epochs of a partition's replicas
    Xray {
        /// The partition; in the console the default is the selected one
        partition: Option<PartitionArg>,
        /// The first offset to show
        #[arg(long, value_name = "N", value_parser = parse_offset)]
        offset: Option<i64>,
        /// Print records instead: those from where a replica diverges, or else the last ones
        #[arg(long)]
        records: bool,
    },
    /// List all events, the newest first
    Events {
        /// Show only the events with these words; !TEXT shows all others
        #[arg(allow_hyphen_values = true)]
        text: Option<String>,
    },
    /// Query topics with SQL
    Sql {
        /// The query; without it an editor opens
        #[arg(allow_hyphen_values = true)]
        query: Option<String>,
    },
    /// Open a lesson
    Learn {
        /// The lesson's name; without it the list of lessons opens
        name: Option<String>,
    },
    /// Copy the bootstrap servers, or the settings of a secured client, to the clipboard
    Copy {
        /// The kind of client
        #[arg(value_enum, value_name = "CLIENT")]
        client: Option<ClientLibrary>,
        /// The user that it logs in as [default: app]
        #[arg(value_name = "USER", requires = "client")]
        user: Option<String>,
    },
    /// Quit the console and stop the cluster that it runs
    #[command(visible_aliases = ["q", "exit"])]
    Quit,
}

/// A client library, which determines the format of its settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ClientLibrary {
    /// Kafka's own clients and tools
    Java,
    /// librdkafka, and whatever stands on it: kcat, .NET, Rust, C
    Librdkafka,
    /// confluent-kafka, kafka-python and aiokafka
    Python,
    /// franz-go and others
    Go,
    /// KafkaJS and others
    Node,
    /// Any other program
    Json,
}

impl ClientLibrary {
    /// The name of its settings file in a user's folder.
    pub fn settings_file_name(self) -> &'static str {
        match self {
            ClientLibrary::Java => "client.properties",
            ClientLibrary::Librdkafka => "librdkafka.conf",
            ClientLibrary::Python => "kafka_settings.py",
            ClientLibrary::Go => "settings.go",
            ClientLibrary::Node => "kafka-settings.js",
            ClientLibrary::Json => "settings.json",
        }
    }
}

/// An order of rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum PartitionSortArg {
    /// Grouped under their topics
    Topic,
    /// Partitions that need attention first
    Worst,
    /// By name
    Name,
    /// The highest replica lag first
    Behind,
    /// The most records per second first
    Rate,
}

/// Parses an offset that may have thousands separators: `12,840`.
fn parse_offset(text: &str) -> Result<i64, String> {
    text.replace(',', "").parse().map_err(|_| format!("`{text}` is not an offset: write 12840"))
}

impl Command {
    /// Whether a word is the name or an alias (`q`) of a console command.
    pub fn is_console_verb(verb: &str) -> bool {
        ConsoleCommand::augment_subcommands(clap::Command::default())
            .find_subcommand(verb)
            .is_some()
    }

    /// Whether `ctl` has this console command too. It writes the file of `keep` where it is called,
    /// and prints what `xray` shows.
    pub fn is_shared_with_ctl(verb: &str) -> bool {
        matches!(verb, "keep" | "xray")
    }

    /// Whether the console executes the command itself, without sending it to a host.
    pub fn is_console_local(&self) -> bool {
        matches!(self, Command::Console(command) if !matches!(command, ConsoleCommand::Xray { .. }))
    }

    /// The error for a command of the console that is sent to a cluster, with what does the same
    /// elsewhere.
    pub fn console_only_error(&self) -> String {
        let elsewhere = match self {
            Command::Console(ConsoleCommand::Sql { .. }) => ", and in a shell use `kafkarium sql`",
            Command::Console(ConsoleCommand::Events { .. }) => {
                ", and in a shell use `kafkarium sql 'select * from kafkarium_facts'`"
            }
            Command::Console(ConsoleCommand::Learn { .. }) => {
                ", and in a shell use `kafkarium play`"
            }
            _ => "",
        };
        format!("`{self}` works only in the console: type it at its `:` prompt{elsewhere}")
    }
}
