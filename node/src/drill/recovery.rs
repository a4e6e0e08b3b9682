//! Checks that the cluster has recovered from a drill's faults.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use portcullis_config::FAULT_ALARMS;
use portcullis_proto::v1;
use tokio::time::{Instant, sleep};

use super::members::Members;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Waits until every node is up and fault-free, has the log through `entry` and has all personal data, and until no
/// fault alarm raised since `baseline` is active.
///
/// Returns the time elapsed since `started_at`, or the unmet condition if `time_limit` is exceeded.
pub(super) async fn wait_for_recovery(
    members: &Members,
    entry: u64,
    baseline: &AlarmCounts,
    started_at: Instant,
    time_limit: Duration,
) -> Result<Duration, String> {
    loop {
        let problem = match unmet_condition(members, entry).await {
            None => active_fault_alarm(members, baseline).await,
            problem => problem,
        };
        match problem {
            None if started_at.elapsed() <= time_limit => return Ok(started_at.elapsed()),
            None => return Err(format!("it took {:.0} s", started_at.elapsed().as_secs_f64())),
            Some(problem) if started_at.elapsed() >= time_limit => return Err(problem),
            Some(_) => sleep(POLL_INTERVAL).await,
        }
    }
}

/// Describes a fault alarm that was raised since `baseline` and is still active, if there is one.
async fn active_fault_alarm(members: &Members, baseline: &AlarmCounts) -> Option<String> {
    let new = new_alarms(members, baseline).await.into_iter();
    let mut active = new.filter(|alarm| {
        let kind = alarm.name.split(':').next().unwrap_or_default();
        // `returned_at_ms` is set once the alarm's cause has cleared.
        alarm.returned_at_ms.is_none() && FAULT_ALARMS.contains(&kind)
    });
    active
        .next()
        .map(|alarm| format!("the alarm {} is still active", alarm.name))
}

/// The number of times each alarm has been raised, by name.
pub(super) type AlarmCounts = BTreeMap<String, u32>;

/// Lists the current alarms, including acknowledged and shelved ones.
pub(super) async fn list_alarms(members: &Members) -> Vec<v1::Alarm> {
    let request = v1::ListAlarmsRequest {
        consistency: v1::Consistency::Local.into(),
        with_shelved: true,
    };
    for member in &members.0 {
        if let Ok(list) = member.call(&request).await {
            return list.alarms;
        }
    }
    Vec::new()
}

/// Returns whether an alarm concerns cargo, in which case a drill cannot have caused it.
fn is_about_cargo(name: &str) -> bool {
    matches!(
        name.split_once(':'),
        Some(("radiation" | "late" | "manifest" | "storage", _))
    )
}

/// Returns the alarms raised or re-raised since `baseline`, except cargo alarms.
pub(super) async fn new_alarms(members: &Members, baseline: &AlarmCounts) -> Vec<v1::Alarm> {
    let current = list_alarms(members).await.into_iter();
    let raised = |alarm: &v1::Alarm| baseline.get(&alarm.name).is_none_or(|times| alarm.times > *times);
    current
        .filter(raised)
        .filter(|alarm| !is_about_cargo(&alarm.name))
        .collect()
}

async fn unmet_condition(members: &Members, entry: u64) -> Option<String> {
    let Some(status) = members.find_status(|status| status.leader.is_some()).await else {
        return Some("no node knows a leader".to_owned());
    };
    if let Some(node) = status.nodes.iter().find(|node| !node.up && !node.leaving) {
        return Some(format!("node-{} is down", node.id));
    }
    let request = v1::GetHeadRequest {
        consistency: v1::Consistency::Local.into(),
    };
    let node_checks = members.0.iter().map(async |member| {
        let Ok(head) = member.call(&request).await else {
            return Some(format!("node-{} does not respond", member.id));
        };
        if head.size <= entry {
            return Some(format!("node-{} has not caught up", member.id));
        }
        let faults = member.drill_state().await.map(|drill| drill.faults).unwrap_or_default();
        let has_active_fault = faults.iter().any(|fault| fault.left_ms > 0);
        has_active_fault.then(|| format!("node-{} still has a fault", member.id))
    });
    match join_all(node_checks).await.into_iter().flatten().next() {
        None => members.personal_data_gap().await,
        problem => problem,
    }
}
