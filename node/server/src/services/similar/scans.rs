//! Finds the containers whose X-ray images are most similar to a given container's.

use portcullis_detectors::radiography::{LoadSignature, declared_heading};
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_proto::v1 as pb;
use portcullis_wire::case_list::goods_summary;
use portcullis_wire::inspection::{InspectionView, encode_inspection};

/// The best matches so far, among all containers and among those whose goods have the same HS heading (the first four
/// digits of the tariff code).
pub(super) struct SimilarScans {
    no: InspectionNo,
    signature: Option<LoadSignature>,
    heading: Option<u16>,
    all: TopK<pb::SimilarScan>,
    same_heading: TopK<pb::SimilarScan>,
}

/// Retains the `limit` highest-ranked items.
struct TopK<T> {
    limit: usize,
    /// Sorted by descending rank.
    items: Vec<((u32, InspectionNo), T)>,
}

impl<T> TopK<T> {
    fn new(limit: usize) -> Self {
        let items = Vec::new();
        Self { limit, items }
    }

    /// Inserts an item if its rank is high enough. Calls `make` only in that case.
    fn offer(&mut self, rank: (u32, InspectionNo), make: impl FnOnce() -> T) {
        let index = self.items.partition_point(|(known, _)| *known > rank);
        if index < self.limit {
            self.items.insert(index, (rank, make()));
            self.items.truncate(self.limit);
        }
    }

    fn into_list(self) -> Vec<T> {
        self.items.into_iter().map(|(_, item)| item).collect()
    }
}

/// Returns the most recent image signature among the case's side views.
fn latest_signature(case: &Inspection) -> Option<LoadSignature> {
    let latest_first = case.evidence.iter().rev();
    let findings = latest_first.flat_map(|recorded| &recorded.evidence.findings);
    LoadSignature::from_findings(findings.map(|entry| &entry.finding))
}

impl SimilarScans {
    pub(super) fn new(case: &Inspection, limit: usize) -> Self {
        Self {
            no: case.no,
            signature: latest_signature(case),
            heading: declared_heading(&case.manifest),
            all: TopK::new(limit),
            same_heading: TopK::new(limit),
        }
    }

    pub(super) fn offer(&mut self, case: &Inspection, now: Timestamp) {
        let own = self.signature.filter(|_| case.no != self.no);
        let Some(similarity_permille) = own.and_then(|own| Some(own.similarity_permille(&latest_signature(case)?)))
        else {
            return;
        };
        let heading = declared_heading(&case.manifest);
        let encode = || pb::SimilarScan {
            inspection: Some(encode_inspection(case, None, InspectionView::Basic, now)),
            goods: goods_summary(case),
            heading: heading.map(|heading| format!("{heading:04}")).unwrap_or_default(),
            similarity_permille,
        };
        self.all.offer((similarity_permille, case.no), encode);
        if heading.is_some() && heading == self.heading {
            self.same_heading.offer((similarity_permille, case.no), encode);
        }
    }

    pub(super) fn fill_response(self, response: &mut pb::ListSimilarCasesResponse) {
        response.scans = self.all.into_list();
        response.scans_of_heading = self.same_heading.into_list();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranks_by_similarity_then_recency() {
        let mut best = TopK::new(3);
        for (no, similarity) in [(1, 400), (2, 900), (3, 100), (4, 400), (5, 700), (6, 50)] {
            best.offer((similarity, InspectionNo(no)), || no);
        }
        assert_eq!(best.into_list(), [2, 5, 4]);
    }
}
