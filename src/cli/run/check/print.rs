//! The report of `check` as text, JSON and JUnit XML.

use crate::cli::common::output::wrapping_options;
use kafkarium_base::format::format_counted_noun;
use kafkarium_check::{CheckReport, Finding, Guarantee, ScenarioResult, Verdict};
use kafkarium_command::quote_word;
use kafkarium_text::escape::escape_controls;
use quick_xml::Writer;
use quick_xml::events::{BytesDecl, BytesText, Event};
use serde::Serialize;
use std::io::{self, Write};
use std::path::PathBuf;

/// The width of the text, in columns.
const WIDTH: usize = 80;

/// The files that a check has saved.
#[derive(Default, Serialize)]
pub(crate) struct SavedFiles {
    pub recording: Option<PathBuf>,
    /// Everything that the service has printed.
    pub log: Option<PathBuf>,
}

#[derive(Serialize)]
pub(crate) struct JsonReport<'a> {
    #[serde(flatten)]
    pub report: &'a CheckReport,
    #[serde(flatten)]
    pub files: &'a SavedFiles,
}

fn indent(text: &str, columns: usize) -> String {
    let indent = " ".repeat(columns);
    textwrap::fill(
        text,
        wrapping_options(WIDTH)
            .initial_indent(&indent)
            .subsequent_indent(&indent)
            .break_words(false),
    )
}

fn format_scenario(result: &ScenarioResult, findings: &[Finding]) -> String {
    let has_warning = findings.iter().any(|finding| finding.scenario == result.name);
    let verdict = match result.verdict {
        Verdict::Failed => "FAILED",
        Verdict::Passed if has_warning => "warning",
        verdict => verdict.name(),
    };

    let counts = [(result.missing, "missing"), (result.duplicates, "repeated")];
    let counts: String = counts
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, what)| format!(", {count} {what}"))
        .collect();
    let counts = counts + if result.stalled { ", stalled" } else { "" };
    let detail = result
        .reason
        .clone()
        .unwrap_or_else(|| format_counted_noun(result.records as usize, "record") + &counts);

    let start = format!("{verdict:<12}{:<20}", result.name.name());
    textwrap::fill(
        &detail,
        wrapping_options(WIDTH).initial_indent(&start).subsequent_indent(&" ".repeat(start.len())),
    )
}

fn format_finding(finding: &Finding, files: &SavedFiles) -> String {
    let level = if finding.is_failure { "FAILED" } else { "Warning" };
    let mut lines =
        vec![format!("{level}: {}", finding.scenario.description()), indent(&finding.evidence, 2)];
    if !finding.remedy.is_empty() {
        lines.push(indent(&finding.remedy, 2));
    }
    lines.extend(
        finding
            .exception
            .iter()
            .map(|line| format!("  printed: {}", escape_controls(line.as_bytes()))),
    );

    if !finding.keys.is_empty() {
        let more = if finding.records > finding.keys.len() as u64 { ", …" } else { "" };
        lines.push(format!("  keys:    {}{more}", finding.keys.join(", ")));
    }

    lines.push(format!("  repeat:  --scenario {}", finding.scenario.name()));
    lines.extend(files.recording.as_ref().map(|path| {
        format!(
            "  look:    kafkarium open {} --at {}ms",
            quote_word(&path.to_string_lossy()),
            finding.at_ms
        )
    }));
    lines.join("\n")
}

/// The end of the report: the counts of scenarios, the verdict, and what was not checked.
fn format_summary(report: &CheckReport) -> String {
    let count =
        |verdict| report.scenarios.iter().filter(|result| result.verdict == verdict).count();
    let passed = count(Verdict::Passed);
    let failed = count(Verdict::Failed);
    let unchecked = count(Verdict::NotChecked);

    let guarantee =
        if report.expect == Guarantee::ExactlyOnce { "exactly-once" } else { "at-least-once" };
    let client = report.client.map(|client| format!(" ({client})")).unwrap_or_default();
    let service = &report.service;
    let stuck_s = report.stuck_after_ms / 1_000;
    let mut failures = report.findings.iter().filter(|finding| finding.is_failure);
    let mut verdict = match report.verdict {
        Verdict::Failed if failures.clone().any(|finding| finding.cause.is_loss()) => {
            format!(
                "FAILED: {service}{client} loses records, so it does not give {guarantee} \
                 delivery."
            )
        }
        Verdict::Failed if failures.all(|finding| finding.cause.is_stall()) => {
            format!(
                "FAILED: {service}{client} stalls after a fault. No record was seen to be lost."
            )
        }
        Verdict::Passed => {
            format!(
                "Passed: {service}{client} gives {guarantee} delivery in the {passed} scenarios \
                 that passed."
            )
        }
        Verdict::Failed => format!("FAILED: {service}{client} does not give {guarantee} delivery."),
        Verdict::NotChecked => format!("Not checked: {service}{client}."),
    };

    if report.verdict == Verdict::Passed
        && let Some(held_ms) = report.held_for_ms
    {
        let held_s = held_ms / 1_000;
        verdict += &format!(
            "\nOutput was held back for {held_s} s (--hold-for). A commit after a longer \
 timeout\nwould not show."
        );
    }

    let counts = format!("Scenarios: {passed} passed, {failed} failed, {unchecked} not checked.");

    let scenarios = report
        .scenarios
        .iter()
        .filter(|result| result.verdict == Verdict::NotChecked && passed > 0);
    let gaps = Vec::from_iter(
        scenarios
            .map(|result| result.name.name())
            .chain(report.unchecked.iter().map(String::as_str)),
    );
    let gaps = if gaps.is_empty() {
        String::new()
    } else {
        format!(
            "\n{}",
            indent(&format!("Not checked: {}.", escape_controls(gaps.join("; ").as_bytes())), 0)
        )
    };

    format!(
        "{counts}\nA service counts as stuck after {stuck_s} s without progress \
         (--stuck-after).\n{verdict}{gaps}"
    )
}

