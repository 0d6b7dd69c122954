//! Creates the topics that the options of a cluster name: those of `KAFKA_CREATE_TOPICS` and of a
//! compose file.
//!
//! Invariants: an existing topic is not changed, and each difference is named. As in the images, a
//! topic that cannot be created does not end the start.

use crate::handle::LiveCluster;
use crate::history::HostHistoryEvent;
use kafkarium_admin::{TopicDifference, find_topic_differences};
use kafkarium_command::{Command, Reply, TopicCommand};
use kafkarium_config::options::InitialTopic;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_protocol::error::ErrorCode;
use std::io;

/// What has happened to the topics of the options, a sentence each.
#[derive(Debug, Default)]
pub struct InitialTopicsReport {
    /// The topics that are created.
    pub notices: Vec<String>,
    /// The topics that cannot be created, or exist and differ.
    pub warnings: Vec<String>,
}

impl LiveCluster {
    /// Gives existing topics a remembered cleanup policy, creates the missing topics of the
    /// options, and emits the warnings of its report. The cluster has to be ready.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub fn create_initial_topics(&self) -> io::Result<InitialTopicsReport> {
        let brokers = i16::try_from(self.inner.broker_ids().len()).expect("a small number");
        let mut report = InitialTopicsReport::default();
        report.warnings.extend(self.keep_remembered_policy());

        for InitialTopic { name, partitions, replicas, config } in self.inner.options.topics.clone()
        {
            let replicas = replicas.map(|count| count.min(brokers));
            let create = TopicCommand::Create {
                name: name.clone(),
                partitions,
                replicas,
                assignment: None,
                config,
                if_not_exists: false,
            };

            // Each has a timeout of its own.
            let mut transport = TcpTransport::new(&self.internal_bootstrap_servers(), "kafkarium")?;
            match kafkarium_admin::run(&Command::Topic(create.clone()), &mut transport)
                .expect("a command for any cluster")
            {
                Reply::Done { text, .. } => report.notices.push(text),
                Reply::Failed { error_code: Some(ErrorCode::TopicAlreadyExists), .. } => {
                    report.warnings.extend(compare_existing_topic(&name, &create, &mut transport));
                }
                Reply::Failed { reason, .. } => {
                    report.warnings.push(format!("the topic {name} is not created: {reason}"))
                }
            }
        }

        for text in &report.warnings {
            self.inner.emit(HostHistoryEvent::Warning { text: text.clone() });
        }
        Ok(report)
    }
}

/// A warning for each difference between an existing topic and the command that would create it.
fn compare_existing_topic(
    name: &str,
    create: &TopicCommand,
    transport: &mut TcpTransport,
) -> Vec<String> {
    let describe = |difference: &TopicDifference| {
        format!(
            "the topic {name} exists already, and has {difference}: {}",
            difference.remedy(name)
        )
    };
    match find_topic_differences(create, transport) {
        Ok(differences) => differences.iter().map(describe).collect(),
        Err(error) => vec![format!(
            "the topic {name} exists already, and cannot be compared: {}",
            error.reason
        )],
    }
}
