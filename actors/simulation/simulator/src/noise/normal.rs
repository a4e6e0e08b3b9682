//! Fast normal sampling with the ziggurat method, which needs one multiplication for most samples (Marsaglia and Tsang,
//! Journal of Statistical Software 5 (2000) 8). This version uses separate random bits for the layer and the value.

use std::sync::OnceLock;

use super::SeededRng;

const LAYERS: usize = 256;
/// The x at which the base layer's tail begins, chosen so that all layers have equal area.
const TAIL_START: f64 = 3.654_152_885_361_009;

/// A standard normal sampler for callers that need thousands of samples.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Normal(&'static Layers);

/// The ziggurat tables, indexed from the base layer up.
#[derive(Debug)]
struct Layers {
    /// The half-width of each layer. The base layer is widened to include the area of the tail.
    widths: [f64; LAYERS + 1],
    /// The unnormalised density at each half-width.
    heights: [f64; LAYERS + 1],
}

fn density(x: f64) -> f64 {
    libm::exp(-0.5 * x * x)
}

impl Layers {
    fn new() -> Self {
        let tail_area = libm::sqrt(std::f64::consts::FRAC_PI_2) * libm::erfc(TAIL_START / std::f64::consts::SQRT_2);
        let area = TAIL_START * density(TAIL_START) + tail_area;
        let mut widths = [0.0; LAYERS + 1];
        widths[0] = area / density(TAIL_START);
        widths[1] = TAIL_START;
        for layer in 2..LAYERS {
            let previous_width = widths[layer - 1];
            widths[layer] = libm::sqrt(-2.0 * libm::log(area / previous_width + density(previous_width)));
        }
        Self {
            widths,
            heights: widths.map(density),
        }
    }
}

impl Normal {
    pub(crate) fn new() -> Self {
        static LAYERS: OnceLock<Layers> = OnceLock::new();
        Self(LAYERS.get_or_init(Layers::new))
    }

    /// Draws one sample.
    #[inline]
    pub(crate) fn draw(self, rng: &mut SeededRng) -> f64 {
        let Layers { widths, heights } = self.0;
        loop {
            let bits = rng.bits();
            let layer = bits as usize % LAYERS;
            // The upper 53 bits give a uniform value between -1 and 1.
            let x = ((bits >> 11) as f64 / (1_u64 << 52) as f64 - 1.0) * widths[layer];
            if libm::fabs(x) < widths[layer + 1] {
                return x;
            }
            if layer == 0 {
                return libm::copysign(sample_tail(rng), x);
            }
            let height = heights[layer] + (heights[layer + 1] - heights[layer]) * rng.unit();
            if height < density(x) {
                return x;
            }
        }
    }
}

/// Samples from the tail (Marsaglia, Technometrics 6 (1964) 101).
#[cold]
fn sample_tail(rng: &mut SeededRng) -> f64 {
    loop {
        let excess = rng.exponential() / TAIL_START;
        if 2.0 * rng.exponential() > excess * excess {
            return TAIL_START + excess;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_layers_have_equal_area() {
        let Layers { widths, heights } = Layers::new();
        let area = widths[0] * heights[1];
        for layer in 1..LAYERS {
            let layer_area = widths[layer] * (heights[layer + 1] - heights[layer]);
            assert!((layer_area / area - 1.0).abs() < 1e-6, "{layer}: {layer_area} {area}");
        }
    }

    #[test]
    fn samples_match_normal_cdf() {
        let (normal, mut rng) = (Normal::new(), SeededRng::for_visit(7, "test", 0));
        let n = 1_000_000;
        let mut values: Vec<f64> = (0..n).map(|_| normal.draw(&mut rng)).collect();
        values.sort_by(f64::total_cmp);
        for limit in [-4.0_f64, -3.7, -3.0, -1.0, -0.1, 0.0, 0.5, 2.0, 3.5, 3.7, 4.2] {
            let probability_below = 0.5 * libm::erfc(-limit / std::f64::consts::SQRT_2);
            let expected = probability_below * f64::from(n);
            let actual = values.partition_point(|value| *value < limit) as f64;
            let sigma = (expected * (1.0 - probability_below)).sqrt();
            assert!(
                (actual - expected).abs() < 4.5 * sigma,
                "below {limit}: {actual} of {expected}"
            );
        }
    }
}
