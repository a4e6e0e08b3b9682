//! Extracts identifiers from the labelled and free-text fields of official lists.

use super::cell_numbers::extract_identifiers;
use crate::list::{Entry, IdentifierKind, is_imo_number, normalize_identifier};

/// Shorter values, such as a branch number, would match unrelated identifiers.
const MIN_LENGTH: usize = 4;

/// Labels of fields that contain digits and are not identifiers.
const NON_IDENTIFIER_LABELS: &str = "date dob pob born year website email phone telephone fax address model information risk \
    order directive determination linked prohibited type operator flag gender tonnage";

/// Label words, in order of precedence.
const LABELS: [(IdentifierKind, &str); 6] = [
    (IdentifierKind::Imo, "imo"),
    (IdentifierKind::Eori, "eori"),
    (IdentifierKind::Passport, "passport"),
    (
        IdentifierKind::Tax,
        "tax taxid vat euvat fiscal fiscalcode nit ruc rfc rif rtn cuit nif cif fein tributaria",
    ),
    (
        IdentifierKind::Registration,
        "registration regnumber registry register registered company business enterprise mercantil gazette uscc usccc \
         cr incorporation commerce duns",
    ),
    (
        IdentifierKind::Other,
        "id no number identification license cedula curp dni nie ssn mmsi swift bic swiftbic bik sign code card document",
    ),
];

fn has_word(label: &str, words: &str) -> bool {
    let label = label.to_lowercase().replace(['.', '-'], "");
    let mut parts = label.split(|c: char| !c.is_alphanumeric());
    parts.any(|part| words.split(' ').any(|word| word == part))
}

/// Returns the kind of identifier indicated by a label such as "Tax ID No.".
pub(super) fn kind_of(label: &str) -> Option<IdentifierKind> {
    let kind = LABELS.iter().find(|(_, words)| has_word(label, words));
    kind.map(|(kind, _)| *kind).filter(|_| !is_non_identifier_label(label))
}

/// Returns whether `label` indicates something other than an identifier, such as a date or a website.
pub(super) fn is_non_identifier_label(label: &str) -> bool {
    has_word(label, NON_IDENTIFIER_LABELS)
}

/// Adds every identifier in the field `value` to `entry`.
pub(super) fn add_from_field(entry: &mut Entry, label: &str, value: &str) {
    let kind = match value.trim_start().starts_with("IMO") {
        true => IdentifierKind::Imo,
        false => kind_of(label).unwrap_or(IdentifierKind::Other),
    };
    // Unless the field is a list or a sentence, also treat it as a single code, such as "FN 100200 a". The code need
    // not contain digits, because a call sign or a bank identifier code (BIC) may have none.
    let is_description = |word: &str| word.contains(char::is_lowercase) && !word.contains(char::is_numeric);
    let code = value.split(" (").next().unwrap_or_default().split_whitespace();
    let code = Vec::from_iter(code.skip_while(|word| is_description(word)));
    let is_list = code
        .iter()
        .any(|word| word.contains([':', ';']) || word.ends_with(',') || *word == "-");
    let is_code = !is_list && code.iter().filter(|word| is_description(word)).count() <= 2;
    for number in is_code
        .then(|| code.concat())
        .into_iter()
        .chain(extract_identifiers(value))
    {
        if normalize_identifier(&number).len() >= MIN_LENGTH {
            entry.add_identifier(kind, &number);
        }
    }
}

/// Adds the seven-digit numbers that closely follow the word "IMO" in a remark.
pub(super) fn add_imo_numbers(entry: &mut Entry, remark: &str) {
    for after in remark.split("IMO").skip(1) {
        let mut words = after
            .split(|c: char| !c.is_alphanumeric())
            .filter(|word| !word.is_empty())
            .take(3);
        if let Some(number) = words.find(|word| is_imo_number(word)) {
            entry.add_identifier(IdentifierKind::Imo, number);
        }
    }
}
