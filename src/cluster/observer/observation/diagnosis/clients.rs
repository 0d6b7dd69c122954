//! Diagnoses what clients get: errors, slow responses, or no response.
//!
//! Invariant: an error that clients retry is no diagnosis of its own while a broker, disk or link
//! explains it.

use super::super::partition::ObservedPartition;
use super::Diagnoser;
use super::certain_diagnosis;
use super::coordinators::is_of_coordinators;
use crate::client_errors::{BURSTS_MAX, FrameDirection, SERIES_GAP_MS};
use kafkarium_base::format::{format_counted_noun, format_duration};
use kafkarium_command::values::join_ids;
use kafkarium_engine::group;
use kafkarium_engine::txn::TransactionCoordinators;
use kafkarium_view::assessment::format_nodes;
use kafkarium_view::{
    ClientError, ClientErrorKind, ClientErrorResource, ClientErrorSeverity,
    ClusterProblemDiagnosis, DiagnosisCause, FaultSuspect, PartitionWriteState, ViewTimeMode,
};
use std::sync::Arc;

/// A retriable error is a problem once it has repeated for this long, and until it has paused for
/// as long, in milliseconds. Clients retry within a second.
const REPEAT_MS: u64 = 2_000;
/// The fewest errors of a series that repeats.
const REPEATS_MIN: u64 = 3;
/// How long a retriable error is listed, in milliseconds.
const RETRIABLE_LISTED_MS: u64 = 10_000;

