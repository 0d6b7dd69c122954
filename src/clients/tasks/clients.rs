//! The commands that start, control and stop clients on sockets.

use super::consumer::BackgroundConsumerTask;
use super::load::LoadProducerTask;
use super::reassigner::ReassignerTask;
use super::{WorkloadTasks, jobs};
use kafkarium_admin::reassignment::ReassignmentStateMachine;
use kafkarium_base::time::Instant;
use kafkarium_command::values::RecordRate;
use kafkarium_command::{
    BackgroundConsumerSpec, ConsumeOptions, Entrance, LoadControlAction, ProduceRecordsCommandArgs,
    Reply,
};
use kafkarium_net::wall_ms;
use kafkarium_view::OwnClient;
use kafkarium_view::cluster_api::Caller;
use kafkarium_workload::any_consumer::{AnyConsumer, new_member_id};
use kafkarium_workload::commands::{
    ConsumerControlAction, WorkloadLauncher, audit_printed_records,
};
use kafkarium_workload::consumers::RateLimitedConsumer;
use kafkarium_workload::demo::DemoScope;
use kafkarium_workload::inventory::WorkloadInventory;
use kafkarium_workload::job::{CollectorLimit, ConsumeJobOptions};
use kafkarium_workload::{DEMO, LoadRecordSource};
use std::time::Duration;

/// How long `consume stop` waits for members of share groups to leave: a few times as long as a
/// leader holds a fetch.
const SHARE_LEAVE_TIMEOUT: Duration = Duration::from_secs(1);

impl WorkloadTasks {
    /// The clients that run now. The first call begins to note their offsets.
    pub fn inventory(&self) -> WorkloadInventory {
        let loads = self.loads.lock();
        let producers = loads
            .values()
            .filter(|load| load.is_running())
            .filter_map(LoadProducerTask::command_and_acked);
        let readers = self.shared.consumers.lock();
        let consumers = readers
            .values()
            .filter(|reader| reader.is_running())
            .filter_map(|reader| reader.command.clone());
        let offsets = self.shared.ledger.lock().offsets.get_or_insert_default().clone();
        WorkloadInventory {
            producers: producers.collect(),
            consumers: consumers.collect(),
            offsets,
        }
    }

    /// The loads and consumers that run.
    pub fn own_clients(&self) -> Vec<OwnClient> {
        let loads = self.loads.lock();
        let loads = loads
            .iter()
            .filter(|(_, load)| load.is_running())
            .map(|(name, load)| load.to_own_client(name));
        let consumers = self.shared.consumers.lock();
        let consumers = consumers.iter().filter(|(_, consumer)| consumer.is_running());
        loads
            .chain(consumers.map(|(name, consumer)| OwnClient::consumer(name, consumer.group())))
            .collect()
    }

    /// Pauses or resumes a background consumer, if it runs. Without `rate`, it reads as fast as at
    /// its start.
    pub fn set_consumer_faults(&self, name: &str, is_paused: bool, rate: Option<RecordRate>) {
        let readers = self.shared.consumers.lock();
        if let Some(reader) = readers.get(name).filter(|reader| reader.is_running()) {
            reader.set_faults(is_paused, rate);
        }
    }
}

impl WorkloadLauncher for &WorkloadTasks {
    fn start_demo(&mut self, scope: DemoScope) -> bool {
        self.spawn_load(DEMO, LoadRecordSource::Demo(scope))
    }

    fn start_load(&mut self, produce: &ProduceRecordsCommandArgs) -> bool {
        self.spawn_load(
            produce.workload_name(),
            LoadRecordSource::Command(Box::new(produce.clone())),
        )
    }

    fn stop_loads(&mut self, name: Option<&str>) -> Vec<String> {
        self.stop_load(name)
    }

    fn control_load(&mut self, name: &str, action: LoadControlAction) -> bool {
        let loads = self.loads.lock();
        let Some(load) = loads.get(name).filter(|load| load.is_running()) else { return false };
        load.control(action);
        drop(loads);

        if action == LoadControlAction::Kill {
            self.stop_load(Some(name));
        }
        true
    }

