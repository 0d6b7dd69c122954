//! The signals that end the process.
//!
//! Invariants: the first signal stops the cluster cleanly, the second ends the process at once. With `nohup` the
//! process continues after its terminal has closed.
//!
//! Not here: the clean stop itself.

use super::new_runtime;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};

/// Wrappers forward a signal that the terminal has already sent: a second one within this time is a duplicate.
const DUPLICATE_WINDOW: Duration = Duration::from_millis(300);

/// Becomes true when the process is asked to end.
///
/// # Errors
/// If the operating system gives no thread or no signal handler.
pub(crate) fn register_shutdown_flag() -> io::Result<Arc<AtomicBool>> {
    let shutdown = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&shutdown);
    let runtime = new_runtime()?;
    let context = runtime.enter();
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    // To listen for it would be to take it.
    let mut hangup = if ignores_hangup() { None } else { Some(signal(SignalKind::hangup())?) };
    drop(context);
    std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
        runtime.block_on(async {
            let mut first = None;
            loop {
                let of_terminal = async {
                    match &mut hangup {
                        Some(hangup) => hangup.recv().await,
                        None => std::future::pending().await,
                    }
                };
                let kind = tokio::select! {
                    _ = terminate.recv() => SignalKind::terminate(),
                    _ = interrupt.recv() => SignalKind::interrupt(),
                    _ = of_terminal => SignalKind::hangup(),
                };
                let first = *first.get_or_insert_with(Instant::now);
                if flag.swap(true, Ordering::AcqRel) && first.elapsed() > DUPLICATE_WINDOW {
                    // The exit code that a shell returns for a signal.
                    std::process::exit(128 + kind.as_raw_value());
                }
            }
        });
    })?;
    Ok(shutdown)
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

/// The same from Linux's status of a process.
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
