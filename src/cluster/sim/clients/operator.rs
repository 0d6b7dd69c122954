//! A simulated operator: moves partitions and cancels moves, elects preferred leaders, deletes
//! records, shortens retention, deletes topics and creates them again. Each action is a command of
//! the console, sent over the simulated network (`admin/runner.rs`).
//!
//! Invariant: it remembers which records it may have deleted, also without a response, for the
//! rules. At the end it elects the preferred leaders, lets retention delete all old records, and
//! waits until that is complete.
//!
//! Not here: the producers of its topics (`run/clients`).

use kafkarium_admin::runner::NonBlockingAdminClient;
use kafkarium_admin::{AdminOutcome, TopicEffect};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_client::{Client, ClientRequestResult, ClientStateMachineOutput};
use kafkarium_command::values::{KeyValueArg, PartitionArg};
use kafkarium_command::{
    Command, ConfigCommand, ConfigResourceArg, ElectCommand, ReassignCommand, ReassignOptions,
    Reply, TopicCommand,
};
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// How long it tries a command, in milliseconds.
const COMMAND_TIMEOUT_MS: u64 = 5_000;
/// Wait before one of its last commands is repeated, in milliseconds.
const RETRY_BACKOFF_MS: u64 = 200;
/// After so many milliseconds every broker has applied a topic's new retention: two of its checks.
const RETENTION_ROUNDS_MS: u64 = 2_500;
/// How many more records than last time it deletes, at most.
const RECORDS_MAX: u64 = 60;
/// What retention leaves of a partition, in bytes.
const RETENTION_BYTES_MIN: u64 = 200;
const RETENTION_BYTES_MAX: u64 = 20_000;
/// How long retention keeps records, in milliseconds.
const RETENTION_MS_MIN: u64 = 100;
const RETENTION_MS_MAX: u64 = 10_000;

/// A topic, and how many partitions it has.
pub(crate) type TopicAndPartitionCount = (String, i32);

/// Draws a command of one kind.
type CommandGenerator = fn(&mut SimAdminClient) -> Option<Command>;

/// What an operator works on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimAdminConfig {
    /// Brokers that may have replicas.
    pub brokers: Vec<BrokerId>,
    /// How many replicas a partition has.
    pub replication_factor: usize,
    /// Topics whose partitions move: none in a seed without moves.
    pub moved: Vec<TopicAndPartitionCount>,
    /// A topic whose oldest records are deleted.
    pub trimmed: Option<TopicAndPartitionCount>,
    /// A topic whose retention changes.
    pub expiring: Option<TopicAndPartitionCount>,
    /// A topic that is deleted and created again.
    pub recreated: Option<TopicAndPartitionCount>,
    /// The longest pause between two commands, in milliseconds.
    pub pause_ms: u64,
    /// When it starts.
    pub from: Instant,
    /// When its final commands begin.
    pub until: Instant,
}

/// A simulated operator that reassigns partitions, elects leaders, and deletes records and topics.
#[derive(Debug, Clone)]
pub struct SimAdminClient {
    pub(super) config: SimAdminConfig,
    rng: Prng,
    admin: Option<NonBlockingAdminClient>,
    next_at: Instant,
    last_call: u64,
    /// Each partition's last known log start offset, and the largest that it requested.
    starts: BTreeMap<PartitionArg, (i64, i64)>,
    /// Partitions that it has begun to move.
    moving: BTreeSet<PartitionArg>,
    /// Its final commands, once its time is over: each is tried until it is done.
    final_commands: Option<VecDeque<Command>>,
}

impl SimAdminClient {
    /// An operator that has done nothing yet.
    pub fn new(config: SimAdminConfig, rng: Prng) -> SimAdminClient {
        SimAdminClient {
            next_at: config.from,
            config,
            rng,
            admin: None,
            last_call: 0,
            starts: BTreeMap::new(),
            moving: BTreeSet::new(),
            final_commands: None,
        }
    }

    /// The highest log start offset that its commands can have caused.
    pub(crate) fn max_log_start_offset(&self, topic: &str, partition: i32) -> i64 {
        if self.config.expiring.as_ref().is_some_and(|(name, _)| name == topic) {
            return i64::MAX;
        }
        let partition = PartitionArg { topic: topic.to_owned(), partition };
        self.starts.get(&partition).map_or(0, |(_, requested)| *requested)
    }

    /// Whether it may have deleted a topic.
    pub(crate) fn may_have_deleted_topic(&self, topic: &str) -> bool {
        self.config.recreated.as_ref().is_some_and(|(name, _)| name == topic)
    }

    /// Gives up its present command, and sends no other.
    #[cfg(not(target_family = "wasm"))]
    pub(crate) fn stop(&mut self) {
        self.admin = None;
        self.final_commands = Some(VecDeque::new());
    }

