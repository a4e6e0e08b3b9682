//! Renders one image pane with the data that the viewer scripts need: URL, scale and container position.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use super::location::MIRRORED;
use crate::formatting::format_one_decimal;
use crate::language::say;
use crate::readings::XrayPicture;

/// The size and scale of a PNG, and the container's position in it.
#[derive(Default)]
pub(crate) struct Geometry {
    pub(super) size: [f64; 2],
    /// Millimetres per column and per row.
    pitch: [f64; 2],
    /// Left, top, width and height, in pixels. `None` if no container was located.
    pub(super) container: Option<[f64; 4]>,
    /// The container's front is at the right.
    mirrored: bool,
}

/// An image shown in the viewer.
#[derive(Default)]
pub(crate) struct ViewerImage {
    /// The image URL, including a query string. Empty if the image could not be read.
    pub(crate) url: String,
    pub(crate) geometry: Geometry,
    pub(crate) dual_energy: bool,
    /// The view recorded in new marks. `None` if the image cannot be marked.
    pub(crate) view: Option<pb::Modality>,
    /// The SVG overlay.
    pub(crate) marks: Markup,
    pub(crate) caption: Markup,
}

fn parse_corners(outline: &str) -> Option<[f64; 4]> {
    let numbers = outline.split(',').filter_map(|word| word.parse::<u32>().ok());
    let corners: [f64; 4] = Vec::from_iter(numbers.map(f64::from)).try_into().ok()?;
    (corners[0] < corners[2] && corners[1] < corners[3]).then_some(corners)
}

impl Geometry {
    /// `outline` comes from [`container_outline`](super::location::container_outline).
    fn new(picture: &XrayPicture, outline: &str) -> Self {
        let ((width, height), (scale_x, scale_y)) = (picture.rendered_size(), picture.scale_factors());
        let to_png_bounds = |[left, top, right, bottom]: [f64; 4]| {
            [
                left * scale_x,
                top * scale_y,
                (right - left) * scale_x,
                (bottom - top) * scale_y,
            ]
        };
        Self {
            size: [width as f64, height as f64],
            pitch: [picture.column_mm / scale_x, picture.row_mm / scale_y],
            container: parse_corners(outline).map(to_png_bounds),
            mirrored: outline.ends_with(MIRRORED),
        }
    }

    /// Returns a mark's left, top, width and height, in pixels.
    pub(crate) fn bounds(&self, mark: &pb::ImageMark) -> [f64; 4] {
        let [left, top, right, bottom] =
            [mark.left, mark.top, mark.right, mark.bottom].map(|edge| f64::from(edge) / 10_000.0);
        let [width, height] = self.size;
        [
            left * width,
            top * height,
            (right - left) * width,
            (bottom - top) * height,
        ]
    }

    /// Describes a mark's position and size for an examiner. As with automatic marks, distances are measured to the
    /// mark's nearest edges.
    pub(super) fn describe_position(&self, mark: &pb::ImageMark) -> String {
        let [x, y, width, height] = self.bounds(mark);
        let metres = |pixels: f64, axis: usize| format_one_decimal(pixels.max(0.0) * self.pitch[axis] / 1000.0);
        let overlaps = |[left, _, length, _]: &[f64; 4]| x < left + length && *left < x + width;
        let place = match self.container.filter(overlaps) {
            Some([left, top, length, _]) => {
                let front = metres(
                    if self.mirrored {
                        left + length - x - width
                    } else {
                        x - left
                    },
                    0,
                );
                match mark.view() {
                    pb::Modality::RadiographyAbove => say!("place-above", front = front, wall = metres(y - top, 1)),
                    _ => say!("place", front = front, roof = metres(y - top, 1)),
                }
            }
            None => say!("place-in-image", left = metres(x, 0), top = metres(y, 1)),
        };
        format!("{place}; {} × {} m", metres(width, 0), metres(height, 1))
    }
}

impl ViewerImage {
    pub(crate) fn new(picture: &XrayPicture, outline: &str, url: String) -> Self {
        Self {
            url,
            geometry: Geometry::new(picture, outline),
            dual_energy: picture.dual_energy_endpoints_mev().is_some(),
            ..Self::default()
        }
    }

