//! What a lesson may change on an attached cluster, and what its clean-up removes.

use crate::support::attached::{attach_to, view_request};
use crate::support::cli::run_with_stdin;
use crate::support::runner::Ended;
use crate::support::terminal::PtyTerminal;
use crate::support::{ServerProcess, assert_contains, eventually, kafkarium_command, program_path};
use kafkarium_attached::{AttachedBackend, AttachedCluster, ChangePermission};
use kafkarium_command::{
    Command, ConsumeCommand, ProduceOrStopCommand, Reply, TopicCommand, command_docs, parse_line,
};
use kafkarium_lessons::lessons;
use kafkarium_player::AttachedLessonHost;
use kafkarium_view::ConsoleBackend;
use kafkarium_view::lesson_model::{Lesson, LessonScriptAction};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;

/// What the cluster has besides topics and groups, with the names of the help's examples.
const SHARED_STATE: [&str; 6] = [
    "acl add app Write topic orders",
    "acl add guest All topic orders --deny",
    "quota set producer_byte_rate=5000000 --user app",
    "config alter brokers --set log.retention.ms=999000000",
    "config alter topic orders --set retention.ms=888000000",
    "produce payments --value open --open-transaction payments",
];

fn start_with_authorizer() -> ServerProcess {
    let authorizer =
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let no_timeout = "transaction.abort.timed.out.transaction.cleanup.interval.ms=3600000";
    ServerProcess::start(&[
        "--set",
        authorizer,
        "--set",
        "super.users=User:ANONYMOUS",
        "--set",
        no_timeout,
    ])
}

/// Every example of every command. The description has the further ones, a paragraph each.
fn grammar_commands() -> Vec<Command> {
    let mut commands = Vec::new();
    for doc in command_docs() {
        commands.push(parse_line(&doc.example).expect("an example"));
        commands.extend(
            doc.description
                .split("\n\n")
                .skip(1)
                .filter_map(|paragraph| parse_line(paragraph).ok()),
        );
    }
    commands
}

fn lesson_commands(lesson: &Lesson) -> impl Iterator<Item = Command> {
    lesson.command_lines().filter_map(|line| match &line.action {
        LessonScriptAction::Command(command) => Some((**command).clone()),
        _ => None,
    })
}

/// The topics and groups that some commands could create.
#[derive(Default)]
struct Names {
    topics: BTreeSet<String>,
    groups: BTreeSet<String>,
}

impl Names {
    fn used_by(commands: &[Command]) -> Names {
        let mut names = Names::default();
        for command in commands {
            match command {
                Command::Topic(TopicCommand::Create { name, .. }) => {
                    _ = names.topics.insert(name.clone())
                }
                Command::Produce(ProduceOrStopCommand::Records(produce)) => {
                    names.topics.insert(produce.topic.clone());
                }
                Command::Consume(ConsumeCommand::Records(consume)) => {
                    names.groups.extend(consume.membership.group.clone());
                }
                Command::Consume(ConsumeCommand::Join(join)) => {
                    names.groups.extend(join.consume.membership.group.clone());
                }
                _ => {}
            }
        }
        names
    }

    /// Creates each topic with records, and each group with a committed offset.
    fn create_on(&self, server: &ServerProcess) {
        for topic in &self.topics {
            server.ctl(&format!("topic create {topic} --assignment 1:2:3,2:3:1,3:1:2"));
            server.ctl(&format!("produce {topic} --count 30"));
        }
        for group in &self.groups {
            server.ctl(&format!("group reset {group} orders --to 3 --execute"));
        }
    }

    /// The output of each command that describes a part of the cluster.
    fn dump(&self, server: &ServerProcess) -> BTreeMap<String, String> {
        let lists = [
            "topic list",
            "group list",
            "acl list",
            "quota list",
            "user list",
            "config describe brokers",
        ];
        let mut lines: Vec<String> = lists.map(str::to_owned).into();
        lines.extend((1..=3).map(|broker| format!("config describe broker {broker}")));
        lines.extend(self.groups.iter().map(|group| format!("group describe {group}")));
        for topic in self.topics.iter().map(String::as_str).chain(["__consumer_offsets"]) {
            lines.extend([
                format!("topic describe {topic}"),
                format!("config describe topic {topic}"),
            ]);
        }

        lines.into_iter().map(|line| (line.clone(), server.ctl(&line))).collect()
    }
}

fn execute(cluster: &AttachedCluster, line: &str) -> Result<String, String> {
    match cluster.execute_command(parse_line(line).expect("a command")) {
        Reply::Done { text, .. } => Ok(text),
        Reply::Failed { reason, .. } => Err(reason),
    }
}

