//! Trains models that score X-ray images, from labelled images.
//!
//! The side view is scored first. The top view's trees are trained with the side view's log-odds as their margin, so
//! they capture only additional evidence and the two weights can be summed.
//!
//! Each concealment method gets its own boosted trees, trained on images with that method against compliant images. A
//! quarter of the images is held out to select the tree count and fit the calibration. The final trees are then trained
//! on all images.
//!
//! 8-bit images are excluded, and the model abstains on them. Each exporter uses its own grey scale, so trees trained
//! on one do not generalise to another.
//!
//! Real declarations often omit fields. The declared mass or commodity codes are removed from some training images,
//! regardless of label, so that a missing field is neutral evidence.

use std::collections::BTreeMap;

use portcullis_detectors::radiography::{Customary, ImageModel, ImageParts, Look, Looks, TRAITS, ViewParts, Way};
use thiserror::Error;

use crate::boosting::{self, Boosted, Calibration, Choice, Growth, MILLI_DECIBANS, Matrix, Rows, fit};
use crate::hiding::Hiding;

/// Every n-th image is held out for validation.
const DECIDES: usize = 4;
/// Strides at which the declared mass and the commodity codes are removed. They are coprime with each other and with
/// [`VALIDATION_STRIDE`].
const WITHOUT_MASS: usize = 5;
const WITHOUT_CODES: usize = 7;
/// Minimum number of images needed to train a concealment method. Untrained families fall back to rules.
const IMAGES_MIN: usize = 40;
/// HS chapters with fewer images get no statistics of their own.
const CHAPTER_MIN: usize = 3;
/// Weight of the all-goods prior in each HS chapter's statistics, in images.
const SMOOTHING: f64 = 8.0;
/// Lower bound on a trait's standard deviation, in thousandths.
const SPREAD_MIN: f64 = 10.0;

/// A container's image features and ground-truth label.
#[derive(Debug, Clone)]
pub struct Image {
    /// Features of the side view.
    pub side: Look,
    /// Features of the top view, if there is one.
    pub above: Option<Look>,
    /// The concealment method, or `None` for a compliant container.
    pub hiding: Option<Hiding>,
    /// The relative sample weight, which corrects for oversampling.
    pub weight: f64,
}

/// An error in training an image model.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ImagesError {
    /// Too few images.
    #[error(
        "too few images: {honest} of compliant containers and {hiding} of one concealment method; at least \
         {IMAGES_MIN} of each are needed"
    )]
    TooFew {
        /// Number of images of compliant containers.
        honest: usize,
        /// Number of images of the most frequent concealment method.
        hiding: usize,
    },
    /// The trained model failed validation.
    #[error("the trained model is invalid: {0}")]
    Model(String),
}

