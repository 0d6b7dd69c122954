//! `quota list`, `quota set` and `quota remove`: quotas of users, clients and addresses.
//!
//! Not here: how brokers apply them (`engine/quota`).

use super::{Ask, Trouble, again, answer_to, check, table, text};
use crate::client::Target;
use crate::common::language::access::{QuotaData, Whose};
use crate::common::language::values::Setting;
use crate::common::language::{QuotaCommand, Reply};
use crate::sorted::Sorting;
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use kafka_protocol::messages::{AlterClientQuotasRequest, DescribeClientQuotasRequest};
use kafka_protocol::protocol::StrBytes;
use serde_json::json;

fn whose(quota: &QuotaData) -> Whose {
    Whose { user: quota.user.clone(), client: quota.client_id.clone(), ip: quota.ip.clone() }
}

pub fn run(command: &QuotaCommand, ask: &mut dyn Ask) -> Reply {
    let outcome = again(ask, |ask| match command {
        QuotaCommand::List => list(ask),
        QuotaCommand::Set { whose, quotas } => {
            let quota = |setting: &Setting| (setting.key.clone(), setting.value.parse().ok());
            change(whose, &quotas.iter().map(quota).collect::<Vec<_>>(), ask)
        }
        QuotaCommand::Remove { whose, keys } => {
            change(whose, &keys.iter().map(|key| (key.clone(), None)).collect::<Vec<_>>(), ask)
        }
    });
    outcome.unwrap_or_else(|trouble| Reply::failed(trouble.told(ask)))
}

fn quotas(ask: &mut dyn Ask) -> Result<Vec<QuotaData>, Trouble> {
    let request = DescribeClientQuotasRequest::default();
    let response = answer_to!(ask, Target::Any, DescribeClientQuotas, request)?;
    check("quotas", response.error_code, response.error_message.as_ref())?;
    let mut found = Vec::new();
    for entry in response.entries.iter().flatten() {
        let name = |kind: &str| {
            let part = entry.entity.iter().find(|part| part.entity_type.as_str() == kind)?;
            Some(part.entity_name.as_ref().map(ToString::to_string).unwrap_or_default())
        };
        let whose = Whose { user: name("user"), client: name("client-id"), ip: name("ip") };
        let quota = |key: &StrBytes, value: f64| {
            let Whose { user, client, ip } = whose.clone();
            QuotaData { user, client_id: client, ip, key: key.to_string(), value }
        };
        found.extend(entry.values.iter().map(|value| quota(&value.key, value.value)));
    }
    found.order_by_key(|quota| (whose(quota), quota.key.clone()));
    Ok(found)
}

fn list(ask: &mut dyn Ask) -> Result<Reply, Trouble> {
    let known = quotas(ask)?;
    let row = |one: &QuotaData| vec![whose(one).to_string(), one.key.clone(), one.value.to_string()];
    let text = match known.as_slice() {
        [] => "no quotas".to_owned(),
        known => table(&["WHOSE", "QUOTA", "VALUE"], &known.iter().map(row).collect::<Vec<_>>()),
    };
    Ok(Reply::told(text, json!(known)))
}

/// Sets quotas, and removes those without a value.
fn change(whose: &Whose, quotas: &[(String, Option<f64>)], ask: &mut dyn Ask) -> Result<Reply, Trouble> {
    let part = |(kind, name): (&str, &String)| {
        let name = Some(name).filter(|name| !name.is_empty()).map(|name| text(name));
        EntityData::default().with_entity_type(text(kind)).with_entity_name(name)
    };
    let op = |(key, value): &(String, Option<f64>)| {
        OpData::default().with_key(text(key)).with_value(value.unwrap_or_default()).with_remove(value.is_none())
    };
    let entry = EntryData::default().with_entity(whose.parts().map(part).collect());
    let entry = entry.with_ops(quotas.iter().map(op).collect());
    let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
    let response = answer_to!(ask, Target::Any, AlterClientQuotas, request)?;
    for entry in &response.entries {
        check(&whose.to_string(), entry.error_code, entry.error_message.as_ref())?;
    }
    let told = |(key, value): &(String, Option<f64>)| match value {
        Some(value) => format!("{key} = {value}"),
        None => format!("no {key}"),
    };
    let text = format!("{whose}: {}.", quotas.iter().map(told).collect::<Vec<_>>().join(", "));
    let data = json!({ "text": text });
    Ok(Reply::told(text, data))
}
