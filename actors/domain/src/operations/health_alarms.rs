//! What is abnormal and in no command: clocks, disks and archives of nodes, lost readings, and lanes that nobody runs.

use std::collections::BTreeMap;

use crate::base::id::NodeId;
use crate::cluster::alarm::AlarmKey;
use crate::cluster::placement::ActorKey;
use crate::ledger::Ledger;
use crate::log::command::ClusterCommand;

/// A clock that is further off those of the other nodes, milliseconds, stamps nothing and is reported.
pub const CLOCK_OFF_MS: u64 = 2_000;

/// Whether a disk is about to be full: when less than a tenth and less than 20 GB are free. Bytes.
pub fn is_running_full(free: u64, total: u64) -> bool {
    free < total / 10 && free < 20_000_000_000
}

/// What is known about a node's machine.
#[derive(Debug, Clone, Copy, Default)]
pub struct Condition {
    /// How far its clock is ahead of those of the others; negative if behind.
    pub clock_error_ms: Option<i64>,
    /// Bytes of its disk that are free, and all.
    pub disk: Option<(u64, u64)>,
}

/// Everything that is abnormal now, in words.
pub fn causes(ledger: &Ledger, condition: impl Fn(NodeId) -> Condition) -> BTreeMap<AlarmKey, String> {
    let mut causes = BTreeMap::new();
    for (node, _) in ledger.nodes().filter(|(_, record)| record.up) {
        let Condition { clock_error_ms, disk } = condition(node);
        if let Some(error) = clock_error_ms.filter(|error| error.unsigned_abs() > CLOCK_OFF_MS) {
            let way = if error > 0 { "ahead" } else { "behind" };
            let detail = format!("the clock of {node} is {} s {way}", error.unsigned_abs() / 1000);
            causes.insert(AlarmKey::Clock(node), detail);
        }
        if let Some((free, total)) = disk.filter(|(free, total)| is_running_full(*free, *total)) {
            let detail = format!("{node} has {} MB of {} MB left", free / 1_000_000, total / 1_000_000);
            causes.insert(AlarmKey::Disk(node), detail);
        }
    }
    for (id, _) in ledger.lanes().filter(|(_, lane)| lane.open) {
        let runs = ledger
            .placement(&ActorKey::Lane(id))
            .is_some_and(|placement| placement.live);
        if !runs {
            causes.insert(AlarmKey::Lane(id), format!("{id} is open and no node runs it"));
        }
    }
    causes
}

/// How a node is doing with raw readings.
#[derive(Debug, Clone, Copy, Default)]
pub struct Storage {
    /// Readings that it counts as lost. Each is counted by one node.
    pub lost: u64,
    /// Its last attempt to write to the archive failed.
    pub archive_fails: bool,
}

/// What is abnormal about raw readings now, in words.
pub fn storage_causes(ledger: &Ledger, storage: impl Fn(NodeId) -> Storage) -> BTreeMap<AlarmKey, String> {
    let mut causes = BTreeMap::new();
    let mut lost = 0_u64;
    for (node, _) in ledger.roster().filter(|(_, enrolment)| !enrolment.removed) {
        let storage = storage(node);
        lost = lost.saturating_add(storage.lost);
        if storage.archive_fails {
            let detail = format!("{node} cannot write to the archive; readings stay on the disks");
            causes.insert(AlarmKey::Archive(node), detail);
        }
    }
    if lost > 0 {
        causes.insert(
            AlarmKey::Lost(lost),
            format!("{lost} raw readings are on no node any more"),
        );
    }
    causes.retain(|key, _| key.since().number() <= ledger.version());
    causes
}

/// What has to be proposed so that the ledger's alarms are those of two looks in a row.
pub fn changes(
    ledger: &Ledger,
    before: &BTreeMap<AlarmKey, String>,
    now: &BTreeMap<AlarmKey, String>,
) -> Vec<ClusterCommand> {
    let lasting = now.iter().filter(|(key, _)| before.contains_key(key));
    let new = lasting.filter(|(key, _)| !ledger.alarms().stands(key));
    let raised = new.map(|(alarm, detail)| ClusterCommand::RaiseAlarm {
        alarm: alarm.clone(),
        detail: detail.clone(),
    });
    let over = ledger.alarms().iter().filter(|(key, alarm)| {
        let ours = matches!(
            key,
            AlarmKey::Clock(_) | AlarmKey::Disk(_) | AlarmKey::Lane(_) | AlarmKey::Lost(_) | AlarmKey::Archive(_)
        );
        ours && alarm.returned_at.is_none() && !now.contains_key(key) && !before.contains_key(key)
    });
    let cleared = over.map(|(alarm, _)| ClusterCommand::ClearAlarm { alarm: alarm.clone() });
    raised.chain(cleared).collect()
}
