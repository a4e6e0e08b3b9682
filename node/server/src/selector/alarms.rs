//! What the passing of time changes: watch lists become stale, and rules begin to apply.

use std::time::Duration;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::id::Timestamp;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::targeting::WatchList;

use super::{ListState, Selector};

const INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn watch(selector: &Selector) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let now = selector.port_time.now();
        let commands: Vec<_> = selector.consensus.peek(|ledger| {
            let now = now.max(ledger.now());
            let alarms = ledger
                .watch_lists()
                .filter_map(|list| alarm_change(ledger, list, &selector.lists.state(&list.list), now));
            alarms.chain(clock_tick(ledger, now)).collect()
        });
        if !commands.is_empty() {
            selector.propose(commands).await;
        }
    }
}

fn alarm_change(ledger: &Ledger, list: &WatchList, state: &ListState, now: Timestamp) -> Option<ClusterCommand> {
    let name = &list.list.name;
    let detail = match state {
        ListState::Unreadable => Some(format!(
            "watch list {name} cannot be read, so containers go to review unscreened; import it again"
        )),
        _ if list.is_stale(now) => Some(format!(
            "watch list {name} is older than its maximum age of {} days; import its current version",
            list.list.max_age_days
        )),
        ListState::Loading => return None,
        ListState::Ready(_) => None,
    };
    let alarm = AlarmKey::List(name.clone());
    match (detail, ledger.alarms().stands(&alarm)) {
        (Some(detail), false) if !ledger.alarms().is_full() => Some(ClusterCommand::RaiseAlarm { alarm, detail }),
        (None, true) => Some(ClusterCommand::ClearAlarm { alarm }),
        _ => None,
    }
}

/// The ledger's clock moves with commands only. In an idle port, a command without effect lets a rule begin on time.
fn clock_tick(ledger: &Ledger, now: Timestamp) -> Option<ClusterCommand> {
    let mut rules = ledger.rules();
    let begun = rules.any(|(_, rule)| rule.is_active(now) && !rule.is_active(ledger.now()));
    begun.then(|| ClusterCommand::ExpirePersonalData { records: Vec::new() })
}
