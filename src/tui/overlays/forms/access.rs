//! The forms for an ACL, a check of a right, a quota and a password.
//!
//! Invariant: a password is never part of a command line. It leaves the form as a separate value,
//! and is never drawn.

use crate::msg::{Cmd, DialogResponse};
use crate::numbers::format_bytes;
use crate::overlays::form::{Field, Form, FormContent, Validation};
use crate::typed_values::without_separators;
use kafkarium_base::acl::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};
use kafkarium_client::sasl::NewScramCredential;
use kafkarium_client::sasl::SaslMechanism;
use kafkarium_client::secret::Secret;
use kafkarium_command::access::{
    AclChangeArgs, AclOperations, AclResource, AclResourceFilter, QuotaTarget, parse_principal,
    resource_type_name,
};
use kafkarium_command::values::{ByteRate, KeyValueArg};
use kafkarium_command::{AclCommand, Command, QUOTA_KEYS, QuotaCommand};

const KINDS: &[&str] =
    &["topic", "group", "cluster", "transactional-id", "delegation-token", "user"];
const PATTERNS: &[&str] = &["exactly this name", "every name with this prefix"];
const PERMISSIONS: &[&str] = &["allow", "deny"];
const MECHANISMS: &[&str] = &["SCRAM-SHA-512", "SCRAM-SHA-256"];

const USER_HELP: &str = "The user: app, or User:app. User:* is everyone.";
const OPERATION_HELP: &str =
    "Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs, All …";
const NAME_HELP: &str = "The resource's name, or * for all. The cluster has no name.";

/// The subject of a form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AccessForm {
    Acl,
    /// Whether a user may do something.
    Explain,
    Quota,
    /// A user's password.
    Password,
}

/// A form that is filled with the values of an ACL.
pub(crate) fn access_form(subject: AccessForm, acl: Option<&Acl>) -> Form {
    Form::new(subject, build_fields(subject, acl))
}

impl FormContent for AccessForm {
    fn title(&self, _: &Form) -> String {
        let title = match self {
            AccessForm::Acl => "New ACL",
            AccessForm::Explain => "May a user do this?",
            AccessForm::Quota => "Quota",
            AccessForm::Password => "Password of a user",
        };
        title.to_owned()
    }

    fn verb(&self, _: &Form) -> &'static str {
        match self {
            AccessForm::Acl => "add",
            AccessForm::Explain => "check",
            AccessForm::Quota | AccessForm::Password => "set",
        }
    }

    fn validate(&self, form: &Form, label: &str) -> Validation {
        validate_field(form, *self, label)
    }

    fn command_lines(&self, form: &Form) -> Vec<String> {
        build_command(form, *self).iter().map(ToString::to_string).collect()
    }

    fn kafka_commands(&self, form: &Form, server: &str) -> Vec<String> {
        let Some(Command::Acl(AclCommand::Add(change))) = build_command(form, *self) else {
            return Vec::new();
        };
        vec![format!(
            "kafka-acls.sh --bootstrap-server {server} {}",
            change.format_kafka_acls_flags("add")
        )]
    }

    fn suggestions(&self, _: &Form, label: &str) -> Vec<String> {
        let operations = Operation::ALL.iter().map(ToString::to_string);
        if label == "operation" { operations.collect() } else { Vec::new() }
    }

    fn submit(&self, form: &Form) -> DialogResponse {
        if *self == AccessForm::Password {
            return DialogResponse::close_with(Cmd::SetPassword(build_password_change(form)));
        }
        DialogResponse {
            close: true,
            cmds: self.command_lines(form).into_iter().map(Cmd::Run).collect(),
        }
    }

    fn changes_cluster(&self, _: &Form) -> bool {
        *self != AccessForm::Explain
    }
}

