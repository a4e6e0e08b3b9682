//! Jobs: backups, test restores and training that a worker runs outside the nodes (`docs/adr/jobs.md`).

use std::ops::RangeInclusive;

use imbl::OrdMap;

use crate::base::codec::canonical;
use crate::base::detail::Detail;
use crate::base::id::{Digest, EntryNo, Principal, Timestamp};
use crate::cluster::alarm::{AlarmKey, BackupAlarm};
use crate::screening::rollout::Evaluation;

/// The valid range for a training job's hold rate: the share of compliant containers that may be held, in parts per
/// million.
pub const HOLD_RATES_PPM: RangeInclusive<u32> = 100..=500_000;
/// A running job counts as `Lost` if its worker sends no report for this long.
const LEASE_MS: u64 = 3 * 60_000;
/// A day, plus slack for a slow backup and a daylight-saving change.
const BACKUP_OVERDUE_HOURS: u64 = 30;
const HISTORY_PER_KIND: usize = 10;

/// The kind of a job. At most one job of each kind is queued, and one is running.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobKind {
    /// A backup with raw readings.
    Backup,
    /// A restore of the newest backup into a temporary directory.
    TestRestore,
    /// Training and calibration on the stored readings.
    Training,
}

canonical!(enum JobKind { 1 => Backup, 2 => TestRestore, 3 => Training });

/// The requested work. It has no string fields, so a request cannot inject a path or a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobSpec {
    /// See [`JobKind::Backup`].
    Backup,
    /// See [`JobKind::TestRestore`].
    TestRestore,
    /// See [`JobKind::Training`].
    Training {
        /// The share of compliant containers that may be held, in parts per million.
        hold_rate_ppm: u32,
        /// Use fewer examples and tests.
        quick: bool,
    },
}

canonical!(enum JobSpec { 1 => Backup, 2 => TestRestore, 3 => Training { hold_rate_ppm, quick } });

impl JobSpec {
    /// Returns the job's kind.
    pub fn kind(self) -> JobKind {
        match self {
            Self::Backup => JobKind::Backup,
            Self::TestRestore => JobKind::TestRestore,
            Self::Training { .. } => JobKind::Training,
        }
    }
}

/// The state of a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobState {
    /// Waiting for a worker.
    Queued,
    /// Claimed by a worker.
    Running,
    /// Completed.
    Succeeded,
    /// Ended with an error.
    Failed,
    /// Cancelled by a person or by a restore.
    Cancelled,
    /// The worker has stopped reporting.
    Lost,
}

canonical!(enum JobState { 1 => Queued, 2 => Running, 3 => Succeeded, 4 => Failed, 5 => Cancelled, 6 => Lost });

impl JobState {
    /// Whether the job is queued or running.
    pub fn is_open(self) -> bool {
        matches!(self, Self::Queued | Self::Running)
    }
}

/// The output of training.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TrainingResult {
    /// The proposed policy.
    pub policy: Digest,
    /// The policy's measured error rates.
    pub evaluation: Evaluation,
    /// The cryptographic commitment (a hash) to the HTML report, which is in the personal data store.
    pub report: Digest,
}

canonical!(struct TrainingResult { policy, evaluation, report });

/// A command that changes the job state. If accepted, it is logged unchanged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobChange {
    /// Queues a job. The log entry's number becomes the job id.
    Request(JobSpec),
    /// Cancels an open job.
    Cancel {
        /// The job's id.
        job: EntryNo,
        /// The job's kind, which determines the required role.
        kind: JobKind,
    },
    /// A worker's report.
    Update {
        /// The job's id.
        job: EntryNo,
        /// The report.
        update: JobUpdate,
    },
    /// Sets whether a backup is expected every night.
    Schedule(bool),
}

canonical!(enum JobChange { 1 => Request(spec), 2 => Cancel { job, kind }, 3 => Update { job, update }, 4 => Schedule(nightly) });

impl JobChange {
    /// Returns the reported training result, if any.
    pub fn result(&self) -> Option<&TrainingResult> {
        match self {
            Self::Update {
                update: JobUpdate::Success(result),
                ..
            } => result.as_ref(),
            _ => None,
        }
    }
}

