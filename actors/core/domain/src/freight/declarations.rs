//! Merges the declarations for one container and detects contradictions between them.
//!
//! In a container that several consignees share (groupage), each consignee's goods have their own declaration,
//! identified by its reference. A declaration may also be resent, often with fewer details, because the sending system
//! has only partial data.
//!
//! A *plan* is a stowage plan, a discharge or loading list, an arrival report, or a list row without goods. It has
//! fewer details than a manifest.

use std::collections::BTreeSet;

use crate::base::detail::{Detail, Value};
use crate::freight::bill_cargo::without_joined;
use crate::freight::bill_mass::merged_bound_g;
use crate::freight::document::DocumentKind;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::manifest::{GoodsItem, Manifest, PARTIES_MAX, SEALS_MAX};
use crate::freight::routing::Routing;

/// A plan's mass may differ from a manifest's by 10% plus this allowance, in grams, because senders disagree on whether
/// the mass includes the tare.
pub const TARE_ALLOWANCE_G: u64 = 5_000_000;

/// Merges the declarations into one manifest. Plans only supply fields that the other documents lack.
pub fn merge_declarations(declarations: &[PackedManifest]) -> PackedManifest {
    if let [only] = declarations {
        return only.clone();
    }
    let mut merged = merge_kinds(declarations);
    // A full size and type code, even a plan's, replaces a bare length.
    if merged.size_type.len() == 1 && declarations.iter().any(|document| document.has_bare_length()) {
        let coded = declarations.iter().filter(|document| document.size_type.len() > 1);
        if let Some(document) = coded.min_by_key(|document| DocumentKind::of(document) == DocumentKind::Plan) {
            merged.size_type = document.size_type.clone();
        }
    }
    // A joined copy does not say how much of its cargo is in this container.
    if let Some(own) = without_joined(declarations) {
        merged.gross_mass_g = merge_declarations(&own).declared_mass_g();
    }
    if let Some(bound_g) = merged_bound_g(declarations) {
        merged.routing.details.shared_masses.clear();
        merged.share_mass(None, bound_g);
    } else if merged.joined_bill().is_some() {
        merged.routing = merged.routing();
    }
    merged
}

fn merge_kinds(declarations: &[PackedManifest]) -> PackedManifest {
    let of_kind = |kind| {
        let same_kind = declarations
            .iter()
            .filter(|document| DocumentKind::of(document) == kind);
        let same_kind: Vec<PackedManifest> = same_kind.cloned().collect();
        (!same_kind.is_empty()).then(|| sum_declarations(&same_kind))
    };
    let kinds = [
        DocumentKind::Declaration,
        DocumentKind::CargoManifest,
        DocumentKind::List,
    ];
    let manifests: Vec<PackedManifest> = kinds.into_iter().filter_map(of_kind).collect();
    let mut merged = match manifests.as_slice() {
        [] => return sum_declarations(declarations),
        [only] => only.clone(),
        several => {
            let mut merged = sum_declarations(several);
            // A cargo manifest and a customs declaration cover the same goods, so their masses are not added.
            merged.gross_mass_g = several.iter().filter_map(|document| document.declared_mass_g()).max();
            merged
        }
    };
    if let Some(plan) = of_kind(DocumentKind::Plan) {
        fill_gaps(&mut merged, &plan);
    }
    merged
}

fn fill_gaps(manifest: &mut Manifest, plan: &Manifest) {
    if lacks_cargo_info(manifest) {
        (manifest.goods, manifest.empty) = (plan.goods.clone(), plan.empty);
    }
    if manifest.declared_mass_g().is_none() && !manifest.empty && !plan.empty {
        manifest.gross_mass_g = plan.declared_mass_g();
    }
    if manifest.size_type.is_empty() {
        manifest.size_type = plan.size_type.clone();
    }
    if manifest.seals.is_empty() {
        manifest.seals.clone_from(&plan.seals);
    }
    manifest.routing.fill_gaps(&plan.routing);
    manifest.tare_mass_g = manifest.tare_mass_g.or(plan.tare_mass_g);
    manifest.document = manifest.document.take().or_else(|| plan.document.clone());
}

