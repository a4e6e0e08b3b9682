//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use std::ops::Range;
use std::sync::Arc;

use portcullis_domain::evidence::{DetectionCapability, Modality, ThreatFamily};
use portcullis_domain::finding::Finding;
use portcullis_domain::id::{Digest, SampleNo};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::policy::Policy;
use portcullis_domain::reading::{DetectorDescription, ImageStrip, NqrWaveform, ReadingContent};
use portcullis_domain::version::Version;

use crate::algorithm::{Cause, Failure, Image, Input};
use crate::manifest::ManifestModels;
use crate::n42::{RadiationRecord, Sample, SampleClass};
use crate::nqr::{LineTable, LineTableError, PackageCheck};
use crate::radiation::spectral::explain::Explanation;
use crate::radiation::spectral::fit::{Fit, Observation};
use crate::radiation::spectral::nuclides::NuclideClass;
use crate::radiation::spectral::rebinning::Rebinning;
use crate::radiation::spectral::response::Detector;
use crate::radiation::spectral::slices::Slice;
use crate::radiation::spectral::slices::SpectralBackground;
use crate::radiation::spectral::templates::Shielding;
use crate::radiation::{Background, BackgroundOrigin};
use crate::radiography::{
    GoodsBaseline, ImageFeatures, ImageModel, ImageScoring, LoadSignature, RadiographyInterpreter, SiteModelParts,
    Structure, StructurePicture, View,
};
use crate::risk::{DeclaredItem, Field, InvalidModel, PriceTable, RiskModel, TrainingData};
use crate::{Interpretation, Interpreter, LearnedModel, LearnedModels, Trajectory};

#[doc(hidden)]
pub use crate::DeclaredContainer as Declared;

#[doc(hidden)]
impl Image {
    pub fn of(strips: &[&ImageStrip], view: View, manifest: &Manifest) -> Result<Self, String> {
        Self::from_strips(strips, view, manifest)
    }
}

#[doc(hidden)]
impl Input {
    pub fn takes(content: &ReadingContent) -> bool {
        Self::accepts_reading(content)
    }
    pub fn of(readings: &[ReadingContent], modality: Modality, manifest: &Manifest) -> Result<Self, Failure> {
        Self::from_readings(readings, modality, manifest)
    }
}

#[doc(hidden)]
impl Cause {
    pub fn because(self, detail: impl Into<String>) -> Failure {
        self.with_detail(detail)
    }
}

#[doc(hidden)]
impl Interpreter {
    pub fn weighing_images(self, scoring: ImageScoring) -> Self {
        self.with_image_scoring(scoring)
    }
    pub fn take_prelude(&mut self, content: &ReadingContent) {
        self.push_background(content)
    }
}

#[doc(hidden)]
impl LearnedModel {
    pub fn since(&self) -> Version {
        self.min_version()
    }
}

#[doc(hidden)]
impl LearnedModels {
    pub fn of(policy: &Policy, find: impl Fn(&Digest) -> Option<LearnedModel>) -> Self {
        Self::for_policy(policy, find)
    }
}

#[doc(hidden)]
impl ManifestModels {
    pub fn with(self, family: ThreatFamily, model: Option<Arc<RiskModel>>) -> Self {
        self.with_model(family, model)
    }
}

#[doc(hidden)]
impl RadiationRecord {
    pub fn of_class(&self, class: SampleClass) -> impl Iterator<Item = &Sample> {
        self.samples_of_class(class)
    }

    pub fn passes(&self) -> usize {
        self.pass_count()
    }
}

#[doc(hidden)]
impl PackageCheck {
    pub fn of(readings: &[NqrWaveform], table: &LineTable, manifest: &Manifest) -> Self {
        Self::from_readings(readings, table, manifest)
    }
}

#[doc(hidden)]
impl LineTable {
    pub fn extended(file: &[u8]) -> Result<Self, LineTableError> {
        Self::built_in_extended_with(file)
    }
}

#[doc(hidden)]
impl SpectralBackground {
    pub fn of(slice: Slice, gross: Option<Background>, origin: BackgroundOrigin) -> Option<Self> {
        Self::from_slice(slice, gross, origin)
    }
    pub fn common(&self, slice: &Slice) -> std::ops::Range<usize> {
        self.common_bins(slice)
    }
    pub fn gross(&self) -> Option<&Background> {
        self.gross_background()
    }
}

#[doc(hidden)]
impl Explanation {
    pub fn alarms(&self) -> bool {
        self.raises_alarm()
    }
    pub fn names(&self, nuclide: &str) -> bool {
        self.identifies(nuclide)
    }
}

#[doc(hidden)]
impl<'t> Observation<'t> {
    pub fn gross(&self) -> f64 {
        self.gross_counts()
    }
    pub fn background(&self) -> Fit {
        self.fit_background()
    }
}

#[doc(hidden)]
impl Rebinning {
    pub fn covered(&self) -> Range<usize> {
        self.covered_bins()
    }
}

