//! Makes laden cargo wait for its manifest under every policy, unless the office receives none.
//!
//! The office's setting is copied to each visit that it affects, as a finding. Decisions read only that finding, so a
//! closed visit and an audit pack need no knowledge of the setting.

use imbl::OrdSet;
use portcullis_domain::codec::canonical;
use portcullis_domain::declarations::declares_goods;
use portcullis_domain::event::Event;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::outcome::{Answer, Refusal};
use portcullis_domain::policy::Tier;

use super::{Decision, Ledger};

/// Whether the office receives manifests. Default before cluster version 8.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct ManifestSetting {
    receives_none: bool,
    /// The visits that have yet to record the setting. Empty between commands.
    to_update: OrdSet<InspectionNo>,
}

canonical!(struct ManifestSetting { receives_none } besides { to_update });

impl Ledger {
    /// Returns whether the office receives manifests. Always true before cluster version 8.
    pub fn receives_manifests(&self) -> bool {
        !self.manifest_setting.receives_none
    }

    /// Returns whether containers are on record and none has declared goods, so that activating cluster version 8 turns
    /// [`Self::receives_manifests`] off. False under a selective policy, because its containers already wait for their
    /// manifests, and an upgrade must not release them.
    pub fn works_without_manifests(&self) -> bool {
        let open = self.cases.iter_from(InspectionNo(0)).filter(|case| !case.is_exercise());
        let open = open.map(|case| case.individual_declarations().iter().any(|item| declares_goods(item)));
        let mut has_goods = open.chain(self.history.records_declare_goods()).peekable();
        self.policy().is_some_and(|(_, policy)| policy.selection.is_none())
            && has_goods.peek().is_some()
            && !has_goods.any(|is_declared| is_declared)
    }

    pub(super) fn decide_manifest_setting(&self, received: bool) -> Result<Decision, Refusal> {
        match received == self.receives_manifests() {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::ManifestsSet { received }),
        }
    }

    pub(super) fn set_receives_manifests(&mut self, received: bool) {
        self.manifest_setting.receives_none = !received;
        let cases = self.cases.iter_from(InspectionNo(0));
        let outdated = cases.filter(|case| self.manifest_setting_finding(case).is_some());
        self.manifest_setting.to_update = outdated.map(|case| case.no).collect();
    }

    /// Queues a visit whose documents have changed for [`Self::next_manifest_setting_event`].
    pub(super) fn recheck_manifest_setting(&mut self, no: InspectionNo) {
        let case = self.cases.get(no);
        if case.is_some_and(|case| self.manifest_setting_finding(case).is_some()) {
            self.manifest_setting.to_update.insert(no);
        }
    }

    pub(super) fn next_manifest_setting_event(&mut self) -> Option<Event> {
        while let Some(no) = self.manifest_setting.to_update.get_min().copied() {
            if let Some(case) = self.cases.get(no)
                && let Some(finding) = self.manifest_setting_finding(case)
            {
                return Some(Event::AnnouncedAgain {
                    inspection: no,
                    equipment: case.equipment.clone(),
                    findings: vec![finding],
                });
            }
            self.manifest_setting.to_update.remove(&no);
        }
        None
    }

    /// Returns the finding that brings a visit into line with the setting. A visit that only a scan has opened still
    /// needs an announcement, and one that has been called up or decided keeps its exemption.
    fn manifest_setting_finding(&self, case: &Inspection) -> Option<Finding> {
        let (code, detail) = match self.manifest_setting.receives_none {
            true if case.lacks_due_goods() && !case.is_unannounced() => {
                (FindingCode::NoManifests, detail!("office-without-manifests"))
            }
            false if case.is_waiting() && case.is_exempt_from_manifest() => {
                (FindingCode::ManifestDue, detail!("office-with-manifests"))
            }
            _ => return None,
        };
        Some(Finding::typed(code, "manifest", detail))
    }

    /// Implements [`Self::is_stopped_without_goods`].
    pub(super) fn is_stopped_without_goods_ungated(&self, case: &Inspection) -> bool {
        let is_stopped =
            case.is_before_pass() || matches!(case.stage, Stage::InPass { .. } | Stage::UnderReview | Stage::Held);
        is_stopped && case.lacks_due_goods()
    }

    /// Implements [`Self::awaits_goods`].
    pub(super) fn awaits_goods_ungated(&self, case: &Inspection) -> bool {
        case.is_waiting()
            && case.passes.0 == 0
            && case.lacks_due_goods()
            && !case.is_unannounced()
            && case.suspicion() < Tier::Exam
            && self.hold_on(&case.equipment).is_none()
    }
}
