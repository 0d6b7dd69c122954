//! The program as a user or a script runs it: what is written where, and how it ends.

mod environment;
mod target_cluster;
mod teaching;
mod text;

use crate::support::child_process::{ChildProcess, join_in_time};
use crate::support::cli::{home, kafkarium, run};
use crate::support::runner::{Ended, RunToEnd};
use kafkarium::cli::exit::ExitStatus;
use kafkarium_cluster::control_socket::ControlSocketServer;
use kafkarium_command::{Command as Line, Reply};
use kafkarium_config::data_dir::DataDir;
use kafkarium_config::options::DataDirLocation;
use kafkarium_view::cluster_api::{ClusterApi, ClusterReport, ClusterReportScope, EventPage};
use serde_json::{Value, json};
use std::io::Read;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

/// Has one broker, 2.
struct OneBroker;

impl ClusterApi for OneBroker {
    fn execute(&self, command: Line) -> Reply {
        match command.to_string().as_str() {
            "kill 2" => Reply::success_with_data("Broker 2 is dead.", json!({"brokers": [2]})),
            "wait lost = 1 --within 1s" => Reply::timed_out("lost is 0"),
            line => Reply::failed(format!("`{line}`: there is only broker 2")),
        }
    }

    fn report(&self, _: &ClusterReportScope) -> ClusterReport {
        unreachable!("the control socket reads no report")
    }

    fn events_after(&self, _: u64, _: Duration) -> EventPage {
        EventPage::default()
    }

    fn check_ready(&self) -> Result<(), String> {
        Ok(())
    }
}

#[test]
fn help_names_the_verbs_and_the_exit_codes() {
    let home = home();
    let ended = run(home.path(), &["--help"]);
    assert_eq!((ended.exit_status(), ended.stderr.as_str()), (ExitStatus::Done, ""));
    insta::assert_snapshot!("help", ended.stdout);
    let out = run(home.path(), &["ctl", "link", "cut", "--help"]).stdout;
    insta::assert_snapshot!("help_link_cut", out);
}

#[test]
fn version_lists_the_embedded_libraries() {
    let home = home();
    let ended = run(home.path(), &["--version"]);
    assert_eq!(ended.exit_status(), ExitStatus::Done);
    for part in ["kafkarium 0.1.0", "kafka-protocol 0.19.0", "redb 5.0.1", "Apache Kafka 4"] {
        assert!(ended.stdout.contains(part), "{ended:?}");
    }
}

#[test]
fn completions_and_manual_are_written_to_standard_output() {
    let home = home();
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let ended = run(home.path(), &["completions", shell]);
        let has_commands =
            ended.stdout.contains("powerloss") || ended.stdout.contains(&format!("{shell} --line"));
        assert!(
            ended.exit_status() == ExitStatus::Done && has_commands && ended.stderr.is_empty(),
            "{shell}"
        );
    }
    let ended = run(home.path(), &["man"]);
    assert!(
        ended.exit_status() == ExitStatus::Done
            && ended.stdout.contains(".SH \"COMMAND LANGUAGE\"")
    );
    let pages = home.path().join("pages");
    let exit = run(home.path(), &["man", "--dir", &pages.to_string_lossy()]).exit_status();
    assert!(
        exit == ExitStatus::Done
            && pages.join("kafkarium.1").is_file()
            && pages.join("kafkarium-ctl.1").is_file()
    );
}

#[test]
fn the_command_reference_is_up_to_date() {
    let home = home();
    let ended = run(home.path(), &["man", "--markdown"]);
    let committed =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/reference/commands.md"))
            .expect("the page");
    assert!(
        ended.exit_status() == ExitStatus::Done && ended.stdout == committed,
        "`cargo run -- man --markdown > docs/reference/commands.md` writes it anew"
    );
}

#[test]
fn the_manual_is_dated_by_source_date_epoch() {
    let home = home();
    let dated = |args: &[&str]| {
        kafkarium(home.path()).args(args).env("SOURCE_DATE_EPOCH", "1604188800").run_to_end()
    };
    assert!(dated(&["man"]).stdout.contains(".TH kafkarium 1 2020-11-01 \"kafkarium "));
    assert!(dated(&["man", "--dir", "pages"]).is_success());
    let page =
        std::fs::read_to_string(home.path().join("pages/kafkarium-ctl-kill.1")).expect("a page");
    assert!(page.contains("1 2020-11-01 "), "{page}");
}

