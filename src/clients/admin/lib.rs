//! The commands that work on any Kafka-compatible cluster (`topic`, `config`, `drain`, `reassign`,
//! `elect`, `quorum`, `group`, `transaction`, `acl`, `user`, `quota`). They use Kafka's own
//! requests, and the same code serves live, simulated and remote clusters.
//!
//! Invariants: output comes from responses of the cluster. An error has Kafka's name for it and the
//! broker's message. Retriable errors, for example during an election of the controller, are
//! retried until the timeout, by the rule in [`retry`].
//!
//! Requests return a type, such as [`TopicDescription`], and `Reply::from` renders it last.
//! [`queries`] returns those types to other code, and [`reassignment`] moves partitions.
//!
//! Not here: connections, API versions and clocks. An implementation of [`Transport`] has them.
#![forbid(unsafe_code)]

pub mod acls;
mod all_brokers;
mod brokers;
pub mod configs;
pub mod current_metadata;
mod delete_records;
mod deletion;
pub mod groups;
mod last_records;
mod leader_offsets;
pub mod lookup;
mod no_effect;
mod outcome;
mod partitions;
pub mod permissions;
pub mod queries;
mod quorum;
mod quotas;
pub mod reassignment;
pub mod retry;
pub mod runner;
#[cfg(test)]
mod tests;
pub mod topic_copy;
mod topic_difference;
mod topic_results;
mod topics;
mod transactions;

pub use outcome::{AdminOutcome, TopicEffect};
pub use topic_difference::TopicDifference;
pub use topic_results::{ListedTopic, PartitionDescription, TopicDescription};

use kafka_protocol::messages as m;
use kafka_protocol::messages::MetadataResponse;
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::format::format_counted_noun;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_client::{
    ClientRequestError, ClientRequestErrorKind, DestinationBroker, ReadApi, retries_read,
};
use kafkarium_command::{
    BrokerCommand, Command, ConfigCommand, ElectCommand, PartialResult, QuorumCommand,
    ReassignCommand, Reply, ScramUserCommand, TopicCommand, UserLoginFaultCommand,
};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, TopicId};
use retry::{retry_or_explain, with_retries};
use std::fmt::Display;
use std::time::Duration;

/// The results of requests to several brokers, in the order of the requests.
pub type BrokerResults = Vec<(BrokerId, Result<Response, ClientRequestError>)>;

/// The result of [`Transport::look_up_topic`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TopicLookup {
    Unknown,
    Absent,
    /// The id is nil before Kafka 2.8.
    Present {
        id: TopicId,
        partition_count: usize,
    },
}

impl TopicLookup {
    /// The first topic in a Metadata response.
    pub fn from_metadata(response: &Response) -> TopicLookup {
        let Response::Metadata(metadata) = response else { return TopicLookup::Unknown };
        let Some(topic) = metadata.topics.first() else { return TopicLookup::Unknown };
        match ErrorCode::from_code(topic.error_code) {
            ErrorCode::None => TopicLookup::Present {
                id: TopicId(topic.topic_id),
                partition_count: topic.partitions.len(),
            },
            ErrorCode::UnknownTopicOrPartition => TopicLookup::Absent,
            _ => TopicLookup::Unknown,
        }
    }

    /// Asks any broker for a topic.
    pub fn request(name: &str, transport: &mut dyn Transport) -> TopicLookup {
        let request = ClientMetadataCache::build_request(Some(&[name.to_owned()]), false);
        let response = retry::send_read(transport, DestinationBroker::Any, request);
        response.as_ref().map_or(TopicLookup::Unknown, TopicLookup::from_metadata)
    }

    fn partition_count(self) -> Option<usize> {
        let TopicLookup::Present { partition_count, .. } = self else { return None };
        Some(partition_count)
    }
}

/// Sends requests to a cluster and returns the responses.
pub trait Transport {
    /// Sends a request and waits for the response. A change is sent at most once. An error
    /// describes the connection.
    fn send(
        &mut self,
        to: DestinationBroker,
        request: Request,
    ) -> Result<Response, ClientRequestError>;

