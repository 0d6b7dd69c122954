//! The ACLs of any cluster: lists, explains, adds and removes them.
//!
//! A cluster does not report whether another user may do something. So `explain` decides it here,
//! from the cluster's ACLs and settings, with the function that the brokers use (`base::acl`).
//!
//! Invariant: settings that the cluster does not report are named in the answer, and never count as
//! a denial.
//!
//! Not here: the rules of access.

use super::{AdminError, Transport, send_change, send_request, str_bytes, with_retries};
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use kafka_protocol::messages::{
    CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest, DescribeAclsResponse,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::acl::{
    Acl, AclDecision, AclIndex, AclPrincipalAndHost, BrokerAuthConfig, Operation, PatternType,
    Permission, ResourceType, WILDCARD,
};
use kafkarium_base::format::{format_counted_noun, format_table};
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_command::access::{
    AclChangeArgs, AclJson, AclOperations, AclResource, AclResourceFilter, resource_type_name,
};
use kafkarium_command::{AclCommand, Reply};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{BROKER_RESOURCE, describe_configs_request};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Kafka's message if the cluster has no authorizer.
const NO_AUTHORIZER: &str = "No Authorizer is configured: every client may do everything";
/// In filters: any value, and every ACL that applies to a name.
const ANY: i8 = 1;
const MATCH: i8 = 2;
/// The settings that decide besides the ACLs.
const SUPER_USERS: &str = "super.users";
const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";
/// An address that no ACL names.
const UNKNOWN_HOST: &str = "";

/// Runs a command about ACLs.
pub fn run(command: &AclCommand, transport: &mut dyn Transport) -> Reply {
    let outcome = with_retries(transport, |transport| match command {
        AclCommand::List { resource, principal, operation } => {
            list(resource, principal.as_deref(), *operation, transport).map(Reply::from)
        }
        AclCommand::Explain { principal, operation, resource, host } => {
            let query =
                AccessQuery { principal, operation: *operation, resource, host: host.as_deref() };
            explain_access(query, transport).map(Reply::from)
        }
        AclCommand::Add(change) => add(change, transport).map(Reply::from),
        AclCommand::Remove(change) => remove(change, transport).map(Reply::from),
    });
    outcome.unwrap_or_else(|error| error.into_reply(transport))
}

fn check_acl_error(code: i16, message: Option<&StrBytes>) -> Result<(), AdminError> {
    match ErrorCode::from_code(code) {
        ErrorCode::SecurityDisabled => Err(AdminError::new(NO_AUTHORIZER)),
        _ => super::check_error("ACLs", code, message),
    }
}

/// The ACLs, and the number of others with values that are newer than this program.
#[derive(Default)]
struct AclListing {
    acls: Vec<Acl>,
    unknown_count: usize,
}

impl AclListing {
    fn from_response(response: &DescribeAclsResponse) -> AclListing {
        let mut found = AclListing::default();
        for resource in &response.resources {
            for acl in &resource.acls {
                match parse_acl(resource, acl) {
                    Some(acl) => found.acls.push(acl),
                    None => found.unknown_count += 1,
                }
            }
        }
        found.acls.sort();
        found
    }

    /// A line about the ACLs that cannot be shown.
    fn unknown_acls_note(&self) -> Option<String> {
        let which = format_counted_noun(self.unknown_count, "ACL");
        (self.unknown_count > 0).then(|| {
            format!("{which} of a kind that is newer than this program: kafka-acls.sh lists them")
        })
    }
}

/// An ACL of a response; `None` if one of its codes is newer than this program.
fn parse_acl(resource: &DescribeAclsResource, acl: &AclDescription) -> Option<Acl> {
    Some(Acl {
        resource: ResourceType::from_code(resource.resource_type)?,
        name: resource.resource_name.to_string(),
        pattern: PatternType::from_code(resource.pattern_type)?,
        principal: acl.principal.to_string(),
        host: acl.host.to_string(),
        operation: Operation::from_code(acl.operation)?,
        permission: Permission::from_code(acl.permission_type)?,
    })
}

/// The request for the ACLs that apply to a resource, or for all.
pub fn build_describe_request(
    filter: &AclResourceFilter,
    principal: Option<&str>,
) -> DescribeAclsRequest {
    DescribeAclsRequest::default()
        .with_resource_type_filter(filter.kind.map_or(ANY, ResourceType::code))
        .with_resource_name_filter(filter.name.as_deref().map(str_bytes))
        .with_pattern_type_filter(if filter.name.is_some() { MATCH } else { ANY })
        .with_principal_filter(principal.map(str_bytes))
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY)
}

