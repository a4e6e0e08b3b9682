//! Uses a mapping to extract masses from weighbridge records and container numbers from camera records.

use std::ops::RangeInclusive;

use portcullis_documents::decimal::{self, DecimalError, DecimalMark};
use portcullis_documents::table::devices::mass_unit;
use portcullis_documents::tree::{Node, Path};
use portcullis_domain::scan::FileKind;
use serde::Deserialize;

use super::{GeneratedFile, Mapping, Record};
use crate::device_file::{DeviceFile, Markings, Masses};

/// A wrong decimal mark, or tonnes read as kilograms, changes a mass by a factor of 1,000. This range spans less than
/// that factor, so such a mass always falls outside it.
pub(super) const PLAUSIBLE_KG: RangeInclusive<f64> = 1_000.0..=200_000.0;
const KG_PER_POUND: f64 = 0.453_592_37;

#[derive(Debug, Clone, Copy, Deserialize)]
pub(super) enum MassUnit {
    #[serde(rename = "kg")]
    Kilogram,
    #[serde(rename = "t")]
    Tonne,
    #[serde(rename = "lb")]
    Pound,
}

#[derive(Debug, Clone, Copy, Deserialize)]
pub(super) enum DecimalMarkSetting {
    #[serde(rename = ".")]
    Point,
    #[serde(rename = ",")]
    Comma,
}

impl MassUnit {
    pub(super) fn symbol(self) -> &'static str {
        match self {
            Self::Kilogram => "kg",
            Self::Tonne => "t",
            Self::Pound => "lb",
        }
    }
}

impl Mapping {
    /// Returns whether the mapping describes weighbridge or camera records.
    pub(super) fn has_measurements(&self) -> bool {
        self.gross_mass.is_some() || self.camera
    }

