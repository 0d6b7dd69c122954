//! Chooses the brokers of new partitions: striped over racks and brokers from a random start
//! (Kafka's `StripedReplicaPlacer`).
//!
//! Invariants: the replicas of a partition are on different brokers. The first one is not fenced.
//! Racks take turns, so no rack has two more replicas than another one with free brokers. In each
//! round of as many partitions as there are unfenced brokers, each of them leads one.
//!
//! A broker gets no replicas while it shuts down. Once it is fenced, it counts like any broker that
//! is down (`BrokerHeartbeatManager.touch`). Load and disk usage are not considered, as in Kafka.

use crate::controller::image::{BrokerImage, MetadataImage};
use kafkarium_base::prng::Prng;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeMap;

/// The brokers of a rack.
#[derive(Debug, Clone, Default)]
struct RackBrokers {
    unfenced: Vec<BrokerId>,
    fenced: Vec<BrokerId>,
}

impl RackBrokers {
    /// The same brokers, `steps` places further.
    fn rotated(&self, steps: usize) -> RackBrokers {
        let rotate = |brokers: &[BrokerId]| {
            let mut rotated = brokers.to_vec();
            rotated.rotate_left(steps % brokers.len().max(1));
            rotated
        };
        RackBrokers { unfenced: rotate(&self.unfenced), fenced: rotate(&self.fenced) }
    }
}

/// The racks from `first_rack` on, each with its brokers `steps` places further.
fn rotate_racks(racks: &[RackBrokers], first_rack: usize, steps: usize) -> Vec<RackBrokers> {
    racks
        .iter()
        .cycle()
        .skip(first_rack)
        .take(racks.len())
        .map(|rack| rack.rotated(steps))
        .collect()
}

/// Places new partitions, one after the other.
#[derive(Debug)]
pub struct ReplicaPlacer<'r> {
    rng: &'r mut Prng,
    /// The order that the next round starts from.
    racks: Vec<RackBrokers>,
    /// The order of this round.
    round: Vec<RackBrokers>,
    /// The brokers that lead no partition of this round yet.
    pending_leaders: Vec<BrokerId>,
    /// How many brokers can get replicas, fenced or not.
    broker_count: usize,
    /// How many of them can lead. A round has this many partitions.
    unfenced_count: usize,
    /// Starts at random, and rises with each partition. It decides how far a round rotates the
    /// brokers of each rack.
    rotation: usize,
    /// The index in `racks` of the rack with which the next round starts.
    first_rack: usize,
}

impl<'r> ReplicaPlacer<'r> {
    /// For the brokers of an image.
    pub fn new(image: &MetadataImage, rng: &'r mut Prng) -> ReplicaPlacer<'r> {
        ReplicaPlacer::for_usable(image, ReplicaPlacer::is_usable, rng)
    }

    /// Whether a broker may get replicas: any that is not shutting down. The registration keeps
    /// `in_controlled_shutdown` after the broker has stopped, until it registers again.
    pub(super) fn is_usable(broker: &BrokerImage) -> bool {
        broker.fenced || !broker.in_controlled_shutdown
    }

    /// For those brokers of an image that `is_usable` accepts.
    pub(super) fn for_usable(
        image: &MetadataImage,
        is_usable: fn(&BrokerImage) -> bool,
        rng: &'r mut Prng,
    ) -> ReplicaPlacer<'r> {
        let mut racks: BTreeMap<Option<&str>, RackBrokers> = BTreeMap::new();
        for (id, broker) in image.brokers.iter().filter(|(_, broker)| is_usable(broker)) {
            let rack = racks.entry(broker.rack.as_deref()).or_default();
            if broker.fenced { rack.fenced.push(*id) } else { rack.unfenced.push(*id) }
        }
        let racks: Vec<RackBrokers> = racks.into_values().collect();
        let unfenced_count = racks.iter().map(|rack| rack.unfenced.len()).sum();
        let fenced_count: usize = racks.iter().map(|rack| rack.fenced.len()).sum();

        let mut random_index = |count: usize| {
            let bound = u64::try_from(count.max(1)).expect("few brokers");
            usize::try_from(rng.next_below(bound)).expect("few brokers")
        };
        let first_rack = random_index(racks.len());
        let rotation = random_index(unfenced_count);

        ReplicaPlacer {
            rng,
            racks,
            round: Vec::new(),
            pending_leaders: Vec::new(),
            broker_count: unfenced_count + fenced_count,
            unfenced_count,
            rotation,
            first_rack,
        }
    }

