//! Snapshots of the metadata (KIP-630): written when the log has grown enough, stored as named values, sent in pieces
//! to brokers whose position is before the start of the log, and fetched from the leader. Also returns the committed
//! records that have to be applied.
//!
//! Invariants: a snapshot contains only committed records. The log starts at the end of a snapshot, or at 0. Committed
//! records are returned once, in order.
//!
//! A snapshot is one JSON document in one named value: a few megabytes for some thousand partitions.

use crate::controller::image::MetadataImage;
use crate::controller::record::MetadataRecord;
use crate::io::{Ctx, LogReadError, LogReader, StorageOp};
use crate::observe::{EventKind, TruncationReason};
use crate::quorum::follower::QuorumFetchState;
use crate::quorum::voters::VoterSetHistory;
use crate::quorum::{Quorum, QuorumRoleState, SentQuorumRequest, log};
use crate::rpc::RpcTracker;
use bytes::Bytes;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, LogId, PartitionId};
use kafkarium_protocol::peer::{FetchSnapshotRequest, FetchSnapshotResponse, PeerRequest, PeerResponse, SnapshotId};

/// The largest piece of a snapshot in one response, in bytes.
const CHUNK_BYTES: u32 = 1024 * 1024;
/// How much of the log is read at once to be applied, in bytes.
const READ_BYTES: usize = 256 * 1024;
/// The least growth of the log that is worth a snapshot, in bytes.
const SNAPSHOT_MIN_BYTES: u64 = 4 * 1024 * 1024;
/// How much of the log a controlled shutdown leaves to be read at the next start, in bytes.
const SHUTDOWN_SNAPSHOT_BYTES: u64 = 1024 * 1024;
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
    snapshots.last().and_then(|latest| read.meta_value(&store_key(*latest))).map_or(0, |bytes| len_as_u64(&bytes))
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
pub(super) fn load_snapshot(read: &dyn LogReader, snapshot: SnapshotId) -> Result<MetadataImage, LogReadError> {
    let store_key = store_key(snapshot);
    let read_error = |reason: String| LogReadError::disk_failure(LogId::METADATA, reason);
    let bytes = read.meta_value(&store_key).ok_or_else(|| read_error(format!("{store_key} is gone")))?;
    MetadataImage::from_snapshot_bytes(&bytes).map_err(|error| read_error(format!("{store_key}: {error}")))
}

