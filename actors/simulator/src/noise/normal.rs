//! Fast normal sampling with the ziggurat method, which needs one multiplication for most samples (Marsaglia and Tsang,
//! Journal of Statistical Software 5 (2000) 8). This version uses separate random bits for the layer and the value.

use std::sync::OnceLock;

use super::Noise;

const LAYERS: usize = 256;
/// The x at which the base layer's tail begins, chosen so that all layers have equal area.
const TAIL: f64 = 3.654_152_885_361_009;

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

fn bell(x: f64) -> f64 {
    libm::exp(-0.5 * x * x)
}

impl Layers {
    fn new() -> Self {
        let tail = libm::sqrt(std::f64::consts::FRAC_PI_2) * libm::erfc(TAIL / std::f64::consts::SQRT_2);
        let area = TAIL * bell(TAIL) + tail;
        let mut widths = [0.0; LAYERS + 1];
        widths[0] = area / bell(TAIL);
        widths[1] = TAIL;
        for layer in 2..LAYERS {
            let below = widths[layer - 1];
            widths[layer] = libm::sqrt(-2.0 * libm::log(area / below + bell(below)));
        }
        Self {
            widths,
            heights: widths.map(bell),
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
    pub(crate) fn draw(self, noise: &mut Noise) -> f64 {
        let Layers { widths, heights } = self.0;
        loop {
            let bits = noise.bits();
            let layer = bits as usize % LAYERS;
            // The upper 53 bits give a uniform value between -1 and 1.
            let x = ((bits >> 11) as f64 / (1_u64 << 52) as f64 - 1.0) * widths[layer];
            if libm::fabs(x) < widths[layer + 1] {
                return x;
            }
            if layer == 0 {
                return libm::copysign(beyond(noise), x);
            }
            let height = heights[layer] + (heights[layer + 1] - heights[layer]) * noise.unit();
            if height < bell(x) {
                return x;
            }
        }
    }
}

/// Samples from the tail (Marsaglia, Technometrics 6 (1964) 101).
#[cold]
fn beyond(noise: &mut Noise) -> f64 {
    loop {
        let further = noise.exponential() / TAIL;
        if 2.0 * noise.exponential() > further * further {
            return TAIL + further;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn layers_have_one_area_and_end_at_the_top_of_the_bell() {
        let Layers { widths, heights } = Layers::new();
        let area = widths[0] * heights[1];
        for layer in 1..LAYERS {
            let this = widths[layer] * (heights[layer + 1] - heights[layer]);
            assert!((this / area - 1.0).abs() < 1e-6, "{layer}: {this} {area}");
        }
    }

    #[test]
    fn values_are_as_common_as_under_the_bell() {
        let (normal, mut noise) = (Normal::new(), Noise::of_visit(7, "test", 0));
        let n = 1_000_000;
        let mut values: Vec<f64> = (0..n).map(|_| normal.draw(&mut noise)).collect();
        values.sort_by(f64::total_cmp);
        for limit in [-4.0_f64, -3.7, -3.0, -1.0, -0.1, 0.0, 0.5, 2.0, 3.5, 3.7, 4.2] {
            let share = 0.5 * libm::erfc(-limit / std::f64::consts::SQRT_2);
            let wanted = share * f64::from(n);
            let found = values.partition_point(|value| *value < limit) as f64;
            let sigma = (wanted * (1.0 - share)).sqrt();
            assert!(
                (found - wanted).abs() < 4.5 * sigma,
                "below {limit}: {found} of {wanted}"
            );
        }
    }
}
