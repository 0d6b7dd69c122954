//! Injects and removes faults of links, messages, disks and clocks, and lists the active ones.
//!
//! Invariants: `Supervisor::active_faults` lists exactly the active faults, each with the command that removes it.
//!
//! Not here: starting and ending brokers (`supervisor.rs`).

use crate::live::faults::LiveDiskFaultState;
use crate::live::history::{BrokerExitReason, FaultCategory, HostHistoryEvent};
use crate::live::mailbox::{BrokerMailboxItem, PriorityMailboxMessage};
use crate::live::status::BrokerThreadLifecycleState;
use crate::live::supervisor::{Supervisor, is_broker_alive};
use kafkarium_command::client_faults::{ClientFaultCommand, FailRequestsArgs, matches_id};
use kafkarium_command::link_faults::{CLIENTS, LinkFaults, MessageDropRule};
use kafkarium_command::values::{LinkSelector, SkewMillis, format_duration_arg};
use kafkarium_command::{Command, DropMessageCommand, DroppedMessageDirection, LinkFaultCommand, parse_line};
use kafkarium_engine::broker::Broker;
use kafkarium_engine::observe::BrokerSnapshotScope;
use kafkarium_observer::observation::DisplayedFault;
use kafkarium_observer::observation::active_faults::{self, ActiveFaultDescription};
use kafkarium_observer::view::FaultGlyphKind;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_storage::{BrokerStore, CorruptedBatch, StoreFaultControl};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, mpsc};
use std::time::Duration;

/// A coordinator that does not respond in this time is suspended.
const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(3);

impl Supervisor {
    /// Executes a command about links.
    pub(super) fn apply_link_command(&self, command: &LinkFaultCommand) {
        for link in command.link_selector().directed_links() {
            self.host.update_link_faults(link, |faults| command.apply_to(faults));
        }
        let touches_clients =
            command.link_selector().directed_links().iter().any(|(from, to)| [*from, *to].contains(&CLIENTS));
        for service in self.lock_brokers().values().filter_map(|slot| slot.service.as_ref()).filter(|_| touches_clients)
        {
            service.reload_link_faults();
        }
        let category = match command {
            LinkFaultCommand::Cut { .. } => FaultCategory::LinkCut,
            LinkFaultCommand::Delay { .. } | LinkFaultCommand::Throttle { .. } => FaultCategory::LinkSlow,
            _ => FaultCategory::LinkLossy,
        };
        let text = Command::Link(command.clone()).to_string();
        self.host.lock_observer().end_faults(|fault| self.has_link_fault_ended(fault));
        self.emit(match command {
            LinkFaultCommand::Release { .. } | LinkFaultCommand::Heal { .. } => {
                HostHistoryEvent::FaultEnded { text, broker: None }
            }
            _ => {
                let LinkSelector { from, to, .. } = command.link_selector();
                HostHistoryEvent::FaultBegan { category, text, brokers: from.iter().chain(to).copied().collect() }
            }
        });
    }

    /// Whether the link fault that a command began has ended, by any command.
    pub(super) fn has_link_fault_ended(&self, fault: &str) -> bool {
        self.host.with_link_faults(|links| match parse_line(fault) {
            Ok(Command::Link(began)) => began
                .link_selector()
                .directed_links()
                .into_iter()
                .all(|link| links.faults(link) == LinkFaults::default()),
            Ok(Command::Drop(DropMessageCommand::Next { traffic, broker, .. })) => {
                let (of_responses, api) =
                    (traffic.direction == DroppedMessageDirection::Response, traffic.api.to_string());
                let acts = |drops: &MessageDropRule| {
                    (drops.drops_responses, &drops.api, drops.sender) == (of_responses, &api, broker)
                };
                !links.pending_drop_rules().iter().any(acts)
            }
            Ok(Command::ClientFault(ClientFaultCommand::Fail(args))) => {
                !links.error_rules.active(self.host.clock.now()).any(|rule| rule.args == args)
            }
            _ => false,
        })
    }

    /// Begins or ends errors of clients' requests.
    pub(super) fn fail_requests(&self, args: &FailRequestsArgs) {
        self.host.fail_requests(args);
        let text = Command::ClientFault(ClientFaultCommand::Fail(args.clone())).to_string();
        let (category, brokers) = (FaultCategory::LinkLossy, args.broker.into_iter().collect());
        self.emit(match args.error.is_none() {
            true => HostHistoryEvent::FaultEnded { text, broker: None },
            false => HostHistoryEvent::FaultBegan { category, text, brokers },
        });
    }

