//! The pictures of the README and of the pages in `docs`: one per screen, drawn by the program, and
//! up to date.
//!
//! `KAFKARIUM_WRITE_PICTURE=1` updates them.

use super::attached::attached_console;
use super::{learn, pipelines};
use crate::support::console::fake::Scenario;
use crate::support::console::{FakeConsole, faults_console, theme};
use kafkarium_tui::screenshot;
use kafkarium_tui::theme::ThemeName;
use ratatui::buffer::Buffer;

/// A file in `docs/`, and what it shows.
fn screenshots() -> [(&'static str, Buffer); 8] {
    let screen = |keys: &str| {
        let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
        console.keys(keys);
        console.refresh();
        console.buffer()
    };
    [
        ("console.svg", FakeConsole::dark(Scenario::Failover, 160, 45).buffer()),
        ("attach.svg", attached_console(Scenario::Failover, false, 120, 36).buffer()),
        ("learn.svg", learn::question_screenshot()),
        ("groups.svg", screen("4")),
        ("topics.svg", screen("5")),
        ("pipelines.svg", pipelines::console_with_records(120, 36).buffer()),
        ("pipelines-lesson.svg", learn::pipelines_screenshot()),
        ("faults.svg", faults_console(theme(ThemeName::Dark), 120, 36, "lll").buffer()),
    ]
}

#[test]
fn the_screenshots_in_the_pages_are_not_stale() {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    let page = |name: &str| std::fs::read_to_string(root.join(name)).expect("a page");
    let pages = ["docs/console.md", "docs/attach.md", "docs/pipelines.md"].map(page).concat();
    let readme = page("README.md");
    let mut stale = Vec::new();
    for (name, buffer) in screenshots() {
        let file = root.join("docs").join(name);
        let drawn = screenshot::to_svg(&buffer, &theme(ThemeName::Dark));
        if std::env::var_os("KAFKARIUM_WRITE_PICTURE").is_some() {
            std::fs::write(&file, &drawn).expect("written");
        }
        if std::fs::read_to_string(&file).ok() != Some(drawn) {
            stale.push(name);
        }
        let is_shown =
            readme.contains(&format!("(docs/{name})")) || pages.contains(&format!("({name})"));
        assert!(is_shown, "no page shows {name}");
    }
    assert!(
        stale.is_empty(),
        "{stale:?} in docs/ are stale: CONTRIBUTING.md says how they are written"
    );
}
