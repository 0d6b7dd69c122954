//! The console while its simulated cluster computes: it draws and takes keys, and its commands run
//! later, in their order and with their confirmations.

use crate::support::console::assert_shows;
use crate::support::console::driven::DrivenConsole;
use crate::support::terminal::PtyTerminal;
use crate::support::{eventually, kafkarium_command};
use kafkarium_command::{ConsoleCommandOutcome, parse_line};
use kafkarium_player::{LessonBackend, RunLinkReplay};
use kafkarium_sim::backend::SimConsoleBackend;
use kafkarium_sim::interactive::{InteractiveSim, RunLink};
use kafkarium_sim::run::SimRun;
use kafkarium_tui::driver::render_frame;
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::screenshot;
use kafkarium_tui::terminal::saving::BackgroundSaves;
use kafkarium_view::{ConsoleBackend, LessonReaderAction, ViewRequest, ViewTimeMode};
use rustix::process::Signal;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

type Console = DrivenConsole<SimConsoleBackend>;

fn sim_after(lines: &[&str]) -> InteractiveSim {
    let mut sim = InteractiveSim::new_paused(SimRun::interactive(1, 3), 1);
    for line in lines {
        assert!(sim.execute(parse_line(line).expect("a command")).is_success(), "{line}");
    }
    sim
}

/// The console of a paused cluster with one topic.
fn open_console() -> Console {
    let sim = sim_after(&["topic create pay --assignment 1:2:3", "run 1s"]);
    let mut console = DrivenConsole::new(SimConsoleBackend::open(sim).expect("a thread"));
    settle(&mut console);
    console
}

/// Keeps the cluster in a command until the sender is dropped. The command then runs a line.
fn begin_long_command(console: &mut Console, line: &'static str) -> Sender<()> {
    let (end, ended) = channel();
    console.backend.change_sim(move |sim| {
        assert!(ended.recv().is_err());
        assert!(sim.execute(parse_line(line).expect("a command")).is_success());
    });
    console.wait(1);
    end
}

/// Waits until every queued request has run.
fn settle(console: &mut Console) {
    eventually("an idle cluster", || {
        console.wait(1);
        let has_view = console.driver.refresh_view(&mut console.backend);
        (has_view && !console.driver.model.is_waiting_for_sim()).then_some(())
    });
}

fn screen(console: &Console) -> String {
    screenshot::to_text(&render_frame(&console.driver.model))
}

fn submitted(console: &Console) -> Vec<&str> {
    let lines = console.driver.outbox.iter().filter_map(|cmd| match cmd {
        Cmd::Submit(line) => Some(line.as_str()),
        _ => None,
    });
    lines.collect()
}

fn run_line(console: &mut Console, line: &str) {
    console.keys(&format!(":{line}"));
    console.press(KeyCode::Enter);
}

#[test]
fn keys_are_drawn_meanwhile_and_commands_follow_in_their_order() {
    let mut console = open_console();
    let running = begin_long_command(&mut console, "run 1s");

    for tab in "234567890".chars() {
        console.press(KeyCode::Char(tab));
        assert_shows(&screen(&console), &["COMPUTING", "when the simulator has finished"]);
    }
    console.keys("1");
    assert_shows(&screen(&console), &["COMPUTING", "pay-0"]);
    run_line(&mut console, "kill 3");
    run_line(&mut console, "start 3");
    // Each of these depends on the result of the one before it.
    console.keys("==  ");
    console.keys(":topic desc");
    assert_shows(&screen(&console), &[":topic desc"]);
    assert_eq!(submitted(&console), [""; 0]);

    drop(running);
    settle(&mut console);
    assert_eq!(submitted(&console), ["kill 3", "start 3", "speed 2", "speed 5", "run", "pause"]);
    assert_shows(&screen(&console), &[":topic desc", "PAUSED"]);
}

#[test]
fn no_key_confirms_an_effect_that_was_predicted_before_a_running_command() {
    for (key, line) in [("K", "kill 1"), ("S", "suspend 1"), ("O", "powerloss 1")] {
        let mut console = open_console();
        assert_shows(&screen(&console), &["K to kill 1"]);

        // After it, the loss of broker 1 is that of the quorum.
        let running = begin_long_command(&mut console, "kill 2");
        console.keys(&key.repeat(3));
        drop(running);
        settle(&mut console);
        assert_eq!(submitted(&console), [""; 0], "{key}");

        console.keys(key);
        console.wait(1_000);
        settle(&mut console);
        assert_eq!(submitted(&console), [line]);
    }
}

