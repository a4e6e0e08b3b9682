//! Removes the coloured marks and caption bars that a workstation draws on a scan. Each removal is reported as a
//! finding.

use image::DynamicImage;
use portcullis_domain::detail;
use portcullis_domain::finding::{Finding, FindingCode};

use super::{AIR_BRIGHTNESS_RATIO_MIN, Scan, ScanError, estimate_air_level};

/// A pixel is coloured if its channels differ by more than this, on a scale to 65,535. JPEG chroma noise stays below
/// this value.
const COLOUR_THRESHOLD: u16 = 6_000;
/// An image with a larger share of coloured pixels is in false colour, not just annotated.
const COLOURED_SHARE_MAX: f64 = 0.05;
/// The widest coloured line that is interpolated, in pixels.
const LINE_WIDTH_MAX: usize = 6;
/// The minimum thickness of a caption bar, and of the air next to it, in pixels.
const BAR_THICKNESS_MIN: usize = 4;

/// An edge of the image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Edge {
    Top,
    Bottom,
    Left,
    Right,
}

/// Converts an image to 16-bit grey values in row-major order, removing coloured marks.
pub(super) fn to_greyscale(image: DynamicImage, findings: &mut Vec<Finding>) -> Result<Vec<u16>, ScanError> {
    if has_varying_alpha(&image) {
        let detail = detail!("image-alpha-ignored");
        findings.push(Finding::typed(FindingCode::ElementUnused, "alpha", detail));
    }
    if !image.color().has_color() {
        return Ok(image.into_luma16().into_raw());
    }
    let width = image.width() as usize;
    let (mut pixels, coloured) = match image {
        DynamicImage::ImageRgb8(image) => grey_and_colour_mask(image.as_raw(), |channel| u16::from(channel) * 257),
        other => grey_and_colour_mask(other.into_rgb16().as_raw(), |channel| channel),
    };
    if !coloured.contains(&true) {
        return Ok(pixels);
    }
    let coloured_indices = || (0..coloured.len()).filter(|index| coloured[*index]);
    let count = coloured_indices().count();
    if count as f64 > COLOURED_SHARE_MAX * pixels.len() as f64 {
        return Err(ScanError::FalseColour);
    }
    let (mut left, mut right, mut solid_pixels) = (width, 0, 0);
    for index in coloured_indices() {
        (left, right) = (left.min(index % width), right.max(index % width));
        match interpolate_across_line(&pixels, &coloured, width, index) {
            Some(value) => pixels[index] = value,
            None => solid_pixels += 1,
        }
    }
    if let Some((first, last)) = coloured_indices().next().zip(coloured_indices().next_back()) {
        let (top, bottom) = (first / width, last / width);
        let detail = detail!(
            "image-coloured-marks",
            pixels = count,
            left_px = left,
            right_px = right,
            top_px = top,
            bottom_px = bottom,
            line_pixels = count - solid_pixels,
            area_pixels = solid_pixels
        );
        findings.push(Finding::typed(FindingCode::ValueUnreadable, "colour", detail));
    }
    Ok(pixels)
}

/// Returns the grey value of each RGB pixel and a mask of the coloured pixels. `widen` converts a channel to 16 bits.
fn grey_and_colour_mask<T: Copy>(channels: &[T], widen: impl Fn(T) -> u16) -> (Vec<u16>, Vec<bool>) {
    let (rgb, _) = channels.as_chunks::<3>();
    let (mut pixels, mut coloured) = (vec![0; rgb.len()], vec![false; rgb.len()]);
    for ((pixel, coloured), rgb) in pixels.iter_mut().zip(&mut coloured).zip(rgb) {
        let [red, green, blue] = rgb.map(&widen);
        let (low, high) = (red.min(green), red.max(green));
        *coloured = high.max(blue) - low.min(blue) > COLOUR_THRESHOLD;
        // For a grey pixel, use the median channel, because a mean would turn chroma noise into grey levels that the
        // file does not have. A coloured area could hide anything, so use its darkest channel.
        *pixel = if *coloured {
            low.min(blue)
        } else {
            blue.min(high).max(low)
        };
    }
    (pixels, coloured)
}

fn has_varying_alpha(image: &DynamicImage) -> bool {
    let varies = || {
        let pixels = image.to_luma_alpha8();
        pixels.pixels().any(|pixel| pixel[1] != pixels[(0, 0)][1])
    };
    image.color().has_alpha() && varies()
}

