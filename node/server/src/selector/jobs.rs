//! One selection attempt for one inspection, and the two steps that gather its inputs: a read of the local store that a
//! batch shares, then the work that only this inspection needs.

use std::sync::Arc;

use portcullis_domain::inspection::Inspection;
use portcullis_domain::policy::Policy;
use portcullis_domain::targeting::ListVersion;
use tokio::time::Instant;

use super::inputs::{GatheredInputs, StoredInputs, gather, read_batch};
use super::{ListState, Selector, held_bills};

pub(super) struct Job {
    pub(super) case: Arc<Inspection>,
    /// The size of the decision log when `case` was read.
    pub(super) log_size: u64,
    pub(super) generation: u64,
    pub(super) started: Instant,
    pub(super) needs: Needs,
    pub(super) gathered: GatheredInputs,
}

/// The inputs to gather.
pub(super) struct Needs {
    /// Empty if the inspection is already screened.
    pub(super) lists: Arc<[(ListVersion, ListState)]>,
    /// Set if the trader's history and the indicators are needed.
    pub(super) ranking_policy: Option<Arc<Policy>>,
    pub(super) bill_search: bool,
    pub(super) partners: bool,
    pub(super) awaits_selection: bool,
}

impl Needs {
    pub(super) fn parties(&self) -> bool {
        !self.lists.is_empty() || self.ranking_policy.is_some()
    }
}

/// Reads the local store once for all `jobs`.
pub(super) async fn read_together(selector: &Selector, jobs: Vec<Job>) -> Vec<(Job, StoredInputs)> {
    let batch = Vec::from_iter(jobs.iter().map(|job| (&*job.case, job.needs.ranking_policy.is_some())));
    let stored = read_batch(&selector.personal, &batch).await;
    jobs.into_iter().zip(stored).collect()
}

impl Job {
    /// Completes the inputs. May wait for other nodes and partners.
    pub(super) async fn gather(mut self, selector: &Selector, stored: StoredInputs) -> Self {
        let (personal, case, needs, gathered) = (&selector.personal, &*self.case, &self.needs, &mut self.gathered);
        if needs.parties() {
            *gathered = gather(personal, case, &needs.lists, needs.ranking_policy.is_some(), stored).await;
        }
        if let Some(policy) = &needs.ranking_policy {
            selector.indicators.score(case, policy, gathered);
        }
        // Recording a held bill changes the inspection, so this job is discarded and repeated. The selection is
        // therefore committed after the hold.
        if needs.bill_search {
            let problems = Box::pin(held_bills::find_and_record(selector, case)).await;
            gathered.problems.slow |= problems.slow;
            gathered.problems.failed |= problems.failed;
        }
        if needs.partners {
            Box::pin(
                selector
                    .partners
                    .check(personal, case, needs.awaits_selection, gathered),
            )
            .await;
        }
        // If the store has a known fault, waiting will not help, so treat incomplete inputs as a failure. Otherwise a
        // trader whose earlier examinations found something could pass as one with a clean history.
        let is_incomplete = gathered.lacks_history || gathered.problems.slow;
        gathered.problems.failed |= is_incomplete && personal.fault().is_some();
        self
    }
}
