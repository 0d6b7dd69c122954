//! Decisions about a Streams group in progress (KIP-1071; `GroupMetadataManager.streamsGroupHeartbeat`): a change of
//! members, topology, topics or settings raises the group epoch and computes target assignments, and each member moves
//! to its target with its heartbeats.

use crate::engine::access::acl::Operation::{Create, Describe};
use crate::engine::access::login::Client;
use crate::engine::access::rules::Rights;
use crate::engine::group::consumer::draft::{Refusal, World};
use crate::engine::group::record::GroupRecord;
use crate::engine::group::streams::assignor::{Candidate, assign};
use crate::engine::group::streams::image::StreamsImage;
use crate::engine::group::streams::reconcile::{Others, each, step};
use crate::engine::group::streams::record::{
    NOT_VALIDATED, StreamsCurrent, StreamsEpoch, StreamsMember, StreamsRecord, TaskRole, TaskSet,
};
use crate::engine::group::streams::topics::{Configured, configure, topic_names};
use crate::protocol::error::ErrorCode;
use crate::protocol::messages::streams::Topology;
use crate::sorted::SortedMap;
use std::borrow::Cow;
use std::sync::Arc;

/// The only setting of an assignment (`AssignmentConfigs`).
const STANDBYS: &str = "num.standby.replicas";

/// A StreamsGroupHeartbeat request. `None` means unchanged.
#[derive(Debug, Clone, Default)]
pub struct Heartbeat {
    pub member: Arc<str>,
    /// 0 to join, −1 to leave.
    pub epoch: i32,
    pub rack: Option<Arc<str>>,
    pub rebalance_timeout_ms: Option<i32>,
    pub topology: Option<Topology>,
    pub owned: Option<TaskSet>,
    pub process: Option<Arc<str>>,
    pub endpoint: Option<(Arc<str>, u16)>,
    pub tags: Option<SortedMap<Arc<str>, Arc<str>>>,
    /// Whether it requests a shutdown of all members.
    pub shuts_down: bool,
    /// The endpoint epoch that it last received.
    pub endpoint_epoch: i32,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    /// The client, if its access is limited.
    pub client: Option<Arc<Client>>,
}

/// The result of a heartbeat.
#[derive(Debug, Clone)]
pub struct Told {
    pub current: StreamsCurrent,
    /// Whether the member has other tasks than before, or has just joined.
    pub has_new_tasks: bool,
    /// Its tasks have changed, and its process answers interactive queries.
    pub moves_endpoint: bool,
    pub topology: Arc<Configured>,
    /// The missing topics that it may not create. If there is one, no topic is created.
    pub unauthorized_topics: Vec<String>,
    /// Its topology is older than the group's.
    pub is_stale: bool,
    /// The initial rebalance delay is not over: tasks are assigned later.
    pub is_delayed: bool,
}

/// See the module.
#[derive(Debug)]
pub struct Draft<'a> {
    group: Arc<str>,
    world: World<'a>,
    standbys: usize,
    is_delayed: bool,
    image: Cow<'a, StreamsImage>,
    records: Vec<GroupRecord>,
}

