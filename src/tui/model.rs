//! The console's state: everything that [`super::draw`] needs besides the view of the cluster.
//!
//! Invariants: drawing never changes it. Messages change it through [`super::update`], and the code
//! that opens a console sets its options, its first view and the terminal's colours directly. It
//! stores the names of selected items, never their positions.

use super::busy_sim::BusySim;
use super::headline;
use super::headline::sentence::HeadlineSeverity;
use super::layout::{HeightBreakpoint, ScreenLayout, TimelineHeight};
use super::list::input::FilterInput;
use super::msg::CommandEffectPreview;
use super::notices;
use super::numbers::format_simulated_time;
use super::overlays::Dialog;
use super::overlays::toast::Toast;
use super::screens::broker::BrokerPage;
use super::screens::cluster::WINDOW_MS;
use super::screens::query::SqlScreen;
use super::screens::records::RecordsScreen;
use super::screens::{
    access, cluster, faults, groups, learn, partition, pipelines, quorum, topics, wire,
};
use super::selection::SelectionTracker;
use super::theme::{ColorDepth, Theme};
use super::update::kill_preview::{self, KillPreview};
use super::widgets::ledger_row;
use super::widgets::timeline::{HISTORIES_FROM_ROWS, TimeAxis, TimelineArea};
use kafkarium_command::CommandDoc;
use kafkarium_view::{
    ClusterView, ExplanationSubject, LinkSelection, LocalTimeZone, PartitionName, PartitionRow,
    RecordPosition, TailDirection, ViewRequest,
};
use ratatui::layout::Rect;
use std::sync::Arc;

pub use super::screen::Screen;
pub use super::screens::cluster::ClusterPane;

/// The name of the scene in a link.
const SCENE_NAME: &str = "scene";
/// The name of a broker's page in a link.
const BROKER_PAGE_NAME: &str = "broker";
/// The name of the page's first screen in a link. A terminal opens the scene.
pub const START_NAME: &str = "start";

/// The state of the console.
#[derive(Debug, Clone, Default)]
pub struct Model {
    /// The latest view of the cluster.
    pub view: Arc<ClusterView>,
    /// Every command of the palette: the cluster's, then the console's own.
    pub commands: Arc<[CommandDoc]>,
    /// The terminal.
    pub area: Rect,
    /// Real time since the console started.
    pub now_ms: u64,
    /// Colours.
    pub theme: Theme,
    /// How many colours the terminal has.
    pub depth: ColorDepth,
    /// Whether the console handles the mouse.
    pub mouse: bool,
    /// Whether the legend is shown.
    pub legend: bool,
    /// Whether a web page surrounds the console. It shows the text of lessons, the keys as buttons,
    /// and `pending_confirm` as a button that must not vanish before a click.
    pub is_in_page: bool,
    /// The open screen.
    pub screen: Screen,
    pub cluster: cluster::ClusterScreen,
    pub partition: partition::PartitionScreen,
    pub groups: groups::GroupsScreen,
    pub topics: topics::TopicsScreen,
    pub quorum: quorum::QuorumScreen,
    pub wire: wire::WireScreen,
    /// The records of a topic, on the Topics screen, if they are open.
    pub records: Option<RecordsScreen>,
    /// The last record of the produce form, and the real time of its reply in milliseconds.
    pub(crate) sent_record: Option<(RecordPosition, u64)>,
    /// The SQL editor, which replaces them, if it is open.
    pub query: Option<SqlScreen>,
    pub faults: faults::FaultsScreen,
    pub pipelines: pipelines::PipelinesScreen,
    pub learn: learn::LearnScreen,
    pub access: access::AccessScreen,
    pub selection: SelectionTracker,
    /// Dialogs, the top one last.
    pub overlays: Vec<Dialog>,
    /// Short messages. Only the last one, which is the newest, is shown.
    pub toasts: Vec<Toast>,
    /// The lines that were run, the newest last, without duplicates.
    pub history: Vec<String>,
    /// The filter of a list while the user types it.
    pub filter_input: Option<FilterInput>,
    /// The effect that is shown above the key bar.
    pub pending_confirm: Option<PendingKeyConfirm>,
    /// The effect of `K`, which that row shows otherwise.
    pub kill_preview: KillPreview,
    /// The simulated cluster computes, or has yet to take the requests that were made meanwhile.
    pub(crate) busy_sim: Option<BusySim>,
    /// The name of the screen that the view has the data for.
    pub(crate) view_screen_name: &'static str,
    /// The id of the last prompt for the cluster's name that has opened a dialog.
    pub last_fault_prompt: Option<u64>,
    /// The newest event that was checked for messages.
    pub last_event: Option<u64>,
    /// The time in the recording that is shown; `None`: the present.
    pub past: Option<PlaybackPosition>,
    /// The marked times, in cluster time.
    pub marks: Vec<u64>,
    /// The time of the last screenshot, in cluster time, and the number of screenshots with this
    /// time.
    pub screenshots: (u64, u32),
    /// Whether an audience sees each key and its meaning.
    pub is_presenting: bool,
    /// Whether presenter mode shows only the picture and its text, without keys:
    /// `play --picture`.
    pub is_picture_only: bool,
    /// Whether a recorder turns the pages of the lesson, so that it waits for nobody.
    pub is_unattended: bool,
    /// The key that is shown.
    pub pressed_key: Option<PressedKeyLabel>,
    /// When and where the mouse was pressed last, for the double click.
    pub last_click: Option<(u64, u16, u16)>,
    /// The time axis when the mouse was pressed on it: a drag refers to it although the timeline
    /// moves.
    pub drag_axis: Option<TimeAxis>,
    /// The user's zone. A simulated cluster is shown in UTC, so that it looks the same on every
    /// machine.
    pub time_zone: LocalTimeZone,
}

