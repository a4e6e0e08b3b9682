//! Batched SHA-256 hashing.
//!
//! On CPUs without SHA-256 instructions, sequential hashing costs more than all other work for a command. Hashing
//! several messages in parallel with SIMD takes a fifth of the time.

mod simd;

use std::sync::LazyLock;

use sha2::{Digest as _, Sha256};

use crate::base::id::Digest;

/// Smaller batches are hashed just as fast sequentially.
const MIN_SIMD_BATCH: usize = 4;

/// Returns the SHA-256 digest of `prefix || message` for each message, in order.
pub fn sha256_batch(prefix: &[u8], messages: &[&[u8]]) -> Vec<Digest> {
    if messages.len() < MIN_SIMD_BATCH || !*USE_SIMD {
        return hash_sequentially(prefix, messages);
    }
    simd::sha256_batch(prefix, messages).into_iter().map(Digest).collect()
}

fn hash_sequentially(prefix: &[u8], messages: &[&[u8]]) -> Vec<Digest> {
    let hash = |message| {
        Digest(
            Sha256::new()
                .chain_update(prefix)
                .chain_update(message)
                .finalize()
                .into(),
        )
    };
    messages.iter().map(hash).collect()
}

/// True if the SIMD implementation is faster on this CPU and passes a self-test. The test is needed because the
/// generated code differs by CPU, and a replica that computed different hashes would have to stop.
static USE_SIMD: LazyLock<bool> = LazyLock::new(|| {
    // Debug builds do not vectorise the code.
    !cfg!(debug_assertions) && simd_is_faster() && simd_self_test()
});

/// Compares SIMD and sequential hashing for all lengths around block boundaries, with enough messages to fill every
/// SIMD lane.
fn simd_self_test() -> bool {
    let bytes: Vec<u8> = (0..=u8::MAX).cycle().take(700).collect();
    let messages: Vec<&[u8]> = (0..200).chain([440, 511, 512, 700]).map(|len| &bytes[..len]).collect();
    simd_matches_sequential(&[1], &messages)
}

fn simd_matches_sequential(prefix: &[u8], messages: &[&[u8]]) -> bool {
    let simd_digests = simd::sha256_batch(prefix, messages).into_iter().map(Digest);
    simd_digests.eq(hash_sequentially(prefix, messages))
}

#[cfg(target_arch = "x86_64")]
fn simd_is_faster() -> bool {
    std::arch::is_x86_feature_detected!("avx2") && !std::arch::is_x86_feature_detected!("sha")
}

/// Server CPUs of other architectures have SHA-256 instructions.
#[cfg(not(target_arch = "x86_64"))]
fn simd_is_faster() -> bool {
    false
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn simd_self_test_passes_on_this_cpu() {
        assert!(simd_self_test());
    }

    #[test]
    fn simd_matches_sequential_around_block_boundaries() {
        let bytes: Vec<u8> = (0..=u8::MAX).cycle().take(700).collect();
        let messages: Vec<&[u8]> = (0..=bytes.len()).map(|length| &bytes[..length]).collect();
        for prefix in [0, 1, 7, 64, 130] {
            assert!(
                simd_matches_sequential(&bytes[..prefix], &messages),
                "a prefix of {prefix} bytes"
            );
        }
    }

    proptest! {
        #[test]
        fn batch_digests_match_individual_digests(
            prefix in prop::collection::vec(any::<u8>(), 0..3),
            messages in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..600), 0..70),
        ) {
            let slices: Vec<&[u8]> = messages.iter().map(Vec::as_slice).collect();
            prop_assert!(simd_matches_sequential(&prefix, &slices));
            let expected = messages.iter().map(|message| Digest::of(&[prefix.as_slice(), message].concat()));
            prop_assert!(sha256_batch(&prefix, &slices).into_iter().eq(expected));
        }
    }
}
