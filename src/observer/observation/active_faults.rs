//! The active faults as commands of the language, the newest first, for the list of faults and the details of brokers.
//!
//! Invariants: a fault has the same text on live and simulated clusters, and the command that removes it.
//!
//! Not here: which brokers are down and which disks are slow (the hosts know).

use super::{DisplayedFault, NetworkLinkReport};
use crate::view::{ActiveFault, FaultBadge, FaultGlyphKind};
use kafkarium_command::link_faults::{CLIENTS, Link, LinkFaultTable, LinkFaults};
use kafkarium_command::values::{LinkSelector, format_duration_arg, format_link_end};
use kafkarium_engine::time::Instant;
use kafkarium_engine::time::format_signed_duration;
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// An offset of a clock, or a delay: `+5 s`, `−1.5 s`.
pub fn format_signed_ms(milliseconds: i64) -> String {
    format_signed_duration(milliseconds).replace('-', "−")
}

/// A delay.
pub fn format_delay(delay: Duration) -> String {
    self::format_signed_ms(i64::try_from(delay.as_millis()).unwrap_or(i64::MAX))
}

/// An active fault.
#[derive(Debug, Clone)]
pub struct ActiveFaultDescription {
    pub kind: FaultGlyphKind,
    /// `link 1 ⇄ 3 cut`.
    pub text: String,
    /// The command that ends it.
    pub undo: String,
    chips: Vec<(BrokerId, String)>,
    links: Vec<(BrokerId, BrokerId)>,
}

impl ActiveFaultDescription {
    /// A fault with the command that ends it.
    pub fn new(kind: FaultGlyphKind, text: String, undo: &str) -> ActiveFaultDescription {
        ActiveFaultDescription { kind, text, undo: undo.to_owned(), chips: Vec::new(), links: Vec::new() }
    }

    /// Sets the links that it acts on, sender and receiver.
    #[must_use]
    pub fn with_links(mut self, links: Vec<(BrokerId, BrokerId)>) -> ActiveFaultDescription {
        self.links = links;
        self
    }

    /// The brokers it acts on.
    pub fn brokers(&self) -> Vec<BrokerId> {
        self.chips.iter().map(|(broker, _)| *broker).collect()
    }

    /// Adds it to a broker's card. A chip has nine cells.
    #[must_use]
    pub fn with_broker_label(mut self, broker: BrokerId, chip: &str) -> ActiveFaultDescription {
        self.chips.push((broker, chip.chars().take(9).collect()));
        self
    }
}

/// The faults for the console, the newest first. `since` returns the start of a fault by its text, in milliseconds of cluster time.
pub fn to_displayed_faults(
    found: Vec<ActiveFaultDescription>,
    mut since: impl FnMut(&str) -> u64,
) -> Vec<DisplayedFault> {
    let mut faults: Vec<DisplayedFault> = found
        .into_iter()
        .map(|ActiveFaultDescription { kind, text, undo, chips, links }| {
            let since_ms = since(&text);
            let chip = |(id, text)| (id, FaultBadge { kind, text });
            DisplayedFault {
                active: ActiveFault { kind, text, since_ms, undo, links },
                chips: chips.into_iter().map(chip).collect(),
            }
        })
        .collect();
    faults.sort_by_key(|fault| std::cmp::Reverse(fault.active.since_ms));
    faults
}

