//! Pauses and slows the program's own background consumers: the only faults on an attached cluster.

use super::handle::AttachedCluster;
use kafkarium_base::time::Instant;
use kafkarium_command::{Command, ConsumeCommand, Reply};
use kafkarium_faults::{FaultEdit, FaultTarget, LinkFaultTable, fault_edits};
use kafkarium_workload::commands::{WorkloadLauncher, execute_consume};

impl AttachedCluster {
    /// Executes `consume …`, and updates the faults of the background consumers.
    pub(super) fn execute_consume(&self, command: &ConsumeCommand) -> Reply {
        let mut clients = &self.inner.workload;
        let reply = execute_consume(&mut clients, command);
        let now = Instant::from_millis(self.inner.now_ms());
        let observed = &mut *self.inner.lock_state();
        let faults = &mut observed.consumer_faults;
        let mut names = faults.faulty_consumers();
        faults.apply(&fault_edits(&Command::Consume(command.clone())).unwrap_or_default(), now);
        names.extend(faults.faulty_consumers());
        for name in names {
            let Some(group) = clients.consumer_group(&name) else {
                faults.apply(&[FaultEdit::Heal(FaultTarget::Consumer(name))], now);
                continue;
            };
            faults.set_consumer_group(&name, &group);
            let combined = faults.consumer_faults(&name);
            clients.set_consumer_faults(&name, combined.is_paused, combined.rate);
        }
        observed.observer.set_faults(faults.list(&LinkFaultTable::default(), now));
        reply
    }
}
