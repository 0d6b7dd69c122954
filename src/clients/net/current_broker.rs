//! Lets a reader of a topic begin with a broker that is not cut off.
//!
//! A leader that was cut off and replaced still serves its old log, in which records that its
//! successor has acknowledged are missing.
//!
//! Not here: whose metadata counts (`kafkarium_admin::current_metadata`).

use crate::address::BrokerAddress;
use crate::config::ConnectionConfig;
use crate::tcp_transport::TcpTransport;
use kafkarium_admin::current_metadata::fetch_current_metadata;

impl ConnectionConfig {
    /// The configuration with a broker first whose metadata of a topic is current. If the brokers
    /// cannot be compared, it stays as it is, and the reader reports why they do not answer.
    pub async fn with_current_broker_first(mut self, topic: &str) -> ConnectionConfig {
        let config = ConnectionConfig { on_stall: None, ..self.clone() };
        let topic = topic.to_owned();

        // The transport blocks, and a caller that ends must not have to wait for it.
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let search = move || drop(sender.send(find_current_broker(config, &topic)));
        if std::thread::Builder::new().name("metadata".to_owned()).spawn(search).is_ok()
            && let Ok(Some(address)) = receiver.await
        {
            self.addresses.retain(|other| *other != address);
            self.addresses.insert(0, address);
        }
        self
    }
}

/// The address of a broker with current metadata, if the first one that answers is behind.
fn find_current_broker(config: ConnectionConfig, topic: &str) -> Option<BrokerAddress> {
    let mut transport = TcpTransport::from_config(config).ok()?;
    let source = fetch_current_metadata(topic, &mut transport).ok()?.source?;
    Some(BrokerAddress { host: source.host.to_string(), port: u16::try_from(source.port).ok()? })
}
