//! Logins on the sockets of our brokers: raw SASL frames, limits before a login, unsigned tokens,
//! and rotated keys.

use crate::support::secure::run;
use crate::support::{ServerProcess, TIMEOUT, eventually, free_ports};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::TcpStream;

/// Metadata version 1 for no topics, without its length.
const METADATA: &[u8] = b"\0\x03\0\x01\0\0\0\x02\xff\xff\0\0\0\0";

/// A cluster, and the first port of its `SASL_PLAINTEXT` listener. An `SSL` listener begins three
/// ports later.
fn start(settings: &[&str]) -> (ServerProcess, u16) {
    let plain = free_ports(3);
    let sasl = free_ports(6);
    let listeners =
        format!("listeners=PLAINTEXT://:{plain},SASL_PLAINTEXT://:{sasl},SSL://:{}", sasl + 3);
    let own = [listeners.as_str(), "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER"];
    let flags: Vec<&str> =
        own.iter().chain(settings).flat_map(|setting| ["--set", setting]).collect();
    (ServerProcess::start_at(plain, &flags), sasl)
}

fn connect(port: u16) -> TcpStream {
    let stream = TcpStream::connect(("127.0.0.1", port)).expect("it listens");
    stream.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
    stream
}

/// Sends a frame and returns the response; `None` if the broker closes the connection.
fn exchange(stream: &mut TcpStream, frame: &[u8]) -> Option<Vec<u8>> {
    let mut length = u32::try_from(frame.len()).expect("a short frame").to_be_bytes();
    stream.write_all(&[&length[..], frame].concat()).ok()?;
    stream.read_exact(&mut length).ok()?;
    let mut response = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut response).ok().map(|()| response)
}

/// Logs in with SaslHandshake version 0 and one raw message; `None` if the login is refused.
fn log_in(port: u16, mechanism: &str, message: &str) -> Option<TcpStream> {
    let mut stream = connect(port);
    let length = [0, u8::try_from(mechanism.len()).expect("a short name")];
    let handshake = [b"\0\x11\0\0\0\0\0\x01\xff\xff", &length[..], mechanism.as_bytes()].concat();
    assert_eq!(exchange(&mut stream, &handshake).expect("a response")[4..6], [0, 0]);
    exchange(&mut stream, message.as_bytes()).filter(Vec::is_empty).map(|_| stream)
}

/// Waits for an event whose field contains a text.
fn event_with(server: &ServerProcess, field: &str, text: &str) -> Value {
    eventually(text, || {
        let events = server.events();
        let mut events = events.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        events.find(|event| event[field].as_str().is_some_and(|value| value.contains(text)))
    })
}

#[test]
fn a_login_with_raw_frames_works_and_a_refusal_is_reported_without_the_password() {
    let (server, sasl) = start(&[]);
    assert!(
        run(server.folder(), &["users", "add", "ann", "-b", &server.bootstrap()], "pencil\n")
            .is_success()
    );
    let mut stream = eventually("the login", || log_in(sasl, "PLAIN", "\0ann\0pencil"));
    assert_eq!(exchange(&mut stream, METADATA).expect("a response")[..4], [0, 0, 0, 2]);
    assert!(log_in(sasl, "PLAIN", "\0ann\0hunter2").is_none());
    let event = event_with(&server, "reason", "the password is wrong");
    let fields = ["event", "user", "mechanism", "host"].map(|field| event[field].as_str());
    assert_eq!(fields, ["authentication_failed", "ann", "PLAIN", "127.0.0.1"].map(Some));
    assert!(!server.events().contains("hunter2") && !server.stderr().contains("hunter2"));
}

#[test]
fn handshake_and_login_have_a_timeout_and_a_size_limit() {
    let (server, sasl) = start(&[]);
    let [header, claims] = [r#"{"alg":"none"}"#, r#"{"sub":"app","exp":99999999999}"#].map(encoded);
    let mut logged_in =
        log_in(sasl, "OAUTHBEARER", &bearer(&format!("{header}.{claims}."))).expect("a login");
    let mut large = connect(sasl);
    large.write_all(&524_289_u32.to_be_bytes()).expect("written");
    event_with(&server, "reason", "where 524288 are allowed");
    for (mut silent, step) in
        [(connect(sasl), "the login within"), (connect(sasl + 3), "the TLS handshake within")]
    {
        silent.read_to_end(&mut Vec::new()).expect("the broker closes it");
        assert_eq!(event_with(&server, "reason", step)["fact"], "client_refused");
    }
    assert!(exchange(&mut logged_in, METADATA).is_some(), "an older connection with a login stays");
}

#[test]
fn commands_log_in_with_an_unsecured_token() {
    let (server, sasl) = start(&[]);
    for login in [
        "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required \
         unsecuredLoginStringClaim_sub=\"billing\";",
        "enable.sasl.oauthbearer.unsecure.jwt=true\nsasl.oauthbearer.config=principal=billing",
    ] {
        let common = format!(
            "bootstrap.servers=127.0.0.1:{sasl}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER"
        );
        let path = server.folder().join("client.conf");
        std::fs::write(&path, format!("{common}\n{login}\n")).expect("written");
        let output = run(
            server.folder(),
            &["topics", "list", "--command-config", path.to_str().expect("UTF-8")],
            "",
        );
        assert!(output.is_success(), "{login}: {}", output.stderr);
    }
}

fn encoded(bytes: impl AsRef<[u8]>) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

fn bearer(token: &str) -> String {
    format!("n,,\x01auth=Bearer {token}\x01\x01")
}

#[test]
fn rotated_keys_replace_the_old_ones_and_a_failed_fetch_keeps_them() {
    let provider = tempfile::tempdir().expect("a folder");
    let path = provider.path().join("jwks.json");
    let key = |id: u8| Ed25519KeyPair::from_seed_unchecked(&[id; 32]).expect("a key");
    let publish = |id: u8| {
        let jwk = json!({"kty": "OKP", "crv": "Ed25519", "kid": id.to_string(), "x": encoded(key(id).public_key())});
        std::fs::write(&path, json!({"keys": [jwk]}).to_string()).expect("written");
    };
    publish(1);
    let (server, sasl) =
        start(&[&format!("sasl.oauthbearer.jwks.endpoint.url=file:{}", path.display())]);
    let is_accepted = |id: u8| {
        let parts = [
            json!({"alg": "EdDSA", "kid": id.to_string()}),
            json!({"sub": "app", "iat": 0, "exp": 99_999_999_999_u64}),
        ];
        let text = parts.map(|part| encoded(part.to_string())).join(".");
        log_in(
            sasl,
            "OAUTHBEARER",
            &bearer(&format!("{text}.{}", encoded(key(id).sign(text.as_bytes())))),
        )
        .is_some()
    };
    assert!(is_accepted(1));
    publish(2);
    eventually("the new key", || is_accepted(2).then_some(()));
    std::fs::remove_file(&path).expect("removed");
    assert!(!is_accepted(1), "the provider has withdrawn this key");
    assert_eq!(event_with(&server, "text", "are not refreshed")["fact"], "warning");
    assert!(is_accepted(2));
}
