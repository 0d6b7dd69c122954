//! `play --record` and `play --screenshots` without a terminal: draws the console while the
//! simulator plays a lesson.
//!
//! Invariants: the wall clock has no influence. A lesson writes files only into the folder that the
//! command line names.
//!
//! Not here: the formats (`kafkarium_tui::terminal::animation`).

use super::sim_progress;
use crate::cli::common::output;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use kafkarium_player::build_forward_only_sim;
use kafkarium_tui::draw::draw_for_file;
use kafkarium_tui::driver::{ConsoleModelDriver, render_screenshot};
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::model::Model;
use kafkarium_tui::model::Screen;
use kafkarium_tui::msg::Msg;
use kafkarium_tui::screens::learn::PageText;
use kafkarium_tui::terminal::animation::Animation;
use kafkarium_tui::terminal::formats::is_svg;
use kafkarium_tui::terminal::run::ConsoleOptions;
use kafkarium_tui::theme::{Theme, ThemeName};
use kafkarium_view::lesson_model::Lesson;
use kafkarium_view::{LessonReaderAction, LessonState};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use unicode_width::UnicodeWidthStr;

/// The duration of a frame while time passes, in milliseconds.
const FRAME_MS: u64 = 125;
/// How long a page stays, in milliseconds, without the time to read it.
const PAGE_MS: u64 = 1_500;
/// The time to read a new word, in milliseconds.
const WORD_MS: u64 = 250;
/// The time to look at a command or a row of its reply, in milliseconds.
const COMMAND_ROW_MS: u64 = 250;
/// The columns of a word in a script without blanks: two wide letters.
const WORD_COLUMNS: usize = 4;

/// The default size, in columns and rows.
pub(crate) const DEFAULT_SIZE: (u16, u16) = (132, 32);

/// Parses `COLUMNSxROWS`.
pub(crate) fn parse_size(text: &str) -> Result<(u16, u16), String> {
    let size = text
        .split_once('x')
        .and_then(|(columns, rows)| columns.parse().ok().zip(rows.parse().ok()));
    size.filter(|size| matches!(size, (60..=300, 16..=100)))
        .ok_or_else(|| "write a size from 60x16 to 300x100".to_owned())
}

/// Plays lessons into the file of `console.record`, and into screenshots.
pub(crate) struct LessonRecorder<'a> {
    pub console: ConsoleOptions,
    pub size: (u16, u16),
    pub screenshot_folder: Option<&'a Path>,
}

impl LessonRecorder<'_> {
    /// Plays one or more lessons in a row.
    ///
    /// # Errors
    /// If a lesson fails, or a file cannot be written. An earlier recording then stays.
    pub(crate) fn record(&self, lessons: &[Lesson]) -> CliResult {
        let path = self.console.record.as_deref();
        let mut animation = if path.is_some_and(is_svg) {
            Animation::svg()
        } else {
            Animation::asciicast(&lessons[0].title, self.console.asciicast_version, self.size)
        };
        for lesson in lessons {
            sim_progress::while_running(&lesson.file, || self.play(lesson, &mut animation))?;
        }
        path.map_or(Ok(()), |path| write_file(path, animation.finish()))
    }

    /// Plays a lesson to its end, adds its frames to `animation`, and writes its screenshots.
    fn play(&self, lesson: &Lesson, animation: &mut Animation) -> CliResult {
        let mut sim = build_forward_only_sim(Arc::new(lesson.clone()));
        sim.timeline_mut().on_progress = sim_progress::report;
        let mut theme = Theme::new(self.console.theme.unwrap_or(ThemeName::Dark));
        theme.ascii = self.console.ascii.unwrap_or(false);
        theme.reduced_motion = self.console.reduced_motion;
        let mut driver = ConsoleModelDriver::new(&sim, theme, self.size.0, self.size.1);
        driver.model.screen = Screen::Learn;
        driver.model.is_unattended = true;
        self.console.apply_presentation(&mut driver.model);
        driver.model.learn.is_for_svg = self.console.record.as_deref().is_some_and(is_svg);
        // As the last lesson of a course, it stays open.
        driver.model.learn.course = vec![lesson.name.clone()];

        let mut read_prose = Vec::new();
        let mut shown_scene = None;
        loop {
            driver.refresh_view(&mut sim);
            // At a slow pace, the frames take the time and not the steps.
            sim_progress::report(sim.timeline().now());
            driver.model.toasts.clear();
            let view = sim.lesson_view().expect("the simulation has a lesson");
            if shown_scene.replace(view.scene) != Some(view.scene) {
                animation.add_marker(&lesson.scenes[view.scene].title)?;
            }
            let frame = draw_for_file(&driver.model, driver.model.learn.is_for_svg);

            match &view.state {
                LessonState::Broken(reason) => return Err(CliError::failed(reason)),
                LessonState::Running(_) => match view.running_screenshot() {
                    Some(screenshot) => {
                        self.write_screenshot(&driver.model, &screenshot.file)?;
                        sim.handle_lesson_action(&LessonReaderAction::Next);
                    }
                    None => {
                        animation.add_frame(&frame, &theme, FRAME_MS)?;
                        sim.advance(Duration::from_millis(FRAME_MS));
                    }
                },
                // The lesson waits for its reader, so the page stays until it can have been read.
                state => {
                    let page = PageText::of(&driver.model).expect("a lesson has a page");
                    let is_end = *state == LessonState::Finished && !page.has_next_part();

                    // A page that only introduces commands is shown with their result.
                    if is_end || !page.is_empty() {
                        let earlier = std::mem::replace(&mut read_prose, page.prose());
                        let reading_ms = WORD_MS * count_new_words(&earlier, &read_prose)
                            + COMMAND_ROW_MS * page.command_row_count() as u64;
                        animation.add_frame(&frame, &theme, PAGE_MS + reading_ms)?;
                    }
                    if is_end {
                        return Ok(());
                    }
                    driver.dispatch_message(&mut sim, Msg::Key(KeyCode::PageDown.into()));
                }
            }
        }
    }

    fn write_screenshot(&self, model: &Model, name: &str) -> CliResult {
        let Some(folder) = self.screenshot_folder else { return Ok(()) };
        std::fs::create_dir_all(folder).map_err(|error| file_error(folder, &error))?;
        write_file(&folder.join(name), render_screenshot(model, name).into_bytes())
    }
}

/// The words in the lines that the previous page did not have.
fn count_new_words(earlier: &[String], lines: &[String]) -> u64 {
    let new_lines = lines.iter().filter(|line| !earlier.contains(line));

    // Japanese, Chinese and Thai have no blanks between words, so their text counts by its width.
    let words = new_lines.flat_map(|line| line.split_whitespace());
    words
        .map(|word| if word.is_ascii() { 1 } else { (word.width() / WORD_COLUMNS).max(1) as u64 })
        .sum()
}

fn write_file(path: &Path, content: Vec<u8>) -> CliResult {
    kafkarium_text::replace_file(path, content).map_err(|error| file_error(path, &error))?;
    output::print_notice(&format!("kafkarium: wrote {}", path.display()));
    Ok(())
}

fn file_error(path: &Path, error: &std::io::Error) -> CliError {
    CliError::new(ExitStatus::Io, format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::count_new_words;

    #[test]
    fn a_sentence_without_blanks_takes_as_long_as_its_translation() {
        let words = |line: &str| count_new_words(&[], &[line.to_owned()]);
        assert_eq!(
            (words("The leader is about to stop."), words("リーダーを停止します。")),
            (6, 5)
        );
    }
}
