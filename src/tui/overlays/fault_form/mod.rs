//! The form for a fault: on a link, a slow disk, a skewed clock, a damaged batch; and the forms of `access_form`. Each
//! field is validated while the user types, and the form shows the resulting commands with their effects.
//!
//! ```text
//! ╭ Link 1 → 5 ─────────────────────────────────────╮
//! │ delay         120ms▏             ✓              │
//! │ loss          5                  ✓ 5 of 100     │
//! │ Does  link delay 1 to 5 120ms --jitter 40ms     │
//! ╰─────────────────────────────────────────────────╯
//! ```
//! Invariants: a form sends only lines of the command language, for changed fields, or a password. A form with an
//! invalid field is not sent.
//!
//! Not here: the effect of a fault (the host predicts it), and the forms for topics and records (`form`).

mod access_form;

use super::fields::{FormField, FormFieldValidation, FormFieldValue};
use super::{draw_dialog_frame, palette};
use crate::commands::is_valid_lesson_name;
use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use crate::msg::{Cmd, CommandEffectPreview, DialogResponse};
use crate::pen::{Pen, wrap};
use crate::text_input::{apply_key, insert_text};
use crate::theme::ColorRole;
use kafkarium_base::acl::Acl;
use kafkarium_command::values::{
    ByteRate, Percentage, SkewMillis, format_duration_arg, format_link_end, parse_duration,
};
use kafkarium_command::{AclCommand, Command, parse_line};
use kafkarium_faults::LinkFaults;
use kafkarium_view::{BrokerId, ClusterView};
use ratatui::layout::Rect;
use std::time::Duration;

/// The subject of a form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommandFormKind {
    /// One direction of a link, or both.
    Link(BrokerId, BrokerId),
    /// How slow a broker's disk is.
    SlowDisk(BrokerId),
    /// What is damaged on a broker's disk.
    Corrupt(BrokerId),
    /// How wrong a broker's clock is.
    Skew(BrokerId),
    /// The name of the lesson that is saved.
    Save,
    Acl,
    /// Whether a user may do something.
    Explain,
    Quota,
    /// A user's password.
    Password,
}

impl CommandFormKind {
    /// Whether it is about access.
    fn is_access_control(self) -> bool {
        matches!(
            self,
            CommandFormKind::Acl | CommandFormKind::Explain | CommandFormKind::Quota | CommandFormKind::Password
        )
    }
}

/// The state of a form that builds commands: for a fault, an ACL, a quota, a password, or saving a lesson.
#[derive(Debug, Clone)]
pub struct CommandForm {
    subject: CommandFormKind,
    fields: Vec<FormField>,
    focus: usize,
    /// The faults of the link when the form was opened.
    before: LinkFaults,
    lag_time_max_ms: Option<u64>,
    forecast: Option<CommandEffectPreview>,
    /// The options with which Kafka's own tools connect; empty: they cannot.
    server: String,
}

const TRAFFIC: &[&str] = &["deliver", "cut", "hold"];
const FILE: &[&str] = &["keep a file that exists", "write over it"];
const DIRECTIONS: &[&str] = &["this direction", "both directions"];
/// Cells for a field's label and for its value.
const LABEL_CELLS: u16 = 14;
const VALUE_CELLS: u16 = 26;

/// A time that may be left empty; zero is written as nothing.
fn format_optional_duration(time: Duration) -> String {
    if time.is_zero() { String::new() } else { format_duration_arg(time) }
}

