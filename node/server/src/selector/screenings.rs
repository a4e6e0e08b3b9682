//! Remembers which inspections this leader has screened against the watch lists in use, so that neither a recheck nor a
//! departure screens the same values again. Without a record here, an inspection is screened in full.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::packed::PackedManifest;
use portcullis_domain::routing::Routing;
use portcullis_domain::targeting::ListVersion;
use portcullis_ledger::Ledger;

use super::inputs::scanned_names;

/// Room for the records of closed inspections whose departures are yet to be screened.
const CLOSED_RECORDS_MIN: usize = 1024;

/// Shared by the selector's tasks for one leader term.
#[derive(Default)]
pub(super) struct Screenings(Mutex<State>);

#[derive(Default)]
struct State {
    lists: Vec<ListVersion>,
    by_inspection: BTreeMap<InspectionNo, Screening>,
}

struct Screening {
    documents: Vec<PackedManifest>,
    routing: Routing,
    scanned_names: Vec<Digest>,
    /// Whether any value matched a list, even if the hit was dismissed or already logged.
    has_match: bool,
    /// The latest log size at which the inspection is known to have had these values.
    log_size: u64,
}

impl Screenings {
    /// Forgets all screenings if the lists have changed.
    pub(super) fn set_lists(&self, lists: Vec<ListVersion>) {
        let mut state = self.lock();
        if state.lists != lists {
            state.lists = lists;
            state.by_inspection.clear();
        }
    }

    /// Records that `case`, as it was at `log_size`, is completely screened and that its hits are in the log.
    pub(super) fn record(&self, case: &Inspection, log_size: u64, has_match: bool) {
        let screening = Screening {
            documents: case.documents().cloned().collect(),
            routing: case.routing(),
            scanned_names: scanned_names(case),
            has_match,
            log_size,
        };
        self.lock().by_inspection.insert(case.no, screening);
    }

    /// Returns whether `case` still has the values that were screened. If so, its record is extended to `log_size`.
    pub(super) fn renew(&self, case: &Inspection, log_size: u64) -> bool {
        let mut state = self.lock();
        let current = state.by_inspection.get_mut(&case.no).filter(|known| {
            case.documents().eq(&known.documents)
                && known.routing == case.routing()
                && known.scanned_names == scanned_names(case)
        });
        current.map(|known| known.log_size = log_size).is_some()
    }

    /// Removes the record of an inspection. Returns the log size at which nothing in it matched any of `lists`.
    pub(super) fn take_if_clean(&self, no: InspectionNo, lists: &[ListVersion]) -> Option<u64> {
        let mut state = self.lock();
        let known = state.by_inspection.remove(&no)?;
        (!known.has_match && lists.iter().all(|list| state.lists.contains(list))).then_some(known.log_size)
    }

    pub(super) fn evict_closed(&self, ledger: &Ledger) {
        let records = &mut self.lock().by_inspection;
        if records.len() > 2 * ledger.inspection_count() + CLOSED_RECORDS_MIN {
            records.retain(|no, _| ledger.inspection(*no).is_some());
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::manifest::Manifest;
    use portcullis_domain::version::Version;
    use portcullis_driver::{LedgerDriver, build};

    use super::*;

    fn list(name: &str, version: u8) -> ListVersion {
        ListVersion {
            name: name.parse().unwrap(),
            version: Digest([version; 32]),
            record: Digest([version; 32]),
            entries: 1,
            max_age_days: 7,
        }
    }

    fn announced() -> Inspection {
        let mut driver = LedgerDriver::at_version(Version::NEWEST);
        let announcement = build::announcement("MSKU1234565".parse().unwrap(), "T1", Manifest::default());
        let no = driver.announce(announcement).unwrap();
        Inspection::clone(&driver.inspection(no))
    }

    #[test]
    fn a_departure_is_clean_only_without_a_match_in_the_same_version_of_every_list() {
        let (screenings, case, used) = (Screenings::default(), announced(), list("un", 1));
        screenings.set_lists(vec![used.clone()]);
        for (has_match, active, expected) in [
            (false, vec![used.clone()], Some(7)),
            (true, vec![used.clone()], None),
            (false, vec![list("un", 2)], None),
            (false, vec![used.clone(), list("eu", 3)], None),
        ] {
            screenings.record(&case, 7, has_match);
            assert_eq!(screenings.take_if_clean(case.no, &active), expected);
        }
        screenings.record(&case, 7, false);
        screenings.set_lists(vec![list("un", 2)]);
        assert_eq!(screenings.take_if_clean(case.no, &[list("un", 2)]), None);
    }

    #[test]
    fn a_screening_is_renewed_only_while_the_documents_are_the_same() {
        let (screenings, mut case) = (Screenings::default(), announced());
        assert!(!screenings.renew(&case, 6));
        screenings.record(&case, 7, false);
        assert!(screenings.renew(&case, 8));
        case.manifest.seals.push("SL1".into());
        assert!(!screenings.renew(&case, 9));
        assert_eq!(screenings.take_if_clean(case.no, &[]), Some(8));
    }
}
