//! The one form of the console: its focus, keys and clicks. A [`FormContent`] gives it a meaning;
//! those are in `forms`.
//!
//! ```text
//! ╭ New topic ─────────────────────────────────────────────────╮
//! │ name            invoices▏          ✓                       │
//! │ partitions      6                                          │
//! │ cleanup.policy  (•) delete   ( ) compact                   │
//! │ Same as         :topic create invoices --partitions 6      │
//! │                               [ ↵ Create ]  [ Esc Cancel ] │
//! ╰────────────────────────────────────────────────────────────╯
//! ```
//! Invariants: moving the focus changes no value. Typing replaces a default. A form with an invalid
//! field is not sent, and one that is sent runs the commands that it shows.

mod field;
mod view;

pub(crate) use field::{Field, Validation};

use super::{join_lines, normalize_newlines};
use crate::glyphs::ENTER;
use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use crate::msg::{Cmd, CommandEffectPreview, DialogResponse};
use crate::pen::KeyLabel;
use crate::regions::FormPart;
use crate::theme::Theme;
use crate::widgets::styled_text::StyledLine;
use field::FieldValue;
use kafkarium_command::{ProduceFormInput, Reply};
use kafkarium_view::{
    ClusterView, PlacementPreviewRequest, SubmittedCommandId, TopicEncodings,
    TopicEncodingsRequest, TopicSummary,
};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Arc, OnceLock};

/// What a form is for. Its methods are pure functions of the form's values.
pub(crate) trait FormContent: Debug + Send + Sync {
    fn title(&self, form: &Form) -> String;

    /// The word on the button that sends it.
    fn verb(&self, form: &Form) -> &'static str;

    fn validate(&self, form: &Form, label: &str) -> Validation;

    /// The lines of the command language that it stands for; none if it would change nothing.
    fn command_lines(&self, form: &Form) -> Vec<String>;

    /// The same commands of Kafka's own tools, which connect with the options `server`.
    fn kafka_commands(&self, _form: &Form, _server: &str) -> Vec<String> {
        Vec::new()
    }

    /// Values that the user can choose for a text field.
    fn suggestions(&self, _form: &Form, _label: &str) -> Vec<String> {
        Vec::new()
    }

    /// What it needs from the cluster for its present values: by default the effect of its last
    /// command, which is the most severe.
    fn requests(&self, form: &Form) -> Vec<Cmd> {
        Vec::from_iter(form.command_lines().last().cloned().map(Cmd::RequestForecast))
    }

    /// Sends a form whose fields are valid.
    fn submit(&self, form: &Form) -> DialogResponse {
        DialogResponse {
            close: true,
            cmds: self.command_lines(form).into_iter().map(Cmd::Run).collect(),
        }
    }

    /// Rows of at most `cells` cells on what it has sent. They replace the help of a field.
    fn status(
        &self,
        _form: &Form,
        _view: &ClusterView,
        _theme: &Theme,
        _cells: u16,
    ) -> Vec<StyledLine> {
        Vec::new()
    }

    /// Rows of at most `cells` cells below the commands.
    fn details(
        &self,
        _form: &Form,
        _view: &ClusterView,
        _theme: &Theme,
        _cells: u16,
    ) -> Vec<StyledLine> {
        Vec::new()
    }

    /// The schemas that it needs and does not have yet.
    fn encodings_request(&self, _form: &Form) -> Option<TopicEncodingsRequest> {
        None
    }

    /// Whether a field has a meaning, by what the cluster has returned.
    fn has_field(&self, _form: &Form, _label: &str) -> bool {
        true
    }

    /// The replicas that the next view has to plan for it.
    fn placement_request(&self, _form: &Form) -> Option<PlacementPreviewRequest> {
        None
    }

    fn changes_cluster(&self, _form: &Form) -> bool {
        true
    }
}

/// Records that a form has sent, and that have no reply yet.
#[derive(Debug, Clone)]
pub(crate) struct PendingWrite {
    pub id: SubmittedCommandId,
    pub input: Box<ProduceFormInput>,
    /// When they were sent, in cluster time.
    pub since_ms: u64,
}

/// What follows from the values of a form. It is kept until one changes, because every frame shows
/// it and a value may be a record of a megabyte.
#[derive(Debug, Clone)]
struct DerivedValues {
    /// One for each field.
    validations: Vec<OnceLock<Validation>>,
    command_lines: OnceLock<Vec<String>>,
}

