//! What a lesson will need of its scene.
//!
//! An audience reads a shorter row as a loss. So the scale and the columns of a lesson's logs
//! follow from its whole text, and not from the present.

use super::SceneOptions;
use super::traffic::UNNAMED_CLIENT;
use kafkarium_command::values::RateTimeUnit;
use kafkarium_command::{Command, ConsumeCommand, ProduceOrStopCommand};
use kafkarium_lessons::ScriptedTopic;
use kafkarium_view::lesson_model::{Lesson, LessonFocus, LessonScriptAction};
use kafkarium_view::{ClusterView, LessonState, SceneLayer};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The time that a `wait` is assumed to take.
const USUAL_WAIT: Duration = Duration::from_millis(500);
/// A row has room for at most this much of a load, so that it still grows visibly.
const ROW_DURATION_MAX: Duration = Duration::from_secs(20);

/// What a script writes to a topic.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PlannedWrites {
    /// An estimate if it has loads.
    pub records: u64,
    /// The highest total rate of its loads, in records a second.
    pub peak_rate: u64,
}

/// The lesson that a scene illustrates, and the scene's topic.
#[derive(Debug, Clone, Copy)]
pub(super) struct SceneScript<'a> {
    lesson: &'a Lesson,
    topic: &'a str,
    /// Whether the author's text describes this moment, so that the scene needs no sentence.
    pub is_narrated: bool,
    /// Whether the topic does not exist, and no later line creates it.
    pub is_topic_missing: bool,
}

impl<'a> SceneScript<'a> {
    /// `None` outside a lesson, and in an incident, whose learner decides what happens.
    pub(super) fn of(view: &'a ClusterView, options: &'a SceneOptions) -> Option<SceneScript<'a>> {
        let shown = view.lesson.as_ref()?;
        let lesson = &*shown.lesson;
        let is_pause = !matches!(shown.state, LessonState::Running(_)) && !shown.is_away;
        let has_text = lesson.prose().next().is_some() || shown.state == LessonState::Asking;
        let is_narrated = (is_pause && has_text) || shown.running_screenshot().is_some();

        // The picture of only the brokers has a topic without a name.
        let topic = &*options.partition.topic;
        let is_topic_missing = view.scene.is_none()
            && !topic.is_empty()
            && ScriptedTopic::of(shown, topic) == ScriptedTopic::Missing;
        let script = SceneScript { lesson, topic, is_narrated, is_topic_missing };
        lesson.incident.is_none().then_some(script)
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

    /// Whether any line can start a consumer that has a name or a group.
    pub(super) fn may_consume(self) -> bool {
        self.lesson.plan.is_some()
            || self.commands().any(|command| match command {
                Command::Consume(ConsumeCommand::Records(options)) => {
                    options.membership.group.is_some()
                }
                Command::Consume(ConsumeCommand::Join(_)) | Command::Demo => true,
                _ => false,
            })
    }

    /// How many loads of different names the lesson starts on the topic.
    pub(super) fn load_count(self) -> usize {
        let names = self.commands().filter_map(|command| match command {
            Command::Produce(ProduceOrStopCommand::Records(load))
                if load.records.rate.is_some() && load.topic == self.topic =>
            {
                Some(load.workload_name())
            }
            _ => None,
        });
        BTreeSet::from_iter(names).len()
    }

    /// Whether the producer with this short client id is one of the lesson, and runs no more.
    pub(super) fn has_ended(self, producer: &str, view: &ClusterView) -> bool {
        let starts_it = |command: &Command| match command {
            Command::Produce(ProduceOrStopCommand::Records(produce)) => {
                match produce.records.rate {
                    Some(_) => produce.workload_name() == producer,
                    None => producer == UNNAMED_CLIENT,
                }
            }
            _ => false,
        };
        let running_line = view.lesson.as_ref().and_then(|shown| shown.running_line());
        let is_writing = running_line.is_some_and(|line| match &line.action {
            LessonScriptAction::Command(command) => starts_it(command),
            _ => false,
        });
        let is_load =
            view.own_clients.iter().any(|one| one.group.is_none() && *one.name == *producer);

        !is_writing && !is_load && self.commands().any(starts_it)
    }

    /// Whether a load writes to another topic. The ledger's counts then include its records.
    pub(super) fn has_other_loads(self) -> bool {
        self.lesson.plan.is_some()
            || self.commands().any(|command| match command {
                Command::Produce(ProduceOrStopCommand::Records(load)) => {
                    load.records.rate.is_some() && load.topic != self.topic
                }
                Command::Demo => true,
                _ => false,
            })
    }

    /// Estimates from the lesson's commands how many records it writes to the topic, and how fast.
    pub(super) fn planned_writes(self) -> PlannedWrites {
        let mut planned = PlannedWrites::default();
        let mut rates = BTreeMap::new();
        let mut time_left = ROW_DURATION_MAX;

        for line in self.lesson.command_lines() {
            let mut passed = Duration::ZERO;
            match &line.action {
                LessonScriptAction::Advance(time) => passed = *time,
                LessonScriptAction::Command(command) => match &**command {
                    Command::Wait { .. } => passed = USUAL_WAIT,
                    Command::Produce(ProduceOrStopCommand::Records(load))
                        if load.topic == self.topic =>
                    {
                        match (load.records.count, load.records.rate) {
                            (None, Some(rate)) if rate.per == RateTimeUnit::Second => {
                                rates.insert(load.workload_name(), u64::from(rate.count));
                            }
                            (count, _) => {
                                planned.records = planned.records.saturating_add(count.unwrap_or(1))
                            }
                        }
                    }
                    Command::Produce(ProduceOrStopCommand::Stop { name: Some(name) }) => {
                        rates.remove(name.as_str());
                    }
                    Command::Produce(ProduceOrStopCommand::Stop { name: None }) => rates.clear(),
                    _ => {}
                },
                _ => {}
            }

            let rate: u64 = rates.values().sum();
            if rate > 0 {
                let passed = passed.min(time_left);
                time_left -= passed;
                planned.peak_rate = planned.peak_rate.max(rate);
                planned.records =
                    planned.records.saturating_add(rate * passed.as_millis() as u64 / 1_000);
            }
        }
        planned
    }
}
