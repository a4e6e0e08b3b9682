//! A sliding-window median. The window stays sorted as values are replaced one at a time.

/// The values of a window in ascending order, excluding NaN.
#[derive(Debug, Clone, Default)]
pub(super) struct SortedWindow {
    /// Order-preserving integer keys, which compare without branches.
    sorted: Vec<i32>,
}

/// Maps float bits to an integer that sorts like [`f32::total_cmp`]. The mapping is its own inverse.
fn sort_key(bits: i32) -> i32 {
    bits ^ (((bits >> 31) as u32) >> 1) as i32
}

impl SortedWindow {
    /// Removes `outgoing`, which must be in the window, and inserts `incoming`. Pass NaN to skip either step.
    pub(super) fn replace(&mut self, outgoing: f32, incoming: f32) {
        let key = |value: f32| (!value.is_nan()).then(|| sort_key(value.to_bits() as i32));
        let position = |sorted: &[i32], key: i32| sorted.partition_point(|other| *other < key);
        match (key(outgoing), key(incoming)) {
            (Some(old), Some(new)) => {
                let (from, to) = (position(&self.sorted, old), position(&self.sorted, new));
                if from < to {
                    self.sorted.copy_within(from + 1..to, from);
                    self.sorted[to - 1] = new;
                } else {
                    self.sorted.copy_within(to..from, to + 1);
                    self.sorted[to] = new;
                }
            }
            (Some(old), None) => _ = self.sorted.remove(position(&self.sorted, old)),
            (None, Some(new)) => self.sorted.insert(position(&self.sorted, new), new),
            (None, None) => {}
        }
    }

    /// Returns the median (the upper one for an even count), or `None` if the window is empty.
    pub(super) fn median(&self) -> Option<f32> {
        let middle = self.sorted.get(self.sorted.len() / 2)?;
        Some(f32::from_bits(sort_key(*middle) as u32))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn median_matches_full_sort(
            values in prop::collection::vec(
                prop_oneof![8 => -3.0_f32..3.0, 2 => Just(0.5), 1 => Just(-0.0), 1 => Just(f32::NAN), 1 => Just(f32::INFINITY)],
                1..60,
            ),
            length in 1_usize..12,
        ) {
            let mut window = SortedWindow::default();
            for (at, value) in values.iter().enumerate() {
                let outgoing = at.checked_sub(length).map_or(f32::NAN, |at| values[at]);
                window.replace(outgoing, *value);
                let mut sorted: Vec<f32> = values[(at + 1).saturating_sub(length)..=at].to_vec();
                sorted.retain(|value| !value.is_nan());
                sorted.sort_by(f32::total_cmp);
                let expected = sorted.get(sorted.len() / 2).map(|value| value.to_bits());
                prop_assert_eq!(window.median().map(f32::to_bits), expected);
            }
        }
    }
}
