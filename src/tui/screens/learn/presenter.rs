//! A lesson for a class: one sentence in letters of four by four cells, and the part of the cluster that they describe.
//! The presenter explains the rest.
//!
//! Invariants: the described part of the cluster is always visible. If large letters need its space, the text becomes
//! small, the answers first. Every sentence is whole. Code, tables,
//! quotes and numbered or nested lists cannot be shortened: a page with them looks as it does without presenter mode.

use super::text::{RenderedLesson, choice_keys, choice_letter};
use super::votes::QuizVotes;
use crate::glyphs;
use crate::headline;
use crate::layout::ScreenLayout;
use crate::model::Model;
use crate::pen::{Pen, styled, width, wrap};
use crate::theme::{ColorRole, Theme, ThemeBackgroundRole};
use crate::widgets::large_text::{LARGE_LETTER_CELLS, draw_large_text, has_large_letters};
use crate::widgets::styled_text::StyledLine;
use kafkarium_view::lesson_model::{
    LessonTextSpan, Paragraph, ParagraphContainer, ParagraphKind, QuizQuestion, ShownLessonPart,
};
use kafkarium_view::{ClusterView, LessonPage, LessonState, LessonView};
use ratatui::layout::Rect;
use ratatui::style::Style;
use unicode_segmentation::UnicodeSegmentation;

/// The least rows for the part of the cluster that a lesson describes.
const CLUSTER_ROWS_MIN: u16 = 8;

/// Whether the console shows this page of the lesson in the layout for a class. Counted hands always need it.
pub(crate) fn is_presented(model: &Model, lesson: &LessonView) -> bool {
    let mut parts = lesson.pages.iter().rev().map(|page| &page.part).peekable();
    let question = parts.next_if(|part| matches!(part, ShownLessonPart::Question(_)));
    let has_lines = matches!(question, Some(ShownLessonPart::Question(question)) if question.text.contains('\n'));
    let mut texts = parts.map_while(|part| if let ShownLessonPart::Text(text) = part { Some(text) } else { None });
    model.is_presenting
        && !model.is_in_page
        && (model.is_picture_only
            || model.learn.votes.counts(lesson).is_some()
            || !has_lines && texts.all(can_be_shortened))
}

fn can_be_shortened(paragraph: &Paragraph) -> bool {
    paragraph.kind == ParagraphKind::Prose
        && matches!(paragraph.containers[..], [] | [ParagraphContainer::Item(None)])
        && !paragraph.spans.contains(&LessonTextSpan::LineBreak)
}

/// The last sentence of a question; empty if it ends with another block, such as code.
pub(crate) fn last_sentence(question: &str) -> &str {
    if question.contains('\n') && !question.ends_with('?') {
        return "";
    }
    question.trim_end().split_sentence_bounds().last().unwrap_or_default()
}

/// The pages of the present scene, from the last text back. Commands are for the presenter: a class reads sentences.
fn pages_from_last_prose(lesson: &LessonView) -> impl Iterator<Item = &LessonPage> {
    lesson
        .pages
        .iter()
        .rev()
        .skip_while(|page| !matches!(page.part, ShownLessonPart::Question(_) | ShownLessonPart::Text(_)))
}

/// The question with which the text so far ends.
fn last_question(lesson: &LessonView) -> Option<(&QuizQuestion, &LessonPage)> {
    let page = pages_from_last_prose(lesson).next()?;
    if let ShownLessonPart::Question(question) = &page.part { Some((question, page)) } else { None }
}

/// The sentence that stands for the last page of text: the first with a bold word, or else the first of all. Empty without prose.
fn main_point(lesson: &LessonView) -> String {
    let texts = pages_from_last_prose(lesson)
        .map_while(|page| if let ShownLessonPart::Text(text) = &page.part { Some(text) } else { None });
    let mut paragraphs: Vec<&Paragraph> = texts.filter(|paragraph| can_be_shortened(paragraph)).collect();
    paragraphs.reverse();

    // Each candidate is a paragraph, and the position in its text that the sentence has to contain.
    let bold = paragraphs.iter().find_map(|paragraph| {
        let index = paragraph.spans.iter().position(|span| matches!(span, LessonTextSpan::Strong(_)))?;
        Some((*paragraph, paragraph.spans[..index].iter().map(|span| span.text().len()).sum()))
    });
    let Some((paragraph, position)) = bold.or(paragraphs.first().map(|first| (*first, 0))) else {
        return String::new();
    };

    let text = paragraph.text();
    let sentences = text.split_sentence_bound_indices().take_while(|(start, _)| *start <= position);
    sentences.last().map_or("", |(_, sentence)| sentence).trim().to_owned()
}

