//! The limit for connections, from the process's limit for open files. A store that cannot open its
//! next file fails, so clients must not use the last ones.
//!
//! Not here: open connections (`connection.rs`).

use parking_lot::Mutex;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// This many files are reserved for stores, ports and the program itself, or half of the limit if
/// that is less.
const RESERVED_FILES: u64 = 256;
/// What macOS allows if it reports no limit (`OPEN_MAX`).
const OPEN_MAX: u64 = 10_240;
/// Secured listeners leave this many connections to the plain one, or an eighth of all if that is
/// less.
const RESERVED_FOR_PLAINTEXT: usize = 64;
/// The minimum time between two warnings about refused connections.
const WARNING_INTERVAL: Duration = Duration::from_mins(1);

/// The connections that all brokers of a cluster may have open.
pub(crate) struct ClusterConnectionLimit {
    permits: Arc<Semaphore>,
    /// Clients without credentials cannot use these up, so the console and `ctl` can still connect.
    reserved: usize,
    last_warning: Mutex<Option<Instant>>,
}

impl ClusterConnectionLimit {
    /// A limit of `count` connections.
    pub(crate) fn new(count: usize) -> ClusterConnectionLimit {
        let reserved = RESERVED_FOR_PLAINTEXT.min(count / 8);
        ClusterConnectionLimit {
            permits: Arc::new(Semaphore::new(count)),
            reserved,
            last_warning: Mutex::default(),
        }
    }

    /// A permit for a client's connection, held until it closes; `None` if there are too many.
    pub(crate) fn try_acquire(&self, is_secured: bool) -> Option<OwnedSemaphorePermit> {
        let permit = Arc::clone(&self.permits).try_acquire_owned().ok()?;
        (!is_secured || self.permits.available_permits() >= self.reserved).then_some(permit)
    }

    /// Reserves up to `max` connections for others than clients, and a quarter of what is left at
    /// most. Returns how many.
    pub(crate) fn reserve_for_api(&self, max: usize) -> usize {
        self.permits.forget_permits(max.min(self.permits.available_permits() / 4))
    }

    /// The warning about a refused connection; `None` if there was one recently.
    pub(crate) fn take_rejection_warning(&self) -> Option<String> {
        let mut last = self.last_warning.lock();
        if last.is_some_and(|last| last.elapsed() < WARNING_INTERVAL) {
            return None;
        }
        *last = Some(Instant::now());

        let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        Some(format!(
            "connections are refused: the limit of {files} open files allows no more; raise it \
             with ulimit -n"
        ))
    }
}

/// Raises the process's limit for open files as far as possible, as the JVM does. Returns how many
/// of them may be connections.
pub(crate) fn raise_fd_limit() -> usize {
    let limit = getrlimit(Resource::Nofile);
    // macOS refuses a limit above `OPEN_MAX` even if it reports none, so that is the second
    // attempt.
    let capped = limit.maximum.map_or(OPEN_MAX, |maximum| maximum.min(OPEN_MAX));
    for current in [limit.maximum, Some(capped)] {
        if setrlimit(Resource::Nofile, Rlimit { current, ..limit }).is_ok() {
            break;
        }
    }

    getrlimit(Resource::Nofile).current.map_or(Semaphore::MAX_PERMITS, max_connections_for_fd_limit)
}

fn max_connections_for_fd_limit(files: u64) -> usize {
    let left = files - (files / 2).min(RESERVED_FILES);
    usize::try_from(left).unwrap_or(usize::MAX).min(Semaphore::MAX_PERMITS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn some_file_descriptors_are_always_reserved() {
        assert_eq!(
            [10, 256, 1_024, u64::MAX].map(max_connections_for_fd_limit),
            [5, 128, 768, Semaphore::MAX_PERMITS]
        );
        assert!(raise_fd_limit() > 0);
    }

    #[test]
    fn secured_listeners_leave_connections_to_the_plain_one() {
        let limit = ClusterConnectionLimit::new(80);
        let acquire_all =
            |is_secured| std::iter::from_fn(|| limit.try_acquire(is_secured)).collect::<Vec<_>>();
        let secured = acquire_all(true);
        let plain = acquire_all(false);
        assert_eq!((secured.len(), plain.len()), (70, 10));
        assert!(
            limit.take_rejection_warning().is_some() && limit.take_rejection_warning().is_none()
        );
    }
}
