//! The variables of Kafka's container images: `KAFKA_*` of Apache, Confluent, Debezium and
//! wurstmeister, and `KAFKA_CFG_*` of Bitnami.
//!
//! The rules are those of the images' start scripts. A variable's name is the setting's name in
//! upper case, with `_` for a dot, `__` for an underscore and `___` for a hyphen. Some variables
//! name files in the image's folders instead.

use super::logins;
use super::settings::{BrokerSetting, BrokerSettings, SettingOrigin};
use kafkarium_base::config_def::ConfigScope;
use kafkarium_base::config_table::{find_config_def, split_list};
use kafkarium_net::client_config::{read_text_file, unescape_property_value};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

const PREFIX: &str = "KAFKA_";
const BITNAMI_PREFIX: &str = "KAFKA_CFG_";
/// The option of Java that names a file with logins.
const JAAS_FILE_OPTION: &str = "-Djava.security.auth.login.config=";

/// The endings of variables that name a file in the folder of secrets, and the ending of their
/// setting.
const STORE_FILES: [(&str, &str); 2] =
    [("keystore.filename", "keystore.location"), ("truststore.filename", "truststore.location")];
/// The same for variables that name a file with a password.
const PASSWORD_FILES: [(&str, &str); 3] = [
    ("ssl.key.credentials", "ssl.key.password"),
    ("keystore.credentials", "keystore.password"),
    ("truststore.credentials", "truststore.password"),
];

/// Apache's and Confluent's folder with key stores and their passwords.
const SECRETS_FOLDER: &str = "/etc/kafka/secrets";
/// Bitnami's folders with key stores.
const CERTIFICATE_FOLDERS: [&str; 2] =
    ["/opt/bitnami/kafka/config/certs", "/bitnami/kafka/config/certs"];
/// Where Apache's and Bitnami's images take a `server.properties` from.
const CONFIG_FOLDERS: [&str; 3] =
    ["/mnt/shared/config", "/bitnami/kafka/config", "/opt/bitnami/kafka/config"];

/// The variables that Debezium's image has without the prefix.
const DEBEZIUM_VARIABLES: [&str; 6] = [
    "ADVERTISED_HOST_NAME",
    "ADVERTISED_PORT",
    "BROKER_ID",
    "CREATE_TOPICS",
    "NODE_ID",
    "ZOOKEEPER_CONNECT",
];
/// Variables that only Bitnami's image has, besides those with its prefix.
const BITNAMI_VARIABLES: [&str; 4] = [
    "KAFKA_CERTIFICATE_PASSWORD",
    "KAFKA_CLIENT_USERS",
    "KAFKA_TLS_TYPE",
    "ALLOW_PLAINTEXT_LISTENER",
];
/// The endings of the variables whose value can be in a file, which the variable with `_FILE` after
/// its name names.
const FILE_VARIABLE_ENDINGS: [&str; 10] = [
    "_CLIENT_AUTH",
    "_CLUSTER_ID",
    "_JAAS_CONFIG",
    "_MECHANISMS",
    "_OPTS",
    "_PASSWORD",
    "_PASSWORDS",
    "_SECRET_KEY",
    "_USER",
    "_USERS",
];

/// Where the files of a container are on this machine. By default this process runs in the
/// container.
#[derive(Debug, Clone, Default)]
pub struct ContainerFiles {
    /// Each mount's path in the container and on this machine.
    mounts: Option<Vec<(PathBuf, PathBuf)>>,
}

impl ContainerFiles {
    /// The files of a container that has only these mounts: the path in the container, and that on
    /// this machine.
    pub fn from_mounts(mounts: Vec<(PathBuf, PathBuf)>) -> ContainerFiles {
        ContainerFiles { mounts: Some(mounts) }
    }

    /// The path on this machine; `None` if no mount has it.
    pub fn resolve(&self, path: impl AsRef<Path>) -> Option<PathBuf> {
        let path = path.as_ref();
        let Some(mounts) = &self.mounts else { return Some(path.to_owned()) };

        // The innermost mount counts.
        let below = mounts
            .iter()
            .filter_map(|(target, source)| Some((path.strip_prefix(target).ok()?, source)));
        let (rest, source) = below.min_by_key(|(rest, _)| rest.components().count())?;
        Some(if rest.as_os_str().is_empty() { source.clone() } else { source.join(rest) })
    }

    /// The mounted `server.properties`, if there is one.
    pub fn mounted_properties(&self) -> Option<PathBuf> {
        let paths = CONFIG_FOLDERS
            .iter()
            .filter_map(|folder| self.resolve(format!("{folder}/server.properties")));
        paths.into_iter().find(|path| path.is_file())
    }

    /// The content of a file, without the end of its last line.
    fn read_secret(&self, path: impl AsRef<Path>) -> io::Result<String> {
        let path = self.resolve(path).ok_or_else(|| io::Error::other("no volume has it"))?;
        Ok(read_text_file(&path)?.trim_end_matches(['\r', '\n']).to_owned())
    }
}

