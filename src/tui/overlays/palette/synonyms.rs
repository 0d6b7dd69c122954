//! Words that users may type at the `:` prompt for a screen, a lesson or a command with another
//! name.
//!
//! Invariants: no word is the name of a command or a part of one (tested). None of them changes the
//! cluster.

use crate::screen::Screen;

/// The meaning of a word.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PaletteAliasTarget {
    /// A screen shows it.
    Screen(Screen),
    /// A lesson explains it: its name.
    Lesson(&'static str),
    /// A command that only reads.
    Line(&'static str),
}

use PaletteAliasTarget::{Lesson, Line};

const fn screen_alias(screen: Screen) -> PaletteAliasTarget {
    PaletteAliasTarget::Screen(screen)
}

/// In the order of the screens, then of the lessons.
pub(super) const SYNONYMS: &[(&str, PaletteAliasTarget)] = &[
    ("brokers", screen_alias(Screen::Cluster)),
    ("cluster", screen_alias(Screen::Cluster)),
    ("home", screen_alias(Screen::Cluster)),
    ("isr", screen_alias(Screen::Cluster)),
    ("leaders", screen_alias(Screen::Cluster)),
    ("partitions", screen_alias(Screen::Cluster)),
    ("replicas", screen_alias(Screen::Cluster)),
    ("under-replicated", screen_alias(Screen::Cluster)),
    ("urp", screen_alias(Screen::Cluster)),
    ("high-watermark", screen_alias(Screen::Partition)),
    ("log", screen_alias(Screen::Partition)),
    ("partition", screen_alias(Screen::Partition)),
    ("messages", screen_alias(Screen::Wire)),
    ("protocol", screen_alias(Screen::Wire)),
    ("wire", screen_alias(Screen::Wire)),
    ("consumer", screen_alias(Screen::Groups)),
    ("consumers", screen_alias(Screen::Groups)),
    ("consumer-groups", screen_alias(Screen::Groups)),
    ("groups", screen_alias(Screen::Groups)),
    ("lag", screen_alias(Screen::Groups)),
    ("members", screen_alias(Screen::Groups)),
    ("offset", screen_alias(Screen::Groups)),
    ("offsets", screen_alias(Screen::Groups)),
    ("transactions", screen_alias(Screen::Groups)),
    ("browse", screen_alias(Screen::Topics)),
    ("configs", screen_alias(Screen::Topics)),
    ("records", screen_alias(Screen::Topics)),
    ("retention", screen_alias(Screen::Topics)),
    ("settings", screen_alias(Screen::Topics)),
    ("topics", screen_alias(Screen::Topics)),
    ("controller", screen_alias(Screen::Quorum)),
    ("kraft", screen_alias(Screen::Quorum)),
    ("metadata", screen_alias(Screen::Quorum)),
    ("raft", screen_alias(Screen::Quorum)),
    ("voters", screen_alias(Screen::Quorum)),
    ("zookeeper", screen_alias(Screen::Quorum)),
    ("clocks", screen_alias(Screen::Faults)),
    ("disks", screen_alias(Screen::Faults)),
    ("faults", screen_alias(Screen::Faults)),
    ("latency", screen_alias(Screen::Faults)),
    ("links", screen_alias(Screen::Faults)),
    ("network", screen_alias(Screen::Faults)),
    ("applications", screen_alias(Screen::Pipelines)),
    ("clients", screen_alias(Screen::Pipelines)),
    ("producers", screen_alias(Screen::Pipelines)),
    ("streams", screen_alias(Screen::Pipelines)),
    ("demos", screen_alias(Screen::Learn)),
    ("lesson", screen_alias(Screen::Learn)),
    ("lessons", screen_alias(Screen::Learn)),
    ("play", screen_alias(Screen::Learn)),
    ("teach", screen_alias(Screen::Learn)),
    ("tutorial", screen_alias(Screen::Learn)),
    ("access", screen_alias(Screen::Access)),
    ("authorization", screen_alias(Screen::Access)),
    ("passwords", screen_alias(Screen::Access)),
    ("permissions", screen_alias(Screen::Access)),
    ("rights", screen_alias(Screen::Access)),
    ("scram", screen_alias(Screen::Access)),
    ("crash", Lesson("crash-and-shutdown")),
    ("election", Lesson("leader-failover")),
    ("exactly-once", Lesson("exactly-once")),
    ("failover", Lesson("leader-failover")),
    ("split-brain", Lesson("zombie-leader")),
    ("health", Line("status")),
    ("info", Line("status")),
];

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_command::{command_docs, parse_line};
    use kafkarium_lessons::lessons;
    use std::collections::BTreeSet;

    #[test]
    fn every_synonym_has_a_target_and_is_no_command() {
        let mut seen = BTreeSet::new();
        for (word, target) in SYNONYMS {
            assert!(seen.insert(*word), "{word} stands there twice");
            assert!(parse_line(word).is_err(), "{word} is a command");
            assert!(
                command_docs().iter().all(|doc| doc.name.split(' ').all(|part| part != *word)),
                "{word}"
            );
            match target {
                PaletteAliasTarget::Screen(_) => {}
                Lesson(name) => {
                    assert!(lessons().iter().any(|lesson| lesson.name == *name), "{word}: {name}")
                }
                Line(line) => assert!(
                    parse_line(line).is_ok_and(|command| command.is_read_only()),
                    "{word}: {line}"
                ),
            }
        }
    }
}
