//! Commands that inject and remove faults. Each edits the host's
//! [`FaultSet`](kafkarium_faults::FaultSet), lets the host apply the result, and reports an event.

use super::start::start_ended_brokers;
use super::{
    ClusterCommandHost, CommandError, CommandResult, HostClients, HostFaults, brokers_json,
    check_brokers_exist, format_done_on, resolve_partition,
};
use kafkarium_base::format::format_duration;
use kafkarium_command::LinkFaultCommand;
use kafkarium_command::client_faults::ClientFaultCommand;
use kafkarium_command::timeouts::{format_with_kafka_default, kafka_default_config};
use kafkarium_command::{
    BrokerSelector, CertCommand, Command, ConsumeCommand, PartitionArg, Reply,
};
use kafkarium_faults::CLIENTS;
use kafkarium_faults::{Fault, FaultCategory, FaultChange, FaultEdit, FaultId, FaultTarget};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_workload::commands::{
    ConsumerControlAction, consumer_fault_json, consumer_fault_reply, format_unknown_consumer,
};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The most active `drop next` and `fail` commands. Each message is compared with all of them.
const MESSAGE_RULES_MAX: usize = 1_000;

/// The event of a command that has changed faults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FaultEvent {
    /// The event lasts until all faults of `ids` have ended. `text` is the command.
    Began {
        category: FaultCategory,
        text: String,
        brokers: Vec<BrokerId>,
        ids: Vec<FaultId>,
    },
    Ended {
        text: String,
        broker: Option<BrokerId>,
    },
}

/// Executes a command that consists of these edits.
pub(super) fn execute_edits(
    host: &mut (impl HostClients + HostFaults),
    command: &Command,
    edits: &[FaultEdit],
) -> Result<FaultChange, CommandError> {
    if let Command::ClientFault(ClientFaultCommand::Fail(args)) = command {
        args.validate()?;
        check_brokers_exist(host, args.broker_id())?;
    }
    if let Command::Consume(consume) = command
        && let Some(name) = consume.consumer_name()
        && host.workload_clients().consumer_group(name).is_none()
    {
        return Err(format_unknown_consumer(name).into());
    }

    // Unlike `undo` and `heal`, this also ends a limit that is no fault.
    if let Command::Consume(ConsumeCommand::Resume { name }) = command {
        host.workload_clients().control_consumer(name, ConsumerControlAction::RemoveRateLimit);
    }

    let now = host.cluster_time();
    for edit in edits {
        check_brokers_exist(host, edit.target().brokers())?;
        let adds_rule =
            matches!(edit, FaultEdit::Set(Fault::DropMessages { .. } | Fault::FailRequests(_)));
        if adds_rule
            && host.with_faults(|faults| faults.message_rule_count(now)) >= MESSAGE_RULES_MAX
        {
            return Err(CommandError::TooManyRules(MESSAGE_RULES_MAX));
        }
    }

    let change = apply_edits(host, edits)?;
    for event in fault_events(command, edits, &change) {
        host.report_fault_event(event);
    }
    Ok(change)
}

/// Applies edits without an event.
fn apply_edits(
    host: &mut (impl HostClients + HostFaults),
    edits: &[FaultEdit],
) -> Result<FaultChange, CommandError> {
    let now = host.cluster_time();
    let change = host.with_faults(|faults| faults.apply(edits, now));
    // Also targets without a change: `cert renew` replaces a valid certificate too.
    apply_change(host, &change, &edits.iter().map(FaultEdit::target).collect())?;
    Ok(change)
}

/// Lets the host apply a change of its faults. If the host refuses, this reverts the change.
pub(super) fn apply_change(
    host: &mut (impl HostClients + HostFaults),
    change: &FaultChange,
    targets: &BTreeSet<FaultTarget>,
) -> Result<(), CommandError> {
    for target in targets {
        let FaultTarget::Consumer(name) = target else { continue };
        let Some(group) = host.workload_clients().consumer_group(name) else { continue };
        host.with_faults(|faults| faults.set_consumer_group(name, &group));
    }

    for target in targets {
        if let Err(error) = host.apply_faults(target) {
            let now = host.cluster_time();
            host.with_faults(|faults| faults.revert(change, now));
            return Err(error);
        }
    }
    Ok(())
}