/// The fields of a form, filled with the values of an ACL.
fn build_fields(subject: AccessForm, acl: Option<&Acl>) -> Vec<Field> {
    let of_acl = |of: fn(&Acl) -> String| acl.map(of).unwrap_or_default();
    let user = Field::text("user", of_acl(|acl| acl.principal.clone()), USER_HELP);
    let operation =
        Field::text("operation", of_acl(|acl| acl.operation.to_string()), OPERATION_HELP);
    let kind = acl
        .and_then(|acl| KINDS.iter().position(|kind| *kind == resource_type_name(acl.resource)))
        .unwrap_or(0);
    let resource = Field::choice("resource", KINDS, kind, "The type of the resource.");
    let name = Field::text("name", of_acl(|acl| acl.name.clone()), NAME_HELP);

    match subject {
        AccessForm::Explain => {
            let host =
                Field::text("from host", "", "The client's address. Empty: any that no ACL names.");
            vec![user, operation, resource, name, host]
        }
        AccessForm::Quota => vec![
            Field::text("user", "", "A user, or * for every user without a quota of its own."),
            Field::text(
                "client",
                "",
                "A client by its client.id, or *; alone or together with a user.",
            ),
            Field::text("address", "", "Only for connection_creation_rate: an address, or *."),
            Field::choice("quota", &QUOTA_KEYS, 0, "What is limited."),
            Field::text("limit", "", "Bytes a second, percent of a thread, or how many a second."),
        ],
        AccessForm::Password => vec![
            Field::text(
                "user",
                "",
                "The name that the user logs in with, without User: before it.",
            ),
            Field::secret("password", "Only a salted hash of it is sent."),
            Field::choice(
                "logs in by",
                MECHANISMS,
                0,
                "The SCRAM mechanism that the client is set to.",
            ),
        ],
        AccessForm::Acl => {
            let pattern = usize::from(acl.is_some_and(|acl| acl.pattern == PatternType::Prefixed));
            let permission = usize::from(acl.is_some_and(|acl| acl.permission == Permission::Deny));
            let host = acl.map_or_else(|| WILDCARD.to_owned(), |acl| acl.host.clone());
            vec![
                user,
                operation,
                resource,
                name,
                Field::choice(
                    "applies to",
                    PATTERNS,
                    pattern,
                    "Only this resource, or every one whose name starts with this text.",
                ),
                Field::text("from host", host, "The address of the clients, or * for any."),
                Field::choice("permission", PERMISSIONS, permission, "Deny overrides every Allow."),
            ]
        }
    }
}

/// Validates a field.
fn validate_field(form: &Form, subject: AccessForm, label: &str) -> Validation {
    let value = form.value(label);
    let to_validation = |outcome: Result<String, String>| match outcome {
        Ok(meaning) if meaning.is_empty() || meaning == value => Validation::Valid,
        Ok(meaning) => Validation::Info(meaning),
        Err(reason) => Validation::from_parse_error(&reason),
    };

    match (subject, label) {
        (AccessForm::Quota, _) => validate_quota(form, label),
        (AccessForm::Password, "user" | "password") if form.raw_value(label).is_empty() => {
            Validation::Invalid("is missing".to_owned())
        }
        (AccessForm::Password, _) => Validation::Valid,
        (_, "user") => to_validation(parse_principal(value)),
        (AccessForm::Explain, "operation") => to_validation(
            value.parse::<Operation>().map(|_| String::new()).map_err(invalid_operation_message),
        ),
        (_, "operation") => to_validation(
            value
                .parse::<AclOperations>()
                .map(|_| String::new())
                .map_err(invalid_operation_message),
        ),
        (_, "name") if form.value("resource") == "cluster" => Validation::Valid,
        (_, "name") if value.is_empty() => Validation::Invalid("a name, or * for all".to_owned()),
        _ => Validation::Valid,
    }
}

/// A short error: the help of the field lists all operations.
fn invalid_operation_message(_: String) -> String {
    "no such operation".to_owned()
}

