//! Conversions for job commands, listings and events.

use portcullis_domain::command::{ExternalBody, ExternalCommand};
use portcullis_domain::id::{Digest, EntryNo, Timestamp};
use portcullis_domain::job::{Job, JobChange, JobKind, JobSpec, JobState, JobUpdate, Jobs, TrainingResult};
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;
use portcullis_proto::v1::update_job_request::{Success, Update};

use crate::audience::Audience;
use crate::context::decode_context;
use crate::invalid::{self, InvalidField, Within as _};
use crate::rollout::{decode_evaluation, encode_evaluation};

/// The maximum size of a training report.
pub const REPORT_BYTES_MAX: usize = 8 << 20;

type CommandResult = Result<ExternalCommand, InvalidField>;

fn command(context: Option<pb::RequestContext>, change: JobChange) -> CommandResult {
    Ok(decode_context(context)?.command(ExternalBody::Job(change)))
}

/// Decodes a request for a backup or a test restore.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_request_backup(request: pb::RequestBackupRequest) -> CommandResult {
    let spec = if request.test_restore {
        JobSpec::TestRestore
    } else {
        JobSpec::Backup
    };
    command(request.context, JobChange::Request(spec))
}

/// Decodes a training request.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_request_training(request: pb::RequestTrainingRequest) -> CommandResult {
    let spec = JobSpec::Training {
        hold_rate_ppm: request.hold_rate_ppm,
        quick: request.quick,
    };
    command(request.context, JobChange::Request(spec))
}

/// Decodes a request to cancel a job.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_cancel_job(request: pb::CancelJobRequest) -> CommandResult {
    let kind = invalid::known_enum("kind", request.kind, |kind: pb::JobKind| match kind {
        pb::JobKind::Unspecified => None,
        pb::JobKind::Backup => Some(JobKind::Backup),
        pb::JobKind::TestRestore => Some(JobKind::TestRestore),
        pb::JobKind::Training => Some(JobKind::Training),
    })?;
    let job = EntryNo(request.job);
    command(request.context, JobChange::Cancel { job, kind })
}

/// Decodes a change to the backup schedule.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_set_backup_schedule(request: pb::SetBackupScheduleRequest) -> CommandResult {
    command(request.context, JobChange::Schedule(request.nightly))
}

/// Decodes a worker's update. `hash_report` receives the training report, if any, and returns the hash that the log
/// records in place of the report.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_update_job(request: pb::UpdateJobRequest, hash_report: impl FnOnce(&[u8]) -> Digest) -> CommandResult {
    let update = match invalid::required("update", request.update)? {
        Update::Claim(true) => JobUpdate::Claim,
        Update::Claim(false) => return Err(InvalidField::new("claim", "must be true if set")),
        Update::Progress(progress) => JobUpdate::Progress {
            step: invalid::bounded_text("progress.step", progress.step, TEXT_MAX)?,
            percent: progress.percent,
        },
        Update::Failure(cause) => JobUpdate::Failure(invalid::bounded_text("failure", cause, TEXT_MAX)?),
        Update::Success(success) if success == Success::default() => JobUpdate::Success(None),
        Update::Success(success) if success.result.is_none() && success.report_html.is_empty() => {
            JobUpdate::SuccessWithStore(invalid::bounded_text("success.store", success.store, TEXT_MAX)?)
        }
        Update::Success(success) => JobUpdate::Success(Some(decode_result(success, hash_report).within("success")?)),
    };
    let job = EntryNo(request.job);
    command(request.context, JobChange::Update { job, update })
}

fn decode_result(success: Success, hash_report: impl FnOnce(&[u8]) -> Digest) -> Result<TrainingResult, InvalidField> {
    if !(1..=REPORT_BYTES_MAX).contains(&success.report_html.len()) {
        return Err(InvalidField::new(
            "report_html",
            format!("expected 1 to {REPORT_BYTES_MAX} bytes"),
        ));
    }
    let result = invalid::required("result", success.result)?;
    let evaluation = invalid::required("result.evaluation", result.evaluation)?;
    Ok(TrainingResult {
        policy: invalid::digest("result.policy_sha256", &result.policy_sha256)?,
        evaluation: decode_evaluation(&evaluation).within("result")?,
        report: hash_report(&success.report_html),
    })
}

