//! The scene: it agrees with the simulator, and its screens at several sizes.

use crate::support::console::lesson::LessonConsole;
use crate::support::console::simulated::SimulatedConsole;
use crate::support::{on_all_cores, sample};
use kafkarium_command::parse_line;
use kafkarium_engine::io::LogReader;
use kafkarium_engine::observe::{BrokerSnapshotScope, ReplicaRole};
use kafkarium_protocol::ids::PartitionId;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_sim::world::World;
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::msg::Msg;
use kafkarium_tui::scene::{Scene, SceneLogRange, SceneOptions, SceneShape, SceneSymbol};
use kafkarium_tui::screenshot;
use kafkarium_tui::theme::{Theme, ThemeName};
use kafkarium_view::assessment::assess;
use kafkarium_view::{
    BrokerId, ConsoleBackend, LessonState, PartitionName, RecordTrafficKind, SceneLayer,
    ViewRequest,
};
use ratatui::layout::{Position, Rect};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const LARGE: Rect = Rect::new(0, 0, 132, 40);

fn options(partition: i32) -> SceneOptions {
    let partition = PartitionName::new("orders", partition);
    SceneOptions { partition, layers: Vec::new(), selected_broker: None, reduced_motion: false }
}

fn execute(sim: &mut InteractiveSim, lines: &[&str]) {
    for line in lines {
        let reply = sim.execute(parse_line(line).expect("a command"));
        assert!(reply.is_success(), "{line}: {reply:?}");
    }
}

fn advance(sim: &mut InteractiveSim, milliseconds: u64) {
    sim.advance(Duration::from_millis(milliseconds));
    while sim.advance(Duration::ZERO) {}
}

fn scene_of(sim: &mut InteractiveSim, options: &SceneOptions, area: Rect) -> Scene {
    let mut request = ViewRequest::default();
    options.add_to_request(&mut request);
    Scene::new(&sim.view(&request), options, area)
}

fn symbols(scene: &Scene) -> impl Iterator<Item = (Position, SceneSymbol, Option<&SceneLogRange>)> {
    scene.shapes.iter().filter_map(|shape| match shape {
        SceneShape::Symbol { at, symbol, log, .. } => Some((*at, *symbol, log.as_ref())),
        _ => None,
    })
}

/// The leader epoch of each record on a broker's disk, by offset.
fn stored_epochs(world: &World, broker: BrokerId, partition: PartitionId) -> Vec<i32> {
    let disk = &world.nodes[&broker].disk;
    let log = disk.log_summaries().into_iter().find(|log| log.partition == partition);
    let batches =
        log.and_then(|log| disk.log(log.log)).into_iter().flat_map(|log| log.batches_from(0));
    batches
        .flat_map(|batch| (0..batch.header.record_count).map(|_| batch.header.leader_epoch))
        .collect()
}

