//! Tests for the style of lessons: short sentences, correct times, existing titles.

use super::{lessons, lessons_and_incidents};
use kafkarium_base::config::{ClusterConfig, Timing};
use kafkarium_client::member::GroupMemberClientOptions;
use kafkarium_command::timeouts::{format_with_kafka_default, kafka_default_config};
use kafkarium_command::{Command, ConsumeCommand};
use kafkarium_view::lesson_model::{Lesson, LessonSceneElement, LessonScriptAction};

/// The longest sentence.
const WORDS_MAX: usize = 24;

/// Every text that readers see.
fn texts(lesson: &Lesson) -> Vec<String> {
    let mut texts = vec![lesson.title.clone(), lesson.teaches.clone()];
    if let Some(incident) = &lesson.incident {
        texts.extend(incident.hints.iter().chain(&incident.repair_hints).map(|hint| hint.text()));
        texts.extend(incident.evidence.iter().map(|evidence| evidence.text.text()));
        texts.extend(incident.question.choices.iter().map(|choice| choice.explanation.clone()));
    }
    for scene in &lesson.scenes {
        texts.push(scene.title.clone());
        for part in &scene.parts {
            match part {
                LessonSceneElement::Text(paragraph) => texts.push(paragraph.text()),
                LessonSceneElement::Question(question) => {
                    texts.push(question.text.clone());
                    texts.extend(
                        question
                            .choices
                            .iter()
                            .flat_map(|choice| [choice.text.clone(), choice.explanation.clone()]),
                    );
                }
                LessonSceneElement::Commands(_) | LessonSceneElement::HiddenCommands(_) => {}
            }
        }
    }
    texts
}

fn assert_no_problems(problems: &[String]) {
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn sentences_are_short() {
    let mut problems = Vec::new();
    for lesson in lessons_and_incidents() {
        for text in texts(lesson) {
            let sentences = text.split_inclusive(['.', '?', '!', ':']).collect::<Vec<_>>();
            let mut sentence = String::new();
            for (index, piece) in sentences.iter().enumerate() {
                sentence.push_str(piece);
                // The dots in `min.insync.replicas` and `0.6 s` end nothing.
                let continues = sentences.get(index + 1).is_some_and(|next| !next.starts_with(' '));
                if !continues {
                    let words = sentence.split_whitespace().count();
                    if words > WORDS_MAX {
                        problems.push(format!(
                            "{}: {words} words: {}",
                            lesson.name,
                            sentence.trim()
                        ));
                    }
                    sentence.clear();
                }
            }
        }
    }
    assert_no_problems(&problems);
}

/// The times that may be shorter here than in Kafka: the brokers', and those of the lesson's own
/// consumers.
fn known_times(lesson: &Lesson) -> Vec<String> {
    let here = ClusterConfig::for_timing(Timing::Lab, "", 3);
    let kafka = kafka_default_config();
    let mut known = vec![
        format_with_kafka_default(here.broker_session_timeout_ms, kafka.broker_session_timeout_ms),
        format_with_kafka_default(here.replica_lag_time_max_ms, kafka.replica_lag_time_max_ms),
        format_with_kafka_default(here.quorum_fetch_timeout_ms, kafka.quorum_fetch_timeout_ms),
        // A lesson about retention sets its own.
        format_with_kafka_default(
            here.own_retention_check_interval_ms,
            kafka.own_retention_check_interval_ms,
        ),
    ];
    let consumers = GroupMemberClientOptions::new("", &[]);
    for line in lesson.command_lines() {
        let LessonScriptAction::Command(command) = &line.action else { continue };
        let Command::Consume(ConsumeCommand::Join(join)) = &**command else { continue };
        let session_ms = u64::try_from(join.consume.membership.session_timeout.as_millis())
            .expect("a short time");
        known.push(format_with_kafka_default(session_ms, u64::from(consumers.session_timeout_ms)));
        known.push(format_with_kafka_default(
            session_ms / 10,
            u64::from(consumers.heartbeat_interval_ms),
        ));
    }
    known
}

#[test]
fn times_that_are_shorter_than_kafkas_are_stated_correctly() {
    let mut problems = Vec::new();
    let mut mentions = 0;
    for lesson in lessons() {
        let known = known_times(lesson);
        for text in texts(lesson) {
            // `200 ms here, …`: only times have a unit before “here”.
            let is_time =
                |at: &usize| [" s", " ms", " min"].iter().any(|unit| text[..*at].ends_with(unit));
            for at in text.match_indices(" here, ").map(|(at, _)| at).filter(is_time) {
                mentions += 1;
                let is_mentioned = |time: &String| {
                    let (here, in_kafka) = time.split_once(" here").unwrap_or((time, ""));
                    text[..at].ends_with(here) && text[at + " here".len()..].starts_with(in_kafka)
                };
                if !known.iter().any(is_mentioned) {
                    problems.push(format!("{}: {text}", lesson.name));
                }
            }
        }
    }
    assert_no_problems(&problems);
    assert!(mentions > 5, "lessons say how long things take in Kafka");
}

#[test]
fn every_lesson_that_is_named_is_there_and_each_ends_with_what_to_remember() {
    let mut problems = Vec::new();
    for lesson in lessons_and_incidents() {
        let texts = texts(lesson);
        for text in &texts {
            for (at, _) in text.match_indices("lesson “") {
                let title = text[at..].split(['“', '”']).nth(1).unwrap_or_default();
                if !lessons().iter().any(|other| other.title == title) {
                    problems.push(format!("{}: there is no lesson “{title}”", lesson.name));
                }
            }
        }
        if !texts.last().is_some_and(|text| text.starts_with("Remember: ")) {
            problems.push(format!("{}: the last paragraph is what to remember", lesson.name));
        }
    }
    assert_no_problems(&problems);
}