    /// Whether partitions with this many replicas can be placed.
    ///
    /// # Errors
    /// Kafka's message.
    pub fn validate_replication_factor(&self, replication_factor: usize) -> Result<(), String> {
        if self.unfenced_count == 0 {
            return Err("All brokers are currently fenced.".to_owned());
        }
        if replication_factor > self.broker_count {
            return Err(format!(
                "The target replication factor of {replication_factor} cannot be reached because \
                 only {} broker(s) are registered.",
                self.broker_count
            ));
        }
        Ok(())
    }

    /// The replicas of the next partition.
    ///
    /// # Panics
    /// If [`ReplicaPlacer::validate_replication_factor`] refuses the number.
    pub fn place(&mut self, replication_factor: usize) -> Vec<BrokerId> {
        assert!(
            self.validate_replication_factor(replication_factor).is_ok(),
            "the number of replicas was checked"
        );
        if self.pending_leaders.is_empty() {
            self.begin_round();
        }

        // Each partition of a round starts one rack and one broker further than the one before.
        let position = self.unfenced_count - self.pending_leaders.len();
        let mut racks = rotate_racks(&self.round, position, position);

        // The leader is the first broker that does not lead in this round yet. It moves to the
        // front, with its rack.
        let is_pending = |id: &BrokerId| self.pending_leaders.contains(id);
        let leader_rack = racks.iter().position(|rack| rack.unfenced.iter().any(is_pending));
        racks.rotate_left(leader_rack.expect("a round has a pending leader"));
        let leader_index = racks[0]
            .unfenced
            .iter()
            .position(is_pending)
            .expect("this rack has the pending leader");
        racks[0].unfenced.rotate_left(leader_index);
        let leader = racks[0].unfenced[0];

        // The racks take turns, and each gives its fenced brokers last.
        let nth_of_each = |n| {
            racks.iter().filter_map(move |rack| rack.unfenced.iter().chain(&rack.fenced).nth(n))
        };
        let replicas: Vec<BrokerId> = (0..self.broker_count)
            .flat_map(nth_of_each)
            .copied()
            .take(replication_factor)
            .collect();

        self.pending_leaders.retain(|id| *id != leader);
        self.advance_rotation();
        replicas
    }

    /// Fixes the order of the brokers for a new round, in which each unfenced broker leads one
    /// partition.
    fn begin_round(&mut self) {
        self.round = rotate_racks(&self.racks, self.first_rack, self.rotation / self.racks.len());
        self.pending_leaders = self.round.iter().flat_map(|rack| rack.unfenced.clone()).collect();
    }

