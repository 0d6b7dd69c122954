//! The settings for clients of a secured cluster: a folder for each user, with a file for each kind
//! of client.
//!
//! Invariant: files refer to others by absolute paths, so a program can use them from any folder.
//!
//! Not here: the users' rights.

use super::authority::CertAuthority;
use super::certificate::{CertPurpose, certificate_pem};
use super::users::USERS;
use super::{files, keystore};
use clap::ValueEnum;
use kafkarium_client::secret::Secret;
use kafkarium_command::ClientLibrary;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;

/// The authority's certificate alone.
pub const CA_FILE: &str = "ca.pem";
/// The same as a store for Java.
const TRUSTSTORE_FILE: &str = "truststore.p12";
/// The password of every store: it is no secret, and the one that Java's own stores have.
const STORE_PASSWORD: &str = "changeit";
/// How users log in.
const MECHANISM: &str = "SCRAM-SHA-512";

/// What one user's files are made of.
struct UserClientFileInputs<'a> {
    servers: &'a str,
    user: &'a str,
    permissions: &'a str,
    /// `None`: there is no login, and only certificates identify clients.
    password: Option<&'a Secret>,
    /// The folder of all users.
    root: &'a Path,
    /// The authority's certificate in PEM.
    authority: &'a str,
}

fn format_properties(pairs: &[(&str, String)]) -> String {
    pairs.iter().map(|(name, value)| format!("{name}={value}\n")).collect()
}