/// The ACLs that apply to a resource, or all.
fn describe_acls(
    filter: &AclResourceFilter,
    principal: Option<&str>,
    transport: &mut dyn Transport,
) -> Result<AclListing, AdminError> {
    let response = send_request!(
        transport,
        DestinationBroker::Any,
        DescribeAcls,
        build_describe_request(filter, principal)
    )?;
    check_acl_error(response.error_code, response.error_message.as_ref())?;
    Ok(AclListing::from_response(&response))
}

fn list(
    filter: &AclResourceFilter,
    principal: Option<&str>,
    operation: Option<Operation>,
    transport: &mut dyn Transport,
) -> Result<AclListing, AdminError> {
    let mut found = describe_acls(filter, principal, transport)?;
    found.acls.retain(|acl| operation.is_none_or(|operation| acl.operation == operation));

    Ok(found)
}

impl From<AclListing> for Reply {
    fn from(found: AclListing) -> Reply {
        const HEADS: [&str; 7] =
            ["PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "NAME", "PATTERN", "HOST"];
        let rows: Vec<Vec<String>> = found.acls.iter().map(acl_row).collect();
        let mut output =
            if rows.is_empty() { "no ACLs".to_owned() } else { format_table(&HEADS, &rows) };
        found.unknown_acls_note().iter().for_each(|note| output.push_str(&format!("\n{note}")));
        Reply::success_with_data(
            output,
            found.acls.iter().map(|acl| json!(AclJson::from(acl))).collect(),
        )
    }
}

fn acl_row(acl: &Acl) -> Vec<String> {
    let pattern = if acl.pattern == PatternType::Prefixed { "prefixed" } else { "literal" };
    let filter = [resource_type_name(acl.resource), acl.name.as_str(), pattern, acl.host.as_str()];
    let grant = [acl.principal.as_str(), acl.permission.name(), acl.operation.name()];
    grant.into_iter().chain(filter).map(str::to_owned).collect()
}

/// The authorizer's settings that decide access besides the ACLs, as far as the cluster reports
/// them.
#[derive(Debug, Default)]
struct DescribedAuthorizerConfig {
    settings: BrokerAuthConfig,
    /// What the cluster does not report, a sentence each.
    unreported: Vec<String>,
}

impl DescribedAuthorizerConfig {
    /// Reads the settings of one broker: all brokers need the same.
    fn fetch_or_default(transport: &mut dyn Transport) -> DescribedAuthorizerConfig {
        let error = match DescribedAuthorizerConfig::fetch(transport) {
            Ok(standing) => return standing,
            Err(error) => error,
        };
        let reason =
            match error.code.filter(|code| super::permissions::is_authorization_error(*code)) {
                Some(_) => "without the right DescribeConfigs on the cluster".to_owned(),
                None => format!("now: {}", error.reason),
            };
        DescribedAuthorizerConfig {
            unreported: vec![format!("{SUPER_USERS} and {ALLOW_EVERYONE} are not known {reason}")],
            ..DescribedAuthorizerConfig::default()
        }
    }

    /// Reads the super users, and whether a resource without ACLs is open to everyone, from the
    /// settings of the first broker.
    fn fetch(transport: &mut dyn Transport) -> Result<DescribedAuthorizerConfig, AdminError> {
        let brokers = match transport
            .send(DestinationBroker::Any, ClientMetadataCache::build_request(Some(&[]), false))
        {
            Ok(Response::Metadata(response)) => response.brokers,
            Ok(_) => Vec::new(),
            Err(error) => return Err(AdminError::no_response(error)),
        };
        let broker =
            brokers.first().ok_or_else(|| AdminError::new("the cluster names no broker"))?.node_id;

        let keys = [SUPER_USERS, ALLOW_EVERYONE];
        let request =
            describe_configs_request(BROKER_RESOURCE, [broker.0.to_string()], Some(&keys));
        let response = send_request!(
            transport,
            DestinationBroker::Broker(BrokerId(broker.0)),
            DescribeConfigs,
            request
        )?;

        let mut described = DescribedAuthorizerConfig::default();
        for result in &response.results {
            super::check_error(
                "the settings of brokers",
                result.error_code,
                result.error_message.as_ref(),
            )?;
            for config in &result.configs {
                described.apply_config(
                    config.name.as_str(),
                    config.value.as_ref().map(|value| value.as_str()),
                );
            }
        }
        Ok(described)
    }

