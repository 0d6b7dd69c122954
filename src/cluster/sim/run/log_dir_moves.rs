//! Log directories of simulated brokers, and replicas that move between them (AlterReplicaLogDirs).
//!
//! Not here: what a crash leaves in each directory (`world/disk`).

use crate::run::SimOptions;
use crate::world::{ScheduledSimEvent, SimFaultInjector, SimStepOutcome, World};
use kafka_protocol::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic,
};
use kafka_protocol::messages::{AlterReplicaLogDirsRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_engine::api::describe_log_dirs::log_dir_path;
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::ids::{BrokerId, LogDirNumber};
use std::sync::Arc;

/// One in so many seeds has several log directories. This excludes all seeds that were recorded
/// before they existed.
const DIRS_ONE_IN: u64 = 25;
const DIRS_REMAINDER: u64 = 16;
const DIRS_MIN: u64 = 2;
const DIRS_MAX: u64 = 4;
/// In half of the seeds so many bytes are copied in a step: one batch.
const SMALL_STEP_BYTES: u32 = 200;
/// The longest time between two requests, in milliseconds.
const PAUSE_MS_MIN: u64 = 50;
const PAUSE_MS_MAX: u64 = 2_000;

/// A request to move a replica. It is no fault, but happens like one, independent of the clients.
#[derive(Debug)]
struct SimLogDirMove {
    broker: BrokerId,
    /// Selects one of the broker's replicas.
    index: usize,
    dir: LogDirNumber,
}

/// Plans the moves of replicas between log directories, in a seed that has several.
pub(super) struct LogDirMovePlanner {
    dirs: u64,
    rng: Prng,
}

impl LogDirMovePlanner {
    /// Gives brokers several log directories in some seeds or on request, before any of them has
    /// started.
    pub(crate) fn set_up_for_seed(
        world: &mut World,
        options: SimOptions,
    ) -> Option<LogDirMovePlanner> {
        let is_forced = options.has_log_dirs || options.mutant == Some(Mutant::MovedTooEarly);
        if options.seed % DIRS_ONE_IN != DIRS_REMAINDER && !is_forced {
            return None;
        }

        let mut rng = Prng::new(options.seed).fork("log dirs");
        let dirs = rng.next_between(DIRS_MIN, DIRS_MAX);
        world.set_log_dir_count(u8::try_from(dirs).expect("a few directories"));
        if rng.chance(1, 2) {
            world.configure_brokers(|cluster| cluster.replica_fetch_max_bytes = SMALL_STEP_BYTES);
        }
        Some(LogDirMovePlanner { dirs, rng })
    }

    /// Plans moves until a moment.
    pub(crate) fn schedule_moves(self, world: &mut World, until: Instant) {
        let LogDirMovePlanner { dirs, mut rng } = self;
        let brokers: Vec<BrokerId> = world.broker_ids();
        let pause_ms = rng.next_between(PAUSE_MS_MIN, PAUSE_MS_MAX);

        let mut at = world.now;
        loop {
            at = at.plus_millis(rng.next_between(1, pause_ms));
            if at >= until {
                return;
            }

            let broker = *rng.choose(&brokers).expect("a cluster has brokers");
            let index = usize::try_from(rng.next_below(1 << 16)).expect("a small number");
            let dir =
                LogDirNumber(u8::try_from(rng.next_between(1, dirs)).expect("a few directories"));
            world.schedule(
                at,
                ScheduledSimEvent::Fault(Arc::new(SimLogDirMove { broker, index, dir })),
            );
        }
    }
}

impl SimFaultInjector for SimLogDirMove {
    fn inject(&self, world: &mut World) -> SimStepOutcome {
        let broker = world.nodes.get(&self.broker).and_then(|node| node.broker.as_ref());
        let image = broker.map(|broker| Arc::clone(broker.metadata_image())).unwrap_or_default();
        let own: Vec<_> = image
            .partitions()
            .filter(|(_, _, state)| state.replicas.contains(&self.broker))
            .collect();

        if let Some((partition, topic, _)) = own.get(self.index % own.len().max(1)) {
            let name = TopicName(StrBytes::from_string(topic.name.clone()));
            let topic = AlterReplicaLogDirTopic::default()
                .with_name(name)
                .with_partitions(vec![partition.partition]);
            let path = StrBytes::from_string(log_dir_path(self.broker, self.dir));
            let dir = AlterReplicaLogDir::default().with_path(path).with_topics(vec![topic]);
            let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![dir]);
            world.send_admin_request(self.broker, Request::AlterReplicaLogDirs(request));
        }
        SimStepOutcome::default()
    }
}
