//! Clusters that are not ours to walk into: TLS, logins, and slow lines, as a user of the command line meets them.

mod certificates;
mod front;
mod hosted;
mod logins;
mod named;
mod scram;

use crate::support::{Server, eventually};
use certificates::{Authority, server};
use front::{Door, Front, Terms};
use kafkarium::client::Target;
use kafkarium::client::metadata::Metadata;
use kafkarium::common::admin::Ask;
use kafkarium::common::admin::remote::Remote;
use kafkarium::common::admin::settings::{Settings, Wishes};
use serde_json::Value;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::atomic::Ordering;
use std::time::Duration;

const PASSWORD: &str = "correct horse; \"battery\" staple";
const DOOR: Door = Door { mechanisms: &["SCRAM-SHA-512"], user: "ada", secret: PASSWORD, session: None };

/// A broker, a folder of the user's, and an authority whose certificate is in it.
struct Scene {
    broker: Server,
    home: tempfile::TempDir,
    authority: Authority,
}

impl Scene {
    fn new() -> Scene {
        let broker = Server::start_on(1, &["--ephemeral"], |_| ());
        let (home, authority) = (tempfile::tempdir().expect("a folder"), Authority::new());
        let scene = Scene { broker, home, authority };
        scene.write("ca.pem", scene.authority.certificate.pem());
        scene
    }

    fn write(&self, name: &str, text: impl AsRef<[u8]>) -> PathBuf {
        let path = self.home.path().join(name);
        std::fs::write(&path, text).expect("written");
        path
    }

    fn front(&self, terms: Terms) -> Front {
        Front::before(self.broker.port(1), terms)
    }

    /// A front that is `localhost`, with this door.
    fn secured(&self, door: Option<Door>) -> Front {
        self.front(Terms { tls: Some(server(&self.authority.vouch("localhost"), None)), door, ..Terms::default() })
    }

    fn run(&self, words: &[&str], input: &str) -> Output {
        run(self.home.path(), words, input)
    }

    /// Its output on both streams, and its exit code.
    fn told(&self, words: &[&str]) -> (Option<i32>, String) {
        let Output { status, stdout, stderr } = self.run(words, "");
        let text = [stdout, stderr].concat();
        (status.code(), String::from_utf8(text).expect("UTF-8"))
    }
}

fn run(home: &Path, words: &[&str], input: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kafkarium"));
    command.env_clear().env("HOME", home).env("PATH", "/usr/bin:/bin").current_dir(home).args(words);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("it starts");
    // Whoever refuses its options does not read.
    let _ = child.stdin.take().expect("a pipe").write_all(input.as_bytes());
    child.wait_with_output().expect("it ends")
}

/// A configuration as Java's clients have it.
fn java(front: &Front, mechanism: &str, password: &str) -> String {
    let password = password.replace('"', "\\\\\"");
    format!(
        "bootstrap.servers={}\nsecurity.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location=ca.pem\n\
         sasl.mechanism={mechanism}\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\\n  \
         username=\"ada\" password=\"{password}\";\n",
        front.address()
    )
}

#[test]
fn records_go_through_tls_and_a_login_and_come_back() {
    let scene = Scene::new();
    let front = scene.secured(Some(DOOR));
    scene.write("client.properties", java(&front, "SCRAM-SHA-512", PASSWORD));
    let added = scene.told(&["clusters", "add", "prod", "--command-config", "client.properties"]);
    assert_eq!(added, (Some(0), String::new()));
    assert_eq!(scene.told(&["topics", "create", "orders", "--cluster", "prod"]).0, Some(0));
    let written = scene.run(&["produce", "orders", "--command-config", "client.properties"], "one\ntwo\n");
    assert!(written.status.success(), "{written:?}");
    for words in [&["consume", "orders", "-c", "prod"][..], &["consume", "orders", "-c", "prod", "--group", "g"]] {
        let read = scene.run(words, "");
        assert_eq!((read.status.code(), read.stdout.as_slice()), (Some(0), &b"one\ntwo\n"[..]), "{read:?}");
    }
    assert_eq!(front.seen.refused.load(Ordering::SeqCst), 0);
    let (_, listed) = scene.told(&["clusters", "list"]);
    assert_eq!(listed, format!("prod  {}\n", front.address()));
}

