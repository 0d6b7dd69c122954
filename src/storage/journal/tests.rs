//! Tests the journal with damaged files: only written data is read back, missing data is reported,
//! and nothing panics.

use super::replay::{JournalReadError, JournalSegmentGap};
use super::*;
use kafkarium_engine::io::StorageOp;
use kafkarium_protocol::batch::{Batch, BatchHeader, HEADER_SIZE};
use kafkarium_protocol::ids::{PartitionId, TopicId};
use proptest::prelude::*;
use std::assert_matches;

const FIRST_OP: WriteSeq = 17;

fn batch(base_offset: i64, body: usize) -> Batch {
    let mut head = [0; HEADER_SIZE];
    head[23..27].copy_from_slice(&3_i32.to_be_bytes());
    let header = BatchHeader { base_offset, ..BatchHeader::parse(&head) };
    Batch::from_parts(header, vec![7; body].into())
}

fn ops() -> Vec<StorageOp> {
    let log = LogId(4);
    let partition = PartitionId::new(TopicId::METADATA, 2);
    vec![
        StorageOp::CreateLog { log, partition, topic: "orders".to_owned() },
        StorageOp::Append { log, batch: batch(0, 10) },
        StorageOp::Append { log, batch: batch(4, 3 * COPY_LIMIT) },
        StorageOp::Rewrite { log, first_offset: 0, end_offset: 4, batches: vec![batch(0, 3)] },
        StorageOp::Truncate { log, end_offset: 4 },
        StorageOp::PutMeta { key: "quorum".to_owned(), value: Bytes::from_static(b"vote") },
        StorageOp::DeleteMeta { key: "quorum".to_owned() },
        StorageOp::PutMeta { key: "log/4/epochs".to_owned(), value: Bytes::from_static(b"1") },
        StorageOp::Trim { log, start_offset: 4 },
        StorageOp::Append { log, batch: batch(4, 0) },
        StorageOp::Reset { log, offset: 90 },
        StorageOp::DeleteLog { log },
    ]
}

fn write_segment(ops: &[StorageOp]) -> (tempfile::TempDir, JournalSegment) {
    let directory = tempfile::tempdir().expect("a directory");
    let mut segment =
        JournalSegment::create(directory.path(), 3, FIRST_OP, None).expect("a segment");
    let mut encoder = JournalEncoder::default();
    for ops in ops.chunks(3) {
        segment.append(ops, &mut encoder).expect("written");
    }
    (directory, segment)
}

fn read(path: &Path) -> ParsedJournalSegment {
    ParsedJournalSegment::read(path).expect("readable").expect("a segment")
}

fn debug_texts<'a>(ops: impl IntoIterator<Item = &'a StorageOp>) -> Vec<String> {
    ops.into_iter().map(|op| format!("{op:?}")).collect()
}

fn read_ops(replay: &ParsedJournalSegment) -> Vec<String> {
    debug_texts(replay.records.iter().map(|record| &record.op))
}

#[test]
fn every_operation_reads_back_and_names_the_one_before_it() {
    let (_directory, segment) = write_segment(&ops());
    let replay = read(segment.path());
    assert_eq!(
        (replay.generation(), replay.first_op, replay.next_op_number()),
        (3, FIRST_OP, FIRST_OP + 12)
    );
    assert_eq!((read_ops(&replay), &replay.damage[..]), (debug_texts(&ops()), &[][..]));
    let previous: Vec<_> = replay.records.iter().filter_map(|record| record.previous).collect();
    assert_eq!(
        previous,
        [0, 17, 18, 19, 20, 0, 22, 21, 24, 25, 26, 27],
        "each log has a chain, and so have votes"
    );
}

#[test]
fn reading_heads_matches_a_full_read_and_rejects_damage() {
    let ops: Vec<StorageOp> =
        ops().into_iter().filter(|op| !matches!(op, StorageOp::Rewrite { .. })).collect();
    let (_directory, segment) = write_segment(&ops);
    let full = read(segment.path());
    let heads = ParsedJournalSegment::read_with_selected_bodies(segment.path(), &|_, _| false)
        .expect("readable")
        .expect("sound");
    assert_eq!(
        (heads.first_op, heads.next_op_number(), heads.end),
        (full.first_op, full.next_op_number(), full.end)
    );
    for (head, full) in heads.records.iter().zip(&full.records) {
        assert_eq!(
            (head.number, head.previous, head.log, head.payload_position),
            (full.number, full.previous, full.log, full.payload_position)
        );
        match (&head.op, &full.op) {
            (StorageOp::Append { batch: head, .. }, StorageOp::Append { batch: full, .. }) => {
                assert_eq!((head.header, head.size()), (full.header, full.size()));
            }
            (head, full) => assert_eq!(format!("{head:?}"), format!("{full:?}")),
        }
    }
    let bytes = std::fs::read(segment.path()).expect("readable");
    let file = segment.file().get_or_open().expect("open");
    let bodies: Vec<Range<usize>> = full
        .records
        .iter()
        .filter_map(|record| match &record.op {
            StorageOp::Append { batch, .. } => {
                let at = usize::try_from(record.payload_position).expect("small");
                Some(at + HEADER_SIZE..at + batch.size())
            }
            _ => None,
        })
        .collect();
    for at in 0..full.end + END_MARK {
        file.write_all_at(&[bytes[at] ^ 0x10], at as u64).expect("written");
        let is_taken =
            ParsedJournalSegment::read_with_selected_bodies(segment.path(), &|_, _| false)
                .expect("readable")
                .is_some();
        file.write_all_at(&bytes[at..=at], at as u64).expect("written");
        // The checksum identifies the mark.
        assert_eq!(
            is_taken,
            at < MAGIC.len() || bodies.iter().any(|body| body.contains(&at)),
            "byte {at}"
        );
    }
}