impl Quorum {
    /// Returns what was committed since the last call, in order, in complete batches of about this many records. To be applied at once.
    ///
    /// # Errors
    /// If the store cannot read the log, or a record is not of this release.
    pub(crate) fn take_committed(
        &mut self,
        read: &dyn LogReader,
        max_records: usize,
    ) -> Result<Vec<CommittedMetadata>, LogReadError> {
        let mut taken = Vec::new();
        let mut count = 0;
        if let Some(image) = self.pending_snapshot.take() {
            self.applied = image.end_offset;
            taken.push(CommittedMetadata::Snapshot(image));
        }
        while self.applied < self.high_watermark && count < max_records {
            let batches = match read.read(LogId::METADATA, self.applied, READ_BYTES) {
                Ok(batches) => batches,
                // Returns what was read; the next call fails again.
                Err(_) if !taken.is_empty() => break,
                Err(error) => return Err(error),
            };
            assert!(!batches.is_empty(), "the log holds what is committed: {}", self.applied);
            for batch in batches {
                if count >= max_records {
                    break;
                }
                if batch.header.next_offset() > self.high_watermark {
                    assert!(self.applied == self.high_watermark, "the high watermark lies between batches");
                    break;
                }
                assert_eq!(batch.header.base_offset, self.applied, "committed batches follow each other");
                self.applied = batch.header.next_offset();
                let base_offset = batch.header.base_offset;
                let epoch = batch.header.leader_epoch;
                let cached = if let QuorumRoleState::Leader(leader) = &mut self.role {
                    leader.take_cached_records(base_offset)
                } else {
                    None
                };
                let records = cached.map_or_else(|| log::decode_metadata_batch(&batch), Ok)?;
                self.recent_records.add(base_offset, epoch, &records);
                count += records.len();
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

    /// Writes a snapshot of the image if the log has grown by `metadata.log.max.record.bytes.between.snapshots` since the last one, or by twice that one's
    /// size, and lets the log start there. The previous snapshot stays, for brokers that are fetching it.
    ///
    /// # Panics
    /// If the image is ahead of what is committed.
    pub(crate) fn snapshot_if_due(&mut self, cx: &mut Ctx, image: &MetadataImage) {
        // A start reads the log after the snapshot, which should take no longer than reading the snapshot itself.
        let threshold = SNAPSHOT_MIN_BYTES.max(2 * self.snapshot_size);
        self.snapshot_if_grown(cx, image, threshold);
    }

    /// The last snapshot in a controlled shutdown, so that the next start has little to read.
    pub(crate) fn write_shutdown_snapshot(&mut self, cx: &mut Ctx, image: &MetadataImage) {
        self.snapshot_if_grown(cx, image, SHUTDOWN_SNAPSHOT_BYTES);
    }

    fn snapshot_if_grown(&mut self, cx: &mut Ctx, image: &MetadataImage, bytes: u64) {
        let latest = self.snapshots.last().map_or(0, |snapshot| snapshot.end_offset);
        // Unreadable records that others request are in the image, if they were applied.
        let is_unreadable =
            self.failure.take_if(|failure| failure.damaged.as_ref().is_some_and(|range| range.end <= image.end_offset));
        let is_due =
            self.log.bytes_since_snapshot() >= self.settings.snapshot_bytes.min(bytes) || is_unreadable.is_some();
        if !is_due || image.end_offset <= latest {
            return;
        }
        assert!(image.end_offset <= self.high_watermark, "only what is committed goes into a snapshot");
        let snapshot = SnapshotId { end_offset: image.end_offset, epoch: image.epoch };
        let sync = self.requires_fsync();
        let value = image.to_snapshot_bytes();
        self.snapshot_size = len_as_u64(&value);
        write_storage_op(cx, StorageOp::PutMeta { key: store_key(snapshot), value }, sync);
        self.log.truncate_from_start(cx, snapshot, sync);
        self.voters.truncate_from_start(snapshot.end_offset);
        self.add_snapshot(cx, snapshot);
        cx.emit(EventKind::SnapshotWritten { end_offset: snapshot.end_offset });
    }

    fn add_snapshot(&mut self, cx: &mut Ctx, snapshot: SnapshotId) {
        self.snapshots.push(snapshot);
        let excess = self.snapshots.len().saturating_sub(2);
        for old in self.snapshots.drain(..excess) {
            cx.write(StorageOp::DeleteMeta { key: store_key(old) });
        }
    }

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
            let held = leader.served_snapshot.take().filter(|(id, _)| *id == request.snapshot);
            let is_known = self.snapshots.contains(&request.snapshot);
            let held =
                held.or_else(|| Some((request.snapshot, cx.log_reader().meta_value(&store_key(request.snapshot))?)));
            match held.filter(|_| is_known) {
                None => response.error = ErrorCode::SnapshotNotFound,
                Some((id, bytes)) => {
                    response.size = len_as_u64(&bytes);
                    match snapshot_chunk(&bytes, request.position, request.max_bytes) {
                        Some(snapshot_chunk) => response.bytes = snapshot_chunk,
                        None => response.error = ErrorCode::PositionOutOfRange,
                    }
                    leader.served_snapshot = Some((id, bytes));
                }
            }
        }
        RpcTracker::send_response(cx, from, correlation_id, PeerResponse::FetchSnapshot(response));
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
        let id =
            self.send_request(cx, rpc, to, request, timeout_ms, SentQuorumRequest::Snapshot { epoch: self.epoch() });
        self.set_fetch_state(QuorumFetchState::InFlight(id));
    }

    /// A piece has arrived from the current leader, in its epoch.
    pub(super) fn on_snapshot_chunk(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker, response: FetchSnapshotResponse) {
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
        let length = u64::try_from(download.bytes.len()).expect("a size fits 64 bits");
        if length < response.size {
            self.fetch_snapshot_chunk(cx, rpc);
            return;
        }
        let download = follower.download.take().expect("a download is in progress");
        follower.fetch = QuorumFetchState::DueAt(retry_at);
        let bytes = download.bytes.freeze();
        match MetadataImage::from_snapshot_bytes(&bytes) {
            Ok(image) if image.end_offset == download.snapshot.end_offset => {
                self.install_snapshot(cx, download.snapshot, bytes, image);
                self.set_fetch_state(QuorumFetchState::DueAt(cx.now));
                self.send_fetch(cx, rpc);
            }
            _ => {}
        }
    }

    fn install_snapshot(&mut self, cx: &mut Ctx, snapshot: SnapshotId, bytes: Bytes, image: MetadataImage) {
        // A snapshot has only committed records: one that ends below the high watermark is of no use.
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
        let before = self.voters.current().clone();
        self.voters = VoterSetHistory::new(&self.initial_voters, Some(&image.voters), Vec::new());
        self.pending_snapshot = Some(image);
        cx.emit(EventKind::SnapshotLoaded { end_offset: snapshot.end_offset });
        if *self.voters.current() != before {
            self.on_voters_changed(cx);
        }
    }
}

fn write_storage_op(cx: &mut Ctx, op: StorageOp, sync: bool) {
    if sync { cx.write_synced(op) } else { cx.write(op) }
}

/// A piece of a snapshot; `None` if it starts beyond the end.
fn snapshot_chunk(bytes: &Bytes, position: u64, max_bytes: u32) -> Option<Bytes> {
    let from = usize::try_from(position).ok().filter(|from| *from < bytes.len())?;
    let size = usize::try_from(max_bytes.min(CHUNK_BYTES)).ok()?.min(bytes.len() - from);
    Some(bytes.slice(from..from + size))
}
