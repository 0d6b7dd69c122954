//! The four codecs of record batches. Decompression is bounded, because a kilobyte of gzip or zstd
//! can claim a gigabyte, and input from a socket is not trusted.
//!
//! Invariant: decompression holds [`MAX_DECOMPRESSED_BYTES`] of output at most, and never allocates
//! a claimed size before it is checked. Code that only inspects compressed data
//! ([`Compression::with_decompressed`]) reuses the same buffer.

use bytes::Bytes;
use lz4_flex::frame::{BlockMode, FrameDecoder, FrameEncoder, FrameInfo};
use std::cell::Cell;
use std::io::{self, BufRead, BufReader, Cursor, Read, Write};

/// The maximum decompressed size of a batch, in bytes. Kafka's only limit is the heap; a batch has
/// 1 MiB by default (`message.max.bytes`).
pub(crate) const MAX_DECOMPRESSED_BYTES: usize = 128 * 1024 * 1024;
/// The largest window of zstd, as a power of two: 128 MiB, the default limit of its own tools.
const ZSTD_WINDOW_LOG_MAX: u32 = 27;

/// Why a batch's body cannot be read or written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BatchBodyError {
    /// A codec that does not exist.
    #[error("compression codec {0} does not exist")]
    UnknownCompression(i16),
    /// The codec failed.
    #[error("compression: {0}")]
    Compression(String),
    /// It decompresses to more than this many bytes.
    #[error("the batch unpacks to more than {0} bytes")]
    TooLarge(usize),
    /// The bytes end within a record, or a length is impossible.
    #[error("a record is cut short or has an impossible length")]
    Malformed,
    /// This many bytes are left after the last record.
    #[error("{0} bytes lie behind the last record")]
    TrailingBytes(usize),
}

/// The start of Xerial's snappy format, which Kafka's Java client writes. Then follow a version,
/// from 1 on, and the lowest compatible version, four bytes each.
const XERIAL_MAGIC: &[u8; 8] = b"\x82SNAPPY\x00";
const XERIAL_HEADER_SIZE: usize = 16;
/// The versions that we write there: version 1, readable from version 1 on.
const XERIAL_VERSIONS: [u8; 8] = [0, 0, 0, 1, 0, 0, 0, 1];
/// The size of a snappy block, in bytes, as in Kafka's Java client.
const XERIAL_BLOCK_BYTES: usize = 32 * 1024;

/// The compression level. It is not a broker's setting, because only our own clients and compaction
/// compress.
const ZSTD_LEVEL: i32 = 3;

/// How much of the buffer is kept after use, in bytes: enough for most batches.
const RETAINED_BUFFER_BYTES: usize = 1024 * 1024;

