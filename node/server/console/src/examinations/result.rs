//! The form for the result of an examination, and for its correction.

use std::collections::BTreeSet;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::controls::{FormDraft, FormError, MAX_REASON_BYTES};
use crate::formatting::threat_family_label;
use crate::frame::Frame;
use crate::input_format::{format_decimal_field, parse_datetime_ms, parse_decimal};
use crate::language::say;

/// The API's limit on finds per record.
const MAX_FINDS: usize = 20;
/// The API's limit on a text field that is written to the log.
const MAX_TEXT_BYTES: usize = 512;
/// The API limits notes to 64 KiB. This many characters always fit, even at four bytes each.
const MAX_NOTES_CHARS: usize = 16_000;

const METHODS: [(&str, pb::ExaminationMethod); 5] = [
    ("tailgate", pb::ExaminationMethod::Tailgate),
    ("partial", pb::ExaminationMethod::Partial),
    ("full", pb::ExaminationMethod::Full),
    ("dog", pb::ExaminationMethod::Dog),
    ("sampling", pb::ExaminationMethod::Sampling),
];

const FAMILIES: [(&str, pb::ThreatFamily); 6] = [
    ("narcotics", pb::ThreatFamily::Narcotics),
    ("undeclared", pb::ThreatFamily::Undeclared),
    ("weapons", pb::ThreatFamily::Weapons),
    ("explosives", pb::ThreatFamily::Explosives),
    ("nuclear", pb::ThreatFamily::Nuclear),
    ("people", pb::ThreatFamily::People),
];

const SUBCATEGORIES: [(&str, pb::FindSubcategory); 3] = [
    ("tobacco", pb::FindSubcategory::Tobacco),
    ("counterfeits", pb::FindSubcategory::Counterfeits),
    ("undervaluation", pb::FindSubcategory::Undervaluation),
];

/// Prefixes the form value of a threat family defined by the port's policy.
const CUSTOM_PREFIX: &str = "custom:";

/// The form fields of a find. Each name is suffixed with the find's number, as in `goods-1`.
const FIND_FIELDS: [&str; 7] = ["family", "goods", "quantity", "unit", "value", "currency", "place"];

pub(super) fn method_label(method: pb::ExaminationMethod) -> String {
    match method {
        pb::ExaminationMethod::Tailgate => say!("exams-tailgate"),
        pb::ExaminationMethod::Partial => say!("exams-partial"),
        pb::ExaminationMethod::Full => say!("exams-full"),
        pb::ExaminationMethod::Dog => say!("exams-dog"),
        pb::ExaminationMethod::Sampling => say!("exams-sampling"),
        pb::ExaminationMethod::Unspecified => String::new(),
    }
}

pub(super) fn subcategory_label(subcategory: pb::FindSubcategory) -> Option<String> {
    match subcategory {
        pb::FindSubcategory::Tobacco => Some(say!("find-tobacco")),
        pb::FindSubcategory::Counterfeits => Some(say!("find-counterfeits")),
        pb::FindSubcategory::Undervaluation => Some(say!("find-undervaluation")),
        pb::FindSubcategory::Unspecified => None,
    }
}

fn keyword_for<T: PartialEq>(table: &[(&str, T)], value: &T) -> String {
    let found = table.iter().find(|(_, candidate)| candidate == value);
    found.map(|(keyword, _)| (*keyword).to_owned()).unwrap_or_default()
}

fn parse_keyword<T: Copy>(table: &[(&str, T)], keyword: &str) -> Option<T> {
    table
        .iter()
        .find(|(candidate, _)| *candidate == keyword)
        .map(|(_, value)| *value)
}

