//! Draws a form: fields with their validation, the equal command, and the planned replicas of new partitions.
//!
//! Invariants: lines that do not fit are left out from the end. The keys are always visible.
//!
//! Not here: the validation (`validation`), and the placement, which the cluster plans.

use super::{TopicActionForm, TopicFormKind};
use crate::glyphs;
use crate::overlays::draw_dialog_frame;
use crate::pen::{Pen, styled, width, wrap};
use crate::theme::ColorRole;
use kafkarium_view::{ClusterView, PlacementPreview};
use ratatui::layout::Rect;

/// Cells for a field's label at least.
const LABEL_CELLS: u16 = 14;

/// The width of a field beside its label.
fn field_width(area: Rect, label: u16) -> u16 {
    (area.width * 2 / 5).max(20).min(area.width.saturating_sub(label))
}

/// The width for the validation message beside a field.
fn validation_message_width(area: Rect, label: u16) -> u16 {
    area.width.saturating_sub(label + field_width(area, label) + 1)
}

impl TopicActionForm {
    /// Cells for a label: as many as the longest has, and a blank.
    fn label_width(&self) -> u16 {
        self.fields.iter().map(|field| width(field.label) + 1).max().unwrap_or(0).max(LABEL_CELLS)
    }

    pub fn draw(&self, pen: &mut Pen<'_>, view: &ClusterView, area: Rect) {
        let (title, verb) = match (self.kind, &self.current) {
            (TopicFormKind::Produce, _) => ("Produce".to_owned(), "send"),
            (TopicFormKind::Consume, _) => ("Consume".to_owned(), "read"),
            (TopicFormKind::AlterTopic, Some(subject)) => (format!("Alter {}", subject.name), "change"),
            (TopicFormKind::NewTopic | TopicFormKind::AlterTopic, _) => ("New topic".to_owned(), "create"),
        };
        let button = match self.first_invalid_field() {
            Some(index) => format!("{verb} (fix {})", self.fields[index].label),
            None if self.current.is_some() && self.command_lines().is_empty() => {
                format!("{verb} (nothing changed yet)")
            }
            None => verb.to_string(),
        };
        let keys = [("↵", button.as_str()), ("Tab", "next field"), ("Esc", "close")];
        let label_width = self.label_width();
        let wide = 92.min(area.width.saturating_sub(2));
        let mut kafka_commands = Vec::new();
        for line in self.equivalent_kafka_commands() {
            kafka_commands.extend(wrap(&line, wide.saturating_sub(LABEL_CELLS)));
        }
        let placement = view
            .placement
            .as_ref()
            .filter(|planned| Some(&planned.request) == self.placement_preview_request().as_ref());
        let preview =
            placement.map_or(0, |planned| if planned.rows.is_empty() { 4 } else { planned.rows.len() as u16 + 4 });
        // On a short terminal the fields fit only without blank rows.
        let gap = u16::from(area.height >= 30);
        let rows = self.fields.len() + kafka_commands.len();
        let height = u16::try_from(rows).unwrap_or(u16::MAX).saturating_add(preview + 5 + 4 * gap);
        let inside = draw_dialog_frame(pen, area, wide, height, ColorRole::Focus, &title, &keys);
        let y = self.draw_fields(pen, Rect { y: inside.y + gap, height: inside.height.saturating_sub(gap), ..inside });
        let mut y = y + gap;
        let theme = pen.theme;
        let (help, role) = match self.validate_field(self.focus).glyph_message_color() {
            // It does not fit beside the field, so it is shown here in full.
            (glyph, message, role) if pen.text_width(message) + 2 > validation_message_width(inside, label_width) => {
                (format!("{glyph} {message}"), role)
            }
            _ => (self.fields[self.focus].help.to_owned(), ColorRole::Dim),
        };
        for (row, line) in wrap(&help, inside.width).into_iter().enumerate() {
            // Further lines of the help replace the blank row below it.
            y += u16::from(row > 0);
            if y < inside.bottom() {
                pen.draw_text(inside.x, y, inside.width, &line, theme.fg(role));
            }
        }
        y += 1 + gap;
        for (row, line) in kafka_commands.iter().enumerate() {
            if y < inside.bottom() {
                let label = if row == 0 { "Same as       " } else { "              " };
                let pieces =
                    [styled(label, theme.fg(ColorRole::Faint)), styled(line.as_str(), theme.fg(ColorRole::Dim))];
                pen.draw_styled(inside.x, y, inside.width, &pieces);
            }
            y += 1;
        }
        if let Some(planned) = placement {
            y += gap;
            let rest = Rect { y, height: inside.bottom().saturating_sub(y), ..inside };
            self.draw_replica_placement(pen, view, planned, rest);
        }
    }

