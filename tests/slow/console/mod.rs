//! The console at odd sizes and with random keys. Most of the modules run it on a simulated
//! cluster.

mod accidents;
mod after_failover;
mod applications;
mod calm;
mod causes;
mod charts;
mod clients;
mod columns;
mod company;
mod controllers;
mod course;
mod dashboard;
mod end_to_end;
mod events;
mod failover;
mod faults;
mod first_jobs;
mod habits;
mod incident_clock;
mod incidents;
mod learn;
mod lesson_commands;
mod lesson_markdown;
mod lesson_pages;
mod lesson_pictures;
mod messages;
mod offered_keys;
mod partition;
mod piped_input;
mod presenter;
mod produce_consume_kill;
mod properties;
mod saving;
mod scene;
mod selection;
mod simulated;
mod statements;
mod topics;
mod traffic;
mod traps;

use crate::support::console::FakeConsole;
use crate::support::console::fake::Scenario;
use crate::support::sample;
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::msg::Msg;

/// Around every breakpoint and far from them, each state and each dialog must be drawn without
/// leaving the buffer.
#[test]
fn no_size_is_too_odd() {
    const COLUMNS: [u16; 17] =
        [1, 2, 5, 30, 59, 60, 61, 79, 80, 99, 100, 119, 139, 140, 179, 180, 210];
    const ROWS: [u16; 14] = [1, 2, 5, 15, 16, 17, 23, 24, 29, 30, 39, 40, 60, 70];
    let mut consoles: Vec<FakeConsole> =
        Scenario::ALL.into_iter().map(|scene| FakeConsole::dark(scene, 80, 24)).collect();
    for keys in [":k", "?", "w", "x", "X", "D", "n", "p", "z", "/or", "c"] {
        let mut console = FakeConsole::dark(Scenario::Failover, 80, 24);
        console.keys(keys);
        console.send(Msg::Notice {
            is_ok: false,
            text: "It did not work, and this is a rather long reason for it".into(),
        });
        consoles.push(console);
    }
    for console in &mut consoles {
        for (columns, rows) in
            sample(COLUMNS.into_iter().flat_map(|columns| ROWS.map(|rows| (columns, rows))), 5)
        {
            console.send(Msg::Resize(columns, rows));
            console.buffer();
        }
    }
}

/// A long walk of arbitrary keys over arbitrary sizes, in every state: nothing panics.
#[test]
fn no_keys_are_too_odd() {
    let keys: Vec<KeyCode> = " .-=+{}'ZkjhlgGKRSOXHupcnDszd1:/?wxyq#éW3"
        .chars()
        .map(KeyCode::Char)
        .chain([
            KeyCode::Enter,
            KeyCode::Esc,
            KeyCode::Tab,
            KeyCode::BackTab,
            KeyCode::Up,
            KeyCode::Down,
        ])
        .chain([
            KeyCode::PageDown,
            KeyCode::PageUp,
            KeyCode::End,
            KeyCode::Home,
            KeyCode::Backspace,
            KeyCode::Delete,
        ])
        .collect();
    let mut state = 0x2545_f491_4f6c_dd1d_u64;
    let mut next = move |below: usize| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        (state % below as u64) as usize
    };
    for scene in Scenario::ALL {
        let mut console = FakeConsole::dark(scene, 100, 30);
        for step in 0..400 {
            console.press(keys[next(keys.len())]);
            if step % 40 == 0 {
                console.send(Msg::Resize(next(220) as u16 + 1, next(70) as u16 + 1));
                console.refresh();
            }
            if step % 10 == 0 {
                console.buffer();
            }
        }
    }
}
