//! After a restore, reports to the new cluster which changes were lost. `cluster restore` finds them in newer backups
//! and writes them to a file in the first node's data directory.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use portcullis_consensus::{Consensus, Disk as _, StdDisk};
use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::command::{ExternalBody, RecoveryCommand};
use portcullis_domain::outcome::Outcome;
use portcullis_domain::recovery::{ENTRIES_MAX, Lost};
use tokio_util::sync::CancellationToken;

use crate::applied_config::config_command;
use crate::platform::Platform;

/// Losses per command. This many losses of maximum length fit in one decision log entry.
const BATCH_SIZE: usize = 100;
/// Reports can add at most `ENTRIES_MAX` losses to a recovery. This limit leaves half of that for the losses that
/// gateways report.
const MAX_STORED_LOSSES: usize = ENTRIES_MAX / 2;
const RETRY_DELAY: Duration = Duration::from_millis(50);

pub(crate) fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("meta").join("losses")
}

/// Stores the losses in a restored data directory, whose node has not started yet.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn store(data_dir: &Path, mut lost: Vec<Lost>) -> io::Result<()> {
    if lost.len() > MAX_STORED_LOSSES {
        let omitted = lost.split_off(MAX_STORED_LOSSES).len();
        lost.push(Lost::change(format!(
            "{omitted} further losses are only in the output of `cluster restore`"
        )));
    }
    match lost.is_empty() {
        true => Ok(()),
        false => StdDisk.publish(&path(data_dir), &to_bytes(&lost)),
    }
}

/// Reports the stored losses and then deletes their file. Reports are idempotent, so a crash in between does no harm.
pub(crate) async fn report(path: PathBuf, platform: Platform, consensus: Consensus, stop: CancellationToken) {
    let (disk, file) = (platform.disk.clone(), path.clone());
    let read = platform.blocking.run(move || disk.read(&file)).await;
    let lost = read
        .ok()
        .and_then(|bytes| from_bytes::<Vec<Lost>>(&bytes).ok())
        .unwrap_or_else(|| {
            vec![Lost::change(format!(
                "{} is unreadable; the losses are in the output of `cluster restore`",
                path.display()
            ))]
        });
    for batch in lost.chunks(BATCH_SIZE) {
        while !propose(&consensus, batch).await {
            if tokio::time::timeout(RETRY_DELAY, stop.cancelled()).await.is_ok() {
                return;
            }
        }
    }
    let disk = platform.disk.clone();
    if let Err(error) = platform.blocking.run(move || disk.remove(&path)).await {
        tracing::warn!(%error, "cannot delete meta/losses; it is reported again at the next start");
    }
}

/// Proposes one batch. Returns true if the ledger applied or refused it, and false if it must be retried.
async fn propose(consensus: &Consensus, lost: &[Lost]) -> bool {
    if consensus.with_ledger(|ledger| ledger.cluster().is_none()) {
        return false;
    }
    let report = RecoveryCommand::Report {
        terminal: None,
        lost: lost.to_vec(),
        complete: false,
    };
    let request = format!("losses-{:032x}", rand::random::<u128>());
    let command = config_command(request, Some("restore".to_owned()), ExternalBody::Recovery(report));
    let outcome = consensus
        .propose(Vec::from_iter(command))
        .await
        .pop()
        .and_then(Result::ok);
    if let Some(Outcome::Refused(refusal)) = &outcome {
        tracing::error!(%refusal, ?lost, "these losses of the restore are missing from `recovery show`");
    }
    outcome.is_some()
}
