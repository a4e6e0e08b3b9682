//! Raises and clears backup alarms based on the status files that backups leave in the data directory. Runs on every
//! node.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use portcullis_consensus::{Consensus, Disk};
use portcullis_domain::alarm::{AlarmKey, BackupAlarm};
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::id::NodeId;
use portcullis_identity::backup_key::{BACKUP_KEY_FILE, BackupKeys};
use portcullis_ledger::Ledger;
use tokio_util::sync::CancellationToken;

use super::status::{ERASURE_BLOCKED_FILE, FAILURE_FILE, STORED_FILE, is_only_on_data_device};
use crate::actor_ports::command_without_timestamp;
use crate::platform::Platform;

const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// A trial cluster without TLS needs no backup key, so `needs_key` is false there.
pub(crate) async fn watch(
    data_dir: PathBuf,
    needs_key: bool,
    platform: Platform,
    consensus: Consensus,
    stop: CancellationToken,
) {
    let node = NodeId(consensus.node());
    while tokio::time::timeout(POLL_INTERVAL, stop.cancelled()).await.is_err() {
        // Other members back up to their own directories, and have the data too.
        let is_only_member = consensus.members().len() == 1;
        for alarm in [
            BackupAlarm::Node(node),
            BackupAlarm::Erasure(node),
            BackupAlarm::Key(node),
            BackupAlarm::Device(node),
        ] {
            let (disk, data_dir) = (platform.disk.clone(), data_dir.clone());
            let read = move || match alarm {
                BackupAlarm::Key(_) => key_cause(&*disk, &data_dir, node, needs_key),
                BackupAlarm::Device(_) => Ok((is_only_member && is_only_on_data_device(&*disk, &data_dir))
                    .then(|| detail!("backup-on-data-device", node))),
                BackupAlarm::Erasure(_) => Ok(read_text(&*disk, &data_dir.join(ERASURE_BLOCKED_FILE))?
                    .map(|cause| detail!("backup-keeps-erased-data", node, cause = cause.trim()))),
                _ => Ok(read_text(&*disk, &data_dir.join(FAILURE_FILE))?
                    .map(|cause| detail!("backup-of-node-failed", node, cause = cause.trim()))),
            };
            let Ok(detail) = platform.blocking.run(read).await else {
                continue;
            };
            if let Some(command) =
                consensus.with_ledger(|ledger| alarm_command(ledger, AlarmKey::Backup(alarm), detail))
            {
                // A failure is retried with the next check.
                let command = command_without_timestamp(CommandBody::Cluster(command), String::new());
                let _ = stop.run_until_cancelled(consensus.propose(vec![command])).await;
            }
        }
    }
}

fn read_text(disk: &dyn Disk, path: &Path) -> io::Result<Option<String>> {
    let content = disk.exists(path).then(|| disk.read(path)).transpose()?;
    Ok(content.map(|content| String::from_utf8_lossy(&content).into_owned()))
}

/// Returns what is wrong with the key of a node that has been backed up to a store.
fn key_cause(disk: &dyn Disk, data_dir: &Path, node: NodeId, needs_key: bool) -> io::Result<Option<Detail>> {
    if !disk.exists(&data_dir.join(STORED_FILE)) {
        return Ok(None);
    }
    let key = read_text(disk, &data_dir.join(BACKUP_KEY_FILE))?;
    Ok(match key.and_then(|text| text.parse::<BackupKeys>().ok()) {
        Some(key) => (!key.is_confirmed).then(|| detail!("backup-key-unconfirmed", node)),
        None => needs_key.then(|| detail!("backup-not-encrypted", node)),
    })
}

fn alarm_command(ledger: &Ledger, alarm: AlarmKey, detail: Option<Detail>) -> Option<ClusterCommand> {
    let alarms = ledger.alarms();
    let Some(raised) = alarms.get(&alarm).filter(|_| alarms.is_raised(&alarm)) else {
        let may_raise = !alarms.is_full() && alarm.min_version().number() <= ledger.version();
        return detail
            .filter(|_| may_raise)
            .map(|detail| ClusterCommand::raise_alarm(alarm, detail));
    };
    // The key's alarm ends when its cause changes, and the next check raises it with the new one.
    let is_key = matches!(alarm, AlarmKey::Backup(BackupAlarm::Key(_)));
    let has_ended = detail.is_none_or(|detail| is_key && !raised.has_cause(&detail));
    has_ended.then_some(ClusterCommand::ClearAlarm { alarm })
}
