//! Parses a Markdown file into a [`Lesson`].
//!
//! A lesson begins with a header between `---` (title, teaches, level, needs, set, seed, live,
//! secure). Headings start scenes. A code block with the tag `kafkarium` has one command per line;
//! a command after `! ` has to be refused, and the lines after `----` are the expected output of
//! the last one. A quote that begins with `[!PREDICT]` is a question: its list has the answers,
//! `[x]` marks the right one, and the lines after an answer explain it. A condition in a code span
//! is a claim. A comment `<!-- kafkarium … -->` has hidden commands that run on a copy of the
//! cluster. A block with the tag `plan` is a fault plan (`sim --emit-plan`): the lesson plays in
//! the run of that seed.
//!
//! An incident has blocks with a second word in their tag (`kafkarium setup`), a question
//! `[!CAUSE]`, and quotes `[!HINT]` and `[!REPAIR]`.
//!
//! Invariants: errors are found here, before anything starts, and have a line number. The parser
//! continues after a wrong field, command or question, so that one run finds them all.
//!
//! Not here: the text that is only shown (`markdown`), questions (`quotes`), and the grammar of the
//! command language.

use crate::fences::{check_fence, unclosed_fence_error};
use crate::header::{Header, apply_header_field};
use crate::incident_parts::{add_incident_block, incident_problem, list_evidence_subjects};
use crate::markdown::{COMMAND_BLOCK_TAG, ErrorAtLine, MarkdownBlock, MarkdownReader};
use crate::quotes::{join_paragraphs, parse_question};
use crate::variables::{draw_variables, replace_variables};
use kafkarium_base::config::Timing;
use kafkarium_base::prng::Prng;
use kafkarium_command::limits::SIMULATED_TIME;
use kafkarium_command::values::SpeedFactor;
use kafkarium_command::{Command, CommandParseError, explain_pasted_text, parse_line, split_words};
use kafkarium_view::incident_model::IncidentEvidence;
use kafkarium_view::lesson_model::LessonScreenshot;
use kafkarium_view::lesson_model::{
    ExpectedLessonOutput, Lesson, LessonCommandBlock, LessonFocus, LessonScene, LessonSceneElement,
    LessonScriptAction, LessonScriptLine, Paragraph,
};
use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd};
use std::fmt;
use std::ops::Range;
use std::str::FromStr;

/// The tag of a fault plan.
const PLAN_BLOCK_TAG: &str = "plan";
/// The line between commands and their output.
const OUTPUT_SEPARATOR: &str = "----";
/// The prefix of a command that has to be refused.
const MUST_FAIL_PREFIX: &str = "! ";
/// The first line of a comment with hidden commands.
const HIDDEN_BLOCK_START: &str = "<!-- kafkarium";
const HIDDEN_BLOCK_END: &str = "-->";

/// The most errors that are reported of one file.
const ERRORS_MAX: usize = 100;

/// The errors in a lesson. It displays each on a line of its own.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct LessonParseError {
    pub file: String,
    /// The line of the first error, from 1.
    pub line: usize,
    /// The first error.
    pub reason: String,
    /// The other errors, each with its line.
    pub further: Vec<(usize, String)>,
}

impl LessonParseError {
    /// A single error. Lines count from 1.
    pub fn new(file: &str, line: usize, reason: String) -> LessonParseError {
        LessonParseError { file: file.to_owned(), line, reason, further: Vec::new() }
    }
}

impl fmt::Display for LessonParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let LessonParseError { file, line, reason, further } = self;
        write!(f, "{file}:{line}: {reason}")?;
        for (line, reason) in further.iter().take(ERRORS_MAX - 1) {
            write!(f, "\n{file}:{line}: {reason}")?;
        }
        if further.len() >= ERRORS_MAX {
            write!(f, "\n{file}: and {} more", further.len() + 1 - ERRORS_MAX)?;
        }
        Ok(())
    }
}

/// Checks a fault plan, and returns its seed and its number of brokers, or an error.
pub type FaultPlanValidator = fn(&str) -> Result<(u64, u8), String>;

/// Parses a lesson without a fault plan, as all shipped ones are.
///
/// # Errors
/// All that it finds. A fault plan is one.
pub fn parse_lesson(file: &str, source: &str) -> Result<Lesson, LessonParseError> {
    parse_lesson_with_plan(file, source, |_| Err("only the simulator reads it".to_owned()))
}

/// Parses a lesson. `file` is its name in errors; its last part without `.md` is the name of the
/// lesson.
///
/// # Errors
/// All that it finds.
pub fn parse_lesson_with_plan(
    file: &str,
    source: &str,
    read_plan: FaultPlanValidator,
) -> Result<Lesson, LessonParseError> {
    parse_with_seed(file, source, read_plan, None)
}

