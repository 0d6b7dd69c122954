//! Removes what a lesson has created on an attached cluster.
//!
//! Invariant: it deletes only what `consent` has recorded as created by this run, and reports
//! everything that it removes or leaves.
//!
//! Not here: healing faults (`faults`).

use super::change_log::CreatedResource;
use super::changes::{Resource, ResourceKind};
use super::handle::AttachedCluster;
use kafkarium_admin::configs::DescribedSetting;
use kafkarium_admin::lookup::{self, TransactionalIdState};
use kafkarium_command::{
    Command, ConfigCommand, ConfigResourceArg, GroupCommand, Reply, TopicCommand,
    TransactionCommand,
};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_workload::commands::WorkloadLauncher;
use std::time::{Duration, Instant};

/// How long the clean-up waits for each step. The session of a consumer that was killed can last
/// 45 s.
const STEP_TIMEOUT: Duration = Duration::from_secs(90);
/// The pause before a deletion is repeated.
const RETRY_BACKOFF: Duration = Duration::from_millis(200);
/// The errors about a resource that the lesson has not got as far as creating, or has deleted
/// itself.
const NOT_FOUND_ERRORS: [ErrorCode; 4] = [
    ErrorCode::UnknownTopicOrPartition,
    ErrorCode::UnknownTopicId,
    ErrorCode::GroupIdNotFound,
    ErrorCode::TransactionalIdNotFound,
];

/// What the clean-up after a lesson has done. Each resource is named as in `the topic orders`.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct CleanUpReport {
    pub removed: Vec<String>,
    /// A sentence for each resource that stays on purpose.
    pub kept: Vec<String>,
    /// Why each of the other resources could not be removed.
    pub errors: Vec<String>,
}

/// What has become of one resource.
enum Removal {
    Removed,
    NotFound,
    /// It stays, for the reason in this sentence.
    Kept(String),
}

impl AttachedCluster {
    /// The topics and groups that this run has created, each named as in `the topic orders`.
    pub fn created_resources(&self) -> Vec<String> {
        let observed = self.inner.lock_state();
        let created = observed.change_log.created.keys();
        created
            .filter(|resource| resource.kind != ResourceKind::TransactionalId)
            .map(Resource::to_string)
            .collect()
    }

    /// The commands with which a lesson has changed something that it had not created. The clean-up
    /// does not revert them.
    pub fn foreign_changes(&self) -> Vec<String> {
        self.inner.lock_state().change_log.foreign_changes.clone()
    }

    /// Closes the cluster, ends the program's producers and consumers, and waits for the commands
    /// that are changing something.
    pub fn stop_clients(&self) {
        self.close();

        // A command that has just got its consent can still start a client.
        let mut clients = &self.inner.workload;
        self.inner.wait_until(STEP_TIMEOUT, |observed| {
            clients.abort_one_shots();
            observed.change_log.in_flight == 0
        });
        clients.stop_loads(None);
        clients.stop_consumers(None);
        clients.stop_reassigners();
    }

    /// Stops the clients, and deletes what this run has created. Faults have to be healed first,
    /// because that needs a controller.
    pub fn remove_created(&self) -> CleanUpReport {
        self.stop_clients();
        let created = self.inner.lock_state().change_log.created.clone();
        if !created.is_empty() {
            // The ids of the topics have to be current.
            self.request_refresh();
            self.wait_for_responses();
        }

        let mut report = CleanUpReport::default();
        for (resource, details) in created {
            match self.remove(&resource, &details) {
                Ok(Removal::Removed) => report.removed.push(resource.to_string()),
                Ok(Removal::NotFound) => {}
                Ok(Removal::Kept(reason)) => report.kept.push(reason),
                Err(reason) => {
                    report.errors.push(format!("{resource} is not removed: {reason}"));
                    continue;
                }
            }
            self.inner.lock_state().change_log.created.remove(&resource);
        }
        report
    }

