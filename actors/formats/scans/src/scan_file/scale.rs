//! Derives a scan's pixel size from the container that it shows.
//!
//! Pixels are not square, because their width depends on the vehicle's speed. Length and height are therefore scaled to
//! the container's nominal size separately. For the same reason, the aspect ratio is a poor way to tell a 20-foot
//! container from a 40-foot container. The door frame is used instead, since it has the same depth on every container.

use portcullis_detectors::radiography::{Corners, HEIGHT_MAX_UM, LENGTH_MAX_UM, Outline, PITCH_UM, SizeType};
use portcullis_domain::reading::TRANSMISSION_FULL;

use super::{Geometry, OutlineCache, Pitch, Scan, ScanError};

/// The `(length, height)` initially assumed for the image in order to locate the container.
const ASSUMED_VEHICLE_SIZE_UM: (u32, u32) = (17_000_000, 4_400_000);
/// A container counts as 20-foot if its door frame takes up at least this share of its length. A door frame of about
/// 15 cm is 2.5 % of a 20-foot container and 1.25 % of a 40-foot container.
const DOOR_SHARE_20FT_MIN: f64 = 0.018;
/// An end frame that takes up a larger share of the length is a refrigeration unit, not a door.
const DOOR_SHARE_MAX: f64 = 0.042;
/// The outline of a 20-foot container is at most this many times as long as high, unless its truck crawls.
const ASPECT_20FT_MAX: f64 = 2.75;
/// How far from each end to search for the frame, as a fraction of the container's length.
const END_SEARCH_DEPTH: f64 = 0.06;
/// The first and last row to search for the frame, as fractions of the container's height, measured from the roof.
const END_SEARCH_ROWS: (f64, f64) = (0.05, 0.25);
/// A 40-foot container fills at least this share of the image width. Otherwise the image would be longer than any
/// vehicle.
const WIDTH_SHARE_40FT_MIN: f64 = 0.45;
/// If one end of a container is outside the image, at most this share of its length is assumed to be visible.
const PARTIAL_VIEW_LENGTH_SHARE_MAX: f64 = 0.85;
/// If one end of a container is outside the image, pixels are assumed to be at most this many times as wide as high.
const PARTIAL_VIEW_PIXEL_ASPECT_MAX: f64 = 2.0;
/// A container that fills this share of the image width has both ends outside the image.
const CROPPED_SHARE: f64 = 0.98;

impl Scan {
    /// Returns the pixel size from `geometry`, deriving any missing value from the container's nominal size.
    pub(super) fn pitch(&self, geometry: &Geometry, outlines: &OutlineCache) -> Result<Pitch, ScanError> {
        let stated = [geometry.column_um, geometry.row_um].map(|um| um.map(|um| um.saturating_mul(self.binning)));
        let [column_um, row_um] = match stated {
            [Some(column_um), Some(row_um)] => [column_um, row_um],
            _ => {
                let derived = self.derived_pitch(geometry, outlines)?;
                [0, 1].map(|axis| stated[axis].unwrap_or(derived[axis]))
            }
        };
        for (field, um, pixels, max_um) in [
            (
                "column_um",
                column_um,
                self.analysed_columns(column_um).len() as u32,
                LENGTH_MAX_UM,
            ),
            ("row_um", row_um, self.height, HEIGHT_MAX_UM),
        ] {
            if !PITCH_UM.contains(&um) || u64::from(um) * u64::from(pixels) > max_um {
                let reason = format!(
                    "{pixels} pixels of {um} micrometres; pixels of {PITCH_UM:?} micrometres over at most {} m \
                     are supported, so check the size type and the pixel size",
                    max_um / 1_000_000
                );
                return Err(ScanError::Geometry { field, why: reason });
            }
        }
        Ok(Pitch { column_um, row_um })
    }

