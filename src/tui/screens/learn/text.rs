//! The text of a lesson as rows: paragraphs, commands with their output, questions and answers.
//!
//! Invariants: a pure function of the lesson, the theme and the width, so that drawing and
//! scrolling agree on page breaks.

use super::page::remove_echoed_replies;
use super::sequel::LessonSequel;
use super::steps::visible_pages;
use crate::glyphs;
use crate::model::Model;
use crate::pen::{StyledText, split_to_width, styled, width};
use crate::theme::{ColorRole, Theme};
use crate::widgets::styled_text::{self, StyledLine};
use crate::widgets::text_table::table_rows;
use kafkarium_command::{Command, ConsumeCommand, GroupCommand, ProduceOrStopCommand};
use kafkarium_view::lesson_model::{
    LessonFocus, LessonScriptAction, LessonScriptLine, LessonTextSpan, Paragraph,
    ParagraphContainer, ParagraphKind, QuizQuestion, ShownLessonPart,
};
use kafkarium_view::{LessonPage, LessonState, LessonView};
use ratatui::style::Modifier;
use std::collections::{BTreeMap, BTreeSet};

/// The most rows of a command's output; the text has the important parts.
const OUTPUT_ROWS: usize = 12;
/// Longer lines are hard to read.
const MAX_WIDTH: u16 = 78;
/// The width for a front end that wraps text itself.
pub const UNWRAPPED_WIDTH: u16 = u16::MAX / 2;
/// The width of its tables and rules, which it cannot wrap: that of a phone.
const UNWRAPPED_TABLE_WIDTH: u16 = 42;

/// A row that needs letters of one width.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MonospaceRow {
    /// A command, or a line of code.
    Code,
    /// A sentence in the output of a command.
    Output,
    /// A row with columns, or a rule. It must not wrap.
    Table,
}

impl MonospaceRow {
    fn of_output(line: &str) -> MonospaceRow {
        if has_columns(line) { MonospaceRow::Table } else { MonospaceRow::Output }
    }
}

/// Whether a line of output is a row of a table: commands put two spaces between its columns.
pub fn has_columns(line: &str) -> bool {
    line.trim().contains("  ")
}

/// The text of a lesson, in rows.
#[derive(Debug, Clone, Default)]
pub struct RenderedLesson {
    pub rows: Vec<StyledLine>,
    /// The first row of each page.
    pub pages: Vec<usize>,
    /// The first row after the pages, where the lesson's state begins.
    pub status: usize,
    /// The rows of each answer of the last question, from and to.
    pub choices: Vec<(usize, usize)>,
    /// The selected answer, if one can be selected.
    pub chosen: Option<usize>,
    /// The rows that are not prose, by their index.
    pub monospace: BTreeMap<usize, MonospaceRow>,
    /// The rows whose first piece is an indent, a prompt or the mark of an item. A front end that
    /// wraps such a row continues it to the right of that piece.
    pub indented: BTreeSet<usize>,
}

/// The letter of a choice: `a`.
pub fn choice_letter(index: usize) -> char {
    char::from(b'a' + u8::try_from(index.min(25)).unwrap_or(25))
}

/// The keys of so many choices: `a–c`.
pub(super) fn choice_keys(count: usize) -> String {
    if count > 1 { format!("a–{}", choice_letter(count - 1)) } else { "a".to_owned() }
}

impl RenderedLesson {
    /// The rows of the present scene, so far.
    pub fn new(lesson: &LessonView, theme: &Theme, cells: u16) -> RenderedLesson {
        let sequel = LessonSequel::in_list(lesson);
        RenderedLesson::of_pages(lesson, &lesson.pages, sequel, theme, cells.clamp(8, MAX_WIDTH))
    }

    /// The same with a row for each paragraph, for a front end that wraps text itself.
    pub fn unwrapped(lesson: &LessonView, theme: &Theme) -> RenderedLesson {
        let sequel = LessonSequel::in_list(lesson);
        RenderedLesson::of_pages(lesson, visible_pages(lesson), sequel, theme, UNWRAPPED_WIDTH)
    }

