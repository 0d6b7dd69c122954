//! A broker's certificate for TLS clients, which can be replaced while the broker runs.
//!
//! Invariant: new connections get the new certificate, also if the client resumes an earlier session.
//!
//! Not here: connections (`hosts/live/sealed.rs`).

use super::authority::{Authority, Member};
use super::certificate::Purpose;
use super::verifier::ClientVerifier;
use crate::common::admin::dial::tls::cryptography;
use rustls::ServerConfig;
use rustls::server::NoServerSessionStorage;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Whether clients show a certificate, too (`ssl.client.auth`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ClientAuth {
    /// `none`: they are not asked for one.
    #[default]
    None,
    /// `requested`: they may show one.
    Requested,
    /// `required`: others are refused.
    Required,
}

impl ClientAuth {
    /// Its word in Kafka's setting. `None`: it is none of the three.
    pub fn named(word: &str) -> Option<ClientAuth> {
        match word.trim().to_ascii_lowercase().as_str() {
            "none" | "" => Some(ClientAuth::None),
            "requested" => Some(ClientAuth::Requested),
            "required" => Some(ClientAuth::Required),
            _ => None,
        }
    }
}

/// The state of a broker's certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shown {
    Valid,
    /// Its time is over.
    Expired,
}

/// See the module.
#[derive(Debug)]
pub struct Showcase {
    authority: Arc<Authority>,
    /// `CN` of its certificate.
    name: String,
    /// Its host names and addresses.
    hosts: Vec<String>,
    client_auth: ClientAuth,
    shown: Mutex<(Shown, Arc<ServerConfig>)>,
}

impl Showcase {
    /// A broker's, with a new certificate.
    pub fn new(authority: Arc<Authority>, name: String, hosts: Vec<String>, client_auth: ClientAuth) -> Showcase {
        let member = authority.vouch(&name, &hosts, Purpose::Broker, None);
        let config = config(&authority, &member, client_auth);
        Showcase { authority, name, hosts, client_auth, shown: Mutex::new((Shown::Valid, config)) }
    }

    fn lock(&self) -> MutexGuard<'_, (Shown, Arc<ServerConfig>)> {
        self.shown.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The settings of new connections.
    pub fn config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.lock().1)
    }

    /// The state of its certificate.
    pub fn shown(&self) -> Shown {
        self.lock().0
    }

    /// Replaces its certificate and key by new ones.
    pub fn replace(&self, shown: Shown) {
        let member = match shown {
            Shown::Valid => self.authority.vouch(&self.name, &self.hosts, Purpose::Broker, None),
            Shown::Expired => self.authority.vouch_too_late(&self.name, &self.hosts, Purpose::Broker),
        };
        *self.lock() = (shown, config(&self.authority, &member, self.client_auth));
    }
}

fn config(authority: &Authority, member: &Member, client_auth: ClientAuth) -> Arc<ServerConfig> {
    let provider = Arc::new(cryptography());
    let builder = ServerConfig::builder_with_provider(Arc::clone(&provider)).with_safe_default_protocol_versions();
    let builder = builder.expect("the cipher suites are those of both versions");
    let builder = if client_auth == ClientAuth::None {
        builder.with_no_client_auth()
    } else {
        let verifier = ClientVerifier::new(authority.certificate(), client_auth == ClientAuth::Required, provider);
        builder.with_client_cert_verifier(Arc::new(verifier))
    };
    let chain = vec![member.certificate.clone()];
    let mut config = builder.with_single_cert(chain, member.private_key()).expect("a certificate and its key");
    // A session that is resumed shows no certificate, and its memory would be one for each client.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Arc::new(config)
}
