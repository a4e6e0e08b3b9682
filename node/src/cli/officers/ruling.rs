//! The officers' commands `portcullis inspection queue`, `reserve` and `adjudicate`.

use clap::ValueEnum;
use portcullis_console::reason_contradiction;
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use serde_json::json;

use super::bill::RelatedContainers;
use super::inspection::resolve_latest;
use crate::cli::common::request::{
    RequestOptions, build_context, print_receipt, print_receipt_with_details, to_proto_context,
};
use crate::cli::common::words;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::duration::format_duration;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::{Output, print_stderr};

/// An officer's decision on a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Ruling {
    /// Release the container.
    Release,
    /// Hold the container for examination.
    Hold,
    /// Seize the container.
    Seize,
}

/// Arguments of `inspection adjudicate`.
pub(crate) struct RulingRequest {
    pub(crate) ruling: Ruling,
    pub(crate) reason: String,
    pub(crate) emergency: bool,
}

/// Rejects `reason` if it is one of the console's preset reasons and contradicts the ruling or a recorded find.
async fn check_reason(cluster: &Cluster, inspection: u64, ruling: v1::Ruling, reason: &str) -> Result<(), Failure> {
    if let Some(contradiction) = reason_contradiction(ruling, reason, false) {
        return Err(Failure::usage("--reason", contradiction));
    }
    // The last argument is whether the container has a find. Fetch the case only if a find would contradict the reason.
    let Some(contradiction) = reason_contradiction(ruling, reason, true) else {
        return Ok(());
    };
    let request = v1::GetInspectionRequest {
        target: Some(Target::Inspection(inspection)),
        consistency: v1::Consistency::Quorum.into(),
        view: v1::InspectionView::Basic.into(),
    };
    let case = cluster.call(&request).await?.inspection.unwrap_or_default();
    match case.examination() {
        v1::inspection::ExaminationResult::Found => Err(Failure::usage("--reason", contradiction)
            .with_hint(format!("portcullis inspection examination {inspection}"))),
        _ => Ok(()),
    }
}

pub(crate) async fn adjudicate(
    cluster: &Cluster,
    output: &mut Output,
    target: Target,
    args: RulingRequest,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let inspection = resolve_latest(cluster, target).await?;
    let (ruling, new_state) = match args.ruling {
        Ruling::Release => (v1::Ruling::Release, "released"),
        Ruling::Hold => (v1::Ruling::Hold, "held"),
        Ruling::Seize => (v1::Ruling::Seize, "seized"),
    };
    check_reason(cluster, inspection, ruling, &args.reason).await?;
    let request = v1::AdjudicateRequest {
        context: to_proto_context(&context),
        inspection,
        ruling: ruling as i32,
        reason: args.reason,
        alone: args.emergency,
        ..v1::AdjudicateRequest::default()
    };
    let response = cluster.call(&request).await?;
    let mut extra_fields = json!({
        "inspection": inspection, "ruling": words::ruling(ruling as i32), "awaits_officer": response.awaits_officer,
    });
    let message = match response.awaits_officer {
        true => format!("insp-{inspection} awaits a second officer, who will not see this decision"),
        false => format!("insp-{inspection} is {new_state}"),
    };
    let mut related = RelatedContainers::default();
    if ruling == v1::Ruling::Seize && !response.awaits_officer {
        related = Box::pin(RelatedContainers::fetch(cluster, inspection)).await;
        extra_fields["same_bill"] = related.json();
    }
    print_receipt_with_details(output, response.applied, &context, extra_fields, &message, |layout| {
        related.text(layout)
    })
}

pub(crate) async fn reserve(
    cluster: &Cluster,
    output: &mut Output,
    target: Target,
    minutes: u64,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let inspection = resolve_latest(cluster, target).await?;
    let request = v1::ReserveInspectionRequest {
        context: to_proto_context(&context),
        inspection,
        lasts_ms: minutes * 60_000,
    };
    let applied = cluster.call(&request).await?.applied;
    let message = match minutes {
        0 => format!("insp-{inspection} is no longer reserved"),
        minutes => format!("insp-{inspection} is reserved for you for {minutes} min"),
    };
    let extra_fields = json!({ "inspection": inspection, "minutes": minutes });
    print_receipt(output, applied, &context, extra_fields, &message)
}

pub(crate) async fn authorize_removal(
    cluster: &Cluster,
    output: &mut Output,
    target: Target,
    reason: String,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let inspection = resolve_latest(cluster, target).await?;
    let request = v1::AuthorizeRemovalRequest {
        context: to_proto_context(&context),
        inspection,
        reason,
    };
    let applied = cluster.call(&request).await?.applied;
    let message = format!("insp-{inspection} stays seized and may leave the port");
    print_receipt(output, applied, &context, json!({ "inspection": inspection }), &message)
}

pub(crate) async fn queue(
    cluster: &Cluster,
    output: &mut Output,
    request: v1::ListCasesRequest,
) -> Result<Exit, Failure> {
    let filtered = request.overdue || !request.reserved_by.is_empty();
    let with_consistency = |consistency| v1::ListCasesRequest {
        consistency,
        ..request.clone()
    };
    let response = cluster.read_latest(with_consistency).await?;
    output.print_document(
        || to_json("ListCasesResponse", &response),
        |layout| render_queue(&response, filtered, layout),
    )?;
    if response.cases.len() == request.limit as usize {
        print_stderr(format!(
            "Showing the {} most urgent cases; there may be more. See --limit.",
            request.limit
        ));
    }
    Ok(Exit::Ok)
}

fn render_queue(response: &v1::ListCasesResponse, filtered: bool, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("DECIDE IN"),
        Column::key("CONTAINER"),
        Column::key("INSPECTION"),
        Column::main("STAGE"),
        Column::extra("OFFICER"),
        Column::main("BECAUSE").wrapping(),
    ];
    if response.cases.is_empty() && !layout.is_csv() {
        return format!(
            "No {}cases are waiting for an officer.",
            if filtered { "such " } else { "" }
        );
    }
    let now = response.port_time_ms;
    let rows = response.cases.iter().map(|case| {
        let inspection = case.inspection.clone().unwrap_or_default();
        let time_left = match case.decide_by_ms {
            0 => String::new(),
            deadline if deadline < now => format!("{} late", format_duration(now - deadline)),
            deadline => format_duration(deadline - now),
        };
        let officer = match (&inspection.awaited, &inspection.reservation) {
            (Some(pending_ruling), _) if pending_ruling.ends_at_ms > now => {
                format!("someone other than {}", pending_ruling.by.join(" and "))
            }
            (_, Some(reserved)) if reserved.ends_at_ms > now => reserved.by.clone(),
            _ => String::new(),
        };
        vec![
            time_left,
            inspection.equipment_id.clone(),
            format!("insp-{}", inspection.number),
            words::inspection_status(&inspection),
            officer,
            case.because.clone(),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}
