//! Deletes what no backup of this cluster refers to, and what could otherwise keep erased data for ever: the files of
//! interrupted uploads, and the backups of the clusters that this one replaced.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use portcullis_ledger::Ledger;

use super::prune::{GRACE_PERIOD_MS, delete_in_order};
use super::{BackupRecord, DAY_MS, Store};

impl Store {
    /// Deletes the files under `prefix` that an upload to a directory began at least `age_min` ago, and never finished.
    /// The store's library names them `KEY#NUMBER`, and hides them from listings.
    pub(super) fn remove_interrupted_uploads(&self, prefix: &str, age_min: Duration) {
        if let Some(directory) = self.directory_of(prefix) {
            remove_unfinished_files(&directory, age_min);
        }
    }

    pub(super) fn directory_of(&self, prefix: &str) -> Option<PathBuf> {
        let root = url::Url::parse(&self.url).ok().filter(|_| self.is_directory())?;
        Some(root.to_file_path().ok()?.join(prefix))
    }

    /// Deletes a former cluster's backups `keep_days` days after its restore and its newest backup. They stay until
    /// officers have confirmed the recovery, and while they may have readings that `new_backup` lacks. Returns the number
    /// of deleted backups.
    pub(super) async fn prune_former_clusters(
        &self,
        new_backup: &BackupRecord,
        ledger: &Ledger,
        keep_days: u32,
    ) -> anyhow::Result<usize> {
        let has_readings = |backup: &BackupRecord| backup.readings_through == backup.log_size;
        let (kept_ms, mut pruned) = (GRACE_PERIOD_MS.max(u64::from(keep_days) * DAY_MS), 0);
        // Either clock may be ahead.
        let is_recent = |at_ms: u64| new_backup.made_ms.min(ledger.now().0).saturating_sub(at_ms) < kept_ms;
        for (former, _, restored_at) in ledger.former_clusters() {
            if ledger.is_frozen() || self.has_unconfirmed_key() || is_recent(restored_at.0) {
                continue;
            }
            let backups = self.catalog(&former.to_string()).await?.backups;
            let lacks_readings = !new_backup.missing.is_empty() || !has_readings(new_backup);
            if backups
                .iter()
                .any(|backup| is_recent(backup.made_ms) || (lacks_readings && has_readings(backup)))
            {
                continue;
            }
            if !self.delete_cluster(&former.to_string(), new_backup).await? {
                self.protection_mut().unpruned = true;
                return Ok(pruned);
            }
            pruned += backups.len();
        }
        Ok(pruned)
    }

    /// Deletes the records first, so that a protected backup stays restorable. Returns whether all is gone.
    async fn delete_cluster(&self, cluster: &str, new_backup: &BackupRecord) -> anyhow::Result<bool> {
        let records = self.objects_under(&format!("{cluster}/backups")).await?;
        let mut is_gone = delete_in_order(self, records.into_keys().collect()).await;
        for key_id in self.roots(cluster).await? {
            is_gone = is_gone && self.delete_root(cluster, key_id.as_deref(), new_backup).await?;
        }
        Ok(is_gone)
    }
}

/// Ignores errors, because the next backup tries again.
fn remove_unfinished_files(directory: &Path, age_min: Duration) {
    for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
        let Ok(metadata) = entry.metadata() else { continue };
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_unfinished = name
            .rsplit_once('#')
            .is_some_and(|(_, number)| number.parse::<u64>().is_ok());
        let age = metadata
            .modified()
            .ok()
            .and_then(|at| SystemTime::now().duration_since(at).ok());
        if metadata.is_dir() {
            remove_unfinished_files(&entry.path(), age_min);
        } else if is_unfinished && age.unwrap_or_default() >= age_min {
            let _ = std::fs::remove_file(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::alarm::AlarmKey;
    use portcullis_domain::command::{ClusterCommand, ExternalBody, RecoveryCommand};
    use portcullis_domain::id::ClusterId;
    use portcullis_driver::{LedgerDriver, Version, build};

    use super::*;

    fn record(cluster: ClusterId, made_ms: u64) -> BackupRecord {
        let text = format!(
            r#"{{"format":1,"id":"1","cluster":"{cluster}","node":1,"made_ms":{made_ms},"log_size":7,"log_root":"r",
            "owner":"o","snapshot":"snap/7.snap","bundles":0,"readings_through":7,"missing":[]}}"#
        );
        BackupRecord::parse(&format!("{cluster}/backups/1.json"), text.as_bytes()).unwrap()
    }

    fn store_with(directory: &Path, files: &[(String, String)]) -> Store {
        for (key, content) in files {
            std::fs::create_dir_all(directory.join(key).parent().unwrap()).unwrap();
            std::fs::write(directory.join(key), content).unwrap();
        }
        Store::open(&format!("file://{}", directory.display())).unwrap()
    }

    #[test]
    fn only_unfinished_uploads_of_the_given_age_are_removed() {
        let directory = tempfile::tempdir().unwrap();
        let files = ["c/personal/1/abc", "c/personal/1/abc#1"].map(|key| (key.to_owned(), "name".to_owned()));
        let store = store_with(directory.path(), &files);
        for (age_s, expected) in [(3600, [true, true]), (0, [true, false])] {
            store.remove_interrupted_uploads("c/personal", Duration::from_secs(age_s));
            assert_eq!(
                files.each_ref().map(|(key, _)| directory.path().join(key).exists()),
                expected
            );
        }
    }

    #[tokio::test]
    async fn a_former_cluster_is_pruned_after_its_days_once_the_recovery_is_confirmed() {
        let (former, cluster) = (build::CLUSTER, ClusterId([9; 16]));
        let old = record(former, 0);
        let files = [
            (old.key(), old.to_json().unwrap()),
            (old.personal_key("abc"), "name".to_owned()),
            (format!("{former}/looks/1/log"), "read".to_owned()),
        ];
        let directory = tempfile::tempdir().unwrap();
        let store = store_with(directory.path(), &files);
        let prune_after = async |driver: &mut LedgerDriver, days: u64| {
            driver.now.0 += days * DAY_MS;
            let alarm = AlarmKey::Fairness;
            driver.send_as_leader(ClusterCommand::ClearAlarm { alarm }).unwrap();
            let newest = record(cluster, driver.now.0);
            store.prune_former_clusters(&newest, &driver.ledger, 14).await.unwrap()
        };
        let restore = || {
            let mut driver = LedgerDriver::at_version(Version::NEWEST);
            driver.ledger = driver.ledger.clone_for_restore();
            let until = driver.now;
            driver
                .send_as_leader(ClusterCommand::RestoreFrozen { cluster, until })
                .unwrap();
            driver
        };

        assert_eq!(prune_after(&mut restore(), 30).await, 0, "it is still frozen");
        let mut driver = restore();
        for officer in ["ana", "ben"] {
            let (reason, accepted) = ("checked".to_owned(), Vec::new());
            let confirm = ExternalBody::Recovery(RecoveryCommand::Confirm { reason, accepted });
            driver.send_external(officer, confirm).unwrap();
        }
        assert_eq!(prune_after(&mut driver, 13).await, 0);
        assert_eq!(prune_after(&mut driver, 2).await, 1);
        assert_eq!(
            files.map(|(key, _)| directory.path().join(key).exists()),
            [false, false, true]
        );
    }
}
