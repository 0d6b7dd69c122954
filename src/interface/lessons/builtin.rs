//! The lessons of the program, in the order in which they teach.
//!
//! Not here: a user's own lessons, which are files.

use kafkarium_base::spelling::nearest_name;
use kafkarium_view::lesson_model::Lesson;
use std::sync::{Arc, LazyLock};

/// The name and text of each lesson, ordered by level, and within a level by subject.
pub const BUILTIN_LESSONS: &[(&str, &str)] = &[
    ("what-kafka-is-for", include_str!("../../../demos/what-kafka-is-for.md")),
    ("leader-failover", include_str!("../../../demos/leader-failover.md")),
    ("follow-one-record", include_str!("../../../demos/follow-one-record.md")),
    ("price-of-acks", include_str!("../../../demos/price-of-acks.md")),
    ("cannot-connect", include_str!("../../../demos/cannot-connect.md")),
    ("keys-and-partitions", include_str!("../../../demos/keys-and-partitions.md")),
    ("record-too-large", include_str!("../../../demos/record-too-large.md")),
    ("one-to-four-consumers", include_str!("../../../demos/one-to-four-consumers.md")),
    ("hot-key", include_str!("../../../demos/hot-key.md")),
    ("consumer-dies", include_str!("../../../demos/consumer-dies.md")),
    ("slow-not-dead", include_str!("../../../demos/slow-not-dead.md")),
    ("queue-or-log", include_str!("../../../demos/queue-or-log.md")),
    ("at-most-at-least", include_str!("../../../demos/at-most-at-least.md")),
    ("unreadable-record", include_str!("../../../demos/unreadable-record.md")),
    ("exactly-once", include_str!("../../../demos/exactly-once.md")),
    ("retention-overtakes", include_str!("../../../demos/retention-overtakes.md")),
    ("offsets-gone", include_str!("../../../demos/offsets-gone.md")),
    ("compaction", include_str!("../../../demos/compaction.md")),
    ("renamed-on-friday", include_str!("../../../demos/renamed-on-friday.md")),
    ("slow-follower", include_str!("../../../demos/slow-follower.md")),
    ("acks-all-is-not-enough", include_str!("../../../demos/acks-all-is-not-enough.md")),
    ("crash-and-shutdown", include_str!("../../../demos/crash-and-shutdown.md")),
    ("all-replicas-down", include_str!("../../../demos/all-replicas-down.md")),
    ("unclean-election", include_str!("../../../demos/unclean-election.md")),
    ("power-cut", include_str!("../../../demos/power-cut.md")),
    ("leaders-pile-up", include_str!("../../../demos/leaders-pile-up.md")),
    ("rolling-restart", include_str!("../../../demos/rolling-restart.md")),
    ("rolling-deployment", include_str!("../../../demos/rolling-deployment.md")),
    ("expired-certificate", include_str!("../../../demos/expired-certificate.md")),
    ("add-a-broker", include_str!("../../../demos/add-a-broker.md")),
    ("kill-the-controller", include_str!("../../../demos/kill-the-controller.md")),
    ("lose-the-quorum", include_str!("../../../demos/lose-the-quorum.md")),
    ("a-zone-dies", include_str!("../../../demos/a-zone-dies.md")),
    ("noisy-neighbour", include_str!("../../../demos/noisy-neighbour.md")),
    ("disk-full", include_str!("../../../demos/disk-full.md")),
    ("the-group-that-died", include_str!("../../../demos/the-group-that-died.md")),
    ("five-alarms", include_str!("../../../demos/five-alarms.md")),
    ("zombie-leader", include_str!("../../../demos/zombie-leader.md")),
    ("leader-epochs", include_str!("../../../demos/leader-epochs.md")),
    ("wiped-disk", include_str!("../../../demos/wiped-disk.md")),
    ("split-vote", include_str!("../../../demos/split-vote.md")),
    ("open-transaction", include_str!("../../../demos/open-transaction.md")),
    ("ways-to-share", include_str!("../../../demos/ways-to-share.md")),
];

