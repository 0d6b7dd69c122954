//! How to connect to a cluster: addresses, encryption and login. Every connection is opened with
//! such a value. None of its texts, `Debug` included, shows a secret.

use super::account::SaslAccount;
use super::address::{self, BrokerAddress};
use super::cluster_identity::ClusterIdentity;
use super::tls::{CertVerification, TlsClientConfig};
use crate::connection_pool::ConnectionPool;
use crate::zookeeper::ZooKeeperConnections;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use kafkarium_client::secret::Secret;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::Request;
use rustls::pki_types::CertificateDer;
use std::sync::Arc;

/// The bootstrap addresses, TLS settings and credentials with which a client connects to a cluster.
#[derive(Debug, Clone)]
pub struct ConnectionConfig {
    /// The bootstrap servers. Their metadata names the other brokers.
    pub addresses: Vec<BrokerAddress>,
    /// Our name in the brokers' logs and quotas (`client.id`).
    pub client_id: String,
    /// Encryption; `None`: plain text.
    pub tls: Option<TlsClientConfig>,
    /// Whether we present a client certificate.
    pub has_client_certificate: bool,
    /// The account to log in with; `None`: none.
    pub account: Option<Arc<SaslAccount>>,
    /// Whether requests that change anything are refused before they are sent.
    pub is_read_only: bool,
    /// The schema registry of its records, or what is wrong with its settings: an error only where
    /// schemas are needed. `None`: no setting.
    pub registry: Option<Result<Arc<SchemaRegistryClientConfig>, String>>,
    /// The cluster that every broker has to be in.
    pub identity: ClusterIdentity,
    /// The connections for requests that wait for ZooKeeper.
    pub zookeeper: ZooKeeperConnections,
    /// Where admin requests leave their connections for the next client; `None`: they are closed.
    pub pool: Option<ConnectionPool>,
    /// Receives the reason when a client has waited for
    /// [`STALL_TIMEOUT`](crate::stall::STALL_TIMEOUT).
    pub on_stall: Option<fn(&str)>,
}

/// The address and login of a schema registry.
#[derive(Debug, Clone)]
pub struct SchemaRegistryClientConfig {
    /// Its address, without a login.
    pub url: String,
    /// The value of the header `Authorization`; `None`: no header.
    pub authorization: Option<Secret>,
    /// The trusted authorities; `None`: those of the system.
    pub trusted_cas: Option<Vec<CertificateDer<'static>>>,
}

impl SchemaRegistryClientConfig {
    /// A registry at a URL, which may have a login as `http://user:password@host`.
    ///
    /// # Errors
    /// If it is no URL. The error omits the text, which may contain a password.
    pub fn from_url(url: &str) -> Result<SchemaRegistryClientConfig, String> {
        let wrong = || {
            "the address of the schema registry is not a URL such as http://localhost:8081"
                .to_owned()
        };
        let (scheme, rest) =
            url.trim().trim_end_matches('/').split_once("://").ok_or_else(wrong)?;
        if !matches!(scheme, "http" | "https") || rest.is_empty() {
            return Err(wrong());
        }
        let (authorization, authority) = rest
            .rsplit_once('@')
            .map_or((None, rest), |(authorization, authority)| (Some(authorization), authority));
        let authorization = authorization.map(SchemaRegistryClientConfig::basic_auth_header);
        Ok(SchemaRegistryClientConfig {
            url: format!("{scheme}://{authority}"),
            authorization,
            trusted_cas: None,
        })
    }

    /// A login of a user and a password, as `user:password`.
    pub(crate) fn basic_auth_header(login: &str) -> Secret {
        Secret::from(format!("Basic {}", BASE64_STANDARD.encode(login)).as_str())
    }

    /// A login with a token.
    pub fn bearer_auth_header(token: &Secret) -> Secret {
        Secret::from(format!("Bearer {}", token.reveal()).as_str())
    }
}

/// Whether a request changes a cluster, its groups or its producers.
pub(crate) fn is_mutating_request(request: &Request) -> bool {
    match request {
        // A broker may create a topic when a client requests its metadata.
        Request::Metadata(request) => {
            request.allow_auto_topic_creation
                && request.topics.as_ref().is_some_and(|topics| !topics.is_empty())
        }
        request => is_mutating_api(request.api()),
    }
}