/// Trains a model. `progress` receives the number of completed concealment methods and the total.
///
/// # Errors
/// Fails if there are too few images or the resulting model is invalid.
pub fn train(images: &[Image], seed: u64, progress: &dyn Fn(u64, u64)) -> Result<ImageModel, ImagesError> {
    let raw = images.iter().filter(|image| !image.side.is_coarse());
    let images: &[Image] = &raw.enumerate().map(with_fields_missing).collect::<Vec<_>>();
    let mut ways: BTreeMap<Hiding, f64> = BTreeMap::new();
    for (image, hiding) in images.iter().filter_map(|image| Some((image, image.hiding?))) {
        *ways.entry(hiding).or_default() += image.weight;
    }
    let count = |hiding| images.iter().filter(|image| image.hiding == hiding).count();
    let most = ways.keys().map(|hiding| count(Some(*hiding))).max().unwrap_or(0);
    let honest = count(None);
    if honest < IMAGES_MIN || most < IMAGES_MIN {
        return Err(ImagesError::TooFew { honest, hiding: most });
    }
    let learned: Vec<Hiding> = ways
        .keys()
        .copied()
        .filter(|way| count(Some(*way)) >= IMAGES_MIN)
        .collect();
    let of = learned.len() as u64;
    let sides: Vec<LabelledImage<'_>> = images
        .iter()
        .filter_map(|image| LabelledImage::of(image, Some(&image.side)))
        .collect();
    let aboves: Vec<LabelledImage<'_>> = images
        .iter()
        .filter_map(|image| LabelledImage::of(image, image.above.as_ref()))
        .collect();
    let (customary_side, customary_above) = (Habits::of(&sides), Habits::of(&aboves));
    let (mut side, mut above) = (Vec::new(), Vec::new());
    for (done, hiding) in learned.into_iter().enumerate() {
        let growth = Growth {
            seed,
            trees: 300,
            patience: 30,
            learning_rate: 0.07,
            leaves: 8,
            child_curvature: 2.0,
            l2: 5.0,
            row_share: 0.8,
            feature_share: 0.6,
        };
        let used: Vec<LabelledImage<'_>> = sides.iter().copied().filter(|seen| seen.shows(hiding)).collect();
        let (choice, boosted) = learn(&used, &customary_side, &growth);
        let (bias, trees) = boosted.in_integers(choice.calibration);
        // Divide by the training set's prior odds to get a likelihood ratio, then weight it by this method's share of
        // its family.
        let hidden = used.iter().filter(|seen| seen.hiding.is_some()).count() as f64;
        let odds = hidden / (used.len() as f64 - hidden);
        let of_family = ways.iter().filter(|(way, _)| way.family() == hiding.family());
        let share = ways.get(&hiding).copied().unwrap_or(0.0) / of_family.map(|(_, weight)| weight).sum::<f64>();
        let way = |bias, trees| Way {
            family: hiding.family(),
            name: hiding.words().to_owned(),
            bias,
            trees,
        };
        side.push(way(
            bias + (MILLI_DECIBANS * libm::log(share / odds)).round() as i32,
            trees,
        ));
        let known = odds_by_others(&used, &customary_side, &growth, choice);
        let both: Vec<LabelledImage<'_>> = used
            .iter()
            .zip(known)
            .filter_map(|(seen, margin)| {
                let look = seen.image.above.as_ref()?;
                Some(LabelledImage { look, margin, ..*seen })
            })
            .collect();
        if both.iter().filter(|seen| seen.hiding.is_some()).count() >= IMAGES_MIN {
            let (choice, boosted) = learn(&both, &customary_above, &growth);
            let (bias, trees) = boosted.in_integers(choice.calibration);
            above.push(way(bias, trees));
        }
        progress(done as u64 + 1, of);
    }
    ImageModel::new(ImageParts {
        name: format!("{} images of simulated lanes, seed {seed}", images.len()),
        side: ViewParts {
            customary: customary_side.all,
            ways: side,
        },
        above: ViewParts {
            customary: customary_above.all,
            ways: above,
        },
    })
    .map(|model| model.trained_on(sides.iter().map(|seen| seen.look), aboves.iter().map(|seen| seen.look)))
    .map_err(ImagesError::Model)
}

/// Removes declared fields according to the image's index, and drops an 8-bit top view.
fn with_fields_missing((number, image): (usize, &Image)) -> Image {
    let blanked = |look: &Look| {
        let mut look = look.clone();
        if number.is_multiple_of(WITHOUT_MASS) {
            look = look.without_mass();
        }
        if number.is_multiple_of(WITHOUT_CODES) {
            look = look.without_codes();
        }
        look
    };
    Image {
        side: blanked(&image.side),
        above: image.above.as_ref().filter(|look| !look.is_coarse()).map(blanked),
        ..*image
    }
}

/// One view of a container, with its label.
#[derive(Clone, Copy)]
struct LabelledImage<'a> {
    image: &'a Image,
    look: &'a Look,
    hiding: Option<Hiding>,
    /// Natural log-odds already contributed by another view.
    margin: f64,
}

impl<'a> LabelledImage<'a> {
    fn of(image: &'a Image, look: Option<&'a Look>) -> Option<Self> {
        Some(Self {
            image,
            look: look?,
            hiding: image.hiding,
            margin: 0.0,
        })
    }

    /// Returns whether this image belongs in the training set for `method`, as a positive or as a compliant negative.
    fn shows(&self, hiding: Hiding) -> bool {
        // Blocks of narcotics and of explosives look the same in an X-ray image, so each is trained on both.
        let organic = |way| matches!(way, Hiding::Narcotics | Hiding::Explosives);
        self.hiding
            .is_none_or(|way| way == hiding || (organic(way) && organic(hiding)))
    }
}

/// Appearance statistics of compliant goods, from the training split alone and from all images.
struct Habits {
    early: Customary,
    all: Customary,
}

impl Habits {
    fn of(seen: &[LabelledImage<'_>]) -> Self {
        let early: Vec<LabelledImage<'_>> = decided(seen, |at| at % DECIDES > 0);
        Self {
            early: customary(&early),
            all: customary(seen),
        }
    }
}

fn decided<'a>(seen: &[LabelledImage<'a>], takes: impl Fn(usize) -> bool) -> Vec<LabelledImage<'a>> {
    let numbered = seen.iter().copied().enumerate();
    numbered.filter(|(at, _)| takes(*at)).map(|(_, seen)| seen).collect()
}

