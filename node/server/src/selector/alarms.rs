//! Periodic selector checks: raises alarms for stale or unusable watch lists and stalled selection, and activates
//! scheduled targeting rules.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use portcullis_actors::block_in_place;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::detail;
use portcullis_domain::id::{CommandNo, Digest, InspectionNo, Timestamp};
use portcullis_domain::targeting::WatchList;
use portcullis_ledger::Ledger;
use tokio::sync::watch::Receiver;
use tokio::time::Instant;

use super::{ListState, Selector};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How often to check for containers that are waiting for selection.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// An alarm is raised if a selection or the indexing of a list takes longer than this.
const STALLED_AFTER: Duration = Duration::from_secs(30);

/// Tracks when each key started waiting.
struct WaitTracker<K>(BTreeMap<K, Instant>);

impl<K: Ord> WaitTracker<K> {
    /// Replaces the tracked keys, preserving the start times of those already present.
    fn update(&mut self, keys: impl Iterator<Item = K>, now: Instant) {
        let with_start_time = |key: K| {
            let since = self.0.get(&key).copied().unwrap_or(now);
            (key, since)
        };
        self.0 = keys.map(with_start_time).collect();
    }

    fn overdue(&self, now: Instant) -> impl Iterator<Item = &K> {
        let overdue = self.0.iter().filter(move |(_, since)| now - **since >= STALLED_AFTER);
        overdue.map(|(key, _)| key)
    }
}

/// Raises and clears the alarm for stalled selection. Runs separately from the worker, so that it also detects a hung
/// worker. `delayed` lists inspections whose rescreening is blocked by a slow store.
pub(super) async fn watch_progress(selector: &Selector, delayed: Receiver<BTreeSet<InspectionNo>>) {
    let (mut waiting, started) = (
        WaitTracker::<(InspectionNo, CommandNo)>(BTreeMap::new()),
        Instant::now(),
    );
    loop {
        tokio::time::sleep(PROGRESS_INTERVAL).await;
        let (ledger, now) = (Arc::clone(&selector.consensus.view().ledger), Instant::now());
        block_in_place(|| {
            let delayed = delayed.borrow().clone();
            let cases = ledger.inspections_from(InspectionNo(0));
            let due = cases.filter(|case| {
                (ledger.awaits_selection(case) || delayed.contains(&case.no)) && !ledger.defers_selection(case)
            });
            waiting.update(due.map(|case| (case.no, case.version)), now);
        });
        let (alarm, overdue) = (AlarmKey::Selection, waiting.overdue(now).count());
        // A new leader has not observed the wait times for long enough to clear the alarm.
        let can_clear = waiting.0.is_empty() || now - started > STALLED_AFTER + 2 * PROGRESS_INTERVAL;
        let command = match (overdue, ledger.alarms().is_raised(&alarm)) {
            (0, true) if can_clear => ClusterCommand::ClearAlarm { alarm },
            (1.., false) if !ledger.alarms().is_full() => {
                let detail = detail!("selection-stalled", limit_s = STALLED_AFTER.as_secs(), count = overdue);
                ClusterCommand::raise_alarm(alarm, detail)
            }
            _ => continue,
        };
        selector.propose(vec![command]).await;
    }
}

pub(super) async fn watch_lists_and_rules(selector: &Selector) {
    let mut indexing = WaitTracker::<Digest>(BTreeMap::new());
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let now = selector.port_time.now();
        let commands: Vec<_> = selector.consensus.with_ledger(|ledger| {
            let now = now.max(ledger.now());
            let lists = ledger.watch_lists().map(|entry| &entry.list);
            let building = lists.filter(|list| matches!(selector.lists.version_in_use(list).1, ListState::Building));
            indexing.update(building.map(|list| list.record), Instant::now());
            let alarms = ledger.watch_lists().filter_map(|list| {
                let is_indexing_overdue = indexing
                    .overdue(Instant::now())
                    .any(|record| *record == list.list.record);
                alarm_change(
                    ledger,
                    list,
                    &selector.lists.state(&list.list),
                    is_indexing_overdue,
                    now,
                )
            });
            alarms.chain(clock_tick(ledger, now)).collect()
        });
        if !commands.is_empty() {
            selector.propose(commands).await;
        }
    }
}

fn alarm_change(
    ledger: &Ledger,
    list: &WatchList,
    state: &ListState,
    is_indexing_overdue: bool,
    now: Timestamp,
) -> Option<ClusterCommand> {
    let name = &list.list.name;
    let detail = match state {
        ListState::Unreadable => Some(detail!("watch-list-unreadable", list = name)),
        ListState::TooLarge(shortage) => Some(detail!("watch-list-not-indexed", list = name, cause = shortage)),
        _ if is_indexing_overdue => Some(detail!("watch-list-indexing", list = name)),
        _ if list.is_stale(now) => Some(detail!(
            "watch-list-stale",
            list = name,
            max_age_days = list.list.max_age_days
        )),
        ListState::Loading | ListState::Building => return None,
        ListState::Ready(_) => None,
    };
    let alarm = AlarmKey::List(name.clone());
    match (detail, ledger.alarms().is_raised(&alarm)) {
        (Some(detail), _) if ledger.is_new_alarm_cause(&alarm, &detail) && !ledger.alarms().is_full() => {
            Some(ClusterCommand::raise_alarm(alarm, detail))
        }
        (None, true) => Some(ClusterCommand::ClearAlarm { alarm }),
        _ => None,
    }
}

/// Returns a no-op command if a targeting rule is due to start. The ledger's clock only advances with commands, so the
/// rule would start late in an idle port.
fn clock_tick(ledger: &Ledger, now: Timestamp) -> Option<ClusterCommand> {
    let mut rules = ledger.rules();
    let rule_due = rules.any(|(_, rule)| rule.is_active(now) && !rule.is_active(ledger.now()));
    rule_due.then(|| ClusterCommand::ExpirePersonalData { records: Vec::new() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_continuously_waiting_keys_become_overdue() {
        let (mut waiting, start) = (WaitTracker(BTreeMap::new()), Instant::now());
        let (middle, end) = (start + STALLED_AFTER / 2, start + STALLED_AFTER);
        waiting.update([1, 2].into_iter(), start);
        waiting.update([1, 3].into_iter(), middle);
        assert_eq!(waiting.overdue(middle).count(), 0);
        waiting.update([1, 2, 3].into_iter(), end);
        assert_eq!(Vec::from_iter(waiting.overdue(end)), [&1]);
    }
}
