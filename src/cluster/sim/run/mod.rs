//! The run of a seed. The cluster forms, a load starts, and faults are injected (safety). Then
//! every fault is removed, and the cluster has to recover within bounded virtual time (liveness). A
//! run is a value: it can advance by one event, and be cloned at any time.
//!
//! `idle/` has the seeds without a load, whose faults last.

pub(crate) mod clients;
mod idle;
mod log_dir_moves;
pub mod mutants;
pub(crate) mod observer_feed;
pub mod plan_file;
pub(crate) mod probe;
pub mod shrink;
pub mod timeline;

use crate::check::user_actions_succeed::{self, UserActionChecker};
use crate::check::{
    InvariantViolation, SimInvariantCheckers, liveness, no_hanging_transaction, share_groups,
};
use crate::faults;
use crate::faults::disks::EnabledDiskFaults;
use crate::faults::links::EnabledLinkFaults;
use crate::faults::nemesis::Nemesis;
use crate::faults::repeated::{self, RepeatedFaults};
use crate::faults::{FaultPlan, Swarm, corruption, disks, links, network_partitions};
use crate::run::idle::{IdleProgress, IdleRun};
use crate::run::log_dir_moves::LogDirMovePlanner;
use crate::run::probe::ReadConsistencyProbe;
use crate::world::{NodeCounts, SimStepOutcome, World};
use kafkarium_base::config::{ClusterConfig, Timing};
use kafkarium_base::mutant::Mutant;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_command::racks::Racks;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::command_history::ClusterSetup;
use kafkarium_view::ledger;
use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

pub use idle::IDLE_BROKER_COUNTS;

/// How long the faults last, in virtual milliseconds.
const SAFETY_MS: u64 = 20_000;
/// How long a healed cluster may take to recover, in virtual milliseconds.
const LIVENESS_MS: u64 = 30_000;
/// The most that a clock runs too fast or too slow, in parts of a million.
const DRIFT_MAX: u64 = 30_000;
/// How often its recovery is checked, in virtual milliseconds.
const CHECK_INTERVAL_MS: u64 = 100;
/// The size of a small fetch response to a follower, in bytes: one batch.
const SMALL_FETCH_BYTES: u32 = 200;
/// A broker writes a snapshot after so many bytes of the metadata log, in seeds with frequent
/// snapshots.
const SNAPSHOT_BYTES_MIN: u64 = 500;
const SNAPSHOT_BYTES_MAX: u64 = 20_000;
/// How many partitions a step handles at most, in seeds with small steps.
const STEP_PARTITIONS_MIN: u64 = 2;
const STEP_PARTITIONS_MAX: u64 = 8;
/// The segments of the coordinators' topics in a run without an end, in bytes. Only closed segments
/// are compacted, and Kafka's 100 MiB would take a gigabyte of memory.
const INTERACTIVE_SEGMENT_BYTES: u64 = 256 * 1024;
/// The metadata between two snapshots in such a run, in bytes.
const INTERACTIVE_SNAPSHOT_BYTES: u64 = 1024 * 1024;
/// How often such a run removes what it no longer needs, in virtual milliseconds.
const CLEANUP_INTERVAL_MS: u64 = 5_000;
/// The name of the random generator for racks. With this name, seeds that were recorded before
/// racks existed get none, and stay unchanged.
const RACKS_RNG_NAME: &str = "racks 27696";
/// How many brokers a simulated cluster has: its topics have three replicas.
pub const BROKER_COUNTS: RangeInclusive<u64> = 3..=9;
/// How long the faults of a seed may last, in virtual seconds.
pub const FAULT_SECONDS: RangeInclusive<u64> = 1..=86_400;
/// The rule for a failed assertion of the engine.
pub const ASSERTION_RULE: &str = "an assertion of the engine";

