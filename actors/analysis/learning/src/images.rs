//! Trains models that score X-ray images, from labelled images.
//!
//! The side view is scored first. Boosting for the top view starts from the side view's log-odds. The top view's trees
//! therefore capture only additional evidence, and the weights of evidence of the two views can be summed.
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

use portcullis_detectors::radiography::{
    ConcealmentMethod, GoodsBaseline, ImageFeatures, ImageModel, ImageModelParts, LOAD_TRAIT_COUNT, TraitStats,
    ViewParameters,
};
use thiserror::Error;

use crate::boosting::{
    self, BoostedTrees, BoostingParams, Calibration, LabelledRows, MILLI_DECIBANS_PER_NAT, Matrix, Tuning, fit,
};
use crate::concealment::ConcealmentKind;

/// Every n-th image is held out for validation.
const VALIDATION_STRIDE: usize = 4;
/// The declared mass is removed from every n-th image. The three strides are pairwise coprime, so that they select
/// images independently of each other.
const DROP_MASS_STRIDE: usize = 5;
/// The commodity codes are removed from every n-th image.
const DROP_CODES_STRIDE: usize = 7;
/// Minimum number of images needed to train a concealment method. A threat family without any trained method is scored
/// by the built-in rules.
const IMAGES_MIN: usize = 40;
/// HS chapters with fewer images get no statistics of their own.
const CHAPTER_IMAGES_MIN: usize = 3;
/// Each HS chapter's statistics are smoothed towards those of all goods, which count as this many extra images.
const PRIOR_WEIGHT: f64 = 8.0;
/// Lower bound on the standard deviation of a trait (a statistic of the load, such as its log density), in thousandths.
const STD_DEV_MIN: f64 = 10.0;

