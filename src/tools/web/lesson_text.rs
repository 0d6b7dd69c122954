//! The text of a lesson and the list of lessons, for the page's HTML. They come from the rows that
//! a terminal shows.

use crate::messages::{
    AnswerVotes, KeyButton, LessonListEntry, LessonText, LessonTextSize, ParagraphLayout,
    TextParagraph, TextSpan, hint_buttons,
};
use kafkarium_command::parse_line;
use kafkarium_tui::model::Model;
use kafkarium_tui::pen::StyledText;
use kafkarium_tui::screen::Screen;
use kafkarium_tui::screens::learn::list::{lesson_summary, section_heading};
use kafkarium_tui::screens::learn::text::{
    MonospaceRow, RenderedLesson, UNWRAPPED_WIDTH, choice_letter,
};
use kafkarium_tui::screens::learn::{replay_rows, space_turns_page, step_position};
use kafkarium_view::lesson_model::{Lesson, LessonTextSpan, Paragraph, ShownLessonPart};
use kafkarium_view::{LessonState, LessonView};
use ratatui::style::{Color, Modifier};

/// The keys that every page of a lesson has a button for. An incident has only the first.
const USUAL_KEYS: [(&str, &str); 6] = [
    ("↵", "continue"),
    ("←", "back"),
    ("t", "try it yourself"),
    ("r", "again"),
    ("P", "presenter"),
    ("Esc", "leave"),
];

/// The lessons that match the search.
pub(crate) fn lesson_list(model: &Model) -> Vec<LessonListEntry> {
    let selected = model.learn.selected_lesson().map(|lesson| &lesson.name);
    let entry = |lesson: &Lesson| LessonListEntry {
        name: lesson.name.clone(),
        title: lesson.title.clone(),
        summary: lesson_summary(lesson),
        section: section_heading(lesson),
        result: match model.learn.scores.get(lesson.name.as_str()) {
            None => String::new(),
            Some((_, 0)) => "✓".to_owned(),
            Some((right, answered)) => format!("✓ {right} of {answered}"),
        },
        is_selected: selected == Some(&lesson.name),
    };
    model.learn.matching_lessons().into_iter().map(entry).collect()
}