/// Returns a correction draft, prefilled from the record that it replaces.
pub(super) fn correction_draft(result: &pb::ExaminationResult) -> FormDraft {
    let found = if result.nothing_found { "no" } else { "yes" };
    let fields = [
        ("method", keyword_for(&METHODS, &result.method())),
        ("found", found.to_owned()),
        ("finds", result.finds.len().to_string()),
        (
            "minutes",
            result.minutes.map(|minutes| minutes.to_string()).unwrap_or_default(),
        ),
        ("seal", result.new_seal.clone().unwrap_or_default()),
        ("notes", result.notes.clone()),
    ];
    let mut fields = fields.map(|(name, value)| (name.to_owned(), value)).to_vec();
    for (name, charge) in [("duty", &result.duty), ("fines", &result.fines)] {
        if let Some(amount) = charge.as_ref().filter(|amount| amount.hundredths > 0) {
            let value = format_decimal_field(amount.hundredths.unsigned_abs(), 2);
            fields.push((name.to_owned(), value));
            fields.push((format!("{name}-currency"), amount.currency.clone()));
        }
    }
    for (number, find) in (1..).zip(&result.finds) {
        let value = find.value.as_ref();
        let values = [
            match find.custom_family.as_str() {
                "" if find.subcategory != 0 => keyword_for(&SUBCATEGORIES, &find.subcategory()),
                "" => keyword_for(&FAMILIES, &find.family()),
                name => format!("{CUSTOM_PREFIX}{name}"),
            },
            find.goods.clone(),
            find.quantity_thousandths
                .map(|quantity| format_decimal_field(quantity, 3))
                .unwrap_or_default(),
            find.unit.clone(),
            value
                .map(|value| format_decimal_field(value.hundredths.unsigned_abs(), 2))
                .unwrap_or_default(),
            value.map(|value| value.currency.clone()).unwrap_or_default(),
            find.hiding_place.clone(),
        ];
        fields.extend(FIND_FIELDS.iter().map(|name| format!("{name}-{number}")).zip(values));
    }
    FormDraft::new(fields)
}

/// Returns the number of find rows to show.
fn row_count(draft: &FormDraft) -> usize {
    let rows = draft.get("finds").parse().unwrap_or(1_usize).clamp(1, MAX_FINDS);
    (rows + usize::from(wants_another_find(draft))).min(MAX_FINDS)
}

pub(super) fn wants_another_find(draft: &FormDraft) -> bool {
    !draft.get("another").is_empty()
}

/// Renders the form. `custom_families` lists the active policy's custom threat families.
pub(super) fn form(
    frame: &Frame,
    inspection: u64,
    draft: &FormDraft,
    custom_families: &[String],
    is_correction: bool,
) -> Markup {
    let (action, rows) = (format!("/examinations/{inspection}"), row_count(draft));
    let submit = if is_correction {
        say!("exams-record-correction")
    } else {
        say!("exams-record")
    };
    let choice = |name: &str, value: &str, label: &str| {
        html! { label { input type="radio" name=(name) value=(value) checked[draft.get(name) == value] required; span { (label) } } }
    };
    html! {
        form.stacked #result method="post" action=(format!("{action}#result")) {
            // Pressing Enter in a field triggers the form's first submit button. Without this hidden one, that would be
            // the button that adds a find.
            input.vh type="submit" tabindex="-1" aria-hidden="true";
            (draft.error_and_request_id())
            input type="hidden" name="finds" value=(rows);
            fieldset.choose {
                legend { (say!("exams-method")) }
                @for (value, variant) in METHODS { (choice("method", value, &method_label(variant))) }
            }
            fieldset.choose {
                legend { (say!("exams-result")) }
                (choice("found", "no", &say!("exams-nothing-found")))
                (choice("found", "yes", &say!("exams-found")))
            }
            div.finds.stacked {
                @for number in 1..=rows { (find_fieldset(draft, number, custom_families)) }
                @if rows < MAX_FINDS {
                    div { button name="another" value="1" formnovalidate formaction=(format!("{action}#find-{}", rows + 1)) { (say!("find-add")) } }
                }
                div.halves {
                    (draft.number_input("duty", &say!("exams-duty"), "0.01"))
                    (draft.text_input("duty-currency", &say!("exams-duty-currency"), 3, false))
                    (draft.number_input("fines", &say!("exams-fines"), "0.01"))
                    (draft.text_input("fines-currency", &say!("exams-fines-currency"), 3, false))
                }
            }
            div.halves {
                (draft.text_input("seal", &say!("exams-new-seal"), MAX_TEXT_BYTES, false))
                (draft.number_input("minutes", &say!("exams-minutes"), "1"))
            }
            label {
                span { @if is_correction { (say!("exams-time-if-changed")) } @else { (say!("exams-time-if-earlier")) } }
                input type="datetime-local" name="at" value=(draft.get("at"));
            }
            (draft.text_area("notes", &say!("exams-notes-label"), MAX_NOTES_CHARS, false))
            @if is_correction {
                input type="hidden" name="corrects" value="1";
                (draft.text_input("correction", &say!("exams-correction-reason"), MAX_REASON_BYTES, true))
            }
            (frame.name_field())
            p.caution.upload-first { (say!("photo-upload-first")) }
            button.go { (submit) }
            p.s.m { (say!("exams-recording-means")) }
        }
    }
}

