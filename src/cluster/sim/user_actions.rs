//! What a user tries next while a broker is down, as requests that any Kafka cluster answers. A
//! rule of the simulator expects them to succeed (`check/user_actions_succeed.rs`), and a test
//! compares their results with those of Apache Kafka.
//!
//! The state machines of `client/` are not used here, because they hide the error codes that are
//! compared.

use bytes::Bytes;
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest, EndTxnRequest, GroupId,
    IncrementalAlterConfigsRequest, InitProducerIdRequest, JoinGroupRequest, OffsetCommitRequest,
    ProduceRequest, SyncGroupRequest, TransactionalId,
};
use kafkarium_client::metadata::{ClientMetadataCache, to_topic_name};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::messages::to_str_bytes;
use kafkarium_protocol::records::BatchBuilder;
use kafkarium_protocol::requests::{
    GROUP_KEY, TOPIC_RESOURCE, TRANSACTION_KEY, find_coordinator_request,
};
use std::fmt;

/// The replicas of a topic that a user creates.
pub const REPLICATION_FACTOR: i16 = 3;
/// The timeout in requests, and of sessions and transactions, in milliseconds.
const TIMEOUT_MS: i32 = 30_000;
/// The operations of IncrementalAlterConfigs.
const SET_OPERATION: i8 = 0;
const DELETE_OPERATION: i8 = 1;

/// Something that a user does with a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::VariantArray)]
pub enum UserAction {
    CreateTopic,
    /// Writes with `acks=all` to a topic that the brokers have to create.
    WriteToNewTopic,
    AddPartitions,
    ChangeSetting,
    JoinGroup,
    CommitOffset,
    RunTransaction,
    DeleteTopic,
}

impl UserAction {
    /// All actions, in an order in which they can use the topic of the first.
    pub const ALL: &[UserAction] = <UserAction as strum::VariantArray>::VARIANTS;
}

impl fmt::Display for UserAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            UserAction::CreateTopic => "create a topic",
            UserAction::WriteToNewTopic => "write to a new topic",
            UserAction::AddPartitions => "add partitions",
            UserAction::ChangeSetting => "change a setting",
            UserAction::JoinGroup => "join a group",
            UserAction::CommitOffset => "commit an offset",
            UserAction::RunTransaction => "run a transaction",
            UserAction::DeleteTopic => "delete a topic",
        })
    }
}

/// Why an action has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UserActionError {
    /// The error of the last attempt.
    #[error("{}", .0.name())]
    Refused(ErrorCode),
    #[error("no response")]
    NoResponse,
}

/// A user's way to the brokers.
pub trait UserTransport {
    /// Sends a request. `None`: the broker has not responded in time.
    fn send(&mut self, broker: BrokerId, request: Request) -> Option<Response>;
    /// Lets a moment pass before the next attempt.
    fn wait_before_retry(&mut self);
}

/// The names that a user's actions apply to.
#[derive(Debug, Clone)]
pub struct UserResources {
    /// The topic of [`UserAction::CreateTopic`].
    pub created_topic: String,
    /// The topic of [`UserAction::WriteToNewTopic`].
    pub auto_created_topic: String,
    /// The topic of all other actions. It exists, with one partition.
    pub topic: String,
    pub joined_group: String,
    pub committing_group: String,
    pub transactional_id: String,
}

impl UserResources {
    /// Names with a common prefix. The actions use the topic that the first one creates.
    pub fn with_prefix(prefix: &str) -> UserResources {
        UserResources {
            created_topic: format!("{prefix}-created"),
            auto_created_topic: format!("{prefix}-automatic"),
            topic: format!("{prefix}-created"),
            joined_group: format!("{prefix}-members"),
            committing_group: format!("{prefix}-offsets"),
            transactional_id: format!("{prefix}-transaction"),
        }
    }
}

/// Runs actions, and repeats each request that is refused.
pub struct User<'a> {
    pub transport: &'a mut dyn UserTransport,
    /// The broker for metadata and admin requests.
    pub bootstrap: BrokerId,
    pub resources: &'a UserResources,
    /// How often a request is sent at most.
    pub attempts: u32,
}

type ActionResult<T = ()> = Result<T, UserActionError>;

/// Sends a request, and unpacks its response.
macro_rules! send {
    ($user:expr, $broker:expr, $api:ident, $request:expr) => {
        match $user.transport.send($broker, Request::$api($request)) {
            Some(Response::$api(response)) => Ok(response),
            _ => Err(UserActionError::NoResponse),
        }
    };
}

fn check(code: i16) -> ActionResult {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        error => Err(UserActionError::Refused(error)),
    }
}

