//! The console that is judged, and a user who changes its screens and selections at random.

use super::truth::Truth;
use crate::run::observer_feed::SimObserver;
use crate::world::World;
use kafkarium_base::prng::Prng;
use kafkarium_command::Command;
use kafkarium_view::assessment::Finding;
use kafkarium_view::{
    ClusterView, ExplanationSubject, GroupSort, GroupsViewParameters, PartitionDetailRequest,
    PartitionName, PartitionRowOrder, PredictedCommandEffect, SceneLogCell, TopicsViewRequest,
    ViewRequest, ViewTimeMode,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// How long the user stays on a screen, in virtual milliseconds.
const STAY_MS_MIN: u64 = 200;
const STAY_MS_MAX: u64 = 2_500;
/// How many groups and topics fit on a screen.
const ROWS: usize = 16;
/// The columns and rows that the scene has in small, medium and large terminals.
const SCENE_SIZES: [(u16, u16); 3] = [(78, 15), (118, 26), (158, 36)];

/// A console that observes a simulated cluster.
pub trait AssessedConsole {
    /// Whether it observes other clients and the logs, as the console of a hosted cluster does.
    const IS_HOSTED: bool;
    /// How long it keeps an observation, or takes to make one, in milliseconds.
    const DELAY_MS: u64;
    /// How old a value may be that it does not mark as old, in milliseconds; `None`: as old as a
    /// finding.
    const VALUE_DELAY_MS: Option<u64>;
    /// How often it is judged, in milliseconds.
    const VIEW_INTERVAL_MS: u64;

    /// Lets it observe, after each event.
    fn on_step(&mut self, world: &mut World);

    fn view(&mut self, world: &World, request: &ViewRequest) -> ClusterView;

    /// The preview of a command, by the observations of the last view.
    fn predict_effect(&self, command: &Command) -> Option<PredictedCommandEffect>;

    /// The findings of `status --why`, if the command uses this console's observations.
    fn status_findings(&self) -> Vec<Finding> {
        Vec::new()
    }
}

/// The cluster's own console.
#[derive(Debug)]
pub struct HostedConsole(SimObserver);

impl HostedConsole {
    pub fn new(world: &mut World) -> HostedConsole {
        HostedConsole(SimObserver::new(world))
    }
}

impl AssessedConsole for HostedConsole {
    const IS_HOSTED: bool = true;
    const DELAY_MS: u64 = 3_000;
    /// It takes a snapshot of every broker for each view, but shows an election for up to a second
    /// before that is committed.
    const VALUE_DELAY_MS: Option<u64> = Some(1_200);
    const VIEW_INTERVAL_MS: u64 = 200;

    fn on_step(&mut self, world: &mut World) {
        self.0.process_new_events(world);
    }

    fn view(&mut self, world: &World, request: &ViewRequest) -> ClusterView {
        self.0.observer.select_partition(request.partition_detail.as_ref());
        self.0.refresh_for_view(world, ViewTimeMode::default());
        self.0.observer.view(request)
    }

    fn predict_effect(&self, command: &Command) -> Option<PredictedCommandEffect> {
        self.0.observer.predict_effect(command)
    }

    fn status_findings(&self) -> Vec<Finding> {
        self.0.observer.diagnosis_report().findings
    }
}

/// Lays out the scene of a partition within so many columns and rows. The console's crate has the
/// layout.
pub type SceneLayout = fn(&ClusterView, &PartitionName, u16, u16) -> Vec<SceneLogCell>;

/// Everything that a console shows at one moment.
#[derive(Debug, Clone)]
pub struct ConsoleOutput {
    pub request: ViewRequest,
    pub view: ClusterView,
    pub findings: Vec<Finding>,
    /// Empty unless the user has just run `status --why`.
    pub status_findings: Vec<Finding>,
    /// Empty unless the scene is on the screen.
    pub scene: Vec<SceneLogCell>,
    /// The effect of a command that the user is about to run.
    pub preview: Option<PredictedCommandEffect>,
}

/// A user who changes screens and selections at random. What a console shows depends on what it has
/// shown before.
#[derive(Debug)]
pub(super) struct RandomUser {
    rng: Prng,
    pub(super) request: ViewRequest,
    /// The columns and rows of the scene.
    pub(super) scene_size: (u16, u16),
    partition: Option<PartitionName>,
    next_change_ms: u64,
}

impl RandomUser {
    pub(super) fn new(seed: u64) -> RandomUser {
        let rng = Prng::new(seed).fork("screens");
        let scene_size = SCENE_SIZES[0];
        RandomUser {
            rng,
            request: ViewRequest::default(),
            scene_size,
            partition: None,
            next_change_ms: 0,
        }
    }

    /// Whether the user runs `status --why` now.
    pub(super) fn asks_for_status(&mut self) -> bool {
        self.rng.chance(1, 5)
    }

    /// Opens another screen, if it is time for that.
    pub(super) fn act(&mut self, truth: &Truth) {
        if truth.at_ms < self.next_change_ms {
            return;
        }
        self.next_change_ms = truth.at_ms + self.rng.next_between(STAY_MS_MIN, STAY_MS_MAX);

        // The selection often stays, so that a screen is opened again after the cluster has
        // changed.
        if self.partition.is_none() || self.rng.chance(1, 3) {
            let with_internal = self.rng.chance(1, 4);
            let names = truth
                .partition_names()
                .into_iter()
                .filter(|name| with_internal || !name.is_internal());
            self.partition = self.rng.choose(&Vec::from_iter(names)).cloned();
        }

        let group =
            self.rng.choose(&Vec::from_iter(truth.groups.keys())).map(|name| Arc::clone(name));
        let subjects = [
            Some(ExplanationSubject::Headline),
            Some(ExplanationSubject::Quorum),
            self.partition.clone().map(ExplanationSubject::Partition),
            self.rng
                .choose(&Vec::from_iter(truth.brokers()))
                .copied()
                .map(ExplanationSubject::Broker),
            group.clone().map(ExplanationSubject::Group),
            None,
        ];

        let explain = self.rng.choose(&subjects).cloned().flatten();
        self.request =
            ViewRequest { explain, selected: self.partition.clone(), ..self.choose_screen(group) };
    }

    /// The request of a random screen, with the selected partition or `group`.
    fn choose_screen(&mut self, group: Option<Arc<str>>) -> ViewRequest {
        let mut request = ViewRequest {
            row_count: 0,
            strip_samples: 1,
            spark_samples: 1,
            ..ViewRequest::default()
        };
        let detail = |to| {
            self.partition.clone().map(|partition| PartitionDetailRequest {
                partition,
                from: 0,
                to,
            })
        };

        match self.rng.next_below(10) {
            0..=3 => {
                let orders = [
                    PartitionRowOrder::Topic,
                    PartitionRowOrder::WorstFirst,
                    PartitionRowOrder::Name,
                ];
                request.sort = *self.rng.choose(&orders).expect("there are orders");
                request.opened = self.rng.chance(1, 2).then(BTreeSet::new);
                request.row_count = ViewRequest::default().row_count;
                request.table_rows = ROWS;
                request.group_summaries = Some(ROWS);
            }
            4 | 5 => {
                self.scene_size = *self.rng.choose(&SCENE_SIZES).expect("there are sizes");
                request.scene.clone_from(&self.partition);
                request.partition_detail = detail(0);
                request.pipelines = Some(ROWS);
            }
            6 => request.partition_detail = detail(100),
            7 | 8 => {
                let sort = if self.rng.chance(1, 2) { GroupSort::Lag } else { GroupSort::Name };
                request.groups = Some(GroupsViewParameters {
                    sort,
                    row_count: ROWS,
                    selected: group,
                    ..Default::default()
                });
            }
            _ => {
                request.topics =
                    Some(TopicsViewRequest { row_count: ROWS, ..TopicsViewRequest::default() });
                request.quorum = self.rng.chance(1, 2);
            }
        }

        request
    }
}
