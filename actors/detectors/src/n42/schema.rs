//! Holds a record against the element lists of both editions, so that no counts, time or calibration is skipped silently.
//!
//! Each element is used, harmless or reported. An element that the lists do not have is reported if it stands in a measurement or a
//! calibration, or has counts or a calibration in it. So is the repeat of an element of which only one is read.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::finding::FindingCode;

use super::notes::Notes;
use super::values::shortened;
use super::{Form, form_2006, form_2012};
use crate::xml::Element;

/// Elements are reported by name up to this number, and together beyond it.
const NAMED_MAX: usize = 8;

/// What the reader does with an element.
#[derive(Debug, Clone, Copy)]
enum Role {
    /// Reads one of the row's names.
    One(&'static Scope),
    /// Reads each.
    Each(&'static Scope),
    /// Reads one for each id, or for each type where there is no id.
    Calibration(&'static Scope),
    /// Skips it with all that is in it: it has no bearing on counts, their times or their energies.
    Harmless,
    /// Skips it, although it has.
    Unused,
}

use Role::{Calibration, Each, Harmless, One, Unused};

/// The elements that may stand in an element.
#[derive(Debug)]
struct Scope {
    rows: &'static [(&'static [&'static str], Role)],
    unknown: Unknown,
}

/// What becomes of an element that a scope does not list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Unknown {
    Reported,
    /// Reported only if it has counts or a calibration in it.
    Searched,
    /// The reader takes it for another level of the same scope if it has elements in it.
    Entered,
}

const fn strict(rows: &'static [(&'static [&'static str], Role)]) -> Scope {
    Scope {
        rows,
        unknown: Unknown::Reported,
    }
}

/// Harmless wherever they stand; records within records are checked on their own.
const ANYWHERE: [&str; 3] = ["Remark", "RadInstrumentData", "N42InstrumentData"];
/// What makes an unknown element worth reporting outside measurements.
const DATA: [&str; 8] = [
    "ChannelData",
    "CountData",
    "GrossCounts",
    "Counts",
    "Coefficients",
    "CoefficientValues",
    "EnergyBoundaryValues",
    "Deviation",
];

static VALUE: Scope = strict(&[]);
static CHANNELS: Scope = strict(&[(&["Data"], One(&VALUE))]);

static RECORD_2012: Scope = Scope {
    rows: &[
        (&["RadMeasurement", "DerivedData"], Each(&MEASUREMENT_2012)),
        (&["EnergyCalibration"], Calibration(&ENERGY_2012)),
        (&["FWHMCalibration"], Calibration(&FWHM_2012)),
        (&["EnergyWindows"], Calibration(&WINDOWS_2012)),
        (
            &["RadInstrumentInformation", "RadDetectorInformation"],
            Each(&DESCRIPTION),
        ),
        (
            &[
                "RadInstrumentDataCreatorName",
                "RadItemInformation",
                "RadMeasurementGroup",
                "AnalysisResults",
                "MultimediaData",
            ],
            Harmless,
        ),
        (
            &[
                "TotalEfficiencyCalibration",
                "FullEnergyPeakEfficiencyCalibration",
                "IntrinsicFullEnergyPeakEfficiencyCalibration",
                "IntrinsicSingleEscapePeakEfficiencyCalibration",
                "IntrinsicDoubleEscapePeakEfficiencyCalibration",
            ],
            Unused,
        ),
    ],
    unknown: Unknown::Searched,
};
static DESCRIPTION: Scope = Scope {
    rows: &[],
    unknown: Unknown::Searched,
};
static MEASUREMENT_2012: Scope = strict(&[
    (&["MeasurementClassCode"], One(&VALUE)),
    (&["StartDateTime", "StartTime"], One(&VALUE)),
    (&form_2012::REAL, One(&VALUE)),
    (&form_2012::LIVE, One(&VALUE)),
    (&["OccupancyIndicator", "Occupied"], One(&VALUE)),
    (&["Spectrum"], Each(&SPECTRUM_2012)),
    (&["GrossCounts"], Each(&GROSS_2012)),
    (
        &[
            "DoseRate",
            "TotalDose",
            "ExposureRate",
            "TotalExposure",
            "RadInstrumentState",
            "RadDetectorState",
            "RadItemState",
        ],
        Harmless,
    ),
]);
static SPECTRUM_2012: Scope = strict(&[
    (&form_2012::REAL, One(&VALUE)),
    (&form_2012::LIVE, One(&VALUE)),
    (&["ChannelData"], One(&CHANNELS)),
]);
static GROSS_2012: Scope = strict(&[
    (&form_2012::REAL, One(&VALUE)),
    (&form_2012::LIVE, One(&VALUE)),
    (&["CountData"], One(&CHANNELS)),
    (&["TotalCountData"], Unused),
]);
static ENERGY_2012: Scope = strict(&[
    (&["CoefficientValues", "EnergyBoundaryValues"], One(&VALUE)),
    (&["EnergyValues"], One(&VALUE)),
    (&["EnergyDeviationValues"], One(&VALUE)),
    (&["CalibrationDateTime"], Harmless),
]);
static FWHM_2012: Scope = strict(&[
    (&["EnergyValues"], One(&VALUE)),
    (&["FWHMValues"], One(&VALUE)),
    (&["FWHMUncertaintyValues", "CalibrationDateTime"], Harmless),
]);
static WINDOWS_2012: Scope = strict(&[
    (&["WindowStartEnergyValues"], One(&VALUE)),
    (&["WindowEndEnergyValues"], One(&VALUE)),
]);

static RECORD_2006: Scope = Scope {
    rows: &[
        (&["Measurement"], Each(&LEVEL_2006)),
        (&["InstrumentInformation"], Each(&INSTRUMENT_2006)),
        (&["Calibration"], Calibration(&SHARED_CALIBRATION_2006)),
        (&["NonlinearityCorrection"], Each(&DEVIATIONS_2006)),
        (&["AnalysisResults"], Harmless),
    ],
    unknown: Unknown::Searched,
};
static INSTRUMENT_2006: Scope = Scope {
    rows: &[
        (&["Calibration"], Calibration(&SHARED_CALIBRATION_2006)),
        (&["NonlinearityCorrection"], Each(&DEVIATIONS_2006)),
    ],
    unknown: Unknown::Searched,
};
/// Any level between `Measurement` and the counts.
static LEVEL_2006: Scope = Scope {
    rows: &[
        (
            &["DetectorData", "DetectorMeasurement", "SpectrumMeasurement"],
            Each(&LEVEL_2006),
        ),
        (&["Spectrum"], Each(&SPECTRUM_2006)),
        (&form_2006::GROSS_COUNTS, Each(&GROSS_2006)),
        (&["InstrumentInformation"], Each(&INSTRUMENT_2006)),
        (&["Calibration"], Calibration(&SHARED_CALIBRATION_2006)),
        (&["NonlinearityCorrection"], Each(&DEVIATIONS_2006)),
        (&["StartTime", "StartDateTime"], One(&VALUE)),
        (&["SampleRealTime"], One(&VALUE)),
        (&["Occupied"], One(&VALUE)),
        (&["DetectorType"], One(&VALUE)),
        (
            &[
                "MeasuredItemInformation",
                "AnalysisResults",
                "Speed",
                "SpectrumAvailable",
            ],
            Harmless,
        ),
    ],
    unknown: Unknown::Entered,
};
static SPECTRUM_2006: Scope = strict(&[
    (&["ChannelData"], One(&CHANNELS)),
    (&["Calibration"], Calibration(&CALIBRATION_2006)),
    (&["NonlinearityCorrection"], One(&DEVIATIONS_2006)),
    (&["StartTime", "StartDateTime"], One(&VALUE)),
    (&form_2006::REAL, One(&VALUE)),
    (&form_2006::LIVE, One(&VALUE)),
    (&["SourceType"], One(&VALUE)),
    (&["DetectorType"], One(&VALUE)),
    (&["Occupied"], One(&VALUE)),
    (&["SpectrumSize"], One(&VALUE)),
    (&["Speed"], Harmless),
]);
static GROSS_2006: Scope = strict(&[
    (
        &[
            "CountData",
            "GrossCounts",
            "GrossCount",
            "Counts",
            "NeutronCounts",
            "GammaCounts",
            "GrossCountMeasurement",
            "GrossCountData",
            "CountDoseData",
        ],
        One(&GROSS_2006),
    ),
    (&["CountRate"], One(&VALUE)),
    (&["StartTime", "StartDateTime"], One(&VALUE)),
    (&form_2006::REAL, One(&VALUE)),
    (&form_2006::LIVE, One(&VALUE)),
    (&["WindowStart"], One(&VALUE)),
    (&["WindowEnd"], One(&VALUE)),
    (&["SourceType"], One(&VALUE)),
    (&["DetectorType"], One(&VALUE)),
    (&["Occupied"], One(&VALUE)),
    (
        &["DoseRate", "TotalDose", "ExposureRate", "TotalExposure", "Speed"],
        Harmless,
    ),
    (&["BackgroundCounts"], Unused),
]);
static CALIBRATION_2006: Scope = strict(&[
    (&["Equation", "ArrayXY"], One(&CURVE_2006)),
    (&["NonlinearityCorrection"], One(&DEVIATIONS_2006)),
    (&["CalibrationCreationDate"], Harmless),
]);
/// A calibration outside a spectrum, which spectra refer to by its id.
static SHARED_CALIBRATION_2006: Scope = strict(&[
    (&["Equation", "ArrayXY"], One(&CURVE_2006)),
    (&["CalibrationCreationDate"], Harmless),
]);
static CURVE_2006: Scope = strict(&[
    (&["Coefficients"], One(&VALUE)),
    (&["PointXY"], Each(&POINT_2006)),
    (&["Covariance"], Harmless),
]);
static POINT_2006: Scope = strict(&[(&["X"], One(&VALUE)), (&["Y"], One(&VALUE))]);
static DEVIATIONS_2006: Scope = strict(&[(&["Deviation"], Each(&VALUE))]);

/// Reports what the reader of this edition leaves out of these records.
pub(super) fn report_unused(form: Form, records: &[&Element<'_>], notes: &mut Notes) {
    let mut audit = Audit {
        form,
        notes,
        calibrations: BTreeMap::new(),
        named: BTreeSet::new(),
    };
    let scope = match form {
        Form::Form2006 => &RECORD_2006,
        Form::Form2012 => &RECORD_2012,
    };
    for record in records {
        audit.check(record, scope);
    }
}

struct Audit<'e, 'a, 'n> {
    form: Form,
    notes: &'n mut Notes,
    /// The first shared calibration of each name, type and id.
    calibrations: BTreeMap<(&'a str, String, &'e str), &'e Element<'a>>,
    named: BTreeSet<&'a str>,
}

impl<'e, 'a> Audit<'e, 'a, '_> {
    fn check(&mut self, parent: &'e Element<'a>, scope: &Scope) {
        // Rows, and types of calibration, of which one element was met.
        let mut met: BTreeSet<(usize, String)> = BTreeSet::new();
        for child in parent.children.iter().filter(|child| !ANYWHERE.contains(&child.name)) {
            let mut rows = scope.rows.iter().enumerate();
            let Some((row, (_, role))) = rows.find(|(_, (names, _))| names.contains(&child.name)) else {
                self.check_unknown(child, parent, scope);
                continue;
            };
            let outcome = match *role {
                Harmless => continue,
                Unused => Err("is not used"),
                Each(inner) => Ok(inner),
                One(inner) if met.insert((row, String::new())) => Ok(inner),
                One(_) => Err("repeats another element; only one was used"),
                Calibration(inner) => self
                    .check_calibration(child, parent, |kind| met.insert((row, kind)))
                    .map(|()| inner),
            };
            match outcome {
                Ok(inner) => self.check(child, inner),
                Err(why) => self.report(child, parent, why),
            }
        }
        let shifted = parent
            .attribute("Start")
            .is_some_and(|start| !["", "0", "1"].contains(&start));
        if parent.name == "ChannelData"
            && (shifted
                || parent
                    .attribute("ListMode")
                    .is_some_and(|mode| !["", "0", "false"].contains(&mode)))
        {
            self.notes.add(FindingCode::ElementUnused, "ChannelData", || {
                "the Start or ListMode attribute was ignored; values were read as channels, starting at the first"
                    .to_owned()
            });
        }
    }

    fn check_unknown(&mut self, element: &'e Element<'a>, parent: &Element<'a>, scope: &Scope) {
        match scope.unknown {
            Unknown::Entered if !element.children.is_empty() => self.check(element, scope),
            Unknown::Searched if !has_data(element) => {}
            _ if element.children.is_empty() && element.attributes.is_empty() && element.trimmed().is_empty() => {}
            _ => self.report(element, parent, "is not expected there and was not used"),
        }
    }

    /// Why a calibration is not used, if it is not. `first` says whether it is the first of its type in its spectrum.
    fn check_calibration(
        &mut self,
        calibration: &'e Element<'a>,
        parent: &Element<'a>,
        first: impl FnOnce(String) -> bool,
    ) -> Result<(), &'static str> {
        let kind = calibration.attribute("Type").filter(|kind| !kind.is_empty());
        let kind = kind.unwrap_or("Energy").to_ascii_lowercase();
        if kind != "energy" && kind != "fwhm" {
            return Err("is neither an energy nor a resolution calibration and is not used");
        }
        if parent.name == "Spectrum" {
            return first(kind)
                .then_some(())
                .ok_or("repeats another of its type; only one was used");
        }
        let id = match (calibration.attribute("id"), self.form) {
            (None, Form::Form2006) => return Err("has no ID that a spectrum could refer to and was not used"),
            (id, _) => id.unwrap_or_default(),
        };
        let known = *self
            .calibrations
            .entry((calibration.name, kind, id))
            .or_insert(calibration);
        same(known, calibration)
            .then_some(())
            .ok_or("has the same id as a different calibration; only the first was used")
    }

    fn report(&mut self, element: &Element<'a>, parent: &Element<'a>, why: &str) {
        if self.named.len() < NAMED_MAX {
            self.named.insert(element.name);
        }
        let name = shortened(element.name);
        let field = if self.named.contains(element.name) {
            &name
        } else {
            "element"
        };
        self.notes.add(FindingCode::ElementUnused, field, || {
            format!("{name} in {} {why}", shortened(parent.name))
        });
    }
}

fn has_data(element: &Element<'_>) -> bool {
    !ANYWHERE.contains(&element.name) && (DATA.contains(&element.name) || element.children.iter().any(has_data))
}

/// Whether two elements have the same values. The work is bounded by the size of the second.
fn same(one: &Element<'_>, two: &Element<'_>) -> bool {
    one.name == two.name
        && one.text.len() <= 2 * two.text.len() + 64
        && one.trimmed() == two.trimmed()
        && one.children.len() == two.children.len()
        && one.children.iter().zip(&two.children).all(|(one, two)| same(one, two))
}
