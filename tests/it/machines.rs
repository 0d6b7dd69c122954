//! The machines of users: `localhost` with two addresses, long and unusable folders, and terminals
//! without a clipboard or Unicode.

use crate::support::child_process::{ChildProcess, OutputInTime};
use crate::support::cli::home;
use crate::support::runner::RunToEnd;
use crate::support::terminal::PtyTerminal;
use crate::support::{
    ServerProcess, TIMEOUT, assert_contains, eventually, free_ports, isolated_command,
    kafkarium_command,
};
use kafkarium_tui::ascii_replacement;
use rustix::process::Signal;
use std::fs;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Stdio;

/// An ApiVersions request of version 0.
const API_VERSIONS: &[u8] = &[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 0xFF, 0xFF];

/// Many containers have no IPv6.
fn has_ipv6() -> bool {
    TcpListener::bind("[::1]:0").is_ok()
}

/// Whether a request gets a response on 127.0.0.1, and on `::1`.
fn answers(port: u16, request: &[u8]) -> [bool; 2] {
    ["127.0.0.1", "::1"].map(|host| {
        let Ok(mut stream) = TcpStream::connect((host, port)) else { return false };
        stream.set_read_timeout(Some(TIMEOUT)).expect("a limit");
        stream.write_all(request).and_then(|()| stream.read_exact(&mut [0])).is_ok()
    })
}

