//! The records of a share group: a row for each partition, with the number of available, acquired, acknowledged and
//! archived records, and a strip in the order of offsets. Below are the records of the selected partition that were
//! delivered and are not acknowledged.
//!
//! ```text
//! PARTITION    START       END AVAILABLE ACQUIRED ACKNOWLEDGED ARCHIVED  TRIES  RECORDS
//! orders-0    12,310    12,873       401       40          122        0 2 of 5  ◌◌✓✓✓2✓········
//! ── orders-0 ───────────────────────────────────────
//! OFFSETS            STATE      TRIES  MEMBER   LOCK
//! 12,310 – 12,349    acquired  1 of 5  ann      28 s
//! ```
//! Invariant: a cell of the strip stands for several records, and shows the most common state.

use super::layout;
use super::layout::in_flight_ranges;
use super::partitions::{GroupPartitionTable, name_width};
use crate::glyphs;
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_count, format_duration, format_offset, pluralize};
use crate::pen::{Pen, StyledText, styled, truncate_middle};
use crate::theme::ColorRole;
use kafkarium_base::groups::{ShareRecordRange, ShareRecordState};
use kafkarium_view::{ClusterView, GroupDetail, SharePartitionView};
use ratatui::layout::Rect;

/// The states, in the order of the columns.
const STATES: [ShareRecordState; 4] = [
    ShareRecordState::Available,
    ShareRecordState::Acquired,
    ShareRecordState::Acknowledged,
    ShareRecordState::Archived,
];
/// A shorter strip shows nothing.
const STRIP_MIN: u16 = 10;
/// A longer strip does not show more.
const STRIP_MAX: u16 = 80;

/// How a record is shown.
fn state_glyph(state: ShareRecordState) -> (&'static str, ColorRole) {
    match state {
        ShareRecordState::Available => (glyphs::MISSING, ColorRole::Dim),
        ShareRecordState::Acquired => (glyphs::STARTING, ColorRole::Client),
        ShareRecordState::Acknowledged => (glyphs::DONE, ColorRole::Sync),
        ShareRecordState::Archived => (glyphs::DEAD, ColorRole::Dead),
    }
}

/// Its name in Kafka.
fn state_name(state: ShareRecordState) -> &'static str {
    match state {
        ShareRecordState::Available => "available",
        ShareRecordState::Acquired => "acquired",
        ShareRecordState::Acknowledged => "acknowledged",
        ShareRecordState::Archived => "archived",
    }
}

/// What the marks mean.
pub(super) fn legend(pen: &Pen<'_>) -> Vec<StyledText<'static>> {
    let explained = |state: &ShareRecordState| {
        let (glyph, role) = state_glyph(*state);
        [
            styled(format!("{glyph} "), pen.theme.fg(role)),
            styled(format!("{}  ", state_name(*state)), pen.theme.fg(ColorRole::Dim)),
        ]
    };
    let digits = [styled("2 ", pen.theme.fg(ColorRole::Lag)), styled("tries", pen.theme.fg(ColorRole::Dim))];
    STATES.iter().flat_map(explained).chain(digits).collect()
}

/// Draws the rows.
pub(super) fn draw_share_partitions(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    group: &GroupDetail,
    area: Rect,
) {
    if area.height < 2 {
        return;
    }
    let rows = layout::partitions_by_lag(group);
    let selected = layout::selected_partition_index(&model.groups, &rows);
    let share = rows.get(selected).and_then(|one| group.shared.iter().find(|share| share.name == one.name));
    let selection = share.map(|share| (share, in_flight_ranges(share))).filter(|(_, ranges)| !ranges.is_empty());
    // The partitions come first.
    let below = area.height.saturating_sub(1 + u16::try_from(rows.len()).unwrap_or(u16::MAX).max(3));
    let Some((share, ranges)) = selection.filter(|_| below >= 3) else {
        return draw_table(pen, model, group, area);
    };
    let below = below.min(u16::try_from(ranges.len()).unwrap_or(u16::MAX).saturating_add(2));
    draw_table(pen, model, group, Rect { height: area.height - below, ..area });
    let area = Rect { y: area.bottom() - below, height: below, ..area };
    draw_in_flight_records(pen, view, group, (share, &ranges), area);
}

/// The widths of the columns below the name.
fn columns(is_wide: bool) -> &'static [(&'static str, u16)] {
    match is_wide {
        true => &[
            ("START", 12),
            ("END", 12),
            ("AVAILABLE", 11),
            ("ACQUIRED", 10),
            ("ACKNOWLEDGED", 14),
            ("ARCHIVED", 10),
            ("TRIES", 8),
        ],
        false => &[("START", 9), ("AVAIL", 7), ("ACQ", 5), ("ACK", 6), ("ARCH", 6), ("TRIES", 7)],
    }
}

