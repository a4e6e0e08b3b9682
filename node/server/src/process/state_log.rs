//! Logs alarms and changes of state: leadership, the freeze on container releases after a restore, lanes, nodes, the
//! policy and backups.
//!
//! This task compares successive ledger states instead of following events. Many alarms have no event of their own, and
//! a node that is catching up should not log old changes. Reasons and alarm details are left out, because they may name
//! people.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use portcullis_consensus::{Consensus, Consistency};
use portcullis_domain::alarm::{Alarm, AlarmKey};
use portcullis_ledger::Ledger;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use crate::backup;
use crate::platform::Platform;

const LEDGER_POLL_INTERVAL: Duration = Duration::from_secs(1);
const BACKUP_POLL_INTERVAL: Duration = Duration::from_secs(10);

/// Logs changes until `stop`.
pub(super) async fn run(consensus: Consensus, platform: Platform, data_dir: PathBuf, stop: CancellationToken) {
    let followers = async {
        tokio::join!(
            follow_leadership(&consensus),
            follow_ledger(&consensus),
            follow_backups(platform, data_dir)
        )
    };
    stop.run_until_cancelled(followers).await;
}

async fn follow_leadership(consensus: &Consensus) {
    let (mut leadership, mut previous) = (consensus.leadership(), None);
    loop {
        let current = {
            let seen = leadership.borrow_and_update();
            seen.leader.map(|leader| (leader, seen.term))
        };
        match current {
            _ if current == previous => {}
            Some((leader, term)) => info!(leader, term, "the cluster has a leader"),
            None => info!("this node knows no leader"),
        }
        previous = current;
        if leadership.changed().await.is_err() {
            return;
        }
    }
}

async fn follow_ledger(consensus: &Consensus) {
    let mut before = loop {
        match consensus.read(Consistency::Lease).await {
            Ok(view) => break view,
            Err(_) => sleep(LEDGER_POLL_INTERVAL).await,
        }
    };
    log_summary(&before.ledger);
    loop {
        sleep(LEDGER_POLL_INTERVAL).await;
        let current = consensus.view();
        if current.log_size != before.log_size {
            log_changes(&before.ledger, &current.ledger);
        }
        before = current;
    }
}

/// Backups run in other processes, which leave their results in the data directory.
async fn follow_backups(platform: Platform, data_dir: PathBuf) {
    let mut previous = None;
    loop {
        let (disk, dir) = (Arc::clone(&platform.disk), data_dir.clone());
        let read = move || {
            let disk = &*disk;
            Ok((
                backup::last_success_ms(disk, &dir),
                backup::last_restore_test_ms(disk, &dir),
                backup::restore_test_failed(disk, &dir),
            ))
        };
        if let Ok((backup_ms, restore_test_ms, failed)) = platform.blocking.run(read).await
            && let Some((previous_backup_ms, previous_restore_test_ms, failed_before)) =
                previous.replace((backup_ms, restore_test_ms, failed))
        {
            if backup_ms > previous_backup_ms {
                info!("backup completed");
            }
            if restore_test_ms > previous_restore_test_ms {
                info!("test restore passed");
            }
            if failed && !failed_before {
                warn!("test restore failed");
            }
        }
        sleep(BACKUP_POLL_INTERVAL).await;
    }
}

fn log_summary(ledger: &Ledger) {
    // An alarm is active until its condition has returned to normal.
    let active = ledger.alarms().iter().filter(|(_, alarm)| alarm.returned_at.is_none());
    let active_alarms = BTreeSet::from_iter(active.map(|(key, _)| key.kind()));
    info!(
        entries = ledger.log().size(),
        ?active_alarms,
        "caught up with the cluster"
    );
    if ledger.is_frozen() {
        log_freeze();
    }
}

fn log_freeze() {
    warn!("releases are frozen until two officers confirm the recovery; see `portcullis recovery show`");
}

fn log_changes(before: &Ledger, after: &Ledger) {
    match (before.is_frozen(), after.is_frozen()) {
        (false, true) => log_freeze(),
        (true, false) => info!("releases are no longer frozen"),
        _ => {}
    }
    for (subject, state) in state_changes(before, after) {
        info!(%subject, %state, "state changed");
    }
    let (earlier, alarms) = (before.alarms(), after.alarms());
    let removed = earlier.iter().filter(|(key, _)| alarms.get(key).is_none());
    for (key, alarm) in alarms.iter().chain(removed) {
        for change in alarm_changes(earlier.get(key), alarms.get(key)) {
            match change {
                "raised" => warn!(alarm = %alarm_name(key), times = alarm.times, "alarm raised"),
                _ => info!(alarm = %alarm_name(key), "alarm {change}"),
            }
        }
    }
}

fn alarm_name(key: &AlarmKey) -> String {
    match key {
        // Log only the kind, because the full key contains a user name.
        AlarmKey::Account(_) => key.kind().to_owned(),
        _ => key.to_string(),
    }
}

