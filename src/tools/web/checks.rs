//! Runs lessons and seeds without a console, so that a test can compare the module with the native
//! program.

use kafkarium_lessons::lessons_and_incidents;
use kafkarium_player::{IncidentPlayer, LessonPlayer, initial_timeline};
use kafkarium_sim::run::{SimOptions, run_seed};
use std::sync::Arc;

/// `ok NAME`, or `NO NAME` with the mismatch, for each lesson and incident.
pub(crate) fn check_lessons() -> Vec<String> {
    let lines = lessons_and_incidents().map(|lesson| {
        let mut host = initial_timeline(lesson);
        let mismatch = match IncidentPlayer::new(lesson) {
            Some(incident) => incident.verify(&mut host).err(),
            None => {
                let mut player = LessonPlayer::new(Arc::clone(lesson));
                std::iter::from_fn(|| player.play_next(&mut host)).find_map(Result::err)
            }
        };
        mismatch.map_or_else(
            || format!("ok {}", lesson.name),
            |mismatch| format!("NO {}: {mismatch}", lesson.name),
        )
    });
    lines.collect()
}

/// The hash of a seed's trace, in hexadecimal.
pub(crate) fn seed_hash(seed: u64) -> String {
    format!("{:016x}", run_seed(SimOptions::for_seed(seed)).hash)
}
