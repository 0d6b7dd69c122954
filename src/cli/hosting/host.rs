//! The options of the commands that start a cluster, and the [`ClusterOptions`] that result from
//! them.
//!
//! Invariants: every option has a heading and a default in `--help`. An option overrides its
//! variable of the environment.
//!
//! Not here: starting the cluster.

use super::http::{HttpArgs, RegistryServerArgs};
use crate::cli::common::input;
use crate::cli::exit::CliError;
use clap::builder::BoolishValueParser;
use clap::{Args, ValueEnum};
use kafkarium_base::config::{DEDICATED_CONTROLLERS_MAX, Timing};
use kafkarium_command::racks::Racks;
use kafkarium_command::setting_lists::split_setting_lists;
use kafkarium_command::values::{ByteSize, KeyValueArg, SpeedFactor};
use kafkarium_compose::{ComposeCluster, ComposeError, ComposeRequest};
use kafkarium_config::StartMessages;
use kafkarium_config::options::{
    ClusterOptions, DataDirLocation, Durability, ExtraAdvertisedListener, ExtraListenerOptions,
    TOLERANT_TIMEOUTS_MS,
};
use kafkarium_config::owners::ComposeProject;
use kafkarium_config::project_folder::ProjectFolder;
use kafkarium_config::server_config::{self, BrokerSettings, ContainerFiles};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};

/// Follows the settings of a compose file that cannot work.
const COMPOSE_REMEDY: &str =
    "\n--set VARIABLE=VALUE changes a variable of the brokers, and --set VARIABLE= removes it";

/// The variables that describe the user's own cluster.
const OWN_CLUSTER_VARIABLES: [&str; 3] = ["KAFKARIUM_DATA", "KAFKARIUM_INIT", "KAFKARIUM_TIMING"];

/// `--timing`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum TimingArg {
    /// Short timeouts: a failover takes less than a second
    Lab,
    /// The same for a busy machine: a failover takes three seconds
    Tolerant,
    /// Kafka's defaults
    Kafka,
}

impl TimingArg {
    /// Sets the preset. The settings of the options override it.
    pub(crate) fn apply(self, options: &mut ClusterOptions) {
        options.timing = if self == TimingArg::Kafka { Timing::Kafka } else { Timing::Lab };
        if self == TimingArg::Tolerant {
            let timeouts = TOLERANT_TIMEOUTS_MS.map(|(key, timeout_ms)| KeyValueArg {
                key: key.to_owned(),
                value: timeout_ms.to_string(),
            });
            options.settings.splice(..0, timeouts);
        }
    }
}

/// `--durability`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum DurabilityArg {
    /// A record is acknowledged when the operating system has it: it survives kill -9 of kafkarium
    Process,
    /// A record is acknowledged when it is synced to the disk: it survives a power failure too
    Sync,
    /// Records are kept in memory and end with the process
    Memory,
}

