//! The confirmation before an irreversible action, and the page with the output of a command.

use super::draw_dialog_frame;
use crate::glyphs;
use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use crate::msg::{Cmd, DialogResponse};
use crate::pen::{Pen, split_to_width, styled, width, wrap};
use crate::text_input::{apply_key, insert_text};
use crate::theme::ColorRole;
use kafkarium_view::DeleteCommandPreview;
use ratatui::layout::Rect;
use tui_input::Input;

/// A confirmation dialog. `Esc` changes nothing and is the default: `↵` does not confirm. Only when the user leaves
/// ([`ConfirmDialog::is_exit_prompt`]) a second `Esc` confirms, and `↵` stays.
#[derive(Debug, Clone)]
pub struct ConfirmDialog {
    /// The question.
    pub title: String,
    /// The effects, in sentences.
    pub text: String,
    /// The same command of Kafka's own tools. Empty: there is none.
    pub kafka_command: String,
    pub key: char,
    /// The verb on the button.
    pub verb: &'static str,
    pub cmd: Cmd,
    /// It belongs to an attached cluster: the user types its name.
    pub confirmation: Option<DeletionConfirmation>,
    /// `Esc` opened it; a second one confirms.
    pub is_exit_prompt: bool,
}

/// The confirmation before something of an attached cluster is destroyed.
#[derive(Debug, Clone, Default)]
pub struct DeletionConfirmation {
    /// The request; without a name it cannot be confirmed.
    pub preview: DeleteCommandPreview,
    /// The time of the last preview, in real time.
    pub previewed_ms: u64,
    input: Input,
}

impl DeletionConfirmation {
    /// A confirmation that only asks for a name.
    pub(crate) fn of_name(name: &str) -> DeletionConfirmation {
        let preview = DeleteCommandPreview { name: name.to_owned(), ..DeleteCommandPreview::default() };
        DeletionConfirmation { preview, ..DeletionConfirmation::default() }
    }

    fn is_confirmed(&self) -> bool {
        !self.preview.name.is_empty() && self.input.value() == self.preview.name
    }

    /// How much of the name the user has typed.
    fn format_typing_progress(&self) -> String {
        let name = self.preview.name.chars();
        let right = name.clone().zip(self.input.value().chars()).take_while(|(name, typed)| name == typed).count();
        format!("{right} of {} letters", name.count())
    }

    /// Its users, the request, and the same command of Kafka's tools.
    fn detail_lines(&self) -> Vec<(&'static str, String)> {
        let DeleteCommandPreview { users, request, to, same_as: kafka_command, .. } = &self.preview;
        let users = users.iter().map(|user| ("Used", user.clone()));
        let sent = [("Request", request.clone()), ("To", to.clone()), ("Same as", kafka_command.clone())];
        users.chain(sent).filter(|(_, text)| !text.is_empty()).collect()
    }
}

impl ConfirmDialog {
    pub(crate) fn on_key(&mut self, key: &KeyEvent) -> DialogResponse {
        let is_control = key.modifiers.contains(KeyModifiers::CONTROL);
        let leaves = self.is_exit_prompt || self.cmd == Cmd::Quit;
        match key.code {
            KeyCode::Esc if self.is_exit_prompt => return DialogResponse::close_with(self.cmd.clone()),
            KeyCode::Enter if self.is_exit_prompt => return DialogResponse::close(),
            KeyCode::Char('c') if is_control && leaves => return DialogResponse::close_with(self.cmd.clone()),
            KeyCode::Char('c') if is_control => return self.cancel(),
            KeyCode::Esc => return self.cancel(),
            _ => {}
        }
        if let Some(confirmation) = &mut self.confirmation {
            if key.code == KeyCode::Enter && confirmation.is_confirmed() {
                return DialogResponse::close_with(self.cmd.clone());
            }
            apply_key(&mut confirmation.input, key);
            return DialogResponse::stay_open();
        }
        match key.code {
            KeyCode::Char(typed) if typed == self.key => DialogResponse::close_with(self.cmd.clone()),
            _ => DialogResponse::stay_open(),
        }
    }

    /// Closes the dialog without its command. A fault that waits for it has to learn of that.
    fn cancel(&self) -> DialogResponse {
        match self.cmd {
            Cmd::ConfirmFaults(_) => DialogResponse::close_with(Cmd::ConfirmFaults(false)),
            _ => DialogResponse::close(),
        }
    }

