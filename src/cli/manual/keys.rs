//! The console's keys in `docs/reference/keys.md`, from the tables of keys.
//!
//! Invariant: a key with the same meaning on several screens is described once.

use super::reference::escape_cell;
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
    let has = |keys: ScreenKeymap| {
        keys.help_rows().any(|(_, key, meaning)| (key, meaning) == (key_label, help))
    };
    pages::ALL.iter().filter(|sheet| has(sheet.keys)).map(|sheet| sheet.name).collect()
}

/// Whether a screen's row only repeats what its keys do everywhere: move, change the pane, list the
/// actions or filter.
fn is_global_meaning(key_label: &str, help: &str) -> bool {
    ["j k ↓ ↑", "h j k l", "Tab"].contains(&key_label) || ["all actions", "filter"].contains(&help)
}

fn is_digit(key_label: &str) -> bool {
    key_label.parse::<u8>().is_ok()
}

/// The keys of every screen, those of single screens, and those of time.
pub(super) fn keys_section() -> String {
    format!(
        "{}\n## Time\n\n{}{}",
        global_keys_table(HelpSection::Everywhere),
        global_keys_table(HelpSection::Time),
        screen_keys_table()
    )
}

/// A table for each screen, with the keys that only it has, and one table of the keys that several
/// screens share.
fn screen_keys_table() -> String {
    let mut rows: Vec<(Vec<&str>, Vec<String>)> = Vec::new();
    for sheet in pages::ALL {
        for (requirement, key_label, help) in sheet.keys.help_rows() {
            if is_global_meaning(key_label, help) {
                continue;
            }
            let screens = screens_with_key(key_label, help);
            let screens =
                if screens.len() < SHARED_SCREENS_MIN { vec![sheet.name] } else { screens };
            let key =
                format!("| {} | {} |", format_keys(key_label), format_effect(*requirement, help));
            match rows.iter_mut().find(|(known, _)| *known == screens) {
                Some((_, keys)) if keys.contains(&key) => {}
                Some((_, keys)) => keys.push(key),
                None => rows.push((screens, vec![key])),
            }
        }
    }

    rows.sort_by_key(|(screens, _)| screens.len());
    let mut text = String::new();
    let mut shared_rows = String::new();
    for (screens, keys) in rows {
        if let [screen] = screens.as_slice() {
            let own_rows = keys.join("\n");
            let _ = writeln!(text, "\n## {screen}\n\n| key | effect |\n|---|---|\n{own_rows}");
        } else {
            for key in keys {
                let _ = writeln!(shared_rows, "{key} {} |", screens.join(", "));
            }
        }
    }

    text.push_str("\n## Several screens\n\n| key | effect | screens |\n|---|---|---|\n");
    text.push_str(&shared_rows);
    text
}

/// The keys of a section of the help with their effects, several to a row, without the digits that
/// open screens.
fn global_keys_table(group: HelpSection) -> String {
    let keys: Vec<String> = KEYMAP
        .iter()
        .filter(|binding| {
            binding.group == group && !binding.help.is_empty() && !is_digit(binding.keys)
        })
        .map(|binding| {
            format!(
                "{} | {}",
                format_keys(binding.keys),
                format_effect(binding.requirement, binding.help)
            )
        })
        .collect();

    let mut text =
        format!("|{}\n|{}\n", " key | effect |".repeat(PER_ROW), "---|---|".repeat(PER_ROW));
    for row in keys.chunks(PER_ROW) {
        let _ = writeln!(text, "| {} |", row.join(" | "));
    }
    text
}

/// The effect of a key, with the clusters on which it works.
fn format_effect(requirement: KeyBindingRequirement, help: &str) -> String {
    let where_it_works = match requirement {
        KeyBindingRequirement::Simulation
        | KeyBindingRequirement::Step
        | KeyBindingRequirement::Rewind => " (simulated)",
        KeyBindingRequirement::Refresh => " (attached)",
        _ => "",
    };
    format!("{}{where_it_works}", escape_cell(help))
}

/// Keys as code: `j` `k`.
fn format_keys(key_label: &str) -> String {
    key_label
        .split(' ')
        .map(|key| {
            if ["–", "…"].contains(&key) {
                key.to_owned()
            } else {
                format!("`{}`", escape_cell(key))
            }
        })
        .collect::<Vec<_>>()
        .join(" ")
}
