//! Adds the output of a simulated cluster to a lesson that was saved without it.

use super::host::{LessonHost, initial_timeline};
use super::play::LessonPlayer;
use kafkarium_command::ClusterPredicate;
use std::fmt::Write;
use std::sync::Arc;

/// Claims for the end, if they are true there.
const FINAL_EXPECTATIONS: [&str; 5] =
    ["leaderless = 0", "under-replicated = 0", "lost = 0", "duplicated = 0", "reordered = 0"];

/// The lesson with the output of its simulated cluster, and with claims that are true at its end:
/// it passes its check.
///
/// # Errors
/// If it cannot be read, or a command of it is refused when it is played.
pub fn fill_in_outputs(file: &str, text: &str) -> Result<String, String> {
    let lesson = kafkarium_lessons::parse_lesson(file, text).map_err(|error| error.to_string())?;
    let mut host = initial_timeline(&lesson);
    let mut player = LessonPlayer::for_output_capture(Arc::new(lesson));
    while let Some(step) = player.play_next(&mut host) {
        step.map_err(|mismatch| mismatch.to_string())?;
    }

    let mut holds = |line: &String| {
        line.parse::<ClusterPredicate>().is_ok_and(|claim| host.check_predicate(&claim).holds)
    };
    let mut alive_claims = (0..=u8::MAX).map(|count| format!("alive = {count}"));
    let mut claims = Vec::from_iter(alive_claims.find(&mut holds));
    claims.extend(FINAL_EXPECTATIONS.into_iter().map(str::to_owned).filter(holds));

    let mut text = player.updated_source().map_err(|error| error.to_string())?;
    if !claims.is_empty() {
        text.push_str("\nIn the end:\n\n```kafkarium\n");
        for claim in claims {
            writeln!(text, "expect {claim}").expect("a string takes it");
        }
        text.push_str("```\n");
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_command::{Command, TopicCommand, parse_line};
    use kafkarium_lessons::OUTPUT_PLACEHOLDER;
    use kafkarium_sim::interactive::InteractiveSim;
    use kafkarium_sim::run::SimRun;
    use kafkarium_view::ConsoleBackend;
    use kafkarium_view::command_history::ClusterCommandHistory;
    use std::time::Duration;

    /// What was done in a simulated cluster of three brokers, half a second apart.
    fn history_of(lines: &[&str]) -> ClusterCommandHistory {
        let mut sim = InteractiveSim::new(SimRun::interactive(6, 3), 6);
        for line in lines {
            let reply = sim.execute(parse_line(line).expect("a command"));
            assert!(reply.is_success() || line.starts_with("kill 9"), "{line}: {reply:?}");
            for _ in 0..10 {
                sim.advance(Duration::from_millis(50));
                while sim.advance(Duration::ZERO) {}
            }
        }
        sim.command_history().expect("a world without a plan")
    }

    fn commands(text: &str) -> Vec<&str> {
        let verbs = [
            "topic", "produce", "link", "kill", "start", "stop", "disk", "heal", "undo", "pause",
            "clock",
        ];
        text.lines()
            .filter(|line| verbs.contains(&line.split(' ').next().unwrap_or_default()))
            .collect()
    }

    fn check_lesson(text: &str) {
        let lesson = Arc::new(
            kafkarium_lessons::parse_lesson("saved.md", text)
                .unwrap_or_else(|error| panic!("{error}\n{text}")),
        );
        let mut host = initial_timeline(&lesson);
        let mut player = LessonPlayer::new(lesson);
        while let Some(step) = player.play_next(&mut host) {
            step.unwrap_or_else(|mismatch| panic!("{mismatch}\n{text}"));
        }
    }

    #[test]
    #[ignore = "slow"]
    fn values_and_names_with_several_lines_are_saved_as_they_were() {
        let history = history_of(&[
            SET_UP[0],
            "kill 3",
            "produce orders --partition 0 --value 'a\r\n```\n\\x41 %n'",
            "config alter group 'two\nlines' --set consumer.session.timeout.ms=50000",
        ]);
        let draft = kafkarium_lessons::lesson_from_history(&history, "saved").expect("a fault");
        let text = fill_in_outputs("saved.md", &draft).expect("it can be played");

        assert!(text.contains("group 'two\nlines'"), "{text}");
        let produce = parse_line(commands(&text)[2]);
        let escaped =
            r"produce orders --partition 0 --escapes --value 'a\x0d\x0a```\x0a\x5cx41 %n'";
        assert_eq!(produce, parse_line(escaped));
        check_lesson(&text);
    }

    const SET_UP: [&str; 2] =
        ["topic create orders --assignment 1:2:3,2:3:1,3:1:2", "produce orders --rate 50/s"];

    #[test]
    #[ignore = "slow"]
    fn a_command_history_becomes_a_lesson_that_passes_its_check() {
        let done = [
            "link cut 1 to 2,3",
            "kill 3",
            "topic list",
            "disk slow 1 200ms",
            "undo",
            "undo",
            "clock skew 2 +5s",
        ];
        let history = history_of(&[&SET_UP[..], &done[..]].concat());
        let text = fill_in_outputs(
            "saved.md",
            &kafkarium_lessons::lesson_from_history(&history, "saved").expect("faults"),
        )
        .expect("it can be played");
        let lines = commands(&text);
        assert_eq!(
            lines[2..],
            [
                "link cut 1 to 2,3",
                "kill 3",
                "disk slow 1 200ms",
                "disk heal 1",
                "start 3",
                "clock skew 2 +5s"
            ]
        );
        assert!(
            lines[0].starts_with("topic create orders") && lines[1].starts_with("produce orders"),
            "{text}"
        );
        assert!(
            text.contains("seed: 6")
                && text.contains("needs: 3 brokers")
                && !text.contains(OUTPUT_PLACEHOLDER),
            "{text}"
        );
        // What broker 1 sends reaches no other broker, so whichever is the controller fences it.
        assert!(text.contains("expect alive = 2") && text.contains("expect lost = 0"), "{text}");
        check_lesson(&text);
    }

    #[test]
    #[ignore = "slow"]
    fn idle_time_becomes_a_short_round_pause() {
        let mut history = history_of(&[&SET_UP[..], &["kill 3", "start 3"]].concat());
        let [.., kill, start] = &mut history.entries[..] else { panic!("two faults") };
        start.started_at = kill.ended_at + Duration::from_millis(409_211);
        start.ended_at = start.started_at;
        history.now = start.started_at + Duration::from_millis(1_211);
        assert!(kafkarium_lessons::lesson_duration(&history) < Duration::from_secs(15));
        let text = kafkarium_lessons::lesson_from_history(&history, "idle").expect("a fault");
        let pauses: Vec<&str> = text.lines().filter(|line| line.starts_with("run ")).collect();
        assert!(pauses.ends_with(&["run 10s", "run 2s"]), "{text}");
        check_lesson(&fill_in_outputs("idle.md", &text).expect("it can be played"));
    }

    #[test]
    fn the_output_of_a_block_in_a_list_stays_in_the_list() {
        let text = "1. List them.\n   ```kafkarium\n   broker list\n   ----\n   ```\n2. Done.\n";
        let text = fill_in_outputs("list.md", text).expect("it can be played");
        assert!(
            text.lines()
                .skip(1)
                .take_while(|line| *line != "2. Done.")
                .all(|line| line.starts_with("   ")),
            "{text}"
        );
        check_lesson(&text);
    }

    #[test]
    #[ignore = "slow"]
    fn healed_faults_are_left_out_and_heal_starts_dead_brokers() {
        let before = ["link cut 1 to 2,3", "kill 3", "kill 9", "heal"];
        let history = history_of(&[&SET_UP[..], &before[..], &["disk slow 1 100ms"]].concat());
        let text = kafkarium_lessons::lesson_from_history(&history, "after").expect("a fault");
        assert_eq!(commands(&text)[2..], ["disk slow 1 100ms"], "{text}");
        check_lesson(&fill_in_outputs("after.md", &text).expect("it can be played"));
    }

    #[test]
    fn where_nothing_is_broken_there_is_nothing_to_save() {
        let refused = |lines: &[&str]| {
            kafkarium_lessons::lesson_from_history(&history_of(lines), "a")
                .expect_err("nothing to tell")
        };
        assert!(refused(&SET_UP).contains("nothing was broken yet"));
        assert!(refused(&[&SET_UP[..], &["heal"]].concat()).contains("nothing was broken yet"));
    }

    #[test]
    #[ignore = "slow"]
    fn what_was_just_healed_can_still_be_saved() {
        let history = history_of(
            &[&SET_UP[..], &["disk slow 1 100ms", "heal", "kill 3", "link cut 1 2", "heal"]]
                .concat(),
        );
        let text = kafkarium_lessons::lesson_from_history(&history, "healed").expect("a fault");
        assert_eq!(commands(&text)[2..], ["kill 3", "link cut 1 2", "heal"], "{text}");
        check_lesson(&fill_in_outputs("healed.md", &text).expect("it can be played"));
    }

    #[test]
    fn a_topic_keeps_the_replicas_that_the_controller_chose() {
        let history = history_of(&["topic create orders --partitions 2", "kill 3"]);
        let text = kafkarium_lessons::lesson_from_history(&history, "own").expect("a fault");
        let create = Command::Topic(history.topics[0].clone()).to_string();
        assert!(create.contains("--assignment") && commands(&text)[0] == create, "{text}");
    }

    #[test]
    #[ignore = "slow"]
    fn a_topic_of_another_client_is_placed_only_on_brokers_that_exist() {
        let create = "topic create pay --assignment 4:1";
        for (lines, expected) in [
            (["broker add", create, "kill 3"], create),
            (["kill 3", "broker add", create], "topic create pay --partitions 1 --replicas 2"),
        ] {
            let mut history = history_of(&lines);
            history.entries.retain(|entry| !matches!(entry.command, Command::Topic(_)));
            let text = kafkarium_lessons::lesson_from_history(&history, "added").expect("a fault");
            assert_eq!(commands(&text)[0], expected);
            fill_in_outputs("added.md", &text).expect("it can be played");
        }
    }

    /// A client has created the topics: the history lacks them.
    #[test]
    fn topics_created_by_other_clients_are_recreated() {
        let lines = [
            "topic create orders --assignment 3:1,1:2 --config retention.ms=60000",
            "topic create more",
        ];
        let later = ["produce orders --rate 50/s", "kill 3", "topic delete gone"];
        let mut history = history_of(&[&lines[..], &["topic create gone"], &later[..]].concat());
        history
            .entries
            .retain(|entry| !matches!(entry.command, Command::Topic(TopicCommand::Create { .. })));
        let text = kafkarium_lessons::lesson_from_history(&history, "foreign").expect("a fault");
        let made = commands(&text);
        assert_eq!(made[0], lines[0], "{text}");
        assert!(
            made[1].starts_with("topic create gone") && made[2].starts_with("topic create more"),
            "{text}"
        );
        assert!(
            made[3].starts_with("produce orders") && made[4..] == ["kill 3", "topic delete gone"],
            "{text}"
        );
        check_lesson(&fill_in_outputs("foreign.md", &text).expect("it can be played"));
    }
}