/// The options of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SimOptions {
    /// The source of all random choices.
    pub seed: u64,
    /// How many brokers; drawn from the seed if not given.
    pub brokers: Option<i32>,
    /// How many dedicated controllers; drawn from the seed if neither number is given.
    pub dedicated_controllers: Option<u8>,
    /// Whether every event is printed, one line each.
    pub prints_trace: bool,
    /// A planted bug.
    pub mutant: Option<Mutant>,
    /// Whether clients' messages are encoded and decoded.
    pub uses_codec: bool,
    /// How long the faults last, in virtual seconds; `SAFETY_MS` if not given.
    pub seconds: Option<u64>,
    /// Whether clients transfer amounts in transactions; drawn from the seed if not.
    pub has_transfers: bool,
    /// Whether clients read as a share group; drawn from the seed if not.
    pub has_shares: bool,
    /// Whether brokers have several log directories; drawn from the seed if not.
    pub has_log_dirs: bool,
    /// Whether every planned fault is injected, also if it exceeds Kafka's contract: records can be
    /// lost then.
    pub may_lose_records: bool,
    /// Whether the seed is of the family without a load, whose faults last.
    pub is_idle: bool,
}

impl SimOptions {
    /// A seed with the default options.
    pub fn for_seed(seed: u64) -> SimOptions {
        SimOptions { seed, ..SimOptions::default() }
    }

    /// Whether the run is an idle one: by request, or because only such a run shows its mutant.
    pub fn runs_idle(&self) -> bool {
        self.is_idle || self.mutant.is_some_and(Mutant::needs_idle_cluster)
    }

    /// Whether an option is set that only a run with a load has.
    pub fn has_load_options(&self) -> bool {
        self.seconds.is_some() || self.has_transfers || self.has_shares || self.has_log_dirs
    }

    fn draw_node_counts(&self, choices: &mut Prng) -> NodeCounts {
        // Drawn even if it is given, so that the seed's other choices stay the same, and a written
        // plan repeats its seed's run.
        let brokers = *choices.choose(&[3, 3, 3, 4, 5]).expect("a choice");
        let controllers = Prng::new(self.seed).fork("roles").choose(&[0, 0, 0, 0, 1, 3]).copied();
        self.node_counts_or(brokers, controllers.unwrap_or(0))
    }

    /// The given numbers of nodes, or else those that the seed has drawn.
    fn node_counts_or(&self, brokers: i32, controllers: u8) -> NodeCounts {
        let dedicated_controllers = match self.dedicated_controllers {
            Some(count) => count,
            None if self.brokers.is_some() => 0,
            None => controllers,
        };
        NodeCounts { brokers: self.brokers.unwrap_or(brokers), dedicated_controllers }
    }

    /// How long the faults last, in virtual milliseconds.
    fn fault_phase_ms(&self) -> u64 {
        self.seconds.map_or(SAFETY_MS, |seconds| seconds * 1_000)
    }

    /// The longest virtual time that a run can take, in milliseconds.
    pub(crate) fn max_duration_ms(&self) -> u64 {
        let faults_ms =
            if self.runs_idle() { idle::DURATION_MS_MAX } else { self.fault_phase_ms() };
        faults_ms + 2 * LIVENESS_MS + 2 * CHECK_INTERVAL_MS
    }
}

/// A panic of the engine as a broken rule.
pub(crate) fn panic_violation(panic: &(dyn Any + Send)) -> InvariantViolation {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("it says no more");
    InvariantViolation::new(ASSERTION_RULE, text.to_owned())
}

/// How a run ended.
#[derive(Debug, Clone)]
pub struct SimRunReport {
    pub seed: u64,
    /// The hash of its trace.
    pub hash: u64,
    /// How many lines the trace had.
    pub trace_lines: u64,
    /// How much virtual time passed, in milliseconds.
    pub virtual_ms: u64,
    /// How many batches were acknowledged.
    pub acked: usize,
    /// How often each event and fault occurred.
    pub counts: BTreeMap<&'static str, u64>,
    /// What became of the clients' records; `None` if no client wrote any.
    pub ledger: Option<ledger::LedgerReport>,
    /// All faults, with those of the nemesis: this plan repeats the run exactly.
    pub plan: FaultPlan,
    /// What went wrong, if anything.
    pub failure: Option<SimFailure>,
}

/// A violated invariant, with the last trace lines before it.
#[derive(Debug, Clone)]
pub struct SimFailure {
    /// The violated invariant.
    pub violation: InvariantViolation,
    /// The last events before it.
    pub last_lines: Vec<String>,
}

impl fmt::Display for SimFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.last_lines {
            writeln!(f, "  {line}")?;
        }
        write!(f, "{}", self.violation)
    }
}

