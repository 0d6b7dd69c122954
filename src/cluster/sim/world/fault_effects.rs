//! The physical effects of faults in a simulated cluster.

use super::disk::DiskFailureMode;
use super::{SimProcessState, World};
use crate::clients::SimWorkloadClient;
use kafkarium_faults::{DiskFault, Fault, FaultEdit, FaultTarget, Link, LinkFault};
use std::time::Duration;

impl World {
    /// Applies an edit of a seed's plan.
    pub(crate) fn edit_faults(&mut self, edit: FaultEdit) {
        let target = edit.target();
        self.faults.apply(&[edit], self.now);
        self.apply_faults(&target);
    }

    /// Makes a target behave as [`World::faults`] describes it.
    pub(crate) fn apply_faults(&mut self, target: &FaultTarget) {
        match *target {
            FaultTarget::Link(link @ (from, to)) => {
                let released = self.links.set_faults(link, self.faults.link_faults(link));
                if !released.is_empty() {
                    *self.counts.entry("bursts of held messages").or_default() += 1;
                }
                for message in released {
                    self.schedule_delivery(from, to, self.now, message);
                }

                for ((from, to), message) in self.links.take_retransmissions(link, self.now) {
                    self.send_peer_message(from, to, message);
                }
                self.send_stalled_messages(link);
            }
            FaultTarget::Disk(id) => {
                let Some(node) = self.nodes.get_mut(&id) else { return };
                node.write_delay = self.faults.disk_faults(id).delay;

                // A simulated disk fails in one way at a time: the newest.
                node.disk.set_fault(self.faults.injected().rev().find_map(|fault| match *fault {
                    Fault::Disk(broker, DiskFault::Full) if broker == id => {
                        Some(DiskFailureMode::Full)
                    }
                    Fault::Disk(broker, DiskFault::Failing) if broker == id => {
                        Some(DiskFailureMode::Failing)
                    }
                    _ => None,
                }));
            }
            FaultTarget::Clock(id) => {
                let Some(node) = self.nodes.get_mut(&id) else { return };
                node.skew_ms = self.faults.clock_skew_ms(id);
            }
            FaultTarget::Consumer(ref name) => self.apply_consumer_faults(name),
            // Each message and each new connection reads the set.
            FaultTarget::Messages | FaultTarget::Requests(_) | FaultTarget::Certificate(_) => {}
            // Processes have methods of their own, and simulated clients do not log in.
            FaultTarget::Process(_) | FaultTarget::User(_) => {}
        }
    }

    fn apply_consumer_faults(&mut self, name: &str) {
        let found =
            self.clients.iter_mut().find_map(|(id, client)| match client.as_workload_mut()? {
                SimWorkloadClient::GroupMember(consumer)
                    if consumer.name == name && consumer.is_running() =>
                {
                    Some((*id, consumer))
                }
                _ => None,
            });
        let Some((id, consumer)) = found else { return };

        let faults = self.faults.consumer_faults(name);
        let rate = faults.rate.or(consumer.initial_rate);
        consumer.set_rate(rate, self.now);
        if faults.is_paused {
            self.pause_client(id);
        } else {
            self.resume_client(id);
        }
    }

    /// Lists the processes that do not run, and the cuts and delays of a seed's plan, in
    /// [`World::faults`].
    pub(crate) fn observe_faults(&mut self) {
        let mut found = Vec::new();
        for (id, node) in &self.nodes {
            match node.power {
                SimProcessState::Off => found.push(Fault::Down(*id, node.last_exit)),
                SimProcessState::Suspended => found.push(Fault::Suspended(*id)),
                SimProcessState::On => {}
            }
        }
        for (ends, link) in self.network.faulty_links() {
            let delay = LinkFault::Delay {
                by: Duration::from_millis(link.delay_us_max / 1_000),
                jitter: Duration::ZERO,
            };
            found.push(Fault::Link(ends, if link.is_cut { LinkFault::Cut } else { delay }));
        }
        self.faults.set_observed(found, self.now);
    }

    /// Heals the cut or delay of a seed's plan on a link, if a command has removed it from
    /// [`World::faults`].
    pub(crate) fn end_removed_network_fault(&mut self, link: Link) {
        let target = FaultTarget::Link(link);
        if !self
            .faults
            .active(self.now)
            .any(|entry| entry.is_observed && entry.fault.target() == target)
        {
            self.network.heal_link(link);
        }
    }
}
