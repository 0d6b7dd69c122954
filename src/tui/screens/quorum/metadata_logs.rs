//! The metadata logs on one axis of offsets: committed, uncommitted, missing and diverging records,
//! by leader epoch.
//!
//! Invariants: a column is the same offset in every row. The white line is the highest known high
//! watermark. A log has no colour where it has no records.

use crate::glyphs;
use crate::layout::{HeightBreakpoint, ScreenLayout, WidthBreakpoint};
use crate::numbers::{format_offset, pluralize};
use crate::pen::{Pen, styled, width};
use crate::theme::{ColorRole, Theme};
use kafkarium_view::{ClusterView, QuorumMemberView, QuorumReachability, QuorumState, QuorumView};
use ratatui::layout::Rect;
use ratatui::style::Style;

/// The possible numbers of newest records: the smallest that shows the worst lag.
const SPANS: [i64; 6] = [24, 64, 256, 1_024, 4_096, 16_384];
/// Records are separate if they have this many cells.
const SEPARATED_CELLS: u16 = 3;
/// How wide the brokers' names are.
const NAME_CELLS: u16 = 12;

/// The height and number of the lanes.
#[derive(Debug, Clone, Copy)]
pub(super) struct MetadataLogChartLayout {
    /// Rows of a voter's lane; an observer's has one.
    pub(super) rows: u16,
    /// Empty rows below each voter's lane.
    pub(super) gap: u16,
    pub(super) lanes: usize,
}

/// The visible offsets, and their position.
#[derive(Debug, Clone, Copy)]
struct MetadataLogAxis {
    x: u16,
    /// Columns for records; one more is for the high watermark.
    cells: u16,
    first: i64,
    count: i64,
    committed: i64,
}

impl MetadataLogAxis {
    /// An axis that ends with the longest log. It reaches back far enough to show where the log of
    /// each running voter or observer ends or diverges.
    fn new(quorum: &QuorumView, x: u16, cells: u16) -> MetadataLogAxis {
        let known =
            || quorum.replicas.iter().filter(|replica| replica.state != QuorumState::Unknown);
        let end = known().map(|replica| replica.log_end).max().unwrap_or(0);
        let alive = known().filter(|replica| {
            matches!(replica.reach, QuorumReachability::Majority | QuorumReachability::Minority)
        });
        let shared = |replica: &QuorumMemberView| {
            replica.cut_at.unwrap_or(replica.log_end).min(replica.log_end)
        };
        let worst = alive.map(|replica| end - shared(replica)).max().unwrap_or(0);
        let span =
            SPANS.into_iter().find(|span| worst * 4 <= span * 3).unwrap_or(SPANS[SPANS.len() - 1]);
        let count = span.min(end).max(1);

        // Separate records all have the same width.
        let wide = i64::from(cells.max(1));
        let cells = if wide / count >= i64::from(SEPARATED_CELLS) {
            u16::try_from(wide / count * count).unwrap_or(cells)
        } else {
            cells.max(1)
        };
        MetadataLogAxis { x, cells, first: end - count, count, committed: quorum.committed }
    }

    /// The offset in a column.
    fn offset_at(&self, index: u16) -> i64 {
        self.first + i64::from(index) * self.count / i64::from(self.cells)
    }

    /// The first column of a record.
    fn column_of(&self, offset: i64) -> u16 {
        let index = (offset - self.first).clamp(0, self.count) * i64::from(self.cells) / self.count;
        self.x + u16::try_from(index).unwrap_or(self.cells) + u16::from(offset >= self.committed)
    }

    /// The column of the high watermark.
    fn watermark_column(&self) -> u16 {
        let index =
            (self.committed - self.first).clamp(0, self.count) * i64::from(self.cells) / self.count;
        self.x + u16::try_from(index).unwrap_or(self.cells)
    }

    fn cells_per_record(&self) -> u16 {
        self.cells / u16::try_from(self.count).unwrap_or(u16::MAX)
    }
}

/// The content of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MetadataLogCell {
    /// A record that a majority has.
    Committed(i32),
    /// A record that is not committed.
    Uncommitted(i32),
    /// A record that the leader does not have.
    Divergent,
    /// No record yet.
    Missing,
    /// No record any more: it is in a snapshot.
    InSnapshot,
    /// A record of an unknown epoch.
    UnknownEpoch,
}

