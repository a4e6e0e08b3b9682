//! Schema types that describe the config file's tables and keys.

use serde::de::DeserializeOwned;

/// The upper limit for timer settings: one hour. No timer of the cluster should be longer, so the limit catches a value
/// in the wrong unit.
pub(crate) const TIMER_MAX_MS: i64 = 3_600_000;

/// The schema of a TOML table.
#[derive(Debug)]
pub(crate) struct Table {
    /// The TOML header, such as `[raft]` or `[[lanes.devices]]`; empty for the root table.
    pub(crate) heading: &'static str,
    /// The description in the configuration reference.
    pub(crate) about: &'static str,
    pub(crate) keys: &'static [Key],
}

/// The schema of one key in a table.
#[derive(Debug)]
pub(crate) struct Key {
    pub(crate) name: &'static str,
    pub(crate) kind: Kind,
    pub(crate) preset: Preset,
    /// The description in the configuration reference, including the reason for the default.
    pub(crate) about: &'static str,
}

/// The type and range of a value.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Kind {
    /// A non-empty string.
    Text,
    /// One of the listed strings.
    Word(&'static [&'static str]),
    /// True or false.
    Bool,
    /// An integer in this inclusive range.
    Integer(i64, i64),
    /// A positive number with the given inclusive maximum.
    PositiveNumber(f64),
    /// A list of positive integers.
    PositiveIntegers,
    /// A list of non-empty strings.
    Texts,
    /// A table.
    Table(&'static Table),
    /// A list of tables.
    Tables(&'static Table),
}

/// The default of a key.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Preset {
    /// No default: the key must be set.
    Required,
    /// No default: the key is optional. The string documents the effect of omitting it.
    Absent(&'static str),
    /// The default value, in TOML syntax.
    Value(&'static str),
}

impl Table {
    /// Looks up a key by name.
    pub(crate) fn key(&self, name: &str) -> Option<&'static Key> {
        self.keys.iter().find(|key| key.name == name)
    }

    /// Returns the table's path without list indices, such as `lanes.devices`; empty for the root table.
    pub(crate) fn path(&self) -> &'static str {
        self.heading.trim_matches(['[', ']'])
    }

    /// Deserializes the table with every key at its default. Panics if the table has a required key.
    pub(crate) fn defaults<Shape: DeserializeOwned>(&self) -> Shape {
        let lines = self.keys.iter().filter_map(|key| match key.preset {
            Preset::Value(value) => Some(format!("{} = {value}\n", key.name)),
            Preset::Required | Preset::Absent(_) => None,
        });
        toml::from_str(&lines.collect::<String>()).expect("the defaults should deserialize")
    }

    /// Returns the table's name for messages and the configuration reference.
    pub(crate) fn display_name(&self) -> &'static str {
        match self.heading {
            "" => "the file",
            heading => heading,
        }
    }

    /// Returns this table and all nested tables, in file order.
    pub(crate) fn with_descendants(&'static self) -> Vec<&'static Self> {
        let children = self.keys.iter().filter_map(|key| match key.kind {
            Kind::Table(table) | Kind::Tables(table) => Some(table),
            _ => None,
        });
        std::iter::once(self)
            .chain(children.flat_map(Self::with_descendants))
            .collect()
    }

    /// Returns the dotted path of the key `name` in this table.
    pub(crate) fn path_of(&self, name: &str) -> String {
        join_path(self.path(), name)
    }
}

impl Kind {
    /// Describes the expected value, for messages and the configuration reference.
    pub(crate) fn describe(self) -> String {
        match self {
            Self::Text => "a non-empty string".to_owned(),
            Self::Word(words) => format!("one of {}", quoted_list(words)),
            Self::Bool => "true or false".to_owned(),
            Self::Integer(min, i64::MAX) => format!("an integer from {min}"),
            Self::Integer(min, max) => format!("an integer from {min} to {max}"),
            Self::PositiveNumber(max) => format!("a number above 0 and at most {max}"),
            Self::PositiveIntegers => "a list of integers from 1, such as [1, 2]".to_owned(),
            Self::Texts => "a list of strings, such as [\"127.0.0.1:7401\"]".to_owned(),
            Self::Table(_) => "a table".to_owned(),
            Self::Tables(_) => "a list of tables".to_owned(),
        }
    }
}

fn quoted_list(words: &[&str]) -> String {
    words
        .iter()
        .map(|word| format!("\"{word}\""))
        .collect::<Vec<_>>()
        .join(", ")
}

/// Appends a name to a dotted path.
pub(crate) fn join_path(path: &str, name: &str) -> String {
    if path.is_empty() {
        name.to_owned()
    } else {
        format!("{path}.{name}")
    }
}
