//! Gathers the selection inputs that need the personal data store: watch-list hits and the trader's history.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use futures::FutureExt as _;
use futures::future::join_all;
use portcullis_detectors::manifest::TradeProfiles;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{Digest, InspectionNo, ListName};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::{Manifest, PartyRole, Personal};
use portcullis_domain::routing::{Routing, references_in, search_key};
use portcullis_domain::selection::{HITS_MAX, ListHit, SelectionInputs};
use portcullis_domain::targeting::ListVersion;
use portcullis_personal::PartyHistory;
use portcullis_watchlist::vessel_names;

use super::ListState;
use super::hits::{self, DeclaredValue, Field, HitRecord};
use super::lists::IndexedList;
use super::store_calls::{StoreProblems, with_short_timeout};
use crate::personal::{HitStatus, Lookup, NamedParty, PersonalData};

/// One inspection's selection inputs, and any problems reading them.
#[derive(Default)]
pub(super) struct GatheredInputs {
    /// The caller still has to set `proof` (of the random draw) and `unscreened`.
    pub(super) inputs: SelectionInputs,
    pub(super) problems: StoreProblems,
    /// The trader's history was requested but could not be read.
    pub(super) lacks_history: bool,
    /// A name cannot be screened because it was erased, which no retry will change.
    pub(super) has_erased_name: bool,
    /// The parties of the declarations. Empty unless the trader's history was requested.
    pub(super) declared_parties: Vec<NamedParty>,
    /// The main trader's latest earlier inspections, if its history was read.
    pub(super) earlier_visits: Option<Vec<InspectionNo>>,
    /// A declared value matches a list, even if the hit is dismissed or already logged.
    pub(super) has_match: bool,
}

/// One inspection's part of the reads that a batch shares.
#[derive(Default)]
pub(super) struct StoredInputs {
    /// Names that the local replica lacks are still missing.
    parties: Vec<NamedParty>,
    problems: StoreProblems,
    history: Option<PartyHistory>,
    history_problems: StoreProblems,
}

/// Reads the parties of a batch from the local replica, and the trader's history for each inspection whose flag is set.
pub(super) async fn read_batch(personal: &PersonalData, batch: &[(&Inspection, bool)]) -> Vec<StoredInputs> {
    let cases = Vec::from_iter(batch.iter().map(|(case, _)| *case));
    let (mut problems, mut history_problems) = (StoreProblems::default(), StoreProblems::default());
    let parties = problems.track(personal.parties_with_local_names(&cases).map(Ok)).await;
    let mut parties = parties.unwrap_or_default().into_iter();
    let mut stored = Vec::from_iter(batch.iter().map(|_| StoredInputs {
        parties: parties.next().unwrap_or_default(),
        problems,
        ..StoredInputs::default()
    }));
    let (mut traders, mut with_trader) = (Vec::new(), Vec::new());
    for ((case, with_history), inputs) in batch.iter().zip(&mut stored) {
        if *with_history && let Some(trader) = main_trader(declared_parties(case, &inputs.parties)) {
            traders.push((trader.id, case.no));
            with_trader.push(inputs);
        }
    }
    let histories = history_problems
        .track(personal.trader_histories(traders, TradeProfiles::PEERS_MAX))
        .await;
    let mut histories = histories.unwrap_or_default().into_iter();
    for inputs in with_trader {
        (inputs.history, inputs.history_problems) = (histories.next(), history_problems);
        // This node has yet to fetch the trader's record.
        inputs.history_problems.failed |= inputs
            .history
            .take_if(|history| history.is_stored == Some(false))
            .is_some();
    }
    stored
}

/// Returns those of `parties` that are named in a declaration, and not only in a report.
fn declared_parties<'a>(
    case: &Inspection,
    parties: &'a [NamedParty],
) -> impl Iterator<Item = &'a NamedParty> + Clone + use<'a> {
    let declared = case
        .individual_declarations()
        .iter()
        .flat_map(|manifest| &manifest.parties);
    let declared = Vec::from_iter(declared.map(|party| party.identity.sealed()));
    parties
        .iter()
        .filter(move |party| declared.contains(&Personal::Sealed(party.id)))
}

