//! Starts, signals and restarts the instances of the service.
//!
//! Invariant: the sessions and transactions of a process that has ended are ended before its
//! successor starts.

use super::{CheckRun, execute_line};
use crate::options::CheckError;
use crate::process::{ProcessGroup, describe_exit};
use crate::shell::fill_placeholders;
use crate::traffic::{LastRequest, Traffic};
use kafkarium_command::{Reply, parse_line, quote_word};
use rustix::process::Signal;
use std::collections::BTreeSet;
use std::process::Command;

/// How long the brokers get to notice the closed connections of a process that has ended.
const CLOSE_DELAY_MS: u64 = 150;
/// How long after the end of a process a closed connection is still taken for one of its own.
const LATE_CLOSE_MS: u64 = 3_000;
/// A member that has closed its connection and blocks a rebalance for this long is evicted.
const SILENT_MEMBER_MS: u64 = 5_000;
/// How long a service may take to end after SIGTERM; then it is killed.
const SHUTDOWN_TIMEOUT_MS: u64 = 5_000;

/// Why the work of an instance was interrupted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Interruption {
    Killed,
    Terminated,
    Suspended,
    /// It has ended by itself, with this status.
    Exited(String),
}

/// An instance of the service, through its restarts.
pub(crate) struct Instance {
    /// `None` between an exit and the restart.
    pub process: Option<ProcessGroup>,
    pub restarts: bool,
    /// The ids that other instances had before it started.
    earlier_ids: BTreeSet<(&'static str, String)>,
    /// It has got SIGTERM.
    is_stopping: bool,
}

impl CheckRun<'_> {
    /// The placeholders of an instance, each with its variable and its value.
    fn placeholders(&self, instance: usize) -> [(&'static str, &'static str, String); 4] {
        [
            ("{bootstrap}", "KAFKA_BOOTSTRAP_SERVERS", self.cluster.bootstrap_servers()),
            ("{registry}", "SCHEMA_REGISTRY_URL", self.options.registry_url.clone()),
            ("{instance}", "KAFKARIUM_INSTANCE", (instance + 1).to_string()),
            ("{dir}", "KAFKARIUM_CHECK_DIR", self.options.dir.display().to_string()),
        ]
    }

    fn service_command(&self, instance: usize) -> Command {
        let values = self.placeholders(instance);
        let fill = |word: &String| {
            values.iter().fold(word.clone(), |word, (place, _, value)| word.replace(place, value))
        };

        let mut command = Command::new(fill(&self.options.command[0]));
        command.args(self.options.command[1..].iter().map(fill));
        command.envs(values.iter().map(|(_, name, value)| (name, value)));
        command
    }