/// A time in the recording of a live cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlaybackPosition {
    /// The moment, in cluster time.
    pub at_ms: u64,
    /// The end of the timeline, in cluster time: it does not move while the user looks around.
    pub end_ms: u64,
    /// If the recording plays: the real time up to which it has played.
    pub played_at_ms: Option<u64>,
    /// The speed at which it plays, in thousandths of real time.
    pub speed_permille: u32,
}

/// A pressed key, as an audience sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PressedKeyLabel {
    /// How it is written.
    pub keys: &'static str,
    /// What it means.
    pub help: &'static str,
    /// Since when it is shown, in real time.
    pub since_ms: u64,
}

/// A command whose effect is shown above the key bar: it runs if its key is pressed again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingKeyConfirm {
    pub key: &'static str,
    /// The line and its effect.
    pub forecast: CommandEffectPreview,
    /// Since when it is shown, in real time.
    pub since_ms: u64,
    /// The simulated cluster was rewound: the line starts a new history.
    pub branches: bool,
}

impl Model {
    /// The state at the start.
    pub fn new(theme: Theme, commands: Arc<[CommandDoc]>, area: Rect) -> Model {
        Model {
            commands,
            area,
            theme,
            depth: theme.depth,
            mouse: true,
            legend: true,
            ..Model::default()
        }
    }

    /// The frame, or `None` where the terminal is too small.
    pub fn layout(&self) -> Option<ScreenLayout> {
        self.layout_for_view(self.area, &self.view)
    }

