//! What users of Kafka's scripts, kcat and kubectl type: it works, or its error has a command that
//! does.

use crate::support::cli::{home, run};
use crate::support::runner::RunToEnd;
use crate::support::terminal::PtyTerminal;
use crate::support::{ServerProcess, eventually, isolated_command, kafkarium_command};
use clap::error::ErrorKind as ClapErrorKind;
use kafkarium::cli;
use parking_lot::Mutex;
use std::ffi::OsString;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use tokio::net::TcpSocket;

/// `LINE => TEXT`: the line succeeds and prints the text; with `=` before it, nothing else. Later
/// lines check the effect of earlier ones.
const WORKING: &str = r#"
topics --create --topic orders --partitions 1 --replication-factor 1 --config retention.ms=7000001 => orders
configs --describe --entity-type topics --entity-name orders => 7000001
topics alter orders --set retention.ms=7000002 =>
config describe -t orders => 7000002
config alter topic orders --config retention.ms=7000003 =>
topics --describe --topic=orders => 7000003
configs --alter --entity-name orders --entity-type topics --add-config retention.ms=7000004 =>
describe topic orders => 7000004
create topic spare -p 2 => spare
get topic spare => spare-1
topics --alter --topic spare --partitions 3 =>
-L -b HOST:PORT -t spare => spare-2
topics --bootstrap-server HOST:PORT --delete --topic spare => spare
topics => orders
topics --list --exclude-internal => orders
topics --json => "name":"orders"
get topics -o json => "name":"orders"
-b HOST:PORT topics list => orders
ctl get topics => orders
ctl topics --json => "name":"orders"
brokers => port
get brokers -b HOST:PORT --json => "broker":1
produce --topic orders --broker-list HOST:PORT --value a --timeout 60s =>
produce -t orders -n 2 --value b =>
-P -t orders -p 0 -k key -H h=1 --value c =>
consume --topic orders --from-beginning => =a b b c
consume --topic orders --max-messages 1 => =a
consume orders -f -n 2 => =a b
consume orders --limit 3 => =a b b
consume orders --count 1 => =a
consume orders --partition 0 --offset 2 => =b c
-C -b HOST:PORT -t orders -o beginning -e => =a b b c
-C -t orders -o -1 -J => "key":"key"
consume -t orders -g billing --from-beginning -n 4 => =a b b c
consume orders --format json => "key":"key"
groups => billing
consumer-groups --list => billing
groups --describe --group billing => orders
groups --reset-offsets --topic orders --group billing --to-earliest --dry-run => orders
group export -g billing => =orders,0,4
groups --reset-offsets --group billing --topic orders --to-offset 1 --execute =>
group export billing => =orders,0,1
spread --dry-run =>
status --timeout 60s --json => "controller":1
wait alive = 1 --timeout 60s => alive is 1
produce orders --rate 1/s --name shop => `produce stop shop`
produce stop shop => shop
help kill => kill -9
demos => leader-failover
"#;

/// These fail, and the first command in their message works.
const ADVISED: &str = "
consume --topic orders --property print.key=true
consume orders --isolation-level read_committed
consume orders --tail 5
consume orders --timeout-ms 1000
-C -t orders -f %s
-C -t orders -o s@1700000000000 -e
-C -t orders -o e@4100000000000 -e
produce orders --property parse.key=true
produce orders --throughput 10
topics --describe
topics --list --zookeeper HOST:PORT
groups --describe --all-groups
groups --describe --group billing --members
logs orders
version
hael
";

/// `LINE => TEXT`: the line fails with the text.
const EXPLAINED: &str = "
consume odrers => did you mean orders?
topics describe Orders => did you mean orders?
ctl topic delete order => did you mean orders?
config describe topic oders => did you mean orders?
resend oders => did you mean orders?
group describe biling => did you mean billing?
group export biling => did you mean billing?
group export queue => is a share group
consume orders --group queue -n 1 => is a share group
ctl consume orders -g queue => is a share group
consume orders -g queue --name worker => is a share group
ctl spread oders => did you mean orders?
group delete-offsets billing oders => did you mean orders?
group delete-offsets biling orders => did you mean billing?
elect preferred oders-0 => did you mean orders?
produce orders --rate 1/s --name x --file f => inside the cluster, which has no --file
consume orders -c 1 => -n 1
consume orders --nonsense => unexpected argument
group delete --topic billing => unexpected argument
group reset billing orders --to 0 --dry-run --execute => cannot be used with
topics describe spare => there is no topic spare
";

