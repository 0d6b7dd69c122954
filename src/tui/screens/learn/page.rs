//! The text of a page: what the lesson has shown since its last pause, in parts that fit below the
//! picture.
//!
//! The introduction of a block (`steps`) stays while the commands run, and above their result if it
//! fits. An animation shows every introduction only then, also the first one after a heading.
//!
//! Invariants: every paragraph and command is in some part. A part ends between paragraphs, unless
//! one alone is too long. A question stays with its answers. A failure is in the first part.
//!
//! Not here: the rows of a paragraph or a command (`text`).

use super::layout::{LessonLayout, is_presented};
use super::sequel::LessonSequel;
use super::steps::{
    ends_in_deferred_introduction, has_unfinished_line, is_command, is_introduction,
    is_plain_prose, visible_pages,
};
use super::text::{RenderedLesson, repeats_picture};
use crate::layout::ScreenLayout;
use crate::model::Model;
use crate::pen::{Pen, width, wrap};
use crate::screenshot::SVG_TEXT_SCALE;
use crate::theme::{ColorRole, Theme, ThemeBackgroundRole};
use crate::widgets::large_text::{LARGE_LETTER_CELLS, draw_enlarged_line, has_large_letters};
use crate::widgets::styled_text::StyledLine;
use kafkarium_command::{Command, ConsumeCommand};
use kafkarium_view::lesson_model::{LessonScriptAction, ShownLessonPart};
use kafkarium_view::{LessonPage, LessonState, LessonView};
use ratatui::layout::{Position, Rect};
use std::cell::RefCell;
use std::sync::Arc;

/// The columns before the text of an answer, for its mark and its letter.
const CHOICE_INDENT: u16 = 5;

#[derive(Debug, Clone)]
enum PageRow {
    Blank,
    Prose(StyledLine),
    /// A command or its reply.
    Command(StyledLine),
    /// A line whose letters take so many cells in each direction.
    Large(String, u16),
    /// A row of the answer with this index.
    Choice(usize, StyledLine),
    /// The counted hands for the answer with this index.
    Votes(usize),
}

impl PageRow {
    fn height(&self) -> usize {
        if let PageRow::Large(_, scale) = self { usize::from(*scale) } else { 1 }
    }
}

fn height_of(rows: &[PageRow]) -> usize {
    rows.iter().map(PageRow::height).sum()
}

/// The rows of each part of a page. There is at least one part.
type PageParts = Arc<[Vec<PageRow>]>;

/// The page that was divided last, with all that its parts depend on. Every frame and every key
/// needs the parts, and dividing wraps the whole text several times.
#[derive(Debug, Clone, Default)]
pub struct DividedPageCache(RefCell<Option<(Paginator, PageParts)>>);

impl DividedPageCache {
    fn parts(&self, paginator: Paginator) -> PageParts {
        let mut last = self.0.borrow_mut();
        last.take_if(|(divided, _)| *divided != paginator);
        let (_, parts) = last.get_or_insert_with(|| {
            let parts = paginator.parts().into();
            (paginator, parts)
        });
        Arc::clone(parts)
    }
}

/// The page that is open, and its areas.
pub struct PageText {
    pub layout: LessonLayout,
    parts: PageParts,
    /// The index of the part on the screen.
    pub part: usize,
}

impl PageText {
    /// `None` without a lesson, in a web page, and in an incident whose text scrolls.
    pub fn of(model: &Model) -> Option<PageText> {
        PageText::in_frame(model, model.layout()?, model.view.lesson.as_ref()?)
    }

    pub(super) fn in_frame(
        model: &Model,
        frame: ScreenLayout,
        lesson: &LessonView,
    ) -> Option<PageText> {
        if model.is_in_page || (lesson.incident.is_some() && !is_presented(model)) {
            return None;
        }

        let layout = LessonLayout::new(model, frame, lesson);
        let parts = model.learn.divided_page.parts(Paginator::new(model, lesson, layout));
        let is_counting =
            is_presented(model) && model.learn.votes.choice_being_counted(lesson).is_some();
        let part = if is_counting { usize::MAX } else { model.learn.part }.min(parts.len() - 1);
        let rows = u16::try_from(height_of(&parts[part])).unwrap_or(u16::MAX);
        Some(PageText { layout: layout.with_text_rows(rows), parts, part })
    }

    pub fn has_next_part(&self) -> bool {
        self.part + 1 < self.parts.len()
    }

    /// Whether nothing is on the screen, not even a command.
    pub fn is_empty(&self) -> bool {
        self.parts[self.part].is_empty()
    }

