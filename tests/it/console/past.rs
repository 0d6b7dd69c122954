//! The past of a live cluster in the console: which moment each key views, what every screen looks
//! like then, and what cannot be done.

use crate::support::console::FakeConsole;
use crate::support::console::fake::{NOW_MS, Scenario};
use crate::support::console::{assert_shows, patch_view};
use kafkarium_command::DisplayRecord;
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::msg::Msg;
use kafkarium_view::{
    BrokerId, BrokerState, FailoverSteps, NetworkMessagesView, TailUpdate, ViewTimeMode,
};

/// A failover that is recorded.
fn console(columns: u16, rows: u16) -> FakeConsole {
    let mut console = FakeConsole::dark(Scenario::Failover, columns, rows);
    console.cluster.has_recording = true;
    console.refresh();
    console
}

/// The distance of the displayed moment from the present; `None`: the present.
fn behind_ms(console: &FakeConsole) -> Option<u64> {
    match console.model.view.clock {
        ViewTimeMode::Rewound { behind_ms } => Some(behind_ms),
        _ => None,
    }
}

#[test]
fn the_past_shows_what_was_recorded() {
    let mut at_kill = console(120, 36);
    at_kill.keys("{{{");
    insta::assert_snapshot!("past_120x36", at_kill.snapshot());

    at_kill.keys(",");
    assert_shows(&at_kill.text(), &["HEALTHY  28 partitions", "REWOUND"]);
    let mut partition = console(120, 36);
    partition.keys("2[[[");
    assert_shows(&partition.text(), &["batches not recorded"]);
}

#[test]
fn each_key_goes_to_its_moment() {
    let mut console = console(160, 45);
    for (key, behind) in [
        ('[', Some(1_000)),
        ('[', Some(2_000)),
        (']', Some(1_000)),
        ('{', Some(1_200)),
        ('{', Some(2_400)),
        ('{', Some(2_400)),
        (',', Some(2_500)),
        ('.', Some(2_400)),
        ('}', Some(1_200)),
        ('}', Some(600)),
        ('}', None),
        (',', Some(250)),
        ('.', None),
        ('.', None),
        (']', None),
    ] {
        console.keys(&key.to_string());
        assert_eq!(behind_ms(&console), behind, "after {key}");
    }
    console.keys("[");
    console.press(KeyCode::End);
    assert_eq!((behind_ms(&console), console.model.cluster.event), (None, None));
    (0..12).for_each(|_| console.keys("["));
    assert_eq!(behind_ms(&console), Some(10_000), "no further than is recorded");
    assert!(console.cluster.submitted.is_empty(), "the cluster is told nothing");
}

#[test]
fn every_screen_shows_the_same_moment_and_the_end_of_the_axis_stays() {
    let mut console = console(160, 45);
    console.keys("[[[");
    for screen in ['1', '2', '3', '4', '5', '6', '7'] {
        console.keys(&screen.to_string());
        let text = console.text();
        assert!(
            text.contains("◂ REWOUND T−3.0 s") && text.contains("the past is read-only"),
            "{text}"
        );
    }
    assert_eq!(console.model.view.timeline.end_ms, NOW_MS);
    console.model.cluster.window_ms = 5_000;
    (0..4).for_each(|_| console.keys("["));
    let at_ms = console.model.view.at_ms;
    let end_ms = console.model.view.timeline.end_ms;
    assert!(
        (end_ms - 5_000..end_ms).contains(&at_ms),
        "the moment is on the axis: {at_ms} {end_ms}"
    );
}

#[test]
fn changes_in_the_past_are_rejected_with_a_message() {
    for keys in [
        "K",
        "R",
        "S",
        "O",
        "X",
        "H",
        "u",
        "p",
        "n",
        "D",
        "x",
        "c",
        "5e",
        "7X",
        "7W",
        "7F",
        "7C",
        "7T",
        ":kill 2\n",
        ":heal\n",
    ] {
        let mut console = console(160, 45);
        console.keys("[");
        for key in keys.chars() {
            if key == '\n' { console.press(KeyCode::Enter) } else { console.keys(&key.to_string()) }
        }
        assert!(
            console.text().contains("Nothing can be changed in the past."),
            "{keys}: {}",
            console.text()
        );
        assert!(
            console.cluster.submitted.is_empty() && console.model.pending_confirm.is_none(),
            "{keys}"
        );

        console.press(KeyCode::End);
        assert!(!console.text().contains("changed in the past"), "{keys}: {}", console.text());
    }
    let mut console = console(160, 45);
    console.keys("[");
    console.press(KeyCode::End);
    console.keys("H");
    assert_eq!(console.cluster.submitted, ["heal"], "the present can");
}

