//! Validates one configuration layer against the schema, checking key names, value types and ranges.

use crate::error::Problem;
use crate::suggest::unknown_key;
use crate::table::{Kind, Table, join_path};
use crate::tree::{Field, Fields, LocatedValue, Value};

/// Validates a table recursively. Invalid entries are reported in `problems` and omitted from the result.
pub(crate) fn check_table(table: &'static Table, path: &str, fields: Fields, problems: &mut Vec<Problem>) -> Fields {
    let mut checked = Fields::new();
    for (name, field) in fields {
        match table.key(&name) {
            None => problems.push(unknown_key(table, path, &name, &field.key_origin, &[])),
            Some(key) => {
                if let Some(value) = check_value(key.kind, &join_path(path, &name), field.value, problems) {
                    checked.insert(
                        name,
                        Field {
                            key_origin: field.key_origin,
                            value,
                        },
                    );
                }
            }
        }
    }
    checked
}

fn check_value(kind: Kind, path: &str, located: LocatedValue, problems: &mut Vec<Problem>) -> Option<LocatedValue> {
    let LocatedValue { value, origin } = located;
    let value = match (kind, value) {
        (Kind::Text, Value::Text(text)) if !text.trim().is_empty() => Value::Text(text),
        (Kind::Word(words), Value::Text(text)) if words.contains(&text.as_str()) => Value::Text(text),
        (Kind::Bool, Value::Bool(value)) => Value::Bool(value),
        (Kind::Integer(min, max), Value::Integer(number)) if (min..=max).contains(&number) => Value::Integer(number),
        (Kind::PositiveNumber(max), Value::Float(number)) if number > 0.0 && number <= max => Value::Float(number),
        (Kind::PositiveNumber(max), Value::Integer(number)) if number > 0 && number as f64 <= max => {
            Value::Float(number as f64)
        }
        (Kind::PositiveIntegers, Value::List(items)) => {
            let numbers = items.into_iter().enumerate();
            let item_kind = Kind::Integer(1, i64::MAX);
            Value::List(
                numbers
                    .filter_map(|(i, item)| check_value(item_kind, &item_path(path, i), item, problems))
                    .collect(),
            )
        }
        (Kind::Texts, Value::List(items)) => {
            let texts = items.into_iter().enumerate();
            Value::List(
                texts
                    .filter_map(|(i, item)| check_value(Kind::Text, &item_path(path, i), item, problems))
                    .collect(),
            )
        }
        (Kind::Table(table), Value::Table(fields)) => Value::Table(check_table(table, path, fields, problems)),
        (Kind::Tables(table), Value::List(items)) => {
            let tables = items.into_iter().enumerate();
            let item_kind = Kind::Table(table);
            Value::List(
                tables
                    .filter_map(|(i, item)| check_value(item_kind, &item_path(path, i), item, problems))
                    .collect(),
            )
        }
        (kind, value) => {
            let mut message = format!("expected {}", kind.describe());
            if !has_expected_type(kind, &value) {
                message = format!("{message}, found {}", value.type_name());
            }
            if let (Kind::Tables(table), Value::Table(_)) = (kind, &value) {
                message = format!("{message}: write {}", table.display_name());
            }
            problems.push(Problem {
                origin: Some(origin),
                key: path.to_owned(),
                value: Some(value.to_truncated_string()),
                what: message,
            });
            return None;
        }
    };
    Some(LocatedValue { value, origin })
}

/// Returns whether `value` has the type that `kind` expects, regardless of its range.
fn has_expected_type(kind: Kind, value: &Value) -> bool {
    matches!(
        (kind, value),
        (Kind::Text | Kind::Word(_), Value::Text(_))
            | (Kind::Integer(..), Value::Integer(_))
            | (Kind::PositiveNumber(_), Value::Integer(_) | Value::Float(_))
    )
}

/// Returns the key path of a list item.
pub(crate) fn item_path(path: &str, index: usize) -> String {
    format!("{path}[{index}]")
}
