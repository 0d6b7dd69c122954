//! Topics are created, extended and deleted: CreateTopics, CreatePartitions, DeleteTopics
//! (`ReplicationControlManager`).
//!
//! Invariants: names are legal in Kafka, and no two differ only in '.' and '_'. Partitions are
//! numbered from 0 without gaps. The ISR of a new partition is its active replicas, and the first
//! of them leads. A topic that `damaged/` restores from its logs starts without a leader, and its
//! name only has to be free.
//!
//! Not here: the automatic creation of a topic on a metadata request, which the broker decides.

use crate::controller::admin_context::ControllerAdminDecisionContext;
use crate::controller::alter_configs::{ApiError, validate_topic_configs};
use crate::controller::config_entries::{self, ConfigEntry};
use crate::controller::configs;
use crate::controller::decision_builder::ControllerDecisionBuilder;
use crate::controller::image::{BrokerImage, TopicImage};
use crate::controller::placement::ReplicaPlacer;
use crate::controller::record::{ConfigResource, MetadataRecord, PartitionState};
use crate::mutate::Mutate;
use crate::observe::{EventKind, PartitionElectionReason};
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::create_topics_response::{
    CreatableTopicConfigs, CreatableTopicResult,
};
use kafka_protocol::messages::delete_topics_response::DeletableTopicResult;
use kafka_protocol::messages::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreateTopicsRequest, CreateTopicsResponse,
    DeleteTopicsRequest, DeleteTopicsResponse, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::prng::Prng;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId, TopicId};
use kafkarium_protocol::requests::{NEW_PARTITIONS_MAX, TOO_MANY_PARTITIONS_MESSAGE};
use kafkarium_protocol::topic_names::{is_internal, validate_name};
use std::collections::{BTreeMap, BTreeSet};

/// From these versions on a request beyond its client's quota is refused (KIP-599).
const STRICT_CREATE_TOPICS_FROM: i16 = 6;
const STRICT_DELETE_TOPICS_FROM: i16 = 5;
const STRICT_CREATE_PARTITIONS_FROM: i16 = 3;

/// From this version on, CreateTopics returns a new topic's partition count, replication factor and
/// configuration.
const CREATE_TOPICS_DETAILS_FROM: i16 = 5;
/// From this version on, DeleteTopics has the error TOPIC_DELETION_DISABLED.
const DELETION_DISABLED_ERROR_FROM: i16 = 3;

/// The metadata log's name, which no topic may have.
const METADATA_TOPIC: &str = "__cluster_metadata";

/// Handles CreateTopics (key 19): validates and places each topic separately, charges the client's
/// quota, and writes the topic's records unless the request only validates.
pub(super) fn create_topics(
    context: &mut ControllerAdminDecisionContext,
    request: &CreateTopicsRequest,
) -> CreateTopicsResponse {
    let ControllerAdminDecisionContext { draft, rng, mutation_budget, version, .. } = context;
    let is_quota_strict = *version >= STRICT_CREATE_TOPICS_FROM;
    let repeated = find_repeated(request.topics.iter().map(|topic| &topic.name));
    let mut used_names = TopicNameCollisionIndex::new(draft, request);
    let mut partitions_left = NEW_PARTITIONS_MAX;

    let mut reported = BTreeSet::new();
    let mut results = Vec::with_capacity(request.topics.len());
    for requested in &request.topics {
        let outcome = if repeated.contains(&requested.name) {
            // A repeated name has only one result.
            if !reported.insert(&requested.name) {
                continue;
            }
            Err((ErrorCode::InvalidRequest, "Duplicate topic name.".to_owned()))
        } else {
            plan_topic(draft, rng, &mut used_names, &mut partitions_left, requested).and_then(
                |plan| {
                    mutation_budget.acquire(plan.partitions.len(), is_quota_strict)?;
                    Ok(plan)
                },
            )
        };

        let result = CreatableTopicResult::default()
            .with_name(requested.name.clone())
            .with_error_message(None);
        results.push(match outcome {
            Ok(plan) => {
                let result = plan.to_creatable_topic_result(draft, *version, result);
                if !request.validate_only {
                    plan.write_records(draft);
                }
                result
            }
            Err((error, message)) => result
                .with_error_code(error.code())
                .with_error_message(Some(StrBytes::from_string(message)))
                .with_num_partitions(-1)
                .with_replication_factor(-1),
        });
    }

    CreateTopicsResponse::default().with_topics(results)
}

