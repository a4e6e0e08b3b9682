//! `portcullis inspection ls`, `show`, `depart` and `exit`.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::InspectionNo;
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use serde_json::json;

use super::case_file;
use crate::cli::analysts::selection::show::render_indicators;
use crate::cli::common::request::{RequestOptions, build_context, may_call, print_receipt, to_proto_context};
use crate::cli::common::words;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure, sanitize_text};
use crate::layout::{Column, Layout, or_dash};
use crate::output::{Output, print_stderr};

const PAGE_SIZE: usize = 500;

/// Filters for `inspection ls`.
pub(crate) struct ListFilter {
    pub(crate) stages: Vec<String>,
    pub(crate) equipment: Option<String>,
    pub(crate) terminal: Option<String>,
    pub(crate) unpassed_checks: bool,
    /// Maximum number of results, or 0 for no limit.
    pub(crate) limit: usize,
}

pub(crate) async fn ls(cluster: &Cluster, output: &mut Output, filter: ListFilter) -> Result<Exit, Failure> {
    let stages = filter
        .stages
        .iter()
        .map(|stage| words::parse_stage(stage))
        .collect::<Result<Vec<_>, _>>()?;
    let limit = if filter.limit == 0 { usize::MAX } else { filter.limit };
    let mut inspections = Vec::new();
    let mut page_token = String::new();
    let mut read_point;
    loop {
        let request = |consistency| v1::ListInspectionsRequest {
            stages: stages.clone(),
            terminal: filter.terminal.clone().unwrap_or_default(),
            equipment_id_prefix: filter.equipment.clone().unwrap_or_default(),
            equipment_id: String::new(),
            unpassed_checks: filter.unpassed_checks,
            page_size: u32::try_from(PAGE_SIZE.min(limit - inspections.len())).unwrap_or(u32::MAX),
            page_token: page_token.clone(),
            consistency,
            view: v1::InspectionView::Basic as i32,
        };
        let page = cluster.read_latest(request).await?;
        inspections.extend(page.inspections);
        page_token = page.next_page_token;
        read_point = page.read_point;
        if page_token.is_empty() || inspections.len() >= limit {
            break;
        }
    }
    inspections.truncate(limit);
    let has_more = !page_token.is_empty();
    output.print_document(
        || {
            let list = v1::ListInspectionsResponse {
                inspections: inspections.clone(),
                next_page_token: String::new(),
                read_point,
            };
            let mut json = to_json("ListInspectionsResponse", &list);
            if let Some(fields) = json.as_object_mut() {
                fields.remove("next_page_token");
                fields.insert("more".to_owned(), json!(has_more));
            }
            json
        },
        |layout| render_list(&inspections, layout),
    )?;
    if has_more {
        print_stderr(format!(
            "Showing the first {} inspections; --limit 0 shows all.",
            inspections.len()
        ));
    }
    Ok(Exit::Ok)
}

const CHANNEL_COLUMN: usize = 3;
const RECOMMENDATION_COLUMN: usize = 4;
const COLUMNS: [Column<'_>; 11] = [
    Column::key("INSPECTION"),
    Column::key("CONTAINER"),
    Column::key("STAGE"),
    Column::main("CHANNEL"),
    Column::main("RECOMMENDATION"),
    Column::main("LANE"),
    Column::main("ANNOUNCED"),
    Column::extra("FINDINGS").numeric(),
    Column::extra("TERMINAL"),
    Column::extra("PRIORITY").numeric(),
    Column::extra("DUE"),
];

fn render_list(inspections: &[v1::Inspection], layout: Layout) -> String {
    if inspections.is_empty() && !layout.is_csv() {
        return "No inspections found.".to_owned();
    }
    let rows = inspections.iter().map(|inspection| {
        vec![
            format!("insp-{}", inspection.number),
            inspection.equipment_id.clone(),
            words::inspection_status(inspection),
            words::channel(inspection.channel),
            or_dash(words::proposed_tier(inspection)),
            or_dash(inspection.lane.map(|lane| format!("lane-{lane}"))),
            layout.format_time(inspection.announced_at_ms),
            inspection.findings.len().to_string(),
            inspection.terminal.clone(),
            inspection.priority.to_string(),
            or_dash(inspection.due_at_ms.map(|due| layout.format_time(due))),
        ]
    });
    let (mut columns, mut rows) = (COLUMNS.to_vec(), rows.collect::<Vec<_>>());
    if layout.is_csv() {
        // CSV column names are a released interface.
        columns[RECOMMENDATION_COLUMN] = Column::main("TIER");
    }
    // A channel is the strictest control that a container was selected for. A port that scans every container assigns
    // no channels, so omit the column.
    if !layout.is_csv()
        && inspections
            .iter()
            .all(|case| case.channel() == v1::Channel::Unspecified)
    {
        columns.remove(CHANNEL_COLUMN);
        rows.iter_mut().for_each(|row| drop(row.remove(CHANNEL_COLUMN)));
    }
    layout.table(&columns, rows)
}

