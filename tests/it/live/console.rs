//! The console's data of a live cluster.

use crate::support::eventually;
use crate::support::live::{execute_ok, produce, start};
use kafkarium_command::ConsoleCommandOutcome;
use kafkarium_config::options::Durability;
use kafkarium_live::LiveBackend;
use kafkarium_view::{
    BrokerState, CapturedMessageEndpoint, CommandEffectSeverity, ConsoleBackend, NetworkMessageRow,
    NetworkMessageState, NetworkMessagesRequest, TailDirection, TailStart, TopicTailRequest,
    ViewRequest,
};
use std::assert_matches;

#[test]
fn the_console_shows_a_kill() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    let mut backend = LiveBackend::open(&cluster).expect("opens");
    let id = backend.submit_command("kill 2");
    let reply =
        eventually("the reply", || backend.take_replies().into_iter().find(|reply| reply.id == id));
    assert_matches!(reply.outcome, ConsoleCommandOutcome::Done { .. }, "{reply:?}");
    let view = eventually("the kill in the view", || {
        let view = backend.view(&ViewRequest::default());
        let has_controller = view.health.no_controller_since_ms.is_none();
        (view.brokers[1].state == BrokerState::Killed && has_controller && !view.faults.is_empty())
            .then_some(view)
    });
    assert_eq!((view.brokers.len(), view.faults.len()), (3, 1));
    assert_eq!(view.faults[0].undo, "start 2");
    assert_eq!(backend.inverse_command("kill 3").as_deref(), Some("start 3"));
    assert!(backend.predict_effect("kill 3").is_some());

    execute_ok(&cluster, "pause");
    let effect = backend.predict_effect("start 2").expect("an effect");
    assert_eq!(effect.severity, CommandEffectSeverity::Refused);
}

#[test]
fn tails_that_have_read_everything_report_deleted_records() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create shop --partitions 1");
    produce(&cluster, "shop", 10);

    let mut backend = LiveBackend::open(&cluster).expect("opens");
    let request =
        TopicTailRequest { topic: "shop".to_owned(), from: TailStart::End, ..Default::default() };
    let tails = TailDirection::BOTH.map(|direction| {
        backend.reader().open_tail_reader(&TopicTailRequest { direction, ..request.clone() })
    });
    for tail in tails {
        eventually("the end", || {
            (backend.reader().poll_tail(tail, 100).left == Some(0)).then_some(())
        });
    }

    execute_ok(&cluster, "topic empty shop");
    for tail in tails {
        let offset = eventually("the log start", || {
            backend.reader().poll_tail(tail, 0).log_start_offsets.remove(&0)
        });
        assert_eq!(offset, 10);
    }
}

#[test]
fn messages_are_recorded_only_while_the_wire_screen_is_open() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create wired --partitions 1 --replicas 3");
    let mut backend = LiveBackend::open(&cluster).expect("opens");
    let view_request = |filter: &str| {
        let wire = NetworkMessagesRequest {
            filter: filter.to_owned(),
            ..NetworkMessagesRequest::default()
        };
        ViewRequest { wire: Some(wire), ..ViewRequest::default() }
    };
    assert!(
        backend.view(&view_request("")).wire.as_ref().is_some_and(|wire| wire.messages.is_empty())
    );
    produce(&cluster, "wired", 10);
    let wait_for =
        |backend: &mut LiveBackend, filter: &str, what: &dyn Fn(&NetworkMessageRow) -> bool| {
            eventually(filter, || {
                let wire = backend.view(&view_request(filter)).wire.clone().expect("messages");
                wire.messages.iter().find(|message| what(message)).cloned()
            })
        };
    let arrived =
        |message: &NetworkMessageRow| matches!(message.state, NetworkMessageState::Delivered(_));
    let produces = |message: &NetworkMessageRow| message.api == "Produce" && arrived(message);
    let request =
        wait_for(&mut backend, "produce", &|message| !message.is_response && produces(message));
    assert!(
        matches!(&request.from, CapturedMessageEndpoint::Client(_)) && request.size > 0,
        "{request:?}"
    );
    let response =
        wait_for(&mut backend, "produce", &|message| message.is_response && produces(message));
    assert_eq!(response.correlation_id, request.correlation_id);
    let records = wait_for(&mut backend, "fetch", &|message| {
        message.summary.contains("record") && arrived(message)
    });
    assert_matches!(
        (&records.from, &records.to),
        (CapturedMessageEndpoint::Broker(_), CapturedMessageEndpoint::Broker(_)),
        "{records:?}"
    );
    // What is sent to a broker that has died never arrives.
    execute_ok(&cluster, "kill 2");
    wait_for(&mut backend, "2 error routine", &|message| {
        matches!(message.state, NetworkMessageState::Dropped(..))
    });
    // Who looks away and looks again sees nothing of what was sent meanwhile.
    backend.view(&ViewRequest::default());
    produce(&cluster, "wired", 10);
    assert!(
        backend
            .view(&view_request("produce"))
            .wire
            .as_ref()
            .is_some_and(|wire| wire.messages.is_empty())
    );
}