/// Plays commands as a script with `kafkarium play --attached`.
fn play(server: &ServerProcess, commands: &str, options: &[&str]) -> Ended {
    fs::write(server.folder().join("demo.md"), format!("```kafkarium\n{commands}\n```\n"))
        .expect("written");
    let servers = server.bootstrap();
    run_with_stdin(
        server.folder(),
        &[&["play", "demo.md", "--attached", "-b", &servers], options].concat(),
        "",
    )
}

#[test]
fn no_command_and_no_lesson_changes_what_was_there_under_the_same_names() {
    let mut commands = grammar_commands();
    commands.extend(lessons().iter().flat_map(|lesson| lesson_commands(lesson)));
    let names = Names::used_by(&commands);
    let server = start_with_authorizer();
    names.create_on(&server);
    SHARED_STATE.iter().for_each(|line| drop(server.ctl(line)));
    let before = names.dump(&server);

    let cluster = attach_to(&server.bootstrap(), ChangePermission::Lesson);
    for lesson in lessons() {
        let creates_something =
            !Names::used_by(&Vec::from_iter(lesson_commands(lesson))).topics.is_empty();
        let is_refused = AttachedLessonHost::new(cluster.clone(), lesson).is_err();
        assert!(is_refused || !creates_something, "{} would begin", lesson.name);
    }

    // The commands run all the same, as if the user had typed them during a lesson. Those that only
    // wait would take minutes.
    commands.retain(|command| {
        !matches!(command, Command::Wait { .. } | Command::Expect { .. } | Command::Run { .. })
    });
    let distinct: BTreeMap<String, Command> =
        commands.into_iter().map(|one| (one.to_string(), one)).collect();
    distinct.into_values().for_each(|command| drop(cluster.execute_command(command)));

    assert_eq!(cluster.remove_created(), Default::default());
    for (line, after) in names.dump(&server) {
        assert_eq!(before[&line], after, "`{line}`");
    }
    assert_contains(&server.ctl("transaction describe payments"), "Ongoing");

    // With the user's consent, the same commands have an effect that the dump shows.
    let operated = attach_to(&server.bootstrap(), ChangePermission::OperatingLesson);
    execute(&operated, "group reset billing orders-2 --to +1 --execute").expect("it may");
    assert_ne!(names.dump(&server), before);
}

#[test]
fn a_script_is_refused_before_its_first_command_unless_it_may_operate() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create orders");
    let script = "topic create mine\nproduce orders --value x";

    let ended = play(&server, script, &[]);
    let text = ended.printed();
    assert_ne!(ended.code, Some(0), "{text}");
    assert_contains(
        &text,
        "has not created the topic orders, so changing it needs `play --operate`",
    );
    assert_eq!(
        play(&server, script, &["--check"]).code,
        Some(1),
        "a script that is not checked does not pass"
    );
    assert!(!server.events().contains("mine"), "{}", server.events());

    let ended = play(&server, script, &["--operate"]);
    let text = ended.printed();
    assert_eq!(ended.code, Some(0), "{text}");
    assert_contains(&text, "not reverted:\n  produce orders");
    assert_contains(&text, "The clean-up has removed the topic mine.");
    assert_contains(&server.ctl("consume orders"), "x");
}

#[test]
fn the_clean_up_names_and_removes_what_was_created_also_by_the_way() {
    let server = ServerProcess::start(&["--set", "auto.create.topics.enable=true"]);
    server.ctl("topic create orders");
    server.ctl("produce orders --count 5");

    let ended =
        play(&server, "produce implicit --value x\nconsume orders --group readers --max 2", &[]);
    let text = ended.printed();
    assert_eq!(ended.code, Some(0), "{text}");
    assert_contains(&text, "The clean-up has removed the group readers, the topic implicit.");
    assert!(
        !server.ctl("group list").contains("readers")
            && !server.ctl("topic list").contains("implicit")
    );
    server.ctl("expect high-watermark orders-0 > 0");
}

#[test]
fn the_settings_of_a_topic_are_deleted_before_it_because_kafka_can_keep_them() {
    let server = ServerProcess::start(&[]);
    let ended = play(&server, "topic create t --set retention.ms=3000", &[]);
    let text = ended.printed();

    assert_eq!(ended.code, Some(0), "{text}");
    assert_contains(&server.ctl("requests"), "IncrementalAlterConfigs");
}

