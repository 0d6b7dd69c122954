//! Commands about clients: the demo workload, background producers and consumers, and records that
//! are written and read once. The replies are the same on every host.
//!
//! Not here: the clients (`WorkloadTasks` on sockets, `sim/run/timeline/execute/clients.rs` in a
//! simulated cluster).

use super::demo::DemoScope;
use crate::ledger::Ledger;
use kafkarium_admin::reassignment::ReassignmentStateMachine;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::{
    AcknowledgeTypeArg, BackgroundConsumerSpec, ConsumeCommand, ConsumeOptions, DisplayRecord,
    LoadControlAction, ProduceOrStopCommand, ProduceRecordsCommandArgs, Reply, quote_word,
};
use kafkarium_view::cluster_api::Caller;
use serde_json::{Value, json};

/// What a command can do to a background consumer, besides injecting a fault.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum ConsumerControlAction {
    /// It is killed: its group learns of it when its session ends.
    Kill,
    /// It no longer has the `--rate` of its start.
    RemoveRateLimit,
    /// How it acknowledges its records.
    Acknowledge(AcknowledgeTypeArg),
}

impl ConsumerControlAction {
    /// The error if there is no such consumer.
    pub(crate) fn not_found_message(self, name: &str) -> String {
        match self {
            ConsumerControlAction::Acknowledge(_) => {
                format!("no reader {name} of a share group runs")
            }
            ConsumerControlAction::Kill | ConsumerControlAction::RemoveRateLimit => {
                format_unknown_consumer(name)
            }
        }
    }
}

/// The error if no background consumer has this name.
pub fn format_unknown_consumer(name: &str) -> String {
    format!("no reader {name} runs")
}

/// Clients that commands start, on sockets or in a simulated cluster.
pub trait WorkloadLauncher {
    /// Starts the demo workload; false if it runs already.
    fn start_demo(&mut self, scope: DemoScope) -> bool;
    /// Starts a steady load; false if one of its name runs.
    fn start_load(&mut self, produce: &ProduceRecordsCommandArgs) -> bool;
    /// Ends the load with a name, or all. Returns a description of each.
    fn stop_loads(&mut self, name: Option<&str>) -> Vec<String>;
    /// Applies an action to a load; false if none with the name runs.
    fn control_load(&mut self, name: &str, action: LoadControlAction) -> bool;
    /// Writes records and waits until they are acknowledged or given up.
    fn produce_once(&mut self, produce: &ProduceRecordsCommandArgs, is_new_topic: bool) -> Reply;
    /// Starts a background consumer in a group; false if one of its name runs.
    fn start_consumer(&mut self, options: &BackgroundConsumerSpec) -> bool;
    /// Lets the consumer with a name, or all, leave their groups. Returns their names.
    fn stop_consumers(&mut self, name: Option<&str>) -> Vec<String>;
    /// The group of a background consumer; `None` if none with the name runs.
    fn consumer_group(&self, name: &str) -> Option<String>;
    /// Applies an action to a consumer; false if none with the name supports it.
    fn control_consumer(&mut self, name: &str, action: ConsumerControlAction) -> bool;
    /// Reads until the requested number of records, the end or a timeout is reached, or until the
    /// caller hangs up.
    fn consume_until_done(&mut self, consume: &ConsumeOptions, caller: &Caller) -> Reply;
    /// Continues moves that a command has started.
    fn start_reassigner(&mut self, reassigner: ReassignmentStateMachine);
    /// Starts no further moves for [`WorkloadLauncher::start_reassigner`].
    fn stop_reassigners(&mut self);
    /// A topic is about to be deleted: loads that write to it alone end, and its records are no
    /// longer followed.
    fn on_topic_deleted(&mut self, topic: &str);
}

/// Reports the records that `consume --group` prints to the ledger, as processed by that group.
pub fn audit_printed_records(
    ledger: &mut Ledger,
    consume: &ConsumeOptions,
    records: &[DisplayRecord],
) {
    let Some(group) = &consume.membership.group else { return };

    for record in records {
        let partition = TopicPartition::new(&consume.topic, record.partition);
        ledger.processed.on_processed(group, &partition, [(record.leader_epoch, record.offset)]);
        if let Some(offsets) = &mut ledger.offsets {
            offsets.on_read(group, &partition, record.offset, true);
        }
    }
}

/// Says that writing has created a topic.
pub fn format_auto_created(topic: &str) -> String {
    format!("There was no topic {topic}: the cluster has created it (auto.create.topics.enable).")
}

/// Executes `produce …` and `produce stop`. It does not wait for a load.
/// With `is_new_topic`, the reply reports that the topic did not exist.
pub fn execute_produce(
    clients: &mut dyn WorkloadLauncher,
    command: &ProduceOrStopCommand,
    is_new_topic: bool,
) -> Reply {
    match command {
        ProduceOrStopCommand::Stop { name } => {
            match (name, clients.stop_loads(name.as_deref()).as_slice()) {
                (Some(name), []) => Reply::failed(format!("no load {name} runs")),
                (None, []) => Reply::success("no load runs").notice_if(true),
                (_, names) => Reply::success_with_data(
                    format!("stopped {}; the ledger stays", names.join(", ")),
                    json!({ "stopped": names }),
                ),
            }
        }
        ProduceOrStopCommand::Control { name, action } => {
            if !clients.control_load(name, *action) {
                return Reply::failed(format!("no load {name} runs"));
            }

            let done = match action {
                LoadControlAction::Pause => "is paused",
                LoadControlAction::Resume => "writes again",
                LoadControlAction::Kill => "is dead",
                LoadControlAction::SetRate(rate) => &format!("has the rate {rate} now"),
            };
            Reply::success_with_data(format!("{name} {done}"), json!({ "load": name }))
        }
        ProduceOrStopCommand::Records(produce) => produce_records(clients, produce, is_new_topic),
    }
}

