//! Everything of the console that needs a terminal, threads, files, the environment or the wall
//! clock: the two loops ([`run`] and [`session`]), and the files that they write. This file takes
//! over the terminal, queries its features, and restores it.
//!
//! Invariants: [`restore`] restores the terminal completely: no raw mode, no alternate screen, a
//! visible cursor, mouse and paste modes off. It runs on return, after a panic of the console's
//! thread, and on SIGTERM and SIGHUP. Queries have a timeout.
//!
//! Not here: drawing.

pub mod animation;
mod asciicast;
mod backend;
mod clipboard;
mod decoder;
mod events;
pub mod formats;
mod output;
mod recording;
pub mod run;
pub mod saving;
pub mod scores;
pub mod session;

use base64::prelude::{BASE64_STANDARD, Engine};
use crossterm::cursor::{Hide, Show};
use crossterm::event::{
    DisableBracketedPaste, DisableMouseCapture, EnableBracketedPaste, EnableMouseCapture,
};
use crossterm::execute;
use crossterm::terminal::{
    BeginSynchronizedUpdate, EndSynchronizedUpdate, EnterAlternateScreen, LeaveAlternateScreen,
    disable_raw_mode, enable_raw_mode,
};
use decoder::TerminalEvent;
use kafkarium_base::panics::is_expected;
use kafkarium_text::escape;
use output::TerminalOutput;
use parking_lot::Mutex;
use std::io::{self, Write};
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::thread::ThreadId;
use std::time::{Duration, Instant};

/// The timeout for the terminal's responses.
const PROBE_TIMEOUT: Duration = Duration::from_millis(100);

static ACTIVE: AtomicBool = AtomicBool::new(false);
static HAS_MOUSE: AtomicBool = AtomicBool::new(false);
static CONSOLE_THREAD: Mutex<Option<ThreadId>> = Mutex::new(None);
static OTHER_PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Takes over the terminal.
pub fn enter_raw_mode(mouse: bool) -> io::Result<()> {
    // Crossterm drops all attributes with an empty NO_COLOR-inspired sequence; colours are ours to
    // leave out (see `theme`).
    crossterm::style::force_color_output(true);

    install_panic_hook();
    *CONSOLE_THREAD.lock() = Some(std::thread::current().id());
    ACTIVE.store(true, Ordering::SeqCst);

    // After a stop the shell has reset the terminal, but crossterm still counts it as raw.
    disable_raw_mode()?;
    enable_raw_mode()?;
    let mut out = TerminalOutput;
    execute!(out, EnterAlternateScreen, Hide, EnableBracketedPaste)?;
    if mouse {
        set_mouse_capture(true)?;
    }
    Ok(())
}

/// Restores the terminal, at any time and repeatedly. Errors are ignored: no caller could handle
/// them.
pub fn restore() {
    if !ACTIVE.swap(false, Ordering::SeqCst) || !is_in_foreground() {
        return;
    }

    // The terminal sends reports until it has read this, and the shell would get them as text.
    if HAS_MOUSE.load(Ordering::SeqCst) && set_mouse_capture(false).is_ok() {
        events::discard_until_quiet();
    }

    let mut out = TerminalOutput;
    let _ = execute!(out, EndSynchronizedUpdate, DisableBracketedPaste, LeaveAlternateScreen, Show);
    let _ = disable_raw_mode();

    let panics = std::mem::take(&mut *OTHER_PANICS.lock());
    for panic in panics {
        let _ = writeln!(escape::sanitized_stderr(), "{panic}");
    }
}

/// Whether the process may use the terminal. In the background the shell has it, and using it stops
/// the process (SIGTTOU).
fn is_in_foreground() -> bool {
    // Without job control the query fails.
    rustix::termios::tcgetpgrp(io::stdin())
        .ok()
        .is_none_or(|group| group == rustix::process::getpgrp())
}

/// Handles the mouse, or leaves it to the terminal.
fn set_mouse_capture(on: bool) -> io::Result<()> {
    HAS_MOUSE.store(on, Ordering::SeqCst);
    let mut out = TerminalOutput;
    if on { execute!(out, EnableMouseCapture) } else { execute!(out, DisableMouseCapture) }
}

/// Begins a frame that the terminal shows at once when it ends.
fn begin_frame() -> io::Result<()> {
    crossterm::queue!(TerminalOutput, BeginSynchronizedUpdate)
}

fn end_frame() -> io::Result<()> {
    execute!(TerminalOutput, EndSynchronizedUpdate)
}

/// Asks the terminal to put a text on its clipboard (OSC 52).
fn request_copy(text: &str) -> io::Result<()> {
    let mut out = TerminalOutput;
    write!(out, "\x1b]52;c;{}\x07", BASE64_STANDARD.encode(text))?;
    out.flush()
}

