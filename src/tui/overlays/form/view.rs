//! Draws a form: its fields with their marks, the help of one, its commands with their effect, and
//! its buttons.
//!
//! Invariants: the buttons and the field with the focus are always visible, and rows that do not
//! fit are counted. The fields keep their place while the rows below them change; only the
//! suggestions of a field move the later ones down by a row.

use super::field::FieldValue;
use super::{Form, Validation};
use crate::glyphs;
use crate::list::{shorten_names, visible_rows};
use crate::overlays::{Button, dialog_rect, draw_buttons, draw_dialog_frame};
use crate::pen::{Pen, split_to_width, styled, to_single_line, width, wrap};
use crate::regions::{FormPart, Target};
use crate::text_input::{draw_input, text_around_cursor};
use crate::theme::{ColorRole, Theme, ThemeBackgroundRole};
use crate::widgets::command_effect::effect_lines;
use crate::widgets::styled_text::StyledLine;
use kafkarium_base::format::capitalize;
use kafkarium_view::ClusterView;
use ratatui::layout::Rect;
use ratatui::style::Modifier;
use std::borrow::Cow;
use tui_input::Input;

const FORM_CELLS_MAX: u16 = 100;
/// The least cells for a label and the blanks after it.
const LABEL_CELLS_MIN: u16 = 11;
/// The blank cells between two options or suggestions.
const OPTION_GAP: u16 = 3;
/// The most rows of one command.
const COMMAND_ROWS_MAX: usize = 4;
/// The rows below the fields that a form is placed for. With more, it grows downwards.
const USUAL_TEXT_ROWS: u16 = 12;

impl Form {
    /// Draws the fields around the focus, the suggestions, the text below them, and the buttons.
    /// Rows that do not fit are counted.
    pub(crate) fn draw(&self, pen: &mut Pen<'_>, view: &ClusterView, area: Rect) {
        let cells = FORM_CELLS_MAX.min(area.width.saturating_sub(2));
        let label_cells =
            self.fields.iter().map(|field| width(field.label) + 2).fold(LABEL_CELLS_MIN, u16::max);
        let shown = self.shown_fields();
        let lines = self.text_lines(pen.theme, view, cells.saturating_sub(4), label_cells);

        // The border, the row of the suggestions and that of the buttons take four rows.
        let placed = dialog_rect(area, cells, self.fields.len() as u16 + USUAL_TEXT_ROWS + 4);
        let height = u16::try_from(shown.len() + lines.len() + 4)
            .unwrap_or(u16::MAX)
            .min(area.bottom() - placed.y);
        let inside = draw_dialog_frame(
            pen,
            Rect { height, ..placed },
            ColorRole::Focus,
            &self.content.title(self),
        );
        if inside.height < 2 {
            return;
        }

        let buttons_y = inside.bottom() - 1;
        let focus_row = shown.iter().position(|index| *index == self.focus).unwrap_or(0);
        let suggestions = self.other_suggestions();
        let has_suggestions = !suggestions.is_empty() && inside.height > 2;
        let field_rows = inside.height - 1 - u16::from(has_suggestions);
        let visible = visible_rows(0, focus_row, usize::from(field_rows), shown.len());

        let mut row = Rect { height: 1, ..inside };
        for index in &shown[visible.clone()] {
            self.draw_field(pen, *index, row, label_cells);
            row.y += 1;

            if has_suggestions && *index == self.focus {
                let width = row.width.saturating_sub(label_cells);
                draw_suggestions(pen, &suggestions, Rect { x: row.x + label_cells, width, ..row });
                row.y += 1;
            }
        }

        // Without suggestions, their row is a blank one below the fields.
        let text_rows = row.y + u16::from(!has_suggestions)..buttons_y;
        for (line, y) in lines.iter().zip(text_rows.clone()) {
            pen.draw_styled(inside.x, y, inside.width, line);
        }

        let verb = capitalize(self.content.verb(self));
        let role =
            if self.first_invalid_field().is_some() { ColorRole::Dim } else { ColorRole::Focus };
        let buttons = [Button { key: glyphs::ENTER, label: &verb, role }, Button::safe("Cancel")];
        let x = draw_buttons(pen, Rect { y: buttons_y, height: 1, ..inside }, &buttons);
        if let hidden @ 1.. =
            shown.len() - visible.len() + lines.len().saturating_sub(text_rows.len())
        {
            pen.draw_text(
                inside.x,
                buttons_y,
                x - inside.x,
                &format!("… {hidden} more"),
                pen.theme.fg(ColorRole::Dim),
            );
        }
    }