thread_local! {
    /// The buffer for [`Compression::with_decompressed`]. It is a thread's, not the engine's, whose
    /// state is cloned for checkpoints. Its content is only used during a call.
    static SCRATCH_BUFFER: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// How a batch's records are compressed (bits 0 to 2 of the attributes).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, strum::VariantArray)]
#[expect(missing_docs, reason = "the names are the codecs' own")]
pub enum Compression {
    #[default]
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl Compression {
    /// Every codec, in order of number.
    pub const ALL: &[Compression] = <Compression as strum::VariantArray>::VARIANTS;

    /// The codec with a number; `None` if it does not exist.
    pub fn from_number(number: i16) -> Option<Compression> {
        Compression::ALL.iter().copied().find(|codec| codec.number() == number)
    }

    /// Its number in the attributes.
    pub fn number(self) -> i16 {
        self as i16
    }

    /// Compresses bytes.
    ///
    /// # Errors
    /// If the codec fails.
    pub fn compress(self, plain: Bytes) -> Result<Bytes, BatchBodyError> {
        let compressed = match self {
            Compression::None => return Ok(plain),
            Compression::Gzip => compress_gzip(&plain),
            Compression::Snappy => compress_snappy(&plain),
            Compression::Lz4 => compress_lz4(&plain),
            Compression::Zstd => zstd::stream::encode_all(&plain[..], ZSTD_LEVEL),
        };
        compressed.map(Bytes::from).map_err(|error| BatchBodyError::Compression(error.to_string()))
    }

    /// Decompresses bytes, up to [`MAX_DECOMPRESSED_BYTES`]. Without compression they are shared.
    ///
    /// # Errors
    /// If they are invalid, or decompress to more.
    pub fn decompress(self, compressed: &Bytes) -> Result<Bytes, BatchBodyError> {
        if self == Compression::None {
            return Ok(compressed.clone());
        }
        let mut plain = Vec::new();
        self.decompress_into(compressed, &mut plain, MAX_DECOMPRESSED_BYTES)?;
        Ok(Bytes::from(plain))
    }

    /// Decompresses bytes, up to a limit.
    ///
    /// # Errors
    /// If they are invalid, or decompress to more.
    pub(crate) fn decompress_up_to(
        self,
        compressed: &[u8],
        limit: usize,
    ) -> Result<Vec<u8>, BatchBodyError> {
        let mut plain = Vec::new();
        self.decompress_into(compressed, &mut plain, limit)?;
        Ok(plain)
    }

    /// Passes the decompressed bytes, up to [`MAX_DECOMPRESSED_BYTES`], to a function, in a reused
    /// buffer.
    ///
    /// # Errors
    /// If they are invalid, or decompress to more.
    pub(crate) fn with_decompressed<T>(
        self,
        compressed: &[u8],
        visit: impl FnOnce(&[u8]) -> T,
    ) -> Result<T, BatchBodyError> {
        if self == Compression::None {
            return Ok(visit(compressed));
        }

        let mut buffer = SCRATCH_BUFFER.take();
        let result = self
            .decompress_into(compressed, &mut buffer, MAX_DECOMPRESSED_BYTES)
            .map(|()| visit(&buffer));

        buffer.clear();
        buffer.shrink_to(RETAINED_BUFFER_BYTES);
        SCRATCH_BUFFER.set(buffer);
        result
    }

    /// A reader that decompresses bytes as they are read, up to [`MAX_DECOMPRESSED_BYTES`]. Snappy
    /// is decompressed at once.
    ///
    /// # Errors
    /// If the codec fails before the first read.
    pub(crate) fn reader(self, compressed: &[u8]) -> Result<Box<dyn BufRead + '_>, BatchBodyError> {
        fn bounded<'a>(decoder: impl Read + 'a) -> Box<dyn BufRead + 'a> {
            Box::new(BufReader::new(decoder.take(MAX_DECOMPRESSED_BYTES as u64)))
        }

        Ok(match self {
            Compression::None => Box::new(compressed),
            Compression::Gzip => bounded(flate2::bufread::MultiGzDecoder::new(compressed)),
            Compression::Snappy => {
                Box::new(Cursor::new(self.decompress_up_to(compressed, MAX_DECOMPRESSED_BYTES)?))
            }
            Compression::Lz4 => bounded(FrameDecoder::new(StrictEofReader(compressed))),
            Compression::Zstd => bounded(zstd_decoder(compressed)?),
        })
    }

    /// Decompresses into an empty vector. After an error its content is undefined.
    fn decompress_into(
        self,
        compressed: &[u8],
        plain: &mut Vec<u8>,
        limit: usize,
    ) -> Result<(), BatchBodyError> {
        match self {
            Compression::None => plain.extend_from_slice(compressed),
            Compression::Gzip => {
                read_up_to(flate2::read::MultiGzDecoder::new(compressed), plain, limit)?
            }
            Compression::Snappy => decompress_snappy(compressed, plain, limit)?,
            Compression::Lz4 => {
                read_up_to(FrameDecoder::new(StrictEofReader(compressed)), plain, limit)?
            }
            Compression::Zstd => read_up_to(zstd_decoder(compressed)?, plain, limit)?,
        }
        Ok(())
    }
}

