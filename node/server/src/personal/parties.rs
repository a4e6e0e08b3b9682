//! Looks up the names, history and watch-list hits of an inspection's parties, and redacts their names from text.

use std::collections::BTreeSet;
use std::sync::PoisonError;
use std::time::Duration;

use portcullis_domain::codec;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::{Party, PartyDetails, PartyRole, Personal};
use portcullis_personal::{PartyHistory, Record, Store};
use tokio::time::Instant;
use tonic::Status;

use super::{HitStatus, Kind, Lookup, PersonalData, not_stored, read_error_to_write_error, unavailable};
use crate::closed;

/// History queries may be this stale, so that selecting several containers in a row does not wait for the replica each
/// time.
const MAX_HISTORY_STALENESS: Duration = Duration::from_millis(50);
/// A replica that is this many entries behind is being rebuilt, so a brief wait for it would be in vain.
const SELECTION_LAG_LIMIT: u64 = 100_000;
/// A case is shown without names while the replica is this many entries behind.
const DISPLAY_LAG_LIMIT: u64 = 10_000;

/// A party of a manifest.
#[derive(Clone)]
pub(crate) struct NamedParty {
    pub(crate) role: PartyRole,
    /// The salted hash that stands for the name in the manifest. It is also the id of the party's record.
    pub(crate) id: Digest,
    /// The UTF-8 name with an optional address and country, in the format of `PartyDetails`.
    pub(crate) name: Lookup,
}

impl PersonalData {
    /// The distinct parties of an inspection: those of its declarations, then those of its reports.
    pub(crate) async fn parties(&self, case: &Inspection) -> Result<Vec<NamedParty>, Status> {
        self.find_parties(case, false).await.map(|(parties, _)| parties)
    }

    /// Returns the licence plates among the records `names`, except erased and missing ones.
    pub(crate) async fn plates(&self, names: Vec<Digest>) -> Result<BTreeSet<String>, Status> {
        if names.is_empty() {
            return Ok(BTreeSet::new());
        }
        let records = self.get_records(names).await?.0.into_iter().filter_map(Lookup::found);
        let plates = records.filter(|record| record.kind() == Kind::Party(PartyRole::Vehicle));
        Ok(plates
            .map(|plate| String::from_utf8_lossy(&plate.into_content()).into_owned())
            .collect())
    }

    /// Returns the parties of an inspection, followed by its collectors: the haulier, driver and vehicle that pick up
    /// the container.
    pub(crate) async fn parties_and_collectors(&self, case: &Inspection) -> Result<Vec<NamedParty>, Status> {
        self.find_parties(case, true).await.map(|(parties, _)| parties)
    }

    /// Returns the parties and collectors, after applying the erasures in the first `log_size` entries. While the store
    /// is faulty or being rebuilt, names may be omitted so that officers can still open the case.
    pub(crate) async fn parties_to_show(&self, case: &Inspection, log_size: u64) -> Result<Vec<NamedParty>, Status> {
        let result = async {
            self.wait_caught_up(log_size).await?;
            self.parties_and_collectors(case).await
        };
        let result = result.await;
        if result.is_ok()
            || (self.fault().is_none() && log_size < *self.0.applied_log_size.borrow() + DISPLAY_LAG_LIMIT)
        {
            return result;
        }
        Ok(distinct_parties(&parties_in(case, true), &[]))
    }

    /// Returns the parties, and whether every queried peer responded.
    async fn find_parties(&self, case: &Inspection, with_collectors: bool) -> Result<(Vec<NamedParty>, bool), Status> {
        // Names from before cluster version 3 are in the ledger while their inspection is open.
        let legacy = self
            .0
            .consensus
            .with_ledger(|ledger| ledger.legacy_parties(case.no).to_vec());
        self.resolve_names(&parties_in(case, with_collectors), &legacy).await
    }

    /// Resolves the names of `declared` parties, and returns whether every queried peer responded. `legacy` supplies
    /// names that predate the store.
    pub(crate) async fn resolve_names(
        &self,
        declared: &[Party],
        legacy: &[Party],
    ) -> Result<(Vec<NamedParty>, bool), Status> {
        self.complete_names(distinct_parties(declared, legacy)).await
    }

