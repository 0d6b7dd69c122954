//! `--http` starts the HTTP API of a cluster, `--schema-registry` its schema registry.
//!
//! Invariants: the address is bound before anything else starts, so a port in use is reported at
//! once. An address that other machines can reach needs a token. The token is never printed.
//!
//! Not here: the responses (`http`).

use super::ports;
use crate::cli::common::output;
use crate::cli::exit::{CliError, ExitStatus};
use clap::Args;
use kafkarium_base::format::format_counted_noun;
use kafkarium_client::secret::Secret;
use kafkarium_http::HttpServer;
use kafkarium_live::{BoundPort, HttpsConfig, LiveCluster};
use kafkarium_net::config::SchemaRegistryClientConfig;
use kafkarium_schemas::registry::SchemaRegistry;
use kafkarium_view::cluster_api::ClusterApi;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

/// The port of kafka_exporter, whose metrics are included.
const DEFAULT_PORT: u16 = 9308;
/// A token with fewer characters gets a warning if other machines can reach the server.
const TOKEN_LENGTH_MIN: usize = 16;
/// The port of Confluent's schema registry.
const REGISTRY_PORT: u16 = 8081;

/// The options that start the HTTP servers.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "HTTP")]
pub(crate) struct HttpArgs {
    /// Serve the HTTP API: commands, state, events and metrics for Prometheus [default address:
    /// localhost:9308; port 0 takes a free port; https://ADDRESS with --secure]
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "", value_parser = parse_http_address)]
    http: Option<ListenAddress>,
    /// The bearer token that HTTP clients have to send; required if the address is not a loopback
    /// address
    #[arg(long, value_name = "TOKEN", env = "KAFKARIUM_HTTP_TOKEN", hide_env_values = true)]
    http_token: Option<Secret>,
}

/// A schema registry beside a cluster that is hosted.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "HTTP")]
pub(crate) struct RegistryServerArgs {
    /// Serve a schema registry for Confluent's serializers; --http-token applies to it too [default
    /// address: localhost:8081; port 0 takes a free port; https://ADDRESS with --secure]
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "", value_parser = parse_registry_address)]
    schema_registry: Option<ListenAddress>,
}

/// Where to listen, and how.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ListenAddress {
    address: SocketAddr,
    /// Whether the host is `localhost` or left out, which means `::1` too.
    is_localhost: bool,
    /// Whether the address began with `https://`.
    is_https: bool,
}

impl ListenAddress {
    fn parse(text: &str, default_port: u16) -> Result<ListenAddress, String> {
        let (is_https, rest) = match text.split_once("://") {
            Some(("https", rest)) => (true, rest),
            Some(("http", rest)) => (false, rest),
            _ => (false, text),
        };
        let (host, port) = parse_host_and_port(rest.trim_end_matches('/'), default_port)?;
        let ip = match host {
            ListenHost::Localhost => Ipv4Addr::LOCALHOST.into(),
            ListenHost::Address(ip) => ip,
        };
        Ok(ListenAddress {
            address: SocketAddr::new(ip, port),
            is_localhost: host == ListenHost::Localhost,
            is_https,
        })
    }
}

/// The host in the value of an option.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ListenHost {
    Localhost,
    Address(IpAddr),
}

fn parse_http_address(text: &str) -> Result<ListenAddress, String> {
    ListenAddress::parse(text, DEFAULT_PORT)
}

fn parse_registry_address(text: &str) -> Result<ListenAddress, String> {
    ListenAddress::parse(text, REGISTRY_PORT)
}

/// Parses `HOST:PORT`, a port alone, or a host alone, which gets `default_port`.
fn parse_host_and_port(text: &str, default_port: u16) -> Result<(ListenHost, u16), String> {
    if let Ok(port) = text.parse() {
        return Ok((ListenHost::Localhost, port));
    }
    if let Some(host) = parse_host(text) {
        return Ok((host, default_port));
    }
    if let Some((host, port)) = text.rsplit_once(':')
        && let Some(host) = parse_host(host)
        && let Ok(port) = port.parse()
    {
        return Ok((host, port));
    }

    Err(format!(
        "write an address of this machine, as 127.0.0.1:{default_port}, or only a port; other \
 arguments have to stand before the option"
    ))
}

/// Parses an IP address, with or without brackets. No host means loopback, and `*` every address.
fn parse_host(text: &str) -> Option<ListenHost> {
    let host = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
    match host {
        "" | "localhost" => Some(ListenHost::Localhost),
        "*" => Some(ListenHost::Address(Ipv4Addr::UNSPECIFIED.into())),
        address => address.parse().ok().map(ListenHost::Address),
    }
}

