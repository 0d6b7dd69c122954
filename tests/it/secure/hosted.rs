//! `--secure`: a cluster of ours that asks for TLS and a login, met by our own client with the settings that it hands out.

use super::run;
use crate::support::{ServerProcess, TIMEOUT, eventually, free_ports};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use kafkarium_net::http;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::{SystemTime, UNIX_EPOCH};

/// A secured cluster, and the folder with its clients' settings.
struct SecuredCluster {
    server: ServerProcess,
    folder: PathBuf,
}

impl SecuredCluster {
    fn start(flags: &[&str]) -> SecuredCluster {
        // Above those of the plain listener.
        let secure = format!("--secure={}", free_ports(3));
        let server = ServerProcess::start(&[&[secure.as_str()], flags].concat());
        let folder = settings_folder(&server);
        SecuredCluster { server, folder }
    }

    /// `kafkarium`'s exit code and output for a user.
    fn run_as(&self, user: &str, args: &[&str], input: &str) -> (Option<i32>, String) {
        let settings = self.folder.join(user).join("client.properties");
        run_with_config(self.server.folder(), &settings, args, input)
    }
}

fn run_with_config(home: &Path, settings: &Path, args: &[&str], input: &str) -> (Option<i32>, String) {
    let settings = settings.to_str().expect("a path of ours");
    let Output { status, stdout, stderr } = run(home, &[args, &["--command-config", settings]].concat(), input);
    (status.code(), String::from_utf8([stdout, stderr].concat()).expect("UTF-8"))
}

/// The folder that the event `ready` names.
fn settings_folder(server: &ServerProcess) -> PathBuf {
    let ready = eventually("the event `ready`", || {
        let events = server.events();
        let mut events = events.lines().rev().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        events.find(|event| event["event"] == "ready")
    });
    PathBuf::from(ready["secure"]["folder"].as_str().expect("a folder"))
}

#[test]
fn users_log_in_with_the_generated_settings_across_restarts() {
    let mut secured = SecuredCluster::start(&[]);
    assert_eq!(secured.run_as("admin", &["topics", "create", "orders", "--partitions", "3"], "").0, Some(0));
    let (code, output) = secured.run_as("app", &["produce", "orders"], "one\ntwo\n");
    assert_eq!(code, Some(0), "{output}");
    let pem = secured.folder.join("app/client.properties");
    let original = std::fs::read_to_string(&pem).expect("there");
    secured.server.ctl("kill 2");
    secured.server.ctl("start 2");
    secured.server.stop_process();
    secured.server.start_process();
    assert_eq!(std::fs::read_to_string(&pem).expect("there"), original, "clients that were set up once go on working");
    for file in ["client.properties", "client-pkcs12.properties", "librdkafka.conf"] {
        let settings = secured.folder.join("reader").join(file);
        let (code, output) = run_with_config(secured.server.folder(), &settings, &["consume", "orders"], "");
        assert_eq!(code, Some(0), "{file}: {output}");
        assert!(output.contains("one\n") && output.contains("two\n"), "{file}: {output}");
    }
    let (code, output) = secured.run_as("reader", &["produce", "orders"], "three\n");
    assert!(code != Some(0) && output.to_lowercase().contains("authoriz"), "{output}");
    eventually("the missing right is reported", || {
        let events = secured.server.events();
        let mut events = events.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        events.find(|event| {
            let right = ["event", "principal", "operation", "resource"].map(|field| event[field].as_str());
            right == ["authorization_failed", "User:reader", "Write", "Topic"].map(Some)
        })
    });
}

