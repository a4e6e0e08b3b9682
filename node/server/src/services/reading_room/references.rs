//! Searches the index for reference images that an analyst can compare a scan with.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{PassNo, TerminalId};
use portcullis_domain::image_review::ImageVerdict;
use portcullis_domain::inspection::{Inspection, RecordedEvidence};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::search::{Disposition, Query};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reference_image::Relation;
use portcullis_wire::reading_room::encode_analyst_view;
use tonic::Status;

use crate::services::inspections::count_within_response_limit;
use crate::services::search::{IndexQueries, query_error_status};

const MAX_IMAGES_PER_RELATION: usize = 4;
/// Maximum number of bills searched. A consolidated load can have hundreds.
const BILLS_MAX: usize = 8;
/// Maximum number of inspections read per search.
const ROWS_MAX: usize = 500;

/// Returns reference images for `case` from the given terminals, or from all terminals if the list is empty.
pub(super) async fn list(
    queries: &IndexQueries,
    case: Arc<Inspection>,
    terminals: Vec<TerminalId>,
) -> Result<Vec<pb::ReferenceImage>, Status> {
    let log_size = *queries.core.consensus.watch_log_size().borrow();
    let found = queries.index.read(log_size, move |reader| {
        let earlier_passes = views_by_pass(&case)
            .into_values()
            .rev()
            .skip(1)
            .take(MAX_IMAGES_PER_RELATION);
        let earlier_passes = Vec::from_iter(earlier_passes.map(|views| encode_analyst_view(&case, &views)));
        let (mut found, mut seen) = (
            BTreeMap::from([(Relation::SameContainer, earlier_passes)]),
            BTreeSet::from([case.no]),
        );
        let searches = [Relation::SameContainer, Relation::SameBill, Relation::SameGoods]
            .into_iter()
            .zip(reference_queries(&case));
        for (relation, query) in searches.flat_map(|(relation, queries)| std::iter::repeat(relation).zip(queries)) {
            let (images, mut rows) = (found.entry(relation).or_default(), 0);
            reader.search_imaged(&query, |other| {
                let is_related = match relation {
                    Relation::SameContainer => other.equipment.as_str() == query.container,
                    Relation::SameBill => true,
                    _ => is_cleared(&other) && is_comparable(&case.manifest, &other.manifest),
                };
                let is_visible = terminals.is_empty() || terminals.contains(&other.terminal);
                if is_related && is_visible && images.len() < MAX_IMAGES_PER_RELATION && seen.insert(other.no) {
                    images.extend(
                        views_by_pass(&other)
                            .pop_last()
                            .map(|(_, views)| encode_analyst_view(&other, &views)),
                    );
                }
                rows += 1;
                images.len() < MAX_IMAGES_PER_RELATION && rows < ROWS_MAX
            })?;
        }
        Ok(found)
    });
    let mut all = Vec::new();
    for (relation, images) in found.await.map_err(query_error_status)? {
        all.extend(images.into_iter().map(|inspection| pb::ReferenceImage {
            relation: relation.into(),
            inspection: Some(inspection),
        }));
    }
    all.truncate(count_within_response_limit(&all));
    Ok(all)
}

/// Builds the queries for the same container, the same bills and the same goods.
fn reference_queries(case: &Inspection) -> [Vec<Query>; 3] {
    let container = Query {
        container: case.equipment.to_string(),
        ..Query::default()
    };
    let routing = case.routing();
    let bills = routing.bills.iter().take(BILLS_MAX).map(|bill| Query {
        bill: Some(bill.number.clone()),
        ..Query::default()
    });
    [
        vec![container],
        bills.collect(),
        Vec::from_iter(same_goods_query(&case.manifest)),
    ]
}

/// Builds a query for released containers with the same main goods. The index cannot search for empty containers. For
/// an empty container the query therefore matches all releases, and [`is_comparable`] then keeps only the empty ones.
fn same_goods_query(manifest: &Manifest) -> Option<Query> {
    let mut hs_codes = Vec::new();
    if !manifest.empty {
        let heaviest_item = manifest.goods.iter().rev().max_by_key(|item| item.gross_mass_g)?;
        hs_codes.push(heaviest_item.commodity_code.get(..4)?.to_owned());
    }
    Some(Query {
        hs_codes,
        dispositions: vec![Disposition::Released],
        ..Query::default()
    })
}

/// An empty container is comparable only to empty containers of the same length. The length is ignored if either size
/// code is unknown.
fn is_comparable(own: &Manifest, other: &Manifest) -> bool {
    let mut codes = own.size_type.as_str().chars().zip(other.size_type.as_str().chars());
    !own.empty || (other.empty && codes.next().is_none_or(|(own, other)| own == other))
}

/// Returns whether a released container is a reliable example of compliant cargo.
fn is_cleared(case: &Inspection) -> bool {
    let read_as_clear = case
        .image_reviews
        .iter()
        .all(|review| review.outcome == Some(ImageVerdict::Clear));
    read_as_clear && case.targeting.examination_has_finds() != Some(true) && !case.is_exercise()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_container_matches_empties_of_the_same_length() {
        let manifest = |empty, size: &str| Manifest {
            empty,
            size_type: size.into(),
            ..Manifest::default()
        };
        let own = manifest(true, "45G1");
        assert!(same_goods_query(&own).unwrap().hs_codes.is_empty());
        assert!(same_goods_query(&manifest(false, "45G1")).is_none());
        let others = [(true, "42G1"), (true, ""), (true, "22G1"), (false, "45G1")];
        assert_eq!(
            others.map(|(empty, size)| is_comparable(&own, &manifest(empty, size))),
            [true, true, false, false]
        );
    }
}
