//! What a cluster with `--secure` or TLS stores in its folder `secure/`, and the settings that it
//! implies.

use crate::data_dir::SECURITY_FOLDER;
use crate::options::{ClusterOptions, ExtraListenerOptions};
use crate::security::authority::CertAuthority;
use crate::security::{files, users};
use kafkarium_base::config_table::AUTHORIZER;
use kafkarium_base::secret_keys::DelegationSecretKey;
use kafkarium_client::secret::Secret;
use kafkarium_storage::files::{restrict_to_owner, sync_folder};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The principal of the plain listener's clients, above all the console.
const ANONYMOUS: &str = "User:ANONYMOUS";

/// The files in `secure/` that only a start with `--secure` creates.
const PASSWORDS_FILE: &str = "passwords.json";
const TOKEN_KEY_FILE: &str = "delegation-token.key";

/// The defaults of `--secure`.
pub const SECURE_DEFAULTS: [(&str, &str); 2] =
    [("authorizer.class.name", AUTHORIZER), ("super.users", "User:admin;User:ANONYMOUS")];

/// The certificate authority, the user passwords and the delegation token key of a live cluster.
#[derive(Debug)]
pub struct ClusterSecrets {
    pub folder: PathBuf,
    pub authority: Arc<CertAuthority>,
    /// By user.
    pub passwords: BTreeMap<String, Secret>,
    /// Whether these passwords are from an earlier start.
    pub has_earlier_passwords: bool,
    /// The key that signs delegation tokens, if there are users.
    token_key: Option<DelegationSecretKey>,
}

impl ClusterSecrets {
    /// Reads it from a cluster's data folder; the first start creates it. `None`: no listener needs
    /// it.
    ///
    /// # Errors
    /// The error of the disk, or which file is damaged.
    pub fn open(data: &Path, options: &ClusterOptions) -> io::Result<Option<ClusterSecrets>> {
        let folder = data.join(SECURITY_FOLDER);
        // Also if this start does not use the folder: the keys in it stay valid.
        restrict_to_owner(&folder);
        if !options.is_secure
            && !options.listeners.iter().any(|listener| listener.protocol.uses_tls())
        {
            return Ok(None);
        }

        files::create_private_dir(&folder)?;
        let authority = Arc::new(CertAuthority::open(&folder.join("authority.pem"))?);

        let passwords_file = folder.join(PASSWORDS_FILE);
        let has_earlier_passwords = options.is_secure && passwords_file.exists();
        let mut passwords = if options.is_secure {
            users::load_or_create_passwords(&passwords_file)?
        } else {
            BTreeMap::default()
        };
        // The files for clients need the password that the settings give to `admin`, `app` or
        // `reader`.
        for (user, password) in &mut passwords {
            if let Some(configured) = options.users.get(user) {
                password.clone_from(configured);
            }
        }

        let token_key = if options.is_secure {
            users::load_or_create_token_key(&folder.join(TOKEN_KEY_FILE))?
        } else {
            None
        };
        sync_folder(&folder).map_err(|error| files::error_with_path(&folder, &error))?;
        Ok(Some(ClusterSecrets { folder, authority, passwords, has_earlier_passwords, token_key }))
    }

    /// The key that signs delegation tokens, unless a setting has another one.
    pub fn token_key(&self) -> Option<&DelegationSecretKey> {
        self.token_key.as_ref()
    }

    /// The CA of the brokers' certificates.
    pub fn authority(&self) -> &Arc<CertAuthority> {
        &self.authority
    }
}

/// Keeps a forgotten `--secure` from opening the data of a folder to the network.
///
/// # Errors
/// If an earlier start had `--secure`, and this one would open a listener without a login.
pub fn check_forgotten_secure(data: &Path, options: &ClusterOptions) -> Result<(), String> {
    let has_file = |name| data.join(SECURITY_FOLDER).join(name).exists();
    let was_secure = has_file(PASSWORDS_FILE) || has_file(TOKEN_KEY_FILE);
    if was_secure && !options.is_secure { options.check_start_without_secure() } else { Ok(()) }
}

