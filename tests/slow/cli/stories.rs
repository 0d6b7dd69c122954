//! Scripts for a talk: the well-known failover stories, recordings and screenshots.

use crate::support::cli::run_with_stdin;
use crate::support::runner::Ended;
use crate::support::{ServerProcess, env_number, eventually, on_all_cores};
use std::fs;

/// Each story's lesson and step.
const STORIES: [(&str, &str); 6] = [
    ("price-of-acks", "All three under load"),
    ("exactly-once", "Duplicates in a failover"),
    ("power-cut", "The last replica standing"),
    ("leader-epochs", "The rule that finds it"),
    ("slow-follower", "A slow network"),
    ("zombie-leader", "A zombie under load"),
];

fn script(header: &str, commands: &str) -> String {
    format!(
        "---\ntitle: A <b>story</b>\n{header}\n---\n```kafkarium\n{commands}\n```\nThat is all.\n"
    )
}

/// The exit code and the output of `play --check`.
fn check(header: &str, commands: &str) -> Ended {
    let home = tempfile::tempdir().expect("a folder");
    fs::write(home.path().join("story.md"), script(header, commands)).expect("written");
    run_with_stdin(home.path(), &["play", "--check", "story.md"], "")
}

#[test]
fn each_story_is_short_and_holds_alone_on_other_seeds() {
    on_all_cores(&STORIES, |(name, title)| {
        let lesson = kafkarium_lessons::lesson(name).expect("it ships");
        let step = lesson.source.split("\n## ").find(|step| step.starts_with(title)).expect(title);
        let blocks = step.split("```").filter_map(|block| block.strip_prefix("kafkarium\n"));
        let commands =
            Vec::from_iter(blocks.flat_map(str::lines).filter(|line| !line.starts_with("focus")));
        assert!((5..=15).contains(&commands.len()), "{commands:?}");
        for seed in 1..=env_number("STORY_SEEDS", 1) {
            let header =
                format!("seed: {seed}\ndedicated-controllers: {}", lesson.dedicated_controllers);
            let ended = check(&header, &commands.join("\n"));
            let text = ended.printed();
            assert_eq!(ended.code, Some(0), "{title}: {text}");
        }
    });
}

#[test]
fn a_script_fails_if_the_rule_that_it_expects_to_break_holds() {
    let ended = check("seed: 1", "run 1s\nexpect broken");
    let text = ended.printed();
    assert!(ended.code == Some(1) && text.contains("expect broken"), "{text}");
}

#[test]
fn an_unclean_election_breaks_no_rule_however_it_is_spelt() {
    let commands =
        "topic create t --assignment 1:2 --set min.insync.replicas=1 --set unclean.leader.election.enable=TRUE
stop 2
produce t --count 3
kill 1
start 2
wait leader t-0 = 2 --within 30s
expect log-end t-0 on 2 = 0";
    let ended = check("dedicated-controllers: 1", commands);
    let text = ended.printed();
    assert_eq!(ended.code, Some(0), "{text}");
}

#[test]
fn a_script_is_recorded_without_a_terminal_and_writes_only_where_it_is_told() {
    let home = tempfile::tempdir().expect("a folder");
    let play = |name: &str, options: &[&str]| {
        let commands = format!(
            "topic create t --partitions 1\nkill follower of t-0\nrun 1s\nscreenshot {name}"
        );
        fs::write(home.path().join("story.md"), script("seed: 1", &commands)).expect("written");
        run_with_stdin(home.path(), &[&["play", "story.md"], options].concat(), "")
    };
    let read = |file: &str| fs::read_to_string(home.path().join(file)).expect(file);
    assert_eq!(play("dead.svg", &["--record=story.cast"]).code, Some(0));
    let events: Vec<serde_json::Value> =
        read("story.cast").lines().map(|line| line.parse().expect("JSON")).collect();
    assert!(events.iter().any(|event| event[2].as_str().is_some_and(|text| text.contains('✕'))));
    assert!(!home.path().join("dead.svg").exists());

    assert_eq!(play("dead.svg", &["--record=story.svg", "--screenshots=slides"]).code, Some(0));
    assert!(read("story.svg").contains("&lt;b") && !read("story.svg").contains("<b>"));
    assert!(read("slides/dead.svg").contains('✕'));

    assert_ne!(play("../dead.svg", &["--screenshots=slides"]).code, Some(0));
    assert!(!home.path().join("dead.svg").exists());
}