pub(crate) async fn show(cluster: &Cluster, output: &mut Output, target: Target, full: bool) -> Result<Exit, Failure> {
    let mut response = fetch_inspection(cluster, target, v1::InspectionView::Full).await?;
    let parties = fetch_parties(cluster, &response).await.unwrap_or_else(|failure| {
        print_stderr(format!("The parties cannot be shown: {}", sanitize_text(&failure.what)));
        Vec::new()
    });
    let indicators = fetch_indicators(cluster, &response).await.unwrap_or_else(|failure| {
        print_stderr(format!(
            "The risk indicators cannot be shown: {}",
            sanitize_text(&failure.what)
        ));
        Vec::new()
    });
    if !output.is_json() {
        mark_second_officer_required(cluster, &mut response).await;
    }
    let score_errors = response
        .inspection
        .as_ref()
        .map(case_file::score_inconsistencies)
        .unwrap_or_default();
    output.print_document(
        || {
            let mut json = to_json("GetInspectionResponse", &response);
            json["sums_add_up"] = json!(score_errors.is_empty());
            if !indicators.is_empty() {
                json["indicators"] = indicators.iter().map(|item| to_json("RiskIndicator", item)).collect();
            }
            if !parties.is_empty() {
                json["parties"] = parties.iter().map(|party| to_json("NamedParty", party)).collect();
            }
            json
        },
        |layout| match &response.inspection {
            Some(case) if !full => case_file::summary::render_case(case, &indicators, layout),
            _ => case_file::render(&response, &parties, layout) + &render_indicators(&indicators, layout),
        },
    )?;
    if score_errors.is_empty() {
        return Ok(Exit::Ok);
    }
    Err(Failure::new(Exit::VerificationFailed, score_errors.join("; "))
        .with_field("explanation")
        .with_hint("compare with another node: --endpoint HOST:PORT"))
}

/// Marks the unmet release conditions that require a second officer, to match the web console. A condition's
/// `closed_by` field names the party that can resolve it.
async fn mark_second_officer_required(cluster: &Cluster, response: &mut v1::GetInspectionResponse) {
    let awaits_officer = |case: &&mut v1::Inspection| case.release_gate.iter().any(|item| item.closed_by == "officer");
    if let Some(case) = response.inspection.as_mut().filter(awaits_officer) {
        let mut policy = None;
        if may_call(cluster, "PolicyService/GetPolicy").await.unwrap_or(false) {
            policy = cluster
                .call(&v1::GetPolicyRequest::default())
                .await
                .ok()
                .and_then(|item| item.policy);
        }
        let policy = policy.unwrap_or_default();
        for index in 0..case.release_gate.len() {
            let resolvable_by = portcullis_console::resolvable_by(case, &policy, &case.release_gate[index]).to_owned();
            case.release_gate[index].closed_by = resolvable_by;
        }
    }
}

/// Fetches an inspection's parties. Returns an empty list if the caller is not allowed to read them.
async fn fetch_parties(
    cluster: &Cluster,
    response: &v1::GetInspectionResponse,
) -> Result<Vec<v1::NamedParty>, Failure> {
    let has_parties = |case: &&v1::Inspection| {
        // Collectors are the parties that picked up the container.
        let mut collectors = case.visit.iter().flat_map(|visit| &visit.collectors);
        case.manifest.as_ref().is_some_and(|item| !item.parties.is_empty())
            || collectors.any(|item| !item.parties.is_empty())
    };
    let Some(case) = response.inspection.as_ref().filter(has_parties) else {
        return Ok(Vec::new());
    };
    if !may_call(cluster, "PrivacyService/GetParties").await? {
        return Ok(Vec::new());
    }
    let request = |consistency| v1::GetPartiesRequest {
        inspection: case.number,
        consistency,
    };
    Ok(cluster.read_latest(request).await?.parties)
}