/// What a run does now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SimPhase {
    /// Faults come and go.
    Safety,
    /// An idle seed plays its story, or its cluster has to settle.
    Idle { next_check: Instant },
    /// Everything is healed but one broker, which stays down: the others have to recover before the
    /// deadline.
    OneBrokerDown {
        down: BrokerId,
        /// Until when.
        deadline: Instant,
        next_check: Instant,
    },
    /// Everything is healed; the cluster has to recover before the deadline.
    Liveness {
        /// Until when.
        deadline: Instant,
        next_check: Instant,
    },
    /// The cluster recovered, and every rule held.
    Done,
    /// A cluster without a plan and without an end: a user watches it and gives commands.
    Interactive,
}

/// One simulation: its cluster, fault plan, nemesis and invariant checkers.
#[derive(Debug, Clone)]
pub struct SimRun {
    pub world: World,
    /// The rules with their state.
    pub checkers: SimInvariantCheckers,
    /// The planned faults, and those of the nemesis so far.
    pub plan: FaultPlan,
    /// What the brokers of an interactive run were started with, for a saved lesson.
    pub setup: Arc<ClusterSetup>,
    nemesis: Option<Nemesis>,
    fetch_probe: Option<ReadConsistencyProbe>,
    user_actions: Option<UserActionChecker>,
    /// The stages of an idle seed.
    idle: Option<Box<IdleRun>>,
    phase: SimPhase,
    end_of_faults: Instant,
    /// A rule that was broken outside a step; the next step returns it.
    pending_violation: Option<InvariantViolation>,
    /// When old state is removed next; `None` in the run of a seed, whose last checks need its
    /// whole history.
    next_cleanup: Option<Instant>,
}

/// Runs a seed to its end.
pub fn run_seed(options: SimOptions) -> SimRunReport {
    SimRun::new(options, None).run_and_report()
}

/// Draws how much a cluster handles or sends at once.
fn randomize_size_limits(world: &mut World, choices: &mut Prng, seed: u64) {
    if choices.chance(1, 3) {
        // A follower that lags gets its records in many small responses.
        world.configure_brokers(|cluster| cluster.replica_fetch_max_bytes = SMALL_FETCH_BYTES);
    }

    // Forked from the seed, not from `choices`, so that the seed's other choices stay the same.
    let mut snapshots = Prng::new(seed).fork("snapshots");
    if snapshots.chance(1, 3) {
        let bytes = snapshots.next_between(SNAPSHOT_BYTES_MIN, SNAPSHOT_BYTES_MAX);
        world.configure_brokers(|cluster| cluster.metadata_snapshot_bytes = bytes);
    }

    let mut portions = Prng::new(seed).fork("portions");
    if portions.chance(1, 2) {
        let portion =
            usize::try_from(portions.next_between(STEP_PARTITIONS_MIN, STEP_PARTITIONS_MAX))
                .expect("a small number");
        world.configure_brokers(|cluster| cluster.partitions_per_step = portion);
    }
}

/// Adds the clients that only some seeds have. Each kind has random numbers of its own, so that a
/// new kind changes no other.
fn add_optional_clients(world: &mut World, options: SimOptions, until: Instant) {
    let fork = |name| Prng::new(options.seed).fork(name);
    clients::add_transfer_clients(world, fork("transfers"), until, options.has_transfers);
    clients::add_group_clients(world, fork("groups"), until);
    clients::add_compaction_clients(world, fork("compaction"), until);
    clients::plan_client_pauses(world, fork("pauses"), until);
}

impl SimRun {
    /// The same run without a nemesis, healing or an end. Faults that are already scheduled still
    /// happen.
    #[must_use]
    pub(crate) fn into_interactive(mut self) -> SimRun {
        self.phase = SimPhase::Interactive;
        self.nemesis = None;
        self
    }