/// The texts that the audience reads on this page.
pub(super) fn visible_prose(lesson: &LessonView) -> Vec<String> {
    match last_question(lesson) {
        Some((question, _)) => {
            question.choices.iter().map(|choice| choice.text.clone()).chain([question.text.clone()]).collect()
        }
        None => lesson
            .lesson
            .scenes
            .get(lesson.scene)
            .map(|scene| scene.title.clone())
            .into_iter()
            .chain([main_point(lesson)])
            .collect(),
    }
}

/// A text that is wrapped into lines, in large or small letters.
struct PresenterWrappedText {
    lines: Vec<String>,
    is_large: bool,
}

impl PresenterWrappedText {
    fn new(text: &str, cells: u16, is_large: bool) -> PresenterWrappedText {
        // Large letters must neither split a word nor omit a symbol.
        let is_large = is_large
            && text.split_whitespace().all(|word| has_large_letters(word) && width(word) <= cells / LARGE_LETTER_CELLS);
        PresenterWrappedText { lines: wrap(text, if is_large { cells / LARGE_LETTER_CELLS } else { cells }), is_large }
    }

    fn height(&self) -> u16 {
        let each = if self.is_large { LARGE_LETTER_CELLS } else { 1 };
        u16::try_from(self.lines.len()).unwrap_or(u16::MAX).saturating_mul(each)
    }

    fn draw(&self, pen: &mut Pen<'_>, area: Rect, style: Style) {
        if self.is_large {
            return draw_large_text(pen, area, &self.lines, style);
        }
        for (line, y) in self.lines.iter().zip(area.y..area.bottom()) {
            pen.draw_text(area.x, y, area.width, line, style);
        }
    }
}

/// The text below the cluster in presenter mode.
enum PresenterFooter<'a> {
    /// A question's choices.
    Choices(&'a QuizQuestion, &'a LessonPage),
    /// A short line.
    Line(String),
    /// An unexpected response of the cluster, in full.
    Failure(Vec<StyledLine>),
}

impl PresenterFooter<'_> {
    fn new<'a>(lesson: &'a LessonView, theme: &Theme, cells: u16) -> PresenterFooter<'a> {
        if matches!(lesson.state, LessonState::Broken(_)) {
            let rows = RenderedLesson::new(lesson, theme, cells).rows;
            return PresenterFooter::Failure(rows[rows.len().saturating_sub(usize::from(CLUSTER_ROWS_MIN))..].to_vec());
        }

        match last_question(lesson) {
            Some((question, page)) => PresenterFooter::Choices(question, page),
            None => PresenterFooter::Line(main_point(lesson)),
        }
    }

    fn height(&self, cells: u16, is_large: bool) -> u16 {
        match self {
            PresenterFooter::Choices(question, page) => {
                layout_choices(question, page, cells, is_large).iter().map(|choice| choice.height() + 1).sum()
            }
            PresenterFooter::Line(line) if line.is_empty() => 0,
            PresenterFooter::Line(line) => PresenterWrappedText::new(line, cells, is_large).height(),
            PresenterFooter::Failure(rows) => u16::try_from(rows.len()).unwrap_or(u16::MAX),
        }
    }
}

