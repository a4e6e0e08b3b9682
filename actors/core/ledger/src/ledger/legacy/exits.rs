//! Exits up to cluster version 6.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::detail::{Detail, legacy};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::Principal;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::Refusal;
use portcullis_domain::version::Rule;

use crate::ledger::unreleased_exits::unreleased_exit;
use crate::ledger::{Decision, Ledger};

impl Ledger {
    /// Decides an exit report up to version 5, which did not track whether a container had returned.
    pub(in crate::ledger) fn legacy_exit(
        &self,
        by: &Principal,
        case: Option<&Inspection>,
        equipment: &EquipmentId,
        gate: &str,
        by_land: bool,
    ) -> Option<Result<Decision, Refusal>> {
        self.before(Rule::ExitsSpendReleases)?;
        let allowed = match case {
            Some(case) if self.is_rule_active(Rule::ExitsAreScoped) && self.is_limited_to_other_terminals(by, case) => {
                return Some(self.record_exit_from_other_terminal(by, case, gate));
            }
            Some(case) => self.allowed_exit(case, gate, by_land),
            None if self.is_rule_active(Rule::ReportsAreReconciled) && self.has_pending_controls(equipment) => None,
            None => self.repeated_departure(equipment),
        };
        Some(Ok(allowed.unwrap_or_else(|| {
            let is_alarmed = self.has_exit_alarm(case, equipment);
            let is_duplicate = match case {
                Some(case) if case.left_unreleased() => is_alarmed || self.alarms.is_full(),
                Some(_) if self.is_rule_active(Rule::ReleasesAreGated) => false,
                _ => is_alarmed,
            };
            unreleased_exit(case, equipment.clone(), gate.to_owned(), is_duplicate)
        })))
    }

    /// Up to version 6, any report repeated the exit of an active alarm, whatever its gate or time.
    pub(in crate::ledger) fn legacy_is_repeated_exit(
        &self,
        case: Option<&Inspection>,
        equipment: &EquipmentId,
    ) -> Option<bool> {
        self.before(Rule::DetailsAreTyped)?;
        let is_alarmed = self.has_exit_alarm(case, equipment);
        Some(case.map_or(is_alarmed, |case| {
            self.is_outside_port(case.no) && (is_alarmed || self.alarms.is_full() || self.is_exit_expected(case))
        }))
    }

    fn has_exit_alarm(&self, case: Option<&Inspection>, equipment: &EquipmentId) -> bool {
        !self.is_new_cause(
            &AlarmKey::Exit(equipment.clone()),
            legacy::ledger::exit_phrase(case.is_some()),
        )
    }

    /// Version 1 could not record an exit without a release.
    pub(in crate::ledger) fn legacy_departure_advice(&self) -> Option<Detail> {
        self.before(Rule::AlarmsStand)?;
        Some(detail!("v1-departure-alert-customs"))
    }
}
