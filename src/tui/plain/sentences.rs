//! Describes the cluster, its brokers, partitions and groups, explanations, and the replies to
//! commands as lines of text.
//!
//! Invariants: pure functions with one sentence per line. Lists are bounded, and name the number of
//! omitted items.
//!
//! Not here: changes ([`super::PlainModeReporter`]).

use super::super::headline;
use super::super::numbers::{
    UNKNOWN, format_cluster_time, format_count, format_duration, format_event_time, format_offset,
    pluralize,
};
use super::super::widgets::{event_list, mark};
use kafkarium_command::{CommandDoc, ConsoleCommandOutcome};
use kafkarium_view::RULE_NAMES;
use kafkarium_view::{
    BrokerCard, BrokerState, CausalExplanation, ClusterView, ConsoleCommandReply, GroupState,
    GroupsScreenData, LedgerView, PartitionRow, QuorumRoleView, SqlCell, SqlResult,
    UnavailableClusterData,
};
use std::fmt::Write;

/// The most rows of an SQL result.
const ROWS_MAX: usize = 100;

/// The name of the cluster, and how clients connect to it.
pub(crate) fn describe_name_and_addresses(view: &ClusterView) -> Vec<String> {
    let brokers = pluralize(view.brokers.len() as u64, "broker");
    let mut lines = vec![match view.host.world {
        Some(world) => format!("Kafkarium: a simulated cluster of {brokers}, seed {}.", world.seed),
        None if view.host.attached.as_ref().is_some_and(|attached| attached.may_change) => {
            format!("Kafkarium: attached to {}, {brokers}. Commands change it.", view.host.name)
        }
        None if view.host.attached.is_some() => {
            format!("Kafkarium: attached to {}, read-only, {brokers}.", view.host.name)
        }
        None => format!("Kafkarium: a cluster of {brokers}."),
    }];

    if !view.host.bootstrap_servers.is_empty() {
        lines.push(format!("Clients connect to {}.", view.host.bootstrap_servers));
    }
    lines.extend(view.host.http.iter().map(|url| format!("HTTP: {url}.")));
    lines.extend(view.nodes().map(|card| describe_broker(view, card)));
    lines
}

/// The state of the cluster: the headline, partitions, faults, the verdict on the records.
pub(crate) fn describe_status(view: &ClusterView) -> Vec<String> {
    let headline = headline::cluster_headline(view);
    let mut lines = vec![format!("{}: {}", headline.chip, headline.to_text())];
    lines.extend(summarize_partitions(view));
    lines.extend(
        view.faults.iter().map(|fault| format!("Fault: {}. {} ends it.", fault.text, fault.undo)),
    );
    lines.extend(view.ledger.as_ref().map(describe_ledger));
    match &view.host.attached {
        None => lines.push(describe_invariants(view)),
        Some(attached) => lines.extend(attached.missing.iter().map(describe_missing_data)),
    }
    lines
}

/// The missing data, and how to get it.
pub(crate) fn describe_missing_data(missing: &UnavailableClusterData) -> String {
    let remedy =
        if missing.remedy.is_empty() { String::new() } else { format!(". {}", missing.remedy) };
    format!("Not seen: {}, {}{remedy}.", missing.kind.label(), missing.reason)
}

/// The verdict on the cluster itself.
fn describe_invariants(view: &ClusterView) -> String {
    match (&view.verdict.broken, view.verdict.unknown_since_ms) {
        (Some(broken), _) => format!("Rules: {} is broken: {}.", broken.rule, broken.what),
        (None, Some(since)) => {
            let ago = format_duration(view.at_ms.saturating_sub(since));
            format!("Rules: unknown since {ago} ago, when something was missed.")
        }
        (None, None) => format!("Rules: {} hold.", RULE_NAMES.join(", ")),
    }
}

/// The number of partitions in each state; `None` if there are no partitions.
fn summarize_partitions(view: &ClusterView) -> Option<String> {
    let totals = view.totals;
    if totals.partitions == 0 {
        return None;
    }

    let counts = [
        (totals.no_leader, "without a leader"),
        (totals.stalled, "with a stalled high watermark"),
        (totals.missing_copy, "under-replicated"),
        (totals.all_in_sync, "all in sync"),
    ];
    let parts: Vec<String> = counts
        .iter()
        .filter(|(number, _)| *number > 0)
        .map(|(number, what)| format!("{} {what}", format_count(u64::from(*number))))
        .collect();
    let internal = match view.internal.totals.partitions {
        0 => String::new(),
        count => format!(" Internal topics have {count} of them."),
    };

    let partitions = pluralize(u64::from(totals.partitions), "partition");
    Some(format!("{partitions}: {}.{internal}", parts.join(", ")))
}

