//! The end of a replica's log as a bar: `◆ ▆▆▆▆▆▆▆▆▂▂··   412`
//!
//! Invariants: all bars of a row have the same scale, the newest [`lag_scale`] records of the longest log. Committed,
//! uncommitted, missing and diverging records differ in height, not only in colour. A replica that is out of sync has
//! at least one missing cell.
//!
//! Not here: offsets, which the Partition screen shows.

use super::mark;
use crate::layout::LogBarLayout;
use crate::pen::Pen;
use crate::theme::ColorRole;
use crate::{glyphs, numbers};
use kafkarium_observer::view::{PartitionRow, PartitionSeverity, ReplicaSyncStatus, ReplicaView};
use ratatui::style::{Modifier, Style};

/// The records in a bar of this row: 64, 256, 1,024 … so that the worst lag fits.
pub fn lag_scale(row: &PartitionRow) -> u64 {
    let behind = row.replicas.iter().map(|replica| replica.behind).max().unwrap_or(0);
    let waiting = match (row.log_end(), row.high_watermark) {
        (Some(end), Some(high_watermark)) => end.saturating_sub(high_watermark).max(0) as u64,
        _ => 0,
    };
    let worst = behind.max(waiting);
    let mut records = 64_u64;
    while records < worst && records < 1 << 40 {
        records *= 4;
    }
    records
}

/// The records in the bars of this row: a log that is shorter than the scale fills its bar.
fn records_per_bar(row: &PartitionRow) -> u64 {
    let length = row.log_end().map_or(0, |end| end.saturating_sub(row.log_start).max(0) as u64);
    lag_scale(row).min(length.max(64))
}

/// How a bar is divided, in cells from the left.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LogBarSegments {
    /// Below the high watermark.
    pub committed: u16,
    /// Above the high watermark: not committed.
    pub uncommitted: u16,
    /// Diverging: will be truncated.
    pub divergent: u16,
    /// The leader has it, this replica does not.
    pub missing: u16,
}

/// Divides `cells` cells for one replica of a row whose bars show `scale` records.
pub fn compute_segments(row: &PartitionRow, replica: &ReplicaView, scale: u64, cells: u16) -> LogBarSegments {
    let (Some(row_end), Some(end)) = (row.log_end(), replica.log_end) else { return LogBarSegments::default() };
    let in_cells = |records: u64, at_least_one: bool| -> u16 {
        let share = (u128::from(records) * u128::from(cells) + u128::from(scale) / 2) / u128::from(scale);
        let least = u16::from(at_least_one && records > 0);
        u16::try_from(share).unwrap_or(cells).clamp(least, cells.max(least))
    };
    let length = row_end.saturating_sub(row.log_start).max(0) as u64;
    let filled = in_cells(length.min(scale), true).min(cells);
    let out_of_sync = replica.role != ReplicaSyncStatus::InSync && replica.role != ReplicaSyncStatus::Leader;
    let missing = in_cells(replica.behind, out_of_sync).min(filled);
    let divergent = in_cells(replica.to_truncate, true).min(cells - filled.min(cells) + missing);
    let own = filled - missing;
    let above_records = row.high_watermark.map_or(0, |hw| end.saturating_sub(hw).max(0) as u64);
    let above_records = above_records.saturating_sub(replica.to_truncate);
    let uncommitted = in_cells(above_records, replica.role == ReplicaSyncStatus::Leader).min(own);
    LogBarSegments { committed: own - uncommitted, uncommitted, divergent, missing: missing.saturating_sub(divergent) }
}

/// Draws one replica at (`x`, `y`): symbol, bar, lag. `flash` inverts the symbol (the leader is new).
pub fn draw_replica(
    pen: &mut Pen<'_>,
    x: u16,
    y: u16,
    shape: LogBarLayout,
    row: &PartitionRow,
    replica: &ReplicaView,
    flash: bool,
) {
    let healthy = row.severity == PartitionSeverity::Healthy;
    let mark = mark::replica_indicator(replica.role);
    let blocks_watermark = row.severity == PartitionSeverity::Stalled
        && replica.role == ReplicaSyncStatus::InSync
        && replica.log_end.is_some()
        && replica.log_end <= row.high_watermark;
    let strong = if blocks_watermark { ColorRole::Lag } else { mark.role };
    let role = if healthy { strong.dimmed() } else { strong };
    let mut glyph_style = pen.theme.fg(role);
    if flash {
        glyph_style = glyph_style.add_modifier(Modifier::REVERSED | Modifier::BOLD);
    }
    let at = pen.draw_text(x, y, 1, mark.glyph, glyph_style) + shape.gap;
    draw_bar(pen, at, y, compute_segments(row, replica, records_per_bar(row), shape.bar), role);
    let (text, style) = lag_label(pen, shape, replica, role, healthy, blocks_watermark);
    pen.draw_text_right(at + shape.bar, x + shape.width, y, &text, style);
}

fn draw_bar(pen: &mut Pen<'_>, x: u16, y: u16, cells: LogBarSegments, role: ColorRole) {
    let theme = pen.theme;
    let at = pen.draw_repeated_glyph(x, y, cells.committed, glyphs::COMMITTED, theme.fg(role));
    let at = pen.draw_repeated_glyph(at, y, cells.uncommitted, glyphs::ABOVE_HW, theme.fg(role.dimmed()));
    let at = pen.draw_repeated_glyph(at, y, cells.divergent, glyphs::CUT, theme.fg(ColorRole::Dead));
    pen.draw_repeated_glyph(at, y, cells.missing, glyphs::MISSING, theme.fg(ColorRole::Faint));
}

