//! Expected counts by energy bin for each nuclide behind each shielding.

use std::ops::Range;
use std::sync::LazyLock;

use super::attenuation::{IRON, LEAD, Material, WATER};
use super::emission::Emission;
use super::grid::{ENERGY_MAX_KEV, ENERGY_MIN_KEV, Grid};
use super::library::COMMON;
use super::nuclides::{LIBRARY, Nuclide, NuclideClass};
use super::peak;
use super::response::{Detector, INTERVALS};
use super::transport::{Transport, applied};

/// A shielding that lets less than this share of a source's photons through has no template for it.
const VISIBLE: f64 = 1e-9;
/// Natural log of how much less often a nuclide is met that is not among the common ones.
const UNCOMMON: f64 = 3.0;
/// Share of its photons that a source in cargo easily shows; one that shows less is stronger than usual.
const USUAL_TRANSMISSION: f64 = 0.03;
/// Sources get rarer with this power of their strength.
const STRENGTH_EXPONENT: f64 = 0.5;
/// Peaks of a template that follow gain and resolution in a fit; fainter ones are part of its continuum.
const LINES_MAX: usize = 24;
/// A peak with less than this share of a template's counts is faint.
const FAINT: f64 = 1e-5;
/// K X-rays of lead, keV, with their photons for each photon that leaves a lead shield.
const LEAD_X_RAYS: [(f64, f64); 3] = [(72.8, 0.008), (74.97, 0.014), (85.4, 0.006)];
/// Share of the usual scatter that a source has with nothing near it.
const OPEN_SCATTER: f64 = 0.15;

/// What stands between a source and the detectors.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Shielding {
    /// Air.
    None,
    /// 10 g/cm² of water: a body, or light goods.
    Light,
    /// 20 g/cm² of iron: 2.5 cm of steel, or that much of a load.
    Steel,
    /// 60 g/cm² of iron: a source in its container, or deep in a load.
    Heavy,
    /// Air, with hardly any scatter from the surroundings: little but peaks.
    Peaks,
    /// 3 g/cm² of iron: a container's wall.
    Wall,
    /// 8 g/cm² of iron: a centimetre of steel.
    Plate,
    /// 8 g/cm² of lead: the pot of a medical dose.
    Lead,
    /// 25 g/cm² of lead: a source holder.
    Holder,
    /// 65 g/cm² of lead: a transport cask.
    Cask,
}

impl Shielding {
    /// Those without lead or thin steel; the templates have these and [`Shielding::FURTHER`].
    pub const ALL: [Self; 5] = [Self::None, Self::Light, Self::Steel, Self::Heavy, Self::Peaks];
    /// Thin steel and lead.
    pub const FURTHER: [Self; 5] = [Self::Wall, Self::Plate, Self::Lead, Self::Holder, Self::Cask];

    /// The word in reports.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Light => "light",
            Self::Steel => "steel",
            Self::Heavy => "heavy",
            Self::Peaks => "peaks",
            Self::Wall => "wall",
            Self::Plate => "plate",
            Self::Lead => "lead",
            Self::Holder => "holder",
            Self::Cask => "cask",
        }
    }

    fn layer(self) -> Option<(Material, f64)> {
        match self {
            Self::None | Self::Peaks => None,
            Self::Light => Some((WATER, 10.0)),
            Self::Wall => Some((IRON, 3.0)),
            Self::Plate => Some((IRON, 8.0)),
            Self::Steel => Some((IRON, 20.0)),
            Self::Heavy => Some((IRON, 60.0)),
            Self::Lead => Some((LEAD, 8.0)),
            Self::Holder => Some((LEAD, 25.0)),
            Self::Cask => Some((LEAD, 65.0)),
        }
    }
}

/// The shape of one nuclide's spectrum, in one of its forms, behind one shielding.
#[derive(Debug, Clone)]
pub struct Template {
    /// The nuclide.
    pub nuclide: &'static Nuclide,
    /// What it is behind.
    pub shielding: Shielding,
    /// Share of the counts in each bin; they add up to 1.
    pub shape: Vec<f64>,
}

/// The peaks in a template.
#[derive(Debug, Clone, Default)]
pub(super) struct Peaks {
    /// Energy in keV and share of the template's counts.
    pub(super) lines: Vec<(f64, f64)>,
    /// The same by bin, where there are any.
    pub(super) bins: Vec<(usize, f64)>,
}

/// Every template for one kind of detector, on its grid.
#[derive(Debug, Clone)]
pub struct Templates {
    /// The detector.
    pub detector: Detector,
    /// The grid.
    pub grid: Grid,
    /// Nuclide by nuclide, in the order of the library.
    pub templates: Vec<Template>,
    /// Triangles of height 1, wider than a peak, with the energy of their tip in keV. Smooth corrections of efficiency and
    /// scatter are made of them.
    pub continua: Vec<(f64, Vec<f64>)>,
    /// The bins outside of which a shape is zero, numbered like [`Templates::shape`].
    supports: Vec<Range<usize>>,
    peaks: Vec<Peaks>,
    /// Natural log of how much less often than a common, bare source each template is met.
    rarities: Vec<f64>,
}

