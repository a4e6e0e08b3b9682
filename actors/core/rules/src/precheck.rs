//! A linear scan of the source before it is parsed.
//!
//! The scan limits length and nesting, rejects input that would trigger the CEL lexer's error recovery, and gives
//! common mistakes a clearer message than the parser would.

use crate::error::CompileError;

/// The maximum length of a rule, in bytes.
pub const SOURCE_MAX: usize = 4096;
/// The maximum nesting depth of parentheses and square brackets.
pub const BRACKETS_MAX: usize = 12;

/// A byte offset and a message.
type Problem = (usize, String);

pub(crate) fn check(source: &str) -> Result<(), CompileError> {
    scan(source).map_err(|(offset, message)| CompileError::at(source, offset, message))
}

fn scan(source: &str) -> Result<(), Problem> {
    if source.len() > SOURCE_MAX {
        let message = format!(
            "the rule has {} bytes and the limit is {SOURCE_MAX}; split it into several rules",
            source.len()
        );
        return Err((0, message));
    }
    let mut open_brackets: Vec<(usize, char)> = Vec::new();
    let mut last_token_first_char = None;
    let mut position = 0;
    while let Some(c) = source[position..].chars().next() {
        let rest = &source[position..];
        let reject = |message: &str| Err((position, message.to_owned()));
        if c.is_ascii_whitespace() {
            position += 1;
            continue;
        }
        if rest.starts_with("//") {
            position += rest.find('\n').unwrap_or(rest.len());
            continue;
        }
        let is_two_char_operator = ["&&", "||", "==", "!=", "<=", ">="]
            .iter()
            .any(|op| rest.starts_with(op));
        position += match c {
            _ if is_two_char_operator => 2,
            '"' | '\'' => scan_string(rest, c).map_err(|(offset, message)| (position + offset, message))?,
            'a'..='z' | 'A'..='Z' | '0'..='9' | '_' => {
                scan_word(rest).map_err(|message| (position, message.to_owned()))?
            }
            '(' | '[' if open_brackets.len() == BRACKETS_MAX => {
                return reject(&format!("brackets are nested more than {BRACKETS_MAX} levels deep"));
            }
            '(' | '[' => {
                open_brackets.push((position, c));
                1
            }
            ')' | ']' => match (open_brackets.pop(), c) {
                (Some((_, '(')), ')') | (Some((_, '[')), ']') => 1,
                _ => return reject(&format!("`{c}` has no matching opening bracket")),
            },
            '<' if rest.starts_with("<>") => return reject("write `!=` instead of `<>`"),
            '!' | '<' | '>' | '+' | '-' | '*' | '/' | '%' | '.' | ',' => 1,
            '=' => return reject("write `==` to compare"),
            '&' => return reject("write `&&` for \"and\""),
            '|' => return reject("write `||` for \"or\""),
            '{' | '}' => return reject("maps and messages are not supported; write a list as `[\"CO\", \"EC\"]`"),
            '?' | ':' => return reject("the conditional operator `? :` is not supported; use `&&` and `||`"),
            '‘' | '’' | '“' | '”' | '„' | '`' => {
                return reject("write strings in straight quotes: \"...\" or '...'");
            }
            _ => return reject(&format!("unexpected character {c:?} (U+{:04X})", u32::from(c))),
        };
        last_token_first_char = Some(c);
    }
    match (open_brackets.pop(), last_token_first_char) {
        (Some((position, c)), _) => Err((position, format!("`{c}` is not closed"))),
        (None, None) => Err((0, "the rule is empty".to_owned())),
        (None, Some(_)) => Ok(()),
    }
}

/// Returns the length of the identifier or number at the start of `rest`, in bytes.
fn scan_word(rest: &str) -> Result<usize, &'static str> {
    let len = rest
        .find(|c: char| !c.is_ascii_alphanumeric() && c != '_')
        .unwrap_or(rest.len());
    let (word, after) = rest.split_at(len);
    match word.to_ascii_lowercase().as_str() {
        "and" => Err("write `&&` instead of `and`"),
        "or" => Err("write `||` instead of `or`"),
        "not" => Err("write `!(...)` instead of `not`"),
        // An `r` or `b` before a quote starts a raw string or a byte string. Check the word's last letter rather than
        // the whole word, because the lexer also accepts that prefix right after a number, as in `1r"..."`.
        lower if after.starts_with(['"', '\'']) && lower.ends_with(['r', 'b']) => {
            Err("raw strings and bytes are not supported; write a plain string")
        }
        _ => Ok(len),
    }
}

/// Returns the length of the string literal at the start of `rest` in bytes, including the quotes.
fn scan_string(rest: &str, quote: char) -> Result<usize, Problem> {
    if rest.starts_with("\"\"\"") || rest.starts_with("'''") {
        return Err((0, "triple-quoted strings are not supported".to_owned()));
    }
    let mut chars = rest.char_indices().skip(1);
    while let Some((at, c)) = chars.next() {
        match c {
            _ if c == quote => return Ok(at + 1),
            '\n' | '\r' => break,
            '\\' => {
                let valid = match chars.next().map(|(_, escaped)| escaped) {
                    Some('\\' | '"' | '\'' | 'n' | 'r' | 't') => true,
                    Some('u') => (0..4).all(|_| chars.next().is_some_and(|(_, digit)| digit.is_ascii_hexdigit())),
                    _ => false,
                };
                if !valid {
                    let message = r#"unsupported escape sequence; use \\, \", \', \n, \r, \t or \uXXXX"#;
                    return Err((at, message.to_owned()));
                }
            }
            _ => {}
        }
    }
    Err((0, "the string is not closed on this line".to_owned()))
}
