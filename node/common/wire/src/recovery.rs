//! Conversions for disaster recovery requests and state. After a restore, releases are frozen until officers confirm
//! the recovery. This module also masks events, so that they do not report a release during that freeze.

use portcullis_domain::command::{ExternalBody, ExternalCommand, RecoveryCommand};
use portcullis_domain::event::Event;
use portcullis_domain::id::{ClusterId, EntryNo};
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_domain::recovery::{Check, Confirmation, Entry, EntryState, Lost, MAX_CONTAINERS_PER_REPORT};
use portcullis_domain::visit::{Agency, StopTarget};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::recovery_entry::{self, Kind, State};

use crate::announcement::decode_equipment;
use crate::audience::{Audience, CLEARANCE_CHANGED, WITHHELD};
use crate::context::decode_context;
use crate::invalid::{self, InvalidField};

/// Decodes a report of containers that were held or under review before the restore, which may have lost that state.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_report_stopped(request: pb::ReportStoppedRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    let terminal = (!request.terminal.is_empty())
        .then(|| invalid::parse("terminal", &request.terminal))
        .transpose()?;
    let mut lost = invalid::bounded_list(
        "containers",
        request.containers,
        MAX_CONTAINERS_PER_REPORT,
        |container| {
            let equipment = decode_equipment("equipment_id", &container.equipment_id)?;
            Ok(if container.review_only {
                Lost::Review(equipment)
            } else {
                Lost::hold(equipment)
            })
        },
    )?;
    if !request.lost.is_empty() {
        lost.push(Lost::Change(invalid::bounded_text("lost", request.lost, TEXT_MAX)?));
    }
    let complete = !request.more;
    Ok(context.command(ExternalBody::Recovery(RecoveryCommand::Report {
        terminal,
        lost,
        complete,
    })))
}

/// Decodes a request to reinstate lost holds.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_place_holds(request: pb::PlaceRecoveryHoldsRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    let entries = decode_entry_numbers("entries", request.entries)?;
    Ok(context.command(ExternalBody::Recovery(RecoveryCommand::PlaceHolds(entries))))
}

/// Decodes an officer's confirmation.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_confirm(request: pb::ConfirmRecoveryRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::Recovery(RecoveryCommand::Confirm {
        reason: invalid::reason(request.reason)?,
        accepted: decode_entry_numbers("accepted", request.accepted)?,
    })))
}

fn decode_entry_numbers(field: &str, numbers: Vec<u32>) -> Result<Vec<u16>, InvalidField> {
    let decode = |number: u32| {
        u16::try_from(number).map_err(|_| InvalidField::new(field, format!("there is no entry {number}")))
    };
    numbers.into_iter().map(decode).collect()
}

/// Encodes the parts of the recovery state that `audience` may see. The caller adds `read_point`.
pub fn encode_recovery(
    cluster: ClusterId,
    ledger: &Ledger,
    audience: Audience,
    with_entries: bool,
) -> pb::GetRecoveryResponse {
    let (restored_log_size, restored_at_ms) = ledger
        .former_clusters()
        .last()
        .map_or((0, 0), |(_, size, at)| (size, at.0));
    let mut response = pb::GetRecoveryResponse {
        cluster_id: cluster.to_string(),
        former_cluster_ids: ledger.former_clusters().map(|(id, ..)| id.to_string()).collect(),
        former_log_sizes: ledger.former_clusters().map(|(_, size, _)| size).collect(),
        restored_at_ms,
        restored_log_size,
        restored_until_ms: ledger.recovery().map_or(0, |current| current.restored_until.0),
        frozen: ledger.is_frozen(),
        redacted: audience != Audience::Customs,
        ..Default::default()
    };
    if let Some(recovery) = ledger.recovery().filter(|_| !response.redacted) {
        response.reporters = recovery.reporters.iter().map(ToString::to_string).collect();
        response.confirmations = ledger.recovery_confirmations().map(encode_confirmation).collect();
        for (number, entry, state) in ledger.recovery_entries() {
            response.open_entries += u32::from(state == EntryState::Open);
            response
                .entries
                .extend(with_entries.then(|| encode_entry(ledger, number, entry, state)));
        }
    }
    response
}

fn encode_confirmation(confirmation: &Confirmation) -> pb::RecoveryConfirmation {
    pb::RecoveryConfirmation {
        by: confirmation.by.to_string(),
        at_ms: confirmation.at.0,
        reason: confirmation.reason.clone(),
        accepted: confirmation.accepted.iter().copied().map(u32::from).collect(),
    }
}