/// The photons that reach any detector from one form of a nuclide behind one shielding.
struct Flux {
    nuclide: &'static Nuclide,
    shielding: Shielding,
    photons: Emission,
    /// Share of the emitted photons that come through.
    transmitted: f64,
}

impl Flux {
    /// The less comes through, the stronger the source must be, and strong sources are rare.
    fn rarity(&self) -> f64 {
        let uncommon = if COMMON.contains(&self.nuclide.name) {
            0.0
        } else {
            UNCOMMON
        };
        uncommon + STRENGTH_EXPONENT * libm::log(USUAL_TRANSMISSION / self.transmitted).max(0.0)
    }
}

/// The energy groups, and all fluxes in the order of the library.
static FLUXES: LazyLock<(Grid, Vec<Flux>)> = LazyLock::new(|| {
    let transport = Transport::new();
    let shieldings = Shielding::ALL.into_iter().chain(Shielding::FURTHER);
    let layer = |shielding: Shielding| {
        shielding
            .layer()
            .map(|(material, depth)| transport.layer(material, depth))
    };
    let layers: Vec<_> = shieldings.map(|shielding| (shielding, layer(shielding))).collect();
    let total = |emission: &Emission| transport.grouped(emission).iter().sum::<f64>();
    let mut fluxes = Vec::new();
    for nuclide in LIBRARY {
        for emitted in Emission::of(nuclide, &transport.groups) {
            for (shielding, layer) in &layers {
                let mut photons = layer
                    .as_ref()
                    .map_or_else(|| emitted.clone(), |layer| transport.through(&emitted, layer));
                let arriving = total(&photons);
                let transmitted = arriving / total(&emitted);
                if transmitted < VISIBLE {
                    continue;
                }
                if matches!(shielding, Shielding::Lead | Shielding::Holder | Shielding::Cask) {
                    photons
                        .lines
                        .extend(LEAD_X_RAYS.map(|(kev, share)| (kev, share * arriving)));
                }
                let share = if *shielding == Shielding::Peaks {
                    OPEN_SCATTER
                } else {
                    1.0
                };
                let reflected = transport.reflected(&photons);
                for (group, reflected) in photons.continuum.iter_mut().zip(reflected) {
                    *group += share * reflected;
                }
                fluxes.push(Flux {
                    nuclide,
                    shielding: *shielding,
                    photons,
                    transmitted,
                });
            }
        }
    }
    (transport.groups, fluxes)
});

impl Templates {
    /// Makes them; about a tenth of a second.
    pub fn new(detector: Detector) -> Self {
        let grid = Grid::new(detector.bins);
        let (groups, fluxes) = &*FLUXES;
        let response = Response::new(&detector, &grid, groups);
        let template = |flux: &Flux| {
            let (shape, peaks) = response.to(&flux.photons)?;
            let template = Template {
                nuclide: flux.nuclide,
                shielding: flux.shielding,
                shape,
            };
            Some((template, (peaks, flux.rarity())))
        };
        let (templates, (peaks, rarities)): (Vec<Template>, (Vec<Peaks>, Vec<f64>)) =
            fluxes.iter().filter_map(template).unzip();
        let continua = triangles(&grid);
        let shapes = templates.iter().map(|template| &template.shape);
        let supports = shapes
            .chain(continua.iter().map(|(_, shape)| shape))
            .map(|shape| support(shape));
        Self {
            supports: supports.collect(),
            detector,
            continua,
            grid,
            templates,
            peaks,
            rarities,
        }
    }

    /// The bins outside of which a shape is zero.
    pub fn support(&self, index: usize) -> Range<usize> {
        self.supports.get(index).cloned().unwrap_or(0..0)
    }

    /// The shape of a template, or of a triangle, which are numbered after the templates.
    pub fn shape(&self, index: usize) -> &[f64] {
        let continuum = || self.continua.get(index.checked_sub(self.templates.len())?);
        match self.templates.get(index) {
            Some(template) => &template.shape,
            None => continuum().map_or(&[], |(_, shape)| shape),
        }
    }

    /// The class of a template.
    pub fn class(&self, template: usize) -> NuclideClass {
        self.nuclide(template)
            .map_or(NuclideClass::Unknown, |nuclide| nuclide.class)
    }

    /// The nuclide of a template.
    pub(super) fn nuclide(&self, template: usize) -> Option<&'static Nuclide> {
        self.templates.get(template).map(|template| template.nuclide)
    }

    /// The templates of a nuclide.
    pub(super) fn of_nuclide(&self, name: &str) -> impl Iterator<Item = usize> {
        let templates = self.templates.iter().enumerate();
        templates.filter_map(move |(index, template)| (template.nuclide.name == name).then_some(index))
    }

    /// Natural log of how much less often than a common, bare source a template is met.
    pub(super) fn rarity(&self, template: usize) -> f64 {
        self.rarities.get(template).copied().unwrap_or(0.0)
    }

    /// The peaks of each template.
    pub(super) fn peaks(&self) -> &[Peaks] {
        &self.peaks
    }

    /// A template without its peaks.
    pub(super) fn continuum(&self, template: usize) -> Vec<f64> {
        let mut continuum = self.shape(template).to_vec();
        for (bin, share) in self.peaks.get(template).map_or(&[][..], |peaks| &peaks.bins) {
            continuum[*bin] = (continuum[*bin] - share).max(0.0);
        }
        continuum
    }
}

