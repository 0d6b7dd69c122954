//! The state of a partition of `__consumer_offsets`: groups and committed offsets. Only
//! [`GroupShardImage::apply_record`] changes it, in a working coordinator, while one loads, and
//! after a failover.
//!
//! A coordinator has two images: one at the end of the log for decisions, and one at the high
//! watermark for responses.

use crate::group::consumer::image::ConsumerGroupImage;
use crate::group::record::{ClassicGroupMetadata, CommittedOffset, GroupRecord};
use crate::group::share::image::ShareGroupImage;
use crate::group::streams::image::StreamsGroupImage;
use kafkarium_base::prng::fnv_1a;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Offsets by topic and partition.
pub type CommittedOffsetMap = BTreeMap<Arc<str>, BTreeMap<i32, CommittedOffset>>;

/// The hash of an assignment's inputs, as stored with a group's epoch. It is never 0, because 0
/// means none.
pub(super) fn metadata_hash(bytes: impl IntoIterator<Item = u8>) -> i64 {
    i64::from_be_bytes(fnv_1a(bytes).max(1).to_be_bytes())
}

/// The state of one group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CoordinatorGroupImage {
    /// Its last generation; `None` if it has only committed offsets (Kafka's simple group).
    pub metadata: Option<ClassicGroupMetadata>,
    /// The state from its records if it is a consumer group (KIP-848), or was one before a
    /// migration.
    pub consumer: ConsumerGroupImage,
    /// The state from its records if it is a share group (KIP-932).
    pub share: ShareGroupImage,
    /// The state from its records if it is a Streams group (KIP-1071).
    pub streams: StreamsGroupImage,
    /// Its committed offsets.
    pub offsets: CommittedOffsetMap,
}

impl CoordinatorGroupImage {
    /// Whether it is a classic group, or has only committed offsets.
    pub(crate) fn is_classic(&self) -> bool {
        !self.consumer.exists() && !self.share.exists() && !self.streams.exists()
    }

    pub fn offset(&self, topic: &str, partition: i32) -> Option<&CommittedOffset> {
        self.offsets.get(topic)?.get(&partition)
    }
}

/// Group, topic, partition.
pub type GroupOffsetKey = (Arc<str>, Arc<str>, i32);

/// An offset that was committed in a transaction which has not ended.
#[derive(Debug, Clone, Eq)]
struct PendingTxnOffset {
    value: CommittedOffset,
    /// The end offset of the append or batch that contains it.
    end: i64,
    /// A later commit is in force and stays (`OffsetMetadataManager.replayEndTransactionMarker`
    /// compares the records' offsets).
    is_superseded: bool,
}

/// Ignores `end`: an active coordinator knows only the end of an append, and a loading one that of
/// each batch.
impl PartialEq for PendingTxnOffset {
    fn eq(&self, other: &PendingTxnOffset) -> bool {
        (&self.value, self.is_superseded) == (&other.value, other.is_superseded)
    }
}

/// The effect of a batch of the partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GroupImageChange {
    /// Records that are in force.
    Plain(Vec<GroupRecord>),
    /// Records that come into force if the producer's transaction commits.
    InTransaction {
        producer_id: i64,
        /// The end offset of the records.
        end: i64,
        /// The records with the offsets.
        records: Vec<GroupRecord>,
    },
    /// The producer's transaction has ended.
    TransactionEnded {
        producer_id: i64,
        /// It committed.
        commits: bool,
    },
}

/// The durable state of one partition of `__consumer_offsets`: its groups, and the offsets in open
/// transactions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GroupShardImage {
    groups: BTreeMap<Arc<str>, CoordinatorGroupImage>,
    /// By producer.
    txn_offsets: BTreeMap<i64, BTreeMap<GroupOffsetKey, PendingTxnOffset>>,
}

impl GroupShardImage {
    pub fn group(&self, group: &str) -> Option<&CoordinatorGroupImage> {
        self.groups.get(group)
    }

    /// All groups, by name.
    pub fn groups(&self) -> impl Iterator<Item = (&Arc<str>, &CoordinatorGroupImage)> {
        self.groups.iter()
    }

    /// The offsets that were committed in transactions which have not ended.
    pub(crate) fn txn_offsets(&self) -> impl Iterator<Item = (&GroupOffsetKey, &CommittedOffset)> {
        self.txn_offsets.values().flatten().map(|(key, offset)| (key, &offset.value))
    }

