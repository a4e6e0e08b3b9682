//! Multi-buffer SHA-256 (FIPS 180-4). Each message occupies one SIMD lane, and a lane that finishes starts on the next
//! message.
//!
//! The code is plain Rust over arrays and relies on auto-vectorisation. It is compiled once per CPU feature set and
//! dispatched at runtime.

use multiversion::multiversion;

const LANE_COUNT: usize = 16;
/// One word of each message.
type Lanes = [u32; LANE_COUNT];

const BLOCK_BYTES: usize = 64;

const INITIAL_STATE: [u32; 8] = [
    0x6a09_e667,
    0xbb67_ae85,
    0x3c6e_f372,
    0xa54f_f53a,
    0x510e_527f,
    0x9b05_688c,
    0x1f83_d9ab,
    0x5be0_cd19,
];

#[rustfmt::skip]
const ROUND_CONSTANTS: [u32; 64] = [
    0x428a_2f98, 0x7137_4491, 0xb5c0_fbcf, 0xe9b5_dba5, 0x3956_c25b, 0x59f1_11f1, 0x923f_82a4, 0xab1c_5ed5,
    0xd807_aa98, 0x1283_5b01, 0x2431_85be, 0x550c_7dc3, 0x72be_5d74, 0x80de_b1fe, 0x9bdc_06a7, 0xc19b_f174,
    0xe49b_69c1, 0xefbe_4786, 0x0fc1_9dc6, 0x240c_a1cc, 0x2de9_2c6f, 0x4a74_84aa, 0x5cb0_a9dc, 0x76f9_88da,
    0x983e_5152, 0xa831_c66d, 0xb003_27c8, 0xbf59_7fc7, 0xc6e0_0bf3, 0xd5a7_9147, 0x06ca_6351, 0x1429_2967,
    0x27b7_0a85, 0x2e1b_2138, 0x4d2c_6dfc, 0x5338_0d13, 0x650a_7354, 0x766a_0abb, 0x81c2_c92e, 0x9272_2c85,
    0xa2bf_e8a1, 0xa81a_664b, 0xc24b_8b70, 0xc76c_51a3, 0xd192_e819, 0xd699_0624, 0xf40e_3585, 0x106a_a070,
    0x19a4_c116, 0x1e37_6c08, 0x2748_774c, 0x34b0_bcb5, 0x391c_0cb3, 0x4ed8_aa4a, 0x5b9c_ca4f, 0x682e_6ff3,
    0x748f_82ee, 0x78a5_636f, 0x84c8_7814, 0x8cc7_0208, 0x90be_fffa, 0xa450_6ceb, 0xbef9_a3f7, 0xc671_78f2,
];

/// The message that a lane is hashing, and its progress.
#[derive(Clone, Copy)]
struct LaneCursor {
    message: usize,
    /// Index of the next block.
    block: usize,
}

/// Returns the SHA-256 digest of `prefix || message` for each message, in order.
pub(super) fn sha256_batch(prefix: &[u8], messages: &[&[u8]]) -> Vec<[u8; 32]> {
    let mut hashes = vec![[0; 32]; messages.len()];
    let mut pending = 0..messages.len();
    let mut cursors: [Option<LaneCursor>; LANE_COUNT] = [None; LANE_COUNT];
    let mut state = [[0; LANE_COUNT]; 8];
    let mut words = [[0; LANE_COUNT]; 16];
    loop {
        let mut finished = [None; LANE_COUNT];
        for (lane, cursor) in cursors.iter_mut().enumerate() {
            if cursor.is_none() {
                *cursor = pending.next().map(|message| LaneCursor { message, block: 0 });
                for (state, start) in state.iter_mut().zip(INITIAL_STATE) {
                    state[lane] = start;
                }
            }
            let Some(LaneCursor { message, block }) = cursor else {
                continue;
            };
            let mut scratch = [0; BLOCK_BYTES];
            let (bytes, is_last) = padded_block(prefix, messages[*message], *block, &mut scratch);
            for (words, bytes) in words.iter_mut().zip(bytes.as_chunks().0) {
                words[lane] = u32::from_be_bytes(*bytes);
            }
            *block += 1;
            finished[lane] = is_last.then_some(*message);
        }
        if cursors.iter().all(Option::is_none) {
            return hashes;
        }
        compress(&mut state, &mut words);
        for (lane, message) in finished.into_iter().enumerate() {
            let Some(message) = message else { continue };
            for (bytes, state) in hashes[message].as_chunks_mut().0.iter_mut().zip(&state) {
                *bytes = state[lane].to_be_bytes();
            }
            cursors[lane] = None;
        }
    }
}

