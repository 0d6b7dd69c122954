//! `kafkarium check`: runs a service under faults, and reports lost records with their causes.
//!
//! Not here: the scenarios and the diagnosis (`kafkarium_check`), and the formats of the report (`print.rs`).

mod print;

use super::console::ConsoleArgs;
use super::exit::{CliError, CliResult, ExitStatus};
use super::output::{self, OutputFormat};
use super::signals::register_shutdown_flag;
use super::{input, serve};
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{ArgGroup, Args, ValueEnum};
use kafkarium_check::{
    CheckError, CheckOptions, CheckReport, Guarantee, InputTemplates, OutputMatcher, OutputSource, Scenario, Verdict,
    run_check,
};
use kafkarium_command::values::{KeyValueArg, parse_duration};
use kafkarium_config::data_dir::DataDir;
use kafkarium_config::options::{ClusterOptions, DataDirLocation, Durability};
use kafkarium_http::HttpServer;
use kafkarium_live::{LiveBackend, LiveCluster};
use kafkarium_net::config::SchemaRegistryClientConfig;
use kafkarium_player::LessonBackend;
use kafkarium_schemas::Json;
use kafkarium_schemas::cache::SchemaCache;
use kafkarium_schemas::registry::{RegisterSchemaRequest, SchemaRegistry};
use kafkarium_schemas::{ParsedSchema, SchemaType};
use kafkarium_sql::repeating_query::RepeatingQuery;
use kafkarium_text::FileSizeLimit;
use kafkarium_tui::terminal::run;
use kafkarium_view::cluster_api::ClusterApi;
use std::fs::{self, File};
use std::io::{self, IsTerminal, Write};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// No write with acks=all is lost with these, and a busy machine fences no broker.
const BROKER_SETTINGS: [(&str, &str); 3] =
    [("min.insync.replicas", "2"), ("broker.session.timeout.ms", "2000"), ("replica.lag.time.max.ms", "5000")];

const LONG_HELP: &str = "\
The service gets these values as variables, and in place of the placeholders in its arguments and in --finished:

- KAFKA_BOOTSTRAP_SERVERS, {bootstrap}: the brokers
- SCHEMA_REGISTRY_URL, {registry}: the schema registry
- KAFKARIUM_INSTANCE, {instance}: 1, or 2 for a second instance
- KAFKARIUM_CHECK_DIR, {dir}: an empty folder that is deleted at the end

The exit code is 0 if the service passes, 1 if it fails, and 5 if it could not be checked.

Example: kafkarium check --reads orders --writes invoices -- python billing.py";

/// `--expect`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum GuaranteeArg {
    /// A missing output fails, and so does a stuck service
    AtLeastOnce,
    /// Duplicates, a changed order and outputs of aborted input fail too
    ExactlyOnce,
}

