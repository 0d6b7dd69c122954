//! The options of a cluster, for the command line, tests and the simulator.
//!
//! Invariants: plain data. [`ClusterOptions::validate`] accepts only what the hosts can start.
//!
//! Not here: the console's options, and the syntax of options (`cli`).

use crate::compose_project::ComposeProject;
use crate::security::cert_resolver::{ListenerStores, SslClientAuth};
use kafkarium_base::config::{DEDICATED_CONTROLLERS_MAX, Timing, dedicated_controller_ids};
use kafkarium_client::secret::Secret;
use kafkarium_command::racks::Racks;
use kafkarium_command::values::{ByteSize, KeyValueArg, SpeedFactor};
use kafkarium_engine::access::SaslMechanism;
use kafkarium_net::address::format_host_port;
use kafkarium_net::client_config::SecurityProtocol;
use kafkarium_protocol::ids::{BrokerId, LogDirNumber};
pub use kafkarium_storage::Durability;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;

/// The timeouts of `--timing tolerant`, in milliseconds. With the defaults, a thread that waits
/// 300 ms for a core causes an election, and 600 ms fence its broker. Heartbeats and retries keep
/// their short intervals, so only the detection of a failure takes longer.
pub const TOLERANT_TIMEOUTS_MS: [(&str, u64); 6] = [
    ("broker.session.timeout.ms", 3_000),
    ("controller.quorum.election.timeout.ms", 400),
    ("controller.quorum.fetch.timeout.ms", 1_500),
    ("controller.quorum.request.timeout.ms", 1_500),
    ("replica.lag.time.max.ms", 5_000),
    ("replica.socket.timeout.ms", 5_000),
];

/// Where a cluster's data lie.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum DataDirLocation {
    /// In the user's data folder.
    #[default]
    Default,
    /// In this folder, made if it is missing.
    Folder(PathBuf),
    /// In a folder of the runtime folder that is removed at the end.
    Ephemeral,
}

/// A second port of each broker, whose clients know the cluster by another name: a further one of
/// Kafka's `advertised.listeners`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExtraAdvertisedListener {
    /// The host name or address that clients on these ports receive, without brackets.
    pub host: String,
    /// Broker 1's second port; the others follow by their ids.
    pub first_port: u16,
}

/// A listener's port of the broker at an index, from 0: that in `ports`, or without such a list the
/// one that follows `first_port`. 0: a free one.
pub fn port_at(first_port: u16, ports: &[u16], index: u16) -> u16 {
    match ports {
        [] if first_port > 0 => first_port.saturating_add(index),
        _ => ports.get(usize::from(index)).copied().unwrap_or(0),
    }
}

/// The schema registry of a compose file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportedRegistry {
    /// Its port on loopback.
    pub port: u16,
    /// The name of its default compatibility level.
    pub compatibility: Option<String>,
}

/// A topic that the start creates if it is missing.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct InitialTopic {
    pub name: String,
    /// `None`: the brokers' default.
    pub partitions: Option<i32>,
    /// `None`: the brokers' default. A cluster with fewer brokers uses all.
    pub replicas: Option<i16>,
    pub config: Vec<KeyValueArg>,
}

/// A listener that each broker has beside the plain one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExtraListenerOptions {
    /// Its name in `listeners`.
    pub name: String,
    /// What is spoken there.
    pub protocol: SecurityProtocol,
    /// The host name or address that its clients receive, without brackets; `None`: that of the
    /// plain listener.
    pub host: Option<String>,
    /// Broker 1's port, the others follow; 0: each takes a free one.
    pub first_port: u16,
    /// The port of each broker, in the order of their ids, if they do not follow each other.
    /// Further brokers take free ones.
    pub ports: Vec<u16>,
    /// The port of broker 1 that its clients receive, the others follow; `None`: its own. A
    /// container may map it.
    pub advertised_port: Option<u16>,
    /// The address to listen on; `None`: that of the plain listener.
    pub listen: Option<IpAddr>,
    /// Whether `--set` names a host for it, so that `--secure` leaves it at its address. The host
    /// in a file or a variable does not count: that is usually an address inside a container.
    pub has_named_host: bool,
    /// Its own certificates, in place of those of the cluster's CA.
    pub stores: ListenerStores,
    /// Whether clients show a certificate.
    pub client_auth: SslClientAuth,
    /// How clients log in, where they do.
    pub mechanisms: Vec<SaslMechanism>,
}

