//! Plays lessons and incidents on a simulated, live or attached cluster, and links in the
//! simulator.
//!
//! `harm.rs` has the standard checks of an incident's repair, and `class.rs` runs an incident on
//! real brokers. `ClusterView::conceal_causes` hides an incident's cause from the console.
//!
//! Invariants: a lesson is played in the same way on every host (`play`), with the command language
//! only. A condition in a code span has to be true when the reader gets there.
//!
//! Not here: the lessons themselves (`kafkarium_lessons`), and how they are shown (`cli`, `tui`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

#[cfg(not(target_family = "wasm"))]
mod attached_host;
#[cfg(not(target_family = "wasm"))]
mod class;
mod harm;
mod host;
mod incident;
mod incident_progress;
#[cfg(test)]
mod interactive_tests;
mod lesson_backend;
#[cfg(not(target_family = "wasm"))]
mod live_lesson;
mod outputs;
mod play;
mod progress;
mod run_link_replay;
mod shortcuts;
mod sim_incident;
mod sim_lesson;

use kafkarium_lessons::LessonParseError;
use kafkarium_sim::run::plan_file::FaultPlanFile;
use kafkarium_view::lesson_model::Lesson;

#[cfg(not(target_family = "wasm"))]
pub use attached_host::{AttachedLessonHost, unplayable_reason};
#[cfg(not(target_family = "wasm"))]
pub use class::ClassIncident;
pub use host::{LessonHost, initial_timeline, is_same_output, lesson_racks, simulator_refusal};
pub use incident::{IncidentBaseline, IncidentPlayer, UnmetRepairRequirement};
pub use lesson_backend::{ClusterLesson, LessonBackend, LessonSimRunner, new_incident_seed};
#[cfg(not(target_family = "wasm"))]
pub use live_lesson::{LiveLesson, LiveLessonHost};
pub use outputs::fill_in_outputs;
pub use play::{LessonMismatch, LessonPlayer, LessonStepKind};
pub use progress::LessonSession;
pub use run_link_replay::{QuizAnswers, RunLinkReplay};
pub use sim_lesson::{SimLesson, build_forward_only_sim, build_interactive_sim};

/// Parses a lesson, also one that is played in the run of a seed.
///
/// # Errors
/// The first mistake.
pub fn parse_lesson(file: &str, source: &str) -> Result<Lesson, LessonParseError> {
    kafkarium_lessons::parse_lesson_with_plan(file, source, |plan| {
        let plan = FaultPlanFile::parse(plan)?;
        Ok((plan.options.seed, u8::try_from(plan.broker_count()).expect("a few brokers")))
    })
}