/// The title, paragraphs and buttons of the open lesson.
pub(crate) fn lesson_text(model: &Model, lesson: &LessonView) -> LessonText {
    let mut text = if model.is_presenting {
        RenderedLesson::unwrapped_for_class(model, lesson)
    } else {
        RenderedLesson::unwrapped(lesson, &model.theme)
    };
    let votes = answer_votes(model, lesson);

    let mut answers = Vec::new();
    if lesson.state == LessonState::Asking
        && !lesson.is_away
        && let Some(page) = lesson.pages.last()
        && let ShownLessonPart::Question(question) = &page.part
    {
        // Buttons replace the rows of the choices.
        if let Some(&(first_row, _)) = text.choices.first() {
            text.rows.truncate(first_row);
        }
        answers.extend(question.choices.iter().enumerate().map(|(index, choice)| KeyButton {
            is_pressed: text.chosen == Some(index),
            ..KeyButton::new(choice_letter(index), &choice.text)
        }));
    }

    let title = match lesson.lesson.scenes.get(lesson.scene) {
        Some(scene) if lesson.incident.is_none() => {
            let (step, steps) = step_position(lesson);
            format!("{step} / {steps}  {}", scene.title)
        }
        _ => lesson.lesson.title.clone(),
    };
    let size = match (model.is_presenting, model.learn.is_large == Some(false)) {
        (false, _) => LessonTextSize::Reader,
        (true, false) => LessonTextSize::Presenter,
        (true, true) => LessonTextSize::SmallPresenter,
    };

    let mut paragraphs = paragraphs(&text, &votes);
    if lesson.is_in_replay() && model.screen == Screen::Learn {
        let rows = replay_rows(&model.theme, &model.view, lesson, UNWRAPPED_WIDTH);
        let is_indented =
            |row: &[StyledText<'_>]| row.first().is_some_and(|(text, _)| text.trim().is_empty());
        paragraphs.extend(
            rows.iter().map(|row| to_paragraph(row, is_indented(row), ParagraphLayout::Prose)),
        );
    }

    LessonText {
        title,
        size,
        is_slide: space_turns_page(model),
        is_revealed: lesson.pages.last().is_some_and(|page| page.is_revealed),
        paragraphs,
        keys: lesson_buttons(model, lesson, !answers.is_empty()),
        answers,
        votes,
        commands: hinted_commands(lesson),
    }
}

/// The buttons of the open lesson. They keep their places from page to page: the usual ones are
/// disabled while they have no effect, and the others come after them.
fn lesson_buttons(model: &Model, lesson: &LessonView, has_answers: bool) -> Vec<KeyButton> {
    if !model.overlays.is_empty() {
        return Vec::new();
    }
    let mut offered = hint_buttons(model, Screen::Learn.spec().keys);
    if model.is_presenting && has_answers {
        offered.push(KeyButton::new("#", "count hands"));
    }

    let usual = if lesson.incident.is_some() { &USUAL_KEYS[..1] } else { &USUAL_KEYS[..] };
    let mut buttons = Vec::new();
    for &(key, label) in usual {
        buttons.push(match offered.iter().position(|button| button.key == key) {
            Some(index) => offered.remove(index),
            None => KeyButton::disabled(key, label),
        });
    }
    buttons.extend(offered);
    buttons
}

fn paragraphs(text: &RenderedLesson, votes: &[AnswerVotes]) -> Vec<TextParagraph> {
    let layout = |index: usize| match text.monospace.get(&index) {
        None => ParagraphLayout::Prose,
        Some(MonospaceRow::Code) => ParagraphLayout::Code,
        Some(MonospaceRow::Output) => ParagraphLayout::Output,
        Some(MonospaceRow::Table) => ParagraphLayout::TableRow,
    };
    let rows = text.rows.iter().enumerate().filter(|(_, row)| !row.is_empty());
    rows.map(|(index, row)| TextParagraph {
        votes: text
            .choices
            .iter()
            .zip(votes)
            .find(|((first_row, _), _)| *first_row == index)
            .map(|(_, votes)| *votes),
        ..to_paragraph(row, text.indented.contains(&index), layout(index))
    })
    .collect()
}

/// A row as a paragraph. `is_indented`: its first piece is its margin.
pub(crate) fn to_paragraph(
    row: &[StyledText<'_>],
    is_indented: bool,
    layout: ParagraphLayout,
) -> TextParagraph {
    let (margin, rest) = row.split_at(usize::from(is_indented));
    TextParagraph { margin: join_spans(margin).pop(), spans: join_spans(rest), layout, votes: None }
}

/// The hands for each answer of the last question; empty if they were not counted.
fn answer_votes(model: &Model, lesson: &LessonView) -> Vec<AnswerVotes> {
    let counts = model.learn.votes.counts(lesson).unwrap_or_default();
    let typed = model.learn.votes.choice_being_counted(lesson);
    let total = counts.iter().sum();
    counts
        .iter()
        .enumerate()
        .map(|(index, &count)| AnswerVotes { count, total, is_typed: typed == Some(index) })
        .collect()
}

/// The commands in the hints that are shown. With them a mouse is enough for a repair.
fn hinted_commands(lesson: &LessonView) -> Vec<KeyButton> {
    let Some(incident) = &lesson.lesson.incident else { return Vec::new() };
    if !lesson.conceals_cause() {
        return Vec::new();
    }

    // An early hint names only the start of a command, such as `:produce stop`.
    let is_start = |line: &str| {
        incident
            .repair_hints
            .iter()
            .flat_map(commands_of)
            .any(|whole| whole != line && whole.starts_with(line))
    };

    let shown = lesson.pages.iter().filter_map(|page| {
        if let ShownLessonPart::Text(text) = &page.part { Some(text) } else { None }
    });
    let mut commands = Vec::new();
    for line in
        shown.flat_map(commands_of).filter(|line| !is_start(line) && parse_line(line).is_ok())
    {
        let button = KeyButton::new(line, line);
        if !commands.contains(&button) {
            commands.push(button);
        }
    }
    commands
}

/// A hint writes a command as `:start 2`.
fn commands_of(hint: &Paragraph) -> impl Iterator<Item = &str> {
    hint.spans.iter().filter_map(|span| {
        if let LessonTextSpan::Code(code) = span { code.strip_prefix(':') } else { None }
    })
}

/// The pieces of a row, with neighbours of one style joined.
fn join_spans(row: &[StyledText<'_>]) -> Vec<TextSpan> {
    let css = |color| {
        if let Some(Color::Rgb(red, green, blue)) = color {
            Some(format!("rgb({red} {green} {blue})"))
        } else {
            None
        }
    };
    let spans = row.chunk_by(|(_, one), (_, next)| one == next).map(|pieces| {
        let style = pieces[0].1;
        TextSpan {
            text: pieces.iter().map(|(text, _)| &**text).collect(),
            is_bold: style.add_modifier.contains(Modifier::BOLD),
            color: css(style.fg),
            background: css(style.bg),
        }
    });
    spans.collect()
}
