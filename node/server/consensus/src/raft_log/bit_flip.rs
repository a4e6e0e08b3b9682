//! Distinguishes a single bit flip from other corruption of bytes that have a CRC-32 (IEEE).
//!
//! A CRC is linear: a bit flip changes it by an amount that depends only on the bit's position. So one pass can try all
//! positions, and other corruption is mistaken for a bit flip once in a billion.

use std::array;

/// The CRC lookup table: the change of a CRC for each value of the last byte.
const CRC_TABLE: [u32; 256] = {
    let mut table = [0; 256];
    let mut byte = 0;
    while byte < 256 {
        let mut crc = byte as u32;
        let mut bit = 0;
        while bit < 8 {
            crc = if crc & 1 == 1 { crc >> 1 ^ 0xedb8_8320 } else { crc >> 1 };
            bit += 1;
        }
        table[byte] = crc;
        byte += 1;
    }
    table
};

/// The offset of the byte with the flipped bit, within the content or within the checksum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BitFlipLocation {
    Content(usize),
    Checksum(usize),
}

/// Finds the single bit flip that explains a checksum mismatch. The checksum covers `prefix` and `content`; `prefix` is
/// known to be intact.
pub(super) fn find_bit_flip(prefix: &[u8], content: &[u8], checksum: u32) -> Option<BitFlipLocation> {
    let mut crc = crc32fast::Hasher::new();
    crc.update(prefix);
    crc.update(content);
    let syndrome = crc.finalize() ^ checksum;
    if syndrome.is_power_of_two() {
        return Some(BitFlipLocation::Checksum(syndrome.leading_zeros() as usize / 8));
    }
    // A syndrome is the XOR of the computed and the stored CRC. Start with the syndromes that flipping each of the last
    // byte's 8 bits would cause. Each iteration then derives those of the byte before.
    let mut candidate_syndromes: [u32; 8] = array::from_fn(|bit| CRC_TABLE[1 << bit]);
    (0..content.len()).rev().find_map(|at| {
        let found = candidate_syndromes.contains(&syndrome);
        for candidate in &mut candidate_syndromes {
            *candidate = CRC_TABLE[(*candidate & 0xff) as usize] ^ *candidate >> 8;
        }
        found.then_some(BitFlipLocation::Content(at))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn locates_single_bit_flips_only() {
        let content: Vec<u8> = (0..90_u8).map(|byte| byte.wrapping_mul(37)).collect();
        let whole = [&b"place"[..], &content].concat();
        let checksum = crc32fast::hash(&whole);
        assert_eq!(find_bit_flip(b"place", &content, checksum), None);
        for bit in 0..content.len() * 8 {
            let mut flipped = content.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(
                find_bit_flip(b"place", &flipped, checksum),
                Some(BitFlipLocation::Content(bit / 8)),
                "bit {bit}"
            );
            flipped[(bit / 8 + 31) % 90] ^= 0x10;
            assert_eq!(
                find_bit_flip(b"place", &flipped, checksum),
                None,
                "bit {bit} and another"
            );
        }
        for bit in 0..32 {
            let found = find_bit_flip(b"place", &content, checksum ^ 1 << bit);
            assert_eq!(
                found,
                Some(BitFlipLocation::Checksum(3 - bit / 8)),
                "bit {bit} of the checksum"
            );
        }
        assert_eq!(
            find_bit_flip(b"plact", &content, checksum),
            None,
            "the prefix is assumed to be intact"
        );
        assert_eq!(find_bit_flip(b"place", &[0; 90], checksum), None);
    }
}