    /// Shuffles the brokers once for each round, so that the same ones do not always follow each
    /// other.
    fn advance_rotation(&mut self) {
        self.rotation += 1;
        self.first_rack = (self.first_rack + 1) % self.racks.len();

        if self.unfenced_count > 1 && self.rotation.is_multiple_of(self.unfenced_count) {
            self.rng.shuffle(&mut self.racks);
            for rack in &mut self.racks {
                self.rng.shuffle(&mut rack.unfenced);
                self.rng.shuffle(&mut rack.fenced);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::harness::build_broker_image;
    use std::collections::BTreeSet;

    fn image(brokers: &[(i32, Option<&str>, bool)]) -> MetadataImage {
        let mut image = MetadataImage::default();
        for (id, rack, fenced) in brokers {
            let mut broker = build_broker_image(*id);
            broker.rack = rack.map(str::to_owned);
            broker.fenced = *fenced;
            image.brokers.insert(BrokerId(*id), broker);
        }
        image
    }

    fn place(
        image: &MetadataImage,
        seed: u64,
        partitions: usize,
        factor: usize,
    ) -> Vec<Vec<BrokerId>> {
        let mut rng = Prng::new(seed);
        let mut placer = ReplicaPlacer::new(image, &mut rng);
        (0..partitions).map(|_| placer.place(factor)).collect()
    }

    #[test]
    fn replicas_are_distinct_and_leaders_and_replicas_are_spread_evenly() {
        let image =
            image(&[(1, None, false), (2, None, false), (3, None, false), (4, None, false)]);
        for seed in 0..20 {
            let placed = place(&image, seed, 40, 3);
            let mut leads = BTreeMap::new();
            let mut holds = BTreeMap::new();
            for replicas in &placed {
                assert_eq!(replicas.iter().collect::<BTreeSet<_>>().len(), 3);
                *leads.entry(replicas[0]).or_insert(0) += 1;
                for replica in replicas {
                    *holds.entry(*replica).or_insert(0) += 1;
                }
            }
            assert!(leads.len() == 4 && leads.values().all(|count| *count == 10), "{leads:?}");
            assert!(holds.values().all(|count| *count == 30), "{holds:?}");
        }
    }

    #[test]
    fn each_broker_leads_one_partition_of_each_round_in_any_racks() {
        for racks in ["a a a", "a b c", "a b a b", "a b c a b", "a b c a b c", "a a a a b"] {
            let brokers: Vec<_> =
                (1..).zip(racks.split(' ')).map(|(id, rack)| (id, Some(rack), false)).collect();
            for seed in 0..20 {
                for round in
                    place(&image(&brokers), seed, 3 * brokers.len(), 3).chunks(brokers.len())
                {
                    let leaders: BTreeSet<BrokerId> =
                        round.iter().map(|replicas| replicas[0]).collect();
                    assert_eq!(leaders.len(), brokers.len(), "{racks}, seed {seed}: {round:?}");
                }
            }
        }
    }

    #[test]
    fn every_rack_gets_a_replica_before_one_gets_two() {
        let image = image(&[
            (1, Some("a"), false),
            (2, Some("a"), false),
            (3, Some("b"), false),
            (4, Some("b"), false),
            (5, Some("c"), false),
        ]);
        for seed in 0..20 {
            for replicas in place(&image, seed, 20, 3) {
                let racks: BTreeSet<_> =
                    replicas.iter().map(|broker| image.brokers[broker].rack.clone()).collect();
                assert_eq!(racks.len(), 3, "{replicas:?}");
            }
        }
    }

    #[test]
    fn fenced_brokers_hold_replicas_but_do_not_come_first() {
        let image = image(&[(1, Some("a"), true), (2, Some("b"), false), (3, Some("c"), true)]);
        for seed in 0..10 {
            for replicas in place(&image, seed, 9, 3) {
                assert_eq!(replicas[0], BrokerId(2));
                assert_eq!(replicas.len(), 3);
            }
        }
    }

    #[test]
    fn a_broker_gets_no_replicas_while_it_shuts_down_and_gets_them_again_when_it_has_stopped() {
        let mut image = image(&[(1, None, false), (2, None, false), (3, None, false)]);
        image.brokers.get_mut(&BrokerId(2)).expect("registered").in_controlled_shutdown = true;
        assert!(place(&image, 1, 6, 2).iter().all(|replicas| !replicas.contains(&BrokerId(2))));

        image.brokers.get_mut(&BrokerId(2)).expect("registered").fenced = true;
        assert!(place(&image, 1, 6, 3).iter().all(|replicas| replicas[2] == BrokerId(2)));
    }

    #[test]
    fn too_few_brokers_give_kafkas_message() {
        let mut rng = Prng::new(1);
        let image = image(&[(1, None, false)]);
        let message = ReplicaPlacer::new(&image, &mut rng)
            .validate_replication_factor(3)
            .expect_err("one is too few");
        assert!(
            message.ends_with("cannot be reached because only 1 broker(s) are registered."),
            "{message}"
        );
        assert!(
            ReplicaPlacer::new(&MetadataImage::default(), &mut rng)
                .validate_replication_factor(1)
                .is_err()
        );
    }
}