/// The faults of links, and the messages that will be dropped.
pub fn describe_link_faults(links: &LinkFaultTable, now: Instant) -> Vec<ActiveFaultDescription> {
    let mut found = Vec::new();
    let mut listed = BTreeSet::new();
    for ((from, to), faults) in links.faulty_links() {
        let both = links.faults((to, from)) == faults;
        // The clients come last in the text.
        let (from, to) = if both && from == CLIENTS { (to, from) } else { (from, to) };
        if both && !listed.insert((from.min(to), from.max(to))) {
            continue;
        }
        let spec = LinkSelector::new(vec![from], vec![to], !both);
        let arrow = if both { "⇄" } else { "→" };
        for (kind, label) in fault_labels(faults, links.held_message_count((from, to))) {
            let text = format!("link {} {arrow} {} {label}", format_link_end(from), format_link_end(to));
            let of = |other: BrokerId| match kind {
                FaultGlyphKind::Cut if other == CLIENTS => "no client".to_owned(),
                FaultGlyphKind::Cut => format!("cut {other}"),
                _ => label.clone(),
            };
            let mut fault =
                ActiveFaultDescription::new(kind, text, &format!("link heal {spec}")).with_links(spec.directed_links());
            for (end, other) in [(from, to), (to, from)] {
                fault = if end == CLIENTS { fault } else { fault.with_broker_label(end, &of(other)) };
            }
            found.push(fault);
        }
    }
    for drops in links.pending_drop_rules() {
        let half = if drops.drops_responses { "response" } else { "request" };
        let which = if drops.remaining == 1 { half.to_owned() } else { format!("{} {half}s", drops.remaining) };
        let at = drops.sender.map(|id| format!(" at {id}")).unwrap_or_default();
        let text = format!("next {which} of {}{at} dropped", drops.api);
        found.push(ActiveFaultDescription::new(FaultGlyphKind::Loss, text, "heal"));
    }
    for rule in links.error_rules.active(now) {
        let (args, api) = (&rule.args, rule.args.api.name());
        let parts = [
            args.client.as_ref().map(|client| format!(" of {client}")),
            args.topic.as_ref().map(|topic| format!(" for {topic}")),
            args.broker.map(|id| format!(" at {id}")),
            Some(format!(" fails with {}", args.error)),
            args.share.map(|share| format!(", {share}")),
            rule.remaining.map(|remaining| format!(", {remaining} more")),
        ];
        let text = format!("{api}{}", parts.into_iter().flatten().collect::<String>());
        found.push(ActiveFaultDescription::new(FaultGlyphKind::Loss, text, &format!("fail {api} NONE")));
    }
    found
}

/// The faults and the traffic of every link that has a fault or is counted.
pub fn link_reports(links: &LinkFaultTable, passed: &BTreeMap<Link, (u64, u64)>) -> Vec<NetworkLinkReport> {
    let known: BTreeSet<Link> = links.faulty_links().map(|(link, _)| link).chain(passed.keys().copied()).collect();
    let report = |link: Link| NetworkLinkReport {
        link,
        faults: links.faults(link),
        held: links.held_message_count(link),
        lost: links.lost_message_count(link),
        passed: passed.get(&link).copied(),
    };
    known.into_iter().map(report).collect()
}

fn fault_labels(faults: LinkFaults, held: usize) -> Vec<(FaultGlyphKind, String)> {
    let mut labels = Vec::new();
    if faults.is_cut {
        labels.push((FaultGlyphKind::Cut, "cut".to_owned()));
    }
    if !faults.delay.is_zero() || !faults.jitter.is_zero() {
        labels.push((FaultGlyphKind::Slow, format!("+{}", format_duration_arg(faults.delay))));
    }
    if let Some(rate) = faults.bytes_per_s {
        labels.push((FaultGlyphKind::Slow, format!("{}/s", bytesize::ByteSize::b(rate).display().si())));
    }
    if faults.loss_per_million > 0 {
        labels.push((FaultGlyphKind::Loss, format!("loses {} %", f64::from(faults.loss_per_million) / 10_000.0)));
    }
    if faults.reordered_per_million > 0 {
        let share = f64::from(faults.reordered_per_million) / 10_000.0;
        labels.push((FaultGlyphKind::Slow, format!("reorders {share} %")));
    }
    if faults.is_held {
        labels.push((FaultGlyphKind::Loss, format!("holds {held}")));
    }
    labels
}
