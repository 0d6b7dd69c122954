//! Kafka's settings for listeners: their addresses and protocols, and their settings for TLS and
//! SASL.
//!
//! A port is that of broker 1, and the others get the next free ones, unless the ports of all nodes
//! are known. Brokers and controllers exchange messages without sockets, so the controller's
//! listener gets no port.
//!
//! Invariant: the cluster has a `PLAINTEXT` listener whose advertised address this process reaches,
//! because the console uses it. If the settings have none, it is an internal one on loopback.

use super::nodes::PublishedListener;
use super::settings::{BrokerSetting, BrokerSettings, SettingOrigin};
use super::{logins, unsupported_reason};
use crate::options::{ClusterOptions, ExtraListenerOptions};
use crate::security::cert_resolver::{ListenerStores, SslClientAuth};
use kafkarium_base::config_table::split_list;
use kafkarium_engine::access::SaslMechanism;
use kafkarium_net::address::BrokerAddress;
use kafkarium_net::client_config::{ClientProperties, SecurityProtocol};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, ToSocketAddrs};

pub(super) const LISTENERS: &str = "listeners";
pub(super) const ADVERTISED: &str = "advertised.listeners";
pub(super) const PROTOCOLS: &str = "listener.security.protocol.map";
pub(super) const CONTROLLER_NAMES: &str = "controller.listener.names";
const CLIENT_AUTH: &str = "ssl.client.auth";
const MECHANISMS: &str = "sasl.enabled.mechanisms";
/// The prefix of the settings for one listener (KIP-103), which continues with its name.
const LISTENER_PREFIX: &str = "listener.name.";

/// The prefixes of the settings that describe a key store or a trust store.
const STORE_PREFIXES: [&str; 4] =
    ["ssl.certificate.", "ssl.key.", "ssl.keystore.", "ssl.truststore."];
/// The prefixes of the settings that Kafka has for each listener, and the brokers here for all
/// listeners.
const SHARED_PREFIXES: [&str; 3] =
    ["connections.max.reauth.ms", "sasl.oauthbearer.", "ssl.principal.mapping.rules"];
/// The prefixes of the settings for one SASL mechanism, after [`normalize`].
const MECHANISM_PREFIXES: [&str; 5] =
    ["plain.", "scram.sha.256.", "scram.sha.512.", "oauthbearer.", "gssapi."];

/// One listener of a list: `NAME://HOST:PORT`.
#[derive(Clone)]
struct ListenerSpec {
    name: String,
    /// Empty: the default.
    host: String,
    port: u16,
}

/// The settings for TLS and SASL of all listeners or of one, by their keys without a prefix.
type SecuritySettings = BTreeMap<String, BrokerSetting>;

/// Applies all settings about listeners.
pub(super) fn apply(options: &mut ClusterOptions, settings: &mut BrokerSettings) {
    let has_all_nodes = settings.nodes.is_some();
    let is_imported = settings.has_imported_listeners() || has_all_nodes;

    // The controller's listeners get no port, and nor do those that are not published.
    let controllers = settings.take(CONTROLLER_NAMES).map(|names| names.value.to_ascii_uppercase());
    let mut portless: Vec<&str> = split_list(controllers.as_deref().unwrap_or_default()).collect();
    let declared = settings.listener_names();
    let configured = match settings.nodes.take() {
        Some(nodes) => {
            let is_published =
                |name: &&str| nodes.listeners.iter().any(|listener| listener.name == *name);
            portless.extend(declared.iter().map(String::as_str).filter(|name| !is_published(name)));
            Some(configure_published(nodes.listeners, options, settings))
        }
        None => parse_configured(options, settings, &portless),
    };

    let has_own_listeners = configured.is_some();
    let first_own = options.listeners.len();
    options.listeners.extend(configured.into_iter().flatten());
    apply_security(options, settings, &portless);

    if has_own_listeners {
        if is_imported && !has_all_nodes {
            // The image's command has it, and its ports would collide with those of the settings.
            options.advertised_listener = None;
        }
        choose_plain_listener(options, first_own, is_imported);
        options.has_configured_listeners = true;
        options.describes_listeners = is_imported || options.is_plain_listener_internal;
    }
}