/// The setting that a variable stands for; `None` if it is no variable of the images.
fn setting_name(variable: &str) -> Option<String> {
    let name = match variable {
        "CLUSTER_ID" | "KAFKA_KRAFT_CLUSTER_ID" => "CLUSTER_ID",
        "KAFKA_TLS_CLIENT_AUTH" => "SSL_CLIENT_AUTH",
        _ => variable.strip_prefix(BITNAMI_PREFIX).or(variable.strip_prefix(PREFIX))?,
    };
    let dotted = name.to_ascii_lowercase().replace('_', ".");
    Some(dotted.replace("...", "-").replace("..", "_"))
}

/// The warning for a start that does not read the variables; `None` if none of them is a setting of
/// brokers.
pub fn unused_variables_warning(variables: &BTreeMap<String, String>) -> Option<String> {
    let is_setting = |name: &&str| {
        setting_name(name).is_some_and(|key| find_config_def(ConfigScope::Broker, &key).is_some())
    };
    let names: Vec<&str> = variables.keys().map(String::as_str).filter(is_setting).collect();
    (!names.is_empty())
        .then(|| format!("these variables are not used without --from-env: {}", names.join(", ")))
}

impl BrokerSettings {
    /// Adds the settings that the images take from these variables.
    pub fn add_variables(&mut self, variables: &BTreeMap<String, String>, files: &ContainerFiles) {
        let is_bitnami = |name: &String| {
            name.starts_with(BITNAMI_PREFIX) || BITNAMI_VARIABLES.contains(&name.as_str())
        };
        let is_bitnami = variables.keys().any(is_bitnami);

        let mut variables = self.resolve_variables(variables, files);
        let has_stores = self.add_bitnami_stores(&mut variables, files);
        self.add_bitnami_users(&mut variables);

        // Bitnami's image has variables of its own with the short prefix, so its settings come
        // last.
        let (bitnami, others): (Vec<_>, Vec<_>) =
            variables.iter().partition(|(name, _)| name.starts_with(BITNAMI_PREFIX));
        for (name, value) in others.into_iter().chain(bitnami) {
            let prefixed = format!("{PREFIX}{name}");
            let is_of_debezium =
                DEBEZIUM_VARIABLES.contains(&name.as_str()) && !variables.contains_key(&prefixed);
            let full_name = if is_of_debezium { &prefixed } else { name };
            let Some(key) = setting_name(full_name) else { continue };

            // The images write the value into a properties file, so users continue long lines with
            // a backslash.
            let value = unescape_property_value(value).unwrap_or_else(|| value.clone());
            let setting =
                BrokerSetting { key, value, origin: SettingOrigin::Variable(name.clone()) };
            if name == "KAFKA_OPTS" {
                self.add_java_options(setting, files);
            } else {
                self.add_variable(setting, files);
            }
        }

        if variables.contains_key("KAFKA_ADVERTISED_LISTENERS") && self.get("listeners").is_none() {
            self.derive_listeners();
        }
        self.resolve_store_paths(files);
        if is_bitnami || has_stores {
            self.add_default("ssl.client.auth", "required");
        }
    }

    /// The variables without the empty ones, and with the content of the files that variables with
    /// `_FILE` name.
    fn resolve_variables(
        &mut self,
        variables: &BTreeMap<String, String>,
        files: &ContainerFiles,
    ) -> BTreeMap<String, String> {
        let mut resolved = BTreeMap::new();
        // In this order a variable with `_FILE` follows the one without, and overrides it.
        for (name, value) in variables {
            let takes_file = |base: &&str| {
                base.starts_with(PREFIX)
                    && FILE_VARIABLE_ENDINGS.iter().any(|ending| base.ends_with(ending))
            };

            if value.trim().is_empty() {
                // It resets the value of a `server.properties`. Without listeners the images keep
                // those of the file.
                if let Some(key) = setting_name(name).filter(|key| !key.ends_with("listeners")) {
                    self.take(&key);
                }
            } else if let Some(base) = name.strip_suffix("_FILE").filter(takes_file) {
                match files.read_secret(value.trim()) {
                    Ok(content) => {
                        resolved.insert(base.to_owned(), content);
                    }
                    Err(error) => self
                        .refuse_at(name, format!("name a file with the value of {base}: {error}")),
                }
            } else {
                resolved.insert(name.clone(), value.clone());
            }
        }
        resolved
    }

    /// Replaces the paths of key stores in the container by those on this machine.
    fn resolve_store_paths(&mut self, files: &ContainerFiles) {
        for setting in self.take_where(|key| key.contains("ssl.") && key.ends_with(".location")) {
            // A path that stays is reported if a listener needs it.
            let value = files
                .resolve(setting.value.trim())
                .map_or(setting.value.clone(), |path| path.display().to_string());
            self.add(BrokerSetting { value, ..setting });
        }
    }