    /// The index of the part that has an answer of the open question.
    pub(super) fn part_of_choice(&self, choice: usize) -> Option<usize> {
        let is_choice =
            |row: &PageRow| matches!(row, PageRow::Choice(index, _) if *index == choice);
        self.parts.iter().position(|rows| rows.iter().any(is_choice))
    }

    /// The rows on the screen, each with its area.
    fn placed_rows(&self) -> impl Iterator<Item = (Rect, &PageRow)> {
        let area = self.layout.text;
        let placed = self.parts[self.part].iter().scan(area.y, move |y, row| {
            let place = Rect { y: *y, height: row.height() as u16, ..area };
            *y = place.bottom();
            Some((place, row))
        });
        placed.take_while(move |(place, _)| place.bottom() <= area.bottom())
    }

    pub(super) fn choice_at(&self, at: Position) -> Option<usize> {
        match self.placed_rows().find(|(place, _)| place.contains(at))? {
            (_, PageRow::Choice(index, _)) => Some(*index),
            _ => None,
        }
    }

    /// The lines on the screen, without commands and their replies.
    pub fn prose(&self) -> Vec<String> {
        let lines = self.placed_rows().filter_map(|(_, row)| match row {
            PageRow::Prose(line) | PageRow::Choice(_, line) => {
                Some(line.iter().map(|(text, _)| &**text).collect())
            }
            PageRow::Large(line, _) => Some(line.clone()),
            PageRow::Blank | PageRow::Command(_) | PageRow::Votes(_) => None,
        });
        lines.collect()
    }

    /// How many rows on the screen are commands or their replies.
    pub fn command_row_count(&self) -> usize {
        self.placed_rows().filter(|(_, row)| matches!(row, PageRow::Command(_))).count()
    }

    pub(super) fn draw(&self, pen: &mut Pen<'_>, model: &Model, lesson: &LessonView) {
        let open_question = lesson.pages.last().filter(|page| !page.is_revealed);
        let chosen = open_question.and_then(|page| page.chosen);

        for (place, row) in self.placed_rows() {
            if matches!(row, PageRow::Choice(index, _) if chosen == Some(*index)) {
                pen.draw_selection(place, place.x - 1, place.y, ThemeBackgroundRole::Selection);
            }
            match row {
                PageRow::Blank => {}
                PageRow::Prose(line) | PageRow::Command(line) | PageRow::Choice(_, line) => {
                    pen.draw_styled(place.x, place.y, place.width, line);
                }
                PageRow::Large(line, _) => {
                    draw_enlarged_line(pen, place, line, pen.theme.fg(ColorRole::Text))
                }
                PageRow::Votes(index) => {
                    let bar = Rect {
                        x: place.x + CHOICE_INDENT,
                        width: place.width - CHOICE_INDENT,
                        ..place
                    };
                    model.learn.votes.draw_bar(pen, lesson, *index, bar, ColorRole::Dim);
                }
            }
        }
    }
}

/// Whether it is a command whose reply only confirms it, or repeats the picture. Records, refusals,
/// the results of queries and an output that the lesson spells out belong to the text.
pub fn is_echo(lesson: &LessonView, page: &LessonPage) -> bool {
    let ShownLessonPart::Command { line, .. } = &page.part else { return false };
    let (Some(_), LessonScriptAction::Command(command)) = (line.typed_command(), &line.action)
    else {
        return true;
    };

    if repeats_picture(lesson, command) {
        return true;
    }

    let mut with_output = lesson.lesson.command_blocks().filter(|block| block.expected.is_some());
    let is_spelled_out =
        with_output.any(|block| block.lines.last().is_some_and(|last| last.number == line.number));
    let reads =
        command.is_query() || matches!(**command, Command::Consume(ConsumeCommand::Records(_)));
    !(is_spelled_out || reads || line.must_fail)
}

/// Leaves of each echo only its command.
pub(super) fn remove_echoed_replies(lesson: &LessonView, pages: &mut [LessonPage]) {
    for page in pages.iter_mut().filter(|page| is_echo(lesson, page)) {
        if let ShownLessonPart::Command { output, .. } = &mut page.part {
            output.clear();
        }
    }
}