/// The listeners of a cluster whose ports on this machine are known.
fn configure_published(
    published: Vec<PublishedListener>,
    options: &ClusterOptions,
    settings: &mut BrokerSettings,
) -> Vec<ExtraListenerOptions> {
    let listeners = settings.take(LISTENERS);
    let advertised = settings.take(ADVERTISED);
    let protocols = settings.take(PROTOCOLS);

    for list in [&listeners, &advertised].into_iter().flatten().filter(|list| !list.is_imported()) {
        let reason = match options.project {
            Some(_) => {
                "the compose file decides the ports: set its variable, as in --set \
                 KAFKA_LISTENERS=…"
            }
            None => "the files of --config decide the ports: change it there",
        };
        settings.refuse(list, reason);
    }

    let map = protocols.as_ref().map(|map| map.value.as_str());
    let specs = match &listeners {
        Some(list) if settings.is_from_set(list) => {
            parse_listeners(&list.value).unwrap_or_default()
        }
        _ => Vec::new(),
    };
    let mut configured = Vec::new();
    for PublishedListener { name, host, ports } in published {
        let protocol = match listener_protocol(&name, map) {
            Ok(protocol) => protocol,
            Err(reason) => {
                settings.refuse_at(PROTOCOLS, reason);
                continue;
            }
        };

        let host = Some(options.advertise.clone().unwrap_or(host));
        let defaults = ExtraListenerOptions::sasl_ssl(ports.first().copied(), 0);
        // The address is that of `--listen`, which a host that means loopback does not ask for.
        let is_beyond_loopback = |spec: &ListenerSpec| {
            !["", "localhost"].contains(&spec.host.as_str())
                && !spec.host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
        };
        configured.push(ExtraListenerOptions {
            has_named_host: specs.iter().any(|spec| spec.name == name && is_beyond_loopback(spec)),
            name,
            protocol,
            host,
            ports,
            listen: Some(options.listen),
            ..defaults
        });
    }
    configured
}

/// The listeners for clients. `None`: the settings name none, or they are invalid.
fn parse_configured(
    options: &ClusterOptions,
    settings: &mut BrokerSettings,
    controllers: &[&str],
) -> Option<Vec<ExtraListenerOptions>> {
    let listeners = settings.take(LISTENERS);
    let advertised = settings.take(ADVERTISED);
    let protocols = settings.take(PROTOCOLS);
    let origin = listeners.as_ref().or(advertised.as_ref())?;

    // Both lists are parsed before either ends this, so that one error has all refusals.
    let own = match &listeners {
        Some(list) => parse_client_listeners(list, controllers, settings),
        None => Some(vec![ListenerSpec {
            name: "PLAINTEXT".to_owned(),
            host: String::new(),
            port: options.first_port,
        }]),
    };
    let public = match &advertised {
        Some(list) => parse_client_listeners(list, controllers, settings),
        None => Some(Vec::new()),
    };
    let own = own?;
    let public = public?;

    if let Some(list) = &advertised
        && let Some(unknown) = public.iter().find(|one| !is_named(&own, &one.name))
    {
        settings
            .refuse(list, format!("there is no listener {}: add it to {LISTENERS}", unknown.name));
    }

    let is_from_set = listeners.as_ref().is_some_and(|list| settings.is_from_set(list));
    let mut configured = Vec::new();
    for spec in &own {
        let public = public.iter().find(|one| one.name == spec.name);
        let protocol =
            listener_protocol(&spec.name, protocols.as_ref().map(|map| map.value.as_str()));
        let protocol = settings.ok_or_refuse(protocols.as_ref().unwrap_or(origin), protocol);
        let listen = settings.ok_or_refuse(origin, listen_address(spec, options.listen));
        let (Some(protocol), Some(listen)) = (protocol, listen) else { continue };

        let is_imported = advertised.as_ref().is_some_and(BrokerSetting::is_imported);
        configured.push(ExtraListenerOptions {
            name: spec.name.clone(),
            protocol,
            listen: Some(listen),
            has_named_host: is_from_set && !spec.host.is_empty(),
            host: Some(advertised_host(spec, public, listen, is_imported, options)),
            advertised_port: public.map(|public| public.port).filter(|port| *port != spec.port),
            ..ExtraListenerOptions::sasl_ssl(Some(spec.port), spec.port)
        });
    }

    if let Err(reason) = interleave_ports(&mut configured, options.brokers) {
        settings.refuse(origin, reason);
    }
    (!configured.is_empty()).then_some(configured)
}

