//! What a lesson will need of its scene.
//!
//! An audience reads a shorter row as a loss. So the scale and the columns of a lesson's logs
//! follow from its whole text, and not from the present.

use super::SceneOptions;
use kafkarium_command::values::RateTimeUnit;
use kafkarium_command::{Command, ProduceOrStopCommand};
use kafkarium_view::lesson_model::{Lesson, LessonFocus, LessonScriptAction};
use kafkarium_view::{ClusterView, SceneLayer};
use std::collections::BTreeMap;

/// The lesson that a scene illustrates, and the scene's topic.
#[derive(Debug, Clone, Copy)]
pub(super) struct SceneScript<'a> {
    lesson: &'a Lesson,
    topic: &'a str,
}

impl<'a> SceneScript<'a> {
    /// `None` outside a lesson, and in an incident, whose learner decides what happens.
    pub(super) fn of(view: &'a ClusterView, options: &'a SceneOptions) -> Option<SceneScript<'a>> {
        let lesson = &*view.lesson.as_ref()?.lesson;
        lesson.incident.is_none().then_some(SceneScript { lesson, topic: &options.partition.topic })
    }

    fn commands(self) -> impl Iterator<Item = &'a Command> {
        self.lesson.command_lines().filter_map(|line| match &line.action {
            LessonScriptAction::Command(command) => Some(&**command),
            _ => None,
        })
    }

    pub(super) fn shows_layer(self, layer: SceneLayer) -> bool {
        self.lesson.command_lines().any(|line| match &line.action {
            LessonScriptAction::LessonFocus(LessonFocus::Scene(topic, layers)) => {
                **topic == *self.topic && layers.contains(&layer)
            }
            _ => false,
        })
    }

    /// Whether any line can start a consumer.
    pub(super) fn may_consume(self) -> bool {
        self.lesson.plan.is_some()
            || self.commands().any(|command| matches!(command, Command::Consume(_) | Command::Demo))
    }

    /// How many records it writes to the topic; `u64::MAX` with a load that has no limit.
    pub(super) fn record_count(self) -> u64 {
        let counts = self.commands().map(|command| match command {
            Command::Produce(ProduceOrStopCommand::Records(load)) if load.topic == self.topic => {
                load.records.count.unwrap_or(if load.records.rate.is_some() { u64::MAX } else { 1 })
            }
            _ => 0,
        });
        counts.fold(0, u64::saturating_add)
    }

    /// The highest total rate at which its loads write to the topic.
    pub(super) fn records_per_s(self) -> u64 {
        let mut loads = BTreeMap::new();
        let mut peak = 0;
        for command in self.commands() {
            match command {
                Command::Produce(ProduceOrStopCommand::Records(load))
                    if load.topic == self.topic =>
                {
                    loads.extend(load.records.rate.map(|rate| (load.workload_name(), rate)));
                }
                Command::Produce(ProduceOrStopCommand::Stop { name: Some(name) }) => {
                    _ = loads.remove(name.as_str())
                }
                Command::Produce(ProduceOrStopCommand::Stop { name: None }) => loads.clear(),
                _ => continue,
            }

            let per_second = loads.values().filter(|rate| rate.per == RateTimeUnit::Second);
            peak = peak.max(per_second.map(|rate| u64::from(rate.count)).sum());
        }
        peak
    }
}
