//! The scene as a view of the Cluster screen, and as the picture of a lesson: what it shows, and its keys.
//!
//! Not here: its layout and painters (`scene`).

use crate::layout::ScreenLayout;
use crate::model::Model;
use crate::msg::Cmd;
use crate::scene::{Scene, SceneOptions};
use crate::screen::Screen;
use kafkarium_view::is_internal;
use kafkarium_view::lesson_model::LessonFocus;
use kafkarium_view::{ClusterView, PartitionName, SceneLayer};
use ratatui::layout::Margin;

impl Model {
    /// What the scene shows; `None` while the console shows something else.
    pub fn scene_options(&self) -> Option<SceneOptions> {
        let reduced_motion = self.theme.reduced_motion;
        let lesson_focus = self.view.lesson.as_ref().map(|lesson| &lesson.focus);
        if let Some(LessonFocus::Scene(topic, layers)) = lesson_focus
            && self.screen == Screen::Learn
        {
            let partition = PartitionName::new(topic, 0);
            return Some(SceneOptions { partition, layers: layers.clone(), selected_broker: None, reduced_motion });
        }
        if self.screen != Screen::Cluster || !self.cluster.shows_scene {
            return None;
        }

        // An internal topic has no scene, so the first other topic takes its place.
        let selected = self.cluster.list.selected.as_ref()?;
        let mut candidates = [selected].into_iter().chain(self.view.rows.rows.iter().map(|row| &row.name));
        let partition = match candidates.find(|name| !is_internal(&name.topic)) {
            // The row of a topic stands for its first partition.
            Some(name) => PartitionName { partition: name.partition.max(0), ..name.clone() },
            // No topic has an empty name, so the scene reports that there is none.
            None => PartitionName::new("", 0),
        };
        let layers = SceneLayer::ALL[..self.cluster.scene_layers].to_vec();
        Some(SceneOptions { partition, layers, selected_broker: self.cluster.broker, reduced_motion })
    }

    /// The scene in the body of a frame, if it is shown.
    pub(crate) fn scene(&self, view: &ClusterView, frame: ScreenLayout) -> Option<Scene> {
        Some(Scene::new(view, &self.scene_options()?, frame.body.inner(Margin::new(1, 0))))
    }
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