/// One broker: its state, since when, and its partitions.
pub(crate) fn describe_broker(view: &ClusterView, card: &BrokerCard) -> String {
    let span = format_duration(view.at_ms.saturating_sub(card.since_ms));
    let state = match &card.state {
        BrokerState::Running => "running".to_owned(),
        BrokerState::Starting => format!("starting for {span}"),
        BrokerState::Stopping => format!("stopping for {span}"),
        BrokerState::Stopped => format!("stopped {span} ago"),
        BrokerState::Killed => format!("killed {span} ago"),
        BrokerState::PowerLost => format!("lost power {span} ago"),
        BrokerState::Suspended => format!("suspended for {span}"),
        BrokerState::Fenced => format!("up and fenced for {span}"),
        BrokerState::Crashed { message } => format!("crashed {span} ago ({message})"),
        BrokerState::Silent { reason } if reason == BrokerState::NOT_LISTED => {
            format!("fenced or down ({reason})")
        }
        BrokerState::Silent { reason } => format!("no answer for {span} ({reason})"),
        BrokerState::Unknown => card.state.description(),
    };

    let node = view.node_name(card.id);
    let mut line = format!("{node:#}: {state}");
    if card.quorum == QuorumRoleView::Controller && card.state.is_responsive() {
        line.push_str(if node.is_dedicated_controller { ", active" } else { ", the controller" });
    }
    if let Some(rack) = &card.rack {
        let _ = write!(line, ", in rack {rack}");
    }
    if node.is_dedicated_controller {
        return line + ".";
    }

    if card.replicas == 0 {
        return line + ", has no replicas.";
    }

    let leads = format_count(u64::from(card.leaders));
    let of = pluralize(u64::from(card.replicas), "replica");
    let _ = write!(line, ", leads {leads} of its {of}.");
    line
}

/// The verdict on the records of the program's own clients.
pub(crate) fn describe_ledger(ledger: &LedgerView) -> String {
    // Retention and compaction do not lower the count.
    let readable = if ledger.has_deleted_records {
        String::new()
    } else {
        format!(" {} readable,", format_count(ledger.readable.saturating_sub(ledger.unavailable)))
    };
    let mut numbers = format!(
        "Records: {} acknowledged,{readable} {} lost, {} duplicated, {} reordered.",
        format_count(ledger.acked),
        format_count(ledger.lost),
        format_count(ledger.duplicated),
        format_count(ledger.reordered)
    );

    if ledger.unavailable > 0 {
        let _ =
            write!(numbers, " Unavailable without a leader: {}.", format_count(ledger.unavailable));
    }
    if ledger.unacked_sent > 0 {
        let _ = write!(
            numbers,
            " With acks=0: {} sent, {} stored.",
            format_count(ledger.unacked_sent),
            format_count(ledger.unacked_found)
        );
    }

    match ledger.unknown_since_ms {
        Some(_) => format!("{numbers} Some events were missed, so these figures may be too low."),
        None => numbers,
    }
}

/// The partitions in the view, and the number of others.
pub(crate) fn describe_partitions(view: &ClusterView) -> Vec<String> {
    let mut lines: Vec<String> = view.rows.rows.iter().map(describe_partition).collect();
    let more = view.rows.total.saturating_sub(lines.len());
    match (lines.is_empty(), more) {
        (true, _) => lines.push("There is no such partition.".to_owned()),
        (false, 0) => {}
        (false, more) => lines.push(format!(
            "And {} more; partitions TEXT shows those with TEXT.",
            format_count(more as u64)
        )),
    }
    lines
}

