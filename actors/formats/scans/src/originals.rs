//! Decodes the original files of a scan record and computes evidence for each of its containers.

mod budget;
mod recipe;
mod views;

use portcullis_detectors::radiography::{SizeType, describe_other_length};
use portcullis_detectors::{DeclaredContainer, Trajectory, n42};
use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value, legacy};
use portcullis_domain::evidence::{DetectionCapability, EVIDENCE_FINDINGS_MAX, Evidence, Modality, SampleFinding};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::fusion::{FusionCase, FusionRule};
use portcullis_domain::id::SampleNo;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::reading::{ImageStrip, ReadingContent};
use portcullis_domain::scan::{FileKind, Fingerprint, ImageSetup, ImageSketch, Order};

pub use self::budget::DecodeBudget;
pub use self::recipe::{Derivation, ImageRecipe};
pub use self::views::{ViewFinder, find_views};
use crate::device_file::{self, DeviceFile};
use crate::recording::{Background, Recording};
use crate::scan_file::{Defect, Geometry, OutlineCache, Pitch, Scan, ScanError, is_partial, split_two_pages};
pub use crate::subject::{ScanSubject, SensorResult};
use crate::{fingerprint, sensor_evidence, trailer, with_sample_numbers};

/// A container of at least this length cannot share a trailer.
const LONG_CONTAINER_MM: f64 = 9_000.0;

/// Per-file results, computed lazily because an image's readings are large.
type FileResults<'a> = Box<dyn Iterator<Item = (SensorResult, Option<Derivation>)> + 'a>;

/// The decoded files of one scan record: X-ray images, passes through a radiation portal, and the files of weighbridges
/// and cameras.
#[derive(Debug)]
pub struct Originals {
    setup: ImageSetup,
    images: Vec<Image>,
    passes: Vec<Recording>,
    device_files: Vec<DeviceFile>,
    /// Findings about files that were partly or wholly unusable.
    pub findings: Vec<Finding>,
}

#[derive(Debug)]
struct Image {
    /// Indices in the record of the image file and, if present, its separate low-energy file.
    files: Vec<usize>,
    scan: Scan,
    low_energy: Option<Scan>,
    /// The defect that caused the file's low-energy page to be dropped.
    low_energy_defect: Option<Defect>,
    /// The pixel size to use if no size type is declared. Cached because estimating it is slower than analysing the
    /// image.
    pitch: Pitch,
    outlines: OutlineCache,
}

impl Image {
    fn defect(&self) -> Option<&Defect> {
        self.scan.defect.as_ref().or(self.low_energy_defect.as_ref())
    }
}

/// Returns whether the file looks truncated, for example because it is still being written.
pub fn is_incomplete(kind: FileKind, bytes: &[u8]) -> bool {
    match kind {
        FileKind::Image | FileKind::LowEnergyImage => is_partial(bytes),
        FileKind::Portal | FileKind::Background => n42::read(bytes).is_err(),
        FileKind::Raw | FileKind::Photo | FileKind::Record => bytes.is_empty(),
        FileKind::Weighing | FileKind::Recognition => bytes.is_empty(),
    }
}

/// Compresses an image file to at most `bytes_max` without changing the analysed pixels. Returns a file name suffix and
/// the new content, or `None` if the file cannot be made to fit.
pub fn shrink_image(file: &[u8], bytes_max: usize) -> Option<(&'static str, Vec<u8>)> {
    crate::scan_file::shrink(file, bytes_max)
}

/// Returns the findings about an image file, such as coloured marks, that the result of [`shrink_image`] no longer shows.
pub fn findings_lost_by_shrinking(file: &[u8], shrunk: &[u8]) -> Vec<Finding> {
    crate::scan_file::lost_findings(file, shrunk)
}

/// Returns the start of the pass in a portal's N42 file, in milliseconds since 1970. Returns `None` if the file has no
/// start time with a time zone.
pub fn portal_start_ms(bytes: &[u8]) -> Option<u64> {
    crate::health::PassTime::read(bytes)?.start_ms
}

