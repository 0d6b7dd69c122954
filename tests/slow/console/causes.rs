//! The cause that an explanation names, each beside a case in which it must not be named.

use super::after_failover::{console_after, play, reply, why, why_of};
use crate::support::console::assert_shows;
use crate::support::console::simulated::SimulatedConsole;
use kafkarium_view::accounts::LostOffsets;
use kafkarium_view::{BrokerId, DiagnosisCause, ExplanationSubject, LostRecords};

/// Broker 2 leads `pay-0` and `pay-2`, acknowledges records while it is cut off, and dies.
const LOSS_IN_TWO_PARTITIONS: &str = "topic create pay --assignment 2:3:1,3:1:2,2:1:3
    produce pay --rate 60/s --acks 1 --name till
    run 2s
    link cut 2 1,3
    run 2s
    kill 2
    run 3s";

fn lost(console: &SimulatedConsole) -> LostRecords {
    console.model.view.health.lost.clone().expect("a loss")
}

fn describe(loss: &LostOffsets) -> String {
    let LostOffsets { topic, partition, first_offset, last_offset, records } = loss;
    format!("{records} in {topic}-{partition}, offsets {first_offset} to {last_offset}")
}

/// The summary of the diagnosis with a cause, if there is one.
fn summary_of(console: &SimulatedConsole, cause: DiagnosisCause) -> Option<String> {
    let mut diagnoses = console.model.view.health.diagnoses.iter();
    diagnoses.find(|one| one.cause == cause).map(|one| one.summary.clone())
}

#[test]
fn the_offsets_of_a_loss_reach_beyond_a_record_of_another_producer() {
    let console = console_after(
        3,
        "topic create orders --assignment 2:3:1
        produce orders --rate 3/s --name shop
        run 2s
        produce orders --rate 20/s --acks 1 --name till
        run 2150ms
        link cut 2 1,3
        run 4s
        kill 2
        run 3s",
    );
    let lost = lost(&console);
    let count = lost.count.value().expect("a count");
    let span = lost.last_offset.abs_diff(lost.first_offset) + 1;
    assert!(span > count, "an unacknowledged record lies between them: {lost:?}");
    assert!(lost.is_in_one_partition() && lost.partitions[0].records == count, "{lost:?}");
    assert!(!console.text().contains("some in"), "{}", console.text());
}

#[test]
fn each_partition_of_a_loss_is_listed_with_its_count_and_offsets() {
    let mut console = console_after(3, LOSS_IN_TWO_PARTITIONS);
    let lost = lost(&console);
    assert_eq!(Vec::from_iter(lost.partitions.iter().map(|one| one.partition)), [0, 2]);
    assert_eq!(lost.count.value(), Some(lost.partitions.iter().map(|one| one.records).sum()));
    assert!(!lost.is_in_one_partition());

    let places = Vec::from_iter(lost.partitions.iter().map(describe)).join("; ");
    assert_shows(&why(&mut console), &[&places, "accepted no writes with acks=all"]);
    assert_shows(&reply(&mut console, "status --why"), &[&places]);
}

#[test]
fn the_partitions_of_a_wide_loss_are_listed_up_to_a_limit() {
    let assignment = ["2:3:1"; 9].join(",");
    let mut console =
        console_after(3, &LOSS_IN_TWO_PARTITIONS.replace("2:3:1,3:1:2,2:1:3", &assignment));
    let lost = lost(&console);
    assert_eq!(lost.partitions.len(), 9);

    let others: u64 = lost.partitions[6..].iter().map(|one| one.records).sum();
    let end = format!("{}; and {others} elsewhere.", describe(&lost.partitions[5]));
    assert_shows(&why(&mut console), &[&end]);
}

