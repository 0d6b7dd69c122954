//! Predicts the effects of commands on topics and partitions: changes, elections and reassignments.

use super::super::partition::ObservedPartition;
use super::Forecaster;
use super::{
    PLANNED_MAX, format_bytes, format_partition_count, format_replica_count, predicted_effect,
    rejection_effect,
};
use kafkarium_base::format::format_counted_noun;
use kafkarium_command::placement::{
    ClusterReplicaPlacement, CurrentPartitionPlacement, ReassignmentGoal, describe_cordons,
};
use kafkarium_command::values::{PartitionArg, join_ids};
use kafkarium_command::{Command, TopicCommand, resolve_selector};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{CommandEffectSeverity, PredictedCommandEffect, PredictedOutcome};
use std::collections::BTreeSet;

impl Forecaster<'_> {
    /// Why a command for topics would be refused, or what it would remove or reorder.
    pub(super) fn predict_topic_command(
        &self,
        command: &TopicCommand,
    ) -> Option<PredictedCommandEffect> {
        let find = |name: &str| self.image.topic_by_name(name);
        let missing = |name: &str| {
            predicted_effect(CommandEffectSeverity::Refused, format!("There is no topic {name}."))
        };

        match command {
            TopicCommand::Create { name, .. } if find(name).is_some() => predicted_effect(
                CommandEffectSeverity::Refused,
                format!("There is a topic {name} already."),
            ),
            TopicCommand::Create { replicas: Some(replicas), .. } => {
                // Brokers that are down count: they create their replicas when they are back.
                let known = self.brokers.iter().filter(|node| !node.is_controller_only).count();
                let requested = usize::try_from(*replicas).unwrap_or(0);
                if requested <= known {
                    return None;
                }
                predicted_effect(
                    CommandEffectSeverity::Refused,
                    format!("{requested} replicas need {requested} brokers and there are {known}."),
                )
            }
            TopicCommand::Delete { names, if_exists } => super::deletion_effect(
                names,
                |name| *if_exists && find(name).is_none(),
                |name| self.predict_topic_deletion(name),
            ),
            TopicCommand::Alter { name, partitions: Some(requested), .. } => {
                let Some(topic) = find(name) else { return missing(name) };
                let have = topic.partitions.len();
                if usize::try_from(*requested).unwrap_or(0) <= have {
                    return predicted_effect(
                        CommandEffectSeverity::Refused,
                        format!(
                            "{name} has {}, and they can only grow.",
                            format_partition_count(have)
                        ),
                    );
                }
                predicted_effect(
                    CommandEffectSeverity::Notice,
                    "Keys go to other partitions from then on; their order holds only within one.",
                )
            }
            TopicCommand::Empty { name } => {
                let Some(topic) = find(name) else { return missing(name) };
                let partitions = format_partition_count(topic.partitions.len());
                predicted_effect(
                    CommandEffectSeverity::Severe,
                    format!("This removes all records in {partitions}. The topic stays."),
                )
            }
            TopicCommand::DeleteRecords { target, before } => {
                let partition = &target.partition;
                if !target.is_explicit && find(&partition.to_string()).is_some() {
                    return predicted_effect(
                        CommandEffectSeverity::Refused,
                        target.ambiguity_error(),
                    );
                }

                let Some(known) = self.partitions.find(partition) else {
                    return predicted_effect(
                        CommandEffectSeverity::Refused,
                        format!("There is no partition {partition}."),
                    );
                };
                let leader = known.reachable_leader(self.liveness)?;
                let until = before.or(self.coverage.high_watermark(known));
                let end = self.coverage.log_end(known, leader, self.liveness);
                let start = self.coverage.log_start(known, leader);
                let (Some(until), Some(end), Some(start)) = (until, end, start) else {
                    return predicted_effect(
                        CommandEffectSeverity::Severe,
                        format!("This removes records of {partition}. How many is not known."),
                    );
                };

                let removed = until.min(end) - start;
                if removed <= 0 {
                    return None;
                }
                predicted_effect(
                    CommandEffectSeverity::Severe,
                    format!(
                        "This removes {} of {partition}.",
                        format_counted_noun(removed, "record")
                    ),
                )
            }
            _ => None,
        }
    }

    fn predict_topic_deletion(&self, name: &str) -> Option<PredictedCommandEffect> {
        let Some(topic) = self.image.topic_by_name(name) else {
            return super::rejection_effect(&format!("there is no topic {name}"));
        };

        if let Some(loss) = TopicCommand::loss_by_deleting(name) {
            let text = format!("This removes an internal topic, with {loss}.");
            return predicted_effect(CommandEffectSeverity::Severe, text);
        }

        let known = self.partitions.iter().filter(|partition| partition.id.topic == topic.id);
        let size = known.map(|one| self.log_bytes(one)).sum::<Option<u64>>();
        let records = size.map_or("all their records".to_owned(), |size| {
            format!("{} of records", format_bytes(size))
        });
        predicted_effect(
            CommandEffectSeverity::Severe,
            format!(
                "This removes {} and {records}.",
                format_partition_count(topic.partitions.len())
            ),
        )
    }

    /// Which replicas an unclean election would make leaders, and how many committed records it
    /// would lose.
    pub(super) fn predict_unclean_election(
        &self,
        named: &[PartitionArg],
    ) -> Option<PredictedCommandEffect> {
        if let Some(effect) = self.missing_controller_effect() {
            return Some(PredictedCommandEffect {
                severity: CommandEffectSeverity::Severe,
                ..effect
            });
        }

        let mut lost = Vec::new();
        let mut passes_over_records = false;
        for name in named {
            let Some(partition) = self.partitions.find(name) else {
                return predicted_effect(
                    CommandEffectSeverity::Refused,
                    format!("There is no partition {name}."),
                );
            };
            if partition.reachable_leader(self.liveness).is_some() {
                continue;
            }

            // The replica that the controller elects, which may not have the most records: the last
            // leader, else the first replica that is up.
            let state = &partition.state;
            let has_running_replica = state.replicas.iter().any(|broker| self.is_up(*broker));
            let has_no_eligible = state.isr.is_empty() && state.elr.is_empty();
            let last_known = if has_no_eligible { state.last_known_elr.first() } else { None };
            let mut candidates =
                last_known.into_iter().chain(&state.replicas).filter(|broker| self.is_up(**broker));
            let winner = candidates.find_map(|broker| partition.replica_report(*broker));
            let log_end_of = |broker| self.coverage.log_end(partition, broker, self.liveness);
            let winner = winner.filter(|winner| log_end_of(winner.broker).is_some());
            let watermark = self.coverage.high_watermark(partition);
            let (Some(winner), Some(watermark)) = (winner, watermark) else {
                return if has_running_replica {
                    predicted_effect(
                        CommandEffectSeverity::Severe,
                        format!("How many records of {name} are lost is not known."),
                    )
                } else {
                    predicted_effect(
                        CommandEffectSeverity::Refused,
                        format!("No replica of {name} is up."),
                    )
                };
            };

            let records = (watermark - partition.end_shared_with_last_leader(winner)).max(0);
            lost.push((name, winner.broker, records));

            let kept = partition.end_shared_with_last_leader(winner);
            let running = state.replicas.iter().filter(|broker| self.is_up(**broker));
            let known = running.filter(|broker| log_end_of(**broker).is_some());
            let mut reports = known.filter_map(|broker| partition.replica_report(*broker));
            passes_over_records |=
                reports.any(|other| partition.end_shared_with_last_leader(other) > kept);
        }
        let note = if passes_over_records {
            " Another replica has more, but the election compares no logs: even a wiped one can win."
        } else {
            ""
        };

        match lost.as_slice() {
            [] => predicted_effect(
                CommandEffectSeverity::Harmless,
                "They have leaders: nothing happens.",
            ),
            [(name, broker, 0)] => predicted_effect(
                CommandEffectSeverity::Notice,
                format!("{broker} leads {name} and has every committed record."),
            ),
            [(name, broker, records)] => predicted_effect(
                CommandEffectSeverity::Severe,
                format!(
                    "{broker} leads {name}, and {} lost.{note}",
                    committed_records_are(*records)
                ),
            ),
            several => {
                let records: i64 = several.iter().map(|(_, _, records)| *records).sum();
                let count = format_partition_count(several.len());
                predicted_effect(
                    CommandEffectSeverity::Severe,
                    format!(
                        "{count} get leaders, and {} lost.{note}",
                        committed_records_are(records)
                    ),
                )
            }
        }
    }

    pub(super) fn predict_preferred_election(
        &self,
        named: &[PartitionArg],
    ) -> Option<PredictedCommandEffect> {
        let is_named = |partition: &ObservedPartition| {
            named.is_empty()
                || named.iter().any(|name| partition.name.to_string() == name.to_string())
        };
        let moves = |partition: &&ObservedPartition| {
            let preferred = partition.state.preferred_leader();
            is_named(partition)
                && partition.state.leader != preferred
                && preferred.is_some_and(|broker| {
                    self.is_up(broker) && partition.state.isr.contains(&broker)
                })
        };
        let names = Vec::from_iter(
            self.partitions.iter().filter(moves).map(|partition| partition.name.clone()),
        );
        if names.is_empty() {
            return predicted_effect(
                CommandEffectSeverity::Harmless,
                "Every preferred replica that is in sync leads already.",
            );
        }
        if !self.is_controller_unhindered() {
            return self.missing_controller_effect();
        }

        let effect =
            PredictedCommandEffect::of_outcomes(vec![PredictedOutcome::NewLeaders(names)])?;
        Some(PredictedCommandEffect { severity: CommandEffectSeverity::Harmless, ..effect })
    }

    /// The warning that an election would time out.
    fn missing_controller_effect(&self) -> Option<PredictedCommandEffect> {
        self.controller.missing_since_ms()?;
        predicted_effect(CommandEffectSeverity::Notice, "There is no controller.")
    }

    /// The partitions to move, and the brokers that can take them.
    pub(super) fn cluster_placement(&self) -> ClusterReplicaPlacement {
        let placed = |partition: &ObservedPartition| {
            let state = &partition.state;
            let stays = |broker: &&BrokerId| !state.removing.contains(broker);
            let leader = partition.reachable_leader(self.liveness);
            CurrentPartitionPlacement {
                partition: PartitionArg {
                    topic: partition.name.topic.to_string(),
                    partition: partition.name.partition,
                },
                replicas: state.replicas.iter().filter(stays).copied().collect(),
                adding: state.adding.to_vec(),
                removing: state.removing.to_vec(),
                in_sync: state.isr.to_vec(),
                leader,
                size_bytes: leader.and_then(|leader| self.replica_bytes(partition, leader)),
            }
        };

        let mut partitions: Vec<CurrentPartitionPlacement> =
            self.partitions.iter().map(placed).collect();
        partitions.sort_by(|a, b| a.partition.cmp(&b.partition));

        let brokers = self.image.brokers.iter().filter(|(id, _)| self.is_up(**id));
        let cordoned = self.brokers.iter().filter(|node| node.is_cordoned && self.is_up(node.id));
        ClusterReplicaPlacement {
            brokers: brokers.map(|(id, broker)| (*id, broker.rack.clone())).collect(),
            cordoned: cordoned.map(|node| node.id).collect(),
            partitions,
        }
    }

    /// What moves, how long it takes, and which partitions have fewer replicas meanwhile.
    pub(super) fn predict_replica_moves(
        &self,
        command: &Command,
    ) -> Option<PredictedCommandEffect> {
        if self.partitions.len() > PLANNED_MAX {
            return predicted_effect(
                CommandEffectSeverity::Notice,
                "With --dry-run it shows what would move.",
            );
        }

        let command =
            match resolve_selector(command.clone(), |selector| self.resolve_brokers(selector)) {
                Ok(command) => command,
                Err(reason) => return rejection_effect(&reason),
            };
        let (request, moving) = ReassignmentGoal::from_command(&command)?;

        let plan = match self.cluster_placement().plan(&request, moving) {
            Ok(plan) => plan,
            Err(error) => return rejection_effect(&error.to_string()),
        };

        let severity = if plan.new_replica_count() == 0 {
            CommandEffectSeverity::Harmless
        } else {
            CommandEffectSeverity::Notice
        };
        predicted_effect(severity, plan.summary().join(" "))
    }

    /// How much a move of partitions to these brokers would copy.
    pub(super) fn predict_reassignment(
        &self,
        named: &[PartitionArg],
        to: &[BrokerId],
    ) -> Option<PredictedCommandEffect> {
        if let Some(unknown) =
            to.iter().find(|id| self.brokers.get(**id).is_none_or(|node| node.is_controller_only))
        {
            return predicted_effect(
                CommandEffectSeverity::Refused,
                format!("There is no broker {unknown}."),
            );
        }

        let is_cordoned = |id| self.brokers.get(id).is_some_and(|node| node.is_cordoned);
        let mut copied_bytes = 0;
        let mut unreported = 0;
        for name in named {
            let Some(partition) = self.partitions.find(name) else {
                return predicted_effect(
                    CommandEffectSeverity::Refused,
                    format!("There is no partition {name}."),
                );
            };

            let new = to.iter().filter(|broker| !partition.state.replicas.contains(broker));
            if let Some(id) = new.clone().find(|id| is_cordoned(**id)) {
                let cordon = describe_cordons(&BTreeSet::from([*id]));
                return rejection_effect(&format!("{cordon}, so it gets no new replica"));
            }

            let new = new.count();
            match self.log_bytes(partition) {
                Some(size) => copied_bytes += size * new as u64,
                None => unreported += new,
            }
        }

        match copied_bytes {
            _ if unreported > 0 => predicted_effect(
                CommandEffectSeverity::Notice,
                format!(
                    "{} are copied to {}. Their size is not known.",
                    format_replica_count(unreported),
                    join_ids(to)
                ),
            ),
            0 => predicted_effect(CommandEffectSeverity::Harmless, "Nothing has to be copied."),
            copied => predicted_effect(
                CommandEffectSeverity::Notice,
                format!("{} are copied to {}.", format_bytes(copied), join_ids(to)),
            ),
        }
    }
}

/// `1 committed record is`, `3 committed records are`.
fn committed_records_are(count: i64) -> String {
    let are = if count == 1 { "is" } else { "are" };
    format!("{} {are}", format_counted_noun(count, "committed record"))
}
