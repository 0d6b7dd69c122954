//! A lesson for a class: the picture, and below it one sentence in large letters. The presenter
//! explains the rest.
//!
//! Invariants: the picture has the same place on all pages of a lesson, and on all its slides; only
//! a text that leaves it too few rows moves it. Letters of blocks take at most a third of the
//! height. Every sentence is whole. A page that cannot be shortened to a sentence looks as it does
//! without presenter mode.
//!
//! Not here: which sentence stands for a page (`captions`).

use super::captions::{self, can_be_shortened, main_point, split_question};
use super::text::{RenderedLesson, choice_keys, choice_letter};
use super::view::{draw_embedded_screen, loss_notice};
use super::votes::QuizVotes;
use crate::glyphs;
use crate::headline;
use crate::layout::ScreenLayout;
use crate::model::Model;
use crate::pen::{Pen, styled, styled_width, width, wrap};
use crate::screenshot::{SVG_TEXT_SCALE, SvgLargeText};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::large_text::{LARGE_LETTER_CELLS, draw_large_text, has_large_letters};
use crate::widgets::styled_text::StyledLine;
use kafkarium_view::lesson_model::{Paragraph, QuizQuestion, ShownLessonPart};
use kafkarium_view::{ClusterView, LessonPage, LessonState, LessonView};
use ratatui::layout::{Position, Rect};
use ratatui::style::Style;

/// The least rows for the part of the cluster that a lesson describes.
const CLUSTER_ROWS_MIN: u16 = 8;
/// The columns before the text of a choice, for its mark and its letter.
const CHOICE_INDENT: u16 = 5;

/// Whether the console shows this page of the lesson in the layout for a class. Counted hands
/// always need it.
pub(crate) fn is_presented(model: &Model, lesson: &LessonView) -> bool {
    let mut parts = lesson.pages.iter().rev().map(|page| &page.part).peekable();
    let question = parts.next_if(|part| matches!(part, ShownLessonPart::Question(_)));
    let has_lines = matches!(question, Some(ShownLessonPart::Question(question)) if question.text.contains('\n'));
    let mut texts = parts
        .map_while(|part| if let ShownLessonPart::Text(text) = part { Some(text) } else { None });
    model.is_presenting
        && !model.is_in_page
        && (model.is_picture_only
            || model.learn.votes.counts(lesson).is_some()
            || (!has_lines && texts.all(can_be_shortened)))
}

/// The line of the open question, if it is presented and text stands directly before it. That text
/// is a page of its own.
pub(super) fn question_after_text(model: &Model, lesson: &LessonView) -> Option<usize> {
    let [.., before, last] = &*lesson.pages else { return None };
    let (ShownLessonPart::Text(_), ShownLessonPart::Question(question)) =
        (&before.part, &last.part)
    else {
        return None;
    };

    let is_untouched = last.chosen.is_none() && model.learn.votes.counts(lesson).is_none();
    (lesson.awaits_prediction() && is_untouched && is_presented(model, lesson))
        .then_some(question.line)
}

/// The text below the picture.
enum Caption<'a> {
    Sentence(String),
    Question(&'a QuizQuestion, &'a LessonPage),
    /// An unexpected response of the cluster, in full.
    Failure(Vec<StyledLine>),
}

/// The last question or the last page of text. Commands are for the presenter: a class reads
/// sentences.
fn page_caption<'a>(model: &Model, lesson: &'a LessonView) -> Caption<'a> {
    let shows_introduction =
        question_after_text(model, lesson).is_some_and(|line| line > model.learn.introduced_line);
    let pages = lesson.pages.iter().rev().skip(usize::from(shows_introduction));
    let pages = pages.skip_while(|page| {
        !matches!(page.part, ShownLessonPart::Question(_) | ShownLessonPart::Text(_))
    });

    let mut paragraphs: Vec<&Paragraph> = Vec::new();
    for page in pages {
        match &page.part {
            ShownLessonPart::Question(question) if paragraphs.is_empty() => {
                return Caption::Question(question, page);
            }
            ShownLessonPart::Text(paragraph) => paragraphs.insert(0, paragraph),
            _ => break,
        }
    }
    Caption::Sentence(main_point(&paragraphs))
}

