//! What the console says after a failover: how long writes were unavailable, which records were
//! lost, and why.

use crate::support::console::simulated::SimulatedConsole;
use crate::support::console::{assert_shows, dark};
use kafkarium_command::parse_line;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_sim::world::NodeCounts;
use kafkarium_tui::input::KeyCode;
use kafkarium_view::{
    BrokerId, ConsoleBackend, ExplanationSubject, TimelineEventKind, ViewRequest,
};

/// A console at 80 × 24 after these commands.
pub(super) fn console_after(dedicated_controllers: u8, lines: &str) -> SimulatedConsole {
    let run = SimRun::interactive(1, NodeCounts { brokers: 3, dedicated_controllers });
    let mut console = SimulatedConsole::on(InteractiveSim::new(run, 1), dark(), 80, 24);
    play(&mut console, lines);
    console
}

pub(super) fn play(console: &mut SimulatedConsole, lines: &str) {
    lines.lines().for_each(|line| console.execute(line.trim()));
    console.refresh();
}

/// The question and the steps of `w`, one on a line.
pub(super) fn why(console: &mut SimulatedConsole) -> String {
    why_of(console, ExplanationSubject::Headline)
}

pub(super) fn why_of(console: &mut SimulatedConsole, subject: ExplanationSubject) -> String {
    let request = ViewRequest { explain: Some(subject), ..ViewRequest::default() };
    let explanation = console.stage.view(&request).explanation.clone().expect("an explanation");
    let steps = explanation.steps.into_iter().map(|step| step.text);
    Vec::from_iter([explanation.question].into_iter().chain(steps)).join("\n")
}

pub(super) fn reply(console: &mut SimulatedConsole, line: &str) -> String {
    format!("{:?}", console.stage.execute(parse_line(line).expect("a command")))
}

const PAY: &str = "topic create pay --assignment 1:2:3 --config min.insync.replicas=2";

/// The leader is cut off, acknowledges one record, and dies.
const LOSS: &str = "topic create pay --assignment 1:2:3
    produce pay --key anna --value 100
    link cut 1 2,3
    run 300ms
    produce pay --key bert --value 200 --acks 1
    kill 1
    run 3s
    produce pay --key cleo --value 300
    expect lost = 1";

#[test]
fn the_timeline_keeps_an_outage_beside_its_fault() {
    let mut console = console_after(1, PAY);
    play(&mut console, "kill 2\nrun 2s\nkill 3\nrun 20s\nheal\nrun 3s");
    let outage = "pay-0 accepted no writes with acks=all for 20.";
    assert_shows(&console.text(), &["kill −9 broker 3", outage]);
    assert_shows(&why(&mut console), &["the loss of broker 3", outage]);
}

#[test]
fn a_lost_quorum_and_a_healed_cut_have_their_effects() {
    let mut console = console_after(0, &format!("{PAY}\nproduce pay --rate 20/s --name till"));
    play(&mut console, "run 1s\nkill followers of pay-0\nrun 5s");
    let follower = ExplanationSubject::Broker(BrokerId(2));
    assert_shows(
        &why_of(&mut console, follower),
        &["pay-0 has accepted no writes with acks=all for 5."],
    );

    play(&mut console, "heal\nrun 5s");
    assert_shows(&why(&mut console), &["No controller", "pay-0 accepted no writes"]);

    play(&mut console, "link cut leader of pay-0\nrun 2s\nheal\nrun 5s");
    assert_shows(&why(&mut console), &["What did the cut lead to?", "pay-0 accepted no writes"]);
}

#[test]
fn a_producer_without_an_error_shows_the_outage_and_a_dead_replica_its_isr() {
    let mut console = console_after(0, "topic create pay --assignment 3:2:1");
    play(&mut console, "produce pay --rate 20/s --acks all --name till\nrun 2s\nkill 1\nrun 3s");
    assert!(!console.text().contains('∈'), "{}", console.text());

    play(&mut console, "kill 2\nrun 3s");
    assert_shows(&console.text(), &["pay-0 accepts no acks=all", "✕∈", "✕ ▆"]);
}

#[test]
fn a_preview_that_does_not_fit_gets_a_shorter_sentence() {
    let mut console =
        console_after(0, "topic create pay --partitions 20 --replicas 3\nkill 1\nrun 3s");
    console.keys("ll");
    console.refresh();
    assert_shows(&console.text(), &["No controller. No leader in "]);
}

