//! Headlines of the Pipelines screen: the bottleneck, if there is one.
//!
//! Not here: problems of the cluster, which come first.

use crate::headline::sentence::{
    HeadlineSeverity, StatusHeadline, new_headline, plain_span, strong_span, waiting_span,
};
use crate::numbers::{format_count, format_duration, pluralize};
use kafkarium_view::{ClusterView, ExplanationSubject, PipelineBottleneck, PipelineGraph};
use std::sync::Arc;

/// The headline of the screen if the cluster has no problem.
pub(super) fn pipelines_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let pipelines = view.pipelines.as_deref()?;
    match &pipelines.bottleneck {
        Some(bottleneck) => Some(bottleneck_headline(bottleneck)),
        // The trend of an attached cluster's groups is known only after several responses.
        None if pipelines.applications.iter().flat_map(|one| &one.reads).any(|edge| edge.records_per_s.is_none()) => {
            None
        }
        None => throttled_headline(pipelines).or_else(|| healthy_headline(pipelines)),
    }
}

fn bottleneck_headline(bottleneck: &PipelineBottleneck) -> StatusHeadline {
    let PipelineBottleneck { application, topic, waits: behind, behind_ms, takes_per_s, offered_per_s } = bottleneck;
    let takes = format_count(*takes_per_s);
    let offered = format_count(*offered_per_s);
    let behind = format_count(*behind);
    new_headline(
        "SLOW",
        HeadlineSeverity::Notice,
        [
            vec![waiting_span(format!("{application} is the bottleneck: {behind} wait."))],
            vec![
                strong_span(format!("{application} is the bottleneck. ")),
                plain_span(format!("It takes {takes} records/s of {offered}; ")),
                waiting_span(format!("{behind} wait.")),
            ],
            vec![
                strong_span(format!("{application} is the bottleneck. ")),
                plain_span(format!("It takes {takes} records/s of {offered} from {topic}; ")),
                waiting_span(format!("{behind} wait")),
                plain_span(format!(", the oldest for {}.", format_duration(*behind_ms))),
            ],
        ],
    )
    .with_explanation_subject(ExplanationSubject::Application(Arc::clone(application)))
}

/// The application with the longest throttle time, because it exceeds a quota.
fn throttled_headline(pipelines: &PipelineGraph) -> Option<StatusHeadline> {
    let slowed = pipelines.applications.iter().filter(|one| one.throttle_ms > 0);
    let others = slowed.clone().count().saturating_sub(1);
    let worst = slowed.max_by_key(|one| one.throttle_ms)?;
    let name = &worst.name;
    let wait = format_duration(worst.throttle_ms);
    let others = if others > 0 { format!(" {} more.", format_count(others as u64)) } else { String::new() };
    let text = new_headline(
        "QUOTA",
        HeadlineSeverity::Notice,
        [
            vec![waiting_span(format!("A quota slows {name}: it waits {wait}."))],
            vec![
                strong_span(format!("A quota slows {name}. ")),
                waiting_span(format!("It waits up to {wait} after a request.{others}")),
            ],
            vec![
                strong_span(format!("A quota slows {name}. ")),
                plain_span("It has used more than it may. "),
                waiting_span(format!("Brokers make it wait up to {wait} after a request.{others}")),
            ],
        ],
    );
    Some(text.with_explanation_subject(ExplanationSubject::Application(Arc::clone(name))))
}

fn healthy_headline(pipelines: &PipelineGraph) -> Option<StatusHeadline> {
    if pipelines.applications.is_empty() {
        return None;
    }
    let applications = pluralize(pipelines.applications.len() as u64, "application");
    let topics = pluralize(pipelines.topics.len() as u64, "topic");
    let rate: u64 = pipelines.topics.iter().map(|topic| topic.records_per_s).sum();
    let short = || strong_span(format!("{applications}, {topics}, {} records/s.", format_count(rate)));
    Some(new_headline(
        "HEALTHY",
        HeadlineSeverity::Good,
        [
            vec![short()],
            vec![short(), plain_span(" Every application keeps up.")],
            vec![
                strong_span(format!("{applications} and {topics} pass {} records/s on. ", format_count(rate))),
                plain_span("Every application reads as fast as it is offered records."),
            ],
        ],
    ))
}