    pub(super) fn is_done(&self) -> bool {
        self.final_commands.as_ref().is_some_and(VecDeque::is_empty)
    }

    /// What it still has to do; `None` when it is done.
    pub(super) fn describe_pending_work(&self) -> Option<String> {
        match &self.final_commands {
            None => Some("work to end".to_owned()),
            Some(commands) => commands.front().map(|command| format!("`{command}` to do")),
        }
    }

    pub(super) fn next_wake(&self) -> Option<Instant> {
        (self.admin.is_none() && !self.is_done()).then_some(self.next_at)
    }

    pub(super) fn feed_client(&mut self, now: Instant) {
        if self.admin.is_some() || self.is_done() || now < self.next_at {
            return;
        }

        if now >= self.config.until && self.final_commands.is_none() {
            self.final_commands = Some(self.build_final_commands());
        }
        let command = match &self.final_commands {
            Some(commands) => commands.front().cloned(),
            None => self.choose_command(),
        };
        let Some(command) = command else {
            self.next_at = now.plus_millis(RETRY_BACKOFF_MS);
            return;
        };

        let give_up_at_ms = now.plus_millis(COMMAND_TIMEOUT_MS).as_millis();
        self.admin = Some(NonBlockingAdminClient::new(command, self.last_call, give_up_at_ms));
    }

    /// Takes the reply of its command, and plans the next one. A final command that has failed is
    /// repeated.
    pub(super) fn collect_results(
        &mut self,
        now: Instant,
        trace: &mut dyn FnMut(std::fmt::Arguments),
    ) {
        let Some(admin) = self.admin.take_if(|admin| admin.reply.is_some()) else { return };
        self.last_call = admin.next_request_id();
        let Some(AdminOutcome { reply, topic_effect }) = &admin.reply else { return };

        let message = match reply {
            Reply::Done { text, compared_text, .. } => compared_text.as_ref().unwrap_or(text),
            Reply::Failed { reason, .. } => reason,
        };
        trace(format_args!("`{}`: {message}", admin.operation()));
        self.record_log_start(admin.operation(), topic_effect.as_ref());

        let pause_ms = match &mut self.final_commands {
            None if now < self.config.until => self.rng.next_between(1, self.config.pause_ms),
            Some(commands) if reply.is_success() && commands.front() == Some(admin.operation()) => {
                commands.pop_front();
                if matches!(admin.operation(), Command::Config(_)) {
                    RETENTION_ROUNDS_MS
                } else {
                    0
                }
            }
            _ => RETRY_BACKOFF_MS,
        };
        self.next_at = now.plus_millis(pause_ms);
    }

    /// Preferred leaders are elected before retention moves log start offsets: a new leader does
    /// not know those of its followers yet.
    fn build_final_commands(&mut self) -> VecDeque<Command> {
        let mut commands = VecDeque::from([preferred_election_command(Vec::new())]);

        if let Some((topic, _)) = &self.config.expiring {
            let set = vec![KeyValueArg {
                key: "retention.ms".to_owned(),
                value: RETENTION_MS_MIN.to_string(),
            }];
            let entity = ConfigResourceArg::Topic(topic.clone());
            commands.push_back(Command::Config(ConfigCommand::Alter {
                entity,
                set,
                delete: Vec::new(),
            }));
        }

        for (topic, partitions) in self.config.expiring.iter().chain(&self.config.trimmed) {
            for partition in 0..*partitions {
                let partition = PartitionArg { topic: topic.clone(), partition };
                let (_, requested) = self.starts.entry(partition.clone()).or_default();
                *requested = i64::MAX;
                commands.push_back(Command::Topic(TopicCommand::DeleteRecords {
                    target: partition.into(),
                    before: None,
                }));
            }
        }
        commands
    }

    fn record_log_start(&mut self, command: &Command, effect: Option<&TopicEffect>) {
        if let Command::Topic(TopicCommand::DeleteRecords { target, .. }) = command
            && let Some(TopicEffect::RecordsDeleted { log_starts, .. }) = effect
        {
            let (known_start, _) = self.starts.entry(target.partition.clone()).or_default();
            *known_start = log_starts[&target.partition.partition].max(*known_start);
        }
    }

    /// The next command, if there is one.
    fn choose_command(&mut self) -> Option<Command> {
        let config = &self.config;

        // A kind that is listed several times is drawn more often.
        let mut kinds: Vec<CommandGenerator> = Vec::new();
        if !config.moved.is_empty() {
            kinds.extend([SimAdminClient::random_reassignment as CommandGenerator; 3]);
            kinds.push(SimAdminClient::random_election);
        }
        if config.trimmed.is_some() || config.expiring.is_some() {
            kinds.extend([SimAdminClient::random_delete_records as CommandGenerator; 2]);
        }
        if config.expiring.is_some() {
            kinds.push(SimAdminClient::random_retention_change);
        }
        if config.recreated.is_some() {
            kinds.push(SimAdminClient::random_topic_delete_or_create);
        }

        let kind = *self.rng.choose(&kinds)?;
        kind(self)
    }

