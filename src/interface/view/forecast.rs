//! What a command is predicted to do, as values and as sentences.
//!
//! Invariant: a sentence about the future is made from a [`PredictedOutcome`]. The simulator tries
//! those on copies of a cluster (`cluster/sim/assessment`).
//!
//! Not here: the prediction itself (`observation/forecast`).

use crate::assessment::format_nodes;
use crate::{BrokerId, NodeName, PartitionCount, PartitionName};
use kafkarium_base::format::capitalize;

/// The effect of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PredictedCommandEffect {
    pub severity: CommandEffectSeverity,
    /// One or two sentences.
    pub text: String,
    /// What the text predicts about nodes and partitions.
    pub outcomes: Vec<PredictedOutcome>,
}

/// How severe an effect is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CommandEffectSeverity {
    /// Nothing gets worse.
    Harmless,
    /// Something waits, or a partition has one replica fewer.
    Notice,
    /// Something stops working or is lost.
    Severe,
    /// It cannot run now; the text says why.
    Refused,
}

/// Something that is true once the cluster has settled after a command. A list is never empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PredictedOutcome {
    /// The quorum loses its majority: only `left` of its `voters` run and are connected.
    QuorumLost {
        left: usize,
        voters: usize,
    },
    /// The quorum has no majority before and after the command.
    QuorumMissing,
    /// These brokers run and serve no client, because no controller unfences them.
    NotServing(Vec<BrokerId>),
    NoLeader(Vec<PartitionName>),
    /// Their ISR is smaller than `min.insync.replicas`.
    BelowMinIsr(Vec<PartitionName>),
    /// No write with `acks=all` succeeds in them: it waits, or is refused.
    WritesStop(Vec<PartitionName>),
    Fenced(Vec<BrokerId>),
    /// Another broker leads them.
    NewLeaders(Vec<PartitionName>),
    /// Another voter than this one is the controller.
    ControllerMoves(BrokerId),
    UnderReplicated(Vec<PartitionName>),
}

impl PredictedCommandEffect {
    /// An effect that states the present, or what a command itself does.
    pub fn new(severity: CommandEffectSeverity, text: impl Into<String>) -> PredictedCommandEffect {
        PredictedCommandEffect { severity, text: text.into(), outcomes: Vec::new() }
    }

    /// The effect of the first two outcomes, which have to be the worst; `None` without any.
    pub fn of_outcomes(mut outcomes: Vec<PredictedOutcome>) -> Option<PredictedCommandEffect> {
        outcomes.truncate(2);
        let severity = outcomes.iter().map(PredictedOutcome::severity).max()?;
        let text = Vec::from_iter(outcomes.iter().map(PredictedOutcome::sentence)).join(" ");
        Some(PredictedCommandEffect { severity, text, outcomes })
    }

    /// Its text, and then ever shorter forms of it.
    pub fn texts(&self) -> Vec<String> {
        let mut texts = vec![self.text.clone()];
        let short = Vec::from_iter(self.outcomes.iter().map(PredictedOutcome::short_sentence));
        texts.extend((1..=short.len()).rev().map(|count| short[..count].join(" ")));

        // Any other text loses its last sentences, and then the clause after a colon.
        let ends = self.text.rmatch_indices(". ").chain(self.text.rmatch_indices(": "));
        texts.extend(ends.map(|(end, _)| format!("{}.", &self.text[..end])));
        texts
    }
}

impl PredictedOutcome {
    pub fn severity(&self) -> CommandEffectSeverity {
        match self {
            Self::QuorumLost { .. } | Self::NotServing(_) => CommandEffectSeverity::Severe,
            Self::NoLeader(_) | Self::BelowMinIsr(_) | Self::WritesStop(_) => {
                CommandEffectSeverity::Severe
            }
            Self::QuorumMissing | Self::Fenced(_) | Self::NewLeaders(_) => {
                CommandEffectSeverity::Notice
            }
            Self::ControllerMoves(_) | Self::UnderReplicated(_) => CommandEffectSeverity::Notice,
        }
    }

    /// The outcome in as few words as possible.
    fn short_sentence(&self) -> String {
        match self {
            Self::QuorumLost { .. } | Self::QuorumMissing => "No controller.".to_owned(),
            Self::NotServing(_) => "No service without a controller.".to_owned(),
            Self::NoLeader(names) => format!("No leader in {}.", format_partition_names(names)),
            Self::BelowMinIsr(names) | Self::WritesStop(names) => {
                format!("No acks=all in {}.", format_partition_names(names))
            }
            Self::NewLeaders(names) => format!("New leader in {}.", format_partition_names(names)),
            Self::UnderReplicated(names) => {
                format!("{} under-replicated.", format_partition_names(names))
            }
            Self::Fenced(_) | Self::ControllerMoves(_) => self.sentence(),
        }
    }

    /// The outcome as a sentence for the user who is about to run the command.
    fn sentence(&self) -> String {
        let brokers = |ids: &[BrokerId]| {
            format_nodes(&Vec::from_iter(
                ids.iter().map(|&id| NodeName { id, is_dedicated_controller: false }),
            ))
        };

        match self {
            Self::QuorumLost { left, voters } => {
                format!("Leaves {left} of {voters} voters: no controller.")
            }
            Self::QuorumMissing => "There is no controller.".to_owned(),
            Self::NotServing(ids) => {
                format!("{} cannot serve clients without a controller.", capitalize(&brokers(ids)))
            }
            Self::NoLeader(names) => {
                format!(
                    "{}.",
                    partitions_with_verb(names, "loses its leader", "lose their leaders")
                )
            }
            Self::BelowMinIsr(names) => {
                format!(
                    "{} acks=all: below min ISR.",
                    partitions_with_verb(names, "then refuses", "then refuse")
                )
            }
            Self::WritesStop(names) => {
                format!("Writes with acks=all stop in {}.", format_partition_names(names))
            }
            Self::Fenced(ids) => format!("The controller fences {}.", brokers(ids)),
            Self::NewLeaders(names) => {
                format!("{}.", partitions_with_verb(names, "gets a new leader", "get new leaders"))
            }
            Self::ControllerMoves(_) => "The controller moves.".to_owned(),
            Self::UnderReplicated(names) => {
                format!("{} under-replicated.", partitions_with_verb(names, "is then", "are then"))
            }
        }
    }
}

/// The only partition of the users, or else their number. Internal partitions count only if there
/// are no others.
pub fn format_partition_names(names: &[PartitionName]) -> String {
    let count = PartitionCount::of(names).shortened();
    match names.iter().min_by_key(|name| name.is_internal()) {
        Some(only) if count.total() == 1 => only.to_string(),
        _ => count.to_string(),
    }
}

/// The same with the verb that agrees with it.
pub fn partitions_with_verb(names: &[PartitionName], singular: &str, plural: &str) -> String {
    let is_one = PartitionCount::of(names).shortened().total() == 1;
    format!("{} {}", format_partition_names(names), if is_one { singular } else { plural })
}