#[doc(hidden)]
impl Detector {
    pub fn declared(description: &DetectorDescription) -> Option<Self> {
        Self::from_description(description)
    }
    pub fn of_resolution(fwhm_662_kev: f64) -> Self {
        Self::from_resolution(fwhm_662_kev)
    }
    pub fn of_channel_width(kev: f64) -> Self {
        Self::from_channel_width(kev)
    }
}

#[doc(hidden)]
impl Observation<'_> {
    pub fn extended(&self, fit: &Fit, allowed: impl Fn(NuclideClass) -> bool) -> Option<Fit> {
        self.best_extension(fit, allowed)
    }
    pub fn relaxed(&self, fit: &Fit) -> Fit {
        self.refit_with_best_shielding(fit)
    }
}

#[doc(hidden)]
impl Shielding {
    pub const ALL: [Self; 5] = Self::BASIC;
    pub const FURTHER: [Self; 5] = Self::THIN_STEEL_AND_LEAD;
}

#[doc(hidden)]
impl RadiographyInterpreter {
    pub fn look(&self, manifest: &Manifest) -> Option<ImageFeatures> {
        self.features(manifest)
    }
    pub fn overview(&self, manifest: &Manifest) -> Option<(ImageFeatures, Option<LoadSignature>)> {
        self.site_features(manifest)
    }
    pub fn structures(&self, manifest: &Manifest) -> Vec<StructurePicture> {
        self.structure_pictures(manifest)
    }

    pub fn seen_from(view: View) -> Self {
        Self::for_view(view)
    }
    pub fn weighed_by(self, scoring: ImageScoring) -> Self {
        self.with_scoring(scoring)
    }
    pub fn took_all_strips(&self) -> bool {
        self.all_strips_accepted()
    }
}

#[doc(hidden)]
impl ImageFeatures {
    pub fn is_coarse(&self) -> bool {
        self.is_8_bit_export()
    }
    pub fn without_codes(self) -> Self {
        self.without_commodity_codes()
    }
}

#[doc(hidden)]
impl GoodsBaseline {
    pub fn figures(&self, features: &ImageFeatures) -> Vec<i32> {
        self.tree_inputs(features)
    }
}

#[doc(hidden)]
impl ImageModel {
    pub fn of_site<'a>(
        name: &str,
        site: SiteModelParts,
        images: impl IntoIterator<Item = &'a ImageFeatures>,
    ) -> Result<Self, String> {
        Self::new_site_model(name, site, images)
    }
    pub fn site(&self) -> Option<&SiteModelParts> {
        self.site_parts()
    }
    pub fn with_exports(self, other: &Self) -> Result<Self, String> {
        self.with_export_model(other)
    }
    pub fn exports(&self) -> Option<&Self> {
        self.export_model()
    }
    pub fn without_exports(self) -> Self {
        self.without_export_model()
    }
    pub fn references(&self, structure: Structure) -> usize {
        self.reference_count(structure)
    }
    pub fn headings(&self) -> Vec<u16> {
        self.hs_headings()
    }
    pub fn trained_on<'a>(
        self,
        side: impl IntoIterator<Item = &'a ImageFeatures>,
        above: impl IntoIterator<Item = &'a ImageFeatures>,
    ) -> Self {
        self.with_training_ranges(side, above)
    }
    pub fn training_data(&self) -> String {
        self.training_description()
    }
}

#[doc(hidden)]
impl LoadSignature {
    pub fn in_findings<'a>(findings: impl IntoIterator<Item = &'a Finding>) -> Option<Self> {
        Self::from_findings(findings)
    }
}

#[doc(hidden)]
impl crate::risk::Input {
    pub fn of(field: Field) -> Option<Self> {
        Self::for_field(field)
    }
    pub fn remove(self, item: &mut DeclaredItem) {
        self.remove_from(item)
    }
}

#[doc(hidden)]
impl DeclaredItem {
    pub fn as_in_manifest(&self) -> Self {
        self.manifest_fields_only()
    }
    pub fn text(&self, field: Field) -> &str {
        self.field_value(field)
    }
}

#[doc(hidden)]
impl RiskModel {
    pub fn trained_on(self, data: TrainingData) -> Result<Self, InvalidModel> {
        self.with_training_data(data)
    }
    pub fn priced_in(self, currency: &str) -> Result<Self, InvalidModel> {
        self.with_currency(currency)
    }
}

#[doc(hidden)]
impl PriceTable {
    pub fn usual(&self, item: &DeclaredItem) -> i32 {
        self.median_for(item)
    }
}

#[doc(hidden)]
impl Trajectory {
    pub fn note(&mut self, sample: SampleNo, finding: Finding) {
        self.add_finding(sample, finding)
    }
    pub fn learn(&mut self, sample: SampleNo, interpretation: Interpretation, best_ability: DetectionCapability) {
        self.record(sample, interpretation, best_ability)
    }
}
