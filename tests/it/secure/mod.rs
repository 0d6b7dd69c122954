//! Clusters that are not ours to walk into: TLS, logins, and slow lines, as a user of the command line meets them.

mod certificates;
mod hosted;
mod logins;
mod named;
mod proxy;
mod scram;

use crate::child_process::run_with_input;
use crate::support::{ServerProcess, eventually, kafkarium_command};
use certificates::{TestCa, server_tls_config};
use kafkarium_admin::Transport;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_net::client_config::{ClientConfigOverrides, ClientProperties};
use kafkarium_net::tcp_transport::TcpTransport;
use proxy::{ProxyConfig, SaslConfig, SecureProxy};
use serde_json::Value;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::atomic::Ordering;
use std::time::Duration;

const PASSWORD: &str = "correct horse; \"battery\" staple";
const SASL: SaslConfig = SaslConfig { mechanisms: &["SCRAM-SHA-512"], user: "ada", secret: PASSWORD, session: None };

/// A broker, a folder of the user's, and an authority whose certificate is in it.
struct SecureFixture {
    broker: ServerProcess,
    home: tempfile::TempDir,
    authority: TestCa,
}

impl SecureFixture {
    fn new() -> SecureFixture {
        let broker = ServerProcess::start_on(1, &["--ephemeral"], |_| ());
        let (home, authority) = (tempfile::tempdir().expect("a folder"), TestCa::new());
        let fixture = SecureFixture { broker, home, authority };
        fixture.write("ca.pem", fixture.authority.certificate.pem());
        fixture
    }

    fn write(&self, name: &str, text: impl AsRef<[u8]>) -> PathBuf {
        let path = self.home.path().join(name);
        std::fs::write(&path, text).expect("written");
        path
    }

    fn proxy(&self, config: ProxyConfig) -> SecureProxy {
        SecureProxy::start(self.broker.port(1), config)
    }

    /// A front that is `localhost`, with this door.
    fn tls_proxy(&self, sasl: Option<SaslConfig>) -> SecureProxy {
        self.proxy(ProxyConfig {
            tls: Some(server_tls_config(&self.authority.issue("localhost"), None)),
            sasl,
            ..ProxyConfig::default()
        })
    }

    fn run(&self, args: &[&str], input: &str) -> Output {
        run(self.home.path(), args, input)
    }

    /// Its output on both streams, and its exit code.
    fn run_for_output(&self, args: &[&str]) -> (Option<i32>, String) {
        let Output { status, stdout, stderr } = self.run(args, "");
        let text = [stdout, stderr].concat();
        (status.code(), String::from_utf8(text).expect("UTF-8"))
    }
}

fn run(home: &Path, args: &[&str], input: &str) -> Output {
    let mut command = kafkarium_command(home);
    command.env("PATH", "/usr/bin:/bin").args(args);
    run_with_input(&mut command, input)
}

/// A configuration as Java's clients have it.
fn java_config(proxy: &SecureProxy, mechanism: &str, password: &str) -> String {
    let password = password.replace('"', "\\\\\"");
    format!(
        "bootstrap.servers={}\nsecurity.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location=ca.pem\n\
         sasl.mechanism={mechanism}\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\\n  \
         username=\"ada\" password=\"{password}\";\n",
        proxy.address()
    )
}

#[test]
fn records_go_through_tls_and_a_login_and_come_back() {
    let fixture = SecureFixture::new();
    let proxy = fixture.tls_proxy(Some(SASL));
    fixture.write("client.properties", java_config(&proxy, "SCRAM-SHA-512", PASSWORD));
    let added = fixture.run_for_output(&["clusters", "add", "prod", "--command-config", "client.properties"]);
    assert_eq!(added, (Some(0), String::new()));
    assert_eq!(fixture.run_for_output(&["topics", "create", "orders", "--cluster", "prod"]).0, Some(0));
    let written = fixture.run(&["produce", "orders", "--command-config", "client.properties"], "one\ntwo\n");
    assert!(written.status.success(), "{written:?}");
    for args in [&["consume", "orders", "-c", "prod"][..], &["consume", "orders", "-c", "prod", "--group", "g"]] {
        let read = fixture.run(args, "");
        assert_eq!((read.status.code(), read.stdout.as_slice()), (Some(0), &b"one\ntwo\n"[..]), "{read:?}");
    }
    assert_eq!(proxy.stats.rejected.load(Ordering::SeqCst), 0);
    let (_, listed) = fixture.run_for_output(&["clusters", "list"]);
    assert_eq!(listed, format!("prod  {}\n", proxy.address()));
}