/// The items that occur more than once.
fn find_repeated<T: Ord + Copy>(items: impl Iterator<Item = T>) -> BTreeSet<T> {
    let mut seen = BTreeSet::new();
    items.filter(|item| !seen.insert(*item)).collect()
}

/// The characters of a name that metrics cannot distinguish.
const COLLIDING_CHARS: [char; 2] = ['.', '_'];

/// The names in use that the topics of a request may collide with, including those that it has
/// created.
struct TopicNameCollisionIndex {
    /// By [`name_collision_key`].
    names: BTreeMap<String, String>,
}

impl TopicNameCollisionIndex {
    fn new(
        draft: &ControllerDecisionBuilder,
        request: &CreateTopicsRequest,
    ) -> TopicNameCollisionIndex {
        let existing = &draft.image.topic_ids;
        let mut candidates = Vec::new();

        // Two names that collide are equal up to the first of those characters.
        let mut prefixes = BTreeSet::new();
        for topic in &request.topics {
            match topic.name.split_once(COLLIDING_CHARS) {
                Some((start, _)) => {
                    prefixes.extend(COLLIDING_CHARS.map(|end| format!("{start}{end}")))
                }
                None => candidates.extend(existing.get_key_value(topic.name.as_str())),
            }
        }
        for prefix in prefixes {
            let later = existing.range(prefix.clone()..);
            candidates.extend(later.take_while(|(name, _)| name.starts_with(&prefix)));
        }

        let names =
            candidates.into_iter().map(|(name, _)| (name_collision_key(name), name.clone()));
        TopicNameCollisionIndex { names: names.collect() }
    }

    /// Whether a name is legal, and neither it nor one that collides with it is in use.
    fn validate_new_name(&self, name: &str) -> Result<(), ApiError> {
        validate_name(name).map_err(|reason| (ErrorCode::InvalidTopicException, reason))?;
        if name == METADATA_TOPIC {
            let message = format!("Creation of internal topic {METADATA_TOPIC} is prohibited.");
            return Err((ErrorCode::InvalidRequest, message));
        }

        match self.names.get(&name_collision_key(name)) {
            None => Ok(()),
            Some(same) if same == name => {
                Err((ErrorCode::TopicAlreadyExists, format!("Topic '{name}' already exists.")))
            }
            Some(other) => {
                let message = format!("Topic '{name}' collides with existing topic: {other}");
                Err((ErrorCode::InvalidTopicException, message))
            }
        }
    }
}

fn name_collision_key(name: &str) -> String {
    name.replace('.', "_")
}

/// A topic that can be created.
struct NewTopicPlan {
    id: TopicId,
    name: String,
    configs: BTreeMap<String, String>,
    partitions: Vec<PartitionState>,
}

impl NewTopicPlan {
    /// Adds to `result` what this version of the response reports about the new topic.
    fn to_creatable_topic_result(
        &self,
        draft: &ControllerDecisionBuilder,
        version: i16,
        result: CreatableTopicResult,
    ) -> CreatableTopicResult {
        let result = result.with_topic_id(self.id.0);
        if version < CREATE_TOPICS_DETAILS_FROM {
            return result;
        }

        let entries = config_entries::topic_entries(draft.image, draft.config, None, &self.configs);
        let replication_factor =
            self.partitions.first().map_or(0, |partition| partition.replicas.len());
        result
            .with_num_partitions(i32::try_from(self.partitions.len()).expect("bounded"))
            .with_replication_factor(
                i16::try_from(replication_factor).expect("as many as there are brokers"),
            )
            .with_configs(Some(entries.into_iter().map(config_to_wire).collect()))
    }

    fn write_records(self, draft: &mut ControllerDecisionBuilder) {
        let id = self.id;
        draft.push_record(MetadataRecord::Topic { name: self.name.clone(), id });
        for (key, value) in self.configs {
            let resource = ConfigResource::Topic(self.name.clone());
            draft.push_record(MetadataRecord::Config { resource, key, value: Some(value) });
        }

        let partitions = i32::try_from(self.partitions.len()).expect("bounded");
        draft.emit_event(EventKind::TopicCreated { topic: self.name, id, partitions });
        push_partition_records(draft, id, 0, self.partitions);
    }
}

fn config_to_wire(entry: ConfigEntry) -> CreatableTopicConfigs {
    CreatableTopicConfigs::default()
        .with_name(StrBytes::from_string(entry.name))
        .with_value(entry.value.map(StrBytes::from_string))
        .with_read_only(entry.is_read_only)
        .with_config_source(entry.source as i8)
}

