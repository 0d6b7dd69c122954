//! Commands on the certificates and users of a live cluster, and the settings for its clients.
//!
//! Not here: ACLs (`engine/access`), and connections (`tls.rs`).

use crate::extra_listener::ExtraListener;
use crate::handle::LiveCluster;
use crate::history::HostHistoryEvent;
use crate::supervisor::Supervisor;
use kafkarium_cluster::execute::CommandError;
use kafkarium_command::ClientLibrary;
use kafkarium_config::security::cert_resolver::{
    CertExpiryStatus, CertResolver, ListenerStores, SslClientAuth,
};
use kafkarium_config::security::provisioning::{ConfiguredUsers, StoredLoginFault};
use kafkarium_config::security::{client_files, users};
use kafkarium_faults::{FaultCategory, LoginFault};
use kafkarium_net::address::format_host_port;
use kafkarium_net::client_config::{ClientConfigOverrides, ClientProperties, SecurityProtocol};
use kafkarium_net::cluster_identity::ClusterIdentity;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_protocol::ids::BrokerId;
use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// TLS for an HTTP server beside the cluster.
pub struct HttpsConfig {
    /// Its certificate and settings of TLS.
    pub config: Arc<ServerConfig>,
    /// The CA's certificate, which clients have to trust.
    pub trusted: CertificateDer<'static>,
}

impl Supervisor {
    /// `HOST:PORT,…` of the listener that the settings are for: the first with the cluster's CA,
    /// and with a login if there are users. `None`: there is none.
    pub(crate) fn secure_bootstrap_servers(&self) -> Option<String> {
        let has_users =
            self.security.as_ref().is_some_and(|security| !security.passwords.is_empty());
        let protocol = |listener: &ExtraListener| {
            listener
                .options()
                .filter(|options| options.stores.is_empty())
                .map(|options| options.protocol)
        };
        let required = if has_users { SecurityProtocol::SaslSsl } else { SecurityProtocol::Ssl };
        let listener =
            self.extra_listeners.iter().find(|listener| protocol(listener) == Some(required))?;

        let addresses: Vec<String> = self
            .broker_ids()
            .iter()
            .map(|id| format_host_port(&listener.host, listener.advertised_port_of(*id)))
            .collect();
        Some(addresses.join(","))
    }

    /// Keeps the cluster's own clients out of one that has taken the port of a dead broker.
    pub(super) fn cluster_identity(&self) -> ClusterIdentity {
        ClusterIdentity::of_host(self.lock_manifest().cluster_id())
    }

    /// How the cluster's own clients reach these addresses of its plain listener.
    pub(super) fn own_client_config(&self, servers: &str) -> Result<ConnectionConfig, String> {
        let config = ConnectionConfig::plaintext(servers, "kafkarium")?;
        Ok(ConnectionConfig { identity: self.cluster_identity(), ..config })
    }

    /// A client of the brokers' plain listener.
    pub(super) fn connect_plaintext(&self) -> Result<TcpTransport, String> {
        TcpTransport::from_config(self.own_client_config(&self.internal_bootstrap_servers())?)
            .map_err(|error| error.to_string())
    }

    /// Writes the files for clients.
    pub(super) fn write_client_configs(&self) -> io::Result<()> {
        let Some(security) = &self.security else { return Ok(()) };
        let Some(servers) = self.secure_bootstrap_servers() else {
            return client_files::write_ca_files(&security.folder, &security.authority);
        };
        client_files::write_user_files(
            &security.folder,
            &servers,
            &security.authority,
            &security.passwords,
        )?;
        self.host.lock_observer().observer.set_settings_dir(&security.folder);
        Ok(())
    }
}

impl LiveCluster {
    /// Where secured clients connect, and the folder with their settings; `None`: nothing is
    /// secured.
    pub fn secure_bootstrap_and_config_dir(&self) -> Option<(String, PathBuf)> {
        Some((self.inner.secure_bootstrap_servers()?, self.inner.security.as_ref()?.folder.clone()))
    }

    /// Loads and readers that start from now on log in as a user, like the applications of a
    /// secured cluster.
    ///
    /// # Errors
    /// If the cluster has no such user.
    pub fn set_workload_user(&self, user: &str) -> Result<(), String> {
        let (_, folder) = self
            .secure_bootstrap_and_config_dir()
            .ok_or_else(|| CommandError::NotSecured.to_string())?;
        let settings = ClientProperties::from_file(
            &folder.join(user).join(ClientLibrary::Java.settings_file_name()),
        )?;
        let options = ClientConfigOverrides {
            servers: None,
            fallback_servers: None,
            client_id: "kafkarium",
            is_insecure: false,
        };
        let identity = self.inner.cluster_identity();
        let config = ConnectionConfig { identity, ..settings.connection_config(options)? };
        self.inner.workload.set_connection_config(config);
        Ok(())
    }

    /// What HTTP servers beside the cluster need to speak TLS: a certificate of its CA. `None`: the
    /// cluster has no CA.
    pub fn https_config(&self) -> Option<HttpsConfig> {
        let authority = Arc::clone(self.inner.security.as_ref()?.authority());
        let trusted = authority.certificate().clone();
        let hosts = self
            .inner
            .extra_listeners
            .iter()
            .find_map(|listener| listener.certificate_host_names())?
            .to_vec();
        let resolver = CertResolver::new(
            authority,
            "kafkarium".to_owned(),
            hosts,
            SslClientAuth::None,
            ListenerStores::default(),
        );
        Some(HttpsConfig { config: resolver.server_config(), trusted })
    }

