//! Which paragraph belongs to which block of commands, and how far the reader is.
//!
//! A paragraph directly before a block introduces that block, unless it has a claim, which is about
//! the present.
//!
//! Invariant: an introduction never shares a page with the result of the block before it.
//!
//! Not here: the rows and parts of a page (`page`).

use kafkarium_view::lesson_model::{
    LessonSceneElement, LessonScriptAction, LessonTextSpan, Paragraph, ParagraphKind,
    ShownLessonPart,
};
use kafkarium_view::{LessonPage, LessonState, LessonView};

pub(super) fn is_command(page: &LessonPage) -> bool {
    matches!(page.part, ShownLessonPart::Command { .. })
}

pub(super) fn is_plain_prose(paragraph: &Paragraph) -> bool {
    paragraph.kind == ParagraphKind::Prose && paragraph.containers.is_empty() && !paragraph.is_item
}

/// Whether it is a paragraph that introduces the block of commands after it.
pub(super) fn is_introduction(lesson: &LessonView, page: &LessonPage) -> bool {
    let ShownLessonPart::Text(paragraph) = &page.part else { return false };
    let has_claim = paragraph.spans.iter().any(|span| matches!(span, LessonTextSpan::Claim(..)));

    let elements =
        lesson.lesson.scenes.get(lesson.scene).into_iter().flat_map(|scene| &scene.parts);
    let next = elements
        .filter(|element| !matches!(element, LessonSceneElement::HiddenCommands(_)))
        .skip_while(
            |element| !matches!(element, LessonSceneElement::Text(text) if text == paragraph),
        )
        .nth(1);
    is_plain_prose(paragraph) && !has_claim && matches!(next, Some(LessonSceneElement::Commands(_)))
}

/// Whether it is more than a heading, or a line that only directs the picture.
fn has_content(page: &LessonPage) -> bool {
    match &page.part {
        ShownLessonPart::LessonScene(_) => false,
        ShownLessonPart::Command { line, .. } => {
            matches!(line.action, LessonScriptAction::Command(_) | LessonScriptAction::Advance(_))
        }
        ShownLessonPart::Text(_) | ShownLessonPart::Question(_) => true,
    }
}

/// Whether the last of `pages` is an introduction that comes after the result of another block. It
/// appears only when its own commands begin.
pub(super) fn ends_in_deferred_introduction(lesson: &LessonView, pages: &[LessonPage]) -> bool {
    let [earlier @ .., last] = pages else { return false };
    let before_text = earlier.iter().rfind(|page| !matches!(page.part, ShownLessonPart::Text(_)));
    before_text.is_some_and(is_command)
        && earlier.iter().any(has_content)
        && is_introduction(lesson, last)
}

/// What the lesson has played of its present scene, without an introduction that is deferred.
pub(super) fn visible_pages(lesson: &LessonView) -> &[LessonPage] {
    let pages = &lesson.pages[..];
    let is_deferred =
        lesson.state == LessonState::Waiting && ends_in_deferred_introduction(lesson, pages);
    &pages[..pages.len() - usize::from(is_deferred)]
}

/// The kinds of content that decide where a lesson pauses.
#[derive(Clone, Copy)]
enum ContentKind {
    Text,
    Commands,
    Question,
}

/// A page ends between text and commands, and after a question.
fn count_pages(content: &[ContentKind]) -> usize {
    let pauses = content.windows(2).filter(|pair| {
        matches!(pair, [ContentKind::Text, ContentKind::Commands] | [ContentKind::Question, _])
    });
    pauses.count() + 1
}

/// The number of the present step, from 1, and the number of steps. A step begins at a heading. In
/// a script without headings, each page is a step.
pub fn step_position(lesson: &LessonView) -> (usize, usize) {
    let [only_scene] = &lesson.lesson.scenes[..] else {
        return (lesson.scene + 1, lesson.lesson.scenes.len());
    };

    let all = Vec::from_iter(only_scene.parts.iter().filter_map(|element| match element {
        LessonSceneElement::Text(_) => Some(ContentKind::Text),
        LessonSceneElement::Commands(block) if block.lines.is_empty() => None,
        LessonSceneElement::Commands(_) => Some(ContentKind::Commands),
        LessonSceneElement::Question(_) => Some(ContentKind::Question),
        LessonSceneElement::HiddenCommands(_) => None,
    }));
    let mut played = Vec::from_iter(lesson.pages.iter().filter_map(|page| match page.part {
        ShownLessonPart::Text(_) => Some(ContentKind::Text),
        ShownLessonPart::Command { .. } => Some(ContentKind::Commands),
        ShownLessonPart::Question(_) => Some(ContentKind::Question),
        ShownLessonPart::LessonScene(_) => None,
    }));

    if has_unfinished_line(lesson) {
        played.push(ContentKind::Commands);
    }
    (count_pages(&played), count_pages(&all))
}

/// Whether a line runs, or the first line after an introduction has failed. Neither is among the
/// lesson's pages.
pub(super) fn has_unfinished_line(lesson: &LessonView) -> bool {
    match lesson.state {
        LessonState::Running(_) => true,
        LessonState::Broken(_) => {
            lesson.pages.last().is_some_and(|page| is_introduction(lesson, page))
        }
        LessonState::Waiting | LessonState::Asking | LessonState::Finished => false,
    }
}
