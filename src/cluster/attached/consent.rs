//! The one place through which every change of an attached cluster passes. It knows what the user
//! has allowed, and what this run has created.
//!
//! Invariants: a resource belongs to a lesson only if the cluster has reported its name as unused
//! just before the lesson's command created it. The text of a lesson never decides that. After
//! [`AttachedCluster::close`], only `heal` and the clean-up change the cluster.
//!
//! Not here: what a command changes (`changes`), and the removal of what was created (`clean_up`).

use super::change_log::{CLOSED_REFUSAL, CreatedResource};
use super::changes::{Change, Resource, ResourceKind, changes_of};
use super::handle::AttachedCluster;
use super::incident::CHANGE_REFUSAL;
use super::permission::ChangePermission;
use kafkarium_admin::{AdminError, AdminOutcome, TopicEffect, lookup};
use kafkarium_command::{Command, ProduceOrStopCommand, Reply, TopicCommand};
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_protocol::error::ErrorCode;
use std::collections::BTreeSet;
use std::fmt;
use std::time::{Duration, Instant};

/// How long a lookup is repeated while no broker answers it. A new coordinator is elected within
/// that time.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(30);
const LOOKUP_BACKOFF: Duration = Duration::from_millis(250);
/// The most resources that one lesson creates.
const CREATED_MAX: usize = 10_000;
/// The most commands that are remembered because they have changed something that the lesson does
/// not own.
const FOREIGN_CHANGES_MAX: usize = 100;

/// Why a lesson is not played on a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LessonRefusal {
    /// The cluster lacks something that the lesson needs, or has a topic that it creates.
    Unsuitable(String),
    /// The lesson would change something that it has not created.
    NeedsOperate(String),
}

impl fmt::Display for LessonRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (LessonRefusal::Unsuitable(reason) | LessonRefusal::NeedsOperate(reason)) = self;
        f.write_str(reason)
    }
}

/// What the check of a command has found.
#[derive(Default)]
struct Consent {
    /// The resources whose names are unused, so that the command creates them.
    new: Vec<Resource>,
    /// Whether it changes something that this run does not own.
    is_foreign: bool,
}

fn needs_operate(what: impl fmt::Display) -> String {
    format!("it changes {what}, which needs `play --operate`")
}

fn not_created(resource: &Resource) -> String {
    format!("the lesson has not created {resource}, so changing it needs `play --operate`")
}

impl AttachedCluster {
    fn permission(&self) -> ChangePermission {
        self.inner.options.permission
    }

    /// Why changes are not allowed at all; `None`: some are.
    pub(super) fn read_only_reason(&self) -> Option<String> {
        if self.runs_incident() {
            return Some(CHANGE_REFUSAL.to_owned());
        }
        if self.permission() != ChangePermission::ReadOnly {
            return self.replacement_refusal();
        }

        let reason = match self.inner.is_read_only {
            true => "its entry in clusters.toml says so",
            false => "`kafkarium attach --operate` may change it",
        };
        Some(format!("{} is read-only here: {reason}", self.name()))
    }

    /// Why a change is refused, as far as that is known without a request.
    pub(super) fn known_refusal(&self, change: &Change) -> Option<String> {
        if let Some(reason) = self.read_only_reason() {
            return Some(reason);
        }
        if self.permission().covers_foreign_resources() {
            return None;
        }

        match change {
            Change::Shared(what) => Some(needs_operate(what)),
            Change::Alter(resource) if !self.owns(resource) => Some(not_created(resource)),
            _ => None,
        }
    }

    /// Why a change that no command describes is refused, such as a new password; `None`: the
    /// caller may make it.
    pub(super) fn refusal_of(&self, change: &Change) -> Option<String> {
        if self.is_closed() {
            return Some(CLOSED_REFUSAL.to_owned());
        }
        self.known_refusal(change)
    }

