//! Turns snapshots and events of brokers, and the actions of the host, into what the console draws.
//!
//! A host owns one [`Observer`] and feeds it: the time ([`Observer::set_time`]) a few dozen times
//! per second, a snapshot of each broker ([`Observer::apply_snapshot`]) a few times per second,
//! every event ([`Observer::apply_event`]), and its own actions ([`Observer::set_broker_state`],
//! [`Observer::record_host_event`], [`Observer::set_faults`]). It gets a [`ClusterView`] from
//! [`Observer::view`], and also effects of commands, completions, conditions, and the brokers that
//! an argument such as `leader of orders-0` means.
//!
//! # Parts
//!
//! Each part owns the state of one subject, and only its methods change it. The observer has no
//! other state.
//!
//! | part | module | subject |
//! |---|---|---|
//! | `HostInfo` | `host_info` | the cluster's name, configuration and addresses, and whether it is attached |
//! | `ObservedTimeline` | `timeline` | the time, the events, the strips of stalls and traffic, and the charts of clients |
//! | `ObservedBrokers` | `brokers` | processes, liveness, outages, and the anomalies and losses of disks and links |
//! | `ObservedController` | `brokers/controller` | the active controller, and the history of the quorum |
//! | `ObservedMetadata` | `metadata` | the newest metadata image |
//! | `ObservedPartitions` | `partitions` | partitions and topics, with their totals and orders |
//! | `ObservedElections` | `partitions/elections` | uncommitted and unclean elections of leaders |
//! | `PartitionDetailTracker` | `partitions/detail` | the logs of the selected partition, and truncations |
//! | `ObservedCoordinators` | `clients/coordinators` | groups with their lag, and transactional ids |
//! | `ObservedClients` | `clients` | the traffic, the accounts and the errors of clients |
//! | `Coverage` | `coverage` | the values of an attached cluster that are awaited, old or refused |
//! | `ObservedFaults` | `active_faults` | the injected faults, and the host's reports of links |
//! | `ObservedLedger` | `ledger` | acknowledged records, and their losses |
//! | `ObservedLosses` | `losses` | the elections that have lost them |
//! | `ObservedOutages` | `outages` | the times in which partitions acknowledge no writes |
//! | `RuleChecks` | `rule_checks` | the rules of replication |
//! | `SnapshotPlanner` | `snapshot_planner` | what the next snapshots contain |
//! | `ChangeTracker` | `changes` | what has changed since the last view |
//!
//! The observer's methods coordinate: `inputs`, `events/describe` and `attached` pass the host's
//! reports to the parts, and `views` and `queries` answer it. `recording/stored_state` has the
//! names that the parts' values have in a file.
//!
//! # Readers
//!
//! Code that combines several parts belongs to a reader: a struct of shared references to the parts
//! that it needs, made for one call. So it cannot change anything, and its fields show what its
//! results depend on. `Diagnoser` finds causes, `Explainer` lists the steps from a cause to its
//! effect, and `Forecaster` predicts the effect of a command. The readers that build a piece of a
//! view are named after it, such as `QuorumReader`.
//!
//! Invariants: snapshots determine what is shown; events add times and reasons. The cost of a view
//! depends on its window, not on the size of the cluster. A dead broker keeps its last state,
//! marked as old. Memory is bounded by ring buffers.
//!
//! Not here: threads and clocks (the host passes the time), and drawing (`tui`).

pub mod active_faults;
mod attached;
mod brokers;
mod changes;
mod clients;
mod coverage;
mod diagnosis;
mod events;
mod explain;
mod forecast;
mod health;
mod host_info;
mod inputs;
mod io_anomalies;
mod ledger;
mod links;
mod longest_outages;
mod losses;
mod metadata;
mod outages;
mod partitions;
mod polled_settings;
mod queries;
mod recording;
mod report;
mod rule_checks;
pub(crate) mod shared_map;
mod snapshot_planner;
#[cfg(test)]
mod tests;
mod timeline;
mod views;

pub use crate::pipelines::client_traffic;
pub use active_faults::NetworkLinkReport;
pub use broker::DiskUsage;
pub use brokers::polled::{BrokerContact, BrokerListing, PolledBrokerStatus};
pub use clients::coordinators::coordinator_pseudo_partition;
pub use clients::{groups, shares};
pub use coverage::{Freshness, GroupCoverage, KnownLogValues, OldOffsets};
pub use diagnosis::ClusterDiagnosisReport;
pub use host_info::ObservedClusterInfo;
pub use io_anomalies::HostDelays;
pub use kafkarium_view::ClusterTime;
pub use longest_outages::OutageTimes;
pub use partitions::commits::{CommittedEpochs, CommittedLog};
pub use polled_settings::polled_topic_setting;
pub use queries::{partition_facts, producer_facts};
pub use recording::{file, recorder};
pub use timeline::HostEventDescription;

use brokers::{ObservedBrokers, broker, disk_loss};
use clients::coordinators;
use events::{describe, event_ring, metadata_text};
use partitions::{ObservedPartitions, detail, partition, topics};

use active_faults::ObservedFaults;
use brokers::controller::ObservedController;
use changes::ChangeTracker;
use clients::ObservedClients;
use coordinators::ObservedCoordinators;
use coverage::Coverage;
use detail::PartitionDetailTracker;
use host_info::HostInfo;
use ledger::ObservedLedger;
use losses::ObservedLosses;
use metadata::ObservedMetadata;
use outages::ObservedOutages;
use partitions::elections::ObservedElections;
use rule_checks::RuleChecks;
use snapshot_planner::SnapshotPlanner;
use std::sync::Arc;
use timeline::ObservedTimeline;

/// Builds the observed state of a cluster from the brokers' snapshots and events and the host's
/// actions, and produces the console's views. A clone continues independently.
#[derive(Debug, Clone)]
pub struct Observer {
    host: HostInfo,
    timeline: ObservedTimeline,
    brokers: ObservedBrokers,
    controller: ObservedController,
    metadata: ObservedMetadata,
    partitions: ObservedPartitions,
    elections: ObservedElections,
    log_details: PartitionDetailTracker,
    coordinators: ObservedCoordinators,
    clients: ObservedClients,
    coverage: Coverage,
    faults: ObservedFaults,
    ledger: ObservedLedger,
    losses: ObservedLosses,
    outages: ObservedOutages,
    rules: RuleChecks,
    planner: SnapshotPlanner,
    changes: ChangeTracker,
}

impl Observer {
    /// An observer that knows only which brokers there are.
    pub fn new(setup: ObservedClusterInfo) -> Observer {
        Observer::empty(Arc::new(setup), false)
    }

    fn empty(setup: Arc<ObservedClusterInfo>, is_attached: bool) -> Observer {
        Observer {
            brokers: ObservedBrokers::new(&setup.brokers),
            host: HostInfo::new(setup, is_attached),
            timeline: ObservedTimeline::default(),
            controller: ObservedController::new(is_attached),
            metadata: ObservedMetadata::default(),
            partitions: ObservedPartitions::default(),
            elections: ObservedElections::default(),
            log_details: PartitionDetailTracker::default(),
            coordinators: ObservedCoordinators::default(),
            clients: ObservedClients::default(),
            coverage: if is_attached { Coverage::for_polls() } else { Coverage::default() },
            faults: ObservedFaults::default(),
            ledger: ObservedLedger::default(),
            losses: ObservedLosses::default(),
            outages: ObservedOutages::default(),
            rules: RuleChecks::default(),
            planner: SnapshotPlanner::default(),
            changes: ChangeTracker::default(),
        }
    }
}
