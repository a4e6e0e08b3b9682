//! Batched SHA-256 hashing.
//!
//! On CPUs without SHA-256 instructions, sequential hashing costs more than all other work for a command. Hashing
//! several messages in parallel with SIMD takes a fifth of the time.

mod lanes;

use std::sync::LazyLock;

use sha2::{Digest as _, Sha256};

use crate::base::id::Digest;

/// Smaller batches are hashed just as fast sequentially.
const FEW: usize = 4;

/// Returns the SHA-256 digest of `prefix || message` for each message, in order.
pub(crate) fn each(prefix: &[u8], messages: &[&[u8]]) -> Vec<Digest> {
    if messages.len() < FEW || !*WIDE {
        return one_by_one(prefix, messages);
    }
    lanes::each(prefix, messages).into_iter().map(Digest).collect()
}

fn one_by_one(prefix: &[u8], messages: &[&[u8]]) -> Vec<Digest> {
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
static WIDE: LazyLock<bool> = LazyLock::new(|| {
    // Debug builds do not vectorise the code.
    !cfg!(debug_assertions) && wide() && sound()
});

/// Compares SIMD and sequential hashing for all lengths around block boundaries, with enough messages to fill every
/// SIMD lane.
fn sound() -> bool {
    let bytes: Vec<u8> = (0..=u8::MAX).cycle().take(700).collect();
    let messages: Vec<&[u8]> = (0..200).chain([440, 511, 512, 700]).map(|len| &bytes[..len]).collect();
    same(&[1], &messages)
}

fn same(prefix: &[u8], messages: &[&[u8]]) -> bool {
    let side_by_side = lanes::each(prefix, messages).into_iter().map(Digest);
    side_by_side.eq(one_by_one(prefix, messages))
}

#[cfg(target_arch = "x86_64")]
fn wide() -> bool {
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
    fn this_processor_hashes_soundly_side_by_side() {
        assert!(sound());
    }

    #[test]
    fn every_length_around_the_borders_of_a_block_has_the_hash_that_it_has_alone() {
        let bytes: Vec<u8> = (0..=u8::MAX).cycle().take(700).collect();
        let messages: Vec<&[u8]> = (0..=bytes.len()).map(|length| &bytes[..length]).collect();
        for prefix in [0, 1, 7, 64, 130] {
            assert!(same(&bytes[..prefix], &messages), "a prefix of {prefix} bytes");
        }
    }

    proptest! {
        #[test]
        fn each_message_has_the_hash_that_it_has_alone(
            prefix in prop::collection::vec(any::<u8>(), 0..3),
            messages in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..600), 0..70),
        ) {
            let slices: Vec<&[u8]> = messages.iter().map(Vec::as_slice).collect();
            prop_assert!(same(&prefix, &slices));
            let alone = messages.iter().map(|message| Digest::of(&[prefix.as_slice(), message].concat()));
            prop_assert!(each(&prefix, &slices).into_iter().eq(alone));
        }
    }
}