fn build_fields(subject: CommandFormKind, faults: LinkFaults) -> Vec<FormField> {
    match subject {
        CommandFormKind::Link(..) => {
            let traffic = if faults.is_cut { 1 } else { usize::from(faults.is_held) * 2 };
            let loss = Percentage { per_million: faults.loss_per_million };
            let loss = if faults.loss_per_million == 0 { String::new() } else { loss.to_string() };
            let reordered = Percentage { per_million: faults.reordered_per_million };
            let reordered = if faults.reordered_per_million == 0 { String::new() } else { reordered.to_string() };
            let rate = faults.bytes_per_s.map(|rate| ByteRate(kafkarium_command::values::ByteSize(rate)).to_string());
            vec![
                FormField::new_choice("applies to", DIRECTIONS, 0, "One direction, or both. ← → change a choice."),
                FormField::new_choice(
                    "traffic",
                    TRAFFIC,
                    traffic,
                    "cut: messages are lost. hold: messages wait until released.",
                ),
                FormField::new_text(
                    "delay",
                    format_optional_duration(faults.delay),
                    "The delay of each message: 120ms, 2s. Empty: none.",
                ),
                FormField::new_text(
                    "jitter",
                    format_optional_duration(faults.jitter),
                    "A random delay on top, for each message: up to 40ms.",
                ),
                FormField::new_text("loss", loss, "The share of messages that are lost: 5%, 0.5%. Empty: none."),
                FormField::new_text(
                    "reorder",
                    reordered,
                    "The share that arrives seconds late, out of order: 5%. Empty: none.",
                ),
                FormField::new_text("rate", rate.unwrap_or_default(), "The bandwidth: 64KiB/s. Empty: no limit."),
            ]
        }
        CommandFormKind::SlowDisk(_) => {
            vec![FormField::new_text(
                "each write",
                "200ms".to_owned(),
                "The extra time of each write: 200ms, 2s. 0s: none.",
            )]
        }
        CommandFormKind::Corrupt(_) => vec![
            FormField::new_text("partition", String::new(), "The partition: orders-0. Empty: the largest one."),
            FormField::new_text("offset", String::new(), "The batch that holds this offset. Empty: the last one."),
        ],
        CommandFormKind::Save => vec![
            FormField::new_text(
                "name",
                "faults".to_owned(),
                "Writes NAME.md in this folder; kafkarium play NAME.md --check checks it.",
            ),
            FormField::new_choice("file", FILE, 0, "Whether a file that exists is kept or overwritten."),
        ],
        CommandFormKind::Skew(_) => {
            vec![FormField::new_text(
                "ahead by",
                "+5s".to_owned(),
                "How far its clock is ahead (+5s) or behind (-500ms). +0s: correct.",
            )]
        }
        subject => access_form::build_fields(subject, None),
    }
}

impl CommandForm {
    /// A form. That of a link has the present faults.
    pub fn new(subject: CommandFormKind, view: &ClusterView) -> CommandForm {
        let shown = view.link_faults.as_ref().and_then(|faults| faults.link.as_ref());
        let shown = shown.filter(|link| matches!(subject, CommandFormKind::Link(from, to) if link.ends == (from, to)));
        let before = shown.map_or(LinkFaults::default(), |link| link.faults);
        CommandForm {
            subject,
            fields: build_fields(subject, before),
            focus: 0,
            before,
            lag_time_max_ms: shown.map(|link| link.lag_time_max_ms),
            forecast: None,
            server: view.host.kafka_tool_options(),
        }
    }

    /// A form for access, filled with the values of an ACL.
    pub(crate) fn for_access_control(subject: CommandFormKind, acl: Option<&Acl>, view: &ClusterView) -> CommandForm {
        CommandForm { fields: access_form::build_fields(subject, acl), ..CommandForm::new(subject, view) }
    }

    /// The same with the focus on a field.
    #[must_use]
    pub(crate) fn with_focus(mut self, label: &str) -> CommandForm {
        self.focus = self.fields.iter().position(|field| field.label == label).unwrap_or(0);
        self
    }

    /// The text of a field as it was typed.
    fn raw_value(&self, label: &str) -> &str {
        match self.fields.iter().find(|field| field.label == label).map(|field| &field.content) {
            Some(FormFieldValue::Text(input) | FormFieldValue::Secret(input)) => input.value(),
            _ => "",
        }
    }

    /// The value of a field, without blanks around it.
    fn trimmed_value(&self, label: &str) -> &str {
        self.fields.iter().find(|field| field.label == label).map_or("", FormField::value)
    }

