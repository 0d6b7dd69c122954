//! A console that is attached to a simulated cluster. It has the poller and the views of a real one, and only its sockets are replaced.

use crate::handle::AttachedObserverState;
use crate::poller::ClusterPoller;
use kafkarium_client::{Client, ClientRequestError, ClientRequestErrorKind, ClientRequestResult, DestinationBroker};
use kafkarium_faults::CLIENTS;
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
}

/// A console that sees only the responses to its requests.
pub(crate) struct AttachedConsole {
    poller: ClusterPoller,
    state: AttachedObserverState,
    pending: Vec<PendingPoll>,
    next_poll_ms: u64,
}

impl AttachedConsole {
    pub(crate) fn new() -> AttachedConsole {
        AttachedConsole {
            poller: ClusterPoller::new(REQUESTS_PER_S),
            state: AttachedObserverState::new("simulated", String::new(), AttachedClusterStatus::default()),
            pending: Vec::new(),
            next_poll_ms: 0,
        }
    }

    fn receive(&mut self, world: &mut World) {
        let now_ms = world.now.as_millis();
        self.pending.retain(|poll| {
            let result = match poll.sent.and_then(|sent| world.take_admin_response(sent)) {
                Some(Some(response)) => ClientRequestResult::Response(Box::new(response)),
                Some(None) => ClientRequestResult::Failed(ClientRequestError::new(
                    ClientRequestErrorKind::ConnectionRefused,
                    "connection refused",
                )),
                None if now_ms < poll.deadline_ms => return true,
                None => ClientRequestResult::Failed(ClientRequestError::connection_failed("no response")),
            };
            self.poller.on_result(now_ms, poll.id, result);
            false
        });
    }

    fn send(&mut self, world: &mut World) {
        let now_ms = world.now.as_millis();
        for request in self.poller.poll(now_ms).requests {
            let broker = match request.to {
                DestinationBroker::Broker(broker) | DestinationBroker::Coordinator(broker) => broker,
                // Every broker is a bootstrap server.
                DestinationBroker::Any => {
                    let brokers = world.nodes.values().filter(|node| !node.config.is_dedicated_controller).count();
                    BrokerId(1 + i32::try_from(request.id % brokers as u64).expect("a few brokers"))
                }
            };
            let is_cut =
                [(CLIENTS, broker), (broker, CLIENTS)].iter().any(|link| world.links.faults(*link).is_blocked());
            let sent = (!is_cut).then(|| world.send_admin_request(broker, request.request));
            self.pending.push(PendingPoll { id: request.id, sent, deadline_ms: now_ms + request.timeout_ms });
        }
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
        state.feed.report_changes(&mut self.poller, &mut state.observer, now_ms, wall_time(world.now).0);
        state.update_coverage(&self.poller, now_ms);
        self.poller.set_scope(state.compute_poll_scope(now_ms));
        self.send(world);
    }

    fn view(&mut self, world: &World, request: &ViewRequest) -> ClusterView {
        self.state.build_view(request, world.now.as_millis())
    }
}
