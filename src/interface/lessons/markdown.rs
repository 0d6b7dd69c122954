//! Turns the events of a Markdown text into the paragraphs that a reader sees: all of CommonMark,
//! and tables.
//!
//! Invariants: only comments, the tags of code blocks and the addresses of images with a text are
//! left out. HTML stays text. A near miss of `kafkarium` or of a marker such as `[!PREDICT]` is an
//! error, so nothing fails to run unnoticed.
//!
//! Not here: commands (`parse`), and the meaning of a quote with a marker (`quotes`).

use crate::claims::fit_claims;
use kafkarium_base::spelling::edits_within;
use kafkarium_command::ClusterPredicate;
use kafkarium_view::lesson_model::{
    ColumnAlignment, LessonTextSpan, Paragraph, ParagraphContainer, ParagraphKind,
};
use pulldown_cmark::{Alignment, CodeBlockKind, Event, LinkType, Tag, TagEnd};
use std::ops::Range;

/// The tag of a block of commands.
pub(crate) const COMMAND_BLOCK_TAG: &str = "kafkarium";
/// The names in the markers of quotes that are more than text: `[!PREDICT]`.
const MARKERS: [&str; 5] = ["PREDICT", "CAUSE", "HINT", "REPAIR", "EVIDENCE"];
/// The markers of quotes whose task list has the choices of a question.
const QUESTION_MARKERS: [&str; 2] = ["PREDICT", "CAUSE"];
/// GitHub's alerts, which are shown with their name: `[!NOTE]`.
const ALERTS: [&str; 5] = ["Note", "Tip", "Important", "Warning", "Caution"];
/// The beginning of a task that is not done.
const OPEN_TASK_PREFIX: &str = "[ ] ";
/// The beginning of a task that is done, which marks the right choice of a question.
pub(crate) const DONE_TASK_PREFIX: &str = "[x] ";
pub(crate) const TASK_PREFIXES: [&str; 2] = [OPEN_TASK_PREFIX, DONE_TASK_PREFIX];
/// The most lists and quotes inside each other.
const DEPTH_MAX: usize = 10;

/// An error, with its line.
pub(crate) type ErrorAtLine = (usize, String);

/// A complete part of the text.
pub(crate) enum MarkdownBlock {
    /// A heading outside of quotes.
    Heading(String),
    Text(Paragraph),
    /// A quote that begins with one of [`MARKERS`]. Its paragraphs, at least one, are relative to
    /// the quote.
    MarkedQuote(&'static str, Vec<Paragraph>),
}

/// A quote with a marker that has not ended yet.
struct OpenMarkedQuote {
    marker: &'static str,
    /// The number of its containers, itself included.
    depth: usize,
    paragraphs: Vec<Paragraph>,
}

/// A link or an image that has not ended yet.
struct OpenLink {
    /// Empty if the link's text is its address.
    address: String,
    title: String,
    has_text: bool,
}

/// Reads events one by one, and collects blocks.
#[derive(Default)]
pub(crate) struct MarkdownReader {
    /// The blocks that the caller has not taken yet.
    pub(crate) blocks: Vec<MarkdownBlock>,
    /// The line of the present event.
    line: usize,
    /// The open quotes and items, the outermost first.
    containers: Vec<ParagraphContainer>,
    /// The next number of each open list; `None` for bullets.
    list_numbers: Vec<Option<u64>>,
    paragraph: Option<Paragraph>,
    /// Whether the innermost quote has no paragraph yet.
    is_quote_new: bool,
    marked_quote: Option<OpenMarkedQuote>,
    emphasis_depth: usize,
    links: Vec<OpenLink>,
    /// The text of the open code block or HTML block.
    raw_text: Option<String>,
    /// The end of the last cell of a table, in bytes of the source.
    cell_end: usize,
}

impl MarkdownReader {
    pub(crate) fn is_in_quote(&self) -> bool {
        self.containers.contains(&ParagraphContainer::Quote)
    }