    /// Validates a field.
    pub(crate) fn validate_field(&self, label: &str) -> FormFieldValidation {
        if self.subject.is_access_control() {
            return access_form::validate_field(self, self.subject, label);
        }
        let value = self.trimmed_value(label);
        let invalid =
            |message: String| FormFieldValidation::Invalid(message.split(": ").last().unwrap_or_default().to_owned());
        match label {
            "delay" | "jitter" | "each write" if !value.is_empty() => match parse_duration(value) {
                Err(message) => invalid(message),
                Ok(time) if label == "delay" && self.exceeds_replica_lag_time(time) => {
                    FormFieldValidation::Warning("followers leave the ISR".to_owned())
                }
                Ok(_) => FormFieldValidation::Valid,
            },
            "each write" => FormFieldValidation::Invalid("how long?".to_owned()),
            "loss" | "reorder" if !value.is_empty() => match parse_percentage(value) {
                Err(message) => invalid(message),
                Ok(Percentage { per_million: 1_000_000 }) if label == "loss" => {
                    FormFieldValidation::Warning("all of them: like a cut".to_owned())
                }
                Ok(Percentage { per_million: 0 }) => FormFieldValidation::Valid,
                Ok(share) => FormFieldValidation::Info(format!(
                    "one of {}",
                    (1_000_000 + share.per_million / 2) / share.per_million
                )),
            },
            "rate" if !value.is_empty() => match value.parse::<ByteRate>() {
                Err(message) => invalid(message),
                Ok(_) => FormFieldValidation::Valid,
            },
            "ahead by" => match value.parse::<SkewMillis>() {
                Err(message) => invalid(message),
                Ok(skew) if skew.millis == 0 => FormFieldValidation::Info("right again".to_owned()),
                Ok(skew) if skew.millis < 0 => FormFieldValidation::Info("behind".to_owned()),
                Ok(_) => FormFieldValidation::Info("ahead".to_owned()),
            },
            "name" if !is_valid_lesson_name(value) => {
                FormFieldValidation::Invalid("letters, digits, . _ - only".to_owned())
            }
            "name" => FormFieldValidation::Info(format!("{value}.md")),
            "offset" if !value.is_empty() && self.trimmed_value("partition").is_empty() => {
                FormFieldValidation::Invalid("of which partition?".to_owned())
            }
            "partition" | "offset" if !value.is_empty() => {
                match self.command_lines().first().map(|line| parse_line(line)) {
                    Some(Err(error)) => invalid(error.to_string().lines().next().unwrap_or_default().to_owned()),
                    _ => FormFieldValidation::Valid,
                }
            }
            _ => FormFieldValidation::Valid,
        }
    }

    fn exceeds_replica_lag_time(&self, delay: Duration) -> bool {
        self.lag_time_max_ms.is_some_and(|most| delay.as_millis() >= u128::from(most))
    }

    fn first_invalid_field(&self) -> Option<usize> {
        self.fields.iter().position(|field| matches!(self.validate_field(field.label), FormFieldValidation::Invalid(_)))
    }

    /// The commands of the form, in their order.
    pub fn command_lines(&self) -> Vec<String> {
        match self.subject {
            CommandFormKind::Link(from, to) => self.format_link_commands(from, to),
            CommandFormKind::SlowDisk(id)
                if parse_duration(self.trimmed_value("each write")).is_ok_and(|time| time.is_zero()) =>
            {
                vec![format!("disk heal {id}")]
            }
            CommandFormKind::SlowDisk(id) => vec![format!("disk slow {id} {}", self.trimmed_value("each write"))],
            CommandFormKind::Corrupt(id) => {
                let named = |flag: &str, label| match self.trimmed_value(label) {
                    "" => String::new(),
                    value => format!(" --{flag} {value}"),
                };
                vec![format!("disk corrupt {id}{}{}", named("partition", "partition"), named("offset", "offset"))]
            }
            CommandFormKind::Save => {
                let force = if self.trimmed_value("file") == FILE[1] { " --force" } else { "" };
                vec![format!("save {}{force}", self.trimmed_value("name"))]
            }
            CommandFormKind::Skew(id) => vec![format!("clock skew {id} {}", self.trimmed_value("ahead by"))],
            subject => access_form::build_command(self, subject).iter().map(ToString::to_string).collect(),
        }
    }

    /// The same command of Kafka's own tool, if there is an equivalent.
    fn equivalent_kafka_command(&self) -> Option<String> {
        let Some(Command::Acl(AclCommand::Add(change))) = access_form::build_command(self, self.subject) else {
            return None;
        };
        let server = Some(&self.server).filter(|server| !server.is_empty())?;
        Some(format!("kafka-acls.sh --bootstrap-server {server} {}", change.format_kafka_acls_flags("add")))
    }

