//! Finds dangerous and controlled goods that a description names and no code declares.

use std::collections::BTreeSet;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::goods_text::{GoodsText, ListedGoods};
use portcullis_domain::manifest::GoodsItem;
use portcullis_domain::selection::Indicator;

const STRONG_WEIGHT: i32 = 7_000;
/// Some forms of these goods lawfully travel without a UN number.
const EXEMPTIBLE_WEIGHT: i32 = 4_500;
const COMMONLY_EXEMPT_WEIGHT: i32 = 3_000;

/// The entry that declares goods as what they are.
enum Required {
    UnNumber(&'static [u16]),
    /// A commodity code in one of these chapters or headings.
    Code(&'static [&'static str]),
    /// Like `Code`, for goods so common that only a different code is notable.
    CodeIfAny(&'static [&'static str]),
}

/// Returns the name of the goods, the entry that declares them, and the indicator's source and weight.
fn listing(goods: ListedGoods) -> (Detail, Required, Detail, i32) {
    match goods {
        ListedGoods::Hypochlorite => (
            detail!("indicator-named-hypochlorite"),
            Required::UnNumber(&[1748, 2208, 2880, 3485, 3486, 3487]),
            detail!("indicator-source-cargo-integrity"),
            STRONG_WEIGHT,
        ),
        ListedGoods::Charcoal => (
            detail!("indicator-named-charcoal"),
            Required::UnNumber(&[1361, 1362, 3088]),
            detail!("indicator-source-cargo-integrity"),
            STRONG_WEIGHT,
        ),
        ListedGoods::LithiumBatteries => (
            detail!("indicator-named-lithium"),
            Required::UnNumber(&[3090, 3091, 3171, 3480, 3481, 3536, 3556, 3557]),
            detail!("indicator-source-cargo-integrity"),
            EXEMPTIBLE_WEIGHT,
        ),
        ListedGoods::Fishmeal => (
            detail!("indicator-named-fishmeal"),
            Required::UnNumber(&[1374, 2216, 3497]),
            detail!("indicator-source-cargo-integrity"),
            EXEMPTIBLE_WEIGHT,
        ),
        ListedGoods::SeedCake => (
            detail!("indicator-named-seed-cake"),
            Required::UnNumber(&[1386, 2217]),
            detail!("indicator-source-cargo-integrity"),
            COMMONLY_EXEMPT_WEIGHT,
        ),
        ListedGoods::Fireworks => (
            detail!("indicator-named-fireworks"),
            Required::UnNumber(&[333, 334, 335, 336, 337, 431, 432]),
            detail!("indicator-source-imdg"),
            STRONG_WEIGHT,
        ),
        ListedGoods::Nitrate => (
            detail!("indicator-named-nitrate"),
            Required::UnNumber(&[222, 1486, 1498, 1499, 1942, 2067, 2071, 2426, 3375]),
            detail!("indicator-source-imdg"),
            EXEMPTIBLE_WEIGHT,
        ),
        ListedGoods::Tobacco => (
            detail!("indicator-named-tobacco"),
            Required::Code(&["24"]),
            detail!("indicator-source-wco"),
            STRONG_WEIGHT,
        ),
        ListedGoods::Arms => (
            detail!("indicator-named-arms"),
            Required::Code(&["93"]),
            detail!("indicator-source-wco"),
            STRONG_WEIGHT,
        ),
        ListedGoods::Spirits => (
            detail!("indicator-named-spirits"),
            Required::CodeIfAny(&["2207", "2208"]),
            detail!("indicator-source-wco"),
            STRONG_WEIGHT,
        ),
    }
}

/// Returns the strongest indicator for dangerous goods, and that for controlled goods. `items` are those of all
/// documents, because one may declare what another names.
pub(super) fn indicators(items: &[&GoodsItem], contradicted_codes: &[&str]) -> Vec<Indicator> {
    let un_numbers = BTreeSet::from_iter(items.iter().filter_map(|item| item.dangerous_goods));
    let codes = items.iter().map(|item| item.commodity_code.as_str());
    let declared = codes.filter(|code| !contradicted_codes.contains(code));
    let classes = BTreeSet::from_iter(declared.flat_map(|code| [code.get(..2), code.get(..4)]).flatten());
    let (mut dangerous, mut controlled) = (None::<Indicator>, None);
    for item in items {
        for listed in GoodsText::read(&item.description).listed_goods() {
            let (goods, required, source, weight) = listing(listed);
            let (strongest, reason) = match required {
                Required::UnNumber(fitting) if fitting.iter().any(|number| un_numbers.contains(number)) => continue,
                Required::UnNumber(_) => (&mut dangerous, detail!("indicator-dangerous-undeclared", goods)),
                Required::CodeIfAny(_) if item.commodity_code.is_empty() => continue,
                Required::Code(fitting) | Required::CodeIfAny(fitting) => {
                    if fitting.iter().any(|class| classes.contains(class)) {
                        continue;
                    }
                    (&mut controlled, detail!("indicator-controlled-undeclared", goods))
                }
            };
            if strongest.as_ref().is_none_or(|known| known.weight < weight) {
                *strongest = Some(Indicator { reason, source, weight });
            }
        }
    }
    dangerous.into_iter().chain(controlled).collect()
}