/// Fails if an address other than loopback has no token.
fn require_token_unless_loopback(
    address: SocketAddr,
    token: Option<&Secret>,
) -> Result<(), CliError> {
    if token.is_some() || address.ip().is_loopback() {
        return Ok(());
    }
    let reason =
        format!("other machines reach {address}: give a --http-token, or listen on 127.0.0.1");
    Err(CliError::usage(reason))
}

/// A warning if a token is short enough to be guessed.
fn short_token_warning(token: &Secret) -> Option<String> {
    let length = token.reveal().chars().count();
    if length >= TOKEN_LENGTH_MIN {
        return None;
    }

    let length = format_counted_noun(length, "character");
    Some(format!(
        "The HTTP token has {length}, and a client that guesses it controls the cluster: use \
 {TOKEN_LENGTH_MIN} or more, as `openssl rand -hex 16` prints"
    ))
}

/// A bound HTTP socket that does not serve yet.
pub(crate) struct HttpListener {
    port: BoundPort,
    token: Option<Secret>,
    is_https: bool,
}

impl HttpArgs {
    /// Whether the option is used.
    pub(crate) fn is_enabled(&self) -> bool {
        self.http.is_some()
    }

    /// Binds the address of `--http`. Returns `None` without that option.
    ///
    /// # Errors
    /// If it is in use, is none of this machine's, or needs a token.
    pub(crate) fn bind(&self) -> Result<Option<HttpListener>, CliError> {
        self.http.map(|address| self.bind_listener(address, "--http")).transpose()
    }

    /// The token of all servers, if they have one.
    pub(crate) fn token(&self) -> Option<Secret> {
        self.http_token.clone().filter(|token| !token.reveal().is_empty())
    }

    /// Binds the address of an option; all servers share the token.
    fn bind_listener(
        &self,
        address: ListenAddress,
        option: &str,
    ) -> Result<HttpListener, CliError> {
        let ListenAddress { address, is_localhost, is_https } = address;
        let token = self.token();
        require_token_unless_loopback(address, token.as_ref())?;
        if !address.ip().is_loopback()
            && let Some(warning) = token.as_ref().and_then(short_token_warning)
        {
            output::print_notice(&warning);
        }

        match BoundPort::listen(address, is_localhost) {
            Ok(port) => Ok(HttpListener { port, token, is_https }),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                let owner = ports::describe_listening_process(address.port())
                    .map(|process| format!(" by {process}"))
                    .unwrap_or_default();
                let free = SocketAddr::new(address.ip(), 0);
                let reason = format!(
                    "port {} is in use{owner}; `{option} {free}` takes a free one",
                    address.port()
                );
                Err(CliError::new(ExitStatus::PortInUse, reason))
            }
            Err(error) => {
                Err(CliError::new(ExitStatus::Io, format!("{option} {address}: {error}")))
            }
        }
    }
}

impl RegistryServerArgs {
    /// Whether the option is used.
    pub(crate) fn is_enabled(&self) -> bool {
        self.schema_registry.is_some()
    }

    /// Binds the address of the option, or else the port of a compose file. Returns `None` without
    /// either.
    ///
    /// # Errors
    /// If it is in use, is none of this machine's, or needs a token.
    pub(crate) fn bind(
        &self,
        http: &HttpArgs,
        imported_port: Option<u16>,
    ) -> Result<Option<HttpListener>, CliError> {
        let imported = imported_port.map(|port| ListenAddress {
            address: (Ipv4Addr::LOCALHOST, port).into(),
            is_localhost: true,
            is_https: false,
        });
        self.schema_registry
            .or(imported)
            .map(|address| http.bind_listener(address, "--schema-registry"))
            .transpose()
    }
}

impl HttpListener {
    /// The warning that another program has its port on `::1`, if one has.
    pub(crate) fn warning(&self) -> Option<String> {
        self.port.warning()
    }

    /// Serves a cluster without a CA: a simulated or an attached one.
    ///
    /// # Errors
    /// If the address begins with `https://`, or the operating system gives no thread.
    pub(crate) fn serve_without_tls(
        self,
        api: Arc<dyn ClusterApi>,
    ) -> Result<HttpServer, CliError> {
        self.resolve_tls_config(None)?;
        if let Some(warning) = self.warning() {
            output::print_warning(&warning);
        }
        HttpServer::start(self.port.into_listeners(), None, self.token.as_ref(), api)
            .map_err(CliError::from)
    }

