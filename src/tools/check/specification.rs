//! [`Specification`]: the outputs that each input value has, as the run without faults shows them.
//!
//! Invariant: it expects only what all records with the same value have in common. So times and ids
//! do not count.

use crate::record::{InputRecord, NO_TOPIC, Output, OutputWords};
use kafkarium_base::format::format_counted_noun;
use std::collections::{BTreeMap, BTreeSet};

/// The outputs of an input in one topic: for each kind the words that tell it from the others, and
/// how often it occurs.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ExpectedOutputs(BTreeMap<OutputWords, usize>);

impl ExpectedOutputs {
    /// Learns from samples with the same number of outputs. Unless several samples agree on the
    /// kinds, all outputs count as one kind.
    fn learn(samples: &[Vec<&Output>]) -> ExpectedOutputs {
        // A word distinguishes kinds if, in every sample, some outputs have it and others do not.
        let distinctive = |outputs: &Vec<&Output>| -> BTreeSet<u64> {
            let words = outputs.iter().flat_map(|output| &output.words.0).copied();
            words
                .filter(|word| !outputs.iter().all(|output| output.words.0.contains(word)))
                .collect()
        };
        let stable =
            samples.iter().map(distinctive).reduce(|all, next| &all & &next).unwrap_or_default();

        let kinds = |outputs: &Vec<&Output>| {
            let mut kinds = BTreeMap::new();
            for output in outputs {
                *kinds.entry(OutputWords(&output.words.0 & &stable)).or_default() += 1;
            }
            kinds
        };

        let first = kinds(&samples[0]);
        let is_reliable =
            samples.len() > 1 && samples.iter().all(|outputs| kinds(outputs) == first);
        ExpectedOutputs(if is_reliable {
            first
        } else {
            BTreeMap::from([(OutputWords::default(), samples[0].len())])
        })
    }

    fn count(&self) -> usize {
        self.0.values().sum()
    }

    /// How many outputs are missing. An output is of the kind with the most words in it, and of any
    /// kind in a tie.
    fn missing<'a>(&self, outputs: impl Iterator<Item = &'a Output>) -> usize {
        let mut left: Vec<usize> = self.0.values().copied().collect();
        let mut unknown: usize = 0;
        for output in outputs {
            let scores: Vec<usize> =
                self.0.keys().map(|kind| kind.0.intersection(&output.words.0).count()).collect();
            let best: Vec<usize> = (0..scores.len())
                .filter(|kind| scores.iter().all(|it| *it <= scores[*kind]))
                .collect();
            match best[..] {
                [kind] => left[kind] = left[kind].saturating_sub(1),
                _ => unknown += 1,
            }
        }

        left.iter().sum::<usize>().saturating_sub(unknown)
    }
}

/// What an input with a certain value causes.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Expectation {
    /// By topic; empty for a value that the service filters out.
    Exact(BTreeMap<String, ExpectedOutputs>),
    /// The number or the topics of its outputs vary.
    AtLeastOne,
}

/// Why a run without faults is no specification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LearningError {
    NoOutputs,
    /// So many records have no output, although others with the same value have one.
    Irregular {
        without_output: usize,
    },
}

/// The outputs that a service has to write.
#[derive(Debug, Clone)]
pub(crate) struct Specification {
    /// The topics whose records are expected.
    pub checked: BTreeSet<String>,
    /// The topics that get records without faults, and are not checked. All others hold dead
    /// letters.
    unchecked: BTreeSet<String>,
    /// The topics that the service reads itself. They hold no dead letters.
    pub steps: BTreeSet<String>,
    /// By the topic and the template of the input.
    expectations: BTreeMap<(String, usize), Expectation>,
}

impl Specification {
    /// Learns from the records of the run without faults. `is_checked` selects the topics that
    /// count.
    pub(crate) fn learn(
        records: &[&InputRecord],
        is_checked: impl Fn(&str) -> bool,
    ) -> Result<Specification, LearningError> {
        let topics =
            records.iter().flat_map(|record| &record.outputs).map(|output| output.topic.clone());
        let (checked, unchecked): (BTreeSet<_>, _) = topics.partition(|topic| is_checked(topic));

        let mut samples: BTreeMap<(String, usize), Vec<&InputRecord>> = BTreeMap::new();
        for record in records {
            samples
                .entry((record.source.topic.to_string(), record.template))
                .or_default()
                .push(record);
        }

        let mut expectations = BTreeMap::new();
        let mut without_output = 0;
        for (class, samples) in samples {
            let is_empty = |record: &&&InputRecord| {
                !record.outputs.iter().any(|it| checked.contains(&it.topic))
            };
            // A value that never has an output is filtered out, which is regular.
            let empty_count = samples.iter().filter(is_empty).count();
            if empty_count < samples.len() {
                without_output += empty_count;
            }
            expectations.insert(class, Specification::learn_value(&samples, &checked));
        }

        match without_output {
            _ if checked.is_empty() => Err(LearningError::NoOutputs),
            0 => Ok(Specification { checked, unchecked, steps: BTreeSet::new(), expectations }),
            _ => Err(LearningError::Irregular { without_output }),
        }
    }

