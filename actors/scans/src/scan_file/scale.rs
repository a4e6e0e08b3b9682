//! The pixel size of a scan, from the container in it.
//!
//! Pixels are not square: the speed of the vehicle sets their width. So length and height are each scaled to the nominal size,
//! and the aspect ratio says little about that size. The door frame does: it is equally deep on every box.

use portcullis_detectors::radiography::{Corners, HEIGHT_MAX_UM, LENGTH_MAX_UM, Outline, PITCH_UM, SizeType};
use portcullis_domain::reading::TRANSMISSION_FULL;

use super::{Geometry, OutlineCache, Pitch, Scan, ScanError};

/// To find the container, the image is first taken for a vehicle of this length and height, micrometres.
const VEHICLE_UM: (u32, u32) = (17_000_000, 4_400_000);
/// A door frame of about 15 cm is 2.5 % of a 20-foot box and 1.25 % of a 40-foot one. This share lies between them, and an end
/// frame of more than the second is a reefer unit.
const DOOR_SHARE_SHORT: f64 = 0.018;
const DOOR_SHARE_MAX: f64 = 0.042;
/// An end frame is looked for within this share of the length, and between these shares of the height.
const END_REACH: f64 = 0.06;
const END_ROWS: (f64, f64) = (0.05, 0.25);
/// A 40-foot box takes at least this share of the width of an image, which else would be longer than any vehicle.
const LONG_SHARE_MIN: f64 = 0.45;
/// A box with an end outside the image is taken to show at most this share of its length, in pixels at most so many times as wide
/// as high.
const CUT_OFF: (f64, f64) = (0.85, 2.0);
/// A box that takes this share of the width of an image has both ends outside it.
const CROPPED_SHARE: f64 = 0.98;

impl Scan {
    /// The pixel size: as stated, and else as the container's size gives it.
    pub(super) fn pitch(&self, geometry: &Geometry, outlines: &OutlineCache) -> Result<Pitch, ScanError> {
        let stated = [geometry.column_um, geometry.row_um].map(|um| um.map(|um| um.saturating_mul(self.binning)));
        let [column_um, row_um] = match stated {
            [Some(column_um), Some(row_um)] => [column_um, row_um],
            _ => {
                let derived = self.derived_pitch(geometry, outlines)?;
                [0, 1].map(|axis| stated[axis].unwrap_or(derived[axis]))
            }
        };
        for (field, um, pixels, most) in [
            (
                "column_um",
                column_um,
                self.columns_kept(column_um).len() as u32,
                LENGTH_MAX_UM,
            ),
            ("row_um", row_um, self.height, HEIGHT_MAX_UM),
        ] {
            if !PITCH_UM.contains(&um) || u64::from(um) * u64::from(pixels) > most {
                let why = format!(
                    "{pixels} pixels of {um} micrometres; pixels of {PITCH_UM:?} micrometres over at most {} m \
                     are supported, so check the size type and the pixel size",
                    most / 1_000_000
                );
                return Err(ScanError::Geometry { field, why });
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
        // The floor is found more exactly once the scale is about right.
        let [column_um, row_um] = self.nominal_pitch(&outline, code)?;
        let closer = outlines.locate(self, geometry, Pitch { column_um, row_um });
        let closer = closer.ok().filter(|closer| closer.boxes.len() == outline.boxes.len());
        self.nominal_pitch(&closer.unwrap_or(outline), code)
    }

    /// The distances of columns and rows at which the boxes have the size of this code, micrometres.
    fn nominal_pitch(&self, outline: &Outline, code: &str) -> Result<[u32; 2], ScanError> {
        let nominal = SizeType(code).length_mm().zip(SizeType(code).inner_height_mm());
        let (length_mm, height_mm) = nominal.ok_or_else(|| ScanError::Geometry {
            field: "size_type",
            why: format!("{code:.8} does not specify a length and height; use an ISO 6346 code such as 22G1 or 45G1"),
        })?;
        let (_, rows) = size(outline.boxes.first().ok_or(ScanError::NoContainer)?);
        let lengths = outline.boxes.iter().map(|corners| size(corners).0);
        let columns = lengths.sum::<f64>() / outline.boxes.len() as f64;
        let (column_mm, row_mm) = (length_mm / columns, height_mm / rows);
        let column_mm = match outline.whole {
            true => column_mm,
            false if columns >= CROPPED_SHARE * f64::from(self.width) => return Err(ScanError::Cropped),
            // Stretching a part to the nominal length would pass it off as the whole container.
            false => (CUT_OFF.0 * column_mm).min(CUT_OFF.1 * row_mm),
        };
        Ok([column_mm, row_mm].map(|mm| (mm * 1_000.0).round() as u32))
    }

    /// The size and type that the image suggests; none if it shows no container.
    pub(super) fn likeliest_size_type(&self, geometry: &Geometry) -> Option<&'static str> {
        let outlines = OutlineCache::default();
        let outline = outlines.locate(self, geometry, self.rough_pitch()).ok()?;
        Some(self.size_type_of(geometry, &outline, &outlines))
    }

    /// How many containers it shows, up to two.
    pub(crate) fn containers(&self, outlines: &OutlineCache) -> usize {
        let outline = outlines.locate(self, &Geometry::default(), self.rough_pitch());
        outline.map_or(0, |outline| outline.boxes.len())
    }

    fn rough_pitch(&self) -> Pitch {
        let rough = |whole_um: u32, pixels: u32| (whole_um / pixels).clamp(*PITCH_UM.start(), *PITCH_UM.end());
        Pitch {
            column_um: rough(VEHICLE_UM.0, self.columns_lit()).min(rough(LENGTH_MAX_UM as u32, self.width)),
            row_um: rough(VEHICLE_UM.1, self.height),
        }
    }

    /// Of 20-foot boxes most have the standard height, and of 40-foot ones most are high cubes.
    fn size_type_of(&self, geometry: &Geometry, outline: &Outline, outlines: &OutlineCache) -> &'static str {
        let long = match outline.boxes.as_slice() {
            [corners] => {
                size(corners).0 >= LONG_SHARE_MIN * f64::from(self.width) && self.door_share(corners) < DOOR_SHARE_SHORT
            }
            _ => false,
        };
        let (dry, reefer) = if long { ("45G1", "45R1") } else { ("22G1", "22R1") };
        let scaled = self
            .nominal_pitch(outline, dry)
            .and_then(|[column_um, row_um]| outlines.locate(self, geometry, Pitch { column_um, row_um }));
        if scaled.is_ok_and(|outline| outline.reefer_unit.is_some()) {
            reefer
        } else {
            dry
        }
    }