    /// A run at its beginning, with its seed's plan and a nemesis, or with another plan and no
    /// other faults.
    ///
    /// Each subject draws from a generator with its own name, so that a new one leaves the others
    /// unchanged. Those names, and the order of the steps here, determine the run of every seed.
    pub fn new(options: SimOptions, plan: Option<FaultPlan>) -> SimRun {
        if options.runs_idle() {
            return SimRun::new_idle(options, plan);
        }

        let stream = |name| Prng::new(options.seed).fork(name);
        let mut choices = stream("choices");

        // The cluster is configured before any broker starts.
        let mut world = new_world(options, options.draw_node_counts(&mut choices), Timing::Lab);
        randomize_size_limits(&mut world, &mut choices, options.seed);
        clients::configure_cluster(&mut world, stream("coordinators"));
        add_clock_drift(&mut world, stream("drift"));
        let mut racks = stream(RACKS_RNG_NAME);
        let has_racks = racks.chance(1, 6);
        if has_racks {
            world.set_racks(&clients::RACKS.parse().expect("racks"));
        }
        let moves = LogDirMovePlanner::set_up_for_seed(&mut world, options);

        let mut run = SimRun::start(world);
        let until = run.world.now.plus_millis(options.fault_phase_ms());
        run.end_of_faults = until;
        run.phase = SimPhase::Safety;

        clients::add_base_clients(&mut run.world, &mut choices, until);
        add_optional_clients(&mut run.world, options, until);
        let mut repeated_rng = stream("relapses");
        let repeated = RepeatedFaults::random(&mut repeated_rng);
        if repeated.retry_storms {
            clients::add_retry_storm_clients(&mut run.world, repeated_rng.fork("crowd"), until);
        }

        if let Some(moves) = moves {
            moves.schedule_moves(&mut run.world, until);
        }
        if has_racks {
            clients::add_rack_consumers(&mut run.world, racks, until);
        }
        clients::add_operator(&mut run.world, stream("operations"), until);

        let breaks_shares = |mutant: Mutant| {
            mutant.info().checkers.iter().any(|rule| share_groups::RULES.contains(rule))
        };
        let has_shares = options.has_shares || options.mutant.is_some_and(breaks_shares);
        clients::add_share_clients(&mut run.world, stream("shares"), until, has_shares);

        // These are drawn with a given plan too, so that a written plan repeats its seed's run.
        let mut disks = stream("disks");
        let mut links = stream("links");
        let swarm = Swarm {
            disks: EnabledDiskFaults::random(&mut disks),
            links: EnabledLinkFaults::random(&mut links),
            ..Swarm::random(&mut choices)
        };
        for node in run.world.nodes.values_mut() {
            node.disk.has_torn_writes = swarm.disks.torn_writes;
        }
        let first_fault = run.world.now.plus_millis(choices.next_between(0, 2_000));
        let plan_rng = run.world.rng().fork("plan");

        run.fetch_probe =
            Some(ReadConsistencyProbe::new(choices.fork("reader"), choices.next_between(10, 100)));
        // Another planted bug may break this rule first, which would hide it from its own.
        if options
            .mutant
            .is_none_or(|mutant| mutant.info().checkers.contains(&user_actions_succeed::RULE))
        {
            run.user_actions = Some(UserActionChecker::new(stream("user actions")));
        }

        if let Some(plan) = plan {
            run.plan = plan;
        } else {
            run.nemesis =
                Some(Nemesis::random(choices.fork("nemesis"), stream("forgetting"), until));

            let ids: Vec<BrokerId> = run.world.nodes.keys().copied().collect();
            let mut plan = FaultPlan::random(plan_rng, &ids, swarm, first_fault, until);
            disks::plan_faults(&mut plan, disks, &ids, swarm.disks, first_fault, until);
            links::plan_faults(&mut plan, links, &ids, swarm.links, first_fault, until);
            network_partitions::plan_faults(&mut plan, stream("shapes"), &ids, first_fault, until);
            repeated::plan_faults(&mut plan, repeated_rng, &ids, repeated, first_fault, until);
            corruption::plan_faults(&mut plan, stream("damages"), &ids, first_fault, until);
            plan.plan_wipes(stream("wipes"), &ids, first_fault, until);
            run.plan = plan;
        }
        run.plan.schedule(&mut run.world);
        run
    }

    /// The run of an idle seed at its beginning, with its seed's faults or with those of a plan.
    fn new_idle(options: SimOptions, plan: Option<FaultPlan>) -> SimRun {
        let mut world = new_world(options, idle::draw_node_counts(options), Timing::Lab);
        randomize_size_limits(
            &mut world,
            &mut Prng::new(options.seed).fork("limits"),
            options.seed,
        );
        idle::configure_cluster(&mut world);

        let mut run = SimRun::start(world);
        let (idle, plan) = IdleRun::schedule(&mut run.world, plan);
        run.idle = Some(Box::new(idle));
        run.plan = plan;
        run.checkers.is_interactive = true;
        run.phase = SimPhase::Idle { next_check: run.world.now };
        run
    }

