//! `clusters test`: tests the connection to a cluster step by step.
//!
//! The steps are name, port, TLS, login, version and rights, then every broker at its advertised
//! address, because clients connect there after the first response. A wrong advertised address is
//! the most common error.
//!
//! Invariants: nothing changes. A refused login is not repeated. No output contains a secret.
//!
//! Not here: the output format.

use super::address::BrokerAddress;
use super::config::ConnectionConfig;
use super::connection::{
    ClientSocketStream, ConnectError, ConnectionActivityTracker, ConnectionCloseReason,
    ConnectionSetupStep, connect_tcp, prefetch_token, resolve_broker_address,
};
use super::tcp_transport::TcpTransport;
use kafka_protocol::messages::ApiVersionsResponse;
use kafka_protocol::messages::{ApiVersionsRequest, DescribeClusterRequest};
use kafka_protocol::protocol::StrBytes;
use kafkarium_admin::Transport;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use serde::Serialize;
use std::io;
use tokio::time::Instant;

/// The result of one step of `clusters test`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ConnectionCheckStep {
    pub step: &'static str,
    /// The broker of this step; `None`: the cluster.
    pub broker: Option<String>,
    /// Whether the step succeeded.
    pub ok: bool,
    /// The result, or what failed and why.
    pub text: String,
}

/// The first release with each level of `metadata.version` (`MetadataVersion`).
const RELEASES: [(i16, &str); 14] = [
    (1, "3.0"),
    (2, "3.1"),
    (3, "3.2"),
    (4, "3.3"),
    (8, "3.4"),
    (9, "3.5"),
    (12, "3.6"),
    (15, "3.7"),
    (20, "3.8"),
    (21, "3.9"),
    (22, "4.0"),
    (26, "4.1"),
    (28, "4.2"),
    (30, "4.3"),
];
/// The first level of the newest release that is known here.
const NEWEST_RELEASE: (i16, &str) = (31, "4.4 or newer");

/// The operations that a cluster may allow (`AclOperation`), by their bits.
const OPERATIONS: [(u32, &str); 8] = [
    (5, "create"),
    (7, "alter"),
    (8, "describe"),
    (9, "cluster action"),
    (10, "describe configs"),
    (11, "alter configs"),
    (12, "idempotent write"),
    (3, "read"),
];

/// Tries all steps, up to the first that makes the others impossible.
///
/// # Errors
/// If no step is possible: the system has no sockets left.
pub fn run(config: &ConnectionConfig) -> io::Result<Vec<ConnectionCheckStep>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut checks = Vec::new();
    let mut is_reached = false;
    for address in &config.addresses {
        let (found, cause) = runtime.block_on(check_broker(address, config));
        is_reached |= cause.is_none();
        checks.extend(found);
        if cause == Some(ConnectionCloseReason::AuthFailed) {
            return Ok(checks);
        }
    }
    runtime.shutdown_background();
    if is_reached {
        check_cluster(config, &mut checks)?;
    }
    Ok(checks)
}

/// The steps to one broker, and the error if they did not succeed.
async fn check_broker(
    address: &BrokerAddress,
    config: &ConnectionConfig,
) -> (Vec<ConnectionCheckStep>, Option<ConnectionCloseReason>) {
    let mut checks = Vec::new();
    let ended = run_steps(address, config, &mut checks)
        .await
        .err()
        .map(|error| error.clarify_cert_error(config));
    let cause = ended.as_ref().map(|error| error.kind);
    if let Some(ConnectError { step, reason, .. }) = ended {
        checks.push(broker_check_result(step_name(step), address, false, reason));
    }
    (checks, cause)
}

fn step_name(step: ConnectionSetupStep) -> &'static str {
    match step {
        ConnectionSetupStep::Resolve => "name",
        ConnectionSetupStep::Connect => "port",
        ConnectionSetupStep::Tls => "TLS",
        ConnectionSetupStep::ApiVersions | ConnectionSetupStep::Requests => "version",
        ConnectionSetupStep::Login => "login",
    }
}

fn broker_check_result(
    step: &'static str,
    address: &BrokerAddress,
    ok: bool,
    text: String,
) -> ConnectionCheckStep {
    ConnectionCheckStep { step, broker: Some(address.to_string()), ok, text }
}

