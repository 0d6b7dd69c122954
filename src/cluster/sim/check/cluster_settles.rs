//! ClusterSettles: under faults that last, the cluster reaches the state that its connections
//! allow, and stays in it (the liveness mode of TigerBeetle's simulator).
//!
//! Two nodes are *connected* if both run and neither direction between them is cut. Then:
//! - If a voter is connected to a majority, there is a controller that is.
//! - Exactly the brokers that are connected to the controller are unfenced, and have its metadata.
//! - A partition has a leader if one of them is in its ISR or ELR.
//! - Each of them that is connected to the leader is in the ISR, unless it is throttled.
//! - A write with `acks=all` succeeds if these are enough, and then no other replica is in the ISR.
//! - At any time, a follower joins an ISR only if it was connected to the leader lately.
//!
//! Not here: when the state has to be reached (`run/idle`).

use super::{InvariantViolation, list_or_none};
use crate::user_actions::produce_request;
use crate::world::World;
use crate::world::connectivity::{are_connected, find_controller, reaches_majority, running};
use kafkarium_base::time::Instant;
use kafkarium_engine::broker::Broker;
use kafkarium_engine::controller::configs::min_insync_replicas;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::{ConfigResource, PartitionState};
use kafkarium_engine::observe::{BrokerSnapshotScope, ReplicaRole, ReplicaStateReport};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_protocol::records::BatchBuilder;
use kafkarium_protocol::topic_names::is_internal;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The rule's name.
pub(crate) const RULE: &str = "ClusterSettles";

/// The setting of a topic that throttles its replicas.
pub(crate) const THROTTLED_REPLICAS: &str = "leader.replication.throttled.replicas";
/// How long a fetch may still arrive after its link was cut, in milliseconds.
const IN_FLIGHT_MS_MAX: u64 = 200;
/// The timeout of the write to each partition, in milliseconds.
const WRITE_TIMEOUT_MS: i32 = 5_000;

/// `Ok` if the cluster has settled, and otherwise what it lacks.
type Settled = Result<(), InvariantViolation>;

fn unsettled(what: String) -> Settled {
    Err(InvariantViolation::new(RULE, what))
}

/// The state of a replica on a broker that runs and acts as its leader.
fn leader_report(world: &World, leader: BrokerId, id: PartitionId) -> Option<ReplicaStateReport> {
    let scope =
        BrokerSnapshotScope { partitions: Some(vec![id]), ..BrokerSnapshotScope::default() };
    let report = running(world, leader)?.replica_manager().snapshot(&scope).pop()?;
    (report.role == ReplicaRole::Leader).then_some(report)
}

/// Whether a topic has a replication throttle in some metadata.
pub(crate) fn is_throttled(image: &MetadataImage, topic: &str) -> bool {
    let settings = image.configs.get(&ConfigResource::Topic(topic.to_owned()));
    settings.is_some_and(|settings| settings.contains_key(THROTTLED_REPLICAS))
}

/// Judges the controller, the brokers, the leaders and the ISRs. Without a majority no metadata can
/// change, so every state is settled.
///
/// # Errors
/// What the cluster lacks now. That breaks the rule only if it lasts.
pub(crate) fn check_state(world: &World) -> Settled {
    let Some(controller) = find_controller(world) else {
        return match world.nodes.keys().find(|id| reaches_majority(world, **id)) {
            Some(id) => unsettled(format!("voter {id} reaches a majority, but no controller does")),
            None => Ok(()),
        };
    };

    check_brokers(world, controller)?;
    for partition in judged_partitions(world, controller) {
        partition.check_leader()?;
        partition.check_isr()?;
    }
    Ok(())
}

