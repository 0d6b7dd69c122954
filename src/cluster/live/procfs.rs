//! The TCP sockets of this machine and their processes, from Linux's `/proc`. On other systems
//! nothing is found.
//!
//! The crate `procfs` is for Linux only, and this module needs four files of `/proc`.

use std::fs;
use std::net::{IpAddr, SocketAddr};

/// `TCP_LISTEN` in the column `st`.
const LISTENING: &str = "0A";
/// The columns between `st` and `inode`: the queues, the timer, retransmissions, the user and the
/// timeout.
const COLUMNS_BEFORE_INODE: usize = 5;
/// The hexadecimal digits of a word of four bytes.
const WORD_DIGITS: usize = 8;

/// A row of `/proc/net/tcp`.
#[derive(Debug, PartialEq, Eq)]
pub struct ProcSocketEntry {
    pub local: SocketAddr,
    pub remote: SocketAddr,
    pub is_listening: bool,
    pub inode: u64,
}

/// All sockets of IPv4 and IPv6.
pub fn tcp_sockets() -> Vec<ProcSocketEntry> {
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"]
        .map(|path| fs::read_to_string(path).unwrap_or_default());
    tables.iter().flat_map(|table| table.lines().skip(1)).filter_map(parse_socket_line).collect()
}

/// Parses `sl local_address rem_address st queues tr when retrnsmt uid timeout inode …`.
fn parse_socket_line(line: &str) -> Option<ProcSocketEntry> {
    let mut fields = line.split_whitespace().skip(1);
    let local = parse_hex_address(fields.next()?)?;
    let remote = parse_hex_address(fields.next()?)?;
    let is_listening = fields.next()? == LISTENING;
    let inode = fields.nth(COLUMNS_BEFORE_INODE)?.parse().ok()?;
    Some(ProcSocketEntry { local, remote, is_listening, inode })
}

/// `0100007F:2384`: words of four bytes in the machine's order, and the port.
fn parse_hex_address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;

    let mut bytes = Vec::new();
    for digits in ip.as_bytes().chunks(WORD_DIGITS) {
        let word = u32::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()?;
        bytes.extend(word.to_ne_bytes());
    }
    let ip = match bytes.len() {
        4 => IpAddr::from(<[u8; 4]>::try_from(bytes).ok()?),
        16 => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?),
        _ => return None,
    };

    Some(canonical_address(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?)))
}

/// Turns an IPv4-mapped IPv6 address into the IPv4 address, so that both forms compare as equal.
pub(crate) fn canonical_address(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// The ids of all processes, the highest first.
pub fn process_ids() -> Vec<u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let mut pids: Vec<u32> =
        entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
    pids.sort_by(|one, other| other.cmp(one));
    pids
}

/// The inodes of the sockets that a process has open; none if it belongs to another user.
pub fn sockets_of_process(pid: u32) -> impl Iterator<Item = u64> {
    fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten().filter_map(|file| {
        let target = fs::read_link(file.path()).ok()?;
        target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
    })
}

/// The name of a process's program; empty if it has ended.
pub fn program_name(pid: u32) -> String {
    fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default().trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{Ipv4Addr, Ipv6Addr};

    #[test]
    fn a_line_of_the_table_is_read() {
        let line = "   3: 0100007F:C3F8 0100007F:2384 01 00000000:00000000 00:00000000 00000000  1000        0 48213 1 0000 20 4 30 10 -1";
        let local = SocketAddr::from((Ipv4Addr::LOCALHOST, 0xC3F8));
        let remote = SocketAddr::from((Ipv4Addr::LOCALHOST, 0x2384));
        assert_eq!(
            parse_socket_line(line),
            Some(ProcSocketEntry { local, remote, is_listening: false, inode: 48_213 })
        );
        assert!(
            parse_socket_line(&line.replace(" 01 ", " 0A "))
                .is_some_and(|socket| socket.is_listening)
        );
        let six = "00000000000000000000000001000000:2384";
        assert_eq!(parse_hex_address(six), Some(SocketAddr::from((Ipv6Addr::LOCALHOST, 0x2384))));
        assert_eq!(
            parse_hex_address("0000000000000000FFFF00000100007F:2384"),
            Some(remote),
            "IPv4 in IPv6"
        );
        assert_eq!(
            [parse_hex_address(""), parse_hex_address("x:1"), parse_hex_address("0100007F")],
            [None; 3]
        );
    }
}
