//! The location of a region that a finding marks in an X-ray image.

use crate::base::detail::{Detail, Value, legacy};
use crate::base::finding::Finding;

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

impl Appearance {
    fn from_message_id(id: &str) -> Self {
        match id {
            "image-object-dense" => Self::Dense,
            "image-object-opaque" => Self::Opaque,
            "image-object-denser" => Self::Denser,
            "image-object-lighter" => Self::Lighter,
            "image-object-person" => Self::Person,
            "image-object-load" => Self::Load,
            "image-object-in-reefer-unit" | "image-object-in-air-duct" => Self::InReeferUnit,
            _ => Self::Other,
        }
    }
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
    /// Returns the region that a finding marks, if any.
    pub fn from_finding(finding: &Finding) -> Option<Self> {
        let Some(facts) = &finding.facts else {
            return Self::parse(&finding.detail);
        };
        let region = facts.find("image-region")?;
        let millimetres = |name| match region.get(name)? {
            Value::Number(metres) => parse_metres_as_mm(metres.as_str()),
            _ => None,
        };
        let object = facts
            .find("image-mark")
            .and_then(|mark| mark.get("object")?.as_detail());
        let mass = facts
            .find("image-contrast")
            .or(object)
            .and_then(|detail| detail.get("mass_kg"));
        Some(Self {
            appearance: Appearance::from_message_id(object.map_or("", Detail::id)),
            from_front_mm: millimetres("from_front_m")?,
            below_roof_mm: millimetres("offset_m")?,
            width_mm: millimetres("width_m")?,
            height_mm: millimetres("height_m")?,
            mass_kg: mass.and_then(Value::as_number).unwrap_or(0),
            from_above: region.find("image-origin-left-wall").is_some(),
            pixels: pixels(region),
        })
    }

    /// Parses the text of a finding from before cluster version 7. Prefer [`Self::from_finding`].
    pub fn parse(detail: &str) -> Option<Self> {
        let mark = legacy::evidence::image_mark(detail)?;
        let [from_front, below_roof, width, height] = mark.metres.map(parse_metres_as_mm);
        Some(Self {
            appearance: Appearance::from_message_id(mark.object),
            from_front_mm: from_front?,
            below_roof_mm: below_roof?,
            width_mm: width?,
            height_mm: height?,
            mass_kg: mark.mass_kg.unwrap_or(0),
            from_above: mark.from_above,
            pixels: mark.pixels,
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

fn pixels(region: &Detail) -> Option<[u32; 4]> {
    let edge = |name| region.get(name)?.as_number::<u32>();
    let (column, row, right, bottom) = (edge("left_px")?, edge("top_px")?, edge("right_px")?, edge("bottom_px")?);
    Some([column, row, right.checked_sub(column)?, bottom.checked_sub(row)?])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::base::finding::FindingCode;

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

    #[test]
    fn typed_marks_have_the_same_region_as_their_old_text() {
        let excess = detail!(
            "image-contrast",
            mass_kg = Value::signed(21, 0),
            contrast_g_cm2 = 4,
            background_g_cm2 = 9
        );
        let objects = [
            detail!("image-object-dense", excess),
            detail!("image-object-opaque", excess),
            detail!("image-object-denser", excess),
            detail!("image-object-lighter", excess),
            detail!("image-object-load", mass_kg = 900),
            detail!("image-object-person", mass_kg = 70, areal_mass_g_cm2 = 20),
            detail!("image-object-in-reefer-unit", mass_kg = 7, areal_mass_g_cm2 = 2),
            detail!("image-object-in-air-duct", mass_kg = 7, areal_mass_g_cm2 = 2),
        ];
        let container = detail!("image-mark-in-left-container");
        for origin in [detail!("image-origin-roof"), detail!("image-origin-left-wall")] {
            let region = detail!(
                "image-region",
                width_m = Value::fixed(0.54, 2),
                height_m = Value::fixed(0.26, 2),
                from_front_m = Value::fixed(1.92, 2),
                offset_m = Value::fixed(2.18, 2),
                origin,
                left_px = 120,
                top_px = 40,
                right_px = 160,
                bottom_px = 66
            );
            let marks = objects
                .iter()
                .map(|object| detail!("image-mark", object, container, region));
            for mark in marks.chain([detail!("algorithm-mark", model = "cargo", score = 1, region)]) {
                let mut typed = Finding::typed(FindingCode::DensityAnomaly, "image.1", mark);
                let expected = ImageRegion::from_finding(&legacy::downgraded(&typed)).unwrap();
                typed.detail.clear();
                assert_eq!(ImageRegion::from_finding(&typed), Some(expected));
            }
        }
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
