//! Applies a site model to an image, producing weights, marks and findings.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::finding::{Finding, FindingCode};

use super::machinery::Block;
use super::marks::Marks;
use super::study::Study;
use super::{Own, weight};
use crate::interpretation::WEIGHT_CAP;
use crate::radiography::DARK_MAX;
use crate::radiography::anomaly::Anomaly;
use crate::radiography::anomaly::field::{Window, quantile};
use crate::radiography::signature::Signature;
use crate::radiography::site::structure::{Mounting, Structure};
use crate::radiography::site::structure_match::StructureMatch;
use crate::radiography::site::{SiteParts, candidates};
use crate::radiography::weigh::{self, RATIO_PACKETS};

/// The minimum natural-log likelihood ratio for marking an object. Equals 0.5 dB, the lowest threshold that
/// commissioning sets.
const MARKED: f64 = 0.115;
/// The minimum natural-log likelihood ratio for reporting extra mass in a structure. Equals 1 dB.
const ADDED: f64 = 0.23;
/// The number of top windows used for family weights and for marks, respectively. One object spans many windows.
const BEST: (usize, usize) = (12, 48);
/// The fraction of a family's objects with an atypical size or thickness, for example because they are only partly
/// visible.
const UNLIKE: f64 = 0.03;
/// The fraction of undeclared goods in containers declared empty that are too small to count as a load.
const NO_LOAD: f64 = 0.2;
/// The minimum contrasts of a weapon and of a shield for nuclear material, in g/cm².
const WEAPON_MIN: f32 = 10.0;
const SHIELD_MIN: f32 = 55.0;
/// The minimum contrast of a shield that the beam does not penetrate, in g/cm².
const OPAQUE_MIN: f32 = 30.0;
/// A person's minimum area in cm² and maximum contrast in g/cm².
const BODY: (f64, f32) = (1_500.0, 45.0);

/// A classified window and its mass in excess of the prediction.
pub(super) struct Object {
    pub(super) window: Window,
    score: f64,
    /// Areal mass of the object's thicker part in excess of the predicted goods (`background`). Both are in g/cm².
    pub(super) contrast: f32,
    pub(super) around: f32,
    pub(super) kg: f64,
    /// The beam did not penetrate a quarter or more of the window.
    pub(super) opaque: bool,
}

impl Object {
    fn of(study: &Study<'_>, score: f64, window: Window) -> Self {
        let Study { scene, residual, .. } = study;
        let mut added: Vec<f32> = window.cells().map(|(column, row)| residual.at(column, row)).collect();
        let likes = window
            .cells()
            .map(|(column, row)| scene.mass.at(column, row) - residual.at(column, row));
        let dark = window.cells().filter(|cell| scene.is_dark(study.grid, *cell)).count();
        Self {
            score,
            kg: f64::from(added.iter().sum::<f32>().max(0.0)) * scene.cell_cm2() / 1_000.0,
            contrast: quantile(&mut added, 0.8).max(0.0),
            around: quantile(&mut likes.collect::<Vec<_>>(), 0.5),
            opaque: 4 * dark >= added.len(),
            window,
        }
    }

    /// Returns whether the size and thickness are plausible for `family`. An image cannot identify the contents or
    /// wrapping of packets, so the other families always match.
    fn could_be(&self, family: ThreatFamily, study: &Study<'_>) -> bool {
        let area_cm2 = (self.window.columns.len() * self.window.rows.len()) as f64 * study.scene.cell_cm2();
        match family {
            ThreatFamily::Weapons => self.contrast >= WEAPON_MIN,
            ThreatFamily::Nuclear => self.contrast >= if self.opaque { OPAQUE_MIN } else { SHIELD_MIN },
            ThreatFamily::People => area_cm2 >= BODY.0 && self.contrast <= BODY.1,
            _ => true,
        }
    }
}

