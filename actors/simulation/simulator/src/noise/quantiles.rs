//! Bulk normal sampling for pixel noise. Each 64-bit draw yields five samples from a quantile table, which is truncated
//! at 3.7 standard deviations.

use std::f64::consts::SQRT_2;
use std::sync::OnceLock;

use super::SeededRng;

const BITS_PER_SAMPLE: usize = 12;
const QUANTILES: usize = 1 << BITS_PER_SAMPLE;

/// Fills `values` from a normal distribution with mean 0 and standard deviation 1.
pub(crate) fn fill_normal(rng: &mut SeededRng, values: &mut [f32]) {
    static TABLE: OnceLock<[f32; QUANTILES]> = OnceLock::new();
    let table =
        TABLE.get_or_init(|| std::array::from_fn(|index| quantile((index as f64 + 0.5) / QUANTILES as f64) as f32));
    for chunk in values.chunks_mut(u64::BITS as usize / BITS_PER_SAMPLE) {
        let mut bits = rng.bits();
        for value in chunk {
            *value = table[bits as usize % QUANTILES];
            bits >>= BITS_PER_SAMPLE;
        }
    }
}

/// Computes a standard normal quantile by bisection.
fn quantile(probability: f64) -> f64 {
    let (mut low, mut high) = (-4.0, 4.0);
    for _ in 0..20 {
        let middle = f64::midpoint(low, high);
        if 0.5 * libm::erfc(-middle / SQRT_2) < probability {
            low = middle;
        } else {
            high = middle;
        }
    }
    f64::midpoint(low, high)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_have_standard_moments_and_no_serial_correlation() {
        let mut values = vec![0.0; 100_001];
        fill_normal(&mut SeededRng::for_visit(7, "test", 0), &mut values);
        let mean =
            |statistic: fn(&[f32]) -> f32| values.windows(2).map(statistic).map(f64::from).sum::<f64>() / 100_000.0;
        assert!(mean(|pair| pair[0]).abs() < 0.015);
        assert!((mean(|pair| pair[0] * pair[0]) - 1.0).abs() < 0.02);
        assert!(mean(|pair| pair[0] * pair[1]).abs() < 0.015);
    }
}
