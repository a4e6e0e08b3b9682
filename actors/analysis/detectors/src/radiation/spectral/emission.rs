//! Models a source's emission: the photons of a nuclide and its typical impurities, minus self-absorption.

use super::attenuation::URANIUM;
use super::grid::Grid;
use super::library::{AM241, Lines, TH228, U235};
use super::nuclides::{self, Beta, Nuclide};

/// Fluorescent K X-rays of uranium and plutonium metal, with relative intensities in percent (Bearden, Rev. Mod. Phys.
/// 39 (1967) 78).
const URANIUM_X_RAYS: Lines = &[(94.65, 29.0), (98.43, 47.0), (111.0, 18.0), (114.5, 6.0)];
const PLUTONIUM_X_RAYS: Lines = &[(99.53, 29.0), (103.73, 47.0), (117.0, 24.0)];
/// Pu-241 with U-237.
const PU241: Lines = &[
    (97.07, 0.0007),
    (101.06, 0.0011),
    (148.57, 0.00019),
    (164.6, 0.00005),
    (208.0, 0.00052),
];
const TL202: Lines = &[(68.9, 22.0), (70.8, 38.0), (80.2, 16.0), (439.51, 91.5), (520.28, 0.58)];
const XE133M: Lines = &[(233.22, 10.1)];
/// Li-7, excited by alpha particles in an Am-Li neutron source.
const LI7: Lines = &[(477.6, 100.0)];
/// Intensity of the 4.4 MeV line of C-12 in an Am-Be source. It appears as a hard continuum, like fission gamma rays.
const AM_BE_CONTINUUM_INTENSITY: f64 = 0.02;
/// Scale of the exponential spectrum of fission gamma rays, in keV (Maienschein et al., 1958).
const FISSION_KEV: f64 = 950.0;
/// Empirical correction to the rule-of-thumb bremsstrahlung yield, estimated from uranium spectra.
const BREMSSTRAHLUNG_CORRECTION: f64 = 0.7;

/// A typical composition and physical form of a source.
#[derive(Debug, Clone, Copy)]
struct SourceForm {
    /// Other emitters in the source, with their activity relative to the main nuclide.
    co_emitters: &'static [(Lines, f64)],
    /// Activity of U-238 relative to the main nuclide.
    uranium_238: f64,
    /// Fission gamma rays per 100 decays.
    fission: f64,
    /// Whether the source is metal or oxide so thick that photons escape only from its surface.
    bulk: bool,
}

const PURE: SourceForm = SourceForm {
    co_emitters: &[],
    uranium_238: 0.0,
    fission: 0.0,
    bulk: false,
};
const BULK: SourceForm = SourceForm { bulk: true, ..PURE };

/// Returns the typical forms of `nuclide`. Activities are derived from half-lives, typical compositions (Reilly et al.,
/// Passive Nondestructive Assay of Nuclear Materials, 1991, ch. 7 and 8) and pharmacopoeia impurity limits.
#[rustfmt::skip]
fn forms(nuclide: &Nuclide) -> &'static [SourceForm] {
    match nuclide.name {
        // A thin sample, and metal enriched to 93, 20 and 4 %.
        "U235" => &[
            PURE,
            SourceForm { co_emitters: &[(URANIUM_X_RAYS, 0.35), (TH228, 0.0005)], uranium_238: 0.01, ..BULK },
            SourceForm { co_emitters: &[(URANIUM_X_RAYS, 0.35)], uranium_238: 0.62, ..BULK },
            SourceForm { co_emitters: &[(URANIUM_X_RAYS, 0.6)], uranium_238: 3.7, ..BULK },
        ],
        // Uranium depleted to 0.3 % U-235.
        "U238" => &[SourceForm { co_emitters: &[(URANIUM_X_RAYS, 0.1), (U235, 0.02)], ..BULK }],
        // Fresh weapons-grade, aged weapons-grade and reactor-grade plutonium.
        "Pu239" => &[
            SourceForm { co_emitters: &[(AM241, 0.02), (PU241, 4.0), (PLUTONIUM_X_RAYS, 0.0004)], fission: 0.00005, ..BULK },
            SourceForm { co_emitters: &[(AM241, 0.2), (PU241, 1.5), (PLUTONIUM_X_RAYS, 0.0004)], fission: 0.0001, ..BULK },
            SourceForm { co_emitters: &[(AM241, 3.0), (PU241, 50.0), (PLUTONIUM_X_RAYS, 0.002)], fission: 0.0005, ..BULK },
        ],
        "Np237" | "Pu238" => &[PURE, BULK],
        // With 0.1 and 5 ppm of U-232.
        "U233" => &[
            SourceForm { co_emitters: &[(TH228, 0.0002)], ..BULK },
            SourceForm { co_emitters: &[(TH228, 0.01)], ..BULK },
            SourceForm { co_emitters: &[(TH228, 0.01)], ..PURE },
        ],
        "Cf252" => &[SourceForm { fission: 25.0, ..PURE }, SourceForm { fission: 3.0, ..PURE }],
        "Am241" => &[PURE, SourceForm { co_emitters: &[(LI7, 0.00005)], ..PURE }, SourceForm { fission: AM_BE_CONTINUUM_INTENSITY, ..PURE }],
        // Purified, and as uranium ore.
        "Ra226" => &[PURE, SourceForm { co_emitters: &[(U235, 0.046)], uranium_238: 1.0, ..PURE }],
        "Tl201" => &[PURE, SourceForm { co_emitters: &[(TL202, 0.001)], ..PURE }, SourceForm { co_emitters: &[(TL202, 0.01)], ..PURE }],
        "Xe133" => &[PURE, SourceForm { co_emitters: &[(XE133M, 0.003)], ..PURE }, SourceForm { co_emitters: &[(XE133M, 0.02)], ..PURE }],
        _ => &[PURE],
    }
}

