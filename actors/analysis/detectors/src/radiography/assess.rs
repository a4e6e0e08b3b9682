//! Computes weights of evidence and findings for a located load, combining rules, a trained model and vendor reports.
//!
//! A trained model either scores the image as a whole, or is a site model: one that searches the image for objects. A
//! site model is trained on a site's own scans or on simulated ones. Marks are the image regions that are highlighted
//! for an officer.

pub(super) mod analysis;
mod assessment;
mod duct;
mod empty;
mod machinery;
mod marks;
mod site_model;
mod unmodelled;

use analysis::{ImageAnalysis, declared_kg};
use assessment::ImageAssessment;
use empty::Contents;
use machinery::Machinery;
use marks::Marks;
use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::evidence::{DetectionCapability, ThreatFamily, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;

use super::anomaly::{self, greys::GreyDepth, scene::Scene};
use super::features::FeatureGroup;
use super::goods::DeclaredGoods;
use super::grid::Grid;
use super::load::Load;
use super::model::ImageModel;
use super::report::VendorAssessment;
use super::signature::LoadSignature;
use super::site::candidates::{self, Candidate};
use super::site::structure::{Structure, StructureLocation, StructurePicture};
use super::size_type::SizeType;
use super::{
    Bounds, ImageFeatures, ImageScoring, MAX_CLEAR_DARK_FRACTION, MAX_USABLE_DARK_FRACTION, MIN_CLEAR_COVERAGE,
    MIN_USABLE_COVERAGE, RadiographyInterpreter, View, rules,
};
use crate::interpretation::{Interpretation, WEIGHT_CAP, milli_decibans};

/// An image's weight for each threat family, in milli-decibans. `None` means no evidence.
type ImageWeights = [Option<i32>; 6];

impl RadiographyInterpreter {
    /// Assesses the pass against the manifest. The image only contributes once the pass has ended.
    pub fn interpret(&self, manifest: &Manifest) -> Interpretation {
        self.merge_vendor_reports(self.finished.then(|| self.assess_image(manifest)).flatten())
    }

    /// Assesses two containers on one trailer separately, from left to right. Returns `None` unless the pass has ended
    /// and shows two containers. [`Self::interpret`] merges the two assessments, keeping the worse values.
    pub fn interpret_twins(&self, manifest: &Manifest) -> Option<[Interpretation; 2]> {
        let grid = self.grid.as_ref().filter(|_| self.finished)?;
        let load = Load::find(grid, self.view, manifest, &DeclaredGoods::from_manifest(manifest))?;
        Some(load.split_twins(grid, self.view, manifest)?.map(|(grid, load)| {
            let assessment = self.assess_container(&grid, &load, manifest, None);
            self.merge_vendor_reports(Some(self.add_quality_findings(assessment, &grid, &load)))
        }))
    }

    fn merge_vendor_reports(&self, image: Option<ImageAssessment>) -> Interpretation {
        let vendor = VendorAssessment::from_reports(&self.reports);
        let mut findings = vendor.findings;
        // `Shielded` means inconclusive. It is the worst and greatest value, so `max` picks the worse capability.
        let (image_weights, mut ability) = match image {
            Some(image) => {
                let result = (image.weights, image.ability.max(vendor.ability));
                findings.extend(image.into_findings());
                result
            }
            None if self.finished && !self.reports.is_empty() => {
                let detail = detail!("image-missing-for-report");
                findings.push(Finding::typed(FindingCode::ImageUnusable, "image", detail));
                (ImageWeights::default(), DetectionCapability::Shielded)
            }
            _ => (ImageWeights::default(), DetectionCapability::Shielded),
        };
        if let Some(reason) = &self.first_rejection {
            let detail = detail!("image-strips-rejected", count = self.strips_rejected, first = reason);
            findings.push(Finding::typed(FindingCode::ImageUnusable, "image_strip", detail));
        }
        // An inconclusive view cannot rule out a threat, so its weights are never negative.
        let min_weight = if ability == DetectionCapability::Shielded {
            0
        } else {
            -WEIGHT_CAP
        };
        let mut weights = Weights::ZERO;
        for family in ThreatFamily::ALL {
            // Our weight and the vendor's come from the same image, so take the maximum rather than the sum.
            let vendor_weight = vendor.log_ratios[family.index()].map(log_ratio_to_weight);
            if let Some(max_weight) = image_weights[family.index()].max(vendor_weight) {
                weights = weights.with_weight(family, max_weight.max(min_weight));
            }
        }
        if matches!(self.scoring, ImageScoring::Unreadable) {
            findings.push(Finding::typed(
                FindingCode::ModelUnreadable,
                "image",
                detail!("model-unreadable-rules-used"),
            ));
            ability = ability.max(DetectionCapability::Degraded);
        }
        Interpretation {
            weights,
            ability,
            findings,
        }
    }

    /// Extracts the image's features for training. Returns `None` unless the whole load was imaged.
    pub fn features(&self, manifest: &Manifest) -> Option<ImageFeatures> {
        let declared = DeclaredGoods::from_manifest(manifest);
        let grid = self.grid.as_ref()?;
        let load = Load::find(grid, self.view, manifest, &declared).filter(|load| self.is_fully_imaged(grid, load))?;
        let analysis = ImageAnalysis::new(
            grid,
            &load,
            self.view,
            GreyDepth::detect(grid, &load),
            manifest,
            &declared,
        )?;
        Some(ImageFeatures::extract(&analysis))
    }

    /// Returns the image features and load signature for training a site model. Returns `None` if site models do not
    /// apply to this image.
    pub fn site_features(&self, manifest: &Manifest) -> Option<(ImageFeatures, Option<LoadSignature>)> {
        let declared = DeclaredGoods::from_manifest(manifest);
        let grid = self.grid.as_ref()?;
        let load = Load::find(grid, self.view, manifest, &declared).filter(|load| self.is_searchable(grid, load))?;
        let analysis = ImageAnalysis::new(
            grid,
            &load,
            self.view,
            GreyDepth::detect_for_site_model(grid, &load),
            manifest,
            &declared,
        )?;
        Some((ImageFeatures::extract(&analysis), self.signature(&analysis)))
    }

    /// Returns the windows that a site model would classify, filtered by `should_include`. Returns `None` if site
    /// models do not apply to this image.
    pub fn candidates(&self, manifest: &Manifest, should_include: &dyn Fn(Bounds) -> bool) -> Option<Vec<Candidate>> {
        let grid = self.grid.as_ref()?;
        let load = Load::find(grid, self.view, manifest, &DeclaredGoods::from_manifest(manifest));
        let load = load.filter(|load| self.is_searchable(grid, load))?;
        let search = |grid: &Grid, load: &Load| {
            let scene = Scene::new(
                grid,
                load,
                self.view,
                GreyDepth::detect_for_site_model(grid, load),
                manifest,
            )?;
            let found = candidates::find(grid, &scene, &anomaly::residual(&scene), should_include);
            Some(Vec::from_iter(found.into_iter().map(|(candidate, _)| candidate)))
        };
        match load.split_twins(grid, self.view, manifest) {
            Some([left, right]) => Some([search(&left.0, &left.1)?, search(&right.0, &right.1)?].concat()),
            None => search(grid, &load),
        }
    }

    /// Returns pictures of the container's structures for training a site model. The reefer unit is only included if a
    /// reefer is declared.
    pub fn structure_pictures(&self, manifest: &Manifest) -> Vec<StructurePicture> {
        let Some(grid) = &self.grid else { return Vec::new() };
        let load = Load::find(grid, self.view, manifest, &DeclaredGoods::from_manifest(manifest));
        let Some(load) = load.filter(|load| self.is_searchable(grid, load)) else {
            return Vec::new();
        };
        let mut locations = StructureLocation::locate_all(grid, &load, manifest.empty);
        locations.retain(|location| load.reefer_declared || location.structure != Structure::ReeferUnit);
        let grey_depth = GreyDepth::detect_for_site_model(grid, &load);
        locations.iter().map(|location| location.picture(grey_depth)).collect()
    }

    /// Assesses the image, or returns `None` if it shows no load.
    fn assess_image(&self, manifest: &Manifest) -> Option<ImageAssessment> {
        let grid = self.grid.as_ref()?;
        let load = Load::find(grid, self.view, manifest, &DeclaredGoods::from_manifest(manifest))?;
        let assessment = match load.split_twins(grid, self.view, manifest) {
            Some([left, right]) => ImageAssessment::worse_of([
                self.assess_container(
                    &left.0,
                    &left.1,
                    manifest,
                    Some(&detail!("image-mark-in-left-container")),
                ),
                self.assess_container(
                    &right.0,
                    &right.1,
                    manifest,
                    Some(&detail!("image-mark-in-right-container")),
                ),
            ]),
            None => self.assess_container(grid, &load, manifest, None),
        };
        Some(self.add_quality_findings(assessment, grid, &load))
    }

    fn add_quality_findings(&self, mut assessment: ImageAssessment, grid: &Grid, load: &Load) -> ImageAssessment {
        let mut findings = Vec::new();
        self.report_quality(grid, load, &mut findings);
        findings.append(&mut assessment.findings);
        ImageAssessment { findings, ..assessment }
    }

    /// Assesses one container. `side` labels it if the trailer carries two.
    fn assess_container(
        &self,
        grid: &Grid,
        load: &Load,
        manifest: &Manifest,
        side: Option<&Detail>,
    ) -> ImageAssessment {
        let grey_depth = match &self.scoring {
            ImageScoring::Learned(model) if model.export_model().unwrap_or(model).site_parts().is_some() => {
                GreyDepth::detect_for_site_model(grid, load)
            }
            _ => GreyDepth::detect(grid, load),
        };
        let declared = DeclaredGoods::from_manifest(manifest);
        let Some(analysis) = ImageAnalysis::new(grid, load, self.view, grey_depth, manifest, &declared) else {
            return ImageAssessment::INCONCLUSIVE;
        };
        let mut weights =
            ThreatFamily::ALL.map(|family| rules::family_log_ratio(family, &analysis).map(log_ratio_to_weight));
        let (mut marks, mut findings) = (Marks::new(&analysis), Vec::new());
        match &self.scoring {
            ImageScoring::Learned(model) => self.apply_model(model, &analysis, &mut weights, &mut marks, &mut findings),
            ImageScoring::Rules | ImageScoring::Unreadable => mark_by_rules(&analysis, &mut marks),
        }
        self.search_as_exported(&analysis, &declared, &mut weights, &mut marks, &mut findings);
        unmodelled::search_blobs(&analysis, &mut weights, &mut marks, &mut findings);
        unmodelled::search_duct(&analysis, &mut weights, &mut marks, &mut findings);
        let marks = marks.into_descriptions(side);
        findings.extend(missing_load_finding(&analysis).or_else(|| whole_load_finding(&analysis, marks.is_empty())));
        ImageAssessment {
            weights,
            ability: self.ability(grid, load),
            findings,
            marks,
        }
    }

    /// Runs the search for 8-bit images on an image with more bits, and adds the objects that it finds. Only that search
    /// copes with the clutter of real loads.
    fn search_as_exported(
        &self,
        fine: &ImageAnalysis<'_>,
        declared: &DeclaredGoods,
        weights: &mut ImageWeights,
        marks: &mut Marks<'_>,
        findings: &mut Vec<Finding>,
    ) -> Option<()> {
        let ImageScoring::Learned(model) = &self.scoring else {
            return None;
        };
        let (grid, load) = (fine.grid, fine.load);
        let applies = fine.scene.grey_depth == GreyDepth::Fine && self.is_searchable(grid, load);
        let export_model = model.export_model().filter(|_| applies)?;
        let coarse = ImageAnalysis::new(grid, load, self.view, GreyDepth::Coarse, fine.manifest, declared)?;
        let abstains = export_model
            .abstention_reason(View::Side, &ImageFeatures::extract(&coarse))
            .is_some();
        let site = export_model.site_parts().filter(|_| !abstains)?;
        let (mut found, mut found_marks) = (ImageWeights::default(), Marks::new(&coarse));
        let unfamiliar = site_model::find_objects(site, &coarse, false, &mut found, &mut found_marks);
        let finding = site_model::corroborate_with_rules(&coarse, &mut found, &found_marks).or(unfamiliar)?;
        for (weight, found) in weights.iter_mut().zip(found).filter(|(_, found)| *found > Some(0)) {
            *weight = found.max(*weight);
        }
        marks.append(found_marks);
        findings.push(finding);
        Some(())
    }

    fn apply_model(
        &self,
        model: &ImageModel,
        analysis: &ImageAnalysis<'_>,
        weights: &mut ImageWeights,
        marks: &mut Marks<'_>,
        findings: &mut Vec<Finding>,
    ) {
        let fully_imaged = self.is_fully_imaged(analysis.grid, analysis.load);
        let signature = self.signature(analysis);
        // A model may embed a separate site model for images that were exported with only 8 bits per pixel.
        let export_model = model
            .export_model()
            .filter(|_| analysis.scene.grey_depth == GreyDepth::Coarse);
        let search_model = export_model.unwrap_or(model);
        match search_model
            .site_parts()
            .filter(|_| self.is_searchable(analysis.grid, analysis.load))
        {
            Some(site) => {
                match search_model.abstention_reason(View::Side, &ImageFeatures::extract(analysis)) {
                    None if export_model.is_some() => {
                        let rule_weights = *weights;
                        let model_finding = site_model::find_objects(site, analysis, fully_imaged, weights, marks);
                        findings.extend(site_model::corroborate_with_rules(analysis, weights, marks).or(model_finding));
                        site_model::restore_rule_results(&rule_weights, analysis, weights, marks);
                        site_model::weigh_as_undeclared(analysis, weights);
                        mark_machinery_and_load(analysis, marks);
                    }
                    None => {
                        findings.extend(site_model::find_objects(site, analysis, fully_imaged, weights, marks));
                        findings.extend(site_model::match_structures(
                            model.structure_baselines(),
                            analysis,
                            weights,
                            marks,
                        ));
                        findings.extend(signature.and_then(|load_signature| {
                            site_model::match_goods(site, analysis, &load_signature, weights)
                        }));
                        mark_machinery_and_load(analysis, marks);
                    }
                    Some(reason) => {
                        findings.push(Finding::typed(FindingCode::ModelAbstained, "image", reason));
                        mark_by_rules(analysis, marks);
                    }
                }
            }
            None => {
                mark_by_rules(analysis, marks);
                if fully_imaged {
                    apply_whole_image_model(model, analysis, weights, marks, findings);
                }
            }
        }
        findings.extend(signature.map(|load_signature| load_signature.finding()));
    }

    /// Returns whether a site model can search the image. It needs a side view that covers enough of the load and in
    /// which the container's rows are known, but accepts dark or degraded images.
    fn is_searchable(&self, grid: &Grid, load: &Load) -> bool {
        let rows_known = grid.is_located() || grid.raster().reported_rows().is_some();
        self.view == View::Side && rows_known && load.coverage >= MIN_USABLE_COVERAGE
    }

    /// Returns the load's signature if the image shows the whole load of a single container from the side.
    fn signature(&self, analysis: &ImageAnalysis<'_>) -> Option<LoadSignature> {
        let comparable = self.view == View::Side
            && self.is_fully_imaged(analysis.grid, analysis.load)
            && analysis.load.mass_comparable;
        comparable.then(|| LoadSignature::from_scene(&analysis.scene, &analysis.residual))?
    }
}

fn log_ratio_to_weight(log_ratio: f64) -> i32 {
    milli_decibans(log_ratio, -WEIGHT_CAP, WEIGHT_CAP)
}

fn mark_by_rules(analysis: &ImageAnalysis<'_>, marks: &mut Marks<'_>) {
    if let Some(packets) = analysis.machinery.as_ref().and_then(Machinery::suspected_packets) {
        marks.add_in_machinery(packets);
    }
    // If the beam fails to penetrate much of the load, any anomalies that are found are just edges.
    if analysis.load.dark_fraction > MAX_USABLE_DARK_FRACTION {
        return;
    }
    let silhouettes = analysis.search_results.silhouettes.iter();
    silhouettes.for_each(|silhouette| marks.add_silhouette(silhouette));
    let anomalies = analysis.search_results.anomalies.iter();
    let suspect = anomalies.filter(|anomaly| rules::is_suspect(anomaly, analysis));
    suspect.for_each(|anomaly| marks.add_anomaly(anomaly));
    if let Some(contents) = analysis.contents.as_ref().filter(|contents| contents.is_load()) {
        marks.add_load(contents);
    }
}

/// Adds the rule-based marks that a site model does not cover: packets in the reefer unit, and a load in a container
/// declared empty.
fn mark_machinery_and_load(analysis: &ImageAnalysis<'_>, marks: &mut Marks<'_>) {
    if let Some(packets) = analysis.machinery.as_ref().and_then(Machinery::suspected_packets) {
        marks.add_in_machinery(packets);
    }
    if let Some(contents) = analysis.contents.as_ref().filter(|contents| contents.is_load()) {
        marks.add_load(contents);
    }
}

/// Replaces the rule-based weights with the model's, unless the model abstains.
fn apply_whole_image_model(
    model: &ImageModel,
    analysis: &ImageAnalysis<'_>,
    weights: &mut ImageWeights,
    marks: &mut Marks<'_>,
    findings: &mut Vec<Finding>,
) {
    let scores = match model.score_families(analysis.scene.view, &ImageFeatures::extract(analysis)) {
        Ok(scores) => scores,
        Err(reason) => return findings.push(Finding::typed(FindingCode::ModelAbstained, "image", reason)),
    };
    // The model needs a mass comparison to detect undeclared goods. Without it, keep the rule-based weight, which only
    // covers containers declared empty.
    let uses_model = |family| family != ThreatFamily::Undeclared || analysis.mass_comparison.is_some();
    for score in scores.into_iter().filter(|score| uses_model(score.family)) {
        weights[score.family.index()] = Some(score.weight);
        let Some((finding, group)) = score.explanation else {
            continue;
        };
        findings.push(finding);
        let best_anomaly = |denser: bool| {
            let mut anomalies = analysis.search_results.anomalies.iter();
            anomalies.find(|anomaly| (anomaly.excess_kg > 0.0) == denser)
        };
        match (group, &analysis.machinery) {
            (FeatureGroup::Denser | FeatureGroup::Lighter, _) => {
                best_anomaly(group == FeatureGroup::Denser).inspect(|anomaly| marks.add_anomaly(anomaly));
            }
            (FeatureGroup::Machinery, Some(unit)) => {
                marks.add_in_machinery(unit.suspected_packets().unwrap_or(unit.thickest_block()))
            }
            _ => {}
        }
    }
}

/// Returns a finding if the container looks empty, although its declared goods could not be overlooked.
fn missing_load_finding(analysis: &ImageAnalysis<'_>) -> Option<Finding> {
    let (scene, load) = (&analysis.scene, analysis.load);
    let is_whole = load.mass_comparable && !load.truncated && !load.lacks_rows && load.coverage >= MIN_CLEAR_COVERAGE;
    let is_box = !SizeType(&analysis.manifest.size_type).may_be_low();
    let declared_kg = declared_kg(analysis.manifest).filter(|_| is_whole && is_box && scene.view == View::Side)?;
    Contents::lacks_load(scene, load, declared_kg).then(|| {
        let detail = detail!(
            "image-empty-but-declared-full",
            declared_kg = Value::fixed(declared_kg, 0)
        );
        Finding::typed(FindingCode::MassUnderDeclared, "image", detail)
    })
}

/// Returns the finding, if any, about the total mass or about a container declared empty.
fn whole_load_finding(analysis: &ImageAnalysis<'_>, has_no_marks: bool) -> Option<Finding> {
    let load = analysis.load;
    if let Some(contents) = &analysis.contents {
        if contents.is_load() {
            let detail = detail!("image-load-in-empty", mass_kg = Value::fixed(contents.kg, 0));
            return Some(Finding::typed(FindingCode::LoadInEmpty, "image", detail));
        }
        let complete = !load.truncated && analysis.grid.row_counts(load.columns).lost == 0;
        let verified = has_no_marks
            && complete
            && load.coverage >= MIN_CLEAR_COVERAGE
            && load.dark_fraction <= 5.0 * MAX_CLEAR_DARK_FRACTION;
        let detail = match load.reefer_unit_columns {
            Some(_) => detail!("image-empty-except-reefer-unit"),
            None => detail!("image-empty"),
        };
        return verified.then(|| Finding::typed(FindingCode::EmptyVerified, "image", detail));
    }
    if load.mass_comparable && analysis.mass_comparison.is_none() {
        let detail = detail!("image-declared-mass-missing");
        return Some(Finding::typed(FindingCode::MassUnknown, "gross_mass_g", detail));
    }
    let mass = analysis.mass_comparison.as_ref().filter(|mass| mass.is_significant())?;
    let code = if mass.excess_kg > 0.0 {
        FindingCode::MassOverDeclared
    } else {
        FindingCode::MassUnderDeclared
    };
    let detail = detail!(
        "image-mass-differs",
        measured_kg = Value::fixed(load.goods_kg, 0),
        declared_kg = Value::fixed(mass.declared_kg, 0),
        sigma_kg = Value::fixed(mass.sigma_kg, 0)
    );
    Some(Finding::typed(code, "image", detail))
}