    /// The same for a response that the command can do without: it does not wait for a broker that
    /// is down.
    fn send_best_effort(
        &mut self,
        to: DestinationBroker,
        request: Request,
    ) -> Result<Response, ClientRequestError> {
        self.send(to, request)
    }

    /// Sends requests to several brokers, at the same time if the transport can. Otherwise it sends
    /// one after the other, and none after a response for which `is_refusal` holds.
    fn send_all(
        &mut self,
        requests: Vec<(BrokerId, Request)>,
        is_refusal: fn(&Response) -> bool,
    ) -> BrokerResults {
        let mut results = Vec::new();
        for (broker, request) in requests {
            let result = self.send(DestinationBroker::Broker(broker), request);
            let is_last = result.as_ref().is_ok_and(is_refusal);
            results.push((broker, result));
            if is_last {
                break;
            }
        }
        results
    }

    /// The same for responses that the command can do without.
    fn send_all_best_effort(&mut self, requests: Vec<(BrokerId, Request)>) -> BrokerResults {
        let mut results = Vec::new();
        for (broker, request) in requests {
            results
                .push((broker, self.send_best_effort(DestinationBroker::Broker(broker), request)));
        }
        results
    }

    /// Looks a topic up before a change, so that the result can be read back if the response is
    /// lost.
    fn look_up_topic(&mut self, _name: &str) -> TopicLookup {
        TopicLookup::Unknown
    }

    /// Waits briefly until the brokers that answer know a new topic. A simulated cluster does not.
    fn wait_for_new_topic(&mut self, _name: &str, _id: TopicId, _replicas: &[BrokerId]) {}

    /// Sends a request that only reads to several brokers, and returns the responses that arrive
    /// soon. A transport that cannot do that returns none.
    fn send_to_each(
        &mut self,
        _brokers: &[BrokerId],
        _request: &Request,
    ) -> Vec<(BrokerId, Response)> {
        Vec::new()
    }

    /// Waits before a request is repeated. False if the command has no time left.
    fn wait_before_retry(&mut self, pause: Duration) -> bool;

    /// Takes an error after which the command tries again, to report a long wait.
    fn on_retry(&mut self, _error: &AdminError) {}

    /// Whether to continue after the timeout, when the attempts so far have taken `elapsed`. It
    /// waits in that case.
    fn wait_past_timeout(&mut self, _error: &AdminError, _elapsed: Duration) -> bool {
        false
    }

    /// The missing right behind an authorization error of the last response, and how to get it;
    /// `message` names the resource. `None`: it is unknown.
    fn explain_denial(&self, _error: ErrorCode, _message: &str) -> Option<String> {
        None
    }

    /// Lists or removes SCRAM users.
    fn run_scram_command(&mut self, _command: &ScramUserCommand) -> Reply {
        Reply::failed("a simulated cluster has no SCRAM users")
    }

    /// The options with which Kafka's own tools reach the cluster. `None`: they cannot reach it.
    fn kafka_tool_options(&self) -> Option<String> {
        None
    }

    /// Whether the cluster uses ZooKeeper, or that is unknown. Optional checks then read no
    /// settings of topics, because that blocks a thread of the broker while ZooKeeper is down.
    fn may_use_zookeeper(&mut self) -> bool {
        false
    }

    /// Whether `reassign cancel` may also remove the throttles.
    fn allows_cleanup(&self) -> bool {
        true
    }

    /// Whether it serves a client in the background, which handles timeouts and unconfirmed changes
    /// itself.
    fn is_background(&self) -> bool {
        false
    }

    /// The wall time at the cluster, in milliseconds since 1970. `None`: this transport has no
    /// clock.
    fn wall_ms(&self) -> Option<i64> {
        None
    }
}

/// The end of the message for a change that the cluster has not confirmed.
pub const UNKNOWN_OUTCOME: &str =
    "the outcome is unknown: the command may have made its change, so check before you repeat it";

/// The timeout that requests give a broker, in milliseconds.
const TIMEOUT_MS: i32 = 10_000;
/// Pause before a request is repeated.
const RETRY_BACKOFF: Duration = Duration::from_millis(25);

