//! Lessons and incidents as texts: their Markdown, its parser and variables, the lessons that ship,
//! their terms, and courses made of them.
//!
//! Invariant: a lesson is parsed completely before it starts, and errors have their line
//! ([`parse_lesson`]).
//!
//! Not here: playing a lesson on a cluster (`kafkarium_player`), and showing it (`cli`, `tui`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod builtin;
mod claims;
pub mod course;
mod fences;
mod from_history;
mod glossary;
mod header;
mod incident_parts;
mod markdown;
mod parse;
mod quotes;
#[cfg(test)]
mod style_tests;
mod summary;
mod topics;
mod variables;

pub use builtin::{
    BUILTIN_LESSONS, incidents, is_builtin, lesson, lesson_subject, lessons, lessons_and_incidents,
    nearest_lesson_name, next_lesson, parse_builtin,
};
pub use from_history::{OUTPUT_PLACEHOLDER, lesson_duration, lesson_from_history};
pub use glossary::{GLOSSARY, GlossaryTerm};
pub use parse::{
    FaultPlanValidator, LessonParseError, find_script_line, parse_lesson, parse_lesson_with_plan,
    reseed_incident,
};
pub use summary::{duration_minutes, takeaway};
pub use topics::{ScriptedTopic, first_topic, named_topic};