impl ExtraListenerOptions {
    /// The default distance of the secured ports from the plain ones.
    const SECURE_PORT_OFFSET: u16 = 1_000;

    /// The listener of `--secure`: TLS and a login. `first_port`: `None` for the usual distance
    /// from the plain ports, which begin at `plain`.
    pub fn sasl_ssl(first_port: Option<u16>, plain: u16) -> ExtraListenerOptions {
        let default_port = if plain == 0 {
            0
        } else {
            plain.saturating_add(ExtraListenerOptions::SECURE_PORT_OFFSET)
        };

        ExtraListenerOptions {
            name: "SASL_SSL".to_owned(),
            protocol: SecurityProtocol::SaslSsl,
            host: None,
            first_port: first_port.unwrap_or(default_port),
            ports: Vec::new(),
            advertised_port: None,
            listen: None,
            has_named_host: false,
            stores: ListenerStores::default(),
            client_auth: SslClientAuth::None,
            mechanisms: vec![
                SaslMechanism::ScramSha512,
                SaslMechanism::ScramSha256,
                SaslMechanism::Plain,
            ],
        }
    }

    /// Whether it has TLS or a login.
    pub fn is_secured(&self) -> bool {
        self.protocol != SecurityProtocol::Plaintext
    }

    /// Whether a client needs neither a login nor a certificate, and is `User:ANONYMOUS` then.
    pub(crate) fn admits_anonymous(&self) -> bool {
        let needs_certificate =
            self.protocol.uses_tls() && self.client_auth == SslClientAuth::Required;
        !self.protocol.uses_sasl() && !needs_certificate
    }

    /// Whether its advertised host is this machine for every client.
    pub fn advertises_loopback(&self) -> bool {
        let is_loopback = |host: &str| {
            host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
        };
        self.host.as_deref().is_some_and(is_loopback)
    }
}

/// What a cluster is started with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterOptions {
    /// How many brokers, 1 to 9.
    pub brokers: u8,
    /// Whether `brokers` is only for a new cluster, because the user has named no number.
    pub is_broker_count_default: bool,
    /// Their ids, in rising order; empty: from 1 on. A data folder keeps the ids that it has.
    pub broker_ids: Vec<BrokerId>,
    /// How many of them vote in the metadata quorum; `None` is three, one with fewer brokers, and
    /// none beside dedicated controllers.
    pub controllers: Option<u8>,
    /// How many nodes are only controllers; `None`: as many as the data folder has, or none. A data
    /// folder keeps its roles.
    pub dedicated_controllers: Option<u8>,
    /// The ids of all controllers, dedicated or not, if a compose file names them.
    pub controller_ids: Vec<BrokerId>,
    /// Their racks; `None`: those that the data folder knows.
    pub racks: Option<Racks>,
    /// How many log directories each broker has, 1 to 8; `None`: as many as the data folder knows,
    /// or one.
    pub log_dirs: Option<u8>,
    /// The first broker's port; the others follow. 0: each takes a free one and keeps it.
    pub first_port: u16,
    /// The port of each broker, in the order of their ids, if they do not follow each other.
    /// Further brokers take free ones.
    pub ports: Vec<u16>,
    /// The address to listen on.
    pub listen: IpAddr,
    /// Whether each listener that serves 127.0.0.1 takes its port on `::1` too, because `localhost`
    /// may mean either. `--listen` turns it off.
    pub adds_ipv6_loopback: bool,
    /// Whether the plain listener is only for the cluster's own clients, because the settings have
    /// none that they can use.
    pub is_plain_listener_internal: bool,
    /// Whether `--set` names a host for the plain listener.
    pub has_named_plain_host: bool,
    /// Whether `listeners` or `advertised.listeners` decide the ports, so that `--port` does not.
    pub has_configured_listeners: bool,
    /// Whether the start prints the listeners, because they follow from Kafka's settings.
    pub describes_listeners: bool,
    /// The host name or address that clients receive, without brackets; `None` is the address
    /// listened on.
    pub advertise: Option<String>,
    /// Second ports, for clients that know the cluster by another name.
    pub advertised_listener: Option<ExtraAdvertisedListener>,
    /// Listeners beside the plain one.
    pub listeners: Vec<ExtraListenerOptions>,
    /// Whether users with passwords and rights are made, and files for their clients.
    pub is_secure: bool,
    /// The passwords of the users that the settings name.
    pub users: BTreeMap<String, Secret>,
    /// The topics that the settings name.
    pub topics: Vec<InitialTopic>,
    /// The schema registry that the settings name.
    pub registry: Option<ImportedRegistry>,
    /// Whether the clients of other programs wait until the cluster has its first users, topics and
    /// records.
    pub holds_clients: bool,
    /// The id of a new cluster; `None`: a random one.
    pub cluster_id: Option<String>,
    /// When a record counts as written.
    pub durability: Durability,
    /// The preset of timing.
    pub timing: Timing,
    /// Broker settings by Kafka's name, the last of a name counts.
    pub settings: Vec<KeyValueArg>,
    /// The names of the `settings` that come from a file or a variable, and not from `--set`.
    pub imported_keys: Vec<String>,
    /// The compose project that the options come from.
    pub project: Option<ComposeProject>,
    /// Where the data lie.
    pub data_location: DataDirLocation,
    /// Bytes of records kept in memory in mode `memory`, over all brokers; retention sees to it.
    pub memory_limit: Option<ByteSize>,
    /// How fast time runs at the start.
    pub speed: SpeedFactor,
    /// Whether the demo workload runs: a stream of orders and a group of two readers.
    pub demo_load: bool,
}