/// Runs a command of those named above. `None`: it is another one. For moves that continue after
/// the reply, see [`reassignment::start_command`].
pub fn run(command: &Command, transport: &mut dyn Transport) -> Option<Reply> {
    run_with_outcome(command, transport).map(|outcome| outcome.reply)
}

/// Like [`run`], and also returns what the command has done to a topic.
pub fn run_with_outcome(command: &Command, transport: &mut dyn Transport) -> Option<AdminOutcome> {
    if let Some((reply, _)) = reassignment::start_command(command, transport) {
        return Some(reply.into());
    }

    let mut outcome = match command {
        Command::Topic(command) => run_topic_command(command, transport)
            .unwrap_or_else(|error| error.into_reply(transport).into()),
        _ => run_other_command(command, transport)?.into(),
    };
    if outcome.reply.is_success() && outcome.topic_effect != Some(TopicEffect::AlreadyExisted) {
        outcome.reply = outcome.reply.with_warnings(no_effect::warning(command, transport));
    }
    Some(outcome)
}

/// The result of `topic describe`, for a caller that examines it before it replies.
///
/// # Errors
/// The reply of the command that has failed.
pub fn describe_topic(
    name: &str,
    transport: &mut dyn Transport,
) -> Result<TopicDescription, Reply> {
    with_retries(transport, |transport| topics::describe(name, transport))
        .map_err(|error| error.into_reply(transport))
}

/// Runs a command other than a move or `topic`. `None`: it is no admin command.
fn run_other_command(command: &Command, transport: &mut dyn Transport) -> Option<Reply> {
    let outcome = match command {
        Command::Config(ConfigCommand::Describe { entity, all }) => {
            with_retries(transport, |transport| configs::describe(entity, *all, transport))
                .map(Reply::from)
        }
        Command::Config(ConfigCommand::Alter { entity, set, delete }) => {
            configs::alter(entity, set, delete, transport).map(Reply::from)
        }
        Command::Reassign(ReassignCommand::List) => {
            with_retries(transport, reassignment::list_ongoing_reassignments).map(Reply::from)
        }

        Command::Elect(ElectCommand::Align) => {
            return Some(Reply::unavailable(
                "timers can be set only in a simulated cluster: `kafkarium up --sim` starts one",
            ));
        }
        Command::Elect(ElectCommand::Preferred { partitions }) => {
            Ok(partitions::elect(partitions, partitions::PREFERRED, transport))
        }
        Command::Elect(ElectCommand::Unclean { partitions }) => {
            Ok(partitions::elect(partitions, partitions::UNCLEAN, transport))
        }

        Command::Broker(BrokerCommand::Describe { id }) => {
            with_retries(transport, |transport| brokers::describe(*id, transport)).map(Reply::from)
        }
        Command::Quorum(QuorumCommand::Describe) => {
            with_retries(transport, quorum::describe).map(Reply::from)
        }

        Command::Group(command) => return Some(groups::command::run(command, transport)),
        Command::Transaction(command) => return Some(transactions::run(command, transport)),
        Command::Acl(command) => return Some(acls::run(command, transport)),
        Command::User(UserLoginFaultCommand::Scram(command)) => {
            return Some(transport.run_scram_command(command));
        }
        Command::Quota(command) => return Some(quotas::run(command, transport)),
        _ => return None,
    };
    Some(outcome.unwrap_or_else(|error| error.into_reply(transport)))
}

/// How an existing topic differs from a `topic create`, in what that command names:
/// `1 partition, not 4`. `None`: it does not.
///
/// # Errors
/// If there is no such topic, or it cannot be described.
pub fn find_topic_difference(
    create: &TopicCommand,
    transport: &mut dyn Transport,
) -> Result<Option<String>, AdminError> {
    let differences = find_topic_differences(create, transport)?;
    Ok(differences
        .iter()
        .find(|one| !matches!(one, TopicDifference::FurtherSetting(_)))
        .map(ToString::to_string))
}

