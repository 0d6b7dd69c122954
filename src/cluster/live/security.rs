//! The security of a live cluster: its CA, its users, and the settings for clients.
//!
//! Not here: ACLs (`engine/access`), and connections (`tls.rs`).

use crate::execute::NOT_SECURED_ERROR;
use crate::live::extra_listener::ExtraListener;
use crate::live::handle::LiveCluster;
use crate::live::history::{FaultCategory, HostEvent};
use crate::live::supervisor::Supervisor;
use crate::options::{ClusterOptions, ListenerOptions};
use crate::security::authority::CertAuthority;
use crate::security::cert_resolver::{CertResolver, CertState, ClientAuth};
use crate::security::{client_files, files, users};
use kafkarium_client::secret::Secret;
use kafkarium_command::{ClientKind, Command, UserCommand};
use kafkarium_engine::access::delegation::TokenSecretKey;
use kafkarium_engine::controller::config_table::AUTHORIZER;
use kafkarium_net::address::format_host_port;
use kafkarium_net::blocking::BlockingConnection;
use kafkarium_net::client_config::{ClientProperties, ConnectOptions, SecurityProtocol};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_observer::observation::active_faults::FaultDescription;
use kafkarium_observer::view::FaultKind;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_storage::files::{restrict_to_owner, sync_folder};
use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The fault that no client can log in as a user.
const LOCKED: &str = "locked";
/// The folder in that of the cluster's data.
const SECURITY_FOLDER: &str = "secure";
/// The principal of the plain listener's clients, above all the console.
const ANONYMOUS: &str = "User:ANONYMOUS";
/// The defaults of `--secure`.
pub(super) const SECURED: [(&str, &str); 2] =
    [("authorizer.class.name", AUTHORIZER), ("super.users", "User:admin;User:ANONYMOUS")];

/// The certificate authority, the user passwords and the delegation token key of a live cluster.
#[derive(Debug)]
pub struct ClusterSecurity {
    folder: PathBuf,
    authority: Arc<CertAuthority>,
    /// By user.
    passwords: BTreeMap<String, Secret>,
    /// The key that signs delegation tokens, if there are users.
    token_key: Option<TokenSecretKey>,
}

impl ClusterSecurity {
    /// Reads it from a cluster's data folder; the first start creates it. `None`: no listener needs it.
    ///
    /// # Errors
    /// The error of the disk, or which file is damaged.
    pub fn open(data: &Path, options: &ClusterOptions) -> io::Result<Option<ClusterSecurity>> {
        let folder = data.join(SECURITY_FOLDER);
        // Also if this start does not use the folder: the keys in it stay valid.
        restrict_to_owner(&folder);
        if !options.is_secure && !options.listeners.iter().any(|listener| listener.protocol.is_encrypted()) {
            return Ok(None);
        }
        files::create_private_dir(&folder)?;
        let authority = Arc::new(CertAuthority::open(&folder.join("authority.pem"))?);
        let passwords = if options.is_secure {
            users::load_passwords(&folder.join("passwords.json"))?
        } else {
            BTreeMap::default()
        };
        let token_key =
            if options.is_secure { users::load_token_key(&folder.join("delegation-token.key"))? } else { None };
        sync_folder(&folder).map_err(|error| files::error_with_path(&folder, &error))?;
        Ok(Some(ClusterSecurity { folder, authority, passwords, token_key }))
    }

    /// The key that signs delegation tokens, unless a setting has another one.
    pub fn token_key(&self) -> Option<&TokenSecretKey> {
        self.token_key.as_ref()
    }

    /// The CA of the brokers' certificates.
    pub fn authority(&self) -> &Arc<CertAuthority> {
        &self.authority
    }
}

