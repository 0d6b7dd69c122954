//! `kafkarium check`: runs a service under faults, and reports lost records with their causes.
//!
//! Not here: the scenarios and the diagnosis (`kafkarium_check`), the input records (`input.rs`),
//! and the formats of the report (`print.rs`).

mod input;
mod print;

use crate::cli::common::console::ConsoleArgs;
use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::signals::register_shutdown_flag;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::hosting::hosted::{self, bind_control_socket};
use crate::cli::hosting::init_file::{InitFile, InitTarget};
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use input::CheckInputArgs;
use kafkarium_check::{
    CheckError, CheckOptions, CheckReport, ClientLibrary, Guarantee, InputSource, InputValues,
    OutputMatcher, OutputSource, Scenario, Verdict, run_check,
};
use kafkarium_command::parse_topic_name;
use kafkarium_command::values::{KeyValueArg, parse_duration};
use kafkarium_config::StartMessages;
use kafkarium_config::data_dir::DataDir;
use kafkarium_config::options::{ClusterOptions, DataDirLocation, Durability};
use kafkarium_config::runtime_files::{SocketFolder, recordings_folder};
use kafkarium_http::HttpServer;
use kafkarium_live::{LiveBackend, LiveCluster};
use kafkarium_net::config::SchemaRegistryClientConfig;
use kafkarium_player::LessonBackend;
use kafkarium_schemas::cache::SchemaCache;
use kafkarium_sql::repeating_query::RepeatingQuery;
use kafkarium_tui::terminal::run;
use kafkarium_view::cluster_api::ClusterApi;
use print::SavedFiles;
use std::fs::{self, File};
use std::io::{self, IsTerminal, Read, Seek};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const READY_TIMEOUT: Duration = Duration::from_mins(1);
/// The broker settings of a check. With them no write with acks=all is lost, and a busy machine
/// fences no broker.
const BROKER_SETTINGS: [(&str, &str); 3] = [
    ("min.insync.replicas", "2"),
    ("broker.session.timeout.ms", "2000"),
    ("replica.lag.time.max.ms", "5000"),
];

const LONG_HELP: &str = "\
The service gets these values as variables, and in place of the placeholders in its arguments, in \
                         --send and in --finished:

- KAFKA_BOOTSTRAP_SERVERS, {bootstrap}: the brokers
- SCHEMA_REGISTRY_URL, {registry}: the schema registry
- KAFKARIUM_INSTANCE, {instance}: 1, or 2 for a second instance
- KAFKARIUM_CHECK_DIR, {dir}: an empty folder that is deleted at the end

The exit code is 0 if the service passes, 1 if it fails, and 5 if it could not be checked.

