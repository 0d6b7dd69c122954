//! A broker's certificate for TLS clients, which can be replaced while the broker runs.
//!
//! Invariant: new connections get the new certificate, also if the client resumes an earlier
//! session.
//!
//! Not here: connections (`cluster/live/tls.rs`).

use super::authority::{CertAuthority, IssuedCert};
use super::certificate::CertPurpose;
use super::verifier::CaClientCertVerifier;
use kafkarium_net::client_config::ClientProperties;
use kafkarium_net::tls::crypto_provider;
use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;
use rustls::server::NoServerSessionStorage;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{RootCertStore, ServerConfig};
use std::sync::Arc;

/// Whether clients show a certificate, too (`ssl.client.auth`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SslClientAuth {
    /// `none`: they are not asked for one.
    #[default]
    None,
    /// `requested`: they may show one.
    Requested,
    /// `required`: others are refused.
    Required,
}

impl SslClientAuth {
    /// Parses a value of `ssl.client.auth`.
    pub fn parse(name: &str) -> Option<SslClientAuth> {
        match name.trim().to_ascii_lowercase().as_str() {
            "none" | "" => Some(SslClientAuth::None),
            "requested" => Some(SslClientAuth::Requested),
            "required" => Some(SslClientAuth::Required),
            _ => None,
        }
    }
}

/// A listener's own key store and trust store. The cluster's CA stands in for one that is missing.
#[derive(Debug, Clone, Default)]
pub struct ListenerStores {
    /// The certificate of all brokers, with its key.
    identity: Option<Arc<CertifiedKey>>,
    /// The CAs of the clients' certificates.
    trusted_cas: Option<Vec<CertificateDer<'static>>>,
}

impl PartialEq for ListenerStores {
    fn eq(&self, other: &ListenerStores) -> bool {
        let chain = self.identity.as_ref().map(|identity| &identity.cert);
        let other_chain = other.identity.as_ref().map(|identity| &identity.cert);
        chain == other_chain && self.trusted_cas == other.trusted_cas
    }
}

impl Eq for ListenerStores {}

impl ListenerStores {
    /// Reads the stores that `ssl.keystore.*` and `ssl.truststore.*` describe.
    ///
    /// # Errors
    /// Which store cannot be used, and why.
    pub fn load(settings: &ClientProperties) -> Result<ListenerStores, String> {
        let identity = settings
            .load_identity()?
            .map(|identity| identity.into_certified_key(&crypto_provider()));
        let identity =
            identity.transpose().map_err(|reason| format!("ssl.keystore.location: {reason}"))?;

        let trusted_cas = settings.load_trusted_certificates("")?;
        if trusted_cas
            .as_ref()
            .is_some_and(|cas| RootCertStore::empty().add_parsable_certificates(cas.clone()).0 == 0)
        {
            return Err(
                "ssl.truststore.location: it has no certificate that can sign others".to_owned()
            );
        }
        Ok(ListenerStores { identity: identity.map(Arc::new), trusted_cas })
    }

    /// Whether the brokers' certificates are from the cluster's CA.
    pub fn uses_issued_certificates(&self) -> bool {
        self.identity.is_none()
    }

    /// Whether the cluster's CA stands in for both stores.
    pub fn is_empty(&self) -> bool {
        self.identity.is_none() && self.trusted_cas.is_none()
    }
}

/// The state of a broker's certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CertExpiryStatus {
    Valid,
    /// Its time is over.
    Expired,
}

/// Provides the TLS configuration with a broker's current certificate, which can be replaced at run
/// time.
#[derive(Debug)]
pub struct CertResolver {
    authority: Arc<CertAuthority>,
    /// `CN` of its certificate.
    name: String,
    /// Its host names and addresses.
    hosts: Vec<String>,
    client_auth: SslClientAuth,
    stores: ListenerStores,
    cert_state: Mutex<(CertExpiryStatus, Arc<ServerConfig>)>,
}

impl CertResolver {
    /// A broker's, with a new certificate.
    pub fn new(
        authority: Arc<CertAuthority>,
        name: String,
        hosts: Vec<String>,
        client_auth: SslClientAuth,
        stores: ListenerStores,
    ) -> CertResolver {
        let certified = authority.issue(&name, &hosts, CertPurpose::Broker, None);
        let config = build_server_config(&authority, &certified, client_auth, &stores);
        CertResolver {
            authority,
            name,
            hosts,
            client_auth,
            stores,
            cert_state: Mutex::new((CertExpiryStatus::Valid, config)),
        }
    }

    /// The settings of new connections.
    pub fn server_config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.cert_state.lock().1)
    }

    /// Replaces its certificate and key by new ones.
    pub fn reissue(&self, cert_state: CertExpiryStatus) {
        let certified = match cert_state {
            CertExpiryStatus::Valid => {
                self.authority.issue(&self.name, &self.hosts, CertPurpose::Broker, None)
            }
            CertExpiryStatus::Expired => {
                self.authority.issue_expired(&self.name, &self.hosts, CertPurpose::Broker)
            }
        };
        *self.cert_state.lock() = (
            cert_state,
            build_server_config(&self.authority, &certified, self.client_auth, &self.stores),
        );
    }
}

/// The TLS settings of a broker's listener. Its own `stores` take precedence over the issued
/// certificate and the cluster's CA.
fn build_server_config(
    authority: &CertAuthority,
    certified: &IssuedCert,
    client_auth: SslClientAuth,
    stores: &ListenerStores,
) -> Arc<ServerConfig> {
    let provider = Arc::new(crypto_provider());
    let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions();
    let builder = builder.expect("the cipher suites are those of both versions");

    let builder = if client_auth == SslClientAuth::None {
        builder.with_no_client_auth()
    } else {
        let cas =
            stores.trusted_cas.clone().unwrap_or_else(|| vec![authority.certificate().clone()]);
        let verifier =
            CaClientCertVerifier::new(cas, client_auth == SslClientAuth::Required, provider);
        builder.with_client_cert_verifier(Arc::new(verifier))
    };

    let mut config = match &stores.identity {
        Some(identity) => {
            builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(identity))))
        }
        None => {
            let chain = vec![certified.certificate.clone()];
            builder
                .with_single_cert(chain, certified.private_key())
                .expect("a certificate and its key")
        }
    };

    // A session that is resumed shows no certificate, and its memory would be one for each client.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Arc::new(config)
}