#[test]
fn old_records_in_a_reused_file_are_ignored() {
    let (directory, segment) = write_segment(&ops());
    let old = segment.mark_reusable().expect("retired");
    assert!(ParsedJournalSegment::read(&old).expect("readable").is_none());
    let mut segment = JournalSegment::create(directory.path(), 4, 29, Some(&old)).expect("reused");
    segment.append(&ops()[..2], &mut JournalEncoder::default()).expect("written");
    let replay = read(segment.path());
    assert_eq!((read_ops(&replay), &replay.damage[..]), (debug_texts(&ops()[..2]), &[][..]));
}

#[test]
fn power_loss_leaves_what_was_synced() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut segment = JournalSegment::create(directory.path(), 1, 1, None).expect("a segment");
    let mut encoder = JournalEncoder::default();
    segment.append(&ops()[..3], &mut encoder).expect("written");
    segment.sync().expect("synced");
    segment.append(&ops()[3..], &mut encoder).expect("written");
    segment.simulate_power_loss().expect("cut");
    let replay = read(segment.path());
    assert_eq!((read_ops(&replay), &replay.damage[..]), (debug_texts(&ops()[..3]), &[][..]));
}

/// Where each record begins, and the end mark.
fn bounds(bytes: &[u8]) -> Vec<usize> {
    let mut bounds = vec![SEGMENT_HEADER];
    loop {
        let at = bounds[bounds.len() - 1];
        let length = u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes"));
        if length == 0 {
            return bounds;
        }
        bounds.push(at + PREFIX_BYTES + length as usize);
    }
}

#[test]
#[ignore = "slow"]
fn only_the_damaged_record_is_lost_and_it_is_reported() {
    let (_directory, segment) = write_segment(&ops());
    let bytes = std::fs::read(segment.path()).expect("readable");
    let bounds = bounds(&bytes);
    for at in 0..*bounds.last().expect("an end") + END_MARK {
        let mut bytes = bytes.clone();
        bytes[at] ^= 0x10;
        let replay = ParsedJournalSegment::parse(segment.path(), &Bytes::from(bytes))
            .expect("known")
            .expect("a segment");
        let hit = bounds.array_windows().position(|&[start, end]| (start..end).contains(&at));
        let mut expected = debug_texts(&ops());
        let missing: Vec<_> =
            replay.damage.iter().map(|damage: &JournalSegmentGap| damage.missing.clone()).collect();
        match hit {
            Some(hit) => {
                expected.remove(hit);
                let number = FIRST_OP + hit as u64;
                assert_eq!(
                    missing,
                    std::slice::from_ref(&(number..number + 1)),
                    "byte {at} of record {hit}"
                );
            }
            // The file's name repeats the head, so nothing is lost there. Without the end mark the
            // number of writes is unknown.
            None if at < SEGMENT_HEADER => assert!(missing.is_empty(), "byte {at}"),
            None => assert_eq!(
                missing,
                std::slice::from_ref(&(FIRST_OP + 12..WriteSeq::MAX)),
                "byte {at}"
            ),
        }
        assert_eq!(read_ops(&replay), expected, "byte {at}");
    }
}

#[test]
fn an_impossible_first_number_is_damage() {
    let directory = tempfile::tempdir().expect("a directory");
    let segment = JournalSegment::create(directory.path(), 3, WriteSeq::MAX, None);
    let replay = read(segment.expect("a segment").path());
    assert!(replay.records.is_empty() && !replay.damage.is_empty());
}

#[test]
fn a_truncated_file_is_detected() {
    let (_directory, segment) = write_segment(&ops());
    let bytes = std::fs::read(segment.path()).expect("readable");
    let bounds = bounds(&bytes);
    for cut in [0, 20, bounds[2], bounds[2] + 5, bounds[11] + 1, bounds[12] + 3] {
        let replay =
            ParsedJournalSegment::parse(segment.path(), &Bytes::copy_from_slice(&bytes[..cut]));
        let replay = replay.expect("known").expect("a segment");
        assert!(
            replay.damage.last().is_some_and(|damage| damage.missing.end == WriteSeq::MAX),
            "cut at {cut}"
        );
        assert!(debug_texts(&ops()).starts_with(&read_ops(&replay)), "cut at {cut}");
    }
}