/// Screens an inspection against `lists`, and adds its trader's history if `with_history` is set.
pub(super) async fn gather(
    personal: &PersonalData,
    case: &Inspection,
    lists: &[(ListVersion, ListState)],
    with_history: bool,
    stored: StoredInputs,
) -> GatheredInputs {
    let mut gathered = GatheredInputs::default();
    let (mut problems, history_problems) = (stored.problems, stored.history_problems);
    let (parties, _) = problems
        .track(personal.complete_names(stored.parties))
        .await
        .unwrap_or_default();
    if with_history {
        gathered.lacks_history = problems.failed;
        gathered.declared_parties = declared_parties(case, &parties).cloned().collect();
        if main_trader(gathered.declared_parties.iter()).is_some() {
            problems.slow |= history_problems.slow || history_problems.failed && personal.is_lagging().await;
            gathered.lacks_history = history_problems.failed && !problems.slow;
            if let Some(history) = stored.history {
                (gathered.inputs.history, gathered.earlier_visits) = (history.totals, Some(history.earlier_visits));
            }
        }
    }
    if lists.is_empty() {
        gathered.problems.slow = problems.slow;
        return gathered;
    }
    let mut values = non_party_values(case);
    for party in parties {
        match party.name {
            Lookup::Found(name) => values.push(DeclaredValue::party(party.role, &String::from_utf8_lossy(&name))),
            Lookup::Erased => gathered.has_erased_name = true,
            Lookup::Missing => problems.failed = true,
        }
    }
    // A plate that has expired or cannot be read stops nothing, because many lanes read none.
    let mut plate_problems = StoreProblems::default();
    let plates = plate_problems.track(personal.plates(scanned_names(case))).await;
    problems.slow |= plate_problems.slow;
    values.extend(
        plates
            .iter()
            .flatten()
            .map(|plate| DeclaredValue::party(PartyRole::Vehicle, plate)),
    );
    let mut found = Vec::new();
    for (list, state) in lists {
        let ListState::Ready(indexed) = state else {
            problems.failed = true;
            continue;
        };
        for value in &values {
            for (key, mut record) in hits::find(&list.name, indexed, value) {
                record.identifiers = value.related_identifiers(&values);
                found.push((list, key, record));
            }
        }
    }
    gathered.has_match = !found.is_empty();
    gathered.inputs.hits = store_new_hits(personal, case, found, &mut problems).await;
    problems.failed |= gathered.has_erased_name;
    gathered.problems = problems;
    gathered
}

/// Returns the records of the plates and staff names in the scans that show the container.
pub(super) fn scanned_names(case: &Inspection) -> Vec<Digest> {
    let own = case.scans.iter().filter(|item| !item.detached);
    own.flat_map(|item| &item.scan.names).copied().collect()
}

/// Returns the party whose history counts.
pub(super) fn main_trader<'a>(mut parties: impl Iterator<Item = &'a NamedParty> + Clone) -> Option<&'a NamedParty> {
    let importer = parties.clone().find(|party| party.role == PartyRole::Importer);
    let consignee = parties.clone().find(|party| party.role == PartyRole::Consignee);
    // A carrier's history is unrelated to the goods, and `Other` holds remarks rather than a trader.
    let is_trader = |role| !matches!(role, PartyRole::Carrier | PartyRole::Other);
    let other = parties.find(|party| is_trader(party.role));
    importer.or(consignee).or(other)
}

/// Returns the distinct identifiers, vessels and goods descriptions in an inspection's documents.
pub(super) fn non_party_values(case: &Inspection) -> Vec<DeclaredValue> {
    collect_non_party_values(
        &case.equipment,
        case.documents().map(|manifest| &**manifest),
        &case.routing(),
    )
}

pub(super) fn collect_non_party_values<'a>(
    equipment: &EquipmentId,
    documents: impl Iterator<Item = &'a Manifest>,
    routing: &'a Routing,
) -> Vec<DeclaredValue> {
    let mut all = vec![DeclaredValue::new(Field::Container, equipment.as_str())];
    for (field, texts) in values_by_field(documents, routing) {
        all.extend(
            texts
                .into_iter()
                .filter(|text| !text.is_empty())
                .map(|text| DeclaredValue::new(field, text)),
        );
    }
    all
}

