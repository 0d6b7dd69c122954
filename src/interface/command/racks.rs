//! The racks of a cluster's brokers (`broker.rack`): `--racks` assigns them in turn.
//!
//! Not here: their use. Replicas are spread over racks (`engine/controller/placement.rs`), and
//! consumers read from the replica in theirs (`engine/api/fetch.rs`).

use kafkarium_protocol::ids::BrokerId;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// The rack names of `--racks`, assigned to brokers round-robin. Empty: brokers have none.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Racks(Vec<String>);

impl Racks {
    /// The rack of the broker at a place, counted from 0.
    pub fn rack_for_broker_index(&self, index: usize) -> Option<&String> {
        self.0.get(index % self.0.len().max(1))
    }

    /// The rack for one more broker: the first of those with the fewest.
    pub fn least_used<'a>(taken: impl IntoIterator<Item = Option<&'a String>>) -> Option<String> {
        let mut counts: BTreeMap<&String, usize> = BTreeMap::new();
        for rack in taken.into_iter().flatten() {
            *counts.entry(rack).or_default() += 1;
        }
        counts.into_iter().min_by_key(|(_, count)| *count).map(|(rack, _)| rack.clone())
    }
}

/// The brokers of each rack, as text and as JSON; `None` if no broker has one.
pub fn describe_racks<'a>(
    brokers: impl Iterator<Item = (BrokerId, Option<&'a str>)>,
) -> Option<(String, Value)> {
    let mut racks: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    let mut data = serde_json::Map::new();
    for (broker, rack) in brokers.filter_map(|(broker, rack)| Some((broker, rack?))) {
        racks.entry(rack).or_default().push(broker.to_string());
        data.insert(broker.to_string(), Value::from(rack));
    }
    let lines: Vec<String> =
        racks.iter().map(|(rack, ids)| format!("{rack}: {}", ids.join(", "))).collect();
    (!lines.is_empty())
        .then(|| (format!("racks with their brokers: {}", lines.join("; ")), Value::Object(data)))
}

impl FromStr for Racks {
    type Err = String;

    fn from_str(text: &str) -> Result<Racks, String> {
        let names: Vec<String> = text.split(',').map(|name| name.trim().to_owned()).collect();
        match names.as_slice() {
            [none] if none.is_empty() => Ok(Racks::default()),
            names if names.iter().any(String::is_empty) => {
                Err("the name of a rack is empty: write a list such as a,b,c".to_owned())
            }
            _ => Ok(Racks(names)),
        }
    }
}

impl fmt::Display for Racks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn racks_are_assigned_round_robin_and_a_new_broker_gets_the_least_used() {
        let racks: Racks = "a, b,c".parse().expect("racks");
        let given: Vec<Option<&String>> =
            (0..5).map(|index| racks.rack_for_broker_index(index)).collect();
        assert_eq!(given.iter().flatten().map(|rack| rack.as_str()).collect::<String>(), "abcab");
        assert_eq!(Racks::least_used(given).as_deref(), Some("c"));
        assert_eq!(Racks::least_used([None, None]), None);
        assert_eq!(("".parse(), "a,,b".parse::<Racks>().is_err()), (Ok(Racks::default()), true));
        assert_eq!(
            (Racks::default().rack_for_broker_index(1), racks.to_string().as_str()),
            (None, "a,b,c")
        );
    }
}