/// Connects to a broker step by step: name, TCP, TLS and login. Adds each step that works to
/// `checks`, and returns the error of the first that fails.
async fn run_steps(
    address: &BrokerAddress,
    config: &ConnectionConfig,
    checks: &mut Vec<ConnectionCheckStep>,
) -> Result<(), ConnectError> {
    let mut record_success =
        |step, text| checks.push(broker_check_result(step_name(step), address, true, text));
    let found = resolve_broker_address(address).await?;
    let listed = found.iter().map(|found| found.ip().to_string()).collect::<Vec<_>>().join(", ");
    record_success(ConnectionSetupStep::Resolve, format!("{} is {listed}", address.host));

    // The login reports an error, after the steps that work.
    let _ = prefetch_token(config, &ConnectionActivityTracker::without_driver()).await;
    let started_at = Instant::now();
    let stream = connect_tcp(&found).await?;
    record_success(
        ConnectionSetupStep::Connect,
        format!("{} answers after {} ms", address.port, started_at.elapsed().as_millis()),
    );

    let mut socket = ClientSocketStream::from_tcp_stream(
        stream,
        address,
        config,
        ConnectionActivityTracker::without_driver(),
    )
    .await?;
    record_success(
        ConnectionSetupStep::Tls,
        match &socket.encryption {
            Some(encryption) if config.skips_certificate_check() => {
                format!("{encryption}; the certificate was not checked")
            }
            Some(encryption) => format!("{encryption}; its certificate is good"),
            None => "off: everything is sent in plain text".to_owned(),
        },
    );

    let versions = socket.request_api_versions(&config.client_id).await?;
    let session = socket.login(config, &versions).await?;
    let lifetime_note = session
        .and_then(|session| session.lifetime_ms)
        .map(|ms| format!("; it is good for {} s, and renewed before", ms / 1_000));
    record_success(
        ConnectionSetupStep::Login,
        match &config.account {
            Some(account) => {
                format!("{}{}", account.display_name(), lifetime_note.unwrap_or_default())
            }
            None => "not asked for".to_owned(),
        },
    );
    Ok(())
}

/// What the cluster reports: its version, our rights, its brokers.
fn check_cluster(
    config: &ConnectionConfig,
    checks: &mut Vec<ConnectionCheckStep>,
) -> io::Result<()> {
    let mut transport = TcpTransport::from_config(config.clone())?;

    let outcome =
        transport.send(DestinationBroker::Any, ClientMetadataCache::build_request(None, false));
    let (brokers, topics) = match outcome {
        Ok(Response::Metadata(metadata)) => (
            ClientMetadataCache::default().update(&Response::Metadata(metadata.clone())),
            metadata.topics,
        ),
        Ok(_) => (Vec::new(), Vec::new()),
        Err(reason) => {
            // A listener that requires a login closes a connection without one.
            record_step(
                checks,
                if config.account.is_none() { "login" } else { "rights" },
                Err(reason.message),
            );
            return Ok(());
        }
    };

    record_step(checks, "version", check_api_versions(&mut transport));
    let hidden = topics.iter().filter(|topic| topic.error_code != 0).count();
    let visible = topics.len() - hidden;
    record_step(
        checks,
        "rights",
        describe_cluster_permissions(&mut transport)
            .map(|rights| format!("{rights}; {visible} topics are seen")),
    );

    // Clients connect to the advertised addresses after the first response, so each is tried.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let found = runtime.block_on(async {
        let mut tries = tokio::task::JoinSet::new();
        for (broker, host, port) in brokers {
            let config = config.clone();
            let address = BrokerAddress { host, port };
            tries.spawn(async move {
                let (found, _) = check_broker(&address, &config).await;
                let failed = found.into_iter().find(|check| !check.ok);
                (broker, address, failed)
            });
        }
        tries.join_all().await
    });
    runtime.shutdown_background();

    let failed: Vec<String> = found
        .iter()
        .filter_map(|(broker, address, failed)| {
            let ConnectionCheckStep { step, text, .. } = failed.as_ref()?;
            Some(format!("broker {broker} advertises {address}, and there {step} fails: {text}"))
        })
        .collect();
    record_step(
        checks,
        "brokers",
        match failed.as_slice() {
            [] => Ok(format!("all {} answer at their advertised addresses", found.len())),
            failed => Err(failed.join("; ")),
        },
    );
    Ok(())
}

