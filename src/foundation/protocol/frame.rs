//! Splits a stream of bytes into frames: four bytes of length, then as many bytes.
//!
//! Invariants: an invalid length is refused before any allocation. For an incomplete frame the
//! splitter requests at most as many bytes as have arrived, or [`READ_AHEAD_BYTES`], unless the
//! caller has a budget for it. The splitter reads no socket, and does not depend on the content of
//! frames.
//!
//! No library is used, because the usual codecs allocate the length that a frame claims.

use bytes::{Buf, Bytes, BytesMut};

/// The size of a frame's length.
pub const LENGTH_SIZE: usize = 4;
/// `socket.request.max.bytes`: Kafka's default for the longest frame, in bytes.
pub const MAX_FRAME_BYTES: usize = 100 * 1024 * 1024;
/// The maximum that is allocated for a claimed length alone, in bytes. Most frames fit and are read
/// without a copy.
pub const READ_AHEAD_BYTES: usize = 1024 * 1024;
/// The same for a frame that the caller has a budget for: a produce request has up to 1 MB for each
/// partition.
const BUDGETED_AHEAD_BYTES: usize = 16 * 1024 * 1024;
/// The size of a read while the next frame's length is unknown, in bytes.
const IDLE_READ_BYTES: usize = 8 * 1024;

/// Why a stream is invalid: the connection is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// A negative length.
    #[error("a frame of length {0}")]
    Negative(i32),
    /// More than the limit.
    #[error("a frame of {length} bytes where {limit} are allowed")]
    TooLong {
        /// The claimed length, in bytes.
        length: usize,
        /// The limit, in bytes.
        limit: usize,
    },
}

/// The splitter of one connection.
#[derive(Debug, Clone, Copy)]
pub struct FrameSplitter {
    limit: usize,
}

impl Default for FrameSplitter {
    fn default() -> FrameSplitter {
        FrameSplitter::new(MAX_FRAME_BYTES)
    }
}

impl FrameSplitter {
    /// A splitter for frames of up to `limit` bytes, without their length field.
    pub fn new(limit: usize) -> FrameSplitter {
        FrameSplitter { limit }
    }

    /// The length of the frame at the buffer's start; `None` if its length field is incomplete.
    fn frame_length(&self, buffer: &[u8]) -> Result<Option<usize>, FrameError> {
        let Some(prefix) = buffer.first_chunk::<LENGTH_SIZE>() else { return Ok(None) };
        let claimed = i32::from_be_bytes(*prefix);
        let length = usize::try_from(claimed).map_err(|_| FrameError::Negative(claimed))?;
        match length <= self.limit {
            true => Ok(Some(length)),
            false => Err(FrameError::TooLong { length, limit: self.limit }),
        }
    }

    /// Takes the next complete frame from the buffer, without its length and without a copy; `None`
    /// if there is none.
    ///
    /// # Errors
    /// If the length is invalid; then the stream cannot be used any more.
    pub fn next_frame(&self, buffer: &mut BytesMut) -> Result<Option<Bytes>, FrameError> {
        match self.frame_length(buffer)? {
            Some(length) if buffer.len() - LENGTH_SIZE >= length => {
                buffer.advance(LENGTH_SIZE);
                Ok(Some(buffer.split_to(length).freeze()))
            }
            _ => Ok(None),
        }
    }

    /// How much to allocate before the next read, in bytes: the rest of the current frame, up to
    /// the limit for a claimed length, which is higher if the frame `is_budgeted`. A buffer that
    /// has to grow later is copied.
    ///
    /// # Errors
    /// As [`FrameSplitter::next_frame`].
    pub fn next_read_size(&self, buffer: &[u8], is_budgeted: bool) -> Result<usize, FrameError> {
        let Some(length) = self.frame_length(buffer)? else { return Ok(IDLE_READ_BYTES) };
        let rest = (length + LENGTH_SIZE).saturating_sub(buffer.len());
        let ahead = if is_budgeted { BUDGETED_AHEAD_BYTES } else { READ_AHEAD_BYTES };
        let min_size = if length < IDLE_READ_BYTES { IDLE_READ_BYTES } else { 1 };
        Ok(rest.min(buffer.len().max(ahead)).max(min_size))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::BufMut;

    #[test]
    fn frames_are_reassembled_from_chunks_of_any_size() {
        let splitter = FrameSplitter::new(10);
        let mut stream = BytesMut::new();
        for body in [&b"one"[..], b"", b"ten bytes!"] {
            stream.put_i32(i32::try_from(body.len()).expect("short"));
            stream.put_slice(body);
        }
        for step in 1..=stream.len() {
            let mut buffer = BytesMut::new();
            let mut frames = Vec::new();
            for chunk in stream.chunks(step) {
                buffer.put_slice(chunk);
                while let Some(frame) = splitter.next_frame(&mut buffer).expect("good lengths") {
                    frames.push(frame);
                }
            }
            assert_eq!(frames, [&b"one"[..], b"", b"ten bytes!"], "chunks of {step}");
            assert!(buffer.is_empty());
        }
    }

    #[test]
    fn a_frame_is_not_copied() {
        let mut buffer = BytesMut::from(&b"\0\0\0\x03onerest"[..]);
        let at = buffer[LENGTH_SIZE..].as_ptr();
        let frame = FrameSplitter::default()
            .next_frame(&mut buffer)
            .expect("a good length")
            .expect("a frame");
        assert_eq!(frame.as_ptr(), at);
    }

    #[test]
    fn impossible_lengths_are_refused_by_their_prefix() {
        let splitter = FrameSplitter::new(1000);
        let mut negative = BytesMut::from(&[0xFF; 4][..]);
        assert_eq!(splitter.next_frame(&mut negative), Err(FrameError::Negative(-1)));
        assert_eq!(splitter.next_read_size(&[0xFF; 4], false), Err(FrameError::Negative(-1)));
        let mut long = BytesMut::from(&[0, 0, 3, 0xE9][..]);
        assert_eq!(
            splitter.next_frame(&mut long),
            Err(FrameError::TooLong { length: 1001, limit: 1000 })
        );
        assert_eq!(splitter.next_frame(&mut BytesMut::from(&[0, 0, 3][..])), Ok(None));
    }

    #[test]
    fn capacity_follows_the_received_bytes_and_not_the_claimed_length() {
        let splitter = FrameSplitter::default();
        let claimed = i32::try_from(MAX_FRAME_BYTES).expect("fits").to_be_bytes();
        assert_eq!(splitter.next_read_size(&claimed, false), Ok(READ_AHEAD_BYTES));
        let mut buffer = claimed.to_vec();
        buffer.resize(3 * READ_AHEAD_BYTES, 0);
        assert_eq!(splitter.next_read_size(&buffer, false), Ok(3 * READ_AHEAD_BYTES));
        assert_eq!(splitter.next_read_size(&[], false), Ok(IDLE_READ_BYTES));
        assert_eq!(splitter.next_read_size(&claimed, true), Ok(BUDGETED_AHEAD_BYTES));
    }

    #[test]
    fn the_buffer_of_a_budgeted_frame_never_grows() {
        let length = 5 * READ_AHEAD_BYTES;
        let mut buffer = i32::try_from(length).expect("fits").to_be_bytes().to_vec();
        for received in [0, 8_000, READ_AHEAD_BYTES, length - 10] {
            buffer.resize(LENGTH_SIZE + received, 0);
            assert_eq!(
                FrameSplitter::default().next_read_size(&buffer, true),
                Ok(length - received)
            );
        }
    }
}
