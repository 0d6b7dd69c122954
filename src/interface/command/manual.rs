//! What help texts and the manual say beyond single commands: the groups of commands, and every
//! condition.
//!
//! Invariants: each command belongs to one group; each condition parses, and each subject of a
//! condition has a row (tested).

use std::fmt::Write as _;

/// A group of commands under a heading.
#[derive(Debug, Clone, Copy)]
pub struct ManualSection {
    /// The heading: `Brokers`.
    pub title: &'static str,
    /// The first word of each command.
    pub commands: &'static [&'static str],
}

/// The groups of the command language, in the order of the manual.
pub const SECTIONS: &[ManualSection] = &[
    ManualSection {
        title: "Brokers",
        commands: &[
            "stop",
            "kill",
            "powerloss",
            "wipe",
            "suspend",
            "resume",
            "start",
            "restart",
            "broker",
        ],
    },
    ManualSection { title: "Network", commands: &["link", "drop", "message"] },
    ManualSection {
        title: "Clients",
        commands: &["fail", "disconnect", "rebalance", "evict", "requests"],
    },
    ManualSection { title: "Disks and clocks", commands: &["disk", "clock"] },
    ManualSection { title: "All faults", commands: &["chaos", "heal", "undo"] },
    ManualSection {
        title: "Time",
        commands: &["pause", "run", "speed", "step", "rewind", "branch", "url", "break", "plant"],
    },
    ManualSection { title: "Topics and settings", commands: &["topic", "config"] },
    ManualSection {
        title: "Leaders and replicas",
        commands: &["spread", "drain", "reassign", "elect", "quorum"],
    },
    ManualSection { title: "Groups and transactions", commands: &["group", "transaction"] },
    ManualSection { title: "Access", commands: &["acl", "user", "quota", "cert"] },
    ManualSection { title: "Records and loads", commands: &["produce", "consume", "demo"] },
    ManualSection {
        title: "State and conditions",
        commands: &["status", "pipelines", "xray", "wait", "expect", "keep"],
    },
    ManualSection {
        title: "Console only",
        commands: &[
            "theme",
            "mouse",
            "screenshot",
            "record",
            "save",
            "filter",
            "sort",
            "legend",
            "motion",
            "events",
            "sql",
            "learn",
            "copy",
            "quit",
        ],
    },
];

