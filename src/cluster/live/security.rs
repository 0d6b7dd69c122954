//! Commands on the certificates and users of a live cluster, and the settings for its clients.
//!
//! Not here: ACLs (`engine/access`), and connections (`tls.rs`).

use crate::execute::NOT_SECURED_ERROR;
use crate::live::extra_listener::ExtraListener;
use crate::live::handle::LiveCluster;
use crate::live::history::{FaultCategory, HostHistoryEvent};
use crate::live::supervisor::Supervisor;
use crate::security::cert_resolver::{CertExpiryStatus, CertResolver, ListenerStores, SslClientAuth};
use crate::security::{client_files, users};
use kafkarium_command::{ClientLibrary, Command, UserLoginFaultCommand};
use kafkarium_net::address::format_host_port;
use kafkarium_net::blocking::BlockingConnection;
use kafkarium_net::client_config::{ClientConfigOverrides, ClientProperties, SecurityProtocol};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_observer::observation::active_faults::ActiveFaultDescription;
use kafkarium_observer::view::FaultGlyphKind;
use kafkarium_protocol::ids::BrokerId;
use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// The fault that no client can log in as a user.
const LOCKED: &str = "locked";

/// TLS for an HTTP server beside the cluster.
pub struct HttpsConfig {
    /// Its certificate and settings of TLS.
    pub config: Arc<ServerConfig>,
    /// The CA's certificate, which clients have to trust.
    pub trusted: CertificateDer<'static>,
}

impl Supervisor {
    /// `HOST:PORT,…` of the listener that the settings are for: the first with the cluster's CA, and with a login if there are users.
    /// `None`: there is none.
    pub fn secure_bootstrap_servers(&self) -> Option<String> {
        let has_users = self.security.as_ref().is_some_and(|security| !security.passwords.is_empty());
        let protocol = |listener: &ExtraListener| {
            listener.options().filter(|options| options.stores.is_empty()).map(|options| options.protocol)
        };
        let required = if has_users { SecurityProtocol::SaslSsl } else { SecurityProtocol::Ssl };
        let listener = self.extra_listeners.iter().find(|listener| protocol(listener) == Some(required))?;
        let slots = self.lock_brokers();
        let addresses: Vec<String> =
            slots.keys().map(|id| format_host_port(&listener.host, listener.advertised_port_of(*id))).collect();
        Some(addresses.join(","))
    }

    /// A client of the brokers' plain listener.
    pub(super) fn connect_plaintext(&self) -> Result<BlockingConnection, String> {
        BlockingConnection::open(ConnectionConfig::plaintext(&self.internal_bootstrap_servers(), "kafkarium")?)
    }

    /// Writes the files for clients.
    pub(super) fn write_client_configs(&self) -> io::Result<()> {
        let Some(security) = &self.security else { return Ok(()) };
        let Some(servers) = self.secure_bootstrap_servers() else {
            return client_files::write_ca_files(&security.folder, &security.authority);
        };
        client_files::write_user_files(&security.folder, &servers, &security.authority, &security.passwords)?;
        self.host.lock_observer().observer.set_settings_dir(&security.folder);
        Ok(())
    }
}

impl LiveCluster {
    /// Where secured clients connect, and the folder with their settings; `None`: nothing is secured.
    pub fn secure_bootstrap_and_config_dir(&self) -> Option<(String, PathBuf)> {
        Some((self.inner.secure_bootstrap_servers()?, self.inner.security.as_ref()?.folder.clone()))
    }

    /// Loads and readers that start from now on log in as a user, like the applications of a secured cluster.
    ///
    /// # Errors
    /// If the cluster has no such user.
    pub fn set_workload_user(&self, user: &str) -> Result<(), String> {
        let (_, folder) = self.secure_bootstrap_and_config_dir().ok_or(NOT_SECURED_ERROR)?;
        let settings = ClientProperties::from_file(&folder.join(user).join(ClientLibrary::Java.settings_file_name()))?;
        let options =
            ClientConfigOverrides { servers: None, fallback_servers: None, client_id: "kafkarium", is_insecure: false };
        self.inner.workload.set_connection_config(settings.connection_config(options)?);
        Ok(())
    }

    /// What HTTP servers beside the cluster need to speak TLS: a certificate of its CA. `None`: the cluster has no CA.
    pub fn https_config(&self) -> Option<HttpsConfig> {
        let authority = Arc::clone(self.inner.security.as_ref()?.authority());
        let trusted = authority.certificate().clone();
        let hosts = self.inner.extra_listeners.iter().find_map(|listener| listener.certificate_host_names())?.to_vec();
        let resolver =
            CertResolver::new(authority, "kafkarium".to_owned(), hosts, SslClientAuth::None, ListenerStores::default());
        Some(HttpsConfig { config: resolver.server_config(), trusted })
    }

    /// Creates the users of `--secure` and of the settings. The cluster has to be ready.
    ///
    /// # Errors
    /// Why it does not.
    pub fn create_users(&self) -> Result<(), String> {
        let generated = self.inner.security.as_ref().map(|security| &security.passwords);
        let (generated, configured) = (generated.filter(|passwords| !passwords.is_empty()), &self.inner.options.users);
        if generated.is_none() && configured.is_empty() {
            return Ok(());
        }
        let admitted = self.inner.connect_plaintext().and_then(|mut connection| {
            generated.map_or(Ok(()), |passwords| users::provision_users(passwords, &mut connection))?;
            configured.iter().try_for_each(|(user, password)| users::set_credentials(user, password, &mut connection))
        });
        admitted.map_err(|reason| {
            let text = format!("users cannot log in: {reason}");
            self.inner.emit(HostHistoryEvent::FaultBegan {
                category: FaultCategory::Access,
                text: text.clone(),
                brokers: Vec::new(),
            });
            text
        })
    }
}

