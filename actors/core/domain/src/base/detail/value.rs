//! The typed arguments of a detail.

use std::fmt::Display;
use std::str::FromStr;

use smol_str::{ToSmolStr, format_smolstr};

use super::{Detail, SHORT_MAX, boundary_from};
use crate::base::text::Text;

/// The value of an argument.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Value {
    /// A name, a keyword or quoted input. It is never translated.
    Text(Text),
    /// A count or a measurement.
    Number(Number),
    /// A yes-or-no fact.
    Flag(bool),
    /// A phrase with its own catalogue entry.
    Detail(Detail),
    /// Several values. An absent optional value is an empty list.
    List {
        /// The punctuation between the items.
        separator: Text,
        /// The items.
        items: Vec<Value>,
    },
}

/// An exact decimal number, such as `21`, `0.30` or `+4.5`. It keeps its precision and sign, and needs no float.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Number(Text);

impl Number {
    /// Accepts digits with an optional sign and fraction.
    pub fn new(text: &str) -> Option<Self> {
        let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
        let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
        (text.len() <= SHORT_MAX && unsigned.splitn(2, '.').all(is_digits)).then(|| Self(text.into()))
    }

    /// Returns the number with a decimal point and without grouping.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Value {
    /// Creates a number from its decimal form. Anything else, such as `NaN`, becomes text.
    pub fn number(value: impl Display) -> Self {
        let text = value.to_smolstr();
        Number::new(&text).map_or(Self::Text(text), Self::Number)
    }

    /// Creates a number from a float, rounded to `places` decimal places.
    pub fn fixed(value: impl Display, places: usize) -> Self {
        Self::number(format_smolstr!("{value:.places$}"))
    }

    /// Like [`Self::fixed`], but a positive number has a plus sign.
    pub fn signed(value: impl Display, places: usize) -> Self {
        Self::number(format_smolstr!("{value:+.places$}"))
    }

    /// Creates a list.
    pub fn list<T: ToValue>(separator: &'static str, items: impl IntoIterator<Item = T>) -> Self {
        Self::List {
            separator: Text::new_static(separator),
            items: items.into_iter().map(|item| item.to_value()).collect(),
        }
    }

    /// Creates a comma-separated list of names or keywords.
    pub fn names<T: Display>(items: impl IntoIterator<Item = T>) -> Self {
        Self::list(", ", items.into_iter().map(|item| item.to_smolstr()))
    }

    /// Returns the text, if this is one.
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Returns the number, if this is one and `T` can hold it.
    pub fn as_number<T: FromStr>(&self) -> Option<T> {
        match self {
            Self::Number(number) => number.0.parse().ok(),
            _ => None,
        }
    }

    /// Returns the nested detail, if this is one.
    pub fn as_detail(&self) -> Option<&Detail> {
        match self {
            Self::Detail(detail) => Some(detail),
            _ => None,
        }
    }

    /// Returns the items of a list. Other values have none.
    pub fn items(&self) -> &[Self] {
        match self {
            Self::List { items, .. } => items,
            _ => &[],
        }
    }

    pub(super) fn find_by(&self, matches: &dyn Fn(&Detail) -> bool) -> Option<&Detail> {
        match self {
            Self::Detail(detail) => detail.find_by(matches),
            other => other.items().iter().find_map(|item| item.find_by(matches)),
        }
    }

    pub(super) fn shorten_texts(&mut self, len: usize) {
        match self {
            Self::Text(text) if text.len() > len => *text = text[..boundary_from(text, len)].into(),
            Self::Detail(detail) => detail.shorten_texts(len),
            Self::List { items, .. } => items.iter_mut().for_each(|item| item.shorten_texts(len)),
            Self::Text(_) | Self::Number(_) | Self::Flag(_) => {}
        }
    }

    pub(super) fn depth(&self) -> usize {
        match self {
            Self::Detail(detail) => detail.depth(),
            Self::List { items, .. } => 1 + items.iter().map(Self::depth).max().unwrap_or(0),
            Self::Text(_) | Self::Number(_) | Self::Flag(_) => 0,
        }
    }
}

/// A type that has its own kind of [`Value`].
pub trait ToValue {
    /// Returns the value.
    fn to_value(&self) -> Value;
}

macro_rules! to_value {
    ($($($type:ty),+ => $convert:expr;)*) => {$($(
        impl ToValue for $type {
            fn to_value(&self) -> Value {
                let convert: fn(&Self) -> Value = $convert;
                convert(self)
            }
        }
    )+)*};
}

to_value! {
    u8, u16, u32, u64, u128, usize, i16, i32, i64, i128 => |number| Value::number(number);
    str, String, Text => |text| Value::Text(Text::new(text));
    bool => |flag| Value::Flag(*flag);
    Detail => |detail| Value::Detail(detail.clone());
    Value => Value::clone;
}

impl<T: ToValue + ?Sized> ToValue for &T {
    fn to_value(&self) -> Value {
        (**self).to_value()
    }
}

impl<T: ToValue> ToValue for Option<T> {
    fn to_value(&self) -> Value {
        self.as_ref()
            .map_or_else(|| Value::list("", None::<Value>), T::to_value)
    }
}

/// An argument of `detail!`. Rust prefers the inherent `value` method where it applies, and otherwise uses that of
/// [`DisplayArgument`].
pub struct Argument<'a, T: ?Sized>(pub &'a T);

impl<T: ToValue + ?Sized> Argument<'_, T> {
    /// Returns the typed value.
    pub fn value(&self) -> Value {
        self.0.to_value()
    }
}

/// The fallback for an [`Argument`] whose type only implements `Display`.
pub trait DisplayArgument {
    /// Returns the value as text.
    fn value(&self) -> Value;
}

impl<T: Display + ?Sized> DisplayArgument for Argument<'_, T> {
    fn value(&self) -> Value {
        Value::Text(self.0.to_smolstr())
    }
}