    /// Reads a setting. Kafka's brokers hide the values of authorizers' settings.
    fn apply_config(&mut self, name: &str, value: Option<&str>) {
        match (name, value) {
            (SUPER_USERS, Some(value)) => match BrokerAuthConfig::parse_super_users(value) {
                Ok(users) => self.settings.super_users = users,
                Err(reason) => {
                    self.unreported.push(format!("{SUPER_USERS} cannot be read: {reason}"))
                }
            },
            (SUPER_USERS, None) => {
                let text = "The cluster does not report super.users. These users may do everything";
                self.unreported.push(text.to_owned());
            }
            (ALLOW_EVERYONE, Some(value)) => {
                self.settings.allow_everyone_if_no_acl_found = value.eq_ignore_ascii_case("true");
            }
            (ALLOW_EVERYONE, None) => {
                let text = "The cluster does not report allow.everyone.if.no.acl.found: if it is \
                            true, a resource without any ACL is open to everyone";
                self.unreported.push(text.to_owned());
            }
            _ => {}
        }
    }
}

/// Why it is allowed or denied, without a full stop.
fn decision_reason(decision: AclDecision<'_>, resource: &AclResource) -> String {
    match decision {
        AclDecision::SuperUser => "super.users names this user".to_owned(),
        AclDecision::Allowed(acl) | AclDecision::Denied(acl) => acl.to_string(),
        AclDecision::NoMatchingAllow => {
            format!("there are ACLs for {resource}, and none allows it")
        }
        AclDecision::NoAclFound { allows: true } => {
            format!("no ACL is about {resource}, and {ALLOW_EVERYONE} is true")
        }
        AclDecision::NoAclFound { allows: false } => format!("no ACL is about {resource}"),
    }
}

/// The arguments of `acl explain`: a principal, an operation and a resource.
#[derive(Clone, Copy)]
struct AccessQuery<'a> {
    principal: &'a str,
    operation: Operation,
    resource: &'a AclResource,
    /// `None`: any address that no ACL names.
    host: Option<&'a str>,
}

fn format_verdict(decision: AclDecision<'_>) -> &'static str {
    if decision.is_allowed() { "may" } else { "may not" }
}

/// The result of `acl explain`: everything that decides the query.
struct AccessExplanation<'a> {
    query: AccessQuery<'a>,
    acls: AclIndex,
    settings: BrokerAuthConfig,
    /// The addresses that ACLs name, if the query has none. Each gets its own decision.
    hosts: BTreeSet<String>,
    /// What the cluster does not report, a sentence each.
    unreported: Vec<String>,
    /// The command of Kafka's tool that would allow the operation.
    grant_command: Option<String>,
}

fn explain_access<'a>(
    query: AccessQuery<'a>,
    transport: &mut dyn Transport,
) -> Result<AccessExplanation<'a>, AdminError> {
    let AccessQuery { principal, operation, resource, host } = query;
    let filter = AclResourceFilter { kind: Some(resource.kind), name: Some(resource.name.clone()) };
    let found = describe_acls(&filter, None, transport)?;
    let DescribedAuthorizerConfig { settings, mut unreported } =
        DescribedAuthorizerConfig::fetch_or_default(transport);
    unreported.extend(found.unknown_acls_note());

    let hosts = found
        .acls
        .iter()
        .map(|acl| acl.host.clone())
        .filter(|named| host.is_none() && named != WILDCARD);
    let hosts: BTreeSet<String> = hosts.collect();
    let acls: AclIndex = found.acls.into_iter().collect();

    let grant = AclChangeArgs {
        principal: principal.to_owned(),
        operations: AclOperations(vec![operation]),
        resource: resource.clone(),
        prefixed: false,
        host: host.unwrap_or(WILDCARD).to_owned(),
        deny: false,
    };
    let grant_command = kafka_acls_command(&grant, "add", transport);
    Ok(AccessExplanation { query, acls, settings, hosts, unreported, grant_command })
}