/// The same incident with another seed, and so with other values of its variables.
///
/// # Errors
/// If one of these values makes a line invalid.
pub fn reseed_incident(incident: &Lesson, seed: u64) -> Result<Lesson, LessonParseError> {
    parse_with_seed(
        &incident.file,
        &incident.source,
        |_| Err("an incident has none".to_owned()),
        Some(seed),
    )
}

/// A lesson without content, with the defaults of its header.
fn empty_lesson(file: &str, source: &str) -> Lesson {
    let name = file.rsplit(['/', '\\']).next().unwrap_or(file);
    Lesson {
        name: name.strip_suffix(".md").unwrap_or(name).to_owned(),
        file: file.to_owned(),
        title: String::new(),
        teaches: String::new(),
        level: None,
        brokers: 3,
        dedicated_controllers: 0,
        settings: Vec::new(),
        setting_limits: Vec::new(),
        racks: String::new(),
        timing: Timing::Lab,
        seed: 1,
        is_live: false,
        is_secure: false,
        ignored_fields: Vec::new(),
        plan: None,
        scenes: Vec::new(),
        incident: None,
        source: source.to_owned(),
    }
}

/// Parses a lesson or an incident. `seed` replaces that of an incident's header, and decides the
/// values of its variables and the order of its choices.
fn parse_with_seed(
    file: &str,
    source: &str,
    read_plan: FaultPlanValidator,
    seed: Option<u64>,
) -> Result<Lesson, LessonParseError> {
    let lesson = empty_lesson(file, source);
    let error_at = |line, reason| LessonParseError::new(file, line, reason);

    // Variables are replaced before anything else is parsed, also in the header.
    let header = Header::read(source);
    let seed = seed.or_else(|| header.named("seed").last()?.value().parse().ok());
    let mut random = Prng::new(seed.unwrap_or(lesson.seed));
    let mut variables = Vec::new();
    for field in header.named("vary") {
        let drawn = draw_variables(&field.value(), &mut random);
        variables.extend(drawn.map_err(|reason| error_at(field.line, reason))?);
    }
    let text = replace_variables(source, &variables);

    let options = Options::ENABLE_TABLES | Options::ENABLE_TASKLISTS;
    // The main parser takes the header for text, so its events are left out.
    let header_range = Header::read(&text).range;
    let events = Parser::new_ext(&text, options).into_offset_iter();
    let events = events.filter(|(_, range)| !header_range.contains(&range.start)).peekable();
    let line_ends = text.match_indices('\n').map(|(at, _)| at).collect();
    let errors = Vec::new();
    let mut reader = LessonParser { source: &text, line_ends, events, read_plan, lesson, errors };
    let last_error = reader.parse().err();

    let errors = std::mem::take(&mut reader.errors).into_iter().chain(last_error);
    let mut errors = Vec::from_iter(errors.map(|(at, reason)| (reader.line_number_at(at), reason)));
    errors.sort_by_key(|(line, _)| *line);
    if !errors.is_empty() {
        let (line, reason) = errors.remove(0);
        return Err(LessonParseError { further: errors, ..error_at(line, reason) });
    }

    let mut lesson = reader.lesson;
    match (&mut lesson.incident, header.named("vary").next()) {
        (Some(incident), _) => {
            random.shuffle(&mut incident.question.choices);
            list_evidence_subjects(incident, lesson.brokers, lesson.dedicated_controllers)
                .map_err(|(line, reason)| error_at(line, reason))?;
            lesson.seed = seed.unwrap_or(lesson.seed);
        }
        (None, Some(field)) => {
            return Err(error_at(field.line, "only an incident has variables".to_owned()));
        }
        (None, None) => {}
    }
    Ok(lesson)
}

/// An error, at a byte of the source.
type ParseErrorAtOffset = (usize, String);

struct LessonParser<'a, I: Iterator<Item = (Event<'a>, Range<usize>)>> {
    source: &'a str,
    line_ends: Vec<usize>,
    events: std::iter::Peekable<I>,
    read_plan: FaultPlanValidator,
    lesson: Lesson,
    /// The errors after which it has continued.
    errors: Vec<ParseErrorAtOffset>,
}