    /// A cluster of so many brokers for commands, without load, faults or end.
    pub fn interactive(seed: u64, counts: impl Into<NodeCounts>) -> SimRun {
        SimRun::interactive_with_config(seed, counts, Timing::Lab, &Racks::default(), |_| ())
    }

    /// The same with brokers in racks, each with so many log directories.
    pub fn interactive_in_racks(
        seed: u64,
        counts: impl Into<NodeCounts>,
        racks: &Racks,
        log_dirs: u8,
    ) -> SimRun {
        let mut world = new_interactive_world(seed, counts, Timing::Lab);
        world.set_log_dir_count(log_dirs);
        world.set_racks(racks);

        let mut run = SimRun::start_interactive(world);
        run.setup = Arc::new(ClusterSetup { racks: racks.clone(), ..ClusterSetup::default() });
        run
    }

    /// The same with brokers that have other settings.
    pub fn interactive_with_config(
        seed: u64,
        counts: impl Into<NodeCounts>,
        timing: Timing,
        racks: &Racks,
        configure: impl Fn(&mut ClusterConfig),
    ) -> SimRun {
        let mut world = new_interactive_world(seed, counts, timing);
        world.set_racks(racks);
        world.configure_brokers(configure);
        SimRun::start_interactive(world)
    }

    fn start_interactive(mut world: World) -> SimRun {
        world.enable_ack_audit();
        let mut run = SimRun::start(world);
        run.checkers.is_interactive = true;
        run.next_cleanup = Some(run.world.now);
        run
    }

    fn start(world: World) -> SimRun {
        let mut run = SimRun {
            world,
            checkers: SimInvariantCheckers::default(),
            plan: FaultPlan::default(),
            setup: Arc::default(),
            nemesis: None,
            fetch_probe: None,
            user_actions: None,
            idle: None,
            phase: SimPhase::Interactive,
            end_of_faults: Instant::ZERO,
            pending_violation: None,
            next_cleanup: None,
        };
        run.start_brokers_except(None);
        run
    }

    pub fn phase(&self) -> SimPhase {
        self.phase
    }

    /// Processes the next event, and checks every rule; `None` at the run's end.
    ///
    /// # Errors
    /// The rule that is broken. The run can still continue.
    pub fn step(&mut self) -> Result<Option<SimStepOutcome>, InvariantViolation> {
        if let Some(violation) = self.pending_violation.take() {
            return Err(violation);
        }

        let is_over = |end: Instant| self.world.next_event_at().is_none_or(|at| at > end);
        match self.phase {
            SimPhase::Done => Ok(None),
            SimPhase::Safety if is_over(self.end_of_faults) => self.end_faults(),
            SimPhase::Idle { next_check } if is_over(next_check) => {
                self.world.advance_to(next_check.max(self.world.now));
                self.check_idle_stage()
            }
            SimPhase::OneBrokerDown { down, deadline, next_check } if is_over(next_check) => {
                self.world.advance_to(next_check);
                self.check_progress_while_down(down, deadline)
            }
            SimPhase::Liveness { deadline, next_check } if is_over(next_check) => {
                self.world.advance_to(next_check);
                self.check_recovery(deadline)
            }
            SimPhase::Safety
            | SimPhase::Idle { .. }
            | SimPhase::OneBrokerDown { .. }
            | SimPhase::Liveness { .. }
            | SimPhase::Interactive => self.process_next_event(),
        }
    }

    /// Heals everything, in some seeds except one broker, and begins to check the recovery.
    fn end_faults(&mut self) -> Result<Option<SimStepOutcome>, InvariantViolation> {
        self.world.advance_to(self.end_of_faults);
        links::heal_all(&mut self.world);
        self.world.late_ends_one_in = 0;

        let down = self.pick_broker_to_keep_down();
        let deadline = self.world.now.plus_millis(LIVENESS_MS);
        self.start_brokers_except(down);
        match down {
            Some(down) => self.check_progress_while_down(down, deadline),
            None => self.check_recovery(deadline),
        }
    }