    /// The same for a class: without the replies that only confirm their commands, unless the
    /// lesson consists of nothing else. The commands stay, because sentences introduce them.
    pub fn unwrapped_for_class(model: &Model, lesson: &LessonView) -> RenderedLesson {
        let mut pages = visible_pages(lesson).to_vec();
        if lesson.lesson.prose().next().is_some() {
            remove_echoed_replies(lesson, &mut pages);
        }
        let sequel = LessonSequel::of(model, lesson);
        RenderedLesson::of_pages(lesson, &pages, sequel, &model.theme, UNWRAPPED_WIDTH)
    }

    /// The rows of some pages, and of the lesson's state.
    pub fn of_pages(
        lesson: &LessonView,
        pages: &[LessonPage],
        sequel: LessonSequel,
        theme: &Theme,
        cells: u16,
    ) -> RenderedLesson {
        let mut text = RenderedLesson::default();
        let mut previous_paragraph = None;
        let mut follows_command = false;

        for page in pages {
            text.pages.push(text.rows.len());
            let previous = previous_paragraph.take();
            match &page.part {
                ShownLessonPart::LessonScene(_) => {}
                ShownLessonPart::Text(paragraph) => {
                    text.push_paragraph_gap(previous, paragraph, theme);
                    text.push_paragraph(paragraph, theme, cells);
                    previous_paragraph = Some(paragraph);
                }
                ShownLessonPart::Command { line, output } => {
                    let Some(typed) = line.typed_command() else { continue };
                    if !follows_command {
                        text.push_blank_row();
                    }
                    text.push_command(typed, shown_reply(lesson, line, output), theme, cells);
                }
                ShownLessonPart::Question(question) => {
                    text.push_blank_row();
                    let label = if lesson.incident.is_none() { "Predict: " } else { "" };
                    text.push_question(label, question, page, theme, cells);
                }
            }
            follows_command = matches!(page.part, ShownLessonPart::Command { .. });
        }

        text.status = text.rows.len();
        text.push_lesson_status(lesson, sequel, theme, cells);
        text
    }

    /// An empty row, unless there is one or nothing before it.
    fn push_blank_row(&mut self) {
        if self.rows.last().is_some_and(|row| !row.is_empty()) {
            self.rows.push(StyledLine::new());
        }
    }

