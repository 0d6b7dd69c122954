//! The file format of recordings, for `kafkarium open`.
//!
//! ```text
//! 89 4B 52 45 43 0D 0A   its mark: `KREC` between bytes that a transfer as text would change
//! 01                     the format's version
//! zstd, with a checksum  MessagePack: a head, every state from the oldest on, and the present with all events
//! ```
//!
//! Structures are maps with the names of their fields, variants have their names. So a later
//! version can read the file if a new field has a default (`#[serde(default)]`) and a renamed one
//! has an alias (`#[serde(alias)]`): `tests/formats` has a file of each version. `stored_state` has
//! the fields of a state, and every type in them is part of the format.
//!
//! Invariants: a file has at most [`SIZE_MAX`] bytes, and decompressed [`CONTENT_MAX`]; if
//! necessary the oldest states are left out. It contains no records, messages or secrets. A damaged
//! or incomplete file is refused with the reason.
//!
//! Not here: when a state is recorded (`recorder`), and what it contains (`past`).

use super::super::Observer;
use super::recorder::ClusterStateRecorder;
pub use super::recorder::ClusterStateRecording;
use crate::once::{with_read_deduplication, with_write_deduplication};
use kafkarium_text::{FileSizeLimit, read_whole};
use rmp_serde::decode::{self, ReadReader};
use serde::{Deserialize, Serialize};
use std::io::{self, BufReader, BufWriter, ErrorKind, Read, Write};
use std::sync::Arc;

/// The first bytes of every recording.
const MAGIC: [u8; 7] = *b"\x89KREC\r\n";
/// The part of it that survives a transfer as text.
const MAGIC_TEXT: &[u8] = b"KREC";
/// The newest version of the format, which is written.
pub const VERSION: u8 = 1;
/// The largest file, in bytes.
pub const SIZE_MAX: usize = FileSizeLimit::RECORDING.bytes();
/// The maximum size of the decompressed content, in bytes.
pub(crate) const CONTENT_MAX: u64 = 512 << 20;
/// The maximum depth of nested lists and maps.
const DEPTH_MAX: usize = 100;
/// zstd's default. Recorded states are similar, so a higher level gains little.
const ZSTD_LEVEL: i32 = 3;

#[derive(Debug, Serialize, Deserialize)]
struct RecordingHeader {
    /// The version of the program that wrote it.
    program: String,
    #[serde(rename = "pictures")]
    frames: usize,
}

/// Why a file cannot be shown.
#[derive(Debug, thiserror::Error)]
pub enum RecordingFileError {
    /// It is another kind of file.
    #[error("it is not a recording of kafkarium: `ctl keep FILE` and `GET /recording` make one")]
    NotARecording,
    /// Its format is newer than this program.
    #[error("it was written by a newer kafkarium: it has format {0}, and this one reads up to {newest}", newest = VERSION)]
    NewerFormat(u8),
    /// Its end is missing.
    #[error("it was cut short: its end is missing")]
    Truncated,
    /// It is larger than the maximum.
    #[error("it is too large: a recording has at most {} MiB, and {} MiB unpacked", SIZE_MAX >> 20, CONTENT_MAX >> 20)]
    TooLarge,
    /// Its content is not valid.
    #[error("it is damaged: {0}")]
    Damaged(String),
    /// The file cannot be read at all.
    #[error("{0}")]
    Io(#[from] io::Error),
}

impl ClusterStateRecording {
    /// Its content as a file. The time grows with its size: milliseconds for a test of some
    /// seconds.
    ///
    /// # Errors
    /// If the present state alone is too large.
    pub fn to_bytes(&self) -> Result<Vec<u8>, String> {
        let mut frames = &self.frames[..];
        loop {
            match self.encode(frames) {
                Ok(bytes) if bytes.len() <= SIZE_MAX => return Ok(bytes),
                Err(error) if frames.is_empty() => {
                    return Err(format!("the recording cannot be written: {error}"));
                }
                Ok(_) if frames.is_empty() => {
                    return Err("the cluster is too large for a recording".to_owned());
                }
                // Only the newer half. It has much in common with the other, so that it may take
                // two or three attempts.
                _ => frames = &frames[frames.len().div_ceil(2)..],
            }
        }
    }

    fn encode(&self, frames: &[Arc<Observer>]) -> io::Result<Vec<u8>> {
        let mut file = MAGIC.to_vec();
        file.push(VERSION);
        let mut packer = zstd::Encoder::new(file, ZSTD_LEVEL)?;
        packer.include_checksum(true)?;
        let mut content = BufWriter::new(LimitedWriter { to: packer, left: CONTENT_MAX });

        let head =
            RecordingHeader { program: env!("CARGO_PKG_VERSION").to_owned(), frames: frames.len() };
        let mut to = rmp_serde::Serializer::new(&mut content).with_struct_map();
        let written = with_write_deduplication(|| {
            head.serialize(&mut to)?;
            frames.iter().try_for_each(|frame| frame.serialize(&mut to))?;
            self.present.serialize(&mut to)
        });
        written.map_err(io::Error::other)?;

        content.into_inner().map_err(io::IntoInnerError::into_error)?.to.finish()
    }