#[test]
fn an_expired_certificate_keeps_new_clients_out_until_it_is_renewed() {
    let secured = SecuredCluster::start(&[]);
    let topics = |user: &str| secured.run_as(user, &["topics", "list"], "");
    assert_eq!(topics("app").0, Some(0));
    secured.server.ctl("cert expire 1 2 3");
    let (code, output) = topics("app");
    assert!(code == Some(68) && output.contains("its certificate has expired"), "{code:?} {output}");
    assert!(secured.server.ctl("status").contains("3 active faults"));
    secured.server.ctl("undo");
    assert_eq!(topics("app").0, Some(0));
    secured.server.ctl("cert rotate");
    assert_eq!(topics("app").0, Some(0));
    secured.server.ctl("user lock app");
    let (code, output) = topics("app");
    assert!(code == Some(1) && output.contains("login refused"), "{code:?} {output}");
    assert_eq!(topics("reader").0, Some(0), "the others are let in");
    secured.server.ctl("user password app");
    assert_eq!(topics("app").0, Some(1));
    secured.server.ctl("heal");
    assert_eq!(topics("app").0, Some(0));
    let refused = secured.server.try_ctl("user lock nobody").expect_err("there is no such user");
    assert!(refused.contains("there is no user nobody, but admin, app, reader"), "{refused}");
}

#[test]
fn removed_rights_stay_removed_when_a_locked_user_comes_back() {
    let mut secured = SecuredCluster::start(&[]);
    assert_eq!(secured.run_as("admin", &["topics", "create", "orders"], "").0, Some(0));
    let (code, output) = secured.run_as("admin", &["acls", "remove", "reader", "Read", "topic", "*"], "");
    assert_eq!(code, Some(0), "{output}");
    secured.server.ctl("user lock reader");
    secured.server.stop_process();
    secured.server.start_process();
    let (code, output) = secured.run_as("reader", &["consume", "orders", "--max", "1"], "");
    assert!(code != Some(0) && output.to_lowercase().contains("authoriz"), "{code:?} {output}");
}

#[test]
fn own_super_users_replace_admin() {
    let secured = SecuredCluster::start(&["--set", "super.users=User:reader"]);
    let create = |user: &str| secured.run_as(user, &["topics", "create", user], "");
    assert_eq!(create("reader").0, Some(0));
    let (code, output) = create("admin");
    assert!(code != Some(0) && output.to_lowercase().contains("authoriz"), "{code:?} {output}");
}

#[test]
fn kafkas_own_settings_make_a_listener_that_wants_a_certificate() {
    let (plain, tls) = (free_ports(3), free_ports(3));
    let listeners = format!("listeners=PLAINTEXT://:{plain},SSL://:{tls}");
    let server = ServerProcess::start_at(plain, &["--set", &listeners, "--set", "ssl.client.auth=required"]);
    let folder = settings_folder(&server);
    let with = |own: &str| {
        let ca = folder.join("ca.pem");
        let text = format!(
            "bootstrap.servers=localhost:{tls}\nsecurity.protocol=SSL\nssl.ca.location={}\n{own}",
            ca.display()
        );
        let path = server.folder().join("client.conf");
        std::fs::write(&path, text).expect("written");
        run_with_config(server.folder(), &path, &["topics", "list"], "")
    };
    let of_app = |file: &str| folder.join("app").join(file).display().to_string();
    let own =
        format!("ssl.certificate.location={}\nssl.key.location={}\n", of_app("certificate.pem"), of_app("key.pem"));
    let (code, output) = with(&own);
    assert_eq!(code, Some(0), "{output}");
    let (code, output) = with("");
    assert!(code == Some(68) && output.contains("it requires a client certificate"), "{code:?} {output}");
}

