//! The form that resets a group's offsets in a topic, with the offsets before and after.
//!
//! ```text
//! ╭ Reset billing ─────────────────────────────────╮
//! │ topic     orders▏         ✓ the group reads it │
//! │ to        earliest        ✓                    │
//! │ PARTITION  BEFORE  AFTER                       │
//! │ orders/0   1200    0                           │
//! ╰────────────────────────────────────────────────╯
//! ```
//! Invariants: the preview is the reply of `group reset` without `--execute`. The form is sent only after a successful preview of
//! the same values.

use super::draw_dialog_frame;
use super::fields::{FormField, FormFieldValidation, FormFieldValue};
use crate::input::{KeyCode, KeyEvent};
use crate::msg::{Cmd, DialogResponse};
use crate::pen::{Pen, wrap};
use crate::text_input::{apply_key, insert_text};
use crate::theme::ColorRole;
use kafkarium_command::values::ResetPosition;
use kafkarium_command::{Command, GroupCommand, PartitionArg, Reply};
use kafkarium_view::TopicSummary;
use ratatui::layout::Rect;
use std::sync::Arc;
use tui_input::Input;

/// The positions that the arrow keys select.
const POSITIONS: [&str; 4] = ["earliest", "latest", "-10", "1h"];
const TOPIC_HELP: &str = "↑ ↓ select a topic, the group's own first.";
const POSITION_HELP: &str = "earliest, latest, an offset, +1 (skip), -10 (last), 5m (ago), a timestamp.";

/// The state of the form that resets a group.
#[derive(Debug, Clone)]
pub struct GroupResetForm {
    group: String,
    /// The topics of the group, then the others.
    topics: Vec<Arc<str>>,
    own_topic_count: usize,
    /// The topic and the position.
    fields: [FormField; 2],
    focus: usize,
    /// The last preview: its line, and the table or the error.
    preview: Option<(String, Result<Vec<String>, String>)>,
}

impl GroupResetForm {
    pub fn new(group: &str, topics: Vec<Arc<str>>) -> GroupResetForm {
        let topic = FormField::new_text("topic", topics.first().map_or("", |name| name), TOPIC_HELP);
        let fields = [topic, FormField::new_text("to", POSITIONS[0], POSITION_HELP)];
        let focus = usize::from(topics.len() == 1);
        GroupResetForm { group: group.to_owned(), own_topic_count: topics.len(), topics, fields, focus, preview: None }
    }

    /// Adds the cluster's topics.
    pub(crate) fn set_topics(&mut self, topics: Vec<TopicSummary>) {
        self.topics.truncate(self.own_topic_count);
        let others: Vec<_> =
            topics.into_iter().filter(|one| !one.internal && !self.topics.contains(&one.name)).collect();
        self.topics.extend(others.into_iter().map(|one| one.name));
    }

    fn command_line(&self, execute: bool) -> Option<String> {
        let topic = self.fields[0].value().to_owned();
        let to = self.fields[1].value().parse().ok()?;
        let name = self.group.clone();
        if topic.is_empty() {
            return None;
        }
        Some(Command::Group(GroupCommand::Reset { name, topic, partition: None, to, execute }).to_string())
    }

    /// Requests the offsets for the present values.
    pub(crate) fn request_preview(&self) -> Option<Cmd> {
        self.command_line(false).map(Cmd::Query)
    }

    /// Takes the reply to a request for a preview.
    pub(crate) fn set_preview(&mut self, line: &str, reply: Reply) {
        if self.command_line(false).as_deref() != Some(line) {
            return;
        }
        let table = match reply {
            // The last line is about `--execute`.
            Reply::Done { text, .. } => {
                Ok(text.lines().take(text.lines().count().saturating_sub(1)).map(str::to_owned).collect())
            }
            Reply::Failed { reason, .. } => Err(reason),
        };
        self.preview = Some((line.to_owned(), table));
    }

    fn current_preview(&self) -> Option<&Result<Vec<String>, String>> {
        let (line, table) = self.preview.as_ref()?;
        (self.command_line(false).as_ref() == Some(line)).then_some(table)
    }

    fn validate_field(&self, index: usize) -> FormFieldValidation {
        let value = self.fields[index].value();
        let is_read = |topic: &str| self.topics[..self.own_topic_count].iter().any(|name| **name == *topic);
        match index {
            0 if value.is_empty() => FormFieldValidation::Invalid("needs a topic".to_owned()),
            0 if is_read(value) => FormFieldValidation::Info("the group reads it".to_owned()),
            0 if value.parse::<PartitionArg>().is_ok_and(|partition| is_read(&partition.topic)) => {
                FormFieldValidation::Info("only this partition".to_owned())
            }
            0 => FormFieldValidation::Warning("the group has not read it".to_owned()),
            _ if value.parse::<ResetPosition>().is_ok() => FormFieldValidation::Valid,
            _ => FormFieldValidation::Invalid("no position".to_owned()),
        }
    }

