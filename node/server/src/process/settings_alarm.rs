//! Raises an alarm while `portcullis setup` finds this machine's settings invalid, because the machine then neither
//! shares its changes nor receives those of the other members.

use std::path::PathBuf;

use portcullis_consensus::Consensus;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::detail;
use portcullis_domain::id::NodeId;
use portcullis_ledger::Ledger;
use tokio_util::sync::CancellationToken;

use crate::alarms;

/// Exists beside the node's certificate while the settings are invalid. It is empty, because the cause can quote a secret.
pub const INVALID_SETTINGS_MARKER: &str = ".settings-invalid";

pub(super) async fn watch(certificate: PathBuf, node: NodeId, consensus: Consensus, stop: CancellationToken) {
    let marker = certificate.with_file_name(INVALID_SETTINGS_MARKER);
    let change = move |ledger: &Ledger| alarm_change(ledger, node, marker.exists());
    alarms::watch_own(consensus, stop, change).await;
}

fn alarm_change(ledger: &Ledger, node: NodeId, is_invalid: bool) -> Option<ClusterCommand> {
    let alarm = AlarmKey::Settings(node);
    let may_raise = ledger.version() >= alarm.min_version().number() && !ledger.alarms().is_full();
    match (is_invalid, ledger.alarms().is_raised(&alarm)) {
        (true, false) if may_raise => Some(ClusterCommand::raise_alarm(alarm, detail!("settings-invalid", node))),
        (false, true) => Some(ClusterCommand::ClearAlarm { alarm }),
        _ => None,
    }
}