fn choose_caption<'a>(
    model: &Model,
    view: &ClusterView,
    lesson: &'a LessonView,
    cells: u16,
) -> Caption<'a> {
    if matches!(lesson.state, LessonState::Broken(_)) {
        let rows = RenderedLesson::new(lesson, &model.theme, cells).rows;
        return Caption::Failure(
            rows[rows.len().saturating_sub(usize::from(CLUSTER_ROWS_MIN))..].to_vec(),
        );
    }

    let running = lesson.running_line().map(|line| line.number);
    let slides =
        lesson.lesson.scenes.get(lesson.scene).map(captions::slide_captions).unwrap_or_default();
    let slide = slides
        .into_iter()
        .find(|(line, _)| Some(*line) == running && lesson.lesson.incident.is_none());
    let needs_caption =
        slide.is_some() || (model.is_picture_only && lesson.lesson.prose().next().is_none());

    match slide.map_or_else(|| page_caption(model, lesson), |(_, text)| Caption::Sentence(text)) {
        Caption::Sentence(text) if text.is_empty() && needs_caption => {
            Caption::Sentence(headline::cluster_headline(view).to_text())
        }
        caption => caption,
    }
}

fn scene_title(lesson: &LessonView) -> &str {
    lesson.lesson.scenes.get(lesson.scene).map_or("", |scene| scene.title.as_str())
}

/// The texts that the audience reads on this page.
pub(super) fn visible_prose(model: &Model, lesson: &LessonView) -> Vec<String> {
    match page_caption(model, lesson) {
        Caption::Question(question, _) => question
            .choices
            .iter()
            .map(|choice| choice.text.clone())
            .chain([question.text.clone()])
            .collect(),
        Caption::Sentence(sentence) => vec![scene_title(lesson).to_owned(), sentence],
        Caption::Failure(_) => Vec::new(),
    }
}

/// A text that is wrapped into lines.
struct WrappedText {
    lines: Vec<String>,
    /// The cells that a letter takes in each direction.
    scale: u16,
}

impl WrappedText {
    fn new(text: &str, cells: u16, scale: u16) -> WrappedText {
        WrappedText {
            lines: if text.is_empty() { Vec::new() } else { wrap(text, cells / scale) },
            scale,
        }
    }

    fn height(&self) -> u16 {
        u16::try_from(self.lines.len()).unwrap_or(u16::MAX).saturating_mul(self.scale)
    }

    /// Draws it at the top of an area, and returns the rest.
    fn draw(&self, pen: &mut Pen<'_>, area: Rect, style: Style) -> Rect {
        let rows = self.lines.iter().zip((area.y..area.bottom()).step_by(usize::from(self.scale)));
        match &mut pen.svg_texts {
            _ if self.scale == 1 => {
                rows.for_each(|(line, y)| _ = pen.draw_text(area.x, y, area.width, line, style))
            }
            Some(texts) => {
                texts.extend(rows.map(|(line, y)| SvgLargeText {
                    at: Position::new(area.x, y),
                    text: line.clone(),
                    style,
                }));
            }
            None => draw_large_text(pen, area, &self.lines, style),
        }

        let height = self.height().min(area.height);
        Rect { y: area.y + height, height: area.height - height, ..area }
    }
}

/// The room for captions, and the size of their letters.
#[derive(Debug, Clone, Copy)]
struct CaptionSpace {
    columns: u16,
    /// The most rows of a caption that leave the picture its size.
    rows_max: u16,
    /// The cells that a large letter takes in each direction.
    scale: u16,
    large_rows_max: u16,
}

/// The texts of a question. Each choice has a row below it, for the counted hands.
struct QuestionLayout {
    context: WrappedText,
    last_sentence: WrappedText,
    choices: Vec<WrappedText>,
}

impl QuestionLayout {
    fn height(&self) -> u16 {
        let choices = self.choices.iter().map(|choice| choice.height().saturating_add(1));
        choices
            .chain([self.context.height(), self.last_sentence.height()])
            .fold(1, u16::saturating_add)
    }
}

impl CaptionSpace {
    /// A text in large letters, if it fits in that way with `other_rows`.
    fn wrap(self, text: &str, other_rows: u16) -> WrappedText {
        // Letters of blocks must neither split a word nor omit a symbol.
        let can_be_large = self.scale != LARGE_LETTER_CELLS
            || text
                .split_whitespace()
                .all(|word| has_large_letters(word) && width(word) <= self.columns / self.scale);
        let large = WrappedText::new(text, self.columns, self.scale);

        let fits =
            large.height() <= self.large_rows_max.min(self.rows_max.saturating_sub(other_rows));
        if can_be_large && fits { large } else { WrappedText::new(text, self.columns, 1) }
    }

