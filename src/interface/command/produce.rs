//! `produce`: writes records once, or starts a load; `produce stop` and some options control it.
//!
//! Invariant: this is the only declaration of the verb. The shell adds options for connections,
//! files and output.
//!
//! Not here: the job that writes the records (`workload`).

use crate::parse_topic_name;
use crate::records::{NULL_ESCAPE, RawRecordFields, RecordsVerb, encode_byte_escapes};
use crate::values::{ByteSize, KeyValueArg, RecordRate};
use crate::{Acks, ProduceFormInput, limits};
use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches, Subcommand, ValueEnum};
use kafkarium_protocol::records::Compression;
use std::time::Duration;

/// `produce TOPIC …` or `produce stop`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(
    clippy::large_enum_variant,
    reason = "`Records` is the usual variant, and a box would only add an allocation"
)]
pub enum ProduceOrStopCommand {
    /// Write records.
    Records(ProduceRecordsCommandArgs),
    /// End a steady load; without a name, all of them.
    Stop {
        /// The load's name: `--name`, or else the topic.
        name: Option<String>,
    },
    /// Pause, resume or kill a steady load, or change its rate.
    Control {
        /// The load's name.
        name: String,
        action: LoadControlAction,
    },
}

/// What a command can do to a load, besides stopping it. These are options, because verbs would
/// take the names of topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoadControlAction {
    /// It sends no new records.
    Pause,
    Resume,
    /// It ends at once, without waiting for the records in flight.
    Kill,
    /// It continues at another rate. A paused load stays paused.
    SetRate(RecordRate),
}

/// The options that control a load and take no value, with their help texts.
const CONTROL_FLAGS: [(&str, LoadControlAction, &str); 3] = [
    ("pause", LoadControlAction::Pause, "Pause the load with this name: it sends no new records"),
    ("resume", LoadControlAction::Resume, "Resume the paused load with this name"),
    (
        "kill",
        LoadControlAction::Kill,
        "End the load with this name without waiting for the records in flight",
    ),
];
/// The option of [`LoadControlAction::SetRate`].
const SET_RATE: &str = "set-rate";

/// The arguments of `produce TOPIC`. Outside the shell, a topic with the name `stop` has to follow
/// an option.
#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct ProduceRecordsCommandArgs {
    /// The topic
    #[arg(value_parser = parse_topic_name)]
    pub topic: String,
    #[command(flatten)]
    pub records: ProduceRecordOptions,
    /// With --rate, run in the background as the load NAME, until `produce stop NAME` [default: the
    /// topic]
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    /// Read \xNN in key, value and headers as a byte, and the header value \N as null
    #[arg(long)]
    pub escapes: bool,
    /// Write in a transaction with this id and leave it open, as a hanging producer does
    #[arg(long, value_name = "TRANSACTIONAL-ID", conflicts_with_all = ["acks", "rate", "no_idempotence", "retries", "max_in_flight", "compression"])]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub open_transaction: Option<String>,
    /// The time after which the coordinator aborts the open transaction (transaction.timeout.ms)
    /// [default: 1m]
    #[arg(long, value_name = "DURATION", requires = "open_transaction", value_parser = limits::CLIENT_TIMEOUT.duration_parser())]
    pub transaction_timeout: Option<Duration>,
    /// Fail if records are not acknowledged within this time [default: 30s for each record]
    #[arg(long, value_name = "DURATION", value_parser = limits::DURATION.duration_parser())]
    pub within: Option<Duration>,
}