/// Writes records and waits for them, or with `--rate` starts a load in the background.
fn produce_records(
    clients: &mut dyn WorkloadLauncher,
    produce: &ProduceRecordsCommandArgs,
    is_new_topic: bool,
) -> Reply {
    if let Err(reason) = produce.check_limits() {
        return Reply::failed(reason);
    }
    if let Err(reason) = produce.records.check_max_in_flight() {
        return Reply::failed(reason);
    }

    let Some(rate) = produce.records.rate else {
        return clients.produce_once(produce, is_new_topic);
    };
    if produce.within.is_some() {
        let reason = "--within has no effect with --rate here: a load runs in the background";
        return Reply::failed_with_exit_code(Reply::USAGE, reason);
    }

    let name = produce.workload_name();
    let topic = &produce.topic;
    if !clients.start_load(produce) {
        return Reply::failed(format!(
            "a load {name} runs already: stop it, or choose another --name"
        ));
    }

    let word = quote_word(name);
    let mut text = format!("{name} writes {rate} to {topic}; `produce stop {word}` ends it");
    if is_new_topic {
        text += &format!(
            ". There is no topic {topic} yet: the first record creates it, if \
             auto.create.topics.enable is on."
        );
    }
    Reply::success_with_data(text, json!({ "load": name, "topic": topic }))
}

/// Executes `consume …`, and the commands for background consumers. The host applies the faults
/// that they edit.
pub fn execute_consume(
    clients: &mut dyn WorkloadLauncher,
    command: &ConsumeCommand,
    caller: &Caller,
) -> Reply {
    let options = match command {
        ConsumeCommand::Records(consume) => Some(consume),
        ConsumeCommand::Join(join) => Some(&join.consume),
        _ => None,
    };
    if let Some(Err(reason)) = options.map(ConsumeOptions::validate) {
        return Reply::failed(reason);
    }

    match command {
        ConsumeCommand::Records(consume) => consume_records(clients, consume, caller),
        ConsumeCommand::Join(join) => start_background_consumer(clients, join),
        ConsumeCommand::Stop { name } => {
            let stopped = clients.stop_consumers(name.as_deref());
            ConsumeCommand::stopped_reply(name.as_deref(), &stopped)
        }
        ConsumeCommand::Kill { name } => {
            control_consumer(clients, name, ConsumerControlAction::Kill)
        }
        ConsumeCommand::Resume { name } => {
            control_consumer(clients, name, ConsumerControlAction::RemoveRateLimit)
        }
        ConsumeCommand::Acknowledge { name, with } => {
            control_consumer(clients, name, ConsumerControlAction::Acknowledge(*with))
        }
        ConsumeCommand::Pause { name } | ConsumeCommand::Slow { name, .. } => {
            match clients.consumer_group(name) {
                Some(_) => consumer_fault_reply(command),
                None => Reply::failed(format_unknown_consumer(name)),
            }
        }
    }
}

/// Reads records for a reply, so the read needs an end.
fn consume_records(
    clients: &mut dyn WorkloadLauncher,
    consume: &ConsumeOptions,
    caller: &Caller,
) -> Reply {
    if consume.follow && consume.max.is_none() && consume.within.is_none() {
        return Reply::failed(
            "--follow needs --max here: only `kafkarium consume` and the console's tail follow \
             without end",
        );
    }
    clients.consume_until_done(consume, caller)
}

fn start_background_consumer(
    clients: &mut dyn WorkloadLauncher,
    join: &BackgroundConsumerSpec,
) -> Reply {
    if join.consume.condition.is_some() {
        return Reply::failed(
            "--where has no effect with --name: a background consumer shows no records",
        );
    }

    let name = &join.name;
    if !clients.start_consumer(join) {
        return Reply::failed(format!(
            "a reader {name} runs already: stop it, or choose another --name"
        ));
    }

    let data = json!({ "reader": name, "topic": join.consume.topic });
    Reply::success_with_data(join.started_message(), data)
}

/// Applies an action to a background consumer, and reports its new state.
fn control_consumer(
    clients: &mut dyn WorkloadLauncher,
    name: &str,
    action: ConsumerControlAction,
) -> Reply {
    if !clients.control_consumer(name, action) {
        return Reply::failed(action.not_found_message(name));
    }

    let done = match action {
        ConsumerControlAction::Kill => "is dead",
        ConsumerControlAction::RemoveRateLimit => "reads again",
        ConsumerControlAction::Acknowledge(AcknowledgeTypeArg::Accept) => "accepts its records",
        ConsumerControlAction::Acknowledge(AcknowledgeTypeArg::Release) => "releases its records",
        ConsumerControlAction::Acknowledge(AcknowledgeTypeArg::Reject) => "rejects its records",
    };
    Reply::success_with_data(format!("{name} {done}"), json!({ "reader": name }))
}

/// The reply to `consume pause`, `consume slow` or `consume resume`.
pub fn consumer_fault_reply(command: &ConsumeCommand) -> Reply {
    let name = command.consumer_name().unwrap_or_default();
    let done = match command {
        ConsumeCommand::Pause { .. } => "is paused",
        ConsumeCommand::Slow { .. } => "is slow",
        _ => "reads again",
    };
    Reply::success_with_data(format!("{name} {done}"), consumer_fault_json(command))
}

/// The JSON in the reply to a fault of a consumer.
pub fn consumer_fault_json(command: &ConsumeCommand) -> Value {
    json!({ "reader": command.consumer_name().unwrap_or_default() })
}