fn find_fieldset(draft: &FormDraft, number: usize, custom_families: &[String]) -> Markup {
    let name = |field: &str| format!("{field}-{number}");
    // When correcting a find, still offer its family even if the policy has dropped it.
    let current_family = draft.get(&name("family")).strip_prefix(CUSTOM_PREFIX);
    let custom_families: BTreeSet<&str> = custom_families
        .iter()
        .map(String::as_str)
        .chain(current_family)
        .collect();
    let keywords: Vec<_> = custom_families
        .iter()
        .map(|item| format!("{CUSTOM_PREFIX}{item}"))
        .collect();
    let mut families = vec![("", say!("input-choose"))];
    families.extend(FAMILIES.map(|(keyword, item)| (keyword, threat_family_label(item))));
    families.extend(SUBCATEGORIES.map(|(keyword, item)| (keyword, subcategory_label(item).unwrap_or_default())));
    families.extend(
        keywords
            .iter()
            .map(String::as_str)
            .zip(custom_families.into_iter().map(str::to_owned)),
    );
    html! {
        fieldset.stacked.one-find id=(name("find")) {
            legend { (say!("find-number", number = number)) }
            (draft.select(&name("family"), &say!("find-category"), &families))
            (draft.text_input(&name("goods"), &say!("find-goods"), MAX_TEXT_BYTES, false))
            div.halves {
                (draft.number_input(&name("quantity"), &say!("find-quantity"), "0.001"))
                (draft.text_input(&name("unit"), &say!("find-unit"), MAX_TEXT_BYTES, false))
                (draft.number_input(&name("value"), &say!("find-value"), "0.01"))
                (draft.text_input(&name("currency"), &say!("find-currency"), 3, false))
            }
            (draft.text_input(&name("place"), &say!("find-place"), MAX_TEXT_BYTES, false))
        }
    }
}

