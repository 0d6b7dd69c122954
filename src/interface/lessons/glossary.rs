//! Kafka's terms, each with a sentence and the lesson that explains it, for
//! `kafkarium lessons --terms`, the manual and the console's help.
//!
//! Invariants: the lesson has the term in bold where it explains it, and no earlier lesson uses the
//! term (tested).
//!
//! Not here: the display of terms.

use super::builtin::BUILTIN_LESSONS;

#[derive(Debug, PartialEq, Eq)]
pub struct GlossaryTerm {
    /// The term, and synonyms after a comma.
    pub name: &'static str,
    pub sentence: &'static str,
    /// The name of the lesson that explains it.
    pub lesson: &'static str,
}

const fn define_term(
    name: &'static str,
    lesson: &'static str,
    sentence: &'static str,
) -> GlossaryTerm {
    GlossaryTerm { name, sentence, lesson }
}

/// All terms, in alphabetical order.
pub const GLOSSARY: &[GlossaryTerm] = &[
    define_term(
        "acks=all",
        "leader-failover",
        "The leader acknowledges a record only when every in-sync replica has it.",
    ),
    define_term(
        "advertised.listeners",
        "cannot-connect",
        "The addresses of a broker that clients receive and connect to.",
    ),
    define_term(
        "at least once",
        "at-most-at-least",
        "Each record is processed, and after a crash some are processed twice.",
    ),
    define_term(
        "at most once",
        "at-most-at-least",
        "Each record is processed once or, after a crash, not at all.",
    ),
    define_term(
        "bootstrap server",
        "cannot-connect",
        "The broker that a client asks first, to get the addresses of all brokers.",
    ),
    define_term(
        "broker",
        "what-kafka-is-for",
        "One of Kafka's servers. Several brokers together are a cluster.",
    ),
    define_term(
        "broker epoch",
        "wiped-disk",
        "A number that a broker gets each time it starts, so that requests from its previous run \
         are rejected.",
    ),
    define_term(
        "candidate",
        "split-vote",
        "A voter that asks the other voters to make it the controller.",
    ),
    define_term(
        "cleaner",
        "compaction",
        "The part of a broker that removes old records from compacted topics.",
    ),
    define_term(
        "committed",
        "what-kafka-is-for",
        "Every in-sync replica has the record, and enough replicas are in sync: consumers can \
         read it.",
    ),
    define_term(
        "committed offset",
        "at-most-at-least",
        "The offset from which a group resumes a partition after a restart or a rebalance.",
    ),
    define_term(
        "compaction",
        "compaction",
        "Kafka eventually deletes a record if a newer one has the same key.",
    ),
    define_term("consumer", "what-kafka-is-for", "A program that reads records."),
    define_term(
        "consumer group",
        "one-to-four-consumers",
        "Consumers that share partitions: each partition is read by one of them.",
    ),
    define_term(
        "controlled shutdown",
        "crash-and-shutdown",
        "A broker hands over the leadership of its partitions before it stops.",
    ),
    define_term(
        "controller",
        "what-kafka-is-for",
        "The server that manages the cluster's metadata and elects the leader of each partition.",
    ),
    define_term(
        "cooperative",
        "ways-to-share",
        "A way to rebalance in which members keep the partitions that do not move to another \
         member.",
    ),
    define_term(
        "dead letter topic",
        "unreadable-record",
        "Where a consumer puts records that it cannot process, so that it can continue.",
    ),
    define_term(
        "eager",
        "ways-to-share",
        "A way to rebalance in which all members first give up all their partitions.",
    ),
    define_term(
        "eligible leader replica, ELR",
        "acks-all-is-not-enough",
        "A replica that is not in sync now, but is known to have every committed record: it may \
         lead.",
    ),
    define_term(
        "failover",
        "what-kafka-is-for",
        "Another broker becomes the leader of a partition, because its leader has failed.",
    ),
    define_term(
        "fenced",
        "zombie-leader",
        "Shut out: the others reject requests from a server or client that was replaced.",
    ),
    define_term("follower", "what-kafka-is-for", "A replica that fetches records from its leader."),
    define_term(
        "generation",
        "one-to-four-consumers",
        "A consumer group's counter, which increases with each rebalance.",
    ),
    define_term(
        "group coordinator",
        "consumer-dies",
        "The broker that keeps track of a consumer group.",
    ),
    define_term("heartbeat", "consumer-dies", "A message that says “I am alive”."),
    define_term(
        "high watermark",
        "follow-one-record",
        "A mark in the log: consumers can read the records below it.",
    ),
    define_term(
        "idempotent",
        "exactly-once",
        "A producer with an id and sequence numbers, so that its retries write no duplicates.",
    ),
    define_term(
        "in sync",
        "leader-failover",
        "A replica is in sync while it keeps up with its leader.",
    ),
    define_term("ISR", "leader-failover", "The set of a partition's in-sync replicas."),
    define_term(
        "key",
        "keys-and-partitions",
        "A part of the record that decides which partition the record goes to.",
    ),
    define_term(
        "lag",
        "one-to-four-consumers",
        "How many records there are between a group's committed offset and the end of the log.",
    ),
    define_term(
        "last stable offset, LSO",
        "open-transaction",
        "Consumers with read_committed read up to here: what follows may belong to an open \
         transaction.",
    ),
    define_term(
        "leader",
        "what-kafka-is-for",
        "The replica that producers write to and that the others copy.",
    ),
    define_term(
        "leader epoch",
        "leader-failover",
        "A partition's counter, which increases with each new leader.",
    ),
    define_term(
        "log",
        "leader-failover",
        "The records of a partition, in order. New ones are appended to the end.",
    ),
    define_term("member", "one-to-four-consumers", "A consumer that belongs to a consumer group."),
    define_term(
        "metadata log",
        "kill-the-controller",
        "The log with every decision of the controller. Each voter keeps a copy.",
    ),
    define_term(
        "min.insync.replicas",
        "leader-failover",
        "The leader rejects a write with acks=all while fewer replicas than this are in sync.",
    ),
    define_term(
        "offset",
        "follow-one-record",
        "A record's position in the log of its partition, counted from 0.",
    ),
    define_term(
        "partition",
        "what-kafka-is-for",
        "A part of a topic with its own log. Kafka keeps order only within a partition.",
    ),
    define_term(
        "pre-vote",
        "split-vote",
        "A voter asks whether it would be elected, before it calls an election.",
    ),
    define_term(
        "preferred leader",
        "leaders-pile-up",
        "The first broker in a partition's replica list. A preferred leader election moves \
         leadership back to it.",
    ),
    define_term("producer", "what-kafka-is-for", "A program that writes records."),
    define_term(
        "quorum",
        "lose-the-quorum",
        "The voters that elect the controller. Every decision needs a majority of them.",
    ),
    define_term(
        "quota",
        "noisy-neighbour",
        "How much a client may write, read or request per second on each broker before that \
         broker throttles it.",
    ),
    define_term(
        "rack",
        "power-cut",
        "A group of brokers that can fail together, such as a zone. New partitions get replicas \
         in different racks.",
    ),
    define_term("reassignment", "add-a-broker", "Moving a partition's replicas to other brokers."),
    define_term(
        "rebalance",
        "one-to-four-consumers",
        "A consumer group assigns its partitions again, because a member has joined or left.",
    ),
    define_term("record", "what-kafka-is-for", "What a producer writes: a value, and often a key."),
    define_term(
        "replica",
        "what-kafka-is-for",
        "One of the copies of a partition, each on a different broker.",
    ),
    define_term(
        "retention",
        "retention-overtakes",
        "How long Kafka keeps records before it deletes them.",
    ),
    define_term("schema", "renamed-on-friday", "Which fields records have, and what they mean."),
    define_term(
        "schema registry",
        "renamed-on-friday",
        "A server that stores schemas, and rejects a new version that fails its compatibility \
         check.",
    ),
    define_term(
        "segment",
        "retention-overtakes",
        "One of the files of a log. Retention deletes only whole segments.",
    ),
    define_term(
        "session",
        "consumer-dies",
        "How long a broker or a consumer still counts as alive after its last heartbeat.",
    ),
    define_term(
        "session timeout",
        "consumer-dies",
        "How long a consumer group waits for a heartbeat before it continues without a member.",
    ),
    define_term(
        "share group",
        "queue-or-log",
        "Consumers that share records: each goes to one of them, and is redelivered if it is not \
         acknowledged.",
    ),
    define_term(
        "static member",
        "rolling-deployment",
        "A member with a fixed group.instance.id: it keeps its partitions across a short restart.",
    ),
    define_term(
        "tombstone",
        "compaction",
        "A record with a key and no value. It deletes the key from a compacted topic.",
    ),
    define_term(
        "topic",
        "what-kafka-is-for",
        "A named collection of records, divided into partitions.",
    ),
    define_term(
        "transaction",
        "exactly-once",
        "Records and offsets that are committed atomically: all of them or none.",
    ),
    define_term(
        "unclean election",
        "acks-all-is-not-enough",
        "A replica that was not in sync is made the leader. Records may be lost.",
    ),
    define_term(
        "under-replicated",
        "rolling-restart",
        "At least one replica of the partition is not in sync.",
    ),
    define_term(
        "voter",
        "kill-the-controller",
        "A server that takes part in electing the controller.",
    ),
    define_term("zombie", "zombie-leader", "A leader that has been replaced and does not know it."),
];

