//! `transaction list`, `describe`, `abort`.
//!
//! Invariants: `abort` with a transactional id uses its coordinator, which fences the producer.
//! `abort` with a partition is for hanging transactions, which no coordinator knows (KIP-664). It
//! identifies the transaction by its first offset, so that it cannot abort another one.
//!
//! Not here: transactional producers.

use super::all_brokers::{ask_all_brokers, list_reply};
use super::{
    AdminError, RETRY_BACKOFF, Transport, check_change_error, check_error, fetch_metadata,
    from_wire_broker_id, send_change, send_request, str_bytes, with_retries,
};
use kafka_protocol::messages as m;
use kafka_protocol::messages::describe_producers_request::TopicRequest;
use kafka_protocol::messages::describe_transactions_response::TransactionState;
use kafka_protocol::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic,
};
use kafka_protocol::messages::{
    DescribeProducersRequest, DescribeTransactionsRequest, InitProducerIdRequest,
    ListTransactionsRequest, ProducerId, TransactionalId, WriteTxnMarkersRequest,
};
use kafkarium_base::format::{format_duration, format_table};
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_command::{PartitionArg, Reply, TransactionCommand};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{TRANSACTION_KEY, find_coordinator_request};
use serde_json::{Value, json};
use textwrap::{Options, WordSplitter};

/// The longest line, in characters.
const LINE_CHARS: usize = 80;

/// Runs a command about transactions.
pub(crate) fn run(command: &TransactionCommand, transport: &mut dyn Transport) -> Reply {
    let outcome = match command {
        TransactionCommand::List => {
            list(transport).map(|(list, failure)| list_reply(list, failure))
        }
        TransactionCommand::Describe { name } => {
            with_retries(transport, |transport| describe(name, transport)).map(Reply::from)
        }
        TransactionCommand::Abort { name: Some(name), .. } => {
            let mut targeted = None;
            with_retries(transport, |transport| abort(name, &mut targeted, transport))
                .map(Reply::from)
        }
        TransactionCommand::Abort { partition, start_offset, .. } => {
            match (partition, start_offset) {
                (Some(partition), Some(start)) => {
                    with_retries(transport, |transport| abort_hanging(partition, *start, transport))
                        .map(Reply::from)
                }
                _ => Err(AdminError::new(
                    "name a transactional id, or --partition and --start-offset",
                )),
            }
        }
    };
    outcome.unwrap_or_else(|error| error.into_reply(transport))
}

/// The result of `transaction list`: each transactional id with its coordinator.
pub(crate) struct TransactionList(
    pub(crate) Vec<(m::list_transactions_response::TransactionState, i32)>,
);

/// Lists the transactional ids. The error beside the list names the brokers whose ids are missing.
pub(crate) fn list(
    transport: &mut dyn Transport,
) -> Result<(TransactionList, Option<AdminError>), AdminError> {
    let request = Request::ListTransactions(ListTransactionsRequest::default());
    let answers = ask_all_brokers(&request, "transactional ids", transport)?;

    let mut found = Vec::new();
    for (broker, response) in answers.responses {
        let Response::ListTransactions(response) = response else { continue };
        found.extend(response.transaction_states.into_iter().map(|state| (state, broker.0)));
    }
    found.sort_by(|(a, _), (b, _)| a.transactional_id.cmp(&b.transactional_id));

    Ok((TransactionList(found), answers.failure))
}

impl From<TransactionList> for Reply {
    fn from(TransactionList(found): TransactionList) -> Reply {
        let rows: Vec<Vec<String>> = found
            .iter()
            .map(|(state, coordinator)| {
                vec![
                    state.transactional_id.to_string(),
                    state.transaction_state.to_string(),
                    state.producer_id.0.to_string(),
                    coordinator.to_string(),
                ]
            })
            .collect();

        let data = found.iter().map(|(state, coordinator)| {
        json!({
            "transactional_id": state.transactional_id.as_str(), "state": state.transaction_state.as_str(),
            "producer_id": state.producer_id.0, "coordinator": coordinator,
        })
    });
        let data = Value::Array(data.collect());
        if rows.is_empty() {
            return Reply::success_with_data("no transactional ids", data);
        }
        Reply::success_with_data(
            format_table(&["TRANSACTIONAL ID", "STATE", "PRODUCER", "COORDINATOR"], &rows),
            data,
        )
    }
}

fn to_transactional_id(name: &str) -> TransactionalId {
    TransactionalId(str_bytes(name))
}