    /// Reads an event, which has this range in the source and begins at this line.
    pub(crate) fn read(
        &mut self,
        event: Event<'_>,
        source: &str,
        range: Range<usize>,
        line: usize,
    ) -> Result<(), ErrorAtLine> {
        self.line = line;
        if let Some(link) = self.links.last_mut()
            && !matches!(event, Event::End(_))
        {
            link.has_text = true;
        }

        match event {
            Event::Start(Tag::CodeBlock(CodeBlockKind::Indented))
                if begins_with_commands(&source[range.clone()]) =>
            {
                return Err((
                    line,
                    "commands do not run if they are indented as code: indent the block less"
                        .to_owned(),
                ));
            }
            Event::Start(tag) => self.start_tag(tag)?,

            Event::End(TagEnd::TableCell) => {
                self.cell_end = range.end;
                self.push_span(LessonTextSpan::CellBreak);
            }
            Event::End(TagEnd::TableHead | TagEnd::TableRow) => {
                // The parser drops the cells that the head has no column for.
                let excess = source
                    .get(self.cell_end..range.end)
                    .unwrap_or_default()
                    .trim()
                    .trim_matches('|')
                    .trim();
                self.open_paragraph().spans.pop();
                if !excess.is_empty() {
                    self.push_text(&format!(" | {excess}"));
                }
                self.push_span(LessonTextSpan::LineBreak);
            }
            Event::End(tag) => self.end_tag(tag)?,

            Event::Text(text) | Event::Html(text) => match &mut self.raw_text {
                Some(raw_text) => raw_text.push_str(&text),
                None => self.push_text(&text),
            },
            Event::InlineHtml(html) => self.push_html(&html)?,
            Event::Code(code) => self.push_span(match code.parse::<ClusterPredicate>() {
                Ok(claim) => {
                    let sentence = claim.to_sentence();
                    LessonTextSpan::Claim(claim, sentence)
                }
                Err(_) => LessonTextSpan::Code(code.to_string()),
            }),

            // The lines after the first one of a choice are its explanation.
            Event::SoftBreak | Event::HardBreak if self.is_in_choice() => self.end_paragraph()?,
            // A marker after other text of its quote gets its error as a paragraph of its own.
            Event::SoftBreak
                if self.is_in_quote()
                    && self.marked_quote.is_none()
                    && begins_with_marker(&source[range.end..]) =>
            {
                self.end_paragraph()?;
            }
            Event::SoftBreak => self.push_text(" "),
            Event::HardBreak => self.push_span(LessonTextSpan::LineBreak),

            Event::TaskListMarker(true) => self.push_text(DONE_TASK_PREFIX),
            Event::TaskListMarker(false) => self.push_text(OPEN_TASK_PREFIX),
            Event::Rule => {
                self.start_block(ParagraphKind::Rule)?;
                self.end_paragraph()?;
            }
            // Their extensions are off.
            Event::InlineMath(_) | Event::DisplayMath(_) | Event::FootnoteReference(_) => {}
        }
        Ok(())
    }

