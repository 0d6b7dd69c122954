//! A time limit for lookups whose result a command can do without.

use std::sync::mpsc;
use std::time::Duration;

/// The result of a lookup, if it comes in time. A late one continues on its own thread.
pub(crate) fn look_up_within<T: Send + 'static>(
    timeout: Duration,
    lookup: impl FnOnce() -> Option<T> + Send + 'static,
) -> Option<T> {
    let (sender, receiver) = mpsc::channel();
    std::thread::Builder::new().spawn(move || sender.send(lookup()).is_ok()).ok()?;
    receiver.recv_timeout(timeout).ok()?
}
