//! Balances replicas: how many each broker has of each topic, and the next step towards an even
//! distribution.
//!
//! Invariants: each step moves a replica from a broker to one that has at least two fewer, so the
//! steps end. No step puts a replica into a rack that already has one of the partition, unless it
//! comes from such a rack. No step moves a replica to or from a cordoned broker.

use super::{ClusterReplicaPlacement, CurrentPartitionPlacement};
use kafkarium_protocol::ids::BrokerId;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The number of replicas, or leaders, on each broker.
pub(super) type CountPerBroker = BTreeMap<BrokerId, usize>;

fn broker_load(load: &CountPerBroker, broker: BrokerId) -> usize {
    load.get(&broker).copied().unwrap_or(0)
}

/// What is balanced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ReplicasOrLeaders {
    Replicas,
    Leaders,
}

/// The brokers to drain.
#[derive(Debug, Clone, Copy)]
pub(super) struct Drain<'a> {
    pub(super) brokers: &'a [BrokerId],
    /// Whether they lose their replicas too, and not only their leaders.
    pub(super) moves_replicas: bool,
}

/// The replicas or leaders on brokers: of each topic, and in total.
#[derive(Debug, Default)]
struct ReplicaCountsPerBroker {
    by_topic: Vec<CountPerBroker>,
    total: CountPerBroker,
}

impl ReplicaCountsPerBroker {
    fn add(&mut self, topic: usize, broker: BrokerId) {
        *self.by_topic[topic].entry(broker).or_default() += 1;
        *self.total.entry(broker).or_default() += 1;
    }

    fn remove(&mut self, topic: usize, broker: BrokerId) {
        for load in [&mut self.by_topic[topic], &mut self.total] {
            load.entry(broker).and_modify(|load| *load = load.saturating_sub(1));
        }
    }

    /// The number on a broker, for a topic and in total.
    fn topic_and_total_counts(&self, topic: usize, broker: BrokerId) -> (usize, usize) {
        (broker_load(&self.by_topic[topic], broker), broker_load(&self.total, broker))
    }
}

/// The replica assignment of partitions while it is balanced, with the replica and leader counts of
/// each broker.
pub(super) struct ReplicaBalancer<'a> {
    layout: &'a ClusterReplicaPlacement,
    /// The brokers that may have replicas. The cordoned ones among them get no new one.
    pub(super) allowed: BTreeSet<BrokerId>,
    /// The replicas of each partition.
    pub(super) assignments: Vec<Vec<BrokerId>>,
    /// For each partition, whether balancing has to leave it as it is. Its replicas still count.
    pub(super) frozen: Vec<bool>,
    /// The wanted number of replicas of each partition.
    replica_counts: Vec<usize>,
    /// The topic of each partition, and the partitions of each topic.
    topic_of: Vec<usize>,
    topic_partitions: Vec<Vec<usize>>,
    replicas: ReplicaCountsPerBroker,
    leaders: ReplicaCountsPerBroker,
}

impl<'a> ReplicaBalancer<'a> {
    /// A balancer that starts from the `current` assignment, which has to be sorted by topic.
    pub(super) fn new(
        layout: &'a ClusterReplicaPlacement,
        current: &[&CurrentPartitionPlacement],
        allowed: BTreeSet<BrokerId>,
    ) -> ReplicaBalancer<'a> {
        let mut topic_of = Vec::new();
        let mut topic_partitions = Vec::<Vec<usize>>::new();
        for (index, placed) in current.iter().enumerate() {
            if index == 0 || current[index - 1].partition.topic != placed.partition.topic {
                topic_partitions.push(Vec::new());
            }
            topic_of.push(topic_partitions.len() - 1);
            topic_partitions.last_mut().expect("just begun").push(index);
        }

        let empty_counts = || ReplicaCountsPerBroker {
            by_topic: vec![CountPerBroker::new(); topic_partitions.len()],
            total: CountPerBroker::new(),
        };
        let replicas = empty_counts();
        let leaders = empty_counts();
        let assignments: Vec<Vec<BrokerId>> =
            current.iter().map(|placed| placed.replicas.clone()).collect();
        let replica_counts = assignments.iter().map(Vec::len).collect();