    pub(crate) fn on_paste(&mut self, text: &str) {
        if let Some(confirmation) = &mut self.confirmation {
            insert_text(&mut confirmation.input, text);
        }
    }

    /// Adds the effect that the cluster predicts.
    pub(crate) fn add_predicted_effect(&mut self, text: &str) {
        if !self.text.contains(text) {
            self.text = format!("{}\n{text}", self.text);
        }
    }

    /// Draws the question.
    pub fn draw(&self, pen: &mut Pen<'_>, area: Rect) {
        if let Some(confirmation) = &self.confirmation {
            return self.draw_with_name_prompt(pen, area, confirmation);
        }
        let theme = pen.theme;
        let width = 72.min(area.width.saturating_sub(2));
        let lines = wrap(&self.text, width.saturating_sub(6));
        let kafka_command = match self.kafka_command.as_str() {
            "" => Vec::new(),
            line => wrap(line, width.saturating_sub(15)),
        };
        let height = (lines.len() + kafka_command.len()) as u16 + 7;
        let inside = draw_dialog_frame(pen, area, width, height, ColorRole::Dead, &self.title, &[]);
        let mut y = inside.y + 1;
        for line in &lines {
            pen.draw_text(inside.x + 1, y, inside.width, line, theme.fg(ColorRole::Text));
            y += 1;
        }
        y += 1;
        for (row, line) in kafka_command.iter().enumerate() {
            if y < inside.bottom() {
                let label = if row == 0 { "Same as  " } else { "         " };
                let same = [styled(label, theme.fg(ColorRole::Dim)), styled(line.as_str(), theme.fg(ColorRole::Text))];
                pen.draw_styled(inside.x + 1, y, inside.width.saturating_sub(1), &same);
            }
            y += 1;
        }
        let (cancel_key, cancel_label, confirm_key) = match (self.is_exit_prompt, self.cmd == Cmd::Quit) {
            (true, _) => (glyphs::ENTER, " stay", "Esc".to_owned()),
            (false, true) => ("Esc", " stay", self.key.to_string()),
            (false, false) => ("Esc", " keep it", self.key.to_string()),
        };
        let keys = [
            styled(cancel_key, theme.bold(ColorRole::Focus)),
            styled(cancel_label, theme.bold(ColorRole::Text)),
            styled(format!("      {confirm_key}"), theme.bold(ColorRole::Dead)),
            styled(format!(" {}", self.verb), theme.fg(ColorRole::Text)),
        ];
        pen.draw_styled(inside.x + 1, inside.bottom(), inside.width, &keys);
    }
}

impl ConfirmDialog {
    /// Draws the dialog with a field in which the user types the name to confirm.
    fn draw_with_name_prompt(&self, pen: &mut Pen<'_>, area: Rect, confirmation: &DeletionConfirmation) {
        /// The column of the text, after its label.
        const LABEL: u16 = 9;
        let theme = pen.theme;
        let width = 84.min(area.width.saturating_sub(2));
        let cells = width.saturating_sub(6);
        let mut rows: Vec<(&str, String)> = wrap(&self.text, cells).into_iter().map(|line| ("", line)).collect();
        let text_rows = rows.len();
        for (label, text) in confirmation.detail_lines() {
            let folded = wrap(&text, cells.saturating_sub(LABEL)).into_iter().enumerate();
            rows.extend(folded.map(|(row, line)| (if row == 0 { label } else { " " }, line)));
        }
        let height = u16::try_from(rows.len()).unwrap_or(u16::MAX).saturating_add(9);
        let inside = draw_dialog_frame(pen, area, width, height, ColorRole::Dead, &self.title, &[]);
        let x = inside.x + 1;
        let mut y = inside.y;
        let last = inside.bottom().saturating_sub(4);
        for (index, (label, text)) in rows.iter().enumerate() {
            y += u16::from(index == text_rows);
            if y >= last {
                break;
            }
            let role = if *label == "Used" { ColorRole::Dead } else { ColorRole::Dim };
            let from =
                if label.is_empty() { x } else { pen.draw_text(x, y, LABEL, label, theme.fg(role)).max(x + LABEL) };
            pen.draw_text(from, y, inside.right().saturating_sub(from), text, theme.fg(ColorRole::Text));
            y += 1;
        }
        pen.draw_text(x, last, cells, "Type its name to continue:", theme.fg(ColorRole::Text));
        let after = super::draw_input(pen, x, last + 1, 40.min(cells / 2), &confirmation.input, true);
        pen.draw_text(after + 2, last + 1, 24, &confirmation.format_typing_progress(), theme.fg(ColorRole::Dim));
        let role = if confirmation.is_confirmed() { ColorRole::Dead } else { ColorRole::Faint };
        let keys = [
            styled("Esc", theme.bold(ColorRole::Focus)),
            styled(" keep it", theme.bold(ColorRole::Text)),
            styled("      ↵", theme.bold(role)),
            styled(format!(" {}", self.verb), theme.fg(role)),
        ];
        pen.draw_styled(x, inside.bottom(), inside.width, &keys);
    }
}

