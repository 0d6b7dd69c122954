//! Faults that are aimed at clients: errors in responses, closed connections, rebalances and
//! evictions. The counts of clients' requests are here too.
//!
//! Not here: the state that an error leaves (`engine/injection`).

use crate::BrokerSelector;
use crate::command_line::CommandLine;
use crate::documentation::{ExtendedCommandHelp, define_help};
use crate::limits;
use crate::parse_topic_name;
use crate::values::{Percentage, format_duration_arg};
use clap::{Args, Subcommand};
use kafkarium_base::injectable::{TOPIC_APIS, injectable_apis};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::RequestHeader;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeMap;
use std::time::Duration;

/// The most client ids whose requests are counted, and the length of the longest one in bytes.
const COUNTED_CLIENTS_MAX: usize = 10_000;
const COUNTED_ID_BYTES_MAX: usize = 1_000;

/// The commands that inject faults into clients' requests, and count those.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum ClientFaultCommand {
    /// Answer requests of an API with an error
    Fail(FailRequestsArgs),
    /// Close the connections of a client
    Disconnect {
        /// The client id; * at its end stands for any text
        #[arg(value_name = "CLIENT")]
        client: String,
        /// Only at this broker
        #[arg(long, value_name = "BROKER")]
        broker: Option<BrokerSelector>,
    },
    /// Start a rebalance of a group
    Rebalance {
        /// The group
        #[arg(value_name = "GROUP")]
        group: String,
    },
    /// End the sessions of a group's members now
    Evict {
        /// The group
        #[arg(value_name = "GROUP")]
        group: String,
        /// The member's name or id; * at the end of an id stands for any text
        #[arg(value_name = "MEMBER", default_value = "*")]
        member: String,
        /// The end of its id as it is shown after the name, such as …7540
        #[arg(value_name = "ID", value_parser = parse_id_end)]
        id_end: Option<String>,
    },
    /// Count the requests of clients, by API
    Requests {
        /// The client id; * at its end stands for any text
        #[arg(value_name = "CLIENT", default_value = "*")]
        client: String,
    },
}

/// Which requests fail, and for how long.
#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct FailRequestsArgs {
    /// The API: Produce, Fetch, OffsetCommit, JoinGroup, EndTxn, CreateTopics and others
    #[arg(value_name = "API", value_parser = parse_injectable_api)]
    pub api: ApiKey,
    /// Kafka's name or number of the error; NONE ends the errors of this API
    #[arg(value_name = "ERROR", value_parser = parse_error_code)]
    pub error: ErrorCode,
    /// Only for this client id; * at its end stands for any text
    #[arg(long, value_name = "CLIENT")]
    pub client: Option<String>,
    /// Only for this topic; the other topics of a request succeed
    #[arg(long, value_name = "TOPIC", value_parser = parse_topic_name)]
    pub topic: Option<String>,
    /// Only at this broker
    #[arg(long, value_name = "BROKER")]
    pub broker: Option<BrokerSelector>,
    /// Number of requests; the default is 1, and no limit with --for or --share
    #[arg(long, value_name = "N", value_parser = limits::COUNTER.count_parser::<u32>(1))]
    pub count: Option<u32>,
    /// How long requests fail
    #[arg(long = "for", value_name = "DURATION", value_parser = limits::DURATION.duration_parser())]
    pub lasts: Option<Duration>,
    /// The share of requests that fail, such as 20%
    #[arg(long, value_name = "SHARE")]
    pub share: Option<Percentage>,
}

pub(crate) const COMMAND_HELP: &[ExtendedCommandHelp] = &[
    define_help(
        "fail",
        "The error leaves the state that it stands for in Kafka: records are written before \
         REQUEST_TIMED_OUT and NOT_ENOUGH_REPLICAS_AFTER_APPEND, a member is removed with \
         UNKNOWN_MEMBER_ID, its group rebalances with REBALANCE_IN_PROGRESS, and a transaction is \
         aborted with PRODUCER_FENCED. docs/reference/kits.md lists all such errors.",
        &[
            "fail Produce NOT_ENOUGH_REPLICAS --topic orders --count 3",
            "fail OffsetCommit COORDINATOR_NOT_AVAILABLE --client billing --for 10s",
            "fail Fetch NOT_LEADER_OR_FOLLOWER --broker 2 --share 20%",
            "fail Produce NONE",
        ],
        &["drop next", "disconnect", "heal"],
    ),
    define_help(
        "disconnect",
        "Requests in flight get no response, although a broker may execute them. The client \
         connects again.",
        &["disconnect billing", "disconnect 'producer-*' --broker 2"],
        &["requests", "link cut"],
    ),
    define_help(
        "rebalance",
        "Members of a classic group join again at their next heartbeat. Other groups get a new \
         epoch, and their members keep their partitions.",
        &["rebalance billing"],
        &["evict"],
    ),
    define_help(
        "evict",
        "The group rebalances as after a session timeout. A member that still runs loses its \
         partitions, and joins again.",
        &["evict billing", "evict billing 'worker-2*'"],
        &["rebalance", "group describe"],
    ),
    define_help(
        "requests",
        "Changes nothing. It counts since the cluster's start, for 10,000 client ids. `wait \
         requests billing Produce > 5` waits for a count.",
        &["requests", "requests billing"],
        &["fail", "wait"],
    ),
];

/// Parses the name of an API of clients, whatever its case.
pub(crate) fn parse_client_api(text: &str) -> Result<ApiKey, String> {
    let found = ApiKey::ALL.iter().copied().find(|api| api.name().eq_ignore_ascii_case(text));
    found.ok_or_else(|| {
        format!("`{text}` is not an API of clients: write one such as Produce or Fetch")
    })
}

