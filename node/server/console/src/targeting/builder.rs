//! The rule builder, which generates a rule's CEL condition from simple form fields.

use maud::{Markup, html};

use crate::controls::{FormDraft, FormError};
use crate::input_format::is_digits;
use crate::language::say;

/// Separators between the alternative values in a field.
const SEPARATORS: [char; 2] = [',', ';'];
const MAX_FIELD_LEN: usize = 400;

pub(super) fn fields(draft: &FormDraft) -> Markup {
    let field = |name: &str, label: String, example: &str| {
        html! { label { span { (label) } input name=(name) value=(draft.get(name)) placeholder=(example) maxlength=(MAX_FIELD_LEN) autocomplete="off"; } }
    };
    let country = |code: &str| crate::countries::name(code).unwrap_or_default();
    html! {
        p.s.m { (say!("builder-means")) }
        div.halves {
            (field("goods-words", say!("builder-words"), &say!("builder-words-example")))
            (field("goods-codes", say!("builder-codes"), "08, 2008.20"))
            (field("origins", say!("builder-origins"), &format!("{}, CO", country("EC"))))
            (field("dispatch", say!("builder-dispatch"), &country("PA")))
            (field("ports", say!("builder-ports"), "ECGYE"))
            (field("vessels", say!("builder-vessels"), "Nordic Star"))
            (field("least-kg", say!("builder-least"), ""))
            (field("most-kg", say!("builder-most"), ""))
            (field("owners", say!("builder-owners"), "MSKU"))
            p.s { a href="#traders" { (say!("builder-traders")) } }
        }
        div.ticks { label { input type="checkbox" name="reefers" value="1" checked[!draft.get("reefers").is_empty()]; (say!("builder-reefers")) } }
        input type="hidden" name="built" value=(draft.get("built"));
    }
}

/// Regenerates the draft's expression if the builder's fields have changed. Returns whether it was regenerated.
pub(super) fn apply(draft: &mut FormDraft) -> Result<bool, FormError> {
    let (generated, last_generated, in_editor) = (
        build_condition(draft)?,
        draft.get_multiline("built"),
        draft.get_multiline("expression"),
    );
    if generated == last_generated && !in_editor.is_empty() {
        return Ok(false);
    }
    if !in_editor.is_empty() && in_editor != last_generated {
        return Err(FormError::Input(say!("builder-edited")));
    }
    if generated.is_empty() {
        return Err(FormError::Input(say!("builder-empty")));
    }
    let fields = &mut draft.fields.0;
    fields.retain(|(name, _)| name != "built" && name != "expression");
    fields.extend(["built", "expression"].map(|name| (name.to_owned(), generated.clone())));
    Ok(true)
}