/// Each kind of condition, as an example, and what it compares.
pub const CONDITIONS: &[(&str, &str)] = &[
    (
        "leader orders-0 = 2",
        "the leader of a partition: one broker, by its id or its role, or none",
    ),
    ("isr orders-0 = 1,2,3", "the in-sync replicas, in any order"),
    (
        "elr orders-0 = 2",
        "the eligible leader replicas: not in sync, but with every committed record",
    ),
    ("replicas orders-0 = 1,2,3", "the assigned replicas, the preferred leader first"),
    ("epoch orders-0 >= 3", "the leader epoch"),
    ("high-watermark orders-0 = 12", "the high watermark; with `on 2` that of broker 2"),
    ("log-end orders-0 on 2 = 12", "the log end offset"),
    ("log-start orders-0 = 0", "the log start offset"),
    (
        "min-isr orders-0 >= 2",
        "the smallest ISR that accepts a write with `acks=all`; unknown on an attached cluster",
    ),
    (
        "lag billing < 10",
        "the lag of a consumer group; a lower bound while a partition of its topics has records and no commit",
    ),
    (
        "expired billing = 0",
        "the records that retention has deleted before the group committed them",
    ),
    (
        "reprocessed billing > 0",
        "the records that this program's own consumers of the group have processed again; real \
         brokers count them after a `produce --rate`",
    ),
    ("members billing = 2", "the members of a consumer group"),
    ("state billing = stable", "the state of a consumer group: stable, rebalancing or empty"),
    (
        "generation billing > 1",
        "the generation of a consumer group; its epoch with the consumer protocol",
    ),
    ("committed billing orders-0 >= 5", "the committed offset of a consumer group"),
    ("available queue = 0", "the records that a share group can deliver"),
    ("acquired queue > 0", "the records that members of a share group have acquired"),
    (
        "acknowledged queue = 12",
        "the records that a share group has acknowledged, since the leader of their partition \
         leads",
    ),
    ("archived queue = 1", "the records that a share group has archived, since then"),
    (
        "reads orders = billing,shipping",
        "the applications that read a topic: exactly these, or none",
    ),
    (
        "writes orders = shop",
        "the applications that write to a topic; unknown on an attached cluster",
    ),
    (
        "requests billing Produce > 5",
        "the requests of an API from a client id; * at its end stands for any text",
    ),
    ("controller != none", "the active controller: a broker or none"),
    ("alive >= 2", "brokers that run and are not fenced"),
    (
        "under-replicated = 0",
        "partitions with a replica that is not in sync, or that has been down for two session timeouts",
    ),
    ("under-min-isr = 0", "partitions with fewer in-sync replicas than `min.insync.replicas`"),
    ("leaderless = 0", "partitions without a leader"),
    ("offline = 0", "the same, in Kafka's word"),
    (
        "outage orders < 2s",
        "the longest time so far in which a partition of the topic accepted no write with \
         `acks=all`; unknown on an attached cluster",
    ),
    ("faults = 0", "active faults"),
    ("quorum-epoch > 1", "the epoch of the metadata quorum, which rises with each election"),
    (
        "acked > 100",
        "acknowledged records of `produce --rate` and the demo, not of a `produce` without `--rate`",
    ),
    (
        "readable > 100",
        "those of them that consumers could read; retention and compaction do not lower it",
    ),
    ("duplicated = 0", "those of them that can be read more than once"),
    (
        "reordered = 0",
        "those of them that were read out of order, as after a retry with `produce \
         --max-in-flight`",
    ),
    ("lost = 0", "acknowledged records of all producers that are lost"),
    ("lost in orders = 0", "those of one topic"),
    (
        "lost by shop = 0",
        "those of one producer: a load, or an application of `pipelines`; unknown with `acks=0`",
    ),
    ("lost-acks-1 > 0", "lost records of this program's own producers with `acks=1`"),
    ("lost-acks-all = 0", "the same with `acks=all`"),
    (
        "lost-acks-0 > 0",
        "records that they have sent with `acks=0`, and that no consumer can read so far",
    ),
    ("acked by shop > 100", "the acknowledged records of one producer; unknown with `acks=0`"),
    ("failed shop = 0", "the records that a load has given up, skipped, or abandoned at its end"),
    (
        "latency shop < 5s",
        "the longest time so far for which a record of a producer has waited for its \
         acknowledgement; a lower bound for other clients than loads",
    ),
];

/// The conditions as a list for `--help`.
pub(super) fn conditions_help() -> String {
    let width = CONDITIONS.iter().map(|(example, _)| example.len()).max().unwrap_or(0);
    let mut text = "Conditions (in a shell put < and > in quotes):".to_owned();
    for (example, meaning) in CONDITIONS {
        // Writing into a string cannot fail.
        let _ = write!(text, "\n  {example:width$}  {meaning}");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::predicate::{ClusterPredicate, SUBJECTS};
    use crate::{Command, build_grammar};

    #[test]
    fn each_command_is_in_one_group() {
        let of = |command: &clap::Command| {
            command
                .get_subcommands()
                .map(|command| command.get_name().to_owned())
                .filter(|name| name != "help")
                .collect()
        };
        let mut commands: Vec<String> = of(&build_grammar());
        let mut grouped: Vec<&str> =
            SECTIONS.iter().flat_map(|section| section.commands).copied().collect();
        commands.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(commands, grouped);
        let last = SECTIONS.last().expect("there are some");
        assert!(
            last.commands.iter().all(|name| Command::is_console_verb(name)),
            "the last group is the console's"
        );
    }

    #[test]
    fn each_condition_parses_and_each_subject_has_one() {
        for (example, _) in CONDITIONS {
            assert_eq!(
                example.parse::<ClusterPredicate>().map(|parsed| parsed.to_string()).as_deref(),
                Ok(*example)
            );
        }
        for subject in SUBJECTS {
            assert!(
                CONDITIONS.iter().any(|(example, _)| example.split(' ').next() == Some(subject)),
                "{subject}"
            );
        }
    }
}
