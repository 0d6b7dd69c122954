//! UserActionsSucceed: while nodes are down, suspended or isolated, a user can do what Kafka would
//! allow.
//!
//! Kafka's conditions: a change of the metadata needs an active controller, and a new topic needs
//! as many registered brokers as it has replicas, whether they run or not. A write needs a leader
//! and `min.insync.replicas` available replicas, and so do groups and transactions in the
//! partitions of their coordinators.
//!
//! The actions run in a copy of the cluster, in which these nodes stay unavailable and all other
//! faults end. So they do not change the run, and in a seed without groups or transactions they are
//! the first ones of the cluster every time.
//!
//! Not here: whether the cluster elects a controller and leaders (`liveness`).

use super::InvariantViolation;
use crate::faults::links;
use crate::user_actions::{
    REPLICATION_FACTOR, User, UserAction, UserActionError, UserResources, UserTransport,
};
use crate::world::{SimProcessState, World};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_command::values::join_ids;
use kafkarium_engine::broker::Broker;
use kafkarium_engine::controller::configs::min_insync_replicas;
use kafkarium_engine::group::{OFFSETS_TOPIC, hash_to_partition};
use kafkarium_engine::txn::TRANSACTIONS_TOPIC;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::{PeerMessageBody, PeerRequest};

/// The rule's name.
pub(crate) const RULE: &str = "UserActionsSucceed";

/// The longest time before the first check, and between two checks, in virtual milliseconds.
const FIRST_CHECK_MS_MAX: u64 = 6_000;
const INTERVAL_MS_MAX: u64 = 20_000;
/// How often a check that is due looks for an unavailable node, in virtual milliseconds.
const POLL_INTERVAL_MS: u64 = 250;
/// The pause between two attempts, in virtual milliseconds.
const RETRY_BACKOFF_MS: u64 = 50;
/// How often a request is sent, and how often the copy is checked until it has noticed the faults.
const ATTEMPTS: u32 = 60;
/// How long a response may take, in virtual milliseconds.
const RESPONSE_TIMEOUT_MS: u64 = 10_000;

/// Chooses the moments of a seed at which a user acts.
#[derive(Debug, Clone)]
pub(crate) struct UserActionChecker {
    rng: Prng,
    next_at: Instant,
}

impl UserActionChecker {
    pub(crate) fn new(mut rng: Prng) -> UserActionChecker {
        let next_at = Instant::from_millis(rng.next_below(FIRST_CHECK_MS_MAX));
        UserActionChecker { rng, next_at }
    }

    /// Lets a user act if it is time and a node is unavailable.
    ///
    /// # Errors
    /// If an action has failed although Kafka's conditions for it hold.
    pub(crate) fn poll(&mut self, world: &mut World) -> Result<(), InvariantViolation> {
        if world.now < self.next_at {
            return Ok(());
        }
        if world.nodes.keys().all(|id| is_available(world, *id)) || !has_available_majority(world) {
            self.next_at = world.now.plus_millis(POLL_INTERVAL_MS);
            return Ok(());
        }
        self.next_at =
            world.now.plus_millis(self.rng.next_between(POLL_INTERVAL_MS, INTERVAL_MS_MAX));

        let mut copy = copy_with_unavailable_nodes(world);
        let Some(bootstrap) = wait_until_settled(&mut copy) else { return Ok(()) };
        let is_first_group =
            copy.newest_image().is_some_and(|image| image.topic_by_name(OFFSETS_TOPIC).is_none());

        let succeeded = check_actions(&mut copy, bootstrap)?;
        if !succeeded.is_empty() {
            *world.counts.entry("user actions during a failure").or_default() +=
                succeeded.len() as u64;
        }
        if is_first_group && succeeded.contains(&UserAction::JoinGroup) {
            *world.counts.entry("first groups during a failure").or_default() += 1;
        }
        Ok(())
    }
}

fn is_isolated(world: &World, id: BrokerId) -> bool {
    let mut others = world.nodes.keys().filter(|other| **other != id);
    others.all(|other| world.network.is_cut(id, *other) && world.network.is_cut(*other, id))
}

/// Whether a node runs, stays, and is connected. This is the truth of the simulation, and not the
/// opinion of a controller.
fn is_available(world: &World, id: BrokerId) -> bool {
    let node = &world.nodes[&id];
    let stays = node.broker.as_ref().is_some_and(|broker| !broker.is_shutting_down());
    node.power == SimProcessState::On && stays && !is_isolated(world, id)
}

