//! `consume` and `wait` end with their callers, and commit nothing that no caller gets.

use crate::support::live::{execute_ok, start};
use crate::support::{TIMEOUT, eventually};
use kafkarium_cluster::control_socket::{ControlSocketClient, ControlSocketServer};
use kafkarium_config::options::Durability;
use serde_json::json;
use std::io::{Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;

fn send(server: &ControlSocketServer, line: &str) -> UnixStream {
    let mut stream = UnixStream::connect(server.path()).expect("connected");
    // The server closes connections above its limit.
    let _ = writeln!(stream, "{}", json!({ "line": line }));
    stream
}

#[test]
fn commands_end_when_their_caller_hangs_up_but_not_at_the_end_of_its_input() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    let sockets = tempfile::tempdir_in("/tmp").expect("a folder with a short path");
    let path = sockets.path().join("control.sock");
    let server = ControlSocketServer::bind(&path, cluster.control_socket_api()).expect("bound");
    execute_ok(&cluster, "topic create orders --partitions 1");
    execute_ok(&cluster, "produce orders --value early");

    let caller = send(&server, "consume orders --group billing --follow --max 3 --within 1h");
    execute_ok(&cluster, "wait members billing = 1 --within 60s");
    // Another group reads meanwhile, for longer than a background reader waits to commit.
    execute_ok(&cluster, "consume orders --group other --follow --within 3s");
    drop(caller);
    execute_ok(&cluster, "wait members billing = 0 --within 60s");

    let mut caller = send(&server, "consume orders --group billing");
    caller.shutdown(Shutdown::Write).expect("shut down");
    caller.set_read_timeout(Some(TIMEOUT)).expect("set");
    let mut reply = String::new();
    caller.read_to_string(&mut reply).expect("answered");
    assert!(reply.contains("early"), "{reply}");
    assert_eq!(execute_ok(&cluster, "consume orders --group billing"), "no records");

    for _ in 0..100 {
        drop(send(&server, "wait alive = 1 --within 1h"));
    }
    eventually("a free connection", || {
        ControlSocketClient::connect(&path).ok()?.execute("expect alive = 3").ok()
    });
}
