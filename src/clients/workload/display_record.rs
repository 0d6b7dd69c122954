//! Converts a record that was read to the text that the console and replies show.

use bytes::Bytes;
use kafkarium_client::consumer::ConsumerRecord;
use kafkarium_command::{DisplayRecord, RawRecordFields};
use std::fmt::Write;

/// Bytes as people can read them: valid UTF-8 as it is, and any other byte as `\xNN`.
pub fn escape_bytes(bytes: &Bytes) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        for byte in chunk.invalid() {
            write!(text, "\\x{byte:02x}").expect("a string takes everything");
        }
    }
    text
}

/// A record as the console shows it.
pub fn to_display_record(read: &ConsumerRecord) -> DisplayRecord {
    let header = |(name, value): &(String, Option<Bytes>)| {
        (name.clone(), value.as_ref().map(escape_bytes).unwrap_or_default())
    };

    // The original bytes are kept only if the text cannot restore them.
    let is_utf8 = |bytes: &Bytes| std::str::from_utf8(bytes).is_ok();
    let is_text = read.record.key.iter().chain(&read.record.value).all(is_utf8)
        && read.record.headers.iter().all(|(_, value)| value.as_ref().is_some_and(is_utf8));

    DisplayRecord {
        partition: read.partition.partition,
        offset: read.record.offset,
        timestamp_ms: read.record.timestamp,
        key: read.record.key.as_ref().map(escape_bytes),
        value: read.record.value.as_ref().map(escape_bytes),
        headers: read.record.headers.iter().map(header).collect(),
        leader_epoch: read.leader_epoch,
        original: (!is_text).then(|| Box::new(copy_record_bytes(read))),
        ..DisplayRecord::default()
    }
}

/// A copy, because a reference would keep the whole response in memory.
pub fn copy_record_bytes(read: &ConsumerRecord) -> RawRecordFields {
    let copy = |bytes: &Option<Bytes>| bytes.as_deref().map(<[u8]>::to_vec);
    let headers =
        read.record.headers.iter().map(|(name, value)| (name.clone(), copy(value))).collect();
    RawRecordFields { key: copy(&read.record.key), value: copy(&read.record.value), headers }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::job::RecordTemplate;
    use kafkarium_client::metadata::TopicPartition;
    use kafkarium_command::{Entrance, ProduceFormInput, ProduceRecordsCommandArgs};
    use kafkarium_protocol::records::Record;

    #[test]
    fn a_record_that_was_read_is_sent_again_with_the_same_bytes() {
        let bytes = |bytes: &'static [u8]| Some(Bytes::from_static(bytes));
        let header = |name: &str, value| (name.to_owned(), value);
        let odd = vec![
            header("a=b", bytes(b"\xff\0")),
            header("a", None),
            header("a", bytes(br"\N")),
            header("", bytes(b"")),
        ];
        for (key, value, headers) in [
            (bytes(b""), None, Vec::new()),
            (bytes(b"\0\0\0\0\0\0\0*"), bytes("5%n ü \\x41".as_bytes()), Vec::new()),
            (None, bytes(b"\x80\\x80"), odd),
        ] {
            let record = Record { offset: 3, timestamp: 9, key, value, headers };
            let read =
                ConsumerRecord { partition: TopicPartition::new("t", 1), record, leader_epoch: 0 };
            let draft = ProduceFormInput {
                record: to_display_record(&read).original_bytes(),
                ..ProduceFormInput::default()
            };
            let produce = ProduceRecordsCommandArgs::from_form(&draft);
            let sent = RecordTemplate::new(&produce, Entrance::Language).generate(0, 5);
            assert_eq!(
                (sent.key, sent.value, sent.headers),
                (read.record.key, read.record.value, read.record.headers)
            );
        }
    }

    #[test]
    fn invalid_utf8_is_escaped_and_no_byte_is_lost() {
        assert_eq!(escape_bytes(&Bytes::from_static(b"a\xffb\xc3\xa9\x80")), "a\\xffb\u{e9}\\x80");
    }
}
