//! The `:` prompt: the whole command language, with fuzzy search, names of the cluster, and the effect of the line.
//!
//! ```text
//! :kill 3▏
//! WHO                            │ kill WHO [--after DURATION]
//! ▍3        leads 8              │ Ends the process like kill −9. …
//!  controller                    │ ▲ Leaves 1 of 3 voters: no controller until …
//!                                │ UNDO  start 3
//! ```
//! Invariants: `↵` runs a line only if it is a complete command, exactly as it stands there. Otherwise it completes the
//! line, or names what is missing, and never adds anything that the user has not typed or selected. Names and effects
//! come from the cluster. Secrets are hidden while the user types.
//!
//! Not here: the matches for a text (`matching`), and words for things with another name (`synonyms`).

mod matching;
mod synonyms;

use self::matching::{CommandPaletteMatch, PaletteAction, PaletteMatchRank};
use super::{draw_dialog_frame, draw_input, masking, move_selection_for_key};
use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use crate::list::{ListState, visible_range};
use crate::msg::{Cmd, CommandEffectPreview, DialogResponse};
use crate::pen::{Pen, StyledText, styled, truncate_at_word_boundary, wrap};
use crate::text_input::{apply_key, insert_text};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::{commands, glyphs, numbers};
use kafkarium_command::{CommandDoc, CommandParseError, LineCompletion, parse_line};
use kafkarium_view::CommandEffectSeverity;
use ratatui::layout::Rect;
use std::sync::Arc;
use tui_input::Input;

/// The state of the palette.
#[derive(Debug, Clone)]
pub struct CommandPalette {
    input: Input,
    /// The line without secrets.
    masked_line: String,
    commands: Arc<[CommandDoc]>,
    recent: Vec<String>,
    matches: Vec<CommandPaletteMatch>,
    list: ListState<()>,
    /// The user has selected the highlighted entry; it is not just the first.
    is_chosen: bool,
    /// Why the line is not a complete command; `None`: it is one.
    parse_error: Option<String>,
    completion: LineCompletion,
    forecast: Option<CommandEffectPreview>,
    history_index: Option<usize>,
    error: Option<String>,
}

impl CommandPalette {
    /// The palette with `line` typed already.
    pub fn new(commands: Arc<[CommandDoc]>, history: &[String], line: &str) -> CommandPalette {
        let mut palette = CommandPalette {
            input: Input::new(line.to_string()),
            masked_line: masking::mask_secrets(line),
            commands,
            recent: history.iter().rev().take(20).cloned().collect(),
            matches: Vec::new(),
            list: ListState::default(),
            is_chosen: false,
            parse_error: find_syntax_error(line),
            completion: LineCompletion::default(),
            forecast: None,
            history_index: None,
            error: None,
        };
        palette.update_matches();
        palette
    }

    /// The line as typed.
    pub fn line(&self) -> &str {
        self.input.value()
    }

    /// The command at the beginning of the line: the longest that matches.
    fn typed_command(&self) -> Option<&CommandDoc> {
        let line = self.line().trim_start();
        let starts = |name: &str| line.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '));
        self.commands.iter().filter(|doc| starts(&doc.name)).max_by_key(|doc| doc.name.len())
    }

    /// Whether the user has typed a command and continues with its arguments.
    fn is_typing_args(&self) -> bool {
        self.typed_command().is_some_and(|doc| self.line().trim_start().len() > doc.name.len())
    }

    /// The help at the right: that of the typed command, or of the highlighted one.
    fn shown_command_help(&self) -> Option<&CommandDoc> {
        if self.is_typing_args() {
            return self.typed_command();
        }
        let name = &self.matches.get(self.list.index)?.text;
        self.commands.iter().find(|doc| doc.name == *name)
    }

    /// Requests the completion and the effect of the new line.
    pub(crate) fn request_completion_and_preview(&self) -> Vec<Cmd> {
        let line = self.line().trim_start().to_string();
        vec![Cmd::Complete(line.clone()), Cmd::RequestForecast(line)]
    }