/// Groups values by field. `Mention`, for an identifier anywhere in a document, comes last, so that a hit is attributed
/// to a more specific field if possible.
fn values_by_field<'a>(
    documents: impl Iterator<Item = &'a Manifest>,
    routing: &'a Routing,
) -> [(Field, BTreeSet<&'a str>); 6] {
    let mut values = [
        Field::Seal,
        Field::Reference,
        Field::Goods,
        Field::Vessel,
        Field::VesselName,
        Field::Mention,
    ]
    .map(|field| (field, BTreeSet::new()));
    let [seals, references, goods, vessels, names, mentions] = values.each_mut().map(|(_, texts)| texts);
    let mut routings = vec![routing];
    for manifest in documents {
        seals.extend(manifest.seals.iter().map(|seal| seal.as_str()));
        references.extend(
            manifest
                .document
                .as_ref()
                .and_then(|source| source.reference.as_deref()),
        );
        goods.extend(manifest.goods.iter().map(|item| item.description.as_str()));
        routings.push(&manifest.routing);
    }
    // Many vessels share a name, so screen a name only if no document gives its IMO number.
    let vessel_calls = || {
        routings
            .iter()
            .flat_map(|source| source.inbound.iter().chain(&source.outbound))
    };
    let with_imo = vessel_calls().filter(|call| hits::is_imo_number(&call.vessel_id));
    let with_imo = BTreeSet::from_iter(with_imo.map(|call| search_key(&call.vessel_name)));
    // If "DAWN" has an IMO number, that covers "M/V DAWN 042W" but not "DAWN / DUSK", which names a second vessel.
    let has_imo = |text: &str| {
        with_imo.contains(&search_key(text))
            || with_imo.iter().any(|known| {
                let keys = Vec::from_iter(vessel_names(text).into_iter().map(search_key));
                keys.contains(known) && keys.iter().all(|key| key.contains(known.as_str()))
            })
    };
    names.extend(
        vessel_calls()
            .map(|call| call.vessel_name.as_str())
            .filter(|name| !has_imo(name)),
    );
    for routing in routings {
        let calls = routing.inbound.iter().chain(&routing.outbound);
        vessels.extend(calls.flat_map(|call| [call.vessel_id.as_str(), call.vessel_name.as_str()]));
        vessels.extend(routing.details.vessels.iter().map(|vessel| vessel.as_str()));
        mentions.extend(routing.details.references.iter().map(|key| key.as_str()));
        mentions.extend(routing.bills.iter().map(|bill| bill.number.as_str()));
    }
    mentions.extend(
        seals
            .iter()
            .chain(&*vessels)
            .filter(|text| !references_in(text).is_empty()),
    );
    values
}

/// Whether a value has a hit that is neither dismissed nor logged for this inspection. A hit counts as new if the
/// lookup fails.
pub(super) async fn has_new_hit(
    personal: &PersonalData,
    (name, list): (&ListName, &IndexedList),
    value: &DeclaredValue,
    no: InspectionNo,
) -> bool {
    for (key, record) in hits::find(name, list, value) {
        let known = with_short_timeout(personal.known_hits(&record.declared, &key, no)).await;
        if !matches!(known, Some(HitStatus::Logged | HitStatus::Dismissed)) {
            return true;
        }
    }
    false
}

/// Stores the hits that are neither dismissed nor logged, strongest first.
pub(super) async fn store_new_hits(
    personal: &PersonalData,
    case: &Inspection,
    mut found: Vec<(&ListVersion, String, HitRecord)>,
    problems: &mut StoreProblems,
) -> Vec<ListHit> {
    // A store that is behind the log may lack a dismissal.
    problems.slow |= !found.is_empty() && personal.is_lagging().await;
    found.sort_by_key(|(_, _, record)| Reverse((record.listed.exact, record.listed.score)));
    let logged_count = case
        .targeting
        .selection
        .as_ref()
        .map_or(0, |selection| selection.hits().count());
    let (mut new_hits, mut seen) = (Vec::new(), BTreeSet::new());
    for (list, key, record) in found {
        if logged_count + new_hits.len() >= HITS_MAX {
            break;
        }
        // A party with several roles produces the same hit several times.
        if !seen.insert((record.declared.clone(), key.clone())) {
            continue;
        }
        match problems
            .track(personal.known_hits(&record.declared, &key, case.no))
            .await
        {
            Some(HitStatus::New) => new_hits.push((list, key, record)),
            Some(HitStatus::Logged | HitStatus::Dismissed) => {}
            None => return Vec::new(),
        }
    }
    let mut puts = Vec::new();
    for (list, key, record) in &new_hits {
        puts.push(store_hit(personal, list, key, record));
    }
    let stored = join_all(puts).await;
    // Treat timeouts as failures too, because a container with a new hit must not stay released.
    problems.failed |= stored.iter().any(Option::is_none);
    stored.into_iter().flatten().collect()
}

async fn store_hit(personal: &PersonalData, list: &ListVersion, key: &str, record: &HitRecord) -> Option<ListHit> {
    let content = serde_json::to_vec(record).ok()?;
    Some(ListHit {
        list: list.name.clone(),
        version: list.version,
        record: StoreProblems::default()
            .track(personal.put_hit(&record.declared, key, content))
            .await?,
        score: record.listed.score * 10,
        matcher: record.listed.matcher_version,
        exact: record.listed.exact,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_not_screened_if_another_document_gives_its_imo_number() {
        let mut routing = Routing::default();
        let call = routing.inbound.get_or_insert_default();
        (call.vessel_id, call.vessel_name) = ("9000003".into(), "DAWN".into());
        for (name, is_screened) in [("M/V DAWN 042W", false), ("NEW DAWN", true), ("DAWN / DUSK", true)] {
            let mut list = Manifest::default();
            list.routing.inbound.get_or_insert_default().vessel_name = name.into();
            let [.., (_, names), _] = values_by_field([&list].into_iter(), &routing);
            assert_eq!(names.contains(name), is_screened, "{name}");
        }
    }

    #[test]
    fn each_value_of_every_document_is_screened_once() {
        let (mut plan, routing) = (Manifest::default(), Routing::default());
        plan.seals.push("SL1".into());
        plan.routing.inbound.get_or_insert_default().vessel_id = "9000003".into();
        let mut report = plan.clone();
        report.seals.push("SL2".into());
        report.routing.outbound.get_or_insert_default().vessel_name = "DAWN".into();
        report.routing.details.vessels.push("OXAB2".into());
        report.routing.details.references.push("EXL2600124".into());
        let values =
            values_by_field([&plan, &report].into_iter(), &routing).map(|(_, texts)| Vec::from_iter(texts).join(" "));
        assert_eq!(
            values.each_ref().map(|texts| texts.trim()),
            ["SL1 SL2", "", "", "9000003 DAWN OXAB2", "DAWN", "9000003 EXL2600124"]
        );
    }
}
