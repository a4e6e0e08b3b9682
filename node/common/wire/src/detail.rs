//! The typed details of findings, alarms and refusals.

use portcullis_domain::detail::{Catalogue, Detail, Number, Value};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::detail_value::Kind;

/// Encodes a detail that has a message id.
pub fn encode_detail(detail: &Detail) -> pb::Detail {
    let arguments = detail.arguments().iter().map(|(name, value)| pb::DetailArgument {
        name: name.to_string(),
        value: Some(encode_value(value)),
    });
    pb::Detail {
        id: detail.id().to_owned(),
        arguments: arguments.collect(),
    }
}

/// Decodes a detail, or returns `None` if it is malformed or uses a message that this release does not know.
pub(crate) fn decode_detail(detail: pb::Detail) -> Option<Detail> {
    if !Catalogue::english().contains(&detail.id) {
        return None;
    }
    let arguments = detail.arguments.into_iter();
    let arguments = arguments.map(|argument| Some((argument.name.into(), decode_value(argument.value?)?)));
    Detail::from_parts(&detail.id, arguments.collect::<Option<_>>()?)
}

fn encode_value(value: &Value) -> pb::DetailValue {
    let kind = match value {
        Value::Text(text) => Kind::Text(text.to_string()),
        Value::Number(number) => Kind::Number(number.as_str().to_owned()),
        Value::Flag(flag) => Kind::Flag(*flag),
        Value::Detail(detail) => match detail.as_verbatim() {
            Some(text) => Kind::Text(text.to_owned()),
            None => Kind::Detail(encode_detail(detail)),
        },
        Value::List { separator, items } => Kind::List(pb::DetailList {
            separator: separator.to_string(),
            items: items.iter().map(encode_value).collect(),
        }),
    };
    pb::DetailValue { kind: Some(kind) }
}

fn decode_value(value: pb::DetailValue) -> Option<Value> {
    Some(match value.kind? {
        Kind::Text(text) => Value::Text(text.into()),
        Kind::Number(number) => Value::Number(Number::new(&number)?),
        Kind::Flag(flag) => Value::Flag(flag),
        Kind::Detail(detail) => Value::Detail(decode_detail(detail)?),
        Kind::List(list) => Value::List {
            separator: list.separator.into(),
            items: list.items.into_iter().map(decode_value).collect::<Option<_>>()?,
        },
    })
}
