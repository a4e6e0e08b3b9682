//! Windows of several sizes slide over the residual; each is scored against the clutter at its own height.
//!
//! This is a constant-false-alarm-rate detector with ordered statistics. Even loads show faint objects; among tyres or machine
//! parts an object must stand out further.

use super::field::{Field, Sums, Window, quantile};
use super::scene::Scene;
use crate::radiography::sorted_blocks::{self, SortedBlock};

/// Widths and heights of the windows, millimetres: from a lead pot through bags and rifles to a person and a pallet.
pub(in crate::radiography) const SIZES_MM: [(f64, f64); 8] = [
    (90.0, 90.0),
    (150.0, 150.0),
    (240.0, 210.0),
    (420.0, 270.0),
    (600.0, 360.0),
    (900.0, 540.0),
    (600.0, 90.0),
    (420.0, 780.0),
];
/// Cells between a window and the strips around it, which leave room for soft edges, and the depth of those strips.
const GUARD: usize = 2;
const SURROUND: usize = 3;
/// Clutter is what this share of the other windows at the same height stays below.
const CLUTTER_QUANTILE: f32 = 0.8;
/// Fewer windows on goods do not tell their clutter, and those on air count too.
const CLUTTER_WINDOWS_MIN: usize = 10;
/// Side of a block with one texture, millimetres; the blocks around it count too.
const BLOCK_MM: f64 = 450.0;
/// The least that any window must stand out from, g/cm²: patches and dents in the walls.
const WALLS: f32 = 0.7;
/// Fittings such as lashing rings and gussets are small: they add this to a window of one cell, and less to larger ones, g/cm².
const FITTINGS: f32 = 13.0;
/// Edges of a column and of its likes lie this many cells apart.
const MISALIGNMENT: f32 = 0.3;
/// Share of a grey level that rounding leaves in the mean of a window.
const ROUNDING: f32 = 0.3;
/// Windows that are scored at each height.
const PEAKS: usize = 2;

/// In which direction a window differs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::radiography) enum Sign {
    Denser,
    Lighter,
}

impl Sign {
    pub(crate) const BOTH: [Self; 2] = [Self::Denser, Self::Lighter];

    pub(crate) fn factor(self) -> f32 {
        match self {
            Self::Denser => 1.0,
            Self::Lighter => -1.0,
        }
    }
}

/// A window that stands out.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::radiography) struct Peak {
    pub(crate) window: Window,
    /// Which of [`SIZES_MM`] it has.
    pub(crate) size: usize,
    pub(crate) sign: Sign,
    /// By how much, g/cm²; positive.
    pub(crate) contrast: f32,
    /// What other windows differ by, g/cm².
    pub(crate) clutter: f32,
    /// Contrast over clutter and all other errors: the signal-to-clutter ratio.
    pub(crate) score: f32,
}

/// Means of a window and of the strips around it; not a number for a strip beyond the field.
struct Means {
    centre: f32,
    left: f32,
    right: f32,
    above: f32,
    below: f32,
}

impl Means {
    #[inline]
    fn of(sums: &Sums, window: &Window, sides: &[Window; 4]) -> Self {
        Self {
            centre: sums.mean(window),
            left: sums.mean(&sides[0]),
            right: sums.mean(&sides[1]),
            above: sums.mean(&sides[2]),
            below: sums.mean(&sides[3]),
        }
    }

    fn times(&self, factor: f32) -> Self {
        Self {
            centre: self.centre * factor,
            left: self.left * factor,
            right: self.right * factor,
            above: self.above * factor,
            below: self.below * factor,
        }
    }

    fn beside(&self) -> f32 {
        mean_of_known(self.left, self.right)
    }
}

fn mean_of_known(one: f32, other: f32) -> f32 {
    f32::midpoint(one.min(other), one.max(other))
}

/// One position of a window.
struct Probe {
    column: usize,
    /// Mean mass in it, g/cm².
    mass: f32,
    /// By [`Sign`], g/cm².
    contrasts: [f32; 2],
    /// How far its residual is from that around it, g/cm².
    deviation: f32,
    /// The error that it has even in a load without clutter, g/cm².
    floor: f32,
}

struct Search<'a> {
    scene: &'a Scene,
    mass: Sums,
    residual: Sums,
    texture: Texture,
}

/// The windows that stand out most at each height, the highest score first.
pub(super) fn peaks(scene: &Scene, residual: &Field) -> Vec<Peak> {
    let search = Search {
        scene,
        mass: Sums::of(&scene.mass),
        residual: Sums::of(residual),
        texture: Texture::of(scene, residual),
    };
    let mut peaks = Vec::new();
    for (size, mm) in SIZES_MM.into_iter().enumerate() {
        let cells = scene.cells(mm);
        let starts = |length: usize, side: usize| {
            let last = length.checked_sub(side);
            let step = (side / 4).max(1);
            last.into_iter()
                .flat_map(move |last| (0..last).step_by(step).chain([last]))
        };
        for row in starts(residual.rows, cells.1) {
            let windows = starts(residual.columns, cells.0).map(|column| Window::at((column, row), cells));
            let probes: Vec<Probe> = windows.map(|window| search.probe(&window)).collect();
            for sign in Sign::BOTH {
                search.score(&probes, (size, row), sign, &mut peaks);
            }
        }
    }
    peaks.sort_by(|a, b| b.score.total_cmp(&a.score));
    peaks
}

