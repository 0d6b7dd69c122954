//! Courses for a class, made of the lessons: when to show which one, what to ask, and the usual
//! answers.
//!
//! Invariants: questions and answers are taken from the lessons. A course takes as long as its name
//! says (tested).
//!
//! Not here: the presentation (`tui`).

use super::builtin::lesson;
use kafkarium_view::lesson_model::{Lesson, LessonSceneElement, QuizQuestion};

#[derive(Debug, PartialEq, Eq)]
pub struct Course {
    /// Its name, which is its duration.
    pub name: &'static str,
    /// Its duration, in minutes.
    pub minutes: usize,
    /// Its parts, in order.
    pub items: &'static [CourseItem],
}

/// A part of a course.
#[derive(Debug, PartialEq, Eq)]
pub struct CourseItem {
    /// Its duration with a class, in minutes: longer than for a single reader.
    pub minutes: usize,
    pub content: CourseItemKind,
}

/// The content of a part of a course.
#[derive(Debug, PartialEq, Eq)]
pub enum CourseItemKind {
    Lesson {
        name: &'static str,
        /// The question to discuss, by its index in the lesson.
        question: usize,
        /// The tempting wrong answer, by its index among the choices.
        common_answer: usize,
    },
    /// Something else: a break, questions.
    Other(&'static str),
}

const fn define_lesson_item(
    minutes: usize,
    name: &'static str,
    question: usize,
    common_answer: usize,
) -> CourseItem {
    CourseItem { minutes, content: CourseItemKind::Lesson { name, question, common_answer } }
}

const fn define_text_item(minutes: usize, text: &'static str) -> CourseItem {
    CourseItem { minutes, content: CourseItemKind::Other(text) }
}

/// All courses, the shortest first.
pub const COURSES: [Course; 2] = [
    Course {
        name: "45m",
        minutes: 45,
        items: &[
            define_lesson_item(6, "what-kafka-is-for", 0, 0),
            define_lesson_item(10, "leader-failover", 1, 1),
            define_lesson_item(8, "follow-one-record", 0, 0),
            define_lesson_item(10, "price-of-acks", 0, 0),
            define_lesson_item(7, "one-to-four-consumers", 0, 0),
            define_text_item(4, "Questions"),
        ],
    },
    Course {
        name: "3h",
        minutes: 180,
        items: &[
            define_lesson_item(10, "what-kafka-is-for", 0, 0),
            define_lesson_item(16, "leader-failover", 1, 1),
            define_lesson_item(14, "follow-one-record", 0, 0),
            define_lesson_item(10, "keys-and-partitions", 0, 0),
            define_text_item(10, "Break"),
            define_lesson_item(15, "price-of-acks", 0, 0),
            define_lesson_item(12, "acks-all-is-not-enough", 0, 1),
            define_lesson_item(10, "power-cut", 0, 0),
            define_lesson_item(13, "rolling-restart", 0, 0),
            define_text_item(10, "Break"),
            define_lesson_item(14, "one-to-four-consumers", 0, 0),
            define_lesson_item(10, "consumer-dies", 0, 0),
            define_lesson_item(10, "at-most-at-least", 1, 1),
            define_lesson_item(10, "unreadable-record", 0, 0),
            define_lesson_item(8, "five-alarms", 0, 0),
            define_text_item(8, "Questions"),
        ],
    },
];

impl Course {
    /// The names of its lessons, in their order.
    pub fn lesson_names(&self) -> impl Iterator<Item = &'static str> {
        self.items.iter().filter_map(|item| match item.content {
            CourseItemKind::Lesson { name, .. } => Some(name),
            CourseItemKind::Other(_) => None,
        })
    }

    pub fn by_name(name: &str) -> Option<&'static Course> {
        COURSES.iter().find(|course| course.name == name)
    }
}

impl CourseItem {
    /// The lesson, the question to discuss, and the index of the tempting wrong answer; `None` if
    /// there is no lesson.
    ///
    /// # Panics
    /// If there is no such lesson or question, which a test prevents.
    pub fn lesson_and_question(&self) -> Option<(&'static Lesson, &'static QuizQuestion, usize)> {
        let CourseItemKind::Lesson { name, question, common_answer } = self.content else {
            return None;
        };

        let found = lesson(name).expect("it ships");
        let mut questions =
            found.scenes.iter().flat_map(|scene| &scene.parts).filter_map(|part| match part {
                LessonSceneElement::Question(question) => Some(question),
                LessonSceneElement::Text(_)
                | LessonSceneElement::Commands(_)
                | LessonSceneElement::HiddenCommands(_) => None,
            });
        Some((found, questions.nth(question).expect("the lesson has this question"), common_answer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_course_has_its_stated_duration_and_every_lesson_has_its_time() {
        for course in &COURSES {
            assert_eq!(
                course.items.iter().map(|item| item.minutes).sum::<usize>(),
                course.minutes,
                "{}",
                course.name
            );
            for item in course.items {
                let Some((found, question, common_answer)) = item.lesson_and_question() else {
                    continue;
                };
                let choice = question.choices.get(common_answer).expect("a choice");
                assert!(!choice.is_right, "{}: {} is right", found.name, choice.text);
                assert!(
                    item.minutes >= crate::duration_minutes(found),
                    "{} takes {} minutes",
                    found.name,
                    crate::duration_minutes(found)
                );
            }
        }
    }
}
