//! Time-based one-time passwords (RFC 6238) as authenticator apps compute them: HMAC-SHA-1, 30 seconds, six digits.

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::hmac;

pub(super) const KEY_BYTES: usize = 20;
const STEP_MS: u64 = 30_000;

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

/// Verifies a code, allowing one time step of skew from `current_step`. Returns the matching step.
pub(super) fn verify(key: &[u8], code: &str, current_step: u64) -> Option<u64> {
    let entered: String = code.split_whitespace().collect();
    (current_step.saturating_sub(1)..=current_step + 1).rfind(|step| {
        let expected = format!("{:06}", hotp(key, *step) % 1_000_000);
        verify_slices_are_equal(expected.as_bytes(), entered.as_bytes()).is_ok()
    })
}

/// Decodes exactly `N` bytes of base32 (RFC 4648) as people type it: in any case and grouping, and with 0, 1 and 8 for O, I and B.
pub(super) fn parse_base32<const N: usize>(text: &str) -> Option<[u8; N]> {
    let (mut bytes, mut buffer, mut bits) = (Vec::<u8>::new(), 0_u16, 0_u32);
    for symbol in text.bytes().filter(|byte| !byte.is_ascii_whitespace() && *byte != b'-') {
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
    fn base32_tolerates_case_grouping_and_lookalikes() {
        assert_eq!(parse_base32::<20>("GEZDGNBVGY3TQOJQ gezd-gn8v-gy3t-q0jq"), Some(*KEY));
        for wrong in ["", "GEZDGNBVGY3TQOJ", "GEZDGNBVGY3TQOJQA", "GEZDGNBVGY3TQOJÖ"] {
            assert_eq!(parse_base32::<10>(wrong), None, "{wrong}");
        }
    }
}
