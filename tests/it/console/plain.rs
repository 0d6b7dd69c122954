//! Plain mode: the lines about a simulated cluster with a kill, and the program in pipes, with
//! commands as lines.

use crate::support::kafkarium_command;
use crate::support::runner::{Ended, RunToEnd};
use kafkarium_command::parse_line;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::plain::PlainModeReporter;
use kafkarium_view::{ConsoleBackend, ViewRequest};
use std::time::Duration;

/// A cluster in plain mode.
struct PlainSession {
    stage: InteractiveSim,
    narrator: PlainModeReporter,
    now_ms: u64,
    lines: Vec<String>,
}

impl PlainSession {
    fn execute(&mut self, line: &str) {
        let reply = self.stage.execute(parse_line(line).expect("a command"));
        assert!(reply.is_success(), "{line}: {reply:?}");
        self.lines.push(format!("> {line}"));
    }

    /// Passes real time, with as many reports as in a session.
    fn advance(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds / 250 {
            self.stage.advance(Duration::from_millis(250));
            while self.stage.advance(Duration::ZERO) {}
            self.now_ms += 250;
            let view = self.stage.view(&ViewRequest::default());
            self.lines.extend(self.narrator.report_changes(&view, self.now_ms));
        }
    }
}

#[test]
fn a_failover_in_lines() {
    let stage = InteractiveSim::new(SimRun::interactive(7, 3), 7);
    let mut session = PlainSession {
        stage,
        narrator: PlainModeReporter::default(),
        now_ms: 0,
        lines: Vec::new(),
    };
    let view = session.stage.view(&ViewRequest::default());
    session.lines = session.narrator.report_summary(&view);
    session.execute("topic create orders --partitions 3 --replicas 3");
    session.execute("produce orders --rate 50/s");
    session.advance(4_000);
    session.execute("kill leader of orders-0");
    session.advance(3_000);
    session.execute("restart killed");
    session.advance(4_000);
    let text = session.lines.join("\n");
    assert!(text.is_ascii(), "a voice cannot say it all:\n{text}");
    insta::assert_snapshot!("plain_failover", text);
}

/// The program with these lines at its input, which then ends.
fn run_binary(args: &[&str], input: &str) -> Ended {
    let home = tempfile::tempdir().expect("a folder");
    kafkarium_command(home.path()).args(args).run_with_input(input)
}

#[test]
fn piped_commands_run_in_order_and_print_lines() {
    let script = "# what a script says\nhelp kill\ntopic create orders --partitions 1 --replicas 3\n\
                  wait isr orders-0 = 1,2,3 --within 60s\nkill 2\nwait alive = 2 --within 60s\nkil 2\n\
                  partitions orders\ngroups\nbrokers\nwhy broker 2\ntheme light\ntopic delete orders\nno\n\
                  topics  rm orders\nyes\npartitions orders\nstatus\nquit\nkill 1\n";
    let Ended { code, stdout: out, stderr: err } =
        run_binary(&["up", "--sim", "--seed", "7", "--empty", "--speed", "10", "--plain"], script);
    assert_eq!((code, &err[..]), (Some(1), ""), "one line was misspelt:\n{out}");
    let mut rest = &out[..];
    for part in [
        "Kafkarium: a simulated cluster of 3 brokers, seed 7.\n",
        "help lists the commands, quit leaves.\n",
        "\nkill ",
        "For example: kill",
        "opic orders created",
        "What it means: ",
        "Broker 2: killed ",
        "theme changes a screen, and there is none here.\n",
        "topic delete orders cannot be undone. Type yes to do it, no to leave it.\n",
        "Left as it was.\n",
        "topic delete orders cannot be undone.",
        "There is no such partition.\n",
        "\nLeft.\n",
    ] {
        let at = rest
            .find(part)
            .unwrap_or_else(|| panic!("`{part}` does not come in its place in\n{out}"));
        rest = &rest[at + part.len()..];
    }
    for part in ["did you mean", "orders-0: leader ", "Kill -9 broker 2.", "There is no group."] {
        assert!(out.contains(part), "{part} is missing in\n{out}");
    }
    assert!(!out.contains("kill 1"), "what stands after quit was run\n{out}");
    assert!(!out.contains('\x1b') && !out.contains('│'), "{out}");
}

#[test]
fn a_script_fails_unless_it_confirms_or_declines_a_command_that_asks() {
    let run = |after: &str| {
        let script = format!("topic create orders\npowerloss 1\n{after}");
        run_binary(&["up", "--sim", "--seed", "7", "--empty", "--plain"], &script)
    };

    for after in ["\n# It asks.\nyes\nexpect alive = 2\n", "\nno\nexpect alive = 3\n"] {
        let Ended { code, stdout, .. } = run(after);
        assert_eq!(code, Some(0), "{stdout}");
    }
    for after in ["expect alive = 3\n", "y\n", "quit\n", "\n# The end.\n"] {
        let Ended { code, stdout, .. } = run(after);
        assert_eq!(code, Some(1), "{stdout}");
        assert!(stdout.contains("write yes on the line after it"), "{stdout}");
    }
}

#[test]
fn without_a_terminal_the_console_is_plain_and_ends_with_its_input() {
    let Ended { code, stdout: out, stderr } =
        run_binary(&["--port", "0", "--ephemeral", "--empty"], "brokers\n");
    assert_eq!((code, stderr), (Some(0), String::new()), "{out}");
    for part in [
        "Kafkarium: a cluster of 3 brokers.",
        "Clients connect to 127.0.0.1:",
        "Broker 3: ",
        "\nLeft.\n",
    ] {
        assert!(out.contains(part), "{part} is missing in\n{out}");
    }
}