fn encode_entry(ledger: &Ledger, number: u16, entry: &Entry, state: EntryState) -> pb::RecoveryEntry {
    let state = match state {
        EntryState::Open => State::Open,
        EntryState::Resolved => State::Resolved,
        EntryState::Accepted => State::Accepted,
    };
    let (mut encoded, check) = (encode_lost_entry(&entry.lost), ledger.recovery_check(number));
    if let Some(check) = check {
        let (kind, subject, check) = match check {
            Check::Scanner(id) => (Kind::Gateway, id.to_string(), recovery_entry::Check::Scanner),
            Check::Verdict { equipment, .. } => {
                (Kind::Container, equipment.to_string(), recovery_entry::Check::Verdict)
            }
            Check::Exit { equipment, .. } => (Kind::Container, equipment.to_string(), recovery_entry::Check::Exit),
        };
        (encoded.kind, encoded.subject, encoded.check) = (kind.into(), subject, check.into());
    } else if ledger.is_explained_by_image_review(&entry.lost) {
        encoded.set_check(recovery_entry::Check::Verdict);
        "was under review; its image is the only known cause and takes two readers".clone_into(&mut encoded.detail);
    }
    let check_target = check.and_then(Check::equipment).cloned().map(StopTarget::Container);
    let stage = match entry.lost.target().or(check_target) {
        Some(StopTarget::Container(equipment)) => ledger.open_inspection(&equipment).map(|case| case.stage),
        _ => None,
    };
    let stage = stage.map_or("", |stage| {
        if ledger.is_blocked_by_freeze(stage) {
            "frozen"
        } else {
            stage.as_str()
        }
    });
    pb::RecoveryEntry {
        number: number.into(),
        source: entry.by.as_ref().map_or("restore", |by| by.as_str()).to_owned(),
        state: state.into(),
        stage: stage.to_owned(),
        code: entry_code(ledger, &entry.lost, check).map(str::to_owned),
        ..encoded
    }
}

fn entry_code(ledger: &Ledger, lost: &Lost, check: Option<&Check>) -> Option<&'static str> {
    Some(match (check, lost) {
        (Some(Check::Scanner(_)), _) => "scans-awaited",
        (Some(Check::Verdict { .. }), _) => "verdict-lost",
        // The ledger stores this distinction only as a fixed description.
        (Some(Check::Exit { .. }), Lost::Change(text)) if text == "left between the backup and the restore" => {
            "exit-after-backup"
        }
        (Some(Check::Exit { .. }), _) => "exit-undated",
        _ if ledger.is_explained_by_image_review(lost) => "image-review",
        (None, Lost::Hold(key)) if key.agency == Agency::Customs => match key.target {
            StopTarget::Container(_) => "customs-hold",
            StopTarget::Bill(_) => "customs-bill-hold",
        },
        (None, Lost::Review(_)) => "review",
        (None, Lost::Gateway(_)) => "terminal-report",
        (None, Lost::Hold(_) | Lost::Webhook(_) | Lost::Change(_)) => return None,
    })
}

pub(crate) fn encode_lost_entry(lost: &Lost) -> pb::RecoveryEntry {
    let (kind, subject, detail) = match lost {
        Lost::Hold(key) => match (&key.target, key.agency) {
            (StopTarget::Container(id), Agency::Customs) => {
                (Kind::Container, id.to_string(), "was held or seized".to_owned())
            }
            (StopTarget::Container(id), agency) => (Kind::Container, id.to_string(), format!("had a {agency} hold")),
            (StopTarget::Bill(id), agency) => (Kind::Bill, id.to_string(), format!("the bill had a {agency} hold")),
        },
        Lost::Review(id) => (
            Kind::Container,
            id.to_string(),
            "awaited an officer or a control".to_owned(),
        ),
        Lost::Gateway(id) => (
            Kind::Gateway,
            id.to_string(),
            "the terminal's report of stopped containers".to_owned(),
        ),
        Lost::Webhook(name) => (
            Kind::Change,
            String::new(),
            format!("the restore suspended a webhook; tell its receiver of the freeze with `webhook replay {name}`"),
        ),
        Lost::Change(description) => (Kind::Change, String::new(), description.clone()),
    };
    pb::RecoveryEntry {
        kind: kind.into(),
        subject,
        detail,
        ..Default::default()
    }
}

/// Sets `may_leave` to false if the freeze overrides the event's permission to leave. The details remain as a record of
/// the decision.
pub fn mask_frozen_clearance(ledger: &Ledger, encoded: &mut pb::Event) {
    if encoded.may_leave == Some(true) && ledger.is_frozen_at(EntryNo(encoded.entry)) {
        encoded.may_leave = Some(false);
    }
}

/// Like `mask_frozen_clearance`, but also masks the kind and details of an event that permits an exit, because stream
/// and webhook receivers may act on them. The masked event states only that its container may not leave. `encoded` is
/// `event` as encoded for the reader.
pub fn mask_frozen_event(ledger: &Ledger, event: &Event, encoded: &mut pb::Event) {
    mask_frozen_clearance(ledger, encoded);
    if ledger.is_frozen_at(EntryNo(encoded.entry)) && event.permits_exit() {
        let has_container = !encoded.inspections.is_empty();
        let kind = if has_container { CLEARANCE_CHANGED } else { WITHHELD };
        (encoded.kind, encoded.may_leave) = (kind.to_owned(), has_container.then_some(false));
        (encoded.actor, encoded.details, encoded.detail_json, encoded.redacted) =
            (None, None, "{}".to_owned(), Some(true));
    }
}
