//! The Quorum screen on a simulated cluster: healthy, an isolated controller, a split vote, a lost
//! quorum, and no broker.

use crate::support::console::assert_shows;
use crate::support::console::{dark, style_grid};
use kafkarium_command::parse_line;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::draw::draw_console;
use kafkarium_tui::input::{
    KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind,
};
use kafkarium_tui::model::Model;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::theme::{ColorRole, Theme};
use kafkarium_tui::update::update;
use kafkarium_tui::{commands, screenshot};
use kafkarium_view::{
    BrokerId, ClusterView, ConsoleBackend, ExplanationSubject, QuorumReachability, QuorumState,
    ViewRequest, VoterAnswer,
};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Color;
use std::sync::Arc;
use std::time::Duration;

/// A simulated cluster with a seed, and its Quorum screen.
struct QuorumFixture {
    stage: InteractiveSim,
}

impl QuorumFixture {
    fn new(seed: u64, brokers: i32) -> QuorumFixture {
        let mut fixture =
            QuorumFixture { stage: InteractiveSim::new(SimRun::interactive(seed, brokers), seed) };
        fixture.advance(1_500);
        fixture.execute("topic create orders --partitions 2 --replicas 3");
        fixture.advance(2_500);
        fixture
    }

    fn execute(&mut self, line: &str) {
        let reply = self.stage.execute(parse_line(line).expect("a command"));
        assert!(reply.is_success(), "{line}: {reply:?}");
    }

    fn advance(&mut self, milliseconds: u64) {
        self.stage.advance(Duration::from_millis(milliseconds));
        while self.stage.advance(Duration::ZERO) {}
    }

    /// Steps until a condition holds.
    fn step_until(&mut self, what: &str, condition: impl Fn(&ClusterView) -> bool) {
        for _ in 0..2_000 {
            if condition(&self.view()) {
                return;
            }
            self.execute("step");
        }
        panic!("{what} did not come about");
    }

    /// Passes time until a condition holds, for twenty seconds at most.
    fn advance_until(&mut self, what: &str, condition: impl Fn(&ClusterView) -> bool) {
        for _ in 0..2_000 {
            if condition(&self.view()) {
                return;
            }
            self.advance(10);
        }
        panic!("{what} did not come about");
    }

    fn view(&mut self) -> Arc<ClusterView> {
        let request = ViewRequest { quorum: true, ..ViewRequest::default() };
        self.stage.view(&request)
    }

    fn model(&mut self, theme: Theme, columns: u16, rows: u16, keys: &str) -> Model {
        let palette = Arc::from(commands::palette_commands(self.stage.command_docs()));
        let mut model = Model::new(theme, palette, Rect::new(0, 0, columns, rows));
        for key in format!("6{keys}").chars() {
            press(&mut model, KeyCode::Char(key));
            let view = self.stage.view(&model.view_request());
            update(&mut model, Msg::View(view));
        }
        model.toasts.clear();
        model
    }

    fn snapshot(&mut self, theme: Theme, columns: u16, rows: u16, keys: &str) -> String {
        let model = self.model(theme, columns, rows, keys);
        let buffer = buffer(&model);
        // The number of events does not belong to the picture.
        let steps = kafkarium_tui::numbers::format_count(
            model.view.host.world.map_or(0, |world| world.steps),
        );
        let step = format!("step {} ", "n".repeat(steps.chars().count()));
        format!(
            "{}\n{}",
            screenshot::to_text(&buffer).replace(&format!("step {steps} "), &step),
            style_grid(&buffer)
        )
    }

    fn text(&mut self, columns: u16, rows: u16, keys: &str) -> String {
        screenshot::to_text(&buffer(&self.model(dark(), columns, rows, keys)))
    }

    fn leader(&mut self) -> String {
        let view = self.view();
        let quorum = view.quorum.as_ref().expect("it was asked for");
        let leads = |standing| standing == QuorumState::Leader;
        quorum
            .replicas
            .iter()
            .find(|one| leads(one.state))
            .expect("somebody leads")
            .broker
            .to_string()
    }
}

fn press(model: &mut Model, code: KeyCode) -> Vec<Cmd> {
    update(model, Msg::Key(KeyEvent::new(code, KeyModifiers::NONE)))
}