        let mut balancer = ReplicaBalancer {
            layout,
            allowed,
            assignments,
            frozen: vec![false; current.len()],
            replica_counts,
            topic_of,
            topic_partitions,
            replicas,
            leaders,
        };
        balancer.recount();
        balancer
    }

    fn recount(&mut self) {
        for shares in [&mut self.replicas, &mut self.leaders] {
            *shares = ReplicaCountsPerBroker {
                by_topic: vec![CountPerBroker::new(); self.topic_partitions.len()],
                total: CountPerBroker::new(),
            };
        }
        for (index, topic) in self.assignments.iter().zip(&self.topic_of) {
            index.iter().for_each(|broker| self.replicas.add(*topic, *broker));
            index.first().into_iter().for_each(|leader| self.leaders.add(*topic, *leader));
        }
    }

    fn is_same_rack(&self, one: BrokerId, other: BrokerId) -> bool {
        let rack = |broker| self.layout.brokers.get(&broker).and_then(Option::as_ref);
        one != other && rack(one).is_some() && rack(one) == rack(other)
    }

    /// Whether a replica of the partition, except the one on `except`, is in a broker's rack.
    fn is_rack_taken(&self, index: usize, broker: BrokerId, except: Option<BrokerId>) -> bool {
        let mut others = self.assignments[index].iter().filter(|other| Some(**other) != except);
        others.any(|other| self.is_same_rack(*other, broker))
    }

    fn is_cordoned(&self, broker: BrokerId) -> bool {
        self.layout.cordoned.contains(&broker)
    }

    /// The best broker for another replica of a partition.
    fn best_broker_for_replica(
        &self,
        index: usize,
        is_eligible: impl Fn(BrokerId) -> bool,
    ) -> Option<BrokerId> {
        let free =
            self.allowed.iter().copied().filter(|broker| !self.assignments[index].contains(broker));
        free.filter(|broker| !self.is_cordoned(*broker) && is_eligible(*broker)).min_by_key(
            |broker| {
                let (of_topic, all) =
                    self.replicas.topic_and_total_counts(self.topic_of[index], *broker);
                (self.is_rack_taken(index, *broker, None), of_topic, all)
            },
        )
    }

    /// Adds replicas until there are `count`, or until no broker is left.
    pub(super) fn add_replicas(&mut self, index: usize, count: usize) {
        while self.assignments[index].len() < count {
            let Some(next) = self.best_broker_for_replica(index, |_| true) else { return };
            self.replicas.add(self.topic_of[index], next);
            self.assignments[index].push(next);
        }
    }

    /// Removes replicas until there are `count`: first those not in sync, then those that share a
    /// rack, then those on the fullest broker.
    pub(super) fn remove_replicas(
        &mut self,
        index: usize,
        current: &CurrentPartitionPlacement,
        count: usize,
    ) {
        while self.assignments[index].len() > count.max(1) {
            let leader = current.leader.filter(|leader| self.assignments[index].contains(leader));
            let leader = leader.unwrap_or(self.assignments[index][0]);

            let cost = |broker: &&BrokerId| {
                let (of_topic, all) =
                    self.replicas.topic_and_total_counts(self.topic_of[index], **broker);
                let is_behind = !current.in_sync.contains(*broker);
                (is_behind, self.is_rack_taken(index, **broker, Some(**broker)), of_topic, all)
            };

            let others = self.assignments[index].iter().filter(|broker| **broker != leader);
            let Some(worst) = others.max_by_key(cost).copied() else { return };
            self.replicas.remove(self.topic_of[index], worst);
            self.assignments[index].retain(|broker| *broker != worst);
        }
    }

    /// Moves all replicas to the allowed brokers.
    pub(super) fn move_to_allowed_brokers(&mut self) {
        for (replicas, is_frozen) in self.assignments.iter_mut().zip(&self.frozen) {
            replicas.retain(|broker| *is_frozen || self.allowed.contains(broker));
        }
        self.recount();
        for index in 0..self.assignments.len() {
            self.add_replicas(index, self.replica_counts[index]);
        }
        self.recount();
    }

    /// The new replicas of a partition on drained brokers: remaining ones first, beginning with one
    /// that can lead at once. With too few other brokers, or if only leaders move, the drained
    /// replicas stay. So do those on other brokers that are down.
    pub(super) fn replicas_after_drain(
        &mut self,
        index: usize,
        current: &CurrentPartitionPlacement,
        drain: Drain<'_>,
        leader_counts: &mut CountPerBroker,
    ) -> Vec<BrokerId> {
        let is_drained = |replica: &BrokerId| drain.brokers.contains(replica);
        let is_dead = |replica: &&BrokerId| !is_drained(replica) && !self.allowed.contains(replica);
        let dead: Vec<BrokerId> = current.replicas.iter().filter(is_dead).copied().collect();
        let (stay, remaining): (Vec<BrokerId>, Vec<BrokerId>) = current
            .replicas
            .iter()
            .filter(|replica| self.allowed.contains(replica))
            .partition(|replica| current.in_sync.contains(replica));
        let may_lead = if stay.is_empty() { current.replicas.len() } else { stay.len() };
        let leads_on = current.replicas.first().is_some_and(|first| stay.contains(first));
        self.assignments[index] = [stay, remaining].concat();

        if drain.moves_replicas {
            self.add_replicas(index, current.replicas.len() - dead.len());
        }

        // A preferred replica that is down leads again when it is back, unless the leader has to
        // change now.
        let preferred = current.replicas.first().filter(|first| dead.contains(first));
        let leader = current.leader.filter(|leader| !is_drained(leader));
        let replicas = &mut self.assignments[index];
        if let Some((preferred, leader)) = preferred.zip(leader) {
            replicas.insert(0, *preferred);
            *leader_counts.entry(leader).or_default() += 1;
        } else if leads_on {
            *leader_counts.entry(replicas[0]).or_default() += 1;
        } else {
            choose_preferred_leader(replicas, may_lead, leader_counts);
        }

        let mut rest: Vec<BrokerId> =
            current.replicas.iter().copied().filter(|old| !replicas.contains(old)).collect();
        while replicas.len() + rest.len() > current.replicas.len()
            && let Some(replaced) = rest.iter().rposition(is_drained)
        {
            rest.remove(replaced);
        }
        replicas.extend(rest);
        replicas.clone()
    }

    /// Separates replicas that share a rack while another rack has none.
    pub(super) fn spread_across_racks(&mut self) {
        for index in 0..self.assignments.len() {
            if self.frozen[index] {
                continue;
            }
            for _ in 0..self.assignments[index].len() {
                let crowded = self.assignments[index].iter().copied().filter(|broker| {
                    self.allowed.contains(broker)
                        && !self.is_cordoned(*broker)
                        && self.is_rack_taken(index, *broker, Some(*broker))
                });
                let is_first = |broker: &BrokerId| self.assignments[index].first() == Some(broker);
                let from = crowded.max_by_key(|broker| {
                    (!is_first(broker), broker_load(&self.replicas.total, *broker))
                });
                let Some(from) = from else { break };
                let Some(to) = self.best_broker_for_replica(index, |broker| {
                    !self.is_rack_taken(index, broker, None)
                }) else {
                    break;
                };
                self.move_replica(index, from, to);
            }
        }
    }

    fn move_replica(&mut self, index: usize, from: BrokerId, to: BrokerId) {
        let topic = self.topic_of[index];
        let at = self.assignments[index]
            .iter()
            .position(|broker| *broker == from)
            .expect("the broker has a replica");
        self.assignments[index][at] = to;
        self.replicas.remove(topic, from);
        self.replicas.add(topic, to);
        if at == 0 {
            self.leaders.remove(topic, from);
            self.leaders.add(topic, to);
        }
    }

    /// Balances the replicas, and then the leaders: of each topic, and then of all topics together.
    pub(super) fn balance(&mut self) {
        for target in [ReplicasOrLeaders::Replicas, ReplicasOrLeaders::Leaders] {
            for topic in 0..self.topic_partitions.len() {
                while self.try_topic_balance_step(target, topic) {}
            }
            while self.balance_totals(target) {}
        }
    }

    fn counts_of_kind(&self, target: ReplicasOrLeaders) -> &ReplicaCountsPerBroker {
        match target {
            ReplicasOrLeaders::Replicas => &self.replicas,
            ReplicasOrLeaders::Leaders => &self.leaders,
        }
    }

    /// Returns the pairs of brokers whose loads differ by at least two, the largest difference
    /// first. With `only_first` it returns only that pair, which is almost always enough.
    fn unbalanced_pairs(
        &self,
        load: impl Fn(BrokerId) -> (usize, usize),
        only_first: bool,
    ) -> Vec<(BrokerId, BrokerId)> {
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

        let pair = |(from, more): &(BrokerId, (usize, usize)),
                    (to, less): &(BrokerId, (usize, usize))| {
            let gap = (more.0.saturating_sub(less.0), more.1.saturating_sub(less.1));
            (gap.0 >= 2).then_some((std::cmp::Reverse(gap), *from, *to))
        };
        let mut pairs: Vec<_> = loads
            .iter()
            .flat_map(|more| loads.iter().filter_map(|less| pair(more, less)))
            .collect();
        pairs.sort();
        pairs.into_iter().map(|(_, from, to)| (from, to)).collect()
    }

    /// Takes one step towards the balance of a topic. Returns whether one was possible.
    fn try_topic_balance_step(&mut self, target: ReplicasOrLeaders, topic: usize) -> bool {
        [true, false].into_iter().any(|only_first| {
            let pairs = self.unbalanced_pairs(
                |broker| self.counts_of_kind(target).topic_and_total_counts(topic, broker),
                only_first,
            );
            pairs.into_iter().any(|(from, to)| self.move_replica_or_leader(target, topic, from, to))
        })
    }

    /// Evens out the totals of two brokers with steps that keep every topic balanced. Returns
    /// whether a step was possible.
    fn balance_totals(&mut self, target: ReplicasOrLeaders) -> bool {
        [true, false].into_iter().any(|only_first| {
            let pairs = self.unbalanced_pairs(
                |broker| (broker_load(&self.counts_of_kind(target).total, broker), 0),
                only_first,
            );
            pairs.into_iter().any(|(from, to)| self.balance_broker_pair(target, from, to))
        })
    }

    fn balance_broker_pair(
        &mut self,
        target: ReplicasOrLeaders,
        from: BrokerId,
        to: BrokerId,
    ) -> bool {
        let mut has_stepped = false;
        for topic in 0..self.topic_partitions.len() {
            let shares = self.counts_of_kind(target);
            if broker_load(&shares.total, from) < broker_load(&shares.total, to) + 2 {
                break;
            }
            let is_uneven = shares.topic_and_total_counts(topic, from).0
                > shares.topic_and_total_counts(topic, to).0;
            has_stepped |= is_uneven && self.move_replica_or_leader(target, topic, from, to);
        }
        has_stepped
    }

    /// Moves a replica or a leader of a topic between two brokers, if possible. Followers move
    /// before leaders.
    fn move_replica_or_leader(
        &mut self,
        target: ReplicasOrLeaders,
        topic: usize,
        from: BrokerId,
        to: BrokerId,
    ) -> bool {
        let members = &self.topic_partitions[topic];

        match target {
            ReplicasOrLeaders::Replicas if self.is_cordoned(from) || self.is_cordoned(to) => {
                return false;
            }
            ReplicasOrLeaders::Replicas => {
                // A replica may join another one in a rack only if it shares its rack already.
                let may_go = |index: &&usize| {
                    let replicas = &self.assignments[**index];
                    let would_share_rack = || self.is_rack_taken(**index, to, Some(from));
                    let shares_rack = || self.is_rack_taken(**index, from, Some(from));
                    !self.frozen[**index]
                        && replicas.contains(&from)
                        && !replicas.contains(&to)
                        && (!would_share_rack() || shares_rack())
                };

                let found = members
                    .iter()
                    .filter(may_go)
                    .min_by_key(|index| self.assignments[**index].first() == Some(&from));
                let Some(index) = found.copied() else { return false };
                self.move_replica(index, from, to);
            }
            ReplicasOrLeaders::Leaders => {
                let Some(path) = self.find_leader_handovers(topic, from, to) else { return false };
                for (index, leader) in path {
                    let replicas = &mut self.assignments[index];
                    self.leaders.remove(topic, replicas[0]);
                    self.leaders.add(topic, leader);

                    let at = replicas
                        .iter()
                        .position(|broker| *broker == leader)
                        .expect("the broker has a replica");
                    replicas[..=at].rotate_right(1);
                }
            }
        }
        true
    }
}