    fn learn_value(samples: &[&InputRecord], topics: &BTreeSet<String>) -> Expectation {
        let mut expected = BTreeMap::new();
        for topic in topics {
            let outputs: Vec<Vec<&Output>> =
                samples.iter().map(|record| record.outputs_in(topic).collect()).collect();
            if outputs.iter().any(|of_sample| of_sample.len() != outputs[0].len()) {
                return Expectation::AtLeastOne;
            }
            if !outputs[0].is_empty() {
                expected.insert(topic.clone(), ExpectedOutputs::learn(&outputs));
            }
        }
        Expectation::Exact(expected)
    }

    fn expectation(&self, topic: &str, template: usize) -> Option<&Expectation> {
        self.expectations.get(&(topic.to_owned(), template))
    }

    /// Whether an input value has outputs.
    pub(crate) fn has_outputs(&self, topic: &str, template: usize) -> bool {
        self.expectation(topic, template)
            .is_some_and(|it| *it != Expectation::Exact(BTreeMap::new()))
    }

    /// Whether the number of outputs is known for every value, so that a duplicate shows.
    pub(crate) fn is_exact(&self) -> bool {
        self.expectations.values().all(|expectation| *expectation != Expectation::AtLeastOne)
    }

    /// The most outputs that one input has in a topic.
    pub(crate) fn most_outputs(&self, topic: &str) -> usize {
        let counts = self.expectations.values().filter_map(|expectation| match expectation {
            Expectation::Exact(topics) => topics.get(topic).map(ExpectedOutputs::count),
            Expectation::AtLeastOne => None,
        });
        counts.max().unwrap_or(1)
    }

    /// The topics in which a record lacks an output.
    pub(crate) fn missing_topics(&self, record: &InputRecord) -> Vec<&str> {
        match self.expectation(&record.source.topic, record.template) {
            Some(Expectation::Exact(topics)) => {
                let missing = topics
                    .iter()
                    .filter(|(topic, expected)| expected.missing(record.outputs_in(topic)) > 0);
                missing.map(|(topic, _)| topic.as_str()).collect()
            }
            _ if record.outputs.iter().any(|output| self.checked.contains(&output.topic)) => {
                Vec::new()
            }
            _ => self.checked.iter().map(String::as_str).collect(),
        }
    }

    /// How many outputs a record should have in a topic, and how many of those that it has are
    /// repeated.
    pub(crate) fn expected_and_repeated(
        &self,
        record: &InputRecord,
        topic: &str,
    ) -> (usize, usize) {
        let Some(Expectation::Exact(topics)) =
            self.expectation(&record.source.topic, record.template)
        else {
            return (0, 0);
        };

        topics.get(topic).map_or((0, 0), |expected| {
            let count = expected.count();
            let missing = expected.missing(record.outputs_in(topic));
            (count, record.outputs_in(topic).count() + missing - count)
        })
    }

    fn holds_dead_letters(&self, topic: &str) -> bool {
        !self.checked.contains(topic)
            && !self.unchecked.contains(topic)
            && !self.steps.contains(topic)
    }

    /// Whether a record has all its outputs, or is a dead letter.
    pub(crate) fn is_finished(&self, record: &InputRecord) -> bool {
        record.outputs.iter().any(|output| self.holds_dead_letters(&output.topic))
            || self.missing_topics(record).is_empty()
    }

