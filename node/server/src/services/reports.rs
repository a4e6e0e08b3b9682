//! The report service: authorizes report requests and computes the reports from the search index.

use std::cmp::Reverse;

use jiff::tz::TimeZone;
use portcullis_config::{CostsSection, NodeConfig};
use portcullis_domain::access::Role::{self, Analyst, Auditor, Officer, Operator, SeniorOfficer};
use portcullis_domain::id::{Digest, Timestamp};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::report_service_server::ReportService;
use portcullis_reports::document::Document;
use portcullis_reports::kpi::{self, CostRates};
use portcullis_reports::source::{Error, Source};
use portcullis_reports::{agreement, analysts, compliance, fairness, forecast, shift, today, transparency};
use portcullis_wire::reader::Reader;
use portcullis_wire::report::encode_report;
use portcullis_wire::report_request::{ReportRequest, decode_report_request};
use portcullis_wire::{InvalidField, status};
use tokio::time::{Instant, timeout_at};
use tonic::{Code, Request, Response, Status};

use super::search::query_error_status;
use super::{GrpcServices, LedgerRead, RpcContext};

/// Roles for reports that reveal random sampling rates, false negatives or risky routes, which could help to evade
/// targeting.
const CUSTOMS: &[Role] = &[Officer, SeniorOfficer, Analyst, Auditor];
/// Roles that may see the shift report, which reveals nothing about targeting.
const SHIFT_READERS: &[Role] = &[Operator, Officer, SeniorOfficer, Analyst, Auditor];
/// Roles that may see the fairness report.
const OVERSIGHT: &[Role] = &[SeniorOfficer, Analyst, Auditor];
/// Roles that may see per-officer statistics.
const SUPERVISORS: &[Role] = &[SeniorOfficer, Auditor];
/// The maximum number of candidate policies in the fairness report. Each requires a pass over the results of its shadow
/// run, in which it was evaluated without affecting containers.
const MAX_CANDIDATES: usize = 4;

#[portcullis_macros::grpc_service]
impl ReportService for GrpcServices {
    async fn get_report(
        &self,
        request: Request<pb::GetReportRequest>,
    ) -> Result<Response<pb::GetReportResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let deadline = Instant::now() + rpc.timeout;
        let request = request.into_inner();
        let has_role = |roles| self.core.access.has_role(&rpc.caller, roles);
        let roles = match request.kind() {
            pb::ReportKind::Kpi | pb::ReportKind::Forecast | pb::ReportKind::Today | pb::ReportKind::Agreement => {
                Some(CUSTOMS)
            }
            pb::ReportKind::Shift => Some(SHIFT_READERS),
            pb::ReportKind::Fairness => Some(OVERSIGHT),
            pb::ReportKind::Analysts => Some(SUPERVISORS),
            // The compliance report lists both role grants and targeting rules.
            pb::ReportKind::Compliance => Some(&[Auditor][..]),
            pb::ReportKind::Transparency | pb::ReportKind::Unspecified => None,
        };
        if let Some(roles) = roles.filter(|roles| !has_role(roles)) {
            let role_names = Vec::from_iter(roles.iter().map(|role| role.as_str())).join(", ");
            let message = format!(
                "this report needs one of the roles {role_names}; an administrator grants them with `access grant`"
            );
            return Err(status::denied(Code::PermissionDenied, "NOT_PERMITTED", &message));
        }
        let by_officer = request.kind() == pb::ReportKind::Fairness && has_role(SUPERVISORS);
        let access_log_detail = match request.kind() {
            pb::ReportKind::Analysts => Some("figures by image analyst"),
            _ => by_officer.then_some("overrides by officer"),
        };
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let now = self.core.now(&view.ledger);
        let request = decode_report_request(request, now).map_err(|invalid| status::invalid(&invalid))?;
        let (core, size) = (self.core.clone(), view.log_size);
        let reader = self.core.reader(&rpc.caller);
        let computed = self.queries.index.report(size, move |source| {
            compute(source, request, &view.ledger, &core.config, now, &reader, by_officer)
        });
        let computed = timeout_at(deadline, computed).await.map_err(|_| {
            let message = "the report did not finish in time; choose a shorter period, or raise both the timeout of the \
                       client and limits.call_ms of the node";
            status::timed_out(status::REPORT_TIMEOUT, message)
        })?;
        let document = computed.map_err(query_error_status)?.map_err(|error| match error {
            Error::Request { field, why: message } => status::invalid(&InvalidField::new(field, message)),
            Error::Source(error) => status::internal(&error.to_string()),
        })?;
        if let Some(detail) = access_log_detail {
            self.access_log
                .record_access(&rpc.caller, "list", 0, detail.to_owned())
                .await?;
        }
        Ok(Response::new(pb::GetReportResponse {
            report: Some(encode_report(document)),
            read_point: Some(read_point),
        }))
    }
}

