//! The state of the Partition screen. The Cluster screen has the selected partition and broker.

use crate::list::ListCursor;

/// How long each step of a replayed truncation is shown, in milliseconds of real time.
const REPLAY_STEP_MS: u64 = 1_500;

/// The state of the Partition screen: the visible range of offsets, its scale, and the replay of a
/// truncation.
#[derive(Debug, Clone, Default)]
pub struct PartitionScreen {
    /// The first visible offset.
    pub from: i64,
    /// Offsets per cell.
    pub per_cell: u64,
    /// Cells per offset, if a short log is completely visible.
    pub cells_per_offset: u16,
    /// Cells of the axis.
    pub cells: u16,
    /// The first offset that the user chose; `None` while the axis follows the end.
    pub pinned: Option<i64>,
    /// The scale that the user chose; `None` while it is automatic.
    pub zoom: Option<u64>,
    /// Each record has several cells, so that the user can distinguish them.
    pub shows_single_records: bool,
    /// The last index of the selected replica.
    pub replica_index: usize,
    /// The first table, if there is no room for all.
    pub pane: u8,
    /// The order of the table of producers.
    pub producers: ListCursor,
    /// The start of the replay of the last truncation, in real time.
    pub replay_since_ms: Option<u64>,
}

impl PartitionScreen {
    /// The present step of the replayed truncation, from 1 to 4.
    pub fn current_replay_step(&self, now_ms: u64) -> Option<u8> {
        let step = now_ms.saturating_sub(self.replay_since_ms?) / REPLAY_STEP_MS + 1;
        u8::try_from(step).ok().filter(|step| *step <= 4)
    }
}