#[test]
fn invalid_settings_are_rejected() {
    let home = home();
    let given = [
        "--set=broker.session.timeout.ms=50",
        "--set=broker.heartbeat.interval.ms=50",
        "--set",
        "no.such.setting=1",
    ];
    for (args, reason) in
        [(&given[..2], "broker.heartbeat.interval.ms"), (&given[2..], "no.such.setting")]
    {
        let ended = run(home.path(), &[&["serve", "--port", "0", "--ephemeral"], args].concat());
        assert_eq!(ended.exit_status(), ExitStatus::Usage, "{ended:?}");
        assert!(ended.stderr.contains(reason), "{ended:?}");
    }
}

#[test]
fn ctl_exits_with_the_result_of_the_command() {
    let home = home();
    let server =
        ControlSocketServer::bind(&home.path().join("s"), Arc::new(OneBroker)).expect("bound");
    let socket = server.path().to_string_lossy().into_owned();
    let ctl = |args: &[&str]| run(home.path(), &[&["ctl", "--socket", &socket], args].concat());
    let output = |exit: ExitStatus, out: &str, err: &str| Ended {
        code: Some(exit.code().into()),
        stdout: out.to_owned(),
        stderr: err.to_owned(),
    };
    assert_eq!(ctl(&["kill", "2"]), output(ExitStatus::Done, "Broker 2 is dead.\n", ""));
    assert_eq!(
        ctl(&["kill", "3"]),
        output(ExitStatus::Failed, "", "kafkarium: `kill 3`: there is only broker 2\n")
    );
    assert_eq!(
        ctl(&["wait", "lost = 1", "--within", "1s"]),
        output(ExitStatus::TimedOut, "", "kafkarium: lost is 0\n")
    );
    assert_eq!(
        ctl(&["kil", "2"]),
        output(ExitStatus::Usage, "", "kafkarium: no such command `kil`: did you mean `kill`?\n")
    );
    let nearest = "kafkarium: no such command `topic creat`: did you mean `topic create`?\n";
    assert_eq!(ctl(&["topic", "creat", "x"]), output(ExitStatus::Usage, "", nearest));
    let ended = ctl(&["kill", "2", "--output", "json"]);
    let response: Value = serde_json::from_str(&ended.stdout).expect("JSON");
    assert_eq!((ended.exit_status(), ended.stderr.as_str()), (ExitStatus::Done, ""));
    assert_eq!(
        response,
        json!({"ok": true, "text": "Broker 2 is dead.", "data": {"brokers": [2]}, "exit_code": 0})
    );
    let ended = ctl(&["--output", "json", "kill", "3"]);
    assert!(
        ended.exit_status() == ExitStatus::Failed
            && ended.stderr.is_empty()
            && ended.stdout.contains("\"ok\":false"),
        "{ended:?}"
    );
}

#[test]
fn ctl_finds_the_only_running_cluster() {
    let home = home();
    let ended = run(home.path(), &["ctl", "heal"]);
    assert!(
        ended.exit_status() == ExitStatus::Unreachable
            && ended.stderr.contains("no kafkarium runs"),
        "{ended:?}"
    );
    let default = home.path().join(".local/share/kafkarium");
    let mut held = DataDir::open(&DataDirLocation::Folder(default)).expect("free");
    let server =
        ControlSocketServer::bind(&held.default_socket_path(), Arc::new(OneBroker)).expect("bound");
    held.record_lock_owner(Some(server.path().to_owned())).expect("told");
    assert_eq!(run(home.path(), &["ctl", "kill", "2"]).exit_status(), ExitStatus::Done);
    let other = DataDir::open(&DataDirLocation::Folder(home.path().join("run/kafkarium/1-a")))
        .expect("free");
    let ended = run(home.path(), &["ctl", "kill", "2"]);
    assert!(
        ended.exit_status() == ExitStatus::Usage && ended.stderr.contains("several kafkariums run"),
        "{ended:?}"
    );
    let folder = held.folder().to_string_lossy().into_owned();
    assert_eq!(
        run(home.path(), &["ctl", "--data", &folder, "kill", "2"]).exit_status(),
        ExitStatus::Done
    );
    // Only root can change a file's owner, and see other users' processes.
    if std::os::unix::fs::chown(other.folder().join("lock"), Some(4_711), None).is_ok() {
        assert_eq!(
            run(home.path(), &["ctl", "kill", "2"]).exit_status(),
            ExitStatus::Done,
            "another user's is not in question"
        );
    }
    drop(other);
}