/// Exactly the brokers that are connected to the controller are unfenced, and have its metadata.
fn check_brokers(world: &World, controller: &Broker) -> Settled {
    let image = controller.metadata_image();
    let controller = controller.config().broker;

    for (&id, _) in world.brokers() {
        let is_fenced = image.brokers.get(&id).is_none_or(|registration| registration.fenced);
        let is_connected = are_connected(world, id, controller);
        let connected = if is_connected { running(world, id) } else { None };
        let lack = match connected {
            None if is_fenced => continue,
            None => "is not fenced, although it is not connected to",
            Some(broker) if broker.is_shutting_down() => {
                "does not finish its shutdown, although it is connected to"
            }
            Some(_) if is_fenced => "is fenced, although it is connected to",
            Some(broker) if broker.metadata_image().end_offset != image.end_offset => {
                "lacks metadata, although it is connected to"
            }
            Some(_) => continue,
        };
        return unsettled(format!("broker {id} {lack} controller {controller}"));
    }
    Ok(())
}

/// A partition as the controller has it, in a cluster whose brokers have settled.
struct JudgedPartition<'a> {
    world: &'a World,
    id: PartitionId,
    topic: &'a str,
    state: &'a PartitionState,
    image: &'a MetadataImage,
    min_isr: usize,
}

fn judged_partitions<'a>(
    world: &'a World,
    controller: &'a Broker,
) -> impl Iterator<Item = JudgedPartition<'a>> {
    let image: &MetadataImage = controller.metadata_image();
    image.partitions().map(move |(id, topic, state)| {
        let configured = min_insync_replicas(image, &controller.config().cluster, &topic.name);
        let min_isr = state.effective_min_isr(configured);
        JudgedPartition { world, id, topic: &topic.name, state, image, min_isr }
    })
}

impl JudgedPartition<'_> {
    fn name(&self) -> String {
        format!("{}-{}", self.topic, self.id.partition)
    }

    fn is_unfenced(&self, id: BrokerId) -> bool {
        self.image.brokers.get(&id).is_some_and(|registration| !registration.fenced)
    }

    /// The replicas that have to be in the ISR under this leader.
    fn required_isr(&self, leader: BrokerId) -> Vec<BrokerId> {
        let is_throttled = is_throttled(self.image, self.topic);
        let is_required = |id: &BrokerId| {
            self.is_unfenced(*id)
                && are_connected(self.world, leader, *id)
                && (!is_throttled || self.state.isr.contains(id))
        };
        self.state.replicas.iter().copied().filter(is_required).collect()
    }

    /// The partition has a leader that acts as one, unless no complete replica is unfenced.
    fn check_leader(&self) -> Settled {
        let name = self.name();
        let Some(leader) = self.state.leader else {
            let mut complete = self.state.isr.iter().chain(&self.state.elr);
            return match complete.find(|id| self.is_unfenced(**id)) {
                Some(id) => unsettled(format!("{name} has no leader, but broker {id} could lead")),
                None => Ok(()),
            };
        };

        if !self.is_unfenced(leader) || leader_report(self.world, leader, self.id).is_none() {
            return unsettled(format!(
                "broker {leader} is the leader of {name}, but does not lead"
            ));
        }
        Ok(())
    }

    /// Every replica that can be in sync is, a move that can end has ended, and all records are
    /// committed if the ISR is large enough.
    fn check_isr(&self) -> Settled {
        let name = self.name();
        let state = self.state;
        let Some(leader) = state.leader else { return Ok(()) };
        let isr = list_or_none(&state.isr);

        if let Some(id) = self.required_isr(leader).iter().find(|id| !state.isr.contains(id)) {
            return unsettled(format!(
                "{name} has the ISR {isr}, although broker {id} is connected to leader {leader}"
            ));
        }

        let mut target = state.replicas.iter().filter(|id| !state.removing.contains(id));
        if state.is_reassigning() && target.all(|id| state.isr.contains(id)) {
            return unsettled(format!("{name} is still moving, although it has the ISR {isr}"));
        }

        let Some(report) = leader_report(self.world, leader, self.id) else { return Ok(()) };
        if state.isr.len() >= self.min_isr && report.high_watermark < report.log_end {
            return unsettled(format!(
                "{name} has the ISR {isr}, and its high watermark stays at {} of {}",
                report.high_watermark, report.log_end
            ));
        }
        Ok(())
    }
}