#[test]
fn a_harmless_key_runs_later_and_leaves_the_prompt_open() {
    let mut console = open_console();
    let running = begin_long_command(&mut console, "run 100ms");
    console.keys("Sl:heal");

    drop(running);
    settle(&mut console);
    assert_eq!(submitted(&console), ["suspend 1"]);
    assert_shows(&screen(&console), &[":heal"]);
}

#[test]
fn the_queue_has_a_limit_and_quitting_asks_only_for_an_unwritten_file() {
    let mut console = open_console();
    let _running = begin_long_command(&mut console, "run 100ms");
    console.keys("q");
    assert_eq!(console.driver.outbox.pop(), Some(Cmd::Quit));

    console.driver.dispatch_message(&mut console.backend, Msg::Line("save mine".to_owned()));
    console.keys(&"]".repeat(300));
    assert_shows(&screen(&console), &["Too many commands wait"]);
    console.keys("q");
    assert_shows(&screen(&console), &["Your file is not written yet"]);
}

#[test]
fn space_ends_a_long_command_ahead_of_the_queue_and_the_reply_says_so() {
    for (line, reply) in [
        ("run 10h", "Ended early at T "),
        ("wait alive = 0 --within 10h", "ended early at T "),
        ("chaos --for 10h", "all removed"),
    ] {
        let mut console = open_console();
        console.keys(" ");
        settle(&mut console);
        run_line(&mut console, line);
        console.wait(1);
        assert_shows(&screen(&console), &["COMPUTING", "Space end the command"]);

        console.keys("= ");
        settle(&mut console);
        assert_eq!(submitted(&console), ["run", line, "speed 2"]);
        assert_shows(&screen(&console), &["PAUSED", reply]);
        assert!(console.driver.model.view.faults.is_empty(), "{line}");
    }
}

/// The cluster of a link with a load, which runs long commands in slices.
fn sliced_sim() -> InteractiveSim {
    let link = "seed=3&do=1+topic+create+pay+--replicas+3&do=2+produce+pay+--rate+20/s";
    let mut sim = RunLinkReplay::new(link.parse().expect("a link")).finish();
    sim.defers_long_commands = true;
    sim
}

/// Runs the remaining slices of a command, and returns its outcome.
fn finish_slices(sim: &mut InteractiveSim) -> ConsoleCommandOutcome {
    while sim.try_hold().is_err() {
        sim.advance(Duration::ZERO);
    }
    sim.take_replies().pop().expect("a reply").outcome
}

#[test]
fn a_command_in_slices_has_the_states_and_the_reply_of_one_call() {
    for line in ["wait acked > 150", "wait alive = 0 --within 10s", "chaos --for 8s"] {
        let mut whole = sliced_sim();
        let expected = whole.timeline_mut().execute(parse_line(line).expect(line));

        let mut sliced = sliced_sim();
        sliced.submit_command(line);
        assert!(sliced.try_hold().is_err(), "{line} takes more than one slice");
        assert_eq!(finish_slices(&mut sliced), expected.into_console_outcome());

        let [whole, sliced] = [whole.timeline(), sliced.timeline()];
        assert_eq!((sliced.moment(), sliced.commands()), (whole.moment(), whole.commands()));
        assert_eq!(sliced.world().trace.hash(), whole.world().trace.hash(), "{line}");
    }
}

#[test]
fn a_link_and_a_script_repeat_a_command_that_was_ended_early() {
    for (line, succeeds) in [("wait alive = 0 --within 2h", false), ("chaos --for 2h", true)] {
        let mut sim = sliced_sim();
        sim.submit_command(line);
        sim.advance(Duration::ZERO);
        sim.end_command();
        let outcome = finish_slices(&mut sim);
        assert_eq!(matches!(outcome, ConsoleCommandOutcome::Done { .. }), succeeds, "{outcome:?}");
        assert!(format!("{outcome:?}").contains("nded early at T "), "{outcome:?}");
        sim.submit_command("kill 1");

        let link = sim.run_link().and_then(|link| link.to_checked_string()).expect(line);
        let opened = RunLinkReplay::new(link.parse().expect("a link")).finish();
        let [ended, opened] = [sim.timeline(), opened.timeline()];
        assert_eq!((opened.moment(), opened.commands()), (ended.moment(), ended.commands()));

        // `save` has the shorter `chaos`, and only the time of the failed `wait`.
        let history = sim.command_history().expect("a history");
        let saved = Vec::from_iter(history.entries.iter().map(|entry| entry.command.to_string()));
        assert_eq!(saved.len(), 3 + usize::from(succeeds), "{saved:?}");
        assert!(!saved.concat().contains("2h"), "{saved:?}");
    }
}