    /// Opens the block, container or inline element that a tag begins.
    fn start_tag(&mut self, tag: Tag<'_>) -> Result<(), ErrorAtLine> {
        match tag {
            Tag::Heading { .. } => {
                self.start_block(ParagraphKind::Prose)?;
                self.emphasis_depth += 1;
            }

            Tag::BlockQuote(_) => self.start_container(ParagraphContainer::Quote)?,
            Tag::List(first_number) => self.list_numbers.push(first_number),
            Tag::Item => {
                let number = self.list_numbers.last().copied().flatten();
                self.list_numbers.pop();
                self.list_numbers.push(number.map(|number| number + 1));
                self.start_container(ParagraphContainer::Item(number))?;
                self.open_paragraph().is_item = true;
            }

            Tag::CodeBlock(kind) => {
                if let CodeBlockKind::Fenced(tag) = kind {
                    check_code_tag(&tag).map_err(|reason| (self.line, reason))?;
                }
                self.start_block(ParagraphKind::Code)?;
                self.raw_text = Some(String::new());
            }
            Tag::HtmlBlock => {
                self.start_block(ParagraphKind::Prose)?;
                self.raw_text = Some(String::new());
            }
            Tag::Table(columns) => {
                let alignment = |column: Alignment| match column {
                    Alignment::None | Alignment::Left => ColumnAlignment::Left,
                    Alignment::Center => ColumnAlignment::Center,
                    Alignment::Right => ColumnAlignment::Right,
                };
                self.start_block(ParagraphKind::Table(
                    columns.into_iter().map(alignment).collect(),
                ))?;
            }

            Tag::Emphasis | Tag::Strong => self.emphasis_depth += 1,
            Tag::Link { link_type, dest_url, title, .. } => {
                let is_text = matches!(link_type, LinkType::Autolink | LinkType::Email);
                let address = if is_text { String::new() } else { dest_url.to_string() };
                self.links.push(OpenLink { address, title: title.to_string(), has_text: false });
            }
            Tag::Image { dest_url, title, .. } => {
                self.push_text("[image: ");
                self.links.push(OpenLink {
                    address: dest_url.to_string(),
                    title: title.to_string(),
                    has_text: false,
                });
            }
            _ => {}
        }
        Ok(())
    }

    /// Closes what a tag has begun. The end of a block also ends the open paragraph, and the end of
    /// an inline element does not.
    fn end_tag(&mut self, tag: TagEnd) -> Result<(), ErrorAtLine> {
        match tag {
            TagEnd::Heading(_) => {
                self.emphasis_depth = 0;
                if !self.is_in_quote()
                    && let Some(heading) = self.paragraph.take()
                {
                    self.blocks.push(MarkdownBlock::Heading(heading.text().replace('\n', " ")));
                }
            }
            TagEnd::BlockQuote(_) | TagEnd::Item => {
                self.end_paragraph()?;
                let depth = self.containers.len();
                if let Some(quote) = self.marked_quote.take_if(|quote| quote.depth == depth) {
                    self.blocks.push(MarkdownBlock::MarkedQuote(quote.marker, quote.paragraphs));
                }
                self.containers.pop();
                self.is_quote_new = false;
            }
            TagEnd::List(_) => {
                self.list_numbers.pop();
            }

            TagEnd::CodeBlock => {
                let code = self.raw_text.take().unwrap_or_default().replace('\t', "    ");
                for line in code.lines() {
                    self.push_span(LessonTextSpan::Code(line.trim_end().to_owned()));
                    self.push_span(LessonTextSpan::LineBreak);
                }
            }
            TagEnd::HtmlBlock => {
                let html = self.raw_text.take().unwrap_or_default();
                self.read_html_block(&html, self.line)?;
            }

            TagEnd::Emphasis | TagEnd::Strong => {
                self.emphasis_depth = self.emphasis_depth.saturating_sub(1);
                return Ok(());
            }
            TagEnd::Link | TagEnd::Image => {
                self.end_link(tag == TagEnd::Image);
                return Ok(());
            }
            _ => {}
        }

        self.end_paragraph()
    }

    /// Adds what follows the text: ` (address, title)`.
    fn end_link(&mut self, is_image: bool) {
        let Some(OpenLink { address, title, has_text }) = self.links.pop() else { return };
        if !has_text {
            self.push_text(&address);
        }

        let last_span = self.open_paragraph().spans.last();
        let is_shown = is_image
            || last_span.is_some_and(|span| span.text().rsplit(' ').next() == Some(&*address));
        let notes = [if is_shown { "" } else { &address }, &title];
        let notes: Vec<&str> = notes.into_iter().filter(|note| !note.is_empty()).collect();
        if !notes.is_empty() {
            self.push_text(&format!(" ({})", notes.join(", ")));
        }
        if is_image {
            self.push_text("]");
        }
    }

    /// Reads HTML that begins at this line as a paragraph of text.
    pub(crate) fn read_html_block(&mut self, html: &str, line: usize) -> Result<(), ErrorAtLine> {
        if html.trim_start().starts_with("<!--") && !html.contains("-->") {
            return Err((line, "the comment has no end: write `-->`".to_owned()));
        }
        self.line = line;
        self.push_html(html)?;
        self.end_paragraph()
    }

