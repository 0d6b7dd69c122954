//! The reader's progress in a lesson: the text so far, questions and answers.
//!
//! Invariants: the text appears up to the next pause: before a command, at a question, and before a
//! new scene. A question counts once for the score, when its answer is shown.
//!
//! Not here: how time passes during a command (`sim_lesson`, `live_lesson.rs`).

use super::host::LessonHost;
use super::play::{LessonMismatch, LessonPlayer, LessonStepKind};
use kafkarium_command::{BrokerSelector, Command};
use kafkarium_lessons::{first_topic, named_topic};
use kafkarium_sim::world::chunked_list::ChunkedList;
use kafkarium_view::lesson_model::{
    Lesson, LessonFocus, LessonScriptAction, LessonScriptLine, ShownLessonPart,
};
use kafkarium_view::{LessonPage, LessonState, LessonView, PartitionName};
use std::sync::Arc;

/// A reader's progress in a lesson: the pages so far, the state and the score.
#[derive(Debug, Clone)]
pub struct LessonSession {
    player: LessonPlayer,
    /// The text so far, with its scene. The copies at earlier stops share it.
    pages: ChunkedList<(usize, LessonPage)>,
    state: LessonState,
    right_answers: u32,
    given_answers: u32,
    focus: LessonFocus,
    /// The lesson sets no focus, so the picture shows the topic that a line has named last.
    follows_commands: bool,
    pace_permille: u32,
    /// There is new text or output since the reader continued.
    has_unread: bool,
}

impl LessonSession {
    /// A lesson at its beginning.
    pub fn new(lesson: Arc<Lesson>) -> LessonSession {
        LessonSession {
            focus: initial_focus(&lesson),
            follows_commands: explicit_focus(&lesson).is_none(),
            player: LessonPlayer::without_asides(lesson),
            pages: ChunkedList::default(),
            state: LessonState::Waiting,
            right_answers: 0,
            given_answers: 0,
            pace_permille: 1_000,
            has_unread: false,
        }
    }

    pub fn state(&self) -> &LessonState {
        &self.state
    }

    /// How fast time should pass for the reader, in thousandths.
    pub(crate) fn pace_permille(&self) -> u32 {
        self.pace_permille
    }

    /// Marks everything so far as read.
    pub(crate) fn mark_all_read(&mut self) {
        self.has_unread = false;
    }

    /// The reader chooses an answer.
    pub(crate) fn choose_answer(&mut self, choice: usize) {
        if let (LessonState::Asking, Some((_, page))) = (&self.state, self.pages.last_mut())
            && let ShownLessonPart::Question(question) = &page.part
            && choice < question.choices.len()
        {
            page.chosen = Some(choice);
        }
    }

    /// Shows the right answer.
    pub(crate) fn reveal_answer(&mut self) {
        if let Some((_, page)) = self.pages.last_mut()
            && let ShownLessonPart::Question(question) = &page.part
        {
            page.is_revealed = true;
            if let Some(chosen) = page.chosen {
                self.right_answers += u32::from(question.choices[chosen].is_right);
                self.given_answers += 1;
            }
        }
        self.state = LessonState::Waiting;
    }

    /// Begins the next line, and returns it; `None` if text comes next.
    pub(crate) fn begin_line(&mut self) -> Option<LessonScriptLine> {
        let LessonStepKind::Line(line) = self.player.next_step_kind() else { return None };
        let line = line.clone();
        match &line.action {
            LessonScriptAction::LessonFocus(focus) => self.focus = focus.clone(),
            LessonScriptAction::Pace(permille) => self.pace_permille = *permille,
            _ => {}
        }
        if self.follows_commands
            && let Some(topic) = named_topic(self.player.lesson(), &line)
        {
            self.focus = LessonFocus::Scene(topic.into(), Vec::new());
        }

        self.state = LessonState::Running(line.text.clone());
        Some(line)
    }

    /// Whether a line is being executed.
    pub(crate) fn is_line_running(&self) -> bool {
        matches!(self.state, LessonState::Running(_))
    }

    /// Plays the line that was begun.
    pub(crate) fn play_line(&mut self, host: &mut dyn LessonHost) {
        let step = self.player.play_next(host);
        self.record_step(step);
    }

