//! Renders the viewer's controls. Their behaviour is implemented in `assets/viewer/toolbar.js`.

use maud::{Markup, html};

use super::image_pane::ViewerImage;
use crate::language::say;

/// An image viewer and its enabled features.
#[derive(Default)]
pub(crate) struct Viewer {
    /// The browser storage key for unsubmitted work.
    pub(crate) draft_key: String,
    /// The views of one scan.
    pub(crate) images: Vec<ViewerImage>,
    pub(crate) can_mark: bool,
    /// The URL that lists comparable scans.
    pub(crate) comparable_url: Option<String>,
    /// The container caption shown in full-screen mode. Set when the viewer is embedded in a longer page.
    pub(crate) title: Option<Markup>,
}

/// Renders a toolbar button. `keys` lists space-separated shortcuts, and `icon` is an SVG path on a 16×16 grid.
fn button(name: &str, keys: &str, label: &str, hint: Option<String>, icon: &str) -> Markup {
    let key = keys.split(' ').next().unwrap_or_default().replace("Backspace", "⌫");
    html! {
        button type="button" data-do=(name) aria-keyshortcuts=(keys) aria-label=(label) title=(format!("{label} ({key})")) data-hint=[hint] {
            svg viewBox="0 0 16 16" aria-hidden="true" { path d=(icon) {} }
            kbd aria-hidden="true" { (key) }
            span { (label) }
        }
    }
}

impl Viewer {
    fn has_materials(&self) -> bool {
        self.images.iter().any(|image| image.dual_energy)
    }

    /// Renders the viewer, with `footer` placed after the image and its status line.
    pub(crate) fn figure(&self, footer: &Markup) -> Markup {
        html! {
            figure.xray data-draft=(self.draft_key) {
                @if let Some(title) = &self.title { figcaption { (title) } }
                (self.toolbar())
                div.panes { @for (index, image) in self.images.iter().enumerate() { (image.pane(self.title.is_none(), index > 0)) } }
                @if let Some(url) = &self.comparable_url {
                    nav.comparable hidden aria-label=(say!("compare-choose")) data-from=(url) { (error_placeholder()) }
                }
                div.readout hidden {
                    output { (say!("tool-start")) }
                    @if self.has_materials() {
                        p.legend {
                            span.organic { (say!("material-organic")) } span.steel { (say!("material-steel")) } span.heavy { (say!("material-heavy")) }
                            (say!("material-estimate"))
                        }
                    }
                }
                (footer)
            }
        }
    }

    fn toolbar(&self) -> Markup {
        let drawing_hint = || Some(say!("tool-draw-how"));
        html! {
            div.tools hidden {
                div {
                    (button("window", "w", &say!("tool-window"), Some(say!("tool-window-how")), "M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2v12M10 3v10M12 4v8"))
                    (button("pan", "d", &say!("tool-pan"), Some(say!("tool-pan-how")), "M8 1v14M1 8h14M6 3l2-2 2 2M6 13l2 2 2-2M3 6 1 8l2 2M13 6l2 2-2 2"))
                    (button("region", "o", &say!("tool-region"), drawing_hint(), "M1 4V1h3M12 1h3v3M15 12v3h-3M4 15H1v-3M8 4.5a3.5 3.5 0 1 0 0 7 3.5 3.5 0 0 0 0-7v7"))
                    (button("ruler", "u", &say!("ruler"), drawing_hint(), "M1 11 11 1l4 4L5 15zM4 8l2 2M8 4l2 2M6 6l1 1"))
                    @if self.can_mark { (button("mark", "a", &say!("add-mark"), drawing_hint(), "M2 2h12v12H2zM8 5v6M5 8h6")) }
                    (button("undo", "Backspace Delete", &say!("tool-undo"), None, "M5 2 2 5l3 3M2 5h8a4 4 0 0 1 0 9H5"))
                }
                div {
                    (button("local", "l", &say!("local-contrast"), None, "M2 2h12v12H2zM8 2v12M2 8h12M4 2v6M6 2v6M10 8v6M12 8v6"))
                    (button("sharpen", "e", &say!("tool-sharpen"), None, "M8 1l6 13H2z"))
                    (button("invert", "i", &say!("invert"), None, "M2 2h12v12H2zM14 2 2 14M14 5l-9 9M14 8l-6 6M14 11l-3 3"))
                    (button("false", "t", &say!("tool-false-colour"), None, "M8 1 4 7a5 5 0 1 0 8 0z"))
                    @if self.has_materials() { (button("material", "y", &say!("material-colour"), None, "M8 1l7 4-7 4-7-4zM1 8l7 4 7-4M1 11l7 4 7-4")) }
                    (button("marks", "m", &say!("marks"), None, "M1 8q7-10 14 0Q8 18 1 8zM8 6a2 2 0 1 0 0 4 2 2 0 0 0 0-4"))
                }
                div {
                    (button("out", "-", &say!("zoom-out"), None, "M7 2a5 5 0 1 0 0 10A5 5 0 0 0 7 2M11 11l4 4M5 7h4"))
                    (button("in", "+ =", &say!("zoom-in"), None, "M7 2a5 5 0 1 0 0 10A5 5 0 0 0 7 2M11 11l4 4M5 7h4M7 5v4"))
                    (button("fit", "0", &say!("fit"), None, "M1 3v10M15 3v10M3 8h10M5 6 3 8l2 2M11 6l2 2-2 2"))
                    (button("reset", "z", &say!("tool-reset"), None, "M2 2v4h4M2 6a6 6 0 1 1 0 4"))
                    (button("full", "f", &say!("full-screen"), None, "M2 6V2h4M2 2l5 5M14 10v4h-4M14 14 9 9"))
                    @if self.images.len() > 1 { (button("view", "v", &say!("tool-view"), None, "M1 6h11v8H1zM4 6V3h11v8h-3")) }
                    @if self.comparable_url.is_some() { (button("compare", "b", &say!("compare-with"), None, "M1 2h14v5H1zM1 9h14v5H1z")) }
                }
                div.contrast {
                    select aria-label=(say!("contrast-preset")) aria-keyshortcuts="q" title=(format!("{} (q)", say!("contrast-preset"))) {
                        option value="auto" { (say!("tool-automatic")) }
                        option value="dense" { (say!("dense-parts")) }
                        option value="light" { (say!("light-parts")) }
                        option value="linear" { (say!("tool-linear")) }
                    }
                    div.histogram {
                        canvas width="256" height="56" aria-hidden="true" {}
                        input type="range" min="0" max="100" value="0" aria-label=(say!("tool-white-point"));
                        input type="range" min="0" max="100" value="100" aria-label=(say!("tool-black-point"));
                    }
                }
            }
        }
    }
}

/// Renders the placeholder in which scripts report a failed request.
pub(crate) fn error_placeholder() -> Markup {
    html! { p.failure role="alert" data-offline=(say!("request-failed")) {} }
}
