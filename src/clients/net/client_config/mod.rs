//! Connection settings from a file: a configuration of Kafka's clients, or an entry of
//! `clusters.toml` with the same names.
//!
//! Invariants: an unknown setting about security is an error, because the connection could be less
//! secure without it. Any other unknown setting is a warning with its line. Error messages never
//! contain a value that may be secret.
//!
//! Not here: connections (`net`).

pub mod clusters;
mod encryption;
pub mod jaas;
mod keys;
pub mod keystores;
mod login;
pub mod pkcs12;
mod properties;
mod providers;
mod unsecured_jwt;

pub use properties::{ClientPropertiesEntry, unescape_property_value};

use crate::address::{self, BrokerAddress};
use crate::config::{ConnectionConfig, SchemaRegistryClientConfig};
use crate::tls::{CertVerification, ClientTlsOptions, TlsClientConfig, TlsIdentity};
use kafkarium_client::secret::Secret;
use kafkarium_text::{FileSizeLimit, read_file};
use keys::ClientPropertySupport;
use rustls::pki_types::CertificateDer;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::str::FromStr;
use std::sync::Arc;

/// The default address of a cluster.
pub const DEFAULT_SERVERS: &str = "localhost:9092";

/// `security.protocol`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SecurityProtocol {
    /// Without encryption and login.
    Plaintext,
    /// TLS.
    Ssl,
    /// A login without encryption.
    SaslPlaintext,
    /// A login over TLS.
    SaslSsl,
}

impl SecurityProtocol {
    /// Whether it uses TLS.
    pub fn uses_tls(self) -> bool {
        matches!(self, SecurityProtocol::Ssl | SecurityProtocol::SaslSsl)
    }

    /// Whether clients log in.
    pub fn uses_sasl(self) -> bool {
        matches!(self, SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl)
    }
}

impl FromStr for SecurityProtocol {
    type Err = String;
    fn from_str(text: &str) -> Result<SecurityProtocol, String> {
        match text.trim().to_ascii_uppercase().as_str() {
            "PLAINTEXT" => Ok(SecurityProtocol::Plaintext),
            "SSL" => Ok(SecurityProtocol::Ssl),
            "SASL_PLAINTEXT" => Ok(SecurityProtocol::SaslPlaintext),
            "SASL_SSL" => Ok(SecurityProtocol::SaslSsl),
            _ => Err(format!("`{text}` is none of PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL")),
        }
    }
}

/// A value and its line.
#[derive(Clone)]
struct ClientPropertyValue {
    text: String,
    line: Option<usize>,
}

/// The options of the command line that override or complete a configuration.
#[derive(Debug, Clone, Copy, Default)]
pub struct ClientConfigOverrides<'a> {
    /// The bootstrap servers, which override those of the configuration.
    pub servers: Option<&'a str>,
    /// The address if the configuration has none.
    pub fallback_servers: Option<&'a str>,
    /// The client id if the configuration has none.
    pub client_id: &'a str,
    /// Trust any certificate.
    pub is_insecure: bool,
}

/// The properties of a Kafka client configuration, from a file or from an entry of `clusters.toml`.
#[derive(Clone, Default)]
pub struct ClientProperties {
    /// Their name in messages: a file or a cluster.
    name: String,
    /// The same for settings without a line: a cluster's entry may add some to a file.
    added_by: Option<String>,
    /// The folder for relative file names.
    folder: PathBuf,
    values: BTreeMap<String, ClientPropertyValue>,
    /// A warning that others can read a password in the file.
    exposure_warning: Option<String>,
    /// Whether the cluster may be changed, if the configuration defines it.
    pub is_read_only: Option<bool>,
    /// The node command of the cluster's entry. A file of client settings cannot have one.
    pub node_command: Option<String>,
}

impl std::fmt::Debug for ClientProperties {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Values may be passwords.
        f.debug_struct("Settings")
            .field("name", &self.name)
            .field("keys", &self.values.keys().collect::<Vec<_>>())
            .finish_non_exhaustive()
    }
}

impl ClientProperties {
    /// No configuration.
    pub fn empty() -> ClientProperties {
        ClientProperties {
            name: "neither --command-config nor --cluster is given".to_owned(),
            ..ClientProperties::default()
        }
    }

    /// The settings from a configuration file of a Java client, of librdkafka or of kcat.
    ///
    /// # Errors
    /// Why it cannot be read.
    pub fn from_file(path: &Path) -> Result<ClientProperties, String> {
        let name = path.display().to_string();
        let settings = read_properties_file(path)?;
        let value = |setting: properties::ClientPropertiesEntry| {
            (setting.key, ClientPropertyValue { text: setting.value, line: Some(setting.line) })
        };
        let folder = path.parent().map(Path::to_owned).unwrap_or_default();
        Ok(ClientProperties {
            name,
            folder,
            values: settings.into_iter().map(value).collect(),
            ..ClientProperties::default()
        })
    }

