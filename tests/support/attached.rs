//! Attaches to a cluster of this process as to a remote one.

use super::{TIMEOUT, eventually};
use kafkarium_attached::{AttachOptions, AttachedBackend, AttachedCluster, ChangePermission};
use kafkarium_command::{ConsoleCommandOutcome, Reply, parse_line};
use kafkarium_live::LiveCluster;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_view::{ConsoleBackend, GroupsViewParameters, TopicsViewRequest, ViewRequest};

pub fn execute_ok(cluster: &LiveCluster, line: &str) -> String {
    match cluster.execute(parse_line(line).expect("a command")) {
        Reply::Done { text, .. } => text,
        Reply::Failed { reason, .. } => panic!("`{line}`: {reason}"),
    }
}

pub fn attach(cluster: &LiveCluster, may_change: bool) -> AttachedCluster {
    let permission =
        if may_change { ChangePermission::Operator } else { ChangePermission::ReadOnly };
    start_observing(&cluster.bootstrap_servers(), permission)
}

/// Attaches to the brokers at these addresses, and waits until they have answered.
pub fn attach_to(servers: &str, permission: ChangePermission) -> AttachedCluster {
    let cluster = start_observing(servers, permission);
    assert!(cluster.wait_for_brokers(TIMEOUT), "no broker answers");
    cluster
}

fn start_observing(servers: &str, permission: ChangePermission) -> AttachedCluster {
    let config = ConnectionConfig::plaintext(servers, "test").expect("addresses");
    // More than a real budget, so that the test does not wait.
    let options =
        AttachOptions { config, name: "lab".to_owned(), requests_per_s: 1_000, permission };
    AttachedCluster::start_observing(options).expect("threads")
}

pub fn view_request() -> ViewRequest {
    let row_count = 50;
    ViewRequest {
        row_count,
        groups: Some(GroupsViewParameters {
            row_count,
            selected: Some("shop".into()),
            ..GroupsViewParameters::default()
        }),
        topics: Some(TopicsViewRequest { row_count, ..TopicsViewRequest::default() }),
        quorum: true,
        ..ViewRequest::default()
    }
}

/// Runs a line, and waits for its reply.
pub fn run_line(backend: &mut AttachedBackend, line: &str) -> Result<String, String> {
    let id = backend.submit_command(line);
    let reply =
        eventually(line, || backend.take_replies().into_iter().find(|reply| reply.id == id));
    match reply.outcome {
        ConsoleCommandOutcome::Done { summary, output, .. } => {
            Ok(format!("{summary}{}", output.join("\n")))
        }
        ConsoleCommandOutcome::Failed { reason, .. }
        | ConsoleCommandOutcome::Incomplete { reason, .. } => Err(reason),
    }
}