/// Adds `User:ANONYMOUS` to the super users of a cluster with `--secure`: the cluster creates its users, and the console
/// works, through the plain listener.
///
/// # Errors
/// If that would give all rights to the anonymous clients of another listener too.
pub(super) fn add_plain_super_user(options: &ClusterOptions, super_users: &mut BTreeSet<String>) -> Result<(), String> {
    if !options.is_secure || super_users.contains(ANONYMOUS) {
        return Ok(());
    }
    let is_anonymous =
        |listener: &&ListenerOptions| !listener.protocol.has_login() && listener.client_auth != ClientAuth::Required;
    if let Some(ListenerOptions { name, .. }) = options.listeners.iter().find(is_anonymous) {
        return Err(format!(
            "--secure needs {ANONYMOUS} in super.users, which gives all rights to clients of {name} without a certificate: \
             add it, or use SSL with ssl.client.auth=required"
        ));
    }
    super_users.insert(ANONYMOUS.to_owned());
    Ok(())
}

/// TLS for an HTTP server beside the cluster.
pub struct HttpsConfig {
    /// Its certificate and settings of TLS.
    pub config: Arc<ServerConfig>,
    /// The CA's certificate, which clients have to trust.
    pub trusted: CertificateDer<'static>,
}

impl Supervisor {
    /// `HOST:PORT,…` of the listener that the settings are for: the first with TLS, and with a login if there are users. `None`: there is none.
    pub fn secured_servers(&self) -> Option<String> {
        let has_users = self.security.as_ref().is_some_and(|security| !security.passwords.is_empty());
        let protocol = |listener: &ExtraListener| listener.options().map(|options| options.protocol);
        let required = if has_users { SecurityProtocol::SaslSsl } else { SecurityProtocol::Ssl };
        let listener = self.extra_listeners.iter().find(|listener| protocol(listener) == Some(required))?;
        let slots = self.slots();
        let addresses: Vec<String> =
            slots.keys().map(|id| format_host_port(&listener.host, listener.port_of(*id))).collect();
        Some(addresses.join(","))
    }

    /// A client of the brokers' plain listener.
    pub(super) fn plaintext_client(&self) -> Result<BlockingConnection, String> {
        BlockingConnection::open(ConnectionConfig::plaintext(&self.internal_servers(), "kafkarium")?)
    }

    /// Writes the files for clients.
    pub(super) fn write_client_configs(&self) -> io::Result<()> {
        let Some(security) = &self.security else { return Ok(()) };
        let Some(servers) = self.secured_servers() else {
            return client_files::write_authority(&security.folder, &security.authority);
        };
        client_files::write_user_files(&security.folder, &servers, &security.authority, &security.passwords)?;
        self.host.watch().observer.set_settings_dir(&security.folder);
        Ok(())
    }
}

impl LiveCluster {
    /// Where secured clients connect, and the folder with their settings; `None`: nothing is secured.
    pub fn secure_endpoint(&self) -> Option<(String, PathBuf)> {
        Some((self.inner.secured_servers()?, self.inner.security.as_ref()?.folder.clone()))
    }

    /// Loads and readers that start from now on log in as a user, like the applications of a secured cluster.
    ///
    /// # Errors
    /// If the cluster has no such user.
    pub fn set_workload_user(&self, user: &str) -> Result<(), String> {
        let (_, folder) = self.secure_endpoint().ok_or(NOT_SECURED_ERROR)?;
        let settings = ClientProperties::read(&folder.join(user).join(ClientKind::Java.settings_file_name()))?;
        let options =
            ConnectOptions { servers: None, fallback_servers: None, client_id: "kafkarium", is_insecure: false };
        self.inner.workload.set_access(settings.connection_config(options)?);
        Ok(())
    }

    /// What HTTP servers beside the cluster need to speak TLS: a certificate of its CA. `None`: the cluster has no CA.
    pub fn https_config(&self) -> Option<HttpsConfig> {
        let authority = Arc::clone(self.inner.security.as_ref()?.authority());
        let trusted = authority.certificate().clone();
        let hosts = self.inner.extra_listeners.iter().find_map(|listener| listener.certificate_names())?.to_vec();
        let resolver = CertResolver::new(authority, "kafkarium".to_owned(), hosts, ClientAuth::None);
        Some(HttpsConfig { config: resolver.config(), trusted })
    }

