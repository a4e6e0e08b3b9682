//! Applies a site model (a model trained on one site's own scans, or on simulated ones) to an image. Produces a weight
//! of evidence for each threat family, findings, and marks, which are the image regions highlighted for an officer.

use portcullis_domain::detail;
use portcullis_domain::detail::Value;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::finding::{Finding, FindingCode};

use super::analysis::ImageAnalysis;
use super::machinery::Block;
use super::marks::Marks;
use super::{ImageWeights, log_ratio_to_weight};
use crate::interpretation::WEIGHT_CAP;
use crate::radiography::MAX_USABLE_DARK_FRACTION;
use crate::radiography::anomaly::Anomaly;
use crate::radiography::anomaly::field::{Window, quantile};
use crate::radiography::rules::{self, REEFER_PACKETS_RATIO};
use crate::radiography::signature::LoadSignature;
use crate::radiography::site::structure::{Structure, StructureLocation};
use crate::radiography::site::structure_match::StructureBaseline;
use crate::radiography::site::{SiteModelParts, candidates};

/// The minimum natural-log likelihood ratio for marking an object. Equals 0.5 dB, the lowest threshold that is ever
/// chosen when a site's policy is first tuned.
const MARK_THRESHOLD: f64 = 0.115;
/// The minimum natural-log likelihood ratio for reporting extra mass in a structure. Equals 1 dB.
const STRUCTURE_THRESHOLD: f64 = 0.23;
/// The number of best-scoring windows from which the weights are computed. One object spans many windows.
const TOP_WINDOWS_FOR_WEIGHTS: usize = 12;
/// The number of best-scoring windows that are considered for marks.
const TOP_WINDOWS_FOR_MARKS: usize = 48;
/// The fraction of a family's objects with an atypical size or thickness, for example because they are only partly
/// visible.
const ATYPICAL_FRACTION: f64 = 0.03;
/// When a container that is declared empty carries goods, this is the probability that they are too small to count as a
/// load.
const SMALL_GOODS_FRACTION: f64 = 0.2;
/// The minimum contrast of a weapon, in g/cm².
const MIN_WEAPON_CONTRAST: f32 = 10.0;
/// The minimum contrast of a shield for nuclear material, in g/cm².
const MIN_SHIELD_CONTRAST: f32 = 55.0;
/// The minimum contrast of a shield that the beam does not penetrate, in g/cm².
const MIN_OPAQUE_SHIELD_CONTRAST: f32 = 30.0;
/// The minimum area that a person covers in the image.
const MIN_PERSON_AREA_CM2: f64 = 1_500.0;
/// The maximum contrast of a person, in g/cm².
const MAX_PERSON_CONTRAST: f32 = 45.0;

/// A classified window and its mass in excess of the prediction.
pub(super) struct Object {
    pub(super) window: Window,
    score: f64,
    /// Areal mass of the object's thicker part in excess of `background`, in g/cm².
    pub(super) contrast: f32,
    /// The predicted areal mass of the goods without the object, in g/cm².
    pub(super) background: f32,
    pub(super) kg: f64,
    /// The beam did not penetrate a quarter or more of the window.
    pub(super) opaque: bool,
}

impl Object {
    fn measure(analysis: &ImageAnalysis<'_>, score: f64, window: Window) -> Self {
        let ImageAnalysis { scene, residual, .. } = analysis;
        let mut excesses: Vec<f32> = window.cells().map(|(column, row)| residual.at(column, row)).collect();
        let predicted = window
            .cells()
            .map(|(column, row)| scene.mass.at(column, row) - residual.at(column, row));
        let dark_cells = window
            .cells()
            .filter(|cell| scene.is_dark(analysis.grid, *cell))
            .count();
        Self {
            score,
            kg: f64::from(excesses.iter().sum::<f32>().max(0.0)) * scene.cell_cm2() / 1_000.0,
            contrast: quantile(&mut excesses, 0.8).max(0.0),
            background: quantile(&mut predicted.collect::<Vec<_>>(), 0.5),
            opaque: 4 * dark_cells >= excesses.len(),
            window,
        }
    }

    /// Returns whether the size and thickness are plausible for `family`. An image cannot identify the contents or
    /// wrapping of packets, so any object is plausible for families other than weapons, nuclear material and people.
    fn could_be(&self, family: ThreatFamily, analysis: &ImageAnalysis<'_>) -> bool {
        let area_cm2 = (self.window.columns.len() * self.window.rows.len()) as f64 * analysis.scene.cell_cm2();
        match family {
            ThreatFamily::Weapons => self.contrast >= MIN_WEAPON_CONTRAST,
            ThreatFamily::Nuclear => {
                self.contrast
                    >= if self.opaque {
                        MIN_OPAQUE_SHIELD_CONTRAST
                    } else {
                        MIN_SHIELD_CONTRAST
                    }
            }
            ThreatFamily::People => area_cm2 >= MIN_PERSON_AREA_CM2 && self.contrast <= MAX_PERSON_CONTRAST,
            _ => true,
        }
    }
}