impl Search<'_> {
    fn probe(&self, window: &Window) -> Probe {
        let sides = window.sides(GUARD, SURROUND);
        let mass = Means::of(&self.mass, window, &sides);
        let residual = Means::of(&self.residual, window, &sides);
        let contrasts = Sign::BOTH.map(|sign| {
            let (mass, residual) = (mass.times(sign.factor()), residual.times(sign.factor()));
            // An object ends above and below; a whole stack of other goods does not.
            let around = residual.beside().max(residual.above).max(residual.below).max(0.0);
            // It also shows in the image itself: otherwise the likes lack something.
            let in_image = mass.left.min(mass.right).max(mass.above.min(mass.below));
            (residual.centre - around).min(mass.centre - in_image)
        });
        // A lighter place that is open to the air is a space between the goods.
        let thinnest = mass.left.min(mass.right).min(mass.above).min(mass.below);
        let enclosed = mass.centre > self.scene.goods_min;
        let lighter = contrasts[1].min(thinnest - mass.centre);
        let (width, height) = (window.columns.len() as f32, window.rows.len() as f32);
        let step = |before: f32, after: f32| (after - before).abs().max(0.0);
        let edges = step(mass.above - residual.above, mass.below - residual.below) / height
            + step(mass.left - residual.left, mass.right - residual.right) / width;
        let around = mean_of_known(residual.beside(), mean_of_known(residual.above, residual.below));
        Probe {
            column: window.columns.start,
            mass: mass.centre,
            contrasts: [contrasts[0], if enclosed { lighter } else { 0.0 }],
            deviation: (residual.centre - around).abs().max(0.0),
            floor: norm([WALLS + FITTINGS / (width * height).sqrt(), MISALIGNMENT * edges]),
        }
    }

    /// Scores the best of the windows of one size at one height.
    fn score(&self, probes: &[Probe], (size, row): (usize, usize), sign: Sign, peaks: &mut Vec<Peak>) {
        let cells = self.scene.cells(SIZES_MM[size]);
        let contrast = |probe: &Probe| probe.contrasts[sign as usize];
        let apart = |one: &Probe, other: &Probe| one.column.abs_diff(other.column) > cells.0 + 2 * (GUARD + SURROUND);
        let mut taken: Vec<&Probe> = Vec::new();
        while taken.len() < PEAKS {
            let open = probes.iter().filter(|probe| contrast(probe) > 0.5 * probe.floor);
            let open = open.filter(|probe| taken.iter().all(|other| apart(probe, other)));
            let Some(best) = open.max_by(|a, b| (contrast(a) / a.floor).total_cmp(&(contrast(b) / b.floor))) else {
                return;
            };
            taken.push(best);
            let goods = best.mass - sign.factor() * contrast(best);
            let others = || probes.iter().filter(|probe| apart(probe, best));
            let on_goods = others().filter(|probe| probe.mass > 0.4 * goods);
            let mut deviations: Vec<f32> = on_goods.map(|probe| probe.deviation).collect();
            if deviations.len() < CLUTTER_WINDOWS_MIN {
                deviations = others().map(|probe| probe.deviation).collect();
            }
            let window = Window::at((best.column, row), cells);
            let clutter = quantile(&mut deviations, CLUTTER_QUANTILE).max(self.texture.at(&window) * tune("TEX", 0.7));
            let rounding = ROUNDING * self.scene.greys.level_worth(goods);
            peaks.push(Peak {
                window,
                size,
                sign,
                contrast: contrast(best),
                clutter,
                score: contrast(best) / norm([clutter, best.floor, rounding]),
            });
        }
    }
}

pub(in crate::radiography) fn tune(name: &str, default: f32) -> f32 {
    static ALL: std::sync::OnceLock<Vec<(String, f32)>> = std::sync::OnceLock::new();
    let all = ALL.get_or_init(|| {
        std::env::vars()
            .filter_map(|(k, v)| Some((k.strip_prefix("T_")?.to_owned(), v.parse().ok()?)))
            .collect()
    });
    all.iter().find(|one| one.0 == name).map_or(default, |one| one.1)
}

/// Independent errors together.
fn norm<const N: usize>(errors: [f32; N]) -> f32 {
    errors.iter().map(|error| error * error).sum::<f32>().sqrt()
}

/// The median residual of the goods around each block: one machine among cartons is cluttered although its rows are not.
struct Texture {
    block: (usize, usize),
    medians: Field,
}

impl Texture {
    fn of(scene: &Scene, residual: &Field) -> Self {
        /// A block has at least this share of goods, or its median would be that of the object itself.
        const GOODS_MIN: usize = 2;
        let block = scene.cells((BLOCK_MM, BLOCK_MM));
        let (columns, rows) = (residual.columns.div_ceil(block.0), residual.rows.div_ceil(block.1));
        let sorted = |at: usize| {
            let window = Window::at((at / rows * block.0, at % rows * block.1), block).grown(0, residual);
            let goods = |(column, row): &(usize, usize)| {
                scene.mass.at(*column, *row) - residual.at(*column, *row).max(0.0) > scene.goods_min
            };
            let laden = window.cells().filter(goods).count() * GOODS_MIN >= window.cells().count();
            let cells = window.cells().filter(|cell| laden && goods(cell));
            SortedBlock::of_magnitudes(cells.map(|(column, row)| residual.at(column, row)))
        };
        let blocks: Vec<SortedBlock> = (0..columns * rows).map(sorted).collect();
        let around = |at: usize, end: usize| at.saturating_sub(1)..(at + 2).min(end);
        let medians = Field::from_fn(columns, rows, |column, row| {
            let near = around(column, columns).flat_map(|column| &blocks[column * rows..][around(row, rows)]);
            sorted_blocks::median(near).unwrap_or(0.0)
        });
        Self { block, medians }
    }

    fn at(&self, window: &Window) -> f32 {
        let middle = |range: &std::ops::Range<usize>| usize::midpoint(range.start, range.end - 1);
        self.medians.at(
            middle(&window.columns) / self.block.0,
            middle(&window.rows) / self.block.1,
        )
    }
}
