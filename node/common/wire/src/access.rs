//! Protobuf conversions for identities, roles and grants.

use portcullis_domain::access::{Grant, Name, Role};
use portcullis_domain::account::account_id;
use portcullis_domain::command::{ExternalBody, ExternalCommand};
use portcullis_domain::id::InspectionNo;
use portcullis_ledger::Activation;
use portcullis_proto::v1 as pb;

use crate::context::decode_context;
use crate::invalid::{self, InvalidField, Within as _};

/// Decodes a request to grant a role.
///
/// # Errors
/// Fails on the first invalid field.
pub fn decode_grant_role(request: pb::GrantRoleRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::GrantRole {
        grant: decode_grant(request.grant)?,
        reason: invalid::reason(request.reason)?,
    }))
}

/// Decodes a request to revoke a role.
///
/// # Errors
/// Fails on the first invalid field.
pub fn decode_revoke_role(request: pb::RevokeRoleRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::RevokeRole {
        grant: decode_grant(request.grant)?,
        reason: invalid::reason(request.reason)?,
    }))
}

/// Decodes a request to bind or unbind an account. `issuer` is this node's configured issuer, used if the request gives
/// none.
///
/// # Errors
/// Fails on the first invalid field.
pub fn decode_bind_account(
    request: pb::BindAccountRequest,
    issuer: Option<&str>,
) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    // The length limit is from OpenID Connect Core, section 2.
    let subject: String = invalid::bounded_text("subject", request.subject, 255)?;
    let account = match (subject.as_str(), request.issuer.as_str(), issuer) {
        ("", "", _) => None,
        ("", _, _) => return Err(InvalidField::missing("subject")),
        (_, "", None) => {
            return Err(InvalidField::new(
                "issuer",
                "required, because this node has no login.issuer",
            ));
        }
        (subject, "", Some(issuer)) | (subject, issuer, _) => Some(account_id(issuer, subject)),
    };
    Ok(context.command(ExternalBody::BindAccount {
        name: decode_name("name", &request.name)?,
        account,
        reason: invalid::reason(request.reason)?,
    }))
}

/// Decodes an officer's authorization to remove a seized container.
///
/// # Errors
/// Fails on the first invalid field.
pub fn decode_authorize_removal(request: pb::AuthorizeRemovalRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::AuthorizeRemoval {
        inspection: InspectionNo(invalid::positive("inspection", request.inspection)?),
        reason: invalid::reason(request.reason)?,
    }))
}

fn decode_grant(grant: Option<pb::Grant>) -> Result<Grant, InvalidField> {
    let grant = grant.ok_or_else(|| InvalidField::missing("grant"))?;
    let role = decode_role(grant.role()).ok_or_else(|| InvalidField::missing("role"));
    Ok(Grant {
        name: decode_name("name", &grant.name).within("grant")?,
        role: role.within("grant")?,
        terminal: match grant.terminal.is_empty() {
            true => None,
            false => Some(invalid::parse("terminal", &grant.terminal).within("grant")?),
        },
    })
}

/// Parses an identity such as `person/ana`.
///
/// # Errors
/// Fails with an error for `field` if `name` is malformed.
pub fn decode_name(field: &str, name: &str) -> Result<Name, InvalidField> {
    invalid::parse(field, name)
}

/// Decodes a role. Returns `None` if it is unspecified.
pub fn decode_role(role: pb::Role) -> Option<Role> {
    Role::ALL.iter().copied().find(|known| encode_role(*known) == role)
}

/// Encodes a role.
pub fn encode_role(role: Role) -> pb::Role {
    match role {
        Role::Viewer => pb::Role::Viewer,
        Role::Officer => pb::Role::Officer,
        Role::SeniorOfficer => pb::Role::SeniorOfficer,
        Role::Operator => pb::Role::Operator,
        Role::System => pb::Role::System,
        Role::Device => pb::Role::Device,
        Role::Auditor => pb::Role::Auditor,
        Role::Worker => pb::Role::Worker,
        Role::Analyst => pb::Role::Analyst,
        Role::Administrator => pb::Role::Administrator,
        Role::Monitor => pb::Role::Monitor,
        Role::Observer => pb::Role::Observer,
        Role::PrivacyOfficer => pb::Role::PrivacyOfficer,
        Role::FoodSafety => pb::Role::FoodSafety,
        Role::Police => pb::Role::Police,
        Role::ImageAnalyst => pb::Role::ImageAnalyst,
        Role::Clerk => pb::Role::Clerk,
        Role::Guard => pb::Role::Guard,
    }
}

/// Encodes a role grant.
pub fn encode_grant(grant: &Grant) -> pb::Grant {
    pb::Grant {
        name: grant.name.to_string(),
        role: encode_role(grant.role).into(),
        terminal: grant.terminal.as_ref().map(ToString::to_string).unwrap_or_default(),
    }
}

/// Encodes a role grant with its grantor, time and reason.
pub fn encode_grant_record(grant: &Grant, activation: &Activation) -> pb::GrantRecord {
    pb::GrantRecord {
        grant: Some(encode_grant(grant)),
        by: activation.by.to_string(),
        granted_at_ms: activation.at.0,
        reason: activation.reason.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::encode_context;
    use crate::samples;

    #[test]
    fn grant_round_trips_and_invalid_fields_are_reported() {
        let decode = |name: &str, role: pb::Role, terminal: &str| {
            let request = pb::GrantRoleRequest {
                context: Some(encode_context(&samples::context())),
                grant: Some(pb::Grant {
                    name: name.to_owned(),
                    role: role.into(),
                    terminal: terminal.to_owned(),
                }),
                reason: "works here".to_owned(),
            };
            decode_grant_role(request).map_err(|invalid| invalid.field)
        };
        for role in Role::ALL {
            let command = decode("person/ana", encode_role(*role), "T1").unwrap();
            let ExternalBody::GrantRole { grant, .. } = command.body else {
                panic!("expected a grant")
            };
            assert_eq!((grant.role, encode_grant(&grant).terminal), (*role, "T1".to_owned()));
        }
        assert_eq!(decode("ana", pb::Role::Viewer, "").unwrap_err(), "grant.name");
        assert_eq!(
            decode("person/ana", pb::Role::Unspecified, "").unwrap_err(),
            "grant.role"
        );
        assert_eq!(
            decode("person/ana", pb::Role::Viewer, "a b").unwrap_err(),
            "grant.terminal"
        );
    }
}
