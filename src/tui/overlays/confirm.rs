//! The one confirmation, before whatever cannot be undone.
//!
//! Invariants: `Esc` is its safe answer, and `↵` alone confirms nothing. Its buttons and its field
//! are always visible.

use super::{Button, FRAME_COLUMNS, FRAME_ROWS, dialog_rect, draw_buttons, draw_dialog_frame};
use crate::glyphs::ENTER;
use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use crate::key_names::key_name;
use crate::msg::{Cmd, DialogResponse};
use crate::pen::{KeyLabel, Pen, split_to_width, styled, width, wrap};
use crate::text_input::{apply_key, draw_input, insert_text};
use crate::theme::{ColorRole, Theme};
use crate::widgets::styled_text::StyledLine;
use kafkarium_base::format::capitalize;
use kafkarium_view::{CommandEffectSeverity, DeleteCommandPreview, LessonReaderAction};
use ratatui::layout::Rect;
use tui_input::Input;

const CELLS_MAX: u16 = 84;
/// The cells of a label such as `Same as`, with the blanks after it.
const LABEL_CELLS: usize = 9;

/// A question, and the command that its answer runs.
#[derive(Debug, Clone)]
pub struct ConfirmDialog {
    /// The question.
    pub title: String,
    /// The effects, in sentences.
    pub text: String,
    /// The latest effect that the cluster has predicted, which follows the text.
    pub(crate) predicted_effect: String,
    /// The same command of Kafka's own tools. Empty: there is none.
    pub kafka_command: String,
    /// The key that confirms, unless a name has to be typed.
    pub key: &'static str,
    /// The verb on the button.
    pub verb: &'static str,
    pub cmd: Cmd,
    /// On an attached cluster the user confirms by typing a name.
    pub typed_name: Option<TypedName>,
    /// Its item has disappeared, so it can only be closed.
    pub is_cancelled: bool,
    /// The command runs without an answer if its first forecast shows that it is harmless.
    pub(crate) runs_if_harmless: bool,
    /// When its effect was last requested again, in real time.
    pub(crate) previewed_ms: u64,
    /// The severity of the last effect that the cluster has predicted.
    pub(crate) severity: Option<CommandEffectSeverity>,
}

/// The name that the user types before something of an attached cluster is destroyed.
#[derive(Debug, Clone, Default)]
pub struct TypedName {
    /// The request; without a name it cannot be confirmed.
    pub preview: DeleteCommandPreview,
    input: Input,
}

impl TypedName {
    /// A confirmation that only asks for a name.
    pub(crate) fn of(name: &str) -> TypedName {
        let preview =
            DeleteCommandPreview { name: name.to_owned(), ..DeleteCommandPreview::default() };
        TypedName { preview, ..TypedName::default() }
    }

    fn is_complete(&self) -> bool {
        !self.preview.name.is_empty() && self.input.value() == self.preview.name
    }

    /// How much of the name the user has typed.
    fn format_progress(&self) -> String {
        let name = self.preview.name.chars();
        let right = name
            .clone()
            .zip(self.input.value().chars())
            .take_while(|(name, typed)| name == typed)
            .count();
        format!("{right} of {} letters", name.count())
    }
}

impl ConfirmDialog {
    /// A question that a key confirms.
    pub(crate) fn new(
        title: String,
        text: String,
        (key, verb): KeyLabel<'static>,
        cmd: Cmd,
    ) -> ConfirmDialog {
        ConfirmDialog {
            title,
            text,
            predicted_effect: String::new(),
            kafka_command: String::new(),
            key,
            verb,
            cmd,
            typed_name: None,
            is_cancelled: false,
            runs_if_harmless: false,
            previewed_ms: 0,
            severity: None,
        }
    }

    /// Replaces the effects by the reason why it can no longer be confirmed. Returns whether it has
    /// to stay open, because the rest of a name that is being typed would be taken as keys.
    pub(crate) fn cancel(&mut self, reason: &str) -> bool {
        let stays_open = self.typed_name.is_some() || self.is_cancelled;

        reason.clone_into(&mut self.text);
        self.predicted_effect.clear();
        self.kafka_command.clear();
        self.typed_name = None;
        self.is_cancelled = true;
        stays_open
    }

    /// Whether it asks before the user leaves the console or a lesson.
    fn is_leaving(&self) -> bool {
        matches!(self.cmd, Cmd::Quit | Cmd::Lesson(LessonReaderAction::Leave))
    }