#[test]
fn every_listener_has_both_loopback_addresses_while_its_broker_runs() {
    let both = [true, has_ipv6()];
    let [second, http, registry] = [3, 1, 1].map(free_ports);
    let server = ServerProcess::start(&[
        &format!("--also-advertise=localhost:{second}"),
        &format!("--http={http}"),
        &format!("--schema-registry=localhost:{registry}"),
    ]);
    for port in [http, registry] {
        assert_eq!(answers(port, b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"), both);
    }

    for (line, broker, expected) in [
        ("heal", 2, both),
        ("kill 2", 2, [false; 2]),
        ("start 2", 2, both),
        ("broker add", 4, both),
    ] {
        server.ctl(line);
        for port in [server.port(broker), second + broker - 1] {
            assert_eq!(answers(port, API_VERSIONS), expected, "after `{line}`");
        }
    }
    assert!(!server.stderr().contains("::1"), "{}", server.stderr());
}

#[test]
fn an_acl_for_the_ipv4_loopback_address_holds_on_both() {
    let options = [
        "--set=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "--set=allow.everyone.if.no.acl.found=true",
    ];
    let server = ServerProcess::start_on(1, &options, |_| ());
    server.ctl("topic create t");
    server.ctl("acl add User:* Describe topic t");

    // A Metadata request of version 0 for all topics. Other clients would go on to the advertised
    // address.
    let request = [0, 0, 0, 14, 0, 3, 0, 0, 0, 0, 0, 7, 0xFF, 0xFF, 0, 0, 0, 0];
    let host = if has_ipv6() { "::1" } else { "127.0.0.1" };
    let is_topic_listed = || {
        let mut stream = TcpStream::connect((host, server.port(1))).expect("connected");
        stream.set_read_timeout(Some(TIMEOUT)).expect("a limit");
        stream.write_all(&request).expect("written");

        let mut length = [0; 4];
        stream.read_exact(&mut length).expect("a length");
        let mut response = vec![0; u32::from_be_bytes(length) as usize];
        stream.read_exact(&mut response).expect("a response");
        response.windows(3).any(|name| name == b"\0\x01t")
    };
    eventually("the topic", || is_topic_listed().then_some(()));

    server.ctl("acl add User:* Describe topic t --deny --host 127.0.0.1");
    eventually("the denial", || (!is_topic_listed()).then_some(()));
}

#[test]
fn an_explicit_address_is_the_only_one() {
    let server = ServerProcess::start_on(1, &["--listen=127.0.0.1"], |_| ());
    assert_eq!(answers(server.port(1), API_VERSIONS), [true, false]);
}

#[test]
fn another_program_on_the_ipv6_port_causes_a_warning() {
    let ports = [1, 1].map(free_ports);
    let others = ports.map(|port| TcpListener::bind(("::1", port)));
    let server = ServerProcess::start_with(ports[0], 1, &[&format!("--http={}", ports[1])], |_| ());
    for (port, other) in ports.iter().zip(&others) {
        let has_warning = server.stderr().contains(&format!("localhost:{port} may reach it"));
        assert_eq!(has_warning, other.is_ok(), "{}", server.stderr());
    }

    // The other program never answers.
    let mut command = kafkarium_command(server.folder());
    let output = command.args(["topics", "--data=data"]).run_to_end();
    assert!(output.is_success(), "{output:?}");
}

#[test]
fn commands_find_a_cluster_with_long_paths_and_no_runtime_folder() {
    let home = home();
    let long = home.path().join("t".repeat(100));
    fs::create_dir(&long).expect("created");
    fs::write(home.path().join("file"), "").expect("written");
    let command = |line: &str| {
        let mut command = kafkarium_command(&long);
        command.env("TMPDIR", &long).env("XDG_RUNTIME_DIR", home.path().join("file/1000"));
        command.args(line.split_whitespace());
        command
    };

    for storage in ["--ephemeral", "--data=shop", ""] {
        let line =
            format!("serve --brokers=1 --port=0 --timing=tolerant --ready-file=ready {storage}");
        let mut server = ChildProcess::spawn(command(&line).stdout(Stdio::null()));
        eventually("the ready file", || {
            assert_eq!(server.exit_status(), None, "{line}");
            long.join("ready").exists().then_some(())
        });
        let output = command("ctl expect alive = 1").run_to_end();
        assert!(output.is_success(), "{line}: {output:?}");
        assert!(server.stop(Signal::TERM).success());
    }
}

#[test]
fn the_console_claims_a_copy_only_if_a_program_has_taken_the_text() {
    let home = home();
    let port = free_ports(1);
    let mut command = kafkarium_command(home.path());
    command.env("TERM_PROGRAM", "Apple_Terminal").env("PATH", home.path());
    command.args(["up", "--ephemeral", "--empty", "--brokers=1", &format!("--port={port}")]);
    let mut terminal = PtyTerminal::start(command, 120, 36);
    terminal.wait_for_text(&format!(":{port}"));
    terminal.keys("y");
    terminal.wait_for_text("This terminal has no clipboard");

    // A child process of another test can hold a new file open, which prevents its execution.
    let pbcopy = home.path().join("pbcopy");
    fs::write(&pbcopy, "#!/bin/sh\n/bin/cat >clipboard\n").expect("written");
    fs::set_permissions(&pbcopy, fs::Permissions::from_mode(0o755)).expect("changed");
    eventually("a program", || isolated_command(&pbcopy, home.path()).output_in_time().ok());
    terminal.keys("y");
    terminal.wait_for_text("Copied");
    let copied = fs::read_to_string(home.path().join("clipboard")).expect("written");
    assert_contains(&copied, &format!("127.0.0.1:{port}"));
}

/// Adds the symbols without an ASCII form in the code and the lessons at or below a path.
fn find_unknown_symbols(path: &Path, found: &mut Vec<String>) {
    if path.file_stem().is_some_and(|name| name.to_string_lossy().ends_with("tests")) {
        return;
    }
    if path.is_dir() {
        for entry in path.read_dir().expect("readable") {
            find_unknown_symbols(&entry.expect("readable").path(), found);
        }
    } else if path.extension().is_some_and(|ending| ending == "rs" || ending == "md") {
        let source = fs::read_to_string(path).expect("readable");
        let code = source.split("#[cfg(test)]\nmod tests {").next().expect("readable");
        let lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
        for symbol in lines.flat_map(str::chars) {
            if !symbol.is_ascii() && ascii_replacement(symbol).is_none() {
                found.push(format!("{symbol} in {}", path.display()));
            }
        }
    }
}

/// Texts of other crates reach the screen too.
#[test]
fn every_symbol_in_a_text_has_an_ascii_form() {
    let folders = "clients/admin clients/net clients/tasks clients/workload cluster engine \
                   foundation/base foundation/client interface tools/sql tui ../demos";
    let mut found = Vec::new();
    for folder in folders.split(' ') {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(folder);
        assert!(path.is_dir(), "{folder}");
        find_unknown_symbols(&path, &mut found);
    }
    assert!(found.is_empty(), "{found:#?}");
}
