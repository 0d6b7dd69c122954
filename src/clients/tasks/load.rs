//! A background producer on sockets: the task for a [`LoadProducer`], and the consumer of its
//! records.
//!
//! Not here: which records are written when (`load`), and the ledger (`ledger`).

use super::WorkloadShared;
use super::consumer::BackgroundConsumerTask;
use super::ledger_consumer::run_ledger_consumer;
use kafkarium_base::time::Instant;
use kafkarium_client::DestinationBroker;
use kafkarium_client::admin::RetryingAdminRequest;
use kafkarium_client::consumer::StartOffset;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_command::values::RecordRate;
use kafkarium_command::{LoadControlAction, ProduceRecordsCommandArgs};
use kafkarium_net::{TcpClientDriver, wall_ms};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_view::OwnClient;
use kafkarium_workload::consumers::{LedgerConsumer, RateLimitedConsumer};
use kafkarium_workload::demo;
use kafkarium_workload::ledger::WorkloadId;
use kafkarium_workload::load::{BackgroundProducerStatus, LoadProducer};
use kafkarium_workload::source::LoadRecordSource;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// Records of this much time go in one batch.
const TICK: Duration = Duration::from_millis(100);
/// The same for the demo. It runs for hours, and its cost is that of its requests.
const DEMO_TICK: Duration = Duration::from_millis(250);
/// The least time between two fetches of one of the demo's readers from a broker, in milliseconds.
const DEMO_FETCH_INTERVAL_MS: u64 = 500;
/// How long one poll may wait.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a load's reader continues after the load.
const READER_LINGER: Duration = Duration::from_secs(1);
/// The pause before a request is retried.
const RETRY_BACKOFF: Duration = Duration::from_millis(250);

/// A load that runs, or has run.
#[derive(Debug)]
pub(crate) struct LoadProducerTask {
    task: JoinHandle<()>,
    stop: watch::Sender<bool>,
    /// Whether a command has last paused, resumed or killed it.
    action: watch::Sender<LoadControlAction>,
    rate: watch::Sender<RecordRate>,
    status: Arc<Mutex<BackgroundProducerStatus>>,
    source: LoadRecordSource,
    id: WorkloadId,
    shared: Arc<WorkloadShared>,
}

impl Drop for LoadProducerTask {
    fn drop(&mut self) {
        self.abort();
    }
}

impl LoadProducerTask {
    pub(crate) fn spawn(
        runtime: &Handle,
        shared: Arc<WorkloadShared>,
        id: WorkloadId,
        source: LoadRecordSource,
        name: &str,
    ) -> LoadProducerTask {
        let (stop, stopped) = watch::channel(false);
        let action = watch::Sender::new(LoadControlAction::Resume);
        let rate = watch::Sender::new(source.rate());
        let status = Arc::new(Mutex::new(BackgroundProducerStatus {
            is_running: true,
            ..BackgroundProducerStatus::default()
        }));

        shared.ledger.lock().start_workload(id, source.acks());
        let tick = if matches!(source, LoadRecordSource::Demo(_)) { DEMO_TICK } else { TICK };
        let load = LoadProducer::new(name, source.clone(), 1, id, tick, Instant::ZERO);
        let client_id = load.client_id.clone();
        let run = LoadTaskRunner {
            shared: Arc::clone(&shared),
            source: source.clone(),
            status: Arc::clone(&status),
            stopped,
            action: action.subscribe(),
            rate: rate.subscribe(),
            client_id,
        };
        let task = runtime.spawn(run.run(load));
        LoadProducerTask { task, stop, action, rate, status, source, id, shared }
    }

    pub(crate) fn is_running(&self) -> bool {
        self.status.lock().is_running && !*self.stop.borrow()
    }

    /// Its command and the number of its acknowledged records; `None` for the demo workload.
    pub(crate) fn command_and_acked(&self) -> Option<(ProduceRecordsCommandArgs, u64)> {
        let mut command = self.source.command()?.clone();
        command.records.rate = Some(*self.rate.borrow());
        Some((command, self.status.lock().acked))
    }

    pub(crate) fn to_own_client(&self, name: &str) -> OwnClient {
        let is_paused = *self.action.borrow() == LoadControlAction::Pause;
        OwnClient::load(
            name,
            self.source.topics(),
            *self.rate.borrow(),
            self.status.lock().acked,
            is_paused,
        )
    }

