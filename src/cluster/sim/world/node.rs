//! A simulated broker: its state machine, disk and clocks.
//!
//! Not here: its behaviour and its faults (`world`).

use super::{ScheduledSimEvent, wall_time};
use crate::world::clock::DriftingClock;
use crate::world::disk::SimDisk;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::{Instant, WallTime};
use kafkarium_engine::broker::Broker;
use kafkarium_engine::config::BrokerConfig;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::due_work::DueWork;
use kafkarium_engine::io::{Ctx, Effect, Input, RequestToken, WriteAndEventSequences};
use kafkarium_faults::BrokerExit;
use kafkarium_protocol::codec::{Request, RequestHeader, Response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId, DirectoryId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// What a broker's process does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SimProcessState {
    /// It runs.
    On,
    /// It is stopped (SIGSTOP), and does not know it.
    Suspended,
    /// It has ended.
    Off,
}

/// A simulated broker: its configuration, state machine, disk and clocks.
#[derive(Debug, Clone)]
pub struct SimBroker {
    /// Its configuration.
    pub config: BrokerConfig,
    /// Whether it runs.
    pub power: SimProcessState,
    /// How its last process has ended.
    pub last_exit: BrokerExit,
    /// The state machine, while it has a process.
    pub broker: Option<Broker>,
    /// The metadata that its last process had applied, used while no broker runs.
    pub last_image: Option<Arc<MetadataImage>>,
    pub disk: SimDisk,
    /// Counts its starts: events for an earlier start do not reach it.
    pub incarnation: u32,
    /// When it started last.
    pub(crate) started_at: Instant,
    /// When it was last suspended or has last ended.
    pub(crate) down_since: Instant,
    /// How many of its last runs were short, in a row.
    pub(super) short_runs: u32,
    /// How often it may have lost writes: it may lack records in ISRs that it joined before.
    pub power_losses: u32,
    /// Whether it lost records since it last served clients: until it registers again, ISRs contain
    /// it without them.
    pub has_lost_records: bool,
    /// When it was killed together with all others, if every replica had all records then.
    pub killed_in_sync_at: Option<Instant>,
    /// How much longer than usual each write takes: a slow disk.
    pub write_delay: Duration,
    /// How far its wall clock is ahead, in milliseconds.
    pub skew_ms: i64,
    /// Its clock: it may run faster or slower than the simulation's.
    pub(super) clock: DriftingClock,
    pub(super) rng: Prng,
    pub(super) seqs: WriteAndEventSequences,
    pub(super) planned_wake: Option<Instant>,
    /// When the disk has finished its writes: a later write is never safe before an earlier one.
    pub(super) disk_busy_until: Instant,
    pub(super) deferred: Vec<(Instant, ScheduledSimEvent)>,
}

/// What a broker of a simulated cluster starts with.
pub(super) fn build_broker_config(
    broker: BrokerId,
    directory: DirectoryId,
    incarnation: uuid::Uuid,
    initial_voters: BTreeMap<BrokerId, DirectoryId>,
    cluster: ClusterConfig,
) -> BrokerConfig {
    let port = 9091 + u16::try_from(broker.0).expect("a few brokers");
    let host = "127.0.0.1".to_owned();
    BrokerConfig {
        broker,
        directory,
        incarnation,
        host,
        port,
        is_dedicated_controller: false,
        rack: None,
        initial_voters,
        jwt_validator: None,
        cluster,
    }
}

impl SimBroker {
    pub(super) fn new(config: BrokerConfig, rng: Prng) -> SimBroker {
        let mut disk = SimDisk::new();
        disk.set_dir_count(config.cluster.log_dirs);
        SimBroker {
            config,
            power: SimProcessState::Off,
            last_exit: BrokerExit::Stopped,
            broker: None,
            last_image: None,
            disk,
            incarnation: 0,
            started_at: Instant::ZERO,
            down_since: Instant::ZERO,
            short_runs: 0,
            power_losses: 0,
            has_lost_records: false,
            killed_in_sync_at: None,
            write_delay: Duration::ZERO,
            skew_ms: 0,
            clock: DriftingClock::default(),
            rng,
            seqs: WriteAndEventSequences::default(),
            planned_wake: None,
            disk_busy_until: Instant::ZERO,
            deferred: Vec::new(),
        }
    }

    /// Damages the last write on the disk of a broker that is down, if it is a data batch, which
    /// other replicas may have. Returns whether it was synced; `None` if it is no data batch.
    pub(crate) fn damage_tail(&mut self) -> Option<bool> {
        let was_synced = self.disk.damage_tail()?;
        self.power_losses += 1;
        self.has_lost_records = true;
        Some(was_synced)
    }

    /// The responses of its broker to a client without ACLs, if it had an authorizer. A copy
    /// responds, so neither state nor random numbers change.
    pub(crate) fn responses_if_unauthorized(
        &self,
        now: Instant,
        requests: Vec<(i16, Request)>,
    ) -> Vec<Response> {
        let mut copy = self.clone();
        let Some(mut broker) = copy.broker.take().map(Broker::clone_with_authorizer) else {
            return Vec::new();
        };

        let mut out = Vec::new();
        for (number, (version, request)) in (0..).zip(requests) {
            let local = copy.clock.local_time(now);
            let wall = copy.wall_time(now);
            let id = self.config.broker;
            let cx = Ctx::new(
                id,
                local,
                wall,
                None,
                &mut copy.rng,
                &mut copy.disk,
                &mut copy.seqs,
                &mut out,
            );

            let api = request.api();
            let header = RequestHeader {
                api,
                version,
                correlation_id: 0,
                client_id: None,
                client_host: None,
            };
            // No simulated client has such ids.
            let token = RequestToken(u64::MAX - 1 - number);
            let connection = ConnectionId(u64::MAX);
            broker.step(cx, Input::Request { token, connection, header, request });
        }

        let response_of = |effect| match effect {
            Effect::Respond { token, response } if token.0 > u64::MAX / 2 => Some(response),
            _ => None,
        };
        out.into_iter().filter_map(response_of).collect()
    }

    /// Whether its disk is slow, still works on writes from such a time, or has ended its last
    /// process.
    #[cfg(not(target_family = "wasm"))]
    pub(crate) fn has_disk_problem(&self, now: Instant) -> bool {
        /// No write to a healthy disk takes this long, in milliseconds.
        const WRITE_MAX_MS: u64 = 10;
        !self.write_delay.is_zero()
            || self.disk_busy_until > now.plus_millis(WRITE_MAX_MS)
            || (self.power == SimProcessState::Off && self.last_exit == BrokerExit::Crashed)
    }

    /// What its wall clock shows.
    pub(crate) fn wall_time(&self, now: Instant) -> WallTime {
        WallTime(wall_time(now).0 + self.skew_ms)
    }

    /// The work that Kafka's periodic checks would do on its broker now, by its own clocks.
    pub(crate) fn find_due_work(&self, now: Instant) -> Vec<DueWork> {
        let Some(broker) = &self.broker else { return Vec::new() };
        broker.find_due_work(self.clock.local_time(now), self.wall_time(now))
    }
}
