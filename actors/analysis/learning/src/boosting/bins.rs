//! Quantises feature values into at most 256 bins, which limits the number of split thresholds to search.

/// Maximum number of bins per feature.
pub(super) const MAX_BINS: usize = 256;

/// The inclusive upper edges of one feature's bins.
#[derive(Debug, Clone)]
pub(super) struct BinEdges(Vec<i32>);

impl BinEdges {
    /// Places edges between distinct values so that the bins hold roughly equal numbers of rows.
    pub(super) fn from_values(values: &[i32]) -> Self {
        let mut sorted = values.to_vec();
        sorted.sort_unstable();
        let mut edges = Vec::new();
        let value_changes = sorted.windows(2).filter(|pair| pair.first() != pair.last()).count();
        // Give each distinct value its own bin if there are enough bins. Otherwise use equal-frequency bins.
        let min_rows_per_bin = if value_changes < MAX_BINS {
            1
        } else {
            sorted.len().div_ceil(MAX_BINS - 1)
        };
        let mut rows_in_bin = 0;
        for pair in sorted.windows(2) {
            let &[low, high] = pair else { continue };
            rows_in_bin += 1;
            if low != high && rows_in_bin >= min_rows_per_bin {
                // Cut at the midpoint, so that an unseen value is binned with its nearer neighbour.
                let middle = i64::from(low) + (i64::from(high) - i64::from(low)) / 2;
                edges.push(if low == i32::MIN { low } else { middle as i32 });
                rows_in_bin = 0;
            }
        }
        edges.truncate(MAX_BINS - 1);
        Self(edges)
    }

    /// Returns the index of the bin that contains `value`.
    pub(super) fn bin(&self, value: i32) -> u8 {
        self.0.partition_point(|cut| *cut < value) as u8
    }

    /// Returns the inclusive upper edge of `bin`, or `i32::MAX` for the last bin.
    pub(super) fn threshold(&self, bin: usize) -> i32 {
        self.0.get(bin).copied().unwrap_or(i32::MAX)
    }

    pub(super) fn bin_count(&self) -> usize {
        self.0.len() + 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bin_comparison_agrees_with_threshold_comparison() {
        let mut values: Vec<i32> = (0..3_000).map(|i| (i * 7_919) % 1_009 - 300).collect();
        values.extend([i32::MIN, i32::MIN, i32::MAX, i32::MAX - 1]);
        let edges = BinEdges::from_values(&values);
        assert!(edges.bin_count() <= MAX_BINS);
        for value in values {
            for bin in 0..edges.bin_count() - 1 {
                assert_eq!(
                    usize::from(edges.bin(value)) <= bin,
                    value <= edges.threshold(bin),
                    "{value}, {bin}"
                );
            }
        }
    }

    #[test]
    fn low_cardinality_feature_gets_one_bin_per_value() {
        let values: Vec<i32> = [vec![5; 10_000], vec![7], vec![i32::MIN; 3]].concat();
        let edges = BinEdges::from_values(&values);
        assert_eq!(edges.bin_count(), 3);
        assert_eq!([i32::MIN, 5, 7].map(|value| edges.bin(value)), [0, 1, 2]);
    }

    #[test]
    fn constant_or_empty_input_has_one_bin() {
        assert_eq!(BinEdges::from_values(&[3; 9]).bin_count(), 1);
        assert_eq!(BinEdges::from_values(&[]).bin_count(), 1);
    }
}
