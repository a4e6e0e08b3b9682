//! The job service: backup and training requests, worker updates, training reports and leases.

use portcullis_domain::detail;
use portcullis_domain::id::EntryNo;
use portcullis_domain::outcome::RefusalReason;
use portcullis_personal::Record;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::job_service_server::JobService;
use portcullis_wire::write::encode_applied;
use portcullis_wire::{job, status, webhook};
use tonic::{Request, Response, Status};

use super::request::refusal_status;
use super::{GrpcServices, LedgerRead, READ_RETRY_DELAY, RpcContext};
use crate::access::methods::CUSTOMS_ROLES;
use crate::personal::{Kind, Lookup};

#[portcullis_macros::grpc_service]
impl JobService for GrpcServices {
    writes! {
        RequestBackup: job::decode_request_backup,
        RequestTraining: job::decode_request_training,
        CancelJob: job::decode_cancel_job,
        SetBackupSchedule: job::decode_set_backup_schedule,
    }

    async fn update_job(
        &self,
        request: Request<pb::UpdateJobRequest>,
    ) -> Result<Response<pb::UpdateJobResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        // Derive the salt from the request id, so that a retry produces the same command.
        let salt = webhook::derive_secret_salt(request.context.as_ref());
        let mut report: Option<Record> = None;
        // A training report shows cargo, so it is stored and retained in the same way as a photo.
        let command = job::decode_update_job(request, |html| report.insert(Record::new(Kind::Photo, salt, html)).id());
        if let Some(report) = report.filter(|_| command.is_ok()) {
            Box::pin(self.core.personal.put_record(report)).await?;
        }
        let command = command.map_err(|invalid| status::invalid(&invalid))?;
        let applied = Some(encode_applied(&Box::pin(self.core.write(command, &rpc)).await?));
        Ok(Response::new(pb::UpdateJobResponse { applied }))
    }

    async fn list_jobs(&self, request: Request<pb::ListJobsRequest>) -> Result<Response<pb::ListJobsResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let audience = self.core.access.read_permissions(&rpc.caller).audience();
        let now = self.core.now(&view.ledger);
        Ok(Response::new(job::encode_jobs(
            view.ledger.jobs(),
            audience,
            now,
            read_point,
        )))
    }

    async fn claim_lease(
        &self,
        request: Request<pb::ClaimLeaseRequest>,
    ) -> Result<Response<pb::ClaimLeaseResponse>, Status> {
        let (rpc, claim) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        self.decide_lease_claim(&rpc, claim).await.map(Response::new)
    }

    async fn list_leases(
        &self,
        request: Request<pb::ListLeasesRequest>,
    ) -> Result<Response<pb::ListLeasesResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        self.current_leases(&rpc).await.map(Response::new)
    }

    async fn get_job_report(
        &self,
        request: Request<pb::GetJobReportRequest>,
    ) -> Result<Response<pb::GetJobReportResponse>, Status> {
        let (rpc, id) = (RpcContext::from_request(&self.core, &request), request.into_inner().job);
        let view = self.core.read_ledger(pb::Consistency::Lease.into(), &rpc).await?.view;
        let not_found = |detail| refusal_status(RefusalReason::UnknownJob, "job", detail);
        let result = view.ledger.jobs().get(EntryNo(id)).and_then(|job| job.result);
        let result = result.ok_or_else(|| not_found(detail!("job-without-report", job = id)))?;
        let detail = format!("training report of job {id}");
        self.access_log
            .record_access(&rpc.caller, "readings", 0, detail)
            .await?;
        match self.core.personal.get(result.report).await? {
            Lookup::Found(html) if !self.core.access.has_role(&rpc.caller, CUSTOMS_ROLES) => {
                let html = without_cases(&String::from_utf8_lossy(&html)).into_bytes();
                Ok(Response::new(pb::GetJobReportResponse { html: html.into() }))
            }
            Lookup::Found(html) => Ok(Response::new(pb::GetJobReportResponse { html: html.into() })),
            Lookup::Erased => Err(not_found(detail!("job-report-expired", job = id))),
            Lookup::Missing => {
                let message = format!("no reachable node has the report of job {id}; retry when all nodes are up");
                Err(status::unavailable(
                    "PERSONAL_DATA_UNAVAILABLE",
                    &message,
                    READ_RETRY_DELAY,
                ))
            }
        }
    }
}

/// Returns a training report without its X-ray images, its lists of files and its example cases.
fn without_cases(report: &str) -> String {
    const HEADING: &str = "<h2>";
    const EXAMPLE_CELL: &str = "<td>insp-";
    let sections = report.split(HEADING);
    let sections = sections.filter(|section| !section.contains("<img") && !section.contains("<details"));
    let report = Vec::from_iter(sections).join(HEADING);
    let mut pieces = report.split(EXAMPLE_CELL);
    let mut redacted = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        redacted.push_str("<td>–");
        redacted.push_str(piece.trim_start_matches(|character: char| character.is_ascii_digit()));
    }
    redacted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_without_cases_keeps_only_the_statistics() {
        let report = concat!(
            "<h1>Report</h1><h2>Held</h2><td>3</td><td>insp-17</td>",
            r#"<h2>Examples</h2><figure><img src="data:image/jpeg;base64,AA"><figcaption>insp-18</figcaption></figure>"#,
            "<h2>Policy</h2><p>62 %</p><h2>Files</h2><details><li>insp-19</li></details>",
        );
        assert_eq!(
            without_cases(report),
            "<h1>Report</h1><h2>Held</h2><td>3</td><td>–</td><h2>Policy</h2><p>62 %</p>"
        );
    }
}
