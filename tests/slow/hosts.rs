//! Both hosts carry out the same language: every command of the catalogue is given to a live
//! cluster and to a simulated one, and what they answer is compared: done or not, exit code, words
//! but for numbers, and the shape of what programs get.
//!
//! All entrances carry it out alike too: the examples of the grammar have the same outcome and the
//! same effect in a shell, through `ctl`, in the simulator and on an attached cluster.

use crate::support::attached::attach_to;
use crate::support::cli::home;
use crate::support::runner::{Ended, RunToEnd};
use crate::support::{
    ServerProcess, eventually, has_full_sweeps, kafkarium_command, sample, start_live_cluster,
};
use kafkarium_attached::{AttachedCluster, ChangePermission};
use kafkarium_cluster::control_socket::{ControlSocketClient, ControlSocketRequest};
use kafkarium_command::{
    Command, CommandReplyJson, CommandRoute, Reply, command_docs, parse_line, split_words,
};
use kafkarium_config::options::{ClusterOptions, Durability};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::process;

/// Given in this order. What follows `~` is why more than the exit code may differ.
const SCRIPT: &str = "
    topic create orders --partitions 1 --replicas 3
    topic create orders
    topic create spare --partitions 2 --replicas 2
    wait isr orders-0 = 1,2,3 --within 60s
    status
    expect alive = 3
    expect alive = 7
    wait alive = 7 --within 100ms
    undo
    topic list
    topic describe orders
    topic describe nothing
    topic alter spare --partitions 3
    config describe topic orders
    config alter topic orders --set retention.ms=100000
    config alter topic orders --set retention.ms=many
    produce orders --key alice --value hello --count 5
    produce nothing-of-this-name --value x --partition 3
    produce orders --rate 20/s --name shop
    produce orders --rate 20/s --name shop
    produce shop --set-rate 5/s
    produce nobody --set-rate 5/s
    produce stop shop
    produce stop shop
    produce stop
    pipelines ~ only one of them has processes, and software of a name
    pipelines nobody ~ it names those that there are
    expect writes orders != none ~ whether the load had begun
    expect writes nothing = none
    consume orders --from earliest --max 2
    consume orders --follow
    consume orders --group app --name one
    consume orders --group app --name one
    wait members app = 1 --within 60s
    consume pause one
    consume resume one
    consume slow one 5/s
    consume acknowledge one release
    consume kill one
    consume kill one
    consume stop
    consume stop two
    group list ~ a group of the loads may still be there
    group describe nobody
    group reset nobody orders --to earliest
    group delete nobody
    group delete nobody nothing --if-exists
    group delete-offsets nobody orders
    topic delete orders nothing
    topic list ord --names
    consume orders --until 2
    consume orders --from 4000000000000
    transaction list
    transaction describe nobody
    transaction abort nobody
    topic delete-records orders-0 --before 1
    topic empty orders
    consume orders --from earliest
    topic empty nothing
    reassign list
    reassign start spare-0 --to 1,2
    wait isr spare-0 = 1,2 --within 60s
    reassign topic spare --to 1,2,3 ~ how far the last move has come
    wait under-replicated = 0 --within 60s
    reassign cancel orders-0
    elect preferred ~ nor who leads by now
    elect unclean orders-0
    link cut 1>2
    link heal 1>2
    link delay 1 2 5ms
    link lose 1 2 1%
    link reorder 1 2 1%
    link throttle 1 2 1MiB/s
    link heal 1 2
    link hold 1>2
    link release 1>2
    link cut 1>9
    drop next request of Fetch
    topic create failing --partitions 1
    wait isr failing-0 = 1,2,3 --within 60s
    fail Produce POLICY_VIOLATION --topic failing --for 1m
    produce failing --value lost
    expect log-end failing-0 = 0
    fail Produce NONE
    fail EndTxn NOT_COORDINATOR --topic failing
    fail Fetch NOT_LEADER_OR_FOLLOWER --broker 9
    requests nobody
    expect requests nobody Produce = 0
    disconnect nobody
    rebalance nobody
    evict nobody
    topic delete failing
    clock skew 2 +1s
    clock skew 2 +0s
    disk slow 2 1ms
    disk full 3
    disk heal 2,3
    disk fail 3
    disk heal 3
    disk corrupt 9
    heal
    undo
    kill 3
    status ~ how soon the controller sees it
    kill 3
    start 3
    start 3
    suspend 2
    resume 2
    resume 2
    restart 2
    stop 1,2
    undo
    kill 1,2,3
    status
    heal
    wait isr orders-0 = 1,2,3 --within 60s
    powerloss 3
    start 3
    wait isr orders-0 = 1,2,3 --within 60s
    wipe 3
    wipe 2
    start 3
    wait isr orders-0 = 1,2,3 --within 60s
    broker add
    broker list
    broker describe 1 ~ addresses and folders
    broker describe 9
    spread --dry-run
    spread spare ~ how far the last move has come
    topic replicate spare 3 --dry-run ~ how large it is
    topic replicate spare 9
    spread nothing
    wait under-replicated = 0 --within 60s
    chaos --seed 7 --for 4s ~ how much of it fits
    drain 4
    broker remove 4
    broker remove 1
    quorum describe
    acl list
    acl explain app Write topic orders
    acl add app Write topic orders
    acl remove app Write topic orders
    quota set producer_byte_rate=1000 --user app
    quota list
    quota remove producer_byte_rate --user app
    demo
    demo
    produce stop
    topic delete spare
    topic delete spare
    broker list";

