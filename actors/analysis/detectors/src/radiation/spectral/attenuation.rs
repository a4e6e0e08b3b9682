//! Photon attenuation coefficients and Compton scattering formulas.

/// Electron rest energy, in keV.
pub(super) const ELECTRON_KEV: f64 = 510.999;

/// The photon attenuation properties of a material.
#[derive(Debug, Clone, Copy)]
pub(super) struct Material {
    /// Pairs of energy in keV and total mass attenuation coefficient in cm²/g, with no separate treatment of coherent
    /// scattering. From NIST XCOM (Hubbell and Seltzer, NISTIR 5632), rounded to three digits.
    table: &'static [(f64, f64)],
    /// Electrons per gram in units of Avogadro's number: the mean of Z/A.
    z_over_a: f64,
}

/// Water, which approximates organic cargo and human bodies.
pub(super) const WATER: Material = Material {
    table: &[
        (30.0, 0.376),
        (40.0, 0.268),
        (50.0, 0.227),
        (60.0, 0.206),
        (80.0, 0.184),
        (100.0, 0.171),
        (150.0, 0.151),
        (200.0, 0.137),
        (300.0, 0.119),
        (400.0, 0.106),
        (500.0, 0.0969),
        (600.0, 0.0896),
        (800.0, 0.0787),
        (1_000.0, 0.0707),
        (1_500.0, 0.0575),
        (2_000.0, 0.0494),
        (3_000.0, 0.0397),
    ],
    z_over_a: 0.555,
};

/// Iron, which approximates steel.
pub(super) const IRON: Material = Material {
    table: &[
        (30.0, 8.18),
        (40.0, 3.63),
        (50.0, 1.96),
        (60.0, 1.21),
        (80.0, 0.595),
        (100.0, 0.372),
        (150.0, 0.196),
        (200.0, 0.146),
        (300.0, 0.110),
        (400.0, 0.0940),
        (500.0, 0.0841),
        (600.0, 0.0770),
        (800.0, 0.0670),
        (1_000.0, 0.0600),
        (1_500.0, 0.0488),
        (2_000.0, 0.0427),
        (3_000.0, 0.0362),
    ],
    z_over_a: 0.466,
};

/// Sodium iodide, above the K edge of iodine. CsI, LaBr3 and CZT have similar mass attenuation.
pub(super) const SODIUM_IODIDE: Material = Material {
    table: &[
        (34.0, 29.0),
        (40.0, 18.9),
        (50.0, 10.5),
        (60.0, 6.45),
        (80.0, 3.01),
        (100.0, 1.67),
        (150.0, 0.611),
        (200.0, 0.329),
        (300.0, 0.166),
        (400.0, 0.117),
        (500.0, 0.0955),
        (600.0, 0.0826),
        (800.0, 0.0676),
        (1_000.0, 0.0581),
        (1_500.0, 0.0470),
        (2_000.0, 0.0417),
        (3_000.0, 0.0368),
    ],
    z_over_a: 0.427,
};

/// Germanium, above its K edge.
pub(super) const GERMANIUM: Material = Material {
    table: &[
        (30.0, 13.8),
        (40.0, 6.21),
        (50.0, 3.34),
        (60.0, 2.02),
        (80.0, 0.950),
        (100.0, 0.555),
        (150.0, 0.249),
        (200.0, 0.166),
        (300.0, 0.113),
        (400.0, 0.0933),
        (500.0, 0.0821),
        (600.0, 0.0745),
        (800.0, 0.0643),
        (1_000.0, 0.0573),
        (1_500.0, 0.0466),
        (2_000.0, 0.0409),
        (3_000.0, 0.0352),
    ],
    z_over_a: 0.441,
};

/// Lead, with its K edge.
pub(super) const LEAD: Material = Material {
    table: &[
        (40.0, 14.4),
        (50.0, 8.04),
        (60.0, 5.02),
        (80.0, 2.42),
        (88.0, 1.91),
        (88.1, 7.68),
        (100.0, 5.55),
        (150.0, 2.01),
        (200.0, 0.999),
        (300.0, 0.403),
        (400.0, 0.232),
        (500.0, 0.161),
        (600.0, 0.125),
        (800.0, 0.0887),
        (1_000.0, 0.071),
        (1_500.0, 0.0522),
        (2_000.0, 0.0461),
        (3_000.0, 0.0423),
    ],
    z_over_a: 0.396,
};

/// Uranium, with its K edge. Also approximates plutonium.
pub(super) const URANIUM: Material = Material {
    table: &[
        (40.0, 19.8),
        (50.0, 11.2),
        (60.0, 7.03),
        (80.0, 3.4),
        (100.0, 1.95),
        (115.6, 1.38),
        (115.7, 4.89),
        (150.0, 2.59),
        (200.0, 1.3),
        (300.0, 0.519),
        (400.0, 0.292),
        (500.0, 0.198),
        (600.0, 0.149),
        (800.0, 0.102),
        (1_000.0, 0.079),
        (1_500.0, 0.0559),
        (2_000.0, 0.0488),
        (3_000.0, 0.0445),
    ],
    z_over_a: 0.387,
};

