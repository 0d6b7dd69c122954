//! The result of a command that moves partitions or cancels moves, and its text and JSON.

use super::ReassignmentStateMachine;
use crate::partitions::{RejectedMoves, RequestedMoves, rejection_summary};
use kafkarium_base::format::format_counted_noun;
use kafkarium_command::placement::{ReassignmentGoal, ReassignmentPlan, format_partition_names};
use kafkarium_command::values::join_ids;
use kafkarium_command::{PartitionArg, Reply};
use kafkarium_protocol::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// What a command has done by the time of its reply.
pub(super) enum Moves<'a> {
    /// Nothing, because of `--dry-run`.
    Planned(ReassignmentPlan),
    Requested(RequestedMoves),
    /// The moves of a plan have begun.
    Started(&'a ReassignmentGoal<'a>, ReassignmentPlan),
    Drained(DrainProgress, ReassignmentPlan),
}

/// How far a `drain` has got, in partitions.
pub(super) struct DrainProgress {
    pub(super) brokers: Vec<BrokerId>,
    pub(super) only_leaders: bool,
    /// Those that the brokers still lead.
    pub(super) leads: usize,
    /// Those of them that no move takes away.
    pub(super) stuck_leaders: Vec<PartitionArg>,
    /// Those that leave the brokers, and those of them that are still being copied.
    pub(super) moved: usize,
    pub(super) copies: usize,
    /// Those that keep a replica on the brokers.
    pub(super) kept: usize,
}

impl Moves<'_> {
    /// The reply, with the sentence about earlier throttles and with what the reassigner has found.
    pub(super) fn to_reply(
        &self,
        earlier_throttles: Option<String>,
        reassigner: Option<&ReassignmentStateMachine>,
    ) -> Reply {
        let rejected = match self {
            Moves::Requested(moves) => Some(&moves.rejected),
            _ => reassigner.map(ReassignmentStateMachine::rejected_moves),
        };
        let rejected = rejected.filter(|rejected| !rejected.is_empty());

        let (text, mut data) = match self {
            Moves::Planned(plan) => (plan.to_text(), plan.to_json()),
            Moves::Requested(moves) => render_requested(moves),
            Moves::Started(goal, plan) => render_started(goal, plan),
            Moves::Drained(progress, plan) => render_drained(progress, plan, rejected),
        };

        let mut sentences = vec![text];
        sentences.extend(earlier_throttles);
        if let Some(reassigner) = reassigner {
            sentences.extend_from_slice(reassigner.obstacles());
            let throttled = reassigner.permanently_throttled_topics().join(", ");
            if !throttled.is_empty() {
                sentences.push(format!(
                    "The brokers' throttle for {throttled} also applies to this move."
                ));
            }
        }
        if let Moves::Started(_, plan) | Moves::Drained(_, plan) = self {
            sentences.extend(plan.notes());
            plan.add_partitions_to_json(&mut data);
        }

        if let Some(rejected) = rejected {
            sentences.extend(rejection_summary(rejected));
            data["refused"] = rejected.keys().map(ToString::to_string).collect();
        }

        let text = sentences.join(" ");
        if rejected.is_some() || self.is_incomplete_drain() {
            return Reply::failed(text).with_partial_result("", String::new(), data);
        }
        let elections = match self {
            Moves::Started(_, plan) => plan.describe_elections(),
            _ => None,
        };
        sentences.extend(elections);
        Reply::success_with_data(text, data)
            .notice_if(self.changes_nothing())
            .with_detailed_text(sentences.join(" "))
            .with_warnings(reassigner.and_then(ReassignmentStateMachine::permanent_rates))
    }

    /// Whether the command has found nothing to move, to cancel or to elect.
    fn changes_nothing(&self) -> bool {
        match self {
            Moves::Planned(_) => false,
            Moves::Requested(moves) => moves.accepted.is_empty(),
            Moves::Started(_, plan) | Moves::Drained(_, plan) => {
                plan.moves.is_empty() && plan.elections.is_empty()
            }
        }
    }

    /// Whether it is a drain that has to leave a leader, or a partition that moves elsewhere.
    fn is_incomplete_drain(&self) -> bool {
        let Moves::Drained(progress, plan) = self else { return false };
        !progress.stuck_leaders.is_empty()
            || (!progress.only_leaders && !plan.moving_elsewhere.is_empty())
    }
}

fn render_requested(RequestedMoves { accepted, to, .. }: &RequestedMoves) -> (String, Value) {
    let names = Vec::from_iter(accepted.iter().map(ToString::to_string));
    let text = match to {
        Some(to) => format!("{}: moving to {}.", names.join(", "), join_ids(to)),
        None if names.is_empty() => "no reassignment in progress".to_owned(),
        None => format!("{}: called off.", names.join(", ")),
    };
    (text, json!({"partitions": names, "to": to}))
}

