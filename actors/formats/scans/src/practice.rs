//! Generates and grades exercises for image analysts. An exercise is the scan of a cleared container, into which a
//! synthetic threat object may have been inserted (projected).

use portcullis_domain::casework::ImageMark;
use portcullis_domain::evidence::Modality;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::ImageStrip;

use crate::noise::SeededRng;
use crate::projection::{Canvas, Imprint, Shape, interpret_strips};

/// The share of exercises that have an object.
const OBJECT_PROBABILITY: f64 = 0.75;
/// The number of positions to try when looking for one where the object is visible.
const PLACEMENT_ATTEMPTS: usize = 6;
/// The mean increase in apparent areal mass at which an object counts as visible, in g/cm². This reduces the signal by
/// about a quarter.
const MIN_VISIBLE_AREAL_MASS: f32 = 8.0;
/// The full width or height of an image in `ImageMark` coordinates.
const MARK_SCALE: u64 = 10_000;
/// A mark may cover up to this multiple of the object's area.
const MARK_TO_OBJECT_AREA_MAX: u64 = 6;
/// However small the object is, a mark may cover this area, which is 2 % of the image.
const ALWAYS_ALLOWED_MARK_AREA: u64 = MARK_SCALE * MARK_SCALE / 50;

/// A practice image and its solution.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exercise {
    /// The whole scan.
    pub strips: Vec<ImageStrip>,
    /// The shape and location of the projected object, if any.
    pub object: Option<(Shape, ImageMark)>,
}

impl Exercise {
    /// Builds an exercise deterministically from a scan and a seed. Returns `None` if the scan shows no container or is
    /// too dark for an object to be visible.
    pub fn new(strips: Vec<ImageStrip>, manifest: &Manifest, seed: u64) -> Option<Self> {
        let width = strips.iter().map(|strip| strip.first_column + strip.width).max()?;
        let height = strips.first()?.height;
        let canvas = Canvas::from_scan(&strips, &interpret_strips(&strips), manifest)?;
        let rng = &mut SeededRng::new(seed, 0);
        let shape = Shape::TESTING[(rng.unit() * Shape::TESTING.len() as f64) as usize];
        // Require a visible placement even if the exercise will have no object. Otherwise dark loads would appear only
        // in exercises without an object, which would reveal the answer.
        let (projected, imprint) = (0..PLACEMENT_ATTEMPTS).find_map(|_| {
            let (mut copy, position) = (strips.clone(), canvas.random_position_in_load(rng));
            let imprint = canvas.add_object(&mut copy, shape, position, rng).filter(is_visible)?;
            Some((copy, imprint))
        })?;
        if !rng.chance(OBJECT_PROBABILITY) {
            return Some(Self { strips, object: None });
        }
        let [left, top, right, bottom] = imprint.bounds.map(|pixel| u64::from(pixel) * MARK_SCALE);
        let mark = ImageMark {
            view: Modality::Radiography,
            left: (left / u64::from(width)) as u32,
            top: (top / u64::from(height)) as u32,
            right: right.div_ceil(width.into()) as u32,
            bottom: bottom.div_ceil(height.into()) as u32,
        };
        Some(Self {
            strips: projected,
            object: Some((shape, mark)),
        })
    }

    /// Returns whether `mark` hits the object: the overlap must exceed a third of the smaller rectangle, and the mark
    /// must not be much larger than the object.
    pub fn is_hit_by(&self, mark: &ImageMark) -> bool {
        let area = |rect: &ImageMark| {
            u64::from(rect.right.saturating_sub(rect.left)) * u64::from(rect.bottom.saturating_sub(rect.top))
        };
        self.object.is_some_and(|(_, object)| {
            let overlap = area(&ImageMark {
                left: mark.left.max(object.left),
                top: mark.top.max(object.top),
                right: mark.right.min(object.right),
                bottom: mark.bottom.min(object.bottom),
                ..object
            });
            let max_area = (MARK_TO_OBJECT_AREA_MAX * area(&object)).max(ALWAYS_ALLOWED_MARK_AREA);
            3 * overlap > area(mark).min(area(&object)) && area(mark) <= max_area
        })
    }
}

fn is_visible(imprint: &Imprint) -> bool {
    imprint
        .pixels
        .iter()
        .map(|(_, apparent_mass)| apparent_mass)
        .sum::<f32>()
        >= MIN_VISIBLE_AREAL_MASS * imprint.pixels.len() as f32
}

#[cfg(test)]
mod tests {
    use portcullis_domain::reading::{EnergyImage, RowRange};

    use super::*;

    const SIZE: (u32, u32) = (300, 130);

    fn uniform_scan(level: u16) -> Vec<ImageStrip> {
        let rng = &mut SeededRng::new(1, 1);
        let pixels = (0..SIZE.0 * SIZE.1).map(|_| (f64::from(level) * (1.0 + 0.01 * rng.normal())) as u16);
        vec![ImageStrip {
            first_column: 0,
            columns_planned: Some(SIZE.0),
            width: SIZE.0,
            height: SIZE.1,
            column_um: 20_000,
            row_um: 20_000,
            container_rows: Some(RowRange { first: 0, end: SIZE.1 }),
            energies: vec![EnergyImage {
                endpoint_kev: 6_000,
                pixels: pixels.collect(),
                references: None,
            }],
        }]
    }

    #[test]
    fn solution_covers_darkest_pixel_and_some_exercises_have_no_object() {
        let (original, manifest, mut untouched) = (uniform_scan(20_000), Manifest::default(), 0);
        for seed in 0..24 {
            let exercise = Exercise::new(original.clone(), &manifest, seed).unwrap();
            assert!(Exercise::new(original.clone(), &manifest, seed).unwrap() == exercise);
            let Some((_, object)) = exercise.object else {
                assert!(exercise.strips == original);
                untouched += 1;
                continue;
            };
            let (_, darkest) = exercise.strips[0].energies[0].pixels.iter().zip(0_u32..).min().unwrap();
            assert!((object.left..object.right).contains(&(darkest / SIZE.1 * 10_000 / SIZE.0)));
            assert!((object.top..object.bottom).contains(&(darkest % SIZE.1 * 10_000 / SIZE.1)));
        }
        assert!((1..12).contains(&untouched), "{untouched}");
    }

    #[test]
    fn opaque_load_yields_no_exercise() {
        assert!((0..8).all(|seed| Exercise::new(uniform_scan(2), &Manifest::default(), seed).is_none()));
    }

    #[test]
    fn mark_must_overlap_object_and_not_be_too_large() {
        let mark = |[left, top, right, bottom]: [u32; 4]| ImageMark {
            view: Modality::Radiography,
            left,
            top,
            right,
            bottom,
        };
        let exercise = Exercise {
            strips: Vec::new(),
            object: Some((Shape::Bags, mark([4000, 4000, 4500, 5000]))),
        };
        for (edges, hits) in [
            ([3800, 3700, 4700, 5300], true),
            ([4100, 4100, 4200, 4300], true),
            ([4450, 4000, 5000, 5000], false),
            ([7000, 4000, 7500, 5000], false),
            ([1000, 1000, 9000, 9000], false),
        ] {
            assert_eq!(exercise.is_hit_by(&mark(edges)), hits, "{edges:?}");
        }
    }
}
