//! Multigroup photon transport: attenuation and scattering in the shielding, and backscatter from the surroundings.

use super::attenuation::{self, Material};
use super::emission::Emission;
use super::grid::Grid;

/// The number of energy groups, which are the bins into which photons are sorted by energy.
const GROUPS: usize = 128;
/// The number of discrete scattering angles.
const ANGLES: u32 = 96;
/// The number of integration steps through a shielding layer.
const LAYER_STEPS: u32 = 24;
/// The fraction of backscattered photons that still escape. The shielding surrounds the source, so a photon that is
/// scattered backwards can leave on the opposite side.
const BACKSCATTER_ESCAPE_FRACTION: f64 = 0.6;
/// Photons reflected by the surroundings per photon that reaches the detector. Roughly the albedo of concrete at a few
/// hundred keV (Chilton, Shultis, Faw, Principles of Radiation Shielding, 1984).
const ALBEDO: f64 = 0.17;
/// The weight of forward angles when a photon first scatters in the surroundings.
const FIRST_SCATTER_FORWARD_WEIGHT: f64 = 0.3;
/// The weight of backward angles when a photon first scatters in the surroundings.
const FIRST_SCATTER_BACKWARD_WEIGHT: f64 = 2.0;
/// The fraction of reflected photons that scatter again at each bounce.
const RESCATTER_FRACTION: f64 = 0.75;
/// The number of scatterings simulated in the surroundings.
const BOUNCES: usize = 14;

/// A lower-triangular transfer matrix: `kernel[from][to]` is the yield in group `to` per photon in group `from`.
type Kernel = Vec<Vec<f64>>;

/// The group-to-group scattering kernels.
pub(super) struct Transport {
    pub(super) groups: Grid,
    in_shielding: Kernel,
    /// The first scattering in the surroundings, mostly backward.
    first_reflection: Kernel,
    later_reflections: Kernel,
}

/// A shielding layer, with its scattered output per incident photon.
pub(super) struct Layer {
    material: Material,
    depth: f64,
    scattered: Kernel,
}

impl Transport {
    pub(super) fn new() -> Self {
        let groups = Grid::new(GROUPS);
        Self {
            in_shielding: kernel(&groups, 1.0, BACKSCATTER_ESCAPE_FRACTION),
            first_reflection: kernel(&groups, FIRST_SCATTER_FORWARD_WEIGHT, FIRST_SCATTER_BACKWARD_WEIGHT),
            later_reflections: kernel(&groups, 1.0, 1.0),
            groups,
        }
    }

    /// Computes a layer of `depth` g/cm² in the straight-ahead approximation: scattered photons continue along the
    /// layer's normal.
    pub(super) fn layer(&self, material: Material, depth: f64) -> Layer {
        let step_depth = depth / f64::from(LAYER_STEPS);
        let probabilities = |kev: f64| {
            let transmission = libm::exp(-material.total_attenuation(kev) * step_depth);
            (
                transmission,
                (1.0 - transmission) * material.scattering_attenuation(kev) / material.total_attenuation(kev),
            )
        };
        let (transmission, scattering): (Vec<f64>, Vec<f64>) = self.groups.centres_kev().map(probabilities).unzip();
        let scattered_from = |group: usize| {
            let (mut direct, mut scattered) = (1.0, vec![0.0; group + 1]);
            for _ in 0..LAYER_STEPS {
                let mut scattering_events: Vec<f64> = scattered
                    .iter()
                    .zip(&scattering)
                    .map(|(photons, share)| photons * share)
                    .collect();
                scattering_events[group] += direct * scattering[group];
                direct *= transmission[group];
                let gained = apply_kernel(&self.in_shielding, &scattering_events);
                for ((photons, gained), transmission) in scattered.iter_mut().zip(gained).zip(&transmission) {
                    // Assume that scattering happens in the middle of the step.
                    *photons = *photons * transmission + gained * libm::sqrt(*transmission);
                }
            }
            scattered
        };
        Layer {
            material,
            depth,
            scattered: (0..GROUPS).map(scattered_from).collect(),
        }
    }