    /// Returns the [parties](Self::parties) of each inspection, with the names that one query of the local replica finds.
    /// [`Self::complete_names`] resolves the others, so that a missing name delays only its own inspection.
    pub(crate) async fn parties_with_local_names(&self, cases: &[&Inspection]) -> Vec<Vec<NamedParty>> {
        let legacy = self
            .0
            .consensus
            .with_ledger(|ledger| Vec::from_iter(cases.iter().map(|case| ledger.legacy_parties(case.no).to_vec())));
        let parties = cases.iter().zip(legacy);
        let mut parties =
            Vec::from_iter(parties.map(|(case, legacy)| distinct_parties(&parties_in(case, false), &legacy)));
        let unnamed = Vec::from_iter(
            parties
                .iter_mut()
                .flatten()
                .filter(|party| party.name == Lookup::Missing),
        );
        let ids = BTreeSet::from_iter(unnamed.iter().map(|party| party.id));
        if !ids.is_empty()
            && let Ok(records) = self.look_up(move |store| store.short_records(&ids)).await
        {
            for party in unnamed {
                party.name = records
                    .get(&party.id)
                    .map_or(Lookup::Missing, |record| Lookup::Found(record.content().to_vec()));
            }
        }
        parties
    }

    /// Looks up the missing names of `parties`, on peers if necessary. Returns whether every queried peer responded.
    pub(crate) async fn complete_names(&self, mut parties: Vec<NamedParty>) -> Result<(Vec<NamedParty>, bool), Status> {
        let unnamed: Vec<_> = parties
            .iter_mut()
            .filter(|party| party.name == Lookup::Missing)
            .collect();
        let (records, all_responded) = self.get_records(unnamed.iter().map(|party| party.id).collect()).await?;
        for (party, record) in unnamed.into_iter().zip(records) {
            party.name = record.map(Record::into_content);
        }
        Ok((parties, all_responded))
    }

    /// Returns all current and former parties of an inspection. Fails if a missing name may be on an unresponsive node.
    pub(super) async fn names_to_redact(&self, case: &Inspection) -> Result<Vec<NamedParty>, Status> {
        let (mut parties, all_responded) = self.find_parties(case, true).await.map_err(read_error_to_write_error)?;
        if !all_responded && parties.iter().any(|party| party.name == Lookup::Missing) {
            return Err(not_stored(format!(
                "the reason cannot be checked for names, because the parties of {} are on no node that responds; start the \
                 nodes that are down, or use another node",
                case.no
            )));
        }
        let no = case.no;
        let stored = self
            .0
            .replica
            .with_store_unboxed(move |store| store.parties_of(no))
            .await;
        let stored = match stored {
            Ok(stored) => stored,
            Err(_) => Box::pin(self.logged_records(no)).await?,
        };
        for record in stored {
            if let Kind::Party(role) = record.kind() {
                let (id, name) = (record.id(), Lookup::Found(record.into_content()));
                parties.push(NamedParty { role, id, name });
            }
        }
        Ok(parties)
    }

    /// Returns the records that an inspection's events refer to, except documents and examination photos. Works without
    /// the local store.
    async fn logged_records(&self, no: InspectionNo) -> Result<Vec<Record>, Status> {
        let mut ids = Vec::new();
        for (_, bytes) in closed::load_events(&self.0.consensus, no).await.map_err(not_stored)? {
            let event = codec::from_bytes::<Leaf>(&bytes).map_err(not_stored)?.event;
            if !matches!(event, Event::DocumentStored(_) | Event::PhotoAdded { .. }) {
                ids.extend(event.personal_records().into_iter().map(|(_, id)| id));
            }
        }
        let (found, _) = self.get_records(ids).await.map_err(read_error_to_write_error)?;
        Ok(found.into_iter().filter_map(Lookup::found).collect())
    }

    /// Replaces the names of an inspection's parties by their roles, such as `[importer]`.
    pub(crate) async fn redact(&self, case: &Inspection, text: &str) -> Result<String, Status> {
        Ok(redact_names(&self.names_to_redact(case).await?, text))
    }

    /// Returns up to `max` of the inspections that [`Self::trader_histories`] has counted, newest first.
    pub(crate) async fn earlier_visits(
        &self,
        party: Digest,
        before: InspectionNo,
        max: usize,
    ) -> Result<Vec<InspectionNo>, Status> {
        self.look_up(move |store| store.earlier_visits(party, before, max))
            .await
    }

