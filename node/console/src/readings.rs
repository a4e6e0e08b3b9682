//! Loads raw device readings, and converts X-ray image strips to PNG.

use std::collections::BTreeMap;

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reading_body::Content;
use prost::Message as _;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::material;

/// Loads one device's readings for a pass. Pass 0 selects the latest pass with readings from that device.
pub(crate) async fn of(api: &ApiClient, inspection: u64, device: &str, pass: u32) -> Result<Vec<Content>, Status> {
    let source = pb::ReadingSource {
        inspection,
        device: device.to_owned(),
        pass,
    };
    load(api, pb::get_reading_request::Target::Source(source)).await
}

pub(crate) async fn load(api: &ApiClient, target: pb::get_reading_request::Target) -> Result<Vec<Content>, Status> {
    let request = pb::GetReadingRequest {
        target: Some(target),
        here: false,
    };
    let mut answers = api.readings().get_reading(request).await?.into_inner();
    let mut found = Vec::new();
    while let Some(answer) = answers.message().await? {
        for signed in answer.readings {
            let body = pb::ReadingBody::decode(&signed.body[..]);
            found.extend(body.map_err(|error| Status::data_loss(error.to_string()))?.content);
        }
    }
    Ok(found)
}

/// An X-ray image, assembled from strips. It is rendered from each pixel's attenuation in nepers.
pub(crate) struct Picture {
    pub(crate) width: usize,
    pub(crate) height: usize,
    /// The physical width of a column and height of a row.
    pub(crate) column_mm: f64,
    pub(crate) row_mm: f64,
    /// The row of the container's roof.
    pub(crate) roof: f64,
    strips: Vec<pb::ImageStrip>,
}

/// The pixel value of the unattenuated beam in corrected images.
const OPEN: f32 = 60_000.0;
/// Few detectors can resolve attenuation beyond this.
pub(crate) const LOST_MAX: f32 = 9.0;
/// Larger images are not rendered.
const PIXELS_MAX: usize = 16 << 20;

impl Picture {
    /// Assembles the image strips in `contents`. Returns `None` if there are none, or if they are inconsistent or too
    /// large.
    pub(crate) fn of(contents: &[Content]) -> Option<Self> {
        let strips: BTreeMap<u32, &pb::ImageStrip> = contents
            .iter()
            .filter_map(|content| match content {
                Content::ImageStrip(strip) => Some((strip.first_column, strip)),
                _ => None,
            })
            .collect();
        let first = *strips.values().next()?;
        let last = strips.values().next_back()?;
        let width = (last.first_column as usize).checked_add(last.width as usize)?;
        let height = first.height as usize;
        if width.checked_mul(height)? > PIXELS_MAX || width * height == 0 {
            return None;
        }
        let strips = strips.into_values().filter(|strip| strip.height as usize == height);
        let strips: Vec<_> = strips.cloned().collect();
        let whole = |strip: &pb::ImageStrip| {
            let columns = strip.width as usize;
            columns <= width.saturating_sub(strip.first_column as usize)
                && !strip.energies.is_empty()
                && strip.energies.iter().all(|energy| {
                    let references = energy.references.as_ref();
                    let long = |bytes: &[u8]| bytes.len() >= 2 * height;
                    energy.pixels.len() >= 2 * columns * height
                        && references.is_none_or(|references| long(&references.dark) && long(&references.air))
                })
        };
        strips.iter().all(whole).then(|| Self {
            width,
            height,
            column_mm: f64::from(first.column_um) / 1000.0,
            row_mm: f64::from(first.row_um) / 1000.0,
            roof: first.container_rows.as_ref().map_or(0.0, |rows| f64::from(rows.first)),
            strips,
        })
    }

    /// Returns the width and height of the PNG, whose pixels are square so that objects keep their shape. The coarser
    /// axis is stretched, unless that would exceed the size limit.
    pub(crate) fn drawn_size(&self) -> (usize, usize) {
        let finer = self.column_mm.min(self.row_mm);
        let stretched = |count: usize, mm: f64| ((count as f64 * mm / finer).round() as usize).max(count);
        let (width, height) = (
            stretched(self.width, self.column_mm),
            stretched(self.height, self.row_mm),
        );
        match width.saturating_mul(height) <= PIXELS_MAX {
            true => (width, height),
            false => (self.width, self.height),
        }
    }