    /// Returns the photons that leave `layer`. Unscattered lines retain their exact energies.
    pub(super) fn transmit(&self, emission: &Emission, layer: &Layer) -> Emission {
        let transmission = |kev: f64| libm::exp(-layer.material.total_attenuation(kev) * layer.depth);
        let scattered = apply_kernel(&layer.scattered, &self.sum_by_group(emission));
        let groups = self.groups.centres_kev().zip(&emission.continuum).zip(scattered);
        Emission {
            lines: emission
                .lines
                .iter()
                .map(|(kev, photons)| (*kev, photons * transmission(*kev)))
                .collect(),
            continuum: groups
                .map(|((kev, photons), scattered)| photons * transmission(kev) + scattered)
                .collect(),
        }
    }

    /// Returns the photons reflected by the ground, walls and vehicle, per group.
    pub(super) fn reflected(&self, emission: &Emission) -> Vec<f64> {
        let mut photons = apply_kernel(&self.first_reflection, &self.sum_by_group(emission));
        let (mut reflected, mut share) = (vec![0.0; GROUPS], ALBEDO);
        for _ in 0..BOUNCES {
            for (sum, photons) in reflected.iter_mut().zip(&photons) {
                *sum += share * photons;
            }
            photons = apply_kernel(&self.later_reflections, &photons);
            share *= RESCATTER_FRACTION;
        }
        reflected
    }

    /// Sums the lines and the continuum into energy groups.
    pub(super) fn sum_by_group(&self, emission: &Emission) -> Vec<f64> {
        let mut grouped = emission.continuum.clone();
        for (kev, photons) in &emission.lines {
            if let Some(group) = self.groups.bin_of(*kev).and_then(|group| grouped.get_mut(group)) {
                *group += photons;
            }
        }
        grouped
    }
}

/// Builds the kernel of a single Compton scattering (Klein-Nishina), with separate forward and backward weights.
fn kernel(groups: &Grid, forward_weight: f64, backward_weight: f64) -> Kernel {
    let kernel_row = |(group, kev): (usize, f64)| {
        let (mut yields, mut total) = (vec![0.0; group + 1], 0.0);
        for angle in 0..ANGLES {
            let cosine = 1.0 - (2.0 * f64::from(angle) + 1.0) / f64::from(ANGLES);
            let ratio = attenuation::scattered_kev(kev, cosine) / kev;
            let cross_section = ratio * ratio * (ratio + 1.0 / ratio - 1.0 + cosine * cosine);
            total += cross_section;
            // Each discrete angle represents an interval of angles, and thus of energies.
            let ends = [1.0, -1.0].map(|side| attenuation::scattered_kev(kev, cosine - side / f64::from(ANGLES)));
            let [low, high] = ends.map(|kev| groups.position(kev));
            let weight = cross_section * if cosine > 0.0 { forward_weight } else { backward_weight };
            for (bin, group_yield) in yields.iter_mut().enumerate().take(high as usize + 1).skip(low as usize) {
                *group_yield += weight * (high.min(bin as f64 + 1.0) - low.max(bin as f64)).max(0.0) / (high - low);
            }
        }
        yields.into_iter().map(|share| share / total).collect()
    };
    groups.centres_kev().enumerate().map(kernel_row).collect()
}

/// Applies `kernel` to the photons in each group.
pub(super) fn apply_kernel(kernel: &[Vec<f64>], photons: &[f64]) -> Vec<f64> {
    let rows = kernel.iter().zip(photons);
    let mut result = vec![0.0; rows.clone().map(|(row, _)| row.len()).max().unwrap_or(0)];
    for (row, photons) in rows.filter(|(_, photons)| **photons > 0.0) {
        for (output, share) in result.iter_mut().zip(row) {
            *output += photons * share;
        }
    }
    result
}