#[test]
fn a_picture_has_its_caption_and_nothing_of_the_console() {
    let home = tempfile::tempdir().expect("a folder");
    let source = "Look. The **leader dies** now.\n\n```kafkarium\ntopic create t --assignment 1:2:3\nkill 1\nrun 1s\nscreenshot a.txt\n```\n";
    fs::write(home.path().join("talk.md"), source).expect("written");
    let slide = |options: &[&str]| {
        let ended = run_with_stdin(
            home.path(),
            &[&["play", "talk.md", "--screenshots=."], options].concat(),
            "",
        );
        let text = ended.printed();
        assert_eq!(ended.code, Some(0), "{text}");
        fs::read_to_string(home.path().join("a.txt")).expect("a slide")
    };

    let console = slide(&[]);
    let picture = slide(&["--picture"]);
    for part in ["2/2", "$ kill 1", "? help", "Look."] {
        assert!(console.contains(part) && !picture.contains(part), "{part}\n{console}\n{picture}");
    }
    assert!(picture.contains("The leader dies now.") && picture.contains("✕ dead"), "{picture}");
    assert!(!console.contains("screenshot"), "{console}");
}

#[test]
fn an_option_of_play_applies_or_is_refused() {
    let home = tempfile::tempdir().expect("a folder");
    fs::write(
        home.path().join("a.md"),
        script("seed: 1", "topic create t --partitions 1\nwait leader t-0 != 3 --within 1s"),
    )
    .expect("written");
    let play =
        |options: &[&str]| run_with_stdin(home.path(), &[&["play", "a.md"], options].concat(), "");

    let ended = play(&["--check", "--seeds", "12"]);
    let text = ended.printed();
    assert!(ended.code == Some(1) && text.contains(" of 12 seeds"), "{text}");
    for (options, hint) in [
        (&["--record=a.gif"][..], "agg"),
        (&["--size=80x24"], "--size"),
        (&["--check", "--record=a.cast"], "--record"),
    ] {
        let ended = play(options);
        let text = ended.printed();
        assert!(ended.code == Some(2) && text.contains(hint), "{text}");
    }
}

#[test]
fn only_a_producer_with_several_requests_in_flight_reorders_records() {
    for (in_flight, condition) in [(1, "reordered = 0"), (5, "reordered > 0")] {
        let commands = format!(
            "topic create t --partitions 1\nlink delay clients nodes 50ms\nproduce t --rate 50/s --no-idempotence --max-in-flight {in_flight}\n\
             run 1s\nfail Produce NOT_ENOUGH_REPLICAS --count 2\nrun 2s\nkill leader of t-0\nrun 8s\nproduce stop\nrun 2s\n\
             expect {condition}\nexpect lost = 0\nexpect readable > 500\n! produce t --max-in-flight 2"
        );
        let ended = check("seed: 1", &commands);
        let text = ended.printed();
        assert_eq!(ended.code, Some(0), "{text}");
    }
}

#[test]
fn if_not_exists_keeps_the_topic_that_exists() {
    let commands = "topic create t --assignment 2 --if-not-exists
! topic create t --assignment 3
topic create t --assignment 3 --if-not-exists
wait leader t-0 = 2";
    let ended = check("seed: 1", commands);
    let text = ended.printed();
    assert_eq!(ended.code, Some(0), "{text}");
}

