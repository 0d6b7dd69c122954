//! Plays a lesson on a cluster, one part at a time: a heading, a paragraph, a command, a question.
//!
//! Invariants: a part that the cluster contradicts is a [`LessonMismatch`], and ends the lesson. On
//! a simulated cluster the output has to match exactly, elsewhere within the host's
//! [timeout](LessonHost::output_match_timeout). Hidden commands change nothing: they run on a copy
//! of the cluster, or, where no copy is possible, only if they only read.
//!
//! Not here: the display, and the reader's speed.

use super::host::LessonHost;
use kafkarium_base::format::format_counted_noun;
use kafkarium_command::{Command, Reply};
use kafkarium_lessons::{LessonParseError, find_script_line};
use kafkarium_view::lesson_model::{
    Lesson, LessonCommandBlock, LessonSceneElement, LessonScriptAction, LessonScriptLine,
    LessonTextSpan, Paragraph, ShownLessonPart,
};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// The interval between checks on a host that is not deterministic.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The kind of a lesson's next step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LessonStepKind<'a> {
    /// A heading.
    Scene,
    /// A paragraph.
    Text,
    /// A command, or time that passes.
    Line(&'a LessonScriptLine),
    /// Something is asked.
    Question,
    /// Nothing.
    End,
}

/// A difference between what a lesson expects and what the cluster does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LessonMismatch {
    /// The lesson's file.
    pub file: String,
    /// The line, from 1.
    pub line: usize,
    /// What the lesson expects.
    pub expected: String,
    /// What the cluster shows.
    pub actual: String,
    /// The seed of the simulated cluster; `None` on a live one.
    pub seed: Option<u64>,
    /// The state of the cluster in one line, if a condition is what differs.
    pub headline: Option<String>,
}

impl fmt::Display for LessonMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = |f: &mut fmt::Formatter<'_>, what: &str, text: &str| {
            if text.contains('\n') {
                write!(f, "\n  {what}:\n    {}", text.replace('\n', "\n    "))
            } else {
                write!(f, "\n  {what}: {text}")
            }
        };

        write!(f, "{}:{}: the cluster differs from the lesson", self.file, self.line)?;
        lines(f, "expected", &self.expected)?;
        lines(f, "seen", &self.actual)?;
        if let Some(seed) = self.seed {
            write!(f, "\n  seed: {seed}")?;
        }
        match &self.headline {
            Some(headline) => lines(f, "cluster", headline),
            None => Ok(()),
        }
    }
}

/// The position of a step: its scene, its part, and its line in a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LessonStepIndex {
    Scene(usize),
    Part(usize, usize),
    Line(usize, usize, usize),
}

/// The position of an aside: a block of hidden commands, which only a check of the lesson runs.
#[derive(Debug, Clone, Copy)]
struct AsideIndex {
    /// How many steps come before it.
    after_steps: usize,
    scene: usize,
    part: usize,
}

/// Plays a lesson step by step on a host, and checks its claims and expected outputs.
#[derive(Debug, Clone)]
pub struct LessonPlayer {
    lesson: Arc<Lesson>,
    steps: Arc<[LessonStepIndex]>,
    /// In the order of the steps that they follow.
    asides: Vec<AsideIndex>,
    /// The index of the next step, which is also the number of played ones.
    next_step: usize,
    /// Whether output is stored instead of compared.
    records_outputs: bool,
    /// Each stored output, with the bytes of the lesson's source that it replaces.
    outputs: Vec<(Range<usize>, String)>,
}

impl LessonPlayer {
    /// A player at the start of a lesson.
    pub fn new(lesson: Arc<Lesson>) -> LessonPlayer {
        let mut steps = Vec::new();
        let mut asides = Vec::new();
        for (scene_at, scene) in lesson.scenes.iter().enumerate() {
            steps.push(LessonStepIndex::Scene(scene_at));
            for (part_at, part) in scene.parts.iter().enumerate() {
                match part {
                    LessonSceneElement::Commands(block) => {
                        steps.extend(
                            (0..block.lines.len())
                                .map(|line| LessonStepIndex::Line(scene_at, part_at, line)),
                        );
                    }
                    LessonSceneElement::Text(_) | LessonSceneElement::Question(_) => {
                        steps.push(LessonStepIndex::Part(scene_at, part_at))
                    }
                    LessonSceneElement::HiddenCommands(_) => asides.push(AsideIndex {
                        after_steps: steps.len(),
                        scene: scene_at,
                        part: part_at,
                    }),
                }
            }
        }

        LessonPlayer {
            lesson,
            steps: steps.into(),
            asides,
            next_step: 0,
            records_outputs: false,
            outputs: Vec::new(),
        }
    }