/// Describes how a stowage plan or discharge list contradicts a manifest, if it does.
pub fn plan_differences(plan: &Manifest, manifest: &Manifest) -> Option<Detail> {
    if plan.routing.full && manifest.empty {
        return Some(detail!("plan-full-manifest-empty"));
    }
    if lacks_cargo_info(plan) || lacks_cargo_info(manifest) {
        return None;
    }
    if plan.empty != manifest.empty {
        let [plan, manifest] = [plan, manifest].map(|document| if document.empty { "empty" } else { "full" });
        return Some(detail!("v4-plan-empty-differs", plan, manifest));
    }
    undeclared_dangerous_goods(plan, manifest).or_else(|| mass_difference(plan.declared_mass_g()?, manifest))
}

/// Describes dangerous goods that the stowage plan lists and the manifest does not, if any.
pub fn undeclared_dangerous_goods(plan: &Manifest, manifest: &Manifest) -> Option<Detail> {
    let declared = |number: &u16| manifest.goods.iter().any(|item| item.dangerous_goods == Some(*number));
    let mut dangerous = plan.goods.iter().filter_map(|item| item.dangerous_goods);
    let number = dangerous.find(|number| !declared(number))?;
    Some(detail!("plan-dangerous-goods", un_number = format!("{number:04}")))
}

/// Describes the difference between the `planned` mass, in grams, and the manifest's mass, if it exceeds the tolerance.
pub fn mass_difference(planned: u64, manifest: &Manifest) -> Option<Detail> {
    let stated = manifest.declared_mass_g()?;
    (planned.abs_diff(stated) > stated / 10 + TARE_ALLOWANCE_G).then(|| {
        detail!(
            "plan-mass-differs",
            plan_kg = planned / 1000,
            manifest_kg = stated / 1000
        )
    })
}

/// Describes how a customs declaration contradicts the carrier's manifests, if it does.
///
/// Carriers often classify only the main goods, and imprecisely, so one shared Harmonised System (HS) chapter counts as
/// agreement. Goods without a code match anything.
pub fn declarant_differences(documents: &[PackedManifest]) -> Option<Detail> {
    let of_kind = |kind| {
        documents
            .iter()
            .filter(move |document| DocumentKind::of(document) == kind)
    };
    of_kind(DocumentKind::Declaration).find_map(|declaration| {
        let routing = &declaration.routing;
        let may_cover_same_goods =
            |other: &Routing| routing.bills.is_empty() || other.bills.is_empty() || routing.shares_bill(other);
        let manifests = Vec::from_iter(
            of_kind(DocumentKind::CargoManifest).filter(|document| may_cover_same_goods(&document.routing)),
        );
        let only_first_is_empty =
            |document: &Manifest, other: &Manifest| document.empty && !other.empty && declares_goods(other);
        if manifests
            .iter()
            .any(|document| only_first_is_empty(document, declaration) || only_first_is_empty(declaration, document))
        {
            return Some(detail!("v4-declaration-empty-differs"));
        }
        let (carried, declared) = (hs_chapters(&manifests)?, hs_chapters(&[declaration])?);
        carried.is_disjoint(&declared).then(|| {
            let [carried, declared] = [carried, declared].map(|each| Vec::from_iter(each).join(", "));
            detail!("v4-chapters-differ", carried, declared)
        })
    })
}

/// Returns the HS chapters of the goods, or `None` if there are no goods or an item has no code.
fn hs_chapters<'a>(manifests: &[&'a PackedManifest]) -> Option<BTreeSet<&'a str>> {
    let goods = manifests.iter().copied().flat_map(|manifest| &manifest.goods);
    let chapters: Option<BTreeSet<&str>> = goods.map(|item| item.commodity_code.as_str().get(..2)).collect();
    chapters.filter(|chapters| !chapters.is_empty())
}

/// Returns whether an arrival report corrects a plan's full/empty status, mass or dangerous goods. If it corrects
/// nothing, the plan is preferred, because it has more details.
pub fn corrects_plan(report: &Manifest, plan: &Manifest) -> bool {
    let is_known = |number| plan.goods.iter().any(|item| item.dangerous_goods == number);
    let masses = plan.declared_mass_g().zip(report.declared_mass_g());
    lacks_cargo_info(plan)
        || plan.empty != report.empty
        || report.goods.iter().any(|item| !is_known(item.dangerous_goods))
        || masses.is_some_and(|(planned, weighed)| planned.abs_diff(weighed) > planned / 10)
}