    /// The validation of a field, once the user has edited it or has tried to send the form.
    fn mark(&self, index: usize) -> Option<Validation> {
        let field = &self.fields[index];
        let validation =
            (field.is_edited || self.is_submit_refused).then(|| self.validate(index).clone())?;
        let is_trivial = validation == Validation::Valid && !(field.is_text() && field.is_edited);
        (!is_trivial).then_some(validation)
    }

    /// The rows below the fields, the most important first.
    fn text_lines(
        &self,
        theme: &Theme,
        view: &ClusterView,
        cells: u16,
        label_cells: u16,
    ) -> Vec<StyledLine> {
        let row = |text: String, role| vec![styled(text, theme.fg(role))];
        let (help, role) = match self.mark(self.focus) {
            // There may be no room for it beside the field.
            Some(mark @ (Validation::Warning(_) | Validation::Invalid(_))) => mark.mark(),
            _ => (self.fields[self.focus].help.to_owned(), ColorRole::Dim),
        };
        let mut lines = self.content.status(self, view, theme, cells);
        if lines.is_empty() || role != ColorRole::Dim {
            lines.extend(wrap(&help, cells).into_iter().map(|text| row(text, role)));
        }

        let commands = self.command_lines();
        let server = view.host.kafka_tool_options(&view.brokers);
        // Kafka's tools cannot connect to a simulated cluster.
        let has_tools = !server.is_empty() && self.first_invalid_field().is_none();
        let of_kafka =
            if has_tools { self.content.kafka_commands(self, &server) } else { Vec::new() };
        let own =
            commands.iter().map(|line| (format!(":{}", to_single_line(line)), ColorRole::Text));

        let mut label = "Same as";
        for (command, role) in own.chain(of_kafka.into_iter().map(|line| (line, ColorRole::Dim))) {
            let mut parts = split_to_width(&command, cells.saturating_sub(label_cells));
            if parts.len() > COMMAND_ROWS_MAX {
                parts.truncate(COMMAND_ROWS_MAX);
                parts[COMMAND_ROWS_MAX - 1] = "…";
            }
            for part in parts {
                let padded = format!("{:1$}", std::mem::take(&mut label), usize::from(label_cells));
                lines.push([row(padded, ColorRole::Faint), row(part.to_owned(), role)].concat());
            }
        }

        let forecast =
            self.forecast.as_ref().filter(|forecast| commands.last() == Some(&forecast.line));
        lines.extend(
            forecast.map(|forecast| effect_lines(theme, forecast, cells)).unwrap_or_default(),
        );
        lines.extend(self.content.details(self, view, theme, cells));
        lines
    }

    /// Draws the row of a field: its label, its value, and the result of its validation.
    fn draw_field(&self, pen: &mut Pen<'_>, index: usize, row: Rect, label_cells: u16) {
        let theme = pen.theme;
        let field = &self.fields[index];
        let has_focus = index == self.focus;
        let label = match field.value {
            FieldValue::More { is_open: true } => format!("{} {}", glyphs::EXPANDED, field.label),
            FieldValue::More { is_open: false } => format!("{} {}", glyphs::COLLAPSED, field.label),
            _ => field.label.to_owned(),
        };
        let style = if has_focus { theme.bold(ColorRole::Focus) } else { theme.fg(ColorRole::Dim) };
        pen.draw_text(row.x, row.y, label_cells, &label, style);
        if has_focus {
            pen.draw_text(row.x - 1, row.y, 1, glyphs::SELECTED, theme.fg(ColorRole::Focus));
        }
        pen.record(row, || Target::Form(FormPart::Field(index)));

        let area =
            Rect { x: row.x + label_cells, width: row.width.saturating_sub(label_cells), ..row };
        let end = match &field.value {
            FieldValue::Text(input) => self.draw_text_field(pen, index, input, area),
            FieldValue::Secret(input) => {
                let masked = Input::new("*".repeat(input.value().chars().count()))
                    .with_cursor(input.cursor());
                self.draw_text_field(pen, index, &masked, area)
            }
            FieldValue::Choice(..) if field.is_folded && !has_focus => pen.draw_text(
                area.x,
                area.y,
                area.width,
                field.raw_value(),
                theme.bold(ColorRole::Text),
            ),
            FieldValue::Choice(options, chosen) => {
                draw_choice(pen, index, (options, *chosen), area, has_focus)
            }
            FieldValue::More { is_open: true } => area.x,
            FieldValue::More { is_open: false } => pen.draw_text(
                area.x,
                area.y,
                area.width,
                &self.summary_after(index),
                theme.fg(ColorRole::Dim),
            ),
        };

        if let Some((text, role)) = self.mark(index).as_ref().map(Validation::mark) {
            pen.draw_text(
                end + 1,
                row.y,
                row.right().saturating_sub(end + 1),
                &text,
                theme.fg(role),
            );
        }
    }

