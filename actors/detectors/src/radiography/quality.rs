//! Rates the quality of an image and reports its defects as findings.

use portcullis_domain::evidence::Ability;
use portcullis_domain::finding::{Finding, FindingCode};

use super::grid::{Grid, RowCounts};
use super::load::{Length, Load};
use super::locate::{Side, Vehicle};
use super::{COVERAGE_CLEAR, COVERAGE_MIN, DARK_CLEAR, DARK_MAX, RadiographyInterpreter};

/// The view is degraded if a larger fraction of the container's rows is interpolated.
const INTERPOLATED_CLEAR: f64 = 0.05;

impl RadiographyInterpreter {
    /// Returns whether the pass has ended and covers the whole load, as whole-image models require.
    pub(super) fn saw_all(&self, grid: &Grid, load: &Load) -> bool {
        self.passed && grid.outlined() && load.coverage >= COVERAGE_CLEAR && !load.cut_off
    }

    pub(super) fn ability(&self, grid: &Grid, load: &Load) -> Ability {
        let nothing_known = !grid.outlined() && grid.raster().stated_rows().is_none();
        if !self.passed || nothing_known || load.coverage < COVERAGE_MIN || load.dark_share > DARK_MAX {
            return Ability::Shielded;
        }
        let rows = grid.row_counts(load.columns);
        if ends_too_soon(grid, load) || rows.lost as f64 > DARK_MAX * rows.all as f64 {
            return Ability::Shielded;
        }
        let clear = load.coverage >= COVERAGE_CLEAR
            && !load.cut_off
            && load.length == Length::Fits
            && load.dark_share <= DARK_CLEAR
            && grid.outlined()
            && !grid.raster().has_hole()
            && grid.unsteady_columns() == 0
            && rows.lost == 0
            && rows.interpolated as f64 <= INTERPOLATED_CLEAR * rows.all as f64
            && self.strips_refused == 0
            && self.strips_disordered == 0;
        if clear { Ability::Clear } else { Ability::Degraded }
    }

    pub(super) fn note_quality(&self, grid: &Grid, load: &Load, findings: &mut Vec<Finding>) {
        let mut note = |code, field: &str, detail: String| findings.push(Finding::new(code, field, detail));
        match grid.vehicle() {
            Some(vehicle) => note(FindingCode::ContainerLocated, "image", describe(vehicle, grid, load)),
            None => {
                let detail = "no container was found in the image".to_owned();
                note(FindingCode::OutlineUnknown, "container_rows", detail);
            }
        }
        if self.passed && ends_too_soon(grid, load) {
            let detail = "an end of the container is outside the image; scan it again".to_owned();
            note(FindingCode::ColumnsMissing, "image", detail);
        } else if let Length::Misfit { seen_mm, declared_mm } = load.length {
            let (seen, declared) = (seen_mm / 1_000.0, declared_mm / 1_000.0);
            let detail = format!(
                "the container is {seen:.1} m long in the image, but {declared:.1} m according to its size code"
            );
            note(FindingCode::OutlineUnknown, "size_type", detail);
        } else if grid.raster().has_hole() || load.cut_off || (grid.outlined() && load.coverage < COVERAGE_CLEAR) {
            let detail = format!("{:.0} % of the load was scanned", load.coverage * 100.0);
            note(FindingCode::ColumnsMissing, "image", detail);
        }
        if self.strips_disordered > 0 {
            let detail = format!(
                "{} strips did not start where the previous one ended",
                self.strips_disordered
            );
            note(FindingCode::ColumnsDisordered, "first_column", detail);
        }
        if let unsteady @ 1.. = grid.unsteady_columns() {
            note(FindingCode::BeamUnsteady, "image", format!("in {unsteady} columns"));
        }
        let RowCounts {
            all,
            interpolated,
            lost,
        } = grid.row_counts(load.columns);
        if interpolated > 0 {
            note(FindingCode::RowsDead, "image", format!("{interpolated} of {all} rows"));
        }
        if lost > 0 {
            let detail = format!("the references of {lost} rows show no beam");
            note(FindingCode::ImageUnusable, "references", detail);
        }
        if load.dark_share > DARK_CLEAR {
            let detail = format!("{:.0} % of the scanned load", load.dark_share * 100.0);
            note(FindingCode::NotPenetrated, "image", detail);
        }
    }
}

/// Returns whether a container end is missing and no more columns are planned. The missing length cannot be estimated
/// reliably, because the pixel size depends on the vehicle's speed.
fn ends_too_soon(grid: &Grid, load: &Load) -> bool {
    load.cut_off && grid.raster().share_of_planned().is_none_or(|share| share >= 1.0)
}

/// Describes the located containers, for example `12.2 m container with a reefer unit (pixels 10,35 to 438,228)`.
fn describe(vehicle: &Vehicle, grid: &Grid, load: &Load) -> String {
    let (left, top) = vehicle
        .bodies
        .first()
        .map_or((0, 0), |body| grid.span_corners(&body.columns)[0]);
    let (right, bottom) = vehicle
        .bodies
        .last()
        .map_or((0, 0), |body| grid.span_corners(&body.columns)[2]);
    let boxes = match vehicle.bodies.as_slice() {
        [body] => format!(
            "{:.1} m container",
            body.columns.len() as f64 * grid.cell_mm().0 / 1_000.0
        ),
        _ => "two containers".to_owned(),
    };
    let unit = match (load.machinery, load.reefer_declared) {
        (None, _) => "",
        (Some(_), true) => " with a reefer unit",
        (Some(_), false) => " with an undeclared reefer unit",
    };
    let front = if load.front == Side::Left {
        ""
    } else {
        ", front at the right"
    };
    format!("{boxes}{unit} (pixels {left},{top} to {right},{bottom}){front}")
}