/// Writes a batch to the first partition of a topic, with `acks=all`.
pub(crate) fn produce_request(topic: &str, batch: &Batch) -> ProduceRequest {
    let partition = PartitionProduceData::default().with_records(Some(batch.to_bytes()));
    let topic = TopicProduceData::default()
        .with_name(to_topic_name(topic))
        .with_partition_data(vec![partition]);
    ProduceRequest::default().with_acks(-1).with_timeout_ms(TIMEOUT_MS).with_topic_data(vec![topic])
}

/// Sets one setting of a topic or of brokers, or deletes it if there is no value.
pub(crate) fn alter_config_request(
    resource_type: i8,
    resource: &str,
    name: &str,
    value: Option<&str>,
) -> IncrementalAlterConfigsRequest {
    let setting = AlterableConfig::default()
        .with_name(to_str_bytes(name))
        .with_config_operation(if value.is_some() { SET_OPERATION } else { DELETE_OPERATION })
        .with_value(value.map(to_str_bytes));
    let resource = AlterConfigsResource::default()
        .with_resource_type(resource_type)
        .with_resource_name(to_str_bytes(resource))
        .with_configs(vec![setting]);
    IncrementalAlterConfigsRequest::default().with_resources(vec![resource])
}

/// Commits offset 0 in the first partition of a topic, for a group without members.
pub(crate) fn offset_commit_request(group: &str, topic: &str) -> OffsetCommitRequest {
    let topic = OffsetCommitRequestTopic::default()
        .with_name(to_topic_name(topic))
        .with_partitions(vec![OffsetCommitRequestPartition::default()]);
    OffsetCommitRequest::default()
        .with_group_id(GroupId(to_str_bytes(group)))
        .with_topics(vec![topic])
}