/// Creates partitions of a topic, numbered from `first` on, and reports their first leaders.
fn push_partition_records(
    draft: &mut ControllerDecisionBuilder,
    topic: TopicId,
    first: i32,
    partitions: Vec<PartitionState>,
) {
    for (partition, state) in (first..).zip(partitions) {
        draft.emit_event(EventKind::LeaderElected {
            partition: PartitionId::new(topic, partition),
            leader: state.leader,
            leader_epoch: state.leader_epoch,
            reason: PartitionElectionReason::Created,
        });
        draft.push_record(MetadataRecord::Partition { topic, partition, state });
    }
}

/// Validates a requested topic, and chooses its replicas and its id. On success, its name is added
/// to `used_names`, and its partitions are subtracted from `partitions_left`.
fn plan_topic(
    draft: &ControllerDecisionBuilder,
    rng: &mut Prng,
    used_names: &mut TopicNameCollisionIndex,
    partitions_left: &mut usize,
    requested: &CreatableTopic,
) -> Result<NewTopicPlan, ApiError> {
    let name = requested.name.0.as_str();
    used_names.validate_new_name(name)?;

    let mut configs = BTreeMap::new();
    for config in &requested.configs {
        let key = config.name.as_str();
        let Some(value) = &config.value else {
            return Err((
                ErrorCode::InvalidConfig,
                format!("Null value not supported for topic configs: {key}"),
            ));
        };
        configs.insert(key.to_owned(), value.as_str().to_owned());
    }
    for (key, value) in &draft.config.new_topic_configs {
        let is_inherited =
            configs::inherits_static_value(draft.image, draft.config, Some(&configs), key);
        if is_inherited && !is_internal(name) {
            configs.insert(key.clone(), value.clone());
        }
    }
    validate_topic_configs(draft, &configs)?;

    let partitions = if requested.assignments.is_empty() {
        place_topic(draft, rng, *partitions_left, requested)?
    } else {
        plan_manual_partitions(draft, *partitions_left, requested)?
    };

    *partitions_left -= partitions.len();
    used_names.names.insert(name_collision_key(name), name.to_owned());
    Ok(NewTopicPlan { id: TopicId(rng.uuid()), name: name.to_owned(), configs, partitions })
}

fn too_many_partitions_error() -> ApiError {
    (ErrorCode::PolicyViolation, TOO_MANY_PARTITIONS_MESSAGE.to_owned())
}

/// The partitions of a topic for which the request has only a count and a replication factor. For
/// either, −1 stands for the brokers' default.
fn place_topic(
    draft: &ControllerDecisionBuilder,
    rng: &mut Prng,
    partitions_left: usize,
    requested: &CreatableTopic,
) -> Result<Vec<PartitionState>, ApiError> {
    let factor = match requested.replication_factor {
        -1 => draft.config.default_replication_factor,
        factor => factor,
    };
    let factor = usize::try_from(factor).ok().filter(|factor| *factor > 0).ok_or_else(|| {
        let message = "Replication factor must be larger than 0, or -1 to use the default value.";
        (ErrorCode::InvalidReplicationFactor, message.to_owned())
    })?;

    let count = if requested.num_partitions == -1 {
        draft.config.num_partitions
    } else {
        requested.num_partitions
    };
    let count = usize::try_from(count).ok().filter(|count| *count > 0).ok_or_else(|| {
        let message = "Number of partitions was set to an invalid non-positive value.";
        (ErrorCode::InvalidPartitions, message.to_owned())
    })?;
    if count > partitions_left {
        return Err(too_many_partitions_error());
    }

    place_partitions(draft, rng, count, factor)
}

/// Chooses `factor` replicas for each of `count` new partitions. The active ones among them are the
/// ISR.
fn place_partitions(
    draft: &ControllerDecisionBuilder,
    rng: &mut Prng,
    count: usize,
    factor: usize,
) -> Result<Vec<PartitionState>, ApiError> {
    let refused = |reason: String| {
        let message = format!("Unable to replicate the partition {factor} time(s): {reason}");
        (ErrorCode::InvalidReplicationFactor, message)
    };

    let is_usable: fn(&BrokerImage) -> bool = ReplicaPlacer::is_usable;
    let is_usable = draft.config.mutate(Mutant::StoppedBrokerNotCounted, is_usable, || {
        |broker| !broker.in_controlled_shutdown
    });

    let mut placer = ReplicaPlacer::for_usable(draft.image, is_usable, rng);
    placer.validate_replication_factor(factor).map_err(refused)?;

    let mut partitions = Vec::with_capacity(count);
    for _ in 0..count {
        let replicas = placer.place(factor);
        let isr: Vec<BrokerId> =
            replicas.iter().copied().filter(|replica| draft.is_broker_active(*replica)).collect();
        if isr.is_empty() {
            return Err(refused(
                "All brokers are currently fenced or in controlled shutdown.".to_owned(),
            ));
        }
        partitions.push(PartitionState::new(replicas, isr));
    }
    Ok(partitions)
}