    /// A player that records the cluster's outputs for [`LessonPlayer::updated_source`] instead of
    /// comparing them.
    pub fn for_output_capture(lesson: Arc<Lesson>) -> LessonPlayer {
        LessonPlayer { records_outputs: true, ..LessonPlayer::new(lesson) }
    }

    /// The same without asides, which would delay a reader: only a check of the lesson needs them.
    pub(crate) fn without_asides(lesson: Arc<Lesson>) -> LessonPlayer {
        LessonPlayer { asides: Vec::new(), ..LessonPlayer::new(lesson) }
    }

    pub fn lesson(&self) -> &Arc<Lesson> {
        &self.lesson
    }

    /// How many steps were played, and how many there are.
    pub fn progress(&self) -> (usize, usize) {
        (self.next_step, self.steps.len())
    }

    /// The kind of the next step.
    pub(crate) fn next_step_kind(&self) -> LessonStepKind<'_> {
        let Some(step) = self.steps.get(self.next_step) else { return LessonStepKind::End };

        match *step {
            LessonStepIndex::Scene(_) => LessonStepKind::Scene,
            LessonStepIndex::Part(scene, part) => match &self.lesson.scenes[scene].parts[part] {
                LessonSceneElement::Question(_) => LessonStepKind::Question,
                LessonSceneElement::Text(_)
                | LessonSceneElement::Commands(_)
                | LessonSceneElement::HiddenCommands(_) => LessonStepKind::Text,
            },
            LessonStepIndex::Line(scene, part, line) => {
                match &self.lesson.scenes[scene].parts[part] {
                    LessonSceneElement::Commands(block) => LessonStepKind::Line(&block.lines[line]),
                    LessonSceneElement::Text(_)
                    | LessonSceneElement::Question(_)
                    | LessonSceneElement::HiddenCommands(_) => {
                        unreachable!("only a block has lines")
                    }
                }
            }
        }
    }

    /// The line that the next step runs; `None` if that step is text.
    pub fn next_line(&self) -> Option<&LessonScriptLine> {
        if let LessonStepKind::Line(line) = self.next_step_kind() { Some(line) } else { None }
    }

    /// The index of the scene of the last played step.
    pub(crate) fn scene_index(&self) -> usize {
        match self.steps[self.next_step.saturating_sub(1)] {
            LessonStepIndex::Scene(scene)
            | LessonStepIndex::Part(scene, _)
            | LessonStepIndex::Line(scene, ..) => scene,
        }
    }

    /// Marks the next line as played: the caller has let its time pass. `None` if the next step is
    /// no line.
    ///
    /// # Errors
    /// If a rule was broken meanwhile.
    pub(crate) fn mark_line_played(
        &mut self,
        host: &dyn LessonHost,
    ) -> Option<Result<ShownLessonPart, LessonMismatch>> {
        let LessonStepKind::Line(line) = self.next_step_kind() else { return None };
        let shown = ShownLessonPart::Command { line: line.clone(), output: String::new() };
        self.next_step += 1;
        Some(self.fail_on_violation(shown, host))
    }

    /// Returns the part that was played, unless the cluster has broken a rule unexpectedly.
    fn fail_on_violation(
        &self,
        shown: ShownLessonPart,
        host: &dyn LessonHost,
    ) -> Result<ShownLessonPart, LessonMismatch> {
        if let Some(rule) = host.violation()
            && !self.lesson.expects_broken_rule()
        {
            let expected = "every rule of the cluster to hold".to_owned();
            return Err(self.build_mismatch(line_number(&shown), expected, rule.to_string(), host));
        }
        Ok(shown)
    }

    /// Plays the next step; `None` at the end.
    ///
    /// # Errors
    /// If the cluster contradicts the lesson.
    pub fn play_next(
        &mut self,
        host: &mut dyn LessonHost,
    ) -> Option<Result<ShownLessonPart, LessonMismatch>> {
        let step = *self.steps.get(self.next_step)?;
        self.next_step += 1;

        let lesson = Arc::clone(&self.lesson);
        let shown = match step {
            LessonStepIndex::Scene(scene) => {
                Ok(ShownLessonPart::LessonScene(lesson.scenes[scene].title.clone()))
            }
            LessonStepIndex::Part(scene, part) => match &lesson.scenes[scene].parts[part] {
                LessonSceneElement::Text(paragraph) => self.play_paragraph(paragraph, host),
                LessonSceneElement::Question(question) => {
                    Ok(ShownLessonPart::Question(question.clone()))
                }
                LessonSceneElement::Commands(_) | LessonSceneElement::HiddenCommands(_) => {
                    unreachable!("only text and questions")
                }
            },
            LessonStepIndex::Line(scene, part, line) => {
                let LessonSceneElement::Commands(block) = &lesson.scenes[scene].parts[part] else {
                    unreachable!("only a block has lines")
                };
                self.play_line(block, line, host)
            }
        };

        let shown = shown.and_then(|shown| self.fail_on_violation(shown, host));
        Some(shown.and_then(|shown| self.verify_asides(host).map(|()| shown)))
    }

    /// Runs the asides that follow the last step.
    fn verify_asides(&mut self, host: &mut dyn LessonHost) -> Result<(), LessonMismatch> {
        let lesson = Arc::clone(&self.lesson);
        let first = self.asides.partition_point(|aside| aside.after_steps < self.next_step);
        let end = self.asides.partition_point(|aside| aside.after_steps <= self.next_step);

        for index in first..end {
            let AsideIndex { scene, part, .. } = self.asides[index];
            let LessonSceneElement::HiddenCommands(block) = &lesson.scenes[scene].parts[part]
            else {
                unreachable!("only asides are kept")
            };

            // An aside must not change the lesson's cluster.
            let mut copy = host.fork(&lesson);
            if copy.is_none() && !block.lines.iter().all(is_read_only) {
                continue;
            }

            for at in 0..block.lines.len() {
                match &mut copy {
                    Some(copy) => self.play_line(block, at, copy),
                    None => self.play_line(block, at, host),
                }?;
            }
        }
        Ok(())
    }

    /// Plays a block that is not one of the lesson's steps.
    ///
    /// # Errors
    /// At the first line that the cluster contradicts.
    pub(super) fn play_block(
        &mut self,
        block: &LessonCommandBlock,
        host: &mut dyn LessonHost,
    ) -> Result<(), LessonMismatch> {
        for at in 0..block.lines.len() {
            let shown = self.play_line(block, at, host)?;
            self.fail_on_violation(shown, host)?;
        }
        Ok(())
    }

    /// The lesson's source with the recorded outputs.
    ///
    /// # Errors
    /// If an output would replace a command, with its line.
    pub fn updated_source(&self) -> Result<String, LessonParseError> {
        let mut source = self.lesson.source.clone();
        for (range, output) in &self.outputs {
            if let Some((index, text)) = find_script_line(&source[range.clone()], output) {
                return Err(LessonParseError {
                    further: Vec::new(),
                    file: self.lesson.file.clone(),
                    line: source[..range.start].lines().count() + 1 + index,
                    reason: format!(
                        "`{text}` is below `----`, where the output would replace it: move it to \
                         a block of its own, or delete it"
                    ),
                });
            }
        }

        for (range, output) in self.outputs.iter().rev() {
            // In a list, the output is indented like the separator above it.
            let separator = source[..range.start].lines().next_back().unwrap_or_default();
            let indent = &separator[..separator.len() - separator.trim_start().len()];
            let lines: String = output.split('\n').flat_map(|line| [indent, line, "\n"]).collect();
            source.replace_range(range.clone(), &lines);
        }
        Ok(source)
    }

    fn build_mismatch(
        &self,
        line: usize,
        expected: String,
        actual: String,
        host: &dyn LessonHost,
    ) -> LessonMismatch {
        let seed = host.is_deterministic().then_some(self.lesson.seed);
        LessonMismatch {
            file: self.lesson.file.clone(),
            line,
            expected,
            actual,
            seed,
            headline: None,
        }
    }

    /// Plays a paragraph, whose claims have to be true.
    fn play_paragraph(
        &self,
        paragraph: &Paragraph,
        host: &mut dyn LessonHost,
    ) -> Result<ShownLessonPart, LessonMismatch> {
        for span in &paragraph.spans {
            let LessonTextSpan::Claim(claim, _) = span else { continue };

            let mut result = host.check_predicate(claim);
            let end = host.elapsed() + host.output_match_timeout();
            while !result.holds && !host.is_deterministic() && host.elapsed() < end {
                host.advance_time(RETRY_INTERVAL);
                result = host.check_predicate(claim);
            }

            if !result.holds {
                let mismatch =
                    self.build_mismatch(paragraph.line, claim.to_string(), result.observed, host);
                return Err(LessonMismatch { headline: read_headline(host), ..mismatch });
            }
        }
        Ok(ShownLessonPart::Text(paragraph.clone()))
    }

    /// Returns the description of the broken rule, if it is the expected one.
    fn expect_broken_rule(
        &self,
        line: &LessonScriptLine,
        rule: &str,
        host: &dyn LessonHost,
    ) -> Result<String, LessonMismatch> {
        let actual = match host.violation() {
            Some(broken) if rule.is_empty() || rule.eq_ignore_ascii_case(broken.violation.rule) => {
                return Ok(format!("{} is broken", broken.violation.rule));
            }
            Some(other) => other.to_string(),
            None if host.is_deterministic() => "every rule holds".to_owned(),
            None => "only a simulated cluster reports a broken rule".to_owned(),
        };
        Err(self.build_mismatch(line.number, line.text.clone(), actual, host))
    }

    /// Plays a line of a block; the last one's output is compared.
    fn play_line(
        &mut self,
        block: &LessonCommandBlock,
        at: usize,
        host: &mut dyn LessonHost,
    ) -> Result<ShownLessonPart, LessonMismatch> {
        let line = &block.lines[at];
        let is_last = at + 1 == block.lines.len();
        let expected = if is_last { block.expected.as_ref() } else { None };

        let LessonScriptAction::Command(command) = &line.action else {
            let mut output = String::new();
            match &line.action {
                LessonScriptAction::Advance(time) => host.advance_time(*time),
                LessonScriptAction::ExpectBroken(rule) => {
                    output = self.expect_broken_rule(line, rule, host)?
                }
                _ => {}
            }
            return Ok(ShownLessonPart::Command { line: line.clone(), output });
        };

        let execute = |host: &mut dyn LessonHost| {
            LineOutput::from_reply(host.execute((**command).clone()), command, line.must_fail)
        };
        let is_expected = |output: &Result<LineOutput, String>, host: &dyn LessonHost| {
            let agrees = |output: &str| {
                expected.is_none_or(|expected| host.output_matches(line, output, &expected.text))
            };
            output.as_ref().is_ok_and(|output| agrees(&output.compared))
        };

        // Real brokers may need a moment to reach the state that a query is to show.
        let mut output = execute(host);
        let end = host.elapsed() + host.output_match_timeout();
        while !host.is_deterministic()
            && command.is_query()
            && !is_expected(&output, host)
            && host.elapsed() < end
        {
            host.advance_time(RETRY_INTERVAL);
            output = execute(host);
        }

        let is_right = is_expected(&output, host);
        match (output, expected) {
            (Err(reason), _) => {
                let mut mismatch =
                    self.build_mismatch(line.number, line.text.clone(), reason, host);
                if matches!(**command, Command::Wait { .. } | Command::Expect { .. }) {
                    mismatch.headline = read_headline(host);
                }
                Err(mismatch)
            }
            (Ok(output), Some(expected)) if self.records_outputs => {
                self.outputs.push((expected.range.clone(), output.compared));
                Ok(ShownLessonPart::Command { line: line.clone(), output: output.shown })
            }
            (Ok(output), Some(expected)) if !is_right => {
                Err(self.build_mismatch(expected.line, expected.text.clone(), output.shown, host))
            }
            (Ok(output), _) => {
                Ok(ShownLessonPart::Command { line: line.clone(), output: output.shown })
            }
        }
    }
}

