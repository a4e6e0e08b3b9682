//! Compares a reefer unit, floor or end wall with reference pictures of the site's compliant containers.
//!
//! Parts of the same make look alike. Each reference is first aligned with the picture (image registration), because
//! speed, tilt and trailer height vary between scans. The best-fitting references predict each cell's mass, and the
//! block that exceeds the prediction most determines the score.
//!
//! Scores are converted to ranks, on a linear scale where 0 is the median score of compliant containers and 1 is an
//! unusually high score for them.

use portcullis_domain::codec::{Canonical, CodecError, Reader};

use super::LinearMap;
use super::structure::{PICTURE_ROWS, Structure, StructurePicture};
use crate::radiography::anomaly::field::{Field, IntegralImage, Window, quantile};
use crate::tree::{put_list, take_list};

/// Minimum number of shipments needed for calibration.
const SHIPMENTS_MIN: usize = 8;
const REFERENCES_MAX: usize = 48;
/// Number of rows at each end that show the container frame.
const FRAME_ROWS: usize = 4;
/// Cap on one cell's registration error in g/cm², so that a hidden package does not distort the alignment.
const CELL_ERROR_MAX: f32 = 12.0;
/// Scanners differ in their grey scale by at most this factor.
const GAIN_MAX: f32 = 1.5;
/// A block's excess mass is this quantile of the excesses of its cells.
const BLOCK_QUANTILE: f32 = 0.3;
const LARGE_BLOCK_SCORE_FACTOR: f32 = 1.3;
/// Thick parts vary more between containers. The expected variation grows by this fraction for each g/cm².
const VARIATION_PER_AREAL_MASS: f32 = 0.02;
/// Number of references used to predict a picture.
const NEAREST_REFERENCES: usize = 3;
/// Weight of evidence per unit of rank (3 dB), as a natural log.
const WEIGHT_PER_RANK: f64 = 0.69;
/// Maximum weight of evidence from one structure (15 dB), as a natural log.
const MAX_WEIGHT: f64 = 3.45;

/// Comparison parameters for one kind of structure.
struct MatchParams {
    /// Number of columns skipped on the outside (corner post) and the inside (bulkhead).
    margins: (usize, usize),
    /// Block sizes as (columns, rows): one for a few packets, one for a filled cavity.
    blocks: [(usize, usize); 2],
    /// The rank that gets zero weight. It is 1 for floors and end walls, because packets in sheet metal and timber
    /// stand out far beyond normal variation. These structures therefore rarely cause a compliant container to be held.
    neutral_rank: f64,
    /// One unit of rank is the distance from the median compliant score to this quantile of the compliant scores.
    rank_quantile: f32,
    /// The minimum size of one unit of rank, in g/cm².
    min_rank_unit: f64,
}

impl MatchParams {
    fn for_structure(structure: Structure) -> Self {
        let (margins, blocks, neutral_rank, (rank_quantile, min_rank_unit)) = match structure {
            // `min_rank_unit` matters if the few references happen to be alike, and so understate how much reefer units
            // vary.
            Structure::ReeferUnit => ((4, 2), [(5, 6), (7, 10)], 0.0, (0.9, 4.0)),
            // Use a lower quantile: the few trailers that overlap the floor would dominate the top decile.
            Structure::Floor => ((2, 0), [(4, 3), (5, 6)], 1.0, (0.75, 5.0)),
            Structure::EndWall => ((4, 2), [(4, 10), (6, 20)], 1.0, (0.9, 2.5)),
        };
        Self {
            margins,
            blocks,
            neutral_rank,
            rank_quantile,
            min_rank_unit,
        }
    }
}

/// Reference pictures of one structure from compliant containers, with a calibration of their normal variation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::radiography) struct StructureBaseline {
    pub(in crate::radiography) structure: Structure,
    references: Vec<StructurePicture>,
    /// Maps a score to its rank among compliant pictures (0 at their median), minus the neutral rank.
    ranking: LinearMap,
}

/// The block of a picture that exceeds its references most.
pub(in crate::radiography) struct ExcessBlock {
    pub(crate) window: Window,
    /// Excess areal mass, in g/cm².
    pub(crate) areal_mass: f32,
    score: f32,
}

/// Maps picture cells to reference cells. The parameters, in search steps, are `[column shift, column stretch, row
/// shift, row stretch, shear]`.
#[derive(Clone, Copy)]
struct Warp([f32; 5]);