impl ProduceRecordsCommandArgs {
    /// The options for the records of the console's produce form.
    pub fn from_form(draft: &ProduceFormInput) -> ProduceRecordsCommandArgs {
        let RawRecordFields { key, value, headers } = &draft.record;

        // Escapes are needed for bytes that the options would interpret, or cannot hold.
        let is_literal =
            |bytes: &Vec<u8>| std::str::from_utf8(bytes).is_ok_and(|text| !text.contains("%n"));
        let escapes = draft.has_schema
            || !key.iter().chain(value).all(is_literal)
            || headers
                .iter()
                .any(|(name, value)| name.contains('=') || !value.as_ref().is_some_and(is_literal));

        let text = |bytes: &[u8]| {
            if escapes { encode_byte_escapes(bytes) } else { String::from_utf8_lossy(bytes).into() }
        };
        let header = |(name, value): &(String, Option<Vec<u8>>)| KeyValueArg {
            key: text(name.as_bytes()),
            value: value.as_deref().map_or_else(|| NULL_ESCAPE.to_owned(), text),
        };

        ProduceRecordsCommandArgs {
            topic: draft.topic.clone(),
            records: ProduceRecordOptions {
                value: value.as_deref().map(text),
                tombstone: value.is_none(),
                size: None,
                count: Some(u64::from(draft.count.max(1))),
                rate: None,
                key: key.as_deref().map(text),
                header: headers.iter().map(header).collect(),
                partition: draft.partition,
                acks: draft.acks,
                no_idempotence: false,
                retries: None,
                max_in_flight: None,
                compression: CompressionArg::None,
            },
            name: None,
            escapes,
            open_transaction: None,
            transaction_timeout: None,
            within: None,
        }
    }

    /// Writes the control characters of key, value and headers with `--escapes`, so that the
    /// command has one line. The records stay the same.
    pub fn escape_control_characters(&mut self) {
        let ProduceRecordOptions { key, value, header, .. } = &mut self.records;
        let headers = header.iter_mut().flat_map(|header| [&mut header.key, &mut header.value]);
        let texts = Vec::from_iter(key.iter_mut().chain(value).chain(headers));
        if !texts.iter().any(|text| text.bytes().any(|byte| byte.is_ascii_control())) {
            return;
        }

        let had_escapes = std::mem::replace(&mut self.escapes, true);
        for text in texts {
            for letter in std::mem::take(text).chars() {
                if letter.is_ascii_control() || (letter == '\\' && !had_escapes) {
                    text.push_str(&format!(r"\x{:02x}", u32::from(letter)));
                } else {
                    text.push(letter);
                }
            }
        }
    }

    /// The name of the load that these options start.
    pub fn workload_name(&self) -> &str {
        self.name.as_deref().unwrap_or(&self.topic)
    }
}

/// The options of `produce` that describe its records and its producer.
#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct ProduceRecordOptions {
    /// Generate records with this value; %n is the record's number
    #[arg(long, value_name = "TEXT", conflicts_with = "size")]
    pub value: Option<String>,
    /// Generate tombstones: records with a null value, which delete their key in a compacted topic
    #[arg(long, conflicts_with_all = ["value", "size"])]
    pub tombstone: bool,
    /// Generate records of this size
    #[arg(long, value_name = "SIZE", value_parser = limits::RECORD_SIZE.size_parser())]
    pub size: Option<ByteSize>,
    /// Number of records to generate [default: 1, with --rate unlimited]
    #[arg(long, value_name = "N", value_parser = limits::RECORD_COUNT.count_parser::<u64>(0))]
    pub count: Option<u64>,
    /// Write at this rate; the ledger tracks the records of a load in the background
    #[arg(long, value_name = "N/s")]
    pub rate: Option<RecordRate>,
    /// The key of records without one; %n is the record's number
    #[arg(long, value_name = "TEXT")]
    pub key: Option<String>,
    /// A header for every record; repeat the option for more
    #[arg(long, value_name = "KEY=VALUE")]
    pub header: Vec<KeyValueArg>,
    /// The partition [default: by key; without a key in turn]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
    pub partition: Option<i32>,
    /// The acknowledgement to wait for: all, 1 or 0
    #[arg(long, value_name = "ACKS", default_value = "all", value_parser = parse_acks)]
    pub acks: Acks,
    /// Send no sequence numbers with --acks all, so that a retry can write a record twice
    #[arg(long)]
    pub no_idempotence: bool,
    /// Give up a batch after this many retries [default: at its timeout]
    #[arg(long, value_name = "N", value_parser = limits::COUNTER.count_parser::<u32>(0))]
    pub retries: Option<u32>,
    /// Without idempotence, send this many requests to a broker before the first response; a retry
    /// can then change the order [default: 1]
    #[arg(long, value_name = "N", value_parser = limits::IN_FLIGHT.count_parser::<u32>(1))]
    pub max_in_flight: Option<u32>,
    /// The compression of record batches
    #[arg(long, value_enum, value_name = "CODEC", default_value_t)]
    pub compression: CompressionArg,
}

