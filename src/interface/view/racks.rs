//! The racks in which every broker is down, and the words for them.

use crate::assessment::format_nodes;
use crate::{BrokerId, BrokerState, ClusterView, NodeName};
use kafkarium_base::format::capitalize;
use std::collections::BTreeMap;

/// What follows the name of a rack at the start of an event's text.
const EVENT_INFIX: &str = " is down: ";

/// A broker, as far as the state of its rack depends on it.
#[derive(Debug, Clone, Copy)]
pub struct RackMember<'a> {
    pub broker: BrokerId,
    pub rack: Option<&'a str>,
    /// Its process has ended or is suspended. That it does not answer this machine is not enough.
    pub is_down: bool,
}

/// A rack in which every broker is down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DownRack<'a> {
    pub name: &'a str,
    pub brokers: Vec<BrokerId>,
}

impl<'a> DownRack<'a> {
    /// The racks that are down, by name, given all brokers of a cluster. A rack that has all of
    /// them is the cluster itself, and does not count.
    pub fn find(members: impl Iterator<Item = RackMember<'a>>) -> Vec<DownRack<'a>> {
        let mut racks: BTreeMap<Option<&str>, Vec<RackMember<'_>>> = BTreeMap::new();
        for member in members {
            racks.entry(member.rack).or_default().push(member);
        }
        if racks.len() < 2 {
            return Vec::new();
        }

        racks.retain(|_, members| members.iter().all(|member| member.is_down));
        let down = racks.into_iter().filter_map(|(name, members)| {
            Some(DownRack { name: name?, brokers: members.iter().map(|one| one.broker).collect() })
        });
        down.collect()
    }

    /// `Rack a is down: it has only brokers 1 and 4.`
    pub fn sentence(&self) -> String {
        let name = |id: &BrokerId| NodeName { id: *id, is_dedicated_controller: false };
        let brokers = format_nodes(&Vec::from_iter(self.brokers.iter().map(name)));
        format!("{}: it has only {brokers}.", capitalize(&format_racks_down(&[self.name])))
    }

    /// The text of the event with which its last broker went down.
    pub fn event_text(&self, of_broker: &str) -> String {
        format!("rack {}{EVENT_INFIX}{of_broker}", self.name)
    }

    /// The rack and the broker's text in such a text; `None` for any other.
    pub fn split_event_text(text: &str) -> Option<(&str, &str)> {
        text.strip_prefix("rack ")?.split_once(EVENT_INFIX)
    }
}

/// `rack a is down`, or `racks a and b are down`.
pub fn format_racks_down(names: &[&str]) -> String {
    match names {
        [] => "no rack is down".to_owned(),
        [only] => format!("rack {only} is down"),
        [others @ .., last] => format!("racks {} and {last} are down", others.join(", ")),
    }
}

impl ClusterView {
    /// The racks in which every broker is down, by name.
    pub fn down_racks(&self) -> Vec<DownRack<'_>> {
        DownRack::find(self.brokers.iter().map(|card| RackMember {
            broker: card.id,
            rack: card.rack.as_deref(),
            is_down: (card.state.is_dead() || card.state == BrokerState::Suspended)
                && !self.health.is_only_silent(card.id),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The racks that are down, given the rack of each broker and whether it is down.
    fn down(brokers: &[(Option<&'static str>, bool)]) -> Vec<&'static str> {
        let members = brokers.iter().zip(1..).map(|(&(rack, is_down), id)| RackMember {
            broker: BrokerId(id),
            rack,
            is_down,
        });
        DownRack::find(members).into_iter().map(|rack| rack.name).collect()
    }

    #[test]
    fn a_rack_is_down_only_with_all_its_brokers_and_beside_others() {
        let [a, b] = [Some("a"), Some("b")];
        assert_eq!(down(&[(a, true), (b, true), (a, true), (b, false)]), ["a"]);
        assert_eq!(down(&[(None, true), (a, false)]), [""; 0]);
        assert_eq!(down(&[(a, true), (a, true)]), [""; 0]);
    }
}