impl Default for ClusterOptions {
    fn default() -> ClusterOptions {
        ClusterOptions {
            brokers: 3,
            is_broker_count_default: false,
            broker_ids: Vec::new(),
            controllers: None,
            dedicated_controllers: None,
            controller_ids: Vec::new(),
            racks: None,
            log_dirs: None,
            first_port: 9092,
            ports: Vec::new(),
            listen: IpAddr::V4(Ipv4Addr::LOCALHOST),
            adds_ipv6_loopback: true,
            is_plain_listener_internal: false,
            has_named_plain_host: false,
            has_configured_listeners: false,
            describes_listeners: false,
            advertise: None,
            advertised_listener: None,
            listeners: Vec::new(),
            is_secure: false,
            users: BTreeMap::new(),
            topics: Vec::new(),
            registry: None,
            holds_clients: false,
            cluster_id: None,
            durability: Durability::Process,
            timing: Timing::Lab,
            settings: Vec::new(),
            imported_keys: Vec::new(),
            project: None,
            data_location: DataDirLocation::Default,
            memory_limit: None,
            speed: SpeedFactor::NORMAL,
            demo_load: false,
        }
    }
}

impl ClusterOptions {
    /// The most brokers one process hosts.
    pub const MAX_BROKERS: u8 = 9;

    /// How many brokers vote in the metadata quorum.
    pub fn voter_count(&self) -> u8 {
        self.controllers.unwrap_or(match (self.dedicated_controllers, self.brokers) {
            (Some(1..), _) => 0,
            (_, ..3) => 1,
            _ => 3,
        })
    }

    /// The voters of a new cluster with these brokers. Those that are not among them are dedicated
    /// controllers.
    pub fn initial_voter_ids(&self, brokers: &[BrokerId]) -> Vec<BrokerId> {
        if !self.controller_ids.is_empty() {
            return self.controller_ids.clone();
        }
        let dedicated = dedicated_controller_ids()
            .filter(|id| !brokers.contains(id))
            .take(self.dedicated_controllers.unwrap_or(0).into());
        brokers.iter().copied().take(self.voter_count().into()).chain(dedicated).collect()
    }

    /// The host name that clients receive.
    pub fn advertised_host(&self) -> String {
        match &self.advertise {
            Some(host) => host.clone(),
            // A client cannot connect to an address that means "all addresses".
            None if self.listen.is_unspecified() => "localhost".to_owned(),
            None => self.listen.to_string(),
        }
    }

    /// Moves every `PLAINTEXT` listener to loopback. The others keep their addresses and their
    /// advertised hosts.
    ///
    /// # Errors
    /// If there are no others.
    pub fn keep_plaintext_on_loopback(&mut self) -> Result<(), String> {
        if !self.listeners.iter().any(ExtraListenerOptions::is_secured) {
            return Err("--plaintext-loopback needs --secure, or another listener with TLS or a \
                        login"
                .to_owned());
        }

        self.move_to_loopback(true, |listener| !listener.is_secured());
        Ok(())
    }

