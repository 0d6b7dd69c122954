//! A program in a pseudo-terminal, with the screen that a real terminal would show. A benchmark
//! includes this file.
//!
//! Conditions are awaited on the terminal's output, so nothing sleeps.

use super::child_process::ChildProcess;
use pty_process::Size;
use pty_process::blocking::{self, Pty};
use std::io::{Read, Write};
use std::os::fd::AsFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::OpenOptionsExt;
use std::process::Command;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

/// The marks around each frame: a terminal shows it at once.
const BEGIN_SYNC_UPDATE: &[u8] = b"\x1b[?2026h";
const END_SYNC_UPDATE: &[u8] = b"\x1b[?2026l";

/// The timeout on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(90);

/// A terminal with a console in it.
pub(crate) struct PtyTerminal {
    pub(crate) screen: vt100::Parser,
    /// The end of what was written: whether a frame is half drawn.
    written: Vec<u8>,
    output: Receiver<Vec<u8>>,
    child: ChildProcess,
    pty: Pty,
    size: (u16, u16),
}

impl PtyTerminal {
    /// A terminal with a program in it.
    pub(crate) fn start(command: Command, columns: u16, rows: u16) -> PtyTerminal {
        PtyTerminal::start_as("xterm-256color", command, columns, rows)
    }

    /// The same with this value of `TERM`.
    pub(crate) fn start_as(
        term: &str,
        mut command: Command,
        columns: u16,
        rows: u16,
    ) -> PtyTerminal {
        let (pty, inside) = blocking::open().expect("a pseudo-terminal");
        pty.resize(Size::new(rows, columns)).expect("a terminal of this size");
        command.env("TERM", term);
        command.env("LANG", "C.UTF-8");
        command.env("RUST_BACKTRACE", "0");
        command.env_remove("LC_ALL");
        let child =
            blocking::Command::from(command).spawn(inside).expect("the console starts").into();
        let mut reader =
            std::fs::File::from(pty.as_fd().try_clone_to_owned().expect("the terminal's output"));
        let (send, output) = channel();
        std::thread::spawn(move || {
            let mut bytes = [0; 8192];
            while let Ok(count) = reader.read(&mut bytes) {
                if count == 0 || send.send(bytes[..count].to_vec()).is_err() {
                    return;
                }
            }
        });
        let screen = vt100::Parser::new(nonzero(rows), nonzero(columns), 0);
        PtyTerminal { screen, written: Vec::new(), output, child, pty, size: (columns, rows) }
    }

    /// What is on the screen.
    pub(crate) fn text(&self) -> String {
        self.screen.screen().contents()
    }

    /// The row of the screen that holds `text`, with its number.
    pub(crate) fn row_with(&self, text: &str) -> Option<(u16, String)> {
        let rows = self.screen.screen().rows(0, self.size.0);
        rows.zip(0..).find(|(row, _)| row.contains(text)).map(|(row, number)| (number, row))
    }

    pub(crate) fn process(&mut self, bytes: &[u8]) {
        self.screen.process(bytes);
        self.written.extend_from_slice(bytes);
        // From the last frame's beginning on, or what may be a part of it.
        let last = self
            .written
            .windows(BEGIN_SYNC_UPDATE.len())
            .rposition(|window| window == BEGIN_SYNC_UPDATE);
        let keep =
            last.unwrap_or_else(|| self.written.len().saturating_sub(BEGIN_SYNC_UPDATE.len() - 1));
        self.written.drain(..keep);
    }

    /// Whether a frame has begun and not ended: what is on the screen is of two moments.
    fn is_half_drawn(&self) -> bool {
        self.written.starts_with(BEGIN_SYNC_UPDATE)
            && !self.written.windows(END_SYNC_UPDATE.len()).any(|window| window == END_SYNC_UPDATE)
    }