    /// The values of the fields after one, in a line.
    fn summary_after(&self, index: usize) -> String {
        let values = self.fields[index + 1..].iter().map(|field| match field.raw_value() {
            "" => format!("{} {}", field.label, field.placeholder),
            value => format!("{} {}", field.label, to_single_line(value)),
        });
        values.collect::<Vec<_>>().join(" · ")
    }

    /// Draws a text, in a field that grows with it. Returns the column after the field.
    fn draw_text_field(&self, pen: &mut Pen<'_>, index: usize, input: &Input, area: Rect) -> u16 {
        let field = &self.fields[index];
        let has_focus = index == self.focus;
        let text_cells = width(text_around_cursor(input, area.width).0);
        let needed = text_cells.max(width(field.placeholder)).saturating_add(2);
        let cells = needed.max(area.width * 2 / 5).min(area.width.saturating_sub(2));
        let end = draw_input(pen, area.x, area.y, cells, input, has_focus);

        if input.value().is_empty() {
            let x = area.x + u16::from(has_focus);
            pen.draw_text(x, area.y, cells, field.placeholder, pen.theme.fg(ColorRole::Faint));
        } else if has_focus && field.is_selected {
            let text = Rect { width: text_cells.min(cells), ..area }.intersection(pen.buffer.area);
            pen.buffer.set_style(
                text,
                pen.theme.badge_style(ColorRole::Focus).add_modifier(Modifier::UNDERLINED),
            );
        }
        end
    }

    /// The suggestions without the present value, from the one after it on.
    fn other_suggestions(&self) -> Vec<String> {
        let mut all = self.suggestions();
        if let Some(present) = all.iter().position(|one| one == self.fields[self.focus].raw_value())
        {
            all.rotate_left(present + 1);
            all.pop();
        }
        all
    }
}

/// Draws as many suggestions as fit, and counts the others.
fn draw_suggestions(pen: &mut Pen<'_>, all: &[String], row: Rect) {
    /// The most that are compared to shorten their names, and the cells that count the others.
    const SHOWN_MAX: usize = 8;
    const COUNT_CELLS: u16 = 9;

    let cells = row.width.saturating_sub(COUNT_CELLS);
    let names = all.iter().take(SHOWN_MAX).map(|name| Cow::from(name.as_str())).collect();
    let mut x = row.x;
    let mut hidden = all.len();
    for (text, suggestion) in
        shorten_names(names, (cells / 2).saturating_sub(OPTION_GAP)).iter().zip(all)
    {
        let area = Rect { x, width: width(text), ..row };
        if area.right() > row.x + cells {
            break;
        }
        pen.draw_text(x, row.y, area.width, text, pen.theme.fg(ColorRole::Focus));
        pen.record(area, || Target::Form(FormPart::Suggestion(suggestion.clone())));
        x = area.right() + OPTION_GAP;
        hidden -= 1;
    }

    if hidden > 0 {
        let text = format!("{hidden} more");
        pen.draw_text_right(row.x + cells, row.right(), row.y, &text, pen.theme.fg(ColorRole::Dim));
    }
}

/// Draws all options if they fit, else the chosen one between arrows. Returns the column after
/// them.
fn draw_choice(
    pen: &mut Pen<'_>,
    field: usize,
    (options, chosen): (&[&str], usize),
    area: Rect,
    has_focus: bool,
) -> u16 {
    let radio = |(index, option): (usize, &&str)| {
        (index, format!("({}) {option}", if index == chosen { glyphs::MASKED } else { " " }))
    };
    let mut parts: Vec<(usize, String)> = options.iter().enumerate().map(radio).collect();
    let mut gap = OPTION_GAP;
    if parts.iter().map(|(_, text)| width(text) + gap).sum::<u16>() > area.width + gap {
        let count = options.len();
        let arrow = |step: usize, glyph: &str| ((chosen + step) % count, glyph.to_owned());
        let position = format!("›  {} of {count}", chosen + 1);
        parts =
            vec![arrow(count - 1, "‹"), (chosen, options[chosen].to_owned()), arrow(1, &position)];
        gap = 1;
    }

    let mut x = area.x;
    for (option, text) in parts {
        let part = Rect { x, width: width(&text).min(area.right().saturating_sub(x)), ..area };
        if has_focus && option == chosen {
            pen.set_background(part, ThemeBackgroundRole::Selection);
        }
        let style = if option == chosen {
            pen.theme.bold(ColorRole::Text)
        } else {
            pen.theme.fg(ColorRole::Dim)
        };
        pen.draw_text(x, area.y, part.width, &text, style);
        pen.record(part, || Target::Form(FormPart::Option(field, option)));
        x = part.right() + gap;
    }
    x - gap
}
