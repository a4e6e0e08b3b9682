//! What waits for officers, in the order in which it has to be decided.

use portcullis_actors::block_in_place;
use portcullis_domain::explanation::explain;
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::policy::Tier;
use portcullis_proto::v1 as pb;
use portcullis_wire::audience::Audience;
use portcullis_wire::casework::encode_radiation_alarm;
use portcullis_wire::inspection::{InspectionView, encode_headline, encode_inspection_for, encode_sum};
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
        let audience = self.audience(&asked.caller);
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
            let cases = waiting
                .iter()
                .map(|(by, case)| encode(ledger, now, *by, case, audience));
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

/// An inspection as much as an audience may know of it.
pub(super) fn shown(
    ledger: &Ledger,
    now: Timestamp,
    case: &Inspection,
    view: InspectionView,
    audience: Audience,
) -> pb::Inspection {
    let policy = match &case.conclusion {
        Some(conclusion) => ledger.policy_of(&conclusion.policy),
        None => ledger.policy().map(|(_, active)| active),
    };
    encode_inspection_for(audience, case, policy.map(AsRef::as_ref), view, now)
}

fn encode(
    ledger: &Ledger,
    now: Timestamp,
    by: Option<Timestamp>,
    case: &Inspection,
    audience: Audience,
) -> pb::WaitingCase {
    let policy = case
        .conclusion
        .as_ref()
        .and_then(|conclusion| ledger.policy_of(&conclusion.policy));
    let explained = policy.and_then(|policy| explain(policy, case));
    let headline = encode_headline(audience, case, explained.as_ref());
    pb::WaitingCase {
        because: headline.sentence.clone(),
        inspection: Some(pb::Inspection {
            headline: Some(headline),
            ..shown(ledger, now, case, InspectionView::Basic, audience)
        }),
        decide_by_ms: by.map_or(0, |by| by.0),
        worst: explained
            .as_ref()
            .and_then(|explained| Some(encode_sum(explained.sums.first()?))),
        goods: goods(case),
        radiation: case.radiation_alarm().map(encode_radiation_alarm),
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
