//! The Access screen: what it asks, how the answers look, and what its forms send.

use crate::support::console::FakeConsole;
use crate::support::console::assert_shows;
use crate::support::console::fake::Scenario;
use kafkarium_command::Reply;
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::msg::Msg;
use kafkarium_view::AttachedClusterStatus;
use serde_json::{Value, json};

fn acl(
    principal: &str,
    permission: &str,
    operation: &str,
    on: (&str, &str, &str),
    host: &str,
) -> Value {
    let (kind, name, pattern) = on;
    json!({
        "principal": principal, "host": host, "operation": operation, "permission": permission,
        "resource_type": kind, "resource_name": name, "pattern_type": pattern,
    })
}

fn acls() -> Value {
    json!([
        acl("User:app", "Allow", "Write", ("Topic", "orders", "Literal"), "*"),
        acl("User:app", "Allow", "Read", ("Group", "billing", "Literal"), "10.0.0.7"),
        acl("User:guest", "Deny", "All", ("Topic", "orders-", "Prefixed"), "*"),
        acl("User:operator", "Allow", "Describe", ("Cluster", "kafka-cluster", "Literal"), "*"),
    ])
}

/// Answers what the screen asks, one list after the other.
fn respond(console: &mut FakeConsole, replies: [Reply; 3]) {
    for (at, (line, reply)) in
        ["acl list", "user list", "quota list"].into_iter().zip(replies).enumerate()
    {
        assert_eq!(console.cluster.tapped.get(at).map(String::as_str), Some(line));
        console.send(Msg::QueryReply(line.to_owned(), reply));
    }
}

fn access_console(columns: u16, rows: u16) -> FakeConsole {
    let mut console = FakeConsole::dark(Scenario::Healthy, columns, rows);
    console.keys("0");
    console.send(Msg::Tick(100));
    assert!(console.text().contains("Waiting for the cluster."), "{}", console.text());
    let users = json!([{ "user": "app", "mechanism": "SCRAM-SHA-512", "iterations": 8192 }]);
    let quotas = json!([
        { "user": "app", "client_id": null, "ip": null, "key": "producer_byte_rate", "value": 1_000_000.0 },
        { "user": "", "client_id": "reports", "ip": null, "key": "request_percentage", "value": 50.0 },
    ]);
    respond(&mut console, [acls(), users, quotas].map(|data| Reply::success_with_data("", data)));
    console
}

#[test]
fn three_lists() {
    insta::assert_snapshot!("access_80x24", access_console(80, 24).snapshot());
}

#[test]
fn a_filter_applies_to_its_list_and_removal_needs_confirmation() {
    let mut console = access_console(120, 36);
    console.keys("/guest");
    console.press(KeyCode::Enter);
    let text = console.text();
    assert!(
        text.contains("User:guest") && !text.contains("User:app") && text.contains("SCRAM"),
        "{text}"
    );
    console.keys("D");
    assert!(console.cluster.submitted.is_empty(), "it is asked first");
    console.keys("D");
    assert_eq!(
        console.cluster.submitted,
        ["acl remove User:guest All topic orders- --prefixed --deny"]
    );
    console.press(KeyCode::Esc);
    assert!(console.text().contains("User:app"), "{}", console.text());
}

#[test]
fn forms_send_lines_of_the_command_language() {
    let mut console = access_console(120, 36);
    // The selected ACL fills the form.
    console.keys("e");
    assert!(console.text().contains("May a user do this?"), "{}", console.text());
    console.press(KeyCode::Enter);
    console.keys("n");
    console.keys("new");
    assert_shows(
        &console.text(),
        &["--allow-principal User:new", "--operation Write --topic orders"],
    );
    console.press(KeyCode::Enter);
    console.press(KeyCode::Tab);
    console.press(KeyCode::Tab);
    console.keys("napp");
    for _ in 0..4 {
        console.press(KeyCode::Tab);
    }
    console.keys("5000");
    console.press(KeyCode::Enter);
    assert_eq!(
        console.cluster.submitted,
        [
            "acl explain User:app Write topic orders",
            "acl add User:new Write topic orders",
            "quota set producer_byte_rate=5000 --user app"
        ]
    );
}

#[test]
fn a_password_is_neither_shown_nor_in_a_line() {
    let mut console = access_console(120, 36);
    console.press(KeyCode::Tab);
    console.keys("n");
    console.keys("ada");
    console.press(KeyCode::Tab);
    console.keys("hunter2");
    let text = console.text();
    assert!(text.contains("*******") && !text.contains("hunter2"), "{text}");
    console.press(KeyCode::Enter);
    let set = &console.cluster.passwords;
    assert_eq!((set.len(), set[0].user.as_str(), set[0].password.reveal()), (1, "ada", "hunter2"));
    assert!(
        console.cluster.submitted.is_empty()
            && !format!("{:?}", console.model.history).contains("hunter2")
    );
}

#[test]
fn a_missing_right_is_shown_with_the_command_that_grants_it() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 120, 36);
    console.cluster.attached = Some(AttachedClusterStatus {
        last_response_age_ms: Some(1_200),
        ..AttachedClusterStatus::default()
    });
    console.refresh();
    console.keys("0");
    console.send(Msg::Tick(100));
    let refused = "reader lacks the right Describe on the cluster (CLUSTER_AUTHORIZATION_FAILED). An administrator gives it:\n  \
                   kafka-acls.sh --bootstrap-server a:1 --add --allow-principal User:reader --operation Describe --cluster";
    let none = Reply::failed("No Authorizer is configured: every client may do everything");
    respond(&mut console, [Reply::failed(refused), none, Reply::success_with_data("", json!([]))]);
    let text = console.text();
    for expected in ["--allow-principal User:reader", "No Authorizer is configured", "No quota."] {
        assert!(text.contains(expected), "{expected} is not in\n{text}");
    }
    console.keys("n");
    assert!(
        console.model.overlays.is_empty() && console.text().contains("prod-eu is read-only here."),
        "{}",
        console.text()
    );
}

#[test]
fn an_unreachable_cluster_gets_no_requests() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 120, 36);
    console.cluster.attached = Some(AttachedClusterStatus::default());
    console.refresh();
    console.keys("0");
    console.send(Msg::Tick(100));
    assert_eq!(console.cluster.tapped, [""; 0]);
}
