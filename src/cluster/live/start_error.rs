//! Why a live cluster does not start.

use crate::roster::ClusterManifestError;
use kafkarium_config::data_dir::DataDirError;
use kafkarium_protocol::ids::BrokerId;
use std::io;
use std::net::SocketAddr;

/// Why a cluster cannot be started, or a broker added.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the fields are named for what they hold")]
pub enum ClusterStartError {
    /// A port is taken.
    #[error("port {} of broker {broker} is in use; the next {} free ports begin at {free}", address.port(), port_count)]
    PortInUse { broker: BrokerId, address: SocketAddr, port_count: usize, free: u16 },
    /// A port cannot be bound for another reason.
    #[error("cannot listen on {address}: {error}")]
    Listen { address: SocketAddr, error: io::Error },
    /// A setting is not allowed.
    #[error("--set {name}: {reason}")]
    Setting { name: String, reason: String },
    /// Settings contradict each other.
    #[error("--set: {0}")]
    Settings(String),
    /// The start would open a data folder that has had `--secure` to the network.
    #[error("{0}")]
    Unsecured(String),
    /// The manifest of the data folder cannot be used.
    #[error(transparent)]
    Manifest(#[from] ClusterManifestError),
    /// The data folder cannot be marked.
    #[error(transparent)]
    Folder(#[from] DataDirError),
    /// Keys or passwords cannot be read or written.
    #[error("security: {0}")]
    Security(io::Error),
    /// The operating system gives no thread.
    #[error("cannot start: {0}")]
    Thread(#[from] io::Error),
}
