//! Words that users may type at the `:` prompt for a screen, a lesson or a command with another name.
//!
//! Invariants: no word is the name of a command or a part of one (tested). None of them changes the cluster.

use crate::screens::Screen;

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

const fn screen_target(screen: Screen) -> PaletteAliasTarget {
    PaletteAliasTarget::Screen(screen)
}

/// In the order of the screens, then of the lessons.
pub(super) const SYNONYMS: &[(&str, PaletteAliasTarget)] = &[
    ("brokers", screen_target(Screen::Cluster)),
    ("cluster", screen_target(Screen::Cluster)),
    ("home", screen_target(Screen::Cluster)),
    ("isr", screen_target(Screen::Cluster)),
    ("leaders", screen_target(Screen::Cluster)),
    ("partitions", screen_target(Screen::Cluster)),
    ("replicas", screen_target(Screen::Cluster)),
    ("under-replicated", screen_target(Screen::Cluster)),
    ("urp", screen_target(Screen::Cluster)),
    ("high-watermark", screen_target(Screen::Partition)),
    ("log", screen_target(Screen::Partition)),
    ("partition", screen_target(Screen::Partition)),
    ("messages", screen_target(Screen::Wire)),
    ("protocol", screen_target(Screen::Wire)),
    ("requests", screen_target(Screen::Wire)),
    ("wire", screen_target(Screen::Wire)),
    ("consumer", screen_target(Screen::Groups)),
    ("consumers", screen_target(Screen::Groups)),
    ("consumer-groups", screen_target(Screen::Groups)),
    ("groups", screen_target(Screen::Groups)),
    ("lag", screen_target(Screen::Groups)),
    ("members", screen_target(Screen::Groups)),
    ("offset", screen_target(Screen::Groups)),
    ("offsets", screen_target(Screen::Groups)),
    ("transactions", screen_target(Screen::Groups)),
    ("browse", screen_target(Screen::Topics)),
    ("configs", screen_target(Screen::Topics)),
    ("records", screen_target(Screen::Topics)),
    ("retention", screen_target(Screen::Topics)),
    ("settings", screen_target(Screen::Topics)),
    ("topics", screen_target(Screen::Topics)),
    ("controller", screen_target(Screen::Quorum)),
    ("kraft", screen_target(Screen::Quorum)),
    ("metadata", screen_target(Screen::Quorum)),
    ("raft", screen_target(Screen::Quorum)),
    ("voters", screen_target(Screen::Quorum)),
    ("zookeeper", screen_target(Screen::Quorum)),
    ("clocks", screen_target(Screen::Faults)),
    ("disks", screen_target(Screen::Faults)),
    ("faults", screen_target(Screen::Faults)),
    ("latency", screen_target(Screen::Faults)),
    ("links", screen_target(Screen::Faults)),
    ("network", screen_target(Screen::Faults)),
    ("applications", screen_target(Screen::Pipelines)),
    ("clients", screen_target(Screen::Pipelines)),
    ("producers", screen_target(Screen::Pipelines)),
    ("streams", screen_target(Screen::Pipelines)),
    ("demos", screen_target(Screen::Learn)),
    ("lesson", screen_target(Screen::Learn)),
    ("lessons", screen_target(Screen::Learn)),
    ("play", screen_target(Screen::Learn)),
    ("teach", screen_target(Screen::Learn)),
    ("tutorial", screen_target(Screen::Learn)),
    ("access", screen_target(Screen::Access)),
    ("authorization", screen_target(Screen::Access)),
    ("passwords", screen_target(Screen::Access)),
    ("permissions", screen_target(Screen::Access)),
    ("rights", screen_target(Screen::Access)),
    ("scram", screen_target(Screen::Access)),
    ("crash", Lesson("crash-and-shutdown")),
    ("election", Lesson("leader-failover")),
    ("exactly-once", Lesson("exactly-once")),
    ("failover", Lesson("leader-failover")),
    ("rebalance", Lesson("one-to-four-consumers")),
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
            assert!(command_docs().iter().all(|doc| doc.name.split(' ').all(|part| part != *word)), "{word}");
            match target {
                PaletteAliasTarget::Screen(_) => {}
                Lesson(name) => assert!(lessons().iter().any(|lesson| lesson.name == *name), "{word}: {name}"),
                Line(line) => assert!(parse_line(line).is_ok_and(|command| command.is_read_only()), "{word}: {line}"),
            }
        }
    }
}
