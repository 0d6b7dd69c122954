//! Searches for texts that contain all typed words, in any order and case.
//!
//! Not here: the search for commands, which also accepts missing letters (`overlays::palette`).

use kafkarium_lessons::GLOSSARY;
use kafkarium_view::lesson_model::Lesson;
pub(crate) use kafkarium_view::search::{matches_filter, matches_search};

/// Whether a lesson matches the search: by its name, title, subject, or the titles of its steps.
pub(crate) fn lesson_matches(lesson: &Lesson, query: &str) -> bool {
    let scenes = lesson.scenes.iter().map(|scene| scene.title.as_str());
    let texts: Vec<&str> =
        [lesson.name.as_str(), &lesson.title, &lesson.teaches].into_iter().chain(scenes).collect();
    matches_search(query, &texts)
}

/// Whether the text of a lesson has the typed phrase, or the lesson explains a term that has it.
pub(crate) fn lesson_mentions(lesson: &Lesson, query: &str) -> bool {
    let phrase = query.trim().to_lowercase();
    let terms = GLOSSARY.iter().filter(|term| term.lesson == lesson.name).map(|term| term.name);
    // The text of an incident has its cause.
    terms
        .chain([if lesson.incident.is_some() {
            "incidents, exercises"
        } else {
            lesson.source.as_str()
        }])
        .any(|text| text.to_lowercase().contains(&phrase))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_lessons::lessons;

    #[test]
    fn a_lesson_is_found_by_what_it_is_about() {
        let found = |query: &str| {
            lessons()
                .iter()
                .filter(|lesson| lesson_matches(lesson, query))
                .map(|lesson| &lesson.name[..])
                .collect()
        };
        let all: Vec<&str> = found("");
        assert_eq!(all.len(), lessons().len());
        assert!(found("FAILOVER").contains(&"leader-failover"));
        assert!(found("follower slow").contains(&"slow-follower"));
        assert!(found("no such thing").is_empty());
        for query in ["isr", "replication", "idempotent", "TLS", "dead letter"] {
            assert!(lessons().iter().any(|lesson| lesson_mentions(lesson, query)), "{query}");
        }
    }
}
