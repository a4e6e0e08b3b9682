//! Conversions for X-ray transmission image strips and threat reports.

use portcullis_domain::reading::{
    AbilityAssessment, AlarmDecision, BoundingBox, EnergyImage, FlatFieldCalibration, ImageStrip, RowRange,
    STRIP_ENERGIES_MAX, STRIP_ROWS_MAX, STRIP_SAMPLES_MAX, THREAT_OBJECTS_MAX, ThreatCategory, ThreatFlag,
    ThreatObject, ThreatReport,
};
use portcullis_proto::v1 as pb;

use super::{MILLION, NAME_MAX, at_most};
use crate::invalid::{self, InvalidField, Within};

pub(super) fn decode_strip(strip: pb::ImageStrip) -> Result<ImageStrip, InvalidField> {
    let width = invalid::positive("width", strip.width)?;
    let height = at_most("height", invalid::positive("height", strip.height)?, STRIP_ROWS_MAX)?;
    if strip.energies.is_empty() {
        return Err(InvalidField::missing("energies"));
    }
    let pixels = u64::from(width) * u64::from(height);
    if pixels * strip.energies.len() as u64 > STRIP_SAMPLES_MAX as u64 {
        return Err(InvalidField::new(
            "width",
            format!("{width} x {height} pixels are too many; at most {STRIP_SAMPLES_MAX} samples are allowed"),
        ));
    }
    let pixels = usize::try_from(pixels).unwrap_or(usize::MAX);
    if strip.first_column.checked_add(width).is_none() {
        return Err(InvalidField::new(
            "first_column",
            "the index of the last column overflows",
        ));
    }
    Ok(ImageStrip {
        first_column: strip.first_column,
        columns_planned: strip.columns_planned,
        width,
        height,
        column_um: invalid::positive("column_um", strip.column_um)?,
        row_um: invalid::positive("row_um", strip.row_um)?,
        container_rows: strip
            .container_rows
            .map(|rows| decode_rows(&rows, height))
            .transpose()
            .within("container_rows")?,
        energies: invalid::bounded_list("energies", strip.energies, STRIP_ENERGIES_MAX, |energy| {
            decode_energy(&energy, pixels, height)
        })?,
    })
}

fn decode_rows(rows: &pb::RowRange, height: u32) -> Result<RowRange, InvalidField> {
    if rows.first >= rows.end || rows.end > height {
        let reason = format!("rows {} to {} are not within {height} rows", rows.first, rows.end);
        return Err(InvalidField::new("end", reason));
    }
    Ok(RowRange {
        first: rows.first,
        end: rows.end,
    })
}

fn decode_energy(energy: &pb::EnergyImage, pixels: usize, height: u32) -> Result<EnergyImage, InvalidField> {
    let rows = height as usize;
    Ok(EnergyImage {
        endpoint_kev: invalid::positive("endpoint_kev", energy.endpoint_kev)?,
        references: match &energy.references {
            None => None,
            Some(references) => Some(FlatFieldCalibration {
                dark: decode_u16_values("references.dark", &references.dark, rows)?,
                air: decode_u16_values("references.air", &references.air, rows)?,
            }),
        },
        pixels: decode_u16_values("pixels", &energy.pixels, pixels)?,
    })
}

/// Decodes exactly `count` big-endian 16-bit values.
fn decode_u16_values(field: &str, bytes: &[u8], count: usize) -> Result<Vec<u16>, InvalidField> {
    if bytes.len() != count.saturating_mul(2) {
        return Err(InvalidField::new(
            field,
            format!("it has {} bytes; {count} values of two bytes are needed", bytes.len()),
        ));
    }
    let (words, _) = bytes.as_chunks::<2>();
    Ok(words.iter().map(|word| u16::from_be_bytes(*word)).collect())
}

fn encode_u16_values(words: &[u16]) -> Vec<u8> {
    // Avoids iterators, which are many times slower in the unoptimised build that runs the demo.
    let mut bytes = vec![0; 2 * words.len()];
    let (mut from, mut to) = (words, &mut bytes[..]);
    while let ([word, words @ ..], [high, low, rest @ ..]) = (from, to) {
        (*high, *low) = ((*word >> 8) as u8, *word as u8);
        (from, to) = (words, rest);
    }
    bytes
}

/// Encodes a strip, which is a range of columns of an X-ray image.
pub fn encode_strip(strip: &ImageStrip) -> pb::ImageStrip {
    pb::ImageStrip {
        first_column: strip.first_column,
        columns_planned: strip.columns_planned,
        width: strip.width,
        height: strip.height,
        column_um: strip.column_um,
        row_um: strip.row_um,
        container_rows: strip.container_rows.map(|rows| pb::RowRange {
            first: rows.first,
            end: rows.end,
        }),
        energies: strip
            .energies
            .iter()
            .map(|energy| pb::EnergyImage {
                endpoint_kev: energy.endpoint_kev,
                references: energy.references.as_ref().map(|references| pb::References {
                    dark: encode_u16_values(&references.dark).into(),
                    air: encode_u16_values(&references.air).into(),
                }),
                pixels: encode_u16_values(&energy.pixels).into(),
            })
            .collect(),
    }
}