/// The listeners of a list, except for the `controllers`. `None`: the list is refused.
fn parse_client_listeners(
    list: &BrokerSetting,
    controllers: &[&str],
    settings: &mut BrokerSettings,
) -> Option<Vec<ListenerSpec>> {
    let mut specs = settings.ok_or_refuse(list, parse_listeners(&list.value))?;
    specs.retain(|spec| !controllers.contains(&spec.name.as_str()));
    Some(specs)
}

fn is_named(listeners: &[ListenerSpec], name: &str) -> bool {
    listeners.iter().any(|listener| listener.name == name)
}

fn parse_listeners(text: &str) -> Result<Vec<ListenerSpec>, String> {
    let mut listeners = Vec::new();
    for one in split_list(text) {
        let wrong = || format!("`{one}` is not a listener: write NAME://HOST:PORT, as SSL://:9093");
        let (name, authority) = one.split_once("://").ok_or_else(wrong)?;
        let is_anywhere = authority.starts_with(':');
        let full = if is_anywhere { format!("any{authority}") } else { authority.to_owned() };
        let address: BrokerAddress = full.parse().map_err(|_| wrong())?;
        let name = name.to_ascii_uppercase();
        let host = if is_anywhere { String::new() } else { address.host };
        listeners.push(ListenerSpec { name, host, port: address.port });
    }
    Ok(listeners)
}

/// The protocol of a listener, from the map or its name.
pub(super) fn listener_protocol(name: &str, map: Option<&str>) -> Result<SecurityProtocol, String> {
    let mut pairs = split_list(map.unwrap_or_default()).filter_map(|pair| pair.split_once(':'));
    match pairs.find(|(listener, _)| listener.trim().eq_ignore_ascii_case(name)) {
        Some((_, protocol)) => protocol.parse(),
        None => name.parse().map_err(|_| {
            format!("the listener {name} has no protocol: add {name}:PLAINTEXT to {PROTOCOLS}")
        }),
    }
}

/// The address that a listener binds. `default` is that of `--listen`.
fn listen_address(spec: &ListenerSpec, default: IpAddr) -> Result<IpAddr, String> {
    let ListenerSpec { name, host, .. } = spec;
    if let Ok(address) = host.parse() {
        return Ok(address);
    }
    if host == "localhost" {
        return Ok(if default.is_loopback() { default } else { Ipv4Addr::LOCALHOST.into() });
    }

    // All addresses include that of the name, which a container may not resolve.
    if host.is_empty() || default.is_unspecified() {
        return Ok(default);
    }

    if let Ok(mut addresses) = (host.as_str(), 0).to_socket_addrs()
        && let Some(address) = addresses.next()
    {
        return Ok(address.ip());
    }
    Err(format!(
        "{name} listens on {host}, which has no address here: write localhost, or use --listen \
         0.0.0.0"
    ))
}

/// The host that a listener's clients receive.
fn advertised_host(
    spec: &ListenerSpec,
    public: Option<&ListenerSpec>,
    listen: IpAddr,
    is_imported: bool,
    options: &ClusterOptions,
) -> String {
    let is_name = !spec.host.is_empty() && spec.host.parse::<IpAddr>().is_err();
    match (public, &options.advertise) {
        (Some(public), _) if !public.host.is_empty() => public.host.clone(),
        // Kafka advertises the name of its machine, which other containers resolve.
        (Some(_), _) if is_imported && listen.is_unspecified() => {
            rustix::system::uname().nodename().to_string_lossy().into_owned()
        }
        (_, Some(host)) => host.clone(),
        _ if is_name => spec.host.clone(),
        _ if listen.is_unspecified() => "localhost".to_owned(),
        _ => listen.to_string(),
    }
}