    /// Adds HTML as text, as in `<topic>`, without its comments.
    fn push_html(&mut self, html: &str) -> Result<(), ErrorAtLine> {
        let mut text = String::new();
        let mut rest = html;
        let mut line = self.line;
        // The hyphens of `<!-->` both begin and end it.
        while let Some(start) = rest.find("<!--")
            && let Some((comment, after)) = rest[start + "<!".len()..].split_once("-->")
        {
            line += rest[..start].matches('\n').count();
            check_comment(comment).map_err(|reason| (line, reason))?;
            line += comment.matches('\n').count();
            text.push_str(&rest[..start]);
            rest = after;
        }

        text.push_str(rest);
        self.push_text(&text.split_whitespace().collect::<Vec<_>>().join(" "));
        Ok(())
    }

    fn start_container(&mut self, container: ParagraphContainer) -> Result<(), ErrorAtLine> {
        self.end_paragraph()?;
        if self.containers.len() == DEPTH_MAX {
            return Err((
                self.line,
                format!("lists and quotes are nested more than {DEPTH_MAX} levels deep"),
            ));
        }

        self.containers.push(container);
        self.is_quote_new = container == ParagraphContainer::Quote;
        Ok(())
    }

    /// Starts a paragraph of this kind. The first block of an item stands beside its bullet.
    fn start_block(&mut self, kind: ParagraphKind) -> Result<(), ErrorAtLine> {
        if self.paragraph.as_ref().is_some_and(|paragraph| !paragraph.spans.is_empty()) {
            self.end_paragraph()?;
        }
        self.open_paragraph().kind = kind;
        Ok(())
    }

    /// The open paragraph. Text starts one, since the items of a tight list have no tag for it.
    fn open_paragraph(&mut self) -> &mut Paragraph {
        let line = self.line;
        let containers = &self.containers;
        self.paragraph.get_or_insert_with(|| Paragraph {
            line,
            containers: containers.clone(),
            ..Paragraph::default()
        })
    }

    fn push_span(&mut self, span: LessonTextSpan) {
        self.open_paragraph().spans.push(span);
    }

    fn push_text(&mut self, text: &str) {
        let is_strong = self.emphasis_depth > 0;
        let spans = &mut self.open_paragraph().spans;
        // A comment leaves the space after it.
        let text = if spans.is_empty() { text.trim_start() } else { text };
        match (spans.last_mut(), is_strong) {
            _ if text.is_empty() => {}
            (Some(LessonTextSpan::Plain(before)), false)
            | (Some(LessonTextSpan::Strong(before)), true) => before.push_str(text),
            (_, true) => spans.push(LessonTextSpan::Strong(text.to_owned())),
            (_, false) => spans.push(LessonTextSpan::Plain(text.to_owned())),
        }
    }

    fn is_in_choice(&self) -> bool {
        let (Some(quote), Some(paragraph)) = (&self.marked_quote, &self.paragraph) else {
            return false;
        };
        QUESTION_MARKERS.contains(&quote.marker)
            && paragraph.is_item
            && paragraph.containers.len() == quote.depth + 1
            && paragraph
                .spans
                .first()
                .is_some_and(|span| TASK_PREFIXES.iter().any(|task| span.text().starts_with(task)))
    }

    /// Ends the open paragraph, if there is one.
    pub(crate) fn end_paragraph(&mut self) -> Result<(), ErrorAtLine> {
        let Some(mut paragraph) = self.paragraph.take() else { return Ok(()) };
        if paragraph.spans.last() == Some(&LessonTextSpan::LineBreak) {
            paragraph.spans.pop();
        }
        if paragraph.spans.is_empty() && !paragraph.is_item && paragraph.kind != ParagraphKind::Rule
        {
            return Ok(());
        }

        self.read_marker(&mut paragraph).map_err(|reason| (paragraph.line, reason))?;
        fit_claims(&mut paragraph.spans);
        match &mut self.marked_quote {
            Some(quote) => {
                paragraph.containers.drain(..quote.depth);
                quote.paragraphs.push(paragraph);
            }
            None => self.blocks.push(MarkdownBlock::Text(paragraph)),
        }
        Ok(())
    }

