//! The signals that end the process.
//!
//! Invariants: the first signal asks for a clean end, the second ends the process at once. With
//! `nohup` the process continues after its terminal has closed.
//!
//! Not here: the clean end itself.

use super::output;
use super::runtime::new_runtime;
use parking_lot::Mutex;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Wrappers forward a signal that the terminal has already sent: a second one within this time is a
/// duplicate.
const DUPLICATE_WINDOW: Duration = Duration::from_millis(300);

/// How long a write may stay blocked after SIGTERM.
const BLOCKED_OUTPUT_TIMEOUT: Duration = Duration::from_secs(5);

/// SIGINT, SIGTERM and SIGHUP, for a command that awaits them on its own runtime.
pub(crate) struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hangup: Option<Signal>,
    /// Whether the command has taken one.
    is_noticed: Arc<AtomicBool>,
}

impl Signals {
    /// Starts to listen, inside a runtime.
    ///
    /// # Errors
    /// If the operating system gives no signal handler.
    pub(crate) fn listen() -> io::Result<Signals> {
        Ok(Signals {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            // To listen for it would be to take it.
            hangup: if ignores_hangup() { None } else { Some(signal(SignalKind::hangup())?) },
            is_noticed: Arc::default(),
        })
    }

    /// Waits for the next signal. The future is cancel-safe.
    pub(crate) async fn next(&mut self) -> SignalKind {
        let of_terminal = async {
            match &mut self.hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        let kind = tokio::select! {
            _ = self.terminate.recv() => SignalKind::terminate(),
            _ = self.interrupt.recv() => SignalKind::interrupt(),
            _ = of_terminal => SignalKind::hangup(),
        };
        self.is_noticed.store(true, Ordering::Relaxed);
        kind
    }

    /// Lets SIGTERM end the process even while the command waits for a full pipe, and so does not
    /// get to [`Signals::next`].
    ///
    /// # Errors
    /// If the operating system gives no thread or no signal handler.
    pub(crate) fn exit_if_blocked(&self) -> io::Result<()> {
        let is_noticed = Arc::clone(&self.is_noticed);
        let runtime = new_runtime()?;
        let context = runtime.enter();
        let mut terminate = signal(SignalKind::terminate())?;
        drop(context);

        let watch = move || {
            runtime.block_on(terminate.recv());
            std::thread::sleep(BLOCKED_OUTPUT_TIMEOUT);
            if !is_noticed.load(Ordering::Relaxed) {
                // Standard error may be the same pipe, so there is no message.
                exit_as_if_killed(SignalKind::terminate());
            }
        };
        std::thread::Builder::new().name("signals".to_owned()).spawn(watch).map(drop)
    }
}

/// For a command with nothing to clean up: a signal ends the process at once, after a message
/// about how far it has got.
pub(crate) struct InterruptNotice(Arc<Mutex<String>>);

impl InterruptNotice {
    /// Starts to listen. `state` is the clause that the message has.
    ///
    /// # Errors
    /// If the operating system gives no thread or no signal handler.
    pub(crate) fn register(state: String) -> io::Result<InterruptNotice> {
        let runtime = new_runtime()?;
        let context = runtime.enter();
        let mut signals = Signals::listen()?;
        drop(context);

        let state = Arc::new(Mutex::new(state));
        let notice = InterruptNotice(Arc::clone(&state));
        std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
            let kind = runtime.block_on(signals.next());
            let state = state.lock();
            output::print_notice(&format!("kafkarium: interrupted: {state}"));
            // A shell ends its loop only if the signal itself has ended the command.
            let _ = signal_hook::low_level::emulate_default_handler(kind.as_raw_value());
            exit_as_if_killed(kind);
        })?;
        Ok(notice)
    }

    /// Replaces the clause.
    pub(crate) fn update(&self, state: String) {
        *self.0.lock() = state;
    }
}

/// How urgently the process is asked to end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Urgency {
    /// It may clean up first.
    Clean,
    /// It exits as soon as the listener returns.
    AtOnce,
}