    /// With `--secure`, moves the listeners whose clients are super users without a login to
    /// loopback, except those for which `--set` names a host. Returns a notice if any has moved.
    pub(crate) fn keep_anonymous_on_loopback(&mut self) -> Option<String> {
        if !self.is_secure {
            return None;
        }

        let (names, remedy) = self.move_anonymous_to_loopback()?;
        Some(format!(
            "--secure keeps the listeners without a login on loopback ({names}), because their \
             clients are super users; to open one, {remedy}"
        ))
    }

    /// Checks a start without `--secure` on a data folder that has had it.
    ///
    /// # Errors
    /// If it would open a listener that `--secure` keeps on loopback.
    pub(crate) fn check_start_without_secure(&self) -> Result<(), String> {
        let Some((names, remedy)) = self.clone().move_anonymous_to_loopback() else {
            return Ok(());
        };
        Err(format!(
            "the data folder was started with --secure, and this start would open it to the network \
             without a login ({names}): add --secure, or to open it all the same, {remedy}"
        ))
    }

    /// Moves the listeners without a login to loopback, except those for which `--set` names a
    /// host. Returns their names and how to open one; `None` if none has moved.
    fn move_anonymous_to_loopback(&mut self) -> Option<(String, String)> {
        let is_moved = |one: &ExtraListenerOptions| one.admits_anonymous() && !one.has_named_host;
        let moved = self.move_to_loopback(!self.has_named_plain_host, is_moved);
        let (name, port) = moved.first()?;

        let remedy = if self.project.is_some() {
            "repeat the file's listeners with the host 0.0.0.0 in --set KAFKA_LISTENERS=…"
                .to_owned()
        } else if self.broker_ids.is_empty() {
            format!("name its host with --set, as in --set listeners={name}://0.0.0.0:{port}")
        } else {
            "pass the file of only one node, and name the host with --set listeners=…".to_owned()
        };
        let names = Vec::from_iter(moved.iter().map(|(name, _)| name.as_str()));
        Some((names.join(", "), remedy))
    }

    /// Moves some further listeners to loopback, and with `moves_plain` the plain one with its
    /// second ports. Returns the name and the first port of each that was elsewhere.
    fn move_to_loopback(
        &mut self,
        moves_plain: bool,
        is_moved: impl Fn(&ExtraListenerOptions) -> bool,
    ) -> Vec<(String, u16)> {
        let advertised = self.advertised_host();
        let listen = self.listen;
        let loopback = if listen.is_loopback() { listen } else { Ipv4Addr::LOCALHOST.into() };

        let mut moved = Vec::new();
        let moves_plain = moves_plain && !listen.is_loopback();
        if moves_plain {
            self.listen = loopback;
            self.advertise = None;
            moved.push(("PLAINTEXT".to_owned(), self.first_port));
        }

        for listener in &mut self.listeners {
            if is_moved(listener) && !listener.listen.unwrap_or(listen).is_loopback() {
                listener.listen = Some(loopback);
                if listener.host.as_ref().is_none_or(|host| *host == advertised) {
                    listener.host = Some(loopback.to_string());
                }
                moved.push((listener.name.clone(), listener.first_port));
            } else if moves_plain {
                // Its defaults were those of the plain listener.
                listener.listen.get_or_insert(listen);
                listener.host.get_or_insert_with(|| advertised.clone());
            }
        }
        moved
    }

    /// The warning that other machines can use a secured cluster without a login.
    pub fn exposed_plaintext_warning(&self) -> Option<String> {
        if !self.listeners.iter().any(ExtraListenerOptions::is_secured) {
            return None;
        }

        let plain = self.listeners.iter().filter(|listener| !listener.is_secured());
        let mut addresses = plain.filter_map(|listener| listener.listen).chain([self.listen]);
        if let Some(open) = addresses.rfind(|address| !address.is_loopback()) {
            return Some(format!(
                "the plain listener on {open} is open to the network, and its clients are super \
                 users without a login; --plaintext-loopback keeps it on loopback"
            ));
        }

        let is_open = |one: &&ExtraListenerOptions| {
            self.is_secure
                && one.admits_anonymous()
                && !one.listen.unwrap_or(self.listen).is_loopback()
        };
        let name = &self.listeners.iter().find(is_open)?.name;
        Some(format!(
            "{name} is open to the network, and its clients without a certificate are super users; \
             ssl.client.auth=required refuses them"
        ))
    }

