//! The request context, which identifies a write and its sender.

use portcullis_domain::command::{ExternalBody, ExternalCommand};
use portcullis_domain::id::{Principal, RequestId, SourceId};
use portcullis_proto::v1 as pb;

use crate::invalid::{self, InvalidField, Within};

/// Source, request id and principal of a write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Context {
    /// The system that sent the request.
    pub source: SourceId,
    /// The idempotency key, unique per source.
    pub request: RequestId,
    /// The person or system on whose behalf the request is made.
    pub principal: Principal,
}

impl Context {
    /// Builds a command from this context and `body`.
    pub fn command(self, body: ExternalBody) -> ExternalCommand {
        ExternalCommand {
            source: self.source,
            request: self.request,
            principal: self.principal,
            body,
        }
    }
}

/// Decodes the `context` field of a write request.
///
/// # Errors
/// Fails if the context is missing, or if any of its fields is missing or is not a valid label. The error's field path
/// starts with `context`.
pub fn decode_context(context: Option<pb::RequestContext>) -> Result<Context, InvalidField> {
    let context = invalid::required("context", context)?;
    let decode = || {
        Ok(Context {
            source: invalid::parse("source", &context.source)?,
            request: invalid::parse("request_id", &context.request_id)?,
            principal: invalid::parse("principal", &context.principal)?,
        })
    };
    decode().within("context")
}

/// Encodes the `context` field of a write request.
pub fn encode_context(context: &Context) -> pb::RequestContext {
    pb::RequestContext {
        source: context.source.to_string(),
        request_id: context.request.to_string(),
        principal: context.principal.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples;

    #[test]
    fn context_round_trips() {
        let context = samples::context();
        assert_eq!(decode_context(Some(encode_context(&context))), Ok(context));
    }

    #[test]
    fn missing_or_invalid_fields_are_reported() {
        let good = encode_context(&samples::context());
        let field = |context| decode_context(context).unwrap_err().field;
        assert_eq!(field(None), "context");
        assert_eq!(
            field(Some(pb::RequestContext {
                source: String::new(),
                ..good.clone()
            })),
            "context.source"
        );
        assert_eq!(
            field(Some(pb::RequestContext {
                request_id: "a b".into(),
                ..good.clone()
            })),
            "context.request_id"
        );
        assert_eq!(
            field(Some(pb::RequestContext {
                principal: "x".repeat(65),
                ..good
            })),
            "context.principal"
        );
    }
}
