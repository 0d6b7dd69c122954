//! Holds the connections of other programs until a cluster has its first users, topics and records.
//!
//! The cluster's own clients and the commands of `--init` use the same ports. So a connection is
//! recognised by the process that has its other end.
//!
//! Invariant: where the operating system does not show that process, no connection waits.

use crate::procfs::{self, canonical_address};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::spawn_blocking;

/// The pauses after which the other end of a connection is looked for again. A table of sockets
/// that changes while it is read can lack a row.
const RECHECK_DELAYS: [Duration; 3] =
    [Duration::from_millis(20), Duration::from_millis(200), Duration::from_secs(2)];

/// Decides whether a broker reads the requests of a new connection. It is open by default.
#[derive(Debug, Default)]
pub(crate) struct StartupGate {
    /// The processes whose connections pass: this one, and the one of [`StartupGate::admit`].
    /// `None`: all.
    admitted: watch::Sender<Option<[u32; 2]>>,
}

impl StartupGate {
    /// Admits only this process. The brokers' ports have to be bound.
    pub(crate) fn close(&self) {
        let own: Vec<u64> = procfs::sockets_of_process(std::process::id()).collect();
        // If the process cannot even find its own ports, it could not recognise its own clients
        // either.
        let can_identify_sockets =
            procfs::tcp_sockets().iter().any(|socket| own.contains(&socket.inode));
        if can_identify_sockets {
            self.admitted.send_replace(Some([std::process::id(); 2]));
        }
    }

    /// Admits a process beside this one, in place of the previous one.
    pub(crate) fn admit(&self, pid: u32) {
        self.admitted.send_modify(|admitted| {
            if let Some([_own, other]) = admitted {
                *other = pid;
            }
        });
    }

    pub(crate) fn open(&self) {
        self.admitted.send_replace(None);
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.admitted.borrow().is_some()
    }

    /// Returns when the connection may pass.
    pub(crate) async fn wait_admitted(&self, stream: &TcpStream) {
        if !self.is_closed() {
            return;
        }
        let (Ok(client), Ok(broker)) = (stream.peer_addr(), stream.local_addr()) else { return };

        // The table of sockets is expensive, so it is not read again for each admitted process.
        let has_admitted_owner = async {
            match find_client_socket(client, broker).await {
                Some(inode) => self.wait_for_owner(inode).await,
                None => std::future::pending().await,
            }
        };
        let is_open = async { drop(self.admitted.subscribe().wait_for(Option::is_none).await) };
        tokio::select! {
            () = has_admitted_owner => {}
            () = is_open => {}
        }
    }

    /// Returns when an admitted process has the socket with this inode, or the gate is open.
    async fn wait_for_owner(&self, inode: u64) {
        let mut changes = self.admitted.subscribe();
        loop {
            let Some(pids) = *changes.borrow_and_update() else { return };
            let has_socket = move || {
                pids.into_iter().flat_map(procfs::sockets_of_process).any(|own| own == inode)
            };
            if spawn_blocking(has_socket).await.unwrap_or(true) || changes.changed().await.is_err()
            {
                return;
            }
        }
    }
}

/// The inode of the client's end of a connection. `None` for a client on another machine, or in
/// another network namespace.
async fn find_client_socket(client: SocketAddr, broker: SocketAddr) -> Option<u64> {
    let ends = (canonical_address(client), canonical_address(broker));
    let find =
        move || procfs::tcp_sockets().into_iter().find(|one| (one.local, one.remote) == ends);

    let mut delays = RECHECK_DELAYS.into_iter();
    loop {
        if let Ok(Some(socket)) = spawn_blocking(find).await {
            return Some(socket.inode);
        }
        tokio::time::sleep(delays.next()?).await;
    }
}