fn lag_label(
    pen: &Pen<'_>,
    shape: LogBarLayout,
    replica: &ReplicaView,
    role: ColorRole,
    healthy: bool,
    blocks_watermark: bool,
) -> (String, Style) {
    let theme = pen.theme;
    match replica.role {
        ReplicaSyncStatus::Leader if shape.long_labels => ("leader".into(), theme.fg(role)),
        ReplicaSyncStatus::Leader => ("lead".into(), theme.fg(role)),
        ReplicaSyncStatus::LastComplete => ("last".into(), theme.fg(ColorRole::Dead)),
        ReplicaSyncStatus::InSync if replica.log_end.is_none() => (numbers::UNKNOWN.into(), theme.fg(ColorRole::Faint)),
        ReplicaSyncStatus::InSync if !blocks_watermark => {
            let style =
                if healthy || replica.behind == 0 { theme.fg(ColorRole::Faint) } else { theme.fg(ColorRole::Dim) };
            (numbers::format_lag(replica.behind), style)
        }
        _ if replica.log_end.is_none() => (numbers::UNKNOWN.into(), theme.fg(ColorRole::Dim)),
        _ => (numbers::format_lag(replica.behind), theme.bold(ColorRole::Lag)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_observer::view::{BrokerId, CollapsedPartitions, PartitionName};

    fn row(replicas: Vec<ReplicaView>, high_watermark: i64) -> PartitionRow {
        PartitionRow {
            name: PartitionName::new("orders", 0),
            folded: CollapsedPartitions::default(),
            severity: PartitionSeverity::MissingCopy,
            leader: Some(BrokerId(1)),
            leader_epoch: 3,
            leader_since_ms: 0,
            is_under_replicated: true,
            isr: vec![BrokerId(1)],
            elr: vec![],
            min_isr: 1,
            replicas,
            log_start: 0,
            high_watermark: Some(high_watermark),
            records_per_s: None,
            stalled_since_ms: None,
            reason: String::new(),
        }
    }

    fn replica(broker: i32, role: ReplicaSyncStatus, log_end: i64, behind: u64) -> ReplicaView {
        let in_isr = matches!(role, ReplicaSyncStatus::Leader | ReplicaSyncStatus::InSync);
        ReplicaView {
            broker: BrokerId(broker),
            role,
            log_start: 0,
            log_end: Some(log_end),
            behind,
            to_truncate: 0,
            in_isr,
        }
    }

    #[test]
    fn the_worst_lag_fits() {
        let mut row = row(vec![replica(1, ReplicaSyncStatus::Leader, 5_000, 0)], 4_990);
        assert_eq!(lag_scale(&row), 64);
        row.replicas.push(replica(2, ReplicaSyncStatus::Dead, 4_700, 300));
        assert_eq!(lag_scale(&row), 1_024);
    }

    #[test]
    fn a_replica_out_of_sync_and_behind_shows_it() {
        let row = row(
            vec![replica(1, ReplicaSyncStatus::Leader, 5_000, 0), replica(2, ReplicaSyncStatus::OutOfSync, 4_999, 1)],
            4_999,
        );
        let leader = compute_segments(&row, &row.replicas[0], 1_024, 10);
        assert_eq!(leader, LogBarSegments { committed: 9, uncommitted: 1, divergent: 0, missing: 0 });
        assert_eq!(
            compute_segments(&row, &row.replicas[1], 1_024, 10),
            LogBarSegments { committed: 9, uncommitted: 0, divergent: 0, missing: 1 }
        );
    }

    #[test]
    fn a_log_shorter_than_the_scale_fills_the_leaders_bar() {
        let row = row(
            vec![replica(1, ReplicaSyncStatus::Leader, 400, 0), replica(2, ReplicaSyncStatus::Dead, 100, 300)],
            400,
        );
        assert_eq!((lag_scale(&row), records_per_bar(&row)), (1_024, 400));
        assert_eq!(
            compute_segments(&row, &row.replicas[0], records_per_bar(&row), 8),
            LogBarSegments { committed: 8, ..LogBarSegments::default() }
        );
        assert_eq!(
            compute_segments(&row, &row.replicas[1], records_per_bar(&row), 8),
            LogBarSegments { committed: 2, missing: 6, ..LogBarSegments::default() }
        );
    }

    #[test]
    fn an_empty_log_is_an_empty_bar_and_a_short_one_grows_from_the_left() {
        let empty = row(vec![replica(1, ReplicaSyncStatus::Leader, 0, 0)], 0);
        assert_eq!(compute_segments(&empty, &empty.replicas[0], 64, 8), LogBarSegments::default());
        let short = row(vec![replica(1, ReplicaSyncStatus::Leader, 16, 0)], 16);
        assert_eq!(
            compute_segments(&short, &short.replicas[0], 64, 8),
            LogBarSegments { committed: 2, ..LogBarSegments::default() }
        );
    }

    /// With any numbers, a bar stays in its cells.
    #[test]
    fn a_bar_never_overflows() {
        for (end, behind, to_cut, hw) in [(i64::MAX, u64::MAX, 9, 0), (10, 0, u64::MAX, 0), (0, 70, 5, i64::MIN)] {
            let mut bar = replica(2, ReplicaSyncStatus::Truncating, end, behind);
            bar.to_truncate = to_cut;
            let row = row(vec![replica(1, ReplicaSyncStatus::Leader, 100, 0), bar.clone()], hw);
            for cells in 0..20 {
                let parts = compute_segments(&row, &bar, lag_scale(&row), cells);
                assert!(
                    parts.committed + parts.uncommitted + parts.divergent + parts.missing <= cells,
                    "{parts:?} in {cells}"
                );
            }
        }
    }
}