impl AccessExplanation<'_> {
    fn decide<'a>(&'a self, host: &'a str) -> AclDecision<'a> {
        let AccessQuery { principal, operation, resource, .. } = self.query;
        let client = AclPrincipalAndHost { principal, host };
        self.acls.authorize(&self.settings, client, operation, (resource.kind, &resource.name))
    }

    fn decision(&self) -> AclDecision<'_> {
        self.decide(self.query.host.unwrap_or(UNKNOWN_HOST))
    }

    /// The addresses with the opposite decision.
    fn exceptions(&self) -> impl Iterator<Item = (&String, AclDecision<'_>)> {
        let is_allowed = self.decision().is_allowed();
        let decisions = self.hosts.iter().map(|host| (host, self.decide(host)));
        decisions.filter(move |(_, other)| other.is_allowed() != is_allowed)
    }

    fn to_text(&self) -> String {
        let AccessQuery { principal, operation, resource, host } = self.query;
        let decision = self.decision();
        let from = host.map(|host| format!(" from {host}")).unwrap_or_default();
        let mut lines = vec![format!(
            "{principal} {} {operation} on {resource}{from}: {}.",
            format_verdict(decision),
            decision_reason(decision, resource)
        )];

        for (host, other) in self.exceptions() {
            let reason = decision_reason(other, resource);
            lines.push(format!("From {host} it {}: {reason}.", format_verdict(other)));
        }
        lines.extend(self.unreported.iter().map(|unreported| format!("{unreported}.")));
        if !decision.is_allowed()
            && !matches!(decision, AclDecision::Denied(_))
            && let Some(command) = &self.grant_command
        {
            lines.push(format!("An administrator allows it:\n  {command}"));
        }
        lines.join("\n")
    }

    fn to_json(&self) -> Value {
        let AccessQuery { principal, operation, resource, host } = self.query;
        let decision = self.decision();
        let other_hosts = self.exceptions().map(|(host, other)| {
            let reason = decision_reason(other, resource);
            json!({ "host": host, "allowed": other.is_allowed(), "reason": reason })
        });

        let (acl, by) = match decision {
            AclDecision::Allowed(acl) | AclDecision::Denied(acl) => {
                (json!(AclJson::from(acl)), "acl")
            }
            AclDecision::SuperUser => (Value::Null, SUPER_USERS),
            AclDecision::NoAclFound { .. } => (Value::Null, ALLOW_EVERYONE),
            AclDecision::NoMatchingAllow => (Value::Null, "no acl"),
        };

        json!({
            "allowed": decision.is_allowed(),
            "principal": principal,
            "operation": operation.name(),
            "resource_type": resource.kind.name(),
            "resource_name": resource.name,
            "host": host,
            "decided_by": by,
            "acl": acl,
            "reason": decision_reason(decision, resource),
            "other_hosts": Value::from_iter(other_hosts),
            "not_known": self.unreported,
        })
    }
}

impl From<AccessExplanation<'_>> for Reply {
    fn from(explanation: AccessExplanation<'_>) -> Reply {
        Reply::success_with_data(explanation.to_text(), explanation.to_json())
    }
}

/// The equivalent command of Kafka's own tool; `None`: it cannot reach the cluster.
fn kafka_acls_command(
    change: &AclChangeArgs,
    verb: &str,
    transport: &dyn Transport,
) -> Option<String> {
    let server = transport.kafka_tool_options()?;
    Some(format!(
        "kafka-acls.sh --bootstrap-server {server} {}",
        change.format_kafka_acls_flags(verb)
    ))
}

/// The ACLs of a change that exist, and those that do not.
fn fetch_existing_and_missing(
    change: &AclChangeArgs,
    transport: &mut dyn Transport,
) -> Result<(Vec<Acl>, Vec<Acl>), AdminError> {
    let filter = AclResourceFilter { kind: Some(change.resource.kind), name: None };
    let known = describe_acls(&filter, Some(&change.principal), transport)?.acls;
    Ok(change.acls().into_iter().partition(|acl| known.contains(acl)))
}