fn classify_offset(replica: &QuorumMemberView, offset: i64, committed: i64) -> MetadataLogCell {
    if offset < replica.log_start {
        MetadataLogCell::InSnapshot
    } else if offset >= replica.log_end {
        MetadataLogCell::Missing
    } else if replica.cut_at.is_some_and(|at| offset >= at) {
        MetadataLogCell::Divergent
    } else {
        match replica.epoch_at(offset) {
            None => MetadataLogCell::UnknownEpoch,
            Some(epoch) if offset < committed => MetadataLogCell::Committed(epoch),
            Some(epoch) => MetadataLogCell::Uncommitted(epoch),
        }
    }
}

/// Draws the logs below a rule.
pub(super) fn draw_metadata_logs(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    quorum: &QuorumView,
    area: Rect,
    shape: MetadataLogChartLayout,
    frame: ScreenLayout,
) {
    let theme = pen.theme;
    let note_cells = match frame.width {
        WidthBreakpoint::Narrow => 15,
        WidthBreakpoint::Medium => 18,
        WidthBreakpoint::Full | WidthBreakpoint::Wide => 22,
    };
    let bordered = frame.height > HeightBreakpoint::Short;
    let x = area.x + NAME_CELLS;
    let cells = area.width.saturating_sub(NAME_CELLS + note_cells + 2).max(8);
    let axis = MetadataLogAxis::new(quorum, x, cells);

    let newest =
        format!("newest {}, coloured by epoch", pluralize(axis.count.unsigned_abs(), "record"));
    let details = [styled(newest, theme.fg(ColorRole::Dim))];
    pen.draw_heading(area, area.y, "Metadata log", &details);
    let mut y = area.y + 1;
    if bordered || area.height as usize > shape.lanes + 1 {
        draw_offset_ruler(pen, axis, y);
        y += 1;
    }

    let top = y;
    for replica in quorum.replicas.iter().take(shape.lanes) {
        let (rows, gap) = if replica.is_voter { (shape.rows, shape.gap) } else { (1, 0) };
        draw_replica_log(
            pen,
            view,
            quorum,
            replica,
            axis,
            Rect { y, height: rows, ..area },
            note_cells,
        );
        y += rows + gap;
    }

    for row in top..y {
        pen.draw_text(axis.watermark_column(), row, 1, glyphs::BAR, theme.bold(ColorRole::Text));
    }
    if bordered {
        draw_committed_label(pen, quorum, axis, Rect { y, height: 1, ..area }, shape);
    }
}

/// `committed up to 4,415`, and the observers without a lane.
fn draw_committed_label(
    pen: &mut Pen<'_>,
    quorum: &QuorumView,
    axis: MetadataLogAxis,
    area: Rect,
    shape: MetadataLogChartLayout,
) {
    let theme = pen.theme;
    let text = format!("committed up to {}", format_offset(quorum.committed));
    let x = (axis.watermark_column() + 2).min(area.right().saturating_sub(width(&text)));
    pen.draw_text(axis.watermark_column(), area.y, 1, glyphs::BAR, theme.bold(ColorRole::Text));
    // At the end of the axis there is more room at the left of the line.
    let x = if x <= axis.watermark_column() {
        axis.watermark_column().saturating_sub(width(&text) + 1)
    } else {
        x
    };
    pen.draw_text(x, area.y, area.right().saturating_sub(x), &text, theme.bold(ColorRole::Text));

    let hidden: Vec<&QuorumMemberView> = quorum.replicas.iter().skip(shape.lanes).collect();
    if !hidden.is_empty() {
        let behind = hidden.iter().filter_map(|replica| replica.behind).max().unwrap_or(0);
        let observers = pluralize(hidden.len() as u64, "observer");
        let text =
            format!("and {observers}, with a lag of at most {}", pluralize(behind, "record"));
        pen.draw_text(
            area.x,
            area.y,
            x.saturating_sub(area.x + 2),
            &text,
            theme.fg(ColorRole::Dim),
        );
    }
}

/// Offsets at round distances.
fn draw_offset_ruler(pen: &mut Pen<'_>, axis: MetadataLogAxis, y: u16) {
    const STEPS: [i64; 12] = [1, 2, 4, 5, 10, 20, 25, 50, 100, 250, 1_000, 5_000];
    let fits = |step: &i64| step * i64::from(axis.cells) / axis.count >= 10;
    let step = STEPS.into_iter().find(fits).unwrap_or(5_000);
    let style = pen.theme.fg(ColorRole::Dim);

    let mut at = (axis.first + step - 1) / step * step;
    while at < axis.first + axis.count {
        let x = axis.column_of(at);
        let cells = (axis.x + axis.cells + 1).saturating_sub(x);
        let text = format_offset(at);
        if width(&text) <= cells {
            pen.draw_text(x, y, cells, &text, style);
        }
        at += step;
    }
}

