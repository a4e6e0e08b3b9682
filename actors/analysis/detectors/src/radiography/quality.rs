//! Rates the quality of an image and reports its defects as findings.

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::evidence::DetectionCapability;
use portcullis_domain::finding::{Finding, FindingCode};

use super::grid::{Grid, RowCounts};
use super::load::{LengthCheck, Load};
use super::locate::{Side, Vehicle};
use super::{
    MAX_CLEAR_DARK_FRACTION, MAX_USABLE_DARK_FRACTION, MIN_CLEAR_COVERAGE, MIN_USABLE_COVERAGE, RadiographyInterpreter,
};

/// The view is degraded if a larger fraction of the container's rows is interpolated.
const MAX_INTERPOLATED_FRACTION: f64 = 0.05;
const FOOT_MM: f64 = 304.8;

impl RadiographyInterpreter {
    /// Returns whether the pass has ended and covers the whole load, as required by models that score the image as a
    /// whole.
    pub(super) fn is_fully_imaged(&self, grid: &Grid, load: &Load) -> bool {
        self.finished && grid.is_located() && load.coverage >= MIN_CLEAR_COVERAGE && !load.truncated && !load.lacks_rows
    }

    /// Returns how well the load could be observed. `Shielded` means that the image is inconclusive, for any reason.
    pub(super) fn ability(&self, grid: &Grid, load: &Load) -> DetectionCapability {
        let position_unknown = !grid.is_located() && grid.raster().reported_rows().is_none();
        if !self.finished
            || position_unknown
            || load.lacks_rows
            || load.coverage < MIN_USABLE_COVERAGE
            || load.dark_fraction > MAX_USABLE_DARK_FRACTION
        {
            return DetectionCapability::Shielded;
        }
        let rows = grid.row_counts(load.columns);
        if is_missing_end(grid, load) || rows.lost as f64 > MAX_USABLE_DARK_FRACTION * rows.total as f64 {
            return DetectionCapability::Shielded;
        }
        let clear = load.coverage >= MIN_CLEAR_COVERAGE
            && !load.truncated
            && load.length == LengthCheck::Consistent
            && load.dark_fraction <= MAX_CLEAR_DARK_FRACTION
            && grid.is_located()
            && !grid.raster().has_column_gap()
            && grid.count_unsteady_columns() == 0
            && rows.lost == 0
            && rows.interpolated as f64 <= MAX_INTERPOLATED_FRACTION * rows.total as f64
            && self.strips_rejected == 0
            && self.strips_out_of_order == 0;
        if clear {
            DetectionCapability::Clear
        } else {
            DetectionCapability::Degraded
        }
    }