#[derive(Default)]
struct SignalState {
    /// The first signal.
    received: Option<SignalKind>,
    /// Since when the process has been ending, after a signal or by the user's key.
    ending_since: Option<Instant>,
    listener: Option<Box<dyn Fn(Urgency) + Send>>,
}

/// Listens for SIGINT, SIGTERM and SIGHUP for as long as the process runs.
#[derive(Clone, Default)]
pub(crate) struct ShutdownSignal {
    /// Becomes true with the first signal.
    pub(crate) flag: Arc<AtomicBool>,
    state: Arc<Mutex<SignalState>>,
}

/// Becomes true when the process is asked to end.
///
/// # Errors
/// If the operating system gives no thread or no signal handler.
pub(crate) fn register_shutdown_flag() -> io::Result<Arc<AtomicBool>> {
    ShutdownSignal::register().map(|signal| signal.flag)
}

impl ShutdownSignal {
    /// Starts to listen.
    ///
    /// # Errors
    /// If the operating system gives no thread or no signal handler.
    pub(crate) fn register() -> io::Result<ShutdownSignal> {
        let runtime = new_runtime()?;
        let context = runtime.enter();
        let mut signals = Signals::listen()?;
        drop(context);

        let shutdown = ShutdownSignal::default();
        let receiver = shutdown.clone();
        std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
            runtime.block_on(async {
                loop {
                    receiver.on_signal(signals.next().await);
                }
            });
        })?;
        Ok(shutdown)
    }

    fn on_signal(&self, kind: SignalKind) {
        let mut state = self.state.lock();
        state.received.get_or_insert(kind);
        self.flag.store(true, Ordering::Release);

        // A terminal that closes is no request to hurry.
        let is_repeated =
            state.ending_since.get_or_insert_with(Instant::now).elapsed() > DUPLICATE_WINDOW;
        let urgency = if is_repeated && kind != SignalKind::hangup() {
            Urgency::AtOnce
        } else {
            Urgency::Clean
        };
        if let Some(listener) = &state.listener {
            listener(urgency);
        }
        if urgency == Urgency::AtOnce {
            exit_as_if_killed(kind);
        }
    }

    /// Sets the function that is called for each signal, on the thread that receives them.
    pub(crate) fn set_listener(&self, listener: impl Fn(Urgency) + Send + 'static) {
        self.state.lock().listener = Some(Box::new(listener));
    }

    /// The first signal, if there has been one.
    pub(crate) fn received(&self) -> Option<SignalKind> {
        self.state.lock().received
    }

    /// Sets whether the user has asked to end by other means, such as the key `q`. Then the next
    /// signal counts as the second.
    pub(crate) fn set_ending(&self, is_ending: bool) {
        let mut state = self.state.lock();
        if state.received.is_none() {
            state.ending_since = is_ending.then(|| state.ending_since.unwrap_or_else(Instant::now));
        }
    }
}

/// Ends the process with the exit code that a shell returns for a signal.
pub(crate) fn exit_as_if_killed(kind: SignalKind) -> ! {
    std::process::exit(128 + kind.as_raw_value())
}

/// Whether the process was started with SIGHUP ignored, as by `nohup`.
fn ignores_hangup() -> bool {
    match std::fs::read_to_string("/proc/self/status") {
        Ok(status) => proc_status_ignores_hangup(&status),
        // Without that information: `nohup` redirects the output from the terminal.
        Err(_) => {
            use std::io::IsTerminal;
            !io::stdout().is_terminal() && !io::stderr().is_terminal()
        }
    }
}

/// Whether the text of Linux's `/proc/PID/status` says that SIGHUP is ignored.
fn proc_status_ignores_hangup(status: &str) -> bool {
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let signals = ignored.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0);
    signals & (1 << (SignalKind::hangup().as_raw_value() - 1)) != 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nohup_is_detected() {
        assert!(proc_status_ignores_hangup("Name:\tkafkarium\nSigIgn:\t0000000000001001\n"));
        assert!(!proc_status_ignores_hangup("Name:\tkafkarium\nSigIgn:\t0000000000001000\n"));
    }
}
