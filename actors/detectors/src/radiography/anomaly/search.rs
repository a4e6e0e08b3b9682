//! Windows of several sizes slide over the residual; each is scored against the clutter at its own height.
//!
//! This is a constant-false-alarm-rate detector with ordered statistics. Even loads show faint objects; among tyres or machine
//! parts an object must stand out further.

use std::ops::Range;

use super::field::{Band, Field, Sums, Window, flanks, quantile};
use super::scene::Scene;
use crate::radiography::sorted_blocks::{self, SortedBlock};

/// Widths and heights of the windows, millimetres: from a lead pot through bags and rifles to a person and a pallet.
pub(in crate::radiography) const SIZES_MM: [(f64, f64); 9] = [
    (90.0, 90.0),
    (150.0, 150.0),
    (240.0, 210.0),
    (420.0, 270.0),
    (600.0, 360.0),
    (900.0, 540.0),
    (600.0, 90.0),
    (420.0, 780.0),
    (780.0, 900.0),
];
/// So many of them are small. There are far more small windows than large ones, so the best of them is higher by chance, and the
/// score of a large one is raised by this factor.
const SMALL: usize = 3;
const LARGE: f32 = 1.2;
/// Cells between a window and the strips around it, which leave room for soft edges, and the depth of those strips.
const GUARD: usize = 2;
const SURROUND: usize = 3;
/// Clutter is what this share of the other windows at the same height stays below.
const CLUTTER_QUANTILE: f32 = 0.8;
/// Windows count for that if their mass is within these multiples of that of the goods in question.
const ALIKE: (f32, f32) = (0.4, 2.0);
/// Fewer such windows do not tell the clutter, and all others count too.
const CLUTTER_WINDOWS_MIN: usize = 10;
/// Their clutter is then at least this share of their thickness.
const UNREPEATED: f32 = 0.1;
/// Clutter is at least this many times the local texture.
const TEXTURE: f32 = 1.4;
/// Side of a block with one texture, millimetres; the blocks around it count too.
const BLOCK_MM: f64 = 450.0;
/// The least that any window must stand out from, g/cm²: patches and dents in the walls.
const WALLS: f32 = 0.7;
/// Fittings such as lashing rings and gussets are small: they add this to a window of one cell, and less to larger ones, g/cm².
const FITTINGS: f32 = 13.0;
/// What castings, posts, rails and cross members add to a window that lies on them, g/cm², and how far they reach from the ends and
/// from roof and floor, millimetres.
const FRAME: f32 = 11.0;
const FRAME_MM: (f64, f64) = (120.0, 90.0);
/// Edges of a column and of its likes lie this many cells apart.
const MISALIGNMENT: f32 = 0.2;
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

impl Peak {
    /// Contrast over clutter alone.
    pub(crate) fn bare_score(&self) -> f32 {
        /// g/cm².
        const NOISE: f32 = 0.2;
        self.contrast / (NOISE + self.clutter)
    }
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
    #[inline(always)]
    fn beside(&self) -> f32 {
        mean_of_known(self.left, self.right)
    }
}

#[inline(always)]
fn mean_of_known(one: f32, other: f32) -> f32 {
    0.5 * (one.min(other) + one.max(other))
}

/// A field at the height of a window, above it and below it.
struct Bands([Band; 3]);

impl Bands {
    fn of(sums: &Sums, rows: &Range<usize>) -> Self {
        let [above, below] = flanks(rows, GUARD, SURROUND);
        Self([sums.band(rows), sums.band(&above), sums.band(&below)])
    }

    #[inline(always)]
    fn means(&self, columns: &Range<usize>) -> Means {
        let ([level, above, below], [left, right]) = (&self.0, flanks(columns, GUARD, SURROUND));
        Means {
            centre: level.mean(columns),
            left: level.mean(&left),
            right: level.mean(&right),
            above: above.mean(columns),
            below: below.mean(columns),
        }
    }
}

/// One position of a window.
struct Probe {
    column: usize,
    /// Mean mass in it, g/cm².
    mass: f32,
    /// By [`Sign`], g/cm².
    contrasts: [f32; 2],
    /// How much denser it is than the windows beside it, whatever lies above and below, g/cm².
    along: f32,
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
    irregularity: f32,
    /// The share of columns, and of rows, in which the frame may show.
    on_ends: Band,
    on_rails: Band,
}

