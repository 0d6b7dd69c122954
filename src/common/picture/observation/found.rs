//! The active faults as commands of the language, the newest first, for the list of faults and the details of brokers.
//!
//! Invariants: a fault has the same text on live and simulated clusters, and the command that removes it.
//!
//! Not here: which brokers are down and which disks are slow (the hosts know).

use super::{Fault, LinkReport};
use crate::common::language::values::{LinkSpec, duration_text, link_end};
use crate::common::link::{CLIENTS, Link, LinkFaults, Links};
use crate::common::picture::view::{ActiveFault, FaultChip, FaultKind};
use crate::engine::time::signed_span;
use crate::protocol::ids::BrokerId;
use crate::sorted::{SortedMap, SortedSet, Sorting};
use std::time::Duration;

/// An offset of a clock, or a delay: `+5 s`, `−1.5 s`.
pub fn by(milliseconds: i64) -> String {
    signed_span(milliseconds).replace('-', "−")
}

/// A delay.
pub fn later(by: Duration) -> String {
    self::by(i64::try_from(by.as_millis()).unwrap_or(i64::MAX))
}

/// An active fault.
#[derive(Debug, Clone)]
pub struct Found {
    pub kind: FaultKind,
    /// `link 1 ⇄ 3 cut`.
    pub text: String,
    /// The command that ends it.
    pub undo: String,
    chips: Vec<(BrokerId, String)>,
    links: Vec<(BrokerId, BrokerId)>,
}

impl Found {
    /// A fault with the command that ends it.
    pub fn new(kind: FaultKind, text: String, undo: &str) -> Found {
        Found { kind, text, undo: undo.to_owned(), chips: Vec::new(), links: Vec::new() }
    }

    /// Sets the links that it acts on, sender and receiver.
    #[must_use]
    pub fn over(mut self, links: Vec<(BrokerId, BrokerId)>) -> Found {
        self.links = links;
        self
    }

    /// The brokers it acts on.
    pub fn brokers(&self) -> Vec<BrokerId> {
        self.chips.iter().map(|(broker, _)| *broker).collect()
    }

    /// Adds it to a broker's card. A chip has nine cells.
    #[must_use]
    pub fn on(mut self, broker: BrokerId, chip: &str) -> Found {
        self.chips.push((broker, chip.chars().take(9).collect()));
        self
    }
}

/// The faults for the console, the newest first. `since` returns the start of a fault by its text, in milliseconds of cluster time.
pub fn shown(found: Vec<Found>, mut since: impl FnMut(&str) -> u64) -> Vec<Fault> {
    let mut shown: Vec<Fault> = found
        .into_iter()
        .map(|Found { kind, text, undo, chips, links }| {
            let since_ms = since(&text);
            let chip = |(id, text)| (id, FaultChip { kind, text });
            Fault {
                active: ActiveFault { kind, text, since_ms, undo, links },
                chips: chips.into_iter().map(chip).collect(),
            }
        })
        .collect();
    shown.order_by_key(|fault| std::cmp::Reverse(fault.active.since_ms));
    shown
}

/// The faults of links, and the messages that will be dropped.
pub fn on_links(links: &Links) -> Vec<Found> {
    let mut found = Vec::new();
    let mut told = SortedSet::new();
    for ((from, to), faults) in links.faulty() {
        let both = links.faults((to, from)) == faults;
        // The clients come last in the text.
        let (from, to) = if both && from == CLIENTS { (to, from) } else { (from, to) };
        if both && !told.insert((from.min(to), from.max(to))) {
            continue;
        }
        let spec = LinkSpec { from: vec![from], to: vec![to], one_way: !both };
        let arrow = if both { "⇄" } else { "→" };
        for (kind, word) in words(faults, links.held((from, to))) {
            let text = format!("link {} {arrow} {} {word}", link_end(from), link_end(to));
            let of = |other: BrokerId| match kind {
                FaultKind::Cut if other == CLIENTS => "no client".to_owned(),
                FaultKind::Cut => format!("cut {other}"),
                _ => word.clone(),
            };
            let mut fault = Found::new(kind, text, &format!("link heal {spec}")).over(spec.directed());
            for (end, other) in [(from, to), (to, from)] {
                fault = if end == CLIENTS { fault } else { fault.on(end, &of(other)) };
            }
            found.push(fault);
        }
    }
    for drops in links.drops() {
        let half = if drops.of_responses { "response" } else { "request" };
        let which = if drops.left == 1 { half.to_owned() } else { format!("{} {half}s", drops.left) };
        let by = drops.by.map(|id| format!(" at {id}")).unwrap_or_default();
        let text = format!("next {which} of {}{by} dropped", drops.api);
        found.push(Found::new(FaultKind::Loss, text, "heal"));
    }
    found
}

/// The faults and the traffic of every link that has a fault or is counted.
pub fn reports(links: &Links, passed: &SortedMap<Link, (u64, u64)>) -> Vec<LinkReport> {
    let known: SortedSet<Link> = links.faulty().map(|(link, _)| link).chain(passed.keys().copied()).collect();
    let report = |link: Link| LinkReport {
        link,
        faults: links.faults(link),
        held: links.held(link),
        lost: links.lost(link),
        passed: passed.get(&link).copied(),
    };
    known.into_iter().map(report).collect()
}

fn words(faults: LinkFaults, held: usize) -> Vec<(FaultKind, String)> {
    let mut words = Vec::new();
    if faults.is_cut {
        words.push((FaultKind::Cut, "cut".to_owned()));
    }
    if !faults.delay.is_zero() || !faults.jitter.is_zero() {
        words.push((FaultKind::Slow, format!("+{}", duration_text(faults.delay))));
    }
    if let Some(rate) = faults.bytes_per_s {
        words.push((FaultKind::Slow, format!("{}/s", bytesize::ByteSize::b(rate).display().si())));
    }
    if faults.loss_per_million > 0 {
        words.push((FaultKind::Loss, format!("loses {} %", f64::from(faults.loss_per_million) / 10_000.0)));
    }
    if faults.reordered_per_million > 0 {
        let share = f64::from(faults.reordered_per_million) / 10_000.0;
        words.push((FaultKind::Slow, format!("reorders {share} %")));
    }
    if faults.is_held {
        words.push((FaultKind::Loss, format!("holds {held}")));
    }
    words
}