/// Compares the rows of a partition with metadata, disks and the leader itself. Returns how many
/// cells are diverged.
fn assert_agreement(scene: &Scene, world: &World, number: i32, context: &str) -> usize {
    let image = world.newest_image().expect("metadata");
    let topic = image.topic_by_name("orders").expect("the topic");
    let id = PartitionId { topic: topic.id, partition: number };
    let state = &topic.partitions[&number];
    let of_logs = symbols(scene).filter_map(|(at, symbol, log)| Some((at, symbol, log?)));
    let drawn: Vec<_> = of_logs.filter(|(.., log)| log.partition == number).collect();
    let marked = drawn
        .iter()
        .filter(|(_, symbol, _)| *symbol == SceneSymbol::Leader)
        .map(|(.., log)| log.broker);
    assert_eq!(Vec::from_iter(marked), Vec::from_iter(state.leader), "{context}");
    let leader = state.leader.and_then(|leader| {
        let node = &world.nodes[&leader];
        let reports = node
            .broker
            .as_ref()?
            .snapshot(&BrokerSnapshotScope::default(), &node.disk, world.now)
            .replicas;
        let report = reports
            .into_iter()
            .find(|one| one.partition == id && one.role == ReplicaRole::Leader)?;
        Some((report.high_watermark, stored_epochs(world, leader, id)))
    });
    let is_record = |symbol| {
        matches!(
            symbol,
            SceneSymbol::Committed
                | SceneSymbol::Uncommitted
                | SceneSymbol::Diverged
                | SceneSymbol::Gap
        )
    };
    let records: Vec<_> = drawn.iter().filter(|(_, symbol, _)| is_record(*symbol)).collect();
    let first = records.iter().map(|(.., log)| log.offsets.start).min().unwrap_or(0);
    for broker in &state.replicas {
        let epochs = stored_epochs(world, *broker, id);
        let mut next = first;
        for (at, symbol, log) in records.iter().filter(|(.., log)| log.broker == *broker) {
            assert_eq!(
                std::mem::replace(&mut next, log.offsets.end),
                log.offsets.start,
                "{context}: {log:?}"
            );
            let mut same_offset =
                records.iter().filter(|(.., other)| other.offsets.start == log.offsets.start);
            assert!(same_offset.all(|(other, ..)| other.x == at.x), "{context}: {log:?}");
            let last = usize::try_from(next - 1).expect("an offset");
            let expected = match &leader {
                _ if *symbol == SceneSymbol::Gap => continue,
                Some((_, of_leader)) if of_leader.get(last) != epochs.get(last) => {
                    SceneSymbol::Diverged
                }
                Some((high_watermark, _)) if next <= *high_watermark => SceneSymbol::Committed,
                Some(_) => SceneSymbol::Uncommitted,
                None => {
                    let is_replicated =
                        || state.isr.iter().all(|one| stored_epochs(world, *one, id).len() > last);
                    assert!(
                        *symbol != SceneSymbol::Committed || is_replicated(),
                        "{context}: {log:?}"
                    );
                    continue;
                }
            };
            assert_eq!(*symbol, expected, "{context}: {log:?}");
        }
        // A long diverged log goes on beyond the row.
        let is_cut_off = records
            .iter()
            .any(|(_, symbol, log)| log.broker == *broker && *symbol == SceneSymbol::Diverged);
        let end = first.max(epochs.len() as i64);
        assert!(
            next == end || is_cut_off && next < end,
            "{context}: broker {broker} ends at {end}, not at {next}"
        );
    }
    records.iter().filter(|(_, symbol, _)| *symbol == SceneSymbol::Diverged).count()
}

#[test]
fn the_scene_agrees_with_the_simulator_over_50_seeds() {
    let diverged = AtomicUsize::new(0);
    let seeds = sample(1..=50_u64, 7);
    on_all_cores(&seeds, |&seed| {
        let mut sim =
            InteractiveSim::new(SimRun::interactive(seed, if seed % 5 == 0 { 5 } else { 3 }), seed);
        let partitions = 1 + (seed % 3) as i32;
        let rate = if seed % 10 == 3 { 100 } else { 20 };
        let create = format!(
            "topic create orders --assignment {}",
            ["1:2:3", "2:3:1", "3:1:2"][..partitions as usize].join(",")
        );
        let load = format!(
            "produce orders --rate {rate}/s --acks {}",
            if seed % 4 == 0 { "all" } else { "1" }
        );
        execute(&mut sim, &[&create, &load]);
        let end = if seed % 7 == 0 {
            ["link heal 1 2,3", "stop 1"]
        } else {
            ["kill 1", "link heal 1 2,3"]
        };
        let steps: [(&[&str], u64); 4] =
            [(&[], 2), (&["link cut 1 2,3"], 2), (&end, 7), (&["start 1"], 4)];
        for (lines, samples) in steps {
            execute(&mut sim, lines);
            for _ in 0..samples {
                advance(&mut sim, 130 + seed);
                let scene = scene_of(&mut sim, &options(0), LARGE);
                for number in 0..partitions {
                    let context =
                        format!("seed {seed}, orders-{number} at {:?}", sim.timeline().now());
                    let count = assert_agreement(&scene, sim.timeline().world(), number, &context);
                    diverged.fetch_add(count, Ordering::Relaxed);
                }
            }
        }
    });
    assert!(diverged.into_inner() > seeds.len(), "the seeds lose records");
}

