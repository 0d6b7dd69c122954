//! Which topics a lesson's file creates, and when. Its picture follows from that.

use crate::from_history::command_topics;
use kafkarium_command::{
    BrokerSelector, Command, DEMO_TOPICS, ProduceOrStopCommand, TopicCommand, resolve_selector,
};
use kafkarium_view::lesson_model::{
    Lesson, LessonSceneElement, LessonScriptAction, LessonScriptLine, ShownLessonPart,
};
use kafkarium_view::{LessonView, is_internal};

/// What a lesson's file has about a topic, at the reader's position.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScriptedTopic {
    /// A line has created it, or it needs none: it is internal, or may be that of a fault plan.
    Created,
    /// A line that has not been played creates it.
    CreatedLater,
    /// No line creates it, or none after its deletion.
    Missing,
}

impl ScriptedTopic {
    /// The state of a topic in the open lesson.
    pub fn of(shown: &LessonView, topic: &str) -> ScriptedTopic {
        if is_internal(topic) || shown.lesson.plan.is_some() {
            return ScriptedTopic::Created;
        }

        let mut lines = shown.lesson.command_lines();
        let mut exists = false;
        for command in lines.by_ref().take(played_line_count(shown)).filter_map(accepted_command) {
            exists = (exists && !deletes(command, topic)) || creates(command, topic);
        }

        if exists {
            ScriptedTopic::Created
        } else if lines.filter_map(accepted_command).any(|command| creates(command, topic)) {
            ScriptedTopic::CreatedLater
        } else {
            ScriptedTopic::Missing
        }
    }
}

/// The first topic that a lesson creates or writes to, without the internal ones.
pub fn first_topic(lesson: &Lesson) -> Option<&str> {
    lesson.command_lines().find_map(|line| {
        let LessonScriptAction::Command(command) = &line.action else { return None };
        main_topic(command).filter(|topic| !is_internal(topic))
    })
}

/// The topic that a line names, if the lesson creates it and the line does not delete it.
pub fn named_topic(lesson: &Lesson, line: &LessonScriptLine) -> Option<String> {
    let command = accepted_command(line)?;
    let named = match command {
        Command::Topic(TopicCommand::Delete { .. }) => None,
        Command::Topic(TopicCommand::Describe { name, .. }) => Some(name.clone()),
        Command::Wait { predicate, .. } | Command::Expect { predicate } => {
            predicate.topic().map(str::to_owned)
        }
        _ => main_topic(command)
            .map(str::to_owned)
            .or_else(|| command_topics(command).pop())
            .or_else(|| selector_topic(command)),
    };

    let topic = named.filter(|topic| !is_internal(topic))?;
    let mut commands = lesson.command_lines().filter_map(accepted_command);
    commands.any(|command| creates(command, &topic)).then_some(topic)
}

/// The topic of the last partition by which a command selects brokers.
fn selector_topic(command: &Command) -> Option<String> {
    let mut topic = None;
    // Only the selectors matter, and not whether the command is valid without brokers.
    let _ = resolve_selector(command.clone(), |selector| {
        if let BrokerSelector::LeaderOf(partition) | BrokerSelector::ReplicasOf(_, partition) =
            selector
        {
            topic = Some(partition.topic.clone());
        }
        Ok(Vec::new())
    });
    topic
}

/// The topic that a command creates if it is missing; of the demo's topics, the main one.
fn main_topic(command: &Command) -> Option<&str> {
    match command {
        Command::Topic(TopicCommand::Create { name, .. }) => Some(name),
        Command::Produce(ProduceOrStopCommand::Records(produce)) => Some(&produce.topic),
        Command::Demo => Some("orders"),
        _ => None,
    }
}

fn creates(command: &Command, topic: &str) -> bool {
    match command {
        Command::Demo => DEMO_TOPICS.iter().any(|(name, _)| *name == topic),
        _ => main_topic(command) == Some(topic),
    }
}

fn deletes(command: &Command, topic: &str) -> bool {
    let Command::Topic(TopicCommand::Delete { names, .. }) = command else { return false };
    names.iter().any(|name| name == topic)
}

/// The command of a line, unless it has to be refused.
fn accepted_command(line: &LessonScriptLine) -> Option<&Command> {
    match &line.action {
        LessonScriptAction::Command(command) if !line.must_fail => Some(command),
        _ => None,
    }
}

/// How many of [`Lesson::command_lines`] have been played.
fn played_line_count(shown: &LessonView) -> usize {
    let earlier = shown.lesson.scenes.iter().take(shown.scene).flat_map(|scene| &scene.parts);
    let earlier_lines = earlier.map(|part| match part {
        LessonSceneElement::Commands(block) => block.lines.len(),
        _ => 0,
    });
    let lines =
        shown.pages.iter().filter(|page| matches!(page.part, ShownLessonPart::Command { .. }));
    earlier_lines.sum::<usize>() + lines.count()
}