/// The options of a cluster that this process hosts.
#[derive(Debug, Clone, Args)]
pub(crate) struct LiveClusterArgs {
    /// Number of brokers, 1 to 9 [default: the nodes in Kafka's settings, those of the data folder,
    /// or 3]
    #[arg(long, value_name = "N", help_heading = "Cluster")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=9))]
    pub brokers: Option<u8>,
    /// Number of brokers that vote in the metadata quorum [default: 3, or 1 with fewer than 3
    /// brokers; with --sim the first 3 brokers vote, so 2 brokers have 2 voters]
    #[arg(long, value_name = "N", help_heading = "Cluster")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=9))]
    pub controllers: Option<u8>,
    /// Number of further nodes that are only controllers, with ids from 101 on: the quorum then
    /// survives the loss of any brokers [default: 0, or those of the data folder]
    #[arg(long, value_name = "N", conflicts_with = "controllers", help_heading = "Cluster")]
    #[arg(value_parser = clap::value_parser!(u8).range(0..=i64::from(DEDICATED_CONTROLLERS_MAX)))]
    pub dedicated_controllers: Option<u8>,
    /// The racks of the brokers, in turn, as a,b,c: replicas are spread over them, and consumers
    /// read from the replica in theirs (client.rack) [default: those of the last start]
    #[arg(long, value_name = "RACKS", help_heading = "Cluster")]
    pub racks: Option<Racks>,
    /// Number of log directories of each broker (log.dirs), 1 to 8 [default: 1, or those of the
    /// last start]
    #[arg(long, value_name = "N", help_heading = "Cluster")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=8))]
    pub log_dirs: Option<u8>,
    /// The defaults of timeouts and intervals
    #[arg(long, value_enum, default_value_t = TimingArg::Lab, env = "KAFKARIUM_TIMING", help_heading = "Cluster")]
    pub timing: TimingArg,
    /// Speed of the cluster's clock: 0.1 to 1, for a simulated cluster 0.01 to 1000
    #[arg(long, value_name = "SPEED", default_value = "1", help_heading = "Cluster")]
    pub speed: SpeedFactor,
    /// A broker setting, with Kafka's name; separate several with commas
    #[arg(long = "set", value_name = "KEY=VALUE", help_heading = "Cluster")]
    pub settings: Vec<KeyValueArg>,
    /// Read the broker settings of a server.properties; variables and --set override them. Repeat
    /// the option for the file of each node
    #[arg(long, value_name = "FILE", help_heading = "Cluster")]
    pub config: Vec<PathBuf>,
    /// Start the brokers, schema registry and topics of a Docker Compose file, without Docker;
    /// repeat the option to merge files. --set also takes a variable of the brokers
    #[arg(long, value_name = "FILE", help_heading = "Cluster")]
    #[arg(conflicts_with_all = ["brokers", "config", "port"])]
    pub compose: Vec<PathBuf>,
    /// A broker of the cluster to start, if the compose file has several clusters [default: the
    /// first with ports]
    #[arg(long, value_name = "NAME", requires = "compose", help_heading = "Cluster")]
    pub compose_service: Option<String>,
    /// Read broker settings from the KAFKA_* variables of Kafka's container images
    #[arg(long, env = "KAFKARIUM_FROM_ENV", value_parser = BoolishValueParser::new(), help_heading = "Cluster")]
    pub from_env: bool,
    /// Run the commands of this file before the cluster is ready: topics, records, users, schemas.
    /// Each runs once for a data folder
    #[arg(long, value_name = "FILE", env = "KAFKARIUM_INIT", help_heading = "Cluster")]
    pub init: Option<PathBuf>,
    /// The port of the first broker; the others get the next ports. 0 takes free ports
    #[arg(long, value_name = "PORT", default_value_t = 9092, help_heading = "Network")]
    pub port: u16,
    /// The address that brokers listen on [default: 127.0.0.1 and ::1]
    #[arg(long, value_name = "ADDRESS", value_parser = parse_listen_ip, help_heading = "Network")]
    pub listen: Option<IpAddr>,
    /// The host name in advertised.listeners, for clients in containers
    #[arg(long, value_name = "HOST", value_parser = parse_advertised_host, help_heading = "Network")]
    pub advertise: Option<String>,
    /// A second listener for each broker, from PORT on, that advertises HOST: for clients on the
    /// host and in containers
    #[arg(long, value_name = "HOST:PORT", value_parser = parse_second_listener, help_heading = "Network")]
    pub also_advertise: Option<ExtraAdvertisedListener>,
    /// A second listener for each broker, from PORT on, with TLS, logins and ACLs [default: 1000
    /// above --port]
    #[arg(long, value_name = "PORT", num_args = 0..=1, help_heading = "Network")]
    pub secure: Option<Option<u16>>,
    /// Keep every plain listener on 127.0.0.1, as --secure does, and also one for which the setting
    /// listeners names a host
    #[arg(long, help_heading = "Network")]
    pub plaintext_loopback: bool,
    /// The data folder [default: kafkarium in the user's data folder; with --compose, one for the
    /// project]
    #[arg(long, value_name = "DIR", env = "KAFKARIUM_DATA", help_heading = "Storage")]
    pub data: Option<PathBuf>,
    /// Keep no data after the end: a temporary folder and --durability memory
    #[arg(long, help_heading = "Storage")]
    pub ephemeral: bool,
    /// When a record is acknowledged [default: process]
    #[arg(long, value_enum, value_name = "MODE", help_heading = "Storage")]
    pub durability: Option<DurabilityArg>,
    /// The most data to keep with --durability memory, over all brokers
    #[arg(long, value_name = "SIZE", help_heading = "Storage")]
    pub memory_limit: Option<ByteSize>,
    /// The control socket for `kafkarium ctl` [default: control.sock in the data folder]
    #[arg(long, value_name = "PATH", env = "KAFKARIUM_SOCKET", help_heading = "Control")]
    pub socket: Option<PathBuf>,
    /// Write this file when the cluster accepts a produce request with acks=all: the bootstrap
    /// servers, then the addresses of --http and --schema-registry, one per line
    #[arg(long, value_name = "FILE", help_heading = "Control")]
    pub ready_file: Option<PathBuf>,
    #[command(flatten)]
    pub http: HttpArgs,
    #[command(flatten)]
    pub registry: RegistryServerArgs,
}