    /// Reads a file.
    ///
    /// # Errors
    /// Why the file cannot be shown.
    pub fn from_reader(mut file: impl Read) -> Result<ClusterStateRecording, RecordingFileError> {
        // The mark and the version come first, so that a large file of another kind is reported as
        // that.
        let mut bytes = Vec::new();
        file.by_ref().take(MAGIC.len() as u64 + 1).read_to_end(&mut bytes)?;

        let Some((mark, rest)) = bytes.split_at_checked(MAGIC.len()) else {
            let is_prefix = !bytes.is_empty() && MAGIC.starts_with(&bytes);
            return Err(if is_prefix {
                RecordingFileError::Truncated
            } else {
                RecordingFileError::NotARecording
            });
        };
        if mark != MAGIC {
            let was_text = bytes.windows(MAGIC_TEXT.len()).take(4).any(|part| part == MAGIC_TEXT);
            let damaged =
                || RecordingFileError::Damaged("it was sent as text on its way here".to_owned());
            return Err(if was_text { damaged() } else { RecordingFileError::NotARecording });
        }

        let Some(&version) = rest.first() else { return Err(RecordingFileError::Truncated) };
        if version == 0 {
            return Err(RecordingFileError::Damaged("format 0 does not exist".to_owned()));
        }
        if version > VERSION {
            return Err(RecordingFileError::NewerFormat(version));
        }

        match read_whole(bytes.as_slice().chain(file), FileSizeLimit::RECORDING) {
            Ok(whole) => decode(&whole[bytes.len()..]),
            Err(error) if error.kind() == ErrorKind::FileTooLarge => {
                Err(RecordingFileError::TooLarge)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// The recorded states and the present one, for viewing.
    pub fn into_parts(self) -> (ClusterStateRecorder, Observer) {
        (ClusterStateRecorder::from_frames(self.frames), self.present)
    }
}

/// Reads MessagePack. Its memory grows with the input, whatever lengths a damaged file claims.
fn deserializer<R: Read>(content: R) -> rmp_serde::Deserializer<ReadReader<R>> {
    let mut deserializer = rmp_serde::Deserializer::new(content);
    deserializer.set_max_depth(DEPTH_MAX);
    deserializer
}

/// Reads the compressed part of a file, checks that nothing follows it, and migrates the events of
/// earlier versions.
fn decode(packed: &[u8]) -> Result<ClusterStateRecording, RecordingFileError> {
    let unpacker = zstd::Decoder::with_buffer(packed)?.single_frame();
    let mut content = BufReader::new(unpacker.take(CONTENT_MAX));
    let mut from = deserializer(&mut content);

    let read = with_read_deduplication(|| {
        let head = RecordingHeader::deserialize(&mut from)?;
        let frames = (0..head.frames).map(|_| Observer::deserialize(&mut from).map(Arc::new));
        let frames = frames.collect::<Result<Vec<_>, _>>()?;
        Ok(ClusterStateRecording { frames, present: Observer::deserialize(&mut from)? })
    });
    let mut recording = read.map_err(|cause| match cause {
        decode::Error::InvalidMarkerRead(error) | decode::Error::InvalidDataRead(error) => {
            to_recording_error(&error)
        }
        other => RecordingFileError::Damaged(other.to_string()),
    })?;

    // The checksum comes at the end.
    let unread_bytes =
        io::copy(&mut content, &mut io::sink()).map_err(|error| to_recording_error(&error))?;
    let after_frame = content.into_inner().into_inner().finish();
    if unread_bytes > 0 || !after_frame.is_empty() {
        return Err(RecordingFileError::Damaged(
            "there is more in it than there should be".to_owned(),
        ));
    }

    recording
        .present
        .timeline
        .events_mut()
        .fill_missing_details(super::stored_faults::migrate_event);
    Ok(recording)
}

fn to_recording_error(error: &io::Error) -> RecordingFileError {
    match error.kind() {
        ErrorKind::UnexpectedEof => RecordingFileError::Truncated,
        _ => RecordingFileError::Damaged(error.to_string()),
    }
}

/// Accepts at most `left` more bytes.
struct LimitedWriter<W> {
    to: W,
    left: u64,
}

impl<W: Write> Write for LimitedWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if bytes.len() as u64 > self.left {
            return Err(io::Error::new(ErrorKind::StorageFull, "there is too much of it"));
        }
        let written = self.to.write(bytes)?;
        self.left -= written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::de::IgnoredAny;

    #[test]
    fn false_lengths_and_deep_nesting_are_rejected() {
        let nested = |depth| [vec![0x91; depth], vec![0]].concat();
        assert!(IgnoredAny::deserialize(&mut deserializer(&nested(DEPTH_MAX - 1)[..])).is_ok());
        for (bytes, what) in [
            (vec![0xDB, 0xFF, 0xFF, 0xFF, 0xFF, b'a'], "a text of 4 GiB"),
            (vec![0xDD, 0xFF, 0xFF, 0xFF, 0xFF, 1], "a list of 4 G numbers"),
            (nested(DEPTH_MAX + 1), "lists in lists"),
            (vec![0xC1], "a marker that is never used"),
        ] {
            assert!(IgnoredAny::deserialize(&mut deserializer(&bytes[..])).is_err(), "{what}");
        }
    }

    #[test]
    fn a_file_that_ends_early_or_has_other_content_is_rejected() {
        let header =
            rmp_serde::to_vec_named(&RecordingHeader { program: "0".to_owned(), frames: 1 })
                .expect("written");
        let read = |content: &[u8]| {
            let file = [
                &MAGIC[..],
                &[VERSION],
                &zstd::encode_all(content, ZSTD_LEVEL).expect("compressed"),
            ]
            .concat();
            ClusterStateRecording::from_reader(&file[..]).expect_err("no recording").to_string()
        };
        for end in 0..=header.len() {
            assert_eq!(read(&header[..end]), "it was cut short: its end is missing", "at {end}");
        }
        assert!(read(&[&header[..], &[0xC3]].concat()).starts_with("it is damaged"));
    }
}
