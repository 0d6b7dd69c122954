//! `kafkarium produce`: the options for its input, and the choice of its records and of the process
//! that writes them.
//!
//! Invariants: a line that generates records does not read standard input, because shell loops rely
//! on that. It warns if input is waiting there.
//!
//! Not here: the verb's own options (`command`), the job (`workload`), reading the input
//! (`produce_input`), refused records (`produce_guards`), and the output (`produce_run`).

use super::format::{DecimalSign, InputRecordParser, KeyValueSerializers, ProduceInputFormat};
use super::produce_check;
use super::produce_guards::RecordGuards;
use super::produce_input::{InputRecords, ShellRecordSource};
use super::produce_run::ProduceRun;
use super::produce_warnings::{self, RecordWarnings};
use super::shared_verb::{SharedVerb, ShellOptions};
use crate::cli::common::input::{self, StdinState};
use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::schema_files::SchemaFileArgs;
use crate::cli::exit::{CliError, CliResult};
use crate::cli::hosting::init_file::is_init_command;
use crate::cli::remote::registry_url::RegistryUrlArgs;
use clap::Args;
use kafkarium_admin::permissions::RequiredAcl;
use kafkarium_admin::{Transport, topic_copy};
use kafkarium_command::values::unescape;
use kafkarium_command::{
    Command, CompressionArg, Entrance, ProduceOrStopCommand, ProduceRecordsCommandArgs,
};
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_schemas::{KeyOrValue, PlainTextGuard, TopicSchemas};
use kafkarium_tasks::retention_guard::RetentionGuard;
use kafkarium_workload::job::{GeneratedRecords, RecordSource, RecordTemplate};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How long a row of CSV from a pipe waits for the rows that show its decimal sign.
const LOOKAHEAD_TIMEOUT: Duration = Duration::from_secs(2);

/// The text below the options in `--help`.
const LONG_HELP: &str = "\
Input is UTF-8, or UTF-16 with a byte-order mark. Lines end with LF or CRLF. An empty line is an \
                         empty value in text; JSON and CSV skip it.

The murmur2 hash of a key decides its partition, as in Kafka's Java client. librdkafka and kcat \
                         use CRC32 by default, so use --partition to replace or delete their \
                         keys. A partitioner in the client's settings is ignored.

CSV needs a header line. Cells are separated by commas, semicolons or tabs. These columns are \
                         parts of the record, in upper or lower case:

- key: the record's key; an empty cell means no key
- value: the record's value; an empty cell is an empty value
- headers: NAME=VALUE, separated by commas, or a JSON object
- partition: the partition's number
- timestamp: milliseconds since 1970, or a time such as 2026-01-31T12:00:00Z, in UTC unless it has \
                         an offset

All other columns become fields of a JSON object, which is the value. Numbers and booleans stay as \
                         they are, empty cells become null, and the rest becomes text. With a \
                         schema, the type of a field decides. Spaces around a cell are ignored \
                         unless they are in quotes. Errors are reported with line and column.

With semicolons or tabs, a column has decimal commas if its cells show that, as in sql: beside \
                         12,5 the cell 1.200 is 1200. A number that can be read in two ways is \
                         refused, and --decimal-sign decides it.";

/// Arguments of `produce`.
pub(crate) type ProduceArgs = SharedVerb<ProduceOrStopCommand, ProduceFileOptions>;

/// The options that the shell adds to `produce`.
#[derive(Debug, Args)]
#[command(after_long_help = LONG_HELP)]
pub(crate) struct ProduceFileOptions {
    #[command(flatten)]
    schemas: RegistryUrlArgs,
    #[command(flatten)]
    schema_files: SchemaFileArgs,
    /// Read records from this file, one per line; - reads standard input
    #[arg(long, value_name = "FILE", conflicts_with_all = ["value", "size", "count"], help_heading = "Input")]
    file: Option<PathBuf>,
    /// The format of the input
    #[arg(long, value_enum, default_value_t = ProduceInputFormat::Text, help_heading = "Input")]
    format: ProduceInputFormat,
    /// The separator between key and value in text; \t is a tab. With --tombstone, the keys of the
    /// input are deleted
    #[arg(long, value_name = "TEXT", value_parser = parse_escaped, help_heading = "Input")]
    key_separator: Option<String>,
    /// The text that means null in text and CSV: a null value is a tombstone
    #[arg(long, value_name = "TEXT", value_parser = parse_escaped, help_heading = "Input")]
    null: Option<String>,
    /// The separator of CSV [default: comma, semicolon or tab, as in the header]
    #[arg(long, value_name = "CHARACTER", value_parser = parse_separator, help_heading = "Input")]
    separator: Option<u8>,
    /// The decimal sign of numbers in CSV [default: with semicolons or tabs that of each column,
    /// else point]
    #[arg(long, value_enum, value_name = "SIGN", help_heading = "Input")]
    decimal_sign: Option<DecimalSign>,
    /// Treat the CSV column `value` as a field of the JSON object, like other columns
    #[arg(long, help_heading = "Input")]
    object: bool,
    /// Encode values, which have to be JSON, with the latest schema of this subject
    #[arg(long, value_name = "SUBJECT", conflicts_with = "schema_file", help_heading = "Input")]
    schema: Option<String>,
    /// Encode keys with the latest schema of this subject
    #[arg(
        long,
        value_name = "SUBJECT",
        conflicts_with = "key_schema_file",
        help_heading = "Input"
    )]
    key_schema: Option<String>,
    /// Write also records that are older than the topic's retention, which soon deletes them
    #[arg(long, short, help_heading = "Input")]
    yes: bool,
    /// json prints the partition and offset of each record
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, help_heading = "Output")]
    output: OutputFormat,
}

