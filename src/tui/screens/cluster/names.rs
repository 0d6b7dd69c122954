//! The names in the table of the Cluster screen.
//!
//! ```text
//!  TOPIC  (… is acme.)         BY NAME ↓ … is acme.
//!  ▾ …audit.events.v1             …audit.events.v1-0
//!      -0                         …audit.events.v1-1
//! ```
//! Invariant: the width of the column and what `…` stands for follow from the topics, and not from
//! their order, the position of the window, or which of them are expanded.

use crate::list::{FittedNames, prefix_to_fold};
use crate::model::Model;
use crate::pen::width;
use kafkarium_view::{ClusterView, LISTED_TOPICS_MAX, PartitionRow};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The name of the row that all internal topics share.
const INTERNAL: &str = "internal";

/// The cells of `-7` or `-12` after the name of a topic.
fn suffix_cells(partition: u32) -> u16 {
    2 + partition.checked_ilog10().unwrap_or(0) as u16
}

/// The topics that the table can show, each with the width of its longest partition's name. The
/// internal ones count only while their partitions have rows.
fn topic_widths<'a>(model: &Model, view: &'a ClusterView) -> BTreeMap<&'a str, u16> {
    let is_filtered = !model.cluster.list.filter.is_empty();
    let listed = if is_filtered { &[][..] } else { &view.rows.topics[..] };
    let listed = listed.iter().map(|(topic, count)| (&**topic, count.saturating_sub(1)));
    let in_window = view.rows.rows.iter().filter_map(|row| {
        let partition = match u32::try_from(row.name.partition) {
            Ok(partition) => partition,
            Err(_) if row.name.is_internal() => return None,
            Err(_) => row.folded.partitions.saturating_sub(1),
        };
        Some((&*row.name.topic, partition))
    });

    let mut widths = BTreeMap::new();
    for (topic, partition) in listed.chain(in_window) {
        let widest = widths.entry(topic).or_default();
        *widest = (width(topic) + suffix_cells(partition)).max(*widest);
    }
    widths
}

/// Measures the names for the layout. The column never gets narrower while the user scrolls through
/// more topics than a view lists.
pub(super) fn measure(model: &mut Model, view: &ClusterView) {
    let rows = &view.rows;
    let lists_all_topics =
        model.cluster.list.filter.is_empty() && (1..LISTED_TOPICS_MAX).contains(&rows.topics.len());
    let widths = topic_widths(model, view).into_values();
    model.cluster.list.measure_names(widths, lists_all_topics || rows.rows.len() == rows.total);
}

/// The whole name of a topic or partition in the table.
pub(super) fn whole_name(row: &PartitionRow) -> String {
    match &row.summary {
        Some(_) if row.name.is_internal() => INTERNAL.to_owned(),
        Some(_) => row.name.topic.to_string(),
        None => row.name.to_string(),
    }
}

/// The names of the visible `rows` in a column of `cells`.
pub(super) fn fit<'a>(
    model: &Model,
    view: &'a ClusterView,
    rows: &[&'a PartitionRow],
    cells: u16,
) -> FittedNames<'a> {
    let widths = topic_widths(model, view);
    let all = Vec::from_iter(widths.keys().copied());
    let prefix = prefix_to_fold(&all, model.cluster.list.name_widths.widest, cells);

    // The topics that are most similar to one are its neighbours by name, visible or not.
    let mut compared = BTreeSet::new();
    for row in rows {
        if let Ok(index) = all.binary_search(&&*row.name.topic) {
            compared.extend(all.iter().take(index + 2).skip(index.saturating_sub(1)).copied());
        }
    }
    let compared = Vec::from_iter(compared);

    // The name of a topic is followed by the number of a partition, or by the mark of a problem.
    let partitions = rows.iter().filter_map(|row| u32::try_from(row.name.partition).ok());
    let suffix = suffix_cells(partitions.max().unwrap_or(0));
    let [alone, before_number] = [1, suffix].map(|after| {
        FittedNames::with_prefix(prefix, &compared, cells.saturating_sub(after)).texts
    });

    let mut heading_topic = None;
    let mut texts = Vec::new();
    for row in rows {
        let topic = &*row.name.topic;
        let text = match compared.binary_search(&topic) {
            _ if row.summary.is_some() && row.name.is_internal() => INTERNAL.to_owned(),
            Err(_) => whole_name(row),
            Ok(index) if row.summary.is_some() => {
                heading_topic = Some(topic);
                alone[index].to_string()
            }
            Ok(index) => {
                let is_whole = alone[index] == topic && widths[topic] <= cells;
                let start = match heading_topic {
                    _ if is_whole => topic,
                    Some(heading) if heading == topic => "",
                    _ => &before_number[index],
                };
                format!("{start}-{}", row.name.partition)
            }
        };
        texts.push(Cow::Owned(text));
    }
    FittedNames { prefix, texts }
}