/// One partition with its leader, replicas and offsets, or the summary of a collapsed topic.
fn describe_partition(row: &PartitionRow) -> String {
    if row.folded.partitions > 0 {
        return format!("{}: {}.", row.name, mark::format_collapsed_topic(row.folded));
    }

    let leader =
        row.leader.map_or_else(|| "no leader".to_owned(), |leader| format!("leader {leader}"));
    let ids = |brokers: &[kafkarium_view::BrokerId]| {
        brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
    };
    let replicas: Vec<_> = row.replicas.iter().map(|replica| replica.broker).collect();
    let number = |value: Option<i64>| value.map_or_else(|| UNKNOWN.to_owned(), format_offset);
    let mut line = format!(
        "{}: {leader}, epoch {}, in sync {}, replicas {}, high watermark {}, log end {}",
        row.name,
        row.leader_epoch,
        if row.isr.is_empty() { "none".to_owned() } else { ids(&row.isr) },
        ids(&replicas),
        number(row.high_watermark),
        number(row.log_end())
    );

    for replica in row.replicas.iter().filter(|replica| replica.behind > 0 && !replica.in_isr) {
        let _ = write!(
            line,
            ", broker {} has a lag of {}",
            replica.broker,
            pluralize(replica.behind, "record")
        );
    }
    if !row.reason.is_empty() {
        let _ = write!(line, ", {}", row.reason);
    }
    line.push('.');
    line
}

/// The groups in the view, and the number of others.
pub(crate) fn describe_groups(groups: &GroupsScreenData) -> Vec<String> {
    let state = |state| match state {
        GroupState::Empty => "empty",
        GroupState::Preparing => "waits for its members to join",
        GroupState::Completing => "waits for its assignment",
        GroupState::Assigning => "assigns",
        GroupState::Reconciling => "moves partitions",
        GroupState::Stable => "stable",
        GroupState::NoCoordinator => "has no coordinator",
    };
    let group = |row: &kafkarium_view::GroupRow| {
        let lag = row.lag.describe(|lag| pluralize(lag, "record"));
        let doing = if row.is_stuck {
            "stuck, one of its members commits nothing"
        } else {
            state(row.state)
        };
        let members = row
            .members
            .value()
            .map_or_else(|| "members unknown".to_owned(), |count| pluralize(count, "member"));
        format!("{}: {doing}, {members}, lag {lag}.", row.name)
    };

    let mut lines: Vec<String> = groups.rows.iter().map(group).collect();
    let more = groups.total.saturating_sub(lines.len());
    match (lines.is_empty(), more) {
        (true, _) => lines.push("There is no group.".to_owned()),
        (false, 0) => {}
        (false, more) => lines.push(format!("And {} more.", format_count(more as u64))),
    }

    lines.extend(groups.transactions.iter().filter_map(|row| {
        let open = row.open.filter(|open| !open.is_ending)?;
        let partitions = pluralize(open.partitions as u64, "partition");
        Some(format!(
            "{} has had a transaction open for {}, in {partitions}.",
            row.id,
            format_duration(open.for_ms)
        ))
    }));
    lines
}

/// A chain of causes, the first cause first.
pub(crate) fn format_explanation(
    view: &ClusterView,
    explanation: Option<&CausalExplanation>,
) -> Vec<String> {
    let Some(explanation) = explanation else { return vec!["Nothing is known of why.".to_owned()] };
    let mut lines = vec![explanation.question.clone()];
    if explanation.truncated {
        lines.push("Earlier causes are no longer kept.".to_owned());
    }
    lines.extend(explanation.steps.iter().map(|step| match step.expected {
        true => {
            format!("In {}: {}", format_duration(step.at_ms.saturating_sub(view.at_ms)), step.text)
        }
        false => format!("{}: {}", format_cluster_time(view, step.at_ms, 1), step.text),
    }));
    lines
}

/// The result of a command.
pub(crate) fn format_reply(reply: &ConsoleCommandReply) -> Vec<String> {
    match &reply.outcome {
        ConsoleCommandOutcome::Done { summary, output, .. } => {
            let is_silent = summary.is_empty() && output.is_empty();
            let summary = if is_silent { format!("Done: {}", reply.line) } else { summary.clone() };
            let mut lines = output.to_vec();
            if !summary.is_empty() {
                lines.insert(0, summary);
            }
            lines
        }
        ConsoleCommandOutcome::Incomplete { reason, output } => {
            output.iter().cloned().chain([format!("Failed: {reason}")]).collect()
        }
        ConsoleCommandOutcome::Failed { reason, hint } if hint.is_empty() => {
            vec![format!("Failed: {reason}")]
        }
        ConsoleCommandOutcome::Failed { reason, hint } => {
            vec![format!("Failed: {reason}"), hint.clone()]
        }
    }
}