    /// The fields, one a row. Returns the row after them.
    fn draw_fields(&self, pen: &mut Pen<'_>, area: Rect) -> u16 {
        let label_width = self.label_width();
        let cells = [label_width, field_width(area, label_width)];
        let mut y = area.y;
        for (index, entry) in self.fields.iter().enumerate() {
            if y >= area.bottom() {
                return y;
            }
            entry.draw(pen, Rect { y, height: 1, ..area }, cells, &self.validate_field(index), index == self.focus);
            y += 1;
        }
        y
    }

    /// A row for each partition, a column for each broker.
    fn draw_replica_placement(&self, pen: &mut Pen<'_>, view: &ClusterView, placement: &PlacementPreview, area: Rect) {
        let theme = pen.theme;
        if area.height < 2 {
            return;
        }
        let title = [styled("Where the replicas go", theme.bold(ColorRole::Text))];
        let details =
            [styled("an example: the controller chooses the first broker at random", theme.fg(ColorRole::Dim))];
        pen.draw_titled_rule(area.x, area.right(), area.y, &title, &details);
        if !placement.problem.is_empty() {
            let text = format!("{} {}", glyphs::DEAD, placement.problem);
            pen.draw_paragraph(area, area.y + 1, &text, theme.fg(ColorRole::Dead));
            return;
        }
        let available = area.width.saturating_sub(LABEL_CELLS);
        let step = (available / (view.brokers.len().max(1) as u16)).clamp(4, 10);
        let at = area.x + LABEL_CELLS;
        let shown = usize::from(available / step);
        for (x, card) in (0u16..).map(|index| at + index * step).zip(view.brokers.iter().take(shown)) {
            let role = if card.state.is_responsive() { ColorRole::Dim } else { ColorRole::Dead };
            let name = if step >= 10 { format!("broker {}", card.id) } else { card.id.to_string() };
            pen.draw_text(x, area.y + 1, step - 1, &name, theme.fg(role));
        }
        let first = self.current.as_ref().map_or(0, |subject| subject.partitions);
        let rows = usize::from(area.height - 2);
        let all = match &self.current {
            Some(_) => self.new_partition_count().unwrap_or(0).saturating_sub(first),
            None => self.field_value("partitions").parse().unwrap_or(0),
        };
        let fits = if all as usize > rows.min(placement.rows.len()) { rows.saturating_sub(1) } else { rows };
        let mut y = area.y + 2;
        for (number, replicas) in (first..).zip(placement.rows.iter().take(fits)) {
            pen.draw_text(area.x, y, LABEL_CELLS - 1, &format!("partition {number}"), theme.fg(ColorRole::Dim));
            for (x, card) in (0u16..).map(|index| at + index * step).zip(view.brokers.iter().take(shown)) {
                let (glyph, role) = match replicas.iter().position(|replica| *replica == card.id) {
                    Some(0) => (glyphs::LEADER, ColorRole::Lead),
                    Some(_) => (glyphs::ALIVE, ColorRole::Sync),
                    None => continue,
                };
                pen.draw_text(x + (step - 1) / 2 * u16::from(step >= 10), y, 1, glyph, theme.bold(role));
            }
            y += 1;
        }
        let hidden = all as usize - placement.rows.len().min(fits).min(all as usize);
        if hidden > 0 && y < area.bottom() {
            pen.draw_text(area.x, y, area.width, &format!("… {hidden} more"), theme.fg(ColorRole::Dim));
        }
    }
}