/// Whether the line succeeds, with its output or else its message. `servers` is the value of the
/// variable.
fn run_line(server: &ServerProcess, servers: Option<&str>, line: &str) -> Result<String, String> {
    let line = line
        .replace("HOST:PORT", &server.bootstrap())
        .replace("TOPIC", "orders")
        .replace("GROUP", "billing");
    let mut command = kafkarium_command(server.folder());
    command.envs(servers.map(|servers| ("KAFKARIUM_BOOTSTRAP", servers)));
    command.args(line.split_whitespace()).run_to_end().into_result()
}

fn rows(table: &str) -> impl Iterator<Item = (&str, &str)> {
    table.lines().filter_map(|row| row.split_once(" =>")).map(|(line, text)| (line, text.trim()))
}

#[test]
fn every_group_has_its_lag_and_a_pipe_gets_it_only_with_the_option() {
    const GROUPS: u64 = 60;
    let server = ServerProcess::start_on(1, &[], |_| ());
    let run = |line: &str| run_line(&server, Some(&server.bootstrap()), line).expect(line);
    run("topics create orders --partitions 1");
    run(&format!("produce orders --count {GROUPS} --value a"));
    for lag in 1..=GROUPS {
        run(&format!("group reset lag-{lag:02} orders --to {} --execute", GROUPS - lag));
    }

    let groups: Vec<serde_json::Value> = serde_json::from_str(&run("groups --json")).expect("JSON");
    assert_eq!(
        Vec::from_iter(groups.iter().filter_map(|group| group["lag"].as_u64())),
        Vec::from_iter(1..=GROUPS)
    );
    assert!(
        run("groups --lag")
            .lines()
            .last()
            .is_some_and(|row| row.starts_with("lag-60") && row.ends_with(" 60"))
    );
    assert!(!run("groups").contains("LAG"));
}

#[test]
fn a_mistake_works_or_names_a_command_that_does() {
    let server = ServerProcess::start_on(1, &[], |_| ());
    let run = |line: &str| run_line(&server, Some(&server.bootstrap()), line);
    let mut wrong = Vec::new();
    for (line, text) in rows(WORKING) {
        let is_expected = |out: &String| match text.strip_prefix('=') {
            Some(all) => out.lines().eq(all.split(' ')),
            None => out.contains(text),
        };
        let result = run(line);
        wrong.extend(
            (!result.as_ref().is_ok_and(is_expected)).then(|| format!("{line}: {result:?}")),
        );
    }
    for line in ADVISED.trim().lines() {
        let message = run(line).expect_err(line);
        let result = message.split('`').find_map(|part| part.strip_prefix("kafkarium ")).map(run);
        wrong.extend(
            (!matches!(result, Some(Ok(_)))).then(|| format!("{line}: {message}{result:?}")),
        );
    }
    server.ctl("config alter group queue --set share.auto.offset.reset=earliest");
    run("consume orders --group queue --protocol share -f -n 1").expect("a record");
    for (line, text) in rows(EXPLAINED) {
        let message = run(line).expect_err(line);
        wrong.extend(
            (!message.contains(text) || message.contains("'-- -"))
                .then(|| format!("{line}: {message}")),
        );
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The tests that need the default port take turns.
pub(super) static DEFAULT_PORT: Mutex<()> = Mutex::new(());

/// Binds the default port, without listening on it. `None` if another program has it.
pub(super) fn reserve_default_port() -> Option<Vec<TcpSocket>> {
    let mut reserved = Vec::new();
    for (socket, address) in
        [(TcpSocket::new_v4(), "127.0.0.1:9092"), (TcpSocket::new_v6(), "[::1]:9092")]
    {
        let Ok(socket) = socket else { continue };
        // Connections of an earlier test may still be in TIME_WAIT.
        socket.set_reuseaddr(true).expect("the option is supported");
        match socket.bind(address.parse().expect("an address")) {
            Err(error) if error.kind() == ErrorKind::AddrInUse => return None,
            _ => reserved.push(socket),
        }
    }
    Some(reserved)
}

#[test]
fn commands_find_the_cluster_without_its_first_broker() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create orders --assignment 2:3");
    run_line(&server, None, "kill broker 1").expect("killed");
    let dead = format!("127.0.0.1:{}", server.port(1));
    for line in ["topics", "status --within 1s"] {
        let message = run_line(&server, Some(&dead), line).expect_err("it is dead");
        assert!(
            [2, 3].iter().any(|id| message.contains(&format!("-b localhost:{}", server.port(*id)))),
            "{message}"
        );
    }
    let other = std::net::TcpListener::bind("127.0.0.1:0").expect("bound");
    let message =
        run_line(&server, Some(&other.local_addr().expect("an address").to_string()), "kill 2");
    assert!(message.expect_err("another cluster is named").contains("`kafkarium ctl kill 2`"));
    run_line(&server, Some(&dead), "heal").expect("healed");
    server.ctl("wait alive = 3 --within 60s");
}

/// Without an address a command tries the default port first, so no other cluster may use it.
#[test]
fn a_command_without_an_address_finds_the_cluster_without_its_first_broker() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create orders --assignment 2:3");
    server.ctl("kill 1");

    let _turn = DEFAULT_PORT.lock();
    let _reserved = eventually("port 9092 is free", reserve_default_port);
    eventually("the topics", || {
        run_line(&server, None, "topics").ok().filter(|out| out.contains("orders"))
    });
}