    /// Takes the values for the end of the line.
    pub(crate) fn set_completion(&mut self, line: &str, completion: LineCompletion) {
        if line == self.line().trim_start() {
            self.completion = commands::complete_arguments(line).unwrap_or(completion);
            self.update_matches();
        }
    }

    /// Takes the effect of the line.
    pub(crate) fn set_preview(&mut self, forecast: CommandEffectPreview) {
        if forecast.line == self.line().trim_start() {
            self.forecast = Some(forecast);
        }
    }

    /// Shows why a line was not run.
    pub(crate) fn show_error(&mut self, reason: String) {
        self.error = Some(reason);
    }

    fn update_matches(&mut self) {
        let line = self.line().trim_start();
        self.matches = match self.is_typing_args() {
            true => matching::completion_matches(line, &self.completion),
            false => matching::match_names(&self.commands, line),
        };
        self.list.index = self.list.index.min(self.matches.len().saturating_sub(1));
    }

    fn set_line(&mut self, line: String) -> DialogResponse {
        self.input = Input::new(line);
        self.on_line_changed()
    }

    fn on_line_changed(&mut self) -> DialogResponse {
        self.masked_line = masking::mask_secrets(self.line());
        self.error = None;
        self.forecast = None;
        self.completion = commands::complete_arguments(self.line().trim_start()).unwrap_or_default();
        self.parse_error = find_syntax_error(self.line());
        self.list.index = 0;
        self.is_chosen = false;
        self.update_matches();
        DialogResponse { close: false, cmds: self.request_completion_and_preview() }
    }

    /// Copies the highlighted entry into the line, or opens its screen.
    fn accept_match(&mut self) -> DialogResponse {
        match self.matches.get(self.list.index).map(|found| found.target.clone()) {
            Some(PaletteAction::Line(line)) => self.set_line(line),
            Some(PaletteAction::Screen(screen)) => DialogResponse::close_with(Cmd::Open(screen)),
            None => DialogResponse::stay_open(),
        }
    }

    pub(crate) fn on_key(&mut self, key: &KeyEvent) -> DialogResponse {
        let control = key.modifiers.contains(KeyModifiers::CONTROL);
        match key.code {
            KeyCode::Esc => DialogResponse::close(),
            KeyCode::Char('c') if control => DialogResponse::close(),
            KeyCode::Char('p') if control => self.history_previous(),
            KeyCode::Char('n') if control => self.history_next(),
            KeyCode::Tab => self.accept_match(),
            KeyCode::Enter => self.on_enter(),
            KeyCode::Up if self.line().is_empty() && self.list.index == 0 => self.history_previous(),
            KeyCode::Up if self.history_index.is_some() => self.history_previous(),
            KeyCode::Down if self.history_index.is_some() => self.history_next(),
            KeyCode::Backspace if self.line().is_empty() => DialogResponse::close(),
            _ if move_selection_for_key(&mut self.list, self.matches.len(), key) => {
                self.is_chosen = true;
                DialogResponse::stay_open()
            }
            _ => {
                self.history_index = None;
                if apply_key(&mut self.input, key) { self.on_line_changed() } else { DialogResponse::stay_open() }
            }
        }
    }

    pub(crate) fn on_paste(&mut self, text: &str) -> DialogResponse {
        insert_text(&mut self.input, text);
        self.on_line_changed()
    }

    /// Runs the line if it is a complete command, else completes it.
    fn on_enter(&mut self) -> DialogResponse {
        let line = self.line().trim().to_owned();
        let taken = self.matches.get(self.list.index).map(|found| &found.target);
        let is_taken = taken == Some(&PaletteAction::Line(line.clone()));
        if (self.is_chosen && !is_taken) || self.has_partial_value() {
            return self.accept_match();
        }
        match self.parse_error.clone() {
            _ if line.is_empty() => DialogResponse::stay_open(),
            None => DialogResponse::stay_open_with(Cmd::Run(line)),
            Some(_) if self.line().ends_with(' ') && !self.completion.argument.is_empty() => self
                .reject_line(format!("{} is missing: type it, or choose it with ↑ and ↓.", self.completion.argument)),
            Some(reason) if self.is_typing_args() => self.reject_line(reason),
            // The command is complete, and its arguments follow.
            Some(_) if self.typed_command().is_some_and(|doc| doc.name == line) => self.set_line(format!("{line} ")),
            Some(reason) => self.complete_or_reject(reason),
        }
    }