    /// Returns the PNG pixels per scanner column and per scanner row.
    pub(crate) fn stretch(&self) -> (f64, f64) {
        let (width, height) = self.drawn_size();
        (width as f64 / self.width as f64, height as f64 / self.height as f64)
    }

    /// Returns the endpoint energies of the low and high beam in MeV, if all strips have the same pair.
    pub(crate) fn two_energies(&self) -> Option<[f32; 2]> {
        let of = |strip: &pb::ImageStrip| match &strip.energies[..] {
            [low, high] if 2_000 <= low.endpoint_kev && low.endpoint_kev < high.endpoint_kev => {
                Some([low.endpoint_kev, high.endpoint_kev])
            }
            _ => None,
        };
        let first = of(self.strips.first()?)?;
        let alike = self.strips.iter().all(|strip| of(strip) == Some(first));
        alike.then(|| first.map(|kev| kev as f32 / 1000.0))
    }

    /// Returns the row-major attenuation in nepers at the energy that `pick` selects. Missing columns count as
    /// unattenuated.
    fn lost(&self, pick: fn(&[pb::EnergyImage]) -> Option<&pb::EnergyImage>) -> Vec<f32> {
        let value = |bytes: &[u8], at: usize| f32::from(u16::from_be_bytes([bytes[2 * at], bytes[2 * at + 1]]));
        let mut lost = vec![0.0; self.width * self.height];
        for strip in &self.strips {
            let Some(energy) = pick(&strip.energies) else {
                continue;
            };
            for row in 0..self.height {
                let (dark, air) = match &energy.references {
                    Some(references) => (value(&references.dark, row), value(&references.air, row)),
                    None => (0.0, OPEN),
                };
                let begin = row * self.width + strip.first_column as usize;
                for (column, place) in lost[begin..begin + strip.width as usize].iter_mut().enumerate() {
                    let raw = value(&energy.pixels, column * self.height + row);
                    let through = ((raw - dark) / (air - dark).max(1.0)).max(1e-9);
                    *place = (-through.ln()).clamp(0.0, LOST_MAX);
                }
            }
        }
        lost
    }

    /// Encodes the image as a greyscale PNG. With `full_depth`, encodes it as RGB for the viewer's script: the high 8
    /// of 12 bits in red, the low 4 in green, and the material in blue.
    pub(crate) fn png(&self, deep: bool) -> Result<Vec<u8>, png::EncodingError> {
        self.encode(self.drawn_size(), deep)
    }

    /// A grey PNG of at most 400 columns.
    pub(crate) fn thumbnail(&self) -> Result<Vec<u8>, png::EncodingError> {
        let (width, height) = self.drawn_size();
        let step = width.div_ceil(400);
        self.encode((width.div_ceil(step), height.div_ceil(step)), false)
    }

    fn encode(&self, (width, height): (usize, usize), deep: bool) -> Result<Vec<u8>, png::EncodingError> {
        let lost = self.lost(<[_]>::last);
        let materials = match self.two_energies().filter(|_| deep) {
            Some(endpoints) => material::classify(&self.lost(<[_]>::first), &lost, self.width, endpoints),
            None => vec![0; lost.len()],
        };
        let (colour, channels) = if deep {
            (png::ColorType::Rgb, 3)
        } else {
            (png::ColorType::Grayscale, 1)
        };
        let columns = Vec::from_iter((0..width).map(|column| column * self.width / width));
        let mut pixels = vec![0; width * height * channels];
        for (row, line) in pixels.chunks_mut(width * channels).enumerate() {
            let first = row * self.height / height * self.width;
            let (lost, materials, mut at) = (&lost[first..], &materials[first..], 0);
            for &column in &columns {
                let level = (lost[column] / LOST_MAX * 4095.0) as u16;
                line[at] = (level >> 4) as u8;
                if deep {
                    (line[at + 1], line[at + 2]) = (((level & 15) << 4) as u8, materials[column]);
                }
                at += channels;
            }
        }
        if !deep {
            let greys = greys(&pixels);
            pixels.iter_mut().for_each(|step| *step = greys[usize::from(*step)]);
        }
        let mut written = Vec::new();
        let mut encoder = png::Encoder::new(&mut written, width as u32, height as u32);
        encoder.set_color(colour);
        encoder.set_compression(png::Compression::Fast);
        encoder.write_header()?.write_image_data(&pixels)?;
        Ok(written)
    }
}