    /// Adds the setting of a variable. One that names a file in the folder of secrets becomes the
    /// path of a store, or the password in that file.
    fn add_variable(&mut self, setting: BrokerSetting, files: &ContainerFiles) {
        let renamed = |table: &[(&str, &str)]| {
            table.iter().find_map(|(ending, name)| {
                Some(format!("{}{name}", setting.key.strip_suffix(ending)?))
            })
        };
        let path = Path::new(SECRETS_FOLDER).join(setting.value.trim());

        if let Some(key) = renamed(&STORE_FILES) {
            self.add(BrokerSetting { key, value: path.display().to_string(), ..setting });
        } else if let Some(key) = renamed(&PASSWORD_FILES) {
            match files.read_secret(&path) {
                Ok(value) => self.add(BrokerSetting { key, value, ..setting }),
                // Some users write the password itself here, so the message has no file name.
                Err(error) => {
                    self.refuse(
                        &setting,
                        format!("name a file with the password in {SECRETS_FOLDER}: {error}"),
                    );
                }
            }
        } else {
            self.add(setting);
        }
    }

    /// Takes the file with logins from the options for Java. The others have no effect.
    fn add_java_options(&mut self, setting: BrokerSetting, files: &ContainerFiles) {
        let options: Vec<&str> = setting.value.split_whitespace().collect();
        let file = options.iter().find_map(|option| option.strip_prefix(JAAS_FILE_OPTION));
        let Some(file) = file else {
            self.note_unneeded(&setting);
            return;
        };

        let path = file.trim_matches(['"', '\'']);
        match files.resolve(path).map(|path| path.display().to_string()) {
            Some(value) => self.add(BrokerSetting {
                key: logins::JAAS_FILE.to_owned(),
                value,
                ..setting.clone()
            }),
            None => self.ignore_because(
                &setting,
                &format!("no volume has {path}: add its users with `kafkarium users add`"),
            ),
        }
    }

    /// Without `KAFKA_LISTENERS` a broker listens on the advertised ports.
    fn derive_listeners(&mut self) {
        let Some(advertised) = self.get("advertised.listeners").cloned() else { return };
        let without_host =
            |listener: &str| match (listener.split_once("://"), listener.rsplit_once(':')) {
                (Some((name, _)), Some((_, port))) => format!("{name}://:{port}"),
                _ => listener.to_owned(),
            };
        let value = split_list(&advertised.value).map(without_host).collect::<Vec<_>>().join(",");
        self.add(BrokerSetting { key: "listeners".to_owned(), value, ..advertised });
    }

    /// Bitnami's image finds the stores by their file names, and has one password for all. Returns
    /// whether there are any.
    fn add_bitnami_stores(
        &mut self,
        variables: &mut BTreeMap<String, String>,
        files: &ContainerFiles,
    ) -> bool {
        const PASSWORD: &str = "KAFKA_CERTIFICATE_PASSWORD";
        let mut add = |key: &str, value: String, name: String| {
            self.add(BrokerSetting {
                key: key.to_owned(),
                value,
                origin: SettingOrigin::Variable(name),
            });
        };

        let mut has_store = false;
        for (file, key) in [
            ("kafka.keystore.jks", "ssl.keystore.location"),
            ("kafka.keystore.pem", "ssl.certificate.location"),
            ("kafka.keystore.key", "ssl.key.location"),
            ("kafka.truststore.jks", "ssl.truststore.location"),
            ("kafka.truststore.pem", "ssl.truststore.location"),
        ] {
            let paths = CERTIFICATE_FOLDERS.map(|folder| format!("{folder}/{file}"));
            if let Some(path) = paths
                .into_iter()
                .find(|path| files.resolve(path).is_some_and(|path| path.is_file()))
            {
                has_store = true;
                add(key, path.clone(), path);
            }
        }
        if !has_store {
            return false;
        }

        // The content of a store shows its type.
        variables.remove("KAFKA_TLS_TYPE");
        if let Some(password) = variables.remove(PASSWORD) {
            for key in ["ssl.keystore.password", "ssl.key.password", "ssl.truststore.password"] {
                add(key, password.clone(), PASSWORD.to_owned());
            }
        }
        true
    }

    /// Bitnami's image has the users of clients in two lists.
    fn add_bitnami_users(&mut self, variables: &mut BTreeMap<String, String>) {
        const USERS: &str = "KAFKA_CLIENT_USERS";
        const PASSWORDS: &str = "KAFKA_CLIENT_PASSWORDS";
        let Some(users) = variables.remove(USERS) else { return };
        let passwords = variables.remove(PASSWORDS).unwrap_or_default();

        let split = |list: &str| -> Vec<String> {
            list.split([',', ';', ' ']).filter(|item| !item.is_empty()).map(str::to_owned).collect()
        };
        let users = split(&users);
        let passwords = split(&passwords);
        if users.len() != passwords.len() {
            self.refuse_at(PASSWORDS, format!("write one password for each user in {USERS}"));
            return;
        }

        for (user, value) in users.into_iter().zip(passwords) {
            let key = format!("{}{user}", logins::USER_PREFIX);
            self.add(BrokerSetting {
                key,
                value,
                origin: SettingOrigin::Variable(USERS.to_owned()),
            });
        }
    }
}
