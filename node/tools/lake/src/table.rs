//! Table schemas and values, limited to the types that all query engines read consistently.

use portcullis_domain::id::{Digest, EntryNo, Timestamp};

/// The end of the year 9999. Spark rejects a whole file if one timestamp overflows when converted to microseconds.
const MAX_TIMESTAMP_MS: u64 = 253_402_300_799_999;

/// The type of a column. Every column may be null.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Bool,
    /// A 64-bit integer. It is signed because Spark reads unsigned integers as decimals.
    Int,
    /// Milliseconds, UTC.
    Time,
    Text,
    Ints,
    Texts,
}

pub(crate) struct Table {
    /// The table's name, which is also its directory name.
    pub(crate) name: &'static str,
    pub(crate) columns: &'static [(&'static str, Kind)],
}

impl Table {
    /// Returns the value of `column` in `row`, or null if there is no such column.
    pub(crate) fn get<'a>(&self, row: &'a Row, column: &str) -> &'a Value {
        let index = self.columns.iter().position(|(name, _)| *name == column);
        index.and_then(|index| row.get(index)).unwrap_or(&Value::Null)
    }
}

pub(crate) type Row = Vec<Value>;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Value {
    Null,
    Bool(bool),
    Int(i64),
    Text(String),
    List(Vec<Value>),
}

impl Value {
    /// Builds a sorted list without duplicates or nulls.
    pub(crate) fn set(items: impl IntoIterator<Item = impl Into<Self>>) -> Self {
        let mut items: Vec<Self> = items.into_iter().map(Into::into).collect();
        items.retain(|item| *item != Self::Null);
        items.sort_unstable();
        items.dedup();
        Self::List(items)
    }

    pub(crate) fn number(&self) -> Option<u64> {
        match self {
            Self::Int(number) => u64::try_from(*number).ok(),
            _ => None,
        }
    }

    pub(crate) fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            _ => None,
        }
    }

    pub(crate) fn items(&self) -> &[Self] {
        match self {
            Self::List(items) => items,
            _ => &[],
        }
    }
}

macro_rules! conversions {
    ($($value:ident: $from:ty => $to:expr;)*) => {$(
        impl From<$from> for Value {
            fn from($value: $from) -> Self {
                $to
            }
        }
    )*};
}

conversions! {
    value: bool => Self::Bool(value);
    value: i32 => Self::Int(value.into());
    value: i64 => Self::Int(value);
    value: u32 => Self::Int(value.into());
    value: u64 => Self::Int(value.try_into().unwrap_or(i64::MAX));
    value: usize => Self::Int(value.try_into().unwrap_or(i64::MAX));
    value: &str => Self::Text(value.to_owned());
    value: String => Self::Text(value);
    value: Digest => Self::Text(value.to_string());
    value: EntryNo => value.0.into();
    value: Timestamp => value.0.min(MAX_TIMESTAMP_MS).into();
}

impl<T: Into<Self>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Null, Into::into)
    }
}

/// Defines a table's schema together with its row constructor, so that they cannot diverge.
macro_rules! table {
    (
        $table:ident = $name:literal, $visibility:vis fn $row:ident($($argument:ident: $type:ty),* $(,)?) {
            $($column:ident: $kind:ident = $value:expr;)*
        }
    ) => {
        pub(crate) const $table: $crate::table::Table = $crate::table::Table {
            name: $name,
            columns: &[$((stringify!($column), $crate::table::Kind::$kind)),*],
        };

        $visibility fn $row($($argument: $type),*) -> $crate::table::Row {
            vec![$($crate::table::Value::from($value)),*]
        }
    };
}

pub(crate) use table;