/// Replaces the rule-based weights for hidden objects with the model's, and marks the objects. Weights can only be
/// negative if the load is `fully_imaged`.
pub(super) fn find_objects(
    site: &SiteModelParts,
    analysis: &ImageAnalysis<'_>,
    fully_imaged: bool,
    weights: &mut ImageWeights,
    marks: &mut Marks<'_>,
) -> Option<Finding> {
    let found = candidates::find(analysis.grid, &analysis.scene, &analysis.residual, &|_| true);
    let best = site.classifier.top_candidates(found, TOP_WINDOWS_FOR_MARKS).into_iter();
    let object_log_ratio = |score: f64| site.log_ratio(score, 1.0).max(site.rank_weight(score));
    let best = best
        .enumerate()
        .filter(|(rank, (score, _))| *rank < TOP_WINDOWS_FOR_WEIGHTS || object_log_ratio(*score) >= MARK_THRESHOLD);
    let objects: Vec<Object> = best
        .map(|(_, (score, window))| Object::measure(analysis, score, window))
        .collect();
    let top_score = objects.first()?.score;
    let has_packets = analysis
        .machinery
        .as_ref()
        .is_some_and(|unit| unit.suspected_packets().is_some());
    for family in ThreatFamily::ALL
        .into_iter()
        .filter(|family| *family != ThreatFamily::Undeclared)
    {
        let log_ratio = match family {
            // The classifier does not search the reefer unit.
            ThreatFamily::Narcotics if has_packets => object_log_ratio(top_score).max(REEFER_PACKETS_RATIO.ln()),
            ThreatFamily::Narcotics | ThreatFamily::Explosives => object_log_ratio(top_score),
            _ => {
                let plausibility = |object: &Object| {
                    if object.could_be(family, analysis) {
                        1.0
                    } else {
                        ATYPICAL_FRACTION
                    }
                };
                let log_ratios = objects
                    .iter()
                    .take(TOP_WINDOWS_FOR_WEIGHTS)
                    .map(|object| site.log_ratio(object.score, plausibility(object)));
                log_ratios.fold(f64::MIN, f64::max)
            }
        };
        let visible_fraction = if fully_imaged { analysis.visible_fraction() } else { 0.0 };
        weights[family.index()] = Some(log_ratio_to_weight(if log_ratio < 0.0 {
            visible_fraction * log_ratio
        } else {
            log_ratio
        }));
    }
    let is_suspect = |object: &&Object| object_log_ratio(object.score) >= MARK_THRESHOLD;
    objects
        .iter()
        .filter(is_suspect)
        .for_each(|object| marks.add_object(object));
    (object_log_ratio(top_score) >= MARK_THRESHOLD).then(|| {
        let decibans = f64::from(log_ratio_to_weight(object_log_ratio(top_score))) / 1_000.0;
        let detail = detail!("image-object-unfamiliar", weight_db = Value::signed(decibans, 1));
        Finding::typed(FindingCode::ImageWeighed, ThreatFamily::Narcotics.as_str(), detail)
    })
}

/// Raises the model's weights for narcotics and explosives to the rule-based ones if the rules found an anomaly where
/// the model placed a mark. Such agreement is meaningful, because rules and model have different false positives. It is
/// needed because a model trained on simulated scans underrates soft objects in real scans. The returned finding
/// replaces the model's.
pub(super) fn corroborate_with_rules(
    analysis: &ImageAnalysis<'_>,
    weights: &mut ImageWeights,
    marks: &Marks<'_>,
) -> Option<Finding> {
    if analysis.load.dark_fraction > MAX_USABLE_DARK_FRACTION {
        return None;
    }
    let is_corroborated = |anomaly: &&Anomaly| {
        anomaly.excess_kg > 0.0
            && rules::is_suspect(anomaly, analysis)
            && marks.overlaps(analysis.scene.bounds_mm(&anomaly.window))
    };
    let corroborated: Vec<&Anomaly> = analysis
        .search_results
        .anomalies
        .iter()
        .filter(is_corroborated)
        .collect();
    let mut raised_weight = None;
    for family in [ThreatFamily::Narcotics, ThreatFamily::Explosives] {
        let rule_weight = log_ratio_to_weight(rules::log_ratio_for_anomalies(
            corroborated.iter().copied(),
            family,
            analysis,
        ));
        if rule_weight > weights[family.index()].unwrap_or(0).max(0) {
            weights[family.index()] = Some(rule_weight);
            raised_weight = Some(rule_weight);
        }
    }
    raised_weight.map(|rule_weight| {
        let decibans = f64::from(rule_weight) / 1_000.0;
        let detail = detail!("image-object-confirmed", weight_db = Value::signed(decibans, 1));
        Finding::typed(FindingCode::ImageWeighed, ThreatFamily::Narcotics.as_str(), detail)
    })
}