pub(super) fn decode_report(report: pb::ThreatReport) -> Result<ThreatReport, InvalidField> {
    Ok(ThreatReport {
        maker: invalid::bounded_text("maker", report.maker, NAME_MAX)?,
        algorithm: invalid::bounded_text("algorithm", report.algorithm, NAME_MAX)?,
        version: invalid::bounded_text("version", report.version, NAME_MAX)?,
        decision: invalid::known_enum("decision", report.decision, |decision| match decision {
            pb::AlarmDecision::Unspecified => None,
            pb::AlarmDecision::Alarm => Some(AlarmDecision::Alarm),
            pb::AlarmDecision::Clear => Some(AlarmDecision::Clear),
            pb::AlarmDecision::Unknown => Some(AlarmDecision::Unknown),
        })?,
        abort: report
            .abort
            .map(|abort| invalid::bounded_text("abort", abort, NAME_MAX))
            .transpose()?,
        test_prevalence_ppm: report
            .test_prevalence_ppm
            .map(|share| at_most("test_prevalence_ppm", share, MILLION))
            .transpose()?,
        objects: invalid::bounded_list("objects", report.objects, THREAT_OBJECTS_MAX, decode_object)?,
    })
}

fn decode_object(object: pb::ThreatObject) -> Result<ThreatObject, InvalidField> {
    Ok(ThreatObject {
        flag: invalid::known_enum("flag", object.flag, |flag| match flag {
            pb::ThreatFlag::Unspecified => None,
            pb::ThreatFlag::HighThreat => Some(ThreatFlag::HighThreat),
            pb::ThreatFlag::Threat => Some(ThreatFlag::Threat),
            pb::ThreatFlag::NoThreat => Some(ThreatFlag::NoThreat),
            pb::ThreatFlag::Unknown => Some(ThreatFlag::Unknown),
        })?,
        category: invalid::known_enum("category", object.category, |category| match category {
            pb::ThreatCategory::Unspecified => None,
            pb::ThreatCategory::Explosive => Some(ThreatCategory::Explosive),
            pb::ThreatCategory::ProhibitedItem => Some(ThreatCategory::ProhibitedItem),
            pb::ThreatCategory::Contraband => Some(ThreatCategory::Contraband),
            pb::ThreatCategory::Pharmaceutical => Some(ThreatCategory::Pharmaceutical),
            pb::ThreatCategory::Person => Some(ThreatCategory::Person),
            pb::ThreatCategory::Anomaly => Some(ThreatCategory::Anomaly),
            pb::ThreatCategory::Other => Some(ThreatCategory::Other),
        })?,
        // `ability` states whether anything, such as shielding, interfered with the assessment. It is deliberately
        // required. An existing toolkit defaults it to "no interference", which must never be assumed.
        ability: invalid::known_enum("ability", object.ability, |ability| match ability {
            pb::AbilityAssessment::Unspecified => None,
            pb::AbilityAssessment::NoInterference => Some(AbilityAssessment::NoInterference),
            pb::AbilityAssessment::Shield => Some(AbilityAssessment::Shield),
            pb::AbilityAssessment::Unknown => Some(AbilityAssessment::Unknown),
        })?,
        probability_ppm: object
            .probability_ppm
            .map(|probability| at_most("probability_ppm", probability, MILLION))
            .transpose()?,
        bounds: object
            .bounds
            .map(|bounds| {
                Ok(BoundingBox {
                    column: bounds.column,
                    row: bounds.row,
                    width: invalid::positive("width", bounds.width)?,
                    height: invalid::positive("height", bounds.height)?,
                })
            })
            .transpose()
            .within("bounds")?,
    })
}

pub(super) fn encode_report(report: &ThreatReport) -> pb::ThreatReport {
    let decision = match report.decision {
        AlarmDecision::Alarm => pb::AlarmDecision::Alarm,
        AlarmDecision::Clear => pb::AlarmDecision::Clear,
        AlarmDecision::Unknown => pb::AlarmDecision::Unknown,
    };
    pb::ThreatReport {
        maker: report.maker.clone(),
        algorithm: report.algorithm.clone(),
        version: report.version.clone(),
        decision: decision as i32,
        abort: report.abort.clone(),
        test_prevalence_ppm: report.test_prevalence_ppm,
        objects: report.objects.iter().map(encode_object).collect(),
    }
}

fn encode_object(object: &ThreatObject) -> pb::ThreatObject {
    let flag = match object.flag {
        ThreatFlag::HighThreat => pb::ThreatFlag::HighThreat,
        ThreatFlag::Threat => pb::ThreatFlag::Threat,
        ThreatFlag::NoThreat => pb::ThreatFlag::NoThreat,
        ThreatFlag::Unknown => pb::ThreatFlag::Unknown,
    };
    let category = match object.category {
        ThreatCategory::Explosive => pb::ThreatCategory::Explosive,
        ThreatCategory::ProhibitedItem => pb::ThreatCategory::ProhibitedItem,
        ThreatCategory::Contraband => pb::ThreatCategory::Contraband,
        ThreatCategory::Pharmaceutical => pb::ThreatCategory::Pharmaceutical,
        ThreatCategory::Person => pb::ThreatCategory::Person,
        ThreatCategory::Anomaly => pb::ThreatCategory::Anomaly,
        ThreatCategory::Other => pb::ThreatCategory::Other,
    };
    let ability = match object.ability {
        AbilityAssessment::NoInterference => pb::AbilityAssessment::NoInterference,
        AbilityAssessment::Shield => pb::AbilityAssessment::Shield,
        AbilityAssessment::Unknown => pb::AbilityAssessment::Unknown,
    };
    pb::ThreatObject {
        flag: flag as i32,
        category: category as i32,
        ability: ability as i32,
        probability_ppm: object.probability_ppm,
        bounds: object.bounds.map(|bounds| pb::BoundingBox {
            column: bounds.column,
            row: bounds.row,
            width: bounds.width,
            height: bounds.height,
        }),
    }
}