/// Fetches the risk indicators of a case's selection, if the caller may read them.
async fn fetch_indicators(
    cluster: &Cluster,
    response: &v1::GetInspectionResponse,
) -> Result<Vec<v1::RiskIndicator>, Failure> {
    let is_selected = |case: &&v1::Inspection| case.channel() != v1::Channel::Unspecified;
    let Some(case) = response.inspection.as_ref().filter(is_selected) else {
        return Ok(Vec::new());
    };
    if !may_call(cluster, "TargetingService/GetSelection").await? {
        return Ok(Vec::new());
    }
    let request = |consistency| v1::GetSelectionRequest {
        inspection: case.number,
        consistency,
    };
    Ok(cluster
        .read_latest(request)
        .await?
        .selection
        .unwrap_or_default()
        .indicators)
}

/// Fetches an inspection from any reachable node.
pub(crate) async fn fetch_inspection(
    cluster: &Cluster,
    target: Target,
    view: v1::InspectionView,
) -> Result<v1::GetInspectionResponse, Failure> {
    let request = |consistency| v1::GetInspectionRequest {
        target: Some(target.clone()),
        consistency,
        view: view as i32,
    };
    cluster.read_latest(request).await
}

/// Resolves `target` to an inspection number. A container ID selects its latest inspection.
pub(crate) async fn resolve_latest(cluster: &Cluster, target: Target) -> Result<u64, Failure> {
    if let Target::Inspection(number) = target {
        return Ok(number);
    }
    let response = cluster.call(&latest_inspection_request(target)).await?;
    Ok(response.inspection.unwrap_or_default().number)
}

/// Builds a request for the latest inspection of `target`. Uses a quorum read, because a lagging node could return the
/// container's previous visit.
pub(crate) fn latest_inspection_request(target: Target) -> v1::GetInspectionRequest {
    v1::GetInspectionRequest {
        target: Some(target),
        consistency: v1::Consistency::Quorum.into(),
        view: v1::InspectionView::Basic.into(),
    }
}

/// Parses an inspection number or a container ID. With `as_container`, even all-digit text is a container ID.
pub(crate) fn parse_target(text: &str, as_container: bool) -> Result<Target, Failure> {
    if !as_container && let Ok(number) = text.parse::<InspectionNo>() {
        return Ok(Target::Inspection(number.0));
    }
    Ok(Target::EquipmentId(parse_equipment_id(text)?.to_string()))
}

/// Parses a container ID from the command line.
pub(crate) fn parse_equipment_id(text: &str) -> Result<EquipmentId, Failure> {
    EquipmentId::new(text).map_err(|error| {
        Failure::new(Exit::Error, error.to_string())
            .with_field("equipment_id")
            .with_hint("a container ID has 1 to 17 letters and digits, such as MSKU1234565")
    })
}

pub(crate) async fn depart(
    cluster: &Cluster,
    output: &mut Output,
    container: &str,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let equipment = parse_equipment_id(container)?;
    let request = v1::ReportDepartureRequest {
        context: to_proto_context(&context),
        equipment_id: equipment.to_string(),
    };
    let applied = cluster.call(&request).await?.applied;
    let extra_fields = json!({ "equipment_id": equipment.as_str() });
    print_receipt(
        output,
        applied,
        &context,
        extra_fields,
        &format!("{equipment} has left the port"),
    )
}

/// Fails if `text` looks like an inspection number and is not a known container ID. Mistaking it for a container ID
/// would record the exit of an unknown container, which raises an alarm.
pub(crate) async fn reject_inspection_number(cluster: &Cluster, text: &str) -> Result<(), Failure> {
    let Target::Inspection(number) = parse_target(text, false)? else {
        return Ok(());
    };
    let override_hint = format!("if {text} is the ID of the container, add --container");
    let find = async |target| match fetch_inspection(cluster, target, v1::InspectionView::Basic).await {
        Ok(found) => Ok(found.inspection),
        Err(failure) if failure.exit == Exit::NotFound => Ok(None),
        Err(failure) => Err(failure.with_hint(override_hint.clone())),
    };
    if find(parse_target(text, true)?).await?.is_some() {
        return Ok(());
    }
    let Some(case) = find(Target::Inspection(number)).await? else {
        let message = format!("no container {text} is known, and its exit would raise an alarm");
        return Err(Failure::new(Exit::Error, message)
            .with_field("equipment_id")
            .with_hint(override_hint.clone()));
    };
    let message = format!("{text} is an inspection number; an exit is reported by container");
    Err(Failure::new(Exit::Error, message)
        .with_field("equipment_id")
        .with_hint(format!("portcullis inspection exit {}", case.equipment_id))
        .with_hint(override_hint.clone()))
}