/// All differences of an existing topic from a `topic create`, also the settings that the command
/// does not name.
///
/// # Errors
/// If there is no such topic, or it cannot be described.
pub fn find_topic_differences(
    create: &TopicCommand,
    transport: &mut dyn Transport,
) -> Result<Vec<TopicDifference>, AdminError> {
    with_retries(transport, |transport| topics::find_differences(create, transport))
}

/// Runs a `topic` command that moves no replicas.
fn run_topic_command(
    command: &TopicCommand,
    transport: &mut dyn Transport,
) -> Result<AdminOutcome, AdminError> {
    let reply = match command {
        TopicCommand::List { listed, internal } => {
            with_retries(transport, |transport| topics::list(listed, *internal, transport))
                .map(Reply::from)
        }
        TopicCommand::Describe { name } => {
            Ok(describe_topic(name, transport).map_or_else(|failure| failure, Reply::from))
        }

        TopicCommand::Create { name, partitions, replicas, assignment, config, if_not_exists } => {
            let created = topics::create(
                name,
                *partitions,
                *replicas,
                assignment.as_ref(),
                config,
                transport,
            );
            return match created {
                Err(error)
                    if *if_not_exists && error.code == Some(ErrorCode::TopicAlreadyExists) =>
                {
                    let existing = topic_results::ExistingTopic { name };
                    Ok(AdminOutcome::with_effect(TopicEffect::AlreadyExisted, existing))
                }
                Err(error) => Err(error),
                Ok(created) => {
                    let id = (!created.topic.id.is_nil()).then_some(TopicId(created.topic.id));
                    Ok(AdminOutcome::with_effect(TopicEffect::Created { id }, created))
                }
            };
        }

        TopicCommand::Alter { name, partitions, config } => {
            topics::alter(name, *partitions, config, transport).map(Reply::from)
        }
        TopicCommand::Replicate { .. } => Err(AdminError::new("replicas are moved, not set")),

        TopicCommand::Delete { names, if_exists } => {
            deletion::delete_all(deletion::Kind::Topic, names, *if_exists, transport)
                .map(Reply::from)
        }
        TopicCommand::DeleteRecords { target, before } => {
            delete_records::refuse_ambiguous(target, transport)?;
            let trimmed = delete_records::delete_records(&target.partition, *before, transport)?;
            return Ok(trimmed.into());
        }
        TopicCommand::Empty { name } => {
            return delete_records::empty_topic(name, transport).map(AdminOutcome::from);
        }
    };
    reply.map(AdminOutcome::from)
}

/// Why a command failed.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AdminError {
    /// The reason as text.
    pub reason: String,
    /// Whether a retry may succeed.
    pub is_retriable: bool,
    /// Why there was no response; `None` if there was one.
    pub no_response: Option<ClientRequestErrorKind>,
    /// The broker's error code.
    code: Option<ErrorCode>,
    /// Whether the cluster may have made a change that it has not confirmed.
    may_have_changed: bool,
    /// See [`ClientRequestError::may_wait_for_zookeeper`].
    may_wait_for_zookeeper: bool,
    /// The reason for the first request without a response. Lessons compare it, because the final
    /// reason depends on the number of retries.
    first_failure: Option<String>,
}

impl AdminError {
    fn new(reason: impl Into<String>) -> AdminError {
        AdminError { reason: reason.into(), ..AdminError::default() }
    }

    /// An error that a retry may solve.
    fn new_retriable(reason: impl Into<String>) -> AdminError {
        AdminError { is_retriable: true, ..AdminError::new(reason) }
    }

    /// An error without a response.
    fn no_response(error: ClientRequestError) -> AdminError {
        AdminError {
            no_response: Some(error.kind),
            is_retriable: error.is_retriable,
            may_wait_for_zookeeper: error.may_wait_for_zookeeper,
            first_failure: Some(error.message.clone()),
            ..AdminError::new(error.message)
        }
    }

    /// The same for a request that changes something.
    fn unanswered_change(error: ClientRequestError) -> AdminError {
        AdminError { may_have_changed: error.may_have_arrived, ..AdminError::no_response(error) }
    }