    /// Takes the marker from the first paragraph of a quote, and refuses one in any other place.
    fn read_marker(&mut self, paragraph: &mut Paragraph) -> Result<(), String> {
        let begins_quote = std::mem::take(&mut self.is_quote_new);
        let Some(LessonTextSpan::Plain(text) | LessonTextSpan::Strong(text)) =
            paragraph.spans.first_mut()
        else {
            return Ok(());
        };

        let word = text.trim_start_matches(['[', '!', ' ']);
        let opening = &text[..text.len() - word.len()];
        if !(opening.contains("[!") || (begins_quote && opening.contains(['[', '!']))) {
            return Ok(());
        }

        let name = word.split(|letter: char| !letter.is_alphanumeric()).next().unwrap_or_default();
        let rest = text.strip_prefix(&format!("[!{name}]")).map(str::to_owned);
        let alert = ALERTS.into_iter().find(|alert| alert.eq_ignore_ascii_case(name));
        if begins_quote
            && let Some(alert) = alert
            && let Some(rest) = &rest
        {
            text.clone_from(rest);
            paragraph.spans.insert(0, LessonTextSpan::Strong(format!("{alert}:")));
        } else if let Some(marker) = MARKERS.into_iter().find(|marker| is_near(name, marker)) {
            let rest = match rest {
                Some(rest) if name == marker => rest,
                _ => {
                    let written = text.split_inclusive(']').next().unwrap_or_default();
                    return Err(format!(
                        "`{written}` is not a marker: did you mean `[!{marker}]`?"
                    ));
                }
            };

            let quotes =
                self.containers.iter().filter(|container| **container == ParagraphContainer::Quote);
            if !begins_quote || quotes.count() > 1 {
                return Err(format!(
                    "`[!{marker}]` begins a quote of its own: write `> [!{marker}]` after an \
                     empty line"
                ));
            }

            *text = rest;
            self.marked_quote = Some(OpenMarkedQuote {
                marker,
                depth: self.containers.len(),
                paragraphs: Vec::new(),
            });
        }
        Ok(())
    }
}

/// Whether a word is a name in any case, with an ending, or with a typing error or two.
fn is_near(word: &str, name: &str) -> bool {
    let word = word.to_lowercase();
    let name = name.to_lowercase();
    word.starts_with(&name) || edits_within(&word, &name, (name.len() / 3).min(2)).is_some()
}

/// The first word of a text, if it is or resembles `kafkarium`.
fn leading_command_tag(text: &str) -> Option<&str> {
    let mut words = text.split(|letter: char| !letter.is_alphanumeric());
    words.find(|word| !word.is_empty()).filter(|word| is_near(word, COMMAND_BLOCK_TAG))
}

fn begins_with_commands(source: &str) -> bool {
    source.trim_start().strip_prefix("```").is_some_and(|tag| tag.starts_with(COMMAND_BLOCK_TAG))
}

fn begins_with_marker(source: &str) -> bool {
    let name = source.trim_start_matches(['>', ' ']).strip_prefix("[!");
    name.is_some_and(|name| MARKERS.iter().any(|marker| name.starts_with(marker)))
}

/// Refuses a block that would only be shown although it was meant to run.
fn check_code_tag(tag: &str) -> Result<(), String> {
    match leading_command_tag(tag) {
        None => Ok(()),
        Some(_) if tag.split_whitespace().next() == Some(COMMAND_BLOCK_TAG) => {
            Err("commands do not run inside a quote: move the block out of it".to_owned())
        }
        Some(_) => {
            Err(format!("`{tag}` is not the tag of commands: did you mean `{COMMAND_BLOCK_TAG}`?"))
        }
    }
}

/// Refuses a comment that would be ignored although it was meant to run.
fn check_comment(comment: &str) -> Result<(), String> {
    let Some(word) = leading_command_tag(comment) else { return Ok(()) };
    Err(format!(
        "a comment that begins with `{word}` does not run: hidden commands follow the line `<!-- \
         {COMMAND_BLOCK_TAG}`, outside of quotes and HTML"
    ))
}

#[cfg(test)]
mod tests {
    use crate::parse_lesson;
    use kafkarium_view::lesson_model::{Lesson, Paragraph};

