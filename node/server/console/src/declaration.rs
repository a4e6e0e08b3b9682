//! Renders a case's declaration: goods, dangerous goods and container details.

use std::collections::BTreeSet;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::evidence::findings;
use crate::formatting::{format_number, size_label};
use crate::language::say;
use crate::score_breakdown::contribution_label;
use crate::verdict::finding;

/// The number of goods items shown initially. The rest are in a collapsed section.
const VISIBLE_ITEMS: usize = 2;

fn kilograms(grams: Option<u64>) -> String {
    grams
        .map(|grams| format!("{} kg", format_number(grams / 1000)))
        .unwrap_or_default()
}

/// Renders the UN numbers of all goods items as a definition list entry.
pub(crate) fn dangerous_goods(case: &pb::Inspection) -> Markup {
    let items = case.manifest.iter().flat_map(|manifest| &manifest.goods);
    let numbers: BTreeSet<u32> = items.filter_map(|item| item.dangerous_goods).collect();
    let numbers: Vec<_> = numbers.iter().map(|number| format!("UN {number:04}")).collect();
    html! {
        div #dangerous {
            dt { (say!("dangerous-goods")) }
            @if numbers.is_empty() { dd { (say!("none-declared")) } } @else { dd.hazard { (numbers.join(", ")) } }
        }
    }
}

pub(crate) fn goods(case: &pb::Inspection) -> Markup {
    let Some(manifest) = &case.manifest else {
        return Markup::default();
    };
    let (visible, collapsed) = manifest.goods.split_at(manifest.goods.len().min(VISIBLE_ITEMS));
    html! {
        section.rule #manifest {
            header { h2 { (say!("declared-goods")) } @if let Some(evidence) = manifest_evidence(case) { (contribution_label(case, evidence)) } }
            @if manifest.empty { p { (say!("declared-empty")) } }
            @else if visible.is_empty() { p.m { (say!("no-goods")) } }
            @if !visible.is_empty() { (table(visible)) }
            @if !collapsed.is_empty() {
                details.s { summary { (say!("and-more", count = collapsed.len())) } (table(collapsed)) }
            }
        }
    }
}

fn manifest_evidence(case: &pb::Inspection) -> Option<&pb::Evidence> {
    case.evidence
        .iter()
        .rfind(|evidence| evidence.modality() == pb::Modality::Manifest)
}

fn table(items: &[pb::GoodsItem]) -> Markup {
    html! {
        table.goods.stack {
            thead { tr { th { (say!("goods")) } th { (say!("code")) } th { (say!("origin")) } th.r { (say!("packages")) } th.r { (say!("gross")) } th.r { (say!("goods-value")) } } }
            tbody {
                @for item in items {
                    tr {
                        td { (item.description) @if let Some(number) = item.dangerous_goods { " " span.hazard.nw { (format!("UN {number:04}")) } } }
                        td data-label=(say!("code")) { (item.commodity_code) }
                        td data-label=(say!("origin")) { (item.origin) }
                        td.r data-label=(say!("packages")) { @if let Some(packages) = item.packages { (format_number(packages.into())) } }
                        td.r.nw data-label=(say!("gross")) { (kilograms(item.gross_mass_g)) }
                        td.r.nw data-label=(say!("goods-value")) {
                            @if let Some(amount) = &item.amount {
                                @if amount.hundredths < 0 { "−" }
                                (format_number((amount.hundredths.unsigned_abs() + 50) / 100)) " " (amount.currency)
                            }
                        }
                    }
                }
            }
        }
    }
}

/// Renders the remaining fields of the declaration, and its findings.
pub(crate) fn details(case: &pb::Inspection) -> Markup {
    let Some(manifest) = &case.manifest else {
        return Markup::default();
    };
    let reference = manifest.document.as_ref().and_then(|item| item.reference.clone());
    let facts = [
        (say!("declaration-reference"), reference.unwrap_or_default()),
        (say!("announced-by"), case.source.clone()),
        (say!("size-and-type"), size_label(&manifest.size_type).to_owned()),
        (say!("gross"), kilograms(manifest.gross_mass_g)),
        (say!("dispatched-from"), manifest.dispatch_country.clone()),
        (say!("seal"), manifest.seals.join(", ")),
    ];
    html! {
        section.rule #declaration {
            header { h2 { (say!("source-manifest")) } }
            dl.facts { @for (name, value) in facts.iter().filter(|(_, value)| !value.is_empty()) { div { dt { (name) } dd { (value) } } } }
            @if !case.findings.is_empty() { ul.notes.s { @for item in &case.findings { li { (finding(item)) } } } }
            @if let Some(evidence) = manifest_evidence(case) { (findings(&evidence.findings)) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_dangerous_goods_of_collapsed_items() {
        let mut items = vec![pb::GoodsItem::default(); VISIBLE_ITEMS + 1];
        items[VISIBLE_ITEMS].dangerous_goods = Some(81);
        let case = pb::Inspection {
            manifest: Some(pb::Manifest {
                goods: items,
                ..pb::Manifest::default()
            }),
            ..pb::Inspection::default()
        };
        assert!(dangerous_goods(&case).into_string().contains("UN 0081"));
    }
}
