//! What the commands that start a cluster share: its options, its servers, `--init` and the ready
//! file.

pub(crate) mod host;
pub(crate) mod hosted;
pub(crate) mod http;
pub(crate) mod init_file;
pub(crate) mod init_progress;
pub(crate) mod ports;
pub(crate) mod ready_file;