#[test]
fn kafkas_tools_get_the_address_of_a_running_broker() {
    let console = console_after(0, "run 1s\nkill 1");
    let view = &console.model.view;
    let mut host = view.host.clone();
    let addresses = Vec::from_iter(view.brokers.iter().map(|card| format!("h:{}", card.port)));
    host.bootstrap_servers = addresses.join(",");
    assert_eq!(host.kafka_tool_options(&view.brokers), addresses[1]);
}

#[test]
fn lost_records_are_shown_until_they_are_gone() {
    let mut console = console_after(1, LOSS);
    assert_shows(
        &why(&mut console),
        &[
            "No follower had the records: broker 1 was cut off from brokers 2 and 3.",
            "Broker 1 still has lost records: xray pay-0 --records shows them.",
        ],
    );
    console.type_line(":xray pay-0 --records");
    assert_shows(&console.text(), &["diverges from the leader at offset 1", "bert", "cleo"]);
    assert!(!console.text().contains("anna"), "{}", console.text());
    console.press(KeyCode::Esc);

    play(&mut console, "heal\nrun 3s");
    assert_shows(&why(&mut console), &["they are gone"]);
    let records = reply(&mut console, "xray pay-0 --records");
    assert!(records.contains("anna") && !records.contains("bert"), "{records}");

    console.type_line("c");
    console.refresh();
    assert_shows(&console.text(), &["pay-0 @ 1", "This offset belonged to a lost record before."]);
    console.keys("j");
    assert!(!console.text().contains("belonged to a lost record"), "{}", console.text());
}

#[test]
fn xray_prints_twenty_records_also_between_markers() {
    let mut console = console_after(1, PAY);
    play(&mut console, "produce pay --count 30 --key k%n");
    let records = reply(&mut console, "xray pay-0 --records --offset 3");
    assert_shows(&records, &["--offset 23 --records"]);

    for _ in 0..5 {
        play(&mut console, "produce pay --value one --open-transaction t");
    }
    let records = reply(&mut console, "xray pay-0 --records");
    assert_eq!(records.matches("\"offset\"").count(), 20, "{records}");
    assert_shows(&records, &["\"offset\": Number(15)"]);
}

#[test]
fn harmless_kills_are_not_blamed_for_an_earlier_loss() {
    let mut console = console_after(1, &format!("{LOSS}\nheal\nrun 3s"));
    let steps = why(&mut console);
    assert_shows(&steps, &["Broker 1 was killed", "pay-0 led by 2"]);

    // More elections than a partition keeps.
    for _ in 0..18 {
        play(&mut console, "kill leader of pay-0\nrun 1s\nheal\nrun 1s");
    }
    assert_eq!(why(&mut console), steps);
    let events = console.stage.events_after(0).events;
    let lost = TimelineEventKind::RecordsLost.name();
    assert_eq!(events.iter().filter(|event| event.json["event"] == lost).count(), 1);
}

#[test]
fn the_newest_of_several_losses_is_described_with_its_own_count() {
    let mut console = console_after(1, &format!("{LOSS}\nheal\nrun 3s"));
    assert_shows(&reply(&mut console, "status --why"), &["The first is offset 1 of pay-0"]);

    let zombie = "topic create zombie --assignment 2:3:1
        run 1s
        link cut 2 1,3,101
        produce zombie --count 50 --acks 1
        run 3s
        heal
        run 3s
        expect lost = 51";
    play(&mut console, zombie);
    assert_shows(
        &why(&mut console),
        &[
            "Why are 50 more acknowledged records lost?",
            "broker 2 was cut off from brokers",
            "acks=1 and the leader was replaced",
            "Earlier elections have lost 1 record.",
        ],
    );
    assert_shows(
        &reply(&mut console, "status --why"),
        &[
            "lost 51 acknowledged records",
            "The newest loss is 50 records, from offset 0 of zombie-0",
        ],
    );
}

#[test]
fn a_new_broker_repeats_no_earlier_change_of_the_voters() {
    let mut console = console_after(0, "run 2s\nwipe 2\nstart 2\nrun 20s");
    let changes = |console: &mut SimulatedConsole| {
        let view = console.stage.view(&ViewRequest::default());
        let texts = view.timeline.events.iter().map(|event| event.text.clone());
        Vec::from_iter(texts.filter(|text| text.contains("voters")))
    };
    let after_wipe = changes(&mut console);
    assert!(!after_wipe.is_empty());

    play(&mut console, "broker add\nrun 2s");
    assert_eq!(changes(&mut console), after_wipe);
}