/// The partitions of a topic for which the request lists the replicas of each, in order of their
/// numbers.
fn plan_manual_partitions(
    draft: &ControllerDecisionBuilder,
    partitions_left: usize,
    requested: &CreatableTopic,
) -> Result<Vec<PartitionState>, ApiError> {
    let conflict_with = |what: &str| {
        let message =
            format!("A manual partition assignment was specified, but {what} was not set to -1.");
        Err((ErrorCode::InvalidRequest, message))
    };
    if requested.replication_factor != -1 {
        return conflict_with("replication factor");
    }
    if requested.num_partitions != -1 {
        return conflict_with("numPartitions");
    }
    if requested.assignments.len() > partitions_left {
        return Err(too_many_partitions_error());
    }

    // Each partition needs as many replicas as the one before.
    let mut by_number = BTreeMap::new();
    let mut factor = None;
    for assignment in &requested.assignments {
        let number = assignment.partition_index;
        let replicas: Vec<BrokerId> =
            assignment.broker_ids.iter().map(|id| BrokerId::from(*id)).collect();
        validate_replica_assignment(draft, &replicas, factor)?;
        factor = Some(replicas.len());

        let partition = plan_manual_partition(draft, number, replicas)?;
        if by_number.insert(number, partition).is_some() {
            let message =
                format!("Found multiple manual partition assignments for partition {number}");
            return Err((ErrorCode::InvalidReplicaAssignment, message));
        }
    }

    let is_consecutive = (0..).zip(by_number.keys()).all(|(expected, number)| expected == *number);
    if !is_consecutive {
        let message = "partitions should be a consecutive 0-based integer sequence";
        return Err((ErrorCode::InvalidReplicaAssignment, message.to_owned()));
    }
    Ok(by_number.into_values().collect())
}

/// A new partition with these replicas. The active ones are its ISR, so it needs at least one.
fn plan_manual_partition(
    draft: &ControllerDecisionBuilder,
    number: i32,
    replicas: Vec<BrokerId>,
) -> Result<PartitionState, ApiError> {
    let isr: Vec<BrokerId> =
        replicas.iter().copied().filter(|replica| draft.is_broker_active(*replica)).collect();
    if isr.is_empty() {
        let message = format!(
            "All brokers specified in the manual partition assignment for partition {number} are \
             fenced or in controlled shutdown."
        );
        return Err((ErrorCode::InvalidReplicaAssignment, message));
    }
    Ok(PartitionState::new(replicas, isr))
}

/// Whether requested replicas are valid: registered brokers, each once, as many as in other
/// partitions.
pub(super) fn validate_replica_assignment(
    draft: &ControllerDecisionBuilder,
    replicas: &[BrokerId],
    factor: Option<usize>,
) -> Result<(), ApiError> {
    let refused = |what: String| Err((ErrorCode::InvalidReplicaAssignment, what));
    if replicas.is_empty() {
        return refused(
            "The manual partition assignment includes an empty replica list.".to_owned(),
        );
    }

    let mut seen = BTreeSet::new();
    for replica in replicas {
        if !draft.image.brokers.contains_key(replica) {
            return refused(format!(
                "The manual partition assignment includes broker {replica}, but no such broker is \
                 registered."
            ));
        }
        if !seen.insert(replica) {
            return refused(format!(
                "The manual partition assignment includes the broker {replica} more than once."
            ));
        }
    }

    match factor {
        Some(factor) if factor != replicas.len() => refused(format!(
            "The manual partition assignment includes a partition with {} replica(s), but this is \
             not consistent with previous partitions, which have {factor} replica(s).",
            replicas.len()
        )),
        _ => Ok(()),
    }
}

