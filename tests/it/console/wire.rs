//! The Wire screen on a simulated cluster: messages of a load, a dropped message, a held link, a
//! killed broker, and rewinding.

use crate::support::console::assert_shows;
use crate::support::console::simulated::SimConsoles;
use crate::support::console::{style_grid, theme};
use kafkarium_command::parse_line;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::draw::draw_console;
use kafkarium_tui::input::{
    KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind,
};
use kafkarium_tui::model::Model;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::theme::{Theme, ThemeName};
use kafkarium_tui::update::update;
use kafkarium_tui::{commands, screenshot};
use kafkarium_view::{
    ConsoleBackend, NetworkMessageRow, NetworkMessageState, NetworkMessagesRequest,
    NetworkMessagesView, ViewRequest, ViewTimeMode,
};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use std::assert_matches;
use std::sync::Arc;
use std::time::Duration;

/// A simulated cluster with a seed and a load, and its Wire screen.
struct WireFixture {
    stage: InteractiveSim,
}

impl WireFixture {
    fn new(seed: u64) -> WireFixture {
        let mut fixture =
            WireFixture { stage: InteractiveSim::new(SimRun::interactive(seed, 3), seed) };
        fixture.advance(1_500);
        fixture.execute("topic create orders --partitions 1 --replicas 3");
        fixture.execute("produce orders --rate 20/s");
        fixture.advance(2_500);
        fixture
    }

    fn execute(&mut self, line: &str) {
        let reply = self.stage.execute(parse_line(line).expect("a command"));
        assert!(reply.is_success(), "{line}: {reply:?}");
    }

    fn advance(&mut self, milliseconds: u64) {
        self.stage.advance(Duration::from_millis(milliseconds));
        while self.stage.advance(Duration::ZERO) {}
    }

    fn wire(&mut self, filter: &str) -> NetworkMessagesView {
        let wire_request = NetworkMessagesRequest {
            filter: filter.to_owned(),
            ..NetworkMessagesRequest::default()
        };
        let request = ViewRequest { wire: Some(wire_request), ..ViewRequest::default() };
        self.stage.view(&request).wire.clone().expect("a watched world records")
    }

    fn snapshot(&mut self, theme: Theme, columns: u16, rows: u16, keys: &[KeyCode]) -> String {
        let palette = Arc::from(commands::palette_commands(self.stage.command_docs()));
        let mut model = Model::new(theme, palette, Rect::new(0, 0, columns, rows));
        for code in [KeyCode::Char('3')].iter().chain(keys) {
            update(&mut model, Msg::Key(KeyEvent::new(*code, KeyModifiers::NONE)));
            let view = self.stage.view(&model.view_request());
            update(&mut model, Msg::View(view));
        }
        model.toasts.clear();
        let mut buffer = Buffer::empty(model.area);
        draw_console(&model, &model.view, &model.theme, model.area, &mut buffer);
        // How many happenings it took is none of the picture's business.
        let steps = kafkarium_tui::numbers::format_count(
            model.view.host.world.map_or(0, |world| world.steps),
        );
        let step = format!("step {} ", "n".repeat(steps.chars().count()));
        format!(
            "{}\n{}",
            screenshot::to_text(&buffer).replace(&format!("step {steps} "), &step),
            style_grid(&buffer)
        )
    }

    /// Pauses the cluster while the next request of a producer is in transit.
    fn pause_on_produce(&mut self) {
        if !matches!(self.stage.view(&ViewRequest::default()).clock, ViewTimeMode::Paused { .. }) {
            self.execute("pause");
        }
        for _ in 0..5_000 {
            self.execute("step");
            let wire = self.wire("produce");
            if wire
                .messages
                .last()
                .is_some_and(|message| message.state.is_in_flight() && !message.is_response)
            {
                return;
            }
        }
        panic!("nobody produced");
    }
}

#[test]
fn every_label_of_a_refused_write_shows_its_failure() {
    let mut fixture = WireFixture::new(7);
    fixture.execute("fail Produce NOT_ENOUGH_REPLICAS");
    fixture.advance(500);

    let wire = fixture.wire("produce");
    let refusal = wire.messages.iter().rfind(|message| message.error.is_some()).expect("a refusal");
    assert_eq!(&*refusal.summary, "NOT_ENOUGH_REPLICAS: Produce orders-0");
    let expected =
        ["NOT_ENOUGH_REPLICAS: Produce", "NOT_ENOUGH_REPLICAS", "error: Produce", "error"];
    assert_eq!(*refusal.short_labels, expected);
}

#[test]
fn messages_in_flight() {
    let mut fixture = WireFixture::new(7);
    fixture.pause_on_produce();
    for (columns, rows) in [(80, 24), (160, 45)] {
        let screen = fixture.snapshot(theme(ThemeName::Dark), columns, rows, &[]);
        insta::assert_snapshot!(format!("wire_{columns}x{rows}"), screen);
    }
}

