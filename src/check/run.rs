//! The loop of a check: writes input records, reads outputs, and starts the service again when it exits.
//!
//! Invariants: all times are milliseconds of cluster time, which stands still while the machine is stalled. The sessions
//! and transactions of a process that has ended are ended before its successor starts.

use crate::ledger::{Output, PARTITIONS, RecordLedger};
use crate::options::{CheckError, CheckOptions, OutputSource, Scenario};
use crate::process::{FinishedKeysQuery, OutputTail, ProcessGroup, describe_exit, overload_factor};
use crate::traffic::{Action, LastRequest, OWN_CLIENT_PREFIX, ServiceRequest, SharedTraffic, Traffic, WriteOutcome};
use kafkarium_client::consumer::{Consumer, ConsumerOptions, StartOffset};
use kafkarium_client::producer::{Producer, ProducerOptions, ProducerRecord};
use kafkarium_client::transaction::{TransactionRecordsAndOffsets, TransactionalProducer, TxnProducerOptions};
use kafkarium_command::{Reply, parse_line, quote_word};
use kafkarium_live::LiveCluster;
use kafkarium_net::{TcpClientDriver, wall_ms};
use kafkarium_protocol::records;
use rustix::process::Signal;
use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;
use tokio::runtime::Runtime;

/// The longest wait of one turn of the loop.
const TICK: Duration = Duration::from_millis(10);
/// Under load each partition gets a record this often, unless too many lack their output.
const FEED_INTERVAL_MS: u64 = 50;
/// That limit is what the service finishes in a second, within these bounds.
const UNFINISHED_MIN: usize = 9;
const UNFINISHED_MAX: usize = 30;
/// The pause between two runs of the command for finished keys.
const QUERY_INTERVAL_MS: u64 = 150;
/// How long the brokers get to notice the closed connections of a process that has ended.
const CLOSE_DELAY_MS: u64 = 150;
/// A member that has closed its connection and blocks a rebalance for this long is evicted.
const SILENT_MEMBER_MS: u64 = 5_000;
/// How long a service may take to end after SIGTERM; then it is killed.
const SHUTDOWN_TIMEOUT_MS: u64 = 5_000;
/// After a fault, further records test whether the service works, at this interval while it makes no progress.
const PROBE_INTERVAL_MS: u64 = 2_000;
/// How long the service gets for late outputs before the next scenario begins.
const QUIET_MS: u64 = 1_000;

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

/// The state of a running check.
pub(crate) struct CheckRun<'a> {
    pub cluster: &'a LiveCluster,
    pub options: &'a CheckOptions,
    cancel: &'a AtomicBool,
    traffic: Arc<SharedTraffic>,
    producer: TcpClientDriver<Producer>,
    reader: TcpClientDriver<Consumer>,
    runtime: Runtime,
    /// The index of each input record in flight, by the producer's number.
    in_flight: BTreeMap<u64, usize>,
    pub ledger: RecordLedger,
    pub scenario: Scenario,
    /// When the next records are written; `None` without load.
    next_feed_ms: Option<u64>,
    unfinished_max: usize,
    query: Option<FinishedKeysQuery>,
    next_query_ms: u64,
    /// How many of the service's writes were searched for dead letters.
    searched_writes: usize,
    pub instances: Vec<Instance>,
    pub tail: OutputTail,
    pub query_errors: OutputTail,
    pub interruptions: Vec<(u64, Interruption)>,
    /// When the sessions of processes that have ended are ended.
    cleanup_at_ms: Option<u64>,
    /// How long the service takes from its start until it works.
    pub startup_ms: u64,
}