impl DerivedValues {
    fn unknown(fields: &[Field]) -> DerivedValues {
        let validations = vec![OnceLock::new(); fields.len()];
        DerivedValues { validations, command_lines: OnceLock::new() }
    }
}

/// The state of a form.
#[derive(Debug, Clone)]
pub struct Form {
    content: Arc<dyn FormContent>,
    fields: Vec<Field>,
    focus: usize,
    /// The user has tried to send it with an invalid field, so every field shows its mark.
    is_submit_refused: bool,
    /// The topics of all responses so far.
    topics: BTreeMap<Arc<str>, TopicSummary>,
    /// The last topic whose schemas were requested, and these.
    encodings: Option<(String, TopicEncodings)>,
    forecast: Option<CommandEffectPreview>,
    /// The line of the last query, and its reply.
    reply: Option<(String, Reply)>,
    /// The last write, until its reply.
    pending_write: Option<PendingWrite>,
    derived: DerivedValues,
}

impl Form {
    pub(crate) fn new(content: impl FormContent + 'static, fields: Vec<Field>) -> Form {
        let mut form = Form {
            content: Arc::new(content),
            derived: DerivedValues::unknown(&fields),
            fields,
            focus: 0,
            is_submit_refused: false,
            topics: BTreeMap::new(),
            encodings: None,
            forecast: None,
            reply: None,
            pending_write: None,
        };
        form.set_focus(0);
        form
    }

    #[must_use]
    pub(crate) fn with_focus(mut self, label: &str) -> Form {
        self.set_focus(self.fields.iter().position(|field| field.label == label).unwrap_or(0));
        self
    }

    /// The text of a field as it was typed; empty if the form has no such field.
    pub(crate) fn raw_value(&self, label: &str) -> &str {
        self.fields.iter().find(|field| field.label == label).map_or("", Field::raw_value)
    }

    /// The value of a field, without blanks around it.
    pub fn value(&self, label: &str) -> &str {
        self.raw_value(label).trim()
    }

