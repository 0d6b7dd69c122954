//! The records of a topic as a consumer reads them, the newest first.
//!
//! Invariants: at most [`RECORDS_MAX`] records are kept. A selected record stays at its place, and new ones appear above it. A
//! record is shown once.

use super::{DialogResponse, draw_dialog_frame, move_selection_for_key, vim_keys_as_arrows};
use crate::glyphs;
use crate::input::{KeyCode, KeyEvent};
use crate::list::{ListState, visible_range};
use crate::msg::Cmd;
use crate::numbers::{format_count, format_offset, format_time_of_day, pluralize};
use crate::pen::{Pen, escape_unprintable, styled, to_single_line};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use kafkarium_command::DisplayRecord;
use kafkarium_view::{ClusterView, TailUpdate};
use ratatui::layout::Rect;
use std::collections::VecDeque;

/// How many records are kept.
pub(crate) const RECORDS_MAX: usize = 500;

/// The state of the tail.
#[derive(Debug, Clone, Default)]
pub struct TopicTailDialog {
    pub topic: String,
    records: VecDeque<DisplayRecord>,
    /// They are listed from the newest. Without a selection it is shown.
    list: ListState<()>,
    read: u64,
    skipped: u64,
    problem: String,
}

impl TopicTailDialog {
    /// A tail without records yet.
    pub fn new(topic: String) -> TopicTailDialog {
        TopicTailDialog { topic, ..TopicTailDialog::default() }
    }

    /// New records.
    pub(crate) fn add_records(&mut self, batch: TailUpdate) {
        self.problem = batch.problem;
        self.skipped += batch.skipped;
        self.read += batch.records.len() as u64;
        if self.has_selection() {
            self.list.index += batch.records.len();
        }
        for record in batch.records {
            self.records.push_front(record);
        }
        self.records.truncate(RECORDS_MAX);
        self.list.index = self.list.index.min(self.records.len().saturating_sub(1));
    }

    /// Whether a record is selected, not just the newest.
    fn has_selection(&self) -> bool {
        self.list.selected.is_some()
    }

    pub(crate) fn on_key(&mut self, key: &KeyEvent) -> DialogResponse {
        let key = vim_keys_as_arrows(key);
        match key.code {
            KeyCode::Esc if self.has_selection() => self.list = ListState::default(),
            KeyCode::Esc | KeyCode::Char('q') => return DialogResponse::close_with(Cmd::CloseTail),
            KeyCode::End | KeyCode::Char('f' | 'g') => self.list = ListState::default(),
            KeyCode::Char('y') => {
                let record = self.records.get(self.list.index);
                return match record.and_then(|record| record.value.clone()) {
                    Some(value) => DialogResponse::stay_open_with(Cmd::Copy(value)),
                    None => DialogResponse::stay_open(),
                };
            }
            _ => {
                let was_following = !self.has_selection();
                move_selection_for_key(&mut self.list, self.records.len(), &key);
                if was_following && self.list.index == 0 {
                    self.list.selected = None;
                }
            }
        }
        DialogResponse::stay_open()
    }

    /// Draws the list and the selected record.
    pub fn draw(&self, pen: &mut Pen<'_>, view: &ClusterView, area: Rect) {
        let theme = pen.theme;
        let keys = [("↑ ↓", "choose"), ("f", "follow"), ("y", "copy the value"), ("Esc", "close")];
        let title = format!("consume {}", self.topic);
        let inside =
            draw_dialog_frame(pen, area, area.width.saturating_sub(2), area.height, ColorRole::Focus, &title, &keys);
        if inside.height < 4 {
            return;
        }
        let state = if self.has_selection() { "held" } else { "following" };
        let mut head = vec![
            styled(
                format!("{} {state}", if self.has_selection() { glyphs::HALTED } else { glyphs::ALIVE }),
                theme.bold(ColorRole::Sync),
            ),
            styled(format!("   {} read", pluralize(self.read, "record")), theme.fg(ColorRole::Dim)),
        ];
        if self.skipped > 0 {
            head.push(styled(
                format!("   {} skipped because they arrived too fast", format_count(self.skipped)),
                theme.fg(ColorRole::Lag),
            ));
        }
        if !self.problem.is_empty() {
            head.push(styled(format!("   {} {}", glyphs::ATTENTION, self.problem), theme.fg(ColorRole::Dead)));
        }
        pen.draw_styled(inside.x, inside.y, inside.width, &head);
        let body = Rect { y: inside.y + 1, height: inside.height - 2, ..inside };
        let two = body.width >= 130;
        let (list, detail) = if two {
            let cells = body.width * 60 / 100;
            (Rect { width: cells, ..body }, Rect { x: body.x + cells + 3, width: body.width - cells - 3, ..body })
        } else {
            let rows = body.height * 3 / 5;
            (Rect { height: rows, ..body }, Rect { y: body.y + rows, height: body.height - rows, ..body })
        };
        self.draw_list(pen, view, list);
        if two {
            for y in body.y..body.bottom() {
                pen.draw_text(detail.x - 2, y, 1, "│", theme.fg(ColorRole::Line));
            }
        }
        self.draw_detail(pen, view, detail);
    }

