//! Tests of the forms, by their keys.

use super::topic::{ExistingTopic, form_for_existing, new_topic_form};
use super::{consume, group_reset, produce};
use crate::input::KeyCode;
use crate::msg::{Cmd, DialogResponse, TOPICS_MAX};
use crate::overlays::form::Form;
use kafkarium_command::{DisplayRecord, ProduceFormInput, Reply};
use kafkarium_view::{ClusterView, FieldEncoding, LocalTimeZone, TopicEncodings, TopicSummary};
use std::sync::Arc;

fn press(form: &mut Form, code: KeyCode) -> DialogResponse {
    form.on_key(&code.into())
}

fn type_text(form: &mut Form, text: &str) {
    text.chars().for_each(|character| _ = press(form, KeyCode::Char(character)));
}

/// Moves to a field, and opens the further fields on the way.
fn go_to(form: &mut Form, label: &str) {
    for _ in 0..40 {
        if form.focused_label() == label {
            return;
        }
        if form.keys().contains(&("Space", "show")) {
            press(form, KeyCode::Char(' '));
        }
        press(form, KeyCode::Tab);
    }
    panic!("there is no field {label}");
}

fn fill(form: &mut Form, values: &[(&str, &str)]) {
    for (label, value) in values {
        go_to(form, label);
        press(form, KeyCode::Backspace);
        type_text(form, value);
    }
}

fn submit(form: &mut Form) -> Vec<Cmd> {
    press(form, KeyCode::Enter).cmds
}

fn produce_form(record: Option<&DisplayRecord>) -> Form {
    let mut form = produce::produce_form("orders", record);
    form.set_encodings("orders".into(), TopicEncodings::default());
    form
}

fn produced(form: &mut Form) -> Option<ProduceFormInput> {
    match submit(form).pop() {
        Some(Cmd::CheckSideEffect(change)) => change.records.map(|input| *input),
        _ => None,
    }
}

#[test]
fn an_invalid_form_is_not_sent_and_the_focus_goes_to_the_field() {
    let mut form = new_topic_form(&ClusterView::default());
    go_to(&mut form, "replicas");
    assert_eq!(press(&mut form, KeyCode::Enter), DialogResponse::stay_open());
    assert_eq!(form.focused_label(), "name");

    type_text(&mut form, "or ders");
    assert_eq!(submit(&mut form), []);
}

#[test]
fn typing_replaces_a_default_but_not_what_was_typed() {
    let mut form = new_topic_form(&ClusterView::default());
    type_text(&mut form, "fresh");
    press(&mut form, KeyCode::Tab);
    type_text(&mut form, "3");
    press(&mut form, KeyCode::Up);
    type_text(&mut form, "er");
    fill(&mut form, &[("retention.ms", "1h 30m"), ("settings", "segment.bytes=1048576")]);

    let line = "topic create fresher --partitions 3 --replicas 1 --config retention.ms=5400000 --config segment.bytes=1048576";
    assert_eq!(submit(&mut form), [Cmd::Run(line.into())]);
}

#[test]
fn a_default_is_edited_after_a_key_that_moves_the_cursor() {
    let mut form = new_topic_form(&ClusterView::default());
    press(&mut form, KeyCode::Tab);
    press(&mut form, KeyCode::End);
    type_text(&mut form, "0");
    assert_eq!(form.value("partitions"), "60");
}

#[test]
fn a_form_that_alters_names_what_it_changes_and_nothing_else() {
    let line = |values: &[(&str, &str)]| {
        let existing = ExistingTopic {
            name: "orders".into(),
            partitions: 6,
            replicas: 3,
            min_isr: "2".into(),
            cleanup: "delete".into(),
            retention: "7days".into(),
            ..ExistingTopic::default()
        };
        let mut form = form_for_existing(existing, &ClusterView::default());
        fill(&mut form, values);
        form.command_lines().join("; ")
    };

    assert_eq!(line(&[]), "");
    assert_eq!(line(&[("partitions", "5")]), "", "partitions cannot be removed");
    assert_eq!(line(&[("partitions", "8")]), "topic alter orders --partitions 8");
    assert_eq!(line(&[("retention.ms", "forever")]), "topic alter orders --config retention.ms=-1");
    assert_eq!(
        line(&[("min.insync.replicas", ""), ("retention.ms", "")]),
        "config alter topic orders --delete min.insync.replicas --delete retention.ms"
    );
    assert_eq!(line(&[("settings", "no.such.setting=1")]), "");
    assert_eq!(line(&[("settings", "segment.bytes=x")]), "");
}