    /// Resets the connections of the clients whose ids match a pattern, at one broker or at all. Returns their number.
    pub(super) fn disconnect_clients(&self, pattern: &str, broker: Option<BrokerId>) -> usize {
        let mut connections = Vec::new();
        for (_, slot) in self.lock_brokers().iter().filter(|(id, _)| broker.is_none_or(|broker| broker == **id)) {
            if let Some(service) = &slot.service {
                connections.extend(service.lock_connections().values().cloned());
            }
        }
        connections.retain(|it| !it.is_closed() && it.client_id.get().is_some_and(|id| matches_id(pattern, id)));
        connections.iter().for_each(|connection| connection.close(true));
        if !connections.is_empty() {
            let command = ClientFaultCommand::Disconnect { client: pattern.to_owned(), broker };
            self.emit(HostHistoryEvent::Note { text: Command::ClientFault(command).to_string() });
        }
        connections.len()
    }

    /// The members of a group; `None` if the broker has not loaded it.
    pub(super) fn group_member_ids(&self, coordinator: BrokerId, group: &str) -> Option<Vec<Arc<str>>> {
        let ((reply, receiver), group) = (mpsc::channel(), group.to_owned());
        // The caller may have given up.
        let inspect = move |broker: &Broker, _: &BrokerStore| drop(reply.send(broker.group_member_ids(&group)));
        self.lock_brokers().get(&coordinator)?.mailbox.send_control(PriorityMailboxMessage::Inspect(Box::new(inspect)));
        receiver.recv_timeout(COORDINATOR_TIMEOUT).ok()?
    }

    /// Starts a rebalance without the evicted members. Returns whether the coordinator has done so.
    pub(super) fn force_rebalance(&self, coordinator: BrokerId, group: &str, evicted: Vec<Arc<str>>) -> bool {
        let (done, receiver) = mpsc::channel();
        let item = BrokerMailboxItem::Rebalance { group: group.to_owned(), evicted, done };
        if let Some(slot) = self.lock_brokers().get(&coordinator) {
            slot.mailbox.push(item);
        }
        receiver.recv_timeout(COORDINATOR_TIMEOUT).is_ok()
    }

    /// Drops the next messages of a kind.
    pub(super) fn drop_next_messages(&self, command: &DropMessageCommand) {
        let DropMessageCommand::Next { traffic, broker, count } = command;
        let drops_responses = traffic.direction == DroppedMessageDirection::Response;
        let api = traffic.api.to_string();
        self.host.drop_next_messages(MessageDropRule { drops_responses, api, sender: *broker, remaining: *count });
        let text = Command::Drop(command.clone()).to_string();
        self.emit(HostHistoryEvent::FaultBegan {
            category: FaultCategory::LinkLossy,
            text,
            brokers: broker.iter().copied().collect(),
        });
    }

    /// Makes a disk slow.
    pub(super) fn slow_disk(&self, id: BrokerId, delay: Duration) {
        self.update_disk_faults(
            id,
            FaultCategory::DiskSlow,
            Some(format!("disk slow {id} {}", format_duration_arg(delay))),
            |faults| {
                faults.delay = delay;
            },
        );
    }

    /// Makes a disk full.
    pub(super) fn fill_disk(&self, id: BrokerId) {
        self.update_disk_faults(id, FaultCategory::DiskFault, Some(format!("disk full {id}")), |faults| {
            faults.is_full = true
        });
    }

    /// Lets every read and write of a disk fail.
    pub(super) fn fail_disk(&self, id: BrokerId) {
        self.update_disk_faults(id, FaultCategory::DiskFault, Some(format!("disk fail {id}")), |faults| {
            faults.is_failing = true
        });
    }

    /// Ends all faults of a disk.
    pub(super) fn heal_disk(&self, id: BrokerId) {
        self.update_disk_faults(id, FaultCategory::DiskFault, None, |faults| *faults = LiveDiskFaultState::default());
    }

