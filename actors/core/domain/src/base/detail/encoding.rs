//! The canonical encoding of details.
//!
//! A detail takes the place of a string. A verbatim text is encoded as that string, as before cluster version 7. A typed
//! detail starts with [`TYPED`], followed by its id and its named arguments.

use super::{Content, DEPTH_MAX, Detail, Number, Value, legacy};
use crate::base::codec::{Canonical, CodecError, Reader, put_len, put_text};
use crate::base::text::Text;

/// No string starts with this byte, because its length would be almost 4 GiB.
const TYPED: u8 = 0xff;

const TEXT: u8 = 1;
const NUMBER: u8 = 2;
const FLAG: u8 = 3;
const DETAIL: u8 = 4;
const LIST: u8 = 5;

impl Canonical for Detail {
    fn put(&self, out: &mut Vec<u8>) {
        match &*self.0 {
            Content::Verbatim(text) => put_text(text, out),
            Content::Typed { id, arguments } => {
                out.push(TYPED);
                put_short(id, out);
                out.push(arguments.len() as u8);
                for (name, value) in arguments {
                    put_short(name, out);
                    put_value(value, out);
                }
            }
        }
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        take_with_text_limit(from, usize::MAX)
    }
}

/// Decodes a detail whose sentence was cut at `text_max` bytes before cluster version 7.
pub(crate) fn take_with_text_limit(from: &mut Reader<'_>, text_max: usize) -> Result<Detail, CodecError> {
    let detail = take_detail(from, DEPTH_MAX)?;
    Ok(match &mut from.downgraded_details {
        Some(count) if detail.as_verbatim().is_none() => {
            *count += 1;
            Detail::verbatim(crate::base::text::truncate(legacy::text(&detail), text_max))
        }
        _ => detail,
    })
}

/// Encodes a text field together with its `facts` field. The sentence of a typed detail is not stored.
pub(crate) fn put_fields(text: &str, facts: &Option<Detail>, out: &mut Vec<u8>) {
    match facts {
        Some(facts) => facts.put(out),
        None => put_text(text, out),
    }
}

fn put_short(text: &str, out: &mut Vec<u8>) {
    out.push(text.len() as u8);
    out.extend_from_slice(text.as_bytes());
}

fn put_value(value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Text(text) => {
            out.push(TEXT);
            text.put(out);
        }
        Value::Number(number) => {
            out.push(NUMBER);
            put_short(number.as_str(), out);
        }
        Value::Flag(flag) => out.extend([FLAG, u8::from(*flag)]),
        Value::Detail(detail) => {
            out.push(DETAIL);
            detail.put(out);
        }
        Value::List { separator, items } => {
            out.push(LIST);
            separator.put(out);
            put_len(items.len(), out);
            items.iter().for_each(|item| put_value(item, out));
        }
    }
}

fn take_short<'a>(from: &mut Reader<'a>) -> Result<&'a str, CodecError> {
    let len = u8::take(from)?;
    std::str::from_utf8(from.take(len.into(), "detail")?).map_err(|_| invalid("a name or number is not UTF-8"))
}

fn take_detail(from: &mut Reader<'_>, levels_left: usize) -> Result<Detail, CodecError> {
    if from.rest().first() != Some(&TYPED) {
        return from.take_str().map(Detail::verbatim);
    }
    let levels_left = descend(levels_left)?;
    u8::skip(from)?;
    let id = take_short(from)?;
    let count = u8::take(from)?;
    let mut arguments = Vec::with_capacity(count.into());
    for _ in 0..count {
        arguments.push((take_short(from)?.into(), take_value(from, levels_left)?));
    }
    Detail::from_parts(id, arguments).ok_or_else(|| invalid("its id or an argument is malformed"))
}

fn take_value(from: &mut Reader<'_>, levels_left: usize) -> Result<Value, CodecError> {
    Ok(match u8::take(from)? {
        TEXT => Value::Text(Text::take(from)?),
        NUMBER => Value::Number(Number::new(take_short(from)?).ok_or_else(|| invalid("a number is not decimal"))?),
        FLAG => Value::Flag(bool::take(from)?),
        DETAIL => Value::Detail(take_detail(from, levels_left)?),
        LIST => {
            let levels_left = descend(levels_left)?;
            let separator = Text::take(from)?;
            let items = (0..u32::take(from)?).map(|_| take_value(from, levels_left));
            let items = items.collect::<Result<_, _>>()?;
            Value::List { separator, items }
        }
        tag => return Err(CodecError::UnknownTag { what: "Value", tag }),
    })
}

fn descend(levels_left: usize) -> Result<usize, CodecError> {
    levels_left
        .checked_sub(1)
        .ok_or_else(|| invalid("it is nested too deeply"))
}

fn invalid(reason: &str) -> CodecError {
    CodecError::Invalid {
        what: "detail",
        why: reason.to_owned(),
    }
}