impl<'a, I: Iterator<Item = (Event<'a>, Range<usize>)>> LessonParser<'a, I> {
    /// The line of a byte, from 1.
    fn line_number_at(&self, at: usize) -> usize {
        self.line_ends.partition_point(|end| *end < at) + 1
    }

    /// The same error at the first byte of its line.
    fn error_at_offset(&self, (line, reason): ErrorAtLine) -> ParseErrorAtOffset {
        (line.checked_sub(2).map_or(0, |previous| self.line_ends[previous] + 1), reason)
    }

    /// Fills the lesson from its header and its text, and checks that it is complete. It fails at
    /// an error after which the rest of the file cannot be understood.
    fn parse(&mut self) -> Result<(), ParseErrorAtOffset> {
        self.parse_header();
        if self.lesson.title.is_empty() {
            self.lesson.title.clone_from(&self.lesson.name);
        }

        self.lesson
            .scenes
            .push(LessonScene { title: self.lesson.title.clone(), parts: Vec::new() });
        let mut text = MarkdownReader::default();
        while let Some((event, range)) = self.events.next() {
            self.parse_event(event, range, &mut text)?;
        }
        if !self.errors.is_empty() {
            // What seems to be missing may be in a wrong line.
            return Ok(());
        }
        self.remove_empty_scenes();

        if self.lesson.teaches.is_empty() {
            let teaches = match self.lesson.incident {
                Some(_) => "to find the cause of an incident, and to repair it",
                None => "what these commands do",
            };
            teaches.clone_into(&mut self.lesson.teaches);
        }

        let problem = match &self.lesson.incident {
            Some(incident) => incident_problem(&self.lesson, incident),
            None if self.lesson.command_lines().next().is_none() => {
                Some(format!("nothing happens: no block is tagged `{COMMAND_BLOCK_TAG}`"))
            }
            None => None,
        };
        match problem {
            Some(reason) => Err((self.source.len(), reason)),
            None => Ok(()),
        }
    }

    /// Parses the block that begins with this event if it runs, and passes any other event to the
    /// reader of the text.
    fn parse_event(
        &mut self,
        event: Event<'a>,
        range: Range<usize>,
        text: &mut MarkdownReader,
    ) -> Result<(), ParseErrorAtOffset> {
        let source = self.source;
        let line = self.line_number_at(range.start);
        if matches!(event, Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(_)))) {
            check_fence(&source[range.clone()]).map_err(|reason| (range.start, reason))?;
        }

        let opening = match &event {
            _ if text.is_in_quote() => "",
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(tag))) => &**tag,
            Event::Start(Tag::HtmlBlock) => {
                source[range.clone()].lines().next().unwrap_or_default().trim()
            }
            _ => "",
        };
        let role = opening
            .strip_prefix(COMMAND_BLOCK_TAG)
            .filter(|role| role.is_empty() || role.starts_with([' ', '\t']));
        let is_hidden = opening == HIDDEN_BLOCK_START && event == Event::Start(Tag::HtmlBlock);

        if role.is_none() && !is_hidden && opening != PLAN_BLOCK_TAG {
            let result = text.read(event, source, range, line);
            return self.take_text(result, text);
        }

        self.take_text(text.end_paragraph(), text)?;
        match role {
            Some("") => {
                let block = self.parse_command_block(&range)?;
                self.push_scene_element(LessonSceneElement::Commands(block));
            }
            Some(role) => self.parse_incident_block(role.trim(), &range)?,
            None if is_hidden => {
                let block = self.parse_hidden_block(&range)?;
                self.push_scene_element(LessonSceneElement::HiddenCommands(block));

                // Text can follow the comment in its last line.
                let after = source[range.clone()]
                    .split_once(HIDDEN_BLOCK_END)
                    .map_or("", |(_, after)| after);
                self.take_text(
                    text.read_html_block(after, self.line_number_at(range.end - 1)),
                    text,
                )?;
            }
            None => self
                .parse_fault_plan()
                .map_err(|reason| (range.start, format!("in the plan: {reason}")))?,
        }
        Ok(())
    }

    /// Adds the blocks that the reader has completed in a call with this result.
    fn take_text(
        &mut self,
        result: Result<(), ErrorAtLine>,
        text: &mut MarkdownReader,
    ) -> Result<(), ParseErrorAtOffset> {
        result.map_err(|error| self.error_at_offset(error))?;

        for block in text.blocks.drain(..) {
            match block {
                MarkdownBlock::Heading(title) => {
                    self.lesson.scenes.push(LessonScene { title, parts: Vec::new() })
                }
                MarkdownBlock::Text(paragraph) => {
                    self.push_scene_element(LessonSceneElement::Text(paragraph))
                }
                MarkdownBlock::MarkedQuote(marker, paragraphs) => {
                    if let Err(error) = self.parse_quote(marker, paragraphs) {
                        self.errors.push(self.error_at_offset(error));
                    }
                }
            }
        }
        Ok(())
    }

    /// A heading without parts joins the next one. In an incident it may stand above hidden blocks,
    /// and is left out.
    fn remove_empty_scenes(&mut self) {
        let Lesson { scenes, title, incident, .. } = &mut self.lesson;
        scenes.retain(|scene| {
            !scene.parts.is_empty() || (incident.is_none() && scene.title != *title)
        });
        scenes.dedup_by(|scene, previous| {
            let joins = previous.parts.is_empty();
            if joins {
                previous.title.extend([": ", &scene.title]);
                previous.parts.append(&mut scene.parts);
            }
            joins
        });
    }

    /// Parses a block of an incident. `role` is the second word of its tag.
    fn parse_incident_block(
        &mut self,
        role: &str,
        range: &Range<usize>,
    ) -> Result<(), ParseErrorAtOffset> {
        let errors_before = self.errors.len();
        let commands = self.parse_command_block(range)?;
        if self.errors.len() > errors_before {
            return Ok(());
        }

        let incident = self.lesson.incident.get_or_insert_default();
        let added = add_incident_block(incident, role, commands, &self.source[range.clone()]);
        self.errors.extend(added.err().map(|reason| (range.start, reason)));
        Ok(())
    }

    /// Adds a quote with a marker to the lesson: as a question, a hint, or an incident's evidence.
    fn parse_quote(&mut self, marker: &str, paragraphs: Vec<Paragraph>) -> Result<(), ErrorAtLine> {
        match marker {
            "PREDICT" => {
                self.push_scene_element(LessonSceneElement::Question(parse_question(paragraphs)?))
            }
            "CAUSE" => {
                self.lesson.incident.get_or_insert_default().question = parse_question(paragraphs)?
            }
            "HINT" => {
                let incident = self.lesson.incident.get_or_insert_default();
                incident.hints.push(join_paragraphs(&paragraphs));
            }
            "REPAIR" => {
                let incident = self.lesson.incident.get_or_insert_default();
                incident.repair_hints.push(join_paragraphs(&paragraphs));
            }
            "EVIDENCE" => {
                let evidence =
                    IncidentEvidence { text: join_paragraphs(&paragraphs), subjects: Vec::new() };
                self.lesson.incident.get_or_insert_default().evidence = Some(evidence);
            }
            _ => self.push_scene_element(LessonSceneElement::Text(join_paragraphs(&paragraphs))),
        }
        Ok(())
    }

    fn push_scene_element(&mut self, part: LessonSceneElement) {
        self.lesson.scenes.last_mut().expect("the first scene was opened").parts.push(part);
    }

    /// Parses the header between the `---` at the beginning.
    fn parse_header(&mut self) {
        let mut header = Header::read(self.source);
        for field in &header.fields {
            let applied = apply_header_field(&mut self.lesson, field);
            header.errors.extend(applied.err().map(|reason| (field.line, reason)));
        }
        for error in header.errors {
            self.errors.push(self.error_at_offset(error));
        }

        if !header.unread_fields.is_empty() {
            self.lesson.ignored_fields.push(format!(
                "{} (begin the file with ---, and write a field on the next line)",
                header.unread_fields.join(", ")
            ));
        }
    }

    /// Parses the fault plan.
    fn parse_fault_plan(&mut self) -> Result<(), String> {
        let mut text = String::new();
        for (event, _) in self.events.by_ref() {
            match event {
                Event::Text(part) => text.push_str(&part),
                _ => break,
            }
        }

        if self.lesson.is_live {
            return Err("the run of a seed is simulated: it cannot be `live: true`".to_owned());
        }

        (self.lesson.seed, self.lesson.brokers) = (self.read_plan)(&text)?;
        self.lesson.plan = Some(text.into());
        Ok(())
    }

    /// Parses commands and their output.
    fn parse_command_block(
        &mut self,
        outer: &Range<usize>,
    ) -> Result<LessonCommandBlock, ParseErrorAtOffset> {
        let mut end = outer.start;
        for (event, range) in self.events.by_ref() {
            match event {
                Event::End(TagEnd::CodeBlock) => break,
                _ => end = range.end,
            }
        }
        let (block, errors) = self.parse_commands(outer.start..end);

        // A block without an end takes the text after it for commands, or for their output.
        let has_text = !errors.is_empty()
            || block.expected.as_ref().is_some_and(|output| output.text.contains("\n\n"));
        if has_text && let Some(reason) = unclosed_fence_error(&self.source[outer.clone()]) {
            return Err((outer.start, reason));
        }

        self.errors.extend(errors);
        Ok(block)
    }

    /// Parses the commands in a comment. Lines that only direct the display are refused there.
    fn parse_hidden_block(
        &mut self,
        outer: &Range<usize>,
    ) -> Result<LessonCommandBlock, ParseErrorAtOffset> {
        for (event, _) in self.events.by_ref() {
            if matches!(event, Event::End(TagEnd::HtmlBlock)) {
                break;
            }
        }

        let end = HIDDEN_BLOCK_END;
        let Some(length) = self.source[outer.clone()].find(end) else {
            return Err((outer.start, format!("the comment has no end: write `{end}`")));
        };
        let (block, errors) = self.parse_commands(outer.start..outer.start + length);
        self.errors.extend(errors);

        let needs_reader = |line: &&LessonScriptLine| {
            !matches!(
                line.action,
                LessonScriptAction::Command(_)
                    | LessonScriptAction::Advance(_)
                    | LessonScriptAction::ExpectBroken(_)
            )
        };
        for line in block.lines.iter().filter(needs_reader) {
            self.errors.push((outer.start, format!("`{}`: an aside has no reader", line.text)));
        }
        Ok(block)
    }

    /// Parses the commands after the first line, which only opens the block, and the output of the
    /// last one. The block lacks the lines that have an error.
    fn parse_commands(&self, outer: Range<usize>) -> (LessonCommandBlock, Vec<ParseErrorAtOffset>) {
        let mut block = LessonCommandBlock::default();
        let mut errors = Vec::new();
        let end = outer.end;
        let opened = &self.source[outer.clone()];
        let mut at = outer.start + opened.find('\n').map_or(opened.len(), |newline| newline + 1);

        while at < end {
            let rest = &self.source[at..end];
            let length = command_length(rest);
            let text = rest[..length].trim();

            if text == OUTPUT_SEPARATOR {
                let range = at + length..end;
                // In a list, the output is indented like the separator.
                let indent = &rest[..rest.len() - rest.trim_start().len()];
                let lines = self.source[range.clone()].trim_end().split_inclusive('\n');
                let output = lines.map(|line| line.strip_prefix(indent).unwrap_or(line)).collect();
                block.expected = Some(ExpectedLessonOutput {
                    line: self.line_number_at(range.start),
                    range,
                    text: output,
                });
                break;
            }

            if !text.is_empty() && !text.starts_with('#') {
                match parse_script_line(text, self.line_number_at(at)) {
                    Ok(line) => block.lines.push(line),
                    Err(reason) => errors.push((at, reason)),
                }
            }
            at += length;
        }

        if block.lines.is_empty() && errors.is_empty() {
            errors.push((outer.start, "a block without commands".to_owned()));
        }
        (block, errors)
    }
}

