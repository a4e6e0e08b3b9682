//! Conditions of targeting rules: typed expressions over a container's declared data.
//!
//! The `portcullis-rules` crate compiles a subset of the Common Expression Language (CEL) into a [`Condition`]. This
//! module holds everything that must give the same result on every node: the type rules, the canonical encoding and the
//! evaluation.

mod encoding;
mod evaluate;
mod expr;
mod field;
mod registry;
mod urgency;

use thiserror::Error;

pub use self::evaluate::{Evaluation, STEPS_MAX, Unknown};
pub use self::expr::{BinaryOp, Expr, Quantifier, Type, UnaryOp};
pub use self::field::{Field, VISIBLE_FINDINGS};
pub use self::registry::{
    ACTIVE_RULES_MAX, Action, ApprovalRequest, DrawKey, LISTS_MAX, ListVersion, RuleRecord, RuleSpec, WatchList,
};
pub(crate) use self::urgency::AppliedUrgency;
pub use self::urgency::{DUE_WITHIN_RANGE_MS, Urgency};
use crate::screening::inspection::Inspection;

/// The maximum depth of a condition's expression tree.
pub const DEPTH_MAX: usize = 32;
/// The maximum size of an encoded tree, in bytes.
pub const MAX_ENCODED_BYTES: usize = 16 * 1024;

/// A boolean expression that is well typed and within the limits. Constructing and decoding both check this.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Condition(Expr);

impl Condition {
    /// Checks an expression.
    ///
    /// # Errors
    /// Returns the first violated rule or limit.
    pub fn new(expr: Expr) -> Result<Self, InvalidCondition> {
        if expr.check(1, false)? != Type::Bool {
            return Err(InvalidCondition::Type);
        }
        if encoding::tree_bytes(&expr).len() > MAX_ENCODED_BYTES {
            return Err(InvalidCondition::TooLarge);
        }
        Ok(Self(expr))
    }

    /// The checked expression.
    pub fn expr(&self) -> &Expr {
        &self.0
    }

    pub(crate) fn min_version(&self) -> crate::base::version::Version {
        self.0.min_version()
    }

    /// Evaluates the condition on the current declaration of an inspection, in at most [`STEPS_MAX`] steps. Unless it
    /// matches, a second evaluation lets `contains` find words of a description that are broken over lines.
    pub fn evaluate(&self, inspection: &Inspection) -> Evaluation {
        let literal = self.evaluate_literally(inspection);
        let may_be_broken = literal != Evaluation::Match && !self.0.description_terms().is_empty();
        match may_be_broken.then(|| evaluate::evaluate(&self.0, inspection, true)) {
            Some(Evaluation::Match) => Evaluation::Match,
            _ => literal,
        }
    }

    /// Evaluates the condition without allowing for line breaks in descriptions.
    pub fn evaluate_literally(&self, inspection: &Inspection) -> Evaluation {
        evaluate::evaluate(&self.0, inspection, false)
    }
}

/// Why an expression is not a valid [`Condition`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum InvalidCondition {
    /// The tree has more than [`DEPTH_MAX`] levels.
    #[error("the condition is nested more than {DEPTH_MAX} levels deep")]
    TooDeep,
    /// The encoded tree is larger than [`MAX_ENCODED_BYTES`].
    #[error("the compiled condition is larger than {MAX_ENCODED_BYTES} bytes")]
    TooLarge,
    /// An operand has the wrong type, or the result is not boolean.
    #[error("an operand or the result has the wrong type")]
    Type,
    /// A loop over the goods contains another one.
    #[error("loops over the goods cannot be nested")]
    NestedLoop,
    /// A field of a goods item is used outside a loop over the goods.
    #[error("the field {} is used outside a loop over the goods", .0.name())]
    OutsideLoop(Field),
    /// The finding code is not in [`VISIBLE_FINDINGS`].
    #[error("rules cannot test the finding {0}")]
    HiddenFinding(crate::base::finding::FindingCode),
    /// A list of values is empty or not strictly ascending, or `And` or `Or` has fewer than two operands.
    #[error("a list is too short or not in ascending order")]
    List,
}
