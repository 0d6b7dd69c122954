//! Loads a broker's part of the quorum from the store. Unreadable data that others can provide is
//! left out: the broker then does not vote, and follows until it has fetched it.
//!
//! Invariant: log and snapshots match: the log starts at the end of a snapshot, or at 0.

use crate::controller::image::MetadataImage;
use crate::io::{LogReadError, LogReader, StorageOp};
use crate::quorum::log::MetadataLog;
use crate::quorum::voters::VoterSetChange;
use crate::quorum::{QuorumElectionState, STATE_KEY, snapshot};
use kafkarium_protocol::ids::LogId;
use kafkarium_protocol::peer::SnapshotId;

/// The quorum's state as read from the store: election, snapshots, log and voter changes.
pub(super) struct RecoveredQuorumState {
    pub(super) election: QuorumElectionState,
    /// The snapshots that can be read, the latest last.
    pub(super) snapshots: Vec<SnapshotId>,
    /// The latest of them.
    pub(super) latest_image: Option<MetadataImage>,
    pub(super) log: MetadataLog,
    pub(super) changes: Vec<VoterSetChange>,
    /// What could not be read, and why.
    pub(super) unreadable: Option<UnreadableQuorumData>,
}

/// Data that others have to provide again.
#[derive(Debug, Clone)]
pub(super) struct UnreadableQuorumData {
    pub(super) reason: String,
    /// Removes what is unreadable from the store.
    pub(super) repairs: Vec<StorageOp>,
    /// It was already reported.
    pub(super) is_reported: bool,
}

impl RecoveredQuorumState {
    /// Reads the election, the latest readable snapshot, and the log up to its first damage.
    ///
    /// # Errors
    /// If the disk fails, or votes or a snapshot cannot be read and there is no other voter.
    pub(super) fn read(
        read: &dyn LogReader,
        has_other_voters: bool,
    ) -> Result<RecoveredQuorumState, LogReadError> {
        // Data that cannot be read is noted and skipped. The reason is that of the first failure.
        let mut unreadable: Option<UnreadableQuorumData> = None;
        let mut skip_unreadable = |error: LogReadError, repair: Option<StorageOp>| {
            if !has_other_voters && error.damaged.is_none() {
                return Err(error);
            }
            let first = || UnreadableQuorumData {
                reason: error.reason,
                repairs: Vec::new(),
                is_reported: false,
            };
            let so_far = unreadable.get_or_insert_with(first);
            so_far.repairs.extend(repair);
            Ok(())
        };

        let election = match read.meta_value(STATE_KEY).map(|bytes| serde_json::from_slice(&bytes))
        {
            Some(Ok(election)) => election,
            Some(Err(error)) => {
                skip_unreadable(
                    LogReadError::disk_failure(LogId::METADATA, format!("{STATE_KEY}: {error}")),
                    None,
                )?;
                QuorumElectionState::default()
            }
            None => QuorumElectionState::default(),
        };

        let mut snapshots = snapshot::list_snapshots(read);
        let mut latest_image = None;
        while let Some(latest) = snapshots.last().copied() {
            match snapshot::load_snapshot(read, latest) {
                Ok(image) => {
                    latest_image = Some(image);
                    break;
                }
                Err(error) => skip_unreadable(
                    error,
                    Some(StorageOp::DeleteMeta { key: snapshot::store_key(latest) }),
                )?,
            }
            snapshots.pop();
        }

        // Each attempt that meets a damaged range is repeated with a log that ends before it.
        let mut end = i64::MAX;
        let (log, changes) = loop {
            match MetadataLog::recover(read, &snapshots, end) {
                Ok(recovered) => break recovered,
                Err(error) => match &error.damaged {
                    Some(range) if range.start < end => {
                        end = range.start;
                        skip_unreadable(error, None)?;
                    }
                    _ => return Err(error),
                },
            }
        };

        Ok(RecoveredQuorumState { election, snapshots, latest_image, log, changes, unreadable })
    }
}
