//! What a cluster saw, kept in a file: written by `ctl`, over HTTP and by earlier versions, and
//! opened again.

use crate::support::runner::{Ended, RunToEnd};
use crate::support::{ServerProcess, TIMEOUT, kafkarium_command};
use kafkarium_cluster::recorded::PlaybackBackend;
use kafkarium_observer::observation::file::ClusterStateRecording;
use kafkarium_view::{
    AttachedClusterDataKind, ClusterView, ConsoleBackend, GroupsViewParameters, Measured,
    TopicsViewRequest, ViewRequest,
};
use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Opens a recording with the program, as lines, and says something there.
fn open_recording(file: &Path, input: &str) -> Ended {
    let mut command = kafkarium_command(file.parent().expect("a folder"));
    command.arg("open").arg(file).run_with_input(input)
}

/// The first moment at which something is so, from the oldest on.
fn first_view_where(
    backend: &mut PlaybackBackend,
    condition: impl Fn(&ClusterView) -> bool,
) -> Option<Arc<ClusterView>> {
    let mut next = Some(0);
    while let Some(at_ms) = next {
        let view = backend.view(&ViewRequest { at_ms: Some(at_ms), ..ViewRequest::default() });
        if condition(&view) {
            return Some(view);
        }
        next = view.recorded.as_ref().and_then(|recorded| recorded.next_ms);
    }
    None
}

fn dead_brokers(view: &ClusterView) -> usize {
    view.brokers.iter().filter(|card| card.state.is_dead()).count()
}

/// What every recording here is of: `orders` with three partitions, a broker that was killed, and
/// came back.
fn assert_shows_kill(file: &Path) {
    let recording = ClusterStateRecording::from_reader(File::open(file).expect("there"));
    let recording = recording.unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    let mut backend = PlaybackBackend::open(recording, "a test");
    let now = backend.view(&ViewRequest::default());
    assert_eq!((now.brokers.len(), dead_brokers(&now), now.recorded.is_some()), (3, 0, true));
    let killed =
        first_view_where(&mut backend, |view| dead_brokers(view) == 1).expect("the kill is in it");
    assert!(
        killed.at_ms < now.at_ms
            && killed.timeline.events.iter().any(|event| event.text.contains("kill −9"))
    );
    let of_orders = killed.rows.rows.iter().filter(|row| &*row.name.topic == "orders");
    assert_eq!(of_orders.count(), 3);
    assert!(
        first_view_where(&mut backend, |view| dead_brokers(view) == 0)
            .is_some_and(|view| view.at_ms < killed.at_ms)
    );
}

#[test]
fn a_recording_is_saved_and_opened_again() {
    let server = ServerProcess::start(&["--ephemeral", "--http", "127.0.0.1:0"]);
    server.ctl("topic create orders --partitions 3 --replicas 3");
    server.ctl("produce orders --value a-secret-of-somebody --count 3");
    server.ctl("kill 2");
    server.ctl("wait alive = 2 --within 60s");
    server.ctl("start 2");
    let file = server.folder().join("crash.krec");
    let output = server.ctl("keep crash.krec");
    assert!(output.contains("kafkarium open crash.krec"), "{output}");
    assert_shows_kill(&file);
    let again = server.try_ctl("keep crash.krec").expect_err("it is there");
    assert!(again.contains("there already"), "{again}");

    let mut stream =
        TcpStream::connect(server.http().trim_start_matches("http://")).expect("connected");
    stream.set_read_timeout(Some(TIMEOUT)).expect("a limit");
    stream
        .write_all(b"GET /recording HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n")
        .expect("asked");
    let mut response = Vec::new();
    stream.read_to_end(&mut response).expect("answered");
    let begin = response.windows(4).position(|end| end == b"\r\n\r\n").expect("a head") + 4;
    fs::write(server.folder().join("fetched.krec"), &response[begin..]).expect("written");
    assert_shows_kill(&server.folder().join("fetched.krec"));

    let Ended { code, stdout: output, .. } = open_recording(&file, "partitions orders\nkill 1\n");
    assert!(
        output.contains("orders-0") && output.contains("this is a recording") && code != Some(0),
        "{output}"
    );
    let recorded = zstd::decode_all(&fs::read(&file).expect("there")[8..]).expect("whole");
    let has = |text: &[u8]| recorded.windows(text.len()).any(|part| part == text);
    assert!(has(b"orders") && !has(b"a-secret-of-somebody"), "no record is in it");
}

#[test]
fn a_file_that_cannot_be_shown_is_refused_with_the_reason() {
    let home = tempfile::tempdir().expect("a temporary folder");
    for (name, bytes, reason, exit) in [
        ("letter.txt", &b"Dear all,"[..], "not a recording of kafkarium", 1),
        ("cut.krec", b"\x89KREC\r\n\x01", "cut short", 1),
        ("new.krec", b"\x89KREC\r\n\x63rest", "newer kafkarium", 1),
    ] {
        let file = home.path().join(name);
        fs::write(&file, bytes).expect("written");
        let Ended { code, stderr: output, .. } = open_recording(&file, "");
        assert!(output.contains(reason) && output.contains(name), "{output}");
        assert_eq!(code, Some(exit), "{name}");
    }
    assert_eq!(open_recording(&home.path().join("nothing"), "").code, Some(66));
}

/// `kafkarium ctl keep` has made them, each with the last program of its format; `tests/formats`
/// has them for good.
#[test]
fn recordings_of_every_format_open() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/formats");
    let files = fs::read_dir(folder).expect("there").map(|entry| entry.expect("readable").path());
    let recordings: Vec<PathBuf> =
        files.filter(|path| path.extension().is_some_and(|end| end == "krec")).collect();
    assert!(!recordings.is_empty(), "a recording of each format");
    recordings.iter().for_each(|file| assert_shows_kill(file));
}

/// `attach --http` has made it, as a user who may not describe the cluster. The group `billing` has
/// read 30 of the 50 records in `orders`.
#[test]
fn a_recording_of_an_attached_cluster_shows_what_was_unknown() {
    let file = include_bytes!("../pinned/attached.krec");
    let recording = ClusterStateRecording::from_reader(&file[..]).expect("a recording");
    let mut backend = PlaybackBackend::open(recording, "a test");

    let view = backend.view(&ViewRequest {
        groups: Some(GroupsViewParameters { row_count: 1, ..GroupsViewParameters::default() }),
        topics: Some(TopicsViewRequest {
            selected: Some("orders".into()),
            row_count: 5,
            ..TopicsViewRequest::default()
        }),
        ..ViewRequest::default()
    });
    let topics = view.topics.as_ref().expect("they were requested");
    let orders = topics.rows.iter().find(|row| *row.name == *"orders").expect("the topic");
    assert_eq!((orders.records, orders.bytes), (Some(50), None));
    assert!(topics.detail.as_ref().is_some_and(|detail| !detail.settings.is_empty()));

    let billing = &view.groups.as_ref().expect("they were requested").rows[0];
    assert_eq!((billing.members, billing.lag), (Measured::Current(0), Measured::Current(20)));
    let attached = view.host.attached.as_ref().expect("it was attached");
    assert!(attached.last_response_age_ms.is_some(), "or the console waits for a broker");
    let missing = &attached.missing;
    assert!(missing.iter().any(|one| one.kind == AttachedClusterDataKind::Sizes), "{missing:?}");
}