    /// The frame for a view. Tabs and ledger have rows even at 80 × 24, but not in a lesson, which
    /// needs the rows for its text.
    pub(crate) fn layout_for_view(&self, area: Rect, view: &ClusterView) -> Option<ScreenLayout> {
        // One row may replace the axis, so that the body does not move while it shows the effect of
        // a key or a command.
        let frame = ScreenLayout::new(area, self.timeline_height())?;
        let rows = notices::height(self, area.width);
        let has_problem =
            self.toasts.last().is_some_and(|toast| toast.level != HeadlineSeverity::Good);
        let frame = match frame.height {
            _ if !kill_preview::is_shown(self) => {
                frame.with_message_rows(rows, rows > 1 || has_problem || self.past.is_some())
            }
            // A row that is always there takes the timeline only where the body has none to spare.
            HeightBreakpoint::Short => frame.with_message_rows(rows, false),
            _ => frame.with_message_row_from_body().with_message_rows(rows - 1, true),
        };

        if self.shows_plain_page() {
            return Some(frame.for_plain_page(u16::from(!self.is_in_page)));
        }
        if self.shows_only_lesson_picture() {
            let ledger = frame.ledger.map(|_| area.y);
            let y = area.y + u16::from(ledger.is_some());
            return Some(ScreenLayout {
                ledger,
                body: Rect { y, height: frame.timeline.y - y, ..area },
                ..frame
            });
        }

        let is_lesson = view.lesson.is_some() && self.screen == Screen::Learn && !self.is_in_page;
        let has_gaps = view.host.attached.as_ref().is_some_and(crate::attached::has_status_row);
        let has_row = (ledger_row::has_content(view) || has_gaps) && !is_lesson;
        let frame = if is_lesson { frame } else { frame.with_tabs_row() };
        Some(if has_row { frame.with_ledger_row() } else { frame })
    }

    /// Whether the console has neither header nor headline, because the page around it shows the
    /// rest of a lesson.
    pub fn shows_only_lesson_picture(&self) -> bool {
        let is_lesson = self.view.lesson.as_ref().is_some_and(|lesson| lesson.incident.is_none());
        self.is_in_page && is_lesson && self.screen == Screen::Learn
    }

    /// The name of the visible screen in a link.
    pub fn screen_name(&self) -> String {
        match self.screen {
            Screen::Cluster if self.cluster.broker_page.is_some() => BROKER_PAGE_NAME.to_owned(),
            Screen::Cluster if self.cluster.shows_scene => SCENE_NAME.to_owned(),
            screen => screen.spec().name.to_lowercase(),
        }
    }

    /// What a link has to select, because the console would not do so by itself.
    pub fn link_selection(&self) -> LinkSelection {
        if self.screen == Screen::Learn {
            return LinkSelection::default();
        }

        let cluster = &self.cluster;
        let is_own_choice = cluster.is_chosen || self.screen == Screen::Partition;
        // The row of a topic stands for its first partition.
        let partition = match &cluster.list.selected {
            Some(name) if is_own_choice => {
                Some(PartitionName::new(&name.topic, name.partition.max(0)))
            }
            _ => None,
        };
        let first_broker = self.view.brokers.first().map(|card| card.id);
        LinkSelection { partition, broker: cluster.broker.filter(|id| Some(*id) != first_broker) }
    }

    /// Opens the screen that a link names. Returns whether there is one with this name.
    pub fn open_named_screen(&mut self, name: &str) -> bool {
        self.cluster.shows_scene = [SCENE_NAME, START_NAME].contains(&name);
        self.cluster.broker_page = (name == BROKER_PAGE_NAME).then(BrokerPage::default);
        let named = Screen::ALL
            .iter()
            .copied()
            .find(|screen| screen.spec().name.eq_ignore_ascii_case(name));
        let is_on_cluster = self.cluster.shows_scene || self.cluster.broker_page.is_some();
        let screen = named.or(is_on_cluster.then_some(Screen::Cluster));
        self.screen = screen.unwrap_or(self.screen);
        screen.is_some()
    }

    /// The screen that is drawn: in a lesson the one that it describes.
    pub(crate) fn displayed_screen(&self) -> Screen {
        match &self.view.lesson {
            Some(lesson) if self.screen == Screen::Learn => learn::screen_for_focus(&lesson.focus),
            _ => self.screen,
        }
    }

    /// The frame of [`Model::displayed_screen`].
    pub(crate) fn displayed_layout(&self) -> Option<ScreenLayout> {
        let frame = self.layout()?;
        match &self.view.lesson {
            // A slide and a handout give the picture more rows than a page.
            Some(_) if self.screen == Screen::Learn && learn::is_presented(self) => {
                let width = learn::LessonLayout::page_width(self.area);
                Some(ScreenLayout::for_lesson_pane(Rect { width, ..self.area }))
            }
            Some(lesson) if self.screen == Screen::Learn => {
                Some(learn::LessonLayout::new(self, frame, lesson).picture_frame(false))
            }
            _ => Some(frame),
        }
    }

