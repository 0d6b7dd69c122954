//! The records of a share group: a row for each partition, with the number of available, acquired,
//! acknowledged and archived records, and a strip in the order of offsets. Below are the records of
//! the selected partition that were delivered and are not acknowledged.
//!
//! ```text
//! PARTITION    START       END AVAILABLE ACQUIRED ACKNOWLEDGED ARCHIVED  TRIES  RECORDS
//! orders-0    12,310    12,873       401       40          122        0 2 of 5  ◌◌✓✓✓2✓········
//! ── orders-0 ───────────────────────────────────────
//! OFFSETS            STATE      TRIES  MEMBER   LOCK
//! 12,310 – 12,349    acquired  1 of 5  ann      28 s
//! ```
//! Invariant: a cell of the strip stands for several records, and shows the most common state.

use super::columns::{PartitionColumn, lag_column, name_column};
use crate::glyphs;
use crate::list::{Cell, Column, List};
use crate::numbers::{UNKNOWN, format_count, format_duration, format_offset};
use crate::pen::{Pen, StyledText, styled};
use crate::theme::ColorRole;
use crate::widgets::panel::Panel;
use kafkarium_base::groups::{ShareRecordRange, ShareRecordState};
use kafkarium_view::{
    ClusterView, GroupDetail, GroupPartitionView, PartitionName, SharePartitionView,
};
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
    let digits =
        [styled("2 ", pen.theme.fg(ColorRole::Lag)), styled("tries", pen.theme.fg(ColorRole::Dim))];
    STATES.iter().flat_map(explained).chain(digits).collect()
}

fn share_of<'a>(group: &'a GroupDetail, name: &PartitionName) -> Option<&'a SharePartitionView> {
    group.shared.iter().find(|share| share.name == *name)
}

/// The columns of the group's partitions.
pub(super) fn columns(group: &GroupDetail) -> Vec<PartitionColumn<'_>> {
    let count = |heading: &'static str, of: fn(&SharePartitionView) -> u64| {
        Column::number(heading, move |partition: &&GroupPartitionView| {
            Cell::number(share_of(group, &partition.name).map(of), format_count, ColorRole::Text)
        })
        .sortable()
    };

    vec![
        name_column().sortable(),
        Column::number("START", |partition: &&GroupPartitionView| {
            let start =
                share_of(group, &partition.name).map(|share| share.start).or(partition.committed);
            Cell::number(start, format_offset, ColorRole::Text)
        })
        .priority(4)
        .sortable(),
        Column::number("END", |partition: &&GroupPartitionView| {
            Cell::number(
                share_of(group, &partition.name).map(|share| share.end),
                format_offset,
                ColorRole::Text,
            )
        })
        .priority(6)
        .sortable(),
        lag_column().sortable(),
        count("AVAILABLE", |share| share.available).priority(3),
        count("ACQUIRED", |share| share.acquired),
        count("ACKNOWLEDGED", |share| share.acknowledged).priority(5),
        count("ARCHIVED", |share| share.archived).priority(2),
        Column::number("TRIES", |partition: &&GroupPartitionView| {
            let most = share_of(group, &partition.name).and_then(|share| {
                let deliveries = in_flight_ranges(share).map(|range| range.deliveries).max()?;
                Some(Cell::number(
                    Some(deliveries),
                    |count| format_delivery_count(count, share),
                    ColorRole::Text,
                ))
            });
            most.unwrap_or_else(|| Cell::new(UNKNOWN, ColorRole::Text))
        })
        .sortable(),
        Column::picture(
            "RECORDS",
            (STRIP_MIN, STRIP_MAX),
            |pen, partition: &&GroupPartitionView, area| {
                if let Some(share) = share_of(group, &partition.name) {
                    draw_strip(pen, share, area);
                }
            },
        )
        .preferring(STRIP_MIN)
        .priority(1),
    ]
}

fn draw_strip(pen: &mut Pen<'_>, share: &SharePartitionView, area: Rect) {
    for (x, (state, deliveries)) in (area.x..).zip(state_strip_cells(share, area.width)) {
        let (glyph, role) = state_glyph(state);
        let is_again = deliveries > 1 && state != ShareRecordState::Acknowledged;
        let role =
            if is_again && state == ShareRecordState::Available { ColorRole::Lag } else { role };
        let again = if deliveries > 9 { "+".to_owned() } else { deliveries.to_string() };
        pen.draw_text(x, area.y, 1, if is_again { &again } else { glyph }, pen.theme.fg(role));
    }
}

