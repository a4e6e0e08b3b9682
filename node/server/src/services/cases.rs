//! What waits for officers, in the order in which it has to be decided.

use portcullis_actors::block_in_place;
use portcullis_domain::explanation::explain;
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::policy::Tier;
use portcullis_proto::v1 as pb;
use portcullis_wire::inspection::{InspectionView, encode_inspection, encode_sum};
use portcullis_wire::vocabulary::encode_tier;
use tonic::Status;

use super::{Asked, Core, Viewed};

/// Cases in an answer, if nobody says how many, and at most.
const USUAL: u32 = 100;
const MOST: u32 = 500;
/// The longest text about the goods, in characters.
const GOODS_MAX: usize = 60;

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
                .map(|case| (case.decide_by(), case))
                .collect();
            // Those without a time come last.
            waiting.sort_by_key(|(by, case)| (by.unwrap_or(Timestamp(u64::MAX)), case.no));
            let late = waiting.iter().filter(|(by, _)| by.is_some_and(|by| by < now)).count();
            let counts = [Tier::Exam, Tier::Review, Tier::Release].map(|tier| {
                let of_tier = waiting.iter().filter(|(_, case)| concluded(case) == Some(tier));
                pb::CaseCount {
                    tier: encode_tier(tier).into(),
                    count: u32::try_from(of_tier.count()).unwrap_or(u32::MAX),
                }
            });
            waiting.truncate(limit as usize);
            let cases = waiting.iter().map(|(by, case)| encode(ledger, now, *by, case));
            pb::ListCasesResponse {
                cases: cases.collect(),
                counts: counts.to_vec(),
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

fn encode(ledger: &Ledger, now: Timestamp, by: Option<Timestamp>, case: &Inspection) -> pb::WaitingCase {
    let policy = case
        .conclusion
        .as_ref()
        .and_then(|conclusion| ledger.policy_of(&conclusion.policy));
    let explained = policy.and_then(|policy| explain(policy, case));
    pb::WaitingCase {
        inspection: Some(encode_inspection(case, None, InspectionView::Basic, now)),
        decide_by_ms: by.map_or(0, |by| by.0),
        because: explained
            .as_ref()
            .map(|explained| explained.sentence.clone())
            .unwrap_or_default(),
        worst: explained
            .as_ref()
            .and_then(|explained| Some(encode_sum(explained.sums.first()?))),
        goods: goods(case),
    }
}

/// What is declared, in a line.
pub(super) fn goods(case: &Inspection) -> String {
    match case.manifest.goods.first() {
        _ if case.manifest.empty => "empty".to_owned(),
        Some(item) => item.description.chars().take(GOODS_MAX).collect(),
        None => String::new(),
    }
}