/// Verbs that only one of them has, or that are about a console: `tests/it/cli` and the console's
/// own tests have them.
const HOST_SPECIFIC: [&str; 38] = [
    "broker metrics",
    "plant",
    "pause",
    "run",
    "step",
    "rewind",
    "branch",
    "url",
    "speed",
    "message deliver",
    "message drop",
    "message delay",
    "break",
    "elect align",
    "theme",
    "mouse",
    "screenshot",
    "quit",
    "record",
    "keep",
    "save",
    "filter",
    "sort",
    "legend",
    "motion",
    "xray",
    "events",
    "sql",
    "learn",
    "copy",
    "cert expire",
    "cert renew",
    "cert rotate",
    "user list",
    "user remove",
    "user lock",
    "user password",
    "user restore",
];

/// What can be compared of an answer.
#[derive(Debug, PartialEq)]
struct NormalizedReply {
    exit_code: u8,
    text: String,
    data: String,
}

/// The kinds of values that programs get; of lists the first item's.
fn json_shape(value: &Value) -> String {
    match value {
        Value::Null => "null".to_owned(),
        Value::Bool(_) => "bool".to_owned(),
        Value::Number(_) => "number".to_owned(),
        Value::String(_) => "text".to_owned(),
        Value::Array(items) => format!("[{}]", items.first().map(json_shape).unwrap_or_default()),
        Value::Object(fields) => {
            let fields: Vec<String> = fields
                .iter()
                .map(|(name, value)| format!("{name}: {}", json_shape(value)))
                .collect();
            format!("{{{}}}", fields.join(", "))
        }
    }
}

/// The first line without its numbers and ids: those are the cluster's.
fn normalize_text(text: &str) -> String {
    let is_id = |word: &&str| word.parse::<uuid::Uuid>().is_ok();
    let words =
        text.lines().next().unwrap_or_default().split_whitespace().filter(|word| !is_id(word));
    words
        .map(|word| word.replace(|character: char| character.is_ascii_digit(), ""))
        .collect::<Vec<_>>()
        .join(" ")
}

fn normalize_reply(reply: &Reply) -> NormalizedReply {
    match reply {
        Reply::Done { text, data, .. } => {
            NormalizedReply { exit_code: 0, text: normalize_text(text), data: json_shape(data) }
        }
        Reply::Failed { reason, exit_code, .. } => NormalizedReply {
            exit_code: *exit_code,
            text: normalize_text(reason),
            data: String::new(),
        },
    }
}

