//! Decides when backups and the weekly test restore are due, from the job history that the cluster stores.

use std::time::Duration;

use portcullis_proto::v1::{self, JobKind, JobState};

const HOUR_MS: u64 = 3_600_000;
const BACKUP_RETRY_MS: u64 = HOUR_MS;
/// After a slow backup, the pause is this multiple of its duration, which limits the load on the node.
const PAUSE_PER_DURATION: u64 = 4;
/// Caps that pause, so that a change is still backed up within ten minutes.
const SLOW_BACKUP_PAUSE_MAX_MS: u64 = 5 * 60_000;
/// Slightly less than a week, so that every seventh nightly backup is tested even if test durations vary.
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
    // Backups pause during a test, so it follows the nightly backup rather than any other.
    let needs_test = test.is_none_or(|test| match test.state() {
        JobState::Succeeded => scheduled_ms.saturating_sub(test.finished_at_ms) > TEST_INTERVAL_MS,
        // An unsuccessful test is repeated the next night.
        _ => test.id < last_good.id && test.requested_at_ms < scheduled_ms,
    });
    // An earlier backup may be that of a former cluster, or in another machine's directory.
    (needs_test && last_good.finished_at_ms >= worker_started_ms).then_some(JobKind::TestRestore)
}

/// Returns whether the pause since the last backup is over, so that a change may be backed up now. The pause is at
/// least `interval`, and doubles with each failure up to an hour. A restart of the worker ends the pause after a failure.
pub(super) fn may_back_up_change(jobs: &v1::ListJobsResponse, interval: Duration, worker_started_ms: u64) -> bool {
    let backups = || jobs.jobs.iter().filter(|job| job.kind() == JobKind::Backup);
    let Some(latest) = backups().next() else {
        return true;
    };
    let interval_ms = interval.as_millis() as u64;
    let ended_ms = latest.requested_at_ms.max(latest.finished_at_ms);
    let pause_ms = match latest.state() {
        JobState::Queued | JobState::Running => return false,
        JobState::Succeeded => pause_after_ms(ended_ms - latest.requested_at_ms),
        _ if ended_ms < worker_started_ms => return true,
        _ => backups()
            .take_while(|job| job.state() != JobState::Succeeded)
            .fold(interval_ms, |pause_ms, _| (pause_ms * 2).min(BACKUP_RETRY_MS)),
    };
    jobs.now_ms.saturating_sub(ended_ms) >= pause_ms.max(interval_ms)
}

/// Returns the pause that a successful backup of this duration calls for.
pub(super) fn pause_after_ms(duration_ms: u64) -> u64 {
    (duration_ms * PAUSE_PER_DURATION).min(SLOW_BACKUP_PAUSE_MAX_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `history` is newest first, with times in hours. Backups are scheduled at midnight.
    fn due_at(hour: u64, history: &[(JobKind, JobState, u64)]) -> Option<JobKind> {
        due_since(0, hour, history)
    }

    fn due_since(started: u64, hour: u64, history: &[(JobKind, JobState, u64)]) -> Option<JobKind> {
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
        due_job(&response, hour / 24 * 24 * HOUR_MS, started * HOUR_MS)
    }

    #[test]
    fn a_worker_tests_no_backup_from_before_its_start() {
        let backup = [(JobKind::Backup, JobState::Succeeded, 5)];
        assert_eq!(due_since(4, 7, &backup), Some(JobKind::TestRestore));
        assert_eq!(due_since(6, 7, &backup), None);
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

    #[test]
    fn a_backup_during_the_day_starts_no_test_restore() {
        for (state, hour) in [(JobState::Succeeded, 6 * 24 + 20), (JobState::Failed, 20)] {
            let history = [
                (JobKind::Backup, JobState::Succeeded, hour),
                (JobKind::TestRestore, state, 1),
            ];
            assert_eq!(due_at(hour, &history), None, "{state:?}");
        }
    }

    /// Returns the pause in seconds after backups with these states, newest first, at an interval of a minute.
    fn pause_s(states: &[JobState], duration_s: u64, worker_started_ms: u64) -> Option<u64> {
        let jobs = Vec::from_iter(states.iter().map(|&state| v1::Job {
            kind: JobKind::Backup.into(),
            state: state.into(),
            requested_at_ms: HOUR_MS - duration_s * 1000,
            finished_at_ms: HOUR_MS,
            ..Default::default()
        }));
        let mut response = v1::ListJobsResponse {
            jobs,
            ..Default::default()
        };
        (0..=7200).find(|seconds: &u64| {
            response.now_ms = HOUR_MS + seconds * 1000;
            may_back_up_change(&response, Duration::from_secs(60), worker_started_ms)
        })
    }

    #[test]
    fn the_pause_between_backups_grows_with_their_duration_and_with_failures() {
        let (good, failed) = (JobState::Succeeded, JobState::Failed);
        assert_eq!(pause_s(&[], 0, 0), Some(0));
        assert_eq!(pause_s(&[JobState::Running], 3, 0), None);
        assert_eq!(pause_s(&[good, failed], 3, 0), Some(60));
        assert_eq!(pause_s(&[good], 30, 0), Some(120));
        assert_eq!(pause_s(&[good], 600, 0), Some(300));
        assert_eq!(pause_s(&[failed, good, failed], 3, 0), Some(120));
        assert_eq!(pause_s(&[failed; 3], 3, 0), Some(480));
        assert_eq!(pause_s(&[failed; 10], 3, 0), Some(3600));
        assert_eq!(pause_s(&[failed; 10], 3, HOUR_MS + 1), Some(0));
    }
}
