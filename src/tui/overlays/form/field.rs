//! A field of a form: its value, the keys that change it, and the result of its validation.

use crate::glyphs;
use crate::input::{KeyCode, KeyEvent};
use crate::text_input::{apply_key, insert_text, replaces_selection};
use crate::theme::ColorRole;
use crate::typed_values::parse_rate;
use tui_input::Input;

/// The value of a field.
#[derive(Debug, Clone)]
pub(super) enum FieldValue {
    Text(Input),
    /// Text that is not shown.
    Secret(Input),
    /// Options, and the index of the chosen one.
    Choice(&'static [&'static str], usize),
    /// The row that shows or hides the fields after it.
    More {
        is_open: bool,
    },
}

/// A row of a form.
#[derive(Debug, Clone)]
pub(crate) struct Field {
    /// It also identifies the field.
    pub(super) label: &'static str,
    pub(super) value: FieldValue,
    /// What it means, shown while it has the focus.
    pub(super) help: &'static str,
    /// What an empty text means.
    pub(super) placeholder: &'static str,
    /// The field exists only while another one, by its label, has this option.
    pub(super) condition: Option<(&'static str, &'static str)>,
    /// Its whole text is selected, so typing replaces it.
    pub(super) is_selected: bool,
    /// Its first text is a default, and not something that the user wants to edit.
    has_default: bool,
    pub(super) is_edited: bool,
    /// Pasted text keeps its line ends.
    pub(super) is_multiline: bool,
    /// Of its options it shows only the chosen one, unless it has the focus.
    pub(super) is_folded: bool,
}

impl Field {
    fn new(label: &'static str, value: FieldValue, help: &'static str) -> Field {
        Field {
            label,
            value,
            help,
            placeholder: "",
            condition: None,
            is_selected: false,
            has_default: true,
            is_edited: false,
            is_multiline: false,
            is_folded: false,
        }
    }

    pub(crate) fn text(
        label: &'static str,
        default: impl Into<String>,
        help: &'static str,
    ) -> Field {
        Field::new(label, FieldValue::Text(Input::new(default.into())), help)
    }

    pub(crate) fn secret(label: &'static str, help: &'static str) -> Field {
        Field::new(label, FieldValue::Secret(Input::default()), help)
    }

    pub(crate) fn choice(
        label: &'static str,
        options: &'static [&'static str],
        index: usize,
        help: &'static str,
    ) -> Field {
        Field::new(label, FieldValue::Choice(options, index), help)
    }

    /// Hides the fields after it behind one row with their values.
    pub(crate) fn more(is_open: bool) -> Field {
        Field::new("more", FieldValue::More { is_open }, "Space shows or hides further fields.")
    }

    #[must_use]
    pub(crate) fn with_placeholder(self, placeholder: &'static str) -> Field {
        Field { placeholder, ..self }
    }

    #[must_use]
    pub(crate) fn only_if(self, label: &'static str, option: &'static str) -> Field {
        Field { condition: Some((label, option)), ..self }
    }

    /// Lets typing continue its first text instead of replacing it.
    #[must_use]
    pub(crate) fn continuing(self, is_continued: bool) -> Field {
        Field { has_default: !is_continued, ..self }
    }

    #[must_use]
    pub(crate) fn multiline(self) -> Field {
        Field { is_multiline: true, ..self }
    }

    /// Lets a choice look like the settings around it, which show only their values.
    #[must_use]
    pub(crate) fn folded(self) -> Field {
        Field { is_folded: true, ..self }
    }

    /// What is typed or chosen.
    pub(super) fn raw_value(&self) -> &str {
        match &self.value {
            FieldValue::Text(input) | FieldValue::Secret(input) => input.value(),
            FieldValue::Choice(options, index) => options[*index],
            FieldValue::More { .. } => "",
        }
    }

    pub(super) fn is_text(&self) -> bool {
        matches!(self.value, FieldValue::Text(_) | FieldValue::Secret(_))
    }

    pub(super) fn on_focus(&mut self) {
        self.is_selected = self.has_default && !self.is_edited;
    }

    /// Replaces its text, and selects it.
    pub(super) fn set_text(&mut self, text: &str) {
        self.value = FieldValue::Text(Input::new(text.to_owned()));
        self.is_selected = true;
    }

    /// Chooses an option, or opens or closes the further fields.
    pub(super) fn choose(&mut self, option: impl FnOnce(usize, usize) -> usize) {
        match &mut self.value {
            FieldValue::Choice(options, index) => {
                *index = option(*index, options.len()) % options.len();
                self.is_edited = true;
            }
            FieldValue::More { is_open } => *is_open = !*is_open,
            FieldValue::Text(_) | FieldValue::Secret(_) => {}
        }
    }

    pub(super) fn on_key(&mut self, key: &KeyEvent) {
        match (&mut self.value, key.code) {
            (FieldValue::Text(input) | FieldValue::Secret(input), _) => {
                if std::mem::take(&mut self.is_selected) && replaces_selection(key) {
                    self.is_edited |= !input.value().is_empty();
                    input.reset();
                }
                self.is_edited |= apply_key(input, key);
            }
            (_, KeyCode::Left) => self.choose(|index, count| index + count - 1),
            (_, KeyCode::Right | KeyCode::Char(' ')) => self.choose(|index, _| index + 1),
            // An option is also chosen by its first letter.
            (FieldValue::Choice(options, _), KeyCode::Char(letter)) => {
                if let Some(index) = options.iter().position(|option| option.starts_with(letter)) {
                    self.choose(|_, _| index);
                }
            }
            _ => {}
        }
    }

    pub(super) fn on_paste(&mut self, text: &str) {
        if let FieldValue::Text(input) | FieldValue::Secret(input) = &mut self.value {
            if std::mem::take(&mut self.is_selected) {
                input.reset();
            }
            insert_text(input, text);
            self.is_edited = true;
        }
    }
}

/// The validation of a field's value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Validation {
    Valid,
    /// It is valid, and means this.
    Info(String),
    /// The form can be sent, but with this warning.
    Warning(String),
    /// The form cannot be sent, for this reason.
    Invalid(String),
}

impl Validation {
    /// An error of a parser, without the context that the field already shows.
    pub(crate) fn from_parse_error(message: &str) -> Validation {
        Validation::Invalid(message.rsplit(": ").next().unwrap_or_default().to_owned())
    }

    pub(crate) fn of_number(text: &str, min: u64, max: u64) -> Validation {
        match text.parse::<u64>() {
            Ok(number) if (min..=max).contains(&number) => Validation::Valid,
            _ => Validation::Invalid(format!("a number from {min} to {max}")),
        }
    }

    pub(crate) fn of_rate(text: &str) -> Validation {
        match parse_rate(text) {
            Ok(rate) => Validation::Info(rate.to_string()),
            Err(message) => Validation::from_parse_error(&message),
        }
    }

    pub(crate) fn is_invalid(&self) -> bool {
        matches!(self, Validation::Invalid(_))
    }

    /// The symbol with the message, and their colour.
    pub(super) fn mark(&self) -> (String, ColorRole) {
        match self {
            Validation::Valid => (glyphs::DONE.to_owned(), ColorRole::Sync),
            Validation::Info(message) => (format!("{} {message}", glyphs::DONE), ColorRole::Sync),
            Validation::Warning(message) => {
                (format!("{} {message}", glyphs::ATTENTION), ColorRole::Lag)
            }
            Validation::Invalid(message) => {
                (format!("{} {message}", glyphs::DEAD), ColorRole::Dead)
            }
        }
    }
}
