//! Time-based one-time passwords (RFC 6238) as authenticator apps compute them: HMAC-SHA-1, 30 seconds, six digits.

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::hmac;
use portcullis_documents::decimal::ascii_digits;

pub(super) const KEY_BYTES: usize = 20;
const STEP_MS: u64 = 30_000;
/// The zero of each set of decimal digits outside ASCII in Unicode 16. The other nine digits follow it in order.
const DIGIT_ZEROS: &[u32] = &[
    0x660, 0x6f0, 0x7c0, 0x966, 0x9e6, 0xa66, 0xae6, 0xb66, 0xbe6, 0xc66, 0xce6, 0xd66, 0xde6, 0xe50, 0xed0, 0xf20,
    0x1040, 0x1090, 0x17e0, 0x1810, 0x1946, 0x19d0, 0x1a80, 0x1a90, 0x1b50, 0x1bb0, 0x1c40, 0x1c50, 0xa620, 0xa8d0,
    0xa900, 0xa9d0, 0xa9f0, 0xaa50, 0xabf0, 0xff10, 0x104a0, 0x10d30, 0x10d40, 0x11066, 0x110f0, 0x11136, 0x111d0,
    0x112f0, 0x11450, 0x114d0, 0x11650, 0x116c0, 0x116d0, 0x116da, 0x11730, 0x118e0, 0x11950, 0x11bf0, 0x11c50,
    0x11d50, 0x11da0, 0x11f50, 0x16130, 0x16a60, 0x16ac0, 0x16b50, 0x16d70, 0x1ccf0, 0x1d7ce, 0x1d7d8, 0x1d7e2,
    0x1d7ec, 0x1d7f6, 0x1e140, 0x1e2f0, 0x1e4f0, 0x1e5f1, 0x1e950, 0x1fbf0,
];

pub(super) fn step_at(unix_ms: u64) -> u64 {
    unix_ms / STEP_MS
}

/// The truncated HMAC of RFC 4226, 5.3. Its last digits are the code.
fn hotp(key: &[u8], counter: u64) -> u32 {
    let tag = hmac::sign(
        &hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, key),
        &counter.to_be_bytes(),
    );
    let mac: &[u8] = tag.as_ref();
    let offset = usize::from(mac[19] & 0xf);
    u32::from_be_bytes([mac[offset] & 0x7f, mac[offset + 1], mac[offset + 2], mac[offset + 3]])
}

/// Converts the decimal digits of every script to ASCII, and drops the marks that set the direction of writing.
fn normalize_digits(text: &str) -> String {
    let convert = |c: char| {
        let digit = DIGIT_ZEROS
            .iter()
            .find_map(|zero| char::from_digit(u32::from(c).checked_sub(*zero)?, 10));
        digit.unwrap_or(c)
    };
    ascii_digits(text).chars().map(convert).collect()
}

/// Verifies a code, allowing one time step of skew from `current_step`. Returns the matching step.
pub(super) fn verify(key: &[u8], code: &str, current_step: u64) -> Option<u64> {
    let entered: String = normalize_digits(code).split_whitespace().collect();
    (current_step.saturating_sub(1)..=current_step + 1).rfind(|step| {
        let expected = format!("{:06}", hotp(key, *step) % 1_000_000);
        verify_slices_are_equal(expected.as_bytes(), entered.as_bytes()).is_ok()
    })
}

/// Decodes exactly `N` bytes of base32 (RFC 4648) as people type it: in any case and grouping, and with 0, 1 and 8 for O, I and B.
pub(super) fn parse_base32<const N: usize>(text: &str) -> Option<[u8; N]> {
    let (mut bytes, mut buffer, mut bits) = (Vec::<u8>::new(), 0_u16, 0_u32);
    for symbol in normalize_digits(text)
        .bytes()
        .filter(|byte| !byte.is_ascii_whitespace() && *byte != b'-')
    {
        let value = match symbol.to_ascii_uppercase() {
            letter @ b'A'..=b'Z' => letter - b'A',
            digit @ b'2'..=b'7' => digit - b'2' + 26,
            b'0' => b'O' - b'A',
            b'1' => b'I' - b'A',
            b'8' => b'B' - b'A',
            _ => return None,
        };
        buffer = (buffer << 5) | u16::from(value);
        bits += 5;
        if bits >= 8 {
            bits -= 8;
            bytes.push((buffer >> bits) as u8);
        }
    }
    <[u8; N]>::try_from(bytes).ok().filter(|_| bits == 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &[u8; 20] = b"12345678901234567890";

    #[test]
    fn codes_match_the_vectors_of_rfc_6238() {
        for (seconds, code) in [
            (59, "94287082"),
            (1_111_111_109, "07081804"),
            (1_111_111_111, "14050471"),
            (1_234_567_890, "89005924"),
            (2_000_000_000, "69279037"),
            (20_000_000_000_u64, "65353130"),
        ] {
            let step = step_at(seconds * 1000);
            assert_eq!(format!("{:08}", hotp(KEY, step) % 100_000_000), code);
            assert_eq!(verify(KEY, &code[2..], step), Some(step));
        }
    }

    #[test]
    fn tolerates_one_step_of_clock_skew() {
        // RFC 4226, appendix D, counter 3.
        assert_eq!(
            [1, 2, 3, 4, 5].map(|now| verify(KEY, "969 429", now)),
            [None, Some(3), Some(3), Some(3), None]
        );
        assert_eq!(verify(KEY, "", 3), None);
    }

    #[test]
    fn codes_are_accepted_in_the_digits_of_any_script() {
        // Arabic-Indic, Persian, Devanagari, Bengali, Thai and full-width.
        for zero in [0x660_u32, 0x6f0, 0x966, 0x9e6, 0xe50, 0xff10] {
            let translate = |c: char| c.to_digit(10).map_or(c, |digit| char::from_u32(zero + digit).unwrap());
            let typed = |text: &str| text.chars().map(translate).collect::<String>();
            assert_eq!(verify(KEY, &typed("\u{200f}969 429"), 3), Some(3), "{zero:x}");
            assert_eq!(verify(KEY, &typed("969 428"), 3), None, "{zero:x}");
            assert_eq!(parse_base32::<10>(&typed("gezd-gn8v-gy3t-q0jq")), Some(*b"1234567890"));
        }
    }

    #[test]
    fn base32_tolerates_case_grouping_and_lookalikes() {
        assert_eq!(parse_base32::<20>("GEZDGNBVGY3TQOJQ gezd-gn8v-gy3t-q0jq"), Some(*KEY));
        for wrong in ["", "GEZDGNBVGY3TQOJ", "GEZDGNBVGY3TQOJQA", "GEZDGNBVGY3TQOJÖ"] {
            assert_eq!(parse_base32::<10>(wrong), None, "{wrong}");
        }
    }
}
