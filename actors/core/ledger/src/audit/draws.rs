//! Audits the draws: the verifiable random numbers that decide whether a container is sampled for a scan or an
//! examination.
//!
//! Each draw must have a valid proof under the logged key, follow the logged sampling rates, and be the only draw for
//! the container's visit to the port.

use std::collections::BTreeMap;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::policy::Policy;
use portcullis_domain::selection::draw::{PublicKey, input, verify};
use portcullis_domain::selection::{Channel, Draw, Selection};

use super::Coverage;

/// The random sampling rates of a selective policy (one that scans only selected containers), in parts per million.
#[derive(Debug, Clone, Copy)]
struct SamplingRates {
    examination: u32,
    scan: u32,
}

/// The draw key and sampling rates found in the audited entries so far.
#[derive(Debug, Default)]
pub(super) struct DrawAudit {
    /// The proof of the current entry is already verified.
    pub(super) proof_verified: bool,
    key: Option<PublicKey>,
    selective_policies: BTreeMap<Digest, SamplingRates>,
    active_rates: Option<SamplingRates>,
}

/// A selection to check, with the context of its visit.
pub(super) struct SelectionContext<'a> {
    pub(super) inspection: InspectionNo,
    pub(super) equipment: &'a EquipmentId,
    pub(super) selection: &'a Selection,
    /// The container's previous draw, from this announcement or a withdrawn one.
    pub(super) previous_draw: Option<&'a Draw>,
    /// True if this is known to be the inspection's first selection.
    pub(super) is_first: bool,
}

impl DrawAudit {
    pub(super) fn apply(&mut self, event: &Event) {
        match event {
            Event::DrawKeySet { public, .. } => self.key = Some(*public),
            Event::PolicyAdded { policy } => drop(self.register_policy(policy)),
            Event::Founded { policy, .. } | Event::PolicyAdopted { policy, .. } => {
                self.active_rates = self.register_policy(policy)
            }
            Event::PolicyActivated { policy } => self.active_rates = self.selective_policies.get(policy).copied(),
            _ => {}
        }
    }

    fn register_policy(&mut self, policy: &Policy) -> Option<SamplingRates> {
        let section = policy.selection.as_ref()?;
        let rates = SamplingRates {
            examination: section.random_examination_ppm,
            scan: section.random_scan_ppm,
        };
        self.selective_policies.insert(policy.digest(), rates);
        Some(rates)
    }

    /// Returns whether the active policy is known to be selective.
    pub(super) fn is_policy_selective(&self) -> bool {
        self.active_rates.is_some()
    }

    pub(super) fn check(
        &self,
        context: &SelectionContext<'_>,
        coverage: Coverage,
        report_violation: &mut impl FnMut(String),
    ) {
        let SelectionContext {
            inspection, equipment, ..
        } = *context;
        let mut report_violation = |problem: &str| report_violation(format!("{equipment} ({inspection}) {problem}"));
        match (context.previous_draw, &context.selection.draw) {
            (Some(earlier), draw) if draw.as_ref() != Some(earlier) => {
                return report_violation(&format!("loses the draw that was made for {}", earlier.visit));
            }
            (_, None) if !context.selection.controls.scan => return report_violation("has neither a draw nor a scan"),
            (None, Some(draw)) => {
                if !self.proof_verified && !has_valid_proof(draw, equipment) {
                    report_violation("has a draw that its proof does not give");
                }
                // A visit that predates the audited range may have been drawn under a key that the audit has not seen.
                let is_in_audited_range = coverage.covers(draw.visit);
                if is_in_audited_range && draw.visit != inspection {
                    report_violation(&format!("has the draw of {}, which it does not inherit", draw.visit));
                } else if is_in_audited_range && self.key.map_or(coverage.is_complete(), |key| key != draw.key) {
                    report_violation("has a draw under another key than the logged one");
                }
            }
            _ => {}
        }
        let (Some(rates), Some(draw), true) = (self.active_rates, &context.selection.draw, context.is_first) else {
            return;
        };
        // `lot` is the random number, below one million. The lowest values require an examination, and the next range
        // requires a scan.
        let required_control = match draw.lot.checked_sub(rates.examination) {
            None => Some(Channel::Examination),
            Some(rest) => (rest < rates.scan).then_some(Channel::Scan),
        };
        let controls = &context.selection.controls;
        let is_control_applied =
            required_control.is_none_or(|required_control| controls.scan && controls.channel() >= required_control);
        if context.selection.drawn_channel() != required_control || !is_control_applied {
            let required_control = required_control.map_or("no control", Channel::as_str);
            report_violation(&format!(
                "does not follow the logged rates, by which its lot {} means {required_control}",
                draw.lot
            ));
        }
    }
}

fn has_valid_proof(draw: &Draw, equipment: &EquipmentId) -> bool {
    verify(&draw.key, &input(equipment, draw.visit), &draw.proof).is_some_and(|output| {
        let (words, _) = output.as_chunks::<8>();
        let numbers = words.iter().map(|word| u64::from_be_bytes(*word) % 1_000_000);
        // The proof must yield both the sampling number and the tie-breaker for equal risks.
        numbers.take(2).eq([draw.lot, draw.tie].map(u64::from))
    })
}