fn has_available_majority(world: &World) -> bool {
    world.newest_image().is_some_and(|image| {
        image.voters.keys().filter(|id| is_available(world, **id)).count() > image.voters.len() / 2
    })
}

fn active_controller(world: &World) -> Option<&Broker> {
    let available = world.nodes.iter().filter(|(id, _)| is_available(world, **id));
    available
        .filter_map(|(_, node)| node.broker.as_ref())
        .find(|broker| broker.is_active_controller())
}

/// A copy without clients and planned faults, whose only faults are the nodes that are unavailable
/// now.
fn copy_with_unavailable_nodes(world: &World) -> World {
    let mut copy = world.clone();
    copy.trace.is_printed = false;
    copy.observed_events = None;
    copy.wire = None;
    copy.cancel_planned_faults();
    for client in world.clients.keys() {
        copy.remove_client(*client);
    }

    links::heal_all(&mut copy);
    for isolated in world.nodes.keys().filter(|id| is_isolated(world, **id)) {
        for other in world.nodes.keys().filter(|other| *other != isolated) {
            copy.network.set_cut(*isolated, *other, true);
        }
    }
    copy
}

/// Waits until the heartbeats that unavailable brokers have sent have arrived. A late one unfences
/// even a dead broker for a session, in which it can become a leader or a coordinator. Kafka does
/// the same (`BrokerHeartbeatManager.calculateNextBrokerState`).
fn wait_for_late_heartbeats(world: &mut World) {
    let mut last_arrival = world.now;
    for (at, from, message) in world.messages_in_flight() {
        let is_heartbeat =
            matches!(message.body, PeerMessageBody::Request(PeerRequest::BrokerHeartbeat(_)));
        if is_heartbeat && !is_available(world, from) {
            last_arrival = last_arrival.max(at);
        }
    }

    while world.now < last_arrival {
        world.wait_before_retry();
    }
}

/// Waits until a controller has fenced exactly the unavailable brokers. Returns a broker for the
/// user's requests.
fn wait_until_settled(world: &mut World) -> Option<BrokerId> {
    wait_for_late_heartbeats(world);

    let settled_broker = |world: &World| {
        let controller = active_controller(world)?;
        let image = controller.metadata_image();
        // A record that is not committed yet may unfence a broker that has died since.
        if image.end_offset < controller.quorum().log_end() {
            return None;
        }

        let is_unfenced =
            |id: &BrokerId| image.brokers.get(id).is_some_and(|registration| !registration.fenced);
        let is_settled = world.brokers().all(|(id, _)| is_unfenced(id) == is_available(world, *id));
        if !is_settled {
            return None;
        }
        image.brokers.keys().copied().find(is_unfenced)
    };

    for _ in 0..ATTEMPTS {
        world.wait_before_retry();
        if let Some(broker) = settled_broker(world) {
            return Some(broker);
        }
    }
    None
}

/// Runs every action whose conditions hold, and returns these.
fn check_actions(
    world: &mut World,
    bootstrap: BrokerId,
) -> Result<Vec<UserAction>, InvariantViolation> {
    let resources = UserResources::with_prefix("user");
    let mut succeeded = Vec::new();
    for &action in UserAction::ALL {
        if !is_possible_on_kafka(world, action, &resources) {
            continue;
        }

        let mut user =
            User { transport: world, bootstrap, resources: &resources, attempts: ATTEMPTS };
        match user.run(action) {
            Ok(()) => succeeded.push(action),
            // A broker repeats a request whose response is lost, and then gets an error such as
            // TOPIC_ALREADY_EXISTS, as on Kafka.
            Err(UserActionError::Refused(_)) if has_changed_topic(world, action, &resources) => {
                succeeded.push(action)
            }
            // The replicas of a topic that the action has created are known only now.
            Err(_) if !is_possible_on_kafka(world, action, &resources) => {}
            Err(error) => {
                let unavailable = Vec::from_iter(
                    world.nodes.keys().copied().filter(|id| !is_available(world, *id)),
                );
                let what =
                    format!("without {}, a user cannot {action}: {error}", join_ids(&unavailable));
                return Err(InvariantViolation::new(RULE, what));
            }
        }
    }
    Ok(succeeded)
}