#[test]
fn an_unknown_topic_is_invalid_only_if_the_topics_with_its_name_are_complete() {
    let is_sent = |known: usize| {
        let topic = |number| TopicSummary {
            name: format!("{number}-v1").into(),
            partitions: 1,
            replicas: 1,
            internal: false,
        };
        let mut form = consume::consume_form("v1", &ClusterView::default());
        form.add_topics((0..known).map(topic).collect());
        !submit(&mut form).is_empty()
    };
    assert_eq!((is_sent(TOPICS_MAX - 1), is_sent(TOPICS_MAX)), (false, true));
}

#[test]
fn a_topic_is_chosen_by_a_part_of_its_name() {
    let topic = |name: &str| TopicSummary {
        name: name.into(),
        partitions: 1,
        replicas: 1,
        internal: false,
    };
    let mut form = consume::consume_form("clicks", &ClusterView::default());
    form.add_topics(["clicks", "orders", "payments"].map(topic).to_vec());

    press(&mut form, KeyCode::Left);
    assert_eq!(form.value("topic"), "payments");
    type_text(&mut form, "der");
    press(&mut form, KeyCode::Right);
    assert_eq!(form.value("topic"), "orders");
}

#[test]
fn a_number_on_the_choice_of_how_to_send_is_the_count_or_the_rate() {
    let mut form = produce_form(None);
    type_text(&mut form, "hello");
    go_to(&mut form, "send");
    type_text(&mut form, "1000");
    assert_eq!(produced(&mut form).map(|input| input.count), Some(1_000));

    go_to(&mut form, "send");
    press(&mut form, KeyCode::Right);
    type_text(&mut form, "5");
    assert_eq!(submit(&mut form), [Cmd::Run("produce orders --value hello --rate 5/s".into())]);
}

/// Text cannot show the difference between an empty key and null, or blanks at the end, so fields
/// that were not edited are sent unchanged.
#[test]
fn a_record_is_sent_again_as_it_was() {
    let record = DisplayRecord {
        partition: 2,
        key: Some(String::new()),
        value: Some(" {\"a\":1}\n".into()),
        headers: vec![("trace id".into(), "7 f".into()), ("none".into(), String::new())],
        ..DisplayRecord::default()
    };
    let copy = produced(&mut produce_form(Some(&record))).expect("it is valid");
    assert_eq!((copy.record, copy.partition, copy.count), (record.original_bytes(), Some(2), 1));

    let value_of_copy = |record: &DisplayRecord, typed: &str| {
        let mut form = produce_form(Some(record));
        type_text(&mut form, typed);
        produced(&mut form).expect("it is valid").record.value
    };
    assert_eq!(value_of_copy(&record, "x"), Some(b"{\"a\":1}\nx".to_vec()));
    let tombstone = DisplayRecord { key: Some("k".into()), ..DisplayRecord::default() };
    assert_eq!(value_of_copy(&tombstone, ""), None);
    assert_eq!(
        value_of_copy(&DisplayRecord { value: Some(String::new()), ..tombstone }, ""),
        Some(Vec::new())
    );
}

/// Encodes a number as one byte.
#[derive(Debug)]
struct ByteEncoding;

impl FieldEncoding for ByteEncoding {
    fn name(&self) -> &str {
        "Byte"
    }
    fn origin(&self) -> &str {
        "a test"
    }
    fn encode(&self, text: &str) -> Result<Vec<u8>, String> {
        Ok(vec![text.parse().map_err(|_| "no byte")?])
    }
    fn id_header_name(&self) -> &'static str {
        "schema"
    }
    fn is_missing_in(&self, _: &DisplayRecord) -> bool {
        false
    }
}