    fn draw_list(&self, pen: &mut Pen<'_>, view: &ClusterView, area: Rect) {
        let theme = pen.theme;
        let heading = format!("{:>4}  {:>12}  {:<12}  {:<16}  VALUE", "P", "OFFSET", "TIME", "KEY");
        pen.draw_text(area.x, area.y, area.width, &heading, theme.fg(ColorRole::Faint));
        let rows = usize::from(area.height.saturating_sub(1));
        let shown = visible_range(0, self.list.index, rows, self.records.len());
        pen.draw_hidden_row_count(area.x, area.bottom().saturating_sub(1), area.width, shown.below);
        let records = self.records.iter().enumerate().skip(shown.first).take(shown.count);
        for (y, (index, record)) in (area.y + 1..).zip(records) {
            if self.has_selection() && self.list.index == index {
                pen.set_background(Rect { y, height: 1, ..area }, ThemeBackgroundRole::Selection);
            }
            let time = format_time_of_day(record.timestamp_ms, view.utc_offset_s, 3);
            let key = record.key.as_deref().unwrap_or("–");
            let key = crate::pen::truncate_middle(&to_single_line(key), 16).into_owned();
            let value = record.value.as_deref().unwrap_or("∅");
            pen.draw_styled(
                area.x,
                y,
                area.width,
                &[
                    styled(format!("{:>4}  ", record.partition), theme.fg(ColorRole::Dim)),
                    styled(format!("{:>12}  ", format_offset(record.offset)), theme.fg(ColorRole::Text)),
                    styled(format!("{time}  "), theme.fg(ColorRole::Dim)),
                    styled(format!("{key:<16}  "), theme.fg(ColorRole::Client)),
                    styled(to_single_line(value), theme.fg(ColorRole::Text)),
                ],
            );
        }
        if self.records.is_empty() && area.height > 2 {
            let text = "No record yet. Records appear when they are committed.";
            pen.draw_text(area.x, area.y + 2, area.width, text, theme.fg(ColorRole::Dim));
        }
    }

    fn draw_detail(&self, pen: &mut Pen<'_>, view: &ClusterView, area: Rect) {
        let theme = pen.theme;
        let Some(record) = self.records.get(self.list.index) else { return };
        let title = format!("{}-{} @ {}", self.topic, record.partition, format_offset(record.offset));
        let rule = [styled(title, theme.bold(ColorRole::Text))];
        pen.draw_titled_rule(area.x, area.right(), area.y, &rule, &[]);
        let mut lines = vec![
            ("key", record.key.clone().unwrap_or_else(|| "– (none)".into()), ColorRole::Client),
            ("time", format_time_of_day(record.timestamp_ms, view.utc_offset_s, 3), ColorRole::Text),
        ];
        for (name, value) in &record.headers {
            lines.push(("header", format!("{name} = {value}"), ColorRole::Text));
        }
        let mut y = area.y + 1;
        for (label, text, role) in lines {
            if y < area.bottom() {
                let pieces = [
                    styled(format!("{label:<8}"), theme.fg(ColorRole::Dim)),
                    styled(to_single_line(&text), theme.fg(role)),
                ];
                pen.draw_styled(area.x, y, area.width, &pieces);
            }
            y += 1;
        }
        let value = record.value.as_deref().unwrap_or("∅ tombstone: deletes this key when the topic is compacted");
        pen.draw_paragraph(area, y + 1, &escape_unprintable(value), theme.fg(ColorRole::Text));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::KeyModifiers;

    fn batch(offsets: std::ops::Range<i64>) -> TailUpdate {
        let record = |offset| DisplayRecord { offset, value: Some(format!("v{offset}")), ..DisplayRecord::default() };
        TailUpdate { records: offsets.map(record).collect(), ..TailUpdate::default() }
    }

    #[test]
    fn a_selected_record_stays_selected_while_others_come() {
        let mut tail = TopicTailDialog::new("orders".into());
        tail.add_records(batch(0..5));
        tail.on_key(&KeyEvent::new(KeyCode::Down, KeyModifiers::NONE));
        let selected_offset = tail.records[tail.list.index].offset;
        tail.add_records(batch(5..9));
        assert_eq!(tail.records[tail.list.index].offset, selected_offset);
        tail.add_records(batch(9..2_000));
        assert_eq!(tail.records.len(), RECORDS_MAX);
        assert!(tail.list.index < RECORDS_MAX);
    }
}