/// Records a gate exit. `pickup_details` is a partial request with the haulier, plate, driver and identity check.
pub(crate) async fn record_exit(
    cluster: &Cluster,
    output: &mut Output,
    container: &str,
    gate: String,
    pickup_details: v1::RecordExitRequest,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let equipment = parse_equipment_id(container)?;
    let request = v1::RecordExitRequest {
        context: to_proto_context(&context),
        equipment_id: equipment.to_string(),
        gate,
        ..pickup_details
    };
    let response = cluster.call(&request).await?;
    let extra_fields = json!({
        "equipment_id": equipment.as_str(), "was_free": response.was_free, "inspection": response.inspection,
        "moving": response.moving,
    });
    let was_cleared_to_leave = response.was_free;
    let mut message = match was_cleared_to_leave {
        _ if response.moving => format!("{equipment} is moving under a permit; its visit remains open"),
        true => format!("{equipment} has left the port"),
        false => {
            format!("{equipment} was NOT cleared to leave; see `portcullis alarm ls`, or `recovery show` while frozen")
        }
    };
    if request.identity_check() == v1::IdentityCheck::Failed {
        message.push_str("; the failed identity check raises an alarm");
    }
    print_receipt(output, response.applied, &context, extra_fields, &message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_is_a_number_or_a_container() {
        assert_eq!(parse_target("41", false).unwrap(), Target::Inspection(41));
        assert_eq!(parse_target("insp-41", false).unwrap(), Target::Inspection(41));
        assert_eq!(parse_target("41", true).unwrap(), Target::EquipmentId("41".to_owned()));
        assert_eq!(
            parse_target("msku 123456-5", false).unwrap(),
            Target::EquipmentId("MSKU1234565".to_owned())
        );
        let failure = parse_target("MSKU;DROP", false).unwrap_err();
        assert_eq!(failure.field.as_deref(), Some("equipment_id"));
    }

    #[test]
    fn lists_one_inspection_per_line() {
        let inspections = [
            v1::Inspection {
                number: 41,
                equipment_id: "MSKU1234565".to_owned(),
                terminal: "T1".to_owned(),
                stage: v1::Stage::InPass as i32,
                lane: Some(3),
                announced_at_ms: 1_772_366_400_000,
                ..Default::default()
            },
            v1::Inspection {
                number: 7,
                equipment_id: "DM1234".to_owned(),
                terminal: "T1".to_owned(),
                stage: v1::Stage::Held as i32,
                proposed_tier: v1::Tier::Exam as i32,
                findings: vec![v1::Finding::default()],
                priority: 9,
                due_at_ms: Some(1_772_370_000_000),
                announced_at_ms: 1_772_366_400_000,
                ..Default::default()
            },
        ];
        let expected = "\
INSPECTION  CONTAINER    STAGE    RECOMMENDATION  LANE    ANNOUNCED             FINDINGS  TERMINAL  PRIORITY  DUE
insp-41     MSKU1234565  in_pass  -               lane-3  2026-03-01 12:00:00Z         0  T1               0  -
insp-7      DM1234       held     exam            -       2026-03-01 12:00:00Z         1  T1               9  2026-03-01 13:00:00Z";
        assert_eq!(render_list(&inspections, Layout::unbounded()), expected);

        let [mut selected, _] = inspections;
        selected.set_channel(v1::Channel::Scan);
        selected.on_hold = true;
        let text = render_list(&[selected], Layout::unbounded());
        assert!(
            text.contains("CHANNEL") && text.contains("in_pass, on hold  scan "),
            "{text}"
        );
    }

    #[test]
    fn container_is_resolved_with_a_quorum_read() {
        let request = latest_inspection_request(Target::EquipmentId("CSQU3054383".to_owned()));
        assert_eq!(request.consistency(), v1::Consistency::Quorum);
    }
}
