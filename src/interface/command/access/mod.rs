//! The commands for ACLs, SCRAM users and quotas.
//!
//! Not here: the requests (`admin::acls`, `admin::quotas`, `net::scram_users`), and the rules of
//! access (`base::acl`).

mod commands;
mod help;
mod json;

pub use commands::{AclChangeArgs, AclCommand, QuotaCommand, QuotaTarget, ScramUserCommand};
pub(super) use help::COMMAND_HELP;
pub use json::{AclJson, QuotaJson, ScramCredentialJson};

use crate::quote_word;
use kafkarium_base::acl::{
    Acl, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD,
};
use std::fmt;
use std::str::FromStr;

/// The word for a resource type in a command: `topic`, `transactional-id`.
pub fn resource_type_name(kind: ResourceType) -> &'static str {
    match kind {
        ResourceType::Topic => "topic",
        ResourceType::Group => "group",
        ResourceType::Cluster => "cluster",
        ResourceType::TransactionalId => "transactional-id",
        ResourceType::DelegationToken => "delegation-token",
        ResourceType::User => "user",
    }
}

/// The resource of an ACL: `topic orders`, `group billing`, `cluster`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct AclResource {
    pub kind: ResourceType,
    /// Its name; `*` is every name.
    pub name: String,
}

impl AclResource {
    /// The cluster as a whole.
    pub fn cluster() -> AclResource {
        AclResource { kind: ResourceType::Cluster, name: CLUSTER_NAME.to_owned() }
    }
}

impl FromStr for AclResource {
    type Err = String;
    fn from_str(text: &str) -> Result<AclResource, String> {
        match text.parse::<AclResourceFilter>()? {
            AclResourceFilter { kind: Some(ResourceType::Cluster), .. } => {
                Ok(AclResource::cluster())
            }
            AclResourceFilter { kind: Some(kind), name: Some(name) } => {
                Ok(AclResource { kind, name })
            }
            AclResourceFilter { kind: Some(kind), name: None } => {
                let kind = resource_type_name(kind);
                Err(format!("the name is missing: write {kind} NAME, or {kind} '*' for all"))
            }
            AclResourceFilter { kind: None, .. } => {
                Err("the resource is missing: write topic orders, group billing or cluster"
                    .to_owned())
            }
        }
    }
}

impl fmt::Display for AclResource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            ResourceType::Cluster => f.write_str("cluster"),
            kind => write!(f, "{} {}", resource_type_name(kind), self.name),
        }
    }
}

/// Selects the resources of `acl list`: all without a type, and all of one type without a name.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AclResourceFilter {
    pub kind: Option<ResourceType>,
    pub name: Option<String>,
}

impl FromStr for AclResourceFilter {
    type Err = String;
    fn from_str(text: &str) -> Result<AclResourceFilter, String> {
        if text.is_empty() {
            return Ok(AclResourceFilter::default());
        }
        // Names of groups and transactional ids may have blanks.
        let (kind, name) =
            text.split_once(' ').map_or((text, None), |(kind, name)| (kind, Some(name)));
        let kind: ResourceType = kind.parse()?;
        match (kind, name) {
            (ResourceType::Cluster, Some(name)) if name != CLUSTER_NAME => {
                Err(format!("the resource cluster takes no name: leave out `{name}`"))
            }
            (ResourceType::Cluster, _) => Ok(AclResourceFilter { kind: Some(kind), name: None }),
            (_, Some("")) => Err(format!("the name of the {} is empty", resource_type_name(kind))),
            (_, name) => Ok(AclResourceFilter { kind: Some(kind), name: name.map(str::to_owned) }),
        }
    }
}

/// A comma-separated list of operations: `Read,Describe`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AclOperations(pub Vec<Operation>);

impl FromStr for AclOperations {
    type Err = String;
    fn from_str(text: &str) -> Result<AclOperations, String> {
        let mut operations =
            text.split(',').map(str::parse).collect::<Result<Vec<Operation>, _>>()?;
        operations.sort();
        operations.dedup();
        Ok(AclOperations(operations))
    }
}

impl fmt::Display for AclOperations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.iter().map(|operation| operation.name()).collect::<Vec<_>>().join(","))
    }
}

/// Reads a principal. `app` is short for `User:app`, the only type that Kafka's own authorizer
/// knows.
pub fn parse_principal(text: &str) -> Result<String, String> {
    match text.split_once(':') {
        None if text.is_empty() => Err("name a user, such as User:app".to_owned()),
        Some((_, "")) => Err(format!("`{text}` has no name: write User:app")),
        // Kafka's own authorizer knows `User`, others may know more. A distinguished name may have
        // a colon of its own.
        Some((kind, _))
            if kind.starts_with(|letter: char| letter.is_ascii_uppercase())
                && !kind.contains('=') =>
        {
            Ok(text.to_owned())
        }
        _ => Ok(format!("User:{text}")),
    }
}

impl AclChangeArgs {
    /// The ACLs that it adds or removes, one for each operation.
    pub fn acls(&self) -> Vec<Acl> {
        let acl = |operation: &Operation| Acl {
            resource: self.resource.kind,
            name: self.resource.name.clone(),
            pattern: if self.prefixed { PatternType::Prefixed } else { PatternType::Literal },
            principal: self.principal.clone(),
            host: self.host.clone(),
            operation: *operation,
            permission: if self.deny { Permission::Deny } else { Permission::Allow },
        };
        self.operations.0.iter().map(acl).collect()
    }

    pub fn from_acl(acl: &Acl) -> AclChangeArgs {
        AclChangeArgs {
            principal: acl.principal.clone(),
            operations: AclOperations(vec![acl.operation]),
            resource: AclResource { kind: acl.resource, name: acl.name.clone() },
            prefixed: acl.pattern == PatternType::Prefixed,
            host: acl.host.clone(),
            deny: acl.permission == Permission::Deny,
        }
    }

    /// The equivalent options of `kafka-acls.sh`.
    pub fn format_kafka_acls_flags(&self, verb: &str) -> String {
        let permission = if self.deny { "deny" } else { "allow" };
        let mut options =
            format!("--{verb} --{permission}-principal {}", quote_word(&self.principal));
        if self.host != WILDCARD {
            options.push_str(&format!(" --{permission}-host {}", quote_word(&self.host)));
        }
        self.operations
            .0
            .iter()
            .for_each(|operation| options.push_str(&format!(" --operation {operation}")));
        let name = quote_word(&self.resource.name);
        options.push_str(&match self.resource.kind {
            ResourceType::Cluster => " --cluster".to_owned(),
            ResourceType::User => format!(" --user-principal {name}"),
            kind => format!(" --{} {name}", resource_type_name(kind)),
        });
        options.push_str(if self.prefixed { " --resource-pattern-type prefixed" } else { "" });
        options
    }
}
