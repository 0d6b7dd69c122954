//! The ways out of a lesson, a console and a rolling restart that have taken a node of an attached
//! cluster down.

use crate::support::child_process::ChildProcess;
use crate::support::cli::run_with_stdin;
use crate::support::terminal::PtyTerminal;
use crate::support::{ServerProcess, assert_contains, eventually, kafkarium_command, program_path};
use rustix::process::Signal;
use rustix::termios::OptionalActions;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::process::{Command, Stdio};

/// A lesson that kills broker 3, waits for ever, and would then kill broker 2.
const WAITING_LESSON: &str =
    "topic create t --assignment 3:2:1\nkill 3\nwait leader t-0 = 1 --within 10m\nkill 2";

/// A server, and a node command for it. The command notes each call in `verbs`. After its effect it
/// waits for as long as a file `hold-VERB` exists, and fails if there is a file `fail-VERB`.
struct Fixture {
    server: ServerProcess,
    address: String,
}

impl Fixture {
    fn start() -> Fixture {
        let server = ServerProcess::start(&["--dedicated-controllers", "1"]);
        let socket = server.folder().join("control");
        let script = format!(
            "cd '{}'\necho \"$*\" >>verbs\n'{}' ctl --socket '{}' $1 $2\n\
             while [ -e hold-$1 ]; do sleep 0.05; done\n[ ! -e fail-$1 ]\n",
            server.folder().display(),
            program_path().display(),
            socket.display()
        );
        let fixture = Fixture { address: format!("127.0.0.1:{}", server.port(1)), server };
        fixture.write("node.sh", &script);
        fixture
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.server.folder().join(name), text).expect("written");
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.server.folder().join(name)).unwrap_or_default()
    }

    fn wait_for(&self, name: &str, part: &str) {
        eventually(part, || self.read(name).contains(part).then_some(()));
    }

    fn release(&self, verb: &str) {
        fs::remove_file(self.server.folder().join(format!("hold-{verb}"))).expect("it was held");
    }

    fn arguments<'a>(&'a self, words: &[&'a str]) -> Vec<&'a str> {
        [words, &["-b", &self.address, "--node-command", "sh node.sh {verb} {id}"]].concat()
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = kafkarium_command(self.server.folder());
        command.args(self.arguments(words));
        command
    }

    fn write_lesson(&self, commands: &str) {
        self.write("demo.md", &format!("```kafkarium\n{commands}\n```\n"));
    }

    /// Starts the program without a terminal. Its input stays open, and both outputs go to the file
    /// `output`.
    fn spawn(&self, words: &[&str], input: &str) -> ChildProcess {
        let output = File::create(self.server.folder().join("output")).expect("a file");
        let errors = output.try_clone().expect("a second handle");
        let mut child = ChildProcess::spawn(
            self.command(words).stdin(Stdio::piped()).stdout(output).stderr(errors),
        );
        child.stdin.as_mut().expect("a pipe").write_all(input.as_bytes()).expect("written");
        child
    }

    /// Plays [`WAITING_LESSON`] without a terminal, until broker 3 is dead.
    fn play_until_kill(&self) -> ChildProcess {
        self.write_lesson(WAITING_LESSON);
        let child = self.spawn(&["play", "demo.md", "--attached"], &format!("{}\n", self.address));
        self.server.ctl("wait alive = 2 --within 60s");
        child
    }

    /// Opens the console, and begins `restart 2 3`, whose command for `stop 2` is held after its
    /// effect.
    fn begin_restart(&self, columns: u16, rows: u16) -> PtyTerminal {
        self.server.ctl("topic create t --assignment 1:2:3");
        self.server.ctl("wait isr t-0 = 1,2,3 --within 60s");
        self.write("hold-stop", "");

        let mut terminal =
            PtyTerminal::start(self.command(&["attach", "--operate"]), columns, rows);
        terminal.wait_for_text("HEALTHY");
        terminal.keys(":restart 2 3\r");
        terminal.wait_for_text("name");
        terminal.keys(&format!("{}\r", self.address));

        self.server.ctl("wait isr t-0 = 1,3 --within 60s");
        terminal
    }

    /// The same, up to the point where broker 2 runs again and cannot catch up.
    fn begin_stalled_restart(&self, columns: u16, rows: u16) -> PtyTerminal {
        let mut terminal = self.begin_restart(columns, rows);
        self.server.ctl("link cut 1 2");
        self.release("stop");
        terminal.wait_for_text("broker 2 is missing from 1 ISR");
        terminal
    }
}

#[test]
fn after_a_signal_a_lesson_waits_for_the_node_command_and_heals() {
    for signal in [Signal::INT, Signal::TERM, Signal::HUP] {
        let fixture = Fixture::start();
        fixture.write("hold-kill", "");
        let mut child = fixture.play_until_kill();

        child.signal(signal);
        fixture.wait_for("output", "Waiting for the node command for `kill 3`.");
        fixture.release("kill");
        assert!(!child.wait_exit().success());

        assert_eq!(fixture.read("verbs"), "kill 3\nstart 3\n");
        assert_contains(
            &fixture.read("output"),
            &format!("still active on {}:\n  kill 3\n", fixture.address),
        );
        fixture.server.ctl("expect alive = 3");
        assert!(fixture.server.try_ctl("topic describe t").is_err());
    }
}

