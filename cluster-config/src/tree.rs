//! A tree of TOML values, each annotated with its origin for error messages.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::origin::Origin;

/// A value and its origin.
#[derive(Debug, Clone)]
pub(crate) struct LocatedValue {
    pub(crate) value: Value,
    pub(crate) origin: Origin,
}

/// A TOML value. The parser limits the nesting depth.
#[derive(Debug, Clone)]
pub(crate) enum Value {
    Text(String),
    Integer(i64),
    Float(f64),
    Bool(bool),
    /// A date or a number beyond 64 bits, as (type description, source text). No key accepts such a value, so it is not
    /// parsed further.
    Other(&'static str, String),
    List(Vec<LocatedValue>),
    Table(Fields),
}

/// The entries of a table, by key.
pub(crate) type Fields = BTreeMap<String, Field>;

/// A table entry: the origin of the key, and the value.
#[derive(Debug, Clone)]
pub(crate) struct Field {
    pub(crate) key_origin: Origin,
    pub(crate) value: LocatedValue,
}

impl Value {
    /// Describes the value's type, for error messages.
    pub(crate) fn type_name(&self) -> &'static str {
        match self {
            Self::Text(_) => "a string",
            Self::Integer(_) => "an integer",
            Self::Float(_) => "a floating-point number",
            Self::Bool(_) => "a boolean",
            Self::Other(kind, _) => kind,
            Self::List(_) => "a list",
            Self::Table(_) => "a table",
        }
    }

    /// Formats the value, truncated to fit on one line of an error message.
    pub(crate) fn to_truncated_string(&self) -> String {
        const MAX_CHARS: usize = 60;
        let text = self.to_string();
        match text.char_indices().nth(MAX_CHARS) {
            Some((end, _)) => format!("{}...", &text[..end]),
            None => text,
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => write!(f, "{}", toml::Value::String(text.clone())),
            Self::Integer(number) => write!(f, "{number}"),
            Self::Float(number) => write!(f, "{number:?}"),
            Self::Bool(value) => write!(f, "{value}"),
            Self::Other(_, text) => f.write_str(text),
            Self::List(items) => {
                f.write_str("[")?;
                for (index, item) in items.iter().enumerate() {
                    write!(f, "{}{}", if index == 0 { "" } else { ", " }, item.value)?;
                }
                f.write_str("]")
            }
            Self::Table(fields) => {
                f.write_str("{")?;
                for (index, (key, field)) in fields.iter().enumerate() {
                    write!(
                        f,
                        "{}{key} = {}",
                        if index == 0 { " " } else { ", " },
                        field.value.value
                    )?;
                }
                f.write_str(" }")
            }
        }
    }
}

/// Converts a parsed table, annotating each key and value with its origin.
pub(crate) fn annotate_table(table: &DeTable<'_>, origin_of: &dyn Fn(Range<usize>) -> Origin) -> Fields {
    table
        .iter()
        .map(|(key, value)| {
            let field = Field {
                key_origin: origin_of(key.span()),
                value: annotate_value(value, origin_of),
            };
            (key.get_ref().to_string(), field)
        })
        .collect()
}

/// Converts a parsed value, annotating it and any nested values with their origins.
pub(crate) fn annotate_value(value: &Spanned<DeValue<'_>>, origin_of: &dyn Fn(Range<usize>) -> Origin) -> LocatedValue {
    let origin = origin_of(value.span());
    let value = match value.get_ref() {
        DeValue::String(text) => Value::Text(text.to_string()),
        DeValue::Integer(number) => match i64::from_str_radix(number.as_str(), number.radix()) {
            Ok(number) => Value::Integer(number),
            Err(_) => Value::Other("a number beyond 64 bits", number.to_string()),
        },
        DeValue::Float(number) => match number.as_str().parse() {
            Ok(number) => Value::Float(number),
            Err(_) => Value::Other("an invalid number", number.to_string()),
        },
        DeValue::Boolean(value) => Value::Bool(*value),
        DeValue::Datetime(date) => Value::Other("a date", date.to_string()),
        DeValue::Array(items) => Value::List(items.iter().map(|item| annotate_value(item, origin_of)).collect()),
        DeValue::Table(table) => Value::Table(annotate_table(table, origin_of)),
    };
    LocatedValue { value, origin }
}

/// Strips the origins from a table so that serde can deserialize it.
pub(crate) fn to_toml_table(fields: &Fields) -> toml::Table {
    fields
        .iter()
        .map(|(key, field)| (key.clone(), to_toml_value(&field.value.value)))
        .collect()
}

fn to_toml_value(value: &Value) -> toml::Value {
    match value {
        Value::Text(text) | Value::Other(_, text) => toml::Value::String(text.clone()),
        Value::Integer(number) => toml::Value::Integer(*number),
        Value::Float(number) => toml::Value::Float(*number),
        Value::Bool(value) => toml::Value::Boolean(*value),
        Value::List(items) => toml::Value::Array(items.iter().map(|item| to_toml_value(&item.value)).collect()),
        Value::Table(fields) => toml::Value::Table(to_toml_table(fields)),
    }
}
