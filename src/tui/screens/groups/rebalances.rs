//! The list of a group's last rebalances, the newest first.

use crate::glyphs;
use crate::list::{Cell, Column, List};
use crate::numbers::{format_duration, pluralize};
use crate::theme::ColorRole;
use crate::widgets::panel::Panel;
use kafkarium_view::{ClusterView, GroupDetail, GroupRebalance, GroupState, RebalanceOutcome};

/// The rebalances, each as its index.
pub(super) fn rebalance_list<'a>(view: &'a ClusterView, group: &'a GroupDetail) -> List<'a, usize> {
    let is_now = move |at: usize| {
        let is_settled = matches!(
            group.state,
            GroupState::Stable | GroupState::Empty | GroupState::NoCoordinator
        );
        at == 0 && group.rebalances[at].effect.is_none() && !is_settled
    };
    let role = move |at: usize| if is_now(at) { ColorRole::Lag } else { ColorRole::Text };
    let outcome =
        move |at: usize| describe_rebalance(view, group, &group.rebalances[at], is_now(at));

    let columns = vec![
        Column::word("WHEN", move |at: &usize| {
            if is_now(*at) {
                return Cell::new("now", ColorRole::Text)
                    .with_glyph(glyphs::STARTING, ColorRole::Lag);
            }
            let age = format_duration(view.at_ms.saturating_sub(group.rebalances[*at].at_ms));
            Cell::new(format!("{age} ago"), ColorRole::Text)
                .with_glyph(glyphs::ALIVE, ColorRole::Sync)
        })
        .at_least(14),
        Column::number("GENERATION", move |at: &usize| {
            Cell::number(
                generation_after_rebalance(group, *at),
                |generation| generation.to_string(),
                ColorRole::Dim,
            )
        })
        .priority(1),
        Column::text("WHY", 20, move |at: &usize| {
            Cell::new(group.describe_cause(&group.rebalances[*at]), role(*at))
        })
        .preferring(44),
        Column::word("MEMBERS", move |at: &usize| Cell::new(outcome(*at).0, role(*at))).priority(3),
        Column::word("EFFECT", move |at: &usize| Cell::new(outcome(*at).1, ColorRole::Dim))
            .priority(2),
    ];

    List::new(columns, 0..group.rebalances.len())
        .titled(Panel::new("Rebalances").with_note("newest first"))
        .if_empty("none since this coordinator took over", ColorRole::Dim)
}

/// The generation after a rebalance; none if it is in progress, if another one interrupted it, or
/// if only the coordinator has moved.
fn generation_after_rebalance(group: &GroupDetail, at: usize) -> Option<i32> {
    let ended = group.rebalances[at].generation?;
    let next = group.rebalances[..at]
        .iter()
        .rev()
        .find_map(|later| later.generation)
        .unwrap_or(group.generation);
    (next > ended).then_some(ended + 1)
}

/// The members in a rebalance, and its effect.
fn describe_rebalance(
    view: &ClusterView,
    group: &GroupDetail,
    rebalance: &GroupRebalance,
    is_now: bool,
) -> (String, String) {
    let count = |members: usize| pluralize(members as u64, "member");
    match rebalance.effect {
        Some(RebalanceOutcome { took_ms, moved, members }) => {
            let moved = match moved {
                0 => "moved nothing".to_owned(),
                moved => format!("moved {}", pluralize(moved as u64, "partition")),
            };
            let took = took_ms.map(|took_ms| format!("took {}, ", format_duration(took_ms)));
            (count(members), took.unwrap_or_default() + &moved)
        }
        None if is_now => {
            let members = match (group.state, group.joined_members()) {
                (GroupState::Preparing, Some(joined)) => {
                    format!("{joined} of {} joined", group.members.len())
                }
                _ => count(group.members.len()),
            };

            let how =
                if group.reads_during_rebalance { "in progress for" } else { "reading paused for" };
            (
                members,
                format!("{how} {}", format_duration(view.at_ms.saturating_sub(rebalance.at_ms))),
            )
        }
        None => (String::new(), "interrupted by the next one".to_owned()),
    }
}