fn render_started(goal: &ReassignmentGoal<'_>, plan: &ReassignmentPlan) -> (String, Value) {
    let moving = plan.moves.len();
    if let ReassignmentGoal::Spread { topics, over: Some(to) } = goal {
        let to: BTreeSet<BrokerId> = to.iter().copied().collect();
        let what = topics.join(", ");
        let to = to.into_iter().collect::<Vec<_>>();
        let message = match moving {
            0 if plan.is_partial() => format!("{what}: no replica moves."),
            0 => format!("{what}: spread evenly over {} already.", join_ids(&to)),
            moving => format!(
                "{what}: {} moving, spread over {}.",
                format_partitions_are(moving),
                join_ids(&to)
            ),
        };
        let to: Vec<i32> = to.iter().map(|id| id.0).collect();
        return (message, json!({"topics": topics, "to": to, "moving": moving}));
    }

    let sentence = match (moving, goal) {
        (0, _) if plan.is_partial() => "No replica moves.".to_owned(),
        (0, ReassignmentGoal::Spread { .. }) => {
            "Spread evenly already: nothing has to move.".to_owned()
        }
        (0, ReassignmentGoal::ReplicationFactor { topic, count }) => {
            format!("{topic} has {} of each partition already.", format_replica_count(*count))
        }
        (0, _) => "Nothing has to move.".to_owned(),
        _ => format!("{} `reassign list` shows how far they are.", plan.summary()[0]),
    };
    (sentence, json!({"moving": moving, "bytes": plan.bytes_to_copy()}))
}

fn format_replica_count(number: usize) -> String {
    format_counted_noun(number, "replica")
}

/// The text and the JSON of a drain: what the brokers still lead, and what is copied or stays.
fn render_drained(
    progress: &DrainProgress,
    plan: &ReassignmentPlan,
    rejected: Option<&RejectedMoves>,
) -> (String, Value) {
    let &DrainProgress { only_leaders, leads, moved, copies, kept, .. } = progress;
    let drained = &progress.brokers;
    let subject = if drained.len() == 1 { "Broker" } else { "Brokers" };
    let verb = |one: &'static str, many: &'static str| if drained.len() == 1 { one } else { many };
    let subject = format!("{subject} {}", join_ids(drained));

    let mut text = match leads {
        0 => format!("{subject} {} no partition.", verb("leads", "lead")),
        leads => format!(
            "{subject} still {} {}.",
            verb("leads", "lead"),
            format_counted_noun(leads, "partition")
        ),
    };
    // A refused move has a reason of its own.
    let mut unelected = progress.stuck_leaders.clone();
    unelected.retain(|name| rejected.is_none_or(|rejected| !rejected.contains_key(name)));
    if !unelected.is_empty() {
        text.push_str(&format!(
            " No other replica of {} was elected: it has to be in sync.",
            format_partition_names(&unelected)
        ));
    }
    if copies > 0 {
        text.push_str(&format!(
            " {} still being copied to others: `reassign list` shows them.",
            format_partitions_are(copies)
        ));
    } else if moved > 0 {
        text.push_str(&format!(" {} copied to others.", format_partitions_were(moved)));
    }
    if kept > 0 && !only_leaders {
        let reason = if plan.cordoned.iter().all(|broker| drained.contains(broker)) {
            "there are no more brokers than replicas"
        } else {
            "no other broker can take a replica"
        };
        text.push_str(&format!(" {} here: {reason}.", format_partitions_keep(kept)));
    }

    let mut data = json!({
        "brokers": drained,
        "leads": leads,
        "copying": copies,
        "moved": moved - copies.min(moved),
        "kept": kept,
    });
    if !progress.stuck_leaders.is_empty() {
        data["still_led"] = progress.stuck_leaders.iter().map(ToString::to_string).collect();
    }
    (text, data)
}

fn format_partitions_are(number: usize) -> String {
    format!(
        "{} {}",
        format_counted_noun(number, "partition"),
        if number == 1 { "is" } else { "are" }
    )
}

fn format_partitions_were(number: usize) -> String {
    format!(
        "{} {}",
        format_counted_noun(number, "partition"),
        if number == 1 { "was" } else { "were" }
    )
}

fn format_partitions_keep(number: usize) -> String {
    format!(
        "{} {}",
        format_counted_noun(number, "partition"),
        if number == 1 { "keeps its replica" } else { "keep their replicas" }
    )
}
