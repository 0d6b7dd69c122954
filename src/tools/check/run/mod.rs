//! The loop of a check: writes input records, reads outputs, and starts the service again when it
//! exits.
//!
//! Invariant: all times are milliseconds of cluster time, which stands still while the machine is
//! stalled.

mod input;
mod supervisor;

pub(crate) use supervisor::Interruption;

use crate::ledger::{PARTITIONS, RecordLedger};
use crate::options::{CheckError, CheckOptions, InputSource, OutputSource, Scenario};
use crate::process::{ShellJob, overload_factor};
use crate::record::{InputKind, InputRecord, Output};
use crate::service_log::ServiceLog;
use crate::traffic::{
    Action, OWN_CLIENT_PREFIX, ServiceRequest, SharedTraffic, Traffic, WriteOutcome,
    is_internal_topic,
};
use input::SendJob;
use kafkarium_client::consumer::{Consumer, ConsumerOptions, StartOffset};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::producer::{Producer, ProducerOptions};
use kafkarium_command::{Reply, parse_line, quote_word};
use kafkarium_live::LiveCluster;
use kafkarium_net::{TcpClientDriver, wall_ms};
use kafkarium_view::cluster_api::{
    ClusterApi, ClusterReportScope, PartitionReport, ReportItemSelection,
};
use parking_lot::MutexGuard;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use supervisor::Instance;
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
/// After a fault, further records test whether the service works, at this interval while it makes
/// no progress.
const PROBE_INTERVAL_MS: u64 = 2_000;
/// How long the service gets for late outputs before the next scenario begins.
const QUIET_MS: u64 = 1_000;
/// How long the brokers get to recover, and the pause between two looks at them.
const RECOVERY_MS: u64 = 60_000;
const REPORT_INTERVAL_MS: u64 = 50;
/// The most input commands that run at once under load.
const SEND_JOBS_MAX: usize = 6;

/// The state of a running check.
pub(crate) struct CheckRun<'a> {
    pub cluster: &'a LiveCluster,
    pub api: &'a dyn ClusterApi,
    pub options: &'a CheckOptions,
    cancel: &'a AtomicBool,
    traffic: Arc<SharedTraffic>,
    producer: TcpClientDriver<Producer>,
    reader: TcpClientDriver<Consumer>,
    runtime: Runtime,
    /// The partitions that get input; empty for a service that only produces.
    pub sources: Vec<TopicPartition>,
    /// The index of each input record in flight, by the producer's number.
    in_flight: BTreeMap<u64, usize>,
    send_jobs: Vec<SendJob>,
    pub ledger: RecordLedger,
    pub scenario: Scenario,
    /// When the next records are written; `None` without load.
    next_feed_ms: Option<u64>,
    unfinished_max: usize,
    query: Option<ShellJob>,
    next_query_ms: u64,
    /// How many of the service's writes were searched for partitions to read.
    searched_writes: usize,
    pub instances: Vec<Instance>,
    pub log: ServiceLog,
    /// The errors of the user's shell commands.
    pub command_errors: ServiceLog,
    pub interruptions: Vec<(u64, Interruption)>,
    /// When the sessions of processes that have ended are ended.
    cleanup_at_ms: Option<u64>,
    /// When a process has last ended.
    ended_at_ms: Option<u64>,
    /// No broker runs, so no session can be ended and no instance is started.
    pub is_cluster_down: bool,
    /// How long the service takes from its start until it works.
    pub startup_ms: u64,
    /// The shortest time for which an output was held back without a commit past it.
    pub held_for_ms: Option<u64>,
}

