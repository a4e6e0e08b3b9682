//! Decides commands about the jobs that workers run: backups, test restores and training.

use portcullis_domain::event::{Actor, Event};
use portcullis_domain::id::{EntryNo, Principal};
use portcullis_domain::job::{HOLD_RATES_PPM, Job, JobChange, JobKind, JobSpec, JobState, JobUpdate, Jobs};
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_domain::outcome::RefusalReason::{InvalidArgument, JobConflict, UnknownJob};
use portcullis_domain::outcome::{Answer, Refusal};
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::user::UserChange;

use super::validation::refuse;
use super::{Decision, Ledger};

/// Minimum interval between logged progress updates. More frequent updates are accepted but not logged.
const PROGRESS_INTERVAL_MS: u64 = 5_000;

impl Ledger {
    /// Returns the recent jobs.
    pub fn jobs(&self) -> &Jobs {
        &self.jobs
    }

    pub(super) fn decide_job(&self, by: &Principal, change: JobChange) -> Result<Decision, Refusal> {
        let should_log = match &change {
            JobChange::Request(spec) => {
                self.check_job_request(*spec)?;
                true
            }
            JobChange::Cancel { job, kind } => {
                if self.require_open_job(*job)?.spec.kind() != *kind {
                    return refuse(InvalidArgument, "kind", detail!("job-other-kind", job = job.0));
                }
                true
            }
            JobChange::Update { job, update } => {
                let job = self.require_open_job(*job)?;
                self.check_job_update(job, by, update)?;
                !matches!(update, JobUpdate::Progress { .. })
                    || self.now.millis_since(job.updated_at) >= PROGRESS_INTERVAL_MS
            }
            JobChange::Schedule(nightly) => self.jobs.expects_nightly_backup() != *nightly,
        };
        match should_log {
            true => Decision::event(Event::JobChanged { change }),
            false => Decision::no_change(Answer::Done),
        }
    }

    pub(super) fn evolve_job(&mut self, position: LogPosition, actor: Actor, change: JobChange) {
        if let Actor::External { principal, .. } = actor {
            self.jobs.apply(change, principal, position.entry, position.at);
        }
    }

    /// Queues a backup after an event that may take access away, so that a restore does not give it back. Revoked
    /// certificates are part of the installation.
    pub(super) fn back_up_revocation(&mut self, position: LogPosition, actor: &Actor, event: &Event) {
        let may_revoke = matches!(
            event,
            Event::RoleRevoked { .. }
                | Event::AccountBound { account: None, .. }
                | Event::UserChanged {
                    change: UserChange::Removed { .. } | UserChange::Invited { reset: true, .. },
                    ..
                }
                | Event::NodeRemoved { .. }
                | Event::InstallationStored { .. }
        );
        if may_revoke && let Actor::External { principal, .. } = actor {
            self.jobs.queue_backup(principal.clone(), position.entry, position.at);
        }
    }

    fn require_open_job(&self, id: EntryNo) -> Result<&Job, Refusal> {
        match self.jobs.get(id) {
            Some(job) if job.state.is_open() => Ok(job),
            Some(_) => refuse(JobConflict, "job", detail!("job-ended", job = id.0)),
            None => refuse(UnknownJob, "job", detail!("job-unknown", job = id.0)),
        }
    }

    fn check_job_request(&self, spec: JobSpec) -> Result<(), Refusal> {
        if matches!(spec, JobSpec::Training { hold_rate_ppm, .. } if !HOLD_RATES_PPM.contains(&hold_rate_ppm)) {
            return refuse(InvalidArgument, "hold_rate_ppm", detail!("job-hold-rate-range"));
        }
        let open = self
            .jobs
            .of_kind(spec.kind())
            .find(|job| job.state_at(self.now).is_open());
        open.map_or(Ok(()), |job| {
            let detail = detail!("job-still-open", job = job.id.0);
            refuse(JobConflict, "job", detail)
        })
    }

