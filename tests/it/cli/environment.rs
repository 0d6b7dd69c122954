//! The environment of the program: closed pipes and terminals, addresses of the other IP version,
//! secrets of other users.

use crate::support::child_process::ChildProcess;
use crate::support::cli::{home, kafkarium, run};
use crate::support::runner::RunToEnd;
use crate::support::{
    ServerProcess, eventually, free_ports, isolated_command, program_path, tolerant_flags,
};
use kafkarium::cli::exit::ExitStatus;
use rustix::process::Signal;
use serde_json::Value;
use std::io::Write;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};

/// Starts `serve`, and waits until it is ready.
fn start_serve(mut command: Command, home: &Path) -> ChildProcess {
    let mut served = ChildProcess::spawn(command.args(tolerant_flags()));
    eventually("the ready file", || {
        assert_eq!(served.exit_status(), None, "it ended");
        home.join("ready").exists().then_some(())
    });
    served
}

/// The options for a cluster without persistent data.
const SERVE_ARGS: [&str; 4] = ["serve", "--ephemeral", "--socket=s", "--ready-file=ready"];

fn port_arg(port: u16) -> String {
    format!("--port={port}")
}

#[test]
fn an_unread_pipe_does_not_block_shutdown() {
    let home = home();
    let mut command = kafkarium(home.path());
    command.args(SERVE_ARGS).arg("--port=0").stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut served = start_serve(command, home.path());
    // Several facts a partition: more than a pipe holds.
    let ended =
        run(home.path(), &["ctl", "--socket", "s", "topic", "create", "t", "--partitions", "400"]);
    assert_eq!(ended.exit_status(), ExitStatus::Done, "{ended:?}");
    served.signal(Signal::TERM);
    assert_eq!(served.wait_exit().code(), Some(0));
}

#[test]
fn under_nohup_it_outlives_its_terminal() {
    let home = home();
    let mut command = isolated_command(Path::new("/bin/sh"), home.path());
    command
        .args(["-c", "trap '' HUP; exec \"$@\"", "sh"])
        .arg(program_path())
        .args(SERVE_ARGS)
        .arg("--port=0");
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let mut served = start_serve(command, home.path());
    served.signal(Signal::HUP);
    assert_eq!(
        run(home.path(), &["ctl", "--socket", "s", "expect", "alive = 3"]).exit_status(),
        ExitStatus::Done
    );
    served.signal(Signal::INT);
    assert_eq!(served.wait_exit().code(), Some(0));
}

#[test]
fn end_with_stdin_exits_when_stdin_closes() {
    let home = home();
    let mut command = kafkarium(home.path());
    command
        .args(SERVE_ARGS)
        .args(["--port=0", "--end-with-stdin"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null());
    let mut served = start_serve(command, home.path());
    let mut input = served.stdin.take().expect("a pipe");
    input.write_all(b"quit\n").expect("it is read");
    assert_eq!(
        run(home.path(), &["ctl", "--socket", "s", "expect", "alive = 3"]).exit_status(),
        ExitStatus::Done
    );
    drop(input);
    assert_eq!(served.wait_exit().code(), Some(0));
    assert!(!home.path().join("ready").exists());
}

#[test]
fn a_cluster_on_ipv6_is_found_with_brackets_and_without() {
    let home = home();
    let first = free_ports(3);
    let mut command = kafkarium(home.path());
    command
        .args(SERVE_ARGS)
        .args([port_arg(first).as_str(), "--listen=[::1]"])
        .stdout(Stdio::null());

    // Many containers have no IPv6. There the start has to fail, and name the address.
    if TcpListener::bind("[::1]:0").is_err() {
        let output = command.run_to_end();
        let stderr = &output.stderr;
        assert!(!output.is_success() && stderr.contains(&format!("[::1]:{first}")), "{stderr}");
        return;
    }

    let _served = start_serve(command, home.path());
    let output = std::fs::read_to_string(home.path().join("ready")).expect("there");
    assert!(output.starts_with(&format!("[::1]:{first},[::1]:")), "{output}");
    for servers in [format!("[::1]:{first}"), format!("::1:{first}"), output.trim().to_owned()] {
        let ended = run(home.path(), &["produce", "t", "--value", "x", "-b", &servers]);
        assert_eq!(ended.exit_status(), ExitStatus::Done, "{servers}: {ended:?}");
    }
}

#[test]
fn a_secret_appears_in_no_output_and_no_file() {
    let server = ServerProcess::start(&[]);
    let name = "listener.name.plaintext.ssl.truststore.password";
    server.ctl(&format!("config alter broker 1 --set {name}=hunter2 --set log.retention.ms=77777"));
    let output = eventually("the broker has applied it", || {
        Some(server.ctl("config describe broker 1")).filter(|output| output.contains("77777"))
    });
    assert!(output.contains(&format!("{name} = (hidden)")), "{output}");
    let refused = server
        .try_ctl(&format!("config alter broker 9 --set {name}=hunter2"))
        .expect_err("there is none");
    assert!(!refused.contains("hunter2"), "{refused}");
    assert!(!server.events().contains("hunter2") && !server.stderr().contains("hunter2"));
    for file in server.files() {
        let bytes = std::fs::read(&file).unwrap_or_default();
        assert!(!bytes.windows(7).any(|window| window == b"hunter2"), "{}", file.display());
    }
}

#[test]
fn host_events_have_structured_fields() {
    let server = ServerProcess::start(&[]);
    server.ctl("kill 2");
    let killed = eventually("the fact", || {
        let lines: Vec<Value> =
            server.events().lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        lines.into_iter().find(|line| line["fact"] == "broker_ended")
    });
    assert_eq!(
        (&killed["event"], &killed["subject"], &killed["how"]),
        (&"host".into(), &2.into(), &"killed".into())
    );
    assert_eq!(killed["sentence"], "Broker 2 was killed.");
}

#[test]
fn a_drained_broker_leads_nothing_and_its_replicas_move_to_others() {
    let server = ServerProcess::start(&[]);
    server.ctl("broker add");
    server.ctl("topic create t --partitions 8 --replicas 3");
    let output = server.ctl("drain 2");
    assert!(output.starts_with("Broker 2 leads no partition."), "{output}");
    let replicas = server.ctl("topic describe t");
    assert!(!replicas.contains("replicas 2") && !replicas.contains(",2"), "{output}\n{replicas}");
    server.ctl("reassign topic t --to 1,2,3,4");
    server.ctl("wait leader t-0 != none --within 60s");
}