    /// A line for each listener, with its ports and its advertised addresses, if the start prints
    /// them.
    pub fn listener_lines(&self) -> Vec<String> {
        if !self.describes_listeners {
            return Vec::new();
        }

        // `first` differs from the first of `ports` if a container maps them.
        let range = |host: &str, first: u16, ports: &[u16]| {
            let others = match (self.brokers, ports) {
                (1, _) => String::new(),
                (count, []) => format!("-{}", first.saturating_add(u16::from(count) - 1)),
                (count, [own, rest @ ..]) => rest
                    .iter()
                    .take(usize::from(count) - 1)
                    .map(|port| format!(",{}", port.wrapping_add(first).wrapping_sub(*own)))
                    .collect(),
            };
            format_host_port(host, first) + &others
        };

        let plain = if self.is_plain_listener_internal {
            "an internal PLAINTEXT listener on 127.0.0.1 serves the console, without a login"
                .to_owned()
        } else {
            let own = range(&self.listen.to_string(), self.first_port, &self.ports);
            format!(
                "PLAINTEXT on {own}, advertised as {}",
                range(&self.advertised_host(), self.first_port, &self.ports)
            )
        };

        let describe = |listener: &ExtraListenerOptions| {
            let own = range(
                &listener.listen.unwrap_or(self.listen).to_string(),
                listener.first_port,
                &listener.ports,
            );
            let host = listener.host.clone().unwrap_or_else(|| self.advertised_host());
            let public = range(
                &host,
                listener.advertised_port.unwrap_or(listener.first_port),
                &listener.ports,
            );
            format!("{} on {own}, advertised as {public}", listener.name)
        };
        self.listeners.iter().map(describe).chain([plain]).collect()
    }

    /// Whether a cluster can be started with these; the reason if not.
    pub fn validate(&self) -> Result<(), String> {
        if !(1..=Self::MAX_BROKERS).contains(&self.brokers) {
            return Err(format!(
                "{} brokers: there can be 1 to {}",
                self.brokers,
                Self::MAX_BROKERS
            ));
        }

        let dedicated = self.dedicated_controllers.unwrap_or(0);
        if dedicated > DEDICATED_CONTROLLERS_MAX {
            return Err(format!(
                "{dedicated} dedicated controllers: there can be 0 to {DEDICATED_CONTROLLERS_MAX}"
            ));
        }
        let fewest_voters = if dedicated == 0 { 1 } else { 0 };
        if !(fewest_voters..=self.brokers).contains(&self.voter_count()) {
            return Err(format!(
                "{} controllers: there can be 1 to {}, the brokers",
                self.voter_count(),
                self.brokers
            ));
        }
        if self.log_dirs.is_some_and(|count| !(1..=LogDirNumber::MAX).contains(&count)) {
            return Err(format!("a broker can have 1 to {} log directories", LogDirNumber::MAX));
        }

        if self.ports.is_empty()
            && self.first_port.checked_add(u16::from(self.brokers) - 1).is_none()
        {
            return Err(format!(
                "{} brokers from port {} on: ports end at 65535",
                self.brokers, self.first_port
            ));
        }
        self.validate_ports()?;
        let last_offset = u16::from(self.brokers) - 1;
        let mut advertised = self.listeners.iter().filter_map(|listener| listener.advertised_port);
        if let Some(port) = advertised.find(|port| port.checked_add(last_offset).is_none()) {
            return Err(format!(
                "{} advertised ports from {port} on: ports end at 65535",
                self.brokers
            ));
        }

        if !(100..=1_000).contains(&self.speed.permille) {
            return Err(format!("speed {}: a live cluster runs at 1 to 0.1", self.speed));
        }
        if self.memory_limit.is_some() && self.durability != Durability::Memory {
            return Err("a memory limit is for `--durability memory` (or `--ephemeral`)".to_owned());
        }
        if self.memory_limit.is_some_and(|limit| limit.0 < 1 << 20) {
            return Err("a memory limit has to be 1MiB or more".to_owned());
        }
        Ok(())
    }

