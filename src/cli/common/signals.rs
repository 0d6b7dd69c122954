//! The signals that end the process.
//!
//! Invariants: the first signal asks for a clean end, the second ends the process at once. With
//! `nohup` the process continues after its terminal has closed.
//!
//! Not here: the clean end itself.

use super::runtime::new_runtime;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};

/// Wrappers forward a signal that the terminal has already sent: a second one within this time is a
/// duplicate.
const DUPLICATE_WINDOW: Duration = Duration::from_millis(300);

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
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        // To listen for it would be to take it.
        let mut hangup = if ignores_hangup() { None } else { Some(signal(SignalKind::hangup())?) };
        drop(context);

        let shutdown = ShutdownSignal::default();
        let receiver = shutdown.clone();
        std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
            runtime.block_on(async {
                loop {
                    let of_terminal = async {
                        match &mut hangup {
                            Some(hangup) => hangup.recv().await,
                            None => std::future::pending().await,
                        }
                    };
                    receiver.on_signal(tokio::select! {
                        _ = terminate.recv() => SignalKind::terminate(),
                        _ = interrupt.recv() => SignalKind::interrupt(),
                        _ = of_terminal => SignalKind::hangup(),
                    });
                }
            });
        })?;
        Ok(shutdown)
    }

    fn lock_state(&self) -> MutexGuard<'_, SignalState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn on_signal(&self, kind: SignalKind) {
        let mut state = self.lock_state();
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
        self.lock_state().listener = Some(Box::new(listener));
    }

    /// The first signal, if there has been one.
    pub(crate) fn received(&self) -> Option<SignalKind> {
        self.lock_state().received
    }

    /// Sets whether the user has asked to end by other means, such as the key `q`. Then the next
    /// signal counts as the second.
    pub(crate) fn set_ending(&self, is_ending: bool) {
        let mut state = self.lock_state();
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