    fn lay_out_question(self, question: &QuizQuestion) -> QuestionLayout {
        let (context, last_sentence) = split_question(&question.text);
        let choice_columns = self.columns.saturating_sub(CHOICE_INDENT);
        let without_last = QuestionLayout {
            context: WrappedText::new(context, self.columns, 1),
            last_sentence: WrappedText::new("", self.columns, 1),
            choices: question
                .choices
                .iter()
                .map(|choice| WrappedText::new(&choice.text, choice_columns, 1))
                .collect(),
        };
        QuestionLayout {
            last_sentence: self.wrap(last_sentence, without_last.height()),
            ..without_last
        }
    }

    fn height_of(self, caption: &Caption<'_>) -> u16 {
        match caption {
            Caption::Sentence(text) => self.wrap(text, 0).height(),
            Caption::Question(question, _) => self.lay_out_question(question).height(),
            Caption::Failure(rows) => u16::try_from(rows.len()).unwrap_or(u16::MAX),
        }
    }

    /// The rows of the highest caption among the pages of a lesson, or among its slides.
    fn reserved_rows(self, lesson: &LessonView) -> u16 {
        let definition = &*lesson.lesson;
        let sentences: Vec<String> = match lesson.running_screenshot() {
            Some(_) => definition
                .scenes
                .iter()
                .flat_map(captions::slide_captions)
                .map(|(_, text)| text)
                .collect(),
            None => captions::page_sentences(definition).collect(),
        };
        let questions =
            captions::questions(definition).filter(|_| lesson.running_screenshot().is_none());

        // The cluster's headline stands in for a missing text, and its length varies.
        let has_headlines = sentences.is_empty() || sentences.iter().any(String::is_empty);
        let headline_rows =
            if has_headlines { (3 * self.scale).min(self.large_rows_max) } else { 0 };

        let heights = sentences.iter().map(|text| self.wrap(text, 0).height());
        let heights =
            heights.chain(questions.map(|question| self.lay_out_question(question).height()));
        heights.fold(headline_rows, u16::max).min(self.rows_max)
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
    let inside = Rect {
        x: area.x + 2,
        width: area.width.saturating_sub(4),
        height: area.height - 1,
        ..area
    };

    let is_svg = pen.svg_texts.is_some();
    let title_scale = if is_svg && width(scene_title(lesson)) <= inside.width / SVG_TEXT_SCALE {
        SVG_TEXT_SCALE
    } else {
        1
    };
    let title_rows = if is_svg { SVG_TEXT_SCALE } else { 1 };
    let title = WrappedText::new(scene_title(lesson), inside.width, title_scale);
    title.draw(pen, Rect { height: title_rows + 1, ..inside }, theme.bold(ColorRole::Text));

    // One row is between the title and the picture, and one between the picture and the caption.
    let top = inside.y + title_rows + 1;
    let shared_rows = inside.bottom().saturating_sub(top + 1);
    let space = CaptionSpace {
        columns: inside.width,
        rows_max: shared_rows.saturating_sub(CLUSTER_ROWS_MIN.max(area.height * 2 / 5)),
        scale: match (is_svg, model.learn.small_letters) {
            (true, _) => SVG_TEXT_SCALE,
            (false, true) => 1,
            (false, false) => LARGE_LETTER_CELLS,
        },
        large_rows_max: area.height / 3,
    };
    let caption = choose_caption(model, view, lesson, inside.width);
    let rows = space.reserved_rows(lesson).max(space.height_of(&caption)).min(shared_rows);

    let stage = Rect { y: top, height: shared_rows - rows, ..area };
    if stage.height >= 4 {
        draw_embedded_screen(pen, model, view, lesson, ScreenLayout::for_lesson_pane(stage));
    }
    if let Some(notice) = loss_notice(view, lesson) {
        pen.draw_text(inside.x, stage.bottom(), inside.width, &notice, theme.bold(ColorRole::Dead));
    }

    let below = Rect { y: stage.bottom() + 1, height: rows, ..inside };
    match &caption {
        Caption::Sentence(text) => {
            _ = space.wrap(text, 0).draw(pen, below, theme.fg(ColorRole::Text))
        }
        Caption::Question(question, page) => {
            let layout = space.lay_out_question(question);
            let rest = layout.context.draw(pen, below, theme.fg(ColorRole::Text));
            let rest = layout.last_sentence.draw(pen, rest, theme.bold(ColorRole::Text));
            let rest = Rect { y: rest.y + 1, height: rest.height.saturating_sub(1), ..rest };
            draw_choices(pen, &model.learn.votes, lesson, (question, page), &layout.choices, rest);
        }
        Caption::Failure(lines) => {
            for (row, y) in lines.iter().zip(below.y..below.bottom()) {
                pen.draw_styled(below.x, y, below.width, row);
            }
        }
    }

    if !model.is_picture_only {
        draw_key_hints(pen, model, view, lesson, matches!(caption, Caption::Question(..)), area);
    }
}

/// The choices, one below the other.
fn draw_choices(
    pen: &mut Pen<'_>,
    votes: &QuizVotes,
    lesson: &LessonView,
    (question, page): (&QuizQuestion, &LessonPage),
    texts: &[WrappedText],
    mut area: Rect,
) {
    let theme = pen.theme;
    for (index, (choice, text)) in question.choices.iter().zip(texts).enumerate() {
        if area.is_empty() {
            return;
        }

        let is_chosen = page.chosen == Some(index);
        let (mark, role) = match (page.is_revealed, choice.is_right, is_chosen) {
            (true, true, _) => (glyphs::DONE, ColorRole::Sync),
            (true, false, true) => (glyphs::DEAD, ColorRole::Dead),
            (true, false, false) => (" ", ColorRole::Faint),
            (false, ..) => (" ", ColorRole::Text),
        };
        if is_chosen && !page.is_revealed {
            pen.set_background(
                Rect { height: text.height().min(area.height), ..area },
                ThemeBackgroundRole::Selection,
            );
        }

        let key = format!("{mark} {}", choice_letter(index).to_ascii_uppercase());
        pen.draw_text(
            area.x,
            area.y,
            CHOICE_INDENT,
            &key,
            theme.bold(if page.is_revealed { role } else { ColorRole::Focus }),
        );
        let beside = Rect {
            x: area.x + CHOICE_INDENT,
            width: area.width.saturating_sub(CHOICE_INDENT),
            ..area
        };
        let rest = text.draw(pen, beside, theme.bold(role));
        if !rest.is_empty() {
            votes.draw_bar(pen, lesson, index, Rect { height: 1, ..rest }, role);
        }
        area = Rect { y: rest.y + 1, height: rest.height.saturating_sub(1), ..area };
    }
}

/// The last row: the keys of the presenter.
fn draw_key_hints(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    lesson: &LessonView,
    shows_question: bool,
    area: Rect,
) {
    let theme = pen.theme;
    let y = area.bottom() - 1;
    let next = model.learn.next_title.as_ref().map(|title| format!("next: {title}"));
    let on = match (&lesson.state, &next) {
        (LessonState::Asking, _) if shows_question => "let the clock run",
        (LessonState::Finished, Some(next)) => next,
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
    let others = [
        (glyphs::ENTER, on),
        ("←", "back"),
        ("P", "leave presenter"),
        ("Ctrl-↑ Ctrl-↓", "bigger, smaller"),
    ];
    let has_next_lesson =
        next.is_some() || model.learn.course.last().is_some_and(|last| *last != lesson.lesson.name);
    let shown = match lesson.state {
        LessonState::Asking if model.learn.votes.choice_being_counted(lesson).is_some() => {
            &counts[..]
        }
        LessonState::Asking if shows_question => &question_keys[..],
        LessonState::Finished if !has_next_lesson => &others[1..],
        _ => &others[..],
    };

    // A speaker needs the address of real brokers to connect a client, so it comes before the keys.
    let address = view
        .host
        .bootstrap_servers
        .split(',')
        .next()
        .filter(|_| view.host.world.is_none())
        .unwrap_or("");
    let address = [styled(address, theme.fg(ColorRole::Client))];
    let end = area.right().saturating_sub(if address[0].0.is_empty() {
        0
    } else {
        styled_width(&address) + 2
    });
    pen.draw_styled(end + 1, y, styled_width(&address), &address);
    let keys_end = pen.draw_keys(area.x + 2, y, end.saturating_sub(area.x + 2), shown);

    // Real brokers keep running while the lesson waits.
    let is_stopped = lesson.is_waiting() && view.host.world.is_some();
    let state = if is_stopped {
        format!(" {} CLOCK STOPPED ", glyphs::HALTED)
    } else {
        format!(" {} ", glyphs::ALIVE)
    };
    let step =
        format!("{}  {} / {}  ", lesson.lesson.title, lesson.scene + 1, lesson.lesson.scenes.len());
    let right = [
        styled(step, theme.fg(ColorRole::Dim)),
        styled(state, theme.badge_style(if is_stopped { ColorRole::Lag } else { ColorRole::Sync })),
    ];
    pen.draw_styled_right(keys_end, end, y, &right);
}
