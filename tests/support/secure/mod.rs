//! A cluster behind a proxy with TLS and SASL, and the settings of clients for secured clusters.

pub mod certificates;
pub mod proxy;
pub mod scram;

use super::runner::{Ended, RunToEnd};
use super::{ServerProcess, eventually, kafkarium_command};
use certificates::{TestCa, server_tls_config};
use proxy::{ProxyConfig, SaslConfig, SecureProxy};
use serde_json::Value;
use std::path::{Path, PathBuf};

pub const PASSWORD: &str = "correct horse; \"battery\" staple";
pub const SASL: SaslConfig =
    SaslConfig { mechanisms: &["SCRAM-SHA-512"], user: "ada", secret: PASSWORD, session: None };

/// A broker, a folder of the user's, and an authority whose certificate is in it.
pub struct SecureFixture {
    pub broker: ServerProcess,
    pub home: tempfile::TempDir,
    pub authority: TestCa,
}

impl SecureFixture {
    pub fn new() -> SecureFixture {
        let broker = ServerProcess::start_on(1, &["--ephemeral"], |_| ());
        let home = tempfile::tempdir().expect("a folder");
        let authority = TestCa::new();
        let fixture = SecureFixture { broker, home, authority };
        fixture.write("ca.pem", fixture.authority.certificate.pem());
        fixture
    }

    pub fn write(&self, name: &str, text: impl AsRef<[u8]>) -> PathBuf {
        let path = self.home.path().join(name);
        std::fs::write(&path, text).expect("written");
        path
    }

    pub fn proxy(&self, config: ProxyConfig) -> SecureProxy {
        SecureProxy::start(self.broker.port(1), config)
    }

    /// A front that is `localhost`, with this door.
    pub fn tls_proxy(&self, sasl: Option<SaslConfig>) -> SecureProxy {
        self.proxy(ProxyConfig {
            tls: Some(server_tls_config(&self.authority.issue("localhost"), None)),
            sasl,
            ..ProxyConfig::default()
        })
    }

    pub fn run(&self, args: &[&str], input: &str) -> Ended {
        run(self.home.path(), args, input)
    }
}

pub fn run(home: &Path, args: &[&str], input: &str) -> Ended {
    let mut command = kafkarium_command(home);
    command.env("PATH", "/usr/bin:/bin").args(args);
    command.run_with_input(input)
}

/// A configuration as Java's clients have it.
pub fn java_config(proxy: &SecureProxy, mechanism: &str, password: &str) -> String {
    let password = password.replace('"', "\\\\\"");
    format!(
        "bootstrap.servers={}\nsecurity.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location=ca.pem\n\
         sasl.mechanism={mechanism}\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\\n  \
         username=\"ada\" password=\"{password}\";\n",
        proxy.address()
    )
}

pub fn run_with_config(home: &Path, settings: &Path, args: &[&str], input: &str) -> Ended {
    let settings = settings.to_str().expect("a path of ours");
    run(home, &[args, &["--command-config", settings]].concat(), input)
}

/// The folder that the event `ready` names.
pub fn settings_folder(server: &ServerProcess) -> PathBuf {
    let ready = eventually("the event `ready`", || {
        let events = server.events();
        let mut events =
            events.lines().rev().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        events.find(|event| event["event"] == "ready")
    });
    PathBuf::from(ready["secure"]["folder"].as_str().expect("a folder"))
}