    fn push_wrapped(&mut self, first: StyledText<'static>, pieces: &[StyledText<'_>], cells: u16) {
        let indent = width(&first.0);
        let blank = styled(" ".repeat(usize::from(indent)), first.1);
        for (at, mut row) in
            styled_text::wrap_lines(pieces, cells.saturating_sub(indent)).into_iter().enumerate()
        {
            if indent > 0 {
                row.insert(0, if at == 0 { first.clone() } else { blank.clone() });
                self.indented.insert(self.rows.len());
            }
            self.rows.push(row);
        }
    }

    /// Records the kind of the rows from `first` on.
    fn set_monospace(&mut self, first: usize, kind: MonospaceRow) {
        self.monospace.extend((first..self.rows.len()).map(|row| (row, kind)));
    }

    /// Adds a command after its prompt.
    fn push_prompt(&mut self, command: StyledText<'_>, theme: &Theme, cells: u16) {
        let first = self.rows.len();
        self.push_wrapped(styled("$ ", theme.fg(ColorRole::Faint)), &[command], cells);
        self.set_monospace(first, MonospaceRow::Code);
    }

    /// The row before a paragraph: empty, but inside a quote with its bar. An item directly follows
    /// prose.
    fn push_paragraph_gap(
        &mut self,
        previous: Option<&Paragraph>,
        paragraph: &Paragraph,
        theme: &Theme,
    ) {
        let is_quoted = |paragraph: &Paragraph| {
            paragraph.containers.first() == Some(&ParagraphContainer::Quote)
        };
        let is_alike = |previous: &Paragraph| {
            previous.kind == ParagraphKind::Prose && is_quoted(previous) == is_quoted(paragraph)
        };
        if paragraph.is_item && previous.is_none_or(is_alike) {
            return;
        }

        match previous.is_some_and(is_quoted) && is_quoted(paragraph) {
            true => self.rows.push(vec![styled("│", theme.fg(ColorRole::Faint))]),
            false => self.push_blank_row(),
        }
    }

    /// Adds the rows of prose, code, a table or a rule, after the margin of its list or quotation.
    fn push_paragraph(&mut self, paragraph: &Paragraph, theme: &Theme, cells: u16) {
        let (first, rest) = paragraph.margins("· ", "│ ");
        // Deeply nested text keeps half of the width.
        let excess = usize::from(width(&rest).saturating_sub(cells / 2));
        let [first, rest] =
            [first, rest].map(|margin| margin.chars().skip(excess).collect::<String>());
        let table_cells = if cells == UNWRAPPED_WIDTH { UNWRAPPED_TABLE_WIDTH } else { cells };
        let cells = cells - width(&rest);
        let table_cells = table_cells.saturating_sub(width(&rest));

        let rule = ("─", theme.fg(ColorRole::Line));
        let rows = match &paragraph.kind {
            ParagraphKind::Prose => {
                styled_text::wrap_lines(&styled_spans(&paragraph.spans, theme), cells)
            }
            ParagraphKind::Code => paragraph
                .text()
                .split('\n')
                .flat_map(|line| code_rows(line, theme, cells))
                .collect(),
            ParagraphKind::Table(alignments) => {
                let mut table: Vec<Vec<StyledLine>> = paragraph
                    .table_cells()
                    .map(|row| row.map(|cell| styled_spans(cell, theme)).collect())
                    .collect();
                for (_, style) in table.iter_mut().take(1).flatten().flatten() {
                    *style = style.add_modifier(Modifier::BOLD);
                }
                table_rows(&table, alignments, table_cells, rule)
            }
            ParagraphKind::Rule => {
                vec![vec![styled(rule.0.repeat(usize::from(table_cells)), rule.1)]]
            }
        };

        let first_row = self.rows.len();
        for (index, mut row) in rows.into_iter().enumerate() {
            if !rest.is_empty() {
                let margin = if index == 0 { &first } else { &rest };
                row.insert(0, styled(margin.clone(), theme.fg(ColorRole::Faint)));
            }
            if !rest.is_empty() || paragraph.kind == ParagraphKind::Code {
                self.indented.insert(self.rows.len());
            }
            self.rows.push(row);
        }

        match paragraph.kind {
            ParagraphKind::Prose => {}
            ParagraphKind::Code if !paragraph.text().lines().any(has_columns) => {
                self.set_monospace(first_row, MonospaceRow::Code)
            }
            _ => self.set_monospace(first_row, MonospaceRow::Table),
        }
    }

    /// `$ kill leader of orders-0`, and the output of the cluster.
    fn push_command(&mut self, typed: &str, output: &str, theme: &Theme, cells: u16) {
        self.push_prompt(styled(typed, theme.fg(ColorRole::Client)), theme, cells);
        if output == format!("`{typed}` is done.") {
            return;
        }

        let lines: Vec<&str> = output.lines().collect();
        for output in lines.iter().take(OUTPUT_ROWS) {
            let first = self.rows.len();
            if has_columns(output) || width(output) + 2 <= cells {
                // A table keeps its columns, and is cut if it does not fit.
                let dim = theme.fg(ColorRole::Dim);
                self.indented.insert(self.rows.len());
                self.rows.push(vec![styled("  ", dim), styled((*output).to_owned(), dim)]);
            } else {
                self.push_wrapped(
                    styled("  ", theme.fg(ColorRole::Dim)),
                    &[styled(*output, theme.fg(ColorRole::Dim))],
                    cells,
                );
            }
            self.set_monospace(first, MonospaceRow::of_output(output));
        }
        if lines.len() > OUTPUT_ROWS {
            let more = format!("  … {} more lines", lines.len() - OUTPUT_ROWS);
            self.monospace.insert(self.rows.len(), MonospaceRow::Output);
            self.rows.push(vec![styled(more, theme.fg(ColorRole::Faint))]);
        }
    }

    /// Adds a question with its choices, and records their rows. Once the answer is revealed, the
    /// choices get their marks and explanations.
    fn push_question(
        &mut self,
        label: &str,
        question: &QuizQuestion,
        page: &LessonPage,
        theme: &Theme,
        cells: u16,
    ) {
        self.push_wrapped(
            styled("", theme.bold(ColorRole::Text)),
            &[
                styled(label, theme.bold(ColorRole::Focus)),
                styled(question.text.as_str(), theme.bold(ColorRole::Text)),
            ],
            cells,
        );
        if !page.is_revealed {
            self.push_blank_row();
        }

        self.choices.clear();
        for (index, choice) in question.choices.iter().enumerate() {
            let is_chosen = page.chosen == Some(index);
            let from = self.rows.len();
            let (glyph, role) = match (page.is_revealed, choice.is_right, is_chosen) {
                (true, true, _) => (glyphs::DONE, ColorRole::Sync),
                (true, false, true) => (glyphs::DEAD, ColorRole::Dead),
                (true, false, false) => (" ", ColorRole::Dim),
                (false, ..) => (" ", ColorRole::Text),
            };
            let style = if is_chosen || role == ColorRole::Sync {
                theme.bold(role)
            } else {
                theme.fg(role)
            };

            let key = styled(
                format!("{glyph} {}  ", choice_letter(index)),
                theme.bold(if page.is_revealed { role } else { ColorRole::Focus }),
            );
            self.push_wrapped(key, &[styled(choice.text.as_str(), style)], cells);
            self.choices.push((from, self.rows.len()));
            if is_chosen && !page.is_revealed {
                self.chosen = Some(index);
            }

            if page.is_revealed && !choice.explanation.is_empty() {
                let sentence = [styled(choice.explanation.as_str(), theme.fg(ColorRole::Dim))];
                self.push_wrapped(styled("     ", theme.fg(ColorRole::Dim)), &sentence, cells);
            }
        }
    }

    /// Adds what follows the pages: the running command, the reason of a failure, or the end with
    /// the score.
    fn push_lesson_status(
        &mut self,
        lesson: &LessonView,
        sequel: LessonSequel,
        theme: &Theme,
        cells: u16,
    ) {
        match &lesson.state {
            LessonState::Running(_) | LessonState::Finished if lesson.incident.is_some() => {}
            LessonState::Running(_) => {
                if let Some(typed) = lesson.running_line().and_then(LessonScriptLine::typed_command)
                {
                    let command = styled(format!("{typed} …"), theme.fg(ColorRole::Lag));
                    self.push_prompt(command, theme, cells);
                }

                if let Some(screenshot) =
                    lesson.running_screenshot().filter(|one| !one.caption.is_empty())
                {
                    let style = theme.bold(ColorRole::Text);
                    self.push_blank_row();
                    self.push_wrapped(
                        styled("", style),
                        &[styled(screenshot.caption.as_str(), style)],
                        cells,
                    );
                }
            }
            LessonState::Broken(reason) => {
                self.push_blank_row();
                self.rows.push(vec![
                    styled(" The cluster differs ", theme.badge_style(ColorRole::Dead)),
                    styled(" The script has failed.", theme.bold(ColorRole::Dead)),
                ]);
                for line in reason.lines() {
                    self.push_wrapped(
                        styled("", theme.fg(ColorRole::Dead)),
                        &[styled(line, theme.fg(ColorRole::Dead))],
                        cells,
                    );
                }
            }
            LessonState::Finished if matches!(sequel, LessonSequel::EndOfCourse) => {
                self.push_blank_row();
                let badge = styled(" The end ", theme.badge_style(ColorRole::Sync));
                let text = " That was the last lesson of the course. Press q to quit.";
                let pieces = [badge, styled(text, theme.fg(ColorRole::Text))];
                self.push_wrapped(styled("", theme.fg(ColorRole::Text)), &pieces, cells);
            }
            LessonState::Finished => {
                self.push_blank_row();
                let mut end = vec![styled(" The end ", theme.badge_style(ColorRole::Sync))];
                if let (right, answered @ 1..) = lesson.score {
                    let score = format!(" You got {right} of {answered} predictions right.");
                    end.push(styled(score, theme.fg(ColorRole::Text)));
                }
                self.rows.push(end);

                if let LessonSequel::Lesson(next) = sequel {
                    let pieces = [
                        styled("Next: ", theme.fg(ColorRole::Dim)),
                        styled(next.title.as_str(), theme.bold(ColorRole::Text)),
                        styled(format!(". You learn {}.", next.teaches), theme.fg(ColorRole::Dim)),
                    ];
                    self.push_wrapped(styled("", theme.fg(ColorRole::Dim)), &pieces, cells);
                }
            }
            LessonState::Waiting | LessonState::Asking => {}
        }
    }
}