#[test]
fn clusters_test_reports_the_failing_step() {
    let fixture = SecureFixture::new();
    let unknown_ca = TestCa::new();
    let open = fixture.tls_proxy(None);
    let sasl = fixture.tls_proxy(Some(SASL));
    let vouched = ProxyConfig {
        tls: Some(server_tls_config(&fixture.authority.issue("elsewhere"), None)),
        ..ProxyConfig::default()
    };
    let misnamed = fixture.proxy(vouched);
    let unknown = fixture.proxy(ProxyConfig {
        tls: Some(server_tls_config(&unknown_ca.issue("localhost"), None)),
        ..ProxyConfig::default()
    });
    let picky = ProxyConfig {
        tls: Some(server_tls_config(&fixture.authority.issue("localhost"), Some(&fixture.authority))),
        ..ProxyConfig::default()
    };
    let picky = fixture.proxy(picky);
    let plain = fixture.proxy(ProxyConfig::default());
    let guarded = fixture.proxy(ProxyConfig { sasl: Some(SASL), ..ProxyConfig::default() });
    let tls = "security.protocol=SSL\nssl.ca.location=ca.pem\n";
    let login = |password: &str| java_config(&sasl, "SCRAM-SHA-512", password);
    for (proxy, config, exit, step, reason) in [
        (&open, tls.to_owned(), 0, "", "TLSv1.3"),
        (&plain, String::new(), 0, "", "everything is sent in plain text"),
        (&misnamed, tls.to_owned(), 68, "TLS", "its certificate is not for localhost, but for elsewhere"),
        (&misnamed, format!("{tls}ssl.endpoint.identification.algorithm=\n"), 0, "", "TLSv1.3"),
        (&unknown, tls.to_owned(), 68, "TLS", "an authority that is not trusted here"),
        (&unknown, format!("{tls}enable.ssl.certificate.verification=false\n"), 0, "", "was not checked"),
        (&picky, tls.to_owned(), 68, "TLS", "it requires a client certificate"),
        (&plain, tls.to_owned(), 68, "TLS", "TLS"),
        (&open, String::new(), 68, "version", "TLS"),
        (&guarded, String::new(), 1, "login", "it may want a login"),
        (&sasl, login(PASSWORD), 0, "", "ada, by SCRAM-SHA-512"),
        (&sasl, login("wrong"), 1, "login", "login refused: Authentication failed"),
        (
            &sasl,
            java_config(&sasl, "SCRAM-SHA-256", PASSWORD),
            1,
            "login",
            "it does not offer SCRAM-SHA-256, but SCRAM-SHA-512",
        ),
    ] {
        fixture.write("client.properties", &config);
        let args = ["clusters", "test", "-b", &proxy.address(), "--command-config", "client.properties"];
        let (code, output) = fixture.run_for_output(&args);
        assert_eq!(code, Some(exit), "{config}{output}");
        assert!(output.contains(reason), "{config}{output}");
        let failed = output.lines().find_map(|line| Some(line.split_once("FAILS")?.0.trim()));
        assert_eq!(failed.unwrap_or_default(), step, "{config}{output}");
        assert!(!output.contains("wrong") && !output.contains("horse"), "{output}");
    }
}

#[test]
fn a_client_certificate_is_accepted() {
    let fixture = SecureFixture::new();
    let picky = server_tls_config(&fixture.authority.issue("localhost"), Some(&fixture.authority));
    let proxy = fixture.proxy(ProxyConfig { tls: Some(picky), ..ProxyConfig::default() });
    let ours = fixture.authority.issue("client");
    fixture.write("client.pem", format!("{}{}", ours.certificate.pem(), ours.key.serialize_pem()));
    let config = format!(
        "metadata.broker.list={}\nsecurity.protocol=ssl\nssl.ca.location=ca.pem\nssl.certificate.location=client.pem\nssl.key.location=client.pem\n",
        proxy.address()
    );
    fixture.write("kcat.conf", config);
    let (code, output) = fixture.run_for_output(&["topics", "list", "--command-config", "kcat.conf"]);
    assert_eq!(code, Some(0), "{output}");
}

#[test]
fn a_wrong_password_is_tried_once() {
    let fixture = SecureFixture::new();
    let proxy = fixture.tls_proxy(Some(SASL));
    fixture.write("client.properties", java_config(&proxy, "SCRAM-SHA-512", "wrong"));
    let (code, output) = fixture.run_for_output(&["topics", "list", "--command-config", "client.properties"]);
    assert_eq!(code, Some(1), "{output}");
    assert!(output.contains("login refused: Authentication failed"), "{output}");
    assert_eq!(proxy.stats.rejected.load(Ordering::SeqCst), 1, "more would lock the account");
}

#[test]
fn insecure_mode_prints_a_warning() {
    let fixture = SecureFixture::new();
    let proxy = fixture
        .proxy(ProxyConfig { tls: Some(server_tls_config(&TestCa::new().issue("x"), None)), ..ProxyConfig::default() });
    let address = format!("SSL://{}", proxy.address());
    let (code, output) = fixture.run_for_output(&["topics", "list", "-b", &address, "--insecure"]);
    assert!(code == Some(0) && output.contains("insecure: the cluster's certificate is not checked"), "{output}");
    let (code, output) = fixture.run_for_output(&["topics", "list", "-b", &proxy.address(), "--insecure"]);
    assert!(code == Some(2) && output.contains("--insecure is for TLS"), "{output}");
}

