//! A service in librdkafka for `kafkarium check`, which is the test program itself.
//! `tests/services` has the other clients.

use super::child_process::EXIT_TIMEOUT;
use super::kafkarium_command;
use super::runner::{Ended, RunToEnd};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::message::Headers;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::util::Timeout;
use rdkafka::{ClientConfig, Message};
use std::path::Path;
use std::process::Command;

/// Names the variant of the service.
const VARIANT: &str = "CHECKED_SERVICE";

/// Runs the service until it is killed, if a check has started this process.
pub fn run_service_if_started() {
    let (Ok(variant), Ok(bootstrap)) =
        (std::env::var(VARIANT), std::env::var("KAFKA_BOOTSTRAP_SERVERS"))
    else {
        return;
    };

    // It leaves the check's process group, as wrappers such as `timeout` do, and ends by itself if
    // the check fails to kill it.
    rustix::process::setpgid(None, None).expect("a new process group");
    std::thread::spawn(|| {
        std::thread::sleep(EXIT_TIMEOUT);
        std::process::exit(1);
    });

    let config = || ClientConfig::new().set("bootstrap.servers", &bootstrap).clone();
    let mut consuming = config();
    consuming
        .set("group.id", "billing")
        .set("enable.auto.commit", "false")
        .set("auto.offset.reset", "earliest");
    let consumer: BaseConsumer = consuming.create().expect("a consumer");
    let producer: BaseProducer =
        config().set("enable.idempotence", "true").create().expect("a producer");
    let topics: &[&str] = if variant == "looks-up" { &["orders", "prices"] } else { &["orders"] };
    consumer.subscribe(topics).expect("subscribed");
    for order in consumer.iter().flatten().filter(|record| record.topic() == "orders") {
        // The next commit makes up for one that fails.
        let commit = || drop(consumer.commit_message(&order, CommitMode::Sync));
        if variant == "commits-first" {
            commit();
        }
        let header = order.headers().map(|headers| headers.get(0).value.expect("a value"));
        let invoice = BaseRecord::<(), [u8]>::to("invoices")
            .payload(header.or(order.payload()).expect("a value"));
        producer.send(invoice).expect("queued");
        if variant == "flush-timeout" {
            // Longer than the interval of automatic commits.
            let _ = producer.flush(std::time::Duration::from_secs(8));
        } else {
            producer.flush(Timeout::Never).expect("sent");
        }
        commit();
    }
}

/// `kafkarium check` with these options, up to the command of the service.
pub fn check(home: &Path, options: &str) -> Command {
    let mut command = kafkarium_command(home);
    command.env("KAFKARIUM_RECORDINGS", home);
    let topics: &[&str] =
        if options.contains("--init") { &[] } else { &["--reads=orders", "--writes=invoices"] };
    command.arg("check").args(topics).args(options.split_whitespace()).arg("--");
    command
}

/// Checks a variant of the service. The service is the calling test in a process of its own, so
/// that test has to begin with [`run_service_if_started`].
pub fn check_service(home: &Path, variant: &str, options: &str) -> Ended {
    let test = std::thread::current().name().expect("a test's thread has its name").to_owned();
    let mut command = check(home, options);
    command.env(VARIANT, variant).arg(std::env::current_exe().expect("this program"));
    command.args(["--exact", &test]).run_to_end()
}
