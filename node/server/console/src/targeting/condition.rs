//! Describes a rule's CEL condition in natural language. Supports the builder's output and other simple comparisons.
//! Other conditions are shown only as code.

use crate::countries;
use crate::language::{say, translate_code};

/// More deeply nested conditions are easier to read as code.
const MAX_DEPTH: usize = 12;

/// Describes the condition. Returns `None` if any part of it is unsupported.
pub(super) fn describe_condition(expression: &str) -> Option<String> {
    // Private-use characters that temporarily replace the builder's two escape sequences.
    const BACKSLASH: &str = "\u{E001}";
    const QUOTE: &str = "\u{E002}";
    let text = expression.replace("\\\\", BACKSLASH).replace("\\\"", QUOTE);
    // Give up on any other escape sequence, on comments and on triple quotes. The code below can then assume that a
    // quotation mark always opens or closes a string.
    if ["\\", "//", "\"\"\"", "'''"].iter().any(|token| text.contains(token)) {
        return None;
    }
    Some(describe(&text, "", 0)?.replace(BACKSLASH, "\\").replace(QUOTE, "\""))
}

/// Describes a subexpression. `item` is the variable of the enclosing loop over the goods.
fn describe(text: &str, item: &str, depth: usize) -> Option<String> {
    let text = text.trim();
    if depth > MAX_DEPTH {
        return None;
    }
    let describe_nested = |text: &str| describe(text, item, depth + 1);
    for (operator, word) in [("||", say!("condition-or")), ("&&", say!("condition-and"))] {
        let parts = split_top_level(text, operator)?;
        if parts.len() > 1 {
            let describe_part = |part: &&str| match split_top_level(part, "&&")?.len() {
                1 => describe_nested(part),
                _ => Some(format!("({})", describe_nested(part)?)),
            };
            return Some(
                parts
                    .iter()
                    .map(describe_part)
                    .collect::<Option<Vec<_>>>()?
                    .join(&format!(" {word} ")),
            );
        }
    }
    let comparisons = [
        ("==", "is"),
        ("!=", "not"),
        (">=", "least"),
        ("<=", "most"),
        (">", "above"),
        ("<", "below"),
        (" in ", "is"),
    ];
    for (operator, relation) in comparisons {
        if let [left, right] = split_top_level(text, operator)?[..] {
            return describe_comparison(left, relation, right, item);
        }
    }
    if let Some(negated) = text.strip_prefix('!') {
        return Some(say!("condition-not", condition = describe_nested(negated)?));
    }
    let Some(call) = text.strip_suffix(')') else {
        return field_label(text, item);
    };
    match call.split_once('(')? {
        ("", enclosed) => Some(format!("({})", describe_nested(enclosed)?)),
        (function @ ("goods.exists" | "goods.all"), arguments) if item.is_empty() => {
            let (variable, body) = arguments.split_once(',')?;
            let condition = describe(body, variable.trim(), depth + 1)?;
            Some(say!(
                "condition-goods",
                how = function.trim_start_matches("goods."),
                condition = condition
            ))
        }
        _ => ["contains", "startsWith", "endsWith"].iter().find_map(|relation| {
            let (subject, value) = call.split_once(&format!(".{relation}("))?;
            describe_comparison(subject, relation, value, item)
        }),
    }
}

fn describe_comparison(left: &str, relation: &str, right: &str, item: &str) -> Option<String> {
    let (left, right) = (left.trim(), right.trim());
    let is_country = ["is", "not"].contains(&relation) && (left.ends_with(".origin") || left.ends_with("_country"));
    let value = |text: &str| {
        let text = text.trim();
        if text.parse::<i64>().is_ok() {
            return Some(text.to_owned());
        }
        let quote = text
            .chars()
            .next()
            .filter(|character| ['"', '\''].contains(character))?;
        let text = text[1..].strip_suffix(quote).filter(|text| !text.contains(quote))?;
        let country = countries::name(text).filter(|_| is_country);
        Some(country.unwrap_or_else(|| say!("condition-text", text = text)))
    };
    let list = right
        .strip_prefix('[')
        .and_then(|list| list.strip_suffix(']'))
        .filter(|_| relation == "is");
    let values: Vec<_> = split_top_level(list.unwrap_or(right), ",")?
        .into_iter()
        .map(value)
        .collect::<Option<_>>()?;
    let relation = if values.len() > 1 { "among" } else { relation };
    Some(say!(
        "condition-comparison",
        field = field_label(left, item)?,
        how = relation,
        value = values.join(", ")
    ))
}

fn field_label(path: &str, item: &str) -> Option<String> {
    let name = match path.trim_end_matches(".lowerAscii()").split_once('.') {
        Some((owner, name)) if owner == item => format!("item-{name}"),
        Some(("container", name)) => name.to_owned(),
        Some(_) => return None,
        None => format!("count-{}", path.strip_prefix("size(")?.strip_suffix(')')?),
    };
    translate_code("condition-field", &name, "")
}

/// Splits at separators outside strings and brackets. Returns `None` if quotes or brackets are unbalanced.
fn split_top_level<'a>(text: &'a str, separator: &str) -> Option<Vec<&'a str>> {
    let (mut parts, mut start, mut depth, mut quote) = (Vec::new(), 0, 0_usize, None);
    for (offset, character) in text.char_indices() {
        match (quote, character) {
            (Some(open), _) => quote = (character != open).then_some(open),
            (None, '"' | '\'') => quote = Some(character),
            (None, '(' | '[') => depth += 1,
            (None, ')' | ']') => depth = depth.checked_sub(1)?,
            _ if depth == 0 && offset >= start && text[offset..].starts_with(separator) => {
                parts.push(&text[start..offset]);
                start = offset + separator.len();
            }
            _ => {}
        }
    }
    parts.push(&text[start..]);
    (depth == 0 && quote.is_none()).then_some(parts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn describes_only_fully_supported_conditions() {
        let built = r#"goods.exists(g, g.description.lowerAscii().contains("a && b") && g.origin in ["EC", "CO"])
            && container.gross_kg >= 7000 || !container.empty"#;
        assert_eq!(
            describe_condition(built).unwrap(),
            "(for some goods item [description contains “a && b” and origin is one of Ecuador, Colombia] and cargo mass in kg \
             is at least 7000) or not [declared empty]"
        );
        assert_eq!(
            describe_condition(r#"container.vessel == "6\" \\""#).unwrap(),
            "vessel name is “6\" \\”"
        );
        let german = crate::language::in_german(|| describe_condition("container.dispatch_country != 'CO'"));
        assert_eq!(german.unwrap(), "Versandland ist nicht Kolumbien");
        for unsupported in [
            "container.empty && container.gross_kg > 2 * 5",
            "container.empty ? true : false",
            "size(seals) == 0 // x",
            "(",
            "é'",
        ] {
            assert_eq!(describe_condition(unsupported), None, "{unsupported}");
        }
    }
}
