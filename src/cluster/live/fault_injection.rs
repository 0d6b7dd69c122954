//! The physical effects of faults in a live cluster, and interventions on clients and stored data.
//!
//! Not here: starting and ending brokers (`supervisor.rs`).

use crate::connection::CloseMode;
use crate::history::HostHistoryEvent;
use crate::mailbox::BrokerMailboxItem;
use crate::status::BrokerThreadLifecycleState;
use crate::supervisor::{Supervisor, is_broker_alive};
use kafkarium_base::groups::NamedMember;
use kafkarium_cluster::execute::{CommandError, FaultEvent};
use kafkarium_command::Command;
use kafkarium_command::client_faults::{ClientFaultCommand, matches_id};
use kafkarium_config::options::Durability;
use kafkarium_engine::observe::BrokerSnapshotScope;
use kafkarium_faults::{CLIENTS, DiskFaults, Fault, FaultCategory, FaultTarget};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_storage::{CorruptedBatch, StoreFaultControl};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, mpsc};
use std::time::Duration;

/// A coordinator that does not respond in this time is suspended.
const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(3);
/// How long `disk corrupt` waits for the flush of the batch that it damages.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

impl Supervisor {
    /// Makes a target behave as the active faults describe it.
    pub(super) fn apply_faults(&self, target: &FaultTarget) -> Result<(), CommandError> {
        match target {
            FaultTarget::Link(link) => {
                self.host.apply_link_faults(*link);
                if let (CLIENTS, id) | (id, CLIENTS) = *link
                    && let Some(service) =
                        self.lock_brokers().get(&id).and_then(|slot| slot.service.as_ref())
                {
                    service.reload_link_faults();
                }
            }
            FaultTarget::Messages => self.host.enable_fault_checks(),
            FaultTarget::Requests(api) => {
                self.host.enable_fault_checks();

                // A fetch that already waits at a broker fails too.
                let now = self.host.clock.now();
                for (id, slot) in self.lock_brokers().iter() {
                    for error in self
                        .host
                        .with_faults(|faults| faults.errors_for_waiting_fetches(*id, *api, now))
                    {
                        slot.mailbox.push(BrokerMailboxItem::InjectionStarted {
                            api: *api,
                            error: (&error).into(),
                        });
                    }
                }
            }

            FaultTarget::Disk(id) => {
                let slots = self.lock_brokers();
                let faults = self.host.with_faults(|faults| faults.disk_faults(*id));
                if self.options.durability == Durability::Memory && faults != DiskFaults::default()
                {
                    return Err(CommandError::NoDisks);
                }

                let now_ms = self.host.clock.now().as_millis();
                let until_ms = if faults.delay.is_zero() { now_ms } else { u64::MAX };
                self.host.lock_delays().disks.insert(*id, until_ms);

                if let Some(store) =
                    slots.get(id).and_then(|slot| slot.status.storage_fault_control())
                {
                    store.set_disk_delay(faults.delay);
                    store.set_disk_full(faults.is_full);
                    store.set_disk_failing(faults.is_failing);
                }
            }
            FaultTarget::Clock(id) => {
                if let Some(slot) = self.lock_brokers().get(id) {
                    slot.skew_ms.store(
                        self.host.with_faults(|faults| faults.clock_skew_ms(*id)),
                        Ordering::Relaxed,
                    );
                }
            }

            FaultTarget::Certificate(id) => self.reissue_certificate(*id)?,
            FaultTarget::User(name) => self.update_credentials(name)?,
            FaultTarget::Consumer(name) => {
                let faults = self.host.with_faults(|faults| faults.consumer_faults(name));
                self.workload.set_consumer_faults(name, faults.is_paused, faults.rate);
            }
            // The supervisor starts and ends processes.
            FaultTarget::Process(_) => {}
        }
        Ok(())
    }

