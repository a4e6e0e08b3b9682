//! `portcullis approvals`: lists, approves and rejects four-eyes requests that are waiting for a second officer.

use clap::{Args, Subcommand};
use portcullis_domain::id::Digest;
use portcullis_proto::v1;
use portcullis_proto::v1::reject_approval_request::Request;
use prost::Message as _;
use serde_json::json;

use crate::cli::common::request::{RequestOptions, build_context, may_call, print_receipt, to_proto_context};
use crate::cli::common::words;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure, sanitize_text};
use crate::layout::{Column, Layout, or_dash, short_digest};
use crate::output::{Output, print_stderr};

/// `portcullis approvals`.
#[derive(Debug, Clone, Args)]
pub struct ApprovalsArgs {
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Debug, Clone, Subcommand)]
enum Command {
    /// List the requests and decisions that wait for a second officer. This is the default.
    Ls,
    /// Approve a request, which then takes effect.
    Approve(RespondArgs),
    /// Reject a request and keep the hold, hit or control.
    Reject(RespondArgs),
}

#[derive(Debug, Clone, Args)]
struct RespondArgs {
    /// Request ID from `approvals ls`, or a container, bill or case with exactly one request. Use `recovery` for the
    /// first officer's confirmation of a recovery.
    request: String,
    /// Reason, kept as an erasable note.
    #[arg(long, value_name = "TEXT")]
    reason: String,
    #[command(flatten)]
    options: RequestOptions,
}

/// Something that is waiting for a second officer: a request such as lifting a hold, the withdrawal of a cause that has
/// stopped many containers, or a decision on a case.
#[derive(Debug, Default)]
struct PendingItem {
    /// Empty for a decision.
    id: String,
    action: String,
    subject: String,
    inspection: Option<u64>,
    requested_by: String,
    expires_at_ms: u64,
    reason: String,
    /// `None` for a decision, which the second officer makes without seeing the first officer's decision.
    request: Option<Request>,
}

impl PendingItem {
    fn from_approval(approval: &v1::PendingApproval) -> Self {
        let action = approval.action.replace('_', " ");
        Self {
            id: short_digest(&Digest::of(&approval.encode_to_vec()).0),
            action: match approval.hit.is_empty() {
                true if approval.agency > v1::Agency::Customs as i32 => {
                    format!("{action} ({})", words::agency(approval.agency))
                }
                true => action,
                false => format!("{action} {}", short_digest(&approval.hit)),
            },
            subject: match approval.action.as_str() {
                "waive_scans" => format!("waiver-{}", approval.entry),
                _ => words::hold_target(&approval.equipment_id, &approval.bill),
            },
            inspection: approval.inspection,
            requested_by: approval.requested_by.clone(),
            expires_at_ms: approval.expires_at_ms,
            reason: approval.reason.clone(),
            request: Some(Request::Approval(approval.clone())),
        }
    }

    fn from_withdrawal(withdrawal: &v1::PendingWithdrawal) -> Self {
        let subject = words::stop_cause(withdrawal.cause.as_ref());
        Self {
            id: short_digest(&Digest::of(format!("{subject} {}", withdrawal.expires_at_ms).as_bytes()).0),
            action: format!("withdraw from {}", words::container_count(withdrawal.containers)),
            subject,
            inspection: None,
            requested_by: withdrawal.requested_by.clone(),
            expires_at_ms: withdrawal.expires_at_ms,
            reason: withdrawal.reason.clone(),
            request: withdrawal.cause.clone().map(Request::Withdrawal),
        }
    }

    fn from_decision(case: &v1::Inspection) -> Option<Self> {
        let pending_ruling = case.awaited.as_ref()?;
        Some(Self {
            action: "decide".to_owned(),
            subject: case.equipment_id.clone(),
            inspection: Some(case.number),
            requested_by: pending_ruling.by.join(" and "),
            expires_at_ms: pending_ruling.ends_at_ms,
            ..Self::default()
        })
    }