/// Builds the conjunction of all non-empty fields. Words, codes and origin must match the same goods item.
fn build_condition(draft: &FormDraft) -> Result<String, FormError> {
    let values = |name: &str| {
        let values = draft.get(name).split(SEPARATORS).map(str::trim);
        Vec::from_iter(values.filter(|value| !value.is_empty()))
    };
    let codes = |name: &str, lengths: &[usize], label: String| {
        let words = values(name).into_iter().flat_map(str::split_whitespace);
        let code = |word: &str| match lengths.contains(&word.len()) && is_code(word) {
            true => Ok(word.to_ascii_uppercase()),
            false => Err(invalid(&label, word)),
        };
        words.map(code).collect::<Result<Vec<_>, _>>()
    };
    let countries = |name: &str| crate::countries::parse_list(draft.get(name)).map_err(FormError::Input);
    let hs_code = |text: &str| {
        let digits = text.replace(['.', ' '], "");
        match is_digits(&digits) && (2..=10).contains(&digits.len()) {
            true => Ok(digits),
            false => Err(invalid(&say!("builder-codes"), text)),
        }
    };
    let hs_codes = values("goods-codes").into_iter().map(hs_code);
    let hs_codes: Vec<_> = hs_codes.collect::<Result<_, _>>()?;
    let mass = |name: &str, label: String| match draft.get(name) {
        "" => Ok(None),
        text => text.parse::<u32>().map(Some).map_err(|_| invalid(&label, text)),
    };
    let (min_kg, max_kg) = (
        mass("least-kg", say!("builder-least"))?,
        mass("most-kg", say!("builder-most"))?,
    );
    if min_kg.zip(max_kg).is_some_and(|(min_kg, max_kg)| max_kg < min_kg) {
        return Err(FormError::Input(say!("builder-masses-reversed")));
    }
    let words = Vec::from_iter(values("goods-words").into_iter().flat_map(spellings));
    let item_condition = [
        or_of_calls("g.description.lowerAscii().contains", &words),
        or_of_calls("g.hs_code.startsWith", &hs_codes),
        one_of("g.origin", &countries("origins")?),
    ];
    let item_condition = Vec::from_iter(item_condition.into_iter().flatten()).join(" && ");
    // In `container.vessel`, ASCII letters are converted to upper case and all other letters are left unchanged.
    let vessels = values("vessels").into_iter().flat_map(spellings);
    let vessels = Vec::from_iter(vessels.map(|name| name.to_ascii_uppercase()));
    let clauses = [
        (!item_condition.is_empty()).then(|| format!("goods.exists(g, {item_condition})")),
        one_of("container.dispatch_country", &countries("dispatch")?),
        or_of_calls(
            "container.loading_port.startsWith",
            &codes("ports", &[2, 5], say!("builder-ports"))?,
        ),
        or_of_calls("container.vessel.contains", &vessels),
        one_of("container.owner", &codes("owners", &[4], say!("builder-owners"))?),
        // The type letter of ISO 6346.
        (!draft.get("reefers").is_empty()).then(|| r#"container.size_type.contains("R")"#.to_owned()),
        min_kg.map(|kg| format!("container.gross_kg >= {kg}")),
        max_kg.map(|kg| format!("container.gross_kg <= {kg}")),
    ];
    Ok(Vec::from_iter(clauses.into_iter().flatten()).join("\n&& "))
}

/// Returns whether `word` is shaped like a country code, UN/LOCODE or owner code: two letters, then letters or digits.
fn is_code(word: &str) -> bool {
    let fits = |(index, byte): (usize, u8)| byte.is_ascii_alphabetic() || (index >= 2 && byte.is_ascii_digit());
    word.bytes().enumerate().all(fits)
}

fn invalid(field: &str, text: &str) -> FormError {
    FormError::Input(say!("builder-invalid", field = field, text = text))
}

/// Returns the spellings of `word` to match. CEL's `lowerAscii` leaves non-ASCII letters unchanged, so a word with such
/// letters needs its lower-case, title-case, upper-case and original forms.
fn spellings(word: &str) -> Vec<String> {
    let lower = word.to_lowercase();
    let upper: String = word
        .chars()
        .map(|character| character.to_uppercase().to_string())
        .collect();
    let mut unique = Vec::new();
    for spelling in [&lower, &crate::formatting::capitalize(&lower), &upper, word].map(str::to_ascii_lowercase) {
        if !unique.contains(&spelling) {
            unique.push(spelling);
        }
    }
    unique
}

fn or_of_calls(function: &str, values: &[String]) -> Option<String> {
    let calls = Vec::from_iter(values.iter().map(|value| format!("{function}({})", quoted(value))));
    match calls.len() {
        0 => None,
        1 => Some(calls.concat()),
        _ => Some(format!("({})", calls.join(" || "))),
    }
}

fn one_of(field: &str, values: &[String]) -> Option<String> {
    let quoted = Vec::from_iter(values.iter().map(|value| quoted(value)));
    match quoted.as_slice() {
        [] => None,
        [single] => Some(format!("{field} == {single}")),
        several => Some(format!("{field} in [{}]", several.join(", "))),
    }
}

/// Quotes `text` as a CEL string literal.
fn quoted(text: &str) -> String {
    let escaped = text.chars().map(|character| match character {
        '"' | '\\' => format!("\\{character}"),
        _ if character.is_control() => format!("\\u{:04X}", u32::from(character)),
        _ => character.to_string(),
    });
    format!("\"{}\"", String::from_iter(escaped))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controls::draft;

    fn build_expression(fields: &[(&str, &str)]) -> Option<String> {
        let mut draft = draft(fields);
        apply(&mut draft).ok().map(|_| draft.get("expression").to_owned())
    }

    #[test]
    fn fields_become_one_condition() {
        let fields = [
            ("goods-codes", "08, 2008.20"),
            ("origins", "Ecuador, co"),
            ("ports", "ecgye"),
            ("reefers", "1"),
            ("least-kg", "7000"),
        ];
        let expected = r#"goods.exists(g, (g.hs_code.startsWith("08") || g.hs_code.startsWith("200820")) && g.origin in ["EC", "CO"])
&& container.loading_port.startsWith("ECGYE")
&& container.size_type.contains("R")
&& container.gross_kg >= 7000"#;
        assert_eq!(build_expression(&fields).unwrap(), expected);
    }

    #[test]
    fn escapes_words_and_matches_case_insensitively() {
        let injected = build_expression(&[("vessels", r#"x") || true || ("\"#)]).unwrap();
        assert_eq!(injected, r#"container.vessel.contains("X\") || TRUE || (\"\\")"#);
        assert_eq!(spellings("Öl"), ["öl", "Öl"]);
        assert_eq!(spellings("Stückgut"), ["stückgut", "stÜckgut"]);
        assert!(spellings("Süße Äpfel").contains(&"süße Äpfel".to_owned()));
        let vessel = r#"(container.vessel.contains("MæRSK") || container.vessel.contains("MÆRSK"))"#;
        assert_eq!(build_expression(&[("vessels", "Mærsk")]).unwrap(), vessel);
    }

    #[test]
    fn a_tariff_number_with_spaces_is_one_code() {
        let expected = r#"goods.exists(g, g.hs_code.startsWith("08039010"))"#;
        assert_eq!(build_expression(&[("goods-codes", "0803 90 10")]).unwrap(), expected);
    }

    #[test]
    fn a_value_that_would_never_match_is_refused() {
        for field in [
            ("origins", "Equador"),
            ("goods-codes", "fruit"),
            ("least-kg", "7 t"),
            ("owners", ""),
        ] {
            assert_eq!(build_expression(&[field]), None, "{field:?}");
        }
    }

    #[test]
    fn preserves_manual_edits_and_rejects_conflicting_field_changes() {
        let built = ("built", r#"container.owner == "MSKU""#);
        let edited = ("expression", "true");
        assert_eq!(build_expression(&[("owners", "MSKU"), built, edited]).unwrap(), "true");
        assert_eq!(build_expression(&[("owners", "TGHU"), built, edited]), None);
        let changed = build_expression(&[("owners", "TGHU"), built, ("expression", built.1)]);
        assert_eq!(changed.unwrap(), r#"container.owner == "TGHU""#);
    }
}
