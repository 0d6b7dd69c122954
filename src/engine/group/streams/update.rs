//! Decisions about a Streams group in progress (KIP-1071;
//! `GroupMetadataManager.streamsGroupHeartbeat`): a change of members, topology, topics or settings
//! raises the group epoch and computes target assignments, and each member moves to its target with
//! its heartbeats.

use crate::access::login::ClientPrincipalAndHost;
use crate::access::rules::Authorizer;
use crate::group::consumer::heartbeat::{
    check_instance_owner, unknown_instance_error, unreleased_instance_error,
};
use crate::group::consumer::image::STATIC_LEAVE_EPOCH;
use crate::group::consumer::record::MemberReconciliationState;
use crate::group::consumer::update::{GroupCoordinatorError, GroupUpdateEnv};
use crate::group::record::GroupRecord;
use crate::group::streams::assignor::{TaskAssignorMember, assign};
use crate::group::streams::image::StreamsGroupImage;
use crate::group::streams::reconcile::{OtherMembersTasks, iter_tasks, reconcile_step};
use crate::group::streams::record::{
    NOT_VALIDATED, StreamsAssignment, StreamsEpochRecord, StreamsGroupRecord, StreamsMember,
    StreamsOnlyRecord, StreamsTaskRole, TasksByRole,
};
use crate::group::streams::topics::{ConfiguredTopology, resolve_topology, topic_names};
use kafka_protocol::messages::streams_group_heartbeat_request::Topology;
use kafkarium_base::acl::Operation::{Create, Describe};
use kafkarium_protocol::error::ErrorCode;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The only setting of an assignment (`AssignmentConfigs`).
const NUM_STANDBY_REPLICAS: &str = "num.standby.replicas";

/// A StreamsGroupHeartbeat request. `None` means unchanged.
#[derive(Debug, Clone, Default)]
pub(crate) struct StreamsHeartbeat {
    pub member: Arc<str>,
    /// 0 to join, −1 to leave, −2 to leave temporarily.
    pub epoch: i32,
    /// The `group.instance.id` of a static member.
    pub instance: Option<Arc<str>>,
    pub rack: Option<Arc<str>>,
    pub rebalance_timeout_ms: Option<i32>,
    pub topology: Option<Topology>,
    pub owned: Option<TasksByRole>,
    pub process: Option<Arc<str>>,
    pub endpoint: Option<(Arc<str>, u16)>,
    pub tags: Option<BTreeMap<Arc<str>, Arc<str>>>,
    /// Whether it requests a shutdown of all members.
    pub shuts_down: bool,
    /// The endpoint epoch that it last received.
    pub endpoint_epoch: i32,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    /// The client, if its access is limited.
    pub client: Option<Arc<ClientPrincipalAndHost>>,
    /// The topics that this broker has failed to create, each with the reason.
    pub creation_errors: BTreeMap<String, String>,
}

impl StreamsHeartbeat {
    /// Checks that a static member that has joined still has its instance id.
    pub(crate) fn check_instance(
        &self,
        image: &StreamsGroupImage,
    ) -> Result<(), GroupCoordinatorError> {
        let Some(instance) = &self.instance else { return Ok(()) };
        if self.epoch == 0 {
            return Ok(());
        }

        let holder =
            image.static_member_id(instance).ok_or_else(|| unknown_instance_error(instance))?;
        check_instance_owner(holder, &self.member, instance)
    }
}

/// The result of a heartbeat.
#[derive(Debug, Clone)]
pub(crate) struct StreamsHeartbeatResult {
    pub current: StreamsAssignment,
    /// Whether the member has other tasks than before, or has just joined.
    pub has_new_tasks: bool,
    /// Whether it has to revoke other tasks than before.
    pub has_new_revocation: bool,
    /// Its tasks have changed, and its process answers interactive queries.
    pub moves_endpoint: bool,
    pub topology: Arc<ConfiguredTopology>,
    /// The missing topics that it may not create. If there is one, no topic is created.
    pub unauthorized_topics: Vec<String>,
    /// Its topology is older than the group's.
    pub is_stale: bool,
    /// The initial rebalance delay is not over: tasks are assigned later.
    pub is_delayed: bool,
    /// The static member whose instance id and tasks it has taken over.
    pub replaced: Option<Arc<str>>,
}

