//! The console on a simulated cluster: states after a seed and a few commands, the same on every
//! machine; and `kafkarium replay` in a pseudo-terminal.

use crate::support::console::assert_shows;
use crate::support::console::simulated::{SimConsoles, SimulatedConsole};
use crate::support::kafkarium_command;
use crate::support::terminal::PtyTerminal;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::driver::render_frame;
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::theme::{Theme, ThemeName};
use kafkarium_tui::update::update;
use kafkarium_view::{BrokerId, ConsoleBackend, QuorumRoleView};

#[test]
fn a_failover_in_four_frames() {
    let mut sim = SimConsoles::new(7);
    assert_shows(&sim.screens(), &["HEALTHY", "◆ leader"]);
    sim.execute("kill leader of orders-0");
    sim.advance(100);
    assert_shows(&sim.screens(), &["✕ broker ", "no leader"]);
    sim.advance(1_500);
    assert_shows(&sim.screens(), &["FAILOVER", "leader, new", "2/3"]);
    sim.execute("restart killed");
    sim.advance(4_000);
    assert_shows(&sim.screens(), &["3/3", "0 lost"]);
}

#[test]
fn a_rebalance_in_three_frames() {
    let mut sim = SimConsoles::new(7);
    for name in ["ann", "ben"] {
        sim.execute(&format!("consume orders --group billing --name {name} --session-timeout 3s"));
    }
    sim.advance(6_000);
    sim.keys("4");
    assert_shows(&sim.screens(), &["● ann", "● ben", "stable"]);
    sim.execute("consume kill ben");
    sim.advance(2_500);
    assert_shows(&sim.screens(), &["ben", "silent for"]);
    sim.advance(4_000);
    let group = sim.consoles[0]
        .view
        .groups
        .as_ref()
        .and_then(|groups| groups.detail.clone())
        .expect("a group");
    assert_eq!(Vec::from_iter(group.members.iter().map(|member| member.owns.len())), [3]);
    assert_shows(&sim.screens(), &["● ann", "Rebalances"]);
}

#[test]
fn a_lost_quorum_and_no_broker_at_all() {
    let mut sim = SimConsoles::new(7);
    sim.execute("kill 2 3");
    sim.advance(3_000);
    assert_shows(&sim.screens(), &["NO CONTROLLER"]);
    sim.keys("skkw");
    let text = sim.screens();
    assert!(
        text.contains("2 of the quorum's 3 voters are down, so no controller can elect"),
        "{text}"
    );
    sim.press_escape();
    sim.execute("kill 1");
    sim.advance(1_000);
    assert_shows(&sim.screens(), &["NO BROKER"]);
}

#[test]
fn a_preview_on_a_small_terminal_begins_with_the_loss_of_the_controller() {
    let mut world = SimulatedConsole::new(Theme::new(ThemeName::Dark), 80, 24);
    world.execute("kill 2");
    world.advance(2_000);
    world.model.toasts.clear();
    world.model.cluster.broker = Some(BrokerId(3));
    world.keys("1O");
    let text = world.text();
    assert!(text.contains("powerloss 3  ▲ No controller. No leader in 8 partitions."), "{text}");
}

#[test]
fn a_partition_that_does_not_exist_is_not_another_one() {
    let mut world = SimulatedConsole::new(Theme::new(ThemeName::Dark), 120, 36);
    world.keys(":");
    world.type_line("xray payment-0");
    world.advance(500);
    assert!(world.text().contains("There is no partition payment-0."), "{}", world.text());
    world.press(KeyCode::Esc);
    let selected = world.model.cluster.list.selected.as_ref().expect("one that exists");
    assert!(world.model.view.rows.rows.iter().any(|row| row.name == *selected), "{selected}");
}

/// `bill` is a prefix of `billing`, but another group.
#[test]
fn a_group_that_does_not_exist_yet_is_not_completed_to_another_one() {
    let mut world = SimulatedConsole::new(Theme::new(ThemeName::Dark), 120, 36);
    world.execute("consume orders --group billing");
    world.advance(3_000);
    world.keys(":");
    world.type_line("consume orders --group bill");
    world.advance(3_000);
    let groups = world.stage.complete_line("group describe bill").values;
    assert_eq!(
        groups.iter().map(|group| group.text.as_str()).collect::<Vec<_>>(),
        ["bill", "billing"]
    );
}

/// The cut is the first cause, and has to end before the replica can be in sync again.
#[test]
fn a_cut_link_is_reported_as_the_cause() {
    let mut sim = SimConsoles::new(7);
    let brokers = sim.consoles[0].view.brokers.clone();
    let controller = brokers
        .iter()
        .find(|card| card.quorum == QuorumRoleView::Controller)
        .expect("a controller")
        .id;
    let other = brokers.iter().find(|card| card.id != controller).expect("another").id;
    sim.execute(&format!("link cut {controller} {other}"));
    sim.advance(2_500);
    sim.keys("w");
    let text = sim.screens();
    let cut =
        format!("Link {} ⇄ {} delivers nothing.", controller.min(other), controller.max(other));
    assert!(text.contains(&cut) && text.contains("is healed"), "{text}");
    assert!(!text.contains("✕ broker"), "both live: {text}");
}

