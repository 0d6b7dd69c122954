//! The input records of a check, and the outputs of each.

use crate::input::OutputText;
use crate::options::Scenario;
use crate::record::{Delivery, InputKind, InputRecord, NO_TOPIC, Output, OutputWords};
use crate::specification::Specification;
use kafkarium_client::metadata::TopicPartition;
use std::collections::{BTreeMap, BTreeSet};

/// The partitions of each topic that the check creates.
pub(crate) const PARTITIONS: i32 = 3;
/// The keys of one check are among this many consecutive numbers.
const KEYS_MAX: u64 = 100_000;
/// The most outputs of one input that are kept.
const OUTPUTS_MAX: usize = 1_000;
/// How much of an output that names no input is kept for the report.
const UNMATCHED_CHARS_MAX: usize = 60;

/// All input records, in the order in which they were sent.
#[derive(Debug, Default)]
pub(crate) struct RecordLedger {
    first_key: u64,
    pub records: Vec<InputRecord>,
    /// `None` until the run without faults has ended. Until then, any output finishes a record.
    pub specification: Option<Specification>,
    /// The text of the first output that names no input, by topic.
    pub unmatched: BTreeMap<String, String>,
    /// The number of outputs that name an input.
    pub output_count: usize,
}

impl RecordLedger {
    /// The keys depend on the time, so that a database from an earlier check does not have them.
    /// They fit into 31 bits.
    pub(crate) fn new(wall_ms: i64) -> RecordLedger {
        let run = 1_000 + wall_ms.unsigned_abs() / 1_000 % 20_000;
        RecordLedger { first_key: run * KEYS_MAX, ..RecordLedger::default() }
    }

    /// Adds a record, and returns its index.
    pub(crate) fn add(
        &mut self,
        scenario: Scenario,
        source: TopicPartition,
        template: usize,
        kind: InputKind,
    ) -> usize {
        let index = self.records.len();
        let delivery = Delivery::InFlight;
        let key = (self.first_key + index as u64).to_string();
        let outputs = Vec::new();
        self.records.push(InputRecord {
            key,
            scenario,
            source,
            template,
            kind,
            delivery,
            outputs,
            is_finished: false,
        });

        self.update(index);
        index
    }

    fn index_of(&self, key: &str) -> Option<usize> {
        let index = usize::try_from(key.parse::<u64>().ok()?.checked_sub(self.first_key)?).ok()?;
        (index < self.records.len()).then_some(index)
    }

    /// The inputs whose keys stand in an output. Binary formats put other digits beside a key, so
    /// it need not be a word.
    pub(crate) fn inputs_of(&self, text: &OutputText) -> BTreeSet<usize> {
        let length = self.first_key.to_string().len();
        let search = |text: &str| -> BTreeSet<usize> {
            let numbers = text
                .split(|letter: char| !letter.is_ascii_digit())
                .filter(|digits| digits.len() >= length);
            let keys = numbers.flat_map(|digits| {
                (0..=digits.len() - length).map(move |at| &digits[at..at + length])
            });
            keys.filter_map(|key| self.index_of(key)).collect()
        };

        let by_id = search(&text.id);
        if by_id.is_empty() { search(&text.all) } else { by_id }
    }

    /// Adds an output to each input that its text names.
    pub(crate) fn add_output(&mut self, text: &OutputText, output: &Output) {
        let inputs = self.inputs_of(text);
        if inputs.is_empty() {
            self.unmatched
                .entry(output.topic.clone())
                .or_insert_with(|| text.all.trim().chars().take(UNMATCHED_CHARS_MAX).collect());
        }

        for index in inputs {
            if self.records[index].outputs.len() < OUTPUTS_MAX {
                let words = OutputWords::new(&text.all, &self.records[index].key);
                self.records[index].outputs.push(Output { words, ..output.clone() });
                self.output_count += 1;
                self.update(index);
            }
        }

        let baseline =
            || self.records.iter().take_while(|record| record.scenario == Scenario::NoFaults);
        if let Some(known) = &mut self.specification
            && known.note_late_topic(&output.topic, baseline())
        {
            self.update_all();
        }
    }