    fn remove(&self, resource: &Resource, details: &CreatedResource) -> Result<Removal, String> {
        if let Some(replacement) = self.replacement() {
            return Err(replacement.summary);
        }

        let name = resource.name.clone();
        match resource.kind {
            ResourceKind::Topic if !self.owns(resource) => Ok(Removal::Kept(format!(
                "The topic {name} stays, because another client has replaced it."
            ))),
            ResourceKind::Topic => {
                // A load that still has records to send would create the topic again.
                self.inner.workload.on_topic_deleted(&name);
                self.delete_topic_settings(&name);
                self.delete(&Command::Topic(TopicCommand::delete(name)))
            }
            ResourceKind::Group => self.remove_group(resource, details),
            ResourceKind::TransactionalId => self.end_transaction(name),
        }
    }

    /// Deletes the settings of a topic that is about to be deleted, if the cluster allows that.
    ///
    /// A broker of Kafka 4.3.1 that replays a topic's settings and its deletion at a start keeps
    /// the settings, and applies them to the next topic of that name. A lesson's retention of
    /// seconds must not reach somebody else's records.
    fn delete_topic_settings(&self, name: &str) {
        let entity = ConfigResourceArg::Topic(name.to_owned());
        let Ok(settings) = self.settings(&entity) else { return };

        let own = settings.into_iter().filter(DescribedSetting::is_topic_override);
        let delete: Vec<String> = own.map(|setting| setting.name).collect();
        if !delete.is_empty() {
            self.execute_permitted(&Command::Config(ConfigCommand::Alter {
                entity,
                set: Vec::new(),
                delete,
            }));
        }
    }

    fn remove_group(&self, group: &Resource, details: &CreatedResource) -> Result<Removal, String> {
        if let Some(topic) = self.foreign_topic_of_group(group)? {
            let name = &group.name;
            return Ok(Removal::Kept(format!(
                "The group {name} stays, because another client has committed offsets of {topic} \
                 in it."
            )));
        }

        let removal = self.delete(&Command::Group(GroupCommand::delete(&group.name)))?;
        if details.group_settings.is_empty() {
            return Ok(removal);
        }
        self.delete(&Command::Config(ConfigCommand::Alter {
            entity: ConfigResourceArg::Group(group.name.clone()),
            set: Vec::new(),
            delete: details.group_settings.iter().cloned().collect(),
        }))
    }

    /// Aborts the open transaction of a transactional id. Kafka has no request that deletes the id.
    fn end_transaction(&self, name: String) -> Result<Removal, String> {
        let state = self.look_up(|transport| lookup::transactional_id_state(&name, transport))?;
        if state == TransactionalIdState::Unused {
            return Ok(Removal::NotFound);
        }

        if state == TransactionalIdState::Ongoing {
            let name = Some(name.clone());
            self.delete(&Command::Transaction(TransactionCommand::Abort {
                name,
                partition: None,
                start_offset: None,
            }))?;
        }
        Ok(Removal::Kept(format!(
            "The transactional id {name} stays until it expires, without an open transaction."
        )))
    }

    /// Executes a command that deletes something, and repeats it while the members of a group are
    /// still leaving.
    fn delete(&self, command: &Command) -> Result<Removal, String> {
        let deadline = Instant::now() + STEP_TIMEOUT;
        loop {
            match self.execute_permitted(command) {
                Reply::Done { .. } => return Ok(Removal::Removed),
                Reply::Failed { error_code: Some(code), .. }
                    if NOT_FOUND_ERRORS.contains(&code) =>
                {
                    return Ok(Removal::NotFound);
                }
                Reply::Failed { error_code: Some(ErrorCode::NonEmptyGroup), .. }
                    if Instant::now() < deadline =>
                {
                    std::thread::sleep(RETRY_BACKOFF);
                }
                Reply::Failed { reason, .. } => return Err(reason),
            }
        }
    }
}
