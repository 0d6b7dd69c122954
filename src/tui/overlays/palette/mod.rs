//! The `:` prompt: the whole command language, with fuzzy search, names of the cluster, and the
//! effect of the line.
//!
//! ```text
//! :kill 3▏
//! WHO                            │ kill WHO [--after DURATION]
//! ▍3        leads 8              │ Ends the process like kill −9. …
//!  controller                    │ ▲ Leaves 1 of 3 voters: no controller until …
//!                                │ UNDO  start 3
//! ```
//! Invariants: `↵` runs a line only if it is a complete command, exactly as it stands there.
//! Otherwise it completes the line, or names what is missing, and never adds anything that the user
//! has not typed or selected. Names and effects come from the cluster. Secrets are hidden while the
//! user types.
//!
//! Not here: the matches for a text (`matching`), and words for things with another name
//! (`synonyms`).

mod matching;
mod synonyms;

use self::matching::{CommandPaletteMatch, PaletteAction, PaletteMatchRank};
use super::{Dialog, dialog_rect, draw_dialog_frame, masking};
use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use crate::list::{Cell, Column, List, ListCursor, ListFocus, ListSpec, SelectionMove};
use crate::model::Model;
use crate::msg::{Cmd, CommandEffectPreview, DialogResponse};
use crate::pen::{KeyLabel, Pen, StyledText, styled, wrap};
use crate::text_input::{apply_key, draw_input, insert_text};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::command_effect::effect_lines;
use crate::widgets::panel::Panel;
use crate::{commands, glyphs};
use kafkarium_command::{
    CommandDoc, CommandParseError, LineCompletion, UnfinishedLine, parse_line,
};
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
    list: ListCursor,
    /// The user has selected the highlighted entry; it is not just the first.
    is_chosen: bool,
    /// Why the line is not a complete command; `None`: it is one.
    parse_error: Option<String>,
    completion: LineCompletion,
    forecast: Option<CommandEffectPreview>,
    history_index: Option<usize>,
    error: Option<String>,
}

static LIST: ListSpec = ListSpec {
    cursor: |model| Some(&mut open_palette(model)?.list),
    select: |model, index| {
        if let Some(palette) = open_palette(model) {
            palette.list.index = index;
            palette.is_chosen = true;
        }
        Vec::new()
    },
};