/// Restores the rule-based results for people and nuclear material, because the model for images exported with 8 bits
/// per pixel is not trained on those threats.
///
/// A human silhouette in a container declared empty retains its weight and mark. The nuclear weight may not be more
/// negative than the rule-based one, since an image can only show a shield and not the material itself.
pub(super) fn restore_rule_results(
    rule_weights: &ImageWeights,
    analysis: &ImageAnalysis<'_>,
    weights: &mut ImageWeights,
    marks: &mut Marks<'_>,
) {
    let (people, nuclear) = (ThreatFamily::People.index(), ThreatFamily::Nuclear.index());
    weights[nuclear] = weights[nuclear].max(Some(rule_weights[nuclear].unwrap_or(0).min(0)));
    let silhouettes = &analysis.search_results.silhouettes;
    if analysis.manifest.empty && !silhouettes.is_empty() {
        weights[people] = weights[people].max(rule_weights[people]);
        silhouettes
            .iter()
            .for_each(|silhouette| marks.add_silhouette(silhouette));
    }
}

/// Derives the weight for undeclared goods from the model's best object, if the container is declared empty and shows
/// no load. This replaces the weight of rule-based anomalies, whose marks are not shown.
pub(super) fn weigh_as_undeclared(analysis: &ImageAnalysis<'_>, weights: &mut ImageWeights) {
    if analysis.contents.as_ref().is_some_and(|contents| !contents.is_load()) {
        let object_weight = weights[ThreatFamily::Narcotics.index()]
            .map(|narcotics| narcotics + log_ratio_to_weight(SMALL_GOODS_FRACTION.ln()));
        let undeclared = &mut weights[ThreatFamily::Undeclared.index()];
        *undeclared = undeclared.map(|rule_weight| rule_weight.min(0)).max(object_weight);
    }
}

/// Compares the reefer unit, floor and end walls with their baselines. Marks any extra mass and raises the narcotics
/// weight to match.
pub(super) fn match_structures(
    baselines: &[StructureBaseline],
    analysis: &ImageAnalysis<'_>,
    weights: &mut ImageWeights,
    marks: &mut Marks<'_>,
) -> Vec<Finding> {
    let ImageAnalysis {
        grid, load, manifest, ..
    } = analysis;
    let locations = StructureLocation::locate_all(grid, load, manifest.empty);
    let is_expected = |baseline: &&StructureBaseline| match baseline.structure {
        Structure::ReeferUnit => load.reefer_unit_columns.is_some() || load.reefer_declared,
        Structure::Floor | Structure::EndWall => manifest.empty,
    };
    let finding = |baseline: &StructureBaseline| {
        let compare = |location: &StructureLocation<'_>| {
            let (added, log_ratio) = baseline.assess(&location.picture(analysis.scene.grey_depth))?;
            let block = Block {
                bounds_mm: location.bounds_mm(&added.window),
                areal_mass: added.areal_mass,
            };
            Some((block, log_ratio))
        };
        let (structure, name) = (baseline.structure, baseline.structure.to_detail());
        let compared = locations
            .iter()
            .filter(|part| part.structure == structure)
            .filter_map(compare);
        let Some((block, log_ratio)) = compared.max_by(|a, b| a.1.total_cmp(&b.1)) else {
            let detail = detail!("image-structure-not-located", structure = name);
            return Some(Finding::typed(FindingCode::InputNotWeighed, "image", detail));
        };
        (log_ratio >= STRUCTURE_THRESHOLD).then(|| {
            let narcotics = &mut weights[ThreatFamily::Narcotics.index()];
            *narcotics = (*narcotics).max(Some(log_ratio_to_weight(log_ratio)));
            marks.add_in_structure(structure, &block);
            let decibans = f64::from(log_ratio_to_weight(log_ratio)) / 1_000.0;
            let detail = detail!(
                "image-structure-excess-mass",
                structure = name,
                weight_db = Value::signed(decibans, 1)
            );
            Finding::typed(FindingCode::ImageWeighed, ThreatFamily::Narcotics.as_str(), detail)
        })
    };
    baselines.iter().filter(is_expected).filter_map(finding).collect()
}

/// Compares the load's appearance with the declared goods, and adds the result to the mass-based weight for undeclared
/// goods.
pub(super) fn match_goods(
    site: &SiteModelParts,
    analysis: &ImageAnalysis<'_>,
    signature: &LoadSignature,
    weights: &mut ImageWeights,
) -> Option<Finding> {
    if analysis.manifest.empty {
        return None;
    }
    let goods_matcher = site.goods.as_ref().ok_or_else(|| detail!("image-goods-untrained"));
    match goods_matcher.and_then(|goods_matcher| goods_matcher.assess(signature, analysis.manifest)) {
        Ok((log_ratio, finding)) => {
            let undeclared = weights[ThreatFamily::Undeclared.index()].get_or_insert(0);
            *undeclared = (*undeclared + log_ratio_to_weight(log_ratio)).clamp(-WEIGHT_CAP, WEIGHT_CAP);
            finding
        }
        Err(reason) => {
            let detail = detail!("image-goods-not-compared", reason);
            Some(Finding::typed(FindingCode::InputNotWeighed, "commodity_code", detail))
        }
    }
}
