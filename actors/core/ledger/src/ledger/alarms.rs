//! Commands that raise, clear, acknowledge and shelve alarms. Alarms that follow directly from log events are raised in
//! `evolve/`.

use portcullis_domain::alarm::{Alarm, AlarmKey, SHELVED_MAX_MS};
use portcullis_domain::alarm_causes::shorten_cause;
use portcullis_domain::detail::{Detail, legacy};
use portcullis_domain::event::Event;
use portcullis_domain::id::{EntryNo, Principal, Timestamp};
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};

use super::validation::check_reason;
use super::{Decision, Ledger};

impl Ledger {
    /// Like [`Self::is_new_alarm_cause`], for a part of the sentence that cluster version 6 would store.
    pub(crate) fn is_new_cause(&self, key: &AlarmKey, cause: &str) -> bool {
        self.lacks_cause(key, &Detail::verbatim(cause))
    }

    /// Returns whether a node must raise the alarm for `cause`, because the alarm is inactive or is active only for
    /// other causes. `cause` is the alarm's detail or one nested in it.
    pub fn is_new_alarm_cause(&self, key: &AlarmKey, cause: &Detail) -> bool {
        self.lacks_cause(key, &shorten_cause(cause.clone()))
    }

    pub(super) fn lacks_cause(&self, key: &AlarmKey, cause: &Detail) -> bool {
        if let Some(is_new) = self.legacy_is_new_cause(key) {
            return is_new;
        }
        let may_add_cause = key.can_have_multiple_causes();
        // An alarm is active until its condition has returned to normal.
        let active = self.alarms.get(key).filter(|alarm| alarm.returned_at.is_none());
        active.is_none_or(|alarm| may_add_cause && !alarm.has_cause(cause))
    }

    pub(super) fn raise_or_renew_alarm(&mut self, key: AlarmKey, entry: EntryNo, at: Timestamp, detail: Detail) {
        self.count_for_mail(&key, at);
        self.record_alarm_after_exit(&key);
        let detail = self.in_stored_form(detail);
        if self.legacy_raise_alarm(&key, entry, at, &detail).is_none() {
            self.alarms.renew(key, entry, at, detail);
        }
    }

    fn known_alarm(&self, key: &AlarmKey) -> Result<&Alarm, Refusal> {
        self.alarms.get(key).ok_or_else(|| {
            Refusal::typed(
                RefusalReason::UnknownAlarm,
                "alarm",
                detail!("alarm-unknown", alarm = key),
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
            return Err(Refusal::typed(
                RefusalReason::InvalidArgument,
                "until_ms",
                detail!("alarm-shelved-too-long"),
            ));
        }
        if until <= self.now && !known.is_shelved(self.now) {
            return Decision::no_change(Answer::Done);
        }
        Decision::event(Event::AlarmShelved { alarm, until, reason })
    }

    pub(super) fn raise_alarm(&self, alarm: &AlarmKey, detail: Detail) -> Result<Decision, Refusal> {
        if legacy::text(&detail).len() > TEXT_MAX {
            return Err(Refusal::typed(
                RefusalReason::InvalidArgument,
                "detail",
                detail!("text-too-long", max_bytes = TEXT_MAX),
            ));
        }
        let at_capacity = self.alarms.is_full() && self.alarms.get(alarm).is_none();
        match !self.lacks_cause(alarm, &detail) || at_capacity {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(alarm_raised(alarm.clone(), detail)),
        }
    }

    pub(super) fn clear_alarm(&self, alarm: &AlarmKey) -> Result<Decision, Refusal> {
        match self.alarms.is_raised(alarm) {
            false => Decision::no_change(Answer::Done),
            true => Decision::event(Event::AlarmCleared { alarm: alarm.clone() }),
        }
    }
}

pub(super) fn alarm_raised(alarm: AlarmKey, cause: Detail) -> Event {
    let (detail, facts) = cause.into_fields();
    Event::AlarmRaised { alarm, detail, facts }
}