    /// Renders the static image with its marks. If `noscript_only` is set, only browsers without JavaScript load the
    /// image.
    pub(super) fn static_image(&self, noscript_only: bool) -> Markup {
        let [width, height] = self.geometry.size;
        let alt_text = match self.view {
            Some(pb::Modality::RadiographyAbove) => say!("film-shows-above"),
            _ => say!("film-shows"),
        };
        let image = html! { img src=(self.url) width=(width) height=(height) alt=(alt_text); };
        html! {
            div.still {
                @if noscript_only { noscript { (image) } } @else { (image) }
                svg viewBox=(format!("0 0 {width} {height}")) font-size=(format!("{:.0}", width.max(3.0 * height) / 60.0)) { (self.marks) }
            }
        }
    }

    pub(crate) fn pane(&self, noscript_only: bool, hidden: bool) -> Markup {
        let Geometry {
            size,
            pitch,
            container,
            mirrored,
        } = self.geometry;
        // The script replaces "#m" and "#p" with the position and the transmission under the pointer.
        let pointer_readout = match container {
            Some(_) => say!("probe-from-front", metres = "#m", through = "#p"),
            None => say!("under-the-pointer", metres = "#m", through = "#p"),
        };
        let container = container
            .unwrap_or([0.0, 0.0, size[0], size[1]])
            .map(|edge| format!("{edge:.0}"));
        let full_depth_url = (!self.url.is_empty()).then(|| format!("{}&deep=1", self.url));
        html! {
            div.film hidden[hidden] tabindex="0" role="group" aria-label=(say!("film-keys")) data-deep=[full_depth_url] data-column=(pitch[0]) data-row-pitch=(pitch[1])
                data-outline=(container.join(" ")) data-mirrored[mirrored] data-view=[self.view.map(i32::from)]
                    data-probe=(pointer_readout) {
                (self.static_image(noscript_only))
                div.caption { (self.caption) }
                p.loading { (say!("film-loading")) }
                p.failed role="alert" { (say!("film-failed")) " " span.canvas-blocked { (say!("film-blocked")) " " } button type="button" data-do="retry" { (say!("try-again")) } }
            }
        }
    }
}

/// Renders a labelled SVG rectangle.
pub(crate) fn outline(bounds: [f64; 4], label: &str) -> Markup {
    let [x, y, width, height] = bounds.map(f64::round);
    html! {
        rect.halo x=(x) y=(y) width=(width) height=(height) {}
        rect x=(x) y=(y) width=(width) height=(height) {}
        text x=(x) y=(y) dy=(if y < 24.0 { "1.1em" } else { "-0.35em" }) { (label) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn measures_from_container_front_in_either_direction() {
        let mut geometry = Geometry {
            size: [2_000.0, 500.0],
            pitch: [10.0, 10.0],
            container: Some([400.0, 50.0, 1_200.0, 260.0]),
            mirrored: false,
        };
        let mark = |left, right| pb::ImageMark {
            view: pb::Modality::Radiography.into(),
            left,
            top: 3_000,
            right,
            bottom: 4_000,
        };
        assert_eq!(
            geometry.describe_position(&mark(3_000, 3_500)),
            "2.0 m from the front, 1.0 m below the roof; 1.0 × 0.5 m"
        );
        geometry.mirrored = true;
        assert!(
            geometry
                .describe_position(&mark(3_000, 3_500))
                .starts_with("9.0 m from the front")
        );
        let in_the_cab = geometry.describe_position(&mark(9_000, 9_500));
        assert!(
            in_the_cab.starts_with("18.0 m from the left edge of the image"),
            "{in_the_cab}"
        );
    }

    #[test]
    fn rejects_incomplete_or_empty_outline() {
        let located = "399,60,1008,297,mirrored";
        assert_eq!(parse_corners(located), Some([399.0, 60.0, 1008.0, 297.0]));
        for other in ["", "1,2,3", "0,0,0,0"] {
            assert_eq!(parse_corners(other), None, "{other}");
        }
    }
}