#[test]
fn a_script_fails_if_a_file_is_not_written_or_a_query_does_not_run() {
    let simulated = ["up", "--sim", "--seed", "7", "--empty", "--plain"];
    let live = ["up", "--port", "0", "--ephemeral", "--empty", "--plain"];

    for (args, script, code) in [
        (simulated, "keep missing/run", 1),
        (simulated, "screenshot missing/screen.svg", 1),
        (simulated, "screenshot", 1),
        (simulated, "record missing/session.cast", 1),
        (simulated, "record", 1),
        (simulated, "save", 1),
        (simulated, "sql select 1", 1),
        (live, "sql select * from missing", 1),
        (simulated, "record session.cast\nscreenshot screen.svg\nrecord off", 0),
        (live, "sql select 1\nkeep run", 0),
    ] {
        let output = run_binary(&args, &format!("{script}\n"));
        let out = output.stdout;
        assert_eq!(output.code, Some(code), "{script}:\n{out}");
        assert_eq!(out.contains("Failed: "), code == 1, "{script}:\n{out}");
    }
}

#[test]
fn a_command_for_brokers_names_the_one_for_a_running_client() {
    let output = run_binary(&["up", "--sim", "--seed", "7", "--plain"], "run 1s\nstop demo\n");
    assert!(output.stdout.contains("write `produce stop demo`"), "{}", output.stdout);
}

#[test]
fn a_saved_lesson_has_the_racks_and_settings_of_its_cluster() {
    let live = "--port 0 --ephemeral --timing kafka --set num.partitions=4";
    for (host, header) in [
        ("--sim --seed 7", "\nracks: a,b\nseed: 7\n"),
        (live, "\nracks: a,b,a\ntiming: kafka\nset: num.partitions=4\n"),
    ] {
        let folder = tempfile::tempdir().expect("a folder");
        let ended = kafkarium_command(folder.path())
            .args(format!("up --empty --plain --racks a,b {host}").split(' '))
            .run_with_input("kill rack b\nsave talk\n");
        assert_eq!(ended.code, Some(0), "{}{}", ended.stdout, ended.stderr);

        let saved = std::fs::read_to_string(folder.path().join("talk.md")).expect("a file");
        assert!(saved.contains(header), "{saved}");
    }
}

#[test]
fn a_session_can_be_recorded() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("session.cast");
    let record = file.to_string_lossy();
    let args = ["up", "--sim", "--seed", "7", "--plain", "--record", &record];
    let output = run_binary(&args, "pause\nstatus\nquit\n");
    assert_eq!(output.code, Some(0), "{}", output.stderr);
    let events = super::parse_asciicast(&std::fs::read_to_string(&file).expect("a recording"));
    let shown: String =
        events.iter().filter(|(code, _)| code == "o").map(|(_, data)| &data[..]).collect();
    assert_eq!(shown.replace("\r\n", "\n"), output.stdout, "what was recorded is what was said");
    assert!(events.contains(&("m".into(), "pause".into())), "{events:?}");
    assert_eq!(events.last(), Some(&("x".into(), "0".into())));
}

#[test]
fn a_session_is_saved_as_a_lesson_that_passes_its_check() {
    let folder = tempfile::tempdir().expect("a folder");
    let script = "save early\ntopic create orders --partitions 2 --replicas 3\nwait isr orders-0 = 1,2,3 --within 60s\n\
                  link cut 1 to 2\nkill 3\nwait alive = 2 --within 60s\nsave two words\nsave done\nsave done\nquit\n";
    let args = ["up", "--sim", "--seed", "7", "--empty", "--speed", "10", "--plain"];
    let Ended { code, stdout: out, stderr: err } =
        kafkarium_command(folder.path()).args(args).run_with_input(script);
    assert_eq!((code, &err[..]), (Some(1), ""), "three saves have failed:\n{out}");
    for part in [
        "Failed: nothing was broken yet",
        "Failed: a lesson's name is one word",
        "Wrote done.md; kafkarium play done.md --check passes.",
        "Failed: done.md exists: save done --force overwrites it",
    ] {
        assert!(out.contains(part), "{part} is missing in\n{out}");
    }
    let Ended { code, stdout, stderr } =
        kafkarium_command(folder.path()).args(["play", "done.md", "--check"]).run_with_input("");
    assert_eq!(code, Some(0), "{stdout}{stderr}");
    let saved = std::fs::read_to_string(folder.path().join("done.md")).expect("a file");
    assert!(
        saved.contains("link cut 1 to 2\n----\n") && saved.contains("\nkill 3\n----\n"),
        "{saved}"
    );
}

#[test]
fn a_session_on_a_live_cluster_is_saved_as_well() {
    let folder = tempfile::tempdir().expect("a folder");
    let script = "topic create orders --partitions 1 --replicas 3\nkill 2\nsave live-kill\n";
    let args = ["--port", "0", "--ephemeral", "--empty"];
    let Ended { code, stdout, stderr } =
        kafkarium_command(folder.path()).args(args).run_with_input(script);
    assert_eq!((code, stderr), (Some(0), String::new()), "{stdout}");
    let saved = std::fs::read_to_string(folder.path().join("live-kill.md")).expect("a file");
    assert!(
        saved.contains("live: true")
            && saved.contains("topic create orders")
            && saved.contains("\nkill 2\n")
    );
    kafkarium_lessons::parse_lesson("live-kill.md", &saved)
        .unwrap_or_else(|error| panic!("{error}\n{saved}"));
}