#[test]
fn space_plays_what_was_recorded_up_to_the_present() {
    let mut console = console(120, 36);
    console.send(Msg::Tick(1_000));
    console.keys("[[ ");
    assert!(console.text().contains("Space stop"));
    for (now_ms, behind) in
        [(1_050, Some(2_000)), (1_300, Some(1_750)), (1_800, Some(1_200)), (2_700, Some(500))]
    {
        console.send(Msg::Tick(now_ms));
        console.refresh();
        assert_eq!(behind_ms(&console), behind, "{now_ms}");
    }
    console.keys(" ");
    console.send(Msg::Tick(9_000));
    console.refresh();
    assert_eq!(behind_ms(&console), Some(500), "it stopped");
    console.keys(" ");
    console.send(Msg::Tick(9_500));
    console.refresh();
    assert_eq!(behind_ms(&console), None, "nothing older than the present is left");
    assert!(console.cluster.submitted.is_empty() && !console.cluster.paused);
    console.keys(" ");
    assert_eq!(console.cluster.submitted, ["pause"], "the present stands still as it always did");
}

#[test]
fn the_speed_keys_change_the_playback_and_not_the_cluster() {
    let mut console = console(80, 24);
    console.keys("[[[[[--= ");
    console.send(Msg::Tick(2_000));
    console.refresh();

    assert_shows(&console.text(), &["REWOUND T−4.0 s ×0.5", "- = speed"]);
    assert!(console.cluster.submitted.is_empty());
}

#[test]
fn a_second_back_or_on_reaches_another_view_where_few_are_recorded() {
    let shown_ms = NOW_MS - 6_200;
    for (key, expected_ms) in [('[', shown_ms - 2_500), (']', shown_ms + 2_500)] {
        let mut console = console(80, 24);
        console.keys("[[[[[");
        patch_view(&mut console, |view| {
            view.at_ms = shown_ms;
            let recorded = view.recorded.as_mut().expect("a recording");
            recorded.previous_ms = Some(shown_ms - 2_500);
            recorded.next_ms = Some(shown_ms + 2_500);
        });

        console.press(KeyCode::Char(key));
        assert_eq!(console.model.past.map(|past| past.at_ms), Some(expected_ms), "{key}");
    }
}

#[test]
fn the_steps_of_a_failover_stay_in_the_past_beside_the_timeline() {
    let mut console = console(80, 24);
    console.keys("[");
    patch_view(&mut console, |view| {
        view.health.failover = Some(FailoverSteps {
            broker: BrokerId(2),
            state: BrokerState::Killed,
            fenced_after_ms: None,
            elected: 0,
            is_started: false,
            in_sync_after_ms: None,
            missed_records: 0,
        });
    });
    assert_shows(&console.text(), &["Broker 2:  ✓ killed  ○ fenced", "−60 s"]);
}

#[test]
fn wire_blames_only_a_filter_that_is_set_and_only_in_the_present() {
    for (keys, reason) in [
        ("3", "No messages yet"),
        ("3/x", "changes the filter"),
        ("3[", "Old messages are not kept."),
    ] {
        let mut console = console(80, 24);
        console.keys(keys);
        patch_view(&mut console, |view| view.wire = Some(NetworkMessagesView::default()));
        assert_shows(&console.text(), &[reason]);
    }
}

#[test]
fn marks_are_gone_to_from_the_newest_to_the_oldest() {
    let mut console = console(160, 45);
    console.keys("'");
    assert_eq!(behind_ms(&console), None, "there is none");
    console.keys("[[[m");
    assert!(console.text().contains("Marked 12:04:28.5; ' goes there."), "{}", console.text());
    console.keys("[[[m");
    console.press(KeyCode::End);
    for behind in [3_000, 6_000, 3_000] {
        console.keys("'");
        assert_eq!(behind_ms(&console), Some(behind));
    }
}

