//! Nothing changes by accident: an incomplete command at `:` does not run, and `↵` in a menu shows
//! the effect before it acts.

use super::run_in_palette;
use crate::support::console::FakeConsole;
use crate::support::console::fake::Scenario;
use kafkarium_command::parse_line;
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::model::Screen;
use kafkarium_tui::overlays::Dialog;

/// On each screen, a user who only presses `↵` changes nothing.
#[test]
fn enter_alone_never_changes_the_cluster() {
    for keys in ["", "7", "77", "5", "6"] {
        let mut console = FakeConsole::dark(Scenario::Failover, 80, 24);
        console.keys(keys);
        // In a menu of changes, the first `↵` shows the effect and the second one acts.
        let presses = if keys.is_empty() || keys == "5" { 12 } else { 2 };
        (0..presses).for_each(|_| console.press(KeyCode::Enter));
        let changes = console
            .cluster
            .submitted
            .iter()
            .filter(|line| !parse_line(line).is_ok_and(|it| it.is_read_only()));
        assert_eq!(changes.count(), 0, "{keys}: {:?}", console.cluster.submitted);
    }
}

#[test]
fn a_menu_previews_its_command_before_it_runs_it() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 80, 24);
    console.keys("lX");
    console.press(KeyCode::Enter);
    assert!(console.cluster.submitted.is_empty());
    assert!(console.text().contains("again to run: link cut 2 1"), "{}", console.text());
    console.press(KeyCode::Down);
    console.press(KeyCode::Enter);
    assert!(console.cluster.submitted.is_empty(), "another line is told anew");
    console.press(KeyCode::Enter);
    assert_eq!(console.cluster.submitted, ["link cut 2 3"]);
}

#[test]
fn words_that_people_type_lead_to_what_they_mean() {
    for (word, screen) in [
        ("lag", Screen::Groups),
        ("offsets", Screen::Groups),
        ("offset", Screen::Groups),
        ("play", Screen::Learn),
        ("topics", Screen::Topics),
        ("controller", Screen::Quorum),
    ] {
        let mut console = FakeConsole::dark(Scenario::Failover, 80, 24);
        run_in_palette(&mut console, word);
        assert_eq!((console.model.screen, console.model.overlays.len()), (screen, 0), "{word}");
        assert!(console.cluster.submitted.is_empty());
    }
    let line = |console: &FakeConsole| match console.model.overlays.last() {
        Some(Dialog::Palette(palette)) => palette.line().to_owned(),
        other => panic!("{other:?}"),
    };
    for (typed, completed) in [
        ("failover", "learn leader-failover"),
        ("bro", "broker "),
        ("broker", "broker "),
        ("broker ", "broker list"),
        ("topic", "topic "),
        ("unclean", "elect unclean "),
        ("kil", "kill "),
        ("kill", "kill "),
        // A similar name is not completed, and no broker is chosen for the user.
        ("lagg", "lagg"),
        ("kill ", "kill "),
    ] {
        let mut console = FakeConsole::dark(Scenario::Failover, 80, 24);
        run_in_palette(&mut console, typed);
        assert_eq!(line(&console), completed, "{typed}");
        assert!(console.cluster.submitted.is_empty(), "{typed}: {:?}", console.cluster.submitted);
    }
}

#[test]
fn an_irreversible_command_needs_confirmation_and_shows_its_effect() {
    for (line, takes) in [
        ("topic delete orders", "610 MB of records"),
        ("topic alter orders --partitions 12", "partitions cannot be removed"),
        ("config alter topic orders --set retention.ms=1000", "It cannot be undone"),
        ("branch", "forgotten"),
    ] {
        let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
        run_in_palette(&mut console, line);
        assert!(
            console.cluster.submitted.is_empty() && console.text().contains(takes),
            "{line}: {}",
            console.text()
        );
        console.keys("D");
        assert_eq!(console.cluster.submitted, [line]);
    }
}