/// The index of the first thing that the lesson has shown since its last pause.
fn page_start(lesson: &LessonView) -> usize {
    let pages = &lesson.pages;
    let start_of_run = |end: usize, is_in_run: fn(&LessonPage) -> bool| {
        end - pages[..end].iter().rev().take_while(|page| is_in_run(page)).count()
    };

    let end = pages.len();
    let text_end = match pages.last() {
        _ if lesson.incident.is_some() => return 0,
        _ if has_unfinished_line(lesson) => return start_of_run(end, is_command),
        Some(last) if last.is_revealed => return end - 1,
        Some(LessonPage { part: ShownLessonPart::Question(_), .. }) => end - 1,
        _ => end,
    };
    let text_start = start_of_run(text_end, |page| matches!(page.part, ShownLessonPart::Text(_)));
    start_of_run(text_start, is_command)
}

/// Divides a page into parts. Equal paginators give equal parts.
#[derive(Debug, Clone, PartialEq)]
struct Paginator {
    lesson: LessonView,
    layout: LessonLayout,
    theme: Theme,
    sequel: LessonSequel,
    is_unattended: bool,
    is_presented: bool,
    /// Whether the answers of the question have bars of votes.
    has_votes: bool,
    is_for_svg: bool,
    wants_large_letters: bool,
}

impl Paginator {
    fn new(model: &Model, lesson: &LessonView, layout: LessonLayout) -> Paginator {
        Paginator {
            lesson: lesson.clone(),
            layout,
            theme: model.theme,
            sequel: LessonSequel::of(model, lesson),
            is_unattended: model.is_unattended,
            is_presented: is_presented(model),
            has_votes: is_presented(model) && model.learn.votes.counts(lesson).is_some(),
            is_for_svg: model.learn.is_for_svg,
            wants_large_letters: model.learn.is_large == Some(true),
        }
    }

    /// Divides the present page into as few parts as possible, which are shown one at a time.
    fn parts(&self) -> Vec<Vec<PageRow>> {
        let lesson = &self.lesson;
        let (earlier, mut new) = visible_pages(lesson).split_at(page_start(lesson));
        let introduction = earlier.last().filter(|page| is_introduction(lesson, page));
        if let [rest @ .., last] = new
            && self.is_unattended
            && is_introduction(lesson, last)
        {
            new = rest;
        }

        if matches!(lesson.state, LessonState::Running(_) | LessonState::Broken(_)) {
            return self.parts_with_newest_commands(self.blocks(introduction, new, true));
        }

        // To save a part, the page gives up what its reader has seen or does not need.
        let needs_introduction = self.is_introduction_new() || new.iter().all(is_command);
        let needs_replies = self.is_unattended || self.is_presented;
        let least = if needs_introduction { introduction } else { None };
        let forms = [
            (introduction, true),
            (introduction, needs_replies),
            (least, true),
            (least, needs_replies),
        ];
        let divided = forms.map(|(introduction, has_replies)| {
            self.divide(self.blocks(introduction, new, has_replies))
        });
        divided.into_iter().min_by_key(Vec::len).expect("there are four forms")
    }

    /// Whether the previous page has not shown the introduction of this one.
    fn is_introduction_new(&self) -> bool {
        let earlier = &self.lesson.pages[..page_start(&self.lesson)];
        self.is_unattended || ends_in_deferred_introduction(&self.lesson, earlier)
    }

    /// While commands run, and after one has failed, they scroll as in a terminal. A failure, which
    /// is the last block, displaces the text too.
    fn parts_with_newest_commands(&self, mut blocks: Vec<Vec<PageRow>>) -> Vec<Vec<PageRow>> {
        let is_of_command =
            |block: &Vec<PageRow>| matches!(block.last(), Some(PageRow::Command(_)));
        let has_failed = matches!(self.lesson.state, LessonState::Broken(_));

        let mut height: usize = blocks.iter().map(|block| height_of(block)).sum();
        while height > self.layout.text.height.into() && blocks.len() > 1 {
            let oldest = match blocks.iter().position(is_of_command) {
                Some(command) => command,
                None if has_failed => 0,
                None => break,
            };
            height -= height_of(&blocks.remove(oldest));
        }
        self.divide(blocks)
    }