/// The one write to a partition.
#[derive(Debug, Clone)]
struct JudgedWrite {
    request_id: u64,
    leader: BrokerId,
    leader_epoch: i32,
    /// The leader's log end offset before it.
    log_end: i64,
    /// Whether enough replicas had to be in the ISR when it was sent.
    had_required_isr: bool,
    /// Whether enough replicas were connected to the leader then, fenced or not.
    had_connected_replicas: bool,
    /// The error code of its response; `None` until there is one.
    result: Option<ErrorCode>,
}

/// Writes one record to each partition of a settled cluster, and judges the results.
#[derive(Debug, Clone, Default)]
pub(crate) struct WriteJudge {
    writes: BTreeMap<PartitionId, JudgedWrite>,
}

impl WriteJudge {
    /// Takes the responses that have arrived, and writes to each partition that has a leader and no
    /// write yet. A write that has failed with its leader is repeated with the next one.
    pub(crate) fn send_writes(&mut self, world: &mut World) {
        for write in self.writes.values_mut() {
            write.result = write.result.or(match world.take_admin_response(write.request_id) {
                Some(Some(Response::Produce(response))) => {
                    let partition = &response.responses[0].partition_responses[0];
                    Some(ErrorCode::from_code(partition.error_code))
                }
                Some(_) => Some(ErrorCode::NetworkException),
                None => None,
            });
        }

        let Some(image) = world.newest_image().map(Arc::clone) else { return };
        for (id, topic, state) in image.partitions() {
            let is_written = self.writes.get(&id).is_some_and(|write| {
                write.leader_epoch == state.leader_epoch || write.result == Some(ErrorCode::None)
            });
            if !is_written
                && !is_internal(&topic.name)
                && let Some(write) = send_write(world, &image, id)
            {
                self.writes.insert(id, write);
            }
        }
    }

    /// Judges each write, and the ISR after it.
    ///
    /// # Errors
    /// What is wrong or unfinished now.
    pub(crate) fn check(&self, world: &World) -> Settled {
        for (id, write) in &self.writes {
            let leader = write.leader;
            match write.result {
                None => {
                    return unsettled(format!("broker {leader} does not answer a write to {id}"));
                }
                Some(ErrorCode::None) if !write.had_connected_replicas => {
                    return unsettled(format!(
                        "broker {leader} has acknowledged a write to {id} without enough replicas"
                    ));
                }
                Some(_) => {}
            }
        }

        let Some(controller) = find_controller(world) else { return Ok(()) };
        for partition in judged_partitions(world, controller) {
            if let Some(write) = self.writes.get(&partition.id)
                && write.leader_epoch == partition.state.leader_epoch
            {
                check_write(&partition, write)?;
            }
        }
        Ok(())
    }

    /// Adds the results to the counts of a run.
    pub(crate) fn count_results(&self, world: &mut World) {
        for write in self.writes.values() {
            let label = match write.result {
                Some(ErrorCode::None) => "writes acknowledged under lasting faults",
                _ => "writes failed under lasting faults",
            };
            *world.counts.entry(label).or_default() += 1;
        }
    }
}