fn zstd_decoder(compressed: &[u8]) -> Result<impl Read, BatchBodyError> {
    let corrupt_error = |error: io::Error| BatchBodyError::Compression(error.to_string());
    let mut decoder =
        zstd::stream::read::Decoder::with_buffer(compressed).map_err(corrupt_error)?;
    decoder.window_log_max(ZSTD_WINDOW_LOG_MAX).map_err(corrupt_error)?;
    Ok(decoder)
}

fn read_up_to(from: impl Read, plain: &mut Vec<u8>, limit: usize) -> Result<(), BatchBodyError> {
    let max_bytes = u64::try_from(limit).expect("a limit fits 64 bits") + 1;
    from.take(max_bytes)
        .read_to_end(plain)
        .map_err(|error| BatchBodyError::Compression(error.to_string()))?;
    if plain.len() <= limit { Ok(()) } else { Err(BatchBodyError::TooLarge(limit)) }
}

/// Reports an error if the bytes end within an lz4 frame, because its decoder takes that for the
/// end of the frame.
struct StrictEofReader<'a>(&'a [u8]);

impl Read for StrictEofReader<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.0.is_empty() && !into.is_empty() {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "the frame has no end"));
        }
        self.0.read(into)
    }
}

/// Xerial's format: a header, then blocks with their lengths. Without the header it is a single
/// block, as librdkafka and others write it.
fn decompress_snappy(
    compressed: &[u8],
    plain: &mut Vec<u8>,
    limit: usize,
) -> Result<(), BatchBodyError> {
    if !compressed.starts_with(XERIAL_MAGIC) {
        return decompress_snappy_block(compressed, plain, limit);
    }

    let (header, mut rest) =
        compressed.split_at_checked(XERIAL_HEADER_SIZE).ok_or(BatchBodyError::Malformed)?;
    let version = header[XERIAL_MAGIC.len()..].first_chunk().expect("as long as the header");
    if i32::from_be_bytes(*version) < 1 {
        return Err(BatchBodyError::Malformed);
    }

    while !rest.is_empty() {
        let (length, after) = rest.split_first_chunk::<4>().ok_or(BatchBodyError::Malformed)?;
        let length =
            usize::try_from(u32::from_be_bytes(*length)).map_err(|_| BatchBodyError::Malformed)?;
        let (block, after) = after.split_at_checked(length).ok_or(BatchBodyError::Malformed)?;
        decompress_snappy_block(block, plain, limit)?;
        rest = after;
    }
    Ok(())
}

fn decompress_snappy_block(
    block: &[u8],
    plain: &mut Vec<u8>,
    limit: usize,
) -> Result<(), BatchBodyError> {
    let corrupt_error = |error: snap::Error| BatchBodyError::Compression(error.to_string());
    let claimed = snap::raw::decompress_len(block).map_err(corrupt_error)?;
    if claimed > limit - plain.len() {
        return Err(BatchBodyError::TooLarge(limit));
    }
    // No element of the format expands two bytes to more than 64: a larger claim is invalid, and
    // nothing is allocated.
    if claimed > block.len().saturating_mul(32) {
        return Err(BatchBodyError::Malformed);
    }

    let start = plain.len();
    plain.resize(start + claimed, 0);
    snap::raw::Decoder::new().decompress(block, &mut plain[start..]).map_err(corrupt_error)?;
    Ok(())
}

fn compress_gzip(plain: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    encoder.write_all(plain)?;
    encoder.finish()
}

/// Snappy blocks with their lengths.
fn compress_snappy(plain: &[u8]) -> io::Result<Vec<u8>> {
    let mut compressed = [&XERIAL_MAGIC[..], &XERIAL_VERSIONS].concat();
    for block in plain.chunks(XERIAL_BLOCK_BYTES) {
        let block = snap::raw::Encoder::new().compress_vec(block).map_err(io::Error::other)?;
        let length = u32::try_from(block.len()).map_err(io::Error::other)?;
        compressed.extend_from_slice(&length.to_be_bytes());
        compressed.extend_from_slice(&block);
    }
    Ok(compressed)
}

