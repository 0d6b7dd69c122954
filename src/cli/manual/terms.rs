//! Kafka's terms: `docs/terms.md`.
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
No lesson explains these two:

| term | meaning | page |
|---|---|---|
| ACL | A rule that allows or denies a user an operation on a topic, a group or the cluster. | [Access](access.md) |
| ledger | The count of acknowledged and lost records, for all producers. The console's other counts cover only its own. | [HTTP](http.md#the-ledger) |
";

/// The whole page.
pub(super) fn render_page() -> String {
    let mut text = HEAD.to_owned();
    for term in GLOSSARY {
        let name = escape_cell(term.name);
        let meaning = escape_cell(term.sentence);
        let lesson = term.lesson;
        // Writing into a string cannot fail.
        let _ = writeln!(text, "| {name} | {meaning} | [{lesson}](../demos/{lesson}.md) |");
    }
    text + TAIL
}