/// Interpolates a coloured pixel from the nearest grey pixels on opposite sides. Returns `None` if the coloured area is
/// wider than [`LINE_WIDTH_MAX`] in every direction.
fn interpolate_across_line(pixels: &[u16], coloured: &[bool], width: usize, index: usize) -> Option<u16> {
    let nearest_grey = |right: isize, down: isize| {
        (1..=LINE_WIDTH_MAX).find_map(|steps| {
            let column = (index % width).checked_add_signed(right * steps.cast_signed())?;
            let row = (index / width).checked_add_signed(down * steps.cast_signed())?;
            let other = row * width + column;
            (column < width && !*coloured.get(other)?).then(|| (steps, usize::from(pixels[other])))
        })
    };
    let spans = [(1, 0), (0, 1), (1, 1), (1, -1)]
        .into_iter()
        .filter_map(|(right, down)| {
            let ((steps_before, start_value), (steps_after, end_value)) =
                (nearest_grey(-right, -down)?, nearest_grey(right, down)?);
            Some((
                steps_before + steps_after,
                (start_value * steps_after + end_value * steps_before) / (steps_before + steps_after),
            ))
        });
    let (span, value) = spans.min_by_key(|(span, _)| *span)?;
    (span <= LINE_WIDTH_MAX + 1).then_some(value as u16)
}

impl Scan {
    /// Crops a caption bar or border: a band of one grey level along a whole edge. Bands on the left or right must
    /// contain text. The band must border on air, because a band that touches the vehicle may be part of it.
    pub(super) fn crop_bar(&mut self, edge: Edge, findings: &mut Vec<Finding>) {
        let Some(thickness) = self.bar_thickness(edge) else {
            return;
        };
        let (width, height) = (self.width as usize, self.height as usize);
        let (columns, rows, name, side) = match edge {
            Edge::Top => (0..width, thickness..height, "top", detail!("image-edge-top")),
            Edge::Bottom => (0..width, 0..height - thickness, "bottom", detail!("image-edge-bottom")),
            Edge::Left => (thickness..width, 0..height, "left", detail!("image-edge-left")),
            Edge::Right => (0..width - thickness, 0..height, "right", detail!("image-edge-right")),
        };
        (self.width, self.height) = (columns.len() as u32, rows.len() as u32);
        self.cropped_rows += rows.start as u32;
        self.cropped_columns += columns.start as u32;
        let kept = rows.flat_map(|row| &self.pixels[row * width..][columns.clone()]);
        self.pixels = kept.copied().collect();
        let pixels = thickness * self.binning as usize;
        let detail = detail!("image-border-cropped", thickness_px = pixels, edge = side);
        findings.push(Finding::typed(
            FindingCode::ElementUnused,
            format!("{name} edge"),
            detail,
        ));
    }

    pub(super) fn bar_thickness(&self, edge: Edge) -> Option<usize> {
        let (width, height) = (self.width as usize, self.height as usize);
        let (lines, length) = match edge {
            Edge::Top | Edge::Bottom => (height, width),
            Edge::Left | Edge::Right => (width, height),
        };
        let line = |depth: usize| {
            (0..length).map(move |along| match edge {
                Edge::Top => self.pixels[depth * width + along],
                Edge::Bottom => self.pixels[(height - 1 - depth) * width + along],
                Edge::Left => self.pixels[along * width + depth],
                Edge::Right => self.pixels[along * width + width - 1 - depth],
            })
        };
        if lines < 4 * BAR_THICKNESS_MIN || length == 0 {
            return None;
        }
        // Estimate the air level from lines in the middle of the image, which no bar reaches.
        let middle = (lines / 4..lines * 3 / 4).step_by(lines.div_ceil(64));
        let air = estimate_air_level(&Vec::from_iter(middle.flat_map(line)));
        let share_near_level = |depth: usize, level: u16, tolerance: u16| {
            line(depth).filter(|pixel| pixel.abs_diff(level) <= tolerance).count() as f64 / length as f64
        };
        let mut outermost = Vec::from_iter(line(0));
        let level = *outermost.select_nth_unstable(length / 2).1;
        let (bar_tolerance, air_tolerance) = (air / 32, ((1.0 - AIR_BRIGHTNESS_RATIO_MIN) * f64::from(air)) as u16);
        if level.abs_diff(air) <= 2 * air_tolerance {
            return None;
        }
        // Text covers less than two thirds of any line of pixels in a bar. The bar therefore ends at the first line in
        // which less than a third has the bar's grey level. Some lines of a bar have no text at all.
        let thickness = (0..=lines / 4).find(|depth| share_near_level(*depth, level, bar_tolerance) < 1.0 / 3.0)?;
        let has_line_without_text = (0..thickness).any(|depth| share_near_level(depth, level, bar_tolerance) > 0.98);
        // A side band without text is harmless padding added by the scanner.
        let has_text = (0..thickness.saturating_sub(BAR_THICKNESS_MIN))
            .any(|depth| share_near_level(depth, level, air / 4) < 0.98);
        if matches!(edge, Edge::Left | Edge::Right) && !has_text {
            return None;
        }
        // Require less air at the bottom edge, where the wheels are.
        let air_min = if edge == Edge::Bottom { 0.5 } else { 0.85 };
        let borders_air =
            (1..=BAR_THICKNESS_MIN).all(|beyond| share_near_level(thickness + beyond, air, air_tolerance) >= air_min);
        (thickness >= BAR_THICKNESS_MIN && has_line_without_text && borders_air).then_some(thickness)
    }
}