impl ShellOptions for ProduceFileOptions {
    // Otherwise a mistake would create a topic.
    const NEEDS_TOPIC_OPTION: bool = true;
}

fn parse_escaped(text: &str) -> Result<String, String> {
    Ok(unescape(text))
}

fn parse_separator(text: &str) -> Result<u8, String> {
    match *unescape(text).as_bytes() {
        [one] if !b"\"\r\n ".contains(&one) => Ok(one),
        _ => Err("cells are separated by one character: , ; | or \\t".to_owned()),
    }
}

impl ProduceFileOptions {
    /// The file of `--file`, unless that is standard input.
    fn input_file(&self) -> Option<&Path> {
        self.file.as_deref().filter(|path| path.as_os_str() != "-")
    }

    /// Fails if an option has no effect with the other options.
    fn validate(&self) -> CliResult {
        let is_text = self.format == ProduceInputFormat::Text;
        let is_csv = self.format == ProduceInputFormat::Csv;

        let unused = [
            (
                "--key-separator",
                self.key_separator.is_some() && !is_text,
                "text: in other formats the key has its own place",
            ),
            (
                "--null",
                self.null.is_some() && !is_text && !is_csv,
                "text and CSV: JSON has its own null",
            ),
            (
                "--separator",
                self.separator.is_some() && !is_csv,
                "CSV; in text --key-separator is between key and value",
            ),
            ("--decimal-sign", self.decimal_sign.is_some() && !is_csv, "CSV: add --format csv"),
            ("--object", self.object && !is_csv, "CSV: add --format csv"),
        ];

        match unused.iter().find(|(_, is_unused, _)| *is_unused) {
            Some((option, _, of)) => Err(CliError::usage(format!("{option} is only for {of}"))),
            None => Ok(()),
        }
    }
}

/// Whether the options are made for a kafkarium cluster, and so have the defaults of `ctl`.
fn has_host_option(produce: &ProduceRecordsCommandArgs) -> bool {
    produce.name.is_some() || produce.escapes || produce.open_transaction.is_some()
}

impl ProduceArgs {
    /// The topic that it writes to, if it writes.
    pub(crate) fn topic(&self) -> Option<&str> {
        let ProduceOrStopCommand::Records(produce) = &self.verb else { return None };
        Some(&produce.topic)
    }

    /// The entrance whose defaults the line has.
    pub(crate) fn entrance(&self) -> Entrance {
        match &self.verb {
            _ if self.shell_option.is_some() => Entrance::Shell,
            ProduceOrStopCommand::Records(produce) if !has_host_option(produce) => {
                self.cluster.entrance()
            }
            _ => Entrance::ShellToHost,
        }
    }

    /// Writes the records or controls a load, and prints the result.
    pub(crate) fn run(&self) -> CliResult {
        let ProduceOrStopCommand::Records(produce) = &self.verb else {
            self.refuse_shell_option("a command for a load")?;
            if self.verb == (ProduceOrStopCommand::Stop { name: None })
                && input::peek_stdin() == StdinState::HasInput
            {
                output::print_warning("standard input is not read: -t stop names the topic stop");
            }
            return self.run_on_host();
        };
        self.validate(produce)?;

        if self.reads_input(produce) {
            if produce.escapes && self.entrance() != Entrance::Shell {
                return Err(CliError::usage(
                    "--escapes is for --key, --value and --header, and not for standard input: add \
                     --file - to write its lines as they are, or --count N to generate records",
                ));
            }

            warn_of_unused_name(produce);
            // The input may be that of a loop around this line, or the rest of a script.
            if (self.cluster.names_host() || self.entrance() != Entrance::Shell)
                && self.options.file.is_none()
            {
                output::print_notice(
                    "The records come from standard input. To prevent that, write --count N or \
                     </dev/null; to confirm it, write --file -.",
                );
            }
            return self.run_here(produce, true);
        }

        self.warn_of_input_options();
        with_generator_warnings(produce, || {
            if self.generates_on_host(produce) {
                self.run_on_host()
            } else {
                self.run_here(produce, false)
            }
        })
    }