/// Draws the lesson over everything.
pub(crate) fn draw_presenter_mode(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    lesson: &LessonView,
    area: Rect,
) {
    let theme = pen.theme;
    pen.clear(area, ThemeBackgroundRole::Canvas);
    let inside = Rect { x: area.x + 2, width: area.width.saturating_sub(4), height: area.height - 1, ..area };
    let footer = match PresenterFooter::new(lesson, theme, inside.width) {
        // A script without prose gets the cluster's headline as its caption.
        PresenterFooter::Line(line)
            if line.is_empty() && model.is_picture_only && lesson.lesson.prose().next().is_none() =>
        {
            PresenterFooter::Line(headline::cluster_headline(view).to_text())
        }
        footer => footer,
    };
    let title = lesson.lesson.scenes.get(lesson.scene).map_or("", |scene| scene.title.as_str());
    let caption = match &footer {
        PresenterFooter::Choices(question, _) => last_sentence(&question.text),
        _ => title,
    };
    let inside = match &footer {
        PresenterFooter::Choices(question, _) => draw_question_context(pen, &question.text, inside),
        _ => inside,
    };
    // Letters shrink until the described part has its rows.
    let sizes: &[(bool, bool)] = match footer {
        _ if model.learn.small_letters => &[],
        // The sentence matters more than the title.
        PresenterFooter::Line(_) => &[(true, true), (false, true), (true, false)],
        _ => &[(true, true), (true, false)],
    };
    let head = |is_large| PresenterWrappedText::new(caption, inside.width, is_large);
    let rest = |&&(head_is_large, is_large): &&(bool, bool)| {
        let taken = head(head_is_large).height() + footer.height(inside.width, is_large) + 2;
        inside.height.saturating_sub(taken) >= CLUSTER_ROWS_MIN
    };
    let (head_is_large, is_large) = sizes.iter().find(rest).copied().unwrap_or((false, false));
    let head = head(head_is_large);
    head.draw(pen, Rect { height: head.height(), ..inside }, theme.bold(ColorRole::Text));
    let y = inside.y + head.height() + 1;
    let rows = footer.height(inside.width, is_large).min(inside.bottom().saturating_sub(y));
    let foot = Rect { y: inside.bottom() - rows, height: rows, ..inside };
    match &footer {
        PresenterFooter::Choices(question, page) => {
            draw_choices(pen, &model.learn.votes, lesson, (question, page), foot, is_large);
        }
        PresenterFooter::Line(line) => {
            PresenterWrappedText::new(line, foot.width, is_large).draw(pen, foot, theme.fg(ColorRole::Text))
        }
        PresenterFooter::Failure(lines) => {
            for (row, y) in lines.iter().zip(foot.y..foot.bottom()) {
                pen.draw_styled(foot.x, y, foot.width, row);
            }
        }
    }
    let stage = Rect { x: area.x, width: area.width, y, height: foot.y.saturating_sub(y + 1) };
    if stage.height >= 4 {
        super::view::draw_embedded_screen(pen, model, view, lesson, ScreenLayout::for_lesson_pane(stage));
    }
    if !model.is_picture_only {
        draw_key_hints(pen, model, lesson, area);
    }
}

/// Draws the sentences of a question before its last one, in small letters. Returns the area below them.
fn draw_question_context(pen: &mut Pen<'_>, question: &str, area: Rect) -> Rect {
    let context = question.rsplit_once(last_sentence(question)).map_or("", |(context, _)| context.trim());
    if context.is_empty() {
        return area;
    }
    let text = PresenterWrappedText::new(context, area.width, false);
    text.draw(pen, area, pen.theme.fg(ColorRole::Text));
    let rows = text.height().min(area.height);
    Rect { y: area.y + rows, height: area.height - rows, ..area }
}

/// The indentation of a choice: a revealed answer has a mark before its letter.
fn choice_indent(page: &LessonPage, is_large: bool) -> (u16, u16) {
    let mark = match (page.is_revealed, is_large) {
        (false, _) => 0,
        (true, true) => LARGE_LETTER_CELLS + 1,
        (true, false) => 2,
    };
    (mark, mark + if is_large { 2 * LARGE_LETTER_CELLS } else { 4 })
}

/// The text of each choice. The row below it is for the counted hands.
fn layout_choices(question: &QuizQuestion, page: &LessonPage, cells: u16, is_large: bool) -> Vec<PresenterWrappedText> {
    let cells = cells.saturating_sub(choice_indent(page, is_large).1);
    question.choices.iter().map(|choice| PresenterWrappedText::new(&choice.text, cells, is_large)).collect()
}

