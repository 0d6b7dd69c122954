//! `kafkarium up` in a terminal, with brokers on real ports: queries, the past, the demo's
//! consumers, and the ways to leave.
//!
//! Every step waits for text on the screen; nothing sleeps.

use crate::support::child_process::ChildProcess;
use crate::support::console::demo::{
    isr_of, leader_of, up_command, wait_for_leader, wait_until_healthy,
};
use crate::support::runner::RunToEnd;
use crate::support::terminal::PtyTerminal;
use crate::support::{eventually, kafkarium_command};
use std::process::Stdio;

/// The number of acknowledged records in the ledger's row.
fn acknowledged_records(terminal: &PtyTerminal) -> Option<u64> {
    let (_, row) = terminal.row_with(" records acknowledged")?;
    let (before, _) = row.split_once(" records acknowledged")?;
    before.split_whitespace().last()?.replace(',', "").parse().ok()
}

#[test]
fn the_default_run_survives_a_failover_and_starts_again_without_a_client_error() {
    let home = tempfile::tempdir().expect("a folder");
    let leaders = |terminal: &PtyTerminal| -> Option<Vec<usize>> {
        (0..6).map(|partition| leader_of(terminal, &format!("orders-{partition}"))).collect()
    };
    let preferred = Some(vec![2, 3, 1, 2, 3, 1]);
    let mut terminal = PtyTerminal::start(up_command(home.path(), &[]), 160, 50);
    wait_until_healthy(&mut terminal);
    terminal.wait_until("the first leaders", |terminal| leaders(terminal) == preferred);

    terminal.keys("l");
    terminal.wait_for_text("K to kill 2");
    terminal.keys("K");
    terminal.wait_until("a partition for each survivor", |terminal| {
        leaders(terminal) == Some(vec![1, 3, 1, 3, 3, 1])
    });

    terminal.keys("v");
    terminal.wait_until("the scene with the dead broker", |terminal| {
        let text = terminal.text();
        text.contains("v table") && text.to_lowercase().contains("dead")
    });
    terminal.keys("v");
    terminal.wait_for_text("v scene");

    terminal.keys("R");
    terminal.wait_for_text("✓ in sync after");
    wait_until_healthy(&mut terminal);
    terminal.wait_for_text("0 lost   0 duplicated");
    terminal.keys("q");
    assert_eq!(terminal.wait_exit(), 0);
    terminal.assert_restored();

    let mut terminal = PtyTerminal::start(up_command(home.path(), &[]), 160, 50);
    terminal.wait_until("a thousand records in the second start", |terminal| {
        let text = terminal.text();
        assert!(!text.contains(" ERROR ") && !text.contains("warning"), "{text}");
        text.contains("HEALTHY") && acknowledged_records(terminal) >= Some(1_000)
    });
    assert_eq!(leaders(&terminal), preferred);
    terminal.keys("q");
    assert_eq!(terminal.wait_exit(), 0);
}

/// The console is busy with the first pair when the second one arrives: its event library then
/// forgets a key in some of the turns.
#[test]
fn a_key_and_a_new_size_that_arrive_together_both_count() {
    let home = tempfile::tempdir().expect("a folder");
    let mut terminal = PtyTerminal::start(up_command(home.path(), &["--ephemeral"]), 160, 45);
    wait_until_healthy(&mut terminal);
    for round in 0..150 {
        terminal.resize(80, 24);
        terminal.keys("5");
        terminal.resize(81, 24);
        let (key, name) = [("4", "4 Groups"), ("6", "6 Quorum")][round % 2];
        terminal.keys(key);
        terminal.wait_for_text(name);
    }
}

#[test]
fn a_topic_is_queried_with_sql() {
    let home = tempfile::tempdir().expect("a folder");
    let mut command = up_command(home.path(), &["--ephemeral", "--socket=control"]);
    command.env("XDG_CONFIG_HOME", home.path());
    let mut terminal = PtyTerminal::start(command, 160, 45);
    wait_until_healthy(&mut terminal);

    // The editor suggests the fields of the records that exist when it opens.
    eventually("a payment", || {
        let mut consume = kafkarium_command(home.path());
        consume.args(["ctl", "--socket=control", "consume", "payments", "--max=1"]);
        let output = consume.run_to_end();
        output.stdout.starts_with("payments-").then_some(())
    });
    terminal.keys("5/payments");
    terminal.keys("\r");
    terminal.wait_for_text("/payments   1 of 1");
    terminal.keys("S");
    terminal.wait_for_text("select * from payments where timestamp > ago('5 min') limit 100");

    // Ctrl-U empties the line; words are completed by what stands below.
    terminal.keys("\x15select value->>'b");
    terminal.wait_for_text("Tab by");
    terminal.keys("\t, count(*) n from pay\t");
    terminal.keys("group by 1 order by 1");
    terminal.wait_for_text("select value->>'by', count(*) n from payments group by 1 order by 1");
    terminal.keys("\r");
    terminal.wait_for_text("● live");
    let count = |terminal: &PtyTerminal| -> Option<u64> {
        terminal.row_with(" sepa ")?.1.split_whitespace().find_map(|word| word.parse().ok())
    };
    terminal.wait_until("a count", |terminal| count(terminal).is_some());
    let first = count(&terminal);
    terminal.wait_until("a later count", |terminal| count(terminal) > first);
    terminal.keys("v");
    terminal.wait_for_text("█");

    terminal.keys("sby-card\r");
    terminal.wait_for_text("Saved ");
    terminal.keys("e\x15delete from payments\r");
    terminal.wait_for_text("this query is read-only");
    terminal.keys("o");
    terminal.wait_for_text("Saved queries");
    terminal.keys("1");
    terminal.wait_for_text("group by 1 order by 1");
    terminal.keys("q\x03");
    assert_eq!(terminal.wait_exit(), 0);
}

