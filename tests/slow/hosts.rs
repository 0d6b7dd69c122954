//! Both hosts carry out the same language: every command of the catalogue is given to a live
//! cluster and to a simulated one, and what they answer is compared: done or not, exit code, words
//! but for numbers, and the shape of what programs get.

use crate::support::start_live_cluster;
use kafkarium_command::{Reply, command_docs, parse_line};
use kafkarium_config::options::{ClusterOptions, Durability};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use serde_json::Value;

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
    transaction list
    transaction describe nobody
    transaction abort nobody
    topic delete-records orders-0 --before 1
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
    spread --plan
    spread spare ~ how far the last move has come
    topic replicate spare 3 --plan ~ how large it is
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
const HOST_SPECIFIC: [&str; 37] = [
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
        Reply::Done { text, data } => {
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