    /// Settings from another source, which messages call `name`. Relative paths may be in `folder`.
    pub fn from_values<'a>(
        name: String,
        folder: PathBuf,
        values: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> ClientProperties {
        let mut properties = ClientProperties { name, folder, ..ClientProperties::default() };
        values.for_each(|(key, text)| properties.set(key, text));
        properties
    }

    /// The address of the cluster, if it is set.
    pub fn bootstrap_servers(&self) -> Option<&str> {
        self.first_non_empty(&["bootstrap.servers", "metadata.broker.list"])
            .map(|(_, servers)| servers)
    }

    /// Sets a value, and replaces the old one.
    fn set(&mut self, key: &str, text: &str) {
        self.values
            .insert(key.to_owned(), ClientPropertyValue { text: text.to_owned(), line: None });
    }

    /// Warnings: unknown settings, and quotes that are part of a value.
    pub fn warnings(&self) -> Vec<String> {
        self.values
            .iter()
            .filter_map(|(key, value)| self.warning_for(key, value))
            .chain(self.exposure_warning.clone())
            .collect()
    }

    /// The warning for a command that writes records, if a setting places keys in another way.
    pub fn partitioner_warning(&self) -> Option<String> {
        const JAVA_DEFAULT: &str = "org.apache.kafka.clients.producer.internals.DefaultPartitioner";
        // Each setting, with the values that place keys as we do.
        const SETTINGS: [(&str, &[&str]); 4] = [
            ("partitioner", &["murmur2", "murmur2_random"]),
            ("topic.partitioner", &["murmur2", "murmur2_random"]),
            ("partitioner.class", &[JAVA_DEFAULT, "null"]),
            ("partitioner.ignore.keys", &["false"]),
        ];

        let (key, _) = SETTINGS.iter().find(|(key, same)| {
            self.get(key).is_some_and(|value| !value.is_empty() && !same.contains(&value))
        })?;
        Some(format!(
            "{} is ignored: keys are placed by murmur2, as in Kafka's Java client, so a record or \
             tombstone may miss the partition that has its key",
            self.property_location(key)
        ))
    }

    fn warning_for(&self, key: &str, value: &ClientPropertyValue) -> Option<String> {
        match keys::classify_property(key) {
            ClientPropertySupport::Unknown => {
                Some(format!("{}: it is unknown, and ignored", self.property_location(key)))
            }
            ClientPropertySupport::Supported
                if keys::SECRET_KEYS.contains(&key) && is_quoted(&value.text) =>
            {
                Some(format!(
                    "{}: the quotes are taken as a part of it, as Kafka's clients do",
                    self.property_location(key)
                ))
            }
            _ => None,
        }
    }

    /// The place of a setting, for messages.
    fn property_location(&self, key: &str) -> String {
        match (self.values.get(key), &self.added_by) {
            (Some(ClientPropertyValue { line: Some(line), .. }), _) => {
                format!("{}, line {line}: {key}", self.name)
            }
            (Some(_), Some(entry)) => format!("{entry}: {key}"),
            _ => format!("{}: {key}", self.name),
        }
    }

    fn config_error(&self, key: &str, reason: impl std::fmt::Display) -> String {
        format!("{}: {reason}", self.property_location(key))
    }

    /// A setting, without quotes around its value.
    fn get(&self, key: &str) -> Option<&str> {
        let text = self.values.get(key)?.text.trim();
        Some(if is_quoted(text) { &text[1..text.len() - 1] } else { text })
    }

