//! Conversions for document previews and uploaded gate-out lists.

use std::collections::BTreeMap;

use portcullis_domain::command::{DocumentCommand, ExternalBody, ExternalCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{Manifest, PartyDetails, PartyRole, Personal};
use portcullis_domain::outcome::Applied;
use portcullis_domain::report::ReportKind;
use portcullis_ledger::{ExitPreview, OrderEffect};
use portcullis_proto::v1 as pb;

use crate::announcement::decode_equipment;
use crate::context::Context;
use crate::invalid::{self, InvalidField};
use crate::write::encode_record_exit;

/// The maximum length of each list (goods, parties, seals, bills, findings) in a container preview.
const PREVIEW_ITEMS_MAX: usize = 5;

/// The maximum number of columns whose meaning can be chosen at once.
pub const COLUMNS_MAX: usize = 256;

/// Decodes the chosen meaning of each header. `None` stands for automatic recognition.
///
/// # Errors
/// Fails if a key is invalid or repeated, or a meaning is not one of `meanings`.
pub fn decode_column_choices(
    choices: Vec<pb::ColumnChoice>,
    meanings: &[String],
) -> Result<BTreeMap<Digest, Option<String>>, InvalidField> {
    let mut decoded = BTreeMap::new();
    invalid::bounded_list("choices", choices, COLUMNS_MAX, |choice| {
        let meaning = Some(choice.meaning).filter(|meaning| !meaning.is_empty());
        if meaning.as_ref().is_some_and(|meaning| !meanings.contains(meaning)) {
            return Err(InvalidField::new("meaning", "choose one that the preview offers"));
        }
        match decoded.insert(invalid::parse("key", &choice.key)?, meaning) {
            Some(_) => Err(InvalidField::new("key", "name each column once")),
            None => Ok(()),
        }
    })?;
    Ok(decoded)
}

/// Summarises the command that a document produces for one container.
pub fn encode_container_preview(
    mut result: pb::ContainerResult,
    command: Option<&DocumentCommand>,
) -> pb::PreviewedContainer {
    let empty_manifest = Manifest::default();
    let (kind, manifest): (&str, &Manifest) = match command {
        Some(DocumentCommand::Declare { announcement, .. }) => match ReportKind::of(&announcement.manifest) {
            ReportKind::Document => ("declaration", &*announcement.manifest),
            kind => (kind.as_str(), &*announcement.manifest),
        },
        Some(DocumentCommand::Report(command)) => (command.report.kind.as_str(), &*command.report.content),
        Some(DocumentCommand::Cancel { .. } | DocumentCommand::CancelBills { .. }) => ("cancellation", &empty_manifest),
        Some(DocumentCommand::Exit { .. } | DocumentCommand::GateOut { .. }) => ("gate_out", &empty_manifest),
        Some(DocumentCommand::Restow(_)) => ("restow", &empty_manifest),
        _ => ("", &empty_manifest),
    };
    let mut shortened = Vec::new();
    let mut first_items = |list: &str, mut items: Vec<String>| {
        shortened.extend((items.len() > PREVIEW_ITEMS_MAX).then(|| list.to_owned()));
        items.truncate(PREVIEW_ITEMS_MAX);
        Vec::from_iter(items.iter().map(|item| item.trim().to_owned()))
    };
    let goods = manifest.goods.iter();
    let goods = goods.map(|item| format!("{} {}", item.commodity_code, item.description));
    let bills = manifest
        .routing
        .bills
        .iter()
        .map(|bill| bill.number.as_str().to_owned());
    let masses = manifest.goods.iter().filter_map(|item| item.gross_mass_g);
    result.findings.truncate(PREVIEW_ITEMS_MAX);
    pb::PreviewedContainer {
        result: Some(result),
        kind: kind.to_owned(),
        goods: first_items("goods", goods.collect()),
        parties: first_items("parties", party_names(manifest)),
        seals: first_items("seals", manifest.seals.iter().map(ToString::to_string).collect()),
        bills: first_items("bills", bills.collect()),
        gross_mass_g: manifest.gross_mass_g.or(masses.reduce(u64::saturating_add)),
        empty: manifest.empty,
        shortened,
    }
}

/// Returns the distinct names of the parties. The receiver comes first and the sender next, so that both are shown.
fn party_names(manifest: &Manifest) -> Vec<String> {
    let mut parties = Vec::from_iter(manifest.parties.iter());
    parties.sort_by_key(|party| match party.role {
        PartyRole::Consignee | PartyRole::Importer => 0,
        PartyRole::Consignor | PartyRole::Exporter => 1,
        PartyRole::Other => 3,
        _ => 2,
    });
    let mut names = Vec::new();
    for party in parties {
        if let Personal::Open { value, .. } = &party.identity {
            let name = PartyDetails::parse(value).name.to_owned();
            if !names.contains(&name) {
                names.push(name);
            }
        }
    }
    names
}

/// Encodes the effect of a scan order.
pub fn encode_order_effect(effect: OrderEffect, is_confirmed: bool) -> pb::scan_order_row::Effect {
    use pb::scan_order_row::Effect;
    match effect {
        OrderEffect::Scan => Effect::Scan,
        OrderEffect::RevokesRelease => Effect::RevokesRelease,
        OrderEffect::AwaitsDocuments => Effect::AwaitsDocuments,
        OrderEffect::Settled => Effect::Settled,
        OrderEffect::Waived => Effect::Waived,
        OrderEffect::Left | OrderEffect::Mistyped if is_confirmed => Effect::AwaitsDocuments,
        OrderEffect::Left => Effect::Left,
        OrderEffect::Mistyped => Effect::Mistyped,
    }
}

/// Encodes a row of a gate-out list. The caller adds the line number and text.
pub fn encode_gate_out_row(equipment: &EquipmentId, preview: ExitPreview) -> pb::GateOutRow {
    pb::GateOutRow {
        gate_out: Some(pb::GateOut {
            equipment_id: equipment.to_string(),
            inspection: preview.inspection.map(|no| no.0),
            // Whether an exit is already recorded for this visit or a recent one.
            left_before: preview.left_before,
        }),
        may_leave: preview.may_leave,
        mistyped: preview.inspection.is_none() && !equipment.findings().is_empty(),
        ..pb::GateOutRow::default()
    }
}

/// Builds the exit command for one container of a list, with a per-container request id. Returns `None` if the
/// container's state has changed since the preview.
///
/// # Errors
/// Fails if the container number is invalid.
pub fn decode_gate_out(
    context: &Context,
    previewed: &pb::GateOut,
    preview: impl FnOnce(&EquipmentId) -> ExitPreview,
) -> Result<Option<ExternalCommand>, InvalidField> {
    let equipment = decode_equipment("gate_outs.equipment_id", &previewed.equipment_id)?;
    let current = preview(&equipment);
    let is_unchanged =
        current.inspection.map(|no| no.0) == previewed.inspection && (previewed.left_before || !current.left_before);
    let digest = Digest::of(format!("{} {equipment}", context.request).as_bytes()).to_string();
    let context = Context {
        request: invalid::parse("context.request_id", &format!("exit-{digest:.32}"))?,
        ..context.clone()
    };
    let gate = portcullis_domain::instruction::ROAD_GATE.to_owned();
    Ok(is_unchanged.then(|| context.command(ExternalBody::RecordExit { equipment, gate })))
}

/// Encodes the result of one gate-out. `applied` is `None` if the gate-out was skipped.
pub fn encode_gate_out_result(equipment_id: String, applied: Option<&Applied>) -> pb::ContainerResult {
    let mut result = pb::ContainerResult {
        equipment_id,
        ..Default::default()
    };
    let Some(exit) = applied.map(encode_record_exit) else {
        let reason = "its exit was recorded or another visit began since the preview; preview the list again";
        crate::document::mark_declined(
            &mut result,
            pb::ContainerOutcome::Skipped,
            "CASE_CHANGED",
            reason.to_owned(),
        );
        return result;
    };
    result.set_outcome(match (exit.moving, exit.was_free) {
        (true, _) => pb::ContainerOutcome::Moving,
        (false, true) => pb::ContainerOutcome::Departed,
        (false, false) => pb::ContainerOutcome::LeftUnreleased,
    });
    (result.inspection, result.applied) = (exit.inspection, exit.applied);
    result
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::InspectionNo;

    use super::*;
    use crate::context::decode_context;

    #[test]
    fn a_gate_out_ends_only_the_visit_that_was_previewed() {
        let [source, request_id, principal] = ["console", "r1", "kim"].map(str::to_owned);
        let context = decode_context(Some(pb::RequestContext {
            source,
            request_id,
            principal,
        }))
        .unwrap();
        let returned_container = ExitPreview {
            inspection: Some(InspectionNo(9)),
            may_leave: true,
            left_before: true,
        };
        for (inspection, left_before, is_sent) in [
            (Some(9), true, true),
            (Some(9), false, false),
            (Some(4), true, false),
            (None, true, false),
        ] {
            let previewed = pb::GateOut {
                equipment_id: "MSKU1234565".to_owned(),
                inspection,
                left_before,
            };
            assert_eq!(
                decode_gate_out(&context, &previewed, |_| returned_container)
                    .unwrap()
                    .is_some(),
                is_sent,
                "{previewed:?}"
            );
        }
    }

    #[test]
    fn the_preview_shows_the_consignee_first_and_each_name_once() {
        let party = |role: PartyRole, name: &str| portcullis_domain::manifest::Party {
            role,
            identity: Personal::Open {
                salt: [1; 16],
                value: name.to_owned(),
            },
        };
        let mut parties = Vec::from(["a", "a", "b", "c", "d", "e"].map(|name| party(PartyRole::Carrier, name)));
        parties.push(party(PartyRole::Consignee, "Receiver"));
        let manifest = Manifest {
            parties,
            ..Manifest::default()
        };
        assert_eq!(party_names(&manifest), ["Receiver", "a", "b", "c", "d", "e"]);
    }
}