impl UserClientFileInputs<'_> {
    fn shared_file_path(&self, name: &str) -> String {
        self.root.join(name).display().to_string()
    }

    fn user_file_path(&self, name: &str) -> String {
        self.root.join(self.user).join(name).display().to_string()
    }

    /// The first line of each file.
    fn header_line(&self) -> String {
        format!("User {}: {}.", self.user, self.permissions)
    }

    fn password(&self) -> &str {
        self.password.map_or("", Secret::reveal)
    }

    fn protocol(&self) -> String {
        if self.password.is_some() { "SASL_SSL" } else { "SSL" }.to_owned()
    }

    /// For Kafka's own clients, with stores of a type at these places.
    fn java_properties(&self, kind: &str, trusted: &str, own: &str) -> String {
        let mut connection = vec![
            ("bootstrap.servers", self.servers.to_owned()),
            ("security.protocol", self.protocol()),
        ];
        if self.password.is_some() {
            let jaas = format!(
                "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"{}\" \
                 password=\"{}\";",
                self.user,
                self.password()
            );
            connection.push(("sasl.mechanism", MECHANISM.to_owned()));
            connection.push(("sasl.jaas.config", jaas));
        }

        connection.push(("ssl.truststore.type", kind.to_owned()));
        connection.push(("ssl.truststore.location", self.shared_file_path(trusted)));
        let mut identity = vec![
            ("ssl.keystore.type", kind.to_owned()),
            ("ssl.keystore.location", self.user_file_path(own)),
        ];
        if kind == "PKCS12" {
            connection.push(("ssl.truststore.password", STORE_PASSWORD.to_owned()));
            identity.push(("ssl.keystore.password", STORE_PASSWORD.to_owned()));
        }

        format!(
            "# {}\n{}# Shown to brokers that ask for a certificate:\n{}",
            self.header_line(),
            format_properties(&connection),
            format_properties(&identity)
        )
    }

    fn librdkafka_properties(&self) -> Vec<(&'static str, String)> {
        let mut settings = vec![
            ("bootstrap.servers", self.servers.to_owned()),
            ("security.protocol", self.protocol()),
            ("ssl.ca.location", self.shared_file_path(CA_FILE)),
        ];
        if self.password.is_some() {
            settings.extend([
                ("sasl.mechanisms", MECHANISM.to_owned()),
                ("sasl.username", self.user.to_owned()),
                ("sasl.password", self.password().to_owned()),
            ]);
        }
        settings
    }

    /// The user's certificate and key.
    fn librdkafka_identity(&self) -> [(&'static str, String); 2] {
        [
            ("ssl.certificate.location", self.user_file_path("certificate.pem")),
            ("ssl.key.location", self.user_file_path("key.pem")),
        ]
    }

    fn librdkafka_json(&self) -> Value {
        let mut settings = self.librdkafka_properties();
        if self.password.is_none() {
            settings.extend(self.librdkafka_identity());
        }
        settings.into_iter().map(|(name, value)| (name.to_owned(), Value::from(value))).collect()
    }

    fn servers_json(&self) -> Value {
        self.servers.split(',').collect()
    }

    fn kafka_python_json(&self) -> Value {
        let mut settings = json!({
            "bootstrap_servers": self.servers_json(),
            "security_protocol": self.protocol(),
            "ssl_cafile": self.shared_file_path(CA_FILE),
        });
        if self.password.is_some() {
            settings["sasl_mechanism"] = json!(MECHANISM);
            settings["sasl_plain_username"] = json!(self.user);
            settings["sasl_plain_password"] = json!(self.password());
        } else {
            settings["ssl_certfile"] = json!(self.user_file_path("certificate.pem"));
            settings["ssl_keyfile"] = json!(self.user_file_path("key.pem"));
        }
        settings
    }

    fn python_source(&self) -> String {
        let kafka_python = self.kafka_python_json();
        format!(
            "\"\"\"{}\"\"\"\n\nimport ssl\n\n# confluent-kafka: Producer(confluent)\nconfluent = \
             {:#}\n\n# kafka-python: KafkaProducer(**kafka_python)\nkafka_python = \
             {kafka_python:#}\n\n# aiokafka: AIOKafkaProducer(**aiokafka)\naiokafka = {{name: \
             value for name, value in kafka_python.items() if name != \
             \"ssl_cafile\"}}\naiokafka[\"ssl_context\"] = \
             ssl.create_default_context(cafile=kafka_python[\"ssl_cafile\"])\n",
            self.header_line(),
            self.librdkafka_json()
        )
    }

    /// A Go package with the servers, the login and the CA.
    fn go_source(&self) -> String {
        let servers: Vec<String> =
            self.servers.split(',').map(|server| format!("{server:?}")).collect();

        format!(
            "// Package settings connects a client to the cluster. {}\n//\n//\tfranz-go: \
             kgo.SeedBrokers(settings.Servers...), \
             kgo.DialTLSConfig(settings.TLS()),\n//\t\tkgo.SASL(scram.Auth{{User: settings.User, \
             Pass: settings.Password}}.AsSha512Mechanism())\n//\tkafka-go: \
             scram.Mechanism(scram.SHA512, settings.User, settings.Password), and TLS: \
             settings.TLS()\npackage settings\n\nimport \
             (\n\t\"crypto/tls\"\n\t\"crypto/x509\"\n)\n\n// Servers are the bootstrap \
             servers.\nvar Servers = []string{{{}}}\n\n// User and Password log in by \
             {MECHANISM}.\nconst (\n\tUser     = {:?}\n\tPassword = {:?}\n)\n\nconst authority = \
             `{}`\n\n// TLS trusts the cluster's own authority.\nfunc TLS() *tls.Config \
             {{\n\troots := \
             x509.NewCertPool()\n\troots.AppendCertsFromPEM([]byte(authority))\n\treturn \
             &tls.Config{{RootCAs: roots}}\n}}\n",
            self.header_line(),
            servers.join(", "),
            self.user,
            self.password(),
            self.authority
        )
    }

    fn node_source(&self) -> String {
        let user = json!(self.user);
        let password = json!(self.password());
        let servers = self.servers_json();
        format!(
            "// {}\nconst ca = require('node:fs').readFileSync({}, 'utf8')\n\n// KafkaJS: new \
             Kafka(kafkajs)\nexports.kafkajs = {{\n  brokers: {servers},\n  ssl: {{ ca: [ca] \
             }},\n  sasl: {{ mechanism: 'scram-sha-512', username: {user}, password: {password} \
             }},\n}}\n\n// @platformatic/kafka: new Producer({{ clientId, ...platformatic \
             }})\nexports.platformatic = {{\n  bootstrapBrokers: {servers},\n  tls: {{ ca }},\n  \
             sasl: {{ mechanism: '{MECHANISM}', username: {user}, password: {password} \
             }},\n}}\n\n// @confluentinc/kafka-javascript and node-rdkafka: new \
             Kafka().producer(librdkafka)\nexports.librdkafka = {:#}\n",
            self.header_line(),
            json!(self.shared_file_path(CA_FILE)),
            self.librdkafka_json()
        )
    }

    fn to_json(&self) -> Value {
        json!({
            "bootstrap_servers": self.servers,
            "security_protocol": self.protocol(),
            "sasl_mechanism": self.password.map(|_| MECHANISM),
            "user": self.user,
            "password": self.password(),
            "ca": self.shared_file_path(CA_FILE),
            "ca_pem": self.authority,
            "certificate": self.user_file_path("certificate.pem"),
            "key": self.user_file_path("key.pem"),
            "java": self.user_file_path(ClientLibrary::Java.settings_file_name()),
            "librdkafka": self.librdkafka_json(),
            "kafka_python": self.kafka_python_json(),
        })
    }

    /// The content of the file for a kind of client.
    fn render(&self, kind: ClientLibrary) -> String {
        match kind {
            ClientLibrary::Java => self.java_properties("PEM", CA_FILE, "identity.pem"),
            ClientLibrary::Librdkafka => {
                let title = self.header_line();
                format!(
                    "# {title}\n{}# Shown to brokers that ask for a certificate:\n{}",
                    format_properties(&self.librdkafka_properties()),
                    format_properties(&self.librdkafka_identity())
                )
            }
            ClientLibrary::Python => self.python_source(),
            ClientLibrary::Go => self.go_source(),
            ClientLibrary::Node => self.node_source(),
            ClientLibrary::Json => format!("{:#}\n", self.to_json()),
        }
    }
}

