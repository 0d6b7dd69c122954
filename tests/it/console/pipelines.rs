//! The Pipelines screen: how it looks, and where its keys lead.

use crate::support::console::FakeConsole;
use crate::support::console::assert_shows;
use crate::support::console::dark;
use crate::support::console::fake::Scenario;
use crate::support::console::simulated::SimulatedConsole;
use kafkarium_command::Reply;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::model::Screen;
use kafkarium_tui::msg::Msg;
use kafkarium_view::record_pairs::{
    PipelineRecordPair, PipelineRecordSample, SampledPipelineRecord,
};

/// The screen on a cluster of which nothing else is worth a headline.
fn pipelines_console(columns: u16, rows: u16) -> FakeConsole {
    let mut console = FakeConsole::dark(Scenario::Healthy, columns, rows);
    console.keys("8");
    console
}

#[test]
fn the_list_and_the_graph() {
    insta::assert_snapshot!("pipelines_80x24", pipelines_console(80, 24).snapshot());
    insta::assert_snapshot!("pipelines_160x45", pipelines_console(160, 45).snapshot());
}

/// The name of what is selected.
fn selected_name(console: &FakeConsole) -> String {
    let pipelines = console.model.view.pipelines.as_deref().expect("they were asked for");
    console.model.pipelines.selected_node(pipelines).expect("something is").name().to_string()
}

#[test]
fn keys_follow_the_lines() {
    let mut console = pipelines_console(160, 45);
    assert_eq!(selected_name(&console), "enrich", "the bottleneck comes first");
    console.keys("l");
    assert_eq!(selected_name(&console), "big-orders");
    console.keys("l");
    assert_eq!(selected_name(&console), "dashboard");
    console.keys("hhh");
    assert!(
        ["orders", "customers"].contains(&selected_name(&console).as_str()),
        "{}",
        selected_name(&console)
    );
    console.press(KeyCode::Enter);
    assert_eq!(console.model.screen, Screen::Topics);
    console.keys("8");
    console.press(KeyCode::Esc);
    assert_eq!(console.model.screen, Screen::Cluster);
}

/// What the cluster answers of `enrich`: each order with its country, and one that was left out.
fn tap_reply() -> Reply {
    let record = |topic: &str, offset: i64, value: String| SampledPipelineRecord {
        topic: topic.to_owned(),
        offset,
        timestamp: 43_470_000 - 40 * (900 - offset),
        key: Some(format!("eu-44{:02}", offset % 100)),
        value: Some(value),
        ..SampledPipelineRecord::default()
    };
    let passage = |offset: i64| {
        let total = 170 + offset % 7 * 31;
        let after = format!(
            r#"{{"total":{total},"country":"{}","tier":{}}}"#,
            ["NL", "DE"][offset as usize % 2],
            offset % 3
        );
        PipelineRecordPair {
            before: Some(record("orders", offset, format!(r#"{{"total":{total}}}"#))),
            after: (offset != 897).then(|| record("big-orders", offset / 2, after)),
        }
    };
    let tap = PipelineRecordSample {
        application: "enrich".to_owned(),
        reads: vec!["orders".to_owned()],
        writes: vec!["big-orders".to_owned()],
        passages: (880..900).rev().map(passage).collect(),
        notes: Vec::new(),
    };
    Reply::success_with_data("", serde_json::to_value(tap).expect("JSON"))
}

/// The screen with records before and after the selected application.
pub fn console_with_records(columns: u16, rows: u16) -> FakeConsole {
    let mut console = pipelines_console(columns, rows);
    console.keys("t");
    assert_eq!(console.cluster.tapped, ["pipelines enrich --records --max 60"]);
    assert!(console.text().contains("Its last records are being read."), "{}", console.text());
    console.send(Msg::QueryReply("pipelines enrich".into(), tap_reply()));
    console
}

#[test]
fn records_before_and_after_an_application() {
    let mut console = console_with_records(160, 45);
    assert_shows(&console.text(), &["TIME", "KEY", "READ", "WRITTEN", "orders ► big-orders"]);
    console.send(Msg::Resize(80, 24));
    assert_shows(&console.text(), &["READ", "WRITTEN"]);
    console.send(Msg::Resize(160, 45));
    // Whoever is selected is asked for, and a topic has rates.
    console.keys("l");
    assert!(console.text().contains("Traffic"), "{}", console.text());
    console.keys("l");
    console.send(Msg::Tick(100));
    assert_eq!(console.cluster.tapped.len(), 2);
    assert!(
        console.cluster.tapped[1].starts_with("pipelines dashboard "),
        "{:?}",
        console.cluster.tapped
    );
    console.send(Msg::QueryReply("pipelines dashboard".into(), Reply::failed("no leader answers")));
    assert!(console.text().contains("no leader answers"), "{}", console.text());
    console.keys("t");
    assert!(console.text().contains("Traffic"), "{}", console.text());
}

#[test]
fn a_small_terminal_shows_the_flow_from_top_to_bottom() {
    let mut console = pipelines_console(80, 24);
    console.keys("j");
    assert_eq!(selected_name(&console), "big-orders");
    console.keys("kk");
    assert!(
        ["orders", "customers"].contains(&selected_name(&console).as_str()),
        "{}",
        selected_name(&console)
    );
    let text = console.text();
    assert!(text.contains("enrich") && text.contains("LAG"), "{text}");
}

#[test]
fn a_consumer_is_listed_under_each_of_its_topics() {
    let mut console = pipelines_console(80, 24);
    console.keys("jjjj");
    assert_eq!(selected_name(&console), "orders");

    // The second row of `enrich` has the numbers of `orders`, and keys continue from it.
    for keys in ["j", "jk", "hl"] {
        console.keys(keys);
        let text = console.text();
        let row = text.lines().find(|row| row.starts_with('▍')).expect("a selection");
        assert_shows(row, &["enrich", "8,980"]);
    }

    console.keys("s");
    assert_shows(&console.text(), &["reads customers", "reads orders"]);
}

#[test]
fn an_empty_graph_names_a_load_that_cannot_write() {
    for (fault, sentence) in [
        (
            "fail Produce NOT_ENOUGH_REPLICAS --count 1000",
            "Client shop got NOT_ENOUGH_REPLICAS on orders-0.",
        ),
        ("link cut clients 1", "The load shop tries to write to orders."),
    ] {
        let stage = InteractiveSim::new(SimRun::interactive(7, 1), 7);
        let mut console = SimulatedConsole::on(stage, dark(), 80, 24);
        console.execute("topic create orders --partitions 1");
        console.advance(500);
        console.keys("8");
        assert_shows(&console.text(), &["No client has written"]);

        console.execute(fault);
        console.execute("produce orders --rate 20/s --name shop");
        console.advance(4_000);
        assert_shows(&console.text(), &["No write or read has succeeded", sentence]);
    }
}
