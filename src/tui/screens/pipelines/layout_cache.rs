//! Keeps the layout of the graph between frames and keys: most views differ only in their rates.
//!
//! Invariant: the layout follows from a [`PipelineGraphShape`] alone, and is renewed with it.
//!
//! Not here: how the layout is computed (`layout`), and the order of the rows (`list`).

use super::layout::{PipelineGraphLayout, PipelineGraphShape};
use super::list::{PipelineTreeRow, build_rows};
use kafkarium_view::PipelineGraph;
use std::cell::RefCell;
use std::sync::Arc;

/// The places of the items, in both forms of the screen.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ArrangedPipelines {
    /// As a graph.
    pub plan: PipelineGraphLayout,
    /// As a tree.
    pub rows: Vec<PipelineTreeRow>,
}

/// The graph that was arranged last, with its shape.
#[derive(Debug, Clone, Default)]
pub(super) struct PipelineLayoutCache(
    RefCell<Option<(PipelineGraphShape, Arc<ArrangedPipelines>)>>,
);

impl PipelineLayoutCache {
    /// The places of the items of a graph. They are computed only if it has another shape than the
    /// last one.
    pub(super) fn arrange(&self, pipelines: &PipelineGraph) -> Arc<ArrangedPipelines> {
        let shape = PipelineGraphShape::of(pipelines);
        let mut last = self.0.borrow_mut();
        last.take_if(|(arranged, _)| *arranged != shape);

        let (_, arranged) = last.get_or_insert_with(|| {
            let plan = PipelineGraphLayout::new(&shape);
            let rows = build_rows(&plan);
            (shape, Arc::new(ArrangedPipelines { plan, rows }))
        });
        Arc::clone(arranged)
    }
}

#[cfg(test)]
mod tests {
    use super::super::layout::NODES_MAX;
    use super::super::layout::tests::pipelines;
    use super::*;
    use kafkarium_view::Measured;

    fn shop() -> PipelineGraph {
        pipelines(&[("billing", &["orders"], &[]), ("shop", &[], &["clicks", "orders"])])
    }

    /// Asserts that a cache with the layout of `before` returns another one for `after`, the same
    /// as an empty cache.
    fn assert_renewed(before: &PipelineGraph, after: &PipelineGraph, change: &str) {
        let cache = PipelineLayoutCache::default();
        let old = cache.arrange(before);
        let new = cache.arrange(after);
        assert_ne!(new, old, "{change}");
        assert_eq!(new, PipelineLayoutCache::default().arrange(after), "{change}");
    }

    #[test]
    fn the_layout_stays_while_only_numbers_change() {
        let cache = PipelineLayoutCache::default();
        let first = cache.arrange(&shop());

        let mut later = shop();
        later.applications[0].reads[0].waits = Measured::Current(70);
        later.applications[1].writes[0].bytes_per_s = Some(900);
        assert!(Arc::ptr_eq(&first, &cache.arrange(&later)));
    }

    #[test]
    fn the_layout_is_renewed_when_an_item_or_a_line_changes() {
        let check = |what: &str, change: fn(&mut PipelineGraph)| {
            let mut after = shop();
            change(&mut after);
            assert_renewed(&shop(), &after, what);
        };

        check("an application ends", |graph| graph.applications.truncate(1));
        check("another application", |graph| graph.applications[0].name = Arc::from("mail"));
        check("a line ends", |graph| graph.applications[1].writes.truncate(1));
        check("another topic", |graph| graph.applications[0].reads[0].topic = Arc::from("clicks"));
        check("a topic of its own", |graph| graph.applications[1].writes[0].own = true);
        check("another direction", |graph| {
            let billing = &mut graph.applications[0];
            std::mem::swap(&mut billing.reads, &mut billing.writes);
        });
    }

    #[test]
    fn the_layout_of_a_large_graph_is_renewed_when_an_omitted_application_lags_or_ends() {
        let names = Vec::from_iter((0..2 * NODES_MAX).map(|number| format!("app-{number:03}")));
        let readers = names.iter().map(|name| (name.as_str(), &["orders"][..], &[][..]));
        let before = pipelines(&Vec::from_iter(readers));

        let mut lagging = before.clone();
        lagging.applications[NODES_MAX].reads[0].waits = Measured::Current(70);
        assert_renewed(&before, &lagging, "it gets a place");

        let mut fewer = before.clone();
        fewer.applications.pop();
        assert_renewed(&before, &fewer, "fewer are left out");
    }
}
