//! `pipelines`: a table of the applications that write and read topics, or the details of one.

use super::{CommandError, CommandResult, record_sample};
use kafkarium_base::format::{format_counted_noun, format_duration, format_table};
use kafkarium_command::{Reply, ShowPipelineRecordsArgs};
use kafkarium_view::{
    Measured, PipelineApplication, PipelineEdge, PipelineGraph, labeled_client_metrics,
};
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
    let Some(application) = pipelines.application(name) else {
        let names: Vec<&str> =
            pipelines.applications.iter().map(|application| &*application.name).collect();
        let known = if names.is_empty() {
            "no application does".to_owned()
        } else {
            format!("these do: {}", names.join(", "))
        };
        return Err(CommandError::Failed(format!(
            "no application {name} writes or reads anything: {known}"
        )));
    };

    if records_args.records {
        record_sample::execute_sample(pipelines, application, records_args, read)
    } else {
        Ok(Reply::success_with_data(format_application(application), to_json(application)))
    }
}

fn to_json(value: impl serde::Serialize) -> Value {
    serde_json::to_value(value).unwrap_or_else(|error| json!({ "error": error.to_string() }))
}

fn overview_reply(pipelines: &PipelineGraph) -> Reply {
    if pipelines.applications.is_empty() {
        return Reply::success_with_data(
            "No client has written or read in the last minute.",
            to_json(pipelines),
        );
    }

    let mut rows = Vec::new();
    for application in &pipelines.applications {
        // Only the first row of an application has its name.
        let mut name = application.name.to_string();
        for (access, edge) in labeled_edges(application).filter(|(_, edge)| !edge.own) {
            rows.push(edge_row(std::mem::take(&mut name), access, edge));
        }
    }

    let mut lines = Vec::new();
    lines.extend(pipelines.bottleneck.as_ref().map(ToString::to_string));
    for application in
        pipelines.applications.iter().filter(|application| application.throttle_ms > 0)
    {
        let wait = format_duration(application.throttle_ms);
        lines.push(format!("{} has used up a quota: it waits up to {wait}.", application.name));
    }
    lines.push(format_table(
        &["APPLICATION", "", "TOPIC", "RECORDS/S", "BYTES/S", "WAIT", "AGE"],
        &rows,
    ));
    Reply::success_with_data(lines.join("\n"), to_json(pipelines))
}

/// The topics that an application reads, and then those that it writes, each with that verb.
fn labeled_edges(
    application: &PipelineApplication,
) -> impl Iterator<Item = (&'static str, &PipelineEdge)> {
    let reads = application.reads.iter().map(|edge| ("reads", edge));
    reads.chain(application.writes.iter().map(|edge| ("writes", edge)))
}

/// A row of a table of topics: `label`, the verb `access`, the topic and its figures.
fn edge_row(label: String, access: &str, edge: &PipelineEdge) -> Vec<String> {
    let format_number = |number: Option<u64>| {
        number.map_or_else(|| UNKNOWN.to_owned(), |number| number.to_string())
    };
    let age = edge.age_ms.map_or_else(|| UNKNOWN.to_owned(), format_duration);
    let waits = match edge.waits {
        Measured::AtLeast(lag) => format!("≥{lag}"),
        lag => format_number(lag.current()),
    };
    let topic = edge.topic.to_string();
    vec![
        label,
        access.to_owned(),
        topic,
        edge.records_per_s.map_or_else(|| UNKNOWN.to_owned(), |rate| rate.to_string()),
        format_number(edge.bytes_per_s),
        waits,
        age,
    ]
}

/// The name of an application, what is known about it, and a table of its topics.
fn format_application(application: &PipelineApplication) -> String {
    let mut lines = vec![application.name.to_string()];
    lines.extend(application_details(application).iter().map(|detail| format!("  {detail}")));

    let mut rows = Vec::new();
    for (access, edge) in labeled_edges(application) {
        let label = if edge.own { "its own".to_owned() } else { String::new() };
        let mut row = edge_row(label, access, edge);
        // In this table the label is the last column.
        row.rotate_left(1);
        rows.push(row);
    }
    lines.push(format_table(&["", "TOPIC", "RECORDS/S", "BYTES/S", "WAIT", "AGE", ""], &rows));
    lines.join("\n")
}

/// A line for each fact that is known about an application.
fn application_details(application: &PipelineApplication) -> Vec<String> {
    let mut details = Vec::new();
    if !application.kind.label().is_empty() {
        details.push(format!("runs on {}", application.kind.label()));
    }
    if !application.groups.is_empty() {
        let members = format_counted_noun(application.members, "member");
        details.push(format!("group {}, {members}", application.groups.join(", ")));
    }
    if !application.software.is_empty() {
        details.push(format!("uses {}", application.software.join(", ")));
    }
    if !application.processes.is_empty() {
        let processes = application
            .processes
            .iter()
            .map(|process| format!("{} ({})", process.name, process.pid));
        details.push(format!("process {}", processes.collect::<Vec<_>>().join(", ")));
    }
    if let Some(reason) = &application.guessed {
        details.push(format!("a guess: {reason}"));
    }

    if application.throttle_ms > 0 {
        let wait = format_duration(application.throttle_ms);
        details.push(format!("throttled for up to {wait}: it has used up a quota"));
    }
    if !application.measured.is_empty() {
        let metrics = labeled_client_metrics(&application.measured);
        details.push(
            metrics
                .iter()
                .map(|(name, value)| format!("{name} {value}"))
                .collect::<Vec<_>>()
                .join(", "),
        );
    }
    details
}