    /// Adds a command's event to the history, and ends the events of the faults that the command
    /// has ended.
    pub(super) fn report_fault_event(&self, event: FaultEvent) {
        self.emit(match event {
            FaultEvent::Began { category, text, brokers, ids } => {
                HostHistoryEvent::FaultBegan { category, text, brokers, ids }
            }
            FaultEvent::Ended { text, broker } => HostHistoryEvent::FaultEnded { text, broker },
        });
        self.observe_process_faults();
        self.host.publish_faults();
    }

    /// Lists the brokers that are down or suspended among the active faults.
    pub(super) fn observe_process_faults(&self) {
        let slots = self.lock_brokers();
        let faults_of_processes = slots.iter().filter_map(|(id, slot)| match slot.status.phase() {
            BrokerThreadLifecycleState::Ended(reason) => Some(Fault::Down(*id, reason.to_exit())),
            _ => slot.status.is_suspended().then_some(Fault::Suspended(*id)),
        });
        let found = faults_of_processes.collect();
        self.host.with_faults(|faults| faults.set_observed(found, self.host.clock.now()));
    }

    /// Resets the connections of the clients whose ids match a pattern, at one broker or at all.
    /// Returns their number.
    pub(super) fn disconnect_clients(&self, pattern: &str, broker: Option<BrokerId>) -> usize {
        let mut connections = Vec::new();
        for (_, slot) in
            self.lock_brokers().iter().filter(|(id, _)| broker.is_none_or(|broker| broker == **id))
        {
            if let Some(service) = &slot.service {
                connections.extend(service.lock_connections().values().cloned());
            }
        }
        connections.retain(|connection| {
            !connection.is_closed()
                && connection.client_id.get().is_some_and(|id| matches_id(pattern, id))
        });

        for connection in &connections {
            connection.close(CloseMode::Reset);
        }
        if !connections.is_empty() {
            let command = ClientFaultCommand::Disconnect {
                client: pattern.to_owned(),
                broker: broker.map(Into::into),
            };
            self.emit(HostHistoryEvent::Note { text: Command::ClientFault(command).to_string() });
        }
        connections.len()
    }

    /// The members of a group; `None` if the broker has not loaded it.
    pub(super) fn group_members(
        &self,
        coordinator: BrokerId,
        group: &str,
    ) -> Option<Vec<NamedMember>> {
        let group = group.to_owned();
        let reply = self.inspect_broker(coordinator, move |broker, _| broker.group_members(&group));
        reply?.recv_timeout(COORDINATOR_TIMEOUT).ok()?
    }

    /// Starts a rebalance without the evicted members. Returns whether the coordinator has done so.
    pub(super) fn force_rebalance(
        &self,
        coordinator: BrokerId,
        group: &str,
        evicted: Vec<Arc<str>>,
    ) -> bool {
        let (done, receiver) = mpsc::channel();
        let item = BrokerMailboxItem::Rebalance { group: group.to_owned(), evicted, done };
        if let Some(slot) = self.lock_brokers().get(&coordinator) {
            slot.mailbox.push(item);
        }
        receiver.recv_timeout(COORDINATOR_TIMEOUT).is_ok()
    }

