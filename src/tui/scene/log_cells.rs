//! The records that a scene draws, for the simulator's rule (`cluster/sim/assessment`).

use super::{Scene, SceneLogRange, SceneOptions, SceneShape, SceneSymbol};
use kafkarium_view::{ClusterView, PartitionName, SceneLogCell, SceneRecordState};
use ratatui::layout::Rect;

/// Lays out the scene of a partition within so many columns and rows, and returns the cells that
/// stand for records.
pub fn scene_log_cells(
    view: &ClusterView,
    partition: &PartitionName,
    columns: u16,
    rows: u16,
) -> Vec<SceneLogCell> {
    let partition = partition.clone();
    let options =
        SceneOptions { partition, layers: Vec::new(), selected_broker: None, reduced_motion: true };
    let scene = Scene::new(view, &options, Rect::new(0, 0, columns, rows));
    scene.shapes.into_iter().filter_map(to_log_cell).collect()
}

fn to_log_cell(shape: SceneShape) -> Option<SceneLogCell> {
    let SceneShape::Symbol {
        symbol, log: Some(SceneLogRange { broker, partition, offsets }), ..
    } = shape
    else {
        return None;
    };
    let state = match symbol {
        SceneSymbol::Committed => SceneRecordState::Committed,
        SceneSymbol::Uncommitted => SceneRecordState::Uncommitted,
        SceneSymbol::Diverged => SceneRecordState::Diverged,
        SceneSymbol::Missing => SceneRecordState::Missing,
        SceneSymbol::Cross => SceneRecordState::Truncated,
        _ => return None,
    };
    Some(SceneLogCell { broker, partition, offsets, state })
}