    /// Checks the commands of a lesson before the first of them runs. Each is checked again when it
    /// runs.
    ///
    /// # Errors
    /// For the first command that would be refused, or that creates an existing topic.
    pub fn check_lesson_commands<'a>(
        &self,
        commands: impl Iterator<Item = &'a Command>,
    ) -> Result<(), LessonRefusal> {
        let may_operate = self.permission().covers_foreign_resources();
        let refuse = |command: &Command, reason: String| {
            LessonRefusal::NeedsOperate(format!("`{}`: {reason}", command.clone().redacted()))
        };
        let mut checked = BTreeSet::new();
        let mut to_look_up = Vec::new();

        for command in commands {
            for change in changes_of(command) {
                match change {
                    Change::Create(topic) => {
                        // With `--operate`, an earlier command may have deleted it.
                        let is_optional = matches!(
                            command,
                            Command::Topic(TopicCommand::Create { if_not_exists: true, .. })
                        );
                        if self.has_topic(&topic.name)
                            && !checked.contains(&topic)
                            && !(may_operate && is_optional)
                        {
                            return Err(LessonRefusal::Unsuitable(format!(
                                "the cluster has a topic {} already",
                                topic.name
                            )));
                        }
                        checked.insert(topic);
                    }
                    Change::Alter(resource) | Change::Use(resource) if may_operate => {
                        checked.insert(resource);
                    }
                    Change::Shared(what) if !may_operate => {
                        return Err(refuse(command, needs_operate(what)));
                    }
                    Change::Alter(resource) if kafkarium_view::is_internal(&resource.name) => {
                        return Err(refuse(command, not_created(&resource)));
                    }
                    Change::Alter(resource) | Change::Use(resource) => {
                        if checked.insert(resource.clone()) {
                            to_look_up.push((command, resource));
                        }
                    }
                    Change::Shared(_) | Change::Fault | Change::OwnClients => {}
                }
            }
        }

        // The lookups come last, because the first search for a coordinator makes the cluster
        // create its internal topic.
        to_look_up.sort_by_key(|(_, resource)| resource.kind != ResourceKind::Topic);
        for (command, resource) in to_look_up {
            let reason = match self.exists(&resource) {
                Ok(false) => continue,
                Ok(true) => not_created(&resource),
                Err(reason) => reason,
            };
            return Err(refuse(command, reason));
        }
        Ok(())
    }

    /// Executes a command if the user has allowed all its changes, and notes what it creates.
    pub(super) fn with_consent(
        &self,
        command: &Command,
        execute: impl FnOnce() -> AdminOutcome,
    ) -> Reply {
        let changes = changes_of(command);
        if let Some(reason) = changes.iter().find_map(|change| self.known_refusal(change)) {
            return Reply::unavailable(reason);
        }
        // A fault can take minutes, so `faults` checks before each call of the node command whether
        // the user has left.
        if changes.iter().all(|change| *change == Change::Fault) {
            return execute().reply;
        }

        let consent = match self.begin_change(command, &changes) {
            Ok(consent) => consent,
            Err(reason) => return Reply::unavailable(reason),
        };
        let outcome = execute();
        self.end_change(command, &consent, &outcome);
        outcome.reply
    }

    /// Claims what a command is about to create, so that the clean-up also knows of it if the
    /// response never arrives.
    fn begin_change(&self, command: &Command, changes: &[Change]) -> Result<Consent, String> {
        if self.is_closed() {
            return Err(CLOSED_REFUSAL.to_owned());
        }

        let mut consent = Consent::default();
        if self.permission().is_for_lesson() {
            for change in changes {
                match self.check_ownership(change) {
                    Ok(new) => consent.new.extend(new.cloned()),
                    Err(_) if self.permission().covers_foreign_resources() => {
                        consent.is_foreign = true
                    }
                    Err(reason) => return Err(reason),
                }
            }
        }

        // The user may have left during a lookup.
        let observed = &mut *self.inner.lock_state();
        observed.note_new_group(command);
        let log = &mut observed.change_log;
        if log.is_closed {
            return Err(CLOSED_REFUSAL.to_owned());
        }
        if log.created.len() + consent.new.len() > CREATED_MAX {
            return Err(format!(
                "a lesson creates at most {CREATED_MAX} topics, groups and transactional ids"
            ));
        }

        for resource in &consent.new {
            let earlier_topic_id =
                observed.observer.metadata_image().topic_ids.get(&resource.name).copied();
            log.created.insert(
                resource.clone(),
                CreatedResource { earlier_topic_id, ..CreatedResource::default() },
            );
        }
        log.note_group_use(command);
        log.in_flight += 1;
        Ok(consent)
    }

    /// Checks that a change concerns only what this run owns. Returns the resource if the change
    /// creates it.
    fn check_ownership<'a>(&self, change: &'a Change) -> Result<Option<&'a Resource>, String> {
        match change {
            Change::Fault | Change::OwnClients => Ok(None),
            Change::Shared(what) => Err(needs_operate(what)),
            Change::Create(resource) => Ok((!self.exists(resource)?).then_some(resource)),
            Change::Use(resource) if self.owns(resource) => Ok(None),
            Change::Use(resource) if !self.exists(resource)? => Ok(Some(resource)),
            Change::Alter(group) if group.kind == ResourceKind::Group && self.owns(group) => {
                match self.foreign_topic_of_group(group)? {
                    Some(topic) => Err(needs_operate(format!(
                        "the offsets that another client has committed for {topic}"
                    ))),
                    None => Ok(None),
                }
            }
            Change::Alter(resource) if self.owns(resource) => Ok(None),
            Change::Use(resource) | Change::Alter(resource) => Err(not_created(resource)),
        }
    }

    /// Corrects the claims of a command by its outcome.
    fn end_change(&self, command: &Command, consent: &Consent, outcome: &AdminOutcome) {
        let new_topic = consent.new.iter().find(|resource| resource.kind == ResourceKind::Topic);
        let not_created = new_topic.filter(|topic| !self.may_have_created(command, topic, outcome));

        let log = &mut self.inner.lock_state().change_log;
        log.in_flight -= 1;
        if let Some(topic) = not_created {
            log.created.remove(topic);
        }

        if !outcome.reply.is_success() {
            return;
        }
        if let Some(TopicEffect::Created { id: Some(id) }) = outcome.topic_effect
            && let Some(created) = new_topic.and_then(|topic| log.created.get_mut(topic))
        {
            created.topic_id = Some(id);
        }
        if let Command::Topic(TopicCommand::Delete { names, .. }) = command {
            for name in names {
                log.created.remove(&Resource::topic(name));
            }
        }
        if consent.is_foreign && log.foreign_changes.len() < FOREIGN_CHANGES_MAX {
            log.foreign_changes.push(command.clone().redacted().to_string());
        }
    }

    /// Whether a command has created a topic whose name was unused, or may still do so.
    fn may_have_created(
        &self,
        command: &Command,
        topic: &Resource,
        outcome: &AdminOutcome,
    ) -> bool {
        let is_produce = matches!(command, Command::Produce(ProduceOrStopCommand::Records(_)));
        match &outcome.reply {
            Reply::Done { .. } => outcome.topic_effect != Some(TopicEffect::AlreadyExisted),
            // The broker may have created the topic, and refused the records.
            Reply::Failed { .. } if is_produce => self.exists(topic).unwrap_or(true),
            // A controller can execute a request after its timeout.
            Reply::Failed { error_code, .. } => {
                error_code.is_none_or(|code| code == ErrorCode::RequestTimedOut)
            }
        }
    }

    /// Whether this run has created a resource, and nobody has replaced it since.
    pub(super) fn owns(&self, resource: &Resource) -> bool {
        let observed = self.inner.lock_state();
        let Some(created) = observed.change_log.created.get(resource) else { return false };

        match (created.topic_id, observed.observer.metadata_image().topic_ids.get(&resource.name)) {
            (Some(own), Some(present)) => {
                own == *present || created.earlier_topic_id == Some(*present)
            }
            _ => true,
        }
    }

    /// A topic in which another client has committed offsets, in a group that this run has created.
    ///
    /// # Errors
    /// Why the group's offsets are unknown.
    pub(super) fn foreign_topic_of_group(
        &self,
        group: &Resource,
    ) -> Result<Option<String>, String> {
        let committed =
            self.look_up(|transport| lookup::topics_of_group(&group.name, transport))
                .map_err(|reason| format!("the offsets of {group} are unknown: {reason}"))?;

        let observed = self.inner.lock_state();
        let own = observed.change_log.created.get(group).map(|created| &created.group_topics);
        Ok(committed.into_iter().find(|topic| !own.is_some_and(|own| own.contains(topic))))
    }

    /// Asks the cluster whether it has a resource.
    ///
    /// # Errors
    /// Why that is unknown.
    fn exists(&self, resource: &Resource) -> Result<bool, String> {
        let name = &resource.name;
        let exists = self.look_up(|transport| match resource.kind {
            ResourceKind::Topic => lookup::topic_exists(name, transport),
            ResourceKind::Group => lookup::group_exists(name, transport),
            ResourceKind::TransactionalId => lookup::transactional_id_exists(name, transport),
        });
        exists.map_err(|reason| format!("it is unknown whether {resource} exists: {reason}"))
    }

    /// Repeats a lookup while brokers fail over, which a lesson may have caused.
    pub(super) fn look_up<T>(
        &self,
        lookup: impl Fn(&mut TcpTransport) -> Result<T, AdminError>,
    ) -> Result<T, String> {
        let deadline = Instant::now() + LOOKUP_TIMEOUT;
        loop {
            let mut transport = self.open_transport().map_err(|error| error.to_string())?;
            match lookup(&mut transport) {
                Err(error) if error.is_temporary() && Instant::now() < deadline => {
                    std::thread::sleep(LOOKUP_BACKOFF)
                }
                result => return result.map_err(|error| error.into_message(&transport)),
            }
        }
    }

    /// Refuses every further change but `heal`, and ends the commands that wait to make one. It
    /// does not block.
    pub fn close(&self) {
        let mut observed = self.inner.lock_state();
        observed.change_log.is_closed = true;
        observed.faults.withdraw_prompt();
    }

    /// Whether [`AttachedCluster::close`] has been called.
    pub fn is_closed(&self) -> bool {
        self.inner.lock_state().change_log.is_closed
    }
}