/// Adds up the goods and masses of all declarations. The result uses the first source document.
fn sum_declarations(declarations: &[PackedManifest]) -> PackedManifest {
    if let [only] = declarations {
        return only.clone();
    }
    let first_text = |field: fn(&Manifest) -> &crate::base::text::Text| {
        let found = declarations
            .iter()
            .map(|declaration| field(declaration))
            .find(|text| !text.is_empty());
        found.cloned().unwrap_or_default()
    };
    let mut seals: Vec<crate::base::text::Text> = Vec::new();
    for seal in declarations.iter().flat_map(|declaration| &declaration.seals) {
        if !seals.contains(seal) {
            seals.push(seal.clone());
        }
    }
    seals.truncate(SEALS_MAX);
    let mut masses = declarations.iter().map(|declaration| declaration.declared_mass_g());
    let mut routing = Routing::default();
    declarations
        .iter()
        .for_each(|declaration| routing.fill_gaps(&declaration.routing));
    Manifest {
        routing,
        document: declarations.iter().find_map(|declaration| declaration.document.clone()),
        goods: declarations
            .iter()
            .flat_map(|declaration| declaration.goods.iter().cloned())
            .collect(),
        // The total is unknown if any declaration has no mass.
        gross_mass_g: masses.try_fold(0_u64, |sum, mass| sum.checked_add(mass?)),
        tare_mass_g: declarations.iter().find_map(|declaration| declaration.tare_mass_g),
        size_type: first_text(|declaration| &declaration.size_type),
        empty: declarations.iter().all(|declaration| declaration.empty),
        dispatch_country: first_text(|declaration| &declaration.dispatch_country),
        seals,
        parties: declarations
            .iter()
            .flat_map(|declaration| declaration.parties.iter().cloned())
            .take(PARTIES_MAX)
            .collect(),
    }
    .into()
}

/// Returns the declarations with one added, replaced or removed. An `index` without a `new` declaration is a removal.
pub fn revise_declarations(
    known: &[PackedManifest],
    new: Option<PackedManifest>,
    index: Option<u32>,
) -> Vec<PackedManifest> {
    let mut declarations = known.to_vec();
    let index = index
        .and_then(|index| usize::try_from(index).ok())
        .filter(|index| *index < known.len());
    match (new, index) {
        (Some(new), Some(index)) => declarations[index] = new,
        (Some(new), None) => declarations.push(new),
        (None, Some(index)) => drop(declarations.remove(index)),
        (None, None) => {}
    }
    declarations
}

/// Returns whether a new version of a message has the same content for this container, so that no reassessment is
/// needed.
pub fn has_unchanged_content(known: &[PackedManifest], new: Option<&PackedManifest>, index: Option<u32>) -> bool {
    let known = index.and_then(|index| known.get(usize::try_from(index).ok()?));
    known.zip(new).is_some_and(|(known, new)| {
        let kind = DocumentKind::of(new);
        let same_content = kind == DocumentKind::of(known) && known.same_cargo(new) && known.parties == new.parties;
        let same_consolidated_bills = known.routing.consolidated_bills().eq(new.routing.consolidated_bills());
        kind != DocumentKind::Declaration
            && same_content
            && same_consolidated_bills
            && known
                .mass_bound_g()
                .is_none_or(|bound_g| new.mass_bound_g() == Some(bound_g))
            && known.routing.same_route(&new.routing)
    })
}

/// Returns whether two documents cover different consignments: their bills differ, or they are declarations with
/// different parties.
pub fn are_different_consignments(first: &Manifest, second: &Manifest) -> bool {
    let has_extra_bill = |first: &Manifest, second: &Manifest| {
        let known = BTreeSet::from_iter(second.routing.bills.iter().map(|bill| &bill.number));
        first.routing.bills.iter().any(|bill| !known.contains(&bill.number))
    };
    let has_extra_party = |first: &Manifest, second: &Manifest| {
        let known = Vec::from_iter(second.parties.iter().map(|party| party.identity.sealed()));
        first
            .parties
            .iter()
            .any(|party| !known.contains(&party.identity.sealed()))
    };
    let same_leg = first.routing.is_outbound() == second.routing.is_outbound();
    let both_are_declarations = [first, second].map(DocumentKind::of) == [DocumentKind::Declaration; 2];
    (same_leg && has_extra_bill(first, second) && has_extra_bill(second, first))
        || (both_are_declarations && has_extra_party(first, second) && has_extra_party(second, first))
}

/// Returns whether the manifest has no information about the cargo.
pub fn lacks_cargo_info(manifest: &Manifest) -> bool {
    manifest.goods.is_empty() && manifest.gross_mass_g.is_none() && !manifest.empty
}

