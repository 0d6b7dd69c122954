//! The settings for clients of a secured cluster: a folder for each user, with a file for each kind of client.
//!
//! Invariant: files refer to others by absolute paths, so a program can use them from any folder.
//!
//! Not here: the users' rights.

use super::authority::Authority;
use super::certificate::{Purpose, certificate_pem};
use super::users::USERS;
use super::{files, store};
use crate::client::secret::Secret;
use crate::common::language::ClientKind;
use crate::sorted::SortedMap;
use clap::ValueEnum;
use serde_json::{Value, json};
use std::io;
use std::path::Path;

/// The authority's certificate alone.
pub const AUTHORITY: &str = "ca.pem";
/// The same as a store for Java.
const TRUSTED: &str = "truststore.p12";
/// The password of every store: it is no secret, and the one that Java's own stores have.
const STORE_PASSWORD: &str = "changeit";
/// How users log in.
const MECHANISM: &str = "SCRAM-SHA-512";

/// What one user's files are made of.
struct Facts<'a> {
    servers: &'a str,
    user: &'a str,
    may: &'a str,
    /// `None`: there is no login, and only certificates identify clients.
    password: Option<&'a Secret>,
    /// The folder of all users.
    root: &'a Path,
    /// The authority's certificate in PEM.
    authority: &'a str,
}

fn lines(pairs: &[(&str, String)]) -> String {
    pairs.iter().map(|(name, value)| format!("{name}={value}\n")).collect()
}

