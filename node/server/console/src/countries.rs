//! Maps between country codes and their names. A message in `countries.ftl` has a country's name, and after semicolons
//! any other names that officers may type.

use any_ascii::any_ascii;

use crate::language::{Language, language, say, translate_code};

/// Iterates over each country's code and its names in every language, starting with the user's.
fn countries() -> impl Iterator<Item = (&'static str, String)> {
    let others = Language::all().filter(|other| *other != language());
    let languages = std::iter::once(language()).chain(others);
    languages.flat_map(|language| language.texts_with_prefix("country-name-".to_owned()))
}

/// Returns the country's name in the user's language.
pub(crate) fn name(code: &str) -> Option<String> {
    let names = translate_code("country-name", code, "")?;
    names.split(';').next().map(str::to_owned)
}

/// Parses a list of country names or codes into codes. The error is a user-facing message.
pub(crate) fn parse_list(list: &str) -> Result<Vec<String>, String> {
    let mut codes = Vec::new();
    for item in list.split([',', ';']).map(str::trim).filter(|item| !item.is_empty()) {
        match parse_country(item) {
            Some(code) => codes.push(code),
            None => {
                let two_letter_codes = item
                    .split_whitespace()
                    .map(|word| parse_country(word).filter(|_| word.len() == 2));
                codes.extend(
                    two_letter_codes
                        .collect::<Option<Vec<_>>>()
                        .ok_or_else(|| say!("country-unknown", text = item))?,
                );
            }
        }
    }
    Ok(codes)
}

/// Parses a country name or code. Accepts any two letters as a code, because declarations also use unassigned codes.
fn parse_country(text: &str) -> Option<String> {
    let normalize = |name: &str| {
        let name = any_ascii(name)
            .to_lowercase()
            .replace('&', "and")
            .replace("saint ", "st");
        name.replace(|character: char| !character.is_ascii_alphanumeric(), "")
    };
    // "CU BA" is two codes (Cuba and Bosnia), not the name "Cuba".
    if text.contains(' ') && text.split_whitespace().all(|word| word.len() == 2) {
        return None;
    }
    let wanted = normalize(text);
    let matched_by_name = countries().find(|(_, names)| names.split(';').any(|name| normalize(name) == wanted));
    let is_code = text.len() == 2 && text.bytes().all(|byte| byte.is_ascii_alphabetic());
    matched_by_name
        .map(|(code, _)| code)
        .or(is_code.then_some(text))
        .map(str::to_ascii_uppercase)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_names_and_codes_and_rejects_typos() {
        let parsed = parse_list("Ecuador, costa rica; Türkei, cote d'ivoire, UK, cu ba").unwrap();
        assert_eq!(parsed, ["EC", "CR", "TR", "CI", "GB", "CU", "BA"]);
        assert_eq!(parse_list("Pays-Bas, Alemania").unwrap(), ["NL", "DE"]);
        assert_eq!(name("GB").unwrap(), "United Kingdom");
        assert_eq!(crate::language::in_german(|| name("TR")).unwrap(), "Türkei");
        assert!(parse_list("EC, Equador").unwrap_err().contains("Equador"));
    }
}
