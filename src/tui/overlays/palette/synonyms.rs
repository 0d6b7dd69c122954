//! Words that users may type at the `:` prompt for a screen, a lesson or a command with another name.
//!
//! Invariants: no word is the name of a command or a part of one (tested). None of them changes the cluster.

use crate::screens::Screen;

/// The meaning of a word.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SynonymTarget {
    /// A screen shows it.
    Screen(Screen),
    /// A lesson explains it: its name.
    Lesson(&'static str),
    /// A command that only reads.
    Line(&'static str),
}

use SynonymTarget::{Lesson, Line};

const fn on(screen: Screen) -> SynonymTarget {
    SynonymTarget::Screen(screen)
}

/// In the order of the screens, then of the lessons.
pub(super) const SYNONYMS: &[(&str, SynonymTarget)] = &[
    ("brokers", on(Screen::Cluster)),
    ("cluster", on(Screen::Cluster)),
    ("home", on(Screen::Cluster)),
    ("isr", on(Screen::Cluster)),
    ("leaders", on(Screen::Cluster)),
    ("partitions", on(Screen::Cluster)),
    ("replicas", on(Screen::Cluster)),
    ("under-replicated", on(Screen::Cluster)),
    ("urp", on(Screen::Cluster)),
    ("high-watermark", on(Screen::Partition)),
    ("log", on(Screen::Partition)),
    ("partition", on(Screen::Partition)),
    ("messages", on(Screen::Wire)),
    ("protocol", on(Screen::Wire)),
    ("requests", on(Screen::Wire)),
    ("wire", on(Screen::Wire)),
    ("consumer", on(Screen::Groups)),
    ("consumers", on(Screen::Groups)),
    ("consumer-groups", on(Screen::Groups)),
    ("groups", on(Screen::Groups)),
    ("lag", on(Screen::Groups)),
    ("members", on(Screen::Groups)),
    ("offset", on(Screen::Groups)),
    ("offsets", on(Screen::Groups)),
    ("transactions", on(Screen::Groups)),
    ("browse", on(Screen::Topics)),
    ("configs", on(Screen::Topics)),
    ("records", on(Screen::Topics)),
    ("retention", on(Screen::Topics)),
    ("settings", on(Screen::Topics)),
    ("topics", on(Screen::Topics)),
    ("controller", on(Screen::Quorum)),
    ("kraft", on(Screen::Quorum)),
    ("metadata", on(Screen::Quorum)),
    ("raft", on(Screen::Quorum)),
    ("voters", on(Screen::Quorum)),
    ("zookeeper", on(Screen::Quorum)),
    ("clocks", on(Screen::Faults)),
    ("disks", on(Screen::Faults)),
    ("faults", on(Screen::Faults)),
    ("latency", on(Screen::Faults)),
    ("links", on(Screen::Faults)),
    ("network", on(Screen::Faults)),
    ("applications", on(Screen::Pipelines)),
    ("clients", on(Screen::Pipelines)),
    ("producers", on(Screen::Pipelines)),
    ("streams", on(Screen::Pipelines)),
    ("demos", on(Screen::Learn)),
    ("lesson", on(Screen::Learn)),
    ("lessons", on(Screen::Learn)),
    ("play", on(Screen::Learn)),
    ("teach", on(Screen::Learn)),
    ("tutorial", on(Screen::Learn)),
    ("access", on(Screen::Access)),
    ("authorization", on(Screen::Access)),
    ("passwords", on(Screen::Access)),
    ("permissions", on(Screen::Access)),
    ("rights", on(Screen::Access)),
    ("scram", on(Screen::Access)),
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
                SynonymTarget::Screen(_) => {}
                Lesson(name) => assert!(lessons().iter().any(|lesson| lesson.name == *name), "{word}: {name}"),
                Line(line) => assert!(parse_line(line).is_ok_and(|command| command.is_read_only()), "{word}: {line}"),
            }
        }
    }
}