/// Whether a command describes the group that the picture shows.
pub(super) fn repeats_picture(lesson: &LessonView, command: &Command) -> bool {
    match (command, &lesson.focus) {
        (Command::Group(GroupCommand::Describe { name, .. }), LessonFocus::Group(shown)) => {
            **name == **shown
        }
        _ => false,
    }
}

/// The reply to a command. One that starts or stops a client ends in advice for a prompt, which the
/// reader of a lesson cannot follow.
fn shown_reply<'a>(lesson: &LessonView, line: &LessonScriptLine, output: &'a str) -> &'a str {
    let LessonScriptAction::Command(command) = &line.action else { return output };
    if repeats_picture(lesson, command) && !line.must_fail && !output.is_empty() {
        return "(see the picture)";
    }

    let controls_client = match &**command {
        Command::Produce(ProduceOrStopCommand::Records(load)) => load.records.rate.is_some(),
        Command::Produce(ProduceOrStopCommand::Stop { .. })
        | Command::Consume(ConsumeCommand::Join(_)) => true,
        _ => false,
    };
    match output.rsplit_once("; ") {
        Some((result, advice)) if controls_client && !line.must_fail && !advice.contains('\n') => {
            result
        }
        _ => output,
    }
}

fn styled_spans(spans: &[LessonTextSpan], theme: &Theme) -> StyledLine {
    let is_claim = |span: &LessonTextSpan| matches!(span, LessonTextSpan::Claim(..));

    let mut pieces = Vec::new();
    for (index, span) in spans.iter().enumerate() {
        let style = match span {
            LessonTextSpan::Strong(_) => theme.bold(ColorRole::Text),
            LessonTextSpan::Code(_) => theme.fg(ColorRole::Client),
            LessonTextSpan::Plain(_)
            | LessonTextSpan::Claim(..)
            | LessonTextSpan::LineBreak
            | LessonTextSpan::CellBreak => theme.fg(ColorRole::Text),
        };
        pieces.push(styled(span.text().to_owned(), style));

        // The mark says that the cluster has confirmed the statement.
        if is_claim(span) && !spans.get(index + 1).is_some_and(is_claim) {
            pieces.push(styled(glyphs::DONE, theme.fg(ColorRole::Sync)));
        }
    }
    pieces
}

/// A line of code with all its spaces. A mark begins each further row of a line that is too long.
fn code_rows(line: &str, theme: &Theme, cells: u16) -> Vec<StyledLine> {
    let row = |mark: &'static str, code: &str| {
        vec![
            styled(mark, theme.fg(ColorRole::Faint)),
            styled(code.to_owned(), theme.fg(ColorRole::Client)),
        ]
    };
    let mut parts = split_to_width(line, cells.saturating_sub(2)).into_iter();
    std::iter::once(row("  ", parts.next().unwrap_or_default()))
        .chain(parts.map(|part| row("… ", part)))
        .collect()
}