Example: kafkarium check -- python billing.py";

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
#[command(after_long_help = LONG_HELP)]
pub(crate) struct CheckArgs {
    /// A topic that the service reads; repeat the option for more [default: those that it
    /// subscribes to]
    #[arg(long, value_name = "TOPIC", value_parser = parse_topic_name, help_heading = "Service")]
    reads: Vec<String>,
    /// A topic whose outputs are checked; repeat the option for more. Alone, it names a service
    /// that only produces [default: those that it writes]
    #[arg(long, value_name = "TOPIC", value_parser = parse_topic_name, help_heading = "Service")]
    writes: Vec<String>,
    /// For a service that takes requests: a shell command that passes it one {key} and {value}, and
    /// fails unless the service accepts them. Its standard input has the value
    #[arg(long, value_name = "COMMAND", conflicts_with = "reads", help_heading = "Service")]
    send: Option<String>,
    /// For a service that writes to a database: a shell command that prints a line with each
    /// finished key. Its standard input has the unfinished ones
    #[arg(long, value_name = "COMMAND", help_heading = "Service")]
    finished: Option<String>,
    /// Another topic that the service needs; repeat the option for more
    #[arg(long = "topic", value_name = "TOPIC", value_parser = parse_topic_name, help_heading = "Service")]
    topics: Vec<String>,
    /// Run the commands of this file first, as `serve --init` does: for tables that the service
    /// looks up
    #[arg(long, value_name = "FILE", help_heading = "Service")]
    init: Option<PathBuf>,
    /// The service's library or framework, whose settings the report names [default: from its
    /// requests and its output]
    #[arg(long, value_name = "NAME", value_parser = client_parser(), help_heading = "Service")]
    client: Option<ClientLibrary>,
    #[command(flatten)]
    input: CheckInputArgs,
    /// The guarantee that the service has to give
    #[arg(long, value_enum, value_name = "GUARANTEE", default_value_t = GuaranteeArg::AtLeastOnce, help_heading = "Check")]
    expect: GuaranteeArg,
    /// Run only this scenario, after the run without faults; repeat the option for more
    #[arg(long = "scenario", value_name = "NAME", value_parser = scenario_parser(|_| true), help_heading = "Check")]
    scenarios: Vec<Scenario>,
    /// Leave this scenario out; repeat the option for more
    #[arg(long = "skip", value_name = "NAME", value_parser = scenario_parser(|_| true), hide_possible_values = true, help_heading = "Check")]
    skipped: Vec<Scenario>,
    /// Fail for a finding of this scenario, which otherwise only warns; repeat the option for more
    #[arg(long, value_name = "NAME", value_parser = scenario_parser(Scenario::only_warns), help_heading = "Check")]
    fail_on: Vec<Scenario>,
    /// The time without progress after which the service is stuck and an output is missing. The
    /// time of its start is added
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = parse_wait, help_heading = "Check")]
    stuck_after: Duration,
    /// How long an output is held back to see whether the service commits without it. Several
    /// outputs share this time
    #[arg(long, value_name = "DURATION", default_value = "62s", value_parser = parse_wait, help_heading = "Check")]
    hold_for: Duration,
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

fn client_parser() -> impl TypedValueParser<Value = ClientLibrary> {
    PossibleValuesParser::new(ClientLibrary::ALL.map(|(_, name, _)| name))
        .map(|name| ClientLibrary::ALL.iter().find(|it| it.1 == name).expect("a possible value").0)
}

fn scenario_parser(is_offered: fn(Scenario) -> bool) -> impl TypedValueParser<Value = Scenario> {
    let offered = Scenario::ALL.into_iter().filter(|(scenario, ..)| is_offered(*scenario));
    let names = offered.map(|(_, name, description)| PossibleValue::new(name).help(description));
    PossibleValuesParser::new(names)
        .map(|name| Scenario::ALL.iter().find(|it| it.1 == name).expect("a possible value").0)
}

fn parse_wait(text: &str) -> Result<Duration, String> {
    let is_valid =
        |duration: &Duration| (Duration::from_secs(1)..=Duration::from_hours(1)).contains(duration);
    Some(parse_duration(text)?)
        .filter(is_valid)
        .ok_or_else(|| "write a time from 1s to 1h".to_owned())
}

impl From<CheckError> for CliError {
    fn from(error: CheckError) -> CliError {
        let status = match &error {
            CheckError::Spawn { error, .. } if error.kind() == io::ErrorKind::NotFound => {
                ExitStatus::NoInput
            }
            CheckError::Spawn { .. } | CheckError::Io(_) => ExitStatus::Io,
            CheckError::Input(_) => ExitStatus::Usage,
            CheckError::Interrupted | CheckError::Cluster { .. } => ExitStatus::NotChecked,
        };
        CliError::new(status, error.to_string())
    }
}

/// Creates a file where the test kits write their recordings, and returns its path.
fn save_file(extension: &str, mut content: impl Read) -> Result<PathBuf, String> {
    let folder = recordings_folder();
    let path = folder.join(format!(
        "check-{}-{}.{extension}",
        kafkarium_net::wall_ms() / 1_000,
        std::process::id()
    ));
    let written = fs::create_dir_all(&folder)
        .and_then(|()| io::copy(&mut content, &mut File::create_new(&path)?));
    written.map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(path)
}

