//! An attached cluster that runs an incident for a class.
//!
//! Not here: the format (`kafkarium_cluster::published_incident`), and a student's progress
//! (`kafkarium_player`).

use super::handle::AttachedCluster;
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
        self.inner.lock_state().poll_status.runs_incident
    }

    /// Requests the incident. `None` if there is none, it is still starting, or no broker answers.
    pub fn fetch_incident(&self) -> Option<PublishedIncident> {
        if !self.runs_incident() {
            return None;
        }

        let mut transport = self.open_transport().ok()?;
        let response = transport.send(DestinationBroker::Any, PublishedIncident::request()).ok()?;
        PublishedIncident::from_response(&response)
    }

    /// The reply to a query that the incident's brokers publish; `None` for any other command or
    /// cluster.
    pub(super) fn published_reply(&self, command: &Command) -> Option<Reply> {
        if !MEASUREMENTS.contains(command) || !self.runs_incident() {
            return None;
        }

        if let Some(mut incident) = self.fetch_incident()
            && let Some(text) = incident.measurements.remove(&command.to_string())
        {
            Some(Reply::success(text))
        } else {
            Some(Reply::failed("the incident has no measurements yet"))
        }
    }
}
