//! Backs up to this member's own directory while another member holds the lease, so that no machine has the only
//! backups.

use std::time::{Duration, Instant};

use portcullis_identity::backup_key::BACKUP_KEY_FILE;
use portcullis_proto::v1;
use portcullis_server::backup::store::Store;
use tokio::process::Command;
use tokio::sync::watch;
use tokio::time::sleep;

use super::{BACKUP_RERUN_WINDOW, ScratchGuard, Worker, child, fetch_jobs, schedule};
use crate::failure::Failure;
use crate::output::print_stderr;

const POLL_INTERVAL: Duration = Duration::from_secs(5);
const FAILURE_PAUSE: Duration = Duration::from_secs(5 * 60);

impl Worker {
    /// Repeats the holder's backups whenever this process waits for the lease. Never returns.
    pub(super) async fn keep_own_store(&self, member: Option<u64>, reachable_folders: &dyn Fn() -> u32) {
        let Some(member) = member.filter(|_| self.store_url.starts_with("file://")) else {
            return std::future::pending().await;
        };
        loop {
            self.lease.until_active_is(false).await;
            tokio::select! {
                biased;
                () = self.lease.until_active_is(true) => {}
                () = Box::pin(self.follow_holder(member, reachable_folders)) => {}
            }
        }
    }

    async fn follow_holder(&self, member: u64, reachable_folders: &dyn Fn() -> u32) {
        let mut covered_job = None;
        loop {
            sleep(POLL_INTERVAL).await;
            // A joining node has yet to fetch the key, and must not write a plain backup.
            let lacks_key =
                portcullis_client::identity::is_encrypted() && !self.data_dir.join(BACKUP_KEY_FILE).exists();
            if lacks_key || reachable_folders() == 0 {
                continue;
            }
            let last_good = fetch_jobs(&self.cluster)
                .await
                .ok()
                .and_then(|jobs| jobs.last_good_backup);
            let Some(job) = last_good.map(|job| job.id).filter(|id| Some(*id) != covered_job) else {
                continue;
            };
            let Ok(status) = self.cluster.status().await else {
                continue;
            };
            if !status
                .nodes
                .iter()
                .any(|node| node.id == member && node.up && node.log_size > job)
            {
                continue;
            }
            if Box::pin(self.has_backup_of(&status, job)).await {
                covered_job = Some(job);
                continue;
            }
            let started_at = Instant::now();
            match Box::pin(self.back_up_to_own_store()).await {
                Ok(()) => {
                    covered_job = Some(job);
                    let duration_ms = started_at.elapsed().as_millis() as u64;
                    sleep(Duration::from_millis(schedule::pause_after_ms(duration_ms))).await;
                }
                Err(failure) => {
                    print_stderr(format!("The backup to this member's own directory failed: {failure}"));
                    sleep(FAILURE_PAUSE).await;
                }
            }
        }
    }

    /// Returns whether the store has a backup that is no older than `job`, as a directory that all members mount does.
    async fn has_backup_of(&self, status: &v1::GetStatusResponse, job: u64) -> bool {
        let backups = async { Store::open(&self.store_url)?.list().await };
        let backups = backups.await.unwrap_or_default();
        // A job's id is the log entry that requested it.
        backups
            .iter()
            .any(|backup| backup.cluster == status.cluster_id && backup.log_size > job)
    }

    /// Makes a backup without a job. The node raises its own alarm only if a second attempt fails too.
    async fn back_up_to_own_store(&self) -> Result<(), Failure> {
        let _scratch = ScratchGuard::create(&self.scratch_dir)?;
        let progress = watch::Sender::new(v1::update_job_request::Progress::default());
        let attempt = async |is_first: bool| {
            let mut command = Command::new(&self.binary);
            self.add_backup_args(&mut command, true)
                .args(is_first.then_some("--job"));
            child::run(self.with_connection(command), &progress).await
        };
        if Box::pin(attempt(true)).await.is_ok() {
            return Ok(());
        }
        sleep(BACKUP_RERUN_WINDOW).await;
        Box::pin(attempt(false)).await
    }
}
