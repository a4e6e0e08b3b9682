//! Gas hazards that documents declare: fumigation, and dangerous goods that emit gas. Each is identified by its UN
//! number.

use std::collections::BTreeSet;

use crate::base::text::Text;
use crate::freight::goods_text::{GoodsText, affirms};
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::manifest::{Manifest, PartyRole, Personal};
use crate::freight::routing::REFERENCES_MAX;
use crate::screening::inspection::Inspection;
use crate::sensing::gas::aliases;

/// The UN number of a fumigated cargo transport unit.
const FUMIGATED_UNIT: u16 = 3359;
/// UN numbers of goods that can make the air in a closed container flammable, toxic or unbreathable.
const GAS_EMITTING_UN_NUMBERS: [&[u16]; 6] = [
    // Expandable polymer beads and moulding compound emit flammable vapour.
    &[2211, 3314],
    // Calcium carbide, ferrosilicon and aluminium dross react with moisture.
    &[1402, 1408, 3170],
    // Metal phosphides emit phosphine.
    &[1360, 1397, 1714, 2011, 3048],
    // Fumigants as cargo.
    &[1040, 1051, 1062, 1580, 1581, 1605, 2191, 2199],
    // Dry ice and refrigerated argon, nitrogen and carbon dioxide displace oxygen.
    &[1845, 1951, 1977, 2187],
    // Charcoal, fish meal and seed cake consume oxygen.
    &[1361, 1374, 1386, 2216, 2217],
];

/// The fumigants among the known gases. Their alternative names, from [`aliases`], are also recognised.
const FUMIGANTS: [&str; 9] = [
    "chloropicrin",
    "dibromoethane",
    "dichloroethane",
    "ethylene_oxide",
    "formaldehyde",
    "hydrogen_cyanide",
    "methyl_bromide",
    "phosphine",
    "sulfuryl_fluoride",
];
/// Fumigant names that are also common in ordinary goods descriptions. They indicate fumigation only in a text that
/// mentions a treatment.
const AMBIGUOUS_NAMES: [&str; 4] = ["edb", "edc", "eto", "formaldehyde"];
const TREATMENT_STEMS: [&str; 6] = ["treat", "steril", "disinfe", "residu", "behandel", "applied"];
/// Word prefixes that indicate fumigation, including foreign and trade names of fumigants.
const FUMIGATION_STEMS: [&str; 27] = [
    "fumig",
    // Only long stems are found across a line break.
    "fumigati",
    "fumigant",
    "fumigado",
    "фумиг",
    "begas",
    "gegast",
    "gassed",
    "gassing",
    "phosphin",
    "phosphid",
    "phosphorwasserstoff",
    "fosfin",
    "fosfuro",
    "фосфин",
    "phostoxin",
    "magtoxin",
    "fumitoxin",
    "quickphos",
    "celphos",
    "bromomethan",
    "brommethan",
    "methylbromid",
    "chlorpikrin",
    "sulfurylfluorid",
    "ethylenoxid",
    "blausäure",
];
const FUMIGATION_PHRASES: [&str; 4] = [
    "under_gas",
    "bromuro_de_metilo",
    "brometo_de_metila",
    "bromure_de_méthyle",
];
/// "Fumigation" in Chinese, Japanese and Korean. These terms and their negations are not space-delimited, so they are
/// matched as substrings.
const CJK_TERMS: [&str; 5] = ["熏蒸", "燻蒸", "薰蒸", "くん蒸", "훈증"];
const CJK_NEGATIONS_BEFORE: [&str; 7] = ["免", "未", "非", "无需", "無需", "未经", "미"];
const CJK_NEGATIONS_AFTER: [&str; 3] = ["不要", "なし", "無し"];

fn is_gas_hazard(number: u16) -> bool {
    number == FUMIGATED_UNIT || GAS_EMITTING_UN_NUMBERS.iter().any(|group| group.contains(&number))
}

/// The UN numbers of the gas hazards that a text mentions. Any mention of fumigation yields UN 3359.
///
/// The whole text is searched for fumigation, because fumigated packing is as dangerous as fumigated goods.
pub fn gas_hazards_in(text: &str) -> BTreeSet<u16> {
    let text = text.to_lowercase().replace('₂', "2").replace('₃', "3");
    let is_treated = TREATMENT_STEMS.iter().any(|stem| {
        text.split(|c: char| !c.is_alphanumeric())
            .any(|word| word.starts_with(stem))
    });
    let fumigant_names = FUMIGANTS.iter().flat_map(|name| aliases(name).iter().chain([name]));
    let fumigant_names = fumigant_names.chain(&FUMIGATION_PHRASES).copied();
    let fumigant_names = Vec::from_iter(fumigant_names.filter(|name| is_treated || !AMBIGUOUS_NAMES.contains(name)));
    let is_fumigated = has_cjk_term(&text) || affirms(&text, &FUMIGATION_STEMS, &fumigant_names);
    GoodsText::read(&text)
        .un_numbers()
        .iter()
        .copied()
        .filter(|number| is_gas_hazard(*number))
        .chain(is_fumigated.then_some(FUMIGATED_UNIT))
        .collect()
}

fn has_cjk_term(text: &str) -> bool {
    CJK_TERMS
        .iter()
        .flat_map(|term| text.match_indices(term))
        .any(|(at, term)| {
            let (before, after) = (&text[..at], &text[at + term.len()..]);
            !CJK_NEGATIONS_BEFORE.iter().any(|negation| before.ends_with(negation))
                && !CJK_NEGATIONS_AFTER.iter().any(|negation| after.starts_with(negation))
        })
}

/// Adds the gas hazards from a document's remarks, plus `additional`, to its references in the form `UN3359`.
///
/// A remark may contain personal data, so it is stored as an entry of `parties`, and is sealed (replaced by a hash)
/// before it reaches the ledger. Call this before sealing, so that the warning is independent of the personal data
/// store and survives erasure.
pub fn add_gas_hazard_references(document: &mut PackedManifest, additional: impl IntoIterator<Item = u16>) {
    let mut numbers = BTreeSet::from_iter(additional);
    for party in &document.parties {
        if let (PartyRole::Other, Personal::Open { value, .. }) = (party.role, &party.identity) {
            numbers.extend(gas_hazards_in(value));
        }
    }
    for number in numbers {
        let (key, references) = (
            Text::from(format!("UN{number}")),
            &mut document.routing.details.references,
        );
        if let Err(at) = references.binary_search(&key)
            && references.len() < REFERENCES_MAX
        {
            references.insert(at, key);
        }
    }
}

fn gas_hazards_of(document: &Manifest) -> impl Iterator<Item = u16> {
    let references = document.routing.details.references.iter();
    let referenced = references.filter_map(|key| key.strip_prefix("UN")?.parse().ok());
    let from_goods = document.goods.iter().flat_map(|item| {
        gas_hazards_in(&item.description)
            .into_iter()
            .chain(item.dangerous_goods)
    });
    referenced.chain(from_goods).filter(|number| is_gas_hazard(*number))
}

impl Inspection {
    fn declared_gas_hazards(&self) -> impl Iterator<Item = u16> {
        self.accepted_documents().flat_map(|document| gas_hazards_of(document))
    }

    pub(super) fn declares_fumigation(&self) -> bool {
        self.declared_gas_hazards().any(|number| number == FUMIGATED_UNIT)
    }

    /// Returns the UN numbers of declared goods that can make the air flammable, toxic or unbreathable.
    pub fn gas_emitting_goods(&self) -> BTreeSet<u16> {
        self.declared_gas_hazards()
            .filter(|number| *number != FUMIGATED_UNIT)
            .collect()
    }
}
