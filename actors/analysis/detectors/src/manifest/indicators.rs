//! The published risk indicators that one container's documents can show.
//!
//! Weights are assumptions, in milli-decibans: the rarer an indicator is in honest trade, the more it weighs.
//! `docs/reference/indicators.md` lists the sources.

use portcullis_domain::detail;
use portcullis_domain::document::DocumentKind;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::PartyRole;
use portcullis_domain::policy::Policy;
use portcullis_domain::selection::Indicator;

use super::rules::VAGUE_RULE_WEIGHT;
use super::vague::has_code_field;
use super::{VagueGoods, named_goods, party_names};

const VAGUE_WEIGHT: i32 = 5_000;
/// Applies if a code or another item says something about the load.
const PARTLY_VAGUE_WEIGHT: i32 = 3_500;
const PLACEHOLDER_WEIGHT: i32 = 6_000;
const IMPOSSIBLE_MASS_WEIGHT: i32 = 6_000;

/// Returns the indicators in a container's documents, each at most once. `parties` has the declared names, which the
/// inspection holds only as hashes.
pub fn document_indicators(
    case: &Inspection,
    parties: &[(PartyRole, &str)],
    vague_goods: &VagueGoods,
    policy: &Policy,
) -> Vec<Indicator> {
    let has_impossible_mass = case
        .findings
        .iter()
        .any(|finding| finding.code == FindingCode::MassImpossible);
    let mass = has_impossible_mass.then(|| Indicator {
        reason: detail!("indicator-mass-impossible"),
        source: detail!("indicator-source-practice"),
        weight: IMPOSSIBLE_MASS_WEIGHT,
    });
    // An empty container has no trader to name.
    let placeholder = placeholder_party(case, parties).filter(|_| !case.manifest.empty);
    let goods = Vec::from_iter(case.documents().flat_map(|document| &document.goods));
    // A code in the text declares nothing if the field contradicts it.
    let conflicts = case
        .findings
        .iter()
        .filter_map(|finding| finding.facts.as_ref()?.find("goods-code-conflict"));
    let contradicted = Vec::from_iter(conflicts.filter_map(|conflict| conflict.get("written")?.as_text()));
    let mut indicators = named_goods::indicators(&goods, &contradicted);
    indicators.extend(
        [placeholder, mass, vagueness(case, vague_goods, policy)]
            .into_iter()
            .flatten(),
    );
    indicators
}

fn vagueness(case: &Inspection, vague_goods: &VagueGoods, policy: &Policy) -> Option<Indicator> {
    let (mut is_vague, mut lacks_code, mut has_precise_item) = (false, false, false);
    for manifest in case
        .individual_declarations()
        .iter()
        .filter(|manifest| DocumentKind::of(manifest) != DocumentKind::Plan)
    {
        let items = vague_goods.classify(manifest);
        is_vague |= !items.vague.is_empty();
        lacks_code |= items.vague.iter().any(|index| !has_code_field(&manifest.goods[*index]));
        has_precise_item |= items.has_precise_item;
    }
    // A trained model has measured the risk of a code, which is better than an assumption.
    (lacks_code || (is_vague && policy.manifest_models.is_empty())).then(|| Indicator {
        reason: detail!("indicator-goods-vague"),
        source: detail!("indicator-source-ics2"),
        // The manifest rules already weigh a vague item without a code.
        weight: match (lacks_code, has_precise_item) {
            (true, false) => VAGUE_WEIGHT - VAGUE_RULE_WEIGHT,
            (true, true) => PARTLY_VAGUE_WEIGHT - VAGUE_RULE_WEIGHT,
            (false, _) => PARTLY_VAGUE_WEIGHT,
        },
    })
}

fn placeholder_party(case: &Inspection, parties: &[(PartyRole, &str)]) -> Option<Indicator> {
    let mut placeholders = parties.iter().filter(|(_, name)| party_names::is_placeholder(name));
    let reason = placeholders.find_map(|(role, _)| match role {
        PartyRole::Consignee | PartyRole::Importer | PartyRole::Buyer => {
            Some(detail!("indicator-receiver-placeholder"))
        }
        PartyRole::Consignor | PartyRole::Exporter | PartyRole::Seller => Some(detail!("indicator-sender-placeholder")),
        // Other parties are optional, so `N/A` is an honest answer.
        _ => None,
    });
    // The reader of container lists reports some placeholders instead of storing them as names.
    let mut details = case.findings.iter().filter_map(|finding| finding.facts.as_ref());
    let is_reported = details.any(|detail| detail.find("list-party-placeholder").is_some());
    let reason = reason.or_else(|| is_reported.then(|| detail!("indicator-party-placeholder")))?;
    Some(Indicator {
        reason,
        source: detail!("indicator-source-ics2"),
        weight: PLACEHOLDER_WEIGHT,
    })
}
