//! The faults of a broker or controller in a few cells: `✕ cut from 2, 3`, `≈ +200 ms, 1 more`.
//!
//! Invariant: one fault never stands for several. A text that has no room for all of them gives
//! their number.

use super::mark;
use crate::pen::{longest_fitting, width};
use crate::theme::ColorRole;
use kafkarium_faults::{CLIENTS, FaultKind};
use kafkarium_view::{BrokerCard, BrokerId, ClusterView, FaultGlyphKind};
use std::collections::BTreeSet;

/// One fault of a node, or all of its cut links.
pub(crate) struct FaultSummary {
    pub role: ColorRole,
    /// Each with the symbol, the longest first.
    forms: Vec<String>,
    /// How many faults it describes.
    count: usize,
}

impl FaultSummary {
    pub(crate) fn longest_fitting(&self, cells: u16) -> String {
        longest_fitting(&Vec::from_iter(self.forms.iter().map(String::as_str)), cells).to_owned()
    }
}

/// The nodes and clients that a node has a cut link to or from.
fn cut_peers(view: &ClusterView, node: BrokerId) -> BTreeSet<BrokerId> {
    let links = view
        .faults
        .iter()
        .filter(|fault| fault.kind == FaultKind::LinkCut)
        .flat_map(|fault| &fault.links);
    links
        .filter(|(from, to)| *from == node || *to == node)
        .map(|(from, to)| if *from == node { *to } else { *from })
        .collect()
}

/// Whether a node's only faults are its cut links to one node that is cut off from others too.
pub(crate) fn is_far_end_of_cut(view: &ClusterView, card: &BrokerCard) -> bool {
    let [peer] = Vec::from_iter(cut_peers(view, card.id))[..] else { return false };
    peer != CLIENTS
        && cut_peers(view, peer).len() > 1
        && card.faults.iter().all(|badge| badge.kind == FaultGlyphKind::Cut)
}

/// The texts for cut links to several peers, the longest first.
fn describe_cuts(peers: &BTreeSet<BrokerId>) -> Vec<String> {
    let names: Vec<String> = peers
        .iter()
        .map(|id| if *id == CLIENTS { "clients".to_owned() } else { id.to_string() })
        .collect();
    vec![
        format!("cut from {}", names.join(", ")),
        format!("cut from {}", names.join(",")),
        format!("{} cuts", names.len()),
    ]
}

/// The faults of a node, the newest first.
pub(crate) fn summarize(view: &ClusterView, card: &BrokerCard) -> Vec<FaultSummary> {
    let peers = cut_peers(view, card.id);
    let mut summaries = Vec::new();
    let mut has_cuts = false;
    for badge in &card.faults {
        let indicator = mark::fault_indicator(badge.kind);
        let (forms, count) = match badge.kind {
            FaultGlyphKind::Cut if peers.len() > 1 && std::mem::replace(&mut has_cuts, true) => {
                continue;
            }
            FaultGlyphKind::Cut if peers.len() > 1 => (describe_cuts(&peers), peers.len()),
            _ => (vec![badge.text.clone(), indicator.label.to_owned()], 1),
        };
        let forms = forms.iter().map(|form| format!("{} {form}", indicator.glyph)).collect();
        summaries.push(FaultSummary { role: indicator.role, forms, count });
    }
    summaries
}

/// All faults of a node in one text of at most `cells` cells if that is possible, and its colour;
/// `None` without faults.
pub(crate) fn in_one_line(
    view: &ClusterView,
    card: &BrokerCard,
    cells: u16,
) -> Option<(String, ColorRole)> {
    let summaries = summarize(view, card);
    let (first, others) = summaries.split_first()?;
    if others.is_empty() {
        return Some((first.longest_fitting(cells), first.role));
    }

    let all = Vec::from_iter(summaries.iter().map(|summary| summary.forms[0].as_str())).join("  ");
    let other_count: usize = others.iter().map(|summary| summary.count).sum();
    let more = format!(", {other_count} more");
    let first_and_more = first.longest_fitting(cells.saturating_sub(width(&more))) + &more;
    let number = format!("{} faults", first.count + other_count);
    Some((longest_fitting(&[&all, &first_and_more, &number], cells).to_owned(), first.role))
}