/// The headings of the list of lessons, each with the name of the first lesson below it.
const SUBJECTS: &[(&str, &str)] = &[
    ("Failover", "what-kafka-is-for"),
    ("Producers", "cannot-connect"),
    ("Consumers", "one-to-four-consumers"),
    ("Delivery", "at-most-at-least"),
    ("Stored data", "retention-overtakes"),
    ("Failover", "slow-follower"),
    ("Maintenance", "leaders-pile-up"),
    ("Controllers", "kill-the-controller"),
    ("Outages", "noisy-neighbour"),
    ("Failover", "zombie-leader"),
    ("Consumers", "open-transaction"),
];

/// The name and text of each incident, from easy to hard. A name has the symptom, never the cause.
const BUILTIN_INCIDENTS: &[(&str, &str)] = &[
    ("checkout-times-out", include_str!("../../../demos/incidents/checkout-times-out.md")),
    ("writes-are-refused", include_str!("../../../demos/incidents/writes-are-refused.md")),
    ("nothing-can-change", include_str!("../../../demos/incidents/nothing-can-change.md")),
    ("reports-have-gaps", include_str!("../../../demos/incidents/reports-have-gaps.md")),
    ("the-import-is-slow", include_str!("../../../demos/incidents/the-import-is-slow.md")),
    ("invoices-come-late", include_str!("../../../demos/incidents/invoices-come-late.md")),
    ("billing-stands-still", include_str!("../../../demos/incidents/billing-stands-still.md")),
    ("payments-are-slow", include_str!("../../../demos/incidents/payments-are-slow.md")),
    ("new-pods-cannot-write", include_str!("../../../demos/incidents/new-pods-cannot-write.md")),
    ("one-replica-is-missing", include_str!("../../../demos/incidents/one-replica-is-missing.md")),
    ("shipping-stutters", include_str!("../../../demos/incidents/shipping-stutters.md")),
    ("a-long-night", include_str!("../../../demos/incidents/a-long-night.md")),
];

/// Parses a shipped lesson or incident, by its name; `None` if there is none.
///
/// # Panics
/// If it has an error, which a test prevents.
pub fn parse_builtin(name: &str) -> Option<Lesson> {
    let find = |folder: &str, all: &[(&str, &'static str)]| {
        all.iter()
            .find(|(known, _)| *known == name)
            .map(|(_, source)| (format!("{folder}/{name}.md"), *source))
    };

    let (file, source) =
        find("demos", BUILTIN_LESSONS).or_else(|| find("demos/incidents", BUILTIN_INCIDENTS))?;
    Some(crate::parse_lesson(&file, source).unwrap_or_else(|error| panic!("{error}")))
}

/// Whether a lesson or incident is shipped, and not a user's file of the same name.
pub fn is_builtin(lesson: &Lesson) -> bool {
    BUILTIN_LESSONS
        .iter()
        .chain(BUILTIN_INCIDENTS)
        .any(|(name, source)| *name == lesson.name && *source == lesson.source)
}

/// All shipped lessons, in the order in which they teach.
pub fn lessons() -> &'static [Arc<Lesson>] {
    static LESSONS: LazyLock<Vec<Arc<Lesson>>> = LazyLock::new(|| {
        BUILTIN_LESSONS.iter().filter_map(|(name, _)| parse_builtin(name)).map(Arc::new).collect()
    });
    &LESSONS
}

/// All shipped incidents, from easy to hard, each with the seed of its file.
pub fn incidents() -> &'static [Arc<Lesson>] {
    static INCIDENTS: LazyLock<Vec<Arc<Lesson>>> = LazyLock::new(|| {
        BUILTIN_INCIDENTS.iter().filter_map(|(name, _)| parse_builtin(name)).map(Arc::new).collect()
    });
    &INCIDENTS
}

