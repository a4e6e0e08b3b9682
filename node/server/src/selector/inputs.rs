//! The inputs of one inspection that need the personal data store: watch-list hits and the trader's history.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use portcullis_domain::id::{InspectionNo, ListName};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::PartyRole;
use portcullis_domain::selection::{HITS_MAX, Inputs, ListHit};
use portcullis_domain::targeting::ListVersion;
use portcullis_domain::version::Version;
use tonic::Status;

use super::ListState;
use super::hits::{self, Declared, Field, HitRecord};
use super::lists::Indexed;
use crate::personal::{KnownHit, Lookup, PersonalData};

/// The longest wait for one call to the store.
const CALL: Duration = Duration::from_secs(3);

/// What could be read.
#[derive(Debug, Default)]
pub(super) struct Gathered {
    /// Without the proof. `unscreened` is set if a name is erased, or a name, a list or the record of a hit failed.
    pub(super) inputs: Inputs,
    /// The trader's history was wanted and could not be read.
    pub(super) lacks_history: bool,
    /// A name cannot be screened because it was erased, which no retry will change.
    pub(super) erased: bool,
}

/// Screens an inspection against `lists`, and reads its trader's history if that is wanted.
pub(super) async fn gather(
    personal: &PersonalData,
    case: &Inspection,
    lists: &[(ListVersion, ListState)],
    with_history: bool,
) -> Gathered {
    let mut gathered = Gathered::default();
    let parties = in_time(personal.parties(case)).await;
    let mut unread = parties.is_none();
    let parties = parties.unwrap_or_default();
    if with_history {
        gathered.lacks_history = unread;
        let importer = parties.iter().find(|party| party.role == PartyRole::Importer);
        let is_receiver = |role: PartyRole| role.in_words_of(Version::V3) == PartyRole::Importer;
        let consignee = parties.iter().find(|party| is_receiver(party.role));
        // A carrier's history says nothing about the goods, and remarks are no trader.
        let is_trader = |role| !matches!(role, PartyRole::Carrier | PartyRole::Other);
        let other = parties.iter().find(|party| is_trader(party.role));
        if let Some(trader) = importer.or(consignee).or(other) {
            let history = in_time(personal.history(trader.id)).await;
            gathered.lacks_history = history.is_none();
            gathered.inputs.history = history.unwrap_or_default();
        }
    }
    if lists.is_empty() {
        return gathered;
    }
    let mut values = impersonal(case);
    for party in parties {
        match party.name {
            Lookup::Found(name) => values.push(Declared::party(party.role, &String::from_utf8_lossy(&name))),
            Lookup::Erased => gathered.erased = true,
            Lookup::Missing => unread = true,
        }
    }
    let mut found = Vec::new();
    for (list, state) in lists {
        let ListState::Ready(indexed) = state else {
            unread = true;
            continue;
        };
        for value in &values {
            for (key, mut record) in hits::find(&list.name, indexed, value) {
                record.identifiers = value.numbers_among(&values);
                found.push((list, key, record));
            }
        }
    }
    let (hits, recorded) = record_new(personal, case, found).await;
    (gathered.inputs.hits, gathered.inputs.unscreened) = (hits, unread || !recorded || gathered.erased);
    gathered
}

/// The declared values that are not parties: identifiers and goods descriptions.
pub(super) fn impersonal(case: &Inspection) -> Vec<Declared> {
    let mut values = vec![(Field::Container, case.equipment.to_string())];
    for manifest in case.each_declaration() {
        values.extend(manifest.seals.iter().map(|seal| (Field::Seal, seal.to_string())));
        let reference = manifest.document.iter().flat_map(|document| &document.reference);
        values.extend(reference.map(|reference| (Field::Reference, reference.to_string())));
    }
    let goods = case.each_declaration().iter().flat_map(|manifest| &manifest.goods);
    let descriptions = BTreeSet::from_iter(goods.map(|item| item.description.as_str()));
    values.extend(descriptions.into_iter().map(|text| (Field::Goods, text.to_owned())));
    values.extend(vessels(case).into_iter().map(|vessel| (Field::Vessel, vessel)));
    Vec::from_iter(values.iter().map(|(field, value)| Declared::new(*field, value)))
}

/// The IMO numbers or call signs of the vessels that bring it and take it away.
pub(super) fn vessels(case: &Inspection) -> Vec<String> {
    let routing = case.routing();
    let calls = routing.inbound.iter().chain(&routing.outbound);
    Vec::from_iter(calls.map(|call| call.vessel_id.to_string()).filter(|id| !id.is_empty()))
}

/// Whether a value has a hit that is neither dismissed nor logged for this inspection. In doubt it has.
pub(super) async fn has_new_hit(
    personal: &PersonalData,
    (name, list): (&ListName, &Indexed),
    value: &Declared,
    no: InspectionNo,
) -> bool {
    for (key, record) in hits::find(name, list, value) {
        let known = in_time(personal.known_hits(&record.declared, &key, no)).await;
        if !matches!(known, Some(KnownHit::Logged | KnownHit::Dismissed)) {
            return true;
        }
    }
    false
}

/// Stores the hits that are neither dismissed nor logged, strongest first. Also returns whether nothing failed.
pub(super) async fn record_new(
    personal: &PersonalData,
    case: &Inspection,
    mut found: Vec<(&ListVersion, String, HitRecord)>,
) -> (Vec<ListHit>, bool) {
    found.sort_by_key(|(_, _, record)| Reverse((record.listed.exact, record.listed.score)));
    let logged = case.targeting.selection.as_ref().map_or(0, |one| one.hits().count());
    let (mut new, mut seen) = (Vec::new(), BTreeSet::new());
    for (list, key, record) in found {
        if logged + new.len() >= HITS_MAX {
            break;
        }
        // One party may have several roles.
        if !seen.insert((record.declared.clone(), key.clone())) {
            continue;
        }
        match in_time(personal.known_hits(&record.declared, &key, case.no)).await {
            Some(KnownHit::New) => new.push((list, key, record)),
            Some(KnownHit::Logged | KnownHit::Dismissed) => {}
            None => return (Vec::new(), false),
        }
    }
    let mut puts = Vec::new();
    for (list, key, record) in &new {
        puts.push(store(personal, list, key, record));
    }
    let stored = join_all(puts).await;
    let complete = stored.iter().all(Option::is_some);
    (stored.into_iter().flatten().collect(), complete)
}

async fn store(personal: &PersonalData, list: &ListVersion, key: &str, record: &HitRecord) -> Option<ListHit> {
    let content = serde_json::to_vec(record).ok()?;
    Some(ListHit {
        list: list.name.clone(),
        version: list.version,
        record: in_time(personal.put_hit(&record.declared, key, content)).await?,
        score: record.listed.score * 10,
        matcher: record.listed.matcher_version,
        exact: record.listed.exact,
    })
}

pub(super) async fn in_time<T>(call: impl Future<Output = Result<T, Status>>) -> Option<T> {
    let result = tokio::time::timeout(CALL, call).await.ok()?;
    result
        .inspect_err(|status| tracing::debug!(%status, "the selector cannot use the personal data store"))
        .ok()
}
