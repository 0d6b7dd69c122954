//! `pipelines`: a table of the applications that write and read topics, or the details of one.

use super::{CommandError, CommandResult, record_sample};
use kafkarium_base::format::{format_counted_noun, format_duration, format_table};
use kafkarium_command::{Reply, ShowPipelineRecordsArgs};
use kafkarium_observer::observation::Observer;
use kafkarium_view::accounts::ApplicationAccounts;
use kafkarium_view::{
    Measured, PipelineApplication, PipelineEdge, PipelineGraph, labeled_client_metrics,
};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The text for an unknown value.
const UNKNOWN: &str = "-";

/// The width of the labels of an application's accounts.
const LABEL_WIDTH: usize = 15;
/// The most applications that an error lists.
const LISTED_NAMES_MAX: usize = 50;

/// What a host knows for `pipelines`.
#[derive(Debug, Default)]
pub struct PipelinesReport {
    pub graph: PipelineGraph,
    /// Those of the application that the command names.
    pub accounts: ApplicationAccounts,
    /// Every application that has produced, also those that have ended.
    pub producers: BTreeSet<Arc<str>>,
}

impl PipelinesReport {
    /// A graph, with what an observer knows of the application with a name.
    pub fn new(graph: PipelineGraph, name: Option<&str>, observer: &Observer) -> PipelinesReport {
        let Some(name) = name else { return PipelinesReport { graph, ..Default::default() } };
        let groups = graph.application(name).map_or(&[][..], |application| &application.groups);
        let accounts = observer.application_accounts(name, groups);
        PipelinesReport { graph, accounts, producers: observer.account_reader().names() }
    }
}

/// The data of `pipelines APPLICATION`.
#[derive(serde::Serialize)]
struct ApplicationJson<'a> {
    #[serde(flatten)]
    application: &'a PipelineApplication,
    #[serde(flatten)]
    accounts: &'a ApplicationAccounts,
}

/// Shows all applications, one in detail, or the records that pass it.
///
/// # Errors
/// If there is no such application, or it does not use a topic that is named.
pub fn execute_pipelines(
    report: &PipelinesReport,
    name: Option<&str>,
    records_args: &ShowPipelineRecordsArgs,
    read: record_sample::ReadRecordsFn,
) -> CommandResult {
    let PipelinesReport { graph, accounts, .. } = report;
    let Some(name) = name else { return Ok(overview_reply(graph)) };

    // The account of a producer outlives its traffic.
    let silent = PipelineApplication { name: name.into(), ..PipelineApplication::default() };
    let application = match graph.application(name) {
        Some(application) if records_args.records => {
            return record_sample::execute_sample(graph, application, records_args, read);
        }
        Some(application) => application,
        None if accounts.producer.is_some() && !records_args.records => &silent,
        None => return Err(unknown_application(report, name)),
    };

    let text = format_application(application);
    let detailed = [text.clone()].into_iter().chain(format_accounts(accounts));
    let detailed = Vec::from_iter(detailed).join("\n");
    let data = to_json(ApplicationJson { application, accounts });
    Ok(Reply::success_with_data(text, data).with_detailed_text(detailed))
}

fn unknown_application(report: &PipelinesReport, name: &str) -> CommandError {
    let active = Vec::from_iter(report.graph.applications.iter().map(|one| &*one.name));
    let known = if active.is_empty() {
        "no application does".to_owned()
    } else {
        format!("these do: {}", active.join(", "))
    };

    let mut reason = format!("no application {name} writes or reads anything: {known}");
    let mut silent = Vec::from_iter(report.producers.iter().map(|name| &**name));
    silent.retain(|name| report.graph.application(name).is_none());
    if silent.len() > LISTED_NAMES_MAX {
        silent.truncate(LISTED_NAMES_MAX);
        silent.push("and others");
    }
    if !silent.is_empty() {
        reason += &format!("; these have written earlier: {}", silent.join(", "));
    }
    CommandError::Failed(reason)
}

/// The lines of the accounts, under a heading for the writes and for each group.
fn format_accounts(accounts: &ApplicationAccounts) -> Vec<String> {
    let mut lines = Vec::new();
    for section in accounts.sections() {
        lines.extend([String::new(), section.heading]);
        let facts = section.facts.iter();
        lines.extend(facts.map(|fact| format!("  {:LABEL_WIDTH$}{}", fact.label, fact.text)));
    }
    lines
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
    Reply::success_with_large_data(lines.join("\n"), pipelines)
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
    if rows.is_empty() {
        lines.push("  it has not written or read in the last minute".to_owned());
    } else {
        lines.push(format_table(&["", "TOPIC", "RECORDS/S", "BYTES/S", "WAIT", "AGE", ""], &rows));
    }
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