    fn produce_once(&mut self, produce: &ProduceRecordsCommandArgs, is_new_topic: bool) -> Reply {
        // With escapes the user gives the bytes.
        let schemas = if produce.escapes { None } else { self.schemas() };
        let config = self.connection_config(jobs::CLIENT_ID);
        self.run_job(jobs::produce_generated(config, produce.clone(), schemas, is_new_topic))
            .unwrap_or_else(|| Reply::failed("the producer ended without a result"))
    }

    fn start_consumer(&mut self, join: &BackgroundConsumerSpec) -> bool {
        let mut readers = self.shared.consumers.lock();
        if readers.get(&join.name).is_some_and(BackgroundConsumerTask::is_running) {
            return false;
        }

        let consumer = AnyConsumer::for_background(&join.consume, new_member_id);
        let reader = RateLimitedConsumer::from_command(join, consumer, Instant::ZERO);

        super::drop_ended_if_full(&mut readers, BackgroundConsumerTask::is_running);
        readers.insert(
            join.name.clone(),
            BackgroundConsumerTask::spawn(&self.runtime, &self.shared, reader, join.rate),
        );
        true
    }

    fn stop_consumers(&mut self, name: Option<&str>) -> Vec<String> {
        let readers = self.shared.consumers.lock();
        let selected = readers.iter().filter(|(known, reader)| {
            reader.is_running() && name.is_none_or(|name| name == *known)
        });
        let names: Vec<String> = selected.map(|(known, _)| known.clone()).collect();
        names.iter().for_each(|name| readers[name].leave());
        drop(readers);

        // A record that a last fetch acquires is released again, but that counts as a delivery.
        self.wait_while_any_consumer(
            BackgroundConsumerTask::is_leaving_share_group,
            SHARE_LEAVE_TIMEOUT,
        );
        names
    }

    fn consumer_group(&self, name: &str) -> Option<String> {
        let readers = self.shared.consumers.lock();
        readers
            .get(name)
            .filter(|reader| reader.is_running())
            .map(|reader| reader.group().to_owned())
    }

    fn control_consumer(&mut self, name: &str, action: ConsumerControlAction) -> bool {
        let mut readers = self.shared.consumers.lock();
        let Some(reader) = readers.get_mut(name).filter(|reader| reader.is_running()) else {
            return false;
        };
        match action {
            ConsumerControlAction::RemoveRateLimit => reader.remove_rate_limit(),
            ConsumerControlAction::Kill => drop(readers.remove(name)),
            ConsumerControlAction::Acknowledge(with) => return reader.set_acknowledgement(with),
        }
        true
    }

    fn consume_until_done(&mut self, consume: &ConsumeOptions, caller: &Caller) -> Reply {
        let read = ConsumeJobOptions::from_command(consume, Entrance::Language, wall_ms())
            .map(|options| ConsumeJobOptions { replies_to: Some(caller.clone()), ..options })
            .and_then(|options| self.collect_records(options, CollectorLimit::REPLY));
        let jobs::CollectedRecords { records, driver } = match read {
            Ok(read) => read,
            Err(reason) => return Reply::failed(reason),
        };

        audit_printed_records(&mut self.shared.ledger.lock(), consume, &records);
        driver.client.to_reply(records, driver.last_error())
    }

    fn start_reassigner(&mut self, reassigner: ReassignmentStateMachine) {
        let mut movers = self.reassigners.lock();
        movers.retain(ReassignerTask::is_running);
        movers.push(ReassignerTask::spawn(
            &self.runtime,
            self.shared.connection_config(jobs::CLIENT_ID),
            reassigner,
        ));
    }

    fn stop_reassigners(&mut self) {
        self.reassigners.lock().iter().for_each(ReassignerTask::stop);
    }

    fn on_topic_deleted(&mut self, topic: &str) {
        WorkloadTasks::on_topic_deleted(self, topic);
    }
}
