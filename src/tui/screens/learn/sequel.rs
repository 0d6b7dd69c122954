//! What follows the last page of a lesson.

use crate::model::Model;
use kafkarium_lessons::next_lesson;
use kafkarium_view::LessonView;
use kafkarium_view::lesson_model::Lesson;

/// What the last page of a lesson announces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LessonSequel {
    /// The next lesson of the course, or else of the list.
    Lesson(&'static Lesson),
    EndOfCourse,
    Nothing,
}

impl LessonSequel {
    /// What follows a lesson in this console. A recording has no reader who could leave a course.
    pub(super) fn of(model: &Model, lesson: &LessonView) -> LessonSequel {
        let course = &model.learn.course;
        let index = course.iter().position(|name| *name == lesson.lesson.name);
        match index {
            Some(index) if !model.is_unattended => {
                let next = course.get(index + 1).and_then(|name| kafkarium_lessons::lesson(name));
                next.map_or(LessonSequel::EndOfCourse, |next| LessonSequel::Lesson(next))
            }
            _ if model.is_presenting => LessonSequel::Nothing,
            _ => LessonSequel::in_list(lesson),
        }
    }

    /// What follows a lesson outside a course.
    pub(super) fn in_list(lesson: &LessonView) -> LessonSequel {
        next_lesson(&lesson.lesson.name).map_or(LessonSequel::Nothing, LessonSequel::Lesson)
    }
}
