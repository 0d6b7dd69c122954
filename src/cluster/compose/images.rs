//! The container images of brokers and schema registries: which service is one, and the defaults of
//! its image.
//!
//! The rules are those of the images' start scripts. Any other image counts as a broker if it has
//! Kafka's variables.
//!
//! Not here: the variables that all images share (`config/server_config/variables.rs`).

use crate::Variables;
use crate::service::Service;
use crate::shell::{self, ProgramResult, UNKNOWN};
use kafkarium_config::options::ImportedRegistry;
use kafkarium_config::server_config::{BrokerSettings, ClusterNodes, DeclaredListener};
use kafkarium_net::client_config::SecurityProtocol;
use std::path::PathBuf;

/// Parts of the commands that start a broker.
const START_COMMANDS: [&str; 5] = [
    "kafka-server-start",
    "/docker/run",
    "/docker/launch",
    "/scripts/kafka/run.sh",
    "start-kafka.sh",
];
/// The endings of variables that only a broker has.
const BROKER_VARIABLES: [&str; 4] =
    ["ADVERTISED_LISTENERS", "ADVERTISED_HOST_NAME", "PROCESS_ROLES", "QUORUM_VOTERS"];
/// The settings that are 1 in Kafka's sample `server.properties`, from which some images start.
const SAMPLE_FILE_KEYS: [&str; 3] = [
    "offsets.topic.replication.factor",
    "transaction.state.log.min.isr",
    "transaction.state.log.replication.factor",
];
const REGISTRY_PORT: u16 = 8081;
/// Redpanda's properties that Kafka has too.
const REDPANDA_PROPERTIES: [(&str, &str); 4] = [
    ("auto_create_topics_enabled", "auto.create.topics.enable"),
    ("default_topic_partitions", "num.partitions"),
    ("default_topic_replications", "default.replication.factor"),
    ("kafka_batch_max_bytes", "message.max.bytes"),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Image {
    Bitnami,
    ConfluentLocal,
    Debezium,
    Redpanda,
    /// The images of Apache, Confluent, Strimzi and wurstmeister, and others that have Kafka's
    /// defaults.
    Kafka,
}

impl Image {
    fn of(service: &Service) -> Option<Image> {
        Some(match service.image_name() {
            (owner, "kafka") if owner.starts_with("bitnami") => Image::Bitnami,
            (_, "confluent-local") => Image::ConfluentLocal,
            ("debezium", "kafka") => Image::Debezium,
            (_, "redpanda" | "redpanda-unstable") => Image::Redpanda,
            (_, "kafka" | "kafka-native" | "cp-kafka" | "cp-server" | "cp-enterprise-kafka") => {
                Image::Kafka
            }
            _ => return None,
        })
    }
}

/// A service that runs a broker or a controller.
pub(crate) struct Node<'a> {
    pub service: &'a Service,
    image: Image,
    variables: Variables,
    /// The arguments of the command that starts it.
    arguments: Vec<String>,
    /// Its id; `None`: the cluster assigns one.
    pub id: Option<i32>,
    pub is_broker: bool,
    pub is_controller: bool,
    /// The hosts of its ZooKeeper, its controllers or its seeds, with ZooKeeper's path. The nodes
    /// of a cluster share one.
    pub quorum: Vec<String>,
    pub listeners: Vec<DeclaredListener>,
}

