//! The positions of the dots on a link, at the time of a view or shortly before it.
//!
//! Invariant: a dot is a captured message, or many of them on one link. While time passes, a
//! message that is too fast for the eye is shown for [`DOT_MS`]; in a pause and in the past every
//! dot is where its message is.

use super::SceneSymbol;
use crate::pen::Pen;
use kafkarium_view::{NetworkMessageRow, NetworkMessageState, RecordTrafficKind};
use ratatui::layout::Position;

/// The least real time that a dot takes for its link, in milliseconds.
pub(super) const DOT_MS: u64 = 350;
/// More messages of a kind on a link are drawn as a flow.
const DOTS_MAX: usize = 3;
/// The cells from one dot of a flow of records to the next. A flow moves that far in [`DOT_MS`].
const FLOW_SPACING: usize = 5;
/// The progress of a dot that does not move, in thousandths.
const HALFWAY: u64 = 500;

/// What decides the position of a message's dot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DotMessage {
    sent_us: u64,
    state: NetworkMessageState,
}

impl DotMessage {
    pub(super) fn of(message: &NetworkMessageRow) -> DotMessage {
        DotMessage { sent_us: message.sent_us, state: message.state }
    }

    /// How far it has come on its link, in thousandths; `None` if it is not on it.
    fn progress_permille(self, now_us: u64, least_us: u64) -> Option<u64> {
        let elapsed_us = now_us.checked_sub(self.sent_us)?;
        let arrival_us = match self.state {
            NetworkMessageState::InFlight(Some(at_us)) | NetworkMessageState::Delivered(at_us) => {
                at_us
            }
            NetworkMessageState::InFlight(None) | NetworkMessageState::Held => {
                return Some(HALFWAY);
            }
            NetworkMessageState::Dropped(..) => return None,
        };

        let travel_us = arrival_us.saturating_sub(self.sent_us).max(least_us);
        let progress = (elapsed_us * 1_000).checked_div(travel_us).unwrap_or(1_000);
        (progress < 1_000 || self.state.is_in_flight()).then_some(progress.min(999))
    }
}

/// The messages of one kind on one link. Records travel along it. Fetches and acknowledgements
/// travel against it, one at a time. Times are microseconds of the host's time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LinkDots {
    pub(super) kind: RecordTrafficKind,
    /// The cells of the link, without its arrow.
    pub(super) cells: Vec<Position>,
    pub(super) messages: Vec<DotMessage>,
    /// The time of the view.
    pub(super) view_us: u64,
    /// The least time that a dot takes for the link.
    pub(super) least_us: u64,
    /// The user has asked for reduced motion.
    pub(super) is_still: bool,
}

impl LinkDots {
    /// The progress of each message that is on the link at a time.
    fn progress_at(&self, at_us: u64) -> impl Iterator<Item = u64> {
        self.messages.iter().filter_map(move |one| one.progress_permille(at_us, self.least_us))
    }

    /// Whether a dot is on the link at a time, or enters it between then and the view.
    pub(crate) fn has_dots_from(&self, at_us: u64) -> bool {
        self.progress_at(at_us).chain(self.progress_at(self.view_us)).next().is_some()
    }

    /// The cells that have a dot at a time.
    pub(super) fn positions_at(&self, at_us: u64) -> Vec<Position> {
        let is_along = self.kind == RecordTrafficKind::Records;
        let length = self.cells.len();

        let steps: Vec<usize> = if self.progress_at(self.view_us).count() > DOTS_MAX {
            // A flow: dots at equal distances, which the clock moves.
            let spacing = if is_along { FLOW_SPACING } else { length };
            let cells_moved = match (at_us * FLOW_SPACING as u64).checked_div(self.least_us) {
                Some(cells) if !self.is_still => cells,
                _ => 1,
            };
            let phase = cells_moved % spacing as u64;
            (phase as usize..length).step_by(spacing).collect()
        } else {
            self.progress_at(at_us)
                .map(|done| if self.is_still { HALFWAY } else { done })
                .map(|done| done as usize * length / 1_000)
                .take(if is_along { DOTS_MAX } else { 1 })
                .collect()
        };

        let cell = |step: usize| self.cells[if is_along { step } else { length - 1 - step }];
        steps.into_iter().map(cell).collect()
    }

    /// Paints the dots of a time.
    pub(crate) fn draw(&self, pen: &mut Pen<'_>, at_us: u64) {
        let symbol = SceneSymbol::Message(self.kind);
        for at in self.positions_at(at_us) {
            pen.draw_text(at.x, at.y, 1, symbol.glyph(), pen.theme.fg(symbol.role()));
        }
    }
}
