//! A simulated cluster with two consoles: its own, and one that is attached to it and sees only
//! responses to client requests.

use crate::assessment_tests::console::{AttachedConsole, POLL_MS};
use kafkarium_command::parse_line;
use kafkarium_sim::assessment::AssessedConsole;
use kafkarium_sim::run::SimRun;
use kafkarium_sim::run::timeline::SimTimeline;
use kafkarium_tui::headline::cluster_headline;
use kafkarium_view::{
    ClusterProblemDiagnosis, ClusterView, GroupsViewParameters, ViewRequest, ViewTimeMode,
};

/// The attached console draws a view after this many polls.
const POLLS_PER_VIEW: u64 = 10;

/// What a console shows at one moment.
#[derive(Debug)]
pub(super) struct ConsoleAnswer {
    pub(super) chip: String,
    pub(super) headline: String,
    /// The text of `w`.
    pub(super) explanation: String,
    pub(super) diagnoses: Vec<ClusterProblemDiagnosis>,
}

pub(super) struct ObservedSimulation {
    pub(super) timeline: SimTimeline,
    pub(super) console: AttachedConsole,
    /// Whether the consoles show the Groups screen.
    shows_groups: bool,
}

impl ObservedSimulation {
    pub(super) fn new(seed: u64, shows_groups: bool) -> ObservedSimulation {
        ObservedSimulation {
            timeline: SimTimeline::with_observer(SimRun::interactive(seed, 3)),
            console: AttachedConsole::new(),
            shows_groups,
        }
    }

    /// Executes commands, one per line.
    pub(super) fn execute(&mut self, lines: &str) {
        for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let reply = self
                .timeline
                .execute(parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}")));
            assert!(reply.is_success(), "{line}: {reply:?}");
        }
    }

    pub(super) fn run_for(&mut self, milliseconds: u64) {
        for poll in 0..milliseconds / POLL_MS {
            // An attached console asks for what its last view has had.
            if poll % POLLS_PER_VIEW == 0 {
                self.console.view(self.timeline.world(), &self.request());
            }
            self.timeline.run_to_time(self.timeline.now().plus_millis(POLL_MS));
            self.console.on_step(&mut self.timeline.run_mut().world);
        }
    }

    /// The answers of the cluster's own console and of the attached one.
    pub(super) fn answers(&mut self) -> [ConsoleAnswer; 2] {
        let request = self.request();
        let own = self.timeline.refresh_observer(ViewTimeMode::default(), &request);
        let hosted = read_answer(&request, |request| own.view(request));
        [hosted, read_answer(&request, |request| self.console.view(self.timeline.world(), request))]
    }

    /// The view of the attached console.
    pub(super) fn attached_view(&mut self) -> ClusterView {
        self.console.view(self.timeline.world(), &self.request())
    }

    /// Replaces the attached console with one that has sent no request.
    pub(super) fn attach_again(&mut self) {
        self.console = AttachedConsole::new();
    }

    fn request(&self) -> ViewRequest {
        let groups = self
            .shows_groups
            .then(|| GroupsViewParameters { row_count: 8, ..GroupsViewParameters::default() });
        ViewRequest { groups, row_count: 8, ..ViewRequest::default() }
    }
}

fn read_answer(
    request: &ViewRequest,
    mut view: impl FnMut(&ViewRequest) -> ClusterView,
) -> ConsoleAnswer {
    let headline = cluster_headline(&view(request));
    let explained =
        view(&ViewRequest { explain: Some(headline.subject.clone()), ..request.clone() });
    let steps = explained.explanation.into_iter().flat_map(|explanation| explanation.steps);
    let lagging = explained.health.lagging.into_iter().map(|lagging| lagging.diagnosis);
    ConsoleAnswer {
        headline: headline.to_text(),
        chip: headline.chip,
        explanation: steps.map(|step| step.text).collect::<Vec<_>>().join(" "),
        diagnoses: explained.health.diagnoses.into_iter().chain(lagging).collect(),
    }
}