/// The choices, one below the other.
fn draw_choices(
    pen: &mut Pen<'_>,
    votes: &QuizVotes,
    lesson: &LessonView,
    (question, page): (&QuizQuestion, &LessonPage),
    area: Rect,
    is_large: bool,
) {
    let theme = pen.theme;
    let (mark, indent) = choice_indent(page, is_large);
    let mut y = area.y;
    for (index, block) in layout_choices(question, page, area.width, is_large).iter().enumerate() {
        let choice = &question.choices[index];
        let is_chosen = page.chosen == Some(index);
        let role = match (page.is_revealed, choice.is_right, is_chosen) {
            (true, true, _) => ColorRole::Sync,
            (true, false, true) => ColorRole::Dead,
            (true, false, false) => ColorRole::Faint,
            (false, ..) => ColorRole::Text,
        };
        let row = Rect { y, height: block.height().min(area.bottom().saturating_sub(y)), ..area };
        if is_chosen && !page.is_revealed {
            pen.set_background(row, ThemeBackgroundRole::Selection);
        }
        let key = choice_letter(index).to_ascii_uppercase().to_string();
        let key_role = if page.is_revealed { role } else { ColorRole::Focus };
        if page.is_revealed && (choice.is_right || is_chosen) {
            draw_answer_mark(pen, row, choice.is_right, block.is_large, theme.bold(role));
        }
        let beside = Rect { x: row.x + mark, width: row.width.saturating_sub(mark), ..row };
        PresenterWrappedText { lines: vec![key], is_large: block.is_large }.draw(pen, beside, theme.bold(key_role));
        let text = Rect { x: row.x + indent, width: row.width.saturating_sub(indent), ..row };
        block.draw(pen, text, theme.bold(role));
        y += block.height() + 1;
        if y <= area.bottom() {
            votes.draw_bar(pen, lesson, index, Rect { y: y - 1, height: 1, ..text }, role);
        }
    }
}

/// `✓` or `✕` as large as the letter beside it: the font of large letters has neither.
fn draw_answer_mark(pen: &mut Pen<'_>, area: Rect, is_right: bool, is_large: bool, style: Style) {
    const RIGHT: [&str; 4] = ["   ▟", "▖ ▟▘", "▜▟▘ ", " ▘  "];
    const WRONG: [&str; 4] = ["▜▖▗▛", " ▜▛ ", "▗▛▜▖", "▀  ▀"];
    if !is_large {
        let glyph = if is_right { glyphs::DONE } else { glyphs::DEAD };
        pen.draw_text(area.x, area.y, 1, glyph, style);
        return;
    }
    for (line, y) in if is_right { RIGHT } else { WRONG }.into_iter().zip(area.y..area.bottom()) {
        pen.draw_text(area.x, y, LARGE_LETTER_CELLS, line, style);
    }
}

/// The last row: the keys of the presenter.
fn draw_key_hints(pen: &mut Pen<'_>, model: &Model, lesson: &LessonView, area: Rect) {
    let theme = pen.theme;
    let y = area.bottom() - 1;
    let on = match lesson.state {
        LessonState::Asking => "let the clock run",
        _ => "continue",
    };
    let counts = [("0–9", "hands"), (glyphs::ENTER, "next choice"), ("Esc", "all counted")];
    let letters = choice_keys(model.learn.choice_count(lesson));
    let question_keys = [
        (letters.as_str(), "choose"),
        (glyphs::ENTER, on),
        ("#", "count hands"),
        ("←", "back"),
        ("P", "leave"),
        ("Ctrl-↑ Ctrl-↓", "size"),
    ];
    let others = [(glyphs::ENTER, on), ("←", "back"), ("P", "leave presenter"), ("Ctrl-↑ Ctrl-↓", "bigger, smaller")];
    let has_next_lesson = model.learn.course.last().is_some_and(|last| *last != lesson.lesson.name);
    let shown = match lesson.state {
        LessonState::Asking if model.learn.votes.choice_being_counted(lesson).is_some() => &counts[..],
        LessonState::Asking => &question_keys[..],
        LessonState::Finished if !has_next_lesson => &others[1..],
        _ => &others[..],
    };
    let keys_end = pen.draw_keys(area.x + 2, y, area.width - 2, shown);
    let state = if lesson.is_waiting() {
        format!(" {} CLOCK STOPPED ", glyphs::HALTED)
    } else {
        format!(" {} ", glyphs::ALIVE)
    };
    let step = format!("{}  {} / {}  ", lesson.lesson.title, lesson.scene + 1, lesson.lesson.scenes.len());
    let right = [
        styled(step, theme.fg(ColorRole::Dim)),
        styled(state, theme.badge_style(if lesson.is_waiting() { ColorRole::Lag } else { ColorRole::Sync })),
    ];
    pen.draw_styled_right(keys_end, area.right(), y, &right);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn presenter_mode_shows_the_last_sentence_of_a_question() {
        assert_eq!(last_sentence("We kill the leader. Who leads next?"), "Who leads next?");
        for whole in ["Who leads next?", "Two leaders: which one is right?", "Is min.insync.replicas met after 0.6 s?"]
        {
            assert_eq!(last_sentence(whole), whole);
        }
    }
}