    /// Completes a name: first the common beginning of several names, then the first of them, if it only reads.
    fn complete_or_reject(&mut self, reason: String) -> DialogResponse {
        let Some(first) = self.matches.first() else { return self.reject_line(reason) };
        let of_rank = self.matches.iter().filter(|found| found.rank == first.rank).count();
        let common = matching::common_prefix(&self.matches);
        match first.rank {
            PaletteMatchRank::Prefix if of_rank > 1 && common.len() > self.line().trim_start().len() => {
                self.set_line(common)
            }
            PaletteMatchRank::Fuzzy => self.reject_line(format!("{reason} Tab takes `{}`.", first.text)),
            _ if of_rank == 1 || first.is_read_only => self.accept_match(),
            _ => {
                self.reject_line(format!("`{}` is not complete: {of_rank} commands begin with it.", self.line().trim()))
            }
        }
    }

    fn reject_line(&mut self, reason: String) -> DialogResponse {
        self.error = Some(reason);
        DialogResponse::stay_open()
    }

    /// Whether the last word is an incomplete beginning of the highlighted value.
    fn has_partial_value(&self) -> bool {
        let line = self.line().trim_start();
        let Some(found) = self.matches.get(self.list.index).filter(|_| self.is_typing_args()) else { return false };
        let typed = line.get(self.completion.from..).unwrap_or_default().trim_end();
        (!self.completion.argument.is_empty() || typed.starts_with('-'))
            && !self.completion.allows_other
            && !typed.is_empty()
            && !self.completion.values.iter().any(|value| value.text.trim_end() == typed)
            && found.text.starts_with(typed)
    }

    fn history_previous(&mut self) -> DialogResponse {
        let next = self.history_index.map_or(0, |index| index + 1);
        match self.recent.get(next).cloned() {
            Some(line) => {
                self.history_index = Some(next);
                self.set_line(line)
            }
            None => DialogResponse::stay_open(),
        }
    }

    fn history_next(&mut self) -> DialogResponse {
        match self.history_index {
            Some(0) | None => {
                self.history_index = None;
                self.set_line(String::new())
            }
            Some(index) => {
                self.history_index = Some(index - 1);
                let line = self.recent[index - 1].clone();
                self.set_line(line)
            }
        }
    }

    /// Draws the palette.
    pub fn draw(&self, pen: &mut Pen<'_>, area: Rect) {
        let enter = if self.parse_error.is_none() && !self.is_chosen { "run" } else { "complete" };
        let keys = [("↵", enter), ("Tab", "complete"), ("↑ ↓", "choose"), ("Esc", "close")];
        let width = 115.min(area.width.saturating_sub(2));
        let height = 26.min(area.height.saturating_sub(1));
        let inside = draw_dialog_frame(pen, area, width, height, ColorRole::Focus, "Command", &keys);
        if inside.height < 3 {
            return;
        }
        let theme = pen.theme;
        pen.set_background(Rect { height: 1, ..inside }, ThemeBackgroundRole::Selection);
        let x = pen.draw_text(inside.x, inside.y, 1, ":", theme.bold(ColorRole::Focus));
        let masked_line = Input::new(self.masked_line.clone()).with_cursor(self.input.cursor());
        let at = draw_input(pen, x, inside.y, inside.width.saturating_sub(1), &masked_line, true);
        self.draw_inline_suggestion(pen, x, at, inside.y);
        let body = Rect { y: inside.y + 2, height: inside.height.saturating_sub(3), ..inside };
        let two = inside.width >= 80;
        let list_cells = if two { inside.width * 48 / 100 } else { inside.width };
        let list_rows = if two { body.height } else { body.height / 2 };
        self.draw_list(pen, Rect { width: list_cells, height: list_rows, ..body });
        let doc = if two {
            for y in body.y..body.bottom() {
                pen.draw_text(body.x + list_cells + 1, y, 1, "│", theme.fg(ColorRole::Line));
            }
            Rect { x: body.x + list_cells + 3, width: body.width.saturating_sub(list_cells + 3), ..body }
        } else {
            Rect { y: body.y + list_rows, height: body.height - list_rows, ..body }
        };
        self.draw_command_help(pen, doc);
    }

