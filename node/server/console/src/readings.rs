//! Loads raw device readings, and converts X-ray image strips to PNG.

use std::collections::BTreeMap;

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reading_body::Content;
use prost::Message as _;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::material;

/// Loads one device's readings for a pass. Pass 0 selects the latest pass with readings from that device.
pub(crate) async fn load_for_device(
    api: &ApiClient,
    inspection: u64,
    device: &str,
    pass: u32,
) -> Result<Vec<Content>, Status> {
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
        // Do not restrict the read to this node's own disk.
        here: false,
    };
    let mut stream = api.readings().get_reading(request).await?.into_inner();
    let mut contents = Vec::new();
    while let Some(response) = stream.message().await? {
        for signed in response.readings {
            let body = pb::ReadingBody::decode(&signed.body[..]);
            contents.extend(body.map_err(|error| Status::data_loss(error.to_string()))?.content);
        }
    }
    Ok(contents)
}

/// An X-ray image, assembled from strips. It is rendered from each pixel's attenuation in nepers.
pub(crate) struct XrayPicture {
    pub(crate) width: usize,
    pub(crate) height: usize,
    /// The physical width of a column.
    pub(crate) column_mm: f64,
    /// The physical height of a row.
    pub(crate) row_mm: f64,
    /// The row in which the container's roof appears, or 0 if it is unknown.
    pub(crate) roof_row: f64,
    strips: Vec<pb::ImageStrip>,
}

/// The pixel value of the unattenuated beam in corrected images.
const OPEN_BEAM_LEVEL: f32 = 60_000.0;
/// Few detectors can resolve attenuation beyond this.
pub(crate) const MAX_ATTENUATION_NEPERS: f32 = 9.0;
/// Larger images are not rendered.
const MAX_PIXELS: usize = 16 << 20;

impl XrayPicture {
    /// Assembles the image strips in `contents`. Returns `None` if there are none, or if they are inconsistent or too
    /// large.
    pub(crate) fn from_readings(contents: &[Content]) -> Option<Self> {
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
        if width.checked_mul(height)? > MAX_PIXELS || width * height == 0 {
            return None;
        }
        let strips = strips.into_values().filter(|strip| strip.height as usize == height);
        let strips: Vec<_> = strips.cloned().collect();
        let is_complete = |strip: &pb::ImageStrip| {
            let columns = strip.width as usize;
            columns <= width.saturating_sub(strip.first_column as usize)
                && !strip.energies.is_empty()
                && strip.energies.iter().all(|energy| {
                    let references = energy.references.as_ref();
                    let covers_all_rows = |bytes: &[u8]| bytes.len() >= 2 * height;
                    energy.pixels.len() >= 2 * columns * height
                        && references.is_none_or(|references| {
                            covers_all_rows(&references.dark) && covers_all_rows(&references.air)
                        })
                })
        };
        strips.iter().all(is_complete).then(|| Self {
            width,
            height,
            column_mm: f64::from(first.column_um) / 1000.0,
            row_mm: f64::from(first.row_um) / 1000.0,
            roof_row: first.container_rows.as_ref().map_or(0.0, |rows| f64::from(rows.first)),
            strips,
        })
    }

    /// Returns the width and height of the PNG, whose pixels are square so that objects keep their shape. The coarser
    /// axis is stretched, unless that would exceed the size limit.
    pub(crate) fn rendered_size(&self) -> (usize, usize) {
        let finer = self.column_mm.min(self.row_mm);
        let stretched = |count: usize, mm: f64| ((count as f64 * mm / finer).round() as usize).max(count);
        let (width, height) = (
            stretched(self.width, self.column_mm),
            stretched(self.height, self.row_mm),
        );
        match width.saturating_mul(height) <= MAX_PIXELS {
            true => (width, height),
            false => (self.width, self.height),
        }
    }

    /// Returns the PNG pixels per scanner column and per scanner row.
    pub(crate) fn scale_factors(&self) -> (f64, f64) {
        let (width, height) = self.rendered_size();
        (width as f64 / self.width as f64, height as f64 / self.height as f64)
    }