    /// Whether no two listeners want the same ports.
    fn validate_ports(&self) -> Result<(), String> {
        let count = u16::from(self.brokers);
        let all = |first, ports: &[u16]| {
            (0..count).map(|index| port_at(first, ports, index)).collect::<Vec<_>>()
        };
        let out_of_range = |name: &str, first: u16| {
            Err(format!("{count} {name} ports from {first} on: ports are 1 to 65535"))
        };

        // Other listeners may take free ports.
        if self.advertised_listener.as_ref().is_some_and(|second| second.first_port == 0) {
            return out_of_range("second", 0);
        }

        let second =
            self.advertised_listener.iter().map(|name| ("second", name.first_port, &[][..]));
        let extra = self
            .listeners
            .iter()
            .map(|one| (one.name.as_str(), one.first_port, one.ports.as_slice()));

        let mut taken = vec![("first", all(self.first_port, &self.ports))];
        for (name, first, ports) in second.chain(extra) {
            if ports.is_empty() && first.checked_add(count - 1).is_none() {
                return out_of_range(name, first);
            }

            let ports = all(first, ports);
            let overlaps = |(_, other): &&(&str, Vec<u16>)| {
                ports.iter().any(|port| *port != 0 && other.contains(port))
            };
            if let Some((others, other)) = taken.iter().find(overlaps) {
                return Err(format!(
                    "{name} ports from {first} on are among the {others} ones, from {} on",
                    other[0]
                ));
            }
            taken.push((name, ports));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_be_started_is_refused() {
        let options = ClusterOptions::default();
        let second =
            |first_port| Some(ExtraAdvertisedListener { host: "lab".to_owned(), first_port });
        assert_eq!(options.validate(), Ok(()));
        for wrong in [
            ClusterOptions { brokers: 0, ..options.clone() },
            ClusterOptions { brokers: 10, ..options.clone() },
            ClusterOptions { controllers: Some(0), ..options.clone() },
            ClusterOptions { controllers: Some(4), ..options.clone() },
            ClusterOptions { log_dirs: Some(0), ..options.clone() },
            ClusterOptions { log_dirs: Some(9), ..options.clone() },
            ClusterOptions { first_port: 65_534, ..options.clone() },
            ClusterOptions { advertised_listener: second(0), ..options.clone() },
            ClusterOptions { advertised_listener: second(9_094), ..options.clone() },
            ClusterOptions { advertised_listener: second(65_534), ..options.clone() },
            ClusterOptions { speed: SpeedFactor { permille: 99 }, ..options.clone() },
            ClusterOptions { memory_limit: Some(ByteSize(1 << 30)), ..options.clone() },
        ] {
            assert!(wrong.validate().is_err(), "{wrong:?}");
        }
        assert_eq!(ClusterOptions { first_port: 65_533, ..options.clone() }.validate(), Ok(()));
        assert_eq!(
            ClusterOptions { advertised_listener: second(9_095), ..options.clone() }.validate(),
            Ok(())
        );
        assert_eq!(
            (options.voter_count(), ClusterOptions { brokers: 2, ..options }.voter_count()),
            (3, 1)
        );
    }

    #[test]
    fn a_secured_cluster_warns_of_an_open_plain_listener_until_that_is_on_loopback() {
        let everywhere = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
        let advertise = Some("lab".to_owned());
        let mut options =
            ClusterOptions { listen: everywhere, advertise, ..ClusterOptions::default() };
        assert!(
            options.exposed_plaintext_warning().is_none()
                && options.keep_plaintext_on_loopback().is_err()
        );
        options.listeners.push(ExtraListenerOptions::sasl_ssl(None, 9_092));
        assert!(
            options
                .exposed_plaintext_warning()
                .is_some_and(|warning| warning.contains("--plaintext-loopback"))
        );
        assert_eq!(
            (options.keep_plaintext_on_loopback(), options.exposed_plaintext_warning()),
            (Ok(()), None)
        );
        assert_eq!(
            (options.listen.is_loopback(), options.advertised_host().as_str()),
            (true, "127.0.0.1")
        );
        assert_eq!(
            (options.listeners[0].listen, options.listeners[0].host.as_deref()),
            (Some(everywhere), Some("lab"))
        );
    }

    #[test]
    fn the_advertised_host_is_reachable() {
        let options = ClusterOptions::default();
        assert_eq!(options.advertised_host(), "127.0.0.1");
        let everywhere = ClusterOptions { listen: IpAddr::V4(Ipv4Addr::UNSPECIFIED), ..options };
        assert_eq!(everywhere.advertised_host(), "localhost");
        assert_eq!(
            ClusterOptions { advertise: Some("lab".to_owned()), ..everywhere }.advertised_host(),
            "lab"
        );
    }
}