/// Saves the recording for the findings of a report, and the service's output unless it has passed
/// without any.
fn save_files(report: &CheckReport, api: &dyn ClusterApi, mut log: &File) -> SavedFiles {
    let keep = |what: &str, saved: Result<PathBuf, String>| {
        saved
            .inspect_err(|reason| output::print_notice(&format!("kafkarium: no {what}: {reason}")))
            .ok()
    };

    let mut files = SavedFiles::default();
    if !report.findings.is_empty() {
        files.recording = keep(
            "recording",
            api.recording_file_bytes().and_then(|bytes| save_file("krec", &*bytes)),
        );
    }
    if !report.findings.is_empty() || report.verdict != Verdict::Passed {
        let rewound = log.rewind().map_err(|error| error.to_string());
        files.log = keep("output of the service", rewound.and_then(|()| save_file("log", log)));
    }
    files
}

impl CheckArgs {
    /// Runs the check, and prints its report.
    pub(crate) fn run(&self) -> CliResult {
        if self.reads.iter().any(|topic| self.writes.contains(topic)) {
            return Err(CliError::usage("--reads and --writes name the same topic"));
        }
        if self.skipped.contains(&Scenario::NoFaults) {
            return Err(CliError::usage(
                "no-faults cannot be skipped: it shows which outputs the service has",
            ));
        }
        if self.watch && !(io::stdout().is_terminal() && io::stdin().is_terminal()) {
            return Err(CliError::usage("--watch needs a terminal"));
        }
        for topic in self.reads.iter().chain(&self.writes).chain(&self.topics) {
            kafkarium_protocol::topic_names::validate_name(topic).map_err(CliError::usage)?;
        }

        // The report is first written before the check, so that a wrong path costs no time. A check
        // that ends early leaves this report.
        self.write_junit(|file| print::write_junit_error("the check has not ended", file))?;
        let (report, files) = self.check().or_else(|error| {
            self.write_junit(|file| print::write_junit_error(&error.reason, file))?;
            Err(error)
        })?;
        self.write_junit(|file| print::write_junit(&report, &files, file))?;

        let printed = match self.output {
            OutputFormat::Text => output::print_text(&print::format_report(&report, &files)),
            OutputFormat::Json => {
                output::print_json(&print::JsonReport { report: &report, files: &files })
            }
        };
        match report.verdict {
            Verdict::Passed => printed,
            Verdict::Failed => Err(CliError::failed("")),
            Verdict::NotChecked => Err(CliError::new(ExitStatus::NotChecked, "")),
        }
    }

    /// Replaces the file of `--junit`, if there is one, with the output of `write`.
    fn write_junit(&self, write: impl FnOnce(&mut Vec<u8>) -> io::Result<()>) -> CliResult {
        let Some(path) = &self.junit else { return Ok(()) };
        let mut report = Vec::new();
        write(&mut report)?;
        kafkarium_text::replace_file(path, report)
            .map_err(|error| CliError::at_path(ExitStatus::Io, path, error))?;
        Ok(())
    }

    fn check(&self) -> Result<(CheckReport, SavedFiles), CliError> {
        let cancel = register_shutdown_flag()?;
        let log = tempfile::tempfile()?;
        let cluster = self.start_cluster()?;
        let api = cluster.api_with_recording();
        let result = self.check_on(&cluster, &api, &log, &cancel);
        output::clear_progress();
        let result = result.map(|report| (save_files(&report, &*api, &log), report));
        cluster.shut_down();
        result.map(|(files, report)| (report, files))
    }

    /// Runs the commands of `--init`.
    fn initialize(
        &self,
        cluster: &LiveCluster,
        api: &Arc<dyn ClusterApi>,
        registry_url: String,
        cancel: &AtomicBool,
    ) -> CliResult {
        let Some(path) = &self.init else { return Ok(()) };
        let file = InitFile::read(path)?;

        let folder = tempfile::tempdir()?;
        let socket_folder = SocketFolder::create()?;
        let target = InitTarget {
            bootstrap_servers: cluster.bootstrap_servers(),
            socket: socket_folder.socket_path(),
            registry_url: Some(registry_url),
            registry_token: None,
            data_folder: folder.path().to_owned(),
            keeps_data: false,
        };
        let _control = bind_control_socket(&target.socket, Arc::clone(api))?;
        file.run(&target, cluster, cancel)
    }

