//! A cluster of ours that asks for a client certificate or a token.

use crate::support::runner::Ended;
use crate::support::secure::{run, run_with_config, settings_folder};
use crate::support::{ServerProcess, free_ports};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde_json::json;
use std::time::{SystemTime, UNIX_EPOCH};

#[test]
fn kafkas_own_settings_make_a_listener_that_wants_a_certificate() {
    let plain = free_ports(3);
    let tls = free_ports(3);
    let listeners = format!("listeners=PLAINTEXT://:{plain},SSL://:{tls}");
    let server =
        ServerProcess::start_at(plain, &["--set", &listeners, "--set", "ssl.client.auth=required"]);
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
    let own = format!(
        "ssl.certificate.location={}\nssl.key.location={}\n",
        of_app("certificate.pem"),
        of_app("key.pem")
    );
    let ended = with(&own);
    let output = ended.printed();
    assert_eq!(ended.code, Some(0), "{output}");
    let ended = with("");
    let output = ended.printed();
    assert!(
        ended.code == Some(68) && output.contains("it requires a client certificate"),
        "{ended:?}"
    );
}

#[test]
fn https_needs_a_secured_cluster() {
    let home = tempfile::tempdir().expect("a folder");
    let args = ["serve", "--port=0", "--ephemeral", "--http=https://127.0.0.1:0"];
    let Ended { code, stderr: output, .. } = run(home.path(), &args, "");
    assert!(code == Some(2) && output.contains("a cluster with --secure has"), "{code:?} {output}");
}

#[test]
fn tokens_are_checked_with_the_keys_of_an_identity_provider() {
    let random = SystemRandom::new();
    let algorithm = &ECDSA_P256_SHA256_FIXED_SIGNING;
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
    let text = [json!({"alg": "ES256"}), claims]
        .map(|part| encoded(part.to_string().as_bytes()))
        .join(".");
    let signature = key.sign(&random, text.as_bytes()).expect("a signature");

    let plain = free_ports(3);
    let tls = free_ports(3);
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
        let ca = server.folder().join("data/secure/ca.pem");
        let file = file.display().to_string();
        let text = format!(
            "bootstrap.servers=localhost:{tls}\nsecurity.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\n\
             ssl.ca.location={}\nsasl.oauthbearer.token.file={file}\n",
            ca.display()
        );
        std::fs::write(&path, text).expect("written");
        run_with_config(server.folder(), &path, &["topics", "list"], "")
    };
    let ended = with(&format!("{text}.{}", encoded(signature.as_ref())));
    let output = ended.printed();
    assert_eq!(ended.code, Some(0), "{output}");
    let ended = with(&format!("{text}.{}", encoded(&[0; 64])));
    let output = ended.printed();
    assert!(ended.code == Some(1) && output.contains("login refused"), "{ended:?}");
}
