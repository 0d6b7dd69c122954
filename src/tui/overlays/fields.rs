//! The fields of forms: their values, and the result of the validation.
//!
//! Not here: which fields a form has, and the validation (`form`, `fault_form`).

use super::draw_input;
use crate::glyphs;
use crate::pen::{Pen, truncate_at_word_boundary};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use ratatui::layout::Rect;
use tui_input::Input;

/// The value of a form field.
#[derive(Debug, Clone)]
pub(super) enum FormFieldValue {
    Text(Input),
    /// Text that is not shown.
    Secret(Input),
    /// One of these.
    Choice(&'static [&'static str], usize),
}

/// A row of a form.
#[derive(Debug, Clone)]
pub(super) struct FormField {
    pub(super) label: &'static str,
    pub(super) content: FormFieldValue,
    /// What it means, shown while it has the focus.
    pub(super) help: &'static str,
}

/// The validation of a field's value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum FormFieldValidation {
    Valid,
    /// It is valid, and means this.
    Info(String),
    /// The form can be sent, but with this warning.
    Warning(String),
    /// The form cannot be sent, for this reason.
    Invalid(String),
}

impl FormFieldValidation {
    /// The glyph, the message and the colour role of the result.
    pub(super) fn glyph_message_color(&self) -> (&'static str, &str, ColorRole) {
        match self {
            FormFieldValidation::Valid => (glyphs::DONE, "", ColorRole::Sync),
            FormFieldValidation::Info(message) => (glyphs::DONE, message, ColorRole::Sync),
            FormFieldValidation::Warning(message) => (glyphs::ATTENTION, message, ColorRole::Lag),
            FormFieldValidation::Invalid(message) => (glyphs::DEAD, message, ColorRole::Dead),
        }
    }
}

impl FormField {
    pub(super) fn new_text(label: &'static str, value: impl Into<String>, help: &'static str) -> FormField {
        FormField { label, content: FormFieldValue::Text(Input::new(value.into())), help }
    }

    pub(super) fn new_secret(label: &'static str, help: &'static str) -> FormField {
        FormField { label, content: FormFieldValue::Secret(Input::default()), help }
    }

    pub(super) fn new_choice(
        label: &'static str,
        options: &'static [&'static str],
        index: usize,
        help: &'static str,
    ) -> FormField {
        FormField { label, content: FormFieldValue::Choice(options, index), help }
    }

    /// What is typed, without blanks around it, or chosen.
    pub(super) fn value(&self) -> &str {
        match &self.content {
            FormFieldValue::Text(input) | FormFieldValue::Secret(input) => input.value().trim(),
            FormFieldValue::Choice(options, index) => options[*index],
        }
    }

    /// Draws the field in a row: cells for the label, cells for the value, and the rest for the verdict.
    pub(super) fn draw(
        &self,
        pen: &mut Pen<'_>,
        row: Rect,
        [label_cells, cells]: [u16; 2],
        validation: &FormFieldValidation,
        has_focus: bool,
    ) {
        let theme = *pen.theme;
        let label = if has_focus { theme.bold(ColorRole::Focus) } else { theme.fg(ColorRole::Dim) };
        pen.draw_text(row.x, row.y, label_cells - 1, self.label, label);
        let x = row.x + label_cells;
        match &self.content {
            FormFieldValue::Text(input) => {
                draw_input(pen, x, row.y, cells, input, has_focus);
            }
            FormFieldValue::Secret(input) => {
                let hidden = "*".repeat(input.value().chars().count());
                draw_input(pen, x, row.y, cells, &Input::new(hidden).with_cursor(input.cursor()), has_focus);
            }
            FormFieldValue::Choice(options, chosen) => {
                if has_focus {
                    pen.set_background(Rect { x, y: row.y, width: cells, height: 1 }, ThemeBackgroundRole::Selection);
                }
                let shown = options[*chosen];
                let shown = if has_focus { format!("‹ {shown} ›") } else { shown.to_owned() };
                pen.draw_text(x, row.y, cells, &shown, theme.bold(ColorRole::Text));
            }
        }
        let (glyph, message, role) = validation.glyph_message_color();
        let at = x + cells + 1;
        let available = row.right().saturating_sub(at);
        pen.draw_text(
            at,
            row.y,
            available,
            &truncate_at_word_boundary(&format!("{glyph} {message}"), available),
            theme.fg(role),
        );
    }
}
