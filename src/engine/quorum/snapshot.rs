//! Snapshots of the metadata (KIP-630): written when the log has grown enough, stored as named
//! values, sent in pieces to brokers whose position is before the start of the log, and fetched
//! from the leader. Also returns the committed records that have to be applied.
//!
//! Invariants: a snapshot contains only committed records. The log starts at the end of a snapshot,
//! or at 0. Committed records are returned once, in order.
//!
//! A snapshot is one JSON document in one named value: a few megabytes for some thousand
//! partitions.

use crate::controller::image::MetadataImage;
use crate::controller::record::MetadataRecord;
use crate::io::{Ctx, LogReadError, LogReader, StorageOp};
use crate::observe::{EventKind, TruncationReason};
use crate::quorum::follower::QuorumFetchState;
use crate::quorum::log::write_storage_op;
use crate::quorum::voters::VoterSetHistory;
use crate::quorum::{Quorum, QuorumRoleState, SentQuorumRequest, log};
use crate::rpc::RpcTracker;
use bytes::Bytes;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, LogId, PartitionId};
use kafkarium_protocol::peer::{
    FetchSnapshotRequest, FetchSnapshotResponse, PeerRequest, PeerResponse, SnapshotId,
};

/// The largest piece of a snapshot in one response, in bytes.
const CHUNK_BYTES: u32 = 1024 * 1024;
/// How much of the log is read at once to be applied, in bytes.
const READ_BYTES: usize = 256 * 1024;
/// The least growth of the log that is worth a snapshot, in bytes.
const SNAPSHOT_MIN_BYTES: u64 = 4 * 1024 * 1024;
/// How much of the log a controlled shutdown leaves to be read at the next start, in bytes.
const SHUTDOWN_SNAPSHOT_BYTES: u64 = 1024 * 1024;
/// The latest snapshot, and the one before it for brokers that are still fetching that.
const SNAPSHOTS_KEPT: usize = 2;
const SNAPSHOT_PREFIX: &str = "snapshot/";

/// What is committed and was not returned before.
#[derive(Debug, Clone, PartialEq)]
pub enum CommittedMetadata {
    /// The records of one batch.
    Records {
        /// The offset of the first; the others follow one by one.
        base_offset: i64,
        /// The epoch of the leader that wrote them.
        epoch: i32,
        records: Vec<MetadataRecord>,
    },
    /// A snapshot that replaces everything returned before.
    Snapshot(MetadataImage),
}

/// The store's name of a snapshot: padded, so that names sort as offsets do.
pub(super) fn store_key(snapshot: SnapshotId) -> String {
    format!("{SNAPSHOT_PREFIX}{:020}-{:010}", snapshot.end_offset, snapshot.epoch)
}

fn len_as_u64(bytes: &[u8]) -> u64 {
    u64::try_from(bytes.len()).expect("a size fits 64 bits")
}

/// The size of the latest of these, in bytes; 0 if there is none.
pub(super) fn latest_size(snapshots: &[SnapshotId], read: &dyn LogReader) -> u64 {
    snapshots
        .last()
        .and_then(|latest| read.meta_value(&store_key(*latest)))
        .map_or(0, |bytes| len_as_u64(&bytes))
}

/// The snapshots in the store, the latest last.
pub(super) fn list_snapshots(read: &dyn LogReader) -> Vec<SnapshotId> {
    let parse = |store_key: &String| {
        let (end_offset, epoch) = store_key.strip_prefix(SNAPSHOT_PREFIX)?.split_once('-')?;
        Some(SnapshotId { end_offset: end_offset.parse().ok()?, epoch: epoch.parse().ok()? })
    };
    read.meta_keys(SNAPSHOT_PREFIX).iter().filter_map(parse).collect()
}