#[test]
fn the_producer_keeps_its_lifeline_and_clients_share_one_only_without_room() {
    let mut fixture = WireFixture { stage: InteractiveSim::new(SimRun::interactive(7, 3), 7) };
    fixture.execute("demo");
    fixture.advance(5_000);

    for (columns, rows, names) in [
        (70, 24, &["▸ clients"][..]),
        (80, 24, &["▸ demo ", "▸ others"]),
        (160, 45, &["▸ demo ", "demo-reader", "orders-app-1", "orders-app-2"]),
    ] {
        let screen = fixture.snapshot(theme(ThemeName::Dark), columns, rows, &[]);
        let header = screen.lines().find(|row| row.contains("● broker 2")).expect("lifelines");
        assert_shows(header, names);
    }
}

#[test]
fn a_silent_controller_leaves_its_lifeline_to_the_producer() {
    let mut sim = SimConsoles::with_controllers(3, 3);
    sim.keys("3");
    let screens = sim.screens();
    assert_eq!(screens.matches("▸ orders ").count(), 2, "{screens}");
}

#[test]
fn the_fields_of_a_message_lie_in_its_bytes() {
    let mut fixture = WireFixture::new(7);
    fixture.pause_on_produce();
    let wire = fixture.wire("produce !answer");
    let detail = wire.detail.expect("the newest message");
    let api =
        detail.fields.iter().find(|field| field.name == "RequestApiVersion").expect("a header");
    let range = api.range.clone().expect("it is bytes");
    let version = wire.messages.last().and_then(|message| message.version).expect("a client's");
    assert_eq!(detail.bytes[range], version.to_be_bytes());
    let screen = fixture.snapshot(theme(ThemeName::Dark), 80, 24, &[KeyCode::Enter, KeyCode::Down]);
    assert_shows(&screen, &["▍RequestApiVersion", "2–4", "-1 all in-sync replicas"]);
}

#[test]
fn dropped_and_held_messages_are_shown() {
    let mut fixture = WireFixture::new(7);
    fixture.execute("drop next response of Produce");
    fixture.advance(400);
    let dropped = |wire: &NetworkMessagesView| {
        wire.messages
            .iter()
            .filter(|message| matches!(message.state, NetworkMessageState::Dropped(..)))
            .count()
    };
    assert_eq!(dropped(&fixture.wire("produce")), 1);
    fixture.execute("link hold 1 to 2");
    fixture.advance(400);
    assert!(
        fixture.wire("").messages.iter().any(|message| message.state == NetworkMessageState::Held)
    );
    fixture.execute("link release 1 to 2");
    fixture.advance(400);
    assert!(
        fixture.wire("").messages.iter().all(|message| message.state != NetworkMessageState::Held)
    );
}

#[test]
fn predicted_messages_are_sent_as_predicted() {
    let mut fixture = WireFixture::new(7);
    fixture.execute("pause");
    let predicted = fixture.wire("").following;
    assert!(!predicted.is_empty());
    fixture.execute("run");
    fixture.advance(200);
    let came = fixture.wire("").messages;
    let first = &predicted[0];
    let same = came.iter().find(|message| message.id == first.id).expect("it was sent");
    assert_eq!((same.sent_us, &same.summary), (first.sent_us, &first.summary));
}

/// The number of the message that arrives next among those that words let through.
fn next_message_id(wire: &NetworkMessagesView) -> u64 {
    wire.detail.as_ref().expect("a message is under way").id
}

fn state_of(wire: &NetworkMessagesView, id: u64) -> NetworkMessageState {
    wire.messages.iter().find(|message| message.id == id).expect("it is in the ring").state
}

#[test]
fn a_message_is_delivered_dropped_and_delayed_by_itself() {
    let mut fixture = WireFixture::new(7);
    fixture.pause_on_produce();
    let id = next_message_id(&fixture.wire("produce"));
    fixture.execute(&format!("message delay {id} 120ms"));
    fixture.execute("run 100ms");
    assert!(state_of(&fixture.wire(""), id).is_in_flight());
    // Nothing that the producer sent after it has overtaken it.
    let later = |wire: &NetworkMessagesView| {
        let own = |message: &&NetworkMessageRow| {
            message.id > id && !message.is_response && message.api == "Produce"
        };
        wire.messages.iter().filter(own).map(|message| message.state).collect::<Vec<_>>()
    };
    assert!(later(&fixture.wire("")).iter().all(|state| state.is_in_flight()));
    fixture.execute(&format!("message deliver {id}"));
    fixture.execute("run 1ms");
    assert_matches!(state_of(&fixture.wire(""), id), NetworkMessageState::Delivered(_));
    let refused =
        fixture.stage.execute(parse_line(&format!("message drop {id}")).expect("a command"));
    assert!(!refused.is_success(), "it has arrived");
    fixture.pause_on_produce();
    let id = next_message_id(&fixture.wire("produce"));
    fixture.execute(&format!("message drop {id}"));
    assert_matches!(state_of(&fixture.wire(""), id), NetworkMessageState::Dropped(_, "dropped"));
    // History is repeated with what was done to messages.
    let before: Vec<_> =
        fixture.wire("").messages.iter().map(|message| (message.id, message.state)).collect();
    fixture.execute("rewind 50ms");
    fixture.execute("rewind --end");
    let after: Vec<_> =
        fixture.wire("").messages.iter().map(|message| (message.id, message.state)).collect();
    assert_eq!(before, after);
}