impl ProduceRecordOptions {
    /// Checks that `--max-in-flight` has an effect.
    ///
    /// # Errors
    /// If the producer is idempotent.
    pub fn check_max_in_flight(&self) -> Result<(), &'static str> {
        let is_idempotent = self.acks == Acks::All && !self.no_idempotence;
        if is_idempotent && self.max_in_flight > Some(1) {
            return Err(
                "--max-in-flight needs --no-idempotence or --acks 1: our idempotent producer \
                        sends one request at a time",
            );
        }
        Ok(())
    }
}

/// Reads Kafka's `acks`: `all` (or `-1`), `1`, `0`.
pub fn parse_acks(text: &str) -> Result<Acks, String> {
    match text {
        "all" | "-1" => Ok(Acks::All),
        "1" => Ok(Acks::Leader),
        "0" => Ok(Acks::None),
        _ => Err(format!("`{text}` is not a value of acks: write all, 1 or 0")),
    }
}

/// `--compression`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum CompressionArg {
    #[default]
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl From<CompressionArg> for Compression {
    fn from(codec: CompressionArg) -> Compression {
        match codec {
            CompressionArg::None => Compression::None,
            CompressionArg::Gzip => Compression::Gzip,
            CompressionArg::Snappy => Compression::Snappy,
            CompressionArg::Lz4 => Compression::Lz4,
            CompressionArg::Zstd => Compression::Zstd,
        }
    }
}

/// What can follow `produce` instead of a topic.
#[derive(Subcommand)]
enum ProduceSubcommand {
    /// Stop a load
    Stop {
        /// The load's name; the default is all
        #[arg(value_name = "NAME")]
        name: Option<String>,
    },
}

impl RecordsVerb for ProduceOrStopCommand {
    const NAME: &str = "produce";

    fn augment_options(command: Command) -> Command {
        let flags = CONTROL_FLAGS.map(|(name, _, help)| {
            Arg::new(name).long(name).action(clap::ArgAction::SetTrue).help(help)
        });
        let set_rate = Arg::new(SET_RATE)
            .long(SET_RATE)
            .value_name("N/s")
            .value_parser(str::parse::<RecordRate>)
            .help("Change the rate of the load with this name");

        let mut command = ProduceRecordsCommandArgs::augment_args(command);
        for control in flags.into_iter().chain([set_rate]) {
            let options =
                command.get_arguments().filter(|arg| !arg.is_positional() && !arg.is_global_set());
            let others: Vec<_> = options.map(|arg| arg.get_id().clone()).collect();
            command =
                command.arg(control.conflicts_with_all(others).help_heading("A load that runs"));
        }
        command
    }
}

impl Args for ProduceOrStopCommand {
    fn augment_args(command: Command) -> Command {
        ProduceSubcommand::augment_subcommands(ProduceOrStopCommand::augment_options(command))
            .args_conflicts_with_subcommands(true)
            .subcommand_negates_reqs(true)
    }
    fn augment_args_for_update(command: Command) -> Command {
        ProduceOrStopCommand::augment_args(command)
    }
}

impl FromArgMatches for ProduceOrStopCommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<ProduceOrStopCommand, Error> {
        if matches.subcommand_name().is_none() {
            let produce = ProduceRecordsCommandArgs::from_arg_matches(matches)?;
            let flag = CONTROL_FLAGS.into_iter().find(|(name, ..)| matches.get_flag(name));
            let set_rate = matches.get_one(SET_RATE).copied().map(LoadControlAction::SetRate);
            return Ok(match flag.map(|(_, action, _)| action).or(set_rate) {
                Some(action) => ProduceOrStopCommand::Control { name: produce.topic, action },
                None => ProduceOrStopCommand::Records(produce),
            });
        }
        let ProduceSubcommand::Stop { name } = ProduceSubcommand::from_arg_matches(matches)?;
        Ok(ProduceOrStopCommand::Stop { name })
    }
    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = ProduceOrStopCommand::from_arg_matches(matches)?;
        Ok(())
    }
}
