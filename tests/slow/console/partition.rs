//! The Partition screen at odd sizes, and on a simulated cluster where an isolated leader truncates
//! its own records.

use crate::support::console::assert_shows;
use crate::support::console::fake::Scenario;
use crate::support::console::simulated::SimConsoles;
use crate::support::console::{dark, partition_console};
use kafkarium_view::TruncationStage;

#[test]
fn no_size_is_too_odd_for_a_partition() {
    for (columns, rows) in [(60, 16), (61, 17), (70, 20), (99, 29), (100, 16), (140, 30), (300, 90)]
    {
        for scene in Scenario::ALL {
            let mut console = partition_console(scene, dark(), columns, rows);
            if console.model.view.partition_detail.is_none() {
                continue;
            }
            for key in ["", "\t", "t", "z", "z", "g", "G"] {
                console.keys(key);
                let text = console.text();
                assert!(
                    text.contains("orders-0") && text.contains("broker 3"),
                    "{columns}x{rows} {scene:?}\n{text}"
                );
            }
        }
    }
}

/// An isolated leader accepts records that no follower gets, and truncates them when it hears of
/// its successor.
#[test]
fn a_zombie_truncates_in_a_simulated_world() {
    let mut watched = SimConsoles::new(7);
    let leader = watched.leader_of("orders", 0);
    watched.open_partition("orders", 0);
    let others =
        (1..=3).filter(|id| *id != leader).map(|id| id.to_string()).collect::<Vec<_>>().join(",");
    watched.advance(300);
    assert!(!watched.screens().contains("will be removed"));
    watched.execute(&format!("link cut {leader} {others}"));
    watched.execute("produce orders --partition 0 --value lie --acks 1 --count 14");
    watched.advance_to_stage(TruncationStage::Diverged);
    insta::assert_snapshot!("simulated_truncation_1_extra", watched.screens());
    watched.execute(&format!("link heal {leader} {others}"));
    watched.advance_to_stage(TruncationStage::Truncated);
    assert_shows(&watched.screens(), &["It truncates to 71.", "15 cut"]);
    watched.advance_to_stage(TruncationStage::Rejoining);
    watched.advance(3_000);
    assert!(!watched.screens().contains("will be removed"), "{}", watched.screens());
    let before = watched.at_ms();
    watched.execute("rewind 6s");
    assert!(watched.at_ms() < before);
    assert_shows(&watched.screens(), &["REWOUND T−6.0 s"]);
}
