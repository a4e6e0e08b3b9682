//! Checks containers against the lists that other agencies share, and raises an alarm while that fails.

mod link;
mod remote;
mod session;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use portcullis_config::{NodeConfig, PartnerSection};
use portcullis_consensus::Consensus;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::detail;
use portcullis_domain::id::ListName;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::PartyDetails;
use portcullis_domain::sharing::PARTNER_LIST_PREFIX;
use portcullis_domain::targeting::ListVersion;
use portcullis_ledger::Ledger;
use portcullis_watchlist::normalize_identifier;
use tokio_util::task::AbortOnDropHandle;

use self::link::PartnerLink;
use super::hits::{self, Field, MIN_LOCAL_ID_DIGITS};
use super::inputs::{GatheredInputs, store_new_hits};
use super::store_calls::StoreProblems;
use super::{Selector, WatchListIndexes};
use crate::personal::{Lookup, PersonalData};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A failure raises the alarm once it has lasted this long, which is longer than the partner's leader failover.
const ALARM_AFTER: Duration = Duration::from_secs(5);
/// How long to wait for a partner's response when rechecking a container that already has a selection.
const RECHECK_WAIT: Duration = Duration::from_secs(10);
/// The longest trader id. An EORI number has up to 17 characters, an LEI 20.
const TRADER_ID_MAX: usize = 35;

type Links = BTreeMap<ListName, (Arc<PartnerLink>, AbortOnDropHandle<()>)>;

/// The leader's connections to the partner agencies registered in the ledger. Clones share state.
#[derive(Clone)]
pub(super) struct Partners {
    consensus: Consensus,
    lists: WatchListIndexes,
    partner_configs: Arc<[PartnerSection]>,
    data_dir: PathBuf,
    links: Arc<Mutex<Links>>,
}

/// Aborts all sessions when it is dropped at the end of a leader term.
struct TermGuard<'a>(&'a Partners);

impl Drop for TermGuard<'_> {
    fn drop(&mut self) {
        self.0.lock().clear();
    }
}

impl Partners {
    pub(super) fn new(consensus: &Consensus, lists: &WatchListIndexes, config: &NodeConfig) -> Self {
        Self {
            consensus: consensus.clone(),
            lists: lists.clone(),
            partner_configs: config.partners.as_slice().into(),
            data_dir: config.node.data_dir.clone(),
            links: Arc::default(),
        }
    }

    /// Checks an inspection with every partner. Adds new hits to `gathered`, and marks partners that did not respond in
    /// time as unchecked.
    pub(super) async fn check(
        &self,
        personal: &PersonalData,
        case: &Inspection,
        awaits_selection: bool,
        gathered: &mut GatheredInputs,
    ) {
        let mut links = self.sync_links();
        links.retain(|link| !link.is_checked(case));
        if links.is_empty() {
            return;
        }
        let (declared, party_problems) = identifiers(personal, case).await;
        gathered.problems.slow |= party_problems.slow;
        let inputs = &mut gathered.inputs;
        let normalised: Vec<String> = declared.iter().map(|(_, value)| normalize_identifier(value)).collect();
        let queries = links.iter().map(|link| {
            let wait = if awaits_selection { link.max_wait } else { RECHECK_WAIT };
            link.query(&normalised, wait)
        });
        let was_failing: Vec<bool> = links.iter().map(|link| link.problem().is_some()).collect();
        let responses = join_all(queries).await;
        for ((link, response), was_failing) in links.iter().zip(responses).zip(was_failing) {
            // While the partner is unavailable, cached hits remain valid, but its list may have gained entries.
            let stale = was_failing && link.problem().is_some();
            let name = ListName::new(format!("{PARTNER_LIST_PREFIX}{}", link.name));
            // An edition is one version of the partner's list.
            let (Some((edition, listed)), Ok(name)) = (response, name) else {
                link.mark_unchecked(inputs);
                continue;
            };
            let list = ListVersion {
                name,
                version: edition,
                record: edition,
                entries: 0,
                max_age_days: 0,
            };
            let found = declared.iter().zip(listed).filter(|(_, listed)| *listed);
            let found = found.map(|((field, value), _)| {
                let (key, record) = hits::partner_hit(&list.name, *field, value);
                (&list, key, record)
            });
            let found: Vec<_> = found.collect();
            let mut problems = party_problems;
            let hits = store_new_hits(personal, case, found, &mut problems).await;
            gathered.problems.slow |= problems.slow;
            if stale || problems.any() {
                link.mark_unchecked(inputs);
            } else if hits.is_empty() {
                // An inspection with a new hit is only marked as checked later, once that hit is in the log.
                link.mark_checked(case, edition);
            }
            inputs.hits.extend(hits);
        }
    }

