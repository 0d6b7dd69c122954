//! A change reaches only the cluster that was meant: not a bystander on a port that it reports, and
//! not the next cluster behind a tunnel.

use super::habits::{DEFAULT_PORT, reserve_default_port};
use crate::support::attached::{attach_to, run_line};
use crate::support::child_process::{ChildProcess, join_in_time};
use crate::support::cli::home;
use crate::support::runner::{Ended, RunToEnd};
use crate::support::terminal::PtyTerminal;
use crate::support::{ServerProcess, assert_contains, eventually, free_ports, kafkarium_command};
use kafkarium_attached::{AttachedBackend, ChangePermission};
use kafkarium_command::{CommandRoute, command_docs, parse_line, split_words};
use kafkarium_protocol::api::ApiKey;
use kafkarium_view::cluster_api::ClusterApi;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// The verbs that only a shell has, or that run in its process.
const SHELL_LINES: [&str; 9] = [
    "produce orders",
    "produce orders --file -",
    "produce orders --value x --acks 0",
    "consume orders --group readers --max 1",
    "sql \"insert into orders (value) values ('x')\"",
    "resend orders",
    "group reset billing --from-file - --execute",
    "users add ann",
    "attach --operate --plain",
];

/// Forwards a port to a broker, and notes which requests that broker gets.
struct Tunnel {
    address: String,
    target: Arc<Mutex<TunnelTarget>>,
    acceptor: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct TunnelTarget {
    /// `None` closes the tunnel.
    port: Option<u16>,
    clients: Vec<TcpStream>,
    api_keys: Arc<Mutex<BTreeSet<i16>>>,
}

impl Tunnel {
    /// Opens a tunnel to a new cluster.
    fn open(port: u16) -> (Tunnel, ServerProcess) {
        let address = format!("127.0.0.1:{port}");
        let mut tunnel = Tunnel { address, target: Arc::default(), acceptor: None };
        let cluster = tunnel.point_at_new_cluster();

        let listener = eventually("the port is free", || TcpListener::bind(&tunnel.address).ok());
        let target = Arc::clone(&tunnel.target);
        tunnel.acceptor = Some(thread::spawn(move || accept_clients(&listener, &target)));
        (tunnel, cluster)
    }

    /// Starts a cluster that has `orders` and advertises the tunnel, and ends all connections.
    fn point_at_new_cluster(&self) -> ServerProcess {
        let port = free_ports(2);
        let direct = format!("PLAINTEXT://127.0.0.1:{port}");
        let flags = [
            &format!("--set=listeners={direct},TUNNEL://127.0.0.1:{}", port + 1),
            &format!("--set=advertised.listeners={direct},TUNNEL://{}", self.address),
            "--set=listener.security.protocol.map=PLAINTEXT:PLAINTEXT,TUNNEL:PLAINTEXT",
        ];
        let cluster = ServerProcess::start_with(port, 1, &flags, |_| ());
        cluster.ctl("topic create orders --partitions 1");
        self.point_at(Some(port + 1));
        cluster
    }

    fn point_at(&self, port: Option<u16>) {
        let mut target = self.target.lock();
        for client in &target.clients {
            let _ = client.shutdown(Shutdown::Both);
        }
        *target = TunnelTarget { port, ..TunnelTarget::default() };
    }

    /// The requests that the present cluster has got, apart from those that can only read.
    fn changes(&self) -> Vec<&'static str> {
        let target = self.target.lock();
        let keys = target.api_keys.lock();
        let received = ApiKey::ALL.iter().filter(|api| keys.contains(&api.key()));
        let reads = ["ApiVersions", "Metadata", "Fetch", "List", "Describe", "OffsetF"];
        let names = received.map(|api| api.name());
        names.filter(|name| !reads.iter().any(|read| name.starts_with(read))).collect()
    }
}

impl Drop for Tunnel {
    fn drop(&mut self) {
        self.point_at(None);
        // This wakes the acceptor, which frees the port for the next test.
        if let Some(acceptor) = self.acceptor.take() {
            let _ = TcpStream::connect(&self.address);
            join_in_time(acceptor);
        }
    }
}

fn accept_clients(listener: &TcpListener, target: &Mutex<TunnelTarget>) {
    for client in listener.incoming().flatten() {
        let mut target = target.lock();
        let Some(port) = target.port else { return };
        let Ok(broker) = TcpStream::connect(("127.0.0.1", port)) else { continue };

        let clone = |stream: &TcpStream| stream.try_clone().expect("a socket");
        target.clients.retain(|client| client.peer_addr().is_ok());
        target.clients.push(clone(&client));
        let mut responses = (clone(&broker), clone(&client));
        thread::spawn(move || io::copy(&mut responses.0, &mut responses.1));

        let api_keys = Arc::clone(&target.api_keys);
        thread::spawn(move || {
            while forward_request(&client, &broker, &api_keys).is_ok() {}
            let _ = [client, broker].map(|stream| stream.shutdown(Shutdown::Both));
        });
    }
}