#[test]
fn the_http_api_and_the_schema_registry_speak_tls_with_a_certificate_of_the_cluster() {
    let secured = SecuredCluster::start(&["--http=https://127.0.0.1:0", "--schema-registry=https://127.0.0.1:0"]);
    let ready = secured.server.events();
    let ready: Value = ready
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok())
        .find(|event| event["event"] == "ready")
        .expect("it is ready");
    let ca = CertificateDer::from_pem_file(secured.folder.join("ca.pem")).expect("the CA's certificate");
    for (field, path, expected) in [("http", "/readyz", 200), ("schema_registry", "/subjects", 200)] {
        let url = ready[field].as_str().expect("its address");
        assert!(url.starts_with("https://127.0.0.1:"), "{url}");
        let get = |url: &str, trusted: &[CertificateDer<'static>]| {
            let agent = http::build_agent(url, Some(trusted), TIMEOUT).expect("an agent");
            agent.get(format!("{url}{path}")).call().map(|response| response.status().as_u16())
        };
        assert_eq!(get(url, std::slice::from_ref(&ca)).expect("an answer"), expected);
        assert!(get(url, &[]).is_err(), "its certificate is checked");
        assert!(get(&url.replace("https:", "http:"), &[]).is_err(), "it answers nobody who does not encrypt");
    }
}

#[test]
fn https_needs_a_secured_cluster() {
    let home = tempfile::tempdir().expect("a folder");
    let args = ["serve", "--port=0", "--ephemeral", "--http=https://127.0.0.1:0"];
    let Output { status, stderr, .. } = run(home.path(), &args, "");
    let output = String::from_utf8(stderr).expect("UTF-8");
    assert!(status.code() == Some(2) && output.contains("a cluster with --secure has"), "{status} {output}");
}

#[test]
fn tokens_are_checked_with_the_keys_of_an_identity_provider() {
    let (random, algorithm) = (SystemRandom::new(), &ECDSA_P256_SHA256_FIXED_SIGNING);
    let key = EcdsaKeyPair::generate_pkcs8(algorithm, &random).expect("a key");
    let key = EcdsaKeyPair::from_pkcs8(algorithm, key.as_ref(), &random).expect("it was just made");
    let encoded = |bytes: &[u8]| BASE64_URL_SAFE_NO_PAD.encode(bytes);
    let (x, y) = key.public_key().as_ref()[1..].split_at(32);
    let keys = json!({"keys": [{"kty": "EC", "crv": "P-256", "x": encoded(x), "y": encoded(y)}]});
    let provider = tempfile::tempdir().expect("a folder");
    let jwks_path = provider.path().join("jwks.json");
    std::fs::write(&jwks_path, keys.to_string()).expect("written");
    let now_s = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
    let claims = json!({"sub": "app", "iat": now_s, "exp": now_s + 600});
    let text = [json!({"alg": "ES256"}), claims].map(|part| encoded(part.to_string().as_bytes())).join(".");
    let signature = key.sign(&random, text.as_bytes()).expect("a signature");

    let (plain, tls) = (free_ports(3), free_ports(3));
    let settings = [
        format!("listeners=PLAINTEXT://:{plain},SASL_SSL://:{tls}"),
        "sasl.enabled.mechanisms=OAUTHBEARER".to_owned(),
        format!("sasl.oauthbearer.jwks.endpoint.url=file:{}", jwks_path.display()),
    ];
    let args: Vec<&str> = settings.iter().flat_map(|setting| ["--set", setting]).collect();
    let server = ServerProcess::start_at(plain, &args);
    let with = |token: &str| {
        let path = server.folder().join("client.conf");
        let file = server.folder().join("token");
        std::fs::write(&file, token).expect("written");
        let (ca, file) = (server.folder().join("data/secure/ca.pem"), file.display().to_string());
        let text = format!(
            "bootstrap.servers=localhost:{tls}\nsecurity.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\n\
             ssl.ca.location={}\nsasl.oauthbearer.token.file={file}\n",
            ca.display()
        );
        std::fs::write(&path, text).expect("written");
        run_with_config(server.folder(), &path, &["topics", "list"], "")
    };
    let (code, output) = with(&format!("{text}.{}", encoded(signature.as_ref())));
    assert_eq!(code, Some(0), "{output}");
    let (code, output) = with(&format!("{text}.{}", encoded(&[0; 64])));
    assert!(code == Some(1) && output.contains("login refused"), "{code:?} {output}");
}
