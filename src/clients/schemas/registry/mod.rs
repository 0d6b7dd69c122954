//! The schema registry: schemas with their subjects and ids. It stores them in the topic
//! `_schemas`, so they survive what the cluster survives, and another registry can continue with
//! them.
//!
//! Invariants: readers see exactly what has been read back from the topic. A change is acknowledged
//! when it has been read back. Changes are decided one at a time. A query works on a snapshot and
//! holds no lock, so it delays no other request.
//!
//! Not here: authentication (`http`).

mod error;
mod index;
mod records;
mod request;
mod state;
mod topic_client;

pub use error::RegistryError;
pub use records::{SchemaVersion, SchemasTopicKey, SchemasTopicRecord};
pub use request::{RegisterSchemaRequest, SoftDeleteFilter, without_default_context};
pub use state::{
    LENIENT, PlannedRegistryWrite, RegistryMode, RegistryState, SubjectConfig,
    compatibility_policy_name,
};

use crate::CompatibilityLevel;
use error::registry_error;
use kafkarium_net::config::ConnectionConfig;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};
use topic_client::{SchemaTopicWrite, SchemasTopicThread};

pub(crate) const SCHEMAS_TOPIC: &str = "_schemas";
/// The largest request to the registry, in bytes: the largest schema with its escape sequences.
pub const REQUEST_BYTES_MAX: usize = 8 << 20;
/// How long a request waits until the topic is read, or a change is written.
const STORE_TIMEOUT: Duration = Duration::from_secs(15);

/// The state that was read from the topic.
#[derive(Default)]
struct ReplayedRegistry {
    /// Queries share it. A record that arrives during a query changes a copy.
    state: Arc<RegistryState>,
    /// The next record's offset.
    next_offset: i64,
    /// Whether all records from before the start were read.
    is_caught_up: bool,
    /// The current error.
    error: Option<String>,
}

/// The state that the threads share.
#[derive(Default)]
struct SharedSchemaRegistryState {
    replayed: Mutex<ReplayedRegistry>,
    changed: Condvar,
}

impl SharedSchemaRegistryState {
    /// Waits for a condition.
    fn wait_until(
        &self,
        condition: impl Fn(&ReplayedRegistry) -> bool,
    ) -> Result<MutexGuard<'_, ReplayedRegistry>, RegistryError> {
        let until = Instant::now() + STORE_TIMEOUT;
        let mut replayed = self.replayed.lock();
        while !condition(&replayed) {
            let left = until.saturating_duration_since(Instant::now());
            if left.is_zero() {
                let reason =
                    replayed.error.clone().map(|reason| format!(": {reason}")).unwrap_or_default();
                return Err(registry_error(
                    50002,
                    format!("the topic {SCHEMAS_TOPIC} does not answer{reason}"),
                ));
            }

            self.changed.wait_for(&mut replayed, left);
        }
        Ok(replayed)
    }
}

/// A registry of a cluster, until it is dropped.
pub struct SchemaRegistry {
    shared: Arc<SharedSchemaRegistryState>,
    store: SchemasTopicThread,
    connection: ConnectionConfig,
    /// Locked by the current change.
    write_lock: Mutex<()>,
}

impl SchemaRegistry {
    /// Starts to read the schemas of a cluster. Creates their topic if it is missing, with this
    /// replication factor.
    ///
    /// # Errors
    /// If the operating system cannot start a thread.
    pub fn open(mut connection: ConnectionConfig, replicas: i16) -> io::Result<SchemaRegistry> {
        connection.client_id = topic_client::CLIENT_ID.to_owned();
        let shared = Arc::new(SharedSchemaRegistryState::default());
        let store = SchemasTopicThread::start(connection.clone(), replicas, Arc::clone(&shared))?;
        Ok(SchemaRegistry { shared, store, connection, write_lock: Mutex::default() })
    }

    /// The id of the cluster with the schemas.
    ///
    /// # Errors
    /// If no broker responds.
    pub fn cluster_id(&self) -> Result<String, RegistryError> {
        topic_client::fetch_cluster_id(&self.connection)
            .map_err(|reason| registry_error(50002, reason))
    }

    /// Runs a query on the current state.
    ///
    /// # Errors
    /// The error of the query, or that the topic cannot be read.
    pub fn query<T>(
        &self,
        query: impl FnOnce(&RegistryState) -> Result<T, RegistryError>,
    ) -> Result<T, RegistryError> {
        query(&self.snapshot()?.0)
    }

    /// The current state, and the offset of the first record that it lacks.
    fn snapshot(&self) -> Result<(Arc<RegistryState>, i64), RegistryError> {
        let replayed = self.shared.wait_until(|replayed| replayed.is_caught_up)?;
        Ok((Arc::clone(&replayed.state), replayed.next_offset))
    }

    /// Decides on a change, writes it, and waits until every reader can see it.
    ///
    /// # Errors
    /// The error of the decision, or that it may not be written.
    pub fn update<T>(
        &self,
        decide: impl FnOnce(&RegistryState) -> Result<PlannedRegistryWrite<T>, RegistryError>,
    ) -> Result<T, RegistryError> {
        let _guard = self.write_lock.lock();
        self.write(self.query(decide)?)
    }

    /// Registers a subject's next schema, and returns its version. Serializers register known
    /// schemas to get their ids, so it compares before it waits for other changes, and again only
    /// if one came in between.
    ///
    /// # Errors
    /// Why the schema is refused, or that it may not be written.
    pub fn register(
        &self,
        subject: &str,
        request: RegisterSchemaRequest,
    ) -> Result<(i32, SchemaVersion), RegistryError> {
        let (state, offset) = self.snapshot()?;
        let plan = state.plan_register(subject, request.clone())?;
        drop(state);
        if plan.records.is_empty() {
            return Ok(plan.response);
        }

        self.update(|state| {
            let is_current = self.shared.replayed.lock().next_offset == offset;
            if is_current { Ok(plan) } else { state.plan_register(subject, request) }
        })
    }

    /// Sets the compatibility level of all subjects, unless a request has set one.
    ///
    /// # Errors
    /// If it may not be written.
    pub fn set_default_compatibility(
        &self,
        level: CompatibilityLevel,
    ) -> Result<(), RegistryError> {
        self.update(|state| {
            let requested =
                SubjectConfig { compatibility: Some(level), ..SubjectConfig::default() };
            let is_set =
                state.explicit_config("").is_some_and(|config| config.compatibility.is_some());

            // A read-only registry refuses the change, and keeps its settings.
            if !is_set && let Ok(plan) = state.plan_set_config("", requested) {
                return Ok(plan);
            }
            Ok(PlannedRegistryWrite { records: Vec::new(), response: requested })
        })
        .map(drop)
    }

    /// Writes the records of a change, and returns its response once they have been read back.
    fn write<T>(
        &self,
        PlannedRegistryWrite { records, response }: PlannedRegistryWrite<T>,
    ) -> Result<T, RegistryError> {
        if !records.is_empty() {
            let (done, written) = std::sync::mpsc::channel();
            self.store.submit(SchemaTopicWrite { entries: records, done });
            let timeout_error =
                |_| registry_error(50002, format!("no write to {SCHEMAS_TOPIC} succeeded in time"));
            let last = written.recv_timeout(STORE_TIMEOUT).map_err(timeout_error)??;
            drop(self.shared.wait_until(|replayed| replayed.next_offset > last)?);
        }
        Ok(response)
    }
}

#[cfg(test)]
mod tests;
