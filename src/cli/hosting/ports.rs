//! Names the process that uses a port, and finds free ports.
//!
//! Invariants: only what the operating system shows this user is reported. An unknown process is no
//! error.
//!
//! Not here: what the user chooses then.

use kafkarium_live::bind_port;
use kafkarium_live::procfs;
use std::net::IpAddr;

/// The next range of `count` free ports after `first`: first and last. Another process can take one
/// at any time.
pub(crate) fn find_free_range(listen: IpAddr, first: u16, count: u8) -> Option<(u16, u16)> {
    let count = u16::from(count.max(1));
    // In steps of ten, so that 9092 becomes 9102, which is easy to remember.
    let mut begin = first;
    for _ in 0..200 {
        begin = begin.checked_add(count.max(10))?;
        let end = begin.checked_add(count - 1)?;
        if (begin..=end).all(|port| bind_port((listen, port).into()).is_ok()) {
            return Some((begin, end));
        }
    }
    None
}

/// The process that listens on a port, as far as this user can see it: `java (process 4121)`.
pub(crate) fn describe_listening_process(port: u16) -> Option<String> {
    let socket = procfs::tcp_sockets()
        .into_iter()
        .find(|socket| socket.is_listening && socket.local.port() == port)?;
    let is_owner = |pid: &u32| procfs::sockets_of_process(*pid).any(|inode| inode == socket.inode);
    let pid = procfs::process_ids().into_iter().rev().find(is_owner)?;
    Some(format!("{} (process {pid})", procfs::program_name(pid)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{Ipv4Addr, TcpListener};

    const LOCALHOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    #[test]
    fn a_free_range_is_found_beside_what_is_taken() {
        let taken = TcpListener::bind((LOCALHOST, 0)).expect("bound");
        let port = taken.local_addr().expect("an address").port();
        let (first, last) = find_free_range(LOCALHOST, port, 3).expect("some are free");
        assert!(last - first == 2 && first > port);
        assert_eq!(find_free_range(LOCALHOST, 65_530, 3), None, "ports end");
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn the_owner_of_a_port_is_named() {
        let taken = TcpListener::bind((LOCALHOST, 0)).expect("bound");
        let owner = describe_listening_process(taken.local_addr().expect("an address").port())
            .expect("this process can see itself");
        assert!(owner.ends_with(&format!("(process {})", std::process::id())), "{owner}");
    }
}
