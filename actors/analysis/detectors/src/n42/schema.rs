//! Checks a record against the known elements of its edition, so that no counts, times or calibrations are skipped
//! silently.
//!
//! Each element is used, known to be irrelevant, or reported. An unknown element is reported if it appears inside a
//! measurement or calibration, or contains counts or a calibration. Repeats of an element that is read only once are
//! also reported.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::finding::FindingCode;

use super::notes::FindingCollector;
use super::values::shortened;
use super::{Edition, form_2006, form_2012};
use crate::xml::Element;

/// Maximum number of element names that get their own finding. Further names share one finding.
const REPORTED_NAMES_MAX: usize = 8;

/// How the parser handles an element.
#[derive(Debug, Clone, Copy)]
enum Role {
    /// Only one element is read, even if several have one of the names listed for this role.
    One(&'static Scope),
    /// Every occurrence is read.
    Each(&'static Scope),
    /// One element is read per id, or per type if there is no id.
    Calibration(&'static Scope),
    /// Skipped with its descendants, because it does not affect counts, times or energies.
    Irrelevant,
    /// Skipped, but reported because it may affect counts, times or energies.
    Unused,
}

use Role::{Calibration, Each, Irrelevant, One, Unused};

/// The children allowed in an element.
#[derive(Debug)]
struct Scope {
    /// Each row lists element names and the role of a child with any of those names.
    rows: &'static [(&'static [&'static str], Role)],
    unknown: OnUnknown,
}

/// How to handle an element that its scope does not list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum OnUnknown {
    Report,
    /// Report the element only if it contains counts or a calibration.
    ReportIfData,
    /// If the element has children, treat it as a nested level of the same scope, as the parser does.
    Descend,
}

/// Builds a scope that reports any child not listed in `rows`.
const fn strict(rows: &'static [(&'static [&'static str], Role)]) -> Scope {
    Scope {
        rows,
        unknown: OnUnknown::Report,
    }
}

/// Elements that are allowed in any scope. Nested records are checked separately.
const ALLOWED_ANYWHERE: [&str; 3] = ["Remark", "RadInstrumentData", "N42InstrumentData"];
/// Outside measurements, an unknown element is reported only if it is or contains one of these.
const DATA_ELEMENTS: [&str; 8] = [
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
            Irrelevant,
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
    unknown: OnUnknown::ReportIfData,
};
static DESCRIPTION: Scope = Scope {
    rows: &[],
    unknown: OnUnknown::ReportIfData,
};
static MEASUREMENT_2012: Scope = strict(&[
    (&["MeasurementClassCode"], One(&VALUE)),
    (&["StartDateTime", "StartTime"], One(&VALUE)),
    (&form_2012::REAL_TIME_NAMES, One(&VALUE)),
    (&form_2012::LIVE_TIME_NAMES, One(&VALUE)),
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
        Irrelevant,
    ),
]);
static SPECTRUM_2012: Scope = strict(&[
    (&form_2012::REAL_TIME_NAMES, One(&VALUE)),
    (&form_2012::LIVE_TIME_NAMES, One(&VALUE)),
    (&["ChannelData"], One(&CHANNELS)),
]);
static GROSS_2012: Scope = strict(&[
    (&form_2012::REAL_TIME_NAMES, One(&VALUE)),
    (&form_2012::LIVE_TIME_NAMES, One(&VALUE)),
    (&["CountData"], One(&CHANNELS)),
    (&["TotalCountData"], Unused),
]);
static ENERGY_2012: Scope = strict(&[
    (&["CoefficientValues", "EnergyBoundaryValues"], One(&VALUE)),
    (&["EnergyValues"], One(&VALUE)),
    (&["EnergyDeviationValues"], One(&VALUE)),
    (&["CalibrationDateTime"], Irrelevant),
]);
static FWHM_2012: Scope = strict(&[
    (&["EnergyValues"], One(&VALUE)),
    (&["FWHMValues"], One(&VALUE)),
    (&["FWHMUncertaintyValues", "CalibrationDateTime"], Irrelevant),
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
        (&["AnalysisResults"], Irrelevant),
    ],
    unknown: OnUnknown::ReportIfData,
};
static INSTRUMENT_2006: Scope = Scope {
    rows: &[
        (&["Calibration"], Calibration(&SHARED_CALIBRATION_2006)),
        (&["NonlinearityCorrection"], Each(&DEVIATIONS_2006)),
    ],
    unknown: OnUnknown::ReportIfData,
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
            Irrelevant,
        ),
    ],
    unknown: OnUnknown::Descend,
};
static SPECTRUM_2006: Scope = strict(&[
    (&["ChannelData"], One(&CHANNELS)),
    (&["Calibration"], Calibration(&CALIBRATION_2006)),
    (&["NonlinearityCorrection"], One(&DEVIATIONS_2006)),
    (&["StartTime", "StartDateTime"], One(&VALUE)),
    (&form_2006::REAL_TIME_NAMES, One(&VALUE)),
    (&form_2006::LIVE_TIME_NAMES, One(&VALUE)),
    (&["SourceType"], One(&VALUE)),
    (&["DetectorType"], One(&VALUE)),
    (&["Occupied"], One(&VALUE)),
    (&["SpectrumSize"], One(&VALUE)),
    (&["Speed"], Irrelevant),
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
    (&form_2006::REAL_TIME_NAMES, One(&VALUE)),
    (&form_2006::LIVE_TIME_NAMES, One(&VALUE)),
    (&["WindowStart"], One(&VALUE)),
    (&["WindowEnd"], One(&VALUE)),
    (&["SourceType"], One(&VALUE)),
    (&["DetectorType"], One(&VALUE)),
    (&["Occupied"], One(&VALUE)),
    (
        &["DoseRate", "TotalDose", "ExposureRate", "TotalExposure", "Speed"],
        Irrelevant,
    ),
    (&["BackgroundCounts"], Unused),
]);
static CALIBRATION_2006: Scope = strict(&[
    (&["Equation", "ArrayXY"], One(&CURVE_2006)),
    (&["NonlinearityCorrection"], One(&DEVIATIONS_2006)),
    (&["CalibrationCreationDate"], Irrelevant),
]);
/// A calibration outside a spectrum, which spectra refer to by its id.
static SHARED_CALIBRATION_2006: Scope = strict(&[
    (&["Equation", "ArrayXY"], One(&CURVE_2006)),
    (&["CalibrationCreationDate"], Irrelevant),
]);
static CURVE_2006: Scope = strict(&[
    (&["Coefficients"], One(&VALUE)),
    (&["PointXY"], Each(&POINT_2006)),
    (&["Covariance"], Irrelevant),
]);
static POINT_2006: Scope = strict(&[(&["X"], One(&VALUE)), (&["Y"], One(&VALUE))]);
static DEVIATIONS_2006: Scope = strict(&[(&["Deviation"], Each(&VALUE))]);

/// Reports the elements of `records` that the parser for `edition` does not use.
pub(super) fn report_unused(edition: Edition, records: &[&Element<'_>], notes: &mut FindingCollector) {
    let mut checker = SchemaChecker {
        edition,
        notes,
        calibrations: BTreeMap::new(),
        reported_names: BTreeSet::new(),
    };
    let scope = match edition {
        Edition::Form2006 => &RECORD_2006,
        Edition::Form2012 => &RECORD_2012,
    };
    for record in records {
        checker.check(record, scope);
    }
}

struct SchemaChecker<'e, 'a, 'n> {
    edition: Edition,
    notes: &'n mut FindingCollector,
    /// Calibrations defined outside a spectrum, keyed by element name, type and id. Holds the first one for each key.
    calibrations: BTreeMap<(&'a str, String, &'e str), &'e Element<'a>>,
    reported_names: BTreeSet<&'a str>,
}

impl<'e, 'a> SchemaChecker<'e, 'a, '_> {
    fn check(&mut self, parent: &'e Element<'a>, scope: &Scope) {
        // The (row, calibration type) pairs that have already matched a child.
        let mut seen: BTreeSet<(usize, String)> = BTreeSet::new();
        for child in parent
            .children
            .iter()
            .filter(|child| !ALLOWED_ANYWHERE.contains(&child.name))
        {
            let mut rows = scope.rows.iter().enumerate();
            let Some((row, (_, role))) = rows.find(|(_, (names, _))| names.contains(&child.name)) else {
                self.check_unknown(child, parent, scope);
                continue;
            };
            let outcome = match *role {
                Irrelevant => continue,
                Unused => Err(detail!("n42-element-unsupported")),
                Each(inner) => Ok(inner),
                One(inner) if seen.insert((row, String::new())) => Ok(inner),
                One(_) => Err(detail!("n42-element-repeated")),
                Calibration(inner) => self
                    .check_calibration(child, parent, |kind| seen.insert((row, kind)))
                    .map(|()| inner),
            };
            match outcome {
                Ok(inner) => self.check(child, inner),
                Err(reason) => self.report(child, parent, reason),
            }
        }
        let has_channel_offset = parent
            .attribute("Start")
            .is_some_and(|start| !["", "0", "1"].contains(&start));
        if parent.name == "ChannelData"
            && (has_channel_offset
                || parent
                    .attribute("ListMode")
                    .is_some_and(|mode| !["", "0", "false"].contains(&mode)))
        {
            self.notes.add(FindingCode::ElementUnused, "ChannelData", || {
                detail!("n42-channel-offset-ignored")
            });
        }
    }