/// Sends one record to the leader of a partition; `None` if no broker acts as that leader.
fn send_write(world: &mut World, image: &MetadataImage, id: PartitionId) -> Option<JudgedWrite> {
    let state = image.partition(id)?;
    let topic = &image.topics.get(&id.topic)?.name;
    let leader = state.leader?;
    let log_end = leader_report(world, leader, id)?.log_end;

    let node = &world.nodes[&leader];
    let min_isr = state.effective_min_isr(min_insync_replicas(image, &node.config.cluster, topic));
    let partition = JudgedPartition { world, id, topic, state, image, min_isr };
    let had_required_isr =
        find_controller(world).is_some() && partition.required_isr(leader).len() >= min_isr;
    let connected = state.replicas.iter().filter(|other| are_connected(world, leader, **other));
    let had_connected_replicas = connected.count() >= min_isr;

    let mut batch = BatchBuilder::new();
    batch.push(node.wall_time(world.now).0, Some(b"judged"), Some(b"record"), &[]);
    let batch = batch.build().expect("one small record");
    let request = produce_request(topic, &batch).with_timeout_ms(WRITE_TIMEOUT_MS);

    Some(JudgedWrite {
        request_id: world.send_admin_request(leader, Request::Produce(request)),
        leader,
        leader_epoch: state.leader_epoch,
        log_end,
        had_required_isr,
        had_connected_replicas,
        result: None,
    })
}

/// Judges a write whose leader still leads.
fn check_write(partition: &JudgedPartition, write: &JudgedWrite) -> Settled {
    let JudgedPartition { world, id, state, min_isr, .. } = *partition;
    let name = partition.name();
    let leader = write.leader;

    // The write itself ends a broker whose disk is full.
    let required = partition.required_isr(leader);
    if let Some(error) = write.result.filter(|error| !error.is_none())
        && write.had_required_isr
        && required.len() >= min_isr
    {
        return unsettled(format!(
            "a write to {name} ends with {}, although the brokers {} are connected",
            error.name(),
            list_or_none(required)
        ));
    }

    let is_appended =
        leader_report(world, leader, id).is_some_and(|report| report.log_end > write.log_end);
    match state.isr.iter().find(|member| !are_connected(world, leader, **member)) {
        Some(member) if is_appended => unsettled(format!(
            "broker {member} stays in the ISR of {name} after a write, although it is not \
             connected to leader {leader}"
        )),
        _ => Ok(()),
    }
}

/// A follower in one leader epoch of its partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct FollowerKey {
    partition: PartitionId,
    leader_epoch: i32,
    follower: BrokerId,
}

/// Checks that followers stay out of an ISR while they cannot fetch.
#[derive(Debug, Clone, Default)]
pub(crate) struct IsrJoinChecker {
    /// Since when each follower is outside the ISR, and its link to the leader cut.
    excluded_since: BTreeMap<FollowerKey, Instant>,
}

impl IsrJoinChecker {
    /// Compares each leader's ISR with that at the last call. The caller repeats this several times
    /// a second, and more often than links change.
    ///
    /// # Errors
    /// If a leader has proposed a follower whose link has been cut for longer than the lag time.
    pub(crate) fn check(&mut self, world: &World) -> Result<(), InvariantViolation> {
        let before = std::mem::take(&mut self.excluded_since);
        let brokers = world.nodes.keys().filter_map(|id| running(world, *id));

        for broker in brokers {
            let leader = broker.config().broker;
            let grace_ms = broker.config().cluster.replica_lag_time_max_ms + IN_FLIGHT_MS_MAX;
            let is_cut = |follower: &&BrokerId| world.links.faults((**follower, leader)).is_cut;

            for (partition, topic, state) in broker.metadata_image().partitions() {
                for &follower in state.replicas.iter().filter(is_cut) {
                    let Some(report) = leader_report(world, leader, partition) else { break };
                    let key =
                        FollowerKey { partition, leader_epoch: report.leader_epoch, follower };
                    let since = before.get(&key).copied().unwrap_or(world.now);

                    if !report.maximal_isr.contains(&follower) {
                        self.excluded_since.insert(key, since);
                    } else if since.plus_millis(grace_ms) < world.now {
                        return unsettled(format!(
                            "broker {follower} joins the ISR of {}-{}, although its link to leader \
                             {leader} is cut since {since}",
                            topic.name, partition.partition
                        ));
                    }
                }
            }
        }
        Ok(())
    }
}
