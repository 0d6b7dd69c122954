//! The load of a shared test cluster: each round creates a topic, writes and reads it with new
//! clients in a new group, and deletes it. A monitor reads the HTTP API meanwhile.

use crate::process::{MeasuredProcess, UsageSamples};
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// Kafka keeps groups and transactional ids for a week, producer ids and tombstones for a day, and
/// compacts or trims its own logs after many megabytes. Here all of that happens within the run.
const SHORT_RETENTION: [&str; 7] = [
    "--set=log.roll.ms=60000",
    "--set=log.cleaner.delete.retention.ms=60000",
    "--set=metadata.log.max.record.bytes.between.snapshots=262144",
    "--set=offsets.retention.minutes=1",
    "--set=offsets.retention.check.interval.ms=10000",
    "--set=transactional.id.expiration.ms=60000",
    "--set=producer.id.expiration.ms=60000",
];
/// The threads that run rounds.
const WORKERS: usize = 4;
/// A worker starts a round at most this often, so that a faster program gets the same load.
const ROUND_INTERVAL: Duration = Duration::from_secs(2);
const SCRAPE_INTERVAL: Duration = Duration::from_secs(5);
const RECORDS_PER_ROUND: usize = 20;
const TIMEOUT: Duration = Duration::from_mins(1);

/// The addresses of a running cluster.
struct Endpoints {
    bootstrap: String,
    http_url: String,
    http: ureq::Agent,
}

/// Runs the load, and returns the program's usage and the number of rounds.
pub(crate) fn run(length: Duration) -> (UsageSamples, u64) {
    let serve = [
        "serve",
        "--brokers=3",
        "--port=0",
        "--http=127.0.0.1:0",
        "--data=data",
        "--ready-file=ready",
    ];
    let mut server = MeasuredProcess::start(&[&serve[..], &SHORT_RETENTION].concat());
    let endpoints = wait_until_ready(&server);
    let rounds = AtomicU64::new(0);
    let until = Instant::now() + length;
    let usage = thread::scope(|scope| {
        for _ in 0..WORKERS {
            let round = || endpoints.run_round(rounds.fetch_add(1, Ordering::Relaxed));
            scope.spawn(move || repeat(ROUND_INTERVAL, until, round));
        }
        scope.spawn(|| repeat(SCRAPE_INTERVAL, until, || endpoints.scrape()));
        server.sample_for(length)
    });
    (usage, rounds.into_inner())
}

fn wait_until_ready(server: &MeasuredProcess) -> Endpoints {
    let started = Instant::now();
    loop {
        let text = std::fs::read_to_string(server.home().join("ready")).unwrap_or_default();
        if let [bootstrap, http_url] = text.lines().collect::<Vec<_>>()[..] {
            let http = ureq::Agent::config_builder()
                .proxy(None)
                .timeout_global(Some(TIMEOUT))
                .build()
                .into();
            return Endpoints {
                bootstrap: bootstrap.to_owned(),
                http_url: http_url.to_owned(),
                http,
            };
        }
        assert!(started.elapsed() < TIMEOUT, "the cluster is not ready");
        thread::sleep(Duration::from_millis(20));
    }
}

fn repeat(interval: Duration, until: Instant, action: impl Fn()) {
    while Instant::now() < until {
        let started = Instant::now();
        action();
        thread::sleep(interval.saturating_sub(started.elapsed()));
    }
}

impl Endpoints {
    /// Rounds differ in turn: with and without a transaction, and in both protocols of groups.
    fn run_round(&self, round: u64) {
        let topic = format!("topic-{round}");
        self.run_command(&format!("topic create {topic} --partitions 3"));
        self.produce(&topic, round);
        self.consume(&topic, round);
        self.run_command(&format!("topic delete {topic}"));
    }

    fn run_command(&self, line: &str) {
        let request =
            self.http.post(format!("{}/command", self.http_url)).content_type("application/json");
        let response = request.send(serde_json::json!({ "line": line }).to_string());
        response.unwrap_or_else(|error| panic!("{line}: {error}"));
    }

    fn scrape(&self) {
        for path in ["metrics", "groups", "pipelines"] {
            let response = self.http.get(format!("{}/{path}", self.http_url)).call();
            response.and_then(|response| response.into_body().read_to_vec()).expect(path);
        }
    }

    fn client_config(&self, client_id: &str) -> ClientConfig {
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", &self.bootstrap).set("client.id", client_id);
        config
    }

    fn produce(&self, topic: &str, round: u64) {
        let id = format!("producer-{round}");
        let is_transactional = round.is_multiple_of(2);
        let mut config = self.client_config(&id);
        config.set("enable.idempotence", "true");
        if is_transactional {
            config.set("transactional.id", &id);
        }
        let producer: BaseProducer = config.create().expect("a producer");
        if is_transactional {
            producer
                .init_transactions(TIMEOUT)
                .and_then(|()| producer.begin_transaction())
                .expect("a transaction");
        }
        for number in 0..RECORDS_PER_ROUND {
            producer
                .send(BaseRecord::to(topic).key(&number.to_string()).payload(&[b'x'; 100]))
                .expect("queued");
        }
        producer.flush(TIMEOUT).expect("acknowledged");
        if is_transactional {
            producer.commit_transaction(TIMEOUT).expect("committed");
        }
    }

    fn consume(&self, topic: &str, round: u64) {
        let mut config = self.client_config(&format!("consumer-{round}"));
        config
            .set("group.id", format!("group-{round}"))
            .set("auto.offset.reset", "earliest")
            .set("enable.auto.commit", "false");
        config.set("group.protocol", if round % 4 < 2 { "classic" } else { "consumer" });
        let consumer: BaseConsumer =
            config.set("fetch.wait.max.ms", "50").create().expect("a consumer");
        consumer.subscribe(&[topic]).expect("subscribed");
        let started = Instant::now();
        let mut read = 0;
        while read < RECORDS_PER_ROUND {
            assert!(started.elapsed() < TIMEOUT, "{topic}: only {read} records were read");
            // An error is temporary: a broker does not know the new topic yet.
            read += usize::from(
                consumer.poll(Duration::from_millis(100)).is_some_and(|record| record.is_ok()),
            );
        }
        consumer.commit_consumer_state(CommitMode::Sync).expect("committed");
    }
}
