//! Encodes the details of events about selection, rules, watch lists and holds.

use portcullis_domain::event::Event;
use portcullis_domain::selection::{Ground, Selection};
use portcullis_domain::targeting::Action;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::announcement::encode_digest;
use crate::selection::{encode_channel, encode_indicator, encode_sensors};

/// Encodes only the fields that any reader of the log may see. Returns `None` if the event has no public subset.
pub(super) fn encode_public_details(event: &Event) -> Option<Details> {
    Some(
        match super::plain::encode_details(event).or_else(|| encode_details(event))? {
            Details::Selected(full) => Details::Selected(pb_event::Selected {
                inspection: full.inspection,
                equipment_id: full.equipment_id,
                channel: full.channel,
                sensors: full.sensors,
                ..pb_event::Selected::default()
            }),
            Details::HoldPlaced(full) => Details::HoldPlaced(pb_event::HoldPlaced {
                inspection: full.inspection,
                equipment_id: full.equipment_id,
                ..pb_event::HoldPlaced::default()
            }),
            _ => return None,
        },
    )
}

/// Encodes all fields of an event of the `Targeting` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    let hit_digest = |action: &Action| match action {
        Action::DismissHit { hit: hit_digest, .. } => encode_digest(hit_digest),
        _ => Default::default(),
    };
    Some(match event {
        Event::Selected {
            inspection,
            equipment,
            selection,
            stage,
            hold,
            reason,
            ..
        } => Details::Selected(pb_event::Selected {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            channel: encode_channel(selection.channel()).into(),
            // `passive` lists the sensors that every container passes, whether or not it is selected.
            sensors: encode_sensors(selection.passive.iter().chain(&selection.controls.sensors).copied()),
            selection: Some(encode_selection(selection)),
            stage: stage.as_str().to_owned(),
            hold_entry: hold.as_ref().map(|hold| hold.entry.0),
            reason: reason.clone(),
        }),
        Event::RuleAdded { rule, spec } => Details::RuleAdded(pb_event::RuleAdded {
            rule: rule.0,
            name: spec.name.to_string(),
            condition: spec.source.clone(),
            action: crate::targeting::encode_rule_action(spec).into(),
            priority: spec.urgency.priority.into(),
            due_within_ms: spec.urgency.due_within_ms,
            sensors: encode_sensors(spec.sensors.iter().copied()),
            review_unknown: spec.review_unknown,
            owner: spec.owner.to_string(),
            from_ms: spec.from.map(|at| at.0),
            until_ms: spec.until.map(|at| at.0),
            note_sha256: encode_digest(&spec.note),
        }),
        Event::ListImported { list } => Details::ListImported(pb_event::ListImported {
            name: list.name.to_string(),
            version_sha256: encode_digest(&list.version),
            record_sha256: encode_digest(&list.record),
            entries: list.entries,
            max_age_days: list.max_age_days,
        }),
        Event::ApprovalRequested {
            inspection,
            equipment,
            action,
            reason,
            ends,
        } => Details::ApprovalRequested(pb_event::ApprovalRequested {
            inspection: inspection.map(|no| no.0),
            equipment_id: equipment.to_string(),
            action: action.kind().to_owned(),
            hit_sha256: hit_digest(action),
            reason: reason.clone(),
            ends_at_ms: ends.0,
        }),
        Event::Approved {
            inspection,
            equipment,
            action,
            first: requester,
            reason,
            stage,
        } => Details::Approved(pb_event::Approved {
            inspection: inspection.map(|no| no.0),
            equipment_id: equipment.to_string(),
            action: action.kind().to_owned(),
            hit_sha256: hit_digest(action),
            requested_by: requester.to_string(),
            reason: reason.clone(),
            stage: stage.map(|stage| stage.as_str().to_owned()),
        }),
        Event::ScanWaiverChanged { change, reason } => {
            Details::ScanWaiverChanged(crate::scan_waiver::encode_change(change, reason))
        }
        Event::ScanWaived {
            inspection,
            equipment,
            waived,
        } => Details::ScanWaived(pb_event::ScanWaived {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            waiver: waived.waiver.0,
            proposed_by: waived.proposed_by.to_string(),
            confirmed_by: waived.confirmed_by.to_string(),
            reason: waived.reason.clone(),
            sensors: waived.sensors.iter().map(ToString::to_string).collect(),
        }),
        Event::ScanWaiverRevoked {
            inspection,
            equipment,
            waiver,
            stage,
        } => Details::ScanWaiverRevoked(pb_event::ScanWaiverRevoked {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            waiver: waiver.0,
            stage: stage.as_str().to_owned(),
        }),
        // The key from which containers are selected at random.
        Event::DrawKeySet { public, secret } => Details::DrawKeySet(pb_event::DrawKeySet {
            public_key: public.to_vec().into(),
            secret_sha256: encode_digest(secret),
        }),
        _ => return None,
    })
}

fn encode_selection(selection: &Selection) -> pb_event::Selection {
    let proof = selection.draw.as_ref().map(|draw| draw.proof.to_vec());
    pb_event::Selection {
        document_check: selection.controls.review,
        scan: selection.controls.scan,
        examination: selection.controls.examine,
        grounds: selection.grounds.iter().map(encode_ground).collect(),
        risk_milli_decibans: selection.risk,
        indicators: selection.indicators.iter().map(encode_indicator).collect(),
        scan_ppm: selection.scan_ppm,
        examination_ppm: selection.examine_ppm,
        draw_proof: proof.unwrap_or_default().into(),
        policy_sha256: encode_digest(&selection.policy),
    }
}

/// Encodes one of the reasons for which a container was selected.
fn encode_ground(ground: &Ground) -> pb_event::Ground {
    let kind = match ground {
        Ground::Everything => "everything",
        Ground::Rule(_) => "rule",
        Ground::RuleUnknown(_) => "rule_unknown",
        Ground::List(_) => "list",
        Ground::Unscreened => "unscreened",
        Ground::Hold => "hold",
        Ground::Random(_) => "random",
        Ground::Risk(_) => "risk",
        Ground::Budget => "budget",
        Ground::Tie => "tie",
        Ground::Order(_) => "order",
        Ground::Manifest => "manifest",
        Ground::Referral(_) => "referral",
        Ground::Carried(_) | Ground::CarriedSuspicion(_) => "carried",
        Ground::NotChecked(_) => "not_checked",
    };
    let mut encoded = pb_event::Ground {
        kind: kind.to_owned(),
        ..pb_event::Ground::default()
    };
    match ground {
        Ground::Rule(rule) | Ground::RuleUnknown(rule) => encoded.rule = Some(rule.0),
        Ground::List(hit) => {
            encoded.list = Some(hit.list.to_string());
            encoded.hit_sha256 = Some(encode_digest(&hit.record));
        }
        Ground::Random(channel) | Ground::Risk(channel) | Ground::Referral(channel) => {
            encoded.set_channel(encode_channel(*channel));
        }
        Ground::NotChecked(partner) => encoded.list = Some(partner.to_string()),
        Ground::Order(entry) => encoded.order_entry = Some(entry.0),
        Ground::Carried(inspection) | Ground::CarriedSuspicion(inspection) => encoded.carried_from = Some(inspection.0),
        Ground::Everything | Ground::Unscreened | Ground::Hold | Ground::Budget | Ground::Tie | Ground::Manifest => {}
    }
    encoded
}
