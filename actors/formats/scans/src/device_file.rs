//! Parses the normalised JSON files from weighbridges and OCR cameras and derives evidence from them. The files contain
//! no personal data.

use portcullis_detectors::DeclaredContainer;
use portcullis_detectors::weighbridge::GROSS_MAX_KG;
use portcullis_documents::tare;
use portcullis_domain::detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{OcrCandidate, ReadingContent, Recognition, Weighing};
use portcullis_domain::scan::{CONTAINERS_MAX, FileKind};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::subject::{ScanSubject, SensorResult};
use crate::{sensor_evidence, with_sample_numbers};

const FILE_BYTES_MAX: usize = 4096;
const NUMBER_BYTES_MAX: usize = 24;
/// A text this short names no container, and must not weaken the read beside it.
const SIZE_CODE_BYTES: usize = 4;
/// The OCR confidence to assume, because the files do not state a confidence. Gate cameras read at least this share of
/// container numbers correctly.
const CONFIDENCE_PERMILLE: u32 = 950;

/// The content of a [`FileKind::Weighing`] or [`FileKind::Recognition`] file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub(crate) enum DeviceFile {
    Weighing(Masses),
    Recognition(Markings),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Masses {
    /// The total mass on the weighbridge.
    pub(crate) gross_kg: u32,
    /// The mass of the tractor and chassis, without containers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) vehicle_kg: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Markings {
    /// The container numbers that the camera read.
    numbers: Vec<String>,
}