#[test]
fn a_test_says_which_step_fails() {
    let scene = Scene::new();
    let strangers = Authority::new();
    let open = scene.secured(None);
    let door = scene.secured(Some(DOOR));
    let vouched = Terms { tls: Some(server(&scene.authority.vouch("elsewhere"), None)), ..Terms::default() };
    let misnamed = scene.front(vouched);
    let unknown = scene.front(Terms { tls: Some(server(&strangers.vouch("localhost"), None)), ..Terms::default() });
    let picky =
        Terms { tls: Some(server(&scene.authority.vouch("localhost"), Some(&scene.authority))), ..Terms::default() };
    let picky = scene.front(picky);
    let plain = scene.front(Terms::default());
    let guarded = scene.front(Terms { door: Some(DOOR), ..Terms::default() });
    let tls = "security.protocol=SSL\nssl.ca.location=ca.pem\n";
    let login = |password: &str| java(&door, "SCRAM-SHA-512", password);
    for (front, config, exit, step, reason) in [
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
        (&door, login(PASSWORD), 0, "", "ada, by SCRAM-SHA-512"),
        (&door, login("wrong"), 1, "login", "login refused: Authentication failed"),
        (
            &door,
            java(&door, "SCRAM-SHA-256", PASSWORD),
            1,
            "login",
            "it does not offer SCRAM-SHA-256, but SCRAM-SHA-512",
        ),
    ] {
        scene.write("client.properties", &config);
        let words = ["clusters", "test", "-b", &front.address(), "--command-config", "client.properties"];
        let (code, told) = scene.told(&words);
        assert_eq!(code, Some(exit), "{config}{told}");
        assert!(told.contains(reason), "{config}{told}");
        let failed = told.lines().find_map(|line| Some(line.split_once("FAILS")?.0.trim()));
        assert_eq!(failed.unwrap_or_default(), step, "{config}{told}");
        assert!(!told.contains("wrong") && !told.contains("horse"), "{told}");
    }
}

#[test]
fn a_certificate_of_ours_opens_the_door() {
    let scene = Scene::new();
    let picky = server(&scene.authority.vouch("localhost"), Some(&scene.authority));
    let front = scene.front(Terms { tls: Some(picky), ..Terms::default() });
    let ours = scene.authority.vouch("client");
    scene.write("client.pem", format!("{}{}", ours.certificate.pem(), ours.key.serialize_pem()));
    let config = format!(
        "metadata.broker.list={}\nsecurity.protocol=ssl\nssl.ca.location=ca.pem\nssl.certificate.location=client.pem\nssl.key.location=client.pem\n",
        front.address()
    );
    scene.write("kcat.conf", config);
    let (code, told) = scene.told(&["topics", "list", "--command-config", "kcat.conf"]);
    assert_eq!(code, Some(0), "{told}");
}

#[test]
fn a_wrong_password_is_tried_once() {
    let scene = Scene::new();
    let front = scene.secured(Some(DOOR));
    scene.write("client.properties", java(&front, "SCRAM-SHA-512", "wrong"));
    let (code, told) = scene.told(&["topics", "list", "--command-config", "client.properties"]);
    assert_eq!(code, Some(1), "{told}");
    assert!(told.contains("login refused: Authentication failed"), "{told}");
    assert_eq!(front.seen.refused.load(Ordering::SeqCst), 1, "more would lock the account");
}

#[test]
fn whoever_believes_any_certificate_is_told_so() {
    let scene = Scene::new();
    let front = scene.front(Terms { tls: Some(server(&Authority::new().vouch("x"), None)), ..Terms::default() });
    let address = format!("SSL://{}", front.address());
    let (code, told) = scene.told(&["topics", "list", "-b", &address, "--insecure"]);
    assert!(code == Some(0) && told.contains("insecure: the cluster's certificate is not checked"), "{told}");
    let (code, told) = scene.told(&["topics", "list", "-b", &front.address(), "--insecure"]);
    assert!(code == Some(2) && told.contains("--insecure is for TLS"), "{told}");
}

