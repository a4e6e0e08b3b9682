//! The effect of scans on an inspection.

use std::sync::Arc;

use super::LogPosition;
use crate::base::finding::FindingCode;
use crate::base::id::{Digest, PassNo, Timestamp};
use crate::freight::manifest::packed::PackedManifest;
use crate::log::event::{Actor, Event};
use crate::screening::fusion::MAX_DEVICE_CLOCK_SKEW_MS;
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::policy::Tier;
use crate::screening::scans::{RecordedScan, ScanResult};
use crate::screening::selection::{Channel, Ground};
use crate::sensing::scan::{Analysis, Scan};

/// Clock skew allowance: a rescan's timestamp may precede the officer's order for that rescan by this much. A larger
/// margin would let late records of the first pass count as the rescan.
const RESCAN_CLOCK_MARGIN_MS: u64 = 30_000;

impl Inspection {
    /// Returns whether `event` revises a scan without changing its analysis or suspicion, so that a pending ruling
    /// remains valid.
    pub(super) fn is_immaterial_scan_revision(&self, event: &Event) -> bool {
        let Event::ScanRecorded {
            scan, analysis, result, ..
        } = event
        else {
            return false;
        };
        let existing = self.scan(scan.id);
        existing.is_some_and(|existing| {
            existing.suspicion == result.suspicion && self.has_same_analysis(existing, analysis)
        })
    }

    pub(super) fn is_referred_for_scan(&self) -> bool {
        let selection = self.targeting.selection.as_ref();
        selection.is_some_and(|current| current.grounds.contains(&Ground::Referral(Channel::Scan)))
    }

    fn has_same_analysis(&self, existing: &RecordedScan, analysis: &Analysis) -> bool {
        self.scan_evidence(existing).into_iter().eq(&analysis.evidence)
    }

    /// Applies `ScanRecorded` and `ScanDetached`. Ignores other events.
    pub(super) fn apply_scan_event(&mut self, position: LogPosition, event: Event) {
        match event {
            Event::ScanRecorded {
                scan, analysis, result, ..
            } => self.record_scan(position, scan, analysis, result),
            Event::ScanDetached { scan, stage, .. } => self.detach_scan(scan, stage),
            _ => {}
        }
    }

    fn record_scan(&mut self, position: LogPosition, scan: Arc<Scan>, analysis: Analysis, result: ScanResult) {
        let existing = self.scan(scan.id).cloned();
        let pass = existing
            .as_ref()
            .map_or(self.next_scan_pass(), |existing| existing.pass);
        let manifest = result.with_manifest.then_some(analysis.manifest);
        let manifest_index = self.evidence.iter().rposition(|item| item.pass == PassNo(0));
        let mut evidence = Vec::from_iter(
            manifest_index
                .filter(|_| result.with_manifest)
                .map(|index| index as u32),
        );
        match existing
            .as_ref()
            .filter(|existing| self.has_same_analysis(existing, &analysis))
        {
            Some(existing) => evidence.extend(
                existing
                    .evidence
                    .iter()
                    .filter(|index| self.evidence[**index as usize].pass == pass),
            ),
            None => {
                evidence.extend((self.evidence.len() as u32..).take(analysis.evidence.len()));
                self.append_evidence(position, pass, analysis.evidence);
            }
        }
        // A scan does not count if it was captured before an officer referred the container for a scan. The time of the
        // referral is not stored, so the time of the latest selection is used as an upper bound. A scan that is
        // delivered late may therefore be wrongly treated as predating the referral, which raises an alarm.
        let referral = self
            .targeting
            .selected
            .filter(|_| self.is_referred_for_scan() && self.conclusion.is_none());
        let before_referral = match &existing {
            Some(existing) => existing.before_referral,
            None => {
                let was_captured_before = |at: Timestamp, margin_ms| at.millis_since(scan.captured_at) > margin_ms;
                referral.is_some_and(|(_, at)| was_captured_before(at, MAX_DEVICE_CLOCK_SKEW_MS))
                    || self
                        .visit
                        .lane_work
                        .rescan_order
                        .is_some_and(|(_, at)| was_captured_before(at, RESCAN_CLOCK_MARGIN_MS))
                    || (self.awaits_rescan() && self.live_passes.has_image_of(&scan))
            }
        };
        if existing.is_none() && scan.origin.lane() == self.visit.lane_work.advised_lane.map(|(lane, _)| lane) {
            self.visit.lane_work.advised_lane = None;
        }
        let recorded = RecordedScan {
            scan,
            entry: position.entry,
            at: existing.as_ref().map_or(position.at, |existing| existing.at),
            pass,
            evidence,
            policy: result.policy,
            verdict: result.verdict,
            manifest,
            provisional: self.lacks_goods_declaration()
                || (!result.with_manifest && existing.as_ref().is_none_or(|item| item.provisional)),
            copy_of: result.copy_of,
            detached: false,
            before_referral,
            suspicion: result.suspicion,
        };
        if result.suspicion > existing.map_or(Tier::Release, |existing| existing.suspicion) {
            self.cancel_unused_permit();
        }
        match self.scans.iter_mut().find(|item| item.pass == pass) {
            Some(existing) => *existing = recorded,
            None => self.scans.push(recorded),
        }
        self.stage = result.stage.unwrap_or(self.stage);
    }

    fn detach_scan(&mut self, id: Digest, stage: Option<Stage>) {
        let relied_on = self.scan(id).is_some_and(|scan| self.conclusion_uses_scan(scan));
        for scan in self.scans.iter_mut().filter(|recorded| recorded.scan.id == id) {
            scan.detached = true;
            if relied_on {
                scan.suspicion = scan.suspicion.max(Tier::Review);
            }
        }
        self.stage = stage.unwrap_or(self.stage);
    }

    /// Applies the first declaration for a visit that a scan opened, which marks the container as announced. Returns
    /// whether the manifest's risk must now be assessed.
    pub(super) fn apply_first_declaration(&mut self, actor: &Actor, declaration: &PackedManifest) -> bool {
        let can_reselect = self.is_waiting() || self.is_decided_without_lane_or_officer();
        // A case that officers have already handled is not selected again, so it stays unannounced until its goods are
        // declared.
        if can_reselect || declaration.empty || crate::freight::declarations::declares_goods(declaration) {
            self.findings.retain(|finding| finding.code != FindingCode::Unannounced);
        }
        if let Actor::External { source, .. } = actor {
            self.source = source.clone();
        }
        can_reselect
    }
}