    /// Whether an offset of a partition was committed in a transaction that has not ended
    /// (KIP-447).
    pub(crate) fn is_offset_unstable(&self, group: &str, topic: &str, partition: i32) -> bool {
        self.txn_offsets().any(|(key, _)| (&*key.0, &*key.1, key.2) == (group, topic, partition))
    }

    /// Whether a group has any such offset.
    pub(crate) fn has_txn_offsets(&self, group: &str) -> bool {
        self.txn_offsets().any(|(key, _)| *key.0 == *group)
    }

    /// Applies the effect of a batch.
    pub fn apply_change(&mut self, change: &GroupImageChange) {
        match change {
            GroupImageChange::Plain(records) => {
                for record in records {
                    self.apply_record(record);
                }
            }
            GroupImageChange::InTransaction { producer_id, end, records } => {
                let pending = self.txn_offsets.entry(*producer_id).or_default();
                for record in records {
                    if let GroupRecord::Offset { group, topic, partition, value: Some(value) } =
                        record
                    {
                        let key = (Arc::clone(group), Arc::clone(topic), *partition);
                        pending.insert(
                            key,
                            PendingTxnOffset {
                                value: value.clone(),
                                end: *end,
                                is_superseded: false,
                            },
                        );
                    }
                }
            }
            GroupImageChange::TransactionEnded { producer_id, commits } => {
                let ended = self.txn_offsets.remove(producer_id).unwrap_or_default();
                if !*commits {
                    return;
                }

                for (key, offset) in ended.into_iter().filter(|(_, offset)| !offset.is_superseded) {
                    // Transactions do not end in the order in which they committed offsets.
                    self.supersede_txn_offsets(&key, offset.end);
                    let (group, topic, partition) = key;
                    self.put_offset(&group, &topic, partition, offset.value);
                }
            }
        }
    }

    fn put_offset(
        &mut self,
        group: &Arc<str>,
        topic: &Arc<str>,
        partition: i32,
        value: CommittedOffset,
    ) {
        let group = self.groups.entry(Arc::clone(group)).or_default();
        group.offsets.entry(Arc::clone(topic)).or_default().insert(partition, value);
    }

    /// A commit is in force. Earlier commits of the same offset in open transactions will not come
    /// into force.
    fn supersede_txn_offsets(&mut self, key: &GroupOffsetKey, end: i64) {
        let pending = self.txn_offsets.values_mut().filter_map(|pending| pending.get_mut(key));
        pending.filter(|offset| offset.end < end).for_each(|offset| offset.is_superseded = true);
    }

    /// A tombstone also removes offsets that open transactions have committed.
    fn remove_txn_offsets(&mut self, key: &GroupOffsetKey) {
        self.txn_offsets.values_mut().for_each(|pending| drop(pending.remove(key)));
        self.txn_offsets.retain(|_, pending| !pending.is_empty());
    }

    /// Applies a record that is in force.
    pub(crate) fn apply_record(&mut self, record: &GroupRecord) {
        if let GroupRecord::Offset { group, topic, partition, value } = record
            && !self.txn_offsets.is_empty()
        {
            let key = (Arc::clone(group), Arc::clone(topic), *partition);
            match value {
                Some(_) => self.supersede_txn_offsets(&key, i64::MAX),
                None => self.remove_txn_offsets(&key),
            }
        }

        match record {
            GroupRecord::Offset { group, topic, partition, value: Some(value) } => {
                self.put_offset(group, topic, *partition, value.clone());
            }
            GroupRecord::Group { group, value: Some(value) } => {
                self.groups.entry(Arc::clone(group)).or_default().metadata = Some(value.clone());
            }
            GroupRecord::Offset { group, topic, partition, value: None } => {
                if let Some(found) = self.groups.get_mut(group)
                    && let Some(partitions) = found.offsets.get_mut(topic)
                {
                    partitions.remove(partition);
                    if partitions.is_empty() {
                        found.offsets.remove(topic);
                    }
                }
                self.remove_if_empty(group);
            }
            GroupRecord::Group { group, value: None } => {
                if let Some(found) = self.groups.get_mut(group) {
                    found.metadata = None;
                }
                self.remove_if_empty(group);
            }
            GroupRecord::Consumer { group, record } => {
                self.groups.entry(Arc::clone(group)).or_default().consumer.apply(record);
                self.remove_if_empty(group);
            }
            GroupRecord::Share { group, record } => {
                self.groups.entry(Arc::clone(group)).or_default().share.apply(record);
                self.remove_if_empty(group);
            }
            GroupRecord::Streams { group, record } => {
                self.groups.entry(Arc::clone(group)).or_default().streams.apply(record);
                self.remove_if_empty(group);
            }
        }
    }

