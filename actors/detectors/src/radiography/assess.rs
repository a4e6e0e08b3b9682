//! Computes weights and findings for a located load, combining rules, a trained model and vendor reports.

mod by_site;
mod duct;
mod empty;
mod machinery;
mod marks;
pub(super) mod study;
mod unmodelled;
mod weighed;

use machinery::Machinery;
use marks::Marks;
use portcullis_domain::evidence::{Ability, ThreatFamily, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use study::Study;
use weighed::Weighed;

use super::anomaly::{self, greys::Greys, scene::Scene};
use super::features::Subject;
use super::goods::Declared;
use super::grid::Grid;
use super::load::Load;
use super::model::ImageModel;
use super::report::Opinion;
use super::signature::Signature;
use super::site::candidates::{self, Candidate};
use super::site::structure::{Mounting, Structure, StructurePicture};
use super::{
    Bounds, COVERAGE_CLEAR, COVERAGE_MIN, DARK_CLEAR, DARK_MAX, ImageWeighing, Look, RadiographyInterpreter, View,
    weigh,
};
use crate::interpretation::{Interpretation, WEIGHT_CAP, milli_decibans};

/// An image's weight for each threat family, in milli-decibans. `None` means no evidence.
type Own = [Option<i32>; 6];

impl RadiographyInterpreter {
    /// Assesses the pass against the manifest. The image only contributes once the pass has ended.
    pub fn interpret(&self, manifest: &Manifest) -> Interpretation {
        self.with_reports(self.passed.then(|| self.weigh_image(manifest)).flatten())
    }

    /// Assesses two containers on one trailer separately, from left to right. Returns `None` unless the pass has ended
    /// and shows two containers. [`Self::interpret`] returns the worse of the two.
    pub fn interpret_twins(&self, manifest: &Manifest) -> Option<[Interpretation; 2]> {
        let grid = self.grid.as_ref().filter(|_| self.passed)?;
        let load = Load::find(grid, self.view, manifest, &Declared::of(manifest))?;
        Some(load.twins(grid, self.view, manifest)?.map(|(grid, load)| {
            let weighed = self.weigh_container(&grid, &load, manifest, None);
            self.with_reports(Some(self.with_quality(weighed, &grid, &load)))
        }))
    }

    fn with_reports(&self, image: Option<Weighed>) -> Interpretation {
        let opinion = Opinion::of(&self.reports);
        let mut findings = opinion.findings;
        let (own, mut ability) = match image {
            Some(image) => {
                let seen = (image.own, image.ability.max(opinion.ability));
                findings.extend(image.into_findings());
                seen
            }
            None if self.passed && !self.reports.is_empty() => {
                let detail = "a threat report was received without its image";
                findings.push(Finding::new(FindingCode::ImageUnusable, "image", detail));
                (Own::default(), Ability::Shielded)
            }
            _ => (Own::default(), Ability::Shielded),
        };
        if let Some(why) = &self.why_refused {
            let detail = format!("{} strips were rejected; the first: {why}", self.strips_refused);
            findings.push(Finding::new(FindingCode::ImageUnusable, "image_strip", detail));
        }
        // A shielded view cannot rule out a threat, so its weights are never negative.
        let low = if ability == Ability::Shielded { 0 } else { -WEIGHT_CAP };
        let mut weights = Weights::ZERO;
        for family in ThreatFamily::ALL {
            // Both weights come from the same image, so take the maximum rather than the sum.
            let reported = opinion.log_ratios[family.index()].map(weight);
            if let Some(greater) = own[family.index()].max(reported) {
                weights = weights.with(family, greater.max(low));
            }
        }
        if matches!(self.weighing, ImageWeighing::Unreadable) {
            findings.push(Finding::new(
                FindingCode::ModelUnreadable,
                "image",
                "rules were used instead; upgrade all nodes to the same version, or retrain the model",
            ));
            ability = ability.max(Ability::Degraded);
        }
        Interpretation {
            weights,
            ability,
            findings,
        }
    }

    /// Extracts the image's features for training. Returns `None` unless the whole load was imaged.
    pub fn look(&self, manifest: &Manifest) -> Option<Look> {
        let declared = Declared::of(manifest);
        let grid = self.grid.as_ref()?;
        let load = Load::find(grid, self.view, manifest, &declared).filter(|load| self.saw_all(grid, load))?;
        let study = Study::of(grid, &load, self.view, Greys::of(grid, &load), manifest, &declared)?;
        Some(Look::of(&study))
    }

    /// Returns the image features and load signature for training a site model. Returns `None` if site models do not
    /// apply to this image.
    pub fn overview(&self, manifest: &Manifest) -> Option<(Look, Option<Signature>)> {
        let declared = Declared::of(manifest);
        let grid = self.grid.as_ref()?;
        let load = Load::find(grid, self.view, manifest, &declared).filter(|load| self.is_searchable(grid, load))?;
        let study = Study::of(
            grid,
            &load,
            self.view,
            Greys::by_values(grid, &load),
            manifest,
            &declared,
        )?;
        Some((Look::of(&study), self.signature(&study)))
    }

    /// Returns the windows that a site model would classify, filtered by `wanted`. Returns `None` if site models do not
    /// apply to this image.
    pub fn candidates(&self, manifest: &Manifest, wanted: &dyn Fn(Bounds) -> bool) -> Option<Vec<Candidate>> {
        let grid = self.grid.as_ref()?;
        let load = Load::find(grid, self.view, manifest, &Declared::of(manifest));
        let load = load.filter(|load| self.is_searchable(grid, load))?;
        let of = |grid: &Grid, load: &Load| {
            let scene = Scene::of(grid, load, self.view, Greys::by_values(grid, load), manifest)?;
            let found = candidates::find(grid, &scene, &anomaly::residual(&scene), wanted);
            Some(Vec::from_iter(found.into_iter().map(|(candidate, _)| candidate)))
        };
        match load.twins(grid, self.view, manifest) {
            Some([left, right]) => Some([of(&left.0, &left.1)?, of(&right.0, &right.1)?].concat()),
            None => of(grid, &load),
        }
    }

    /// Returns pictures of the container's structures for training a site model. The reefer unit is only included if a
    /// reefer is declared.
    pub fn structures(&self, manifest: &Manifest) -> Vec<StructurePicture> {
        let Some(grid) = &self.grid else { return Vec::new() };
        let load = Load::find(grid, self.view, manifest, &Declared::of(manifest));
        let Some(load) = load.filter(|load| self.is_searchable(grid, load)) else {
            return Vec::new();
        };
        let mut mountings = Mounting::all(grid, &load, manifest.empty);
        mountings.retain(|one| load.reefer_declared || one.structure != Structure::ReeferUnit);
        let greys = Greys::by_values(grid, &load);
        mountings.iter().map(|one| one.picture(greys)).collect()
    }

    /// Assesses the image, or returns `None` if it shows no load.
    fn weigh_image(&self, manifest: &Manifest) -> Option<Weighed> {
        let grid = self.grid.as_ref()?;
        let load = Load::find(grid, self.view, manifest, &Declared::of(manifest))?;
        let weighed = match load.twins(grid, self.view, manifest) {
            Some([left, right]) => Weighed::worse_of([
                self.weigh_container(&left.0, &left.1, manifest, Some("left")),
                self.weigh_container(&right.0, &right.1, manifest, Some("right")),
            ]),
            None => self.weigh_container(grid, &load, manifest, None),
        };
        Some(self.with_quality(weighed, grid, &load))
    }

    fn with_quality(&self, mut weighed: Weighed, grid: &Grid, load: &Load) -> Weighed {
        let mut findings = Vec::new();
        self.note_quality(grid, load, &mut findings);
        findings.append(&mut weighed.findings);
        Weighed { findings, ..weighed }
    }

    /// Assesses one container. `side` labels it if the trailer carries two.
    fn weigh_container(&self, grid: &Grid, load: &Load, manifest: &Manifest, side: Option<&str>) -> Weighed {
        let greys = match &self.weighing {
            ImageWeighing::Learned(model) if model.exports().unwrap_or(model).site().is_some() => {
                Greys::by_values(grid, load)
            }
            _ => Greys::of(grid, load),
        };
        let Some(study) = Study::of(grid, load, self.view, greys, manifest, &Declared::of(manifest)) else {
            return Weighed::UNSEEN;
        };
        let mut own = ThreatFamily::ALL.map(|family| weigh::by_rules(family, &study).map(weight));
        let (mut marks, mut findings) = (Marks::new(&study), Vec::new());
        match &self.weighing {
            ImageWeighing::Learned(model) => self.weigh_learned(model, &study, &mut own, &mut marks, &mut findings),
            ImageWeighing::Rules | ImageWeighing::Unreadable => mark_by_rules(&study, &mut marks),
        }
        unmodelled::search_blobs(&study, &mut own, &mut marks, &mut findings);
        unmodelled::search_duct(&study, &mut own, &mut marks, &mut findings);
        let marks = marks.details(side);
        findings.extend(about_the_whole(&study, marks.is_empty()));
        Weighed {
            own,
            ability: self.ability(grid, load),
            findings,
            marks,
        }
    }

    fn weigh_learned(
        &self,
        model: &ImageModel,
        study: &Study<'_>,
        own: &mut Own,
        marks: &mut Marks<'_>,
        findings: &mut Vec<Finding>,
    ) {
        let whole = self.saw_all(study.grid, study.load);
        let signature = self.signature(study);
        let exports = model.exports().filter(|_| study.scene.greys == Greys::Coarse);
        let searcher = exports.unwrap_or(model);
        match searcher.site().filter(|_| self.is_searchable(study.grid, study.load)) {
            Some(site) => match searcher.unlike(View::Side, &Look::of(study)) {
                None if exports.is_some() => {
                    let by_rules = *own;
                    let by_model = by_site::find_objects(site, study, whole, own, marks);
                    findings.extend(by_site::corroborate(study, own, marks).or(by_model));
                    by_site::keep_of_rules(&by_rules, study, own, marks);
                    by_site::weigh_as_undeclared(study, own);
                    mark_beside_the_search(study, marks);
                }
                None => {
                    findings.extend(by_site::find_objects(site, study, whole, own, marks));
                    findings.extend(by_site::match_structures(model.structures(), study, own, marks));
                    findings.extend(signature.and_then(|load| by_site::match_goods(site, study, &load, own)));
                    mark_beside_the_search(study, marks);
                }
                Some(why) => {
                    findings.push(Finding::new(FindingCode::ModelAbstained, "image", why));
                    mark_by_rules(study, marks);
                }
            },
            None => {
                mark_by_rules(study, marks);
                if whole {
                    ask(model, study, own, marks, findings);
                }
            }
        }
        findings.extend(signature.map(|load| load.finding()));
    }

    /// Returns whether a site model can search the image. It needs a side view with known container rows and enough
    /// coverage, but accepts dark or degraded images.
    fn is_searchable(&self, grid: &Grid, load: &Load) -> bool {
        let rows_known = grid.outlined() || grid.raster().stated_rows().is_some();
        self.view == View::Side && rows_known && load.coverage >= COVERAGE_MIN
    }

    /// Returns the load's signature if the image shows the whole load of a single container from the side.
    fn signature(&self, study: &Study<'_>) -> Option<Signature> {
        let comparable = self.view == View::Side && self.saw_all(study.grid, study.load) && study.load.mass_comparable;
        comparable.then(|| Signature::of(&study.scene, &study.residual))?
    }
}

fn weight(log_ratio: f64) -> i32 {
    milli_decibans(log_ratio, -WEIGHT_CAP, WEIGHT_CAP)
}

fn mark_by_rules(study: &Study<'_>, marks: &mut Marks<'_>) {
    if let Some(packets) = study.machinery.as_ref().and_then(Machinery::packets) {
        marks.in_machinery(packets);
    }
    // In a mostly unpenetrated load, the remaining anomalies are just edges.
    if study.load.dark_share > DARK_MAX {
        return;
    }
    let silhouettes = study.outliers.silhouettes.iter();
    silhouettes.for_each(|silhouette| marks.silhouette(silhouette));
    let anomalies = study.outliers.anomalies.iter();
    let suspect = anomalies.filter(|anomaly| weigh::is_suspect(anomaly, study));
    suspect.for_each(|anomaly| marks.anomaly(anomaly));
    if let Some(contents) = study.contents.as_ref().filter(|contents| contents.is_load()) {
        marks.load(contents);
    }
}

/// Adds the rule-based marks that a site model does not cover: packets in the reefer unit, and a load in a container
/// declared empty.
fn mark_beside_the_search(study: &Study<'_>, marks: &mut Marks<'_>) {
    if let Some(packets) = study.machinery.as_ref().and_then(Machinery::packets) {
        marks.in_machinery(packets);
    }
    if let Some(contents) = study.contents.as_ref().filter(|contents| contents.is_load()) {
        marks.load(contents);
    }
}

/// Replaces the rule-based weights with the model's, unless the model abstains.
fn ask(model: &ImageModel, study: &Study<'_>, own: &mut Own, marks: &mut Marks<'_>, findings: &mut Vec<Finding>) {
    let weighed = match model.weigh(study.scene.view, &Look::of(study)) {
        Ok(weighed) => weighed,
        Err(why) => return findings.push(Finding::new(FindingCode::ModelAbstained, "image", why)),
    };
    // The model needs a mass comparison to detect undeclared goods. Without it, keep the rule-based weight, which only
    // covers containers declared empty.
    let learned = |family| family != ThreatFamily::Undeclared || study.mass.is_some();
    for one in weighed.into_iter().filter(|one| learned(one.family)) {
        own[one.family.index()] = Some(one.weight);
        let Some((finding, subject)) = one.reason else { continue };
        findings.push(finding);
        let best = |denser: bool| {
            let mut anomalies = study.outliers.anomalies.iter();
            anomalies.find(|anomaly| (anomaly.excess_kg > 0.0) == denser)
        };
        match (subject, &study.machinery) {
            (Subject::Thicker | Subject::Thinner, _) => {
                best(subject == Subject::Thicker).inspect(|anomaly| marks.anomaly(anomaly));
            }
            (Subject::Machinery, Some(unit)) => marks.in_machinery(unit.packets().unwrap_or(unit.thickest())),
            _ => {}
        }
    }
}

/// Returns the finding, if any, about the total mass or about a container declared empty.
fn about_the_whole(study: &Study<'_>, unmarked: bool) -> Option<Finding> {
    let Study { load, manifest, .. } = study;
    if let Some(contents) = &study.contents {
        if contents.is_load() {
            let detail = format!("about {:.0} kg in the image", contents.kg);
            return Some(Finding::new(FindingCode::LoadInEmpty, "image", detail));
        }
        let whole = !load.cut_off && study.grid.row_counts(load.columns).lost == 0;
        let verified = unmarked && whole && load.coverage >= COVERAGE_CLEAR && load.dark_share <= 5.0 * DARK_CLEAR;
        let detail = match load.machinery {
            Some(_) => "no load and no object in the cargo space; this does not cover the reefer unit's machinery",
            None => "no load and no object in the cargo space",
        };
        return verified.then(|| Finding::new(FindingCode::EmptyVerified, "image", detail));
    }
    if load.mass_comparable && study::declared_kg(manifest).is_none() {
        let detail = "the manifest declares no mass to compare with the mass in the image";
        return Some(Finding::new(FindingCode::MassUnknown, "gross_mass_g", detail));
    }
    let mass = study.mass.as_ref().filter(|mass| mass.differs())?;
    let code = if mass.excess_kg > 0.0 {
        FindingCode::MassOverDeclared
    } else {
        FindingCode::MassUnderDeclared
    };
    let detail = format!(
        "{:.0} kg in the image, {:.0} kg declared for the scanned part, sigma {:.0} kg",
        load.goods_kg, mass.declared_kg, mass.sigma_kg
    );
    Some(Finding::new(code, "image", detail))
}
