//! Decides when the nightly backup and the weekly test restore are due. The job history is stored in the cluster, so
//! workers are stateless.

use portcullis_proto::v1::{self, JobKind, JobState};

const HOUR_MS: u64 = 3_600_000;
const BACKUP_RETRY_MS: u64 = HOUR_MS;
/// Slightly less than a week, so that every seventh nightly backup is tested even if backup durations vary.
const TEST_INTERVAL_MS: u64 = (7 * 24 - 12) * HOUR_MS;

/// Returns the job to request now, if any. `slot_ms` is the most recent scheduled backup time, and `started_ms` is this
/// worker's start time.
pub(super) fn due(jobs: &v1::ListJobsResponse, slot_ms: u64, started_ms: u64) -> Option<JobKind> {
    let latest = |kind: JobKind| jobs.jobs.iter().find(|job| job.kind() == kind);
    let (backup, test) = (latest(JobKind::Backup), latest(JobKind::TestRestore));
    if backup
        .into_iter()
        .chain(test)
        .any(|job| matches!(job.state(), JobState::Queued | JobState::Running))
    {
        return None;
    }
    let good = jobs.last_good_backup.as_ref();
    let Some(good) = good.filter(|job| job.finished_at_ms >= slot_ms) else {
        let retry_before = jobs.now_ms.saturating_sub(BACKUP_RETRY_MS).max(slot_ms).max(started_ms);
        return backup
            .is_none_or(|job| job.requested_at_ms.max(job.finished_at_ms) < retry_before)
            .then_some(JobKind::Backup);
    };
    let needs_test = test.is_none_or(|test| match test.state() {
        JobState::Succeeded => good.finished_at_ms.saturating_sub(test.finished_at_ms) > TEST_INTERVAL_MS,
        _ => test.id < good.id,
    });
    needs_test.then_some(JobKind::TestRestore)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `history` is newest first, with times in hours. Backups are scheduled at midnight.
    fn due_at(hour: u64, history: &[(JobKind, JobState, u64)]) -> Option<JobKind> {
        let jobs = Vec::from_iter(history.iter().map(|&(kind, state, hour)| v1::Job {
            id: hour,
            kind: kind.into(),
            state: state.into(),
            requested_at_ms: hour * HOUR_MS,
            finished_at_ms: hour * HOUR_MS,
            ..Default::default()
        }));
        let good = jobs
            .iter()
            .find(|job| (job.kind(), job.state()) == (JobKind::Backup, JobState::Succeeded));
        let listed = v1::ListJobsResponse {
            last_good_backup: good.cloned(),
            jobs,
            now_ms: hour * HOUR_MS,
            ..Default::default()
        };
        due(&listed, hour / 24 * 24 * HOUR_MS, 0)
    }

    #[test]
    fn a_missed_backup_is_made_up_for_and_a_failed_one_is_retried_hourly() {
        let backup = |state, hour| [(JobKind::Backup, state, hour)];
        assert_eq!(due_at(9, &[]), Some(JobKind::Backup));
        assert_eq!(due_at(81, &backup(JobState::Succeeded, 24)), Some(JobKind::Backup));
        assert_eq!(due_at(81, &backup(JobState::Running, 70)), None);
        assert_eq!(due_at(81, &backup(JobState::Failed, 81)), None);
        assert_eq!(due_at(83, &backup(JobState::Failed, 81)), Some(JobKind::Backup));
    }

    #[test]
    fn a_restore_is_tested_weekly_and_after_the_backup_that_follows_a_failed_test() {
        let is_due = |hour, state| {
            let history = [
                (JobKind::Backup, JobState::Succeeded, hour),
                (JobKind::TestRestore, state, 1),
            ];
            due_at(hour + 2, &history) == Some(JobKind::TestRestore)
        };
        assert!(!is_due(6 * 24, JobState::Succeeded) && is_due(7 * 24, JobState::Succeeded));
        assert!(!is_due(0, JobState::Failed) && is_due(24, JobState::Failed));
    }
}
