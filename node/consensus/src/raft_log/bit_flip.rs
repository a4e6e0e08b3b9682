//! Tells a flipped bit from everything else that can be wrong with bytes that have a CRC-32 (IEEE).
//!
//! A CRC is linear: one flipped bit changes it by an amount that follows from its place alone. So all places can be tried in one
//! pass, and other bytes look like it once in a billion.

use std::array;

/// The change of a CRC by each last byte.
const STEPS: [u32; 256] = {
    let mut steps = [0; 256];
    let mut byte = 0;
    while byte < 256 {
        let mut crc = byte as u32;
        let mut bit = 0;
        while bit < 8 {
            crc = if crc & 1 == 1 { crc >> 1 ^ 0xedb8_8320 } else { crc >> 1 };
            bit += 1;
        }
        steps[byte] = crc;
        byte += 1;
    }
    steps
};

/// Where a bit was flipped: in which byte of the content, or of its check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Flipped {
    Content(usize),
    Check(usize),
}

/// The one bit with which `content` would fit its check again. The check is over `before` and `content`, and `before` is as it
/// should be.
pub(super) fn flipped_bit(before: &[u8], content: &[u8], check: u32) -> Option<Flipped> {
    let mut crc = crc32fast::Hasher::new();
    crc.update(before);
    crc.update(content);
    let wrong = crc.finalize() ^ check;
    if wrong.is_power_of_two() {
        return Some(Flipped::Check(wrong.leading_zeros() as usize / 8));
    }
    // What a flipped bit of the last byte does, of the one before, and so on.
    let mut changes: [u32; 8] = array::from_fn(|bit| STEPS[1 << bit]);
    (0..content.len()).rev().find_map(|at| {
        let found = changes.contains(&wrong);
        for change in &mut changes {
            *change = STEPS[(*change & 0xff) as usize] ^ *change >> 8;
        }
        found.then_some(Flipped::Content(at))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_single_bit_is_found_and_nothing_else() {
        let content: Vec<u8> = (0..90_u8).map(|byte| byte.wrapping_mul(37)).collect();
        let whole = [&b"place"[..], &content].concat();
        let check = crc32fast::hash(&whole);
        assert_eq!(flipped_bit(b"place", &content, check), None);
        for bit in 0..content.len() * 8 {
            let mut flipped = content.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(
                flipped_bit(b"place", &flipped, check),
                Some(Flipped::Content(bit / 8)),
                "bit {bit}"
            );
            flipped[(bit / 8 + 31) % 90] ^= 0x10;
            assert_eq!(flipped_bit(b"place", &flipped, check), None, "bit {bit} and another");
        }
        for bit in 0..32 {
            let found = flipped_bit(b"place", &content, check ^ 1 << bit);
            assert_eq!(found, Some(Flipped::Check(3 - bit / 8)), "bit {bit} of the check");
        }
        assert_eq!(
            flipped_bit(b"plact", &content, check),
            None,
            "what is before is as it should be"
        );
        assert_eq!(flipped_bit(b"place", &[0; 90], check), None);
    }
}