/// The records that a member has, or that were delivered before.
fn in_flight_ranges(share: &SharePartitionView) -> impl Iterator<Item = &ShareRecordRange> {
    share.ranges.iter().filter(|range| match range.state {
        ShareRecordState::Acquired => true,
        ShareRecordState::Acknowledged => false,
        // An offset that was never delivered has no record.
        ShareRecordState::Available | ShareRecordState::Archived => range.deliveries > 0,
    })
}

/// The number of deliveries, with the limit. Recordings of earlier versions have no limit.
fn format_delivery_count(deliveries: i16, range: &SharePartitionView) -> String {
    if range.delivery_limit > 0 {
        format!("{deliveries} of {}", range.delivery_limit)
    } else {
        deliveries.to_string()
    }
}

/// The records of a partition that members have, or that were delivered before; `None` if there are
/// none.
pub(super) fn delivered_list<'a>(
    view: &'a ClusterView,
    group: &'a GroupDetail,
    partition: &PartitionName,
) -> Option<List<'a, &'a ShareRecordRange>> {
    let share =
        share_of(group, partition).filter(|share| in_flight_ranges(share).next().is_some())?;

    let columns = vec![
        Column::word("OFFSETS", |range: &&ShareRecordRange| {
            let last = if range.first == range.last {
                String::new()
            } else {
                format!(" – {}", format_offset(range.last))
            };
            Cell::new(format_offset(range.first) + &last, ColorRole::Text)
                .sorted_as(Some(range.first.into()))
        }),
        Column::word("STATE", |range: &&ShareRecordRange| {
            Cell::new(state_name(range.state), state_glyph(range.state).1)
        }),
        Column::number("TRIES", |range: &&ShareRecordRange| {
            Cell::new(format_delivery_count(range.deliveries, share), ColorRole::Text)
                .sorted_as(Some(range.deliveries.into()))
        }),
        Column::name("MEMBER", |range: &&ShareRecordRange| {
            let Some(id) = &range.member else { return Cell::new(UNKNOWN, ColorRole::Dim) };
            let known = group.members.iter().find(|member| member.id == *id);
            Cell::new(
                known.map_or_else(|| id.to_string(), |member| member.label()),
                ColorRole::Client,
            )
        }),
        Column::number("LOCK", |range: &&ShareRecordRange| {
            let left_ms = range.until.map(|until| until.as_millis().saturating_sub(view.at_ms));
            Cell::new(left_ms.map(format_duration).unwrap_or_default(), ColorRole::Text)
                .sorted_as(left_ms.map(i128::from))
        })
        .at_least(6),
    ];
    let columns = columns.into_iter().map(Column::sortable).collect();

    Some(
        List::new(columns, in_flight_ranges(share))
            .titled(Panel::new(format!("Delivered records of {partition}"))),
    )
}

/// The most common state in each cell, and the most deliveries of a record in this state.
fn state_strip_cells(share: &SharePartitionView, width: u16) -> Vec<(ShareRecordState, i16)> {
    let length = u64::try_from(share.end - share.start).unwrap_or(0);
    let cells = length.min(u64::from(width));
    let first_offset_of = |cell: u64| {
        share.start
            + i64::try_from(u128::from(cell) * u128::from(length) / u128::from(cells.max(1)))
                .unwrap_or(0)
    };

    let summarize = |cell: u64| {
        let from = first_offset_of(cell);
        let to = first_offset_of(cell + 1);
        let overlap =
            |range: &ShareRecordRange| (to.min(range.last + 1) - from.max(range.first)).max(0);
        let of_state = |state| {
            share.ranges.iter().filter(move |range| range.state == state && overlap(range) > 0)
        };
        let within = |state: ShareRecordState| of_state(state).map(overlap).sum::<i64>();

        // Among equally common states, the later one is chosen.
        let state = STATES
            .into_iter()
            .max_by_key(|state| within(*state))
            .unwrap_or(ShareRecordState::Available);
        (state, of_state(state).map(|range| range.deliveries).max().unwrap_or(0))
    };
    (0..cells).map(summarize).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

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
        assert_eq!(
            state_strip_cells(&one, 4),
            [(Acquired, 1), (Acknowledged, 1), (Available, 0), (Available, 0)]
        );
        assert_eq!(
            state_strip_cells(&one, 99)[..10],
            [
                [(Acquired, 1); 5].as_slice(),
                &[(Acknowledged, 1); 2],
                &[(Archived, 5)],
                &[(Available, 2); 2]
            ]
            .concat()
        );
        assert_eq!(in_flight_ranges(&one).count(), 3);
        assert!(
            state_strip_cells(&SharePartitionView { start: 20, ranges: Vec::new(), ..one }, 9)
                .is_empty()
        );
    }
}
