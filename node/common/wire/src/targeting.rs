//! Conversions for targeting rules, holds and pending four-eyes approvals.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{Digest, Principal, RuleName, RuleNo, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::selection::{Channel, Hold};
use portcullis_domain::targeting::{Action, Condition, RuleRecord, RuleSpec, Urgency};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use prost::bytes::Bytes;

use crate::announcement::decode_priority;
use crate::invalid::InvalidField;
use crate::selection::{decode_channel, encode_channel, encode_sensor_list};
use crate::stop::encode_lift_request;
use crate::vocabulary::{decode_modality, encode_stage};

/// The maximum length of a rule's or hold's reason, and of a rule's instructions, in bytes.
const NOTE_MAX: usize = 4096;

/// Validates the note of a rule or a hold.
///
/// # Errors
/// Fails if `text` is too long, or is blank although `required`.
pub fn check_note(field: &str, text: &str, required: bool) -> Result<(), InvalidField> {
    if required && text.trim().is_empty() {
        Err(InvalidField::missing(field))
    } else if text.len() > NOTE_MAX {
        let reason = format!("it has {} bytes and the limit is {NOTE_MAX}; shorten it", text.len());
        Err(InvalidField::new(field, reason))
    } else {
        Ok(())
    }
}

/// Decodes a rule. The caller stores its reason and instructions, and sets `note` to the hash of the stored record.
///
/// # Errors
/// Returns the first invalid field, using the same field names as ledger refusals, or the error from `compile`.
pub fn decode_rule(
    rule: &pb::RuleDefinition,
    caller: Principal,
    compile: fn(&str) -> Result<Condition, InvalidField>,
) -> Result<RuleSpec, InvalidField> {
    let name = RuleName::new(&rule.name).map_err(|error| InvalidField::new("name", error.why))?;
    if rule.name.parse::<RuleNo>().is_ok() {
        return Err(InvalidField::new(
            "name",
            "it looks like a rule number; choose a name such as cheap-footwear",
        ));
    }
    check_note("reason", &rule.reason, true)?;
    check_note("instructions", &rule.instructions, false)?;
    let owner = match rule.owner.as_str() {
        "" => caller,
        owner => Principal::new(owner).map_err(|error| InvalidField::new("owner", error.why))?,
    };
    let sensors = rule.sensors.iter().map(|sensor| decode_modality("sensors", *sensor));
    let mut sensors = sensors.collect::<Result<Vec<_>, _>>()?;
    sensors.sort_unstable();
    sensors.dedup();
    let urgency = Urgency {
        priority: decode_priority(rule.priority)?,
        due_within_ms: rule.due_within_ms,
    };
    let action = match (rule.action == pb::Channel::Unspecified as i32, urgency.is_none()) {
        (true, true) => {
            let reason = "the rule would do nothing; give it a control, a priority or a deadline";
            return Err(InvalidField::new("action", reason));
        }
        (true, false) => Channel::Release,
        (false, _) => decode_channel("action", rule.action)?,
    };
    Ok(RuleSpec {
        name,
        action,
        urgency,
        condition: compile(&rule.expression)?,
        source: rule.expression.clone(),
        sensors,
        // Whether a container gets a document check if the condition cannot be evaluated for it.
        review_unknown: !rule.ignore_unknown && action != Channel::Release,
        owner,
        from: rule.from_ms.map(Timestamp),
        until: rule.until_ms.map(Timestamp),
        note: Digest([0; 32]),
    })
}

/// Encodes a rule's control, which is unspecified if the rule selects nothing.
pub(crate) fn encode_rule_action(spec: &RuleSpec) -> pb::Channel {
    match spec.selects() {
        true => encode_channel(spec.action),
        false => pb::Channel::Unspecified,
    }
}

/// Encodes a rule, with its reason and instructions from the personal data store.
pub fn encode_rule(
    no: RuleNo,
    rule: &RuleRecord,
    reason: String,
    instructions: String,
    now: Timestamp,
) -> pb::TargetingRule {
    let spec = &rule.spec;
    let state = match rule.retired {
        Some(_) => pb::RuleState::Retired,
        None if rule.has_ended(now) => pb::RuleState::Expired,
        None if rule.is_active(now) => pb::RuleState::Active,
        None => pb::RuleState::Scheduled,
    };
    pb::TargetingRule {
        number: no.0,
        definition: Some(pb::RuleDefinition {
            name: spec.name.to_string(),
            expression: spec.source.clone(),
            action: encode_rule_action(spec).into(),
            priority: spec.urgency.priority.into(),
            due_within_ms: spec.urgency.due_within_ms,
            sensors: encode_sensor_list(&spec.sensors),
            reason,
            instructions,
            owner: spec.owner.to_string(),
            from_ms: spec.from.map(|at| at.0),
            until_ms: spec.until.map(|at| at.0),
            ignore_unknown: !spec.review_unknown,
        }),
        state: state.into(),
        added_by: rule.by.to_string(),
        added_at_ms: rule.at.0,
        retired_at_ms: rule.retired.map(|at| at.0),
        hits: rule.hits,
        examined: rule.examined,
        finds: rule.finds,
    }
}

/// Encodes a hold, with its reason from the personal data store.
pub fn encode_hold(
    equipment: &EquipmentId,
    hold: &Hold,
    case: Option<&Inspection>,
    reason: String,
) -> pb::ContainerHold {
    pb::ContainerHold {
        equipment_id: equipment.to_string(),
        inspection: case.map(|case| case.no.0),
        stage: case
            .map_or(pb::Stage::Unspecified, |case| encode_stage(case.stage))
            .into(),
        reason,
        placed_by: hold.by.to_string(),
        placed_at_ms: hold.at.0,
        entry: hold.entry.0,
        agency: pb::Agency::Customs.into(),
        bill: String::new(),
        lift_request: None,
    }
}

/// Encodes the actions that wait for four-eyes approval, oldest first.
pub fn encode_pending_approvals(ledger: &Ledger) -> Vec<pb::PendingApproval> {
    let approvals = ledger.approval_requests().map(|(action, request)| {
        let (inspection, hit) = match action {
            Action::Waive { inspection } | Action::ReverseSeizure { inspection } => (Some(inspection.0), Bytes::new()),
            Action::DismissHit { inspection, hit } => (Some(inspection.0), Bytes::copy_from_slice(&hit.0)),
            Action::LiftHold { .. } => (None, Bytes::new()),
        };
        pb::PendingApproval {
            action: action.kind().to_owned(),
            equipment_id: request.equipment.to_string(),
            inspection,
            hit,
            requested_by: request.by.to_string(),
            reason: request.reason.clone(),
            entry: request.entry.0,
            expires_at_ms: request.ends.0,
            agency: match action {
                Action::LiftHold { .. } => pb::Agency::Customs.into(),
                _ => pb::Agency::Unspecified.into(),
            },
            bill: String::new(),
        }
    });
    let mut approvals: Vec<_> = approvals.collect();
    approvals.extend(
        ledger
            .agency_holds()
            .filter_map(|record| encode_lift_request(ledger, record)),
    );
    approvals.extend(crate::scan_waiver::encode_proposals(ledger));
    // All requests have the same lifetime, so expiry order equals creation order.
    approvals.sort_by_key(|approval| (approval.expires_at_ms, approval.entry));
    approvals
}
