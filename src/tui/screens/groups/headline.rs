//! Headlines about groups: on the Groups screen the state of the selected group, and on every screen a group that makes
//! no progress.
//!
//! Invariants: as in the module above. For a group without problems the cluster's headline is shown.
//!
//! Not here: more important headlines (no broker runs, lost records).

use crate::headline::sentence::{
    HeadlineSeverity, StatusHeadline, new_headline, plain_span, strong_span, waiting_span,
};
use crate::numbers::{format_duration, pluralize};
use kafkarium_view::{ClusterView, ExplanationSubject, GroupDetail, GroupState, StuckGroup};

/// A transaction that is open longer is worth a headline, in milliseconds.
const LONG_TRANSACTION_MS: u64 = 10_000;

/// Returns a headline if a transaction has been open for a long time.
pub(crate) fn long_transaction_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let groups = view.groups.as_ref()?;
    let (row, open) =
        groups.transactions.iter().find_map(|row| Some((row, row.open.filter(|open| !open.is_ending)?)))?;
    if open.for_ms < LONG_TRANSACTION_MS {
        return None;
    }
    let since = format!("{} has had a transaction open for {}. ", row.id, format_duration(open.for_ms));
    let left = format_duration(open.timeout_ms.saturating_sub(open.for_ms) / 1_000 * 1_000);
    let waits_for =
        format!("Consumers with read_committed wait in {}.", pluralize(open.partitions as u64, "partition"));
    Some(
        new_headline(
            "OPEN TRANSACTION",
            HeadlineSeverity::Notice,
            [
                vec![waiting_span(since.clone())],
                vec![waiting_span(since.clone()), plain_span("Consumers with read_committed wait.")],
                vec![waiting_span(since), plain_span(format!("{waits_for} In {left} it is aborted."))],
            ],
        )
        .with_explanation_subject(ExplanationSubject::Transaction(row.id.clone())),
    )
}

/// The state of the visible group, if it is worth a headline.
pub(crate) fn selected_group_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let group = view.groups.as_ref()?.detail.as_deref()?;
    let state_headline = match group.state {
        GroupState::NoCoordinator => no_coordinator_headline(group),
        GroupState::Preparing => preparing_rebalance_headline(view, group),
        GroupState::Completing => completing_rebalance_headline(group),
        GroupState::Assigning | GroupState::Reconciling => reconciling_headline(group),
        GroupState::Stable => stuck_group_headline(&group.stuck_summary(view.at_ms)?),
        GroupState::Empty => return None,
    };
    Some(state_headline.with_explanation_subject(ExplanationSubject::Group(group.name.clone())))
}

/// Members with heartbeats may still read nothing: a fetch from a leader that is cut off returns no record and no error.
pub(crate) fn stuck_group_headline(stuck: &StuckGroup) -> StatusHeadline {
    let StuckGroup { name, partition, partitions, .. } = stuck;
    let ago = format_duration(stuck.stalled_ms);
    let behind = pluralize(stuck.behind, "record");
    let more = if *partitions > 1 { format!(" and {} more", partitions - 1) } else { String::new() };
    new_headline(
        "COMMITS NOTHING",
        HeadlineSeverity::Notice,
        [
            vec![waiting_span(format!("{name} has committed nothing for {ago}."))],
            vec![
                waiting_span(format!("{name} has committed nothing in {partition} for {ago}. ")),
                plain_span(format!("{behind} wait.")),
            ],
            vec![
                waiting_span(format!("{name} has committed nothing in {partition}{more} for {ago}, {behind} wait. ")),
                plain_span("Its member is slow, stuck, or gets none."),
            ],
        ],
    )
}

fn no_coordinator_headline(group: &GroupDetail) -> StatusHeadline {
    let name = &group.name;
    let broker = group.coordinator;
    let lost = format!("{name} lost its coordinator with broker {broker}.");
    new_headline(
        "NO COORDINATOR",
        HeadlineSeverity::Bad,
        [
            vec![strong_span(lost.clone())],
            vec![strong_span(lost.clone()), plain_span(" Its members keep reading, and cannot commit.")],
            vec![
                strong_span(lost),
                plain_span(
                    " Its members keep reading and cannot commit, until another broker leads its partition of \
                     __consumer_offsets.",
                ),
            ],
        ],
    )
}

/// The cause of the rebalance, with short member ids as on the screen.
fn rebalance_cause(group: &GroupDetail) -> String {
    let Some(last) = group.rebalances.first() else { return "it has just begun".to_owned() };
    group.members.iter().fold(last.cause.clone(), |cause, member| {
        if member.id.is_empty() { cause } else { cause.replace(&*member.id, &member.label()) }
    })
}

fn rebalance_pause_text(group: &GroupDetail) -> &'static str {
    if group.reads_during_rebalance { "Partitions that stay are read" } else { "Reading is paused" }
}

fn preparing_rebalance_headline(view: &ClusterView, group: &GroupDetail) -> StatusHeadline {
    let name = &group.name;
    let all = group.members.len();
    let joined = group.members.iter().filter(|member| member.last_request_ms.is_none()).count();
    let have = if joined == 1 { "has" } else { "have" };
    let left = group.state_ends_ms.map(|ends| format_duration(ends.saturating_sub(view.at_ms)));
    let at_most = left.map_or_else(String::new, |left| format!(", for {left} at most"));
    let cause = rebalance_cause(group);
    new_headline(
        "REBALANCING",
        HeadlineSeverity::Notice,
        [
            vec![strong_span(format!("{name} rebalances: ")), waiting_span(format!("{joined} of {all} joined."))],
            vec![
                strong_span(format!("{name}: {cause}. ")),
                waiting_span(format!("{joined} of {all} members {have} joined again.")),
            ],
            vec![
                strong_span(format!("{name}: {cause}. ")),
                waiting_span(format!("{joined} of {all} members {have} joined again. ")),
                plain_span(format!("{}{at_most}.", rebalance_pause_text(group))),
            ],
        ],
    )
}

fn completing_rebalance_headline(group: &GroupDetail) -> StatusHeadline {
    let name = &group.name;
    let members = pluralize(group.members.len() as u64, "member");
    new_headline(
        "REBALANCING",
        HeadlineSeverity::Notice,
        [
            vec![strong_span(format!("{name} rebalances: ")), waiting_span("its leader assigns.")],
            vec![
                strong_span(format!("{name}: {}. ", rebalance_cause(group))),
                waiting_span("Its leader assigns the partitions."),
            ],
            vec![
                strong_span(format!("{name}: {}. ", rebalance_cause(group))),
                waiting_span(format!("The leader of its {members} assigns the partitions. ")),
                plain_span(format!("{}.", rebalance_pause_text(group))),
            ],
        ],
    )
}

fn reconciling_headline(group: &GroupDetail) -> StatusHeadline {
    let name = &group.name;
    let awaited: usize = group.members.iter().map(|member| member.pending_assignment.len()).sum();
    let partitions = pluralize(awaited as u64, "partition");
    let are = if awaited == 1 { "is" } else { "are" };
    new_headline(
        "REBALANCING",
        HeadlineSeverity::Notice,
        [
            vec![strong_span(format!("{name}: ")), waiting_span(format!("{partitions} on the way."))],
            vec![
                strong_span(format!("{name}: {}. ", rebalance_cause(group))),
                waiting_span(format!("{partitions} {are} on the way.")),
            ],
            vec![
                strong_span(format!("{name}: {}. ", rebalance_cause(group))),
                waiting_span(format!("{partitions} {are} on the way to another member. ")),
                plain_span("The others are still read."),
            ],
        ],
    )
}