    fn format_link_commands(&self, from: BrokerId, to: BrokerId) -> Vec<String> {
        let both = self.trimmed_value("applies to") == DIRECTIONS[1];
        let between = if both { " " } else { " to " };
        let spec = format!("{}{between}{}", format_link_end(from), format_link_end(to));
        let time = |label| parse_duration(self.trimmed_value(label)).unwrap_or_default();
        let rate = self.trimmed_value("rate").parse::<ByteRate>().ok().map(|rate| rate.0.0);
        let mut after = self.before;
        after.is_cut = self.trimmed_value("traffic") == "cut";
        after.is_held = self.trimmed_value("traffic") == "hold";
        after.delay = time("delay");
        after.jitter = time("jitter");
        after.loss_per_million = parse_percentage(self.trimmed_value("loss")).map_or(0, |share| share.per_million);
        after.reordered_per_million =
            parse_percentage(self.trimmed_value("reorder")).map_or(0, |share| share.per_million);
        after.bytes_per_s = rate;
        let mut before = self.before;
        let mut lines = Vec::new();
        // Only `link heal` ends a cut and a limit, so the other faults are set again after it.
        if (before.is_cut && !after.is_cut) || (before.bytes_per_s.is_some() && rate.is_none()) {
            lines.push(format!("link heal {spec}"));
            before = LinkFaults::default();
        } else if before.is_held && !after.is_held {
            lines.push(format!("link release {spec}"));
        }
        // For both directions: the other one may have other faults.
        let is_new = |changed: bool, set: bool| changed || (both && set);
        let delay = format_duration_arg(after.delay);
        let jitter = format_duration_arg(after.jitter);
        let late = !after.delay.is_zero() || !after.jitter.is_zero();
        if is_new((before.delay, before.jitter) != (after.delay, after.jitter), late) {
            let more = if after.jitter.is_zero() { String::new() } else { format!(" --jitter {jitter}") };
            lines.push(format!("link delay {spec} {delay}{more}"));
        }
        if is_new(before.loss_per_million != after.loss_per_million, after.loss_per_million > 0) {
            lines.push(format!("link lose {spec} {}", Percentage { per_million: after.loss_per_million }));
        }
        if is_new(before.reordered_per_million != after.reordered_per_million, after.reordered_per_million > 0) {
            lines.push(format!("link reorder {spec} {}", Percentage { per_million: after.reordered_per_million }));
        }
        if let Some(rate) = rate.filter(|rate| is_new(before.bytes_per_s != Some(*rate), true)) {
            lines.push(format!("link throttle {spec} {}", ByteRate(kafkarium_command::values::ByteSize(rate))));
        }
        if after.is_cut && is_new(!before.is_cut, true) {
            lines.push(format!("link cut {spec}"));
        }
        if after.is_held && is_new(!before.is_held, true) {
            lines.push(format!("link hold {spec}"));
        }
        lines
    }

    /// Whether it changes the cluster.
    pub(crate) fn changes_cluster(&self) -> bool {
        !matches!(self.subject, CommandFormKind::Save | CommandFormKind::Explain)
    }

    /// Requests the effect of the last command, which is the most severe.
    pub(crate) fn request_preview(&self) -> Vec<Cmd> {
        match self.command_lines().pop() {
            Some(line) if self.first_invalid_field().is_none() && self.subject != CommandFormKind::Save => {
                vec![Cmd::RequestForecast(line)]
            }
            _ => Vec::new(),
        }
    }

    /// Takes the effect of a line.
    pub(crate) fn set_preview(&mut self, forecast: CommandEffectPreview) {
        self.forecast = Some(forecast);
    }

    pub(crate) fn on_key(&mut self, key: &KeyEvent) -> DialogResponse {
        let count = self.fields.len();
        let back = key.code == KeyCode::BackTab || key.modifiers.contains(KeyModifiers::SHIFT);
        match key.code {
            KeyCode::Esc => return DialogResponse::close(),
            KeyCode::Enter => return self.submit(),
            KeyCode::Tab | KeyCode::BackTab => {
                self.focus = (self.focus + if back { count - 1 } else { 1 }) % count;
                return DialogResponse::stay_open();
            }
            KeyCode::Up => self.focus = self.focus.saturating_sub(1),
            KeyCode::Down => self.focus = (self.focus + 1).min(count - 1),
            _ => {}
        }
        let changed = match (&mut self.fields[self.focus].content, key.code) {
            (_, KeyCode::Up | KeyCode::Down) => false,
            (FormFieldValue::Choice(options, at), KeyCode::Left) => {
                *at = (*at + options.len() - 1) % options.len();
                true
            }
            (FormFieldValue::Choice(options, at), KeyCode::Right | KeyCode::Char(' ')) => {
                *at = (*at + 1) % options.len();
                true
            }
            (FormFieldValue::Choice(options, at), KeyCode::Char(typed)) => {
                // A choice is also made by its first letter.
                let matched = options.iter().position(|option| option.starts_with(typed));
                let changed = matched.is_some_and(|matched| matched != *at);
                *at = matched.unwrap_or(*at);
                changed
            }
            (FormFieldValue::Choice(..), _) => false,
            (FormFieldValue::Text(input) | FormFieldValue::Secret(input), _) => apply_key(input, key),
        };
        DialogResponse { close: false, cmds: if changed { self.request_preview() } else { Vec::new() } }
    }

    /// Pasted text goes into the field with the focus.
    pub(crate) fn on_paste(&mut self, pasted: &str) -> DialogResponse {
        if let FormFieldValue::Text(input) | FormFieldValue::Secret(input) = &mut self.fields[self.focus].content {
            insert_text(input, pasted);
        }
        DialogResponse { close: false, cmds: self.request_preview() }
    }

