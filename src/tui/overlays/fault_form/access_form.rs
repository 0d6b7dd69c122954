//! The forms for an ACL, a check of a right, a quota and a password. `fault_form` handles and draws them.
//!
//! Invariant: a password is never part of a command line. It leaves the form as a separate value, and is never drawn.
//!
//! Not here: keys and drawing.

use super::{CommandForm, CommandFormKind};
use crate::numbers::format_bytes;
use crate::overlays::fields::{FormField, FormFieldValidation};
use kafkarium_base::acl::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};
use kafkarium_client::sasl::NewScramCredential;
use kafkarium_client::sasl::SaslMechanism;
use kafkarium_client::secret::Secret;
use kafkarium_command::access::{
    AclChangeArgs, AclOperations, AclResource, AclResourceFilter, QuotaTarget, parse_principal, resource_type_name,
};
use kafkarium_command::values::KeyValueArg;
use kafkarium_command::{AclCommand, Command, QuotaCommand};

const KINDS: &[&str] = &["topic", "group", "cluster", "transactional-id", "delegation-token", "user"];
const PATTERNS: &[&str] = &["exactly this name", "every name with this prefix"];
const PERMISSIONS: &[&str] = &["allow", "deny"];
const QUOTAS: &[&str] = &[
    "producer_byte_rate",
    "consumer_byte_rate",
    "request_percentage",
    "controller_mutation_rate",
    "connection_creation_rate",
];
const MECHANISMS: &[&str] = &["SCRAM-SHA-512", "SCRAM-SHA-256"];

const USER_HELP: &str = "The user: app, or User:app. User:* is everyone.";
const OPERATION_HELP: &str = "Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs, All …";
const NAME_HELP: &str = "The resource's name, or * for all. The cluster has no name.";

/// The fields of a form, filled with the values of an ACL.
pub(super) fn build_fields(subject: CommandFormKind, acl: Option<&Acl>) -> Vec<FormField> {
    let of_acl = |of: fn(&Acl) -> String| acl.map(of).unwrap_or_default();
    let user = FormField::new_text("user", of_acl(|acl| acl.principal.clone()), USER_HELP);
    let operation = FormField::new_text("operation", of_acl(|acl| acl.operation.to_string()), OPERATION_HELP);
    let kind = acl.and_then(|acl| KINDS.iter().position(|kind| *kind == resource_type_name(acl.resource))).unwrap_or(0);
    let resource = FormField::new_choice("resource", KINDS, kind, "The type of the resource. ← → change a choice.");
    let name = FormField::new_text("name", of_acl(|acl| acl.name.clone()), NAME_HELP);
    match subject {
        CommandFormKind::Explain => {
            let host =
                FormField::new_text("from host", String::new(), "The client's address. Empty: any that no ACL names.");
            vec![user, operation, resource, name, host]
        }
        CommandFormKind::Quota => vec![
            FormField::new_text("user", String::new(), "A user, or * for every user without a quota of its own."),
            FormField::new_text(
                "client",
                String::new(),
                "A client by its client.id, or *; alone or together with a user.",
            ),
            FormField::new_text("address", String::new(), "Only for connection_creation_rate: an address, or *."),
            FormField::new_choice("quota", QUOTAS, 0, "What is limited. ← → change a choice."),
            FormField::new_text("limit", String::new(), "Bytes a second, percent of a thread, or how many a second."),
        ],
        CommandFormKind::Password => vec![
            FormField::new_text("user", String::new(), "The name that the user logs in with, without User: before it."),
            FormField::new_secret("password", "Only a salted hash of it is sent."),
            FormField::new_choice("logs in by", MECHANISMS, 0, "The SCRAM mechanism that the client is set to."),
        ],
        _ => {
            let pattern = usize::from(acl.is_some_and(|acl| acl.pattern == PatternType::Prefixed));
            let permission = usize::from(acl.is_some_and(|acl| acl.permission == Permission::Deny));
            let host = acl.map_or_else(|| WILDCARD.to_owned(), |acl| acl.host.clone());
            vec![
                user,
                operation,
                resource,
                name,
                FormField::new_choice(
                    "applies to",
                    PATTERNS,
                    pattern,
                    "Only this resource, or every one whose name starts with this text.",
                ),
                FormField::new_text("from host", host, "The address of the clients, or * for any."),
                FormField::new_choice("permission", PERMISSIONS, permission, "Deny overrides every Allow."),
            ]
        }
    }
}