    /// The rows that the screen leaves for the timeline.
    pub(crate) fn timeline_height(&self) -> TimelineHeight {
        if self.cluster.dense
            || self.shows_only_lesson_picture()
            || self.event_list_page().is_some()
        {
            TimelineHeight::Least
        } else if self.screen == Screen::Cluster && self.cluster.shows_scene {
            TimelineHeight::Usual
        } else {
            self.screen.spec().timeline_height
        }
    }

    /// The rows of the timeline, with those that the first screen does not need.
    pub(crate) fn timeline_area(&self, view: &ClusterView, frame: ScreenLayout) -> TimelineArea {
        let is_first_screen = self.screen == Screen::Cluster;
        let spare_rows = if is_first_screen { cluster::spare_rows(self, view, frame) } else { 0 };
        TimelineArea::new(frame, spare_rows)
    }

    /// The length of the timeline. A lesson takes seconds, which would fill only a few columns of
    /// the usual length.
    fn timeline_span_ms(&self) -> u64 {
        const OF_LESSONS_MS: [u64; 3] = [6_000, 12_000, 30_000];
        let is_usual = self.cluster.window_ms == WINDOW_MS && self.view.host.world.is_some();
        if is_usual
            && self.view.lesson.is_some()
            && let Some(fitting) =
                OF_LESSONS_MS.into_iter().find(|window| *window >= self.view.at_ms)
        {
            return fitting;
        }
        self.cluster.window_ms
    }

    /// How many rows of a list a view has: more than any list can show.
    pub(crate) fn window_rows(&self) -> usize {
        usize::from(self.area.height.max(16))
    }

    /// Whether a simulated cluster computes, or has yet to take requests.
    pub fn is_waiting_for_sim(&self) -> bool {
        self.busy_sim.is_some()
    }

    /// Whether a simulated cluster computes a command that `Space` ends.
    pub fn can_end_command(&self) -> bool {
        self.busy_sim.as_ref().is_some_and(|busy| busy.progress.can_be_ended)
    }

    /// The simulated time that such a command has reached, as text; `None` without one.
    pub fn time_reached_by_command(&self) -> Option<String> {
        let progress = self.busy_sim.as_ref()?.progress;
        progress.can_be_ended.then(|| format_simulated_time(progress.at_ms, 1))
    }

    /// Whether the user has opened the screen after the last view of a busy simulated cluster.
    pub(crate) fn is_screen_waiting_for_sim(&self) -> bool {
        self.is_waiting_for_sim() && self.screen_spec().name != self.view_screen_name
    }

    /// Whether a simulated cluster has commands to finish, which make predicted effects out of
    /// date.
    pub(crate) fn is_sim_changing(&self) -> bool {
        self.busy_sim.as_ref().is_some_and(BusySim::is_changing)
    }

    /// Whether letters are text for a filter or another field of the screen.
    pub(crate) fn is_typing(&self) -> bool {
        self.filter_input.is_some() || (self.screen_spec().typing_keys)(self).is_some()
    }

    /// The request for the next view: partitions on every screen, because every screen acts on the
    /// selected one, and the data of the screen. The window has as many rows as the terminal.
    pub fn view_request(&self) -> ViewRequest {
        let list = &self.cluster.list;
        let shows_histories =
            self.layout().is_some_and(|frame| frame.timeline.height >= HISTORIES_FROM_ROWS);

        let mut request = ViewRequest {
            first_row: list.first,
            row_count: self.window_rows(),
            filter: list.filter.clone(),
            sort: self.cluster.sort,
            opened: Some(&self.cluster.expanded_topics | &self.cluster.visited_topics),
            table_rows: cluster::table_capacity(self),
            hides_internal: !self.cluster.shows_internal,
            selected: list.selected.clone(),
            explain: self.overlays.iter().rev().find_map(|overlay| match overlay {
                Dialog::Explain(about, _) => Some(about.clone()),
                _ => None,
            }),
            at_ms: self.past.map(|past| past.at_ms),
            end_ms: self.past.map(|past| past.end_ms),
            window_ms: self.timeline_span_ms(),
            strip_samples: if shows_histories {
                TimeAxis::new(self.area, &self.view).width().into()
            } else {
                0
            },
            spark_samples: 32,
            time_zone: if self.view.host.world.is_some() {
                LocalTimeZone::UTC
            } else {
                self.time_zone.clone()
            },
            placement: self.overlays.iter().rev().find_map(|overlay| match overlay {
                Dialog::Form(form) => form.placement_preview_request(),
                _ => None,
            }),
            ..ViewRequest::default()
        };

        (self.screen_spec().request)(self, &mut request);
        request
    }