/// The photons that leave a source, in arbitrary units.
#[derive(Debug, Clone)]
pub(super) struct Emission {
    /// Pairs of energy in keV and intensity.
    pub(super) lines: Vec<(f64, f64)>,
    /// Bremsstrahlung and fission photons in each bin of the energy grid passed to `for_nuclide`.
    pub(super) continuum: Vec<f64>,
}

impl Emission {
    /// Returns the emission of each form of `nuclide`.
    pub(super) fn for_nuclide(nuclide: &Nuclide, groups: &Grid) -> Vec<Self> {
        forms(nuclide)
            .iter()
            .map(|form| Self::for_form(nuclide, form, groups))
            .collect()
    }

    fn for_form(nuclide: &Nuclide, form: &SourceForm, groups: &Grid) -> Self {
        let uranium = nuclides::find_by_name("U238").filter(|_| form.uranium_238 > 0.0);
        let nuclides = || std::iter::once((nuclide, 1.0)).chain(uranium.map(|uranium| (uranium, form.uranium_238)));
        let escape_factor = |kev: f64| {
            if form.bulk {
                1.0 / URANIUM.total_attenuation(kev)
            } else {
                1.0
            }
        };
        let emitters = nuclides().map(|(nuclide, activity)| (nuclide.lines, activity));
        let lines = emitters
            .chain(form.co_emitters.iter().copied())
            .flat_map(|(lines, activity)| {
                lines
                    .iter()
                    .map(move |(kev, photons)| (*kev, photons * activity * escape_factor(*kev)))
            });
        // Include U-238 betas only for bulk metal. In ore they stop in rock, which produces far less bremsstrahlung.
        let betas = || nuclides().take(if form.bulk { 2 } else { 1 });
        let continuum = groups.centres_kev().map(|kev| {
            let from_betas =
                betas().filter_map(|(nuclide, activity)| Some(activity * bremsstrahlung(nuclide.beta?, kev)));
            let fission = form.fission / FISSION_KEV * libm::exp(-kev / FISSION_KEV);
            (from_betas.sum::<f64>() + fission) * groups.width_kev(kev) * escape_factor(kev)
        });
        Self {
            lines: lines.collect(),
            continuum: continuum.collect(),
        }
    }
}

/// Returns bremsstrahlung photons per keV per 100 decays.
///
/// The mean beta energy is a third of the endpoint E. A fraction 3.5e-4 Z E (E in MeV) of it is radiated (Cember,
/// Introduction to Health Physics, ch. 5). The number of photons of energy k is proportional to (1 - k/E)⁴ / k, which
/// is thick-target bremsstrahlung averaged over a beta spectrum.
fn bremsstrahlung(beta: Beta, kev: f64) -> f64 {
    let endpoint_kev = beta.endpoint_kev;
    let absorber_atomic_number = beta.stopper;
    let radiated = 3.5e-4 * absorber_atomic_number * endpoint_kev / 1_000.0 * endpoint_kev / 3.0;
    // The integral of (1 - k/E)⁴ over k is E/5.
    100.0 * BREMSSTRAHLUNG_CORRECTION * radiated * 5.0 / endpoint_kev
        * libm::pow((1.0 - kev / endpoint_kev).max(0.0), 4.0)
        / kev
}
