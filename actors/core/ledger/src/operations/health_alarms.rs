//! Health alarms for conditions that no command reports: clock skew, full disks, damaged stores, archive failures, lost
//! readings and lanes that no node runs.

use std::collections::BTreeMap;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::detail::Detail;
use portcullis_domain::id::NodeId;
use portcullis_domain::placement::ActorKey;
use portcullis_domain::store_fault::StoreFault;

use crate::ledger::Ledger;

/// Maximum clock skew against the other nodes, in milliseconds. A node beyond it issues no timestamps and is reported.
pub const MAX_CLOCK_SKEW_MS: u64 = 2_000;

/// Whether a disk is nearly full: less than 10 % and less than 20 GB are free. Arguments are in bytes.
pub fn is_disk_nearly_full(free: u64, total: u64) -> bool {
    free < total / 10 && free < 20_000_000_000
}

/// The health of a node's host.
#[derive(Debug, Clone, Copy, Default)]
pub struct HostHealth {
    /// Clock skew against the other nodes: positive if ahead, negative if behind.
    pub clock_error_ms: Option<i64>,
    /// Free and total disk space, in bytes.
    pub disk: Option<(u64, u64)>,
}

/// The current clock, disk and lane alarm conditions, each with a description.
pub fn host_and_lane_conditions(
    ledger: &Ledger,
    host_health: impl Fn(NodeId) -> HostHealth,
) -> BTreeMap<AlarmKey, Detail> {
    let mut causes = BTreeMap::new();
    for (node, _) in ledger.nodes().filter(|(_, record)| record.up) {
        let HostHealth { clock_error_ms, disk } = host_health(node);
        if let Some(skew_ms) = clock_error_ms.filter(|skew_ms| skew_ms.unsigned_abs() > MAX_CLOCK_SKEW_MS) {
            let skew_s = skew_ms.unsigned_abs() / 1000;
            let detail = match skew_ms > 0 {
                true => detail!("clock-ahead", node, skew_s),
                false => detail!("clock-behind", node, skew_s),
            };
            causes.insert(AlarmKey::Clock(node), detail);
        }
        if let Some((free, total)) = disk.filter(|(free, total)| is_disk_nearly_full(*free, *total)) {
            let detail = detail!(
                "disk-nearly-full",
                node,
                free_mb = free / 1_000_000,
                total_mb = total / 1_000_000
            );
            causes.insert(AlarmKey::Disk(node), detail);
        }
    }
    for (id, _) in ledger.lanes().filter(|(_, lane)| lane.open) {
        let is_running = ledger
            .placement(&ActorKey::Lane(id))
            .is_some_and(|placement| placement.live);
        if !is_running {
            causes.insert(AlarmKey::Lane(id), detail!("lane-not-running", lane = id));
        }
    }
    causes
}

/// The health of a node's storage of raw readings.
#[derive(Debug, Clone, Copy, Default)]
pub struct ReadingStorageHealth {
    /// The number of readings that this node reports as lost. Each lost reading is reported by only one node, so the
    /// nodes' counts can be added up.
    pub lost: u64,
    /// Whether the node's last archive write failed.
    pub archive_fails: bool,
}

/// The current alarm conditions of raw readings, each with a description.
pub fn reading_conditions(
    ledger: &Ledger,
    storage: impl Fn(NodeId) -> ReadingStorageHealth,
) -> BTreeMap<AlarmKey, Detail> {
    let mut causes = BTreeMap::new();
    let mut lost = 0_u64;
    for (node, _) in ledger.roster().filter(|(_, enrolment)| !enrolment.removed) {
        let storage = storage(node);
        lost = lost.saturating_add(storage.lost);
        if storage.archive_fails {
            let detail = detail!("archive-unwritable", node);
            causes.insert(AlarmKey::Archive(node), detail);
        }
    }
    if lost > 0 {
        causes.insert(AlarmKey::Lost(lost), detail!("readings-lost", count = lost));
    }
    causes
}

/// The current alarm conditions of the nodes' stores, each with a description. A node reports at most one fault for
/// each store.
pub fn store_conditions(ledger: &Ledger, faults: impl Fn(NodeId) -> Vec<StoreFault>) -> BTreeMap<AlarmKey, Detail> {
    let mut causes = BTreeMap::new();
    for (node, _) in ledger.roster().filter(|(_, enrolment)| !enrolment.removed) {
        for fault in faults(node) {
            let store = fault.store;
            causes.insert(AlarmKey::Store { node, store }, fault.to_detail(node));
        }
    }
    causes
}

/// Returns the commands that raise and clear health alarms. Debounced: two consecutive checks must agree.
pub fn alarm_changes(
    ledger: &Ledger,
    previous: &BTreeMap<AlarmKey, Detail>,
    current: &BTreeMap<AlarmKey, Detail>,
) -> Vec<ClusterCommand> {
    debounced_changes(ledger, previous, current, is_health_alarm)
}

/// Like [`alarm_changes`], for the kinds of alarm that `is_checked` accepts.
pub fn debounced_changes(
    ledger: &Ledger,
    previous: &BTreeMap<AlarmKey, Detail>,
    current: &BTreeMap<AlarmKey, Detail>,
    is_checked: fn(&AlarmKey) -> bool,
) -> Vec<ClusterCommand> {
    let persistent = current.iter().filter(|(key, _)| previous.contains_key(key));
    let new = persistent.filter(|(key, detail)| ledger.is_new_alarm_cause(key, detail));
    let raised = new.map(|(alarm, detail)| ClusterCommand::raise_alarm(alarm.clone(), detail.clone()));
    let resolved = ledger.alarms().iter().filter(|(key, alarm)| {
        let is_uncleared = alarm.returned_at.is_none();
        is_checked(key) && is_uncleared && !current.contains_key(key) && !previous.contains_key(key)
    });
    let cleared = resolved.map(|(alarm, _)| ClusterCommand::ClearAlarm { alarm: alarm.clone() });
    raised.chain(cleared).collect()
}

fn is_health_alarm(key: &AlarmKey) -> bool {
    use AlarmKey as A;
    matches!(
        key,
        A::Clock(_) | A::Disk(_) | A::Lane(_) | A::Lost(_) | A::Archive(_) | A::Store { .. }
    )
}
