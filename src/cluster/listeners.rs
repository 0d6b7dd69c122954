//! Kafka's settings for listeners in `--set`: `listeners`, `advertised.listeners`, `listener.security.protocol.map`,
//! `ssl.client.auth`, also for one listener, and `sasl.enabled.mechanisms`.
//!
//! All brokers are in one process, so a port is that of broker 1, and the others get the next ones. Brokers exchange
//! messages without sockets, so `inter.broker.listener.name` has no use.
//!
//! Invariants: an unsupported setting is refused, never ignored. One listener is `PLAINTEXT`, because the console uses
//! it.

use super::options::{ClusterOptions, ExtraListenerOptions};
use crate::security::cert_resolver::SslClientAuth;
use kafkarium_command::values::KeyValueArg;
use kafkarium_engine::access::SaslMechanism;
use kafkarium_net::address::BrokerAddress;
use kafkarium_net::client_config::SecurityProtocol;

/// The settings that are read here.
const LISTENERS: &str = "listeners";
const ADVERTISED: &str = "advertised.listeners";
const PROTOCOLS: &str = "listener.security.protocol.map";
const CLIENT_AUTH: &str = "ssl.client.auth";
const MECHANISMS: &str = "sasl.enabled.mechanisms";

/// One listener of a list: `NAME://HOST:PORT`.
struct ListenerSpec {
    name: String,
    /// Empty: all addresses, or the default one.
    host: String,
    port: u16,
}

fn parse_listeners(setting: &str, text: &str) -> Result<Vec<ListenerSpec>, String> {
    let read = |one: &str| {
        let wrong = || format!("--set {setting}: `{one}` is not a listener: write NAME://HOST:PORT, as SSL://:9093");
        let (name, authority) = one.split_once("://").ok_or_else(wrong)?;
        let is_anywhere = authority.starts_with(':');
        let full = if is_anywhere { format!("any{authority}") } else { authority.to_owned() };
        let address: BrokerAddress = full.parse().map_err(|_| wrong())?;
        let host = if is_anywhere { String::new() } else { address.host };
        Ok(ListenerSpec { name: name.to_ascii_uppercase(), host, port: address.port })
    };
    text.split(',').map(str::trim).filter(|one| !one.is_empty()).map(read).collect()
}

/// The protocol of a listener, from the map or its name.
fn listener_protocol(name: &str, map: Option<&str>) -> Result<SecurityProtocol, String> {
    let pairs = map.unwrap_or_default().split(',').filter_map(|pair| pair.trim().split_once(':'));
    let mapped = pairs.into_iter().find(|(listener, _)| listener.trim().eq_ignore_ascii_case(name));
    let (setting, protocol_name) = mapped.map_or((LISTENERS, name), |(_, protocol)| (PROTOCOLS, protocol));
    protocol_name.parse().map_err(|error| match mapped {
        Some(_) => format!("--set {setting}: {error}"),
        None => format!("--set {setting}: what is {name}? Say it with --set {PROTOCOLS}={name}:SASL_SSL"),
    })
}

fn parse_mechanisms(text: &str) -> Result<Vec<SaslMechanism>, String> {
    let names = text.split(',').map(str::trim).filter(|name| !name.is_empty());
    names.map(|name| name.parse().map_err(|error| format!("--set {MECHANISMS}: {error}"))).collect()
}

/// The last value of each of these settings, taken out of the others.
fn take_setting(settings: &mut Vec<KeyValueArg>, name: &str) -> Option<String> {
    let found = settings.iter().rev().find(|setting| setting.key == name).map(|setting| setting.value.clone());
    settings.retain(|setting| setting.key != name);
    found
}

/// The options with the listeners of their settings.
///
/// # Errors
/// What is wrong with a setting, or not supported.
pub fn apply_listener_configs(mut options: ClusterOptions) -> Result<ClusterOptions, String> {
    let settings = &mut options.settings;
    let (map, advertised) = (take_setting(settings, PROTOCOLS), take_setting(settings, ADVERTISED));
    let enabled = take_setting(settings, MECHANISMS).map(|enabled| parse_mechanisms(&enabled)).transpose()?;
    for listener in &mut options.listeners {
        listener.mechanisms = enabled.clone().unwrap_or_else(|| listener.mechanisms.clone());
    }
    let Some(configured) = take_setting(settings, LISTENERS) else {
        return match (advertised, map) {
            (None, None) => apply_ssl_client_auth(options),
            _ => Err(format!("--set {ADVERTISED} and {PROTOCOLS} are about listeners: --set {LISTENERS} names them")),
        };
    };
    let advertised = parse_listeners(ADVERTISED, advertised.as_deref().unwrap_or_default())?;
    let mut is_plain_known = false;
    for ListenerSpec { name, host, port } in parse_listeners(LISTENERS, &configured)? {
        if !(host.is_empty() || host == options.listen.to_string()) {
            return Err(format!("--set {LISTENERS}: {name} on {host}: all listen where --listen says"));
        }
        let public = advertised.iter().find(|one| one.name == name);
        if public.is_some_and(|public| public.port != port) {
            return Err(format!(
                "--set {ADVERTISED}: {name} advertises its own port, {port}, and cannot advertise a forwarded one"
            ));
        }
        let host = public.map(|public| public.host.clone()).filter(|host| !host.is_empty());
        let protocol = listener_protocol(&name, map.as_deref())?;
        if protocol == SecurityProtocol::Plaintext && !is_plain_known {
            is_plain_known = true;
            options.first_port = port;
            options.advertise = host.or(options.advertise);
            continue;
        }
        let default = ExtraListenerOptions::sasl_ssl(Some(port), port);
        let mechanisms = enabled.clone().unwrap_or(default.mechanisms);
        options.listeners.push(ExtraListenerOptions { name, protocol, host, first_port: port, mechanisms, ..default });
    }
    if !is_plain_known {
        return Err(format!("--set {LISTENERS}: one of them has to speak PLAINTEXT, since the console comes by it"));
    }
    apply_ssl_client_auth(options)
}

