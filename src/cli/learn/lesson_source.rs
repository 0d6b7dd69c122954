//! Finds a lesson by its name, or reads it from a file.

use super::open_target::OpenTarget;
use crate::cli::common::input::read_text_file;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use kafkarium_lessons::parse_builtin;
use kafkarium_text::FileSizeLimit;
use kafkarium_view::lesson_model::Lesson;
use std::path::Path;

/// Finds a lesson by its name or its file.
pub(crate) fn find_lesson(name: &str) -> Result<Lesson, CliError> {
    read_lesson(name).map_err(|failure| match OpenTarget::detect(Path::new(name)) {
        Some(OpenTarget::Lesson) | None => failure,
        Some(other) => CliError { reason: other.hint(name), ..failure },
    })
}

/// Refuses a lesson with a line that only real brokers can run, before it starts in the simulator.
pub(crate) fn check_simulated(lesson: &Lesson) -> CliResult {
    kafkarium_player::simulator_refusal(lesson).map_or(Ok(()), |error| Err(CliError::usage(error)))
}

/// Parses the built-in lesson with this name, or else the file at this path.
fn read_lesson(name: &str) -> Result<Lesson, CliError> {
    let is_file = name.ends_with(".md") || name.contains('/');
    if !is_file && let Some(lesson) = parse_builtin(name) {
        return Ok(lesson);
    }

    let page =
        read_text_file(Path::new(name), FileSizeLimit::COMMANDS).map_err(
            |failure| match failure.status {
                ExitStatus::NoInput if !is_file => {
                    let hint = kafkarium_lessons::nearest_lesson_name(name)
                        .map(|nearest| format!("did you mean `{nearest}`? "));
                    let reason = format!(
                        "there is no lesson `{name}`: {}`kafkarium lessons` lists them",
                        hint.unwrap_or_default()
                    );
                    CliError::new(ExitStatus::NoInput, reason)
                }
                _ => failure,
            },
        )?;

    kafkarium_player::parse_lesson(name, &page.text).map_err(CliError::usage)
}