/// What a detector shows of photons.
struct Response<'d> {
    detector: &'d Detector,
    grid: &'d Grid,
    groups: &'d Grid,
    /// By group: the spectrum of photons that are spread over it.
    of_group: Vec<Vec<f64>>,
    /// By group: the Compton continuum alone.
    compton: Vec<Vec<f64>>,
    /// By group: each peak as its distance below the photon's energy in keV, with its counts.
    peaks: Vec<Vec<(f64, f64)>>,
}

impl<'d> Response<'d> {
    fn new(detector: &'d Detector, grid: &'d Grid, groups: &'d Grid) -> Self {
        let mut response = Self {
            detector,
            grid,
            groups,
            of_group: Vec::new(),
            compton: Vec::new(),
            peaks: Vec::new(),
        };
        for kev in groups.middles_kev() {
            let (peaks, sharp) = detector.deposit(grid, kev);
            let mut spectrum = vec![0.0; grid.bins()];
            for (middle, counts) in grid.middles_kev().zip(sharp).filter(|(_, counts)| *counts > 0.0) {
                peak::add(grid, middle, detector.sigma_kev(middle), counts, &mut spectrum);
            }
            response.compton.push(spectrum.clone());
            for (at, counts) in &peaks {
                let sigma = libm::hypot(detector.sigma_kev(*at), 0.55 * groups.width_kev(kev));
                peak::add(grid, *at, sigma, *counts, &mut spectrum);
            }
            response.of_group.push(spectrum);
            response
                .peaks
                .push(peaks.into_iter().map(|(at, counts)| (kev - at, counts)).collect());
        }
        response
    }

    /// The shape of the spectrum, whose bins add up to 1, and its peaks; none if nothing is seen.
    fn to(&self, photons: &Emission) -> Option<(Vec<f64>, Peaks)> {
        let mut shape = applied(&self.of_group, &photons.continuum);
        let mut lines = Vec::new();
        for (kev, photons) in &photons.lines {
            let Some(group) = self.groups.bin_of(*kev) else {
                continue;
            };
            for (bin, share) in shape.iter_mut().zip(&self.compton[group]) {
                *bin += photons * share;
            }
            lines.extend(
                self.peaks[group]
                    .iter()
                    .map(|(below, counts)| (kev - below, photons * counts)),
            );
        }
        self.add_lines(&lines, &mut shape);
        let sum: f64 = shape.iter().sum();
        if !(sum.is_finite() && sum > 0.0) {
            return None;
        }
        shape
            .iter_mut()
            .chain(lines.iter_mut().map(|(_, counts)| counts))
            .for_each(|counts| *counts /= sum);
        // A hard line stands on less background than a soft one.
        lines.retain(|(_, share)| *share > FAINT);
        lines.sort_by(|a, b| (b.0 * b.1).total_cmp(&(a.0 * a.1)));
        lines.truncate(LINES_MAX);
        let mut bins = vec![0.0; self.grid.bins()];
        self.add_lines(&lines, &mut bins);
        let bins = bins
            .into_iter()
            .enumerate()
            .filter(|(_, share)| *share > 0.1 * FAINT)
            .collect();
        Some((shape, Peaks { lines, bins }))
    }

    fn add_lines(&self, lines: &[(f64, f64)], spectrum: &mut [f64]) {
        for (kev, counts) in lines {
            peak::add(self.grid, *kev, self.detector.sigma_kev(*kev), *counts, spectrum);
        }
    }
}

/// Triangles evenly spaced in the log of the energy, each as wide as two spacings; in every bin they add up to 1.
fn triangles(grid: &Grid) -> Vec<(f64, Vec<f64>)> {
    let spacing = libm::log(ENERGY_MAX_KEV / ENERGY_MIN_KEV) / INTERVALS as f64;
    let triangle = |number: usize| {
        let tip = ENERGY_MIN_KEV * libm::exp(number as f64 * spacing);
        let height = |kev: f64| (1.0 - libm::log(kev / tip).abs() / spacing).max(0.0);
        (tip, grid.middles_kev().map(height).collect())
    };
    (0..=INTERVALS).map(triangle).collect()
}

/// The bins outside of which a shape is zero.
fn support(shape: &[f64]) -> Range<usize> {
    let first = shape.iter().position(|share| *share > 0.0).unwrap_or(0);
    let end = shape.iter().rposition(|share| *share > 0.0).map_or(0, |last| last + 1);
    first..end.max(first)
}