/// The colour of an epoch for a symbol.
fn epoch_style(theme: &Theme, epoch: i32) -> Style {
    match theme.quorum_epoch_style(epoch).bg {
        Some(colour) => Style::new().fg(colour),
        None => theme.fg(ColorRole::Text),
    }
}

fn draw_replica_log(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    quorum: &QuorumView,
    replica: &QuorumMemberView,
    axis: MetadataLogAxis,
    lane: Rect,
    note_cells: u16,
) {
    let theme = pen.theme;
    let (glyph, role, _) = replica_glyph(replica);
    let name_role = if replica.is_voter { role } else { ColorRole::Dim };
    // The role of a dedicated controller does not fit, and neither does a long id beside a role.
    let name = format!("{glyph} {}", view.node_name(replica.broker));
    let name = if width(&name) < NAME_CELLS { name } else { format!("{glyph} {}", replica.broker) };
    pen.draw_text(lane.x, lane.y, NAME_CELLS - 1, &name, theme.bold(name_role));
    if replica.state != QuorumState::Unknown {
        draw_records(pen, replica, axis, lane);
    }

    let notes = replica_notes(replica, quorum, role);
    let x = lane.right().saturating_sub(note_cells);
    let rows = usize::from(lane.height);
    for (y, (text, role)) in (lane.y..).zip(notes.into_iter().take(rows)) {
        pen.draw_text(x, y, note_cells, &text, theme.fg(role));
    }
}

/// Draws the log of one replica, column by column. Without background colours, the brightness
/// distinguishes neighbouring epochs.
fn draw_records(pen: &mut Pen<'_>, replica: &QuorumMemberView, axis: MetadataLogAxis, lane: Rect) {
    let theme = pen.theme;
    let separates = axis.cells_per_record() >= SEPARATED_CELLS;
    for index in 0..axis.cells {
        let at = axis.offset_at(index);
        let cell = classify_offset(replica, at, axis.committed);
        let x = axis.x + index + u16::from(at >= axis.committed);
        let begins = index > 0 && axis.offset_at(index - 1) != at;

        let (symbol, style) = match cell {
            MetadataLogCell::Committed(epoch) => match theme.quorum_epoch_style(epoch).bg {
                Some(_) if begins && separates => ("▏", theme.quorum_epoch_style(epoch)),
                Some(_) => (" ", theme.quorum_epoch_style(epoch)),
                None if begins && separates => ("▏", theme.fg(ColorRole::Text)),
                None if epoch % 2 == 0 => (glyphs::COMMITTED, theme.fg(ColorRole::Faint)),
                None => (glyphs::COMMITTED, theme.fg(ColorRole::Text)),
            },
            MetadataLogCell::Uncommitted(epoch) => (glyphs::ABOVE_HW, epoch_style(theme, epoch)),
            MetadataLogCell::Divergent => (glyphs::CUT, theme.fg(ColorRole::Dead)),
            MetadataLogCell::Missing => (glyphs::MISSING, theme.fg(ColorRole::Faint)),
            MetadataLogCell::InSnapshot => (" ", theme.fg(ColorRole::Faint)),
            MetadataLogCell::UnknownEpoch => (glyphs::COMMITTED, theme.fg(ColorRole::Faint)),
        };

        // Uncommitted and missing records are at the bottom of a tall lane.
        let is_low = matches!(cell, MetadataLogCell::Uncommitted(_) | MetadataLogCell::Missing);
        for row in lane.rows().skip(if is_low { usize::from(lane.height) - 1 } else { 0 }) {
            pen.draw_text(x, row.y, 1, symbol, style);
        }
    }

    draw_epoch_labels(pen, replica, axis, lane);
}