/// Encodes the jobs that `audience` may see.
pub fn encode_jobs(jobs: &Jobs, audience: Audience, now: Timestamp, read_point: pb::ReadPoint) -> pb::ListJobsResponse {
    let visible = jobs
        .newest_first()
        .filter(|job| audience == Audience::Customs || job.spec.kind() != JobKind::Training);
    let last_good = |kind| jobs.last_successful(kind).map(|job| encode_job(job, now));
    pb::ListJobsResponse {
        jobs: visible.map(|job| encode_job(job, now)).collect(),
        last_good_backup: last_good(JobKind::Backup),
        last_good_test_restore: last_good(JobKind::TestRestore),
        nightly_backup: jobs.expects_nightly_backup(),
        now_ms: now.0,
        read_point: Some(read_point),
    }
}

fn encode_job(job: &Job, now: Timestamp) -> pb::Job {
    let (state, finished_at_ms) = match job.state_at(now) {
        JobState::Queued => (pb::JobState::Queued, 0),
        JobState::Running => (pb::JobState::Running, 0),
        JobState::Lost => (pb::JobState::Lost, 0),
        JobState::Succeeded => (pb::JobState::Succeeded, job.updated_at.0),
        JobState::Failed => (pb::JobState::Failed, job.updated_at.0),
        JobState::Cancelled => (pb::JobState::Cancelled, job.updated_at.0),
    };
    let (hold_rate_ppm, quick) = match job.spec {
        JobSpec::Training { hold_rate_ppm, quick } => (hold_rate_ppm, quick),
        JobSpec::Backup | JobSpec::TestRestore => (0, false),
    };
    pb::Job {
        id: job.id.0,
        kind: encode_kind(job.spec.kind()).into(),
        state: state.into(),
        requested_by: job.requested_by.to_string(),
        requested_at_ms: job.requested_at.0,
        finished_at_ms,
        detail: job.detail.clone(),
        percent: job.percent,
        hold_rate_ppm,
        quick,
        result: job.result.as_ref().map(encode_result),
    }
}

fn encode_kind(kind: JobKind) -> pb::JobKind {
    match kind {
        JobKind::Backup => pb::JobKind::Backup,
        JobKind::TestRestore => pb::JobKind::TestRestore,
        JobKind::Training => pb::JobKind::Training,
    }
}

fn encode_result(result: &TrainingResult) -> pb::TrainingResult {
    pb::TrainingResult {
        policy_sha256: result.policy.0.to_vec().into(),
        evaluation: Some(encode_evaluation(&result.evaluation)),
    }
}

pub(crate) fn encode_change(change: &JobChange) -> Details {
    let (name, job, kind, detail) = match change {
        JobChange::Request(spec) => ("requested", None, Some(spec.kind()), ""),
        JobChange::Cancel { job, kind } => ("cancelled", Some(job.0), Some(*kind), ""),
        JobChange::Schedule(true) => ("scheduled", None, None, ""),
        JobChange::Schedule(false) => ("unscheduled", None, None, ""),
        JobChange::Update { job, update } => match update {
            JobUpdate::Claim => ("claimed", Some(job.0), None, ""),
            JobUpdate::Progress { step, .. } => ("progressed", Some(job.0), None, step.as_str()),
            JobUpdate::Failure(cause) => ("failed", Some(job.0), None, cause.as_str()),
            JobUpdate::SuccessWithStore(store) => ("succeeded", Some(job.0), None, store.as_str()),
            JobUpdate::Success(_) => ("succeeded", Some(job.0), None, ""),
        },
    };
    Details::JobChanged(pb::JobChange {
        change: name.to_owned(),
        job,
        kind: kind.map_or(pb::JobKind::Unspecified, encode_kind).into(),
        detail: detail.to_owned(),
        result: change.result().map(encode_result),
    })
}