fn open_palette(model: &mut Model) -> Option<&mut CommandPalette> {
    match model.overlays.last_mut() {
        Some(Dialog::Palette(palette)) => Some(palette),
        _ => None,
    }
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
            list: ListCursor::default(),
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

    fn typed_command(&self) -> Option<&CommandDoc> {
        self.command_of(self.line().trim_start())
    }

    /// The command at the beginning of a line: the longest that matches.
    fn command_of(&self, line: &str) -> Option<&CommandDoc> {
        let starts = |name: &str| {
            line.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
        };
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
        self.command_of(&self.matches.get(self.list.index)?.text)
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

        // `↵` also runs a line with an alias, or in the form of another tool.
        if self.parse_error.is_none() && self.typed_command().is_none() {
            let line = self.line().trim();
            let spelled_out =
                parse_line(line).map_or(line.to_owned(), |command| command.to_string());
            let first =
                matching::spelled_out_match(spelled_out.clone(), self.command_of(&spelled_out));
            self.matches.retain(|found| found.text != first.text);
            self.matches.insert(0, first);
        }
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
        self.completion =
            commands::complete_arguments(self.line().trim_start()).unwrap_or_default();
        self.parse_error = find_syntax_error(self.line());
        self.list = ListCursor::default();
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

    pub(crate) fn keys(&self) -> Vec<KeyLabel<'static>> {
        let mut keys = Vec::new();
        if self.parse_error.is_none() && !self.is_chosen {
            keys.push((glyphs::ENTER, "run"));
        }
        if self
            .matches
            .get(self.list.index)
            .is_some_and(|found| found.target != PaletteAction::Line(self.line().into()))
        {
            keys.push(("Tab", "complete"));
        }
        if self.matches.len() > 1 && self.history_index.is_none() {
            keys.push(("↓ ↑", "choose"));
        }
        keys.push(("Esc", "close"));
        keys
    }

    /// The move of a key among the matches. The arrows also go through the history.
    pub(crate) fn list_move(&self, key: &KeyEvent) -> Option<SelectionMove> {
        let is_at_top = self.line().is_empty() && self.list.index == 0;
        match key.code {
            KeyCode::Up | KeyCode::Down if self.history_index.is_some() => None,
            KeyCode::Up if is_at_top => None,
            code => SelectionMove::from_dialog_key(code),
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
            KeyCode::Up => self.history_previous(),
            KeyCode::Down => self.history_next(),
            KeyCode::Backspace if self.line().is_empty() => DialogResponse::close(),
            _ => {
                self.history_index = None;
                if apply_key(&mut self.input, key) {
                    self.on_line_changed()
                } else {
                    DialogResponse::stay_open()
                }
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

        if let Some(error) = &self.completion.error {
            return self.reject_line(format!("{error}."));
        }
        match self.parse_error.clone() {
            _ if line.is_empty() => DialogResponse::stay_open(),
            None => DialogResponse::stay_open_with(Cmd::Run(line)),
            Some(_) if self.line().ends_with(' ') && !self.completion.argument.is_empty() => self
                .reject_line(format!(
                    "{} is missing: type it, or choose it with ↑ and ↓.",
                    self.completion.argument
                )),
            Some(reason) if self.is_typing_args() => self.reject_line(reason),
            // The command is complete, and its arguments follow.
            Some(_) if self.typed_command().is_some_and(|doc| doc.name == line) => {
                self.set_line(format!("{line} "))
            }
            Some(reason) => self.complete_or_reject(reason),
        }
    }

    /// Completes a name: first the common beginning of several names, then the first of them, if it
    /// only reads.
    fn complete_or_reject(&mut self, reason: String) -> DialogResponse {
        let Some(first) = self.matches.first() else { return self.reject_line(reason) };
        let of_rank = self.matches.iter().filter(|found| found.rank == first.rank).count();
        let common = matching::common_prefix(&self.matches);
        match first.rank {
            PaletteMatchRank::Prefix
                if of_rank > 1 && common.len() > self.line().trim_start().len() =>
            {
                self.set_line(common)
            }
            PaletteMatchRank::Fuzzy => {
                self.reject_line(format!("{reason} Tab takes `{}`.", first.text))
            }
            _ if of_rank == 1 || first.is_read_only => self.accept_match(),
            _ => self.reject_line(format!(
                "`{}` is not complete: {of_rank} commands begin with it.",
                self.line().trim()
            )),
        }
    }

    fn reject_line(&mut self, reason: String) -> DialogResponse {
        self.error = Some(reason);
        DialogResponse::stay_open()
    }

    /// Whether the last word is an incomplete beginning of the highlighted value.
    fn has_partial_value(&self) -> bool {
        let line = self.line().trim_start();
        let Some(found) = self.matches.get(self.list.index) else { return false };
        if !self.is_typing_args() {
            return false;
        }

        let unquoted =
            |word: &str| UnfinishedLine::split(word).map_or(String::new(), |it| it.typed);
        let typed = unquoted(line.get(self.completion.from..).unwrap_or_default().trim_end());
        (!self.completion.argument.is_empty() || typed.starts_with('-'))
            && !self.completion.allows_other
            && !typed.is_empty()
            && !self.completion.values.iter().any(|value| unquoted(&value.text) == typed)
            && unquoted(&found.text).starts_with(&typed)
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
        let rect = dialog_rect(area, 140.min(area.width.saturating_sub(2)), 26);
        let inside = draw_dialog_frame(pen, rect, ColorRole::Focus, "Command");
        if inside.height < 3 {
            return;
        }

        let theme = pen.theme;
        pen.set_background(Rect { height: 1, ..inside }, ThemeBackgroundRole::Selection);
        let x = pen.draw_text(inside.x, inside.y, 1, ":", theme.bold(ColorRole::Focus));
        let masked_line = Input::new(self.masked_line.clone()).with_cursor(self.input.cursor());
        let at = draw_input(pen, x, inside.y, inside.width.saturating_sub(1), &masked_line, true);
        self.draw_inline_suggestion(pen, x, at, inside.y);

        // The help is beside the list if there is room, and otherwise below it.
        let body = Rect { y: inside.y + 1, height: inside.height - 1, ..inside };
        let is_side_by_side = inside.width >= 80;
        let list_cells = if is_side_by_side { inside.width * 48 / 100 } else { inside.width };
        let list_rows = if is_side_by_side { body.height } else { body.height / 2 };
        self.draw_list(
            pen,
            Rect { x: body.x - 1, width: list_cells + 2, height: list_rows, ..body },
        );

        let doc = if is_side_by_side {
            Rect {
                x: body.x + list_cells + 3,
                width: body.width.saturating_sub(list_cells + 3),
                ..body
            }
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
        let (title, empty) = match self.completion.argument.as_str() {
            _ if !self.is_typing_args() => ("Commands", "no such command"),
            "" => ("Values", "type a value"),
            argument => (argument, "type a value"),
        };
        let key =
            |found: &&CommandPaletteMatch| Cell::new(found.key, ColorRole::Focus).bold_if(true);
        let columns = vec![
            Column::name("", |found: &&CommandPaletteMatch| {
                Cell::new(found.text.as_str(), ColorRole::Text).with_highlights(&found.highlights)
            }),
            Column::word("", key).at_least(1),
            Column::text("", 1, |found: &&CommandPaletteMatch| {
                Cell::new(
                    found.note.as_str(),
                    if found.refused { ColorRole::Dead } else { ColorRole::Dim },
                )
            })
            .preferring(1),
        ];

        let list = List::new(columns, &self.matches).with_cursor(&self.list, self.list.index);
        list.titled(Panel::new(title))
            .if_empty(empty, ColorRole::Dim)
            .interactive(&LIST, ListFocus::Focused)
            .draw(pen, area);
    }

    /// Draws the error of the line, then the help of its command and the predicted effect, as far
    /// as the rows reach.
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
                line(
                    pen,
                    &[styled(format!("{} {text}", glyphs::DEAD), theme.bold(ColorRole::Dead))],
                );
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
            for (row, text) in
                wrap(&argument.help, area.width.saturating_sub(12)).into_iter().enumerate()
            {
                let name = if row == 0 { argument.name.as_str() } else { "" };
                line(pen, &[label(name), styled(text, theme.fg(ColorRole::Text))]);
            }
        }

        if let Some(forecast) = &self.forecast {
            if forecast.effect.is_some() {
                line(pen, &[]);
            }
            for effect in effect_lines(theme, forecast, area.width) {
                line(pen, &effect);
            }
            if let Some(undo) = &forecast.undo {
                line(pen, &[]);
                line(pen, &[label("UNDO"), styled(undo.as_str(), theme.fg(ColorRole::Text))]);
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

/// Why a line is not a complete command; `None`: it is one.
fn find_syntax_error(line: &str) -> Option<String> {
    let line = line.trim();
    match commands::parse_console_command(line) {
        Some(own) => own.err(),
        None => match parse_line(line) {
            Ok(_) => None,
            // The user has requested the help, so this is no error.
            Err(CommandParseError::Help(_))
                if line.split(' ').any(|word| ["--help", "-h"].contains(&word)) =>
            {
                None
            }
            Err(CommandParseError::Help(_)) => Some(format!("`{line}` is not a complete command.")),
            Err(error) => Some(format!("{error}.")),
        },
    }
}
