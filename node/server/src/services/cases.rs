//! What waits for officers, in the order in which it has to be decided.

use portcullis_actors::block_in_place;
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::policy::Tier;
use portcullis_proto::v1 as pb;
use portcullis_wire::case_list::encode_waiting_case;
use portcullis_wire::vocabulary::encode_tier;
use tonic::Status;

use super::{Asked, Core, Viewed};

/// Cases in an answer, if nobody says how many, and at most.
const USUAL: u32 = 100;
const MOST: u32 = 500;

impl Core {
    /// The port's time, which is never before that of the log.
    pub(super) fn now(&self, ledger: &Ledger) -> Timestamp {
        self.port_time.now().max(ledger.now())
    }

    pub(super) async fn waiting_cases(
        &self,
        asked: &Asked,
        request: pb::ListCasesRequest,
    ) -> Result<pb::ListCasesResponse, Status> {
        let Viewed { view, read_point } = self.view(request.consistency, asked).await?;
        let now = self.now(&view.ledger);
        let reader = self.reader(&asked.caller);
        let limit = match request.limit {
            0 => USUAL,
            limit => limit.min(MOST),
        };
        Ok(block_in_place(|| {
            let ledger = &view.ledger;
            let all = ledger.inspections_from(InspectionNo(0));
            let mut waiting: Vec<_> = all
                .filter(|case| matches!(case.stage, Stage::UnderReview | Stage::Held))
                .filter(|case| request.terminal.is_empty() || case.terminal.as_str() == request.terminal)
                .filter(|case| reader.covers(&case.terminal))
                .map(|case| (case.decide_by(), case))
                .collect();
            // Radiation alarms come first, and cases without a deadline last.
            waiting.sort_by_cached_key(|(by, case)| {
                (
                    case.radiation_alarm().is_none(),
                    by.unwrap_or(Timestamp(u64::MAX)),
                    case.no,
                )
            });
            let late = waiting.iter().filter(|(by, _)| by.is_some_and(|by| by < now)).count();
            let counts = [Some(Tier::Exam), Some(Tier::Review), Some(Tier::Release), None].map(|tier| {
                let of_tier = waiting.iter().filter(|(_, case)| concluded(case) == tier);
                pb::CaseCount {
                    tier: tier.map_or(pb::Tier::Unspecified, encode_tier).into(),
                    count: u32::try_from(of_tier.count()).unwrap_or(u32::MAX),
                }
            });
            let counts = counts
                .into_iter()
                .filter(|one| one.count > 0 || one.tier() != pb::Tier::Unspecified);
            waiting.truncate(limit as usize);
            let cases = waiting.iter().map(|(by, case)| {
                reader.redact_case(case, encode_waiting_case(ledger, now, *by, case, reader.audience()))
            });
            pb::ListCasesResponse {
                cases: cases.collect(),
                counts: counts.collect(),
                late: u32::try_from(late).unwrap_or(u32::MAX),
                read_point: Some(read_point),
                port_time_ms: now.0,
            }
        }))
    }
}

fn concluded(case: &Inspection) -> Option<Tier> {
    case.conclusion.as_ref().map(|conclusion| conclusion.verdict.tier)
}
