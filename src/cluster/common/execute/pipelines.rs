//! `pipelines`: a table of the applications that write and read topics, or the details of one.

use super::{CommandError, CommandResult, record_sample};
use kafkarium_base::format::{format_counted_noun, format_duration, format_table};
use kafkarium_command::{Reply, ShowPipelineRecordsArgs};
use kafkarium_view::{PipelineApplication, PipelineEdge, PipelineGraph, labeled_client_metrics};
use serde_json::{Value, json};

/// The text for an unknown value.
const UNKNOWN: &str = "-";

/// Shows all applications, one in detail, or the records that pass it.
///
/// # Errors
/// If there is no such application, or it does not use a topic that is named.
pub fn execute_pipelines(
    pipelines: &PipelineGraph,
    name: Option<&str>,
    records_args: &ShowPipelineRecordsArgs,
    read: record_sample::ReadRecordsFn,
) -> CommandResult {
    let Some(name) = name else { return Ok(overview_reply(pipelines)) };
    let Some(one) = pipelines.application(name) else {
        let names: Vec<&str> = pipelines.applications.iter().map(|one| &*one.name).collect();
        let there =
            if names.is_empty() { "no application does".to_owned() } else { format!("these do: {}", names.join(", ")) };
        return Err(CommandError::Failed(format!("no application {name} writes or reads anything: {there}")));
    };
    if records_args.records {
        record_sample::execute_sample(pipelines, one, records_args, read)
    } else {
        Ok(Reply::success_with_data(format_application(one), to_json(one)))
    }
}

fn to_json(value: impl serde::Serialize) -> Value {
    serde_json::to_value(value).unwrap_or_else(|error| json!({ "error": error.to_string() }))
}

fn overview_reply(pipelines: &PipelineGraph) -> Reply {
    if pipelines.applications.is_empty() {
        return Reply::success_with_data("No client has written or read in the last minute.", to_json(pipelines));
    }
    let mut rows = Vec::new();
    for one in &pipelines.applications {
        let mut name = one.name.to_string();
        let edges = one.reads.iter().map(|edge| ("reads", edge)).chain(one.writes.iter().map(|edge| ("writes", edge)));
        for (access, edge) in edges.filter(|(_, edge)| !edge.own) {
            rows.push(edge_row(std::mem::take(&mut name), access, edge));
        }
    }
    let heading = ["APPLICATION", "", "TOPIC", "RECORDS/S", "BYTES/S", "WAIT", "AGE"];
    let slow = pipelines.bottleneck.as_ref().map(ToString::to_string);
    let throttled = pipelines.applications.iter().filter(|one| one.throttle_ms > 0);
    let throttled = throttled
        .map(|one| format!("{} has used up a quota: it waits up to {}.", one.name, format_duration(one.throttle_ms)));
    let lines: Vec<String> = slow.into_iter().chain(throttled).chain([format_table(&heading, &rows)]).collect();
    Reply::success_with_data(lines.join("\n"), to_json(pipelines))
}

fn edge_row(name: String, access: &str, edge: &PipelineEdge) -> Vec<String> {
    let format_number = |number: Option<u64>| number.map_or_else(|| UNKNOWN.to_owned(), |number| number.to_string());
    let age = edge.age_ms.map_or_else(|| UNKNOWN.to_owned(), format_duration);
    let topic = edge.topic.to_string();
    vec![
        name,
        access.to_owned(),
        topic,
        format_number(edge.records_per_s),
        format_number(edge.bytes_per_s),
        format_number(edge.waits),
        age,
    ]
}

fn format_application(one: &PipelineApplication) -> String {
    let joined = |names: &[std::sync::Arc<str>]| names.join(", ");
    let processes = one.processes.iter().map(|process| format!("{} ({})", process.name, process.pid));
    let details = [
        (!one.kind.label().is_empty()).then(|| format!("runs on {}", one.kind.label())),
        (!one.groups.is_empty())
            .then(|| format!("group {}, {}", joined(&one.groups), format_counted_noun(one.members, "member"))),
        (!one.software.is_empty()).then(|| format!("uses {}", joined(&one.software))),
        (!one.processes.is_empty()).then(|| format!("process {}", processes.collect::<Vec<_>>().join(", "))),
        one.guessed.as_ref().map(|reason| format!("a guess: {reason}")),
        (one.throttle_ms > 0)
            .then(|| format!("throttled for up to {}: it has used up a quota", format_duration(one.throttle_ms))),
        (!one.measured.is_empty()).then(|| {
            let metrics = labeled_client_metrics(&one.measured);
            metrics.iter().map(|(name, value)| format!("{name} {value}")).collect::<Vec<_>>().join(", ")
        }),
    ];
    let edges = one.reads.iter().map(|edge| ("reads", edge)).chain(one.writes.iter().map(|edge| ("writes", edge)));
    let rows: Vec<Vec<String>> = edges
        .map(|(access, edge)| {
            let mut row = edge_row(if edge.own { "its own".to_owned() } else { String::new() }, access, edge);
            row.rotate_left(1);
            row
        })
        .collect();
    let heading = ["", "TOPIC", "RECORDS/S", "BYTES/S", "WAIT", "AGE", ""];
    let lines =
        std::iter::once(one.name.to_string()).chain(details.into_iter().flatten().map(|line| format!("  {line}")));
    lines.chain([format_table(&heading, &rows)]).collect::<Vec<_>>().join("\n")
}