fn draw_table(pen: &mut Pen<'_>, model: &Model, group: &GroupDetail, area: Rect) {
    let theme = pen.theme;
    let is_wide = area.width >= name_width(group) + 78;
    let table = GroupPartitionTable::draw_header(pen, group, area, columns(is_wide));
    let x = table.right_edge() + 2;
    let strip = Rect { x, width: area.right().saturating_sub(x).min(STRIP_MAX), ..area };
    if strip.width >= STRIP_MIN {
        pen.draw_text(strip.x, area.y, strip.width, "RECORDS", theme.fg(ColorRole::Faint));
    }
    let rest = |count| format!("and {}", pluralize(count, "more partition"));
    table.draw_rows(pen, model, rest, |pen, one, y| {
        let share = group.shared.iter().find(|share| share.name == one.name);
        let mut values = column_values(share, is_wide);
        if let (None, Some(start)) = (share, one.committed) {
            values[0] = format_offset(start);
        }
        for ((begin, end), value) in table.column_spans().zip(values) {
            pen.draw_text_right(begin, end, y, &value, theme.fg(ColorRole::Text));
        }
        if let Some(share) = share.filter(|_| strip.width >= STRIP_MIN) {
            for (at, (state, deliveries)) in (0..).zip(state_strip_cells(share, strip.width)) {
                let (glyph, role) = state_glyph(state);
                let is_again = deliveries > 1 && state != ShareRecordState::Acknowledged;
                let role = if is_again && state == ShareRecordState::Available { ColorRole::Lag } else { role };
                let again = if deliveries > 9 { "+".to_owned() } else { deliveries.to_string() };
                pen.draw_text(strip.x + at, y, 1, if is_again { &again } else { glyph }, theme.fg(role));
            }
        }
    });
}

/// The values of the columns.
fn column_values(share: Option<&SharePartitionView>, is_wide: bool) -> Vec<String> {
    let Some(one) = share else { return vec![UNKNOWN.to_owned(); columns(is_wide).len()] };
    let mut values = vec![format_offset(one.start)];
    if is_wide {
        values.push(format_offset(one.end));
    }
    values.extend([one.available, one.acquired, one.acknowledged, one.archived].map(format_count));
    let most = in_flight_ranges(one).into_iter().map(|range| range.deliveries).max();
    values.push(most.map_or_else(|| UNKNOWN.to_owned(), |most| format_delivery_count(most, one)));
    values
}

/// The number of deliveries, with the limit. Recordings of earlier versions have no limit.
fn format_delivery_count(deliveries: i16, range: &SharePartitionView) -> String {
    if range.delivery_limit > 0 { format!("{deliveries} of {}", range.delivery_limit) } else { deliveries.to_string() }
}

