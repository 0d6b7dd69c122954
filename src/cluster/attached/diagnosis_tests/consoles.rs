//! A simulated cluster with two consoles: its own, and one that is attached to it and sees only responses to client requests.

use super::super::feed::PolledClusterEventEmitter;
use super::super::handle::build_observer_config;
use super::super::poller::{AttachedClusterPollScope, ClusterPoller};
use kafkarium_client::{Client, ClientRequestError, ClientRequestErrorKind, ClientRequestResult, DestinationBroker};
use kafkarium_command::parse_line;
use kafkarium_faults::CLIENTS;
use kafkarium_observer::observation::Observer;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_sim::assessment::AssessedConsole;
use kafkarium_sim::run::SimRun;
use kafkarium_sim::run::timeline::SimTimeline;
use kafkarium_sim::world::{World, wall_time};
use kafkarium_tui::headline::cluster_headline;
use kafkarium_view::assessment::Finding;
use kafkarium_view::{
    AttachedClusterStatus, ClusterProblemDiagnosis, ClusterView, GroupsViewParameters, ViewRequest, ViewTimeMode,
};

/// How often the attached console sends and receives, in virtual milliseconds.
const POLL_MS: u64 = 50;

/// What a console shows at one moment.
#[derive(Debug)]
pub(super) struct ConsoleAnswer {
    pub(super) chip: String,
    pub(super) headline: String,
    /// The text of `w`.
    pub(super) explanation: String,
    pub(super) diagnoses: Vec<ClusterProblemDiagnosis>,
}

/// A request of the attached console: its id there and in the simulation, and when it times out.
struct PendingPoll {
    id: u64,
    sent: Option<u64>,
    deadline_ms: u64,
}

/// A console that sees only the responses to its requests.
pub(super) struct AttachedConsole {
    /// Whether the consoles show the Groups screen.
    shows_groups: bool,
    poller: ClusterPoller,
    feed: PolledClusterEventEmitter,
    attached: Observer,
    pending: Vec<PendingPoll>,
    next_poll_ms: u64,
}

impl AttachedConsole {
    pub(super) fn new(shows_groups: bool) -> AttachedConsole {
        AttachedConsole {
            shows_groups,
            poller: ClusterPoller::new(100),
            feed: PolledClusterEventEmitter::default(),
            attached: Observer::for_attached(build_observer_config("simulated", String::new())),
            pending: Vec::new(),
            next_poll_ms: 0,
        }
    }

    fn poll(&mut self, world: &mut World) {
        let now = world.now;
        let now_ms = now.as_millis();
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
        self.feed.report_changes(&mut self.poller, &mut self.attached, now_ms, wall_time(now).0);
        let groups = self.shows_groups.then(|| self.attached.group_names(usize::MAX));
        let partitions = self.attached.partitions_to_poll();
        let transactions = self.shows_groups;
        self.poller.set_scope(AttachedClusterPollScope { partitions, groups, transactions, ..Default::default() });
        for request in self.poller.poll(now_ms).requests {
            let broker = match request.to {
                DestinationBroker::Broker(broker) | DestinationBroker::Coordinator(broker) => broker,
                DestinationBroker::Any => BrokerId(1 + i32::try_from(request.id % 3).expect("below 3")),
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

    fn on_step(&mut self, world: &mut World) {
        if world.now.as_millis() >= self.next_poll_ms {
            self.next_poll_ms = world.now.as_millis() + POLL_MS;
            self.poll(world);
        }
    }

    fn findings(&mut self, _: &World) -> Vec<Finding> {
        self.attached.findings()
    }
}

pub(super) struct ObservedSimulation {
    pub(super) timeline: SimTimeline,
    console: AttachedConsole,
}

impl ObservedSimulation {
    pub(super) fn new(seed: u64, shows_groups: bool) -> ObservedSimulation {
        ObservedSimulation {
            timeline: SimTimeline::with_observer(SimRun::interactive(seed, 3)),
            console: AttachedConsole::new(shows_groups),
        }
    }

    /// Executes commands, one per line.
    pub(super) fn execute(&mut self, lines: &str) {
        for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let reply = self.timeline.execute(parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}")));
            assert!(reply.is_success(), "{line}: {reply:?}");
        }
    }

    pub(super) fn run_for(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds / POLL_MS {
            self.timeline.run_to_time(self.timeline.now().plus_millis(POLL_MS));
            self.console.poll(&mut self.timeline.run_mut().world);
        }
    }

    /// The answers of the cluster's own console and of the attached one.
    pub(super) fn answers(&mut self) -> [ConsoleAnswer; 2] {
        let groups =
            self.console.shows_groups.then(|| GroupsViewParameters { row_count: 8, ..GroupsViewParameters::default() });
        let request = ViewRequest { groups, row_count: 8, ..ViewRequest::default() };
        let own = self.timeline.refresh_observer(ViewTimeMode::default(), &request);
        let attached = |request: &ViewRequest| {
            let mut view = self.console.attached.view(request);
            view.host.attached = Some(AttachedClusterStatus::default());
            view
        };
        [read_answer(&request, |request| own.view(request)), read_answer(&request, attached)]
    }
}

fn read_answer(request: &ViewRequest, mut view: impl FnMut(&ViewRequest) -> ClusterView) -> ConsoleAnswer {
    let headline = cluster_headline(&view(request));
    let explained = view(&ViewRequest { explain: Some(headline.subject.clone()), ..request.clone() });
    let steps = explained.explanation.into_iter().flat_map(|explanation| explanation.steps);
    let lagging = explained.health.lagging.into_iter().map(|lagging| lagging.diagnosis);
    ConsoleAnswer {
        headline: headline.to_text(),
        chip: headline.chip,
        explanation: steps.map(|step| step.text).collect::<Vec<_>>().join(" "),
        diagnoses: explained.health.diagnoses.into_iter().chain(lagging).collect(),
    }
}