    pub(super) fn report_quality(&self, grid: &Grid, load: &Load, findings: &mut Vec<Finding>) {
        let mut report = |code, field: &str, detail: Detail| findings.push(Finding::typed(code, field, detail));
        match grid.vehicle() {
            Some(vehicle) => report(
                FindingCode::ContainerLocated,
                "image",
                describe_containers(vehicle, grid, load),
            ),
            None => {
                let detail = detail!("image-container-not-found");
                report(FindingCode::OutlineUnknown, "container_rows", detail);
            }
        }
        if self.finished && is_missing_end(grid, load) {
            let detail = detail!("image-container-cut-off");
            report(FindingCode::ColumnsMissing, "image", detail);
        } else if let LengthCheck::Mismatch { imaged_mm, declared_mm } = load.length {
            let is_single = grid.vehicle().is_some_and(|vehicle| vehicle.bodies.len() == 1);
            let other_length = describe_other_length(imaged_mm, declared_mm).filter(|_| is_single);
            let detail = other_length.unwrap_or_else(|| {
                detail!(
                    "image-length-differs",
                    imaged_m = Value::fixed(imaged_mm / 1_000.0, 1),
                    declared_m = Value::fixed(declared_mm / 1_000.0, 1)
                )
            });
            report(FindingCode::OutlineUnknown, "size_type", detail);
        } else if grid.raster().has_column_gap()
            || load.truncated
            || (grid.is_located() && load.coverage < MIN_CLEAR_COVERAGE)
        {
            let detail = detail!(
                "image-coverage-partial",
                percent = Value::fixed(load.coverage * 100.0, 0)
            );
            report(FindingCode::ColumnsMissing, "image", detail);
        }
        if load.lacks_rows {
            report(FindingCode::ColumnsMissing, "height", detail!("image-rows-cut-off"));
        }
        if self.strips_out_of_order > 0 {
            let detail = detail!("image-strips-out-of-order", count = self.strips_out_of_order);
            report(FindingCode::ColumnsDisordered, "first_column", detail);
        }
        if let unsteady @ 1.. = grid.count_unsteady_columns() {
            report(
                FindingCode::BeamUnsteady,
                "image",
                detail!("image-beam-unsteady", columns = unsteady),
            );
        }
        let RowCounts {
            total,
            interpolated,
            lost,
        } = grid.row_counts(load.columns);
        if interpolated > 0 {
            report(
                FindingCode::RowsDead,
                "image",
                detail!("image-rows-interpolated", rows = interpolated, total),
            );
        }
        if lost > 0 {
            let detail = detail!("image-rows-without-beam", rows = lost);
            report(FindingCode::ImageUnusable, "references", detail);
        }
        if load.dark_fraction > MAX_CLEAR_DARK_FRACTION {
            let detail = detail!(
                "image-not-penetrated",
                percent = Value::fixed(load.dark_fraction * 100.0, 0)
            );
            report(FindingCode::NotPenetrated, "image", detail);
        }
    }
}

/// Describes a 20-foot container that is declared as a long one, or the reverse. Returns `None` for any other difference,
/// which a wrong pixel size explains better.
pub fn describe_other_length(imaged_mm: f64, declared_mm: f64) -> Option<Detail> {
    let nominal = |mm: f64| {
        [20_u32, 40, 45]
            .into_iter()
            .find(|feet| (mm / FOOT_MM / f64::from(*feet) - 1.0).abs() < 0.1)
    };
    let (imaged_ft, declared_ft) = (nominal(imaged_mm)?, (declared_mm / FOOT_MM).round() as u32);
    let differs = matches!((imaged_ft, declared_ft), (20, 40..) | (40.., 20));
    differs.then(|| detail!("image-other-length", imaged_ft, declared_ft))
}

/// Returns whether a container end is missing and no more columns are planned. The missing length cannot be estimated
/// reliably, because the pixel size depends on the vehicle's speed.
fn is_missing_end(grid: &Grid, load: &Load) -> bool {
    load.truncated && grid.raster().fraction_received().is_none_or(|share| share >= 1.0)
}

/// Describes the located containers, for example `12.2 m container with a reefer unit (pixels 10,35 to 438,228)`.
fn describe_containers(vehicle: &Vehicle, grid: &Grid, load: &Load) -> Detail {
    let (left, top) = vehicle
        .bodies
        .first()
        .map_or((0, 0), |body| grid.span_corners(&body.columns)[0]);
    let (right, bottom) = vehicle
        .bodies
        .last()
        .map_or((0, 0), |body| grid.span_corners(&body.columns)[2]);
    let containers = match vehicle.bodies.as_slice() {
        [body] => detail!(
            "image-one-container",
            length_m = Value::fixed(body.columns.len() as f64 * grid.cell_mm().0 / 1_000.0, 1)
        ),
        _ => detail!("image-two-containers"),
    };
    let reefer = match (load.reefer_unit_columns, load.reefer_declared) {
        (None, _) => None,
        (Some(_), true) => Some(detail!("image-with-reefer-unit")),
        (Some(_), false) => Some(detail!("image-with-undeclared-reefer-unit")),
    };
    let mirrored = (load.front != Side::Left).then(|| detail!("image-front-at-right"));
    detail!(
        "image-container-located",
        containers,
        reefer,
        left_px = left,
        top_px = top,
        right_px = right,
        bottom_px = bottom,
        mirrored
    )
}
