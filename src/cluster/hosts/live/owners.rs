//! Finds the process on this machine that a client's connection belongs to.
//!
//! Linux lists the sockets of connections (`/proc/net/tcp`) and of processes (`/proc/PID/fd`). On other systems, and
//! for processes of other users, the process is unknown.
//!
//! Invariants: the search runs once for all new connections, and uses a small part of the time at most. Earlier traffic
//! of a connection is assigned afterwards. Only the process id and the program's name are used, never its arguments.
//!
//! Not here: what follows from it (`pipelines`).

use crate::cluster::hosts::live::supervisor::Supervisor;
use crate::common::picture::observation::flows::Process;
use crate::common::picture::tally::Account;
use crate::protocol::ids::ConnectionId;
use crate::sorted::{LargeMap, SortedMap, SortedSet, Sorting};
use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The least time between two searches,
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// ... which is also at least this many times the duration of the last one.
const PART: u32 = 50;
/// The most letters of a name.
const NAME_MAX: usize = 64;

/// The two ends of a connection, the client's first.
pub type Ends = (SocketAddr, SocketAddr);

/// See the module.
#[derive(Debug, Default)]
pub struct Owners {
    known: LargeMap<ConnectionId, Option<Process>>,
    /// What connections did whose processes were not searched yet.
    waiting: Vec<Account>,
    next_look: Option<Instant>,
}

impl Owners {
    /// Takes in what connections did. Returns that of connections whose process is known, or cannot be found.
    fn sort_out(&mut self, accounts: Vec<Account>, ends: &SortedMap<ConnectionId, Ends>) -> Vec<Account> {
        self.waiting.extend(accounts);
        let is_new = self.waiting.iter().any(|account| !self.known.contains_key(&account.connection));
        let now = Instant::now();
        if is_new && self.next_look.is_none_or(|at| at <= now) {
            let wanted = self.waiting.iter().map(|account| account.connection);
            let wanted: SortedMap<ConnectionId, Option<Ends>> =
                wanted.filter(|id| !self.known.contains_key(id)).map(|id| (id, ends.get(&id).copied())).collect();
            self.known.retain(|id, _| ends.contains_key(id));
            let sockets = sockets_of(wanted.values().flatten());
            let mut processes = processes_with(sockets.values().copied().collect());
            for (id, ends) in wanted {
                let socket = ends.and_then(|ends| sockets.get(&ends).copied());
                self.known.insert(id, socket.and_then(|socket| processes.get_mut(&socket).cloned()));
            }
            self.next_look = Some(now + LOOK_EVERY.max(now.elapsed() * PART));
        }
        let (known, waiting) =
            std::mem::take(&mut self.waiting).into_iter().partition(|one| self.known.contains_key(&one.connection));
        self.waiting = waiting;
        known
    }

    /// The process of a connection, if it is known.
    pub fn process_of(&self, connection: ConnectionId) -> Option<Process> {
        self.known.get(&connection).cloned().flatten()
    }
}

impl Supervisor {
    /// What clients did since the last call, once their processes were searched.
    pub(super) fn client_accounts(&self, owners: &mut Owners) -> Vec<Account> {
        let slots = self.slots();
        let services: Vec<_> = slots.values().filter_map(|slot| Some((slot.service.clone()?, slot.address))).collect();
        drop(slots);
        let mut accounts = Vec::new();
        for (service, _) in &services {
            accounts.append(&mut service.take_accounts());
        }
        if accounts.is_empty() && owners.waiting.is_empty() {
            return accounts;
        }
        let mut ends = SortedMap::new();
        for (service, address) in &services {
            ends.extend(service.connections().iter().map(|(id, connection)| (*id, connection.ends(*address))));
        }
        owners.sort_out(accounts, &ends)
    }
}