    fn derived_pitch(&self, geometry: &Geometry, outlines: &OutlineCache) -> Result<[u32; 2], ScanError> {
        let outline = outlines.locate(self, geometry, self.rough_pitch())?;
        let code = match geometry.stated_size_type() {
            Some(code) => code,
            None => self.size_type_of(geometry, &outline, outlines),
        };
        // Locate the container again, because the floor is found more precisely once the scale is roughly correct.
        let [column_um, row_um] = self.nominal_pitch(&outline, code)?;
        let refined = outlines.locate(self, geometry, Pitch { column_um, row_um });
        let refined = refined
            .ok()
            .filter(|refined| refined.boxes.len() == outline.boxes.len());
        self.nominal_pitch(&refined.unwrap_or(outline), code)
    }

    /// Returns the column and row spacing, in micrometres, at which the outlined containers have the nominal size of
    /// `code`.
    fn nominal_pitch(&self, outline: &Outline, code: &str) -> Result<[u32; 2], ScanError> {
        let nominal = SizeType(code).length_mm().zip(SizeType(code).inner_height_mm());
        let (length_mm, height_mm) = nominal.ok_or_else(|| ScanError::Geometry {
            field: "size_type",
            why: format!("{code:.8} does not specify a length and height; use an ISO 6346 code such as 22G1 or 45G1"),
        })?;
        let (_, rows) = container_size(outline.boxes.first().ok_or(ScanError::NoContainer)?);
        let lengths = outline.boxes.iter().map(|corners| container_size(corners).0);
        let columns = lengths.sum::<f64>() / outline.boxes.len() as f64;
        let (column_mm, row_mm) = (length_mm / columns, height_mm / rows);
        let column_mm = match outline.whole {
            true => column_mm,
            false if columns >= CROPPED_SHARE * f64::from(self.width) => return Err(ScanError::Cropped),
            // Scaling the visible part to the nominal length would make it look like the whole container.
            false => (PARTIAL_VIEW_LENGTH_SHARE_MAX * column_mm).min(PARTIAL_VIEW_PIXEL_ASPECT_MAX * row_mm),
        };
        Ok([column_mm, row_mm].map(|mm| (mm * 1_000.0).round() as u32))
    }