/// Parses the line of a block that has this number in its file.
fn parse_script_line(text: &str, number: usize) -> Result<LessonScriptLine, String> {
    let refused = text.strip_prefix(MUST_FAIL_PREFIX);
    let action = parse_action(refused.unwrap_or(text))?;
    let must_fail = refused.is_some();
    if must_fail && !matches!(action, LessonScriptAction::Command(_)) {
        return Err(format!("`{text}`: only a command can be refused"));
    }
    Ok(LessonScriptLine { number, text: text.to_owned(), must_fail, action })
}

/// The first line of an expected output that belongs to a script: a command, a comment or another
/// separator. Returns its index, from 0, and its text. A line that `printed` has too is output.
pub fn find_script_line<'a>(expected: &'a str, printed: &str) -> Option<(usize, &'a str)> {
    let mut rest = expected;
    for (index, line) in expected.split_inclusive('\n').enumerate() {
        let text = rest[..command_length(rest)].trim();
        rest = &rest[line.len()..];
        let line = line.trim();
        if line.is_empty() || printed.lines().any(|output| output.trim() == line) {
            continue;
        }

        let command = text.strip_prefix(MUST_FAIL_PREFIX).unwrap_or(text);
        if line == OUTPUT_SEPARATOR || line.starts_with('#') || parse_action(command).is_ok() {
            return Some((index, line));
        }
    }
    None
}