/// All shipped lessons, and then the incidents.
pub fn lessons_and_incidents() -> impl Iterator<Item = &'static Arc<Lesson>> + Clone {
    lessons().iter().chain(incidents())
}

/// A shipped lesson or incident, by its name.
pub fn lesson(name: &str) -> Option<&'static Arc<Lesson>> {
    lessons_and_incidents().find(|lesson| lesson.name == name)
}

/// The heading of a shipped lesson within its level; `None` for an incident and any other name.
pub fn lesson_subject(name: &str) -> Option<&'static str> {
    let mut subject = None;
    for (known, _) in BUILTIN_LESSONS {
        if let Some((heading, _)) = SUBJECTS.iter().find(|(_, first)| first == known) {
            subject = Some(*heading);
        }
        if *known == name {
            return subject;
        }
    }
    None
}

/// The built-in lesson that a mistyped name probably means.
pub fn nearest_lesson_name(typed: &str) -> Option<&'static str> {
    if !(3..100).contains(&typed.len()) {
        return None;
    }

    let names = || BUILTIN_LESSONS.iter().chain(BUILTIN_INCIDENTS).map(|(name, _)| *name);
    nearest_name(typed, names()).or_else(|| names().find(|name| name.contains(typed)))
}

/// The lesson or incident after a shipped one; `None` after the last one, and after a user's own
/// lesson.
pub fn next_lesson(name: &str) -> Option<&'static Lesson> {
    lessons_and_incidents().skip_while(|lesson| lesson.name != name).nth(1).map(|lesson| &**lesson)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_view::lesson_model::LessonSceneElement;
    use std::collections::BTreeSet;

    #[test]
    fn every_file_of_the_folder_ships_and_is_without_mistakes() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../demos");
        let files = std::fs::read_dir(folder).expect("the folder of demos");
        let files =
            files.map(|file| file.expect("a file").file_name().to_string_lossy().into_owned());
        let files: BTreeSet<String> =
            files.filter_map(|name| Some(name.strip_suffix(".md")?.to_owned())).collect();
        let known: BTreeSet<String> =
            BUILTIN_LESSONS.iter().map(|(name, _)| (*name).to_owned()).collect();
        assert_eq!(files, known);
        assert_eq!(
            std::fs::read_dir(format!("{folder}/incidents")).expect("the folder").count(),
            incidents().len()
        );
        for (name, _) in BUILTIN_LESSONS {
            let parsed = parse_builtin(name).expect("it ships");
            let has_question = parsed
                .scenes
                .iter()
                .flat_map(|scene| &scene.parts)
                .any(|part| matches!(part, LessonSceneElement::Question(_)));
            assert!(parsed.name == *name && has_question, "{name} has no question");
        }
    }

    #[test]
    fn every_level_begins_where_the_one_before_it_ends() {
        let levels: Vec<_> =
            lessons().iter().map(|lesson| lesson.level.expect("a level")).collect();
        assert!(levels.is_sorted(), "{levels:?}");
    }

    #[test]
    fn every_level_begins_with_failover_and_has_each_subject_once() {
        let mut heading_count = 0;
        for level in lessons().chunk_by(|one, next| one.level == next.level) {
            let mut subjects = Vec::from_iter(level.iter().map(|one| lesson_subject(&one.name)));
            subjects.dedup();

            assert_eq!(subjects[0], Some("Failover"));
            assert_eq!(BTreeSet::from_iter(&subjects).len(), subjects.len(), "{subjects:?}");
            heading_count += subjects.len();
        }
        assert_eq!(heading_count, SUBJECTS.len(), "a heading names no lesson");
        assert_eq!(lesson_subject("checkout-times-out"), None);
    }

    #[test]
    fn a_beginner_meets_the_isr_in_the_second_lesson() {
        let isr = crate::GLOSSARY.iter().find(|term| term.name == "ISR").expect("a term");
        assert_eq!(isr.lesson, BUILTIN_LESSONS[1].0);
    }
}
