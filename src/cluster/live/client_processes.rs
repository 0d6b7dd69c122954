//! Finds the process on this machine that a client's connection belongs to.
//!
//! Linux lists the sockets of connections (`/proc/net/tcp`) and of processes (`/proc/PID/fd`). On
//! other systems, and for processes of other users, the process is unknown.
//!
//! Invariants: the search runs once for all new connections, and uses a small part of the time at
//! most. Traffic counts at once, and gets its process afterwards. Only the process id and
//! the program's name are used, never its arguments.
//!
//! Not here: what follows from it (`pipelines`).

use crate::procfs;
use kafkarium_observer::client_counters::ConnectionTrafficReport;
use kafkarium_observer::observation::client_traffic::LocalProcess;
use kafkarium_protocol::ids::ConnectionId;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The minimum time between two scans.
const SCAN_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a scan is at least this multiple of its duration.
const SCAN_BACKOFF_FACTOR: u32 = 50;
/// The most letters of a name.
const NAME_MAX: usize = 64;

/// The two ends of a connection, the client's first.
pub(crate) type ConnectionAddrs = (SocketAddr, SocketAddr);

/// Maps client connections to the local processes that opened them.
#[derive(Debug, Default)]
pub(crate) struct ClientProcessResolver {
    known: BTreeMap<ConnectionId, Option<LocalProcess>>,
    /// What connections did whose processes were not searched yet.
    waiting: Vec<ConnectionTrafficReport>,
    next_scan: Option<Instant>,
}

/// The reports of connections that the observer has to apply.
#[derive(Debug, Default)]
pub(crate) struct ClientActivity {
    /// What clients did since the last call.
    pub new: Vec<ConnectionTrafficReport>,
    /// Reports that were counted before the search for their process, which has now run.
    pub resolved: Vec<ConnectionTrafficReport>,
}

impl ClientProcessResolver {
    /// Searches the processes of new connections, if a search is due.
    pub(crate) fn resolve_reports(
        &mut self,
        mut new: Vec<ConnectionTrafficReport>,
        addrs: &BTreeMap<ConnectionId, ConnectionAddrs>,
    ) -> ClientActivity {
        let mut unresolved: BTreeSet<ConnectionId> =
            self.waiting.iter().chain(&new).map(|report| report.connection).collect();
        unresolved.retain(|id| !self.known.contains_key(id));

        let now = Instant::now();
        if !unresolved.is_empty() && self.next_scan.is_none_or(|at| at <= now) {
            // A closed connection is forgotten after its last report.
            let is_reported = |id: &ConnectionId| new.iter().any(|report| report.connection == *id);
            self.known.retain(|id, _| addrs.contains_key(id) || is_reported(id));
            self.scan_processes(&unresolved, addrs);
            self.next_scan = Some(now + SCAN_INTERVAL.max(now.elapsed() * SCAN_BACKOFF_FACTOR));
            return ClientActivity { new, resolved: std::mem::take(&mut self.waiting) };
        }

        for report in new.iter_mut().filter(|report| unresolved.contains(&report.connection)) {
            self.waiting.push(report.clone());
            report.awaits_process = true;
            // These wait, because only the process shows which group a fetch belongs to.
            report.first_fetches.clear();
        }
        ClientActivity { new, resolved: Vec::new() }
    }

    /// Searches the processes of some connections. `addrs` has all open connections.
    fn scan_processes(
        &mut self,
        unresolved: &BTreeSet<ConnectionId>,
        addrs: &BTreeMap<ConnectionId, ConnectionAddrs>,
    ) {
        let inodes = socket_inodes(unresolved.iter().filter_map(|id| addrs.get(id)));
        let owners = find_socket_owners(inodes.values().copied().collect());
        for id in unresolved {
            let inode = addrs.get(id).and_then(|addrs| inodes.get(addrs));
            self.known.insert(*id, inode.and_then(|inode| owners.get(inode).cloned()));
        }
    }

    /// Whether reports wait for the next search.
    pub(crate) fn has_pending_reports(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// The process of a connection, if it is known.
    pub(crate) fn process_of(&self, connection: ConnectionId) -> Option<LocalProcess> {
        self.known.get(&connection).cloned().flatten()
    }
}

/// The inode of the client's socket of each connection that has both ends on this machine.
fn socket_inodes<'a>(
    unresolved: impl Iterator<Item = &'a ConnectionAddrs>,
) -> BTreeMap<ConnectionAddrs, u64> {
    let unresolved: BTreeSet<ConnectionAddrs> = unresolved.copied().collect();
    if unresolved.is_empty() {
        return BTreeMap::new();
    }

    let found = procfs::tcp_sockets()
        .into_iter()
        .map(|socket| ((socket.local, socket.remote), socket.inode));
    found.filter(|(addrs, _)| unresolved.contains(addrs)).collect()
}