impl Warp {
    /// Maximum magnitude of each parameter.
    const MAX_STEPS: [f32; 5] = [2.0, 5.0, 9.0, 6.0, 3.0];

    #[inline]
    fn apply(self, column: usize, row: usize) -> (usize, usize) {
        let [column_shift, column_stretch, row_shift, row_stretch, shear] = self.0;
        let (x, y) = (column as f32 + 0.5, (row as f32 + 0.5) / PICTURE_ROWS as f32 - 0.5);
        let x = x * (1.0 + 0.08 * column_stretch) + column_shift + 2.0 * shear * y;
        (
            x as usize,
            (row as f32 + 0.5 + row_shift + 2.0 * row_stretch * y) as usize,
        )
    }
}

/// A reference aligned with a picture.
struct Alignment<'a> {
    reference: &'a StructurePicture,
    warp: Warp,
    gain: f32,
    error: f32,
}

impl<'a> Alignment<'a> {
    /// Finds the best alignment by coordinate descent, starting from the best of several vertical shifts.
    fn best(picture: &StructurePicture, reference: &'a StructurePicture, region: &Window) -> Self {
        let evaluate = |warp| Self::evaluate(picture, reference, region, warp);
        let better = |current: Self, other: Self| if other.error < current.error { other } else { current };
        let starts = [-6.0, -3.0, 3.0, 6.0].map(|row_shift| Warp([0.0, 0.0, row_shift, 0.0, 0.0]));
        let mut best = starts.into_iter().map(evaluate).fold(evaluate(Warp([0.0; 5])), better);
        loop {
            let previous_error = best.error;
            for (parameter, max_steps) in Warp::MAX_STEPS.into_iter().enumerate() {
                for step in [-1.0, 1.0] {
                    let mut warp = best.warp;
                    warp.0[parameter] += step;
                    if warp.0[parameter].abs() <= max_steps {
                        best = better(best, evaluate(warp));
                    }
                }
            }
            if best.error >= previous_error {
                return best;
            }
        }
    }

    fn evaluate(picture: &StructurePicture, reference: &'a StructurePicture, region: &Window, warp: Warp) -> Self {
        let pair = |(column, row)| {
            let (x, y) = warp.apply(column, row);
            (picture.at(column, row), reference.at(x, y).max(1.0))
        };
        let pairs: Vec<(f32, f32)> = region.cells().step_by(3).map(pair).collect();
        let mut ratios: Vec<f32> = pairs.iter().map(|(observed, expected)| observed / expected).collect();
        let gain = quantile(&mut ratios, 0.5).clamp(1.0 / GAIN_MAX, GAIN_MAX);
        let errors = pairs
            .iter()
            .map(|(observed, expected)| (observed - gain * expected).abs().min(CELL_ERROR_MAX));
        Self {
            reference,
            warp,
            gain,
            error: errors.sum(),
        }
    }

    /// Returns the highest expected areal mass of a cell in g/cm², allowing for one cell of misalignment.
    fn max_expected_mass(&self, column: usize, row: usize) -> f32 {
        let (x, y) = self.warp.apply(column, row);
        let around = [
            (x, y),
            (x.saturating_sub(1), y),
            (x + 1, y),
            (x, y.saturating_sub(1)),
            (x, y + 1),
        ];
        self.gain
            * around
                .into_iter()
                .map(|(x, y)| self.reference.at(x, y))
                .fold(0.0, f32::max)
    }
}

