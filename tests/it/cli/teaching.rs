//! An incident as lines of text, and a handout.

use crate::support::cli::{home, run, run_with_stdin};

#[test]
fn an_incident_is_solved_with_lines_of_text() {
    let home = tempfile::tempdir().expect("a folder");
    let play = |input| {
        run_with_stdin(
            home.path(),
            &["play", "nothing-can-change", "--plain", "--seed", "3"],
            input,
        )
    };
    let ended = play("hint\ncheck\na\nb\nc\nd\ncheck\nstart killed\ncheck\n");
    let text = ended.printed();
    assert_eq!(ended.code, Some(0), "{text}");
    let expected = [
        "(seed 3)",
        "Hint 1 of 2",
        "Name the cause first",
        "Not repaired yet",
        "Remember:",
        "Why can no controller be elected?",
    ];
    assert!(
        expected
            .map(|part| text.find(part).unwrap_or_else(|| panic!("{part}:\n{text}")))
            .is_sorted(),
        "{text}"
    );
    let text = play("broker 3\nbroker 3\ncontroller 101\ncontroller 102\n").printed();
    let (before, after) =
        text.split_once("You have found it:").expect("two of the three voters are down");
    assert!(before.matches("not at broker 3").count() == 2 && !before.contains("  a: "), "{text}");
    assert!(after.contains("  a: "), "{text}");
    let ended = play("heal\n");
    let text = ended.printed();
    assert!(
        ended.code == Some(1)
            && text.contains("an operator has no such command")
            && text.contains("not solved"),
        "{text}"
    );
    assert_eq!(
        run_with_stdin(home.path(), &["play", "leader-failover", "--seed", "3"], "").code,
        Some(2)
    );
}

#[test]
fn a_handout_has_pictures_keeps_text_as_text_and_has_the_answers_last() {
    let home = tempfile::tempdir().expect("a folder");
    let own =
        "---\ntitle: a <script> & b\n---\n```kafkarium\nproduce t --value <img>\nconsume t\n```\n";
    std::fs::write(home.path().join("own.md"), own).expect("a file");
    let ended = run_with_stdin(
        home.path(),
        &["handout", "what-kafka-is-for", "own.md", "a-long-night", "--seed", "2"],
        "",
    );
    let page = ended.printed();
    assert_eq!(ended.code, Some(0), "{page}");
    let (body, answers) = page.split_once("<h1>Answers</h1>").expect("the answers");
    assert!(
        body.matches("<figure><svg").count() >= 6
            && body.contains("Question 2.")
            && body.contains("a-long-night --seed 2")
    );
    assert!(
        body.contains("a &lt;script&gt; &amp; b")
            && !page.contains("<script")
            && !page.contains("<img")
    );
    for secret in ["Right: Another broker has it", "disk heal", "What happened"] {
        assert!(answers.contains(secret) && !body.contains(secret), "{secret}");
    }
}

#[test]
fn a_check_names_the_fields_of_an_editor_and_the_shell_names_its_dashes() {
    let home = home();
    let source = "---\ntags:\n  - kafka\ndate: 2026-05-04\n---\n```kafkarium\nrun 1ms\n```\n";
    let file = home.path().join("talk.md");
    std::fs::write(&file, source).expect("a file");

    let checked = run(home.path(), &["play", "--check", &file.to_string_lossy()]);
    assert_eq!(checked.code, Some(0), "{checked:?}");
    assert!(checked.stderr.contains("ignored in the header: tags, date"), "{checked:?}");

    let pasted = run(home.path(), &["play", "talk.md", "–check", "--seeds", "2"]);
    assert!(pasted.stderr.contains("the long dash – (U+2013): type -"), "{pasted:?}");
}