/// A change of a Streams group that is being built: the resulting group, and the records that are
/// not appended yet.
#[derive(Debug)]
pub(crate) struct StreamsGroupUpdater<'a> {
    group: Arc<str>,
    env: GroupUpdateEnv<'a>,
    standbys: usize,
    is_delayed: bool,
    image: Cow<'a, StreamsGroupImage>,
    records: Vec<GroupRecord>,
}

impl<'a> StreamsGroupUpdater<'a> {
    /// An update without changes. `standbys` is the number of standby replicas of each stateful
    /// task.
    pub(crate) fn new(
        group: &Arc<str>,
        env: GroupUpdateEnv<'a>,
        standbys: usize,
        image: Cow<'a, StreamsGroupImage>,
    ) -> StreamsGroupUpdater<'a> {
        StreamsGroupUpdater {
            group: Arc::clone(group),
            env,
            standbys,
            is_delayed: false,
            image,
            records: Vec::new(),
        }
    }

    /// Postpones the assignment of tasks.
    pub(crate) fn delay_assignment(&mut self) {
        self.is_delayed = true;
    }

    /// The group with the changes so far.
    pub(crate) fn image(&self) -> &StreamsGroupImage {
        &self.image
    }

    /// The records with the changes.
    pub(crate) fn into_records(self) -> Vec<GroupRecord> {
        self.records
    }

    /// Removes the empty classic group with the same name.
    pub(crate) fn delete_classic_group(&mut self) {
        self.records.push(GroupRecord::Group { group: Arc::clone(&self.group), value: None });
    }

    fn push_record(&mut self, record: StreamsGroupRecord) {
        self.image.to_mut().apply(&record);
        self.records.push(GroupRecord::Streams { group: Arc::clone(&self.group), record });
    }

    /// A member joins or sends a heartbeat. `checked_topology` is the result of a check of the
    /// current topics, if there was one.
    ///
    /// # Errors
    /// The error for the client.
    pub(crate) fn handle_heartbeat(
        &mut self,
        heartbeat: &StreamsHeartbeat,
        checked_topology: Option<Arc<ConfiguredTopology>>,
    ) -> Result<StreamsHeartbeatResult, GroupCoordinatorError> {
        let authorizer =
            Authorizer::for_client(self.env.metadata, self.env.config, heartbeat.client.as_deref());
        // The response names topics of the group's topology, which may differ from the request's.
        if let Some((authorizer, topology)) = authorizer.zip(self.image.topology())
            && !topic_names(topology).all(|topic| authorizer.allows_topic(Describe, topic))
        {
            return Err(GroupCoordinatorError::new(ErrorCode::TopicAuthorizationFailed, ""));
        }

        heartbeat.check_instance(&self.image)?;
        self.check_member_epoch(heartbeat)?;
        let replaced = self.replace_static_member(heartbeat)?;

        let before = self.image.current_assignment(&heartbeat.member);
        let is_new = self.image.member(&heartbeat.member).is_none();
        let mut needs_new_epoch = self.update_member(heartbeat);
        let is_new_topology = self.accept_topology(heartbeat)?;
        let topology = match checked_topology {
            Some(checked_topology) if !is_new_topology => checked_topology,
            _ => {
                let topology = self.image.topology().expect("it was just accepted");
                let found = resolve_topology(topology, self.env.metadata);
                Arc::new(found.map_err(|reason| {
                    GroupCoordinatorError::new(ErrorCode::StreamsInvalidTopology, reason)
                })?)
            }
        };
        self.check_tasks_exist(heartbeat, &topology)?;

        needs_new_epoch |= is_new_topology;
        self.raise_epoch_if_changed(needs_new_epoch, &topology);
        self.update_target_assignment(&topology);
        let current = self.reconcile_member(heartbeat);

        let newest = self.image.topology().map_or(0, |topology| topology.epoch);
        let is_stale = self
            .image
            .member(&heartbeat.member)
            .is_some_and(|member| member.topology_epoch < newest);
        let has_new_tasks = is_new || heartbeat.epoch == 0 || current.assigned != before.assigned;
        let has_endpoint =
            self.image.member(&heartbeat.member).is_some_and(|member| member.endpoint.is_some());
        let moves_endpoint = has_new_tasks && has_endpoint;

        let may_create = |topic: &str| {
            authorizer.is_none_or(|authorizer| {
                authorizer.allows_cluster(Create) || authorizer.allows_topic(Create, topic)
            })
        };
        let missing = topology.missing.iter().map(|topic| topic.name.as_str());
        let unauthorized_topics =
            missing.filter(|topic| !may_create(topic)).map(str::to_owned).collect();
        Ok(StreamsHeartbeatResult {
            has_new_revocation: current.pending_revocation != before.pending_revocation,
            current,
            has_new_tasks,
            moves_endpoint,
            topology,
            unauthorized_topics,
            is_stale,
            is_delayed: self.is_delayed,
            replaced,
        })
    }

    /// Gives a member that joins the tasks of the static member with its instance id (KIP-345), and
    /// returns that one.
    fn replace_static_member(
        &mut self,
        heartbeat: &StreamsHeartbeat,
    ) -> Result<Option<Arc<str>>, GroupCoordinatorError> {
        let Some(instance) = &heartbeat.instance else { return Ok(None) };
        let new = &heartbeat.member;
        let Some(old) =
            self.image.static_member_id(instance).filter(|holder| *holder != new).cloned()
        else {
            return Ok(None);
        };

        let target = self.image.target_assignment(&old);
        let current = self.image.current_assignment(&old);
        // A member that is in the group already could still run the tasks that it would lose.
        if current.epoch != STATIC_LEAVE_EPOCH || self.image.member(new).is_some() {
            return Err(unreleased_instance_error(&old, new, instance));
        }

        let member = self.image.member(&old).map(|member| (**member).clone());
        self.remove_member(&old);
        self.push_record(StreamsGroupRecord::Member(Arc::clone(new), member));
        self.push_record(StreamsGroupRecord::Target(Arc::clone(new), Some(target)));
        let current = StreamsAssignment { epoch: 0, previous_epoch: 0, ..current };
        self.push_record(StreamsGroupRecord::Current(Arc::clone(new), Some(current)));
        Ok(Some(old))
    }

    /// A static member leaves temporarily: it keeps its tasks until its session expires.
    pub(crate) fn leave_temporarily(&mut self, id: &Arc<str>) {
        let mut current = StreamsAssignment {
            epoch: STATIC_LEAVE_EPOCH,
            state: MemberReconciliationState::Stable,
            pending_revocation: TasksByRole::default(),
            ..self.image.current_assignment(id)
        };
        current.assignment_epochs.retain(|(id, number), _| {
            current.assigned.active.get(id).is_some_and(|numbers| numbers.contains(number))
        });
        self.push_record(StreamsGroupRecord::Current(Arc::clone(id), Some(current)));
    }

    /// Stores what a heartbeat changes in its member. Returns whether the group needs a new
    /// assignment.
    fn update_member(&mut self, heartbeat: &StreamsHeartbeat) -> bool {
        let updated = self.updated_member(heartbeat);
        let before = self.image.member(&heartbeat.member);
        if before.is_some_and(|before| **before == updated) {
            return false;
        }
        // A static member returns with another client id or host, and causes no rebalance.
        let is_same_instance =
            before.filter(|before| before.instance.is_some()).is_some_and(|before| {
                let client_id = Arc::clone(&before.client_id);
                let client_host = Arc::clone(&before.client_host);
                **before == StreamsMember { client_id, client_host, ..updated.clone() }
            });
        self.push_record(StreamsGroupRecord::Member(Arc::clone(&heartbeat.member), Some(updated)));
        !is_same_instance
    }

    /// Checks a member's epoch. The previous epoch is valid if all owned tasks are still assigned:
    /// then the response with the new epoch was lost.
    fn check_member_epoch(
        &self,
        heartbeat: &StreamsHeartbeat,
    ) -> Result<(), GroupCoordinatorError> {
        if heartbeat.epoch == 0 {
            return Ok(());
        }
        if self.image.member(&heartbeat.member).is_none() {
            let message =
                format!("Member {} is not a member of group {}.", heartbeat.member, self.group);
            return Err(GroupCoordinatorError::new(ErrorCode::UnknownMemberId, message));
        }

        let current = self.image.current_assignment(&heartbeat.member);
        let has_lost_response = || {
            heartbeat.epoch == current.previous_epoch
                && heartbeat.owned.as_ref().is_some_and(|owned| is_subset(owned, &current.assigned))
        };

        let which = match heartbeat.epoch.cmp(&current.epoch) {
            std::cmp::Ordering::Equal => return Ok(()),
            std::cmp::Ordering::Less if has_lost_response() => return Ok(()),
            std::cmp::Ordering::Less => "smaller",
            std::cmp::Ordering::Greater => "greater",
        };
        let message = format!(
            "The streams group member has a {which} member epoch ({}) than the one known by the \
             group coordinator ({}). The member must abandon all its partitions and rejoin.",
            heartbeat.epoch, current.epoch
        );
        Err(GroupCoordinatorError::new(ErrorCode::FencedMemberEpoch, message))
    }

    /// The member with the changes of a heartbeat.
    fn updated_member(&self, heartbeat: &StreamsHeartbeat) -> StreamsMember {
        let before = self.image.member(&heartbeat.member).map(|member| (**member).clone());
        let before = before
            .unwrap_or(StreamsMember { rebalance_timeout_ms: -1, ..StreamsMember::default() });
        StreamsMember {
            instance: heartbeat.instance.clone().or(before.instance),
            rack: heartbeat.rack.clone().or(before.rack),
            client_id: Arc::clone(&heartbeat.client_id),
            client_host: Arc::clone(&heartbeat.client_host),
            rebalance_timeout_ms: heartbeat
                .rebalance_timeout_ms
                .unwrap_or(before.rebalance_timeout_ms),
            topology_epoch: heartbeat
                .topology
                .as_ref()
                .map_or(before.topology_epoch, |topology| topology.epoch),
            process: heartbeat.process.clone().unwrap_or(before.process),
            endpoint: heartbeat.endpoint.clone().or(before.endpoint),
            tags: heartbeat.tags.clone().unwrap_or(before.tags),
        }
    }

    /// Takes the topology from the first member. Returns whether it is new.
    fn accept_topology(
        &mut self,
        heartbeat: &StreamsHeartbeat,
    ) -> Result<bool, GroupCoordinatorError> {
        let Some(requested) = &heartbeat.topology else { return Ok(false) };
        match self.image.topology() {
            None => {
                self.push_record(StreamsGroupRecord::Own(StreamsOnlyRecord::Topology(Some(
                    requested.clone(),
                ))));
                Ok(true)
            }
            // An older version of the application: its response has the status for that.
            Some(known) if known.epoch > requested.epoch => Ok(false),
            Some(known) if is_same_topology(known, requested) => Ok(false),
            Some(_) => Err(GroupCoordinatorError::new(
                ErrorCode::InvalidRequest,
                "Topology updates are not supported yet.",
            )),
        }
    }

    /// Checks that the tasks that a member reports exist.
    fn check_tasks_exist(
        &self,
        heartbeat: &StreamsHeartbeat,
        topology: &ConfiguredTopology,
    ) -> Result<(), GroupCoordinatorError> {
        let Some(owned) = &heartbeat.owned else { return Ok(()) };
        if !topology.is_ready() {
            return Ok(());
        }

        for (id, number) in
            StreamsTaskRole::ALL.iter().flat_map(|role| iter_tasks(owned.tasks_for(*role)))
        {
            let message = match topology.tasks.get(&id) {
                None => format!("Subtopology {id} does not exist in the topology."),
                Some(count) if !(0..*count).contains(&number) => format!(
                    "Task {number} for subtopology {id} is invalid. Number of tasks for this \
                     subtopology: {count}"
                ),
                Some(_) => continue,
            };
            return Err(GroupCoordinatorError::new(ErrorCode::InvalidRequest, message));
        }
        Ok(())
    }

    /// Raises the group epoch if the group, its topology, topics or settings have changed.
    fn raise_epoch_if_changed(&mut self, has_changed: bool, topology: &ConfiguredTopology) {
        let newest = self.image.topology().map_or(0, |topology| topology.epoch);
        let epoch_metadata = StreamsEpochRecord {
            epoch: self.image.epoch(),
            metadata_hash: topology.metadata_hash,
            validated_topology_epoch: if topology.is_ready() { newest } else { NOT_VALIDATED },
            configs: BTreeMap::from([(
                Arc::from(NUM_STANDBY_REPLICAS),
                Arc::from(self.standbys.to_string()),
            )]),
        };
        if has_changed || self.image.epoch_metadata() != Some(&epoch_metadata) {
            self.push_record(StreamsGroupRecord::Epoch(Some(StreamsEpochRecord {
                epoch: epoch_metadata.epoch + 1,
                ..epoch_metadata
            })));
        }
    }

    /// Computes the target assignments for the group epoch, if that has not happened yet.
    fn update_target_assignment(&mut self, topology: &ConfiguredTopology) {
        let epoch = self.image.epoch();
        if self.is_delayed || self.image.target_epoch() >= epoch {
            return;
        }

        let candidates: Vec<TaskAssignorMember> = self
            .image
            .members()
            .map(|(id, member)| TaskAssignorMember {
                member: Arc::clone(id),
                process: Arc::clone(&member.process),
                target: self.image.target_assignment(id),
            })
            .collect();
        let mut targets = if topology.is_ready() {
            assign(&candidates, topology, self.standbys)
        } else {
            BTreeMap::new()
        };
        for TaskAssignorMember { member, target, .. } in candidates {
            let new_target = targets.remove(&member).unwrap_or_default();
            if new_target != target {
                self.push_record(StreamsGroupRecord::Target(member, Some(new_target)));
            }
        }
        self.push_record(StreamsGroupRecord::TargetEpoch(Some(epoch)));
    }

    /// Moves a member one step towards its target, if possible.
    fn reconcile_member(&mut self, heartbeat: &StreamsHeartbeat) -> StreamsAssignment {
        let id = &heartbeat.member;
        let current = self.image.current_assignment(id);
        let process =
            self.image.member(id).map(|member| Arc::clone(&member.process)).unwrap_or_default();
        let target_epoch = self.image.target_epoch();
        let is_reconciled = current.epoch == target_epoch && current.state == Default::default();
        if is_reconciled && heartbeat.epoch != 0 {
            return current;
        }

        let others = OtherMembersTasks::collect(&self.image, id, &process);
        let target = self.image.target_assignment(id);
        let mut next =
            reconcile_step(&current, target_epoch, &target, heartbeat.owned.as_ref(), &others);
        // A member that rejoins restarts at the committed offsets. A late commit from before would
        // process records twice.
        if heartbeat.epoch == 0 {
            next.assignment_epochs.values_mut().for_each(|epoch| *epoch = next.epoch);
        }

        if next != current {
            self.push_record(StreamsGroupRecord::Current(Arc::clone(id), Some(next.clone())));
        }
        next
    }

    fn remove_member(&mut self, id: &Arc<str>) {
        self.push_record(StreamsGroupRecord::Current(Arc::clone(id), None));
        self.push_record(StreamsGroupRecord::Target(Arc::clone(id), None));
        self.push_record(StreamsGroupRecord::Member(Arc::clone(id), None));
    }

    /// Removes members and their assignments, and raises the group epoch.
    pub(crate) fn remove_members(&mut self, ids: &[Arc<str>]) {
        ids.iter().for_each(|id| self.remove_member(id));
        if let Some(epoch_metadata) = self.image.epoch_metadata().cloned() {
            self.push_record(StreamsGroupRecord::Epoch(Some(StreamsEpochRecord {
                epoch: epoch_metadata.epoch + 1,
                ..epoch_metadata
            })));
        }
    }
}

/// Whether each of the `owned` tasks is assigned, in the same role.
fn is_subset(owned: &TasksByRole, assigned: &TasksByRole) -> bool {
    StreamsTaskRole::ALL.iter().all(|&role| {
        iter_tasks(owned.tasks_for(role)).all(|(id, number)| {
            assigned.tasks_for(role).get(&id).is_some_and(|numbers| numbers.contains(&number))
        })
    })
}

/// Whether two topologies differ at most in the order of their subtopologies.
fn is_same_topology(first: &Topology, second: &Topology) -> bool {
    let [first, second] = [first, second].map(|topology| {
        let by_id = topology.subtopologies.iter().map(|one| (one.subtopology_id.as_str(), one));
        (topology.epoch, by_id.collect::<BTreeMap<_, _>>())
    });
    first == second
}