/// Parses the form into a result and, for a correction, its reason.
pub(super) fn parse_form(draft: &FormDraft) -> Result<(pb::ExaminationResult, Option<String>), FormError> {
    let method =
        parse_keyword(&METHODS, draft.get("method")).ok_or_else(|| FormError::Input(say!("exams-no-method")))?;
    let mut finds = Vec::new();
    let is_correction = !draft.get("corrects").is_empty();
    let (mut duty, mut fines) = (None, None);
    // A correction to "nothing found" discards the prefilled finds and amounts.
    if !is_correction || draft.get("found") != "no" {
        duty = Some(parse_charge(draft, "duty", &say!("exams-duty"))?);
        fines = Some(parse_charge(draft, "fines", &say!("exams-fines"))?);
        for number in 1..=MAX_FINDS {
            finds.extend(parse_find(draft, number)?);
        }
    }
    let nothing_found = match (draft.get("found"), finds.is_empty()) {
        ("no", true) => true,
        ("yes", false) => false,
        ("no", false) => return Err(FormError::Input(say!("exams-finds-contradict"))),
        ("yes", true) => return Err(FormError::Input(say!("exams-finds-missing"))),
        _ => return Err(FormError::Input(say!("exams-no-result"))),
    };
    let result = pb::ExaminationResult {
        method: method.into(),
        examined_at_ms: draft.parse_optional("at", parse_datetime_ms, || say!("exams-no-time"))?,
        minutes: draft.parse_optional("minutes", |text| text.parse().ok(), || say!("exams-no-minutes"))?,
        finds,
        nothing_found,
        // Always sent, so that a correction can remove the seal.
        new_seal: Some(draft.get("seal").to_owned()),
        notes: draft.get_multiline("notes"),
        duty,
        fines,
    };
    let correction = is_correction.then(|| draft.get("correction").to_owned());
    Ok((result, correction))
}

/// Parses the duty or the fines. An empty field gives 0, so that a correction can remove the amount.
fn parse_charge(draft: &FormDraft, name: &str, label: &str) -> Result<pb::Amount, FormError> {
    let currency = draft.get(&format!("{name}-currency")).to_ascii_uppercase();
    let hundredths = match draft.get(name) {
        "" => Some(0),
        text => parse_decimal(text, 2).and_then(|value| i64::try_from(value).ok()),
    };
    let hundredths = hundredths.filter(|value| *value == 0 || is_currency_code(&currency));
    let hundredths = hundredths.ok_or_else(|| FormError::Input(say!("exams-charge-invalid", field = label)))?;
    Ok(pb::Amount { hundredths, currency })
}

fn is_currency_code(text: &str) -> bool {
    text.len() == 3 && text.bytes().all(|byte| byte.is_ascii_alphabetic())
}