/// An IPv6 address without the brackets that it has before a port.
fn strip_brackets(text: &str) -> &str {
    text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text)
}

fn parse_listen_ip(text: &str) -> Result<IpAddr, String> {
    match strip_brackets(text) {
        "localhost" => Ok(IpAddr::V4(Ipv4Addr::LOCALHOST)),
        "*" => Ok(IpAddr::V4(Ipv4Addr::UNSPECIFIED)),
        text => text.parse().map_err(|_| {
            "write an address of this machine, as 127.0.0.1 or ::1; --port has the port".to_owned()
        }),
    }
}

fn parse_advertised_host(text: &str) -> Result<String, String> {
    let host = strip_brackets(text);
    let is_one =
        host.parse::<IpAddr>().is_ok() || !(host.is_empty() || host.contains([':', '/', ',', ' ']));
    if is_one {
        Ok(host.to_owned())
    } else {
        Err("write only the host: each broker advertises its own port".to_owned())
    }
}

fn parse_second_listener(text: &str) -> Result<ExtraAdvertisedListener, String> {
    let wrong =
        || "write a host name and the first broker's second port, as kafka:19092".to_owned();
    let (host, port) = text.rsplit_once(':').ok_or_else(wrong)?;
    let first_port = port.parse().map_err(|_| wrong())?;
    Ok(ExtraAdvertisedListener {
        host: parse_advertised_host(host).map_err(|_| wrong())?,
        first_port,
    })
}

/// The variables of this process that are text.
fn process_variables() -> BTreeMap<String, String> {
    std::env::vars_os()
        .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
        .collect()
}

/// Removes the variables that do not apply to a command line from the grammar, because clap would
/// refuse them like options. An empty one counts as not set, and a simulated cluster or an incident
/// has no use for those that describe the user's own cluster.
pub(crate) fn without_unused_variables(grammar: clap::Command, args: &[OsString]) -> clap::Command {
    let has_option =
        |name: &str| args.iter().any(|arg| arg.to_string_lossy().split('=').next() == Some(name));
    let has_own_cluster = has_option("--sim") || has_option("--incident");
    let is_unused = |variable: &std::ffi::OsStr| {
        (has_own_cluster && OWN_CLUSTER_VARIABLES.iter().any(|name| variable == *name))
            || std::env::var_os(variable).is_some_and(|value| value.is_empty())
    };
    let clear = |option: clap::Arg| {
        if option.get_env().is_some_and(is_unused) { option.env(None) } else { option }
    };
    grammar.mut_subcommands(|command| command.mut_args(clear))
}

/// The project of a compose file or of its folder, as a data folder records it.
pub(crate) fn identify_project(
    path: &Path,
    service: Option<String>,
) -> std::io::Result<ComposeProject> {
    let text = kafkarium_compose::read_project_text(path);
    Ok(ComposeProject::new(&kafkarium_compose::project_file(path)?, service, text.as_deref()))
}

/// Whether `--set` names a variable of a compose file's brokers, and not a setting.
fn is_variable(setting: &KeyValueArg) -> bool {
    setting.key.starts_with(|first: char| first.is_ascii_uppercase())
}

impl LiveClusterArgs {
    /// The number of brokers without an option or a setting.
    pub(crate) const DEFAULT_BROKERS: u8 = 3;

    /// The settings of `--config` and `--from-env`.
    fn import_settings(
        &self,
        variables: &BTreeMap<String, String>,
        options: &ClusterOptions,
        messages: &mut StartMessages,
    ) -> Result<BrokerSettings, CliError> {
        let files = ContainerFiles::default();
        let mut paths = self.config.clone();
        if paths.is_empty() && self.from_env {
            paths.extend(files.mounted_properties());
        }
        // A missing file has an exit code of its own.
        paths.iter().try_for_each(|path| input::open(path).map(drop))?;

        let add_variables = |settings: &mut BrokerSettings| {
            if self.from_env {
                settings.add_variables(variables, &files);
            }
        };
        server_config::read_config_files(&paths, add_variables, options, messages)
            .map_err(CliError::usage)
    }

