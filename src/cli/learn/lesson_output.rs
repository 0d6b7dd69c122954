//! Plays a lesson without a console: prints it as lines, or checks it.
//!
//! Not here: the cluster that it runs on (`play`, `play_attached`).

use super::sim_progress;
use crate::cli::common::input::read_answer;
use crate::cli::common::output;
use crate::cli::exit::{CliError, CliResult};
use kafkarium_base::format::format_counted_noun;
use kafkarium_command::Command;
use kafkarium_lessons::next_lesson;
use kafkarium_player::{LessonHost, LessonMismatch, LessonPlayer};
use kafkarium_tui::plain::lesson;
use kafkarium_view::lesson_model::{
    Lesson, LessonSceneElement, LessonScriptAction, ShownLessonPart,
};
use std::io::{self, IsTerminal};
use std::sync::Arc;
use std::time::Instant;

/// Plays a lesson, and prints it as lines.
pub(crate) fn print_lesson(lesson: Lesson, host: &mut dyn LessonHost) -> CliResult {
    let mut player = LessonPlayer::new(Arc::new(lesson));
    let print = |passage: &ShownLessonPart, host: &dyn LessonHost| {
        output::print_text(&lesson::format_lesson_part(passage))
            .and_then(|()| ask_question(passage, host))
    };
    match play_to_end(&mut player, host, print)? {
        Some(mismatch) => Err(CliError::failed(mismatch)),
        None => Ok(()),
    }
}

/// Prints the built-in lesson that follows the one with this name, if there is one.
pub(crate) fn print_next_lesson(name: &str) -> CliResult {
    let Some(next) = next_lesson(name) else { return Ok(()) };
    output::print_text(&format!(
        "\nNext: {}. You learn {}.\n  kafkarium play {}",
        next.title, next.teaches, next.name
    ))
}

/// Names the fields of a lesson's header that have no effect, on standard error.
pub(crate) fn print_ignored_fields(lesson: &Lesson) {
    if !lesson.ignored_fields.is_empty() {
        let fields = lesson.ignored_fields.join(", ");
        output::print_notice(&format!(
            "kafkarium: {}: ignored in the header: {fields}",
            lesson.file
        ));
    }
}

/// Plays a lesson, and prints whether it holds.
pub(crate) fn check_lesson(lesson: Lesson, host: &mut dyn LessonHost) -> Result<bool, CliError> {
    let name = lesson.name.clone();
    let started_at = Instant::now();
    let mut player = LessonPlayer::new(Arc::new(lesson));
    let mismatch = play_to_end(&mut player, host, |_, _| Ok(()))?;
    let text = match &mismatch {
        None => {
            let (_, steps) = player.progress();
            let passed = host.elapsed().as_secs_f64();
            let took = started_at.elapsed().as_secs_f64();
            format!(
                "ok  {name:<28} {steps:>3} steps, {passed:>6.1} s of cluster time in {took:.2} s"
            )
        }
        Some(mismatch) => format!("NO  {name}\n{mismatch}"),
    };
    output::print_text(&text)?;
    Ok(mismatch.is_none())
}

pub(crate) fn play_to_end(
    player: &mut LessonPlayer,
    host: &mut dyn LessonHost,
    mut on_passage: impl FnMut(&ShownLessonPart, &dyn LessonHost) -> CliResult,
) -> Result<Option<LessonMismatch>, CliError> {
    loop {
        let label = player
            .next_line()
            .map_or_else(|| player.lesson().file.clone(), |line| format!("`{}`", line.text));
        match sim_progress::while_running(&label, || player.play_next(host)) {
            // The step has failed, or not, only because the user has left.
            _ if host.is_stopped() => return Err(CliError::failed("")),
            Some(Ok(passage)) => on_passage(&passage, host)?,
            Some(Err(mismatch)) => return Ok(Some(mismatch)),
            None => return Ok(None),
        }
    }
}

/// Waits for an answer at a terminal, and prints the right one.
fn ask_question(passage: &ShownLessonPart, host: &dyn LessonHost) -> CliResult {
    let ShownLessonPart::Question(question) = passage else { return Ok(()) };
    let mut chosen = None;
    if io::stdin().is_terminal() {
        output::print_notice(&lesson::format_answer_prompt(question));
        chosen = read_answer(|| host.is_stopped())?
            .and_then(|line| lesson::parse_choice(&line, question));
    }
    if host.is_stopped() {
        return Ok(());
    }
    output::print_text(&lesson::format_correct_answer(question, chosen))
}

/// How far `play --check` has got, for the message after a signal.
pub(super) fn format_check_progress(passed: usize, failed: usize, total: usize) -> String {
    let lessons = format_counted_noun(total, "lesson");
    format!("{} of {lessons} checked, {passed} passed, {failed} failed", passed + failed)
}

/// Removes the expected tables of groups, transactions and pipelines. The seed decides their
/// coordinators, producer ids and progress, and the first difference would end the check before the
/// claims that follow.
pub(crate) fn remove_seed_dependent_outputs(lesson: &mut Lesson) {
    for part in lesson.scenes.iter_mut().flat_map(|scene| &mut scene.parts) {
        if let LessonSceneElement::Commands(block) = part
            && let Some(last) = block.lines.last()
            && let LessonScriptAction::Command(command) = &last.action
            && let Command::Group(_) | Command::Transaction(_) | Command::Pipelines { .. } =
                **command
        {
            block.expected = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::learn::lesson_source::find_lesson;

    #[test]
    fn another_seed_still_has_to_print_the_same_records() {
        let compared_commands = |lesson: &Lesson| -> Vec<String> {
            let compared = lesson.command_blocks().filter(|block| block.expected.is_some());
            let lines = compared.filter_map(|block| block.lines.last());
            lines.filter_map(|line| line.text.split(' ').next()).map(str::to_owned).collect()
        };
        let mut lesson = find_lesson("at-most-at-least").expect("a built-in lesson");
        assert_eq!(compared_commands(&lesson), ["consume", "consume", "group", "group"]);

        remove_seed_dependent_outputs(&mut lesson);
        assert_eq!(compared_commands(&lesson), ["consume", "consume"]);
    }
}