    /// Adds lines that contain finished keys. It may repeat earlier lists; a key that stands twice
    /// in one has two outputs.
    pub(crate) fn add_finished_keys(&mut self, lines: &str, at_ms: u64) {
        let mut counts: BTreeMap<usize, usize> = BTreeMap::new();
        let to_text = |line: &str| OutputText { id: line.to_owned(), all: line.to_owned() };
        for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let inputs = self.inputs_of(&to_text(line));
            if inputs.is_empty() {
                self.unmatched
                    .entry(NO_TOPIC.to_owned())
                    .or_insert_with(|| line.chars().take(UNMATCHED_CHARS_MAX).collect());
            }
            for index in inputs {
                *counts.entry(index).or_default() += 1;
            }
        }

        for (index, count) in counts {
            let text = to_text(&self.records[index].key);
            let known = self.records[index].outputs_in(NO_TOPIC).count();
            for _ in known..count {
                self.add_output(&text, &Output { at_ms, ..Output::default() });
            }
        }
    }

    /// The service reads this topic itself, so an output in it no longer finishes a record as a
    /// dead letter.
    pub(crate) fn add_step(&mut self, topic: &str) {
        if let Some(known) = &mut self.specification
            && known.steps.insert(topic.to_owned())
        {
            self.update_all();
        }
    }

    pub(crate) fn set_specification(&mut self, specification: Specification) {
        self.specification = Some(specification);
        self.update_all();
    }

    fn update_all(&mut self) {
        for index in 0..self.records.len() {
            self.update(index);
        }
    }

    /// Decides again whether a record is finished.
    fn update(&mut self, index: usize) {
        let record = &mut self.records[index];
        record.is_finished = match &self.specification {
            Some(specification) => specification.is_finished(record),
            None => !record.outputs.is_empty(),
        };
    }

    pub(crate) fn of_scenario(&self, scenario: Scenario) -> impl Iterator<Item = &InputRecord> {
        self.records.iter().filter(move |record| record.scenario == scenario)
    }

    /// The records of a scenario that lack an output.
    pub(crate) fn missing(&self, scenario: Scenario) -> impl Iterator<Item = &InputRecord> {
        self.of_scenario(scenario).filter(|record| record.lacks_output())
    }

    /// The number of records that outputs have finished.
    pub(crate) fn finished_count(&self) -> usize {
        self.records
            .iter()
            .filter(|record| record.is_finished && !record.outputs.is_empty())
            .count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ledger_with_keys() -> (RecordLedger, [String; 3]) {
        let mut ledger = RecordLedger::new(0);
        let indexes = [0, 1, 2].map(|it| {
            ledger.add(Scenario::NoFaults, TopicPartition::new("orders", it), 0, InputKind::Plain)
        });
        let keys = indexes.map(|index| ledger.records[index].key.clone());
        (ledger, keys)
    }

    #[test]
    fn a_repeated_list_of_keys_is_no_duplicate_and_a_repeated_key_is() {
        let (mut ledger, [one, two, _]) = ledger_with_keys();
        ledger.add_finished_keys(&format!("{one}\r\n7\n"), 1);
        ledger.add_finished_keys(&format!("{one}\n {two}\n\"{two}\"\n"), 2);
        assert_eq!(
            ledger.records.iter().map(|record| record.outputs.len()).collect::<Vec<_>>(),
            [1, 2, 0]
        );
        assert_eq!(ledger.unmatched[NO_TOPIC], "7");
    }

    #[test]
    fn an_output_names_its_input_in_its_key_or_anywhere_else() {
        let (ledger, [one, two, three]) = ledger_with_keys();
        let inputs =
            |id: String, all: String| Vec::from_iter(ledger.inputs_of(&OutputText { id, all }));
        assert_eq!(inputs(format!("invoice-{two}"), format!("after {one}")), [1]);
        assert_eq!(inputs("alice".into(), format!("[{one},\"{three}\"]")), [0, 2]);
        assert_eq!(inputs(String::new(), format!("\n{two}8\u{1}")), [1]);
        assert_eq!(inputs("alice".into(), "total 1798350862000".into()), [0; 0]);
    }
}
