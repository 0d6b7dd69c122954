//! `kafkarium check` passes a correct service, and leaves no process behind.

use crate::support::checked_service::{check, check_service, run_service_if_started};
use crate::support::child_process::{ChildProcess, join_in_time};
use crate::support::runner::RunToEnd;
use rustix::process::Signal;
use serde_json::Value;
use std::fs;
use std::net::TcpStream;
use std::process::{Command, Stdio};

#[test]
fn a_correct_service_passes_with_input_from_a_schema() {
    run_service_if_started();
    let home = tempfile::tempdir().expect("a folder");
    let schema = r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"int"},{"name":"item","type":"string"}]}"#;
    fs::write(home.path().join("order.avsc"), schema).expect("written");
    let options = "--schema=order.avsc --match=id --scenario=lost-response --scenario=kill-before-commit --output=json";
    let ended = check_service(home.path(), "correct", options);
    let report = ended.printed();
    assert_eq!(ended.code, Some(0), "{report}");
    let report: Value = serde_json::from_str(&report).expect("JSON");
    let verdicts: Vec<_> =
        report["scenarios"].as_array().expect("a list").iter().map(|it| &it["verdict"]).collect();
    assert_eq!(verdicts, ["passed"; 3], "{report}");
    assert_eq!(
        (&report["client"], &report["findings"]),
        (&"librdkafka".into(), &Value::Array(Vec::new()))
    );
}

#[test]
fn no_process_remains_after_an_interrupt_or_a_kill() {
    for signal in [Signal::INT, Signal::TERM, Signal::KILL] {
        let home = tempfile::tempdir().expect("a folder");
        // The pipe ends when the last process that has it open ends.
        assert!(Command::new("mkfifo").arg(home.path().join("pipe")).run_to_end().is_success());
        let mut command = check(home.path(), "--stuck-after=1h --junit=report.xml");
        // With `set -m` the subshell leads a new group, which a check finds only on Linux. Its
        // child has no variables, like one that starts just after the search for them.
        let job_control = if cfg!(target_os = "linux") { "set -m" } else { "set +m" };
        let service = format!(
            "trap '' INT TERM; echo {{bootstrap}} >brokers; {job_control}; \
             (env -i sh -c 'sleep 3600 >pipe'; true) & wait"
        );
        command.env("TMPDIR", home.path()).args(["bash", "-c", &service]);
        let mut process = ChildProcess::spawn(command.stdout(Stdio::null()).stderr(Stdio::null()));
        let path = home.path().join("pipe");
        let mut pipe = join_in_time(std::thread::spawn(|| fs::File::open(path)))
            .expect("the service opens it");
        let brokers = fs::read_to_string(home.path().join("brokers")).expect("written before");
        assert!(TcpStream::connect(brokers.split(',').next().expect("a broker")).is_ok());
        process.signal(signal);
        let reader = std::thread::spawn(move || std::io::copy(&mut pipe, &mut std::io::sink()));
        join_in_time(reader).expect("the pipe ends with the service");
        assert_eq!(process.wait_exit().code(), (signal != Signal::KILL).then_some(5));
        let junit = fs::read_to_string(home.path().join("report.xml")).unwrap_or_default();
        assert_eq!(junit.contains("was interrupted"), signal != Signal::KILL, "{junit}");
    }
}