impl<'a> CheckRun<'a> {
    /// Creates the topics, and starts to watch the brokers' clients.
    pub(crate) fn new(
        cluster: &'a LiveCluster,
        options: &'a CheckOptions,
        cancel: &'a AtomicBool,
    ) -> Result<Self, CheckError> {
        let traffic = Arc::new(SharedTraffic::new(options.reads.as_deref(), options.writes()));
        cluster.set_interceptor(Arc::clone(&traffic) as _);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (bootstrap, client_id) = (cluster.bootstrap_servers(), format!("{OWN_CLIENT_PREFIX}-check"));
        let watched: Vec<String> =
            options.reads.as_ref().and(options.writes()).map(str::to_owned).into_iter().collect();
        let reading = ConsumerOptions {
            start: StartOffset::Earliest,
            read_committed: true,
            max_wait_ms: 100,
            ..Default::default()
        };
        let reader =
            if watched.is_empty() { Consumer::new_unassigned(reading) } else { Consumer::new(&watched, reading) };
        let run = CheckRun {
            cluster,
            options,
            cancel,
            traffic,
            producer: TcpClientDriver::new(Producer::new(ProducerOptions::default()), &bootstrap, &client_id),
            reader: TcpClientDriver::new(reader, &bootstrap, &client_id),
            runtime,
            in_flight: BTreeMap::new(),
            ledger: RecordLedger::new(wall_ms()),
            scenario: Scenario::NoFaults,
            next_feed_ms: None,
            unfinished_max: UNFINISHED_MAX,
            query: None,
            next_query_ms: 0,
            searched_writes: 0,
            instances: Vec::new(),
            tail: OutputTail::default(),
            query_errors: OutputTail::default(),
            interruptions: Vec::new(),
            cleanup_at_ms: None,
            startup_ms: 0,
        };
        let topics = options.reads.iter().chain(&options.other_topics).map(String::as_str).chain(options.writes());
        for topic in topics.collect::<BTreeSet<_>>() {
            execute_line(cluster, &format!("topic create {} --partitions {PARTITIONS}", quote_word(topic)))?;
        }
        Ok(run)
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.cluster.now_ms()
    }