/// The events of a command: one for a command about links and for `undo`, and otherwise one for
/// each edit.
fn fault_events(command: &Command, edits: &[FaultEdit], change: &FaultChange) -> Vec<FaultEvent> {
    if !matches!(command, Command::Link(_) | Command::Undo { .. }) {
        return edits.iter().map(|edit| event_of_edit(edit, change)).collect();
    }

    let text = command.to_string();
    let event = match (command, edits.first().and_then(category_of_new_fault)) {
        (Command::Link(link), Some(category)) => {
            let brokers = [&link.link_selector().from[..], &link.link_selector().to[..]].concat();
            let ids = change.began.iter().map(|entry| entry.id).collect();
            FaultEvent::Began { category, text, brokers, ids }
        }
        _ => FaultEvent::Ended { text, broker: None },
    };
    vec![event]
}

/// The event of one of the edits that have made `change`.
fn event_of_edit(edit: &FaultEdit, change: &FaultChange) -> FaultEvent {
    let broker = edit.target().brokers().first().copied();
    let FaultEdit::Set(fault) = edit else {
        return FaultEvent::Ended { text: edit.target().heal_command().to_string(), broker };
    };

    let text = fault.command().to_string();
    let Some(category) = category_of_new_fault(edit) else {
        return FaultEvent::Ended { text, broker };
    };
    let ids =
        change.began.iter().filter(|entry| entry.fault == *fault).map(|entry| entry.id).collect();
    FaultEvent::Began { category, text, brokers: fault.brokers(), ids }
}

/// The category of the fault that an edit begins. A value such as a delay of zero begins none.
fn category_of_new_fault(edit: &FaultEdit) -> Option<FaultCategory> {
    match edit {
        FaultEdit::Set(fault) if !fault.is_zero() => fault.kind().category(),
        _ => None,
    }
}

/// The reply to a command that has made these edits.
pub(super) fn edit_reply(
    host: &mut impl HostFaults,
    command: &Command,
    edits: &[FaultEdit],
) -> Reply {
    let text = match command {
        Command::Disk(_) | Command::Clock(_) | Command::Cert(_) => {
            format_done_on(host, &edited_brokers(edits))
        }
        Command::ClientFault(ClientFaultCommand::Fail(args)) if args.error.is_none() => {
            format!("{} gets no injected error.", args.api.name())
        }
        Command::Consume(command) => return consumer_fault_reply(command),
        Command::ClientFault(_) | Command::Drop(_) => format!("`{command}` is set."),
        Command::Link(link @ LinkFaultCommand::Delay { .. }) => {
            let warning = round_trip_warning(host, &link.link_selector().directed_links())
                .unwrap_or_default();
            format!("`{command}` is done.{warning}")
        }
        _ => format!("`{command}` is done."),
    };
    Reply::success_with_data(text, edit_json(command, edits))
}

/// The JSON in the reply to a command that edits faults, and to its `undo`.
pub(super) fn edit_json(command: &Command, edits: &[FaultEdit]) -> Value {
    match command {
        Command::Disk(_) | Command::Clock(_) | Command::Cert(_) => {
            brokers_json(&edited_brokers(edits))
        }
        Command::Consume(command) => consumer_fault_json(command),
        _ => Value::Null,
    }
}

fn edited_brokers(edits: &[FaultEdit]) -> Vec<BrokerId> {
    edits.iter().flat_map(|edit| edit.target().brokers()).collect()
}

/// A sentence if the requests of the quorum time out on one of these links. Our timeouts are
/// shorter than Kafka's by default.
fn round_trip_warning(
    host: &mut impl HostFaults,
    links: &[(BrokerId, BrokerId)],
) -> Option<String> {
    // With dedicated controllers, the quorum uses no link between two brokers.
    let mut controllers = host.node_ids();
    controllers.retain(|id| host.is_dedicated_controller(*id));
    let of_quorum = links.iter().filter(|(from, to)| *from != CLIENTS && *to != CLIENTS).filter(
        |(from, to)| {
            controllers.is_empty() || controllers.contains(from) || controllers.contains(to)
        },
    );

    let round_trip = host.with_faults(|faults| {
        let longest_delay = |link| faults.link_faults(link).delay + faults.link_faults(link).jitter;
        of_quorum.map(|&(from, to)| longest_delay((from, to)) + longest_delay((to, from))).max()
    })?;

    let round_trip_ms = u64::try_from(round_trip.as_millis()).unwrap_or(u64::MAX);
    let timeout_ms = host.quorum_request_timeout_ms();
    (round_trip_ms >= timeout_ms).then(|| {
        let timeout =
            format_with_kafka_default(timeout_ms, kafka_default_config().quorum_request_timeout_ms);
        format!(
            " The quorum cannot use this link: a round trip takes up to {}, and its requests time \
             out (controller.quorum.request.timeout.ms: {timeout}).",
            format_duration(round_trip_ms)
        )
    })
}