impl<'a> CheckRun<'a> {
    /// Creates the topics, and starts to watch the brokers' clients.
    pub(crate) fn new(
        cluster: &'a LiveCluster,
        api: &'a dyn ClusterApi,
        options: &'a CheckOptions,
        cancel: &'a AtomicBool,
    ) -> Result<Self, CheckError> {
        let traffic = Arc::new(SharedTraffic::default());
        traffic.lock().input_topics.extend(options.named_inputs().iter().cloned());
        traffic.lock().output_topics.extend(options.named_outputs().iter().cloned());
        traffic.lock().creates_topics = options.source == InputSource::Topics(Vec::new())
            || matches!(&options.output, OutputSource::Topics(topics) if topics.is_empty());
        cluster.set_interceptor(Arc::clone(&traffic) as _);

        let bootstrap = cluster.bootstrap_servers();
        let client_id = format!("{OWN_CLIENT_PREFIX}-check");
        let reading =
            ConsumerOptions { read_committed: true, max_wait_ms: 100, ..Default::default() };
        let run = CheckRun {
            cluster,
            api,
            options,
            cancel,
            traffic,
            producer: new_producer(cluster),
            reader: TcpClientDriver::new(Consumer::new_unassigned(reading), &bootstrap, &client_id),
            runtime: tokio::runtime::Builder::new_current_thread().enable_all().build()?,
            sources: Vec::new(),
            in_flight: BTreeMap::new(),
            send_jobs: Vec::new(),
            ledger: RecordLedger::new(wall_ms()),
            scenario: Scenario::NoFaults,
            next_feed_ms: None,
            unfinished_max: UNFINISHED_MAX,
            query: None,
            next_query_ms: 0,
            searched_writes: 0,
            instances: Vec::new(),
            log: ServiceLog::with_file(options.log.try_clone()?),
            command_errors: ServiceLog::default(),
            interruptions: Vec::new(),
            cleanup_at_ms: None,
            ended_at_ms: None,
            is_cluster_down: false,
            startup_ms: 0,
            held_for_ms: None,
        };

        let existing = run.partitions();
        let topics =
            [options.named_inputs(), options.named_outputs(), &options.other_topics].concat();
        for topic in topics.iter().collect::<BTreeSet<_>>() {
            if existing.iter().all(|partition| *partition.topic != **topic) {
                create_topic(cluster, topic)?;
            }
        }
        Ok(run)
    }

    /// Adds a note to the timeline and to the service's log.
    pub(crate) fn add_note(&self, text: &str) {
        self.log.add_note(text);
        self.cluster.add_note(text.to_owned());
    }

    /// All partitions of the cluster.
    pub(crate) fn partitions(&self) -> Vec<PartitionReport> {
        self.api
            .report(&ClusterReportScope {
                partitions: ReportItemSelection::All,
                groups: ReportItemSelection::None,
            })
            .partitions
    }

    /// Waits until a condition is true for each partition with several replicas. One with a single
    /// replica has no leader while its broker is down.
    pub(crate) fn wait_for_partitions(
        &mut self,
        is_well: impl Fn(&PartitionReport) -> bool,
    ) -> Result<(), CheckError> {
        let until = self.now_ms() + RECOVERY_MS;
        while let Some(found) =
            self.partitions().iter().find(|it| it.replicas.len() > 1 && !is_well(it))
        {
            if self.now_ms() >= until {
                let reason =
                    format!("{}-{} has not recovered in a minute", found.topic, found.partition);
                return Err(CheckError::Cluster { line: "wait".to_owned(), reason });
            }
            self.run_for(REPORT_INTERVAL_MS)?;
        }
        Ok(())
    }

    /// Waits until every replica is in sync.
    pub(crate) fn wait_for_replicas(&mut self) -> Result<(), CheckError> {
        self.wait_for_partitions(|partition| {
            partition.leader.is_some() && !partition.under_replicated
        })
    }