/// The commands that only plain mode has.
pub(crate) const PLAIN_COMMANDS: [(&str, &str); 10] = [
    ("help [COMMAND]", "list the commands, or explain one"),
    ("status", "summarise the cluster"),
    ("brokers", "describe every broker"),
    ("partitions [TEXT]", "describe partitions with this text in their name"),
    ("groups", "describe the consumer groups"),
    (
        "why [PARTITION|BROKER|GROUP]",
        "explain the causes of the cluster's state, or of one partition, broker or group",
    ),
    ("screenshot FILE", "write the Cluster screen to a file: .svg, .ans, or plain text"),
    ("save NAME", "save the commands so far to NAME.md as a lesson; --force overwrites a file"),
    ("record FILE", "record the output from here on as an asciicast; record off stops"),
    ("quit", "leave"),
];

/// All commands in a line each, or one in full.
pub(crate) fn format_help(commands: &[CommandDoc], about: &str) -> Vec<String> {
    if about.is_empty() {
        let own = PLAIN_COMMANDS.iter().map(|(usage, summary)| format!("{usage}: {summary}."));
        let cluster_commands = commands
            .iter()
            .filter(|doc| !is_screen_command(&doc.name))
            .map(|doc| format!("{}: {}.", doc.usage, doc.summary));
        let end = "help COMMAND explains one.".to_owned();
        return own.chain(cluster_commands).chain([end]).collect();
    }

    if let Some((usage, summary)) =
        PLAIN_COMMANDS.iter().find(|(usage, _)| usage.split(' ').next() == Some(about))
    {
        return vec![format!("{usage}: {summary}.")];
    }

    let is_meant = |doc: &&CommandDoc| {
        doc.name == about || doc.name.strip_prefix(about).is_some_and(|rest| rest.starts_with(' '))
    };
    let found: Vec<&CommandDoc> = commands.iter().filter(is_meant).collect();
    match found[..] {
        [] => vec![format!("There is no command {about}. help lists them all.")],
        [doc] => {
            let mut lines = vec![doc.usage.clone()];
            lines
                .extend(doc.description.lines().filter(|line| !line.is_empty()).map(str::to_owned));
            lines.extend(
                doc.arguments
                    .iter()
                    .map(|argument| format!("{}: {}", argument.name, argument.help)),
            );
            lines.push(format!("For example: {}", doc.example));
            lines
        }
        _ => found.iter().map(|doc| format!("{}: {}.", doc.usage, doc.summary)).collect(),
    }
}

/// The listed events with their time and kind, the oldest first.
pub(crate) fn describe_events(view: &ClusterView) -> Vec<String> {
    let Some(list) = view.event_list.as_ref().filter(|list| list.total > 0) else {
        return vec!["There is no such event.".to_owned()];
    };

    let mut lines = Vec::new();
    if list.is_truncated {
        lines.push("Older events are no longer kept.".to_owned());
    }
    for event in list.rows.iter().rev() {
        let text = event_list::describe(view, event) + &event_list::describe_end(event);
        lines.push(format!("{}, {}: {text}.", format_event_time(view, event), event.kind.label()));
    }
    lines
}

/// The result of an SQL query: each value with the name of its column.
pub(crate) fn format_sql_result(result: &SqlResult) -> Vec<String> {
    if !result.problem.is_empty() {
        return vec![format!("Failed: {}", result.problem)];
    }
    let row = |row: &Vec<SqlCell>| {
        let cells =
            result.columns.iter().zip(row).map(|(name, cell)| format!("{name}: {}", cell.text));
        cells.collect::<Vec<_>>().join("; ")
    };

    let mut lines: Vec<String> = result.rows.iter().take(ROWS_MAX).map(row).collect();
    match result.rows.len() {
        0 => lines.push("No row.".to_owned()),
        rows if rows > ROWS_MAX || result.has_more => {
            lines.push(format!(
                "There are more than {ROWS_MAX} rows: `kafkarium sql` writes all of them."
            ));
        }
        _ => {}
    }
    lines
}

/// Commands that change a screen, which plain mode does not have.
pub(crate) fn is_screen_command(verb: &str) -> bool {
    matches!(
        verb,
        "theme"
            | "mouse"
            | "legend"
            | "motion"
            | "filter"
            | "sort"
            | "copy"
            | "screenshot"
            | "quit"
            | "help"
    )
}
