//! Sends the requests that a broker answers from ZooKeeper.
//!
//! While ZooKeeper is down, each of them blocks one of the broker's request threads
//! (`KafkaZkClient.retryRequestsUntilConnected`), also after its connection has closed. Eight of
//! them stop a broker that would otherwise keep taking writes.
//!
//! Invariant: all clients of one [`ConnectionConfig`] together have at most one such request
//! unanswered at each broker address. Its connection has a thread of its own, so that it outlives a
//! client that gives up. A request whose client gives up before its turn is never sent.

use crate::address::BrokerAddress;
use crate::config::ConnectionConfig;
use crate::connection::{
    self, ClientTransportEvent, ConnectError, ConnectionActivityTracker, ConnectionCloseReason,
    UnsentClientRequest,
};
use crate::zookeeper::{QueuedRequest, ZooKeeperBroker, ZooKeeperConnections};
use kafkarium_client::{ClientRequestError, ClientRequestErrorKind, ClientRequestResult};
use kafkarium_protocol::codec::Request;
use std::io;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// A connection without requests is closed after this long.
const IDLE_TIMEOUT: Duration = Duration::from_mins(2);

/// Sends a request once the broker has answered all earlier ones, and waits without a limit.
pub(crate) async fn send(
    config: &ConnectionConfig,
    broker: &ZooKeeperBroker,
    request: Request,
) -> ClientRequestResult {
    loop {
        let queue = match queue_of(config, broker) {
            Ok(queue) => queue,
            Err(error) => return failure(&broker.address, error),
        };

        // A connection that ends drops the requests that it has not sent, and the next takes them.
        let (result, receiver) = oneshot::channel();
        if queue.send(QueuedRequest { request: request.clone(), result }).await.is_ok()
            && let Ok(result) = receiver.await
        {
            return result;
        }
    }
}

fn failure(address: &BrokerAddress, cause: impl std::fmt::Display) -> ClientRequestResult {
    ClientRequestResult::Failed(ClientRequestError::connection_failed(format!(
        "{address}: {cause}"
    )))
}

/// The queue of a broker's connection, which is opened if there is none.
fn queue_of(
    config: &ConnectionConfig,
    broker: &ZooKeeperBroker,
) -> io::Result<mpsc::Sender<QueuedRequest>> {
    let mut queues = config.zookeeper.0.lock();
    queues.retain(|_, queue| !queue.is_closed());
    if let Some(queue) = queues.get(&broker.peer) {
        return Ok(queue.clone());
    }

    // The thread must not keep its own queue open.
    let config = ConnectionConfig { zookeeper: ZooKeeperConnections::default(), ..config.clone() };
    let address = broker.address.clone();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (queue, mut receiver) = mpsc::channel::<QueuedRequest>(1);
    std::thread::Builder::new().name("zookeeper requests".to_owned()).spawn(move || {
        let mut current = receiver.blocking_recv();
        let ended = runtime.block_on(serve_queue(&address, &config, &mut current, receiver));
        if let (Err(error), Some(unanswered)) = (ended, current) {
            let kind = match error.kind {
                ConnectionCloseReason::OtherCluster => ClientRequestErrorKind::OtherCluster,
                _ => ClientRequestErrorKind::Connection,
            };
            let error = ClientRequestError::new(kind, format!("{address}: {error}"));
            let _ = unanswered.result.send(ClientRequestResult::Failed(error));
        }
    })?;

    queues.insert(broker.peer, queue.clone());
    Ok(queue)
}