impl GlossaryTerm {
    /// The title of its lesson, without parsing all lessons: the help is opened often.
    pub fn lesson_title(&self) -> &'static str {
        let source = BUILTIN_LESSONS
            .iter()
            .find(|(name, _)| *name == self.lesson)
            .map_or("", |(_, source)| source);
        source.lines().find_map(|line| line.strip_prefix("title: ")).unwrap_or(self.lesson)
    }

    pub fn synonyms(&self) -> impl Iterator<Item = &'static str> {
        self.name.split(", ")
    }

    /// The byte where a text first uses the term: a complete word, also in the plural, with a first
    /// letter of any case.
    pub fn find_in(&self, text: &str) -> Option<usize> {
        self.synonyms().filter_map(|word| find_word(text, word)).min()
    }
}

fn find_word(text: &str, word: &str) -> Option<usize> {
    let is_part = |letter: char| letter.is_alphanumeric() || letter == '-' || letter == '_';
    let is_acronym = word.chars().all(char::is_uppercase);
    let (text, word) = if is_acronym {
        (text.to_owned(), word.to_owned())
    } else {
        (text.to_ascii_lowercase(), word.to_ascii_lowercase())
    };

    let is_full_word = |at: &usize| {
        let after = &text[at + word.len()..];
        let after = after.strip_prefix('s').unwrap_or(after);
        // `replica.lag.time.max.ms` is no use of “lag”.
        let after = after.strip_prefix('.').unwrap_or(after);
        let is_inside = |letter: char| is_part(letter) || letter == '.';
        !text[..*at].chars().next_back().is_some_and(is_inside)
            && !after.chars().next().is_some_and(is_part)
    };
    text.match_indices(&word).map(|(at, _)| at).find(is_full_word)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{lessons, parse_builtin};
    use kafkarium_view::lesson_model::{Lesson, LessonSceneElement, LessonTextSpan};

    /// The text of a lesson that readers see, in order. Bold text has `**` around it.
    fn visible_text(lesson: &Lesson) -> String {
        let mut text = String::new();
        for part in lesson.scenes.iter().flat_map(|scene| &scene.parts) {
            match part {
                LessonSceneElement::Text(paragraph) => {
                    for span in &paragraph.spans {
                        let mark =
                            if matches!(span, LessonTextSpan::Strong(_)) { "**" } else { "" };
                        text.extend([mark, span.text(), mark]);
                    }
                }
                LessonSceneElement::Question(question) => {
                    text.push_str(&question.text);
                    for choice in &question.choices {
                        text.extend(["\n", &choice.text, "\n", &choice.explanation]);
                    }
                }
                LessonSceneElement::Commands(_) | LessonSceneElement::HiddenCommands(_) => {}
            }
            text.push('\n');
        }
        without_titles(&text)
    }

    /// Titles of lessons are in quotes.
    fn without_titles(text: &str) -> String {
        text.split('“')
            .enumerate()
            .map(|(index, piece)| {
                if index == 0 {
                    piece
                } else {
                    piece.split_once('”').map_or(piece, |(_, rest)| rest)
                }
            })
            .collect()
    }

    #[test]
    fn every_term_has_a_lesson_that_explains_it_before_it_is_used() {
        let mut wrong = Vec::new();
        for term in GLOSSARY {
            let Some(lesson) =
                parse_builtin(term.lesson).filter(|lesson| lesson.title == term.lesson_title())
            else {
                wrong.push(format!("{}: there is no lesson {}", term.name, term.lesson));
                continue;
            };
            let source = lesson.source.as_str();
            let is_explained = term.synonyms().any(|word| {
                let bold = |word: &str| {
                    source.to_lowercase().contains(&format!("**{}", word.to_lowercase()))
                };
                bold(word)
            });
            if !is_explained {
                wrong.push(format!("{}: {} does not explain it in bold", term.name, term.lesson));
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }

    #[test]
    fn terms_are_in_order_and_each_is_there_once() {
        let names: Vec<String> = GLOSSARY.iter().map(|term| term.name.to_lowercase()).collect();
        assert!(names.is_sorted() && names.array_windows().all(|[a, b]| a != b), "{names:?}");
        assert!(
            GLOSSARY
                .iter()
                .all(|term| term.sentence.ends_with('.') && term.sentence.chars().count() <= 110)
        );
    }

    #[test]
    fn no_term_is_used_before_a_lesson_has_explained_it() {
        let index_of = |name: &str| lessons().iter().position(|lesson| lesson.name == name);
        let mut wrong = Vec::new();
        for (index, lesson) in lessons().iter().enumerate() {
            let text = visible_text(lesson);
            for term in GLOSSARY {
                let (Some(used), Some(explained)) = (term.find_in(&text), index_of(term.lesson))
                else {
                    continue;
                };
                let bold = term.synonyms().filter_map(|word| {
                    text.to_lowercase().find(&format!("**{}", word.to_lowercase()))
                });
                let is_late = index < explained
                    || (index == explained && bold.min().is_some_and(|bold| used < bold));
                if is_late {
                    let from = text[..used].rfind('\n').map_or(0, |newline| newline + 1);
                    let line = text[from..].lines().next().unwrap_or_default();
                    wrong.push(format!(
                        "{} uses {} before it is explained: {line}",
                        lesson.name, term.name
                    ));
                }
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }

    #[test]
    fn a_term_is_found_as_a_whole_word() {
        let isr = GLOSSARY.iter().find(|term| term.name == "ISR").expect("a term");
        assert_eq!(isr.find_in("not in is, nor min.isr, but the ISR."), Some(32));
        let leader = GLOSSARY.iter().find(|term| term.name == "leader").expect("a term");
        assert_eq!(leader.find_in("Leaders lead."), Some(0));
        assert_eq!(leader.find_in("leadership, leaderless, a.leader.b"), None);
    }
}
