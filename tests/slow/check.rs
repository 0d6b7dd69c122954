//! `kafkarium check` finds the topics of a service, and reports services that are faulty or do not
//! work.

use crate::support::checked_service::{check, check_service, run_service_if_started};
use crate::support::runner::RunToEnd;
use serde_json::Value;
use std::fs;
use std::path::Path;

#[test]
fn the_topics_of_a_service_are_found_and_a_table_gets_no_input() {
    run_service_if_started();
    let home = tempfile::tempdir().expect("a folder");
    fs::write(home.path().join("init"), "topic create prices\nproduce prices --value 3\n")
        .expect("written");
    let options = "--init=init --value=coffee --header=order={key} --scenario=new-partitions --scenario=repeated-input \
        --scenario=outage --scenario=zombie --skip=zombie --fail-on=repeated-input --client=sarama --output=json";
    let ended = check_service(home.path(), "looks-up", options);
    let report = ended.printed();
    let report: Value =
        serde_json::Deserializer::from_str(&report).into_iter().flatten().next().expect(&report);
    assert_eq!(
        report["learned"],
        serde_json::json!(["Each record of orders has 1 output in invoices."]),
        "{report}"
    );
    let verdicts: Vec<_> =
        report["scenarios"].as_array().expect("a list").iter().map(|it| &it["verdict"]).collect();
    assert_eq!(verdicts, ["passed", "passed", "failed", "passed"], "{report}");
    assert_eq!((ended.code, &report["client"]), (Some(1), &"Sarama".into()));
    let log =
        fs::read_to_string(report["log"].as_str().expect("a path")).expect("the service's output");
    assert!(log.contains("running 1 test") && log.contains("instance 1 is killed"), "{log}");
}

#[test]
fn an_early_commit_fails_with_its_evidence_its_remedy_and_a_recording() {
    run_service_if_started();
    let home = tempfile::tempdir().expect("a folder");
    let options = "--match=id --scenario=kill-after-commit --stuck-after=10s --junit=report.xml";
    let ended = check_service(home.path(), "commits-first", options);
    let report = ended.printed();
    assert_eq!(ended.code, Some(1), "{report}");
    let words = report.split_whitespace().collect::<Vec<_>>().join(" ");
    for expected in [
        "1 record of orders has no output in invoices. billing committed offset",
        "before it wrote their outputs, and was then killed.",
        "With librdkafka, set enable.auto.commit=false",
        "--scenario kill-after-commit",
    ] {
        assert!(words.contains(expected), "{expected}: {report}");
    }
    let recording = words.split(' ').find(|word| word.ends_with(".krec")).expect("a recording");
    assert!(Path::new(recording).is_file());
    let junit = fs::read_to_string(home.path().join("report.xml")).expect("written");
    assert!(
        junit.contains(r#"tests="2" failures="1""#)
            && junit.contains("<failure message=\"1 record"),
        "{junit}"
    );
}

#[test]
fn a_commit_after_a_timeout_fails_and_a_shorter_hold_is_stated() {
    run_service_if_started();
    let home = tempfile::tempdir().expect("a folder");
    let options = "--scenario=kill-after-commit --stuck-after=10s";
    let ended = check_service(home.path(), "flush-timeout", options);
    let report = ended.printed();
    assert!(ended.code == Some(1) && report.contains("flush(10)"), "{report}");

    let ended = check_service(home.path(), "correct", &format!("{options} --hold-for=2s"));
    let report = ended.printed();
    assert!(ended.code == Some(0) && report.contains("held back for 2 s (--hold-for)"), "{report}");
}

#[test]
fn a_service_that_does_not_work_is_not_checked() {
    let home = tempfile::tempdir().expect("a folder");
    let mut command = check(home.path(), "--junit=report.xml");
    let output = command
        .args(["sh", "-c", r"printf '<no \033 database {instance}>\n'; exit 3"])
        .run_to_end();
    let report = output.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(output.code, Some(5), "{report}");
    assert!(
        ["no client connected", "exit code 3", "database 1>"]
            .iter()
            .all(|text| report.contains(text)),
        "{report}"
    );
    let junit = fs::read_to_string(home.path().join("report.xml")).expect("written");
    assert!(junit.contains("&lt;no ") && !junit.contains('\x1b'), "{junit}");
    let missing = check(home.path(), "--junit=report.xml").arg("./missing").run_to_end();
    let junit = fs::read_to_string(home.path().join("report.xml")).expect("written");
    assert!(
        missing.code == Some(66) && junit.contains("<error message=\"cannot start ./missing"),
        "{junit}"
    );
}
