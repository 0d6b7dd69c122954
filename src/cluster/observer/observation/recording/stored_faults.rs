//! Faults in the file of a recording, for `#[serde(with)]`.
//!
//! Files of earlier versions have only the glyph and the text of a fault, and only the text of an
//! event. Their migration is the one place that reads such texts, which can no longer change.

use super::super::active_faults::fault_badges;
use super::super::event_ring::EventDetail;
use kafkarium_faults::{ActiveFault, FaultGlyphKind, FaultId, FaultKind, FaultyConsumer, Link};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{FaultBadge, TimelineEventKind};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;

#[derive(Serialize, Deserialize)]
struct StoredFault {
    active: StoredDescription,
    chips: Vec<(BrokerId, FaultBadge)>,
    /// `None` in files of earlier versions.
    #[serde(default)]
    identity: Option<StoredIdentity>,
    #[serde(default)]
    consumer: Option<FaultyConsumer>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    process: Option<BrokerId>,
}

#[derive(Serialize, Deserialize)]
struct StoredDescription {
    kind: FaultGlyphKind,
    text: String,
    since_ms: u64,
    undo: String,
    links: Vec<Link>,
}

#[derive(Serialize, Deserialize)]
struct StoredIdentity {
    ids: Vec<FaultId>,
    kind: FaultKind,
    label: String,
}

pub(crate) fn serialize<S: Serializer>(
    faults: &[ActiveFault],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(faults.iter().map(|fault| {
        let ActiveFault {
            ids,
            kind,
            text,
            label,
            since_ms,
            undo,
            links,
            badges: _,
            process,
            consumer,
        } = fault.clone();
        StoredFault {
            active: StoredDescription { kind: kind.glyph(), text, since_ms, undo, links },
            chips: fault_badges(fault).collect(),
            identity: Some(StoredIdentity { ids, kind, label }),
            consumer,
            process,
        }
    }))
}

pub(crate) fn deserialize<'de, 'a, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Cow<'a, [ActiveFault]>, D::Error> {
    let fault = |(index, stored): (u64, StoredFault)| {
        let StoredIdentity { ids, kind, label } =
            stored.identity.unwrap_or_else(|| migrate_fault(index, &stored.active));
        let StoredDescription { text, since_ms, undo, links, .. } = stored.active;
        let badges = stored.chips.into_iter().map(|(id, badge)| (id, badge.text)).collect();
        ActiveFault {
            ids,
            kind,
            text,
            label,
            since_ms,
            undo,
            links,
            badges,
            process: stored.process,
            consumer: stored.consumer,
        }
    };
    Ok((0..).zip(Vec::deserialize(deserializer)?).map(fault).collect())
}

/// Derives the kind and the label of a fault from the glyph and the text that an earlier version
/// has stored. Its position in the list becomes its id.
fn migrate_fault(index: u64, stored: &StoredDescription) -> StoredIdentity {
    let words: Vec<&str> = stored.text.split(' ').collect();
    let kind = match (stored.kind, words.as_slice()) {
        (FaultGlyphKind::Down, _) => FaultKind::Down,
        (FaultGlyphKind::Suspended, _) => FaultKind::Suspended,
        (FaultGlyphKind::Cut, _) => FaultKind::LinkCut,
        (FaultGlyphKind::Slow, ["disk", ..]) => FaultKind::DiskSlow,
        (FaultGlyphKind::Slow, [.., "%"]) => FaultKind::LinkReorder,
        (FaultGlyphKind::Slow, [.., unit]) if unit.ends_with("/s") => FaultKind::LinkThrottle,
        (FaultGlyphKind::Slow, _) => FaultKind::LinkDelay,
        (FaultGlyphKind::Loss, ["link", .., "%"]) => FaultKind::LinkLoss,
        (FaultGlyphKind::Loss, ["link", ..]) => FaultKind::LinkHold,
        (FaultGlyphKind::Loss, ["next", "request", ..] | ["next", _, "requests", ..]) => {
            FaultKind::DroppedRequests
        }
        (FaultGlyphKind::Loss, ["next", ..]) => FaultKind::DroppedResponses,
        (FaultGlyphKind::Loss, _) => FaultKind::FailedRequests,
        (FaultGlyphKind::Disk, [.., "full"]) => FaultKind::DiskFull,
        (FaultGlyphKind::Disk, _) => FaultKind::DiskFailing,
        (FaultGlyphKind::Clock, _) => FaultKind::ClockSkew,
        (FaultGlyphKind::Access, ["certificate", ..]) => FaultKind::CertExpired,
        (FaultGlyphKind::Access, [.., "locked"]) => FaultKind::UserLocked,
        (FaultGlyphKind::Access, _) => FaultKind::PasswordChanged,
    };

    // The console shows the labels of links and disks only.
    let label = match words.as_slice() {
        ["link", _, _, _, "loses", label @ ..]
        | ["link", _, _, _, label @ ..]
        | ["disk", _, _, label @ ..] => label.join(" "),
        _ => String::new(),
    };
    StoredIdentity { ids: vec![FaultId(index)], kind, label }
}

/// The detail of an event that an earlier version has stored.
pub(super) fn migrate_event(kind: TimelineEventKind, text: &str) -> Option<EventDetail> {
    match kind {
        TimelineEventKind::BrokerDied if text.starts_with("kill") => Some(EventDetail::Killed),
        TimelineEventKind::Access if text.contains("has no right to") => {
            Some(EventDetail::AuthorizationFailed)
        }
        _ => None,
    }
}