/// Replaces the rule-based weights for hidden objects with the model's, and marks the objects. Weights can only be
/// negative if the load is `fully_imaged`.
pub(super) fn find_objects(
    site: &SiteParts,
    study: &Study<'_>,
    whole: bool,
    own: &mut Own,
    marks: &mut Marks<'_>,
) -> Option<Finding> {
    let found = candidates::find(study.grid, &study.scene, &study.residual, &|_| true);
    let best = site.classifier.best(found, BEST.1).into_iter();
    let any_object = |score: f64| site.log_ratio(score, 1.0).max(site.by_rank(score));
    let best = best
        .enumerate()
        .filter(|(rank, (score, _))| *rank < BEST.0 || any_object(*score) >= MARKED);
    let objects: Vec<Object> = best
        .map(|(_, (score, window))| Object::of(study, score, window))
        .collect();
    let top = objects.first()?.score;
    let packets = study.machinery.as_ref().is_some_and(|unit| unit.packets().is_some());
    for family in ThreatFamily::ALL
        .into_iter()
        .filter(|family| *family != ThreatFamily::Undeclared)
    {
        let log_ratio = match family {
            // The classifier does not search the reefer unit.
            ThreatFamily::Narcotics if packets => any_object(top).max(RATIO_PACKETS.ln()),
            ThreatFamily::Narcotics | ThreatFamily::Explosives => any_object(top),
            _ => {
                let fit = |object: &Object| if object.could_be(family, study) { 1.0 } else { UNLIKE };
                let each = objects
                    .iter()
                    .take(BEST.0)
                    .map(|object| site.log_ratio(object.score, fit(object)));
                each.fold(f64::MIN, f64::max)
            }
        };
        let seen = if whole { study.seen() } else { 0.0 };
        own[family.index()] = Some(weight(if log_ratio < 0.0 { seen * log_ratio } else { log_ratio }));
    }
    let suspect = |object: &&Object| any_object(object.score) >= MARKED;
    objects.iter().filter(suspect).for_each(|object| marks.object(object));
    (any_object(top) >= MARKED).then(|| {
        let decibans = f64::from(weight(any_object(top))) / 1_000.0;
        let detail = format!("an object that the model's honest scans do not show: {decibans:+.1} dB");
        Finding::new(FindingCode::ImageWeighed, ThreatFamily::Narcotics.as_str(), detail)
    })
}

/// Takes the higher weight where a rule-based anomaly overlaps one of the model's marks. Rules and model have different
/// false positives, and a model trained on simulated scans underrates soft objects in real scans. The returned finding
/// replaces the model's.
pub(super) fn corroborate(study: &Study<'_>, own: &mut Own, marks: &Marks<'_>) -> Option<Finding> {
    if study.load.dark_share > DARK_MAX {
        return None;
    }
    let agrees = |anomaly: &&Anomaly| {
        anomaly.excess_kg > 0.0
            && weigh::is_suspect(anomaly, study)
            && marks.overlaps(study.scene.bounds_mm(&anomaly.window))
    };
    let agreed: Vec<&Anomaly> = study.outliers.anomalies.iter().filter(agrees).collect();
    let mut raised = None;
    for family in [ThreatFamily::Narcotics, ThreatFamily::Explosives] {
        let by_rules = weight(weigh::by_anomalies_among(agreed.iter().copied(), family, study));
        if by_rules > own[family.index()].unwrap_or(0).max(0) {
            own[family.index()] = Some(by_rules);
            raised = Some(by_rules);
        }
    }
    raised.map(|by_rules| {
        let decibans = f64::from(by_rules) / 1_000.0;
        let detail = format!("an object that the model and the rules both find: {decibans:+.1} dB");
        Finding::new(FindingCode::ImageWeighed, ThreatFamily::Narcotics.as_str(), detail)
    })
}

/// Restores the rule-based results that the model for 8-bit exports is not trained on. A silhouette in a container
/// declared empty retains its weight and mark. A negative nuclear weight is limited to that of the rules, since only a
/// shield would be visible.
pub(super) fn keep_of_rules(by_rules: &Own, study: &Study<'_>, own: &mut Own, marks: &mut Marks<'_>) {
    let (people, nuclear) = (ThreatFamily::People.index(), ThreatFamily::Nuclear.index());
    own[nuclear] = own[nuclear].max(Some(by_rules[nuclear].unwrap_or(0).min(0)));
    let silhouettes = &study.outliers.silhouettes;
    if study.manifest.empty && !silhouettes.is_empty() {
        own[people] = own[people].max(by_rules[people]);
        silhouettes.iter().for_each(|silhouette| marks.silhouette(silhouette));
    }
}

