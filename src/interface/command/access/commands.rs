//! The commands for ACLs, users and quotas, and their arguments. The comments are the help texts.

use super::{AclOperations, AclResource, AclResourceFilter, parse_principal, resource_type_name};
use crate::command_line::CommandLine;
use crate::quote_word;
use crate::values::KeyValueArg;
use clap::{Args, Subcommand};
use kafkarium_base::acl::{Operation, ResourceType, WILDCARD};
use std::fmt;

/// The subcommands of `acl`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum AclCommand {
    /// List ACLs
    #[command(visible_alias = "ls")]
    List {
        /// The resources whose ACLs are listed.
        #[command(flatten)]
        resource: AclResourceFilter,
        /// List the ACLs of this user
        #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
        principal: Option<String>,
        /// List the ACLs for this operation
        #[arg(long, value_name = "OPERATION")]
        operation: Option<Operation>,
    },
    /// Check whether a user may do something, and which ACL decides it
    Explain {
        /// The user: app, or User:app
        #[arg(value_name = "PRINCIPAL", value_parser = parse_principal)]
        principal: String,
        /// Read, Write, Create, Describe and so on
        #[arg(value_name = "OPERATION")]
        operation: Operation,
        /// The resource of the operation.
        #[command(flatten)]
        resource: AclResource,
        /// The client's address; the default is an address without ACLs of its own
        #[arg(long, value_name = "ADDRESS")]
        host: Option<String>,
    },
    /// Add ACLs, which allow or deny something
    Add(AclChangeArgs),
    /// Remove ACLs
    #[command(visible_alias = "rm")]
    Remove(AclChangeArgs),
}

/// ACLs of one user on one resource.
#[derive(Debug, Clone, PartialEq, Eq, Args)]
#[group(skip)]
pub struct AclChangeArgs {
    /// The user: app, User:app, or User:* for every user
    #[arg(value_name = "PRINCIPAL", value_parser = parse_principal)]
    pub principal: String,
    /// The operations: Read or Read,Describe
    #[arg(value_name = "OPERATION")]
    pub operations: AclOperations,
    /// The resource that the ACLs apply to.
    #[command(flatten)]
    pub resource: AclResource,
    /// Apply to every name with this prefix
    #[arg(long)]
    pub prefixed: bool,
    /// The address of the clients
    #[arg(long, value_name = "ADDRESS", default_value = WILDCARD)]
    pub host: String,
    /// Deny instead of allow
    #[arg(long)]
    pub deny: bool,
}

/// The subcommands of `user` for SCRAM credentials.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum ScramUserCommand {
    /// List the users with a SCRAM password
    #[command(visible_alias = "ls")]
    List,
    /// Remove a user's passwords; open connections stay
    Remove {
        /// The user
        #[arg(value_name = "USER")]
        name: String,
    },
}

/// The subcommands of `quota`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum QuotaCommand {
    /// List the quotas
    #[command(visible_alias = "ls")]
    List,
    /// Set quotas
    Set {
        #[command(flatten)]
        whose: QuotaTarget,
        /// producer_byte_rate, consumer_byte_rate (bytes per second), request_percentage,
        /// controller_mutation_rate or connection_creation_rate
        #[arg(required = true, value_name = "KEY=NUMBER", value_parser = parse_quota, value_delimiter = ',')]
        quotas: Vec<KeyValueArg>,
    },
    /// Remove quotas
    Remove {
        #[command(flatten)]
        whose: QuotaTarget,
        /// The quota, such as producer_byte_rate
        #[arg(required = true, value_name = "KEY", value_delimiter = ',')]
        keys: Vec<String>,
    },
}

/// The entity of a quota: a user, a client by its `client.id`, both, or an address. An empty name
/// means the default entity, which applies to all that have no quota of their own.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Args)]
#[group(required = true, multiple = true)]
pub struct QuotaTarget {
    /// The user; '*' is the default for all users
    #[arg(long, value_name = "USER", value_parser = parse_entity_name)]
    pub user: Option<String>,
    /// The client.id; '*' is the default for all clients
    #[arg(long, value_name = "ID", value_parser = parse_entity_name)]
    pub client: Option<String>,
    /// The address; '*' is the default for all addresses
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["user", "client"], value_parser = parse_entity_name)]
    pub ip: Option<String>,
}

/// Parses the name of an entity. `*` becomes the empty name of the default entity.
fn parse_entity_name(text: &str) -> Result<String, String> {
    match text {
        "" => Err(format!("the name is empty; '{WILDCARD}' sets the default for everybody")),
        WILDCARD => Ok(String::new()),
        name => Ok(name.to_owned()),
    }
}