impl<'a> Node<'a> {
    /// The node of a service; `None` if it is another program, or a helper with the image of a
    /// broker.
    pub(crate) fn detect(service: &'a Service, overrides: &Variables) -> Option<Node<'a>> {
        let image = Image::of(service);
        let variables = service.variables();
        let is_of_broker = |name: &String| {
            name.starts_with("KAFKA_")
                && BROKER_VARIABLES.iter().any(|ending| name.ends_with(ending))
        };
        let has_variables = variables.keys().any(is_of_broker);
        let arguments = start_arguments(service, image);

        let command_line = service.command_line();
        let is_node = if command_line.is_empty() {
            // Confluent's image does not start without variables.
            has_variables || (image.is_some() && !service.image_name().1.starts_with("cp-"))
        } else if image.is_none() {
            has_variables && arguments.is_some()
        } else {
            // A script of the project may start the broker.
            arguments.is_some()
                || (has_variables && !command_line.concat().contains("kafka-topics"))
        };

        // Applications that share an `env_file` with the broker have its variables too.
        let may_be_kafka =
            image.is_some() || ["kafka", "broker"].iter().any(|word| service.name.contains(word));
        if !is_node || !may_be_kafka || is_zookeeper(service) {
            return None;
        }

        let mut node = Node {
            service,
            image: image.unwrap_or(Image::Kafka),
            variables: variables.into_iter().chain(overrides.clone()).collect(),
            arguments: arguments.unwrap_or_default(),
            id: None,
            is_broker: true,
            is_controller: false,
            quorum: Vec::new(),
            listeners: Vec::new(),
        };
        node.convert_variables();
        node.read_identity();
        Some(node)
    }

    /// Replaces the variables of one image by those that all have.
    fn convert_variables(&mut self) {
        let variables = &mut self.variables;
        variables.retain(|_, value| !value.trim().is_empty());

        let mut add_default = |name: &str, value: &str| {
            variables.entry(name.into()).or_insert(value.into());
        };
        match self.image {
            Image::ConfluentLocal => {
                add_default(
                    "KAFKA_LISTENERS",
                    "PLAINTEXT://localhost:29092,PLAINTEXT_HOST://0.0.0.0:9092",
                );
                add_default(
                    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP",
                    "PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
                );
            }
            Image::Debezium => {
                add_default("NODE_ID", "1");
                if let Some(id) = variables.remove("BROKER_ID") {
                    variables.insert("NODE_ID".into(), id);
                }
                if let Some(role) = variables.remove("NODE_ROLE") {
                    let roles = role.replace("combined", "broker,controller");
                    variables.insert("KAFKA_PROCESS_ROLES".into(), roles);
                }
                if let Some(port) = variables.remove("PORT") {
                    variables.insert("KAFKA_PORT".into(), port);
                }
            }
            Image::Redpanda => variables.retain(|name, _| name.starts_with("KAFKA_")),
            Image::Bitnami | Image::Kafka => {}
        }

        // wurstmeister's image fills in the output of commands that ask Docker for the host's
        // address.
        for value in variables.values_mut() {
            *value = value.replace("_{HOSTNAME_COMMAND}", "localhost");
        }
    }

    /// Takes its listeners, roles, id and quorum from its settings.
    fn read_identity(&mut self) {
        // The start reports a file that cannot be read, if it takes this node.
        let mut settings = self.read_settings(&self.variables).unwrap_or_default();
        self.listeners = settings.client_listeners();

        let roles = settings.value("process.roles");
        self.is_broker = roles.is_none_or(|roles| roles.contains("broker"));
        self.is_controller = roles.is_some_and(|roles| roles.contains("controller"));

        let id = settings
            .value("node.id")
            .or(settings.value("broker.id"))
            .and_then(|id| id.parse().ok());
        self.id = id.filter(|id| *id >= 0);
        self.quorum = self.quorum_hosts(&settings);
    }

    /// The hosts of its seeds, of its ZooKeeper with the path, or of its controllers.
    fn quorum_hosts(&self, settings: &BrokerSettings) -> Vec<String> {
        if self.image == Image::Redpanda {
            let lists =
                self.option("--seeds").into_iter().chain(self.option("--advertise-rpc-addr"));
            let hosts = lists.flat_map(|list| self.shared_hosts(list));
            return hosts.chain([self.service.name.clone()]).collect();
        }

        let voters = settings
            .value("controller.quorum.voters")
            .or(settings.value("controller.quorum.bootstrap.servers"));
        let uses_kraft = voters.is_some() || settings.value("process.roles").is_some();
        if !uses_kraft && let Some(list) = settings.value("zookeeper.connect") {
            let (servers, path) = list.split_once('/').unwrap_or((list, ""));
            return self
                .shared_hosts(servers)
                .iter()
                .map(|host| format!("{host}/{path}"))
                .collect();
        }
        self.shared_hosts(voters.unwrap_or_default())
    }

    /// The hosts in a list of addresses that mean the same in other containers.
    fn shared_hosts(&self, list: &str) -> Vec<String> {
        let mut hosts: Vec<String> = hosts_of(list).collect();

        // In the host's network, all containers mean the same machine by `localhost`.
        if self.service.uses_host_network {
            for entry in list.split(',') {
                let is_local = hosts_of(entry).next().is_none();
                if is_local && let Some((_, port)) = entry.rsplit_once(':') {
                    hosts.push(format!("localhost:{}", port.trim()));
                }
            }
        }
        hosts
    }

    /// Whether it is an application that only shares the variables of another node.
    pub(crate) fn copies_variables_of(&self, other: &Node) -> bool {
        let looks_like_broker = |node: &Node| {
            Image::of(node.service).is_some()
                || node.listeners.iter().any(|one| !node.service.host_ports(one.port).is_empty())
        };

        !looks_like_broker(self)
            && looks_like_broker(other)
            && self.id == other.id
            && self.listeners == other.listeners
            && self.arguments.is_empty()
    }

    /// Its own settings; none if its `server.properties` cannot be read.
    pub(crate) fn own_settings(&self) -> BrokerSettings {
        self.read_settings(&self.variables).unwrap_or_default()
    }

    /// Whether the `KEY=VALUE` of an `--override` is reported instead of applied, because:
    ///
    /// - only a running container knows a part of it, or
    /// - it is a setting of retention or cleanup from a script, and the service has `working_dir`
    ///   or `configs`. Earlier versions did not find such a script, and filled the project's data
    ///   folder without the setting. Applying it now could delete those records.
    fn is_left_out(&self, setting: &str) -> bool {
        let has_new_source =
            !self.service.working_dir.is_empty() || !self.service.inline_files.is_empty();
        let key = setting.split('=').next().unwrap_or_default();
        let deletes = key.contains("retention") || key.contains("cleanup");
        setting.contains(UNKNOWN)
            || (deletes && has_new_source && !self.service.command_line().concat().contains(key))
    }

    pub(crate) fn uses_zookeeper(&self) -> bool {
        self.quorum.iter().any(|host| host.contains('/'))
    }

    /// The first id that its cluster assigns.
    pub(crate) fn first_generated_id(&self) -> i32 {
        match self.image {
            Image::Redpanda => 0,
            // Above `reserved.broker.max.id`.
            _ if self.uses_zookeeper() => 1001,
            _ => 1,
        }
    }

    /// The values of an option of the command that starts it.
    fn options(&self, name: &str) -> impl Iterator<Item = &str> {
        self.arguments.iter().enumerate().filter_map(move |(index, word)| {
            match word.strip_prefix(name)? {
                "" => self.arguments.get(index + 1).map(String::as_str),
                rest => rest.strip_prefix('='),
            }
        })
    }

    fn option(&self, name: &str) -> Option<&str> {
        self.options(name).last()
    }

    /// The `server.properties` that a volume provides.
    fn properties_file(&self) -> Option<PathBuf> {
        let files = self.service.files();
        let named = self
            .arguments
            .iter()
            .find(|word| word.ends_with(".properties"))
            .and_then(|path| files.resolve(path));
        named.filter(|path| path.is_file()).or_else(|| files.mounted_properties())
    }

    /// Its settings from its file, these variables and its command. The later source counts.
    fn read_settings(&self, variables: &Variables) -> Result<BrokerSettings, String> {
        let mut settings = BrokerSettings::default();
        if let Some(path) = self.properties_file() {
            settings.add_file(&path)?;
        }
        if self.image == Image::Redpanda {
            self.add_redpanda_options(&mut settings);
        }
        settings.add_variables(variables, &self.service.files());

        let overrides = self.options("--override").filter(|setting| !self.is_left_out(setting));
        for (key, value) in overrides.filter_map(|setting| setting.split_once('=')) {
            settings.add_value(key, value, &format!("--override {key}"));
        }
        Ok(settings)
    }

    /// Adds the options of `redpanda start` as the settings that Kafka has for them.
    fn add_redpanda_options(&self, settings: &mut BrokerSettings) {
        let list = |option| {
            let addresses = self
                .options(option)
                .flat_map(|list| list.split(','))
                .filter(|address| !address.is_empty());
            let named = addresses.map(|one| {
                if one.contains("://") { one.to_owned() } else { format!("PLAINTEXT://{one}") }
            });
            named.collect::<Vec<_>>()
        };
        for (option, key) in
            [("--kafka-addr", "listeners"), ("--advertise-kafka-addr", "advertised.listeners")]
        {
            if !list(option).is_empty() {
                settings.add_value(key, &list(option).join(","), option);
            }
        }

        let names = list("--kafka-addr")
            .into_iter()
            .filter_map(|one| Some(format!("{}:PLAINTEXT", one.split_once("://")?.0)));
        settings
            .add_default("listener.security.protocol.map", &names.collect::<Vec<_>>().join(","));

        if let Some(id) = self.option("--node-id") {
            settings.add_value("node.id", id, "--node-id");
        }
        for (name, value) in self.options("--set").filter_map(|setting| setting.split_once('=')) {
            let name = name.trim_start_matches("redpanda.");
            let key = REDPANDA_PROPERTIES
                .iter()
                .find(|(own, _)| *own == name)
                .map_or(name, |(_, key)| key);
            settings.add_value(key, value, &format!("--set {name}"));
        }
    }

    /// Its settings for a cluster with these nodes.
    ///
    /// # Errors
    /// If its `server.properties` cannot be read.
    pub(crate) fn settings(&self, nodes: ClusterNodes) -> Result<BrokerSettings, String> {
        let is_published = |listener: &&DeclaredListener| {
            nodes.listeners.iter().any(|one| one.name == listener.name)
        };
        let protocols =
            || self.listeners.iter().filter(is_published).filter_map(|listener| listener.protocol);
        let uses_tls = protocols().any(SecurityProtocol::uses_tls);
        let uses_sasl = protocols().any(SecurityProtocol::uses_sasl);

        // Files and classes that only the listeners between containers need are no reason to refuse
        // the start.
        let mut variables = self.variables.clone();
        variables.retain(|name, _| {
            uses_tls || (!name.contains("_SSL_KEY") && !name.contains("_SSL_TRUST"))
        });
        variables.retain(|name, _| uses_sasl || (!name.contains("SASL_") && name != "KAFKA_OPTS"));
        if self.image == Image::Bitnami && uses_sasl {
            for (name, value) in
                [("KAFKA_CLIENT_USERS", "user"), ("KAFKA_CLIENT_PASSWORDS", "bitnami")]
            {
                variables.entry(name.to_owned()).or_insert_with(|| value.to_owned());
            }
        }

        let mut settings = self.read_settings(&variables)?;
        if self.image == Image::Bitnami {
            settings.add_default("ssl.client.auth", "required");
        }
        let has_sample_file =
            matches!(self.image, Image::Bitnami | Image::ConfluentLocal | Image::Debezium)
                || self.service.image_name().0 == "wurstmeister";
        if has_sample_file && self.properties_file().is_none() {
            for key in SAMPLE_FILE_KEYS {
                settings.add_default(key, "1");
            }
        }

        // Our defaults depend on the number of brokers.
        settings.add_default("default.replication.factor", "1");
        settings.add_default("min.insync.replicas", "1");
        settings.set_nodes(nodes);
        Ok(settings)
    }

    /// A sentence for each file with settings that is mounted and not read, or is missing.
    fn file_remarks(&self) -> Vec<String> {
        let files = self.service.files();
        let mut remarks = Vec::new();
        for target in ["/etc/redpanda/.bootstrap.yaml", "/etc/redpanda/redpanda.yaml"] {
            if let Some(path) = files.resolve(target)
                && path.is_file()
            {
                remarks.push(format!("{} is not read: use --set for its settings", path.display()));
            }
        }

        let read = self.properties_file();
        let mounts = self.service.mounts.iter().flat_map(|(target, _)| {
            ["", "server.properties", "kraft/server.properties", "kafka.properties"]
                .map(|name| target.join(name))
        });
        let unread = mounts.filter(|target| {
            files
                .resolve(target)
                .is_some_and(|source| source.is_file() && Some(&source) != read.as_ref())
        });
        for target in unread.chain(self.service.inline_files.keys().cloned()) {
            let name = target.file_name().unwrap_or_default().to_string_lossy();
            if (name.contains(".properties") && !name.contains("log4j") && !name.contains("client"))
                || target.to_string_lossy().contains("/docker-entrypoint")
            {
                remarks.push(format!("its {name} is not read: use --set for its settings"));
            }
        }

        for (target, _) in &self.service.mounts {
            let is_for_settings = target.ends_with("config")
                || target.extension().is_some_and(|it| it == "properties");
            if is_for_settings && !files.resolve(target).is_some_and(|source| source.exists()) {
                remarks.push(format!(
                    "the source of {} does not exist, so its settings are missing",
                    target.display()
                ));
            }
        }
        remarks
    }

    /// What is left out of it, a sentence each.
    pub(crate) fn remarks(&self) -> Vec<String> {
        let mut remarks = self.service.remarks.clone();
        remarks.extend(self.file_remarks());

        for setting in self.options("--override").filter(|setting| self.is_left_out(setting)) {
            let key = setting.split(['=', UNKNOWN]).next().unwrap_or_default();
            remarks.push(format!("--override {key} is not applied: use --set"));
        }
        if let Some(count @ 2..) = self.service.replicas {
            remarks.push(format!(
                "it has {count} replicas, and one starts: `kafkarium broker add` adds a broker"
            ));
        }

        remarks.into_iter().map(|remark| format!("{}: {remark}", self.service.name)).collect()
    }
}

/// The hosts in a list of `HOST:PORT` or `ID@HOST:PORT`, except for this container itself.
fn hosts_of(list: &str) -> impl Iterator<Item = String> {
    let hosts = list
        .split(',')
        .filter_map(|entry| entry.rsplit('@').next()?.split(':').next())
        .map(str::trim);
    hosts
        .filter(|host| !["", "localhost", "127.0.0.1", "0.0.0.0"].contains(host))
        .map(str::to_owned)
}

/// Whether a service has the image of a broker, and so Kafka's tools.
pub(crate) fn has_kafka_tools(service: &Service) -> bool {
    Image::of(service).is_some() && !is_zookeeper(service)
}

/// The command line of a service. The entrypoint of Redpanda's image passes it to `rpk`, and splits
/// its words again.
pub(crate) fn command_line(service: &Service) -> Vec<String> {
    let words = service.command_line();
    if Image::of(service) == Some(Image::Redpanda)
        && service.entrypoint.is_empty()
        && words.first().is_some_and(|first| first.starts_with("topic"))
    {
        return ["rpk"]
            .into_iter()
            .chain(words.iter().flat_map(|word| word.split_whitespace()))
            .map(str::to_owned)
            .collect();
    }
    words
}

/// Whether a command of a service starts its broker.
pub(crate) fn starts_broker(service: &Service, words: &[String]) -> bool {
    match Image::of(service) {
        Some(Image::Redpanda) => {
            Vec::from_iter(words.iter().flat_map(|word| word.split_whitespace()))
                .join(" ")
                .contains("redpanda start")
        }
        Some(Image::Debezium) if words == ["start"] => true,
        _ => words.iter().any(|word| START_COMMANDS.iter().any(|command| word.contains(command))),
    }
}

/// The arguments of the command that starts a broker; `None` if the service has no such command.
fn start_arguments(service: &Service, image: Option<Image>) -> Option<Vec<String>> {
    let mut found = None;
    let evaluation = shell::evaluate(&service.command_line(), service, &mut |words| {
        if found.is_none() && starts_broker(service, words) {
            found = Some(words.to_vec());
        }
        ProgramResult::Unknown
    });

    match found {
        Some(words) if image == Some(Image::Redpanda) => {
            Some(words.iter().flat_map(|word| word.split_whitespace()).map(str::to_owned).collect())
        }
        // The evaluation may not have reached it.
        None => starts_broker(service, &[evaluation.scripts]).then(Vec::new),
        found => found,
    }
}

/// Whether a service is ZooKeeper, which the metadata quorum replaces.
pub(crate) fn is_zookeeper(service: &Service) -> bool {
    service.image_name().1.ends_with("zookeeper")
        || service.command_line().concat().contains("zookeeper-server-start")
}

/// The registry that listens at a list of URLs in a service; `None` without a port on the host.
fn published_registry(
    service: &Service,
    urls: &str,
    compatibility: Option<String>,
) -> Option<ImportedRegistry> {
    let mut ports: Vec<u16> =
        urls.split(',').filter_map(|url| url.rsplit(':').next()?.trim().parse().ok()).collect();
    if ports.is_empty() {
        ports.push(REGISTRY_PORT);
    }

    let port = ports.into_iter().flat_map(|port| service.host_ports(port)).next()?;
    Some(ImportedRegistry { port, compatibility })
}

/// The service with the schema registry of these brokers, and the registry if it has a port on the
/// host. Of several, it is the first with such a port.
pub(crate) fn find_registry<'a>(
    services: &'a [Service],
    brokers: &[Node<'a>],
    is_elsewhere: &dyn Fn(&str) -> bool,
) -> Option<(&'a Service, Option<ImportedRegistry>)> {
    let mut found = Vec::new();
    for service in services.iter().filter(|one| one.image_name().1.ends_with("schema-registry")) {
        let variables = service.variables();
        let value = |ending: &str| {
            variables
                .iter()
                .find(|(name, _)| name.ends_with(ending))
                .map(|(_, value)| value.clone())
        };

        let servers =
            value("BOOTSTRAP_SERVERS").or_else(|| value("KAFKA_BROKERS")).unwrap_or_default();
        let addresses = servers.rsplit("://").next().unwrap_or_default();
        if hosts_of(addresses).any(|host| is_elsewhere(&host)) {
            continue;
        }

        let urls = value("REGISTRY_LISTENERS").unwrap_or_default();
        found.push((service, published_registry(service, &urls, value("_COMPATIBILITY_LEVEL"))));
    }

    // Redpanda has a registry built in.
    for node in brokers.iter().filter(|node| node.image == Image::Redpanda) {
        let urls = node.option("--schema-registry-addr");
        let registry = published_registry(node.service, urls.unwrap_or_default(), None);
        if registry.is_some() || urls.is_some() {
            found.push((node.service, registry));
        }
    }

    found.into_iter().min_by_key(|(_, registry)| registry.is_none())
}