/// A snapshot's image.
pub(super) fn load_snapshot(
    read: &dyn LogReader,
    snapshot: SnapshotId,
) -> Result<MetadataImage, LogReadError> {
    let store_key = store_key(snapshot);
    let read_error = |reason: String| LogReadError::disk_failure(LogId::METADATA, reason);
    let bytes =
        read.meta_value(&store_key).ok_or_else(|| read_error(format!("{store_key} is gone")))?;
    MetadataImage::from_snapshot_bytes(&bytes)
        .map_err(|error| read_error(format!("{store_key}: {error}")))
}

impl Quorum {
    /// Returns what was committed since the last call, in order, in complete batches of about this
    /// many records. To be applied at once.
    ///
    /// # Errors
    /// If the store cannot read the log, or a record is not of this release.
    pub(crate) fn take_committed(
        &mut self,
        read: &dyn LogReader,
        max_records: usize,
    ) -> Result<Vec<CommittedMetadata>, LogReadError> {
        let mut taken = Vec::new();
        if let Some(image) = self.pending_snapshot.take() {
            self.applied = image.end_offset;
            taken.push(CommittedMetadata::Snapshot(image));
        }

        let mut record_count = 0;
        while self.applied < self.high_watermark && record_count < max_records {
            let batches = match read.read(LogId::METADATA, self.applied, READ_BYTES) {
                Ok(batches) => batches,
                // Returns what was read; the next call fails again.
                Err(_) if !taken.is_empty() => break,
                Err(error) => return Err(error),
            };
            assert!(!batches.is_empty(), "the log holds what is committed: {}", self.applied);

            for batch in batches {
                if record_count >= max_records {
                    break;
                }
                if batch.header.next_offset() > self.high_watermark {
                    assert!(
                        self.applied == self.high_watermark,
                        "the high watermark lies between batches"
                    );
                    break;
                }
                assert_eq!(
                    batch.header.base_offset, self.applied,
                    "committed batches follow each other"
                );
                self.applied = batch.header.next_offset();

                let base_offset = batch.header.base_offset;
                let epoch = batch.header.leader_epoch;
                let cached = match &mut self.role {
                    QuorumRoleState::Leader(leader) => leader.take_cached_records(base_offset),
                    _ => None,
                };
                let records = match cached {
                    Some(records) => records,
                    None => log::decode_metadata_batch(&batch)?,
                };

                self.recent_records.add(base_offset, epoch, &records);
                record_count += records.len();
                taken.push(CommittedMetadata::Records { base_offset, epoch, records });
            }
        }
        Ok(taken)
    }

    /// The offset up to which [`Quorum::take_committed`] has returned records.
    pub(crate) fn applied_end(&self) -> i64 {
        self.applied
    }

    /// Whether more is committed than was taken.
    pub(crate) fn has_unapplied_records(&self) -> bool {
        self.applied < self.high_watermark
    }

    /// Writes a snapshot of the image if the log has grown by
    /// `metadata.log.max.record.bytes.between.snapshots` since the last one, or by twice that one's
    /// size, and lets the log start there. The previous snapshot stays, for brokers that are
    /// fetching it.
    ///
    /// # Panics
    /// If the image is ahead of what is committed.
    pub(crate) fn snapshot_if_due(&mut self, cx: &mut Ctx, image: &MetadataImage) {
        // A start reads the log after the snapshot, which should take no longer than reading the
        // snapshot itself.
        let threshold = SNAPSHOT_MIN_BYTES.max(2 * self.snapshot_size);
        self.snapshot_if_grown(cx, image, threshold);
    }

    /// The last snapshot in a controlled shutdown, so that the next start has little to read.
    pub(crate) fn write_shutdown_snapshot(&mut self, cx: &mut Ctx, image: &MetadataImage) {
        self.snapshot_if_grown(cx, image, SHUTDOWN_SNAPSHOT_BYTES);
    }

