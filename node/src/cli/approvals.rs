//! `portcullis approvals`: lists, approves and rejects four-eyes requests that are waiting for a second officer.

use clap::{Args, Subcommand};
use portcullis_domain::id::Digest;
use portcullis_proto::v1;
use portcullis_proto::v1::reject_approval_request::Request;
use prost::Message as _;
use serde_json::json;

use super::json::to_json;
use super::request::{RequestOptions, context, encode, may, report};
use super::words;
use crate::client::Cluster;
use crate::failure::{Exit, Failure, plain};
use crate::layout::{Column, Layout, or_dash, short};
use crate::output::{Output, remark};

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
    Approve(Answer),
    /// Reject a request and keep the hold, hit or control.
    Reject(Answer),
}

#[derive(Debug, Clone, Args)]
struct Answer {
    /// Request ID from `approvals ls`, or a container, bill or case with exactly one request. Use `recovery` for the
    /// first officer's confirmation of a recovery.
    request: String,
    /// Reason, recorded in the log.
    #[arg(long, value_name = "TEXT")]
    reason: String,
    #[command(flatten)]
    options: RequestOptions,
}

/// An approval request, withdrawal or decision that is waiting for a second officer.
#[derive(Debug, Default)]
struct Pending {
    /// Empty for a decision.
    id: String,
    action: String,
    subject: String,
    inspection: Option<u64>,
    by: String,
    expires_at_ms: u64,
    reason: String,
    /// `None` for a decision, which the second officer makes without seeing the first officer's.
    request: Option<Request>,
}

impl Pending {
    fn of_approval(one: &v1::PendingApproval) -> Self {
        let action = one.action.replace('_', " ");
        Self {
            id: short(&Digest::of(&one.encode_to_vec()).0),
            action: match one.hit.is_empty() {
                true if one.agency > v1::Agency::Customs as i32 => format!("{action} ({})", words::agency(one.agency)),
                true => action,
                false => format!("{action} {}", short(&one.hit)),
            },
            subject: words::hold_target(&one.equipment_id, &one.bill),
            inspection: one.inspection,
            by: one.requested_by.clone(),
            expires_at_ms: one.expires_at_ms,
            reason: one.reason.clone(),
            request: Some(Request::Approval(one.clone())),
        }
    }

    fn of_withdrawal(one: &v1::PendingWithdrawal) -> Self {
        let subject = words::cause(one.cause.as_ref());
        Self {
            id: short(&Digest::of(format!("{subject} {}", one.expires_at_ms).as_bytes()).0),
            action: format!("withdraw from {}", words::containers(one.containers)),
            subject,
            inspection: None,
            by: one.requested_by.clone(),
            expires_at_ms: one.expires_at_ms,
            reason: one.reason.clone(),
            request: one.cause.clone().map(Request::Withdrawal),
        }
    }

    fn of_decision(case: &v1::Inspection) -> Option<Self> {
        let awaited = case.awaited.as_ref()?;
        Some(Self {
            action: "decide".to_owned(),
            subject: case.equipment_id.clone(),
            inspection: Some(case.number),
            by: awaited.by.join(" and "),
            expires_at_ms: awaited.ends_at_ms,
            ..Self::default()
        })
    }

    fn is_named(&self, text: &str) -> bool {
        // A withdrawal affects many containers, so match it only by id. It must not be mistaken for a request about a
        // single container.
        if matches!(self.request, Some(Request::Withdrawal(_))) {
            return self.id.eq_ignore_ascii_case(text);
        }
        let key = |text: &str| text.replace([' ', '-'], "").to_lowercase();
        let numbers = self
            .inspection
            .iter()
            .flat_map(|no| [no.to_string(), format!("insp-{no}")]);
        let subject = self.subject.rsplit(' ').next().unwrap_or_default().to_owned();
        numbers
            .chain([self.id.clone(), subject])
            .any(|name| !name.is_empty() && key(&name) == key(text))
    }
}

