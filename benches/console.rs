//! What a frame of the console costs: the aim is under 5 ms at 160 × 45, whatever the number of
//! partitions.

#[path = "../tests/support/console/fake/mod.rs"]
#[allow(dead_code, reason = "the tests use the rest")]
mod fake;

use divan::Bencher;
use fake::{FakeCluster, Scenario};
use kafkarium_command::{DisplayRecord, parse_line};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::commands;
use kafkarium_tui::draw::draw_console;
use kafkarium_tui::model::{Model, Screen};
use kafkarium_tui::msg::Msg;
use kafkarium_tui::screens::records::{MAX_RECORDS, RecordsScreen};
use kafkarium_tui::theme::{Theme, ThemeName};
use kafkarium_tui::update::update;
use kafkarium_view::{ConsoleBackend, TailUpdate};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use std::cell::RefCell;
use std::collections::BTreeMap;

fn main() {
    divan::main();
}

fn model(cluster: &mut FakeCluster, columns: u16, rows: u16) -> Model {
    let commands = commands::palette_commands(cluster.command_docs()).into();
    let mut model =
        Model::new(Theme::new(ThemeName::Dark), commands, Rect::new(0, 0, columns, rows));
    let view = cluster.view(&model.view_request());
    update(&mut model, Msg::View(view));
    model
}

/// A frame of 10,000 partitions and 9 brokers, drawn from a picture that is there.
#[divan::bench(args = [(80, 24), (160, 45), (200, 60)])]
fn frame_of_ten_thousand_partitions(bencher: Bencher<'_, '_>, size: (u16, u16)) {
    let mut cluster = FakeCluster::new(Scenario::Large);
    let model = model(&mut cluster, size.0, size.1);
    let mut buffer = Buffer::empty(model.area);
    bencher
        .bench_local(|| draw_console(&model, &model.view, &model.theme, model.area, &mut buffer));
}

/// The frame with the most on it.
#[divan::bench]
fn frame_of_a_failover(bencher: Bencher<'_, '_>) {
    let mut cluster = FakeCluster::new(Scenario::Failover);
    let model = model(&mut cluster, 160, 45);
    let mut buffer = Buffer::empty(model.area);
    bencher
        .bench_local(|| draw_console(&model, &model.view, &model.theme, model.area, &mut buffer));
}

/// The Partition screen while a replica is truncated, with 10,000 partitions.
#[divan::bench(args = [(80, 24), (160, 45), (200, 60)])]
fn frame_of_a_partition(bencher: Bencher<'_, '_>, size: (u16, u16)) {
    let mut cluster = FakeCluster::new(Scenario::Large);
    let mut model = model(&mut cluster, size.0, size.1);
    model.screen = Screen::Partition;
    for _ in 0..3 {
        let view = cluster.view(&model.view_request());
        update(&mut model, Msg::View(view));
    }
    let mut buffer = Buffer::empty(model.area);
    bencher
        .bench_local(|| draw_console(&model, &model.view, &model.theme, model.area, &mut buffer));
}

/// Each screen of a cluster with 10,000 partitions, 500 groups and 500 topics; the Wire screen has
/// a bench of its own.
#[divan::bench(args = [Screen::Cluster, Screen::Partition, Screen::Groups, Screen::Topics, Screen::Quorum, Screen::Faults])]
fn frame_of_each_screen(bencher: Bencher<'_, '_>, screen: Screen) {
    let mut cluster = FakeCluster::new(Scenario::Large);
    let mut model = model(&mut cluster, 160, 45);
    model.screen = screen;
    for _ in 0..3 {
        let view = cluster.view(&model.view_request());
        update(&mut model, Msg::View(view));
    }
    let mut buffer = Buffer::empty(model.area);
    bencher
        .bench_local(|| draw_console(&model, &model.view, &model.theme, model.area, &mut buffer));
}

/// A simulated cluster with this many topics, half as many groups, and names as long as a
/// company's.
fn create_company(topic_count: usize) -> InteractiveSim {
    let mut stage = InteractiveSim::new(SimRun::interactive(7, 3), 7);
    let name = |number| {
        format!("com.example.prod.eu-west-1.team-{}.entity-{number}.created.v1", number % 12)
    };
    let topics = Vec::from_iter((0..topic_count).map(name));
    let creations =
        topics.iter().map(|topic| format!("topic create {topic} --partitions 1 --replicas 1"));
    let commits = topics
        .iter()
        .step_by(2)
        .map(|topic| format!("group reset {topic}-projector {topic} --to earliest --execute"));
    for line in creations.chain(commits) {
        let reply = stage.execute(parse_line(&line).expect("a command"));
        assert!(reply.is_success(), "{line}: {reply:?}");
    }
    stage
}