#[test]
fn the_mouse_seeks_on_every_screen() {
    let mouse = |kind, column, row| {
        Msg::Mouse(MouseEvent { kind, column, row, modifiers: KeyModifiers::NONE })
    };
    for screen in ['1', '2', '4', '5', '6', '7'] {
        let mut console = console(160, 45);
        console.keys(&screen.to_string());
        let row = console.model.layout().expect("there is room").timeline.y;
        console.send(mouse(MouseEventKind::Down(MouseButton::Left), 148, row));
        console.refresh();
        let clicked = behind_ms(&console).expect("the past");
        assert!((3_000..5_000).contains(&clicked), "{screen}: {clicked}");
        console.send(mouse(MouseEventKind::Drag(MouseButton::Left), 151, row));
        console.refresh();
        assert!(behind_ms(&console).is_some_and(|behind| behind < clicked), "{screen}");
        console.send(mouse(MouseEventKind::Drag(MouseButton::Left), 158, row));
        console.refresh();
        assert_eq!(behind_ms(&console), None, "{screen}: the right end is the present");
    }
}

#[test]
fn the_past_shows_only_records_that_existed_and_were_read() {
    let mut console = console(120, 36);
    console.cluster.scenario = Scenario::Large;
    console.refresh();
    console.keys("5b");
    let wall_ms = console.model.view.wall_ms;
    let record = |offset: i64, ago: i64| DisplayRecord {
        offset,
        timestamp_ms: wall_ms - ago,
        value: Some(format!("value-{offset}")),
        ..DisplayRecord::default()
    };
    let records = vec![record(1, 3_500), record(2, 1_500), record(3, 100)];
    console.send(Msg::Tail(TailUpdate { records, read: 3, ..TailUpdate::default() }));
    let shown = |console: &FakeConsole| {
        [1, 2, 3].map(|offset| console.text().contains(&format!("value-{offset}")))
    };
    assert_eq!(shown(&console), [true; 3], "{}", console.text());
    console.keys("[");
    assert_eq!(shown(&console), [true, true, false]);
    console.keys("[");
    assert_eq!(shown(&console), [true, false, false]);
    console.keys("[[[");
    assert!(console.text().contains("not recorded"), "{}", console.text());
    console.press(KeyCode::End);
    assert_eq!(shown(&console), [true; 3], "nothing was read anew");
}

/// Records come from the present cluster, so a condition that is accepted here would only apply
/// later.
#[test]
fn no_records_are_requested_in_the_past() {
    let open = || {
        let mut console = console(120, 36);
        console.cluster.scenario = Scenario::Large;
        console.refresh();
        console.keys("5b");
        console.terminal_cmds.clear();
        console
    };
    for key in ["/", "o", "t", "f"] {
        let mut console = open();
        console.keys(&format!("[{key}"));
        let messages = console.model.records.as_ref().expect("it is open");
        assert!(messages.prompt.is_none() && console.terminal_cmds.is_empty(), "{key}");
        assert!(
            console.text().contains("Records can only be read in the present."),
            "{key}: {}",
            console.text()
        );
    }
    let mut console = open();
    console.keys("/apple");
    let row = console.model.layout().expect("there is room").timeline.y;
    let press = MouseEventKind::Down(MouseButton::Left);
    console.send(Msg::Mouse(MouseEvent {
        kind: press,
        column: 100,
        row,
        modifiers: KeyModifiers::NONE,
    }));
    console.refresh();
    assert!(behind_ms(&console).is_some());
    console.press(KeyCode::Enter);
    let messages = console.model.records.as_ref().expect("it is open");
    assert!(
        messages.prompt.is_some() && !messages.is_filtered() && console.terminal_cmds.is_empty(),
        "{}",
        console.text()
    );
}

#[test]
fn presenter_mode_shows_each_key_for_three_seconds() {
    let mut console = console(160, 45);
    console.keys("l");
    assert!(console.model.pressed_key.is_none());
    console.send(Msg::Tick(1_000));
    console.keys("P[");
    let last_row =
        |console: &FakeConsole| console.text().lines().last().unwrap_or_default().to_owned();
    assert_shows(&console.text(), &["   [     a second back", "End live"]);
    console.send(Msg::Tick(4_000));
    assert!(!console.text().contains("a second back"), "{}", console.text());
    assert!(last_row(&console).contains("the past is read-only"), "{}", last_row(&console));
    console.keys("P");
    console.press(KeyCode::End);
    assert!(
        last_row(&console).contains("R start") && console.model.pressed_key.is_none(),
        "{}",
        last_row(&console)
    );
}
