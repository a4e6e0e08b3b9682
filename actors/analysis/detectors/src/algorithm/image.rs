//! Assembles the strips of a pass into one row-major image.

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{EnergyImage, ImageStrip, TRANSMISSION_FULL};

use crate::radiography::{Corners, RadiographyInterpreter, View};

/// Maximum pixels per image, summed over all energies. A scanning lane applies its own, lower limit to the data from
/// each sensor.
pub const PIXELS_MAX: usize = 32 << 20;

/// A whole transmission image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Image {
    /// Number of columns. Column indices match those of the strips.
    pub columns: usize,
    /// Number of rows. Row 0 is at the top.
    pub rows: usize,
    /// Beam energy of each channel in keV, lowest first.
    pub energies_kev: Vec<u32>,
    /// Column and row pitch in micrometres.
    pub pitch_um: [u32; 2],
    /// Indexed by energy, row and column. 0 is dark or missing, and [`TRANSMISSION_FULL`] is open beam.
    pub pixels: Vec<u16>,
    /// Column, row, width and height of each container that was located.
    pub containers: Vec<[u32; 4]>,
    /// The direction from which the image was taken.
    pub view: View,
    /// Whether the front of the container is on the left of the image.
    pub front_at_left: bool,
}

impl Image {
    /// Joins strips given in any order and applies their dark and air references. If strips overlap, the first one
    /// wins.
    ///
    /// # Errors
    /// Fails if `strips` is empty, a strip is malformed or mismatched, or the image exceeds [`PIXELS_MAX`] pixels.
    pub fn from_strips(strips: &[&ImageStrip], view: View, manifest: &Manifest) -> Result<Self, String> {
        let first = strips.first().ok_or("the scanner sent no image")?;
        let geometry = |strip: &ImageStrip| (strip.height, strip.column_um, strip.row_um, strip.energies.len());
        if let Some(invalid) = strips
            .iter()
            .find(|strip| geometry(strip) != geometry(first) || !is_complete(strip))
        {
            return Err(format!(
                "the strip at column {} is malformed or does not match the first strip",
                invalid.first_column
            ));
        }
        let end = |strip: &&ImageStrip| strip.first_column as usize + strip.width as usize;
        let (columns, rows) = (strips.iter().map(end).max().unwrap_or(0), first.height as usize);
        let size = columns.saturating_mul(rows).saturating_mul(first.energies.len());
        if size > PIXELS_MAX {
            return Err(format!("the image has {size} pixels; the limit is {PIXELS_MAX}"));
        }
        let mut pixels = vec![0; size];
        for strip in strips.iter().rev() {
            for (energy, channel) in strip.energies.iter().zip(pixels.chunks_exact_mut(columns * rows)) {
                copy_pixels(strip, energy, channel, columns);
            }
        }
        let mut locator = RadiographyInterpreter::for_view(view);
        for strip in strips {
            locator.push_strip(strip);
        }
        locator.finish();
        let outline = locator.outline(manifest);
        Ok(Self {
            columns,
            rows,
            energies_kev: first.energies.iter().map(|energy| energy.endpoint_kev).collect(),
            pitch_um: [first.column_um, first.row_um],
            pixels,
            containers: outline.iter().flat_map(|located| &located.boxes).map(bounds).collect(),
            view,
            front_at_left: outline.is_none_or(|located| located.front_at_left),
        })
    }

    /// Describes a rectangle's size and position in the format shared by all image findings. Distances are measured
    /// from the image's edges if no container was located.
    pub(super) fn describe_region(&self, [column, row, width, height]: [u32; 4]) -> Detail {
        let (right, bottom) = (column.saturating_add(width), row.saturating_add(height));
        let enclosing = self
            .containers
            .iter()
            .find(|container| column.midpoint(right) < container[0] + container[2]);
        let whole_image = [0, 0, self.columns as u32, 0];
        let [left, roof, length, _] = *enclosing.or(self.containers.last()).unwrap_or(&whole_image);
        let from_front = match self.front_at_left {
            true => column.saturating_sub(left),
            false => (left + length).saturating_sub(right),
        };
        let metres = |pixels: u32, axis: usize| f64::from(pixels) * f64::from(self.pitch_um[axis]) / 1e6;
        detail!(
            "image-region",
            width_m = Value::fixed(metres(width, 0), 2),
            height_m = Value::fixed(metres(height, 1), 2),
            from_front_m = Value::fixed(metres(from_front, 0), 2),
            offset_m = Value::fixed(metres(row.saturating_sub(roof), 1), 2),
            origin = self.view.row_origin(),
            left_px = column,
            top_px = row,
            right_px = right,
            bottom_px = bottom
        )
    }
}

/// Copies one energy of a complete strip into a row-major image, and applies its references.
pub(crate) fn copy_pixels(strip: &ImageStrip, energy: &EnergyImage, channel: &mut [u16], columns: usize) {
    let rows = strip.height as usize;
    for (column, raw) in (strip.first_column as usize..).zip(energy.pixels.chunks_exact(rows)) {
        for (row, raw) in raw.iter().enumerate() {
            channel[row * columns + column] = corrected_pixel(energy, row, *raw);
        }
    }
}

pub(crate) fn is_complete(strip: &ImageStrip) -> bool {
    let rows = strip.height as usize;
    let complete = |energy: &EnergyImage| {
        let mut references = energy.references.iter();
        energy.pixels.len() == strip.width as usize * rows
            && references.all(|references| references.dark.len() == rows && references.air.len() == rows)
    };
    strip.width > 0 && rows > 0 && !strip.energies.is_empty() && strip.energies.iter().all(complete)
}

fn corrected_pixel(energy: &EnergyImage, row: usize, raw: u16) -> u16 {
    let Some(references) = &energy.references else {
        return raw;
    };
    let dark = references.dark[row];
    let signal = u32::from(raw.saturating_sub(dark)) * u32::from(TRANSMISSION_FULL);
    let level = signal.checked_div(references.air[row].saturating_sub(dark).into());
    level.map_or(0, |level| u16::try_from(level).unwrap_or(u16::MAX))
}

fn bounds(corners: &Corners) -> [u32; 4] {
    let range = |values: [u32; 4]| {
        let low = values.into_iter().min().unwrap_or(0);
        (low, values.into_iter().max().unwrap_or(0) - low)
    };
    let (column, width) = range(corners.map(|corner| corner.0));
    let (row, height) = range(corners.map(|corner| corner.1));
    [column, row, width, height]
}
