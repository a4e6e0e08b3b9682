//! Checks that each random draw has a valid proof under the logged key, follows the logged rates, and is the only draw
//! for its visit (P15).

use std::collections::BTreeMap;

use super::Coverage;
use crate::base::id::{Digest, InspectionNo};
use crate::freight::equipment::EquipmentId;
use crate::log::event::Event;
use crate::screening::policy::Policy;
use crate::screening::selection::draw::{PublicKey, input, verify};
use crate::screening::selection::{Channel, Draw, Selection};

/// The random sampling rates of a selective policy, in parts per million.
#[derive(Debug, Clone, Copy)]
struct Rates {
    examination: u32,
    scan: u32,
}

/// The draw key and sampling rates found in the audited entries so far.
#[derive(Debug, Default)]
pub(super) struct Draws {
    /// The proof of the current entry is already verified.
    pub(super) proved: bool,
    key: Option<PublicKey>,
    selective_policies: BTreeMap<Digest, Rates>,
    rates: Option<Rates>,
}

/// A selection to check, with the context of its visit.
pub(super) struct Drawn<'a> {
    pub(super) inspection: InspectionNo,
    pub(super) equipment: &'a EquipmentId,
    pub(super) selection: &'a Selection,
    /// The container's previous draw, from this announcement or a withdrawn one.
    pub(super) earlier: Option<&'a Draw>,
    /// True if this is known to be the inspection's first selection.
    pub(super) first: bool,
}

impl Draws {
    pub(super) fn follow(&mut self, event: &Event) {
        match event {
            Event::DrawKeySet { public, .. } => self.key = Some(*public),
            Event::PolicyAdded { policy } => drop(self.shelve(policy)),
            Event::Founded { policy, .. } | Event::PolicyAdopted { policy, .. } => self.rates = self.shelve(policy),
            Event::PolicyActivated { policy } => self.rates = self.selective_policies.get(policy).copied(),
            _ => {}
        }
    }

    fn shelve(&mut self, policy: &Policy) -> Option<Rates> {
        let section = policy.selection.as_ref()?;
        let rates = Rates {
            examination: section.random_examination_ppm,
            scan: section.random_scan_ppm,
        };
        self.selective_policies.insert(policy.digest(), rates);
        Some(rates)
    }

    /// Returns whether the active policy is known to be selective.
    pub(super) fn are_due(&self) -> bool {
        self.rates.is_some()
    }

    pub(super) fn check(&self, drawn: &Drawn<'_>, seen: Coverage, found: &mut impl FnMut(String)) {
        let Drawn {
            inspection, equipment, ..
        } = *drawn;
        let mut found = |why: &str| found(format!("{equipment} ({inspection}) {why}"));
        match (drawn.earlier, &drawn.selection.draw) {
            (Some(earlier), draw) if draw.as_ref() != Some(earlier) => {
                return found(&format!("loses the draw that was made for {}", earlier.visit));
            }
            (_, None) if !drawn.selection.controls.scan => return found("has neither a draw nor a scan"),
            (None, Some(draw)) => {
                if !self.proved && !is_proved(draw, equipment) {
                    found("has a draw that its proof does not give");
                }
                // A visit that predates the audited range may have been drawn under a key that the audit has not seen.
                let is_new = seen.all_of(draw.visit);
                if is_new && draw.visit != inspection {
                    found(&format!("has the draw of {}, which it does not inherit", draw.visit));
                } else if is_new && self.key.map_or(seen.is_all(), |key| key != draw.key) {
                    found("has a draw under another key than the logged one");
                }
            }
            _ => {}
        }
        let (Some(rates), Some(draw), true) = (self.rates, &drawn.selection.draw, drawn.first) else {
            return;
        };
        let due = match draw.lot.checked_sub(rates.examination) {
            None => Some(Channel::Examination),
            Some(rest) => (rest < rates.scan).then_some(Channel::Scan),
        };
        let controls = &drawn.selection.controls;
        let applied = due.is_none_or(|due| controls.scan && controls.channel() >= due);
        if drawn.selection.drawn() != due || !applied {
            let due = due.map_or("no control", Channel::as_str);
            found(&format!(
                "does not follow the logged rates, by which its lot {} means {due}",
                draw.lot
            ));
        }
    }
}

fn is_proved(draw: &Draw, equipment: &EquipmentId) -> bool {
    verify(&draw.key, &input(equipment, draw.visit), &draw.proof).is_some_and(|output| {
        let (words, _) = output.as_chunks::<8>();
        let numbers = words.iter().map(|word| u64::from_be_bytes(*word) % 1_000_000);
        numbers.take(2).eq([draw.lot, draw.tie].map(u64::from))
    })
}