    /// Marks the line that was begun as played: the caller has let its time pass.
    pub(crate) fn mark_line_played(&mut self, host: &dyn LessonHost) {
        let step = self.player.mark_line_played(host);
        self.record_step(step);
    }

    /// Shows text up to the next stop. True if there is nothing to read: the lesson continues with
    /// the next line.
    pub(crate) fn show_text_until_stop(&mut self, host: &mut dyn LessonHost) -> bool {
        loop {
            match self.player.next_step_kind() {
                LessonStepKind::Line(_) => {
                    self.state = LessonState::Waiting;
                    return !self.has_unread;
                }
                // The end of a scene is read before the next one covers it.
                LessonStepKind::Scene if self.has_unread => {
                    self.state = LessonState::Waiting;
                    return false;
                }
                LessonStepKind::End => {
                    self.state = LessonState::Finished;
                    return false;
                }
                LessonStepKind::Scene | LessonStepKind::Text | LessonStepKind::Question => {
                    let step = self.player.play_next(host);
                    self.state = LessonState::Waiting;
                    self.record_step(step);

                    // A question or a mismatch has changed the state.
                    if self.state != LessonState::Waiting {
                        return false;
                    }
                }
            }
        }
    }

    /// Adds the page of a step that was played, or ends the lesson.
    fn record_step(&mut self, step: Option<Result<ShownLessonPart, LessonMismatch>>) {
        match step {
            None => self.state = LessonState::Finished,
            Some(Err(mismatch)) => self.state = LessonState::Broken(mismatch.to_string()),
            Some(Ok(passage)) => {
                self.has_unread |= !matches!(passage, ShownLessonPart::LessonScene(_));
                if matches!(passage, ShownLessonPart::Question(_)) {
                    self.state = LessonState::Asking;
                }

                let page = LessonPage { part: passage, chosen: None, is_revealed: false };
                self.pages.push((self.player.scene_index(), page));
            }
        }
    }

    /// The view of it on a cluster that is paused for its reader.
    pub fn view(&self) -> LessonView {
        let scene = self.pages.last().map_or(0, |(scene, _)| *scene);
        let pages = self
            .pages
            .iter()
            .filter(|(of, _)| *of == scene)
            .map(|(_, page)| page.clone())
            .collect();

        LessonView {
            lesson: Arc::clone(self.player.lesson()),
            scene,
            pages,
            state: self.state.clone(),
            progress: self.player.progress(),
            score: (self.right_answers, self.given_answers),
            focus: self.focus.clone(),
            can_go_back: false,
            is_away: false,
            allows_experiments: false,
            stopped_at_ms: None,
            incident: None,
        }
    }
}

/// The first focus that a lesson sets.
fn explicit_focus(lesson: &Lesson) -> Option<LessonFocus> {
    lesson.command_lines().find_map(|line| match &line.action {
        LessonScriptAction::LessonFocus(focus) => Some(focus.clone()),
        _ => None,
    })
}

/// The focus at the beginning: the first that the lesson sets, else the scene of its first topic,
/// else the first partition that it names. A focus on another topic than the first one would leave
/// the pages before it empty, so it begins at its line.
fn initial_focus(lesson: &Lesson) -> LessonFocus {
    let partition = lesson.command_lines().find_map(|line| {
        let LessonScriptAction::Command(command) = &line.action else { return None };
        let partition = match &**command {
            Command::Wait { predicate, .. } | Command::Expect { predicate } => {
                predicate.partition()?
            }
            Command::Kill { who: BrokerSelector::LeaderOf(partition) } => partition,
            _ => return None,
        };
        Some(LessonFocus::Partition(PartitionName::new(&partition.topic, partition.partition)))
    });

    let topic = first_topic(lesson);
    let is_on_other_topic = |focus: &LessonFocus| match (focus, topic) {
        (LessonFocus::Scene(shown, _), Some(first)) => **shown != *first,
        (LessonFocus::Partition(shown), Some(first)) => *shown.topic != *first,
        _ => false,
    };
    let explicit = explicit_focus(lesson).filter(|focus| !is_on_other_topic(focus));
    let scene = topic.map(|topic| LessonFocus::Scene(topic.into(), Vec::new()));

    explicit.or(scene).or(partition).unwrap_or(LessonFocus::Cluster)
}