/// The processes that have these sockets open. The youngest are checked first, until all sockets
/// are found.
fn find_socket_owners(mut unresolved: Vec<u64>) -> BTreeMap<u64, LocalProcess> {
    // The cluster's own clients are known by their names, and a closed socket has the inode 0.
    let of_this_process = BTreeSet::from_iter(procfs::sockets_of_process(std::process::id()));
    unresolved.retain(|socket| *socket != 0 && !of_this_process.contains(socket));

    let mut found = BTreeMap::new();
    if unresolved.is_empty() {
        return found;
    }

    for pid in procfs::process_ids().into_iter().filter(|pid| *pid != std::process::id()) {
        let own: Vec<u64> =
            procfs::sockets_of_process(pid).filter(|socket| unresolved.contains(socket)).collect();
        if own.is_empty() {
            continue;
        }

        let process = LocalProcess { pid, name: Arc::from(process_name(pid)) };
        unresolved.retain(|socket| !own.contains(socket));
        found.extend(own.into_iter().map(|socket| (socket, process.clone())));
        if unresolved.is_empty() {
            break;
        }
    }
    found
}

/// What a process is called: its program, or what an interpreter runs.
fn process_name(pid: u32) -> String {
    let program = procfs::program_name(pid);
    let arguments = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let arguments = arguments.split(|byte| *byte == 0).skip(1);
    let arguments: Vec<String> =
        arguments.map(|argument| String::from_utf8_lossy(argument).into_owned()).collect();

    let name = interpreted_program(&program, &arguments).unwrap_or(program);
    name.chars().filter(|ch| !ch.is_control()).take(NAME_MAX).collect()
}

/// Options of interpreters whose value is a word of its own.
const OPTIONS_WITH_VALUE: [&str; 14] = [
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

/// The program that an interpreter runs, if it looks like the name of one. Other arguments may be
/// secrets.
fn interpreted_program(interpreter: &str, arguments: &[String]) -> Option<String> {
    let endings: &[&str] = match interpreter {
        "java" => &[".jar"],
        name if name.starts_with("python") => &[".py"],
        "node" | "deno" | "bun" | "MainThread" => &[".js", ".mjs", ".cjs", ".ts"],
        "ruby" => &[".rb"],
        _ => return None,
    };
    let target = interpreter_target(arguments)?;
    let is_name = |text: &str| {
        !text.is_empty() && text.chars().all(|ch| ch.is_alphanumeric() || "._-$".contains(ch))
    };

    let file = Path::new(target).file_name()?.to_str()?;
    if endings.iter().any(|ending| file.ends_with(ending)) {
        return is_name(file).then(|| file.to_owned());
    }

    let is_qualified_name = target.contains('.') && is_name(target);
    if !is_qualified_name {
        return None;
    }
    if interpreter == "java" {
        // The class of org.apache.kafka.connect.cli.ConnectDistributed, without its package.
        return target
            .rsplit('.')
            .next()
            .filter(|class| class.starts_with(char::is_uppercase))
            .map(str::to_owned);
    }
    interpreter.starts_with("python").then(|| target.to_owned())
}

/// The argument that names the file, module or class that an interpreter runs.
fn interpreter_target(arguments: &[String]) -> Option<&str> {
    let mut rest = arguments.iter().map(String::as_str);
    loop {
        match rest.next()? {
            "-jar" | "-m" | "--module" => return rest.next(),
            option if OPTIONS_WITH_VALUE.contains(&option) => {
                rest.next()?;
            }
            option if option.starts_with('-') => {}
            target => return Some(target),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{Ipv4Addr, TcpListener, TcpStream};

    #[test]
    #[cfg(target_os = "linux")]
    fn the_socket_of_a_connection_is_found() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
        let client =
            TcpStream::connect(listener.local_addr().expect("an address")).expect("a connection");
        let addrs =
            (client.local_addr().expect("an address"), client.peer_addr().expect("an address"));
        let other = (addrs.0, SocketAddr::from((Ipv4Addr::LOCALHOST, 1)));
        let found = socket_inodes([addrs, other].iter());
        assert_eq!(found.keys().collect::<Vec<_>>(), [&addrs]);
    }

    #[test]
    fn a_report_is_counted_before_the_search_for_its_process() {
        let report = ConnectionTrafficReport::new(ConnectionId(1), Arc::default());
        let reports = vec![ConnectionTrafficReport { throttle_ms: 5, ..report }];
        let next_scan = Some(Instant::now() + Duration::from_hours(1));
        let mut resolver = ClientProcessResolver { next_scan, ..ClientProcessResolver::default() };

        let before = resolver.resolve_reports(reports.clone(), &BTreeMap::new());
        let waiting = ConnectionTrafficReport { awaits_process: true, ..reports[0].clone() };
        assert_eq!((before.new, before.resolved.len()), (vec![waiting], 0));

        resolver.next_scan = None;
        let after = resolver.resolve_reports(Vec::new(), &BTreeMap::new());
        assert_eq!((after.new.len(), after.resolved), (0, reports));
        assert!(!resolver.has_pending_reports());
    }

    #[test]
    fn an_interpreter_is_named_after_its_script_and_no_argument_leaks() {
        let run = |line: &str| {
            let args: Vec<String> = line.split(' ').map(str::to_owned).collect();
            interpreted_program(&args[0], &args[1..])
        };
        for (line, name) in [
            (
                "java -Xmx1g -cp /a:/b org.apache.kafka.connect.cli.ConnectDistributed /x.properties",
                Some("ConnectDistributed"),
            ),
            (
                "java --add-opens java.base/java.lang=ALL -jar /opt/shop.jar secret",
                Some("shop.jar"),
            ),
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
