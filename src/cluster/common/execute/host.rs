//! What commands need of a host, with a trait for each role. A function of `execute` names the
//! roles that it uses. A host does what it is asked, without checking whether that makes sense.

use super::pipelines::PipelinesReport;
use super::{AwaitedMetadata, BrokerListCommandRow, CommandError, FaultEvent, HostIdentity};
use kafkarium_admin::Transport;
use kafkarium_base::groups::NamedMember;
use kafkarium_base::time::Instant;
use kafkarium_command::client_faults::ClientRequestCounts;
use kafkarium_command::predicate::{ClusterFacts, Count, PredicateResult, RecordMetric};
use kafkarium_command::{BrokerSelector, ClusterPredicate, Command, Reply};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::io::LogReader;
use kafkarium_faults::{FaultSet, FaultTarget, UndoStack};
use kafkarium_observer::observation::ClusterDiagnosisReport;
use kafkarium_protocol::ids::{BrokerId, DirectoryId, PartitionId};
use kafkarium_view::cluster_api::{Caller, ClusterReportScope};
use kafkarium_view::{PartitionDetailRequest, PartitionDetailView, TailUpdate, TopicTailRequest};
use kafkarium_workload::commands::WorkloadLauncher;
use std::sync::Arc;
use std::time::Duration;

/// What a broker's process does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerProcessRunState {
    Running,
    /// It is frozen, and continues later.
    Suspended,
    Ended,
}

/// How a broker's process is ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerStopMode {
    /// Controlled shutdown: it hands its partitions over.
    Stop,
    /// kill −9.
    Kill,
    /// Its machine loses power.
    PowerLoss {
        /// A simulated disk keeps none of its unsynced writes. A live one never does.
        loses_unsynced: bool,
    },
}

/// How long a host observes its cluster before a diagnosis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ObservationTime {
    /// Not at all: the present state is enough.
    Now,
    /// Until the trends of lags and high watermarks are known.
    Trends,
    /// For this long.
    For(Duration),
}

/// A host with all roles, which can execute any command.
pub trait ClusterCommandHost: HostQueries + HostLifecycle + HostClients + HostFaults {
    /// Executes commands that only this kind of host has, or refuses them: time, single messages,
    /// planted bugs. `None`: it is a command like any other.
    fn execute_host_command(&mut self, command: &Command) -> Option<Reply>;
}

/// The nodes of a cluster and their metadata. Nothing here changes them.
pub trait HostNodes {
    /// The brokers that a selector means now, or an error message if there is none. It waits for a
    /// leader that is about to be elected.
    ///
    /// # Errors
    /// A message if there is none.
    fn resolve_brokers(&mut self, selector: &BrokerSelector) -> Result<Vec<BrokerId>, String>;

    /// The newest metadata that a broker has; `None` if none runs.
    fn metadata_image(&mut self) -> Option<Arc<MetadataImage>>;

    /// What a broker's process does; `None` if there is no such broker.
    fn process_state(&mut self, id: BrokerId) -> Option<BrokerProcessRunState>;

    /// The id of a broker's log directory, and whether it was a voter when the cluster was made.
    fn directory_id(&mut self, id: BrokerId) -> Option<(DirectoryId, bool)>;

    /// The brokers and the dedicated controllers.
    fn node_ids(&mut self) -> Vec<BrokerId>;

    fn is_dedicated_controller(&self, id: BrokerId) -> bool;

    /// `controller.quorum.request.timeout.ms`.
    fn quorum_request_timeout_ms(&self) -> u64;

    /// The kind of this host, and the id of its cluster.
    fn identity(&self) -> HostIdentity;

    /// Every node with its state and counts, by id.
    fn list_nodes(&mut self) -> Vec<BrokerListCommandRow>;
}

