//! Encoding and parsing helpers shared by the text formats.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use portcullis_domain::id::Digest;

use crate::error::Error;

/// The longest proof that tlog-witness allows; no tree of fewer than 2^63 leaves needs more.
const MAX_PROOF_HASHES: usize = 63;

pub(crate) fn encode_base64(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

pub(crate) fn decode_base64(text: &str) -> Option<Vec<u8>> {
    STANDARD.decode(text).ok()
}

pub(crate) fn parse_hash(text: &str) -> Option<Digest> {
    decode_base64(text)?.try_into().ok().map(Digest)
}

/// Parses a decimal number without a sign or leading zeros.
pub(crate) fn parse_number(text: &str) -> Option<u64> {
    text.parse().ok().filter(|number: &u64| number.to_string() == text)
}

/// Parses one base64 hash per line. `format_name` is used in error messages.
pub(crate) fn parse_hashes<'a>(
    format_name: &'static str,
    lines: impl Iterator<Item = &'a str>,
) -> Result<Vec<Digest>, Error> {
    let parse = |(index, line): (usize, &str)| match index < MAX_PROOF_HASHES {
        true => parse_hash(line)
            .ok_or_else(|| Error::malformed(format_name, format!("hash {} is not 32 bytes in base64", index + 1))),
        false => Err(Error::malformed(
            format_name,
            format!("it has more than {MAX_PROOF_HASHES} hashes"),
        )),
    };
    lines.enumerate().map(parse).collect()
}

pub(crate) fn format_hashes(hashes: &[Digest]) -> String {
    hashes.iter().map(|hash| encode_base64(&hash.0) + "\n").collect()
}