#[test]
fn a_schema_encodes_only_what_is_typed_also_for_a_load() {
    let record = DisplayRecord {
        key: Some("k".into()),
        value: Some("7".into()),
        headers: vec![("schema".into(), "old".into())],
        ..DisplayRecord::default()
    };
    let mut form = produce_form(Some(&record));
    let encoding: Arc<dyn FieldEncoding> = Arc::new(ByteEncoding);
    let encodings = TopicEncodings {
        key: Some(Arc::clone(&encoding)),
        value: Some(encoding),
        registry_error: None,
    };
    form.set_encodings("orders".into(), encodings);

    type_text(&mut form, "1x");
    assert_eq!(produced(&mut form), None, "it does not fit");
    press(&mut form, KeyCode::Backspace);
    let sent = produced(&mut form).expect("it fits").record;
    assert_eq!((sent.key, sent.value, sent.headers), (Some(b"k".into()), Some(vec![71]), vec![]));

    fill(&mut form, &[("send", "a")]);
    let line = form.command_lines().concat();
    assert!(["--value G", "--rate", "--escapes"].iter().all(|part| line.contains(part)), "{line}");
}

#[test]
fn without_an_answer_of_the_registry_plain_text_has_to_be_chosen() {
    let mut form = produce::produce_form("orders", None);
    type_text(&mut form, "v");
    assert_eq!(produced(&mut form), None);

    let failed = TopicEncodings { registry_error: Some("refused".into()), ..Default::default() };
    form.set_encodings("orders".into(), failed);
    assert_eq!(produced(&mut form), None);

    fill(&mut form, &[("encoding", "p")]);
    assert_eq!(produced(&mut form).and_then(|input| input.record.value), Some(b"v".into()));
}

#[test]
fn a_reset_reads_times_and_offsets_as_the_screen_shows_them() {
    let tokyo = LocalTimeZone(jiff::tz::TimeZone::posix("JST-9").expect("a zone"));
    let view = ClusterView { wall_ms: 86_400_000, time_zone: tokyo, ..ClusterView::default() };
    for (typed, position) in [
        ("08:30:01.250", "1970-01-02T08:30:01.25+09:00"),
        ("01-01 23:00 JST", "1970-01-01T23:00:00+09:00"),
        ("1970-01-01 12:00 UTC", "1970-01-01T21:00:00+09:00"),
        ("5m ago", "5m"),
        ("12,844", "12844"),
    ] {
        let mut form = group_reset::group_reset_form("g", vec!["t".into()], "t", &view);
        type_text(&mut form, typed);
        assert_eq!(form.command_lines(), [format!("group reset g t --to {position} --execute")]);
    }
}

#[test]
fn a_tombstone_has_to_be_chosen() {
    let sent_value = |form: &mut Form| produced(form).map(|input| input.record.value);
    let mut form = produce_form(None);
    fill(&mut form, &[("key", "k")]);
    assert_eq!(sent_value(&mut form), None, "an empty value is not sent");
    type_text(&mut form, "v");
    assert_eq!(sent_value(&mut form), Some(Some(b"v".to_vec())));

    go_to(&mut form, "tombstone");
    press(&mut form, KeyCode::Right);
    assert_eq!(sent_value(&mut form), None, "a typed value is not dropped");
    press(&mut form, KeyCode::Backspace);
    assert_eq!(sent_value(&mut form), Some(None));
    fill(&mut form, &[("key", "")]);
    assert_eq!(sent_value(&mut form), None, "it needs a key");
}

#[test]
fn a_group_is_reset_only_after_the_preview_of_the_same_values() {
    let mut form = group_reset::group_reset_form(
        "billing eu",
        vec!["orders".into(), "payments".into()],
        "orders",
        &ClusterView::default(),
    );
    let line = "group reset 'billing eu' payments --to earliest";
    assert!(press(&mut form, KeyCode::Right).cmds.contains(&Cmd::Query(line.to_owned())));

    form.set_reply(
        "group reset 'billing eu' orders --to earliest",
        Reply::success("table\nNothing has changed"),
    );
    assert!(!press(&mut form, KeyCode::Enter).close);
    form.set_reply(line, Reply::failed("billing eu has 1 member"));
    assert!(!press(&mut form, KeyCode::Enter).close);
    form.set_reply(line, Reply::success("table\nNothing has changed"));
    assert_eq!(
        press(&mut form, KeyCode::Enter),
        DialogResponse::close_with(Cmd::Run(format!("{line} --execute")))
    );
}