    /// Writes a snapshot if the log has grown by `threshold_bytes`, or by the configured size if
    /// that is less. It also writes one if that replaces records which cannot be read.
    fn snapshot_if_grown(&mut self, cx: &mut Ctx, image: &MetadataImage, threshold_bytes: u64) {
        // Unreadable records that others request are in the image, if they were applied.
        let is_in_image = |failure: &mut LogReadError| {
            failure.damaged.as_ref().is_some_and(|range| range.end <= image.end_offset)
        };
        let replaces_unreadable = self.failure.take_if(is_in_image).is_some();
        let has_grown =
            self.log.bytes_since_snapshot() >= self.settings.snapshot_bytes.min(threshold_bytes);
        let latest_end = self.snapshots.last().map_or(0, |snapshot| snapshot.end_offset);
        if !(has_grown || replaces_unreadable) || image.end_offset <= latest_end {
            return;
        }

        assert!(
            image.end_offset <= self.high_watermark,
            "only what is committed goes into a snapshot"
        );
        let snapshot = SnapshotId { end_offset: image.end_offset, epoch: image.epoch };
        let sync = self.requires_fsync();
        let value = image.to_snapshot_bytes();
        self.snapshot_size = len_as_u64(&value);
        write_storage_op(cx, StorageOp::PutMeta { key: store_key(snapshot), value }, sync);

        // The log is trimmed only after the snapshot that replaces its start is written.
        self.log.truncate_from_start(cx, snapshot, sync);
        self.voters.truncate_from_start(snapshot.end_offset);
        self.add_snapshot(cx, snapshot);
        cx.emit(EventKind::SnapshotWritten { end_offset: snapshot.end_offset });
    }

    /// Notes a snapshot that was just written, and deletes the oldest ones from the store.
    fn add_snapshot(&mut self, cx: &mut Ctx, snapshot: SnapshotId) {
        self.snapshots.push(snapshot);
        let excess = self.snapshots.len().saturating_sub(SNAPSHOTS_KEPT);
        for old in self.snapshots.drain(..excess) {
            cx.write(StorageOp::DeleteMeta { key: store_key(old) });
        }
    }

    /// Answers a request for a piece of a snapshot.
    pub(super) fn on_fetch_snapshot_request(
        &mut self,
        cx: &mut Ctx,
        from: BrokerId,
        correlation_id: u64,
        request: FetchSnapshotRequest,
    ) {
        let mut response = FetchSnapshotResponse {
            error: self.validate_leader_only_request(request.epoch),
            epoch: self.epoch(),
            leader: self.leader(),
            snapshot: request.snapshot,
            size: 0,
            position: request.position,
            bytes: Bytes::new(),
        };

        if response.error.is_none()
            && let QuorumRoleState::Leader(leader) = &mut self.role
        {
            leader.record_contact(from, cx.now);

            // The snapshot stays in memory between requests, so that it is not read again for each
            // piece.
            let cached = leader
                .served_snapshot
                .take()
                .filter(|(id, _)| *id == request.snapshot)
                .map(|(_, bytes)| bytes);
            let stored =
                cached.or_else(|| cx.log_reader().meta_value(&store_key(request.snapshot)));
            let is_known = self.snapshots.contains(&request.snapshot);

            match stored {
                Some(bytes) if is_known => {
                    response.size = len_as_u64(&bytes);
                    match snapshot_chunk(&bytes, request.position, request.max_bytes) {
                        Some(chunk) => response.bytes = chunk,
                        None => response.error = ErrorCode::PositionOutOfRange,
                    }
                    leader.served_snapshot = Some((request.snapshot, bytes));
                }
                _ => response.error = ErrorCode::SnapshotNotFound,
            }
        }

        self.respond(
            cx,
            from,
            correlation_id,
            response.error,
            PeerResponse::FetchSnapshot(response),
        );
    }

    /// Fetches the next piece from the leader.
    pub(super) fn fetch_snapshot_chunk(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        let QuorumRoleState::Follower(follower) = &self.role else { return };
        let Some(download) = &follower.download else { return };
        let position = len_as_u64(&download.bytes);
        let to = follower.leader;
        let snapshot = download.snapshot;
        let request = PeerRequest::FetchSnapshot(FetchSnapshotRequest {
            epoch: self.epoch(),
            replica: self.me,
            snapshot,
            position,
            max_bytes: CHUNK_BYTES,
        });

        let timeout_ms = self.settings.request_timeout_ms;
        let id = self.send_request(
            cx,
            rpc,
            to,
            request,
            timeout_ms,
            SentQuorumRequest::Snapshot { epoch: self.epoch() },
        );
        self.set_fetch_state(QuorumFetchState::InFlight(id));
    }

