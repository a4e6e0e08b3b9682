//! Conversions for the stored installation and certificate requests.

use portcullis_domain::command::{ExternalBody, ExternalCommand};
use portcullis_domain::id::{Digest, NodeId};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;

use crate::context::decode_context;
use crate::invalid::InvalidField;

/// The maximum size of the installation's content.
pub const CONTENT_BYTES_MAX: usize = 2 << 20;
const PUBLIC_KEY_BYTES_MAX: usize = 1024;

fn check_length(field: &str, bytes: &[u8], max: usize) -> Result<(), InvalidField> {
    let length = bytes.len();
    match (1..=max).contains(&length) {
        true => Ok(()),
        false => Err(InvalidField::new(
            field,
            format!("has {length} bytes; expected 1 to {max}"),
        )),
    }
}

/// Decodes a request to replace the installation. `record` is the commitment to its content.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_put(request: pb::PutInstallationRequest, record: Digest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    check_length("content", &request.content, CONTENT_BYTES_MAX)?;
    Ok(context.command(ExternalBody::PutInstallation {
        expected_version: request.expected_version,
        record,
    }))
}

/// Decodes the certificate request of `node`.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_request(request: pb::RequestCertificateRequest, node: NodeId) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    check_length("public_key", &request.public_key, PUBLIC_KEY_BYTES_MAX)?;
    let public_key = request.public_key.to_vec();
    Ok(context.command(ExternalBody::RequestCertificate { node, public_key }))
}

/// Encodes the installation. `content` is `None` if there is none, or no member has it.
pub fn encode_installation(ledger: &Ledger, content: Option<Vec<u8>>) -> pb::GetInstallationResponse {
    let requests = ledger.certificate_requests();
    let members = ledger.roster().map(|(node, enrolment)| pb::InstallationMember {
        id: node.0,
        address: enrolment.address.clone(),
        removed: enrolment.removed,
        standby: ledger.is_standby(node),
    });
    pb::GetInstallationResponse {
        version: ledger.installation_version(),
        lost: ledger.installation_record().is_some() && content.is_none(),
        content: content.unwrap_or_default().into(),
        requests: requests.map(|(node, key)| encode_request(node, key)).collect(),
        members: members.collect(),
        writable: true,
    }
}

pub(crate) fn encode_request(node: NodeId, public_key: &[u8]) -> pb::CertificateRequest {
    pb::CertificateRequest {
        node: node.0,
        public_key: public_key.to_vec().into(),
    }
}