    /// Whether the service has output topics, whose requests a scenario can hold or fail.
    pub(crate) fn writes_topics(&self) -> bool {
        !self.traffic().output_topics.is_empty()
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

    /// The time without progress after which the service is stuck. It may have to start first, and
    /// to wait for a processor.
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
        self.next_feed_ms = (!self.sources.is_empty()).then_some(0);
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
    pub(crate) fn wait_for_trigger(
        &mut self,
        limit_ms: u64,
    ) -> Result<Option<ServiceRequest>, CheckError> {
        self.wait(limit_ms, |run| run.traffic().trigger.is_some())?;
        Ok(self.traffic().trigger.clone())
    }

    /// Executes a line of the command language, while the load and the supervision continue.
    pub(crate) fn execute(&mut self, line: &str) -> Result<(), CheckError> {
        let cluster = self.cluster.clone();
        let line = line.to_owned();
        let command = std::thread::Builder::new()
            .name("command".to_owned())
            .spawn(move || execute_line(&cluster, &line))?;

        while !command.is_finished() {
            self.tick()?;
        }
        command.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    /// One turn of the loop: moves the check's own clients on, and then does the work that is due.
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
        self.collect_deliveries(now_ms)?;
        self.read_outputs(now_ms);
        if self.next_feed_ms.is_some_and(|at_ms| at_ms <= now_ms) && self.has_room_for_load() {
            self.next_feed_ms = Some(now_ms + FEED_INTERVAL_MS);
            self.feed(InputKind::Plain, false)?;
        }

        self.create_wanted_topics();
        self.query_finished_keys(now_ms)?;
        self.supervise(now_ms)
    }

    /// A record that the service has committed without its output no longer occupies it, up to a
    /// further limit.
    fn has_room_for_load(&self) -> bool {
        let traffic = self.traffic();
        let (committed, open): (Vec<_>, Vec<_>) =
            self.ledger.missing(self.scenario).partition(|it| it.commit(&traffic).is_some());
        open.len() < self.unfinished_max
            && committed.len() < UNFINISHED_MAX
            && self.send_jobs.len() < SEND_JOBS_MAX
    }

    /// Reads every partition that the service has written to, as a consumer with `read_committed`
    /// does.
    fn read_outputs(&mut self, now_ms: u64) {
        if self.sources.is_empty() {
            return;
        }

        let traffic = self.traffic.lock();
        let new_writes = &traffic.writes[self.searched_writes..];
        self.searched_writes = traffic.writes.len();
        for write in new_writes {
            let partition = TopicPartition::new(&write.topic, write.partition);
            let is_own =
                is_internal_topic(&write.topic) || traffic.input_topics.contains(&write.topic);
            if (!is_own || traffic.output_topics.contains(&write.topic))
                && !self.reader.client.is_assigned(&partition)
            {
                self.reader.client.assign(partition, StartOffset::Earliest, -1);
            }
        }

        for topic in traffic.fetched.keys().filter(|topic| traffic.is_step(topic)) {
            self.ledger.add_step(topic);
        }

        // Decoding can ask the schema registry, which needs the brokers: they must not wait for
        // this lock meanwhile.
        drop(traffic);
        for read in self.reader.client.take_records() {
            let position = Some((read.partition.partition, read.record.offset));
            let output = Output {
                at_ms: now_ms,
                topic: read.partition.topic.to_string(),
                position,
                ..Output::default()
            };
            self.ledger.add_output(&self.options.matcher.to_text(&read.record), &output);
        }
    }

    /// Creates the missing topics that the service has asked for, before it learns that they are
    /// missing.
    fn create_wanted_topics(&self) {
        let wanted = self
            .traffic()
            .wanted_topics
            .iter()
            .find(|(_, is_tried)| !**is_tried)
            .map(|(name, _)| name.clone());
        if let Some(topic) = wanted {
            // The service may have created it meanwhile.
            let _ = create_topic(self.cluster, &topic);
            self.traffic().wanted_topics.insert(topic, true);
            self.cluster.retry_held_requests();
        }
    }

    /// Starts a scenario, and limits its load by the service's rate in the run without faults.
    pub(crate) fn begin(&mut self, scenario: Scenario) {
        let times = || {
            self.ledger
                .of_scenario(Scenario::NoFaults)
                .filter_map(|it| Some(it.outputs.first()?.at_ms))
        };
        let duration_ms = times().max().zip(times().min()).map_or(0, |(last, first)| last - first);
        let per_second =
            times().count() * 1_000 / usize::try_from(duration_ms).unwrap_or(usize::MAX).max(1);
        self.unfinished_max = per_second.clamp(UNFINISHED_MIN, UNFINISHED_MAX);

        self.scenario = scenario;
        self.log.add_note(scenario.name());
        self.cluster.add_note(format!("check: {}", scenario.description()));
    }

    /// Reads the result of the command of `--finished`, or starts it again when it is due. Its
    /// input has the keys in question.
    fn query_finished_keys(&mut self, now_ms: u64) -> Result<(), CheckError> {
        let OutputSource::Command(line, _) = &self.options.output else { return Ok(()) };
        if let Some(query) = self.query.take_if(|query| query.is_done()) {
            self.ledger.add_finished_keys(&query.into_output(), now_ms);
            self.next_query_ms = now_ms + QUERY_INTERVAL_MS;
        } else if self.query.is_none()
            && now_ms >= self.next_query_ms
            && !self.ledger.records.is_empty()
        {
            let is_learning = self.ledger.specification.is_none();
            let unfinished =
                self.ledger.records.iter().filter(|record| is_learning || !record.is_finished);
            let keys: String = unfinished.map(|record| format!("{}\n", record.key)).collect();
            self.query = Some(ShellJob::spawn(
                self.shell_command(line, &[]),
                &self.command_errors,
                keys.into(),
            )?);
        }
        Ok(())
    }

    /// Ends the load, and waits until the service has caught up. Returns false if it is stuck.
    pub(crate) fn settle(&mut self) -> Result<bool, CheckError> {
        self.settle_unless(|_, _| false)
    }

    /// Like [`CheckRun::settle`], but it also stops waiting when `is_stuck` is true for the
    /// milliseconds without progress.
    ///
    /// Records may still lack their output afterwards: the service has committed them, or has
    /// ignored them for the whole timeout.
    pub(crate) fn settle_unless(
        &mut self,
        is_stuck: impl Fn(&Self, u64) -> bool,
    ) -> Result<bool, CheckError> {
        self.next_feed_ms = None;
        if self.sources.is_empty() {
            return self.wait_for_write();
        }

        let scenario = self.scenario;
        let first_probe = self.ledger.records.len();
        let mut progress_ms = self.now_ms();
        let mut probe_ms = self.now_ms();
        let mut finished = 0;
        self.feed(InputKind::Plain, true)?;

        loop {
            self.tick()?;
            let now_ms = self.now_ms();

            // The service works if it has finished a whole round of probes, one in each partition.
            let (earlier, probes) = self.ledger.records.split_at(first_probe);
            let is_working = probes
                .chunks(self.sources.len())
                .any(|round| round.iter().all(|it| it.is_finished));
            // Probes of single partitions are no progress: another partition may be blocked.
            let counted = if is_working { &self.ledger.records } else { earlier };
            let count = counted.iter().filter(|record| record.is_finished).count();
            if count != finished {
                finished = count;
                progress_ms = now_ms;
            }

            let traffic = self.traffic();
            let is_committed =
                self.ledger.missing(scenario).all(|it: &InputRecord| it.commit(&traffic).is_some());
            drop(traffic);
            let idle_ms = now_ms - progress_ms;
            let is_quiet = idle_ms >= QUIET_MS || self.ledger.missing(scenario).next().is_none();
            if (is_working && is_committed && is_quiet)
                || idle_ms >= self.stuck_ms()
                || is_stuck(self, idle_ms)
            {
                return Ok(is_working);
            }

            if !is_working && now_ms >= progress_ms.max(probe_ms) + PROBE_INTERVAL_MS {
                probe_ms = now_ms;
                // The last request of a killed process may have opened a transaction after the
                // first attempt.
                self.abort_orphaned_transactions();
                self.feed(InputKind::Plain, true)?;
            }
        }
    }

    /// Waits until an output topic acknowledges a new write.
    fn wait_for_write(&mut self) -> Result<bool, CheckError> {
        let known = self.traffic().writes.len();
        self.wait(self.stuck_ms(), |run| {
            let traffic = run.traffic();
            let mut new = traffic.output_writes().rev().take_while(|write| write.index >= known);
            new.any(|write| write.outcome == WriteOutcome::Acknowledged)
        })
    }
}

fn new_producer(cluster: &LiveCluster) -> TcpClientDriver<Producer> {
    let client_id = format!("{OWN_CLIENT_PREFIX}-check");
    TcpClientDriver::new(
        Producer::new(ProducerOptions::default()),
        &cluster.bootstrap_servers(),
        &client_id,
    )
}

fn create_topic(cluster: &LiveCluster, topic: &str) -> Result<(), CheckError> {
    execute_line(
        cluster,
        &format!("topic create --partitions {PARTITIONS} -- {}", quote_word(topic)),
    )
}

fn execute_line(cluster: &LiveCluster, line: &str) -> Result<(), CheckError> {
    let failed = |reason| CheckError::Cluster { line: line.to_owned(), reason };
    match cluster.execute(parse_line(line).map_err(|error| failed(error.to_string()))?) {
        Reply::Done { .. } => Ok(()),
        Reply::Failed { reason, .. } => Err(failed(reason)),
    }
}
