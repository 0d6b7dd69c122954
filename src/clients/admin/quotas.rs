//! `quota list`, `quota set` and `quota remove`: quotas of users, clients and addresses.
//!
//! Not here: how brokers apply them (`engine/quota`).

use super::{
    AdminError, Transport, check_change_error, check_error, send_change, send_request, str_bytes,
    with_retries,
};
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use kafka_protocol::messages::{AlterClientQuotasRequest, DescribeClientQuotasRequest};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::format::format_table;
use kafkarium_client::DestinationBroker;
use kafkarium_command::access::{QuotaJson, QuotaTarget};
use kafkarium_command::values::KeyValueArg;
use kafkarium_command::{QuotaCommand, Reply};
use serde_json::json;

fn to_quota_target(quota: &QuotaJson) -> QuotaTarget {
    QuotaTarget { user: quota.user.clone(), client: quota.client_id.clone(), ip: quota.ip.clone() }
}

pub(crate) fn run(command: &QuotaCommand, transport: &mut dyn Transport) -> Reply {
    let outcome = with_retries(transport, |transport| match command {
        QuotaCommand::List => describe_quotas(transport).map(|quotas| QuotaList(quotas).into()),
        QuotaCommand::Set { whose: target, quotas } => {
            let quota = |setting: &KeyValueArg| (setting.key.clone(), setting.value.parse().ok());
            alter_quotas(target, quotas.iter().map(quota).collect(), transport).map(Reply::from)
        }
        QuotaCommand::Remove { whose: target, keys } => {
            alter_quotas(target, keys.iter().map(|key| (key.clone(), None)).collect(), transport)
                .map(Reply::from)
        }
    });
    outcome.unwrap_or_else(|error| error.into_reply(transport))
}

fn describe_quotas(transport: &mut dyn Transport) -> Result<Vec<QuotaJson>, AdminError> {
    let request = DescribeClientQuotasRequest::default();
    let response = send_request!(transport, DestinationBroker::Any, DescribeClientQuotas, request)?;
    check_error("quotas", response.error_code, response.error_message.as_ref())?;

    let mut found = Vec::new();
    for entry in response.entries.iter().flatten() {
        let name = |kind: &str| {
            let part = entry.entity.iter().find(|part| part.entity_type.as_str() == kind)?;
            Some(part.entity_name.as_ref().map(ToString::to_string).unwrap_or_default())
        };
        let target = QuotaTarget { user: name("user"), client: name("client-id"), ip: name("ip") };
        let quota = |key: &StrBytes, value: f64| {
            let QuotaTarget { user, client, ip } = target.clone();
            QuotaJson { user, client_id: client, ip, key: key.to_string(), value }
        };
        found.extend(entry.values.iter().map(|value| quota(&value.key, value.value)));
    }
    found.sort_by_key(|quota| (to_quota_target(quota), quota.key.clone()));
    Ok(found)
}

/// The result of `quota list`.
struct QuotaList(Vec<QuotaJson>);

impl From<QuotaList> for Reply {
    fn from(QuotaList(known): QuotaList) -> Reply {
        let row = |one: &QuotaJson| {
            vec![to_quota_target(one).to_string(), one.key.clone(), one.value.to_string()]
        };
        let text = match known.as_slice() {
            [] => "no quotas".to_owned(),
            known => format_table(
                &["WHOSE", "QUOTA", "VALUE"],
                &known.iter().map(row).collect::<Vec<_>>(),
            ),
        };
        Reply::success_with_data(text, json!(known))
    }
}

/// Sets quotas, and removes those without a value.
fn alter_quotas(
    target: &QuotaTarget,
    values: Vec<(String, Option<f64>)>,
    transport: &mut dyn Transport,
) -> Result<AlteredQuotas, AdminError> {
    let entry = EntryData::default().with_entity(
        target
            .entity_parts()
            .map(|(kind, name)| {
                let name = Some(name).filter(|name| !name.is_empty()).map(|name| str_bytes(name));
                EntityData::default().with_entity_type(str_bytes(kind)).with_entity_name(name)
            })
            .collect(),
    );
    let entry = entry.with_ops(
        values
            .iter()
            .map(|(key, value)| {
                OpData::default()
                    .with_key(str_bytes(key))
                    .with_value(value.unwrap_or_default())
                    .with_remove(value.is_none())
            })
            .collect(),
    );
    let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
    let response = send_change!(transport, DestinationBroker::Any, AlterClientQuotas, request)?;
    for entry in &response.entries {
        check_change_error(&target.to_string(), entry.error_code, entry.error_message.as_ref())?;
    }

    Ok(AlteredQuotas { target: target.clone(), values })
}

/// The result of `quota set` and `quota remove`.
struct AlteredQuotas {
    target: QuotaTarget,
    /// A removed quota has no value.
    values: Vec<(String, Option<f64>)>,
}

impl From<AlteredQuotas> for Reply {
    fn from(AlteredQuotas { target, values }: AlteredQuotas) -> Reply {
        let render = |(key, value): &(String, Option<f64>)| match value {
            Some(value) => format!("{key} = {value}"),
            None => format!("no {key}"),
        };
        let text =
            format!("{target}: {}.", values.iter().map(render).collect::<Vec<_>>().join(", "));
        let data = json!({ "text": text });
        Reply::success_with_data(text, data)
    }
}