impl Supervisor {
    /// How many other programs are connected to brokers: processes of this machine, and other machines.
    pub(super) fn count_outsiders(&self, owners: &Owners) -> usize {
        let slots = self.slots();
        let services: Vec<_> = slots.values().filter_map(|slot| Some((slot.service.clone()?, slot.address))).collect();
        drop(slots);
        let (mut processes, mut machines) = (SortedSet::new(), SortedSet::new());
        for (service, address) in &services {
            for (id, connection) in service.connections().iter() {
                let (client, broker) = connection.ends(*address);
                match owners.process_of(*id) {
                    Some(process) => _ = processes.insert(process.pid),
                    None if client.ip() != broker.ip() => _ = machines.insert(client.ip()),
                    None => {}
                }
            }
        }
        processes.iter().len() + machines.iter().len()
    }
}

/// The number of the client's socket of each connection that has both ends on this machine.
fn sockets_of<'a>(wanted: impl Iterator<Item = &'a Ends>) -> SortedMap<Ends, u64> {
    let wanted: SortedMap<Ends, ()> = wanted.map(|ends| (*ends, ())).collect();
    if wanted.is_empty() {
        return SortedMap::new();
    }
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(|path| fs::read_to_string(path).unwrap_or_default());
    let found = tables.iter().flat_map(|table| table.lines().skip(1)).filter_map(socket);
    found.filter(|(ends, _)| wanted.contains_key(ends)).collect()
}

/// A line of `/proc/net/tcp`: `sl local_address rem_address st queues tr when retrnsmt uid timeout inode …`.
fn socket(line: &str) -> Option<(Ends, u64)> {
    let mut fields = line.split_whitespace().skip(1);
    let ends = (address(fields.next()?)?, address(fields.next()?)?);
    Some((ends, fields.nth(6)?.parse().ok()?))
}

/// `0100007F:2384`: words of four bytes in the machine's order, and the port.
fn address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    let words = ip.as_bytes().chunks(8).map(|word| u32::from_str_radix(std::str::from_utf8(word).ok()?, 16).ok());
    let bytes: Vec<u8> = words.collect::<Option<Vec<u32>>>()?.into_iter().flat_map(u32::to_ne_bytes).collect();
    let ip = match bytes.len() {
        4 => IpAddr::from(<[u8; 4]>::try_from(bytes).ok()?),
        16 => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?),
        _ => return None,
    };
    Some(plain(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?)))
}

