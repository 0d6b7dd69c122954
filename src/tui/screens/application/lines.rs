//! The lines of an application's page: first what slows it down, then its accounts, its traffic,
//! and what it is.

use crate::numbers::{format_bytes, format_count, format_duration, pluralize};
use crate::pen::{to_single_line, wrap};
use crate::theme::ColorRole;
use kafkarium_view::accounts::{AccountFact, ApplicationView, FactLevel};
use kafkarium_view::{PipelineApplication, PipelineEdge, labeled_client_metrics};
use std::sync::Arc;

/// The cells of a label, with the space after it.
pub(super) const LABEL_CELLS: u16 = 14;
/// The cells of the list's margins, its scrollbar, and the gap after a label.
const MARGIN_CELLS: u16 = 5;

/// A row of the page.
pub(super) struct PageLine {
    /// `None` for a heading.
    pub label: Option<&'static str>,
    pub text: String,
    pub role: ColorRole,
    /// The group that it is about.
    pub group: Option<Arc<str>>,
}

/// Facts under a heading, which the first section lacks.
struct Section {
    heading: Option<String>,
    facts: Vec<AccountFact>,
    group: Option<Arc<str>>,
}

/// All rows, wrapped for a terminal with this many columns.
pub(super) fn page_lines(data: &ApplicationView, columns: u16) -> Vec<PageLine> {
    let ApplicationView { application, accounts, .. } = data;
    let plain = |heading: Option<&str>, facts| Section {
        heading: heading.map(str::to_owned),
        facts,
        group: None,
    };

    let mut sections = vec![plain(None, delay_facts(data))];
    sections.extend(accounts.sections().into_iter().map(|section| Section {
        heading: Some(section.heading),
        facts: section.facts,
        group: section.group,
    }));
    sections.push(plain(Some("Traffic of the last minute"), traffic_facts(application)));
    sections.push(plain(Some("Clients"), client_facts(data)));

    let cells = columns.saturating_sub(LABEL_CELLS + MARGIN_CELLS);
    let mut lines = Vec::new();
    for Section { heading, facts, group } in sections {
        let line = |label, text, role| PageLine { label, text, role, group: group.clone() };
        if let Some(heading) = heading
            && !facts.is_empty()
        {
            lines.push(line(None, to_single_line(&heading), ColorRole::Text));
        }

        for AccountFact { label, text, level } in facts {
            let labels = [label].into_iter().chain(std::iter::repeat(""));
            let rows = labels.zip(wrap(&to_single_line(&text), cells));
            lines.extend(rows.map(|(label, text)| line(Some(label), text, role_of(level))));
        }
    }
    lines
}

fn role_of(level: FactLevel) -> ColorRole {
    match level {
        FactLevel::Unknown => ColorRole::Dim,
        FactLevel::Normal => ColorRole::Text,
        FactLevel::Notice => ColorRole::Lag,
        FactLevel::Alarm => ColorRole::Dead,
    }
}

fn delay_facts(data: &ApplicationView) -> Vec<AccountFact> {
    let mut facts = Vec::new();
    if let Some(bottleneck) = &data.bottleneck {
        let records = format_count(bottleneck.waits);
        let age = format_duration(bottleneck.behind_ms);
        let text = format!("{records} records in {}, the oldest for {age}", bottleneck.topic);
        facts.push(AccountFact::new("waiting", FactLevel::Notice, text));
    }
    if data.application.throttle_ms > 0 {
        let wait = format_duration(data.application.throttle_ms);
        let text = format!("for up to {wait}: it has used up a quota");
        facts.push(AccountFact::new("throttled", FactLevel::Notice, text));
    }
    facts
}

fn traffic_facts(application: &PipelineApplication) -> Vec<AccountFact> {
    let reads = application.reads.iter().map(|edge| ("reads", edge));
    let edges = reads.chain(application.writes.iter().map(|edge| ("writes", edge)));
    let to_fact = |(verb, edge)| AccountFact::new(verb, FactLevel::Normal, describe_edge(edge));
    edges.map(to_fact).collect()
}

/// `orders: 410 records/s, 12 KiB/s, lag 92, age 2.1 s`, as far as these are known.
fn describe_edge(edge: &PipelineEdge) -> String {
    let has_lag = edge.waits.value().is_some() || edge.waits.is_pending();
    let values = [
        edge.records_per_s.map(|rate| format!("{} records/s", rate.format(format_count))),
        edge.bytes_per_s.map(|bytes| format!("{}/s", format_bytes(bytes))),
        has_lag.then(|| format!("lag {}", edge.waits.format(format_count))),
        edge.age_ms.map(|age_ms| format!("age {}", format_duration(age_ms))),
        edge.own.then(|| "its own topic".to_owned()),
    ];

    match Vec::from_iter(values.into_iter().flatten()) {
        values if values.is_empty() => edge.topic.to_string(),
        values => format!("{}: {}", edge.topic, values.join(", ")),
    }
}

fn client_facts(data: &ApplicationView) -> Vec<AccountFact> {
    let application = &data.application;
    let mut groups = application.groups.join(", ");
    if !groups.is_empty() {
        groups += &format!(", {}", pluralize(application.members as u64, "member"));
    }
    let client_ids = data.accounts.producer.iter().flat_map(|producer| &producer.client_ids);
    let processes = application.processes.iter().map(|one| format!("{} ({})", one.name, one.pid));

    let mut facts = vec![
        ("group", groups),
        ("writes as", Vec::from_iter(client_ids.cloned()).join(", ")),
        ("runs on", application.kind.label().to_owned()),
        ("software", application.software.join(", ")),
        ("process", Vec::from_iter(processes).join(", ")),
    ];
    facts.extend(labeled_client_metrics(&application.measured));
    facts.retain(|(_, text)| !text.is_empty());

    let known =
        facts.into_iter().map(|(label, text)| AccountFact::new(label, FactLevel::Normal, text));
    let guess = application.guessed.iter();
    known
        .chain(guess.map(|reason| AccountFact::new("a guess", FactLevel::Unknown, reason)))
        .collect()
}