/// The bytes of the first command of a block, with its line break. As in a shell, a quoted value
/// continues on the next line.
fn command_length(block: &str) -> usize {
    /// Bounds the search for the end of a quote that a typo has left open.
    const LINES_MAX: usize = 200;

    let first = block.split_inclusive('\n').next().unwrap_or_default();
    // Captions and marks are free text, in which an apostrophe is no quote.
    if split_words(first).is_ok() || parse_action(first.trim()).is_ok() {
        return first.len();
    }

    let mut ends = block.match_indices('\n').map(|(at, _)| at + 1).take(LINES_MAX);
    ends.find(|end| split_words(&block[..*end]).is_ok()).unwrap_or(first.len())
}

/// A lesson chooses only the name of a file, and the command line its folder.
fn parse_screenshot(arguments: &str) -> Result<LessonScreenshot, String> {
    let (name, caption) = arguments.split_once(' ').unwrap_or((arguments, ""));
    let caption = caption.trim();
    // Quotes around the whole caption are a habit from the shell.
    let unquoted = ['"', '\''].into_iter().find_map(|quote| {
        caption.strip_prefix(quote)?.strip_suffix(quote).filter(|inside| !inside.contains(quote))
    });

    let is_plain = name.chars().all(|letter| letter.is_alphanumeric() || "-_.".contains(letter))
        && !name.starts_with('.');
    if is_plain && [".svg", ".txt", ".ans"].iter().any(|ending| name.ends_with(ending)) {
        return Ok(LessonScreenshot {
            file: name.to_owned(),
            caption: unquoted.unwrap_or(caption).to_owned(),
        });
    }
    Err("name a file without a folder, with .svg, .txt or .ans: `play --screenshots DIR` names \
         the folder"
        .to_owned())
}