impl Originals {
    /// Decodes the files that the interpreters use. Each file is given as `(index in the record, kind, content)`.
    ///
    /// If any image is defective or unreadable, the X-ray evidence is marked as inconclusive (`Shielded`): it can raise
    /// suspicion, but cannot count as a clean scan.
    pub fn read(files: &[(usize, FileKind, &[u8])], setup: ImageSetup) -> Self {
        let mut originals = Self {
            setup,
            images: Vec::new(),
            passes: Vec::new(),
            device_files: Vec::new(),
            findings: Vec::new(),
        };
        let files_of_kind = |wanted| files.iter().filter(move |(_, kind, _)| *kind == wanted);
        originals.read_images(files);
        let mut background = None;
        for &(index, _, bytes) in files_of_kind(FileKind::Background) {
            background = originals
                .ok_or_add_finding(index, Background::read(bytes))
                .map(|decoded| (index, decoded))
                .or(background);
        }
        for &(index, _, bytes) in files_of_kind(FileKind::Portal) {
            let Some(pass) = originals.ok_or_add_finding(index, Recording::read(bytes)) else {
                continue;
            };
            let with_background = background
                .clone()
                .map(|(index, decoded)| (index, pass.clone().with_background(decoded)));
            let with_background =
                with_background.and_then(|(index, result)| originals.ok_or_add_finding(index, result));
            originals.passes.push(with_background.unwrap_or(pass));
        }
        for &(index, kind, bytes) in files_of_kind(FileKind::Weighing).chain(files_of_kind(FileKind::Recognition)) {
            let file = originals.ok_or_add_finding(index, device_file::read(kind, bytes));
            originals.device_files.extend(file);
        }
        originals
    }

    fn read_images(&mut self, files: &[(usize, FileKind, &[u8])]) {
        let files_of_kind = |wanted| files.iter().filter(move |(_, kind, _)| *kind == wanted);
        let (mut budget, mut sources) = (DecodeBudget::default(), Vec::new());
        for &(index, _, bytes) in files_of_kind(FileKind::Image) {
            let image = budget
                .charge_typed(bytes)
                .and_then(|()| self.decode_image(index, bytes));
            if let Some(image) = self.ok_or_add_typed_finding(index, image) {
                self.ok_or_add_typed_finding(index, image.defect().map(Defect::to_detail).map_or(Ok(()), Err));
                self.images.push(image);
                sources.push(bytes);
            }
        }
        let mut failure = self.findings.first().cloned();
        for &(index, _, bytes) in files_of_kind(FileKind::LowEnergyImage) {
            let paired = budget
                .charge_typed(bytes)
                .and_then(|()| self.attach_low_energy_image(index, bytes));
            if self.ok_or_add_typed_finding(index, paired).is_none() && self.setup.low_endpoint_kev.is_some() {
                failure = failure.or_else(|| self.findings.last().cloned());
            }
        }
        // The text becomes part of a reading, whose bytes are hashed.
        let Some(Finding { field, detail, .. }) = failure.as_ref().map(legacy::downgraded) else {
            return;
        };
        for (image, file) in self
            .images
            .iter_mut()
            .zip(sources)
            .filter(|(image, _)| image.scan.defect.is_none())
        {
            image
                .scan
                .add_finding(file, Trajectory::unusable_image(format!("{field}: {detail}")));
        }
    }

    fn ok_or_add_finding<T>(&mut self, position: usize, result: Result<T, impl ToString>) -> Option<T> {
        self.ok_or_add_typed_finding(position, result.map_err(|error| Detail::verbatim(error.to_string())))
    }

    fn ok_or_add_typed_finding<T>(&mut self, position: usize, result: Result<T, Detail>) -> Option<T> {
        let field = format!("file {}", position + 1);
        let add_finding = |cause: Detail| {
            // `cause` stays text, because the frozen wording includes it and has no lines for the readers' messages.
            let mut detail = detail!("scan-file-defective", cause = cause.to_string(), file = position + 1);
            if cause.as_verbatim().is_none() {
                detail = detail.with("typed_cause", Value::Detail(cause));
            }
            self.findings
                .push(Finding::typed(FindingCode::ScanUnreadable, field, detail))
        };
        result.map_err(add_finding).ok()
    }

    fn decode_image(&self, position: usize, bytes: &[u8]) -> Result<Image, Detail> {
        let (mut scan, low) =
            read_energies(bytes, self.setup.low_endpoint_kev, Scan::salvage).map_err(|error| error.to_detail())?;
        let outlines = OutlineCache::default();
        let describe_error = |error: ScanError| {
            scan.defect
                .as_ref()
                .map_or_else(|| error.to_detail(), Defect::to_detail)
        };
        let pitch = scan
            .usable_pitch(&self.geometry(""), &outlines)
            .map_err(describe_error)?;
        scan.require_floor(bytes, &outlines);
        Ok(Image {
            files: vec![position],
            low_energy_defect: low.as_ref().and_then(|low| low.defect.clone()),
            low_energy: low.filter(|low| low.defect.is_none() && scan.defect.is_none()),
            scan,
            pitch,
            outlines,
        })
    }