    fn validate(&self, produce: &ProduceRecordsCommandArgs) -> CliResult {
        let options = &self.options;
        options.validate()?;
        if produce.records.tombstone && options.file.is_some() && options.key_separator.is_none() {
            return Err(CliError::usage(
                "--tombstone with --file needs --key-separator, to find the keys to delete",
            ));
        }
        if produce.name.is_some() && produce.records.rate.is_some() {
            self.refuse_shell_option("--name")?;
        }
        Ok(())
    }

    /// Whether the records come from a file or from standard input. If not, they are generated.
    fn reads_input(&self, produce: &ProduceRecordsCommandArgs) -> bool {
        let records = &produce.records;
        // What has arrived so far must not decide: the program before a pipe may be slow.
        let is_redirected = input::peek_stdin() != StdinState::NoInput;

        if self.options.file.is_some() {
            true
        } else if records.value.is_some() || records.size.is_some() || records.count.is_some() {
            false
        } else if records.tombstone {
            self.options.key_separator.is_some() && is_redirected
        } else {
            let is_named_load = produce.name.is_some() && records.rate.is_some();
            self.entrance() == Entrance::Shell || (is_redirected && !is_named_load)
        }
    }

    fn warn_of_input_options(&self) {
        let ProduceFileOptions { format, key_separator, null, .. } = &self.options;
        let options = [
            ("--format", *format != ProduceInputFormat::Text),
            ("--key-separator", key_separator.is_some()),
            ("--null", null.is_some()),
        ];
        for (option, _) in options.into_iter().filter(|(_, is_set)| *is_set) {
            output::print_warning(&format!(
                "{option} has no effect, because the records are generated"
            ));
        }
    }

    /// Whether generated records are written by the process of a kafkarium cluster.
    fn generates_on_host(&self, produce: &ProduceRecordsCommandArgs) -> bool {
        let entrance = self.entrance();
        if produce.records.rate.is_some() {
            return entrance.defaults().runs_rate_in_background;
        }
        // The control socket would ignore a login.
        entrance != Entrance::Shell
            && self.cluster.has_host()
            && !self.cluster.has_client_settings()
    }

    fn run_on_host(&self) -> CliResult {
        self.cluster.execute_on_host(&Command::Produce(self.verb.clone()), self.options.output)
    }

    /// Runs the job in this process.
    fn run_here(&self, produce: &ProduceRecordsCommandArgs, reads_input: bool) -> CliResult {
        if let Err(warning) = produce.records.check_max_in_flight() {
            output::print_warning(warning);
        }

        self.require_ports(if reads_input { "writing standard input" } else { "a login" })?;
        self.cluster.check_writable()?;
        if produce.records.partition.is_none() {
            output::print_warnings(self.cluster.settings()?.partitioner_warning());
        }

        let run = ProduceRun { produce, entrance: self.entrance(), format: self.options.output };
        self.open_source(produce, reads_input)
            .and_then(|source| run.write_all(source, self.cluster.connection_config()?))
            .map_err(|failure| {
                self.cluster.explain_missing_acl(
                    failure,
                    RequiredAcl::topic_write(&produce.topic),
                    None,
                )
            })
    }

