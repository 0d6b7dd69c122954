//! Commands that inject and remove faults of links and disks.

use super::{CommandResult, DiskFault, Host, brokers_json, for_each_broker, format_ids, lifecycle, partition_id};
use kafkarium_command::link_faults::CLIENTS;
use kafkarium_command::{BrokerSelector, CertCommand, Command, DiskCommand, LinkCommand, Reply};
use kafkarium_protocol::ids::PartitionId;
use serde_json::json;

/// Carries out `link …`.
pub(super) fn execute_link(host: &mut impl Host, command: &LinkCommand) -> CommandResult {
    let mut ends = command.link().from.iter().chain(&command.link().to).filter(|end| **end != CLIENTS);
    if let Some(unknown) = ends.find(|id| host.process_state(**id).is_none()) {
        return Err(Reply::failed(format!("there is no broker {unknown}")));
    }
    host.change_links(command);
    Ok(Reply::done(format!("`{}` is done.", Command::Link(command.clone()))))
}

/// Carries out `disk …`.
pub(super) fn execute_disk(host: &mut impl Host, command: &DiskCommand) -> CommandResult {
    let (who, fault) = match command {
        DiskCommand::Slow { who, by } => (who, DiskFault::Slow(*by)),
        DiskCommand::Full { who } => (who, DiskFault::Full),
        DiskCommand::Fail { who } => (who, DiskFault::Failing),
        DiskCommand::Heal { who } => (who, DiskFault::None),
        DiskCommand::Corrupt { who, partition, offset } => {
            let partition = partition.as_ref().map(|named| partition_id(host, named)).transpose()?;
            return corrupt(host, who, partition, *offset);
        }
    };
    if fault != DiskFault::None {
        // It would have no effect, and the console would show a fault.
        host.check_has_disks()?;
    }
    for_each_broker(host, who, |host, id| {
        host.change_disk(id, fault);
        Ok(())
    })
}

fn corrupt(
    host: &mut impl Host,
    selector: &BrokerSelector,
    partition: Option<PartitionId>,
    offset: Option<i64>,
) -> CommandResult {
    let ids = host.resolve_brokers(selector)?;
    let damaged: Vec<String> = ids.iter().map(|id| host.corrupt(*id, partition, offset)).collect::<Result<_, _>>()?;
    let mut data = brokers_json(&ids);
    data["damaged"] = json!(damaged);
    let text = if damaged.iter().all(String::is_empty) {
        format!("Done on {}.", format_ids(&ids))
    } else {
        damaged.join("\n")
    };
    Ok(Reply::with_data(text, data))
}

/// Carries out `cert …`.
pub(super) fn execute_cert(host: &mut impl Host, command: &CertCommand) -> CommandResult {
    let (who, is_expired) = match command {
        CertCommand::Expire { who } => (who, true),
        CertCommand::Renew { who } => (who, false),
        CertCommand::Rotate => {
            host.change_certificates(None, false)?;
            return Ok(Reply::done("Every broker has a new certificate."));
        }
    };
    let ids = host.resolve_brokers(who)?;
    host.change_certificates(Some(&ids), is_expired)?;
    Ok(Reply::with_data(format!("Done on {}.", format_ids(&ids)), brokers_json(&ids)))
}

/// Executes `heal`, and starts brokers that are down.
pub(super) fn heal(host: &mut impl Host) -> CommandResult {
    host.heal();
    host.clear_undo();
    if let Ok(down) = host.resolve_brokers(&BrokerSelector::Killed) {
        lifecycle::start_brokers(host, &down)?;
    }
    host.restore_users()?;
    Ok(Reply::done("Every fault has ended."))
}