    fn attach_low_energy_image(&mut self, position: usize, bytes: &[u8]) -> Result<(), Detail> {
        if self.setup.low_endpoint_kev.is_none() {
            return Err(detail!("image-low-energy-unconfigured"));
        }
        let low = Scan::read(bytes).map_err(|error| error.to_detail())?;
        if let Some(defect) = &low.defect {
            return Err(defect.to_detail());
        }
        match self.images.first_mut() {
            // Do not attach it to a defective image. Materials are identified from the ratio between the two energies,
            // and that ratio is wrong for repaired pixels.
            Some(image) if image.defect().is_some() => {}
            Some(Image {
                scan,
                low_energy: slot @ None,
                files,
                ..
            }) if (scan.width, scan.height) == (low.width, low.height) => {
                *slot = Some(low);
                files.push(position);
            }
            _ => return Err(detail!("image-low-energy-unpaired")),
        }
        Ok(())
    }

    fn geometry(&self, size_type: &str) -> Geometry {
        Geometry {
            size_type: Some(size_type.to_owned()),
            column_um: self.setup.column_um,
            row_um: self.setup.row_um,
            container_rows: None,
            endpoint_kev: self.setup.endpoint_kev,
        }
    }

    /// Returns the fingerprint of the first image or, if there is no image, of the first portal pass.
    pub fn fingerprint(&self) -> Option<Fingerprint> {
        match self.images.first() {
            Some(image) => Some(fingerprint::compute(&image.scan)),
            None => Some(fingerprint::exact(self.passes.first()?.documents.last()?.digest)),
        }
    }

    /// Returns the sketch of the first image, if it shows a container.
    #[doc(hidden)]
    pub fn sketch(&self) -> Option<ImageSketch> {
        fingerprint::sketch(&self.images.first()?.scan)
    }

    /// Returns the entire first image as strips, at its highest energy.
    pub fn first_image(&self) -> Option<Vec<ImageStrip>> {
        let image = self.images.first()?;
        image
            .scan
            .strips_with(&self.geometry(""), Some(image.pitch), None, &image.outlines)
            .ok()
    }

    /// Returns the number of containers visible in the first image, up to two.
    pub fn containers_shown(&self) -> usize {
        self.images
            .first()
            .map_or(0, |image| image.scan.container_count(&image.outlines))
    }

    /// Marks the container order as unknown, for example when the record lists fewer containers than the image shows.
    pub fn set_order_unknown(&mut self) {
        self.setup.order = Order::Unknown;
    }

    /// Returns the scanner settings used to decode the images.
    pub fn setup(&self) -> ImageSetup {
        self.setup
    }

    /// Returns one result per sensor. If a sensor has several files, the most suspicious result is used, so that a
    /// clean file cannot mask it.
    pub fn measure(&self, subject: &ScanSubject<'_>) -> Vec<SensorResult> {
        let results = self.measure_with_derivations(subject);
        results.into_iter().map(|(measured, _)| measured).collect()
    }

    /// Like [`Self::measure`], but for an intact image also returns the inputs needed to recompute its readings, so
    /// that the readings need not be stored.
    pub fn measure_with_derivations(&self, subject: &ScanSubject<'_>) -> Vec<(SensorResult, Option<Derivation>)> {
        let severity = |(measured, _): &(SensorResult, _)| subject.severity(&measured.evidence);
        let by_sensor = self.measure_each_file(subject).into_iter();
        by_sensor.filter_map(|results| results.max_by_key(severity)).collect()
    }

