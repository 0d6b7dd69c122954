//! The charts of the first screen for known series, from the samples to the drawn cells.

use super::clients::{bars, row_of};
use crate::support::console::dark;
use crate::support::console::simulated::SimulatedConsole;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::msg::Msg;
use kafkarium_tui::widgets::timeline::TimeAxis;
use std::ops::Range;

const SIZES: [(u16, u16); 4] = [(80, 30), (120, 35), (163, 45), (240, 60)];

fn console_after(lines: &[&str]) -> SimulatedConsole {
    let stage = InteractiveSim::new(SimRun::interactive(7, 3), 7);
    let mut console = SimulatedConsole::on(stage, dark(), 80, 30);
    console.execute("topic create jobs --partitions 1 --replicas 3");
    lines.iter().for_each(|line| console.execute(line));
    console.refresh();
    console
}

fn resize(console: &mut SimulatedConsole, (columns, rows): (u16, u16)) {
    console.send(Msg::Resize(columns, rows));
    console.refresh();
}

/// The bars of a row in the columns between those of two times, in milliseconds.
fn bars_between(console: &SimulatedConsole, name: &str, time: Range<u64>) -> String {
    let axis = TimeAxis::new(console.model.area, &console.model.view);
    let column = |at_ms| usize::from(axis.column_of(at_ms).expect("it is on the axis"));
    let inside = column(time.start) + 1..column(time.end);
    let bars = bars(&console.text(), name).into_iter();
    bars.filter(|(_, x)| inside.contains(x)).map(|(bar, _)| bar).collect()
}

/// Lets the load `name` write for some time in each period, and returns the times of its writes.
fn write_in_bursts(
    console: &mut SimulatedConsole,
    name: &str,
    (writing_ms, period_ms): (u64, u64),
    count: usize,
) -> Vec<Range<u64>> {
    let mut bursts = Vec::new();
    for _ in 0..count {
        let start_ms = console.model.view.at_ms;
        console.execute(&format!("run {writing_ms}ms"));
        console.execute(&format!("produce {name} --pause"));
        console.execute(&format!("run {}ms", period_ms - writing_ms));
        console.execute(&format!("produce {name} --resume"));
        console.refresh();
        bursts.push(start_ms..start_ms + writing_ms);
    }
    bursts
}

#[test]
fn a_steady_a_slow_and_a_batching_producer_have_level_charts() {
    let mut console = console_after(&[
        "produce jobs --rate 40/s --name steady",
        "produce jobs --rate 1/s --name slow",
        "produce jobs --rate 200/s --name batches",
    ]);
    write_in_bursts(&mut console, "batches", (100, 2_000), 20);

    for size in SIZES {
        resize(&mut console, size);
        for name in ["steady", "slow", "batches"] {
            let bars = bars_between(&console, name, 10_000..console.model.view.at_ms);
            assert!(bars.len() > 30 && bars.chars().all(|bar| bar == '▆'), "{}", console.text());
        }
    }
}

#[test]
fn bursts_are_drawn_where_they_are_and_the_silence_between_them_is_empty() {
    let mut console = console_after(&["produce jobs --rate 100/s --name burst"]);
    let bursts = write_in_bursts(&mut console, "burst", (2_000, 10_000), 4);

    for size in SIZES {
        resize(&mut console, size);
        let screen = console.text();
        let axis = TimeAxis::new(console.model.area, &console.model.view);
        for burst in &bursts[1..] {
            let silence = bars_between(&console, "burst", burst.end + 700..burst.end + 7_300);
            assert!(!silence.is_empty() && silence.chars().all(|bar| bar == '▁'), "{screen}");

            let middle = usize::from(axis.column_of(burst.start + 1_000).expect("visible"));
            let lowest = if size.0 == 240 { '▆' } else { '▂' };
            let is_written = |(bar, x): &(char, usize)| *x == middle && *bar >= lowest;
            assert!(bars(&screen, "burst").iter().any(is_written), "{screen}");
        }
    }
}

#[test]
fn a_stall_is_a_dip_and_the_chart_then_only_moves() {
    let mut console = console_after(&["produce jobs --rate 100/s --name shop", "run 15s"]);
    let killed_ms = console.model.view.at_ms;
    console.execute("kill leader of jobs-0");
    console.execute("run 6s");

    for size in SIZES {
        resize(&mut console, size);
        let time = 3_000..killed_ms + 5_000;
        let first = bars_between(&console, "shop", time.clone());
        let steady = bars_between(&console, "shop", 3_000..killed_ms - 500);
        assert!(steady.chars().all(|bar| bar == '▆'), "{}", console.text());
        assert!(first.chars().any(|bar| bar <= '▃'), "{}", console.text());

        for _ in 0..10 {
            console.execute("run 130ms");
            console.refresh();
            assert_eq!(bars_between(&console, "shop", time.clone()), first, "{size:?}");
        }
    }
}

#[test]
fn a_lag_that_grows_stays_or_saws_has_its_own_scale() {
    let mut console = console_after(&[
        "topic create archive --partitions 1",
        "produce archive --count 20000 --size 1",
        "group reset abandoned archive --to earliest --execute",
        "produce jobs --rate 30/s --name shop",
        "consume jobs --group billing --name ann",
        "consume jobs --group mail --name bob",
        "run 10s",
        "consume slow ann 1/s",
        "run 25s",
    ]);

    for size in SIZES {
        resize(&mut console, size);
        let screen = console.text();
        let now_ms = console.model.view.at_ms;
        let chart =
            |name| Vec::from_iter(bars_between(&console, name, now_ms - 28_000..now_ms).chars());

        let rising = chart("billing");
        assert!(row_of(&screen, "billing").1.contains("grows"), "{screen}");
        assert!(rising[0] <= '▂' && rising.last() == Some(&'▇'), "{screen}");
        assert!(chart("abandoned").array_windows().all(|[a, b]| a == b), "{screen}");
        assert!(chart("mail").iter().all(|bar| *bar <= '▄'), "{screen}");
    }
}

#[test]
fn an_error_and_a_long_name_leave_the_whole_axis_to_the_charts() {
    let mut console = console_after(&[
        "produce jobs --rate 10/s --name shop",
        "group reset com.example.prod.eu-west-1.billing.projector jobs --to earliest --execute",
        "run 60s",
        "fail Produce NOT_ENOUGH_REPLICAS --for 1m",
        "run 3s",
    ]);

    for size in SIZES {
        resize(&mut console, size);
        let screen = console.text();
        let axis = TimeAxis::new(console.model.area, &console.model.view);
        assert!(row_of(&screen, "shop").1.contains("▲ NOT_ENOUGH_REPLICAS"), "{screen}");
        assert_eq!(bars(&screen, "shop").len(), usize::from(axis.end - axis.x), "{screen}");
    }
}

#[test]
fn a_load_without_acknowledgements_has_its_rate() {
    let console = console_after(&["produce jobs --rate 40/s --name shop --acks 0", "run 12s"]);
    let bars = bars_between(&console, "shop", 4_000..11_000);
    assert!(bars.contains('▆') && !bars.contains('▁'), "{}", console.text());
}