/// Returns whether a manifest or declaration lists goods. A plan's cargo remarks do not count.
pub fn declares_goods(manifest: &Manifest) -> bool {
    let named = |item: &GoodsItem| !item.commodity_code.is_empty() || !item.description.trim_ascii().is_empty();
    DocumentKind::of(manifest) != DocumentKind::Plan && manifest.goods.iter().any(named)
}

/// Describes how a new version of a document changes the declared goods. Returns `None` if it repeats all or some of
/// them.
pub fn change_of_goods(new: &Manifest, old: &Manifest) -> Option<Detail> {
    if DocumentKind::of(old) == DocumentKind::Plan || !(declares_goods(old) || old.empty) {
        return None;
    }
    if new.empty && !old.empty {
        return Some(detail!("goods-now-empty"));
    }
    if declares_goods(old) && !declares_goods(new) {
        return Some(detail!("goods-removed"));
    }
    // Compare by commodity code only if the old version has one, and by description otherwise.
    let has_codes = old.goods.iter().any(|item| !item.commodity_code.is_empty());
    let old_words: BTreeSet<String> = old.goods.iter().flat_map(description_words).collect();
    let mut compared_by_description = new
        .goods
        .iter()
        .filter(|item| !has_codes || item.commodity_code.is_empty());
    contradiction(new, old).or_else(|| {
        let changed_item = compared_by_description
            .find(|item| !old_words.is_empty() && description_words(item).any(|word| !old_words.contains(&word)))?;
        Some(detail!(
            "goods-new-description",
            description = format!("{:?}", changed_item.description.as_str())
        ))
    })
}

pub(crate) fn description_words(item: &GoodsItem) -> impl Iterator<Item = String> {
    // Lowercase only ASCII letters. Replicas must compute the same result, but they may be built by compilers with
    // different Unicode tables.
    let words = item
        .description
        .split(|c: char| c.is_ascii() && !c.is_ascii_alphanumeric());
    words.filter(|word| !word.is_empty()).map(str::to_ascii_lowercase)
}

/// Describes how a later declaration contradicts the known goods. Returns `None` if it declares the same goods or a
/// subset. Goods without a code match anything.
pub fn contradiction(later: &Manifest, known: &Manifest) -> Option<Detail> {
    let has_codes = known.goods.iter().any(|item| !item.commodity_code.is_empty());
    match later.goods.is_empty() || lacks_cargo_info(known) {
        true => None,
        false => goods_difference(later, known, has_codes),
    }
}

/// Describes how the current load differs from the load declared at the time of the scan, if it does.
pub fn change_of_load(current: &Manifest, at_scan: &Manifest) -> Option<Detail> {
    match (current.empty, at_scan.empty) {
        (true, false) => return Some(detail!("v4-declared-empty")),
        (false, true) => return Some(detail!("goods-in-empty")),
        _ => {}
    }
    if lacks_cargo_info(at_scan) && !lacks_cargo_info(current) {
        return Some(detail!("goods-added"));
    }
    goods_difference(current, at_scan, true)
        .or_else(|| goods_difference(at_scan, current, true).map(|gone| detail!("v4-goods-removed", goods = gone)))
}