    pub(crate) fn traffic(&self) -> MutexGuard<'_, Traffic> {
        self.traffic.lock()
    }

    /// Takes what is known of the service's requests, at the end of the check.
    pub(crate) fn take_traffic(&self) -> Traffic {
        std::mem::take(&mut self.traffic())
    }

    /// The time without progress after which the service is stuck. It may have to start first, and to wait for a processor.
    pub(crate) fn stuck_ms(&self) -> u64 {
        let timeout = self.options.stuck_after.mul_f64(overload_factor());
        u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX / 4) + self.startup_ms
    }

    /// Applies a rule to the held requests and to all later ones.
    pub(crate) fn set_rule(&self, rule: impl FnMut(&ServiceRequest) -> Action + Send + 'static) {
        self.traffic().set_rule(Some(Box::new(rule)));
        self.cluster.retry_held_requests();
    }

    /// Lets the held requests and all later ones pass.
    pub(crate) fn clear_rule(&self) {
        self.traffic().set_rule(None);
        self.cluster.retry_held_requests();
    }

    /// Starts the load, unless the service only produces.
    pub(crate) fn start_load(&mut self) {
        self.next_feed_ms = self.options.reads.as_ref().map(|_| 0);
    }

    /// Runs until a condition is true, or for `limit_ms`. Returns whether it is true.
    pub(crate) fn wait(
        &mut self,
        limit_ms: u64,
        mut is_done: impl FnMut(&mut Self) -> bool,
    ) -> Result<bool, CheckError> {
        let until = self.now_ms() + limit_ms;
        while !is_done(self) {
            if self.now_ms() >= until {
                return Ok(false);
            }
            self.tick()?;
        }
        Ok(true)
    }

    /// Lets a fault last.
    pub(crate) fn run_for(&mut self, duration_ms: u64) -> Result<(), CheckError> {
        self.wait(duration_ms, |_| false).map(drop)
    }

    /// Waits for the first request that the rule does not let pass.
    pub(crate) fn wait_for_trigger(&mut self, limit_ms: u64) -> Result<Option<ServiceRequest>, CheckError> {
        self.wait(limit_ms, |run| run.traffic().trigger.is_some())?;
        Ok(self.traffic().trigger.clone())
    }

    /// Executes a line of the command language, while the load and the supervision continue.
    pub(crate) fn execute(&mut self, line: &str) -> Result<(), CheckError> {
        let (cluster, line) = (self.cluster.clone(), line.to_owned());
        let command =
            std::thread::Builder::new().name("command".to_owned()).spawn(move || execute_line(&cluster, &line))?;
        while !command.is_finished() {
            self.tick()?;
        }
        command.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    fn tick(&mut self) -> Result<(), CheckError> {
        if self.cancel.load(Ordering::Acquire) {
            return Err(CheckError::Interrupted);
        }
        self.runtime.block_on(async {
            tokio::select! {
                () = self.producer.step(TICK) => {}
                () = self.reader.step(TICK) => {}
            }
        });
        let now_ms = self.now_ms();
        for report in self.producer.client.take_delivery_reports() {
            let failed = |error| CheckError::Cluster { line: "produce".to_owned(), reason: format!("{error}") };
            let index = self.in_flight.remove(&report.record).expect("a record that was sent");
            self.ledger.records[index].offset = Some(report.outcome.map_err(failed)?);
        }
        for read in self.reader.client.take_records() {
            let key = self.options.matcher.input_key(read.record.key.as_deref(), read.record.value.as_deref());
            let position = Some((read.partition.partition, read.record.offset));
            self.ledger.add_output(key, Output { at_ms: now_ms, position });
        }
        if self.next_feed_ms.is_some_and(|at_ms| at_ms <= now_ms)
            && self.ledger.missing(self.scenario).count() < self.unfinished_max
        {
            self.next_feed_ms = Some(now_ms + FEED_INTERVAL_MS);
            self.feed()?;
        }
        self.find_dead_letters();
        self.query_finished_keys(now_ms)?;
        self.supervise(now_ms)
    }

    fn new_record(&mut self, partition: i32) -> Result<(usize, ProducerRecord), CheckError> {
        let index = self.ledger.add(self.scenario, partition);
        let key = &self.ledger.records[index].key;
        let record = ProducerRecord {
            topic: self.options.reads.clone().unwrap_or_default(),
            partition: Some(partition),
            key: Some(key.clone().into()),
            value: Some(self.options.input.value(index, key).map_err(CheckError::Input)?.into()),
            headers: Vec::new(),
            timestamp_ms: wall_ms(),
        };
        Ok((index, record))
    }

    /// Writes one record to each partition.
    pub(crate) fn feed(&mut self) -> Result<(), CheckError> {
        for partition in 0..PARTITIONS {
            let (index, record) = self.new_record(partition)?;
            let now_ms = self.producer.now_ms();
            self.in_flight.insert(self.producer.client.send(now_ms, record), index);
        }
        Ok(())
    }

    /// Writes one record to each partition in a transaction, and aborts it.
    pub(crate) fn feed_aborted(&mut self) -> Result<(), CheckError> {
        let mut records = Vec::new();
        for partition in 0..PARTITIONS {
            let (index, record) = self.new_record(partition)?;
            self.ledger.records[index].is_aborted = true;
            records.push(record);
        }
        let id = format!("{OWN_CLIENT_PREFIX}-check");
        let mut producer = TransactionalProducer::new(TxnProducerOptions {
            transactional_id: id.clone(),
            transaction_timeout_ms: 60_000,
            request_timeout_ms: 5_000,
            retry_backoff_ms: 50,
        });
        producer.begin(TransactionRecordsAndOffsets { records, offsets: None, commits: false });
        let mut driver = TcpClientDriver::new(producer, &self.cluster.bootstrap_servers(), &id);
        let has_ended = self.wait(self.stuck_ms(), |run| {
            run.runtime.block_on(driver.step(TICK));
            driver.client.take_outcome().is_some()
        })?;
        has_ended
            .then_some(())
            .ok_or_else(|| CheckError::Cluster { line: "abort".to_owned(), reason: "timeout".to_owned() })
    }

    /// After a final error, a record that the service writes to another topic is not lost.
    fn find_dead_letters(&mut self) {
        if self.scenario != Scenario::FinalError {
            return;
        }
        let writes = self.traffic().writes[self.searched_writes..].to_vec();
        let Some(failed) = writes.iter().position(|write| matches!(write.outcome, WriteOutcome::Failed(_))) else {
            return;
        };
        self.searched_writes += failed;
        let is_internal = |topic: &str| topic.ends_with("-changelog") || topic.ends_with("-repartition");
        let others = writes[failed..].iter().filter(|write| Some(&*write.topic) != self.options.writes());
        for write in others.filter(|write| write.outcome == WriteOutcome::Acknowledged && !is_internal(&write.topic)) {
            for record in write.batch.iter().flat_map(|batch| records::decode(batch).unwrap_or_default()) {
                let texts = [&record.key, &record.value]
                    .map(|part| String::from_utf8_lossy(part.as_deref().unwrap_or_default()));
                let inputs = self.ledger.records.iter_mut().filter(|input| input.scenario == Scenario::FinalError);
                inputs.for_each(|input| input.is_dead_letter |= texts.iter().any(|text| text.contains(&input.key)));
            }
        }
    }

    /// Starts a scenario.
    pub(crate) fn begin(&mut self, scenario: Scenario) {
        let times = || self.ledger.of_scenario(Scenario::NoFaults).filter_map(|it| Some(it.outputs.first()?.at_ms));
        let duration_ms = times().max().zip(times().min()).map_or(0, |(last, first)| last - first);
        let per_second = times().count() * 1_000 / usize::try_from(duration_ms).unwrap_or(usize::MAX).max(1);
        self.unfinished_max = per_second.clamp(UNFINISHED_MIN, UNFINISHED_MAX);
        let searched_writes = self.traffic().writes.len();
        (self.scenario, self.searched_writes) = (scenario, searched_writes);
        self.cluster.add_note(format!("check: {}", scenario.description()));
    }

    fn query_finished_keys(&mut self, now_ms: u64) -> Result<(), CheckError> {
        let OutputSource::Command(line) = &self.options.output else { return Ok(()) };
        if let Some(query) = self.query.take_if(|query| query.is_done()) {
            self.ledger.add_finished_keys(&query.into_output(), now_ms);
            self.next_query_ms = now_ms + QUERY_INTERVAL_MS;
        } else if self.query.is_none() && now_ms >= self.next_query_ms && !self.ledger.records.is_empty() {
            let unfinished = self.ledger.records.iter().filter(|record| record.outputs.is_empty());
            let keys = unfinished.map(|record| format!("{}\n", record.key)).collect();
            let command = self.build_command(&["/bin/sh", "-c", line], 0);
            self.query = Some(FinishedKeysQuery::spawn(command, &self.query_errors, keys)?);
        }
        Ok(())
    }

    fn build_command(&self, words: &[impl AsRef<str>], instance: usize) -> Command {
        let values = [
            ("{bootstrap}", "KAFKA_BOOTSTRAP_SERVERS", self.cluster.bootstrap_servers()),
            ("{registry}", "SCHEMA_REGISTRY_URL", self.options.registry_url.clone()),
            ("{instance}", "KAFKARIUM_INSTANCE", (instance + 1).to_string()),
            ("{dir}", "KAFKARIUM_CHECK_DIR", self.options.dir.display().to_string()),
        ];
        let fill =
            |word: &str| values.iter().fold(word.to_owned(), |word, (place, _, value)| word.replace(place, value));
        let mut command = Command::new(fill(words[0].as_ref()));
        command.args(words[1..].iter().map(|word| fill(word.as_ref())));
        command.envs(values.iter().map(|(_, name, value)| (name, value)));
        command
    }

    /// Starts another instance, which is started again after an exit if `restarts`.
    pub(crate) fn start_instance(&mut self, restarts: bool) -> Result<(), CheckError> {
        let command = self.build_command(&self.options.command, self.instances.len());
        let earlier_ids = self.traffic().fencing_ids.clone();
        let process = Some(ProcessGroup::spawn(command, &self.tail, false)?);
        self.instances.push(Instance { process, restarts, earlier_ids, is_stopping: false });
        self.cluster.add_note(format!("instance {} starts", self.instances.len()));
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
        self.cluster.add_note(format!("instance {} {event}", instance + 1));
        self.interruptions.push((self.now_ms(), interruption));
    }

    pub(crate) fn signal(&mut self, instance: usize, signal: Signal) {
        self.instances[instance].process.iter().for_each(|process| process.signal(signal));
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
            self.record_interruption(instance, Interruption::Killed);
            self.on_process_ended(instance);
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
        (self.instances[instance].process, self.instances[instance].is_stopping) = (None, false);
        if self.instances.iter().all(|instance| instance.process.is_none()) {
            self.traffic().abandon_connections();
        }
        self.cleanup_at_ms = Some(self.now_ms() + CLOSE_DELAY_MS);
    }

    fn supervise(&mut self, now_ms: u64) -> Result<(), CheckError> {
        for index in 0..self.instances.len() {
            let Instance { process: Some(process), is_stopping, .. } = &mut self.instances[index] else { continue };
            // A shell ends with SIGTERM at once, while the service that it has started still shuts down.
            if let Some(status) = process.exit_status().filter(|_| !*is_stopping || process.has_ended()) {
                self.record_interruption(index, Interruption::Exited(describe_exit(status)));
                self.on_process_ended(index);
            }
        }
        if self.cleanup_at_ms.take_if(|at_ms| *at_ms <= now_ms).is_none() {
            let last_join_ms = self.traffic().joins.last().copied().unwrap_or(0);
            // A client that restarts its consumer can leave a member behind, and would wait for that session's timeout.
            self.evict_members(|traffic, last| {
                traffic.is_closed(last.connection)
                    && last.at_ms < last_join_ms
                    && last.at_ms + SILENT_MEMBER_MS < now_ms
            });
            return Ok(());
        }
        self.evict_members(|traffic, last| traffic.is_closed(last.connection));
        let mut traffic = self.traffic();
        let ids = traffic.transactional_ids.iter().filter(|(_, last)| traffic.is_closed(last.connection));
        traffic.orphaned_ids = ids.map(|(id, _)| id.clone()).collect();
        drop(traffic);
        self.abort_orphaned_transactions();
        for index in 0..self.instances.len() {
            if self.instances[index].restarts && self.instances[index].process.is_none() {
                let command = self.build_command(&self.options.command, index);
                self.instances[index].process = Some(ProcessGroup::spawn(command, &self.tail, false)?);
            }
        }
        Ok(())
    }

    /// Ends the sessions of members, as their timeouts would.
    pub(crate) fn evict_members(&self, is_gone: impl Fn(&Traffic, &LastRequest) -> bool) {
        let traffic = self.traffic();
        let gone: Vec<_> =
            traffic.members.iter().filter(|(_, last)| is_gone(&traffic, last)).map(|(id, _)| id.clone()).collect();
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
    fn abort_orphaned_transactions(&self) {
        let orphaned = self.traffic().orphaned_ids.clone();
        for id in &orphaned {
            // It fails if the transaction has ended.
            let _ = execute_line(self.cluster, &format!("transaction abort -- {}", quote_word(id)));
        }
    }

    /// Ends the load, and waits until the service has caught up. Returns false if it is stuck.
    ///
    /// Records may still lack their output then: the service has committed them, or has ignored them for the whole timeout.
    pub(crate) fn settle(&mut self) -> Result<bool, CheckError> {
        self.next_feed_ms = None;
        if self.options.reads.is_none() {
            return self.wait_for_write();
        }
        let (scenario, first_probe) = (self.scenario, self.ledger.records.len());
        let (mut progress_ms, mut probe_ms, mut finished) = (self.now_ms(), self.now_ms(), 0);
        self.feed()?;
        loop {
            self.tick()?;
            let now_ms = self.now_ms();
            let (earlier, probes) = self.ledger.records.split_at(first_probe);
            let is_working = probes.chunks(PARTITIONS as usize).any(|round| !round.iter().any(|it| it.lacks_output()));
            // Probes of single partitions are no progress: another partition may be blocked.
            let counted = if is_working { &self.ledger.records } else { earlier };
            let count = counted.iter().filter(|record| !record.lacks_output()).count();
            if std::mem::replace(&mut finished, count) != count {
                progress_ms = now_ms;
            }
            let traffic = self.traffic();
            let is_committed =
                self.ledger.missing(scenario).all(|it| traffic.commit_past(it.partition, it.offset).is_some());
            drop(traffic);
            let is_quiet = now_ms >= progress_ms + QUIET_MS || self.ledger.missing(scenario).next().is_none();
            if is_working && is_committed && is_quiet || now_ms >= progress_ms + self.stuck_ms() {
                return Ok(is_working);
            }
            if !is_working && now_ms >= progress_ms.max(probe_ms) + PROBE_INTERVAL_MS {
                probe_ms = now_ms;
                // The last request of a killed process may have opened a transaction after the first attempt.
                self.abort_orphaned_transactions();
                self.feed()?;
            }
        }
    }

    /// Waits until the output topic acknowledges a new write.
    fn wait_for_write(&mut self) -> Result<bool, CheckError> {
        let known = self.traffic().writes.len();
        self.wait(self.stuck_ms(), |run| {
            let traffic = run.traffic();
            let mut new = traffic.writes[known..].iter();
            new.any(|write| write.outcome == WriteOutcome::Acknowledged && Some(&*write.topic) == run.options.writes())
        })
    }
}

fn execute_line(cluster: &LiveCluster, line: &str) -> Result<(), CheckError> {
    let failed = |reason| CheckError::Cluster { line: line.to_owned(), reason };
    match cluster.execute(parse_line(line).map_err(|error| failed(error.to_string()))?) {
        Reply::Done { .. } => Ok(()),
        Reply::Failed { reason, .. } => Err(failed(reason)),
    }
}
