//! Kafka's terms: `docs/reference/terms.md`.
//!
//! Not here: the terms themselves (`kafkarium_lessons::GLOSSARY`).

use super::reference::escape_cell;
use kafkarium_lessons::GLOSSARY;
use std::fmt::Write as _;

const HEAD: &str = "# Terms

Kafka's terms, each with the lesson that explains it. `kafkarium play NAME` plays a lesson, and `kafkarium lessons --terms`
prints this list.

| term | meaning | lesson |
|---|---|---|
";

const TAIL: &str = "
Other pages explain these:

| term | meaning | page |
|---|---|---|
| ACL | A rule that allows or denies a user an operation on a topic, a group or the cluster. | [Security](security.md#acls) |
| acknowledged | The broker has told the producer that a record is written. | [Replication](../replication.md#the-high-watermark) |
| acks=0, acks=1 | The producer does not wait at all, or only until the leader has the record. | [Replication](../replication.md#the-high-watermark) |
| headline | The sentence at the top of the console, about the cluster's worst problem. | [Console](../console.md#the-first-screen) |
| KRaft | Kafka's way to keep its metadata in a quorum of its own nodes, in place of ZooKeeper. | [Controllers](controllers.md) |
| ledger | kafkarium's count of the records that were acknowledged, and of those that were lost. | [Console](../console.md#the-first-screen) |
| load | A producer of kafkarium that keeps writing at a rate, started with `produce --rate`. | [First cluster](../start.md#the-shop) |
| replication factor | The number of replicas of each partition of a topic. | [Replication](../replication.md#the-leader-and-its-followers) |
| scene | The console's picture of one topic, with its producers, logs and consumers. | [Console](../console.md#the-scene) |
| truncation | A replica removes the records at the end of its log that its leader does not have. | [Replication](../replication.md#the-leader-epoch) |
";

/// The whole page.
pub(super) fn render_page() -> String {
    let mut text = HEAD.to_owned();
    for term in GLOSSARY {
        let name = escape_cell(term.name);
        let meaning = escape_cell(term.sentence);
        let lesson = term.lesson;
        // Writing into a string cannot fail.
        let _ = writeln!(text, "| {name} | {meaning} | [{lesson}](../../demos/{lesson}.md) |");
    }
    text + TAIL
}
