//! An attached cluster that runs an incident for a class.
//!
//! Not here: the format (`kafkarium_cluster::published_incident`), and a student's progress
//! (`kafkarium_player`).

use crate::AttachedCluster;
use kafkarium_admin::Transport;
use kafkarium_client::DestinationBroker;
use kafkarium_cluster::published_incident::{MEASUREMENTS, PublishedIncident};
use kafkarium_command::{Command, Reply};

/// Why a student's console refuses a change.
pub(super) const CHANGE_REFUSAL: &str =
    "the class shares this cluster, and only the teacher changes it";

impl AttachedCluster {
    /// Whether the cluster runs an incident for a class. False until a broker has answered.
    pub fn runs_incident(&self) -> bool {
        self.inner.lock_state().coverage.runs_incident
    }

    /// Requests the incident. `None` if there is none, it is still starting, or no broker answers.
    pub fn fetch_incident(&self) -> Option<PublishedIncident> {
        let mut transport = self.runs_incident().then(|| self.open_transport().ok())??;
        PublishedIncident::from_response(
            &transport.send(DestinationBroker::Any, PublishedIncident::request()).ok()?,
        )
    }

    /// The reply to a query that the incident's brokers publish; `None` for any other command or
    /// cluster.
    pub(super) fn published_reply(&self, command: &Command) -> Option<Reply> {
        (MEASUREMENTS.contains(command) && self.runs_incident()).then(|| {
            let text = self
                .fetch_incident()
                .and_then(|mut incident| incident.measurements.remove(&command.to_string()));
            text.map_or_else(
                || Reply::failed("the incident has no measurements yet"),
                Reply::success,
            )
        })
    }
}
