//! Elements that carry goods, mass, value or time and were not used. Whatever the reader does not take is found here, so that
//! repeats and the elements of other national profiles are reported without being known.

use std::collections::BTreeSet;

use portcullis_domain::finding::{Finding, FindingCode};

use super::shortened;
use crate::xml::Element;

/// The most kinds of elements that are reported one by one.
const KINDS_MAX: usize = 32;

/// The Data Model ends each name with the kind of its value: these are masses, sizes, money, counts and times.
const ENDINGS: [&str; 5] = ["Measure", "Amount", "Quantity", "RateNumeric", "DateTime"];

/// Whether an element carries goods, mass, value or time.
fn carries(parent: &str, element: &Element<'_>) -> bool {
    let name = element.name;
    // `GoodsMeasure` only groups others, and a time has its text in a child.
    let is_value = element.children.is_empty() || name.ends_with("DateTime");
    let of_goods = match parent {
        "Commodity" => name.ends_with("Description") || name == "Name",
        "Classification" | "ExportCountry" | "TransportEquipment" | "Seal" => name == "ID",
        "DangerousGoods" => name == "UNDGID",
        "Origin" => name == "CountryCode",
        _ => false,
    };
    is_value && (of_goods || ENDINGS.iter().any(|ending| name.ends_with(ending)))
}

/// Unused elements of one name in parents of one name.
struct Kind<'e> {
    parent: &'e str,
    name: &'e str,
    first: &'e str,
    count: usize,
}

/// One finding for each kind of element below `root` that matters and whose offset is not among the `used`.
pub(super) fn findings(root: &Element<'_>, used: &BTreeSet<usize>) -> Vec<Finding> {
    let mut kinds: Vec<Kind<'_>> = Vec::new();
    let mut others = 0;
    for parent in root.all() {
        let unused = |child: &&Element<'_>| carries(parent.name, child) && !used.contains(&child.offset);
        for element in parent.children.iter().filter(unused) {
            let mut texts = std::iter::once(element).chain(&element.children).map(Element::trimmed);
            let Some(first) = texts.find(|text| !text.is_empty()) else {
                continue;
            };
            let (parent, name) = (parent.name, element.name);
            match kinds.iter().position(|kind| (kind.parent, kind.name) == (parent, name)) {
                Some(at) => kinds[at].count += 1,
                None if kinds.len() < KINDS_MAX => kinds.push(Kind {
                    parent,
                    name,
                    first,
                    count: 1,
                }),
                None => others += 1,
            }
        }
    }
    let of_kind = |kind: &Kind<'_>| {
        let first = shortened(kind.first);
        let detail = match kind.count - 1 {
            0 => format!("{first:?} was not used"),
            more => format!("{first:?} and {more} more were not used"),
        };
        let field = format!("{}/{}", shortened(kind.parent), shortened(kind.name));
        Finding::new(FindingCode::ElementUnused, field, detail)
    };
    let rest = (others > 0).then(|| {
        let detail = format!("{others} elements of other kinds were not used");
        Finding::new(FindingCode::ElementUnused, "Declaration", detail)
    });
    kinds.iter().map(of_kind).chain(rest).collect()
}