#[test]
fn a_second_signal_ends_at_once_with_what_is_left() {
    let fixture = Fixture::start();
    fixture.write("hold-kill", "");
    let mut child = fixture.play_until_kill();

    child.signal(Signal::INT);
    fixture.wait_for("output", "Waiting for the node command");
    // A signal right after the first one counts as its duplicate.
    let status = eventually("the end", || {
        child.signal(Signal::INT);
        child.exit_status()
    });
    assert_eq!(status.code(), Some(130));
    fixture.release("kill");

    for part in [":\n  kill 3\n", "has not waited for the node command", "stays: the topic t."] {
        assert_contains(&fixture.read("output"), part);
    }
    assert_eq!(fixture.read("verbs"), "kill 3\n");
}

#[test]
fn a_broker_is_healed_although_the_command_that_killed_it_has_failed() {
    let fixture = Fixture::start();
    fixture.write("fail-kill", "");
    fixture.write_lesson(WAITING_LESSON);

    let words = fixture.arguments(&["play", "demo.md", "--attached", "--check"]);
    let ended = run_with_stdin(fixture.server.folder(), &words, "");
    let text = ended.printed();
    assert_eq!(
        (ended.code, fixture.read("verbs").as_str()),
        (Some(1), "kill 3\nstart 3\n"),
        "{text}"
    );
    fixture.server.ctl("expect alive = 3");
}

#[test]
fn a_restart_stops_no_further_broker_while_one_is_out_of_sync_and_can_be_cancelled() {
    let fixture = Fixture::start();
    let mut terminal = fixture.begin_stalled_restart(80, 24);

    terminal.keys("u");
    terminal.wait_for_text("cancelled");
    fixture.server.ctl("link heal 1 2");
    fixture.server.ctl("wait isr t-0 = 1,2,3 --within 60s");
    terminal.keys("q");

    assert_eq!((terminal.wait_exit(), fixture.read("verbs").as_str()), (0, "stop 2\nstart 2\n"));
}

#[test]
fn a_restart_goes_on_when_its_broker_has_caught_up() {
    let fixture = Fixture::start();
    let mut terminal = fixture.begin_stalled_restart(160, 45);
    assert_eq!(fixture.read("verbs"), "stop 2\nstart 2\n");

    fixture.server.ctl("link heal 1 2");
    terminal.wait_for_text("is done");
    assert_eq!(fixture.read("verbs"), "stop 2\nstart 2\nstop 3\nstart 3\n");
}

#[test]
fn a_restart_does_not_go_on_behind_the_question_about_healing() {
    let fixture = Fixture::start();
    let mut terminal = fixture.begin_restart(120, 30);

    terminal.keys("q");
    terminal.wait_for_text("Waiting for the node command for `stop 2`.");
    fixture.release("stop");
    terminal.wait_for_text("Heal them now?");
    assert_eq!(fixture.read("verbs"), "stop 2\n");

    terminal.keys("y\r");
    assert_eq!((terminal.wait_exit(), fixture.read("verbs").as_str()), (0, "stop 2\nstart 2\n"));
    fixture.server.ctl("expect alive = 3");
}

#[test]
fn a_lesson_heals_and_cleans_up_when_its_terminal_is_closed() {
    let fixture = Fixture::start();
    fixture.write_lesson(WAITING_LESSON);

    // The reading thread of a `PtyTerminal` would keep the terminal open.
    let (mut pty, inside) = pty_process::blocking::open().expect("a pseudo-terminal");
    pty.resize(pty_process::Size::new(30, 120)).expect("a size");
    rustix::io::ioctl_fionbio(&pty, true).expect("it does not block");
    let mut command = fixture.command(&["play", "demo.md", "--attached"]);
    command.env("TERM", "linux");
    // This key arrives before the first frame, and must not open a lesson of the list.
    let mut modes = rustix::termios::tcgetattr(&inside).expect("a terminal");
    modes.make_raw();
    rustix::termios::tcsetattr(&inside, OptionalActions::Now, &modes).expect("raw mode");
    pty.write_all(b"\r").expect("a key");
    let child = pty_process::blocking::Command::from(command).spawn(inside);
    let mut child = ChildProcess::from(child.expect("it starts"));

    // Enter continues the lesson, and confirms no dialog.
    let mut output = Vec::new();
    eventually("the question", || {
        drop(pty.read_to_end(&mut output));
        pty.write_all(b"\r").expect("a key");
        // A frame writes only the cells that have changed, so the bytes may lack a word.
        let [rows, columns] = [30_u16, 120].map(|cells| cells.try_into().expect("not zero"));
        let mut terminal = vt100::Parser::new(rows, columns, 0);
        terminal.process(&output);
        terminal.screen().contents().contains("letters").then_some(())
    });
    write!(pty, "{}\r", fixture.address).expect("keys");
    eventually("the kill", || {
        drop(pty.read_to_end(&mut output));
        fixture.server.try_ctl("expect alive = 2").ok()
    });

    drop(pty);
    child.wait_exit();
    assert_eq!(fixture.read("verbs"), "kill 3\nstart 3\n");
    fixture.server.ctl("expect alive = 3");
    assert!(fixture.server.try_ctl("topic describe t").is_err());
}
