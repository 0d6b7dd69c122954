//! `produce` and `consume` in a shell: which input they read, where they run, and what their exit
//! codes promise.

use crate::support::child_process::ChildProcess;
use crate::support::runner::{Ended, RunToEnd};
use crate::support::{ServerProcess, assert_contains, eventually, kafkarium_command};
use rustix::process::Signal;
use std::fs::File;
use std::io::{self, Seek};
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, Stdio};

/// A shell in the folder of a cluster that has the topic `t`. The control socket is `control`.
pub(super) struct Shell(pub(super) ServerProcess);

impl Shell {
    pub(super) fn new() -> Shell {
        let server = ServerProcess::start(&["--durability=memory"]);
        server.ctl("topic create t --partitions 1");
        let numbers: String = (0..60_000).map(|number| number.to_string() + "\n").collect();
        std::fs::write(server.folder().join("numbers"), numbers).expect("a file");
        Shell(server)
    }

    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = kafkarium_command(self.0.folder());
        command.current_dir(self.0.folder()).env("KAFKARIUM_SOCKET", "control");
        command.args(shlex::split(line).expect("words"));
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    /// Runs a command that has to succeed, with input in a pipe.
    pub(super) fn run(&self, line: &str, input: &str) -> Ended {
        let ended = self.command(line).run_with_input(input);
        assert_eq!(ended.code, Some(0), "{line}: {ended:?}");
        ended
    }

    /// Runs a command whose output has no reader.
    fn run_unread(&self, line: &str) -> Ended {
        let (_, writer) = io::pipe().expect("a pipe");
        ChildProcess::spawn(self.command(line).stdout(writer)).wait_output().into()
    }

    fn last_record(&self) -> String {
        self.0.ctl("consume t --from -1")
    }
}