    /// The first of these settings that is set, and its name.
    fn first_non_empty<'k>(&self, keys: &[&'k str]) -> Option<(&'k str, &str)> {
        keys.iter().find_map(|key| Some((*key, self.get(key).filter(|text| !text.is_empty())?)))
    }

    /// A password, from any source.
    fn resolve_secret(&self, key: &str) -> Result<Option<Secret>, String> {
        if let Some(value) = self.values.get(key).filter(|value| !value.text.is_empty()) {
            return Ok(Some(Secret::from(value.text.as_str())));
        }

        let variable = format!("{key}.env");
        let file = format!("{key}.file");
        let command = format!("{key}.command");
        let (location, text) = if let Some(name) = self.get(&variable) {
            let text = std::env::var(name).map_err(|_| {
                self.config_error(&variable, format!("the variable {name} is not set"))
            })?;
            (variable, text)
        } else if let Some(bytes) = self.read_referenced_file(&file)? {
            let text = properties::read_text(bytes.as_slice())
                .map_err(|error| self.config_error(&file, error.to_string()))?;
            (file, text)
        } else if let Some(line) = self.get(&command) {
            let text =
                run_shell_command(line).map_err(|reason| self.config_error(&command, reason))?;
            (command, text)
        } else {
            return Ok(None);
        };

        match text.trim_end_matches(['\r', '\n']) {
            "" => Err(self.config_error(&location, "it is empty")),
            text => Ok(Some(Secret::from(text))),
        }
    }

    /// The file that a setting names: relative to the current folder, as for Kafka's clients, or
    /// else to the configuration.
    fn resolve_path(&self, key: &str) -> Option<PathBuf> {
        let named = self.get(key).filter(|path| !path.is_empty())?;
        let home =
            named.strip_prefix("~/").and_then(|rest| Some(etcetera::home_dir().ok()?.join(rest)));
        let path = home.unwrap_or_else(|| PathBuf::from(named));
        let beside = self.folder.join(&path);
        Some(if !path.exists() && beside.exists() { beside } else { path })
    }

    /// The contents of the file that a setting names, or of all files in a folder.
    fn read_referenced_file(&self, key: &str) -> Result<Option<Vec<u8>>, String> {
        let Some(path) = self.resolve_path(key) else { return Ok(None) };
        let failed = |error| self.config_error(key, format!("{}: {error}", path.display()));
        if !path.is_dir() {
            return read_file(&path, FileSizeLimit::SETTINGS).map(Some).map_err(failed);
        }
        let entries =
            fs::read_dir(&path).and_then(Iterator::collect::<Result<Vec<_>, _>>).map_err(failed)?;
        let mut files: Vec<PathBuf> =
            entries.iter().map(fs::DirEntry::path).filter(|path| path.is_file()).collect();
        files.sort();
        let mut all = Vec::new();
        for file in files {
            all.extend(read_file(&file, FileSizeLimit::SETTINGS).map_err(failed)?);
            all.push(b'\n');
        }
        Ok(Some(all))
    }

    /// Builds the connection to the cluster from these properties: its addresses, TLS and login.
    ///
    /// # Errors
    /// The first setting that is wrong, missing or not safe to ignore.
    pub fn connection_config(
        &self,
        options: ClientConfigOverrides<'_>,
    ) -> Result<ConnectionConfig, String> {
        if let Some(key) = self
            .values
            .keys()
            .find(|key| keys::classify_property(key) == ClientPropertySupport::Unsafe)
        {
            return Err(self.config_error(
                key,
                "this security setting is unknown here, and ignoring it could be unsafe",
            ));
        }

        let servers = options
            .servers
            .or(self.bootstrap_servers())
            .or(options.fallback_servers)
            .unwrap_or(DEFAULT_SERVERS);
        let addresses = BrokerAddress::parse_list(servers)?;
        let protocol = self.security_protocol(servers)?;
        if options.is_insecure && !protocol.uses_tls() {
            return Err(
                "--insecure is for TLS, and the connection to this cluster is in plain text"
                    .to_owned(),
            );
        }

        let tls =
            if protocol.uses_tls() { Some(self.tls_config(options.is_insecure)?) } else { None };
        let account = if protocol.uses_sasl() {
            Some(Arc::new(self.sasl_account(&addresses)?))
        } else {
            None
        };

        let client_id = self
            .get("client.id")
            .filter(|name| !name.is_empty())
            .unwrap_or(options.client_id)
            .to_owned();
        let registry = self.registry_config().transpose().map(|registry| registry.map(Arc::new));
        let has_client_certificate = tls.is_some() && self.has_client_certificate();
        let is_read_only = self.is_read_only.unwrap_or(false);
        let plain = ConnectionConfig::from_addresses(addresses, &client_id);
        Ok(ConnectionConfig {
            tls,
            has_client_certificate,
            account,
            is_read_only,
            registry,
            ..plain
        })
    }

    /// The schema registry, from the settings of Confluent's clients.
    fn registry_config(&self) -> Result<Option<SchemaRegistryClientConfig>, String> {
        let key = "schema.registry.url";
        let Some((_, urls)) = self.first_non_empty(&[key]) else { return Ok(None) };
        let url = urls.split(',').next().unwrap_or_default();
        let mut config = SchemaRegistryClientConfig::from_url(url)
            .map_err(|reason| self.config_error(key, reason))?;

        for prefix in ["schema.registry.", ""] {
            if let Some(login) = self.resolve_secret(&format!("{prefix}basic.auth.user.info"))? {
                config.authorization =
                    Some(SchemaRegistryClientConfig::basic_auth_header(login.reveal()));
            } else if let Some(token) =
                self.resolve_secret(&format!("{prefix}bearer.auth.token"))?
            {
                config.authorization = Some(SchemaRegistryClientConfig::bearer_auth_header(&token));
            }
            if config.authorization.is_some() {
                break;
            }
        }

        config.trusted_cas = self.load_trusted_certificates("schema.registry.")?;
        Ok(Some(config))
    }

    /// The configured protocol, or else the listener's name before the first address.
    fn security_protocol(&self, servers: &str) -> Result<SecurityProtocol, String> {
        let named =
            address::listener_protocol(servers).map(SecurityProtocol::from_str).transpose()?;
        if let Some(text) = self.get("security.protocol") {
            let configured: SecurityProtocol =
                text.parse().map_err(|reason| self.config_error("security.protocol", reason))?;
            return match named {
                Some(named) if named != configured => Err(self.config_error(
                    "security.protocol",
                    format!("it is {text}, but {servers} names another protocol"),
                )),
                _ => Ok(configured),
            };
        }

        // Settings for TLS or a login without a protocol would silently give plain text.
        let unused = self.values.keys().find(|key| {
            (key.starts_with("ssl.") || key.starts_with("sasl."))
                && keys::classify_property(key) == ClientPropertySupport::Supported
        });
        match (named, unused) {
            (Some(named), _) => Ok(named),
            (None, None) => Ok(SecurityProtocol::Plaintext),
            (None, Some(key)) => Err(self.config_error(
                key,
                "it has no effect without security.protocol, and everything would go out in plain \
                 text: set that to SSL or SASL_SSL",
            )),
        }
    }

    fn tls_config(&self, is_insecure: bool) -> Result<TlsClientConfig, String> {
        let list = |key| {
            let names = self.get(key).unwrap_or_default().split([',', ':']).map(str::trim);
            names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
        };

        let verification =
            if is_insecure { CertVerification::Disabled } else { self.cert_verification()? };
        let options = ClientTlsOptions {
            trusted_cas: if verification == CertVerification::Disabled {
                None
            } else {
                self.load_trusted_certificates("")?
            },
            identity: self.load_identity()?,
            verification,
            protocols: list("ssl.enabled.protocols"),
            cipher_suites: list("ssl.cipher.suites"),
        };
        TlsClientConfig::new(options).map_err(|reason| format!("{}: {reason}", self.name))
    }

    fn cert_verification(&self) -> Result<CertVerification, String> {
        let key = "enable.ssl.certificate.verification";
        match self.get(key).map(str::to_ascii_lowercase).as_deref() {
            None | Some("true" | "1" | "t" | "") => {}
            Some("false" | "0" | "f") => return Ok(CertVerification::Disabled),
            Some(_) => return Err(self.config_error(key, "it is neither true nor false")),
        }
        let key = "ssl.endpoint.identification.algorithm";
        match self.get(key).map(str::to_ascii_lowercase).as_deref() {
            None | Some("https") => Ok(CertVerification::Full),
            Some("" | "none") => Ok(CertVerification::SkipHostname),
            Some(other) => {
                Err(self.config_error(key, format!("`{other}` is neither https nor empty")))
            }
        }
    }

    /// The trusted authorities; `None`: those of the system. `prefix` is the prefix of the
    /// settings.
    ///
    /// # Errors
    /// Which store cannot be read, and why.
    pub fn load_trusted_certificates(
        &self,
        prefix: &str,
    ) -> Result<Option<Vec<CertificateDer<'static>>>, String> {
        let mut all = Vec::new();
        for key in ["ssl.ca.pem", "ssl.truststore.certificates"].map(|key| format!("{prefix}{key}"))
        {
            let key = key.as_str();
            if let Some((_, text)) = self.first_non_empty(&[key]) {
                all.extend(
                    keystores::parse_certificates(normalize_pem(text).as_bytes(), None)
                        .map_err(|reason| self.config_error(key, reason))?,
                );
            }
        }

        // With `probe`, librdkafka uses the authorities of the system.
        let key = &format!("{prefix}ssl.ca.location");
        if let Some(bytes) =
            if self.get(key) == Some("probe") { None } else { self.read_referenced_file(key)? }
        {
            all.extend(
                keystores::parse_certificates(&bytes, None)
                    .map_err(|reason| self.config_error(key, reason))?,
            );
        }

        let key = &format!("{prefix}ssl.truststore.location");
        if let Some(bytes) = self.read_referenced_file(key)? {
            let password = self.resolve_secret(&format!("{prefix}ssl.truststore.password"))?;
            all.extend(
                keystores::parse_certificates(&bytes, password.as_ref())
                    .map_err(|reason| self.config_error(key, reason))?,
            );
        }
        Ok((!all.is_empty()).then_some(all))
    }

    /// Whether there is a client certificate.
    fn has_client_certificate(&self) -> bool {
        let keys = [
            "ssl.keystore.location",
            "ssl.keystore.certificate.chain",
            "ssl.certificate.pem",
            "ssl.certificate.location",
            "ssl.keystore.key",
            "ssl.key.pem",
            "ssl.key.location",
        ];
        self.first_non_empty(&keys).is_some()
    }

    /// The certificate and key of the key store, if there is one.
    ///
    /// # Errors
    /// Which store cannot be read, and why.
    pub fn load_identity(&self) -> Result<Option<TlsIdentity>, String> {
        let key_password = self.resolve_secret("ssl.key.password")?;
        let key = "ssl.keystore.location";
        if let Some(bytes) = self.read_referenced_file(key)? {
            let password = self.resolve_secret("ssl.keystore.password")?;
            let identity =
                keystores::parse_client_identity(&bytes, password.as_ref(), key_password.as_ref());
            return identity.map(Some).map_err(|reason| self.config_error(key, reason));
        }

        let read_pem = |inline: &[&'static str], file: &'static str| match self
            .first_non_empty(inline)
        {
            Some((key, text)) => Ok(Some((key, normalize_pem(text).into_bytes()))),
            None => self.read_referenced_file(file).map(|bytes| bytes.map(|bytes| (file, bytes))),
        };
        let chain = read_pem(
            &["ssl.keystore.certificate.chain", "ssl.certificate.pem"],
            "ssl.certificate.location",
        )?;
        let private = read_pem(&["ssl.keystore.key", "ssl.key.pem"], "ssl.key.location")?;

        match (chain, private) {
            (None, None) => Ok(None),
            (Some((_, chain)), Some((key, private))) => {
                let identity =
                    keystores::parse_pem_identity(&chain, &private, key_password.as_ref());
                identity.map(Some).map_err(|reason| self.config_error(key, reason))
            }
            // One file may contain both.
            (Some((key, both)), None) | (None, Some((key, both))) => {
                let identity = keystores::parse_pem_identity(&both, &both, key_password.as_ref());
                identity.map(Some).map_err(|reason| self.config_error(key, reason))
            }
        }
    }
}

