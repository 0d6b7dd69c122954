//! `--secure` over time: restarts, expired certificates, changed rights, and TLS for HTTP.

use crate::support::runner::Ended;
use crate::support::secure::{run_with_config, settings_folder};
use crate::support::{ServerProcess, TIMEOUT, eventually, free_ports};
use kafkarium_net::http;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::Value;
use std::path::PathBuf;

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

    /// Runs `kafkarium` as a user.
    fn run_as(&self, user: &str, args: &[&str], input: &str) -> Ended {
        let settings = self.folder.join(user).join("client.properties");
        run_with_config(self.server.folder(), &settings, args, input)
    }
}

#[test]
fn users_log_in_with_the_generated_settings_across_restarts() {
    let mut secured = SecuredCluster::start(&[]);
    assert_eq!(
        secured.run_as("admin", &["topics", "create", "orders", "--partitions", "3"], "").code,
        Some(0)
    );
    let ended = secured.run_as("app", &["produce", "orders"], "one\ntwo\n");
    let output = ended.printed();
    assert_eq!(ended.code, Some(0), "{output}");
    let pem = secured.folder.join("app/client.properties");
    let original = std::fs::read_to_string(&pem).expect("there");
    secured.server.ctl("kill 2");
    secured.server.ctl("start 2");
    secured.server.stop_process();
    secured.server.start_process();
    assert_eq!(
        std::fs::read_to_string(&pem).expect("there"),
        original,
        "clients that were set up once go on working"
    );
    for file in ["client.properties", "client-pkcs12.properties", "librdkafka.conf"] {
        let settings = secured.folder.join("reader").join(file);
        let ended = run_with_config(secured.server.folder(), &settings, &["consume", "orders"], "");
        let output = ended.printed();
        assert_eq!(ended.code, Some(0), "{file}: {output}");
        assert!(output.contains("one\n") && output.contains("two\n"), "{file}: {output}");
    }
    let ended = secured.run_as("reader", &["produce", "orders"], "three\n");
    let output = ended.printed();
    assert!(ended.code != Some(0) && output.to_lowercase().contains("authoriz"), "{output}");
    eventually("the missing right is reported", || {
        let events = secured.server.events();
        let mut events = events.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        events.find(|event| {
            let right =
                ["event", "principal", "operation", "resource"].map(|field| event[field].as_str());
            right == ["authorization_failed", "User:reader", "Write", "Topic"].map(Some)
        })
    });
}

#[test]
fn an_expired_certificate_keeps_new_clients_out_until_it_is_renewed() {
    let secured = SecuredCluster::start(&[]);
    let topics = |user: &str| secured.run_as(user, &["topics", "list"], "");
    assert_eq!(topics("app").code, Some(0));
    secured.server.ctl("cert expire 1 2 3");
    let ended = topics("app");
    let output = ended.printed();
    assert!(ended.code == Some(68) && output.contains("its certificate has expired"), "{ended:?}");
    assert!(secured.server.ctl("status").contains("3 active faults"));
    secured.server.ctl("undo");
    assert_eq!(topics("app").code, Some(0));
    secured.server.ctl("cert rotate");
    assert_eq!(topics("app").code, Some(0));
    secured.server.ctl("user lock app");
    // A broker applies a change of credentials after the controller's response.
    let ended = eventually("the lock", || Some(topics("app")).filter(|ended| !ended.is_success()));
    assert!(ended.code == Some(1) && ended.printed().contains("login refused"), "{ended:?}");
    assert_eq!(topics("reader").code, Some(0), "the others are let in");
    secured.server.ctl("user password app");
    assert_eq!(topics("app").code, Some(1));
    secured.server.ctl("heal");
    eventually("the restored password", || (topics("app").code == Some(0)).then_some(()));
    let refused = secured.server.try_ctl("user lock nobody").expect_err("there is no such user");
    assert!(refused.contains("there is no user nobody, but admin, app, reader"), "{refused}");
}

#[test]
fn removed_rights_stay_removed_when_a_locked_user_comes_back() {
    let mut secured = SecuredCluster::start(&[]);
    assert_eq!(secured.run_as("admin", &["topics", "create", "orders"], "").code, Some(0));
    let ended = secured.run_as("admin", &["acls", "remove", "reader", "Read", "topic", "*"], "");
    let output = ended.printed();
    assert_eq!(ended.code, Some(0), "{output}");
    secured.server.ctl("user lock reader");
    secured.server.stop_process();
    secured.server.start_process();
    let ended = secured.run_as("reader", &["consume", "orders", "--max", "1"], "");
    let output = ended.printed();
    assert!(ended.code != Some(0) && output.to_lowercase().contains("authoriz"), "{ended:?}");
}

#[test]
fn own_super_users_replace_admin() {
    let secured = SecuredCluster::start(&["--set", "super.users=User:reader"]);
    let create = |user: &str| secured.run_as(user, &["topics", "create", user], "");
    assert_eq!(create("reader").code, Some(0));
    let ended = create("admin");
    let output = ended.printed();
    assert!(ended.code != Some(0) && output.to_lowercase().contains("authoriz"), "{ended:?}");
}

#[test]
fn the_http_api_and_the_schema_registry_speak_tls_with_a_certificate_of_the_cluster() {
    let secured = SecuredCluster::start(&[
        "--http=https://127.0.0.1:0",
        "--schema-registry=https://127.0.0.1:0",
    ]);
    let ready = secured.server.events();
    let ready: Value = ready
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok())
        .find(|event| event["event"] == "ready")
        .expect("it is ready");
    let ca =
        CertificateDer::from_pem_file(secured.folder.join("ca.pem")).expect("the CA's certificate");
    for (field, path, expected) in [("http", "/readyz", 200), ("schema_registry", "/subjects", 200)]
    {
        let url = ready[field].as_str().expect("its address");
        assert!(url.starts_with("https://127.0.0.1:"), "{url}");
        let get = |url: &str, trusted: &[CertificateDer<'static>]| {
            let agent = http::build_agent(url, Some(trusted), TIMEOUT).expect("an agent");
            agent.get(format!("{url}{path}")).call().map(|response| response.status().as_u16())
        };
        assert_eq!(get(url, std::slice::from_ref(&ca)).expect("an answer"), expected);
        assert!(get(url, &[]).is_err(), "its certificate is checked");
        assert!(
            get(&url.replace("https:", "http:"), &[]).is_err(),
            "it answers nobody who does not encrypt"
        );
    }
}

#[test]
fn status_waits_for_the_logins_of_a_distant_cluster() {
    let secured = SecuredCluster::start(&[]);
    secured.server.ctl("topic create orders --partitions 3");
    secured.server.ctl("link delay 1,2,3 clients 300ms");

    let ended = secured.run_as("admin", &["status"], "");
    let output = ended.printed();
    assert!(ended.code == Some(0) && output.contains("3 of 3 brokers answer"), "{output}");

    secured.server.ctl("kill 3");
    let ended = secured.run_as("admin", &["status"], "");
    let output = ended.printed();
    assert!(ended.code == Some(1) && output.contains("2 of 3 brokers answer"), "{output}");
}