/// Arguments of `check`.
#[derive(Debug, Args)]
#[command(after_long_help = LONG_HELP, group = ArgGroup::new("results").args(["writes", "finished"]).required(true))]
pub(crate) struct CheckArgs {
    /// The topic that the service reads; without it, the service only produces
    #[arg(long, value_name = "TOPIC", help_heading = "Service")]
    reads: Option<String>,
    /// The topic that gets an output with the same key for each input
    #[arg(long, value_name = "TOPIC", help_heading = "Service")]
    writes: Option<String>,
    /// For a service that writes to a database: a shell command that prints the finished keys, one per line. Its standard
    /// input has the unfinished ones
    #[arg(long, value_name = "COMMAND", requires = "reads", help_heading = "Service")]
    finished: Option<String>,
    /// Find the input's key in this JSON field of the output, such as order.id. An input without {key} gets it in the
    /// same field
    #[arg(long = "match", value_name = "FIELD", requires = "reads", help_heading = "Service")]
    field: Option<String>,
    /// Another topic that the service needs; repeat the option for more
    #[arg(long = "topic", value_name = "TOPIC", help_heading = "Service")]
    topics: Vec<String>,
    /// The value of the input records; {key} is the record's key [default: {"id":"{key}"}]
    #[arg(long, value_name = "TEXT", requires = "reads", help_heading = "Input")]
    value: Option<String>,
    /// A file with one such value per line, which are used in turn
    #[arg(long, value_name = "FILE", requires = "reads", conflicts_with = "value", help_heading = "Input")]
    input: Option<PathBuf>,
    /// Encode the input with this schema: .avsc, .proto, or .json for JSON Schema. Without values, they are made from it
    #[arg(long, value_name = "FILE", requires = "reads", help_heading = "Input")]
    schema: Option<PathBuf>,
    /// The guarantee that the service has to give
    #[arg(long, value_enum, value_name = "GUARANTEE", default_value_t = GuaranteeArg::AtLeastOnce, help_heading = "Check")]
    expect: GuaranteeArg,
    /// Run only this scenario, after the run without faults; repeat the option for more
    #[arg(long = "scenario", value_name = "NAME", value_parser = scenario_parser(), help_heading = "Check")]
    scenarios: Vec<Scenario>,
    /// The time without progress after which the service is stuck and an output is missing. The time of its start is added
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = parse_stuck_after, help_heading = "Check")]
    stuck_after: Duration,
    /// The port of the first broker; the others get the next ports. 0 takes free ports
    #[arg(long, value_name = "PORT", default_value_t = 0, help_heading = "Cluster")]
    port: u16,
    /// The port of the schema registry; 0 takes a free port
    #[arg(long, value_name = "PORT", default_value_t = 0, help_heading = "Cluster")]
    registry_port: u16,
    /// A broker setting, with Kafka's name; repeat the option for more
    #[arg(long = "set", value_name = "KEY=VALUE", help_heading = "Cluster")]
    settings: Vec<KeyValueArg>,
    /// The format of the report
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, help_heading = "Output")]
    output: OutputFormat,
    /// Also write the report to this file as JUnit XML
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    junit: Option<PathBuf>,
    /// Show the cluster in the console until the check ends
    #[arg(long, help_heading = "Output")]
    watch: bool,
    /// The service's program and its arguments
    #[arg(value_name = "PROGRAM", last = true, required = true)]
    command: Vec<String>,
}

fn scenario_parser() -> impl TypedValueParser<Value = Scenario> {
    let names = Scenario::ALL.map(|(_, name, description)| PossibleValue::new(name).help(description));
    PossibleValuesParser::new(names)
        .map(|name| Scenario::ALL.iter().find(|it| it.1 == name).expect("a possible value").0)
}

fn parse_stuck_after(text: &str) -> Result<Duration, String> {
    let is_valid = |duration: &Duration| (Duration::from_secs(1)..=Duration::from_secs(3_600)).contains(duration);
    Some(parse_duration(text)?).filter(is_valid).ok_or_else(|| "use 1s to 1h".to_owned())
}

impl From<CheckError> for CliError {
    fn from(error: CheckError) -> CliError {
        let status = match &error {
            CheckError::Spawn { error, .. } if error.kind() == io::ErrorKind::NotFound => ExitStatus::NoInput,
            CheckError::Spawn { .. } | CheckError::Io(_) => ExitStatus::Io,
            CheckError::Input(_) => ExitStatus::Usage,
            CheckError::Interrupted | CheckError::Cluster { .. } => ExitStatus::NotChecked,
        };
        CliError::new(status, error.to_string())
    }
}

/// Registers the schema of a file. Returns an example value, or why there is none.
fn register_schema(path: &Path, subject: &str, registry: &SchemaRegistry) -> Result<Result<String, String>, CliError> {
    let invalid = |reason: String| CliError::at_path(ExitStatus::Usage, path, reason);
    let kind =
        match path.extension().map(|extension| extension.to_ascii_lowercase()).as_ref().and_then(|it| it.to_str()) {
            Some("avsc") => SchemaType::Avro,
            Some("proto") => SchemaType::Protobuf,
            Some("json") => SchemaType::Json,
            _ => return Err(invalid("a schema's file ends with .avsc, .proto or .json".to_owned())),
        };
    let text = input::read_text_file(path, FileSizeLimit::SCHEMA)?.text;
    let body = Json::from_fields([("schemaType", kind.name().into()), ("schema", text.as_str().into())]);
    let request = RegisterSchemaRequest::from_json(&body, false).map_err(|error| invalid(error.message))?;
    let schema = ParsedSchema::parse(&mut request.source.clone(), &[], false).map_err(invalid)?;
    registry.update(|state| state.plan_register(subject, request)).map_err(|error| invalid(error.message))?;
    Ok(schema.sample(&text).map(|sample| sample.to_string()).map_err(|error| error.to_string()))
}

