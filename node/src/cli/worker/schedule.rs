//! Decides when the nightly backup and the weekly test restore are due. The job history is stored in the cluster, so
//! workers are stateless.

use portcullis_proto::v1::{self, JobKind, JobState};

const HOUR_MS: u64 = 3_600_000;
const BACKUP_RETRY_MS: u64 = HOUR_MS;
/// Slightly less than a week, so that every seventh nightly backup is tested even if backup durations vary.
const TEST_INTERVAL_MS: u64 = (7 * 24 - 12) * HOUR_MS;

/// Returns the job to request now, if any. `scheduled_ms` is the most recent scheduled backup time, and
/// `worker_started_ms` is this worker's start time.
pub(super) fn due_job(jobs: &v1::ListJobsResponse, scheduled_ms: u64, worker_started_ms: u64) -> Option<JobKind> {
    let latest = |kind: JobKind| jobs.jobs.iter().find(|job| job.kind() == kind);
    let (backup, test) = (latest(JobKind::Backup), latest(JobKind::TestRestore));
    if backup
        .into_iter()
        .chain(test)
        .any(|job| matches!(job.state(), JobState::Queued | JobState::Running))
    {
        return None;
    }
    let last_good = jobs.last_good_backup.as_ref();
    let Some(last_good) = last_good.filter(|job| job.finished_at_ms >= scheduled_ms) else {
        // No backup has succeeded since the scheduled time. Request one unless the last attempt is too recent.
        let attempt_cutoff_ms = jobs
            .now_ms
            .saturating_sub(BACKUP_RETRY_MS)
            .max(scheduled_ms)
            .max(worker_started_ms);
        return backup
            .is_none_or(|job| job.requested_at_ms.max(job.finished_at_ms) < attempt_cutoff_ms)
            .then_some(JobKind::Backup);
    };
    let needs_test = test.is_none_or(|test| match test.state() {
        JobState::Succeeded => last_good.finished_at_ms.saturating_sub(test.finished_at_ms) > TEST_INTERVAL_MS,
        // An unsuccessful test is repeated once there is a newer backup.
        _ => test.id < last_good.id,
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
        let last_good = jobs
            .iter()
            .find(|job| (job.kind(), job.state()) == (JobKind::Backup, JobState::Succeeded));
        let response = v1::ListJobsResponse {
            last_good_backup: last_good.cloned(),
            jobs,
            now_ms: hour * HOUR_MS,
            ..Default::default()
        };
        due_job(&response, hour / 24 * 24 * HOUR_MS, 0)
    }

    #[test]
    fn missed_backup_runs_immediately_and_failed_backup_retries_hourly() {
        let backup = |state, hour| [(JobKind::Backup, state, hour)];
        assert_eq!(due_at(9, &[]), Some(JobKind::Backup));
        assert_eq!(due_at(81, &backup(JobState::Succeeded, 24)), Some(JobKind::Backup));
        assert_eq!(due_at(81, &backup(JobState::Running, 70)), None);
        assert_eq!(due_at(81, &backup(JobState::Failed, 81)), None);
        assert_eq!(due_at(83, &backup(JobState::Failed, 81)), Some(JobKind::Backup));
    }

    #[test]
    fn test_restore_runs_weekly_and_retries_after_next_backup() {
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