    /// Returns the result of every file, grouped by sensor: X-ray, portal, weighbridge and camera.
    pub fn measure_each_file<'a>(&'a self, subject: &'a ScanSubject<'a>) -> [FileResults<'a>; 4] {
        let images = self.images.iter().filter_map(move |image| {
            let (measured, recipe) = self.measure_image(image, subject)?;
            let files = image.files.clone();
            // The repair algorithm may change between releases, so the readings of a repaired image must be stored.
            Some((
                measured,
                image.defect().is_none().then_some(Derivation { files, recipe }),
            ))
        });
        // A portal cannot tell the containers of a trailer apart.
        let passes = self.passes.iter().filter_map(move |pass| {
            let readings = pass.clone().into_readings();
            let evidence = subject.evidence(Modality::Radiation, &readings, subject.declared)?;
            Some((SensorResult { evidence, readings }, None))
        });
        let device_results = self
            .device_files
            .iter()
            .filter_map(|file| Some((file.measure(subject)?, None)));
        let (weighings, ocr_results) =
            device_results.partition::<Vec<_>, _>(|(result, _)| result.evidence.modality == Modality::Weighbridge);
        [
            Box::new(images),
            Box::new(passes),
            Box::new(weighings.into_iter()),
            Box::new(ocr_results.into_iter()),
        ]
    }

    /// Re-evaluates an overweight result on the assumption that both containers on the trailer were weighed together.
    /// Returns `None` unless their declared total matches, so a real single-container excess is still reported.
    pub fn explain_excess_mass<'a>(
        &self,
        single_result: &SensorResult,
        subject: &ScanSubject<'a>,
        neighbour: DeclaredContainer<'a>,
    ) -> Option<SensorResult> {
        let has_finding = |result: &SensorResult, code: FindingCode| {
            result.evidence.findings.iter().any(|item| item.finding.code == code)
        };
        if single_result.evidence.modality != Modality::Weighbridge
            || !has_finding(single_result, FindingCode::MassOverDeclared)
        {
            return None;
        }
        let shared_subject = ScanSubject {
            neighbour: Some(neighbour),
            containers: 2,
            ..*subject
        };
        let measured = self
            .device_files
            .iter()
            .filter_map(|file| file.measure(&shared_subject));
        let combined_result = measured
            .filter(|result| result.evidence.modality == Modality::Weighbridge)
            .max_by_key(|result| shared_subject.severity(&result.evidence))?;
        let mismatch_codes = [
            FindingCode::MassOverDeclared,
            FindingCode::MassUnderDeclared,
            FindingCode::MassUnknown,
        ];
        mismatch_codes
            .into_iter()
            .all(|code| !has_finding(&combined_result, code))
            .then_some(combined_result)
    }

    /// Compares the container's length with the declared one. The interpreter can do that only if the pixel size is
    /// configured: otherwise the image is scaled to the declared length.
    fn other_length_finding(&self, image: &Image, size_type: &str) -> Option<Finding> {
        let declared_mm = SizeType(size_type)
            .length_mm()
            .filter(|_| self.setup.column_um.is_none() && !SizeType(size_type).may_be_low())?;
        let detail = describe_other_length(image.scan.evident_length_mm(&image.outlines)?, declared_mm)?;
        Some(Finding::typed(FindingCode::OutlineUnknown, "size_type", detail))
    }

    fn measure_image(&self, image: &Image, subject: &ScanSubject<'_>) -> Option<(SensorResult, ImageRecipe)> {
        let size_type = subject.declared.manifest.size_type.as_str();
        let interpret =
            |readings: &[ReadingContent], declared| subject.evidence(Modality::Radiography, readings, declared);
        let mut recipe = ImageRecipe::for_whole_image(image, self.setup);

        // The post in the middle of a long container can look like the gap between two short containers.
        let is_long = SizeType(size_type)
            .length_mm()
            .is_some_and(|mm| mm >= LONG_CONTAINER_MM);
        let is_alone = subject.containers == 1 || (subject.containers == 2 && is_long);
        if is_alone && !size_type.is_empty() {
            let declared = image.scan.usable_pitch(&self.geometry(size_type), &image.outlines);
            recipe.pitch = declared.unwrap_or(image.pitch);
        }
        let all_strips = recipe.strips(&image.scan, image.low_energy.as_ref()).ok()?;
        if is_alone {
            let readings = recipe.readings(all_strips);
            let mut evidence = interpret(&readings, subject.declared)?;
            if let Some(finding) = self
                .other_length_finding(image, size_type)
                .filter(|_| subject.containers == 1)
            {
                evidence = with_finding(evidence, finding);
            }
            return Some((SensorResult { evidence, readings }, recipe));
        }
        let Some(parts) = trailer::container_columns(&all_strips).filter(|_| subject.containers == 2) else {
            let undeclared = DeclaredContainer {
                manifest: &Manifest::default(),
                ..subject.declared
            };
            let readings = recipe.readings(all_strips);
            let mut evidence = interpret(&readings, undeclared)?;
            evidence
                .steps
                .iter_mut()
                .for_each(|step| step.ability = DetectionCapability::Shielded);
            let detail = detail!("image-shared-inseparable", containers = subject.containers);
            let evidence = with_shared_image_finding(evidence, detail);
            return Some((SensorResult { evidence, readings }, recipe));
        };
        if self.setup.order != Order::Unknown {
            let is_right = (self.setup.order == Order::LeftToRight) == (subject.position == 1);
            recipe.columns = parts[usize::from(is_right)].clone();
            let readings = recipe.readings(all_strips);
            let detail = if is_right {
                detail!("image-shared-right")
            } else {
                detail!("image-shared-left")
            };
            let evidence = with_shared_image_finding(interpret(&readings, subject.declared)?, detail);
            return Some((SensorResult { evidence, readings }, recipe));
        }
        // It is unknown which container is on the left, so try both ways of pairing the two image parts with the two
        // manifests. Rate each pairing by its more suspicious part, and take the less suspicious pairing. The evidence
        // from that pairing's more suspicious part then applies to both containers.
        let parts = parts.map(|columns| recipe.readings(trailer::mask_outside(all_strips.clone(), &columns)));
        let severity = |evidence: &Evidence| subject.severity(evidence);
        let worse_part = |subject_part: usize| {
            let other = subject.neighbour.unwrap_or(subject.declared);
            let part_evidence = [
                interpret(&parts[1 - subject_part], other)?,
                interpret(&parts[subject_part], subject.declared)?,
            ];
            part_evidence.into_iter().max_by_key(severity)
        };
        let orders = 0..if subject.neighbour.is_some() { 2 } else { 1 };
        let evidence = orders.filter_map(worse_part).min_by_key(severity)?;
        let detail = detail!("image-shared-order-unknown");
        let (evidence, readings) = (with_shared_image_finding(evidence, detail), recipe.readings(all_strips));
        Some((SensorResult { evidence, readings }, recipe))
    }
}

