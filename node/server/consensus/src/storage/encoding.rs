//! Helpers for decoding files and messages, and errors for malformed input. Integers are big-endian.

use std::io;

use bytes::{Buf, Bytes};

/// Reads a byte string with a `u32` length prefix.
pub(crate) fn get_bytes(input: &mut Bytes) -> io::Result<Bytes> {
    let length = input.try_get_u32().map_err(truncated_field)? as usize;
    if length > input.remaining() {
        return Err(invalid(format!(
            "a field of {length} bytes with {} bytes left",
            input.remaining()
        )));
    }
    Ok(input.split_to(length))
}

/// Reads exactly `N` bytes.
pub(crate) fn get_array<const N: usize>(input: &mut Bytes) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    input.try_copy_to_slice(&mut bytes).map_err(truncated_field)?;
    Ok(bytes)
}

pub(crate) fn ensure_consumed(rest: &impl Buf, what: &str) -> io::Result<()> {
    match rest.remaining() {
        0 => Ok(()),
        trailing => Err(invalid(format!("{what} has {trailing} bytes too many"))),
    }
}

pub(crate) fn truncated_field(_: bytes::TryGetError) -> io::Error {
    invalid("a field is truncated")
}

pub(crate) fn invalid(message: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message.into())
}