fn is_quoted(text: &str) -> bool {
    text.len() >= 2
        && ['"', '\''].into_iter().any(|quote| text.starts_with(quote) && text.ends_with(quote))
}

/// PEM from one line of a configuration (KIP-651), with the line breaks of a file.
fn normalize_pem(text: &str) -> String {
    let mut lines = String::new();
    for (number, part) in text.split("-----").enumerate() {
        // Odd parts are labels between dashes, even parts are the contents.
        if number % 2 == 1 {
            lines.push_str(&format!("-----{part}-----\n"));
        } else {
            part.split_whitespace().for_each(|line| lines.extend([line, "\n"]));
        }
    }
    lines
}

/// The output of a command. It may ask for input at the terminal.
fn run_shell_command(command: &str) -> Result<String, String> {
    let output = Command::new("sh")
        .args(["-c", command])
        .stderr(Stdio::inherit())
        .stdin(Stdio::inherit())
        .output();
    let output = output.map_err(|error| format!("the command did not start: {error}"))?;
    if !output.status.success() {
        return Err(format!("the command failed ({})", output.status));
    }
    String::from_utf8(output.stdout).map_err(|_| "the command printed no text".to_owned())
}

/// The settings of a properties file, in their order, with the values of its `config.providers`.
///
/// # Errors
/// Why it cannot be read, with its name and the line.
pub fn read_properties_file(path: &Path) -> Result<Vec<ClientPropertiesEntry>, String> {
    let name = path.display();
    let text = read_text_file(path).map_err(|error| format!("{name}: {error}"))?;
    properties::parse(&text)
        .and_then(providers::resolve_references)
        .map_err(|reason| format!("{name}, {reason}"))
}

/// The text of a file with settings or a password, in any encoding that such files have.
///
/// # Errors
/// The error of the disk, or that the file is too large.
pub fn read_text_file(path: &Path) -> io::Result<String> {
    properties::read_text(fs::File::open(path)?)
}

#[cfg(test)]
mod tests;