#[test]
fn steps_go_from_message_to_message_and_time_stops_at_an_api() {
    let mut fixture = WireFixture::new(7);
    fixture.execute("break produce");
    fixture.advance(500);
    let wire = fixture.wire("produce");
    let sent = wire.messages.last().expect("somebody produces");
    assert!(sent.state.is_in_flight() && wire.breaks == ["Produce"]);
    let stopped = fixture.stage.view(&ViewRequest::default()).at_ms;
    fixture.advance(500);
    assert_eq!(fixture.stage.view(&ViewRequest::default()).at_ms, stopped, "time is paused");
    let id = sent.id;
    let screen = fixture.snapshot(theme(ThemeName::Dark), 160, 45, &[KeyCode::Tab, KeyCode::Down]);
    assert_shows(&screen, &["Time is paused with 1 message in flight.", "stops at Produce"]);
    fixture.execute("step --message produce");
    assert_matches!(state_of(&fixture.wire(""), id), NetworkMessageState::Delivered(_));
    fixture.execute("break --off");
    fixture.execute("run 200ms");
    assert!(fixture.wire("produce").messages.iter().filter(|message| message.id > id).count() > 2);
}

#[test]
fn keys_and_the_mouse_act_on_the_selected_message() {
    let mut fixture = WireFixture::new(7);
    fixture.pause_on_produce();
    let palette = Arc::from(commands::palette_commands(fixture.stage.command_docs()));
    let mut model = Model::new(theme(ThemeName::Dark), palette, Rect::new(0, 0, 160, 45));
    let press = |model: &mut Model, stage: &mut InteractiveSim, key: char| {
        let cmds = update(model, Msg::Key(KeyEvent::new(KeyCode::Char(key), KeyModifiers::NONE)));
        let view = stage.view(&model.view_request());
        update(model, Msg::View(view));
        cmds
    };
    press(&mut model, &mut fixture.stage, '3');
    let wire = model.view.wire.clone().expect("messages");
    let id = next_message_id(&wire);
    for (key, line) in [('>', "message deliver"), ('d', "message drop"), ('t', "message delay")] {
        let cmds = press(&mut model, &mut fixture.stage, key);
        let is_meant = |cmd: &Cmd| matches!(cmd, Cmd::Submit(given) if given.starts_with(&format!("{line} {id}")));
        assert!(cmds.iter().any(is_meant), "{key}: {cmds:?}");
    }
    assert_eq!(
        press(&mut model, &mut fixture.stage, '.'),
        [Cmd::Submit("step --message".to_owned())]
    );
    assert_eq!(
        press(&mut model, &mut fixture.stage, 'b'),
        [Cmd::Submit("break Produce".to_owned())]
    );
    // The first row of the ladder, and the field that has the first byte.
    let click = |column, row| {
        let kind = MouseEventKind::Down(MouseButton::Left);
        Msg::Mouse(MouseEvent { kind, column, row, modifiers: KeyModifiers::NONE })
    };
    update(&mut model, click(20, 8));
    let selected = model.wire.list.selected.expect("a message was clicked");
    assert!(selected < id && !model.wire.is_detail_focused);
    let view = fixture.stage.view(&model.view_request());
    update(&mut model, Msg::View(view));
    update(&mut model, click(115, 9));
    assert!(model.wire.is_detail_focused);
}

#[test]
fn a_world_that_goes_back_has_the_messages_of_that_time() {
    let mut fixture = WireFixture::new(7);
    fixture.execute("pause");
    let before: Vec<u64> = fixture.wire("").messages.iter().map(|message| message.id).collect();
    fixture.execute("run");
    fixture.advance(2_000);
    fixture.execute("rewind 2s");
    let after: Vec<u64> = fixture.wire("").messages.iter().map(|message| message.id).collect();
    assert_eq!(before.last(), after.last());
    fixture.execute("run");
    fixture.execute("kill 2");
    fixture.advance(600);
    let screen = fixture.snapshot(theme(ThemeName::Dark), 160, 45, &[]);
    assert_shows(&screen, &["Broker 2 died 600 ms ago.", "✕ broker 2"]);
}
