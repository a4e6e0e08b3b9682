//! The normalised JSON files of weighbridges and cameras, and their evidence. They hold no personal data.

use portcullis_detectors::Declared;
use portcullis_detectors::weighbridge::GROSS_MAX_KG;
use portcullis_documents::tare;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{Candidate, ReadingContent, Recognition, Weighing};
use portcullis_domain::scan::{CONTAINERS_MAX, FileKind};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::subject::{Measured, Subject};
use crate::{numbered, sensor_evidence};

const FILE_BYTES_MAX: usize = 4096;
const NUMBER_BYTES_MAX: usize = 24;
/// The files state no confidence. Gate cameras read at least this share of numbers correctly.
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
    /// Everything on the scale.
    pub(crate) gross_kg: u32,
    /// Tractor and chassis, without containers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) vehicle_kg: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Markings {
    /// One for each container that was read.
    numbers: Vec<String>,
}

/// Decodes a file. The error quotes nothing from it, because it stays in the log.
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

    /// The evidence about one container of the record.
    pub(crate) fn measure(&self, subject: &Subject<'_>) -> Option<Measured> {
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
    subject: &Subject<'_>,
) -> Option<Measured> {
    let (readings, declared) = (
        vec![reading],
        Declared {
            manifest,
            ..subject.declared
        },
    );
    let evidence = sensor_evidence(modality, numbered(&readings), declared, subject.images, subject.at)?;
    Some(Measured { evidence, readings })
}

/// Whether this is the result of [`portcullis_domain::scan::placeholder`].
fn is_placeholder(number: &EquipmentId) -> bool {
    number.as_str().starts_with("NOID")
}

impl Masses {
    fn measure(&self, subject: &Subject<'_>) -> Option<Measured> {
        let is_shared = subject.containers > 1;
        let (trailer, sigma_kg) = trailer_manifest(subject).unzip();
        let trailer = trailer.unwrap_or_default();
        let manifest = if is_shared { &trailer } else { subject.declared.manifest };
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
        // The rating applies to one container, and an unidentified truck may carry two.
        if is_shared || is_placeholder(subject.declared.equipment) {
            findings.retain(|noted| noted.finding.code != FindingCode::MassOverRating);
        }
        for noted in findings.iter_mut().filter(|_| is_shared) {
            let detail = match noted.finding.code {
                FindingCode::MassUnknown => format!(
                    "{} containers were weighed together, and their declared total is unknown",
                    subject.containers
                ),
                FindingCode::MassOverDeclared | FindingCode::MassUnderDeclared => {
                    format!("both containers together: {}", noted.finding.detail)
                }
                _ => continue,
            };
            noted.finding = Finding::new(noted.finding.code, "gross_mass_g", detail);
        }
        Some(measured)
    }
}

/// Both containers of a trailer as one load, and the uncertainty of their tares in kilograms. None unless both declare a mass.
fn trailer_manifest(subject: &Subject<'_>) -> Option<(Manifest, u32)> {
    let neighbour = subject.neighbour.filter(|_| subject.containers == 2)?;
    let (mut goods_g, mut tare_g, mut sigma_g) = (0_u64, 0, 0);
    for manifest in [subject.declared.manifest, neighbour.manifest] {
        let declared_g = manifest.declared_mass_g().filter(|grams| *grams > 0);
        goods_g = goods_g.checked_add(declared_g.or(manifest.empty.then_some(0))?)?;
        let estimate = tare::estimate(manifest);
        tare_g += estimate.mass_g;
        sigma_g += estimate.sigma_g;
    }
    let manifest = Manifest {
        gross_mass_g: Some(goods_g),
        tare_mass_g: Some(tare_g),
        empty: goods_g == 0,
        ..Manifest::default()
    };
    let is_usable = tare::is_plausible(tare_g) && goods_g / 1000 <= GROSS_MAX_KG.unsigned_abs();
    is_usable.then_some((manifest, u32::try_from(sigma_g / 1000).ok()?))
}

impl Markings {
    /// Keeps letters, digits and the `?` of an illegible character. Drops texts without a digit, such as NOREAD.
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

    /// Selects the numbers that may be the subject's. Another container's number on the same trailer is no mismatch.
    fn recognition(&self, subject: &Subject<'_>) -> Recognition {
        let own = subject.declared.equipment;
        let mut numbers = self.numbers.clone();
        if numbers.iter().any(|number| number == own.as_str()) {
            numbers = vec![own.as_str().to_owned()];
        } else if is_placeholder(own) || numbers.len() < usize::from(subject.containers) {
            numbers.clear();
        } else if let Some(neighbour) = subject.neighbour {
            numbers.retain(|number| number != neighbour.equipment.as_str());
        }
        let candidate = |text| Candidate {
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