    /// The rows of each paragraph, command and question, and those of the lesson's state. A block
    /// begins with the blank row that separates it from the one before.
    fn blocks(
        &self,
        introduction: Option<&LessonPage>,
        new: &[LessonPage],
        has_replies: bool,
    ) -> Vec<Vec<PageRow>> {
        let Paginator { lesson, layout, theme, sequel, .. } = self;
        let mut pages: Vec<LessonPage> = introduction.into_iter().chain(new).cloned().collect();
        if !has_replies {
            remove_echoed_replies(lesson, &mut pages);
        }

        let mut text = RenderedLesson::of_pages(lesson, &pages, *sequel, theme, layout.text.width);

        // The reader knows the introduction, so it steps back behind new text.
        if introduction.is_some() && !self.is_introduction_new() && !new.iter().all(is_command) {
            for (_, style) in text.rows[..text.pages[1]].iter_mut().flatten() {
                *style = theme.fg(ColorRole::Dim);
            }
        }

        let ends = text.pages.iter().skip(1).chain([&text.status]);
        let mut blocks = Vec::new();
        for (page, (&start, &end)) in pages.iter().zip(text.pages.iter().zip(ends)) {
            let mut block = Vec::new();
            for index in start..end {
                self.push_row(&mut block, &text, index, is_command(page));
            }
            blocks.push(self.enlarge(block, page));
        }

        // An audience has no score, and the presenter chooses the next lesson.
        let ends_course = matches!(sequel, LessonSequel::EndOfCourse);
        if lesson.state != LessonState::Finished || !self.is_presented || ends_course {
            let mut status = Vec::new();
            for index in text.status..text.rows.len() {
                self.push_row(&mut status, &text, index, false);
            }
            blocks.push(status);
        }
        blocks.retain(|block| !block.is_empty());
        blocks
    }

    fn push_row(
        &self,
        block: &mut Vec<PageRow>,
        text: &RenderedLesson,
        index: usize,
        is_command: bool,
    ) {
        let line = text.rows[index].clone();
        let choice = text.choices.iter().position(|(from, to)| (*from..*to).contains(&index));
        block.push(match choice {
            _ if line.is_empty() => PageRow::Blank,
            Some(choice) => PageRow::Choice(choice, line),
            None if is_command => PageRow::Command(line),
            None => PageRow::Prose(line),
        });

        if let Some(choice) = choice
            && self.has_votes
            && index + 1 == text.choices[choice].1
        {
            block.push(PageRow::Votes(choice));
        }
    }

    /// Writes a paragraph or a question in large letters, if they are wanted and can show it.
    fn enlarge(&self, block: Vec<PageRow>, page: &LessonPage) -> Vec<PageRow> {
        let text = match &page.part {
            ShownLessonPart::Text(paragraph) if is_plain_prose(paragraph) => paragraph.text(),
            ShownLessonPart::Question(question) => question.text.clone(),
            _ => return block,
        };
        let area = self.layout.text;
        let scale = self.letter_scale(&text, area.width);
        if scale == 1 || text.contains('\n') {
            return block;
        }

        let first = usize::from(matches!(block.first(), Some(PageRow::Blank)));
        let count =
            block[first..].iter().take_while(|row| matches!(row, PageRow::Prose(_))).count();
        let lines =
            wrap(&text, area.width / scale).into_iter().map(|line| PageRow::Large(line, scale));
        let mut large = block.clone();
        large.splice(first..first + count, lines);

        let is_question = matches!(page.part, ShownLessonPart::Question(_));
        if is_question && height_of(&large[first..]) > area.height.into() { block } else { large }
    }

    /// Fills one part after the other with whole blocks.
    fn divide(&self, blocks: Vec<Vec<PageRow>>) -> Vec<Vec<PageRow>> {
        let usual_rows = usize::from(self.layout.text.height);
        let most_rows = usize::from(self.layout.with_text_rows(u16::MAX).text.height);
        let mut parts = Vec::new();
        let mut part = Vec::new();

        for block in blocks {
            if !part.is_empty() && height_of(&part) + height_of(&block) > usual_rows {
                parts.push(std::mem::take(&mut part));
            }

            let is_question = block.iter().any(|row| matches!(row, PageRow::Choice(..)));
            let limit = if is_question { most_rows } else { usual_rows };
            for row in block {
                if !part.is_empty() && height_of(&part) + row.height() > limit {
                    parts.push(std::mem::take(&mut part));
                }
                if !(part.is_empty() && matches!(row, PageRow::Blank)) {
                    part.push(row);
                }
            }
        }
        parts.push(part);
        parts
    }

    /// The cells that a letter of a text takes in each direction. An SVG has large letters as text.
    /// Letters of blocks appear on request, unless they would split a word or omit a symbol.
    fn letter_scale(&self, text: &str, columns: u16) -> u16 {
        let can_be_blocks =
            |word| has_large_letters(word) && width(word) <= columns / LARGE_LETTER_CELLS;
        if !self.is_presented {
            1
        } else if self.is_for_svg {
            SVG_TEXT_SCALE
        } else if self.wants_large_letters && text.split_whitespace().all(can_be_blocks) {
            LARGE_LETTER_CELLS
        } else {
            1
        }
    }
}