    /// This error of a broker, as its response to a change. Some codes can follow a write.
    fn of_change(self) -> AdminError {
        let may_have_changed = matches!(
            self.code,
            Some(
                ErrorCode::RequestTimedOut
                    | ErrorCode::NetworkException
                    | ErrorCode::NotCoordinator
                    | ErrorCode::CoordinatorNotAvailable
            )
        );
        AdminError { may_have_changed, ..self }
    }

    /// The error of a leader for a read of a partition. It is retried as a consumer would.
    fn of_read(partition: &dyn Display, api: ReadApi, error: ErrorCode) -> AdminError {
        AdminError {
            is_retriable: retries_read(api, error),
            ..AdminError::from_code(&partition.to_string(), error, None)
        }
    }

    /// An error code of the broker, with a message of our own.
    fn from_code_and_reason(code: ErrorCode, reason: String) -> AdminError {
        AdminError { code: Some(code), ..AdminError::new(reason) }
    }

    /// Whether a later attempt may succeed, because a broker is failing over or cannot be reached.
    pub fn is_temporary(&self) -> bool {
        self.is_retriable || self.no_response.is_some_and(ClientRequestErrorKind::is_temporary)
    }

    /// Whether a broker of another cluster has answered, after which nothing may be repeated.
    pub fn is_other_cluster(&self) -> bool {
        self.no_response == Some(ClientRequestErrorKind::OtherCluster)
    }

    /// For a value that a cluster may refuse to return. A failover is no reason to do without it.
    fn default_unless_retriable<T: Default>(self) -> Result<T, AdminError> {
        if self.is_retriable { Err(self) } else { Ok(T::default()) }
    }

    /// Whether a topic, a partition or a group does not exist.
    fn is_not_found(&self) -> bool {
        matches!(self.code, Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::GroupIdNotFound))
    }

    /// The final error of a command with several steps, which begins with how far it has got.
    fn with_progress(self, progress: &str, transport: &dyn Transport) -> AdminError {
        // With the code of a denial, its explanation would later replace the whole message.
        let code = if self.is_not_found() { self.code } else { None };
        let first_failure = self.compared_reason().map(|reason| format!("{progress}: {reason}"));
        let reason = format!("{progress}: {}", self.into_message(transport));
        AdminError { code, first_failure, ..AdminError::new(reason) }
    }

    /// What lessons compare in place of the message, if anything.
    fn compared_reason(&self) -> Option<String> {
        self.first_failure.clone().or_else(|| self.may_have_changed.then(|| self.reason.clone()))
    }

    /// The reply of the command that failed.
    fn into_reply(self, transport: &dyn Transport) -> Reply {
        let error_code = self.code;
        let compared = self.compared_reason();
        let reason = self.into_message(transport);

        let partial = compared.filter(|cause| *cause != reason).map(|cause| PartialResult {
            text: String::new(),
            data: serde_json::Value::Null.into(),
            cause,
            missing_partitions: Vec::new(),
        });
        Reply::Failed {
            error_code,
            reason,
            exit_code: Reply::FAILED,
            partial: partial.map(Box::new),
        }
    }

    /// The message for the user. For a missing right, it names the right and how to get it.
    pub fn into_message(self, transport: &dyn Transport) -> String {
        let missing = self
            .code
            .filter(|code| permissions::is_authorization_error(*code))
            .and_then(|error| transport.explain_denial(error, &self.reason));
        let message = missing.unwrap_or(self.reason);

        if self.may_have_changed && !transport.is_background() {
            format!("{message}; {UNKNOWN_OUTCOME}")
        } else {
            message
        }
    }

    /// An error of Kafka about a resource, with the broker's message if there is one.
    fn from_code(what: &str, error: ErrorCode, message: Option<&StrBytes>) -> AdminError {
        let detail = message.map(|detail| detail.to_string()).filter(|detail| !detail.is_empty());
        let detail = detail.map(|detail| format!(": {detail}")).unwrap_or_default();

        let is_retriable = matches!(
            error,
            ErrorCode::NotController
                | ErrorCode::LeaderNotAvailable
                | ErrorCode::NotLeaderOrFollower
                | ErrorCode::BrokerNotAvailable
                | ErrorCode::NetworkException
                | ErrorCode::CoordinatorNotAvailable
                | ErrorCode::CoordinatorLoadInProgress
                | ErrorCode::NotCoordinator
        );

        // For a missing right the broker's message only repeats the error code.
        let detail =
            if permissions::is_authorization_error(error) { String::new() } else { detail };
        AdminError {
            is_retriable,
            ..AdminError::from_code_and_reason(error, format!("{what}: {error}{detail}"))
        }
    }
}