/// Parses one find. Returns `None` if all its fields are empty.
fn parse_find(draft: &FormDraft, number: usize) -> Result<Option<pb::ExaminationFind>, FormError> {
    let name = |field: &str| format!("{field}-{number}");
    let texts = FIND_FIELDS.map(|field| draft.get(&name(field)));
    if texts.iter().all(|text| text.is_empty()) {
        return Ok(None);
    }
    let [family, goods, quantity, unit, value, currency, place] = texts;
    let custom = family.strip_prefix(CUSTOM_PREFIX);
    let subcategory = parse_keyword(&SUBCATEGORIES, family);
    let family = parse_keyword(&FAMILIES, family)
        .or(subcategory.map(|_| pb::ThreatFamily::Undeclared))
        .or(custom.map(|_| pb::ThreatFamily::Custom));
    let Some(family) = family.filter(|_| !goods.is_empty()) else {
        return Err(FormError::Input(say!("find-incomplete", number = number)));
    };
    if quantity.is_empty() != unit.is_empty() {
        return Err(FormError::Input(say!("find-quantity-and-unit", number = number)));
    }
    if value.is_empty() != currency.is_empty() || !(currency.is_empty() || is_currency_code(currency)) {
        return Err(FormError::Input(say!("find-value-and-currency", number = number)));
    }
    let amount = |field: &str, places: u32| {
        let error_message = || {
            say!(
                "find-no-number",
                number = number,
                text = draft.get(&name(field)),
                places = places
            )
        };
        let parse = |text: &str| i64::try_from(parse_decimal(text, places)?).ok();
        draft.parse_optional(&name(field), parse, error_message)
    };
    Ok(Some(pb::ExaminationFind {
        family: family.into(),
        goods: goods.to_owned(),
        quantity_thousandths: amount("quantity", 3)?.map(i64::unsigned_abs),
        unit: unit.to_owned(),
        value: amount("value", 2)?.map(|hundredths| pb::Amount {
            hundredths,
            currency: currency.to_ascii_uppercase(),
        }),
        hiding_place: place.to_owned(),
        custom_family: custom.unwrap_or_default().to_owned(),
        subcategory: subcategory.unwrap_or_default().into(),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controls::draft;

    const FORM_WITH_FIND: [(&str, &str); 8] = [
        ("method", "full"),
        ("found", "yes"),
        ("family-2", "narcotics"),
        ("goods-2", "cocaine"),
        ("quantity-2", "12.5"),
        ("unit-2", "kg"),
        ("value-2", "4000"),
        ("currency-2", "eur"),
    ];

    fn error_with(changes: &[(&str, &str)]) -> String {
        let fields = [changes, &FORM_WITH_FIND[..]].concat();
        parse_form(&draft(&fields)).err().unwrap().render().into_string()
    }

    #[test]
    fn prefilled_form_round_trips() {
        let (result, correction) = parse_form(&draft(&FORM_WITH_FIND)).ok().unwrap();
        let [find] = &result.finds[..] else {
            panic!("{result:?}")
        };
        assert_eq!((find.quantity_thousandths, correction), (Some(12_500), None));
        let value = find.value.as_ref().unwrap();
        assert_eq!((value.hundredths, &*value.currency), (400_000, "EUR"));
        assert_eq!(parse_form(&correction_draft(&result)).ok().unwrap().0, result);
        let (custom, _) = parse_form(&draft(&[&[("family-2", "custom:ivory")], &FORM_WITH_FIND[..]].concat()))
            .ok()
            .unwrap();
        assert_eq!(custom.finds[0].custom_family, "ivory");
        assert_eq!(parse_form(&correction_draft(&custom)).ok().unwrap().0, custom);
    }

    #[test]
    fn invalid_forms_get_specific_errors() {
        assert!(error_with(&[("found", "no")]).contains("Clear its fields"));
        assert!(error_with(&[("goods-2", "")]).contains("Find 2: choose a category"));
        assert!(error_with(&[("unit-2", "")]).contains("both a quantity and a unit"));
        assert!(error_with(&[("currency-2", "€")]).contains("three-letter"));
        assert!(error_with(&[("quantity-2", "1,200")]).contains("1,200"));
        assert!(error_with(&[("minutes", "-5")]).contains("minutes"));
    }

    #[test]
    fn a_correction_to_nothing_found_withdraws_the_finds() {
        let changes = [("found", "no"), ("corrects", "1"), ("correction", "flour")];
        let (result, correction) = parse_form(&draft(&[&changes[..], &FORM_WITH_FIND].concat()))
            .ok()
            .unwrap();
        assert!(result.nothing_found && result.finds.is_empty());
        assert_eq!(correction.as_deref(), Some("flour"));
    }

    #[test]
    fn the_form_grows_by_one_find_up_to_the_limit() {
        let rows_after_adding = |finds: &str| row_count(&draft(&[("finds", finds), ("another", "1")]));
        assert_eq!(
            [
                rows_after_adding("1"),
                rows_after_adding("20"),
                rows_after_adding("18446744073709551615")
            ],
            [2, 20, 20]
        );
    }

    #[test]
    fn records_tobacco_with_its_duty_and_asks_for_the_currency() {
        let changes = [("family-2", "tobacco"), ("duty", "1250.5"), ("duty-currency", "xof")];
        let fields = [&changes[..], &FORM_WITH_FIND[..]].concat();
        let (result, _) = parse_form(&draft(&fields)).ok().unwrap();
        assert_eq!(
            (result.finds[0].family(), result.finds[0].subcategory()),
            (pb::ThreatFamily::Undeclared, pb::FindSubcategory::Tobacco)
        );
        let duty = result.duty.as_ref().unwrap();
        assert_eq!((duty.hundredths, &*duty.currency), (125_050, "XOF"));
        assert_eq!(parse_form(&correction_draft(&result)).ok().unwrap().0, result);
        assert!(error_with(&[("fines", "500")]).contains("three-letter"));
    }
}
