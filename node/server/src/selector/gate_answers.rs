//! Screens a released container for a gate that asks directly. After a list's import, the leader needs time to index it
//! and to screen the whole port again, and a slow personal data store prolongs that.

use std::time::Duration;

use portcullis_domain::inspection::Inspection;
use portcullis_domain::targeting::ListVersion;
use portcullis_ledger::Ledger;

use super::hits::DeclaredValue;
use super::inputs::{has_new_hit, non_party_values};
use super::store_calls::with_short_timeout;
use super::worker::RESCREENING_MAX_MS;
use super::{ListState, WatchListIndexes};
use crate::personal::{Lookup, PersonalData};

/// How long a gate's request waits for an index.
const INDEX_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the lists against which some containers may not have been screened yet.
pub(crate) fn recent_lists(ledger: &Ledger) -> Vec<ListVersion> {
    let lists = ledger.watch_lists();
    let recent = lists.filter(|record| ledger.now().millis_since(record.at) <= RESCREENING_MAX_MS);
    recent.map(|record| record.list.clone()).collect()
}

impl WatchListIndexes {
    /// Returns whether the container has a hit on `lists` that is not in the log, or cannot be screened right now.
    pub(crate) async fn may_have_new_hit(
        &self,
        personal: &PersonalData,
        lists: &[ListVersion],
        case: &Inspection,
    ) -> bool {
        let Some(parties) = with_short_timeout(personal.parties(case)).await else {
            // The selector sends the container to officers if the store has a fault that waiting will not mend.
            return personal.fault().is_none();
        };
        let mut values = non_party_values(case);
        for party in parties {
            if let Lookup::Found(name) = party.name {
                values.push(DeclaredValue::party(party.role, &String::from_utf8_lossy(&name)));
            }
        }
        for list in lists {
            let indexed = match self.wait_loaded(list, INDEX_TIMEOUT).await {
                ListState::Ready(indexed) => indexed,
                ListState::Loading | ListState::Building => return true,
                ListState::Unreadable | ListState::TooLarge(_) => continue,
            };
            for value in &values {
                if has_new_hit(personal, (&list.name, &indexed), value, case.no).await {
                    return true;
                }
            }
        }
        false
    }
}
