//! The words of headlines about groups: the rebalance of the selected group, and a group that makes
//! no progress.
//!
//! Not here: which headline is shown, and its colour (`headline`).

use crate::headline::sentence::{
    StatusHeadline, new_headline, plain_span, strong_span, waiting_span,
};
use crate::numbers::{format_duration, pluralize};
use kafkarium_view::{ClusterView, ExplanationSubject, GroupDetail, GroupState, StuckGroup};

/// The rebalance of the selected group, if it has one.
pub(crate) fn rebalance_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let group = view.groups.as_ref()?.detail.as_deref()?;
    let headline = match group.state {
        GroupState::Preparing => preparing_rebalance_headline(view, group),
        GroupState::Completing => completing_rebalance_headline(group),
        GroupState::Assigning | GroupState::Reconciling => reconciling_headline(group),
        GroupState::Stable | GroupState::Empty | GroupState::NoCoordinator => return None,
    };
    Some(headline.with_explanation_subject(ExplanationSubject::Group(group.name.clone())))
}

/// Members with heartbeats may still read nothing: a fetch from a leader that is cut off returns no
/// record and no error.
pub(crate) fn stuck_group_headline(stuck: &StuckGroup) -> StatusHeadline {
    let StuckGroup { name, partition, partitions, .. } = stuck;
    let ago = format_duration(stuck.stalled_ms);
    let behind = pluralize(stuck.behind, "record");
    let place = if *partitions > 1 {
        pluralize(*partitions as u64, "partition")
    } else {
        partition.to_string()
    };

    let short = vec![waiting_span(format!("{name} has committed nothing for {ago}."))];
    let medium = vec![
        waiting_span(format!("{name} has committed nothing in {place} for {ago}. ")),
        plain_span(format!("Its lag is {behind}.")),
    ];
    let long =
        [medium.clone(), vec![plain_span(" A member is slow, stuck, or gets none.")]].concat();
    new_headline("COMMITS NOTHING", [short, medium, long])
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

/// The headline of a group that waits for its members to join again, in three lengths.
fn preparing_rebalance_headline(view: &ClusterView, group: &GroupDetail) -> StatusHeadline {
    let name = &group.name;
    let all = group.members.len();
    let Some(joined) = group.joined_members() else {
        let short = vec![strong_span(format!("{name} rebalances. "))];
        let long =
            [short.clone(), vec![waiting_span("It waits for its members to join again.")]].concat();
        return new_headline("REBALANCING", [short, long.clone(), long]);
    };

    let have = if joined == 1 { "has" } else { "have" };
    let left = group.state_ends_ms.map(|ends| format_duration(ends.saturating_sub(view.at_ms)));
    let at_most = left.map_or_else(String::new, |left| format!(", for {left} at most"));
    let cause = rebalance_cause(group);

    new_headline(
        "REBALANCING",
        [
            vec![
                strong_span(format!("{name} rebalances: ")),
                waiting_span(format!("{joined} of {all} joined.")),
            ],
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

/// The headline of a group whose members wait for partitions, in three lengths.
fn reconciling_headline(group: &GroupDetail) -> StatusHeadline {
    let name = &group.name;
    let awaited: usize = group.members.iter().map(|member| member.pending_assignment.len()).sum();
    let partitions = pluralize(awaited as u64, "partition");
    let are = if awaited == 1 { "is" } else { "are" };

    new_headline(
        "REBALANCING",
        [
            vec![
                strong_span(format!("{name}: ")),
                waiting_span(format!("{partitions} on the way.")),
            ],
            vec![
                strong_span(format!("{name}: {}. ", rebalance_cause(group))),
                waiting_span(format!("{partitions} {are} on the way.")),
            ],
            vec![
                strong_span(format!("{name}: {}. ", rebalance_cause(group))),
                waiting_span(format!("{partitions} {are} on the way to another member.")),
            ],
        ],
    )
}