/// Restores the terminal before the message of an unexpected panic of the console's thread is
/// printed. Messages of other threads would disturb the screen, so they are kept until then (a
/// broker that panics is shown as crashed).
fn install_panic_hook() {
    static HOOKED: Once = Once::new();
    HOOKED.call_once(|| {
        let earlier = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            let console_thread = *CONSOLE_THREAD.lock();
            if ACTIVE.load(Ordering::SeqCst)
                && (is_expected() || console_thread != Some(std::thread::current().id()))
            {
                let mut others = OTHER_PANICS.lock();
                let message = info.to_string();
                // A simulated cluster may fail the same assertion for every view.
                if !others.contains(&message) {
                    others.push(message);
                }
                return;
            }

            restore();
            earlier(info);
        }));
    });
}

/// What the terminal reported about itself: its background, the width of symbols, and its latency.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TerminalFeatures {
    /// Its background is light. `None`: no response.
    pub is_light: Option<bool>,
    /// It draws symbols two cells wide.
    pub wide_glyphs: bool,
    /// The time until the response; `None`: no response.
    pub latency_ms: Option<u64>,
}

/// Queries the background (OSC 11) and the width of a symbol (prints it, and queries the cursor).
/// Every terminal answers the second query, which ends the wait. The symbol is in the first row,
/// and is erased.
pub fn probe_features(timeout: Duration) -> TerminalFeatures {
    let mut out = TerminalOutput;
    let started = Instant::now();
    if write!(out, "\x1b]11;?\x07\x1b[H◆\x1b[6n").and_then(|()| out.flush()).is_err() {
        return TerminalFeatures::default();
    }
    events::expect_response();

    let mut result = TerminalFeatures::default();
    while result.latency_ms.is_none()
        && let Some(left) = timeout.checked_sub(started.elapsed())
        && let Ok(events) = events::read(left)
    {
        for event in events {
            match event {
                TerminalEvent::Background { is_light } => result.is_light = Some(is_light),
                TerminalEvent::CursorColumn(column) => {
                    result.wide_glyphs = column >= 3;
                    result.latency_ms =
                        Some(u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX));
                }
                // The user has not seen the page yet.
                TerminalEvent::Key(_) | TerminalEvent::Mouse(_) | TerminalEvent::Paste(_) => {}
            }
        }
    }

    // The first frame would not erase the symbol, because it does not know about it.
    let _ = write!(out, "\x1b[H\x1b[2K").and_then(|()| out.flush());
    result
}

/// A signal for the console.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum UnixSignal {
    /// SIGTERM or SIGINT from outside: leave.
    Terminate,
    /// SIGHUP: the terminal is gone.
    HangUp,
    /// SIGCONT: the process continues after a stop; the terminal may be in any state.
    Continue,
    /// SIGWINCH: the terminal has a new size.
    Resize,
}

/// Starts a thread that forwards the signals of the process to the returned channel.
fn listen_for_signals() -> io::Result<Receiver<UnixSignal>> {
    use tokio::signal::unix::{SignalKind, signal};
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let (send, receive) = channel();

    let context = runtime.enter();
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut hang_up = signal(SignalKind::hangup())?;
    let mut resize = signal(SignalKind::window_change())?;
    // 18 is SIGCONT on Linux, 19 on macOS and the BSDs.
    let number = if cfg!(target_os = "linux") { 18 } else { 19 };
    let mut resume = signal(SignalKind::from_raw(number))?;
    drop(context);

    std::thread::Builder::new().name("console signals".into()).spawn(move || {
        runtime.block_on(async move {
            loop {
                let signal = tokio::select! {
                    _ = terminate.recv() => UnixSignal::Terminate,
                    _ = interrupt.recv() => UnixSignal::Terminate,
                    _ = hang_up.recv() => UnixSignal::HangUp,
                    _ = resume.recv() => UnixSignal::Continue,
                    _ = resize.recv() => UnixSignal::Resize,
                };
                if send.send(signal).is_err() {
                    return;
                }
                if matches!(signal, UnixSignal::Terminate | UnixSignal::HangUp) {
                    output::limit_writes();
                }
            }
        });
    })?;
    Ok(receive)
}

/// Stops this process and the others in its pipeline, as `Ctrl-Z` does. Returns after `fg`.
fn suspend_process() {
    restore();
    let mut out = TerminalOutput;
    let _ = writeln!(out, "The cluster is paused with the console. fg resumes both.")
        .and_then(|()| out.flush());
    let _ = rustix::process::kill_current_process_group(rustix::process::Signal::TSTP);
}