/// The first line of `status`, and the partitions that have a problem. It often explains why a
/// condition is false. `None` if the host has no status.
fn read_headline(host: &mut dyn LessonHost) -> Option<String> {
    let status = host.status()?;
    let Some(partitions) = status.partitions else { return Some(status.headline()) };

    let mut parts = vec![status.headline()];
    for (count, problem) in [
        (partitions.leaderless, "without a leader"),
        (partitions.under_replicated, "under-replicated"),
    ] {
        if count > 0 {
            parts.push(format!("{} {problem}", format_counted_noun(count, "partition")));
        }
    }
    Some(parts.join("; "))
}

/// Whether a line changes nothing.
fn is_read_only(line: &LessonScriptLine) -> bool {
    let LessonScriptAction::Command(command) = &line.action else { return false };
    command.is_query() || matches!(**command, Command::Wait { .. })
}

/// The output of a line that the lesson accepts.
struct LineOutput {
    /// What is compared with the lesson's text.
    compared: String,
    /// What the reader sees. It also names the partitions that the command could not finish.
    shown: String,
}

impl LineOutput {
    /// The output in a reply. A lesson continues after a read that lacks some partitions, because
    /// it often reads while brokers are down.
    ///
    /// # Errors
    /// If the command has failed, or has succeeded although it `must_fail`.
    fn from_reply(reply: Reply, command: &Command, must_fail: bool) -> Result<LineOutput, String> {
        match reply {
            Reply::Done { text, .. } if must_fail => {
                Err(format!("it was not refused: {}", trim_lines(&text)))
            }
            Reply::Done { text, warnings, .. }
                if matches!(command, Command::Topic(_)) && command.deletes_data() =>
            {
                let compared = trim_lines(&text);
                let mut shown = compared.clone();
                shown.extend(warnings.iter().map(|warning| format!("\nWarning: {warning}.")));
                Ok(LineOutput { compared, shown })
            }
            Reply::Done { text, compared_text, .. } => {
                let compared = trim_lines(compared_text.as_ref().unwrap_or(&text));
                Ok(LineOutput { compared, shown: trim_lines(&text) })
            }
            Reply::Failed { reason, partial, .. } if must_fail => {
                let compared = partial.map_or_else(|| reason.clone(), |partial| partial.cause);
                Ok(LineOutput { compared, shown: reason })
            }
            Reply::Failed { reason, partial: Some(partial), .. }
                if matches!(command, Command::Consume(_))
                    && !partial.missing_partitions.is_empty() =>
            {
                let compared = trim_lines(&partial.text);
                let shown = format!("{compared}\n{reason}").trim_start().to_owned();
                Ok(LineOutput { compared, shown })
            }
            Reply::Failed { reason, .. } => Err(reason),
        }
    }
}

