//! The expression tree and its type rules.

use super::field::{Field, VISIBLE_FINDINGS};
use super::{DEPTH_MAX, InvalidCondition};
use crate::base::codec::canonical;
use crate::base::finding::FindingCode;
use crate::base::version::Version;

/// The type of an expression.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Type {
    /// True or false.
    Bool,
    /// A signed 64-bit integer.
    Int,
    /// Unicode text.
    String,
}

impl Type {
    /// Returns the type's name in CEL.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// An operation on one value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnaryOp {
    /// `!a`
    Not,
    /// `-a`
    Negate,
    /// `size(a)`: the number of Unicode code points.
    Size,
    /// `a.lowerAscii()`
    LowerAscii,
    /// `a in seals`
    InSeals,
    /// `a in bills`
    InBills,
}

canonical!(enum UnaryOp { 1 => Not, 2 => Negate, 3 => Size, 4 => LowerAscii, 5 => InSeals, 6 => InBills });

impl UnaryOp {
    /// The types of the operand and of the result.
    pub fn signature(self) -> (Type, Type) {
        match self {
            Self::Not => (Type::Bool, Type::Bool),
            Self::Negate => (Type::Int, Type::Int),
            Self::Size => (Type::String, Type::Int),
            Self::LowerAscii => (Type::String, Type::String),
            Self::InSeals | Self::InBills => (Type::String, Type::Bool),
        }
    }
}

/// An operation on two values of the same type. Strings are ordered by code point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BinaryOp {
    /// `a == b`
    Equal,
    /// `a != b`
    NotEqual,
    /// `a < b`
    Less,
    /// `a <= b`
    LessOrEqual,
    /// `a > b`
    Greater,
    /// `a >= b`
    GreaterOrEqual,
    /// `a + b`
    Add,
    /// `a - b`
    Subtract,
    /// `a * b`
    Multiply,
    /// `a / b`, rounded towards zero.
    Divide,
    /// `a % b`, with the sign of `a`.
    Remainder,
    /// `a.startsWith(b)`
    StartsWith,
    /// `a.endsWith(b)`
    EndsWith,
    /// `a.contains(b)`
    Contains,
}

canonical!(enum BinaryOp {
    1 => Equal, 2 => NotEqual, 3 => Less, 4 => LessOrEqual, 5 => Greater, 6 => GreaterOrEqual,
    7 => Add, 8 => Subtract, 9 => Multiply, 10 => Divide, 11 => Remainder,
    12 => StartsWith, 13 => EndsWith, 14 => Contains
});

impl BinaryOp {
    /// The types that both operands may have, and the type of the result.
    pub fn signature(self) -> (&'static [Type], Type) {
        match self {
            Self::Equal | Self::NotEqual => (&[Type::Int, Type::String, Type::Bool], Type::Bool),
            Self::Less | Self::LessOrEqual | Self::Greater | Self::GreaterOrEqual => {
                (&[Type::Int, Type::String], Type::Bool)
            }
            Self::Add | Self::Subtract | Self::Multiply | Self::Divide | Self::Remainder => (&[Type::Int], Type::Int),
            Self::StartsWith | Self::EndsWith | Self::Contains => (&[Type::String], Type::Bool),
        }
    }
}

/// How many goods items must satisfy a predicate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quantifier {
    /// At least one.
    Exists,
    /// All items.
    All,
}

canonical!(enum Quantifier { 1 => Exists, 2 => All });

/// An unchecked expression. [`Condition::new`](super::Condition::new) checks it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Expr {
    /// A boolean literal.
    Bool(bool),
    /// An integer literal.
    Int(i64),
    /// A string literal.
    String(String),
    /// The value of a field; unknown if it is not declared.
    Field(Field),
    /// Whether a field is declared.
    Has(Field),
    /// Whether the inspection has a finding with this code.
    Finding(FindingCode),
    /// The number of declared goods items.
    GoodsCount,
    /// The number of declared seals.
    SealCount,
    /// An operation on one value.
    Unary(UnaryOp, Box<Expr>),
    /// An operation on two values.
    Binary(BinaryOp, Box<Expr>, Box<Expr>),
    /// Whether an integer is in a strictly ascending list.
    InInts(Box<Expr>, Vec<i64>),
    /// Whether a string is in a strictly ascending list.
    InStrings(Box<Expr>, Vec<String>),
    /// False if any operand is false, even if another is unknown.
    And(Vec<Expr>),
    /// True if any operand is true, even if another is unknown.
    Or(Vec<Expr>),
    /// A predicate over the goods items, whose results are combined like `Or` for `Exists`, and like `And` for `All`.
    Goods(Quantifier, Box<Expr>),
}

