//! Heuristics for finding references in cells and deciding whether they may be personal data. A reference is a number
//! that may identify a bill of lading, vessel, seal or company.

use portcullis_domain::routing::references_in;

use super::columns::{Column, ColumnMeaning, contains_word};
use super::draft::{CellPosition, Field};
use super::values::is_boilerplate;
use crate::multi_value::digit_count;
use crate::table::dates;
use crate::table::normalize_code;
use crate::vocabulary::{self, words};

/// Header words that indicate identifiers of cargo or its documents.
const CARGO_WORDS: &str = "ref reference references booking bkg job file order po invoice lot batch sku article part bl bol mbl hbl lading \
    waybill seal mrn shipment consignment manifest container vessel feeder imo voyage visit yard";
/// Header words that indicate identifiers of people, companies or vehicles.
const PERSONAL_WORDS: &str = "phone tel telephone fax mobile email contact driver truck plate licence license passport tax vat eori account \
    customer client payer user by pin";

/// The label assumed for unlabelled text that has only codes and common title words. It is one of `CARGO_WORDS`, so the
/// text does not count as personal data.
pub(super) const DEFAULT_LABEL: &str = "reference";

/// Returns whether values under a header or label may be personal data. An unknown header counts as personal unless it
/// contains a cargo word.
pub(super) fn may_be_personal(header: &str) -> bool {
    let words = words(super::values::truncate(header, 200));
    let has_word_from = |list| words.iter().any(|word| contains_word(list, word));
    let is_impersonal =
        |meaning: ColumnMeaning| !matches!(meaning.column, Column::Party(_) | Column::Address(_) | Column::Remarks);
    has_word_from(PERSONAL_WORDS)
        || words.iter().any(|word| vocabulary::is("word.phone", word))
        || !(has_word_from(CARGO_WORDS) || ColumnMeaning::from_header(header).is_some_and(is_impersonal))
}

/// Returns whether a cell of unknown type may contain a reference. Dates and decimal amounts are excluded.
pub(super) fn may_contain_reference(text: &str) -> bool {
    let text = normalize_code(text);
    let is_amount = || {
        let decimals = text.rsplit_once(['.', ',']).map(|(_, decimals)| decimals.len());
        matches!(decimals, Some(1 | 2)) && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'.' | b','))
    };
    let is_date = || {
        digit_count(&text) < text.len()
            && [true, false]
                .into_iter()
                .any(|order| dates::parse(&text, order).is_some())
    };
    !references_in(&text).is_empty() && !is_amount() && !is_date()
}

/// Wraps text in a field used only for reference extraction, or returns `None` if it cannot contain a reference.
pub(super) fn reference_field<'a>(label: &'a str, text: &'a str, position: CellPosition) -> Option<Field<'a>> {
    may_contain_reference(text).then(|| Field {
        meaning: ColumnMeaning::new(Column::Irrelevant),
        header: if is_boilerplate(text) && !text.contains('+') {
            label
        } else {
            ""
        },
        text,
        position,
    })
}