    pub(crate) fn on_key(&mut self, key: &KeyEvent) -> DialogResponse {
        let before = self.command_line(false);
        match key.code {
            KeyCode::Esc => return DialogResponse::close(),
            KeyCode::Enter => match (self.current_preview(), self.command_line(true)) {
                (Some(Ok(_)), Some(line)) => return DialogResponse::close_with(Cmd::Run(line)),
                // The members may have left since.
                _ => return DialogResponse { close: false, cmds: self.request_preview().into_iter().collect() },
            },
            KeyCode::Tab | KeyCode::BackTab => self.focus = 1 - self.focus,
            KeyCode::Up | KeyCode::Down => self.select_adjacent_suggestion(key.code == KeyCode::Down),
            _ => {
                if let FormFieldValue::Text(input) = &mut self.fields[self.focus].content {
                    apply_key(input, key);
                }
            }
        }
        let request = self.request_preview().filter(|_| self.command_line(false) != before);
        DialogResponse { close: false, cmds: request.into_iter().collect() }
    }

    pub(crate) fn on_paste(&mut self, pasted: &str) -> DialogResponse {
        if let FormFieldValue::Text(input) = &mut self.fields[self.focus].content {
            insert_text(input, pasted.lines().next().unwrap_or_default());
        }
        DialogResponse { close: false, cmds: self.request_preview().into_iter().collect() }
    }

    /// Puts the next or the previous suggestion into the field with the focus.
    fn select_adjacent_suggestion(&mut self, is_next: bool) {
        let mut options =
            if self.focus == 0 { self.topics.iter().map(|name| &**name).collect() } else { POSITIONS.to_vec() };
        if !is_next {
            options.reverse();
        }
        let after = options.iter().skip_while(|option| **option != self.fields[self.focus].value()).nth(1);
        if let Some(option) = after.or(options.first()) {
            self.fields[self.focus].content = FormFieldValue::Text(Input::new((*option).to_owned()));
        }
    }

    pub fn draw(&self, pen: &mut Pen<'_>, area: Rect) {
        let theme = *pen.theme;
        let is_ready = matches!(self.current_preview(), Some(Ok(_)));
        let keys = [("↵", if is_ready { "reset" } else { "preview again" }), ("Tab", "next field"), ("Esc", "close")];
        let cells = 76.min(area.width.saturating_sub(2));
        let title = format!("Reset {}", self.group);
        let inside = draw_dialog_frame(pen, area, cells, 18.min(area.height), ColorRole::Focus, &title, &keys);
        for (index, y) in (0..self.fields.len()).zip(inside.y..inside.bottom()) {
            let row = Rect { y, height: 1, ..inside };
            let validation = self.validate_field(index);
            self.fields[index].draw(
                pen,
                row,
                [8, 30.min(inside.width.saturating_sub(8))],
                &validation,
                index == self.focus,
            );
        }
        let mut lines =
            vec![(self.fields[self.focus].help.to_owned(), ColorRole::Dim), (String::new(), ColorRole::Dim)];
        lines.extend(self.command_line(true).map(|line| (format!("Does    {line}"), ColorRole::Text)));
        match self.current_preview() {
            Some(Ok(table)) => lines.extend(table.iter().map(|row| (row.clone(), ColorRole::Text))),
            Some(Err(reason)) => lines.extend(wrap(reason, inside.width).into_iter().map(|row| (row, ColorRole::Dead))),
            None => {}
        }
        let rows = usize::from(inside.height).saturating_sub(self.fields.len()).max(1);
        if lines.len() > rows {
            let hidden = lines.split_off(rows - 1).len();
            lines.push((format!("… {hidden} more"), ColorRole::Dim));
        }
        for ((text, role), y) in lines.iter().zip(inside.y + 2..inside.bottom()) {
            pen.draw_text(inside.x, y, inside.width, text, theme.fg(*role));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::KeyModifiers;

    #[test]
    fn a_group_is_reset_only_after_the_preview_of_the_same_values() {
        let mut form = GroupResetForm::new("billing eu", vec!["orders".into(), "payments".into()]);
        let press = |form: &mut GroupResetForm, code| form.on_key(&KeyEvent::new(code, KeyModifiers::NONE));
        let line = "group reset 'billing eu' payments --to earliest";
        assert_eq!(press(&mut form, KeyCode::Down).cmds, [Cmd::Query(line.to_owned())]);
        form.set_preview("group reset 'billing eu' orders --to earliest", Reply::success("table\nNothing has changed"));
        assert!(!press(&mut form, KeyCode::Enter).close);
        form.set_preview(line, Reply::failed("billing eu has 1 member"));
        assert!(!press(&mut form, KeyCode::Enter).close);
        form.set_preview(line, Reply::success("table\nNothing has changed"));
        assert_eq!(press(&mut form, KeyCode::Enter), DialogResponse::close_with(Cmd::Run(format!("{line} --execute"))));
    }
}
