//! Compares the fine texture of two X-ray images, to recognise a copy that was cropped or scaled. `docs/adr/scans.md`
//! has the method and the source of the thresholds.

use std::sync::Arc;

use crate::base::codec::canonical;

/// A copy's signs have at least this correlation with the original's, in percent.
const CORRELATION_MIN_PERCENT: i64 = 30;
/// They agree more often than by chance by at least this many tenths of a standard deviation.
const DECISIGMAS_MIN: i64 = 70;
/// The same limit for the faint blocks alone.
const FAINT_DECISIGMAS_MIN: i64 = 15;

/// One row of 32 blocks of 2 x 2 cells. Bit 0 belongs to the leftmost block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SketchRow {
    /// The blocks whose diagonal Haar coefficient is positive.
    pub positive: u32,
    /// The blocks that have any texture. The signs of the others mean nothing.
    pub textured: u32,
    /// The half of the textured blocks with the weakest texture. They show the detector's noise rather than objects.
    pub faint: u32,
}

canonical!(struct SketchRow { positive, textured, faint });

impl SketchRow {
    fn mirrored(self) -> Self {
        Self {
            positive: !self.positive.reverse_bits(),
            textured: self.textured.reverse_bits(),
            faint: self.faint.reverse_bits(),
        }
    }
}

/// The texture of an image on grids that are aligned with its container, from the roof downwards. Grids at the same
/// position in two sketches are comparable. A grid that could not be aligned is empty. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageSketch(Arc<Vec<Vec<SketchRow>>>);

canonical!(newtype ImageSketch);

/// How much two sketches have in common.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Likeness {
    Unrelated,
    /// The blocks agree, but the faint ones do not. Either compression erased the noise, or the loads are identical.
    SameObjects,
    /// The noise agrees too.
    SameExposure,
}

impl ImageSketch {
    /// Returns a sketch, or `None` if no grid has enough texture to match even itself.
    pub fn new(grids: Vec<Vec<SketchRow>>) -> Option<Self> {
        Some(Self(Arc::new(grids))).filter(|sketch| sketch.matches(sketch))
    }

    /// Returns whether both sketches come from the same exposure, possibly mirrored.
    pub fn matches(&self, other: &Self) -> bool {
        self.likeness(other) == Likeness::SameExposure
    }

    pub(crate) fn likeness(&self, other: &Self) -> Likeness {
        let by_grid = self.0.iter().zip(other.0.iter()).map(|(own, other)| {
            let rows = own.iter().copied().zip(other.iter().copied());
            compare_rows(rows.clone()).max(compare_rows(rows.map(|(own, other)| (own, other.mirrored()))))
        });
        by_grid.max().unwrap_or(Likeness::Unrelated)
    }
}

fn compare_rows(rows: impl Iterator<Item = (SketchRow, SketchRow)> + Clone) -> Likeness {
    // Returns the number of blocks that both images select, and how many more of their signs agree than differ.
    let compare = |select: fn(SketchRow) -> u32| {
        rows.clone().fold((0_i64, 0_i64), |(blocks, surplus), (own, other)| {
            let shared = select(own) & select(other);
            let count = i64::from(shared.count_ones());
            let differing = i64::from((shared & (own.positive ^ other.positive)).count_ones());
            (blocks + count, surplus + count - 2 * differing)
        })
    };
    let is_significant = |(blocks, surplus): (i64, i64), decisigmas: i64| {
        surplus > 0 && (10 * surplus).pow(2) >= decisigmas.pow(2) * blocks
    };
    let (blocks, surplus) = compare(|row| row.textured);
    if 100 * surplus < CORRELATION_MIN_PERCENT * blocks || !is_significant((blocks, surplus), DECISIGMAS_MIN) {
        Likeness::Unrelated
    } else if is_significant(compare(|row| row.faint), FAINT_DECISIGMAS_MIN) {
        Likeness::SameExposure
    } else {
        Likeness::SameObjects
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAINT: u32 = 0x0000_ffff;

    fn grid(flipped: u32) -> Vec<SketchRow> {
        let row = |index: u32| SketchRow {
            positive: index.wrapping_mul(0x9e37_79b9) ^ flipped,
            textured: u32::MAX,
            faint: FAINT,
        };
        (1..=16).map(row).collect()
    }

    fn sketch(grids: &[Vec<SketchRow>]) -> ImageSketch {
        ImageSketch::new(grids.to_vec()).unwrap()
    }

    #[test]
    fn a_degraded_mirrored_or_shorter_copy_matches() {
        let mirrored = Vec::from_iter(grid(0).into_iter().map(SketchRow::mirrored));
        for copy in [grid(0x1111_1111), mirrored, grid(0)[..8].to_vec()] {
            assert!(sketch(&[grid(0)]).matches(&sketch(&[copy])));
        }
    }

    #[test]
    fn one_aligned_grid_is_enough() {
        assert!(sketch(&[grid(0), grid(7)]).matches(&sketch(&[Vec::new(), grid(7)])));
    }

    #[test]
    fn the_same_objects_with_other_noise_are_no_copy() {
        let likeness = |flipped| sketch(&[grid(0)]).likeness(&sketch(&[grid(flipped)]));
        assert_eq!(likeness(FAINT & 0x5555_5555), Likeness::SameObjects);
        assert_eq!(likeness(0x5555_5555), Likeness::Unrelated);
    }

    #[test]
    fn an_image_without_texture_has_no_sketch() {
        assert_eq!(ImageSketch::new(vec![vec![SketchRow::default(); 16]]), None);
    }
}