impl Supervisor {
    /// Gives brokers new certificates, which have expired or not: all, or those with these ids.
    ///
    /// # Errors
    /// If no listener speaks TLS.
    pub(super) fn reissue_certificates(&self, ids: Option<&[BrokerId]>, is_expired: bool) -> Result<(), String> {
        let all: Vec<BrokerId> = self.lock_brokers().keys().copied().collect();
        let ids = ids.unwrap_or(&all);
        let shown = if is_expired { CertExpiryStatus::Expired } else { CertExpiryStatus::Valid };
        let mut is_done = false;
        let is_issued = |listener: &&Arc<ExtraListener>| {
            listener.options().is_some_and(|options| options.stores.uses_issued_certificates())
        };
        let listeners = self.extra_listeners.iter().filter(is_issued);
        for (listener, id) in listeners.flat_map(|listener| ids.iter().map(move |id| (listener, *id))) {
            if let Some(resolver) = listener.ensure_cert_resolver(id) {
                resolver.reissue(shown);
                is_done = true;
            }
        }
        if !is_done {
            return Err("no listener uses TLS with the cluster's own CA: start it with --secure".to_owned());
        }
        for id in ids {
            let expired = format!("cert expire {id}");
            self.host.lock_observer().end_faults(|fault| fault == expired);
            self.emit(if is_expired {
                HostHistoryEvent::FaultBegan { category: FaultCategory::Access, text: expired, brokers: vec![*id] }
            } else {
                HostHistoryEvent::FaultEnded { text: format!("cert renew {id}"), broker: Some(*id) }
            });
        }
        Ok(())
    }

    /// The brokers that show a certificate that has expired.
    fn brokers_with_expired_certs(&self) -> Vec<BrokerId> {
        let ids: Vec<BrokerId> = self.lock_brokers().keys().copied().collect();
        let shows = |id: &BrokerId| {
            let mut resolvers = self.extra_listeners.iter().filter_map(|listener| listener.ensure_cert_resolver(*id));
            resolvers.any(|resolver| resolver.expiry_status() == CertExpiryStatus::Expired)
        };
        ids.into_iter().filter(shows).collect()
    }

    /// Replaces the brokers' expired certificates.
    pub(super) fn renew_expired_certs(&self) {
        let expired = self.brokers_with_expired_certs();
        if !expired.is_empty() {
            // They have one.
            let _ = self.reissue_certificates(Some(&expired), false);
        }
    }

    /// Begins or ends a fault of a user.
    ///
    /// # Errors
    /// If there is no such user, or the brokers do not do it.
    pub(super) fn apply_user_command(&self, command: &UserLoginFaultCommand) -> Result<(), String> {
        let name = command.user_name();
        let passwords = self.security.as_ref().map(|security| &security.passwords);
        let passwords = passwords.filter(|passwords| !passwords.is_empty());
        let passwords = passwords.ok_or("the cluster has no users: start it with --secure")?;
        let known = || passwords.keys().cloned().collect::<Vec<_>>().join(", ");
        let own = passwords.get(name).ok_or_else(|| format!("there is no user {name}, but {}", known()))?;
        let connection = &mut self.connect_plaintext()?;
        let fault = match command {
            UserLoginFaultCommand::Lock { .. } => {
                if self.lock_faults().users.get(name) != Some(&LOCKED) {
                    users::delete_credentials(name, connection)?;
                }
                Some(LOCKED)
            }
            UserLoginFaultCommand::Password { .. } => {
                users::set_credentials(name, &users::generate_password(), connection)?;
                Some("has another password")
            }
            UserLoginFaultCommand::Restore { .. } => {
                users::set_credentials(name, own, connection)?;
                None
            }
            UserLoginFaultCommand::Scram(_) => {
                return Err(format!("`{}` is not a fault", Command::User(command.clone())));
            }
        };
        let text = Command::User(command.clone()).to_string();
        let began = ["lock", "password"].map(|verb| format!("user {verb} {name}"));
        self.host.lock_observer().end_faults(|fault| began.iter().any(|began| began == fault));
        match fault {
            Some(fault) => {
                self.lock_faults().users.insert(name.to_owned(), fault);
                self.emit(HostHistoryEvent::FaultBegan { category: FaultCategory::Access, text, brokers: Vec::new() });
            }
            None => {
                self.lock_faults().users.remove(name);
                self.emit(HostHistoryEvent::FaultEnded { text, broker: None });
            }
        }
        Ok(())
    }

    /// Lets every user log in again as its clients do.
    ///
    /// # Errors
    /// If the brokers do not do it.
    pub(super) fn restore_user_logins(&self) -> Result<(), String> {
        let names: Vec<String> = self.lock_faults().users.keys().cloned().collect();
        names.into_iter().try_for_each(|name| self.apply_user_command(&UserLoginFaultCommand::Restore { name }))
    }

    /// Faults that keep clients out.
    pub(super) fn auth_faults(&self) -> Vec<ActiveFaultDescription> {
        let certificate = |id: &BrokerId| {
            let text = format!("certificate of {id} expired");
            ActiveFaultDescription::new(FaultGlyphKind::Access, text, &format!("cert renew {id}"))
                .with_broker_label(*id, "expired")
        };
        let mut found: Vec<ActiveFaultDescription> =
            self.brokers_with_expired_certs().iter().map(certificate).collect();
        found.extend(self.lock_faults().users.iter().map(|(name, fault)| {
            ActiveFaultDescription::new(
                FaultGlyphKind::Access,
                format!("user {name} {fault}"),
                &format!("user restore {name}"),
            )
        }));
        found
    }
}
