//! The console's loop in a pseudo-terminal: the screen of a real terminal, and the restoration of its state.
//!
//! Here the console runs in a process of its own: this test binary again, told by the environment to be the console of
//! a scripted cluster. [`super::end_to_end`] runs the program. Conditions are awaited on the terminal's output; nothing
//! sleeps.

use super::fake::{FakeCluster, Scenario};
use crate::child_process::ChildProcess;
use kafkarium_tui::terminal::run::{ConsoleOptions, run_console};
use pty_process::Size;
use pty_process::blocking::{self, Pty};
use std::io::{Read, Write};
use std::os::fd::AsFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::OpenOptionsExt;
use std::process::Command;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

/// Makes this binary the console. Its value is what the cluster does.
const CHILD_MODE_ENV: &str = "KAFKARIUM_TEST_CONSOLE";

/// The marks around each frame: a terminal shows it at once.
const BEGIN_SYNC_UPDATE: &[u8] = b"\x1b[?2026h";
const END_SYNC_UPDATE: &[u8] = b"\x1b[?2026l";

/// The timeout on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(90);

/// A terminal with a console in it.
pub(crate) struct PtyTerminal {
    screen: vt100::Parser,
    /// The end of what was written: whether a frame is half drawn.
    written: Vec<u8>,
    output: Receiver<Vec<u8>>,
    child: ChildProcess,
    pty: Pty,
    size: (u16, u16),
}