fn goods_difference(later: &Manifest, known: &Manifest, by_code: bool) -> Option<Detail> {
    if known.empty && !later.empty {
        return Some(detail!("goods-in-empty"));
    }
    // A six-digit code and a ten-digit code can denote the same goods.
    let is_known = |code: &str| {
        let mut codes = known
            .goods
            .iter()
            .map(|item| item.commodity_code.as_str())
            .filter(|other| !other.is_empty());
        codes.any(|other| code.starts_with(other) || other.starts_with(code))
    };
    let codes = later.goods.iter().map(|item| item.commodity_code.as_str());
    let new_codes: BTreeSet<&str> = codes
        .filter(|code| by_code && !code.is_empty() && !is_known(code))
        .collect();
    if !new_codes.is_empty() {
        return Some(detail!("goods-new-codes", codes = Value::list(", ", &new_codes)));
    }
    let un_numbers = |manifest: &Manifest| -> BTreeSet<u16> {
        manifest.goods.iter().filter_map(|item| item.dangerous_goods).collect()
    };
    let dangerous: Vec<Detail> = un_numbers(later)
        .difference(&un_numbers(known))
        .map(|number| detail!("goods-un-number", un_number = number))
        .collect();
    if !dangerous.is_empty() {
        return Some(detail!("goods-dangerous", numbers = Value::list(", ", &dangerous)));
    }
    match (later.declared_mass_g(), known.declared_mass_g()) {
        // Scales and packing lists differ by a few per cent.
        (Some(later), Some(known)) if later > 0 && later.abs_diff(known) > known / 10 => Some(detail!(
            "goods-mass-changed",
            new_kg = later / 1000,
            old_kg = known / 1000
        )),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest(items: &[(&str, u64)]) -> Manifest {
        Manifest {
            goods: (1..)
                .zip(items)
                .map(|(sequence, (code, mass_kg))| GoodsItem {
                    sequence,
                    commodity_code: (*code).into(),
                    gross_mass_g: Some(mass_kg * 1000),
                    ..GoodsItem::default()
                })
                .collect(),
            ..Manifest::default()
        }
    }

    #[test]
    fn a_full_size_code_replaces_a_bare_length() {
        let sized = |format: &str, size: &str| {
            PackedManifest::from(Manifest {
                size_type: size.into(),
                document: Some(crate::freight::manifest::Document {
                    digest: crate::base::id::Digest::of(b""),
                    format: format.into(),
                    reference: None,
                }),
                ..manifest(&[("0901", 1_300)])
            })
        };
        for (format, size, planned, expected) in [
            ("edifact/cuscar/95B", "2", "22R1", "22R1"),
            ("edifact/cuscar/95B", "L", "45G1", "45G1"),
            ("edifact/cuscar/95B", "2", "", "2"),
            ("edifact/cuscar/95B", "22G1", "22R1", "22G1"),
        ] {
            let merged = merge_declarations(&[sized("edifact/baplie/95B", planned), sized(format, size)]);
            assert_eq!(merged.size_type.as_str(), expected);
        }
    }

    #[test]
    fn merge_adds_up_goods_and_masses() {
        let both = merge_declarations(&[
            manifest(&[("0901", 1_300)]).into(),
            manifest(&[("850760", 9_900)]).into(),
        ]);
        assert_eq!(both.goods.len(), 2);
        assert_eq!(both.declared_mass_g(), Some(11_200_000));
        assert!(!both.empty);
        let unweighed = Manifest {
            goods: vec![GoodsItem::default()],
            ..Manifest::default()
        };
        let unknown = merge_declarations(&[manifest(&[("0901", 1_300)]).into(), unweighed.into()]);
        assert_eq!(unknown.declared_mass_g(), None);
    }

    #[test]
    fn different_goods_are_a_contradiction_but_a_subset_is_not() {
        let known = manifest(&[("090121", 10_000), ("1806", 2_000)]);
        for same in [
            manifest(&[]),
            manifest(&[("0901", 12_300)]),
            manifest(&[("09012100", 10_000), ("", 2_000)]),
        ] {
            assert_eq!(contradiction(&same, &known), None);
        }
        assert_eq!(
            contradiction(&manifest(&[("850760", 12_000)]), &Manifest::default()),
            None
        );
        let contradiction_of = |later: &Manifest| contradiction(later, &known).expect("a contradiction").to_string();
        assert!(contradiction_of(&manifest(&[("0901", 10_000), ("930200", 2_000)])).contains("930200"));
        assert_eq!(
            contradiction_of(&manifest(&[("0901", 20_000)])),
            "20000 kg instead of 12000 kg"
        );
        let mut dangerous = known.clone();
        dangerous.goods[0].dangerous_goods = Some(3480);
        assert!(contradiction_of(&dangerous).contains("UN 3480"));
        let empty = Manifest {
            empty: true,
            ..Manifest::default()
        };
        assert!(contradiction(&known, &empty).is_some());
        let without_code = manifest(&[("", 12_000)]);
        assert_eq!(
            contradiction(&known, &without_code),
            None,
            "goods without a code match anything"
        );
    }

    #[test]
    fn adding_or_removing_goods_after_the_scan_changes_the_load() {
        let load = manifest(&[("090121", 10_000)]);
        let change = |now: &Manifest, then: &Manifest| change_of_load(now, then).expect("the load changed").to_string();
        let empty = Manifest {
            empty: true,
            ..Manifest::default()
        };
        assert!(change(&empty, &load).contains("empty"));
        assert!(change(&load, &empty).contains("empty"));
        assert!(change(&load, &Manifest::default()).contains("none were declared"));
        assert!(change(&load, &manifest(&[("", 10_000)])).contains("090121"));
        let more = manifest(&[("090121", 9_500), ("9302", 100), ("9303", 100)]);
        assert!(change(&more, &load).contains("9302, 9303"));
        assert!(change(&load, &more).contains("no more goods of code 9302"));
        assert_eq!(change_of_load(&load, &load), None);
    }
}
