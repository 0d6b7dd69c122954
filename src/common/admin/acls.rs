//! The ACLs of any cluster: lists, explains, adds and removes them.
//!
//! A cluster does not report whether another user may do something. So `explain` decides it here, from the cluster's
//! ACLs and settings, with the function that the brokers use (`engine::access::acl`).
//!
//! Invariant: settings that the cluster does not report are named in the answer, and never count as a denial.
//!
//! Not here: the rules of access.

use super::{Ask, Trouble, again, answer_to, table, text};
use crate::client::Target;
use crate::client::metadata::Metadata;
use crate::common::language::access::{AclChange, AclData, AclFilter, AclOperations, AclResource, kind_word};
use crate::common::language::values::count;
use crate::common::language::{AclCommand, Reply};
use crate::engine::access::acl::{
    AccessDecision, Acl, Acls, Operation, PatternType, Permission, ResourceType, Settings, WILDCARD, Who,
};
use crate::protocol::codec::Response;
use crate::protocol::error::ErrorCode;
use crate::protocol::ids::BrokerId;
use crate::sorted::{SortedSet, Sorting};
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::{
    CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest, DescribeAclsResponse, DescribeConfigsRequest,
};
use kafka_protocol::protocol::StrBytes;
use serde_json::{Value, json};

/// Kafka's message if the cluster has no authorizer.
const NO_AUTHORIZER: &str = "No Authorizer is configured: every client may do everything";
/// In filters: any value, and every ACL that applies to a name.
const ANY: i8 = 1;
const MATCH: i8 = 2;
/// The settings that decide besides the ACLs.
const SUPER_USERS: &str = "super.users";
const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";
/// An address that no ACL names.
const NOWHERE: &str = "";

/// Runs a command about ACLs.
pub fn run(command: &AclCommand, ask: &mut dyn Ask) -> Reply {
    let outcome = again(ask, |ask| match command {
        AclCommand::List { resource, principal, operation } => list(resource, principal.as_deref(), *operation, ask),
        AclCommand::Explain { principal, operation, resource, host } => {
            let question = Question { principal, operation: *operation, on: resource, host: host.as_deref() };
            explain(question, ask)
        }
        AclCommand::Add(change) => add(change, ask),
        AclCommand::Remove(change) => remove(change, ask),
    });
    outcome.unwrap_or_else(|trouble| Reply::failed(trouble.told(ask)))
}

fn check(code: i16, words: Option<&StrBytes>) -> Result<(), Trouble> {
    match ErrorCode::from_code(code) {
        ErrorCode::SecurityDisabled => Err(Trouble::of(NO_AUTHORIZER)),
        _ => super::check("ACLs", code, words),
    }
}

/// The ACLs, and the number of others with values that are newer than this program.
#[derive(Default)]
struct Found {
    acls: Vec<Acl>,
    unknown: usize,
}

impl Found {
    fn of(response: &DescribeAclsResponse) -> Found {
        let mut found = Found::default();
        for resource in &response.resources {
            for acl in &resource.acls {
                let known = || {
                    Some(Acl {
                        resource: ResourceType::from_code(resource.resource_type)?,
                        name: resource.resource_name.to_string(),
                        pattern: PatternType::from_code(resource.pattern_type)?,
                        principal: acl.principal.to_string(),
                        host: acl.host.to_string(),
                        operation: Operation::from_code(acl.operation)?,
                        permission: Permission::from_code(acl.permission_type)?,
                    })
                };
                match known() {
                    Some(acl) => found.acls.push(acl),
                    None => found.unknown += 1,
                }
            }
        }
        found.acls.order();
        found
    }

    /// A line about the ACLs that cannot be shown.
    fn note(&self) -> Option<String> {
        let which = count(self.unknown, "ACL");
        (self.unknown > 0)
            .then(|| format!("{which} of a kind that is newer than this program: kafka-acls.sh lists them"))
    }
}

/// The request for the ACLs that apply to a resource, or for all.
pub fn description(on: &AclFilter, principal: Option<&str>) -> DescribeAclsRequest {
    DescribeAclsRequest::default()
        .with_resource_type_filter(on.kind.map_or(ANY, ResourceType::code))
        .with_resource_name_filter(on.name.as_deref().map(text))
        .with_pattern_type_filter(if on.name.is_some() { MATCH } else { ANY })
        .with_principal_filter(principal.map(text))
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY)
}