/// Executes `disk corrupt`.
pub(super) fn execute_corrupt(
    host: &mut impl HostFaults,
    selector: &BrokerSelector,
    partition: Option<&PartitionArg>,
    offset: Option<i64>,
) -> CommandResult {
    let partition = partition.map(|named| resolve_partition(host, named)).transpose()?;
    let ids = host.resolve_brokers(selector)?;
    let damaged: Vec<String> =
        ids.iter().map(|id| host.corrupt_data(*id, partition, offset)).collect::<Result<_, _>>()?;

    let mut data = brokers_json(&ids);
    data["damaged"] = json!(damaged);
    let text = if damaged.iter().all(String::is_empty) {
        format_done_on(host, &ids)
    } else {
        damaged.join("\n")
    };
    Ok(Reply::success_with_data(text, data))
}

/// Executes `cert rotate`.
pub(super) fn execute_cert_rotation(host: &mut (impl HostClients + HostFaults)) -> CommandResult {
    let renew = |id| FaultEdit::Heal(FaultTarget::Certificate(id));
    let edits: Vec<FaultEdit> = host
        .node_ids()
        .into_iter()
        .filter(|id| !host.is_dedicated_controller(*id))
        .map(renew)
        .collect();
    execute_edits(host, &Command::Cert(CertCommand::Rotate), &edits)?;
    host.with_undo_stack(|stack| stack.forget_healed(&edits));
    Ok(Reply::success("Every broker has a new certificate."))
}

/// Ends the faults that `is_ended` accepts without an event, because their disk, broker or consumer
/// is gone.
pub(super) fn remove_faults(
    host: &mut (impl HostClients + HostFaults),
    is_ended: impl Fn(&Fault) -> bool,
) -> Result<(), CommandError> {
    let edits: Vec<FaultEdit> = host.with_faults(|faults| {
        faults.injected().filter(|fault| is_ended(fault)).cloned().map(FaultEdit::Remove).collect()
    });
    host.with_undo_stack(|stack| stack.forget_healed(&edits));
    apply_edits(host, &edits).map(drop)
}

/// Ends the faults of the background consumers that a command has stopped or killed.
pub(super) fn remove_faults_of_ended_consumers(
    host: &mut (impl HostClients + HostFaults),
) -> Result<(), CommandError> {
    for name in host.with_faults(|faults| faults.faulty_consumers()) {
        if host.workload_clients().consumer_group(&name).is_none() {
            remove_faults(
                host,
                |fault| matches!(fault, Fault::Consumer(other, _) if *other == name),
            )?;
            host.report_fault_event(FaultEvent::Ended {
                text: format!("consumer {name} ended"),
                broker: None,
            });
        }
    }
    Ok(())
}

/// Executes `heal`: ends every fault, and starts the brokers that are down.
pub(super) fn execute_heal(host: &mut impl ClusterCommandHost) -> CommandResult {
    host.interrupt_chaos();
    host.with_undo_stack(|stack| stack.clear());

    let now = host.cluster_time();
    let targets: BTreeSet<FaultTarget> =
        host.with_faults(|faults| faults.active(now).map(|entry| entry.fault.target()).collect());
    let was_healthy = targets.is_empty();

    let mut login_edits = Vec::new();
    for target in targets {
        match target {
            // Suspended brokers and those that are down follow below.
            FaultTarget::Process(_) => {}
            // A change of credentials is a request, which needs running brokers.
            FaultTarget::User(_) => login_edits.push(FaultEdit::Heal(target)),
            // The event of `heal` reports these.
            FaultTarget::Link(_) | FaultTarget::Messages | FaultTarget::Requests(_) => {
                apply_edits(host, &[FaultEdit::Heal(target)])?;
            }
            FaultTarget::Disk(_)
            | FaultTarget::Clock(_)
            | FaultTarget::Certificate(_)
            | FaultTarget::Consumer(_) => {
                execute_edits(host, &Command::Heal, &[FaultEdit::Heal(target)])?;
            }
        }
    }

    for id in host.node_ids() {
        host.set_suspended(id, false);
    }
    host.report_fault_event(FaultEvent::Ended {
        text: "everything healed".to_owned(),
        broker: None,
    });

    start_ended_brokers(host)?;

    for edit in login_edits {
        execute_edits(host, &Command::Heal, &[edit])?;
    }
    Ok(Reply::success("Every fault has ended.").notice_if(was_healthy))
}