/// The scenarios, the first finding of each cause, and the verdict.
pub(crate) fn format_report(report: &CheckReport, files: &SavedFiles) -> String {
    let has_started = report.scenarios[0].verdict != Verdict::NotChecked;
    let shown = if has_started { &report.scenarios[..] } else { &report.scenarios[..1] };
    let table: Vec<String> =
        shown.iter().map(|result| format_scenario(result, &report.findings)).collect();

    let mut parts = Vec::new();
    if !report.learned.is_empty() {
        parts.push(indent(&escape_controls(report.learned.join(" ").as_bytes()), 0));
    }
    parts.push(table.join("\n"));

    let mut findings: Vec<&Finding> = report.findings.iter().collect();
    findings.sort_by_key(|finding| (!finding.is_failure, finding.cause));
    for same in findings.chunk_by(|one, other| one.cause == other.cause) {
        let others: Vec<&str> = same[1..].iter().map(|finding| finding.scenario.name()).collect();
        let also = if others.is_empty() {
            String::new()
        } else {
            format!("\n  also in: {}", others.join(", "))
        };
        parts.push(format_finding(same[0], files) + &also);
    }

    if !has_started || findings.iter().any(|finding| finding.is_failure && finding.cause.is_stall())
    {
        parts.push(match &report.last_output[..] {
            [] => "The service has printed nothing.".to_owned(),
            lines => format!("The service's last output:\n  {}", lines.join("\n  ")),
        });
    }
    parts.extend(
        files.log.iter().map(|path| format!("The service's whole output: {}", path.display())),
    );
    parts.push(format_summary(report));
    parts.join("\n\n")
}

/// Replaces the characters that XML does not allow.
fn to_xml_text(text: &str) -> String {
    let lines: Vec<String> = text.lines().map(|line| escape_controls(line.as_bytes())).collect();
    lines.join("\n").replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}")
}

fn write_test_case(
    writer: &mut Writer<impl Write>,
    report: &CheckReport,
    result: &ScenarioResult,
    files: &SavedFiles,
) -> io::Result<()> {
    let class = to_xml_text(&report.service);
    let time = format!("{:.3}", result.duration_ms as f64 / 1_000.0);
    let attributes = [("classname", &*class), ("name", result.name.name()), ("time", &time)];

    let case = writer.create_element("testcase").with_attributes(attributes).write_inner_content(
        |writer| {
            if result.verdict == Verdict::NotChecked
                && let Some(reason) = &result.reason
            {
                let is_error = result.name == report.scenarios[0].name;
                let element = writer.create_element(if is_error { "error" } else { "skipped" });
                element.with_attribute(("message", &*to_xml_text(reason))).write_empty()?;
            }

            for finding in report.findings.iter().filter(|finding| finding.scenario == result.name)
            {
                let message = to_xml_text(&finding.evidence);
                let text = to_xml_text(&format_finding(finding, files));
                let element = if finding.is_failure {
                    writer.create_element("failure").with_attribute(("message", &*message))
                } else {
                    writer.create_element("system-out")
                };
                element.write_text_content(BytesText::new(&text))?;
            }
            Ok(())
        },
    );
    case.map(drop)
}

/// Writes a test suite with one error, for a check without a report.
pub(crate) fn write_junit_error(reason: &str, file: impl Write) -> io::Result<()> {
    let mut writer = Writer::new_with_indent(file, ' ', 2);
    writer.write_event(Event::Decl(BytesDecl::new("1.0", Some("UTF-8"), None)))?;
    let counts = [
        ("name", "kafkarium check"),
        ("tests", "1"),
        ("failures", "0"),
        ("errors", "1"),
        ("skipped", "0"),
    ];

    writer.create_element("testsuite").with_attributes(counts).write_inner_content(|writer| {
        let case = writer
            .create_element("testcase")
            .with_attributes([("classname", "kafkarium"), ("name", "no-faults")]);
        case.write_inner_content(|writer| {
            writer
                .create_element("error")
                .with_attribute(("message", &*to_xml_text(reason)))
                .write_empty()
                .map(drop)
        })
        .map(drop)
    })?;
    writer.into_inner().write_all(b"\n")
}

/// Writes a test suite with a test case for each scenario.
pub(crate) fn write_junit(
    report: &CheckReport,
    files: &SavedFiles,
    file: impl Write,
) -> io::Result<()> {
    let count =
        |verdict| report.scenarios.iter().filter(|result| result.verdict == verdict).count();
    let errors = usize::from(report.scenarios[0].verdict == Verdict::NotChecked);
    let counts = [
        ("tests", report.scenarios.len()),
        ("failures", count(Verdict::Failed)),
        ("errors", errors),
        ("skipped", count(Verdict::NotChecked) - errors),
    ];
    let counts = counts.map(|(name, count)| (name, count.to_string()));

    let mut writer = Writer::new_with_indent(file, ' ', 2);
    writer.write_event(Event::Decl(BytesDecl::new("1.0", Some("UTF-8"), None)))?;
    let suite = writer.create_element("testsuite").with_attribute(("name", "kafkarium check"));
    suite
        .with_attributes(counts.iter().map(|(name, count)| (*name, count.as_str())))
        .write_inner_content(|writer| {
            report
                .scenarios
                .iter()
                .try_for_each(|result| write_test_case(writer, report, result, files))?;
            let output = to_xml_text(&report.last_output.join("\n"));
            writer
                .create_element("system-out")
                .write_text_content(BytesText::new(&output))
                .map(drop)
        })?;
    writer.into_inner().write_all(b"\n")
}
