//! Lists the reference images that an analyst can compare a scan with.

use std::collections::BTreeMap;
use std::sync::Arc;

use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{InspectionNo, PassNo, TerminalId};
use portcullis_domain::inspection::{Inspection, RecordedEvidence};
use portcullis_domain::manifest::PartyRole;
use portcullis_proto::v1 as pb;
use portcullis_search::Relation;
use portcullis_wire::reading_room::encode_analyst_view;
use tonic::Status;

use crate::personal::{Lookup, NamedParty, PersonalData};
use crate::services::inspections::count_within_response_limit;
use crate::services::search::{IndexQueries, query_error_status};

/// The number of a shipper's latest visits that are compared.
const SHIPPER_VISITS_MAX: usize = 500;

/// Returns reference images for `case` from the given terminals, or from all terminals if the list is empty. The caller
/// fills in `read_point`.
pub(super) async fn list(
    queries: &IndexQueries,
    case: Arc<Inspection>,
    terminals: Vec<TerminalId>,
) -> Result<pb::ListReferenceImagesResponse, Status> {
    let log_size = *queries.core.consensus.watch_log_size().borrow();
    let visits = Box::pin(shipper_visits(&queries.core.personal, &case, log_size)).await;
    let (shipper_unavailable, visits) = (visits.is_err(), visits.unwrap_or_default());
    let found = queries.index.read(log_size, move |reader| {
        let is_visible = |other: &Inspection| {
            (terminals.is_empty() || terminals.contains(&other.terminal)) && !views_by_pass(other).is_empty()
        };
        let references = reader.references(&case, &visits, &is_visible)?;
        Ok(encode_references(&case, &references))
    });
    let mut images = found.await.map_err(query_error_status)?;
    images.truncate(count_within_response_limit(&images));
    Ok(pb::ListReferenceImagesResponse {
        images,
        read_point: None,
        shipper_unavailable,
    })
}

/// Returns the latest visits of the case's shipper. An erased name links no visits.
async fn shipper_visits(
    personal: &PersonalData,
    case: &Inspection,
    log_size: u64,
) -> Result<Vec<InspectionNo>, Status> {
    let is_shipper = |role: PartyRole| matches!(role, PartyRole::Consignor | PartyRole::Exporter);
    if case.appearance().is_none() || !case.manifest.parties.iter().any(|party| is_shipper(party.role)) {
        return Ok(Vec::new());
    }
    // A replica that lags could lack an erasure.
    personal.wait_caught_up(log_size).await?;
    let parties = personal.parties(case).await?;
    let is_named_shipper = |party: &&NamedParty| is_shipper(party.role) && matches!(party.name, Lookup::Found(_));
    let Some(shipper) = parties.iter().find(is_named_shipper).map(|party| party.id) else {
        return Ok(Vec::new());
    };
    personal
        .earlier_visits(shipper, InspectionNo(u64::MAX), SHIPPER_VISITS_MAX)
        .await
}

/// Encodes the case's own earlier passes, then the latest pass of each reference.
fn encode_references(case: &Inspection, references: &[(Relation, Inspection)]) -> Vec<pb::ReferenceImage> {
    let earlier_passes = views_by_pass(case).into_values().rev().skip(1);
    let own = earlier_passes.map(|views| (Relation::SameContainer, case, views));
    let others = references
        .iter()
        .filter_map(|(relation, other)| Some((*relation, other, views_by_pass(other).pop_last()?.1)));
    let mut images: Vec<pb::ReferenceImage> = Vec::new();
    for (relation, shown, views) in own.chain(others) {
        let encoded = match relation {
            Relation::SameContainer => pb::reference_image::Relation::SameContainer,
            Relation::SameBill => pb::reference_image::Relation::SameBill,
            Relation::SameGoods => pb::reference_image::Relation::SameGoods,
            Relation::SameShipper => pb::reference_image::Relation::SameShipper,
            Relation::LooksAlike => pb::reference_image::Relation::LooksAlike,
        };
        if images.iter().filter(|image| image.relation() == encoded).count() < relation.limit() {
            images.push(pb::ReferenceImage {
                relation: encoded.into(),
                inspection: Some(encode_analyst_view(shown, &views)),
            });
        }
    }
    images
}

/// Returns the latest analysis of each X-ray view per pass, excluding scans that show another container.
fn views_by_pass(case: &Inspection) -> BTreeMap<PassNo, Vec<&RecordedEvidence>> {
    let mut passes = BTreeMap::<_, Vec<&RecordedEvidence>>::new();
    for record in &case.evidence {
        let view = record.evidence.modality;
        if matches!(view, Modality::Radiography | Modality::RadiographyAbove) && record.evidence.readings.is_some() {
            let views = passes.entry(record.pass).or_default();
            views.retain(|known| known.evidence.modality != view);
            views.push(record);
        }
    }
    passes.retain(|pass, _| !case.scans.iter().any(|scan| scan.detached && scan.pass == *pass));
    passes
}