    pub(crate) fn control(&self, action: LoadControlAction) {
        if let LoadControlAction::SetRate(rate) = action {
            self.rate.send_replace(rate);
        } else {
            self.action.send_replace(action);
        }
    }

    pub(crate) fn stop(&self) {
        self.stop.send_replace(true);
    }

    /// Whether it writes to a topic and to no other.
    pub(crate) fn writes_only_to(&self, topic: &str) -> bool {
        self.source.topics().iter().all(|own| own == topic)
    }

    /// Ends it at once: it does not wait for records in flight.
    pub(crate) fn abort(&self) {
        self.stop.send_replace(true);
        self.task.abort();
        self.shared.ledger.lock().abandon_waiting_records(self.id, wall_ms());
    }
}

/// The state of a load's task.
struct LoadTaskRunner {
    shared: Arc<WorkloadShared>,
    source: LoadRecordSource,
    status: Arc<Mutex<BackgroundProducerStatus>>,
    stopped: watch::Receiver<bool>,
    action: watch::Receiver<LoadControlAction>,
    rate: watch::Receiver<RecordRate>,
    client_id: String,
}

/// A task that is aborted when this is dropped.
struct AbortOnDrop(JoinHandle<()>);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl LoadTaskRunner {
    async fn run(mut self, mut load: LoadProducer) {
        let mut stopped = self.stopped.clone();
        let prepared = tokio::select! {
            start = self.create_topics() => Some(start),
            _ = stopped.wait_for(|stopped| *stopped) => None,
        };
        let Some(start) = prepared else { return };
        load.set_source(self.source.clone());
        let (follower, ready) = self.start_ledger_consumer(start);
        self.start_demo_consumers(start);
        self.produce_until_done(load, &ready).await;
        self.status.lock().is_running = false;
        tokio::time::sleep(READER_LINGER).await;
        drop(follower);
    }

    /// Creates the topics. Returns where readers have to start to miss no record of this load.
    async fn create_topics(&mut self) -> StartOffset {
        let topics = self.source.topics();
        let existed = loop {
            match self.send_request(ClientMetadataCache::build_request(Some(&topics), false)).await
            {
                Some(Response::Metadata(response)) => {
                    break response
                        .topics
                        .iter()
                        .all(|topic| topic.error_code == 0 && !topic.partitions.is_empty());
                }
                _ => tokio::time::sleep(RETRY_BACKOFF).await,
            }
        };

        if let LoadRecordSource::Demo(mut scope) = self.source.clone() {
            scope.topics = loop {
                match self.create_demo_topics(&topics).await {
                    Some(own) => break own,
                    // Brokers may still be registering, or the controller is being elected.
                    None => tokio::time::sleep(RETRY_BACKOFF).await,
                }
            };
            self.source = LoadRecordSource::Demo(scope);
        }

        // Existing records are not ours. In new topics all records are, from the first on.
        if existed { StartOffset::Latest } else { StartOffset::Earliest }
    }

    /// Returns the topics without those that another client has created first; `None` if the
    /// cluster is not ready.
    async fn create_demo_topics(&self, topics: &[String]) -> Option<Vec<String>> {
        let request = self.build_demo_topics_request(topics).await?;
        let Response::CreateTopics(response) = self.send_request(request).await? else {
            return None;
        };

        let mut own = Vec::new();
        for topic in
            response.topics.iter().filter(|topic| topics.iter().any(|name| **name == **topic.name))
        {
            let is_own = match ErrorCode::from_code(topic.error_code) {
                ErrorCode::None => true,
                ErrorCode::TopicAlreadyExists => demo::has_own_config(
                    &self.send_request(demo::own_config_request(&topic.name)).await?,
                )?,
                _ => return None,
            };
            own.extend(is_own.then(|| topic.name.to_string()));
        }
        Some(own)
    }