    /// Lets the users of a secured cluster in. It has to be ready.
    ///
    /// # Errors
    /// Why it does not.
    pub fn create_users(&self) -> Result<(), String> {
        let passwords = self.inner.security.as_ref().map(|security| &security.passwords);
        let Some(passwords) = passwords.filter(|passwords| !passwords.is_empty()) else { return Ok(()) };
        let admitted =
            self.inner.plaintext_client().and_then(|mut direct| users::provision_users(passwords, &mut direct));
        admitted.map_err(|reason| {
            let text = format!("users cannot log in: {reason}");
            self.inner.emit(HostEvent::FaultBegan {
                sort: FaultCategory::Access,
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
    pub(super) fn change_certificates(&self, ids: Option<&[BrokerId]>, is_expired: bool) -> Result<(), String> {
        let all: Vec<BrokerId> = self.slots().keys().copied().collect();
        let ids = ids.unwrap_or(&all);
        let shown = if is_expired { CertState::Expired } else { CertState::Valid };
        let mut is_done = false;
        for (listener, id) in self.extra_listeners.iter().flat_map(|listener| ids.iter().map(move |id| (listener, *id)))
        {
            if let Some(resolver) = listener.cert_resolver(id) {
                resolver.replace(shown);
                is_done = true;
            }
        }
        if !is_done {
            return Err("no listener of the cluster uses TLS: start it with --secure".to_owned());
        }
        for id in ids {
            let expired = format!("cert expire {id}");
            self.host.watch().end_faults(|fault| fault == expired);
            self.emit(if is_expired {
                HostEvent::FaultBegan { sort: FaultCategory::Access, text: expired, brokers: vec![*id] }
            } else {
                HostEvent::FaultEnded { text: format!("cert renew {id}"), broker: Some(*id) }
            });
        }
        Ok(())
    }

    /// The brokers that show a certificate that has expired.
    fn brokers_with_expired_certs(&self) -> Vec<BrokerId> {
        let ids: Vec<BrokerId> = self.slots().keys().copied().collect();
        let shows = |id: &BrokerId| {
            let mut resolvers = self.extra_listeners.iter().filter_map(|listener| listener.cert_resolver(*id));
            resolvers.any(|resolver| resolver.cert_state() == CertState::Expired)
        };
        ids.into_iter().filter(shows).collect()
    }

    /// Replaces the brokers' expired certificates.
    pub(super) fn renew_expired(&self) {
        let expired = self.brokers_with_expired_certs();
        if !expired.is_empty() {
            // They have one.
            let _ = self.change_certificates(Some(&expired), false);
        }
    }

    /// Begins or ends a fault of a user.
    ///
    /// # Errors
    /// If there is no such user, or the brokers do not do it.
    pub(super) fn change_user(&self, command: &UserCommand) -> Result<(), String> {
        let name = command.name();
        let passwords = self.security.as_ref().map(|security| &security.passwords);
        let passwords = passwords.filter(|passwords| !passwords.is_empty());
        let passwords = passwords.ok_or("the cluster has no users: start it with --secure")?;
        let known = || passwords.keys().cloned().collect::<Vec<_>>().join(", ");
        let own = passwords.get(name).ok_or_else(|| format!("there is no user {name}, but {}", known()))?;
        let direct = &mut self.plaintext_client()?;
        let fault = match command {
            UserCommand::Lock { .. } => {
                if self.faults().users.get(name) != Some(&LOCKED) {
                    users::delete_credentials(name, direct)?;
                }
                Some(LOCKED)
            }
            UserCommand::Password { .. } => {
                users::set_credentials(name, &users::generate_password(), direct)?;
                Some("has another password")
            }
            UserCommand::Restore { .. } => {
                users::set_credentials(name, own, direct)?;
                None
            }
            UserCommand::Scram(_) => return Err(format!("`{}` is no fault", Command::User(command.clone()))),
        };
        let text = Command::User(command.clone()).to_string();
        let began = ["lock", "password"].map(|verb| format!("user {verb} {name}"));
        self.host.watch().end_faults(|fault| began.iter().any(|began| began == fault));
        match fault {
            Some(fault) => {
                self.faults().users.insert(name.to_owned(), fault);
                self.emit(HostEvent::FaultBegan { sort: FaultCategory::Access, text, brokers: Vec::new() });
            }
            None => {
                self.faults().users.remove(name);
                self.emit(HostEvent::FaultEnded { text, broker: None });
            }
        }
        Ok(())
    }

    /// Lets every user log in again as its clients do.
    ///
    /// # Errors
    /// If the brokers do not do it.
    pub(super) fn restore_users(&self) -> Result<(), String> {
        let names: Vec<String> = self.faults().users.keys().cloned().collect();
        names.into_iter().try_for_each(|name| self.change_user(&UserCommand::Restore { name }))
    }

    /// Faults that keep clients out.
    pub(super) fn access_faults(&self) -> Vec<FaultDescription> {
        let certificate = |id: &BrokerId| {
            let text = format!("certificate of {id} expired");
            FaultDescription::new(FaultKind::Access, text, &format!("cert renew {id}")).with_chip(*id, "expired")
        };
        let mut found: Vec<FaultDescription> = self.brokers_with_expired_certs().iter().map(certificate).collect();
        found.extend(self.faults().users.iter().map(|(name, fault)| {
            FaultDescription::new(FaultKind::Access, format!("user {name} {fault}"), &format!("user restore {name}"))
        }));
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::listeners::apply_listener_configs;
    use kafkarium_net::client_config::keystores;
    use kafkarium_storage::files::observe;
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    /// Everything in a data folder by its relative path: the permissions, and the content of a file.
    type Snapshot = BTreeMap<PathBuf, (u32, Option<Vec<u8>>)>;

    fn snapshot(data: &Path) -> Snapshot {
        let (mut found, mut folders) = (Snapshot::new(), vec![data.to_owned()]);
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(folder).expect("a folder") {
                let path = entry.expect("an entry").path();
                let mode = fs::metadata(&path).expect("it exists").permissions().mode() & 0o777;
                found.insert(path.strip_prefix(data).expect("inside").to_owned(), (mode, fs::read(&path).ok()));
                folders.extend(path.is_dir().then_some(path));
            }
        }
        found
    }

    fn restore(snapshot: &Snapshot) -> tempfile::TempDir {
        let data = tempfile::tempdir().expect("a folder");
        for (path, (mode, content)) in snapshot.iter() {
            let path = data.path().join(path);
            content
                .as_ref()
                .map_or_else(|| fs::create_dir(&path), |content| fs::write(&path, content))
                .expect("written");
            fs::set_permissions(&path, fs::Permissions::from_mode(*mode)).expect("its owner");
        }
        data
    }

    /// What a start with `--secure` does to the folder.
    fn start(data: &Path) -> ClusterSecurity {
        let options = ClusterOptions { is_secure: true, ..ClusterOptions::default() };
        let security = ClusterSecurity::open(data, &options).expect("it starts").expect("secured");
        client_files::write_user_files(&security.folder, "localhost:1", &security.authority, &security.passwords)
            .expect("written");
        security
    }

    /// Kills a start at each crash point, and starts again. `kept` are the files that both starts must not change.
    fn start_after_each_crash(before: &Snapshot, kept: &[&str]) {
        let (data, (sender, receiver)) = (restore(before), std::sync::mpsc::channel());
        let path = data.path().to_owned();
        let guard = observe(data.path(), move || sender.send(snapshot(&path)).expect("a receiver"));
        start(data.path());
        drop(guard);
        let (mut states, complete): (Vec<Snapshot>, _) = (receiver.into_iter().collect(), snapshot(data.path()));
        states.dedup();
        assert!(states.len() > 100 && states.last() == Some(&complete), "{} crash points", states.len());
        let file = |state: &Snapshot, name: &str| {
            state.get(&Path::new(SECURITY_FOLDER).join(name)).and_then(|(_, content)| content.clone())
        };
        for (point, state) in states.iter().enumerate() {
            let data = restore(state);
            let security = start(data.path());
            let after = snapshot(data.path());
            assert!(after.keys().eq(complete.keys()), "point {point}: {:?}", after.keys().collect::<Vec<_>>());
            assert!(after.values().all(|(mode, _)| mode & 0o077 == 0), "point {point}: others have permissions");
            for name in ["authority.pem", "passwords.json", "delegation-token.key"] {
                // Clients may have a secret from the moment at which it is in its file.
                let is_final = file(state, name) == file(&complete, name);
                assert!(is_final || file(state, name) == file(before, name), "point {point}: {name} is incomplete");
                assert!(!is_final || file(&after, name) == file(state, name), "point {point}: {name} is replaced");
                assert!(!kept.contains(&name) || file(&after, name) == file(before, name), "point {point}: {name}");
            }
            let trusted = keystores::certificates(&file(&after, client_files::CA_FILE).expect("written"), None);
            assert_eq!(trusted, Ok(vec![security.authority.certificate().clone()]), "point {point}");
        }
    }

    /// A complete folder, with one file replaced.
    fn started_with(name: &str, content: &str) -> Snapshot {
        let data = tempfile::tempdir().expect("a folder");
        fs::write(start(data.path()).folder.join(name), content).expect("written");
        snapshot(data.path())
    }

    #[test]
    fn a_first_start_can_be_killed_at_any_point() {
        start_after_each_crash(&Snapshot::new(), &[]);
    }

    #[test]
    fn a_start_that_adds_users_and_restricts_permissions_can_be_killed_at_any_point() {
        let mut before = started_with("passwords.json", r#"{"app": "kept"}"#);
        before.retain(|path, _| !path.starts_with("secure/reader"));
        before.values_mut().for_each(|(mode, _)| *mode |= 0o044);
        start_after_each_crash(&before, &["authority.pem", "delegation-token.key"]);
        assert_eq!(start(restore(&before).path()).passwords.get("app").map(Secret::reveal), Some("kept"));
    }

    #[test]
    fn the_renewal_of_an_expired_ca_can_be_killed_at_any_point() {
        let (key, mut params) = (rcgen::KeyPair::generate().expect("a key"), rcgen::CertificateParams::default());
        params.not_after = rcgen::date_time_ymd(1999, 1, 1);
        let expired = params.self_signed(&key).expect("signed");
        let before = started_with("authority.pem", &(expired.pem() + &key.serialize_pem()));
        start_after_each_crash(&before, &["passwords.json", "delegation-token.key"]);
        assert_ne!(start(restore(&before).path()).authority.certificate(), expired.der());
    }

    #[test]
    fn a_start_without_security_restricts_the_keys_of_an_earlier_one() {
        let mut before = started_with("notes.txt", "");
        before.values_mut().for_each(|(mode, _)| *mode |= 0o066);
        let data = restore(&before);
        assert!(ClusterSecurity::open(data.path(), &ClusterOptions::default()).expect("it starts").is_none());
        assert!(snapshot(data.path()).values().all(|(mode, _)| mode & 0o077 == 0));
    }

    #[test]
    fn only_the_plain_listener_is_added_to_own_super_users() {
        let super_users = |settings: &[&str]| {
            let settings = settings.iter().map(|setting| setting.parse().expect("KEY=VALUE")).collect();
            let options =
                apply_listener_configs(ClusterOptions { is_secure: true, settings, ..ClusterOptions::default() })?;
            let mut users: BTreeSet<String> = ["User:deploy".to_owned()].into_iter().collect();
            add_plain_super_user(&options, &mut users).map(|()| users.iter().cloned().collect::<Vec<_>>().join(";"))
        };
        let (listeners, both) = ("listeners=PLAINTEXT://:1,SSL://:11", Ok("User:ANONYMOUS;User:deploy".to_owned()));
        assert_eq!(super_users(&[]), both);
        assert_eq!(super_users(&[listeners, "ssl.client.auth=required"]), both);
        let refused = super_users(&[listeners, "ssl.client.auth=requested"]).expect_err("anonymous clients");
        assert!(refused.contains("super.users") && refused.contains("clients of SSL"), "{refused}");
    }
}