impl ReplicaBalancer<'_> {
    /// Finds the shortest chain of leader changes after which `from` leads one partition less, `to`
    /// leads one more, and every other broker as many as before.
    fn find_leader_handovers(
        &self,
        topic: usize,
        from: BrokerId,
        to: BrokerId,
    ) -> Option<Vec<(usize, BrokerId)>> {
        // A breadth-first search. Each broker maps to the broker and the partition from which it
        // was reached.
        let mut came_by: BTreeMap<BrokerId, (BrokerId, usize)> = BTreeMap::new();
        let mut queue = VecDeque::from([from]);
        while !came_by.contains_key(&to)
            && let Some(leader) = queue.pop_front()
        {
            let led = self.topic_partitions[topic]
                .iter()
                .filter(|index| !self.frozen[**index])
                .filter(|index| self.assignments[**index].first() == Some(&leader));
            for index in led {
                let others = self.assignments[*index][1..]
                    .iter()
                    .copied()
                    .filter(|other| self.allowed.contains(other));
                for other in others.filter(|other| *other != from) {
                    if let Entry::Vacant(unknown) = came_by.entry(other) {
                        unknown.insert((leader, *index));
                        queue.push_back(other);
                    }
                }
            }
        }

        let mut path = Vec::new();
        let mut at = to;
        while at != from {
            let (before, index) = came_by.get(&at)?;
            path.push((*index, at));
            at = *before;
        }
        Some(path)
    }
}

/// Puts one of the first `may_lead` replicas first: on the broker with the fewest leaders.
fn choose_preferred_leader(
    replicas: &mut [BrokerId],
    may_lead: usize,
    leader_counts: &mut CountPerBroker,
) {
    let best = (0..may_lead.min(replicas.len()))
        .min_by_key(|index| broker_load(leader_counts, replicas[*index]));
    if let Some(index) = best {
        replicas[..=index].rotate_right(1);
        *leader_counts.entry(replicas[0]).or_default() += 1;
    }
}