/// What a host knows of partitions, groups and records. Nothing here changes them.
pub trait HostQueries: HostNodes {
    /// Queries the present state of the cluster. Offsets and groups outside the scope cost nothing,
    /// and may be out of date.
    fn query_state<T>(
        &mut self,
        scope: &ClusterReportScope,
        query: impl FnOnce(&dyn ClusterFacts) -> T,
    ) -> T;

    /// Evaluates a predicate on the present state of the cluster, and of its logs.
    fn evaluate(&mut self, predicate: &ClusterPredicate) -> PredicateResult;

    /// Counts records in the logs as they are now, for a metric that
    /// [`RecordMetric::is_counted_in_logs`]. It takes no cluster time.
    fn count_in_logs(&mut self, metric: RecordMetric) -> Count;

    /// The causes of the present problems.
    ///
    /// # Errors
    /// If nothing observes this cluster, or it cannot be observed for that time.
    fn diagnose(&mut self, time: ObservationTime) -> Result<ClusterDiagnosisReport, CommandError>;

    /// The brokers that refuse records because their real disk is full.
    fn brokers_with_full_disk(&mut self) -> Vec<BrokerId> {
        Vec::new()
    }

    /// What clients do with topics, and the accounts of the application with a name. The graph
    /// includes a group of that name even if it has no members.
    fn pipelines_report(&mut self, name: Option<&str>) -> PipelinesReport;

    /// The replicas of a partition as the Partition screen shows them, without a change of any
    /// console. `None`: there is no such partition.
    ///
    /// # Errors
    /// If nothing observes this cluster.
    fn partition_detail(
        &mut self,
        request: &PartitionDetailRequest,
    ) -> Result<Option<Box<PartitionDetailView>>, CommandError>;

    /// Reads from the store of a broker, also of one that is down. `None` if it has none that can
    /// be read.
    fn read_store<T: Send + 'static>(
        &mut self,
        id: BrokerId,
        read: impl FnOnce(&dyn LogReader) -> T + Send + 'static,
    ) -> Option<T>;

    /// Reads existing records, `max` at most, and waits for none.
    ///
    /// # Errors
    /// Why they cannot be read.
    fn read_records(
        &mut self,
        request: &TopicTailRequest,
        max: usize,
    ) -> Result<TailUpdate, String>;

    /// Reads or replaces what a `wait` has left for `topic describe`.
    fn with_awaited_metadata<T>(
        &mut self,
        access: impl FnOnce(&mut Option<AwaitedMetadata>) -> T,
    ) -> T;
}

/// Starts and ends the processes of brokers, and adds and removes brokers.
pub trait HostLifecycle: HostNodes {
    /// Checks and changes brokers in one step: no other such step and no start of a broker runs
    /// meanwhile. `change` must not start a broker, nor wait for a shutdown, a controller, an ISR
    /// or unfencing. A host that runs one command at a time needs no lock.
    fn with_lifecycle_lock<T>(&mut self, change: impl FnOnce(&mut Self) -> T) -> T {
        change(self)
    }

    /// Ends a broker's process; returns when it has ended.
    fn stop_broker(&mut self, id: BrokerId, mode: BrokerStopMode);

    /// Freezes a broker's process, or lets it continue.
    fn set_suspended(&mut self, id: BrokerId, is_suspended: bool);

    /// Ends a broker's process and gives it an empty disk.
    ///
    /// # Errors
    /// If its folder cannot be emptied.
    fn replace_disk(&mut self, id: BrokerId) -> Result<(), String>;

    /// Starts a broker's process, if it has none.
    ///
    /// # Errors
    /// A message if it cannot be started.
    fn start_broker(&mut self, id: BrokerId) -> Result<(), String>;

    /// Waits until a broker answers and is unfenced.
    ///
    /// # Errors
    /// Why it is not.
    fn wait_serving(&mut self, id: BrokerId) -> Result<(), CommandError>;

    /// Makes another broker and starts it.
    ///
    /// # Errors
    /// If there is no port or folder for it.
    fn add_broker(&mut self) -> Result<BrokerId, String>;