    fn start_cluster(&self) -> Result<LiveCluster, CliError> {
        let defaults = BROKER_SETTINGS
            .map(|(key, value)| KeyValueArg { key: key.to_owned(), value: value.to_owned() });
        let options = ClusterOptions {
            first_port: self.port,
            data_location: DataDirLocation::Ephemeral,
            durability: Durability::Memory,
            settings: [&defaults[..], &self.settings].concat(),
            ..ClusterOptions::default()
        };
        options.validate().map_err(CliError::usage)?;
        let data = DataDir::open(&options.data_location)?;
        let cluster = hosted::start_brokers(options, StartMessages::default(), data)?;
        cluster
            .wait_ready(READY_TIMEOUT)
            .map_err(|error| CliError::new(ExitStatus::NotChecked, error.to_string()))?;
        cluster.wait_for_leaders();
        Ok(cluster)
    }

    /// Starts a schema registry on a running cluster, initializes the cluster, and runs the
    /// scenarios, with `--watch` beside the console.
    fn check_on(
        &self,
        cluster: &LiveCluster,
        api: &Arc<dyn ClusterApi>,
        log: &File,
        cancel: &AtomicBool,
    ) -> Result<CheckReport, CliError> {
        let port = self.registry_port;
        let listener = kafkarium_live::BoundPort::listen((Ipv4Addr::LOCALHOST, port).into(), true);
        let listener = listener.map_err(|error| {
            CliError::new(ExitStatus::PortInUse, format!("--registry-port {port}: {error}"))
        })?;
        for warning in cluster.start_warnings().into_iter().chain(listener.warning()) {
            output::print_warning(&warning);
        }
        let listeners = listener.into_listeners();
        let server =
            HttpServer::start_registry(listeners, None, None, cluster.open_schema_registry()?)?;

        let dir = tempfile::Builder::new().prefix("kafkarium-check-").tempdir()?;
        self.initialize(cluster, api, server.url(), cancel)?;

        let config =
            SchemaRegistryClientConfig::from_url(&server.url()).map_err(CliError::internal)?;
        let schemas = SchemaCache::new(Arc::new(config)).map_err(CliError::internal)?;
        let input = self.input.load(&self.reads, &schemas)?;
        let matcher = OutputMatcher { field: self.input.field.clone(), schemas };
        let options =
            self.build_options(input, matcher, server.url(), dir.path(), log.try_clone()?);

        let api = &**api;
        if !self.watch {
            let on_progress = |scenario: Option<Scenario>| {
                let step =
                    scenario.map_or("waiting for the missing outputs", Scenario::description);
                if io::stderr().is_terminal() {
                    output::print_progress(&format!("{:3} s  {step}", cluster.now_ms() / 1_000));
                }
            };
            return Ok(run_check(cluster, api, &options, cancel, &on_progress)?);
        }

        let backend =
            LessonBackend::new(LiveBackend::open(cluster)?.with_sql(RepeatingQuery::start));

        // The check runs in a thread beside the console, and whichever ends first ends the other.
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

    /// The options of the check, from the arguments and from what the caller has prepared.
    fn build_options(
        &self,
        input: InputValues,
        matcher: OutputMatcher,
        registry_url: String,
        dir: &Path,
        log: File,
    ) -> CheckOptions {
        let only_produces = self.reads.is_empty()
            && !self.writes.is_empty()
            && !self.input.is_given()
            && self.finished.is_none();
        let source = match &self.send {
            Some(line) => InputSource::Command(line.clone()),
            None if only_produces => InputSource::None,
            None => InputSource::Topics(self.reads.clone()),
        };
        let output = match &self.finished {
            Some(line) => OutputSource::Command(line.clone(), self.writes.clone()),
            None => OutputSource::Topics(self.writes.clone()),
        };

        CheckOptions {
            command: self.command.clone(),
            source,
            output,
            other_topics: self.topics.clone(),
            guarantee: match self.expect {
                GuaranteeArg::AtLeastOnce => Guarantee::AtLeastOnce,
                GuaranteeArg::ExactlyOnce => Guarantee::ExactlyOnce,
            },
            scenarios: self.scenarios.clone(),
            skipped: self.skipped.clone(),
            strict: self.fail_on.clone(),
            client: self.client,
            stuck_after: self.stuck_after,
            hold_for: self.hold_for,
            input,
            matcher,
            registry_url,
            dir: dir.to_owned(),
            log,
        }
    }
}