/// What the windows show.
#[derive(Debug, Clone, Default, PartialEq)]
pub(in crate::radiography) struct Windows {
    /// Those that stand out most at each height, the highest score first.
    pub(crate) peaks: Vec<Peak>,
    /// By size, the most that a window on goods stands out from its row alone, over the clutter there. It allows for no edge and
    /// no fitting, so rules do not use it; a model learns when to trust it, and then finds faint objects in even goods.
    pub(crate) faint: [f32; SIZES_MM.len()],
}

/// Slides the windows over a scene and what its likes leave unexplained. `irregularity`, up to 1, scales the allowance for edges and
/// rails.
pub(super) fn windows(scene: &Scene, residual: &Field, irregularity: f32) -> Windows {
    let (ends, rails) = scene.cells(FRAME_MM);
    let flags = |length: usize, flagged: &dyn Fn(usize) -> bool| {
        Sums::of(&Field::from_fn(length, 1, |at, _| f32::from(flagged(at)))).band(&(0..1))
    };
    let search = Search {
        scene,
        mass: Sums::of(&scene.mass),
        residual: Sums::of(residual),
        texture: Texture::of(scene, residual),
        irregularity,
        on_ends: flags(residual.columns, &|column| scene.from_end[column] < ends),
        on_rails: flags(residual.rows, &|row| row < rails || row + rails >= residual.rows),
    };
    let Windows { mut peaks, mut faint } = Windows::default();
    for (size, mm) in SIZES_MM.into_iter().enumerate() {
        let cells = scene.cells(mm);
        let starts = |length: usize, side: usize| {
            let last = length.checked_sub(side);
            let step = side.div_ceil(4);
            last.into_iter()
                .flat_map(move |last| (0..last).step_by(step).chain([last]))
        };
        for row in starts(residual.rows, cells.1) {
            let rows = row..row + cells.1;
            let (mass, rest) = (Bands::of(&search.mass, &rows), Bands::of(&search.residual, &rows));
            let probe = |column: usize| {
                let window = Window::at((column, row), cells);
                search.probe(
                    &window,
                    size < SMALL,
                    &mass.means(&window.columns),
                    &rest.means(&window.columns),
                )
            };
            let probes: Vec<Probe> = starts(residual.columns, cells.0).map(probe).collect();
            faint[size] = faint[size].max(search.faint(&probes, cells.0));
            for sign in Sign::BOTH {
                search.score(&probes, (size, row), sign, &mut peaks);
            }
        }
    }
    peaks.sort_by(|a, b| b.score.total_cmp(&a.score));
    Windows { peaks, faint }
}

