//! The input records of a check, and the outputs of each.

use crate::options::Scenario;
use std::collections::BTreeMap;

/// The partitions of each topic.
pub(crate) const PARTITIONS: i32 = 3;
/// The keys of one check are among this many consecutive numbers.
const KEYS_MAX: u64 = 100_000;

/// An output of the service.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Output {
    /// When the check saw it, in milliseconds of cluster time.
    pub at_ms: u64,
    /// Its partition and offset; `None` in a database.
    pub position: Option<(i32, i64)>,
}

/// A record that the check has written.
#[derive(Debug, Clone)]
pub(crate) struct InputRecord {
    pub key: String,
    pub scenario: Scenario,
    pub partition: i32,
    /// `None` until it is acknowledged.
    pub offset: Option<i64>,
    /// It belongs to an aborted transaction, so it must have no output.
    pub is_aborted: bool,
    /// After a final error, the service has written it to a topic for dead letters.
    pub is_dead_letter: bool,
    pub outputs: Vec<Output>,
}

impl InputRecord {
    pub(crate) fn lacks_output(&self) -> bool {
        self.outputs.is_empty() && !self.is_aborted && !self.is_dead_letter
    }
}

/// All input records, in the order in which they were sent.
#[derive(Debug, Default)]
pub(crate) struct RecordLedger {
    first_key: u64,
    pub records: Vec<InputRecord>,
    /// The number of outputs that name no input, and the key of the first one.
    pub unmatched: Option<(u64, Option<String>)>,
}

impl RecordLedger {
    /// The keys depend on the time, so that a database from an earlier check does not have them. They fit into 31 bits.
    pub(crate) fn new(wall_ms: i64) -> RecordLedger {
        let run = 1_000 + wall_ms.unsigned_abs() / 1_000 % 20_000;
        RecordLedger { first_key: run * KEYS_MAX, ..RecordLedger::default() }
    }

    /// Adds a record, and returns its index.
    pub(crate) fn add(&mut self, scenario: Scenario, partition: i32) -> usize {
        let key = (self.first_key + self.records.len() as u64).to_string();
        let outputs = Vec::new();
        (self.records).push(InputRecord {
            key,
            scenario,
            partition,
            offset: None,
            is_aborted: false,
            is_dead_letter: false,
            outputs,
        });
        self.records.len() - 1
    }

    pub(crate) fn index_of(&self, key: &str) -> Option<usize> {
        let index = usize::try_from(key.parse::<u64>().ok()?.checked_sub(self.first_key)?).ok()?;
        (index < self.records.len()).then_some(index)
    }

    pub(crate) fn add_output(&mut self, key: Option<String>, output: Output) {
        match key.as_deref().and_then(|key| self.index_of(key)) {
            Some(index) => self.records[index].outputs.push(output),
            None => self.unmatched.get_or_insert((0, key)).0 += 1,
        }
    }

    /// Adds a list of finished keys. It may repeat earlier lists; a key that stands twice in one is a duplicate.
    pub(crate) fn add_finished_keys(&mut self, lines: &str, at_ms: u64) {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for line in lines.lines().map(|line| line.trim().trim_matches('"')).filter(|line| !line.is_empty()) {
            *counts.entry(line).or_default() += 1;
        }
        for (key, count) in counts {
            match self.index_of(key).map(|index| &mut self.records[index].outputs) {
                Some(outputs) => outputs.resize(count.max(outputs.len()), Output { at_ms, position: None }),
                None => _ = self.unmatched.get_or_insert((1, Some(key.to_owned()))),
            }
        }
    }

    pub(crate) fn of_scenario(&self, scenario: Scenario) -> impl Iterator<Item = &InputRecord> {
        self.records.iter().filter(move |record| record.scenario == scenario)
    }

    /// The records of a scenario that have no output.
    pub(crate) fn missing(&self, scenario: Scenario) -> impl Iterator<Item = &InputRecord> {
        self.of_scenario(scenario).filter(|record| record.lacks_output())
    }

    /// The number of records that have an output.
    pub(crate) fn finished_count(&self) -> usize {
        self.records.iter().filter(|record| !record.outputs.is_empty()).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_list_of_keys_is_no_duplicate_and_a_repeated_key_is() {
        let mut ledger = RecordLedger::new(0);
        let [one, two, _] = [0, 1, 2].map(|partition| ledger.add(Scenario::NoFaults, partition));
        let [one, two] = [one, two].map(|index| ledger.records[index].key.clone());
        ledger.add_finished_keys(&format!("{one}\r\n7\n"), 1);
        ledger.add_finished_keys(&format!("{one}\n {two}\n\"{two}\"\n"), 2);
        assert_eq!(ledger.records.iter().map(|record| record.outputs.len()).collect::<Vec<_>>(), [1, 2, 0]);
        assert_eq!(ledger.unmatched, Some((1, Some("7".to_owned()))));
    }
}
