//! Raising and answering alarms up to cluster version 5.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::detail::Detail;
use portcullis_domain::id::{EntryNo, Principal, Timestamp};
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;
use crate::ledger::validation::refuse;

impl Ledger {
    /// Up to version 3, an active alarm took no further causes.
    pub(in crate::ledger) fn legacy_is_new_cause(&self, key: &AlarmKey) -> Option<bool> {
        self.before(Rule::AlarmsAreRenewed)?;
        Some(self.alarms.get(key).is_none_or(|alarm| alarm.returned_at.is_some()))
    }

    /// Raises an alarm without renewing an active one.
    pub(in crate::ledger) fn legacy_raise_alarm(
        &mut self,
        key: &AlarmKey,
        entry: EntryNo,
        at: Timestamp,
        detail: &Detail,
    ) -> Option<()> {
        self.before(Rule::AlarmsAreRenewed)?;
        self.alarms
            .raise(key.clone(), entry, at, self.in_stored_form(detail.clone()));
        Some(())
    }

    /// Removes the alarm if the cluster version is below 4. Call this before raising the alarm again: in those
    /// versions, an alarm that is still active would stay shelved and keep its old text.
    pub(in crate::ledger) fn remove_alarm_before_v4(&mut self, key: &AlarmKey) {
        if !self.is_rule_active(Rule::AlarmsAreRenewed) {
            self.alarms.remove(key);
        }
    }

    /// Up to version 5, root was not exempt.
    pub(in crate::ledger) fn legacy_check_uninvolved(
        &self,
        alarm: &AlarmKey,
        by: &Principal,
    ) -> Option<Result<(), Refusal>> {
        self.before(Rule::AccountsAreLocal)?;
        let detail = match self.involved_origin(alarm, by) {
            None => return Some(Ok(())),
            Some(origin) if origin == by.as_str() => {
                detail!("v5-alarm-own", principal = by, alarm)
            }
            Some(origin) => detail!("v5-alarm-own-login", principal = by, origin, alarm),
        };
        Some(refuse(RefusalReason::OwnRuling, "context.principal", detail))
    }

    /// In version 2, the officer could acknowledge this alarm, and its text did not name the container.
    pub(in crate::ledger) fn legacy_single_officer_alarm(
        &mut self,
        position: LogPosition,
        key: &AlarmKey,
        detail: &Detail,
    ) -> Option<()> {
        self.before(Rule::FourEyesAreIndependent)?;
        self.legacy_raise_alarm(key, position.entry, position.at, detail)
    }
}