    pub(super) fn check_measurement_keys(&self) -> Result<(), &'static str> {
        let has_other_mass_keys =
            self.vehicle_mass.is_some() || self.mass_unit.is_some() || self.decimal_mark.is_some();
        match self.gross_mass {
            None if has_other_mass_keys => Err("vehicle_mass, mass_unit and decimal_mark need the key gross_mass"),
            Some(_) if self.mass_unit.is_none() => Err("gross_mass needs the key mass_unit: \"kg\", \"t\" or \"lb\""),
            _ if self.camera && self.containers.is_empty() => Err("camera needs the key containers"),
            _ => Ok(()),
        }
    }

    pub(super) fn has_unreadable_vehicle_mass(&self, root: &Node) -> bool {
        let text = self.vehicle_mass.as_ref().and_then(|path| path.first_text(root));
        text.is_some_and(|text| self.parse_kg(text).is_err())
    }

    /// Adds the normalised measurement files to `record`, or a problem if they cannot be produced.
    pub(super) fn add_measurements(&self, root: &Node, record: &mut Record) {
        // A dash means that there is no container, so drop it. NOREAD is kept if the record also has a real number,
        // because it then stands for a second container whose number could not be read.
        let is_blank = |text: &str| text.trim_matches(['-', '0']).is_empty() || text.eq_ignore_ascii_case("n/a");
        record.containers.retain(|text| !is_blank(text));
        if !record
            .containers
            .iter()
            .any(|text| text.contains(|c: char| c.is_ascii_digit()))
        {
            record.containers.clear();
        }
        let has_differing_values = |path: &Path| path.select(root).windows(2).any(|pair| pair[0].text != pair[1].text);
        if [&self.time, &self.gross_mass, &self.vehicle_mass]
            .into_iter()
            .flatten()
            .any(has_differing_values)
        {
            let problem = "the record has several times or masses; export one truck in each record, or narrow the mapping's paths";
            return record.problems.push(problem.to_owned());
        }
        if self.voided.iter().any(|path| path.first_text(root).is_some()) {
            let problem = "the device has voided this record, so it counts for no check";
            return record.problems.push(problem.to_owned());
        }
        let mut add = |name, kind, file: DeviceFile| {
            record.measurements.push(GeneratedFile {
                name,
                kind,
                content: file.to_bytes(),
            });
        };
        if self.camera {
            let markings = Markings::new(&record.containers);
            add(
                "recognition.json",
                FileKind::Recognition,
                DeviceFile::Recognition(markings),
            );
        }
        if self.gross_mass.is_some() {
            match self.masses(root, &mut record.problems) {
                Ok(masses) => add("weighing.json", FileKind::Weighing, DeviceFile::Weighing(masses)),
                Err(problem) => record.problems.push(problem),
            }
        }
    }

    /// Reads both masses. An unreadable vehicle mass is added to `problems`, because the gross mass still bounds the load.
    fn masses(&self, root: &Node, problems: &mut Vec<String>) -> Result<Masses, String> {
        let read = |name: &str, path: &Option<Path>| match path.as_ref().and_then(|path| path.first_text(root)) {
            Some(text) => self
                .parse_kg(text)
                .map_err(|problem| format!("the {name} mass {problem}")),
            None => Ok(None),
        };
        let gross_kg = read("gross", &self.gross_mass)?;
        let gross_kg =
            gross_kg.ok_or("the record has no gross mass; check the scale, and gross_mass in the mapping")?;
        let vehicle_kg = read("vehicle", &self.vehicle_mass).unwrap_or_else(|problem| {
            problems.push(problem);
            None
        });
        if vehicle_kg > Some(gross_kg) {
            return Err("the vehicle mass exceeds the gross mass; check both keys in the mapping".to_owned());
        }
        Ok(Masses { gross_kg, vehicle_kg })
    }

    /// Returns the gross mass even if it is too large for a truck, as a total's may be.
    pub(super) fn stated_gross_kg(&self, root: &Node) -> Option<f64> {
        let kg = self.convert_to_kg(self.gross_mass.as_ref()?.first_text(root)?).ok()?;
        (kg > 0.0 && kg.is_finite()).then_some(kg)
    }

    /// Parses a truck's mass. Returns `None` for zero or a dash, which weighbridges write for a missing value.
    fn parse_kg(&self, text: &str) -> Result<Option<u32>, &'static str> {
        if text == "-" {
            return Ok(None);
        }
        match self.convert_to_kg(text)? {
            0.0 => Ok(None),
            kg if PLAUSIBLE_KG.contains(&kg) => Ok(Some(kg.round() as u32)),
            _ => Err("is not between 1 and 200 t; check mass_unit and decimal_mark in the mapping"),
        }
    }

    /// Parses a mass into kilograms. A unit suffix overrides the mapping's unit.
    fn convert_to_kg(&self, text: &str) -> Result<f64, &'static str> {
        const NOT_A_NUMBER: &str = "is not a number in kg, t or lb; check its path and decimal_mark in the mapping";
        let number = text.trim_end_matches(char::is_alphabetic);
        let unit = match &text[number.len()..] {
            "" => self.mass_unit.map(MassUnit::symbol),
            suffix => mass_unit(suffix),
        };
        let unit_kg = match unit {
            Some("kg") => 1.0,
            Some("t") => 1000.0,
            Some("lb") => KG_PER_POUND,
            _ => return Err(NOT_A_NUMBER),
        };
        let mark = self.decimal_mark.map(|mark| match mark {
            DecimalMarkSetting::Point => DecimalMark::Point,
            DecimalMarkSetting::Comma => DecimalMark::Comma,
        });
        let plain = decimal::normalize_decimal(number, mark).map_err(|error| match error {
            DecimalError::Ambiguous => {
                "is ambiguous: its separator may mark decimals or thousands; set decimal_mark in the mapping"
            }
            DecimalError::Number => NOT_A_NUMBER,
        })?;
        Ok(plain.parse::<f64>().map_err(|_| NOT_A_NUMBER)? * unit_kg)
    }
}