    fn safe_verb(&self) -> &'static str {
        if self.is_leaving() { "stay" } else { "cancel" }
    }

    fn confirming_key(&self) -> &'static str {
        if self.typed_name.is_some() { ENTER } else { self.key }
    }

    fn can_confirm(&self) -> bool {
        !self.is_cancelled && self.typed_name.as_ref().is_none_or(TypedName::is_complete)
    }

    pub fn keys(&self) -> Vec<KeyLabel<'static>> {
        let confirming = self.can_confirm().then_some((self.confirming_key(), self.verb));
        confirming.into_iter().chain([("Esc", self.safe_verb())]).collect()
    }

    /// Whether a key would run its command.
    pub(crate) fn is_confirmed_by(&self, key: &KeyEvent) -> bool {
        let is_confirming = key_name(key).as_deref() == Some(self.confirming_key());
        (is_confirming && self.can_confirm()) || (is_control_c(key) && self.is_leaving())
    }

    pub(crate) fn on_key(&mut self, key: &KeyEvent) -> DialogResponse {
        if self.is_confirmed_by(key) {
            return DialogResponse::close_with(self.cmd.clone());
        }
        if is_control_c(key)
            || key.code == KeyCode::Esc
            || (key.code == KeyCode::Enter && self.is_leaving())
        {
            // A fault that waits for the answer has to learn of it.
            let refusal =
                matches!(self.cmd, Cmd::ConfirmFaults(_)).then_some(Cmd::ConfirmFaults(false));
            return DialogResponse { close: true, cmds: Vec::from_iter(refusal) };
        }

        if let Some(typed_name) = &mut self.typed_name {
            apply_key(&mut typed_name.input, key);
        }
        DialogResponse::stay_open()
    }

    pub(crate) fn on_paste(&mut self, text: &str) {
        if let Some(typed_name) = &mut self.typed_name {
            insert_text(&mut typed_name.input, text);
        }
    }

    /// The effects, and below them who uses the thing, the request, and the same command of Kafka's
    /// tools.
    fn lines(&self, theme: &Theme, cells: u16) -> Vec<StyledLine> {
        let details: Vec<(&str, &String)> = match &self.typed_name {
            Some(TypedName { preview, .. }) => {
                let users = preview.users.iter().map(|user| ("Used", user));
                users
                    .chain([
                        ("Request", &preview.request),
                        ("To", &preview.to),
                        ("Same as", &preview.same_as),
                    ])
                    .collect()
            }
            None => vec![("Same as", &self.kafka_command)],
        };

        let text = theme.fg(ColorRole::Text);
        let mut lines: Vec<StyledLine> = Vec::new();
        if width(&self.title) > cells {
            // The user has to see the whole name of what is deleted.
            lines.extend(
                wrap(&self.title, cells)
                    .into_iter()
                    .map(|row| vec![styled(row, theme.bold(ColorRole::Text))]),
            );
        }
        for paragraph in [&self.text, &self.predicted_effect] {
            if !paragraph.is_empty() {
                lines.extend(wrap(paragraph, cells).into_iter().map(|row| vec![styled(row, text)]));
            }
        }
        lines.push(Vec::new());

        for (mut label, detail) in details.into_iter().filter(|(_, detail)| !detail.is_empty()) {
            let style = theme.fg(if label == "Used" { ColorRole::Dead } else { ColorRole::Dim });
            // A name keeps all its blanks, because the user may copy the command.
            for row in split_to_width(detail, cells.saturating_sub(LABEL_CELLS as u16)) {
                lines.push(vec![
                    styled(format!("{:LABEL_CELLS$}", std::mem::take(&mut label)), style),
                    styled(row.to_owned(), text),
                ]);
            }
        }
        lines
    }

    /// Draws the effects as far as they fit, the field for the name if it has one, and the buttons.
    pub fn draw(&self, pen: &mut Pen<'_>, area: Rect) {
        let theme = pen.theme;
        let cells = CELLS_MAX.min(area.width.saturating_sub(2));
        let lines = self.lines(theme, cells.saturating_sub(FRAME_COLUMNS));
        let answer_rows = if self.typed_name.is_some() { 3 } else { 1 };
        let height =
            u16::try_from(lines.len()).unwrap_or(u16::MAX).saturating_add(answer_rows + FRAME_ROWS);
        let inside =
            draw_dialog_frame(pen, dialog_rect(area, cells, height), ColorRole::Dead, &self.title);

        let answer_y = inside.bottom().saturating_sub(answer_rows);
        for (line, y) in lines.iter().zip(inside.y..answer_y) {
            pen.draw_styled(inside.x, y, inside.width, line);
        }

        if let Some(typed_name) = &self.typed_name {
            let x = pen.draw_text(
                inside.x,
                answer_y,
                inside.width,
                "Type its name to continue:",
                theme.fg(ColorRole::Text),
            );
            pen.draw_text_right(
                x,
                inside.right(),
                answer_y,
                &typed_name.format_progress(),
                theme.fg(ColorRole::Dim),
            );
            draw_input(pen, inside.x, answer_y + 1, inside.width, &typed_name.input, true);
        }

        let row = Rect { y: inside.bottom().saturating_sub(1), height: 1, ..inside };
        let role = if self.can_confirm() { ColorRole::Dead } else { ColorRole::Dim };
        let [verb, safe_verb] = [self.verb, self.safe_verb()].map(capitalize);
        let x = draw_buttons(
            pen,
            row,
            &[Button { key: self.confirming_key(), label: &verb, role }, Button::safe(&safe_verb)],
        );

        if let hidden @ 1.. = lines.len().saturating_sub((inside.y..answer_y).len()) {
            pen.draw_text(
                row.x,
                row.y,
                x - row.x,
                &format!("… {hidden} more"),
                theme.fg(ColorRole::Dim),
            );
        }
    }
}

fn is_control_c(key: &KeyEvent) -> bool {
    key.code == KeyCode::Char('c') && key.modifiers.contains(KeyModifiers::CONTROL)
}