    /// Asks for the brokers and the default replication factor, which decide the demo's replicas.
    async fn build_demo_topics_request(&self, topics: &[String]) -> Option<Request> {
        let validated = self.send_request(demo::validate_topics_request()).await?;
        let Response::CreateTopics(validated) = validated else { return None };
        let mut replication_factor = None;
        for topic in &validated.topics {
            match ErrorCode::from_code(topic.error_code) {
                ErrorCode::None => replication_factor = topic.replication_factor.try_into().ok(),
                ErrorCode::TopicAlreadyExists => {}
                _ => return None,
            }
        }

        let request = ClientMetadataCache::build_request(Some(topics), false);
        let Response::Metadata(metadata) = self.send_request(request).await? else { return None };
        Some(demo::create_topics_request(&metadata.brokers, replication_factor))
    }

    async fn send_request(&self, request: Request) -> Option<Response> {
        // If the first broker is down, the next one is tried. This ends with the load.
        let admin = RetryingAdminRequest::new(DestinationBroker::Any, request, u64::MAX);
        let mut driver =
            TcpClientDriver::from_config(admin, self.shared.connection_config(&self.client_id));
        while driver.client.outcome.is_none() {
            driver.step(Duration::from_secs(1)).await;
        }
        let outcome = driver.client.outcome.take()?;
        if outcome.is_err() {
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
        outcome.ok()
    }

    /// Starts the reader for the ledger. The receiver becomes true once it has all positions.
    fn start_ledger_consumer(&self, start: StartOffset) -> (AbortOnDrop, watch::Receiver<bool>) {
        let (ready_sender, ready) = watch::channel(false);
        let client_id = format!("{}-reader", self.client_id);
        let is_demo = matches!(self.source, LoadRecordSource::Demo(_));
        let consumer = LedgerConsumer::new(
            self.source.topics(),
            self.source.target_partitions(),
            start,
            client_id,
            if is_demo { DEMO_FETCH_INTERVAL_MS } else { 0 },
        );
        let reading = run_ledger_consumer(Arc::clone(&self.shared), consumer, ready_sender);
        (AbortOnDrop(tokio::spawn(reading)), ready)
    }

    /// Starts the group that reads the demo. Commands can pause, slow or kill members, as with
    /// `consume --name`.
    fn start_demo_consumers(&self, start: StartOffset) {
        let LoadRecordSource::Demo(scope) = &self.source else { return };
        let mut readers = self.shared.consumers.lock();
        // A stop reaches the load first, and its readers then: none may start after that.
        if *self.stopped.borrow() {
            return;
        }

        for name in (1..=demo::CONSUMER_COUNT).map(demo::consumer_name) {
            let consumer = demo::new_consumer(
                scope,
                self.shared.session_timeout_ms,
                DEMO_FETCH_INTERVAL_MS,
                start != StartOffset::Latest,
            );
            let reader = RateLimitedConsumer::new(&name, scope.group, consumer, Instant::ZERO);
            readers.insert(
                name,
                BackgroundConsumerTask::spawn(&Handle::current(), &self.shared, reader, None),
            );
        }
    }

    /// Writes until it is stopped or its count is reached, and waits for the records in flight.
    async fn produce_until_done(&self, load: LoadProducer, has_reader: &watch::Receiver<bool>) {
        let mut driver =
            TcpClientDriver::from_config(load, self.shared.connection_config(&self.client_id));
        loop {
            let now = Instant::from_millis(driver.now_ms());
            driver.client.control(*self.action.borrow());
            driver.client.control(LoadControlAction::SetRate(*self.rate.borrow()));
            if *self.stopped.borrow() {
                driver.client.stop(now);
            }

            let mut is_ready = *has_reader.borrow();
            if let LoadRecordSource::Demo(scope) = &self.source {
                let full_topics = self.shared.full_demo_topics.lock();
                is_ready &= full_topics.is_some();

                let mut scope = scope.clone();
                scope
                    .topics
                    .retain(|topic| !full_topics.iter().flatten().any(|full| full == topic));
                driver.client.set_source(LoadRecordSource::Demo(scope));
            }

            let speed = *self.shared.speed.lock();
            driver.client.send_due_records(now, wall_ms(), speed, usize::from(is_ready));
            let is_done = driver.client.is_done(now);
            if !is_done {
                let wait = driver.client.next_poll_at().duration_since(now).min(POLL_TIMEOUT);
                driver.step(wait).await;
            }

            let now = Instant::from_millis(driver.now_ms());
            driver.client.report_deliveries(now, &mut self.shared.ledger.lock(), &mut |_| {});
            *self.status.lock() = driver.client.status;
            if is_done {
                return;
            }
        }
    }
}