    fn remove_if_empty(&mut self, group: &str) {
        if self.groups.get(group).is_some_and(has_no_records) {
            self.groups.remove(group);
        }
    }
}

/// Whether nothing is stored for a group of any type.
fn has_no_records(found: &CoordinatorGroupImage) -> bool {
    let is_classic = found.metadata.is_some() || !found.offsets.is_empty();
    !is_classic
        && found.consumer.has_no_records()
        && found.share.has_no_records()
        && found.streams.has_no_records()
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::ids::TopicId;

    fn offset(topic: &str, partition: i32, offset: Option<i64>) -> GroupRecord {
        let value = offset.map(|offset| CommittedOffset {
            offset,
            leader_epoch: -1,
            metadata: Arc::from(""),
            committed_at_ms: 0,
            expires_at_ms: None,
            topic_id: TopicId::NONE,
        });
        GroupRecord::Offset { group: Arc::from("g"), topic: Arc::from(topic), partition, value }
    }

    #[test]
    fn the_last_record_of_a_key_wins_and_the_last_tombstone_removes_the_group() {
        let mut image = GroupShardImage::default();
        for record in [offset("t", 0, Some(5)), offset("t", 1, Some(1)), offset("t", 0, Some(3))] {
            image.apply_record(&record);
        }
        let group = image.group("g").expect("the group");
        assert_eq!(group.offset("t", 0).map(|offset| offset.offset), Some(3));
        image.apply_record(&offset("t", 0, None));
        image.apply_record(&offset("t", 0, None));
        assert!(image.group("g").is_some_and(|group| group.offset("t", 0).is_none()));
        image.apply_record(&offset("t", 1, None));
        assert_eq!(image, GroupShardImage::default());
    }

    #[test]
    fn transactional_offsets_apply_with_the_marker_unless_superseded() {
        let mut image = GroupShardImage::default();
        let committed = |image: &GroupShardImage, partition| {
            image
                .group("g")
                .and_then(|group| group.offset("t", partition))
                .map(|offset| offset.offset)
        };
        image.apply_record(&offset("t", 0, Some(1)));
        let records =
            vec![offset("t", 0, Some(10)), offset("t", 1, Some(11)), offset("t", 2, Some(12))];
        let in_transaction = |producer_id, end, records| GroupImageChange::InTransaction {
            producer_id,
            end,
            records,
        };
        image.apply_change(&in_transaction(7, 4, records));
        image.apply_change(&in_transaction(8, 5, vec![offset("t", 3, Some(13))]));
        assert!(
            image.is_offset_unstable("g", "t", 0)
                && !image.is_offset_unstable("g", "t", 9)
                && image.has_txn_offsets("g")
        );
        assert_eq!((committed(&image, 0), committed(&image, 1)), (Some(1), None));
        image.apply_record(&offset("t", 1, Some(5)));
        image.apply_record(&offset("t", 2, None));
        assert!(
            image.is_offset_unstable("g", "t", 1) && !image.is_offset_unstable("g", "t", 2),
            "a tombstone ends it"
        );
        image.apply_change(&GroupImageChange::TransactionEnded { producer_id: 7, commits: true });
        assert_eq!(
            [0, 1, 2, 3].map(|partition| committed(&image, partition)),
            [Some(10), Some(5), None, None]
        );
        image.apply_change(&GroupImageChange::TransactionEnded { producer_id: 8, commits: false });
        assert!(committed(&image, 3).is_none() && !image.has_txn_offsets("g"));
    }

    #[test]
    fn the_last_offset_wins_whichever_transaction_ends_last() {
        let committed_by = |first: i64, second: i64, second_commits: bool| {
            let mut image = GroupShardImage::default();
            for (producer_id, end, value) in [(1, 100, 10), (2, 200, 20)] {
                let records = vec![offset("t", 0, Some(value))];
                image.apply_change(&GroupImageChange::InTransaction { producer_id, end, records });
            }
            for producer_id in [first, second] {
                let commits = producer_id == 1 || second_commits;
                image.apply_change(&GroupImageChange::TransactionEnded { producer_id, commits });
            }
            image.group("g").and_then(|group| group.offset("t", 0)).map(|offset| offset.offset)
        };
        assert_eq!((committed_by(1, 2, true), committed_by(2, 1, true)), (Some(20), Some(20)));
        assert_eq!((committed_by(1, 2, false), committed_by(2, 1, false)), (Some(10), Some(10)));
    }
}