    fn update_disk_faults(
        &self,
        id: BrokerId,
        category: FaultCategory,
        begins: Option<String>,
        change: impl FnOnce(&mut LiveDiskFaultState),
    ) {
        let faults = self.lock_faults().update_disk_faults(id, change);
        if let Some(store) = self.lock_brokers().get(&id).and_then(|slot| slot.status.storage_fault_control()) {
            store.set_disk_delay(faults.delay);
            store.set_disk_full(faults.is_full);
            store.set_disk_failing(faults.is_failing);
        }
        self.emit(match begins {
            Some(text) => HostHistoryEvent::FaultBegan { category, text, brokers: vec![id] },
            None => {
                let ended = ["slow", "full", "fail"].map(|fault| format!("disk {fault} {id}"));
                self.host.lock_observer().end_faults(|fault| ended.iter().any(|ended| fault.starts_with(ended)));
                HostHistoryEvent::FaultEnded { text: format!("disk heal {id}"), broker: Some(id) }
            }
        });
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
        if self.options.durability == crate::options::Durability::Memory {
            return Err("there are no files to damage in mode `memory`".to_owned());
        }
        let store = match self.lock_brokers().get(&id) {
            None => return Err(format!("there is no broker {id}")),
            Some(slot) if !is_broker_alive(slot) => None,
            Some(slot) => Some(slot.status.storage_fault_control().ok_or_else(|| format!("broker {id} is starting"))?),
        };
        let damaged = match store {
            Some(store) => self.corrupt_running_broker(id, &store, partition, offset)?,
            None => self.corrupt_stopped_broker(id, partition, offset)?,
        };
        let text = format!("disk corrupt {id}");
        self.emit(HostHistoryEvent::FaultBegan { category: FaultCategory::DiskFault, text, brokers: vec![id] });
        Ok(match damaged {
            Some(CorruptedBatch { topic, partition, base_offset }) => format!(
                "On the disk of {id} the batch of {topic}-{partition} at offset {base_offset} is damaged: its next \
                 reader finds it."
            ),
            None => format!("On the disk of {id} the journal's last record is damaged: a start ends before it."),
        })
    }

    /// Damages the batch with an offset, or the last one, in a partition, or in the largest. `None`: nothing is flushed
    /// there, so the end of the journal is damaged.
    fn corrupt_running_broker(
        &self,
        id: BrokerId,
        store: &StoreFaultControl,
        partition: Option<PartitionId>,
        offset: Option<i64>,
    ) -> Result<Option<CorruptedBatch>, String> {
        let broker_state = self
            .fetch_snapshots(&BTreeMap::from([(
                id,
                BrokerSnapshotScope { groups: Some(Vec::new()), ..BrokerSnapshotScope::default() },
            )]))
            .into_iter()
            .find(|snapshot| snapshot.broker == id);
        let broker_state = broker_state.ok_or_else(|| format!("broker {id} does not answer"))?;
        let selected = broker_state
            .replicas
            .iter()
            .filter(|replica| partition.is_none_or(|selected| selected == replica.partition));
        let replica = selected.max_by_key(|replica| replica.size_bytes);
        let replica = replica.ok_or_else(|| format!("broker {id} has no such replica"))?;
        let damaged = store.corrupt_flushed_batch(replica.log, offset).map_err(|error| error.to_string())?;
        if damaged.is_none() {
            if partition.is_some() {
                return Err("no such batch is flushed: its next flush is what can be damaged".to_owned());
            }
            store.corrupt_journal_tail(replica.log);
        }
        let topic = broker_state.image.topics.get(&replica.partition.topic).map_or("?", |topic| topic.name.as_str());
        let partition = replica.partition.partition;
        Ok(damaged.map(|base_offset| CorruptedBatch { topic: topic.to_owned(), partition, base_offset }))
    }

    /// As [`Supervisor::corrupt_running_broker`]; where no partition is named, what is in the journal alone comes first.
    fn corrupt_stopped_broker(
        &self,
        id: BrokerId,
        partition: Option<PartitionId>,
        offset: Option<i64>,
    ) -> Result<Option<CorruptedBatch>, String> {
        let directory = self.broker_directory(id);
        if partition.is_none()
            && kafkarium_storage::corrupt_journal_tail(&directory).map_err(|error| error.to_string())?
        {
            return Ok(None);
        }
        match kafkarium_storage::corrupt_flushed_batch(&directory, partition, offset)
            .map_err(|error| error.to_string())?
        {
            Some(damaged) => Ok(Some(damaged)),
            None => Err(format!("no such batch is flushed on the disk of {id}")),
        }
    }

    /// Sets how far a broker's wall clock is wrong; zero corrects it.
    pub(super) fn skew_clock(&self, id: BrokerId, milliseconds: i64) {
        if let Some(slot) = self.lock_brokers().get(&id) {
            slot.skew_ms.store(milliseconds, Ordering::Relaxed);
        }
        let text = format!("clock skew {id} {}", SkewMillis { millis: milliseconds });
        let before = format!("clock skew {id} ");
        self.host.lock_observer().end_faults(|fault| fault.starts_with(&before));
        self.emit(if milliseconds == 0 {
            HostHistoryEvent::FaultEnded { text, broker: Some(id) }
        } else {
            HostHistoryEvent::FaultBegan { category: FaultCategory::Clock, text, brokers: vec![id] }
        });
    }

