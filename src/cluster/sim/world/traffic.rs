//! Counts what the clients of a simulated cluster write and read, for all brokers together.
//!
//! Invariant: the counts depend only on the run, so the same run gives the same views.
//!
//! Not here: applications (`observer/pipelines`).

use super::{World, wall_time};
use kafkarium_base::time::Instant;
use kafkarium_command::client_faults::ClientRequestCounts;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::io::RequestKey;
use kafkarium_engine::observe::EventKind;
use kafkarium_observer::client_counters::{
    ClientTrafficCounters, ConnectionTrafficReport, ResponseContext,
};
use kafkarium_observer::client_errors::ClientErrorLog;
use kafkarium_observer::observation::ClusterTime;
use kafkarium_observer::observation::client_traffic::ObservedClientTraffic;
use kafkarium_observer::subscriptions::GroupSubscriptions;
use kafkarium_protocol::codec::{Request, RequestHeader, Response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId, PartitionId};
use kafkarium_view::ViewTimeMode;

/// How often the counts are combined, in virtual milliseconds.
const AGGREGATE_INTERVAL_MS: u64 = 100;

/// Counts what the clients of a simulated cluster write and read.
#[derive(Debug, Clone, Default)]
pub(super) struct SimClientTrafficCounter {
    counters: ClientTrafficCounters,
    /// The last reports of the connections that have closed since the counts were combined.
    closed: Vec<ConnectionTrafficReport>,
    flows: ObservedClientTraffic,
    subscriptions: GroupSubscriptions,
    pub(super) errors: ClientErrorLog,
    next_aggregate_at: Instant,
    requests: ClientRequestCounts,
}

impl SimClientTrafficCounter {
    fn update_traffic_flows(&mut self, now: Instant, has_fault: bool) {
        let moment = ClusterTime {
            at_ms: now.as_millis(),
            wall_ms: wall_time(now).0,
            clock: ViewTimeMode::default(),
        };
        let mut reports = std::mem::take(&mut self.closed);
        reports.append(&mut self.counters.take_reports(now));
        self.flows.apply_counts(&reports, |_| None, &moment, has_fault);

        // A simulated producer has no process, so its own requests decide its application.
        self.flows.name_producers(&MetadataImage::default(), Vec::new);
        self.next_aggregate_at = now.plus_millis(AGGREGATE_INTERVAL_MS);
    }

    /// A connection was closed.
    pub(super) fn on_connection_closed(&mut self, connection: ConnectionId) {
        self.closed.extend(self.counters.on_connection_closed(connection));
    }
}

impl World {
    /// A client's request reaches its broker.
    pub(super) fn count_request(
        &mut self,
        broker: BrokerId,
        key: RequestKey,
        header: &RequestHeader,
        request: &Request,
    ) {
        let Some(broker) = self.nodes.get(&broker).and_then(|node| node.broker.as_ref()) else {
            return;
        };
        self.traffic.requests.record(header);
        self.traffic.counters.on_request(key, header, request, broker.metadata_image(), self.now);
        if self.now >= self.traffic.next_aggregate_at {
            self.traffic.update_traffic_flows(self.now, self.has_fault());
            self.traffic.subscriptions.keep_start_offsets(&self.traffic.flows, self.now);
        }
    }

    fn has_fault(&self) -> bool {
        self.faults.active(self.now).next().is_some()
    }

    /// A broker sends a response; `None`: the client wants none. `repeated` are the partitions
    /// whose batch it has acknowledged before.
    pub(super) fn count_response(
        &mut self,
        broker: BrokerId,
        key: RequestKey,
        response: Option<&Response>,
        repeated: &[PartitionId],
    ) {
        let Some(running) = self.nodes.get(&broker).and_then(|node| node.broker.as_ref()) else {
            return;
        };

        let image = running.metadata_image();
        let now = self.now;
        let cx = ResponseContext { broker, image, now, wall_ms: wall_time(now).0, repeated };
        let counted = self.traffic.counters.on_response(key, response, cx);
        for error in counted.errors {
            self.traffic.errors.record(error, now);
        }
        if let Some(observed) = &mut self.observed_deletions {
            observed.extend(counted.deletions);
        }
    }

    /// A broker has a response, which may follow the deletion of a group's offsets.
    pub(super) fn track_deleted_offsets(&mut self, id: BrokerId, response: &Response) {
        if let Response::OffsetDelete(_) = response
            && let Some(broker) = self.nodes.get(&id).and_then(|node| node.broker.as_ref())
        {
            self.traffic.subscriptions.on_offsets_deleted(broker);
        }
    }

    /// A broker reports an event, which may change the subscription of a group.
    pub(super) fn track_subscriptions(&mut self, id: BrokerId, kind: &EventKind) {
        if let EventKind::Group(event) = kind
            && let Some(broker) = &self.nodes[&id].broker
        {
            self.traffic.subscriptions.on_event(event, broker, self.now);
        }
    }

    pub(crate) fn subscriptions(&self) -> &GroupSubscriptions {
        &self.traffic.subscriptions
    }

    pub(crate) fn client_errors(&self) -> &ClientErrorLog {
        &self.traffic.errors
    }

    pub(crate) fn request_counts(&self) -> &ClientRequestCounts {
        &self.traffic.requests
    }

    /// What clients write and read.
    pub(crate) fn client_traffic(&self) -> ObservedClientTraffic {
        let mut traffic = self.traffic.clone();
        traffic.update_traffic_flows(self.now, self.has_fault());
        traffic.flows
    }
}