#[test]
fn both_hosts_reply_alike_to_every_command() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ClusterOptions { durability: Durability::Sync, ..ClusterOptions::default() };
    let live = start_live_cluster(folder.path(), options);
    let mut simulated = InteractiveSim::new(SimRun::interactive(1, 3), 1);
    let mut differ = Vec::new();
    for line in SCRIPT.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (line, may_differ) =
            line.split_once('~').map_or((line, false), |(line, _)| (line.trim(), true));
        let command = parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}"));
        let on_sockets = live.execute(command.clone());
        let in_world = simulated.execute(command);
        let one = normalize_reply(&on_sockets);
        let other = normalize_reply(&in_world);
        if one.exit_code != other.exit_code || (one != other && !may_differ) {
            differ.push(format!("{line}\n  live:      {on_sockets:?}\n  simulated: {in_world:?}"));
        }
    }
    assert!(differ.is_empty(), "{}", differ.join("\n"));
}

#[test]
fn no_command_is_forgotten() {
    let given = |name: &str| {
        SCRIPT.lines().any(|line| format!("{} ", line.trim()).starts_with(&format!("{name} ")))
    };
    let names: Vec<String> = command_docs().into_iter().map(|doc| doc.name).collect();
    let missing: Vec<&String> = names
        .iter()
        .filter(|name| !given(name) && !HOST_SPECIFIC.contains(&name.as_str()))
        .collect();
    assert!(missing.is_empty(), "neither given to both hosts nor one host's alone: {missing:?}");
}

/// The examples of every command that reaches a cluster: all of them, or only the first of each.
pub(crate) fn examples(takes_all: bool) -> Vec<String> {
    let mut lines = Vec::new();
    for doc in command_docs() {
        lines.push(doc.example.clone());
        if takes_all {
            // The others follow the description.
            lines.extend(doc.description.split("\n\n").skip(1).map(str::to_owned));
        }
    }
    lines.retain(|line| parse_line(line).is_ok_and(|command| !command.is_console_local()));
    lines
}

fn command_of(line: &str) -> Command {
    parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}"))
}

/// Whether a line writes or reads records, and then ends.
fn is_job(line: &str) -> bool {
    line.split(' ').nth(1) == Some("orders")
        && matches!(command_of(line), Command::Produce(_) | Command::Consume(_))
        && !["--name", "--rate", "--pause", "--set-rate", "--follow"]
            .iter()
            .any(|flag| line.contains(flag))
}

/// The program with a line between `before` and the option that names its cluster.
fn shell_command(home: &Path, before: &str, line: &str, option: &str) -> process::Command {
    let words = split_words(line).expect("closed quotes");
    let mut command = kafkarium_command(home);
    command.args(before.split_whitespace()).args(words).arg(option);
    command
}

/// Answers like a cluster with a broker on port 1, and refuses any other line by repeating it.
fn echo_commands(listener: &UnixListener) {
    for stream in listener.incoming().flatten() {
        std::thread::spawn(move || echo_command(stream));
    }
}

fn echo_command(mut stream: UnixStream) {
    let mut request = String::new();
    BufReader::new(&stream).read_line(&mut request).expect("a request");
    let Ok(ControlSocketRequest { line, .. }) = serde_json::from_str(&request) else { return };

    let reply = match line.as_str() {
        "broker list" => Reply::success_with_data(
            "",
            json!([{"port": 1, "state": "Running", "host_kind": "live"}]),
        ),
        _ => Reply::timed_out(line),
    };
    writeln!(stream, "{}", json!(CommandReplyJson::from(reply))).expect("the client waits");
}

