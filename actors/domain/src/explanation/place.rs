//! Parses the location of a region in an X-ray image. Findings store the location in their detail text, which is part
//! of the log format.

/// The appearance of a marked region.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Appearance {
    /// Much denser than goods, like metal or shielding.
    Dense,
    /// Not penetrated by the beam.
    Opaque,
    /// Denser than its surroundings.
    Denser,
    /// Less dense than its surroundings.
    Lighter,
    /// Shaped like a person.
    Person,
    /// A load in a container that is declared empty.
    Load,
    /// An object in the reefer unit.
    InReeferUnit,
    /// A region that a model or an external algorithm marked.
    Other,
}

/// A rectangle in an image of a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ImageRegion {
    /// The region's appearance.
    pub appearance: Appearance,
    /// Distance from the container's front to the region's left edge, in millimetres.
    pub from_front_mm: u32,
    /// Distance from the roof (or from the left wall, in a top view) to the region's upper edge, in millimetres.
    pub below_roof_mm: u32,
    /// Extent along the container, in millimetres.
    pub width_mm: u32,
    /// Extent along the image's vertical axis, in millimetres.
    pub height_mm: u32,
    /// Excess mass relative to the surroundings, in kilograms, or 0 if unknown.
    pub mass_kg: i32,
    /// The image is a top view.
    pub from_above: bool,
    /// First column, first row, width and height in the scanner's pixels; absent in findings of 0.2.0 and earlier.
    pub pixels: Option<[u32; 4]>,
}

impl ImageRegion {
    /// Parses a detail such as `denser: +21 kg, ... 0.32 x 0.26 m at 4.96 m from the front, 1.66 m below the roof`.
    pub fn parse(detail: &str) -> Option<Self> {
        let (before, after) = detail.rsplit_once(" m at ")?;
        let (left, after) = after.split_once(" m from the front, ")?;
        let side_view_parts = after.split_once(" m below the roof");
        let (top, _) = side_view_parts.or_else(|| after.split_once(" m from the left wall"))?;
        let (before, height) = before.rsplit_once(" x ")?;
        let width = before.rsplit(' ').next()?;
        let mass = before.split_once(" kg").and_then(|(mass, _)| mass.rsplit(' ').next());
        Some(Self {
            appearance: match detail.split(':').next() {
                Some("dense") => Appearance::Dense,
                Some("not penetrated") => Appearance::Opaque,
                Some("denser") => Appearance::Denser,
                Some("lighter") => Appearance::Lighter,
                Some("possible person") => Appearance::Person,
                Some("load") => Appearance::Load,
                Some("in the reefer unit") => Appearance::InReeferUnit,
                _ => Appearance::Other,
            },
            from_front_mm: parse_metres_as_mm(left)?,
            below_roof_mm: parse_metres_as_mm(top)?,
            width_mm: parse_metres_as_mm(width)?,
            height_mm: parse_metres_as_mm(height)?,
            mass_kg: mass.and_then(|mass| mass.parse().ok()).unwrap_or(0),
            from_above: side_view_parts.is_none(),
            pixels: parse_pixels(after),
        })
    }
}

/// Parses a decimal number of metres into millimetres, clamping negative values to 0.
fn parse_metres_as_mm(metres: &str) -> Option<u32> {
    let unsigned = metres.strip_prefix('-').unwrap_or(metres);
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let thousandths: u32 = format!("{fraction:0<3.3}").parse().ok()?;
    let length = whole.parse::<u32>().ok()?.checked_mul(1000)?.checked_add(thousandths)?;
    Some(if unsigned == metres { length } else { 0 })
}

/// Parses the pixel rectangle after a location, such as `(pixels 120,40 to 160,66)`.
fn parse_pixels(text: &str) -> Option<[u32; 4]> {
    let (corners, _) = text.split_once("(pixels ")?.1.split_once(')')?;
    let (first, last) = corners.split_once(" to ")?;
    let corner = |text: &str| -> Option<(u32, u32)> {
        let (column, row) = text.split_once(',')?;
        Some((column.parse().ok()?, row.parse().ok()?))
    };
    let ((column, row), (right, bottom)) = (corner(first)?, corner(last)?);
    Some([column, row, right.checked_sub(column)?, bottom.checked_sub(row)?])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const DETAIL: &str =
        "lighter: -22 kg, -18.4 g/cm2 over 134.8, 0.54 x 0.26 m at 1.92 m from the front, 2.18 m below the roof";

    #[test]
    fn parses_appearance_position_and_pixels() {
        let expected = ImageRegion {
            appearance: Appearance::Lighter,
            from_front_mm: 1_920,
            below_roof_mm: 2_180,
            width_mm: 540,
            height_mm: 260,
            mass_kg: -22,
            from_above: false,
            pixels: None,
        };
        assert_eq!(ImageRegion::parse(DETAIL), Some(expected));
        let pixels = |corners: &str| {
            ImageRegion::parse(&format!("{DETAIL} (pixels {corners})"))
                .unwrap()
                .pixels
        };
        assert_eq!(pixels("120,40 to 160,66"), Some([120, 40, 40, 26]));
        assert_eq!(pixels("120,40 to 100,66"), None);
        assert_eq!(
            ImageRegion::parse(&DETAIL.replace("1.92", "-0.02"))
                .unwrap()
                .from_front_mm,
            0
        );
        assert_eq!(
            ImageRegion::parse("x m at y m from the front, z m below the roof"),
            None
        );
    }

    proptest! {
        #[test]
        fn malformed_numbers_never_panic(text in "[-+.0-9é ]{0,14}") {
            for number in ["-22", "0.54", "1.92", "2.18"] {
                let region = ImageRegion::parse(&DETAIL.replace(number, &text));
                prop_assert!(region.is_none_or(|region| region.height_mm == 260));
            }
        }
    }
}
