//! Tests the durations in a simulated cluster.

use crate::world::World;
use kafkarium_base::config::Timing;
use kafkarium_base::time::Instant;
use kafkarium_engine::broker::Broker;
use kafkarium_protocol::ids::BrokerId;

/// Steps until every broker is registered and unfenced. Returns the time.
fn run_until_all_serve(world: &mut World) -> Instant {
    let serves =
        |broker: &Broker| broker.metadata_image().brokers.len() == 3 && !broker.is_fenced();
    while !world.nodes.values().all(|node| node.broker.as_ref().is_some_and(serves)) {
        world.step().expect("something is always to be done");
    }
    world.now
}

#[test]
fn a_broker_whose_first_registration_is_lost_tries_the_next_controller_at_once() {
    for seed in 0..20 {
        let mut world = World::new(seed, 3, Timing::Lab);
        let ids: Vec<BrokerId> = world.nodes.keys().copied().collect();
        ids.iter().for_each(|id| _ = world.start_broker(*id));
        run_until_all_serve(&mut world);
        let is_controller = |id: &&BrokerId| {
            world.nodes[*id].broker.as_ref().is_some_and(Broker::is_active_controller)
        };
        let controller = *ids.iter().find(is_controller).expect("there is a controller");
        ids.iter().for_each(|id| world.kill_broker(*id));
        let before = world.now;
        ids.iter().for_each(|id| _ = world.start_broker(*id));
        // Each first registers at the controller it knew.
        for id in ids.iter().filter(|id| **id != controller) {
            world.network.set_cut(*id, controller, true);
        }
        while world.now < before.plus_millis(10) {
            world.step().expect("something is always to be done");
        }
        world.network.heal();
        let took = run_until_all_serve(&mut world).duration_since(before).as_millis();
        assert!(took < 300, "seed {seed}: {took} ms, as long as a request may take");
    }
}
