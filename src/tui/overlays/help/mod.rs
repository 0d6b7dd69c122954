//! `?`: the keys of this screen and its explanation, then the shared keys; in a lesson also its terms so far. Typing
//! searches the keys of all screens, Kafka's terms, the lessons and the commands.
//!
//! Invariants: nothing is cut at 80 columns or more. A list has as many columns as its longest entry allows. The help
//! shows how much more there is, and whether a search finds nothing.

pub mod pages;
mod terms;

use super::{DialogContext, draw_dialog_frame, draw_input, scroll_for_key};
use crate::glyphs;
use crate::input::{KeyCode, KeyEvent};
use crate::key_binding::{HelpSection, KeyBinding};
use crate::keymap::{KEYMAP, find_binding};
use crate::model::Model;
use crate::msg::DialogResponse;
use crate::pen::{Pen, StyledText, styled, width, wrap};
use crate::screen::Screen;
use crate::screens::ScreenSpec;
use crate::search::{lesson_matches, matches_search};
use crate::text_input::apply_key;
use crate::theme::{ColorRole, Theme};
use kafkarium_command::CommandDoc;
use kafkarium_lessons::{GlossaryTerm, lessons};
use kafkarium_view::ClusterView;
use ratatui::layout::Rect;
use ratatui::style::Style;
use std::sync::Arc;
use tui_input::Input;

/// The state of the help.
#[derive(Debug, Clone)]
pub struct HelpDialog {
    spec: &'static ScreenSpec,
    /// The terms that the open lesson has used.
    terms: Vec<&'static GlossaryTerm>,
    commands: Arc<[CommandDoc]>,
    search: Input,
    scroll: usize,
}

/// The symbols, with their roles.
const GLYPH_LEGEND: &[(&str, ColorRole, &str)] = &[
    (glyphs::LEADER, ColorRole::Lead, "leader"),
    (glyphs::ALIVE, ColorRole::Sync, "in sync, alive"),
    (glyphs::OUT_OF_SYNC, ColorRole::Lag, "out of sync"),
    (glyphs::DEAD, ColorRole::Dead, "dead, cut or refused"),
    (glyphs::HALTED, ColorRole::Lag, "suspended, stalled"),
    (glyphs::ATTENTION, ColorRole::Lag, "needs attention"),
    (glyphs::FENCED, ColorRole::Dead, "fenced by the controller"),
    (glyphs::STARTING, ColorRole::Lag, "starting, catching up"),
    (glyphs::LAST_COPY, ColorRole::Dead, "eligible leader (ELR)"),
    (glyphs::SLOW, ColorRole::Lag, "slow disk or link"),
    (glyphs::LOSSY, ColorRole::Lag, "loses messages"),
    (glyphs::CONTROLLER, ColorRole::Lead, "active controller"),
    (glyphs::VOTER, ColorRole::Faint, "voter, candidate"),
    (glyphs::COMMITTED, ColorRole::Text, "log: committed"),
    (glyphs::ABOVE_HW, ColorRole::Text, "log: above high watermark"),
    (glyphs::MISSING, ColorRole::Text, "log: missing"),
    (glyphs::CUT, ColorRole::Dead, "log: will be cut"),
];