/// Writes the certificate that clients trust into a folder.
///
/// # Errors
/// The error of the disk.
pub fn write_ca_files(root: &Path, authority: &CertAuthority) -> io::Result<()> {
    files::create_private_dir(root)?;
    files::write_private(&root.join(CA_FILE), certificate_pem(authority.certificate()).as_bytes())?;
    files::write_private(
        &root.join(TRUSTSTORE_FILE),
        &keystore::build_truststore(authority.certificate(), STORE_PASSWORD),
    )
}

/// Writes the files of every user into a folder. Without passwords they are for clients that show a
/// certificate.
///
/// # Errors
/// The error of the disk.
pub fn write_user_files(
    root: &Path,
    servers: &str,
    authority: &CertAuthority,
    passwords: &BTreeMap<String, Secret>,
) -> io::Result<()> {
    write_ca_files(root, authority)?;
    let authority_pem = certificate_pem(authority.certificate());

    for (user, permissions) in USERS {
        let password = passwords.get(user);
        let folder = root.join(user);
        files::create_private_dir(&folder)?;

        let own = authority.issue(user, &[], CertPurpose::Client, None);
        let certificate = certificate_pem(&own.certificate);
        let key = own.key.serialize_pem();
        let stored = keystore::build_keystore(
            user,
            &own.key,
            &[own.certificate, authority.certificate().clone()],
            STORE_PASSWORD,
        );

        files::write_private(&folder.join("keystore.p12"), &stored)?;
        files::write_private(&folder.join("certificate.pem"), certificate.as_bytes())?;
        files::write_private(&folder.join("key.pem"), key.as_bytes())?;
        // Java wants both in one file.
        files::write_private(&folder.join("identity.pem"), (key + &certificate).as_bytes())?;

        let settings = UserClientFileInputs {
            servers,
            user,
            permissions,
            password,
            root,
            authority: &authority_pem,
        };
        files::write_private(
            &folder.join("client-pkcs12.properties"),
            settings.java_properties("PKCS12", TRUSTSTORE_FILE, "keystore.p12").as_bytes(),
        )?;

        // These kinds of settings only support a login.
        let needs_login = [ClientLibrary::Python, ClientLibrary::Go, ClientLibrary::Node];
        for &kind in ClientLibrary::value_variants() {
            if password.is_none() && needs_login.contains(&kind) {
                continue;
            }
            files::write_private(
                &folder.join(kind.settings_file_name()),
                settings.render(kind).as_bytes(),
            )?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_settings_have_the_login_or_else_the_certificate() {
        let inputs = UserClientFileInputs {
            servers: "localhost:1",
            user: "app",
            permissions: "",
            password: None,
            root: Path::new("/secure"),
            authority: "",
        };
        let settings = inputs.to_json();
        let expected = json!({
            "bootstrap_servers": ["localhost:1"],
            "security_protocol": "SSL",
            "ssl_cafile": "/secure/ca.pem",
            "ssl_certfile": "/secure/app/certificate.pem",
            "ssl_keyfile": "/secure/app/key.pem",
        });
        assert_eq!(settings["kafka_python"], expected);
        assert_eq!(settings["librdkafka"]["ssl.certificate.location"], expected["ssl_certfile"]);
        assert_eq!(settings["librdkafka"]["ssl.key.location"], expected["ssl_keyfile"]);

        let password = Secret::from("secret");
        let settings = UserClientFileInputs { password: Some(&password), ..inputs }.to_json();
        let expected = json!({
            "bootstrap_servers": ["localhost:1"],
            "security_protocol": "SASL_SSL",
            "ssl_cafile": "/secure/ca.pem",
            "sasl_mechanism": "SCRAM-SHA-512",
            "sasl_plain_username": "app",
            "sasl_plain_password": "secret",
        });
        assert_eq!(settings["kafka_python"], expected);
        assert_eq!(settings["librdkafka"].get("ssl.key.location"), None);
    }
}