    /// A user's shell command, with the placeholders of the first instance and further ones.
    pub(super) fn shell_command(&self, line: &str, further: &[(&'static str, String)]) -> Command {
        let values = self.placeholders(0);
        let places = values
            .iter()
            .map(|(place, _, value)| (*place, value.clone()))
            .chain(further.iter().cloned());

        let mut command = Command::new("/bin/sh");
        command.args(["-c", &fill_placeholders(line, &places.collect::<Vec<_>>())]);
        command.envs(values.iter().map(|(_, name, value)| (name, value)));
        command
    }

    /// Starts another instance, which is started again after an exit if `restarts`.
    pub(crate) fn start_instance(&mut self, restarts: bool) -> Result<(), CheckError> {
        let command = self.service_command(self.instances.len());
        let earlier_ids = self.traffic().fencing_ids.clone();
        let process = Some(ProcessGroup::spawn(command, &self.log, false)?);
        self.instances.push(Instance { process, restarts, earlier_ids, is_stopping: false });
        self.add_note(&format!("instance {} starts", self.instances.len()));
        Ok(())
    }

    /// Forgets the last instance, so that another one can have its ids.
    pub(crate) fn remove_instance(&mut self) {
        if let Some(instance) = self.instances.pop() {
            self.traffic().fencing_ids = instance.earlier_ids;
        }
    }

    fn record_interruption(&mut self, instance: usize, interruption: Interruption) {
        let event = match &interruption {
            Interruption::Killed => "is killed".to_owned(),
            Interruption::Terminated => "gets SIGTERM".to_owned(),
            Interruption::Suspended => "is suspended".to_owned(),
            Interruption::Exited(status) => format!("ends with {status}"),
        };

        self.add_note(&format!("instance {} {event}", instance + 1));
        self.interruptions.push((self.now_ms(), interruption));
    }

    pub(crate) fn signal(&mut self, instance: usize, signal: Signal) {
        if let Some(process) = &self.instances[instance].process {
            process.signal(signal);
        }

        if signal == Signal::STOP {
            self.record_interruption(instance, Interruption::Suspended);
        } else if signal == Signal::TERM {
            self.instances[instance].is_stopping = true;
            self.record_interruption(instance, Interruption::Terminated);
        }
    }

    /// Kills an instance. Its requests in flight are lost.
    pub(crate) fn kill(&mut self, instance: usize) {
        if self.instances[instance].process.is_some() {
            // In this order, no request of the process has a later time than its end.
            self.on_process_ended(instance);
            self.record_interruption(instance, Interruption::Killed);
        }
    }

    /// Waits for the end of an instance that has got SIGTERM, and kills it after a timeout.
    pub(crate) fn wait_for_shutdown(&mut self, instance: usize) -> Result<(), CheckError> {
        if !self.wait(SHUTDOWN_TIMEOUT_MS, |run| !run.instances[instance].is_stopping)? {
            self.kill(instance);
        }
        Ok(())
    }

    pub(crate) fn is_stopping(&self, instance: usize) -> bool {
        self.instances[instance].is_stopping
    }

    fn on_process_ended(&mut self, instance: usize) {
        self.instances[instance].process = None;
        self.instances[instance].is_stopping = false;
        if self.instances.iter().all(|instance| instance.process.is_none()) {
            self.traffic().abandon_connections();
        }
        self.ended_at_ms = Some(self.now_ms());
        self.cleanup_at_ms = Some(self.now_ms() + CLOSE_DELAY_MS);
    }

    /// Notices the processes that have ended. When the brokers have had time to see their closed
    /// connections, it ends their sessions and transactions, and starts them again.
    pub(super) fn supervise(&mut self, now_ms: u64) -> Result<(), CheckError> {
        for index in 0..self.instances.len() {
            let Instance { process: Some(process), is_stopping, .. } = &mut self.instances[index]
            else {
                continue;
            };
            // A shell ends with SIGTERM at once, while the service that it has started still shuts
            // down.
            if let Some(status) = process.exit_status()
                && (!*is_stopping || process.has_ended())
            {
                self.on_process_ended(index);
                self.record_interruption(index, Interruption::Exited(describe_exit(status)));
            }
        }

        if self.is_cluster_down {
            return Ok(());
        }
        if self.cleanup_at_ms.is_none_or(|at_ms| now_ms < at_ms) {
            self.evict_leftover_members(now_ms);
            return Ok(());
        }
        self.cleanup_at_ms = None;

        self.evict_members(|traffic, last| traffic.is_closed(last.connection));
        let mut traffic = self.traffic();
        let ids =
            traffic.transactional_ids.iter().filter(|(_, last)| traffic.is_closed(last.connection));
        traffic.orphaned_ids = ids.map(|(id, _)| id.clone()).collect();
        drop(traffic);
        self.abort_orphaned_transactions();

        for index in 0..self.instances.len() {
            if self.instances[index].restarts && self.instances[index].process.is_none() {
                let command = self.service_command(index);
                self.instances[index].process =
                    Some(ProcessGroup::spawn(command, &self.log, false)?);
            }
        }
        Ok(())
    }

    /// Evicts the members with a closed connection that the cleanup after an exit does not reach.
    fn evict_leftover_members(&self, now_ms: u64) {
        // A client that restarts its consumer can leave a member behind, and would wait for that
        // session's timeout.
        let last_join_ms = self.traffic().joins.last().copied().unwrap_or(0);
        self.evict_members(|traffic, last| {
            traffic.is_closed(last.connection)
                && last.at_ms < last_join_ms
                && last.at_ms + SILENT_MEMBER_MS < now_ms
        });

        // On a busy machine, a broker notices a closed connection only after the cleanup.
        if let Some(ended_ms) = self.ended_at_ms
            && now_ms < ended_ms + LATE_CLOSE_MS
        {
            self.evict_members(|traffic, last| {
                traffic.is_closed(last.connection) && last.at_ms <= ended_ms + CLOSE_DELAY_MS
            });
        }
    }

    /// Ends the sessions of members, as their timeouts would.
    pub(crate) fn evict_members(&self, is_gone: impl Fn(&Traffic, &LastRequest) -> bool) {
        let traffic = self.traffic();
        let gone: Vec<_> = traffic
            .members
            .iter()
            .filter(|(_, last)| is_gone(&traffic, last))
            .map(|(id, _)| id.clone())
            .collect();
        drop(traffic);

        for id in gone {
            let line = format!("evict -- {} {}", quote_word(&id.0), quote_word(&id.1));
            let is_final = match self.cluster.execute(parse_line(&line).expect("a line of ours")) {
                Reply::Failed { exit_code, .. } => exit_code != Reply::TIMED_OUT,
                Reply::Done { .. } => true,
            };
            if is_final {
                self.traffic().members.remove(&id);
            }
        }
    }

    /// Aborts the transactions of processes that have ended, as their timeouts would.
    pub(super) fn abort_orphaned_transactions(&self) {
        let orphaned = self.traffic().orphaned_ids.clone();
        for id in &orphaned {
            // It fails if the transaction has ended.
            let _ = execute_line(self.cluster, &format!("transaction abort -- {}", quote_word(id)));
        }
    }
}
