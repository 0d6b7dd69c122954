//! What a simulated cluster lets a demo claim about lost records.

use crate::support::assert_contains;
use crate::support::cli::{home, run};
use crate::support::runner::Ended;

/// Checks a demo with these commands, on three brokers and three dedicated controllers.
fn play(commands: &str) -> Ended {
    let home = home();
    let path = home.path().join("demo.md");
    let demo = format!("---\ndedicated-controllers: 3\n---\n```kafkarium\n{commands}\n```\n");
    std::fs::write(&path, demo).expect("a file");
    run(home.path(), &["play", "--check", path.to_str().expect("UTF-8")])
}

#[test]
fn a_demo_cannot_claim_that_acks_all_has_lost_nothing_after_a_loss() {
    let story = "topic create log --assignment 1:2 --config min.insync.replicas=1
stop 2
produce log --count 7 --acks all
produce log --count 3 --acks 1
expect lost-acks-all = 0
stop 1
start 2
wait alive = 2
run 2s
elect unclean log-0
wait lost = 10";
    play(&format!("{story}\nexpect lost-acks-all = 7\nexpect lost-acks-1 = 3")).assert_success();
    assert_eq!(play(&format!("{story}\nexpect lost-acks-all = 0")).code, Some(1));
}

#[test]
fn an_unknown_number_of_lost_records_has_its_reason() {
    for (count, reason) in [
        ("lost", "no record is acknowledged yet"),
        ("lost-acks-1", "no record of this program's own producers"),
        ("lost-acks-0", "only `produce --rate` counts"),
    ] {
        let text = play(&format!("expect {count} = 0")).printed();
        assert_contains(&text, &format!("{count} is not known: {reason}"));
    }
}