fn parse_injectable_api(text: &str) -> Result<ApiKey, String> {
    let api = parse_client_api(text)?;
    if injectable_apis().any(|other| other == api) {
        return Ok(api);
    }
    let names: Vec<&str> = injectable_apis().map(ApiKey::name).collect();
    Err(format!("{} cannot fail here; these APIs can: {}", api.name(), names.join(", ")))
}

fn parse_error_code(text: &str) -> Result<ErrorCode, String> {
    let normalize = |name: &str| name.replace(['_', '-'], "").to_ascii_uppercase();
    let is_named = |error: &&ErrorCode| {
        normalize(error.name()) == normalize(text) || text.parse() == Ok(error.code())
    };
    let found = ErrorCode::ALL.iter().find(is_named).copied();
    found.ok_or_else(|| {
        format!("`{text}` is not an error of Kafka: write one such as REQUEST_TIMED_OUT")
    })
}

/// Whether an id or a name equals a pattern, or starts with the part of it before a final `*`.
pub fn matches_id(pattern: &str, id: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == id, |prefix| id.starts_with(prefix))
}

fn parse_id_end(word: &str) -> Result<String, &'static str> {
    match kafkarium_base::groups::parse_member_id_end(word) {
        Some(_) => Ok(word.to_owned()),
        None => Err("expected the end of a member id, such as …7540 or ...7540"),
    }
}

impl ClientFaultCommand {
    pub(crate) fn to_line(&self) -> CommandLine {
        let unless_all = |line: CommandLine, pattern: &str| {
            if pattern == "*" { line } else { line.arg(pattern) }
        };

        match self {
            ClientFaultCommand::Fail(args) => CommandLine::new("fail")
                .arg(args.api.name())
                .arg(args.error.name())
                .optional_flag("--client", args.client.as_ref())
                .optional_flag("--topic", args.topic.as_ref())
                .optional_flag("--broker", args.broker.as_ref())
                .optional_flag("--count", args.count)
                .optional_flag("--for", args.lasts.map(format_duration_arg))
                .optional_flag("--share", args.share),
            ClientFaultCommand::Disconnect { client, broker } => CommandLine::new("disconnect")
                .arg(client)
                .optional_flag("--broker", broker.as_ref()),
            ClientFaultCommand::Rebalance { group } => CommandLine::new("rebalance").arg(group),
            ClientFaultCommand::Evict { group, member, id_end: Some(end) } => {
                CommandLine::new("evict").arg(group).arg(member).arg(end)
            }
            ClientFaultCommand::Evict { group, member, id_end: None } => {
                unless_all(CommandLine::new("evict").arg(group), member)
            }
            ClientFaultCommand::Requests { client } => {
                unless_all(CommandLine::new("requests"), client)
            }
        }
    }

    /// The command that ends the errors which this one begins.
    pub(crate) fn undo_command(&self) -> Option<ClientFaultCommand> {
        let ClientFaultCommand::Fail(args) = self else { return None };
        (!args.error.is_none()).then(|| ClientFaultCommand::Fail(FailRequestsArgs::none(args.api)))
    }
}

impl FailRequestsArgs {
    /// The broker at which requests fail, once a host has resolved it. `None` means every broker.
    pub fn broker_id(&self) -> Option<BrokerId> {
        self.broker.as_ref()?.single_id()
    }

    /// `fail API NONE`, which ends the errors of an API.
    pub fn none(api: ApiKey) -> FailRequestsArgs {
        let error = ErrorCode::None;
        FailRequestsArgs {
            api,
            error,
            client: None,
            topic: None,
            broker: None,
            count: None,
            lasts: None,
            share: None,
        }
    }

    /// How many requests fail; `None`: no limit.
    pub fn request_limit(&self) -> Option<u32> {
        self.count.or((self.lasts.is_none() && self.share.is_none()).then_some(1))
    }

    /// Checks that the options fit the API.
    ///
    /// # Errors
    /// If a topic is named, and the API's errors do not belong to topics.
    pub fn validate(&self) -> Result<(), String> {
        if self.topic.is_none() || TOPIC_APIS.contains(&self.api) {
            return Ok(());
        }
        Err(format!(
            "--topic works only with these APIs: {}",
            TOPIC_APIS.map(ApiKey::name).join(", ")
        ))
    }
}

/// The number of requests that have reached a broker, by client id and API.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClientRequestCounts(BTreeMap<String, BTreeMap<ApiKey, u64>>);

impl ClientRequestCounts {
    pub fn record(&mut self, header: &RequestHeader) {
        let id = header.client_id.as_deref().unwrap_or_default();
        if let Some(counts) = self.0.get_mut(id) {
            *counts.entry(header.api).or_default() += 1;
        } else if self.0.len() < COUNTED_CLIENTS_MAX && id.len() <= COUNTED_ID_BYTES_MAX {
            self.0.insert(id.to_owned(), BTreeMap::from([(header.api, 1)]));
        }
    }

    /// The counts of the clients that match a pattern.
    pub fn matching(&self, pattern: &str) -> impl Iterator<Item = (&str, ApiKey, u64)> {
        let clients = self.0.iter().filter(move |(id, _)| matches_id(pattern, id));
        clients.flat_map(|(id, counts)| {
            counts.iter().map(move |(api, count)| (id.as_str(), *api, *count))
        })
    }

    /// The number of requests of an API from the clients that match a pattern.
    pub fn sum(&self, pattern: &str, api: ApiKey) -> u64 {
        self.matching(pattern)
            .filter(|(_, other, _)| *other == api)
            .map(|(_, _, count)| count)
            .sum()
    }
}
