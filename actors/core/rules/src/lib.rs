//! Compiles targeting rules, written in a typed subset of CEL, to a [`Condition`]. The language is documented in
//! `docs/reference/rule-language.md`.
//!
//! Start with `compile`, which checks input limits (`precheck`), parses the text and type-checks the tree
//! (`translate`).
//!
//! The `cel` crate is used only for parsing, because its interpreter is not deterministic and has no type checking or
//! step budget. Conditions are evaluated by [`portcullis_domain::targeting`].
//!
//! ```
//! assert!(portcullis_rules::compile("goods.exists(g, g.hs_code.startsWith('93'))").is_ok());
//! let error = portcullis_rules::compile("container.gros_kg > 20000").unwrap_err();
//! assert!(error.message.contains("did you mean `container.gross_kg`?"));
//! ```

mod error;
mod names;
mod precheck;
mod translate;

use cel::parser::{ParseErrors, Parser};
use portcullis_domain::targeting::{Condition, DEPTH_MAX};

pub use crate::error::CompileError;
pub use crate::names::{FieldInfo, fields};
pub use crate::precheck::{BRACKETS_MAX, SOURCE_MAX};

/// Compiles the text of a rule.
///
/// # Errors
/// Returns the first problem with its position: a syntax error, an unknown name, a type mismatch, a part of CEL that rules
/// do not support, or an exceeded limit.
pub fn compile(source: &str) -> Result<Condition, CompileError> {
    precheck::check(source)?;
    let (tree, positions) = Parser::new()
        .max_recursion_depth(DEPTH_MAX as u16)
        // Only the first error is reported.
        .error_recovery_limit(1)
        .parse_with_source_info(source)
        .map_err(|errors| syntax_error(source, &errors))?;
    translate::condition(source, &positions, &tree)
}

/// Converts the parser's first error to a readable message. The original text lists grammar tokens.
fn syntax_error(source: &str, errors: &ParseErrors) -> CompileError {
    let Some(error) = errors.errors.iter().find(|error| error.pos.0 > 0) else {
        return CompileError::at(source, 0, "syntax error");
    };
    let [line, column] = [error.pos.0, error.pos.1].map(|number| usize::try_from(number).unwrap_or(1).max(1));
    let line_start: usize = source.split_inclusive('\n').take(line - 1).map(str::len).sum();
    // The parser reports columns in characters, except for macro errors, where it uses bytes.
    let in_macro = error.msg.contains("has()") || error.msg.contains("simple name");
    let offset = match in_macro {
        true => Some(column - 1),
        false => source[line_start..].char_indices().nth(column - 1).map(|(at, _)| at),
    };
    let offset = offset.map_or(source.len(), |offset| line_start + offset);
    let rest = source.get(offset..).unwrap_or_default();
    let message = match error.msg.as_str() {
        text if text.starts_with("Recursion limit") => translate::too_deep_message(),
        text if text.starts_with("invalid int") => "the integer does not fit into 64 bits".to_owned(),
        text if text.starts_with("invalid string") => "the string has an invalid escape sequence".to_owned(),
        text if text.starts_with("invalid argument to has") => {
            "has() takes a field, as in `has(container.gross_kg)`; for a list, write `size(goods) > 0`".to_owned()
        }
        text if !text.starts_with("Syntax error") => text.to_owned(),
        _ => match rest.split_whitespace().next() {
            None => "syntax error: the rule ends in the middle of an expression".to_owned(),
            Some(word) => format!("syntax error at `{}`", word.chars().take(20).collect::<String>()),
        },
    };
    CompileError::at(source, offset, message)
}