impl<'a> Draft<'a> {
    /// A draft without changes. `standbys` is the number of standby replicas of each stateful task.
    pub fn new(group: &Arc<str>, world: World<'a>, standbys: usize, image: Cow<'a, StreamsImage>) -> Draft<'a> {
        Draft { group: Arc::clone(group), world, standbys, is_delayed: false, image, records: Vec::new() }
    }

    /// Postpones the assignment of tasks.
    pub fn delay(&mut self) {
        self.is_delayed = true;
    }

    /// The group with the changes so far.
    pub fn image(&self) -> &StreamsImage {
        &self.image
    }

    /// The records with the changes.
    pub fn into_records(self) -> Vec<GroupRecord> {
        self.records
    }

    /// Removes the empty classic group with the same name.
    pub fn end_classic(&mut self) {
        self.records.push(GroupRecord::Group { group: Arc::clone(&self.group), value: None });
    }

    fn push(&mut self, record: StreamsRecord) {
        self.image.to_mut().apply(&record);
        self.records.push(GroupRecord::Streams { group: Arc::clone(&self.group), record });
    }

    /// A member joins or sends a heartbeat. `known` is the result of a check of the current topics, if there was one.
    ///
    /// # Errors
    /// The error for the client.
    pub fn beat(&mut self, beat: &Heartbeat, known: Option<Arc<Configured>>) -> Result<Told, Refusal> {
        let rights = Rights::of(self.world.metadata, self.world.config, beat.client.as_deref());
        // The response names topics of the group's topology, which may differ from the request's.
        if let Some((rights, topology)) = rights.zip(self.image.topology())
            && !topic_names(topology).all(|topic| rights.may_topic(Describe, topic))
        {
            return Err(Refusal::new(ErrorCode::TopicAuthorizationFailed, ""));
        }
        self.check(beat)?;
        let before = self.image.current(&beat.member);
        let is_new = self.image.member(&beat.member).is_none();
        let described = self.described(beat);
        let mut rises = self.image.member(&beat.member).is_none_or(|member| **member != described);
        if rises {
            self.push(StreamsRecord::Member(Arc::clone(&beat.member), Some(described)));
        }
        let is_new_topology = self.settle_topology(beat)?;
        let topology = match known.filter(|_| !is_new_topology) {
            Some(known) => known,
            None => {
                let topology = self.image.topology().expect("it was just settled");
                let found = configure(topology, self.world.metadata);
                Arc::new(found.map_err(|why| Refusal::new(ErrorCode::StreamsInvalidTopology, why))?)
            }
        };
        self.check_tasks(beat, &topology)?;
        rises |= is_new_topology;
        self.raise_epoch(rises, &topology);
        self.assign(&topology);
        let current = self.reconcile(&beat.member, beat.owned.as_ref());
        let newest = self.image.topology().map_or(0, |topology| topology.epoch);
        let is_stale = self.image.member(&beat.member).is_some_and(|member| member.topology_epoch < newest);
        let has_new_tasks = is_new || beat.epoch == 0 || current.assigned != before.assigned;
        let has_endpoint = self.image.member(&beat.member).is_some_and(|member| member.endpoint.is_some());
        let moves_endpoint = has_new_tasks && has_endpoint;
        let may_create =
            |topic: &str| rights.is_none_or(|rights| rights.may_cluster(Create) || rights.may_topic(Create, topic));
        let missing = topology.missing.iter().map(|topic| topic.name.as_str());
        let unauthorized_topics = missing.filter(|topic| !may_create(topic)).map(str::to_owned).collect();
        Ok(Told {
            current,
            has_new_tasks,
            moves_endpoint,
            topology,
            unauthorized_topics,
            is_stale,
            is_delayed: self.is_delayed,
        })
    }

    /// Checks a member's epoch. The previous epoch is valid if all owned tasks are still assigned: then the response
    /// with the new epoch was lost.
    fn check(&self, beat: &Heartbeat) -> Result<(), Refusal> {
        if beat.epoch == 0 {
            return Ok(());
        }
        if self.image.member(&beat.member).is_none() {
            let message = format!("Member {} is not a member of group {}.", beat.member, self.group);
            return Err(Refusal::new(ErrorCode::UnknownMemberId, message));
        }
        let current = self.image.current(&beat.member);
        let has_lost_answer = || {
            let has_it = |owned: &TaskSet, role: TaskRole| {
                each(owned.of(role)).all(|(id, number)| {
                    current.assigned.of(role).get(&id).is_some_and(|numbers| numbers.contains(&number))
                })
            };
            let owned = beat.owned.as_ref();
            beat.epoch == current.previous_epoch
                && owned.is_some_and(|owned| TaskRole::ALL.iter().all(|role| has_it(owned, *role)))
        };
        let which = match beat.epoch.cmp(&current.epoch) {
            std::cmp::Ordering::Equal => return Ok(()),
            std::cmp::Ordering::Less if has_lost_answer() => return Ok(()),
            std::cmp::Ordering::Less => "smaller",
            std::cmp::Ordering::Greater => "greater",
        };
        let message = format!(
            "The streams group member has a {which} member epoch ({}) than the one known by the group coordinator ({}). \
             The member must abandon all its partitions and rejoin.",
            beat.epoch, current.epoch
        );
        Err(Refusal::new(ErrorCode::FencedMemberEpoch, message))
    }

    /// The member with the changes of a heartbeat.
    fn described(&self, beat: &Heartbeat) -> StreamsMember {
        let before = self.image.member(&beat.member).map(|member| (**member).clone());
        let before = before.unwrap_or(StreamsMember { rebalance_timeout_ms: -1, ..StreamsMember::default() });
        StreamsMember {
            instance: before.instance,
            rack: beat.rack.clone().or(before.rack),
            client_id: Arc::clone(&beat.client_id),
            client_host: Arc::clone(&beat.client_host),
            rebalance_timeout_ms: beat.rebalance_timeout_ms.unwrap_or(before.rebalance_timeout_ms),
            topology_epoch: beat.topology.as_ref().map_or(before.topology_epoch, |topology| topology.epoch),
            process: beat.process.clone().unwrap_or(before.process),
            endpoint: beat.endpoint.clone().or(before.endpoint),
            tags: beat.tags.clone().unwrap_or(before.tags),
        }
    }

    /// Takes the topology from the first member. Returns whether it is new.
    fn settle_topology(&mut self, beat: &Heartbeat) -> Result<bool, Refusal> {
        let Some(told) = &beat.topology else { return Ok(false) };
        match self.image.topology() {
            None => {
                self.push(StreamsRecord::Topology(Some(told.clone())));
                Ok(true)
            }
            // An older version of the application: its response has the status for that.
            Some(known) if known.epoch > told.epoch => Ok(false),
            Some(known) if **known == *told => Ok(false),
            Some(_) => Err(Refusal::new(ErrorCode::InvalidRequest, "Topology updates are not supported yet.")),
        }
    }

    /// Checks that the tasks that a member reports exist.
    fn check_tasks(&self, beat: &Heartbeat, topology: &Configured) -> Result<(), Refusal> {
        let Some(owned) = beat.owned.as_ref().filter(|_| topology.is_ready()) else { return Ok(()) };
        for (id, number) in TaskRole::ALL.iter().flat_map(|role| each(owned.of(*role))) {
            let message = match topology.tasks.get(&id) {
                None => format!("Subtopology {id} does not exist in the topology."),
                Some(count) if !(0..*count).contains(&number) => format!(
                    "Task {number} for subtopology {id} is invalid. Number of tasks for this subtopology: {count}"
                ),
                Some(_) => continue,
            };
            return Err(Refusal::new(ErrorCode::InvalidRequest, message));
        }
        Ok(())
    }

    /// Raises the group epoch if the group, its topology, topics or settings have changed.
    fn raise_epoch(&mut self, has_changed: bool, topology: &Configured) {
        let newest = self.image.topology().map_or(0, |topology| topology.epoch);
        let basis = StreamsEpoch {
            epoch: self.image.epoch(),
            metadata_hash: topology.metadata_hash,
            validated_topology_epoch: if topology.is_ready() { newest } else { NOT_VALIDATED },
            configs: SortedMap::from([(Arc::from(STANDBYS), Arc::from(self.standbys.to_string()))]),
        };
        if has_changed || self.image.basis() != Some(&basis) {
            self.push(StreamsRecord::Epoch(Some(StreamsEpoch { epoch: basis.epoch + 1, ..basis })));
        }
    }

    /// Computes the target assignments for the group epoch, if that has not happened yet.
    fn assign(&mut self, topology: &Configured) {
        let epoch = self.image.epoch();
        if self.is_delayed || self.image.target_epoch() >= epoch {
            return;
        }
        let candidate = |(id, member): (&Arc<str>, &Arc<StreamsMember>)| Candidate {
            member: Arc::clone(id),
            process: Arc::clone(&member.process),
            target: self.image.target(id),
        };
        let candidates: Vec<Candidate> = self.image.members().map(candidate).collect();
        let mut targets = match topology.is_ready() {
            true => assign(&candidates, topology, self.standbys),
            false => SortedMap::new(),
        };
        for Candidate { member, target, .. } in candidates {
            let wanted = targets.remove(&member).unwrap_or_default();
            if wanted != target {
                self.push(StreamsRecord::Target(member, Some(wanted)));
            }
        }
        self.push(StreamsRecord::TargetEpoch(Some(epoch)));
    }

    /// Moves a member one step towards its target, if possible.
    fn reconcile(&mut self, id: &Arc<str>, owned: Option<&TaskSet>) -> StreamsCurrent {
        let current = self.image.current(id);
        let process = self.image.member(id).map(|member| Arc::clone(&member.process)).unwrap_or_default();
        let target_epoch = self.image.target_epoch();
        let is_there = current.epoch == target_epoch && current.state == Default::default();
        if is_there {
            return current;
        }
        let others = Others::of(&self.image, id, &process);
        let next = step(&current, target_epoch, &self.image.target(id), owned, &others);
        if next != current {
            self.push(StreamsRecord::Current(Arc::clone(id), Some(next.clone())));
        }
        next
    }

    /// Removes members and their assignments, and raises the group epoch.
    pub fn remove(&mut self, ids: &[Arc<str>]) {
        for id in ids {
            self.push(StreamsRecord::Current(Arc::clone(id), None));
            self.push(StreamsRecord::Target(Arc::clone(id), None));
            self.push(StreamsRecord::Member(Arc::clone(id), None));
        }
        if let Some(basis) = self.image.basis().cloned() {
            self.push(StreamsRecord::Epoch(Some(StreamsEpoch { epoch: basis.epoch + 1, ..basis })));
        }
    }
}