fn forward_request(
    mut client: &TcpStream,
    mut broker: &TcpStream,
    api_keys: &Mutex<BTreeSet<i16>>,
) -> io::Result<()> {
    let mut length = [0; 4];
    client.read_exact(&mut length)?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    client.read_exact(&mut frame)?;

    api_keys.lock().insert(i16::from_be_bytes([frame[0], frame[1]]));
    broker.write_all(&[&length, &frame[..]].concat())
}

/// The lines of the shell, and the example of each verb of the language that has one of `routes`.
fn lines_of(routes: &[CommandRoute]) -> Vec<String> {
    let mut examples = Vec::from_iter(command_docs().into_iter().map(|doc| doc.example));
    examples.retain(|line| {
        parse_line(line)
            .is_ok_and(|command| !command.is_console_local() && routes.contains(&command.route()))
    });
    // Its default of 30 s takes a debug build as long as all the other verbs.
    if let Some(chaos) = examples.iter_mut().find(|line| *line == "chaos") {
        *chaos += " --for 1s";
    }
    assert!(examples.len() > 25, "{examples:?}");
    SHELL_LINES.map(str::to_owned).into_iter().chain(examples).collect()
}

/// Gives a line to the cluster in `home`, which each of `namings` names as options or as a
/// variable. Whether it works or is refused, the bystander must get no change.
fn assert_spared(bystander: &Tunnel, home: &Path, line: &str, namings: &[&str]) {
    for naming in namings {
        let mut command = kafkarium_command(home);
        command.args(split_words(line).expect("words"));
        match naming.split_once('=') {
            Some((variable, path)) => command.env(variable, path),
            None => command.args(naming.split(' ')),
        };

        // It serves as a record, a password and a command.
        command.run_with_input("topic create piped\n");
        assert_eq!(bystander.changes(), [""; 0], "{line} with {naming}");
    }
}

#[test]
fn no_verb_for_a_simulated_cluster_changes_the_one_on_its_reported_port() {
    let _turn = DEFAULT_PORT.lock();
    drop(eventually("port 9092 is free", reserve_default_port));
    let (tunnel, bystander) = Tunnel::open(9092);

    let home = home();
    let program = || kafkarium_command(home.path());
    let up = ["up", "--sim", "--seed=7", "--plain", "--socket=control"];
    let _simulator =
        ChildProcess::spawn(program().args(up).stdin(Stdio::piped()).stdout(Stdio::null()));
    let succeeds = |line: &str| {
        program().env("KAFKARIUM_SOCKET", "control").args(line.split(' ')).run_to_end().is_success()
    };
    eventually("the simulator", || succeeds("ctl topic create invoices").then_some(()));
    assert!(succeeds("topics delete invoices") && !succeeds("ctl topic describe invoices"));

    // Simulating loads is costly, so the verbs that let much time pass come before any load.
    assert!(succeeds("ctl produce stop") && succeeds("ctl pause"));
    let mut lines =
        lines_of(&[CommandRoute::Requests, CommandRoute::Observation, CommandRoute::Host]);
    lines.sort_by_key(|line| match line.split(' ').next() {
        Some("chaos" | "restart") => 0,
        Some("demo" | "run" | "speed") => 2,
        _ => 1,
    });
    for line in lines {
        assert_spared(
            &tunnel,
            home.path(),
            &line,
            &["KAFKARIUM_SOCKET=control", "--socket control"],
        );
    }
    assert_eq!(bystander.ctl("topic list --names"), "orders");
}

#[test]
fn a_script_that_names_no_cluster_only_reads_the_one_on_the_default_port() {
    let _turn = DEFAULT_PORT.lock();
    drop(eventually("port 9092 is free", reserve_default_port));
    let (tunnel, _bystander) = Tunnel::open(9092);
    let own = ServerProcess::start_on(1, &[], |_| ());
    let run = |line: &str| {
        let words = split_words(line).expect("words");
        kafkarium_command(own.folder()).args(words).run_with_input("topic create piped\n")
    };

    for line in lines_of(&[CommandRoute::Requests]) {
        let ended = run(&line);
        // Reads of groups need further requests.
        let is_read = |api: &&str| *api == "FindCoordinator" || api.ends_with("GroupDescribe");
        let changes = tunnel.changes();
        assert!(changes.iter().all(is_read), "{line}: {changes:?} {ended:?}");
    }
    for line in SHELL_LINES.into_iter().chain(["topics delete orders"]) {
        let ended = run(line);
        let is_refused = ended.stderr.contains("-b localhost:9092 for the other cluster");
        assert!(!ended.is_success() && is_refused, "{line}: {ended:?}");
    }

    let local_insert =
        "sql 'create table t (a); insert into t select key from orders; select * from t'";
    for (line, cluster) in [
        ("topics list", "the other"),
        (local_insert, "the other"),
        ("ctl topic create mine", "your"),
        ("disk slow 1 1ms", "your"),
    ] {
        assert_contains(&run(line).assert_success().stderr, &format!("goes to {cluster}"));
    }
}

