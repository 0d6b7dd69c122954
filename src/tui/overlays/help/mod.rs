//! `?`: the keys of this screen and its explanation, then the shared keys; in a lesson also its
//! terms so far. Typing searches the keys of all screens, Kafka's terms, the lessons and the
//! commands.
//!
//! Invariants: nothing is cut at 80 columns or more. A list has as many columns as its longest
//! entry allows. The help shows how much more there is, and whether a search finds nothing. Every
//! letter belongs to the search. A click on a key of the open screen closes the help and presses
//! it.

pub mod pages;
mod terms;

use super::{
    DialogContext, FRAME_COLUMNS, FRAME_ROWS, dialog_rect, draw_dialog_frame, draw_scrolled_lines,
    scroll_for_key,
};
use crate::glyphs;
use crate::input::{KeyCode, KeyEvent};
use crate::key_binding::{HelpSection, KeyBinding};
use crate::key_names::key_event_for_name;
use crate::keymap::{KEYMAP, find_binding};
use crate::model::Model;
use crate::msg::DialogResponse;
use crate::pen::{KeyLabel, Pen, StyledText, styled, width, wrap};
use crate::regions::Target;
use crate::screen::Screen;
use crate::screens::ScreenSpec;
use crate::search::{lesson_matches, matches_search};
use crate::text_input::{apply_key, draw_input, insert_text};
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
    (glyphs::FENCED, ColorRole::Dead, "fenced, refuses writes"),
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
type HelpListRow = ((&'static str, Style), &'static str);

/// The text of the help.
struct HelpPage {
    lines: Vec<Vec<StyledText<'static>>>,
    /// The keys that a click can press.
    entries: Vec<HelpEntryPlace>,
}

/// Where an entry of a list is in the text.
struct HelpEntryPlace {
    /// An index of [`HelpPage::lines`].
    line: usize,
    column: u16,
    cells: u16,
    keys: &'static str,
}

impl HelpDialog {
    /// The help of the open screen.
    pub(crate) fn for_model(model: &Model) -> HelpDialog {
        let terms = match &model.view.lesson {
            Some(lesson) if model.screen == Screen::Learn => terms::lesson_terms(lesson),
            _ => Vec::new(),
        };
        let commands = Arc::clone(&model.commands);
        HelpDialog {
            spec: model.screen_spec(),
            terms,
            commands,
            search: Input::default(),
            scroll: 0,
        }
    }

    pub(crate) fn keys(&self) -> Vec<KeyLabel<'static>> {
        vec![("Esc", if self.search.value().is_empty() { "close" } else { "clear the search" })]
    }

    pub(crate) fn on_paste(&mut self, text: &str) {
        insert_text(&mut self.search, text);
        self.scroll = 0;
    }

    /// Scrolls or closes the help. Any other key edits the search.
    pub(crate) fn on_key(&mut self, key: &KeyEvent, context: DialogContext<'_>) -> DialogResponse {
        // The search takes one row.
        let rect = help_rect(context.area);
        let lines = self
            .build_page(context.theme, context.view, rect.width.saturating_sub(FRAME_COLUMNS))
            .lines
            .len();
        if let Some(to) =
            scroll_for_key(self.scroll, key, lines, rect.height.saturating_sub(FRAME_ROWS + 1))
        {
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
            KeyCode::Char('?') if self.search.value().is_empty() => DialogResponse::close(),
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

    /// Draws the help.
    pub fn draw(&self, pen: &mut Pen<'_>, view: &ClusterView, area: Rect) {
        let theme = pen.theme;
        let inside = draw_dialog_frame(
            pen,
            help_rect(area),
            ColorRole::Focus,
            &format!("Keys on {}", self.spec.name),
        );
        let x =
            pen.draw_text(inside.x, inside.y, inside.width, "search ", theme.fg(ColorRole::Dim));
        draw_input(pen, x, inside.y, inside.right() - x, &self.search, true);
        if self.search.value().is_empty() {
            let hint = "type to search keys, terms, lessons and commands";
            pen.draw_text(
                x + 1,
                inside.y,
                inside.right().saturating_sub(x + 1),
                hint,
                theme.fg(ColorRole::Faint),
            );
        }

        let page = self.build_page(theme, view, inside.width);
        let text = Rect { y: inside.y + 1, height: inside.height.saturating_sub(1), ..inside };
        let visible = draw_scrolled_lines(pen, text, &page.lines, self.scroll);
        for HelpEntryPlace { line, column, cells, keys } in
            page.entries.into_iter().filter(|entry| visible.contains(&entry.line))
        {
            let y = text.y + (line - visible.start) as u16;
            if let Some(name) =
                keys.split(' ').next().filter(|name| key_event_for_name(name).is_some())
            {
                pen.record(Rect { x: text.x + column, y, width: cells, height: 1 }, || {
                    Target::ScreenKey(name)
                });
            }
        }
    }

    /// The keys of a screen that this cluster supports and that match the search.
    fn screen_key_rows(
        &self,
        theme: &Theme,
        view: &ClusterView,
        spec: &ScreenSpec,
    ) -> Vec<HelpListRow> {
        let typed = self.search.value().trim();
        let matching = spec.keys.help_rows().filter(|(need, keys, help)| {
            need.is_available(&view.host) && matches_search(typed, &[keys, help])
        });
        matching.map(|(_, keys, help)| ((keys, theme.bold(ColorRole::Focus)), help)).collect()
    }

    /// The shared keys of a section that work on the open screen and match the search.
    fn shared_key_rows(
        &self,
        theme: &Theme,
        view: &ClusterView,
        section: HelpSection,
    ) -> Vec<HelpListRow> {
        // A key that the screen overrides is in the screen's own list.
        let is_replaced =
            |keys: &str| self.spec.keys.0.iter().any(|row| row.is_override && row.has_key(keys));
        // A key that has an effect only on some screens is listed only there.
        let is_bound = |row: &KeyBinding| {
            row.action.is_some()
                || row.keys.split(' ').any(|key| find_binding(self.spec, key).is_some())
        };

        let typed = self.search.value().trim();
        KEYMAP
            .iter()
            .filter(|row| row.group == section && row.requirement.is_available(&view.host))
            .filter(|row| is_bound(row) && !is_replaced(row.keys))
            .filter(|row| matches_search(typed, &[row.keys, row.help]))
            .map(|row| ((row.keys, theme.bold(ColorRole::Focus)), row.help))
            .collect()
    }

    /// Adds the terms of the open lesson, the explanation of the screen, and its symbols.
    fn push_screen_guide(
        &self,
        lines: &mut Vec<Vec<StyledText<'static>>>,
        theme: &Theme,
        cells: u16,
    ) {
        let terms = self.terms.iter().map(|term| terms::describe_term(term));
        push_definitions(lines, theme, "Terms on this page", terms, cells);

        push_heading(lines, theme, "How to read this screen", cells);
        for paragraph in self.spec.help {
            let rows = wrap(paragraph, cells.min(110)).into_iter();
            lines.extend(rows.map(|text| vec![styled(text, theme.fg(ColorRole::Text))]));
            lines.push(Vec::new());
        }

        let symbols: Vec<HelpListRow> = GLYPH_LEGEND
            .iter()
            .map(|&(glyph, role, word)| ((glyph, theme.fg(role)), word))
            .collect();
        push_list(lines, theme, "What you see", &symbols, cells);
    }

    /// Adds the terms, lessons, commands and keys of other screens that match the search.
    fn push_search_results(
        &self,
        lines: &mut Vec<Vec<StyledText<'static>>>,
        theme: &Theme,
        view: &ClusterView,
        cells: u16,
    ) {
        let typed = self.search.value().trim();
        let terms = terms::search(typed).into_iter().map(terms::describe_term);
        push_definitions(lines, theme, "Terms", terms, cells);

        let lessons = lessons().iter().filter(|lesson| lesson_matches(lesson, typed));
        let lessons = lessons.map(|lesson| {
            (lesson.title.clone(), format!("You learn {}. :learn {}", lesson.teaches, lesson.name))
        });
        push_definitions(lines, theme, "Lessons", lessons, cells);

        let commands = self
            .commands
            .iter()
            .filter(|doc| matches_search(typed, &[&doc.name, &doc.summary, &doc.description]))
            .map(|doc| (format!(":{}", doc.name), doc.summary.clone()));
        push_definitions(lines, theme, "Commands", commands, cells);

        for spec in pages::ALL.into_iter().filter(|spec| spec.name != self.spec.name) {
            push_list(lines, theme, spec.name, &self.screen_key_rows(theme, view, spec), cells);
        }
    }

    /// All lines, at most `cells` wide: the keys of the screen, then its guide or the results of
    /// the search, then the shared keys.
    fn build_page(&self, theme: &Theme, view: &ClusterView, cells: u16) -> HelpPage {
        let mut lines = Vec::new();
        let own_keys = self.screen_key_rows(theme, view, self.spec);
        let mut entries = push_list(&mut lines, theme, self.spec.name, &own_keys, cells);

        let typed = self.search.value().trim();
        if typed.is_empty() {
            self.push_screen_guide(&mut lines, theme, cells);
        } else {
            self.push_search_results(&mut lines, theme, view, cells);
        }

        for (title, section) in
            [("Everywhere", HelpSection::Everywhere), ("Time", HelpSection::Time)]
        {
            let keys = self.shared_key_rows(theme, view, section);
            entries.extend(push_list(&mut lines, theme, title, &keys, cells));
        }

        if lines.is_empty() {
            let text = format!(
                "Nothing here is about “{typed}”: no key, no term, no lesson and no command."
            );
            lines.extend(
                wrap(&text, cells)
                    .into_iter()
                    .map(|row| vec![styled(row, theme.fg(ColorRole::Text))]),
            );
        }
        HelpPage { lines, entries }
    }
}

fn help_rect(area: Rect) -> Rect {
    dialog_rect(area, 136.min(area.width.saturating_sub(2)), area.height)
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

/// A list under its heading, in as many columns as its longest entry leaves room for, read
/// downwards. Returns the place of each entry.
fn push_list(
    lines: &mut Vec<Vec<StyledText<'static>>>,
    theme: &Theme,
    title: &str,
    entries: &[HelpListRow],
    cells: u16,
) -> Vec<HelpEntryPlace> {
    let mut places = Vec::new();
    if entries.is_empty() {
        return places;
    }
    push_heading(lines, theme, title, cells);

    let key_cells = entries.iter().map(|((key, _), _)| width(key)).max().unwrap_or(0) + 2;
    let each = key_cells + entries.iter().map(|(_, help)| width(help)).max().unwrap_or(0) + 2;
    let across = usize::from(((cells + 2) / each).clamp(1, 4));
    let rows = entries.len().div_ceil(across);
    let padded = |text: &str, cells: u16| {
        format!("{text}{}", " ".repeat(usize::from(cells.saturating_sub(width(text)))))
    };

    for row in 0..rows {
        let mut line = Vec::new();
        for (column, ((key, style), help)) in (0..).zip(entries.iter().skip(row).step_by(rows)) {
            places.push(HelpEntryPlace {
                line: lines.len(),
                column: column * each,
                cells: key_cells + width(help),
                keys: key,
            });
            line.push(styled(padded(key, key_cells), *style));
            line.push(styled(padded(help, each - key_cells), theme.fg(ColorRole::Text)));
        }
        lines.push(line);
    }
    lines.push(Vec::new());
    places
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
        let lines = help.build_page(&theme, &ClusterView::default(), 74).lines;
        let text: Vec<String> =
            lines.iter().map(|line| line.iter().map(|(text, _)| &text[..]).collect()).collect();
        let found = text
            .iter()
            .position(|line| line.starts_with("high watermark: A mark in the log"))
            .expect("a term");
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
            let help = HelpDialog {
                spec,
                terms,
                commands: [].into(),
                search: Input::default(),
                scroll: 0,
            };
            // Inside a dialog on 80, 120 and 160 columns.
            for cells in [74, 114, 132] {
                for line in help.build_page(&theme, &view, cells).lines {
                    let text: String = line.iter().map(|(text, _)| &text[..]).collect();
                    assert!(width(text.trim_end()) <= cells, "{} at {cells}: {text}", spec.name);
                }
            }
        }
    }
}
