//! Decodes requests to rotate the decision log's signing key.

use portcullis_domain::command::{ExternalBody, ExternalCommand};
use portcullis_proto::v1 as pb;

use crate::context::decode_context;
use crate::invalid::{self, InvalidField};

/// Decodes a key rotation request.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_rotate_log_key(request: pb::RotateLogKeyRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::RetireLogKey {
        // Whether the old private key is lost, so that it cannot endorse the new key.
        lost: request.lost,
        reason: invalid::reason(request.reason)?,
    }))
}