/// Uses independent blocks, because Kafka's Java client reads no others.
fn compress_lz4(plain: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = FrameEncoder::with_frame_info(
        FrameInfo::new().block_mode(BlockMode::Independent),
        Vec::new(),
    );
    encoder.write_all(plain)?;
    encoder.finish().map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decompressed(
        codec: Compression,
        compressed: &[u8],
        limit: usize,
    ) -> Result<Vec<u8>, BatchBodyError> {
        let mut plain = Vec::new();
        codec.decompress_into(compressed, &mut plain, limit).map(|()| plain)
    }

    #[test]
    fn every_codec_round_trips_up_to_the_limit_and_not_beyond() {
        // More than one block of snappy; runs, so that every codec packs it well.
        let plain = Bytes::from(
            (0..100_000_u32).map(|at| (at / 1000).to_be_bytes()[3]).collect::<Vec<_>>(),
        );
        for &codec in Compression::ALL {
            let compressed = codec.compress(plain.clone()).expect("packs");
            assert_eq!(
                decompressed(codec, &compressed, plain.len()),
                Ok(plain.to_vec()),
                "{codec:?}"
            );
            assert_eq!(
                codec.with_decompressed(&compressed, |output| output == plain),
                Ok(true),
                "{codec:?}"
            );
            if codec != Compression::None {
                assert!(compressed.len() < plain.len() / 10);
                let refused = decompressed(codec, &compressed, plain.len() - 1);
                assert_eq!(refused, Err(BatchBodyError::TooLarge(plain.len() - 1)), "{codec:?}");
            }
            assert_eq!(Compression::from_number(codec.number()), Some(codec));
        }
        assert_eq!(Compression::from_number(5), None);
    }

    #[test]
    fn damaged_streams_are_refused() {
        let plain = Bytes::from_static(
            b"what was said once was said once, and what was said twice was said twice",
        );
        for codec in &Compression::ALL[1..] {
            let compressed = codec.compress(plain.clone()).expect("packs");
            for cut in 0..compressed.len() {
                let decompressed = codec.decompress(&compressed.slice(..cut));
                assert_ne!(decompressed, Ok(plain.clone()), "{codec:?} cut at {cut}");
            }
            assert!(
                codec.decompress(&Bytes::from_static(b"not what it says it is")).is_err(),
                "{codec:?}"
            );
        }
    }

    #[test]
    fn a_bare_snappy_block_is_read_and_a_false_size_allocates_nothing() {
        let compressed = snap::raw::Encoder::new().compress_vec(b"plain").expect("packs");
        assert_eq!(
            Compression::Snappy.decompress(&Bytes::from(compressed)),
            Ok(Bytes::from_static(b"plain"))
        );
        // It claims 126 MiB in four bytes, and contains one byte.
        let false_size = Bytes::from_static(&[0x80, 0x80, 0x80, 0x3F, 0x00, b'x']);
        assert_eq!(Compression::Snappy.decompress(&false_size), Err(BatchBodyError::Malformed));
        let huge = Bytes::from_static(&[0xFF, 0xFF, 0xFF, 0xFF, 0x0F, 0x00, b'x']);
        assert_eq!(
            Compression::Snappy.decompress(&huge),
            Err(BatchBodyError::TooLarge(MAX_DECOMPRESSED_BYTES))
        );
    }

    #[test]
    fn a_decompression_bomb_is_rejected_and_the_buffer_shrinks() {
        // A frame of 1 MiB in some fifty bytes, repeated once more than the limit allows.
        let compressed =
            Compression::Zstd.compress(Bytes::from(vec![0; 1024 * 1024])).expect("packs");
        let bomb = compressed.repeat(MAX_DECOMPRESSED_BYTES / (1024 * 1024) + 1);
        assert!(bomb.len() < 20_000, "{} bytes", bomb.len());
        assert_eq!(
            Compression::Zstd.with_decompressed(&bomb, <[u8]>::len),
            Err(BatchBodyError::TooLarge(MAX_DECOMPRESSED_BYTES))
        );
        let buffer = SCRATCH_BUFFER.take();
        assert!(buffer.is_empty() && buffer.capacity() <= RETAINED_BUFFER_BYTES);
    }
}