/// Maps each of 256 attenuation steps to a grey level by damped histogram equalisation, like the viewer's automatic
/// contrast.
fn greys(steps: &[u8]) -> [u8; 256] {
    let mut counts = [0_u32; 64];
    for step in steps {
        counts[usize::from(step / 4)] += 1;
    }
    let weights = counts.map(|count| f64::from(count).cbrt());
    let (floor, mut sum) = (weights.iter().sum::<f64>() / 640.0, 0.0);
    let curve: [f64; 256] = std::array::from_fn(|step| {
        sum += floor + weights[step / 4];
        sum
    });
    curve.map(|value| (255.0 * (sum - value) / (sum - curve[0])).round() as u8)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn strip(first_column: u32, pixels: &[u16]) -> Content {
        Content::ImageStrip(pb::ImageStrip {
            first_column,
            width: pixels.len() as u32 / 2,
            height: 2,
            column_um: 8_000,
            row_um: 8_000,
            energies: vec![pb::EnergyImage {
                pixels: pixels
                    .iter()
                    .flat_map(|pixel| pixel.to_be_bytes())
                    .collect::<Vec<_>>()
                    .into(),
                ..pb::EnergyImage::default()
            }],
            ..pb::ImageStrip::default()
        })
    }

    #[test]
    fn strips_make_one_picture_whichever_comes_first() {
        let open = OPEN as u16;
        let picture = Picture::of(&[strip(1, &[open, 0]), strip(0, &[open, open])]).unwrap();
        assert_eq!((picture.width, picture.height), (2, 2));
        assert_eq!(picture.lost(<[_]>::last), [0.0, 0.0, 0.0, LOST_MAX]);
        let decoder = |bytes: Vec<u8>| png::Decoder::new(std::io::Cursor::new(bytes)).read_info().unwrap();
        assert_eq!(decoder(picture.png(true).unwrap()).info().size(), (2, 2));
        let mut reader = decoder(picture.png(false).unwrap());
        let mut pixels = vec![0; 4];
        reader.next_frame(&mut pixels).unwrap();
        assert_eq!(pixels, [255, 255, 255, 0]);
    }

    #[test]
    fn two_energies_put_the_material_into_the_blue_channel() {
        let Content::ImageStrip(mut both) = strip(0, &[2_000, 2_000]) else {
            unreachable!()
        };
        let mut high = both.energies[0].clone();
        (both.energies[0].endpoint_kev, high.endpoint_kev) = (6_000, 9_000);
        high.pixels = [3_600_u16, 1_300].map(u16::to_be_bytes).concat().into();
        both.energies.push(high);
        let picture = Picture::of(&[Content::ImageStrip(both)]).unwrap();
        let decoder = png::Decoder::new(std::io::Cursor::new(picture.png(true).unwrap()));
        let mut pixels = [0; 6];
        decoder.read_info().unwrap().next_frame(&mut pixels).unwrap();
        assert!((1..64).contains(&pixels[2]) && pixels[5] > 200, "{pixels:?}");
        assert_eq!(Picture::of(&[strip(0, &[1, 2])]).unwrap().two_energies(), None);
    }

    #[test]
    fn the_png_has_square_pixels_whatever_the_scanner_has() {
        let mut picture = Picture::of(&[strip(0, &[0, OPEN as u16])]).unwrap();
        picture.column_mm = 2.0 * picture.row_mm;
        let decoder = png::Decoder::new(std::io::Cursor::new(picture.png(false).unwrap()));
        let mut pixels = [9; 4];
        decoder.read_info().unwrap().next_frame(&mut pixels).unwrap();
        assert_eq!((picture.stretch(), pixels), ((2.0, 1.0), [0, 0, 255, 255]));
        picture.row_mm = 0.0;
        assert_eq!(picture.drawn_size(), (1, 2));
    }

    #[test]
    fn a_pale_scan_gets_most_greys_and_a_small_dense_object_stays_darkest() {
        let steps = Vec::from_iter((0..80_u8).cycle().take(80_000).chain([200]));
        let greys = greys(&steps);
        assert!(
            greys[79] < 40 && greys[200] + 8 < greys[79] && greys[0] == 255,
            "{greys:?}"
        );
    }

    #[test]
    fn what_is_no_picture_gives_none() {
        assert!(Picture::of(&[]).is_none());
        assert!(Picture::of(&[strip(u32::MAX - 9, &[1, 2])]).is_none());
        assert!(Picture::of(&[strip(0, &[1, 2]), Content::ImageStrip(pb::ImageStrip::default())]).is_none());
    }
}
