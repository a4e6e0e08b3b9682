//! Computes the median across several blocks of values. Each block is sorted once and reused by every window that
//! contains it.

/// The absolute values of a block in ascending order, excluding NaN.
#[derive(Debug, Clone, Default)]
pub(super) struct SortedBlock {
    /// Bit patterns, which sort in the same order as non-negative floats.
    sorted: Vec<u32>,
}

impl SortedBlock {
    pub(super) fn of_magnitudes(values: impl Iterator<Item = f32>) -> Self {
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
    let mut smaller = parts.iter().map(|(part, _)| part.len()).sum::<usize>() / 2;
    // Build, bit by bit, the largest number with at most half of the values below it. Each step narrows the candidates.
    let mut found = 0;
    for bit in (0..u32::BITS).rev() {
        let next = found | 1 << bit;
        let mut count = 0;
        for (part, below) in &mut parts {
            *below = part.partition_point(|value| *value < next);
            count += *below;
        }
        for (part, below) in &mut parts {
            let (low, high) = part.split_at(*below);
            *part = if count <= smaller { high } else { low };
        }
        if count <= smaller {
            (found, smaller) = (next, smaller - count);
        }
    }
    parts
        .iter()
        .any(|(part, _)| !part.is_empty())
        .then(|| f32::from_bits(found))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_median_is_that_of_all_values_sorted_together(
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
                blocks.iter().map(|block| SortedBlock::of_magnitudes(block.iter().copied())).collect();
            prop_assert_eq!(median(sorted.iter()), all.get(all.len() / 2).copied());
        }
    }
}