/// What a host then does with them is compared above, so this holds in every state of a cluster.
#[test]
fn faults_and_background_clients_reach_the_host_unchanged() {
    let home = home();
    let listener = UnixListener::bind(home.path().join("control")).expect("a socket");
    std::thread::spawn(move || echo_commands(&listener));

    let mut lines = examples(has_full_sweeps());
    lines.retain(|line| command_of(line).route() == CommandRoute::Host && !is_job(line));
    assert!(lines.len() > 50, "{lines:?}");

    for line in sample(&lines, 3) {
        let mut ways = vec![("", "--socket=control"), ("ctl", "--socket=control")];
        // By the shell's defaults, these write in the foreground or name the topic `stop`.
        let is_foreground =
            line.ends_with(" stop") || (line.contains("--rate") && !line.contains("--name"));
        if !is_foreground {
            ways.push(("", "-blocalhost:1"));
        }

        for (before, option) in ways {
            let mut shell = shell_command(home.path(), before, line, option);
            let Ended { code, stderr: message, .. } =
                shell.env("KAFKARIUM_SOCKET", "control").run_to_end();
            let received = message.lines().last().and_then(|last| last.strip_prefix("kafkarium: "));
            assert_eq!(code, Some(Reply::TIMED_OUT.into()), "{before} {line} {option}: {message}");
            assert_eq!(received.map(command_of), Some(command_of(line)), "{before} {option}");
        }
    }
}

/// Answers every request with the same line.
fn repeat_response(listener: &UnixListener, response: &str) {
    for stream in listener.incoming().flatten() {
        for _ in BufReader::new(&stream).lines().map_while(Result::ok) {
            writeln!(&stream, "{response}").expect("the client waits");
        }
    }
}

#[test]
fn a_reply_that_cannot_be_read_asks_for_a_restart_of_its_cluster() {
    let error = "the reply of the kafkarium at control cannot be read: restart that cluster";
    let without_fields = r#"{"ok":true,"text":"","data":[{"port":1}],"exit_code":0}"#;

    for (response, lines) in [
        ("no JSON", &["heal", "status"][..]),
        (without_fields, &["status", "ctl keep kept.krec", "topics list -b localhost:1"]),
    ] {
        let home = home();
        let listener = UnixListener::bind(home.path().join("control")).expect("a socket");
        std::thread::spawn(move || repeat_response(&listener, response));

        for line in lines {
            let ended = shell_command(home.path(), "", line, "--socket=control").run_to_end();
            assert_eq!(ended.code, Some(68), "{line}: {}", ended.stderr);
            assert!(ended.stderr.contains(error), "{line}: {}", ended.stderr);
        }
    }
}

/// A way to give a command to a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Way {
    Ctl,
    /// A shell that knows only the Kafka ports.
    Bootstrap,
    Socket,
    Simulator,
    Attached,
}

/// The starts of the examples that some ways cannot run like the others, with the exit code there.
const EXCEPTIONS: &[(&str, &[Way], u8)] = &[
    // Clients see neither the records of other producers nor the disks.
    ("expect lost", &[Way::Bootstrap, Way::Attached], Reply::FAILED),
    ("broker metrics", &[Way::Bootstrap, Way::Attached], Reply::UNAVAILABLE),
    ("elect align", &[Way::Simulator], 0),
    // The simulator has no SCRAM users.
    ("user list", &[Way::Simulator], Reply::FAILED),
];

/// A cluster, and one way to it.
enum Subject {
    Shell(Way, ServerProcess),
    Attached(AttachedCluster, ServerProcess),
    Simulator(Box<InteractiveSim>),
}

/// What an example has done.
#[derive(Debug)]
struct Outcome {
    exit_code: u8,
    printed: String,
    /// The state of the cluster after it.
    state: Value,
}

impl Subject {
    fn start(way: Way) -> Subject {
        if way == Way::Simulator {
            return Subject::Simulator(Box::new(InteractiveSim::new(SimRun::interactive(1, 3), 1)));
        }
        let server = ServerProcess::start(&["--set=offsets.topic.num.partitions=3"]);
        match way {
            Way::Attached => Subject::Attached(
                attach_to(&server.bootstrap(), ChangePermission::Operator),
                server,
            ),
            _ => Subject::Shell(way, server),
        }
    }

    /// Gives a line to the host itself.
    fn on_host(&mut self, line: &str) -> CommandReplyJson {
        match self {
            Subject::Simulator(sim) => sim.execute(command_of(line)).into(),
            Subject::Shell(_, server) | Subject::Attached(_, server) => {
                let client = ControlSocketClient::connect(&server.folder().join("control"));
                client.and_then(|mut client| client.execute(line)).expect("a reply")
            }
        }
    }