    /// Creates the users of `--secure` and of the settings that the cluster has never had, and sets
    /// the passwords that have changed there. The cluster has to be ready.
    ///
    /// # Errors
    /// Why it does not.
    pub fn create_users(&self) -> Result<(), String> {
        let Err(reason) = self.inner.provision_users() else { return Ok(()) };

        let text = format!("users cannot log in: {reason}");
        self.inner.emit(HostHistoryEvent::FaultBegan {
            category: FaultCategory::Access,
            text: text.clone(),
            brokers: Vec::new(),
            ids: Vec::new(),
        });
        Err(text)
    }
}

impl Supervisor {
    fn provision_users(&self) -> Result<(), String> {
        let generated = self.security.iter().flat_map(|security| &security.passwords);
        let passwords: BTreeMap<&str, _> = (generated.chain(&self.options.users))
            .map(|(user, password)| (user.as_str(), password))
            .collect();
        if passwords.is_empty() {
            return Ok(());
        }

        let transport = &mut self.connect_plaintext()?;
        let existing = users::fetch_existing_users(self.options.is_secure, transport)?;
        let cluster_id = self.lock_manifest().cluster_id().to_owned();
        let was_secure = self.security.as_ref().is_some_and(|one| one.has_earlier_passwords);
        let configured = ConfiguredUsers { passwords, was_secure, cluster_id: &cluster_id };
        let plan = self.lock_manifest().users().plan(&configured, &existing);

        self.lock_manifest().set_users(plan.before).map_err(|error| error.to_string())?;
        if self.options.is_secure {
            // The rights come first, because a user that logs in without them would be refused.
            users::grant_default_acls(&plan.created, &existing, transport)?;
        }
        for user in &plan.updated {
            users::set_credentials(user, configured.passwords[user], transport)?;
        }

        let stored = self.lock_manifest().set_users(plan.after);
        // A cluster has to start on a full disk. Without a change, the next start decides the same.
        if plan.updated.is_empty() { Ok(()) } else { stored.map_err(|error| error.to_string()) }
    }

    /// Stores a user's login fault or its end, because the next start has to heal it.
    fn store_login_fault(&self, user: &str, fault: Option<StoredLoginFault>) -> Result<(), String> {
        let mut manifest = self.lock_manifest();
        let mut users = manifest.users().clone();
        users.set_fault(user, fault);
        manifest.set_users(users).map_err(|error| error.to_string())
    }

    /// Gives a broker a new certificate, which has expired if that fault is active.
    ///
    /// # Errors
    /// If no listener uses the cluster's certificates.
    pub(super) fn reissue_certificate(&self, id: BrokerId) -> Result<(), CommandError> {
        let is_expired = self.host.with_faults(|faults| faults.is_cert_expired(id));
        let status = if is_expired { CertExpiryStatus::Expired } else { CertExpiryStatus::Valid };
        let resolvers: Vec<_> = (self.extra_listeners.iter())
            .filter(|listener| {
                listener.options().is_some_and(|options| options.stores.uses_issued_certificates())
            })
            .filter_map(|listener| listener.ensure_cert_resolver(id))
            .collect();
        if resolvers.is_empty() {
            return Err(CommandError::NoIssuedCertificates);
        }
        resolvers.iter().for_each(|resolver| resolver.reissue(status));
        Ok(())
    }

    /// Gives a user the credentials of its active fault, or else the password that its clients
    /// have. A user that was removed or has got another password stays as it is: brokers keep only
    /// hashes, so the end of a fault could not restore that password.
    ///
    /// # Errors
    /// If there is no such user, it was changed and this is not the end of its fault, or the
    /// brokers refuse.
    pub(super) fn update_credentials(&self, name: &str) -> Result<(), CommandError> {
        let passwords = self.security.as_ref().map(|security| &security.passwords);
        let passwords =
            passwords.filter(|passwords| !passwords.is_empty()).ok_or(CommandError::NoUsers)?;
        let known = || passwords.keys().cloned().collect::<Vec<_>>().join(", ");
        let own = passwords
            .get(name)
            .ok_or_else(|| format!("there is no user {name}, but {}", known()))?;

        let fault = self.host.with_faults(|faults| faults.login_fault(name));
        let stored_fault = self.lock_manifest().users().fault(name);
        let is_locked = stored_fault == Some(StoredLoginFault::Locked);
        let image = self.fetch_serving_image().ok_or_else(|| "no broker answers".to_owned())?;
        if !users::has_only_passwords(&image, name, &[own, &users::FAULT_PASSWORD], is_locked) {
            if fault.is_none() && stored_fault.is_some() {
                return Ok(self.store_login_fault(name, None)?);
            }
            return Err(format!(
                "{name} was removed or has another password than in its files, and no login fault \
                 undoes that: `kafkarium users add {name}` sets its password"
            )
            .into());
        }

        let transport = &mut self.connect_plaintext()?;
        let Some(fault) = fault else {
            users::set_credentials(name, own, transport)?;
            return Ok(self.store_login_fault(name, None)?);
        };

        // If the following steps are interrupted, all that they leave counts as locked.
        self.store_login_fault(name, Some(StoredLoginFault::Locked))?;
        // Also for a lock: brokers refuse to delete credentials that are missing.
        users::set_credentials(name, &users::FAULT_PASSWORD, transport)?;
        match fault {
            LoginFault::Locked => users::delete_credentials(name, transport)?,
            LoginFault::PasswordChanged => {
                self.store_login_fault(name, Some(StoredLoginFault::PasswordChanged))?;
            }
        }
        Ok(())
    }
}