#[test]
fn with_another_cluster_on_the_default_port_commands_name_both_and_a_person_chooses() {
    let _turn = DEFAULT_PORT.lock();
    drop(eventually("port 9092 is free", reserve_default_port));
    let other = ServerProcess::start_with(9092, 1, &[], |_| ());
    let own = ServerProcess::start_on(1, &[], |_| ());
    let program = || kafkarium_command(own.folder());
    let owners_of = |topic| [&own, &other].map(|server| server.ctl("topic list").contains(topic));

    for line in ["topics", "status", "heal", "wait alive = 1"] {
        let message =
            |command: &mut std::process::Command| command.args(line.split(' ')).run_to_end().stderr;
        let unnamed = message(&mut program());
        assert!(
            [9092, own.port(1)].iter().all(|port| unnamed.contains(&format!(":{port}"))),
            "{line}: {unnamed}"
        );
        assert!(!message(program().env("KAFKARIUM_DATA", "data")).contains(":9092"), "{line}");
    }

    for (answer, topic, expected) in [
        ("1\n", "mine", [true, false]),
        ("2\n", "theirs", [false, true]),
        ("\n", "neither", [false, false]),
    ] {
        let mut typed = program();
        typed.args(["topics", "create", topic]);
        let mut terminal = PtyTerminal::start(typed, 80, 24);
        terminal.wait_for_text("Number:");
        terminal.keys(answer);
        assert_eq!(terminal.wait_exit() == 0, expected.contains(&true), "{}", terminal.text());
        assert_eq!(owners_of(topic), expected);
    }

    // A script is not asked, even on a terminal, and changes neither.
    let mut script = isolated_command(Path::new("/bin/sh"), own.folder());
    script.args(["-c", "\"$0\" topics create scripted; exit $?"]).arg(program().get_program());
    assert_eq!(PtyTerminal::start(script, 80, 24).wait_exit(), 2);
    assert_eq!(owners_of("scripted"), [false, false]);
}

#[test]
#[cfg(target_os = "linux")]
fn a_further_listener_on_the_default_port_is_no_other_cluster() {
    let _turn = DEFAULT_PORT.lock();
    drop(eventually("port 9092 is free", reserve_default_port));
    let own = ServerProcess::start_on(1, &["--also-advertise=localhost:9092"], |_| ());

    for line in ["topics describe nothing", "kill 9"] {
        let message = run_line(&own, None, line).expect_err(line);
        assert!(message.contains("there is no") && !message.contains("other cluster"), "{message}");
    }
}