#[test]
fn a_name_that_another_client_takes_during_the_lesson_is_not_the_lessons() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create theirs --partitions 1");
    server.ctl("produce theirs --count 5");
    let cluster = attach_to(&server.bootstrap(), ChangePermission::Lesson);

    // The other client is first.
    server.ctl("topic create late");
    server.ctl("group reset late theirs --to 2 --execute");
    execute(&cluster, "topic create late --if-not-exists").expect("it changes nothing");
    for line in [
        "topic delete late",
        "produce late --value x",
        "consume theirs --group late",
        "group delete late",
    ] {
        assert_contains(&execute(&cluster, line).expect_err(line), "play --operate");
    }

    // The other client is second.
    for line in [
        "topic create replaced",
        "topic create mine",
        "group reset shared mine --to earliest --execute",
    ] {
        execute(&cluster, line).expect(line);
    }
    server.ctl("topic delete replaced");
    server.ctl("topic create replaced");
    server.ctl("group reset shared theirs --to 3 --execute");

    let report = cluster.remove_created();
    assert_eq!(
        (report.removed, report.kept.len(), report.errors),
        (vec!["the topic mine".to_owned()], 2, vec![])
    );
    for line in [
        "topic describe late",
        "topic describe replaced",
        "expect lag late = 3",
        "expect lag shared = 2",
    ] {
        server.ctl(line);
    }
}

#[test]
fn a_lesson_knows_the_log_ends_of_a_dead_broker_in_a_large_cluster() {
    let server = ServerProcess::start(&["--dedicated-controllers", "1"]);
    server.ctl("topic create a-large-one --partitions 301 --replicas 1");
    let socket = server.folder().join("control");
    let program = program_path();
    let node_command =
        format!("'{}' ctl --socket '{}' {{verb}} {{id}}", program.display(), socket.display());

    let script = "topic create t --assignment 1:2\ntopic create u --assignment 1:2\nproduce t --value x\n\
                  produce u --value x\nkill 2\nexpect log-end t-0 on 2 = 1\nexpect log-end u-0 on 2 = 1";
    let ended = play(&server, script, &["--check", "--node-command", &node_command]);
    let text = ended.printed();
    assert_eq!(ended.code, Some(0), "{text}");
}

#[test]
fn the_name_is_needed_by_the_effect_of_a_command() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create orders --assignment 1:2");
    server.ctl("group reset shipping orders --to 0 --execute");
    let cluster = attach_to(&server.bootstrap(), ChangePermission::OperatingLesson);
    execute(&cluster, "topic create own --replicas 3").expect("created");

    let mut backend = AttachedBackend::new(&cluster);
    eventually("a new group needs no name", || {
        backend.view(&view_request());
        let is_asked = |line| backend.preview_deletion(line).is_some();
        let knows_groups =
            is_asked("consume orders --group shipping") && !is_asked("consume orders --group new");
        (knows_groups && cluster.has_topic("own") && cluster.has_topic("orders")).then_some(())
    });

    for (line, name) in [
        ("consume orders --group shipping --name mine", "shipping"),
        ("consume orders --max 5", ""),
        ("produce orders --value typed", ""),
        ("produce orders", "orders"),
        ("produce orders --value typed --count 2", "orders"),
        ("produce orders --value typed --rate 5/s", "orders"),
        ("produce orders --key a --tombstone", "orders"),
        ("produce orders --value typed --open-transaction t", "orders"),
        ("produce own --rate 5/s", ""),
        ("topic replicate orders 1", "orders"),
        ("topic replicate orders 1 --dry-run", ""),
        ("topic replicate orders 3", ""),
        ("topic replicate own 1", ""),
        ("reassign start orders-0 --to 3", "orders"),
        ("reassign start orders-0 --to 2,3", ""),
        ("config alter topic orders --set unclean.leader.election.enable=true", "orders"),
        ("config alter topic orders --delete min.insync.replicas", "orders"),
        ("config alter topic orders --set max.message.bytes=2000000", ""),
    ] {
        let preview = backend.preview_deletion(line).unwrap_or_default();
        assert_eq!((&*preview.name, preview.effect.is_empty()), (name, name.is_empty()), "{line}");
    }
}

#[test]
fn the_console_joins_an_existing_group_only_after_its_name_is_typed() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create orders --partitions 1");
    server.ctl("produce orders --count 10");
    server.ctl("group reset shipping orders --to 3 --execute");

    let mut command = kafkarium_command(server.folder());
    command.args(["attach", "--operate", "-b", &server.bootstrap()]);
    let mut terminal = PtyTerminal::start(command, 100, 30);
    terminal.wait_for_text("shipping");
    terminal.keys(":consume orders --group shipping --name mine\r\rship");
    terminal.wait_for_text("4 of 8 letters");
    assert_contains(&terminal.text(), "never gets the records");
    server.ctl("expect lag shipping = 7");

    terminal.keys("ping\r");
    server.ctl("wait lag shipping = 0 --within 60s");
}