/// Returns one block of `prefix || message || padding`, and whether it is the last. A block that cannot be borrowed
/// from `message` is assembled in `scratch`.
#[inline(always)]
fn padded_block<'a>(
    prefix: &[u8],
    message: &'a [u8],
    block: usize,
    scratch: &'a mut [u8; BLOCK_BYTES],
) -> (&'a [u8; BLOCK_BYTES], bool) {
    let start = block * BLOCK_BYTES;
    let message_tail = start.checked_sub(prefix.len()).and_then(|offset| message.get(offset..));
    if let Some(full_block) = message_tail.and_then(<[u8]>::first_chunk) {
        return (full_block, false);
    }
    let length = prefix.len() + message.len();
    for (piece_offset, piece) in [(0, prefix), (prefix.len(), message), (length, &[0x80])] {
        let rest = &piece[start.saturating_sub(piece_offset).min(piece.len())..];
        let scratch_offset = piece_offset.saturating_sub(start).min(BLOCK_BYTES);
        let count = rest.len().min(BLOCK_BYTES - scratch_offset);
        scratch[scratch_offset..scratch_offset + count].copy_from_slice(&rest[..count]);
    }
    let is_last = length + 1 + 8 <= start + BLOCK_BYTES;
    if is_last {
        scratch[BLOCK_BYTES - 8..].copy_from_slice(&(8 * length as u64).to_be_bytes());
    }
    (scratch, is_last)
}

/// Applies `f` lane by lane.
#[inline(always)]
fn map_lanes<const N: usize>(values: [&Lanes; N], f: impl Fn([u32; N]) -> u32) -> Lanes {
    std::array::from_fn(|lane| f(values.map(|value| value[lane])))
}

/// Runs the compression function on one block per lane. Overwrites `words` with the message schedule.
#[multiversion(targets("x86_64+avx512f+avx512vl+avx512bw", "x86_64+avx2"))]
fn compress(state: &mut [Lanes; 8], words: &mut [Lanes; 16]) {
    let [mut a, mut b, mut c, mut d, mut e, mut f, mut g, mut h] = *state;
    for (round, constant) in ROUND_CONSTANTS.into_iter().enumerate() {
        let word_index = |distance| (round + distance) % 16;
        if round >= 16 {
            let earlier_words = [
                &words[word_index(0)],
                &words[word_index(1)],
                &words[word_index(9)],
                &words[word_index(14)],
            ];
            words[word_index(0)] = map_lanes(earlier_words, |[w16, w15, w7, w2]| {
                let s0 = w15.rotate_right(7) ^ w15.rotate_right(18) ^ (w15 >> 3);
                let s1 = w2.rotate_right(17) ^ w2.rotate_right(19) ^ (w2 >> 10);
                w16.wrapping_add(s0).wrapping_add(w7).wrapping_add(s1)
            });
        }
        let t1 = map_lanes([&e, &f, &g, &h, &words[word_index(0)]], |[e, f, g, h, word]| {
            let s1 = e.rotate_right(6) ^ e.rotate_right(11) ^ e.rotate_right(25);
            let chosen = (e & f) ^ (!e & g);
            h.wrapping_add(s1)
                .wrapping_add(chosen)
                .wrapping_add(constant)
                .wrapping_add(word)
        });
        let t2 = map_lanes([&a, &b, &c], |[a, b, c]| {
            let s0 = a.rotate_right(2) ^ a.rotate_right(13) ^ a.rotate_right(22);
            s0.wrapping_add((a & b) ^ (a & c) ^ (b & c))
        });
        (h, g, f, e) = (g, f, e, map_lanes([&d, &t1], |[d, t1]| d.wrapping_add(t1)));
        (d, c, b, a) = (c, b, a, map_lanes([&t1, &t2], |[t1, t2]| t1.wrapping_add(t2)));
    }
    // Unrolled by hand: given a loop, the compiler would vectorise across the words of one message instead of across
    // lanes.
    let add_to_state =
        |index: usize, value| map_lanes([&state[index], value], |[state, value]| state.wrapping_add(value));
    *state = [
        add_to_state(0, &a),
        add_to_state(1, &b),
        add_to_state(2, &c),
        add_to_state(3, &d),
        add_to_state(4, &e),
        add_to_state(5, &f),
        add_to_state(6, &g),
        add_to_state(7, &h),
    ];
}
