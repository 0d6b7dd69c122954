//! Predicts the effect of a command on an attached cluster.
//!
//! Invariant: data that is not known yet, or that the cluster refuses, is named as unknown.
//!
//! Not here: predictions from known data (`observation::forecast`).

use super::handle::AttachedCluster;
use super::observer_state::AttachedObserverState;
use kafkarium_command::retention::Retention;
use kafkarium_command::{Command, ConfigResourceArg, GroupCommand, TopicCommand};
use kafkarium_view::{CommandEffectSeverity, PredictedCommandEffect};

impl AttachedCluster {
    /// What a command would do now, or why it is refused.
    pub(super) fn predict_effect(&self, command: &Command) -> Option<PredictedCommandEffect> {
        if let Some(reason) = self.command_rejection_reason(command) {
            return Some(PredictedCommandEffect::new(
                CommandEffectSeverity::Refused,
                format!("{reason}."),
            ));
        }

        let observed = self.inner.lock_state();
        match observed.unknown_data_warning(command) {
            Some((severity, text)) => Some(PredictedCommandEffect::new(severity, text)),
            None => observed.observer.predict_effect(command),
        }
    }
}

impl AttachedObserverState {
    /// The warning for a command that concerns unknown data.
    fn unknown_data_warning(&self, command: &Command) -> Option<(CommandEffectSeverity, String)> {
        match command {
            command if command.may_expire_records() => {
                let (severity, text) = match self.deletes_records(command) {
                    Some(false) => (CommandEffectSeverity::Harmless, Retention::KEEPS_RECORDS),
                    Some(true) => (CommandEffectSeverity::Severe, Retention::DELETES_RECORDS),
                    None => (
                        CommandEffectSeverity::Severe,
                        "If the new limit is lower, records beyond it are deleted for good.",
                    ),
                };
                Some((severity, text.to_owned()))
            }

            Command::Group(group) if group.is_mutating() => self.unknown_group_warning(group),

            Command::Topic(topic) if !self.poll_status.knows_topics => {
                let name = match topic {
                    TopicCommand::Delete { names, .. } => names.first()?,
                    TopicCommand::Alter { name, .. } | TopicCommand::Empty { name } => name,
                    TopicCommand::DeleteRecords { target, .. } => &target.partition.topic,
                    _ => return None,
                };
                let text = format!("Whether there is a topic {name} is not known yet.");
                Some((CommandEffectSeverity::Notice, text))
            }
            _ => None,
        }
    }

    /// Whether new settings delete records; `None` if that is not known. Only the settings of
    /// topics in view are up to date, and they do not include the default behind an override.
    fn deletes_records(&self, command: &Command) -> Option<bool> {
        let (ConfigResourceArg::Topic(topic), set, delete) = command.config_changes()? else {
            return None;
        };
        if !self.scope.topics.contains(&topic) {
            return None;
        }

        let settings = self.observer.topic_settings(&topic)?;
        let before =
            |name: &str| settings.iter().find(|setting| setting.name == name)?.value.as_deref();
        let after = |name: &str| match set.iter().rfind(|setting| setting.key == name) {
            _ if delete.iter().any(|key| key == name) => None,
            Some(setting) => Some(setting.value.as_str()),
            None => before(name),
        };
        Some(Retention::from_settings(after)?.deletes_more_than(Retention::from_settings(before)?))
    }

    fn unknown_group_warning(
        &self,
        command: &GroupCommand,
    ) -> Option<(CommandEffectSeverity, String)> {
        match command {
            GroupCommand::Delete { names, .. } => names
                .iter()
                .filter_map(|name| self.unknown_offsets_warning(name, "is removed"))
                .max(),
            GroupCommand::DeleteOffsets { name, topic } => {
                self.unknown_offsets_warning(name, &format!("for {topic} is removed"))
            }
            GroupCommand::Reset { name, .. } => {
                self.unknown_offsets_warning(name, "is overwritten")
            }
            GroupCommand::List { .. } | GroupCommand::Describe { .. } => None,
        }
    }

    /// The warning for a command with this `effect` on a group's offsets, while those are unknown.
    fn unknown_offsets_warning(
        &self,
        name: &str,
        effect: &str,
    ) -> Option<(CommandEffectSeverity, String)> {
        let is_listed = self.observer.group_names(usize::MAX).iter().any(|known| **known == *name);
        let severity = match is_listed {
            false if !self.poll_status.knows_groups => CommandEffectSeverity::Notice,
            true if self.observer.awaits_group_offsets(name) => CommandEffectSeverity::Severe,
            _ => return None,
        };

        let text =
            format!("What {name} has committed {effect}. How much that is is not known yet.");
        Some((severity, text))
    }
}