    /// Maintains the partner links and their alarms for one leader term.
    pub(super) async fn run_as_leader(&self, selector: &Selector) {
        let _term = TermGuard(self);
        loop {
            let links = self.sync_links();
            let commands: Vec<_> = self.consensus.with_ledger(|ledger| {
                links.iter().for_each(|link| link.evict_closed(ledger));
                links.iter().flat_map(|link| alarm_changes(ledger, link)).collect()
            });
            if !commands.is_empty() {
                selector.propose(commands).await;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns a link for each partner in the ledger. Starts sessions for new or changed partners, and aborts obsolete
    /// ones.
    fn sync_links(&self) -> Vec<Arc<PartnerLink>> {
        let partners: BTreeMap<_, _> = self.consensus.with_ledger(|ledger| {
            let entries = ledger.partners();
            entries.map(|(name, partner)| (name.clone(), partner.clone())).collect()
        });
        let mut links = self.lock();
        links.retain(|name, (link, task)| partners.get(name) == Some(&link.partner) && !task.is_finished());
        for (name, partner) in partners {
            links.entry(name).or_insert_with_key(|name| {
                let section = self.partner_configs.iter().find(|entry| entry.name == name.as_str());
                let wait = Duration::from_millis(section.map_or(0, |entry| entry.wait_ms));
                let link = Arc::new(PartnerLink::new(name.clone(), partner, wait));
                let session = session::run(
                    Arc::clone(&link),
                    section.cloned(),
                    self.lists.clone(),
                    self.data_dir.clone(),
                );
                self.lists.request_recheck();
                (link, AbortOnDropHandle::new(tokio::spawn(Box::pin(session))))
            });
        }
        links.values().map(|(link, _)| Arc::clone(link)).collect()
    }

    fn lock(&self) -> MutexGuard<'_, Links> {
        self.links.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The container number and the trader ids.
async fn identifiers(personal: &PersonalData, case: &Inspection) -> (Vec<(Field, String)>, StoreProblems) {
    let (mut values, mut problems) = (
        vec![(Field::Container, case.equipment.to_string())],
        StoreProblems::default(),
    );
    let parties = problems.track(personal.parties(case)).await;
    for party in parties.unwrap_or_default() {
        match party.name {
            Lookup::Found(name) => {
                let value = PartyDetails::parse(&String::from_utf8_lossy(&name)).name.to_owned();
                values.extend(may_be_identifier(&value).then_some((Field::Party(party.role), value)));
            }
            Lookup::Erased | Lookup::Missing => problems.failed = true,
        }
    }
    values.retain(|(_, value)| !normalize_identifier(value).is_empty());
    (values, problems)
}

/// Guesses whether a party value is an identifier rather than a name. Several words without a digit are taken as a
/// name, and querying them would waste quota. A short number is also rejected, because it could match an unrelated
/// numbering scheme.
fn may_be_identifier(value: &str) -> bool {
    let is_name = value.split_whitespace().count() > 1 && !value.chars().any(char::is_numeric);
    let length = normalize_identifier(value).len();
    let is_short_number = length < MIN_LOCAL_ID_DIGITS && !value.chars().any(char::is_alphabetic);
    !is_name && !is_short_number && length <= TRADER_ID_MAX
}

/// Returns the commands that update a partner's alarm. If the cause changes, the alarm is cleared and raised again to
/// update its text.
fn alarm_changes(ledger: &Ledger, link: &PartnerLink) -> Vec<ClusterCommand> {
    let alarm = AlarmKey::Partner(link.name.clone());
    // An alarm is active until its condition has returned to normal.
    let active = ledger.alarms().get(&alarm).filter(|state| state.returned_at.is_none());
    let clear = active.map(|_| ClusterCommand::ClearAlarm { alarm: alarm.clone() });
    let Some((since, problem)) = link.problem() else {
        return Vec::from_iter(clear);
    };
    let subject = detail!("partner-not-checked", partner = link.name, cause = problem.cause);
    let same_cause = active.is_some_and(|state| state.has_cause(&subject));
    if same_cause || since.elapsed() < ALARM_AFTER || (active.is_none() && ledger.alarms().is_full()) {
        return Vec::new();
    }
    let detail = detail!("partner-failure", subject, error = problem.detail);
    let raise = ClusterCommand::raise_alarm(alarm, detail);
    clear.into_iter().chain([raise]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trader_ids_are_queried_in_any_spelling_and_plain_names_are_not() {
        for id in ["DE123456789", "de 123 456 789", "HQRYAZB", "IMO 9000003"] {
            assert!(may_be_identifier(id), "{id}");
        }
        assert!(!may_be_identifier("Honest Cocoa BV") && !may_be_identifier(&"7".repeat(36)));
        assert!(!may_be_identifier("3946"));
    }
}
