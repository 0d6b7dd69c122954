//! A command that keeps running in a terminal of its own: a cluster, or a console.
//!
//! The test adds two things to a command that starts a cluster: a ready file to wait for, and
//! timeouts that suit a busy machine.

use crate::home::{Home, TIMEOUT, wait_for};
use parking_lot::Mutex;
use pty_process::blocking;
use rustix::process::{Pid, Signal, kill_process_group};
use std::io::{Read, Write};
use std::num::NonZero;
use std::process::{Child, ExitStatus};
use std::sync::Arc;

const ROWS: NonZero<u16> = NonZero::new(36).expect("not 0");
const COLUMNS: NonZero<u16> = NonZero::new(120).expect("not 0");

/// The command of a block, in one line and without its comment.
pub(crate) struct CommandLine(String);

impl CommandLine {
    /// `None` if the block has several commands.
    pub(crate) fn parse(block: &str) -> Option<CommandLine> {
        let line = block.trim().replace("\\\n", " ");
        let command = line.split(" # ").next().unwrap_or_default().trim_end();
        (!line.contains('\n')).then(|| CommandLine(command.to_owned()))
    }

    fn words_after(&self, word: &str) -> impl Iterator<Item = &str> {
        self.0.split_whitespace().skip_while(move |found| *found != word).skip(1)
    }

    fn has(&self, word: &str) -> bool {
        self.0.split_whitespace().any(|found| found == word)
    }

    /// Whether it is `up` with real brokers, which is also the program without a command.
    fn is_up(&self) -> bool {
        let is_up = self
            .words_after("kafkarium")
            .next()
            .is_none_or(|word| word == "up" || word.starts_with('-'));
        self.has("kafkarium") && is_up && !self.has("--sim")
    }

    fn has_ready_file(&self) -> bool {
        self.is_up() || self.words_after("kafkarium").next() == Some("serve")
    }

    pub(crate) fn starts_cluster(&self) -> bool {
        self.has_ready_file() || self.has("--live")
    }

    pub(crate) fn starts_demo_workload(&self) -> bool {
        self.is_up() && !self.has("--empty") && !self.has("--init") && !self.has("--compose")
    }
}

pub(crate) struct Terminal {
    child: Child,
    screen: Arc<Mutex<vt100::Parser>>,
    keyboard: Arc<blocking::Pty>,
}

impl Terminal {
    /// Starts the command, and waits until it has drawn or printed something and its cluster is
    /// ready.
    pub(crate) fn start(home: &Home, command: &CommandLine) -> Result<Terminal, String> {
        let own_ready_file = command.words_after("--ready-file").next();
        let ready_file = own_ready_file.map_or(home.beside("ready"), |name| home.inside(name));
        let mut line = command.0.clone();
        if command.has_ready_file() {
            let _ = std::fs::remove_file(&ready_file);
            if own_ready_file.is_none() {
                line += &format!(" --ready-file {ready_file:?}");
            }
            if !command.has("--timing") && !command.has("--incident") {
                // An election that a busy machine causes would change the leaders that the pages
                // show.
                line += " --timing tolerant";
            }
        }
        let mut terminal = Terminal::spawn(home, &line);
        let is_ready = |terminal: &Terminal| {
            !terminal.text().trim().is_empty() && (!command.has_ready_file() || ready_file.exists())
        };
        match wait_for(|| {
            terminal.exit_status().map(Err).or_else(|| is_ready(&terminal).then_some(Ok(())))
        }) {
            Some(Ok(())) => Ok(terminal),
            Some(Err(status)) => Err(terminal.failure(&format!("It has ended with {status}."))),
            None => Err(terminal.failure(&format!("It is not ready after {TIMEOUT:?}."))),
        }
    }

    fn spawn(home: &Home, line: &str) -> Terminal {
        let (pty, inside) = blocking::open().expect("a pseudo-terminal");
        pty.resize(pty_process::Size::new(ROWS.get(), COLUMNS.get()))
            .expect("a terminal of this size");
        let mut bash = home.bash();
        bash.args(["-c", line]).env("TERM", "xterm-256color");
        let child = blocking::Command::from(bash).spawn(inside).expect("bash starts");
        let screen = Arc::new(Mutex::new(vt100::Parser::new(ROWS, COLUMNS, 0)));
        let keyboard = Arc::new(pty);
        let terminal = Terminal { child, screen: screen.clone(), keyboard: keyboard.clone() };
        std::thread::spawn(move || {
            let mut pty = &*keyboard;
            let mut bytes = [0; 8192];
            while let Ok(count @ 1..) = pty.read(&mut bytes) {
                screen.lock().process(&bytes[..count]);
                // The console asks where the cursor is.
                if bytes[..count].windows(4).any(|window| window == b"\x1b[6n") {
                    let _ = pty.write_all(b"\x1b[1;2R");
                }
            }
        });
        terminal
    }

    /// Presses keys, and waits until the screen has a text.
    pub(crate) fn press_and_expect(&self, keys: &str, expected: &str) -> Result<(), String> {
        (&*self.keyboard).write_all(keys.as_bytes()).map_err(|error| error.to_string())?;
        wait_for(|| self.text().contains(expected).then_some(())).ok_or_else(|| {
            format!("{}\nAfter the keys {keys:?}, the screen lacks {expected:?}.", self.text())
        })
    }

    fn text(&self) -> String {
        self.screen.lock().screen().contents()
    }

    fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().expect("the state of a child")
    }

    /// Kills the command, and returns its last screen with the reason.
    fn failure(mut self, reason: &str) -> String {
        self.kill();
        // The thread that reads the terminal drops its reference after the last byte.
        wait_for(|| (Arc::strong_count(&self.screen) == 1).then_some(()));
        format!("{}\n{reason}", self.text().trim_end())
    }

    /// Ends the command with SIGTERM.
    ///
    /// # Errors
    /// If it has failed meanwhile, or does not end.
    pub(crate) fn end(mut self) -> Result<(), String> {
        let has_ended = self.exit_status().is_some();
        let _ = kill_process_group(Pid::from_child(&self.child), Signal::TERM);
        match wait_for(|| self.exit_status()) {
            Some(status)
                if status.success()
                    || (!has_ended && status.code().is_none_or(|code| code > 128)) =>
            {
                Ok(())
            }
            Some(status) => Err(self.failure(&format!("It has ended with {status}."))),
            None => Err(self.failure(&format!("It still runs {TIMEOUT:?} after SIGTERM."))),
        }
    }

    fn kill(&mut self) {
        if self.exit_status().is_none() {
            let _ = kill_process_group(Pid::from_child(&self.child), Signal::KILL);
            let _ = self.child.wait();
        }
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        self.kill();
    }
}

#[test]
fn commands_that_start_a_cluster_are_recognized() {
    let starts = |block: &str| CommandLine::parse(block).expect("one command").starts_cluster();
    assert!(
        starts("kafkarium  # attach")
            && starts("A=1 kafkarium --empty")
            && starts("kafkarium \\\n serve\n")
    );
    assert!(
        !starts("kafkarium attach prod")
            && !starts("kafkarium up --sim")
            && !starts("curl localhost")
    );
    assert!(CommandLine::parse("kafkarium serve\nkafkarium status\n").is_none());
}
