//! What a discharge report does to a container that is already announced.

use portcullis_domain::command::{DocumentCommand, ExternalBody};
use portcullis_domain::document::DocumentKind;
use portcullis_domain::event::Amendment;
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::manifest::Manifest;
use portcullis_proto::v1 as pb;

use super::read::{Item, Message};

/// Keeps a report from replacing a stowage plan, which states more, unless it corrects full, empty or the mass, or adds dangerous goods.
pub(super) fn keep_plans(messages: &mut [Message], ledger: &Ledger) {
    let items = messages.iter_mut().flat_map(|message| &mut message.items);
    for item in items.filter(|item| item.discharged) {
        let Some(DocumentCommand::Declare { announcement, .. }) = &mut item.command else {
            continue;
        };
        let Some(case) = ledger.open_inspection(&announcement.equipment) else {
            continue;
        };
        let (known, reported) = (&case.manifest, &announcement.manifest);
        let only_plans = case
            .each_declaration()
            .iter()
            .all(|one| DocumentKind::of(one) == DocumentKind::Plan);
        let states_load = known.empty || known.gross_mass_g.is_some() || !known.goods.is_empty();
        let is_known = |number| known.goods.iter().any(|item| item.dangerous_goods == number);
        let agrees = known.empty == reported.empty && reported.goods.iter().all(|item| is_known(item.dangerous_goods));
        let masses = known.declared_mass_g().zip(reported.declared_mass_g());
        let weighs_alike = masses.is_none_or(|(planned, weighed)| planned.abs_diff(weighed) <= planned / 10);
        if only_plans && states_load && agrees && weighs_alike {
            // The ledger ignores a plan that states nothing, but still records its sender.
            let bare = Manifest {
                document: reported.document.clone(),
                ..Manifest::default()
            };
            announcement.manifest = bare.into();
        }
    }
}

/// Whether the report was accepted for a container that was announced before.
pub(super) fn was_announced(item: &Item) -> bool {
    use pb::ContainerOutcome::{Amended, Unchanged};
    item.discharged && matches!(item.result.outcome(), Amended | Unchanged)
}

/// The amendment that makes a container available now, if it waits for a later time.
pub(super) fn availability(result: &mut pb::ContainerResult, ledger: &Ledger, now: Timestamp) -> Option<ExternalBody> {
    let case = ledger.inspection(InspectionNo(result.inspection?))?;
    if case.ready_at <= now {
        return None;
    } else if !(case.is_waiting() || case.is_on_documents()) {
        result.unchanged_fields.push("ready_at_ms".to_owned());
        return None;
    }
    Some(ExternalBody::Amend {
        equipment: case.equipment.clone(),
        amendment: Amendment {
            ready_at: Some(now),
            ..Amendment::default()
        },
        declaration: None,
        replaces: None,
        findings: Vec::new(),
    })
}