    /// The rest of the highlighted entry or of the usage, faint after the typed text.
    fn draw_inline_suggestion(&self, pen: &mut Pen<'_>, x: u16, end: u16, y: u16) {
        let line = self.line();
        let Some(doc) = self.shown_command_help() else { return };
        let rest = match doc.example.strip_prefix(line) {
            Some(rest) if !line.is_empty() && !rest.is_empty() => rest,
            _ => return,
        };
        // From the cell of the cursor, which is on the first letter.
        let at = x + crate::pen::width(&self.masked_line);
        pen.draw_text(at, y, end.saturating_sub(at), rest, pen.theme.fg(ColorRole::Faint));
    }

    fn draw_list(&self, pen: &mut Pen<'_>, area: Rect) {
        let theme = pen.theme;
        let faint = theme.fg(ColorRole::Faint);
        let title = match self.is_typing_args() {
            true if !self.completion.argument.is_empty() => self.completion.argument.clone(),
            true => "VALUES".into(),
            false => "MATCHES".into(),
        };
        pen.draw_text(area.x, area.y, area.width, &title, faint);
        if !self.is_typing_args() {
            let total = numbers::format_count(self.commands.len() as u64);
            pen.draw_text_right(area.x, area.right(), area.y, &format!("{} of {total}", self.matches.len()), faint);
        }
        let rows = usize::from(area.height.saturating_sub(1));
        let shown = visible_range(0, self.list.index, rows, self.matches.len());
        pen.draw_hidden_row_count(area.x + 1, area.bottom().saturating_sub(1), area.width, shown.below);
        // As wide as the longest entry: the help gets the rest.
        let longest = self.matches.iter().map(|found| crate::pen::width(&found.text)).max().unwrap_or(0);
        let text_cells = (longest + 1).clamp(14, (area.width * 2 / 3).max(14)).min(area.width);
        for (y, (index, found)) in
            (area.y + 1..).zip(self.matches.iter().enumerate().skip(shown.first).take(shown.count))
        {
            if index == self.list.index {
                pen.draw_selection(area, area.x, y, ThemeBackgroundRole::Selection);
            }
            let mut x = area.x + 1;
            for (letter, character) in (0_u32..).zip(found.text.chars()) {
                let style = if found.highlights.contains(&letter) {
                    theme.bold(ColorRole::Focus)
                } else {
                    theme.fg(ColorRole::Text)
                };
                let mut bytes = [0; 4];
                x = pen.draw_text(
                    x,
                    y,
                    (area.x + text_cells).saturating_sub(x),
                    character.encode_utf8(&mut bytes),
                    style,
                );
            }
            let key_cells = crate::pen::width(found.key) + 1;
            let note = area.x + text_cells + 1;
            let style = theme.fg(if found.refused { ColorRole::Dead } else { ColorRole::Dim });
            let available = area.right().saturating_sub(note + key_cells);
            pen.draw_text(note, y, available, &truncate_at_word_boundary(&found.note, available), style);
            pen.draw_text_right(note, area.right(), y, found.key, theme.bold(ColorRole::Focus));
        }
        if self.matches.is_empty() && area.height > 1 {
            let text = if self.is_typing_args() { "type a value" } else { "no such command" };
            pen.draw_text(area.x + 1, area.y + 1, area.width, text, theme.fg(ColorRole::Dim));
        }
    }