    /// Returns the history for each party record, with up to `max_visits` inspections before the one given with it. Fails
    /// while this node lags.
    pub(crate) async fn trader_histories(
        &self,
        parties: Vec<(Digest, InspectionNo)>,
        max_visits: usize,
    ) -> Result<Vec<PartyHistory>, Status> {
        if parties.is_empty() {
            return Ok(Vec::new());
        }
        let synced = &self.0.history_synced;
        let last_synced_at = *synced.lock().unwrap_or_else(PoisonError::into_inner);
        let read = move |store: &mut Store| store.histories(&parties, max_visits);
        if last_synced_at.is_some_and(|at| at.elapsed() <= MAX_HISTORY_STALENESS) {
            let histories = self.look_up(read.clone()).await?;
            if histories.iter().all(|history| history.is_stored == Some(true)) {
                return Ok(histories);
            }
        }
        if !self.try_to_catch_up().await {
            return Err(unavailable(
                "the personal data store of this node is catching up with the decision log",
            ));
        }
        *synced.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
        self.look_up(read).await
    }

    /// Looks up earlier hits of the party or container `name` on the watch-list `entry`. If in doubt, the hit counts as
    /// new.
    pub(crate) async fn known_hits(
        &self,
        name: &str,
        entry: &str,
        inspection: InspectionNo,
    ) -> Result<HitStatus, Status> {
        self.try_to_catch_up().await;
        let (name, entry) = (name.to_owned(), entry.to_owned());
        self.look_up(move |store| store.hit_status(&name, &entry, inspection))
            .await
    }

    /// Whether the replica is being rebuilt, or is still behind the log after a brief wait. False if it is faulty.
    pub(crate) async fn is_lagging(&self) -> bool {
        self.fault().is_none() && !self.try_to_catch_up().await
    }

    async fn try_to_catch_up(&self) -> bool {
        let log_size = *self.0.consensus.watch_log_size().borrow();
        let applied = *self.0.applied_log_size.borrow();
        log_size < applied + SELECTION_LAG_LIMIT && self.wait_caught_up(log_size).await.is_ok()
    }
}

fn parties_in(case: &Inspection, with_collectors: bool) -> Vec<Party> {
    let collectors = case.visit.collectors.iter().filter(|_| with_collectors);
    let mut all = Vec::from_iter(case.documents().flat_map(|source| &source.parties).cloned());
    all.extend(collectors.flat_map(|source| &source.parties).cloned());
    all
}

/// Deduplicates parties, and fills in the names found in `legacy`.
fn distinct_parties(all: &[Party], legacy: &[Party]) -> Vec<NamedParty> {
    let (mut parties, mut seen) = (Vec::new(), BTreeSet::new());
    for party in all {
        let sealed = party.identity.sealed();
        let Personal::Sealed(id) = sealed else { continue };
        if !seen.insert((party.role, id)) {
            continue;
        }
        let name = legacy.iter().find_map(|legacy| match &legacy.identity {
            Personal::Open { value, .. } if legacy.identity.sealed() == sealed => Some(value.clone().into_bytes()),
            _ => None,
        });
        let (role, name) = (party.role, name.map_or(Lookup::Missing, Lookup::Found));
        parties.push(NamedParty { role, id, name });
    }
    parties
}

pub(super) fn redact_names(parties: &[NamedParty], text: &str) -> String {
    let replacements = parties.iter().filter_map(|party| {
        let Lookup::Found(name) = &party.name else { return None };
        let placeholder = match party.role {
            PartyRole::Importer => "[importer]",
            PartyRole::Exporter => "[exporter]",
            PartyRole::Declarant => "[declarant]",
            PartyRole::Agent => "[agent]",
            PartyRole::Carrier => "[carrier]",
            PartyRole::Consignor => "[consignor]",
            PartyRole::Consignee => "[consignee]",
            PartyRole::Notify => "[notify party]",
            PartyRole::Manufacturer => "[manufacturer]",
            PartyRole::Buyer => "[buyer]",
            PartyRole::Seller => "[seller]",
            PartyRole::Other => "[party]",
            PartyRole::Haulier => "[haulier]",
            PartyRole::Driver => "[driver]",
            PartyRole::Vehicle => "[vehicle]",
        };
        let details = PartyDetails::parse(std::str::from_utf8(name).ok()?);
        Some([(details.name, placeholder), (details.address, "[address]")])
    });
    portcullis_personal::redact(text, &replacements.flatten().collect::<Vec<_>>())
}
