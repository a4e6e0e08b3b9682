//! Conversions for a pilot deployment's progress and reference results. A reference result is the outcome that the
//! port's existing process reached for a container.

use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::rollout::{REFERENCE_RESULTS_MAX, ReferenceOutcome, RowProblem};
use portcullis_proto::v1 as pb;
use portcullis_reports::pilot::Progress;

use crate::invalid::{self, InvalidField};

const LISTED_CONTAINERS_MAX: usize = 200;

/// Decodes a request's reference results. An outcome of `None` retracts the earlier result.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_results(
    results: Vec<pb::ReferenceResult>,
) -> Result<Vec<(InspectionNo, Option<ReferenceOutcome>)>, InvalidField> {
    invalid::bounded_list("results", results, REFERENCE_RESULTS_MAX, |result| {
        let outcome = invalid::known_enum(
            "outcome",
            result.outcome,
            |outcome: pb::ReferenceOutcome| match outcome {
                pb::ReferenceOutcome::Unspecified => None,
                pb::ReferenceOutcome::Released => Some(Some(ReferenceOutcome::Released)),
                pb::ReferenceOutcome::Stopped => Some(Some(ReferenceOutcome::Stopped)),
                pb::ReferenceOutcome::Found => Some(Some(ReferenceOutcome::Found)),
                pb::ReferenceOutcome::Retracted => Some(None),
            },
        )?;
        Ok((InspectionNo(result.inspection), outcome))
    })
}

pub(crate) fn encode_outcome(outcome: Option<ReferenceOutcome>) -> pb::ReferenceOutcome {
    match outcome {
        Some(ReferenceOutcome::Released) => pb::ReferenceOutcome::Released,
        Some(ReferenceOutcome::Stopped) => pb::ReferenceOutcome::Stopped,
        Some(ReferenceOutcome::Found) => pb::ReferenceOutcome::Found,
        None => pb::ReferenceOutcome::Retracted,
    }
}

/// Encodes a row of a result list, with either its matching visit or the reason why matching failed.
pub fn encode_row(
    line: u64,
    cells: [String; 3],
    matched: Result<(InspectionNo, ReferenceOutcome), RowProblem>,
) -> pb::ReferenceRow {
    use pb::reference_row::Problem;
    let problem = match matched {
        Ok(_) => Problem::Unspecified,
        Err(RowProblem::Container) => Problem::Container,
        Err(RowProblem::Outcome) => Problem::Outcome,
        Err(RowProblem::Date) => Problem::Date,
        Err(RowProblem::NoVisit) => Problem::NoVisit,
        Err(RowProblem::SeveralVisits) => Problem::SeveralVisits,
        Err(RowProblem::Conflict) => Problem::Conflict,
    };
    pb::ReferenceRow {
        line,
        cells: cells.into(),
        result: matched.ok().map(|(no, outcome)| pb::ReferenceResult {
            inspection: no.0,
            outcome: encode_outcome(Some(outcome)).into(),
        }),
        problem: problem.into(),
    }
}

/// Encodes the progress of a pilot.
pub fn encode_progress(progress: Progress, shipments: u64) -> pb::GetPilotProgressResponse {
    pb::GetPilotProgressResponse {
        decided: progress.decided,
        compliant_scans: progress.compliant_scans,
        shipments,
        compared: progress.compared,
        disagreements: progress.disagreements,
        first_scan_at_ms: progress.first_scan_at.map(|at| at.0),
        enforced_at_ms: progress.enforced_at.map(|at| at.0),
        passed_drill: progress.passed_drill.unwrap_or_default(),
    }
}

/// Encodes the containers that would come under review if an observe-only lane began to enforce its recommendations.
pub fn encode_enforcement(cases: &[&Inspection]) -> pb::PreviewEnforcementResponse {
    let containers = cases.iter().map(|case| pb::preview_enforcement_response::Container {
        inspection: case.no.0,
        equipment_id: case.equipment.to_string(),
    });
    pb::PreviewEnforcementResponse {
        total: cases.len() as u64,
        containers: containers.take(LISTED_CONTAINERS_MAX).collect(),
    }
}