    /// Serves a live cluster.
    ///
    /// # Errors
    /// If the address begins with `https://` and the cluster has no CA, or the operating system
    /// gives no thread.
    pub(crate) fn serve_live_cluster(self, cluster: &LiveCluster) -> Result<HttpServer, CliError> {
        let tls = self.resolve_tls_config(Some(cluster))?.map(|https| https.config);
        HttpServer::start(
            self.port.into_listeners(),
            tls,
            self.token.as_ref(),
            cluster.api_with_recording(),
        )
        .map_err(CliError::from)
    }

    /// TLS, if the address asks for it.
    fn resolve_tls_config(
        &self,
        cluster: Option<&LiveCluster>,
    ) -> Result<Option<HttpsConfig>, CliError> {
        if !self.is_https {
            return Ok(None);
        }
        let https = cluster.and_then(LiveCluster::https_config);
        let reason = "https:// needs a certificate, which a cluster with --secure has";
        https.map(Some).ok_or_else(|| CliError::usage(reason))
    }

    /// Serves a cluster's schema registry.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub(crate) fn serve_registry(
        self,
        cluster: &LiveCluster,
    ) -> Result<(HttpServer, Arc<SchemaRegistry>), CliError> {
        let registry = cluster.open_schema_registry()?;
        let https = self.resolve_tls_config(Some(cluster))?;
        let (tls, trusted_cas) = https.map(|https| (https.config, vec![https.trusted])).unzip();
        let server = HttpServer::start_registry(
            self.port.into_listeners(),
            tls,
            self.token.as_ref(),
            Arc::clone(&registry),
        )?;
        let authorization = self.token.as_ref().map(SchemaRegistryClientConfig::bearer_auth_header);
        let config = SchemaRegistryClientConfig { url: server.url(), authorization, trusted_cas };
        cluster.use_schema_registry(config).map_err(CliError::internal)?;
        Ok((server, registry))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn an_address_is_a_host_a_port_or_both() {
        for (text, expected) in [
            ("", "127.0.0.1:9308"),
            ("0", "127.0.0.1:0"),
            (":8080", "127.0.0.1:8080"),
            ("localhost:8080", "127.0.0.1:8080"),
            ("127.0.0.1:8080", "127.0.0.1:8080"),
            ("0.0.0.0", "0.0.0.0:9308"),
            ("*:1", "0.0.0.0:1"),
            ("::1", "[::1]:9308"),
            ("[::1]", "[::1]:9308"),
            ("[::1]:80", "[::1]:80"),
        ] {
            assert_eq!(
                parse_http_address(text).expect(text),
                ListenAddress {
                    address: expected.parse().expect(expected),
                    is_localhost: ["", "0", ":8080", "localhost:8080"].contains(&text),
                    is_https: false
                }
            );
        }
        let read = |text: &str| {
            parse_registry_address(text)
                .map(|address| (address.address.to_string(), address.is_https))
        };
        assert_eq!(read(""), Ok(("127.0.0.1:8081".to_owned(), false)));
        assert_eq!(read("https://"), Ok(("127.0.0.1:8081".to_owned(), true)));
        assert_eq!(read("https://localhost:0/"), Ok(("127.0.0.1:0".to_owned(), true)));
        for text in ["leader-failover", "example.org:80", "127.0.0.1:99999", "ftp://127.0.0.1:80"] {
            assert!(parse_http_address(text).is_err(), "{text}");
        }
    }

    #[test]
    fn other_machines_need_a_token_that_is_shown_nowhere() {
        let everywhere = SocketAddr::from(([0, 0, 0, 0], 9308));
        let token = Secret::from("hunter2");
        assert_matches!(
            require_token_unless_loopback(everywhere, None),
            Err(CliError { status: ExitStatus::Usage, .. })
        );
        assert_eq!(require_token_unless_loopback(everywhere, Some(&token)), Ok(()));
        assert_eq!(require_token_unless_loopback(([127, 0, 0, 1], 9308).into(), None), Ok(()));
        let args = HttpArgs {
            http: Some(ListenAddress { address: everywhere, is_localhost: false, is_https: false }),
            http_token: Some(token),
        };
        assert!(!format!("{args:?}").contains("hunter2"));
        assert!(
            short_token_warning(&Secret::from("x"))
                .is_some_and(|warning| warning.starts_with("The HTTP token has 1 character,"))
        );
        assert_eq!(short_token_warning(&Secret::from("0123456789abcdef")), None);
    }
}