thread_local! {
    /// The clusters by their number of topics. The larger one takes half a minute to create.
    static COMPANIES: RefCell<BTreeMap<usize, InteractiveSim>> = RefCell::default();
}

/// Calls `measure` with a company's cluster, and a console that shows it on a screen.
fn with_company(
    topic_count: usize,
    screen: Screen,
    measure: impl FnOnce(&mut InteractiveSim, &mut Model),
) {
    COMPANIES.with_borrow_mut(|companies| {
        let stage = companies.entry(topic_count).or_insert_with(|| create_company(topic_count));
        let commands = commands::palette_commands(stage.command_docs()).into();
        let mut model = Model::new(Theme::new(ThemeName::Dark), commands, Rect::new(0, 0, 160, 45));
        model.screen = screen;

        // The second request names what the first view has selected.
        for _ in 0..2 {
            let view = stage.view(&model.view_request());
            update(&mut model, Msg::View(view));
        }
        measure(stage, &mut model);
    });
}

/// The aim is that a frame with ten times as many topics and groups costs at most half as much
/// more.
#[divan::bench(args = [Screen::Cluster, Screen::Groups, Screen::Topics], consts = [240, 2_400])]
fn frame_of_a_company<const TOPICS: usize>(bencher: Bencher<'_, '_>, screen: Screen) {
    with_company(TOPICS, screen, |_, model| {
        let mut buffer = Buffer::empty(model.area);
        bencher.bench_local(|| {
            draw_console(model, &model.view, &model.theme, model.area, &mut buffer)
        });
    });
}

/// The view behind such a frame. It includes a snapshot of every broker, which grows with the
/// cluster.
#[divan::bench(args = [Screen::Cluster, Screen::Groups, Screen::Topics], consts = [240, 2_400])]
fn view_of_a_company<const TOPICS: usize>(bencher: Bencher<'_, '_>, screen: Screen) {
    with_company(TOPICS, screen, |stage, model| {
        bencher.bench_local(|| stage.view(&model.view_request()))
    });
}

/// The messages screen with as many records as it keeps.
#[divan::bench]
fn frame_of_two_thousand_messages(bencher: Bencher<'_, '_>) {
    let mut cluster = FakeCluster::new(Scenario::Large);
    let mut model = model(&mut cluster, 160, 45);
    model.screen = Screen::Topics;
    let record = |offset: i64| DisplayRecord {
        offset,
        timestamp_ms: offset,
        key: Some(format!("eu-{offset}")),
        value: Some(format!(
            "{{\"id\":{offset},\"total\":{offset}.40,\"items\":[{{\"sku\":\"KB-{offset}\"}}]}}"
        )),
        ..DisplayRecord::default()
    };
    let mut messages = RecordsScreen::newest_of("orders");
    messages.add_batch(TailUpdate {
        records: (0..MAX_RECORDS as i64).map(record).collect(),
        ..TailUpdate::default()
    });
    messages.select(MAX_RECORDS / 2);
    model.records = Some(messages);
    let view = cluster.view(&model.view_request());
    update(&mut model, Msg::View(view));
    let mut buffer = Buffer::empty(model.area);
    bencher
        .bench_local(|| draw_console(&model, &model.view, &model.theme, model.area, &mut buffer));
}

/// A paused simulated cluster with a full ring of messages, and the Wire screen on it.
fn wire_fixture() -> (InteractiveSim, Model) {
    let mut stage = InteractiveSim::new(SimRun::interactive(7, 3), 7);
    for line in ["demo", "run 5s"] {
        assert!(stage.execute(parse_line(line).expect("a command")).is_success(), "{line}");
    }
    let commands = commands::palette_commands(stage.command_docs()).into();
    let mut model = Model::new(Theme::new(ThemeName::Dark), commands, Rect::new(0, 0, 160, 45));
    model.screen = Screen::Wire;
    model.wire.shows_routine = true;
    let view = stage.view(&model.view_request());
    update(&mut model, Msg::View(view));
    (stage, model)
}

/// The Wire screen with a full ring.
#[divan::bench]
fn frame_of_a_full_ring(bencher: Bencher<'_, '_>) {
    let (_, model) = wire_fixture();
    let mut buffer = Buffer::empty(model.area);
    bencher
        .bench_local(|| draw_console(&model, &model.view, &model.theme, model.area, &mut buffer));
}

/// The picture behind it, built again from a full ring.
#[divan::bench]
fn view_of_a_full_ring(bencher: Bencher<'_, '_>) {
    let (mut stage, model) = wire_fixture();
    let request = model.view_request();
    bencher.bench_local(|| stage.view(&request));
}