/// Writes the cluster's recording where the test kits write theirs.
fn save_recording(api: &dyn ClusterApi) -> Result<PathBuf, String> {
    let named = std::env::var_os("KAFKARIUM_RECORDINGS").filter(|folder| !folder.is_empty());
    let folder = named.map_or_else(|| std::env::temp_dir().join("kafkarium"), PathBuf::from);
    let path = folder.join(format!("check-{}-{}.krec", kafkarium_net::wall_ms() / 1_000, std::process::id()));
    let recording = api.recording_file_bytes()?;
    let written = fs::create_dir_all(&folder).and_then(|()| File::create_new(&path)?.write_all(&recording));
    written.map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(path)
}

impl CheckArgs {
    /// Runs the check, and prints its report.
    pub(crate) fn run(&self) -> CliResult {
        if self.reads.is_some() && self.reads == self.writes {
            return Err(CliError::usage("--reads and --writes name the same topic"));
        }
        if self.watch && !(io::stdout().is_terminal() && io::stdin().is_terminal()) {
            return Err(CliError::usage("--watch needs a terminal"));
        }
        for topic in self.reads.iter().chain(&self.writes).chain(&self.topics) {
            kafkarium_protocol::topic_names::validate_name(topic).map_err(CliError::usage)?;
        }
        // Before the check, so that a wrong path costs no time.
        let junit = self
            .junit
            .as_deref()
            .map(|path| File::create(path).map_err(|error| CliError::at_path(ExitStatus::Io, path, error)));
        let junit = junit.transpose()?;
        let cancel = register_shutdown_flag()?;
        let cluster = self.start_cluster()?;
        let api = cluster.api_with_recording();
        let result = self.check_on(&cluster, &*api, &cancel);
        output::clear_progress();
        let has_findings = result.as_ref().is_ok_and(|report| !report.findings.is_empty());
        let recording = has_findings.then(|| save_recording(&*api)).transpose().unwrap_or_else(|reason| {
            output::print_notice(&format!("kafkarium: no recording: {reason}"));
            None
        });
        cluster.shut_down();
        let (report, recording) = (result?, recording.as_deref());
        if let Some(file) = junit {
            print::write_junit(&report, recording, file)?;
        }
        let printed = match self.output {
            OutputFormat::Text => output::print_text(&print::format_report(&report, recording)),
            OutputFormat::Json => output::print_json(&print::JsonReport { report: &report, recording }),
        };
        match report.verdict {
            Verdict::Passed => printed,
            Verdict::Failed => Err(CliError::failed("")),
            Verdict::NotChecked => Err(CliError::new(ExitStatus::NotChecked, "")),
        }
    }

    fn start_cluster(&self) -> Result<LiveCluster, CliError> {
        let defaults = BROKER_SETTINGS.map(|(key, value)| KeyValueArg { key: key.to_owned(), value: value.to_owned() });
        let options = ClusterOptions {
            first_port: self.port,
            data_location: DataDirLocation::Ephemeral,
            durability: Durability::Memory,
            settings: [&defaults[..], &self.settings].concat(),
            ..ClusterOptions::default()
        };
        options.validate().map_err(CliError::usage)?;
        let data = DataDir::open(&options.data_location)?;
        let cluster = serve::start_brokers(options, data)?;
        cluster.wait_ready(READY_TIMEOUT).map_err(|error| CliError::new(ExitStatus::NotChecked, error.to_string()))?;
        cluster.wait_for_leaders();
        Ok(cluster)
    }