#[test]
fn a_session_is_renewed_before_it_ends() {
    let scene = Scene::new();
    let session = Some(Duration::from_millis(500));
    let front = scene.secured(Some(Door { session, ..DOOR }));
    let path = scene.write("client.properties", java(&front, "SCRAM-SHA-512", PASSWORD));
    let wishes = Wishes { client_id: "test", ..Wishes::default() };
    let access = Settings::read(&path).expect("read").access(wishes).expect("it works");
    let mut remote = Remote::open(access).expect("a runtime");
    eventually("three logins on one connection", || {
        remote.ask(Target::Any, Metadata::request(None, false)).expect("the front answers whoever is logged in");
        (front.seen.most_on_one.load(Ordering::SeqCst) >= 3).then_some(())
    });
    assert_eq!(front.seen.connections.load(Ordering::SeqCst), 1, "nobody was cut off");
}

#[test]
fn a_token_endpoint_is_asked_for_what_opens_the_door() {
    let scene = Scene::new();
    let door = Door { mechanisms: &["OAUTHBEARER"], secret: "tok.en", ..DOOR };
    let front = scene.secured(Some(door));
    let endpoint = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}/token", endpoint.local_addr().expect("an address"));
    let asked = std::thread::spawn(move || {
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
        let servers = front.address();
        format!(
            "bootstrap.servers={servers}\nsecurity.protocol=SASL_SSL\nssl.ca.location=ca.pem\nsasl.mechanisms=OAUTHBEARER\n{source}\n"
        )
    };
    let endpoint = format!(
        "sasl.oauthbearer.method=oidc\nsasl.oauthbearer.token.endpoint.url={url}\nsasl.oauthbearer.client.id=me\n\
         sasl.oauthbearer.client.secret=hunter2\nsasl.oauthbearer.scope=kafka"
    );
    scene.write("oidc.conf", config(&endpoint));
    let (code, told) = scene.told(&["topics", "list", "--command-config", "oidc.conf"]);
    assert_eq!(code, Some(0), "{told}");
    let request = asked.join().expect("it was asked").to_ascii_lowercase();
    assert!(
        request.starts_with("post /token ") && request.contains("authorization: basic bwu6ahvudgvymg=="),
        "{request}"
    );
    scene.write("command.conf", config("sasl.oauthbearer.token.command=echo tok.en"));
    assert_eq!(scene.told(&["topics", "list", "--command-config", "command.conf"]).0, Some(0));
    scene.write("wrong.conf", config("sasl.oauthbearer.token.command=echo other"));
    let (code, told) = scene.told(&["topics", "list", "--command-config", "wrong.conf"]);
    assert!(code == Some(1) && told.contains("invalid_token") && !told.contains("other"), "{told}");
}

#[test]
fn over_a_slow_line_everything_arrives_and_every_count_is_so() {
    let scene = Scene::new();
    let front = scene.front(Terms { bytes_a_second: Some(150_000), ..Terms::default() });
    let address = front.address();
    assert_eq!(scene.told(&["topics", "create", "slow", "--partitions", "4", "-b", &address]).0, Some(0));
    // More than ten seconds of the line, which is longer than an answer may keep anybody waiting.
    let made = ["--size", "16KiB", "--count", "110"];
    let written = scene.run(&[&["produce", "slow", "-b", &address], &made[..]].concat(), "");
    let said = String::from_utf8_lossy(&written.stderr).into_owned();
    assert!(written.status.success() && said.contains("110 of 110 records written to slow"), "{said}");
    let read = scene.run(&["consume", "slow", "-b", &address, "--output", "json"], "");
    let records: Vec<Value> = read.stdout.split(|byte| *byte == b'\n').flat_map(serde_json::from_slice).collect();
    assert_eq!((read.status.code(), records.len()), (Some(0), 110), "{}", String::from_utf8_lossy(&read.stderr));
}