    fn check_job_update(&self, job: &Job, by: &Principal, update: &JobUpdate) -> Result<(), Refusal> {
        match update {
            JobUpdate::Claim if job.state == JobState::Queued => Ok(()),
            JobUpdate::Claim => refuse(JobConflict, "job", detail!("job-claimed")),
            _ if job.worker.as_ref() != Some(by) => {
                refuse(JobConflict, "job", detail!("job-not-claimed", principal = by))
            }
            JobUpdate::Progress { step, percent } if step.len() > TEXT_MAX || *percent > 100 => refuse(
                InvalidArgument,
                "progress",
                detail!("job-progress-range", max_bytes = TEXT_MAX),
            ),
            JobUpdate::Failure(cause) if cause.trim().is_empty() || cause.len() > TEXT_MAX => refuse(
                InvalidArgument,
                "failure",
                detail!("job-error-length", max_bytes = TEXT_MAX),
            ),
            JobUpdate::Success(result) if result.is_some() != (job.spec.kind() == JobKind::Training) => {
                refuse(InvalidArgument, "success.result", detail!("job-result-mismatch"))
            }
            JobUpdate::SuccessWithStore(store) if job.spec.kind() == JobKind::Training || store.len() > TEXT_MAX => {
                refuse(InvalidArgument, "success.store", detail!("job-result-mismatch"))
            }
            JobUpdate::Success(Some(result)) if !self.policies.all().contains_key(&result.policy) => refuse(
                InvalidArgument,
                "success.result.policy_sha256",
                detail!("job-policy-unknown"),
            ),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::codec::{from_bytes, to_bytes};
    use portcullis_domain::command::{Command, CommandBody, ExternalBody, ExternalCommand};
    use portcullis_domain::id::{RequestId, SourceId, Timestamp};
    use portcullis_domain::outcome::{Outcome, RefusalReason};

    use super::*;
    use crate::ledger::testing::bootstrapped_ledger;

    const HOUR_S: u64 = 3600;
    type SendResult = Result<Option<EntryNo>, RefusalReason>;

    fn send(ledger: &mut Ledger, at_s: u64, by: &str, change: JobChange) -> SendResult {
        let body = CommandBody::External(ExternalCommand {
            source: SourceId::new("test").unwrap(),
            request: RequestId::new(format!("r-{at_s}")).unwrap(),
            principal: Principal::new(by).unwrap(),
            body: ExternalBody::Job(change),
        });
        let command = Command {
            at: Timestamp(at_s * 1000),
            traceparent: String::new(),
            body,
        };
        match ledger.apply(command).outcome {
            Outcome::Applied(applied) => Ok(applied.entry),
            Outcome::Refused(refusal) => Err(refusal.reason),
        }
    }

    fn report(ledger: &mut Ledger, at_s: u64, job: EntryNo, update: JobUpdate) -> SendResult {
        send(ledger, at_s, "worker", JobChange::Update { job, update })
    }

    fn start(ledger: &mut Ledger, at_s: u64, spec: JobSpec) -> EntryNo {
        let job = send(ledger, at_s, "ana", JobChange::Request(spec)).unwrap().unwrap();
        report(ledger, at_s + 1, job, JobUpdate::Claim).unwrap();
        job
    }

    fn progress() -> JobUpdate {
        JobUpdate::Progress {
            step: "Copying".to_owned(),
            percent: 40,
        }
    }

    fn alarms(ledger: &Ledger, at_s: u64) -> Vec<String> {
        let causes = ledger.jobs().alarm_causes(Timestamp(at_s * 1000));
        causes.iter().map(|(key, _)| key.to_string()).collect()
    }

    #[test]
    fn a_job_has_one_worker_and_frequent_progress_is_not_logged() {
        let ledger = &mut bootstrapped_ledger();
        let job = start(ledger, 1, JobSpec::Backup);
        assert_eq!(report(ledger, 3, job, progress()), Ok(None));
        assert_eq!(report(ledger, 4, job, JobUpdate::Claim), Err(JobConflict));
        assert_eq!(
            send(ledger, 5, "ana", JobChange::Request(JobSpec::Backup)),
            Err(JobConflict)
        );
        let update = JobUpdate::Success(None);
        assert_eq!(
            send(ledger, 6, "other", JobChange::Update { job, update }),
            Err(JobConflict)
        );
        assert!(report(ledger, 7, job, progress()).unwrap().is_some());
        assert_eq!(from_bytes::<Ledger>(&to_bytes(&*ledger)).unwrap().jobs(), ledger.jobs());
    }

    #[test]
    fn a_silent_worker_may_resume_until_the_job_is_requested_again() {
        let ledger = &mut bootstrapped_ledger();
        let job = start(ledger, 1, JobSpec::Backup);
        assert_eq!(alarms(ledger, 200), ["backup:failed"]);
        report(ledger, 200, job, progress()).unwrap();
        assert!(alarms(ledger, 201).is_empty());
        let next = start(ledger, 400, JobSpec::Backup);
        assert_eq!(report(ledger, 402, job, JobUpdate::Success(None)), Err(JobConflict));
        assert_eq!(alarms(ledger, 402), ["backup:failed"]);
        report(ledger, 403, next, JobUpdate::Success(None)).unwrap();
        assert!(alarms(ledger, 404).is_empty());
    }

    #[test]
    fn cancelling_and_restoring_end_a_job_without_an_alarm() {
        let ledger = &mut bootstrapped_ledger();
        let job = start(ledger, 1, JobSpec::TestRestore);
        let cancel = |kind| JobChange::Cancel { job, kind };
        assert_eq!(send(ledger, 3, "ana", cancel(JobKind::Training)), Err(InvalidArgument));
        send(ledger, 4, "ana", cancel(JobKind::TestRestore)).unwrap();
        assert_eq!(report(ledger, 5, job, progress()), Err(JobConflict));
        let backup = start(ledger, 6, JobSpec::Backup);
        ledger.jobs.on_restore(Timestamp(8000));
        assert_eq!(report(ledger, 9, backup, progress()), Err(JobConflict));
        assert!(alarms(ledger, HOUR_S).is_empty());
    }

    #[test]
    fn the_last_good_backup_outlives_failures_and_becomes_overdue_only_if_scheduled() {
        let ledger = &mut bootstrapped_ledger();
        send(ledger, 1, "worker", JobChange::Schedule(true)).unwrap();
        let good = start(ledger, 2, JobSpec::Backup);
        report(ledger, 4, good, JobUpdate::Success(None)).unwrap();
        for hour in 1..=20 {
            let job = start(ledger, hour * HOUR_S, JobSpec::Backup);
            report(
                ledger,
                hour * HOUR_S + 2,
                job,
                JobUpdate::Failure("disk full".to_owned()),
            )
            .unwrap();
        }
        assert_eq!(ledger.jobs().newest_first().count(), 11);
        assert_eq!(ledger.jobs().last_successful(JobKind::Backup).unwrap().id, good);
        assert_eq!(alarms(ledger, 29 * HOUR_S), ["backup:failed"]);
        assert_eq!(alarms(ledger, 31 * HOUR_S), ["backup:failed", "backup:overdue"]);
        send(ledger, 32 * HOUR_S, "worker", JobChange::Schedule(false)).unwrap();
        assert_eq!(alarms(ledger, 99 * HOUR_S), ["backup:failed"]);
    }

    #[test]
    fn a_removed_account_queues_one_backup_behind_the_running_one() {
        let ledger = &mut bootstrapped_ledger();
        let remove_account = |ledger: &mut Ledger, entry| {
            let position = LogPosition {
                entry: EntryNo(entry),
                number: ledger.command_no,
                at: ledger.now,
            };
            let actor = Actor::External {
                source: SourceId::new("test").unwrap(),
                request: RequestId::new("removal").unwrap(),
                principal: Principal::new("ana").unwrap(),
            };
            let event = Event::UserChanged {
                name: "person/ida".parse().unwrap(),
                change: UserChange::Removed {
                    reason: "left".to_owned(),
                },
            };
            ledger.back_up_revocation(position, &actor, &event);
            Vec::from_iter(ledger.jobs().newest_first().map(|job| job.state))
        };
        assert_eq!(remove_account(ledger, 100), [], "no worker has a schedule");
        send(ledger, 1, "worker", JobChange::Schedule(true)).unwrap();
        let running = start(ledger, 2, JobSpec::Backup);
        for entry in [101, 102] {
            assert_eq!(remove_account(ledger, entry), [JobState::Queued, JobState::Running]);
        }
        report(ledger, 4, running, JobUpdate::Success(None)).unwrap();
        report(ledger, 5, EntryNo(101), JobUpdate::Claim).unwrap();
    }

    #[test]
    fn training_needs_a_valid_hold_rate_and_a_result() {
        let ledger = &mut bootstrapped_ledger();
        let training = |hold_rate_ppm| JobSpec::Training {
            hold_rate_ppm,
            quick: true,
        };
        assert_eq!(
            send(ledger, 1, "ana", JobChange::Request(training(500_001))),
            Err(InvalidArgument)
        );
        let job = start(ledger, 2, training(100_000));
        assert_eq!(report(ledger, 4, job, JobUpdate::Success(None)), Err(InvalidArgument));
    }

    #[test]
    fn a_backup_records_its_store_from_cluster_version_7() {
        use portcullis_domain::version::Version;
        let ledger = &mut bootstrapped_ledger();
        let job = start(ledger, 1, JobSpec::Backup);
        let update = JobUpdate::SuccessWithStore("s3://customs/backups".to_owned());
        report(ledger, 4, job, update.clone()).unwrap();
        let backup = ledger.jobs().last_successful(JobKind::Backup).unwrap();
        assert_eq!(backup.detail, "s3://customs/backups");

        let command = CommandBody::External(ExternalCommand {
            source: SourceId::new("test").unwrap(),
            request: RequestId::new("r").unwrap(),
            principal: Principal::new("worker").unwrap(),
            body: ExternalBody::Job(JobChange::Update { job, update }),
        });
        assert_eq!(command.required_version(), Version::V7);
    }
}
