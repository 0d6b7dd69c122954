//! The steps of a seed, and the text of a cluster's answers to them.

use crate::client::{AdminClient, ElectionType};
use crate::clusters::{BROKERS, CONTROLLER, FailoverCluster};
use kafkarium_base::prng::Prng;

const RANDOM_STEPS: usize = 9;
/// The replicas of each topic's partitions. Their orders differ, so that each has another failover.
const ASSIGNMENT: [&[i32]; 3] = [&[1, 2, 3], &[3, 2, 1], &[2, 3, 1]];
/// The name, `min.insync.replicas` and `unclean.leader.election.enable` of each topic.
const TOPICS: [(&str, u8, bool); 3] =
    [("min1", 1, false), ("min2", 2, false), ("unclean", 2, true)];

/// Runs a series on a healthy cluster, and leaves it healthy. Returns a line for each step, and an
/// indented line for each partition after it.
pub(crate) fn run(seed: u64, cluster: &mut dyn FailoverCluster) -> String {
    let mut rng = Prng::new(seed);
    let mut client = AdminClient::new(cluster);
    let replica_count = if seed.is_multiple_of(3) { 2 } else { 3 };
    let assignment = ASSIGNMENT.map(|replicas| &replicas[..replica_count]);
    for (name, min_isr, is_unclean) in TOPICS {
        client.create_topic(format!("{name}.{seed}"), &assignment, min_isr, is_unclean);
    }
    let mut lines = vec!["create".to_owned()];
    lines.extend(client.describe_and_write());
    for number in 0.. {
        let down: Vec<i32> =
            BROKERS.into_iter().filter(|id| !client.running.contains(id)).collect();
        let step = match rng.choose(&down) {
            start if number < RANDOM_STEPS => {
                run_random_step(&mut client, &mut rng, start.copied())
            }
            Some(id) => client.control_broker("start", *id),
            None => break,
        };
        lines.push(step);
        lines.extend(client.describe_and_write());
    }
    client.delete_topics();
    lines.join("\n") + "\n"
}

/// `down` is a broker that the step may start.
fn run_random_step(client: &mut AdminClient, rng: &mut Prng, down: Option<i32>) -> String {
    let Some(running) = rng.choose(&client.running).copied() else {
        return client.control_broker("start", down.expect("all are down"));
    };
    match (rng.next_below(24), down) {
        (0..3, Some(id)) => client.control_broker("start", id),
        (0..9, _) => client.control_broker("kill", running),
        (9..14, _) => client.control_broker("stop", running),
        (14..16, _) => client.elect_leaders(ElectionType::Preferred, ASSIGNMENT.len()),
        (16..18, _) => client.elect_leaders(ElectionType::Unclean, ASSIGNMENT.len()),
        (18, _) => client.restart_controller(CONTROLLER),
        _ => {
            let partition = *rng.choose(&[0, 1, 2]).expect("a partition");
            let count = *rng.choose(&[1, 2, 2, 3]).expect("a count");
            let mut replicas = BROKERS;
            rng.shuffle(&mut replicas);
            client.reassign(partition, &replicas[..count])
        }
    }
}