#[test]
fn a_dot_is_a_message_of_the_topic_and_follows_the_clock() {
    let mut sim = InteractiveSim::new(SimRun::interactive(3, 3), 3);
    execute(
        &mut sim,
        &["topic create orders --assignment 1:2:3", "topic create clicks --assignment 1:2:3"],
    );
    execute(&mut sim, &["produce clicks --rate 50/s", "link delay 1 2 200ms"]);
    let dots = |sim: &mut InteractiveSim, reduced_motion| {
        let scene = scene_of(sim, &SceneOptions { reduced_motion, ..options(0) }, LARGE);
        let dots = symbols(&scene)
            .filter(|(_, symbol, _)| *symbol == SceneSymbol::Message(RecordTrafficKind::Records));
        // The last one is in the legend, unless there are none.
        let mut places = Vec::from_iter(dots.map(|(at, ..)| at));
        places.pop();
        places
    };
    advance(&mut sim, 500);
    assert_eq!(dots(&mut sim, false), [], "the records of another topic use the same links");
    execute(&mut sim, &["produce stop"]);
    advance(&mut sim, 1_000);
    execute(&mut sim, &["produce orders --value lamp --acks 1", "pause"]);
    let is_on_its_way = (0..30).any(|_| {
        execute(&mut sim, &["run 20ms"]);
        dots(&mut sim, false).len() == 1
    });
    assert!(is_on_its_way, "the record takes 200 ms to broker 2");
    let before = dots(&mut sim, false);
    let still = dots(&mut sim, true);
    execute(&mut sim, &["run 100ms"]);
    assert!(dots(&mut sim, false).len() == 1 && dots(&mut sim, false) != before, "it moves");
    assert_eq!(dots(&mut sim, true), still);
    execute(&mut sim, &["rewind 100ms"]);
    assert_eq!(dots(&mut sim, false), before);
}

#[test]
fn every_shape_is_inside_the_scene_at_any_size() {
    for (brokers, racks) in [(1, "a"), (3, "a,b,c"), (5, "a,b"), (9, "a,b,c")] {
        let run = SimRun::interactive_in_racks(1, brokers, &racks.parse().expect("racks"), 1);
        let mut sim = InteractiveSim::new(run, 1);
        let create = format!("topic create orders --partitions 5 --replicas {}", brokers.min(5));
        execute(
            &mut sim,
            &[&create, "produce orders --rate 40/s", "consume orders --group billing"],
        );
        advance(&mut sim, 600);
        for options in [options(2), SceneOptions { layers: SceneLayer::ALL.to_vec(), ..options(4) }]
        {
            let mut request = ViewRequest::default();
            options.add_to_request(&mut request);
            let view = sim.view(&request);
            let sizes = [0, 40, 47, 58, 69, 70, 78, 200]
                .into_iter()
                .flat_map(|width| (0..45).map(move |rows| (width, rows)));
            for area in sizes.map(|(width, rows)| Rect::new(1, 2, width, rows)) {
                for shape in Scene::new(&view, &options, area).shapes {
                    let is_inside = match &shape {
                        SceneShape::Frame { area: own, .. }
                        | SceneShape::Timer { area: own, .. } => area.union(*own) == area,
                        SceneShape::Link { cells, .. } => cells.iter().all(|at| area.contains(*at)),
                        SceneShape::Text { at, .. } | SceneShape::Symbol { at, .. } => {
                            area.contains(*at)
                        }
                    };
                    assert!(is_inside, "{brokers} brokers in {area}: {shape:?}");
                }
            }
        }
    }
}

/// A console with the scene of a topic that has a producer and a consumer.
fn console(
    run: SimRun,
    assignment: &str,
    rate: u32,
    theme: Theme,
    size: (u16, u16),
) -> SimulatedConsole {
    let mut console = SimulatedConsole::on(InteractiveSim::new(run, 11), theme, size.0, size.1);
    console.execute(&format!("topic create orders --assignment {assignment}"));
    console.execute(&format!("produce orders --rate {rate}/s --acks 1 --name shop"));
    console.execute("consume orders --group billing");
    console.advance(1_500);
    console.keys("v");
    console
}

/// The text of a screen, without messages and header.
fn screen(console: &mut SimulatedConsole) -> String {
    console.model.toasts.clear();
    console.text().lines().skip(1).collect::<Vec<_>>().join("\n")
}

#[test]
fn a_failover_that_loses_records_on_a_small_terminal() {
    let mut console =
        console(SimRun::interactive(11, 3), "1:2:3", 4, Theme::new(ThemeName::Dark), (80, 24));
    let mut screens = vec![screen(&mut console)];
    for (line, milliseconds) in
        [("link cut 1 2,3", 300), ("kill 1", 100), ("link heal 1 2,3", 1_500), ("start 1", 700)]
    {
        console.execute(line);
        console.advance(milliseconds);
        screens.push(screen(&mut console));
    }
    insta::assert_snapshot!("scene_failover_80x24", screens.join("\n\n"));
}