/// Whether the controller has made the change of an action that creates, extends or deletes a
/// topic.
fn has_changed_topic(world: &World, action: UserAction, resources: &UserResources) -> bool {
    let Some(controller) = active_controller(world) else { return false };
    let partitions = controller
        .metadata_image()
        .topic_by_name(&resources.topic)
        .map_or(0, |topic| topic.partitions.len());
    matches!(
        (action, partitions),
        (UserAction::CreateTopic, 1)
            | (UserAction::AddPartitions, 2)
            | (UserAction::DeleteTopic, 0)
    )
}

/// Whether Kafka's conditions for an action hold, by the active controller's metadata.
fn is_possible_on_kafka(world: &World, action: UserAction, resources: &UserResources) -> bool {
    let Some(controller) = active_controller(world) else { return false };
    let image = controller.metadata_image();
    if image.brokers.len() < REPLICATION_FACTOR.unsigned_abs().into() {
        return false;
    }

    // `key` chooses the partition in a coordinators' topic. A missing topic has to be created.
    let accepts_writes = |name: &str, key: Option<&str>| {
        let Some(topic) = image.topic_by_name(name) else { return true };
        let state =
            &topic.partitions[&key.map_or(0, |key| hash_to_partition(key, topic.partitions.len()))];
        let min_isr =
            state.effective_min_isr(min_insync_replicas(image, &controller.config().cluster, name));
        let available = state.replicas.iter().filter(|id| is_available(world, **id)).count();
        state.leader.is_some() && available >= min_isr
    };

    match action {
        UserAction::CreateTopic
        | UserAction::AddPartitions
        | UserAction::ChangeSetting
        | UserAction::DeleteTopic => true,
        UserAction::WriteToNewTopic => accepts_writes(&resources.auto_created_topic, None),
        UserAction::JoinGroup => accepts_writes(OFFSETS_TOPIC, Some(&resources.joined_group)),
        UserAction::CommitOffset => {
            accepts_writes(OFFSETS_TOPIC, Some(&resources.committing_group))
        }
        UserAction::RunTransaction => {
            accepts_writes(TRANSACTIONS_TOPIC, Some(&resources.transactional_id))
                && accepts_writes(&resources.topic, None)
        }
    }
}

impl UserTransport for World {
    fn send(&mut self, broker: BrokerId, request: Request) -> Option<Response> {
        let id = self.send_admin_request(broker, request);
        let deadline = self.now.plus_millis(RESPONSE_TIMEOUT_MS);
        while self.now < deadline {
            self.step()?;
            if let Some(response) = self.take_admin_response(id) {
                return response;
            }
        }
        None
    }

    fn wait_before_retry(&mut self) {
        let end = self.now.plus_millis(RETRY_BACKOFF_MS);
        while self.next_event_at().is_some_and(|at| at < end) {
            self.step();
        }
        self.advance_to(end);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::ScheduledSimEvent;
    use kafkarium_base::config::Timing;
    use kafkarium_protocol::peer::{BrokerHeartbeatRequest, PeerMessage};

    #[test]
    fn a_dead_broker_stays_fenced_once_the_cluster_has_settled() {
        let mut world = World::new(1, 3, Timing::Lab);
        for id in 1..=3 {
            world.start_broker(BrokerId(id));
        }
        wait_until_settled(&mut world).expect("the cluster starts");

        let controller = active_controller(&world).expect("a controller");
        let to = controller.config().broker;
        let dead = BrokerId(to.0 % 3 + 1);
        let broker_epoch = controller.metadata_image().brokers[&dead].broker_epoch;
        let heartbeat = PeerRequest::BrokerHeartbeat(BrokerHeartbeatRequest {
            broker: dead,
            broker_epoch,
            current_metadata_offset: broker_epoch,
            want_fence: false,
            want_shut_down: false,
            damaged: Default::default(),
        });
        let message = Box::new(PeerMessage::new(1, PeerMessageBody::Request(heartbeat)));
        let incarnation = world.nodes[&to].incarnation;

        world.kill_broker(dead);
        let delivery = ScheduledSimEvent::Deliver { from: dead, to, incarnation, message };
        world.schedule(world.now.plus_millis(2_000), delivery);
        wait_until_settled(&mut world).expect("the dead broker is fenced");

        for _ in 0..ATTEMPTS {
            world.wait_before_retry();
            assert!(world.newest_image().expect("metadata").brokers[&dead].fenced);
        }
    }
}
