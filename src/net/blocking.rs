//! Requests about SCRAM users. Any broker answers them, one after the other on a connection of their own.
//!
//! Invariants: a request is sent once; after a connection error the caller queries the result. A request that changes a
//! read-only cluster is not sent.

use super::config::ConnectionConfig;
use super::connection::{self, ConnectionActivityTracker, NegotiatedBrokerConnection};
use super::stall::STALL_TIMEOUT;
use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::messages::{RequestHeader, ResponseHeader};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Request, StrBytes};
use std::sync::Arc;
use tokio::runtime::Runtime;

/// Requests that change a cluster: AlterUserScramCredentials.
const MUTATING_API_KEYS: [i16; 1] = [51];
/// The first version of a request's header that has tagged fields.
const FLEXIBLE_HEADER: i16 = 2;

/// A blocking connection to one broker that sends one request at a time.
pub struct BlockingConnection {
    runtime: Runtime,
    connection: NegotiatedBrokerConnection,
    config: Arc<ConnectionConfig>,
    correlation_id: i32,
}

impl BlockingConnection {
    /// Connects to a broker.
    ///
    /// # Errors
    /// Why no broker accepts us.
    pub fn open(config: ConnectionConfig) -> Result<BlockingConnection, String> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| error.to_string())?;
        let config = Arc::new(config);
        let tracker = ConnectionActivityTracker::without_driver();
        let (address, connection) =
            runtime.block_on(connection::open_first_reachable(config.addresses.clone(), &config, &tracker));
        let connection = connection.map_err(|failure| format!("{address}: {failure}"))?;
        Ok(BlockingConnection { runtime, connection, config, correlation_id: 0 })
    }

    /// How to reach the cluster.
    pub fn config(&self) -> &ConnectionConfig {
        &self.config
    }

    /// Sends a request in the newest version that both sides support.
    ///
    /// # Errors
    /// Why there is no readable response.
    pub fn send_and_receive<R: Request>(&mut self, request: &R) -> Result<R::Response, String> {
        let name = std::any::type_name::<R>().rsplit("::").next().unwrap_or_default().trim_end_matches("Request");
        if self.config.is_read_only && MUTATING_API_KEYS.contains(&R::KEY) {
            return Err(format!("read-only: {name} is not sent"));
        }
        let known = self
            .connection
            .api_version_range(R::KEY)
            .filter(|(min, max)| *min <= R::VERSIONS.max && *max >= R::VERSIONS.min);
        let Some((_, newest)) = known else { return Err(format!("the cluster does not serve {name}")) };
        let version = newest.min(R::VERSIONS.max);
        self.correlation_id += 1;
        let frame = encode_frame(request, version, self.correlation_id, &self.config.client_id)
            .map_err(|error| error.to_string())?;
        let mut exchange = std::pin::pin!(self.connection.exchange(&frame));
        let response = self.runtime.block_on(async {
            if let Ok(response) = tokio::time::timeout(STALL_TIMEOUT, &mut exchange).await {
                return response;
            }
            self.config.on_stall.inspect(|on_stall| on_stall(&format!("the cluster has not answered {name}")));
            exchange.await
        });
        let response = response.map_err(|failure| failure.to_string())?;
        decode_response::<R>(response, version).map_err(|error| format!("the answer to {name} cannot be read: {error}"))
    }
}

/// A request as bytes, its length first.
fn encode_frame<R: Request>(
    request: &R,
    version: i16,
    correlation_id: i32,
    client_id: &str,
) -> Result<Bytes, impl std::fmt::Display> {
    let header = RequestHeader::default()
        .with_request_api_key(R::KEY)
        .with_request_api_version(version)
        .with_correlation_id(correlation_id)
        .with_client_id(Some(StrBytes::from_string(client_id.to_owned())));
    let mut body = BytesMut::new();
    let header_version = R::header_version(version).min(FLEXIBLE_HEADER);
    let encoded = header.encode(&mut body, header_version).and_then(|()| request.encode(&mut body, version));
    encoded.map(|()| {
        let mut frame = BytesMut::with_capacity(body.len() + 4);
        frame.put_i32(i32::try_from(body.len()).expect("a small request"));
        frame.extend_from_slice(&body);
        frame.freeze()
    })
}

fn decode_response<R: Request>(mut frame: Bytes, version: i16) -> Result<R::Response, impl std::fmt::Display> {
    ResponseHeader::decode(&mut frame, <R::Response as HeaderVersion>::header_version(version))
        .and_then(|_| R::Response::decode(&mut frame, version))
}
