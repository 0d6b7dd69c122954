//! The Faults screen at odd sizes, and with one, three and nine brokers.

use crate::support::console::assert_shows;
use crate::support::console::{dark, faults_console};
use kafkarium_command::parse_line;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::draw::draw_console;
use kafkarium_tui::input::{KeyCode, KeyEvent, KeyModifiers};
use kafkarium_tui::model::Model;
use kafkarium_tui::msg::Msg;
use kafkarium_tui::update::update;
use kafkarium_tui::{commands, screenshot};
use kafkarium_view::ConsoleBackend;
use std::sync::Arc;
use std::time::Duration;

#[test]
fn no_size_is_too_odd_for_faults() {
    for (columns, rows) in [(60, 16), (61, 17), (70, 20), (99, 29), (100, 16), (140, 30), (300, 90)]
    {
        for keys in ["", "jjj", "GG", "llllll"] {
            let text = faults_console(dark(), columns, rows, keys).text();
            assert!(text.contains("FROM"), "{columns}x{rows}\n{text}");
        }
    }
}

/// A simulated cluster with a load and faults, and its Faults screen.
fn simulated_screen(brokers: i32, columns: u16, rows: u16, keys: &str) -> String {
    let mut stage = InteractiveSim::new(SimRun::interactive(11, brokers), 11);
    let copies = brokers.min(3);
    let mut execute = |line: &str| {
        let reply = stage.execute(parse_line(line).expect("a command"));
        assert!(reply.is_success(), "{line}: {reply:?}");
        for _ in 0..20 {
            stage.advance(Duration::from_millis(50));
            while stage.advance(Duration::ZERO) {}
        }
    };
    execute(&format!("topic create orders --partitions 6 --replicas {copies}"));
    execute("produce orders --rate 50/s");
    execute("disk slow 1 200ms");
    execute("link lose clients to 1 5%");
    if brokers > 1 {
        execute("link cut 1 to 2");
        execute("link delay 2 3 120ms --jitter 40ms");
    }
    let palette = Arc::from(commands::palette_commands(stage.command_docs()));
    let mut model = Model::new(dark(), palette, ratatui::layout::Rect::new(0, 0, columns, rows));
    let mut refresh = |model: &mut Model| {
        for _ in 0..3 {
            let view = stage.view(&model.view_request());
            update(model, Msg::View(view));
        }
    };
    refresh(&mut model);
    for key in std::iter::once('7').chain(keys.chars()) {
        update(&mut model, Msg::Key(KeyEvent::new(KeyCode::Char(key), KeyModifiers::NONE)));
        refresh(&mut model);
    }
    let mut buffer = ratatui::buffer::Buffer::empty(model.area);
    draw_console(&model, &model.view, &model.theme, model.area, &mut buffer);
    let steps =
        kafkarium_tui::numbers::format_count(model.view.host.world.map_or(0, |world| world.steps));
    screenshot::to_text(&buffer)
        .replace(&format!("step {steps} "), &format!("step {} ", "n".repeat(steps.chars().count())))
}

#[test]
fn one_three_and_nine_brokers_with_faults() {
    for (columns, rows) in [(160, 45), (120, 36), (80, 24)] {
        for brokers in [1, 3, 9] {
            assert_shows(
                &simulated_screen(brokers, columns, rows, ""),
                &["FROM", "Link 1 → ", "Active faults", "1 of "],
            );
        }
    }
}