impl Search<'_> {
    #[inline(always)]
    fn probe(&self, window: &Window, small: bool, mass: &Means, residual: &Means) -> Probe {
        // An object ends above and below; a whole stack of other goods does not.
        let beside = residual.beside();
        let denser = residual.centre - beside.max(residual.above).max(residual.below).max(0.0);
        let lighter = beside.min(residual.above).min(residual.below).min(0.0) - residual.centre;
        // It also shows in the image itself: otherwise the likes lack something.
        let (thinner_side, thinner_end) = (mass.left.min(mass.right), mass.above.min(mass.below));
        let surround = if small {
            // The tip of a sack or the corner of a stack is small too, but has thicker goods on one side.
            mass.beside().max(mean_of_known(mass.above, mass.below))
        } else {
            thinner_side.max(thinner_end)
        };
        let denser = denser.min(mass.centre - surround);
        // A lighter place that is empty, or open to one side, is a space between the goods.
        let lighter = lighter.min(thinner_side.min(thinner_end) - mass.centre);
        let lighter = if mass.centre > self.scene.goods_min {
            lighter
        } else {
            0.0
        };
        let (width, height) = (window.columns.len() as f32, window.rows.len() as f32);
        let edges = MISALIGNMENT
            * self.irregularity
            * ((mass.above - residual.above - mass.below + residual.below)
                .abs()
                .max(0.0)
                / height
                + (mass.left - residual.left - mass.right + residual.right).abs().max(0.0) / width);
        let on_ends = self.on_ends.mean(&window.columns);
        let on_rails = self.on_rails.mean(&window.rows);
        let frame = FRAME * (on_ends + self.irregularity * on_rails);
        let steel = WALLS + FITTINGS / (width * height).sqrt();
        let around = mean_of_known(beside, mean_of_known(residual.above, residual.below));
        Probe {
            column: window.columns.start,
            mass: mass.centre,
            contrasts: [denser, lighter],
            along: if on_ends > 0.0 {
                0.0
            } else {
                residual.centre - beside.max(0.0)
            },
            deviation: (residual.centre - around).abs().max(0.0),
            floor: norm(steel, edges, frame),
        }
    }

    /// See [`Windows::faint`]; of windows of this width at one height.
    fn faint(&self, probes: &[Probe], width: usize) -> f32 {
        /// g/cm².
        const NOISE: f32 = 0.3;
        let on_goods = || {
            probes
                .iter()
                .filter(|probe| probe.mass - probe.along > self.scene.goods_min)
        };
        let Some(best) = on_goods().max_by(|a, b| a.along.total_cmp(&b.along)) else {
            return 0.0;
        };
        let others = on_goods().filter(|probe| probe.column.abs_diff(best.column) > width + GUARD + SURROUND);
        let mut deviations: Vec<f32> = others.map(|probe| probe.along.abs()).collect();
        if deviations.len() < CLUTTER_WINDOWS_MIN {
            return 0.0;
        }
        best.along / (NOISE + quantile(&mut deviations, CLUTTER_QUANTILE))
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
            let window = Window::at((best.column, row), cells);
            let goods = best.mass - sign.factor() * contrast(best);
            let others = || probes.iter().filter(|probe| apart(probe, best));
            let alike = ALIKE.0 * goods - self.scene.goods_min..ALIKE.1 * goods + 3.0 * self.scene.goods_min;
            let on_goods = others().filter(|probe| alike.contains(&probe.mass));
            let mut deviations: Vec<f32> = on_goods.map(|probe| probe.deviation).collect();
            let mut clutter = TEXTURE * self.texture.at(&window);
            if deviations.len() < CLUTTER_WINDOWS_MIN {
                clutter = clutter.max(UNREPEATED * goods);
                deviations = others().map(|probe| probe.deviation).collect();
            }
            let clutter = clutter.max(quantile(&mut deviations, CLUTTER_QUANTILE));
            let rounding = ROUNDING * self.scene.greys.level_worth(goods);
            peaks.push(Peak {
                window,
                size,
                sign,
                contrast: contrast(best),
                clutter,
                score: size_factor(size) * contrast(best) / norm(clutter, best.floor, rounding),
            });
        }
    }
}

/// What the score of a window of this size is multiplied by.
pub(super) fn size_factor(size: usize) -> f32 {
    if size < SMALL { 1.0 } else { LARGE }
}

/// Independent errors together.
#[inline(always)]
fn norm(a: f32, b: f32, c: f32) -> f32 {
    (a * a + b * b + c * c).sqrt()
}

/// The median residual of the goods around each block: one machine among cartons is cluttered although its rows are not.
struct Texture {
    block: (usize, usize),
    medians: Field,
}

impl Texture {
    fn of(scene: &Scene, residual: &Field) -> Self {
        let block = scene.cells((BLOCK_MM, BLOCK_MM));
        let (columns, rows) = (residual.columns.div_ceil(block.0), residual.rows.div_ceil(block.1));
        let sorted = |at: usize| {
            let window = Window::at((at / rows * block.0, at % rows * block.1), block).grown(0, residual);
            let goods = |(column, row): &(usize, usize)| {
                scene.mass.at(*column, *row) - residual.at(*column, *row).max(0.0) > scene.goods_min
            };
            // In a block that is mostly air, the median would be that of an edge or of the object itself.
            let laden = window.cells().filter(goods).count() * 2 >= window.cells().count();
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
        let middle = |range: &Range<usize>| usize::midpoint(range.start, range.end - 1);
        self.medians.at(
            middle(&window.columns) / self.block.0,
            middle(&window.rows) / self.block.1,
        )
    }
}
