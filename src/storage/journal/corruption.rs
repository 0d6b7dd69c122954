//! Damages the last record of a segment on purpose.

use super::ParsedJournalSegment;
use crate::files::DataFile;
use std::io;
use std::path::Path;

/// Changes the last byte of the last record of a segment.
pub(crate) fn corrupt_segment_tail(path: &Path) -> io::Result<bool> {
    use std::os::unix::fs::FileExt;
    let Some(replay) = read_segment(path)? else { return Ok(false) };
    let at = (replay.end - 1) as u64;
    let file = DataFile::open(path)?;
    let mut byte = [0];
    file.as_file().read_exact_at(&mut byte, at)?;
    // A second damage must not undo the first.
    file.write_all_at(&[byte[0].wrapping_add(1)], at)?;
    Ok(true)
}

/// Reads a segment, if it has records.
fn read_segment(path: &Path) -> io::Result<Option<ParsedJournalSegment>> {
    let replay = ParsedJournalSegment::read(path).map_err(io::Error::other)?;
    Ok(replay.filter(|replay| !replay.records.is_empty()))
}