/// A row of a list: a key or a glyph, and what it means.
type HelpListRow = ((String, Style), &'static str);

impl HelpDialog {
    /// The help of the open screen.
    pub(crate) fn for_model(model: &Model) -> HelpDialog {
        let lesson = model.view.lesson.as_ref().filter(|_| model.screen == Screen::Learn);
        let terms = lesson.map(terms::lesson_terms).unwrap_or_default();
        let commands = Arc::clone(&model.commands);
        HelpDialog { spec: model.screen_spec(), terms, commands, search: Input::default(), scroll: 0 }
    }

    pub(crate) fn on_key(&mut self, key: &KeyEvent, context: DialogContext<'_>) -> DialogResponse {
        let (cells, visible_rows) = self.page_size(context.body_area());
        let lines = self.build_lines(context.theme, context.view, cells).len();
        if let Some(to) = scroll_for_key(self.scroll, key, lines, visible_rows) {
            self.scroll = to;
            return DialogResponse::stay_open();
        }
        match key.code {
            KeyCode::Esc if !self.search.value().is_empty() => {
                self.search = Input::default();
                self.scroll = 0;
                DialogResponse::stay_open()
            }
            KeyCode::Esc | KeyCode::Enter | KeyCode::F(1) => DialogResponse::close(),
            KeyCode::Char('?' | 'q') if self.search.value().is_empty() => DialogResponse::close(),
            // `/`, which starts a search elsewhere, has no effect here.
            KeyCode::Char('/') if self.search.value().is_empty() => DialogResponse::stay_open(),
            _ => {
                if apply_key(&mut self.search, key) {
                    self.scroll = 0;
                }
                DialogResponse::stay_open()
            }
        }
    }

    /// The width of the page and its number of visible lines: the border, the keys, a blank row and the search text take the others.
    fn page_size(&self, area: Rect) -> (u16, usize) {
        let (cells, rows) = dialog_size(area);
        let typed = u16::from(!self.search.value().is_empty());
        (cells.saturating_sub(4), usize::from(rows.saturating_sub(4 + typed)))
    }

    /// Draws the help.
    pub fn draw(&self, pen: &mut Pen<'_>, view: &ClusterView, area: Rect) {
        let keys = [("type", "to search"), ("↑ ↓ PgUp PgDn", "scroll"), ("Esc", "close")];
        let (cells, rows) = dialog_size(area);
        let title = format!("Keys on {}", self.spec.name);
        let inside = draw_dialog_frame(pen, area, cells, rows, ColorRole::Focus, &title, &keys);
        let mut y = inside.y;
        if !self.search.value().is_empty() {
            let x = pen.draw_text(inside.x, y, 10, "search ", pen.theme.fg(ColorRole::Dim));
            draw_input(pen, x, y, 24.min(inside.width), &self.search, true);
            y += 1;
        }
        let lines = self.build_lines(pen.theme, view, inside.width);
        let visible_rows = self.page_size(area).1.min(lines.len());
        // The terminal may have become larger since.
        let first = self.scroll.min(lines.len() - visible_rows);
        for (y, line) in (y..).zip(&lines[first..first + visible_rows]) {
            pen.draw_styled(inside.x, y, inside.width, line);
        }
        pen.draw_hidden_row_count(
            inside.x,
            inside.bottom().saturating_sub(1),
            inside.width,
            lines.len() - visible_rows - first,
        );
    }

    /// All lines, at most `cells` wide.
    fn build_lines(&self, theme: &Theme, view: &ClusterView, cells: u16) -> Vec<Vec<StyledText<'static>>> {
        let typed = self.search.value().trim();
        let key = |shown: &str| (shown.to_owned(), theme.bold(ColorRole::Focus));
        let is_found = |shown: &str, help: &str| matches_search(typed, &[shown, help]);
        let of_sheet = |sheet: &ScreenSpec| -> Vec<HelpListRow> {
            let matching = sheet
                .keys
                .help_rows()
                .filter(|(need, shown, help)| need.is_available(&view.host) && is_found(shown, help));
            matching.map(|(_, shown, help)| (key(shown), help)).collect()
        };
        // The help lists a key that this screen replaces above.
        let is_replaced = |shown: &str| self.spec.keys.0.iter().any(|row| row.is_override && row.has_key(shown));
        let of_group = |group: HelpSection| -> Vec<HelpListRow> {
            let rows = KEYMAP.iter().filter(|row| row.group == group && row.requirement.is_available(&view.host));
            // A key that has an effect only on some screens is listed only there.
            let is_bound = |row: &KeyBinding| {
                row.action.is_some() || row.keys.split(' ').any(|key| find_binding(self.spec, key).is_some())
            };
            let rows = rows.filter(|row| is_bound(row) && !is_replaced(row.keys) && is_found(row.keys, row.help));
            rows.map(|row| (key(row.keys), row.help)).collect()
        };
        let mut lines = Vec::new();
        push_list(&mut lines, theme, self.spec.name, &of_sheet(self.spec), cells);
        let (title, terms) = match typed {
            "" => ("Terms on this page", self.terms.clone()),
            typed => ("Terms", terms::search(typed)),
        };
        push_definitions(&mut lines, theme, title, terms.iter().map(|term| terms::describe_term(term)), cells);
        if !typed.is_empty() {
            let found = lessons().iter().filter(|lesson| lesson_matches(lesson, typed));
            let entries = found
                .map(|lesson| (lesson.title.clone(), format!("You learn {}. :learn {}", lesson.teaches, lesson.name)));
            push_definitions(&mut lines, theme, "Lessons", entries, cells);
            let found =
                self.commands.iter().filter(|doc| matches_search(typed, &[&doc.name, &doc.summary, &doc.description]));
            push_definitions(
                &mut lines,
                theme,
                "Commands",
                found.map(|doc| (format!(":{}", doc.name), doc.summary.clone())),
                cells,
            );
        }
        if typed.is_empty() {
            push_heading(&mut lines, theme, "How to read this screen", cells);
            for paragraph in self.spec.help {
                let rows = wrap(paragraph, cells.min(110)).into_iter();
                lines.extend(rows.map(|text| vec![styled(text, theme.fg(ColorRole::Text))]));
                lines.push(Vec::new());
            }
            let sign =
                |&(glyph, role, word): &(&str, ColorRole, &'static str)| ((glyph.to_owned(), theme.fg(role)), word);
            push_list(&mut lines, theme, "What you see", &GLYPH_LEGEND.iter().map(sign).collect::<Vec<_>>(), cells);
        } else {
            for sheet in pages::ALL.into_iter().filter(|sheet| sheet.name != self.spec.name) {
                push_list(&mut lines, theme, sheet.name, &of_sheet(sheet), cells);
            }
        }
        push_list(&mut lines, theme, "Everywhere", &of_group(HelpSection::Everywhere), cells);
        push_list(&mut lines, theme, "Time", &of_group(HelpSection::Time), cells);
        if lines.is_empty() {
            let text = format!("Nothing here is about “{typed}”: no key, no term, no lesson and no command.");
            lines.extend(wrap(&text, cells).into_iter().map(|row| vec![styled(row, theme.fg(ColorRole::Text))]));
        }
        lines
    }
}

/// The width and height of the dialog.
fn dialog_size(area: Rect) -> (u16, u16) {
    (136.min(area.width.saturating_sub(2)), 38.min(area.height))
}

/// Names with explanations, under a heading; nothing if there are none.
fn push_definitions(
    lines: &mut Vec<Vec<StyledText<'static>>>,
    theme: &Theme,
    title: &str,
    entries: impl Iterator<Item = (String, String)>,
    cells: u16,
) {
    let mut entries = entries.peekable();
    if entries.peek().is_none() {
        return;
    }
    push_heading(lines, theme, title, cells);
    for (name, text) in entries {
        let text = format!("{name}: {text}");
        for (index, row) in wrap(&text, cells.min(110).saturating_sub(2)).into_iter().enumerate() {
            // The first row begins with the name, the others are indented.
            let named = if index == 0 { name.len().min(row.len()) } else { 0 };
            let indent = if index == 0 { "" } else { "  " };
            let rest = format!("{indent}{}", &row[named..]);
            lines.push(vec![
                styled(row[..named].to_owned(), theme.bold(ColorRole::Focus)),
                styled(rest, theme.fg(ColorRole::Text)),
            ]);
        }
    }
    lines.push(Vec::new());
}

fn push_heading(lines: &mut Vec<Vec<StyledText<'static>>>, theme: &Theme, title: &str, cells: u16) {
    let rule = usize::from(cells.saturating_sub(width(title) + 1));
    let title = styled(format!("{title} "), theme.bold(ColorRole::Text));
    lines.push(vec![title, styled("─".repeat(rule), theme.fg(ColorRole::Line))]);
}

/// A list under its heading, in as many columns as its longest entry leaves room for, read downwards.
fn push_list(
    lines: &mut Vec<Vec<StyledText<'static>>>,
    theme: &Theme,
    title: &str,
    entries: &[HelpListRow],
    cells: u16,
) {
    if entries.is_empty() {
        return;
    }
    push_heading(lines, theme, title, cells);
    let key_cells = entries.iter().map(|((key, _), _)| width(key)).max().unwrap_or(0) + 2;
    let each = key_cells + entries.iter().map(|(_, help)| width(help)).max().unwrap_or(0) + 2;
    let across = usize::from(((cells + 2) / each).clamp(1, 4));
    let rows = entries.len().div_ceil(across);
    let padded =
        |text: &str, cells: u16| format!("{text}{}", " ".repeat(usize::from(cells.saturating_sub(width(text)))));
    for row in 0..rows {
        let mut line = Vec::new();
        for ((key, style), help) in entries.iter().skip(row).step_by(rows) {
            line.push(styled(padded(key, key_cells), *style));
            line.push(styled(padded(help, each - key_cells), theme.fg(ColorRole::Text)));
        }
        lines.push(line);
    }
    lines.push(Vec::new());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::theme::ThemeName;
    use kafkarium_lessons::GLOSSARY;
    use kafkarium_view::HostCapabilities;

    #[test]
    fn a_term_is_found_by_a_part_of_it() {
        let theme = Theme::new(ThemeName::Dark);
        let help = HelpDialog {
            spec: pages::ALL[0],
            terms: Vec::new(),
            commands: [].into(),
            search: Input::from("WATER"),
            scroll: 0,
        };
        let lines = help.build_lines(&theme, &ClusterView::default(), 74);
        let text: Vec<String> = lines.iter().map(|line| line.iter().map(|(text, _)| &text[..]).collect()).collect();
        let found = text.iter().position(|line| line.starts_with("high watermark: A mark in the log")).expect("a term");
        assert!(text[found..].join(" ").contains("Lesson: Follow one record"), "{text:?}");
    }

    #[test]
    fn no_line_is_cut_at_any_width() {
        let mut view = ClusterView::default();
        view.host.can = HostCapabilities {
            pause: true,
            slow: true,
            step: true,
            rewind: true,
            faults: true,
            demo: true,
            refresh: true,
            ..HostCapabilities::default()
        };
        let theme = Theme::new(ThemeName::Dark);
        for spec in pages::ALL {
            let terms = GLOSSARY.iter().collect();
            let help = HelpDialog { spec, terms, commands: [].into(), search: Input::default(), scroll: 0 };
            // Inside a dialog on 80, 120 and 160 columns.
            for cells in [74, 114, 132] {
                for line in help.build_lines(&theme, &view, cells) {
                    let text: String = line.iter().map(|(text, _)| &text[..]).collect();
                    assert!(width(text.trim_end()) <= cells, "{} at {cells}: {text}", spec.name);
                }
            }
        }
    }
}