    fn random_partition(&mut self) -> Option<PartitionArg> {
        let (topic, partitions) = self.rng.choose(&self.config.moved)?.clone();
        Some(self.random_partition_of(topic, partitions))
    }

    fn random_partition_of(&mut self, topic: String, partitions: i32) -> PartitionArg {
        let number = self.rng.next_below(u64::try_from(partitions).expect("a few partitions"));
        PartitionArg { topic, partition: i32::try_from(number).expect("a few partitions") }
    }

    /// Moves a partition to random brokers, or cancels an earlier move.
    fn random_reassignment(&mut self) -> Option<Command> {
        if self.rng.chance(1, 5)
            && let Some(partition) = self.moving.pop_first()
        {
            return Some(Command::Reassign(ReassignCommand::Cancel {
                partitions: vec![partition],
            }));
        }

        let partition = self.random_partition()?;
        let mut left = self.config.brokers.clone();
        let mut to = Vec::new();
        while to.len() < self.config.replication_factor && !left.is_empty() {
            let index = self.rng.next_below(left.len() as u64);
            to.push(left.remove(usize::try_from(index).expect("a few brokers")));
        }

        self.moving.insert(partition.clone());
        Some(Command::Reassign(ReassignCommand::Start {
            partitions: vec![partition],
            to: to.into_iter().map(Into::into).collect(),
            moving: ReassignOptions::default(),
        }))
    }

    fn random_election(&mut self) -> Option<Command> {
        let partition = self.random_partition()?;
        let is_one = self.rng.chance(1, 2);
        Some(preferred_election_command(if is_one { vec![partition] } else { Vec::new() }))
    }

    fn random_delete_records(&mut self) -> Option<Command> {
        // Retention may already have deleted these records.
        let topics: Vec<TopicAndPartitionCount> =
            self.config.trimmed.iter().chain(&self.config.expiring).cloned().collect();
        let (topic, partitions) = self.rng.choose(&topics)?.clone();
        let partition = self.random_partition_of(topic, partitions);

        let more = i64::try_from(self.rng.next_between(1, RECORDS_MAX)).expect("a few records");
        let is_all = self.rng.chance(1, 20);
        let (start, requested) = self.starts.entry(partition.clone()).or_default();
        let before = *start + more;
        *requested = if is_all { i64::MAX } else { before.max(*requested) };

        Some(Command::Topic(TopicCommand::DeleteRecords {
            target: partition.into(),
            before: (!is_all).then_some(before),
        }))
    }

    fn random_retention_change(&mut self) -> Option<Command> {
        let entity = ConfigResourceArg::Topic(self.config.expiring.clone()?.0);
        let by_size = self.rng.chance(1, 2);
        let key = if by_size { "retention.bytes" } else { "retention.ms" }.to_owned();

        if self.rng.chance(1, 4) {
            return Some(Command::Config(ConfigCommand::Alter {
                entity,
                set: Vec::new(),
                delete: vec![key],
            }));
        }

        let value = if by_size {
            self.rng.next_between(RETENTION_BYTES_MIN, RETENTION_BYTES_MAX)
        } else {
            self.rng.next_between(RETENTION_MS_MIN, RETENTION_MS_MAX)
        };
        let set = vec![KeyValueArg { key, value: value.to_string() }];
        Some(Command::Config(ConfigCommand::Alter { entity, set, delete: Vec::new() }))
    }

    fn random_topic_delete_or_create(&mut self) -> Option<Command> {
        let (name, partitions) = self.config.recreated.clone()?;
        if self.rng.chance(1, 3) {
            return Some(Command::Topic(TopicCommand::delete(name)));
        }
        let replicas = i16::try_from(self.config.replication_factor).ok();
        let assignment = None;
        let config = Vec::new();
        Some(Command::Topic(TopicCommand::Create {
            name,
            partitions: Some(partitions),
            replicas,
            assignment,
            config,
            if_not_exists: false,
        }))
    }
}

fn preferred_election_command(partitions: Vec<PartitionArg>) -> Command {
    Command::Elect(ElectCommand::Preferred { partitions })
}

impl Client for SimAdminClient {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        self.admin.as_mut().map(|admin| admin.poll(now_ms)).unwrap_or_default()
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        if let Some(admin) = &mut self.admin {
            admin.on_result(now_ms, call, result);
        }
    }
}
