//! The scene as a view of the Cluster screen, in its free rows, and as the picture of a lesson:
//! what it shows, and its keys.
//!
//! Not here: its layout and painters (`scene`).

use super::layout::ClusterLayout;
use crate::layout::ScreenLayout;
use crate::model::Model;
use crate::msg::Cmd;
use crate::pen::Pen;
use crate::scene::{Scene, SceneOptions};
use crate::screen::Screen;
use crate::widgets::panel::Panel;
use crate::widgets::timeline::TimeAxis;
use kafkarium_view::is_internal;
use kafkarium_view::lesson_model::LessonFocus;
use kafkarium_view::{ClusterView, PartitionName, SceneLayer, ViewRequest};
use ratatui::layout::{Margin, Rect};

impl Model {
    /// What the scene shows; `None` while the console shows something else.
    pub fn scene_options(&self) -> Option<SceneOptions> {
        let reduced_motion = self.theme.reduced_motion;
        let lesson_focus = self.view.lesson.as_ref().map(|lesson| &lesson.focus);
        if let Some(LessonFocus::Scene(topic, layers)) = lesson_focus
            && self.screen == Screen::Learn
        {
            let partition = PartitionName::new(topic, 0);
            return Some(SceneOptions {
                partition,
                layers: layers.clone(),
                selected_broker: if self.is_in_page { None } else { self.marked_broker() },
                reduced_motion,
            });
        }

        if self.screen == Screen::Cluster && self.cluster.shows_scene && !self.cluster.has_page() {
            self.scene_of_selection()
        } else {
            None
        }
    }

    /// The scene of the selected partition.
    fn scene_of_selection(&self) -> Option<SceneOptions> {
        // An internal topic has no scene, so the first other topic takes its place.
        let selected = self.cluster.list.selected.as_ref()?;
        let mut candidates =
            [selected].into_iter().chain(self.view.rows.rows.iter().map(|row| &row.name));
        let partition = match candidates.find(|name| !is_internal(&name.topic)) {
            // The row of a topic stands for its first partition.
            Some(name) => PartitionName { partition: name.partition.max(0), ..name.clone() },
            // No topic has an empty name, so the scene reports that there is none.
            None => PartitionName::new("", 0),
        };
        let layers = SceneLayer::ALL[..self.cluster.scene_layers].to_vec();
        Some(SceneOptions {
            partition,
            layers,
            selected_broker: self.cluster.broker,
            reduced_motion: self.theme.reduced_motion,
        })
    }

    /// The scene in the body of a frame, if it is shown.
    pub(crate) fn scene(&self, view: &ClusterView, frame: ScreenLayout) -> Option<Scene> {
        Some(Scene::new(view, &self.scene_options()?, frame.body.inner(Margin::new(1, 0))))
    }
}

/// Requests the data of the scene, or the clients and the data of the scene above them.
pub(super) fn add_to_request(model: &Model, request: &mut ViewRequest) {
    if let Some(options) = model.scene_options() {
        options.add_to_request(request);
        return;
    }

    let Some(frame) = model.displayed_layout() else { return };

    // The groups reach at least one page beyond the selected row.
    let page = usize::from(frame.body.height.max(1));
    let selected = model.cluster.focused_client_row().map_or(0, |_| model.cluster.client_index);
    request.group_summaries = Some(selected.next_multiple_of(page) + page);
    request.client_activity = Some(TimeAxis::new(frame.area, &model.view).width().into());
    if let Some(order) = &model.cluster.groups.order {
        request.group_summary_order = super::client_rows::host_order(order);
    }

    let has_room = !ClusterLayout::new(model, &model.view, frame).scene.is_empty();
    if has_room && let Some(options) = model.scene_of_selection() {
        options.add_logs_to_request(request);
    }
}

/// The scene in the free rows below the table, without the row of its title.
pub(super) fn below_table(model: &Model, view: &ClusterView, area: Rect) -> Option<Scene> {
    let picture = Rect { y: area.y + 1, height: area.height.saturating_sub(1), ..area };
    Scene::without_text(view, &model.scene_of_selection()?, picture.inner(Margin::new(1, 0)))
}

/// Draws the scene into the free rows below the table, with a title that names what it shows.
/// Returns it for the legend.
pub(super) fn draw_below_table(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    area: Rect,
) -> Option<Scene> {
    let scene = below_table(model, view, area)?;
    let partition = model.scene_of_selection()?.partition;
    let left_out = scene.describe_left_out_partitions(view.scene.as_ref()?);

    // The rows of a single partition do not have its name.
    let name = if scene.partitions_shown() == 1 {
        partition.to_string()
    } else {
        partition.topic.to_string()
    };
    let panel = Panel::new(format!("Scene of {name}")).with_note(left_out.unwrap_or_default());
    panel.with_keys([("v", "enlarge")]).draw(pen, area);
    scene.draw(pen);
    Some(scene)
}

/// Shows the scene in place of the table, or the table again.
pub(super) fn toggle_scene(model: &mut Model) -> Vec<Cmd> {
    model.cluster.shows_scene = !model.cluster.shows_scene;
    model.cluster.focus_partitions();
    Vec::new()
}

/// Adds the next layer to the scene, or removes all after the last.
pub(super) fn add_layer(model: &mut Model) -> Vec<Cmd> {
    model.cluster.scene_layers = (model.cluster.scene_layers + 1) % (SceneLayer::ALL.len() + 1);
    model.cluster.shows_scene = true;
    model.cluster.focus_partitions();
    Vec::new()
}