fn compute(
    source: &dyn Source,
    request: ReportRequest,
    ledger: &Ledger,
    config: &NodeConfig,
    now: Timestamp,
    reader: &Reader,
    by_officer: bool,
) -> Result<Document, Error> {
    match request {
        ReportRequest::Kpi(request) => {
            let mut document = kpi::report(source, &request, cost_rates(&config.costs).as_ref(), now)?;
            document
                .sections
                .extend(kpi::scanner_section(ledger, request.period, now));
            Ok(document)
        }
        ReportRequest::Fairness(period) => {
            let candidates = shadow_candidates(ledger);
            fairness::report(
                source,
                &fairness::Request {
                    period,
                    by_officer,
                    candidates,
                },
                now,
            )
        }
        ReportRequest::Analysts(period) => analysts::report(source, period),
        ReportRequest::Agreement(period) => agreement::report(source, period),
        ReportRequest::Shift(span) => {
            let settings = shift::Settings {
                time_zone: TimeZone::get(&config.time_zone).unwrap_or(TimeZone::UTC),
                shift_hours: config.shifts.hours,
                start_hour: config.shifts.start_hour,
                terminals: reader.terminals().cloned(),
            };
            shift::report(source, span, &settings, now)
        }
        ReportRequest::Today => today::report(source, now),
        ReportRequest::Transparency(period) => transparency::report(source, period, now),
        ReportRequest::Compliance(period) => compliance::report(
            source,
            period,
            ledger,
            &super::compliance::describe_deployment(config, ledger),
        ),
        ReportRequest::Forecast(period, shifts) => forecast::report(
            source,
            period,
            &forecast::Settings {
                shifts,
                shift_hours: config.shifts.hours,
                first_shift_ms: config.shifts.start_ms(&config.time_zone, period.until.0),
                review_minutes: config.shifts.review_minutes.into(),
                examination_minutes: config.shifts.examination_minutes.into(),
                utilisation: f64::from(config.shifts.utilisation_percent) / 100.0,
            },
            &lane_cycles(ledger),
        ),
    }
}

/// Returns the cycles of the scheduled lanes, or of all lanes if the port schedules none.
fn lane_cycles(ledger: &Ledger) -> Vec<forecast::LaneCycle> {
    let has_scheduled = ledger.lanes().any(|(_, lane)| lane.spec.scheduled);
    let lanes = ledger.lanes().filter(|(_, lane)| lane.spec.scheduled || !has_scheduled);
    Vec::from_iter(lanes.map(|(id, lane)| forecast::LaneCycle {
        terminal: lane.spec.terminal.clone(),
        cycle_s: ledger.lane_cycle_s(id).unwrap_or(lane.spec.usual_pass_s),
    }))
}

fn cost_rates(costs: &CostsSection) -> Option<CostRates> {
    Some(CostRates {
        currency: costs.currency.clone()?,
        lane_hour: costs.lane_hour.unwrap_or(0.0),
        sensor_hours: costs.sensor_hourly_rates(),
        scan: costs.scan.unwrap_or(0.0),
        ruling: costs.ruling.unwrap_or(0.0),
        examination: costs.examination.unwrap_or(0.0),
        examination_hour: costs.examination_hour.unwrap_or(0.0),
    })
}

/// Returns the candidate policies that ran in shadow mode. The running candidate comes first, then those that failed
/// the fairness check, with the newest first in each group.
fn shadow_candidates(ledger: &Ledger) -> Vec<(Digest, String)> {
    let rollout = ledger.rollout();
    let running = rollout.running().map(|run| run.policy);
    let mut shadowed = Vec::from_iter(
        rollout
            .candidates
            .iter()
            .filter(|(_, candidate)| candidate.shadow_containers > 0),
    );
    shadowed.sort_by_key(|(digest, candidate)| {
        let failed = candidate.fairness.is_some_and(|check| check.disparities > 0);
        Reverse((Some(**digest) == running, failed, candidate.entry))
    });
    let named = shadowed
        .into_iter()
        .filter_map(|(digest, _)| Some((*digest, ledger.policy_by_digest(digest)?.name.clone())));
    named.take(MAX_CANDIDATES).collect()
}
