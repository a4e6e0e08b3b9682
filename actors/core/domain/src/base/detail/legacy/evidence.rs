//! Recovers facts from the sentences that detectors wrote before cluster version 7.

pub(crate) const SIMULATED_MODEL_MARKER: &str = " by simulated trade";

/// The parts of a sentence that marks a region in an X-ray image.
pub(crate) struct ImageMark<'a> {
    /// The message id that the object would have today.
    pub(crate) object: &'static str,
    /// Distance from the front, distance from the roof or left wall, width and height.
    pub(crate) metres: [&'a str; 4],
    pub(crate) mass_kg: Option<i32>,
    pub(crate) from_above: bool,
    pub(crate) pixels: Option<[u32; 4]>,
}

/// Parses a detail such as `denser: +21 kg, ... 0.32 x 0.26 m at 4.96 m from the front, 1.66 m below the roof`.
pub(crate) fn image_mark(detail: &str) -> Option<ImageMark<'_>> {
    let (before, after) = detail.rsplit_once(" m at ")?;
    let (left, after) = after.split_once(" m from the front, ")?;
    let side_view_parts = after.split_once(" m below the roof");
    let (top, _) = side_view_parts.or_else(|| after.split_once(" m from the left wall"))?;
    let (before, height) = before.rsplit_once(" x ")?;
    let width = before.rsplit(' ').next()?;
    let mass = before.split_once(" kg").and_then(|(mass, _)| mass.rsplit(' ').next());
    Some(ImageMark {
        object: match detail.split(':').next() {
            Some("dense") => "image-object-dense",
            Some("not penetrated") => "image-object-opaque",
            Some("denser") => "image-object-denser",
            Some("lighter") => "image-object-lighter",
            Some("possible person") => "image-object-person",
            Some("load") => "image-object-load",
            Some("in the reefer unit") => "image-object-in-reefer-unit",
            _ => "",
        },
        metres: [left, top, width, height],
        mass_kg: mass.and_then(|mass| mass.parse().ok()),
        from_above: side_view_parts.is_none(),
        pixels: parse_pixels(after),
    })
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

/// Parses a detail such as `measured 21400 kg, declared 18600 kg` and returns the first mass minus the second.
pub(crate) fn excess_kg(detail: &str) -> Option<i32> {
    let mut masses = detail
        .split(" kg")
        .map(|text| text.rsplit(' ').next()?.parse::<i32>().ok());
    masses.next()??.checked_sub(masses.next()??)
}

/// Parses a detail such as `12 % of the scanned load`.
pub(crate) fn opaque_percent(detail: &str) -> Option<u32> {
    detail.split_once(" %")?.0.parse().ok()
}

/// Parses a detail such as `undeclared, goods item 1: +7.378 dB = unit price +4.224, mass -0.329`. Returns the
/// message id of its largest positive factor, if that can be cited, and the goods item.
pub(crate) fn leading_factor(detail: &str) -> Option<(&'static str, Option<u32>)> {
    let (head, terms) = detail.split_once(" = ")?;
    let mut terms = terms.split(", ").filter_map(|term| term.rsplit_once(' '));
    let (factor, _) = terms.find(|(_, contribution)| contribution.starts_with('+'))?;
    if factor.ends_with(" finds") {
        return Some(("factor-past-finds", None));
    }
    let sequence: u32 = head.split_once("goods item ")?.1.split_once(':')?.0.parse().ok()?;
    factor
        .starts_with("unit price")
        .then_some(("factor-unit-price", Some(sequence)))
}

/// Parses a detail such as `Cs137 5120 counts, K40 310 counts`.
pub(crate) fn nuclides(detail: &str) -> Vec<&str> {
    let parts = detail.split(", ");
    parts
        .filter_map(|part| Some(part.strip_suffix(" counts")?.rsplit_once(' ')?.0))
        .collect()
}

pub(crate) fn is_from_simulated_model(detail: &str) -> bool {
    detail.contains(SIMULATED_MODEL_MARKER)
}

pub(crate) fn shows_two_containers(detail: &str) -> bool {
    detail.starts_with("two containers")
}

/// Findings in signed readings have no facts in any cluster version, so this also applies to new ones.
pub(crate) fn marks_defective_image(field: &str) -> bool {
    field == "file"
}

pub(crate) fn marks_defective_scan_file(field: &str) -> bool {
    field.starts_with("file ")
}