    fn check_unknown(&mut self, element: &'e Element<'a>, parent: &Element<'a>, scope: &Scope) {
        match scope.unknown {
            OnUnknown::Descend if !element.children.is_empty() => self.check(element, scope),
            OnUnknown::ReportIfData if !has_data(element) => {}
            _ if element.children.is_empty() && element.attributes.is_empty() && element.trimmed_text().is_empty() => {}
            _ => self.report(element, parent, detail!("n42-element-unexpected")),
        }
    }

    /// Returns `Err` with the reason if the parser ignores `calibration`. `is_first` takes the calibration's type, and
    /// returns whether the enclosing spectrum has no earlier calibration of that type.
    fn check_calibration(
        &mut self,
        calibration: &'e Element<'a>,
        parent: &Element<'a>,
        is_first: impl FnOnce(String) -> bool,
    ) -> Result<(), Detail> {
        let kind = calibration.attribute("Type").filter(|kind| !kind.is_empty());
        let kind = kind.unwrap_or("Energy").to_ascii_lowercase();
        if kind != "energy" && kind != "fwhm" {
            return Err(detail!("n42-calibration-type-unknown"));
        }
        if parent.name == "Spectrum" {
            return is_first(kind)
                .then_some(())
                .ok_or_else(|| detail!("n42-calibration-repeated"));
        }
        let id = match (calibration.attribute("id"), self.edition) {
            (None, Edition::Form2006) => return Err(detail!("n42-calibration-id-missing")),
            (id, _) => id.unwrap_or_default(),
        };
        let existing = *self
            .calibrations
            .entry((calibration.name, kind, id))
            .or_insert(calibration);
        same_content(existing, calibration)
            .then_some(())
            .ok_or_else(|| detail!("n42-calibration-id-reused"))
    }

    fn report(&mut self, element: &Element<'a>, parent: &Element<'a>, reason: Detail) {
        if self.reported_names.len() < REPORTED_NAMES_MAX {
            self.reported_names.insert(element.name);
        }
        let name = shortened(element.name);
        let field = if self.reported_names.contains(element.name) {
            &name
        } else {
            "element"
        };
        self.notes.add(FindingCode::ElementUnused, field, || {
            detail!(
                "n42-element-unused",
                element = name,
                parent = shortened(parent.name),
                reason = Value::Detail(reason)
            )
        });
    }
}

fn has_data(element: &Element<'_>) -> bool {
    !ALLOWED_ANYWHERE.contains(&element.name)
        && (DATA_ELEMENTS.contains(&element.name) || element.children.iter().any(has_data))
}

/// Returns whether two elements have the same names and values, recursively. The work is bounded by the size of
/// `right`.
fn same_content(left: &Element<'_>, right: &Element<'_>) -> bool {
    left.name == right.name
        && left.text.len() <= 2 * right.text.len() + 64
        && left.trimmed_text() == right.trimmed_text()
        && left.children.len() == right.children.len()
        && left
            .children
            .iter()
            .zip(&right.children)
            .all(|(left, right)| same_content(left, right))
}