/// Records of one partition that members have, or that were delivered before.
fn draw_in_flight_records(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    group: &GroupDetail,
    (share, ranges): (&SharePartitionView, &[&ShareRecordRange]),
    area: Rect,
) {
    let theme = pen.theme;
    let title = format!("Delivered records of {}", share.name);
    pen.draw_heading(area, area.y, title, &[]);
    let at = [0, 22, 35, 44, 67].map(|x| area.x + x);
    for (x, heading) in at.into_iter().zip(["OFFSETS", "STATE", "TRIES", "MEMBER", "LOCK"]) {
        pen.draw_text(x, area.y + 1, area.right().saturating_sub(x), heading, theme.fg(ColorRole::Faint));
    }
    let available = usize::from(area.height - 2);
    for (row, range) in ranges.iter().enumerate().take(available) {
        let y = area.y + 2 + row as u16;
        if row + 1 == available && ranges.len() > available {
            let more = format!("and {} more", format_count((ranges.len() - row) as u64));
            pen.draw_text(area.x, y, area.width, &more, theme.fg(ColorRole::Dim));
            break;
        }
        let offsets = match range.first == range.last {
            true => format_offset(range.first),
            false => format!("{} – {}", format_offset(range.first), format_offset(range.last)),
        };
        let (_, role) = state_glyph(range.state);
        let member = range.member.as_ref().map(|id| {
            let known = group.members.iter().find(|member| member.id == *id);
            known.map_or_else(|| id.to_string(), |member| member.label())
        });
        let left = range.until.map(|until| format_duration(until.as_millis().saturating_sub(view.at_ms)));
        let cells = [
            (offsets, ColorRole::Text),
            (state_name(range.state).to_owned(), role),
            (format_delivery_count(range.deliveries, share), ColorRole::Text),
            (truncate_middle(member.as_deref().unwrap_or(UNKNOWN), 22).into_owned(), ColorRole::Client),
            (left.unwrap_or_default(), ColorRole::Text),
        ];
        for (x, (text, role)) in at.into_iter().zip(cells) {
            pen.draw_text(x, y, area.right().saturating_sub(x), &text, theme.fg(role));
        }
    }
}

/// The most common state in each cell, and the most deliveries of a record in this state.
fn state_strip_cells(share: &SharePartitionView, width: u16) -> Vec<(ShareRecordState, i16)> {
    let length = u64::try_from(share.end - share.start).unwrap_or(0);
    let cells = length.min(u64::from(width));
    let bound = |cell: u64| {
        share.start + i64::try_from(u128::from(cell) * u128::from(length) / u128::from(cells.max(1))).unwrap_or(0)
    };
    let most = |cell: u64| {
        let from = bound(cell);
        let to = bound(cell + 1);
        let overlap = |range: &ShareRecordRange| (to.min(range.last + 1) - from.max(range.first)).max(0);
        let of_state = |state| share.ranges.iter().filter(move |range| range.state == state && overlap(range) > 0);
        let within = |state: ShareRecordState| of_state(state).map(overlap).sum::<i64>();
        // Of equally common states the later one.
        let state = STATES.into_iter().max_by_key(|state| within(*state)).unwrap_or(ShareRecordState::Available);
        (state, of_state(state).map(|range| range.deliveries).max().unwrap_or(0))
    };
    (0..cells).map(most).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_view::PartitionName;

    #[test]
    fn a_cell_shows_the_most_common_state_of_its_records() {
        let range = |first, last, state, deliveries| {
            let member = None;
            let until = None;
            ShareRecordRange { first, last, state, deliveries, member, until }
        };
        use ShareRecordState::{Acknowledged, Acquired, Archived, Available};
        let ranges = vec![
            range(0, 4, Acquired, 1),
            range(5, 6, Acknowledged, 1),
            range(7, 7, Archived, 5),
            range(8, 9, Available, 2),
            range(10, 19, Available, 0),
        ];
        let one = SharePartitionView {
            name: PartitionName::new("orders", 0),
            start: 0,
            end: 20,
            available: 12,
            acquired: 5,
            acknowledged: 2,
            archived: 1,
            delivery_limit: 5,
            ranges,
        };
        assert_eq!(state_strip_cells(&one, 4), [(Acquired, 1), (Acknowledged, 1), (Available, 0), (Available, 0)]);
        assert_eq!(
            state_strip_cells(&one, 99)[..10],
            [[(Acquired, 1); 5].as_slice(), &[(Acknowledged, 1); 2], &[(Archived, 5)], &[(Available, 2); 2]].concat()
        );
        assert_eq!(in_flight_ranges(&one).len(), 3);
        assert!(state_strip_cells(&SharePartitionView { start: 20, ranges: Vec::new(), ..one }, 9).is_empty());
    }
}