    /// Returns the endpoint energies of the low and high beam in MeV, if all strips have the same pair.
    pub(crate) fn dual_energy_endpoints_mev(&self) -> Option<[f32; 2]> {
        let endpoints = |strip: &pb::ImageStrip| match &strip.energies[..] {
            [low, high] if 2_000 <= low.endpoint_kev && low.endpoint_kev < high.endpoint_kev => {
                Some([low.endpoint_kev, high.endpoint_kev])
            }
            _ => None,
        };
        let first = endpoints(self.strips.first()?)?;
        let all_equal = self.strips.iter().all(|strip| endpoints(strip) == Some(first));
        all_equal.then(|| first.map(|kev| kev as f32 / 1000.0))
    }

    /// Returns the row-major attenuation in nepers at the energy that `pick` selects. Missing columns count as
    /// unattenuated.
    fn attenuation(&self, pick: fn(&[pb::EnergyImage]) -> Option<&pb::EnergyImage>) -> Vec<f32> {
        let nepers = |share: f32| (-share.max(1e-9).ln()).clamp(0.0, MAX_ATTENUATION_NEPERS);
        self.transmission(pick).into_iter().map(nepers).collect()
    }

    /// Like [`Self::attenuation`], but returns the share of the beam that reached each pixel.
    pub(crate) fn transmission(&self, pick: fn(&[pb::EnergyImage]) -> Option<&pb::EnergyImage>) -> Vec<f32> {
        let u16_at =
            |bytes: &[u8], index: usize| f32::from(u16::from_be_bytes([bytes[2 * index], bytes[2 * index + 1]]));
        let mut shares = vec![1.0; self.width * self.height];
        for strip in &self.strips {
            let Some(energy) = pick(&strip.energies) else {
                continue;
            };
            for row in 0..self.height {
                // The detector's levels with the beam off (`dark`) and with nothing in the beam (`air`).
                let (dark, air) = match &energy.references {
                    Some(references) => (u16_at(&references.dark, row), u16_at(&references.air, row)),
                    None => (0.0, OPEN_BEAM_LEVEL),
                };
                let begin = row * self.width + strip.first_column as usize;
                for (column, pixel) in shares[begin..begin + strip.width as usize].iter_mut().enumerate() {
                    let raw = u16_at(&energy.pixels, column * self.height + row);
                    *pixel = (raw - dark) / (air - dark).max(1.0);
                }
            }
        }
        shares
    }

    /// Encodes the image as a greyscale PNG. With `full_depth`, encodes it as RGB for the viewer's script instead. The
    /// attenuation is then a 12-bit value, with its high 8 bits in red and its low 4 bits in green. Blue holds the
    /// material class.
    pub(crate) fn png(&self, full_depth: bool) -> Result<Vec<u8>, png::EncodingError> {
        self.encode(self.rendered_size(), full_depth)
    }

    /// A grey PNG of at most 400 columns.
    pub(crate) fn thumbnail(&self) -> Result<Vec<u8>, png::EncodingError> {
        let (width, height) = self.rendered_size();
        let step = width.div_ceil(400);
        self.encode((width.div_ceil(step), height.div_ceil(step)), false)
    }

    fn encode(&self, (width, height): (usize, usize), full_depth: bool) -> Result<Vec<u8>, png::EncodingError> {
        let nepers = self.attenuation(<[_]>::last);
        let materials = match self.dual_energy_endpoints_mev().filter(|_| full_depth) {
            Some(endpoints) => material::classify(&self.attenuation(<[_]>::first), &nepers, self.width, endpoints),
            None => vec![0; nepers.len()],
        };
        let (colour, channels) = if full_depth {
            (png::ColorType::Rgb, 3)
        } else {
            (png::ColorType::Grayscale, 1)
        };
        let source_columns = Vec::from_iter((0..width).map(|column| column * self.width / width));
        let mut pixels = vec![0; width * height * channels];
        for (row, line) in pixels.chunks_mut(width * channels).enumerate() {
            let row_start = row * self.height / height * self.width;
            let (nepers, materials, mut offset) = (&nepers[row_start..], &materials[row_start..], 0);
            for &column in &source_columns {
                let level = (nepers[column] / MAX_ATTENUATION_NEPERS * 4095.0) as u16;
                line[offset] = (level >> 4) as u8;
                if full_depth {
                    (line[offset + 1], line[offset + 2]) = (((level & 15) << 4) as u8, materials[column]);
                }
                offset += channels;
            }
        }
        if !full_depth {
            let greys = grey_lookup_table(&pixels);
            pixels.iter_mut().for_each(|step| *step = greys[usize::from(*step)]);
        }
        let mut encoded = Vec::new();
        let mut encoder = png::Encoder::new(&mut encoded, width as u32, height as u32);
        encoder.set_color(colour);
        encoder.set_compression(png::Compression::Fast);
        encoder.write_header()?.write_image_data(&pixels)?;
        Ok(encoded)
    }
}