/// Sends `current`, and then each request of the queue after the response to the one before. If the
/// connection fails, `current` is the request that has no response.
async fn serve_queue(
    address: &BrokerAddress,
    config: &ConnectionConfig,
    current: &mut Option<QueuedRequest>,
    mut queue: mpsc::Receiver<QueuedRequest>,
) -> Result<(), ConnectError> {
    let tracker = ConnectionActivityTracker::without_driver();
    let mut opened = connection::open(address, config, tracker.clone()).await?;
    opened.diverts_to = None;

    let (requests, unsent) = mpsc::unbounded_channel();
    let (event_sender, mut events) = mpsc::unbounded_channel();
    let one_at_a_time = async {
        while let Some(queued) = current.as_ref() {
            if !queued.result.is_closed() {
                let request = queued.request.clone();
                let _ =
                    requests.send(UnsentClientRequest { call: 0, request, expects_response: true });
                if let Some(ClientTransportEvent::Completed { result, .. }) = events.recv().await
                    && let Some(answered) = current.take()
                {
                    let _ = answered.result.send(result);
                }
            }
            *current = tokio::time::timeout(IDLE_TIMEOUT, queue.recv()).await.ok().flatten();
        }
    };

    let connection =
        connection::run_connection(&mut opened, address, config, unsent, &event_sender, tracker);
    tokio::select! {
        ended = connection => ended,
        () = one_at_a_time => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TcpClientDriver;
    use bytes::Bytes;
    use kafka_protocol::messages::ApiVersionsResponse;
    use kafka_protocol::messages::api_versions_response::ApiVersion;
    use kafkarium_client::{
        Client, ClientStateMachineOutput, DestinationBroker, OutgoingClientRequest,
    };
    use kafkarium_protocol::api::ApiKey;
    use kafkarium_protocol::codec::{self, Response};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    /// Each request that waits for ZooKeeper. A message lets it answer, and a drop closes its
    /// connection.
    type BlockedRequests = mpsc::UnboundedSender<oneshot::Sender<()>>;

    async fn serve_fake_broker(mut stream: TcpStream, blocked: BlockedRequests) -> Option<()> {
        loop {
            let mut frame = vec![0; stream.read_u32().await.ok()? as usize];
            stream.read_exact(&mut frame).await.ok()?;
            let (header, request) = codec::decode_request(Bytes::from(frame)).expect("a request");

            let response = if request.api() == ApiKey::ApiVersions {
                let apis = [ApiKey::Metadata, ApiKey::DescribeClientQuotas];
                let keys = apis.map(|api| ApiVersion::default().with_api_key(api.key()));
                Response::ApiVersions(ApiVersionsResponse::default().with_api_keys(keys.to_vec()))
            } else {
                let (release, released) = oneshot::channel();
                blocked.send(release).ok()?;
                released.await.ok()?;
                Response::DescribeClientQuotas(Default::default())
            };
            let frame = codec::encode_response(&header, &response).expect("it encodes");
            stream.write_all(&frame.to_bytes()).await.ok()?;
        }
    }

    struct OneRequest(Option<OutgoingClientRequest>, Option<ClientRequestResult>);

    impl Client for OneRequest {
        fn poll(&mut self, _: u64) -> ClientStateMachineOutput {
            let requests = Vec::from_iter(self.0.take());
            ClientStateMachineOutput { requests, ..ClientStateMachineOutput::default() }
        }

        fn on_result(&mut self, _: u64, _: u64, result: ClientRequestResult) {
            self.1 = Some(result);
        }
    }

    /// Whether a new client gets the quotas.
    async fn describes_quotas(config: ConnectionConfig, timeout_ms: u64) -> bool {
        let request = Request::DescribeClientQuotas(Default::default());
        let to = DestinationBroker::Any;
        let call = OutgoingClientRequest { id: 1, to, request, timeout_ms, expects_response: true };

        let mut driver = TcpClientDriver::from_config(OneRequest(Some(call), None), config);
        while driver.client.1.is_none() {
            driver.step(Duration::from_secs(1)).await;
        }
        matches!(driver.client.1, Some(ClientRequestResult::Response(_)))
    }

    #[tokio::test]
    async fn the_next_request_follows_only_a_response_or_a_closed_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        let config = ConnectionConfig::plaintext(&address, "test").expect("an address");
        let (sender, mut blocked) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve_fake_broker(stream, sender.clone()));
            }
        });

        let scenario = async {
            for is_answered in [true, false] {
                let first = tokio::spawn(describes_quotas(config.clone(), 60_000));
                let release = blocked.recv().await.expect("the first request");
                first.abort();
                for _ in 0..5 {
                    assert!(!describes_quotas(config.clone(), 50).await);
                }
                assert!(blocked.is_empty(), "a second request thread is blocked");

                let next = tokio::spawn(describes_quotas(config.clone(), 60_000));
                if is_answered {
                    release.send(()).expect("it waits");
                } else {
                    drop(release);
                }
                blocked.recv().await.expect("the next request").send(()).expect("it waits");
                assert!(next.await.expect("no panic"));
            }
        };
        tokio::time::timeout(Duration::from_mins(1), scenario).await.expect("it ends");
    }
}
