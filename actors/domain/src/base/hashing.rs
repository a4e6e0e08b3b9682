//! Many SHA-256 values at once.
//!
//! A processor without instructions for SHA-256 spends more on hashes, one after the other, than on all else that a command
//! needs. Side by side in its vector registers they take a fifth of the time.

mod lanes;

use std::sync::LazyLock;

use sha2::{Digest as _, Sha256};

use crate::base::id::Digest;

/// Fewer are as fast one after the other.
const FEW: usize = 4;

/// SHA-256 of each message with the prefix before it, in order.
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

/// Is side by side faster here, and does it give the same as one after the other? The compiler makes other code for each kind of
/// processor, and a replica that hashes otherwise than the rest would have to stop. Asked once in a process.
static WIDE: LazyLock<bool> = LazyLock::new(|| {
    // A development build makes no vector instructions of it.
    !cfg!(debug_assertions) && wide() && sound()
});

/// Compares both ways for each length around the borders of a block, with enough messages for every lane.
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

/// Servers with other processors have instructions for SHA-256.
#[cfg(not(target_arch = "x86_64"))]
fn wide() -> bool {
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
