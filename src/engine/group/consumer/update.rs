//! A decision about a consumer group in progress (KIP-848): the resulting group, and its records.
//! Nothing of it is valid before the records are appended.
//!
//! The steps are those of Kafka's `GroupMetadataManager`: a change of members, subscriptions or
//! topics raises the group epoch and computes target assignments, and each member moves to its
//! target with its heartbeats.

use crate::access::login::ClientPrincipalAndHost;
use crate::access::rules::Authorizer;
use crate::controller::image::MetadataImage;
use crate::group::consumer::assignor::{ConsumerGroupAssignorMember, assign_partitions};
use crate::group::consumer::image::ConsumerGroupImage;
use crate::group::consumer::reconcile::AssignmentReconciler;
use crate::group::consumer::record::{
    ConsumerGroupMember, ConsumerGroupRecord, ConsumerMemberAssignment, ConsumerOnlyRecord,
    GroupEpoch, PartitionSet, ResolvedRegex,
};
use crate::group::consumer::regex;
use crate::group::image::metadata_hash;
use crate::group::record::GroupRecord;
use crate::mutate::Mutate;
use kafkarium_base::acl::Operation;
use kafkarium_base::config::{ClusterConfig, ServerSideAssignor};
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{ConnectionId, TopicId};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A ConsumerGroupHeartbeat request. `None` means unchanged.
#[derive(Debug, Clone)]
pub(crate) struct ConsumerHeartbeat {
    pub connection: ConnectionId,
    pub member: Arc<str>,
    /// Its epoch: 0 to join, −1 to leave, −2 to leave temporarily.
    pub epoch: i32,
    /// Its `group.instance.id`, if it is a static member.
    pub instance: Option<Arc<str>>,
    pub rack: Option<Arc<str>>,
    /// The rebalance timeout: how long it may take to revoke partitions, in milliseconds.
    pub rebalance_timeout_ms: Option<i32>,
    /// Names of topics.
    pub topics: Option<BTreeSet<Arc<str>>>,
    /// A regular expression for names of topics; empty to remove it.
    pub regex: Option<Arc<str>>,
    /// The requested assignor.
    pub assignor: Option<Arc<str>>,
    pub owned: Option<PartitionSet>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
    /// The client, if its access is limited.
    pub client: Option<Arc<ClientPrincipalAndHost>>,
}

impl ConsumerHeartbeat {
    /// Whether all fields are set, as when a member joins or a response may have been lost.
    pub(super) fn has_all_fields(&self) -> bool {
        self.rebalance_timeout_ms.is_some()
            && (self.topics.is_some() || self.regex.is_some())
            && self.owned.is_some()
    }

    /// The owned partitions, if they are sent because they changed: then the member has received
    /// its assignment.
    pub(super) fn acknowledged_partitions(&self) -> Option<&PartitionSet> {
        let is_acknowledgement = self.epoch > 0 && self.rebalance_timeout_ms.is_none();
        if is_acknowledgement { self.owned.as_ref() } else { None }
    }
}

/// An error for a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GroupCoordinatorError {
    /// The error code.
    pub error: ErrorCode,
    /// The error message.
    pub message: String,
}

impl GroupCoordinatorError {
    /// An error with its message.
    pub(crate) fn new(error: ErrorCode, message: impl Into<String>) -> GroupCoordinatorError {
        GroupCoordinatorError { error, message: message.into() }
    }
}

/// The configuration and metadata that a decision uses.
#[derive(Debug, Clone, Copy)]
pub(crate) struct GroupUpdateEnv<'a> {
    /// The configuration that all brokers share.
    pub config: &'a ClusterConfig,
    /// The topics.
    pub metadata: &'a MetadataImage,
    /// Wall time, in milliseconds, for records.
    pub wall_ms: i64,
}

/// A change of a consumer group that is being built: the resulting group, and the records that are
/// not appended yet.
#[derive(Debug)]
pub(crate) struct ConsumerGroupUpdater<'a> {
    group: Arc<str>,
    env: GroupUpdateEnv<'a>,
    image: Cow<'a, ConsumerGroupImage>,
    records: Vec<GroupRecord>,
}

