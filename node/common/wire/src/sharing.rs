//! Conversions for sharing watch lists with partner agencies. A share lets another agency (the grantee) query one of
//! our watch lists. A partner is an agency whose list we query.

use std::collections::BTreeMap;

use portcullis_domain::access::{Name, NameKind};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ExternalBody, ExternalCommand, TargetingCommand};
use portcullis_domain::id::{InspectionNo, ListName, Principal, Timestamp};
use portcullis_domain::sharing::{Change, ChangeKind, Partner, SharedList};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::InvalidField;
use crate::context::decode_context;

/// Decodes the name of a share, partner or watch list.
pub fn decode_name(field: &str, text: &str) -> Result<ListName, InvalidField> {
    ListName::new(text).map_err(|error| InvalidField::new(field, error.to_string()))
}

/// Decodes a grantee, which must have the form `system/ID`.
pub fn decode_grantee(text: &str) -> Result<Principal, InvalidField> {
    let name = text.parse::<Name>().ok().filter(|name| name.kind == NameKind::System);
    let grantee = name.and_then(|name| Principal::new(name.to_string()).ok());
    grantee.ok_or_else(|| InvalidField::new("grantee", "expected system/ID, the name in the partner's certificate"))
}

/// Builds the command that changes a share or partner.
pub fn decode_change(
    context: Option<pb::RequestContext>,
    name: &str,
    kind: ChangeKind,
    reason: String,
) -> Result<ExternalCommand, InvalidField> {
    let (context, name) = (decode_context(context)?, decode_name("name", name)?);
    let change = TargetingCommand::Sharing(Change { name, kind, reason });
    Ok(context.command(ExternalBody::Targeting(change)))
}

/// Decodes a request to add a partner.
pub fn decode_add_partner(request: pb::AddPartnerRequest) -> Result<ExternalCommand, InvalidField> {
    let invalid_key = |_| {
        InvalidField::new(
            "key",
            "expected the 32 bytes that `sharing grant` printed at the other agency",
        )
    };
    let partner = Partner {
        share: decode_name("share", &request.share)?,
        key: request.key[..].try_into().map_err(invalid_key)?,
    };
    let kind = ChangeKind::AddPartner(partner);
    decode_change(request.context, &request.name, kind, request.reason)
}

/// Encodes a share, including its quota usage on the day that contains `now`.
pub fn encode_share(name: &ListName, share: &SharedList, now: Timestamp) -> pb::Share {
    pb::Share {
        name: name.to_string(),
        list: share.terms.list.to_string(),
        grantee: share.terms.grantee.to_string(),
        quota: share.terms.quota,
        used_today: share.used_at(now),
        used_total: share.total,
        rotations: share.rotations,
        key: share.terms.key.to_vec().into(),
    }
}

/// Encodes a partner, with its count of unchecked inspections and the text of its alarm.
pub(crate) fn encode_partner(name: &ListName, partner: &Partner, not_checked: u32, problem: String) -> pb::Partner {
    pb::Partner {
        name: name.to_string(),
        share: partner.share.to_string(),
        key: partner.key.to_vec().into(),
        not_checked,
        problem,
    }
}

pub(crate) fn encode_change(change: &Change) -> Details {
    let mut encoded = pb_event::SharingChanged {
        change: change.kind.as_str().to_owned(),
        name: change.name.to_string(),
        reason: change.reason.clone(),
        ..pb_event::SharingChanged::default()
    };
    match &change.kind {
        ChangeKind::Grant(terms) => {
            (encoded.list, encoded.grantee) = (terms.list.to_string(), terms.grantee.to_string());
            (encoded.quota, encoded.key) = (terms.quota, terms.key.to_vec().into());
        }
        ChangeKind::AddPartner(partner) => {
            (encoded.list, encoded.key) = (partner.share.to_string(), partner.key.to_vec().into());
        }
        ChangeKind::Rotate | ChangeKind::Revoke | ChangeKind::RemovePartner => {}
    }
    Details::SharingChanged(encoded)
}

pub(crate) fn encode_query(share: &ListName, grantee: &Principal, identifiers: u32) -> Details {
    Details::ShareQueried(pb_event::ShareQueried {
        share: share.to_string(),
        grantee: grantee.to_string(),
        identifiers,
    })
}

/// Encodes all partners, each with its active alarm and the number of open inspections that were not checked against
/// its list.
pub fn encode_partners(ledger: &Ledger) -> Vec<pb::Partner> {
    let mut unchecked = BTreeMap::<ListName, u32>::new();
    for case in ledger.inspections_from(InspectionNo(0)) {
        for partner in case
            .targeting
            .selection
            .iter()
            .flat_map(|selection| selection.unchecked_partners())
        {
            *unchecked.entry(partner.clone()).or_default() += 1;
        }
    }
    let encoded = ledger.partners().map(|(name, partner)| {
        let alarm = ledger.alarms().get(&AlarmKey::Partner(name.clone()));
        let active_alarm = alarm.filter(|alarm| alarm.returned_at.is_none());
        let problem = active_alarm.map(|alarm| alarm.detail.clone()).unwrap_or_default();
        encode_partner(name, partner, unchecked.get(name).copied().unwrap_or(0), problem)
    });
    encoded.collect()
}
