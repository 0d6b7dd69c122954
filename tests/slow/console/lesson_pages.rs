//! A page is one text and one picture, and they agree.

use crate::support::console::assert_shows;
use crate::support::console::lesson::LessonConsole;
use kafkarium_engine::observe::{BrokerSnapshotScope, ReplicaRole, ReplicaStateReport};
use kafkarium_lessons::parse_lesson;
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::theme::ThemeName;
use kafkarium_view::{BrokerId, LessonState};
use std::path::Path;
use std::time::Duration;
use std::{env, fs};

fn open(name: &str, source: &str) -> LessonConsole {
    let lesson = parse_lesson(name, source).expect("a lesson");
    LessonConsole::with_lesson(lesson.into(), ThemeName::Dark, 80, 24)
}

/// The page after some commands.
fn page_after(header: &str, commands: &str) -> String {
    let source =
        format!("---\n{header}\n---\nLook.\n\n```kafkarium\n{commands}\n```\nThat is all.\n");
    open("a.md", &source).remaining_pages().pop().expect("a page")
}

/// All pages of a lesson file.
fn story(file: &str) -> String {
    let source = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).expect(file);
    open(file, &source).remaining_pages().join(&format!("{}\n", "=".repeat(80)))
}

/// What a running broker itself knows of its replica of a topic with one partition.
fn replica_state(reader: &LessonConsole, broker: BrokerId, topic: &str) -> ReplicaStateReport {
    let world = reader.stage.timeline().world();
    let topic = world.newest_image().and_then(|image| image.topic_by_name(topic)).expect("a topic");
    let node = &world.nodes[&broker];

    let broker = node.broker.as_ref().expect("it runs");
    let snapshot = broker.snapshot(&BrokerSnapshotScope::default(), &node.disk, world.now);
    snapshot.replicas.into_iter().find(|one| one.partition.topic == topic.id).expect("a replica")
}

/// With `LESSON_FILES`, it prints the pages of these files, for an author who has changed them.
#[test]
fn the_pages_of_a_lesson_tell_its_story() {
    if let Ok(files) = env::var("LESSON_FILES") {
        return files.split_whitespace().for_each(|file| println!("{file}\n{}", story(file)));
    }
    for name in ["leader-failover", "price-of-acks", "zombie-leader"] {
        insta::assert_snapshot!(name, story(&format!("demos/{name}.md")));
    }
}

#[test]
fn a_loss_stands_once_with_its_topic() {
    let commands = "topic create flimsy --assignment 2:3:1\ntopic create sturdy --assignment 1:2:3\nrun 100ms\n\
                    link cut 2 1,3\nproduce flimsy --value a --acks 1\nkill 2\nrun 2s\nexpect lost = 1";
    for (focus, notice) in [
        ("scene flimsy", Some("flimsy-0  ✕ 1 acknowledged record lost")),
        ("quorum", Some("flimsy: 1 acknowledged record lost")),
        ("scene sturdy", None),
        ("partition sturdy-0", None),
    ] {
        let page = page_after("seed: 7", &format!("focus {focus}\n{commands}"));
        assert_eq!(page.matches("lost").count(), usize::from(notice.is_some()), "{page}");
        assert_shows(&page, notice.as_slice());
    }
}

#[test]
fn a_dead_broker_keeps_its_records_and_the_gap_is_counted() {
    let commands = "topic create t --assignment 2:3:1\nproduce t --rate 20/s\nrun 1s\nkill 2\nwait acked >= 120 --within 20s";
    let page = page_after("seed: 7", commands);
    let logs: Vec<&str> = page.lines().filter(|row| row.contains("■ ■ ■ ■")).collect();
    assert_eq!(logs.len(), 3, "{page}");
    assert!(logs[1].contains(" missing") && logs[2].contains("■ +"), "{page}");
}

#[test]
fn at_the_moment_of_an_election_records_stay_committed_and_the_old_leader_is_named() {
    let commands = "topic create t --assignment 2:3:1\nproduce t --value lamp\nrun 1s\nlink cut 2 1,3\nwait isr t-0 = 1,3";
    let page = page_after("seed: 7", commands);
    assert_shows(&page, &["broker 2 old leader", "broker 3 leader"]);
    assert_eq!((page.matches("■ lamp").count(), page.matches('◆').count()), (3, 1), "{page}");
}

