//! Groups containers into shipments by their manifests.

use std::collections::BTreeSet;

use crate::freight::document::DocumentKind;
use crate::freight::manifest::Manifest;

/// Returns the keys shared by the containers of a shipment: the house bills, or the master bills if there are none.
///
/// Without a bill, a customs declaration counts as one shipment. A list or cargo manifest covers many shipments, so its
/// containers are grouped by reference, goods and origin. An empty container without a bill has no key.
pub fn shipment_keys(manifest: &Manifest) -> Vec<String> {
    let bills = &manifest.routing.bills;
    if !bills.is_empty() {
        let has_house_bill = bills.iter().any(|bill| bill.house);
        let most_specific_bills = bills.iter().filter(|bill| bill.house == has_house_bill);
        return most_specific_bills
            .map(|bill| format!("bill {}", bill.number.as_str()))
            .collect();
    }
    let Some(document) = manifest.document.as_ref().filter(|_| !manifest.empty) else {
        return Vec::new();
    };
    let goods = BTreeSet::from_iter(manifest.goods.iter().map(|item| {
        [&item.commodity_code, &item.description, &item.origin].map(|text| text.as_str().trim().to_lowercase())
    }));
    match DocumentKind::of(manifest) {
        DocumentKind::Declaration => vec![format!("declaration {}", document.digest)],
        _ if goods.iter().flatten().all(String::is_empty) => Vec::new(),
        _ => vec![format!("list {} {:?} {goods:?}", document.digest, document.reference)],
    }
}

#[cfg(test)]
mod tests {
    use crate::base::id::Digest;
    use crate::freight::manifest::{Document, GoodsItem};
    use crate::freight::routing::{Bill, BillNo};

    use super::*;

    const LIST: &str = "container-list/csv";

    /// Returns the shipment keys of a test manifest. Numbers in `bills` that begin with `H` become house bills.
    fn keys(format: &str, goods: &str, bills: &[&str]) -> Vec<String> {
        let mut manifest = Manifest {
            document: Some(Document {
                digest: Digest::of(format.as_bytes()),
                format: format.into(),
                reference: None,
            }),
            goods: vec![GoodsItem {
                description: goods.into(),
                ..GoodsItem::default()
            }],
            empty: goods == "empty",
            ..Manifest::default()
        };
        manifest.routing.bills.extend(bills.iter().map(|number| Bill {
            number: BillNo::new(number).unwrap(),
            house: number.starts_with('H'),
        }));
        shipment_keys(&manifest)
    }

    #[test]
    fn bill_identifies_a_shipment_across_documents() {
        assert_ne!(keys(LIST, "tea", &["M1"]), keys(LIST, "tea", &["M2"]));
        assert_eq!(keys(LIST, "tea", &["M1"]), keys("wco-dm/3.6", "rice", &["M1"]));
        assert_eq!(keys(LIST, "tea", &["H1", "H2", "M1"]), ["bill H1", "bill H2"]);
    }

    #[test]
    fn without_bills_a_list_is_split_by_goods_and_a_declaration_is_not() {
        assert_ne!(keys(LIST, "tea", &[]), keys(LIST, "rice", &[]));
        assert_eq!(keys(LIST, "tea", &[]), keys(LIST, "TEA", &[]));
        assert_eq!(keys("wco-dm/3.6", "tea", &[]), keys("wco-dm/3.6", "rice", &[]));
        assert!(keys(LIST, "empty", &[]).is_empty() && keys(LIST, "", &[]).is_empty());
    }
}
