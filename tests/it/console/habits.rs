//! Expectations of any console: no active control is hidden, everything that looks like a button is
//! one, and input can be left.

use crate::support::console::fake::Scenario;
use crate::support::console::{FakeConsole, patch_view, theme};
use kafkarium_tui::headline;
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::model::Screen;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::overlays::Dialog;
use kafkarium_tui::text_input::INPUT_CHARS_MAX;
use kafkarium_tui::theme::{ColorDepth, ThemeName};
use kafkarium_view::{ClusterHostView, SimulationInfo};

#[test]
fn a_click_on_a_tab_opens_it() {
    for (columns, rows) in [(80, 24), (120, 36), (160, 45)] {
        let mut console = FakeConsole::dark(Scenario::Healthy, columns, rows);
        for &screen in Screen::ALL {
            let text = console.text();
            let tabs = text.lines().nth(1).expect("the tabs");
            let key = if tabs.contains(screen.name()) { screen.tab_key() } else { "? more" };
            let before = tabs.split(&format!(" {key}")).next().expect("the tab");
            let column = before.chars().count() as u16 + 1;
            let kind = MouseEventKind::Down(MouseButton::Left);
            console.send(Msg::Mouse(MouseEvent {
                kind,
                column,
                row: 1,
                modifiers: KeyModifiers::NONE,
            }));
            console.refresh();
            assert_eq!(console.model.screen, screen, "{columns}x{rows}");
        }
    }
}

#[test]
fn typed_and_pasted_text_has_a_limit_that_is_reported() {
    let long = "x".repeat(100_000);
    for keys in [":", "/", "p", "5/", "4/", "3/"] {
        let mut console = FakeConsole::dark(Scenario::Healthy, 80, 24);
        console.keys(keys);
        console.send(Msg::Paste(long.clone()));
        assert!(
            console.model.toasts.iter().any(|toast| toast.title.contains("8,192 characters")),
            "{keys}"
        );
        console.send(Msg::Paste(long.clone()));
        console.keys("yz");
        let typed = match (console.model.overlays.last(), &console.model.filter_input) {
            (Some(Dialog::Palette(palette)), _) => palette.line().chars().count(),
            (None, Some(filter)) => filter.input.value().chars().count(),
            _ => INPUT_CHARS_MAX,
        };
        assert_eq!(typed, INPUT_CHARS_MAX, "{keys}");
    }
}

#[test]
fn a_preview_of_one_screen_does_not_hide_the_keys_of_another() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 80, 24);
    console.cluster.link_faults = true;
    console.keys("17l");
    console.keys("9");
    assert!(console.model.pending_confirm.is_none());
    let text = console.text();
    assert!(text.lines().last().is_some_and(|hints| hints.contains("read it")), "{text}");
}

#[test]
fn a_message_has_rows_of_its_own_and_replaces_the_one_before() {
    for (columns, rows) in [(80, 24), (120, 36), (160, 45)] {
        let mut console = FakeConsole::dark(Scenario::Failover, columns, rows);
        let body_end = usize::from(console.model.layout().expect("large enough").body.bottom());
        let before = console.text();
        console.send(Msg::Notice { is_ok: false, text: "17 were refused".into() });
        console.send(Msg::Tick(2_000));
        console.send(Msg::Notice { is_ok: false, text: "Something did not work out".into() });

        // Only the oldest event has made room.
        let after = console.text();
        assert!(after.contains("did not work out") && !after.contains("17 were"), "{after}");
        assert!(before.lines().take(body_end).eq(after.lines().take(body_end)), "{after}");
        assert!(
            after.contains("┃ now") && (rows == 24 || after.contains("orders-0 led by 3")),
            "{after}"
        );
        assert_eq!(before.lines().last(), after.lines().last());

        // A form's keys are in its last row.
        console.keys("p");
        let with_form = console.text();
        assert!(
            with_form.contains("did not work out") && with_form.contains("Esc cancel"),
            "{with_form}"
        );
    }
}

#[test]
fn w_explains_the_headline_on_every_screen() {
    for scene in [
        Scenario::Failover,
        Scenario::BeforeFencing,
        Scenario::NoController,
        Scenario::CatchingUp,
        Scenario::Healthy,
    ] {
        for &screen in Screen::ALL {
            let mut console = FakeConsole::dark(scene, 120, 36);
            console.keys(screen.tab_key());
            let about = headline::cluster_headline(&console.model.view).subject;
            console.keys("w");
            let requested = console.model.view_request().explain;
            assert_eq!(requested, Some(about), "{}", screen.name());
        }
    }
}

#[test]
fn a_theme_applies_in_sixteen_colours_and_reports_if_it_is_active_already() {
    let mut console = FakeConsole::new(
        Scenario::Healthy,
        theme(ThemeName::Dark).with_color_depth(ColorDepth::Ansi16),
        80,
        24,
    );
    let before = console.buffer();
    super::run_in_palette(&mut console, "theme light");
    assert_ne!(before.content[0].bg, console.buffer().content[0].bg);
    super::run_in_palette(&mut console, "theme light");
    assert!(console.text().contains("already light"), "{}", console.text());
}

#[test]
fn where_there_is_no_address_the_clipboard_is_left_alone() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 80, 24);
    patch_view(&mut console, |view| {
        let world = Some(SimulationInfo { seed: 1, branch: 1, ..SimulationInfo::default() });
        view.host =
            ClusterHostView { bootstrap_servers: String::new(), world, ..view.host.clone() };
    });
    let action =
        kafkarium_tui::update::update(&mut console.model, Msg::Key(KeyCode::Char('y').into()));
    assert!(!action.iter().any(|cmd| matches!(cmd, Cmd::Copy(_))), "{action:?}");
    assert!(console.text().contains("nothing to copy"), "{}", console.text());
}

#[test]
fn a_wide_header_shows_the_http_address_beside_the_bootstrap_servers() {
    for (columns, rows, shown) in [(90, 45, "HTTP :9308"), (240, 60, "http://127.0.0.1:9308")] {
        let mut console = FakeConsole::dark(Scenario::Healthy, columns, rows);
        patch_view(&mut console, |view| view.host.http = Some("http://127.0.0.1:9308".to_owned()));
        let text = console.text();
        let header = text.lines().next().expect("a header");
        assert!(header.contains(shown) && header.contains("9092"), "{header}");
    }
}

/// Other viewers, also of a recording, only see that there is a password.
#[test]
fn a_password_is_masked_while_it_is_typed() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 120, 36);
    console.keys(":");
    console.send(Msg::Paste("config alter broker 1 --set ssl.key.password=hunter".into()));
    console.keys("2");
    let text = console.text();
    assert!(text.contains("ssl.key.password=•••••••") && !text.contains("hunter"), "{text}");
    let line = match console.model.overlays.last() {
        Some(Dialog::Palette(palette)) => palette.line(),
        other => panic!("{other:?}"),
    };
    assert_eq!(
        line, "config alter broker 1 --set ssl.key.password=hunter2",
        "the line itself stays as it is"
    );
}
