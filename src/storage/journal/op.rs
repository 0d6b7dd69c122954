//! The payload of an operation in the journal, after `log` and `kind`. It is the same in every
//! format.

use crate::tail::log_for_meta_key;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafkarium_engine::io::StorageOp;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::ids::{LogId, PartitionId, TopicId};

const CREATE: u8 = 1;
const DELETE: u8 = 2;
/// The kind whose payload ends with a record batch, which has a checksum of its own.
pub(super) const APPEND: u8 = 3;
const TRUNCATE: u8 = 4;
const TRIM: u8 = 5;
const RESET: u8 = 6;
const PUT_META: u8 = 7;
const DELETE_META: u8 = 8;
const REWRITE: u8 = 9;
/// The largest kind there is.
pub(super) const LAST_KIND: u8 = REWRITE;

/// The log whose order of writes an operation belongs to. Named values of the broker belong to the
/// metadata log, because votes, epochs and that log are valid only together.
pub(super) fn owning_log(op: &StorageOp) -> LogId {
    let owner = || match op {
        StorageOp::PutMeta { key, .. } | StorageOp::DeleteMeta { key } => log_for_meta_key(key),
        _ => None,
    };
    op.log_id().or_else(owner).unwrap_or(LogId::METADATA)
}

/// The number by which an operation's kind is known in the journal.
pub(super) fn kind_code(op: &StorageOp) -> u8 {
    match op {
        StorageOp::CreateLog { .. } => CREATE,
        StorageOp::DeleteLog { .. } => DELETE,
        StorageOp::Append { .. } => APPEND,
        StorageOp::Truncate { .. } => TRUNCATE,
        StorageOp::Trim { .. } => TRIM,
        StorageOp::Rewrite { .. } => REWRITE,
        StorageOp::Reset { .. } => RESET,
        StorageOp::PutMeta { .. } => PUT_META,
        StorageOp::DeleteMeta { .. } => DELETE_META,
    }
}

/// Appends an operation's payload but for the body of a batch, which is returned.
pub(super) fn put_payload<'a>(to: &mut BytesMut, op: &'a StorageOp) -> Option<&'a Bytes> {
    match op {
        StorageOp::CreateLog { partition, topic, .. } => {
            to.put_slice(partition.topic.0.as_bytes());
            to.put_i32_le(partition.partition);
            to.put_slice(topic.as_bytes());
        }
        StorageOp::DeleteLog { .. } => {}
        StorageOp::Append { batch, .. } => {
            to.put_slice(batch.header_bytes());
            return Some(batch.body());
        }
        StorageOp::Truncate { end_offset: offset, .. }
        | StorageOp::Trim { start_offset: offset, .. }
        | StorageOp::Reset { offset, .. } => to.put_i64_le(*offset),
        StorageOp::Rewrite { first_offset, end_offset, batches, .. } => {
            to.put_i64_le(*first_offset);
            to.put_i64_le(*end_offset);
            for batch in batches {
                batch.write_to(to);
            }
        }
        StorageOp::PutMeta { key, value } => {
            to.put_u16_le(u16::try_from(key.len()).expect("a name below 64 KiB"));
            to.put_slice(key.as_bytes());
            to.put_slice(value);
        }
        StorageOp::DeleteMeta { key } => to.put_slice(key.as_bytes()),
    }
    None
}

/// Parses an operation; `None` if its kind or payload is invalid, or if a batch has a wrong
/// checksum and `checks_batches` is set.
pub(super) fn parse_op(
    log: LogId,
    kind: u8,
    mut rest: Bytes,
    checks_batches: bool,
) -> Option<StorageOp> {
    let text = |bytes: &Bytes| String::from_utf8(bytes.to_vec()).ok();
    let offset = |rest: &Bytes| Some(i64::from_le_bytes(rest.as_ref().try_into().ok()?));

    Some(match kind {
        CREATE => {
            let id = rest.get(..16)?.try_into().ok()?;
            rest.advance(16);
            let number = i32::from_le_bytes(rest.get(..4)?.try_into().ok()?);
            rest.advance(4);
            let partition = PartitionId::new(TopicId(uuid::Uuid::from_bytes(id)), number);
            StorageOp::CreateLog { log, partition, topic: text(&rest)? }
        }
        DELETE => StorageOp::DeleteLog { log },
        APPEND => {
            let batch = Batch::parse(&rest, 0).ok()?;
            if batch.size() != rest.len() || (checks_batches && !batch.crc_is_valid()) {
                return None;
            }
            StorageOp::Append { log, batch }
        }
        TRUNCATE => StorageOp::Truncate { log, end_offset: offset(&rest)? },
        TRIM => StorageOp::Trim { log, start_offset: offset(&rest)? },
        REWRITE => {
            let first_offset = rest.try_get_i64_le().ok()?;
            let end_offset = rest.try_get_i64_le().ok()?;
            StorageOp::Rewrite {
                log,
                first_offset,
                end_offset,
                batches: Batch::parse_all(&rest).ok()?,
            }
        }
        RESET => StorageOp::Reset { log, offset: offset(&rest)? },
        PUT_META => {
            let length = usize::from(u16::from_le_bytes(rest.get(..2)?.try_into().ok()?));
            rest.advance(2);
            let key = text(&rest.get(..length).map(Bytes::copy_from_slice)?)?;
            rest.advance(length);
            // Not a slice: a small value must not keep its segment in memory.
            StorageOp::PutMeta { key, value: Bytes::copy_from_slice(&rest) }
        }
        DELETE_META => StorageOp::DeleteMeta { key: text(&rest)? },
        _ => return None,
    })
}