#[test]
fn open_takes_lessons_plans_and_links_and_other_commands_name_it() {
    let home = home();
    let write = |name, content: &[u8]| fs::write(home.path().join(name), content).expect("written");
    write("lesson", b"# One\n\nA broker dies.\n\n```kafkarium\nkill 2\n```\n");
    write("plan", b"seed 7\nbrokers 4\n2.000000 link cut 3 to 2\n");
    write("crash.krec", b"\x89KREC\r\n\x01\xff\0");
    for (target, input, expected) in [
        ("lesson", "", "A broker dies."),
        ("plan", "run 1s\nexpect alive = 4\n", "alive is 4"),
        ("#v=0.1.0&seed=7&brokers=5", "expect alive = 5\n", "alive is 5"),
    ] {
        let opened = kafkarium_command(home.path()).args(["open", target]).run_with_input(input);
        assert!(opened.is_success() && opened.stdout.contains(expected), "{opened:?}");
    }
    for args in
        [["replay", "crash.krec"], ["play", "crash.krec"], ["replay", "plan"], ["replay", "lesson"]]
    {
        let message = run(home.path(), &args).stderr;
        assert!(message.contains(&format!("`kafkarium open {}`", args[1])), "{message}");
    }
}

/// Collects the texts in backticks outside comments and tests, with 1 for each placeholder.
fn collect_hints(path: &Path, hints: &mut Vec<String>) {
    if let Ok(entries) = fs::read_dir(path) {
        return entries.flatten().for_each(|entry| collect_hints(&entry.path(), hints));
    }
    // A backslash at the end of a line continues a string on the next one.
    let source = fs::read_to_string(path).unwrap_or_default().replace("\\\n", "");
    let lines = source
        .lines()
        .take_while(|line| *line != "mod tests {")
        .filter(|line| !line.trim().starts_with("//"));
    for hint in lines.flat_map(|line| line.split('`').skip(1).step_by(2)) {
        hints.push(hint.split(['{', '}']).step_by(2).collect::<Vec<_>>().join("1"));
    }
}

#[test]
fn every_hint_that_names_the_program_is_a_command_line_of_it() {
    let mut hints = Vec::new();
    collect_hints(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"), &mut hints);
    // A placeholder or a name in capitals stands for a value that the test does not know.
    hints.retain(|hint| {
        hint.starts_with("kafkarium ")
            && !hint.contains(|c: char| c == '1' || c.is_ascii_uppercase())
    });
    // These are the tags of an incident's blocks.
    hints.retain(|hint| {
        !["cause", "setup", "solution", "symptom"].iter().any(|role| hint.ends_with(role))
    });
    assert!(hints.len() > 20, "{hints:?}");
    let is_wrong = |hint: &&String| {
        let words = shlex::split(hint).expect("a shell can read it");
        let words = Vec::from_iter(words.iter().map(OsString::from));
        // A hint may name a command without its arguments.
        cli::parse(&words).is_err_and(|error| {
            matches!(
                error.kind(),
                ClapErrorKind::InvalidSubcommand | ClapErrorKind::UnknownArgument
            )
        })
    };
    assert_eq!(hints.iter().filter(is_wrong).collect::<Vec<_>>(), Vec::<&String>::new());
}

#[test]
fn every_hint_of_the_command_language_is_a_command_of_the_program() {
    let mut hints = Vec::new();
    collect_hints(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"), &mut hints);
    hints.sort();
    hints.dedup();
    hints.retain(|hint| {
        kafkarium_command::parse_line(hint).is_ok_and(|command| !command.is_console_local())
    });
    assert!(hints.len() > 20, "{hints:?}");
    for hint in hints {
        let words = shlex::split(&format!("kafkarium {hint}")).expect("it has parsed");
        let parsed = cli::parse(&words.iter().map(OsString::from).collect::<Vec<_>>());
        assert!(parsed.is_ok(), "{hint}: {parsed:?}");
    }
}