    fn matches_query(&self, text: &str) -> bool {
        // A withdrawal affects many containers, so match it only by id. It must not be mistaken for a request about a
        // single container.
        if matches!(self.request, Some(Request::Withdrawal(_))) {
            return self.id.eq_ignore_ascii_case(text);
        }
        let normalize = |text: &str| text.replace([' ', '-'], "").to_lowercase();
        let numbers = self
            .inspection
            .iter()
            .flat_map(|no| [no.to_string(), format!("insp-{no}")]);
        let subject = self.subject.rsplit(' ').next().unwrap_or_default().to_owned();
        numbers
            .chain([self.id.clone(), subject])
            .any(|name| !name.is_empty() && normalize(&name) == normalize(text))
    }
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, args: ApprovalsArgs) -> Result<Exit, Failure> {
    let (respond_args, approves) = match args.command {
        None | Some(Command::Ls) => return list(cluster, output).await,
        Some(Command::Approve(respond_args)) => (respond_args, true),
        Some(Command::Reject(respond_args)) => (respond_args, false),
    };
    let request_context = build_context(&respond_args.options, None)?;
    let (requests, decisions) = fetch_pending(cluster).await?;
    let chosen = match respond_args.request.as_str() {
        "recovery" => PendingItem {
            action: "confirm".to_owned(),
            subject: "Recovery".to_owned(),
            request: Some(Request::Recovery(true)),
            ..PendingItem::default()
        },
        text => find_request(merge_pending(&requests, &decisions), text)?,
    };
    let Some(request) = chosen.request else {
        let message = format!(
            "{} waits for your own decision, which you make without seeing the first",
            chosen.subject
        );
        let hint = format!(
            "portcullis inspection adjudicate {} release|hold|seize --reason TEXT",
            chosen.subject
        );
        return Err(Failure::new(Exit::Precondition, message).with_hint(hint));
    };
    if let Request::Approval(approval) = &request
        && approval.action == "waive_scans"
    {
        let (verb, id) = (if approves { "confirm" } else { "end" }, approval.entry);
        return Err(Failure::new(
            Exit::Precondition,
            "read the terms of a scan waiver before you answer it",
        )
        .with_hint("portcullis selection scan-waiver ls")
        .with_hint(format!("portcullis selection scan-waiver {verb} {id} --reason TEXT")));
    }
    let (context, reason) = (to_proto_context(&request_context), respond_args.reason);
    let (applied, state) = match approves {
        true => match approve(cluster, request, context, reason).await? {
            (applied, false) => (applied, "approved"),
            (applied, true) => (applied, "pending"),
        },
        false => {
            let request = v1::RejectApprovalRequest {
                context,
                request: Some(request),
                reason,
            };
            (cluster.call(&request).await?.applied, "rejected")
        }
    };
    if state == "pending" {
        print_stderr("warning: nothing is approved. You are now the requester, and another officer must approve");
    }
    let summary = sanitize_text(&format!(
        "{}: the request \"{}\" is {state}",
        chosen.subject, chosen.action
    ));
    print_receipt(
        output,
        applied,
        &request_context,
        json!({ "request": chosen.id, "state": state }),
        &summary,
    )
}

fn find_request(mut candidates: Vec<PendingItem>, text: &str) -> Result<PendingItem, Failure> {
    candidates.retain(|candidate| candidate.matches_query(text));
    if candidates.len() > 1 {
        let failure = Failure::usage(
            "request",
            format!("{text} has {} requests; name one by its ID", candidates.len()),
        );
        return Err(candidates.iter().fold(failure, |failure, candidate| {
            failure.with_hint(format!("{} {}", candidate.id, candidate.action))
        }));
    }
    let not_found = || {
        Failure::new(
            Exit::NotFound,
            format!("no request about {text} is waiting; it may have been answered or expired"),
        )
    };
    candidates
        .pop()
        .ok_or_else(|| not_found().with_hint("list them: portcullis approvals"))
}

/// Approves a request by repeating the first officer's API call. The returned flag is `true` if a second officer is
/// still needed.
async fn approve(
    cluster: &Cluster,
    request: Request,
    context: Option<v1::RequestContext>,
    reason: String,
) -> Result<(Option<v1::Applied>, bool), Failure> {
    let approval = match request {
        Request::Approval(approval) => approval,
        Request::Recovery(_) => {
            let failure = Failure::usage("request", "a recovery is confirmed together with its open entries");
            return Err(failure.with_hint("portcullis recovery confirm --help"));
        }
        Request::Withdrawal(cause) => {
            let cause = Some(cause);
            let response = cluster
                .call(&v1::WithdrawCauseRequest { context, cause, reason })
                .await?;
            return Ok((response.applied, response.awaits_officer));
        }
    };
    let inspection = approval.inspection.unwrap_or_default();
    match approval.action.as_str() {
        "lift_hold" => {
            let request = v1::LiftHoldRequest {
                context,
                equipment_id: approval.equipment_id,
                reason,
                agency: approval.agency,
                bill: approval.bill,
            };
            cluster
                .call(&request)
                .await
                .map(|response| (response.applied, response.awaits_officer))
        }
        "waive" => {
            let request = v1::WaiveSelectionRequest {
                context,
                inspection,
                reason,
            };
            cluster
                .call(&request)
                .await
                .map(|response| (response.applied, response.awaits_officer))
        }
        "reverse_seizure" => {
            let request = v1::ReverseSeizureRequest {
                context,
                inspection,
                reason,
            };
            cluster
                .call(&request)
                .await
                .map(|response| (response.applied, response.awaits_officer))
        }
        "dismiss_hit" => Err(
            Failure::new(Exit::Precondition, "compare both names before you dismiss a hit")
                .with_hint(format!("portcullis watchlist hits {inspection}"))
                .with_hint(format!("portcullis watchlist dismiss {inspection} HIT --reason TEXT")),
        ),
        other => Err(Failure::new(
            Exit::Error,
            format!("this version does not support the request {other}"),
        )
        .with_hint("use the console")),
    }
}

