//! Finds markers in bytes, whatever their case and encoding.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};

const HEX: &[u8] = b"0123456789abcdef";
const BASE32: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const BASE64: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const BASE64_URL: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// A name, and the bytes to search for.
pub(super) type Marker = (&'static str, Vec<u8>);

/// Encodes the whole groups of bits that follow the first `skipped_bits`. These digits do not depend on the bytes
/// around a marker.
fn digits(bytes: &[u8], alphabet: &[u8], skipped_bits: usize) -> Vec<u8> {
    let bits = bytes
        .iter()
        .flat_map(|byte| (0..8).rev().map(move |bit| (byte >> bit) & 1));
    let bits = Vec::from_iter(bits.skip(skipped_bits));
    let groups = bits.chunks_exact(alphabet.len().ilog2() as usize);
    Vec::from_iter(groups.map(|group| alphabet[group.iter().fold(0, |value, bit| value * 2 + usize::from(*bit))]))
}

pub(super) fn base32(bytes: &[u8]) -> String {
    String::from_utf8(digits(bytes, BASE32, 0)).unwrap()
}

fn percent_encode(bytes: &[u8], is_kept: fn(&u8) -> bool) -> Vec<u8> {
    let encode = |byte: &u8| match is_kept(byte) {
        true => vec![*byte],
        false => format!("%{byte:02x}").into_bytes(),
    };
    bytes.iter().flat_map(encode).collect()
}

fn spellings(bytes: &[u8]) -> Vec<Vec<u8>> {
    let numbers = Vec::from_iter(bytes.iter().map(u8::to_string));
    let mut spellings = vec![
        bytes.to_vec(),
        // UTF-16, in either byte order.
        Vec::from_iter(bytes.iter().flat_map(|byte| [0, *byte]).skip(1)),
        // Arrays, as JSON and `Debug` write them.
        numbers.join(",").into_bytes(),
        numbers.join(", ").into_bytes(),
        String::from_iter(url::form_urlencoded::byte_serialize(bytes)).into_bytes(),
        percent_encode(bytes, |byte| byte.is_ascii_alphanumeric() || b"-._~".contains(byte)),
        percent_encode(bytes, |_| false),
    ];
    for alphabet in [HEX, BASE32, BASE64, BASE64_URL] {
        let alignments = 0..alphabet.len().ilog2() as usize;
        spellings.extend(alignments.map(|skipped_bits| digits(bytes, alphabet, skipped_bits)));
    }
    spellings
}

/// Returns the names of the markers that are in any of the files.
pub(super) fn find(markers: &[Marker], files: &[Vec<u8>]) -> BTreeSet<&'static str> {
    let prefix = |bytes: &[u8]| usize::from(bytes[0]) * 256 + usize::from(bytes[1]);
    let mut by_prefix: Vec<Vec<Marker>> = vec![Vec::new(); 256 * 256];
    for (name, bytes) in markers {
        assert!(bytes.len() >= 10, "{name} could match by chance");
        for spelling in spellings(bytes) {
            let spelling = spelling.to_ascii_lowercase();
            by_prefix[prefix(&spelling)].push((*name, spelling));
        }
    }
    let mut found = BTreeSet::new();
    for file in files {
        let text = file.to_ascii_lowercase();
        for start in 0..text.len().saturating_sub(1) {
            let rest = &text[start..];
            for (name, spelling) in &by_prefix[prefix(rest)] {
                if rest.starts_with(spelling) {
                    found.insert(*name);
                }
            }
        }
    }
    found
}

#[test]
#[ignore = "slow: accounts"]
fn a_marker_is_found_in_each_encoding_and_alignment() {
    let markers = [
        ("marker", b"a secret/key?~".to_vec()),
        ("absent", b"another secret".to_vec()),
    ];
    let mut texts = vec![
        "A SECRET/KEY?~".to_owned(),
        "a%20secret%2Fkey%3F~".to_owned(),
        "a+secret%2Fkey%3F%7E".to_owned(),
        // From Python's `base64.b32encode(b"xy" + marker + b"z")`.
        "PB4WCIDTMVRXEZLUF5VWK6J7PZ5A====".to_owned(),
    ];
    for padding in 0..3 {
        let bytes = [&b"xyz"[..padding], &markers[0].1[..], &b"end"[..]].concat();
        texts.extend([
            STANDARD.encode(&bytes),
            URL_SAFE.encode(&bytes),
            hex::encode_upper(&bytes),
        ]);
        texts.extend([format!("{bytes:?}"), serde_json::to_string(&bytes).unwrap()]);
    }
    let mut files = Vec::from_iter(texts.into_iter().map(String::into_bytes));
    files.push("a secret/key?~".encode_utf16().flat_map(u16::to_le_bytes).collect());
    files.push("a secret/key?~".encode_utf16().flat_map(u16::to_be_bytes).collect());
    for file in files {
        let text = String::from_utf8_lossy(&file).into_owned();
        assert_eq!(find(&markers, &[file]), BTreeSet::from(["marker"]), "{text}");
    }
}
