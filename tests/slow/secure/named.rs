//! Clusters by their names: an entry in `clusters.toml` applies to all commands.

use crate::support::kafkarium_command;
use crate::support::runner::{Ended, RunToEnd};
use crate::support::secure::{PASSWORD, SASL, SecureFixture};
use std::sync::atomic::Ordering;

const CHANGE_SCRIPT: &str = "topic list\ntopic create invoices --partitions 1\n";

/// Runs `kafkarium` with this password in an environment variable. It must not print the password.
fn run_with_password(
    fixture: &SecureFixture,
    password: Option<&str>,
    args: &str,
    input: &str,
) -> Ended {
    let home = fixture.home.path();
    let mut command = kafkarium_command(home);
    command.env("KAFKARIUM_CLUSTERS", "clusters.toml");
    command.envs(password.map(|password| ("LAB_PASSWORD", password))).args(args.split(' '));
    let ended = command.run_with_input(input);
    let output = ended.printed();
    assert!(!password.is_some_and(|password| output.contains(password)), "{output}");
    ended
}

#[test]
fn an_entry_sets_the_connection_and_the_access_mode() {
    let fixture = SecureFixture::new();
    let proxy = fixture.tls_proxy(Some(SASL));
    let entry = |name: &str, more: &str| {
        format!(
            "[{name}]\nbootstrap.servers = \"{}\"\nsecurity.protocol = \"SASL_SSL\"\nssl.ca.location = \"ca.pem\"\n\
             sasl.mechanism = \"SCRAM-SHA-512\"\nsasl.username = \"ada\"\nsasl.password.env = \"LAB_PASSWORD\"\n{more}\n",
            proxy.address()
        )
    };
    let entries =
        [entry("lab", ""), entry("prod", "read-only = true"), entry("mine", "read-only = false")];
    fixture.write("clusters.toml", entries.concat());
    let run_with_password =
        |args: &str, input: &str| run_with_password(&fixture, Some(PASSWORD), args, input);
    for (args, banner, error) in [
        (
            "attach lab",
            "attached to lab, read-only, 1 broker",
            "`kafkarium attach --operate` may change it",
        ),
        (
            "attach prod",
            "attached to prod, read-only, 1 broker",
            "its entry in clusters.toml says so",
        ),
    ] {
        let ended = run_with_password(args, CHANGE_SCRIPT);
        let output = ended.printed();
        assert!(
            output.contains(banner) && output.contains("no topics") && output.contains(error),
            "{output}"
        );
        assert_eq!(ended.code, Some(1), "a script has to know: {output}");
    }
    let ended = run_with_password("attach prod --operate", CHANGE_SCRIPT);
    let output = ended.printed();
    assert!(
        ended.code == Some(3) && output.contains("its entry in clusters.toml has read-only = true"),
        "{ended:?}"
    );
    for args in [
        "topics create invoices -c prod",
        "produce invoices -c prod",
        "consume invoices --group g -c prod",
    ] {
        assert_eq!(run_with_password(args, "").code, Some(3), "{args}");
    }
    let listed = run_with_password("topics list -c prod", "");
    assert_eq!(
        (listed.code, listed.printed()),
        (Some(0), "no topics\n".to_owned()),
        "nothing of that was done"
    );
    for (args, topic) in [("attach lab --operate", "invoices"), ("attach mine", "receipts")] {
        let ended = run_with_password(args, &CHANGE_SCRIPT.replace("invoices", topic));
        let output = ended.printed();
        assert!(
            ended.code == Some(0) && output.contains(&format!("{topic} is created")),
            "{ended:?}"
        );
    }
}

#[test]
fn a_failed_attach_reports_its_reason() {
    let fixture = SecureFixture::new();
    let proxy = fixture.tls_proxy(Some(SASL));
    let entry = format!(
        "[lab]\nbootstrap.servers = \"{}\"\nsecurity.protocol = \"SASL_SSL\"\nssl.ca.location = \"ca.pem\"\n\
         sasl.mechanism = \"SCRAM-SHA-512\"\nsasl.username = \"ada\"\nsasl.password.env = \"LAB_PASSWORD\"\n",
        proxy.address()
    );
    fixture.write("clusters.toml", entry);
    let ended = run_with_password(&fixture, None, "attach lab", "");
    let output = ended.printed();
    assert!(
        ended.code == Some(78) && output.contains("the variable LAB_PASSWORD is not set"),
        "{ended:?}"
    );
    let ended = run_with_password(&fixture, Some(PASSWORD), "attach labs", "");
    let output = ended.printed();
    assert!(
        ended.code == Some(2) && output.contains("no cluster is named labs: the names are lab"),
        "{ended:?}"
    );
    assert_eq!(proxy.stats.connections.load(Ordering::SeqCst), 0, "nobody was asked");
    let ended = run_with_password(&fixture, Some("wrong"), "attach lab", "");
    let output = ended.printed();
    assert!(
        ended.code == Some(68)
            && output
                .contains("login refused: Authentication failed: Invalid username or password"),
        "{ended:?}"
    );
}
