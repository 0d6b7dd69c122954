//! Creates the topics that the options of a cluster name: those of `KAFKA_CREATE_TOPICS` and of a compose file.
//!
//! Invariant: an existing topic is not changed. As in the images, a topic that cannot be created does not end the start.

use crate::handle::LiveCluster;
use crate::history::HostHistoryEvent;
use kafkarium_command::{Command, Reply, TopicCommand};
use kafkarium_config::options::InitialTopic;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_protocol::error::ErrorCode;
use std::io;

impl LiveCluster {
    /// Creates the missing topics of the options, and emits a warning for each that fails. The cluster has to be ready.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub fn create_initial_topics(&self) -> io::Result<()> {
        let brokers = i16::try_from(self.inner.broker_ids().len()).expect("a small number");
        for InitialTopic { name, partitions, replicas, config } in self.inner.options.topics.clone() {
            let text = format!("the topic {name} is not created");
            let replicas = replicas.map(|count| count.min(brokers));
            let create = Command::Topic(TopicCommand::Create {
                name,
                partitions,
                replicas,
                assignment: None,
                config,
                if_not_exists: false,
            });

            // Each has a timeout of its own.
            let mut transport = TcpTransport::new(&self.internal_bootstrap_servers(), "kafkarium")?;
            if let Some(Reply::Failed { reason, error_code, .. }) = kafkarium_admin::run(&create, &mut transport)
                && error_code != Some(ErrorCode::TopicAlreadyExists)
            {
                self.inner.emit(HostHistoryEvent::Warning { text: format!("{text}: {reason}") });
            }
        }
        Ok(())
    }
}