/// Parses `KEY=VALUE` for a quota.
fn parse_quota(text: &str) -> Result<KeyValueArg, String> {
    let setting: KeyValueArg = text.parse()?;
    match setting.value.parse::<f64>() {
        Ok(value) if value.is_finite() && value > 0.0 => Ok(setting),
        _ => Err(format!("{} needs a number above 0, without a unit", setting.key)),
    }
}

impl QuotaTarget {
    /// The entity types, as Kafka names them, and the entity names.
    pub fn entity_parts(&self) -> impl Iterator<Item = (&'static str, &String)> {
        let parts = [("user", &self.user), ("client-id", &self.client), ("ip", &self.ip)];
        parts.into_iter().filter_map(|(kind, name)| Some((kind, name.as_ref()?)))
    }

    /// The equivalent options of `kafka-configs.sh`.
    pub fn format_kafka_configs_flags(&self) -> String {
        let option = |(kind, name): (&str, &String)| {
            let kind = match kind {
                "user" => "users",
                "client-id" => "clients",
                _ => "ips",
            };
            let entity = if name.is_empty() {
                "--entity-default".to_owned()
            } else {
                format!("--entity-name {}", quote_word(name))
            };
            format!("--entity-type {kind} {entity}")
        };
        self.entity_parts().map(option).collect::<Vec<_>>().join(" ")
    }

    fn append_args(&self, line: CommandLine) -> CommandLine {
        let entity_arg = |name: &Option<String>| {
            name.clone().map(|name| if name.is_empty() { WILDCARD.to_owned() } else { name })
        };
        line.optional_flag("--user", entity_arg(&self.user))
            .optional_flag("--client", entity_arg(&self.client))
            .optional_flag("--ip", entity_arg(&self.ip))
    }
}

impl fmt::Display for QuotaTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let part = |(kind, name): (&str, &String)| match name.as_str() {
            "" => format!("every other {kind}"),
            name => format!("{kind} {name}"),
        };
        f.write_str(&self.entity_parts().map(part).collect::<Vec<_>>().join(", "))
    }
}

fn append_resource(line: CommandLine, resource: &AclResource) -> CommandLine {
    match resource.kind {
        ResourceType::Cluster => line.arg("cluster"),
        kind => line.arg(resource_type_name(kind)).arg(&resource.name),
    }
}

impl AclCommand {
    /// Whether it changes anything.
    pub fn is_mutating(&self) -> bool {
        matches!(self, AclCommand::Add(_) | AclCommand::Remove(_))
    }

    pub(crate) fn to_line(&self) -> CommandLine {
        match self {
            AclCommand::List {
                resource: AclResourceFilter { kind, name },
                principal,
                operation,
            } => {
                let line = kind.iter().fold(CommandLine::new("acl list"), |line, kind| {
                    line.arg(resource_type_name(*kind))
                });
                let line = name.iter().fold(line, |line, name| line.arg(name));
                line.optional_flag("--principal", principal.as_ref())
                    .optional_flag("--operation", *operation)
            }
            AclCommand::Explain { principal, operation, resource, host } => {
                let line = CommandLine::new("acl explain").arg(principal).arg(operation.name());
                append_resource(line, resource).optional_flag("--host", host.as_ref())
            }
            AclCommand::Add(change) => change.append_args(CommandLine::new("acl add")),
            AclCommand::Remove(change) => change.append_args(CommandLine::new("acl remove")),
        }
    }
}

impl AclChangeArgs {
    fn append_args(&self, line: CommandLine) -> CommandLine {
        let AclChangeArgs { principal, operations, resource, prefixed, host, deny } = self;
        let line = append_resource(line.arg(principal).arg(&operations.to_string()), resource);
        let host = Some(host).filter(|host| *host != WILDCARD);
        line.flag_if("--prefixed", *prefixed).optional_flag("--host", host).flag_if("--deny", *deny)
    }
}

impl ScramUserCommand {
    pub(crate) fn to_line(&self) -> CommandLine {
        match self {
            ScramUserCommand::List => CommandLine::new("user list"),
            ScramUserCommand::Remove { name } => CommandLine::new("user remove").arg(name),
        }
    }
}

impl QuotaCommand {
    pub(crate) fn to_line(&self) -> CommandLine {
        match self {
            QuotaCommand::List => CommandLine::new("quota list"),
            QuotaCommand::Set { whose, quotas } => {
                let append_quota =
                    |line: CommandLine, quota: &KeyValueArg| line.arg(&quota.to_string());
                whose.append_args(quotas.iter().fold(CommandLine::new("quota set"), append_quota))
            }
            QuotaCommand::Remove { whose, keys } => whose.append_args(
                keys.iter().fold(CommandLine::new("quota remove"), |line, key| line.arg(key)),
            ),
        }
    }
}
