//! Changes the settings in the metadata log of a used data folder that a start has to correct: the
//! cluster's `min.insync.replicas`, and the size limit that earlier versions gave the demo's
//! topics.
//!
//! Invariants: a start that names the same `min.insync.replicas` as the last one, or again none,
//! leaves the value of `config alter`. The folder records a start only after its changes, so the
//! next one repeats those that have failed.
//!
//! Not here: the remembered retention (`cluster/config/retention.rs`, `remembered_policy.rs`).

use crate::handle::LiveCluster;
use crate::history::HostHistoryEvent;
use crate::supervisor::Supervisor;
use kafkarium_command::values::KeyValueArg;
use kafkarium_command::{Command, ConfigCommand, ConfigResourceArg, Reply};
use kafkarium_config::StartMessages;
use kafkarium_config::options::ClusterOptions;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::ConfigResource;
use kafkarium_workload::demo;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::{Duration, Instant};

const MIN_ISR: &str = "min.insync.replicas";
/// How long a ready broker may take to return its metadata, and the others to learn of a change.
const METADATA_TIMEOUT: Duration = Duration::from_secs(5);

/// The settings that a start has named, and that the metadata log keeps. `cluster.json` has those
/// of the last start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NamedSettings {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    min_insync_replicas: Option<i32>,
}

impl NamedSettings {
    /// Those of `--set`, a file or a variable.
    pub(crate) fn of(options: &ClusterOptions) -> NamedSettings {
        let last = options.settings.iter().rfind(|setting| setting.key.trim() == MIN_ISR);
        NamedSettings { min_insync_replicas: last.and_then(|one| one.value.trim().parse().ok()) }
    }
}

/// A change of a stored setting.
struct SettingChange {
    command: ConfigCommand,
    /// The setting with its present value, as the subject of a sentence.
    subject: String,
    /// The rest of that sentence, once it is changed.
    result: String,
}

impl LiveCluster {
    /// Makes the changes, and reports each in the result and as an event. The cluster has to be
    /// ready. Clients that have waited only for this are served afterwards.
    pub fn update_stored_settings(&self) -> StartMessages {
        let mut messages = StartMessages::default();
        let is_new_cluster = self.inner.lock_manifest().earlier_brokers().is_empty();
        if !is_new_cluster {
            self.change_stored_settings(&mut messages);
        }

        messages.notices.iter().for_each(|text| self.add_note(text.clone()));
        for text in &messages.warnings {
            self.inner.emit(HostHistoryEvent::Warning { text: text.clone() });
        }
        if !self.inner.options.holds_clients {
            self.admit_all();
        }
        messages
    }

    fn change_stored_settings(&self, messages: &mut StartMessages) {
        let Some(image) = self.inner.fetch_serving_image() else {
            let text = "no broker answers, so the next start checks the data folder's settings";
            messages.warnings.push(text.to_owned());
            return;
        };

        let changes = self.find_setting_changes(&image);
        let has_changes = !changes.is_empty();
        for SettingChange { command, subject, result } in changes {
            match self.alter_config(command) {
                Ok(()) => messages.notices.push(format!("{subject} {result}")),
                Err(reason) => messages
                    .warnings
                    .push(format!("{subject} stays until the next start: {reason}")),
            }
        }
        if !messages.warnings.is_empty() {
            return;
        }

        if has_changes {
            // The controller responds before the brokers know of a change.
            self.inner.wait_until(METADATA_TIMEOUT, || {
                let snapshots = self.fetch_partition_snapshots(Vec::new());
                let mut serving = snapshots.iter().filter(|snapshot| snapshot.serves_clients);
                serving.all(|snapshot| self.find_setting_changes(&snapshot.image).is_empty())
            });
        }
        self.inner.lock_manifest().set_named_settings(NamedSettings::of(&self.inner.options));
    }

    fn find_setting_changes(&self, image: &MetadataImage) -> Vec<SettingChange> {
        let mut changes = Vec::from_iter(self.find_min_isr_change(image));
        for (resource, own) in &image.configs {
            let ConfigResource::Topic(name) = resource else { continue };
            let Some(set) = demo::replace_earlier_limit(name, own) else { continue };

            changes.push(SettingChange {
                command: ConfigCommand::Alter {
                    entity: ConfigResourceArg::Topic(name.clone()),
                    set,
                    delete: vec![demo::SIZE_LIMIT_CONFIG.to_owned()],
                },
                subject: format!("the demo's {} of {name}", demo::SIZE_LIMIT_CONFIG),
                result: "is removed, because it could delete your records".to_owned(),
            });
        }
        changes
    }

    /// The first start has written the value into the metadata log, where it hides that of later
    /// starts (`engine/controller/features/mod.rs`).
    fn find_min_isr_change(&self, image: &MetadataImage) -> Option<SettingChange> {
        let named = NamedSettings::of(&self.inner.options).min_insync_replicas;
        let last = self.inner.lock_manifest().named_settings().unwrap_or_default();
        let stored = image.configs.get(&ConfigResource::Cluster)?.get(MIN_ISR)?;
        let value = self.inner.config.min_insync_replicas.to_string();
        if named == last.min_insync_replicas || *stored == value {
            return None;
        }

        let result = match named {
            Some(_) => format!("changes to {value}, which this start names"),
            None => format!("returns to the default of {value}, because this start names no value"),
        };
        Some(SettingChange {
            command: ConfigCommand::Alter {
                entity: ConfigResourceArg::Brokers,
                set: vec![KeyValueArg { key: MIN_ISR.to_owned(), value }],
                delete: Vec::new(),
            },
            subject: format!("the data folder's {MIN_ISR}={stored}"),
            result,
        })
    }

    /// Changes settings as the cluster's own client.
    pub(super) fn alter_config(&self, command: ConfigCommand) -> Result<(), String> {
        let mut transport = self.inner.connect_plaintext()?.with_failover_timeout();
        match kafkarium_admin::run(&Command::Config(command), &mut transport) {
            Some(Reply::Failed { reason, .. }) => Err(reason),
            _ => Ok(()),
        }
    }
}

impl Supervisor {
    /// The newest metadata of the nodes, with every change that the controller has confirmed.
    /// Unlike a snapshot, it waits for busy nodes. `None` unless a broker that serves clients
    /// answers: only that is known to have the metadata of all earlier starts.
    pub(super) fn fetch_serving_image(&self) -> Option<Arc<MetadataImage>> {
        let ids = Vec::from_iter(self.lock_brokers().keys().copied());
        let replies = Vec::from_iter(ids.into_iter().filter_map(|id| {
            self.inspect_broker(id, |node, _| {
                (node.serves_clients(), Arc::clone(node.metadata_image()))
            })
        }));

        let deadline = Instant::now() + METADATA_TIMEOUT;
        let time_left = || deadline.saturating_duration_since(Instant::now());
        let nodes =
            Vec::from_iter(replies.iter().filter_map(|reply| reply.recv_timeout(time_left()).ok()));
        if !nodes.iter().any(|(serves_clients, _)| *serves_clients) {
            return None;
        }
        nodes.into_iter().map(|(_, image)| image).max_by_key(|image| image.end_offset)
    }
}