#[test]
fn sigterm_stops_the_brokers_and_restores_the_terminal() {
    let home = tempfile::tempdir().expect("a folder");
    let data = home.path().join("data");
    let mut terminal =
        PtyTerminal::start(up_command(home.path(), &["--data", &data.to_string_lossy()]), 120, 36);
    wait_until_healthy(&mut terminal);
    terminal.signal(rustix::process::Signal::TERM);
    assert_eq!(terminal.wait_exit(), 0);
    terminal.assert_restored();
    // The same data is opened again. It is persistent, so the console quits without a question.
    let mut terminal = PtyTerminal::start(
        up_command(home.path(), &["--empty", "--data", &data.to_string_lossy()]),
        80,
        24,
    );
    terminal
        .wait_until("the orders of before", |terminal| terminal.row_with(" orders-0 ").is_some());
    terminal.keys("q");
    assert_eq!(terminal.wait_exit(), 0);
    terminal.assert_restored();
}

/// Its records are persistent, but another program reads them: quitting would stop the cluster.
#[test]
fn quitting_needs_confirmation_while_another_program_is_connected() {
    let home = tempfile::tempdir().expect("a folder");
    let data = home.path().join("data");
    let mut terminal =
        PtyTerminal::start(up_command(home.path(), &["--data", &data.to_string_lossy()]), 160, 45);
    wait_until_healthy(&mut terminal);
    // On a busy machine a warning is there first.
    terminal.wait_until("where clients connect to", |terminal| {
        terminal.row_with("127.0.0.1:").is_some()
    });
    let (_, header) = terminal.row_with("127.0.0.1:").expect("just seen");
    let port = header
        .split("127.0.0.1:")
        .nth(1)
        .and_then(|rest| rest.split(|character: char| !character.is_ascii_digit()).next());
    let server = format!("127.0.0.1:{}", port.expect("a port"));
    let mut command = kafkarium_command(home.path());
    command.args(["consume", "orders", "--group", "outside", "--follow", "-b", &server]);
    let reader = ChildProcess::spawn(command.stdout(Stdio::null()).stderr(Stdio::null()));
    terminal.keys("8");
    // The timeline names the group before the graph has the box that a search can find.
    terminal.wait_for_text("│ outside ");
    terminal.keys("/outside\r\r");
    // The process of a connection is determined from time to time: until then its number is
    // unknown.
    terminal.wait_for_text(&format!("({})", reader.id()));
    terminal.keys("q");
    terminal.wait_for_text("Another program is connected to the cluster.");
    terminal.keys("\x1b");
    terminal
        .wait_until("the question gone", |terminal| !terminal.text().contains("Another program"));
    terminal.keys("\x03");
    terminal.wait_for_text("Another program is connected to the cluster.");
    terminal.keys("\x03");
    assert_eq!(terminal.wait_exit(), 0);
    terminal.assert_restored();
}

/// Moves to another moment of the past.
fn step_in_past(terminal: &mut PtyTerminal, key: &str) {
    // The moment in the header, and the selected line of the timeline, which starts with a time.
    let position = |terminal: &PtyTerminal| {
        let clock = terminal
            .row_with("◂ REWOUND")
            .and_then(|(_, row)| row.split_whitespace().last().map(str::to_owned));
        (
            clock,
            terminal
                .text()
                .lines()
                .rev()
                .take(7)
                .find(|row| row.starts_with('▍'))
                .map(str::to_owned),
        )
    };
    let before = position(terminal);
    terminal.keys(key);
    terminal.wait_until("another fact", |terminal| position(terminal) != before);
}

/// Whether the page of `w` contains these words.
fn is_explained(terminal: &mut PtyTerminal, text: &str) -> bool {
    terminal.keys("w");
    terminal.wait_for_text("Esc close");
    let is_shown = terminal.text().contains(text);
    terminal.keys("\x1b");
    terminal.wait_until("the page gone", |terminal| !terminal.text().contains("Esc close"));
    is_shown
}