fn click(model: &mut Model, column: u16, row: u16) {
    let kind = MouseEventKind::Down(MouseButton::Left);
    update(model, Msg::Mouse(MouseEvent { kind, column, row, modifiers: KeyModifiers::NONE }));
}

fn buffer(model: &Model) -> Buffer {
    let mut buffer = Buffer::empty(model.area);
    draw_console(model, &model.view, &model.theme, model.area, &mut buffer);
    buffer
}

/// Two candidates in one epoch, each refused by the other.
fn split_vote() -> QuorumFixture {
    let mut fixture = QuorumFixture::new(3, 3);
    let leader = fixture.leader();
    fixture.execute(&format!("kill {leader}"));
    fixture.execute("elect align");
    fixture.step_until("a split vote", |view| {
        let quorum = view.quorum.as_ref().expect("it was asked for");
        let is_refused = |vote: &(BrokerId, VoterAnswer)| matches!(vote.1, VoterAnswer::Refused(_));
        let is_split = view.health.election.as_ref().is_some_and(|contest| contest.split.is_some());
        is_split && quorum.ballots.iter().all(|ballot| ballot.votes.iter().any(is_refused))
    });
    fixture
}

/// The other voters of the first three.
fn other_voters(leader: &str) -> String {
    ["1", "2", "3"].into_iter().filter(|id| *id != leader).collect::<Vec<_>>().join(",")
}

/// The controller cannot reach the others, and one of them asks for votes.
fn isolated_controller() -> QuorumFixture {
    let mut fixture = QuorumFixture::new(3, 3);
    let leader = fixture.leader();
    fixture.execute(&format!("link cut {leader} {}", other_voters(&leader)));
    fixture.step_until("the silence of its links is measured", |view| {
        let quorum = view.quorum.as_ref().expect("it was asked for");
        quorum.replicas.iter().any(|replica| replica.reach == QuorumReachability::Minority)
    });
    fixture
}

/// One of three voters runs.
fn lost_quorum() -> QuorumFixture {
    let mut fixture = QuorumFixture::new(3, 3);
    fixture.execute("kill 1 2");
    fixture.advance(3_000);
    fixture
}

#[test]
fn a_healthy_quorum_has_no_colour_of_a_warning() {
    let mut fixture = QuorumFixture::new(3, 5);
    insta::assert_snapshot!("quorum_80x24", fixture.snapshot(dark(), 80, 24, ""));
    assert_shows(&fixture.text(80, 24, "w"), &["Why is 1 the controller?", "It has the votes of"]);

    let warnings = [dark().fg(ColorRole::Lag).fg, Some(Color::Rgb(0xBE, 0x87, 0x2C))];
    let cells = buffer(&fixture.model(dark(), 160, 45, "")).content;
    assert!(cells.iter().all(|cell| !warnings.contains(&Some(cell.bg))));
}

#[test]
fn a_split_vote() {
    let mut fixture = split_vote();
    insta::assert_snapshot!("quorum_split_160x45", fixture.snapshot(dark(), 160, 45, ""));
    assert_shows(
        &fixture.text(120, 36, "w"),
        &["Why did no candidate win epoch 2?", "1 for 2, 1 for 3"],
    );
    assert_shows(&fixture.text(120, 36, "v"), &["Votes asked for", "2 asks 3 for epoch 2"]);
}

#[test]
fn a_controller_that_is_cut_off_a_lost_quorum_and_no_broker() {
    let mut fixture = isolated_controller();
    assert_shows(&fixture.text(160, 45, ""), &["leads epoch 1, resigns in", "– 1, link is cut"]);
    assert_shows(
        &fixture.text(120, 36, "w"),
        &["Why can controller 1 decide nothing?", "a majority has not fetched from it"],
    );

    let mut fixture = lost_quorum();
    assert_shows(
        &fixture.text(80, 24, ""),
        &["Pre-votes for epoch 2", "1 of 2 needed", "Only 1 of 3 voters is up"],
    );
    assert_shows(
        &fixture.text(120, 36, "w"),
        &["Why can no controller be elected?", "1 of 3 voters runs"],
    );

    fixture.execute("kill 3");
    fixture.advance(500);
    assert_shows(&fixture.text(80, 24, ""), &["NO BROKER", "✕ broker 3 down"]);
}