pub(super) async fn run(cluster: &Cluster, output: &mut Output, args: ApprovalsArgs) -> Result<Exit, Failure> {
    let (answer, approves) = match args.command {
        None | Some(Command::Ls) => return list(cluster, output).await,
        Some(Command::Approve(answer)) => (answer, true),
        Some(Command::Reject(answer)) => (answer, false),
    };
    let own = context(&answer.options, None)?;
    let (listed, decisions) = read(cluster).await?;
    let chosen = match answer.request.as_str() {
        "recovery" => Pending {
            action: "confirm".to_owned(),
            subject: "Recovery".to_owned(),
            request: Some(Request::Recovery(true)),
            ..Pending::default()
        },
        text => choose(pending(&listed, &decisions), text)?,
    };
    let Some(request) = chosen.request else {
        let what = format!(
            "{} waits for your own decision, which you make without seeing the first",
            chosen.subject
        );
        let next = format!(
            "portcullis inspection adjudicate {} release|hold|seize --reason TEXT",
            chosen.subject
        );
        return Err(Failure::new(Exit::Precondition, what).next(next));
    };
    let (context, reason) = (encode(&own), answer.reason);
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
            (cluster.ask(&request).await?.applied, "rejected")
        }
    };
    if state == "pending" {
        remark("warning: nothing is approved. You are now the requester, and another officer must approve");
    }
    let done = plain(&format!(
        "{}: the request \"{}\" is {state}",
        chosen.subject, chosen.action
    ));
    report(
        output,
        applied,
        &own,
        json!({ "request": chosen.id, "state": state }),
        &done,
    )
}

fn choose(mut all: Vec<Pending>, text: &str) -> Result<Pending, Failure> {
    all.retain(|one| one.is_named(text));
    if all.len() > 1 {
        let failure = Failure::usage(
            "request",
            format!("{text} has {} requests; name one by its ID", all.len()),
        );
        return Err(all.iter().fold(failure, |failure, one| {
            failure.next(format!("{} {}", one.id, one.action))
        }));
    }
    let none = || {
        Failure::new(
            Exit::NotFound,
            format!("no request about {text} is waiting; it may have been answered or expired"),
        )
    };
    all.pop().ok_or_else(|| none().next("list them: portcullis approvals"))
}

/// Approves a request by repeating the first officer's API call. The returned flag is `true` if a second officer is
/// still needed.
async fn approve(
    cluster: &Cluster,
    request: Request,
    context: Option<v1::RequestContext>,
    reason: String,
) -> Result<(Option<v1::Applied>, bool), Failure> {
    let one = match request {
        Request::Approval(one) => one,
        Request::Recovery(_) => {
            let failure = Failure::usage("request", "a recovery is confirmed together with its open entries");
            return Err(failure.next("portcullis recovery confirm --help"));
        }
        Request::Withdrawal(cause) => {
            let cause = Some(cause);
            let done = cluster
                .ask(&v1::WithdrawCauseRequest { context, cause, reason })
                .await?;
            return Ok((done.applied, done.awaits_officer));
        }
    };
    let inspection = one.inspection.unwrap_or_default();
    match one.action.as_str() {
        "lift_hold" => {
            let request = v1::LiftHoldRequest {
                context,
                equipment_id: one.equipment_id,
                reason,
                agency: one.agency,
                bill: one.bill,
            };
            cluster
                .ask(&request)
                .await
                .map(|done| (done.applied, done.awaits_officer))
        }
        "waive" => {
            let request = v1::WaiveSelectionRequest {
                context,
                inspection,
                reason,
            };
            cluster
                .ask(&request)
                .await
                .map(|done| (done.applied, done.awaits_officer))
        }
        "reverse_seizure" => {
            let request = v1::ReverseSeizureRequest {
                context,
                inspection,
                reason,
            };
            cluster
                .ask(&request)
                .await
                .map(|done| (done.applied, done.awaits_officer))
        }
        "dismiss_hit" => Err(
            Failure::new(Exit::Precondition, "compare both names before you dismiss a hit")
                .next(format!("portcullis watchlist hits {inspection}"))
                .next(format!("portcullis watchlist dismiss {inspection} HIT --reason TEXT")),
        ),
        other => Err(
            Failure::new(Exit::Error, format!("this version does not support the request {other}"))
                .next("use the console"),
        ),
    }
}

