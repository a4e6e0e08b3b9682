//! Searches the parties and remarks of documents for the numbers of bills of lading that are on hold. The ledger cannot
//! do this itself, because those texts are in the personal data store. Runs even if there are no watch lists and the
//! policy does not select containers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::packed::PackedManifest;
use portcullis_ledger::Ledger;
use tokio::time::{Instant, sleep};

use super::Selector;
use super::store_calls::StoreProblems;
use crate::personal::Lookup;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
const MAX_CONCURRENT_SEARCHES: usize = 128;

pub(super) fn has_held_bills(ledger: &Ledger) -> bool {
    ledger.held_bills().next().is_some()
}

/// Searches an inspection when its documents change, and all open inspections after a new hold.
pub(super) async fn watch(selector: &Selector) {
    let (mut cursor, mut previous_holds) = (None, BTreeSet::new());
    let mut searched: BTreeMap<InspectionNo, Vec<PackedManifest>> = BTreeMap::new();
    let (mut failed, mut retry_at) = (BTreeSet::new(), Instant::now());
    loop {
        sleep(POLL_INTERVAL).await;
        if !selector.consensus.with_ledger(has_held_bills) {
            searched.clear();
            continue;
        }
        let ledger = Arc::clone(&selector.consensus.view().ledger);
        let current_holds = BTreeSet::from_iter(ledger.held_bills().map(|(bill, at)| (bill.clone(), at)));
        let mut to_search = match cursor.replace(ledger.last_command_no()) {
            Some(cursor) if current_holds.is_subset(&previous_holds) => {
                BTreeSet::from_iter(ledger.changed_since(cursor).map(|case| case.no))
            }
            _ => {
                searched.clear();
                BTreeSet::from_iter(ledger.inspections_from(InspectionNo(0)).map(|case| case.no))
            }
        };
        previous_holds = current_holds;
        if !failed.is_empty() && retry_at <= Instant::now() {
            tracing::warn!(
                inspections = failed.len(),
                "parties could not be searched for held bills; retrying"
            );
            to_search.append(&mut failed);
            retry_at = Instant::now() + RETRY_INTERVAL;
        }
        let mut cases = Vec::from_iter(to_search.into_iter().filter_map(|no| ledger.inspection(no)));
        cases.retain(|case| searched.get(&case.no).is_none_or(|known| case.documents().ne(known)));
        for batch in cases.chunks(MAX_CONCURRENT_SEARCHES) {
            let searches = Vec::from_iter(batch.iter().map(|case| find_and_record(selector, case)));
            let results = join_all(searches).await;
            for (case, problems) in batch.iter().zip(results) {
                if !problems.any() {
                    searched.insert(case.no, case.documents().cloned().collect());
                } else {
                    failed.insert(case.no);
                }
            }
            tokio::task::yield_now().await;
        }
        if searched.len() > 2 * ledger.inspection_count() {
            searched.retain(|no, _| ledger.inspection(*no).is_some());
        }
    }
}

/// Proposes a `NoteBill` command for each held bill found in an inspection's parties.
pub(super) async fn find_and_record(selector: &Selector, case: &Inspection) -> StoreProblems {
    let (mut bills, mut problems) = (BTreeSet::new(), StoreProblems::default());
    if case.documents().all(|document| document.parties.is_empty()) {
        return problems;
    }
    let parties = problems
        .track(selector.personal.parties(case))
        .await
        .unwrap_or_default();
    for party in parties {
        match party.name {
            Lookup::Found(value) => {
                let value = String::from_utf8_lossy(&value);
                bills.extend(
                    selector
                        .consensus
                        .with_ledger(|ledger| ledger.held_bills_in(case, &value)),
                );
            }
            Lookup::Erased => {}
            Lookup::Missing => problems.failed = true,
        }
    }
    let inspection = case.no;
    let commands = Vec::from_iter(
        bills
            .into_iter()
            .map(|bill| ClusterCommand::NoteBill { inspection, bill }),
    );
    problems.failed |= !commands.is_empty() && selector.propose(commands).await.contains(&false);
    problems
}
