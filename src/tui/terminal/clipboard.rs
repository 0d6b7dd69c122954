//! Copies a text to the clipboards of the system, of tmux and of the terminal.
//!
//! Invariant: "Copied" needs a program that has reported success. A terminal does not reply to
//! OSC 52, and some ignore it.

use std::io::{self, Write};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

/// How long the console waits for a program, whose display may not answer.
const PROGRAM_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// The best place that a text has reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CopyOutcome {
    System,
    /// tmux has it, and may pass it to its terminal.
    Tmux,
    /// The terminal got a request (OSC 52), with an unknown effect.
    SentToTerminal,
    NoClipboard,
}

impl CopyOutcome {
    /// The message about a text that begins with `line`; `Err` if nothing is copied.
    pub(super) fn describe(self, line: &str) -> Result<String, String> {
        match self {
            CopyOutcome::System => Ok(format!("Copied {line}")),
            CopyOutcome::Tmux => Ok(format!("Copied {line} to tmux: its prefix and ] pastes it")),
            CopyOutcome::SentToTerminal => Ok(format!("Asked the terminal to copy {line}")),
            CopyOutcome::NoClipboard => {
                Err(format!("This terminal has no clipboard. To copy by hand: {line}"))
            }
        }
    }
}

/// Copies a text to every clipboard that there is.
///
/// # Errors
/// If writing to the terminal fails.
pub(super) fn copy(text: &str) -> io::Result<CopyOutcome> {
    let variable = |name: &str| std::env::var(name).unwrap_or_default();
    let run = |line: &str| run_with_text(line, text).unwrap_or(false);

    let mut outcome = CopyOutcome::NoClipboard;
    if !variable("TMUX").is_empty() {
        // By default tmux ignores OSC 52 from a program. `-w` (since 3.2) passes the text on.
        if run("tmux load-buffer -w -") || run("tmux load-buffer -") {
            outcome = CopyOutcome::Tmux;
        }
    } else if may_support_osc52(variable) {
        super::request_copy(text)?;
        outcome = CopyOutcome::SentToTerminal;
    }

    if system_programs(variable).into_iter().any(run) {
        outcome = CopyOutcome::System;
    }
    Ok(outcome)
}

/// Screen, Apple's Terminal and the consoles of operating systems ignore the sequence.
fn may_support_osc52(variable: impl Fn(&str) -> String) -> bool {
    let term = variable("TERM");
    variable("STY").is_empty()
        && variable("TERM_PROGRAM") != "Apple_Terminal"
        && !matches!(term.as_str(), "linux" | "dumb" | "")
        && !term.starts_with("screen")
}

/// The command lines that may reach the clipboard of the machine in front of the user.
fn system_programs(variable: impl Fn(&str) -> String) -> Vec<&'static str> {
    let is_set = |name| !variable(name).is_empty();
    let is_remote = ["SSH_CONNECTION", "SSH_CLIENT", "SSH_TTY"].into_iter().any(is_set);

    let mut lines = Vec::new();
    if !is_remote {
        lines.extend(["pbcopy", "clip.exe"]);
        if is_set("WAYLAND_DISPLAY") {
            lines.push("wl-copy");
        }
    }
    // A display that SSH forwards has a host, and `:0` is the server's own.
    let is_display_of_server = is_remote && variable("DISPLAY").starts_with(':');
    if is_set("DISPLAY") && !is_display_of_server {
        lines.extend(["xclip -selection clipboard", "xsel --clipboard --input"]);
    }
    lines
}

/// Runs a command line with a text as its input. Returns whether it has succeeded in time.
fn run_with_text(line: &str, text: &str) -> io::Result<bool> {
    let mut words = line.split(' ');
    let program = words.next().unwrap_or_default();
    let mut command = Command::new(program);
    command.args(words).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());

    // By default, the programs of macOS and Windows read a legacy encoding.
    if program == "pbcopy" {
        command.env("LC_ALL", "en_US.UTF-8");
    }
    let bytes: Vec<u8> = if program == "clip.exe" && !text.is_ascii() {
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    } else {
        text.into()
    };

    let mut child = command.spawn()?;
    let mut input = child.stdin.take().expect("a pipe");
    // A program that does not read would block the write. Its status shows a failure.
    thread::Builder::new().name("clipboard".to_owned()).spawn(move || input.write_all(&bytes))?;

    let started = Instant::now();
    while started.elapsed() < PROGRAM_TIMEOUT {
        if let Some(status) = child.try_wait()? {
            return Ok(status.success());
        }
        thread::sleep(POLL_INTERVAL);
    }
    child.kill()?;
    child.wait()?;
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The variables in `NAME=VALUE NAME=VALUE`.
    fn environment(pairs: &str) -> impl Fn(&str) -> String {
        move |name| {
            let value =
                pairs.split(' ').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
            value.unwrap_or_default().to_owned()
        }
    }

    #[test]
    fn terminals_that_ignore_the_request_do_not_get_it() {
        assert!(may_support_osc52(environment("TERM=xterm-256color")));
        for pairs in [
            "",
            "TERM=linux",
            "TERM=xterm STY=1.pts",
            "TERM=screen.xterm",
            "TERM=xterm TERM_PROGRAM=Apple_Terminal",
        ] {
            assert!(!may_support_osc52(environment(pairs)), "{pairs}");
        }
    }

    #[test]
    fn the_clipboard_of_a_remote_machine_is_not_used() {
        let programs = |pairs| system_programs(environment(pairs));
        assert_eq!(programs("WAYLAND_DISPLAY=w"), ["pbcopy", "clip.exe", "wl-copy"]);
        assert!(programs("SSH_TTY=t WAYLAND_DISPLAY=w DISPLAY=:0").is_empty());
        assert!(programs("SSH_TTY=t DISPLAY=localhost:10")[0].starts_with("xclip"));
    }

    #[test]
    fn a_program_that_fails_or_hangs_has_not_copied() {
        let more_than_a_pipe_holds = "x".repeat(1 << 20);
        for line in ["false", "sleep 60"] {
            assert!(!run_with_text(line, &more_than_a_pipe_holds).expect("it starts"), "{line}");
        }
    }
}