    /// How many records the tail in a direction may deliver now.
    pub fn remaining_tail_capacity(&self, direction: TailDirection) -> usize {
        match (&self.query, &self.records) {
            (Some(query), _) => query.remaining_sample_count(),
            (None, Some(records)) => records.remaining_capacity(direction),
            (None, None) => 0,
        }
    }

    /// The records, if they are on the screen.
    pub(crate) fn visible_records_screen(&self) -> Option<&RecordsScreen> {
        let is_visible = self.screen == Screen::Topics && self.query.is_none();
        if is_visible { self.records.as_ref() } else { None }
    }

    /// The selected partition's row, if it is in the window.
    pub(crate) fn selected_partition_row(&self) -> Option<&PartitionRow> {
        let name = self.cluster.list.current()?;
        self.view.rows.rows.iter().find(|row| row.name == *name)
    }

    /// Whether the page for an empty cluster is shown.
    pub(crate) fn shows_welcome_page(&self) -> bool {
        self.screen == Screen::Cluster
            && !self.cluster.has_page()
            && self.view.health.no_topics
            && self.view.rows.total == 0
            && self.cluster.list.filter.is_empty()
    }

    /// The subject of `w`: a partition with a problem that the user selected, else that of the
    /// headline. If a broker is down, the headline also explains the under-replicated partitions.
    pub(crate) fn subject_to_explain(&self) -> ExplanationSubject {
        use kafkarium_view::PartitionSeverity::{Healthy, MissingCopy};
        if self.screen == Screen::Cluster
            && let Some(subject) = cluster::client_subject(self)
        {
            return subject;
        }

        let is_down =
            self.view.health.last_outage.as_ref().is_some_and(|outage| outage.back_at_ms.is_none());
        let is_partition_screen = self.screen == Screen::Partition;
        let has_chosen =
            self.cluster.is_chosen && (is_partition_screen || self.screen == Screen::Cluster);
        let chosen =
            self.selected_partition_row().filter(|row| has_chosen && !row.name.is_all_of_topic());

        match chosen {
            Some(row)
                if row.severity != Healthy
                    && !(row.severity == MissingCopy && is_down && !is_partition_screen) =>
            {
                ExplanationSubject::Partition(row.name.clone())
            }
            _ => match headline::cluster_headline(&self.view).subject {
                ExplanationSubject::Headline => {
                    self.explainable_selection().unwrap_or(ExplanationSubject::Headline)
                }
                about => about,
            },
        }
    }

    /// The selected partition or group, if more is known about its clients.
    fn explainable_selection(&self) -> Option<ExplanationSubject> {
        match self.screen {
            Screen::Partition => {
                let partition = self
                    .view
                    .partition_detail
                    .as_ref()
                    .filter(|partition| !partition.follower_readers.is_empty())?;
                Some(ExplanationSubject::Partition(partition.name.clone()))
            }
            Screen::Groups => {
                let detail = groups::selected_group(self)?;
                let has_near = detail.partitions.iter().any(|one| one.follower.is_some());
                let mut members = detail.members.iter();
                let has_details =
                    has_near || members.any(|one| one.throttle_ms > 0 || !one.measured.is_empty());
                has_details.then(|| ExplanationSubject::Group(detail.name.clone()))
            }
            _ => None,
        }
    }
}