/// Applies `ssl.client.auth` to `SSL` listeners. `SASL_SSL` takes it only with the listener's prefix (KIP-684).
fn apply_ssl_client_auth(mut options: ClusterOptions) -> Result<ClusterOptions, String> {
    let mut read = |key: &str| {
        let invalid = || format!("--set {key}: write none, requested or required");
        take_setting(&mut options.settings, key).map(|word| SslClientAuth::parse(&word).ok_or_else(invalid)).transpose()
    };
    let general = read(CLIENT_AUTH)?;
    for listener in options.listeners.iter_mut().filter(|listener| listener.protocol.uses_tls()) {
        let own = read(&format!("listener.name.{}.{CLIENT_AUTH}", listener.name.to_ascii_lowercase()))?;
        listener.client_auth =
            own.or(general.filter(|_| listener.protocol == SecurityProtocol::Ssl)).unwrap_or_default();
    }
    Ok(options)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apply_settings(settings: &[&str]) -> Result<ClusterOptions, String> {
        let settings = settings.iter().map(|setting| setting.parse().expect("KEY=VALUE")).collect();
        apply_listener_configs(ClusterOptions { settings, ..ClusterOptions::default() })
    }

    #[test]
    fn listeners_are_read_as_kafka_writes_them() {
        let options = apply_settings(&[
            "listeners=INTERNAL://:19092,CLIENTS://127.0.0.1:19192,SSL://:19292",
            "listener.security.protocol.map=INTERNAL:PLAINTEXT,CLIENTS:SASL_SSL",
            "advertised.listeners=CLIENTS://lab.example:19192",
            "ssl.client.auth=required",
            "sasl.enabled.mechanisms=SCRAM-SHA-256",
            "num.partitions=6",
        ])
        .expect("fine");
        assert_eq!((options.first_port, options.settings.len()), (19_092, 1));
        let listeners: Vec<_> =
            options.listeners.iter().map(|one| (one.name.as_str(), one.protocol, one.first_port)).collect();
        assert_eq!(listeners, [("CLIENTS", SecurityProtocol::SaslSsl, 19_192), ("SSL", SecurityProtocol::Ssl, 19_292)]);
        let clients = &options.listeners[0];
        assert_eq!(clients.host.as_deref(), Some("lab.example"));
        assert_eq!(
            (clients.client_auth, clients.mechanisms.as_slice()),
            (SslClientAuth::None, &[SaslMechanism::ScramSha256][..])
        );
        assert_eq!(options.listeners[1].client_auth, SslClientAuth::Required);
        assert_eq!(apply_settings(&["num.partitions=6"]).map(|options| options.listeners), Ok(Vec::new()));
    }

    #[test]
    fn client_auth_with_the_prefix_of_a_listener_overrides_the_general_setting() {
        let options = apply_settings(&[
            "listeners=PLAINTEXT://:19092,SASL_SSL://:19192,SSL://:19292",
            "ssl.client.auth=requested",
            "listener.name.sasl_ssl.ssl.client.auth=required",
            "listener.name.ssl.ssl.client.auth=none",
        ])
        .expect("fine");
        let client_auth: Vec<_> = options.listeners.iter().map(|listener| listener.client_auth).collect();
        assert_eq!((client_auth, options.settings), (vec![SslClientAuth::Required, SslClientAuth::None], Vec::new()));
    }

    #[test]
    fn unsupported_settings_are_rejected_with_the_reason() {
        for (settings, reason) in [
            (&["listeners=SSL://:9093"][..], "has to speak PLAINTEXT"),
            (&["listeners=PLAINTEXT://:9092,OUTSIDE://:9093"], "what is OUTSIDE?"),
            (&["listeners=9092"], "write NAME://HOST:PORT"),
            (&["listeners=PLAINTEXT://10.0.0.1:9092"], "where --listen says"),
            (&["listeners=PLAINTEXT://:9092", "advertised.listeners=PLAINTEXT://lab:1"], "its own port"),
            (&["ssl.client.auth=perhaps"], "none, requested or required"),
            (&["sasl.enabled.mechanisms=GSSAPI"], "GSSAPI"),
            (&["advertised.listeners=PLAINTEXT://lab:9092"], "--set listeners names them"),
        ] {
            let refused = apply_settings(settings).expect_err(reason);
            assert!(refused.contains(reason), "{refused}");
        }
    }
}