#[test]
fn a_leader_that_has_fetched_a_compacted_log_has_lost_nothing() {
    let commands =
        "topic create p --assignment 1:2 --set min.insync.replicas=1 --set cleanup.policy=compact
config alter topic p --set segment.ms=1000 --set min.cleanable.dirty.ratio=0.01
stop 2
produce p --key a --value 1
produce p --key a --value 2
produce p --key a --value 3
run 2s
produce p --key b --value 3
run 3s
config alter topic p --set min.compaction.lag.ms=100000
start 2
wait isr p-0 = 1,2
stop 1
run 1s
expect lost = 0";
    let ended = check("seed: 1", commands);
    let text = ended.printed();
    assert_eq!(ended.code, Some(0), "{text}");
}

#[test]
fn a_lost_record_stays_lost_after_the_log_start_has_passed_it() {
    let commands = "topic create p --assignment 1:2 --set min.insync.replicas=1
stop 2
produce p --key a --value 1
stop 1
start 2
elect unclean p-0
run 1s
expect lost = 1
produce p --key a --value 1 -n 5
start 1
wait isr p-0 = 1,2
topic delete-records p-0
stop 2
run 1s
expect lost = 1";
    let ended = check("seed: 1", commands);
    let text = ended.printed();
    assert_eq!(ended.code, Some(0), "{text}");
}

#[test]
fn commands_for_any_cluster_take_brokers_by_their_role() {
    let server = ServerProcess::start(&["--racks", "a,b,c"]);
    server.ctl("topic create t --assignment 2:1");
    server.ctl("produce t --count 1");
    let execute = |words: &[&str]| {
        run_with_stdin(server.folder(), &[words, &["-b", &server.bootstrap()]].concat(), "")
    };
    let ended = execute(&[
        "config",
        "alter",
        "broker",
        "leader of t-0",
        "--set",
        "message.max.bytes=777777",
    ]);
    let text = ended.printed();
    assert!(ended.code == Some(0) && text.contains("broker 2: 1 setting changed"), "{text}");
    eventually("the setting", || {
        server.ctl("config describe broker rack b").contains("777777").then_some(())
    });
    assert!(!server.ctl("config describe broker follower of t-0").contains("777777"));

    let ended = execute(&["reassign", "start", "t-0", "--to", "rack c,follower of t-0"]);
    let text = ended.printed();
    assert_eq!(ended.code, Some(0), "{text}");
    server.ctl("wait replicas t-0 = 3,1 --within 60s");
}

#[test]
fn slides_have_captions_keep_their_scale_and_report_a_loss() {
    let home = tempfile::tempdir().expect("a folder");
    let commands = "focus scene t\ntopic create t --assignment 2:3:1\nproduce t --rate 20/s --acks 1\nrun 3s\n\
                    screenshot before.txt All is well.\nlink cut 2 1,3\nrun 300ms\nkill 2\nrun 1500ms\n\
                    screenshot after.txt\nfocus quorum\nscreenshot quorum.svg";
    fs::write(home.path().join("story.md"), script("seed: 1", commands)).expect("written");
    let ended =
        run_with_stdin(home.path(), &["play", "story.md", "--picture", "--screenshots=slides"], "");
    let text = ended.printed();
    assert_eq!(ended.code, Some(0), "{text}");

    let read = |file: &str| fs::read_to_string(home.path().join("slides").join(file)).expect(file);
    let [before, after, quorum] = ["before.txt", "after.txt", "quorum.svg"].map(read);
    assert!(before.contains("All is well.") && !before.contains("consumer"), "{before}");
    assert!(after.contains("That is all."), "{after}");
    let cells = |slide: &str| slide.lines().map(|row| row.matches(['■', '□']).count()).max();
    assert!(cells(&after) >= cells(&before), "{before}\n{after}");

    let caption = quorum.lines().find(|element| element.contains("That is all.")).expect("text");
    assert!(caption.contains("font-size=\"30\"") && quorum.contains("lost</text>"), "{quorum}");
}