    /// The settings of `--compose`. What else the file has goes into the options, with the
    /// project's folder unless they name another.
    fn import_compose(
        &self,
        environment: BTreeMap<String, String>,
        options: &mut ClusterOptions,
        messages: &mut StartMessages,
    ) -> Result<BrokerSettings, CliError> {
        let overrides = options
            .settings
            .extract_if(.., |setting| is_variable(setting))
            .map(|setting| (setting.key, setting.value))
            .collect();
        let request = ComposeRequest {
            paths: &self.compose,
            service: self.compose_service.as_deref(),
            environment,
            overrides,
        };
        let cluster = kafkarium_compose::read_cluster(&request).map_err(|error| match &error {
            // A missing file has an exit code of its own.
            ComposeError::Io { path, .. } => {
                input::open(path).err().unwrap_or_else(|| CliError::usage(&error))
            }
            ComposeError::Invalid(_) => CliError::usage(&error),
        })?;
        let ComposeCluster {
            mut settings,
            topics,
            registry,
            taken,
            controllers,
            left_out,
            other_service,
        } = cluster;
        settings.set_overridden_variables(request.overrides);
        messages.controllers_notice = controllers;
        options.topics = topics;
        options.registry = registry;
        messages.notices = taken;
        messages.warnings = left_out;

        if options.data_location == DataDirLocation::Default {
            let file = kafkarium_compose::project_file(&self.compose[0])?;
            if let ProjectFolder::Own(folder) =
                ProjectFolder::locate(&file, other_service.as_deref())?
            {
                messages.notices.push(format!("its data folder is {}", folder.display()));
                options.data_location = DataDirLocation::Folder(folder);
            }
        }
        options.project = Some(identify_project(&self.compose[0], other_service)?);
        Ok(settings)
    }

    /// Builds the cluster options, and what the start reports of them. Fails if they contradict
    /// each other.
    pub(crate) fn build_options(
        &self,
        demo_load: bool,
    ) -> Result<(ClusterOptions, StartMessages), CliError> {
        let variables = process_variables();
        let mut options = self.own_options(demo_load);
        let mut messages = StartMessages::default();
        let imported = if self.compose.is_empty() {
            if !self.from_env {
                messages.warnings.extend(server_config::unused_variables_warning(&variables));
            }
            self.import_settings(&variables, &options, &mut messages)?
        } else {
            self.import_compose(variables, &mut options, &mut messages)?
        };

        let requested_brokers = self.brokers.or(server_config::implied_broker_count(&imported));
        options.brokers = requested_brokers.unwrap_or(Self::DEFAULT_BROKERS);
        options.is_broker_count_default = requested_brokers.is_none();

        let remedy = if self.compose.is_empty() { "" } else { COMPOSE_REMEDY };
        let options = server_config::apply_settings(options, imported, &mut messages);
        let mut options = options.map_err(|error| CliError::usage(format!("{error}{remedy}")))?;
        self.timing.apply(&mut options);
        let described_brokers = options.broker_ids.len();
        if described_brokers > 0 && described_brokers != usize::from(options.brokers) {
            return Err(CliError::usage(
                "the files of --config decide the number of brokers: leave out --brokers",
            ));
        }

        if self.plaintext_loopback {
            options.keep_plaintext_on_loopback().map_err(CliError::usage)?;
        }
        options.validate().map_err(CliError::usage)?;
        Ok((options, messages))
    }

    /// Whether a file or the variables bring the topics and records of a project.
    pub(crate) fn has_project(&self, options: &ClusterOptions) -> bool {
        self.init.is_some() || !self.compose.is_empty() || !options.topics.is_empty()
    }

