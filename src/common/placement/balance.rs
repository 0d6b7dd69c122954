//! Balances replicas: how many each broker has of each topic, and the next step towards an even distribution.
//!
//! Invariants: each step moves a replica from a broker to one that has at least two fewer, so the steps end. No step
//! puts a replica into a rack that already has one of the partition, unless it comes from such a rack.

use super::{Ground, Placed};
use crate::protocol::ids::BrokerId;
use crate::sorted::{Entry, SortedMap, SortedSet, Sorting};
use std::collections::VecDeque;

/// The number of replicas, or leaders, on each broker.
pub(super) type Load = SortedMap<BrokerId, usize>;

fn load_of(load: &Load, broker: BrokerId) -> usize {
    load.get(&broker).copied().unwrap_or(0)
}

/// What is balanced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum What {
    Copies,
    Leaders,
}

/// The replicas or leaders on brokers: of each topic, and in total.
#[derive(Debug, Default)]
struct Shares {
    of_topic: Vec<Load>,
    all: Load,
}

impl Shares {
    fn add(&mut self, topic: usize, broker: BrokerId) {
        *self.of_topic[topic].entry(broker).or_default() += 1;
        *self.all.entry(broker).or_default() += 1;
    }

    fn take(&mut self, topic: usize, broker: BrokerId) {
        for load in [&mut self.of_topic[topic], &mut self.all] {
            load.entry(broker).and_modify(|load| *load = load.saturating_sub(1));
        }
    }

    /// The number on a broker, for a topic and in total.
    fn of(&self, topic: usize, broker: BrokerId) -> (usize, usize) {
        (load_of(&self.of_topic[topic], broker), load_of(&self.all, broker))
    }
}

/// See the module.
pub(super) struct Table<'a> {
    ground: &'a Ground,
    /// The brokers that may get replicas.
    pub(super) allowed: SortedSet<BrokerId>,
    /// The replicas of each partition.
    pub(super) places: Vec<Vec<BrokerId>>,
    /// Their wanted number.
    wanted: Vec<usize>,
    /// The topic of each partition, and the partitions of each topic.
    topic_of: Vec<usize>,
    members: Vec<Vec<usize>>,
    copies: Shares,
    leaders: Shares,
}

