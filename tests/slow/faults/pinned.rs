//! What programs and files rely on: the JSON of faults, and the faults in a recording of an earlier
//! version. `.ci/simulator` compares the hashes of seeds.

use super::{Host, explanation_text};
use kafkarium_cluster::recorded::PlaybackBackend;
use kafkarium_faults::FaultKind;
use kafkarium_live::BrokerOrHostEvent;
use kafkarium_live::events::host_event_json;
use kafkarium_observer::observation::file::ClusterStateRecording;
use kafkarium_view::{BrokerId, ConsoleBackend, ExplanationSubject, ViewRequest};
use serde_json::Value;
use std::collections::BTreeSet;

#[test]
fn the_events_of_faults_keep_their_json() {
    let mut host = Host::live();
    include_str!("../../pinned/fault_commands.txt").lines().for_each(|line| host.run(line));
    let Host::Live { cluster, .. } = &host else { unreachable!() };
    let mut events = Vec::new();
    for event in cluster.events_after(0).0 {
        let BrokerOrHostEvent::Host(kind) = &event.kind else { continue };
        let mut json = host_event_json(event.id, event.cause, event.at, kind);
        json.as_object_mut()
            .expect("an object")
            .retain(|field, _| !["id", "at_ms", "sentence"].contains(&field.as_str()));
        if json["fact"] == "fault_began" || json["fact"] == "fault_ended" {
            events.push(json);
        }
    }
    let pinned = include_str!("../../pinned/fault_events.jsonl").lines();
    assert_eq!(events, pinned.map(|line| line.parse().expect("JSON")).collect::<Vec<Value>>());
}

#[test]
fn an_earlier_recording_has_the_kinds_of_its_faults_and_keeps_them() {
    let read = |file: &[u8]| ClusterStateRecording::from_reader(file).expect("a recording");
    let earlier = read(include_bytes!("../../pinned/faults.krec"));
    let rewritten = read(&earlier.to_bytes().expect("a file"));
    for recording in [earlier, rewritten] {
        let mut backend = PlaybackBackend::open(recording, "faults");
        let mut explain = |id| {
            backend.view(&ViewRequest {
                explain: Some(ExplanationSubject::Broker(BrokerId(id))),
                ..ViewRequest::default()
            })
        };
        assert!(explanation_text(&explain(4)).contains("Broker 4 was killed"));
        let view = explain(5);
        assert!(
            explanation_text(&view).contains("controlled shutdown"),
            "{}",
            explanation_text(&view)
        );
        // The cluster had a fault of each of the 18 kinds of its version.
        assert_eq!(view.faults.iter().map(|fault| fault.kind).collect::<BTreeSet<_>>().len(), 18);
        let loss = view
            .faults
            .iter()
            .find(|fault| fault.kind == FaultKind::LinkLoss)
            .expect("a lossy link");
        assert_eq!(
            [&loss.text, &loss.label, &loss.undo],
            ["link 1 ⇄ 4 loses 5 %", "5 %", "link heal 1 4"]
        );
    }
}