#[test]
fn a_session_is_renewed_before_it_ends() {
    let fixture = SecureFixture::new();
    let session = Some(Duration::from_millis(500));
    let proxy = fixture.tls_proxy(Some(SaslConfig { session, ..SASL }));
    let path = fixture.write("client.properties", java_config(&proxy, "SCRAM-SHA-512", PASSWORD));
    let options = ClientConfigOverrides { client_id: "test", ..ClientConfigOverrides::default() };
    let access = ClientProperties::from_file(&path).expect("read").connection_config(options).expect("it works");
    let mut remote = TcpTransport::from_config(access).expect("a runtime");
    eventually("three logins on one connection", || {
        remote
            .send(DestinationBroker::Any, ClientMetadataCache::build_request(None, false))
            .expect("the front answers whoever is logged in");
        (proxy.stats.max_logins_per_connection.load(Ordering::SeqCst) >= 3).then_some(())
    });
    assert_eq!(proxy.stats.connections.load(Ordering::SeqCst), 1, "nobody was cut off");
}

#[test]
fn an_oauth_token_is_fetched_from_an_endpoint_or_a_command() {
    let fixture = SecureFixture::new();
    let sasl = SaslConfig { mechanisms: &["OAUTHBEARER"], secret: "tok.en", ..SASL };
    let proxy = fixture.tls_proxy(Some(sasl));
    let endpoint = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}/token", endpoint.local_addr().expect("an address"));
    let endpoint_thread = std::thread::spawn(move || {
        let (mut stream, _) = endpoint.accept().expect("somebody asks");
        let mut request = Vec::new();
        while !request.ends_with(b"scope=kafka") {
            let mut byte = [0];
            stream.read_exact(&mut byte).expect("more of the request");
            request.extend(byte);
        }
        let body = r#"{"access_token":"tok.en","expires_in":3600}"#;
        let head =
            format!("HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n", body.len());
        stream.write_all(format!("{head}{body}").as_bytes()).expect("written");
        String::from_utf8(request).expect("text")
    });
    let config = |source: &str| {
        let servers = proxy.address();
        format!(
            "bootstrap.servers={servers}\nsecurity.protocol=SASL_SSL\nssl.ca.location=ca.pem\nsasl.mechanisms=OAUTHBEARER\n{source}\n"
        )
    };
    let endpoint = format!(
        "sasl.oauthbearer.method=oidc\nsasl.oauthbearer.token.endpoint.url={url}\nsasl.oauthbearer.client.id=me\n\
         sasl.oauthbearer.client.secret=hunter2\nsasl.oauthbearer.scope=kafka"
    );
    fixture.write("oidc.conf", config(&endpoint));
    let (code, output) = fixture.run_for_output(&["topics", "list", "--command-config", "oidc.conf"]);
    assert_eq!(code, Some(0), "{output}");
    let request = endpoint_thread.join().expect("it was asked").to_ascii_lowercase();
    assert!(
        request.starts_with("post /token ") && request.contains("authorization: basic bwu6ahvudgvymg=="),
        "{request}"
    );
    fixture.write("command.conf", config("sasl.oauthbearer.token.command=echo tok.en"));
    assert_eq!(fixture.run_for_output(&["topics", "list", "--command-config", "command.conf"]).0, Some(0));
    fixture.write("wrong.conf", config("sasl.oauthbearer.token.command=echo other"));
    let (code, output) = fixture.run_for_output(&["topics", "list", "--command-config", "wrong.conf"]);
    assert!(code == Some(1) && output.contains("invalid_token") && !output.contains("other"), "{output}");
}

#[test]
fn over_a_slow_link_all_records_arrive_and_are_counted() {
    let fixture = SecureFixture::new();
    let proxy = fixture.proxy(ProxyConfig { bytes_per_s: Some(150_000), ..ProxyConfig::default() });
    let address = proxy.address();
    assert_eq!(fixture.run_for_output(&["topics", "create", "slow", "--partitions", "4", "-b", &address]).0, Some(0));
    // More than ten seconds of the line, which is longer than an answer may keep anybody waiting.
    let made = ["--size", "16KiB", "--count", "110"];
    let written = fixture.run(&[&["produce", "slow", "-b", &address], &made[..]].concat(), "");
    let stderr = String::from_utf8_lossy(&written.stderr).into_owned();
    assert!(written.status.success() && stderr.contains("110 of 110 records written to slow"), "{stderr}");
    let read = fixture.run(&["consume", "slow", "-b", &address, "--output", "json"], "");
    let records: Vec<Value> = read.stdout.split(|byte| *byte == b'\n').flat_map(serde_json::from_slice).collect();
    assert_eq!((read.status.code(), records.len()), (Some(0), 110), "{}", String::from_utf8_lossy(&read.stderr));
}