impl<'a> Table<'a> {
    /// The present assignment, sorted by topic.
    pub(super) fn new(ground: &'a Ground, held: &[&Placed], allowed: SortedSet<BrokerId>) -> Table<'a> {
        let (mut topic_of, mut members) = (Vec::new(), Vec::<Vec<usize>>::new());
        for (place, placed) in held.iter().enumerate() {
            if place == 0 || held[place - 1].partition.topic != placed.partition.topic {
                members.push(Vec::new());
            }
            topic_of.push(members.len() - 1);
            members.last_mut().expect("just begun").push(place);
        }
        let shares = || Shares { of_topic: vec![Load::new(); members.len()], all: Load::new() };
        let (copies, leaders) = (shares(), shares());
        let places: Vec<Vec<BrokerId>> = held.iter().map(|placed| placed.replicas.clone()).collect();
        let wanted = places.iter().map(Vec::len).collect();
        let mut table = Table { ground, allowed, places, wanted, topic_of, members, copies, leaders };
        table.count();
        table
    }

    fn count(&mut self) {
        for shares in [&mut self.copies, &mut self.leaders] {
            *shares = Shares { of_topic: vec![Load::new(); self.members.len()], all: Load::new() };
        }
        for (place, topic) in self.places.iter().zip(&self.topic_of) {
            place.iter().for_each(|broker| self.copies.add(*topic, *broker));
            place.first().into_iter().for_each(|leader| self.leaders.add(*topic, *leader));
        }
    }

    fn is_same_rack(&self, one: BrokerId, other: BrokerId) -> bool {
        let rack = |broker| self.ground.brokers.get(&broker).and_then(Option::as_ref);
        one != other && rack(one).is_some() && rack(one) == rack(other)
    }

    /// Whether a replica of the partition, except the one on `but`, is in a broker's rack.
    fn is_rack_taken(&self, place: usize, broker: BrokerId, but: Option<BrokerId>) -> bool {
        let mut others = self.places[place].iter().filter(|other| Some(**other) != but);
        others.any(|other| self.is_same_rack(*other, broker))
    }

    /// The best broker for another replica of a partition.
    fn best(&self, place: usize, is_meant: impl Fn(BrokerId) -> bool) -> Option<BrokerId> {
        let free = self.allowed.iter().copied().filter(|broker| !self.places[place].contains(broker));
        let cost = |broker: &BrokerId| {
            let (of_topic, all) = self.copies.of(self.topic_of[place], *broker);
            (self.is_rack_taken(place, *broker, None), of_topic, all)
        };
        free.filter(|broker| is_meant(*broker)).min_by_key(cost)
    }

    /// Adds replicas until there are `wanted`, or until no broker is left.
    pub(super) fn fill(&mut self, place: usize, wanted: usize) {
        while self.places[place].len() < wanted {
            let Some(next) = self.best(place, |_| true) else { return };
            self.copies.add(self.topic_of[place], next);
            self.places[place].push(next);
        }
    }

    /// Removes replicas until there are `wanted`: first those not in sync, then those that share a rack, then those on the fullest broker.
    pub(super) fn thin_out(&mut self, place: usize, held: &Placed, wanted: usize) {
        while self.places[place].len() > wanted.max(1) {
            let leader = held.leader.filter(|leader| self.places[place].contains(leader));
            let leader = leader.unwrap_or(self.places[place][0]);
            let cost = |broker: &&BrokerId| {
                let (of_topic, all) = self.copies.of(self.topic_of[place], **broker);
                let is_behind = !held.in_sync.contains(*broker);
                (is_behind, self.is_rack_taken(place, **broker, Some(**broker)), of_topic, all)
            };
            let others = self.places[place].iter().filter(|broker| **broker != leader);
            let Some(worst) = others.max_by_key(cost).copied() else { return };
            self.copies.take(self.topic_of[place], worst);
            self.places[place].retain(|broker| *broker != worst);
        }
    }

    /// Moves all replicas to the allowed brokers.
    pub(super) fn gather(&mut self) {
        for place in &mut self.places {
            place.retain(|broker| self.allowed.contains(broker));
        }
        self.count();
        for place in 0..self.places.len() {
            self.fill(place, self.wanted[place]);
        }
        self.count();
    }

    /// The new replicas of a partition on drained brokers: remaining ones first, beginning with one that can lead at once. With too few other
    /// brokers, or if only leaders move, the drained replicas stay.
    pub(super) fn without(&mut self, place: usize, held: &Placed, copies: bool, leads: &mut Load) -> Vec<BrokerId> {
        let (stay, late): (Vec<BrokerId>, Vec<BrokerId>) = held
            .replicas
            .iter()
            .filter(|replica| self.allowed.contains(replica))
            .partition(|replica| held.in_sync.contains(replica));
        let may_lead = if stay.is_empty() { held.replicas.len() } else { stay.len() };
        let leads_on = held.replicas.first().is_some_and(|first| stay.contains(first));
        self.places[place] = [stay, late].concat();
        if copies {
            self.fill(place, held.replicas.len());
        }
        let replicas = &mut self.places[place];
        if leads_on {
            *leads.entry(replicas[0]).or_default() += 1;
        } else {
            put_leader_first(replicas, may_lead, leads);
        }
        let missing = held.replicas.len() - replicas.len();
        let rest: Vec<BrokerId> = held.replicas.iter().copied().filter(|old| !replicas.contains(old)).collect();
        replicas.extend(rest.into_iter().take(missing));
        replicas.clone()
    }

    /// Separates replicas that share a rack while another rack has none.
    pub(super) fn part_racks(&mut self) {
        for place in 0..self.places.len() {
            for _ in 0..self.places[place].len() {
                let crowded = self.places[place].iter().copied().filter(|broker| {
                    self.allowed.contains(broker) && self.is_rack_taken(place, *broker, Some(*broker))
                });
                let is_first = |broker: &BrokerId| self.places[place].first() == Some(broker);
                let from = crowded.max_by_key(|broker| (!is_first(broker), load_of(&self.copies.all, *broker)));
                let Some(from) = from else { break };
                let Some(to) = self.best(place, |broker| !self.is_rack_taken(place, broker, None)) else { break };
                self.shift(place, from, to);
            }
        }
    }

    fn shift(&mut self, place: usize, from: BrokerId, to: BrokerId) {
        let topic = self.topic_of[place];
        let at = self.places[place].iter().position(|broker| *broker == from).expect("who has it");
        self.places[place][at] = to;
        self.copies.take(topic, from);
        self.copies.add(topic, to);
        if at == 0 {
            self.leaders.take(topic, from);
            self.leaders.add(topic, to);
        }
    }

    /// Balances the replicas, and then the leaders: of each topic, and then of all topics together.
    pub(super) fn even_out(&mut self) {
        for what in [What::Copies, What::Leaders] {
            for topic in 0..self.members.len() {
                while self.even_out_topic(what, topic) {}
            }
            while self.even_out_all(what) {}
        }
    }

    fn shares(&self, what: What) -> &Shares {
        match what {
            What::Copies => &self.copies,
            What::Leaders => &self.leaders,
        }
    }

    /// Pairs of brokers with a difference of at least two, the largest first, or only that pair: it is almost always enough.
    fn unequal(&self, load: impl Fn(BrokerId) -> (usize, usize), only_first: bool) -> Vec<(BrokerId, BrokerId)> {
        let loads: Vec<(BrokerId, (usize, usize))> =
            self.allowed.iter().map(|broker| (*broker, load(*broker))).collect();
        let most = loads.iter().max_by_key(|(broker, load)| (*load, std::cmp::Reverse(*broker)));
        let least = loads.iter().min_by_key(|(broker, load)| (*load, *broker));
        let (Some((from, most)), Some((to, least))) = (most, least) else { return Vec::new() };
        if most.0 < least.0 + 2 {
            return Vec::new();
        }
        if only_first {
            return vec![(*from, *to)];
        }
        let pair = |(from, more): &(BrokerId, (usize, usize)), (to, less): &(BrokerId, (usize, usize))| {
            let gap = (more.0.saturating_sub(less.0), more.1.saturating_sub(less.1));
            (gap.0 >= 2).then_some((std::cmp::Reverse(gap), *from, *to))
        };
        let mut pairs: Vec<_> =
            loads.iter().flat_map(|more| loads.iter().filter_map(|less| pair(more, less))).collect();
        pairs.order();
        pairs.into_iter().map(|(_, from, to)| (from, to)).collect()
    }

    /// A step for a topic. Whether one was possible.
    fn even_out_topic(&mut self, what: What, topic: usize) -> bool {
        [true, false].into_iter().any(|only_first| {
            let pairs = self.unequal(|broker| self.shares(what).of(topic, broker), only_first);
            pairs.into_iter().any(|(from, to)| self.step(what, topic, from, to))
        })
    }

    /// Steps between two unequal brokers that keep the balance of every topic. Whether one was possible.
    fn even_out_all(&mut self, what: What) -> bool {
        [true, false].into_iter().any(|only_first| {
            let pairs = self.unequal(|broker| (load_of(&self.shares(what).all, broker), 0), only_first);
            pairs.into_iter().any(|(from, to)| self.even_out_pair(what, from, to))
        })
    }

    fn even_out_pair(&mut self, what: What, from: BrokerId, to: BrokerId) -> bool {
        let mut has_stepped = false;
        for topic in 0..self.members.len() {
            let shares = self.shares(what);
            if load_of(&shares.all, from) < load_of(&shares.all, to) + 2 {
                break;
            }
            let is_uneven = shares.of(topic, from).0 > shares.of(topic, to).0;
            has_stepped |= is_uneven && self.step(what, topic, from, to);
        }
        has_stepped
    }

    /// Moves a replica or a leader of a topic between two brokers, if possible. Followers move before leaders.
    fn step(&mut self, what: What, topic: usize, from: BrokerId, to: BrokerId) -> bool {
        let members = &self.members[topic];
        match what {
            What::Copies => {
                let may_go = |place: &&usize| {
                    let replicas = &self.places[**place];
                    let crowds = || self.is_rack_taken(**place, to, Some(from));
                    let is_crowded = || self.is_rack_taken(**place, from, Some(from));
                    replicas.contains(&from) && !replicas.contains(&to) && (!crowds() || is_crowded())
                };
                let found =
                    members.iter().filter(may_go).min_by_key(|place| self.places[**place].first() == Some(&from));
                let Some(place) = found.copied() else { return false };
                self.shift(place, from, to);
            }
            What::Leaders => {
                let Some(path) = self.path(topic, from, to) else { return false };
                for (place, leader) in path {
                    let replicas = &mut self.places[place];
                    self.leaders.take(topic, replicas[0]);
                    self.leaders.add(topic, leader);
                    let at = replicas.iter().position(|broker| *broker == leader).expect("who has it");
                    replicas[..=at].rotate_right(1);
                }
            }
        }
        true
    }
}

impl Table<'_> {
    /// The shortest chain of new leaders by which `from` leads one partition less and `to` one more, and all others as many as before.
    fn path(&self, topic: usize, from: BrokerId, to: BrokerId) -> Option<Vec<(usize, BrokerId)>> {
        let mut came_by: SortedMap<BrokerId, (BrokerId, usize)> = SortedMap::new();
        let mut queue = VecDeque::from([from]);
        while let Some(leader) = queue.pop_front().filter(|_| !came_by.contains_key(&to)) {
            let led = self.members[topic].iter().filter(|place| self.places[**place].first() == Some(&leader));
            for place in led {
                let others = self.places[*place][1..].iter().copied().filter(|other| self.allowed.contains(other));
                for other in others.filter(|other| *other != from) {
                    if let Entry::Vacant(unknown) = came_by.entry(other) {
                        unknown.insert((leader, *place));
                        queue.push_back(other);
                    }
                }
            }
        }
        let (mut path, mut at) = (Vec::new(), to);
        while at != from {
            let (before, place) = came_by.get(&at)?;
            path.push((*place, at));
            at = *before;
        }
        Some(path)
    }
}

/// Puts one of the first `may_lead` replicas first: on the broker with the fewest leaders.
fn put_leader_first(replicas: &mut [BrokerId], may_lead: usize, leads: &mut Load) {
    let least = (0..may_lead.min(replicas.len())).min_by_key(|place| load_of(leads, replicas[*place]));
    if let Some(place) = least {
        replicas[..=place].rotate_right(1);
        *leads.entry(replicas[0]).or_default() += 1;
    }
}