    fn submit(&mut self) -> DialogResponse {
        if let Some(index) = self.first_invalid_field() {
            self.focus = index;
            return DialogResponse::stay_open();
        }
        if self.subject == CommandFormKind::Password {
            return DialogResponse::close_with(Cmd::SetPassword(access_form::build_password_change(self)));
        }
        // The form has shown the effect, so there is no second question about damage that cannot be undone.
        let to_cmd = if matches!(self.subject, CommandFormKind::Corrupt(_)) { Cmd::Submit } else { Cmd::Run };
        DialogResponse { close: true, cmds: self.command_lines().into_iter().map(to_cmd).collect() }
    }

    fn title(&self) -> String {
        match self.subject {
            CommandFormKind::Link(from, to) => format!("Link {} → {}", format_link_end(from), format_link_end(to)),
            CommandFormKind::SlowDisk(id) => format!("Slow disk of broker {id}"),
            CommandFormKind::Corrupt(id) => format!("Flip a byte on the disk of broker {id}"),
            CommandFormKind::Save => "Save what was done as a demo".to_owned(),
            CommandFormKind::Skew(id) => format!("Clock of broker {id}"),
            CommandFormKind::Acl => "New ACL".to_owned(),
            CommandFormKind::Explain => "May a user do this?".to_owned(),
            CommandFormKind::Quota => "Quota".to_owned(),
            CommandFormKind::Password => "Password of a user".to_owned(),
        }
    }

    pub fn draw(&self, pen: &mut Pen<'_>, area: Rect) {
        let theme = *pen.theme;
        let lines = self.command_lines();
        let button = match self.first_invalid_field() {
            Some(index) => format!("do it (fix {})", self.fields[index].label),
            None if lines.is_empty() && self.subject != CommandFormKind::Password => {
                "close (nothing changed)".to_owned()
            }
            None => "do it".to_owned(),
        };
        let keys = [("↵", button.as_str()), ("Tab", "next field"), ("Esc", "close")];
        let wide = 86.min(area.width.saturating_sub(2));
        let gap = u16::from(area.height >= 22);
        let height = u16::try_from(self.fields.len()).unwrap_or(u16::MAX) + 3 + 5 + 3 * gap + 3;
        let inside = draw_dialog_frame(pen, area, wide, height, ColorRole::Focus, &self.title(), &keys);
        let mut y = inside.y + gap;
        for (index, entry) in self.fields.iter().enumerate() {
            if y < inside.bottom() {
                let cells = VALUE_CELLS.min(inside.width.saturating_sub(LABEL_CELLS));
                let row = Rect { y, height: 1, ..inside };
                entry.draw(pen, row, [LABEL_CELLS, cells], &self.validate_field(entry.label), index == self.focus);
            }
            y += 1;
        }
        y += gap;
        let mut write_line = |text: &str, style| {
            if y < inside.bottom() {
                pen.draw_text(inside.x, y, inside.width, text, style);
                y += 1;
            }
        };
        write_line(self.fields[self.focus].help, theme.fg(ColorRole::Dim));
        if gap > 0 {
            write_line("", theme.fg(ColorRole::Dim));
        }
        for (at, line) in lines.iter().enumerate() {
            let label = if at == 0 { "Does          " } else { "              " };
            write_line(&format!("{label}{line}"), theme.fg(ColorRole::Text));
        }
        for (row, text) in self
            .equivalent_kafka_command()
            .iter()
            .flat_map(|line| wrap(line, inside.width.saturating_sub(14)))
            .enumerate()
        {
            let label = if row == 0 { "Same as       " } else { "              " };
            write_line(&format!("{label}{text}"), theme.fg(ColorRole::Dim));
        }
        let forecast = self.forecast.as_ref().filter(|forecast| lines.last() == Some(&forecast.line));
        if let Some(consequence) = forecast.and_then(|forecast| forecast.effect.as_ref()) {
            let (role, glyph) = palette::severity_color_and_glyph(consequence.severity);
            for (row, text) in wrap(&consequence.text, inside.width.saturating_sub(2)).into_iter().take(2).enumerate() {
                let mark = if row == 0 { glyph } else { " " };
                write_line(&format!("{mark} {text}"), theme.fg(role));
            }
        }
    }
}

/// A share, with or without its `%`.
fn parse_percentage(text: &str) -> Result<Percentage, String> {
    if text.is_empty() {
        return Ok(Percentage { per_million: 0 });
    }
    if text.ends_with('%') { text.parse() } else { format!("{text}%").parse() }
}