    fn draw_command_help(&self, pen: &mut Pen<'_>, area: Rect) {
        let theme = pen.theme;
        let label = |name: &str| styled(format!("{name:<11} "), theme.fg(ColorRole::Faint));
        let mut y = area.y;
        let mut line = |pen: &mut Pen<'_>, pieces: &[StyledText<'_>]| {
            if y < area.bottom() {
                pen.draw_styled(area.x, y, area.width, pieces);
            }
            y += 1;
        };
        if let Some(error) = &self.error {
            for text in wrap(error, area.width.saturating_sub(2)) {
                line(pen, &[styled(format!("{} {text}", glyphs::DEAD), theme.bold(ColorRole::Dead))]);
            }
            line(pen, &[]);
        }
        let Some(doc) = self.shown_command_help() else { return };
        line(pen, &[styled(doc.usage.as_str(), theme.bold(ColorRole::Text))]);
        line(pen, &[]);
        let long = if doc.description.is_empty() { &doc.summary } else { &doc.description };
        for text in wrap(long, area.width).into_iter().take(usize::from(area.height / 2)) {
            line(pen, &[styled(text, theme.fg(ColorRole::Text))]);
        }
        if !doc.arguments.is_empty() {
            line(pen, &[]);
        }
        for argument in doc.arguments.iter().take(6) {
            for (row, text) in wrap(&argument.help, area.width.saturating_sub(12)).into_iter().enumerate() {
                let name = if row == 0 { argument.name.as_str() } else { "" };
                line(pen, &[label(name), styled(text, theme.fg(ColorRole::Text))]);
            }
        }
        if let Some(forecast) = &self.forecast {
            if let Some(consequence) = &forecast.effect {
                line(pen, &[]);
                let (role, glyph) = severity_color_and_glyph(consequence.severity);
                for (row, text) in wrap(&consequence.text, area.width.saturating_sub(2)).into_iter().enumerate() {
                    let mark = if row == 0 { glyph } else { " " };
                    line(pen, &[styled(format!("{mark} {text}"), theme.fg(role))]);
                }
            }
            if let Some(undo) = &forecast.undo {
                line(pen, &[]);
                line(
                    pen,
                    &[
                        label("UNDO"),
                        styled(undo.as_str(), theme.fg(ColorRole::Text)),
                        styled("  u", theme.bold(ColorRole::Focus)),
                    ],
                );
            }
        }
        if !doc.see_also.is_empty() {
            line(pen, &[label("SEE"), styled(doc.see_also.join(", "), theme.fg(ColorRole::Text))]);
        }
        if !doc.example.is_empty() {
            line(pen, &[label("EXAMPLE"), styled(doc.example.as_str(), theme.fg(ColorRole::Text))]);
        }
    }
}

/// The role and symbol of an effect.
pub(crate) fn severity_color_and_glyph(severity: CommandEffectSeverity) -> (ColorRole, &'static str) {
    match severity {
        CommandEffectSeverity::Harmless => (ColorRole::Sync, glyphs::ALIVE),
        CommandEffectSeverity::Notice => (ColorRole::Lag, glyphs::ATTENTION),
        CommandEffectSeverity::Severe => (ColorRole::Dead, glyphs::ATTENTION),
        CommandEffectSeverity::Refused => (ColorRole::Dead, glyphs::DEAD),
    }
}

/// Why a line is not a complete command; `None`: it is one.
fn find_syntax_error(line: &str) -> Option<String> {
    let line = line.trim();
    match commands::parse_console_command(line) {
        Some(own) => own.err(),
        None => match parse_line(line) {
            Ok(_) => None,
            // The user has requested the help, so this is no error.
            Err(CommandParseError::Help(_)) if line.split(' ').any(|word| ["--help", "-h"].contains(&word)) => None,
            Err(CommandParseError::Help(_)) => Some(format!("`{line}` is not a complete command.")),
            Err(error) => Some(format!("{error}.")),
        },
    }
}
