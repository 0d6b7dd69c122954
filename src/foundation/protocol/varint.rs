//! Varints: numbers in groups of seven bits, the lowest first. Messages have unsigned ones, records
//! zigzag-encoded ones.
//!
//! Invariant: a reader takes at most the given number of bytes, and drops the bits that do not fit
//! its result.

use bytes::{Buf, BufMut, Bytes, BytesMut};

/// The most bytes of a number of 32 bits.
pub(crate) const MAX_BYTES_32: usize = 5;
/// The most bytes of a number of 64 bits.
pub const MAX_BYTES_64: usize = 10;

/// Why bytes are no varint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum VarintError {
    #[error("the bytes end within a number")]
    Truncated,
    #[error("a number has too many bytes")]
    TooLong,
}

/// Writes an unsigned number.
#[inline]
pub fn put_u64(to: &mut BytesMut, mut value: u64) {
    while value >= 0x80 {
        to.put_u8(u8::try_from(value & 0x7F).expect("seven bits") | 0x80);
        value >>= 7;
    }
    to.put_u8(u8::try_from(value).expect("seven bits"));
}

/// Writes a length, a count or a tag.
pub fn put_varint(to: &mut BytesMut, value: u32) {
    put_u64(to, u64::from(value));
}

/// Writes a zigzag-encoded number.
#[inline]
pub fn put_i64(to: &mut BytesMut, value: i64) {
    put_u64(to, (value.cast_unsigned() << 1) ^ (value >> 63).cast_unsigned());
}

/// Takes an unsigned number of at most `bytes_max` bytes.
#[inline]
pub(crate) fn take_u64(from: &mut &[u8], bytes_max: usize) -> Result<u64, VarintError> {
    // Nearly all numbers have one byte.
    if let [byte @ 0..0x80, rest @ ..] = *from {
        *from = rest;
        return Ok(u64::from(*byte));
    }

    let mut value = 0_u64;
    for (index, &byte) in from.iter().take(bytes_max).enumerate() {
        value |= u64::from(byte & 0x7F) << (7 * index);
        if byte & 0x80 == 0 {
            *from = &from[index + 1..];
            return Ok(value);
        }
    }
    Err(if from.len() < bytes_max { VarintError::Truncated } else { VarintError::TooLong })
}

/// Takes a length, a count or a tag.
pub fn take_u32(from: &mut &[u8]) -> Result<u32, VarintError> {
    take_u64(from, MAX_BYTES_32)
        .map(|value| u32::try_from(value & u64::from(u32::MAX)).expect("32 bits"))
}

/// Takes a zigzag-encoded number of at most `bytes_max` bytes.
#[inline]
pub fn take_i64(from: &mut &[u8], bytes_max: usize) -> Result<i64, VarintError> {
    let value = take_u64(from, bytes_max)?;
    Ok((value >> 1).cast_signed() ^ -(value & 1).cast_signed())
}

/// Applies one of the readers to shared bytes.
#[inline]
pub(crate) fn take_from_bytes<T>(from: &mut Bytes, take: impl FnOnce(&mut &[u8]) -> T) -> T {
    let mut rest = &from[..];
    let result = take(&mut rest);
    from.advance(from.len() - rest.len());
    result
}