/// Validates a field.
pub(super) fn validate_field(form: &CommandForm, subject: CommandFormKind, label: &str) -> FormFieldValidation {
    let value = form.trimmed_value(label);
    let to_validation = |outcome: Result<String, String>| match outcome {
        Ok(meaning) if meaning.is_empty() || meaning == value => FormFieldValidation::Valid,
        Ok(meaning) => FormFieldValidation::Info(meaning),
        Err(reason) => FormFieldValidation::Invalid(reason.split(": ").last().unwrap_or_default().to_owned()),
    };
    match (subject, label) {
        (CommandFormKind::Quota, _) => validate_quota(form, label),
        (CommandFormKind::Password, "user" | "password") if form.raw_value(label).is_empty() => {
            FormFieldValidation::Invalid("is missing".to_owned())
        }
        (CommandFormKind::Password, _) => FormFieldValidation::Valid,
        (_, "user") => to_validation(parse_principal(value)),
        (CommandFormKind::Explain, "operation") => {
            to_validation(value.parse::<Operation>().map(|_| String::new()).map_err(invalid_operation_message))
        }
        (_, "operation") => {
            to_validation(value.parse::<AclOperations>().map(|_| String::new()).map_err(invalid_operation_message))
        }
        (_, "name") if form.trimmed_value("resource") == "cluster" => FormFieldValidation::Valid,
        (_, "name") if value.is_empty() => FormFieldValidation::Invalid("a name, or * for all".to_owned()),
        _ => FormFieldValidation::Valid,
    }
}

/// A short error: the help of the field lists all operations.
fn invalid_operation_message(_: String) -> String {
    "no such operation".to_owned()
}

fn validate_quota(form: &CommandForm, label: &str) -> FormFieldValidation {
    let is_of_address = form.trimmed_value("quota") == "connection_creation_rate";
    let has = |label: &str| !form.trimmed_value(label).is_empty();
    match label {
        "address" if is_of_address && !has("address") => {
            FormFieldValidation::Invalid("a name, or * for all others".to_owned())
        }
        "address" if !is_of_address && has("address") => FormFieldValidation::Invalid("not with this quota".to_owned()),
        "user" | "client" if is_of_address && has(label) => {
            FormFieldValidation::Invalid("not with this quota".to_owned())
        }
        "user" if !is_of_address && !has("user") && !has("client") => {
            FormFieldValidation::Invalid("a user or a client".to_owned())
        }
        "limit" => match form.trimmed_value("limit").parse::<f64>() {
            Ok(limit) if limit.is_finite() && limit > 0.0 && form.trimmed_value("quota").ends_with("byte_rate") => {
                FormFieldValidation::Info(format!("{}/s", format_bytes(limit as u64)))
            }
            Ok(limit) if limit.is_finite() && limit > 0.0 => FormFieldValidation::Valid,
            _ => FormFieldValidation::Invalid("a number above 0".to_owned()),
        },
        _ => FormFieldValidation::Valid,
    }
}

/// The resource that a form names.
fn parse_resource(form: &CommandForm) -> Option<AclResource> {
    let AclResourceFilter { kind, .. } = form.trimmed_value("resource").parse().ok()?;
    match kind? {
        ResourceType::Cluster => Some(AclResource::cluster()),
        kind => Some(AclResource { kind, name: form.trimmed_value("name").to_owned() }),
    }
}

/// The command of a form; `None`: it is incomplete, or it sets a password.
pub(super) fn build_command(form: &CommandForm, subject: CommandFormKind) -> Option<Command> {
    let given = |label: &str| Some(form.trimmed_value(label).to_owned()).filter(|text| !text.is_empty());
    let user = || parse_principal(form.trimmed_value("user")).ok();
    match subject {
        CommandFormKind::Explain => Some(Command::Acl(AclCommand::Explain {
            principal: user()?,
            operation: form.trimmed_value("operation").parse().ok()?,
            resource: parse_resource(form)?,
            host: given("from host"),
        })),
        CommandFormKind::Acl => Some(Command::Acl(AclCommand::Add(AclChangeArgs {
            principal: user()?,
            operations: form.trimmed_value("operation").parse().ok()?,
            resource: parse_resource(form)?,
            prefixed: form.trimmed_value("applies to") == PATTERNS[1],
            host: given("from host").unwrap_or_else(|| WILDCARD.to_owned()),
            deny: form.trimmed_value("permission") == "deny",
        }))),
        CommandFormKind::Quota => {
            let every_other = |label| given(label).map(|name| if name == WILDCARD { String::new() } else { name });
            let entity =
                QuotaTarget { user: every_other("user"), client: every_other("client"), ip: every_other("address") };
            let quota = KeyValueArg { key: form.trimmed_value("quota").to_owned(), value: given("limit")? };
            Some(Command::Quota(QuotaCommand::Set { whose: entity, quotas: vec![quota] }))
        }
        _ => None,
    }
}

/// The password that a form sets.
pub(super) fn build_password_change(form: &CommandForm) -> NewScramCredential {
    let is_shorter = form.trimmed_value("logs in by") == MECHANISMS[1];
    NewScramCredential {
        user: form.trimmed_value("user").to_owned(),
        mechanism: if is_shorter { SaslMechanism::ScramSha256 } else { SaslMechanism::ScramSha512 },
        password: Secret::from(form.raw_value("password")),
    }
}
