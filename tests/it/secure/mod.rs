//! Clusters that are not ours to walk into: TLS, logins, and slow lines, as a user of the command
//! line meets them.

mod hosted;
mod logins;

use crate::support::child_process::join_in_time;
use crate::support::eventually;
use crate::support::secure::certificates::{TestCa, server_tls_config};
use crate::support::secure::proxy::{ProxyConfig, SaslConfig};
use crate::support::secure::{PASSWORD, SASL, SecureFixture, java_config};
use kafkarium_admin::Transport;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_net::client_config::{ClientConfigOverrides, ClientProperties};
use kafkarium_net::tcp_transport::TcpTransport;
use std::io::{Read, Write};
use std::sync::atomic::Ordering;
use std::time::Duration;

#[test]
fn records_go_through_tls_and_a_login_and_come_back() {
    let fixture = SecureFixture::new();
    let proxy = fixture.tls_proxy(Some(SASL));
    fixture.write("client.properties", java_config(&proxy, "SCRAM-SHA-512", PASSWORD));
    let added =
        fixture.run(&["clusters", "add", "prod", "--command-config", "client.properties"], "");
    assert_eq!((added.code, added.printed()), (Some(0), String::new()));
    assert_eq!(fixture.run(&["topics", "create", "orders", "--cluster", "prod"], "").code, Some(0));
    let written =
        fixture.run(&["produce", "orders", "--command-config", "client.properties"], "one\ntwo\n");
    assert!(written.is_success(), "{written:?}");
    for args in [
        &["consume", "orders", "-c", "prod"][..],
        &["consume", "orders", "-c", "prod", "--group", "g"],
    ] {
        let read = fixture.run(args, "");
        assert_eq!((read.code, read.stdout.as_str()), (Some(0), "one\ntwo\n"), "{read:?}");
    }
    assert_eq!(proxy.stats.rejected.load(Ordering::SeqCst), 0);
    let listed = fixture.run(&["clusters", "list"], "").printed();
    assert_eq!(listed, format!("prod  {}\n", proxy.address()));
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
    let ended = fixture.run(&["topics", "list", "--command-config", "kcat.conf"], "");
    let output = ended.printed();
    assert_eq!(ended.code, Some(0), "{output}");
}

#[test]
fn a_wrong_password_is_tried_once() {
    let fixture = SecureFixture::new();
    let proxy = fixture.tls_proxy(Some(SASL));
    fixture.write("client.properties", java_config(&proxy, "SCRAM-SHA-512", "wrong"));
    let ended = fixture.run(&["topics", "list", "--command-config", "client.properties"], "");
    let output = ended.printed();
    assert_eq!(ended.code, Some(1), "{output}");
    assert!(output.contains("login refused: Authentication failed"), "{output}");
    assert_eq!(proxy.stats.rejected.load(Ordering::SeqCst), 1, "more would lock the account");
}

#[test]
fn insecure_mode_prints_a_warning() {
    let fixture = SecureFixture::new();
    let proxy = fixture.proxy(ProxyConfig {
        tls: Some(server_tls_config(&TestCa::new().issue("x"), None)),
        ..ProxyConfig::default()
    });
    let address = format!("SSL://{}", proxy.address());
    let ended = fixture.run(&["topics", "list", "-b", &address, "--insecure"], "");
    let output = ended.printed();
    assert!(
        ended.code == Some(0)
            && output.contains("insecure: the cluster's certificate is not checked"),
        "{output}"
    );
    let ended = fixture.run(&["topics", "list", "-b", &proxy.address(), "--insecure"], "");
    let output = ended.printed();
    assert!(ended.code == Some(2) && output.contains("--insecure is for TLS"), "{output}");
}

#[test]
fn a_session_is_renewed_before_it_ends() {
    let fixture = SecureFixture::new();
    let session = Some(Duration::from_millis(500));
    let proxy = fixture.tls_proxy(Some(SaslConfig { session, ..SASL }));
    let path = fixture.write("client.properties", java_config(&proxy, "SCRAM-SHA-512", PASSWORD));
    let options = ClientConfigOverrides { client_id: "test", ..ClientConfigOverrides::default() };
    let access = ClientProperties::from_file(&path)
        .expect("read")
        .connection_config(options)
        .expect("it works");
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
        let head = format!(
            "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n",
            body.len()
        );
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
    let ended = fixture.run(&["topics", "list", "--command-config", "oidc.conf"], "");
    let output = ended.printed();
    assert_eq!(ended.code, Some(0), "{output}");
    let request = join_in_time(endpoint_thread).to_ascii_lowercase();
    assert!(
        request.starts_with("post /token ")
            && request.contains("authorization: basic bwu6ahvudgvymg=="),
        "{request}"
    );
    fixture.write("command.conf", config("sasl.oauthbearer.token.command=echo tok.en"));
    assert_eq!(
        fixture.run(&["topics", "list", "--command-config", "command.conf"], "").code,
        Some(0)
    );
    fixture.write("wrong.conf", config("sasl.oauthbearer.token.command=echo other"));
    let ended = fixture.run(&["topics", "list", "--command-config", "wrong.conf"], "");
    let output = ended.printed();
    assert!(
        ended.code == Some(1) && output.contains("invalid_token") && !output.contains("other"),
        "{output}"
    );
}