#[test]
fn no_size_is_too_odd_for_the_quorum() {
    for mut fixture in [QuorumFixture::new(3, 5), split_vote(), lost_quorum()] {
        for (columns, rows) in
            [(60, 16), (61, 17), (70, 20), (99, 29), (100, 16), (140, 30), (300, 90)]
        {
            let text = fixture.text(columns, rows, "");
            assert!(
                text.contains("Metadata log") && text.contains("majority"),
                "{columns}x{rows}\n{text}"
            );
        }
    }
}

#[test]
fn the_tail_of_a_deposed_controller_is_to_be_cut_and_is_no_record() {
    let mut fixture = QuorumFixture::new(3, 5);
    let leader = fixture.leader();
    // Broker 5 is about to be fenced: the record of it is written when no other voter can get it.
    fixture.execute("kill 5");
    fixture.advance(450);
    fixture.execute(&format!("link cut {leader} {}", other_voters(&leader)));
    fixture.advance_until("a second leader beside a longer tail", |view| {
        let quorum = view.quorum.as_ref().expect("it was asked for");
        quorum.replicas.iter().any(|one| one.cut_at.is_some_and(|at| at < one.log_end))
    });
    let view = fixture.view();
    let quorum = view.quorum.as_ref().expect("it was asked for");
    let old =
        quorum.replicas.iter().find(|one| one.broker.to_string() == leader).expect("it is a voter");
    let cut_at = old.cut_at.expect("its log parts from the new leader's");
    assert!(old.high_watermark <= cut_at, "nothing that is committed is cut: {old:?}");
    assert_eq!(old.reach, QuorumReachability::Minority);
    let offsets: Vec<i64> = quorum.records.iter().map(|line| line.offset).collect();
    assert!(offsets.is_sorted_by(|newer, older| newer > older), "each offset once: {offsets:?}");
    let text = fixture.text(160, 45, "");
    assert!(text.contains("to cut") && text.contains("╱"), "{text}");
    fixture.execute("heal");
    fixture.advance_until("the tail to be cut", |view| {
        let quorum = view.quorum.as_ref().expect("it was asked for");
        quorum
            .replicas
            .iter()
            .filter(|one| one.is_voter)
            .all(|one| one.cut_at.is_none() && one.behind == Some(0))
    });
    assert_eq!(fixture.view().quorum.as_ref().expect("it was asked for").terms.len(), 2);
}

#[test]
fn a_log_that_ends_before_the_axis_shows_its_end_offset() {
    let mut fixture = QuorumFixture::new(3, 3);
    fixture.execute("kill 3");
    fixture.advance(1_000);
    let quorum = fixture.view().quorum.clone().expect("it was asked for");
    let end = quorum
        .replicas
        .iter()
        .find(|one| one.broker == BrokerId(3))
        .expect("it is a voter")
        .log_end;
    fixture.execute("topic create clicks --partitions 40 --replicas 2");
    fixture.advance(500);
    for (columns, rows) in [(80, 24), (160, 45)] {
        let text = fixture.text(columns, rows, "");
        assert!(text.contains(&format!("its log ends at {end}")), "{text}");
    }
}

#[test]
fn rejected_votes_are_shown_with_their_reason() {
    let mut fixture = split_vote();
    let view = fixture.view();
    let quorum = view.quorum.as_ref().expect("it was asked for");
    let refused: Vec<&str> =
        quorum.votes.iter().filter_map(|note| note.rejection.as_deref()).collect();
    assert!(refused.contains(&"it chose itself"), "{refused:?}");
    assert!(quorum.ballots.iter().all(|ballot| ballot.granted_count() == 1 && !ballot.is_won));
    let why = fixture
        .stage
        .view(&ViewRequest { explain: Some(ExplanationSubject::Quorum), ..ViewRequest::default() });
    let why = why.explanation.as_ref().expect("there is something to ask");
    assert!(why.question.starts_with("Why did no candidate win epoch"), "{why:?}");
    assert!(why.steps.iter().any(|step| step.text.contains("was killed")), "{why:?}");
    assert!(why.steps.last().is_some_and(|step| step.expected), "{why:?}");
}