fn check_error(what: &str, code: i16, message: Option<&StrBytes>) -> Result<(), AdminError> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        error => Err(AdminError::from_code(what, error, message)),
    }
}

/// The same for the response to a read of a partition.
fn check_read_error(partition: &dyn Display, api: ReadApi, code: i16) -> Result<(), AdminError> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        error => Err(AdminError::of_read(partition, api, error)),
    }
}

/// The same for the response to a change.
fn check_change_error(what: &str, code: i16, message: Option<&StrBytes>) -> Result<(), AdminError> {
    check_error(what, code, message).map_err(AdminError::of_change)
}

/// Unpacks the result of a request.
macro_rules! unpack_response {
    ($kind:ident, $result:expr) => {
        match $result {
            Ok(kafkarium_protocol::codec::Response::$kind(response)) => Ok(response),
            Ok(_) => Err($crate::AdminError::new(concat!(
                "the response to ",
                stringify!($kind),
                " has an unexpected type"
            ))),
            Err(error) => Err(error),
        }
    };
}
use unpack_response;

/// Sends a request with [`retry::send_read`], and unpacks the response.
macro_rules! send_request {
    ($transport:expr, $to:expr, $kind:ident, $request:expr) => {{
        let request = kafkarium_protocol::codec::Request::$kind($request);
        $crate::unpack_response!($kind, $crate::retry::send_read($transport, $to, request))
    }};
}
use send_request;

/// Sends a change once, and unpacks the response.
macro_rules! send_change {
    ($transport:expr, $to:expr, $kind:ident, $request:expr) => {{
        let result = $transport.send($to, kafkarium_protocol::codec::Request::$kind($request));
        $crate::unpack_response!($kind, result.map_err($crate::AdminError::unanswered_change))
    }};
}
use send_change;

/// Metadata of one topic, or of all.
fn fetch_metadata(
    topic: Option<&str>,
    transport: &mut dyn Transport,
) -> Result<MetadataResponse, AdminError> {
    fetch_metadata_of_topics(topic.map(|name| vec![name.to_owned()]).as_deref(), transport)
}

/// The same for several topics.
fn fetch_metadata_of_topics(
    names: Option<&[String]>,
    transport: &mut dyn Transport,
) -> Result<MetadataResponse, AdminError> {
    let request = ClientMetadataCache::build_request(names, false);
    unpack_response!(Metadata, retry::send_read(transport, DestinationBroker::Any, request))
}

/// A text as the string type of Kafka's messages.
pub fn str_bytes(value: &str) -> StrBytes {
    StrBytes::from_string(value.to_owned())
}

fn from_wire_broker_id(id: m::BrokerId) -> BrokerId {
    BrokerId(id.0)
}

fn from_wire_broker_ids(ids: &[m::BrokerId]) -> Vec<BrokerId> {
    ids.iter().copied().map(from_wire_broker_id).collect()
}

fn to_wire_broker_id(id: BrokerId) -> m::BrokerId {
    m::BrokerId(id.0)
}

/// The warning for partitions whose leaders have not returned offsets; `None` without any.
/// `values` is what is unknown of them, in the plural.
pub fn unknown_offsets_warning(values: &str, partitions: &[String]) -> Option<String> {
    const NAMED_MAX: usize = 20;

    let (named, others) = partitions.split_at(partitions.len().min(NAMED_MAX));
    let more =
        if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    (!named.is_empty()).then(|| {
        format!(
            "the {values} of {}{more} are unknown, because no leader has answered",
            named.join(", ")
        )
    })
}

/// A value, or a dash if it is unknown.
fn format_if_known(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "–".to_owned(), |value| value.to_string())
}