/// Derives the weight for undeclared goods from the model's best object, if the container is declared empty and shows
/// no load. This replaces the weight of rule-based anomalies, whose marks are not shown.
pub(super) fn weigh_as_undeclared(study: &Study<'_>, own: &mut Own) {
    if study.contents.as_ref().is_some_and(|contents| !contents.is_load()) {
        let by_object = own[ThreatFamily::Narcotics.index()].map(|any| any + weight(NO_LOAD.ln()));
        let undeclared = &mut own[ThreatFamily::Undeclared.index()];
        *undeclared = undeclared.map(|by_rules| by_rules.min(0)).max(by_object);
    }
}

/// Compares the reefer unit, floor and end walls with their baselines. Marks any extra mass and raises the narcotics
/// weight to match.
pub(super) fn match_structures(
    known: &[StructureMatch],
    study: &Study<'_>,
    own: &mut Own,
    marks: &mut Marks<'_>,
) -> Vec<Finding> {
    let Study {
        grid, load, manifest, ..
    } = study;
    let mountings = Mounting::all(grid, load, manifest.empty);
    let is_expected = |honest: &&StructureMatch| match honest.structure {
        Structure::ReeferUnit => load.machinery.is_some() || load.reefer_declared,
        Structure::Floor | Structure::EndWall => manifest.empty,
    };
    let finding = |honest: &StructureMatch| {
        let compare = |mounting: &Mounting<'_>| {
            let (added, log_ratio) = honest.weigh(&mounting.picture(study.scene.greys))?;
            let block = Block {
                bounds_mm: mounting.bounds_mm(&added.window),
                areal: added.areal,
            };
            Some((block, log_ratio))
        };
        let (structure, name) = (honest.structure, honest.structure.name());
        let compared = mountings
            .iter()
            .filter(|one| one.structure == structure)
            .filter_map(compare);
        let Some((block, log_ratio)) = compared.max_by(|a, b| a.1.total_cmp(&b.1)) else {
            let detail = format!("the {name} was not located, so it was not compared with this site's honest ones");
            return Some(Finding::new(FindingCode::InputNotWeighed, "image", detail));
        };
        (log_ratio >= ADDED).then(|| {
            let narcotics = &mut own[ThreatFamily::Narcotics.index()];
            *narcotics = (*narcotics).max(Some(weight(log_ratio)));
            marks.in_structure(structure, &block);
            let decibans = f64::from(weight(log_ratio)) / 1_000.0;
            let detail = format!("mass that this site's honest {name}s do not have: {decibans:+.1} dB");
            Finding::new(FindingCode::ImageWeighed, ThreatFamily::Narcotics.as_str(), detail)
        })
    };
    known.iter().filter(is_expected).filter_map(finding).collect()
}

/// Compares the load's appearance with the declared goods, and adds the result to the mass-based weight for undeclared
/// goods.
pub(super) fn match_goods(site: &SiteParts, study: &Study<'_>, load: &Signature, own: &mut Own) -> Option<Finding> {
    if study.manifest.empty {
        return None;
    }
    let goods = site
        .goods
        .as_ref()
        .ok_or_else(|| "the model has too few scans with an HS heading".to_owned());
    match goods.and_then(|goods| goods.weigh(load, study.manifest)) {
        Ok((log_ratio, finding)) => {
            let undeclared = own[ThreatFamily::Undeclared.index()].get_or_insert(0);
            *undeclared = (*undeclared + weight(log_ratio)).clamp(-WEIGHT_CAP, WEIGHT_CAP);
            finding
        }
        Err(why) => {
            let detail = format!("the image was not compared with the declared goods: {why}");
            Some(Finding::new(FindingCode::InputNotWeighed, "commodity_code", detail))
        }
    }
}