impl<'a> ConsumerGroupUpdater<'a> {
    /// An update without changes.
    pub(crate) fn new(
        group: &Arc<str>,
        env: GroupUpdateEnv<'a>,
        image: Cow<'a, ConsumerGroupImage>,
    ) -> ConsumerGroupUpdater<'a> {
        ConsumerGroupUpdater { group: Arc::clone(group), env, image, records: Vec::new() }
    }

    /// The group with the changes so far.
    pub(crate) fn image(&self) -> &ConsumerGroupImage {
        &self.image
    }

    /// The configuration and metadata that the decision uses.
    pub(crate) fn env(&self) -> GroupUpdateEnv<'a> {
        self.env
    }

    /// The records with the changes.
    pub(crate) fn into_records(self) -> Vec<GroupRecord> {
        self.records
    }

    /// Adds a record and applies it.
    pub(crate) fn push_record(&mut self, record: ConsumerGroupRecord) {
        self.image.to_mut().apply(&record);
        self.records.push(GroupRecord::Consumer { group: Arc::clone(&self.group), record });
    }

    /// Removes the classic group with the same name.
    pub(crate) fn delete_classic_group(&mut self) {
        self.records.push(GroupRecord::Group { group: Arc::clone(&self.group), value: None });
    }

    /// Updates a member. Returns whether the group's members or subscriptions change.
    pub(crate) fn update_member(&mut self, id: &Arc<str>, member: ConsumerGroupMember) -> bool {
        let before = self.image.member(id);
        if before.is_some_and(|before| **before == member) {
            return false;
        }
        let has_changed = before
            .is_none_or(|before| before.topics != member.topics || before.regex != member.regex);
        self.push_record(ConsumerGroupRecord::Member(Arc::clone(id), Some(member)));
        has_changed
    }

    /// Removes a member and its assignments.
    pub(crate) fn remove_member(&mut self, id: &Arc<str>) {
        self.push_record(ConsumerGroupRecord::Current(Arc::clone(id), None));
        self.push_record(ConsumerGroupRecord::Target(Arc::clone(id), None));
        self.push_record(ConsumerGroupRecord::Member(Arc::clone(id), None));
    }

    /// Gives a static member another id. It keeps its partitions and restarts at epoch 0 (KIP-345).
    pub(crate) fn replace_static_member(&mut self, old: &Arc<str>, new: &Arc<str>) {
        let Some(member) = self.image.member(old).map(|member| (**member).clone()) else { return };
        let target = self.image.target_assignment(old);
        let current = self.image.current_assignment(old);
        self.remove_member(old);
        self.push_record(ConsumerGroupRecord::Member(Arc::clone(new), Some(member)));
        self.push_record(ConsumerGroupRecord::Target(Arc::clone(new), Some(target)));
        let current = ConsumerMemberAssignment { epoch: 0, previous_epoch: 0, ..current };
        self.push_record(ConsumerGroupRecord::Current(Arc::clone(new), Some(current)));
    }

    /// Resolves regular expressions and checks the topics' partitions. Raises the group epoch if
    /// they or, with `has_changed`, something else changed, and returns whether it did. An
    /// expression finds only topics that the member with the heartbeat may describe. Without a
    /// heartbeat, earlier results remain.
    ///
    /// # Errors
    /// `INVALID_REGULAR_EXPRESSION`.
    pub(crate) fn refresh_subscriptions(
        &mut self,
        has_changed: bool,
        heartbeat: Option<&ConsumerHeartbeat>,
    ) -> Result<bool, GroupCoordinatorError> {
        self.resolve_regexes(heartbeat)?;
        let metadata_hash = self.metadata_hash();
        let rises = has_changed || metadata_hash != self.image.metadata_hash();
        if rises {
            let epoch = self.image.epoch() + 1;
            self.push_record(ConsumerGroupRecord::Epoch(Some(GroupEpoch { epoch, metadata_hash })));
        }
        Ok(rises)
    }

    /// Records which topics each subscribed regular expression matches, and removes the expressions
    /// that no member uses. Only topics that the client of `heartbeat` may describe count.
    fn resolve_regexes(
        &mut self,
        heartbeat: Option<&ConsumerHeartbeat>,
    ) -> Result<(), GroupCoordinatorError> {
        let used: BTreeSet<Arc<str>> = self
            .image
            .members()
            .filter_map(|(_, member)| member.regex.as_ref())
            .map(Arc::clone)
            .collect();
        let unused: Vec<Arc<str>> = self
            .image
            .resolved_regexes()
            .map(|(regex, _)| regex)
            .filter(|regex| !used.contains(*regex))
            .cloned()
            .collect();
        for regex in unused {
            self.push_record(ConsumerGroupRecord::Own(ConsumerOnlyRecord::Regex(regex, None)));
        }

        let version = self.env.metadata.end_offset - 1;
        for expression in used {
            let before = self.image.resolved_regex(&expression);

            // Without a heartbeat there is no client whose rights could be checked.
            let keeps_previous = heartbeat.is_none() && self.env.config.has_authorizer;
            if before.is_some_and(|before| before.version == version || keeps_previous) {
                continue;
            }

            let mut topics =
                regex::matching_topics(&expression, self.env.metadata).map_err(|message| {
                    let message = format!(
                        "SubscribedTopicRegex `{expression}` is not a valid regular expression: \
                         {message}"
                    );
                    GroupCoordinatorError::new(ErrorCode::InvalidRegularExpression, message)
                })?;
            if let Some(authorizer) = Authorizer::for_client(
                self.env.metadata,
                self.env.config,
                heartbeat.and_then(|heartbeat| heartbeat.client.as_deref()),
            ) {
                topics.retain(|topic| authorizer.allows_topic(Operation::Describe, topic));
            }

            if before.is_none_or(|before| before.topics != topics) {
                let resolved = ResolvedRegex { topics, version, at_ms: self.env.wall_ms };
                self.push_record(ConsumerGroupRecord::Own(ConsumerOnlyRecord::Regex(
                    expression,
                    Some(resolved),
                )));
            }
        }
        Ok(())
    }

    /// The existing topics that members subscribe to, with their numbers of partitions.
    fn partition_counts(&self) -> BTreeMap<TopicId, i32> {
        let names: BTreeSet<&Arc<str>> =
            self.image.members().flat_map(|(_, member)| self.image.member_topics(member)).collect();
        let topics = names.into_iter().filter_map(|name| self.env.metadata.topic_by_name(name));
        topics
            .map(|topic| (topic.id, i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX)))
            .collect()
    }

    /// A hash of the topics and their numbers of partitions; 0 for none.
    fn metadata_hash(&self) -> i64 {
        let counts = self.partition_counts();
        if counts.is_empty() {
            return 0;
        }
        metadata_hash(
            counts.iter().flat_map(|(topic, count)| {
                topic.0.into_bytes().into_iter().chain(count.to_be_bytes())
            }),
        )
    }

    /// Computes the target assignments for the group epoch, if that has not happened yet.
    pub(crate) fn update_target_assignment(&mut self) {
        let epoch = self.image.epoch();
        if self.image.target_epoch() >= epoch {
            return;
        }

        let candidates: Vec<ConsumerGroupAssignorMember> =
            self.image.members().map(|(id, member)| self.assignor_member(id, member)).collect();
        let assignor = select_assignor(&self.image, self.env.config);
        let targets = assign_partitions(assignor, &candidates, &self.partition_counts());

        let before: BTreeMap<Arc<str>, PartitionSet> = self
            .image
            .target_assignments()
            .map(|(id, target)| (Arc::clone(id), target.clone()))
            .collect();
        for (id, target) in targets {
            if before.get(&id) != Some(&target) {
                self.push_record(ConsumerGroupRecord::Target(id, Some(target)));
            }
        }
        self.push_record(ConsumerGroupRecord::TargetEpoch(Some(epoch)));
    }

    fn assignor_member(
        &self,
        id: &Arc<str>,
        member: &ConsumerGroupMember,
    ) -> ConsumerGroupAssignorMember {
        let topics = self
            .image
            .member_topics(member)
            .filter_map(|name| self.env.metadata.topic_by_name(name));
        ConsumerGroupAssignorMember {
            member: Arc::clone(id),
            instance: member.instance.clone(),
            topics: topics.map(|topic| topic.id).collect(),
            target: self.image.target_assignment(id),
        }
    }

    /// Moves a member one step towards its target.
    pub(crate) fn reconcile_member(
        &mut self,
        id: &Arc<str>,
        owned: Option<&PartitionSet>,
    ) -> ConsumerMemberAssignment {
        let before = self.image.current_assignment(id);
        let target = self.image.target_assignment(id);
        let is_held = |topic, number| {
            let has_owner = self.image.partition_owner(topic, number).is_some();
            self.env.config.mutate(Mutant::AssignedBeforeRevoked, has_owner, || false)
        };
        let step = AssignmentReconciler {
            target_epoch: self.image.target_epoch(),
            target: &target,
            owned,
            is_held: &is_held,
        };
        let after = step.reconcile(&before);

        if after != before {
            self.push_record(ConsumerGroupRecord::Current(Arc::clone(id), Some(after.clone())));
        }
        after
    }
}

/// The supported assignor that most members request, or the first supported one
/// (`group.consumer.assignors`).
pub(crate) fn select_assignor(
    image: &ConsumerGroupImage,
    config: &ClusterConfig,
) -> ServerSideAssignor {
    let supported = &config.group_consumer_assignors;
    let mut votes: BTreeMap<ServerSideAssignor, usize> = BTreeMap::new();
    for (_, member) in image.members() {
        let requested = member.assignor.as_deref().and_then(ServerSideAssignor::from_name);
        if let Some(requested) = requested.filter(|requested| supported.contains(requested)) {
            *votes.entry(requested).or_default() += 1;
        }
    }
    let preferred = votes.into_iter().max_by_key(|(_, count)| *count).map(|(assignor, _)| assignor);
    preferred.or_else(|| supported.first().copied()).unwrap_or(ServerSideAssignor::Uniform)
}
