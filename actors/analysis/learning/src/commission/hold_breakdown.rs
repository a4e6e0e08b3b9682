//! Breaks down the hold rate by kind of scan. This matters because the mix of kinds varies with the traffic, and some
//! kinds are held regardless of thresholds.

use std::collections::BTreeSet;

use portcullis_domain::evidence::{DetectionCapability, Modality};
use portcullis_domain::finding::FindingCode;

use super::metrics::TrialMetrics;
use super::rates::hit_rate;
use super::report::ScanKindHolds;
use super::scoring::Trial;
use crate::screening::shows_two_containers;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ScanKind {
    CutOff,
    Opaque,
    Unusable,
    TwoContainers,
    Laden,
    Empty,
}

impl ScanKind {
    fn as_str(self) -> &'static str {
        match self {
            Self::CutOff => "cut-off",
            Self::Opaque => "opaque",
            Self::Unusable => "unusable",
            Self::TwoContainers => "paired",
            Self::Laden => "other laden",
            Self::Empty => "other empty",
        }
    }
}

/// Returns each scan kind's contribution to the hold rate, for the kinds that occur among the compliant scans.
pub(super) fn by_scan_kind(metrics: &TrialMetrics<'_>) -> Vec<ScanKindHolds> {
    let trials = metrics.compliant().map(|scan| &scan.unmodified);
    let outcomes =
        Vec::from_iter(trials.map(|trial| (trial.member, kind_of(trial), trial.is_held(metrics.policy, metrics.now))));
    let kinds = BTreeSet::from_iter(outcomes.iter().map(|(_, kind, _)| *kind));
    let holds_for_kind = |kind: ScanKind| {
        Some(ScanKindHolds {
            kind: kind.as_str(),
            scans: outcomes.iter().filter(|(_, scan_kind, _)| *scan_kind == kind).count(),
            held: hit_rate(
                outcomes
                    .iter()
                    .map(|&(member, scan_kind, held)| (member, held && scan_kind == kind)),
            )?,
        })
    };
    kinds.into_iter().filter_map(holds_for_kind).collect()
}

fn kind_of(trial: &Trial<'_>) -> ScanKind {
    let container = trial.member.container;
    let image = trial
        .evidence
        .iter()
        .find(|evidence| evidence.modality == Modality::Radiography);
    let is_inconclusive = image
        .and_then(|evidence| evidence.final_step())
        .is_none_or(|step| step.ability == DetectionCapability::Shielded);
    match is_inconclusive {
        true if trial.has_finding(FindingCode::ColumnsMissing) => ScanKind::CutOff,
        true if trial.has_finding(FindingCode::NotPenetrated) => ScanKind::Opaque,
        true => ScanKind::Unusable,
        false if container.paired || shows_two_containers(&trial.evidence) => ScanKind::TwoContainers,
        false if container.manifest.empty => ScanKind::Empty,
        false => ScanKind::Laden,
    }
}