/// Validates a field of a quota. The rate of connections is limited for an address, and everything
/// else for a user, a client or both.
fn validate_quota(form: &Form, label: &str) -> Validation {
    let is_of_address = form.value("quota") == "connection_creation_rate";
    let has = |label: &str| !form.value(label).is_empty();

    match label {
        "address" if is_of_address && !has("address") => {
            Validation::Invalid("a name, or * for all others".to_owned())
        }
        "address" if !is_of_address && has("address") => {
            Validation::Invalid("not with this quota".to_owned())
        }
        "user" | "client" if is_of_address && has(label) => {
            Validation::Invalid("not with this quota".to_owned())
        }
        "user" if !is_of_address && !has("user") && !has("client") => {
            Validation::Invalid("a user or a client".to_owned())
        }
        "limit" => match quota_limit(form).parse::<f64>() {
            Ok(limit)
                if limit.is_finite()
                    && limit > 0.0
                    && form.value("quota").ends_with("byte_rate") =>
            {
                Validation::Info(format!("{}/s", format_bytes(limit as u64)))
            }
            Ok(limit) if limit.is_finite() && limit > 0.0 => Validation::Valid,
            _ => Validation::Invalid("a number above 0".to_owned()),
        },
        _ => Validation::Valid,
    }
}

/// The resource that a form names.
fn parse_resource(form: &Form) -> Option<AclResource> {
    let AclResourceFilter { kind, .. } = form.value("resource").parse().ok()?;
    match kind? {
        ResourceType::Cluster => Some(AclResource::cluster()),
        kind => Some(AclResource { kind, name: form.value("name").to_owned() }),
    }
}

/// The command of a form; `None`: it is incomplete, or it sets a password.
fn build_command(form: &Form, subject: AccessForm) -> Option<Command> {
    let given = |label: &str| Some(form.value(label).to_owned()).filter(|text| !text.is_empty());
    let user = || parse_principal(form.value("user")).ok();

    match subject {
        AccessForm::Explain => Some(Command::Acl(AclCommand::Explain {
            principal: user()?,
            operation: form.value("operation").parse().ok()?,
            resource: parse_resource(form)?,
            host: given("from host"),
        })),
        AccessForm::Acl => Some(Command::Acl(AclCommand::Add(AclChangeArgs {
            principal: user()?,
            operations: form.value("operation").parse().ok()?,
            resource: parse_resource(form)?,
            prefixed: form.value("applies to") == PATTERNS[1],
            host: given("from host").unwrap_or_else(|| WILDCARD.to_owned()),
            deny: form.value("permission") == "deny",
        }))),
        AccessForm::Quota => {
            let every_other = |label| {
                given(label).map(|name| if name == WILDCARD { String::new() } else { name })
            };
            let entity = QuotaTarget {
                user: every_other("user"),
                client: every_other("client"),
                ip: every_other("address"),
            };
            let quota =
                KeyValueArg { key: form.value("quota").to_owned(), value: quota_limit(form) };
            Some(Command::Quota(QuotaCommand::Set { whose: entity, quotas: vec![quota] }))
        }
        AccessForm::Password => None,
    }
}

/// The limit of a quota as a plain number. A throughput may be typed with its unit: `1 MiB/s`.
fn quota_limit(form: &Form) -> String {
    let typed = without_separators(form.value("limit"));
    match typed.parse::<ByteRate>() {
        Ok(ByteRate(size)) if form.value("quota").ends_with("byte_rate") => size.0.to_string(),
        _ => typed,
    }
}

/// The password that a form sets.
fn build_password_change(form: &Form) -> NewScramCredential {
    let is_shorter = form.value("logs in by") == MECHANISMS[1];
    NewScramCredential {
        user: form.value("user").to_owned(),
        mechanism: if is_shorter { SaslMechanism::ScramSha256 } else { SaslMechanism::ScramSha512 },
        password: Secret::from(form.raw_value("password")),
    }
}