    /// The depth of the door frame, which is the heavier end, as a share of the length of the box.
    fn door_share(&self, corners: &Corners) -> f64 {
        let (columns, rows) = size(corners);
        let reach = (END_REACH * columns).ceil() as i64;
        let of_end = |top: (u32, u32), bottom: (u32, u32), inwards: i64| {
            let lean = (f64::from(bottom.0) - f64::from(top.0)) / rows;
            let down = (END_ROWS.0 * rows) as u32..=(END_ROWS.1 * rows) as u32;
            // Attenuation at each distance from the end, from a little outside of it.
            let profile = (-reach / 4..reach).map(|depth| {
                let at = |row: u32| {
                    let column = i64::from(top.0) + inwards * depth + (lean * f64::from(row)).round() as i64;
                    self.attenuation(column, top.1 + row)
                };
                down.clone().map(at).sum::<f64>()
            });
            let (height, width) = peak(&profile.collect::<Vec<f64>>());
            (height * width, width / columns)
        };
        let [top_left, top_right, bottom_right, bottom_left] = *corners;
        let ends = [of_end(top_left, bottom_left, 1), of_end(top_right, bottom_right, -1)];
        let frames = ends.into_iter().filter(|(_, share)| *share <= DOOR_SHARE_MAX);
        frames
            .max_by(|a, b| a.0.total_cmp(&b.0))
            .map_or(DOOR_SHARE_MAX, |(_, share)| share)
    }

    /// The negative logarithm of the transmission of a pixel; outside the image is air.
    fn attenuation(&self, column: i64, row: u32) -> f64 {
        if !(0..i64::from(self.width)).contains(&column) || row >= self.height {
            return 0.0;
        }
        let pixel = self.pixels[row as usize * self.width as usize + column as usize];
        libm::log(f64::from(TRANSMISSION_FULL) / f64::from(pixel.max(1)))
    }
}

/// Columns along the roof, and rows from there to the floor.
fn size([top_left, top_right, _, bottom_left]: &Corners) -> (f64, f64) {
    (
        f64::from(top_right.0.abs_diff(top_left.0).max(1)),
        f64::from(bottom_left.1.abs_diff(top_left.1).max(1)),
    )
}

/// The height of the highest value above the last one, and the width of that peak at a quarter of its height.
fn peak(profile: &[f64]) -> (f64, f64) {
    let Some((top, highest)) = profile.iter().enumerate().max_by(|a, b| a.1.total_cmp(b.1)) else {
        return (0.0, 0.0);
    };
    let height = highest - profile[profile.len() - 1];
    let high = |value: &&f64| **value > highest - 0.75 * height;
    let width = profile[..top].iter().rev().take_while(high).count() + profile[top..].iter().take_while(high).count();
    (height, width as f64)
}