impl PtyTerminal {
    /// A terminal with a program in it.
    pub(crate) fn start(mut command: Command, columns: u16, rows: u16) -> PtyTerminal {
        let (pty, inside) = blocking::open().expect("a pseudo-terminal");
        pty.resize(Size::new(rows, columns)).expect("a terminal of this size");
        command.env("TERM", "xterm-256color");
        command.env("LANG", "C.UTF-8");
        command.env("RUST_BACKTRACE", "0");
        command.env_remove("LC_ALL");
        let child = blocking::Command::from(command).spawn(inside).expect("the console starts").into();
        let mut reader = std::fs::File::from(pty.as_fd().try_clone_to_owned().expect("the terminal's output"));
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

    fn process(&mut self, bytes: &[u8]) {
        self.screen.process(bytes);
        self.written.extend_from_slice(bytes);
        // From the last frame's beginning on, or what may be a part of it.
        let last = self.written.windows(BEGIN_SYNC_UPDATE.len()).rposition(|window| window == BEGIN_SYNC_UPDATE);
        let keep = last.unwrap_or_else(|| self.written.len().saturating_sub(BEGIN_SYNC_UPDATE.len() - 1));
        self.written.drain(..keep);
    }

    /// Whether a frame has begun and not ended: what is on the screen is of two moments.
    fn is_half_drawn(&self) -> bool {
        self.written.starts_with(BEGIN_SYNC_UPDATE)
            && !self.written.windows(END_SYNC_UPDATE.len()).any(|window| window == END_SYNC_UPDATE)
    }

    /// Reads until the condition holds. The console asks where the cursor is: a terminal answers.
    pub(crate) fn wait_until(&mut self, what: &str, mut condition: impl FnMut(&PtyTerminal) -> bool) {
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

    pub(crate) fn signal(&self, signal: rustix::process::Signal) {
        self.child.signal(signal);
    }

    /// Whether the terminal passes complete lines and echoes input, as shells need it.
    pub(crate) fn is_cooked(&self) -> bool {
        use rustix::termios::LocalModes;
        let path = rustix::pty::ptsname(&self.pty, Vec::new()).expect("a terminal has a name");
        let no_controlling_terminal = rustix::fs::OFlags::NOCTTY.bits() as i32;
        let terminal = std::fs::OpenOptions::new()
            .read(true)
            .custom_flags(no_controlling_terminal)
            .open(std::ffi::OsStr::from_bytes(path.to_bytes()))
            .expect("the terminal can be opened");
        let modes = rustix::termios::tcgetattr(&terminal).expect("a terminal").local_modes;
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
        assert_eq!(screen.mouse_protocol_mode(), vt100::MouseProtocolMode::None, "the mouse stayed caught");
    }

    /// Waits for the console's end; then nothing of it is left in the terminal.
    fn wait_restored(&mut self) {
        self.wait_for_text("LEFT:");
        self.assert_restored();
    }
}

fn nonzero(cells: u16) -> std::num::NonZero<u16> {
    std::num::NonZero::new(cells).expect("a terminal has cells")
}

/// What the child process does instead of the test.
fn run_child_console(what: &str) {
    if what == "panic" {
        let outcome = std::panic::catch_unwind(|| {
            // The screen is taken over and drawn; then an assertion of the console fails.
            kafkarium_tui::terminal::enter_raw_mode(true).expect("a terminal");
            panic!("the console failed");
        });
        println!("LEFT: panicked {}", outcome.is_err());
        return;
    }
    if what == "ask" {
        // The cursor is in the last row, as it is after a shell's prompt.
        kafkarium_tui::terminal::enter_raw_mode(false).expect("a terminal");
        print!("\x1b[36;1H");
        let probe = kafkarium_tui::terminal::probe_features();
        print!("\x1b[3;1HIt said {:?}", probe.latency_ms.is_some());
        std::io::stdout().flush().expect("a terminal");
        let _ = std::io::stdin().read(&mut [0]);
        kafkarium_tui::terminal::restore();
        println!("LEFT: asked");
        return;
    }
    let reason = run_console(FakeCluster::new(Scenario::Failover), ConsoleOptions::default());
    println!("LEFT: {reason:?}");
}

/// A terminal in which this test binary is the console of a scripted cluster.
fn open_fake_console(what: &str, environment: &[(&str, &str)]) -> PtyTerminal {
    let mut command = Command::new(std::env::current_exe().expect("this binary"));
    command.args(["--exact", "console::terminal::the_terminal_is_given_back", "--nocapture", "--quiet"]);
    command.env_clear().env(CHILD_MODE_ENV, what);
    for (name, value) in environment {
        command.env(name, value);
    }
    PtyTerminal::start(command, 120, 36)
}

#[test]
fn the_terminal_is_given_back() {
    if let Ok(what) = std::env::var(CHILD_MODE_ENV) {
        return run_child_console(&what);
    }
    let mut quits = open_fake_console("failover", &[]);
    quits.wait_for_text("Broker 2 died 2.4 s ago");
    assert!(quits.screen.screen().alternate_screen());
    quits.keys("l");
    quits.wait_for_text("R to start 2");
    quits.keys("l");
    quits.wait_for_text("Leaves 1 of 3 voters");
    quits.keys("K");
    quits.wait_for_text("kill 3: done");
    quits.keys("q");
    quits.wait_restored();
    assert!(quits.screen.screen().contents().contains("LEFT: Ok(Quit)"));

    for (signal, reason) in
        [(rustix::process::Signal::TERM, "Ok(Terminated)"), (rustix::process::Signal::HUP, "Ok(TerminalGone)")]
    {
        let mut signalled = open_fake_console("failover", &[]);
        signalled.wait_for_text("Broker 2 died 2.4 s ago");
        signalled.signal(signal);
        signalled.wait_restored();
        assert!(signalled.screen.screen().contents().contains(reason), "{}", signalled.screen.screen().contents());
    }

    let mut panics = open_fake_console("panic", &[]);
    panics.wait_restored();
    let contents = panics.screen.screen().contents();
    assert!(contents.contains("the console failed"), "the message is readable: {contents}");
}

/// `NO_COLOR` takes the colours and nothing else: the selected row is still there, reversed.
#[test]
fn no_color_keeps_the_selection() {
    let mut terminal = open_fake_console("failover", &[("NO_COLOR", "1")]);
    terminal.wait_for_text("▍ ✕ clicks-1");
    terminal.wait_until("a whole frame", |terminal| terminal.screen.screen().contents().contains("? help"));
    let screen = terminal.screen.screen();
    let row = (0..36).find(|row| screen.contents_between(*row, 0, *row, 20).contains("clicks-1")).expect("the row");
    let cell = screen.cell(row, 5).expect("a cell");
    assert!(cell.inverse(), "the selected row is not reversed");
    assert_eq!(cell.fgcolor(), vt100::Color::Default);
    let corner = screen.cell(0, 0).expect("a cell").contents();
    assert!(corner.trim().is_empty(), "what the terminal was asked with is still there: {corner}");
    terminal.keys("q");
    terminal.wait_restored();
}

/// The console measures the width of a glyph by printing it: no row of the first picture may contain it.
#[test]
fn the_terminal_probe_leaves_nothing_on_the_screen() {
    let mut terminal = open_fake_console("ask", &[]);
    terminal.wait_for_text("It said true");
    assert_eq!(terminal.text().trim(), "It said true");
    terminal.keys("\r");
    terminal.wait_restored();
}
