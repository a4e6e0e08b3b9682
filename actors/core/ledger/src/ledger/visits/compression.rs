//! LZ77 compression of a small value against a dictionary.
//!
//! The output is replicated state, so it must be the same on every node. Compression libraries do not guarantee that
//! across versions and processors.
//!
//! The output is a sequence of tokens. A byte `n` below 128 is followed by `n + 1` literal bytes. A byte `128 + n` is
//! followed by a big-endian `u16` distance, and copies `n + 4` bytes from that far back. The dictionary counts as
//! preceding the value.

const MATCH_FLAG: u8 = 128;
const LITERAL_LEN_MAX: usize = 128;
const MATCH_LEN_MIN: usize = 4;
const MATCH_LEN_MAX: usize = MATCH_LEN_MIN + 127;
/// The number of earlier positions tried for each match, which keeps the time linear.
const CANDIDATES_MAX: usize = 32;
const HASH_BITS: u32 = 11;
const NO_POSITION: usize = usize::MAX;

pub(super) fn compress(dictionary: &[u8], value: &[u8], out: &mut Vec<u8>) {
    let text = [dictionary, value].concat();
    let previous = hash_chains(&text);
    let (mut literal_start, mut at) = (dictionary.len(), dictionary.len());
    while at < previous.len() {
        let (len, distance) = longest_match(&text, &previous, at);
        if len < MATCH_LEN_MIN {
            at += 1;
            continue;
        }
        put_literals(&text[literal_start..at], out);
        out.push(MATCH_FLAG + (len - MATCH_LEN_MIN) as u8);
        out.extend(distance.to_be_bytes());
        at += len;
        literal_start = at;
    }
    put_literals(&text[literal_start..], out);
}

/// Returns `None` if `tokens` is malformed.
pub(super) fn decompress(dictionary: &[u8], mut tokens: &[u8]) -> Option<Vec<u8>> {
    let mut text = dictionary.to_vec();
    while let Some(&token) = tokens.split_off_first() {
        if token < MATCH_FLAG {
            text.extend_from_slice(tokens.split_off(..=usize::from(token))?);
        } else {
            let distance = usize::from(u16::from_be_bytes(tokens.split_off(..2)?.try_into().ok()?));
            let len = usize::from(token - MATCH_FLAG) + MATCH_LEN_MIN;
            let start = text.len().checked_sub(distance).filter(|_| len <= distance)?;
            text.extend_from_within(start..start + len);
        }
    }
    Some(text.split_off(dictionary.len()))
}

/// Returns, for each position, the previous one whose next four bytes have the same hash.
fn hash_chains(text: &[u8]) -> Vec<usize> {
    let mut latest = vec![NO_POSITION; 1 << HASH_BITS];
    Vec::from_iter(text.windows(MATCH_LEN_MIN).enumerate().map(|(at, bytes)| {
        let word = u32::from_le_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]);
        let hash = word.wrapping_mul(0x9e37_79b1) >> (32 - HASH_BITS);
        std::mem::replace(&mut latest[hash as usize], at)
    }))
}

/// Returns the length and distance of the best match that ends before `at`.
fn longest_match(text: &[u8], previous: &[usize], at: usize) -> (usize, u16) {
    let (mut best, mut start) = ((0, 0), at);
    for _ in 0..CANDIDATES_MAX {
        start = previous[start];
        let Some(Ok(distance)) = at.checked_sub(start).map(u16::try_from) else {
            break;
        };
        let pairs = text[start..at].iter().zip(&text[at..]).take(MATCH_LEN_MAX);
        best = best.max((pairs.take_while(|(old, new)| old == new).count(), distance));
    }
    best
}

fn put_literals(bytes: &[u8], out: &mut Vec<u8>) {
    for run in bytes.chunks(LITERAL_LEN_MAX) {
        out.push((run.len() - 1) as u8);
        out.extend_from_slice(run);
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn round_trip(dictionary: &[u8], value: &[u8]) -> Vec<u8> {
        let mut tokens = Vec::new();
        compress(dictionary, value, &mut tokens);
        assert_eq!(decompress(dictionary, &tokens).as_deref(), Some(value));
        tokens
    }

    #[test]
    fn encoding_is_stable() {
        assert_eq!(
            round_trip(b"green coffee", b"raw coffee, raw coffee"),
            b"\x02raw\x83\0\x0a\x01, \x86\0\x0c"
        );
    }

    #[test]
    fn repetition_beyond_the_greatest_distance_round_trips() {
        round_trip(b"coffee", &[&vec![0; 70_000][..], b"coffee"].concat());
    }

    #[test]
    fn rejects_truncated_tokens_and_copies_outside_the_text() {
        for tokens in [&b"\x02ab"[..], b"\x80\0", b"\x80\0\x07", b"\x80\0\x03", b"\x80\0\0"] {
            assert_eq!(decompress(b"coffee", tokens), None, "{tokens:?}");
        }
    }

    proptest! {
        #[test]
        fn any_value_round_trips(dictionary in vec(0..3_u8, 0..400), similar in vec(0..3_u8, 0..400), noise in vec(any::<u8>(), 0..400)) {
            round_trip(&dictionary, &similar);
            round_trip(&dictionary, &[&noise[..], &dictionary, &similar, &noise].concat());
        }
    }
}