    /// The labels of all fields, in their order.
    pub fn labels(&self) -> impl Iterator<Item = &'static str> {
        self.fields.iter().map(|field| field.label)
    }

    pub fn focused_label(&self) -> &'static str {
        self.fields[self.focus].label
    }

    /// The topics that are known so far, by name.
    pub(crate) fn topics(&self) -> &BTreeMap<Arc<str>, TopicSummary> {
        &self.topics
    }

    /// The schemas of a topic, if the cluster has returned them.
    pub(crate) fn encodings_of(&self, topic: &str) -> Option<&TopicEncodings> {
        self.encodings.as_ref().filter(|(asked, _)| asked == topic).map(|(_, found)| found)
    }

    pub(crate) fn encodings_request(&self) -> Option<TopicEncodingsRequest> {
        self.content.encodings_request(self)
    }

    pub(crate) fn set_encodings(&mut self, topic: String, encodings: TopicEncodings) {
        self.encodings = Some((topic, encodings));
        self.derived = DerivedValues::unknown(&self.fields);
    }

    /// The reply to a query, if it was the last one.
    pub(crate) fn reply_to(&self, line: &str) -> Option<&Reply> {
        self.reply.as_ref().filter(|(asked, _)| asked == line).map(|(_, reply)| reply)
    }

    /// The commands that it shows and runs; none while a field is invalid.
    pub fn command_lines(&self) -> &[String] {
        if self.first_invalid_field().is_some() {
            &[]
        } else {
            self.derived.command_lines.get_or_init(|| self.content.command_lines(self))
        }
    }

    pub(crate) fn requests(&self) -> Vec<Cmd> {
        self.content.requests(self)
    }

    pub(crate) fn placement_preview_request(&self) -> Option<PlacementPreviewRequest> {
        self.content.placement_request(self)
    }

    pub(crate) fn changes_cluster(&self) -> bool {
        self.content.changes_cluster(self)
    }

    /// Whether closing it would discard something that the user has entered.
    pub(crate) fn is_edited(&self) -> bool {
        self.fields.iter().any(|field| field.is_edited)
    }

    /// Whether the field with the focus hides its text.
    pub fn is_typing_secret(&self) -> bool {
        matches!(self.fields[self.focus].value, FieldValue::Secret(_))
    }

    /// Whether the field with the focus takes text.
    pub fn is_typing(&self) -> bool {
        self.fields[self.focus].is_text()
    }

    pub(crate) fn add_topics(&mut self, topics: Vec<TopicSummary>) {
        self.topics.extend(topics.into_iter().map(|topic| (Arc::clone(&topic.name), topic)));
        self.derived = DerivedValues::unknown(&self.fields);
    }

    pub(crate) fn set_forecast(&mut self, forecast: CommandEffectPreview) {
        self.forecast = Some(forecast);
        self.derived = DerivedValues::unknown(&self.fields);
    }

    pub(crate) fn set_reply(&mut self, line: &str, reply: Reply) {
        self.reply = Some((line.to_owned(), reply));
        self.derived = DerivedValues::unknown(&self.fields);
    }

    pub(crate) fn pending_write(&self) -> Option<&PendingWrite> {
        self.pending_write.as_ref()
    }

    pub(crate) fn set_pending_write(&mut self, write: PendingWrite) {
        self.pending_write = Some(write);
        self.derived = DerivedValues::unknown(&self.fields);
    }

    /// Notes the reply to a command, which may be its write.
    pub(crate) fn end_pending_write(&mut self, id: SubmittedCommandId) {
        self.pending_write.take_if(|write| write.id == id);
        self.derived = DerivedValues::unknown(&self.fields);
    }

    /// Whether its content and the choices of other fields let a field exist.
    fn exists(&self, field: &Field) -> bool {
        field.condition.is_none_or(|(label, option)| self.value(label) == option)
            && self.content.has_field(self, field.label)
    }

    /// The indexes of the fields that have a row.
    fn shown_fields(&self) -> Vec<usize> {
        let closed = self
            .fields
            .iter()
            .position(|field| matches!(field.value, FieldValue::More { is_open: false }));
        (0..closed.map_or(self.fields.len(), |index| index + 1))
            .filter(|index| self.exists(&self.fields[*index]))
            .collect()
    }

    fn validate(&self, index: usize) -> &Validation {
        let validate = || self.content.validate(self, self.fields[index].label);
        self.derived.validations[index].get_or_init(validate)
    }

    fn first_invalid_field(&self) -> Option<usize> {
        (0..self.fields.len())
            .find(|index| self.exists(&self.fields[*index]) && self.validate(*index).is_invalid())
    }

    fn set_focus(&mut self, index: usize) {
        self.focus = index;
        self.fields[index].on_focus();
    }

    /// Moves the focus by one row. `wraps`: the first row follows the last.
    fn move_focus(&mut self, is_forward: bool, wraps: bool) {
        let shown = self.shown_fields();
        let at = shown.iter().position(|index| *index == self.focus).unwrap_or(0);
        let next = match (is_forward, wraps) {
            (true, true) => (at + 1) % shown.len(),
            (true, false) => (at + 1).min(shown.len() - 1),
            (false, true) => (at + shown.len() - 1) % shown.len(),
            (false, false) => at.saturating_sub(1),
        };
        self.set_focus(shown[next]);
    }

    /// The suggestions for the field with the focus: all while its text is selected, else those
    /// that contain it.
    fn suggestions(&self) -> Vec<String> {
        let field = &self.fields[self.focus];
        let mut suggestions = self.content.suggestions(self, field.label);
        if !field.is_selected {
            suggestions.retain(|suggestion| suggestion.contains(field.raw_value().trim()));
        }
        suggestions
    }

    /// The suggestion that an arrow key chooses. It only does so where it has no cursor to move.
    fn suggestion_for_key(&self, key: &KeyEvent) -> Option<String> {
        let field = &self.fields[self.focus];
        let FieldValue::Text(input) = &field.value else { return None };
        let mut suggestions = self.suggestions();
        match key.code {
            _ if key.modifiers != KeyModifiers::NONE => return None,
            KeyCode::Left if field.is_selected => suggestions.reverse(),
            KeyCode::Right if input.cursor() == input.value().chars().count() => {}
            _ => return None,
        }

        let next = suggestions.iter().skip_while(|suggestion| *suggestion != input.value()).nth(1);
        next.or(suggestions.first()).cloned()
    }

    fn accept_suggestion(&mut self, suggestion: &str) {
        self.fields[self.focus].set_text(suggestion);
        self.fields[self.focus].is_edited = true;
    }

    /// The field for the number of an option, and that option, if the field with the focus is a
    /// choice that has one: the chosen option if possible. A digit goes there.
    fn number_field_of_choice(&self) -> Option<(usize, usize)> {
        let choice = &self.fields[self.focus];
        let FieldValue::Choice(options, chosen) = choice.value else { return None };
        let dependent = self.fields.iter().enumerate().filter_map(|(index, field)| {
            let (_, option) = field.condition.filter(|(label, _)| *label == choice.label)?;
            let is_number = field.raw_value().starts_with(|first: char| first.is_ascii_digit());
            if !is_number {
                return None;
            }
            Some((index, options.iter().position(|known| *known == option)?))
        });
        dependent.min_by_key(|(_, option)| *option != chosen)
    }

    /// The keys for the key bar. They depend on the field with the focus.
    pub(crate) fn keys(&self) -> Vec<KeyLabel<'static>> {
        let mut keys = vec![(ENTER, self.content.verb(self))];
        if self.fields.len() > 1 {
            keys.push(("Tab", "next field"));
        }

        let field = &self.fields[self.focus];
        match field.value {
            FieldValue::Choice(..) => keys.push(("← →", "choose")),
            FieldValue::More { is_open } => {
                keys.push(("Space", if is_open { "hide" } else { "show" }))
            }
            _ if self.suggestions().iter().any(|suggestion| suggestion != field.raw_value()) => {
                keys.push(("→", "next suggestion"));
            }
            _ => {}
        }

        keys.push(("Esc", "cancel"));
        keys
    }

    pub(crate) fn on_key(&mut self, key: &KeyEvent) -> DialogResponse {
        match key.code {
            KeyCode::Esc => return DialogResponse::close(),
            KeyCode::Enter => return self.submit(),
            KeyCode::Tab => self.move_focus(!key.modifiers.contains(KeyModifiers::SHIFT), true),
            KeyCode::BackTab => self.move_focus(false, true),
            KeyCode::Up | KeyCode::Down => self.move_focus(key.code == KeyCode::Down, false),
            _ => return self.edit(|form| form.on_editing_key(key)),
        }
        DialogResponse::stay_open()
    }

    fn on_editing_key(&mut self, key: &KeyEvent) {
        if let Some(suggestion) = self.suggestion_for_key(key) {
            self.accept_suggestion(&suggestion);
            return;
        }

        if let (KeyCode::Char('0'..='9'), Some((index, option))) =
            (key.code, self.number_field_of_choice())
        {
            self.fields[self.focus].choose(|_, _| option);
            self.set_focus(index);
        }
        self.fields[self.focus].on_key(key);
    }

    pub(crate) fn on_paste(&mut self, text: &str) -> DialogResponse {
        let text = if self.fields[self.focus].is_multiline {
            normalize_newlines(text)
        } else {
            join_lines(text)
        };
        self.edit(|form| form.fields[form.focus].on_paste(&text))
    }

    pub(crate) fn on_click(&mut self, part: &FormPart) -> DialogResponse {
        self.edit(|form| match part {
            FormPart::Field(index) => {
                form.set_focus(*index);
                if matches!(form.fields[*index].value, FieldValue::More { .. }) {
                    form.fields[*index].choose(|index, _| index);
                }
            }
            FormPart::Option(index, option) => {
                form.set_focus(*index);
                form.fields[*index].choose(|_, _| *option);
            }
            FormPart::Suggestion(suggestion) => form.accept_suggestion(suggestion),
        })
    }

    /// Applies a change, and repeats the requests if they differ afterwards.
    fn edit(&mut self, change: impl FnOnce(&mut Form)) -> DialogResponse {
        let before = self.requests();
        change(self);
        self.derived = DerivedValues::unknown(&self.fields);

        let mut cmds = self.requests();
        cmds.retain(|cmd| !before.contains(cmd));
        DialogResponse { close: false, cmds }
    }

    fn submit(&mut self) -> DialogResponse {
        let invalid = self.first_invalid_field();
        self.is_submit_refused = invalid.is_some();
        let Some(index) = invalid else {
            // If the form stays open, typing starts the next value.
            self.fields[self.focus].is_selected = true;
            return self.content.submit(self);
        };

        for field in &mut self.fields[..index] {
            if let FieldValue::More { is_open } = &mut field.value {
                *is_open = true;
            }
        }
        self.set_focus(index);
        DialogResponse::stay_open()
    }
}