#[test]
fn no_verb_changes_a_cluster_that_has_taken_the_port_of_a_dead_broker() {
    let own = ServerProcess::start(&[]);
    own.ctl("topic create orders --assignment 2:3");
    own.ctl("consume orders --group first");
    own.ctl("stop 1");
    let (tunnel, bystander) = Tunnel::open(own.port(1));

    // The host's own clients begin at that port.
    own.ctl("produce orders --value mine --count 5");
    assert_contains(&own.ctl("consume orders"), "orders-0@4 mine");

    let with_port = format!("--socket control -b {}", tunnel.address);
    for line in lines_of(&[CommandRoute::Requests]) {
        assert_spared(&tunnel, own.folder(), &line, &["--data data", &with_port]);
    }
    assert_eq!(bystander.ctl("topic list --names"), "orders");
}

#[test]
fn writers_and_members_end_with_an_error_when_the_tunnel_leads_to_another_cluster() {
    let (tunnel, staging) = Tunnel::open(free_ports(1));
    let source = ServerProcess::start_on(1, &[], |_| ());
    source.ctl("produce copied --rate 5/s");
    source.ctl("wait log-end copied-0 > 0 --within 60s");
    staging.ctl("topic create derived --partitions 1");

    let address = &tunnel.address;
    let lines = [
        format!("produce orders --value x --rate 5 -b {address}"),
        format!("produce unconfirmed --value x --rate 5 --acks 0 -b {address}"),
        format!("consume orders --group billing --follow -b {address}"),
        format!(
            "sql 'insert into derived (value) select value from orders' --follow --group q -b {address}"
        ),
        format!("copy {} {address} --topics copied --follow", source.bootstrap()),
    ];
    let clients = lines.each_ref().map(|line| {
        let mut command = kafkarium_command(staging.folder());
        command.args(split_words(line).expect("words"));
        ChildProcess::spawn(command.stdout(Stdio::null()).stderr(Stdio::piped()))
    });
    staging.ctl("wait members billing = 1 --within 60s");
    for topic in ["unconfirmed", "derived", "copied"] {
        staging.ctl(&format!("wait log-end {topic}-0 > 0 --within 60s"));
    }

    let production = tunnel.point_at_new_cluster();
    for (line, mut client) in lines.iter().zip(clients) {
        let status = eventually(line, || client.exit_status());
        let message = Ended::from(client.wait_output()).stderr;
        assert!(!status.success() && message.contains("another cluster"), "{line}: {message}");
    }
    assert_eq!(tunnel.changes(), [""; 0]);
    assert_eq!(production.ctl("topic list --names"), "orders");
}

#[test]
fn a_console_follows_the_new_cluster_without_its_clients_and_its_consent() {
    let (tunnel, staging) = Tunnel::open(free_ports(1));
    let cluster = attach_to(&tunnel.address, ChangePermission::Operator);
    let console = &mut AttachedBackend::new(&cluster);
    let lesson = attach_to(&tunnel.address, ChangePermission::Lesson);
    run_line(&mut AttachedBackend::new(&lesson), "topic create practice").expect("created");
    run_line(console, "produce orders --rate 5/s --name shop").expect("started");
    run_line(console, "consume orders --group billing --name reader").expect("started");

    // New connections to the same cluster change nothing.
    tunnel.point_at(Some(staging.port(2)));
    eventually("the topic", || cluster.has_topic("practice").then_some(()));
    run_line(console, "produce shop --set-rate 6/s").expect("it runs");

    let last_event = cluster.events_after(0, Duration::ZERO).last_id;
    let production = tunnel.point_at_new_cluster();
    let refusal = run_line(console, "topic delete orders").expect_err("refused at once");
    assert_contains(&refusal, "another cluster");

    production.ctl("topic create payments");
    for attached in [&cluster, &lesson] {
        eventually("the new cluster", || attached.has_topic("payments").then_some(()));
    }
    assert!(!cluster.has_topic("practice"));
    let events = cluster.events_after(last_event, Duration::ZERO).events;
    assert_contains(&events[0].json.to_string(), "These clients have failed: shop, reader");
    assert_contains(&run_line(console, "topic list").expect("it reads"), "payments");
    let refusal = run_line(console, "topic delete orders").expect_err("still refused");
    assert_contains(&refusal, "lab now leads to another cluster");

    production.ctl("topic create practice");
    assert_contains(&lesson.remove_created().errors.concat(), "practice is not removed");
    assert_eq!(tunnel.changes(), [""; 0]);
}

#[test]
fn an_open_confirmation_ends_with_its_cluster() {
    let (tunnel, staging) = Tunnel::open(free_ports(1));
    let mut attach = kafkarium_command(staging.folder());
    attach.args(["attach", "--operate", &tunnel.address]);
    let mut terminal = PtyTerminal::start(attach, 80, 24);
    terminal.wait_for_text("orders");
    terminal.keys(":topic delete orders\r");
    terminal.wait_for_text("DeleteTopics");

    let _production = tunnel.point_at_new_cluster();
    terminal.wait_for_text("The cluster has changed");
    terminal.keys("orders\r");
    terminal.wait_for_text("READ-ONLY");
    terminal.wait_for_text("orders");
    assert!(!terminal.text().contains("DeleteTopics"), "{}", terminal.text());
    assert_eq!(tunnel.changes(), [""; 0]);
}