/// Whether the requests of an API count as changes, whatever they contain.
fn is_mutating_api(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::Produce
            | ApiKey::OffsetCommit
            | ApiKey::JoinGroup
            | ApiKey::Heartbeat
            | ApiKey::LeaveGroup
            | ApiKey::SyncGroup
            | ApiKey::CreateTopics
            | ApiKey::DeleteTopics
            | ApiKey::DeleteRecords
            | ApiKey::InitProducerId
            | ApiKey::AddPartitionsToTxn
            | ApiKey::AddOffsetsToTxn
            | ApiKey::EndTxn
            | ApiKey::WriteTxnMarkers
            | ApiKey::TxnOffsetCommit
            | ApiKey::AlterConfigs
            | ApiKey::AlterReplicaLogDirs
            | ApiKey::CreatePartitions
            | ApiKey::CreateDelegationToken
            | ApiKey::RenewDelegationToken
            | ApiKey::ExpireDelegationToken
            | ApiKey::DeleteGroups
            | ApiKey::ElectLeaders
            | ApiKey::IncrementalAlterConfigs
            | ApiKey::AlterPartitionReassignments
            | ApiKey::CreateAcls
            | ApiKey::DeleteAcls
            | ApiKey::AlterUserScramCredentials
            | ApiKey::AlterClientQuotas
            | ApiKey::OffsetDelete
            | ApiKey::UpdateFeatures
            | ApiKey::UnregisterBroker
            | ApiKey::AddRaftVoter
            | ApiKey::RemoveRaftVoter
            | ApiKey::ConsumerGroupHeartbeat
            | ApiKey::StreamsGroupHeartbeat
            | ApiKey::ShareGroupHeartbeat
            | ApiKey::ShareFetch
            | ApiKey::ShareAcknowledge
            | ApiKey::InitializeShareGroupState
            | ApiKey::ReadShareGroupState
            | ApiKey::WriteShareGroupState
            | ApiKey::DeleteShareGroupState
            | ApiKey::AlterShareGroupOffsets
            | ApiKey::DeleteShareGroupOffsets
    )
}

impl ConnectionConfig {
    /// A cluster with plain text and without a login, at `HOST:PORT`, several separated by commas.
    ///
    /// # Errors
    /// Why the first invalid address is invalid, or that it belongs to another listener.
    pub fn plaintext(bootstrap: &str, client_id: &str) -> Result<ConnectionConfig, String> {
        if let Some(protocol) = address::listener_protocol(bootstrap) {
            return Err(format!("`{bootstrap}`: {protocol} is not plain text"));
        }
        Ok(ConnectionConfig::from_addresses(BrokerAddress::parse_list(bootstrap)?, client_id))
    }

    /// A plaintext configuration without a login for these addresses.
    pub fn from_addresses(addresses: Vec<BrokerAddress>, client_id: &str) -> ConnectionConfig {
        ConnectionConfig {
            addresses,
            client_id: client_id.to_owned(),
            tls: None,
            has_client_certificate: false,
            account: None,
            is_read_only: false,
            registry: None,
            zookeeper: ZooKeeperConnections::default(),
            pool: None,
            on_stall: None,
            identity: ClusterIdentity::default(),
        }
    }

    /// The same settings for whichever cluster is at the bootstrap servers now. They are read-only,
    /// because the user has allowed no change of that one.
    pub fn for_replacement(&self) -> ConnectionConfig {
        ConnectionConfig {
            identity: ClusterIdentity::default(),
            zookeeper: ZooKeeperConnections::default(),
            pool: None,
            is_read_only: true,
            ..self.clone()
        }
    }

    /// Whether an attacker on the network could impersonate the cluster, because its certificate is
    /// not checked.
    pub fn skips_certificate_check(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| tls.cert_verification() == CertVerification::Disabled)
    }

    /// The options of Kafka's own tools for this cluster: `HOST:PORT`, and a file for the rest.
    pub fn kafka_tool_options(&self) -> String {
        let server = self.addresses.first().map(BrokerAddress::to_string).unwrap_or_default();
        let is_plain = self.tls.is_none() && self.account.is_none();
        if is_plain { server } else { format!("{server} --command-config FILE") }
    }

    /// The addresses, separated by commas.
    pub fn bootstrap_servers(&self) -> String {
        self.addresses.iter().map(BrokerAddress::to_string).collect::<Vec<_>>().join(",")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_api_counts_as_a_change_unless_it_is_known_to_change_nothing() {
        let harmless = [
            ApiKey::Fetch,
            ApiKey::Metadata,
            ApiKey::OffsetFetch,
            ApiKey::FindCoordinator,
            ApiKey::SaslHandshake,
            ApiKey::ApiVersions,
            ApiKey::OffsetForLeaderEpoch,
            ApiKey::SaslAuthenticate,
            ApiKey::GetTelemetrySubscriptions,
            ApiKey::PushTelemetry,
            ApiKey::ReadShareGroupStateSummary,
        ];
        for api in ApiKey::ALL {
            let name = api.name();
            let is_allowed =
                name.starts_with("List") || name.contains("Describe") || harmless.contains(api);
            assert_eq!(is_mutating_api(*api), !is_allowed, "{name}");
        }
    }
}
