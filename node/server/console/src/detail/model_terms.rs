//! Translates the names in a model's explanation: threat families, declaration fields, image model components and units.
//!
//! Findings store these names as text, because their frozen wording includes them.

use portcullis_proto::v1::ThreatFamily;

use crate::formatting::{lowercase_mid_sentence, threat_family_label};
use crate::language::say;

/// Joins the fields of a risk model's table.
const FIELD_SEPARATOR: &str = " + ";

/// Returns whether this argument of the message `id` consists of such names.
pub(super) fn is_term_argument(id: &str, argument: &str) -> bool {
    match argument {
        "family" => matches!(id, "score-of-declaration" | "trace-alarm"),
        "method" => id == "score-of-image",
        "unit" => id == "image-outside-training",
        "key" => id.starts_with("factor-"),
        _ => false,
    }
}

/// Translates each known name. Others, such as a custom family, are kept.
pub(super) fn translate_terms(terms: &str) -> String {
    Vec::from_iter(terms.split(FIELD_SEPARATOR).map(translate_term)).join(FIELD_SEPARATOR)
}

fn translate_term(term: &str) -> String {
    let family = |family| lowercase_mid_sentence(&threat_family_label(family));
    match term {
        "narcotics" => family(ThreatFamily::Narcotics),
        "explosives" => family(ThreatFamily::Explosives),
        "nuclear" => family(ThreatFamily::Nuclear),
        "weapons" => family(ThreatFamily::Weapons),
        "people" => family(ThreatFamily::People),
        "undeclared" => family(ThreatFamily::Undeclared),
        "bits" => say!("unit-bits"),
        "office" => say!("model-term-office"),
        "process type" => say!("model-term-process-type"),
        "import type" => say!("model-term-import-type"),
        "import use" => say!("model-term-import-use"),
        "payment type" => say!("model-term-payment-type"),
        "transport mode" => say!("model-term-transport-mode"),
        "declarant" => say!("model-term-declarant"),
        "importer" => say!("model-term-importer"),
        "seller" => say!("model-term-seller"),
        "courier" => say!("model-term-courier"),
        "HS code" => say!("model-term-hs-code"),
        "HS heading" => say!("model-term-hs-heading"),
        "HS chapter" => say!("model-term-hs-chapter"),
        "departure" => say!("model-term-departure"),
        "origin" => say!("model-term-origin"),
        "tax type" => say!("model-term-tax-type"),
        "origin mark" => say!("model-term-origin-mark"),
        "nuclear material without lead" => say!("model-term-nuclear-unshielded"),
        "nuclear material in lead" => say!("model-term-nuclear-shielded"),
        "undeclared goods beside the declared" => say!("model-term-goods-added"),
        "exchanged goods of equal mass" => say!("model-term-goods-exchanged"),
        "another container" => say!("model-term-other-container"),
        other => other.to_owned(),
    }
}