/// Decodes a file. Errors never quote the file's content, because they are stored permanently in the decision log.
pub(crate) fn read(kind: FileKind, bytes: &[u8]) -> Result<DeviceFile, String> {
    match kind {
        FileKind::Weighing => parse(bytes, r#"{"gross_kg": 31000, "vehicle_kg": 14000}"#).map(DeviceFile::Weighing),
        FileKind::Recognition => {
            let Markings { numbers } = parse(bytes, r#"{"numbers": ["MSKU1234565"]}"#)?;
            if numbers.len() > CONTAINERS_MAX {
                return Err(format!(
                    "the file has more than {CONTAINERS_MAX} numbers; send one record for each truck"
                ));
            }
            Ok(DeviceFile::Recognition(Markings::new(&numbers)))
        }
        _ => Err("the file is neither a weighing nor a camera's reading; correct its kind".to_owned()),
    }
}

fn parse<T: DeserializeOwned>(bytes: &[u8], example: &str) -> Result<T, String> {
    if bytes.len() > FILE_BYTES_MAX {
        return Err(format!(
            "the file is larger than {FILE_BYTES_MAX} bytes; send only JSON such as {example}"
        ));
    }
    serde_json::from_slice(bytes).map_err(|error| {
        let (line, column) = (error.line(), error.column());
        format!("the file is invalid at line {line}, column {column}; send JSON such as {example}")
    })
}

impl DeviceFile {
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("integers and strings can be serialised")
    }

    /// Computes the evidence for one of the record's containers.
    pub(crate) fn measure(&self, subject: &ScanSubject<'_>) -> Option<SensorResult> {
        match self {
            Self::Weighing(masses) => masses.measure(subject),
            Self::Recognition(markings) => {
                let reading = ReadingContent::Recognition(markings.recognition(subject));
                interpret(Modality::Ocr, reading, subject.declared.manifest, subject)
            }
        }
    }
}

fn interpret(
    modality: Modality,
    reading: ReadingContent,
    manifest: &Manifest,
    subject: &ScanSubject<'_>,
) -> Option<SensorResult> {
    let (readings, declared) = (
        vec![reading],
        DeclaredContainer {
            manifest,
            ..subject.declared
        },
    );
    let evidence = sensor_evidence(
        modality,
        with_sample_numbers(&readings),
        declared,
        subject.images,
        subject.at,
    )?;
    Some(SensorResult { evidence, readings })
}

/// Returns whether `number` stands in for an unidentified container. See
/// [`portcullis_domain::scan::placeholder_number`].
fn is_placeholder(number: &EquipmentId) -> bool {
    number.as_str().starts_with("NOID")
}

impl Masses {
    fn measure(&self, subject: &ScanSubject<'_>) -> Option<SensorResult> {
        let is_weighed_together = subject.containers > 1;
        let (combined_manifest, sigma_kg) = trailer_manifest(subject).unzip();
        let combined_manifest = combined_manifest.unwrap_or_default();
        let manifest = if is_weighed_together {
            &combined_manifest
        } else {
            subject.declared.manifest
        };
        let weighing = Weighing {
            gross_mass_kg: self.gross_kg.into(),
            vehicle_mass_kg: self.vehicle_kg.map(i64::from),
            sigma_kg,
            speed_mm_s: 0,
            axles_kg: Vec::new(),
        };
        let mut measured = interpret(
            Modality::Weighbridge,
            ReadingContent::Weighing(weighing),
            manifest,
            subject,
        )?;
        let findings = &mut measured.evidence.findings;
        // The maximum mass rating applies to a single container, and an unidentified truck may carry two.
        if is_weighed_together || is_placeholder(subject.declared.equipment) {
            findings.retain(|item| item.finding.code != FindingCode::MassOverRating);
        }
        for item in findings.iter_mut().filter(|_| is_weighed_together) {
            let detail = match item.finding.code {
                FindingCode::MassUnknown => detail!("weighing-shared-total-unknown", containers = subject.containers),
                FindingCode::MassOverDeclared | FindingCode::MassUnderDeclared => {
                    detail!("weighing-shared", comparison = item.finding.to_detail())
                }
                _ => continue,
            };
            item.finding = Finding::typed(item.finding.code, "gross_mass_g", detail);
        }
        Some(measured)
    }
}

/// Combines the two containers on a trailer into one manifest, and returns it with the tare uncertainty in kilograms.
/// Returns `None` unless both declare a mass, or share one with other containers.
fn trailer_manifest(subject: &ScanSubject<'_>) -> Option<(Manifest, u32)> {
    let neighbour = subject.neighbour.filter(|_| subject.containers == 2)?;
    let (mut goods_g, mut tare_g, mut sigma_g) = (0_u64, 0, 0);
    let mut bounded_count = 0;
    for manifest in [subject.declared.manifest, neighbour.manifest] {
        let declared_g = manifest.declared_mass_g().filter(|grams| *grams > 0);
        let declared_g = declared_g.or(manifest.empty.then_some(0));
        bounded_count += usize::from(declared_g.is_none());
        goods_g = goods_g.checked_add(declared_g.or_else(|| manifest.mass_bound_g())?)?;
        let estimate = tare::estimate(manifest);
        tare_g += estimate.mass_g;
        sigma_g += estimate.sigma_g;
    }
    if bounded_count == 2 {
        // A bill that is in both containers counts once.
        let [own, other] =
            [subject.declared.manifest, neighbour.manifest].map(|manifest| &manifest.routing.details.shared_masses);
        let common = own.iter().filter(|mass| mass.bill.is_some() && other.contains(mass));
        goods_g = common.fold(goods_g, |sum, mass| sum.saturating_sub(mass.mass_g));
    }
    let mut manifest = Manifest {
        gross_mass_g: (bounded_count == 0).then_some(goods_g),
        tare_mass_g: Some(tare_g),
        empty: goods_g == 0,
        ..Manifest::default()
    };
    if bounded_count > 0 {
        manifest.share_mass(None, goods_g);
    }
    let is_usable = tare::is_plausible(tare_g) && goods_g / 1000 <= GROSS_MAX_KG.unsigned_abs();
    is_usable.then_some((manifest, u32::try_from(sigma_g / 1000).ok()?))
}

impl Markings {
    /// Normalises OCR results to letters, digits and `?` (an illegible character). Drops results without a digit, such
    /// as NOREAD.
    pub(crate) fn new(texts: &[String]) -> Self {
        let normalise = |text: &String| {
            let symbols = text.chars().filter(|c| c.is_ascii_alphanumeric() || *c == '?');
            String::from_iter(symbols.take(NUMBER_BYTES_MAX)).to_ascii_uppercase()
        };
        let numbers = texts
            .iter()
            .map(normalise)
            .filter(|text| text.contains(|c: char| c.is_ascii_digit()));
        Self {
            numbers: numbers.take(CONTAINERS_MAX).collect(),
        }
    }

    /// Selects the numbers that could belong to `subject`. The number of another container on the same trailer does not
    /// count as a mismatch.
    fn recognition(&self, subject: &ScanSubject<'_>) -> Recognition {
        let expected = subject.declared.equipment;
        let mut numbers = self.numbers.clone();
        numbers.retain(|number| number.len() > SIZE_CODE_BYTES);
        if numbers.iter().any(|number| number == expected.as_str()) {
            numbers = vec![expected.as_str().to_owned()];
        } else if is_placeholder(expected) || numbers.len() < usize::from(subject.containers) {
            numbers.clear();
        } else if let Some(neighbour) = subject.neighbour {
            numbers.retain(|number| number != neighbour.equipment.as_str());
        }
        let candidate = |text| OcrCandidate {
            text,
            confidence_permille: CONFIDENCE_PERMILLE,
        };
        Recognition {
            candidates: numbers.into_iter().map(candidate).collect(),
            seal: None,
        }
    }
}

#[cfg(test)]
mod tests;
