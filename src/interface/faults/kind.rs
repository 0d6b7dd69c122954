//! The kinds of faults, each with its glyph, its category of events and its explanation.

use serde::{Deserialize, Serialize};

/// A [`Fault`](crate::Fault) without its parameters. Recordings store the names of the variants.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::VariantArray,
)]
pub enum FaultKind {
    Down,
    Suspended,
    LinkCut,
    LinkDelay,
    LinkLoss,
    LinkReorder,
    LinkHold,
    LinkThrottle,
    DroppedRequests,
    DroppedResponses,
    FailedRequests,
    DiskSlow,
    DiskFull,
    DiskFailing,
    ClockSkew,
    CertExpired,
    UserLocked,
    PasswordChanged,
    ConsumerPaused,
    ConsumerSlow,
}

/// The category of the event that reports a fault: `sort` in JSON, and its kind on the timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultCategory {
    LinkCut,
    LinkSlow,
    LinkLossy,
    DiskSlow,
    DiskFault,
    Clock,
    Access,
    Consumer,
}

/// Kinds of fault, for their glyph.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FaultGlyphKind {
    /// The broker is gone: killed, power lost, stopped.
    Down,
    /// Frozen.
    Suspended,
    /// A link is cut.
    Cut,
    /// A disk, link or consumer is slow, or throttled.
    Slow,
    /// A link loses or holds messages.
    Loss,
    /// A disk is full or damaged.
    Disk,
    /// A clock runs ahead or behind.
    Clock,
    /// Clients are refused: a certificate has expired, or a user cannot log in.
    Access,
}

impl FaultKind {
    /// Every kind, for tests that cover all.
    pub const ALL: &[FaultKind] = <FaultKind as strum::VariantArray>::VARIANTS;

    pub fn glyph(self) -> FaultGlyphKind {
        match self {
            Self::Down => FaultGlyphKind::Down,
            Self::Suspended | Self::ConsumerPaused => FaultGlyphKind::Suspended,
            Self::LinkCut => FaultGlyphKind::Cut,
            Self::LinkDelay
            | Self::LinkReorder
            | Self::LinkThrottle
            | Self::DiskSlow
            | Self::ConsumerSlow => FaultGlyphKind::Slow,
            Self::LinkLoss
            | Self::LinkHold
            | Self::DroppedRequests
            | Self::DroppedResponses
            | Self::FailedRequests => FaultGlyphKind::Loss,
            Self::DiskFull | Self::DiskFailing => FaultGlyphKind::Disk,
            Self::ClockSkew => FaultGlyphKind::Clock,
            Self::CertExpired | Self::UserLocked | Self::PasswordChanged => FaultGlyphKind::Access,
        }
    }

    /// `None`: the event of the broker's process reports the fault.
    pub fn category(self) -> Option<FaultCategory> {
        Some(match self {
            Self::Down | Self::Suspended => return None,
            Self::LinkCut => FaultCategory::LinkCut,
            Self::LinkDelay | Self::LinkThrottle => FaultCategory::LinkSlow,
            Self::LinkLoss
            | Self::LinkReorder
            | Self::LinkHold
            | Self::DroppedRequests
            | Self::DroppedResponses
            | Self::FailedRequests => FaultCategory::LinkLossy,
            Self::DiskSlow => FaultCategory::DiskSlow,
            Self::DiskFull | Self::DiskFailing => FaultCategory::DiskFault,
            Self::ClockSkew => FaultCategory::Clock,
            Self::CertExpired | Self::UserLocked | Self::PasswordChanged => FaultCategory::Access,
            Self::ConsumerPaused | Self::ConsumerSlow => FaultCategory::Consumer,
        })
    }

    /// The effect, as the end of a sentence. A client's link is a TCP connection, which loses no
    /// data.
    pub(crate) fn effect(self, is_client_link: bool) -> &'static str {
        match self {
            Self::Down => "its replicas are offline, and its partitions need other leaders.",
            Self::Suspended => "it does not answer, and its sockets stay open.",
            Self::LinkCut if is_client_link => {
                "connections stay open and pass no data, so requests time out."
            }
            Self::LinkCut => "messages over it are lost, and neither side gets an error.",
            Self::LinkDelay => "each message over it arrives later, in its order.",
            Self::LinkLoss if is_client_link => {
                "TCP sends lost packets again, so some messages arrive late."
            }
            Self::LinkLoss => {
                "the sender repeats a request that gets no response within its timeout."
            }
            Self::LinkReorder if is_client_link => {
                "some messages are seconds late, so a retry can overtake them."
            }
            Self::LinkReorder => "some messages arrive after later ones.",
            Self::LinkHold => "messages wait, and arrive together when the link is released.",
            Self::LinkThrottle => "messages queue up when the traffic exceeds this rate.",
            Self::DroppedRequests => {
                "the broker does not execute the request, and the sender gets no response."
            }
            Self::DroppedResponses => {
                "the broker executes the request, but the sender gets no response."
            }
            Self::FailedRequests => "the client receives this error in the broker's response.",
            Self::DiskSlow => "acks=all waits for it, as long as it is in sync.",
            Self::DiskFull => "a write fails, and a broker that cannot write ends.",
            Self::DiskFailing => "a broker that cannot read or write its log ends.",
            Self::ClockSkew => {
                "it stamps records and judges their age by that; sessions and elections do not go \
                 by it."
            }
            Self::CertExpired => "new TLS connections to the broker fail; open ones continue.",
            Self::UserLocked => "new logins of the user fail; open connections continue.",
            Self::PasswordChanged => {
                "new logins with the old password fail; open connections continue."
            }
            Self::ConsumerPaused => {
                "it reads nothing, and its group removes it after the session timeout."
            }
            Self::ConsumerSlow => "its lag grows while producers write more than it processes.",
        }
    }
}