    /// Whether brokers may leave the cluster for good.
    ///
    /// # Errors
    /// Why not.
    fn check_removal_allowed(&self) -> Result<(), String> {
        Ok(())
    }

    /// Forgets a broker that has ended.
    ///
    /// # Errors
    /// If its folder cannot be removed.
    fn remove_broker(&mut self, id: BrokerId) -> Result<(), String>;
}

/// The clients of a cluster: our own, and those of other programs.
pub trait HostClients: HostNodes {
    /// The clients that commands start.
    fn workload_clients(&mut self) -> Box<dyn WorkloadLauncher + '_>;

    /// The program that waits for the present command.
    fn caller(&self) -> Caller {
        Caller::default()
    }

    /// A client for requests to the brokers.
    ///
    /// # Errors
    /// If no broker can be asked.
    fn new_transport(&mut self) -> Result<Box<dyn Transport + '_>, String>;

    /// Closes the connections of the clients that match a pattern, at one broker or at all. Returns
    /// their number.
    fn close_client_connections(&mut self, client: &str, broker: Option<BrokerId>) -> usize;

    /// The members of a group; `None` if the broker has not loaded it.
    fn group_members(&mut self, coordinator: BrokerId, group: &str) -> Option<Vec<NamedMember>>;

    /// Starts a rebalance without the evicted members.
    ///
    /// # Errors
    /// If the coordinator does not respond.
    fn force_rebalance(
        &mut self,
        coordinator: BrokerId,
        group: &str,
        evicted: Vec<Arc<str>>,
    ) -> Result<(), CommandError>;

    fn request_counts(&mut self) -> ClientRequestCounts;
}

/// The active faults, their effects, and their `undo`.
pub trait HostFaults: HostNodes + HostTime {
    /// Reads or changes the active faults. [`HostFaults::apply_faults`] gives a change its
    /// effect.
    fn with_faults<T>(&mut self, access: impl FnOnce(&mut FaultSet) -> T) -> T;

    /// Makes a link, disk, clock, certificate, user or consumer behave as the active faults
    /// describe it.
    ///
    /// # Errors
    /// If the cluster has no such target, or the brokers refuse.
    fn apply_faults(&mut self, target: &FaultTarget) -> Result<(), CommandError>;

    /// Adds the event of a command to the host's history. A simulated cluster reports each new
    /// fault by itself, because its plan injects faults too.
    fn report_fault_event(&mut self, _event: FaultEvent) {}

    fn with_undo_stack<T>(&mut self, access: impl FnOnce(&mut UndoStack) -> T) -> T;

    /// Damages data that a broker has stored. Returns what, if it is known.
    ///
    /// # Errors
    /// If there is nothing to damage.
    fn corrupt_data(
        &mut self,
        id: BrokerId,
        partition: Option<PartitionId>,
        offset: Option<i64>,
    ) -> Result<String, String>;
}

/// The cluster's clock, and waiting on it.
pub trait HostTime {
    /// The cluster's time.
    fn cluster_time(&self) -> Instant;

    /// Whether commands that need time have to fail. A simulated cluster advances its time for
    /// them.
    fn is_paused(&self) -> bool {
        false
    }

    /// Lets time pass until a predicate is true, for `within` at most.
    fn wait_until(&mut self, predicate: &ClusterPredicate, within: Duration) -> PredicateResult;

    /// Lets time pass. Returns false, and earlier, if [`HostTime::heal_count`] rises
    /// above `heals`.
    fn sleep_unless_healed(&mut self, time: Duration, heals: u64) -> bool;

    /// How often `heal` was called: `chaos` ends when the number rises.
    fn heal_count(&mut self) -> u64;

    /// Raises [`HostTime::heal_count`], on a host that can run `heal` beside `chaos`.
    fn interrupt_chaos(&mut self) {}
}