/// A container's image features and ground-truth label.
#[derive(Debug, Clone)]
pub struct Image {
    /// Features of the side view.
    pub side: ImageFeatures,
    /// Features of the top view, if there is one.
    pub above: Option<ImageFeatures>,
    /// The concealment method, or `None` for a compliant container.
    pub hiding: Option<ConcealmentKind>,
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
    let full_depth_images = images.iter().filter(|image| !image.side.is_8_bit_export());
    let images: &[Image] = &full_depth_images
        .enumerate()
        .map(with_fields_missing)
        .collect::<Vec<_>>();
    let mut method_weights: BTreeMap<ConcealmentKind, f64> = BTreeMap::new();
    for (image, method) in images.iter().filter_map(|image| Some((image, image.hiding?))) {
        *method_weights.entry(method).or_default() += image.weight;
    }
    let count = |method| images.iter().filter(|image| image.hiding == method).count();
    let largest_class = method_weights
        .keys()
        .map(|method| count(Some(*method)))
        .max()
        .unwrap_or(0);
    let compliant = count(None);
    if compliant < IMAGES_MIN || largest_class < IMAGES_MIN {
        return Err(ImagesError::TooFew {
            honest: compliant,
            hiding: largest_class,
        });
    }
    let trainable: Vec<ConcealmentKind> = method_weights
        .keys()
        .copied()
        .filter(|concealment| count(Some(*concealment)) >= IMAGES_MIN)
        .collect();
    let total = trainable.len() as u64;
    let side_views: Vec<LabelledImage<'_>> = images
        .iter()
        .filter_map(|image| LabelledImage::from_view(image, Some(&image.side)))
        .collect();
    let top_views: Vec<LabelledImage<'_>> = images
        .iter()
        .filter_map(|image| LabelledImage::from_view(image, image.above.as_ref()))
        .collect();
    let (side_baseline, top_baseline) = (goods_baseline(&side_views), goods_baseline(&top_views));
    let (mut side_methods, mut top_methods) = (Vec::new(), Vec::new());
    for (done, method) in trainable.into_iter().enumerate() {
        let params = BoostingParams {
            seed,
            trees: 300,
            early_stopping_rounds: 30,
            learning_rate: 0.07,
            leaves: 8,
            min_child_hessian: 2.0,
            l2: 5.0,
            row_subsample: 0.8,
            feature_subsample: 0.6,
        };
        let examples: Vec<LabelledImage<'_>> = side_views
            .iter()
            .copied()
            .filter(|view| view.is_example_for(method))
            .collect();
        let (tuning, boosted) = tune_and_fit(&examples, &side_baseline, &params);
        let (bias, trees) = boosted.quantise(tuning.calibration);
        // Divide by the training set's prior odds to get a likelihood ratio, then weight it by this method's share of
        // its family.
        let positives = examples.iter().filter(|view| view.concealment.is_some()).count() as f64;
        let odds = positives / (examples.len() as f64 - positives);
        let family_methods = method_weights
            .iter()
            .filter(|(concealment, _)| concealment.family() == method.family());
        let share =
            method_weights.get(&method).copied().unwrap_or(0.0) / family_methods.map(|(_, weight)| weight).sum::<f64>();
        let concealment = |bias, trees| ConcealmentMethod {
            family: method.family(),
            name: method.description().to_owned(),
            bias,
            trees,
        };
        side_methods.push(concealment(
            bias + (MILLI_DECIBANS_PER_NAT * libm::log(share / odds)).round() as i32,
            trees,
        ));
        let side_log_odds = out_of_fold_log_odds(&examples, &params, tuning);
        let with_top_view: Vec<LabelledImage<'_>> = examples
            .iter()
            .zip(side_log_odds)
            .filter_map(|(view, margin)| {
                let features = view.image.above.as_ref()?;
                Some(LabelledImage {
                    features,
                    margin,
                    ..*view
                })
            })
            .collect();
        if with_top_view.iter().filter(|view| view.concealment.is_some()).count() >= IMAGES_MIN {
            let (tuning, boosted) = tune_and_fit(&with_top_view, &top_baseline, &params);
            let (bias, trees) = boosted.quantise(tuning.calibration);
            top_methods.push(concealment(bias, trees));
        }
        progress(done as u64 + 1, total);
    }
    ImageModel::new(ImageModelParts {
        name: format!("{} images of simulated lanes, seed {seed}", images.len()),
        side: ViewParameters {
            // The typical appearance of compliant goods.
            customary: side_baseline,
            ways: side_methods,
        },
        above: ViewParameters {
            customary: top_baseline,
            ways: top_methods,
        },
    })
    .map(|model| {
        model.with_training_ranges(
            side_views.iter().map(|view| view.features),
            top_views.iter().map(|view| view.features),
        )
    })
    .map_err(ImagesError::Model)
}

/// Removes declared fields according to the image's index, and drops an 8-bit top view.
fn with_fields_missing((number, image): (usize, &Image)) -> Image {
    let blanked = |features: &ImageFeatures| {
        let mut features = features.clone();
        if number.is_multiple_of(DROP_MASS_STRIDE) {
            features = features.without_mass();
        }
        if number.is_multiple_of(DROP_CODES_STRIDE) {
            features = features.without_commodity_codes();
        }
        features
    };
    Image {
        side: blanked(&image.side),
        above: image
            .above
            .as_ref()
            .filter(|features| !features.is_8_bit_export())
            .map(blanked),
        ..*image
    }
}

/// One view of a container, with its label.
#[derive(Clone, Copy)]
struct LabelledImage<'a> {
    image: &'a Image,
    features: &'a ImageFeatures,
    concealment: Option<ConcealmentKind>,
    /// Natural log-odds already contributed by another view.
    margin: f64,
}

impl<'a> LabelledImage<'a> {
    fn from_view(image: &'a Image, features: Option<&'a ImageFeatures>) -> Option<Self> {
        Some(Self {
            image,
            features: features?,
            concealment: image.hiding,
            margin: 0.0,
        })
    }

    /// Returns whether this image belongs in the training set for `method`, as a positive or as a compliant negative.
    fn is_example_for(&self, method: ConcealmentKind) -> bool {
        // Blocks of narcotics and of explosives look the same in an X-ray image, so each is trained on both.
        let organic = |other| matches!(other, ConcealmentKind::Narcotics | ConcealmentKind::Explosives);
        self.concealment
            .is_none_or(|other| other == method || (organic(other) && organic(method)))
    }
}