/// The ACLs that apply to a resource, or all.
fn find(on: &AclFilter, principal: Option<&str>, ask: &mut dyn Ask) -> Result<Found, Trouble> {
    let response = answer_to!(ask, Target::Any, DescribeAcls, description(on, principal))?;
    check(response.error_code, response.error_message.as_ref())?;
    Ok(Found::of(&response))
}

fn list(
    on: &AclFilter,
    principal: Option<&str>,
    operation: Option<Operation>,
    ask: &mut dyn Ask,
) -> Result<Reply, Trouble> {
    let mut found = find(on, principal, ask)?;
    found.acls.retain(|acl| operation.is_none_or(|operation| acl.operation == operation));
    let row = |acl: &Acl| {
        let pattern = if acl.pattern == PatternType::Prefixed { "prefixed" } else { "literal" };
        let on = [kind_word(acl.resource), acl.name.as_str(), pattern, acl.host.as_str()];
        let who = [acl.principal.as_str(), acl.permission.name(), acl.operation.name()];
        who.into_iter().chain(on).map(str::to_owned).collect()
    };
    const HEADS: [&str; 7] = ["PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "NAME", "PATTERN", "HOST"];
    let rows: Vec<Vec<String>> = found.acls.iter().map(row).collect();
    let mut told = if rows.is_empty() { "no ACLs".to_owned() } else { table(&HEADS, &rows) };
    found.note().iter().for_each(|note| told.push_str(&format!("\n{note}")));
    Ok(Reply::told(told, found.acls.iter().map(|acl| json!(AclData::from(acl))).collect()))
}

/// What decides besides the ACLs, as far as the cluster reports it.
#[derive(Debug, Default)]
struct Standing {
    settings: Settings,
    /// What the cluster does not report, a sentence each.
    unknown: Vec<String>,
}

impl Standing {
    /// Reads the settings of one broker: all brokers need the same.
    fn of(ask: &mut dyn Ask) -> Standing {
        let trouble = match Standing::ask(ask) {
            Ok(standing) => return standing,
            Err(trouble) => trouble,
        };
        let why = match trouble.refusal {
            Some(_) => "without the right DescribeConfigs on the cluster".to_owned(),
            None => format!("now: {}", trouble.reason),
        };
        Standing {
            unknown: vec![format!("{SUPER_USERS} and {ALLOW_EVERYONE} are not known {why}")],
            ..Standing::default()
        }
    }

    fn ask(ask: &mut dyn Ask) -> Result<Standing, Trouble> {
        let brokers = match ask.ask(Target::Any, Metadata::request(Some(&[]), false)) {
            Ok(Response::Metadata(response)) => response.brokers,
            Ok(_) => Vec::new(),
            Err(reason) => return Err(Trouble::silence(reason)),
        };
        let broker = brokers.first().ok_or_else(|| Trouble::of("the cluster names no broker"))?.node_id;
        let resource = DescribeConfigsResource::default()
            .with_resource_type(super::configs::BROKER)
            .with_resource_name(text(&broker.0.to_string()))
            .with_configuration_keys(Some([SUPER_USERS, ALLOW_EVERYONE].map(text).to_vec()));
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let response = answer_to!(ask, Target::Broker(BrokerId(broker.0)), DescribeConfigs, request)?;
        let mut standing = Standing::default();
        for result in &response.results {
            super::check("the settings of brokers", result.error_code, result.error_message.as_ref())?;
            for config in &result.configs {
                standing.take(config.name.as_str(), config.value.as_ref().map(|value| value.as_str()));
            }
        }
        Ok(standing)
    }

    /// Reads a setting. Kafka's brokers hide the values of authorizers' settings.
    fn take(&mut self, name: &str, value: Option<&str>) {
        match (name, value) {
            (SUPER_USERS, Some(value)) => match Settings::read_super_users(value) {
                Ok(users) => self.settings.super_users = users,
                Err(reason) => self.unknown.push(format!("{SUPER_USERS} cannot be read: {reason}")),
            },
            (SUPER_USERS, None) => {
                let text = "The cluster does not report super.users. These users may do everything";
                self.unknown.push(text.to_owned());
            }
            (ALLOW_EVERYONE, Some(value)) => {
                self.settings.allow_everyone_if_no_acl_found = value.eq_ignore_ascii_case("true");
            }
            (ALLOW_EVERYONE, None) => {
                let text = "The cluster does not report allow.everyone.if.no.acl.found: if it is true, a resource without any ACL is open to everyone";
                self.unknown.push(text.to_owned());
            }
            _ => {}
        }
    }
}

/// Why it is allowed or denied, without a full stop.
fn reason(verdict: AccessDecision<'_>, on: &AclResource) -> String {
    match verdict {
        AccessDecision::SuperUser => "super.users names this user".to_owned(),
        AccessDecision::Allowed(acl) | AccessDecision::Denied(acl) => acl.to_string(),
        AccessDecision::NoneAllows => format!("there are ACLs for {on}, and none allows it"),
        AccessDecision::NoAclFound { allows: true } => format!("no ACL is about {on}, and {ALLOW_EVERYONE} is true"),
        AccessDecision::NoAclFound { allows: false } => format!("no ACL is about {on}"),
    }
}

/// The question of `acl explain`.
#[derive(Clone, Copy)]
struct Question<'a> {
    principal: &'a str,
    operation: Operation,
    on: &'a AclResource,
    /// `None`: any address that no ACL names.
    host: Option<&'a str>,
}