    /// Infers the size and type code. Returns `None` if the image shows no container.
    pub(super) fn likeliest_size_type(&self, geometry: &Geometry) -> Option<&'static str> {
        let outlines = OutlineCache::default();
        let outline = outlines.locate(self, geometry, self.rough_pitch()).ok()?;
        Some(self.size_type_of(geometry, &outline, &outlines))
    }

    /// Returns the length in millimetres of a single, whole container, if all signs of it agree. Each can mislead by
    /// itself, and a wrong length stops the container.
    pub(crate) fn evident_length_mm(&self, outlines: &OutlineCache) -> Option<f64> {
        let outline = outlines.locate(self, &Geometry::default(), self.rough_pitch()).ok()?;
        let ([corners], true) = (outline.boxes.as_slice(), outline.whole) else {
            return None;
        };
        let (columns, rows) = container_size(corners);
        let signs_of_40ft = [
            self.door_frame_share(corners) < DOOR_SHARE_20FT_MIN,
            columns >= WIDTH_SHARE_40FT_MIN * f64::from(self.width),
            columns > ASPECT_20FT_MAX * rows,
        ];
        match signs_of_40ft {
            [true, true, true] => SizeType("45G1").length_mm(),
            [false, false, false] => SizeType("22G1").length_mm(),
            _ => None,
        }
    }

    /// Returns the number of containers in the image, up to two.
    pub(crate) fn container_count(&self, outlines: &OutlineCache) -> usize {
        let outline = outlines.locate(self, &Geometry::default(), self.rough_pitch());
        outline.map_or(0, |outline| outline.boxes.len())
    }

    pub(super) fn rough_pitch(&self) -> Pitch {
        let spacing_um = |whole_um: u32, pixels: u32| (whole_um / pixels).clamp(*PITCH_UM.start(), *PITCH_UM.end());
        Pitch {
            column_um: spacing_um(ASSUMED_VEHICLE_SIZE_UM.0, self.exposed_width())
                .min(spacing_um(LENGTH_MAX_UM as u32, self.width)),
            row_um: spacing_um(ASSUMED_VEHICLE_SIZE_UM.1, self.height),
        }
    }

    /// Infers the size and type code from an outline. Assumes the most common heights: standard for 20-foot containers
    /// and high cube for 40-foot containers.
    fn size_type_of(&self, geometry: &Geometry, outline: &Outline, outlines: &OutlineCache) -> &'static str {
        let is_40ft = match outline.boxes.as_slice() {
            [corners] => {
                container_size(corners).0 >= WIDTH_SHARE_40FT_MIN * f64::from(self.width)
                    && self.door_frame_share(corners) < DOOR_SHARE_20FT_MIN
            }
            _ => false,
        };
        let (dry, reefer) = if is_40ft { ("45G1", "45R1") } else { ("22G1", "22R1") };
        let scaled = self
            .nominal_pitch(outline, dry)
            .and_then(|[column_um, row_um]| outlines.locate(self, geometry, Pitch { column_um, row_um }));
        if scaled.is_ok_and(|outline| outline.reefer_unit.is_some()) {
            reefer
        } else {
            dry
        }
    }

    /// Returns the depth of the door frame as a fraction of the container's length. The door is taken to be the heavier
    /// end: the one whose attenuation peak has the larger product of height and width.
    fn door_frame_share(&self, corners: &Corners) -> f64 {
        let (columns, rows) = container_size(corners);
        let search_columns = (END_SEARCH_DEPTH * columns).ceil() as i64;
        let measure_end = |top: (u32, u32), bottom: (u32, u32), inwards: i64| {
            let slope = (f64::from(bottom.0) - f64::from(top.0)) / rows;
            let search_rows = (END_SEARCH_ROWS.0 * rows) as u32..=(END_SEARCH_ROWS.1 * rows) as u32;
            // The attenuation at each distance from the end, starting slightly outside the container.
            let profile = (-search_columns / 4..search_columns).map(|depth| {
                let attenuation_at = |row: u32| {
                    let column = i64::from(top.0) + inwards * depth + (slope * f64::from(row)).round() as i64;
                    self.attenuation(column, top.1 + row)
                };
                search_rows.clone().map(attenuation_at).sum::<f64>()
            });
            let (height, width) = peak(&profile.collect::<Vec<f64>>());
            (height * width, width / columns)
        };
        let [top_left, top_right, bottom_right, bottom_left] = *corners;
        let ends = [
            measure_end(top_left, bottom_left, 1),
            measure_end(top_right, bottom_right, -1),
        ];
        let frames = ends.into_iter().filter(|(_, share)| *share <= DOOR_SHARE_MAX);
        frames
            .max_by(|a, b| a.0.total_cmp(&b.0))
            .map_or(DOOR_SHARE_MAX, |(_, share)| share)
    }

    /// Returns the negative logarithm of a pixel's transmission. Pixels outside the image count as air.
    fn attenuation(&self, column: i64, row: u32) -> f64 {
        if !(0..i64::from(self.width)).contains(&column) || row >= self.height {
            return 0.0;
        }
        let pixel = self.pixels[row as usize * self.width as usize + column as usize];
        libm::log(f64::from(TRANSMISSION_FULL) / f64::from(pixel.max(1)))
    }
}

/// Returns a container's `(length, height)` in pixels, measured along the roof and from the roof to the floor.
fn container_size([top_left, top_right, _, bottom_left]: &Corners) -> (f64, f64) {
    (
        f64::from(top_right.0.abs_diff(top_left.0).max(1)),
        f64::from(bottom_left.1.abs_diff(top_left.1).max(1)),
    )
}

/// Returns the height of the profile's peak relative to its last value, and the peak's width at a quarter of that
/// height.
fn peak(profile: &[f64]) -> (f64, f64) {
    let Some((peak_index, highest)) = profile.iter().enumerate().max_by(|a, b| a.1.total_cmp(b.1)) else {
        return (0.0, 0.0);
    };
    let height = highest - profile[profile.len() - 1];
    let is_within_peak = |value: &&f64| **value > highest - 0.75 * height;
    let width = profile[..peak_index].iter().rev().take_while(is_within_peak).count()
        + profile[peak_index..].iter().take_while(is_within_peak).count();
    (height, width as f64)
}