/// Returns the highest-scoring block, or `None` if there are no references or the structure is narrower than a block.
fn find_excess_block<'a>(
    picture: &StructurePicture,
    references: impl Iterator<Item = &'a StructurePicture>,
) -> Option<ExcessBlock> {
    let MatchParams { margins, blocks, .. } = MatchParams::for_structure(picture.structure);
    let region = Window {
        columns: margins.0..picture.depth().saturating_sub(margins.1),
        rows: FRAME_ROWS..PICTURE_ROWS - FRAME_ROWS,
    };
    let references: Vec<&StructurePicture> = references.collect();
    // A container may face either direction.
    let mirrored = references.iter().filter(|_| picture.structure == Structure::Floor);
    let mirrored: Vec<StructurePicture> = mirrored.map(|reference| reference.reversed()).collect();
    let all = references.into_iter().chain(&mirrored);
    let mut alignments: Vec<Alignment<'_>> = all
        .map(|reference| Alignment::best(picture, reference, &region))
        .collect();
    alignments.sort_by(|a, b| a.error.total_cmp(&b.error));
    alignments.truncate(NEAREST_REFERENCES);
    alignments.first()?;
    let expected = Field::from_fn(picture.depth().max(1), PICTURE_ROWS, |column, row| {
        quantile(
            &mut Vec::from_iter(
                alignments
                    .iter()
                    .map(|alignment| alignment.max_expected_mass(column, row)),
            ),
            0.5,
        )
    });
    let excess = expected.map_cells(|column, row| picture.at(column, row) - expected.at(column, row));
    let expected = IntegralImage::new(&expected);
    let windows = blocks.into_iter().flat_map(|block_size| {
        let corners = Window {
            columns: region.columns.start..(region.columns.end + 1).saturating_sub(block_size.0),
            rows: region.rows.start..region.rows.end + 1 - block_size.1,
        };
        corners.cells().map(move |corner| Window::new(corner, block_size))
    });
    let scored = windows.map(|window| {
        let areal_mass = quantile(
            &mut Vec::from_iter(window.cells().map(|(column, row)| excess.at(column, row))),
            BLOCK_QUANTILE,
        );
        let size_factor = if window.rows.len() > blocks[0].1 {
            LARGE_BLOCK_SCORE_FACTOR
        } else {
            1.0
        };
        ExcessBlock {
            score: size_factor * areal_mass / (1.0 + VARIATION_PER_AREAL_MASS * expected.mean(&window)),
            areal_mass,
            window,
        }
    });
    scored.max_by(|a, b| a.score.total_cmp(&b.score))
}

impl StructureBaseline {
    /// Trains on `(shipment, picture)` pairs of compliant containers, scoring each picture against the other shipments.
    /// Returns `None` if too few show this structure.
    pub(in crate::radiography) fn train(structure: Structure, pictures: &[(u64, &StructurePicture)]) -> Option<Self> {
        let of_structure = pictures
            .iter()
            .filter(|(_, candidate)| candidate.structure == structure);
        let mut all: Vec<(u64, &StructurePicture)> = of_structure.copied().collect();
        all.sort_by_key(|(shipment, _)| *shipment);
        // Use one container per shipment. A container has two end walls.
        let per_shipment = if structure == Structure::EndWall { 2 } else { 1 };
        let shipments: Vec<_> = all.chunk_by(|a, b| a.0 == b.0).collect();
        if shipments.len() < SHIPMENTS_MIN {
            return None;
        }
        let sample_size = shipments.len().min(REFERENCES_MAX / per_shipment);
        let sampled = (0..sample_size).map(|index| shipments[index * shipments.len() / sample_size]);
        let references: Vec<_> = sampled
            .flat_map(|pictures| pictures.iter().take(per_shipment))
            .collect();
        let score = |(shipment, picture): &&(u64, &StructurePicture)| {
            let others = references.iter().filter(|(other, _)| other != shipment);
            Some(find_excess_block(picture, others.map(|(_, other)| *other))?.score)
        };
        let mut scores: Vec<f32> = references.iter().filter_map(score).collect();
        if scores.len() < SHIPMENTS_MIN {
            return None;
        }
        let params = MatchParams::for_structure(structure);
        let [median, high] = [0.5, params.rank_quantile].map(|share| f64::from(quantile(&mut scores, share)));
        let slope = 1.0 / (high - median).max(params.min_rank_unit);
        Some(Self {
            structure,
            references: references.into_iter().map(|(_, picture)| (*picture).clone()).collect(),
            ranking: LinearMap::new(slope, -slope * median - params.neutral_rank),
        })
    }

    /// Returns the number of reference pictures.
    pub(in crate::radiography) fn len(&self) -> usize {
        self.references.len()
    }

    /// Returns the block most likely to hold an added object and its natural-log weight, or `None` if the picture
    /// cannot be compared.
    pub(in crate::radiography) fn assess(&self, picture: &StructurePicture) -> Option<(ExcessBlock, f64)> {
        let block = find_excess_block(picture, self.references.iter())?;
        let rank = self.ranking.evaluate(f64::from(block.score));
        Some((block, (WEIGHT_PER_RANK * rank).min(MAX_WEIGHT)))
    }
}

impl Canonical for StructureBaseline {
    fn put(&self, out: &mut Vec<u8>) {
        self.structure.put(out);
        put_list(&self.references, out, StructurePicture::put);
        self.ranking.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            structure: Structure::take(from)?,
            references: take_list(from, REFERENCES_MAX, "reference pictures", StructurePicture::take)?,
            ranking: LinearMap::take(from)?,
        })
    }
}