/// Handles CreatePartitions (key 37): places the new partitions of each topic, charges the client's
/// quota, and writes their records unless the request only validates.
pub(super) fn create_partitions(
    context: &mut ControllerAdminDecisionContext,
    request: &CreatePartitionsRequest,
) -> CreatePartitionsResponse {
    let ControllerAdminDecisionContext { draft, rng, mutation_budget, version, .. } = context;
    let is_quota_strict = *version >= STRICT_CREATE_PARTITIONS_FROM;
    let repeated = find_repeated(request.topics.iter().map(|topic| &topic.name));
    let mut partitions_left = NEW_PARTITIONS_MAX;

    let mut reported = BTreeSet::new();
    let mut results = Vec::with_capacity(request.topics.len());
    for requested in &request.topics {
        let outcome = if repeated.contains(&requested.name) {
            // A repeated name has only one result.
            if !reported.insert(&requested.name) {
                continue;
            }
            Err((ErrorCode::InvalidRequest, "Duplicate topic name.".to_owned()))
        } else {
            plan_added_partitions(draft, rng, &mut partitions_left, requested).and_then(|plan| {
                mutation_budget.acquire(plan.partitions.len(), is_quota_strict)?;
                Ok(plan)
            })
        };

        let result = CreatePartitionsTopicResult::default().with_name(requested.name.clone());
        results.push(match outcome {
            Ok(plan) => {
                if !request.validate_only {
                    push_partition_records(draft, plan.topic, plan.first_number, plan.partitions);
                }
                result
            }
            Err((error, message)) => result
                .with_error_code(error.code())
                .with_error_message(Some(StrBytes::from_string(message))),
        });
    }

    CreatePartitionsResponse::default().with_results(results)
}

/// Partitions that can be added to a topic.
struct AddedPartitionsPlan {
    topic: TopicId,
    first_number: i32,
    partitions: Vec<PartitionState>,
}

/// Validates a topic's new partition count, and chooses the replicas of the added partitions. On
/// success, they are subtracted from `partitions_left`.
fn plan_added_partitions(
    draft: &ControllerDecisionBuilder,
    rng: &mut Prng,
    partitions_left: &mut usize,
    requested: &CreatePartitionsTopic,
) -> Result<AddedPartitionsPlan, ApiError> {
    let name = requested.name.0.as_str();
    let Some(topic) = draft.image.topic_by_name(name) else {
        let message = "This server does not host this topic-partition.";
        return Err((ErrorCode::UnknownTopicOrPartition, message.to_owned()));
    };
    if is_internal(name) {
        // The number of partitions determines the coordinators: groups would lose their state.
        let message = format!("Topic {name} is internal and keeps its partitions.");
        return Err((ErrorCode::InvalidTopicException, message));
    }

    let current = i32::try_from(topic.partitions.len()).expect("bounded");
    if requested.count == current {
        return Err((
            ErrorCode::InvalidPartitions,
            format!("Topic already has {current} partition(s)."),
        ));
    }
    let Ok(added) = usize::try_from(i64::from(requested.count) - i64::from(current)) else {
        let message = format!(
            "The topic {name} currently has {current} partition(s); {} would not be an increase.",
            requested.count
        );
        return Err((ErrorCode::InvalidPartitions, message));
    };
    if added > *partitions_left {
        return Err(too_many_partitions_error());
    }

    // Replicas that a reassignment adds do not count towards the topic's replication factor.
    let factor = topic
        .partitions
        .values()
        .next()
        .map_or(1, |first| first.replicas.len() - first.adding.len());
    let partitions = match &requested.assignments {
        None => place_partitions(draft, rng, added, factor.max(1))?,
        Some(assignments) => {
            if assignments.len() != added {
                let message = format!(
                    "Attempted to add {added} additional partition(s), but only {} assignment(s) \
                     were specified.",
                    assignments.len()
                );
                return Err((ErrorCode::InvalidReplicaAssignment, message));
            }

            let mut partitions = Vec::with_capacity(added);
            for (number, assignment) in (current..).zip(assignments) {
                let replicas: Vec<BrokerId> =
                    assignment.broker_ids.iter().map(|id| BrokerId::from(*id)).collect();
                validate_replica_assignment(draft, &replicas, Some(factor))?;
                partitions.push(plan_manual_partition(draft, number, replicas)?);
            }
            partitions
        }
    };

    *partitions_left -= partitions.len();
    Ok(AddedPartitionsPlan { topic: topic.id, first_number: current, partitions })
}

/// One entry of a DeleteTopics request, with the topic that it names.
struct RequestedDeletion<'a> {
    name: Option<TopicName>,
    id: TopicId,
    topic: Result<&'a TopicImage, ApiError>,
}

