//! Trains the policy's image model, plus one model per cross-validation fold for scoring that fold's held-out
//! shipments.

use std::collections::BTreeSet;
use std::sync::Arc;

use portcullis_detectors::radiography::{ImageModel, ImageScoring};

use super::shipments::Split;
use super::survey::DatasetMember;
use super::{CommissionError, Progress, RunContext, SCANS_MIN, SHIPMENTS_MIN, TRAINING_MAX};
use crate::parallel;
use crate::recorded::UnreadableFile;
use crate::site_images::{self, Examples};

const FOLDS: usize = 5;
const FOLDS_QUICK: usize = 3;
/// Maximum number of real finds used for training.
const FINDS_MAX: usize = 200;
/// Many suspicions are false, so training uses at most one suspicious scan per this many compliant scans.
const COMPLIANT_PER_SUSPICIOUS: usize = 5;
/// A quick run samples examples as if the training set had at least this many scans, which yields fewer examples per
/// scan.
const QUICK_NOMINAL_SCANS: usize = 500;

pub(super) struct TrainedModels {
    /// The final model, trained on the whole training set.
    pub(super) model: Arc<ImageModel>,
    fold_models: Vec<Arc<ImageModel>>,
    /// Fold models trained on half of their scans, for the learning curve. Empty in a quick run, or if there are too
    /// few scans.
    half_training_set_fold_models: Vec<Arc<ImageModel>>,
    split: Split,
    /// Number of compliant scans used for training.
    pub(super) scans: usize,
    /// Number of scans with a confirmed find used for training.
    pub(super) finds: usize,
    /// Number of scans used for training that an analyst marked as suspicious.
    pub(super) suspicious: usize,
}

struct TrainingScan {
    examples: Examples,
    fold: usize,
    is_compliant: bool,
    is_find: bool,
}

impl TrainedModels {
    /// Returns a model that was not trained on this shipment.
    pub(super) fn out_of_fold_model(&self, shipment: usize) -> &Arc<ImageModel> {
        self.split
            .fold_of(shipment)
            .map_or(&self.model, |fold| &self.fold_models[fold])
    }

    /// Returns the number of compliant scans that each fold model is trained on.
    pub(super) fn scans_per_fold_model(&self) -> usize {
        self.scans - self.scans / self.fold_models.len()
    }

    /// Returns a model that was trained on half of the scans, none of them from this shipment. Returns `None` if there
    /// are no such models or the shipment is not in any fold.
    pub(super) fn half_training_set_model(&self, shipment: usize) -> Option<ImageScoring> {
        let model = self.half_training_set_fold_models.get(self.split.fold_of(shipment)?)?;
        Some(ImageScoring::Learned(Arc::clone(model)))
    }
}