/// An address of IPv4 as one, however it is written.
pub fn plain(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// The processes that have these sockets open. The youngest are checked first, until all sockets are found.
fn processes_with(mut wanted: Vec<u64>) -> SortedMap<u64, Process> {
    let mut found = SortedMap::new();
    if wanted.is_empty() {
        return found;
    }
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let mut pids: Vec<u32> = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
    pids.order_by(|one, other| other.cmp(one));
    // The cluster's own clients are known by their names.
    for pid in pids.into_iter().filter(|pid| *pid != std::process::id()) {
        let files = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
        let sockets = files.filter_map(|file| {
            let target = fs::read_link(file.path()).ok()?;
            target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse::<u64>().ok()
        });
        let own: Vec<u64> = sockets.filter(|socket| wanted.contains(socket)).collect();
        if own.is_empty() {
            continue;
        }
        let process = Process { pid, name: Arc::from(name_of(pid)) };
        wanted.retain(|socket| !own.contains(socket));
        found.extend(own.into_iter().map(|socket| (socket, process.clone())));
        if wanted.is_empty() {
            break;
        }
    }
    found
}

/// What a process is called: its program, or what an interpreter runs.
fn name_of(pid: u32) -> String {
    let program = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default().trim().to_owned();
    let arguments = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let arguments: Vec<String> =
        arguments.split(|byte| *byte == 0).skip(1).map(|one| String::from_utf8_lossy(one).into_owned()).collect();
    let name = program_run_by(&program, &arguments).unwrap_or(program);
    name.chars().filter(|sign| !sign.is_control()).take(NAME_MAX).collect()
}

/// Options of interpreters whose value is a word of its own.
const WITH_VALUE: [&str; 14] = [
    "-cp",
    "-classpath",
    "--class-path",
    "-p",
    "--module-path",
    "--add-opens",
    "--add-exports",
    "--add-modules",
    "--add-reads",
    "-X",
    "-W",
    "-r",
    "--require",
    "--import",
];

/// The program that an interpreter runs, if it looks like the name of one. Other arguments may be secrets.
fn program_run_by(interpreter: &str, arguments: &[String]) -> Option<String> {
    let is_java = interpreter == "java";
    let endings: &[&str] = match interpreter {
        "java" => &[".jar"],
        name if name.starts_with("python") => &[".py"],
        "node" | "deno" | "bun" | "MainThread" => &[".js", ".mjs", ".cjs", ".ts"],
        "ruby" => &[".rb"],
        _ => return None,
    };
    let mut rest = arguments.iter();
    let named = loop {
        let word = rest.next()?;
        match word.as_str() {
            "-jar" | "-m" | "--module" => break rest.next()?,
            option if WITH_VALUE.contains(&option) => _ = rest.next()?,
            option if option.starts_with('-') => {}
            _ => break word,
        }
    };
    let file = Path::new(named).file_name()?.to_str()?;
    let is_name =
        |text: &str| !text.is_empty() && text.chars().all(|sign| sign.is_alphanumeric() || "._-$".contains(sign));
    let is_file = endings.iter().any(|ending| file.ends_with(ending));
    let is_module = !is_file && named.contains('.') && is_name(named) && (is_java || interpreter.starts_with("python"));
    match (is_file && is_name(file), is_module) {
        (true, _) => Some(file.to_owned()),
        // org.apache.kafka.connect.cli.ConnectDistributed
        (_, true) if is_java => {
            named.rsplit('.').next().filter(|class| class.starts_with(char::is_uppercase)).map(str::to_owned)
        }
        (_, true) => Some(named.clone()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{Ipv4Addr, Ipv6Addr, TcpListener, TcpStream};

    #[test]
    fn a_line_of_the_table_is_read() {
        let line = "   3: 0100007F:C3F8 0100007F:2384 01 00000000:00000000 00:00000000 00000000  1000        0 48213 1 0000 20 4 30 10 -1";
        let local = SocketAddr::from((Ipv4Addr::LOCALHOST, 0xC3F8));
        let remote = SocketAddr::from((Ipv4Addr::LOCALHOST, 0x2384));
        assert_eq!(socket(line), Some(((local, remote), 48_213)));
        let six = "00000000000000000000000001000000:2384";
        assert_eq!(address(six), Some(SocketAddr::from((Ipv6Addr::LOCALHOST, 0x2384))));
        assert_eq!(address("0000000000000000FFFF00000100007F:2384"), Some(remote), "IPv4 in IPv6");
        assert_eq!([address(""), address("x:1"), address("0100007F")], [None; 3]);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn the_socket_of_a_connection_is_found() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
        let client = TcpStream::connect(listener.local_addr().expect("an address")).expect("a connection");
        let ends = (client.local_addr().expect("an address"), client.peer_addr().expect("an address"));
        let other = (ends.0, SocketAddr::from((Ipv4Addr::LOCALHOST, 1)));
        let found = sockets_of([ends, other].iter());
        assert_eq!(found.keys().collect::<Vec<_>>(), [&ends]);
    }

    #[test]
    fn an_interpreter_is_called_by_what_it_runs_and_nothing_else_is_told() {
        let run = |line: &str| {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            program_run_by(&words[0], &words[1..])
        };
        for (line, name) in [
            (
                "java -Xmx1g -cp /a:/b org.apache.kafka.connect.cli.ConnectDistributed /x.properties",
                Some("ConnectDistributed"),
            ),
            ("java --add-opens java.base/java.lang=ALL -jar /opt/shop.jar secret", Some("shop.jar")),
            ("python3 -u /srv/billing.py --password hunter2", Some("billing.py")),
            ("python3 -m shop.billing", Some("shop.billing")),
            ("python3 -c print(1)", None),
            ("node --require ./x.js hunter2", None),
            ("node index.js", Some("index.js")),
            ("billing --password hunter2", None),
            ("java hunter2", None),
            ("java -cp", None),
        ] {
            assert_eq!(run(line).as_deref(), name, "{line}");
        }
    }
}
