//! Finds cases similar to a given case, together with the officers' decisions on them.

mod scans;

use std::collections::BTreeSet;
use std::sync::Arc;

use portcullis_consensus::View;
use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::explanation::explain;
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::policy::Tier;
use portcullis_proto::v1 as pb;
use portcullis_wire::case_list::goods_summary;
use portcullis_wire::inspection::{InspectionView, encode_inspection};
use portcullis_wire::vocabulary::{encode_family, encode_modality};
use tonic::Status;

use self::scans::SimilarScans;
use super::search::IndexQueries;

/// Number of recent containers searched.
const SEARCH_WINDOW: usize = 1_000;
/// Number of cases per response if the request sets no limit.
const DEFAULT_LIMIT: u32 = 5;
const MAX_LIMIT: u32 = 50;

/// The features on which cases are compared.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct CaseFeatures {
    family: Option<ThreatFamily>,
    /// The modality that contributes most to the score of `family`.
    top_modality: Option<Modality>,
    /// The Harmonised System chapters of the declared goods.
    chapters: BTreeSet<String>,
}

impl CaseFeatures {
    fn from_case(view: &View, case: &Inspection) -> Self {
        let policy = case
            .explained_policy()
            .and_then(|digest| view.ledger.policy_by_digest(digest));
        let explained = policy.and_then(|policy| explain(policy, case));
        // `sums` has each threat family's score, most suspicious first. A term's `adds` is its contribution to the
        // score.
        let top_threat = explained.as_ref().and_then(|explained| explained.sums.first());
        let strongest = top_threat.and_then(|top_threat| top_threat.terms.iter().max_by_key(|term| term.adds));
        Self {
            family: top_threat.map(|top_threat| top_threat.family),
            top_modality: strongest.filter(|term| term.adds > 0).map(|term| term.modality),
            chapters: case
                .manifest
                .goods
                .iter()
                .filter_map(|item| item.commodity_code.get(..2).map(str::to_owned))
                .collect(),
        }
    }

    fn shared_with(&self, other: &Self) -> Self {
        Self {
            family: self.family.filter(|_| self.family == other.family),
            top_modality: self.top_modality.filter(|_| self.top_modality == other.top_modality),
            chapters: self.chapters.intersection(&other.chapters).cloned().collect(),
        }
    }

    /// Scores shared features. The threat family weighs most, then the goods, then the modality.
    fn weight(&self) -> u32 {
        4 * u32::from(self.family.is_some())
            + 3 * u32::from(!self.chapters.is_empty())
            + 2 * u32::from(self.top_modality.is_some())
    }
}

impl IndexQueries {
    pub(super) async fn similar_cases(
        &self,
        view: &Arc<View>,
        no: InspectionNo,
        limit: u32,
    ) -> Result<pb::ListSimilarCasesResponse, Status> {
        let limit = match limit {
            0 => DEFAULT_LIMIT,
            limit => limit.min(MAX_LIMIT),
        };
        let describe = |case: &Inspection| {
            (
                CaseFeatures::from_case(view, case),
                SimilarScans::new(case, limit as usize),
            )
        };
        let (features, scans) = match view.ledger.inspection(no) {
            Some(open) => describe(open),
            None => match self.core.closed_inspection(view, no).await? {
                Some((closed, _)) => describe(&closed),
                None => return Err(super::inspections::unknown_inspection(no)),
            },
        };
        let now = self.core.now(&view.ledger);
        let shared_view = Arc::clone(view);
        let initial_state = (pb::ListSimilarCasesResponse::default(), Vec::new(), scans);
        let (mut response, mut found, scans) = self
            .fold_concluded(
                view,
                SEARCH_WINDOW,
                initial_state,
                move |(response, found, scans), case, conclusion| {
                    if case.is_exercise() {
                        return;
                    }
                    let case = &*shared_view.ledger.inspection_for_clients(case);
                    response.containers += 1;
                    scans.offer(case, now);
                    if case.no == no || conclusion.verdict.tier == Tier::Release || case.adjudications.is_empty() {
                        return;
                    }
                    let shared = features.shared_with(&CaseFeatures::from_case(&shared_view, case));
                    if shared.weight() > 0 {
                        found.push((shared.weight(), case.no, encode(&shared, case, now)));
                    }
                },
            )
            .await?;
        found.sort_by_key(|(weight, no, _)| std::cmp::Reverse((*weight, *no)));
        found.truncate(limit as usize);
        response.cases = found.into_iter().map(|(_, _, case)| case).collect();
        scans.fill_response(&mut response);
        Ok(response)
    }
}

fn encode(shared: &CaseFeatures, case: &Inspection, now: Timestamp) -> pb::SimilarCase {
    pb::SimilarCase {
        inspection: Some(encode_inspection(case, None, InspectionView::Basic, now)),
        goods: goods_summary(case),
        family: shared.family.map_or(0, |family| encode_family(family).into()),
        source: shared.top_modality.map_or(0, |source| encode_modality(source).into()),
        chapter: shared.chapters.first().cloned().unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_threat_outweighs_shared_goods() {
        let case = |family, top_modality, chapters: &[&str]| CaseFeatures {
            family: Some(family),
            top_modality,
            chapters: chapters.iter().map(|chapter| (*chapter).to_owned()).collect(),
        };
        let own = case(ThreatFamily::Narcotics, Some(Modality::Radiography), &["18", "09"]);
        let weight = |other| own.shared_with(&other).weight();
        let same_threat = weight(case(ThreatFamily::Narcotics, Some(Modality::Trace), &["84"]));
        let same_goods = weight(case(ThreatFamily::People, Some(Modality::Trace), &["09"]));
        assert!(same_threat > same_goods && same_goods > 0);
        assert_eq!(weight(case(ThreatFamily::People, Some(Modality::Trace), &["84"])), 0);
        // Missing features do not count as shared.
        assert_eq!(
            CaseFeatures::default().shared_with(&CaseFeatures::default()).weight(),
            0
        );
    }
}