    /// A topic that gets all records of the run without faults, only later, holds no dead letters.
    /// Returns whether that is new.
    pub(crate) fn note_late_topic<'a>(
        &mut self,
        topic: &str,
        mut baseline: impl Iterator<Item = &'a InputRecord>,
    ) -> bool {
        self.holds_dead_letters(topic)
            && baseline.all(|record| {
                record.outputs.is_empty() || record.outputs_in(topic).next().is_some()
            })
            && self.unchecked.insert(topic.to_owned())
    }

    /// What was learned, in a sentence for each input topic and one for the topics that are not
    /// checked.
    pub(crate) fn describe(&self) -> Vec<String> {
        let mut values: BTreeMap<&str, BTreeMap<String, usize>> = BTreeMap::new();
        for ((topic, _), expectation) in &self.expectations {
            *values
                .entry(topic)
                .or_default()
                .entry(self.describe_outputs(expectation))
                .or_default() += 1;
        }

        let describe_topic = |(topic, values): (&&str, &BTreeMap<String, usize>)| {
            let inputs = if *topic == NO_TOPIC {
                "accepted input".to_owned()
            } else {
                format!("record of {topic}")
            };
            let clause = |(outputs, count): (&String, &usize)| match values.len() {
                1 => outputs.clone(),
                _ => format!("{outputs} for {}", format_counted_noun(*count, "value")),
            };
            format!(
                "Each {inputs} has {}.",
                values.iter().map(clause).collect::<Vec<_>>().join(", and ")
            )
        };
        let mut sentences: Vec<String> = values.iter().map(describe_topic).collect();

        if !self.is_exact() {
            sentences
                .push("The number of outputs varies, so duplicates are not counted.".to_owned());
        }
        if !self.unchecked.is_empty() {
            let topics = Vec::from_iter(self.unchecked.iter().cloned()).join(", ");
            sentences
                .push(format!("The records in {topics} are not checked: --writes adds a topic."));
        }
        sentences
    }

    fn describe_outputs(&self, expectation: &Expectation) -> String {
        let place =
            |topic: &str| if topic == NO_TOPIC { String::new() } else { format!(" in {topic}") };
        match expectation {
            Expectation::Exact(topics) if topics.is_empty() => "no output".to_owned(),
            Expectation::Exact(topics) => {
                let parts = topics
                    .iter()
                    .map(|(topic, it)| format_counted_noun(it.count(), "output") + &place(topic));
                parts.collect::<Vec<_>>().join(" and ")
            }
            Expectation::AtLeastOne => {
                format!(
                    "at least 1 output{}",
                    place(&Vec::from_iter(self.checked.iter().cloned()).join(" or "))
                )
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::Scenario;
    use crate::record::{Delivery, InputKind};
    use kafkarium_client::metadata::TopicPartition;

    /// A record with outputs as `TOPIC TEXT`, separated by commas.
    fn record(template: usize, outputs: &str) -> InputRecord {
        let outputs = outputs.split(", ").filter(|text| !text.is_empty()).map(|text| {
            let (topic, text) = text.split_once(' ').unwrap_or((text, ""));
            Output {
                topic: topic.to_owned(),
                words: OutputWords::new(text, "42"),
                ..Output::default()
            }
        });
        InputRecord {
            key: "42".to_owned(),
            scenario: Scenario::NoFaults,
            source: TopicPartition::new("orders", 0),
            template,
            kind: InputKind::Plain,
            delivery: Delivery::InFlight,
            outputs: outputs.collect(),
            is_finished: false,
        }
    }

    fn learn(samples: &[(usize, &str)]) -> Result<Specification, LearningError> {
        let records: Vec<_> =
            samples.iter().map(|(template, outputs)| record(*template, outputs)).collect();
        Specification::learn(&records.iter().collect::<Vec<_>>(), |topic| topic != "audit")
    }

    #[test]
    fn a_repeated_output_does_not_replace_a_lost_one_whatever_their_times_and_ids() {
        let known = learn(&[
            (0, "invoices goods 42 at 10 id x1, invoices postage 42 id x2"),
            (0, "invoices goods 42 at 10 id x3, invoices postage 42 id x4"),
        ]);
        let known = known.expect("learned");
        assert_eq!(known.describe(), ["Each record of orders has 2 outputs in invoices."]);
        for (outputs, is_finished, repeated) in [
            ("invoices postage 42 id y, invoices goods 42 at 99 id z", true, 0),
            ("invoices goods 42 at 99 id y, invoices goods 42 at 99 id z", false, 1),
            ("invoices goods 42, invoices postage 42, invoices postage 42", true, 1),
            ("invoices other, invoices text", true, 0),
            ("invoices postage 42", false, 0),
        ] {
            let record = record(0, outputs);
            let found =
                (known.is_finished(&record), known.expected_and_repeated(&record, "invoices"));
            assert_eq!(found, (is_finished, (2, repeated)), "{outputs}");
        }
    }

    #[test]
    fn only_a_topic_without_records_in_the_run_without_faults_holds_dead_letters() {
        let mut known = learn(&[(0, "invoices, mails, audit"), (0, "mails, invoices, audit")])
            .expect("learned");
        assert_eq!(known.missing_topics(&record(0, "invoices, audit")), ["mails"]);
        assert!(
            !known.is_finished(&record(0, "audit"))
                && known.is_finished(&record(0, "invoices, dead"))
        );
        assert!(
            !known.note_late_topic(
                "dead",
                [record(0, "invoices, dead"), record(0, "invoices")].iter()
            )
        );
        assert!(known.note_late_topic("dead", [record(0, "invoices, dead")].iter()));
        assert!(!known.is_finished(&record(0, "invoices, dead")));
    }

    #[test]
    fn a_filter_is_learned_for_each_value() {
        let known = learn(&[(0, "invoices"), (1, ""), (0, "invoices"), (1, "")]).expect("learned");
        assert_eq!([0, 1].map(|template| known.is_finished(&record(template, ""))), [false, true]);
        let expected = "Each record of orders has 1 output in invoices for 1 value, and no output for 1 value.";
        assert_eq!(known.describe(), [expected]);
    }

    #[test]
    fn what_varies_for_one_value_is_not_expected() {
        let routed = learn(&[(0, "even"), (0, "odd")]).expect("learned");
        assert!(
            !routed.is_exact()
                && routed.is_finished(&record(0, "odd, odd"))
                && !routed.is_finished(&record(0, ""))
        );
        let sampled = learn(&[(0, "invoices"), (0, ""), (0, "")]);
        assert_eq!(sampled.err(), Some(LearningError::Irregular { without_output: 2 }));
        assert_eq!(learn(&[(0, "audit"), (0, "audit")]).err(), Some(LearningError::NoOutputs));
    }
}