    /// Ends every fault of links, messages, disks and clocks, and resumes suspended brokers.
    pub(super) fn heal(&self) {
        self.lock_faults().heal_count += 1;
        let links: Vec<_> = self.host.with_link_faults(|links| links.faulty_links().map(|(link, _)| link).collect());
        for link in links {
            self.host.update_link_faults(link, |faults| *faults = LinkFaults::default());
        }
        for service in self.lock_brokers().values().filter_map(|slot| slot.service.as_ref()) {
            service.reload_link_faults();
        }
        self.host.clear_message_rules();
        let disks: Vec<BrokerId> = self.lock_faults().faulty_disks().map(|(id, _)| id).collect();
        for id in disks {
            self.heal_disk(id);
        }
        let ids: Vec<BrokerId> = self.lock_brokers().keys().copied().collect();
        for id in &ids {
            self.resume_broker(*id);
            let skew = self.lock_brokers().get(id).map_or(0, |slot| slot.skew_ms.load(Ordering::Relaxed));
            if skew != 0 {
                self.skew_clock(*id, 0);
            }
        }
        self.renew_expired_certs();
        self.host.lock_observer().end_all_faults();
        self.emit(HostHistoryEvent::FaultEnded { text: "everything healed".to_owned(), broker: None });
    }

    /// Every active fault, the newest first, with its text on the brokers' cards.
    pub(super) fn active_faults(&self) -> Vec<DisplayedFault> {
        let mut found = self.active_process_faults();
        let now = self.host.clock.now();
        found.extend(self.host.with_link_faults(|links| active_faults::describe_link_faults(links, now)));
        for (id, disk) in self.lock_faults().faulty_disks() {
            let undo = format!("disk heal {id}");
            if disk.is_full {
                found.push(
                    ActiveFaultDescription::new(FaultGlyphKind::Disk, format!("disk of {id} full"), &undo)
                        .with_broker_label(id, "full"),
                );
            }
            if disk.is_failing {
                found.push(
                    ActiveFaultDescription::new(FaultGlyphKind::Disk, format!("disk of {id} failing"), &undo)
                        .with_broker_label(id, "failing"),
                );
            }
            if !disk.delay.is_zero() {
                let by = active_faults::format_delay(disk.delay);
                found.push(
                    ActiveFaultDescription::new(FaultGlyphKind::Slow, format!("disk of {id} {by}"), &undo)
                        .with_broker_label(id, &by),
                );
            }
        }
        found.extend(self.auth_faults());
        let mut faults = self.lock_faults();
        let names: Vec<String> = found.iter().map(|found| found.text.clone()).collect();
        faults.prune_start_times(&names);
        let since = |text: &str| faults.get_or_insert_start_time(text, now).as_millis();
        active_faults::to_displayed_faults(found, since)
    }

    fn active_process_faults(&self) -> Vec<ActiveFaultDescription> {
        let mut found = Vec::new();
        for (id, slot) in self.lock_brokers().iter() {
            let down = match slot.status.phase() {
                BrokerThreadLifecycleState::Ended(BrokerExitReason::Stopped) => Some("stopped"),
                BrokerThreadLifecycleState::Ended(BrokerExitReason::Killed) => Some("killed"),
                BrokerThreadLifecycleState::Ended(BrokerExitReason::PowerLost) => Some("without power"),
                BrokerThreadLifecycleState::Ended(BrokerExitReason::Crashed { .. }) => Some("crashed"),
                _ => None,
            };
            if let Some(state) = down {
                found.push(ActiveFaultDescription::new(
                    FaultGlyphKind::Down,
                    format!("broker {id} {state}"),
                    &format!("start {id}"),
                ));
            } else if slot.status.is_suspended() {
                let undo = format!("resume {id}");
                found.push(ActiveFaultDescription::new(
                    FaultGlyphKind::Suspended,
                    format!("broker {id} suspended"),
                    &undo,
                ));
            }
            let skew = slot.skew_ms.load(Ordering::Relaxed);
            if skew != 0 {
                let by = active_faults::format_signed_ms(skew);
                let undo = format!("clock skew {id} +0s");
                found.push(
                    ActiveFaultDescription::new(FaultGlyphKind::Clock, format!("clock of {id} {by}"), &undo)
                        .with_broker_label(*id, &by),
                );
            }
        }
        found
    }
}