#[test]
fn a_reply_that_changes_nothing_has_no_check_mark_and_a_command_removes_the_last_error() {
    let mut console = DrivenConsole::new(sim_after(&["topic create pay --assignment 1:2"]));
    let mut screen_after = |line: &str| {
        console.driver.on_input(&mut console.backend, Msg::Line(line.to_owned()), console.now);
        console.wait(1);
        screenshot::to_text(&render_frame(&console.driver.model))
    };

    let set = "topic alter pay --set max.message.bytes=5000";
    assert_shows(&screen_after(set), &["✓ pay: 1 setting changed"]);
    for (line, reply) in [
        (set, "pay: no change"),
        ("topic create pay --if-not-exists", "pay exists already"),
        ("reassign cancel", "no reassignment in progress"),
        ("elect preferred", "no election was needed"),
        ("produce stop", "no load runs"),
        ("heal", "Every fault has ended"),
    ] {
        let screen = screen_after(line);
        assert!(screen.contains(reply) && !screen.contains(&format!("✓ {reply}")), "{screen}");
    }

    assert_shows(&screen_after("run 30"), &["Esc dismiss"]);
    assert!(!screen_after("run 100ms").contains("Esc dismiss"));
}

#[test]
fn a_command_keeps_the_pause_of_a_speaker_and_ends_that_of_a_lesson() {
    for pauses in [false, true] {
        let mut backend = LessonBackend::<_, InteractiveSim>::with_base(sim_after(&[]));
        backend.apply_lesson_action(LessonReaderAction::Open("leader-failover".into()));
        backend.apply_lesson_action(LessonReaderAction::TryOut);
        let mut runs_after = |line| {
            backend.submit_command(line);
            matches!(backend.view(&ViewRequest::default()).clock, ViewTimeMode::Live { .. })
        };

        assert!(runs_after("link cut 1 2"));
        if pauses {
            assert!(!runs_after("pause"));
        }
        assert_eq!(runs_after("kill 3"), !pauses);
    }
}

#[test]
fn a_saved_draft_gets_its_output_later_unless_the_user_has_changed_it() {
    let folder = tempfile::tempdir().expect("a folder");
    let read = |name| std::fs::read_to_string(folder.path().join(name)).expect("a file");
    let sim = sim_after(&["run 1s", "kill 3"]);
    let mut saves = BackgroundSaves::new(|_, draft| Ok(format!("{draft}Output.\n")));

    saves.begin(&sim, folder.path(), "kept", false).expect("a draft");
    let draft = read("kept.md");
    assert!(draft.contains("kill 3"), "{draft}");
    let message = eventually("the output", || saves.poll()).expect("it is added");
    assert!(message.contains("--check passes"), "{message}");
    assert_eq!(read("kept.md"), format!("{draft}Output.\n"));

    saves.begin(&sim, folder.path(), "edited", false).expect("a draft");
    std::fs::write(folder.path().join("edited.md"), "Mine.").expect("an edit");
    let refusal = eventually("the output", || saves.poll()).expect_err("it is not added");
    assert!(refusal.contains("has changed"), "{refusal}");
    assert_eq!(read("edited.md"), "Mine.");
}

#[test]
fn a_command_of_hours_shows_its_time_and_ends_with_a_key_or_a_signal() {
    for is_signal in [false, true] {
        let home = tempfile::tempdir().expect("a folder");
        let mut command = kafkarium_command(home.path());
        command.args(["up", "--sim", "--seed", "1"]);
        let mut terminal = PtyTerminal::start(command, 100, 30);
        terminal.wait_for_text("quit");

        terminal.keys(":chaos --for 10h\r");
        terminal.wait_for_text("COMPUTING");
        let header = |terminal: &PtyTerminal| terminal.row_with("COMPUTING");
        let first = header(&terminal);
        terminal.wait_until("a later time", |terminal| {
            header(terminal).is_some() && header(terminal) != first
        });

        if is_signal {
            terminal.signal(Signal::TERM);
        } else {
            terminal.keys("\x03");
        }
        assert_eq!(terminal.wait_exit(), 0);
        terminal.assert_restored();
    }
}

#[test]
fn a_reload_of_an_incident_repeats_only_the_time_that_an_ended_wait_has_taken() {
    let link = "incident=checkout-times-out&seed=7".parse().expect("a link");
    let mut sim = RunLinkReplay::new(link).finish();
    sim.defers_long_commands = true;
    sim.submit_command("wait alive = 0 --within 1h");
    sim.end_command();
    finish_slices(&mut sim);

    let inputs = sim.incident_inputs().to_vec();
    let link = RunLink { inputs, ..sim.run_link().expect("a link") };
    assert!(link.to_string().contains("wait") && !link.to_string().contains("1h"), "{link}");
    assert_eq!(RunLinkReplay::new(link).finish().timeline().moment(), sim.timeline().moment());
}