pub(crate) fn find_coordinator(
    name: &str,
    transport: &mut dyn Transport,
) -> Result<BrokerId, AdminError> {
    let request = find_coordinator_request(TRANSACTION_KEY, name);
    let response = send_request!(transport, DestinationBroker::Any, FindCoordinator, request)?;
    let found = response
        .coordinators
        .into_iter()
        .next()
        .ok_or_else(|| AdminError::new("the broker has named no coordinator"))?;
    check_error(name, found.error_code, None)?;
    Ok(from_wire_broker_id(found.node_id))
}

pub(crate) fn describe_transaction(
    name: &str,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<TransactionState, AdminError> {
    let request = DescribeTransactionsRequest::default()
        .with_transactional_ids(vec![to_transactional_id(name)]);
    let response = send_request!(
        transport,
        DestinationBroker::Broker(coordinator),
        DescribeTransactions,
        request
    )?;
    let found = response.transaction_states.into_iter().next();
    let found = found.ok_or_else(|| AdminError::new("the coordinator has not described the id"))?;

    match ErrorCode::from_code(found.error_code) {
        error @ ErrorCode::TransactionalIdNotFound => Err(AdminError::from_code_and_reason(
            error,
            format!("there is no transactional id {name}"),
        )),
        _ => check_error(name, found.error_code, None).map(|()| found),
    }
}

fn partition_names(state: &TransactionState) -> Vec<String> {
    let of = |topic: &m::describe_transactions_response::TopicData| {
        let name = topic.topic.to_string();
        topic.partitions.iter().map(move |number| format!("{name}-{number}")).collect::<Vec<_>>()
    };
    let mut names: Vec<String> = state.topics.iter().flat_map(of).collect();
    names.sort();
    names
}

/// The result of `transaction describe`.
struct TransactionDescription<'a> {
    name: &'a str,
    coordinator: BrokerId,
    state: TransactionState,
}

fn describe<'a>(
    name: &'a str,
    transport: &mut dyn Transport,
) -> Result<TransactionDescription<'a>, AdminError> {
    let coordinator = find_coordinator(name, transport)?;
    let state = describe_transaction(name, coordinator, transport)?;

    Ok(TransactionDescription { name, coordinator, state })
}

impl From<TransactionDescription<'_>> for Reply {
    fn from(
        TransactionDescription { name, coordinator, state }: TransactionDescription<'_>,
    ) -> Reply {
        let partitions = partition_names(&state);
        let mut lines = vec![format!(
            "{name}: {} · producer {} · epoch {} · coordinator {coordinator} · timeout {}",
            state.transaction_state.as_str(),
            state.producer_id.0,
            state.producer_epoch,
            format_duration(u64::try_from(state.transaction_timeout_ms).unwrap_or(0)),
        )];
        lines.push(if partitions.is_empty() {
            "no partitions".to_owned()
        } else {
            let options = Options::new(LINE_CHARS)
                .subsequent_indent("  ")
                .word_splitter(WordSplitter::NoHyphenation)
                .break_words(false);
            textwrap::fill(&format!("partitions: {}", partitions.join(" ")), options)
        });
        let data = json!({
            "transactional_id": name, "state": state.transaction_state.as_str(), "producer_id": state.producer_id.0,
            "producer_epoch": state.producer_epoch, "coordinator": coordinator,
            "timeout_ms": state.transaction_timeout_ms, "started_at_ms": state.transaction_start_time_ms,
            "partitions": partitions,
        });
        Reply::success_with_data(lines.join("\n"), data)
    }
}