/// Returns the training table and the held-out table. Both compare goods with a baseline of the training images alone,
/// because an image that is part of the baseline looks more typical than a new one would.
fn split_tables(images: &[LabelledImage<'_>], is_held_out: impl Fn(usize) -> bool) -> (FeatureTable, FeatureTable) {
    let training = select_by_index(images, |index| !is_held_out(index));
    let held_out = select_by_index(images, is_held_out);
    let baseline = goods_baseline(&training);
    (
        FeatureTable::from_images(&training, &baseline),
        FeatureTable::from_images(&held_out, &baseline),
    )
}

fn select_by_index<'a>(views: &[LabelledImage<'a>], predicate: impl Fn(usize) -> bool) -> Vec<LabelledImage<'a>> {
    let numbered = views.iter().copied().enumerate();
    numbered
        .filter(|(index, _)| predicate(*index))
        .map(|(_, view)| view)
        .collect()
}

/// Tunes on a validation split, then fits on all `images`. Only that final fit uses `model_baseline`.
fn tune_and_fit(
    images: &[LabelledImage<'_>],
    model_baseline: &GoodsBaseline,
    params: &BoostingParams,
) -> (Tuning, BoostedTrees) {
    let (training, validation) = split_tables(images, |index| index.is_multiple_of(VALIDATION_STRIDE));
    let tuning = boosting::tune(training.rows(), validation.rows(), params, &|_| ());
    let boosted = fit(
        FeatureTable::from_images(images, model_baseline).rows(),
        tuning.trees,
        params,
        |_, _| true,
    );
    (tuning, boosted)
}

/// Returns each image's natural log-odds by two-fold cross-fitting, because in-sample predictions would be
/// overconfident.
fn out_of_fold_log_odds(images: &[LabelledImage<'_>], params: &BoostingParams, tuning: Tuning) -> Vec<f64> {
    let mut log_odds = vec![0.0; images.len()];
    for half in 0..2 {
        let (training, held_out) = split_tables(images, |index| index % 2 == half);
        let boosted = fit(training.rows(), tuning.trees, params, |_, _| true);
        for (row, log_odds) in log_odds.iter_mut().skip(half).step_by(2).enumerate() {
            let trees = boosted
                .trees
                .iter()
                .map(|tree| BoostedTrees::tree_value(tree, &held_out.matrix, row));
            let Calibration { slope, offset } = tuning.calibration;
            *log_odds = offset + slope * (boosted.base + trees.sum::<f64>());
        }
    }
    log_odds
}

/// A feature matrix with labels.
struct FeatureTable {
    matrix: Matrix,
    outcomes: Vec<bool>,
    weights: Vec<f64>,
    margins: Vec<f64>,
}

impl FeatureTable {
    fn from_images(images: &[LabelledImage<'_>], baseline: &GoodsBaseline) -> Self {
        let mut matrix = Matrix::new();
        for image in images {
            let values = baseline.tree_inputs(image.features);
            matrix.resize_with(values.len(), Vec::new);
            for (column, value) in matrix.iter_mut().zip(values) {
                column.push(value);
            }
        }
        Self {
            matrix,
            outcomes: images.iter().map(|image| image.concealment.is_some()).collect(),
            weights: vec![1.0; images.len()],
            margins: images.iter().map(|image| image.margin).collect(),
        }
    }

    fn rows(&self) -> LabelledRows<'_> {
        LabelledRows {
            matrix: &self.matrix,
            outcomes: &self.outcomes,
            weights: &self.weights,
            margins: &self.margins,
        }
    }
}

/// Computes appearance statistics of compliant goods, overall and per HS chapter.
fn goods_baseline(images: &[LabelledImage<'_>]) -> GoodsBaseline {
    let compliant = images.iter().filter(|image| image.concealment.is_none());
    let traits: Vec<(&ImageFeatures, [f64; LOAD_TRAIT_COUNT])> = compliant
        .filter_map(|image| Some((image.features, image.features.traits?)))
        .collect();
    let all_traits: Vec<[f64; LOAD_TRAIT_COUNT]> = traits.iter().map(|(_, traits)| *traits).collect();
    let empty_prior = TraitStats {
        // `middle` is each trait's mean and `spread` its standard deviation, both in thousandths.
        middle: [0; LOAD_TRAIT_COUNT],
        spread: [1_000; LOAD_TRAIT_COUNT],
        images: 0,
    };
    let all = trait_statistics(&all_traits, &empty_prior);
    let mut chapters: BTreeMap<u8, Vec<[f64; LOAD_TRAIT_COUNT]>> = BTreeMap::new();
    for (features, traits) in &traits {
        // Skip mixed loads, which are not representative of any one chapter.
        if let [(chapter, _)] = features.chapters.as_slice() {
            chapters.entry(*chapter).or_default().push(*traits);
        }
    }
    chapters.retain(|_, samples| samples.len() >= CHAPTER_IMAGES_MIN);
    GoodsBaseline {
        chapters: chapters
            .iter()
            .map(|(chapter, samples)| (*chapter, trait_statistics(samples, &all)))
            .collect(),
        all,
    }
}

/// Returns the mean and standard deviation of each trait, shrunk towards `prior`.
fn trait_statistics(samples: &[[f64; LOAD_TRAIT_COUNT]], prior: &TraitStats) -> TraitStats {
    let smoothing = if prior.images > 0 { PRIOR_WEIGHT } else { 0.0 };
    let count = samples.len() as f64;
    let mut stats = TraitStats {
        images: u32::try_from(samples.len()).unwrap_or(u32::MAX),
        ..*prior
    };
    for index in 0..LOAD_TRAIT_COUNT {
        let values = || {
            samples
                .iter()
                .filter_map(|traits| traits.get(index))
                .map(|value| value * 1_000.0)
        };
        let (Some(middle), Some(spread)) = (stats.middle.get_mut(index), stats.spread.get_mut(index)) else {
            continue;
        };
        let total_weight = (count + smoothing).max(1.0);
        let mean = (values().sum::<f64>() + smoothing * f64::from(*middle)) / total_weight;
        let squares = values().map(|value| (value - mean) * (value - mean)).sum::<f64>();
        let variance = (squares + smoothing * f64::from(*spread) * f64::from(*spread) / 2.0) / total_weight;
        *middle = mean.round() as i32;
        *spread = libm::sqrt(variance).max(STD_DEV_MIN).round() as i32;
    }
    stats
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lanes::{self, SampleSpec};

    const HELD_OUT_IMAGE: usize = 0;
    const TRAINING_IMAGE: usize = 1;

    /// Returns the training and validation matrices of twelve compliant loads of one HS chapter. The load at `outlier`
    /// looks unlike the others.
    fn matrices(template: &Image, outlier: Option<usize>) -> (Matrix, Matrix) {
        let load = |index: usize| {
            let value = if outlier == Some(index) {
                5.0
            } else {
                0.1 * index as f64
            };
            let mut image = template.clone();
            image.hiding = None;
            image.side.traits = Some([value; LOAD_TRAIT_COUNT]);
            image.side.chapters = vec![(9, 1.0)];
            image
        };
        let images: Vec<Image> = (0..12).map(load).collect();
        let views: Vec<LabelledImage<'_>> = images
            .iter()
            .filter_map(|image| LabelledImage::from_view(image, Some(&image.side)))
            .collect();
        let (training, validation) = split_tables(&views, |index| index.is_multiple_of(VALIDATION_STRIDE));
        (training.matrix, validation.matrix)
    }

    #[test]
    fn only_training_images_enter_the_baseline_of_a_split() {
        let template = lanes::images(SampleSpec::new(4, 1), &|_, _| ()).unwrap().remove(0);
        let (training, validation) = matrices(&template, None);

        let (same_training, changed_validation) = matrices(&template, Some(HELD_OUT_IMAGE));
        assert_eq!(same_training, training);
        assert_ne!(changed_validation, validation);
        for (changed, original) in changed_validation.iter().zip(&validation) {
            assert_eq!(changed[1..], original[1..], "another held-out image changed");
        }

        let (_, shifted_validation) = matrices(&template, Some(TRAINING_IMAGE));
        assert_ne!(shifted_validation, validation);
    }
}