/// Parses a line of a block.
fn parse_action(text: &str) -> Result<LessonScriptAction, String> {
    let (verb, rest) = text.split_once(' ').unwrap_or((text, ""));
    let rest = rest.trim();

    let action = match verb {
        // A lesson's time passes only while a command runs, so `run until` is the same as `wait`.
        "run" if !rest.is_empty() && !rest.starts_with("until") => {
            SIMULATED_TIME.duration_parser()(rest).map(LessonScriptAction::Advance)
        }
        "run" | "pause" | "step" | "rewind" | "branch" | "url" | "break"
            if !rest.starts_with("until") =>
        {
            Err(format!("`{verb}` is for the reader of a lesson: write `run 2s`"))
        }
        "pace" => SpeedFactor::from_str(rest)
            .map(|speed| LessonScriptAction::Pace(speed.permille))
            .map_err(|error| error.clone()),
        "focus" => LessonFocus::from_str(rest).map(LessonScriptAction::LessonFocus),
        "expect" if rest.split(' ').next() == Some("broken") => {
            Ok(LessonScriptAction::ExpectBroken(rest["broken".len()..].trim().to_owned()))
        }
        "screenshot" => parse_screenshot(rest).map(LessonScriptAction::Screenshot),
        _ => return parse_command(text, verb, rest),
    };
    action.map_err(|reason| explain_pasted_text(text, &reason).unwrap_or(reason))
}

