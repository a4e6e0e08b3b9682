//! Commands that raise, clear, acknowledge and shelve alarms. Alarms that follow directly from log events are raised in
//! `evolve/`.

use super::validation::check_reason;
use super::{Decision, Ledger};
use crate::base::id::{EntryNo, Principal, Timestamp};
use crate::cluster::alarm::{Alarm, AlarmKey, SHELVED_MAX_MS};
use crate::freight::manifest::TEXT_MAX;
use crate::log::event::Event;
use crate::log::outcome::{Answer, Refusal, RefusalReason};

impl Ledger {
    /// Returns whether the alarm must be raised for `cause`, because the alarm is inactive or is active only for other
    /// causes. `cause` is the alarm's detail text or a part of it.
    pub fn is_new_cause(&self, key: &AlarmKey, cause: &str) -> bool {
        if let Some(is_new) = self.legacy_is_new_cause(key) {
            return is_new;
        }
        let may_add_cause = key.can_have_multiple_causes();
        // An alarm is active until its condition has returned to normal.
        let active = self.alarms.get(key).filter(|alarm| alarm.returned_at.is_none());
        active.is_none_or(|alarm| may_add_cause && !alarm.detail.contains(cause))
    }

    pub(super) fn raise_or_renew_alarm(&mut self, key: AlarmKey, entry: EntryNo, at: Timestamp, detail: String) {
        if self.legacy_raise_alarm(&key, entry, at, &detail).is_none() {
            self.alarms.renew(key, entry, at, detail);
        }
    }

    fn known_alarm(&self, key: &AlarmKey) -> Result<&Alarm, Refusal> {
        self.alarms.get(key).ok_or_else(|| {
            Refusal::new(
                RefusalReason::UnknownAlarm,
                "alarm",
                format!("there is no alarm {key}; see `alarm ls`"),
            )
        })
    }

    pub(super) fn acknowledge_alarm(
        &self,
        by: &Principal,
        alarm: AlarmKey,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        self.check_uninvolved(&alarm, by)?;
        match self.known_alarm(&alarm)?.acknowledged {
            Some(_) => Decision::no_change(Answer::Done),
            None => Decision::event(Event::AlarmAcknowledged { alarm, reason }),
        }
    }

    pub(super) fn shelve_alarm(
        &self,
        by: &Principal,
        alarm: AlarmKey,
        until: Timestamp,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        self.check_uninvolved(&alarm, by)?;
        let known = self.known_alarm(&alarm)?;
        if until.millis_since(self.now) > SHELVED_MAX_MS {
            return Err(Refusal::new(
                RefusalReason::InvalidArgument,
                "until_ms",
                "an alarm can be shelved for a week at most",
            ));
        }
        if until <= self.now && !known.is_shelved(self.now) {
            return Decision::no_change(Answer::Done);
        }
        Decision::event(Event::AlarmShelved { alarm, until, reason })
    }

    pub(super) fn raise_alarm(&self, alarm: &AlarmKey, detail: &str) -> Result<Decision, Refusal> {
        if detail.len() > TEXT_MAX {
            return Err(Refusal::new(
                RefusalReason::InvalidArgument,
                "detail",
                format!("it has more than {TEXT_MAX} bytes"),
            ));
        }
        let at_capacity = self.alarms.is_full() && self.alarms.get(alarm).is_none();
        match !self.is_new_cause(alarm, detail) || at_capacity {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::AlarmRaised {
                alarm: alarm.clone(),
                detail: detail.to_owned(),
            }),
        }
    }

    pub(super) fn clear_alarm(&self, alarm: &AlarmKey) -> Result<Decision, Refusal> {
        match self.alarms.is_raised(alarm) {
            false => Decision::no_change(Answer::Done),
            true => Decision::event(Event::AlarmCleared { alarm: alarm.clone() }),
        }
    }
}