fn learn(seen: &[LabelledImage<'_>], habits: &Habits, growth: &Growth) -> (Choice, Boosted) {
    let early = Table::of(&decided(seen, |at| at % DECIDES > 0), &habits.early);
    let later = Table::of(&decided(seen, |at| at % DECIDES == 0), &habits.early);
    let choice = boosting::choose(early.rows(), later.rows(), growth, &|_| ());
    let boosted = fit(Table::of(seen, &habits.all).rows(), choice.trees, growth, |_, _| true);
    (choice, boosted)
}

/// Returns each image's natural log-odds by two-fold cross-fitting, because in-sample predictions would be
/// overconfident.
fn odds_by_others(seen: &[LabelledImage<'_>], habits: &Habits, growth: &Growth, choice: Choice) -> Vec<f64> {
    let mut odds = vec![0.0; seen.len()];
    for half in 0..2 {
        let learned = Table::of(&decided(seen, |at| at % 2 != half), &habits.all);
        let boosted = fit(learned.rows(), choice.trees, growth, |_, _| true);
        let asked = Table::of(&decided(seen, |at| at % 2 == half), &habits.all);
        for (row, odds) in odds.iter_mut().skip(half).step_by(2).enumerate() {
            let trees = boosted
                .trees
                .iter()
                .map(|tree| Boosted::tree_value(tree, &asked.matrix, row));
            let Calibration { slope, offset } = choice.calibration;
            *odds = offset + slope * (boosted.base + trees.sum::<f64>());
        }
    }
    odds
}

/// A feature matrix with labels.
struct Table {
    matrix: Matrix,
    outcomes: Vec<bool>,
    weights: Vec<f64>,
    margins: Vec<f64>,
}

impl Table {
    fn of(seen: &[LabelledImage<'_>], customary: &Customary) -> Self {
        let mut matrix = Matrix::new();
        for one in seen {
            let figures = customary.figures(one.look);
            matrix.resize_with(figures.len(), Vec::new);
            for (column, figure) in matrix.iter_mut().zip(figures) {
                column.push(figure);
            }
        }
        Self {
            matrix,
            outcomes: seen.iter().map(|one| one.hiding.is_some()).collect(),
            weights: vec![1.0; seen.len()],
            margins: seen.iter().map(|one| one.margin).collect(),
        }
    }

    fn rows(&self) -> Rows<'_> {
        Rows {
            matrix: &self.matrix,
            outcomes: &self.outcomes,
            weights: &self.weights,
            margins: &self.margins,
        }
    }
}

/// Computes appearance statistics of compliant goods, overall and per HS chapter.
fn customary(seen: &[LabelledImage<'_>]) -> Customary {
    let honest = seen.iter().filter(|one| one.hiding.is_none());
    let traits: Vec<(&Look, [f64; TRAITS])> = honest.filter_map(|one| Some((one.look, one.look.traits?))).collect();
    let every: Vec<[f64; TRAITS]> = traits.iter().map(|(_, traits)| *traits).collect();
    let none = Looks {
        middle: [0; TRAITS],
        spread: [1_000; TRAITS],
        images: 0,
    };
    let all = looks(&every, &none);
    let mut chapters: BTreeMap<u8, Vec<[f64; TRAITS]>> = BTreeMap::new();
    for (look, traits) in &traits {
        // Skip mixed loads, which are not representative of any one chapter.
        if let [(chapter, _)] = look.chapters.as_slice() {
            chapters.entry(*chapter).or_default().push(*traits);
        }
    }
    chapters.retain(|_, found| found.len() >= CHAPTER_MIN);
    Customary {
        chapters: chapters
            .iter()
            .map(|(chapter, found)| (*chapter, looks(found, &all)))
            .collect(),
        all,
    }
}

/// Returns the mean and standard deviation of each trait, shrunk towards `prior`.
fn looks(found: &[[f64; TRAITS]], all: &Looks) -> Looks {
    let smoothing = if all.images > 0 { SMOOTHING } else { 0.0 };
    let count = found.len() as f64;
    let mut looks = Looks {
        images: u32::try_from(found.len()).unwrap_or(u32::MAX),
        ..*all
    };
    for at in 0..TRAITS {
        let values = || {
            found
                .iter()
                .filter_map(|traits| traits.get(at))
                .map(|value| value * 1_000.0)
        };
        let (Some(middle), Some(spread)) = (looks.middle.get_mut(at), looks.spread.get_mut(at)) else {
            continue;
        };
        let whole = (count + smoothing).max(1.0);
        let mean = (values().sum::<f64>() + smoothing * f64::from(*middle)) / whole;
        let squares = values().map(|value| (value - mean) * (value - mean)).sum::<f64>();
        let variance = (squares + smoothing * f64::from(*spread) * f64::from(*spread) / 2.0) / whole;
        *middle = mean.round() as i32;
        *spread = libm::sqrt(variance).max(SPREAD_MIN).round() as i32;
    }
    looks
}
