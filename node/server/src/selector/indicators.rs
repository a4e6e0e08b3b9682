//! Computes the published risk indicators of a selection, and maintains the trade profiles that some of them need.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use portcullis_consensus::Consensus;
use portcullis_detectors::manifest::{LoadSummary, TradeProfiles, VagueGoods, document_indicators, names_trader};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::PartyDetails;
use portcullis_domain::policy::Policy;
use portcullis_domain::search::Query;
use portcullis_ledger::Ledger;

use super::inputs::{GatheredInputs, main_trader};
use crate::personal::{Lookup, NamedParty};
use crate::search::SearchIndex;

const LOAD_RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Shared by the selector's tasks.
pub(super) struct IndicatorScorer {
    vague_goods: VagueGoods,
    profiles: Mutex<TradeProfiles>,
    is_loaded: AtomicBool,
    /// `None` on a simulated disk.
    index: Option<SearchIndex>,
}

/// Returns the active policy, if indicators rank containers under it.
pub(super) fn ranking_policy(ledger: &Ledger) -> Option<Arc<Policy>> {
    let (_, policy) = ledger.policy()?;
    policy.selection.is_some().then(|| Arc::clone(policy))
}

impl IndicatorScorer {
    pub(super) fn new(vague_terms: &[String], index: Option<SearchIndex>) -> Self {
        Self {
            vague_goods: VagueGoods::new(vague_terms),
            profiles: Mutex::default(),
            is_loaded: AtomicBool::new(index.is_none()),
            index,
        }
    }

    /// Whether the profiles include the loads in the search index.
    pub(super) fn is_loaded(&self) -> bool {
        self.is_loaded.load(Ordering::Relaxed)
    }

    /// Adds a container's indicators to its inputs, and its load to the profiles. A name or history that cannot be read
    /// gives no indicator.
    pub(super) fn score(&self, case: &Inspection, policy: &Policy, gathered: &mut GatheredInputs) {
        let (parties, inputs) = (&gathered.declared_parties, &mut gathered.inputs);
        let has_history = !gathered.lacks_history && !gathered.problems.slow;
        let trader = main_trader(parties.iter()).filter(|party| has_history && names_trader(name_of(party)));
        let visits = trader.and(gathered.earlier_visits.as_deref());
        let names = Vec::from_iter(parties.iter().map(|party| (party.role, name_of(party))));
        inputs.indicators = document_indicators(case, &names, &self.vague_goods, policy);
        if let Some(load) = LoadSummary::new(case, trader.map(|_| inputs.history.visits), &self.vague_goods) {
            let mut profiles = self.profiles();
            inputs.indicators.extend(profiles.indicators(&load, visits, policy));
            profiles.record(load);
        }
    }

    /// Fills the profiles from the search index, once a policy needs them. Selection waits for this only during a freeze.
    pub(super) async fn load_profiles(self: &Arc<Self>, consensus: &Consensus) {
        let Some(index) = &self.index else { return };
        loop {
            if consensus.with_ledger(ranking_policy).is_some() {
                let (scorer, log_size) = (Arc::clone(self), *consensus.watch_log_size().borrow());
                let loaded = index.read(log_size, move |reader| {
                    let mut remaining = TradeProfiles::LOADS_MAX;
                    reader.search(&Query::default(), |case| {
                        scorer.record_earlier(&case);
                        remaining -= 1;
                        remaining > 0
                    })
                });
                match loaded.await {
                    Ok(_) => return self.is_loaded.store(true, Ordering::Relaxed),
                    Err(error) => tracing::debug!(?error, "the trade profiles cannot be loaded yet"),
                }
            }
            tokio::time::sleep(LOAD_RETRY_INTERVAL).await;
        }
    }

    fn record_earlier(&self, case: &Inspection) {
        let ranked = case
            .targeting
            .selection
            .as_ref()
            .filter(|selection| selection.draw.is_some());
        let visits = ranked
            .filter(|_| !case.manifest.parties.is_empty())
            .map(|selection| selection.history.visits);
        if case.stage != Stage::Withdrawn
            && let Some(load) = LoadSummary::new(case, visits, &self.vague_goods)
        {
            self.profiles().record(load);
        }
    }

    fn profiles(&self) -> MutexGuard<'_, TradeProfiles> {
        self.profiles.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns a party's name without its address, or an empty string if it is unavailable.
fn name_of(party: &NamedParty) -> &str {
    match &party.name {
        Lookup::Found(value) => PartyDetails::parse(str::from_utf8(value).unwrap_or_default()).name,
        Lookup::Erased | Lookup::Missing => "",
    }
}
