//! The variables of Kafka's container images: `KAFKA_*` of Apache and Confluent, and `KAFKA_CFG_*` of Bitnami.
//!
//! The rules are those of the images' start scripts. A variable's name is the setting's name in upper case, with `_` for
//! a dot, `__` for an underscore and `___` for a hyphen. Some variables name files in the image's folders instead.

use super::logins;
use super::settings::{BrokerSetting, BrokerSettings, SettingOrigin};
use kafkarium_engine::controller::config_def::ConfigScope;
use kafkarium_engine::controller::config_table::{find_config_def, split_list};
use kafkarium_net::client_config::{read_text_file, unescape_property_value};
use std::collections::BTreeMap;
use std::path::PathBuf;

const PREFIX: &str = "KAFKA_";
const BITNAMI_PREFIX: &str = "KAFKA_CFG_";
/// The option of Java that names a file with logins.
const JAAS_FILE_OPTION: &str = "-Djava.security.auth.login.config=";

/// The endings of variables that name a file in the folder of secrets, and the ending of their setting.
const STORE_FILES: [(&str, &str); 2] =
    [("keystore.filename", "keystore.location"), ("truststore.filename", "truststore.location")];
/// The same for variables that name a file with a password.
const PASSWORD_FILES: [(&str, &str); 3] = [
    ("ssl.key.credentials", "ssl.key.password"),
    ("keystore.credentials", "keystore.password"),
    ("truststore.credentials", "truststore.password"),
];

/// The folders that users mount into the images.
#[derive(Debug, Clone)]
pub struct ImageFolders {
    /// Apache's folder with a `server.properties`.
    pub config: PathBuf,
    /// Apache's and Confluent's folder with key stores and their passwords.
    pub secrets: PathBuf,
    /// Bitnami's folder with key stores.
    pub certificates: PathBuf,
}

impl Default for ImageFolders {
    fn default() -> ImageFolders {
        ImageFolders {
            config: "/mnt/shared/config".into(),
            secrets: "/etc/kafka/secrets".into(),
            certificates: "/opt/bitnami/kafka/config/certs".into(),
        }
    }
}

