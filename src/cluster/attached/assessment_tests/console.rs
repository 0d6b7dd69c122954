//! A console that is attached to a simulated cluster. It has the poller and the views of a real
//! one, and only its sockets are replaced.

use crate::observer_state::AttachedObserverState;
use crate::poller::ClusterPoller;
use kafkarium_client::address_rotation::AddressRotation;
use kafkarium_client::{
    Client, ClientRequestError, ClientRequestErrorKind, ClientRequestResult, DestinationBroker,
};
use kafkarium_command::predicate::{ClusterPredicate, PredicateResult};
use kafkarium_faults::CLIENTS;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_sim::assessment::AssessedConsole;
use kafkarium_sim::world::{World, wall_time};
use kafkarium_view::{AttachedClusterStatus, ClusterView, ViewRequest};

/// How often it sends and receives, in virtual milliseconds.
pub(crate) const POLL_MS: u64 = 50;
const REQUESTS_PER_S: u32 = 100;

/// A request that has no result yet.
struct PendingPoll {
    /// Its id in the poller.
    id: u64,
    /// Its id in the simulation; `None` if the link is cut.
    sent: Option<u64>,
    deadline_ms: u64,
    broker: BrokerId,
    /// The process that has accepted the connection; `None` if none has.
    incarnation: Option<u32>,
}

/// A console that sees only the responses to its requests.
pub(crate) struct AttachedConsole {
    poller: ClusterPoller,
    pub(crate) state: AttachedObserverState,
    pending: Vec<PendingPoll>,
    /// The requests whose connection was refused, by their id in the poller.
    refused: Vec<u64>,
    /// Chooses the bootstrap server, as in the driver of a real console.
    rotation: AddressRotation,
    next_poll_ms: u64,
    /// Changes each response, for a cluster that answers in another way than ours.
    pub(crate) edit_response: fn(&mut Response),
}

fn connection_refused() -> ClientRequestResult {
    ClientRequestResult::Failed(ClientRequestError::new(
        ClientRequestErrorKind::ConnectionRefused,
        "connection refused",
    ))
}

/// The process of a broker that accepts connections. It does so once it has finished its start,
/// also while it is suspended.
fn listening_incarnation(world: &World, broker: BrokerId) -> Option<u32> {
    let node = world.nodes.get(&broker)?;
    node.broker.as_ref().filter(|process| process.serves_clients()).map(|_| node.incarnation)
}

impl AttachedConsole {
    pub(crate) fn new() -> AttachedConsole {
        AttachedConsole {
            poller: ClusterPoller::new(REQUESTS_PER_S),
            state: AttachedObserverState::new(
                "simulated",
                String::new(),
                AttachedClusterStatus::default(),
            ),
            pending: Vec::new(),
            refused: Vec::new(),
            rotation: AddressRotation::default(),
            next_poll_ms: 0,
            edit_response: |_| {},
        }
    }

    fn receive(&mut self, world: &mut World) {
        let now_ms = world.now.as_millis();
        for id in self.refused.drain(..) {
            self.rotation.on_connection_closed();
            self.poller.on_result(now_ms, id, connection_refused());
        }

        self.pending.retain(|poll| {
            let result = match poll.sent.and_then(|sent| world.take_admin_response(sent)) {
                Some(Some(mut response)) => {
                    (self.edit_response)(&mut response);
                    ClientRequestResult::Response(Box::new(response))
                }
                Some(None) => connection_refused(),
                None if poll.sent.is_some()
                    && poll.incarnation != listening_incarnation(world, poll.broker) =>
                {
                    ClientRequestResult::Failed(ClientRequestError::connection_failed(
                        "connection reset",
                    ))
                }
                None if now_ms < poll.deadline_ms => return true,
                None => ClientRequestResult::Failed(ClientRequestError::connection_failed(
                    "no response",
                )),
            };
            if matches!(result, ClientRequestResult::Failed(_)) {
                self.rotation.on_connection_closed();
            }
            self.poller.on_result(now_ms, poll.id, result);
            false
        });
    }

    /// Every broker is a bootstrap server.
    fn bootstrap_server(&mut self, world: &World) -> BrokerId {
        let brokers = world.nodes.values().filter(|node| !node.config.is_dedicated_controller);
        let ids: Vec<BrokerId> = brokers.map(|node| node.config.broker).collect();
        ids[self.rotation.next_index(ids.len())]
    }

    fn send(&mut self, world: &mut World) {
        let now_ms = world.now.as_millis();
        for request in self.poller.poll(now_ms).requests {
            let broker = match request.to {
                DestinationBroker::Broker(broker) | DestinationBroker::Coordinator(broker) => {
                    broker
                }
                DestinationBroker::Any => self.bootstrap_server(world),
            };
            let is_cut = [(CLIENTS, broker), (broker, CLIENTS)]
                .iter()
                .any(|link| world.links.faults(*link).is_blocked());
            let incarnation = listening_incarnation(world, broker);
            if !is_cut && incarnation.is_none() {
                self.refused.push(request.id);
                continue;
            }

            let sent = (!is_cut).then(|| world.send_admin_request(broker, request.request));
            self.pending.push(PendingPoll {
                id: request.id,
                sent,
                deadline_ms: now_ms + request.timeout_ms,
                broker,
                incarnation,
            });
        }
    }

    /// Evaluates a condition on what the console has polled so far.
    pub(crate) fn evaluate(&self, condition: &str) -> PredicateResult {
        let predicate: ClusterPredicate = condition.parse().expect("a condition");
        predicate.evaluate_on(&self.state.observer)
    }
}

impl AssessedConsole for AttachedConsole {
    const IS_HOSTED: bool = false;
    /// Two requests time out before a broker counts as silent, and each timeout doubles the next.
    const DELAY_MS: u64 = 30_000;
    const VALUE_DELAY_MS: Option<u64> = None;
    const VIEW_INTERVAL_MS: u64 = 500;

    fn on_step(&mut self, world: &mut World) {
        let now_ms = world.now.as_millis();
        if now_ms < self.next_poll_ms {
            return;
        }
        self.next_poll_ms = now_ms + POLL_MS;

        self.receive(world);
        let state = &mut self.state;
        state.feed.report_changes(
            &mut self.poller,
            &mut state.observer,
            now_ms,
            wall_time(world.now).0,
        );
        state.finish_update(&self.poller, now_ms);
        self.poller.set_scope(state.compute_poll_scope(now_ms));
        self.send(world);
    }

    fn view(&mut self, world: &World, request: &ViewRequest) -> ClusterView {
        self.state.build_view(request, world.now.as_millis())
    }

    fn predict_effect(
        &self,
        command: &kafkarium_command::Command,
    ) -> Option<kafkarium_view::PredictedCommandEffect> {
        self.state.observer.predict_effect(command)
    }
}