/// The output of a command.
#[derive(Debug, Clone)]
pub struct CommandOutputDialog {
    /// The line that was run.
    pub line: String,
    /// Its output.
    pub lines: Vec<String>,
    /// The first visible row: a line that is wider than the page has several.
    pub scroll: usize,
}

impl CommandOutputDialog {
    /// The width of the page on a terminal with this many columns, and its rows.
    fn width_and_lines(&self, columns: u16) -> (u16, Vec<&str>) {
        let longest = self.lines.iter().map(|line| width(line)).max().unwrap_or(0);
        let cells = longest.saturating_add(4).clamp(50, 140).min(columns);
        (cells, self.lines.iter().flat_map(|line| split_to_width(line, cells.saturating_sub(4))).collect())
    }

    /// Handles a key, on a terminal with this many columns.
    pub(crate) fn on_key(&mut self, key: &KeyEvent, columns: u16) -> DialogResponse {
        let last = self.width_and_lines(columns).1.len().saturating_sub(1);
        let step = |scroll: usize, by: isize| scroll.min(last).saturating_add_signed(by).min(last);
        match key.code {
            KeyCode::Esc | KeyCode::Enter | KeyCode::Char('q') => return DialogResponse::close(),
            KeyCode::Char('y') => return DialogResponse::stay_open_with(Cmd::Copy(self.lines.join("\n"))),
            KeyCode::Down | KeyCode::Char('j') => self.scroll = step(self.scroll, 1),
            KeyCode::Up | KeyCode::Char('k') => self.scroll = step(self.scroll, -1),
            KeyCode::PageDown | KeyCode::Char(' ') => self.scroll = step(self.scroll, 15),
            KeyCode::PageUp => self.scroll = step(self.scroll, -15),
            KeyCode::Home | KeyCode::Char('g') => self.scroll = 0,
            KeyCode::End | KeyCode::Char('G') => self.scroll = last,
            _ => {}
        }
        DialogResponse::stay_open()
    }

    pub fn draw(&self, pen: &mut Pen<'_>, area: Rect) {
        let theme = pen.theme;
        let keys = [("↑ ↓", "scroll"), ("y", "copy"), ("Esc", "close")];
        let (cells, rows) = self.width_and_lines(area.width);
        let height = u16::try_from(rows.len()).unwrap_or(u16::MAX).saturating_add(4);
        let inside = draw_dialog_frame(pen, area, cells, height, ColorRole::Focus, &self.line, &keys);
        let in_view = inside.height.saturating_sub(1);
        // The terminal may have become wider since.
        let first = self.scroll.min(rows.len().saturating_sub(1));
        for (y, row) in (inside.y..inside.y + in_view).zip(&rows[first..]) {
            pen.draw_text(inside.x, y, inside.width, row, theme.fg(ColorRole::Text));
        }
        let below = rows.len().saturating_sub(first + usize::from(in_view));
        if below > 0 {
            let text = format!("{} {below} more", glyphs::SHRUNK);
            pen.draw_text_right(inside.x, inside.right(), inside.bottom(), &text, theme.fg(ColorRole::Dim));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_wider_than_the_page_wrap_and_all_rows_scroll() {
        let line = format!("orders-0   leader 1   {}offsets 0 to 1234", " ".repeat(60));
        let mut output = CommandOutputDialog {
            line: "topic describe orders".into(),
            lines: vec![line.clone(), "end".into()],
            scroll: 0,
        };
        let (cells, rows) = output.width_and_lines(80);
        assert_eq!((cells, rows.len()), (80, 3));
        assert_eq!(rows[..2].concat(), line, "nothing is left out, blanks neither");
        output.on_key(&KeyEvent::new(KeyCode::End, KeyModifiers::NONE), 80);
        assert_eq!(output.scroll, 2);
        // On a wider terminal there are fewer rows.
        output.on_key(&KeyEvent::new(KeyCode::Up, KeyModifiers::NONE), 200);
        assert_eq!(output.scroll, 0);
    }
}