#[test]
fn a_log_keeps_the_values_that_fit_when_it_grows() {
    let home = tempfile::tempdir().expect("a folder");
    let commands = "focus scene t\ntopic create t --assignment 2:3:1\nproduce t --value lamp\nscreenshot first.txt\n\
        produce t --count 9 --value cup\nscreenshot later.txt";
    fs::write(home.path().join("story.md"), script("seed: 1", commands)).expect("written");
    let ended =
        run_with_stdin(home.path(), &["play", "story.md", "--picture", "--screenshots=slides"], "");
    assert_eq!(ended.code, Some(0), "{}", ended.printed());

    for (name, cups) in [("first.txt", 0), ("later.txt", 9)] {
        let slide = fs::read_to_string(home.path().join("slides").join(name)).expect("a slide");
        let counts = ["■ lamp", "■ cup"].map(|value| slide.matches(value).count());
        assert_eq!(counts, [3, 3 * cups], "{slide}");
    }
}

#[test]
fn the_picture_of_one_partition_names_the_topic_of_its_count() {
    let home = tempfile::tempdir().expect("a folder");
    let commands = "topic create pay --partitions 3 --replicas 3\n\
        produce pay --rate 20/s --key k%n\nrun 3s\nscreenshot slide.txt";
    fs::write(home.path().join("talk.md"), script("needs: 5 brokers", commands)).expect("written");
    let options = ["play", "talk.md", "--picture", "--screenshots=.", "--size=80x24"];
    let ended = run_with_stdin(home.path(), &options, "");
    assert_eq!(ended.code, Some(0), "{}", ended.printed());

    let slide = fs::read_to_string(home.path().join("slide.txt")).expect("a slide");
    assert!(slide.contains("pay-0  topic pay: "), "{slide}");
}

#[test]
fn a_suspended_leader_is_resumed_by_its_role() {
    for role in ["leader of t-0", "suspended"] {
        let commands = format!(
            "topic create t --assignment 2:3:1\nrun 1s\nsuspend leader of t-0\nrun 1s\nresume {role}\nrun 1s\nexpect epoch t-0 = 0"
        );
        let ended = check("timing: kafka", &commands);
        let text = ended.printed();
        assert_eq!(ended.code, Some(0), "{text}");
    }
}

#[test]
fn a_false_count_names_its_partitions() {
    let commands = "topic create t --assignment 2:3:1\nconsume t --group g --name c\nrun 1s\nstop 3\nexpect under-replicated = 1";
    let ended = check("seed: 1", commands);
    let text = ended.printed();
    assert!(
        ended.code == Some(1)
            && text.contains("is 51 (t-0, and 50 of internal topics, which count too)"),
        "{text}"
    );
}

#[test]
fn a_named_file_is_checked_on_real_brokers() {
    let home = tempfile::tempdir().expect("a folder");
    fs::write(home.path().join("story.md"), script("seed: 1", "kill 7")).expect("written");
    let ended = run_with_stdin(
        home.path(),
        &["play", "--check", "--live", "--timing=tolerant", "story.md"],
        "",
    );
    let text = ended.printed();
    assert!(ended.code == Some(1) && text.contains("0 passed, 1 failed"), "{text}");
}

/// Apache Kafka 4.4 tolerates both delays.
#[test]
fn a_delay_to_a_dedicated_controller_fences_no_broker_with_the_timeouts_of_kafka() {
    for delay in ["400ms", "700ms"] {
        let commands = format!(
            "topic create orders --assignment 3:2:1\nlink delay 101 3 {delay}\nrun 30s\n\
             expect leader orders-0 = 3\nexpect epoch orders-0 = 0"
        );
        let ended = check("dedicated-controllers: 1\ntiming: kafka", &commands);
        assert_eq!(ended.code, Some(0), "{delay}: {}", ended.printed());
    }
}
