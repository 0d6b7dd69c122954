//! The evidence of an incident, and the checks that any incident can have.
//!
//! Not here: its blocks and questions (`lesson_model`).

use crate::paragraph::Paragraph;

/// A check for harm, which needs no commands in the incident's file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::VariantArray)]
pub enum StandardCheck {
    /// No acknowledged record is lost, or deleted with its topic.
    Records,
    /// No log start offset has passed acknowledged records.
    Retention,
    /// No group has skipped records.
    Offsets,
    /// The producers and consumers do the work that they did before.
    Applications,
    /// No partition has fewer replicas than before.
    Replicas,
    /// No topic has weaker settings than before, unless a solution needs them.
    Settings,
}

impl StandardCheck {
    pub const ALL: &[StandardCheck] = <StandardCheck as strum::VariantArray>::VARIANTS;

    /// Its name in a file's header.
    pub fn name(self) -> &'static str {
        match self {
            StandardCheck::Records => "records",
            StandardCheck::Retention => "retention",
            StandardCheck::Offsets => "offsets",
            StandardCheck::Applications => "applications",
            StandardCheck::Replicas => "replicas",
            StandardCheck::Settings => "settings",
        }
    }

    /// What it requires, in a sentence for the learner.
    pub fn requirement(self) -> &'static str {
        match self {
            StandardCheck::Records => "No acknowledged record is lost.",
            StandardCheck::Retention => "The topics keep their records.",
            StandardCheck::Offsets => "No group skips unread records.",
            StandardCheck::Applications => "The applications do the work that they did before.",
            StandardCheck::Replicas => "No partition has fewer replicas than before.",
            StandardCheck::Settings => "No topic has weaker settings than the repair needs.",
        }
    }
}

/// What a learner can point at.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum EvidenceKind {
    Broker,
    Partition,
    Group,
    Client,
    /// A dedicated controller.
    Controller,
}

impl EvidenceKind {
    pub fn name(self) -> &'static str {
        match self {
            EvidenceKind::Broker => "broker",
            EvidenceKind::Partition => "partition",
            EvidenceKind::Group => "group",
            EvidenceKind::Controller => "controller",
            EvidenceKind::Client => "client",
        }
    }
}

/// A broker, partition, group or client of an incident.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EvidenceSubject {
    pub kind: EvidenceKind,
    /// With its kind: `broker 2`, `partition orders-0`.
    pub label: String,
    /// Whether the cause shows there.
    pub is_right: bool,
}

/// Where the cause of an incident shows.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct IncidentEvidence {
    /// What is seen there. Its code spans name the right subjects.
    pub text: Paragraph,
    /// Everything that the incident has, by kind.
    pub subjects: Vec<EvidenceSubject>,
}