#[test]
fn no_frame_of_a_failover_takes_a_commit_back() {
    // The followers learn of the last commit only with their next response.
    let failover = "focus scene t high-watermark\ntopic create t --assignment 2:3:1\nrun 100ms\n\
                    link delay 2 1,3 50ms\nlink delay 1 3 50ms\nproduce t --value lamp --acks all";
    let source =
        format!("```kafkarium\n{failover}\n```\nLook.\n\n```kafkarium\nkill 2\nrun 2s\n```\n");
    let mut reader = open("a.md", &source);
    reader.wait_for_step();
    reader.press(KeyCode::Enter);

    let mut lagging_frames = 0;
    while matches!(reader.state(), LessonState::Running(_)) {
        let frame = reader.text();
        assert_eq!(frame.matches("■ lamp").count(), 3, "{frame}");

        let successor = replica_state(&reader, BrokerId(3), "t");
        let (partition, _) = &reader.model.view.scene.as_ref().expect("a scene").partitions[0];
        if partition.leader == Some(BrokerId(3)) {
            lagging_frames += usize::from(successor.high_watermark == 0);

            // Until it learns of its election, the broker has only a follower's high watermark.
            if successor.role != ReplicaRole::Leader {
                assert_eq!(partition.high_watermark, None, "{frame}");
            }
        }

        reader.stage.advance(Duration::from_millis(20));
        reader.refresh();
    }
    assert!(lagging_frames > 0, "the new leader's high watermark has never lagged");
}

#[test]
fn after_an_unclean_election_other_records_at_committed_offsets_are_not_committed() {
    let commands = "topic create t --assignment 1:2 --set min.insync.replicas=1\nrun 100ms\nstop 2\n\
                    produce t --value old --acks all\nkill 1\nstart 2\nwait leader t-0 = none\nrun 2s\n\
                    topic alter t --config min.insync.replicas=2\nelect unclean t-0\n\
                    wait leader t-0 = 2\nproduce t --value new --acks 1\nrun 100ms";
    let page = page_after("dedicated-controllers: 1", commands);
    assert_shows(&page, &["╱ old", "□ new"]);

    // Without a leader, no log is known to diverge.
    let page = page_after("dedicated-controllers: 1", &format!("{commands}\nkill 2\nrun 2s"));
    assert_shows(&page, &["■ old", "□ new"]);
}

#[test]
fn the_values_that_all_replicas_share_are_shown_as_far_as_they_fit() {
    let commands =
        |count| format!("topic create t --assignment 2:3:1\nproduce t --count {count} --value %n");
    let page = page_after("seed: 7", &commands(9));
    assert_eq!(page.matches("■ 1 ■ 2 ■ 3 ■ 4 ■ 5 ■ 6 ■ 7 ■ 8 ■ 9").count(), 3, "{page}");

    // No record leaves the picture for the value of another.
    let page = page_after("seed: 7", &commands(14));
    let logs: Vec<&str> = page.lines().filter(|row| row.contains("■ 13 ■ 14")).collect();
    assert_eq!(Vec::from_iter(logs.iter().map(|row| row.matches('■').count())), [14; 3], "{page}");
}

#[test]
fn a_link_between_brokers_has_no_warning_about_dedicated_controllers() {
    for (ends, warns) in [("1 2", false), ("1 101", true)] {
        let source = format!(
            "---\ndedicated-controllers: 1\n---\n```kafkarium\nlink delay {ends} 200ms\n```\n"
        );
        let page = open("a.md", &source).text();
        assert_eq!(page.contains("The quorum cannot use"), warns, "{page}");
    }
}

#[test]
fn a_long_log_has_its_values_where_the_replicas_differ() {
    let commands = "topic create t --assignment 2:3:1\nproduce t --count 14\nlink cut 2 1,3\nproduce t --value doomed --acks 1";
    assert_shows(&page_after("seed: 7", commands), &["■ ■ □ doomed"]);
}

#[test]
fn the_producer_has_the_error_beside_the_minimum_that_causes_it() {
    let commands = "focus scene t isr\ntopic create t --assignment 2:3 --set min.insync.replicas=2\nstop 3\nproduce t --rate 5/s\nrun 1s";
    let page = page_after("seed: 7", commands);
    assert_shows(&page, &["│ NOT_ENOUGH_REPLICAS │", " ELR "]);
    assert!(page.lines().nth(1).is_some_and(|row| row.contains("min.insync.replicas=2")), "{page}");
}