fn alarm_changes(before: Option<&Alarm>, after: Option<&Alarm>) -> Vec<&'static str> {
    let Some(after) = after else { return vec!["closed"] };
    // If the alarm was raised again in between, `before` is an earlier occurrence and is ignored.
    let before = before.filter(|old| (old.entry, old.times) == (after.entry, after.times));
    let became = |predicate: fn(&Alarm) -> bool| predicate(after) && !before.is_some_and(predicate);
    let changes = [
        before.is_none().then_some("raised"),
        became(|alarm| alarm.returned_at.is_some()).then_some("cleared"),
        became(|alarm| alarm.acknowledged.is_some()).then_some("acknowledged"),
        became(|alarm| alarm.shelved.is_some()).then_some("shelved"),
    ];
    changes.into_iter().flatten().collect()
}

/// Returns the name and new state of everything whose state has changed, such as `lane-3` and `closed`.
fn state_changes(before: &Ledger, after: &Ledger) -> BTreeMap<String, String> {
    let (mut earlier, mut changes) = (states(before), states(after));
    changes.retain(|subject, state| earlier.remove(subject).as_ref() != Some(&*state));
    changes.extend(earlier.into_keys().map(|subject| (subject, "removed".to_owned())));
    changes
}

fn states(ledger: &Ledger) -> BTreeMap<String, String> {
    let mut states = BTreeMap::from([("cluster-version".to_owned(), u64::from(ledger.version()).to_string())]);
    states.extend(
        ledger
            .policy()
            .map(|(digest, _)| ("policy".to_owned(), digest.to_string())),
    );
    let rollout = match ledger.rollout().running() {
        Some(run) if run.canary.is_some() => "canary",
        Some(_) => "shadow",
        None => "stopped",
    };
    states.insert("rollout".to_owned(), rollout.to_owned());
    for (id, lane) in ledger.lanes() {
        let state = match (lane.open, ledger.rollout().observing.contains_key(&id)) {
            (false, _) => "closed",
            (true, true) => "observe-only",
            (true, false) => "open",
        };
        states.insert(id.to_string(), state.to_owned());
    }
    for (id, node) in ledger.nodes() {
        states.insert(id.to_string(), if node.up { "up" } else { "down" }.to_owned());
    }
    states
}

#[cfg(test)]
mod tests {
    use portcullis_domain::command::ExternalBody;
    use portcullis_domain::evidence::Modality;
    use portcullis_domain::id::{EntryNo, LaneId, Timestamp};
    use portcullis_driver::{LedgerDriver, Version, build};

    use super::*;

    #[test]
    fn lane_changes_are_reported_but_actor_placement_is_not() {
        let (mut driver, lane) = (LedgerDriver::at_version(Version::NEWEST), LaneId(3));
        let before = driver.ledger.clone();
        driver
            .install_lanes([build::lane(lane, "T1", &[Modality::Radiation])])
            .unwrap();
        driver.send_external("admin", ExternalBody::CloseLane { lane }).unwrap();
        let only = |state: &str| BTreeMap::from([("lane-3".to_owned(), state.to_owned())]);
        assert_eq!(state_changes(&before, &driver.ledger), only("closed"));
        assert_eq!(state_changes(&driver.ledger, &before), only("removed"));
    }

    #[test]
    fn an_alarm_is_reported_once_for_each_occurrence_however_brief() {
        let alarm = |times, returned_at| Alarm {
            entry: EntryNo(1),
            raised_at: Timestamp(1),
            detail: String::new(),
            facts: None,
            times,
            returned_at,
            acknowledged: None,
            shelved: None,
        };
        let (active, cleared) = (alarm(1, None), alarm(1, Some(Timestamp(2))));
        assert!(alarm_changes(Some(&active), Some(&active)).is_empty());
        assert_eq!(alarm_changes(None, Some(&cleared)), ["raised", "cleared"]);
        assert_eq!(alarm_changes(Some(&active), Some(&alarm(2, None))), ["raised"]);
        assert_eq!(alarm_changes(Some(&cleared), None), ["closed"]);
        assert_eq!(alarm_name(&AlarmKey::Account("ana".parse().unwrap())), "account");
    }

    #[test]
    fn freeze_is_logged_on_start_on_node_restart_and_on_end() {
        let running = LedgerDriver::at_version(Version::NEWEST).ledger.clone();
        let frozen = running.clone_for_restore();
        let file = tempfile::NamedTempFile::new().unwrap();
        let subscriber = tracing_subscriber::fmt().with_writer(file.reopen().unwrap()).finish();
        tracing::subscriber::with_default(subscriber, || {
            log_summary(&running);
            log_changes(&running, &frozen);
            log_changes(&frozen, &frozen);
            log_summary(&frozen);
            log_changes(&frozen, &running);
        });
        let log = std::fs::read_to_string(file.path()).unwrap();
        let counts = ["are frozen", "no longer frozen"].map(|text| log.matches(text).count());
        assert_eq!(counts, [2, 1], "{log}");
    }
}
