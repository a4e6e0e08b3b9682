//! Closed inspections, which the ledger no longer holds: found through the index, rebuilt from the decision log.

use portcullis_consensus::View;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_wire::reader::Reader;
use portcullis_wire::watch::ListQuery;
use tonic::Status;

use super::{Core, failed_read};
use crate::closed::{self, Course, CourseError};

/// The most closed inspections that are rebuilt for one page of a list, whether they are wanted or not.
const REBUILT_MAX: usize = 100;
/// Inspections asked of the index at once.
const NUMBERS: usize = 500;

impl Core {
    /// All events of an inspection, open or closed, oldest first; none if there is no such inspection.
    pub(super) async fn course(&self, no: InspectionNo) -> Result<Course, Status> {
        let course = closed::course(&self.consensus, no).await;
        course.map_err(|error| unreadable(&error))
    }

    /// An inspection that is not open in a view: closed by then, or never there.
    pub(super) async fn closed(&self, view: &View, no: InspectionNo) -> Result<Option<(Inspection, Course)>, Status> {
        if no.0 > view.ledger.number().0 {
            return Ok(None);
        }
        let closed = closed::read(&self.consensus, no).await;
        closed.map_err(|error| unreadable(&error))
    }

    /// The last closed visit of a container at the terminals of a reader. Visits elsewhere make no difference to the result.
    pub(super) async fn last_visit(
        &self,
        view: &View,
        equipment: &EquipmentId,
        reader: &Reader,
    ) -> Result<Option<(Inspection, Course)>, Status> {
        let mut until = view.ledger.number().0;
        for _ in 0..REBUILT_MAX {
            let last = self.consensus.last_inspection_of_container(equipment, until);
            let Some(no) = last.await.map_err(|error| failed_read(&error))?.map(InspectionNo) else {
                break;
            };
            if view.ledger.inspection(no).is_none() {
                let visit = self.closed(view, no).await?;
                if visit.as_ref().is_some_and(|(case, _)| reader.covers(&case.terminal)) {
                    return Ok(visit);
                }
            }
            until = no.0.saturating_sub(1);
        }
        Ok(None)
    }

    /// One page of the closed inspections that a list asks for, ascending, and the last number that was looked at when
    /// there may be more.
    pub(super) async fn closed_page(
        &self,
        view: &View,
        query: &ListQuery,
        reader: &Reader,
    ) -> Result<(Vec<Inspection>, Option<InspectionNo>), Status> {
        let mut found = Vec::new();
        let mut rebuilt = 0;
        let mut from = query.after.map_or(0, |after| after.0.saturating_add(1));
        loop {
            let consensus = &self.consensus;
            let numbers = match &query.container {
                Some(container) => consensus.inspections_of_container(container, from, NUMBERS).await,
                None => consensus.inspections(from, NUMBERS).await,
            };
            let numbers = numbers.map_err(|error| failed_read(&error))?;
            if numbers.is_empty() {
                return Ok((found, None));
            }
            for no in numbers.into_iter().map(InspectionNo) {
                from = no.0.saturating_add(1);
                if view.ledger.inspection(no).is_some() {
                    continue;
                }
                let Some((inspection, _)) = self.closed(view, no).await? else {
                    // Announced after the view was taken, and so is everything after it.
                    return Ok((found, None));
                };
                rebuilt += 1;
                if query.matches(&inspection) && reader.covers(&inspection.terminal) {
                    found.push(inspection);
                }
                if found.len() == query.page_size || rebuilt == REBUILT_MAX {
                    return Ok((found, Some(no)));
                }
            }
        }
    }
}

pub(super) fn unreadable(error: &CourseError) -> Status {
    match error {
        CourseError::Read(error) => failed_read(error),
        CourseError::Damaged(_) => portcullis_wire::status::internal(&error.to_string()),
    }
}