#[test]
fn a_single_write_without_a_response_has_given_up_and_is_forgotten_after_a_load() {
    let header = "dedicated-controllers: 1";
    let write = "focus scene t\ntopic create t --assignment 1:2\nproduce t\nkill 101\nkill 2\n\
                 ! produce t --no-idempotence --within 2s";
    let page = page_after(header, write);
    assert!(page.contains("│ gave up") && !page.contains("waiting"), "{page}");

    let load = "start killed\nproduce t --rate 5/s --name shop\nrun 3s\nproduce stop\nrun 1s";
    let page = page_after(header, &format!("{write}\n{load}"));
    assert!(!page.contains("gave up") && !page.contains("waiting"), "{page}");
}

#[test]
fn every_picture_of_the_controllers_reports_a_lost_majority() {
    for focus in ["scene t", "quorum"] {
        for (killed, is_lost) in [("101", false), ("101 102", true), ("102 103", true)] {
            let commands =
                format!("focus {focus}\ntopic create t --assignment 1\nkill {killed}\nrun 1s");
            let page = page_after("dedicated-controllers: 3", &commands).to_lowercase();
            assert!(!is_lost || !page.contains("of 3 voted"), "{page}");
            assert_eq!(
                page.contains("no majority") || page.contains("1 of 2 needed"),
                is_lost,
                "{page}"
            );
        }
    }
}

#[test]
fn an_animation_shows_a_sentence_with_the_result_of_its_commands() {
    let source = "We begin.\n```kafkarium\ntopic create t --assignment 2:3:1\n```\nWe kill it.\n```kafkarium\nkill 2\n```\n";
    let mut viewer = open("a.md", source);
    viewer.model.is_unattended = true;
    assert!(viewer.page().is_empty());

    let pages = viewer.remaining_pages();
    assert_shows(&pages[0], &["broker 1"]);
    assert_shows(&pages[1], &["We begin.", "t is created"]);
    assert_shows(&pages[2], &["We kill it.", "✕ dead"]);
    assert!(!pages[1].contains("We kill it."), "{}", pages[1]);
}

#[test]
fn after_t_the_console_returns_and_any_broker_can_be_selected() {
    let mut reader = LessonConsole::new("leader-failover", ThemeName::Dark, 80, 24);
    reader.advance_until(|state| *state == LessonState::Asking);
    assert!(!reader.text().contains("1 Cluster") && !reader.text().contains("[broker"));

    "tll".chars().for_each(|key| reader.press(KeyCode::Char(key)));
    assert_shows(&reader.text(), &["1 Cluster", "[broker 3]", "h l broker"]);
    "hK".chars().for_each(|key| reader.press(KeyCode::Char(key)));
    let dead = reader.model.view.brokers.iter().filter(|card| card.state.is_dead());
    assert_eq!(Vec::from_iter(dead.map(|card| card.id)), [BrokerId(2)]);
}

#[test]
fn a_script_without_headings_shows_each_sentence_with_its_result_and_counts_its_pages() {
    let source = "We kill it.\n```kafkarium\ntopic create t --assignment 2:3:1\nkill 2\n```\n\
                  It returns.\n```kafkarium\nstart 2\n```\nThat is all.\n";
    for is_presenting in [false, true] {
        let mut reader = open("a.md", source);
        reader.model.is_presenting = is_presenting;

        let pages = reader.remaining_pages();
        assert_shows(&pages[0], &["We kill it.", " 1/3"]);
        assert_shows(&pages[1], &["We kill it.", "✕ dead", " 2/3"]);
        assert!(!pages[1].contains("It returns."), "{}", pages[1]);
        assert_shows(&pages[2], &["It returns.", "$ start 2", " 3/3"]);
    }
}

#[test]
fn a_failure_is_on_the_visible_page() {
    let long = "This sentence is one of many that fill the page. ".repeat(10);
    let question = "> [!PREDICT] Well?\n> - [x] Yes\n> - [ ] No\n>   It is.\n";
    let wrong_output = format!("broker list\n----\n{}", "other\n".repeat(20));

    for source in [
        format!("{long}\n```kafkarium\nkill 2\nexpect alive = 3\n```\n"),
        format!("{long}\n\n{long}\n```kafkarium\n{wrong_output}```\n"),
        format!("```kafkarium\nkill 2\n```\n{long}\n\nAll are up (`alive = 3`).\n"),
        format!("{question}\n```kafkarium\nexpect alive = 2\n```\n"),
        format!("```kafkarium\n{wrong_output}```\n"),
    ] {
        for is_presenting in [false, true] {
            let mut reader = open("a.md", &source);
            reader.model.is_presenting = is_presenting;
            reader.advance_until(|state| matches!(state, LessonState::Broken(_)));
            assert_shows(&reader.text(), &["The script has failed.", "a.md:"]);
        }
    }
}