/// Gives each further broker the next ports that no listener has. Broker 1 keeps its ports, also if
/// they are neighbours.
fn interleave_ports(listeners: &mut [ExtraListenerOptions], brokers: u8) -> Result<(), String> {
    let mut fixed: Vec<_> =
        listeners.iter_mut().filter(|listener| listener.first_port != 0).collect();

    let mut taken = BTreeSet::new();
    for index in 0..brokers {
        for listener in &mut fixed {
            let name = &listener.name;
            let first = listener.first_port;
            let last = if index == 0 { first } else { u16::MAX };
            let port = (first..=last).find(|port| taken.insert(*port));
            listener.ports.push(
                port.ok_or_else(|| format!("{name} finds no port from {first} on: move it"))?,
            );
        }
    }

    // Ports that follow each other need no list.
    for listener in fixed
        .iter_mut()
        .filter(|one| one.ports.array_windows().all(|[port, next]| port + 1 == *next))
    {
        listener.ports.clear();
    }
    Ok(())
}

/// Makes one of the listeners from `first_own` on the cluster's plain listener, or else adds an
/// internal one.
fn choose_plain_listener(options: &mut ClusterOptions, first_own: usize, is_imported: bool) {
    // The name of a container need not resolve where the console runs.
    let is_usable = |listener: &ExtraListenerOptions| {
        !listener.is_secured()
            && listener.advertised_port.is_none()
            && (!is_imported || listener.advertises_loopback())
    };

    // The earlier listeners keep the defaults that the plain listener is about to replace.
    let default_host = options.advertised_host();
    for listener in &mut options.listeners[..first_own] {
        listener.listen.get_or_insert(options.listen);
        listener.host.get_or_insert_with(|| default_host.clone());
    }

    match options.listeners[first_own..].iter().position(is_usable) {
        Some(index) => {
            let plain = options.listeners.remove(first_own + index);
            options.first_port = plain.first_port;
            options.ports = plain.ports;
            options.has_named_plain_host = plain.has_named_host;
            options.advertise = plain.host;
            options.listen = plain.listen.unwrap_or(options.listen);
        }
        None => {
            options.first_port = 0;
            options.advertise = None;
            options.listen = Ipv4Addr::LOCALHOST.into();
            options.is_plain_listener_internal = true;
        }
    }
}

/// A key or a listener's name with dots between its words. Variables have `_` for all three
/// separators.
fn normalize(name: &str) -> String {
    name.to_ascii_lowercase().replace(['_', '-'], ".")
}

/// Applies the settings for TLS and SASL: those for one listener override the general ones.
fn apply_security(options: &mut ClusterOptions, settings: &mut BrokerSettings, portless: &[&str]) {
    logins::apply_general(options, settings);
    let is_general = |key: &str| key == CLIENT_AUTH || key == MECHANISMS || is_store_key(key);
    let general: SecuritySettings = settings
        .take_where(is_general)
        .into_iter()
        .map(|setting| (setting.key.clone(), setting))
        .collect();
    let mut own = take_prefixed(options, settings, portless);

    // Without a listener that uses them, invalid values are refused all the same.
    let general_auth =
        general.get(CLIENT_AUTH).and_then(|setting| parse_client_auth(setting, settings));
    let general_mechanisms =
        general.get(MECHANISMS).and_then(|setting| parse_mechanisms(setting, settings));

    for listener in &mut options.listeners {
        let own = own.remove(&listener.name).unwrap_or_default();
        if listener.protocol.uses_sasl() {
            let mechanisms =
                own.get(MECHANISMS).and_then(|setting| parse_mechanisms(setting, settings));
            if let Some(mechanisms) = mechanisms.or(general_mechanisms.clone()) {
                listener.mechanisms = mechanisms;
            }
        }

        if listener.protocol.uses_tls() {
            // `SASL_SSL` takes it only with the listener's prefix (KIP-684).
            let general_auth =
                if listener.protocol == SecurityProtocol::Ssl { general_auth } else { None };
            let own_auth =
                own.get(CLIENT_AUTH).and_then(|setting| parse_client_auth(setting, settings));
            listener.client_auth = own_auth.or(general_auth).unwrap_or_default();
            listener.stores = load_stores(&listener.name, general.iter().chain(&own), settings);
        }
        ignore_unused(&own, listener.protocol.uses_tls(), listener.protocol.uses_sasl(), settings);
    }

    let any = |uses: fn(SecurityProtocol) -> bool| {
        options.listeners.iter().any(|listener| uses(listener.protocol))
    };
    ignore_unused(
        &general,
        any(SecurityProtocol::uses_tls),
        any(SecurityProtocol::uses_sasl),
        settings,
    );
}