/// Parses a line of the command language, which consists of `verb` and `rest`.
fn parse_command(text: &str, verb: &str, rest: &str) -> Result<LessonScriptAction, String> {
    let parsed = match rest.strip_prefix("until ") {
        Some(condition) if verb == "run" => parse_line(&format!("wait {condition}")),
        _ => parse_line(text),
    };
    let command = parsed.map_err(|error| match error {
        CommandParseError::Usage { reason, usage } if !usage.is_empty() => {
            format!("{reason} ({usage})")
        }
        error => error.to_string(),
    })?;

    if command.is_console_local() {
        return Err(format!("`{verb}` is about a console, not about a cluster"));
    }
    command.check_simulated_time()?;
    Ok(LessonScriptAction::Command(Box::<Command>::new(command)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_command::ClusterPredicate;
    use kafkarium_view::lesson_model::LessonTextSpan;
    use std::assert_matches;

    const HEADER: &str = "---\ntitle: The leader dies\nteaches: election\nneeds: 5 brokers\nseed: 7\nlive: true\n---\n";

    fn lesson(body: &str) -> Lesson {
        parse_lesson("demos/leader-failover.md", &format!("{HEADER}{body}"))
            .unwrap_or_else(|error| panic!("{error}"))
    }

    fn parse_error(source: &str) -> String {
        parse_lesson("a.md", source).expect_err("wrong").to_string()
    }

    #[test]
    fn header_scenes_text_and_commands_are_read_with_their_lines() {
        let lesson = lesson(
            "Every partition has **one** leader, here `leader orders-0 = 1`.\n\n```kafkarium\n# a comment\nrun 2s\n\
             kill leader of orders-0\n```\n## Again\n- one `acks`\n- **two**\n\n```kafkarium\nrun until isr orders-0 = 1,2\n\
             broker list\n----\n1 up\n2 up\n```\n",
        );
        assert_eq!(
            (lesson.name.as_str(), lesson.brokers, lesson.seed, lesson.is_live),
            ("leader-failover", 5, 7, true)
        );
        let titles: Vec<&str> = lesson.scenes.iter().map(|scene| scene.title.as_str()).collect();
        assert_eq!(titles, ["The leader dies", "Again"]);
        let LessonSceneElement::Text(paragraph) = &lesson.scenes[0].parts[0] else {
            panic!("text")
        };
        assert_eq!((paragraph.line, paragraph.spans.len()), (8, 5));
        assert_matches!(
            &paragraph.spans[3],
            LessonTextSpan::Claim(ClusterPredicate::Leader { .. }, text)
                if text == "broker 1 leads orders-0"
        );
        let lines: Vec<(usize, &str)> =
            lesson.command_lines().map(|line| (line.number, line.text.as_str())).collect();
        assert_eq!(lines[..2], [(12, "run 2s"), (13, "kill leader of orders-0")]);
        let LessonSceneElement::Text(item) = &lesson.scenes[1].parts[0] else { panic!("an item") };
        assert!(
            item.is_item && matches!(&item.spans[1], LessonTextSpan::Code(code) if code == "acks")
        );
        assert_matches!(
            &lesson.scenes[1].parts[1],
            LessonSceneElement::Text(item)
                if item.spans == [LessonTextSpan::Strong("two".to_owned())]
        );
        let expected = lesson
            .command_blocks()
            .last()
            .and_then(|block| block.expected.clone())
            .expect("an answer");
        assert_eq!((expected.text.as_str(), expected.line), ("1 up\n2 up", 23));
        assert_eq!(&lesson.source[expected.range], "1 up\n2 up\n");
        assert_matches!(
            &lesson.command_lines().nth(2).expect("a line").action,
            LessonScriptAction::Command(wait) if matches!(**wait, Command::Wait { .. })
        );
    }

    #[test]
    fn a_question_has_choices_and_a_sentence_for_each_wrong_one() {
        let lesson = lesson(
            "> [!PREDICT] What happens\n> to writes?\n> - [ ] They are `lost`.\n>   No: they are\n>   on both.\n\
             > - [x] They are retried.\n\n```kafkarium\nrun 1s\n```\n",
        );
        let LessonSceneElement::Question(question) = &lesson.scenes[0].parts[0] else {
            panic!("a question")
        };
        assert_eq!(question.text, "What happens to writes?");
        assert_eq!(question.choices[0].text, "They are lost.");
        assert_eq!(question.choices[0].explanation, "No: they are on both.");
        assert_eq!(
            question.choices.iter().map(|choice| choice.is_right).collect::<Vec<_>>(),
            [false, true]
        );
    }

    #[test]
    fn a_quote_in_a_choice_does_not_end_the_question() {
        let lesson = lesson(
            "> [!PREDICT] Why?\n> - [x] A\n> - [ ] B\n>   No.\n> - [ ] C\n>   Never.\n>   > Quoted.\n\nText.\n\n\
             ```kafkarium\nrun 1s\n```\n",
        );
        let [LessonSceneElement::Question(question), LessonSceneElement::Text(after), _] =
            &lesson.scenes[0].parts[..]
        else {
            panic!("a question, a text and commands");
        };
        assert_eq!(
            (question.choices[2].explanation.as_str(), after.is_item),
            ("Never.\n> Quoted.", false)
        );
    }

    #[test]
    fn a_comment_holds_commands_that_no_reader_sees() {
        let lesson = lesson(
            "Told.\n<!-- kafkarium\n# what if\nkill 2\n! expect alive = 3\n----\nalive is 2.\n-->\nTold too.\n\n\
             ```kafkarium\nrun 1s\n```\n",
        );
        let parts = &lesson.scenes[0].parts;
        let [
            LessonSceneElement::Text(_),
            LessonSceneElement::HiddenCommands(aside),
            LessonSceneElement::Text(after),
            LessonSceneElement::Commands(_),
        ] = &parts[..]
        else {
            panic!("{parts:?}")
        };
        let lines: Vec<(usize, &str)> =
            aside.lines.iter().map(|line| (line.number, line.text.as_str())).collect();
        assert_eq!(lines, [(11, "kill 2"), (12, "! expect alive = 3")]);
        let expected = aside.expected.as_ref().expect("an answer");
        assert_eq!((expected.line, expected.text.as_str()), (14, "alive is 2."));
        assert_eq!(&lesson.source[expected.range.clone()], "alive is 2.\n");
        assert_eq!((after.text().as_str(), lesson.command_lines().count()), ("Told too.", 1));
        let wrong = |comment: &str| parse_error(&format!("{HEADER}Told.\n{comment}\n"));
        assert!(wrong("<!-- kafkarium\nkill 1").starts_with("a.md:9: the comment has no end"));
        assert!(wrong("<!-- kafkarium\nfocus cluster\n-->").contains("an aside has no reader"));
        assert!(wrong("<!-- kafkarium\n-->").contains("a block without commands"));
    }

    #[test]
    fn an_incident_that_lacks_a_part_is_refused_with_its_name() {
        let source = &crate::incidents()[0].source;
        let error = |from: &str, to: &str| parse_error(&source.replacen(from, to, 1));
        assert!(
            error("kafkarium solution", "kafkarium wrong")
                .ends_with("an incident needs a block `kafkarium solution`")
        );
        assert!(
            error("kafkarium setup", "kafkarium")
                .ends_with("a second word in every tag, and no [!PREDICT]")
        );
        assert!(
            error("kafkarium setup", "kafkarium start")
                .contains("`start` is not a block of an incident")
        );
        assert!(error("check\n#", "check\n\n#").contains("a check begins with its requirement"));
        assert!(
            error("kafkarium symptom", "kafkarium check")
                .ends_with("`kafkarium symptom` for its standard checks")
        );
        assert!(
            error("checks: standard", "checks: standard except speed")
                .contains("`speed` is not a standard check")
        );
        assert!(error("`broker {a}`", "`broker 7`").contains("the incident has no broker 7"));
        assert_eq!(
            parse_error("---\nvary: a from 1\n---\n```kafkarium\nkill {a}\n```\n"),
            "a.md:2: only an incident has variables"
        );
    }

    #[test]
    fn all_wrong_lines_are_reported_in_one_run() {
        let source = "---\nbrokers: 6\nno field\nseed: x\n---\n```kafkarium\nkil 2\nrun 1s\n\
                      wait healthy\n```\n> [!PREDICT] Who?\n> - [ ] I.\n> - [x] You.\n\n\
                      <!-- kafkarium\nsleep 1s\n-->\n```kafkarium\nquit\nheal\n";
        let message = parse_error(source);
        let lines = message.lines().map(|line| line.split(':').nth(1).expect("a number"));
        assert_eq!(Vec::from_iter(lines), ["2", "3", "4", "7", "9", "12", "16", "18"], "{message}");

        let message = parse_error(&format!("```kafkarium\n{}```\n", "kil 2\n".repeat(103)));
        assert_eq!(message.lines().count(), ERRORS_MAX + 1);
        assert!(message.ends_with("a.md: and 3 more"), "{message}");
    }

    #[test]
    fn an_error_has_its_line_and_the_nearest_command() {
        assert!(parse_error("Hello.\n").contains("no block is tagged `kafkarium`"));
        let bare =
            parse_lesson("a.md", "```kafkarium\nkill 1\n```\n").expect("the header is optional");
        assert_eq!((bare.title.as_str(), bare.brokers), ("a", 3));
        assert!(parse_error("```kafkarium\nsleep 1s\n```\n").ends_with("did you mean `run`?"));
        let message = parse_error(&format!("{HEADER}```kafkarium\nrun 1s\nkil 2\n```\n"));
        assert_eq!(message, "a.md:10: no such command `kil`: did you mean `kill`?");
        assert!(parse_error(&format!("{HEADER}Text only.\n")).contains("nothing happens"));
        assert!(
            parse_error(&format!("{HEADER}> [!PREDICT] Who?\n> - [ ] I.\n> - [x] You.\n"))
                .contains("say why")
        );
        assert!(
            parse_error(&format!("{HEADER}```kafkarium\nquit\n```\n")).contains("about a console")
        );
        assert!(
            parse_error(&format!("{HEADER}```kafkarium\n! run 2s\n```\n"))
                .contains("only a command can be refused")
        );
    }

    #[test]
    fn what_an_editor_or_a_web_page_has_added_to_a_block_is_named() {
        for (line, named) in [
            ("$ kill 1", "begins with `$ `"),
            ("produce t \\\n  --value a", "a backslash at the end"),
            ("run 1s \\", "a backslash at the end"),
            ("run\u{a0}1s", "non-breaking space"),
            ("run 1s\u{200b}", "zero-width space"),
            ("focus scene t high–watermark", "long dash"),
            ("! produce t --value “a b”", "curly quote"),
        ] {
            let error = parse_error(&format!("```kafkarium\n{line}\n```\n"));
            assert!(error.starts_with("a.md:2: ") && error.contains(named), "{error}");
        }
    }

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config {
            failure_persistence: None,
            ..Default::default()
        })]

        #[test]
        #[ignore = "slow"]
        fn a_changed_lesson_is_parsed_or_refused(
            place in proptest::prelude::any::<proptest::sample::Index>(),
            word in "[-{}`#*:=.ß0-9a\n ]{0,22}",
        ) {
            let mut words: Vec<&str> = include_str!("../../../demos/leader-failover.md").split_inclusive([' ', '\n']).collect();
            *place.get_mut(&mut words) = &word;
            if let Err(error) = parse_lesson("changed.md", &words.concat()) {
                proptest::prop_assert!(error.to_string().contains("changed.md"), "{}", error);
            }
        }
    }
}
