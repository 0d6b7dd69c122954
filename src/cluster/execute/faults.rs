//! Commands that inject and remove faults of links and disks.

use super::{
    ClusterCommandHost, CommandResult, DiskFault, brokers_json, for_each_broker, format_done_on, lifecycle,
    resolve_partition,
};
use kafkarium_command::link_faults::CLIENTS;
use kafkarium_command::{BrokerSelector, CertCommand, Command, DiskFaultCommand, LinkFaultCommand, Reply};
use kafkarium_protocol::ids::PartitionId;
use serde_json::json;

/// Executes `link …`.
pub(super) fn execute_link_fault(host: &mut impl ClusterCommandHost, command: &LinkFaultCommand) -> CommandResult {
    let mut ends =
        command.link_selector().from.iter().chain(&command.link_selector().to).filter(|end| **end != CLIENTS);
    if let Some(unknown) = ends.find(|id| host.process_state(**id).is_none()) {
        return Err(Reply::failed(format!("there is no broker {unknown}")));
    }
    host.apply_link_command(command);
    Ok(Reply::success(format!("`{}` is done.", Command::Link(command.clone()))))
}

/// Executes `disk …`.
pub(super) fn execute_disk_fault(host: &mut impl ClusterCommandHost, command: &DiskFaultCommand) -> CommandResult {
    let (selector, fault) = match command {
        DiskFaultCommand::Slow { who: selector, by } => (selector, DiskFault::Slow(*by)),
        DiskFaultCommand::Full { who: selector } => (selector, DiskFault::Full),
        DiskFaultCommand::Fail { who: selector } => (selector, DiskFault::Failing),
        DiskFaultCommand::Heal { who: selector } => (selector, DiskFault::None),
        DiskFaultCommand::Corrupt { who: selector, partition, offset } => {
            let partition = partition.as_ref().map(|named| resolve_partition(host, named)).transpose()?;
            return execute_corrupt(host, selector, partition, *offset);
        }
    };
    if fault != DiskFault::None {
        // It would have no effect, and the console would show a fault.
        host.check_has_disks()?;
    }
    for_each_broker(host, selector, |host, id| {
        host.set_disk_fault(id, fault);
        Ok(())
    })
}

fn execute_corrupt(
    host: &mut impl ClusterCommandHost,
    selector: &BrokerSelector,
    partition: Option<PartitionId>,
    offset: Option<i64>,
) -> CommandResult {
    let ids = host.resolve_brokers(selector)?;
    let damaged: Vec<String> =
        ids.iter().map(|id| host.corrupt_data(*id, partition, offset)).collect::<Result<_, _>>()?;
    let mut data = brokers_json(&ids);
    data["damaged"] = json!(damaged);
    let text = if damaged.iter().all(String::is_empty) { format_done_on(&ids) } else { damaged.join("\n") };
    Ok(Reply::success_with_data(text, data))
}

/// Executes `cert …`.
pub(super) fn execute_cert_command(host: &mut impl ClusterCommandHost, command: &CertCommand) -> CommandResult {
    let (selector, is_expired) = match command {
        CertCommand::Expire { who: selector } => (selector, true),
        CertCommand::Renew { who: selector } => (selector, false),
        CertCommand::Rotate => {
            host.reissue_certificates(None, false)?;
            return Ok(Reply::success("Every broker has a new certificate."));
        }
    };
    let ids = host.resolve_brokers(selector)?;
    host.reissue_certificates(Some(&ids), is_expired)?;
    Ok(Reply::success_with_data(format_done_on(&ids), brokers_json(&ids)))
}

/// Executes `heal`, and starts brokers that are down.
pub(super) fn execute_heal(host: &mut impl ClusterCommandHost) -> CommandResult {
    host.heal();
    host.clear_undo_stack();
    if let Ok(down) = host.resolve_brokers(&BrokerSelector::Killed) {
        lifecycle::start_brokers(host, &down)?;
    }
    host.restore_user_logins()?;
    Ok(Reply::success("Every fault has ended."))
}
