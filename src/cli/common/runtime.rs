//! The asynchronous runtime of a command.

use std::io;
use tokio::runtime::Runtime;

/// A runtime on the calling thread, for the clients of a command.
pub(crate) fn new_runtime() -> io::Result<Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}