    /// The options without Kafka's settings.
    fn own_options(&self, demo_load: bool) -> ClusterOptions {
        // `--ephemeral` overrides a folder, which may come from the environment.
        let data_location = match &self.data {
            _ if self.ephemeral => DataDirLocation::Ephemeral,
            Some(folder) => DataDirLocation::Folder(folder.clone()),
            None => DataDirLocation::Default,
        };
        let durability = match self.durability {
            Some(DurabilityArg::Process) => Durability::Process,
            Some(DurabilityArg::Sync) => Durability::Sync,
            Some(DurabilityArg::Memory) => Durability::Memory,
            None if self.ephemeral => Durability::Memory,
            None => Durability::Process,
        };

        let (variables, lists): (Vec<_>, Vec<_>) =
            self.settings.iter().cloned().partition(is_variable);
        let settings = [variables, split_setting_lists(&lists)].concat();

        ClusterOptions {
            controllers: self.controllers,
            dedicated_controllers: self.dedicated_controllers,
            racks: self.racks.clone(),
            log_dirs: self.log_dirs,
            first_port: self.port,
            listen: self.listen.unwrap_or(Ipv4Addr::LOCALHOST.into()),
            adds_ipv6_loopback: self.listen.is_none(),
            advertise: self.advertise.clone(),
            advertised_listener: self.also_advertise.clone(),
            listeners: self
                .secure
                .map(|port| ExtraListenerOptions::sasl_ssl(port, self.port))
                .into_iter()
                .collect(),
            is_secure: self.secure.is_some(),
            durability,
            settings,
            data_location,
            memory_limit: self.memory_limit,
            speed: self.speed,
            demo_load,
            ..ClusterOptions::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::exit::ExitStatus;
    use clap::FromArgMatches;

    /// Parses options without the variables of the user who runs the tests, such as
    /// `KAFKARIUM_DATA`.
    fn parse(line: &[&str]) -> Result<LiveClusterArgs, clap::Error> {
        let grammar =
            LiveClusterArgs::augment_args(clap::Command::new("test").no_binary_name(true));
        let matches = grammar.mut_args(|arg| arg.env(None)).try_get_matches_from(line)?;
        LiveClusterArgs::from_arg_matches(&matches)
    }

    fn options(line: &[&str]) -> Result<ClusterOptions, CliError> {
        parse(line)
            .unwrap_or_else(|error| panic!("{error}"))
            .build_options(false)
            .map(|(options, _)| options)
    }

    #[test]
    fn defaults_are_those_of_the_options() {
        assert_eq!(
            options(&[]),
            Ok(ClusterOptions { is_broker_count_default: true, ..ClusterOptions::default() })
        );
    }

    #[test]
    fn ephemeral_defaults_to_memory() {
        let ephemeral = options(&["--ephemeral"]).expect("fine");
        assert_eq!(
            (ephemeral.data_location, ephemeral.durability),
            (DataDirLocation::Ephemeral, Durability::Memory)
        );
        let files = options(&["--ephemeral", "--durability", "sync"]).expect("fine");
        assert_eq!(
            (files.data_location, files.durability),
            (DataDirLocation::Ephemeral, Durability::Sync)
        );
    }

    #[test]
    fn every_argument_reaches_the_options() {
        let options = options(&[
            "--brokers=5",
            "--controllers=1",
            "--racks=a,b",
            "--log-dirs=2",
            "--port=20000",
            "--timing=kafka",
            "--set",
            "num.partitions=6",
            "--set",
            "log.retention.ms=1000",
            "--durability=memory",
            "--memory-limit=64MiB",
            "--speed=0.5",
            "--listen=::1",
            "--advertise=lab.example",
            "--also-advertise=[fd00::2]:19092",
            "--data=/x",
        ])
        .expect("fine");
        assert_eq!((options.brokers, options.voter_count(), options.first_port), (5, 1, 20_000));
        assert_eq!(
            options.settings.iter().map(ToString::to_string).collect::<Vec<_>>(),
            ["num.partitions=6", "log.retention.ms=1000"]
        );
        assert_eq!(
            (options.timing, options.memory_limit),
            (Timing::Kafka, Some(ByteSize(64 << 20)))
        );
        assert_eq!(
            (options.speed.permille, options.advertised_host().as_str()),
            (500, "lab.example")
        );
        assert_eq!(options.data_location, DataDirLocation::Folder(PathBuf::from("/x")));
        assert_eq!(options.racks.map(|racks| racks.to_string()).as_deref(), Some("a,b"));
        assert_eq!(options.log_dirs, Some(2));
        assert_eq!(
            options.advertised_listener,
            Some(ExtraAdvertisedListener { host: "fd00::2".to_owned(), first_port: 19_092 })
        );
    }

    #[test]
    fn the_port_of_secure_follows_a_blank_or_an_equals_sign() {
        for line in [
            &["--secure", "9192"][..],
            &["--secure=9192"],
            &["--port=8192", "--secure", "--ephemeral"],
        ] {
            assert_eq!(options(line).expect("fine").listeners[0].first_port, 9_192, "{line:?}");
        }
    }

    #[test]
    fn secure_opens_a_listener_without_a_login_only_if_its_host_is_named() {
        let ssl = "--set=listeners=PLAINTEXT://:1,SSL://:11";
        for (more, expected_open, has_notice, has_warning) in [
            (&[][..], "SASL_SSL", true, false),
            (&["--also-advertise=kafka:19092"], "SASL_SSL", true, false),
            (&["--set=advertised.listeners=PLAINTEXT://lab:9092"], "SASL_SSL", true, false),
            (&["--set=listeners=PLAINTEXT://0.0.0.0:1"], "SASL_SSL plain", false, true),
            (
                &["--set=listeners=PLAINTEXT://0.0.0.0:1", "--plaintext-loopback"],
                "SASL_SSL",
                false,
                false,
            ),
            (&[ssl], "SASL_SSL", true, false),
            (&[ssl, "--set=ssl.client.auth=required"], "SASL_SSL SSL", true, false),
            (&["--set=listeners=PLAINTEXT://:1,SSL://0.0.0.0:11"], "SASL_SSL SSL", true, true),
        ] {
            let line = [&["--secure", "--listen=0.0.0.0", "--advertise=lab"], more].concat();
            let (options, messages) =
                parse(&line).expect("valid").build_options(false).expect("fine");

            let further = options.listeners.iter().map(|one| (&*one.name, one.listen));
            let open = further.chain([("plain", None)]).filter_map(|(name, listen)| {
                (!listen.unwrap_or(options.listen).is_loopback()).then_some(name)
            });
            assert_eq!(Vec::from_iter(open).join(" "), expected_open, "{more:?}");
            assert_eq!(options.listeners[0].host.as_deref(), Some("lab"), "{more:?}");
            assert_eq!(
                (
                    messages.notices.iter().any(|notice| notice.contains("on loopback")),
                    options.exposed_plaintext_warning().is_some()
                ),
                (has_notice, has_warning),
                "{more:?}"
            );
        }
    }

    #[test]
    fn with_secure_no_file_opens_the_plain_listener() {
        let folder = tempfile::tempdir().expect("a folder");
        let write = |name: &str, text: &str| {
            std::fs::write(folder.path().join(name), text).expect("written");
            folder.path().join(name).display().to_string()
        };
        let listeners = "PLAINTEXT://0.0.0.0:9092";
        let properties = write("server.properties", &format!("listeners={listeners}"));
        let services = format!(
            "services: {{kafka: {{image: apache/kafka, ports: ['9092:9092'], environment: \
             {{KAFKA_LISTENERS: '{listeners}', \
             KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:9092'}}}}}}"
        );
        let compose = write("compose.yaml", &services);

        for (option, file, key) in
            [("--config", &properties, "listeners"), ("--compose", &compose, "KAFKA_LISTENERS")]
        {
            let build = |more: &[&str]| {
                let line = ["--secure", "--ephemeral", "--listen=0.0.0.0", option, file];
                parse(&[&line, more].concat()).expect("valid").build_options(false).expect("fine")
            };
            let (options, messages) = build(&["--set=num.partitions=2"]);
            assert!(options.listen.is_loopback(), "{option}");
            assert!(options.listeners[0].listen.is_some_and(|secured| secured.is_unspecified()));
            let remedy = format!("--set {key}=");
            assert!(messages.notices.iter().any(|notice| notice.contains(&remedy)), "{messages:?}");

            let (options, _) = build(&[&format!("--set={key}={listeners}")]);
            assert!(options.listen.is_unspecified(), "{option}");
        }
    }

    #[test]
    fn an_ipv6_address_may_have_brackets() {
        for (line, listen, advertised) in [
            (&["--listen=::1"][..], "::1", "::1"),
            (&["--listen=[::1]", "--advertise=[fd00::2]"], "::1", "fd00::2"),
            (
                &["--listen=localhost", "--advertise=host.docker.internal"],
                "127.0.0.1",
                "host.docker.internal",
            ),
        ] {
            let options = options(line).expect("fine");
            assert_eq!(
                (options.listen.to_string().as_str(), options.advertised_host().as_str()),
                (listen, advertised)
            );
        }
        for wrong in [
            "--listen=127.0.0.1:9092",
            "--advertise=lab:9092",
            "--advertise=PLAINTEXT://lab",
            "--also-advertise=lab",
            "--also-advertise=:1",
        ] {
            assert!(parse(&[wrong]).is_err(), "{wrong}");
        }
    }

    #[test]
    fn contradictory_options_are_a_usage_error() {
        for wrong in
            [&["--controllers=4"][..], &["--speed=2"], &["--memory-limit=1GiB"], &["--port=65535"]]
        {
            assert_eq!(
                options(wrong).map_err(|failure| failure.status),
                Err(ExitStatus::Usage),
                "{wrong:?}"
            );
        }
    }
}