    /// Damages data that a broker has stored, and returns which.
    ///
    /// # Errors
    /// If it keeps no files, or there is nothing to damage.
    pub(super) fn corrupt_disk(
        &self,
        id: BrokerId,
        partition: Option<PartitionId>,
        offset: Option<i64>,
    ) -> Result<String, String> {
        if self.options.durability == Durability::Memory {
            return Err("there are no files to damage in mode `memory`".to_owned());
        }

        // A running broker has its files open, so its store has to damage them. `None`: the broker
        // is down.
        let store = match self.lock_brokers().get(&id) {
            None => return Err(format!("there is no broker {id}")),
            Some(slot) if !is_broker_alive(slot) => None,
            Some(slot) => Some(
                slot.status
                    .storage_fault_control()
                    .ok_or_else(|| format!("broker {id} is starting"))?,
            ),
        };
        let damaged = match store {
            Some(store) => self.corrupt_running_broker(id, &store, partition, offset)?,
            None => self.corrupt_stopped_broker(id, partition, offset)?,
        };

        if let Some(slot) = self.lock_brokers().get_mut(&id) {
            slot.closed_disk.on_damaged();
        }
        if let Some(batch) = &damaged
            && let Some(topic) = self.newest_image().topic_ids.get(&batch.topic)
        {
            let partition = PartitionId::new(*topic, batch.partition);
            self.host.ack_audit.on_batch_corrupted(partition, batch.base_offset);
        }

        let text = format!("disk corrupt {id}");
        self.emit(HostHistoryEvent::FaultBegan {
            category: FaultCategory::DiskFault,
            text,
            brokers: vec![id],
            ids: Vec::new(),
        });

        Ok(match damaged {
            Some(CorruptedBatch { topic, partition, base_offset }) => format!(
                "On the disk of {id} the batch of {topic}-{partition} at offset {base_offset} is \
                 damaged: its next reader finds it."
            ),
            None => format!(
                "On the disk of {id} the journal's last record is damaged: a start ends before it."
            ),
        })
    }

    /// Damages the batch with an offset, or the last one, in a partition, or in the largest.
    /// `None`: nothing is flushed there, so the end of the journal is damaged.
    fn corrupt_running_broker(
        &self,
        id: BrokerId,
        store: &StoreFaultControl,
        partition: Option<PartitionId>,
        offset: Option<i64>,
    ) -> Result<Option<CorruptedBatch>, String> {
        let scope =
            BrokerSnapshotScope { groups: Some(Vec::new()), ..BrokerSnapshotScope::default() };
        let snapshots = self.fetch_snapshots(&BTreeMap::from([(id, scope)]));
        let snapshot = snapshots.into_iter().find(|snapshot| snapshot.broker == id);
        let snapshot = snapshot.ok_or_else(|| format!("broker {id} does not answer"))?;

        let candidates = snapshot
            .replicas
            .iter()
            .filter(|replica| partition.is_none_or(|named| named == replica.partition));
        let replica = candidates.max_by_key(|replica| replica.size_bytes);
        let replica = replica.ok_or_else(|| format!("broker {id} has no such replica"))?;

        // Under a light load, the batches of the last half minute are only in the journal.
        if replica.size_bytes > 0 {
            store.flush_journal(replica.log, FLUSH_TIMEOUT);
        }
        let damaged =
            store.corrupt_flushed_batch(replica.log, offset).map_err(|error| error.to_string())?;
        if damaged.is_none() {
            if partition.is_some() {
                return Err(
                    "no such batch is flushed: its next flush is what can be damaged".to_owned()
                );
            }
            store.corrupt_journal_tail(replica.log);
        }

        let topic = snapshot
            .image
            .topics
            .get(&replica.partition.topic)
            .map_or("?", |topic| topic.name.as_str());
        let partition = replica.partition.partition;
        Ok(damaged.map(|base_offset| CorruptedBatch {
            topic: topic.to_owned(),
            partition,
            base_offset,
        }))
    }

    /// As [`Supervisor::corrupt_running_broker`]; where no partition is named, what is in the
    /// journal alone comes first.
    fn corrupt_stopped_broker(
        &self,
        id: BrokerId,
        partition: Option<PartitionId>,
        offset: Option<i64>,
    ) -> Result<Option<CorruptedBatch>, String> {
        let directory = self.broker_directory(id);
        if partition.is_none()
            && kafkarium_storage::corrupt_journal_tail(&directory)
                .map_err(|error| error.to_string())?
        {
            return Ok(None);
        }

        let damaged = kafkarium_storage::corrupt_flushed_batch(&directory, partition, offset);
        match damaged.map_err(|error| error.to_string())? {
            Some(damaged) => Ok(Some(damaged)),
            None => Err(format!("no such batch is flushed on the disk of {id}")),
        }
    }
}