/// The epoch at its first records, and the part that is only in a snapshot.
fn draw_epoch_labels(
    pen: &mut Pen<'_>,
    replica: &QuorumMemberView,
    axis: MetadataLogAxis,
    lane: Rect,
) {
    let theme = pen.theme;
    let end = axis.first + axis.count;
    for (index, (epoch, first)) in replica.epochs.iter().enumerate() {
        let from = (*first).max(axis.first).max(replica.log_start);
        let next = replica.epochs.get(index + 1).map_or(replica.log_end, |(_, next)| *next);
        let until = next.min(end).min(axis.committed).min(replica.cut_at.unwrap_or(i64::MAX));
        if from >= until {
            continue;
        }

        let cells = (axis.column_of(until - 1) + axis.cells_per_record().max(1))
            .saturating_sub(axis.column_of(from) + 1);
        let long = format!("epoch {epoch}");
        let short = format!("e{epoch}");
        let text = if width(&long) < cells { long } else { short };
        if width(&text) < cells {
            let style = match theme.quorum_epoch_style(*epoch).bg {
                Some(_) => theme.quorum_epoch_style(*epoch),
                None => theme.bold(ColorRole::Text),
            };
            pen.draw_text(axis.column_of(from) + 1, lane.y, cells, &text, style);
        }
    }

    if replica.log_end <= axis.first {
        let text = format!(" its log ends at {} ", format_offset(replica.log_end));
        pen.draw_text(axis.x, lane.y, axis.cells, &text, theme.fg(ColorRole::Dim));
    } else if replica.log_start > axis.first {
        let cells = axis.column_of(replica.log_start.min(end)).saturating_sub(axis.x);
        let text = "in a snapshot";
        if width(text) < cells {
            pen.draw_text(axis.x, lane.y, cells, text, theme.fg(ColorRole::Dim));
        }
    }
}

/// The notes on a log, the most important first.
fn replica_notes(
    replica: &QuorumMemberView,
    quorum: &QuorumView,
    role: ColorRole,
) -> Vec<(String, ColorRole)> {
    let mut notes = Vec::new();
    match replica.reach {
        QuorumReachability::Down => notes.push(("down".to_owned(), ColorRole::Dead)),
        QuorumReachability::Suspended => notes.push(("suspended".to_owned(), ColorRole::Lag)),
        QuorumReachability::Unknown => return vec![("unknown".to_owned(), ColorRole::Dim)],
        QuorumReachability::Majority | QuorumReachability::Minority => {}
    }

    if let Some(at) = replica.cut_at.filter(|at| *at < replica.log_end) {
        let records = u64::try_from(replica.log_end - at).unwrap_or(0);
        notes.push((format!("{records} to cut"), ColorRole::Dead));
    }
    let open = replica.uncommitted_record_count(quorum.committed);
    if open > 0 && replica.cut_at.is_none() {
        notes.push((
            format!("{open} not committed"),
            if role == ColorRole::Sync { ColorRole::Dim } else { role },
        ));
    }

    match replica.behind {
        Some(0) if replica.state == QuorumState::Leader => {
            notes.push(("leads".to_owned(), ColorRole::Dim))
        }
        Some(0) => notes.push(("lag 0".to_owned(), ColorRole::Dim)),
        Some(behind) => notes.push((format!("lag {behind}"), ColorRole::Lag)),
        None => {}
    }
    if let Some(end) = replica.snapshot_end {
        notes.push((format!("snapshot {}", format_offset(end)), ColorRole::Dim));
    }
    notes
}

/// The symbol, role and word of a broker.
pub(super) fn replica_glyph(replica: &QuorumMemberView) -> (&'static str, ColorRole, &'static str) {
    match (replica.reach, replica.state) {
        (QuorumReachability::Down, _) => (glyphs::DEAD, ColorRole::Dead, "down"),
        (QuorumReachability::Suspended, _) => (glyphs::HALTED, ColorRole::Lag, "suspended"),
        (QuorumReachability::Unknown, _) => ("?", ColorRole::Dim, "unknown"),
        (_, QuorumState::Unknown) => (glyphs::STARTING, ColorRole::Lag, "starting"),
        (QuorumReachability::Minority, QuorumState::Leader) => {
            (glyphs::CONTROLLER, ColorRole::Dead, "cut off")
        }
        (QuorumReachability::Minority, _) if !replica.cut_from.is_empty() => {
            (glyphs::DEAD, ColorRole::Dead, "cut off")
        }
        (_, QuorumState::Leader) => (glyphs::CONTROLLER, ColorRole::Lead, "controller"),
        (_, QuorumState::Candidate) => (glyphs::VOTER, ColorRole::Lead, "candidate"),
        (_, QuorumState::Prospective) => (glyphs::VOTER, ColorRole::Lead, "prospective"),
        (_, QuorumState::Follower) => (glyphs::ALIVE, ColorRole::Sync, "follows"),
        (_, QuorumState::Observer) => (glyphs::ALIVE, ColorRole::Sync, "observes"),
        (_, QuorumState::Unattached) => (glyphs::OUT_OF_SYNC, ColorRole::Lag, "knows no leader"),
        (_, QuorumState::Resigned) => (glyphs::OUT_OF_SYNC, ColorRole::Lag, "has resigned"),
    }
}
