//! The form that resets a group's offsets in a topic, with the offsets before and after.
//!
//! Invariants: the preview is the reply of `group reset` without `--execute`. The form is sent only
//! after a successful preview of the same values.

use super::{TOPIC, topic_field, topic_requests, topic_suggestions};
use crate::msg::{Cmd, DialogResponse};
use crate::overlays::form::{Field, Form, FormContent, Validation};
use crate::pen::{split_to_width, styled};
use crate::theme::{ColorRole, Theme};
use crate::typed_values::{ScreenClock, without_separators};
use crate::widgets::styled_text::StyledLine;
use kafkarium_command::time::TimeArg;
use kafkarium_command::values::{ConsumeStartPosition, ResetPosition};
use kafkarium_command::{Command, GroupCommand, PartitionArg, Reply};
use kafkarium_view::ClusterView;
use std::sync::Arc;

const POSITIONS: [&str; 5] = ["earliest", "latest", "+1", "-10", "1h"];

#[derive(Debug)]
struct GroupResetForm {
    group: String,
    /// The topics that the group reads.
    topics: Vec<Arc<str>>,
    clock: ScreenClock,
}

/// The form for a group that reads these topics. `target` is the topic or partition that it starts
/// with.
pub(crate) fn group_reset_form(
    group: &str,
    topics: Vec<Arc<str>>,
    target: &str,
    view: &ClusterView,
) -> Form {
    let help = "earliest, latest, an offset, +1 (skip), -10 (last), 5m (ago), a time as shown.";
    let fields = vec![topic_field(target), Field::text("to", POSITIONS[0], help)];

    let focus =
        if topics.len() == 1 || target.parse::<PartitionArg>().is_ok() { "to" } else { TOPIC };
    Form::new(
        GroupResetForm { group: group.to_owned(), topics, clock: ScreenClock::of(view) },
        fields,
    )
    .with_focus(focus)
}

impl GroupResetForm {
    /// The typed position. A time of the screen becomes one that needs no zone.
    fn position(&self, form: &Form) -> Option<ResetPosition> {
        let text = without_separators(form.value("to"));
        match text.parse() {
            Ok(ago @ ResetPosition::Log(ConsumeStartPosition::Time(TimeArg::Ago(_)))) => Some(ago),
            Ok(ResetPosition::Log(ConsumeStartPosition::Time(_))) | Err(_) => {
                let time = TimeArg::Timestamp(self.clock.parse(&text).ok()?);
                Some(ResetPosition::Log(ConsumeStartPosition::Time(time)))
            }
            Ok(position) => Some(position),
        }
    }

    fn command_line(&self, form: &Form, execute: bool) -> Option<String> {
        let topic = Some(form.value(TOPIC).to_owned()).filter(|topic| !topic.is_empty())?;
        let to = self.position(form)?;
        let line = Command::Group(GroupCommand::Reset {
            name: self.group.clone(),
            topic: Some(topic),
            partition: None,
            to,
            execute,
        })
        .to_string();

        // A command writes its time in UTC, which the user would not recognize.
        Some(match to {
            ResetPosition::Log(ConsumeStartPosition::Time(TimeArg::Timestamp(epoch_ms))) => line
                .replace(
                    &format!("--to {to}"),
                    &format!("--to {}", self.clock.format_with_offset(epoch_ms)),
                ),
            _ => line,
        })
    }

    fn preview<'a>(&self, form: &'a Form) -> Option<&'a Reply> {
        form.reply_to(&self.command_line(form, false)?)
    }

    fn reads(&self, topic: &str) -> bool {
        self.topics.iter().any(|name| **name == *topic)
    }
}

impl FormContent for GroupResetForm {
    fn title(&self, _: &Form) -> String {
        format!("Reset {}", self.group)
    }

    fn verb(&self, form: &Form) -> &'static str {
        if self.preview(form).is_some_and(Reply::is_success) { "reset" } else { "preview again" }
    }

    fn validate(&self, form: &Form, label: &str) -> Validation {
        let value = form.value(label);
        match label {
            TOPIC if value.is_empty() => Validation::Invalid("needs a topic".to_owned()),
            TOPIC if self.reads(value) => Validation::Info("the group reads it".to_owned()),
            TOPIC
                if value
                    .parse::<PartitionArg>()
                    .is_ok_and(|partition| self.reads(&partition.topic)) =>
            {
                Validation::Info("only this partition".to_owned())
            }
            TOPIC => Validation::Warning("the group has not read it".to_owned()),
            _ if self.position(form).is_some() => Validation::Valid,
            _ => Validation::Invalid("no position".to_owned()),
        }
    }

    fn command_lines(&self, form: &Form) -> Vec<String> {
        Vec::from_iter(self.command_line(form, true))
    }

    /// The group's own topics come first.
    fn suggestions(&self, form: &Form, label: &str) -> Vec<String> {
        if label != TOPIC {
            return POSITIONS.map(String::from).to_vec();
        }
        let others = topic_suggestions(form).into_iter().filter(|topic| !self.reads(topic));
        self.topics.iter().map(ToString::to_string).chain(others).collect()
    }

    fn requests(&self, form: &Form) -> Vec<Cmd> {
        topic_requests(form)
            .into_iter()
            .chain(self.command_line(form, false).map(Cmd::Query))
            .collect()
    }

    fn submit(&self, form: &Form) -> DialogResponse {
        match (self.preview(form), self.command_line(form, true)) {
            (Some(Reply::Done { .. }), Some(line)) => DialogResponse::close_with(Cmd::Run(line)),
            // The members may have left since.
            _ => DialogResponse { close: false, cmds: self.requests(form) },
        }
    }

    fn details(&self, form: &Form, _: &ClusterView, theme: &Theme, cells: u16) -> Vec<StyledLine> {
        let (text, role) = match self.preview(form) {
            // The last line is about `--execute`.
            Some(Reply::Done { text, .. }) => {
                (text.trim_end().rsplit_once('\n').map_or("", |(table, _)| table), ColorRole::Text)
            }
            Some(Reply::Failed { reason, .. }) => (reason.as_str(), ColorRole::Dead),
            None => return Vec::new(),
        };
        let rows = text.lines().flat_map(|line| split_to_width(line, cells));
        rows.map(|row| vec![styled(row.to_owned(), theme.fg(role))]).collect()
    }
}
