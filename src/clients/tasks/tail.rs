//! Runs the scan of a topic on sockets until it is closed, and returns its records on request.
//!
//! Invariants: it reads only [`BUFFER_ITEMS_MAX`] items and [`BUFFER_BYTES_MAX`] bytes ahead, and
//! one more step. Closing it closes its connections.
//!
//! Not here: the merge of the partitions (`workload::scan`), and the display of records.

use super::filtering::filtered_parts;
use super::jobs::to_decoded_record;
use kafkarium_command::DisplayRecord;
use kafkarium_net::TcpClientDriver;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_schemas::TopicSchemas;
use kafkarium_view::{TailTopicState, TailUpdate, TopicTailRequest, TransactionMarker};
use kafkarium_workload::scan::client::TopicScanClient;
use kafkarium_workload::scan::{ScanItem, TopicScan};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

const BUFFER_ITEMS_MAX: usize = 500;
const BUFFER_BYTES_MAX: usize = 4 << 20;
/// How many items one step takes from the scan.
pub(super) const STEP_ITEMS: usize = 1_000;
/// How long one step may wait for a response.
pub(super) const POLL_TIMEOUT: Duration = Duration::from_millis(250);
/// After this long without metadata, a problem is reported.
const METADATA_TIMEOUT_MS: u64 = 2_000;

#[derive(Debug)]
enum BufferedItem {
    Record(DisplayRecord),
    Marker(TransactionMarker),
}

/// The items that were not requested yet, and the state of the scan after them.
#[derive(Debug, Default)]
struct TailBuffer {
    items: VecDeque<BufferedItem>,
    /// The size of the records.
    bytes: usize,
    status: TailUpdate,
}

impl TailBuffer {
    fn is_full(&self) -> bool {
        self.items.len() >= BUFFER_ITEMS_MAX || self.bytes >= BUFFER_BYTES_MAX
    }

    fn push(&mut self, items: Vec<BufferedItem>, mut status: TailUpdate) {
        for item in &items {
            if let BufferedItem::Record(record) = item {
                self.bytes += record.text_size();
            }
        }
        self.items.extend(items);

        status.read += self.status.read;
        status.start_offsets.append(&mut self.status.start_offsets);
        self.status = status;
    }

    fn take(&mut self, limit: usize) -> TailUpdate {
        let mut update = self.status.clone();
        self.status.read = 0;
        self.status.start_offsets.clear();

        while update.records.len() < limit
            && let Some(item) = self.items.pop_front()
        {
            match item {
                BufferedItem::Record(record) => {
                    self.bytes -= record.text_size();
                    update.records.push(record);
                }
                BufferedItem::Marker(marker) => update.markers.push(marker),
            }
        }
        update.left = update.left.map(|left| left + self.items.len() as u64);
        update
    }
}

/// A task that reads a topic into a buffer.
#[derive(Debug)]
pub(super) struct TailReader {
    shared: Arc<TailReaderShared>,
    task: JoinHandle<()>,
}

#[derive(Debug, Default)]
struct TailReaderShared {
    buffer: Mutex<TailBuffer>,
    /// A full buffer has room again.
    has_room: Notify,
}

impl Drop for TailReader {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl TailReader {
    /// Starts to read. With `schemas` it decodes the records.
    pub(super) fn open(
        runtime: &Handle,
        config: ConnectionConfig,
        schemas: Option<Arc<TopicSchemas>>,
        request: &TopicTailRequest,
    ) -> TailReader {
        let shared = Arc::new(TailReaderShared::default());
        shared.buffer.lock().status.direction = request.direction;

        let task = runtime.spawn(run_tail(
            config,
            schemas,
            Arc::new(request.clone()),
            Arc::clone(&shared),
        ));
        TailReader { shared, task }
    }

    pub(super) fn poll(&self, limit: usize) -> TailUpdate {
        let mut buffer = self.shared.buffer.lock();
        let was_full = buffer.is_full();
        let update = buffer.take(limit);

        if was_full && !buffer.is_full() {
            self.shared.has_room.notify_one();
        }
        update
    }
}

/// The state of a scan, with the reason if its topic cannot be found.
fn take_scan_status(driver: &mut TcpClientDriver<TopicScanClient>) -> TailUpdate {
    let mut status = driver.client.take_status();
    let is_unanswered = status.topic == TailTopicState::Unknown && status.problem.is_empty();
    if is_unanswered && driver.now_ms() > METADATA_TIMEOUT_MS {
        status.problem = driver.last_connection_failure().unwrap_or("no broker answers").to_owned();
    }
    status
}

async fn run_tail(
    config: ConnectionConfig,
    schemas: Option<Arc<TopicSchemas>>,
    request: Arc<TopicTailRequest>,
    shared: Arc<TailReaderShared>,
) {
    let config = config.with_current_broker_first(&request.topic).await;
    let mut driver =
        TcpClientDriver::from_config(TopicScanClient::new(TopicScan::new(&request)), config);

    loop {
        let is_full = shared.buffer.lock().is_full();
        let items = driver.client.scan.take(if is_full { 0 } else { STEP_ITEMS });
        let has_more = !items.is_empty();
        let read = items.iter().filter(|item| matches!(item, ScanItem::Record(..))).count() as u64;

        let matching = if has_more {
            decode_and_filter(items, schemas.clone(), &request).await
        } else {
            Vec::new()
        };
        let status = TailUpdate { read, ..take_scan_status(&mut driver) };
        shared.buffer.lock().push(matching, status);

        tokio::select! {
            () = driver.step(if has_more { Duration::ZERO } else { POLL_TIMEOUT }) => {}
            () = shared.has_room.notified() => {}
        }
    }
}

async fn decode_and_filter(
    items: Vec<ScanItem>,
    schemas: Option<Arc<TopicSchemas>>,
    request: &Arc<TopicTailRequest>,
) -> Vec<BufferedItem> {
    let request = Arc::clone(request);

    // A search, and a request to a schema registry, would delay the loads on this runtime.
    let matching = tokio::task::spawn_blocking(move || {
        items
            .into_iter()
            .filter_map(move |item| match item {
                ScanItem::Record(read, transaction) => {
                    let record = DisplayRecord {
                        transaction,
                        ..to_decoded_record(&read, schemas.as_deref())
                    };
                    // Without its schema it may match, so it is shown with the registry's error.
                    let lacks_schemas = |schemas: &TopicSchemas| {
                        schemas.lacks_schemas(&read, filtered_parts(&request.query))
                    };
                    let is_shown = request.matches(&record)
                        || (!request.hides(&record)
                            && schemas.as_deref().is_some_and(lacks_schemas));
                    is_shown.then_some(BufferedItem::Record(record))
                }
                ScanItem::Marker(marker) => Some(BufferedItem::Marker(marker)),
            })
            .collect()
    })
    .await;
    matching.unwrap_or_default()
}