impl Diagnoser<'_> {
    /// Whether an error has kept repeating: in its last burst, or in several bursts with no
    /// election between them. An election causes one burst, and a client that retries slowly many.
    fn has_repeated(&self, error: &ClientError) -> bool {
        let starts_ms = || error.later_bursts_ms.iter().rev().copied().chain([error.first_ms]);
        let is_long = |start_ms| {
            error.count >= error.earlier_count + REPEATS_MIN
                && error.last_ms >= start_ms + REPEAT_MS
        };
        let follows_last_election = |start_ms| {
            self.partition_behind(error).is_none_or(|one| one.leader_since_ms <= start_ms)
        };

        starts_ms().next().is_some_and(is_long)
            || starts_ms().nth(BURSTS_MAX - 1).is_some_and(follows_last_election)
    }

    /// Whether an error has kept repeating, and still does.
    pub(super) fn is_repeating(&self, error: &ClientError) -> bool {
        self.has_repeated(error) && self.time.at_ms < error.last_ms + REPEAT_MS
    }

    /// The partition whose leader the failed request was for.
    fn partition_behind(&self, error: &ClientError) -> Option<&ObservedPartition> {
        let id = match &error.key.resource {
            ClientErrorResource::Topic(topic) => {
                return self.partitions.by_name(topic, error.partition?);
            }
            ClientErrorResource::Group(name) => group::partition_of(self.image, name),
            ClientErrorResource::Transaction(id) => {
                TransactionCoordinators::partition_of(self.image, id)
            }
            ClientErrorResource::Broker(_) | ClientErrorResource::Request(_) => None,
        };
        self.partitions.get(id?)
    }

    /// The recent errors of clients: first those that are a problem, then by client.
    pub(in crate::observation) fn recent_client_errors(&self) -> Vec<ClientError> {
        let is_listed = |error: &&ClientError| match error.key.kind.meaning().severity {
            ClientErrorSeverity::Final => self.time.at_ms < error.last_ms + SERIES_GAP_MS,
            ClientErrorSeverity::UsualAtStart if !self.has_repeated(error) => false,
            _ => self.time.at_ms < error.last_ms + RETRIABLE_LISTED_MS,
        };

        let listed = self.client_errors.series.iter().filter(is_listed);
        let mut errors: Vec<ClientError> = listed
            .map(|error| ClientError { has_recovered: self.has_recovered(error), ..error.clone() })
            .collect();
        errors.sort_by_cached_key(|error| (!self.is_problem(error), error.key.clone()));
        errors
    }

    /// Whether the client has written or read the topic since its last error.
    fn has_recovered(&self, error: &ClientError) -> bool {
        let ClientErrorResource::Topic(topic) = &error.key.resource else { return false };
        let transfer_ms = |id| self.traffic.last_transfer_ms(&error.key.client, id);
        self.time.at_ms >= error.last_ms + REPEAT_MS
            && self.image.topic_ids.get(&**topic).copied().and_then(transfer_ms)
                > Some(error.last_ms)
    }

    fn is_problem(&self, error: &ClientError) -> bool {
        let meaning = error.key.kind.meaning();
        match meaning.severity {
            // Other records do not make up for one that was refused or skipped.
            ClientErrorSeverity::Final => {
                meaning.cause != DiagnosisCause::AccessDenied || !error.has_recovered
            }
            _ => self.is_repeating(error),
        }
    }

    /// The problems of brokers, disks and links, then those of clients.
    pub(in crate::observation) fn all_diagnoses(&self) -> Vec<ClusterProblemDiagnosis> {
        let mut found = self.cluster_diagnoses();
        found.extend(
            self.partitions
                .find_below_min_isr()
                .and_then(|partition| self.diagnose_min_isr(partition))
                .map(|mut diagnosis| {
                    diagnosis.details.extend(self.effects_on_coordinators());
                    diagnosis
                }),
        );
        found.extend(self.diagnose_slow_client_links());

        let is_explained = !found.is_empty();
        for error in self.recent_client_errors().iter().filter(|error| self.is_problem(error)) {
            let diagnosis = self.diagnose_client_error(error);
            // Errors with the same cause share a diagnosis.
            match found.iter_mut().find(|known| known.cause == diagnosis.cause) {
                // It is the cause of a group's lag, and no problem of its own.
                _ if diagnosis.cause == DiagnosisCause::OpenTransaction => {}
                Some(known) => known.details.push(diagnosis.symptom),
                None if is_explained && diagnosis.cause == DiagnosisCause::RequestsFail => {}
                None => found.push(diagnosis),
            }
        }

        found.extend(self.diagnose_pause());
        found
    }

    /// Real brokers that are paused. The clients of a simulated cluster are paused with it.
    pub(in crate::observation) fn diagnose_pause(&self) -> Option<ClusterProblemDiagnosis> {
        (self.time.clock == ViewTimeMode::Paused { stale_ms: None } && !self.setup.can.step).then(
            || {
                let symptom = "No client gets a response.".to_owned();
                let summary = "The brokers are paused.".to_owned();
                let diagnosis = certain_diagnosis(
                    DiagnosisCause::Paused,
                    Vec::new(),
                    symptom,
                    summary,
                    self.time.at_ms,
                );
                let advice = "The clients' timeouts continue. Space or `run` resumes the brokers."
                    .to_owned();
                ClusterProblemDiagnosis { details: vec![advice], ..diagnosis }
            },
        )
    }

    /// A partition whose leader has too few in-sync replicas for `acks=all`.
    pub(in crate::observation) fn diagnose_min_isr(
        &self,
        partition: &ObservedPartition,
    ) -> Option<ClusterProblemDiagnosis> {
        let ObservedPartition { name, state, min_isr, .. } = partition;
        if self.brokers.write_state_of(partition) != PartitionWriteState::NotEnoughReplicas {
            return None;
        }

        let in_sync = state.isr.len();
        let count = self.partitions.below_min_isr_count();
        let symptom = self.refused_writes_symptom(partition);
        let isr =
            if count.total() > 1 { format!("the ISR of {name}") } else { "its ISR".to_owned() };
        let summary = format!("min.insync.replicas is {min_isr}, and {isr} has {in_sync}.");

        let suspects = vec![FaultSuspect::Partition { partition: name.clone() }];
        let since_ms =
            partition.isr_change.map_or(partition.severity_since_ms, |change| change.at_ms);
        let missing: Vec<_> =
            partition.out_of_sync().into_iter().map(|id| self.brokers.name_of(id)).collect();
        let refusal = if is_of_coordinators(&name.topic) {
            "Its coordinator cannot write"
        } else {
            "Producers get NOT_ENOUGH_REPLICAS"
        };
        let advice = if *min_isr as usize > state.replicas.len() {
            format!(
                "{refusal} until {name} has more replicas, or the setting \
                 is lower. Kafka limits it to the number of replicas only from 3.7 on."
            )
        } else {
            format!(
                "{refusal} until enough replicas are in sync again, or \
                 the setting is lower. {name} lacks {}.",
                format_nodes(&missing)
            )
        };
        let diagnosis = certain_diagnosis(
            DiagnosisCause::NotEnoughReplicas,
            suspects,
            symptom,
            summary,
            since_ms,
        );
        Some(ClusterProblemDiagnosis { details: vec![advice], ..diagnosis })
    }

    pub(super) fn diagnose_slow_client_links(&self) -> Option<ClusterProblemDiagnosis> {
        let links = self
            .client_errors
            .slow_links
            .iter()
            .filter(|(_, link)| self.time.at_ms < link.until_ms);
        let (_, slowest) = links.clone().max_by_key(|(_, link)| link.transit_ms)?;
        let is_uniform = links.clone().all(|(_, link)| link.only == slowest.only);
        let brokers: Vec<_> = links.map(|(broker, _)| *broker).collect();

        let ids = join_ids(&brokers);
        let took = format_duration(slowest.transit_ms);
        let link = match slowest.only {
            Some(FrameDirection::ToBroker) if is_uniform => format!("clients → {ids}"),
            Some(FrameDirection::ToClients) if is_uniform => format!("{ids} → clients"),
            _ => format!("{ids} ⇄ clients"),
        };
        let summary = format!("Link {link} takes {took} for a message.");
        let suspects =
            brokers.into_iter().map(|broker| FaultSuspect::ClientLink { broker }).collect();
        let symptom = "Clients get their responses late.".to_owned();
        Some(certain_diagnosis(
            DiagnosisCause::SlowClientLink,
            suspects,
            symptom,
            summary,
            slowest.since_ms,
        ))
    }

    /// The cause and the advice for an error that a client has received. It is certain if the
    /// client is the only suspect.
    pub(in crate::observation) fn diagnose_client_error(
        &self,
        error: &ClientError,
    ) -> ClusterProblemDiagnosis {
        let client = &error.key.client;
        let meaning = error.key.kind.meaning();
        let location = error.location();
        let (symptom, summary) = match &error.key.kind {
            ClientErrorKind::TlsHandshake(reason) => (
                format!("A TLS handshake with {location} has failed."),
                format!("{client} cannot connect: {reason}."),
            ),
            ClientErrorKind::UnsupportedVersion => {
                (format!("{client} sends {location}."), meaning.reason.to_owned())
            }
            kind => {
                (format!("{client} got {} on {location}.", kind.name()), meaning.reason.to_owned())
            }
        };

        let mut suspects = vec![FaultSuspect::Client { client: Arc::clone(client) }];
        match (meaning.cause, &error.key.resource) {
            (DiagnosisCause::RequestsFail, _) => suspects.clear(),
            (DiagnosisCause::TlsHandshakeFailed, ClientErrorResource::Broker(broker)) => {
                suspects.push(FaultSuspect::Broker { broker: *broker });
            }
            _ => {}
        }

        let times = format_counted_noun(usize::try_from(error.count).unwrap_or(usize::MAX), "time");
        let seconds = self.time.at_ms.saturating_sub(error.last_ms) / 1_000;
        ClusterProblemDiagnosis {
            is_certain: suspects.len() == 1,
            details: vec![
                format!("It has happened {times}, last {seconds} s ago."),
                meaning.advice.to_owned(),
            ],
            ..certain_diagnosis(meaning.cause, suspects, symptom, summary, error.first_ms)
        }
    }
}