    /// Reads until the condition holds. The console asks where the cursor is: a terminal answers.
    pub(crate) fn wait_until(
        &mut self,
        what: &str,
        mut condition: impl FnMut(&PtyTerminal) -> bool,
    ) {
        let started = Instant::now();
        while self.is_half_drawn() || !condition(self) {
            let left = TIMEOUT.checked_sub(started.elapsed());
            let left = left.unwrap_or_else(|| panic!("{what} did not happen:\n{}", self.text()));
            match self.output.recv_timeout(left) {
                Ok(bytes) => {
                    self.process(&bytes);
                    if bytes.windows(4).any(|window| window == b"\x1b[6n") {
                        self.keys("\x1b[1;2R");
                    }
                }
                Err(_) => assert!(condition(self), "{what} did not happen:\n{}", self.text()),
            }
        }
    }

    pub(crate) fn wait_for_text(&mut self, text: &str) {
        self.wait_until(text, |terminal| terminal.text().contains(text));
    }

    pub(crate) fn keys(&mut self, keys: &str) {
        self.pty.write_all(keys.as_bytes()).expect("the console reads keys");
    }

    pub(crate) fn resize(&mut self, columns: u16, rows: u16) {
        self.screen.screen_mut().set_size(nonzero(rows), nonzero(columns));
        self.size = (columns, rows);
        self.pty.resize(Size::new(rows, columns)).expect("a terminal of another size");
    }

    #[allow(dead_code, reason = "a benchmark reads the memory of the process")]
    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    pub(crate) fn signal(&self, signal: rustix::process::Signal) {
        self.child.signal(signal);
    }

    /// The end of the terminal that the program has.
    fn open_device(&self) -> std::fs::File {
        let path = rustix::pty::ptsname(&self.pty, Vec::new()).expect("a terminal has a name");
        let no_controlling_terminal = rustix::fs::OFlags::NOCTTY.bits() as i32;
        std::fs::OpenOptions::new()
            .read(true)
            .custom_flags(no_controlling_terminal)
            .open(std::ffi::OsStr::from_bytes(path.to_bytes()))
            .expect("the terminal can be opened")
    }

    /// Blocks every write of the program, as a dropped ssh connection does.
    #[allow(dead_code, reason = "a benchmark does not")]
    pub(crate) fn stop_output(&self) {
        rustix::termios::tcflow(self.open_device(), rustix::termios::Action::OOff)
            .expect("a terminal");
    }

    /// Whether the terminal passes complete lines and echoes input, as shells need it.
    pub(crate) fn is_cooked(&self) -> bool {
        use rustix::termios::LocalModes;
        let modes = rustix::termios::tcgetattr(self.open_device()).expect("a terminal").local_modes;
        modes.contains(LocalModes::ICANON | LocalModes::ECHO)
    }

    /// Waits for the end of the program, reading what it still writes; its exit code.
    pub(crate) fn wait_exit(&mut self) -> i32 {
        while let Ok(bytes) = self.output.recv_timeout(TIMEOUT) {
            self.screen.process(&bytes);
        }
        self.child.wait_exit().code().expect("it was not killed")
    }

    /// Nothing of the console is left in the terminal.
    pub(crate) fn assert_restored(&self) {
        let screen = self.screen.screen();
        assert!(!screen.alternate_screen(), "the alternate screen stayed");
        assert!(!screen.hide_cursor(), "the cursor stayed hidden");
        assert!(!screen.bracketed_paste(), "paste stayed bracketed");
        assert_eq!(
            screen.mouse_protocol_mode(),
            vt100::MouseProtocolMode::None,
            "the mouse stayed caught"
        );
    }

    /// Waits for the console's end; then nothing of it is left in the terminal.
    pub(crate) fn wait_restored(&mut self) {
        self.wait_for_text("LEFT:");
        self.assert_restored();
    }
}

fn nonzero(cells: u16) -> std::num::NonZero<u16> {
    std::num::NonZero::new(cells).expect("a terminal has cells")
}