/// DeleteTopics (key 20), by name or, from version 6 on, by id.
pub(super) fn delete_topics(
    context: &mut ControllerAdminDecisionContext,
    request: &DeleteTopicsRequest,
) -> DeleteTopicsResponse {
    let ControllerAdminDecisionContext { draft, mutation_budget, version, .. } = context;
    let is_quota_strict = *version >= STRICT_DELETE_TOPICS_FROM;
    let requested = resolve_deletions(draft, *version, request);

    // If a request names a topic twice, it may mean another one: the topic stays.
    let found = requested.iter().filter_map(|deletion| deletion.topic.as_ref().ok());
    let repeated = find_repeated(found.map(|topic| topic.id));

    let mut reported = BTreeSet::new();
    let mut responses = Vec::with_capacity(requested.len());
    for RequestedDeletion { name, id, topic } in requested {
        let topic = match topic {
            Ok(topic) => topic,
            Err(api_error) => {
                responses.push(refused_deletion(name, id, api_error));
                continue;
            }
        };

        let resolved_name = Some(TopicName(StrBytes::from_string(topic.name.clone())));
        if repeated.contains(&topic.id) {
            if reported.insert(topic.id) {
                let api_error = (ErrorCode::InvalidRequest, "Duplicate topic.".to_owned());
                responses.push(refused_deletion(resolved_name, id, api_error));
            }
            continue;
        }
        if let Err(api_error) = mutation_budget.acquire(topic.partitions.len(), is_quota_strict) {
            responses.push(refused_deletion(name, id, api_error));
            continue;
        }

        draft.push_record(MetadataRecord::RemoveTopic { id: topic.id });
        draft.emit_event(EventKind::TopicDeleted { topic: topic.name.clone() });
        responses.push(
            DeletableTopicResult::default().with_name(resolved_name).with_topic_id(topic.id.0),
        );
    }

    DeleteTopicsResponse::default().with_responses(responses)
}

/// Finds the topic of each entry of a request. If `delete.topic.enable` is off, each has that error
/// instead.
fn resolve_deletions<'a>(
    draft: &ControllerDecisionBuilder<'a>,
    version: i16,
    request: &DeleteTopicsRequest,
) -> Vec<RequestedDeletion<'a>> {
    let is_enabled = draft
        .config
        .properties
        .get("delete.topic.enable")
        .is_none_or(|value| configs::is_true(value));
    let disabled_error = if version < DELETION_DISABLED_ERROR_FROM {
        ErrorCode::InvalidRequest
    } else {
        ErrorCode::TopicDeletionDisabled
    };
    let resolve = |name: Option<TopicName>, id: TopicId| {
        let topic = if is_enabled {
            find_topic(draft, name.as_ref(), id)
        } else {
            Err((disabled_error, "Topic deletion is disabled.".to_owned()))
        };
        RequestedDeletion { name, id, topic }
    };

    let by_name = request.topic_names.iter().map(|name| resolve(Some(name.clone()), TopicId::NONE));
    let by_name_or_id =
        request.topics.iter().map(|topic| resolve(topic.name.clone(), TopicId(topic.topic_id)));
    by_name.chain(by_name_or_id).collect()
}

fn refused_deletion(
    name: Option<TopicName>,
    id: TopicId,
    api_error: ApiError,
) -> DeletableTopicResult {
    let (error, message) = api_error;
    DeletableTopicResult::default()
        .with_name(name)
        .with_topic_id(id.0)
        .with_error_code(error.code())
        .with_error_message(Some(StrBytes::from_string(message)))
}

/// The topic with this name or this id. Exactly one of the two has to be given.
fn find_topic<'a>(
    draft: &ControllerDecisionBuilder<'a>,
    name: Option<&TopicName>,
    id: TopicId,
) -> Result<&'a TopicImage, ApiError> {
    let refused = |error, message: &str| Err((error, message.to_owned()));
    let image = draft.image;

    match name {
        Some(_) if !id.is_none() => {
            refused(ErrorCode::InvalidRequest, "You may not specify both topic name and topic id.")
        }
        None if id.is_none() => {
            refused(ErrorCode::InvalidRequest, "Neither topic name nor id were specified.")
        }
        None => match image.topics.get(&id) {
            Some(topic) => Ok(&**topic),
            None => refused(ErrorCode::UnknownTopicId, "This server does not host this topic ID."),
        },
        Some(name) => match image.topic_by_name(name.0.as_str()) {
            Some(topic) => Ok(&**topic),
            None => refused(
                ErrorCode::UnknownTopicOrPartition,
                "This server does not host this topic-partition.",
            ),
        },
    }
}

#[cfg(test)]
mod tests;