#[test]
fn the_past_has_the_quorum_of_the_past() {
    let mut fixture = QuorumFixture::new(3, 3);
    let leader = fixture.leader();
    fixture.execute(&format!("kill {leader}"));
    fixture.advance(4_000);
    let after = fixture.view().quorum.clone().expect("it was asked for");
    assert_eq!(after.terms.len(), 2, "{:?}", after.terms);
    fixture.execute("rewind 5s");
    let before = fixture.view().quorum.clone().expect("it was asked for");
    assert_eq!((before.terms.len(), before.terms[0].until_ms), (1, None), "{:?}", before.terms);
    assert!(
        before.replicas.iter().all(|one| one.reach == QuorumReachability::Majority),
        "{:?}",
        before.replicas
    );
    assert!(fixture.text(120, 36, "").contains("REWOUND"));
}

#[test]
fn a_click_chooses_the_voter_whose_card_it_hits_and_nothing_of_other_screens() {
    let mut fixture = QuorumFixture::new(3, 3);
    for (columns, rows) in [(80, 24), (160, 45)] {
        let mut model = fixture.model(dark(), columns, rows, "");
        let selected = model.cluster.list.selected.clone();
        let row = if rows == 24 { 4 } else { 6 };
        click(&mut model, columns - 5, row);
        assert_eq!(model.cluster.broker, Some(BrokerId(3)));
        click(&mut model, 3, row);
        assert_eq!(model.cluster.broker, Some(BrokerId(1)));
        for row in row + 8..rows - 8 {
            click(&mut model, columns - 5, row);
        }
        assert_eq!(
            (model.cluster.list.selected.clone(), model.cluster.broker),
            (selected, Some(BrokerId(1)))
        );
    }
}

/// Five brokers, three of them voters: the others have no card to be selected.
#[test]
fn no_key_acts_on_a_broker_without_a_visible_selection() {
    let mut fixture = QuorumFixture::new(3, 5);
    let mut model = fixture.model(dark(), 120, 36, "");
    press(&mut model, KeyCode::Char('1'));
    model.cluster.broker = Some(BrokerId(5));
    press(&mut model, KeyCode::Char('6'));
    assert_eq!(model.cluster.broker, Some(BrokerId(1)));
    press(&mut model, KeyCode::Char('l'));
    press(&mut model, KeyCode::Char('1'));
    assert_eq!(press(&mut model, KeyCode::Char('6')), []);
    assert_eq!(model.cluster.broker, Some(BrokerId(2)), "a voter stays selected");
}

#[test]
fn keys_choose_a_voter_and_run_lines_of_the_language() {
    let mut fixture = QuorumFixture::new(3, 3);
    let mut model = fixture.model(dark(), 120, 36, "");
    assert_eq!(model.cluster.broker, Some(BrokerId(1)));
    assert_eq!(press(&mut model, KeyCode::Char('l')), [Cmd::RequestForecast("kill 2".to_owned())]);
    press(&mut model, KeyCode::Char('j'));
    press(&mut model, KeyCode::Char('j'));
    assert_eq!(model.cluster.broker, Some(BrokerId(3)), "the last one stays");
    press(&mut model, KeyCode::Enter);
    let text = screenshot::to_text(&buffer(&model));
    assert!(text.contains("split the vote") && text.contains("from all other voters"), "{text}");
    assert_eq!(press(&mut model, KeyCode::Char('i'))[0], Cmd::Submit("link cut 3 1,2".to_owned()));
    press(&mut model, KeyCode::Char('v'));
    assert!(screenshot::to_text(&buffer(&model)).contains("Votes asked for"));
    press(&mut model, KeyCode::Esc);
    assert!(
        screenshot::to_text(&buffer(&model)).contains("IN SYNC"),
        "Esc leads back to the Cluster screen"
    );
}

#[test]
fn an_observer_needs_to_reach_the_controller_alone() {
    let mut fixture = QuorumFixture::new(7, 4);
    let leader = fixture.leader();
    fixture.execute(&format!("link cut 4 {}", other_voters(&leader)));
    fixture.advance(2_000);
    let reach_of_4 = |fixture: &mut QuorumFixture| {
        let view = fixture.view();
        let quorum = view.quorum.as_ref().expect("the quorum");
        let observer =
            quorum.replicas.iter().find(|replica| replica.broker == BrokerId(4)).expect("broker 4");
        (observer.state, observer.reach)
    };
    assert_eq!(reach_of_4(&mut fixture), (QuorumState::Observer, QuorumReachability::Majority));
    fixture.execute(&format!("link cut 4 {leader}"));
    fixture.advance(1_000);
    assert_eq!(reach_of_4(&mut fixture).1, QuorumReachability::Minority);
}
