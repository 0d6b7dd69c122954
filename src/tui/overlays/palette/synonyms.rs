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

const fn to_screen(screen: Screen) -> PaletteAliasTarget {
    PaletteAliasTarget::Screen(screen)
}

/// In the order of the screens, then of the lessons.
pub(super) const SYNONYMS: &[(&str, PaletteAliasTarget)] = &[
    ("brokers", to_screen(Screen::Cluster)),
    ("cluster", to_screen(Screen::Cluster)),
    ("home", to_screen(Screen::Cluster)),
    ("isr", to_screen(Screen::Cluster)),
    ("leaders", to_screen(Screen::Cluster)),
    ("partitions", to_screen(Screen::Cluster)),
    ("replicas", to_screen(Screen::Cluster)),
    ("under-replicated", to_screen(Screen::Cluster)),
    ("urp", to_screen(Screen::Cluster)),
    ("high-watermark", to_screen(Screen::Partition)),
    ("log", to_screen(Screen::Partition)),
    ("partition", to_screen(Screen::Partition)),
    ("messages", to_screen(Screen::Wire)),
    ("protocol", to_screen(Screen::Wire)),
    ("requests", to_screen(Screen::Wire)),
    ("wire", to_screen(Screen::Wire)),
    ("consumer", to_screen(Screen::Groups)),
    ("consumers", to_screen(Screen::Groups)),
    ("consumer-groups", to_screen(Screen::Groups)),
    ("groups", to_screen(Screen::Groups)),
    ("lag", to_screen(Screen::Groups)),
    ("members", to_screen(Screen::Groups)),
    ("offset", to_screen(Screen::Groups)),
    ("offsets", to_screen(Screen::Groups)),
    ("transactions", to_screen(Screen::Groups)),
    ("browse", to_screen(Screen::Topics)),
    ("configs", to_screen(Screen::Topics)),
    ("records", to_screen(Screen::Topics)),
    ("retention", to_screen(Screen::Topics)),
    ("settings", to_screen(Screen::Topics)),
    ("topics", to_screen(Screen::Topics)),
    ("controller", to_screen(Screen::Quorum)),
    ("kraft", to_screen(Screen::Quorum)),
    ("metadata", to_screen(Screen::Quorum)),
    ("raft", to_screen(Screen::Quorum)),
    ("voters", to_screen(Screen::Quorum)),
    ("zookeeper", to_screen(Screen::Quorum)),
    ("clocks", to_screen(Screen::Faults)),
    ("disks", to_screen(Screen::Faults)),
    ("faults", to_screen(Screen::Faults)),
    ("latency", to_screen(Screen::Faults)),
    ("links", to_screen(Screen::Faults)),
    ("network", to_screen(Screen::Faults)),
    ("applications", to_screen(Screen::Pipelines)),
    ("clients", to_screen(Screen::Pipelines)),
    ("producers", to_screen(Screen::Pipelines)),
    ("streams", to_screen(Screen::Pipelines)),
    ("demos", to_screen(Screen::Learn)),
    ("lesson", to_screen(Screen::Learn)),
    ("lessons", to_screen(Screen::Learn)),
    ("play", to_screen(Screen::Learn)),
    ("teach", to_screen(Screen::Learn)),
    ("tutorial", to_screen(Screen::Learn)),
    ("access", to_screen(Screen::Access)),
    ("authorization", to_screen(Screen::Access)),
    ("passwords", to_screen(Screen::Access)),
    ("permissions", to_screen(Screen::Access)),
    ("rights", to_screen(Screen::Access)),
    ("scram", to_screen(Screen::Access)),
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
