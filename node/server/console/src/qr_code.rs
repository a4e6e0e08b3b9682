//! QR codes as inline SVG.

use maud::{Markup, html};
use qrcodegen::{QrCode, QrCodeEcc};

/// The margin that ISO/IEC 18004 requires around a QR code, in modules (the code's squares).
const QUIET_ZONE: i32 = 4;

/// Renders a QR code. It is black on white in every colour scheme, since some apps cannot read an inverted code.
pub(crate) fn qr_code(text: &str, label: &str) -> Markup {
    let Ok(code) = QrCode::encode_text(text, QrCodeEcc::Medium) else {
        return Markup::default();
    };
    let mut modules = String::new();
    for y in 0..code.size() {
        for x in (0..code.size()).filter(|x| code.get_module(*x, y)) {
            modules += &format!("M{} {}h1v1h-1z", x + QUIET_ZONE, y + QUIET_ZONE);
        }
    }
    let side = code.size() + 2 * QUIET_ZONE;
    html! {
        svg width=(4 * side) height=(4 * side) viewBox=(format!("0 0 {side} {side}")) shape-rendering="crispEdges" role="img" aria-label=(label) {
            rect width=(side) height=(side) fill="#fff" {}
            path d=(modules) fill="#000" {}
        }
    }
}