    /// Gives a line to the cluster in this way. Returns its exit code and all that it prints.
    fn execute(&mut self, line: &str) -> (u8, String) {
        let reply = match self {
            Subject::Simulator(_) => self.on_host(line),
            Subject::Attached(cluster, _) => {
                cluster.request_refresh();
                cluster.execute_command(command_of(line)).into()
            }
            Subject::Shell(way, server) => {
                let option = match way {
                    Way::Bootstrap => format!("-b{}", server.bootstrap()),
                    _ => format!("--socket={}", server.folder().join("control").display()),
                };
                let before = if *way == Way::Ctl { "ctl" } else { "" };
                let ended = shell_command(home().path(), before, line, &option).run_to_end();
                return (ended.exit_code(), ended.printed());
            }
        };
        (reply.exit_code, reply.text)
    }

    /// What examples change, without ids and without what chance decides.
    fn state(&mut self) -> Value {
        eventually("the end of all moves", || {
            let has_ended =
                self.on_host("reassign list").data.as_array().is_some_and(Vec::is_empty);
            if !has_ended {
                // This lets a simulated cluster's time pass too.
                self.on_host("wait alive = 0 --within 200ms");
            }
            has_ended.then_some(())
        });

        let column = |rows: &Value, field: &str| -> Vec<Value> {
            rows.as_array().into_iter().flatten().map(|row| row[field].clone()).collect()
        };
        let sum =
            |rows: &Value, field| column(rows, field).iter().filter_map(Value::as_i64).sum::<i64>();
        // Just after an election, a new leader does not report its offsets yet.
        let orders = &eventually("the offsets of all leaders", || {
            let partitions = self.on_host("topic describe orders").data["partitions"].clone();
            let is_known = |row: &Value| row["leader"].is_null() || row["high_watermark"].is_i64();
            if partitions.as_array().into_iter().flatten().all(is_known) {
                return Some(partitions);
            }
            self.on_host("wait alive = 0 --within 200ms");
            None
        });
        let replicas = column(orders, "replicas");
        json!({
            "topics": column(&self.on_host("topic list").data, "name"),
            "replicas": Vec::from_iter(replicas.iter().map(|ids| ids.as_array().map(Vec::len))),
            "written": sum(orders, "high_watermark"),
            "is_truncated": sum(orders, "log_start_offset") > 0,
            "has_retention": self.on_host("config describe topic orders").text.contains("60000"),
            "committed": sum(&self.on_host("group describe billing").data["partitions"], "committed"),
            "quotas": self.on_host("quota list").text,
        })
    }
}

/// Prepares a cluster with a topic and a group, injects `faults`, and runs the lines in one way.
fn run_examples(way: Way, faults: &[&str], lines: &[String]) -> Vec<Outcome> {
    let mut subject = Subject::start(way);
    let setup = [
        "topic create orders --assignment 1,2,3",
        "produce orders --partition 0 --count 3 --value item",
        "produce orders --partition 1 --count 3 --value item",
        "produce orders --partition 2 --count 3 --value item",
        "group reset billing orders --to 1 --execute",
        "topic create parcels --assignment 1",
        "consume parcels --group shipping --name shipping",
        "wait state shipping = stable --within 60s",
    ];
    for line in setup.iter().chain(faults) {
        let reply = subject.on_host(line);
        assert!(reply.ok, "{way:?}: {line}: {}", reply.text);
    }

    let mut outcomes = Vec::new();
    for line in lines {
        let (exit_code, printed) = subject.execute(line);
        let state = if command_of(line).is_read_only() { Value::Null } else { subject.state() };
        outcomes.push(Outcome { exit_code, printed, state });
    }
    outcomes
}