/// After a kill, the Partition screen still shows the broker's replica: from its store, since the
/// broker cannot answer.
#[test]
fn the_replica_of_a_dead_broker_can_be_inspected() {
    let mut sim = SimConsoles::new(7);
    let leader = sim.leader_of("orders", 0);
    sim.execute(&format!("kill {leader}"));
    sim.advance(1_500);
    sim.open_partition("orders", 0);
    sim.advance(300);
    let view = std::sync::Arc::clone(&sim.consoles[1].view);
    let xray = view.partition_detail.as_ref().expect("it is looked into");
    let dead = xray.replicas.iter().find(|replica| replica.broker.0 == leader).expect("a copy");
    let batches = dead.batches.as_deref().expect("they were read");
    assert_eq!(batches.last().map(|batch| batch.last_offset + 1), dead.log_end);
    assert!(!dead.epochs.is_empty() && !sim.screens().contains("not read"), "{}", sim.screens());
}

/// The picture ends at the moment that is viewed, so that it moves under the mouse.
#[test]
fn a_world_follows_the_mouse_that_was_pressed_on_the_timeline_and_no_other() {
    let mut sim = SimConsoles::new(7);
    sim.advance(6_000);
    let screen = kafkarium_tui::screenshot::to_text(&render_frame(&sim.consoles[1]));
    let row = screen.lines().position(|row| row.starts_with(" Timeline")).expect("an axis") as u16;
    let mouse = |sim: &mut SimConsoles, kind: fn(MouseButton) -> MouseEventKind, (column, row)| {
        let event = MouseEvent {
            kind: kind(MouseButton::Left),
            column,
            row,
            modifiers: KeyModifiers::NONE,
        };
        let cmds = update(&mut sim.consoles[1], Msg::Mouse(event));
        let line = cmds
            .into_iter()
            .find_map(|cmd| if let Cmd::Submit(line) = cmd { Some(line) } else { None })?;
        sim.execute(&line);
        sim.refresh();
        Some(sim.at_ms())
    };
    let pressed = mouse(&mut sim, MouseEventKind::Down, (150, row)).expect("it goes back");
    let on = mouse(&mut sim, MouseEventKind::Drag, (151, row)).expect("and on");
    let back = mouse(&mut sim, MouseEventKind::Drag, (149, row)).expect("and back");
    assert!(back < pressed && pressed < on && on - back < 3_000, "{back} {pressed} {on}");
    mouse(&mut sim, MouseEventKind::Down, (20, 20));
    assert_eq!(mouse(&mut sim, MouseEventKind::Drag, (25, 20)), None, "it was pressed elsewhere");
}

#[test]
fn a_replay_is_stepped_rewound_branched_and_left() {
    let home = tempfile::tempdir().expect("a folder");
    let mut command = kafkarium_command(home.path());
    command.args(["replay", "3", "--seconds", "5"]);
    command.env("XDG_CONFIG_HOME", home.path());
    let mut terminal = PtyTerminal::start(command, 160, 45);
    terminal.wait_for_text("PAUSED");
    terminal.wait_for_text("seed 3");
    terminal.wait_for_text("step 0");
    terminal.keys(".");
    terminal.wait_for_text("step 1 ");
    terminal.keys(",");
    terminal.wait_for_text("step 0");
    terminal.keys("]");
    terminal.wait_for_text("T 1.001 s");
    terminal.keys("]");
    terminal.wait_for_text("T 2.001 s");
    terminal.keys("[");
    terminal.wait_for_text("REWOUND T−1.0 s");
    terminal.wait_for_text("T 1.001 s");
    terminal.keys("B");
    terminal.wait_for_text("What was done after this moment is forgotten.");
    terminal.keys("D");
    terminal.wait_for_text("branch 2");
    terminal.keys(":speed 1000\r");
    terminal
        .wait_until("the speed to be taken", |terminal| !terminal.text().contains("speed 1000"));
    terminal.keys(" ");
    terminal.wait_for_text("The run is over: every rule held.");
    terminal.wait_for_text("PAUSED");
    terminal.keys("q");
    assert_eq!(terminal.wait_exit(), 0);
    terminal.assert_restored();
}

#[test]
fn the_timeline_merges_only_changes_of_topics_that_are_of_one_kind() {
    let mut sim = InteractiveSim::new(SimRun::interactive(1, 3), 1);
    for line in ["topic create a", "topic create b", "topic create c", "topic delete a", "run 1s"] {
        let command = kafkarium_command::parse_line(line).expect(line);
        assert!(sim.execute(command).is_success(), "{line}");
    }

    let view = sim.view(&kafkarium_view::ViewRequest { window_ms: 60_000, ..Default::default() });
    let texts = view.timeline.events.iter().map(|event| event.text.as_str());
    let changes: Vec<&str> = texts.filter(|text| text.contains("topic")).collect();
    assert_eq!(changes, ["3 topics created", "topic a deleted"]);
}
