//! A failover as a new user watches it, and as a teacher shows it again.

use crate::support::console::driven::DrivenConsole;
use crate::support::console::simulated::SimulatedConsole;
use crate::support::console::{assert_shows, dark};
use kafkarium_base::format::format_thousands;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::driver::ConsoleModelDriver;
use kafkarium_view::{BrokerId, TimelineEventKind};
use ratatui::buffer::Buffer;
use std::time::Duration;

/// A console at 80 × 24 on a topic with these replicas, which gets records.
fn console_with_load(assignment: &str) -> SimulatedConsole {
    let sim = InteractiveSim::new(SimRun::interactive(3, 3), 3);
    let mut console = SimulatedConsole::on(sim, dark(), 80, 24);
    console.execute(&format!("topic create orders --assignment {assignment}"));
    console.execute("produce orders --rate 20/s");
    console.advance(4_000);
    console
}

/// The frames of a second after some keys, if the cluster changes four times in it: how many have a
/// new view, how many others there are, and how many of those differ from the one before.
fn count_frames(keys: &str, prepare: fn(&mut ConsoleModelDriver)) -> (u32, u32, u32) {
    let mut console = DrivenConsole::new(console_with_load("1:2:3").stage);
    prepare(&mut console.driver);
    console.keys(keys);

    let mut counts = (0, 0, 0);
    let mut buffer = Buffer::empty(console.driver.model.area);
    for now_ms in (0..1_500).step_by(2) {
        if now_ms == 500 {
            counts = (0, 0, 0);
        }
        if now_ms % 250 == 0 {
            console.backend.advance(Duration::from_millis(250));
        }
        console.wait(2);

        let DrivenConsole { backend, driver, now } = &mut console;
        if driver.is_frame_due(*now) {
            driver.refresh_view(backend);
            driver.draw_frame(*now, &mut buffer);
            driver.on_frame_drawn(*now);
            counts.0 += 1;
        } else if driver.is_dot_frame_due(*now) {
            let before = buffer.clone();
            driver.draw_dot_frame(*now, &mut buffer);
            counts.1 += 1;
            counts.2 += u32::from(buffer != before);
        }
    }
    counts
}

#[test]
fn dots_move_between_views_and_nothing_else_gets_more_frames() {
    let (views, between, moved) = count_frames("v", |_| {});
    assert!(views == 4 && between >= 16 && moved >= 10, "{views} {between} {moved}");

    assert_eq!(count_frames("", |_| {}), (4, 0, 0));
    assert_eq!(count_frames("v ", |_| {}), (0, 0, 0));
    assert_eq!(count_frames("v", |driver| driver.model.theme.reduced_motion = true), (4, 0, 0));
    let slow = count_frames("v", |driver| driver.frame_time = Duration::from_millis(100));
    assert_eq!(slow, (4, 0, 0));
}

#[test]
fn a_dead_replica_shows_where_its_log_ends_and_what_it_lacks() {
    let mut console = console_with_load("1:2:3");
    console.keys("2");
    assert!(!console.text().contains("lacks"), "{}", console.text());
    console.execute("kill 2");
    console.advance(10_000);

    let dead = &console.model.view.partition_detail.as_ref().expect("it is open").replicas[1];
    let end = dead.log_end.expect("it has reported its log");
    assert!(end < console.model.partition.from, "the axis has left it behind");
    assert_shows(
        &console.text(),
        &[&format!("ends at {end},"), &format!("lacks {} ", dead.behind)],
    );
}

#[test]
fn the_offset_of_a_batch_is_whole_or_left_out() {
    let mut console = console_with_load("1:2:3");
    console.execute("produce stop");
    console.execute("produce orders --count 850");
    console.keys("2");

    let mut drawn = 0;
    for count in [7, 7, 10, 13, 17, 19, 7, 23, 31, 7, 17, 17] {
        console.execute(&format!("produce orders --count {count}"));
        console.advance(500);
        console.keys("z");

        let detail = console.model.view.partition_detail.as_ref().expect("it is open");
        let batches = detail.replicas[0].batches.as_deref().unwrap_or_default();
        let offsets =
            Vec::from_iter(batches.iter().map(|batch| format_thousands(batch.base_offset)));
        let text = console.text();
        for after_border in text.split('▏').skip(1) {
            let digits = after_border.chars().take_while(|one| one.is_ascii_digit() || *one == ',');
            let number = String::from_iter(digits);
            assert!(number.is_empty() || offsets.contains(&number), "{number} in\n{text}");
            drawn += usize::from(!number.is_empty());
        }
    }
    assert!(drawn > 0);
}

#[test]
fn the_only_replica_of_a_partition_is_dead_and_not_eligible() {
    let mut console = console_with_load("2");
    console.execute("kill 2");
    console.advance(3_000);

    for screen in ["1", "2"] {
        console.keys(screen);
        let text = console.text().replace("no eligible replica runs", "");
        assert!(text.contains("dead") && !text.contains("eligible"), "{text}");
    }
}

#[test]
fn the_next_event_after_a_rewind_by_seconds_is_the_kill() {
    let mut console = console_with_load("2:1:3");
    console.execute("kill 2");
    console.advance(2_500);
    let events = console.model.view.timeline.events.clone();
    let kill = events.iter().position(|event| event.kind == TimelineEventKind::BrokerDied);
    let failover = &events[kill.expect("the kill is an event")..];
    assert_eq!(failover[0].broker, Some(BrokerId(2)));
    let mut times = Vec::from_iter(failover.iter().map(|event| event.at_ms + 1));
    times.dedup();

    console.keys("[[[");
    for at_ms in times {
        console.keys("}");
        assert_eq!(console.model.view.at_ms, at_ms);
        assert_shows(&console.text(), &["REWOUND", "Broker 2:  ✓ killed"]);
    }
    console.keys("}");
    assert!(!console.model.view.is_past());
}

#[test]
fn a_reply_that_the_row_of_the_failover_repeats_leaves_room_for_the_timeline() {
    let mut console = console_with_load("1:2:3");
    for verb in ["kill", "start", "suspend", "resume", "powerloss", "start", "stop"] {
        console.keys(":");
        console.type_line(&format!("{verb} 2"));
        if verb == "powerloss" {
            console.keys("D");
        }
        console.advance(2_000);
        assert_eq!(console.model.toasts, [], "{verb}");
        assert_shows(&console.text(), &["Broker 2:  ✓", "−60 s"]);
    }

    // This screen has no such row.
    console.keys("5:");
    console.type_line("start 2");
    assert_shows(&console.text(), &["Broker 2 is up."]);
}

#[test]
fn the_speed_keys_continue_from_the_speed_before_a_pause() {
    let mut console = console_with_load("1:2:3");
    console.keys("--- -");
    assert_shows(&console.text(), &["PAUSED ×0.05"]);
    console.keys("[== ");
    assert_shows(&console.text(), &["LIVE ×0.2"]);
}

#[test]
fn keys_for_time_that_are_typed_ahead_continue_from_each_other() {
    let mut running = console_with_load("2:1:3");
    running.execute("kill 2");
    running.advance(1_500);

    let mut console = DrivenConsole::new(running.stage);
    console.keys("--[[}");
    console.driver.refresh_view(&mut console.backend);

    let view = &console.driver.model.view;
    let kill =
        view.timeline.events.iter().find(|event| event.kind == TimelineEventKind::BrokerDied);
    assert_eq!(kill.map(|event| event.at_ms + 1), Some(view.at_ms));
    assert_eq!(view.host.speed_permille, Some(200));
}