    fn check_on(
        &self,
        cluster: &LiveCluster,
        api: &dyn ClusterApi,
        cancel: &AtomicBool,
    ) -> Result<CheckReport, CliError> {
        let port = self.registry_port;
        let listener = kafkarium_live::bind_port((Ipv4Addr::LOCALHOST, port).into());
        let listener = listener
            .map_err(|error| CliError::new(ExitStatus::PortInUse, format!("--registry-port {port}: {error}")))?;
        let registry = cluster.open_schema_registry()?;
        let server = HttpServer::start_registry(listener, None, None, Arc::clone(&registry))?;
        let dir = tempfile::Builder::new().prefix("kafkarium-check-").tempdir()?;
        let options = self.build_options(&registry, server.url(), dir.path())?;
        if !self.watch {
            let on_progress = |scenario: Option<Scenario>| {
                let step = scenario.map_or("waiting for the missing outputs", Scenario::description);
                if io::stderr().is_terminal() {
                    output::print_progress(&format!("{:3} s  {step}", cluster.now_ms() / 1_000));
                }
            };
            return Ok(run_check(cluster, api, &options, cancel, &on_progress)?);
        }
        let backend = LessonBackend::new(LiveBackend::open(cluster)?.with_sql(RepeatingQuery::start));
        std::thread::scope(|scope| {
            let console = ConsoleArgs::default().options();
            let has_ended = Arc::clone(&console.quit_flag);
            let check = scope.spawn(move || {
                let report = run_check(cluster, api, &options, cancel, &|_| {});
                has_ended.store(true, Ordering::Release);
                report
            });
            let shown = run::run_console(backend, console);
            cancel.store(true, Ordering::Release);
            let report = check.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            shown?;
            Ok(report?)
        })
    }

    fn build_options(
        &self,
        registry: &SchemaRegistry,
        registry_url: String,
        dir: &Path,
    ) -> Result<CheckOptions, CliError> {
        let config = SchemaRegistryClientConfig::from_url(&registry_url).map_err(CliError::internal)?;
        let schemas = SchemaCache::new(Arc::new(config)).map_err(CliError::internal)?;
        let mut templates: Vec<String> = self.value.iter().cloned().collect();
        if let Some(path) = &self.input {
            let text = input::read_text_file(path, FileSizeLimit::RECORD_VALUES)?.text;
            templates = text.lines().filter(|line| !line.trim().is_empty()).map(str::to_owned).collect();
            if templates.is_empty() {
                return Err(CliError::at_path(ExitStatus::Usage, path, "it has no records"));
            }
        }
        let mut serializer = None;
        if let (Some(path), Some(topic)) = (&self.schema, &self.reads) {
            let subject = format!("{topic}-value");
            let sample = register_schema(path, &subject, registry)?;
            if templates.is_empty() {
                let no_sample = |reason| format!("no value can be made from it ({reason}): use --value or --input");
                templates.push(sample.map_err(|reason| CliError::at_path(ExitStatus::Usage, path, no_sample(reason)))?);
            }
            serializer = Some(schemas.fetch_serializer(&subject).map_err(CliError::internal)?);
        }
        let topic = self.writes.clone().map(OutputSource::Topic);
        Ok(CheckOptions {
            command: self.command.clone(),
            reads: self.reads.clone(),
            output: topic.or(self.finished.clone().map(OutputSource::Command)).expect("clap requires one"),
            other_topics: self.topics.clone(),
            guarantee: match self.expect {
                GuaranteeArg::AtLeastOnce => Guarantee::AtLeastOnce,
                GuaranteeArg::ExactlyOnce => Guarantee::ExactlyOnce,
            },
            scenarios: self.scenarios.clone(),
            stuck_after: self.stuck_after,
            input: InputTemplates::new(templates, self.field.clone(), serializer).map_err(CliError::usage)?,
            matcher: OutputMatcher { field: self.field.clone(), schemas },
            registry_url,
            dir: dir.to_owned(),
        })
    }
}