impl Material {
    /// Returns the total mass attenuation coefficient, in cm²/g. Interpolates log-log within the table, and clamps
    /// outside it.
    pub(super) fn total_attenuation(&self, kev: f64) -> f64 {
        let above = self.table.partition_point(|(energy, _)| *energy < kev);
        let below = above.checked_sub(1).and_then(|index| self.table.get(index));
        match (below, self.table.get(above)) {
            (Some((low, low_coefficient)), Some((high, high_coefficient))) => {
                let fraction = libm::log(kev / low) / libm::log(high / low);
                low_coefficient * libm::pow(high_coefficient / low_coefficient, fraction)
            }
            (Some((_, nearest)), None) | (None, Some((_, nearest))) => *nearest,
            (None, None) => 0.0,
        }
    }

    /// Returns the mass attenuation coefficient for incoherent scattering, in cm²/g, capped at the total.
    pub(super) fn scattering_attenuation(&self, kev: f64) -> f64 {
        (AVOGADRO_BARN * self.z_over_a * klein_nishina_total(kev)).min(self.total_attenuation(kev))
    }
}

/// Avogadro's number times one barn, in cm²/mol.
const AVOGADRO_BARN: f64 = 0.602_214;
/// Classical electron radius squared, in barns.
const RADIUS_SQUARED_BARN: f64 = 0.079_407_9;

/// Returns the total Klein-Nishina cross-section per electron, in barns (Evans, The Atomic Nucleus, 1955, ch. 23, eq.
/// 4.1).
pub(super) fn klein_nishina_total(kev: f64) -> f64 {
    let a = kev / ELECTRON_KEV;
    let log = libm::log(1.0 + 2.0 * a);
    let first = (1.0 + a) / (a * a) * (2.0 * (1.0 + a) / (1.0 + 2.0 * a) - log / a);
    let rest = log / (2.0 * a) - (1.0 + 3.0 * a) / ((1.0 + 2.0 * a) * (1.0 + 2.0 * a));
    std::f64::consts::TAU * RADIUS_SQUARED_BARN * (first + rest)
}

/// Returns the maximum energy that a scattering photon can transfer to an electron, in keV.
pub(super) fn compton_edge(kev: f64) -> f64 {
    let a = kev / ELECTRON_KEV;
    kev * 2.0 * a / (1.0 + 2.0 * a)
}

/// Returns the differential Klein-Nishina cross-section at an electron energy, in barns per keV. Zero above the Compton
/// edge (Evans, ch. 23, eq. 5.6).
pub(super) fn klein_nishina(kev: f64, electron_kev: f64) -> f64 {
    if electron_kev < 0.0 || electron_kev > compton_edge(kev) {
        return 0.0;
    }
    let a = kev / ELECTRON_KEV;
    let s = electron_kev / kev;
    let term = s / (a * (1.0 - s));
    let shape = 2.0 + term * term + s / (1.0 - s) * (s - 2.0 / a);
    std::f64::consts::PI * RADIUS_SQUARED_BARN / (a * a * ELECTRON_KEV) * shape
}

/// Returns the photon's energy in keV after scattering through an angle with the given `cosine`.
pub(super) fn scattered_kev(kev: f64, cosine: f64) -> f64 {
    kev / (1.0 + kev / ELECTRON_KEV * (1.0 - cosine))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differential_cross_section_integrates_to_the_total() {
        for kev in [100.0, 661.7, 2_614.5] {
            let edge = compton_edge(kev);
            let steps = 20_000;
            let width = edge / f64::from(steps);
            let sum: f64 = (0..steps)
                .map(|step| klein_nishina(kev, (f64::from(step) + 0.5) * width) * width)
                .sum();
            let total = klein_nishina_total(kev);
            assert!((sum / total - 1.0).abs() < 1e-3, "{kev}: {sum} {total}");
        }
    }

    #[test]
    fn compton_edge_and_attenuation_match_reference_values() {
        assert!((compton_edge(661.66) - 477.3).abs() < 0.2);
        assert!((IRON.total_attenuation(661.66) - 0.0735).abs() < 0.001);
        assert!((scattered_kev(661.66, -1.0) + compton_edge(661.66) - 661.66).abs() < 1e-9);
        for material in [WATER, IRON, SODIUM_IODIDE, GERMANIUM] {
            assert!(material.scattering_attenuation(1_000.0) > 0.8 * material.total_attenuation(1_000.0));
        }
    }
}