impl Expr {
    /// Returns the lowest cluster version that supports this expression.
    pub(super) fn min_version(&self) -> Version {
        let required = match self {
            Self::Field(Field::Words) | Self::Has(Field::Words) => Some(Version::V7),
            Self::Field(field) | Self::Has(field) => field.is_routing_field().then_some(Version::V4),
            Self::Finding(code) => Some(code.min_version()),
            Self::Unary(UnaryOp::InBills, _) => Some(Version::V4),
            Self::Unary(_, operand)
            | Self::InInts(operand, _)
            | Self::InStrings(operand, _)
            | Self::Goods(_, operand) => Some(operand.min_version()),
            Self::Binary(_, left, right) => Some(left.min_version().max(right.min_version())),
            Self::And(operands) | Self::Or(operands) => operands.iter().map(Self::min_version).max(),
            Self::Bool(_) | Self::Int(_) | Self::String(_) | Self::GoodsCount | Self::SealCount => None,
        };
        required.unwrap_or(Version::V1)
    }

    /// Returns the strings that this expression compares with a goods description.
    pub fn description_terms(&self) -> Vec<&str> {
        match self {
            Self::Binary(_, left, right) => match (&**left, &**right) {
                (text, Self::String(term)) | (Self::String(term), text) if text.is_description() => vec![term],
                _ => [left.description_terms(), right.description_terms()].concat(),
            },
            Self::InStrings(text, terms) if text.is_description() => terms.iter().map(String::as_str).collect(),
            Self::Unary(_, operand) | Self::Goods(_, operand) => operand.description_terms(),
            Self::And(operands) | Self::Or(operands) => operands.iter().flat_map(Self::description_terms).collect(),
            _ => Vec::new(),
        }
    }

    pub(super) fn is_description(&self) -> bool {
        match self {
            Self::Unary(UnaryOp::LowerAscii, operand) => operand.is_description(),
            other => matches!(other, Self::Field(Field::Description | Field::Words)),
        }
    }

    /// Checks this subtree, whose root is at level `depth`, and returns its type.
    pub(super) fn check(&self, depth: usize, in_loop: bool) -> Result<Type, InvalidCondition> {
        if depth > DEPTH_MAX {
            return Err(InvalidCondition::TooDeep);
        }
        let expect_type =
            |operand: &Self, expected: Type, in_loop: bool| match operand.check(depth + 1, in_loop)? == expected {
                true => Ok(()),
                false => Err(InvalidCondition::Type),
            };
        match self {
            Self::Field(field) | Self::Has(field) if field.is_item_field() && !in_loop => {
                Err(InvalidCondition::OutsideLoop(*field))
            }
            Self::Finding(code) if !VISIBLE_FINDINGS.contains(code) => Err(InvalidCondition::HiddenFinding(*code)),
            Self::Bool(_) | Self::Has(_) | Self::Finding(_) => Ok(Type::Bool),
            Self::Int(_) | Self::GoodsCount | Self::SealCount => Ok(Type::Int),
            Self::String(_) => Ok(Type::String),
            Self::Field(field) => Ok(field.value_type()),
            Self::Unary(op, operand) => {
                let (expected, result) = op.signature();
                expect_type(operand, expected, in_loop).map(|()| result)
            }
            Self::Binary(op, left, right) => {
                let (allowed, result) = op.signature();
                let left_type = left.check(depth + 1, in_loop)?;
                if !allowed.contains(&left_type) {
                    return Err(InvalidCondition::Type);
                }
                expect_type(right, left_type, in_loop).map(|()| result)
            }
            Self::InInts(operand, list) => expect_type(operand, Type::Int, in_loop).and(check_list(list)),
            Self::InStrings(operand, list) => expect_type(operand, Type::String, in_loop).and(check_list(list)),
            Self::And(operands) | Self::Or(operands) if operands.len() < 2 => Err(InvalidCondition::List),
            Self::And(operands) | Self::Or(operands) => {
                operands
                    .iter()
                    .try_for_each(|operand| expect_type(operand, Type::Bool, in_loop))?;
                Ok(Type::Bool)
            }
            Self::Goods(..) if in_loop => Err(InvalidCondition::NestedLoop),
            Self::Goods(_, predicate) => expect_type(predicate, Type::Bool, true).map(|()| Type::Bool),
        }
    }
}

/// Checks that a list is non-empty and strictly ascending. That order gives each set one encoding, and allows a binary
/// search.
fn check_list<T: Ord>(list: &[T]) -> Result<Type, InvalidCondition> {
    match !list.is_empty() && list.is_sorted_by(|previous, next| previous < next) {
        true => Ok(Type::Bool),
        false => Err(InvalidCondition::List),
    }
}
