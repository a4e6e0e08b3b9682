//! Shades the parts of a container that the beam did not penetrate, so that nobody takes them for searched.

use std::ops::Range;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::language::say;
use crate::readings::XrayPicture;

/// The side of a cell. This and the two limits below are those of the detector, which states the shaded share.
const CELL_MM: f64 = 30.0;
/// A pixel that transmits less than this share of the beam is dark.
const PENETRATION_LIMIT: f32 = 4.1e-4;
/// An image has few grey levels if its faintest signal is in this range. Its black pixels may hide a weak signal.
const COARSE_STEP: Range<f32> = 7.9e-4..8.01e-3;

/// Returns whether the detector reported that the beam did not penetrate a part of the load.
pub(super) fn is_reported(image: &pb::Evidence) -> bool {
    let mut findings = image.findings.iter().filter_map(|item| item.finding.as_ref());
    findings.any(|finding| finding.code == "NOT_PENETRATED")
}

/// Renders the explanation of the shading.
pub(super) fn legend() -> Markup {
    html! { span.s.m.shaded { (say!("shading-legend")) } }
}

/// Renders the shading as an SVG group. `container` is its left, top, width and height in the PNG, if it was located.
pub(super) fn overlay(picture: &XrayPicture, container: Option<[f64; 4]>) -> Markup {
    let (scale_x, scale_y) = picture.scale_factors();
    let span = |start: f64, length: f64, scale: f64, size: usize| {
        (start / scale).round() as usize..(((start + length) / scale).round() as usize).min(size)
    };
    let (columns, rows) = container.map_or((0..picture.width, 0..picture.height), |[left, top, width, height]| {
        (
            span(left, width, scale_x, picture.width),
            span(top, height, scale_y, picture.height),
        )
    });
    let cell = [picture.column_mm, picture.row_mm].map(|mm| (CELL_MM / mm.max(1.0)).round().max(1.0) as usize);
    let runs = dark_runs(&picture.transmission(<[_]>::last), picture.width, [columns, rows], cell);
    let rectangle = |[columns, rows]: &[Range<usize>; 2]| {
        format!(
            "M{} {}H{}V{}H{}z",
            columns.start, rows.start, columns.end, rows.end, columns.start
        )
    };
    let path: String = runs.iter().map(rectangle).collect();
    html! {
        g.shading transform=(format!("scale({scale_x} {scale_y})")) { path d=(path) fill="#b45cff" fill-opacity="0.35" {} }
    }
}

/// Returns the columns and rows of each horizontal run of dark cells within a region of a row-major image.
fn dark_runs(
    transmission: &[f32],
    width: usize,
    [columns, rows]: [Range<usize>; 2],
    [cell_width, cell_height]: [usize; 2],
) -> Vec<[Range<usize>; 2]> {
    let signals = transmission.iter().copied().filter(|share| *share > 0.0);
    let is_coarse = COARSE_STEP.contains(&signals.fold(1.0, f32::min));
    let mut runs = Vec::<[Range<usize>; 2]>::new();
    for top in rows.clone().step_by(cell_height) {
        let band = top..(top + cell_height).min(rows.end);
        for left in columns.clone().step_by(cell_width) {
            let right = (left + cell_width).min(columns.end);
            let pixels = band.clone().flat_map(|row| &transmission[row * width..][left..right]);
            let dark = pixels.filter(|share| **share < PENETRATION_LIMIT).count();
            let total = band.len() * (right - left);
            if dark < total && (is_coarse || 2 * dark <= total) {
                continue;
            }
            match runs.last_mut() {
                Some(run) if run[0].end == left && run[1] == band => run[0].end = right,
                _ => runs.push([left..right, band.clone()]),
            }
        }
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the runs in an image of four cells of 2 x 2 pixels. The third has one pixel with the signal `faint`.
    fn runs(faint: f32, columns: Range<usize>) -> Vec<[Range<usize>; 2]> {
        let rows = [
            [0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.5, 0.5],
            [0.0, 0.0, 0.0, 0.0, 0.0, faint, 0.5, 0.5],
        ];
        dark_runs(&rows.concat(), 8, [columns, 0..2], [2, 2])
    }

    #[test]
    fn a_mostly_dark_cell_is_shaded_unless_the_image_has_few_grey_levels() {
        assert_eq!(runs(5e-4, 0..8), [[0..6, 0..2]]);
        assert_eq!(runs(1.0 / 255.0, 0..8), [[0..4, 0..2]]);
    }

    #[test]
    fn black_bands_beside_the_container_are_not_shaded() {
        assert_eq!(runs(5e-4, 2..8), [[2..6, 0..2]]);
        assert!(runs(5e-4, 6..8).is_empty());
    }
}