/// Fetches the pending requests, and the cases that are waiting for a second decision.
async fn read(cluster: &Cluster) -> Result<(v1::ListApprovalsResponse, Vec<v1::Inspection>), Failure> {
    let consistency = v1::Consistency::Quorum.into();
    let listed = cluster.ask(&v1::ListApprovalsRequest { consistency }).await?;
    // Other agencies see only their own requests.
    if !may(cluster, "CaseworkService/GetCasework").await? {
        return Ok((listed, Vec::new()));
    }
    let request = v1::ListCasesRequest {
        awaiting_approval: true,
        limit: u32::MAX,
        consistency,
        ..Default::default()
    };
    let cases = cluster
        .ask(&request)
        .await?
        .cases
        .into_iter()
        .filter_map(|one| one.inspection);
    Ok((listed, cases.filter(|one| one.awaited.is_some()).collect()))
}

fn pending(listed: &v1::ListApprovalsResponse, decisions: &[v1::Inspection]) -> Vec<Pending> {
    let approvals = listed.approvals.iter().map(Pending::of_approval);
    let requests = approvals.chain(listed.withdrawals.iter().map(Pending::of_withdrawal));
    requests
        .chain(decisions.iter().filter_map(Pending::of_decision))
        .collect()
}

pub(super) async fn list(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    let (listed, decisions) = read(cluster).await?;
    let all = pending(&listed, &decisions);
    output.document(
        || {
            let mut json = to_json("ListApprovalsResponse", &listed);
            let named = |one: &Pending| json!({ "id": one.id, "request": one.action, "about": one.subject });
            json["ids"] = all.iter().filter(|one| one.request.is_some()).map(named).collect();
            json["decisions"] = decisions.iter().map(|one| to_json("Inspection", one)).collect();
            json
        },
        |layout| table(&all, layout),
    )?;
    Ok(Exit::Ok)
}

/// Renders the pending requests of one inspection as a table.
pub(super) fn text(requests: &[v1::PendingApproval], layout: Layout) -> String {
    table(&Vec::from_iter(requests.iter().map(Pending::of_approval)), layout)
}

fn table(all: &[Pending], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 7] = [
        Column::key("ID"),
        Column::key("REQUEST"),
        Column::key("ABOUT"),
        Column::extra("INSPECTION"),
        Column::main("OFFICER"),
        Column::extra("EXPIRES"),
        Column::main("REASON").prose(),
    ];
    if all.is_empty() && !layout.is_csv() {
        return "No requests are waiting for a second officer.".to_owned();
    }
    let rows = all.iter().map(|one| {
        vec![
            one.id.clone(),
            one.action.clone(),
            one.subject.clone(),
            or_dash(one.inspection.map(|number| format!("insp-{number}"))),
            one.by.clone(),
            layout.time(one.expires_at_ms),
            one.reason.clone(),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_container_with_two_requests_needs_the_id_of_one() {
        let all = || {
            let requests = [("waive", "A1"), ("lift_hold", "A1"), ("lift_hold", "A12")].map(|(action, container)| {
                v1::PendingApproval {
                    action: action.to_owned(),
                    equipment_id: container.to_owned(),
                    ..Default::default()
                }
            });
            Vec::from_iter(requests.iter().map(Pending::of_approval))
        };
        assert_eq!(choose(all(), "a 12").unwrap().subject, "A12");
        assert_eq!(choose(all(), "A1").unwrap_err().exit, Exit::Usage);
        assert_eq!(choose(all(), &all()[0].id).unwrap().action, "waive");
        assert_eq!(choose(all(), "").unwrap_err().exit, Exit::NotFound);
    }
}