    /// Adds a piece from the current leader to the download, and fetches the next one. After the
    /// last piece, it installs the snapshot.
    pub(super) fn on_snapshot_chunk(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        response: FetchSnapshotResponse,
    ) {
        let retry_at = cx.now.plus_millis(super::RETRY_BACKOFF_MS);
        let fetch_timeout_ms = self.settings.fetch_timeout_ms;
        let QuorumRoleState::Follower(follower) = &mut self.role else { return };
        let Some(download) = &mut follower.download else { return };

        let position = len_as_u64(&download.bytes);
        let fits = response.error.is_none()
            && response.snapshot == download.snapshot
            && response.position == position
            && !response.bytes.is_empty();
        if !fits {
            // The snapshot was deleted or replaced: the next Fetch returns the new one.
            follower.download = None;
            follower.fetch = QuorumFetchState::DueAt(retry_at);
            return;
        }

        follower.deadline = cx.now.plus_millis(fetch_timeout_ms);
        download.bytes.extend_from_slice(&response.bytes);
        if len_as_u64(&download.bytes) < response.size {
            self.fetch_snapshot_chunk(cx, rpc);
            return;
        }

        // If the snapshot turns out to be invalid, the next Fetch comes after the backoff.
        let download = follower.download.take().expect("a download is in progress");
        follower.fetch = QuorumFetchState::DueAt(retry_at);
        let bytes = download.bytes.freeze();
        if let Ok(image) = MetadataImage::from_snapshot_bytes(&bytes)
            && image.end_offset == download.snapshot.end_offset
        {
            self.install_snapshot(cx, download.snapshot, bytes, image);
            self.set_fetch_state(QuorumFetchState::DueAt(cx.now));
            self.send_fetch(cx, rpc);
        }
    }

    /// Replaces the log and the voters by a snapshot from the leader. [`Quorum::take_committed`]
    /// returns its image next.
    fn install_snapshot(
        &mut self,
        cx: &mut Ctx,
        snapshot: SnapshotId,
        bytes: Bytes,
        image: MetadataImage,
    ) {
        // A snapshot has only committed records: one that ends below the high watermark is of no
        // use.
        if snapshot.end_offset < self.high_watermark {
            return;
        }

        let from = self.log.end_offset();
        let to = snapshot.end_offset;
        self.snapshot_size = len_as_u64(&bytes);
        write_storage_op(cx, StorageOp::PutMeta { key: store_key(snapshot), value: bytes }, true);
        self.log.reset_to_snapshot(cx, snapshot, true);
        self.recent_records.truncate(0);
        if self.snapshots.last() != Some(&snapshot) {
            self.add_snapshot(cx, snapshot);
        }

        if from > to {
            let reason = TruncationReason::Snapshot;
            cx.emit(EventKind::Truncated { partition: PartitionId::METADATA, from, to, reason });
        }

        self.high_watermark = snapshot.end_offset;
        let previous_voters = self.voters.current().clone();
        self.voters = VoterSetHistory::new(&self.initial_voters, Some(&image.voters), Vec::new());
        self.pending_snapshot = Some(image);
        cx.emit(EventKind::SnapshotLoaded { end_offset: snapshot.end_offset });
        if *self.voters.current() != previous_voters {
            self.on_voters_changed(cx);
        }
    }
}

/// A piece of a snapshot; `None` if it starts beyond the end.
fn snapshot_chunk(bytes: &Bytes, position: u64, max_bytes: u32) -> Option<Bytes> {
    let from = usize::try_from(position).ok().filter(|from| *from < bytes.len())?;
    let size = usize::try_from(max_bytes.min(CHUNK_BYTES)).ok()?.min(bytes.len() - from);
    Some(bytes.slice(from..from + size))
}