#[test]
fn an_end_mark_that_a_kill_has_replaced_in_part_ends_the_segment() {
    let value = |length| StorageOp::PutMeta { key: "k".to_owned(), value: vec![7; length].into() };
    let page = usize::try_from(PAGE).expect("small");
    for replaced in 1..PREFIX_BYTES {
        let first = value(page - replaced - SEGMENT_HEADER - PREFIX_BYTES - FIXED_BYTES - 3);
        let (_directory, mut segment) = write_segment(std::slice::from_ref(&first));
        let before = std::fs::read(segment.path()).expect("readable");
        assert_eq!(bounds(&before)[1], page - replaced);
        segment.append(&ops()[1..3], &mut JournalEncoder::default()).expect("written");
        let mut bytes = std::fs::read(segment.path()).expect("readable");
        let second_page = page..page - replaced + END_MARK;
        // The file's bytes differ from run to run. This one is neither of the end mark nor of the
        // new record.
        let foreign = (1..=u8::MAX)
            .find(|byte| ![before[page], bytes[page]].contains(byte))
            .expect("a third value");
        let is_torn = bytes[second_page.clone()] != before[second_page.clone()];
        bytes[second_page.clone()].copy_from_slice(&before[second_page]);
        let parse = |bytes: &[u8]| {
            ParsedJournalSegment::parse(segment.path(), &Bytes::copy_from_slice(bytes))
                .ok()
                .flatten()
        };
        let replay = parse(&bytes).expect("a segment");
        assert_eq!(
            (replay.records.len(), replay.damage),
            (if is_torn { 1 } else { 3 }, Vec::new()),
            "{replaced}"
        );
        bytes[page] = foreign;
        assert!(
            !parse(&bytes).expect("a segment").damage.is_empty(),
            "other bytes there are damage: {replaced}"
        );
    }
}

#[test]
fn another_format_is_refused_and_a_damaged_mark_is_not_one() {
    let (_directory, segment) = write_segment(&ops());
    let mut bytes = std::fs::read(segment.path()).expect("readable");
    bytes[7] = b'7';
    let replay = ParsedJournalSegment::parse(segment.path(), &Bytes::from(bytes.clone()))
        .expect("known")
        .expect("a segment");
    assert_eq!(read_ops(&replay), debug_texts(&ops()), "the checksum identifies the format");
    bytes[7..SEGMENT_HEADER].fill(b'7');
    let replay = ParsedJournalSegment::parse(segment.path(), &Bytes::from(bytes.clone()))
        .expect("known")
        .expect("a segment");
    assert_eq!(read_ops(&replay), debug_texts(&ops()), "digits without their checksum are damage");
    let crc = crc32c::crc32c(&bytes[..28]);
    bytes[28..SEGMENT_HEADER].copy_from_slice(&crc.to_le_bytes());
    let refused = ParsedJournalSegment::parse(segment.path(), &Bytes::from(bytes))
        .expect_err("an unknown format");
    assert_matches!(refused, JournalReadError::UnknownFormat(format) if format == "07");
}

proptest! {
    #[test]
    #[ignore = "slow"]
    fn a_damaged_range_loses_only_its_records(from in 0_usize..9_000, length in 1_usize..6_000, with in any::<u8>()) {
        let (_directory, segment) = write_segment(&ops());
        let mut bytes = std::fs::read(segment.path()).expect("readable");
        let bounds = bounds(&bytes);
        let end = bounds[bounds.len() - 1];
        let before = bytes.clone();
        let range = from % end..(from % end + length).min(bytes.len());
        bytes[range.clone()].fill(with);
        let touches = |&[start, end]: &[usize; 2]| before[start..end] != bytes[start..end];
        let touched: Vec<bool> = bounds.array_windows().map(touches).collect();
        let replay = ParsedJournalSegment::parse(segment.path(), &Bytes::from(bytes.clone())).expect("known").expect("a segment");
        let expected: Vec<String> = debug_texts(&ops()).into_iter().zip(&touched).filter(|(_, touched)| !**touched).map(|(op, _)| op).collect();
        prop_assert_eq!(read_ops(&replay), expected);
        let is_reported = |number: WriteSeq| replay.damage.iter().any(|damage| damage.missing.contains(&number));
        for (number, touched) in (FIRST_OP..).zip(&touched) {
            // It is unknown how many writes are missing before the first remaining one.
            let is_known = replay.first_op == FIRST_OP || number > replay.first_op;
            prop_assert!(!touched || is_reported(number) || !is_known, "write {} is missing and not reported", number);
        }
    }

    #[test]
    fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..600), keeps_head in any::<bool>()) {
        let (_directory, segment) = write_segment(&[]);
        let mut all = if keeps_head { std::fs::read(segment.path()).expect("readable")[..SEGMENT_HEADER].to_vec() } else { Vec::new() };
        all.extend(bytes);
        let old = Path::new("journal-0000000003");
        for path in [segment.path(), old] {
            drop(ParsedJournalSegment::parse(path, &Bytes::from(all.clone())));
        }
    }
}