/// Trains all models. Scans that cannot be used for training are added to `unusable_scans`, but are still evaluated
/// later.
pub(super) fn train(
    run: &RunContext<'_>,
    members: &[DatasetMember<'_>],
    unusable_scans: &mut Vec<UnreadableFile>,
    progress: Progress<'_>,
) -> Result<TrainedModels, CommissionError> {
    let folds = if run.options.quick { FOLDS_QUICK } else { FOLDS };
    let scans = || members.iter().enumerate().filter(|(_, member)| member.has_scan);
    let compliant = scans().filter(|(_, member)| member.container.is_compliant());
    let compliant: Vec<(usize, usize)> = compliant.map(|(index, member)| (index, member.shipment)).collect();
    let mut split = Split::assign(&compliant, folds, TRAINING_MAX, run.options.seed);
    let nominal_scans = split
        .training
        .len()
        .max(if run.options.quick { QUICK_NOMINAL_SCANS } else { 0 });
    let finds = scans().filter(|(_, member)| member.container.hides_object);
    let suspicious = scans().filter(|(_, member)| member.container.is_suspicious() && member.container.marked);
    let suspicious = suspicious.take(split.training.len() / COMPLIANT_PER_SUSPICIOUS);
    for (index, member) in finds.take(FINDS_MAX).chain(suspicious) {
        split.add(index, member.shipment, folds);
    }

    let extracted = parallel::map(
        &split.training,
        &|(index, _)| examples(run, &members[*index], nominal_scans),
        &|done, total| progress("Projecting threats into training scans", done, total),
    );
    let mut training_scans = Vec::new();
    for ((index, fold), examples) in split.training.iter().zip(extracted) {
        let container = members[*index].container;
        match examples {
            Ok(examples) => training_scans.push(TrainingScan {
                examples,
                fold: *fold,
                is_compliant: container.is_compliant(),
                is_find: container.has_confirmed_find(),
            }),
            Err(error) => unusable_scans.push(UnreadableFile {
                file: container.name.clone(),
                error,
            }),
        }
    }
    let scans = training_scans.iter().filter(|scan| scan.is_compliant).count();
    if scans < SCANS_MIN {
        let first = unusable_scans
            .first()
            .map(|scan| format!("{}: {}", scan.file, scan.error));
        return Err(CommissionError::Training(format!(
            "only {scans} compliant scans are usable for training, and {SCANS_MIN} of {SHIPMENTS_MIN} shipments are needed; first unusable scan: {}",
            first.unwrap_or_default()
        )));
    }

    // If all scans are 8-bit exports, a pretrained classifier may be blended in. Use only the base model's part for
    // such exports, which was trained on simulated data. A model trained at this site may already have seen these
    // scans.
    let pretrained = match &run.models.images {
        ImageScoring::Learned(base)
            if training_scans
                .iter()
                .all(|scan| scan.examples.conditions().is_8_bit_export()) =>
        {
            base.export_model()
        }
        _ => None,
    };
    // Decide once for all models whether to blend. The fold models are used to calibrate the final model, so they must
    // have the same structure.
    let shipments = BTreeSet::from_iter(split.training.iter().map(|(index, _)| members[*index].shipment));
    let pretrained = pretrained.filter(|_| shipments.len() <= site_images::GENERAL_BLEND_SHIPMENTS_MAX);
    let pretrained = pretrained.and_then(ImageModel::site_parts).map(|site| &site.classifier);

    // Each job is `(held-out fold, divisor)`. A divisor of 1 trains on all scans outside the fold, and 2 on half of
    // them. The first job holds out nothing and trains the final model.
    let mut jobs = vec![(None, 1)];
    let divisors = if run.options.quick { &[1][..] } else { &[1, 2] };
    jobs.extend(
        divisors
            .iter()
            .flat_map(|divisor| (0..folds).map(move |fold| (Some(fold), *divisor))),
    );
    let fit = |(held_out_fold, divisor): &(Option<usize>, usize)| {
        let select = |compliant: bool| {
            let selected = training_scans
                .iter()
                .filter(|scan| scan.is_compliant == compliant && Some(scan.fold) != *held_out_fold);
            let mut selected: Vec<&Examples> = selected.map(|scan| &scan.examples).collect();
            selected.truncate(selected.len().div_ceil(*divisor));
            selected
        };
        let examples = [select(true), select(false)].concat();
        site_images::train_blended(pretrained, &examples, &run.options.name, run.options.seed, &|_, _| ()).map(Arc::new)
    };
    let mut models = parallel::map(&jobs, &fit, &|done, total| progress("Training", done, total));
    let half_training_set_models: Result<Vec<_>, _> = models.split_off(1 + folds).into_iter().collect();
    let models: Result<Vec<_>, _> = models.into_iter().collect();
    let mut fold_models = models.map_err(|error| CommissionError::Training(error.to_string()))?;
    let finds = training_scans.iter().filter(|scan| scan.is_find).count();
    Ok(TrainedModels {
        model: fold_models.remove(0),
        fold_models,
        half_training_set_fold_models: half_training_set_models.unwrap_or_default(),
        split,
        scans,
        finds,
        suspicious: training_scans.len() - scans - finds,
    })
}

fn examples(run: &RunContext<'_>, member: &DatasetMember<'_>, scans: usize) -> Result<Examples, String> {
    let strips = run.source.strips(member.source_index)?;
    let (manifest, shipment) = (&member.container.manifest, member.shipment as u64);
    let examples = match member.container.is_compliant() {
        true => Examples::from_compliant_scan(&strips, manifest, shipment, scans, run.seed_of(member, 0)),
        false => {
            let marks = run.source.marks(member.source_index, &strips)?;
            Examples::from_marks(
                &strips,
                manifest,
                shipment,
                &marks,
                member.container.has_confirmed_find(),
            )
        }
    };
    examples.map_err(|error| error.to_string())
}