#[test]
fn the_past_of_a_live_cluster_is_viewed_and_left() {
    let home = tempfile::tempdir().expect("a folder");
    let mut terminal = PtyTerminal::start(up_command(home.path(), &["--ephemeral"]), 160, 45);
    wait_until_healthy(&mut terminal);
    // By then there are pictures of the healthy cluster.
    terminal.wait_until("hundreds of records", |terminal| {
        let row =
            terminal.row_with(" records acknowledged").map(|(_, row)| row).unwrap_or_default();
        row.split_whitespace().nth(1).is_some_and(|count| count.len() > 2)
    });
    let victim = wait_for_leader(&mut terminal, "orders-0");
    terminal.keys(if victim == 1 { "lh" } else { &"ll"[..victim - 1] });
    terminal.wait_for_text(&format!("K to kill {victim}  ▲"));
    terminal.keys("K");
    terminal.wait_until("another leader", |terminal| {
        let leader = leader_of(terminal, "orders-0");
        terminal.text().contains(" DEAD ") && leader.is_some_and(|leader| leader != victim)
    });

    // By facts: back to before the kill, and forward to it.
    terminal.keys("{");
    terminal.wait_for_text("◂ REWOUND T−");
    terminal.wait_for_text("the past is read-only");
    let walk = |terminal: &mut PtyTerminal, key: &str, is_there: &dyn Fn(&PtyTerminal) -> bool| {
        while !is_there(terminal) {
            step_in_past(terminal, key);
        }
    };
    walk(&mut terminal, "{", &|terminal| !terminal.text().contains(" DEAD "));
    walk(&mut terminal, "}", &|terminal| terminal.text().contains(" DEAD "));
    // With few frames on a busy machine, the picture of an earlier fact may show the kill already.
    while !is_explained(&mut terminal, &format!("Broker {victim} was killed (kill −9).")) {
        step_in_past(&mut terminal, "}");
    }
    // By pictures: before the kill the broker runs, and leads.
    walk(&mut terminal, ",", &|terminal| !terminal.text().contains(" DEAD "));
    assert_eq!(leader_of(&terminal, "orders-0"), Some(victim), "{}", terminal.text());
    assert_eq!(isr_of(&terminal, "orders-0").as_deref(), Some("3/3"));

    // Other screens show the same moment, and allow no changes.
    terminal.keys("6");
    terminal.wait_until("the quorum of then", |terminal| {
        let text = terminal.text();
        text.contains("◂ REWOUND") && text.contains(" 6 Quorum ") && !text.contains(" DEAD ")
    });
    terminal.keys("1K");
    terminal.wait_for_text("Nothing can be changed in the past.");

    terminal.keys("\x1b[F");
    terminal.wait_until("the present", |terminal| {
        let text = terminal.text();
        text.contains("● LIVE") && text.contains(" DEAD ") && !text.contains("REWOUND")
    });
    terminal.wait_for_text("0 lost   0 duplicated");
    terminal.keys("q");
    terminal.wait_for_text("Quit");
    terminal.keys("\x03");
    assert_eq!(terminal.wait_exit(), 0);
    terminal.assert_restored();
}

#[test]
fn the_readers_of_the_demo_can_be_paused_slowed_and_killed() {
    let home = tempfile::tempdir().expect("a folder");
    let mut terminal = PtyTerminal::start(up_command(home.path(), &["--ephemeral"]), 160, 45);
    wait_until_healthy(&mut terminal);
    terminal.keys("4");
    terminal.wait_until("both readers in their group", |terminal| {
        let text = terminal.text();
        text.contains("orders-app-1")
            && text.contains("orders-app-2")
            && text.contains("members are assigned, ")
    });
    terminal.keys(":consume pause orders-app-1\r");
    terminal.wait_for_text("orders-app-1 is paused");
    terminal.keys(":consume resume orders-app-1\r");
    terminal.wait_for_text("orders-app-1 reads again");
    terminal.keys(":consume slow orders-app-2 5/s\r");
    terminal.wait_for_text("orders-app-2 is slow");
    terminal.keys(":consume kill orders-app-2\r");
    terminal.wait_for_text("orders-app-2 is dead");
    // With or without members in the group, the fate of the records is shown.
    terminal.wait_until("the other to read alone", |terminal| {
        let text = terminal.text();
        // After a kill during a rebalance, the reason is the rebalance, not its silence.
        (text.contains("was silent for 3 s") || text.contains("1 member "))
            && text.contains("members are assigned, ")
    });
    terminal.wait_for_text("0 lost   0 duplicated");
    terminal.keys("q");
    terminal.wait_for_text("Quit");
    terminal.keys("\x03");
    assert_eq!(terminal.wait_exit(), 0);
    terminal.assert_restored();
}

#[test]
fn a_signal_ends_the_program_behind_a_terminal_that_takes_no_output() {
    let home = tempfile::tempdir().expect("a folder");
    let mut simulated = kafkarium_command(home.path());
    simulated.args(["up", "--sim", "--empty"]);

    for command in [up_command(home.path(), &["--empty"]), simulated] {
        let mut terminal = PtyTerminal::start(command, 100, 30);
        terminal.wait_for_text("Topics");
        terminal.stop_output();
        terminal.signal(rustix::process::Signal::TERM);
        assert_eq!(terminal.wait_exit(), 0);
    }
}
