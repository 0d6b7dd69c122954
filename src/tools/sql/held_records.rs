//! Keeps inserted records in a temporary file, until it is certain that they may all be written.

use super::decoding::headers_to_json;
use super::statement::sqlite_error_message;
use super::writer::row_to_record;
use kafkarium_client::producer::ProducerRecord;
use rusqlite::{Connection, params};
use std::collections::BTreeSet;

/// Records that are not written yet, in the order of their inserts.
#[derive(Debug)]
pub(super) struct HeldRecords {
    db: Connection,
    /// The topics that they are for.
    pub topics: BTreeSet<String>,
}

fn describe_error(error: rusqlite::Error) -> String {
    format!("the temporary file for inserted records: {}", sqlite_error_message(&error))
}

impl HeldRecords {
    /// # Errors
    /// If there can be no temporary file.
    pub(super) fn new() -> Result<HeldRecords, String> {
        let db = Connection::open("").map_err(describe_error)?;
        // The columns of a topic's table, so that a row is read back like an inserted one.
        let setup = "pragma journal_mode = off; \
            create table record (partition, offset, timestamp, key, value, headers, topic); begin";
        db.execute_batch(setup).map_err(describe_error)?;
        Ok(HeldRecords { db, topics: BTreeSet::new() })
    }

    /// # Errors
    /// If the disk is full.
    pub(super) fn push(&mut self, record: ProducerRecord) -> Result<(), String> {
        let ProducerRecord { topic, partition, key, value, headers, timestamp_ms } = record;
        let headers = headers_to_json(&headers);
        let row =
            params![partition, timestamp_ms, key.as_deref(), value.as_deref(), headers, topic];
        let insert = "insert into record values (?, null, ?, ?, ?, ?, ?)";
        self.db.execute(insert, row).map_err(describe_error)?;
        self.topics.insert(topic);
        Ok(())
    }

    /// Passes on each record.
    ///
    /// # Errors
    /// The first error of `write`, or of the file.
    pub(super) fn release(
        self,
        mut write: impl FnMut(ProducerRecord) -> Result<(), String>,
    ) -> Result<(), String> {
        const TOPIC_COLUMN: usize = 6;
        let mut statement =
            self.db.prepare("select * from record order by rowid").map_err(describe_error)?;
        let mut rows = statement.query([]).map_err(describe_error)?;
        while let Some(row) = rows.next().map_err(describe_error)? {
            let topic: String = row.get(TOPIC_COLUMN).map_err(describe_error)?;
            let cells: Result<Vec<_>, _> = (0..TOPIC_COLUMN).map(|at| row.get_ref(at)).collect();
            write(row_to_record(&topic, &cells.map_err(describe_error)?)?)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    #[test]
    fn records_come_back_unchanged_and_in_order() {
        let first = ProducerRecord {
            topic: "b".to_owned(),
            partition: Some(2),
            key: Some(Bytes::new()),
            value: Some(Bytes::from_static(b"\0\xff")),
            headers: vec![
                ("a".to_owned(), Some(Bytes::from_static(b"\xff"))),
                ("a".to_owned(), None),
            ],
            timestamp_ms: 5,
        };
        let records = [first, ProducerRecord { topic: "a".to_owned(), ..Default::default() }];
        let mut held = HeldRecords::new().expect("a file");
        records.iter().for_each(|record| held.push(record.clone()).expect("stored"));

        let mut released = Vec::new();
        let collect = |record| {
            released.push(record);
            Ok(())
        };
        held.release(collect).expect("read");
        assert_eq!(released, records);
    }
}