    /// Checks the rules of an idle seed, and plans the next check. When its cluster has settled in
    /// all stages, it has to recover like that of any seed.
    fn check_idle_stage(&mut self) -> Result<Option<SimStepOutcome>, InvariantViolation> {
        let idle = self.idle.as_mut().expect("an idle run has its stages");
        let progress = idle.check(&mut self.world).inspect_err(|_| self.phase = SimPhase::Done)?;

        match progress {
            IdleProgress::UnderFaults => {}
            // A broker that was asked to stop may have stopped only now.
            IdleProgress::Healing => self.start_brokers_except(None),
            IdleProgress::Settled => {
                return self.check_recovery(self.world.now.plus_millis(LIVENESS_MS));
            }
        }
        self.phase = SimPhase::Idle { next_check: self.world.now.plus_millis(CHECK_INTERVAL_MS) };
        Ok(Some(SimStepOutcome::default()))
    }

    /// Runs one event, and passes its outcome to the nemesis and the rules.
    fn process_next_event(&mut self) -> Result<Option<SimStepOutcome>, InvariantViolation> {
        self.clean_up_if_due();
        let Some(outcome) = self.world.step() else { return Ok(None) };
        if let Some(nemesis) = &mut self.nemesis {
            nemesis.on_step(&mut self.world, &mut self.plan, &outcome);
        }
        self.checkers.check(&self.world, &outcome)?;

        // After a permitted loss of records it is unknown what a reader has to get.
        let history = self.checkers.committed_history();
        if !history.was_reset()
            && let Some(reader) = &mut self.fetch_probe
        {
            reader.poll(&mut self.world, history)?;
        }
        if !self.checkers.is_interactive
            && let Some(checker) = &mut self.user_actions
        {
            checker.poll(&mut self.world)?;
        }
        Ok(Some(outcome))
    }

    /// Bounds the memory of a run without an end.
    fn clean_up_if_due(&mut self) {
        if self.next_cleanup.is_some_and(|at| at <= self.world.now) {
            self.next_cleanup = Some(self.world.now.plus_millis(CLEANUP_INTERVAL_MS));
            self.checkers.forget_deleted(&self.world);
            self.world.expire_waiting_messages();
        }
    }

    /// Runs to the end, or to the first rule that is broken. An assertion of the engine that fails
    /// is a broken rule like any other.
    pub fn run_and_report(mut self) -> SimRunReport {
        let ended = catch_unwind(AssertUnwindSafe(|| self.run_to_end()));
        self.into_report(ended.unwrap_or_else(|panic| Some(panic_violation(&*panic))))
    }

    pub(crate) fn into_report(self, broken: Option<InvariantViolation>) -> SimRunReport {
        let world = self.world;
        let failure = broken.map(|violation| SimFailure {
            violation,
            last_lines: world.trace.last_lines().map(str::to_owned).collect(),
        });

        SimRunReport {
            seed: world.seed(),
            hash: world.trace.hash(),
            trace_lines: world.trace.line_count(),
            virtual_ms: world.now.as_millis(),
            acked: world
                .clients
                .values()
                .filter_map(|client| Some(client.as_producer()?.acked.len()))
                .sum(),
            ledger: world.ledger_report(),
            counts: world.counts,
            plan: self.plan,
            failure,
        }
    }

    fn run_to_end(&mut self) -> Option<InvariantViolation> {
        loop {
            match self.step() {
                _ if self.world.trace.is_pipe_closed => return None,
                Ok(Some(_)) => {}
                Ok(None) => return None,
                Err(violation) => return Some(violation),
            }
        }
    }

    /// Checks the rules after an event outside a step.
    pub(crate) fn check_invariants(&mut self, outcome: &SimStepOutcome) {
        if let Err(violation) = self.checkers.check(&self.world, outcome) {
            self.pending_violation.get_or_insert(violation);
        }
    }

    /// In half of all seeds one broker stays down when all else is healed: one whose records others
    /// have too.
    fn pick_broker_to_keep_down(&mut self) -> Option<BrokerId> {
        let mut rng = Prng::new(self.world.seed()).fork("core");
        let ids: Vec<BrokerId> = self.world.nodes.keys().copied().collect();
        let down = *rng.choose(&ids)?;
        if !rng.chance(1, 2) || !faults::can_recover_without(&mut self.world, down) {
            return None;
        }

        self.world.kill_broker(down);
        *self.world.counts.entry("cores without one").or_default() += 1;
        Some(down)
    }

