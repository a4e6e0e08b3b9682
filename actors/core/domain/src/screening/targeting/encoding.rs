//! Canonical bytes of a condition: a `u32` length, then the tree in prefix order with one tag byte for each node.
//!
//! [`Expr`] does not implement [`Canonical`], so a tree cannot be decoded without the limits and the type check.

use super::{Condition, DEPTH_MAX, Expr, InvalidCondition, MAX_ENCODED_BYTES};
use crate::base::codec::{Canonical, CodecError, Reader, put_len};

const ERROR_CONTEXT: &str = "targeting condition";

impl Canonical for Condition {
    fn put(&self, out: &mut Vec<u8>) {
        let tree = tree_bytes(&self.0);
        put_len(tree.len(), out);
        out.extend_from_slice(&tree);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let len = u32::take(from)? as usize;
        if len > MAX_ENCODED_BYTES {
            return Err(invalid(InvalidCondition::TooLarge));
        }
        let mut tree = Reader::new(from.take(len, ERROR_CONTEXT)?);
        let expr = decode_expr(&mut tree, 1)?;
        match tree.remaining() {
            0 => Self::new(expr).map_err(invalid),
            count => Err(CodecError::Trailing { count }),
        }
    }
}

fn invalid(error: InvalidCondition) -> CodecError {
    CodecError::Invalid {
        what: ERROR_CONTEXT,
        why: error.to_string(),
    }
}

/// Encodes a tree. The caller must have checked its depth.
pub(super) fn tree_bytes(expr: &Expr) -> Vec<u8> {
    let mut out = Vec::new();
    encode_expr(expr, &mut out);
    out
}

fn encode_expr(expr: &Expr, out: &mut Vec<u8>) {
    fn tagged(tag: u8, value: &impl Canonical, out: &mut Vec<u8>) {
        out.push(tag);
        value.put(out);
    }
    fn operands(tag: u8, operands: &[Expr], out: &mut Vec<u8>) {
        out.push(tag);
        put_len(operands.len(), out);
        operands.iter().for_each(|child| encode_expr(child, out));
    }
    match expr {
        Expr::Bool(value) => tagged(1, value, out),
        Expr::Int(value) => tagged(2, value, out),
        Expr::String(value) => tagged(3, value, out),
        Expr::Field(field) => tagged(4, field, out),
        Expr::Has(field) => tagged(5, field, out),
        Expr::Finding(code) => tagged(6, code, out),
        Expr::GoodsCount => out.push(7),
        Expr::SealCount => out.push(8),
        Expr::Unary(op, operand) => {
            tagged(9, op, out);
            encode_expr(operand, out);
        }
        Expr::Binary(op, left, right) => {
            tagged(10, op, out);
            encode_expr(left, out);
            encode_expr(right, out);
        }
        Expr::InInts(operand, list) => {
            out.push(11);
            encode_expr(operand, out);
            list.put(out);
        }
        Expr::InStrings(operand, list) => {
            out.push(12);
            encode_expr(operand, out);
            list.put(out);
        }
        Expr::And(all) => operands(13, all, out),
        Expr::Or(any) => operands(14, any, out),
        Expr::Goods(quantifier, predicate) => {
            tagged(15, quantifier, out);
            encode_expr(predicate, out);
        }
    }
}

fn decode_expr(from: &mut Reader<'_>, depth: usize) -> Result<Expr, CodecError> {
    if depth > DEPTH_MAX {
        return Err(invalid(InvalidCondition::TooDeep));
    }
    let operand = |from: &mut Reader<'_>| decode_expr(from, depth + 1).map(Box::new);
    let operands = |from: &mut Reader<'_>| -> Result<Vec<Expr>, CodecError> {
        (0..u32::take(from)?).map(|_| decode_expr(from, depth + 1)).collect()
    };
    Ok(match u8::take(from)? {
        1 => Expr::Bool(Canonical::take(from)?),
        2 => Expr::Int(Canonical::take(from)?),
        3 => Expr::String(Canonical::take(from)?),
        4 => Expr::Field(Canonical::take(from)?),
        5 => Expr::Has(Canonical::take(from)?),
        6 => Expr::Finding(Canonical::take(from)?),
        7 => Expr::GoodsCount,
        8 => Expr::SealCount,
        9 => Expr::Unary(Canonical::take(from)?, operand(from)?),
        10 => Expr::Binary(Canonical::take(from)?, operand(from)?, operand(from)?),
        11 => Expr::InInts(operand(from)?, Canonical::take(from)?),
        12 => Expr::InStrings(operand(from)?, Canonical::take(from)?),
        13 => Expr::And(operands(from)?),
        14 => Expr::Or(operands(from)?),
        15 => Expr::Goods(Canonical::take(from)?, operand(from)?),
        tag => {
            return Err(CodecError::UnknownTag {
                what: ERROR_CONTEXT,
                tag,
            });
        }
    })
}
