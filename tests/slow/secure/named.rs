//! Clusters by their names: an entry in `clusters.toml` applies to all commands.

use crate::support::child_process::run_with_input;
use crate::support::kafkarium_command;
use crate::support::secure::{PASSWORD, SASL, SecureFixture};
use std::process::Output;
use std::sync::atomic::Ordering;

const CHANGE_SCRIPT: &str = "topic list\ntopic create invoices --partitions 1\n";

/// The exit code and output of `kafkarium`, with this password in an environment variable.
fn run_with_password(
    fixture: &SecureFixture,
    password: Option<&str>,
    args: &str,
    input: &str,
) -> (Option<i32>, String) {
    let home = fixture.home.path();
    let mut command = kafkarium_command(home);
    command.env("KAFKARIUM_CLUSTERS", "clusters.toml");
    command.envs(password.map(|password| ("LAB_PASSWORD", password))).args(args.split(' '));
    let Output { status, stdout, stderr } = run_with_input(&mut command, input);
    let output = String::from_utf8([stdout, stderr].concat()).expect("UTF-8");
    assert!(!password.is_some_and(|password| output.contains(password)), "{output}");
    (status.code(), output)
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
        let (exit, output) = run_with_password(args, CHANGE_SCRIPT);
        assert!(
            output.contains(banner) && output.contains("no topics") && output.contains(error),
            "{output}"
        );
        assert_eq!(exit, Some(1), "a script has to know: {output}");
    }
    let (exit, output) = run_with_password("attach prod --operate", CHANGE_SCRIPT);
    assert!(
        exit == Some(3) && output.contains("its entry in clusters.toml has read-only = true"),
        "{exit:?} {output}"
    );
    for args in [
        "topics create invoices -c prod",
        "produce invoices -c prod",
        "consume invoices --group g -c prod",
    ] {
        assert_eq!(run_with_password(args, "").0, Some(3), "{args}");
    }
    assert_eq!(
        run_with_password("topics list -c prod", ""),
        (Some(0), "no topics\n".to_owned()),
        "nothing of that was done"
    );
    for (args, topic) in [("attach lab --operate", "invoices"), ("attach mine", "receipts")] {
        let (exit, output) = run_with_password(args, &CHANGE_SCRIPT.replace("invoices", topic));
        assert!(
            exit == Some(0) && output.contains(&format!("{topic} is created")),
            "{exit:?} {output}"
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
    let (exit, output) = run_with_password(&fixture, None, "attach lab", "");
    assert!(
        exit == Some(78) && output.contains("the variable LAB_PASSWORD is not set"),
        "{exit:?} {output}"
    );
    let (exit, output) = run_with_password(&fixture, Some(PASSWORD), "attach labs", "");
    assert!(
        exit == Some(2) && output.contains("no cluster is named labs: the names are lab"),
        "{exit:?} {output}"
    );
    assert_eq!(proxy.stats.connections.load(Ordering::SeqCst), 0, "nobody was asked");
    let (exit, output) = run_with_password(&fixture, Some("wrong"), "attach lab", "");
    assert!(
        exit == Some(68)
            && output
                .contains("login refused: Authentication failed: Invalid username or password"),
        "{exit:?} {output}"
    );
}