    /// Starts the last broker once the others make progress without it, or plans the next check. At
    /// the deadline the rule is broken, unless the quorum needs that broker to recover.
    fn check_progress_while_down(
        &mut self,
        down: BrokerId,
        deadline: Instant,
    ) -> Result<Option<SimStepOutcome>, InvariantViolation> {
        let is_excused =
            self.world.now >= deadline && faults::lacks_majority_for_recovery(&self.world, down);
        let blocker = if is_excused {
            None
        } else {
            liveness::find_blocker_with_broker_down(&self.world, down)
        };

        match blocker {
            None => {
                self.start_brokers_except(None);
                return self.check_recovery(self.world.now.plus_millis(LIVENESS_MS));
            }
            Some(blocker) if self.world.now >= deadline => {
                self.phase = SimPhase::Done;
                return Err(blocker.with_prefix(&format!("without broker {down}, ")));
            }
            Some(_) => {
                self.start_brokers_except(Some(down));
                let next_check = self.world.now.plus_millis(CHECK_INTERVAL_MS);
                self.phase = SimPhase::OneBrokerDown { down, deadline, next_check };
            }
        }
        Ok(Some(SimStepOutcome::default()))
    }

    /// Ends the run with the final checks if the cluster has recovered, or plans the next check. At
    /// the deadline the rule is broken.
    fn check_recovery(
        &mut self,
        deadline: Instant,
    ) -> Result<Option<SimStepOutcome>, InvariantViolation> {
        match liveness::find_recovery_blocker(&mut self.world) {
            None => {
                self.phase = SimPhase::Done;
                self.checkers.check_final(&self.world)?;
            }
            Some(blocker) if self.world.now >= deadline => {
                self.phase = SimPhase::Done;
                return Err(match no_hanging_transaction::find_hanging(&self.world) {
                    Some(what) => InvariantViolation::new(no_hanging_transaction::RULE, what),
                    None => blocker,
                });
            }
            Some(_) => {
                // A broker that was asked to stop may have stopped only now.
                self.start_brokers_except(None);
                let next_check = self.world.now.plus_millis(CHECK_INTERVAL_MS);
                self.phase = SimPhase::Liveness { deadline, next_check };
            }
        }
        Ok(Some(SimStepOutcome::default()))
    }

    fn start_brokers_except(&mut self, down: Option<BrokerId>) {
        let ids: Vec<BrokerId> = self.world.nodes.keys().copied().collect();
        for id in ids.into_iter().filter(|id| Some(*id) != down) {
            self.world.resume_broker(id);
            let outcome = self.world.start_broker(id);
            self.check_invariants(&outcome);
        }
    }
}

/// In a third of all seeds every clock has its own speed.
fn add_clock_drift(world: &mut World, mut rng: Prng) {
    if !rng.chance(1, 3) {
        return;
    }
    let ids: Vec<BrokerId> = world.nodes.keys().copied().collect();
    for id in ids {
        let faster = rng.next_between(0, 2 * DRIFT_MAX).cast_signed() - DRIFT_MAX.cast_signed();
        world.set_clock_drift(id, faster);
    }
}

/// The cluster of a run without an end, whose internal logs stay short.
fn new_interactive_world(seed: u64, counts: impl Into<NodeCounts>, timing: Timing) -> World {
    let mut world = new_world(SimOptions::for_seed(seed), counts.into(), timing);
    world.configure_brokers(|cluster| {
        cluster.offsets_topic_segment_bytes = INTERACTIVE_SEGMENT_BYTES;
        cluster.transaction_topic_segment_bytes = INTERACTIVE_SEGMENT_BYTES;
        cluster.share.topic_segment_bytes = INTERACTIVE_SEGMENT_BYTES;
        cluster.metadata_snapshot_bytes = INTERACTIVE_SNAPSHOT_BYTES;
    });
    world
}

/// The cluster of a run, before any broker has started.
fn new_world(options: SimOptions, counts: NodeCounts, timing: Timing) -> World {
    let mut world = World::new(options.seed, counts, timing);
    world.trace.is_printed = options.prints_trace;
    world.uses_codec = options.uses_codec;
    world.may_lose_records = options.may_lose_records;
    world.plant_mutant(options.mutant);
    if counts.dedicated_controllers > 0 {
        world.counts.insert("runs with dedicated controllers", 1);
    }
    world
}