impl User<'_> {
    /// Runs an action to its end.
    ///
    /// # Errors
    /// If a request gets no response, or is refused in every attempt.
    pub fn run(&mut self, action: UserAction) -> ActionResult {
        let resources = self.resources;
        match action {
            UserAction::CreateTopic => self.with_retries(User::create_topic),
            UserAction::WriteToNewTopic => self.with_retries(|user| {
                user.produce(&resources.auto_created_topic, BatchBuilder::new(), None)
            }),
            UserAction::AddPartitions => self.with_retries(User::add_partitions),
            UserAction::ChangeSetting => self.with_retries(User::change_setting),
            UserAction::JoinGroup => self.join_group(),
            UserAction::CommitOffset => self.with_retries(User::commit_offset),
            UserAction::RunTransaction => self.run_transaction(),
            UserAction::DeleteTopic => self.with_retries(User::delete_topic),
        }
    }

    fn with_retries<T>(
        &mut self,
        mut attempt: impl FnMut(&mut Self) -> ActionResult<T>,
    ) -> ActionResult<T> {
        for _ in 1..self.attempts {
            match attempt(self) {
                Err(UserActionError::Refused(_)) => self.transport.wait_before_retry(),
                result => return result,
            }
        }
        attempt(self)
    }

    fn create_topic(&mut self) -> ActionResult {
        let topic = CreatableTopic::default()
            .with_name(to_topic_name(&self.resources.created_topic))
            .with_num_partitions(1)
            .with_replication_factor(REPLICATION_FACTOR);
        let request =
            CreateTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(TIMEOUT_MS);
        check(send!(self, self.bootstrap, CreateTopics, request)?.topics[0].error_code)
    }

    fn add_partitions(&mut self) -> ActionResult {
        let name = to_topic_name(&self.resources.topic);
        let topic =
            CreatePartitionsTopic::default().with_name(name).with_count(2).with_assignments(None);
        let request =
            CreatePartitionsRequest::default().with_topics(vec![topic]).with_timeout_ms(TIMEOUT_MS);
        check(send!(self, self.bootstrap, CreatePartitions, request)?.results[0].error_code)
    }

    fn change_setting(&mut self) -> ActionResult {
        let topic = &self.resources.topic;
        let request = alter_config_request(TOPIC_RESOURCE, topic, "retention.ms", Some("3600000"));
        check(
            send!(self, self.bootstrap, IncrementalAlterConfigs, request)?.responses[0].error_code,
        )
    }

    fn delete_topic(&mut self) -> ActionResult {
        let topic =
            DeleteTopicState::default().with_name(Some(to_topic_name(&self.resources.topic)));
        let request =
            DeleteTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(TIMEOUT_MS);
        check(send!(self, self.bootstrap, DeleteTopics, request)?.responses[0].error_code)
    }

    /// Writes a record to the first partition of a topic, which is created if it is missing.
    fn produce(
        &mut self,
        topic: &str,
        batch: BatchBuilder,
        transaction: Option<&TransactionalId>,
    ) -> ActionResult {
        let leader = self.find_leader(topic)?;

        let batch = batch.with_keyless_record(-1, b"record").build().expect("one small record");
        let request = produce_request(topic, &batch).with_transactional_id(transaction.cloned());
        check(send!(self, leader, Produce, request)?.responses[0].partition_responses[0].error_code)
    }

    fn find_leader(&mut self, topic: &str) -> ActionResult<BrokerId> {
        let request = ClientMetadataCache::build_request(Some(&[topic.to_owned()]), true);
        let Some(Response::Metadata(metadata)) = self.transport.send(self.bootstrap, request)
        else {
            return Err(UserActionError::NoResponse);
        };
        check(metadata.topics[0].error_code)?;

        let mut partitions = metadata.topics[0].partitions.iter();
        let first = partitions
            .find(|partition| partition.partition_index == 0 && partition.leader_id.0 >= 0);
        first
            .map(|first| BrokerId(first.leader_id.0))
            .ok_or(UserActionError::Refused(ErrorCode::LeaderNotAvailable))
    }

    fn find_coordinator(&mut self, key_type: i8, key: &str) -> ActionResult<BrokerId> {
        let request = find_coordinator_request(key_type, key);
        let response = send!(self, self.bootstrap, FindCoordinator, request)?;
        check(response.coordinators[0].error_code)?;
        Ok(BrokerId(response.coordinators[0].node_id.0))
    }

    /// Joins a classic group as its only member, and gets an assignment.
    fn join_group(&mut self) -> ActionResult {
        let group = GroupId(to_str_bytes(&self.resources.joined_group));
        let mut join = JoinGroupRequest::default()
            .with_group_id(group.clone())
            .with_session_timeout_ms(TIMEOUT_MS)
            .with_rebalance_timeout_ms(TIMEOUT_MS)
            .with_protocol_type("test".into())
            .with_protocols(vec![JoinGroupRequestProtocol::default().with_name("only".into())]);

        self.with_retries(|user| {
            let coordinator = user.find_coordinator(GROUP_KEY, &group)?;
            let joined = send!(user, coordinator, JoinGroup, join.clone())?;
            // The first response only has the id for the next attempt (KIP-394). A coordinator that
            // has forgotten the id returns none.
            match ErrorCode::from_code(joined.error_code) {
                ErrorCode::MemberIdRequired => join.member_id = joined.member_id.clone(),
                ErrorCode::UnknownMemberId => join.member_id = "".into(),
                _ => {}
            }
            check(joined.error_code)?;

            let assignment = SyncGroupRequestAssignment::default()
                .with_member_id(joined.member_id.clone())
                .with_assignment(Bytes::from_static(b"all"));
            let sync = SyncGroupRequest::default()
                .with_group_id(group.clone())
                .with_generation_id(joined.generation_id)
                .with_member_id(joined.member_id)
                .with_protocol_type(joined.protocol_type)
                .with_protocol_name(joined.protocol_name)
                .with_assignments(vec![assignment]);
            check(send!(user, coordinator, SyncGroup, sync)?.error_code)
        })
    }

    /// Commits an offset of a group without members.
    fn commit_offset(&mut self) -> ActionResult {
        let resources = self.resources;
        let coordinator = self.find_coordinator(GROUP_KEY, &resources.committing_group)?;
        let request = offset_commit_request(&resources.committing_group, &resources.topic);
        check(send!(self, coordinator, OffsetCommit, request)?.topics[0].partitions[0].error_code)
    }

    /// Commits a transaction with one record. The leader adds the partition to it (KIP-890).
    fn run_transaction(&mut self) -> ActionResult {
        let resources = self.resources;
        let id = TransactionalId(to_str_bytes(&resources.transactional_id));

        let init = InitProducerIdRequest::default()
            .with_transactional_id(Some(id.clone()))
            .with_transaction_timeout_ms(TIMEOUT_MS);
        let producer = self.with_retries(|user| {
            let coordinator = user.find_coordinator(TRANSACTION_KEY, &id)?;
            let response = send!(user, coordinator, InitProducerId, init.clone())?;
            check(response.error_code).map(|()| response)
        })?;

        self.with_retries(|user| {
            let batch = BatchBuilder::new().with_producer(
                producer.producer_id.0,
                producer.producer_epoch,
                0,
            );
            user.produce(&resources.topic, batch.mark_transactional(), Some(&id))
        })?;

        let commit = EndTxnRequest::default()
            .with_transactional_id(id.clone())
            .with_producer_id(producer.producer_id)
            .with_producer_epoch(producer.producer_epoch)
            .with_committed(true);
        self.with_retries(|user| {
            let coordinator = user.find_coordinator(TRANSACTION_KEY, &id)?;
            check(send!(user, coordinator, EndTxn, commit.clone())?.error_code)
        })
    }
}