#[test]
fn piped_input_is_written_also_with_a_socket_and_as_tombstones() {
    let shell = Shell::new();
    let reply = shell.run("produce t --socket control -o json", "apple\npear\n").stdout;
    assert_contains(&reply, r#""ok":true,"text":"Sent 2 records"#);
    assert_eq!(shell.last_record(), "t-0@1 pear");

    shell.run("produce t --socket control", "");
    assert_eq!(shell.last_record(), "t-0@1 pear");
    shell.command("produce t --socket control").run_to_end().assert_success();
    assert_eq!(shell.last_record(), "t-0@2 record 1");

    shell.run("produce t --tombstone --key-separator :", "alice:\nbob:old\n");
    assert_eq!(shell.last_record(), "t-0@4 bob  (tombstone)");
}

#[test]
fn a_pipe_is_the_input_before_it_has_sent_a_byte() {
    let shell = Shell::new();
    let errors = shell.0.folder().join("errors");
    for (options, expected) in
        [("", "t-0@0 tea:"), ("--tombstone --key-separator :", "t-0@1 tea  (tombstone)")]
    {
        let mut command = shell.command(&format!("produce t --socket control {options}"));
        let (reader, mut writer) = io::pipe().expect("a pipe");
        let stderr = std::fs::File::create(&errors).expect("a file");
        let producer = ChildProcess::spawn(command.stdin(reader).stderr(stderr));
        crate::support::eventually("the choice of the input", || {
            std::fs::read_to_string(&errors).ok().filter(|text| text.contains("come from standard"))
        });

        io::Write::write_all(&mut writer, b"tea:\n").expect("written");
        drop(writer);
        Ended::from(producer.wait_output()).assert_success();
        assert_eq!(shell.last_record(), expected);
    }
}

#[test]
fn generated_records_leave_standard_input_alone_and_warn() {
    let shell = Shell::new();
    for line in [
        "produce t -n 2",
        "produce t --value x --socket control",
        "produce t --key k --tombstone",
        "ctl produce t",
    ] {
        let mut input = File::open(shell.0.folder().join("numbers")).expect("the file");
        let child =
            ChildProcess::spawn(shell.command(line).stdin(input.try_clone().expect("a copy")));
        let ended = Ended::from(child.wait_output());
        assert_eq!((ended.code, input.stream_position().ok()), (Some(0), Some(0)), "{line}");
        assert_eq!(ended.stderr.matches("standard input is not read").count(), 1, "{line}");

        assert!(!shell.run(line, "").stderr.contains("standard input"), "{line}");
    }
}

#[test]
fn an_ignored_option_is_named() {
    let shell = Shell::new();
    for (line, warning) in [
        ("produce t -n 1 --max-in-flight 5", "--max-in-flight needs"),
        ("produce t -n 1 --format json", "--format has no effect"),
        ("produce t --name shop", "--name has no effect"),
        ("consume t -o json --with key", "--with has no effect"),
    ] {
        assert_contains(&shell.run(line, "").stderr, warning);
    }
}

#[test]
fn a_topic_can_have_the_name_of_a_subcommand() {
    let shell = Shell::new();
    shell.run("produce t --rate 1/s --name shop", "");
    shell.run("consume t --group billing --name worker", "");

    shell.0.ctl("topic create stop --partitions 1");
    shell.run("produce -t stop", "apple\n");
    shell.run("produce -t stop --value pear --socket control", "");
    assert_eq!(shell.run("consume stop", "").stdout, "apple\npear\n");

    shell.0.ctl("topic create help --partitions 1");
    shell.run("produce help", "fig\n");
    let read = shell.run("consume help --from earliest --socket control", "");
    assert_eq!(read.stdout, "help-0@0 fig\n");

    assert_eq!(shell.run("consume slow worker 5/s", "").stdout, "worker is slow\n");
    assert_eq!(shell.run("consume stop --socket control", "").stdout, "stopped worker\n");
    assert_contains(&shell.run("produce stop shop", "").stdout, "stopped shop");
}

#[test]
fn ctrl_c_in_the_middle_of_a_file_is_a_failure() {
    let shell = Shell::new();
    let child = ChildProcess::spawn(&mut shell.command("produce t --file numbers --rate 20/s"));
    eventually("a record", || shell.last_record().starts_with("t-0@").then_some(()));
    child.signal(Signal::INT);

    let ended = Ended::from(child.wait_output());
    assert_eq!(ended.code, Some(1), "{ended:?}");
    assert_contains(&ended.stderr, " of the first ");
    assert_contains(&ended.stderr, "the rest of the input is not sent");
}

#[test]
fn after_sigterm_both_jobs_report_how_far_they_got() {
    let shell = Shell::new();
    let producer = ChildProcess::spawn(&mut shell.command("produce t --file numbers --rate 20/s"));
    let path = shell.0.folder().join("read");
    let file = File::create(&path).expect("a file");
    let consumer =
        ChildProcess::spawn(shell.command("consume t -n 60000 --within 1h").stdout(file));
    eventually("a record", || (path.metadata().ok()?.len() > 0).then_some(()));

    for (child, progress) in [(consumer, "interrupted; read "), (producer, " of the first ")] {
        child.signal(Signal::TERM);
        let ended = Ended::from(child.wait_output());
        assert_eq!(ended.code, Some(1), "{ended:?}");
        assert_contains(&ended.stderr, progress);
    }
}

#[test]
fn a_move_and_a_check_of_lessons_report_how_far_they_got() {
    let shell = Shell::new();
    shell.run("topic create big --partitions 1 --replicas 1", "");
    shell.run("produce big -n 3000 --size 3000", "");

    for (line, started, progress) in [
        ("topic replicate big 2 --throttle 1KB/s", "0 of 1 moved", "interrupted: 0 of 1 moved"),
        ("play --check", "ok  ", " lessons checked, "),
    ] {
        let path = shell.0.folder().join("printed");
        let printed = || std::fs::read_to_string(&path).expect("a text");
        let file = File::create(&path).expect("a file");
        let messages = file.try_clone().expect("a second handle");
        let mut child = ChildProcess::spawn(shell.command(line).stdout(file).stderr(messages));
        eventually(started, || printed().contains(started).then_some(()));

        assert_eq!(child.stop(Signal::TERM).signal(), Some(Signal::TERM.as_raw()), "{line}");
        assert_contains(&printed(), progress);
    }
}

#[test]
fn a_closed_output_hides_no_unfinished_work() {
    let shell = Shell::new();
    let ended = shell.run_unread("produce t --file numbers --rate 20/s -o json");
    assert_eq!(ended.code, Some(1), "{ended:?}");
    assert_contains(&ended.stderr, "standard output was closed");

    shell.run("produce t -n 300 --size 1KiB", "");
    for (line, code) in [
        ("consume t", 0),
        ("consume t --group unread", 0),
        ("sql 'select value from t'", 0),
        ("sql 'select value from t; insert into t (value) values (1)'", 1),
        ("ctl expect alive = 7 -o json", 1),
    ] {
        assert_eq!(shell.run_unread(line).code, Some(code), "{line}");
    }
    assert_eq!(shell.run("consume t --group unread -n 1", "").stdout, "0\n");

    shell.0.ctl("topic create again --partitions 1");
    assert_eq!(shell.run_unread("resend t --to again -o json").code, Some(0));
    let sent = shell.run("consume t", "").stdout;
    // The coordinator writes the markers of the last transaction after its response.
    let resent = eventually("the last transaction", || {
        let read = shell.run("consume again --read-committed", "").stdout;
        (read.len() >= sent.len()).then_some(read)
    });
    assert_eq!(resent, sent);
}

#[test]
fn a_write_warns_of_a_partitioner_that_places_keys_elsewhere() {
    let shell = Shell::new();
    for (setting, line, warns) in [
        ("partitioner=consistent_random", "produce t --key a --tombstone", true),
        ("partitioner.class=shop.ByRegion", "produce t --key a --value b", true),
        ("partitioner=murmur2_random", "produce t --key a --tombstone", false),
        ("partitioner=consistent_random", "consume t", false),
    ] {
        std::fs::write(shell.0.folder().join("client.conf"), setting).expect("a file");
        let line = format!("{line} -b {} --command-config client.conf", shell.0.bootstrap());
        assert_eq!(shell.run(&line, "").stderr.contains("murmur2"), warns, "{setting}: {line}");
    }
}
