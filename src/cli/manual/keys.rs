//! The console's keys in `docs/console.md`, from the table of keys and the help of each screen.
//!
//! Invariant: the page has the texts of `?`; a key with the same meaning on several screens is described once.

use super::reference::escape_cell;
use crate::cli::grouped_help::wrapping_options;
use kafkarium_tui::key_binding::{HelpSection, KeyBindingRequirement, ScreenKeymap};
use kafkarium_tui::keymap::KEYMAP;
use kafkarium_tui::overlays::help::pages;
use std::fmt::Write as _;

/// The number of keys in a row of a table.
const PER_ROW: usize = 3;

/// A key with the same meaning on at least this many screens is described once.
const SHARED_SCREENS_MIN: usize = 3;

/// The screens on which a key has this meaning.
fn screens_with_key(key_label: &str, help: &str) -> Vec<&'static str> {
    let has = |keys: ScreenKeymap| keys.help_rows().any(|(_, key, meaning)| (key, meaning) == (key_label, help));
    pages::ALL.iter().filter(|sheet| has(sheet.keys)).map(|sheet| sheet.name).collect()
}

/// How to read each screen, and the keys that only it has.
pub(super) fn screens_section() -> String {
    let mut text = String::new();
    for sheet in pages::ALL {
        let reading: Vec<String> = sheet.help.iter().map(|part| textwrap::fill(part, wrapping_options(120))).collect();
        let _ = write!(text, "### {}\n\n{}\n\n", sheet.name, reading.join("\n\n"));
        let own = sheet
            .keys
            .help_rows()
            .filter(|(_, key_label, help)| screens_with_key(key_label, help).len() < SHARED_SCREENS_MIN);
        write_key_table(
            &mut text,
            own.map(|(requirement, key_label, help)| key_cells(*requirement, key_label, help)).collect(),
        );
    }
    text
}

/// The keys that several screens have.
fn shared_keys_section() -> String {
    let mut text = "### On several screens\n\n| key | what it does | screens |\n|---|---|---|\n".to_owned();
    let mut listed = Vec::new();
    for (_, key_label, help) in pages::ALL.iter().flat_map(|sheet| sheet.keys.help_rows()) {
        let screens = screens_with_key(key_label, help);
        if screens.len() >= SHARED_SCREENS_MIN && !listed.contains(&(key_label, help)) {
            listed.push((key_label, help));
            let _ = writeln!(text, "| {} | {} | {} |", format_keys(key_label), escape_cell(help), screens.join(", "));
        }
    }
    text + "\n"
}

/// The keys that mean the same on every screen, and those of time.
pub(super) fn global_keys_section() -> String {
    let mut text = shared_keys_section();
    for (title, group) in [("On every screen", HelpSection::Everywhere), ("Time", HelpSection::Time)] {
        let _ = write!(text, "### {title}\n\n");
        let rows = KEYMAP.iter().filter(|binding| binding.group == group && !binding.help.is_empty());
        write_key_table(
            &mut text,
            rows.map(|binding| key_cells(binding.requirement, binding.keys, binding.help)).collect(),
        );
    }
    text
}

/// Keys with their effects, several to a row.
fn write_key_table(text: &mut String, keys: Vec<String>) {
    let columns = PER_ROW.min(keys.len());
    let _ = writeln!(text, "|{}\n|{}", " key | effect |".repeat(columns), "---|---|".repeat(columns));
    for row in keys.chunks(PER_ROW) {
        let _ = writeln!(text, "| {} |", row.join(" | "));
    }
    text.push('\n');
}

/// A key with its effect, as two cells.
fn key_cells(requirement: KeyBindingRequirement, key_label: &str, help: &str) -> String {
    let where_it_works = match requirement {
        KeyBindingRequirement::Step | KeyBindingRequirement::Rewind => " (simulated clusters)",
        _ => "",
    };
    format!("{} | {}{where_it_works}", format_keys(key_label), escape_cell(help))
}

/// Keys as code: `j` `k`.
fn format_keys(key_label: &str) -> String {
    let mark =
        |key: &str| if ["–", "…"].contains(&key) { key.to_owned() } else { format!("`{}`", escape_cell(key)) };
    key_label.split(' ').map(mark).collect::<Vec<_>>().join(" ")
}