#[test]
fn partitions_racks_layers_and_many_brokers() {
    let racks = SimRun::interactive_in_racks(11, 3, &"a,b,c".parse().expect("racks"), 1);
    let mut large =
        console(racks, "1:2:3,2:3:1,3:1:2", 300, Theme::new(ThemeName::Light), (160, 45));
    large.keys("LLLL");
    let ascii = Theme { ascii: true, ..Theme::new(ThemeName::Mono) };
    let mut five = console(SimRun::interactive(11, 5), "4:5:3", 4, ascii, (80, 24));
    let mut nine =
        console(SimRun::interactive(11, 9), "4:5:3", 4, Theme::new(ThemeName::Dark), (80, 24));

    // A glyph without an ASCII form would become a question mark.
    let text = five.text().replace("? help", "").replace("? more", "").replace("why?", "");
    assert!(text.is_ascii() && !text.contains('?'), "{text}");
    insta::assert_snapshot!(
        "scene_variants",
        [&mut large, &mut five, &mut nine].map(screen).join("\n\n")
    );
}

#[test]
fn keys_and_clicks_act_on_the_scene() {
    let mut console =
        console(SimRun::interactive(11, 3), "1:2:3", 4, Theme::new(ThemeName::Dark), (80, 24));
    let row = console.text().lines().position(|line| line.contains("╭ broker 3")).expect("its box");
    let kind = MouseEventKind::Down(MouseButton::Left);
    let row = row as u16;
    console.send(Msg::Mouse(MouseEvent { kind, column: 40, row, modifiers: KeyModifiers::NONE }));
    assert_eq!(console.model.cluster.broker, Some(BrokerId(3)));
    assert!(console.text().contains("[broker 3]"), "{}", console.text());
    (0..2).for_each(|_| console.press(KeyCode::Esc));
    let request = console.model.view_request();
    assert!(
        request.scene.is_none() && request.wire.is_none() && request.pipelines.is_none(),
        "{request:?}"
    );
}

#[test]
fn the_slow_motion_of_the_first_lesson_shows_each_step_of_a_record_and_ends_soon() {
    let mut reader = LessonConsole::new("what-kafka-is-for", ThemeName::Dark, 80, 24);
    let mut screens = String::new();
    let mut real_ms = 0;
    while reader.state() != LessonState::Finished {
        if matches!(reader.state(), LessonState::Running(_)) {
            reader.stage.advance(Duration::from_millis(40));
            real_ms += 40;
        } else {
            reader.press(KeyCode::Enter);
        }
        screens += &screenshot::to_text(&reader.buffer());
        assert!(real_ms < 12_000, "a reader waits too long: {:?}", reader.state());
    }
    let steps = [
        "The producer sends",
        "The leader has a new record",
        "The leader acknowledges",
        "the controller waits",
    ];
    let positions = steps.map(|step| screens.find(step));
    assert!(positions[0].is_some() && positions.is_sorted(), "{positions:?}");
    assert!(!screens.contains("The consumer fetches"), "the load's own reader is no consumer");
}

#[test]
fn the_scene_names_a_lost_quorum_although_its_partition_works() {
    let mut console =
        console(SimRun::interactive(11, 3), "1", 4, Theme::new(ThemeName::Dark), (80, 24));
    assert!(!screen(&mut console).contains("There is no controller."));
    console.execute("kill 2 3");
    console.advance(3_000);
    let text = screen(&mut console);
    assert!(text.contains("There is no controller. No broker can become a new leader."), "{text}");
}

#[test]
fn the_sentence_and_the_findings_agree_on_writes() {
    for (fault, kind, sentence) in [
        ("disk slow 2 5s", "stalled", "New records wait until broker 2 has stored them."),
        ("disk slow 3 5s", "stalled", "New records wait until broker 3 has stored them."),
        (
            "kill 3",
            "diagnosed",
            "The leader refuses acks=all: 1 replica in sync, but min.insync.replicas is 2.",
        ),
    ] {
        let mut sim = InteractiveSim::new(SimRun::interactive(7, 3), 7);
        execute(
            &mut sim,
            &[
                "topic create orders --assignment 2:3 --set min.insync.replicas=2",
                "produce orders --rate 20/s",
            ],
        );
        advance(&mut sim, 1_000);
        execute(&mut sim, &[fault]);
        let is_shown = (0..40).any(|_| {
            advance(&mut sim, 50);
            scene_of(&mut sim, &options(0), LARGE).sentence == sentence
        });
        assert!(is_shown, "{fault}: {}", scene_of(&mut sim, &options(0), LARGE).sentence);
        let findings = assess(&sim.view(&ViewRequest::default()));
        assert!(findings.iter().any(|finding| finding.kind() == kind), "{fault}: {findings:#?}");
    }
}