/// A text without trailing spaces.
fn trim_lines(text: &str) -> String {
    let lines: Vec<&str> = text.lines().map(str::trim_end).collect();
    lines.join("\n").trim_end().to_owned()
}

fn line_number(shown: &ShownLessonPart) -> usize {
    match shown {
        ShownLessonPart::LessonScene(_) => 1,
        ShownLessonPart::Text(paragraph) => paragraph.line,
        ShownLessonPart::Command { line, .. } => line.number,
        ShownLessonPart::Question(question) => question.line,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{initial_timeline, is_same_output};
    use std::assert_matches;

    const LESSON: &str = "---\ntitle: The leader dies\nteaches: election\nneeds: 3 brokers\nseed: 7\n---\n\
        Every partition has one leader.\n\n```kafkarium\ntopic create orders --partitions 1 --replicas 3\n\
        wait isr orders-0 = 1,2,3 --within 5s\n```\n\
        Nobody is missing: `under-replicated = 0`.\n\n```kafkarium\nkill leader of orders-0\n\
        wait leader orders-0 != none --within 10s\nexpect alive = 2\n----\nalive is 2.\n```\n";

    fn play(source: &str) -> (Vec<ShownLessonPart>, Option<LessonMismatch>, LessonPlayer) {
        let lesson = Arc::new(
            kafkarium_lessons::parse_lesson("demos/a.md", source)
                .unwrap_or_else(|mistake| panic!("{mistake}")),
        );
        let mut host = initial_timeline(&lesson);
        let mut player = LessonPlayer::new(lesson);
        let mut parts = Vec::new();
        while let Some(step) = player.play_next(&mut host) {
            match step {
                Ok(step) => parts.push(step),
                Err(mismatch) => return (parts, Some(mismatch), player),
            }
        }
        (parts, None, player)
    }

    #[test]
    fn a_lesson_names_the_partitions_that_it_could_not_read_and_goes_on() {
        let (shown, mismatch, _) = play(
            "---\ntitle: Offline\nteaches: leaders\nneeds: 3 brokers\nseed: 7\n---\n\
             One partition is offline.\n\n```kafkarium\ntopic create orders --assignment 1,3\n\
             produce orders --partition 0 --value tea\nkill 3\nconsume orders\n----\n\
             orders-0@0 tea\n```\n```kafkarium\n! consume orders --partition 1\n----\n\
             orders: no leader answers\n```\n",
        );
        assert_eq!(mismatch, None);

        let expected = "orders-0@0 tea\norders: no leader answers; read 1 record, but could not \
                        finish orders-1";
        let read = &shown[shown.len() - 2];
        assert_matches!(read, ShownLessonPart::Command { output, .. } if output == expected);
    }

    #[test]
    fn pipelines_shows_the_accounts_without_a_console_too() {
        let (shown, mismatch, _) = play(
            "```kafkarium\ntopic create orders --partitions 1\nproduce orders --value tea\n\
             consume orders --group billing --max 1\npipelines billing\n```\n",
        );
        assert_eq!(mismatch, None);
        assert_matches!(
            shown.last(),
            Some(ShownLessonPart::Command { output, .. }) if output.contains("lag by topic")
        );
    }

    #[test]
    fn a_false_condition_ends_with_the_state_of_the_cluster() {
        for check in ["wait leader orders-0 = 3 --within 1s", "expect leader orders-0 = 3"] {
            let (_, mismatch, _) = play(&format!(
                "```kafkarium\ntopic create orders --assignment 1:2:3\nkill 1\nkill 2\nrun 3s\n\
                 {check}\n```\n"
            ));
            let shown = mismatch.expect("no election without a quorum").to_string();
            let headline = "cluster: 1 of 3 brokers are up, there is no controller; 1 partition \
                            without a leader; 1 partition under-replicated";
            assert!(shown.ends_with(headline), "{shown}");
        }
    }

    #[test]
    fn trailing_whitespace_is_ignored() {
        assert!(is_same_output("1 up\n2 up", "1 up  \n2 up\t"));
        assert!(
            !is_same_output("1 up\n2 up", "1 up\n 2 up") && !is_same_output("1 up\n2 up", "1 up")
        );
    }

    #[test]
    fn a_correct_lesson_plays_to_its_end_deterministically() {
        let (shown, mismatch, player) = play(LESSON);
        assert_eq!((mismatch, player.progress()), (None, (8, 8)));
        assert_matches!(
            &shown[0],
            ShownLessonPart::LessonScene(title) if title == "The leader dies"
        );
        assert_matches!(
            &shown[7],
            ShownLessonPart::Command { output, .. } if output == "alive is 2."
        );
        assert_eq!(shown, play(LESSON).0);
    }

    #[test]
    fn a_wrong_claim_output_or_command_is_reported_with_line_and_seed() {
        let (_, mismatch, _) =
            play(&LESSON.replace("under-replicated = 0", "under-replicated = 1"));
        let shown = mismatch.expect("a claim that is not true").to_string();
        let (shown, headline) = shown.split_once("\n  cluster: ").expect("a headline");
        assert!(
            headline.starts_with("3 of 3 brokers are up") && headline.ends_with("the controller")
        );
        assert_eq!(
            shown,
            "demos/a.md:13: the cluster differs from the lesson\n  expected: under-replicated = 1\n  seen: under-replicated is 0\n  seed: 7"
        );
        let (_, mismatch, _) = play(&LESSON.replace("alive is 2.", "alive is 3."));
        let mismatch = mismatch.expect("another answer");
        assert_eq!((mismatch.line, mismatch.actual.as_str()), (20, "alive is 2."));
        let (_, mismatch, _) = play(&LESSON.replace(
            "expect alive = 2\n----\nalive is 2.",
            "! kill 7\n----\nthere is no broker 7",
        ));
        assert_eq!(mismatch, None, "what has to be refused is");
        let (_, mismatch, _) = play(&LESSON.replace("expect alive = 2", "! expect alive = 2"));
        assert_eq!(mismatch.expect("it is done").actual, "it was not refused: alive is 2.");
        let (shown, mismatch, _) = play(&LESSON.replace("kill leader of orders-0", "kill 7"));
        let mismatch = mismatch.expect("no broker 7");
        assert_eq!((mismatch.line, mismatch.expected.as_str()), (16, "kill 7"));
        assert_eq!(shown.len(), 5, "nothing is played after it");
    }

    #[test]
    fn an_aside_is_tried_on_a_copy_and_changes_nothing() {
        let aside = "<!-- kafkarium\nkill 1\nkill 2\nrun 3s\nexpect alive = 1\n----\nalive is 1.\n-->\n\n```kafkarium\nkill leader";
        let with_aside = LESSON.replace("```kafkarium\nkill leader", aside);
        let (shown, mismatch, player) = play(&with_aside);
        assert_eq!((mismatch, player.progress()), (None, (8, 8)));
        let texts = |shown: &[ShownLessonPart]| -> Vec<String> {
            shown.iter().map(|shown| format!("{shown:?}")).collect()
        };
        let unnumbered = |shown: Vec<ShownLessonPart>| {
            texts(&shown).iter().map(|text| text.len()).collect::<Vec<_>>()
        };
        assert_eq!(
            unnumbered(shown),
            unnumbered(play(LESSON).0),
            "a watched run has the same events"
        );
        let (shown, mismatch, _) = play(&with_aside.replace("alive is 1.", "alive is 2."));
        assert_eq!(
            mismatch.map(|mismatch| (mismatch.line, mismatch.actual)),
            Some((21, "alive is 1.".to_owned()))
        );
        assert_eq!(shown.len(), 4, "the step before it is not shown");
        let lesson = Arc::new(
            kafkarium_lessons::parse_lesson("a.md", &with_aside.replace("alive is 1.", "no"))
                .expect("a demo"),
        );
        let mut host = initial_timeline(&lesson);
        let mut player = LessonPlayer::without_asides(lesson);
        while let Some(step) = player.play_next(&mut host) {
            step.expect("a reader is not kept waiting for asides");
        }
    }

    #[test]
    fn expected_outputs_can_be_updated_from_the_cluster() {
        let wrong = LESSON.replace("alive is 2.", "to be\nseen");
        let lesson = Arc::new(kafkarium_lessons::parse_lesson("a.md", &wrong).expect("a demo"));
        let mut host = initial_timeline(&lesson);
        let mut player = LessonPlayer::for_output_capture(lesson);
        while let Some(step) = player.play_next(&mut host) {
            step.unwrap_or_else(|mismatch| panic!("{mismatch}"));
        }
        assert_eq!(player.updated_source().as_deref(), Ok(LESSON));
    }

    #[test]
    fn an_update_replaces_no_line_of_the_script() {
        let update = |source: &str| {
            let lesson = Arc::new(kafkarium_lessons::parse_lesson("a.md", source).expect("a demo"));
            let mut host = initial_timeline(&lesson);
            let mut player = LessonPlayer::for_output_capture(lesson);
            while let Some(step) = player.play_next(&mut host) {
                step.unwrap_or_else(|mismatch| panic!("{mismatch}"));
            }
            player.updated_source().map_err(|error| error.line)
        };

        for added in
            ["kill 1", "! start 9", "run 2s", "# later", "----", "produce t --value 'a\nb'"]
        {
            let source = LESSON.replace("alive is 2.\n", &format!("alive is 2.\n\n{added}\n"));
            assert_eq!(update(&source), Err(22), "{added}");
        }
    }
}