/// The examples that work on any cluster. Those that read come first, and those that delete last.
fn examples_for_any_cluster(takes_all: bool) -> Vec<String> {
    let mut lines = examples(takes_all);
    lines.retain(|line| {
        is_job(line)
            || (command_of(line).route() != CommandRoute::Host && !line.contains("--follow"))
    });
    for line in &mut lines {
        // No record may expire while the test runs.
        *line = line.replace("retention.ms=60000", "retention.ms=60000000");
    }

    lines.sort_by_cached_key(|line| {
        let command = command_of(line);
        (
            !command.is_read_only(),
            line.starts_with("topic delete "),
            command.deletes_data(),
            !line.starts_with("consume"),
            !is_job(line),
        )
    });
    lines
}

/// Runs the lines in every way, each on a cluster of its own, and compares them with `ctl`.
/// Returns the exit code of each line.
fn compare_ways(faults: &[&str], lines: &[String]) -> BTreeMap<String, u8> {
    let ways = [Way::Ctl, Way::Bootstrap, Way::Socket, Way::Simulator, Way::Attached];
    let outcomes = std::thread::scope(|scope| {
        let threads = ways.map(|way| scope.spawn(move || run_examples(way, faults, lines)));
        threads.map(|thread| thread.join().expect("the examples have run"))
    });

    let mut differ = Vec::new();
    for (way, of_way) in ways.iter().zip(&outcomes) {
        for ((line, outcome), of_ctl) in lines.iter().zip(of_way).zip(&outcomes[0]) {
            let exception = EXCEPTIONS
                .iter()
                .find(|(start, ways, _)| line.starts_with(start) && ways.contains(way));
            let exit_code = match (exception, way) {
                (Some((.., exit_code)), _) => *exit_code,
                (None, Way::Bootstrap | Way::Socket) if line.starts_with("status") => {
                    u8::from(!faults.is_empty())
                }
                (None, _) => of_ctl.exit_code,
            };

            let records = |outcome: &Outcome| {
                outcome.printed.lines().filter(|line| line.ends_with("item")).count()
            };
            let has_same_records = exit_code != 0 || records(outcome) == records(of_ctl);
            if outcome.exit_code != exit_code || outcome.state != of_ctl.state || !has_same_records
            {
                differ.push(format!("{line}\n  {way:?}: {outcome:?}\n  Ctl: {of_ctl:?}"));
            }
        }
    }
    assert!(differ.is_empty(), "{}", differ.join("\n"));
    lines.iter().cloned().zip(outcomes[0].iter().map(|outcome| outcome.exit_code)).collect()
}

#[test]
fn every_entrance_runs_the_examples_alike_on_a_healthy_cluster() {
    let mut lines = examples_for_any_cluster(true);
    for line in lines.iter_mut().filter(|line| line.starts_with("produce")) {
        // Otherwise chance decides where a record without a key goes.
        line.push_str(" --partition 1");
    }

    let exit_codes = compare_ways(&[], &lines);
    assert_eq!(exit_codes["pipelines billing"], 0);
    assert_eq!(exit_codes["consume orders --from earliest --max 10"], 0);
    assert_eq!(exit_codes["group reset billing --all-topics --to latest"], 0);
}

#[test]
fn every_entrance_runs_the_examples_alike_with_a_partition_offline() {
    let faults = [
        "stop 3",
        "wait leader orders-2 = none --within 60s",
        "wait controller != none --within 60s",
    ];
    let mut lines = examples_for_any_cluster(has_full_sweeps());
    for line in lines
        .iter_mut()
        .filter(|line| command_of(line).reassign_options().is_some_and(|options| !options.plan))
    {
        // A move from or to the stopped broker would never end.
        line.push_str(" --dry-run");
    }

    let exit_codes = compare_ways(&faults, &lines);
    assert_ne!(exit_codes["consume orders --from earliest --max 10"], 0);
}

#[test]
fn every_entrance_runs_the_examples_alike_with_a_name_that_does_not_exist() {
    let mut lines = examples_for_any_cluster(has_full_sweeps());
    lines.retain(|line| line.contains("orders") || line.contains("billing"));
    for (number, line) in lines.iter_mut().enumerate() {
        // Some examples create their topic, so each gets another name.
        *line = line.replace("orders", &format!("typo{number}")).replace("billing", "nobody");
    }
    assert_eq!(compare_ways(&[], &lines)["group describe nobody"], Reply::FAILED);
}