/// A worker's report on a job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobUpdate {
    /// Takes a queued job.
    Claim,
    /// Renews the lease.
    Progress {
        /// The current step; may be empty.
        step: String,
        /// Progress of that step, 0 to 100.
        percent: u32,
    },
    /// The job failed with this error message.
    Failure(String),
    /// The job succeeded. Only training has a result.
    Success(Option<TrainingResult>),
    /// A backup or a test restore succeeded with this store, which becomes the job's detail. Needs cluster version 7.
    SuccessWithStore(String),
}

canonical!(enum JobUpdate {
    1 => Claim, 2 => Progress { step, percent }, 3 => Failure(cause), 4 => Success(result), 5 => SuccessWithStore(store)
});

/// One job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Job {
    /// The log entry that requested the job.
    pub id: EntryNo,
    /// The requested work.
    pub spec: JobSpec,
    /// The requester.
    pub requested_by: Principal,
    /// The time of the request.
    pub requested_at: Timestamp,
    /// The time of the latest change.
    pub updated_at: Timestamp,
    /// The current step, or the cause of a failure.
    pub detail: String,
    /// Progress of the current step.
    pub percent: u32,
    /// The result of successful training.
    pub result: Option<TrainingResult>,
    /// The last recorded state. Unlike [`Self::state_at`], it stays `Running` when the worker's lease expires.
    pub state: JobState,
    /// The worker that claimed the job, if any.
    pub worker: Option<Principal>,
}

canonical!(struct Job { id, spec, requested_by, requested_at, updated_at, detail, percent, result, state, worker });

impl Job {
    /// Returns the state at `now`. Lease expiry is computed instead of logged, so a worker can resume after a cluster
    /// outage.
    pub fn state_at(&self, now: Timestamp) -> JobState {
        match self.state {
            JobState::Running if now.millis_since(self.updated_at) > LEASE_MS => JobState::Lost,
            state => state,
        }
    }

    fn set_state(&mut self, state: JobState, detail: String, at: Timestamp) {
        (self.state, self.detail, self.updated_at, self.percent) = (state, detail, at, 0);
    }

    fn update(&mut self, update: JobUpdate, worker: Principal, at: Timestamp) {
        self.worker = Some(worker);
        match update {
            JobUpdate::Claim => self.set_state(JobState::Running, String::new(), at),
            JobUpdate::Progress { step, percent } => {
                self.set_state(JobState::Running, step, at);
                self.percent = percent;
            }
            JobUpdate::Failure(cause) => self.set_state(JobState::Failed, cause, at),
            JobUpdate::SuccessWithStore(store) => self.set_state(JobState::Succeeded, store, at),
            JobUpdate::Success(result) => {
                self.set_state(JobState::Succeeded, String::new(), at);
                self.result = result;
            }
        }
    }
}

/// The job history: for each kind, the last ten jobs and the last successful job.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Jobs {
    recent: OrdMap<EntryNo, Job>,
    /// The time since which nightly backups are expected, or `None` if they are not.
    nightly_since: Option<Timestamp>,
}

canonical!(struct Jobs { recent, nightly_since });

impl Jobs {
    /// Looks up a job by id.
    pub fn get(&self, id: EntryNo) -> Option<&Job> {
        self.recent.get(&id)
    }

    /// Iterates over all jobs, newest first.
    pub fn newest_first(&self) -> impl Iterator<Item = &Job> {
        self.recent.values().rev()
    }

    /// Returns the jobs of a kind, newest first.
    pub fn of_kind(&self, kind: JobKind) -> impl Iterator<Item = &Job> {
        self.newest_first().filter(move |job| job.spec.kind() == kind)
    }

    /// Returns the last successful job of a kind.
    pub fn last_successful(&self, kind: JobKind) -> Option<&Job> {
        self.of_kind(kind).find(|job| job.state == JobState::Succeeded)
    }

    /// Returns whether any job is running.
    pub fn any_running(&self, now: Timestamp) -> bool {
        self.newest_first().any(|job| job.state_at(now) == JobState::Running)
    }

    /// Returns whether a backup is expected every night.
    pub fn expects_nightly_backup(&self) -> bool {
        self.nightly_since.is_some()
    }