fn is_store_key(key: &str) -> bool {
    STORE_PREFIXES.iter().any(|prefix| key.starts_with(prefix))
}

fn ignore_unused(
    security: &SecuritySettings,
    uses_tls: bool,
    uses_sasl: bool,
    settings: &mut BrokerSettings,
) {
    for (key, setting) in security {
        let is_used = if key == MECHANISMS { uses_sasl } else { uses_tls };
        if !is_used {
            settings.ignore(setting);
        }
    }
}

/// Takes the settings with the prefix of a listener, and returns those for TLS and SASL by the
/// listener's name.
fn take_prefixed(
    options: &mut ClusterOptions,
    settings: &mut BrokerSettings,
    portless: &[&str],
) -> BTreeMap<String, SecuritySettings> {
    let mut names: Vec<String> =
        options.listeners.iter().map(|listener| listener.name.clone()).collect();
    names.extend(portless.iter().map(|name| (*name).to_owned()));
    // The longest name has to match first: `SASL_SSL` before `SASL`.
    names.sort_by_key(|name| std::cmp::Reverse(name.len()));

    let mut own = BTreeMap::<String, SecuritySettings>::new();
    let mut shared = BTreeMap::new();
    for setting in settings.take_where(|key| key.starts_with(LISTENER_PREFIX)) {
        let rest = normalize(&setting.key[LISTENER_PREFIX.len()..]);
        let found = names
            .iter()
            .find_map(|name| Some((name, rest.strip_prefix(&format!("{}.", normalize(name)))?)));
        let Some((name, key)) = found else {
            match setting.origin {
                SettingOrigin::Option => {
                    settings.refuse(&setting, format!("{LISTENERS} has no listener of this name"))
                }
                _ => settings.ignore_because(&setting, "there is no such listener"),
            }
            continue;
        };

        let key =
            MECHANISM_PREFIXES.iter().find_map(|prefix| key.strip_prefix(prefix)).unwrap_or(key);
        if portless.contains(&name.as_str()) {
            settings.note_unneeded(&setting);
        } else if key == CLIENT_AUTH || key == MECHANISMS || is_store_key(key) {
            own.entry(name.clone()).or_default().insert(key.to_owned(), setting);
        } else if key == "sasl.jaas.config" {
            logins::apply_line(&setting, options, settings);
        } else if let Some(reason) = unsupported_reason(key, &setting.value) {
            settings.refuse(&setting, reason);
        } else if !SHARED_PREFIXES.iter().any(|prefix| key.starts_with(prefix)) {
            settings.ignore(&setting);
        } else if let Some(other) = shared.insert(key.to_owned(), setting.value.clone())
            && other != setting.value
        {
            settings.refuse(
                &setting,
                "another listener has another value: this setting applies to all listeners here",
            );
        } else {
            settings.add(BrokerSetting { key: key.to_owned(), ..setting });
        }
    }
    own
}

fn parse_client_auth(
    setting: &BrokerSetting,
    settings: &mut BrokerSettings,
) -> Option<SslClientAuth> {
    let parsed = SslClientAuth::parse(&setting.value);
    if parsed.is_none() {
        settings.refuse(setting, "write none, requested or required");
    }
    parsed
}

fn parse_mechanisms(
    setting: &BrokerSetting,
    settings: &mut BrokerSettings,
) -> Option<Vec<SaslMechanism>> {
    let parsed: Result<Vec<SaslMechanism>, _> =
        split_list(&setting.value).map(str::parse).collect();
    settings.ok_or_refuse(setting, parsed)
}

/// Reads the key store and the trust store of a listener. Of settings with the same key the last
/// one counts.
fn load_stores<'a>(
    listener: &str,
    security: impl Iterator<Item = (&'a String, &'a BrokerSetting)>,
    settings: &mut BrokerSettings,
) -> ListenerStores {
    let values = security
        .filter(|(key, _)| is_store_key(key))
        .map(|(key, setting)| (key.as_str(), setting.value.as_str()));
    let properties = ClientProperties::from_values(
        format!("the listener {listener}"),
        settings.folder.clone(),
        values,
    );
    ListenerStores::load(&properties).unwrap_or_else(|reason| {
        let (location, reason) = reason.split_once(": ").unwrap_or((listener, &reason));
        settings.refuse_at(location, reason);
        ListenerStores::default()
    })
}