/// Adds `User:ANONYMOUS` to the super users of a cluster with `--secure` or an internal plain
/// listener: the cluster creates its users, and the console works, through the plain listener.
///
/// # Errors
/// If that would give all rights to the anonymous clients of another listener too.
pub fn add_anonymous_super_user(
    options: &ClusterOptions,
    super_users: &mut BTreeSet<String>,
) -> Result<(), String> {
    if !(options.is_secure || options.is_plain_listener_internal) || super_users.contains(ANONYMOUS)
    {
        return Ok(());
    }

    let is_anonymous = |listener: &&ExtraListenerOptions| listener.admits_anonymous();
    if let Some(ExtraListenerOptions { name, .. }) = options.listeners.iter().find(is_anonymous) {
        if !options.is_secure {
            // The console has the rights of that listener's clients.
            return Ok(());
        }
        return Err(format!(
            "--secure needs {ANONYMOUS} in super.users, which gives all rights to clients of \
             {name} without a certificate: add it, or use SSL with ssl.client.auth=required"
        ));
    }

    super_users.insert(ANONYMOUS.to_owned());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::security::client_files;
    use crate::server_config::apply_own_settings;
    use kafkarium_net::client_config::keystores;
    use kafkarium_storage::files::observe_changes;
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    /// Everything in a data folder by its relative path: the permissions, and the content of a
    /// file.
    type FolderSnapshot = BTreeMap<PathBuf, (u32, Option<Vec<u8>>)>;

    fn snapshot(data: &Path) -> FolderSnapshot {
        let mut found = FolderSnapshot::new();
        let mut folders = vec![data.to_owned()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(folder).expect("a folder") {
                let path = entry.expect("an entry").path();
                let mode = fs::metadata(&path).expect("it exists").permissions().mode() & 0o777;
                found.insert(
                    path.strip_prefix(data).expect("inside").to_owned(),
                    (mode, fs::read(&path).ok()),
                );
                folders.extend(path.is_dir().then_some(path));
            }
        }
        found
    }

    fn restore(snapshot: &FolderSnapshot) -> tempfile::TempDir {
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
    fn start(data: &Path) -> ClusterSecrets {
        let options = ClusterOptions { is_secure: true, ..ClusterOptions::default() };
        let security = ClusterSecrets::open(data, &options).expect("it starts").expect("secured");
        client_files::write_user_files(
            &security.folder,
            "localhost:1",
            &security.authority,
            &security.passwords,
        )
        .expect("written");
        security
    }

    /// Kills a start at each crash point, and starts again. `kept` are the files that both starts
    /// must not change.
    fn start_after_each_crash(before: &FolderSnapshot, kept: &[&str]) {
        let data = restore(before);
        let (sender, receiver) = std::sync::mpsc::channel();
        let path = data.path().to_owned();
        let guard =
            observe_changes(data.path(), move || sender.send(snapshot(&path)).expect("a receiver"));
        start(data.path());
        drop(guard);
        let mut states: Vec<FolderSnapshot> = receiver.into_iter().collect();
        let complete = snapshot(data.path());
        states.dedup();
        assert!(
            states.len() > 100 && states.last() == Some(&complete),
            "{} crash points",
            states.len()
        );
        let file = |state: &FolderSnapshot, name: &str| {
            state
                .get(&Path::new(SECURITY_FOLDER).join(name))
                .and_then(|(_, content)| content.clone())
        };
        for (point, state) in states.iter().enumerate() {
            let data = restore(state);
            let security = start(data.path());
            let after = snapshot(data.path());
            assert!(
                after.keys().eq(complete.keys()),
                "point {point}: {:?}",
                after.keys().collect::<Vec<_>>()
            );
            assert!(
                after.values().all(|(mode, _)| mode & 0o077 == 0),
                "point {point}: others have permissions"
            );
            for name in ["authority.pem", "passwords.json", "delegation-token.key"] {
                // Clients may have a secret from the moment at which it is in its file.
                let is_final = file(state, name) == file(&complete, name);
                assert!(
                    is_final || file(state, name) == file(before, name),
                    "point {point}: {name} is incomplete"
                );
                assert!(
                    !is_final || file(&after, name) == file(state, name),
                    "point {point}: {name} is replaced"
                );
                assert!(
                    !kept.contains(&name) || file(&after, name) == file(before, name),
                    "point {point}: {name}"
                );
            }
            let trusted = keystores::parse_certificates(
                &file(&after, client_files::CA_FILE).expect("written"),
                None,
            );
            assert_eq!(
                trusted,
                Ok(vec![security.authority.certificate().clone()]),
                "point {point}"
            );
        }
    }

    /// A complete folder, with one file replaced.
    fn started_with(name: &str, content: &str) -> FolderSnapshot {
        let data = tempfile::tempdir().expect("a folder");
        fs::write(start(data.path()).folder.join(name), content).expect("written");
        snapshot(data.path())
    }

    #[test]
    #[ignore = "slow"]
    fn a_first_start_can_be_killed_at_any_point() {
        start_after_each_crash(&FolderSnapshot::new(), &[]);
    }

    #[test]
    #[ignore = "slow"]
    fn a_start_that_adds_users_and_restricts_permissions_can_be_killed_at_any_point() {
        let mut before = started_with("passwords.json", r#"{"app": "kept"}"#);
        before.retain(|path, _| !path.starts_with("secure/reader"));
        before.values_mut().for_each(|(mode, _)| *mode |= 0o044);
        start_after_each_crash(&before, &["authority.pem", "delegation-token.key"]);
        assert_eq!(
            start(restore(&before).path()).passwords.get("app").map(Secret::reveal),
            Some("kept")
        );
    }

    #[test]
    #[ignore = "slow"]
    fn the_renewal_of_an_expired_ca_can_be_killed_at_any_point() {
        let key = rcgen::KeyPair::generate().expect("a key");
        let mut params = rcgen::CertificateParams::default();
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
        assert!(
            ClusterSecrets::open(data.path(), &ClusterOptions::default())
                .expect("it starts")
                .is_none()
        );
        assert!(snapshot(data.path()).values().all(|(mode, _)| mode & 0o077 == 0));
    }

    #[test]
    fn only_a_folder_that_has_had_secure_needs_set_to_be_opened() {
        let options_of = |settings: &str| {
            let settings = settings.split_whitespace().map(|one| one.parse().expect("KEY=VALUE"));
            let listen = std::net::Ipv4Addr::UNSPECIFIED.into();
            let options = ClusterOptions {
                listen,
                settings: settings.collect(),
                ..ClusterOptions::default()
            };
            apply_own_settings(options, &mut Default::default()).expect("valid")
        };
        let data = tempfile::tempdir().expect("a folder");
        let is_allowed =
            |settings| check_forgotten_secure(data.path(), &options_of(settings)).is_ok();

        let with_tls = "listeners=SSL://:1";
        ClusterSecrets::open(data.path(), &options_of(with_tls)).expect("it starts");
        assert!(is_allowed("") && is_allowed(with_tls));

        start(data.path());
        assert!(!is_allowed("") && !is_allowed(with_tls));
        assert!(is_allowed("listeners=PLAINTEXT://0.0.0.0:1"));
        assert!(is_allowed("listeners=SSL://:1 ssl.client.auth=required"));
    }

    #[test]
    fn only_the_plain_listener_is_added_to_own_super_users() {
        let super_users = |settings: &[&str]| {
            let settings =
                settings.iter().map(|setting| setting.parse().expect("KEY=VALUE")).collect();
            let options = ClusterOptions { is_secure: true, settings, ..ClusterOptions::default() };
            let options = apply_own_settings(options, &mut Default::default()).expect("valid");
            let mut users: BTreeSet<String> = ["User:deploy".to_owned()].into_iter().collect();
            add_anonymous_super_user(&options, &mut users)
                .map(|()| users.iter().cloned().collect::<Vec<_>>().join(";"))
        };
        let listeners = "listeners=PLAINTEXT://:1,SSL://:11";
        let both = Ok("User:ANONYMOUS;User:deploy".to_owned());
        assert_eq!(super_users(&[]), both);
        assert_eq!(super_users(&[listeners, "ssl.client.auth=required"]), both);
        let refused =
            super_users(&[listeners, "ssl.client.auth=requested"]).expect_err("anonymous clients");
        assert!(refused.contains("super.users") && refused.contains("clients of SSL"), "{refused}");
    }
}