/// What `acl remove` would remove, a line for each ACL; empty: nothing.
///
/// # Errors
/// Why this is not known.
pub fn preview_removal(
    change: &AclChangeArgs,
    transport: &mut dyn Transport,
) -> Result<String, String> {
    let compared =
        with_retries(transport, |transport| fetch_existing_and_missing(change, transport));
    compared
        .map(|(existing, _)| format_acls(&existing))
        .map_err(|error| error.into_message(transport))
}

fn format_acls(acls: &[Acl]) -> String {
    acls.iter().map(|acl| format!("  {acl}")).collect::<Vec<_>>().join("\n")
}

/// The changed ACLs, with the equivalent command of Kafka's own tool.
struct ChangedAcls {
    /// `Added` or `Removed`.
    verb: &'static str,
    acls: Vec<Acl>,
    kafka_command: Option<String>,
}

impl From<ChangedAcls> for Reply {
    fn from(ChangedAcls { verb, acls, kafka_command }: ChangedAcls) -> Reply {
        let data: Vec<Value> = acls.iter().map(|acl| json!(AclJson::from(acl))).collect();
        let line = kafka_command.iter().map(|line| format!("\nSame as {line}")).collect::<String>();
        let key = verb.to_lowercase();
        Reply::success_with_data(
            format!("{verb}:\n{}{line}", format_acls(&acls)),
            json!({ key: data, "same_as": kafka_command }),
        )
    }
}

/// An ACL as a request to create it contains it.
pub fn to_acl_creation(acl: &Acl) -> AclCreation {
    AclCreation::default()
        .with_resource_type(acl.resource.code())
        .with_resource_name(str_bytes(&acl.name))
        .with_resource_pattern_type(acl.pattern.code())
        .with_principal(str_bytes(&acl.principal))
        .with_host(str_bytes(&acl.host))
        .with_operation(acl.operation.code())
        .with_permission_type(acl.permission.code())
}

fn add(change: &AclChangeArgs, transport: &mut dyn Transport) -> Result<ChangedAcls, AdminError> {
    let acls = change.acls();
    let request =
        CreateAclsRequest::default().with_creations(acls.iter().map(to_acl_creation).collect());
    let response = send_change!(transport, DestinationBroker::Any, CreateAcls, request)?;
    for result in &response.results {
        check_acl_error(result.error_code, result.error_message.as_ref())
            .map_err(AdminError::of_change)?;
    }
    Ok(ChangedAcls {
        verb: "Added",
        acls,
        kafka_command: kafka_acls_command(change, "add", transport),
    })
}

fn remove(
    change: &AclChangeArgs,
    transport: &mut dyn Transport,
) -> Result<ChangedAcls, AdminError> {
    let (existing, missing) = fetch_existing_and_missing(change, transport)?;
    if existing.is_empty() {
        return Err(AdminError::new(format!("there is no such ACL:\n{}", format_acls(&missing))));
    }

    let request =
        DeleteAclsRequest::default().with_filters(existing.iter().map(to_delete_filter).collect());

    // Only this request is repeated, because the ACLs may be gone after the first one.
    let response = with_retries(transport, |transport| {
        send_change!(transport, DestinationBroker::Any, DeleteAcls, request.clone())
    })?;
    for result in &response.filter_results {
        check_acl_error(result.error_code, result.error_message.as_ref())
            .map_err(AdminError::of_change)?;
        for acl in &result.matching_acls {
            check_acl_error(acl.error_code, acl.error_message.as_ref())
                .map_err(AdminError::of_change)?;
        }
    }
    Ok(ChangedAcls {
        verb: "Removed",
        acls: existing,
        kafka_command: kafka_acls_command(change, "remove", transport),
    })
}

/// The filter that matches exactly this ACL.
fn to_delete_filter(acl: &Acl) -> DeleteAclsFilter {
    DeleteAclsFilter::default()
        .with_resource_type_filter(acl.resource.code())
        .with_resource_name_filter(Some(str_bytes(&acl.name)))
        .with_pattern_type_filter(acl.pattern.code())
        .with_principal_filter(Some(str_bytes(&acl.principal)))
        .with_host_filter(Some(str_bytes(&acl.host)))
        .with_operation(acl.operation.code())
        .with_permission_type(acl.permission.code())
}
