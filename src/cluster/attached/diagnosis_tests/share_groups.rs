//! The lag of a share group on a cluster that answers DescribeShareGroupOffsets as Kafka does.

use super::consoles::ObservedSimulation;
use kafka_protocol::messages::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponsePartition as ReportedPartition;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_view::Measured;
use kafkarium_view::assessment::assess;

/// Applies a change to one partition in a response with the offsets of share groups.
fn edit_partition(response: &mut Response, number: i32, change: fn(&mut ReportedPartition)) {
    let Response::DescribeShareGroupOffsets(response) = response else { return };
    let topics = response.groups.iter_mut().flat_map(|group| &mut group.topics);
    let partitions = topics.flat_map(|topic| &mut topic.partitions);
    partitions.filter(|one| one.partition_index == number).for_each(change);
}

fn keep_start_old(response: &mut Response) {
    edit_partition(response, 0, |one| one.start_offset = one.start_offset.min(10));
}

/// The group `queue` has finished 100 records in each of two partitions. The third is empty.
fn finished_group(edit_response: fn(&mut Response)) -> ObservedSimulation {
    let mut simulation = ObservedSimulation::new(7, true);
    simulation.console.edit_response = edit_response;
    simulation.execute(
        "topic create jobs --partitions 3 --replicas 3
        config alter group queue --set share.auto.offset.reset=earliest
        produce jobs --partition 0 --count 100
        produce jobs --partition 1 --count 100
        consume jobs --group queue --protocol share --name worker
        wait lag queue = 0",
    );
    simulation.run_for(8_000);
    simulation
}

fn shown_lag(simulation: &mut ObservedSimulation) -> Measured {
    simulation.attached_view().groups.expect("they are in view").rows[0].lag
}

#[test]
#[ignore = "slow"]
fn a_group_that_has_finished_has_no_lag_although_its_start_is_old() {
    let mut simulation = finished_group(keep_start_old);
    assert_eq!(shown_lag(&mut simulation), Measured::Current(0));
    assert!(simulation.console.evaluate("lag queue = 0").holds);

    simulation.execute("produce jobs --partition 0 --rate 10/s --name shop");
    for _ in 0..15 {
        simulation.run_for(2_000);
        assert_eq!(assess(&simulation.attached_view()), []);
    }

    simulation.execute("consume stop worker");
    simulation.run_for(20_000);
    let view = simulation.attached_view();
    assert!(view.health.lagging.iter().any(|lagging| *lagging.group == *"queue"));
    assert!(simulation.console.evaluate("lag queue > 150").holds);
    assert!(simulation.console.evaluate("lag queue < 220").holds);
}

#[test]
#[ignore = "slow"]
fn a_partition_with_records_and_no_start_offset_makes_the_lag_a_lower_bound() {
    let mut simulation = finished_group(|_| {});
    let unknown: [fn(&mut Response); 3] = [
        |response| edit_partition(response, 1, |one| one.start_offset = -1),
        |response| {
            edit_partition(response, 1, |one| one.error_code = ErrorCode::NetworkException.code())
        },
        |response| {
            let error = |one: &mut ReportedPartition| {
                one.error_code = ErrorCode::UnknownTopicOrPartition.code();
            };
            edit_partition(response, 1, error)
        },
    ];
    for edit_response in unknown {
        simulation.console.edit_response = edit_response;
        simulation.run_for(3_000);
        assert_eq!(shown_lag(&mut simulation), Measured::AtLeast(0));
        let result = simulation.console.evaluate("lag queue = 0");
        assert!(!result.holds && result.observed.contains("jobs-1"), "{}", result.observed);

        // An empty partition has no lag, whatever its start offset.
        simulation.console.edit_response =
            |response| edit_partition(response, 2, |one| one.start_offset = -1);
        simulation.run_for(3_000);
        assert_eq!(shown_lag(&mut simulation), Measured::Current(0));
        assert!(simulation.console.evaluate("lag queue = 0").holds);
    }
}
