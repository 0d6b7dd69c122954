//! The headline of the Pipelines screen while there is no finding.

use crate::headline::sentence::{StatusHeadline, new_headline, strong_span};
use crate::numbers::{format_count, pluralize};
use kafkarium_view::{ClusterView, PipelineGraph, Rate};

pub(super) fn pipelines_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let pipelines = view.pipelines_for_findings()?;
    // The trend of an attached cluster's groups is known only after several responses.
    let mut inputs = pipelines.applications.iter().flat_map(|application| &application.reads);
    if inputs.all(|edge| edge.records_per_s.is_some()) { healthy_headline(pipelines) } else { None }
}

fn healthy_headline(pipelines: &PipelineGraph) -> Option<StatusHeadline> {
    if pipelines.applications.is_empty() {
        return None;
    }
    let applications = pluralize(pipelines.applications.len() as u64, "application");
    let topics = pluralize(pipelines.topics.len() as u64, "topic");
    let rate: Rate = pipelines.topics.iter().map(|topic| topic.records_per_s).sum();
    let sentence = vec![strong_span(format!(
        "{applications}, {topics}, {} records/s.",
        rate.format(format_count)
    ))];
    Some(new_headline("HEALTHY", [sentence.clone(), sentence.clone(), sentence]))
}