fn may(verdict: AccessDecision<'_>) -> &'static str {
    if verdict.is_allowed() { "may" } else { "may not" }
}

fn explain(question: Question<'_>, ask: &mut dyn Ask) -> Result<Reply, Trouble> {
    let Question { principal, operation, on, host } = question;
    let filter = AclFilter { kind: Some(on.kind), name: Some(on.name.clone()) };
    let found = find(&filter, None, ask)?;
    let Standing { settings, mut unknown } = Standing::of(ask);
    unknown.extend(found.note());
    let hosts = found.acls.iter().map(|acl| acl.host.clone()).filter(|named| host.is_none() && named != WILDCARD);
    let hosts: SortedSet<String> = hosts.collect();
    let acls: Acls = found.acls.into_iter().collect();
    let decide = |host| acls.decide(&settings, Who { principal, host }, operation, (on.kind, &on.name));
    let verdict = decide(host.unwrap_or(NOWHERE));
    // Without an address, each address in the ACLs gets its own result.
    let others = hosts.iter().map(|host| (host, decide(host)));
    let others: Vec<_> = others.filter(|(_, other)| other.is_allowed() != verdict.is_allowed()).collect();
    let from = host.map(|host| format!(" from {host}")).unwrap_or_default();
    let mut lines = vec![format!("{principal} {} {operation} on {on}{from}: {}.", may(verdict), reason(verdict, on))];
    let other = |(host, other): &(&String, AccessDecision<'_>)| {
        format!("From {host} it {}: {}.", may(*other), reason(*other, on))
    };
    lines.extend(others.iter().map(other));
    lines.extend(unknown.iter().map(|unknown| format!("{unknown}.")));
    if !verdict.is_allowed() && !matches!(verdict, AccessDecision::Denied(_)) {
        let change = AclChange {
            principal: principal.to_owned(),
            operations: AclOperations(vec![operation]),
            resource: on.clone(),
            prefixed: false,
            host: host.unwrap_or(WILDCARD).to_owned(),
            deny: false,
        };
        lines.extend(same_as(&change, "add", ask).map(|line| format!("An administrator allows it:\n  {line}")));
    }
    let other = |(host, other): &(&String, AccessDecision<'_>)| json!({ "host": host, "allowed": other.is_allowed(), "reason": reason(*other, on) });
    let mut data = explained(question, verdict);
    data["other_hosts"] = others.iter().map(other).collect();
    data["not_known"] = json!(unknown);
    Ok(Reply::told(lines.join("\n"), data))
}

/// The result as JSON.
fn explained(question: Question<'_>, verdict: AccessDecision<'_>) -> Value {
    let Question { principal, operation, on, host } = question;
    let (acl, by) = match verdict {
        AccessDecision::Allowed(acl) | AccessDecision::Denied(acl) => (json!(AclData::from(acl)), "acl"),
        AccessDecision::SuperUser => (Value::Null, SUPER_USERS),
        AccessDecision::NoAclFound { .. } => (Value::Null, ALLOW_EVERYONE),
        AccessDecision::NoneAllows => (Value::Null, "no acl"),
    };
    json!({
        "allowed": verdict.is_allowed(),
        "principal": principal,
        "operation": operation.name(),
        "resource_type": on.kind.name(),
        "resource_name": on.name,
        "host": host,
        "decided_by": by,
        "acl": acl,
        "reason": reason(verdict, on),
    })
}

/// The equivalent command of Kafka's own tool; `None`: it cannot reach the cluster.
fn same_as(change: &AclChange, verb: &str, ask: &dyn Ask) -> Option<String> {
    let server = ask.options_of_tools()?;
    Some(format!("kafka-acls.sh --bootstrap-server {server} {}", change.options_of_tools(verb)))
}

/// The ACLs of a change that exist, and those that do not.
fn compare(change: &AclChange, ask: &mut dyn Ask) -> Result<(Vec<Acl>, Vec<Acl>), Trouble> {
    let filter = AclFilter { kind: Some(change.resource.kind), name: None };
    let known = find(&filter, Some(&change.principal), ask)?.acls;
    Ok(change.acls().into_iter().partition(|acl| known.contains(acl)))
}

/// What `acl remove` would remove, a line for each ACL; empty: nothing.
///
/// # Errors
/// Why this is not known.
pub fn doomed(change: &AclChange, ask: &mut dyn Ask) -> Result<String, String> {
    let compared = again(ask, |ask| compare(change, ask));
    compared.map(|(there, _)| told(&there)).map_err(|trouble| trouble.told(ask))
}

fn told(acls: &[Acl]) -> String {
    acls.iter().map(|acl| format!("  {acl}")).collect::<Vec<_>>().join("\n")
}

/// The changed ACLs, with the equivalent command of Kafka's own tool.
fn changed(what: &str, acls: &[Acl], same_as: Option<String>) -> Reply {
    let data: Vec<Value> = acls.iter().map(|acl| json!(AclData::from(acl))).collect();
    let line = same_as.iter().map(|line| format!("\nSame as {line}")).collect::<String>();
    let key = what.to_lowercase();
    Reply::told(format!("{what}:\n{}{line}", told(acls)), json!({ key: data, "same_as": same_as }))
}

/// An ACL as a request to create it contains it.
pub fn creation(acl: &Acl) -> AclCreation {
    AclCreation::default()
        .with_resource_type(acl.resource.code())
        .with_resource_name(text(&acl.name))
        .with_resource_pattern_type(acl.pattern.code())
        .with_principal(text(&acl.principal))
        .with_host(text(&acl.host))
        .with_operation(acl.operation.code())
        .with_permission_type(acl.permission.code())
}

fn add(change: &AclChange, ask: &mut dyn Ask) -> Result<Reply, Trouble> {
    let acls = change.acls();
    let request = CreateAclsRequest::default().with_creations(acls.iter().map(creation).collect());
    let response = answer_to!(ask, Target::Any, CreateAcls, request)?;
    for result in &response.results {
        check(result.error_code, result.error_message.as_ref())?;
    }
    Ok(changed("Added", &acls, same_as(change, "add", ask)))
}

fn remove(change: &AclChange, ask: &mut dyn Ask) -> Result<Reply, Trouble> {
    let (there, missing) = compare(change, ask)?;
    if there.is_empty() {
        return Err(Trouble::of(format!("there is no such ACL:\n{}", told(&missing))));
    }
    let filter = |acl: &Acl| {
        DeleteAclsFilter::default()
            .with_resource_type_filter(acl.resource.code())
            .with_resource_name_filter(Some(text(&acl.name)))
            .with_pattern_type_filter(acl.pattern.code())
            .with_principal_filter(Some(text(&acl.principal)))
            .with_host_filter(Some(text(&acl.host)))
            .with_operation(acl.operation.code())
            .with_permission_type(acl.permission.code())
    };
    let request = DeleteAclsRequest::default().with_filters(there.iter().map(filter).collect());
    let response = answer_to!(ask, Target::Any, DeleteAcls, request)?;
    for result in &response.filter_results {
        check(result.error_code, result.error_message.as_ref())?;
        for acl in &result.matching_acls {
            check(acl.error_code, acl.error_message.as_ref())?;
        }
    }
    Ok(changed("Removed", &there, same_as(change, "remove", ask)))
}