#[test]
fn data_in_use_are_left_alone() {
    let home = home();
    let folder = home.path().join("d");
    let args = |verb| ["data", verb, "--yes", "--data", "d"];
    let ended = run(home.path(), &args("reset"));
    assert!(ended.exit_status() == ExitStatus::NoInput && !folder.exists(), "{ended:?}");
    let held = DataDir::open(&DataDirLocation::Folder(folder.clone())).expect("free");
    std::fs::write(folder.join("cluster.json"), "records").expect("written");
    let ended = run(home.path(), &args("reset"));
    assert!(
        ended.exit_status() == ExitStatus::DataInUse
            && ended.stderr.contains("in use by another kafkarium (process"),
        "{ended:?}"
    );
    drop(held);
    let ended = run(home.path(), &["data", "reset", "--data", "d"]);
    assert!(
        ended.exit_status() == ExitStatus::Usage && folder.join("cluster.json").exists(),
        "{ended:?}"
    );
    assert_eq!(run(home.path(), &args("reset")).exit_status(), ExitStatus::Done);
    assert!(!folder.join("cluster.json").exists());
}

#[test]
fn a_closed_pipe_is_no_error() {
    let home = home();
    for args in
        [&["completions", "bash"][..], &["sim", "--mutants"], &["sim", "--seed", "1", "--log"]]
    {
        let out = Stdio::piped();
        let err = Stdio::piped();
        let mut child =
            ChildProcess::spawn(kafkarium(home.path()).args(args).stdout(out).stderr(err));
        let mut stdout = child.stdout.take().expect("piped");
        join_in_time(std::thread::spawn(move || stdout.read_exact(&mut [0; 16])))
            .expect("some output");
        let ended = Ended::from(child.wait_output());
        assert!(ended.is_success() && ended.stderr.is_empty(), "{args:?}: {ended:?}");
    }
}

#[test]
fn a_simulated_cluster_warns_that_it_ignores_the_tolerant_timing_of_an_option() {
    let home = home();
    for (timing, warns) in [(&["--timing", "tolerant"][..], true), (&[], false)] {
        let mut command = kafkarium(home.path());
        command.env("KAFKARIUM_TIMING", "tolerant");
        command.args(["up", "--sim", "--seed", "3", "--empty", "--plain"]).args(timing);
        let ended = command.run_with_input("expect alive = 3\n");
        assert!(ended.is_success(), "{ended:?}");
        assert_eq!(ended.stderr.contains("--timing tolerant has no effect"), warns, "{ended:?}");
    }
}

#[test]
fn piped_commands_set_the_exit_code() {
    let home = home();
    for (lines, code) in [("expect alive = 3\n", 0), ("expect alive = 4\nexpect alive = 3\n", 1)] {
        let mut command = kafkarium(home.path());
        command.args(["up", "--sim", "--seed", "3", "--empty", "--plain"]);
        assert_eq!(command.run_with_input(lines).code, Some(code), "{lines}");
    }
}

#[test]
fn commands_that_sim_prints_reproduce_the_violation() {
    let home = home();
    let world = ["--brokers", "3", "--seconds", "2", "--transfers", "--mutant", "ack-before-isr"];
    let ended = run(
        home.path(),
        &[&["sim", "--emit-plan", "plan", "--emit-lesson", "seed.md"], &world[..]].concat(),
    );
    assert_eq!((ended.exit_status(), ended.stderr.as_str()), (ExitStatus::Done, ""));
    let again: Vec<&str> = ended
        .stdout
        .lines()
        .filter_map(|line| line.split_once(" kafkarium "))
        .map(|(_, again)| again)
        .collect();
    assert_eq!(again.len(), 2, "{ended:?}");
    let broken = "NoCommittedRecordLost: ";
    for line in again.into_iter().chain([
        "sim --plan plan",
        "replay --plan plan --at violation",
        "play --check seed.md",
    ]) {
        let Ended { stdout: out, stderr: err, .. } =
            run(home.path(), &line.split_whitespace().collect::<Vec<_>>());
        assert!(out.contains(broken), "{line}: {out}{err}");
    }
    // A plan comes first, and its cluster can be changed.
    let out =
        run(home.path(), &["sim", "--plan", "plan", "--mutant", "no-pre-vote", "--seconds", "1"])
            .stdout;
    assert!(out.starts_with("seed 1 hash"), "{out}");
    for wrong in [&["sim", "--brokers", "2"][..], &["replay", "7", "--brokers", "1"]] {
        let ended = run(home.path(), wrong);
        assert!(
            ended.exit_status() == ExitStatus::Usage && ended.stderr.contains("3 to 9 brokers"),
            "{ended:?}"
        );
    }
}