#[test]
fn a_loss_and_its_outage_stay_among_the_effects_of_their_fault() {
    let mut console = console_after(3, &format!("{LOSS_IN_TWO_PARTITIONS}\nrun 40s"));
    let place = describe(&lost(&console).partitions[1]);
    let steps = why(&mut console);
    assert_shows(
        &steps,
        &[
            "Why is broker 2 down?",
            "accepted no writes with acks=all",
            "No follower had the records",
            "acks=1 and the leader died",
            "Broker 2 still has lost records",
        ],
    );
    assert!(
        steps.lines().any(|step| step.contains(&place) && !step.starts_with("till")),
        "{steps}"
    );

    // The kill of another broker has lost nothing.
    play(&mut console, "produce stop till\nheal\nrun 5s\nkill 3\nrun 3s");
    let other = why_of(&mut console, ExplanationSubject::Broker(BrokerId(3)));
    assert!(!other.contains("are lost:"), "{other}");
    let first = why_of(&mut console, ExplanationSubject::Broker(BrokerId(2)));
    assert_shows(&first, &[&place, "they are gone"]);
}

#[test]
fn a_move_is_blamed_on_its_throttle_only_while_more_is_written() {
    let status_after = |lines: &str| {
        let setup = "topic create orders --assignment 1:2
            produce orders --count 2000 --size 1000
            produce orders --rate 40/s --size 1000 --name shop";
        let status = reply(&mut console_after(1, &format!("{setup}\n{lines}")), "status --why");
        assert_shows(&status, &["The controller reassigns 1 partition."]);
        status
    };
    let start = "reassign start orders-0 --to 1,3 --throttle";

    assert_shows(
        &status_after(&format!("{start} 20kB/s\nrun 10s")),
        &["on broker 3 cannot catch up: the throttle is 20.0 kB/s, and 4"],
    );
    for lines in ["80kB/s\nrun 10s", "20kB/s\nrun 5s\nproduce stop shop\nrun 20s"] {
        let status = status_after(&format!("{start} {lines}"));
        assert!(!status.contains("cannot catch up"), "{status}");
    }
}

const SHOP: &str = "topic create orders --assignment 1:2:3
    produce orders --rate 100/s --name shop
    run 1s";

#[test]
fn the_retries_of_clean_elections_are_no_failing_requests() {
    let mut console = console_after(1, SHOP);
    for _ in 0..2 {
        for lines in ["stop 1", "start 1\nrun 3s\nelect preferred"] {
            play(&mut console, &format!("run 2s\n{lines}\nrun 500ms"));
            assert_eq!(summary_of(&console, DiagnosisCause::RequestsFail), None, "{lines}");
        }
    }
    let errors = &console.model.view.health.client_errors;
    assert!(errors.iter().any(|error| error.later_bursts_ms.len() >= 2), "{errors:?}");
}

#[test]
fn an_error_that_keeps_repeating_is_reported_whether_it_is_frequent_or_not() {
    let error = "fail Produce NOT_LEADER_OR_FOLLOWER --topic orders";
    let frequent = format!("{error} --for 10s\nrun 4s");
    let rare = format!("run 3s\n{error} --count 1\nrun 100ms\n").repeat(3);

    for lines in [frequent, rare] {
        let console = console_after(1, &format!("{SHOP}\n{lines}"));
        assert!(summary_of(&console, DiagnosisCause::RequestsFail).is_some(), "{lines}");
    }
}

#[test]
fn a_slow_link_is_named_in_the_directions_in_which_it_is_slow() {
    use DiagnosisCause::{SlowClientLink, SlowLink};

    for (links, cause, subject) in [
        ("1 to 2,3", SlowLink, "Link 1 → 2,3 takes"),
        ("2,3 to 1", SlowLink, "Link 2,3 → 1 takes"),
        ("1 2,3", SlowLink, "Link 1 ⇄ 2,3 takes"),
        ("1 2 400ms\nlink delay 1 to 3", SlowLink, "Each of the links 1 ⇄ 2 and 1 → 3 takes"),
        ("clients to 1", SlowClientLink, "Link clients → 1 takes"),
        ("1 to clients", SlowClientLink, "Link 1 → clients takes"),
        ("1 clients", SlowClientLink, "Link 1 ⇄ clients takes"),
    ] {
        let console = console_after(1, &format!("{SHOP}\nlink delay {links} 400ms\nrun 4s"));
        let summary = summary_of(&console, cause).unwrap_or_default();
        assert!(summary.starts_with(subject), "{links}: {summary}");
    }
}