    /// Returns the key and detail of each backup alarm that should currently be raised.
    pub fn alarm_causes(&self, now: Timestamp) -> Vec<(AlarmKey, Detail)> {
        let mut causes = Vec::new();
        for (kind, alarm) in [
            (JobKind::Backup, BackupAlarm::Failed),
            (JobKind::TestRestore, BackupAlarm::TestFailed),
        ] {
            let mut since_success = self.of_kind(kind).take_while(|job| job.state != JobState::Succeeded);
            let cause = since_success.find_map(|job| match job.state_at(now) {
                // 120 characters fit within the byte limit for alarm details, even if all are multi-byte.
                JobState::Failed => Some(Detail::verbatim(format!("{:.120}", job.detail))),
                JobState::Lost => Some(detail!("job-worker-unresponsive")),
                _ => None,
            });
            let detail = cause.map(|cause| match kind {
                JobKind::Backup => detail!("backup-failed", cause),
                _ => detail!("backup-test-failed", cause),
            });
            causes.extend(detail.map(|detail| (AlarmKey::Backup(alarm), detail)));
        }
        let last_success_at = self
            .last_successful(JobKind::Backup)
            .map_or(Timestamp::ZERO, |job| job.updated_at);
        if let Some(since) = self.nightly_since
            && now.millis_since(since.max(last_success_at)) > BACKUP_OVERDUE_HOURS * 3_600_000
        {
            let detail = detail!("backup-overdue", limit_hours = BACKUP_OVERDUE_HOURS);
            causes.push((AlarmKey::Backup(BackupAlarm::Overdue), detail));
        }
        causes
    }

    /// Applies a logged change.
    pub fn apply(&mut self, change: JobChange, by: Principal, entry: EntryNo, at: Timestamp) {
        match change {
            JobChange::Request(spec) => {
                self.retire_earlier_jobs(spec.kind(), at);
                let job = Job {
                    id: entry,
                    spec,
                    requested_by: by,
                    requested_at: at,
                    updated_at: at,
                    detail: String::new(),
                    percent: 0,
                    result: None,
                    state: JobState::Queued,
                    worker: None,
                };
                self.recent.insert(entry, job);
            }
            JobChange::Cancel { job, .. } => {
                self.edit(job, |job| job.set_state(JobState::Cancelled, String::new(), at))
            }
            JobChange::Update { job, update } => self.edit(job, |job| job.update(update, by, at)),
            JobChange::Schedule(nightly) => self.nightly_since = nightly.then_some(at),
        }
    }

    /// Queues a backup of the log up to `entry`, if backups are scheduled. A running backup may lack that entry.
    pub fn queue_backup(&mut self, by: Principal, entry: EntryNo, at: Timestamp) {
        let is_queued = self.of_kind(JobKind::Backup).any(|job| job.state == JobState::Queued);
        if self.expects_nightly_backup() && !is_queued {
            self.apply(JobChange::Request(JobSpec::Backup), by, entry, at);
        }
    }

    /// Cancels all open jobs after a restore, including the job that made the restored backup.
    pub fn on_restore(&mut self, at: Timestamp) {
        let open = Vec::from_iter(self.newest_first().filter(|job| job.state.is_open()).map(|job| job.id));
        for id in open {
            self.edit(id, |job| {
                job.set_state(JobState::Cancelled, "the cluster was restored".to_owned(), at)
            });
        }
        self.nightly_since = self.nightly_since.and(Some(at));
    }

    /// Makes way for a new job of this kind, and prunes the history. A running job whose lease has expired is
    /// marked as `Lost`, so that its worker can no longer update it.
    fn retire_earlier_jobs(&mut self, kind: JobKind, now: Timestamp) {
        let last_successful = self.last_successful(kind).map(|job| job.id);
        let earlier = Vec::from_iter(self.of_kind(kind).map(|job| (job.id, job.state)));
        for (newer_job_count, (id, state)) in earlier.into_iter().enumerate() {
            if state == JobState::Running {
                self.edit(id, |job| job.state = job.state_at(now));
            } else if newer_job_count + 1 >= HISTORY_PER_KIND && Some(id) != last_successful {
                self.recent.remove(&id);
            }
        }
    }

    fn edit(&mut self, id: EntryNo, edit: impl FnOnce(&mut Job)) {
        if let Some(job) = self.recent.get_mut(&id) {
            edit(job);
        }
    }
}