impl ImageFolders {
    /// The mounted `server.properties`, if there is one.
    pub fn mounted_properties(&self) -> Option<PathBuf> {
        Some(self.config.join("server.properties")).filter(|path| path.is_file())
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

/// The warning for a start that does not read the variables; `None` if none of them is a setting of brokers.
pub fn unused_variables_warning(variables: &BTreeMap<String, String>) -> Option<String> {
    let is_setting =
        |name: &&str| setting_name(name).is_some_and(|key| find_config_def(ConfigScope::Broker, &key).is_some());
    let names: Vec<&str> = variables.keys().map(String::as_str).filter(is_setting).collect();
    (!names.is_empty()).then(|| format!("these variables are not used without --from-env: {}", names.join(", ")))
}

impl BrokerSettings {
    /// Adds the settings that the images take from these variables.
    pub fn add_variables(&mut self, variables: &BTreeMap<String, String>, folders: &ImageFolders) {
        let mut variables = variables.clone();
        self.add_bitnami_stores(&mut variables, folders);
        self.add_bitnami_users(&mut variables);
        // Bitnami's image has variables of its own with the short prefix, so its settings come last.
        let (bitnami, others): (Vec<_>, Vec<_>) =
            variables.iter().partition(|(name, _)| name.starts_with(BITNAMI_PREFIX));
        for (name, value) in others.into_iter().chain(bitnami) {
            let Some(key) = setting_name(name) else { continue };
            // The images write the value into a properties file, so users continue long lines with a backslash.
            let value = unescape_property_value(value).unwrap_or_else(|| value.clone());
            let setting = BrokerSetting { key, value, origin: SettingOrigin::Variable(name.clone()) };
            if name == "KAFKA_OPTS" {
                self.add_java_options(setting);
            } else {
                self.add_variable(setting, folders);
            }
        }
        if variables.contains_key("KAFKA_ADVERTISED_LISTENERS") && self.get("listeners").is_none() {
            self.derive_listeners();
        }
    }

    fn add_variable(&mut self, setting: BrokerSetting, folders: &ImageFolders) {
        let renamed = |table: &[(&str, &str)]| {
            table.iter().find_map(|(ending, name)| Some(format!("{}{name}", setting.key.strip_suffix(ending)?)))
        };
        let path = folders.secrets.join(setting.value.trim());
        if let Some(key) = renamed(&STORE_FILES) {
            self.add(BrokerSetting { key, value: path.display().to_string(), ..setting });
        } else if let Some(key) = renamed(&PASSWORD_FILES) {
            match read_text_file(&path) {
                Ok(text) => {
                    self.add(BrokerSetting { key, value: text.trim_end_matches(['\r', '\n']).to_owned(), ..setting })
                }
                // Some users write the password itself here, so the message has no file name.
                Err(error) => {
                    let folder = folders.secrets.display();
                    self.refuse(&setting, format!("name a file with the password in {folder}: {error}"));
                }
            }
        } else {
            self.add(setting);
        }
    }

    /// Takes the file with logins from the options for Java. The others have no effect.
    fn add_java_options(&mut self, setting: BrokerSetting) {
        let options: Vec<&str> = setting.value.split_whitespace().collect();
        let file = options.iter().find_map(|option| option.strip_prefix(JAAS_FILE_OPTION));
        if file.is_none() || options.len() > 1 {
            self.ignore_because(&setting, "except for a JAAS file");
        }
        if let Some(path) = file {
            self.add(BrokerSetting { key: logins::JAAS_FILE.to_owned(), value: path.to_owned(), ..setting.clone() });
        }
    }

    /// Without `KAFKA_LISTENERS` a broker listens on the advertised ports.
    fn derive_listeners(&mut self) {
        let Some(advertised) = self.get("advertised.listeners").cloned() else { return };
        let without_host = |listener: &str| match (listener.split_once("://"), listener.rsplit_once(':')) {
            (Some((name, _)), Some((_, port))) => format!("{name}://:{port}"),
            _ => listener.to_owned(),
        };
        let value = split_list(&advertised.value).map(without_host).collect::<Vec<_>>().join(",");
        self.add(BrokerSetting { key: "listeners".to_owned(), value, ..advertised });
    }

    /// Bitnami's image finds the stores by their file names, and has one password for all.
    fn add_bitnami_stores(&mut self, variables: &mut BTreeMap<String, String>, folders: &ImageFolders) {
        const PASSWORD: &str = "KAFKA_CERTIFICATE_PASSWORD";
        let mut add = |key: &str, value: String, name: String| {
            self.add(BrokerSetting { key: key.to_owned(), value, origin: SettingOrigin::Variable(name) });
        };
        let mut has_store = false;
        for (file, key) in [
            ("kafka.keystore.jks", "ssl.keystore.location"),
            ("kafka.keystore.pem", "ssl.certificate.location"),
            ("kafka.keystore.key", "ssl.key.location"),
            ("kafka.truststore.jks", "ssl.truststore.location"),
            ("kafka.truststore.pem", "ssl.truststore.location"),
        ] {
            let path = folders.certificates.join(file);
            if path.is_file() {
                has_store = true;
                add(key, path.display().to_string(), path.display().to_string());
            }
        }
        if !has_store {
            return;
        }
        // The content of a store shows its type.
        variables.remove("KAFKA_TLS_TYPE");
        if let Some(password) = variables.remove(PASSWORD) {
            for key in ["ssl.keystore.password", "ssl.key.password", "ssl.truststore.password"] {
                add(key, password.clone(), PASSWORD.to_owned());
            }
        }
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
        let (users, passwords) = (split(&users), split(&passwords));
        if users.len() != passwords.len() {
            return self.refuse_at(PASSWORDS, format!("write one password for each user in {USERS}"));
        }
        for (user, value) in users.into_iter().zip(passwords) {
            let key = format!("{}{user}", logins::USER_PREFIX);
            self.add(BrokerSetting { key, value, origin: SettingOrigin::Variable(USERS.to_owned()) });
        }
    }
}