/// Adds the result of a step that concerns the whole cluster.
fn record_step(
    checks: &mut Vec<ConnectionCheckStep>,
    step: &'static str,
    outcome: Result<String, String>,
) {
    let ok = outcome.is_ok();
    let text = outcome.unwrap_or_else(|reason| reason);
    checks.push(ConnectionCheckStep { step, broker: None, ok, text });
}

/// Checks that the cluster supports the APIs for reading and writing, and describes its release.
fn check_api_versions(transport: &mut TcpTransport) -> Result<String, String> {
    // Brokers reject a request without a client name (KIP-511).
    let request = ApiVersionsRequest::default()
        .with_client_software_name(StrBytes::from_static_str("kafkarium"))
        .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")));
    let Response::ApiVersions(response) =
        transport.send(DestinationBroker::Any, Request::ApiVersions(request))?
    else {
        return Err("its response is not one to ApiVersions".to_owned());
    };

    let error = ErrorCode::from_code(response.error_code);
    if !error.is_none() {
        return Err(format!("it does not report its API versions: {error}"));
    }

    let needed = [ApiKey::Metadata, ApiKey::ListOffsets, ApiKey::Fetch, ApiKey::Produce];
    if let Some(missing) = needed.into_iter().find(|api| !has_common_version(&response, *api)) {
        return Err(format!(
            "it has no version of {} in common with us: it is too old or too new",
            missing.name()
        ));
    }

    let level =
        response.finalized_features.iter().find(|feature| &*feature.name == "metadata.version");
    let level = level.map(|feature| feature.max_version_level).filter(|level| *level > 0);
    Ok(match level {
        Some(level) => format!("Kafka {} (metadata.version {level})", kafka_release_name(level)),
        None => {
            format!("it serves {} APIs and does not report its release", response.api_keys.len())
        }
    })
}

fn has_common_version(response: &ApiVersionsResponse, api: ApiKey) -> bool {
    let range = response.api_keys.iter().find(|served| served.api_key == api.key());
    range.is_some_and(|range| {
        range.max_version >= api.min_version() && range.min_version <= api.max_version()
    })
}

fn kafka_release_name(level: i16) -> &'static str {
    let mut known = RELEASES.iter().chain([&NEWEST_RELEASE]).rev();
    known.find(|(first, _)| *first <= level).map_or("before 3.0", |(_, name)| name)
}

fn describe_cluster_permissions(transport: &mut TcpTransport) -> Result<String, String> {
    let request = DescribeClusterRequest::default()
        .with_include_cluster_authorized_operations(true)
        .with_endpoint_type(1);
    let response = match transport.send(DestinationBroker::Any, Request::DescribeCluster(request)) {
        Ok(Response::DescribeCluster(response)) => response,
        // Before 2.8, and some services.
        _ => return Ok("it does not report our rights".to_owned()),
    };

    Ok(match u32::try_from(response.cluster_authorized_operations) {
        Err(_) => "it does not report our rights".to_owned(),
        Ok(bits) => {
            let may =
                OPERATIONS.iter().filter(|(bit, _)| bits & (1 << bit) != 0).map(|(_, name)| *name);
            match may.collect::<Vec<_>>().join(", ") {
                may if may.is_empty() => {
                    "nothing of the cluster as a whole: the ACL `Describe` on `Cluster` shows more"
                        .to_owned()
                }
                may => format!("of the cluster as a whole: {may}"),
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_metadata_version_maps_to_its_release() {
        for (level, known) in [
            (0, "before 3.0"),
            (7, "3.3"),
            (14, "3.6"),
            (21, "3.9"),
            (27, "4.1"),
            (40, "4.4 or newer"),
        ] {
            assert_eq!(kafka_release_name(level), known, "{level}");
        }
    }

    #[test]
    fn a_closed_port_is_the_step_that_fails() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("bound");
        let address = listener.local_addr().expect("an address").to_string();
        drop(listener);
        let checks = run(&ConnectionConfig::plaintext(&address, "test").expect("an address"))
            .expect("it tries");
        let record: Vec<(&str, bool)> = checks.iter().map(|check| (check.step, check.ok)).collect();
        assert_eq!(record, [("name", true), ("port", false)], "{checks:?}");
    }
}
