//! Derives each truck's X-ray image from the two samples.

use std::collections::BTreeMap;
use std::f64::consts::PI;
use std::io::Cursor;
use std::ops::Range;

use anyhow::{Context as _, Result};
use portcullis_scans::noise::SeededRng;

use crate::mishap::{DeviceFault, Field, FieldFault, TruckFault};
use crate::story::Cargo;
use crate::traffic::Record;

const HONEST: &[u8] = include_bytes!("../../../docs/samples/honest.png");
const HIDDEN: &[u8] = include_bytes!("../../../docs/samples/hidden.png");
/// The columns of the samples' container.
const CONTAINER: Range<usize> = 256..865;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Picture {
    serial: usize,
    has_object: bool,
    has_two_containers: bool,
    /// Only the rows above the load remain.
    is_cropped: bool,
    is_dark: bool,
    has_uneven_speed: bool,
}

/// A cache of PNG files.
#[derive(Debug, Default)]
pub(crate) struct Images {
    files: BTreeMap<Picture, Vec<u8>>,
    /// The truck that drives at an uneven speed. All images share the sample's noise, so a real node, which also
    /// compares their sketches, would take the second one for a copy.
    pub(crate) uneven_truck: Option<usize>,
}

impl Images {
    pub(crate) fn file(&mut self, record: &Record) -> Result<Vec<u8>> {
        let (shown, fault) = (record.measured(), record.fault(Field::Pixels));
        match fault {
            Some(FieldFault::Missing) => return Ok(Vec::new()),
            Some(FieldFault::Unreadable) => return Ok(format!("export {} failed\n", record.serial).into_bytes()),
            _ => {}
        }
        let picture = Picture {
            serial: shown.serial,
            has_object: shown.truck.cargo == Cargo::HiddenObject,
            has_two_containers: shown.truck_is(TruckFault::TwoContainers),
            is_cropped: fault == Some(FieldFault::Coarse),
            is_dark: record.device_is(DeviceFault::Faulty),
            has_uneven_speed: self.uneven_truck == Some(shown.truck.id),
        };
        if let Some(file) = self.files.get(&picture) {
            return Ok(file.clone());
        }
        Ok(self.files.entry(picture).or_insert(picture.encode()?).clone())
    }
}

fn decode_rows(file: &[u8]) -> Result<Vec<Vec<u8>>> {
    let mut reader = png::Decoder::new(Cursor::new(file)).read_info()?;
    let mut pixels = vec![0; reader.output_buffer_size().context("the sample is too large")?];
    let width = reader.next_frame(&mut pixels)?.line_size;
    Ok(pixels.chunks(width).map(<[u8]>::to_vec).collect())
}

/// Moves the middle of a row by up to 20 pixels, and leaves its ends in place.
fn vary_speed(row: &mut [u8]) {
    let even = row.to_vec();
    for (x, pixel) in row.iter_mut().enumerate() {
        *pixel = even[x + (20.0 * (PI * x as f64 / even.len() as f64).sin()) as usize];
    }
}

impl Picture {
    fn encode(self) -> Result<Vec<u8>> {
        let mut rows = decode_rows(if self.has_object { HIDDEN } else { HONEST })?;
        // The other sample already has an uneven speed.
        if self.has_uneven_speed && !self.has_object {
            rows.iter_mut().for_each(|row| vary_speed(&mut row[CONTAINER]));
        }
        if self.has_two_containers {
            // Each short container consists of the two ends of the long one.
            for (row, honest) in rows.iter_mut().zip(decode_rows(HONEST)?) {
                *row = [&honest[..406], &honest[715..873], &row[256..406], &row[715..]].concat();
            }
        }
        self.add_pattern(&mut rows);
        if self.is_cropped {
            rows.truncate(rows.len() * 39 / 100);
        }
        if self.is_dark {
            rows.iter_mut().flatten().for_each(|pixel| *pixel %= 2);
        }
        let mut file = Vec::new();
        let mut encoder = png::Encoder::new(&mut file, rows[0].len() as u32, rows.len() as u32);
        encoder.set_compression(png::Compression::Fast);
        encoder.write_header()?.write_image_data(&rows.concat())?;
        Ok(file)
    }

    /// Adds a faint chequered pattern, so that the image is no copy of another truck's.
    fn add_pattern(self, rows: &mut [Vec<u8>]) {
        let (mut rng, width, height) = (SeededRng::new(self.serial as u64, 1), rows[0].len(), rows.len() / 2);
        let signs: [bool; 512] = std::array::from_fn(|_| rng.chance(0.5));
        for (y, row) in rows[height / 2..][..height].iter_mut().enumerate() {
            for (x, pixel) in row.iter_mut().enumerate() {
                let (across, down) = (x * 64 / width, y * 32 / height);
                let is_brighter = signs[down / 2 * 32 + across / 2] == (across % 2 == down % 2);
                *pixel = (f32::from(*pixel) * if is_brighter { 1.03 } else { 0.97 }) as u8;
            }
        }
    }
}