    const COMMANDS: &str = "\n\n```kafkarium\nrun 1s\n```\n";

    fn lesson(text: &str) -> Lesson {
        parse_lesson("a.md", &format!("{text}{COMMANDS}")).unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn every_block_keeps_its_text_and_its_place() {
        let shown = |paragraph: &Paragraph| paragraph.margins("- ", "> ").0 + &paragraph.text();
        for (text, expected) in [
            ("3. a\n   - [x] b\n\n   c\n4. d", "3. a¶   - [x] b¶   c¶4. d"),
            ("> [!NOTE]\n> a\n>\n> ## b\n> > c", "> Note: a¶> b¶> > c"),
            ("```kafka\n<a>\n\n\tb\n```\n\n    c", "<a>\n\n    b¶c"),
            ("a  \nb <!-- c -->\n\n<!-- d --> e\n\n<p>\nf<!-- g --></p>", "a\nb ¶e¶<p> f</p>"),
            (
                "[a](b 'c') <http://d> [e](e) ![f](g) ![](h)",
                "a (b, c) http://d e [image: f] [image: h]",
            ),
            ("a | b\n-|-\nc\nd | e | f", "a | b\nc | \nd | e | f"),
            ("a\n\n---\nb\n\n---", "a¶¶b¶"),
            ("---\ntitle: t\n...\na", "a"),
        ] {
            let paragraphs: Vec<String> = lesson(text).scenes[0].paragraphs().map(shown).collect();
            assert_eq!(paragraphs.join("¶"), expected);
        }
    }

    #[test]
    fn a_heading_without_text_joins_the_next_one() {
        let titles: Vec<String> =
            lesson("# a\n## b\n### c").scenes.into_iter().map(|scene| scene.title).collect();
        assert_eq!(titles, ["b: c"]);
    }

    #[test]
    fn commands_run_in_a_list() {
        let lesson =
            lesson("1. a\n   ```kafkarium\n   broker list\n   ----\n   b\n     c\n   ```\n2. d");
        let block = lesson.command_blocks().next().expect("a block");
        assert_eq!((block.lines[0].number, block.lines[0].text.as_str()), (3, "broker list"));
        assert_eq!(block.expected.as_ref().expect("an output").text, "b\n  c");
    }

    #[test]
    fn what_was_meant_to_run_is_refused_with_its_line() {
        for (text, expected) in [
            ("```kafkarum\nkill 1\n```", "did you mean `kafkarium`?"),
            ("```Kafkarium setup\nkill 1\n```", "did you mean `kafkarium`?"),
            ("> ```kafkarium\n> kill 1\n> ```", "inside a quote"),
            ("<!-- kafkarum\nkill 1\n-->", "`<!-- kafkarium`"),
            ("b <!-- kafkarium kill 1 -->", "`<!-- kafkarium`"),
            ("    ```kafkarium\n    kill 1\n    ```", "indent the block less"),
            ("<!-- b", "has no end"),
            ("> [!PREDCIT] b", "did you mean `[!PREDICT]`?"),
            ("> [predict] b", "did you mean `[!PREDICT]`?"),
            ("[!PREDICT] b", "a quote of its own"),
            ("> > [!HINT] b", "a quote of its own"),
            (&">".repeat(100_000), "more than 10 levels"),
        ] {
            let error = parse_lesson("a.md", &format!("a\n\n{text}{COMMANDS}")).expect_err(text);
            assert!(error.line == 3 && error.reason.contains(expected), "{error}");
        }
        assert_eq!(parse_lesson("a.md", "> a\n> [!PREDICT] b").expect_err("a late marker").line, 2);
    }
}