/// Maps each of 256 attenuation steps to a grey level by damped histogram equalisation, like the viewer's automatic
/// contrast.
fn grey_lookup_table(steps: &[u8]) -> [u8; 256] {
    let mut counts = [0_u32; 64];
    for step in steps {
        counts[usize::from(step / 4)] += 1;
    }
    let weights = counts.map(|count| f64::from(count).cbrt());
    let (base_weight, mut sum) = (weights.iter().sum::<f64>() / 640.0, 0.0);
    let curve: [f64; 256] = std::array::from_fn(|step| {
        sum += base_weight + weights[step / 4];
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
    fn assembles_strips_in_any_order() {
        let open_beam = OPEN_BEAM_LEVEL as u16;
        let picture =
            XrayPicture::from_readings(&[strip(1, &[open_beam, 0]), strip(0, &[open_beam, open_beam])]).unwrap();
        assert_eq!((picture.width, picture.height), (2, 2));
        assert_eq!(
            picture.attenuation(<[_]>::last),
            [0.0, 0.0, 0.0, MAX_ATTENUATION_NEPERS]
        );
        let decoder = |bytes: Vec<u8>| png::Decoder::new(std::io::Cursor::new(bytes)).read_info().unwrap();
        assert_eq!(decoder(picture.png(true).unwrap()).info().size(), (2, 2));
        let mut reader = decoder(picture.png(false).unwrap());
        let mut pixels = vec![0; 4];
        reader.next_frame(&mut pixels).unwrap();
        assert_eq!(pixels, [255, 255, 255, 0]);
    }

    #[test]
    fn two_energies_put_the_material_into_the_blue_channel() {
        let Content::ImageStrip(mut dual_energy) = strip(0, &[2_000, 2_000]) else {
            unreachable!()
        };
        let mut high = dual_energy.energies[0].clone();
        (dual_energy.energies[0].endpoint_kev, high.endpoint_kev) = (6_000, 9_000);
        high.pixels = [3_600_u16, 1_300].map(u16::to_be_bytes).concat().into();
        dual_energy.energies.push(high);
        let picture = XrayPicture::from_readings(&[Content::ImageStrip(dual_energy)]).unwrap();
        let decoder = png::Decoder::new(std::io::Cursor::new(picture.png(true).unwrap()));
        let mut pixels = [0; 6];
        decoder.read_info().unwrap().next_frame(&mut pixels).unwrap();
        assert!((1..64).contains(&pixels[2]) && pixels[5] > 200, "{pixels:?}");
        assert_eq!(
            XrayPicture::from_readings(&[strip(0, &[1, 2])])
                .unwrap()
                .dual_energy_endpoints_mev(),
            None
        );
    }

    #[test]
    fn png_pixels_are_square() {
        let mut picture = XrayPicture::from_readings(&[strip(0, &[0, OPEN_BEAM_LEVEL as u16])]).unwrap();
        picture.column_mm = 2.0 * picture.row_mm;
        let decoder = png::Decoder::new(std::io::Cursor::new(picture.png(false).unwrap()));
        let mut pixels = [9; 4];
        decoder.read_info().unwrap().next_frame(&mut pixels).unwrap();
        assert_eq!((picture.scale_factors(), pixels), ((2.0, 1.0), [0, 0, 255, 255]));
        picture.row_mm = 0.0;
        assert_eq!(picture.rendered_size(), (1, 2));
    }

    #[test]
    fn equalisation_stretches_contrast_and_keeps_dense_objects_darkest() {
        let steps = Vec::from_iter((0..80_u8).cycle().take(80_000).chain([200]));
        let greys = grey_lookup_table(&steps);
        assert!(
            greys[79] < 40 && greys[200] + 8 < greys[79] && greys[0] == 255,
            "{greys:?}"
        );
    }

    #[test]
    fn rejects_missing_or_invalid_strips() {
        assert!(XrayPicture::from_readings(&[]).is_none());
        assert!(XrayPicture::from_readings(&[strip(u32::MAX - 9, &[1, 2])]).is_none());
        assert!(
            XrayPicture::from_readings(&[strip(0, &[1, 2]), Content::ImageStrip(pb::ImageStrip::default())]).is_none()
        );
    }
}