impl Facts<'_> {
    fn path(&self, name: &str) -> String {
        self.root.join(name).display().to_string()
    }

    fn own(&self, name: &str) -> String {
        self.root.join(self.user).join(name).display().to_string()
    }

    /// The first line of each file.
    fn title(&self) -> String {
        format!("User {}: {}.", self.user, self.may)
    }

    fn password(&self) -> &str {
        self.password.map_or("", Secret::reveal)
    }

    fn protocol(&self) -> String {
        if self.password.is_some() { "SASL_SSL" } else { "SSL" }.to_owned()
    }

    /// For Kafka's own clients, with stores of a type at these places.
    fn java(&self, kind: &str, trusted: &str, own: &str) -> String {
        let jaas = format!(
            "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"{}\" password=\"{}\";",
            self.user,
            self.password()
        );
        let login = [("sasl.mechanism", MECHANISM.to_owned()), ("sasl.jaas.config", jaas)];
        let login = if self.password.is_some() { lines(&login) } else { String::new() };
        let common =
            lines(&[("bootstrap.servers", self.servers.to_owned()), ("security.protocol", self.protocol())]) + &login;
        let trusted =
            lines(&[("ssl.truststore.type", kind.to_owned()), ("ssl.truststore.location", self.path(trusted))]);
        let is_store = kind == "PKCS12";
        let trusted_password =
            if is_store { lines(&[("ssl.truststore.password", STORE_PASSWORD.to_owned())]) } else { String::new() };
        let own = [("ssl.keystore.type", kind.to_owned()), ("ssl.keystore.location", self.own(own))];
        let own_password = [("ssl.keystore.password", STORE_PASSWORD.to_owned())];
        let own = lines(&own) + &if is_store { lines(&own_password) } else { String::new() };
        format!(
            "# {}\n{common}{trusted}{trusted_password}# Shown to brokers that ask for a certificate:\n{own}",
            self.title()
        )
    }

    fn librdkafka(&self) -> Vec<(&'static str, String)> {
        let mut settings = vec![
            ("bootstrap.servers", self.servers.to_owned()),
            ("security.protocol", self.protocol()),
            ("ssl.ca.location", self.path(AUTHORITY)),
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

    fn librdkafka_json(&self) -> Value {
        self.librdkafka().into_iter().map(|(name, value)| (name.to_owned(), Value::from(value))).collect()
    }

    fn servers_json(&self) -> Value {
        self.servers.split(',').collect()
    }

    fn kafka_python(&self) -> Value {
        json!({
            "bootstrap_servers": self.servers_json(),
            "security_protocol": "SASL_SSL",
            "sasl_mechanism": MECHANISM,
            "sasl_plain_username": self.user,
            "sasl_plain_password": self.password(),
            "ssl_cafile": self.path(AUTHORITY),
        })
    }

    fn python(&self) -> String {
        let kafka_python = self.kafka_python();
        format!(
            "\"\"\"{}\"\"\"\n\nimport ssl\n\n# confluent-kafka: Producer(confluent)\nconfluent = {:#}\n\n\
             # kafka-python: KafkaProducer(**kafka_python)\nkafka_python = {kafka_python:#}\n\n\
             # aiokafka: AIOKafkaProducer(**aiokafka)\n\
             aiokafka = {{name: value for name, value in kafka_python.items() if name != \"ssl_cafile\"}}\n\
             aiokafka[\"ssl_context\"] = ssl.create_default_context(cafile=kafka_python[\"ssl_cafile\"])\n",
            self.title(),
            self.librdkafka_json()
        )
    }

    fn go(&self) -> String {
        let servers: Vec<String> = self.servers.split(',').map(|server| format!("{server:?}")).collect();
        format!(
            "// Package settings connects a client to the cluster. {}\n//\n\
             //\tfranz-go: kgo.SeedBrokers(settings.Servers...), kgo.DialTLSConfig(settings.TLS()),\n\
             //\t\tkgo.SASL(scram.Auth{{User: settings.User, Pass: settings.Password}}.AsSha512Mechanism())\n\
             //\tkafka-go: scram.Mechanism(scram.SHA512, settings.User, settings.Password), and TLS: settings.TLS()\n\
             package settings\n\nimport (\n\t\"crypto/tls\"\n\t\"crypto/x509\"\n)\n\n\
             // Servers are the bootstrap servers.\nvar Servers = []string{{{}}}\n\n\
             // User and Password log in by {MECHANISM}.\nconst (\n\tUser     = {:?}\n\tPassword = {:?}\n)\n\n\
             const authority = `{}`\n\n// TLS trusts the cluster's own authority.\nfunc TLS() *tls.Config {{\n\
             \troots := x509.NewCertPool()\n\troots.AppendCertsFromPEM([]byte(authority))\n\
             \treturn &tls.Config{{RootCAs: roots}}\n}}\n",
            self.title(),
            servers.join(", "),
            self.user,
            self.password(),
            self.authority
        )
    }

    fn node(&self) -> String {
        let (user, password) = (json!(self.user), json!(self.password()));
        let servers = self.servers_json();
        format!(
            "// {}\nconst ca = require('node:fs').readFileSync({}, 'utf8')\n\n// KafkaJS: new Kafka(kafkajs)\n\
             exports.kafkajs = {{\n  brokers: {servers},\n  ssl: {{ ca: [ca] }},\n  \
             sasl: {{ mechanism: 'scram-sha-512', username: {user}, password: {password} }},\n}}\n\n\
             // @platformatic/kafka: new Producer({{ clientId, ...platformatic }})\n\
             exports.platformatic = {{\n  bootstrapBrokers: {servers},\n  tls: {{ ca }},\n  \
             sasl: {{ mechanism: '{MECHANISM}', username: {user}, password: {password} }},\n}}\n\n\
             // @confluentinc/kafka-javascript and node-rdkafka: new Kafka().producer(librdkafka)\n\
             exports.librdkafka = {:#}\n",
            self.title(),
            json!(self.path(AUTHORITY)),
            self.librdkafka_json()
        )
    }

    fn json(&self) -> Value {
        json!({
            "bootstrap_servers": self.servers,
            "security_protocol": self.protocol(),
            "sasl_mechanism": self.password.map(|_| MECHANISM),
            "user": self.user,
            "password": self.password(),
            "ca": self.path(AUTHORITY),
            "ca_pem": self.authority,
            "certificate": self.own("certificate.pem"),
            "key": self.own("key.pem"),
            "java": self.own(ClientKind::Java.file()),
            "librdkafka": self.librdkafka_json(),
            "kafka_python": self.kafka_python(),
        })
    }

    fn text(&self, kind: ClientKind) -> String {
        match kind {
            ClientKind::Java => self.java("PEM", AUTHORITY, "identity.pem"),
            ClientKind::Librdkafka => {
                let own = [("ssl.certificate.location", "certificate.pem"), ("ssl.key.location", "key.pem")];
                let own = own.map(|(name, file)| (name, self.own(file)));
                let title = self.title();
                format!(
                    "# {title}\n{}# Shown to brokers that ask for a certificate:\n{}",
                    lines(&self.librdkafka()),
                    lines(&own)
                )
            }
            ClientKind::Python => self.python(),
            ClientKind::Go => self.go(),
            ClientKind::Node => self.node(),
            ClientKind::Json => format!("{:#}\n", self.json()),
        }
    }
}

/// Writes the certificate that clients trust into a folder.
///
/// # Errors
/// The error of the disk.
pub fn write_authority(root: &Path, authority: &Authority) -> io::Result<()> {
    files::folder(root)?;
    files::write(&root.join(AUTHORITY), certificate_pem(authority.certificate()).as_bytes())?;
    files::write(&root.join(TRUSTED), &store::trusting(authority.certificate(), STORE_PASSWORD))
}

/// Writes the files of every user into a folder. Without passwords they are for clients that show a certificate.
///
/// # Errors
/// The error of the disk.
pub fn write(
    root: &Path,
    servers: &str,
    authority: &Authority,
    passwords: &SortedMap<String, Secret>,
) -> io::Result<()> {
    write_authority(root, authority)?;
    let authority_pem = certificate_pem(authority.certificate());
    for (user, may) in USERS {
        let password = passwords.get(user);
        let folder = root.join(user);
        files::folder(&folder)?;
        let own = authority.vouch(user, &[], Purpose::Client, None);
        let (certificate, key) = (certificate_pem(&own.certificate), own.key.serialize_pem());
        let stored =
            store::identity(user, &own.key, &[own.certificate, authority.certificate().clone()], STORE_PASSWORD);
        files::write(&folder.join("keystore.p12"), &stored)?;
        files::write(&folder.join("certificate.pem"), certificate.as_bytes())?;
        files::write(&folder.join("key.pem"), key.as_bytes())?;
        // Java wants both in one file.
        files::write(&folder.join("identity.pem"), (key + &certificate).as_bytes())?;
        let facts = Facts { servers, user, may, password, root, authority: &authority_pem };
        files::write(
            &folder.join("client-pkcs12.properties"),
            facts.java("PKCS12", TRUSTED, "keystore.p12").as_bytes(),
        )?;
        // These kinds of settings only support a login.
        let logs_in = |kind: &ClientKind| matches!(kind, ClientKind::Python | ClientKind::Go | ClientKind::Node);
        for kind in ClientKind::value_variants().iter().copied().filter(|kind| password.is_some() || !logs_in(kind)) {
            files::write(&folder.join(kind.file()), facts.text(kind).as_bytes())?;
        }
    }
    Ok(())
}
