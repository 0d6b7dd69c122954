//! A key that is held down does not answer its own question, and two presses do.

use crate::support::console::driven::DrivenConsole;
use crate::support::console::fake::{FakeCluster, Scenario};
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseEvent, MouseEventKind};
use kafkarium_tui::msg::{Cmd, Msg};

/// The keys that lead to a question, the key that asks and confirms it, and the cluster for that.
const QUESTIONS: [(&str, KeyCode, Scenario); 5] = [
    ("", KeyCode::Char('D'), Scenario::Healthy),
    ("x", KeyCode::Char('D'), Scenario::Healthy),
    ("l", KeyCode::Char('O'), Scenario::Healthy),
    ("lX", KeyCode::Enter, Scenario::Healthy),
    ("", KeyCode::Char('q'), Scenario::Large),
];

fn console_after(keys: &str, scenario: Scenario) -> DrivenConsole<FakeCluster> {
    let mut console = DrivenConsole::new(FakeCluster::new(scenario));
    console.keys(keys);
    console
}

fn change_count(console: &DrivenConsole<FakeCluster>) -> usize {
    console.backend.submitted.len() + usize::from(console.driver.outbox.contains(&Cmd::Quit))
}

#[test]
fn a_held_key_confirms_nothing_until_it_is_pressed_again() {
    for (keys, key, scenario) in QUESTIONS {
        let mut console = console_after(keys, scenario);
        for pause_ms in [500, 33, 33, 100, 200, 33, 1_000] {
            console.press(key);
            console.wait(pause_ms);
        }
        assert_eq!(change_count(&console), 0, "{keys} {key:?}");

        console.press(key);
        console.wait(150);
        assert_eq!(change_count(&console), 1, "{keys} {key:?}");
    }
}

#[test]
fn a_second_press_takes_effect_after_its_delay() {
    for (keys, key, scenario) in QUESTIONS {
        let mut console = console_after(keys, scenario);
        console.press(key);
        console.press(key);
        console.wait(149);
        assert_eq!(change_count(&console), 0, "{keys} {key:?}");

        console.wait(1);
        assert_eq!(change_count(&console), 1, "{keys} {key:?}");
    }
}

#[test]
fn a_key_that_is_typed_ahead_follows_the_confirmation_and_a_kill_does_not_wait() {
    let console = console_after("lOOH", Scenario::Healthy);
    assert_eq!(console.backend.submitted, ["powerloss 2", "heal"]);

    let console = console_after("lK", Scenario::Healthy);
    assert_eq!(console.backend.submitted, ["kill 2"]);
}

#[test]
fn a_delayed_press_ends_with_its_question() {
    let mut console = console_after("DD", Scenario::Healthy);
    console.press(KeyCode::Esc);
    console.wait(1_000);
    assert_eq!((change_count(&console), console.driver.model.overlays.len()), (0, 0));

    console.keys("DD");
    console.driver.model.overlays.clear();
    console.wait(1_000);
    assert_eq!((change_count(&console), console.driver.model.overlays.len()), (0, 0));
}

#[test]
fn the_mouse_neither_confirms_nor_releases_a_held_key() {
    let kind = MouseEventKind::ScrollUp;
    let wheel = MouseEvent { kind, column: 50, row: 20, modifiers: KeyModifiers::NONE };
    for (keys, key, scenario) in QUESTIONS {
        let mut console = console_after(keys, scenario);
        console.press(key);
        console.wait(500);

        // Seven repeats a second are the slowest that the manual promises.
        for _ in 0..10 {
            console.press(key);
            console.driver.on_input(&mut console.backend, Msg::Mouse(wheel), console.now);
            console.wait(143);
        }
        console.wait(1_000);
        assert_eq!(change_count(&console), 0, "{keys} {key:?}");
    }
}
