//! Searches an index that is still being built. Its rows may be outdated, so open inspections come from the ledger.

use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::search::Query;
use portcullis_ledger::Ledger;
use portcullis_search::Error;

/// The last inspection of a page, if there may be more.
type PageEnd = Result<Option<InspectionNo>, Error>;

/// Visits the matches of `search_index` and, for a query by container alone, those in the ledger. The order is newest
/// first, until `visit` returns `false`.
pub(super) fn search(
    ledger: &Ledger,
    query: &Query,
    search_index: impl FnOnce(&mut dyn FnMut(Inspection) -> bool) -> PageEnd,
    mut visit: impl FnMut(Inspection) -> bool,
) -> PageEnd {
    let is_by_container = *query
        == Query {
            container: query.container.clone(),
            before: query.before,
            examiners_seals: query.examiners_seals,
            ..Query::default()
        };
    let mut open = Vec::from_iter(
        ledger
            .inspections_from(InspectionNo(0))
            .take_while(|case| is_by_container && query.before.is_none_or(|before| case.no < before))
            .filter(|case| case.equipment.as_str().contains(&query.container)),
    );
    let mut page_end = None;
    let mut add = |case: &Inspection| {
        if page_end.is_none() && !visit(case.clone()) {
            page_end = Some(case.no);
        }
        page_end.is_none()
    };
    search_index(&mut |row| {
        while let Some(newer) = open.pop_if(|case| case.no >= row.no) {
            if newer.no != row.no && !add(newer) {
                return false;
            }
        }
        match ledger.inspection(row.no) {
            Some(current) => add(current),
            // Skip a visit whose end is not indexed yet: its row could show a seized container as released.
            None => row.is_open() || add(&row),
        }
    })?;
    while open.pop().is_some_and(|case| add(case)) {}
    Ok(page_end)
}