/// Aborts an open transaction as a restarted producer does. `targeted` keeps the transaction that
/// the first attempt has found, so that no later one is aborted.
fn abort(
    name: &str,
    targeted: &mut Option<TransactionState>,
    transport: &mut dyn Transport,
) -> Result<AbortedTransaction, AdminError> {
    let coordinator = find_coordinator(name, transport)?;
    let state = describe_transaction(name, coordinator, transport)?;
    let identity = |state: &TransactionState| {
        (state.producer_id, state.producer_epoch, state.transaction_start_time_ms)
    };
    if let Some(first) = targeted.as_ref()
        && identity(first) != identity(&state)
    {
        let is_aborted =
            matches!(state.transaction_state.as_str(), "PrepareAbort" | "CompleteAbort");
        if is_aborted && state.transaction_start_time_ms == first.transaction_start_time_ms {
            let partitions = partition_names(first);
            return Ok(AbortedTransaction::Fenced { name: name.to_owned(), partitions });
        }
        let error = AdminError::new(format!("the transaction of {name} has ended meanwhile"));
        return Err(AdminError { may_have_changed: true, ..error });
    }

    if state.transaction_state.as_str() != "Ongoing" {
        let is = state.transaction_state.as_str();
        return Err(AdminError::new(format!("{name} has no open transaction: it is {is}")));
    }

    *targeted = Some(state.clone());
    let request = InitProducerIdRequest::default()
        .with_transactional_id(Some(to_transactional_id(name)))
        .with_transaction_timeout_ms(state.transaction_timeout_ms)
        .with_producer_id(ProducerId(-1))
        .with_producer_epoch(-1);
    loop {
        let response = send_change!(
            transport,
            DestinationBroker::Broker(coordinator),
            InitProducerId,
            request.clone()
        )?;
        match ErrorCode::from_code(response.error_code) {
            // The abort is in progress.
            ErrorCode::ConcurrentTransactions if transport.wait_before_retry(RETRY_BACKOFF) => {}
            _ => {
                check_change_error(name, response.error_code, None)?;
                let partitions = partition_names(&state);
                return Ok(AbortedTransaction::Fenced { name: name.to_owned(), partitions });
            }
        }
    }
}

/// Aborts a transaction in one partition, without its coordinator.
fn abort_hanging(
    partition: &PartitionArg,
    start: i64,
    transport: &mut dyn Transport,
) -> Result<AbortedTransaction, AdminError> {
    let name = partition.to_string();
    let topics = fetch_metadata(Some(&partition.topic), transport)?.topics;
    let found = topics.iter().flat_map(|topic| &topic.partitions);
    let found = found.into_iter().find(|found| found.partition_index == partition.partition);
    let leader =
        found.ok_or_else(|| AdminError::new(format!("there is no partition {name}")))?.leader_id;
    if leader.0 < 0 {
        return Err(AdminError::new_retriable(format!("{name} has no leader")));
    }

    let to = DestinationBroker::Broker(from_wire_broker_id(leader));
    let topic = TopicRequest::default()
        .with_name(to_topic_name(&partition.topic))
        .with_partition_indexes(vec![partition.partition]);
    let request = DescribeProducersRequest::default().with_topics(vec![topic]);
    let response = send_request!(transport, to, DescribeProducers, request)?;
    let producers = response.topics.into_iter().flat_map(|topic| topic.partitions).next();
    let producers =
        producers.ok_or_else(|| AdminError::new(format!("the leader has not described {name}")))?;
    check_error(&name, producers.error_code, producers.error_message.as_ref())?;

    let producer = producers
        .active_producers
        .iter()
        .find(|producer| producer.current_txn_start_offset == start);
    let producer = producer
        .ok_or_else(|| AdminError::new(format!("no transaction of {name} begins at {start}")))?;

    let topic = WritableTxnMarkerTopic::default()
        .with_name(to_topic_name(&partition.topic))
        .with_partition_indexes(vec![partition.partition]);
    let marker = WritableTxnMarker::default()
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(i16::try_from(producer.producer_epoch).unwrap_or(i16::MAX))
        .with_coordinator_epoch(producer.coordinator_epoch.max(0))
        .with_transaction_result(false)
        .with_topics(vec![topic]);
    let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
    let response = send_change!(transport, to, WriteTxnMarkers, request)?;
    let results = response
        .markers
        .iter()
        .flat_map(|marker| &marker.topics)
        .flat_map(|topic| &topic.partitions);
    for result in results {
        check_change_error(&name, result.error_code, None)?;
    }

    Ok(AbortedTransaction::Hanging { partition: name, start, producer_id: producer.producer_id.0 })
}

/// The result of `transaction abort`.
enum AbortedTransaction {
    /// The coordinator of this transactional id has aborted it.
    Fenced { name: String, partitions: Vec<String> },
    /// A marker has aborted the transaction that begins at the offset `start`.
    Hanging { partition: String, start: i64, producer_id: i64 },
}

impl From<AbortedTransaction> for Reply {
    fn from(aborted: AbortedTransaction) -> Reply {
        match aborted {
            AbortedTransaction::Fenced { name, partitions } => Reply::success_with_data(
                format!("The transaction of {name} is aborted, and its producer fenced."),
                json!({"transactional_id": name, "partitions": partitions}),
            ),
            AbortedTransaction::Hanging { partition, start, producer_id } => {
                let text =
                    format!("The transaction that begins at {start} in {partition} is aborted.");
                let data = json!({
                    "partition": partition,
                    "start_offset": start,
                    "producer_id": producer_id,
                });
                Reply::success_with_data(text, data)
            }
        }
    }
}
