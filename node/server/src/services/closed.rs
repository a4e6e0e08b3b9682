//! Reads closed inspections. The ledger no longer holds them, so they are located through the index and rebuilt from
//! the decision log.

use portcullis_consensus::View;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_wire::reader::Reader;
use portcullis_wire::watch::ListQuery;
use tonic::Status;

use super::{Core, read_error_status};
use crate::closed::{self, InspectionEvents, LoadEventsError};

/// Maximum number of inspections rebuilt per page, including those that do not match the query.
const MAX_REBUILDS: usize = 100;
/// Number of inspection numbers fetched per index query.
const INDEX_BATCH_SIZE: usize = 500;

impl Core {
    /// Returns all events of an open or closed inspection, oldest first. Empty if the inspection does not exist.
    pub(super) async fn inspection_events(&self, no: InspectionNo) -> Result<InspectionEvents, Status> {
        let events = closed::load_events(&self.consensus, no).await;
        events.map_err(|error| history_error_status(&error))
    }

    /// Rebuilds an inspection that is not open in `view`. Returns `None` if it did not exist as of that view.
    pub(super) async fn closed_inspection(
        &self,
        view: &View,
        no: InspectionNo,
    ) -> Result<Option<(Inspection, InspectionEvents)>, Status> {
        if no.0 > view.ledger.last_command_no().0 {
            return Ok(None);
        }
        let closed = closed::load_inspection(&self.consensus, no).await;
        closed.map_err(|error| history_error_status(&error))
    }

    /// Returns a container's last closed visit at one of the terminals that the caller (`reader`) may see. Visits at
    /// other terminals are ignored.
    pub(super) async fn last_closed_visit(
        &self,
        view: &View,
        equipment: &EquipmentId,
        reader: &Reader,
    ) -> Result<Option<(Inspection, InspectionEvents)>, Status> {
        let mut until = view.ledger.last_command_no().0;
        for _ in 0..MAX_REBUILDS {
            let last = self.consensus.last_inspection_of_container(equipment, until);
            let Some(no) = last.await.map_err(|error| read_error_status(&error))?.map(InspectionNo) else {
                break;
            };
            if view.ledger.inspection(no).is_none() {
                let visit = self.closed_inspection(view, no).await?;
                if visit
                    .as_ref()
                    .is_some_and(|(case, _)| reader.covers_terminal(&case.terminal))
                {
                    return Ok(visit);
                }
            }
            until = no.0.saturating_sub(1);
        }
        Ok(None)
    }

    /// Returns one page of the closed inspections that match `query`, in ascending order. If more may follow, also
    /// returns the last inspection number examined.
    pub(super) async fn closed_page(
        &self,
        view: &View,
        query: &ListQuery,
        reader: &Reader,
    ) -> Result<(Vec<Inspection>, Option<InspectionNo>), Status> {
        let mut found = Vec::new();
        let mut rebuilt_count = 0;
        let mut from = query.after.map_or(0, |after| after.0.saturating_add(1));
        loop {
            let consensus = &self.consensus;
            let numbers = match &query.container {
                Some(container) => {
                    consensus
                        .inspections_of_container(container, from, INDEX_BATCH_SIZE)
                        .await
                }
                None => consensus.inspections(from, INDEX_BATCH_SIZE).await,
            };
            let numbers = numbers.map_err(|error| read_error_status(&error))?;
            if numbers.is_empty() {
                return Ok((found, None));
            }
            for no in numbers.into_iter().map(InspectionNo) {
                from = no.0.saturating_add(1);
                if view.ledger.inspection(no).is_some() {
                    continue;
                }
                let Some((inspection, _)) = self.closed_inspection(view, no).await? else {
                    // This inspection and all later ones were announced after the view was taken.
                    return Ok((found, None));
                };
                rebuilt_count += 1;
                if query.matches(&inspection) && reader.lists(&inspection) {
                    found.push(inspection);
                }
                if found.len() == query.page_size || rebuilt_count == MAX_REBUILDS {
                    return Ok((found, Some(no)));
                }
            }
        }
    }
}

pub(super) fn history_error_status(error: &LoadEventsError) -> Status {
    match error {
        LoadEventsError::Read(error) => read_error_status(error),
        LoadEventsError::Damaged(_) => portcullis_wire::status::internal(&error.to_string()),
    }
}
