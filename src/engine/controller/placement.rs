//! Chooses the brokers of new partitions: striped over racks and brokers from a random start (Kafka's
//! `StripedReplicaPlacer`).
//!
//! Invariants: the replicas of a partition are on different brokers. The first one is not fenced. Racks take turns, so
//! no rack has two more replicas than another one with free brokers. Over many partitions every broker leads about the
//! same number.
//!
//! Brokers that are shutting down get no replicas. Load and disk usage are not considered, as in Kafka.

use crate::controller::image::MetadataImage;
use crate::prng::Prng;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeMap;

/// The brokers of a rack.
#[derive(Debug, Clone, Default)]
struct RackBrokers {
    unfenced: Vec<BrokerId>,
    fenced: Vec<BrokerId>,
}

impl RackBrokers {
    /// The brokers for partition `rotation`: each time another one comes first, and fenced ones last.
    fn rotated_brokers(&self, rotation: usize) -> impl Iterator<Item = BrokerId> {
        let rotate = move |brokers: &[BrokerId]| {
            let start = if brokers.is_empty() { 0 } else { rotation % brokers.len() };
            let mut rotated = brokers.to_vec();
            rotated.rotate_left(start);
            rotated
        };
        rotate(&self.unfenced).into_iter().chain(rotate(&self.fenced))
    }
}

/// Places new partitions, one after the other.
#[derive(Debug)]
pub struct ReplicaPlacer<'r> {
    rng: &'r mut Prng,
    racks: Vec<RackBrokers>,
    brokers: usize,
    unfenced: usize,
    rotation: usize,
    first_rack: usize,
}

impl<'r> ReplicaPlacer<'r> {
    /// For the brokers of an image.
    pub fn new(image: &MetadataImage, rng: &'r mut Prng) -> ReplicaPlacer<'r> {
        let mut racks: BTreeMap<Option<&str>, RackBrokers> = BTreeMap::new();
        for (id, broker) in image.brokers.iter().filter(|(_, broker)| !broker.in_controlled_shutdown) {
            let rack = racks.entry(broker.rack.as_deref()).or_default();
            if broker.fenced { rack.fenced.push(*id) } else { rack.unfenced.push(*id) }
        }
        let racks: Vec<RackBrokers> = racks.into_values().collect();
        let unfenced = racks.iter().map(|rack| rack.unfenced.len()).sum();
        let brokers = unfenced + racks.iter().map(|rack| rack.fenced.len()).sum::<usize>();
        let below = |rng: &mut Prng, bound: usize| {
            let bound = u64::try_from(bound.max(1)).expect("few brokers");
            usize::try_from(rng.next_below(bound)).expect("few brokers")
        };
        let first_rack = below(rng, racks.len());
        let rotation = below(rng, unfenced);
        ReplicaPlacer { rng, racks, brokers, unfenced, rotation, first_rack }
    }

    /// Whether partitions with this many replicas can be placed.
    ///
    /// # Errors
    /// Kafka's message.
    pub fn validate_replication_factor(&self, replication_factor: usize) -> Result<(), String> {
        if self.unfenced == 0 {
            return Err("All brokers are currently fenced.".to_owned());
        }
        if replication_factor > self.brokers {
            return Err(format!(
                "The target replication factor of {replication_factor} cannot be reached because only {} broker(s) \
                 are registered.",
                self.brokers
            ));
        }
        Ok(())
    }

    /// The replicas of the next partition.
    ///
    /// # Panics
    /// If [`ReplicaPlacer::validate_replication_factor`] refuses the number.
    pub fn place(&mut self, replication_factor: usize) -> Vec<BrokerId> {
        assert!(self.validate_replication_factor(replication_factor).is_ok(), "the number of replicas was checked");
        let racks = self.racks.len();
        let order = (0..racks).map(|step| (self.first_rack + step) % racks);
        let by_rack: Vec<Vec<BrokerId>> =
            order.map(|rack| self.racks[rack].rotated_brokers(self.rotation / racks).collect()).collect();
        // The leader must not be fenced: starts with the next rack that has an unfenced broker.
        let leads = |rack: &usize| {
            let index = (self.first_rack + rack) % racks;
            !self.racks[index].unfenced.is_empty()
        };
        let start = (0..racks).find(leads).expect("an unfenced broker is in some rack");
        let mut replicas = Vec::with_capacity(replication_factor);
        let mut taken = vec![0; racks];
        let mut rack = start;
        while replicas.len() < replication_factor {
            if let Some(broker) = by_rack[rack].get(taken[rack]) {
                replicas.push(*broker);
                taken[rack] += 1;
            }
            rack = (rack + 1) % racks;
        }
        self.advance_rotation();
        replicas
    }

    /// Shuffles the brokers after each round, so that the same ones do not always follow each other.
    fn advance_rotation(&mut self) {
        self.rotation += 1;
        self.first_rack = (self.first_rack + 1) % self.racks.len();
        if self.unfenced > 1 && self.rotation.is_multiple_of(self.unfenced) {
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

    fn place(image: &MetadataImage, seed: u64, partitions: usize, factor: usize) -> Vec<Vec<BrokerId>> {
        let mut rng = Prng::new(seed);
        let mut placer = ReplicaPlacer::new(image, &mut rng);
        (0..partitions).map(|_| placer.place(factor)).collect()
    }

    #[test]
    fn replicas_are_distinct_and_leaders_and_replicas_are_spread_evenly() {
        let image = image(&[(1, None, false), (2, None, false), (3, None, false), (4, None, false)]);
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
            assert!(leads.len() == 4 && leads.values().all(|count| (7..=13).contains(count)), "{leads:?}");
            assert!(holds.values().all(|count| (25..=35).contains(count)), "{holds:?}");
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
                let racks: BTreeSet<_> = replicas.iter().map(|broker| image.brokers[broker].rack.clone()).collect();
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
    fn too_few_brokers_give_kafkas_message() {
        let mut rng = Prng::new(1);
        let image = image(&[(1, None, false)]);
        let message = ReplicaPlacer::new(&image, &mut rng).validate_replication_factor(3).expect_err("one is too few");
        assert!(message.ends_with("cannot be reached because only 1 broker(s) are registered."), "{message}");
        assert!(ReplicaPlacer::new(&MetadataImage::default(), &mut rng).validate_replication_factor(1).is_err());
    }
}
