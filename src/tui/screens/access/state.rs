//! The state of the Access screen: the responses of the cluster, and the selection.

use crate::list::ListState;
use crate::numbers::{format_bytes, format_count};
use kafkarium_base::acl::ResourceType;
use kafkarium_command::access::{
    AclChangeArgs, AclJson, QuotaJson, QuotaTarget, ScramCredentialJson, resource_type_name,
};
use kafkarium_command::{
    AclCommand, Command, QuotaCommand, Reply, ScramUserCommand, UserLoginFaultCommand,
};
use serde::de::DeserializeOwned;

/// The list that gets the keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, strum::VariantArray)]
pub enum AccessPane {
    #[default]
    Acls,
    /// Users that log in with a password.
    Users,
    Quotas,
}

impl AccessPane {
    /// All of them, in the order of `Tab` and of the requests.
    pub const ALL: &[AccessPane] = <AccessPane as strum::VariantArray>::VARIANTS;

    /// The line of the command language that lists it.
    pub(crate) fn list_command(self) -> Command {
        match self {
            AccessPane::Acls => Command::Acl(AclCommand::List {
                resource: Default::default(),
                principal: None,
                operation: None,
            }),
            AccessPane::Users => {
                Command::User(UserLoginFaultCommand::Scram(ScramUserCommand::List))
            }
            AccessPane::Quotas => Command::Quota(QuotaCommand::List),
        }
    }
}

/// One row of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccessTableRow {
    /// The text of each column. Together they identify the row.
    pub cells: Vec<String>,
    /// The value of its numeric column in thousandths, by which that is sorted.
    pub thousandths: Option<i128>,
    /// The command that deletes it.
    pub remove_command: String,
    /// It denies something.
    pub denies: bool,
    /// The ACL, where it is one.
    pub acl: Option<AclJson>,
}

/// The data of one list.
#[derive(Debug, Clone, Default)]
pub struct AccessScreenTableState {
    /// The rows, or why there are none; `None`: the cluster has not responded yet.
    pub response: Option<Result<Vec<AccessTableRow>, String>>,
    /// The selection.
    pub list: ListState<Vec<String>>,
}

/// The state of the Access screen: the lists of ACLs, users and quotas, and the pending request.
#[derive(Debug, Clone, Default)]
pub struct AccessScreen {
    /// The list that gets the keys.
    pub pane: AccessPane,
    /// The lists, in the order of [`AccessPane::ALL`].
    pub tables: [AccessScreenTableState; 3],
    /// The request without a response, and its start, in real time.
    pub(super) pending: Option<(AccessPane, u64)>,
    /// When the lists are requested next, in real time; 0: at once.
    pub(super) due_ms: u64,
}

impl AccessScreen {
    /// The list of a pane.
    pub fn table(&self, pane: AccessPane) -> &AccessScreenTableState {
        &self.tables[pane as usize]
    }

    /// Takes a response.
    pub(super) fn on_response(&mut self, pane: AccessPane, reply: Reply) {
        let response = match reply {
            Reply::Done { data, .. } => match pane {
                AccessPane::Acls => parse_rows(data.into_value(), build_acl_row),
                AccessPane::Users => parse_rows(data.into_value(), build_user_row),
                AccessPane::Quotas => parse_rows(data.into_value(), build_quota_row),
            },
            Reply::Failed { reason, .. } => Err(reason),
        };
        self.tables[pane as usize].response = Some(response);
    }
}

fn parse_rows<T: DeserializeOwned>(
    data: serde_json::Value,
    row: fn(T) -> AccessTableRow,
) -> Result<Vec<AccessTableRow>, String> {
    let all: Vec<T> = serde_json::from_value(data).map_err(|error| error.to_string())?;
    Ok(all.into_iter().map(row).collect())
}

fn build_acl_row(acl: AclJson) -> AccessTableRow {
    let remove_command = acl
        .to_acl()
        .map(|acl| Command::Acl(AclCommand::Remove(AclChangeArgs::from_acl(&acl))).to_string());
    let rest = if acl.pattern_type == "Prefixed" { "…" } else { "" };
    let on = match acl.resource_type.parse() {
        Ok(ResourceType::Cluster) => "the cluster".to_owned(),
        Ok(kind) => format!("{} {}{rest}", resource_type_name(kind), acl.resource_name),
        Err(_) => format!("{} {}{rest}", acl.resource_type, acl.resource_name),
    };
    let host = if acl.host == "*" { "any host".to_owned() } else { acl.host.clone() };
    AccessTableRow {
        cells: vec![acl.principal.clone(), acl.permission.clone(), acl.operation.clone(), on, host],
        remove_command: remove_command.unwrap_or_default(),
        denies: acl.permission == "Deny",
        acl: Some(acl),
        thousandths: None,
    }
}

fn build_user_row(credential: ScramCredentialJson) -> AccessTableRow {
    let remove_command = Command::User(UserLoginFaultCommand::Scram(ScramUserCommand::Remove {
        name: credential.user.clone(),
    }))
    .to_string();
    let times = u64::try_from(credential.iterations).unwrap_or(0);
    AccessTableRow {
        cells: vec![credential.user, credential.mechanism, format_count(times)],
        remove_command,
        denies: false,
        acl: None,
        thousandths: Some(i128::from(times) * 1_000),
    }
}

fn build_quota_row(quota: QuotaJson) -> AccessTableRow {
    let entity = QuotaTarget { user: quota.user, client: quota.client_id, ip: quota.ip };
    let value = match quota.key.strip_suffix("_byte_rate") {
        // A quota in bytes is a whole number, although its type is a float.
        Some(_) => format!("{}/s", format_bytes(quota.value as u64)),
        None if quota.key == "request_percentage" => format!("{} %", quota.value),
        None => format!("{}/s", quota.value),
    };
    let cells = vec![entity.to_string(), quota.key.clone(), value];
    let remove_command =
        Command::Quota(QuotaCommand::Remove { whose: entity, keys: vec![quota.key] }).to_string();
    let thousandths = Some((quota.value * 1e3) as i128);
    AccessTableRow { cells, thousandths, remove_command, denies: false, acl: None }
}
