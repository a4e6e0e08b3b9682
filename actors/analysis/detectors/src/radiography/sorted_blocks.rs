//! Computes the median across several blocks of values. Each block is sorted once and reused by every window that
//! contains it.

/// The absolute values of a block in ascending order, excluding NaN.
#[derive(Debug, Clone, Default)]
pub(super) struct SortedBlock {
    /// Bit patterns, which sort in the same order as non-negative floats.
    sorted: Vec<u32>,
}

impl SortedBlock {
    pub(super) fn from_magnitudes(values: impl Iterator<Item = f32>) -> Self {
        let magnitudes = values
            .filter(|value| !value.is_nan())
            .map(|value| value.abs().to_bits());
        let mut sorted: Vec<u32> = magnitudes.collect();
        sorted.sort_unstable();
        Self { sorted }
    }
}

/// Returns the median magnitude across all blocks (the upper one for an even count), or `None` if all are empty.
pub(super) fn median<'a>(blocks: impl Iterator<Item = &'a SortedBlock>) -> Option<f32> {
    // For each block: the remaining candidates, and how many of them are below the pivot.
    let mut parts: Vec<(&[u32], usize)> = blocks.map(|block| (block.sorted.as_slice(), 0)).collect();
    let mut rank = parts.iter().map(|(part, _)| part.len()).sum::<usize>() / 2;
    // Build, bit by bit, the largest number with at most half of the values below it. Each step narrows the candidates.
    let mut median_bits = 0;
    for bit in (0..u32::BITS).rev() {
        let pivot = median_bits | 1 << bit;
        let mut count = 0;
        for (part, count_below) in &mut parts {
            *count_below = part.partition_point(|value| *value < pivot);
            count += *count_below;
        }
        for (part, count_below) in &mut parts {
            let (low, high) = part.split_at(*count_below);
            *part = if count <= rank { high } else { low };
        }
        if count <= rank {
            (median_bits, rank) = (pivot, rank - count);
        }
    }
    parts
        .iter()
        .any(|(part, _)| !part.is_empty())
        .then(|| f32::from_bits(median_bits))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn median_matches_full_sort(
            blocks in prop::collection::vec(
                prop::collection::vec(
                    prop_oneof![8 => -3.0_f32..3.0, 2 => Just(0.5), 1 => Just(-0.0), 1 => Just(f32::NAN), 1 => Just(f32::INFINITY)],
                    0..30,
                ),
                0..10,
            ),
        ) {
            let mut all: Vec<f32> = blocks.iter().flatten().map(|value| value.abs()).filter(|value| !value.is_nan()).collect();
            all.sort_by(f32::total_cmp);
            let sorted: Vec<SortedBlock> =
                blocks.iter().map(|block| SortedBlock::from_magnitudes(block.iter().copied())).collect();
            prop_assert_eq!(median(sorted.iter()), all.get(all.len() / 2).copied());
        }
    }
}