/// Fetches the pending requests, and the cases that are waiting for a second decision.
async fn fetch_pending(cluster: &Cluster) -> Result<(v1::ListApprovalsResponse, Vec<v1::Inspection>), Failure> {
    let consistency = v1::Consistency::Quorum.into();
    let requests = cluster.call(&v1::ListApprovalsRequest { consistency }).await?;
    // Agencies other than customs cannot read cases, and see only their own requests.
    if !may_call(cluster, "CaseworkService/GetCasework").await? {
        return Ok((requests, Vec::new()));
    }
    let request = v1::ListCasesRequest {
        awaiting_approval: true,
        limit: u32::MAX,
        consistency,
        ..Default::default()
    };
    let cases = cluster
        .call(&request)
        .await?
        .cases
        .into_iter()
        .filter_map(|case| case.inspection);
    Ok((requests, cases.filter(|case| case.awaited.is_some()).collect()))
}

fn merge_pending(response: &v1::ListApprovalsResponse, decisions: &[v1::Inspection]) -> Vec<PendingItem> {
    let approvals = response.approvals.iter().map(PendingItem::from_approval);
    let requests = approvals.chain(response.withdrawals.iter().map(PendingItem::from_withdrawal));
    requests
        .chain(decisions.iter().filter_map(PendingItem::from_decision))
        .collect()
}

pub(crate) async fn list(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    let (requests, decisions) = fetch_pending(cluster).await?;
    let pending = merge_pending(&requests, &decisions);
    output.print_document(
        || {
            let mut json = to_json("ListApprovalsResponse", &requests);
            let id_json = |item: &PendingItem| json!({ "id": item.id, "request": item.action, "about": item.subject });
            json["ids"] = pending
                .iter()
                .filter(|item| item.request.is_some())
                .map(id_json)
                .collect();
            json["decisions"] = decisions.iter().map(|item| to_json("Inspection", item)).collect();
            json
        },
        |layout| render_table(&pending, layout),
    )?;
    Ok(Exit::Ok)
}

/// Renders the pending requests of one inspection as a table.
pub(crate) fn render_requests(requests: &[v1::PendingApproval], layout: Layout) -> String {
    render_table(&Vec::from_iter(requests.iter().map(PendingItem::from_approval)), layout)
}

fn render_table(pending: &[PendingItem], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 7] = [
        Column::key("ID"),
        Column::key("REQUEST"),
        Column::key("ABOUT"),
        Column::extra("INSPECTION"),
        Column::main("OFFICER"),
        Column::extra("EXPIRES"),
        Column::main("REASON").wrapping(),
    ];
    if pending.is_empty() && !layout.is_csv() {
        return "No requests are waiting for a second officer.".to_owned();
    }
    let rows = pending.iter().map(|request| {
        vec![
            request.id.clone(),
            request.action.clone(),
            request.subject.clone(),
            or_dash(request.inspection.map(|number| format!("insp-{number}"))),
            request.requested_by.clone(),
            layout.format_time(request.expires_at_ms),
            request.reason.clone(),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_id_is_required_if_container_is_ambiguous() {
        let pending = || {
            let requests = [("waive", "A1"), ("lift_hold", "A1"), ("lift_hold", "A12")].map(|(action, container)| {
                v1::PendingApproval {
                    action: action.to_owned(),
                    equipment_id: container.to_owned(),
                    ..Default::default()
                }
            });
            Vec::from_iter(requests.iter().map(PendingItem::from_approval))
        };
        assert_eq!(find_request(pending(), "a 12").unwrap().subject, "A12");
        assert_eq!(find_request(pending(), "A1").unwrap_err().exit, Exit::Usage);
        assert_eq!(find_request(pending(), &pending()[0].id).unwrap().action, "waive");
        assert_eq!(find_request(pending(), "").unwrap_err().exit, Exit::NotFound);
    }
}