/// Decodes an image file. If the scanner has a low-energy beam and the file has two pages, also returns the low-energy
/// page.
fn read_energies(
    bytes: &[u8],
    low_endpoint_kev: Option<u32>,
    read: fn(&[u8]) -> Result<Scan, ScanError>,
) -> Result<(Scan, Option<Scan>), ScanError> {
    let Some([first, second]) = low_endpoint_kev.and_then(|_| split_two_pages(bytes)) else {
        return Ok((read(bytes)?, None));
    };
    let (mut high, mut low) = (read(&first)?, read(&second)?);
    // The darker page is the low-energy page, because steel and cargo attenuate that beam more.
    let brightness = |scan: &Scan| scan.pixels.iter().map(|pixel| u64::from(*pixel)).sum::<u64>();
    if brightness(&high) < brightness(&low) {
        std::mem::swap(&mut high, &mut low);
    }
    if (high.width, high.height) != (low.width, low.height) {
        return Err(ScanError::SeveralImages);
    }
    Ok((high, Some(low)))
}

fn with_shared_image_finding(evidence: Evidence, detail: Detail) -> Evidence {
    with_finding(evidence, Finding::typed(FindingCode::SharedImage, "image", detail))
}

fn with_finding(mut evidence: Evidence, finding: Finding) -> Evidence {
    if evidence.findings.len() < EVIDENCE_FINDINGS_MAX {
        let sample = SampleNo(0);
        evidence.findings.insert(0, SampleFinding { sample, finding });
    }
    evidence
}

impl ScanSubject<'_> {
    fn evidence(
        &self,
        modality: Modality,
        readings: &[ReadingContent],
        declared: DeclaredContainer<'_>,
    ) -> Option<Evidence> {
        sensor_evidence(modality, with_sample_numbers(readings), declared, self.images, self.at)
    }

    /// Returns a sort key that orders evidence by the action it calls for (release, review, examination), then by
    /// detection capability (clear, degraded, inconclusive), then by its highest evidence weight.
    fn severity(&self, evidence: &Evidence) -> (Tier, Option<(DetectionCapability, Option<i32>)>) {
        let without_requirements = Policy {
            required: Vec::new(),
            ..self.policy.clone()
        };
        let case = FusionCase {
            manifest: self.declared.manifest,
            evidence: &[evidence],
            passes: 0,
            now: self.at,
            // No device is treated as drifting.
            adrift: &[],
            findings: &[],
        };
        let capability_and_weight = evidence
            .final_step()
            .map(|step| (step.ability, step.weights.0.into_iter().max()));
        (
            FusionRule::AllEvidence.judge(&without_requirements, &case).tier,
            capability_and_weight,
        )
    }
}

#[cfg(test)]
mod tests;