    /// Opens the input, and creates the topic if the cluster does that for a producer.
    fn open_source(
        &self,
        produce: &ProduceRecordsCommandArgs,
        reads_input: bool,
    ) -> Result<ShellRecordSource, CliError> {
        let options = &self.options;
        // A mistake in these must not leave a new topic.
        let file = options.input_file().map(input::open).transpose()?;
        let encoders = self.load_schema_encoders(&produce.topic)?;
        // With escapes the user gives the bytes.
        let registered = if produce.escapes {
            None
        } else {
            options.schemas.build_topic_schemas(&self.cluster, Vec::new())?
        };
        let transport = self.cluster.require_topic(&produce.topic, &[], true)?;

        let settings = Self::fetch_settings(&produce.topic, transport);
        produce_warnings::warn_of_options(produce, settings.as_ref());
        if let Some(file) = options.input_file()
            && options.format == ProduceInputFormat::Text
            && options.key_separator.is_none()
        {
            produce_warnings::warn_of_file_name(file);
        }
        // Compression makes batches smaller, so then only the leader knows what is too large.
        let bytes_max = match (&settings, produce.records.compression) {
            (Some(settings), CompressionArg::None) => Some(settings.max_message_bytes),
            _ => None,
        };

        let has_timestamps = reads_input && options.format != ProduceInputFormat::Text;
        let retention = match &settings {
            Some(settings) if has_timestamps && !options.yes => {
                RetentionGuard::for_topic(&produce.topic, settings)
            }
            _ => None,
        };

        let is_regular_file = options.input_file().is_some_and(Path::is_file);
        let parser = InputRecordParser {
            encoders,
            bytes_max,
            topic: produce.topic.clone(),
            template: RecordTemplate::new(produce, self.entrance()),
            writes_tombstones: produce.records.tombstone,
            format: options.format,
            key_separator: options.key_separator.clone(),
            null: options.null.clone(),
            separator: options.separator,
            decimal_sign: options.decimal_sign,
            lookahead_timeout: (!is_regular_file).then_some(LOOKAHEAD_TIMEOUT),
            is_object: options.object,
            guards: RecordGuards::new(registered.map(PlainTextGuard::new), retention),
            is_trial: false,
        };

        Ok(if reads_input {
            self.check_input(file.as_ref(), &parser)?;
            // It notes the time before the first record is read.
            let warnings = RecordWarnings::new(produce, settings.unwrap_or_default());
            let mut input = InputRecords::open(file, parser)?;
            input.warnings = warnings;
            ShellRecordSource::Input(Box::new(input))
        } else {
            let records = Box::new(GeneratedRecords::new(produce, self.entrance()));
            if is_init_command() && records.total().is_some() {
                let trial = ShellRecordSource::Generated(records.clone(), Box::new(parser.clone()));
                produce_check::check_writable(
                    trial,
                    &produce.topic,
                    &self.cluster.connection_config()?,
                )?;
            }
            ShellRecordSource::Generated(records, Box::new(parser))
        })
    }

    /// Checks the records of a regular file before the first one is written.
    fn check_input(&self, file: Option<&File>, parser: &InputRecordParser) -> CliResult {
        let is_init = is_init_command();
        if !is_init && !parser.guards.may_refuse(&parser.topic, parser.encoders.plain_parts()) {
            return Ok(());
        }
        let Some(trial) = InputRecords::open_trial(file, parser)? else { return Ok(()) };

        let trial = ShellRecordSource::Input(Box::new(trial));
        if is_init {
            produce_check::check_writable(trial, &parser.topic, &self.cluster.connection_config()?)
        } else {
            produce_check::check_guards(trial, &parser.guards)
        }
    }

    /// The settings of the topic, if they can be read.
    fn fetch_settings(
        topic: &str,
        mut transport: TcpTransport,
    ) -> Option<topic_copy::TopicConfigs> {
        // While ZooKeeper is down, the request would block a thread of the broker.
        if transport.may_use_zookeeper() {
            return None;
        }

        // A producer need not have the right to read settings.
        let settings = topic_copy::fetch_topic_configs(&[topic.to_owned()], &mut transport);
        settings.unwrap_or_default().remove(topic)
    }

    /// The encoders for records with schemas.
    fn load_schema_encoders(&self, topic: &str) -> Result<KeyValueSerializers, CliError> {
        let files = TopicSchemas {
            registry: None,
            files: self.options.schema_files.load_for_topic(topic)?,
        };

        let serializer = |part, subject: &Option<String>| {
            let Some(subject) = subject else {
                return Ok(files.file_serializer(topic, part).cloned());
            };
            let cache =
                self.options.schemas.build_schema_cache(&self.cluster)?.ok_or_else(|| {
                    CliError::usage(
                        "the schema registry is missing: use --schema-registry, or \
                     schema.registry.url in the cluster's entry; without a registry use \
                     --schema-file",
                    )
                })?;
            cache.fetch_serializer(subject).map(Some).map_err(CliError::failed)
        };

        Ok(KeyValueSerializers {
            key: serializer(KeyOrValue::Key, &self.options.key_schema)?,
            value: serializer(KeyOrValue::Value, &self.options.schema)?,
        })
    }
}

/// Runs a `produce` that generates its records, and warns of the input and options that it ignores.
pub(crate) fn with_generator_warnings(
    produce: &ProduceRecordsCommandArgs,
    run: impl FnOnce() -> CliResult,
) -> CliResult {
    warn_of_unused_name(produce);
    let has_warned = warn_of_unread_input();
    let result = run();

    // The program before the pipe may have started after this one.
    if !has_warned {
        warn_of_unread_input();
    }
    result
}

fn warn_of_unused_name(produce: &ProduceRecordsCommandArgs) {
    if produce.name.is_some() && produce.records.rate.is_none() {
        output::print_warning("--name has no effect without --rate");
    }
}

/// Warns if standard input has input. Returns whether it has.
fn warn_of_unread_input() -> bool {
    let has_input = input::peek_stdin() == StdinState::HasInput;
    if has_input {
        output::print_warning("standard input is not read, because the records are generated");
    }
    has_input
}
